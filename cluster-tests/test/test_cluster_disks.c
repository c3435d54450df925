/* Full and hung disks, and lost journals, in a cluster of three nodes. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"
#include "storage/dirs/log_dirs.h"
#include "storage/journal/journal_format.h"

#include <stdlib.h>
#include <string.h>

enum { RESERVE_BYTES = 400000, BATCH_BYTES = 50000, LOAD_BYTES = 20 * BATCH_BYTES };

static const int led_by_other[] = {1, 2, 0}, led_by_controller[] = {0, 1, 2};

static struct sim_disk *disk_of(int32_t node_id)
{
    return cluster.nodes[node_id - 1].disk;
}

static void run_seconds(int64_t seconds)
{
    for (int64_t step = 0; step < 4 * seconds; step++) {
        cluster_nodes_run(&cluster, SECOND_US / 4);
        for (int32_t id = 1; id <= CLUSTER_NODES; id++)
            sim_disk_commit_names(disk_of(id));
    }
}

/* The lag time and the retention settings have their defaults, so that none of them explains what happens in seconds.
 */
static void begin_with(const int *replicas, size_t count, const char *min_isr, const char *log_dirs)
{
    begin_nodes(1, "log.dirs", log_dirs);
    cluster_nodes_set(&cluster, "log.dir.reserve.bytes", "400000");
    cluster_nodes_set(&cluster, "replica.lag.time.max.ms", "30000");
    begin_topic(replicas, count, min_isr);
    for (int i = 0; i < LOAD_BYTES / BATCH_BYTES; i++)
        assert_ok(put_sized(-1, 1, BATCH_BYTES));
}

static void leave_free(int32_t node_id, int64_t bytes)
{
    sim_disk_set_quota(disk_of(node_id), sim_disk_used_bytes(disk_of(node_id)) + bytes);
}

static void fill(int32_t node_id)
{
    leave_free(node_id, RESERVE_BYTES / 2);
}

static void release(int32_t node_id)
{
    sim_disk_set_quota(disk_of(node_id), -1);
}

static bool is_in_isr(int32_t node_id)
{
    return stele_node_set_has(&partition()->isr, node_id);
}

/* Sends a request to a node, and returns the error that `error_of` finds in the response. */
static enum stele_err call(int32_t node_id, struct stele_request request,
                           enum stele_err (*error_of)(const struct stele_response *response))
{
    struct cluster_ask *asked = cluster_nodes_send(&cluster, node_id, &request);
    cluster_nodes_until(&cluster, all_answered, "the request has a response");
    assert_ok(asked->err);
    const enum stele_err err = error_of(&asked->response);
    cluster_ask_end(asked);
    return err;
}

static enum stele_err election_error(const struct stele_response *response)
{
    return response->body.elect_leaders.results[0].err;
}

static enum stele_err elect_preferred(void)
{
    const struct stele_partition_name name = {"t", 0};
    return call(
        cluster_nodes_leader(&cluster),
        (struct stele_request){
            .header.api = STELE_API_ELECT_LEADERS,
            .body.elect_leaders = {.mode = STELE_ELECTION_PREFERRED, .partitions = &name, .partition_count = 1}},
        election_error);
}

static struct stele_described_node described(int32_t node_id)
{
    const struct stele_request request = {.header.api = STELE_API_DESCRIBE_CLUSTER};
    const struct stele_describe_cluster_response *response = &ask(&request)->body.describe_cluster;
    assert_ok(response->err);
    assert_int_equal(response->nodes[node_id - 1].node_id, node_id);
    return response->nodes[node_id - 1];
}

/* Writes without waiting for the response. */
static struct cluster_ask *start_put(void)
{
    static struct stele_produce_partition part;
    struct stele_buf *batch = batch_of(1, 5);
    part = (struct stele_produce_partition){.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = -1, .timeout_ms = 60000, .partitions = &part, .partition_count = 1}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, partition()->leader_id, &request);
    asked->records = batch;
    return asked;
}

static void assert_refused_for(int32_t full_id)
{
    char expected[] = "the disk of node ? is full";
    struct cluster_ask *asked = start_put();
    cluster_nodes_until(&cluster, all_answered, "the produce has a response");
    assert_ok(asked->err);
    *strchr(expected, '?') = (char)('0' + full_id);
    assert_int_equal(asked->response.body.produce.results[0].err, STELE_KAFKA_STORAGE_ERROR);
    assert_non_null(strstr(asked->response.body.produce.results[0].message, expected));
    cluster_ask_end(asked);
}

static void assert_stable(int64_t seconds)
{
    const int32_t epoch = partition()->partition_epoch;
    run_seconds(seconds);
    assert_int_equal(partition()->partition_epoch, epoch);
}

/* Full disks. */

static void test_full_leader_hands_over_and_returns(void **state)
{
    (void)state;
    for (int is_controller = 0; is_controller < 2; is_controller++) {
        begin_with(is_controller ? led_by_controller : led_by_other, 3, "2", "a");
        const int32_t full = partition()->leader_id;
        fill(full);
        run_seconds(5);
        assert_int_not_equal(partition()->leader_id, full);
        assert_int_not_equal(cluster_nodes_leader(&cluster), full);
        assert_false(is_in_isr(full));
        assert_int_equal(described(full).full_directory_count, 1);
        assert_false(described(full).is_fenced);
        assert_int_equal(elect_preferred(), STELE_PREFERRED_LEADER_NOT_AVAILABLE);
        assert_stable(40); /* it has every record, and still does not join */
        assert_ok(put(-1, 10));

        leave_free(full, RESERVE_BYTES + 10000); /* above the reserve, but within the margin */
        assert_stable(10);
        release(full);
        run_seconds(4);
        assert_true(is_whole(&cluster));
        assert_int_equal(described(full).full_directory_count, 0);
        assert_ok(elect_preferred());
        end();
    }
}

static void test_full_follower_delays_no_write(void **state)
{
    (void)state;
    begin_with(led_by_other, 3, "2", "a");
    fill(others[1]);
    run_seconds(3);
    assert_false(is_in_isr(others[1]));
    assert_ok(put(-1, 10));
    assert_int_equal(partition()->leader_id, others[0]);
    end();
}

/* The follower is in the ISR but cut off, so it lacks what acks=1 acknowledged. It is next in the replica list. */
static void test_successor_has_every_record(void **state)
{
    (void)state;
    begin_with(led_by_other, 3, "2", "a");
    cut(others[0], others[1], true);
    assert_ok(put(1, 10));
    const int64_t end_offset = stele_log_end_offset(replica(others[0])->log);
    fill(others[0]);
    run_seconds(4);
    assert_int_equal(partition()->leader_id, controller);
    assert_int_equal(stele_log_end_offset(replica(controller)->log), end_offset);
    cut(others[0], others[1], false);
    end();
}

static void test_last_copy_keeps_leading(void **state)
{
    (void)state;
    begin_with(led_by_other, 1, "1", "a");
    fill(others[0]);
    assert_stable(10);
    assert_true(is_led(&cluster));
    assert_refused_for(others[0]);
    release(others[0]);
    run_seconds(2);
    assert_ok(put(-1, 1));
    end();
}

static void test_all_full(void **state)
{
    (void)state;
    begin_with(led_by_other, 3, "2", "a");
    fill(others[1]);
    fill(controller);
    run_seconds(3);
    fill(others[0]);
    run_seconds(3);
    const int32_t active = cluster_nodes_leader(&cluster);
    assert_stable(60);
    assert_int_equal(cluster_nodes_leader(&cluster), active);
    assert_int_equal(partition()->leader_id, others[0]);
    assert_true(partition()->isr.count >= 2);
    assert_refused_for(others[0]);
    end();
}

/* min.insync.replicas keeps the full replica in the ISR. Only acks=1 can go on. */
static void test_needed_replica_stays_but_does_not_lead(void **state)
{
    (void)state;
    begin_with(led_by_other, 2, "2", "a");
    fill(others[0]);
    run_seconds(4);
    assert_int_equal(partition()->leader_id, others[1]);
    assert_true(is_in_isr(others[0]));
    assert_int_equal(elect_preferred(), STELE_PREFERRED_LEADER_NOT_AVAILABLE);
    assert_stable(10);
    assert_refused_for(others[0]);
    assert_ok(put(1, 1));
    run_seconds(50);
    assert_false(is_in_isr(others[0]));
    assert_refused_for(others[0]);
    end();
}

static void marked(struct stele_op *op)
{
    op->done = NULL;
}

static enum stele_err abort_on_leader(int16_t producer_epoch)
{
    struct stele_marker_op marker = {.produce = {.op = {.home = replica(partition()->leader_id)->shard,
                                                        .topic_id = topic_id,
                                                        .leader_epoch = -1,
                                                        .run = stele_partition_mark,
                                                        .done = marked},
                                                 .timeout_ms = 2000},
                                     .marker = {.producer_id = 7, .producer_epoch = producer_epoch}};
    stele_op_submit(&marker.produce.op);
    run_seconds(3);
    assert_null(marker.produce.op.done);
    return marker.produce.op.err;
}

static void test_full_follower_takes_markers(void **state)
{
    (void)state;
    begin_with(led_by_other, 2, "2", "a");
    fill(others[1]);
    run_seconds(3);
    assert_ok(put(1, 1));
    assert_ok(abort_on_leader(0));
    const int64_t end_offset = stele_log_end_offset(replica(others[1])->log);
    assert_ok(put_sized(1, 3, BATCH_BYTES));
    assert_int_equal(abort_on_leader(1), STELE_REQUEST_TIMED_OUT); /* the rest of the reserve is kept */
    assert_int_equal(stele_log_end_offset(replica(others[1])->log), end_offset);
    end();
}

static void test_new_topics_avoid_a_full_node(void **state)
{
    (void)state;
    begin_with(led_by_other, 3, "2", "a");
    fill(others[0]);
    run_seconds(3);
    for (int16_t factor = 2; factor <= 3; factor++) {
        const char *name = factor == 2 ? "two" : "three";
        const struct stele_request request = {
            .header.api = STELE_API_CREATE_TOPIC,
            .body.create_topic = {
                .name = name, .partition_count = 6, .replication_factor = factor, .timeout_ms = 10000}};
        assert_ok(ask(&request)->body.create_topic.err);
        run_seconds(2);
        const struct stele_image_topic *topic =
            stele_image_topic_named(&cluster_nodes_control(&cluster, controller)->mlog.image, name);
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct stele_partition_state *created = &topic->partitions[i].state;
            assert_int_equal(created->partition_epoch, 0);
            assert_false(stele_node_set_has(&created->isr, others[0]));
            assert_int_equal(stele_node_set_has(&created->replicas, others[0]), factor == 3);
        }
    }
    end();
}

static void test_one_of_two_directories(void **state)
{
    static const char *const patterns[] = {"a*", "b*"};
    (void)state;
    begin_with(led_by_other, 3, "2", "a,b");
    const int own = replica(others[0])->dir;
    sim_disk_break(disk_of(others[0]), patterns[1 - own], SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    assert_stable(5);
    assert_int_equal(described(others[0]).full_directory_count, 1);
    assert_int_equal(stele_log_dirs_pick(cluster.nodes[others[0] - 1].node->context.log_dirs), own);
    assert_ok(put(-1, 1));
    sim_disk_mend(disk_of(others[0]), patterns[1 - own]);

    sim_disk_break(disk_of(others[0]), patterns[own], SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    run_seconds(4);
    assert_false(is_in_isr(others[0]));
    assert_ok(put(-1, 1));
    sim_disk_mend(disk_of(others[0]), patterns[own]);
    end();
}

/* The write finds no space, and what it has written cannot be cut off. */
static void test_append_that_cannot_be_undone(void **state)
{
    (void)state;
    begin(1, led_by_other, 3, "2");
    assert_ok(put(-1, 1));
    sim_disk_break(disk_of(others[0]), "*t-0/*.log", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
    sim_disk_break(disk_of(others[0]), "*t-0/*0.log", SIM_DISK_BIT(SIM_DISK_TRUNCATE), STELE_IO, 0);
    const struct stele_partition *failed = replica(others[0]);
    assert_int_not_equal(put(-1, 1), STELE_OK);
    assert_int_equal(failed->state, STELE_PARTITION_OFFLINE);
    sim_disk_heal(disk_of(others[0]));
    end();
}

/* Freeing space. */

static void lower_retention_ms(void)
{
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "retention.ms", "1"));
}

static void lower_default_retention_bytes(void)
{
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "log.retention.bytes", "0"));
}

/* The records expire a few seconds after the change. */
static void lower_retention_ms_ahead(void)
{
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "retention.ms", "8000"));
    run_seconds(5);
}

static enum stele_err trim_error(const struct stele_response *response)
{
    return response->body.delete_records.results[0].err;
}

static void trim(void)
{
    const struct stele_delete_records_partition all = {.topic_id = topic_id, .current_leader_epoch = -1, .offset = -1};
    assert_ok(call(
        partition()->leader_id,
        (struct stele_request){.header.api = STELE_API_DELETE_RECORDS,
                               .body.delete_records = {.partitions = &all, .partition_count = 1, .timeout_ms = 5000}},
        trim_error));
}

static void delete_topic(void)
{
    const struct stele_request request = {.header.api = STELE_API_DELETE_TOPIC,
                                          .body.delete_topic = {.name = "t", .timeout_ms = 5000}};
    assert_ok(ask(&request)->body.delete_topic.err);
}

static void assert_freed(int32_t node_id)
{
    assert_true(sim_disk_used_bytes(disk_of(node_id)) < LOAD_BYTES / 4);
    assert_int_equal(described(node_id).full_directory_count, 0);
}

static void test_deletions_free_the_space(void **state)
{
    static void (*const actions[])(void) = {lower_retention_ms, lower_default_retention_bytes, lower_retention_ms_ahead,
                                            trim, delete_topic};
    (void)state;
    for (size_t i = 0; i < 2 * STELE_ARRAY_LEN(actions); i++) {
        const bool are_all_full = i % 2 == 1;
        begin_with(led_by_other, 3, "2", "a");
        for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
            if (are_all_full || id == others[1])
                fill(id);
        }
        run_seconds(4);
        actions[i / 2]();
        run_seconds(4);
        for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
            if (are_all_full || id == others[1])
                assert_freed(id);
            else /* file.delete.delay.ms still applies where there is room */
                assert_true(sim_disk_used_bytes(disk_of(id)) > LOAD_BYTES);
        }
        if (actions[i / 2] != delete_topic) {
            cluster_nodes_until(&cluster, is_whole, "every replica is back");
            assert_ok(put(-1, 1));
        }
        end();
    }
}

static void test_reassignment_frees_the_space(void **state)
{
    (void)state;
    begin_with(led_by_other, 2, "2", "a");
    const int32_t target[] = {others[1], controller};
    const struct stele_reassigned_partition moved = {.topic = "t", .replicas = target, .replica_count = 2};
    const struct stele_request request = {.header.api = STELE_API_REASSIGN,
                                          .body.reassign = {.partitions = &moved, .partition_count = 1}};
    fill(others[0]);
    run_seconds(3);
    assert_ok(ask(&request)->body.reassign.results[0].err);
    run_seconds(4);
    assert_freed(others[0]);
    assert_ok(put(-1, 1));
    end();
}

/* The only segment ends in records that the full followers cannot take, so the high watermark stays inside it. */
static void test_retention_passes_an_uncommitted_tail(void **state)
{
    (void)state;
    begin_with(led_by_other, 3, "2", "a");
    fill(others[1]);
    fill(controller);
    run_seconds(3);
    assert_ok(put(1, 10));
    fill(others[0]);
    run_seconds(60);
    assert_int_equal(partition()->isr.count, 1);
    lower_retention_ms();
    run_seconds(6);
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        assert_freed(id);
    assert_ok(put(-1, 1));
    end();
}

/* Hung disks. */

/* Each of these calls on the partition's files takes that long. */
static void delay(int32_t node_id, enum sim_disk_op op, int64_t seconds)
{
    sim_disk_break(disk_of(node_id), "*/t-0/*.log", SIM_DISK_BIT(op), STELE_OK, seconds * SECOND_US);
}

/* A write blocks the data shard's loop, and a sync blocks a job. */
static void test_hung_leader_gives_up(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        begin_with(i < 2 ? led_by_other : led_by_controller, 3, "2", "a");
        const int32_t hung = partition()->leader_id;
        delay(hung, i % 2 == 0 ? SIM_DISK_WRITE : SIM_DISK_SYNC, 40);
        struct cluster_ask *stuck = start_put();
        run_seconds(1);
        sim_disk_mend(disk_of(hung), "*/t-0/*.log");
        cluster_ask_end(stuck);
        run_seconds(14);
        assert_int_not_equal(cluster_nodes_leader(&cluster), hung);
        assert_int_not_equal(partition()->leader_id, hung);
        assert_false(is_in_isr(hung));
        assert_true(described(hung).is_fenced && described(hung).is_disk_hung);
        assert_ok(put(-1, 1));
        assert_stable(15);
        cluster_nodes_until(&cluster, is_whole, "the node is back");
        assert_false(described(hung).is_disk_hung);
        end();
    }
}

/* The node has the only replica of one topic, and leads or follows another, whose sync hangs. */
static void test_hung_node_keeps_what_nobody_else_can_lead(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        begin_with(i == 0 ? led_by_other : led_by_controller, 3, "2", "a");
        const int32_t hung = others[0];
        const struct stele_assigned_partition assigned = {.replicas = &hung, .replica_count = 1};
        const struct stele_request create = {.header.api = STELE_API_CREATE_TOPIC,
                                             .body.create_topic = {.name = "single",
                                                                   .partition_count = 1,
                                                                   .replication_factor = -1,
                                                                   .timeout_ms = 10000,
                                                                   .assignments = &assigned,
                                                                   .assignment_count = 1}};
        const struct stele_uuid single = ask(&create)->body.create_topic.topic_id;
        assert_ok(alter(STELE_SUBJECT_TOPIC, "t", "flush.before.ack", "true"));
        run_seconds(1);
        delay(hung, SIM_DISK_SYNC, 40);
        struct cluster_ask *stuck = start_put();
        run_seconds(1);
        sim_disk_mend(disk_of(hung), "*/t-0/*.log");
        cluster_ask_end(stuck);
        run_seconds(13);
        assert_true(described(hung).is_disk_hung && !described(hung).is_fenced);
        assert_false(is_in_isr(hung));
        assert_ok(put(-1, 1));
        assert_ok(put_to(&single, hung, -1, 1, 10));
        assert_stable(15);
        cluster_nodes_until(&cluster, is_whole, "the node is back");
        end();
    }
}

static void slow_writes(int32_t node_id, int64_t ms)
{
    sim_disk_break(disk_of(node_id), "*/t-0/*.log", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_OK, ms * 1000);
}

static void write_for(int64_t seconds)
{
    const int64_t until_us = sim_world_now_us(&cluster.world) + seconds * SECOND_US;
    while (sim_world_now_us(&cluster.world) < until_us) {
        struct cluster_ask *asked = start_put();
        cluster_nodes_run(&cluster, SECOND_US / 10);
        cluster_ask_end(asked);
    }
}

static void test_node_whose_every_write_is_slow_gives_up(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        begin_with(i == 0 ? led_by_controller : led_by_other, 3, "2", "a");
        const int32_t slow = i < 2 ? partition()->leader_id : others[1];
        slow_writes(slow, 50);
        write_for(14);
        assert_int_not_equal(partition()->leader_id, slow);
        assert_false(is_in_isr(slow));
        assert_true(described(slow).is_disk_hung);
        assert_int_equal(metric(slow, "stele_disk_hung"), 1);
        const int32_t epoch = partition()->partition_epoch;
        write_for(22);
        assert_int_equal(partition()->partition_epoch, epoch);
        sim_disk_mend(disk_of(slow), "*/t-0/*.log");
        write_for(4);
        assert_true(is_in_isr(slow) && !described(slow).is_disk_hung);
        end();
    }
}

/* The other nodes are as slow, or just below the limit. */
static void test_nothing_moves_if_all_disks_are_slow(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        begin_with(led_by_other, 3, "2", "a");
        const int32_t epoch = partition()->partition_epoch;
        for (int32_t id = 1; id <= CLUSTER_NODES; id++)
            slow_writes(id, i == 0 || id == others[0] ? 50 : 15);
        write_for(25);
        assert_int_equal(partition()->partition_epoch, epoch);
        assert_true(described(others[0]).is_disk_hung && !described(others[0]).is_fenced);
        assert_false(cluster.nodes[others[0] - 1].node->context.is_disk_hung); /* so it stays ready */
        assert_ok(put(-1, 1));
        end();
    }
}

static void test_slow_disk_or_pause_is_no_hang(void **state)
{
    (void)state;
    begin_with(led_by_other, 1, "1", "a");
    const struct stele_node_context *node = &cluster.nodes[others[0] - 1].node->context;
    delay(others[0], SIM_DISK_SYNC, 8);
    for (int second = 0; second < 40; second++) {
        struct cluster_ask *asked = start_put();
        if (second == 20) /* in the middle of a sync */
            sim_process_pause(&cluster.nodes[others[0] - 1].process, 2 * SECOND_US);
        run_seconds(1);
        cluster_ask_end(asked);
        assert_false(node->is_disk_hung);
    }
    sim_disk_mend(disk_of(others[0]), "*/t-0/*.log");
    end();
}

static bool has_tried_to_mark;

static void note_offline_dir(struct sim_server *from, const struct stele_trace_event *event)
{
    char text[512];
    (void)from;
    (void)stele_trace_text(event, text, sizeof(text));
    has_tried_to_mark = has_tried_to_mark || strstr(text, "stele-served-epoch") != NULL;
}

/* If the controller unfenced it, the directory would look like an older copy at the next start. */
static void test_first_directory_fails_at_the_registration(void **unused)
{
    (void)unused;
    begin_with(led_by_other, 3, "2", "a");
    struct sim_server *server = &cluster.nodes[others[1] - 1];
    kill_node(others[1], SIM_DEATH_KILL);
    sim_disk_break(server->disk, "*stele-served-epoch*", SIM_DISK_BIT(SIM_DISK_WRITE), STELE_IO, 0);
    server->traced = note_offline_dir;
    server->lingers = true;
    sim_server_start(server);
    run_seconds(15);
    assert_true(has_tried_to_mark);
    assert_true(stele_image_member_of(&cluster_nodes_control(&cluster, controller)->mlog.image, others[1])->is_fenced);
    server->lingers = false;
    kill_node(others[1], SIM_DEATH_KILL);
    sim_disk_heal(server->disk);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "it is back in the ISR");
    end();
}

static bool is_first_other_fenced(struct cluster_nodes *nodes)
{
    return stele_image_member_of(&cluster_nodes_control(nodes, controller)->mlog.image, others[0])->is_fenced;
}

static bool has_stored_its_epoch(void)
{
    const struct stele_shard *shard = replica(others[0])->shard;
    int64_t epoch = -1;
    assert_ok(stele_served_epoch_read(shard->env->vfs, shard->env->mem, "a", &epoch));
    return epoch == shard->node->node_epoch;
}

/* Without inodes no file can be created, but one that exists can be overwritten. */
static void test_restart_without_inodes(void **unused)
{
    static const int only[] = {1};
    static const struct {
        const char *refused;
        bool is_fenced;
    } cases[] = {{"*stele-served-epoch.tmp", false}, {"*stele-served-epoch*", true}};
    (void)unused;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        begin_with(only, 1, "1", "a");
        kill_node(others[0], SIM_DEATH_KILL);
        sim_disk_break(disk_of(others[0]), cases[i].refused, SIM_DISK_BIT(SIM_DISK_WRITE), STELE_NO_SPACE, 0);
        cluster_nodes_start(&cluster);
        run_seconds(15);
        assert_int_equal(is_first_other_fenced(&cluster), cases[i].is_fenced);
        assert_true(cases[i].is_fenced || has_stored_its_epoch());
        sim_disk_mend(disk_of(others[0]), cases[i].refused);
        cluster_nodes_until(&cluster, is_whole, "it leads");
        end();
    }
}

static void test_timeout_is_a_setting(void **state)
{
    (void)state;
    for (int is_on = 0; is_on < 2; is_on++) {
        begin_with(led_by_other, 3, "2", "a");
        assert_ok(alter(STELE_SUBJECT_CLUSTER, "", "log.dir.io.timeout.ms", is_on ? "2000" : "0"));
        delay(others[0], SIM_DISK_SYNC, 20);
        struct cluster_ask *stuck = start_put();
        run_seconds(is_on ? 5 : 15);
        assert_int_equal(metric(others[0], "stele_disk_hung"), is_on);
        assert_int_equal(partition()->leader_id != others[0], is_on);
        sim_disk_mend(disk_of(others[0]), "*/t-0/*.log");
        cluster_ask_end(stuck);
        run_seconds(20);
        end();
    }
}

/* Lost journals. */

/* Two partitions take turns, because a lone one uses no journal. */
static void begin_with_journals(int records)
{
    const struct stele_request create = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "u", .partition_count = 1, .replication_factor = 3, .timeout_ms = 10000}};
    begin_nodes(1, "log.dirs", "a");
    cluster_nodes_set(&cluster, "log.flush.before.ack", "true");
    cluster_nodes_set(&cluster, "log.journal.bytes", "262144");
    begin_topic(led_by_other, 3, "2");
    const struct stele_uuid other_id = ask(&create)->body.create_topic.topic_id;
    run_seconds(2);
    const struct stele_image *image = &cluster_nodes_control(&cluster, controller)->mlog.image;
    const int32_t leader_id = stele_image_topic_named(image, "u")->partitions[0].state.leader_id;
    for (int i = 0; i < records; i++) {
        assert_ok(put(-1, 1));
        assert_ok(put_to(&other_id, leader_id, -1, 1, 5));
    }
}

static void test_a_loss_is_reported_if_every_journal_is_lost(void **state)
{
    enum { RECORDS = 8 };
    const struct stele_request describe = {.header.api = STELE_API_DESCRIBE_CLUSTER};
    (void)state;
    for (int lost = CLUSTER_NODES - 1; lost <= CLUSTER_NODES; lost++) {
        begin_with_journals(RECORDS);
        for (int32_t id = 1; id <= CLUSTER_NODES; id++) {
            kill_node(id, SIM_DEATH_KILL);
            struct stele_vfs *vfs = sim_disk_vfs(disk_of(id));
            if (id <= lost)
                assert_ok(vfs->ops->unlink(vfs, "a/" STELE_JOURNAL_FILE));
        }
        cluster_nodes_start(&cluster);
        run_seconds(10);
        assert_true(is_whole(&cluster));
        const struct stele_describe_cluster_response *response = &ask(&describe)->body.describe_cluster;
        assert_int_equal(response->loss_count, lost == CLUSTER_NODES ? 2 : 0);
        for (size_t i = 0; i < response->loss_count; i++)
            assert_true(response->losses[i].first_offset == RECORDS && response->losses[i].end_offset == -1);
        end();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_full_leader_hands_over_and_returns),
        cmocka_unit_test(test_full_follower_delays_no_write),
        cmocka_unit_test(test_successor_has_every_record),
        cmocka_unit_test(test_last_copy_keeps_leading),
        cmocka_unit_test(test_all_full),
        cmocka_unit_test(test_needed_replica_stays_but_does_not_lead),
        cmocka_unit_test(test_full_follower_takes_markers),
        cmocka_unit_test(test_new_topics_avoid_a_full_node),
        cmocka_unit_test(test_one_of_two_directories),
        cmocka_unit_test(test_append_that_cannot_be_undone),
        cmocka_unit_test(test_deletions_free_the_space),
        cmocka_unit_test(test_reassignment_frees_the_space),
        cmocka_unit_test(test_retention_passes_an_uncommitted_tail),
        cmocka_unit_test(test_hung_leader_gives_up),
        cmocka_unit_test(test_hung_node_keeps_what_nobody_else_can_lead),
        cmocka_unit_test(test_node_whose_every_write_is_slow_gives_up),
        cmocka_unit_test(test_nothing_moves_if_all_disks_are_slow),
        cmocka_unit_test(test_slow_disk_or_pause_is_no_hang),
        cmocka_unit_test(test_first_directory_fails_at_the_registration),
        cmocka_unit_test(test_restart_without_inodes),
        cmocka_unit_test(test_timeout_is_a_setting),
        cmocka_unit_test(test_a_loss_is_reported_if_every_journal_is_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
