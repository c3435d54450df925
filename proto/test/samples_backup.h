/* Samples of DescribeBackup and AlterBackup. */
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
    SAMPLE_GROUP_RESPONSE(alter_backup, ALTER_BACKUP, STELE_OK, "", 5000000000)
/* clang-format on */

#endif
