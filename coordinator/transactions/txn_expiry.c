/* What time and the budget take away: transactions at their timeout, and idle ids. */
#include "base/guard.h"
#include "coordinator/transactions/txn_state.h"

enum {
    TICK_BYTES_MAX = 256 << 10,
    TICK_RECORDS_MAX = 2048,
    /* The wall clock, its trust and the settings change without notice. */
    UNTRUSTED_CHECK_MS = 10000,
    TRUSTED_CHECK_MS = 60000,
    EVICTION_VISITS_MAX = 1024, /* for one request */
    EVICTIONS_MAX = 64,         /* likewise */
    EVICTIONS_MIN = 8,          /* before a request is accepted above the budget, so that the use falls */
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

static bool has_room(const struct stele_transactions *txns, const struct txn_id *id, uint16_t family, size_t bytes)
{
    int64_t scale_bytes = stele_budget_scale(txns->mem, STELE_BUDGET_TRANSACTIONS);
    if (txns->ledger == NULL || scale_bytes == 0)
        return true;
    struct stele_account account = {0}, next = {(int64_t)bytes, txns->step->payer};
    if (id != NULL)
        account = (struct stele_account){id->charged_bytes, id->payer};
    if (next.payer.client == 0)
        next.payer = account.payer;
    next.payer.family = family;
    int64_t headroom = stele_ledger_headroom(txns->ledger, scale_bytes, &account, next, id != NULL);
    return stele_budget_admits(txns->mem, STELE_BUDGET_TRANSACTIONS, next.bytes - account.bytes, headroom);
}

/** A Flink job that restarts within its transaction timeout repeats its last commits, and needs their ids. An id
 * without a payer was loaded, and may belong to a client that holds little. */
static bool may_evict(const struct stele_txn_step *step, const struct txn_id *id)
{
    const int64_t min_age_ms = stele_max_i64(id->timeout_ms, id->payer.client == 0 ? step->limits.timeout_max_ms : 0);
    return step->is_wall_trusted && (txn_age_ms(step, id->update_ms) >= min_age_ms || !STELE_GUARD(219));
}

/** Its expiry is fatal for an id's producer, so a client or a family that holds little never pays for another. */
static bool is_spared(const struct stele_transactions *txns, const struct txn_id *id)
{
    const int64_t scale_bytes = stele_budget_scale(txns->mem, STELE_BUDGET_TRANSACTIONS);
    if (!stele_ledger_is_large_family(txns->ledger, scale_bytes, id->payer.family) && STELE_GUARD(708))
        return true;
    return id->payer.client != 0 && id->payer.client != txns->step->payer.client &&
           !stele_ledger_is_over_share(txns->ledger, scale_bytes, id->payer);
}

bool stele_txn__make_room(struct stele_transactions *txns, const struct txn_id *id, const char *name, size_t bytes)
{
    const uint16_t family = stele_family_of(name);
    int64_t growth = (int64_t)bytes - (id != NULL ? id->charged_bytes : 0);
    int evictions = 0;
    if (txns->last_spared->next == &txns->idle)
        txns->last_spared = &txns->idle;
    struct stele_list *at = txns->last_spared->next;
    for (int visits = 0; visits < EVICTION_VISITS_MAX && evictions < EVICTIONS_MAX && at != &txns->idle; visits++) {
        if (has_room(txns, id, family, bytes) || (growth <= 0 && evictions >= EVICTIONS_MIN))
            return true;
        struct txn_id *idle = txn_id_of(at);
        at = at->next;
        if (is_spared(txns, idle)) {
            if (idle->link.prev == txns->last_spared)
                txns->last_spared = &idle->link;
            continue;
        }
        if (idle == id || !may_evict(txns->step, idle))
            continue;
        growth -= idle->charged_bytes;
        evictions++;
        expire(txns, idle);
        note_pressure(txns, STELE_BUDGET_EVICTED);
    }
    if (growth <= 0 || has_room(txns, id, family, bytes))
        return true;
    char text[STELE_BUDGET_ERROR_BYTES];
    note_pressure(txns, STELE_BUDGET_REFUSED);
    stele_error_set(&txns->error, id != NULL ? STELE_TRANSACTION_ABORTABLE : STELE_THROTTLING_QUOTA_EXCEEDED, "%s: %s",
                    id != NULL ? "no room for more partitions in this transaction, so abort it"
                               : "no room for a new transactional id until an idle one is older than its timeout",
                    stele_budget_error(txns->mem, STELE_BUDGET_TRANSACTIONS, text));
    return false;
}

/** A quarter of the budget's scale to begin a transaction, and another for those that have begun. Idle ids that a load
 * has brought, however many, do not use it up. */
static bool may_overdraw(const struct stele_transactions *txns, const struct txn_id *id, size_t bytes)
{
    const int64_t limit_bytes = stele_budget_limit(txns->mem, STELE_BUDGET_TRANSACTIONS);
    const int64_t left_bytes = stele_budget_scale(txns->mem, STELE_BUDGET_TRANSACTIONS) / (id->open == NULL ? 4 : 2) -
                               ((int64_t)bytes - id->charged_bytes);
    return txns->ledger == NULL || limit_bytes == 0 || txns->ledger->open_bytes <= left_bytes ||
           stele_budget_used(txns->mem, STELE_BUDGET_TRANSACTIONS) - limit_bytes <= left_bytes;
}

bool stele_txn__make_room_for_partitions(struct stele_transactions *txns, const struct txn_id *id,
                                         const struct stele_txn_member *partitions, size_t count)
{
    const size_t bytes = stele_txn__id_bytes(id->name) + stele_txn__partition_bytes(partitions, count);
    const bool is_small = count <= STELE_TXN_SMALL_PARTITIONS;
    if ((is_small && may_overdraw(txns, id, bytes)) || stele_txn__make_room(txns, id, id->name, bytes))
        return true;
    char text[STELE_BUDGET_ERROR_BYTES];
    if (is_small && id->open == NULL)
        stele_error_set(&txns->error, STELE_COORDINATOR_LOAD_IN_PROGRESS,
                        "no room to begin a transaction until others have ended, so retry: %s",
                        stele_budget_error(txns->mem, STELE_BUDGET_TRANSACTIONS, text));
    return false;
}
