#include "cluster-tests/sim/cluster/cluster_outcomes.h"

#include "base/check.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>

enum { STRAY_US = 60000000 }; /* longer than any generated fault holds a request back */

struct session {
    int id;
    int64_t timeout_ms, producer_id;
    int64_t asked_us, started_us; /* around its InitProducerId; started_us is INT64_MAX until that has ended */
    int64_t alive_us;             /* it was not fenced before: asked_us, or when its last committed transaction began */
    int last_txn;
    bool is_fenced, is_excused;
};

struct txn {
    int session;
    int64_t producer_id, began_us;
    enum cluster_outcome outcome;
    const char *evidence;
    bool is_commit_requested, is_of_zombie, is_excused;
    bool is_copy, is_new_input;
    int follows;
    int64_t offset;
};

struct cluster_outcomes {
    struct sim_world *world;
    struct cluster_excuses *excuses;
    struct session *sessions;
    struct txn *txns;
    int64_t session_capacity, txn_capacity;
    int session_count, txn_count;
    int64_t stray_until_us[CLUSTER_TXN_IDS];
    bool has_losses;
};

struct cluster_outcomes *cluster_outcomes_new(struct sim_world *world, struct cluster_excuses *excuses)
{
    struct cluster_outcomes *outcomes = sim_alloc(sizeof(*outcomes));
    outcomes->world = world;
    outcomes->excuses = excuses;
    return outcomes;
}

void cluster_outcomes_free(struct cluster_outcomes *outcomes)
{
    if (outcomes == NULL)
        return;
    free(outcomes->sessions);
    free(outcomes->txns);
    free(outcomes);
}

static int id_of(const struct cluster_outcomes *outcomes, int txn)
{
    return outcomes->sessions[outcomes->txns[txn].session].id;
}

static bool excuse(struct cluster_outcomes *outcomes, bool applies)
{
    return cluster_excuses_use(outcomes->excuses, CLUSTER_EXCUSE_TXN, applies);
}

static void violate(struct cluster_outcomes *outcomes, const char *rule, int txn, const char *what)
{
    if (!excuse(outcomes, cluster_outcomes_is_excused(outcomes, txn)))
        sim_world_fail(outcomes->world, "%s: transaction %d of producer id %lld %s", rule, txn,
                       (long long)outcomes->txns[txn].producer_id, what);
}

/* Producers. */

int cluster_outcomes_start(struct cluster_outcomes *outcomes, int id, int64_t timeout_ms)
{
    const int session = ++outcomes->session_count;
    outcomes->sessions =
        sim_grow(outcomes->sessions, &outcomes->session_capacity, session + 1, sizeof(*outcomes->sessions));
    outcomes->sessions[session] = (struct session){.id = id,
                                                   .timeout_ms = timeout_ms,
                                                   .producer_id = -1,
                                                   .asked_us = outcomes->world->now_us,
                                                   .alive_us = outcomes->world->now_us,
                                                   .started_us = INT64_MAX};
    return session;
}

void cluster_outcomes_started(struct cluster_outcomes *outcomes, int session, int64_t producer_id)
{
    struct session *self = &outcomes->sessions[session];
    self->started_us = outcomes->world->now_us;
    self->producer_id = producer_id;
    if (producer_id < 0) {
        cluster_outcomes_stray(outcomes, session);
        return;
    }
    for (int i = 1; i < session; i++) {
        struct session *earlier = &outcomes->sessions[i];
        earlier->is_fenced |= earlier->id == self->id && earlier->started_us <= self->asked_us;
        self->is_excused |= earlier->is_excused && earlier->producer_id == producer_id;
    }
    for (int i = 1; i <= outcomes->txn_count; i++) {
        const struct txn *txn = &outcomes->txns[i];
        self->is_excused |= txn->producer_id == producer_id && outcomes->sessions[txn->session].is_excused;
    }
}

void cluster_outcomes_stray(struct cluster_outcomes *outcomes, int session)
{
    outcomes->stray_until_us[outcomes->sessions[session].id] = outcomes->world->now_us + STRAY_US;
}

static bool has_rival(const struct cluster_outcomes *outcomes, int session)
{
    const struct session *self = &outcomes->sessions[session];
    for (int i = 1; i <= outcomes->session_count; i++) {
        if (i != session && outcomes->sessions[i].id == self->id && outcomes->sessions[i].started_us > self->alive_us)
            return true;
    }
    return outcomes->stray_until_us[self->id] > self->alive_us;
}

void cluster_outcomes_fenced(struct cluster_outcomes *outcomes, int session, const char *error)
{
    const struct session *self = &outcomes->sessions[session];
    const int64_t age_us = self->last_txn == 0 ? 0 : outcomes->world->now_us - outcomes->txns[self->last_txn].began_us;
    const bool may_have_timed_out = 2 * age_us >= 1000 * self->timeout_ms; /* the coordinator has another clock */
    if (!may_have_timed_out && !has_rival(outcomes, session))
        cluster_outcomes_fatal(outcomes, session, error);
}

int64_t cluster_outcomes_idle_ms(const struct cluster_outcomes *outcomes, int session)
{
    return (outcomes->world->now_us - outcomes->sessions[session].alive_us) / 1000;
}

void cluster_outcomes_renew(struct cluster_outcomes *outcomes, int session, int64_t producer_id, int64_t expiry_ms)
{
    struct session *self = &outcomes->sessions[session];
    if (!self->is_fenced || self->last_txn == 0 || outcomes->txns[self->last_txn].producer_id == producer_id)
        return;
    for (int i = 1; i <= outcomes->session_count; i++) {
        const struct session *other = &outcomes->sessions[i];
        if (other->id == self->id && other->producer_id >= 0 && cluster_outcomes_idle_ms(outcomes, i) < expiry_ms)
            return;
    }
    self->is_fenced = false;
    self->started_us = outcomes->world->now_us;
}

void cluster_outcomes_fatal(struct cluster_outcomes *outcomes, int session, const char *error)
{
    const struct session *self = &outcomes->sessions[session];
    if (!excuse(outcomes, self->is_excused))
        sim_world_fail(outcomes->world, "ST10: producer id %lld gets a fatal error in transaction %d: %s",
                       (long long)self->producer_id, self->last_txn, error);
}

/* Transactions. */

int cluster_outcomes_begin(struct cluster_outcomes *outcomes, int session, int64_t producer_id)
{
    const int txn = ++outcomes->txn_count;
    outcomes->txns = sim_grow(outcomes->txns, &outcomes->txn_capacity, txn + 1, sizeof(*outcomes->txns));
    outcomes->txns[txn] = (struct txn){.session = session,
                                       .producer_id = producer_id,
                                       .began_us = outcomes->world->now_us,
                                       .is_of_zombie = outcomes->sessions[session].is_fenced};
    outcomes->sessions[session].last_txn = txn;
    return txn;
}

void cluster_outcomes_request_commit(struct cluster_outcomes *outcomes, int txn)
{
    outcomes->txns[txn].is_commit_requested = true;
}

void cluster_outcomes_settle(struct cluster_outcomes *outcomes, int txn, enum cluster_outcome outcome,
                             const char *evidence)
{
    struct txn *self = &outcomes->txns[txn];
    const bool is_commit = outcome == CLUSTER_COMMITTED;
    char what[200];
    if (self->outcome == outcome)
        return;
    if (is_commit && !self->is_commit_requested) {
        (void)snprintf(what, sizeof(what), "has requested no commit, but %s", evidence);
        violate(outcomes, "ST6", txn, what);
    }
    if (self->outcome != CLUSTER_UNDECIDED) {
        (void)snprintf(what, sizeof(what), "is committed, because %s, and aborted, because %s",
                       is_commit ? evidence : self->evidence, is_commit ? self->evidence : evidence);
        violate(outcomes, "ST5", txn, what);
        return;
    }
    self->outcome = outcome;
    self->evidence = evidence;
    struct session *session = &outcomes->sessions[self->session];
    if (is_commit)
        session->alive_us = stele_max_i64(session->alive_us, self->began_us);
}

enum cluster_outcome cluster_outcomes_of(const struct cluster_outcomes *outcomes, int txn)
{
    return outcomes->txns[txn].outcome;
}

void cluster_outcomes_appended(struct cluster_outcomes *outcomes, int txn, int follows, bool is_marked)
{
    if (outcomes->txns[txn].is_of_zombie)
        violate(outcomes, "ST7", txn, "was begun by a fenced producer, and has appended a batch");
    /* In the first protocol a late add opens the next transaction, which takes a late batch and must be aborted too. */
    const bool may_be_reopened = outcomes->txns[txn].outcome == CLUSTER_ABORTED &&
                                 outcomes->stray_until_us[id_of(outcomes, txn)] > outcomes->txns[txn].began_us;
    if (is_marked && !may_be_reopened)
        violate(outcomes, "ST5", txn, "has appended a batch after its marker");
    if (follows != 0 && follows != txn && !cluster_outcomes_is_excused(outcomes, txn))
        violate(outcomes, "ST5", follows, "has no marker, and the next transaction has appended a batch");
}

/* Copiers. */

void cluster_outcomes_copy(struct cluster_outcomes *outcomes, int txn, int follows, int64_t offset, bool is_new_input)
{
    struct txn *self = &outcomes->txns[txn];
    self->is_copy = true;
    self->follows = follows;
    self->offset = offset;
    self->is_new_input = is_new_input;
}

static bool has_copied(const struct cluster_outcomes *outcomes, int id, int txn)
{
    return outcomes->txns[txn].is_copy && outcomes->txns[txn].outcome == CLUSTER_COMMITTED &&
           id_of(outcomes, txn) == id;
}

int cluster_outcomes_last_copy(const struct cluster_outcomes *outcomes, int id)
{
    int txn = outcomes->txn_count;
    while (txn > 0 && !has_copied(outcomes, id, txn))
        txn--;
    return txn;
}

void cluster_outcomes_fetched(struct cluster_outcomes *outcomes, int id, int at_least, int txn, int64_t offset)
{
    const bool was_sent = txn > 0 && txn <= outcomes->txn_count && outcomes->txns[txn].is_copy &&
                          outcomes->txns[txn].offset == offset && id_of(outcomes, txn) == id;
    if (!was_sent && (txn != 0 || offset != -1))
        sim_world_fail(outcomes->world, "ST8: OffsetFetch returns offset %lld, which nobody sent", (long long)offset);
    if (txn > 0)
        cluster_outcomes_settle(outcomes, txn, CLUSTER_COMMITTED, "OffsetFetch returns its offset");
    if (txn < at_least)
        violate(outcomes, "ST8", at_least, "is committed, and a stable OffsetFetch returns an earlier offset");
}

void cluster_outcomes_end(struct cluster_outcomes *outcomes)
{
    int last[CLUSTER_TXN_IDS] = {0};
    for (int txn = 1; txn <= outcomes->txn_count; txn++) {
        const struct txn *self = &outcomes->txns[txn];
        const int id = id_of(outcomes, txn);
        if (!has_copied(outcomes, id, txn))
            continue;
        const bool is_next = self->follows == last[id] || (self->follows == 0 && self->is_new_input);
        if (self->follows < 0)
            violate(outcomes, "ST8", txn, "has not copied the input that follows the committed offset");
        else if (!is_next && self->follows < last[id])
            violate(outcomes, "ST8", last[id], "has copied input that a later transaction copies again");
        else if (!is_next)
            violate(outcomes, "ST8", self->follows, "is not committed, and the next transaction skips its input");
        last[id] = txn;
    }
}

/* Partitions. */

void cluster_outcomes_stable(struct cluster_outcomes *outcomes, const char *partition, struct cluster_stable *known,
                             struct cluster_stable seen)
{
    if (seen.leader_epoch < known->leader_epoch)
        return;
    if (seen.offset < known->offset)
        sim_world_fail(outcomes->world,
                       "ST9: the last stable offset of %s falls from %lld in leader epoch %d to %lld in %d", partition,
                       (long long)known->offset, (int)known->leader_epoch, (long long)seen.offset,
                       (int)seen.leader_epoch);
    *known = seen;
}

void cluster_outcomes_hanging(struct cluster_outcomes *outcomes, const char *partition, int txn)
{
    if (!excuse(outcomes, cluster_outcomes_is_excused(outcomes, txn)))
        sim_world_fail(outcomes->world, "ST9: transaction %d hangs in %s", txn, partition);
}

/* Losses. */

void cluster_outcomes_excuse(struct cluster_outcomes *outcomes, int txn)
{
    outcomes->txns[txn].is_excused = outcomes->has_losses = true;
}

void cluster_outcomes_excuse_producers(struct cluster_outcomes *outcomes)
{
    for (int i = 1; i <= outcomes->session_count; i++)
        outcomes->sessions[i].is_excused = outcomes->has_losses = true;
}

bool cluster_outcomes_is_excused(const struct cluster_outcomes *outcomes, int txn)
{
    if (txn == 0)
        return outcomes->has_losses;
    return outcomes->txns[txn].is_excused || outcomes->sessions[outcomes->txns[txn].session].is_excused;
}
