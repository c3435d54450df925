/* libstele: topics and their offsets. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_TOPICS_H
#define STELE_STELE_ADMIN_TOPICS_H

#include "partitions.h"

#ifdef __cplusplus
extern "C" {
#endif

struct stele_topic_info {
    const char *name;
    const char *topic_id;
    int32_t partition_count;
    bool is_internal;
};

struct stele_topics {
    size_t topic_count;
    const struct stele_topic_info *const *topics; /* in the order of their names */
};

/** Every topic of the cluster. */
STELE_EXPORT struct stele_result stele_topic_list(struct stele_client *client, struct stele_topics **out_topics);
STELE_EXPORT void stele_topics_free(struct stele_topics *topics);

struct stele_partition_description {
    int32_t partition;
    int code; /* 0, or the partition's error, which `text` explains */
    const char *text;
    int32_t leader_id; /* -1: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    size_t replica_count, isr_count, elr_count;
    const int32_t *replicas; /* the preferred leader first */
    const int32_t *isr;      /* the in-sync replicas */
    const int32_t *elr;      /* eligible leader replicas: outside the ISR, but safe to elect */
    size_t last_known_elr_count, adding_count, removing_count;
    const int32_t *last_known_elr; /* former ELR members that stopped uncleanly */
    const int32_t *adding;         /* the replicas that a running reassignment adds */
    const int32_t *removing;       /* those that it removes once the new ones are in the ISR */
    bool is_recovering;            /* its leader has not finished recovering from an unclean election */
};

struct stele_topic_description {
    const char *name;
    const char *topic_id;
    int code; /* 0, or why it cannot be described, which `text` explains */
    const char *text;
    bool is_internal;
    size_t partition_count;
    const struct stele_partition_description *const *partitions;
    size_t setting_count;
    const struct stele_setting *settings; /* the topic's overrides, followed by a row of NULLs */
    const char *mirror;                   /* the mirror that writes the topic; NULL: none */
};

struct stele_topic_descriptions {
    size_t topic_count;
    const struct stele_topic_description *const *topics; /* in the order of their names */
    /* If all topics were requested: how many are left out because the user may not describe them. Always 0 for a user
     * who may not describe the cluster. */
    int32_t hidden_count;
};

/** Describes the topics in the NULL-terminated list `topics`, or all if it is NULL. A missing topic has an entry with
 * an error code. For offsets and replica lag, see stele_topic_logs. */
STELE_EXPORT struct stele_result stele_topic_describe(struct stele_client *client, const char *const *topics,
                                                      struct stele_topic_descriptions **out_topics);
STELE_EXPORT void stele_topic_descriptions_free(struct stele_topic_descriptions *topics);
/** Creates a topic. With `partitions` -1, it gets the cluster's num.partitions. */
STELE_EXPORT struct stele_result stele_topic_create(struct stele_client *client, const char *topic, int32_t partitions,
                                                    const struct stele_setting *settings);
/** Like stele_topic_create, with a replication factor. -1 selects the cluster's default: 1 with one voter, and
 * otherwise up to 3. */
STELE_EXPORT struct stele_result stele_topic_create_replicated(struct stele_client *client, const char *topic,
                                                               int32_t partitions, int32_t replicas,
                                                               const struct stele_setting *settings);
/** Deletes a topic and all its records permanently. */
STELE_EXPORT struct stele_result stele_topic_delete(struct stele_client *client, const char *topic);
/** Raises the topic's partition count to `partitions`. Existing keys may then map to other partitions. */
STELE_EXPORT struct stele_result stele_topic_grow(struct stele_client *client, const char *topic, int32_t partitions);
/** Deletes the records below `offset` (STELE_OFFSET_LATEST: all of them). *out_start (may be NULL) is where the
 * partition begins now. */
STELE_EXPORT struct stele_result stele_records_delete(struct stele_client *client, const char *topic, int32_t partition,
                                                      int64_t offset, int64_t *out_start);

struct stele_offset_found {
    int32_t partition;
    int code; /* 0, or why the lookup failed, which `text` explains */
    const char *text;
    int64_t offset;    /* -1: no record at or after the time */
    int64_t timestamp; /* of that record; -1 for EARLIEST and LATEST */
    int32_t leader_epoch;
};

struct stele_offsets {
    size_t partition_count;
    const struct stele_offset_found *const *partitions; /* by number */
};

/** Finds each partition's first record at or after `time_ms`, which may also be a STELE_OFFSET_ value. If the client
 * has isolation.level=read_committed, a partition ends at its last stable offset. */
STELE_EXPORT struct stele_result stele_topic_offsets(struct stele_client *client, const char *topic, int64_t time_ms,
                                                     struct stele_offsets **out_offsets);
STELE_EXPORT void stele_offsets_free(struct stele_offsets *offsets);
/** The same for one partition. */
STELE_EXPORT struct stele_result stele_offset_at(struct stele_client *client, const char *topic, int32_t partition,
                                                 int64_t time_ms, int64_t *out_offset);

#ifdef __cplusplus
}
#endif

#endif
