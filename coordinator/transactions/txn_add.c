/* Adds partitions to a transaction, for a client of the first protocol or for a leader, and verifies them. */
#include "base/guard.h"
#include "coordinator/groups.h"
#include "coordinator/transactions/txn_state.h"

#include <inttypes.h>
#include <stdlib.h>

enum { GUARD_REPEATED_ADD_IS_CONFIRMED = 3445, GUARD_CONNECTION_ORDER_OUTLASTS_TXN = 3455 };

/** The id, if the producer may write to its transaction now. A verification does not wait for the markers, after which
 * it could succeed for the next transaction. */
static struct txn_id *find_writable(struct stele_transactions *txns, const char *name, struct txn_producer producer,
                                    bool is_verification)
{
    struct txn_id *id = stele_txn__require(txns, name);
    if (id == NULL)
        return NULL;
    if (!txn_is_current(id, producer) && STELE_GUARD(209))
        stele_txn__refuse_producer(txns, id, producer);
    else if (txn_is_finishing(id) && is_verification)
        stele_error_set(&txns->error, STELE_CONCURRENT_TRANSACTIONS,
                        "the transaction has ended; send AddPartitionsToTxn to begin the next one, then retry");
    else if (txn_is_finishing(id))
        stele_txn__hold(txns, id);
    return txns->error.err == STELE_OK ? id : NULL;
}

static bool has_partition(const struct txn_id *id, const struct stele_txn_member *partition)
{
    const struct txn_open *open = id->open;
    return open != NULL &&
           bsearch(partition, open->partitions, open->partition_count, sizeof *partition, stele_txn__compare) != NULL;
}

static struct stele_txn_member *scratch_partitions(struct stele_transactions *txns, size_t count)
{
    return stele_txn__checked(txns, stele_arena_array(&txns->scratch, count, sizeof(struct stele_txn_member)));
}

/** Merges two sorted arrays that share no partition. */
static void merge(struct stele_txn_member *out, const struct stele_txn_member *left, size_t left_count,
                  const struct stele_txn_member *right, size_t right_count)
{
    for (size_t i = 0, j = 0; i < left_count || j < right_count;) {
        bool is_left = j == right_count || (i < left_count && stele_txn__compare(&left[i], &right[j]) < 0);
        *out++ = is_left ? left[i++] : right[j++];
    }
}

static bool begin_transaction(struct stele_transactions *txns, struct txn_id *id)
{
    if (!stele_txn__open(txns, id))
        return false;
    id->state = STELE_TXN_ONGOING;
    id->start_ms = txns->step->wall_ms;
    id->flags = txns->step->is_wall_trusted ? 0 : STELE_TXN_FLAG_START_UNTRUSTED;
    txn_set_previous(id, TXN_NO_PRODUCER);
    id->open->opened_ms = txns->step->now_ms;
    stele_txn__start_timer(txns, id->open, 0);
    return true;
}

/** Adds partitions that the transaction lacks, and begins it if necessary. Reorders `added`. */
static bool extend(struct stele_transactions *txns, struct txn_id *id, struct stele_txn_member *added,
                   size_t added_count, bool is_v2)
{
    if (id->open != NULL && added_count == 0)
        return true;
    if (STELE_GUARD(365) && !stele_txn__keeps_records(txns, id)) /* a newer `topics_version` would hide the adoption */
        return false;
    added_count = stele_txn__sort(added, added_count);
    size_t old_count = id->open != NULL ? id->open->partition_count : 0, count = old_count + added_count;
    int64_t count_max = stele_min_i64(txns->step->limits.partitions_max, STELE_TXN_PARTITIONS_MAX);
    if ((int64_t)count > count_max) {
        stele_error_set(&txns->error, STELE_TRANSACTION_ABORTABLE,
                        "the transaction would have %zu partitions and the limit is %" PRId64
                        "; abort it, then write to fewer partitions or raise transaction.max.partitions",
                        count, count_max);
        return false;
    }
    struct stele_txn_member *all =
        stele_txn__may_write(txns, TXN_WRITE_BEGINS, false) ? scratch_partitions(txns, count) : NULL;
    if (all == NULL)
        return false;
    merge(all, id->open != NULL ? id->open->partitions : NULL, old_count, added, added_count);
    if (!stele_txn__make_room_for_partitions(txns, id, all, count))
        return false;
    if ((id->open == NULL && !begin_transaction(txns, id)) || !stele_txn__set_partitions(txns, id->open, all, count))
        return false;
    id->is_v2 = is_v2;
    if (STELE_GUARD(210))
        id->open->topics_version = stele_max_i64(id->open->topics_version, txns->step->topics.version);
    stele_txn__store(txns, id);
    return true;
}

static bool exists(const struct stele_metadata_topic *topic, int32_t partition)
{
    return topic != NULL && partition >= 0 && (size_t)partition < topic->partition_count;
}

/** Sets the error and the message in `out_result`. NULL: the client may not add the partition. */
static const struct stele_metadata_topic *check_named(const struct stele_txn_topics *topics,
                                                      const struct stele_group_partition *partition,
                                                      struct stele_group_partition_result *out_result)
{
    const struct stele_metadata_topic *topic =
        partition->topic != NULL ? topics->find(topics->arg, partition->topic) : NULL;
    if (!exists(topic, partition->partition)) {
        out_result->err = STELE_UNKNOWN_TOPIC_OR_PARTITION;
        out_result->message = "the coordinator knows no such partition; create it, or retry if it is new";
        return NULL;
    }
    if (topic->is_internal) {
        out_result->err = STELE_TOPIC_AUTHORIZATION_FAILED;
        out_result->message = "a transaction cannot write to an internal topic; to commit offsets, add the group";
        return NULL;
    }
    out_result->err = STELE_OPERATION_NOT_ATTEMPTED;
    out_result->message = "another partition was refused; retry without it";
    return topic;
}

static void refuse_named(struct stele_transactions *txns, const struct stele_add_partitions_to_txn_request *request,
                         struct stele_add_partitions_to_txn_response *response)
{
    struct stele_group_partition_result *results =
        stele_txn__response_array(txns, request->partition_count, sizeof *results);
    if (results == NULL)
        return;
    for (size_t i = 0; i < request->partition_count; i++) {
        const struct stele_group_partition *partition = &request->partitions[i];
        (void)check_named(&txns->step->topics, partition, &results[i]);
        results[i].partition = partition->partition;
        results[i].topic = stele_txn__response_text(txns, partition->topic != NULL ? partition->topic : "");
        if (results[i].topic == NULL)
            return;
    }
    response->results = results;
    response->result_count = request->partition_count;
    stele_error_set(&txns->error, STELE_OPERATION_NOT_ATTEMPTED,
                    "no partition was added, because one was refused; see the result of each");
}

static bool find_offsets_partition(struct stele_transactions *txns, const char *group_id,
                                   struct stele_txn_member *out_partition)
{
    const struct stele_txn_topics *topics = &txns->step->topics;
    const struct stele_metadata_topic *topic = topics->find(topics->arg, STELE_OFFSETS_TOPIC_NAME);
    if (!exists(topic, 0)) {
        stele_error_set(&txns->error, STELE_COORDINATOR_LOAD_IN_PROGRESS, "%s does not exist yet; retry",
                        STELE_OFFSETS_TOPIC_NAME);
        return false;
    }
    int32_t partition = stele_group_partition(group_id, (int32_t)topic->partition_count);
    *out_partition = (struct stele_txn_member){topic->topic_id, partition, topic->name};
    return true;
}

/** Counts the partition at `added[*inout_count]` if the transaction lacks it. */
static void keep_if_new(const struct txn_id *id, const struct stele_txn_member *added, size_t *inout_count)
{
    *inout_count += !has_partition(id, &added[*inout_count]);
}

/** Whether a request is too large for any transaction, which also bounds the memory of the step. */
static bool is_oversized(struct stele_transactions *txns, size_t count)
{
    if (count > STELE_TXN_PARTITIONS_MAX)
        stele_error_set(&txns->error, STELE_TRANSACTION_ABORTABLE,
                        "the request names %zu partitions, more than transaction.max.partitions can allow; abort the "
                        "transaction, then write to fewer partitions",
                        count);
    return count > STELE_TXN_PARTITIONS_MAX;
}

static void add(struct stele_transactions *txns, const struct stele_add_partitions_to_txn_request *request,
                struct stele_add_partitions_to_txn_response *response)
{
    if (is_oversized(txns, request->partition_count))
        return;
    struct stele_group_partition_result result;
    for (size_t i = 0; i < request->partition_count; i++) { /* first, as in Kafka */
        if (check_named(&txns->step->topics, &request->partitions[i], &result) == NULL) {
            refuse_named(txns, request, response);
            return;
        }
    }
    struct txn_id *id = find_writable(txns, request->transactional_id,
                                      (struct txn_producer){request->producer_id, request->producer_epoch}, false);
    struct stele_txn_member *added = id != NULL ? scratch_partitions(txns, request->partition_count + 1) : NULL;
    if (added == NULL)
        return;
    size_t count = 0;
    for (size_t i = 0; i < request->partition_count; i++) {
        const struct stele_metadata_topic *topic =
            txns->step->topics.find(txns->step->topics.arg, request->partitions[i].topic);
        added[count] = (struct stele_txn_member){topic->topic_id, request->partitions[i].partition, topic->name};
        keep_if_new(id, added, &count);
    }
    if (request->group_id != NULL) {
        if (!find_offsets_partition(txns, request->group_id, &added[count]))
            return;
        keep_if_new(id, added, &count);
    }
    /* The first protocol keeps the epoch, so a deposed coordinator takes the next transaction for the one it knows.
     * The end of a disk's reserve is kept for ending transactions, which a refusal here would prevent. */
    txns->is_repeat =
        count == 0 && id->open != NULL && !txns->step->is_reserve_short && STELE_GUARD(GUARD_REPEATED_ADD_IS_CONFIRMED);
    if (id->open == NULL && !STELE_GUARD(GUARD_CONNECTION_ORDER_OUTLASTS_TXN))
        id->connection_order = 0;
    if (extend(txns, id, added, count, false))
        id->connection_order = stele_max_i64(id->connection_order, txns->step->connection_order);
}

enum stele_err stele_transactions_add(struct stele_transactions *txns, struct stele_txn_step *step,
                                      const struct stele_add_partitions_to_txn_request *request,
                                      struct stele_add_partitions_to_txn_response *out_response)
{
    *out_response = (struct stele_add_partitions_to_txn_response){0};
    if (stele_txn__begin(txns, step))
        add(txns, request, out_response);
    return stele_txn__respond(txns, &out_response->err, &out_response->message);
}

/** Gives a partition that the transaction lacks its name, if a leader may add it. */
static bool may_admit(struct stele_transactions *txns, bool is_txn_v1, struct stele_txn_member *partition)
{
    const struct stele_txn_topics *topics = &txns->step->topics;
    if (is_txn_v1 && STELE_GUARD(211)) {
        stele_error_set(&txns->error, STELE_TRANSACTION_ABORTABLE,
                        "the partition was not added to the transaction, or the transaction has ended; abort it, and "
                        "send AddPartitionsToTxn before the first write to a partition");
        return false;
    }
    const struct stele_metadata_topic *topic = topics->find_id(topics->arg, &partition->topic_id);
    if (!exists(topic, partition->partition)) {
        stele_error_set(&txns->error, STELE_UNKNOWN_TOPIC_OR_PARTITION,
                        "the transaction's coordinator does not know the partition; retry if it is new");
        return false;
    }
    partition->topic = topic->name;
    return true;
}

static const struct txn_id *admit(struct stele_transactions *txns, const struct stele_txn_admit_request *request)
{
    if (request->partition_count == 0) {
        stele_error_set(&txns->error, STELE_INVALID_REQUEST, "the request names no partition; name at least one");
        return NULL;
    }
    if (is_oversized(txns, request->partition_count))
        return NULL;
    struct txn_id *id =
        find_writable(txns, request->transactional_id,
                      (struct txn_producer){request->producer_id, request->producer_epoch}, request->is_txn_v1);
    struct stele_txn_member *added = id != NULL ? scratch_partitions(txns, request->partition_count) : NULL;
    if (added == NULL)
        return NULL;
    size_t count = 0;
    for (size_t i = 0; i < request->partition_count; i++) {
        added[count] = (struct stele_txn_member){request->partitions[i].topic_id, request->partitions[i].partition, ""};
        if (!has_partition(id, &added[count]) && !may_admit(txns, request->is_txn_v1, &added[count++]))
            return NULL;
    }
    return extend(txns, id, added, count, !request->is_txn_v1) ? id : NULL;
}

enum stele_err stele_transactions_admit(struct stele_transactions *txns, struct stele_txn_step *step,
                                        const struct stele_txn_admit_request *request,
                                        struct stele_txn_admit_response *out_response)
{
    const struct txn_id *id = stele_txn__begin(txns, step) ? admit(txns, request) : NULL;
    out_response->coordinator_epoch = id != NULL ? txns->leader_epoch : -1;
    out_response->ticket_offset = id != NULL ? id->end_offset : -1;
    return stele_txn__respond(txns, &out_response->err, &out_response->message);
}
