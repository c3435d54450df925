/* The transaction machine. */
#include "coordinator/groups.h"
#include "coordinator/test/txn_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define assert_err(expression, name) assert_int_equal((expression), STELE_##name)
#define assert_pair(producer, expected_id, expected_epoch)                                                             \
    do {                                                                                                               \
        assert_int_equal((producer).id, (expected_id));                                                                \
        assert_int_equal((producer).epoch, (expected_epoch));                                                          \
    } while (0)

enum { PID = 100 }; /* the first that the rig gives out */
static const bool V1 = true, V2 = false, COMMIT = true, ABORT = false;

/** Begins a transaction of the id "t" on partition 0 of the first topic. */
static void begin(struct txn_rig *rig, struct txn_producer producer, bool is_v1)
{
    assert_ok(is_v1 ? rig_add(rig, "t", producer, RIG_TOPIC_A, 0) : rig_admit(rig, "t", producer, V2, RIG_TOPIC_A, 0));
}

/** Sends EndTxn for "t" without taking the pair of the response. */
static enum stele_err end(struct txn_rig *rig, struct txn_producer producer, bool is_v1, bool is_commit)
{
    return rig_end(rig, "t", &producer, is_v1, is_commit);
}

static struct txn_producer start_at(struct txn_rig *rig, int32_t epoch)
{
    struct txn_producer producer;
    do
        producer = rig_start(rig, "t");
    while (producer.epoch < epoch);
    return producer;
}

/* Every request in every state. */

enum verb { INIT, INIT_AGAIN, ADD, ADMIT, VERIFY, COMMIT_V1, ABORT_V1, COMMIT_V2, ABORT_V2 };
enum { STATES = STELE_TXN_COMPLETE_ABORT + 1 };

/** Each cell is the outcome in one of Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit and CompleteAbort:
 * the error's number, or "held"; then, if the id changes, its next state and how its epoch grows. */
static const struct row {
    enum verb verb;
    bool is_v1; /* the protocol that led to the state */
    int epoch_step;
    const char *cells[STATES];
} rows[] = {
    {INIT, true, 0, {"0 E+1", "held PA+1", "held", "held", "0 E+1", "0 E+1"}},
    {INIT, false, 0, {"0 E+1", "held PA+1", "held", "held", "0 E+1", "0 E+1"}},
    {INIT_AGAIN, true, 0, {"0 E+1", "held PA+1", "held", "held", "0 E+1", "0 E+1"}},
    {INIT_AGAIN, true, -1, {"90", "90", "90", "90", "90", "90"}},
    {INIT_AGAIN, false, -1, {"90", "90", "held", "held", "0 E+0", "0 E+0"}},
    {INIT_AGAIN, false, 1, {"90", "90", "90", "90", "90", "90"}},
    {ADD, true, 0, {"0 O+0", "0", "held", "held", "0 O+0", "0 O+0"}},
    {ADD, true, -1, {"90", "90", "90", "90", "90", "90"}},
    {ADMIT, false, 0, {"0 O+0", "0", "held", "held", "0 O+0", "0 O+0"}},
    {ADMIT, false, -1, {"90", "90", "90", "90", "90", "90"}},
    {ADMIT, false, 1, {"90", "90", "90", "90", "90", "90"}},
    {VERIFY, true, 0, {"120", "0", "51", "51", "120", "120"}},
    {VERIFY, true, -1, {"90", "90", "90", "90", "90", "90"}},
    {COMMIT_V1, true, 0, {"48", "0 PC+0", "0", "48", "0", "48"}},
    {ABORT_V1, true, 0, {"48", "0 PA+0", "48", "0", "48", "0"}},
    {COMMIT_V1, true, -1, {"90", "90", "90", "90", "90", "90"}},
    {COMMIT_V1, false, -1, {"90", "90", "0", "90", "0", "90"}},
    {ABORT_V1, false, -1, {"90", "90", "90", "90", "90", "90"}},
    {COMMIT_V2, false, 0, {"48", "0 PC+1", "held", "held", "48", "48"}},
    {COMMIT_V2, true, 0, {"48", "0 PC+1", "held", "held", "48", "48"}},
    {ABORT_V2, false, 0, {"0 CA+1", "0 PA+1", "held", "held", "0 CA+1", "0 CA+1"}},
    {COMMIT_V2, false, -1, {"90", "90", "0", "48", "0", "48"}},
    {ABORT_V2, false, -1, {"90", "90", "48", "0", "48", "0"}},
    {COMMIT_V2, true, -1, {"90", "90", "90", "90", "90", "90"}},
    {COMMIT_V2, false, -2, {"90", "90", "90", "90", "90", "90"}},
    {ABORT_V2, false, 1, {"90", "90", "90", "90", "90", "90"}},
};

static struct txn_producer reach(struct txn_rig *rig, int state, bool is_v1)
{
    struct txn_producer producer = start_at(rig, 2);
    if (state != STELE_TXN_EMPTY)
        begin(rig, producer, is_v1);
    if (state > STELE_TXN_ONGOING)
        assert_ok(rig_end(rig, "t", &producer, is_v1,
                          state == STELE_TXN_PREPARE_COMMIT || state == STELE_TXN_COMPLETE_COMMIT));
    if (state > STELE_TXN_PREPARE_ABORT)
        rig_settle(rig);
    assert_int_equal(rig_describe(rig, "t").state, state);
    return producer;
}

static enum stele_err send(struct txn_rig *rig, const char *id, enum verb verb, struct txn_producer *inout_producer)
{
    if (verb == INIT)
        *inout_producer = TXN_NO_PRODUCER;
    if (verb <= INIT_AGAIN)
        return rig_init(rig, id, inout_producer);
    if (verb == ADD)
        return rig_add(rig, id, *inout_producer, RIG_TOPIC_A, 0);
    if (verb <= VERIFY)
        return rig_admit(rig, id, *inout_producer, verb == VERIFY, RIG_TOPIC_A, 0);
    return rig_end(rig, id, inout_producer, verb <= ABORT_V1, verb == COMMIT_V1 || verb == COMMIT_V2);
}

static void check_cell(const struct row *row, int state, bool is_reloaded)
{
    static const char *const states[STATES] = {"E", "O", "PC", "PA", "CC", "CA"};
    struct txn_rig *rig = rig_new();
    const struct txn_producer before = reach(rig, state, row->is_v1);
    if (is_reloaded)
        assert_ok(rig_load(rig));
    struct txn_producer producer = {before.id, before.epoch + row->epoch_step};
    int64_t end_offset = rig->end_offset;
    enum stele_err err = send(rig, "t", row->verb, &producer);
    char cell[64] = "held";
    size_t length = strlen(cell);
    if (rig->step.next != STELE_TXN_RUN_AGAIN)
        length = (size_t)snprintf(cell, sizeof cell, "%d", err);
    /* Only the leader can commit a new record, so no refusal and no outcome comes from a deposed coordinator. */
    if (rig->step.next == STELE_TXN_RESPOND && err != STELE_CONCURRENT_TRANSACTIONS &&
        (err != STELE_OK || row->verb >= COMMIT_V1))
        assert_true(rig->step.wait_offset > end_offset);
    struct stele_describe_transaction_response after = rig_describe(rig, "t");
    if ((int)after.state != state || after.producer_epoch != before.epoch)
        snprintf(cell + length, sizeof cell - length, " %s+%d", states[after.state],
                 after.producer_epoch - before.epoch);
    if (strcmp(cell, row->cells[state]) != 0)
        fail_msg("row %d in %s: %s, not %s", (int)(row - rows), states[state], cell, row->cells[state]);
    if (err == STELE_OK && row->verb != COMMIT_V1)
        assert_pair(producer, PID, after.producer_epoch);
    rig_check_replay(rig);
    rig_free(rig);
}

static void test_every_request_in_every_state(void **state)
{
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        for (int cell = 0; cell < 2 * STATES; cell++)
            check_cell(&rows[i], cell % STATES, cell >= STATES);
    }
}

/* The id may have gone on to its next transaction at another coordinator, with the same epoch. */
static void test_only_the_leader_confirms_a_repeated_add(void **state)
{
    struct txn_rig *rig = *state;
    const struct txn_producer producer = rig_start(rig, "t");
    begin(rig, producer, V1);
    const int64_t added_offset = rig->end_offset;
    begin(rig, producer, V1);
    assert_true(rig->step.wait_offset > added_offset);
    rig->step.is_read_only = true;
    assert_err(rig_add(rig, "t", producer, RIG_TOPIC_A, 0), COORDINATOR_NOT_AVAILABLE);

    rig->step.is_read_only = false;
    rig->step.is_disk_full = rig->step.is_reserve_short = true;
    const int64_t end_offset = rig->end_offset;
    begin(rig, producer, V1);
    assert_int_equal(rig->end_offset, end_offset);
    assert_ok(end(rig, producer, V1, COMMIT));
    rig_check_replay(rig);
}

static void test_unknown_ids_and_producers(void **state)
{
    struct txn_rig *rig = *state;
    begin(rig, rig_start(rig, "t"), V1);
    for (enum verb verb = ADD; verb <= ABORT_V2; verb++) {
        struct txn_producer producer = {PID, 0}, other = {PID + 9, 0};
        assert_err(send(rig, "unknown", verb, &producer), INVALID_PRODUCER_ID_MAPPING);
        assert_err(send(rig, "t", verb, &other), INVALID_PRODUCER_ID_MAPPING);
        assert_err(send(rig, "", verb, &producer), INVALID_REQUEST);
    }
    assert_err(rig_init(rig, "t", &(struct txn_producer){PID + 9, 0}), PRODUCER_FENCED);
    assert_err(rig_describe(rig, "unknown").err, TRANSACTIONAL_ID_NOT_FOUND);
    for (int i = 0; i < 2; i++) { /* an unknown id accepts any pair, and so does the retry */
        struct txn_producer producer = {7, 7};
        assert_ok(rig_init(rig, "unknown", &producer));
        assert_pair(producer, PID + 1, 0);
    }
}

static void test_invalid_inits(void **state)
{
    struct txn_rig *rig = *state;
    static char name[STELE_TXN_ID_BYTES_MAX + 2];
    struct txn_producer producer = TXN_NO_PRODUCER;
    memset(name, 'n', sizeof name - 1);
    assert_err(rig_init(rig, name, &producer), INVALID_REQUEST);
    assert_err(rig_init(rig, "\xff", &producer), INVALID_REQUEST);
    assert_err(rig_init(rig, NULL, &producer), INVALID_REQUEST);
    assert_err(rig_init(rig, "t", &(struct txn_producer){5, -1}), INVALID_REQUEST);
    assert_err(rig_init(rig, "t", &(struct txn_producer){5, 65536}), INVALID_REQUEST);
    rig->timeout_ms = 0;
    assert_err(rig_init(rig, "t", &producer), INVALID_TRANSACTION_TIMEOUT);
    rig->timeout_ms = rig->step.limits.timeout_max_ms + 1;
    assert_err(rig_init(rig, "t", &producer), INVALID_TRANSACTION_TIMEOUT);
    assert_non_null(strstr(rig->message, "transaction.max.timeout.ms"));
    rig->timeout_ms--;
    rig->step.has_spare = false;
    assert_err(rig_init(rig, "t", &producer), COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(rig->end_offset, 0);
    rig->step.has_spare = true;
    assert_ok(rig_init(rig, name + 1, &producer));
    rig_check_replay(rig);
}

static void test_a_read_only_coordinator_refuses_nothing_for_good(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = start_at(rig, 1);
    begin(rig, producer, V1);
    int64_t end_offset = rig->end_offset;
    rig->step.is_read_only = true;
    assert_ok(rig_admit(rig, "t", producer, V1, RIG_TOPIC_A, 0));
    assert_err(rig_add(rig, "t", producer, RIG_TOPIC_A, 1), COORDINATOR_NOT_AVAILABLE);
    assert_err(end(rig, producer, V1, COMMIT), COORDINATOR_NOT_AVAILABLE);
    assert_err(end(rig, (struct txn_producer){PID, 0}, V1, COMMIT), COORDINATOR_NOT_AVAILABLE);
    assert_err(rig_init(rig, "t", &producer), COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(rig->end_offset, end_offset);
}

/* Decisions, markers and waiting. */

static void test_markers_wait_for_the_committed_decision(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = rig_start(rig, "t");
    begin(rig, producer, V2);
    begin(rig, producer, V2); /* it writes nothing, but waits for the first add */
    assert_int_equal(rig->end_offset, 2);
    assert_int_equal(rig->step.wait_offset, 2);
    assert_int_equal(rig->ticket.offset, 2);
    assert_ok(rig_load(rig));
    assert_ok(rig_admit(rig, "t", producer, V2, RIG_TOPIC_B, 5));
    assert_ok(rig_end(rig, "t", &producer, V2, COMMIT));
    assert_false(rig->is_visible);
    for (int i = 0; i < 2; i++) {
        rig_commit(rig, 3);
        assert_int_equal(rig->decision_count, 0);
        assert_ok(rig_load(rig));
    }
    rig_commit(rig, 4);
    rig_commit(rig, 4);
    assert_int_equal(rig->decision_count, 1);
    const struct stele_txn_decision *decision = rig->decisions[0];
    assert_true(decision->marker.is_commit && decision->marker.is_epoch_raised && !decision->marker.is_forced);
    assert_int_equal(decision->marker.producer_epoch, 1);
    assert_int_equal(decision->marker.ticket.coordinator_epoch, rig->leader_epoch);
    assert_int_equal(decision->partition_count, 2);
    assert_int_equal(decision->partitions[1].partition, 5);

    assert_err(rig_admit(rig, "t", producer, V2, RIG_TOPIC_A, 0), CONCURRENT_TRANSACTIONS);
    rig_markers_done(rig, 0);
    assert_int_equal(rig->wakes, 1);
    assert_int_equal(rig_describe(rig, "t").state, STELE_TXN_COMPLETE_COMMIT);
    assert_true(rig->step.wait_offset < rig->end_offset); /* nobody waits for Complete */
    begin(rig, producer, V2);
    assert_int_equal(rig->ticket.offset, 6);
}

static void test_end_waits_until_visible(void **state)
{
    struct txn_rig *rig = *state;
    begin(rig, rig_start(rig, "t"), V2);
    struct stele_end_txn_request request = {"t", PID, 0, .is_commit = true, .visible_wait_ms = 10};
    struct stele_end_txn_response response;
    for (int i = 0; i < 2; i++) {
        assert_ok(stele_transactions_end(rig->txns, rig_step(rig), &request, &response));
        assert_true(response.err == STELE_OK && !response.is_visible && rig->step.next == STELE_TXN_AWAIT_VISIBLE);
    }
    rig_settle(rig);
    assert_int_equal(rig->wakes, 1);
    assert_ok(stele_transactions_end(rig->txns, rig_step(rig), &request, &response));
    assert_true(response.is_visible && rig->step.next == STELE_TXN_RESPOND);
    assert_int_equal(rig->commits, 1);
}

static void test_init_aborts_waits_and_answers_once(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer old = rig_start(rig, "t"), producer = TXN_NO_PRODUCER;
    begin(rig, old, V2);
    assert_err(rig_init(rig, "t", &producer), CONCURRENT_TRANSACTIONS);
    rig_settle(rig);
    assert_int_equal(rig->wakes, 1);
    assert_err(end(rig, old, V2, ABORT), PRODUCER_FENCED); /* it must not learn the next epoch */
    assert_err(rig_init(rig, "t", &old), PRODUCER_FENCED);
    assert_ok(rig_init(rig, "t", &producer));
    assert_pair(producer, PID, 2);

    begin(rig, producer, V1);
    assert_err(rig_init(rig, "t", &producer), CONCURRENT_TRANSACTIONS);
    rig_settle(rig);
    for (int i = 0; i < 2; i++) { /* the response is lost, and the coordinator fails over */
        old = producer;
        assert_ok(rig_init(rig, "t", &old));
        assert_pair(old, PID, 3);
        assert_ok(rig_load(rig));
    }
    assert_int_equal(rig->aborts, 2);
}

static void test_a_delayed_end_closes_its_connection(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = rig_start(rig, "t");
    rig->step.connection_order = 2;
    begin(rig, producer, V1);
    rig->step.connection_order = 1;
    rig->step.is_connection_alive = true;
    begin(rig, producer, V1); /* a delayed add does not make the connection current */
    assert_err(end(rig, producer, V1, COMMIT), COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(rig->step.next, STELE_TXN_CLOSE);

    rig->step.connection_order = 3;
    assert_ok(rig_load(rig));
    rig->step.connection_order = 2;
    rig->step.is_connection_alive = false;
    begin(rig, producer, V1);
    assert_err(end(rig, producer, V1, COMMIT), COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(rig->step.next, STELE_TXN_WATCH_CONNECTION);
    rig->step.is_connection_alive = true;
    assert_ok(end(rig, producer, V1, COMMIT));
}

static void test_delayed_requests_do_not_replace_the_last_outcome(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = rig_start(rig, "t");
    rig->step.connection_order = 3;
    begin(rig, producer, V1);
    assert_ok(end(rig, producer, V1, COMMIT)); /* the response is lost */
    rig_settle(rig);
    rig->step.connection_order = 1;
    begin(rig, producer, V1);
    rig->step.connection_order = 2;
    assert_err(end(rig, producer, V1, ABORT), COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(rig->step.next, STELE_TXN_CLOSE);
    rig->step.connection_order = 4;
    assert_ok(end(rig, producer, V1, COMMIT));
    rig_settle(rig);

    rig->step.connection_order = 1;
    producer = rig_start(rig, "t"); /* its successor has been connected for longer */
    begin(rig, producer, V1);
    assert_ok(end(rig, producer, V1, COMMIT));
}

static void test_flink_commits_after_a_restart(void **state)
{
    struct txn_rig *rig = *state;
    rig->step.limits.epoch_max = 3;
    struct txn_producer saved = start_at(rig, 2), producer = saved;
    begin(rig, saved, V2);
    for (int i = 0; i < 2; i++) {
        assert_ok(end(rig, saved, V1, COMMIT));
        rig_settle(rig);
    }
    assert_int_equal(rig_describe(rig, "t").producer_epoch, 2);
    assert_err(end(rig, saved, V2, ABORT), INVALID_TXN_STATE);
    assert_ok(rig_end(rig, "t", &producer, V2, COMMIT)); /* the first producer's commit was still on its way */
    assert_pair(producer, PID, 3);
    assert_ok(end(rig, saved, V1, COMMIT));

    saved = producer;
    begin(rig, saved, V2);
    assert_ok(rig_end(rig, "t", &producer, V2, COMMIT));
    assert_pair(producer, PID + 1, 0);
    rig_settle(rig);
    assert_ok(rig_load(rig));
    assert_ok(end(rig, saved, V1, COMMIT));
    (void)rig_start(rig, "t");
    assert_err(end(rig, saved, V1, COMMIT), INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(rig->commits, 2);
}

/* Epochs that run out or are lost. */

static void test_a_commit_uses_up_the_epochs(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer last = rig_start(rig, "t");
    while (last.epoch < INT16_MAX - 1) {
        assert_ok(rig_end(rig, "t", &last, V2, ABORT));
        rig->committed_offset = rig->end_offset;
        rig_compact(rig);
    }
    begin(rig, last, V2);
    rig->step.has_spare = false;
    assert_err(end(rig, last, V2, COMMIT), COORDINATOR_LOAD_IN_PROGRESS);
    rig->step.has_spare = true;
    for (int i = 0; i < 3; i++) {
        struct txn_producer producer = last;
        assert_ok(rig_end(rig, "t", &producer, V2, COMMIT));
        assert_pair(producer, PID + 1, 0);
        assert_ok(rig_load(rig));
        if (i != 1)
            continue;
        assert_err(rig_admit(rig, "t", producer, V2, RIG_TOPIC_A, 0), CONCURRENT_TRANSACTIONS);
        rig_commit(rig, rig->end_offset);
        assert_int_equal(rig->decisions[0]->marker.producer_id, PID);
        assert_int_equal(rig->decisions[0]->marker.producer_epoch, INT16_MAX);
        rig_settle(rig);
    }
    begin(rig, (struct txn_producer){PID + 1, 0}, V2);
}

static void test_an_abort_of_the_coordinator_uses_up_the_epochs(void **state)
{
    (void)state;
    static const enum verb verbs[] = {INIT, INIT_AGAIN, ABORT_V2};
    for (size_t i = 0; i < 2 * STELE_ARRAY_LEN(verbs); i++) {
        struct txn_rig *rig = rig_new();
        rig->step.limits.epoch_max = 3;
        struct txn_producer last = start_at(rig, 3), producer = last;
        begin(rig, last, V2);
        rig->step.has_spare = false;
        if (i % 2 == 0)
            rig_advance(rig, RIG_TIMEOUT_MS);
        else
            assert_err(rig_init(rig, "t", &producer), CONCURRENT_TRANSACTIONS);
        assert_ok(rig_load(rig));
        rig_settle(rig);
        assert_err(send(rig, "t", verbs[i / 2], &producer), COORDINATOR_LOAD_IN_PROGRESS);
        rig->step.has_spare = true;
        for (int retry = 0; retry < 2; retry++) {
            producer = last;
            assert_ok(send(rig, "t", verbs[i / 2], &producer));
            assert_pair(producer, PID + 1, verbs[i / 2] == INIT ? retry : 0);
            assert_ok(rig_load(rig));
        }
        begin(rig, producer, V2);
        rig_free(rig);
    }
}

static void test_an_unclean_election_changes_the_producer_id(void **state)
{
    struct txn_rig *rig = *state;
    (void)rig_start(rig, "t");
    (void)rig_start(rig, "u");
    rig->unclean_epoch = rig->leader_epoch + 1;
    assert_ok(rig_load(rig));
    struct txn_producer producer = rig_start(rig, "t");
    assert_pair(producer, PID + 2, 1);
    assert_ok(rig_load(rig));
    producer = rig_start(rig, "t");
    assert_pair(producer, PID + 2, 2);
    producer = (struct txn_producer){PID + 1, 9}; /* the log has lost its later epochs */
    assert_ok(rig_init(rig, "u", &producer));
    assert_pair(producer, PID + 3, 1);
}

static void elect_uncleanly(struct txn_rig *rig)
{
    rig->unclean_epoch = rig->leader_epoch + 1;
    assert_ok(rig_load(rig));
}

/* A later producer of the id may have written with the next epoch, and the log has lost that. */
static void test_no_end_after_an_unclean_election_reuses_an_epoch(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = rig_start(rig, "t");
    const struct txn_producer first = producer;
    begin(rig, producer, V2);
    elect_uncleanly(rig);
    assert_ok(rig_end(rig, "t", &producer, V2, COMMIT));
    assert_pair(producer, PID + 1, 0);
    rig_settle(rig);
    producer = first; /* the response was lost */
    assert_ok(rig_end(rig, "t", &producer, V2, COMMIT));
    assert_pair(producer, PID + 1, 0);
    begin(rig, producer, V2);
    assert_ok(rig_end(rig, "t", &producer, V2, ABORT));
    assert_pair(producer, PID + 1, 1);
}

static void test_no_timeout_after_an_unclean_election_reuses_an_epoch(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = rig_start(rig, "t");
    begin(rig, producer, V2);
    elect_uncleanly(rig);
    rig_advance(rig, RIG_TIMEOUT_MS);
    rig_settle(rig);
    assert_ok(rig_end(rig, "t", &producer, V2, ABORT));
    assert_pair(producer, PID + 1, 0);
}

/* Time. */

static void test_a_timeout_fences_the_producer(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = rig_start(rig, "t");
    begin(rig, producer, V1);
    rig->step.wall_ms += RIG_EXPIRATION_MS; /* the wall clock does not count */
    rig_advance(rig, RIG_TIMEOUT_MS - 1);
    assert_ok(rig_add(rig, "t", producer, RIG_TOPIC_A, 1));
    assert_int_equal(rig_describe(rig, "t").open_ms, RIG_TIMEOUT_MS - 1);
    assert_int_equal(rig->timeouts, 0);
    rig_advance(rig, 1);
    assert_int_equal(rig->timeouts, 1);
    rig_settle(rig);
    assert_err(rig_add(rig, "t", producer, RIG_TOPIC_A, 0), PRODUCER_FENCED);
    assert_err(end(rig, producer, V1, COMMIT), PRODUCER_FENCED);
    assert_err(end(rig, producer, V2, COMMIT), PRODUCER_FENCED);
    assert_non_null(strstr(rig->message, "transaction.timeout.ms"));
    assert_ok(rig_end(rig, "t", &producer, V2, ABORT));
    assert_pair(producer, PID, 1);
}

static void test_a_load_continues_the_timeout_only_with_trusted_clocks(void **state)
{
    (void)state;
    for (int untrusted = 0; untrusted < 3; untrusted++) {
        struct txn_rig *rig = rig_new();
        rig->step.is_wall_trusted = untrusted != 1;
        begin(rig, rig_start(rig, "t"), V2);
        rig_advance(rig, 400);
        rig->step.is_wall_trusted = untrusted != 2;
        assert_ok(rig_load(rig));
        rig_advance(rig, RIG_TIMEOUT_MS - (untrusted == 0 ? 400 : 0) - 1);
        assert_int_equal(rig->timeouts, 0);
        rig_advance(rig, 1);
        assert_int_equal(rig->timeouts, 1);
        rig_free(rig);
    }
}

static int64_t id_count(const struct txn_rig *rig)
{
    return stele_transactions_count(rig->txns).ids;
}

static void test_idle_ids_expire(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = rig_start(rig, "t");
    begin(rig, producer, V2);
    assert_ok(end(rig, producer, V2, COMMIT)); /* its markers never arrive */
    (void)rig_start(rig, "first");
    rig_advance(rig, 10);
    (void)rig_start(rig, "second");
    rig->step.is_wall_trusted = false;
    rig->step.wall_ms -= 5LL * RIG_EXPIRATION_MS;
    (void)rig_start(rig, "undated");
    rig->step.wall_ms += 10LL * RIG_EXPIRATION_MS;
    rig_advance(rig, 100000);
    assert_int_equal(id_count(rig), 4);

    rig->step.wall_ms -= 5LL * RIG_EXPIRATION_MS;
    rig->step.is_wall_trusted = true;
    assert_ok(rig_load(rig));
    rig_advance(rig, 0);
    rig_advance(rig, RIG_EXPIRATION_MS - 100011);
    assert_int_equal(id_count(rig), 4);
    rig_advance(rig, 1);
    assert_err(rig_describe(rig, "first").err, TRANSACTIONAL_ID_NOT_FOUND);
    assert_int_equal(rig->step.wait_offset, rig->end_offset);
    assert_ok(rig_load(rig));
    rig_advance(rig, 10);
    assert_int_equal(id_count(rig), 2);
    rig_advance(rig, 100000);
    assert_int_equal(id_count(rig), 1);
    assert_int_equal(rig_describe(rig, "t").state, STELE_TXN_PREPARE_COMMIT);
    rig_check_replay(rig);
}

/* Partitions. */

static void test_an_add_is_all_or_nothing(void **state)
{
    struct txn_rig *rig = *state;
    (void)rig_start(rig, "t");
    const struct stele_group_partition partitions[] = {
        {"b", 2}, {"a", 1}, {"b", 0}, {"b", 2}, {"c", 0}, {"a", -1}, {"a", RIG_PARTITIONS}, {"__consumer_offsets", 0}};
    struct stele_add_partitions_to_txn_request request = {"t", PID, 0, partitions, STELE_ARRAY_LEN(partitions), "g"};
    struct stele_add_partitions_to_txn_response response;
    assert_ok(stele_transactions_add(rig->txns, rig_step(rig), &request, &response));
    assert_err(response.err, OPERATION_NOT_ATTEMPTED);
    assert_int_equal(response.result_count, 8);
    for (size_t i = 0; i < 7; i++)
        assert_int_equal(response.results[i].err,
                         i < 4 ? STELE_OPERATION_NOT_ATTEMPTED : STELE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_err(response.results[7].err, TOPIC_AUTHORIZATION_FAILED);

    request.partition_count = 4;
    rig->topics[RIG_TOPIC_OFFSETS].topic_id.bytes[0] = 0;
    assert_ok(stele_transactions_add(rig->txns, rig_step(rig), &request, &response));
    assert_err(response.err, COORDINATOR_LOAD_IN_PROGRESS);
    rig->topics[RIG_TOPIC_OFFSETS].topic_id.bytes[0] = 3;
    rig->step.limits.partitions_max = 3;
    assert_ok(stele_transactions_add(rig->txns, rig_step(rig), &request, &response));
    assert_err(response.err, TRANSACTION_ABORTABLE);
    assert_non_null(strstr(response.message, "transaction.max.partitions"));
    assert_int_equal(rig_describe(rig, "t").state, STELE_TXN_EMPTY);

    rig->step.limits.partitions_max = 4;
    assert_ok(stele_transactions_add(rig->txns, rig_step(rig), &request, &response));
    assert_ok(response.err);
    struct stele_describe_transaction_response described = rig_describe(rig, "t");
    assert_int_equal(described.start_time_ms, rig->step.wall_ms);
    assert_int_equal(described.topic_count, 3);
    assert_string_equal(described.topics[1].topic, "b");
    assert_int_equal(described.topics[1].partition_count, 2);
    assert_int_equal(described.topics[1].partitions[1], 2);
    assert_int_equal(described.topics[2].partitions[0], stele_group_partition("g", 50));
    assert_err(rig_admit(rig, "t", (struct txn_producer){PID, 0}, V1, RIG_TOPIC_B, 1), TRANSACTION_ABORTABLE);
}

static void test_a_topic_is_created_again(void **state)
{
    struct txn_rig *rig = *state;
    struct txn_producer producer = rig_start(rig, "t");
    begin(rig, producer, V1);
    rig->topics[RIG_TOPIC_A].topic_id.bytes[0] = 9;
    rig->step.topics.version = 20;
    assert_err(rig_admit(rig, "t", producer, V1, RIG_TOPIC_A, 0), TRANSACTION_ABORTABLE);
    assert_ok(rig_add(rig, "t", producer, RIG_TOPIC_A, 1));
    rig->topics[RIG_TOPIC_A].topic_id.bytes[0] = 0; /* the next coordinator's metadata is older */
    rig->step.topics.version = 5;
    assert_ok(rig_load(rig));
    assert_err(rig_admit(rig, "t", producer, V2, RIG_TOPIC_A, 2), UNKNOWN_TOPIC_OR_PARTITION);
    assert_ok(rig_add(rig, "t", producer, RIG_TOPIC_B, 0));
    assert_ok(end(rig, producer, V1, COMMIT));
    rig_commit(rig, rig->end_offset);
    const struct stele_txn_decision *decision = rig->decisions[0];
    assert_int_equal(decision->topics_version, 20);
    assert_int_equal(decision->partition_count, 3);
    assert_true(decision->partitions[0].topic_id.bytes[0] == 1 && decision->partitions[0].partition == 0);
    assert_true(decision->partitions[2].topic_id.bytes[0] == 9 && decision->partitions[2].partition == 1);
}

/* Listing. */

static struct stele_list_transactions_response list(struct txn_rig *rig, struct stele_list_transactions_request request)
{
    struct stele_list_transactions_response response;
    request.min_duration_ms -= request.min_duration_ms == 0;
    assert_ok(stele_transactions_list(rig->txns, rig_step(rig), &request, &response));
    return response;
}

#define LIST(...) list(rig, (struct stele_list_transactions_request){__VA_ARGS__})

static void test_list_filters(void **state)
{
    struct txn_rig *rig = *state;
    static char name[2000];
    begin(rig, rig_start(rig, "t"), V2);
    (void)rig_start(rig, "job:gr\xc3\xbcn");
    (void)rig_start(rig, memset(name, 'n', sizeof name - 1));
    rig_advance(rig, 10);
    struct stele_list_transactions_response open = LIST(.states = (int32_t[]){1, 99, -1}, .state_count = 3);
    assert_int_equal(open.transaction_count, 1);
    assert_string_equal(open.transactions[0].transactional_id, "t");
    assert_true(open.transactions[0].open_ms == 10 && open.transactions[0].partition_count == 1);
    assert_int_equal(LIST(.pattern = "").transaction_count, 3);
    assert_int_equal(LIST(.producer_ids = (int64_t[]){PID + 2, 5, PID}, .producer_id_count = 3).transaction_count, 2);
    assert_int_equal(LIST(.min_duration_ms = 9).transaction_count, 1);
    assert_int_equal(LIST(.min_duration_ms = 10).transaction_count, 0);
    assert_int_equal(LIST(.pattern = "job:gr.n").transaction_count, 1);
    assert_int_equal(LIST(.pattern = "job:grün").transaction_count, 1);
    assert_int_equal(LIST(.pattern = "job:gr[^ü]n").transaction_count, 0);
    assert_int_equal(LIST(.pattern = "job").transaction_count, 0);
    assert_int_equal(LIST(.pattern = ".*").transaction_count, 3);
    assert_err(LIST(.pattern = "(").err, INVALID_REGULAR_EXPRESSION);
    assert_err(LIST(.pattern = "(.*){500}").err, INVALID_REGULAR_EXPRESSION);
    assert_int_equal(LIST(.slice_count = 2).transaction_count + LIST(.slice_count = 2, .slice = 1).transaction_count,
                     3);
    stele_arena_deinit(&rig->arena);
    rig->arena.bytes_max = 1;
    assert_err(LIST(.pattern = "").err, COORDINATOR_NOT_AVAILABLE);
}

/* Memory. */

static enum stele_err init_numbered(struct txn_rig *rig, int number)
{
    char name[64];
    struct txn_producer producer = TXN_NO_PRODUCER;
    snprintf(name, sizeof name, "a-flink-job-with-a-long-prefix-0-%07d", number);
    return rig_init(rig, name, &producer);
}

static int64_t used_bytes(const struct txn_rig *rig)
{
    return stele_budget_used(&rig->memory.mem, STELE_BUDGET_TRANSACTIONS);
}

static void test_the_budget(void **state)
{
    enum { BUDGET_BYTES = 40000 };
    struct txn_rig *rig = *state;
    stele_budget_set(&rig->memory.mem, STELE_BUDGET_TRANSACTIONS, BUDGET_BYTES, 0);
    rig->timeout_ms = 100 * RIG_TIMEOUT_MS;
    struct txn_producer producer = rig_start(rig, "t"), busy = rig_start(rig, "busy");
    assert_ok(rig_add(rig, "busy", busy, RIG_TOPIC_A, 0));
    rig->timeout_ms = RIG_TIMEOUT_MS;
    rig->step.payer = stele_payer_of("User:flink", "10.0.0.1", "sink");
    int count = 0;
    while (init_numbered(rig, count) == STELE_OK)
        assert_true(++count < BUDGET_BYTES);
    assert_non_null(strstr(rig->message, "memory.budget.transactions"));
    assert_in_range(used_bytes(rig), BUDGET_BYTES * 65 / 100, BUDGET_BYTES * 75 / 100);
    assert_ok(init_numbered(rig, 0));
    rig->step.payer = stele_payer_of("User:other", "10.0.0.2", "app");
    (void)rig_start(rig, "another client");

    rig->step.payer = stele_payer_of("User:flink", "10.0.0.1", "sink");
    rig_advance(rig, RIG_TIMEOUT_MS - 1);
    assert_err(init_numbered(rig, count), THROTTLING_QUOTA_EXCEEDED);
    rig_advance(rig, 1);
    rig->step.is_wall_trusted = false;
    assert_err(init_numbered(rig, count), THROTTLING_QUOTA_EXCEEDED);
    assert_true(rig->actions[STELE_BUDGET_EVICTED] == 0 && rig->actions[STELE_BUDGET_REFUSED] == 3);
    rig->step.is_wall_trusted = true;
    assert_ok(init_numbered(rig, count));
    assert_in_range(rig->actions[STELE_BUDGET_EVICTED], 1, 3);
    assert_err(rig_describe(rig, "a-flink-job-with-a-long-prefix-0-0000001").err, TRANSACTIONAL_ID_NOT_FOUND);
    assert_ok(rig_describe(rig, "a-flink-job-with-a-long-prefix-0-0000000").err);

    /* Far above the budget, a load accepts everything, and new ids replace more than they add. */
    int64_t ids = id_count(rig);
    stele_budget_set(&rig->memory.mem, STELE_BUDGET_TRANSACTIONS, BUDGET_BYTES / 5, 0);
    assert_ok(rig_load(rig));
    assert_int_equal(id_count(rig), ids);
    rig->step.limits.timeout_max_ms = 3 * RIG_TIMEOUT_MS; /* nobody is known to pay for them */
    assert_err(init_numbered(rig, count + 1), THROTTLING_QUOTA_EXCEEDED);
    rig_advance(rig, 2 * (int64_t)RIG_TIMEOUT_MS);
    assert_ok(init_numbered(rig, count + 1));
    assert_true(id_count(rig) < ids);
    rig->step.is_wall_trusted = false;
    for (int32_t i = 0; i < STELE_TXN_SMALL_PARTITIONS; i++)
        assert_ok(rig_add(rig, "t", producer, RIG_TOPIC_A, i));
    assert_err(rig_add(rig, "t", producer, RIG_TOPIC_B, 0), TRANSACTION_ABORTABLE);
    assert_non_null(strstr(rig->message, "memory.budget.transactions"));
    assert_ok(end(rig, producer, V1, COMMIT));
    assert_ok(rig_end(rig, "busy", &busy, V1, COMMIT));
}

/* There are more of them than one request visits. */
static void test_the_budget_spares_the_ids_of_modest_clients(void **state)
{
    enum { MODEST = 1500 };
    struct txn_rig *rig = *state;
    rig->skips_checks = true;
    int count = 0;
    for (; count < MODEST; count++) {
        rig->step.payer =
            (struct stele_payer){.client = (uint16_t)(2 + count % 100), .host = (uint16_t)(2 + count % 100)};
        assert_ok(init_numbered(rig, count));
    }
    stele_budget_set(&rig->memory.mem, STELE_BUDGET_TRANSACTIONS, used_bytes(rig) * 8 / 5, 0);
    rig->step.payer = (struct stele_payer){.client = 1, .host = 1};
    while (init_numbered(rig, count) == STELE_OK)
        assert_true(++count < 2 * MODEST);
    rig_advance(rig, RIG_TIMEOUT_MS);
    for (int i = 0; i < 10; i++)
        assert_ok(init_numbered(rig, count + i));
    assert_true(rig->actions[STELE_BUDGET_EVICTED] > 0);
    assert_ok(rig_describe(rig, "a-flink-job-with-a-long-prefix-0-0000000").err);
    assert_err(rig_describe(rig, "a-flink-job-with-a-long-prefix-0-0001500").err, TRANSACTIONAL_ID_NOT_FOUND);
}

static void test_churn_spares_another_application_of_its_client(void **state)
{
    struct txn_rig *rig = *state;
    stele_budget_set(&rig->memory.mem, STELE_BUDGET_TRANSACTIONS, 40000, 0);
    rig->step.payer = stele_payer_of("User:ANONYMOUS", "10.0.0.1", "rdkafka");
    rig->step.limits.timeout_max_ms = RIG_TIMEOUT_MS;
    const struct txn_producer producer = rig_start(rig, "billing-1");
    for (int i = 0; i < 1000; i++) {
        if (i == 500) /* nobody is known to pay for what was loaded */
            assert_ok(rig_load(rig));
        rig_advance(rig, RIG_TIMEOUT_MS / 50);
        assert_ok(init_numbered(rig, i));
    }
    assert_true(rig->actions[STELE_BUDGET_EVICTED] > 500);
    assert_ok(rig_add(rig, "billing-1", producer, RIG_TOPIC_A, 0));
}

static void test_small_transactions_have_a_limited_overdraft(void **state)
{
    enum { IDS = 60, BUDGET_BYTES = 12000 };
    struct txn_rig *rig = *state;
    struct txn_producer producers[IDS];
    char names[IDS][16];
    for (int i = 0; i < IDS; i++) {
        snprintf(names[i], sizeof names[i], "%d", i);
        producers[i] = rig_start(rig, names[i]);
    }
    stele_budget_set(&rig->memory.mem, STELE_BUDGET_TRANSACTIONS, BUDGET_BYTES, 0);
    int count = 0;
    while (rig_add(rig, names[count], producers[count], RIG_TOPIC_A, 0) == STELE_OK)
        assert_true(++count < IDS);
    assert_err(rig_add(rig, names[count], producers[count], RIG_TOPIC_A, 0), COORDINATOR_LOAD_IN_PROGRESS);
    assert_in_range(used_bytes(rig), BUDGET_BYTES, BUDGET_BYTES * 13 / 10);
    assert_ok(rig_add(rig, names[0], producers[0], RIG_TOPIC_A, 1));
    for (int i = 0; i < count * STELE_TXN_SMALL_PARTITIONS; i++)
        (void)rig_add(rig, names[i % count], producers[i % count], RIG_TOPIC_A, i / count);
    assert_true(used_bytes(rig) <= BUDGET_BYTES * 16 / 10);
    for (int i = 0; i < count; i++)
        assert_ok(rig_end(rig, names[i], &producers[i], V1, COMMIT));
    rig_settle(rig);
    assert_ok(rig_add(rig, names[count], producers[count], RIG_TOPIC_A, 0));
}

static void test_many_ids_are_small_and_expire_in_portions(void **state)
{
    enum { IDS = 10000, NAME_BYTES = 40 };
    struct txn_rig *rig = *state;
    rig->skips_checks = true;
    for (int i = 0; i < IDS; i++)
        assert_ok(init_numbered(rig, i));
    assert_true(used_bytes(rig) / IDS <= NAME_BYTES + 128);
    stele_transactions_check(rig->txns);
    rig->step.wall_ms += RIG_EXPIRATION_MS;
    assert_ok(stele_transactions_tick(rig->txns, rig_step(rig)));
    assert_in_range(id_count(rig), IDS / 2, IDS - 1);
    rig_advance(rig, 0);
    assert_int_equal(id_count(rig), 0);
    assert_int_equal(stele_transactions_deadline(rig->txns), INT64_MAX);
}

static void test_every_allocation_can_fail(void **state)
{
    (void)state;
    static const enum verb script[] = {INIT, ADD, COMMIT_V1, INIT_AGAIN, ADMIT, INIT_AGAIN, INIT_AGAIN, VERIFY};
    bool has_failed = true;
    for (int64_t at = 1; has_failed; at++) {
        struct txn_rig *rig = rig_new();
        struct txn_producer producer = TXN_NO_PRODUCER;
        stele_test_mem_fail(&rig->memory, at, false);
        for (size_t i = 0; i < STELE_ARRAY_LEN(script) && !rig->memory.has_failed; i++) {
            if (send(rig, "t", script[i], &producer) == STELE_NO_MEMORY || rig_load(rig) != STELE_OK)
                break;
            (void)rig_describe(rig, "t");
            (void)LIST(.pattern = "t+");
            rig_settle(rig);
        }
        has_failed = rig->memory.has_failed;
        stele_test_mem_fail(&rig->memory, 0, false);
        assert_ok(rig_load(rig));
        rig_free(rig);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_set_up, rig_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_every_request_in_every_state),
        TEST(test_only_the_leader_confirms_a_repeated_add),
        TEST(test_unknown_ids_and_producers),
        TEST(test_invalid_inits),
        TEST(test_a_read_only_coordinator_refuses_nothing_for_good),
        TEST(test_markers_wait_for_the_committed_decision),
        TEST(test_end_waits_until_visible),
        TEST(test_init_aborts_waits_and_answers_once),
        TEST(test_a_delayed_end_closes_its_connection),
        TEST(test_delayed_requests_do_not_replace_the_last_outcome),
        TEST(test_flink_commits_after_a_restart),
        TEST(test_a_commit_uses_up_the_epochs),
        TEST(test_an_abort_of_the_coordinator_uses_up_the_epochs),
        TEST(test_an_unclean_election_changes_the_producer_id),
        TEST(test_no_end_after_an_unclean_election_reuses_an_epoch),
        TEST(test_no_timeout_after_an_unclean_election_reuses_an_epoch),
        TEST(test_a_timeout_fences_the_producer),
        TEST(test_a_load_continues_the_timeout_only_with_trusted_clocks),
        TEST(test_idle_ids_expire),
        TEST(test_an_add_is_all_or_nothing),
        TEST(test_a_topic_is_created_again),
        TEST(test_list_filters),
        TEST(test_the_budget),
        TEST(test_the_budget_spares_the_ids_of_modest_clients),
        TEST(test_churn_spares_another_application_of_its_client),
        TEST(test_small_transactions_have_a_limited_overdraft),
        TEST(test_many_ids_are_small_and_expire_in_portions),
        TEST(test_every_allocation_can_fail),
        cmocka_unit_test(test_txn_model),
    };
    return cmocka_run_group_tests_name("transactions", tests, NULL, NULL);
}
