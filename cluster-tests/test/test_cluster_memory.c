/* Memory runs out while a follower cuts its log, which leaves it half cut. Its node goes on, and so does the replica,
 * by itself: the log is opened again, cut again, and in sync again.
 * Also: a warm cluster replicates without calling the allocator. */
#include "base/mem_cache.h"
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

enum { SEEDS = 12, HALF = 500000, SOME = 50000, ALL = 1000000 };

static int32_t short_id; /* whose memory runs out while it cuts; 0: nobody's */
static int failed_told;  /* logs that were left half cut */
static int64_t highest_start;

static const struct stele_partition *find(const struct sim_server *server)
{
    const struct stele_list *all = server->state == SIM_SERVER_SERVING ? &server->node->context.partitions : NULL;
    for (struct stele_list *at = all != NULL ? all->next : NULL; at != all; at = at->next) {
        const struct stele_partition *found = STELE_CONTAINER_OF(at, struct stele_partition, all);
        if (stele_uuid_equal(&found->key.topic_id, &topic_id))
            return found;
    }
    return NULL;
}

/* While it cuts, less often where a checkpoint comes first, which wants memory too; and then, until it could not be
 * opened once. */
static void starve(struct sim_server *server)
{
    const struct stele_partition *partition = find(server);
    if (server != &cluster.nodes[short_id - 1] || partition == NULL)
        return;
    if (failed_told == 0 && partition->replica.is_cutting)
        server->process.no_memory = partition->replica.cut == STELE_CUT_RESTART ? SOME : HALF;
    else if (failed_told > 0 && partition->state == STELE_PARTITION_OPENING && partition->opening.error.err == STELE_OK)
        server->process.no_memory = ALL;
    else
        server->process.no_memory = 0;
    if (partition->state != STELE_PARTITION_OPEN)
        return;
    int64_t start_offset = stele_log_start_offset(partition->log);
    assert_true(failed_told == 0 || start_offset >= highest_start); /* what is deleted does not come back */
    highest_start = start_offset;
}

static void note_failed(struct sim_server *server, const struct stele_trace_event *event)
{
    failed_told += server == &cluster.nodes[short_id - 1] && event->kind == STELE_TRACE_LOG_FAILED;
}

static void watch(int32_t node_id)
{
    struct sim_server *server = &cluster.nodes[node_id - 1];
    short_id = node_id;
    failed_told = 0;
    highest_start = 0;
    server->stepped = starve;
    server->traced = note_failed;
}

static bool is_led_by_another(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->leader_id != short_id;
}

static bool is_same(struct cluster_nodes *nodes)
{
    if (!is_whole(nodes))
        return false;
    for (int i = 0; i < CLUSTER_NODES; i++) {
        const struct stele_partition *of = find(&cluster.nodes[i]), *first = find(&cluster.nodes[0]);
        if (of == NULL || of->log == NULL || first->log == NULL || of->state != STELE_PARTITION_OPEN ||
            stele_log_end_offset(of->log) != stele_log_end_offset(first->log) ||
            stele_log_start_offset(of->log) != stele_log_start_offset(first->log))
            return false;
    }
    return true;
}

/* What it wrote as the leader that nobody heard any more is cut away. */
static void test_truncation(void **state)
{
    (void)state;
    int healed = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        const int replicas[] = {1, 2, 0};
        begin(seed, replicas, 3, "2");
        int32_t id = others[0];
        int64_t starts = cluster.nodes[id - 1].starts;
        assert_ok(put(-1, 10));
        cut(id, controller, true);
        cut(id, others[1], true);
        for (int i = 0; i < 4; i++)
            assert_ok(put_to(&topic_id, id, 1, 5, 50));
        watch(id);
        cluster_nodes_until(&cluster, is_led_by_another, "another leads");
        assert_ok(put(-1, 3));
        cut(id, controller, false);
        cut(id, others[1], false);
        cluster_nodes_until(&cluster, is_same, "the former leader is in sync");
        assert_int_equal(partition()->offline.count, 0);
        assert_int_equal(cluster.nodes[id - 1].starts, starts);
        assert_int_equal(stele_log_end_offset(replica(id)->log), 13);
        healed += failed_told > 0;
        assert_ok(put(-1, 1));
        end();
    }
    if (healed < 3)
        fail_msg("only %d logs were left half cut", healed);
}

/* Its end lies below the leader's start, which is within a batch: it begins anew, twice, and keeps that start. */
static void test_restart(void **state)
{
    (void)state;
    int healed = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        const int replicas[] = {1, 2, 0};
        begin(seed, replicas, 3, "2");
        assert_ok(put(-1, 3));
        kill_node(others[1], SIM_DEATH_KILL);
        cluster_nodes_until(&cluster, lacks_second_other, "the follower is out");
        assert_ok(put(-1, 10));
        assert_ok(put(-1, 5));
        struct stele_delete_records_partition part = {.topic_id = topic_id, .current_leader_epoch = -1, .offset = 15};
        const struct stele_request request = {
            .header.api = STELE_API_DELETE_RECORDS,
            .body.delete_records = {.partitions = &part, .partition_count = 1, .timeout_ms = 8000}};
        assert_ok(cluster_nodes_ask(&cluster, others[0], &request)->body.delete_records.results[0].err);
        watch(others[1]);
        sim_server_start(&cluster.nodes[others[1] - 1]);
        int64_t starts = cluster.nodes[others[1] - 1].starts;
        cluster_nodes_until(&cluster, is_same, "the follower is in sync");
        assert_int_equal(partition()->offline.count, 0);
        assert_int_equal(cluster.nodes[others[1] - 1].starts, starts);
        assert_int_equal(stele_log_start_offset(replica(others[1])->log), 15);
        healed += failed_told > 0;
        assert_ok(put(-1, 1));
        end();
    }
    if (healed < 3)
        fail_msg("only %d logs were left half cut", healed);
}

static struct stele_mem_cache caches[CLUSTER_NODES][SIM_SHARDS_MAX];
static struct stele_mem_source sources[CLUSTER_NODES];
static int allocations;

static struct stele_mem_cache *shard_cache(struct stele_mem *mem)
{
    struct sim_server *server = STELE_CONTAINER_OF(mem, struct sim_server, process.mem);
    for (int i = STELE_SHARD_DATA; i < server->shard_count; i++) {
        if (cluster.world.running == &server->envs[i])
            return &caches[server - cluster.nodes][i];
    }
    return NULL;
}

/* Counts on data shards only: the quorum and the heartbeats go on meanwhile. */
static void *counted_resize(void *ctx, void *ptr, size_t bytes)
{
    const struct stele_mem_source *source = ctx;
    allocations += bytes > 0 && shard_cache(&cluster.nodes[source - sources].process.mem) != NULL;
    return source->resize(source->ctx, ptr, bytes);
}

static void test_replication_allocates_nothing_once_warm(void **state)
{
    (void)state;
    enum { WARM = 130, ROUNDS = 180 }; /* in between, no varint of a message and no index grows */
    const int replicas[] = {1, 2, 0};
    begin(1, replicas, 3, "2");
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.messages", NULL)); /* a sync allocates */
    for (int n = 0; n < CLUSTER_NODES; n++) {
        struct stele_mem *mem = &cluster.nodes[n].process.mem;
        sources[n] = mem->source;
        mem->source = (struct stele_mem_source){.resize = counted_resize, .ctx = &sources[n]};
        mem->thread_cache = shard_cache;
        for (int i = 0; i < SIM_SHARDS_MAX; i++)
            stele_mem_cache_trim(mem, &caches[n][i], SIM_SHARDS_MAX);
    }
    struct stele_buf *batch = batch_of(1, 20);
    struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = -1, .timeout_ms = 3000, .partitions = &part, .partition_count = 1}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, partition()->leader_id, &request);
    asked->records = batch;
    for (int round = 0; round < ROUNDS; round++) {
        if (round == WARM) {
            assert_true(allocations > 0);
            allocations = 0;
        }
        asked->is_done = false;
        if (round > 0) /* again, on the same connection */
            sim_event_after(&cluster.world, &asked->send, 1);
        cluster_nodes_until(&cluster, all_answered, "the batch is answered");
        assert_ok(asked->err);
        assert_ok(asked->response.body.produce.results[0].err);
    }
    assert_int_equal(allocations, 0);
    cluster_ask_end(asked);
    for (int n = 0; n < CLUSTER_NODES; n++) {
        assert_int_equal(stele_log_end_offset(replica(n + 1)->log), ROUNDS);
        for (int i = 0; i < SIM_SHARDS_MAX; i++)
            stele_mem_cache_clear(&cluster.nodes[n].process.mem, &caches[n][i]);
    }
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_truncation),
        cmocka_unit_test(test_restart),
        cmocka_unit_test(test_replication_allocates_nothing_once_warm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
