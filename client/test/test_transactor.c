/* Transactors and transaction administration, against a small model of a coordinator. */
#include "client/test/peer_group.h"
#include "client/test/producer_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MANUAL GROUP_SETTINGS({"enable.auto.commit", "false"}, {"isolation.level", "read_committed"})

enum { PID = 500, NODES = 3 };

enum cause { BY_INIT, BY_COMMIT, BY_ABORT, BY_TIMEOUT, BY_OWN_INIT };

struct world {
    const char *mirror; /* of the topic t */
    struct peer_group *group;
    struct peer *peer;
    void (*coordinate_groups)(struct peer *peer, const struct stele_request *request, struct stele_response *response);
    struct stele_transactor *transactor;
    struct stele_producer *producer;
    int delivered, failed, last_code;

    /* The coordinator. With `raised_by`, it knows what became of the epoch before the current one. */
    int64_t producer_id;
    int32_t epoch;
    enum cause raised_by;
    struct group_script inits, ends, offset_commits;
    enum stele_err partition_err;
    int lost_responses; /* to EndTxn and TxnOffsetCommit, which take effect */
    int unstable_fetches;
    char log[512];

    /* What the nodes show: one blocker in t-0 at its leader, for so many responses. */
    int blocker_responses, blocker_node;
    struct stele_listed_transaction listed;
    bool is_listed, has_hidden, lacks_partition, has_gap;
    bool is_deposed; /* node 3 alone knows that it has replaced node 1 as a coordinator */
    enum stele_err state_topic_err;
    size_t isr_count, elr_count; /* of t-0, whose replicas are 1, 3 and 2 in that order */
    int32_t successor;           /* this node alone knows that it has replaced node 1 as the leader of t-0 */
    int32_t mute_node;           /* it loses its responses to DescribeTopic */
};

static struct world world;

static void say(const char *format, ...) STELE_PRINTF(1, 2);

static void say(const char *format, ...)
{
    const size_t used = strlen(world.log);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(world.log + used, sizeof(world.log) - used, format, args);
    va_end(args);
}

static void expect_log(const char *log)
{
    assert_string_equal(world.log, log);
    world.log[0] = 0;
}

/* The coordinator */

static enum stele_err next_err(struct group_script *script)
{
    const enum stele_err err = script->count > 0 ? script->errs[0] : STELE_OK;
    if (script->count > 0)
        memmove(script->errs, script->errs + 1, (size_t)--script->count * sizeof(script->errs[0]));
    return err;
}

static void raise_epoch(enum cause by)
{
    world.epoch++;
    world.raised_by = by;
}

static void maybe_lose_response(void)
{
    if (world.lost_responses == 0)
        return;
    world.lost_responses--;
    world.peer->loses_response = true;
}

static void on_init(const struct stele_init_transactions_request *request,
                    struct stele_init_transactions_response *response)
{
    const bool is_previous =
        request->producer_epoch == world.epoch - 1 && (world.raised_by == BY_TIMEOUT || world.raised_by == BY_OWN_INIT);
    say("init %d; ", request->producer_epoch);
    response->err = next_err(&world.inits);
    response->message = "";
    if (response->err == STELE_OK && request->producer_id < 0)
        raise_epoch(BY_INIT);
    else if (response->err == STELE_OK && request->producer_epoch == world.epoch)
        raise_epoch(BY_OWN_INIT);
    else if (response->err == STELE_OK && !is_previous)
        response->err = STELE_PRODUCER_FENCED;
    response->producer_id = world.producer_id;
    response->producer_epoch = world.epoch;
}

static void on_end(const struct stele_end_txn_request *request, struct stele_end_txn_response *response)
{
    const enum cause by = request->is_commit ? BY_COMMIT : BY_ABORT;
    assert_false(request->is_txn_v1);
    say("%s %d; ", request->is_commit ? "commit" : "abort", request->producer_epoch);
    response->err = next_err(&world.ends);
    response->message = "";
    if (response->err != STELE_OK)
        return;
    if (request->producer_epoch == world.epoch)
        raise_epoch(by);
    else if (request->producer_epoch != world.epoch - 1 ||
             (world.raised_by != BY_COMMIT && world.raised_by != BY_ABORT))
        response->err = STELE_PRODUCER_FENCED;
    else if (world.raised_by != by)
        response->err = STELE_INVALID_TXN_STATE;
    response->producer_id = world.producer_id;
    response->producer_epoch = world.epoch;
    response->is_visible = request->visible_wait_ms > 0;
    maybe_lose_response();
}

static void on_offsets(const struct stele_txn_offset_commit_request *request,
                       struct stele_txn_offset_commit_response *response)
{
    static struct stele_group_partition_result results[PEER_PARTITIONS];
    assert_string_equal(request->transactional_id, "id");
    assert_int_equal(request->producer_epoch, world.epoch);
    assert_int_equal(request->member_epoch, request->member_id[0] == 0 ? -1 : world.group->epoch);
    say("%s %s", request->member_id[0] == 0 ? "outsider" : "member", request->group_id);
    for (size_t i = 0; i < request->partition_count; i++) {
        const struct stele_commit_partition *offset = &request->partitions[i];
        say(" %d@%lld", offset->partition, (long long)offset->offset);
        results[i] = (struct stele_group_partition_result){world.partition_err, "", "t", offset->partition};
    }
    say("; ");
    *response = (struct stele_txn_offset_commit_response){.err = next_err(&world.offset_commits),
                                                          .message = "",
                                                          .results = results,
                                                          .result_count = request->partition_count};
    maybe_lose_response();
}

static void on_health(struct stele_replica_health_response *response)
{
    static struct stele_active_producer producer = {.producer_id = PID, .producer_epoch = 4, .txn_first_offset = 70};
    static struct stele_replica_health replica = {
        .topic = "t", .blockers = &producer, .blocker_count = 1, .blocked_ms = 9000};
    if (world.peer->last_admin_node != world.blocker_node || world.blocker_responses == 0)
        return;
    world.blocker_responses--;
    response->replicas = &replica;
    response->replica_count = 1;
}

/* Node N coordinates partition N - 1, and node 1 has the id. */
static void on_list(struct stele_list_transactions_response *response)
{
    static int32_t partition;
    partition = world.peer->last_admin_node - 1;
    *response = (struct stele_list_transactions_response){.message = "",
                                                          .transactions = &world.listed,
                                                          .transaction_count = partition == 0 && world.is_listed,
                                                          .partitions = &partition,
                                                          .partition_count = partition > 0 || !world.has_gap,
                                                          .total_partitions = NODES,
                                                          .has_hidden = world.has_hidden};
}

static void on_describe(const char *id, struct stele_describe_transaction_response *response)
{
    static const int32_t partitions[] = {2, 0};
    static struct stele_topic_partitions topic = {.topic = "t", .partitions = partitions};
    topic.partition_count = world.lacks_partition ? 1 : 2;
    *response = (struct stele_describe_transaction_response){
        .err = strcmp(id, "id") == 0 ? STELE_OK : STELE_TRANSACTIONAL_ID_NOT_FOUND,
        .message = "",
        .state = world.listed.state,
        .producer_id = PID,
        .open_ms = world.listed.open_ms,
        .topics = &topic,
        .topic_count = 1};
}

static void on_producers(struct stele_describe_producers_response *response)
{
    static struct stele_active_producer producers[] = {
        {.producer_id = 3, .txn_first_offset = -1},
        {.producer_id = PID, .producer_epoch = 4, .coordinator_epoch = 6, .txn_first_offset = 70}};
    static struct stele_partition_producers result = {.message = "", .producers = producers, .producer_count = 2};
    *response = (struct stele_describe_producers_response){.results = &result, .result_count = 1};
}

static void on_topic(const char *name, struct stele_describe_topic_response *response)
{
    static const int32_t replicas[NODES] = {1, 3, 2};
    static struct stele_described_partition partitions[NODES];
    static struct stele_described_topic topic;
    const int32_t node_id = world.peer->last_admin_node;
    for (int32_t i = 0; i < NODES; i++)
        partitions[i] = (struct stele_described_partition){.partition = i,
                                                           .leader_id = i + 1,
                                                           .replicas = replicas,
                                                           .replica_count = NODES,
                                                           .isr = replicas,
                                                           .isr_count = NODES};
    topic = (struct stele_described_topic){.name = name, .partitions = partitions, .partition_count = 1};
    if (strcmp(name, "__transaction_state") == 0) {
        partitions[0].leader_id = world.is_deposed && node_id == 3 ? 3 : 1;
        topic.err = world.state_topic_err;
        topic.partition_count = topic.err == STELE_OK ? NODES : 0;
    } else {
        topic.mirror = world.mirror;
        partitions[0].leader_id = node_id == world.successor ? node_id : 1;
        partitions[0].isr_count = world.isr_count;
        partitions[0].elr = replicas + world.isr_count;
        partitions[0].elr_count = world.elr_count;
        world.peer->loses_response = node_id == world.mute_node;
    }
    *response = (struct stele_describe_topic_response){.topics = &topic, .topic_count = 1};
}

static void coordinate(struct peer *peer, const struct stele_request *request, struct stele_response *response)
{
    const struct stele_abort_hanging_txn_request *hanging = &request->body.abort_hanging_txn;
    const enum stele_api api = request->header.api;
    if (api == STELE_API_INIT_TRANSACTIONS)
        on_init(&request->body.init_transactions, &response->body.init_transactions);
    else if (api == STELE_API_END_TXN)
        on_end(&request->body.end_txn, &response->body.end_txn);
    else if (api == STELE_API_TXN_OFFSET_COMMIT)
        on_offsets(&request->body.txn_offset_commit, &response->body.txn_offset_commit);
    else if (api == STELE_API_REPLICA_HEALTH)
        on_health(&response->body.replica_health);
    else if (api == STELE_API_DESCRIBE_TOPIC)
        on_topic(request->body.describe_topic.topics[0], &response->body.describe_topic);
    else if (api == STELE_API_LIST_TRANSACTIONS)
        on_list(&response->body.list_transactions);
    else if (api == STELE_API_DESCRIBE_TRANSACTION)
        on_describe(request->body.describe_transaction.transactional_id, &response->body.describe_transaction);
    else if (api == STELE_API_DESCRIBE_PRODUCERS)
        on_producers(&response->body.describe_producers);
    else if (api == STELE_API_ABORT_HANGING_TXN)
        say("node %d aborts %lld %d %d at %lld; ", peer->last_admin_node, (long long)hanging->producer_id,
            hanging->producer_epoch, hanging->coordinator_epoch, (long long)hanging->txn_first_offset);
    else
        world.coordinate_groups(peer, request, response);
    if (api == STELE_API_OFFSET_FETCH && world.unstable_fetches > 0 && request->body.offset_fetch.require_stable) {
        static struct stele_group_offset offsets[PEER_PARTITIONS];
        struct stele_offset_fetch_response *fetch = &response->body.offset_fetch;
        world.unstable_fetches--;
        for (size_t i = 0; i < fetch->offset_count; i++) {
            offsets[i] = fetch->offsets[i];
            if (offsets[i].partition == 0)
                offsets[i] =
                    (struct stele_group_offset){.topic = "t", .offset = -1, .metadata = "", .is_unstable = true};
        }
        fetch->offsets = offsets;
    }
}

/* The application */

static int set_up(void **state)
{
    assert_int_equal(group_set_up(state), 0);
    struct peer_group *group = *state;
    world = (struct world){
        .group = group, .peer = &group->peer, .coordinate_groups = group->peer.admin, .producer_id = PID, .epoch = -1};
    group->peer.admin = coordinate;
    return 0;
}

static void free_transactor(void)
{
    stele_producer_free(world.producer);
    stele_transactor_free(world.transactor);
    world.producer = NULL;
    world.transactor = NULL;
}

static int tear_down(void **state)
{
    free_transactor();
    return group_tear_down(state);
}

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    (void)arg;
    world.delivered += delivery->result.code == 0;
    world.failed += delivery->result.code != 0;
    world.last_code = delivery->result.code;
}

#define EXPECT(result, outcome, err, text) expect_at(__LINE__, result, STELE_TXN_##outcome, STELE_##err, text)
#define DONE(result) EXPECT(result, DONE, OK, "")

static void expect_at(int line, struct stele_txn_result result, int outcome, enum stele_err err, const char *text)
{
    if (result.outcome != outcome || result.code != (int)err || strstr(result.text, text) == NULL)
        fail_msg("line %d: outcome %d, code %d (%s) after: %s", line, result.outcome, result.code, result.text,
                 world.log);
}

static void create(void)
{
    if (world.group->client == NULL)
        world.group->client = peer_client(world.peer, NULL);
    world.transactor = stele_transactor_new(world.group->client, "id", NULL, NULL);
    world.producer = stele_transactor_producer_new(world.transactor, "t", NULL, delivered, NULL, NULL);
    assert_non_null(world.producer);
}

static struct stele_result try_send(int32_t partition)
{
    const struct stele_message message = {.partition = partition, .timestamp = -1, .value = "v", .value_bytes = 1};
    return stele_producer_send(world.producer, &message, 0);
}

static void begin_and_send(void)
{
    DONE(stele_transactor_begin(world.transactor));
    assert_int_equal(try_send(0).code, 0);
}

/* Leaves a transaction of epoch 0 open, with one record that is not sent. */
static void start(void)
{
    create();
    DONE(stele_transactor_init(world.transactor, -1));
    expect_log("init -1; ");
    begin_and_send();
}

static struct stele_txn_result commit(void)
{
    return stele_transactor_commit(world.transactor, 0, -1);
}

static struct stele_txn_result abort_it(void)
{
    return stele_transactor_abort(world.transactor, -1);
}

/* Polls until the coordinator has seen `request`, and no further. */
static void commit_until(const char *request)
{
    while (strstr(world.log, request) == NULL) {
        assert_int_not_equal(stele_transactor_commit(world.transactor, 0, 0).code, 0);
        (void)stele_client_poll(world.group->client, 10);
    }
}

/* Compares "EPOCH/SEQUENCE " of each batch of partition 0. */
static void expect_batches(const char *expected)
{
    const struct peer_log *log = &world.peer->logs[0];
    char found[128] = "";
    for (int i = 0; i < log->batch_count; i++) {
        struct stele_batch_header header;
        assert_ok(stele_batch_check(log->batches[i].bytes, log->batches[i].count, &header));
        assert_true((header.attributes & STELE_BATCH_TRANSACTIONAL) != 0);
        (void)snprintf(found + strlen(found), sizeof(found) - strlen(found), "%d/%d ", header.producer_epoch,
                       header.base_sequence);
    }
    assert_string_equal(found, expected);
}

/* Transactors */

static void test_a_commit_needs_no_sleep_and_one_request(void **state)
{
    start();
    const int64_t before_ms = group_now_ms(*state);
    world.peer->topic = "u";
    struct stele_producer *second = stele_transactor_producer_new(world.transactor, "u", NULL, NULL, NULL, NULL);
    world.peer->topic = "t";
    assert_int_equal(stele_producer_flush(world.producer, -1).code, 0);
    assert_int_equal(try_send(0).code, 0);
    assert_int_equal(stele_producer_send(second, &(struct stele_message){.partition = 1}, 0).code, 0);
    assert_false(commit().is_visible);
    assert_int_equal(world.peer->logs[1].end_offset, 1);
    stele_producer_free(second);
    DONE(stele_transactor_begin(world.transactor));
    DONE(commit()); /* empty */
    begin_and_send();
    assert_true(stele_transactor_commit(world.transactor, STELE_COMMIT_UNTIL_VISIBLE, -1).is_visible);
    expect_log("commit 0; commit 1; ");
    expect_batches("0/0 0/1 1/0 ");
    assert_int_equal(group_now_ms(*state), before_ms);
    assert_int_equal(world.peer->inits, 0);
}

static void expect_no_new_producer(const char *text)
{
    struct stele_result result;
    assert_null(stele_transactor_producer_new(world.transactor, "t", NULL, NULL, NULL, &result));
    group_expect_error(result, STELE_INVALID_ARGUMENT, text);
}

static void replace_producer(void)
{
    stele_producer_free(world.producer);
    world.producer = stele_transactor_producer_new(world.transactor, "t", NULL, delivered, NULL, NULL);
    assert_non_null(world.producer);
}

static void test_no_sequence_number_is_used_twice(void **state)
{
    (void)state;
    start();
    expect_no_new_producer("already has a producer");
    assert_int_equal(stele_producer_flush(world.producer, -1).code, 0);
    stele_producer_free(world.producer);
    world.producer = NULL;
    expect_no_new_producer("commit or abort");
    DONE(commit());
    replace_producer();
    begin_and_send();
    DONE(commit());
    expect_no_new_producer("already has a producer");
    DONE(stele_transactor_begin(world.transactor));
    replace_producer(); /* it has sent nothing in this transaction */
    assert_int_equal(try_send(0).code, 0);
    DONE(commit());
    expect_batches("0/0 1/0 2/0 ");
}

static void test_calls_out_of_order_change_nothing(void **state)
{
    struct stele_result result;
    create();
    assert_null(stele_transactor_new(world.group->client, "", NULL, &result));
    assert_null(
        stele_transactor_producer_new(world.transactor, "t", GROUP_SETTINGS({"acks", "1"}), NULL, NULL, &result));
    group_expect_error(result, STELE_INVALID_CONFIG, "needs acks=all");
    EXPECT(stele_transactor_begin(world.transactor), REFUSED, INVALID_ARGUMENT, "call init");
    DONE(stele_transactor_init(world.transactor, -1));
    EXPECT(stele_transactor_init(world.transactor, -1), REFUSED, INVALID_ARGUMENT, "already");
    EXPECT(commit(), REFUSED, INVALID_ARGUMENT, "call begin");
    EXPECT(abort_it(), REFUSED, INVALID_ARGUMENT, "call begin");
    group_expect_error(try_send(0), STELE_INVALID_TXN_STATE, "call begin");
    begin_and_send();
    EXPECT(stele_transactor_begin(world.transactor), REFUSED, INVALID_ARGUMENT, "is open");
    EXPECT(stele_transactor_commit(world.transactor, 0, 0), RETRY, REQUEST_TIMED_OUT, "1 records");
    group_expect_error(try_send(0), STELE_INVALID_TXN_STATE, "commit has not reported");
    group_poll(*state, 100);
    EXPECT(abort_it(), REFUSED, INVALID_ARGUMENT, "commit has not reported");
    DONE(stele_transactor_commit(world.transactor, 0, 0));
    expect_log("init -1; commit 0; ");
}

static void test_a_failed_record_fails_the_commit(void **state)
{
    (void)state;
    start();
    world.peer->produce_errs[world.peer->produce_err_count++] = STELE_INVALID_RECORD;
    EXPECT(commit(), MUST_ABORT, INVALID_RECORD, "t-0");
    EXPECT(commit(), MUST_ABORT, INVALID_RECORD, "t-0");
    group_expect_error(try_send(0), STELE_TRANSACTION_ABORTABLE, "t-0");
    DONE(abort_it());
    begin_and_send();
    assert_int_equal(try_send(99).code, STELE_NOT_FOUND);
    EXPECT(commit(), MUST_ABORT, NOT_FOUND, "not 99");
    DONE(abort_it());
    begin_and_send();
    world.peer->produce_errs[world.peer->produce_err_count++] = STELE_OUT_OF_ORDER_SEQUENCE_NUMBER;
    EXPECT(commit(), MUST_ABORT, OUT_OF_ORDER_SEQUENCE_NUMBER, ""); /* and takes no epoch of its own */
    DONE(abort_it());
    begin_and_send();
    world.peer->drops_after = 1;
    DONE(commit());
    begin_and_send();
    stele_producer_free(world.producer);
    world.producer = NULL;
    EXPECT(commit(), MUST_ABORT, CANCELLED, "freed");
    expect_log("abort 0; abort 1; abort 2; commit 3; ");
    expect_batches("3/0 ");
}

static void test_an_abort_keeps_batches_out_of_the_next_transaction(void **state)
{
    start();
    world.peer->holds_produces = true;
    EXPECT(stele_transactor_commit(world.transactor, 0, 100), RETRY, REQUEST_TIMED_OUT, "pending");
    DONE(abort_it());
    begin_and_send();
    DONE(abort_it());
    assert_int_equal(world.failed, 2);
    assert_int_equal(world.last_code, STELE_CANCELLED);
    world.peer->holds_produces = false;
    begin_and_send();
    DONE(commit());
    group_poll(*state, 5000);
    expect_log("abort 0; abort 1; commit 2; ");
    expect_batches("2/0 ");
}

static void test_an_unknown_outcome_is_resolved_by_another_commit(void **state)
{
    start();
    world.lost_responses = 1;
    commit_until("commit 0");
    world.peer->is_mute = true;
    EXPECT(commit(), UNKNOWN, REQUEST_TIMED_OUT, "not known yet");
    EXPECT(abort_it(), REFUSED, INVALID_ARGUMENT, "call it again");
    world.peer->is_mute = false;
    world.ends = (struct group_script){{STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, STELE_UNKNOWN_SERVER_ERROR,
                                        STELE_CONCURRENT_TRANSACTIONS, STELE_NOT_COORDINATOR},
                                       4};
    DONE(commit());
    group_poll(*state, 10);
    begin_and_send();
    DONE(commit());
    expect_batches("0/0 1/0 ");
}

static void test_an_uncertain_commit_is_never_reported_as_failed(void **state)
{
    (void)state;
    for (int has_expired = 0; has_expired < 2; has_expired++) {
        start();
        world.lost_responses = 1;
        commit_until("commit");
        raise_epoch(BY_INIT);
        if (has_expired)
            world.ends = (struct group_script){{STELE_INVALID_PRODUCER_ID_MAPPING}, 1};
        const struct stele_txn_result result = commit();
        assert_int_equal(result.outcome, STELE_TXN_UNKNOWN_FENCED);
        assert_int_equal(abort_it().outcome, STELE_TXN_UNKNOWN_FENCED);
        free_transactor();
        world.log[0] = 0;
    }
}

static void test_fencing_is_final(void **state)
{
    (void)state;
    for (int at = 0; at < 3; at++) {
        start();
        raise_epoch(BY_INIT);
        if (at == 0)
            world.peer->produce_errs[world.peer->produce_err_count++] = STELE_INVALID_PRODUCER_EPOCH;
        EXPECT(at < 2 ? commit() : abort_it(), FENCED, PRODUCER_FENCED, "another producer");
        EXPECT(stele_transactor_begin(world.transactor), FENCED, PRODUCER_FENCED, "");
        EXPECT(stele_transactor_init(world.transactor, -1), FENCED, PRODUCER_FENCED, "");
        assert_true(try_send(0).code == STELE_PRODUCER_FENCED && !try_send(0).is_retriable);
        free_transactor();
        world.log[0] = 0;
    }
}

static void test_it_goes_on_after_a_timeout(void **state)
{
    start();
    group_poll(*state, 60000);
    raise_epoch(BY_TIMEOUT);
    world.ends = (struct group_script){{STELE_NOT_COORDINATOR}, 1}; /* the new epoch ends this doubt */
    EXPECT(commit(), MUST_ABORT, TRANSACTION_ABORTABLE, "timed out after 60000 ms");
    DONE(abort_it());
    expect_log("commit 0; commit 0; init 0; ");
    begin_and_send();
    group_poll(*state, 60000);
    raise_epoch(BY_TIMEOUT);
    world.peer->produce_errs[world.peer->produce_err_count++] = STELE_INVALID_PRODUCER_EPOCH;
    assert_int_equal(try_send(0).code, 0);
    group_poll(*state, 100);
    group_expect_error(try_send(0), STELE_TRANSACTION_ABORTABLE, "raise transaction.timeout.ms");
    DONE(abort_it());
    begin_and_send();
    world.producer_id++; /* the epochs are exhausted */
    DONE(commit());
    assert_int_equal(stele_transactor_identity(world.transactor).producer_id, PID + 1);
    expect_log("abort 1; init 1; commit 2; ");
    expect_batches("0/0 1/0 2/0 ");
}

static void resume(struct stele_txn_identity identity)
{
    free_transactor();
    create();
    DONE(stele_transactor_resume(world.transactor, identity));
}

static void test_resume(void **state)
{
    struct stele_txn_identity saved, empty;
    (void)state;
    start();
    DONE(stele_transactor_prepare(world.transactor, -1, &saved));
    assert_int_equal(world.delivered, 1);
    assert_int_equal(try_send(0).code, STELE_INVALID_TXN_STATE);
    for (int i = 0; i < 2; i++) {
        resume(saved);
        DONE(commit());
    }
    resume(saved);
    EXPECT(abort_it(), REFUSED, INVALID_TXN_STATE, "committed already");
    DONE(stele_transactor_init(world.transactor, -1));
    DONE(stele_transactor_begin(world.transactor));
    DONE(stele_transactor_prepare(world.transactor, -1, &empty));
    assert_int_equal(empty.producer_id, -1);
    resume(saved);
    EXPECT(commit(), UNKNOWN_FENCED, PRODUCER_FENCED, "may be committed");
    expect_log("commit 0; commit 0; abort 0; init -1; commit 0; ");
}

static void test_a_refused_abort_does_not_hide_an_earlier_commit(void **state)
{
    struct stele_txn_identity saved;
    (void)state;
    start();
    DONE(stele_transactor_prepare(world.transactor, -1, &saved));
    DONE(commit());
    resume(saved);
    world.ends = (struct group_script){{STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED}, 1};
    EXPECT(abort_it(), REFUSED, TRANSACTIONAL_ID_AUTHORIZATION_FAILED, "");
    DONE(commit());
    expect_log("commit 0; abort 0; commit 0; ");
}

static void test_refusals(void **state)
{
    struct peer_group *group = *state;
    struct stele_txn_description *description = NULL;
    create();
    group->finds = (struct group_script){{STELE_UNSUPPORTED_VERSION}, 1};
    EXPECT(stele_transactor_init(world.transactor, -1), REFUSED, UNSUPPORTED_VERSION, "the node's words");
    world.inits = (struct group_script){{STELE_COORDINATOR_LOAD_IN_PROGRESS, STELE_INVALID_TRANSACTION_TIMEOUT}, 2};
    EXPECT(stele_transactor_init(world.transactor, -1), REFUSED, INVALID_TRANSACTION_TIMEOUT, "transaction.max");
    free_transactor();
    group_free(group);
    world.peer->apis[0] = (struct stele_api_range){STELE_API_METADATA, 1, 1};
    world.peer->apis[1] = (struct stele_api_range){STELE_API_FIND_COORDINATOR, 1, 1};
    world.peer->api_count = 2;
    create();
    EXPECT(stele_transactor_init(world.transactor, -1), REFUSED, UNSUPPORTED_VERSION, "release without transactions");
    group_expect_error(stele_txn_describe(group->client, "id", &description), STELE_UNSUPPORTED_VERSION, "level 6");
}

/* Offsets and consumers */

static struct stele_txn_result send_offset(const char *group_id, int64_t offset)
{
    return stele_transactor_send_group_offsets(world.transactor, group_id,
                                               &(struct stele_topic_offset){"t", 0, offset, NULL}, 1);
}

static void test_the_thread_starts_no_transaction(void **state)
{
    (void)state;
    start();
    struct stele_client *client = world.group->client;
    DONE(stele_transactor_send_group_offsets(world.transactor, "g", &(struct stele_topic_offset){"t", 0, 5, NULL}, 1));
    world_background(world.peer, client, 500);
    expect_log("");
    assert_int_equal(world.peer->produces, 0);
    assert_int_equal(stele_producer_flush(world.producer, -1).code, 0);
    assert_int_equal(try_send(0).code, 0);
    world_background(world.peer, client, 500);
    assert_int_equal(world.peer->produces, 2);
    DONE(commit());
    assert_int_equal(world.delivered, 2);
    begin_and_send();
    world_background(world.peer, client, 500);
    assert_int_equal(world.peer->produces, 2);
}

static void test_a_forked_copy_is_fenced(void **state)
{
    (void)state;
    start();
    struct stele_client *client = world.group->client;
    stele_client__lose_to_fork(client);
    assert_int_equal(try_send(0).code, STELE_PRODUCER_FENCED);
    assert_int_equal(commit().outcome, STELE_TXN_UNKNOWN_FENCED);
    assert_int_equal(stele_transactor_abort(world.transactor, -1).outcome, STELE_TXN_UNKNOWN_FENCED);
    world_background(world.peer, client, 500);
    expect_log("");
    assert_int_equal(world.peer->produces, 0);
}

static void test_a_producer_of_many_topics(void **state)
{
    (void)state;
    const struct stele_message message = {.partition = 1, .timestamp = -1};
    create();
    struct stele_producer *many = stele_transactor_producer_open(world.transactor, NULL, NULL, NULL, NULL);
    DONE(stele_transactor_init(world.transactor, -1));
    world.peer->topic = "u";
    for (int i = 1; i <= 2; i++) {
        DONE(stele_transactor_begin(world.transactor));
        assert_int_equal(stele_producer_send_to(many, "u", &message, 0).code, 0);
        DONE(commit());
        assert_int_equal(world.peer->logs[1].end_offset, i);
        DONE(stele_transactor_begin(world.transactor));
        assert_int_equal(stele_producer_send_to(many, "missing", &message, 0).code, 0);
        assert_int_equal(commit().outcome, STELE_TXN_MUST_ABORT);
        DONE(stele_transactor_abort(world.transactor, -1));
    }
    group_expect_error(stele_producer_send_to(many, "t", &message, 0), STELE_INVALID_ARGUMENT,
                       "already has a producer");
    stele_transactor_free(world.transactor); /* which is refused */
    assert_int_equal(stele_transactor_begin(NULL).outcome, STELE_TXN_REFUSED);
    stele_producer_free(many);
}

static void test_offsets_of_any_group(void **state)
{
    start();
    world.offset_commits = (struct group_script){{STELE_NOT_COORDINATOR, STELE_CONCURRENT_TRANSACTIONS}, 2};
    EXPECT(send_offset("a", -1), REFUSED, INVALID_ARGUMENT, "negative");
    DONE(send_offset("a", 1));
    DONE(send_offset("b", 2));
    DONE(commit());
    expect_log("outsider a 0@1; outsider a 0@1; outsider a 0@1; outsider b 0@2; commit 0; ");
    begin_and_send();
    world.partition_err = STELE_OFFSET_METADATA_TOO_LARGE;
    DONE(send_offset("b", 3));
    EXPECT(commit(), MUST_ABORT, OFFSET_METADATA_TOO_LARGE, "group 'b': t-0");
    DONE(abort_it());
    begin_and_send();
    world.partition_err = STELE_OK;
    world.lost_responses = 1;
    DONE(send_offset("b", 4));
    group_poll(*state, 100);
    EXPECT(send_offset("b", 5), MUST_ABORT, CLOSED, "could still overwrite");
    expect_log("outsider b 0@3; abort 1; outsider b 0@4; outsider b 0@4; ");
}

static void test_distant_coordinators_are_reached(void **state)
{
    (void)state;
    world.peer->round_trip_ms = 1200;
    start();
    DONE(send_offset("a", 1));
    DONE(commit());
    expect_log("outsider a 0@1; commit 0; ");
}

static void commit_on_revocation(struct peer_group *group, const struct stele_rebalance *event)
{
    if (event->kind != STELE_REBALANCE_REVOKED)
        return;
    DONE(stele_transactor_send_offsets(world.transactor, group->consumer, NULL, 0));
    DONE(commit());
    DONE(stele_transactor_begin(world.transactor));
}

static void test_offsets_of_a_member(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0xe);
    group_append(group, 1, 2);
    group_expect_record(group, 1, 0);
    group_expect_record(group, 1, 1);
    start();
    group->in_rebalance = commit_on_revocation;
    group_assign(group, 0x6);
    group_idle(group, 500);
    DONE(stele_transactor_send_offsets(world.transactor, group->consumer, NULL, 0));
    DONE(commit());
    expect_log("member g 1@2 2@0 3@0; commit 0; member g 1@2 2@0; commit 1; ");
    begin_and_send();
    group->in_rebalance = NULL;
    group_assign(group, 0x4);
    group_idle(group, 500);
    EXPECT(stele_transactor_send_offsets(world.transactor, group->consumer, NULL, 0), MUST_ABORT, STALE_MEMBER_EPOCH,
           "gave up partitions");
    DONE(abort_it());
    begin_and_send();
    world.offset_commits = (struct group_script){{STELE_UNKNOWN_MEMBER_ID}, 1};
    DONE(stele_transactor_send_offsets(world.transactor, group->consumer, NULL, 0));
    EXPECT(commit(), MUST_ABORT, UNKNOWN_MEMBER_ID, "group 'g'");
}

static void test_a_rewind_waits_for_stable_offsets(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x1);
    group_append(group, 0, 3);
    for (int offset = 0; offset < 2; offset++)
        group_expect_record(group, 0, offset);
    assert_int_equal(stele_group_consumer_rewind(group->consumer).code, 0);
    group_expect_record(group, 0, 0);
    world.unstable_fetches = 1000;
    assert_int_equal(stele_group_consumer_rewind(group->consumer).code, 0);
    group_idle(group, 1000);
    assert_in_range(world.unstable_fetches, 800, 990);
    assert_int_equal(stele_group_consumer_position(group->consumer, "t", 0), -1);
    group_expect_error(stele_group_consumer_status(group->consumer), STELE_UNSTABLE_OFFSET_COMMIT, "t-0 waits");
    world.unstable_fetches = 0;
    group->committed[0] = 2;
    group_expect_record(group, 0, 2);
    assert_int_equal(stele_group_consumer_status(group->consumer).code, 0);
    group_expect(group, "");
}

/* Whether the log has `event`. Clears it. */
static bool has_seen(struct peer_group *group, const char *event)
{
    const bool is_found = strstr(group->log, event) != NULL;
    group->log[0] = 0;
    return is_found;
}

static void test_an_unstable_offset_holds_up_only_its_partition(void **state)
{
    struct peer_group *group = *state;
    group_join(group, MANUAL, 0x2);
    world.unstable_fetches = 10000;
    group_assign(group, 0x7);
    group_idle(group, 2000);
    assert_true(has_seen(group, "assigned 2@-1; "));
    group_append(group, 2, 1);
    group_expect_record(group, 2, 0);
    group_assign(group, 0x6);
    group_idle(group, 3000);
    group_expect(group, "owns 1 2; ");
    group_assign(group, 0xb);
    group_idle(group, 3000);
    assert_non_null(strstr(group->log, "revoked 2@1; "));
    assert_true(has_seen(group, "assigned 3@-1; "));
    group_expect_error(stele_group_consumer_status(group->consumer), STELE_UNSTABLE_OFFSET_COMMIT, "t-0 waits");
    assert_in_range(world.unstable_fetches, 9000, 9999); /* it pauses between fetches */
    world.unstable_fetches = 0;
    group->committed[0] = 2;
    group_append(group, 0, 3);
    group_expect_record(group, 0, 2);
    group_expect(group, "assigned 0@2; ");
}

static void test_a_read_committed_consumer_ends_at_the_last_stable_offset(void **state)
{
    struct peer_group *group = *state;
    group->client = peer_client(world.peer, NULL);
    group_append(group, 0, 5);
    world.peer->unstable_count = 2;
    struct stele_consumer *consumer = stele_consumer_new(group->client, "t", MANUAL, NULL);
    assert_int_equal(stele_consumer_assign_at(consumer, 0, STELE_OFFSET_LATEST).code, 0);
    assert_int_equal(stele_consumer_position(consumer, 0), 3);
    stele_consumer_free(consumer);
}

/* Administration */

static void open_cluster(void)
{
    peer_cluster(world.peer, NODES);
    world.group->client = peer_client(world.peer, GROUP_SETTINGS({"request.timeout.ms", "2000"}));
    world.listed = (struct stele_listed_transaction){
        .transactional_id = "id", .state = STELE_TXN_ONGOING, .producer_id = PID, .producer_epoch = 4, .open_ms = 9500};
    world.is_listed = true;
    world.blocker_node = 1;
    world.isr_count = 2;
}

/* `status` 0: there is no blocker. */
static void expect_blocker(int responses, int status, const char *reason)
{
    struct stele_txn_blockers *found = NULL;
    world.blocker_responses = responses;
    assert_int_equal(stele_txn_find_blockers(world.group->client, NULL, &found).code, 0);
    assert_int_equal(found->blocker_count, status != 0);
    assert_int_equal(found->unchecked_count, world.peer->nodes[2].is_down);
    if (status != 0) {
        const struct stele_txn_blocker *blocker = found->blockers[0];
        assert_int_equal(blocker->status, status);
        assert_non_null(strstr(blocker->reason, reason));
        assert_true(blocker->start_offset == 70 && blocker->blocked_ms == 9000);
        assert_true(status != STELE_BLOCKER_LIVE || strcmp(blocker->transactional_id, "id") == 0);
    }
    stele_txn_blockers_free(found);
}

static void test_a_node_that_has_left_is_not_searched_for_blockers(void **state)
{
    (void)state;
    open_cluster();
    peer_cluster(world.peer, NODES + 1);
    expect_blocker(0, 0, "");
    peer_down(world.peer, NODES + 1);
    world.peer->node_count = NODES;
    for (int is_offline = 0; is_offline < 2; is_offline++) {
        struct stele_txn_blockers *found = NULL;
        peer_move(world.peer, NODES, is_offline ? -1 : 1);
        assert_int_equal(stele_txn_find_blockers(world.group->client, NULL, &found).code, 0);
        assert_int_equal(found->offline_count, is_offline);
        assert_int_equal(found->unchecked_count, is_offline);
        stele_txn_blockers_free(found);
    }
}

static void test_only_a_transaction_that_nobody_will_end_hangs(void **state)
{
    (void)state;
    open_cluster();
    expect_blocker(2, STELE_BLOCKER_LIVE, "");
    world.lacks_partition = true;
    expect_blocker(2, STELE_BLOCKER_HANGING, "lacks this partition");
    world.listed.producer_epoch++;
    expect_blocker(2, STELE_BLOCKER_HANGING, "finished");
    world.listed.state = STELE_TXN_PREPARE_COMMIT;
    expect_blocker(2, STELE_BLOCKER_LIVE, "");
    world.listed.state = STELE_TXN_COMPLETE_COMMIT;
    expect_blocker(1, 0, ""); /* it was committed between the two requests */
    expect_blocker(2, STELE_BLOCKER_HANGING, "finished");
    world.is_listed = false;
    expect_blocker(2, STELE_BLOCKER_HANGING, "no coordinator knows");
    world.mirror = "old";
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "it is mirrored");
    world.mirror = NULL;
    expect_blocker(2, STELE_BLOCKER_HANGING, "no coordinator knows");
    world.successor = 3;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "ISR is changing");
    world.blocker_node = 2;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "ISR is changing");
    world.has_hidden = true;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "may not describe");
    world.has_gap = true;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "__transaction_state-0 has no coordinator");
    peer_down(world.peer, 3);
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "has no coordinator");
}

static void test_a_deposed_coordinator_makes_no_transaction_hang(void **state)
{
    (void)state;
    open_cluster();
    world.group->coordinator_id = 2; /* it describes the id that node 1 has listed */
    expect_blocker(2, STELE_BLOCKER_LIVE, "");
    world.lacks_partition = true;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "coordinator or its ISR is changing");
    world.is_deposed = true;
    world.listed.state = STELE_TXN_COMPLETE_COMMIT;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "coordinator or its ISR is changing");
    world.is_listed = false;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "coordinator or its ISR is changing");
    world.is_deposed = false;
    expect_blocker(2, STELE_BLOCKER_HANGING, "no coordinator knows");
    world.state_topic_err = STELE_TOPIC_AUTHORIZATION_FAILED;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "may not describe the topic __transaction_state");
}

static void test_a_successor_from_outside_the_isr_makes_no_transaction_hang(void **state)
{
    (void)state;
    open_cluster();
    world.is_listed = false;
    world.isr_count = world.elr_count = 1;
    expect_blocker(2, STELE_BLOCKER_HANGING, "no coordinator knows");
    world.successor = 3; /* from the ELR */
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "ISR is changing");
    world.mute_node = 3;
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "ISR is changing");
    world.mute_node = 0;
    world.successor = 2; /* it has joined the ISR, and node 1 has not learned of that */
    expect_blocker(2, STELE_BLOCKER_UNVERIFIED, "ISR is changing");
    world.successor = 0;
    world.mute_node = 2; /* a stopped replica outside the ISR and the ELR prevents no verdict */
    expect_blocker(2, STELE_BLOCKER_HANGING, "no coordinator knows");
}

static bool is_retried(struct stele_txn_result result)
{
    return result.outcome == STELE_TXN_RETRY || result.outcome == STELE_TXN_UNKNOWN;
}

static void test_a_lack_of_memory_never_commits_a_part(void **state)
{
    bool has_failed = true;
    for (int nth = 1; has_failed; nth++) {
        struct stele_txn_blockers *found = NULL;
        struct stele_txn_result result;
        assert_int_equal(set_up(state), 0);
        open_cluster();
        start();
        world.blocker_responses = 2;
        stele_test_mem_fail(&world.peer->env.mem, nth, false);
        do
            result = send_offset("g", 1);
        while (is_retried(result));
        do
            result = commit();
        while (is_retried(result));
        if (result.outcome == STELE_TXN_DONE)
            assert_true(world.delivered == 1 && strstr(world.log, "g 0@1; commit") != NULL);
        else
            assert_true(result.outcome == STELE_TXN_MUST_ABORT && strstr(world.log, "commit") == NULL);
        if (stele_txn_find_blockers(world.group->client, NULL, &found).code == 0)
            assert_true(found->blocker_count == 0 || found->blockers[0]->status != STELE_BLOCKER_HANGING);
        stele_txn_blockers_free(found);
        has_failed = world.peer->env.mem.has_failed;
        assert_int_equal(tear_down(state), 0);
    }
}

static void test_list_describe_and_abort(void **state)
{
    struct stele_txn_listings *listings = NULL;
    struct stele_txn_description *description = NULL;
    struct stele_producer_descriptions *producers = NULL;
    (void)state;
    open_cluster();
    struct stele_client *client = world.group->client;
    assert_int_equal(stele_txn_list(client, 0, &listings).code, 0);
    assert_int_equal(listings->transaction_count, 1);
    assert_string_equal(listings->transactions[0]->state, "Ongoing");
    stele_txn_listings_free(listings);
    assert_int_equal(stele_txn_describe(client, "id", &description).code, 0);
    assert_true(description->coordinator_id == 1 && description->partition_count == 2);
    assert_int_equal(description->partitions[1]->partition, 2);
    stele_txn_description_free(description);
    assert_int_equal(stele_producers_describe(client, "t", 1, &producers).code, 0);
    assert_int_equal(producers->producers[1]->txn_start_offset, 70);
    stele_producer_descriptions_free(producers);
    group_expect_error(stele_txn_terminate(client, "other"), STELE_TRANSACTIONAL_ID_NOT_FOUND, "'other'");
    group_expect_error(stele_txn_abort_hanging(client, "t", 1, -1), STELE_NOT_FOUND, "no open transaction");
    assert_int_equal(stele_txn_terminate(client, "id").code, 0);
    assert_int_equal(stele_txn_abort_hanging(client, "t", 1, 70).code, 0);
    expect_log("init -1; node 2 aborts 500 4 6 at 70; ");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_a_commit_needs_no_sleep_and_one_request),
        TEST(test_no_sequence_number_is_used_twice),
        TEST(test_calls_out_of_order_change_nothing),
        TEST(test_a_failed_record_fails_the_commit),
        TEST(test_an_abort_keeps_batches_out_of_the_next_transaction),
        TEST(test_an_unknown_outcome_is_resolved_by_another_commit),
        TEST(test_an_uncertain_commit_is_never_reported_as_failed),
        TEST(test_fencing_is_final),
        TEST(test_the_thread_starts_no_transaction),
        TEST(test_a_forked_copy_is_fenced),
        TEST(test_a_producer_of_many_topics),
        TEST(test_it_goes_on_after_a_timeout),
        TEST(test_resume),
        TEST(test_a_refused_abort_does_not_hide_an_earlier_commit),
        TEST(test_refusals),
        TEST(test_offsets_of_any_group),
        TEST(test_distant_coordinators_are_reached),
        TEST(test_offsets_of_a_member),
        TEST(test_a_rewind_waits_for_stable_offsets),
        TEST(test_an_unstable_offset_holds_up_only_its_partition),
        TEST(test_a_read_committed_consumer_ends_at_the_last_stable_offset),
        TEST(test_a_node_that_has_left_is_not_searched_for_blockers),
        TEST(test_only_a_transaction_that_nobody_will_end_hangs),
        TEST(test_a_deposed_coordinator_makes_no_transaction_hang),
        TEST(test_a_successor_from_outside_the_isr_makes_no_transaction_hang),
        TEST(test_list_describe_and_abort),
        cmocka_unit_test(test_a_lack_of_memory_never_commits_a_part),
    };
    return cmocka_run_group_tests_name("transactor", tests, NULL, NULL);
}
