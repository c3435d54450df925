/* The leader's side of transactions, with the test as their coordinator. */
#include "node/core/txn_admission.h"
#include "node/node_struct.h"
#include "node/observe/observe.h"
#include "node/partition/partition_struct.h"
#include "node/test/node_world_kafka.h"

#include <stdlib.h>
#include <string.h>

enum { ADMISSIONS_MAX = 256, PID = 7, OTHER_PID = 8, OTHER_NODE = 99, LOG_MAX = 1024, TIMEOUT_MS = 500 };

static struct {
    struct node_world *world;
    struct stele_uuid topic_id;
    struct node_conn *conn, *other;
    struct stele_txn_admission *asked[ADMISSIONS_MAX]; /* not answered yet, oldest first */
    int asked_count;
} the;

static void take_admission(struct stele_txn_admission *admission)
{
    assert_true(the.asked_count < ADMISSIONS_MAX);
    the.asked[the.asked_count++] = admission;
}

static struct stele_shard *shard(void)
{
    return stele_shard_of(&the.world->node->context, &the.topic_id, 0);
}

static struct stele_partition *partition(void)
{
    return stele_partition_find(shard(), &(struct stele_partition_key){.topic_id = the.topic_id});
}

static void run(void)
{
    node_world_run(the.world);
    if (partition() != NULL)
        stele_partition_check(partition());
}

static void start(void)
{
    node_world_start(the.world);
    the.world->node->context.admit_transaction = take_admission;
    the.asked_count = 0;
    the.conn = node_world_greet(the.world, 1);
    the.other = node_world_greet(the.world, 2);
}

static void begin_with(uint64_t seed, const char *setting, const char *value)
{
    the.world = node_world_new(seed, 2);
    node_world_set(the.world, "log.dirs", "a");
    node_world_set(the.world, setting, value);
    start();
    assert_ok(node_conn_create_topic(the.conn, "t", 1, &the.topic_id));
}

/* Validation builds a new batch, which every way out must free. */
static void begin(uint64_t seed)
{
    begin_with(seed, "compression.type", "lz4");
}

/* Producing. */

struct batch {
    int64_t pid;
    int16_t epoch;
    int32_t sequence;
    bool is_v1, is_plain, has_no_id, has_key;
    int acks;     /* 0: all; 2: none */
    size_t bytes; /* of its one record */
    int64_t tag;  /* added to its timestamp */
};

static void put(struct node_conn *conn, struct batch in)
{
    static char value[4000];
    const struct stele_batch_options options = {.attributes = in.is_plain ? 0 : STELE_BATCH_TRANSACTIONAL,
                                                .partition_leader_epoch = -1,
                                                .producer_id = in.pid,
                                                .producer_epoch = in.epoch,
                                                .base_sequence = in.sequence};
    const struct stele_record_in record = {.timestamp = the.world->wall_ms + in.tag,
                                           .key = in.has_key ? "k" : NULL,
                                           .key_bytes = in.has_key,
                                           .value = value,
                                           .value_bytes = (int32_t)in.bytes};
    struct stele_batch_builder *builder = stele_batch_builder_new(&the.world->own.mem, &options);
    struct stele_buf *batch = NULL;
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    const struct stele_produce_partition part = {.topic_id = the.topic_id, .records_bytes = (uint32_t)batch->count};
    struct stele_request request = {.header.api = STELE_API_PRODUCE,
                                    .body.produce = {.acks = in.acks == 0 ? -1 : in.acks % 2,
                                                     .timeout_ms = TIMEOUT_MS,
                                                     .transactional_id = in.has_no_id ? NULL : "id",
                                                     .is_txn_v1 = in.is_v1,
                                                     .partitions = &part,
                                                     .partition_count = 1}};
    (void)node_conn_send(conn, &request, batch->bytes, batch->count);
    stele_buf_unref(batch);
    run();
}

static struct stele_produce_result result_of(struct node_conn *conn)
{
    struct node_answer answer;
    node_conn_take(conn, &answer);
    assert_int_equal(answer.response.header.api, STELE_API_PRODUCE);
    return answer.response.body.produce.results[0];
}

static bool is_silent(struct node_conn *conn)
{
    struct node_answer answer;
    run();
    return !node_conn_poll(conn, &answer);
}

static void answer_at(int index, enum stele_err err, struct stele_txn_ticket ticket)
{
    assert_true(index < the.asked_count);
    struct stele_txn_admission *admission = the.asked[index];
    for (the.asked_count--; index < the.asked_count; index++)
        the.asked[index] = the.asked[index + 1];
    if (err != STELE_OK)
        (void)stele_error_set(&admission->error, err, "the coordinator refuses");
    admission->ticket = ticket;
    const int before = the.world->poster;
    the.world->poster = admission->shard->index;
    admission->done(admission);
    the.world->poster = before;
    run();
}

static void admit(int32_t coordinator_epoch, int64_t offset)
{
    answer_at(0, STELE_OK, (struct stele_txn_ticket){coordinator_epoch, offset});
}

static void refuse(enum stele_err err)
{
    answer_at(0, err, (struct stele_txn_ticket){0, 0});
}

/* Returns the offset of the first batch. */
static int64_t open_txn(struct batch batch, int64_t ticket_offset)
{
    put(the.conn, batch);
    admit(1, ticket_offset);
    const struct stele_produce_result result = result_of(the.conn);
    assert_ok(result.err);
    return result.base_offset;
}

/* Markers. */

struct marking {
    struct stele_marker_op op;
    bool is_done;
};

static void marked(struct stele_op *op)
{
    struct marking *marking = STELE_CONTAINER_OF(op, struct marking, op.produce.op);
    stele_mem_free(op->home->env->mem, marking->op.produce.message);
    marking->is_done = true;
}

static void submit(struct marking *marking, void (*how)(struct stele_op *op))
{
    marking->op.produce.op = (struct stele_op){.home = &the.world->node->context.shards[1],
                                               .topic_id = the.topic_id,
                                               .leader_epoch = -1,
                                               .run = how,
                                               .done = marked};
    const int before = the.world->poster;
    the.world->poster = 1;
    stele_op_submit(&marking->op.produce.op);
    the.world->poster = before;
    run();
}

static void send_marker(struct marking *marking, struct stele_txn_marker marker)
{
    *marking = (struct marking){.op = {.produce.timeout_ms = TIMEOUT_MS, .marker = marker}};
    submit(marking, stele_partition_mark);
}

static enum stele_err mark(struct stele_txn_marker marker)
{
    struct marking marking;
    send_marker(&marking, marker);
    assert_true(marking.is_done);
    return marking.op.produce.op.err;
}

static struct stele_txn_marker commit_of(int64_t pid, int16_t epoch, int64_t ticket_offset)
{
    return (struct stele_txn_marker){
        .producer_id = pid, .producer_epoch = epoch, .is_commit = true, .ticket = {1, ticket_offset}};
}

static struct stele_txn_marker abort_of(int64_t pid, int16_t epoch, int64_t ticket_offset)
{
    return (struct stele_txn_marker){.producer_id = pid, .producer_epoch = epoch, .ticket = {1, ticket_offset}};
}

/* Roles and reading. */

/* Gives the partition a second replica that never fetches. */
static void set_state(bool leads, int32_t epoch_step, bool is_other_in_isr)
{
    const int32_t self = the.world->node->context.node_id;
    struct stele_partition_state state = partition()->replica.state;
    state.leader_id = leads ? self : OTHER_NODE;
    state.leader_epoch += epoch_step;
    state.partition_epoch++;
    state.replicas = (struct stele_node_set){.count = 2, .ids = {self, OTHER_NODE}};
    state.isr = state.replicas;
    state.isr.count = is_other_in_isr ? 2 : 1;
    const int before = the.world->poster;
    the.world->poster = STELE_SHARD_CONTROL;
    stele_partition_send_state(partition(), &state, NULL);
    the.world->poster = before;
    run();
}

static void assert_log(int64_t last_stable_offset, int64_t end_offset)
{
    assert_int_equal(stele_log_last_stable_offset(partition()->log), last_stable_offset);
    assert_int_equal(stele_log_end_offset(partition()->log), end_offset);
}

static void send_fetch(int64_t offset, int32_t min_bytes, int32_t max_bytes)
{
    struct stele_fetch_partition part = node_fetch_at(&the.topic_id, 0, offset);
    part.max_bytes = max_bytes;
    node_conn_send_fetch(the.other, &(struct stele_fetch_request){.max_wait_ms = 10000,
                                                                  .min_bytes = min_bytes,
                                                                  .max_bytes = 1 << 20,
                                                                  .isolation = STELE_READ_COMMITTED,
                                                                  .rack = "r",
                                                                  .partitions = &part,
                                                                  .partition_count = 1});
}

struct fetched {
    struct stele_fetch_result result;
    struct stele_batch_header batches[LOG_MAX];
    int count;
};

/* Valid until the next call. */
static const struct fetched *take_fetch(void)
{
    static struct fetched fetched;
    struct node_answer answer;
    node_conn_take(the.other, &answer);
    fetched.result = answer.response.body.fetch.results[0];
    fetched.count = 0;
    assert_ok(fetched.result.err);
    for (size_t at = 0; answer.records_bytes - at >= STELE_BATCH_HEADER_BYTES;) {
        const size_t bytes = (size_t)stele_batch_size(answer.records + at);
        if (bytes > answer.records_bytes - at)
            break;
        assert_ok(stele_batch_check(answer.records + at, bytes, &fetched.batches[fetched.count++]));
        at += bytes;
    }
    return &fetched;
}

static const struct fetched *fetch(int64_t offset, int32_t max_bytes)
{
    send_fetch(offset, 0, max_bytes);
    return take_fetch();
}

/* Admission. */

static void test_order(void **state)
{
    (void)state;
    begin(1);
    for (int32_t i = 0; i < 3; i++)
        put(the.conn, (struct batch){.pid = PID, .sequence = i, .is_v1 = true});
    assert_int_equal(the.asked_count, 1);
    assert_string_equal(the.asked[0]->transactional_id, "id");
    assert_true(the.asked[0]->is_txn_v1 && the.asked[0]->producer_id == PID);
    put(the.other, (struct batch){.pid = OTHER_PID, .is_plain = true}); /* its id is ignored */
    assert_int_equal(result_of(the.other).base_offset, 0);
    assert_true(is_silent(the.conn));
    admit(1, 10);
    for (int64_t i = 1; i <= 3; i++)
        assert_int_equal(result_of(the.conn).base_offset, i);
    put(the.conn, (struct batch){.pid = PID, .sequence = 3, .is_v1 = true});
    assert_int_equal(result_of(the.conn).base_offset, 4);
    put(the.conn, (struct batch){.pid = PID, .sequence = 4, .is_plain = true});
    assert_int_equal(result_of(the.conn).err, STELE_INVALID_TXN_STATE);
    assert_log(1, 5);

    assert_ok(mark(commit_of(PID, 0, 11)));
    put(the.conn, (struct batch){.pid = PID, .sequence = 3, .is_v1 = true}); /* a duplicate */
    assert_int_equal(result_of(the.conn).base_offset, 4);
    assert_ok(mark(abort_of(PID, 1, 12)));
    put(the.conn, (struct batch){.pid = PID, .sequence = 4, .is_v1 = true});
    assert_int_equal(result_of(the.conn).err, STELE_INVALID_PRODUCER_EPOCH);
    assert_int_equal(the.asked_count, 0);
    assert_log(7, 7);
    assert_null(partition()->txns.slots);
    node_world_free(the.world);
}

static enum stele_err repeat_batch(int32_t sequence)
{
    put(the.conn, (struct batch){.pid = PID, .sequence = sequence, .is_v1 = true});
    if (the.asked_count > 0)
        admit(1, 20);
    return result_of(the.conn).err;
}

/* The batches got no response, so the client uses their sequence numbers again in its next transaction. */
static void test_an_aborted_batch_is_no_duplicate(void **state)
{
    (void)state;
    begin(1);
    open_txn((struct batch){.pid = PID, .is_v1 = true}, 10);
    assert_ok(mark(commit_of(PID, 0, 11)));
    open_txn((struct batch){.pid = PID, .sequence = 1, .is_v1 = true}, 12);
    assert_ok(repeat_batch(2));
    assert_ok(repeat_batch(1));
    assert_ok(mark(abort_of(PID, 0, 13)));
    assert_int_equal(repeat_batch(1), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_int_equal(repeat_batch(2), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_log(5, 5);

    assert_ok(node_world_stop(the.world));
    start();
    assert_int_equal(repeat_batch(1), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER); /* only a search finds it */
    assert_int_equal(repeat_batch(2), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    open_txn((struct batch){.pid = PID, .sequence = 3, .is_v1 = true}, 20);
    assert_int_equal(repeat_batch(2), STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    assert_ok(repeat_batch(3));
    assert_log(5, 6);
    node_world_free(the.world);
}

static void test_refusals(void **state)
{
    (void)state;
    begin(2);
    put(the.conn, (struct batch){.pid = PID, .has_no_id = true});
    assert_int_equal(result_of(the.conn).err, STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    put(the.conn, (struct batch){.pid = PID, .epoch = -1});
    assert_int_equal(result_of(the.conn).err, STELE_INVALID_RECORD);
    put(the.other, (struct batch){.pid = PID, .acks = 2});
    assert_true(the.other->is_closed);
    put(the.conn, (struct batch){.pid = PID, .sequence = 5});
    admit(1, 1);
    assert_int_equal(result_of(the.conn).err, STELE_OUT_OF_ORDER_SEQUENCE_NUMBER);

    /* Neither a batch that waits behind a refused one nor one that is still on its way overtakes it. */
    for (int32_t i = 0; i < 2; i++)
        put(the.conn, (struct batch){.pid = PID, .sequence = i, .is_v1 = true});
    refuse(STELE_NOT_ENOUGH_REPLICAS);
    put(the.conn, (struct batch){.pid = PID, .sequence = 2, .is_v1 = true});
    assert_string_equal(result_of(the.conn).message, "the coordinator refuses");
    for (int i = 0; i < 2; i++)
        assert_int_equal(result_of(the.conn).err, STELE_NOT_ENOUGH_REPLICAS);
    assert_log(0, 0);
    assert_null(partition()->txns.slots);
    assert_int_equal(open_txn((struct batch){.pid = PID, .is_v1 = true}, 2), 0);
    /* In the first protocol, a producer that was evicted goes on with its sequence. */
    assert_int_equal(open_txn((struct batch){.pid = OTHER_PID, .sequence = 5, .is_v1 = true}, 3), 1);

    set_state(true, 0, true);
    put(the.conn, (struct batch){.pid = PID, .sequence = 1, .is_v1 = true, .acks = 1});
    assert_true(is_silent(the.conn)); /* as with acks=all */
    set_state(true, 0, false);
    assert_ok(result_of(the.conn).err);
    shard()->node->admit_transaction = NULL;
    put(the.conn, (struct batch){.pid = 9});
    assert_int_equal(result_of(the.conn).err, STELE_UNSUPPORTED_VERSION);
    node_world_free(the.world);
}

/* The abort overtakes the coordinator's response. The batch must not open a transaction that nobody will end. */
static void test_late_admission(void **state)
{
    (void)state;
    begin(3);
    assert_ok(mark(abort_of(PID, 0, 5)));
    put(the.conn, (struct batch){.pid = PID, .is_v1 = true});
    assert_ok(mark(abort_of(PID, 0, 11))); /* appends nothing, but counts */
    admit(1, 12);                          /* the next transaction has the partition too */
    assert_int_equal(result_of(the.conn).err, STELE_NOT_ENOUGH_REPLICAS);

    put(the.conn, (struct batch){.pid = PID, .is_v1 = true});
    set_state(true, 2, false);
    admit(1, 12);
    assert_int_equal(the.asked_count, 0);
    assert_int_equal(result_of(the.conn).err, STELE_NOT_ENOUGH_REPLICAS);

    /* In the second protocol, the leader asks again. */
    put(the.conn, (struct batch){.pid = PID});
    assert_ok(mark(abort_of(PID, 0, 11)));
    admit(1, 10);
    refuse(STELE_TRANSACTION_ABORTABLE);
    assert_int_equal(result_of(the.conn).err, STELE_TRANSACTION_ABORTABLE);

    put(the.conn, (struct batch){.pid = PID});
    for (int i = 0; i < 3; i++)
        admit(0, 100); /* a deposed coordinator */
    assert_int_equal(result_of(the.conn).err, STELE_NOT_ENOUGH_REPLICAS);

    put(the.conn, (struct batch){.pid = PID});
    set_state(true, 2, false); /* another leader may have had the marker */
    admit(1, 12);
    assert_log(1, 1);
    assert_ok(mark(abort_of(PID, 0, 11))); /* a copy, which is below the admission */
    admit(1, 12);
    assert_int_equal(result_of(the.conn).base_offset, 1);
    node_world_free(the.world);
}

static void test_late_marker(void **state)
{
    struct stele_txn_marker raised = commit_of(OTHER_PID, 1, 21);
    (void)state;
    begin(4);
    open_txn((struct batch){.pid = PID, .is_v1 = true}, 10);
    for (int i = 0; i < 2; i++)
        assert_ok(mark(commit_of(PID, 0, 11)));
    assert_log(2, 2);
    open_txn((struct batch){.pid = PID, .sequence = 1, .is_v1 = true}, 12);
    assert_ok(mark(commit_of(PID, 0, 11)));
    assert_log(2, 3);
    struct stele_txn_marker resent = abort_of(PID, 0, 3);
    resent.ticket.coordinator_epoch = 2;
    assert_ok(mark(resent));
    assert_int_equal(mark(abort_of(PID, 0, 13)), STELE_TRANSACTION_COORDINATOR_FENCED);
    assert_log(4, 4);

    /* With a raised epoch, a retry is accepted, and a late copy is known also without a ticket. */
    raised.is_epoch_raised = true;
    open_txn((struct batch){.pid = OTHER_PID}, 20);
    for (int i = 0; i < 2; i++)
        assert_ok(mark(raised));
    assert_int_equal(open_txn((struct batch){.pid = OTHER_PID, .epoch = 1}, 22), 6);
    assert_ok(node_world_stop(the.world));
    start();
    assert_ok(mark(raised));
    assert_int_equal(mark(abort_of(OTHER_PID, 0, 19)), STELE_INVALID_PRODUCER_EPOCH);
    assert_log(6, 7);
    node_world_free(the.world);
}

/* The marker of an earlier transaction was lost. A later commit must not cover its records. */
static void test_hanging(void **state)
{
    (void)state;
    begin(5);
    open_txn((struct batch){.pid = PID}, 1);
    assert_int_equal(open_txn((struct batch){.pid = PID, .epoch = 1}, 3), 2);
    assert_log(2, 3);
    assert_ok(mark(commit_of(PID, 3, 6)));
    const struct fetched *all = fetch(0, 1 << 20);
    assert_int_equal(all->count, 5);
    assert_int_equal(all->result.aborted_count, 2);
    assert_int_equal(all->result.aborted[1].first_offset, 2);
    assert_int_equal(the.world->traces[STELE_TRACE_TXN_HANGING_ABORTED], 2);
    assert_int_equal(shard()->env->metrics->txn_hanging_aborts, 2);

    struct stele_txn_marker forced = {
        .producer_id = PID, .producer_epoch = 3, .ticket = {1000, 0}, .is_forced = true, .txn_first_offset = 4};
    assert_int_equal(mark(forced), STELE_INVALID_TXN_STATE);
    assert_int_equal(open_txn((struct batch){.pid = PID, .epoch = 3}, 7), 5);
    assert_int_equal(mark(forced), STELE_INVALID_TXN_STATE);
    forced.txn_first_offset = 5;
    forced.producer_epoch = 4;
    assert_int_equal(mark(forced), STELE_INVALID_PRODUCER_EPOCH);
    forced.producer_epoch = 3;
    assert_ok(mark(forced));
    assert_log(7, 7);
    assert_ok(mark(abort_of(PID, 4, 8))); /* the operator's coordinator epoch has fenced nobody */
    node_world_free(the.world);
}

enum interruption { FOLLOW, TRUNCATE, DELETE, HANG_UP, STOP, CRASH, INTERRUPTIONS };

static void cut_done(struct stele_op *op)
{
    assert_ok(op->err);
}

static void interrupt(enum interruption how)
{
    struct stele_request remove = {.header.api = STELE_API_DELETE_TOPIC, .body.delete_topic = {.name = "t"}};
    struct stele_truncate_op cut = {.op = {.home = shard(),
                                           .topic_id = the.topic_id,
                                           .leader_epoch = -1,
                                           .run = stele_partition_truncate,
                                           .done = cut_done}};
    const int before = the.world->poster;
    if (how == FOLLOW) {
        set_state(false, 1, true);
    } else if (how == TRUNCATE) {
        stele_op_submit(&cut.op);
    } else if (how == DELETE) {
        (void)node_conn_send(the.other, &remove, NULL, 0);
    } else if (how == HANG_UP) {
        node_conn_drop(the.conn);
    } else if (how == STOP) {
        the.world->poster = STELE_SHARD_CONTROL;
        stele_node_stop(the.world->node);
    }
    the.world->poster = before;
    run();
}

/* The world fails the test if memory is left. */
static void test_interrupted(void **state)
{
    (void)state;
    for (enum interruption how = 0; how < INTERRUPTIONS; how++) {
        begin(6 + how);
        open_txn((struct batch){.pid = OTHER_PID}, 1);
        for (int32_t i = 0; i < 2; i++)
            put(the.conn, (struct batch){.pid = PID, .sequence = i});
        interrupt(how);
        if (how != CRASH)
            admit(1, 2);
        for (int i = 0; i < 2 && how <= DELETE; i++)
            assert_int_equal(result_of(the.conn).err, how == FOLLOW   ? STELE_NOT_LEADER_OR_FOLLOWER
                                                      : how == DELETE ? STELE_UNKNOWN_TOPIC_ID
                                                                      : STELE_OK);
        if (how == FOLLOW)
            assert_null(partition()->txns.slots);
        if (how == STOP) {
            node_world_pass(the.world, 100);
            assert_true(the.world->is_stopped);
        }
        node_world_free(the.world);
    }
}

/* Whichever allocation fails, the batch is refused or opens a transaction that its marker ends. */
static void test_no_memory(void **state)
{
    int refused = 0;
    (void)state;
    for (int64_t at = 0; at < 16; at++) {
        begin(15);
        open_txn((struct batch){.pid = PID}, 1);
        assert_ok(mark(commit_of(PID, 1, 2)));
        stele_test_mem_fail(&the.world->mem, at + 1, false);
        put(the.conn, (struct batch){.pid = PID, .epoch = 1});
        if (the.asked_count > 0)
            admit(1, 3);
        stele_test_mem_fail(&the.world->mem, 0, false);
        const bool is_open = stele_log_end_offset(partition()->log) > 2;
        assert_int_equal(partition()->txns.slots != NULL, is_open);
        refused += !is_open;
        assert_ok(mark(abort_of(PID, 2, 4)));
        assert_log(3 + is_open, 3 + is_open);
        node_world_free(the.world);
    }
    assert_in_range(refused, 4, 15);
}

static void test_marker_waits(void **state)
{
    struct marking marking;
    (void)state;
    begin_with(20, "min.insync.replicas", "2");
    open_txn((struct batch){.pid = PID}, 1);
    set_state(true, 0, false); /* below min.insync.replicas */
    for (int i = 0; i < 3; i++) {
        send_marker(&marking, commit_of(PID, 1, 2));
        assert_false(marking.is_done);
        node_world_pass(the.world, TIMEOUT_MS + 10);
        assert_int_equal(marking.op.produce.op.err, STELE_REQUEST_TIMED_OUT);
        assert_log(0, 2);
    }
    send_marker(&marking, commit_of(PID, 1, 2));
    set_state(false, 1, true);
    assert_int_equal(marking.op.produce.op.err, STELE_NOT_LEADER_OR_FOLLOWER);
    node_world_free(the.world);
}

static void test_disk_reserve(void **state)
{
    struct marking internal = {.op.produce = {.acks = -1, .is_internal = true, .count = STELE_MARKER_BYTES}};
    (void)state;
    begin_with(21, "log.dir.reserve.bytes", "500000");
    open_txn((struct batch){.pid = PID}, 1);
    open_txn((struct batch){.pid = OTHER_PID}, 2);
    sim_disk_set_quota(the.world->disk, sim_disk_used_bytes(the.world->disk) + 400000);
    node_world_pass(the.world, 2000);
    put(the.conn, (struct batch){.pid = PID, .sequence = 1});
    assert_int_equal(result_of(the.conn).err, STELE_KAFKA_STORAGE_ERROR);
    assert_ok(mark(abort_of(PID, 1, 3)));
    internal.op.produce.bytes = internal.op.bytes;
    stele_marker_encode(internal.op.bytes, OTHER_PID, 1, &(struct stele_control){STELE_CONTROL_COMMIT, 1}, 0);
    submit(&internal, stele_partition_produce);
    assert_true(internal.is_done);
    assert_log(4, 4);
    node_world_free(the.world);
}

/* A model of a producer and its coordinator. Each batch has the number of its transaction in its timestamp. */

enum { STEPS = 300 };

struct model {
    bool is_v1, is_added, is_ending, has_failed;
    int16_t epoch;
    int32_t sequence;
    int64_t offset; /* of the coordinator's log */
    int in_flight, txn;
    struct stele_txn_marker markers[STEPS]; /* of each transaction */
    bool has_verdict, is_admitted;          /* the response to the oldest admission, on its way */
    int64_t verdict_offset;
    int stale; /* responses that are due for earlier transactions */
};

static void model_produce(struct model *model)
{
    model->offset += model->is_v1 && !model->is_added;
    model->is_added = model->is_added || model->is_v1;
    model->in_flight++;
    put(the.conn, (struct batch){.pid = PID,
                                 .epoch = model->epoch,
                                 .sequence = model->sequence++,
                                 .is_v1 = model->is_v1,
                                 .tag = model->txn});
}

static void model_admit(struct model *model)
{
    if (model->has_verdict) {
        answer_at(0, model->is_admitted ? STELE_OK : STELE_TRANSACTION_ABORTABLE,
                  (struct stele_txn_ticket){1, model->verdict_offset});
    } else {
        model->is_admitted =
            !model->is_ending && the.asked[0]->producer_epoch == model->epoch && (model->is_added || !model->is_v1);
        model->offset += model->is_admitted && !model->is_added;
        model->is_added = model->is_added || model->is_admitted;
        model->verdict_offset = model->offset;
    }
    model->has_verdict = !model->has_verdict;
}

static void model_end(struct model *model, bool wants_commit)
{
    struct stele_txn_marker *marker = &model->markers[model->txn];
    if (!model->is_ending) {
        *marker = abort_of(PID, (int16_t)(model->epoch + !model->is_v1), ++model->offset);
        marker->is_commit = wants_commit && model->in_flight == 0 && !model->has_failed;
        marker->is_epoch_raised = !model->is_v1;
        model->is_ending = true;
        return;
    }
    assert_ok(mark(*marker));
    if (!model->is_v1 || model->in_flight > 0 || model->has_failed) {
        model->epoch++;
        model->sequence = 0;
    }
    model->stale += model->in_flight;
    model->in_flight = 0;
    model->is_ending = model->is_added = model->has_failed = false;
    model->txn++;
}

static void model_step(struct model *model)
{
    struct node_answer answer;
    const uint64_t drawn = stele_prng_below(&the.world->prng, 10);
    if (drawn < 2 && !model->is_ending && model->in_flight + model->stale < 4)
        model_produce(model);
    else if (drawn < 6 && the.asked_count > 0)
        model_admit(model);
    else if (drawn >= 8 && model->is_added)
        model_end(model, stele_prng_below(&the.world->prng, 3) > 0);
    else if (model->txn > 0)
        (void)mark(model->markers[model->txn - 1 - (model->txn > 1 && drawn % 2 == 0)]);
    while (node_conn_poll(the.conn, &answer)) {
        model->has_failed =
            model->has_failed || (model->stale == 0 && answer.response.body.produce.results[0].err != 0);
        --*(model->stale > 0 ? &model->stale : &model->in_flight);
    }
}

/* As a client filters: an entry of the list holds until its producer's next marker. */
static bool is_aborted(const struct fetched *fetched, int index)
{
    const struct stele_batch_header *batch = &fetched->batches[index];
    int64_t after = -1;
    for (int i = 0; i < index; i++) {
        if (fetched->batches[i].producer_id == batch->producer_id &&
            (fetched->batches[i].attributes & STELE_BATCH_CONTROL) != 0)
            after = fetched->batches[i].base_offset;
    }
    for (size_t i = 0; i < fetched->result.aborted_count; i++) {
        const struct stele_aborted_transaction *aborted = &fetched->result.aborted[i];
        if (aborted->producer_id == batch->producer_id && aborted->first_offset > after &&
            aborted->first_offset <= batch->base_offset)
            return true;
    }
    return false;
}

/* Whatever is delayed or repeated, every batch gets the outcome of its own transaction, with any fetch limit. */
static void test_delays(void **state)
{
    int seen[2] = {0, 0};
    (void)state;
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct model model = {.is_v1 = seed % 2 == 0};
        begin_with(seed, "log.segment.bytes", "1024");
        for (int i = 0; i < STEPS; i++)
            model_step(&model);
        while (the.asked_count > 0)
            model_admit(&model);
        while (model.is_added)
            model_end(&model, false);
        const int64_t end_offset = stele_log_end_offset(partition()->log);
        assert_log(end_offset, end_offset);
        assert_null(partition()->txns.slots);
        assert_int_equal(the.world->traces[STELE_TRACE_TXN_HANGING_ABORTED], 0);
        for (int64_t offset = 0; offset < end_offset;) {
            const struct fetched *some = fetch(offset, (int32_t)stele_prng_below(&the.world->prng, 300));
            assert_true(some->count > 0);
            for (int i = 0; i < some->count; i++, offset++) {
                if ((some->batches[i].attributes & STELE_BATCH_CONTROL) != 0)
                    continue;
                const bool is_commit = model.markers[some->batches[i].max_timestamp - the.world->wall_ms].is_commit;
                assert_int_equal(is_aborted(some, i), !is_commit);
                seen[is_commit]++;
            }
        }
        node_world_free(the.world);
    }
    assert_true(seen[0] > 10 && seen[1] > 10);
}

/* Readers. */

static void test_waking(void **state)
{
    (void)state;
    begin_with(30, "log.segment.bytes", "100000");
    open_txn((struct batch){.pid = PID, .bytes = 3000}, 1);
    send_fetch(0, 2000, 1 << 20);
    run();
    const struct stele_read_op *parked =
        STELE_CONTAINER_OF(partition()->waiters.reads.next, struct stele_read_op, op.link);
    const int64_t high_watermark = parked->high_watermark;
    put(the.conn, (struct batch){.pid = PID, .sequence = 1, .bytes = 3000});
    assert_ok(result_of(the.conn).err);
    assert_true(is_silent(the.other));
    /* It was not even read again. */
    assert_int_equal(parked->high_watermark, high_watermark);
    assert_ok(mark(commit_of(PID, 1, 2)));
    assert_int_equal(take_fetch()->count, 3);

    /* DeleteRecords moves the last stable offset too. */
    open_txn((struct batch){.pid = PID, .epoch = 1}, 3);
    open_txn((struct batch){.pid = OTHER_PID}, 4);
    send_fetch(3, 1, 1 << 20);
    assert_true(is_silent(the.other));
    const struct stele_delete_records_partition part = {
        .topic_id = the.topic_id, .current_leader_epoch = -1, .offset = 4};
    struct stele_request request = {.header.api = STELE_API_DELETE_RECORDS,
                                    .body.delete_records = {.partitions = &part, .partition_count = 1}};
    (void)node_conn_send(the.conn, &request, NULL, 0);
    assert_false(is_silent(the.other));
    node_world_free(the.world);
}

static void test_waking_a_kafka_session(void **state)
{
    enum { VERSION = 13 };
    union kafka_request request;
    union kafka_response response;
    (void)state;
    begin_with(33, "log.segment.bytes", "100000");
    struct node_conn *conn = node_world_connect(the.world, 1);
    open_txn((struct batch){.pid = PID, .bytes = 3000}, 1);
    stele_kafka_defaults(KAFKA_TYPE_FETCH_REQUEST, &request);
    request.fetch.isolation_level = 1;
    request.fetch.session_epoch = 0;
    struct kafka_fetch_request_partitions part;
    stele_kafka_defaults(KAFKA_TYPE_OF(&part), &part);
    part.partition_max_bytes = 1 << 20;
    request.fetch.topics = &(struct kafka_fetch_request_topics){
        .topic = "t", .topic_id = the.topic_id, .partitions = &part, .partitions_count = 1};
    request.fetch.topics_count = 1;
    request.fetch.session_id = node_kafka_call(conn, KAFKA_FETCH, VERSION, &request).fetch.session_id;
    assert_int_not_equal(request.fetch.session_id, 0);
    request.fetch.session_epoch = 1;
    request.fetch.topics_count = 0;
    request.fetch.min_bytes = 2000;
    request.fetch.max_wait_ms = 10000;
    node_kafka_send(conn, KAFKA_FETCH, VERSION, &request);
    put(the.conn, (struct batch){.pid = PID, .sequence = 1});
    assert_false(node_kafka_poll(conn, KAFKA_FETCH, VERSION, &response));
    assert_ok(mark(abort_of(PID, 1, 2)));
    assert_true(node_kafka_poll(conn, KAFKA_FETCH, VERSION, &response));
    assert_int_equal(response.fetch.responses->partitions->last_stable_offset, 3);
    assert_int_equal(response.fetch.responses->partitions->aborted_transactions_count, 1);
    node_world_free(the.world);
}

static void assert_bound(void)
{
    assert_int_equal(fetch(0, 1 << 20)->count, 1);
    for (int64_t offset = 1; offset <= 3; offset++) {
        const struct fetched *none = fetch(offset, 1 << 20);
        assert_int_equal(none->count, 0);
        assert_int_equal(none->result.last_stable_offset, 1);
    }
}

static void follow_to(int64_t high_watermark)
{
    stele_log_set_high_watermark(partition()->log, high_watermark);
    stele_partition__wake_reads(partition());
}

/* The last stable offset is exclusive on the leader and on a follower, where only its move wakes a fetch. */
static void test_bound(void **state)
{
    struct marking marking;
    (void)state;
    begin(31);
    put(the.conn, (struct batch){.pid = OTHER_PID, .is_plain = true});
    assert_ok(result_of(the.conn).err);
    open_txn((struct batch){.pid = PID}, 1);
    put(the.conn, (struct batch){.pid = OTHER_PID, .sequence = 1, .is_plain = true});
    assert_ok(result_of(the.conn).err);
    assert_bound();
    set_state(true, 0, true);
    put(the.conn, (struct batch){.pid = PID, .sequence = 1});
    send_marker(&marking, abort_of(PID, 1, 2));
    assert_bound(); /* the marker is not committed */
    set_state(false, 1, true);
    assert_bound();
    send_fetch(1, 1, 1 << 20);
    run();
    follow_to(4);
    assert_false(stele_list_is_empty(&partition()->waiters.reads));
    follow_to(5);
    const struct fetched *rest = take_fetch();
    assert_int_equal(rest->count, 4);
    assert_true(is_aborted(rest, 0) && !is_aborted(rest, 1) && is_aborted(rest, 2));
    node_world_free(the.world);
}

static struct stele_list_offsets_result list_committed(int64_t timestamp)
{
    struct node_answer answer;
    const struct stele_list_offsets_partition part = {
        .topic_id = the.topic_id, .current_leader_epoch = -1, .timestamp = timestamp};
    struct stele_request request = {
        .header.api = STELE_API_LIST_OFFSETS,
        .body.list_offsets = {.isolation = STELE_READ_COMMITTED, .partitions = &part, .partition_count = 1}};
    (void)node_conn_send(the.other, &request, NULL, 0);
    node_conn_take(the.other, &answer);
    return answer.response.body.list_offsets.results[0];
}

/* The previous leader may have committed a marker that is above the new leader's high watermark. */
static void test_election(void **state)
{
    struct marking marking;
    (void)state;
    begin(32);
    open_txn((struct batch){.pid = PID}, 1);
    assert_int_equal(list_committed(STELE_TIME_LATEST).offset, 0);
    assert_int_equal(list_committed(0).offset, -1);
    set_state(true, 0, true);
    send_marker(&marking, commit_of(PID, 1, 2));
    set_state(false, 1, true);
    set_state(true, 1, true);
    assert_int_equal(list_committed(STELE_TIME_LATEST).err, STELE_OFFSET_NOT_AVAILABLE);
    assert_int_equal(list_committed(0).err, STELE_OFFSET_NOT_AVAILABLE);
    set_state(true, 0, false);
    assert_int_equal(list_committed(STELE_TIME_LATEST).offset, 2);
    assert_int_equal(list_committed(0).offset, 0);
    node_world_free(the.world);
}

/* Operators. */

static struct stele_replica_health health(void)
{
    struct node_answer answer;
    (void)node_conn_send(the.other, &(struct stele_request){.header.api = STELE_API_REPLICA_HEALTH}, NULL, 0);
    node_conn_take(the.other, &answer);
    assert_int_equal(answer.response.body.replica_health.replica_count, 1);
    return answer.response.body.replica_health.replicas[0];
}

static void observed(struct stele_observation *observation)
{
    assert_ok(observation->err);
}

static void take_sample(void *arg, const struct stele_sample *sample)
{
    if (strcmp(sample->name, "stele_transaction_blocking_seconds") != 0)
        return;
    assert_string_equal(sample->label_value, "t-0");
    *(int64_t *)arg = sample->value / 1000;
}

/* -1: the metric has no value. */
static int64_t blocked_metric_ms(void)
{
    int64_t blocked_ms = -1;
    struct stele_observation observation = {
        .home = &the.world->node->context.shards[1], .active = &the.world->node->control.active, .done = observed};
    stele_observe(&observation);
    run();
    stele_samples(&observation, take_sample, &blocked_ms);
    stele_observation_deinit(&observation);
    return blocked_ms;
}

static void test_blocker(void **state)
{
    (void)state;
    begin(40);
    assert_int_equal(health().blocker_count, 0);
    assert_int_equal(blocked_metric_ms(), -1);
    open_txn((struct batch){.pid = OTHER_PID, .tag = -1000000}, 1); /* the leader's own clock counts */
    node_world_pass(the.world, 300);
    open_txn((struct batch){.pid = PID}, 2);
    node_world_pass(the.world, 200);
    assert_int_equal(health().blockers[0].producer_id, OTHER_PID);
    assert_int_equal(health().blocked_ms, 500);
    assert_int_equal(blocked_metric_ms(), 500);
    assert_ok(mark(abort_of(OTHER_PID, 1, 3)));
    assert_int_equal(health().blockers[0].txn_first_offset, 1);
    assert_int_equal(health().blocked_ms, 200);
    assert_ok(node_world_stop(the.world));
    start();
    put(the.conn, (struct batch){.pid = PID, .sequence = 1});
    assert_true(health().blocked_ms >= 200);
    set_state(false, 1, true);
    assert_int_equal(health().blocker_count, 0);
    node_world_free(the.world);
}

static struct stele_describe_producers_response describe(const struct stele_txn_partition *parts, size_t count,
                                                         bool only_open)
{
    struct node_answer answer;
    struct stele_request request = {
        .header.api = STELE_API_DESCRIBE_PRODUCERS,
        .body.describe_producers = {.partitions = parts, .partition_count = count, .only_open = only_open}};
    (void)node_conn_send(the.other, &request, NULL, 0);
    node_conn_take(the.other, &answer);
    assert_int_equal(answer.response.body.describe_producers.result_count, count);
    return answer.response.body.describe_producers;
}

static void test_describe_producers(void **state)
{
    (void)state;
    begin(41);
    const struct stele_txn_partition parts[] = {{the.topic_id, 5}, {the.topic_id, 0}};
    open_txn((struct batch){.pid = OTHER_PID, .epoch = 3}, 1);
    put(the.conn, (struct batch){.pid = PID, .sequence = 4, .is_plain = true});
    const struct stele_partition_producers *results = describe(parts, 2, false).results;
    assert_int_equal(results[0].err, STELE_UNKNOWN_TOPIC_ID);
    assert_int_equal(results[1].producer_count, 2);
    assert_int_equal(results[1].producers[0].last_sequence, 4);
    assert_int_equal(results[1].producers[0].txn_first_offset, -1);
    assert_int_equal(results[1].producers[1].producer_epoch, 3);
    assert_int_equal(results[1].producers[1].txn_first_offset, 0);
    assert_int_equal(describe(parts, 2, true).results[1].producer_count, 1);

    struct stele_producers_op one = {.op = {.home = shard(),
                                            .topic_id = the.topic_id,
                                            .leader_epoch = -1,
                                            .run = stele_partition_producers,
                                            .done = cut_done},
                                     .max_count = 1,
                                     .arena = &the.world->arena};
    stele_op_submit(&one.op);
    assert_int_equal(one.count, 1);
    assert_int_equal(one.producers[0].producer_id, OTHER_PID);
    set_state(false, 1, true);
    assert_int_equal(describe(parts, 2, true).results[1].err, STELE_NOT_LEADER_OR_FOLLOWER);
    node_world_free(the.world);
}

/* Open transactions are never evicted, so they are limited instead. One that finds no room does not wait, because it
 * may hold room in other partitions. A marker is always taken. */
static void test_budget(void **state)
{
    int64_t pid = 100;
    (void)state;
    begin_with(42, "memory.budget.producers", "20000");
    for (;; pid++) {
        assert_true(pid < 200);
        put(the.conn, (struct batch){.pid = pid});
        admit(1, pid);
        const int err = result_of(the.conn).err;
        if (err == STELE_TRANSACTION_ABORTABLE)
            break;
        assert_ok(err);
    }
    assert_in_range(stele_budget_used(&the.world->mem.mem, STELE_BUDGET_PRODUCERS), 15000, 22000);
    set_state(true, 0, true); /* producers without a transaction are admitted, even if some wait for a follower */
    for (int64_t plain = 500; plain < 508; plain++) {
        put(the.conn, (struct batch){.pid = plain, .is_plain = true, .acks = 1});
        assert_ok(result_of(the.conn).err);
    }
    set_state(true, 0, false);
    for (int64_t unknown = 1000; unknown < 1200; unknown++)
        assert_ok(mark(abort_of(unknown, 0, 500)));
    node_world_pass(the.world, 3000);
    assert_false(stele_producers_has(stele_log_producers(partition()->log), 1000));
    for (int64_t open = 100; open < pid; open++) {
        assert_ok(mark(commit_of(open, 0, open - 1))); /* it still has its ticket */
        assert_int_equal(stele_log_last_stable_offset(partition()->log), open - 100);
        assert_ok(mark(commit_of(open, 0, 600)));
    }
    open_txn((struct batch){.pid = pid}, 700);
    node_world_free(the.world);
}

/* Transaction indexes. */

static void file_of(const char *suffix, char out_path[STELE_PATH_BYTES])
{
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(0, suffix, name);
    assert_ok(stele_path_join(out_path, partition()->path, name));
}

/* Offset 1 is aborted and offset 3 committed. */
static void begin_with_an_abort(uint64_t seed, const char *setting, const char *value)
{
    begin_with(seed, setting, value);
    put(the.conn, (struct batch){.pid = OTHER_PID, .is_plain = true});
    assert_ok(result_of(the.conn).err);
    open_txn((struct batch){.pid = PID}, 1);
    assert_ok(mark(abort_of(PID, 1, 2)));
    open_txn((struct batch){.pid = PID, .epoch = 1}, 3);
    assert_ok(mark(commit_of(PID, 2, 4)));
}

static void restart_without_the_index(void)
{
    struct stele_vfs *vfs = sim_disk_vfs(the.world->disk);
    char path[STELE_PATH_BYTES];
    file_of(".txnindex", path);
    assert_ok(node_world_stop(the.world));
    assert_ok(vfs->ops->unlink(vfs, path));
    start();
}

static void test_a_fetch_waits_for_a_lost_index(void **state)
{
    (void)state;
    begin_with_an_abort(40, "log.segment.bytes", "100000");
    restart_without_the_index();
    const struct fetched *fetched = fetch(0, 1 << 20);
    assert_int_equal(fetched->count, 5);
    assert_int_equal(fetched->result.aborted_count, 1);
    assert_int_equal(fetched->result.aborted[0].first_offset, 1);
    assert_int_equal(shard()->env->metrics->log_index_rebuilds, 1);
    assert_ok(node_world_stop(the.world));
    node_world_free(the.world);
}

enum { RESERVE_BYTES = 1 << 20, ABORTED_BYTES = 1500, MARKER_OFFSET = 3 };

/* A compacted log whose first segment has the two batches of an open transaction. */
static void begin_compacted(void)
{
    the.world = node_world_new(43, 2);
    node_world_set(the.world, "log.dir.reserve.bytes", "1MiB");
    node_world_set(the.world, "log.cleanup.policy", "compact");
    node_world_set(the.world, "log.cleaner.backoff.ms", "100");
    node_world_set(the.world, "log.segment.bytes", "5000");
    start();
    assert_ok(node_conn_create_topic(the.conn, "t", 1, &the.topic_id));
    open_txn((struct batch){.pid = PID, .has_key = true, .bytes = ABORTED_BYTES}, 10);
    put(the.conn, (struct batch){.pid = PID, .sequence = 1, .has_key = true, .bytes = ABORTED_BYTES});
    assert_ok(result_of(the.conn).err);
    put(the.conn,
        (struct batch){.pid = OTHER_PID, .is_plain = true, .has_no_id = true, .has_key = true, .bytes = 3000});
    assert_ok(result_of(the.conn).err);
    node_world_pass(the.world, 200);
}

static int64_t aborted_batches(void)
{
    return stele_log_segment(partition()->log, 0)->bytes / ABORTED_BYTES;
}

static void await_fewer_aborted_batches(void)
{
    const int64_t before = aborted_batches();
    for (int ms = 0; aborted_batches() == before; ms++) {
        assert_true(ms < 30000);
        node_world_pass(the.world, 1);
    }
}

static void test_compaction_waits_for_the_sync_of_an_abort_marker(void **state)
{
    (void)state;
    begin_compacted();
    assert_ok(mark(abort_of(PID, 1, 11)));
    assert_true(stele_log_recovery_point(partition()->log) <= MARKER_OFFSET);
    await_fewer_aborted_batches();
    assert_int_equal(aborted_batches(), 0);
    assert_int_equal(stele_log_recovery_point(partition()->log), MARKER_OFFSET + 1);
    node_world_crash(the.world, SIM_DISK_ORDERED);
    start();
    assert_log(MARKER_OFFSET + 1, MARKER_OFFSET + 1);
    node_world_free(the.world);
}

static void test_compaction_on_a_full_disk_keeps_the_start_of_an_unsynced_abort(void **state)
{
    (void)state;
    begin_compacted();
    the.world->held_lane = partition();
    assert_ok(mark(abort_of(PID, 1, 11)));
    sim_disk_set_quota(the.world->disk, sim_disk_used_bytes(the.world->disk) + RESERVE_BYTES / 2);
    await_fewer_aborted_batches();
    node_world_pass(the.world, 1000);
    assert_true(stele_log_recovery_point(partition()->log) <= MARKER_OFFSET);
    assert_int_equal(aborted_batches(), 1);
    assert_int_equal(stele_log_compaction(partition()->log)->cleaned_offset, 0);
    the.world->held_lane = NULL;
    await_fewer_aborted_batches();
    assert_int_equal(stele_log_recovery_point(partition()->log), MARKER_OFFSET + 1);
    node_world_free(the.world);
}

/* The refusal of the first abort starts the last, which would acknowledge the duplicate that waits behind the first. */
static void test_a_stop_refuses_a_marker_that_another_refusal_starts(void **state)
{
    enum { MARKERS = 33 }; /* one more than a request starts at once */
    const struct batch plain = {.pid = OTHER_PID + 1, .is_plain = true, .has_no_id = true};
    struct kafka_write_txn_markers_request_topics topic = {"t", (int32_t[]){0}, 1};
    struct kafka_write_txn_markers_request_markers markers[MARKERS];
    union kafka_response response;
    (void)state;
    for (int i = 0; i < MARKERS; i++) { /* the commits in between are refused at once */
        markers[i] = (struct kafka_write_txn_markers_request_markers){
            i == 0 ? PID : OTHER_PID, 0, i > 0 && i < MARKERS - 1, &topic, 1, -1, 0};
    }
    begin(42);
    open_txn((struct batch){.pid = PID}, 10);
    open_txn((struct batch){.pid = OTHER_PID}, 11);
    struct node_conn *producer = node_world_greet(the.world, shard()->index);
    struct node_conn *admin = node_world_connect(the.world, shard()->index);
    put(producer, plain);
    assert_ok(result_of(producer).err);
    set_state(true, 0, true);
    node_kafka_send(admin, KAFKA_WRITE_TXN_MARKERS, 1, &(union kafka_request){.write_txn_markers = {markers, MARKERS}});
    run();
    put(producer, plain);
    assert_true(is_silent(producer));
    assert_log(0, 4);

    the.world->poster = shard()->index;
    shard()->is_stopping = true;
    stele_partition_hurry(partition());
    shard()->is_stopping = false;
    assert_int_equal(result_of(producer).err, STELE_NOT_LEADER_OR_FOLLOWER);
    assert_true(node_kafka_poll(admin, KAFKA_WRITE_TXN_MARKERS, 1, &response));
    assert_int_equal(response.write_txn_markers.markers[MARKERS - 1].topics->partitions->error_code,
                     STELE_NOT_LEADER_OR_FOLLOWER);
    node_world_free(the.world);
}

static void test_a_node_stops_during_a_check(void **state)
{
    (void)state;
    bool has_begun = false, has_ended = false;
    for (int steps = 0; !has_ended; steps++) {
        begin_with_an_abort(41, "log.segment.bytes", "100000");
        restart_without_the_index();
        send_fetch(0, 0, 1 << 20);
        for (int i = 0; i < steps; i++)
            (void)node_world_step(the.world);
        has_ended = has_begun && partition()->txn_checking.check == NULL;
        has_begun = has_begun || partition()->txn_checking.check != NULL;
        assert_true(steps < 100);
        assert_true(partition()->txn_checking.check == NULL || shard()->cold_bytes > 0); /* it is under the budget */
        assert_ok(node_world_stop(the.world));
        node_world_free(the.world);
    }
}

static void test_the_scrubber_rebuilds_an_index(void **state)
{
    char path[STELE_PATH_BYTES];
    (void)state;
    begin_with_an_abort(42, "log.scrub.initial.delay.ms", "5000");
    file_of(".txnindex", path);
    assert_ok(sim_disk_flip(the.world->disk, path, 9, 1));
    node_world_pass(the.world, 10000);
    assert_int_equal(shard()->env->metrics->scrub_errors, 1);
    assert_int_equal(shard()->env->metrics->log_index_rebuilds, 1);
    node_world_free(the.world);
}

static void test_the_only_replica_loses_a_marker(void **state)
{
    char path[STELE_PATH_BYTES];
    struct stele_batch_header header;
    struct node_answer answer;
    int64_t pos = 0;
    (void)state;
    begin_with_an_abort(43, "log.segment.bytes", "100000");
    file_of(".log", path);
    assert_ok(stele_segment_find(stele_log_segment(partition()->log, 0), 2, &pos, &header));
    assert_ok(node_world_stop(the.world));
    assert_ok(sim_disk_flip(the.world->disk, path, pos + STELE_MARKER_BYTES - 1, 1));
    start();
    assert_int_equal(fetch(0, 1 << 20)->count, 1);
    send_fetch(1, 0, 1 << 20);
    node_conn_take(the.other, &answer);
    assert_int_equal(answer.response.body.fetch.results[0].err, STELE_CORRUPT_MESSAGE);
    assert_int_equal(answer.response.body.fetch.results[0].damaged_end_offset, 3);
    const struct fetched *fetched = fetch(3, 1 << 20);
    assert_true(fetched->count == 2 && fetched->result.aborted_count == 0);
    node_world_free(the.world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_order),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_an_aborted_batch_is_no_duplicate),
        cmocka_unit_test(test_late_admission),
        cmocka_unit_test(test_late_marker),
        cmocka_unit_test(test_hanging),
        cmocka_unit_test(test_interrupted),
        cmocka_unit_test(test_marker_waits),
        cmocka_unit_test(test_disk_reserve),
        cmocka_unit_test(test_delays),
        cmocka_unit_test(test_waking),
        cmocka_unit_test(test_waking_a_kafka_session),
        cmocka_unit_test(test_no_memory),
        cmocka_unit_test(test_bound),
        cmocka_unit_test(test_election),
        cmocka_unit_test(test_blocker),
        cmocka_unit_test(test_describe_producers),
        cmocka_unit_test(test_budget),
        cmocka_unit_test(test_a_fetch_waits_for_a_lost_index),
        cmocka_unit_test(test_compaction_waits_for_the_sync_of_an_abort_marker),
        cmocka_unit_test(test_compaction_on_a_full_disk_keeps_the_start_of_an_unsynced_abort),
        cmocka_unit_test(test_a_stop_refuses_a_marker_that_another_refusal_starts),
        cmocka_unit_test(test_a_node_stops_during_a_check),
        cmocka_unit_test(test_the_scrubber_rebuilds_an_index),
        cmocka_unit_test(test_the_only_replica_loses_a_marker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
