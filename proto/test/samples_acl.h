/* Samples of what feature level 5 adds: the security records and the ACL messages. */
#ifndef STELE_PROTO_TEST_SAMPLES_ACL_H
#define STELE_PROTO_TEST_SAMPLES_ACL_H

#include "proto/metadata_record.h"
#include "proto/test/samples_group.h"

static const struct stele_acl_binding sample_acls[] = {
    {STELE_RESOURCE_TOPIC, "orders", STELE_PATTERN_LITERAL, "User:alice", "*", STELE_OPERATION_WRITE,
     STELE_PERMISSION_ALLOW},
    {STELE_RESOURCE_GROUP, "billing-", STELE_PATTERN_PREFIXED, "User:*", "192.0.2.7", STELE_OPERATION_ALL,
     STELE_PERMISSION_DENY}};
static const struct stele_acl_binding sample_acl_filter[] = {
    {STELE_RESOURCE_ANY, NULL, STELE_PATTERN_MATCH, "User:alice", NULL, STELE_OPERATION_ANY, STELE_PERMISSION_ANY}};
static const struct stele_acl_result sample_acl_results[] = {{STELE_INVALID_REQUEST, "no name", NULL, 0},
                                                             {STELE_OK, "", sample_acls, 2}};
static const uint8_t sample_secret[] = {0, 1, 2, 0xff};

#define SAMPLE_ACL_REQUESTS                                                                                            \
    SAMPLE_GROUP_REQUEST(describe_acls, DESCRIBE_ACLS, sample_acl_filter, 1),                                          \
        SAMPLE_GROUP_REQUEST(delete_acls, DELETE_ACLS, sample_acl_filter, 1),                                          \
        SAMPLE_GROUP_REQUEST(explain_acl, EXPLAIN_ACL, "User:alice", "192.0.2.7", STELE_OPERATION_READ,                \
                             STELE_RESOURCE_GROUP, "billing"),                                                         \
    {                                                                                                                  \
        "create_acls_request",                                                                                         \
        {                                                                                                              \
            {STELE_API_CREATE_ACLS, 1, 60, "forward", "User:admin", "192.0.2.7"},                                      \
            {                                                                                                          \
                .create_acls = { sample_acls, 2 }                                                                      \
            }                                                                                                          \
        }                                                                                                              \
    }

#define SAMPLE_ACL_RESPONSES                                                                                           \
    SAMPLE_GROUP_RESPONSE(describe_acls, DESCRIBE_ACLS, STELE_SECURITY_DISABLED, "off", sample_acls, 2),               \
        SAMPLE_GROUP_RESPONSE(create_acls, CREATE_ACLS, STELE_POLICY_VIOLATION, "too many", sample_acl_results, 1),    \
        SAMPLE_GROUP_RESPONSE(delete_acls, DELETE_ACLS, STELE_CLUSTER_AUTHORIZATION_FAILED, "denied",                  \
                              sample_acl_results, 2),                                                                  \
        SAMPLE_GROUP_RESPONSE(explain_acl, EXPLAIN_ACL, STELE_OK, "", true, STELE_REASON_ACL, sample_acls, 1)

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
