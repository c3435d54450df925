/* The fault class "lost files": files of one replica are removed, shortened or replaced by an older copy.
 * Also the rule that says when the loss of a committed record is to be expected. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "storage/files/history.h"
#include "storage/files/manifest.h"
#include "storage/files/resync.h"
#include "storage/journal/lease.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void cluster_note_data_loss(struct cluster_node *node)
{
    node->has_lost_data = true;
    node->sent_at_loss = node->run->book.record_count;
}

void cluster_note_replica_loss(struct cluster_node *node, const struct cluster_topic *topic, int number)
{
    if (!cluster_target_is_internal(topic))
        cluster_past_of(node, topic, number)->sent_at_loss = node->run->book.record_count;
}

void cluster_note_set_aside(struct cluster_node *node, const char *name)
{
    const struct cluster_book *book = &node->run->book;
    for (const struct cluster_topic *topic = book->topics; topic < book->topics + book->life_count; topic++) {
        for (int number = 0; number < topic->partition_count && !topic->is_gone; number++) {
            char own[80];
            (void)snprintf(own, sizeof(own), "%.64s-%d", topic->name, number);
            if (strcmp(own, name) == 0 && cluster_past_of(node, topic, number)->rot.to > 0)
                cluster_note_replica_loss(node, topic, number);
        }
    }
}

bool cluster_disk_has_failed(const struct cluster_node *node)
{
    return node->has_disk_trouble && sim_disk_stats(node->server.disk)->faults > node->failed_calls;
}

void cluster_check_loss(struct cluster *run, const struct cluster_topic *topic, int number, int64_t offset)
{
    const struct cluster_partition *partition = &topic->partitions[number];
    const struct cluster_batch *batch = cluster_book_batch(partition, stele_max_i64(offset, partition->start_offset));
    int losses = 0;
    if (batch == NULL)
        return;
    int64_t at = batch->base_offset;
    while (at > 0 && cluster_book_kind(partition, at) == CLUSTER_KIND_MARKER) /* it was written after that record */
        at--;
    const int64_t tag = partition->tags[at];
    for (int i = 0; i < run->node_count; i++) {
        struct cluster_node *node = &run->nodes[i];
        const struct cluster_past *past = cluster_past_of(node, topic, number);
        losses += past->sent_as_replica > tag &&
                  (node->sent_at_loss > tag || past->sent_at_loss > tag || cluster_disk_has_failed(node));
    }
    if (!cluster_excuse(run, CLUSTER_EXCUSE_LOSS, losses >= partition->least_min_isr))
        sim_world_fail(&run->world,
                       "D32: %s-%d loses committed offset %lld, though min.insync.replicas is %d and only %d replicas "
                       "lost data since",
                       topic->name, number, (long long)batch->base_offset, (int)partition->least_min_isr, losses);
}

void cluster_back_up(struct cluster_node *node)
{
    if (node->backup != NULL)
        sim_disk_free(node->backup);
    node->backup = sim_disk_copy(node->server.disk);
    node->may_backup_be_torn = node->server.state != SIM_SERVER_SERVING;
    for (int i = 0; i < CLUSTER_LIVES_MAX; i++) {
        for (int k = 0; k < CLUSTER_PARTITIONS_MAX; k++)
            node->pasts[i][k].backup_rot = node->pasts[i][k].rot;
    }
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

/* The newer valid copy, or an empty manifest. The caller clears it. */
static struct stele_manifest peek_manifest(const struct cluster_node *node, char log_dir)
{
    struct stele_manifest newest = {.mem = &node->run->mem};
    for (int i = 0; i < 2; i++) {
        struct stele_manifest copy = {.mem = newest.mem};
        char path[64];
        (void)snprintf(path, sizeof(path), "%c/%s", log_dir, stele_manifest_name(i));
        const size_t size = (size_t)stele_max_i64(sim_file_bytes(node->server.disk, path), 0);
        uint8_t *bytes = sim_alloc(size + 1);
        const size_t count = sim_disk_peek(node->server.disk, path, bytes, size, 0);
        if (stele_manifest_parse(&copy, bytes, count) == STELE_OK && copy.generation >= newest.generation) {
            stele_manifest_clear(&newest);
            newest = copy;
        } else {
            stele_manifest_clear(&copy);
        }
        free(bytes);
    }
    return newest;
}

/* Not known if the replica's log directory has no current manifest that lists it. */
static struct stele_log_extent manifest_extent(const struct cluster_node *node, const struct cluster_topic *topic,
                                               int number, const struct stele_replica_checkpoint *checkpoint)
{
    const struct cluster_strict_files files = cluster_target_files(topic, number);
    struct stele_log_extent extent = {.is_known = false};
    char dir[STELE_PATH_BYTES];
    if (!cluster_strict_find(node->server.disk, &files, dir))
        return extent;
    struct stele_manifest manifest = peek_manifest(node, dir[0]);
    const struct stele_log_extent stamp = stele_replica_checkpoint_find(checkpoint, &manifest.directory_id, -1);
    const struct stele_manifest_entry *entry = stele_manifest_find(&manifest, topic->name, number);
    if (entry != NULL && stele_uuid_equal(&entry->topic_id, &topic->id) && stamp.is_known &&
        manifest.generation >= stamp.end_offset)
        extent = entry->extent;
    stele_manifest_clear(&manifest);
    return extent;
}

/* A current manifest overrides the replica checkpoint, which a full disk can leave behind it. */
struct stele_log_extent cluster_checkpointed(const struct cluster_node *node, const struct cluster_topic *topic,
                                             int number)
{
    struct stele_replica_checkpoint checkpoint = {.mem = &node->run->mem};
    uint8_t bytes[8192];
    size_t count = sim_disk_peek(node->server.disk, "a/" STELE_REPLICA_CHECKPOINT_FILE, bytes, sizeof(bytes), 0);
    if (stele_replica_checkpoint_parse(&checkpoint, bytes, count) != STELE_OK)
        return (struct stele_log_extent){.is_known = false};
    const struct stele_log_extent extent = stele_replica_checkpoint_find(&checkpoint, &topic->id, number);
    const struct stele_log_extent listed = manifest_extent(node, topic, number, &checkpoint);
    stele_mem_free(checkpoint.mem, checkpoint.entries);
    return listed.is_known && listed.high_watermark < extent.high_watermark ? listed : extent;
}

/* After a crash, a node cannot tell that it lost only records appended since its last checkpoint (docs/durability.md).
 * Other faults may remove the replicas that would tell, so drawn plans leave such losses to scripts. */
static bool leaves_evidence(struct cluster_node *node, const struct cluster_topic *topic, int number, const char *dir,
                            enum sim_file_loss loss)
{
    const struct stele_log_extent extent = cluster_checkpointed(node, topic, number);
    if (loss == SIM_LOSS_OTHER_FILES && has_file(node->server.disk, dir, STELE_LEASE_FILE))
        return false; /* the newest records may go with the lease */
    if (!extent.is_known || loss <= SIM_LOSS_OTHER_FILES)
        return extent.is_known;
    const int64_t start = stele_max_i64(extent.start_offset, cluster_book_local_start(&topic->partitions[number]));
    struct sim_disk *trial = sim_disk_copy(node->server.disk);
    bool is_evident =
        sim_lose_files(trial, dir, loss, node->backup) &&
        (topic->keys.count > 0 ? loses_batches(node->server.disk, trial, dir, loss, start, extent.high_watermark)
                               : first_missing(trial, dir, start) < extent.high_watermark);
    sim_disk_free(trial);
    return is_evident;
}

/* NULL: none. A quarantined replica counts: its log has been checked already. */
static const struct stele_partition *open_replica(struct cluster_node *node, const struct cluster_topic *topic,
                                                  int number)
{
    if (!cluster_node_lives(node))
        return NULL;
    struct stele_list *all = &node->server.node->context.partitions;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        const struct stele_partition *it = STELE_CONTAINER_OF(at, struct stele_partition, all);
        if (it->key.number == number && stele_uuid_equal(&it->key.topic_id, &topic->id) &&
            (it->log != NULL || cluster_probe_holds_log_back(it)))
            return it;
    }
    return NULL;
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

/* A limit in docs/durability.md: the marker of a failed sync. */
static bool is_beyond_limits(struct sim_disk *disk, const char *dir, enum sim_file_loss loss)
{
    return loss == SIM_LOSS_OTHER_FILES && has_file(disk, dir, STELE_SYNC_FAILED_FILE);
}

/* The topic whose files are in `dir`. A node that lags still has there a deleted topic of the same name. Under an
 * open log, that topic's id is only an older copy of partition.metadata. */
static struct cluster_topic *owner_of(struct cluster_node *node, struct cluster_topic *topic, int number,
                                      const char *dir)
{
    struct cluster_book *book = &node->run->book;
    const struct stele_partition *open = open_replica(node, topic, number);
    if (open != NULL && strcmp(open->path, dir) == 0)
        return topic;
    for (int i = 0; i < book->life_count; i++) {
        struct cluster_topic *life = &book->topics[i];
        if (life->first != topic->first || !life->is_gone)
            continue;
        const struct cluster_strict_files files = cluster_target_files(life, number);
        char found[STELE_PATH_BYTES];
        if (cluster_strict_find(node->server.disk, &files, found) && strcmp(found, dir) == 0)
            return life;
    }
    return topic;
}

void cluster_note_lost_files(struct cluster_node *node, struct cluster_topic *topic, int number)
{
    if (!cluster_target_is_internal(topic)) {
        struct cluster_replica *replica = &node->replicas[topic - node->run->book.topics][number];
        struct cluster_partition *partition = &topic->partitions[number];
        const bool is_open = open_replica(node, topic, number) != NULL;
        replica->files = is_open ? CLUSTER_FILES_UNNOTICED : CLUSTER_FILES_REFILLING;
        partition->lost_gaps_below = stele_max_i64(partition->lost_gaps_below, replica->gaps_below);
    }
    cluster_note_replica_loss(node, topic, number);
}

static void lose_files(struct cluster_node *node, struct cluster_topic *topic, int number, enum sim_file_loss loss)
{
    struct cluster *run = node->run;
    const struct cluster_rot anywhere = {.to = INT64_MAX, .is_latent = true};
    enum cluster_skip reason = CLUSTER_SKIP_NO_DATA;
    for (int i = 0; i < node->dir_count; i++) {
        char dir[64];
        (void)snprintf(dir, sizeof(dir), "%c/%s-%d", 'a' + i, topic->name, number);
        const bool is_checked = run->strict != NULL || !run->plan.frame.forces_nothing;
        const bool is_hidden = is_checked && !leaves_evidence(node, topic, number, dir, loss);
        if (is_hidden && (run->strict == NULL || !cluster_budget_allows_hidden_loss(node))) {
            if (has_file(node->server.disk, dir, "partition.metadata"))
                reason = CLUSTER_SKIP_HIDDEN_LOSS;
            continue;
        }
        if (run->strict != NULL && is_beyond_limits(node->server.disk, dir, loss)) {
            reason = CLUSTER_SKIP_SYNC_MARKER;
            continue;
        }
        struct cluster_topic *owner = run->strict != NULL ? owner_of(node, topic, number, dir) : topic;
        const bool is_owner_open = open_replica(node, owner, number) != NULL;
        struct sim_disk *before = sim_disk_copy(node->server.disk);
        if (!sim_lose_files(node->server.disk, dir, loss, node->backup)) {
            sim_disk_free(before);
            continue;
        }
        /* Without the marker, nothing rewrites the pages that only the cache has. They are corruption from now on. */
        if (has_file(before, dir, STELE_SYNC_FAILED_FILE) && !has_file(node->server.disk, dir, STELE_SYNC_FAILED_FILE))
            cluster_note_rot(node, owner, number, anywhere);
        /* So is the torn tail of a crash, once it is restored below the recovery point. */
        if (loss >= SIM_LOSS_OLDER_COPY && node->may_backup_be_torn)
            cluster_note_rot(node, owner, number, anywhere);
        /* A backup brings back the rot that it was taken with. */
        if (loss >= SIM_LOSS_OLDER_COPY && !cluster_target_is_internal(topic) &&
            cluster_past_of(node, owner, number)->backup_rot.to > 0)
            cluster_note_rot(node, owner, number, cluster_past_of(node, owner, number)->backup_rot);
        remember_disk(node, before);
        cluster_budget_note_damage(node, topic, number, is_hidden);
        cluster_note_lost_files(node, owner, number);
        cluster_reach(run, is_owner_open ? CLUSTER_POINT_LOST_WHILE_OPEN : CLUSTER_POINT_LOST_WHILE_CLOSED);
        sim_world_log(&run->world, "%s: %s suffers file loss %d", node->server.process.name, dir, (int)loss);
        return;
    }
    (void)cluster_skip(run, reason, true);
}

void cluster_lose_files(struct cluster_node *node, int64_t arg)
{
    struct cluster *run = node->run;
    struct cluster_topic *topic = cluster_target(run, (int)(arg / 1000));
    const int number = (int)(arg / 100 % 10 % topic->partition_count);
    if (!cluster_skip(run, CLUSTER_SKIP_NO_DATA, !topic->is_seen || topic->is_gone) &&
        !cluster_skip(run, CLUSTER_SKIP_MIN_ISR, run->strict == NULL && topic->partitions[number].least_min_isr < 2))
        lose_files(node, topic, number, (enum sim_file_loss)(arg % 100 % SIM_LOSS_COUNT));
}
