/* Samples of the messages and records of mirrors. */
#ifndef STELE_PROTO_TEST_SAMPLES_MIRROR_H
#define STELE_PROTO_TEST_SAMPLES_MIRROR_H

#include "proto/metadata_record.h"
#include "proto/test/samples_group.h"

#define SAMPLE_MIRROR                                                                                                  \
    {                                                                                                                  \
        "old", "kafka1:9092,kafka2:9092", "orders|clicks-.*", ".*", "old.properties", true, 5000000000, true, 3, NULL, \
            NULL                                                                                                       \
    }

static const char *const sample_mirror_names[] = {"orders", "flush.ms", "is_paused"};
static const int32_t sample_mirror_replica[] = {2};
static const struct stele_mirror_transaction sample_mirror_transaction[] = {{4000, 90}};
static const struct stele_mirror_loss sample_mirror_loss[] = {{"orders", 1, 92, 101}};
static const struct stele_mirror_topic sample_mirror_topic[] = {{"orders",
                                                                 STELE_UNKNOWN_TOPIC_ID,
                                                                 "re-created",
                                                                 12,
                                                                 STELE_MIRROR_COPYING,
                                                                 true,
                                                                 sample_mirror_names + 1,
                                                                 1,
                                                                 SAMPLE_TOPIC_ID,
                                                                 {{9}},
                                                                 0}};
static const struct stele_mirror_partition sample_mirror_partition[] = {{"old",
                                                                         "orders",
                                                                         1,
                                                                         2,
                                                                         19,
                                                                         STELE_MIRROR_COPYING,
                                                                         STELE_MIRROR_DIVERGED,
                                                                         "diverged",
                                                                         100,
                                                                         101,
                                                                         95,
                                                                         40,
                                                                         800,
                                                                         30,
                                                                         92,
                                                                         7,
                                                                         sample_mirror_transaction,
                                                                         1,
                                                                         0,
                                                                         false}};
static const struct stele_described_mirror sample_described_mirror[] = {
    {SAMPLE_MIRROR, "MkU3OEVBNTcwNTJENDM2Qk", STELE_REQUEST_TIMED_OUT, "no response", 2500, sample_mirror_topic, 1, 4,
     1, true, NULL, 0, NULL, 0, 0}};
static const struct stele_source_partition sample_source_partition[] = {
    {"orders", 1, STELE_NOT_LEADER_OR_FOLLOWER, 10, 95}};
static const struct stele_source_offset sample_source_offset[] = {{"billing", "orders", 1, 80}};

#define SAMPLE_MIRROR_REQUESTS                                                                                         \
    SAMPLE_GROUP_REQUEST(alter_mirror, ALTER_MIRROR, STELE_MIRROR_ALTER, SAMPLE_MIRROR, sample_mirror_names + 2, 1,    \
                         sample_mirror_names, 1, true, 30000, sample_mirror_loss, 1, NULL, 0, false, 0),               \
        SAMPLE_GROUP_REQUEST(describe_mirrors, DESCRIBE_MIRRORS, "old"),                                               \
        SAMPLE_GROUP_REQUEST(mirror_progress, MIRROR_PROGRESS, "old"),                                                 \
        SAMPLE_GROUP_REQUEST(describe_mirror_source, DESCRIBE_MIRROR_SOURCE, "old", sample_mirror_names, 1, 30000, 7,  \
                             false),                                                                                   \
        SAMPLE_GROUP_REQUEST(fetch_mirror_source, FETCH_MIRROR_SOURCE, "old", "orders", 1, 80, 1048576)

#define SAMPLE_MIRROR_RESPONSES                                                                                        \
    SAMPLE_GROUP_RESPONSE(alter_mirror, ALTER_MIRROR, STELE_POLICY_VIOLATION, "lags", "MkU3OEVBNTcwNTJENDM2Qk",        \
                          sample_mirror_topic, 1, sample_mirror_partition, 1, sample_mirror_names, 1, NULL, 0, NULL,   \
                          0, false, NULL, 0, NULL, 0, 0, 0, 0, 0),                                                     \
        SAMPLE_GROUP_RESPONSE(describe_mirrors, DESCRIBE_MIRRORS, STELE_OK, "", sample_described_mirror, 1),           \
        SAMPLE_GROUP_RESPONSE(mirror_progress, MIRROR_PROGRESS, STELE_OK, "", sample_mirror_partition, 1),             \
        SAMPLE_GROUP_RESPONSE(describe_mirror_source, DESCRIBE_MIRROR_SOURCE, STELE_OK, "", sample_source_partition,   \
                              1, sample_source_offset, 1, 9),                                                          \
        SAMPLE_GROUP_RESPONSE(fetch_mirror_source, FETCH_MIRROR_SOURCE, STELE_OK, "", 10, 95, 100, 0)

#define SAMPLE_MIRROR_RECORD(file, name, stem, ...)                                                                    \
    {                                                                                                                  \
        file,                                                                                                          \
        {                                                                                                              \
            .kind = STELE_METADATA_##name, .u.stem = { __VA_ARGS__ }                                                   \
        }                                                                                                              \
    }

#define SAMPLE_MIRROR_RECORDS                                                                                          \
    SAMPLE_MIRROR_RECORD("record_mirror", MIRROR, mirror, SAMPLE_MIRROR, "MkU3OEVBNTcwNTJENDM2Qk", false, true),       \
        SAMPLE_MIRROR_RECORD("record_mirrored_topic", MIRRORED_TOPIC, mirrored_topic, SAMPLE_TOPIC_ID, "old", {{9}},   \
                             1700000000000, 77),                                                                       \
        SAMPLE_MIRROR_RECORD("record_partition_mirrored", PARTITION, partition, .topic_id = SAMPLE_TOPIC_ID,           \
                             .leader_id = 2, .leader_epoch = 19, .replicas = sample_mirror_replica,                    \
                             .replica_count = 1, .isr = sample_mirror_replica, .isr_count = 1,                         \
                             .mirror_state = STELE_MIRROR_TRUNCATING, .mirror_offset = 92)

#endif
