/* What the bucket holds of each partition, as the metadata log says: its latest TierRecord (proto/stele.proto). The
 * image and the partition share one immutable copy, so a partition without a record costs a pointer. */
#ifndef STELE_NODE_METADATA_METADATA_TIERS_H
#define STELE_NODE_METADATA_METADATA_TIERS_H

#include "proto/metadata_record.h"
#include "storage/piece/piece.h"

struct stele_image;
struct stele_image_topic;

/** A removed topic whose objects are still in the bucket. */
struct stele_image_purge {
    struct stele_image_purge *next;
    struct stele_tier_record record; /* with partition -1 */
};

/** `tier`, or for NULL a constant record of version 0 that holds nothing. */
const struct stele_tier_record *stele_tier_or_none(const struct stele_tier_record *tier);
/** Only for the records of an image, from any thread. NULL is fine. */
const struct stele_tier_record *stele_tier_ref(const struct stele_tier_record *tier);
void stele_tier_unref(const struct stele_tier_record *tier);

static inline bool stele_tier_has_pieces(const struct stele_tier_record *tier)
{
    return tier->head.footer_bytes > 0;
}

/** Whether `previous` is the piece just before the head, from which the older ones can be found too. */
static inline bool stele_tier_has_previous(const struct stele_tier_record *tier)
{
    return tier->previous.footer_bytes > 0 && tier->previous.end_offset == tier->head.base_offset;
}

/** Whether the record keeps this object of its partition for a superseded backup, whatever its chain names. */
static inline bool stele_tier_keeps_superseded(const struct stele_tier_record *tier,
                                               const struct stele_piece_ref *object)
{
    return tier->superseded_version > 0 && object->nonce >> 32 <= (uint64_t)tier->superseded_version;
}

/** Whether the fields of a partition's record agree with each other. */
bool stele_tier_is_valid(const struct stele_tier_record *tier);
/** The data bytes of the pieces that are still needed. */
int64_t stele_tier_bytes(const struct stele_tier_record *tier);
/** The fields that do not come from the leader. */
struct stele_tier_status stele_tier_status_of(const struct stele_tier_record *tier);
/** Copies it with its message. NULL: no memory. */
STELE_MUST_CHECK const struct stele_tier_status *stele_tier_status_copy(struct stele_arena *arena,
                                                                        const struct stele_tier_status *status);

struct stele_piece_ref stele_tier_piece_ref(const struct stele_tier_piece *piece);
struct stele_tier_piece stele_tier_piece_of(const struct stele_piece_entry *entry);

/** Whether any of its partitions has a record. */
bool stele_image_has_tiers(const struct stele_image_topic *topic);
/** Forgets the record of a partition, in an image that is edited offline. stele_image_apply sets one. */
void stele_image_clear_tier(struct stele_image_topic *topic, int32_t number);

/* For the image. */

/** Errors: CORRUPT, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_image__apply_tier(struct stele_image *image,
                                                        const struct stele_tier_record *record);
void stele_image__purges_drop(struct stele_image *image);

#endif
