/* What the operator does, outside strict runs, for a partition whose leader has a hole that no replica can fill: the
 * procedure of `stele log salvage` in docs/durability.md. The operator learns of the hole from the leader, as `stele
 * doctor` does. Only the files and the committed log decide whether the salvage and its losses are excused. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "storage/files/checkpoint.h"
#include "storage/files/manifest.h"
#include "storage/inspect/salvage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PATIENCE_US = 8000000, POLL_US = 100000, DOWN_US = 600000000 };

struct salvage {
    struct cluster *run;
    struct cluster_topic *topic;
    int number;
    struct cluster_partition *partition;
    struct cluster_node *leader;
    char dirs[CLUSTER_NODES_MAX][STELE_PATH_BYTES];         /* by node; "": it has no replica */
    struct stele_salvage_range diverged[CLUSTER_NODES_MAX]; /* by node: the highest range of that kind; else zeros */
};

/* Below it, a replica has been cleaned. Salvage mixes no copies there that could bring a deleted key back. */
static int64_t cleaned_to(const struct salvage *self)
{
    int64_t offset = self->partition->lost_gaps_below;
    for (int i = 0; i < self->run->node_count; i++)
        offset = stele_max_i64(
            offset, self->run->nodes[i].replicas[self->topic - self->run->book.topics][self->number].gaps_below);
    return offset;
}

/* Which committed batches a directory holds. */
struct holdings {
    const struct cluster_partition *partition;
    int64_t cleaned_to;
    bool *holds; /* by index in partition->batches */
    bool is_corrupt;
};

static void note_batch(void *arg, const struct stele_batch_header *header, const uint8_t *bytes, size_t count)
{
    struct holdings *holdings = arg;
    const struct cluster_batch *known =
        header == NULL ? NULL : cluster_book_batch(holdings->partition, header->base_offset);
    (void)bytes;
    (void)count;
    holdings->is_corrupt = holdings->is_corrupt || header == NULL;
    if (known == NULL || known->base_offset != header->base_offset || known->epoch != header->partition_leader_epoch)
        return;
    /* A salvage may have put an ABORT marker at the offset and in the epoch of a lost batch. */
    if ((header->attributes & STELE_BATCH_CONTROL) == 0 || header->crc == known->crc ||
        header->base_offset < holdings->cleaned_to)
        holdings->holds[known - holdings->partition->batches] = true;
}

/* The caller frees `holds`. */
static struct holdings holdings_of(const struct salvage *self, struct sim_disk *disk, const char *dir)
{
    struct holdings holdings = {.partition = self->partition,
                                .cleaned_to = cleaned_to(self),
                                .holds = sim_alloc((size_t)self->partition->count + 1)};
    cluster_log_each(disk, dir, note_batch, &holdings);
    return holdings;
}

/* Neither a deletion nor compaction may have removed the batch. */
static bool is_required(const struct cluster_partition *partition, const struct cluster_batch *batch)
{
    for (int64_t offset = stele_max_i64(batch->base_offset, partition->start_offset); offset < batch->end_offset;
         offset++) {
        const struct cluster_keyed *keyed = cluster_book_keyed(partition, offset);
        if (keyed != NULL ? !keyed->is_superseded && !keyed->is_tombstone : partition->tags[offset] >= 0)
            return true;
    }
    return false;
}

/* A replica that is intact up to the end of the hole can catch up and take over without an operator. */
static bool can_take_over(const struct salvage *self, int node, int64_t hole_end)
{
    if (self->run->nodes[node].replicas[self->topic - self->run->book.topics][self->number].files !=
        CLUSTER_FILES_INTACT)
        return false;
    const struct holdings holdings = holdings_of(self, self->run->nodes[node].server.disk, self->dirs[node]);
    bool is_past = false;
    for (int64_t i = 0; i < self->partition->count && !holdings.is_corrupt && !is_past; i++) {
        const struct cluster_batch *batch = &self->partition->batches[i];
        if (!holdings.holds[i] && is_required(self->partition, batch))
            break;
        is_past = holdings.holds[i] && batch->end_offset >= hole_end;
    }
    free(holdings.holds);
    return is_past;
}

static void find_replicas(struct salvage *self)
{
    const struct cluster_strict_files files = cluster_target_files(self->topic, self->number);
    for (int i = 0; i < self->run->node_count; i++) {
        const struct cluster_node *node = &self->run->nodes[i];
        if (node->is_gone || !stele_node_set_has(&self->partition->state.replicas, i + 1) ||
            !cluster_strict_find(node->server.disk, &files, self->dirs[i]))
            self->dirs[i][0] = 0;
    }
}

static void stop(struct cluster_operator *by, struct cluster_node *node)
{
    node->down_us = DOWN_US;
    while (node->server.state != SIM_SERVER_DOWN) {
        if (node->server.state != SIM_SERVER_STOPPING && node->server.end.slot == 0)
            sim_server_stop(&node->server);
        sim_client_pause(&by->sim, POLL_US);
    }
}

static void log_range(void *arg, const struct stele_salvage_range *range)
{
    static const char *const texts[] = {"copied", "missing", "diverged", "stale"};
    struct salvage *self = arg;
    sim_world_log(&self->run->world, "salvage of %s-%d: offsets %lld to %lld: %s %s", self->topic->name, self->number,
                  (long long)range->first_offset, (long long)range->last_offset, texts[range->kind],
                  range->dir == NULL ? "" : range->dir);
    if (range->kind != STELE_SALVAGE_DIVERGED)
        return;
    STELE_ASSERT(range->dir != NULL);
    struct stele_salvage_range *highest = &self->diverged[range->dir[1] - '1'];
    if (range->last_offset >= highest->last_offset)
        *highest = *range;
    highest->dir = NULL; /* it does not outlive the salvage */
}

/* Copies each replica, with the checkpoints beside it, to the operator's disk, and writes "out" there. */
static struct stele_salvage_report run_salvage(struct salvage *self, struct sim_disk *disk)
{
    char paths[CLUSTER_NODES_MAX][STELE_PATH_BYTES];
    const char *inputs[CLUSTER_NODES_MAX];
    struct stele_salvage_options options = {.inputs = inputs, .output = "out", .found = log_range, .arg = self};
    for (int i = 0; i < self->run->node_count; i++) {
        const char root[] = {self->dirs[i][0], 0}, name[] = {'n', (char)('1' + i), 0};
        if (root[0] == 0)
            continue;
        (void)snprintf(paths[i], sizeof(paths[i]), "%s/%s-%d", name, self->topic->name, self->number);
        sim_replace_files(disk, name, self->run->nodes[i].server.disk, root);
        sim_replace_files(disk, paths[i], self->run->nodes[i].server.disk, self->dirs[i]);
        inputs[options.input_count++] = paths[i];
    }
    struct sim_process process;
    struct sim_env env;
    struct stele_salvage_report report;
    struct stele_error error = {.text = ""};
    sim_process_begin(&process, &self->run->world, "salvage");
    sim_env_init(&env, &process, "", sim_disk_vfs(disk));
    if (stele_salvage(&env.env, &options, &report, &error) != STELE_OK)
        sim_world_fail(&self->run->world, "the salvage of %s-%d fails: %s", self->topic->name, self->number,
                       error.text);
    sim_process_end(&process);
    return report;
}

/* The leader epochs of a directory's valid batches from an offset on. Without any, `highest` is -1. */
struct epochs {
    int64_t from;
    int32_t lowest, highest;
};

static void note_epoch(void *arg, const struct stele_batch_header *header, const uint8_t *bytes, size_t count)
{
    struct epochs *epochs = arg;
    (void)bytes;
    (void)count;
    if (header == NULL || header->base_offset < epochs->from)
        return;
    epochs->lowest = (int32_t)stele_min_i64(epochs->lowest, header->partition_leader_epoch);
    epochs->highest = (int32_t)stele_max_i64(epochs->highest, header->partition_leader_epoch);
}

static struct epochs epochs_of(struct sim_disk *disk, const char *dir, int64_t from)
{
    struct epochs epochs = {.from = from, .lowest = INT32_MAX, .highest = -1};
    cluster_log_each(disk, dir, note_epoch, &epochs);
    return epochs;
}

/* The high watermark in the checkpoints that were copied to the operator's disk with the replica; -1: none. */
static int64_t stored_high_watermark(const struct salvage *self, struct sim_disk *disk, int node)
{
    const char root[] = {'n', (char)('1' + node), 0};
    struct sim_process process;
    struct sim_env env;
    struct stele_checkpoint checkpoint;
    struct stele_manifest_files files;
    int64_t offset = -1;
    sim_process_begin(&process, &self->run->world, "salvage");
    sim_env_init(&env, &process, "", sim_disk_vfs(disk));
    stele_checkpoint_init(&checkpoint, env.env.mem);
    if (stele_checkpoint_read(&checkpoint, env.env.vfs, root, STELE_HIGH_WATERMARK_FILE, NULL) == STELE_OK)
        (void)stele_checkpoint_get(&checkpoint, self->topic->name, self->number, &offset);
    stele_checkpoint_deinit(&checkpoint);
    struct stele_manifest manifest = {.mem = env.env.mem};
    if (stele_manifest_read(&manifest, env.env.vfs, root, &files) == STELE_OK) {
        const struct stele_manifest_entry *entry = stele_manifest_find(&manifest, self->topic->name, self->number);
        offset = entry != NULL ? entry->high_watermark : offset;
    }
    stele_manifest_clear(&manifest);
    sim_process_end(&process);
    return offset;
}

/* The replica ends inside a hole of the salvaged log, no replica has one of its epochs there together with a later one
 * of that log, and it has not stored that the batch is committed. A deposed leader's tail leaves the same files, so the
 * salvage must leave the batch out, and list it. */
static bool is_unlinked(const struct salvage *self, struct sim_disk *disk, int node, int64_t offset)
{
    const struct stele_salvage_range *listed = &self->diverged[node];
    if (listed->kind != STELE_SALVAGE_DIVERGED || offset < listed->first_offset || offset > listed->last_offset)
        return false;
    const struct epochs tail = epochs_of(self->run->nodes[node].server.disk, self->dirs[node], offset);
    const struct epochs salvaged = epochs_of(disk, "out", offset);
    if (salvaged.highest < 0 || salvaged.lowest <= tail.highest)
        return false;
    for (int i = 0; i < self->run->node_count; i++) {
        if (self->dirs[i][0] == 0)
            continue;
        const struct epochs other = epochs_of(self->run->nodes[i].server.disk, self->dirs[i], offset);
        if (other.lowest <= tail.highest && other.highest >= salvaged.lowest)
            return false;
    }
    return offset >= stored_high_watermark(self, disk, node);
}

static void check_is_nowhere(const struct salvage *self, struct sim_disk *disk, int64_t index)
{
    const int64_t offset = self->partition->batches[index].base_offset;
    for (int i = 0; i < self->run->node_count; i++) {
        if (self->dirs[i][0] == 0)
            continue;
        const struct holdings holdings = holdings_of(self, self->run->nodes[i].server.disk, self->dirs[i]);
        const bool is_there = holdings.holds[index];
        free(holdings.holds);
        if (is_there && !cluster_excuse(self->run, CLUSTER_EXCUSE_STALE, offset < cleaned_to(self)) &&
            !cluster_excuse(self->run, CLUSTER_EXCUSE_SALVAGE, is_unlinked(self, disk, i, offset)))
            sim_world_fail(&self->run->world, "the salvage of %s-%d leaves out committed offset %lld, which n%d has",
                           self->topic->name, self->number, (long long)offset, i + 1);
    }
}

/* A committed batch may be missing only if no replica has a usable copy, and enough of them have lost data since it
 * was sent. */
static void take_losses(const struct salvage *self, struct sim_disk *disk)
{
    struct cluster_partition *partition = self->partition;
    const struct holdings salvaged = holdings_of(self, disk, "out");
    for (int64_t i = partition->count - 1; i >= 0; i--) {
        const struct cluster_batch *batch = &partition->batches[i];
        if (salvaged.holds[i] || batch->end_offset <= partition->start_offset)
            continue;
        if (is_required(partition, batch)) {
            check_is_nowhere(self, disk, i);
            if (batch->base_offset >= partition->overruled_below)
                cluster_check_loss(self->run, self->topic, self->number, batch->base_offset);
        }
        cluster_book_drop(self->run, self->topic, self->number, i);
    }
    free(salvaged.holds);
}

static void salvage(struct cluster_operator *by, struct salvage *self)
{
    struct cluster *run = self->run;
    struct cluster_node *leader = self->leader;
    (void)cluster_excuse(run, CLUSTER_EXCUSE_SALVAGE, true);
    stop(by, leader);
    find_replicas(self);
    struct sim_disk *disk = sim_disk_new(run->plan.seed);
    const struct stele_salvage_report report = run_salvage(self, disk);
    take_losses(self, disk);
    self->partition->salvaged_to = stele_max_i64(self->partition->salvaged_to, report.end_offset);
    sim_replace_files(leader->server.disk, self->dirs[leader->number], disk, "out");
    sim_disk_free(disk);
    sim_event_after(&run->world, &leader->up, 1);
}

/* Returns whether it has restarted a node. */
static bool look_at(struct cluster_operator *by, const struct stele_log_description *log)
{
    struct cluster *run = by->run;
    if (log->code != 0 || log->topic[0] != 't' || log->leader_id < 1)
        return false;
    struct cluster_topic *topic = cluster_book_last(run, log->topic[1] - '0');
    struct salvage self = {.run = run,
                           .topic = topic,
                           .number = log->partition,
                           .partition = &topic->partitions[log->partition],
                           .leader = &run->nodes[log->leader_id - 1]};
    if (log->damage_count == 0 || self.partition->hole_seen_us == 0) {
        self.partition->hole_seen_us = log->damage_count == 0 ? 0 : run->world.now_us;
        return false;
    }
    find_replicas(&self);
    if (run->world.now_us < self.partition->hole_seen_us + PATIENCE_US || self.dirs[self.leader->number][0] == 0)
        return false;
    const int64_t hole_end = log->damages[log->damage_count - 1]->last_offset + 1;
    for (int i = 0; i < run->node_count; i++) {
        if (i != self.leader->number && self.dirs[i][0] != 0 && can_take_over(&self, i, hole_end))
            return false;
    }
    const struct cluster_past *past = cluster_past_of(self.leader, topic, self.number);
    if (past->sent_at_loss == 0 && !self.leader->has_lost_data)
        sim_world_fail(&run->world, "%s-%d of n%d has a hole, though no fault has hit its files", topic->name,
                       self.number, (int)log->leader_id);
    self.partition->hole_seen_us = 0;
    salvage(by, &self);
    return true;
}

void cluster_salvage_look(struct cluster_operator *by)
{
    struct stele_log_descriptions *logs = NULL;
    if (stele_topic_logs(by->sim.client, NULL, -1, STELE_LOG_WITH_SEGMENTS, &logs).code != 0)
        return;
    for (size_t i = 0; i < logs->log_count && !look_at(by, logs->logs[i]); i++) {
    }
    stele_log_descriptions_free(logs);
}
