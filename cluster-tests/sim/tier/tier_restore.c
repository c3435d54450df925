/* Restores side 0's backup onto the first node of side 1, and checks TR8. */
#include "cluster-tests/sim/tier/tier_run.h"

#include "cluster-tests/sim/runtime/sim_image.h"
#include "node/backup/backup.h"

#include <stdlib.h>

/* The command. Its bucket has no delay and no fault, so it sees the objects of one moment. */
struct tool {
    struct stele_bucket bucket;
    struct mirror_run *run;
    struct sim_process process;
    struct sim_env env;
    struct stele_backup backup;
};

static void deliver(struct stele_task *task)
{
    struct stele_bucket_call *call = STELE_CONTAINER_OF(task, struct stele_bucket_call, task);
    call->done(call);
}

static void start_call(struct stele_bucket *bucket, struct stele_env *env, struct stele_bucket_call *call)
{
    struct mirror_run *run = STELE_CONTAINER_OF(bucket, struct tool, bucket)->run;
    if (call->op != STELE_BUCKET_GET && call->op != STELE_BUCKET_LIST)
        sim_world_fail(&run->world, "TR5: a restore changes %s", call->key);
    sim_bucket_execute(&run->bucket, call);
    call->env = env;
    call->task.run = deliver;
    env->ops->post(env, &call->task);
}

static void cancel_call(struct stele_bucket *bucket, struct stele_bucket_call *call)
{
    (void)bucket;
    (void)call;
}

static void await_tool(struct tool *tool)
{
    struct stele_backup *backup = &tool->backup;
    while (stele_backup_io_is_busy(&backup->io))
        sim_client_pause(&tool->run->operator, 1000);
    if (backup->io.error.err != STELE_OK || backup->damage_count > 0)
        sim_world_fail(&tool->run->world, "TR8: the backup cannot be restored: %s",
                       backup->damage_count > 0 ? backup->damage[0].why : backup->io.error.text);
}

/* Where the snapshot says that each partition ends. */
static void note_ends(struct mirror_run *run, const struct stele_image *image)
{
    for (int topic = 0; topic < run->topic_count; topic++) {
        struct mirror_topic *it = &run->topics[topic];
        const struct stele_image_topic *found = stele_image_topic_named(image, it->name);
        if (found == NULL)
            sim_world_fail(&run->world, "TR8: the backup lacks the topic %s", it->name);
        for (int32_t i = 0; i < it->partition_count; i++)
            it->partitions[i].own_offset = stele_backup_range_of(&found->partitions[i]).end_offset;
    }
}

static struct tool *open_tool(struct mirror_run *run, int64_t at_ms)
{
    struct tool *tool = sim_alloc(sizeof(*tool));
    tool->bucket = (struct stele_bucket){.start = start_call, .cancel = cancel_call, .url = run->bucket.bucket.url};
    tool->run = run;
    sim_process_begin(&tool->process, &run->world, "restore");
    sim_env_init(&tool->env, &tool->process, "", sim_disk_vfs(run->nodes[1][0].server.disk));
    stele_backup_open(&tool->backup, &tool->env.env, &tool->bucket, &(struct stele_backup_choice){.at_ms = at_ms});
    await_tool(tool);
    if (at_ms > 0 && tool->backup.source.snapshot_ms > at_ms)
        sim_world_fail(&run->world, "TR8: a restore takes a snapshot from after the time that it was given");
    return tool;
}

static void close_tool(struct tool *tool)
{
    await_tool(tool);
    stele_backup_close(&tool->backup);
    if (!stele_mem_is_empty(&tool->process.mem))
        sim_world_fail(&tool->run->world, "a restore that has ended holds memory");
    sim_process_end(&tool->process);
    free(tool);
}

void tier_verify(struct mirror_run *run, int64_t at_ms)
{
    struct tool *tool = open_tool(run, at_ms);
    stele_backup_verify(&tool->backup, STELE_WALK_FOOTERS);
    close_tool(tool);
}

void tier_restore(struct mirror_run *run, int64_t at_ms)
{
    struct tool *tool = open_tool(run, at_ms);
    note_ends(run, &tool->backup.source.image);
    stele_backup_restore(&tool->backup, "a", 1);
    close_tool(tool);
    sim_disk_crash(run->nodes[1][0].server.disk, SIM_DISK_ADVERSARIAL); /* it has synced all that it needs */
    sim_disk_abandon(run->nodes[1][0].server.disk);
}

/* Compaction may have removed a record in favour of one that the backup lacks. */
static void give_up(struct mirror_run *run, int64_t kept_tags)
{
    bool is_key_given_up[MIRROR_TOPICS_MAX][MIRROR_KEYS] = {{false}};
    for (int64_t tag = 0; tag < run->record_count; tag++) {
        struct mirror_record *record = &run->records[tag];
        const struct mirror_topic *topic = &run->topics[record->topic];
        if (record->offset < topic->partitions[record->partition].own_offset && record->offset >= 0)
            continue;
        if (tag < kept_tags && record->is_acknowledged && !topic->has_txns)
            sim_world_fail(&run->world, "TR8: the backup lacks offset %lld of %s, which is older than two intervals",
                           (long long)record->offset, topic->name);
        record->is_given_up = record->offset >= 0;
        is_key_given_up[record->topic][record->key] = topic->is_compacted;
    }
    for (int64_t tag = 0; tag < run->record_count; tag++)
        run->records[tag].may_be_cleaned = is_key_given_up[run->records[tag].topic][run->records[tag].key];
}

static void check_offsets(struct mirror_run *run)
{
    int64_t offsets[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX];
    for (const int64_t since_us = run->world.now_us; !mirror_read_offsets(run, run->admins[1], offsets);)
        mirror_retry(run, &run->operator, since_us, "the group's offsets", "the coordinator does not respond");
    for (int i = 0; i < run->topic_count * MIRROR_PARTITIONS_MAX; i++) {
        const int topic = i / MIRROR_PARTITIONS_MAX, number = i % MIRROR_PARTITIONS_MAX;
        const struct mirror_partition *it = &run->topics[topic].partitions[number];
        const int64_t offset = offsets[topic][number], low = stele_min_i64(it->seen_commit, it->own_offset);
        if (offset < low || offset > stele_min_i64(it->committed[0], it->own_offset))
            sim_world_fail(&run->world, "TR8: the group resumes %s-%d at %lld, not between %lld and its end %lld",
                           run->topics[topic].name, number, (long long)offset, (long long)low,
                           (long long)it->own_offset);
    }
}

void tier_start_restored(struct mirror_run *run, int64_t kept_tags)
{
    static const struct stele_setting alone[] = {{"peers", ""},
                                                 {"min.insync.replicas", "1"},
                                                 {"offsets.topic.replication.factor", "1"},
                                                 {"transaction.state.log.replication.factor", "1"}};
    struct mirror_node *node = &run->nodes[1][0];
    for (int i = 0; i < MIRROR_NODES; i++) {
        run->nodes[0][i].is_unused = true;
        mirror_node_kill(&run->nodes[0][i], SIM_DEATH_KILL, -1);
    }
    give_up(run, kept_tags);
    for (size_t i = 0; i < STELE_ARRAY_LEN(alone); i++)
        mirror_node_set(node, alone[i].name, alone[i].value);
    node->is_unused = false;
    mirror_node_start(node);
    tier_faults_end(run);
    check_offsets(run);
}
