/* Predicts from a topic's settings which records the leader may refuse. */
#ifndef STELE_CLI_TOPIC_LIMITS_H
#define STELE_CLI_TOPIC_LIMITS_H

#include "client/stele.h"
#include "proto/record_batch.h"

struct stele_topic_limits {
    bool is_compressed; /* by the producer; set by the owner */
    bool is_known;
    bool needs_key;
    int64_t message_bytes, unpacked_bytes, segment_bytes, before_ms, after_ms;
    bool is_append_time;  /* the leader replaces the timestamps */
    int64_t retention_ms; /* INT64_MAX: nothing is deleted for its timestamp */
};

/** Polls. If the settings cannot be read, it assumes Kafka's default size limit and nothing else. */
void stele_topic_limits_read(struct stele_topic_limits *limits, struct stele_client *client, const char *topic);
/** Whether the record, alone in a batch, is near or beyond a limit. `now_ms` is the wall clock. */
bool stele_topic_limits_may_refuse(const struct stele_topic_limits *limits, const struct stele_record_in *record,
                                   int64_t now_ms);
/** Code 10 if the record is certain to exceed max.message.bytes or max.unpacked.bytes; otherwise 0. */
struct stele_result stele_topic_limits_check(const struct stele_topic_limits *limits, const char *topic,
                                             const struct stele_record_in *record);
/** The size in bytes above which every record is refused, and the setting that says so. INT64_MAX: it is not known. */
int64_t stele_topic_limits_record_max(const struct stele_topic_limits *limits, const char **out_setting);

#endif
