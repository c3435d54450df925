/* Samples of what feature level 5 adds: the security records and the ACL messages. */
#ifndef STELE_PROTO_TEST_SAMPLES_ACL_H
#define STELE_PROTO_TEST_SAMPLES_ACL_H

#include "proto/metadata_record.h"

static const struct stele_acl_binding sample_acls[] = {
    {STELE_RESOURCE_TOPIC, "orders", STELE_PATTERN_LITERAL, "User:alice", "*", STELE_OPERATION_WRITE,
     STELE_PERMISSION_ALLOW},
    {STELE_RESOURCE_GROUP, "billing-", STELE_PATTERN_PREFIXED, "User:*", "192.0.2.7", STELE_OPERATION_ALL,
     STELE_PERMISSION_DENY}};
static const uint8_t sample_secret[] = {0, 1, 2, 0xff};

#define SAMPLE_SECURITY_RECORDS                                                                                        \
    {"record_acl", {.kind = STELE_METADATA_ACL, .u.acl = {.acls = sample_acls, .acl_count = 2, .is_removed = true}}},  \
        {"record_scram",                                                                                               \
         {.kind = STELE_METADATA_SCRAM,                                                                                \
          .u.scram = {.user = "alice",                                                                                 \
                      .mechanism = STELE_SCRAM_SHA_512,                                                                \
                      .iterations = 4096,                                                                              \
                      .salt = sample_secret,                                                                           \
                      .salt_bytes = 2,                                                                                 \
                      .stored_key = sample_secret,                                                                     \
                      .stored_key_bytes = 4,                                                                           \
                      .server_key = sample_secret + 1,                                                                 \
                      .server_key_bytes = 3}}},                                                                        \
    {                                                                                                                  \
        "record_quota",                                                                                                \
        {                                                                                                              \
            .kind = STELE_METADATA_QUOTA, .u.quota = {                                                                 \
                .user = "",                                                                                            \
                .producer_byte_rate = 5000000000,                                                                      \
                .consumer_byte_rate = 1                                                                                \
            }                                                                                                          \
        }                                                                                                              \
    }

#endif
