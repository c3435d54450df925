/* The fault class "lost files": files of one replica are removed, shortened or replaced by an older copy.
 * Also the rule that says when the loss of a committed record is to be expected. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "node/partition/partition_struct.h"
#include "storage/files/history.h"
#include "storage/files/resync.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void cluster_note_data_loss(struct cluster_node *node)
{
    node->has_lost_data = true;
    node->sent_at_loss = node->run->book.record_count;
}

void cluster_check_loss(struct cluster *run, const struct cluster_topic *topic, int number, int64_t offset)
{
    const struct cluster_partition *partition = &topic->partitions[number];
    const struct cluster_batch *batch = cluster_book_batch(partition, stele_max_i64(offset, partition->start_offset));
    int losses = 0;
    if (batch == NULL)
        return;
    for (int i = 0; i < run->node_count; i++) {
        const struct cluster_node *node = &run->nodes[i];
        losses += node->sent_at_loss > partition->tags[batch->base_offset] || node->has_disk_trouble;
    }
    if (losses < partition->least_min_isr)
        sim_world_fail(&run->world,
                       "D32: %s-%d loses committed offset %lld, though min.insync.replicas is %d and only %d nodes "
                       "lost data since",
                       topic->name, number, (long long)batch->base_offset, (int)partition->least_min_isr, losses);
}

void cluster_back_up(struct cluster_node *node)
{
    if (node->backup != NULL)
        sim_disk_free(node->backup);
    node->backup = sim_disk_copy(node->server.disk);
    node->may_backup_be_torn = node->server.state != SIM_SERVER_SERVING;
}

/* The first offset from `offset` on that the files do not hold. */
static int64_t first_missing(struct sim_disk *disk, const char *dir, int64_t offset)
{
    struct cluster_log_place place = {.is_known = false}, fresh = place;
    struct stele_batch_header header;
    int64_t last = offset;
    while (cluster_log_find(disk, dir, &place, offset, &header) && header.base_offset <= offset) {
        last = offset;
        offset = stele_batch_last_offset(&header) + 1;
    }
    /* Only a search from the start of a segment checks that a batch is whole. */
    return cluster_log_find(disk, dir, &fresh, last, &header) && header.base_offset <= last ? offset : last;
}

/* The batches of a log that end in (from, to]. */
struct batches {
    int64_t from, to, end_offset;
    bool *ends; /* by offset */
};

static void note_batch(void *arg, const struct stele_batch_header *header, const uint8_t *bytes, size_t count)
{
    struct batches *batches = arg;
    const int64_t end_offset = header == NULL ? 0 : stele_batch_last_offset(header) + 1;
    (void)bytes;
    (void)count;
    batches->end_offset = stele_max_i64(batches->end_offset, end_offset);
    if (end_offset > batches->from && end_offset <= batches->to)
        batches->ends[end_offset] = true;
}

/* For a log with legal gaps. A whole older copy is a valid log, unless it ends too early. */
static bool loses_batches(struct sim_disk *disk, struct sim_disk *trial, const char *dir, enum sim_file_loss loss,
                          int64_t from, int64_t to)
{
    struct batches before = {.from = from, .to = to, .ends = sim_alloc((size_t)to + 1)};
    struct batches after = {.from = from, .to = to, .ends = sim_alloc((size_t)to + 1)};
    bool is_so = false;
    cluster_log_each(disk, dir, note_batch, &before);
    cluster_log_each(trial, dir, note_batch, &after);
    for (int64_t offset = from; offset <= to; offset++)
        is_so = is_so || (before.ends[offset] && !after.ends[offset]);
    free(before.ends);
    free(after.ends);
    return is_so && (loss != SIM_LOSS_OLDER_COPY || after.end_offset < to);
}

struct search {
    const char *name;
    bool is_found;
};

static void compare_name(void *arg, const char *name)
{
    struct search *search = arg;
    search->is_found = search->is_found || strcmp(name, search->name) == 0;
}

static bool has_file(struct sim_disk *disk, const char *dir, const char *name)
{
    struct search search = {.name = name};
    sim_disk_peek_names(disk, dir, compare_name, &search);
    return search.is_found;
}

/* After a crash, a node cannot tell that it lost only records appended since its last checkpoint (docs/durability.md).
 * Other faults may remove the replicas that would tell, so drawn plans leave such losses to scripts. */
static bool leaves_evidence(struct cluster_node *node, const struct cluster_topic *topic, int number, const char *dir,
                            enum sim_file_loss loss)
{
    struct stele_replica_checkpoint checkpoint = {.mem = &node->run->mem};
    uint8_t bytes[8192];
    size_t count = sim_disk_peek(node->server.disk, "a/" STELE_REPLICA_CHECKPOINT_FILE, bytes, sizeof(bytes), 0);
    if (stele_replica_checkpoint_parse(&checkpoint, bytes, count) != STELE_OK)
        return false;
    const struct stele_log_extent extent = stele_replica_checkpoint_find(&checkpoint, &topic->id, number);
    stele_mem_free(checkpoint.mem, checkpoint.entries);
    if (!extent.is_known || loss <= SIM_LOSS_OTHER_FILES)
        return extent.is_known;
    if (loss <= SIM_LOSS_LAST_SEGMENT && has_file(node->server.disk, dir, STELE_HISTORY_GAP_FILE))
        return false; /* a removed first segment looks like the deletion that a full disk kept out of the history */
    const int64_t start = stele_max_i64(extent.start_offset, topic->partitions[number].start_offset);
    struct sim_disk *trial = sim_disk_copy(node->server.disk);
    bool is_evident =
        sim_lose_files(trial, dir, loss, node->backup) &&
        (topic->keys.count > 0 ? loses_batches(node->server.disk, trial, dir, loss, start, extent.high_watermark)
                               : first_missing(trial, dir, start) < extent.high_watermark);
    sim_disk_free(trial);
    return is_evident;
}

/* A quarantined replica counts: its log has been checked already. */
static bool has_open_log(struct cluster_node *node, const struct cluster_topic *topic, int number)
{
    struct stele_list *all = &node->server.node->context.partitions;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        const struct stele_partition *it = STELE_CONTAINER_OF(at, struct stele_partition, all);
        if (it->key.number == number && stele_uuid_equal(&it->key.topic_id, &topic->id) &&
            (it->log != NULL || it->opened != NULL))
            return true;
    }
    return false;
}

/* Takes ownership. */
static void remember_disk(struct cluster_node *node, struct sim_disk *disk)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(node->before_loss); i++) {
        struct sim_disk *older = node->before_loss[i];
        node->before_loss[i] = disk;
        disk = older;
    }
    if (disk != NULL)
        sim_disk_free(disk);
}

static void lose_files(struct cluster_node *node, struct cluster_topic *topic, int number, enum sim_file_loss loss)
{
    struct cluster *run = node->run;
    struct cluster_replica *replica = &node->replicas[topic - run->book.topics][number];
    const bool is_open = cluster_node_lives(node) && has_open_log(node, topic, number);
    if ((loss == SIM_LOSS_OLDER_FILES || (loss == SIM_LOSS_OLDER_COPY && is_open)) &&
        topic->partitions[number].was_forced)
        return; /* It would mix two histories in one log: a limit in docs/durability.md. */
    for (int i = 0; i < node->dir_count; i++) {
        char dir[64];
        (void)snprintf(dir, sizeof(dir), "%c/%s-%d", 'a' + i, topic->name, number);
        if (!run->plan.frame.forces_nothing && !leaves_evidence(node, topic, number, dir, loss))
            continue;
        struct sim_disk *before = sim_disk_copy(node->server.disk);
        if (!sim_lose_files(node->server.disk, dir, loss, node->backup)) {
            sim_disk_free(before);
            continue;
        }
        /* Without the marker, nothing rewrites the pages that only the cache has. They are corruption from now on. */
        if (has_file(before, dir, STELE_SYNC_FAILED_FILE) && !has_file(node->server.disk, dir, STELE_SYNC_FAILED_FILE))
            node->rots++;
        /* So is the torn tail of a crash, once it is restored below the recovery point. */
        if (loss >= SIM_LOSS_OLDER_COPY && node->may_backup_be_torn)
            node->rots++;
        remember_disk(node, before);
        replica->files = is_open ? CLUSTER_FILES_UNNOTICED : CLUSTER_FILES_REFILLING;
        struct cluster_partition *partition = &topic->partitions[number];
        partition->lost_gaps_below = stele_max_i64(partition->lost_gaps_below, replica->gaps_below);
        cluster_note_data_loss(node);
        cluster_reach(run, is_open ? CLUSTER_POINT_LOST_WHILE_OPEN : CLUSTER_POINT_LOST_WHILE_CLOSED);
        sim_world_log(&run->world, "%s: %s suffers file loss %d", node->server.process.name, dir, (int)loss);
        return;
    }
}

void cluster_lose_files(struct cluster_node *node, int64_t arg)
{
    struct cluster *run = node->run;
    struct cluster_topic *topic = cluster_book_last(run, (int)(arg / 1000 % run->book.topic_count));
    const int number = (int)(arg / 100 % 10 % topic->partition_count);
    if (topic->is_seen && !topic->is_gone && topic->partitions[number].least_min_isr >= 2)
        lose_files(node, topic, number, (enum sim_file_loss)(arg % 100 % SIM_LOSS_COUNT));
}
