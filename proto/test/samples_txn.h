/* Samples of the messages of transactions. */
#ifndef STELE_PROTO_TEST_SAMPLES_TXN_H
#define STELE_PROTO_TEST_SAMPLES_TXN_H

#include "proto/test/samples_group.h"

#define SAMPLE_PRODUCER .producer_id = 5000000007, .producer_epoch = 9
#define SAMPLE_TXN .transactional_id = "copier", SAMPLE_PRODUCER

static const int32_t sample_txn_states[] = {STELE_TXN_ONGOING, STELE_TXN_PREPARE_ABORT};
static const int64_t sample_producer_ids[] = {0, 5000000007};
static const struct stele_txn_partition sample_txn_partition[] = {{SAMPLE_TOPIC_ID, 3}};
static const struct stele_active_producer sample_active_producer[] = {
    {SAMPLE_PRODUCER, .last_sequence = 41, .last_timestamp_ms = 1700000000000, .coordinator_epoch = 4,
     .txn_first_offset = 5000000001}};
static const struct stele_partition_producers sample_partition_producers[] = {
    {STELE_NOT_LEADER_OR_FOLLOWER, "moved", SAMPLE_TOPIC_ID, 3, sample_active_producer, 1}};
static const struct stele_listed_transaction sample_listed_transaction[] = {
    {SAMPLE_TXN, .state = STELE_TXN_ONGOING, .open_ms = 250, .timeout_ms = 60000, .partition_count = 2}};
static const struct stele_marker_partition sample_marker_partition[] = {{SAMPLE_TOPIC_ID, 3, 7}};
static const struct stele_marker_result sample_marker_results[] = {{STELE_OK}, {STELE_TRANSACTION_COORDINATOR_FENCED}};

#define SAMPLE_TXN_REQUESTS                                                                                            \
    SAMPLE_GROUP_REQUEST(init_transactions, INIT_TRANSACTIONS, SAMPLE_TXN, .transaction_timeout_ms = 60000),           \
        SAMPLE_GROUP_REQUEST(add_partitions_to_txn, ADD_PARTITIONS_TO_TXN, SAMPLE_TXN,                                 \
                             .partitions = sample_group_partition, .partition_count = 1, .group_id = "billing"),       \
        SAMPLE_GROUP_REQUEST(end_txn, END_TXN, SAMPLE_TXN, .is_commit = true, .is_txn_v1 = true,                       \
                             .visible_wait_ms = 500),                                                                  \
        SAMPLE_GROUP_REQUEST(txn_offset_commit, TXN_OFFSET_COMMIT, SAMPLE_TXN, .is_txn_v1 = true,                      \
                             .group_id = "billing", .member_id = "member", .member_epoch = 4,                          \
                             .instance_id = "instance", .partitions = sample_commit_partition, .partition_count = 1),  \
        SAMPLE_GROUP_REQUEST(describe_producers, DESCRIBE_PRODUCERS, sample_txn_partition, 1, true),                   \
        SAMPLE_GROUP_REQUEST(describe_transaction, DESCRIBE_TRANSACTION, "copier"),                                    \
        SAMPLE_GROUP_REQUEST(list_transactions, LIST_TRANSACTIONS, sample_txn_states, 2, sample_producer_ids, 2, 1000, \
                             "cop.*", 4, 3),                                                                           \
        SAMPLE_GROUP_REQUEST(abort_hanging_txn, ABORT_HANGING_TXN, .topic_id = SAMPLE_TOPIC_ID, .partition = 3,        \
                             SAMPLE_PRODUCER, .coordinator_epoch = 4, .txn_first_offset = 5000000001),                 \
        SAMPLE_GROUP_REQUEST(txn_admit, TXN_ADMIT, SAMPLE_TXN, .is_txn_v1 = true, .partitions = sample_txn_partition,  \
                             .partition_count = 1),                                                                    \
        SAMPLE_GROUP_REQUEST(txn_markers, TXN_MARKERS, SAMPLE_PRODUCER, .is_commit = true, .coordinator_epoch = 4,     \
                             .ticket_offset = 6000000001, .is_epoch_raised = true, .timeout_ms = 2000,                 \
                             .partitions = sample_marker_partition, .partition_count = 1)

#define SAMPLE_TXN_RESPONSES                                                                                           \
    SAMPLE_GROUP_RESPONSE(init_transactions, INIT_TRANSACTIONS, .err = STELE_PRODUCER_FENCED, .message = "fenced",     \
                          SAMPLE_PRODUCER),                                                                            \
        SAMPLE_GROUP_RESPONSE(add_partitions_to_txn, ADD_PARTITIONS_TO_TXN, STELE_OPERATION_NOT_ATTEMPTED, "refused",  \
                              sample_group_result, 1),                                                                 \
        SAMPLE_GROUP_RESPONSE(end_txn, END_TXN, .err = STELE_INVALID_TXN_STATE, .message = "aborted", SAMPLE_PRODUCER, \
                              .is_visible = true),                                                                     \
        SAMPLE_GROUP_RESPONSE(txn_offset_commit, TXN_OFFSET_COMMIT, STELE_TRANSACTION_ABORTABLE, "not added",          \
                              sample_group_result, 1),                                                                 \
        SAMPLE_GROUP_RESPONSE(describe_producers, DESCRIBE_PRODUCERS, sample_partition_producers, 1),                  \
        SAMPLE_GROUP_RESPONSE(describe_transaction, DESCRIBE_TRANSACTION, .message = "",                               \
                              .state = STELE_TXN_PREPARE_COMMIT, SAMPLE_PRODUCER, .timeout_ms = 60000,                 \
                              .start_time_ms = 1700000000000, .open_ms = 250, .topics = sample_assignment,             \
                              .topic_count = 1),                                                                       \
        SAMPLE_GROUP_RESPONSE(list_transactions, LIST_TRANSACTIONS, STELE_OK, "", sample_listed_transaction, 1,        \
                              sample_numbers, 3, 701, 5, true),                                                        \
        SAMPLE_GROUP_RESPONSE(abort_hanging_txn, ABORT_HANGING_TXN, STELE_INVALID_TXN_STATE, "not open"),              \
        SAMPLE_GROUP_RESPONSE(txn_admit, TXN_ADMIT, STELE_CONCURRENT_TRANSACTIONS, "finishing", 4, 6000000001),        \
        SAMPLE_GROUP_RESPONSE(txn_markers, TXN_MARKERS, sample_marker_results, 2)

#endif
