/* Samples of what feature level 4 adds: the consumer group messages, and the fields of compaction. */
#ifndef STELE_PROTO_TEST_SAMPLES_GROUP_H
#define STELE_PROTO_TEST_SAMPLES_GROUP_H

#include "proto/codec.h"

#define SAMPLE_TOPIC_ID                                                                                                \
    {                                                                                                                  \
        .bytes = { 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16 }                                             \
    }

static const char *const sample_subscription[] = {"orders", "payments.eu"};
static const int32_t sample_numbers[] = {0, 3, 700};
static const struct stele_topic_partitions sample_assignment[] = {
    {.topic_id = SAMPLE_TOPIC_ID, .topic = "orders", .partitions = sample_numbers, .partition_count = 3},
    {.topic_id = SAMPLE_TOPIC_ID, .topic = "", .partitions = sample_numbers + 2, .partition_count = 1}};
static const struct stele_commit_partition sample_commit_partition[] = {{.topic = "orders",
                                                                         .topic_id = SAMPLE_TOPIC_ID,
                                                                         .partition = 3,
                                                                         .offset = 5000000001,
                                                                         .leader_epoch = 7,
                                                                         .metadata = "m"}};
static const struct stele_group_partition sample_group_partition[] = {{.topic = "orders", .partition = 3}};
static const struct stele_group_partition_result sample_group_result[] = {
    {.err = STELE_OFFSET_METADATA_TOO_LARGE, .message = "too large", .topic = "orders", .partition = 3}};
static const struct stele_group_offset sample_group_offset[] = {{.topic = "orders",
                                                                 .topic_id = SAMPLE_TOPIC_ID,
                                                                 .partition = 3,
                                                                 .offset = 5000000001,
                                                                 .leader_epoch = 7,
                                                                 .metadata = "m",
                                                                 .commit_time_ms = 1700000000000,
                                                                 .high_watermark = 5000000011,
                                                                 .lag_records = 10,
                                                                 .lag_ms = 2500}};
static const struct stele_listed_group sample_listed_group[] = {{.group_id = "billing",
                                                                 .state = STELE_GROUP_STABLE,
                                                                 .member_count = 2,
                                                                 .offset_count = 12,
                                                                 .protocol_type = "connect"}};
static const struct stele_group_member sample_group_member[] = {{.member_id = "member",
                                                                 .instance_id = "instance",
                                                                 .rack = "rack",
                                                                 .client_id = "client",
                                                                 .client_host = "10.0.0.1",
                                                                 .member_epoch = 4,
                                                                 .topics = sample_subscription,
                                                                 .topic_count = 2,
                                                                 .pattern = "ord.*",
                                                                 .assignment = sample_assignment,
                                                                 .assignment_count = 1,
                                                                 .revoking = sample_assignment + 1,
                                                                 .revoking_count = 1,
                                                                 .target = sample_assignment,
                                                                 .target_count = 2}};
static const struct stele_group_rebalance sample_rebalance[] = {{.time_ms = 1700000000000,
                                                                 .group_epoch = 5,
                                                                 .cause = "member joined",
                                                                 .detail = "member",
                                                                 .member_count = 2,
                                                                 .duration_ms = 120}};
static const struct stele_offset_lag_partition sample_lag_partition[] = {
    {.topic_id = SAMPLE_TOPIC_ID, .partition = 3, .offset = 5000000001}};
static const struct stele_offset_lag_result sample_lag_result[] = {
    {.high_watermark = 5000000011, .log_start_offset = 9, .timestamp_ms = 1700000000000}};

static const struct stele_fetch_partition sample_cleaned_partition[] = {
    {.topic_id = SAMPLE_TOPIC_ID, .partition = 3, .fetch_offset = 900, .cleaned_offset = 700}};
static const struct stele_fetch_result sample_cleaned_result[] = {{.topic_id = SAMPLE_TOPIC_ID,
                                                                   .partition = 3,
                                                                   .gaps_below = 800,
                                                                   .tombstone_horizon = 500,
                                                                   .all_cleaned_offset = 600,
                                                                   .gap_end_offset = 750}};
static const struct stele_described_compaction sample_compaction[] = {{.state = "idle",
                                                                       .reason = "tombstones_held",
                                                                       .explanation = "held",
                                                                       .next_clean_ms = 1700000000000,
                                                                       .cleaned_offset = 700,
                                                                       .first_uncleanable_offset = 850,
                                                                       .clean_bytes = 11,
                                                                       .dirty_bytes = 12,
                                                                       .gaps_below = 800,
                                                                       .tombstone_horizon = 500,
                                                                       .all_cleaned_offset = 600,
                                                                       .held_tombstone_offset = 610,
                                                                       .holding_replicas = sample_numbers,
                                                                       .holding_replica_count = 2,
                                                                       .last_clean_ms = 1600000000000,
                                                                       .last_duration_ms = 13,
                                                                       .last_bytes_before = 14,
                                                                       .last_bytes_after = 15,
                                                                       .last_records_removed = 16,
                                                                       .last_tombstones_removed = 17,
                                                                       .failures = 18}};
static const struct stele_described_log sample_cleaned_log[] = {{.message = "",
                                                                 .topic_id = SAMPLE_TOPIC_ID,
                                                                 .directory = "d",
                                                                 .compactions = sample_compaction,
                                                                 .compaction_count = 1}};

#define SAMPLE_GROUP_REQUEST(stem, api, ...)                                                                           \
    {                                                                                                                  \
#stem "_request",                                                                                              \
        {                                                                                                              \
            {STELE_API_##api, 1, 60, "consumer"},                                                                      \
            {                                                                                                          \
                .stem = { __VA_ARGS__ }                                                                                \
            }                                                                                                          \
        }                                                                                                              \
    }
#define SAMPLE_GROUP_RESPONSE(stem, api, ...)                                                                          \
    {                                                                                                                  \
#stem "_response",                                                                                             \
        {                                                                                                              \
            {STELE_API_##api, 1, 60, 0, 0, false},                                                                     \
            {                                                                                                          \
                .stem = { __VA_ARGS__ }                                                                                \
            }                                                                                                          \
        }                                                                                                              \
    }

#define SAMPLE_GROUP_REQUESTS                                                                                          \
    {"fetch_compacted_request",                                                                                        \
     {{STELE_API_FETCH, 1, 61, "replica"},                                                                             \
      {.fetch = {.replica_id = 2, .partitions = sample_cleaned_partition, .partition_count = 1}}}},                    \
        SAMPLE_GROUP_REQUEST(find_coordinator, FIND_COORDINATOR, .group_id = "billing"),                               \
        SAMPLE_GROUP_REQUEST(group_heartbeat, GROUP_HEARTBEAT, .group_id = "billing", .member_id = "member",           \
                             .member_epoch = 4, .instance_id = "instance", .rack = "rack",                             \
                             .rebalance_timeout_ms = 300000, .session_timeout_ms = 10000, .has_subscription = true,    \
                             .topics = sample_subscription, .topic_count = 2, .pattern = "ord.*", .assignor = "range", \
                             .has_owned = true, .owned = sample_assignment, .owned_count = 2, .max_wait_ms = 3000),    \
        SAMPLE_GROUP_REQUEST(offset_commit, OFFSET_COMMIT, .group_id = "billing", .member_id = "member",               \
                             .member_epoch = 4, .instance_id = "instance", .partitions = sample_commit_partition,      \
                             .partition_count = 1),                                                                    \
        SAMPLE_GROUP_REQUEST(offset_fetch, OFFSET_FETCH, .group_id = "billing", .member_id = "member",                 \
                             .member_epoch = 4, .all_partitions = true, .partitions = sample_group_partition,          \
                             .partition_count = 1),                                                                    \
        SAMPLE_GROUP_REQUEST(offset_delete, OFFSET_DELETE, .group_id = "billing",                                      \
                             .partitions = sample_group_partition, .partition_count = 1),                              \
        SAMPLE_GROUP_REQUEST(delete_group, DELETE_GROUP, .group_id = "billing"),                                       \
        SAMPLE_GROUP_REQUEST(list_groups, LIST_GROUPS, .states = sample_numbers, .state_count = 2),                    \
        SAMPLE_GROUP_REQUEST(describe_group, DESCRIBE_GROUP, .group_id = "billing", .with_lag = true),                 \
        SAMPLE_GROUP_REQUEST(offset_lag, OFFSET_LAG, .partitions = sample_lag_partition, .partition_count = 1)

#define SAMPLE_GROUP_RESPONSES                                                                                         \
    {"fetch_compacted_response",                                                                                       \
     {{STELE_API_FETCH, 1, 61, 0, 0, false}, {.fetch = {.results = sample_cleaned_result, .result_count = 1}}}},       \
        {"describe_compacted_log_response",                                                                            \
         {{STELE_API_DESCRIBE_LOG, 1, 62, 0, 0, false},                                                                \
          {.describe_log = {.logs = sample_cleaned_log, .log_count = 1}}}},                                            \
        SAMPLE_GROUP_RESPONSE(find_coordinator, FIND_COORDINATOR, .err = STELE_COORDINATOR_NOT_AVAILABLE,              \
                              .message = "wait", .node_id = 2, .host = "host", .port = 7835, .partition = 12),         \
        SAMPLE_GROUP_RESPONSE(group_heartbeat, GROUP_HEARTBEAT, .err = STELE_FENCED_MEMBER_EPOCH, .message = "rejoin", \
                              .member_epoch = 5, .heartbeat_interval_ms = 3000, .next_heartbeat_ms = 100,              \
                              .has_assignment = true, .assignment = sample_assignment, .assignment_count = 2,          \
                              .disconnect_grace_ms = 1000),                                                            \
        SAMPLE_GROUP_RESPONSE(offset_commit, OFFSET_COMMIT, .err = STELE_STALE_MEMBER_EPOCH, .message = "stale",       \
                              .results = sample_group_result, .result_count = 1),                                      \
        SAMPLE_GROUP_RESPONSE(offset_fetch, OFFSET_FETCH, .err = STELE_NOT_COORDINATOR, .message = "moved",            \
                              .offsets = sample_group_offset, .offset_count = 1),                                      \
        SAMPLE_GROUP_RESPONSE(offset_delete, OFFSET_DELETE, .err = STELE_GROUP_ID_NOT_FOUND, .message = "unknown",     \
                              .results = sample_group_result, .result_count = 1),                                      \
        SAMPLE_GROUP_RESPONSE(delete_group, DELETE_GROUP, .err = STELE_NON_EMPTY_GROUP, .message = "active"),          \
        SAMPLE_GROUP_RESPONSE(list_groups, LIST_GROUPS, .err = STELE_UNSUPPORTED_VERSION, .message = "level",          \
                              .groups = sample_listed_group, .group_count = 1, .partitions = sample_numbers,           \
                              .partition_count = 3, .total_partitions = 1000),                                         \
        SAMPLE_GROUP_RESPONSE(                                                                                         \
            describe_group, DESCRIBE_GROUP, .err = STELE_COORDINATOR_LOAD_IN_PROGRESS, .message = "loading",           \
            .state = STELE_GROUP_RECONCILING, .group_epoch = 5, .assignment_epoch = 4, .assignor = "uniform",          \
            .coordinator_id = 2, .members = sample_group_member, .member_count = 1, .offsets = sample_group_offset,    \
            .offset_count = 1, .rebalances = sample_rebalance, .rebalance_count = 1, .protocol_type = "consumer"),     \
        SAMPLE_GROUP_RESPONSE(offset_lag, OFFSET_LAG, .results = sample_lag_result, .result_count = 1)

#endif
