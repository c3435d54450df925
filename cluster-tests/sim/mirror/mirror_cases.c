/* What the operator does in each case. */
#include "cluster-tests/sim/mirror/mirror_run.h"

#include "base/check.h"
#include "node/node_struct.h"

#include <stdio.h>
#include <string.h>

enum { FAULTS_AFTER_US = 5 * MIRROR_SECOND_US };

static void pass(struct mirror_run *run, int64_t low_s, int64_t high_s)
{
    sim_client_pause(&run->operator, mirror_draw(run, low_s * MIRROR_SECOND_US, high_s * MIRROR_SECOND_US));
}

static void pass_with_faults(struct mirror_run *run, int64_t low_s, int64_t high_s)
{
    mirror_faults_for(run, high_s * MIRROR_SECOND_US + FAULTS_AFTER_US);
    pass(run, low_s, high_s);
}

/* A node that has just come back may still have old metadata, and a producer takes its refusal as final. */
static void await_metadata(struct mirror_run *run)
{
    mirror_faults_end(run);
    pass(run, 5, 5);
}

static void must_write(struct mirror_writer *writer, int topic, int32_t partition, int64_t count)
{
    if (!mirror_write(writer, topic, partition, count))
        sim_world_fail(&writer->run->world, "MR5: %s-%d refuses a record in era %d: %s",
                       writer->run->topics[topic].name, (int)partition, writer->era, writer->failure.text);
}

/* A new producer writes batches of one record, and the group commits after them. */
static void write_batches(struct mirror_run *run, int era, int topic, int32_t partition, int64_t count)
{
    struct mirror_writer writer;
    mirror_writer_open(&writer, run, &run->operator, era, NULL);
    for (int64_t i = 0; i < count; i++)
        must_write(&writer, topic, partition, 1);
    mirror_commit(&writer, topic, partition);
    mirror_writer_close(&writer);
}

/* The copy of an era refuses a record with a message that names the command. */
static void try_the_copy(struct mirror_run *run, int era)
{
    struct mirror_writer writer;
    mirror_writer_open(&writer, run, &run->operator, era + 1, NULL);
    if (mirror_write(&writer, 0, 0, 1) || strstr(writer.failure.text, "stele mirror promote") == NULL)
        sim_world_fail(&run->world, "MR1: the copy does not refuse a record as a mirror: %s", writer.failure.text);
    run->reached[MIRROR_POINT_REFUSED]++;
    mirror_writer_close(&writer);
}

/* Every partition of the promoted side takes a record, and then all is checked. */
static void finish_era(struct mirror_run *run, int era, bool was_failover)
{
    struct mirror_writer writer;
    await_metadata(run);
    mirror_await_markers(run, mirror_source_of(era));
    mirror_writer_open(&writer, run, &run->operator, era + 1, NULL);
    for (int topic = 0; topic < run->topic_count; topic++) {
        for (int32_t partition = 0; partition < run->topics[topic].partition_count; partition++)
            must_write(&writer, topic, partition, 1);
    }
    mirror_writer_close(&writer);
    mirror_audit(run, era, was_failover);
}

/* Seeded runs. */

/* The promotion must notice a topic or a partition that the mirror has not polled yet. */
static void change_at_the_last_moment(struct mirror_run *run)
{
    if (mirror_one_in(run, 2)) {
        write_batches(
            run, 0,
            mirror_topic_create(run, &(struct mirror_topic){.name = "last", .partition_count = 1}, MIRROR_NODES), 0, 2);
    } else {
        mirror_faults_end(run);
        mirror_topic_grow(run, 0);
        await_metadata(run);
        write_batches(run, 0, 0, run->topics[0].partition_count - 1, 2);
    }
}

static void promote(struct mirror_run *run, int era)
{
    mirror_writers_stop(run, era);
    mirror_await_markers(run, mirror_source_of(era));
    if (era == 0 && mirror_one_in(run, 2))
        change_at_the_last_moment(run);
    mirror_faults_for(run, FAULTS_AFTER_US);
    mirror_promote(run, era, -1, false);
}

/* The source's writers go on, so that the clusters diverge. */
static void fail_over(struct mirror_run *run)
{
    mirror_await_topics(run, 0);
    mirror_faults_separate(run, true);
    for (int i = mirror_one_in(run, 2) ? 0 : MIRROR_NODES; i < MIRROR_NODES; i++)
        mirror_node_kill(&run->nodes[0][i], SIM_DEATH_KILL, 3 * MIRROR_SECOND_US);
    mirror_faults_for(run, FAULTS_AFTER_US);
    mirror_promote(run, 0, -1, true);
    mirror_faults_separate(run, false);
}

static void write_after_promotion(struct mirror_run *run, int era, bool was_failover)
{
    mirror_watcher_stop(run);
    mirror_writers_start(run, era + 1);
    pass_with_faults(run, 2, 5);
    mirror_faults_end(run);
    mirror_writers_stop(run, era + 1);
    if (was_failover)
        mirror_writers_stop(run, era);
    finish_era(run, era, was_failover);
}

static void fail_back(struct mirror_run *run)
{
    mirror_writers_start(run, 1);
    mirror_faults_for(run, FAULTS_AFTER_US);
    run->may_stop = true;
    mirror_create(run, 1);
    mirror_truncate(run, 1);
    mirror_watcher_start(run, 1);
    pass_with_faults(run, 1, 4);
    promote(run, 1);
    write_after_promotion(run, 1, false);
    run->reached[MIRROR_POINT_FAILED_BACK]++;
}

static void play_faults(struct mirror_run *run)
{
    static const struct mirror_topic topics[] = {{.name = "plain", .partition_count = 1},
                                                 {.name = "keyed", .partition_count = 1, .is_compacted = true},
                                                 {.name = "txn", .partition_count = 2, .has_txns = true}};
    static const struct mirror_topic later = {
        .name = "later", .partition_count = 1, .is_compacted = true, .has_txns = true};
    const bool is_failover = mirror_one_in(run, 2), fails_back = mirror_one_in(run, 2);
    for (size_t i = 0; i < STELE_ARRAY_LEN(topics); i++)
        (void)mirror_topic_create(run, &topics[i], MIRROR_NODES);
    mirror_writers_start(run, 0);
    pass_with_faults(run, 0, 6);
    mirror_create(run, 0);
    mirror_watcher_start(run, 0);
    pass_with_faults(run, 1, 5);
    (void)mirror_topic_create(run, &later, MIRROR_NODES);
    mirror_await_topics(run, 0);
    try_the_copy(run, 0);
    pass_with_faults(run, 3, 10);
    if (is_failover)
        fail_over(run);
    else
        promote(run, 0);
    write_after_promotion(run, 0, is_failover);
    if (fails_back)
        fail_back(run);
}

/* An unclean election at the source. */

static void await_copied(struct mirror_run *run, int64_t end_offset)
{
    for (const int64_t since_us = run->world.now_us;
         mirror_await_stop(run, 0, 0, 0, STELE_MIRROR_RUNNING).high_watermark < end_offset;)
        mirror_retry(run, &run->operator, since_us, "the copy to catch up", "it lags");
}

static void await_kept(struct mirror_run *run, int64_t diverged_offset, int64_t end_offset)
{
    const struct stele_mirror_partition stopped = mirror_await_stop(run, 0, 0, 0, STELE_MIRROR_DIVERGED);
    if (stopped.diverged_offset != diverged_offset || stopped.end_offset != end_offset ||
        mirror_log_holders(run, 1, 0, 0, end_offset - 1) != MIRROR_NODES)
        sim_world_fail(&run->world, "MR8: the copy should keep %lld to %lld, and reports %lld to %lld",
                       (long long)diverged_offset, (long long)end_offset, (long long)stopped.diverged_offset,
                       (long long)stopped.end_offset);
}

static struct mirror_node *follower_of(struct mirror_run *run, const struct mirror_node *leader)
{
    struct stele_topic_descriptions *topics = NULL;
    const char *const names[] = {run->topics[0].name, NULL};
    STELE_ASSERT(stele_topic_describe(run->admins[0], names, &topics).code == 0);
    const int32_t *ids = topics->topics[0]->partitions[0]->replicas;
    struct mirror_node *first = &run->nodes[0][ids[0] - 1], *second = &run->nodes[0][ids[1] - 1];
    stele_topic_descriptions_free(topics);
    return first == leader ? second : first;
}

static bool is_in_sync(struct mirror_run *run, const struct mirror_node *node)
{
    struct stele_log_descriptions *logs = NULL;
    bool is_so = false;
    (void)mirror_leader(run, node->side, 0, 0);
    STELE_ASSERT(stele_topic_logs(run->admins[node->side], run->topics[0].name, 0, 0, &logs).code == 0);
    for (size_t i = 0; i < logs->logs[0]->replica_count; i++) {
        const struct stele_replica_description *replica = logs->logs[0]->replicas[i];
        is_so = is_so || (replica->is_in_sync && &run->nodes[node->side][replica->node_id - 1] == node);
    }
    stele_log_descriptions_free(logs);
    return is_so;
}

static struct mirror_node *plain_follower_of_the_copy(struct mirror_run *run)
{
    const struct mirror_node *leader = mirror_leader(run, 1, 0, 0), *controller = mirror_controller(run, 1);
    struct mirror_node *follower = run->nodes[1];
    while (follower == leader || follower == controller)
        follower++;
    return follower;
}

/* A follower that cannot truncate must leave the ISR before the command ends, or it could lead with the old records. */
static void truncate_without_a_follower(struct mirror_run *run)
{
    struct mirror_node *follower = plain_follower_of_the_copy(run);
    mirror_faults_isolate(follower, true);
    mirror_truncate_once(run, 0);
    if (is_in_sync(run, follower))
        sim_world_fail(&run->world, "MR4: the truncation has ended, and %s is in the ISR with the old records",
                       follower->server.address);
    mirror_faults_isolate(follower, false);
}

/* The source's only in-sync replica dies with records that the copy has. The new leader then writes none, fewer or more
 * than were lost, before or after the copy can see it. */
static void play_unclean(struct mirror_run *run)
{
    const int64_t kept = mirror_draw(run, 1, 5), lost = mirror_draw(run, 2, 6);
    const int64_t rewritten = (int64_t)(run->world.seed % 3) * (lost - 1) + (run->world.seed % 3 == 2);
    const bool is_unseen = run->world.seed % 2 == 1;
    (void)mirror_topic_create(run, &(struct mirror_topic){.name = "plain", .partition_count = 1}, 2);
    mirror_create(run, 0);
    write_batches(run, 0, 0, 0, kept);
    struct mirror_node *leader = mirror_leader(run, 0, 0, 0), *follower = follower_of(run, leader);
    mirror_node_kill(follower, SIM_DEATH_KILL, -1);
    write_batches(run, 0, 0, 0, lost);
    await_copied(run, kept + lost);
    pass(run, 3, 4); /* the group's offset is copied too */
    for (int64_t tag = kept; tag < kept + lost; tag++)
        run->records[tag].is_given_up = true;
    if (is_unseen)
        mirror_faults_separate(run, true);
    run->may_stop = true;
    mirror_node_kill(leader, SIM_DEATH_KILL, -1);
    mirror_node_start(follower);
    mirror_force_election(run);
    write_batches(run, 0, 0, 0, rewritten);
    if (is_unseen)
        mirror_faults_separate(run, false);
    await_kept(run, kept, kept + lost);

    mirror_node_start(leader);
    mirror_node_kill(mirror_leader(run, 1, 0, 0), SIM_DEATH_KILL, MIRROR_SECOND_US);
    write_batches(run, 0, 0, 0, 2 * lost);
    mirror_faults_end(run);
    await_kept(run, kept, kept + lost);

    run->topics[0].partitions[0].own_offset = kept;
    if (run->world.seed % 4 < 2)
        truncate_without_a_follower(run);
    mirror_truncate(run, 0);
    write_batches(run, 0, 0, 0, 2);
    mirror_promote(run, 0, -1, false);
    finish_era(run, 0, false);
}

/* Colliding producer ids. */

/* Returns the copy's leader, once it is not the controller. */
static struct mirror_node *plain_leader_of_the_copy(struct mirror_run *run)
{
    for (const int64_t since_us = run->world.now_us;;) {
        struct mirror_node *leader = mirror_leader(run, 1, 0, 0);
        if (leader != mirror_controller(run, 1))
            return leader;
        mirror_node_kill(leader, SIM_DEATH_KILL, 4 * MIRROR_SECOND_US);
        pass(run, 10, 10);
        mirror_retry(run, &run->operator, since_us, "a leader that is not the controller", "one node is both");
    }
}

/* The same holds for a promotion: the follower may have copied more than the leader. The follower still reaches the
 * controller, which would otherwise fence it while the failover compares the two sides. */
static void promote_without_a_follower(struct mirror_run *run)
{
    const struct mirror_node *leader = plain_leader_of_the_copy(run), *follower = plain_follower_of_the_copy(run);
    if (run->world.seed % 2 == 1)
        pass(run, 5, 5); /* the group's offset is copied and committed, so the comparison does not wait for it */
    mirror_faults_cut_link(leader, follower, true);
    if (!mirror_fail_over_once(run, 0))
        sim_world_fail(&run->world, "MR2: a failover does not begin because %s is silent", follower->server.address);
    mirror_promote(run, 0, -1, true);
    if (is_in_sync(run, follower))
        sim_world_fail(&run->world, "MR4: the promotion has ended, and %s is in the ISR without having fetched",
                       follower->server.address);
    mirror_faults_cut_link(leader, follower, false);
}

enum upset { UPSET_NONE, UPSET_LEADER_DIES, UPSET_ALL_DIE, UPSET_ALL_STOP, UPSET_COUNT };

static void upset_the_copy(struct mirror_run *run, enum upset upset)
{
    const struct mirror_node *leader = mirror_leader(run, 1, 0, 0);
    for (int i = 0; i < MIRROR_NODES; i++) {
        struct mirror_node *node = &run->nodes[1][i];
        if (upset == UPSET_ALL_STOP)
            sim_server_stop(&node->server); /* which leaves a snapshot of the producers */
        else if (upset == UPSET_ALL_DIE || (upset == UPSET_LEADER_DIES && node == leader))
            mirror_node_kill(node, SIM_DEATH_KILL, MIRROR_SECOND_US);
    }
    mirror_faults_end(run);
}

/* The first producer of each cluster has the same id, and both send the same sequences. The leader that takes the
 * second one has led, followed or replayed the promotion, with or without a batch after it. Which id a producer gets
 * depends on its node's block, so the case gives them one that neither cluster reaches. */
static void play_collision(struct mirror_run *run)
{
    const enum upset upset = (enum upset)(run->world.seed % UPSET_COUNT);
    const int upset_before = (int)(run->world.seed / UPSET_COUNT % 2);
    struct mirror_writer writer;
    (void)mirror_topic_create(run, &(struct mirror_topic){.name = "plain", .partition_count = 1}, MIRROR_NODES);
    run->forced_producer_id = INT32_MAX;
    write_batches(run, 0, 0, 0, 3);
    mirror_create(run, 0);
    await_copied(run, 3);
    const bool is_failover = run->world.seed % 3 == 1;
    if (is_failover)
        promote_without_a_follower(run);
    else
        mirror_promote(run, 0, -1, false);
    await_metadata(run);
    mirror_writer_open(&writer, run, &run->operator, 1, NULL);
    for (int i = 0; i < 5; i++) {
        if (i == upset_before)
            upset_the_copy(run, upset);
        must_write(&writer, 0, 0, 1);
    }
    mirror_writer_close(&writer);
    run->forced_producer_id = 0;
    if (run->records[3].offset != 3)
        sim_world_fail(&run->world, "MR5: the promotion has taken an offset");
    finish_era(run, 0, is_failover);
    if (run->reached[MIRROR_POINT_COLLIDED] == 0)
        sim_world_fail(&run->world, "the case tests nothing: no producer id has collided");
}

/* The source deletes records, as Kafka Streams does, before or after they are copied. Nodes of the copy die meanwhile.
 */
static void play_purged(struct mirror_run *run)
{
    int64_t end_offset = 0;
    (void)mirror_topic_create(run, &(struct mirror_topic){.name = "plain", .partition_count = 1}, MIRROR_NODES);
    mirror_create(run, 0);
    run->may_skip = true;
    for (int round = 0; round < 8; round++) {
        const int64_t count = mirror_draw(run, 1, 6);
        const bool is_unseen = mirror_one_in(run, 3);
        if (is_unseen)
            mirror_faults_separate(run, true);
        write_batches(run, 0, 0, 0, count);
        end_offset += count;
        if (mirror_one_in(run, 2))
            mirror_node_kill(&run->nodes[1][mirror_draw(run, 0, MIRROR_NODES - 1)],
                             run->flushes ? SIM_DEATH_POWER_ADVERSARIAL : SIM_DEATH_KILL,
                             mirror_draw(run, 1, 6 * MIRROR_SECOND_US));
        mirror_records_delete(run, 0, 0, end_offset - (mirror_one_in(run, 2) ? 0 : mirror_draw(run, 0, count)));
        if (is_unseen)
            mirror_faults_separate(run, false);
        pass(run, 0, 3);
    }
    mirror_faults_end(run);
    mirror_promote(run, 0, -1, false);
    upset_the_copy(run, (enum upset)mirror_draw(run, 0, UPSET_COUNT - 1));
    finish_era(run, 0, false);
}

/* A source that is cut off. */

/* Like a Kafka broker, the node must not notice the cut. */
static void isolate_unnoticed(struct mirror_run *run, struct mirror_node *node)
{
    struct stele_error error = {.text = ""};
    if (stele_settings_set(node->server.node->context.settings, "broker.session.timeout.ms", "120000", "run", &error) !=
        STELE_OK)
        sim_world_fail(&run->world, "%s", error.text);
    stele_link_monitor_end(&node->server.node->control.broker.links);
    mirror_faults_isolate_for(node, 20 * MIRROR_SECOND_US);
    pass(run, 5, 6);
}

/* The source's leader is cut off from its cluster, and still serves the mirror, while its successor takes records. */
static void play_deposed(struct mirror_run *run)
{
    (void)mirror_topic_create(run, &(struct mirror_topic){.name = "plain", .partition_count = 1}, MIRROR_NODES);
    write_batches(run, 0, 0, 0, 3);
    struct mirror_node *leader = mirror_leader(run, 0, 0, 0);
    run->bootstrap = leader->server.address;
    mirror_create(run, 0);
    await_copied(run, 3);
    struct mirror_writer writer;
    isolate_unnoticed(run, leader);
    mirror_writer_open(&writer, run, &run->operator, 0, NULL);
    must_write(&writer, 0, 0, 3);
    mirror_writer_close(&writer);
    mirror_promote(run, 0, -1, false);
    finish_era(run, 0, false);
}

static void set_segment_ms(struct mirror_run *run, const char *value)
{
    const struct stele_setting settings[] = {{"segment.ms", value}, {NULL, NULL}};
    for (const int64_t since_us = run->world.now_us;;) {
        const struct stele_result result =
            stele_config_alter(run->admins[0], STELE_CONFIG_TOPIC, run->topics[0].name, settings, false);
        if (result.code == 0)
            return;
        mirror_retry(run, &run->operator, since_us, "a config", result.text);
    }
}

static void check_segment_ms(struct mirror_run *run, const char *value)
{
    struct stele_config *config = NULL;
    const struct stele_result result = stele_config_describe(run->admins[1], STELE_CONFIG_TOPIC, run->topics[0].name,
                                                             (const char *[]){"segment.ms", NULL}, 0, &config);
    STELE_ASSERT(result.code == 0 && config->setting_count == 1);
    const bool is_copied = strcmp(config->settings[0]->value, value) == 0;
    stele_config_free(config);
    if (!is_copied)
        sim_world_fail(&run->world, "MR1: the copy was promoted with an old config of the source");
}

/* The mirror asks a node that leads nothing and is cut off, while the source gets a new topic or a new config. No group
 * commits, because the node would coordinate some, and their leader epochs would give it away. */
static void play_stale(struct mirror_run *run)
{
    static const char segment_ms[] = "7200000";
    const bool adds_topic = run->world.seed % 2 == 1;
    struct mirror_writer writer;
    (void)mirror_topic_create(run, &(struct mirror_topic){.name = "plain", .partition_count = 1}, MIRROR_NODES);
    struct mirror_node *stale = run->nodes[0];
    while (stale == mirror_leader(run, 0, 0, 0) || stale == mirror_controller(run, 0))
        stale++;
    run->bootstrap = stale->server.address;
    mirror_create(run, 0);
    await_copied(run, 0);
    isolate_unnoticed(run, stale);
    if (adds_topic)
        (void)mirror_topic_create(run, &(struct mirror_topic){.name = "new", .partition_count = 1}, MIRROR_NODES);
    else
        set_segment_ms(run, segment_ms);
    mirror_writer_open(&writer, run, &run->operator, 0, NULL);
    must_write(&writer, run->topic_count - 1, 0, 2);
    mirror_writer_close(&writer);
    mirror_promote(run, 0, -1, false);
    finish_era(run, 0, false);
    if (!adds_topic)
        check_segment_ms(run, segment_ms);
}

/* A marker that the cleaner has relied on. */

static struct stele_log_description describe_source(struct mirror_run *run)
{
    struct stele_log_descriptions *logs = NULL;
    STELE_ASSERT(stele_topic_logs(run->admins[0], run->topics[0].name, 0, 0, &logs).code == 0);
    const struct stele_log_description log = {.segment_total = logs->logs[0]->segment_total,
                                              .log_end_offset = logs->logs[0]->log_end_offset};
    stele_log_descriptions_free(logs);
    return log;
}

/* A transaction reaches from the first segment into the second. The source commits it, and compacts earlier values of
 * its keys away. The copy lacks only the marker, so a failover aborts it, and those values are the last again. */
static void play_cleaned(struct mirror_run *run)
{
    static const struct mirror_topic shape = {.name = "keyed", .partition_count = 1, .is_compacted = true};
    struct mirror_writer writer;
    (void)mirror_topic_create(run, &shape, MIRROR_NODES);
    mirror_create(run, 0);
    write_batches(run, 0, 0, 0, 6);
    mirror_writer_open(&writer, run, &run->operator, 0, shape.name);
    STELE_ASSERT(mirror_txn_begin(&writer));
    while (describe_source(run).segment_total == 1)
        must_write(&writer, 0, 0, 1);
    await_copied(run, describe_source(run).log_end_offset);
    mirror_faults_separate(run, true);
    STELE_ASSERT(mirror_txn_end(&writer, true));
    mirror_writer_close(&writer);
    pass(run, 5, 5);
    mirror_promote(run, 0, -1, true);
    mirror_faults_separate(run, false);
    finish_era(run, 0, true);

    run->may_stop = true;
    mirror_create(run, 1);
    mirror_truncate(run, 1);
    mirror_promote(run, 1, -1, false);
    finish_era(run, 1, false);
}

/* Two leaders that copy the same offsets. */

static void cut_from_the_source(const struct mirror_node *node, bool is_on)
{
    for (int i = 0; i < MIRROR_NODES; i++)
        mirror_faults_cut_link(node, &node->run->nodes[0][i], is_on);
}

/* A deposed leader of the copy fetches offsets that its successor has too, but only after the source has compacted
 * them in favour of records that a failover gives up. It returns before the failover, or after it. */
static void play_recopied(struct mirror_run *run)
{
    enum { FIRST = 3, SHARED = 12, LATER = 90 };
    const bool returns_early = run->world.seed % 2 == 1;
    (void)mirror_topic_create(run, &(struct mirror_topic){.name = "keyed", .partition_count = 1, .is_compacted = true},
                              MIRROR_NODES);
    mirror_create(run, 0);
    write_batches(run, 0, 0, 0, FIRST);
    await_copied(run, FIRST);
    struct mirror_node *deposed = plain_leader_of_the_copy(run);
    cut_from_the_source(deposed, true);
    mirror_faults_isolate(deposed, true);
    write_batches(run, 0, 0, 0, SHARED);
    await_copied(run, FIRST + SHARED);
    cut_from_the_source(deposed, false);
    mirror_faults_separate(run, true); /* which cuts the same links again */
    write_batches(run, 0, 0, 0, LATER);
    pass(run, 5, 5); /* the source compacts */
    cut_from_the_source(deposed, false);
    for (const int64_t since_us = run->world.now_us; mirror_log_holders(run, 1, 0, 0, FIRST + SHARED) == 0;)
        mirror_retry(run, &run->operator, since_us, "the deposed leader to copy", "it has no later record");
    cut_from_the_source(deposed, true);
    if (returns_early) {
        mirror_faults_isolate(deposed, false);
        pass(run, 10, 10);
    }
    mirror_promote(run, 0, -1, true);
    if (!returns_early)
        mirror_faults_isolate(deposed, false);
    mirror_faults_separate(run, false);
    finish_era(run, 0, true);
}

/* A crash at each step of a promotion. */

static void write_txns(struct mirror_writer *writer, int topic)
{
    for (int i = 0; i < 2; i++) {
        STELE_ASSERT(mirror_txn_begin(writer));
        must_write(writer, topic, 0, 2);
        STELE_ASSERT(i == 1 || mirror_txn_end(writer, true));
    }
}

/* Returns whether the victim has crashed. */
static bool promote_with_crash(struct mirror_run *run, int64_t call)
{
    struct mirror_topic shape = {.partition_count = 1};
    struct mirror_writer writer;
    (void)snprintf(shape.name, sizeof(shape.name), "step%d", (int)call);
    const int topic = mirror_topic_create(run, &shape, MIRROR_NODES);
    mirror_writer_open(&writer, run, &run->operator, 0, shape.name);
    write_txns(&writer, topic);
    mirror_await_topics(run, 0);
    (void)mirror_await_stop(run, 0, topic, 0, STELE_MIRROR_RUNNING);
    mirror_commit(&writer, topic, 0); /* the promotion itself has to copy it */
    mirror_writer_close(&writer);

    const uint64_t way = run->world.seed % 3;
    struct mirror_node *victim = way == 0 ? mirror_controller(run, 1) : mirror_leader(run, 1, topic, 0);
    const int64_t crashes = victim->crashes;
    victim->takes_others = way == 2;
    mirror_faults_arm(victim, call);
    mirror_promote(run, 0, topic, false);
    mirror_faults_end(run);
    return victim->crashes > crashes;
}

/* One topic after the other is promoted, each with an open transaction. The controller, the leader, or with the leader
 * every node crashes in its first write or sync of the first promotion, in its second of the next, and so on, until a
 * promotion needs fewer. */
static void play_crashes(struct mirror_run *run)
{
    int64_t call = 1;
    mirror_create(run, 0);
    while (promote_with_crash(run, call))
        call++;
    finish_era(run, 0, false);
    if (call < 5 || run->reached[MIRROR_POINT_ABORTED] == 0)
        sim_world_fail(&run->world, "the case tests too little: %lld crashes", (long long)call - 1);
}

const struct mirror_case *mirror_case_named(const char *name)
{
    static const struct mirror_case cases[] = {
        {.name = "faults", .play = play_faults},       {.name = "unclean", .play = play_unclean},
        {.name = "collision", .play = play_collision}, {.name = "purged", .play = play_purged},
        {.name = "deposed", .play = play_deposed},     {.name = "crashes", .play = play_crashes},
        {.name = "cleaned", .play = play_cleaned},     {.name = "stale", .play = play_stale},
        {.name = "recopied", .play = play_recopied}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        if (strcmp(cases[i].name, name) == 0)
            return &cases[i];
    }
    return NULL;
}
