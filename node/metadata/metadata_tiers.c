#include "node/metadata/metadata_tiers.h"

#include "node/metadata/metadata_image.h"

#include <stdatomic.h>
#include <string.h>

struct shared_tier {
    struct stele_tier_record record;
    struct stele_mem *mem;
    _Atomic int32_t refs;
};

static struct shared_tier *shared_of(const struct stele_tier_record *tier)
{
    return (struct shared_tier *)(uintptr_t)tier;
}

const struct stele_tier_record *stele_tier_or_none(const struct stele_tier_record *tier)
{
    static const struct stele_tier_record none = {.last_epoch = -1};
    return tier != NULL ? tier : &none;
}

const struct stele_tier_record *stele_tier_ref(const struct stele_tier_record *tier)
{
    if (tier != NULL)
        atomic_fetch_add(&shared_of(tier)->refs, 1);
    return tier;
}

void stele_tier_unref(const struct stele_tier_record *tier)
{
    if (tier != NULL && atomic_fetch_sub(&shared_of(tier)->refs, 1) == 1)
        stele_mem_free(shared_of(tier)->mem, shared_of(tier));
}

static bool is_valid_piece(const struct stele_tier_piece *piece)
{
    return piece->leader_epoch >= 0 && piece->base_offset >= 0 && piece->base_offset < piece->end_offset &&
           piece->data_bytes >= 0 && piece->data_bytes <= piece->end_position && piece->end_position <= INT64_MAX / 2 &&
           piece->footer_bytes > 0 && piece->footer_bytes <= STELE_PIECE_FOOTER_BYTES_MAX;
}

bool stele_tier_is_valid(const struct stele_tier_record *tier)
{
    if (tier->version <= 0 || tier->start_offset < 0 || tier->start_offset > tier->end_offset || tier->gaps_below < 0 ||
        tier->tombstone_horizon < 0 || tier->lost_offset < 0 || tier->lost_offset > tier->lost_end_offset ||
        (tier->previous.footer_bytes != 0 && !is_valid_piece(&tier->previous)))
        return false;
    if (tier->start_offset == tier->end_offset)
        return tier->head.footer_bytes == 0 && tier->first.footer_bytes == 0;
    return is_valid_piece(&tier->head) && is_valid_piece(&tier->first) && tier->end_offset <= tier->head.end_offset &&
           tier->first.end_position <= tier->head.end_position;
}

int64_t stele_tier_bytes(const struct stele_tier_record *tier)
{
    return stele_tier_has_pieces(tier) ? tier->head.end_position - tier->first.end_position + tier->first.data_bytes
                                       : 0;
}

struct stele_tier_status stele_tier_status_of(const struct stele_tier_record *tier)
{
    return (struct stele_tier_status){.is_tiered = tier->is_tiered,
                                      .start_offset = tier->start_offset,
                                      .end_offset = tier->end_offset,
                                      .bytes = stele_tier_bytes(tier),
                                      .local_start_offset = -1,
                                      .local_retention_ms = -1,
                                      .local_retention_bytes = -1,
                                      .superseded_offset = tier->superseded_offset,
                                      .superseded_end_offset = tier->superseded_end_offset,
                                      .superseded_until_ms = tier->superseded_until_ms,
                                      .lost_offset = tier->lost_offset,
                                      .lost_end_offset = tier->lost_end_offset,
                                      .message = ""};
}

const struct stele_tier_status *stele_tier_status_copy(struct stele_arena *arena,
                                                       const struct stele_tier_status *status)
{
    struct stele_tier_status *copy = stele_arena_alloc(arena, sizeof(*copy));
    if (copy == NULL)
        return NULL;
    *copy = *status;
    copy->message = status->message[0] != 0 ? stele_arena_string(arena, status->message, strlen(status->message)) : "";
    return copy->message != NULL ? copy : NULL;
}

struct stele_piece_ref stele_tier_piece_ref(const struct stele_tier_piece *piece)
{
    return (struct stele_piece_ref){.cluster_id = piece->cluster_id,
                                    .leader_epoch = piece->leader_epoch,
                                    .nonce = piece->nonce,
                                    .base_offset = piece->base_offset,
                                    .end_offset = piece->end_offset,
                                    .data_bytes = piece->data_bytes,
                                    .footer_bytes = piece->footer_bytes};
}

struct stele_tier_piece stele_tier_piece_of(const struct stele_piece_entry *entry)
{
    return (struct stele_tier_piece){.cluster_id = entry->ref.cluster_id,
                                     .leader_epoch = entry->ref.leader_epoch,
                                     .nonce = entry->ref.nonce,
                                     .base_offset = entry->ref.base_offset,
                                     .end_offset = entry->ref.end_offset,
                                     .data_bytes = entry->ref.data_bytes,
                                     .footer_bytes = entry->ref.footer_bytes,
                                     .end_position = entry->end_position,
                                     .timestamp = entry->retention_timestamp};
}

bool stele_image_has_tiers(const struct stele_image_topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i].tier != NULL)
            return true;
    }
    return false;
}

void stele_image_clear_tier(struct stele_image_topic *topic, int32_t number)
{
    stele_tier_unref(topic->partitions[number].tier);
    topic->partitions[number].tier = NULL;
}

static enum stele_err apply_purge(struct stele_image *image, const struct stele_tier_record *record)
{
    struct stele_image_purge **link = &image->purges;
    while (*link != NULL && !stele_uuid_equal(&(*link)->record.topic_id, &record->topic_id))
        link = &(*link)->next;
    struct stele_image_purge *purge = *link;
    if (stele_image_topic_of(image, &record->topic_id) != NULL || (purge != NULL) != (record->version == 0))
        return STELE_CORRUPT;
    if (purge != NULL) {
        *link = purge->next;
        stele_mem_free(image->mem, purge);
        return STELE_OK;
    }
    *link = stele_mem_alloc(image->mem, STELE_MEM_METADATA, sizeof(*purge));
    if (*link == NULL)
        return STELE_NO_MEMORY;
    (*link)->record = *record;
    return STELE_OK;
}

enum stele_err stele_image__apply_tier(struct stele_image *image, const struct stele_tier_record *record)
{
    if (record->partition == -1)
        return apply_purge(image, record);
    struct stele_image_topic *topic = stele_image_topic_of(image, &record->topic_id);
    if (topic == NULL || record->partition < 0 || record->partition >= topic->partition_count ||
        !topic->partitions[record->partition].is_known || !stele_tier_is_valid(record))
        return STELE_CORRUPT;
    struct shared_tier *shared = stele_mem_alloc(image->mem, STELE_MEM_METADATA, sizeof(*shared));
    if (shared == NULL)
        return STELE_NO_MEMORY;
    shared->record = *record;
    shared->mem = image->mem;
    shared->refs = 1;
    const struct stele_tier_record *old = topic->partitions[record->partition].tier;
    image->object_loss_count += old != NULL && old->lost_end_offset == 0 && record->lost_end_offset > 0;
    stele_image_clear_tier(topic, record->partition);
    topic->partitions[record->partition].tier = &shared->record;
    stele_image_touch(image, topic, record->partition);
    return STELE_OK;
}

void stele_image__purges_drop(struct stele_image *image)
{
    while (image->purges != NULL) {
        struct stele_image_purge *purge = image->purges;
        image->purges = purge->next;
        stele_mem_free(image->mem, purge);
    }
}
