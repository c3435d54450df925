/* Mirrors in the metadata: their definitions, and the topics that are bound to them. The image and the views hold both,
 * so any shard reads them without a lock. A partition's own mode is in its state (replication/types.h).
 * node/metadata/metadata_view.h finds a topic's binding in a view.
 *
 * Invariants
 *  1. A mirror never changes. A MirrorRecord replaces it with another one, so a holder of a reference notices a change
 *     by comparing pointers.
 *  2. Every binding names a mirror that exists, and a topic with a partition that is not in MIRROR_NONE is bound. */
#ifndef STELE_NODE_METADATA_METADATA_MIRRORS_H
#define STELE_NODE_METADATA_METADATA_MIRRORS_H

#include "proto/metadata_record.h"

struct stele_image;
struct stele_image_topic;

enum {
    STELE_MIRRORS_MAX = 16,        /* of a cluster */
    STELE_MIRROR_NAME_BYTES = 65,  /* with the terminator */
    STELE_MIRROR_ORIGIN_BYTES = 12 /* that a mirrored topic's id shares with its source's */
};

struct stele_mirror {
    struct stele_mem *mem;
    _Atomic int32_t refs;
    struct stele_mirror_definition definition; /* its strings are in the same block, and none is NULL */
    const char *source_cluster_id;
    bool is_promoted; /* as a whole: no new topic is created from the source */
};

/** Holds one reference to each mirror. All zero is empty. */
struct stele_mirrors {
    struct stele_mirror *all[STELE_MIRRORS_MAX]; /* oldest first */
    size_t count;
};

/** Binds a topic to a mirror, from its creation or adoption until the topic or the mirror is deleted. */
struct stele_mirror_binding {
    char mirror[STELE_MIRROR_NAME_BYTES];
    struct stele_uuid source_topic_id;
    int64_t caught_up_ms;    /* wall time at which the topic lacked no tombstone of the source */
    int64_t adoption_offset; /* differs from that of every earlier binding of the topic; 0: the mirror created it */
};

/** The binding of a topic that was promoted and then deleted. It keeps the mirror from copying that topic again. In a
 * snapshot it is a MirroredTopicRecord without a topic id. */
struct stele_retired_binding {
    struct stele_retired_binding *next;
    struct stele_mirror_binding binding;
};

/** Borrowed from `mirrors`, which is `image->mirrors` or `view->mirrors`. NULL: there is none of that name. */
struct stele_mirror *stele_mirrors_find(const struct stele_mirrors *mirrors, const char *name);
/** The record that creates it. It borrows from `mirror`. */
struct stele_metadata_record stele_mirror_record(const struct stele_mirror *mirror);
/** The record that stores a binding. It borrows from `binding`. */
struct stele_metadata_record stele_binding_record(const struct stele_uuid *topic_id,
                                                  const struct stele_mirror_binding *binding);
/** From any thread. */
struct stele_mirror *stele_mirror_ref(struct stele_mirror *mirror);
/** From any thread. NULL is fine. */
void stele_mirror_unref(struct stele_mirror *mirror);

/** The state of a topic's least advanced partition, in the order TRUNCATING, COPYING, PROMOTING, NONE. */
enum stele_mirror_state stele_image_mirror_state(const struct stele_image_topic *topic);
/** Takes time in proportion to the retired bindings. */
bool stele_image_is_retired(const struct stele_image *image, const char *mirror,
                            const struct stele_uuid *source_topic_id);
/** Whether one topic is a copy of the other, or both are copies of a third. */
bool stele_mirror_shares_origin(const struct stele_uuid *a, const struct stele_uuid *b);

/* For the image and the views. */

/** Applies a MIRROR or MIRRORED_TOPIC record. Errors: NO_MEMORY, CORRUPT. */
STELE_MUST_CHECK enum stele_err stele_image__apply_mirror(struct stele_image *image,
                                                          const struct stele_metadata_record *record);
/** Before a topic is removed. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_image__retire_binding(struct stele_image *image,
                                                            const struct stele_image_topic *topic);
void stele_image__mirrors_drop(struct stele_image *image);
void stele_mirrors_copy(const struct stele_mirrors *mirrors, struct stele_mirrors *out_copy);
void stele_mirrors_deinit(struct stele_mirrors *mirrors);

#endif
