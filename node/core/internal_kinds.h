/* The internal topics, and what differs between them. Each is compacted, is created by the first FindCoordinator that
 * needs it, and is written only by its coordinators. Below its feature level, its name is free for users. */
#ifndef STELE_NODE_CORE_INTERNAL_KINDS_H
#define STELE_NODE_CORE_INTERNAL_KINDS_H

#include <stdbool.h>
#include <stdint.h>

enum stele_internal_id { STELE_INTERNAL_OFFSETS, STELE_INTERNAL_TRANSACTIONS, STELE_INTERNAL_COUNT };

struct stele_internal_kind {
    enum stele_internal_id id;
    const char *name;
    int32_t level;

    /* Names of settings. */
    const char *partitions_setting, *replicas_setting, *segment_setting;
    const char *min_isr_setting; /* NULL: the cluster's min.insync.replicas applies */
    const char *delete_setting;  /* NULL: the topic can never be deleted */
    const char *expiry_setting;

    bool forbids_unclean_election; /* the topic is created with an override of the cluster's setting */

    /* For messages. */
    const char *feature;   /* plural: "consumer groups" */
    const char *creator;   /* "consumer group" */
    const char *key;       /* what is hashed to a partition: "group" */
    const char *contents;  /* what the expiry setting removes: "offsets" */
    const char *why_stays; /* follows the topic's name when a deletion is refused */
};

const struct stele_internal_kind *stele_internal_kind(enum stele_internal_id id);
/** The internal topic that has `name` at the feature level `level`. NULL: a user may have the name. */
const struct stele_internal_kind *stele_internal_kind_named(const char *name, int32_t level);
/** For a topic whose metadata says that it is internal. Never NULL. */
const struct stele_internal_kind *stele_internal_kind_of(const char *name);

#endif
