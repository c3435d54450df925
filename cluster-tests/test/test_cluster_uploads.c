/* The write path of tiered storage and backups on three nodes: uploads, commits, retention and the deletion of objects.
 */
#include "base/test/support.h"
#include "cluster-tests/test/uploaded_partition.h"
#include "node/controller/active_tiers.h"
#include "node/controller/mirror_states.h"
#include "storage/log/log_compaction.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PUTS = 1 << STELE_BUCKET_PUT, DELETES = 1 << STELE_BUCKET_DELETE };

static void begin_tiered(size_t replica_count)
{
    begin_with_bucket(replica_count);
    set_topic("local.retention.bytes", "0");
    set_topic("remote.storage.enable", "true");
    assert_true(tier()->is_tiered);
}

static int64_t local_start(int32_t node_id)
{
    return stele_log_start_offset(replica(node_id)->log);
}

static void take_out(int32_t node_id)
{
    kill_node(node_id, SIM_DEATH_KILL);
    for (int i = 0; i < 3000 && stele_node_set_has(&partition()->isr, node_id); i++)
        run_ms(10);
    assert_false(stele_node_set_has(&partition()->isr, node_id));
}

static void elect_uncleanly(int32_t expected)
{
    const struct stele_partition_name name = {"t", 0};
    const struct stele_request request = {
        .header.api = STELE_API_ELECT_LEADERS,
        .body.elect_leaders = {.mode = STELE_ELECTION_UNCLEAN, .partitions = &name, .partition_count = 1}};
    assert_ok(ask(&request)->body.elect_leaders.results[0].err);
    cluster_nodes_until(&cluster, is_led, "the elected replica leads");
    assert_int_equal(partition()->leader_id, expected);
}

static int32_t awaited_node;

static bool is_registered(struct cluster_nodes *nodes)
{
    const int32_t node_id = cluster_nodes_leader(nodes);
    return node_id > 0 && cluster_nodes_control(nodes, awaited_node) != NULL && replica(awaited_node) != NULL &&
           stele_registry_is_active_node(&cluster_nodes_control(nodes, node_id)->active.registry, awaited_node);
}

/* The only replica in the ISR dies, and the other one, which was down, is elected. */
static void fail_over_to(int32_t node_id)
{
    awaited_node = node_id;
    kill_node(partition()->leader_id, SIM_DEATH_KILL);
    sim_server_start(&cluster.nodes[node_id - 1]);
    cluster_nodes_until(&cluster, is_registered, "the other replica is back");
    cluster_nodes_until(&cluster, is_leaderless, "the partition has no leader");
    elect_uncleanly(node_id);
}

/* Tiering. */

static void test_local_segments_go_only_after_their_upload(void **state)
{
    (void)state;
    begin_tiered(3);
    refuse(SIM_BUCKET_ALL_OPS, STELE_BUCKET_CREDENTIALS);
    put_batches(10);
    run_ms(3000);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        assert_int_equal(local_start(id), 0);
    assert_true(status().cause == STELE_BUCKET_CREDENTIALS && status().waiting_offsets == 20);
    assert_in_range(status().waiting_ms, 3000, 4000);
    assert_int_equal(metric(others[0], "stele_tier_failing_partitions"), 1);
    assert_in_range(bucket.started[STELE_BUCKET_PUT], 1, 10);

    refuse(0, STELE_BUCKET_OK);
    await_uploads();
    run_ms(2000);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
        assert_int_equal(local_start(id), 20);
        assert_int_equal(stele_partition__start_offset(replica(id)), 0);
    }
    assert_int_equal(chain_of(tier()).record_count, 20);
    assert_int_equal(stele_tier_bytes(tier()), chain_of(tier()).bytes);
    assert_true(status().cause == STELE_BUCKET_OK && status().waiting_ms == 0);
    expect_no_garbage();
    end_with_bucket();
}

static void test_an_idle_partition_makes_few_requests(void **state)
{
    (void)state;
    begin_tiered(1);
    put_batches(2);
    await_uploads();
    const int32_t version = tier()->version;
    const int64_t puts = bucket.started_for_pieces[STELE_BUCKET_PUT];
    run_ms(20000);
    assert_int_equal(tier()->version, version);
    assert_int_equal(bucket.started_for_pieces[STELE_BUCKET_PUT], puts);
    assert_in_range(bucket.started_for_pieces[STELE_BUCKET_LIST], 1,
                    3); /* the audits after 1, 5 and 21 times the delay */
    end_with_bucket();
}

static void test_pieces_follow_the_size_and_the_copy_lag(void **state)
{
    (void)state;
    begin_with_bucket(1);
    set_cluster("remote.upload.interval.ms", "3600000");
    set_topic("segment.bytes", "1000000");
    set_topic("remote.storage.enable", "true");
    assert_ok(put_sized(-1, 5, 60000)); /* larger than the buffer of the scan */
    run_ms(3000);
    assert_int_equal(tier()->end_offset, 0);
    set_cluster("remote.upload.bytes", "600");
    await_uploads();
    set_topic("remote.copy.lag.ms", "5000");
    put_batches(8);
    run_ms(3000);
    assert_true(tier()->end_offset == 5 && status().waiting_ms == 0);
    await_uploads();
    assert_int_equal(chain_of(tier()).piece_count, 4);
    assert_int_equal(chain_of(tier()).record_count, 21);
    end_with_bucket();
}

/* KAFKA-16511 and KAFKA-16890: a replica that joined later has rolled at other offsets. */
static void test_a_new_replica_copies_the_local_part_and_goes_on_uploading(void **state)
{
    (void)state;
    begin_tiered(1);
    put_batches(10);
    await_uploads();
    run_ms(1000);
    set_topic("local.retention.bytes", "-2");
    refuse(PUTS, STELE_BUCKET_BUSY);
    put_batches(2);
    set_topic("segment.bytes", "2048");
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = &others[1], .replica_count = 1};
    assert_ok(ask(&(struct stele_request){.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &moved, .partition_count = 1}})
                  ->body.reassign.results[0]
                  .err);
    cluster_nodes_until(&cluster, is_whole, "the replica has moved");
    assert_int_equal(partition()->leader_id, others[1]);
    assert_true(local_start(others[1]) == 20 && stele_log_bytes(leader()->log) < 1024);
    put_batches(8);
    refuse(0, STELE_BUCKET_OK);
    await_uploads();
    assert_int_equal(stele_partition__start_offset(leader()), 0);
    assert_int_equal(chain_of(tier()).record_count, 40);
    expect_no_garbage();
    end_with_bucket();
}

static bool has_two_epochs_in_the_bucket(struct cluster_nodes *nodes)
{
    return is_led(nodes) && tier()->head.leader_epoch > tier()->first.leader_epoch;
}

/* redpanda#3434: the deposed leader uploads the same offsets, and must neither overwrite nor commit them. */
static void test_a_deposed_leader_commits_nothing(void **state)
{
    (void)state;
    begin_tiered(3);
    put_batches(1);
    await_uploads();
    bucket.faults.held_ops = PUTS;
    put_batches(1);
    run_ms(500);
    const int32_t version = tier()->version, epoch = partition()->leader_epoch;
    cut(others[0], others[1], true);
    cut(others[0], controller, true);
    for (int i = 0; i < 3000 && partition()->leader_epoch == epoch; i++)
        run_ms(10);
    struct stele_tier_record stale = *tier();
    stale.version++;
    stale.start_offset = 1;
    const struct stele_altered_partition report = {
        .topic_id = topic_id, .leader_epoch = epoch, .report = STELE_REPORT_TIER, .tiers = &stale, .tier_count = 1};
    struct stele_active *active = &cluster_nodes_control(&cluster, controller)->active;
    struct stele_active_turn turn = {.active = active};
    enum stele_err refusal = STELE_OK;
    stele_arena_init(&turn.arena, &cluster.process.mem, STELE_MEM_SIM, 1 << 20);
    assert_ok(stele_active_commit_tier(&turn, others[0], stele_image_topic_of(&active->mlog->image, &topic_id), &report,
                                       &refusal));
    assert_int_equal(refusal, STELE_FENCED_LEADER_EPOCH);
    assert_int_equal(tier()->version, version);

    bucket.faults.held_ops = 0;
    cluster_nodes_until(&cluster, has_two_epochs_in_the_bucket, "the new leader has committed");
    run_ms(50); /* the held call arrives */
    assert_int_equal(piece_count(), 3);
    cut(others[0], others[1], false);
    cut(others[0], controller, false);
    cluster_nodes_until(&cluster, is_whole, "the old leader is back");
    assert_int_equal(chain_of(tier()).record_count, 4);
    expect_no_garbage();
    end_with_bucket();
}

static void expect_refusal(const struct stele_tier_record *next, enum stele_err expected)
{
    struct stele_active *active = &cluster_nodes_control(&cluster, controller)->active;
    const struct stele_altered_partition report = {.topic_id = topic_id,
                                                   .leader_epoch = partition()->leader_epoch,
                                                   .report = STELE_REPORT_TIER,
                                                   .tiers = next,
                                                   .tier_count = 1};
    struct stele_active_turn turn = {.active = active};
    enum stele_err refusal = STELE_OK;
    stele_arena_init(&turn.arena, &cluster.process.mem, STELE_MEM_SIM, 1 << 20);
    assert_ok(stele_active_commit_tier(&turn, partition()->leader_id,
                                       stele_image_topic_of(&active->mlog->image, &topic_id), &report, &refusal));
    assert_int_equal(refusal, expected);
}

static void test_the_controller_checks_a_record(void **state)
{
    (void)state;
    begin_tiered(1);
    put_batches(2);
    await_uploads();
    struct stele_tier_record next = *tier();
    expect_refusal(&next, STELE_INVALID_UPDATE_VERSION);
    next.version++;
    next.is_tiered = false;
    expect_refusal(&next, STELE_POLICY_VIOLATION);
    next.is_tiered = true;
    next.end_offset--;
    expect_refusal(&next, STELE_INVALID_REQUEST);
    next.end_offset += 2;
    expect_refusal(&next, STELE_INVALID_REQUEST);
    end_with_bucket();
}

/* KAFKA-15241. */
static void test_a_shorter_leader_restarts_where_the_bucket_ends(void **state)
{
    (void)state;
    begin_tiered(2);
    set_topic("local.retention.bytes", "-2");
    put_batches(2);
    take_out(others[1]);
    put_batches(3);
    await_uploads();
    fail_over_to(others[1]);
    assert_true(local_start(others[1]) == 10 && stele_log_end_offset(leader()->log) == 10);
    put_batches(1);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the old leader follows");
    await_uploads();
    assert_int_equal(chain_of(tier()).record_count, 12);
    assert_int_equal(stele_partition__start_offset(leader()), 0);
    end_with_bucket();
}

static void append_to_leader(uint8_t *bytes, size_t count)
{
    struct stele_append in = {
        .count = count, .origin = STELE_ORIGIN_COORDINATOR, .leader_epoch = partition()->leader_epoch};
    struct stele_appended appended;
    in.bytes = bytes;
    assert_ok(stele_log_append(leader()->log, &in, &appended));
}

static void begin_transaction(int64_t producer_id)
{
    const struct stele_batch_options options = {.producer_id = producer_id, .attributes = STELE_BATCH_TRANSACTIONAL};
    const struct stele_record_in record = {.timestamp = stele_env_wall_ms(&cluster.env.env)};
    struct stele_batch_builder *builder = stele_batch_builder_new(&cluster.process.mem, &options);
    struct stele_buf *batch = NULL;
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    append_to_leader(batch->bytes, batch->count);
    stele_buf_unref(batch);
    stele_batch_builder_free(builder);
}

/* Producer 1 commits and producer 2 aborts. Producer 3 keeps their markers from the bucket. */
static void test_a_restarted_leader_ends_the_transactions_of_the_bucket(void **state)
{
    (void)state;
    enum { TYPE_AT = STELE_BATCH_HEADER_BYTES + 7 };
    const struct stele_control controls[] = {{.type = STELE_CONTROL_COMMIT}, {.type = STELE_CONTROL_ABORT}};
    uint8_t marker[STELE_MARKER_BYTES];
    char key[STELE_PIECE_KEY_BYTES];
    begin_tiered(2);
    take_out(others[1]);
    for (int64_t id = 1; id <= 3; id++)
        begin_transaction(id);
    for (int i = 0; i < 2; i++) {
        stele_marker_encode(marker, i + 1, 0, &controls[i], stele_env_wall_ms(&cluster.env.env));
        append_to_leader(marker, sizeof(marker));
    }
    put_batches(1);
    run_ms(2000);
    assert_int_equal(tier()->end_offset, 2);
    refuse(SIM_BUCKET_ALL_OPS, STELE_BUCKET_BUSY);
    fail_over_to(others[1]);
    run_ms(1000);
    refuse(0, STELE_BUCKET_OK);
    run_ms(10000);
    assert_true(stele_log_end_offset(leader()->log) == 4 && tier()->end_offset == 4);
    const struct stele_piece_ref head = stele_tier_piece_ref(&tier()->head);
    stele_piece_key(&(struct stele_piece_owner){.topic_id = topic_id}, &head, key);
    const struct sim_object *object = bucket.objects;
    while (strcmp(object->key, key) != 0)
        object++;
    for (size_t i = 0; i < 2; i++) {
        struct stele_batch_header header;
        const uint8_t *batch = object->bytes + i * STELE_MARKER_BYTES;
        assert_ok(stele_batch_check(batch, STELE_MARKER_BYTES, &header));
        assert_int_equal(header.producer_id, i + 1);
        assert_int_equal(stele_get_i16(batch + TYPE_AT), controls[i].type);
    }
    end_with_bucket();
}

/* The bucket has records that the only replica had not synced. */
static void test_a_single_replica_goes_on_after_a_power_loss(void **state)
{
    (void)state;
    begin_tiered(1);
    set_topic("local.retention.bytes", "-2");
    set_topic("segment.bytes", "100000");
    set_topic("flush.messages", "1000");
    int restarts = 0;
    for (int64_t end_offset = 10; end_offset <= 50; end_offset += 10) {
        put_batches(5);
        await_uploads();
        kill_node(others[0], SIM_DEATH_POWER_ORDERED);
        cluster_nodes_start(&cluster);
        assert_int_equal(stele_log_end_offset(leader()->log), end_offset);
        assert_int_equal(stele_partition__start_offset(leader()), 0);
        assert_int_equal(chain_of(tier()).record_count, end_offset);
        restarts += local_start(others[0]) == end_offset;
    }
    assert_true(restarts > 0);
    end_with_bucket();
}

/* Leaves others[0] down with 12 offsets, of which the bucket has 2. The other replica leads with 6, all uploaded. */
static void make_two_histories(void)
{
    put_batches(1);
    await_uploads();
    take_out(others[1]);
    refuse(PUTS, STELE_BUCKET_BUSY);
    put_batches(5);
    fail_over_to(others[1]);
    refuse(0, STELE_BUCKET_OK);
    put_batches(2);
    await_uploads();
}

static void test_a_leader_with_other_records_restarts_too(void **state)
{
    (void)state;
    begin_tiered(2);
    set_topic("local.retention.bytes", "-2");
    make_two_histories();
    fail_over_to(others[0]);
    assert_true(local_start(others[0]) == 6 && stele_log_end_offset(leader()->log) == 6);
    end_with_bucket();
}

static struct stele_active_turn mirror_turn;
static void (*mirror_change)(struct stele_partition_state *state);

static void write_mirror_state(struct stele_active_turn *turn)
{
    struct stele_partition_state next = *partition();
    mirror_change(&next);
    assert_ok(stele_active_add_partition(turn, &topic_id, 0, &next));
    stele_active_write(turn);
}

static void mirror_state_written(struct stele_active_turn *turn, enum stele_err err)
{
    (void)turn;
    assert_ok(err);
}

static void truncate_to_five(struct stele_partition_state *state)
{
    stele_mirror_state_copy(state, 0);
    stele_mirror_state_truncate(state, 5);
}

static void stop_copying(struct stele_partition_state *state)
{
    state->mirror_state = STELE_MIRROR_NONE;
    state->leader_epoch++;
    state->partition_epoch++;
}

/* The controller writes the states of a mirror that has no source. */
static void change_mirror_state(void (*change)(struct stele_partition_state *state))
{
    mirror_change = change;
    mirror_turn = (struct stele_active_turn){.begin = write_mirror_state, .done = mirror_state_written};
    cluster.world.running = &cluster.nodes[controller - 1].envs[STELE_SHARD_CONTROL];
    stele_active_take(&cluster_nodes_control(&cluster, controller)->active, &mirror_turn);
    cluster.world.running = NULL;
    run_ms(500);
}

static void test_a_mirrors_truncation_reaches_the_bucket(void **state)
{
    (void)state;
    begin_tiered(1);
    set_cluster("remote.upload.bytes", "300");
    set_topic("segment.bytes", "100000");
    refuse(PUTS, STELE_BUCKET_BUSY);
    for (int i = 0; i < 12; i++)
        assert_ok(put_sized(-1, 1, 110));
    refuse(0, STELE_BUCKET_OK);
    await_uploads();
    run_ms(1000);
    replica(others[0])->tier.is_reporting = true; /* as if an earlier report were slow */
    change_mirror_state(truncate_to_five);
    assert_int_equal(partition()->mirror_state, STELE_MIRROR_TRUNCATING);
    replica(others[0])->tier.is_reporting = false;
    run_ms(1000);
    assert_true(partition()->mirror_state == STELE_MIRROR_COPYING && tier()->end_offset == 5);
    assert_true(tier()->head.base_offset == 4 && stele_log_end_offset(leader()->log) == 5);
    change_mirror_state(stop_copying);
    put_batches(1);
    await_uploads();
    assert_int_equal(chain_of(tier()).record_count, 7);
    expect_no_garbage();
    end_with_bucket();
}

/* KAFKA-15351, KAFKA-17062 and redpanda#8945. */
static void test_retention_covers_both_tiers(void **state)
{
    (void)state;
    begin_tiered(2);
    set_cluster("remote.upload.bytes", "1");
    put_batches(10);
    await_uploads();
    const int64_t batch_bytes = stele_tier_bytes(tier()) / 10;
    char limit[24];
    (void)snprintf(limit, sizeof(limit), "%lld", 4LL * batch_bytes);
    set_topic("retention.bytes", limit);
    assert_int_equal(tier()->start_offset, 12);
    assert_int_equal(stele_partition__start_offset(replica(others[1])), 12);
    run_ms(DELETE_DELAY_MS / 2);
    assert_int_equal(piece_count(), 10);
    expect_no_garbage();

    set_topic("retention.ms", "1000");
    run_ms(1000);
    assert_true(tier()->start_offset == 20 && tier()->end_offset == 20);
    expect_no_garbage();
    set_topic("retention.ms", "-1");
    put_batches(1);
    await_uploads();
    assert_int_equal(chain_of(tier()).record_count, 2);
    end_with_bucket();
}

/* One segment has two large records that are uploaded, and many small ones that wait. */
static void test_retention_does_not_overrate_the_records_that_wait(void **state)
{
    (void)state;
    begin_tiered(2);
    set_topic("local.retention.bytes", "-2");
    set_cluster("remote.upload.bytes", "1");
    put_batches(10);
    await_uploads();
    refuse(PUTS, STELE_BUCKET_UNREACHABLE);
    const int64_t local_bytes = stele_log_bytes(leader()->log);
    assert_ok(put_sized(-1, 20, 1));
    const int64_t after_first = stele_tier_bytes(tier()) / 10 * 9 + stele_log_bytes(leader()->log) - local_bytes;
    char limit[24];
    (void)snprintf(limit, sizeof(limit), "%lld", (long long)after_first + 1);
    set_topic("retention.bytes", limit);
    run_ms(10000);
    assert_int_equal(tier()->start_offset, 0);

    refuse(0, STELE_BUCKET_OK);
    await_uploads();
    (void)snprintf(limit, sizeof(limit), "%lld", (long long)after_first);
    set_topic("retention.bytes", limit);
    assert_int_equal(tier()->start_offset, 2);
    end_with_bucket();
}

static void corrupt_the_first_batch(struct sim_bucket *of, const struct stele_bucket_call *call)
{
    char path[STELE_PATH_BYTES + 32];
    if (call->op != STELE_BUCKET_PUT || call->put.parts[0].file == NULL)
        return;
    of->called = NULL;
    (void)snprintf(path, sizeof(path), "%s/%020d.log", stele_log_dir(leader()->log), 0);
    assert_ok(sim_disk_flip(cluster.nodes[partition()->leader_id - 1].disk, path, STELE_BATCH_HEADER_BYTES + 1, 1));
}

/* After the batch was verified, and before the PUT has read it. */
static void test_corruption_during_an_upload_stays_local(void **state)
{
    (void)state;
    begin_tiered(2);
    bucket.called = corrupt_the_first_batch;
    put_batches(2);
    run_ms(10000);
    assert_null(bucket.called);
    await_uploads();
    assert_int_equal(chain_of(tier()).record_count, 4);
    end_with_bucket();
}

static void test_objects_stay_for_the_delay(void **state)
{
    (void)state;
    begin_tiered(1);
    put_batches(2);
    await_uploads();
    run_ms(2 * DELETE_DELAY_MS);
    const struct stele_tier_record old = *tier();
    assert_ok(trim(-1).err);
    run_ms(DELETE_DELAY_MS / 2);
    assert_int_equal(chain_of(&old).record_count, 4);
    expect_no_garbage();
    end_with_bucket();
}

/* More pieces than one catalogue lists. */
static void test_a_long_chain_is_audited_and_expires(void **state)
{
    (void)state;
    begin_tiered(1);
    set_cluster("remote.upload.bytes", "1");
    set_topic("segment.bytes", "100000");
    bucket.faults.lost_responses = 30;
    for (int i = 0; i < 300; i++)
        assert_ok(put(-1, 1));
    await_uploads();
    bucket.faults.lost_responses = 0;
    assert_true(bucket.lost > 0);
    expect_no_garbage();
    assert_int_equal(piece_count(), 300);
    assert_ok(trim(100).err);
    expect_no_garbage();
    assert_int_equal(tier()->first.base_offset, 100);
    end_with_bucket();
}

static void test_delete_records_needs_no_bucket(void **state)
{
    (void)state;
    begin_tiered(3);
    put_batches(5);
    await_uploads();
    bucket.faults.held_ops = SIM_BUCKET_ALL_OPS;
    put_batches(5);
    run_ms(500);
    struct stele_delete_records_result result = trim(3);
    assert_true(result.err == STELE_OK && result.low_watermark == 3 && tier()->start_offset == 3);
    result = trim(15);
    assert_true(result.err == STELE_OK && result.low_watermark == 15 && tier()->end_offset == 15);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        assert_int_equal(local_start(id), 15);
    bucket.faults.held_ops = 0;
    await_uploads();
    assert_int_equal(chain_of(tier()).record_count, 5);
    expect_no_garbage();
    end_with_bucket();
}

static void test_a_new_start_wakes_the_fetches_of_a_held_log(void **state)
{
    (void)state;
    begin_tiered(3);
    put_batches(5);
    await_uploads();
    struct stele_partition *follower = replica(partition()->leader_id % CLUSTER_NODES + 1);
    struct stele_fetch_watch *watch = stele_fetch_watch_new(follower->shard);
    assert_true(stele_partition__claim(follower, STELE_HOLDER_MOVER, NULL));
    watch->owner = follower->shard;
    stele_partition__watch(follower, watch);
    (void)trim(3);
    assert_int_equal(stele_partition__start_offset(follower), 3);
    assert_int_equal(stele_partition__unreported(follower), 0);
    stele_partition__release(follower);
    stele_fetch_watch_unref(watch);
    end_with_bucket();
}

static bool proposes(struct cluster_nodes *nodes)
{
    (void)nodes;
    return stele_partition__is_proposing(replica(others[0]));
}

/* The first record names the start offset from before the deletion. */
static void test_a_deletion_during_the_first_commit_stays(void **state)
{
    (void)state;
    begin_with_bucket(1);
    set_cluster("remote.backup.enable", "true");
    put_batches(3);
    await_uploads();
    const struct stele_altered_setting setting = {"remote.storage.enable", "true"};
    (void)cluster_nodes_send(&cluster, controller,
                             &(struct stele_request){.header.api = STELE_API_ALTER_SETTINGS,
                                                     .body.alter_settings = {.kind = STELE_SUBJECT_TOPIC,
                                                                             .subject = "t",
                                                                             .settings = &setting,
                                                                             .setting_count = 1}});
    while (!proposes(&cluster))
        cluster_nodes_run(&cluster, 10);
    cut(others[0], controller, true);
    const struct stele_delete_records_partition part = {.topic_id = topic_id, .current_leader_epoch = -1, .offset = 4};
    (void)cluster_nodes_send(
        &cluster, others[0],
        &(struct stele_request){
            .header.api = STELE_API_DELETE_RECORDS,
            .body.delete_records = {.partitions = &part, .partition_count = 1, .timeout_ms = 5000}});
    run_ms(50);
    cut(others[0], controller, false);
    cluster_nodes_until(&cluster, all_answered, "the records are deleted");
    run_ms(1000);
    assert_true(tier()->is_tiered);
    assert_int_equal(stele_partition__start_offset(leader()), 4);
    end_with_bucket();
}

static bool has_job(struct cluster_nodes *nodes)
{
    (void)nodes;
    return replica(others[0])->owner.job_count > 0;
}

static void reassign(size_t replica_count)
{
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = others, .replica_count = replica_count};
    assert_ok(ask(&(struct stele_request){.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &moved, .partition_count = 1}})
                  ->body.reassign.results[0]
                  .err);
    run_ms(3000);
    assert_int_equal(partition()->isr.count, replica_count);
}

/* Removing a replica begins a leader epoch, which ends the task. The simulator's heap notices a later use of it. */
static void test_a_new_epoch_during_the_read_of_a_piece_ends_its_task(void **state)
{
    (void)state;
    begin_tiered(1);
    const int64_t job_us_max = cluster.world.job_us_max;
    for (int round = 0; round < 8; round++) { /* the delay of a job is drawn, and often too short */
        reassign(2);
        assert_ok(put(-1, 1));
        cluster.world.job_us_max = SECOND_US;
        cluster_nodes_until(&cluster, has_job, "the leader reads the records");
        cluster.world.job_us_max = job_us_max;
        reassign(1);
        await_uploads();
    }
    expect_no_garbage();
    end_with_bucket();
}

/* redpanda#8959: the node dies between the upload and its commit. */
static void test_failed_uploads_are_deleted(void **state)
{
    (void)state;
    begin_tiered(1);
    bucket.faults.delay_us = 100000;
    put_batches(1);
    while (piece_count() == 0)
        run_ms(1);
    kill_node(others[0], SIM_DEATH_KILL);
    assert_int_equal(tier()->end_offset, 0);
    cluster_nodes_start(&cluster);
    await_uploads();
    assert_int_equal(piece_count(), 2);
    expect_no_garbage();

    bucket.faults.held_ops = PUTS;
    set_topic("local.retention.bytes", "-2");
    assert_ok(trim(-1).err);
    put_batches(1);
    run_ms(500);
    bucket.faults.lost_responses = 1000; /* and no upload follows that would outdate it */
    bucket.faults.held_ops = 0;
    run_ms(1000);
    set_topic("remote.log.copy.disable", "true");
    bucket.faults.lost_responses = 0;
    assert_true(piece_count() > 1);
    expect_no_garbage();
    end_with_bucket();
}

/* The sweep finds the piece in the bucket before the leader hears that its upload has succeeded. */
static void test_a_sweep_spares_an_upload_in_progress(void **state)
{
    (void)state;
    begin_tiered(1);
    for (int i = 0; i < 30; i++) {
        put_batches(1);
        run_ms(200);
    }
    await_uploads();
    assert_true(bucket.started[STELE_BUCKET_LIST] >= 2);
    assert_int_equal(chain_of(tier()).record_count, 60);
    end_with_bucket();
}

static void remove_head(void)
{
    const struct stele_piece_ref head = stele_tier_piece_ref(&tier()->head);
    char key[STELE_PIECE_KEY_BYTES];
    stele_piece_key(&(struct stele_piece_owner){.topic_id = topic_id}, &head, key);
    sim_bucket_remove(&bucket, key);
}

static void test_a_deleted_head_is_replaced_or_reported(void **state)
{
    (void)state;
    begin_with_bucket(1);
    set_topic("remote.storage.enable", "true");
    put_batches(4);
    await_uploads();
    remove_head();
    put_batches(1);
    await_uploads();
    assert_int_equal(chain_of(tier()).record_count, 10);

    set_topic("local.retention.bytes", "0");
    run_ms(1000);
    remove_head();
    put_batches(1);
    run_ms(2000);
    assert_int_equal(status().cause, STELE_BUCKET_NO_OBJECT);
    assert_non_null(strstr(status().message, "below offset 10 with stele topic trim"));
    assert_int_equal(local_start(others[0]), 10);
    assert_ok(trim(10).err);
    await_uploads();
    assert_int_equal(status().cause, STELE_BUCKET_OK);
    end_with_bucket();
}

static void test_tiering_is_turned_off_as_in_kafka(void **state)
{
    (void)state;
    begin_tiered(2);
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "cleanup.policy", "compact"), STELE_INVALID_CONFIG);
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "local.retention.ms", "30d"), STELE_INVALID_CONFIG);
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "remote.log.copy.disable", "true"), STELE_INVALID_CONFIG);
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "remote.storage.enable", "false"), STELE_INVALID_CONFIG);
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "remote.storage.enable", NULL), STELE_INVALID_CONFIG);
    put_batches(5);
    await_uploads();
    run_ms(1000);
    set_topic("local.retention.bytes", "-2");
    set_topic("remote.log.copy.disable", "true");
    put_batches(5);
    run_ms(2000);
    assert_true(tier()->end_offset == 10 && stele_partition__start_offset(leader()) == 0);

    set_topic("remote.log.delete.on.disable", "true");
    set_topic("remote.storage.enable", "false");
    assert_false(tier()->is_tiered);
    assert_int_equal(stele_partition__start_offset(replica(others[1])), 10);
    expect_no_garbage();
    assert_int_equal(piece_count(), 0);
    set_topic("remote.log.copy.disable", "false");
    set_topic("remote.storage.enable", "true");
    await_uploads();
    assert_int_equal(chain_of(tier()).record_count, 10);
    end_with_bucket();
}

static bool is_purged(struct cluster_nodes *nodes)
{
    const int32_t node_id = cluster_nodes_leader(nodes);
    return node_id > 0 && cluster_nodes_control(nodes, node_id)->mlog.image.purges == NULL;
}

static bool has_no_pieces(struct cluster_nodes *nodes)
{
    (void)nodes;
    return piece_count() == 0;
}

static void test_the_objects_of_a_removed_topic_are_deleted(void **state)
{
    (void)state;
    begin_tiered(3);
    put_batches(8);
    await_uploads();
    refuse(DELETES, STELE_BUCKET_DENIED);
    assert_ok(ask(&(struct stele_request){.header.api = STELE_API_DELETE_TOPIC,
                                          .body.delete_topic = {.name = "t", .timeout_ms = 5000}})
                  ->body.delete_topic.err);
    run_ms(3 * DELETE_DELAY_MS);
    assert_true(piece_count() > 0 && !is_purged(&cluster));
    kill_node(controller, SIM_DEATH_KILL);
    refuse(0, STELE_BUCKET_OK);
    cluster_nodes_until(&cluster, has_no_pieces, "the next controller has deleted the objects");
    sim_server_start(&cluster.nodes[controller - 1]);
    cluster_nodes_until(&cluster, is_purged, "the topic has left the metadata");
    end_with_bucket();
}

static void test_a_late_upload_to_a_removed_topic_is_deleted(void **state)
{
    (void)state;
    begin_tiered(1);
    refuse(PUTS, STELE_BUCKET_BUSY);
    put_batches(1);
    cut(others[0], others[1], true);
    cut(others[0], controller, true);
    assert_ok(ask(&(struct stele_request){.header.api = STELE_API_DELETE_TOPIC,
                                          .body.delete_topic = {.name = "t", .timeout_ms = 5000}})
                  ->body.delete_topic.err);
    run_ms(5 * DELETE_DELAY_MS);
    refuse(0, STELE_BUCKET_OK);
    for (int i = 0; i < 3000 && piece_count() == 0; i++)
        run_ms(10);
    assert_int_equal(piece_count(), 1);
    cut(others[0], others[1], false);
    cut(others[0], controller, false);
    cluster_nodes_until(&cluster, is_purged, "the topic has left the metadata");
    assert_int_equal(piece_count(), 0);
    end_with_bucket();
}

/* Backups. */

static int32_t model[KEYED_KEYS];

static void write_key(int key, int32_t value)
{
    struct stele_buf *batch = keyed_batch(&cluster.process.mem, stele_env_wall_ms(&cluster.env.env), key, value);
    const struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    struct cluster_ask *asked = cluster_nodes_send(
        &cluster, partition()->leader_id,
        &(struct stele_request){
            .header.api = STELE_API_PRODUCE,
            .body.produce = {.acks = -1, .timeout_ms = 5000, .partitions = &part, .partition_count = 1}});
    asked->records = batch;
    cluster_nodes_until(&cluster, all_answered, "the record is acknowledged");
    assert_ok(asked->response.body.produce.results[0].err);
    cluster_ask_end(asked);
    model[key] = value;
}

static void begin_compacted(void)
{
    begin_with_bucket(1);
    memset(model, 0, sizeof(model));
    set_topic("cleanup.policy", "compact");
    set_topic("segment.ms", "500");
    set_topic("delete.retention.ms", "200");
    set_topic("min.cleanable.dirty.ratio", "0");
    set_cluster("remote.backup.enable", "true");
    for (int key = 1; key <= 20; key++)
        write_key(key, key);
    await_uploads();
}

static void test_a_backup_never_holds_the_local_log(void **state)
{
    (void)state;
    begin_with_bucket(2);
    set_cluster("remote.backup.enable", "true");
    put_batches(3);
    await_uploads();
    assert_true(!tier()->is_tiered && chain_of(tier()).record_count == 6);
    refuse(SIM_BUCKET_ALL_OPS, STELE_BUCKET_UNREACHABLE);
    put_batches(7);
    set_topic("retention.bytes", "700");
    run_ms(2000);
    assert_int_equal(local_start(others[0]), 12);
    refuse(0, STELE_BUCKET_OK);
    await_uploads();
    assert_true(tier()->start_offset == 12 && chain_of(tier()).record_count == 8);
    end_with_bucket();
}

static void test_a_diverged_backup_is_replaced(void **state)
{
    (void)state;
    begin_with_bucket(2);
    set_cluster("remote.backup.enable", "true");
    make_two_histories();
    fail_over_to(others[0]);
    assert_true(local_start(others[0]) == 0 && stele_log_end_offset(leader()->log) == 12);
    await_uploads();
    assert_int_equal(tier()->first.leader_epoch, partition()->leader_epoch);
    assert_int_equal(chain_of(tier()).record_count, 12);
    end_with_bucket();
}

static void test_a_backup_brings_back_no_deleted_key(void **state)
{
    (void)state;
    begin_compacted();
    refuse(PUTS, STELE_BUCKET_BUSY);
    write_key(1, KEYED_DELETED);
    const int64_t tombstone_end = stele_log_end_offset(leader()->log);
    for (int i = 0; i < 100 && stele_log_compaction(leader()->log)->tombstone_horizon < tombstone_end; i++) {
        write_key(2, 100 + i);
        run_ms(600);
    }
    run_ms(1000);
    set_cluster("remote.upload.bytes", "300");
    const int32_t version = tier()->version;
    refuse(0, STELE_BUCKET_OK);
    while (tier()->version == version)
        run_ms(1);
    assert_int_equal(chain_of(tier()).values[20], 20); /* no part of the new chain is committed */
    await_uploads();
    const struct chain chain = chain_of(tier());
    assert_memory_equal(chain.values, model, sizeof(model));
    end_with_bucket();
}

/* The first, a middle and the last piece, and then all of them. Nobody writes meanwhile. */
static void test_a_backup_that_lost_a_piece_is_replaced(void **state)
{
    (void)state;
    for (int lost = 0; lost <= 3; lost++) {
        struct stele_piece_ref pieces[3];
        char key[STELE_PIECE_KEY_BYTES];
        begin_with_bucket(1);
        set_cluster("remote.backup.enable", "true");
        for (int i = 0; i < 3; i++) {
            put_batches(1);
            await_uploads();
            pieces[i] = stele_tier_piece_ref(&tier()->head);
        }
        run_ms(7 * DELETE_DELAY_MS);
        assert_true(tier()->first.nonce == pieces[0].nonce); /* audits leave a whole chain alone */
        for (int i = 0; i < 3; i++) {
            stele_piece_key(&(struct stele_piece_owner){.topic_id = topic_id}, &pieces[i], key);
            if (i == lost || lost == 3)
                sim_bucket_remove(&bucket, key);
        }
        run_ms(20 * DELETE_DELAY_MS);
        assert_int_equal(chain_of(tier()).record_count, 6);
        const int32_t version = tier()->version;
        expect_no_garbage();
        assert_true(tier()->version == version && status().cause == STELE_BUCKET_OK);
        end_with_bucket();
    }
}

static void test_a_leader_without_a_bucket_reports_its_unreadable_records(void **state)
{
    (void)state;
    begin_tiered(1);
    put_batches(4);
    await_uploads();
    run_ms(2000);
    kill_node(others[0], SIM_DEATH_KILL);
    cluster.nodes[others[0] - 1].bucket = NULL;
    sim_server_start(&cluster.nodes[others[0] - 1]);
    run_ms(5000);
    assert_int_equal(status().cause, STELE_BUCKET_SETUP);
    assert_non_null(strstr(status().message, "cannot be read"));
    end_with_bucket();
}

static void test_a_compacted_backup_stays_small(void **state)
{
    (void)state;
    begin_compacted();
    for (int i = 0; i < 200; i++) {
        write_key(1, 100 + i);
        run_ms(20);
    }
    run_ms(2000);
    await_uploads();
    const struct chain chain = chain_of(tier());
    assert_memory_equal(chain.values, model, sizeof(model));
    assert_true(chain.bytes <= 2 * stele_log_bytes(leader()->log) && chain.record_count < 60);
    end_with_bucket();
}

/* The next compaction makes the chain more than twice as large as the log. Each call takes 100 ms from now on. */
static void bloat_backup(void)
{
    begin_compacted();
    set_topic("min.cleanable.dirty.ratio", "1");
    set_cluster("remote.upload.bytes", "1");
    for (int i = 0; i < 60; i++)
        write_key(1, 100 + i);
    run_ms(600);
    write_key(1, 1);
    await_uploads();
    bucket.faults.delay_us = 100000;
    set_topic("min.cleanable.dirty.ratio", "0");
}

static void test_a_backup_advances_while_it_is_replaced(void **state)
{
    (void)state;
    bloat_backup();
    bucket.faults.delay_us = 200000;
    const uint64_t first = tier()->first.nonce;
    int rounds = 0;
    for (; tier()->first.nonce == first; rounds++) {
        assert_true(rounds < 15);
        write_key(2 + rounds, KEYED_DELETED);
        run_ms(3000);
        assert_int_equal(tier()->end_offset, stele_log_end_offset(leader()->log));
    }
    assert_true(rounds > 2);
    run_ms(3000);
    expect_no_garbage();
    assert_memory_equal(chain_of(tier()).values, model, sizeof(model));
    assert_true(stele_log_compaction(leader()->log)->tombstone_horizon > 0);
    end_with_bucket();
}

static void test_a_replacement_keeps_its_progress_through_outages(void **state)
{
    (void)state;
    bloat_backup();
    const uint64_t first = tier()->first.nonce;
    for (int rounds = 0; tier()->first.nonce == first; rounds++) {
        assert_true(rounds < 15);
        run_ms(2000);
        refuse(PUTS, STELE_BUCKET_BUSY);
        run_ms(500);
        refuse(0, STELE_BUCKET_OK);
    }
    expect_no_garbage();
    assert_memory_equal(chain_of(tier()).values, model, sizeof(model));
    end_with_bucket();
}

static char warning[STELE_BUCKET_TEXT_BYTES];

static void keep_warning(struct sim_server *server, const struct stele_trace_event *event)
{
    (void)server;
    if (event->kind == STELE_TRACE_TIER_FAILED)
        (void)snprintf(warning, sizeof(warning), "%s", event->text);
}

static void set_clocks(int64_t skew_ms)
{
    for (int i = 0; i < CLUSTER_NODES; i++)
        cluster.nodes[i].wall_skew_ms = cluster.nodes[i].process.wall_skew_ms = skew_ms;
}

/* Returns the record of the backup, which ends at offset 10. The new leader's log ends at 4. */
static struct stele_tier_record supersede_backup(const char *retention_ms, int64_t skew_ms)
{
    begin_with_bucket(2);
    set_topic("retention.ms", retention_ms);
    set_cluster("remote.backup.enable", "true");
    put_batches(2);
    take_out(others[1]);
    put_batches(3);
    await_uploads();
    const struct stele_tier_record old = *tier();
    cluster.nodes[others[1] - 1].traced = keep_warning;
    set_clocks(skew_ms);
    fail_over_to(others[1]);
    return old;
}

static void test_the_snapshot_before_a_superseded_backup_is_marked(void **state)
{
    (void)state;
    (void)supersede_backup("-1", 0);
    const size_t marked = count_objects("-d.checkpoint");
    run_ms(400);
    assert_int_equal(count_objects("-d.checkpoint"), marked + 1);
    end_with_bucket();
}

static void test_a_leader_that_lacks_backed_up_records_warns(void **state)
{
    (void)state;
    (void)supersede_backup("-1", 0);
    assert_non_null(
        strstr(warning, "the log, which ends at offset 4, lacks records of its backup, which ends at offset 10"));
    end_with_bucket();
}

/* The objects go when their offsets are deleted, or when their time is over. */
static void test_a_superseded_backup_is_kept(void **state)
{
    (void)state;
    for (int expires = 0; expires < 2; expires++) {
        const struct stele_tier_record old = supersede_backup(expires ? "30000" : "-1", 0);
        put_batches(expires ? 1 : 4);
        await_uploads();
        cluster_nodes_start(&cluster);
        cluster_nodes_until(&cluster, is_whole, "the old leader follows");
        kill_node(partition()->leader_id, SIM_DEATH_KILL);
        run_ms(12 * DELETE_DELAY_MS);
        assert_true(status().superseded_offset == 4 && status().superseded_end_offset == 10);
        assert_true(tier()->first.nonce != old.first.nonce && chain_of(&old).record_count == 10);
        if (expires)
            run_ms(20000);
        else
            assert_ok(trim(10).err);
        expect_no_garbage();
        assert_int_equal(status().superseded_end_offset, 0);
        end_with_bucket();
    }
}

static void test_clocks_that_are_behind_shorten_no_keeping(void **state)
{
    (void)state;
    const int64_t day_ms = INT64_C(24) * 3600 * 1000;
    const struct stele_tier_record old = supersede_backup("-1", -10 * day_ms);
    await_uploads();
    set_clocks(0);
    run_ms(12 * DELETE_DELAY_MS);
    assert_in_range(status().superseded_until_ms - old.head.timestamp, 7 * day_ms, 8 * day_ms);
    assert_int_equal(chain_of(&old).record_count, 10);
    end_with_bucket();
}

/* Defaults. */

static void restart_with(const char *name, const char *value)
{
    cluster_nodes_stop(&cluster);
    cluster_nodes_set(&cluster, name, value);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the partition is back");
    run_ms(500);
}

static void test_no_default_turns_tiering_off(void **state)
{
    (void)state;
    begin_with_bucket(1);
    set_cluster("log.remote.storage.enable", "true");
    set_topic("remote.log.delete.on.disable", "true");
    assert_true(tier()->is_tiered);
    assert_int_equal(alter(STELE_SUBJECT_CLUSTER, "", "log.remote.storage.enable", "false"), STELE_INVALID_CONFIG);
    assert_int_equal(alter(STELE_SUBJECT_CLUSTER, "", "log.remote.storage.enable", NULL), STELE_INVALID_CONFIG);
    assert_int_equal(alter(STELE_SUBJECT_CLUSTER, "", "log.cleanup.policy", "compact"), STELE_INVALID_CONFIG);
    set_topic("remote.storage.enable", "true");
    set_cluster("log.remote.storage.enable", "false");
    end_with_bucket();
}

static void test_no_file_deletes_the_records_in_the_bucket(void **state)
{
    (void)state;
    begin_with_bucket(1);
    restart_with("log.remote.storage.enable", "true");
    set_topic("remote.log.delete.on.disable", "true");
    put_batches(5);
    await_uploads();
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "cleanup.policy", "compact"), STELE_INVALID_CONFIG);
    restart_with("log.remote.storage.enable", "false");
    assert_true(tier()->is_tiered);
    restart_with("log.cleanup.policy", "compact");
    expect_no_garbage();
    assert_true(tier()->is_tiered && chain_of(tier()).record_count == 10);
    set_topic("remote.storage.enable", "false");
    assert_false(tier()->is_tiered);
    end_with_bucket();
}

static void test_a_tiered_log_is_never_compacted(void **state)
{
    (void)state;
    begin_with_bucket(1);
    restart_with("log.remote.storage.enable", "true");
    set_topic("min.cleanable.dirty.ratio", "0");
    for (int i = 0; i < 40; i++)
        write_key(1, i + 1);
    await_uploads();
    restart_with("log.remote.storage.enable", "false");
    assert_int_equal(alter(STELE_SUBJECT_TOPIC, "t", "cleanup.policy", "compact"), STELE_INVALID_CONFIG);
    restart_with("log.cleanup.policy", "compact");
    run_ms(3000);
    assert_int_equal(stele_log_compaction(leader()->log)->cleaned_offset, 0);
    set_topic("remote.log.delete.on.disable", "true");
    set_topic("remote.storage.enable", "false");
    run_ms(3000);
    assert_true(!tier()->is_tiered && stele_log_compaction(leader()->log)->cleaned_offset > 0);
    end_with_bucket();
}

/* Another bucket. */

static struct sim_bucket aside;

/* As a mount that goes, and leaves an empty directory. */
static void unmount(void)
{
    aside = bucket;
    bucket.objects = NULL;
    bucket.count = bucket.capacity = 0;
}

static void mount(void)
{
    while (bucket.count > 0)
        sim_bucket_remove(&bucket, bucket.objects[0].key);
    free(bucket.objects);
    bucket.objects = aside.objects;
    bucket.count = aside.count;
    bucket.capacity = aside.capacity;
}

static void test_nothing_is_uploaded_to_another_bucket(void **state)
{
    (void)state;
    begin_with_bucket(1);
    set_topic("remote.storage.enable", "true");
    for (int64_t end_offset = 0; end_offset <= 2; end_offset += 2) { /* without a chain, and with one */
        const uint64_t first = tier()->first.nonce;
        run_ms(100); /* the controller's round ends */
        unmount();
        if (end_offset > 0)
            restart_with("log.dirs", "a");
        put_batches(1);
        run_ms(2000);
        assert_true(piece_count() == 0 && tier()->end_offset == end_offset);
        assert_int_equal(status().cause, STELE_BUCKET_NO_BUCKET);
        mount();
        await_uploads();
        assert_true(first == 0 || tier()->first.nonce == first);
    }
    assert_int_equal(chain_of(tier()).record_count, 4);
    end_with_bucket();
}

/* The first controller has a bucket of its own, and is cut off while it writes the marker. */
static void test_a_deposed_controller_marks_no_bucket(void **state)
{
    (void)state;
    static const int places[] = {0};
    begin_nodes(1, "remote.upload.interval.ms", "200");
    sim_bucket_init(&bucket, &cluster.world);
    sim_bucket_init(&aside, &cluster.world);
    aside.faults.held_ops = PUTS;
    for (int i = 0; i < CLUSTER_NODES; i++)
        cluster.nodes[i].bucket = &aside;
    begin_topic(places, 1, "1");
    for (int i = 0; i < 2; i++) {
        kill_node(others[i], SIM_DEATH_KILL);
        cluster.nodes[others[i] - 1].bucket = &bucket;
    }
    aside.faults.held_ops = 0;
    run_ms(100);
    assert_int_equal(aside.count, 1);
    kill_node(controller, SIM_DEATH_KILL);
    for (int i = 0; i < 2; i++)
        sim_server_start(&cluster.nodes[others[i] - 1]);
    run_ms(10000);
    assert_non_null(strstr(bucket.objects[0].key, "/bucket-"));
    assert_non_null(strstr(bucket.objects[1].key, "/writers/"));
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the first controller leads the partition");
    set_topic("remote.storage.enable", "true");
    put_batches(1);
    run_ms(2000);
    assert_true(aside.count == 1 && tier()->end_offset == 0 && status().cause == STELE_BUCKET_NO_BUCKET);
    cluster_nodes_stop(&cluster);
    sim_bucket_deinit(&aside);
    end_with_bucket();
}

static void test_a_late_first_marker_is_no_failure_at_first(void **state)
{
    (void)state;
    begin_tiered(1);
    run_ms(2000);
    unmount();
    assert_int_not_equal(partition()->leader_id, controller);
    struct stele_node *node = cluster.nodes[partition()->leader_id - 1].node;
    node->context.backup_offset = node->control.mlog.image.backup.snapshot_offset = 0; /* as before the marker */
    put_batches(1);
    run_ms(2000);
    assert_true(tier()->end_offset == 0 && status().cause == STELE_BUCKET_OK);
    run_ms(10000);
    assert_non_null(strstr(status().message, "which the controller writes first"));
    mount();
    await_uploads();
    end_with_bucket();
}

static void test_an_upload_that_went_astray_is_not_committed(void **state)
{
    (void)state;
    begin_tiered(1);
    bucket.faults.held_ops = PUTS;
    put_batches(1);
    run_ms(500);
    unmount();
    bucket.faults.held_ops = 0;
    run_ms(2000);
    assert_true(piece_count() == 1 && tier()->end_offset == 0);
    mount();
    await_uploads();
    assert_int_equal(chain_of(tier()).record_count, 2);
    end_with_bucket();
}

static void test_an_emptied_bucket_is_used_again_with_a_new_marker(void **state)
{
    (void)state;
    const struct stele_bucket_part part = {.bytes = (const uint8_t *)"\n", .count = 1};
    begin_with_bucket(1);
    set_cluster("remote.backup.enable", "true");
    put_batches(2);
    await_uploads();
    while (bucket.count > 0)
        sim_bucket_remove(&bucket, bucket.objects[0].key);
    put_batches(1);
    run_ms(2000);
    assert_int_equal(status().cause, STELE_BUCKET_NO_BUCKET);
    assert_non_null(strstr(status().message, "create that object with one byte or more"));
    struct stele_bucket_call call = {.op = STELE_BUCKET_PUT, .put = {.parts = &part, .part_count = 1}};
    assert_int_equal(sscanf(strstr(status().message, "the object "), "the object %64[^;]", call.key), 1);
    sim_bucket_execute(&bucket, &call);
    await_uploads();
    expect_no_garbage();
    assert_true(chain_of(tier()).record_count == 6 && status().cause == STELE_BUCKET_OK);
    const struct stele_describe_backup_response backup =
        ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_BACKUP})->body.describe_backup;
    assert_true(backup.cause == STELE_BUCKET_OK && backup.snapshot_offset > tier()->metadata_offset);
    end_with_bucket();
}

static void test_another_bucket_gets_no_snapshot_and_ends_no_purge(void **state)
{
    (void)state;
    begin_tiered(1);
    put_batches(1);
    await_uploads();
    unmount();
    assert_ok(ask(&(struct stele_request){.header.api = STELE_API_DELETE_TOPIC,
                                          .body.delete_topic = {.name = "t", .timeout_ms = 5000}})
                  ->body.delete_topic.err);
    run_ms(3 * DELETE_DELAY_MS);
    assert_false(is_purged(&cluster));
    set_cluster("remote.backup.enable", "true");
    run_ms(1000);
    const struct stele_describe_backup_response backup =
        ask(&(struct stele_request){.header.api = STELE_API_DESCRIBE_BACKUP})->body.describe_backup;
    assert_true(backup.cause == STELE_BUCKET_NO_BUCKET && backup.snapshot_offset == 0 && bucket.count == 0);
    mount();
    cluster_nodes_until(&cluster, is_purged, "the objects are deleted");
    assert_int_equal(piece_count(), 0);
    end_with_bucket();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_local_segments_go_only_after_their_upload),
        cmocka_unit_test(test_an_idle_partition_makes_few_requests),
        cmocka_unit_test(test_pieces_follow_the_size_and_the_copy_lag),
        cmocka_unit_test(test_a_new_replica_copies_the_local_part_and_goes_on_uploading),
        cmocka_unit_test(test_a_deposed_leader_commits_nothing),
        cmocka_unit_test(test_the_controller_checks_a_record),
        cmocka_unit_test(test_a_shorter_leader_restarts_where_the_bucket_ends),
        cmocka_unit_test(test_a_restarted_leader_ends_the_transactions_of_the_bucket),
        cmocka_unit_test(test_a_single_replica_goes_on_after_a_power_loss),
        cmocka_unit_test(test_a_leader_with_other_records_restarts_too),
        cmocka_unit_test(test_a_mirrors_truncation_reaches_the_bucket),
        cmocka_unit_test(test_retention_covers_both_tiers),
        cmocka_unit_test(test_retention_does_not_overrate_the_records_that_wait),
        cmocka_unit_test(test_corruption_during_an_upload_stays_local),
        cmocka_unit_test(test_objects_stay_for_the_delay),
        cmocka_unit_test(test_a_long_chain_is_audited_and_expires),
        cmocka_unit_test(test_delete_records_needs_no_bucket),
        cmocka_unit_test(test_a_new_start_wakes_the_fetches_of_a_held_log),
        cmocka_unit_test(test_a_deletion_during_the_first_commit_stays),
        cmocka_unit_test(test_a_new_epoch_during_the_read_of_a_piece_ends_its_task),
        cmocka_unit_test(test_failed_uploads_are_deleted),
        cmocka_unit_test(test_a_sweep_spares_an_upload_in_progress),
        cmocka_unit_test(test_a_deleted_head_is_replaced_or_reported),
        cmocka_unit_test(test_tiering_is_turned_off_as_in_kafka),
        cmocka_unit_test(test_the_objects_of_a_removed_topic_are_deleted),
        cmocka_unit_test(test_a_late_upload_to_a_removed_topic_is_deleted),
        cmocka_unit_test(test_a_backup_never_holds_the_local_log),
        cmocka_unit_test(test_a_diverged_backup_is_replaced),
        cmocka_unit_test(test_a_backup_brings_back_no_deleted_key),
        cmocka_unit_test(test_a_backup_that_lost_a_piece_is_replaced),
        cmocka_unit_test(test_a_leader_without_a_bucket_reports_its_unreadable_records),
        cmocka_unit_test(test_a_compacted_backup_stays_small),
        cmocka_unit_test(test_a_backup_advances_while_it_is_replaced),
        cmocka_unit_test(test_a_replacement_keeps_its_progress_through_outages),
        cmocka_unit_test(test_the_snapshot_before_a_superseded_backup_is_marked),
        cmocka_unit_test(test_a_leader_that_lacks_backed_up_records_warns),
        cmocka_unit_test(test_a_superseded_backup_is_kept),
        cmocka_unit_test(test_clocks_that_are_behind_shorten_no_keeping),
        cmocka_unit_test(test_no_default_turns_tiering_off),
        cmocka_unit_test(test_no_file_deletes_the_records_in_the_bucket),
        cmocka_unit_test(test_a_tiered_log_is_never_compacted),
        cmocka_unit_test(test_nothing_is_uploaded_to_another_bucket),
        cmocka_unit_test(test_a_deposed_controller_marks_no_bucket),
        cmocka_unit_test(test_a_late_first_marker_is_no_failure_at_first),
        cmocka_unit_test(test_an_upload_that_went_astray_is_not_committed),
        cmocka_unit_test(test_an_emptied_bucket_is_used_again_with_a_new_marker),
        cmocka_unit_test(test_another_bucket_gets_no_snapshot_and_ends_no_purge),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
