/* Bit rot in the logs of nodes that run: of a batch that is committed, that the node has synced and knows to be, and
 * that another replica in sync has. What is to be said of it then is what must hold anyhow: a reader gets the records
 * that were written or none, no replica takes the damage for the end of its log, and nothing that was acknowledged is
 * lost. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "node/partition/partition_struct.h"
#include "storage/files/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ROT_BYTES_MAX = 512, CHECKPOINT_BYTES = 16384 };

/* Another in sync has it as it is, on its disk. */
static bool is_elsewhere(struct cluster *run, const struct cluster_node *node, const struct cluster_known *known,
                         const struct cluster_batch *batch)
{
    const struct stele_node_set *isr = &known->topic->partitions[known->number].state.isr;
    for (int32_t i = 0; i < isr->count; i++) {
        struct cluster_node *other = &run->nodes[isr->ids[i] - 1];
        const struct cluster_replica *replica = &other->replicas[known->topic - run->book.topics][known->number];
        if (other == node || !cluster_node_lives(other) || replica->of == NULL || other->rots > 0)
            continue;
        if (replica->of->state == STELE_PARTITION_OPEN && replica->start_offset <= batch->base_offset &&
            stele_log_recovery_point(replica->of->log) >= batch->end_offset)
            return true;
    }
    return false;
}

/* Up to there a start takes what does not check for damage, and behind it for what a crash tore: what the checkpoint in
 * the log directory says. */
static int64_t checkpointed(const struct cluster_node *node, const struct stele_partition *of)
{
    char path[STELE_PATH_BYTES], text[CHECKPOINT_BYTES], line[300];
    const char *dir = stele_log_dir(of->log), *slash = strrchr(dir, '/');
    const char *name = slash == NULL ? dir : slash + 1, *dash = strrchr(name, '-');
    STELE_ASSERT(slash != NULL && dash != NULL);
    (void)snprintf(path, sizeof(path), "%.*s/%s", (int)(slash - dir), dir, STELE_RECOVERY_POINT_FILE);
    text[sim_disk_peek(node->server.disk, path, text, sizeof(text) - 1, 0)] = 0;
    (void)snprintf(line, sizeof(line), "\n%.*s %s ", (int)(dash - name), name, dash + 1);
    const char *at = strstr(text, line);
    return at == NULL ? 0 : strtoll(at + strlen(line), NULL, 10);
}

/* The offset below which batches may rot. */
static int64_t end_of(const struct cluster_node *node, const struct cluster_known *known)
{
    const struct stele_partition *of = known->of;
    int64_t end = stele_min_i64(stele_log_recovery_point(of->log), stele_log_high_watermark(of->log));
    return stele_min_i64(stele_min_i64(end, known->topic->partitions[known->number].end_offset),
                         checkpointed(node, of));
}

/* The batch at `offset` if it may rot, or NULL. */
static const struct cluster_batch *usable(struct cluster_node *node, const struct cluster_known *known, int64_t offset)
{
    const struct cluster_batch *batch = cluster_book_batch(&known->topic->partitions[known->number], offset);
    if (batch == NULL || batch->base_offset < stele_log_start_offset(known->of->log) ||
        batch->end_offset > end_of(node, known) || !is_elsewhere(node->run, node, known, batch))
        return NULL;
    return batch;
}

/* One of a drawn partition; NULL: that has none. */
static const struct cluster_batch *pick(struct cluster_node *node, const struct cluster_known *known,
                                        struct stele_prng *prng)
{
    const struct stele_partition *of = known->of;
    const struct cluster_partition *partition = &known->topic->partitions[known->number];
    if (of->state != STELE_PARTITION_OPEN || of->log == NULL || !partition->has_state || known->topic->is_gone)
        return NULL;
    int64_t start = stele_log_start_offset(of->log), end = end_of(node, known);
    return start < end ? usable(node, known, stele_prng_range(prng, start, end - 1)) : NULL;
}

/* Base offset and epoch of a batch are under no checksum. */
static void damage(struct cluster_node *node, const char *path, int64_t at, int64_t bytes, struct stele_prng *prng)
{
    bool is_length = stele_prng_chance(prng, 1, 8), is_bit = stele_prng_chance(prng, 1, 2);
    int64_t low = is_length ? STELE_BATCH_POS_LENGTH : STELE_BATCH_POS_MAGIC;
    int64_t end = is_length ? STELE_BATCH_POS_EPOCH : bytes;
    int64_t pos = stele_prng_range(prng, low, end - 1);
    end = is_bit ? pos + 1 : stele_min_i64(end, pos + ROT_BYTES_MAX);
    for (; pos < end; pos++) {
        int64_t mask = is_bit ? 1 << stele_prng_below(prng, 8) : stele_prng_range(prng, 1, 255);
        enum stele_err err = sim_disk_flip(node->server.disk, path, at + pos, (uint8_t)mask);
        STELE_ASSERT(err == STELE_OK);
    }
}

void cluster_note_rot(struct cluster_node *node, const struct cluster_topic *topic, int number, struct cluster_rot rot)
{
    node->rots++;
    if (topic == &node->run->budget.offsets)
        return;
    struct cluster_rot *known = &cluster_past_of(node, topic, number)->rot;
    known->from = known->to == 0 ? rot.from : stele_min_i64(known->from, rot.from);
    known->to = stele_max_i64(known->to, rot.to);
    known->is_latent = known->is_latent || rot.is_latent;
}

static void note_invalid(void *arg, const struct stele_batch_header *header, const uint8_t *bytes, size_t count)
{
    (void)bytes;
    (void)count;
    *(bool *)arg |= header == NULL;
}

void cluster_forget_repaired_rot(struct cluster_node *node, const struct cluster_known *known)
{
    struct cluster_rot *rot = &cluster_past_of(node, known->topic, known->number)->rot;
    bool is_invalid = false;
    if (rot->to == 0 || rot->is_latent || stele_log_damaged_count(known->of->log) > 0)
        return;
    cluster_log_each(node->server.disk, stele_log_dir(known->of->log), note_invalid, &is_invalid);
    if (!is_invalid)
        *rot = (struct cluster_rot){.to = 0};
}

static void note_rot(struct cluster_node *node, const struct cluster_topic *topic, int number,
                     const struct stele_batch_header *header, bool has_valid_crc)
{
    cluster_note_rot(node, topic, number,
                     (struct cluster_rot){.from = header->base_offset,
                                          .to = stele_batch_last_offset(header) + 1,
                                          .is_latent = has_valid_crc});
    cluster_note_replica_loss(node, topic, number);
    cluster_reach(node->run, CLUSTER_POINT_ROTTEN);
    sim_world_log(&node->run->world, "%s: offsets %lld to %lld of %s-%d rot", node->server.process.name,
                  (long long)header->base_offset, (long long)stele_batch_last_offset(header), topic->name, number);
}

void cluster_rot(struct cluster_node *node, uint64_t seed)
{
    struct stele_prng prng;
    struct cluster_log_place place = {.is_known = false};
    struct stele_batch_header header;
    char path[STELE_PATH_BYTES];
    stele_prng_init(&prng, node->run->world.seed, seed);
    if (node->known_count == 0 || !cluster_node_lives(node))
        return;
    const struct cluster_known *known = &node->known[stele_prng_below(&prng, (uint64_t)node->known_count)];
    const struct cluster_batch *batch = pick(node, known, &prng);
    const char *dir = batch == NULL ? "" : stele_log_dir(known->of->log);
    if (batch == NULL || !cluster_log_find(node->server.disk, dir, &place, batch->base_offset, &header))
        return;
    const bool is_cleaned = header.base_offset < cluster_gaps_below(known->topic, known->of->log);
    if (is_cleaned) /* the next batch that compaction has left */
        batch = usable(node, known, header.base_offset);
    if (batch == NULL || header.base_offset != batch->base_offset || (header.crc != batch->crc && !is_cleaned))
        return;
    (void)snprintf(path, sizeof(path), "%s/%020lld.log", dir, (long long)place.segment_base);
    damage(node, path, place.at, (int64_t)header.length + STELE_BATCH_PREFIX_BYTES, &prng);
    note_rot(node, known->topic, known->number, &header, false);
}

/* Strict runs. */

/* A random batch in [from, to). */
struct choice {
    struct stele_prng *prng;
    int64_t from, to, count, offset;
};

static void consider(void *arg, const struct stele_batch_header *header, const uint8_t *bytes, size_t count)
{
    struct choice *choice = arg;
    (void)bytes;
    (void)count;
    if (header != NULL && header->base_offset >= choice->from && stele_batch_last_offset(header) < choice->to &&
        stele_prng_below(choice->prng, (uint64_t)++choice->count) == 0)
        choice->offset = header->base_offset;
}

static void flip_bit(struct cluster_node *node, const char *path, int64_t at, int64_t pos, struct stele_prng *prng)
{
    const uint8_t mask = (uint8_t)(1U << stele_prng_below(prng, 8));
    enum stele_err err = sim_disk_flip(node->server.disk, path, at + pos, mask);
    STELE_ASSERT(err == STELE_OK);
    sim_world_log(&node->run->world, "%s: byte %d of a batch is flipped by %#x", node->server.process.name, (int)pos,
                  mask);
}

void cluster_rot_any(struct cluster_node *node, uint64_t seed, bool is_of_header)
{
    struct cluster *run = node->run;
    struct stele_prng prng;
    struct cluster_log_place place = {.is_known = false};
    struct stele_batch_header header;
    char dir[STELE_PATH_BYTES], path[STELE_PATH_BYTES + 32];
    stele_prng_init(&prng, run->world.seed, seed);
    struct cluster_topic *topic = cluster_target(run, (int)stele_prng_range(&prng, 0, CLUSTER_TOPICS_MAX));
    const int number = (int)stele_prng_below(&prng, (uint64_t)topic->partition_count);
    const struct cluster_strict_files files = cluster_target_files(topic, number);
    if (!topic->is_seen || topic->is_gone || !cluster_strict_find(node->server.disk, &files, dir))
        return;
    const int64_t checkpointed_to = cluster_checkpointed(node, topic, number).high_watermark;
    struct choice choice = {.prng = &prng, .from = files.start, .to = checkpointed_to};
    if (cluster_budget_allows_hidden_loss(node) &&
        stele_node_set_has(&topic->partitions[number].state.isr, node->number + 1))
        choice.to = stele_max_i64(choice.to, topic->partitions[number].end_offset);
    cluster_log_each(node->server.disk, dir, consider, &choice);
    if (choice.count == 0 || !cluster_log_find(node->server.disk, dir, &place, choice.offset, &header) ||
        header.base_offset != choice.offset)
        return;
    (void)snprintf(path, sizeof(path), "%s/%020lld.log", dir, (long long)place.segment_base);
    /* In a cleaned range, a corrupt base offset can pass for a gap: a limit in docs/durability.md. */
    const bool is_of_epoch = is_of_header && (stele_prng_chance(&prng, 1, 2) || files.is_compacted);
    if (is_of_epoch)
        flip_bit(node, path, place.at, stele_prng_range(&prng, STELE_BATCH_POS_EPOCH, STELE_BATCH_POS_MAGIC - 1),
                 &prng);
    else if (is_of_header)
        flip_bit(node, path, place.at, stele_prng_range(&prng, 0, STELE_BATCH_POS_LENGTH - 1), &prng);
    else
        damage(node, path, place.at, (int64_t)header.length + STELE_BATCH_PREFIX_BYTES, &prng);
    cluster_budget_note_damage(node, topic, number, stele_batch_last_offset(&header) >= checkpointed_to);
    note_rot(node, topic, number, &header, is_of_header);
}
