/* The oracle. The node starts, and its log either opens with every committed offset or reports damage. Once the replica
 * is back in the ISR and the scrubber has passed over it, it holds exactly what the leader holds. */
#include "base/check.h"
#include "cluster-tests/sim/log/damage.h"
#include "node/partition/scrubber.h"
#include "storage/log/log_aborted.h"

#include <string.h>

enum { STEP_US = 2000, DEADLINE_US = 30000000, FULL_US = 100000 };

/* Reading. */

static enum stele_err find_aborted(struct stele_log *log, int64_t offset, const struct stele_slice *slice,
                                   const struct stele_batch_header *header, int64_t *out_first)
{
    struct stele_aborted_txn *txns = NULL;
    size_t count = 0;
    const enum stele_err err = stele_log_aborted(log, offset, slice, &txns, &count);
    *out_first = -1;
    for (size_t i = 0; i < count; i++) {
        if (txns[i].producer_id == header->producer_id && txns[i].first_offset <= header->base_offset &&
            header->base_offset <= txns[i].last_offset)
            *out_first = stele_max_i64(txns[i].first_offset, stele_log_start_offset(log));
    }
    stele_mem_free(&cluster.world.running->process->mem, txns);
    return err;
}

/* END: no batch is left. */
static enum stele_err read_batch(struct stele_log *log, int64_t offset, struct damage_batch *out_batch)
{
    const struct stele_read read = {.offset = offset, .bound = stele_log_end_offset(log), .min_one = true};
    struct stele_slice slice = {.file = NULL};
    struct stele_batch_header header;
    struct stele_file *file = NULL;
    enum stele_err err = stele_log_read(log, &read, &slice);
    if (err != STELE_OK || slice.bytes == 0)
        return err != STELE_OK ? err : STELE_END;
    memset(out_batch, 0, sizeof(*out_batch));
    out_batch->count = (int32_t)stele_min_size(slice.bytes, sizeof(out_batch->bytes));
    STELE_ASSERT(stele_cached_file_pin(slice.file, &file) == STELE_OK);
    err = stele_file_read(file, out_batch->bytes, (size_t)out_batch->count, slice.pos);
    stele_cached_file_unpin(slice.file);
    if (err != STELE_OK || stele_batch_check(out_batch->bytes, (size_t)out_batch->count, &header) != STELE_OK)
        sim_world_fail(&cluster.world, "offset %lld is served with a CRC mismatch", (long long)offset);
    out_batch->last_offset = stele_batch_last_offset(&header);
    out_batch->cached_epoch = stele_epoch_cache_epoch_at(stele_log_epochs(log), out_batch->last_offset);
    err = find_aborted(log, offset, &slice, &header, &out_batch->aborted_from);
    stele_slice_release(&slice);
    return err;
}

/* Runs `work` as an event of the replica's shard. */
struct visit {
    struct sim_event event;
    struct stele_partition *partition;
    struct damage_content *content;
    enum stele_err err;
};

static void run_visit(struct visit *visit, void (*work)(struct sim_event *event))
{
    sim_event_init(&visit->event, "visit", sim_env_of(visit->partition->shard->env), work);
    sim_event_after(&cluster.world, &visit->event, 0);
    while (visit->event.slot != 0)
        STELE_ASSERT(sim_world_step(&cluster.world));
}

static void read_content(struct sim_event *event)
{
    struct visit *visit = STELE_CONTAINER_OF(event, struct visit, event);
    struct damage_content *content = visit->content;
    struct stele_log *log = visit->partition->log;
    visit->err = stele_partition__state_error(visit->partition);
    if (visit->err != STELE_OK)
        return;
    content->start_offset = stele_log_start_offset(log);
    content->end_offset = stele_log_end_offset(log);
    content->stable_offset = stele_log_last_stable_offset(log);
    content->count = 0;
    for (int64_t offset = content->start_offset;
         (visit->err = read_batch(log, offset, &content->batches[content->count])) == STELE_OK;) {
        offset = content->batches[content->count++].last_offset + 1;
        STELE_ASSERT(content->count < DAMAGE_BATCHES_MAX);
    }
    stele_partition__check_log(visit->partition);
}

bool damage_read(int32_t node_id, struct damage_content *out_content)
{
    struct visit visit = {.partition = replica(node_id), .content = out_content};
    run_visit(&visit, read_content);
    return visit.err == STELE_END;
}

static void compare(const struct damage_content *found, const struct damage_content *expected)
{
    struct sim_world *world = &cluster.world;
    for (int i = 0; i < expected->count; i++) {
        const struct damage_batch *one = &found->batches[i], *right = &expected->batches[i];
        const long long offset = right->last_offset;
        if (i >= found->count || one->count != right->count ||
            memcmp(one->bytes, right->bytes, (size_t)one->count) != 0)
            sim_world_fail(world, "the batch that ends at offset %lld is missing or changed", offset);
        if (one->cached_epoch != right->cached_epoch)
            sim_world_fail(world, "the epoch cache has %d for offset %lld, not %d", (int)one->cached_epoch, offset,
                           (int)right->cached_epoch);
        if (one->aborted_from != right->aborted_from)
            sim_world_fail(world, "offset %lld is aborted from %lld, not from %lld", offset,
                           (long long)one->aborted_from, (long long)right->aborted_from);
    }
    if (found->count != expected->count || found->start_offset != expected->start_offset ||
        found->stable_offset != expected->stable_offset)
        sim_world_fail(world, "the log starts at %lld and is stable at %lld, not at %lld and %lld",
                       (long long)found->start_offset, (long long)found->stable_offset,
                       (long long)expected->start_offset, (long long)expected->stable_offset);
}

/* Watching the victim. */

struct watch {
    const struct damage_scene *scene;
    struct stele_partition *partition;
    bool is_reported, has_opened;
    int64_t deadline_us;
    void (*traced)(struct sim_server *server, const struct stele_trace_event *event); /* the harness's */
};

static struct stele_partition *find_partition(struct sim_server *server)
{
    struct stele_list *all = &server->node->context.partitions;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        struct stele_partition *found = STELE_CONTAINER_OF(at, struct stele_partition, all);
        if (stele_uuid_equal(&found->key.topic_id, &topic_id))
            return found;
    }
    return NULL;
}

static void stepped(struct sim_server *server)
{
    struct watch *watch = server->arg;
    const struct stele_partition *found = watch->partition = find_partition(server);
    if (found == NULL)
        return;
    watch->is_reported |= found->state == STELE_PARTITION_QUARANTINED || found->quarantine.is_damaged;
    if (found->state != STELE_PARTITION_OPEN)
        return;
    const int64_t start_offset = stele_log_start_offset(found->log), end_offset = stele_log_end_offset(found->log);
    watch->has_opened = true;
    if (start_offset > watch->scene->expected.start_offset)
        sim_world_fail(server->world, "the log start offset has risen to %lld", (long long)start_offset);
    if (!watch->is_reported && end_offset < watch->scene->committed)
        sim_world_fail(server->world, "the log ends at %lld and reports no damage, but %lld was committed",
                       (long long)end_offset, (long long)watch->scene->committed);
}

/* A replica without a log is quarantined and reopened within one event. */
static void traced(struct sim_server *server, const struct stele_trace_event *event)
{
    struct watch *watch = server->arg;
    watch->is_reported |= event->kind == STELE_TRACE_REPLICA_INCOMPLETE && strcmp(event->subject, "t-0") == 0;
    watch->traced(server, event);
}

static void step(const struct watch *watch, const char *goal)
{
    cluster_nodes_run(&cluster, STEP_US);
    if (watch->scene->victim->state == SIM_SERVER_DOWN)
        sim_world_fail(&cluster.world, "the node does not start, or ends");
    if (cluster.world.now_us > watch->deadline_us)
        sim_world_fail(&cluster.world, "%s", goal);
}

static bool is_healthy(const struct watch *watch)
{
    const struct stele_partition *found = watch->partition;
    const int64_t end_offset = watch->scene->expected.end_offset;
    return watch->scene->victim->state == SIM_SERVER_SERVING && found != NULL && found->state == STELE_PARTITION_OPEN &&
           !found->quarantine.is_damaged && !stele_partition__has_hole(found) && is_whole(&cluster) &&
           stele_log_end_offset(found->log) == end_offset && stele_log_high_watermark(found->log) == end_offset;
}

/* Saves the wait for the shard's next tick. */
static void begin_pass(struct sim_event *event)
{
    struct stele_shard *shard = STELE_CONTAINER_OF(event, struct visit, event)->partition->shard;
    shard->node->limits.scrub.initial_delay_ms = shard->node->limits.scrub.interval_ms = 0;
    stele_scrubber_tick(shard);
    shard->node->limits.scrub.initial_delay_ms = shard->node->limits.scrub.interval_ms = INT32_MAX;
}

/* False if the pass finds damage. */
static bool passes_scrubber(const struct watch *watch)
{
    struct visit visit = {.partition = watch->partition};
    const struct stele_shard *shard = watch->partition->shard;
    const int64_t passes = stele_scrubber_status(shard).passes, generation = watch->partition->generation;
    run_visit(&visit, begin_pass);
    while (stele_scrubber_status(shard).passes == passes)
        step(watch, "the scrubber does not finish");
    return is_healthy(watch) && watch->partition->generation == generation;
}

/* The metadata log keeps its room, since a node cannot join the cluster without. */
static void start_on_full_disk(const struct watch *watch)
{
    struct sim_server *victim = watch->scene->victim;
    sim_disk_set_quota(victim->disk, sim_disk_used_bytes(victim->disk));
    sim_disk_exempt_from_quota(victim->disk, "*/__cluster_metadata-0/*");
    while (victim->state != SIM_SERVER_SERVING)
        step(watch, "the node does not start on a full disk");
    cluster_nodes_run(&cluster, FULL_US);
    sim_disk_set_quota(victim->disk, -1);
}

bool damage_check(const struct damage_scene *scene, bool is_full)
{
    static struct damage_content found;
    static struct watch watch;
    watch = (struct watch){
        .scene = scene, .deadline_us = cluster.world.now_us + DEADLINE_US, .traced = scene->victim->traced};
    scene->victim->arg = &watch;
    scene->victim->stepped = stepped;
    scene->victim->traced = traced;
    sim_server_start(scene->victim);
    if (is_full)
        start_on_full_disk(&watch);
    do
        step(&watch, watch.has_opened ? "the replica does not return to the ISR" : "the log does not open");
    while (!is_healthy(&watch) || !passes_scrubber(&watch) || !damage_read(scene->victim_id, &found));
    compare(&found, &scene->expected);
    return watch.is_reported;
}
