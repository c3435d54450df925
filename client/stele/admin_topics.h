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
    int code; /* 0, or why the partition is not well, with the text of it */
    const char *text;
    int32_t leader_id; /* -1: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    size_t replica_count, isr_count, elr_count;
    const int32_t *replicas; /* the preferred leader first */
    const int32_t *isr;      /* in sync */
    const int32_t *elr;      /* may lead although not in sync */
    size_t last_known_elr_count, adding_count, removing_count;
    const int32_t *last_known_elr; /* of those, when an unclean stop took the last */
    const int32_t *adding;         /* replicas of a reassignment under way that are new, */
    const int32_t *removing;       /* and that go once those are in sync */
    bool is_recovering;            /* after an unclean election, until its leader says otherwise */
};

struct stele_topic_description {
    const char *name;
    const char *topic_id;
    int code; /* 0, or why there is no more to tell, with the text of it */
    const char *text;
    bool is_internal;
    size_t partition_count;
    const struct stele_partition_description *const *partitions;
    size_t setting_count;
    const struct stele_setting *settings; /* the topic's own; a row of NULLs ends them too */
    const char *mirror;                   /* that copies it; NULL: producers write it */
};

struct stele_topic_descriptions {
    size_t topic_count;
    const struct stele_topic_description *const *topics; /* in the order of their names */
    /* Of every topic: how many are left out because the user may not describe them. Always 0 for a user who may not
     * describe the cluster. */
    int32_t hidden_count;
};

/** `topics` ends with NULL; NULL itself: every topic. A topic that is not there comes with its code. Offsets and how
 * far the replicas are: stele_topic_logs. */
STELE_EXPORT struct stele_result stele_topic_describe(struct stele_client *client, const char *const *topics,
                                                      struct stele_topic_descriptions **out_topics);
STELE_EXPORT void stele_topic_descriptions_free(struct stele_topic_descriptions *topics);
/** partitions -1: the cluster's num.partitions. */
STELE_EXPORT struct stele_result stele_topic_create(struct stele_client *client, const char *topic, int32_t partitions,
                                                    const struct stele_setting *settings);
/** The same with so many replicas of each partition; -1: the cluster's default, 3 or as many as there are
 * voters. */
STELE_EXPORT struct stele_result stele_topic_create_replicated(struct stele_client *client, const char *topic,
                                                               int32_t partitions, int32_t replicas,
                                                               const struct stele_setting *settings);
/** With all its records, for good. */
STELE_EXPORT struct stele_result stele_topic_delete(struct stele_client *client, const char *topic);
/** Adds partitions until there are `partitions` in all. Keys go elsewhere from then on. */
STELE_EXPORT struct stele_result stele_topic_grow(struct stele_client *client, const char *topic, int32_t partitions);
/** Deletes the records below `offset` (STELE_OFFSET_LATEST: all of them). *out_start (may be NULL) is where the
 * partition begins now. */
STELE_EXPORT struct stele_result stele_records_delete(struct stele_client *client, const char *topic, int32_t partition,
                                                      int64_t offset, int64_t *out_start);

struct stele_offset_found {
    int32_t partition;
    int code; /* 0, or why there is none, with the text of it */
    const char *text;
    int64_t offset;    /* -1: no record at or after the time */
    int64_t timestamp; /* of that record; -1 for EARLIEST and LATEST */
    int32_t leader_epoch;
};

struct stele_offsets {
    size_t partition_count;
    const struct stele_offset_found *const *partitions; /* by number */
};

/** In every partition the first record at or after a time, or one of STELE_OFFSET_. If the client has
 * isolation.level=read_committed, a partition ends at its last stable offset. */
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
