/* Producers of both protocols share two transactional ids and a few partitions. Responses are lost, requests of the
 * second protocol are repeated much later, transactions time out, and the coordinator fails over and loses what was not
 * committed. After each step the compacted log must give the machine's state.
 *
 * Checked: a transaction has one outcome on all its partitions, which is the one that its producer was told; two
 * transactions of an id are never open in a partition at once; a replaced producer achieves nothing; a producer that
 * nothing has fenced is never refused; and in the end no transaction is open. */
#include "coordinator/test/txn_rig.h"

#include <string.h>

enum { SEEDS = 40, STEPS = 400, IDS = 2, PRODUCERS = 2 * IDS, PARTITIONS = 3, DELAYED = 8 };
enum outcome { UNDECIDED, COMMITTED, ABORTED };
enum verb { IDLE, INIT, WRITE, COMMIT, ABORT };

struct request {
    enum verb verb;
    int id;
    struct txn_producer pair;
    int32_t partition;
    bool is_v1;
};

struct producer {
    struct request request; /* it is repeated until it has a response */
    int transaction;        /* 0: it has written nothing since its last one */
    bool may_be_replaced, is_replaced, may_have_timed_out;
};

struct open_write {
    int transaction; /* 0: none */
    struct txn_producer pair;
    struct stele_txn_ticket ticket;
};

struct world {
    struct txn_rig *rig;
    struct stele_prng prng;
    struct producer producers[PRODUCERS];
    struct request delayed[DELAYED];
    struct open_write writes[IDS][PARTITIONS];
    enum outcome outcomes[STEPS + 1];
    int transaction_count, acknowledged_commits;
};

static const char *const names[IDS] = {"x", "y"};

static int draw(struct world *world, int bound)
{
    return (int)(stele_prng_below(&world->prng, (uint64_t)bound));
}

static void learn(struct world *world, int transaction, bool is_commit)
{
    if (transaction == 0)
        return;
    assert_int_not_equal(world->outcomes[transaction], is_commit ? ABORTED : COMMITTED);
    world->outcomes[transaction] = is_commit ? COMMITTED : ABORTED;
}

static void write_marker(struct world *world, const struct stele_txn_decision *decision, size_t index)
{
    const struct stele_txn_marker *marker = &decision->marker;
    struct open_write *write =
        &world->writes[strcmp(decision->transactional_id, names[0]) != 0][decision->partitions[index].partition];
    if (write->transaction == 0)
        return;
    assert_int_equal(marker->producer_id, write->pair.id);
    assert_int_equal(marker->producer_epoch, write->pair.epoch + marker->is_epoch_raised);
    assert_true(stele_txn_ticket_is_below(write->ticket, marker->ticket));
    learn(world, write->transaction, marker->is_commit);
    write->transaction = 0;
}

static void write_markers(struct world *world, bool is_partial)
{
    if (world->rig->decision_count == 0)
        return;
    size_t index = (size_t)draw(world, (int)world->rig->decision_count);
    const struct stele_txn_decision *decision = world->rig->decisions[index];
    for (size_t i = 0; i < (is_partial ? 1 : decision->partition_count); i++)
        write_marker(world, decision, i);
    if (!is_partial)
        rig_markers_done(world->rig, index);
}

static void fail_over(struct world *world)
{
    struct txn_rig *rig = world->rig;
    rig_truncate(rig, rig->committed_offset + draw(world, (int)(rig->end_offset - rig->committed_offset) + 1));
    assert_ok(rig_load(rig));
}

static enum stele_err send(struct txn_rig *rig, struct request *request)
{
    const char *name = names[request->id];
    if (request->verb == INIT)
        return rig_init(rig, name, &request->pair);
    if (request->verb != WRITE)
        return rig_end(rig, name, &request->pair, request->is_v1, request->verb == COMMIT);
    enum stele_err err = request->is_v1 ? rig_add(rig, name, request->pair, RIG_TOPIC_A, request->partition) : STELE_OK;
    return err != STELE_OK ? err : rig_admit(rig, name, request->pair, request->is_v1, RIG_TOPIC_A, request->partition);
}

static void restart(struct world *world, struct producer *producer)
{
    int id = (int)(producer - world->producers) % IDS;
    *producer = (struct producer){.request = {INIT, id, TXN_NO_PRODUCER, 0, draw(world, 2) == 0}};
}

static void choose_request(struct world *world, struct producer *producer)
{
    int roll = draw(world, 20);
    bool is_open = producer->transaction != 0;
    producer->request.partition = draw(world, PARTITIONS);
    if (roll == 0)
        producer->request.verb = INIT;
    else if (roll < 4 && (is_open || !producer->request.is_v1))
        producer->request.verb = ABORT;
    else
        producer->request.verb = roll < 12 && is_open ? COMMIT : WRITE;
}

static void append(struct world *world, struct producer *producer)
{
    struct open_write *write = &world->writes[producer->request.id][producer->request.partition];
    if (producer->transaction == 0)
        producer->transaction = ++world->transaction_count;
    assert_true(write->transaction == 0 || write->transaction == producer->transaction);
    assert_int_equal(world->outcomes[producer->transaction], UNDECIDED);
    *write = (struct open_write){producer->transaction, producer->request.pair, world->rig->ticket};
}

static void succeed(struct world *world, struct producer *producer, struct producer *rival, struct txn_producer pair)
{
    struct request *request = &producer->request;
    assert_false(producer->is_replaced);
    assert_in_range(pair.epoch, 0, world->rig->step.limits.epoch_max);
    if (request->verb == WRITE) {
        append(world, producer);
    } else {
        learn(world, producer->transaction, request->verb == COMMIT);
        world->acknowledged_commits += request->verb == COMMIT;
        producer->transaction = 0;
        assert_true((request->is_v1 && request->verb != INIT) || pair.id != request->pair.id ||
                    pair.epoch > request->pair.epoch);
    }
    if (request->verb == INIT)
        producer->may_have_timed_out = false;
    if (request->pair.id < 0) {
        producer->may_be_replaced = false;
        rival->is_replaced = rival->request.pair.id >= 0;
    }
    request->pair = pair;
    request->verb = IDLE;
}

static void refuse(struct world *world, struct producer *producer, enum stele_err err)
{
    if (producer->may_be_replaced) {
        assert_true(err == STELE_PRODUCER_FENCED || err == STELE_INVALID_PRODUCER_ID_MAPPING);
        restart(world, producer);
        return;
    }
    assert_int_equal(err, STELE_PRODUCER_FENCED);
    assert_true(producer->may_have_timed_out && producer->request.verb != INIT);
    producer->request.verb = INIT;
}

static void run_producer(struct world *world, int index)
{
    struct txn_rig *rig = world->rig;
    struct producer *producer = &world->producers[index], *rival = &world->producers[(index + IDS) % PRODUCERS];
    if (producer->request.verb == IDLE)
        choose_request(world, producer);
    struct request request = producer->request;
    rival->may_be_replaced |= request.pair.id < 0;
    if (!request.is_v1 && request.pair.id >= 0)
        world->delayed[draw(world, DELAYED)] = request;
    enum stele_err err = send(rig, &request);
    if (err == STELE_CONCURRENT_TRANSACTIONS || err == STELE_COORDINATOR_LOAD_IN_PROGRESS || draw(world, 6) == 0)
        return; /* or the response is lost */
    rig_commit(rig, rig->step.wait_offset);
    if (err == STELE_OK)
        succeed(world, producer, rival, request.pair);
    else
        refuse(world, producer, err);
}

static void advance(struct world *world, int64_t ms)
{
    int timeouts = world->rig->timeouts;
    rig_advance(world->rig, ms);
    for (int i = 0; i < PRODUCERS; i++)
        world->producers[i].may_have_timed_out |= world->rig->timeouts > timeouts;
}

static void run_step(struct world *world)
{
    struct txn_rig *rig = world->rig;
    int roll = draw(world, 100);
    rig->step.has_spare = draw(world, 4) != 0;
    rig->step.is_wall_trusted = draw(world, 8) != 0;
    if (roll < 55) {
        run_producer(world, draw(world, roll < 5 ? PRODUCERS : IDS));
    } else if (roll < 62) {
        struct request request = world->delayed[draw(world, DELAYED)];
        if (request.verb != IDLE)
            (void)send(rig, &request);
    } else if (roll < 82) {
        write_markers(world, roll < 66);
    } else if (roll < 89) {
        rig_commit(rig, rig->end_offset);
    } else if (roll < 95) {
        advance(world, draw(world, RIG_TIMEOUT_MS));
    } else {
        fail_over(world);
    }
    rig_check_replay(rig);
    rig_compact(rig);
}

static void finish(struct world *world)
{
    advance(world, RIG_TIMEOUT_MS);
    rig_commit(world->rig, world->rig->end_offset);
    while (world->rig->decision_count > 0)
        write_markers(world, false);
    assert_int_equal(stele_transactions_count(world->rig->txns).open, 0);
    for (int i = 0; i < IDS * PARTITIONS; i++)
        assert_int_equal(world->writes[i % IDS][i / IDS].transaction, 0);
}

void test_txn_model(void **state)
{
    (void)state;
    int commits = 0, timeouts = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.rig = rig_new()};
        stele_prng_init(&world.prng, seed, 0);
        world.rig->step.limits.epoch_max = seed % 2 == 0 ? 3 : INT16_MAX - 1;
        for (int i = 0; i < PRODUCERS; i++)
            restart(&world, &world.producers[i]);
        for (int i = 0; i < STEPS; i++)
            run_step(&world);
        finish(&world);
        commits += world.acknowledged_commits;
        timeouts += world.rig->timeouts;
        rig_free(world.rig);
    }
    assert_true(commits > 5 * SEEDS && timeouts > SEEDS);
}
