/* Samples of DescribeBackup and AlterBackup, and of the fields that feature level 8 adds to the bucket's records. */
#ifndef STELE_PROTO_TEST_SAMPLES_BACKUP_H
#define STELE_PROTO_TEST_SAMPLES_BACKUP_H

#include "proto/test/samples_group.h"

static const int64_t sample_backup_ends[] = {5000000000, -1};
static const struct stele_backed_up_topic sample_backed_up_topic[] = {{"orders", sample_backup_ends, 2}};

/* clang-format off */
#define SAMPLE_BACKUP_REQUESTS \
    {"describe_backup_request", {.header = {STELE_API_DESCRIBE_BACKUP, 1, 50, "admin"}}}, \
    {"alter_backup_request", {.header = {STELE_API_ALTER_BACKUP, 1, 51, "admin"}, \
                              .body.alter_backup = {STELE_BACKUP_NEW_IDENTITY}}}

#define SAMPLE_BACKUP_RESPONSES \
    SAMPLE_GROUP_RESPONSE(describe_backup, DESCRIBE_BACKUP, STELE_OK, "", "MkU3OEVBNTcwNTJENDM2Qk", "s3://logs/prod", \
                          "https://s3.example.com", "eu-west-1", true, 300000, 90, 1700000000000, true, 8, "denied", \
                          sample_backed_up_topic, 1, 2), \
    {"describe_backup_contested_response", {.header = {.api = STELE_API_DESCRIBE_BACKUP, .version = 1}, \
        .body.describe_backup = {.message = "", .cluster_id = "prod", .url = "s3://logs/prod", .endpoint = "", \
                                 .region = "", .cause = 16, .failure = "a copy", \
                                 .bucket_id = "MkU3OEVBNTcwNTJENDM2Qk", \
                                 .writer_state = STELE_WRITER_CONTESTED, .other_writer_ms = 1700000000001, \
                                 .history_ms = 86400000, .oldest_ms = 1700000000002}}}, \
    SAMPLE_GROUP_RESPONSE(alter_backup, ALTER_BACKUP, STELE_OK, "", 5000000000)

#define SAMPLE_BACKUP_RECORDS \
    {"record_tier_level_8", {.kind = STELE_METADATA_TIER, \
        .u.tier = {.topic_id = SAMPLE_ID, .version = 7, .is_tiered = true, .start_offset = 10, .end_offset = 30, \
                   .head = {SAMPLE_ID, 9, 3, 20, 30, 6000, 300, 7000, 1700000000001}, \
                   .first = {SAMPLE_ID, 1, 2, 5, 20, 1000, 200, 1000, 1700000000000}, \
                   .follows_trim = true, .sweep_offset = 5000000000, .sweep_epoch = 4, .sweep_nonce = UINT64_MAX, \
                   .lost_offset = 11, .lost_end_offset = 20, \
                   .previous = {SAMPLE_ID, 1, 2, 5, 20, 1000, 200, 1000, 1700000000000}}}}, \
    {"record_backup_level_8", {.kind = STELE_METADATA_BACKUP, \
        .u.backup = {.snapshot_offset = 5000000000, .snapshot_ms = 1700000000000, .marker_id = 1700000000001, \
                     .history_offset = 40, .full_offset = 50, .claim = 0x700000009, .claim_epoch = 3, .generation = 6, \
                     .writer_state = STELE_WRITER_STOPPED, .other_writer_ms = 1700000000002, .fork_id = -5, \
                     .upload_offset = 60, .check_offset = 55}}}
/* clang-format on */

#endif
