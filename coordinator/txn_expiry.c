/* What time and the budget take away: transactions at their timeout, and idle ids. */
#include "base/guard.h"
#include "coordinator/txn_state.h"

enum {
    TICK_BYTES_MAX = 256 << 10,
    TICK_RECORDS_MAX = 2048,
    /* The wall clock, its trust and the settings change without notice. */
    UNTRUSTED_CHECK_MS = 10000,
    TRUSTED_CHECK_MS = 60000,
    EVICTION_VISITS_MAX = 64, /* for one request */
    EVICTIONS_MIN = 8,        /* before a request is accepted above the budget, so that the use falls */
};

static void expire(struct stele_transactions *txns, struct txn_id *id)
{
    stele_txn__emit_tombstone(txns, id->name);
    stele_txn__remove(txns, id);
}

static bool has_ids_to_date(const struct stele_transactions *txns)
{
    return txns->step->is_wall_trusted && !stele_list_is_empty(&txns->undated);
}

/** Until a tick has work on the idle ids; INT64_MAX: there are none. */
static int64_t expiry_delay_ms(struct stele_transactions *txns)
{
    const struct stele_txn_step *step = txns->step;
    if (txns->counts.ids == txns->counts.open)
        return INT64_MAX;
    if (has_ids_to_date(txns))
        return 0;
    if ((!step->is_wall_trusted && STELE_GUARD(217)) || stele_list_is_empty(&txns->idle))
        return UNTRUSTED_CHECK_MS;
    int64_t left_ms = step->limits.expiration_ms - txn_age_ms(step, txn_id_of(txns->idle.next)->update_ms);
    return stele_max_i64(0, stele_min_i64(left_ms, TRUSTED_CHECK_MS));
}

void stele_txn__schedule_expiry(struct stele_transactions *txns)
{
    int64_t delay_ms = txns->failure == STELE_OK ? expiry_delay_ms(txns) : INT64_MAX;
    /* It never moves later here, so that the owner need not set its timer again after each request. */
    if (delay_ms != INT64_MAX)
        txns->expiry_due_ms = stele_min_i64(txns->expiry_due_ms, txns->step->now_ms + delay_ms);
}

int64_t stele_transactions_deadline(const struct stele_transactions *txns)
{
    if (!stele_list_is_empty(&txns->timed_out))
        return STELE_CONTAINER_OF(txns->timed_out.next, struct txn_open, link)->timer.deadline_ms;
    return stele_min_i64(txns->expiry_due_ms, txns->wheel != NULL ? stele_timing_wheel_next(txns->wheel) : INT64_MAX);
}

/** False: nothing is due. */
static bool tick_once(struct stele_transactions *txns)
{
    if (!stele_list_is_empty(&txns->timed_out)) {
        struct txn_id *id = STELE_CONTAINER_OF(txns->timed_out.next, struct txn_open, link)->id;
        stele_txn__decide(txns, id, false,
                          STELE_TXN_FLAG_TIMED_OUT | (STELE_GUARD(218) ? STELE_TXN_FLAG_EPOCH_RAISED : 0U));
        stele_txn__store(txns, id);
    } else if (expiry_delay_ms(txns) > 0) {
        return false;
    } else if (has_ids_to_date(txns)) {
        stele_txn__store_implied(txns, txn_id_of(txns->undated.next)); /* its idle time starts now */
    } else {
        expire(txns, txn_id_of(txns->idle.next));
    }
    return true;
}

enum stele_err stele_transactions_tick(struct stele_transactions *txns, struct stele_txn_step *step)
{
    if (stele_txn__begin(txns, step) && txns->wheel != NULL)
        stele_timing_wheel_advance(txns->wheel, step->now_ms);
    for (int i = 0; i < TICK_RECORDS_MAX && txns->failure == STELE_OK && txns->emitted_bytes < TICK_BYTES_MAX; i++) {
        if (!tick_once(txns))
            break;
    }
    txns->expiry_due_ms = INT64_MAX;
    return stele_txn__finish(txns);
}

static void note_pressure(const struct stele_transactions *txns, enum stele_budget_action action)
{
    if (txns->sink.pressure != NULL)
        txns->sink.pressure(txns->sink.arg, action, txns->step->client);
}

static bool has_room(const struct stele_transactions *txns, const struct txn_id *id, size_t bytes)
{
    int64_t limit_bytes = stele_budget_limit(txns->mem, STELE_BUDGET_TRANSACTIONS);
    if (txns->ledger == NULL || limit_bytes == 0)
        return true;
    struct stele_account account = {0}, next = {(int64_t)bytes, txns->step->payer};
    if (id != NULL)
        account = (struct stele_account){id->charged_bytes, id->payer};
    if (next.payer.client == 0)
        next.payer = account.payer;
    int64_t headroom = stele_ledger_headroom(txns->ledger, limit_bytes, &account, next, id != NULL);
    return stele_budget_has_room(txns->mem, STELE_BUDGET_TRANSACTIONS, next.bytes - account.bytes + headroom);
}

/** A Flink job that restarts within its transaction timeout repeats its last commits, and needs their ids. */
static bool may_evict(const struct stele_txn_step *step, const struct txn_id *id)
{
    return step->is_wall_trusted && (txn_age_ms(step, id->update_ms) >= id->timeout_ms || !STELE_GUARD(219));
}

bool stele_txn__make_room(struct stele_transactions *txns, const struct txn_id *id, size_t bytes)
{
    int64_t growth = (int64_t)bytes - (id != NULL ? id->charged_bytes : 0);
    int evictions = 0;
    struct stele_list *at = txns->idle.next;
    for (int visits = 0; visits < EVICTION_VISITS_MAX && at != &txns->idle; visits++) {
        if (has_room(txns, id, bytes) || (growth <= 0 && evictions >= EVICTIONS_MIN))
            return true;
        struct txn_id *idle = txn_id_of(at);
        at = at->next;
        if (idle == id || !may_evict(txns->step, idle))
            continue;
        growth -= idle->charged_bytes;
        evictions++;
        expire(txns, idle);
        note_pressure(txns, STELE_BUDGET_EVICTED);
    }
    if (growth <= 0 || has_room(txns, id, bytes))
        return true;
    char text[STELE_BUDGET_ERROR_BYTES];
    note_pressure(txns, STELE_BUDGET_REFUSED);
    stele_error_set(&txns->error, id != NULL ? STELE_TRANSACTION_ABORTABLE : STELE_THROTTLING_QUOTA_EXCEEDED, "%s: %s",
                    id != NULL ? "no room for more partitions in this transaction, so abort it"
                               : "no room for a new transactional id until an idle one is older than its timeout",
                    stele_budget_error(txns->mem, STELE_BUDGET_TRANSACTIONS, text));
    return false;
}
