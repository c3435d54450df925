/* Samples of the messages of share groups. */
#ifndef STELE_PROTO_TEST_SAMPLES_SHARE_H
#define STELE_PROTO_TEST_SAMPLES_SHARE_H

#include "proto/test/samples_group.h"

static const uint8_t sample_ack_types[] = {STELE_SHARE_ACCEPT, STELE_SHARE_GAP, STELE_SHARE_RENEW};
static const uint8_t sample_window[] = {0, 0, 0, 0, 7, 0, 0, 2, 0x01, 2, 0x20};
static const struct stele_share_ack sample_share_ack[] = {{5000000001, 5000000003, sample_ack_types, 3, 0}};
static const struct stele_share_partition sample_share_partition[] = {{SAMPLE_TOPIC_ID, 3, sample_share_ack, 1}};
static const struct stele_forgotten_partition sample_share_forgotten[] = {{SAMPLE_TOPIC_ID, 4}};
static const struct stele_acquired_records sample_acquired[] = {{5000000004, 5000000009, 2}};
static const struct stele_share_result sample_share_result[] = {{STELE_NOT_LEADER_OR_FOLLOWER, "moved", SAMPLE_TOPIC_ID,
                                                                 3, STELE_INVALID_RECORD_STATE, "expired", 2, 7,
                                                                 sample_acquired, 1, 100}};

#define SAMPLE_SHARE_REQUESTS                                                                                          \
    SAMPLE_GROUP_REQUEST(share_fetch, SHARE_FETCH, "jobs", "member", 4, 500, 1048576, 100, true,                       \
                         sample_share_partition, 1, sample_share_forgotten, 1),                                        \
        SAMPLE_GROUP_REQUEST(share_acknowledge, SHARE_ACKNOWLEDGE, "jobs", "member", -1, sample_share_partition, 1),   \
        SAMPLE_GROUP_REQUEST(share_state, SHARE_STATE, "jobs", SAMPLE_TOPIC_ID, 3, 7, 6000000001, 12, 5000000001,      \
                             sample_window, sizeof(sample_window))

#define SAMPLE_SHARE_RESPONSES                                                                                         \
    SAMPLE_GROUP_RESPONSE(share_fetch, SHARE_FETCH, .err = STELE_SHARE_SESSION_NOT_FOUND, .message = "open",           \
                          .lock_timeout_ms = 30000, .results = sample_share_result, .result_count = 1),                \
        SAMPLE_GROUP_RESPONSE(share_acknowledge, SHARE_ACKNOWLEDGE, .err = STELE_INVALID_SHARE_SESSION_EPOCH,          \
                              .message = "open", .lock_timeout_ms = 30000, .results = sample_share_result,             \
                              .result_count = 1),                                                                      \
        SAMPLE_GROUP_RESPONSE(share_state, SHARE_STATE, STELE_FENCED_LEADER_EPOCH, "fenced", 6000000001, 5000000001,   \
                              sample_window, sizeof(sample_window))

#endif
