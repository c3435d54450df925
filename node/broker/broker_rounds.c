/* The rounds of the control shard: checkpoints of all logs. */
#include "base/check.h"
#include "base/guard.h"
#include "node/broker/broker.h"
#include "node/broker/removal.h"
#include "node/partition/partition.h"
#include "node/partition/partitions.h"
#include "storage/dirs/log_dirs_identity.h"

#include <string.h>

/* A round rewrites the entries of all logs. Pausing in proportion to them bounds the share of time that rounds take
 * while replicas are being created, however many there are. */
enum { LOGS_PER_PAUSE_MS = 4 };

/* One shard's part of a checkpoint round. */
struct gather {
    struct stele_log_points *points; /* NULL: no memory */
    int count;
};

struct stele_round {
    struct stele_broker *broker;
    struct stele_job job;
    struct gather *gathers; /* one a data shard */
    int gather_count;
    struct stele_visit visit;
    struct stele_log_points *points; /* of the metadata log, the spare copies, and the gathers */
    int count, spare_count;
    enum stele_err err;
    bool has_written, writes_replicas;
    struct stele_list waits; /* who asked before it began */
    void (*done)(struct stele_broker *broker, enum stele_err err);
};

void stele_broker_round_free(struct stele_broker *broker)
{
    struct stele_round *round = broker->round;
    struct stele_mem *mem = broker->shard->env->mem;
    if (round == NULL)
        return;
    for (int i = 0; i < round->gather_count; i++)
        stele_log_points_free(mem, round->gathers[i].points, round->gathers[i].count);
    stele_visit_deinit(&round->visit);
    stele_mem_free(mem, round->gathers);
    stele_log_points_free(mem, round->points, 1 + round->spare_count); /* the other layouts were the gathers' */
    stele_mem_free(mem, round);
    broker->round = NULL;
}

static void take_waits(struct stele_list *from, struct stele_list *to)
{
    stele_list_init(to);
    while (!stele_list_is_empty(from)) {
        struct stele_list *link = from->next;
        stele_list_remove(link);
        stele_list_push(to, link);
    }
}

static void end_waits(struct stele_list *waits, enum stele_err err, bool has_written)
{
    while (!stele_list_is_empty(waits)) {
        struct stele_checkpoint_wait *wait = STELE_CONTAINER_OF(waits->next, struct stele_checkpoint_wait, link);
        stele_list_remove(&wait->link);
        wait->has_written = has_written;
        wait->done(wait, err);
    }
}

static void begin_wanted_round(struct stele_broker *broker)
{
    if (!broker->is_round_wanted || broker->round != NULL || broker->node->phase >= STELE_PHASE_STOPPING)
        return;
    if (stele_env_mono_ms(broker->shard->env) < broker->pause_end_ms)
        stele_shard_arm(broker->shard, &broker->pause_timer, broker->pause_end_ms);
    else
        (void)stele_broker_checkpoint(broker, NULL);
}

static void pause_fired(struct stele_timer *timer)
{
    begin_wanted_round(STELE_CONTAINER_OF(timer, struct stele_broker, pause_timer));
}

void stele_broker_checkpoint_soon(struct stele_broker *broker)
{
    broker->is_round_wanted = true;
    begin_wanted_round(broker);
}

static void round_end(struct stele_round *round)
{
    struct stele_broker *broker = round->broker;
    enum stele_err err = round->err;
    bool has_written = round->has_written;
    struct stele_list waits;
    void (*done)(struct stele_broker *, enum stele_err) = round->done;
    broker->pause_end_ms = stele_env_mono_ms(broker->shard->env) + round->count / LOGS_PER_PAUSE_MS;
    take_waits(&round->waits, &waits);
    stele_broker_round_free(broker);
    stele_removals_go_on(broker);
    end_waits(&waits, err, has_written);
    if (!stele_list_is_empty(&broker->waits) && broker->round == NULL)
        (void)stele_broker_checkpoint(broker, NULL);
    begin_wanted_round(broker);
    if (done != NULL)
        done(broker, err);
    else
        stele_node_check_stopped(broker->node);
}

/* A directory that failed takes its partitions offline; without the first one the node cannot go on. */
void stele_broker_look_for_failed(struct stele_broker *broker, enum stele_err err, const char *what)
{
    struct stele_node_context *node = broker->node;
    for (int i = 0; i < node->dir_count; i++) {
        if (!stele_log_dirs_is_offline(broker->node->log_dirs, i))
            continue;
        if (i == 0) {
            stele_node_fatal(broker->node, err, what);
            return;
        }
        if (node->dirs[i].is_failed)
            continue;
        node->dirs[i].is_failed = true;
        stele_life_look_at_directories(&broker->life);
        stele_visit_begin(&broker->failed_dirs_visit);
    }
}

static void write_work(struct stele_job *job)
{
    struct stele_round *round = STELE_CONTAINER_OF(job, struct stele_round, job);
    round->err = stele_log_dirs_checkpoint(round->broker->node->log_dirs, round->points, round->count);
    if (round->writes_replicas) {
        enum stele_err err = stele_log_dirs_checkpoint_replicas(
            round->broker->node->log_dirs, &round->broker->node->options.boot_id, round->points, round->count);
        round->err = round->err == STELE_OK ? err : round->err;
    }
    round->has_written = true;
}

static void write_done(struct stele_job *job)
{
    struct stele_round *round = STELE_CONTAINER_OF(job, struct stele_round, job);
    struct stele_broker *broker = round->broker;
    if (round->err != STELE_OK) {
        /* Full disk, no memory: the next round tries again. */
        broker->shard->is_changed = true;
        stele_broker_look_for_failed(broker, round->err, "a checkpoint could not be written");
    }
    round_end(round);
}

/* Whether `found` is a further copy of a replica that is offline because of it. */
static bool is_spare(struct stele_broker *broker, const struct stele_found_log *found)
{
    if (!found->is_duplicate && !found->is_ambiguous)
        return false;
    const struct stele_image_topic *topic = stele_image_topic_named(&broker->mlog->image, found->topic);
    if (topic == NULL || (found->is_duplicate && !stele_uuid_equal(&topic->topic_id, &found->topic_id)))
        return false;
    const struct stele_partition_key key = {.topic_id = topic->topic_id, .number = found->partition};
    const struct stele_local *local = stele_reconcile_find(&broker->reconcile, &key);
    return local != NULL && local->state == STELE_LOCAL_OPEN && local->open_err == STELE_OFFLINE &&
           stele_partition_dir(local->partition) != found->dir;
}

/* Such a copy keeps its entries, for the operator may choose it or salvage it. With `out_points` NULL, only counts. */
static int take_spares(struct stele_broker *broker, struct stele_log_points *out_points)
{
    const struct stele_log_dirs *dirs = broker->node->log_dirs;
    int count = 0;
    for (int i = 0; i < stele_log_dirs_found_count(dirs); i++) {
        const struct stele_found_log *found = stele_log_dirs_found(dirs, i);
        if (!is_spare(broker, found))
            continue;
        if (out_points != NULL) {
            struct stele_log_points *points = &out_points[count];
            stele_points_name(points, found->topic, found->partition, found->dir);
            points->topic_id = found->topic_id;
            points->recovery_point = found->recovery_point;
            points->log_start_offset = found->log_start_offset;
            points->high_watermark = found->high_watermark;
            if (found->layout != NULL) /* without memory, the copy would be imported */
                points->layout = stele_log_layout_copy(broker->shard->env->mem, found->layout);
        }
        count++;
    }
    return count;
}

static void all_gathered(struct stele_visit *visit)
{
    struct stele_round *round = STELE_CONTAINER_OF(visit, struct stele_round, visit);
    struct stele_broker *broker = round->broker;
    struct stele_mem *mem = broker->shard->env->mem;
    int count = 1 + take_spares(broker, NULL); /* the first is the metadata log's */
    for (int i = 0; i < round->gather_count; i++) {
        count += round->gathers[i].count;
        if (round->gathers[i].points == NULL)
            round->err = STELE_NO_MEMORY;
    }
    round->points = stele_mem_array(mem, STELE_MEM_NODE, (size_t)count, sizeof(*round->points));
    if (round->points == NULL)
        round->err = STELE_NO_MEMORY;
    if (round->err != STELE_OK) {
        broker->shard->is_changed = true;
        round_end(round);
        return;
    }
    stele_points_name(&round->points[0], STELE_METADATA_TOPIC_NAME, 0, 0);
    stele_points_take(&round->points[0], broker->mlog->log);
    /* What is not committed may yet be truncated. */
    round->points[0].recovery_point =
        stele_min_i64(round->points[0].recovery_point, broker->mlog->quorum.high_watermark);
    round->points[0].topic_id = stele_metadata_topic_id();
    /* Without memory for it, the next start imports the log. */
    round->points[0].layout = stele_log_layout(broker->mlog->log, round->points[0].recovery_point);
    round->spare_count = take_spares(broker, &round->points[1]);
    round->count = 1 + round->spare_count;
    for (int i = 0; i < round->gather_count; i++) {
        const struct gather *gather = &round->gathers[i];
        if (gather->count > 0)
            memcpy(&round->points[round->count], gather->points, (size_t)gather->count * sizeof(*round->points));
        round->count += gather->count;
    }
    round->writes_replicas = broker->mlog->image.level >= STELE_FEATURE_REPLICA_EVIDENCE;
    round->job = (struct stele_job){.work = write_work, .done = write_done};
    stele_node_dirs_job(broker->node, &round->job);
}

static void gather_points(struct stele_visit *visit, struct stele_shard *shard)
{
    struct gather *gather =
        &STELE_CONTAINER_OF(visit, struct stele_round, visit)->gathers[shard->index - STELE_SHARD_DATA];
    shard->is_changed = false; /* what moves from now on counts for the next round */
    gather->points = stele_partitions_points(shard, &gather->count);
}

bool stele_broker_checkpoint(struct stele_broker *broker, void (*done)(struct stele_broker *broker, enum stele_err err))
{
    struct stele_node_context *node = broker->node;
    struct stele_mem *mem = broker->shard->env->mem;
    if (broker->round != NULL)
        return false;
    broker->is_round_wanted = false;
    stele_timer_cancel(broker->shard->wheel, &broker->pause_timer);
    int count = node->shard_count - 1;
    struct stele_round *round = stele_mem_alloc(mem, STELE_MEM_NODE, sizeof(*round));
    struct gather *gathers = stele_mem_array(mem, STELE_MEM_NODE, (size_t)count, sizeof(*gathers));
    struct stele_visit visit = {.home = broker->shard, .each = gather_points, .done = all_gathered};
    if (round == NULL || gathers == NULL || stele_visit_make_parallel(&visit) != STELE_OK) {
        stele_mem_free(mem, round);
        stele_mem_free(mem, gathers);
        broker->shard->is_changed = true;
        end_waits(&broker->waits, STELE_NO_MEMORY, false);
        if (done != NULL)
            done(broker, STELE_NO_MEMORY);
        return true;
    }
    *round =
        (struct stele_round){.broker = broker, .gathers = gathers, .gather_count = count, .visit = visit, .done = done};
    take_waits(&broker->waits, &round->waits);
    broker->round = round;
    stele_visit_begin(&round->visit);
    return true;
}

void stele_broker_await_checkpoint(struct stele_broker *broker, struct stele_checkpoint_wait *wait)
{
    stele_list_push(&broker->waits, &wait->link);
    if (broker->round == NULL)
        (void)stele_broker_checkpoint(broker, NULL);
}

static bool is_changed(struct stele_broker *broker)
{
    struct stele_node_context *node = broker->node;
    for (int i = 0; i < node->shard_count; i++) {
        if (node->shards[i].is_changed)
            return true;
    }
    return false;
}

static void checkpoint_fired(struct stele_timer *timer)
{
    struct stele_broker *broker = STELE_CONTAINER_OF(timer, struct stele_broker, checkpoint_timer);
    struct stele_shard *shard = broker->shard;
    stele_shard_arm(shard, timer, stele_env_mono_ms(shard->env) + broker->node->limits.checkpoint_ms);
    if (!is_changed(broker))
        return;
    shard->is_changed = false;
    (void)stele_broker_checkpoint(broker, NULL); /* one that is under way is as good */
}

void stele_broker_init_rounds(struct stele_broker *broker)
{
    stele_timer_init(&broker->checkpoint_timer, checkpoint_fired);
    stele_timer_init(&broker->pause_timer, pause_fired);
}

void stele_broker_begin_rounds(struct stele_broker *broker)
{
    struct stele_node_context *node = broker->node;
    int64_t now_ms = stele_env_mono_ms(broker->shard->env);
    stele_shard_arm(broker->shard, &broker->checkpoint_timer, now_ms + node->limits.checkpoint_ms);
    stele_disk_monitor_begin(&broker->disks);
    stele_visit_begin(&broker->rounds_visit);
    if (stele_log_dirs_found_bad_manifest(node->log_dirs) && STELE_GUARD(835))
        stele_broker_checkpoint_soon(broker);
}
