/* What the steps of a transaction machine share: finding the id, common refusals, and the response. */
#include "base/check.h"
#include "base/guard.h"
#include "base/utf8.h"
#include "coordinator/transactions/txn_state.h"

#include <inttypes.h>
#include <string.h>

enum stele_err stele_txn_id_check(const char *transactional_id, struct stele_error *error)
{
    size_t bytes = transactional_id == NULL ? 0 : strlen(transactional_id);
    if (bytes == 0 || bytes > STELE_TXN_ID_BYTES_MAX)
        return stele_error_set(error, STELE_INVALID_REQUEST, "the transactional id has %zu bytes; use 1 to %d", bytes,
                               STELE_TXN_ID_BYTES_MAX);
    for (size_t at = 0, length; at < bytes; at += length) {
        bool is_valid;
        length = stele_utf8_next((const uint8_t *)transactional_id + at, bytes - at, &is_valid);
        if (!is_valid)
            return stele_error_set(error, STELE_INVALID_REQUEST,
                                   "the transactional id is not valid UTF-8 at byte %zu; use UTF-8 text", at);
    }
    return STELE_OK;
}

bool stele_txn__begin(struct stele_transactions *txns, struct stele_txn_step *step)
{
    STELE_ASSERT(txns->is_loaded && txns->step == NULL);
    txns->step = step;
    txns->emitted_bytes = 0;
    txns->error.err = STELE_OK;
    txns->is_repeat = false;
    step->wait_offset = 0;
    step->next = STELE_TXN_RESPOND;
    step->is_spare_used = false;
    return txns->failure == STELE_OK;
}

enum stele_err stele_txn__finish(struct stele_transactions *txns)
{
    stele_txn__schedule_expiry(txns);
    stele_arena_deinit(&txns->scratch);
    txns->step = NULL;
    return txns->failure;
}

/** Whether a producer would give up, or take its transaction for ended or begun, because of the step's response. */
static bool is_final(const struct stele_transactions *txns)
{
    enum stele_err err = txns->error.err;
    return err == STELE_PRODUCER_FENCED || err == STELE_INVALID_PRODUCER_ID_MAPPING || err == STELE_INVALID_TXN_STATE ||
           err == STELE_TRANSACTION_ABORTABLE || (err == STELE_OK && txns->is_repeat);
}

enum stele_err stele_txn__respond(struct stele_transactions *txns, enum stele_err *out_err, const char **out_message)
{
    if (is_final(txns) && txns->emitted_bytes == 0 && STELE_GUARD(200) &&
        stele_txn__may_write(txns, TXN_WRITE_OTHER, false))
        stele_txn__emit_tombstone(txns, "");
    *out_err = txns->error.err;
    *out_message = "";
    if (*out_err != STELE_OK) {
        const char *text = stele_arena_string(txns->step->arena, txns->error.text, strlen(txns->error.text));
        *out_message = text != NULL ? text : stele_err_text(*out_err);
    }
    return stele_txn__finish(txns);
}

struct txn_id *stele_txn__look_up(struct stele_transactions *txns, const char *name)
{
    if (stele_txn_id_check(name, &txns->error) != STELE_OK)
        return NULL;
    struct txn_id *id = stele_txn__find(txns, name);
    if (STELE_GUARD(201))
        txns->step->wait_offset = id != NULL ? id->end_offset : txns->change_end_offset;
    return id;
}

struct txn_id *stele_txn__require(struct stele_transactions *txns, const char *name)
{
    struct txn_id *id = stele_txn__look_up(txns, name);
    if (id == NULL && txns->error.err == STELE_OK)
        stele_error_set(&txns->error, STELE_INVALID_PRODUCER_ID_MAPPING,
                        "the transactional id was never initialized, or has expired because of "
                        "transactional.id.expiration.ms or memory.budget.transactions; initialize transactions again");
    return id;
}

void stele_txn__refuse_producer(struct stele_transactions *txns, const struct txn_id *id, struct txn_producer producer)
{
    bool is_previous = txn_is_previous(id, producer);
    if (is_previous && (id->flags & STELE_TXN_FLAG_TIMED_OUT) != 0)
        stele_error_set(&txns->error, STELE_PRODUCER_FENCED,
                        "the transaction was aborted because it was open for more than %" PRId32
                        " ms; repeat it with a new epoch, and commit sooner or raise transaction.timeout.ms",
                        id->timeout_ms);
    else if (is_previous || producer.id == id->producer_id)
        stele_error_set(&txns->error, STELE_PRODUCER_FENCED,
                        "producer %" PRId64 " with epoch %" PRId32 " is fenced by producer %" PRId64
                        " with epoch %d; close it, and give each running producer its own transactional id",
                        producer.id, producer.epoch, id->producer_id, id->epoch);
    else
        stele_error_set(&txns->error, STELE_INVALID_PRODUCER_ID_MAPPING,
                        "the transactional id belongs to producer %" PRId64 ", not %" PRId64
                        "; close this producer, and give each running producer its own transactional id",
                        id->producer_id, producer.id);
}

void stele_txn__hold(struct stele_transactions *txns, struct txn_id *id)
{
    STELE_ASSERT(txn_is_finishing(id));
    stele_error_set(&txns->error, STELE_CONCURRENT_TRANSACTIONS,
                    "the previous transaction of this transactional id is waiting for its markers; retry, and if this "
                    "lasts, check that its partitions have leaders: stele doctor");
    if (txns->step->waiter == NULL)
        return;
    stele_list_push(&id->open->waiters, &txns->step->waiter->link);
    txns->step->next = STELE_TXN_RUN_AGAIN;
}

bool stele_txn__may_write(struct stele_transactions *txns, enum txn_write purpose, bool needs_spare)
{
    if ((purpose == TXN_WRITE_BEGINS && txns->step->is_disk_full) ||
        (purpose == TXN_WRITE_OTHER && txns->step->is_reserve_short && STELE_GUARD(691))) {
        stele_error_set(&txns->error, STELE_COORDINATOR_NOT_AVAILABLE,
                        "a disk of __transaction_state is full, so transactions can end but not begin; free some "
                        "space, see: stele doctor");
        return false;
    }
    if (txns->step->is_read_only) {
        stele_error_set(&txns->error, STELE_COORDINATOR_NOT_AVAILABLE,
                        "the coordinator cannot write to __transaction_state; retry, and if this lasts, run: "
                        "stele doctor");
        return false;
    }
    if (needs_spare && !txns->step->has_spare) {
        stele_error_set(&txns->error, STELE_COORDINATOR_LOAD_IN_PROGRESS,
                        "the coordinator is waiting for producer ids from the controller; retry");
        return false;
    }
    return true;
}

bool stele_txn__keeps_records(struct stele_transactions *txns, const struct txn_id *id)
{
    const struct stele_txn_topics *topics = &txns->step->topics;
    const struct txn_open *open = id->open;
    for (size_t i = 0; open != NULL && topics->is_mirrored_since != NULL && i < open->partition_count; i++) {
        const struct stele_txn_member *member = &open->partitions[i];
        if (!topics->is_mirrored_since(topics->arg, &member->topic_id, member->partition, open->topics_version))
            continue;
        stele_error_set(&txns->error, STELE_TRANSACTION_ABORTABLE,
                        "the transaction cannot commit, because a mirror has taken over %s-%" PRId32
                        "; abort it, and repeat it on the cluster that accepts writes for that topic",
                        member->topic, member->partition);
        return false;
    }
    return true;
}

void *stele_txn__response_array(struct stele_transactions *txns, size_t count, size_t bytes)
{
    void *block = stele_arena_array(txns->step->arena, count, bytes);
    if (block == NULL)
        stele_error_set(&txns->error, STELE_COORDINATOR_NOT_AVAILABLE,
                        "there is no memory for the response; retry, request less, or raise memory.limit");
    return block;
}

const char *stele_txn__response_text(struct stele_transactions *txns, const char *text)
{
    char *copy = stele_txn__response_array(txns, strlen(text) + 1, 1);
    return copy != NULL ? memcpy(copy, text, strlen(text) + 1) : NULL;
}
