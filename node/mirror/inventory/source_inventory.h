/* One reading of a source for a comparison: all of its topics, groups and ACLs, and the configs and offsets of the
 * topics that are compared. It selects nothing, and shares no reader with the copiers, so it sees what they miss. A
 * part that cannot be read has an error, and the other parts are still read. */
#ifndef STELE_NODE_MIRROR_SOURCE_INVENTORY_H
#define STELE_NODE_MIRROR_SOURCE_INVENTORY_H

#include "node/mirror/definition/topic_configs.h"
#include "node/mirror/inventory/offset_inventory.h"

enum { STELE_INVENTORY_RESPONDERS = 2 };

struct stele_inventory_topic {
    const struct kafka_metadata_response_topics *remote; /* NULL: the source lacks it, or has it with another id */
    bool has_configs;
    const char *configs[STELE_COPIED_CONFIGS]; /* the effective values; NULL: the source does not report it */
    const char *other_configs;                 /* printable names of the others that the topic sets; NULL: none */
    const char *problem;                       /* why configs or offsets are missing; may be NULL */
};

/** A config that is set on a group. */
struct stele_inventory_group_config {
    const struct stele_inventory_group_config *next;
    const char *group_id, *name, *value;
};

/** A group whose configs the source does not show. */
struct stele_inventory_unread_group {
    const struct stele_inventory_unread_group *next;
    const char *group_id;
    int16_t error_code; /* of DescribeConfigs */
};

/** -1: not known. */
struct stele_inventory_log {
    int64_t start_offset, end_offset;
};

/** Lives in the caller's memory until deinit. */
struct stele_source_inventory {
    /* Set by the caller, and borrowed until deinit; the rest is zero. */
    struct stele_mirror_task *task; /* which has its source */
    const struct stele_bound_topics *bound;
    int32_t broker_id; /* which is asked for topics, configs and ACLs; may be STELE_SOURCE_ANY_BROKER */
    bool reads_groups, reads_configs, reads_acls;
    stele_mirror_step *next;

    struct stele_error error; /* not OK: nothing else is valid */
    struct kafka_metadata_response metadata;
    int32_t responder_ids[STELE_INVENTORY_RESPONDERS]; /* the first brokers that have responded at their addresses */
    size_t responder_count;
    struct stele_inventory_topic *topics; /* one for each bound topic */
    struct stele_inventory_log *logs;     /* from each bound topic's `first`; read after the groups */
    struct stele_offset_inventory groups;
    /* Of share groups, and groups with offsets in the compared topics. */
    const struct stele_inventory_group_config *group_configs;
    const struct stele_inventory_unread_group *unread_groups;
    uint64_t coordinators_digest; /* changes when groups change their coordinator, if the source shows that */
    struct stele_error acls_error;
    struct kafka_describe_acls_response acls;

    /* Private. */
    struct stele_source_call call;
    struct stele_arena arena, list_arena, request_arena;
    struct kafka_list_groups_response listed;
    size_t next_broker, next_group, requested_groups, next_listing, next_config, next_group_config;
    bool has_asked_for_acls;
};

/** A wait of the task, whose owner calls deinit before the task ends. */
void stele_source_inventory_begin(struct stele_source_inventory *inventory);
/** Ends a reading that is under way, with an error. The task is not woken. */
void stele_source_inventory_give_up(struct stele_source_inventory *inventory);
/** Cancels it. Also safe on a zeroed struct. */
void stele_source_inventory_deinit(struct stele_source_inventory *inventory);

#endif
