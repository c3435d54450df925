/* Reads and lookups by time: what is in the page cache is answered at once, the rest is loaded by a job first. Below
 * the local log they go on in partition_remote.h. */
#include "base/check.h"
#include "base/guard.h"
#include "node/core/context.h"
#include "node/metadata/metadata_view.h"
#include "node/partition/partition_struct.h"
#include "storage/log/log_compaction.h"
#include "storage/log/log_scrub.h"

#include <string.h>

enum {
    COLD_BYTES_MAX = 16 << 20,     /* being loaded at the same time by one shard */
    COLD_READ_BYTES_MAX = 4 << 20, /* of one read: the next one finds more */
};

enum { GUARD_VERIFIES_SKIPPED = 3301 };

static struct stele_read_op *read_of(struct stele_op *op)
{
    return STELE_CONTAINER_OF(op, struct stele_read_op, op);
}

static struct stele_list_op *list_of(struct stele_op *op)
{
    return STELE_CONTAINER_OF(op, struct stele_list_op, op);
}

/* Cold jobs, under the shard's budget. */

static void start_cold(struct stele_shard *shard)
{
    while (!stele_list_is_empty(&shard->cold)) {
        struct stele_cold *cold = STELE_CONTAINER_OF(shard->cold.next, struct stele_cold, link);
        if (shard->cold_bytes > 0 && shard->cold_bytes + cold->bytes > COLD_BYTES_MAX)
            return;
        stele_list_remove(&cold->link);
        shard->cold_bytes += cold->bytes;
        shard->env->ops->job(shard->env, &cold->job);
    }
}

void stele_partition__run_cold(struct stele_partition *partition, struct stele_cold *cold)
{
    struct stele_env *env = partition->shard->env;
    cold->partition = partition;
    stele_partition__job_begin(partition);
    cold->asked_us = stele_env_mono_us(env);
    STELE_METRIC_ADD(env->metrics, cold_reads, 1);
    STELE_METRIC_ADD(env->metrics, cold_read_bytes, cold->bytes);
    stele_list_init(&cold->link);
    stele_list_push(&partition->shard->cold, &cold->link);
    start_cold(partition->shard);
}

void stele_partition__cold_ended(struct stele_cold *cold)
{
    struct stele_shard *shard = cold->partition->shard;
    STELE_METRIC_OBSERVE(shard->env->metrics, request_read, stele_env_mono_us(shard->env) - cold->asked_us);
    shard->cold_bytes -= cold->bytes;
    start_cold(shard);
}

static void cold_ended(struct stele_op *op, struct stele_cold *cold)
{
    op->stages.read_us += stele_env_mono_us(op->shard->env) - cold->asked_us;
    op->stages.was_cold = true;
    stele_partition__cold_ended(cold);
}

/* What lookups cost, from the shard's own counters. Jobs of the shard count there too while partitions are opened: then
 * a little of theirs is taken for the operation's. */
struct lookups {
    int64_t segments, bytes;
};

static struct lookups lookups_now(const struct stele_partition *partition)
{
    const struct stele_metrics *metrics = partition->shard->env->metrics;
    return (struct lookups){.segments = metrics->log_segments_searched, .bytes = metrics->log_lookup_bytes};
}

static void add_lookups(struct stele_op *op, const struct lookups *before)
{
    struct lookups now = lookups_now(op->partition);
    op->stages.segments_searched += now.segments - before->segments;
    op->stages.bytes_scanned += now.bytes - before->bytes;
}

/* Read. */

static void note_log(struct stele_partition *partition, struct stele_read_op *read)
{
    const struct stele_log *log = partition->log;
    int64_t cut = stele_partition__cut_offset(partition);
    read->high_watermark = stele_min_i64(stele_log_high_watermark(log), cut);
    read->last_stable_offset = stele_min_i64(stele_log_last_stable_offset(log), cut);
    read->generation = partition->generation;
    read->log_start_offset = stele_partition__start_offset(partition);
    read->gaps_below = stele_log_compaction(log)->gaps_below;
    read->tombstone_horizon = stele_log_compaction(log)->tombstone_horizon;
    read->seen_bytes = partition->waiters.visible_bytes;
    read->last_epoch = stele_epoch_cache_latest(stele_log_epochs(log));
    read->was_following = partition->replica.role == STELE_REPLICA_FOLLOWER;
}

static uint32_t rack_number(const struct stele_partition *partition, const char *rack)
{
    const struct stele_nodes *nodes = partition->shard->nodes;
    for (int i = 0; rack[0] != 0 && nodes != NULL && i < nodes->count; i++) {
        if (strcmp(nodes->items[i].rack, rack) == 0)
            return nodes->items[i].status.rack;
    }
    return 0;
}

/* A consumer that came by one listener cannot be told of a node that has no address for it. */
static bool is_reached(const struct stele_partition *partition, int32_t node_id, const char *listener)
{
    const struct stele_known_node *known = stele_nodes_find(partition->shard->nodes, node_id);
    return known != NULL && stele_known_listener_of(known, listener) != NULL;
}

/* KIP-320: the records before are not there any more, or are others: `diverging` says from where on. An epoch that a
 * follower's log ends in may go on at the leader, and so may the log in later ones: of these it does not know. */
static enum stele_err find_divergence(struct stele_partition *partition, struct stele_read_op *read)
{
    struct stele_epoch_end end = stele_replica__epoch_end(partition, read->last_fetched_epoch);
    read->diverging = (struct stele_epoch_end){STELE_EPOCH_NONE, STELE_OFFSET_NONE};
    if (stele_replica__may_have_lost_epoch(partition, read->last_fetched_epoch, read->offset))
        end.epoch = read->last_fetched_epoch;
    if (!stele_epoch_end_is_known(&end) || (end.epoch == read->last_fetched_epoch && end.end_offset >= read->offset))
        return STELE_OK;
    if (partition->replica.role == STELE_REPLICA_FOLLOWER && end.end_offset >= stele_log_end_offset(partition->log))
        return STELE_OFFSET_NOT_AVAILABLE;
    read->diverging = end;
    return STELE_OK;
}

/* KIP-392: a replica in the consumer's rack is asked instead of the leader. True: that, or a divergence, is the answer.
 */
static bool is_elsewhere(struct stele_partition *partition, struct stele_read_op *read)
{
    const struct stele_replica *replica = &partition->replica;
    read->read_replica = STELE_NO_NODE;
    if (stele_epoch_end_is_known(&read->diverging))
        return true;
    /* What was deleted here is so everywhere, though a replica has not said so since. */
    bool is_deleted = read->offset < stele_log_start_offset(partition->log);
    uint32_t rack = replica->role == STELE_REPLICA_LEADER && !is_deleted ? rack_number(partition, read->rack) : 0;
    int32_t node_id = rack != 0 ? stele_leader_read_replica(&replica->leader, rack, read->offset) : STELE_NO_NODE;
    if (rack != 0 && node_id != replica->leader.node_id && is_reached(partition, node_id, read->listener))
        read->read_replica = node_id;
    return read->read_replica != STELE_NO_NODE;
}

/* Who repairs its copy was told by this leader, in this epoch, that its log is a part of this one: what it misses it
 * would have from here anyway, committed or not. */
static int64_t read_bound(const struct stele_partition *partition, const struct stele_read_op *read)
{
    int64_t first = 0, end = 0;
    if (read->isolation == STELE_READ_COMMITTED)
        return stele_log_undecided(partition->log, read->offset, &first, &end)
                   ? stele_min_i64(read->last_stable_offset, first)
                   : read->last_stable_offset;
    if (!read->is_of_repair || read->op.leader_epoch < 0 || partition->replica.role != STELE_REPLICA_LEADER)
        return read->high_watermark;
    return stele_min_i64(stele_log_end_offset(partition->log), stele_partition__cut_offset(partition));
}

static struct stele_read log_read_of(const struct stele_partition *partition, const struct stele_read_op *read)
{
    return (struct stele_read){
        .offset = read->offset, .bound = read_bound(partition, read), .max_bytes = read->max_bytes, .min_one = true};
}

/* Where a read that has met damage can go on; 0: not known. Records whose markers may be in it count as damaged too. */
static int64_t damage_end(const struct stele_partition *partition, const struct stele_read_op *read)
{
    int64_t first = 0, end = 0;
    const bool is_undecided = read->isolation == STELE_READ_COMMITTED &&
                              stele_log_undecided(partition->log, read->offset, &first, &end) && first <= read->offset;
    return is_undecided ? end : stele_log_damage_end(partition->log, read->offset);
}

static bool may_have_diverged(const struct stele_partition *partition)
{
    const struct stele_log_view view = stele_replica__view(partition);
    return stele_follower_may_have_diverged(&partition->replica.follower, &view);
}

/* END: read the local log. Offsets that neither tier has, between the two, are skipped. */
static enum stele_err read_below_local(struct stele_partition *partition, struct stele_read_op *read)
{
    const bool is_remote = stele_partition__is_remote(partition, read->offset);
    const enum stele_err err =
        is_remote ? stele_partition__read_remote(partition, read, read_bound(partition, read)) : STELE_END;
    if (err != STELE_END)
        return err;
    if (stele_partition__may_be_remote(partition, read->offset))
        return STELE_OFFSET_NOT_AVAILABLE;
    if (is_remote)
        read->offset = stele_log_start_offset(partition->log);
    /* A deletion is committed before the local log applies it. */
    return read->offset < read->log_start_offset ? STELE_OFFSET_OUT_OF_RANGE : STELE_END;
}

/* Unless `*out_check_base` stays -1, the read must be repeated after a check of that segment's transaction index. */
static enum stele_err read_log(struct stele_partition *partition, struct stele_read_op *read, int64_t *out_check_base)
{
    struct stele_log *log = partition->log;
    note_log(partition, read);
    /* After an unclean election a follower may have to discard its compacted log, and learns that from its leader. */
    if (read->is_of_repair && read->was_following && read->gaps_below > 0 && !partition->replica.is_agreed)
        return STELE_OFFSET_NOT_AVAILABLE;
    if (read->is_of_consumer && read->was_following && may_have_diverged(partition) && STELE_GUARD(439))
        return STELE_OFFSET_NOT_AVAILABLE;
    enum stele_err err = read->is_of_consumer ? read_below_local(partition, read) : STELE_END;
    if (err != STELE_END)
        return err;
    const struct stele_read in = log_read_of(partition, read);
    err = stele_log_read(log, &in, &read->slice);
    /* What a follower does not have yet is not beyond the partition's end, and who asks may take it for the leader. */
    if (err == STELE_OFFSET_OUT_OF_RANGE && read->was_following && read->offset > stele_log_end_offset(log))
        return STELE_OFFSET_NOT_AVAILABLE;
    /* Without current metadata it may have been deposed, and its successor may have that offset. */
    if (err == STELE_OFFSET_OUT_OF_RANGE && read->is_of_consumer && read->offset > stele_log_end_offset(log) &&
        !stele_shard_has_current_view(partition->shard) && STELE_GUARD(1503))
        return STELE_NOT_LEADER_OR_FOLLOWER;
    if (err == STELE_OK && read->slice.file != NULL &&
        !stele_cached_file_may_hold(read->slice.file, STELE_HOLD_CONSUMER))
        return STELE_NO_MEMORY;
    if (err == STELE_OK && read->isolation == STELE_READ_COMMITTED) {
        struct stele_aborted_list list = {.check_base = -1};
        if (read->slice.bytes > 0)
            err = stele_log_list_aborted(log, read->offset, &read->slice, &list);
        else if (damage_end(partition, read) > 0)
            err = STELE_DAMAGED_RANGE;
        read->aborted = list.txns;
        read->aborted_count = list.count;
        *out_check_base = list.check_base;
    }
    if (err == STELE_OK && read->slice.file != NULL)
        read->file = stele_cached_file_send(read->slice.file)->file; /* pinned: open until released */
    return err;
}

static void finish_read(struct stele_partition *partition, struct stele_read_op *read, enum stele_err err)
{
    if (err == STELE_OK && read->doubted_offset >= 0) { /* see is_doubt_deferred */
        stele_partition_doubt(partition, stele_max_i64(read->offset, read->slice.base_offset));
        err = stele_partition__state_error(partition);
    }
    read->doubted_offset = -1;
    if (err != STELE_OK)
        stele_slice_release(&read->slice);
    stele_op__finish(&read->op, err);
}

static void drop_prune(struct stele_partition *partition, struct stele_read_op *read)
{
    stele_mem_free(partition->shard->env->mem, read->prune);
    read->prune = NULL;
}

static void start_pruning(struct stele_partition *partition, struct stele_read_op *read);

/* `offset` is where the read began. It may have passed a gap at the end of the bucket's records since. */
static bool is_in_trailing_gap(const struct stele_partition *partition, const struct stele_read_op *read,
                               int64_t offset)
{
    return read->is_of_consumer && read->slice.bytes == 0 && read->remote_wait == 0 &&
           offset < read_bound(partition, read) && read->offset >= stele_log_trailing_gap_start(partition->log) &&
           STELE_GUARD(1513);
}

/* A restore or a salvage can leave a log that ends in a gap. Only a batch moves a consumer's position to the log's end,
 * so it gets an empty one for the last offset, as at the end of a compacted log. */
static enum stele_err make_empty_tail(struct stele_partition *partition, struct stele_read_op *read)
{
    const int64_t last = read_bound(partition, read) - 1;
    const struct stele_batch_header header = {.base_offset = last,
                                              .length = STELE_BATCH_HEADER_BYTES - STELE_BATCH_PREFIX_BYTES,
                                              .partition_leader_epoch =
                                                  stele_epoch_cache_epoch_at(stele_log_epochs(partition->log), last),
                                              .magic = 2,
                                              .base_timestamp = STELE_NO_TIMESTAMP,
                                              .producer_id = -1,
                                              .producer_epoch = -1,
                                              .base_sequence = -1};
    STELE_ASSERT(read->remote == NULL && read->file == NULL);
    read->remote = stele_buf_new(partition->shard->env->mem, STELE_MEM_REQUEST, STELE_BATCH_HEADER_BYTES);
    if (read->remote == NULL)
        return STELE_NO_MEMORY;
    read->remote->count = STELE_BATCH_HEADER_BYTES;
    stele_batch_header_write(&header, read->remote->bytes);
    stele_batch_restamp_time(read->remote->bytes, STELE_BATCH_HEADER_BYTES, 0, STELE_NO_TIMESTAMP);
    read->slice = (struct stele_slice){.bytes = STELE_BATCH_HEADER_BYTES,
                                       .base_offset = last,
                                       .bound = last + 1,
                                       .first_bytes = STELE_BATCH_HEADER_BYTES,
                                       .readable_end = STELE_BATCH_HEADER_BYTES};
    read->offset = stele_min_i64(read->offset, last); /* a parked read begins here again */
    read->is_empty_tail = true;
    return STELE_OK;
}

static void read_again(struct stele_op *op);

static void drop_result(struct stele_partition *partition, struct stele_read_op *read)
{
    stele_slice_release(&read->slice);
    stele_mem_free(partition->shard->env->mem, read->aborted);
    read->file = NULL;
    read->aborted = NULL;
    read->aborted_count = 0;
}

/* Some consumers verify no CRC, so they are not sent what recovery skipped before somebody has verified it. */
static bool is_unverified(const struct stele_partition *partition, const struct stele_read_op *read)
{
    return read->slice.base_offset < partition->unverified_end &&
           read->verified_bound < stele_min_i64(read->slice.bound, partition->unverified_end) &&
           STELE_GUARD(GUARD_VERIFIES_SKIPPED);
}

static void verify_work(struct stele_job *job)
{
    struct stele_read_op *read = STELE_CONTAINER_OF(job, struct stele_read_op, cold.job);
    read->load_err = stele_slice_verify(job->env->mem, read->file, &read->slice);
}

/* The log may have changed during the job, so the read is repeated. */
static void verify_done(struct stele_job *job)
{
    struct stele_read_op *read = STELE_CONTAINER_OF(job, struct stele_read_op, cold.job);
    struct stele_partition *partition = read->op.partition;
    const bool is_bad = read->load_err != STELE_OK && read->load_err != STELE_NO_MEMORY;
    if (is_bad)
        stele_partition__unreadable(partition, &read->slice);
    read->verified_bound = read->slice.bound;
    drop_result(partition, read);
    if (read->load_err == STELE_OK)
        read_again(&read->op);
    else
        finish_read(partition, read, is_bad ? STELE_KAFKA_STORAGE_ERROR : STELE_NO_MEMORY);
    stele_partition__job_done(partition);
}

static void read_hot(struct stele_partition *partition, struct stele_read_op *read)
{
    struct lookups before = lookups_now(partition);
    const int64_t offset = read->offset;
    int64_t check_base = -1;
    enum stele_err err = read_log(partition, read, &check_base);
    add_lookups(&read->op, &before);
    stele_partition__check_log(partition); /* also a read that succeeds may have met damage */
    if (check_base >= 0) {
        stele_slice_release(&read->slice);
        read->slice = (struct stele_slice){.base_offset = read->offset};
        read->file = NULL;
        read->is_empty_tail = false;
        drop_prune(partition, read);
        stele_partition__await_txn_check(partition, read, check_base, read_again);
        return;
    }
    if (err == STELE_OK && read->is_of_consumer && !read->is_empty_tail && read->file != NULL) {
        if (is_unverified(partition, read)) {
            read->cold.job = (struct stele_job){.work = verify_work, .done = verify_done};
            stele_partition__run(partition, &read->cold.job);
            return;
        }
        const struct stele_read in = log_read_of(partition, read);
        err = stele_log_prune_begin(partition->log, &in, &read->slice, read->hides_resets, &read->prune);
        if (read->prune != NULL) {
            start_pruning(partition, read);
            return;
        }
    }
    if (err == STELE_OK && is_in_trailing_gap(partition, read, offset))
        err = make_empty_tail(partition, read);
    if (err != STELE_OK)
        stele_slice_release(&read->slice);
    if (err == STELE_DAMAGED_RANGE)
        read->damaged_end_offset = damage_end(partition, read);
    finish_read(partition, read, err);
}

static void read_again(struct stele_op *op)
{
    const enum stele_err err = stele_op__check(op);
    if (err == STELE_OK)
        read_hot(op->partition, read_of(op));
    else
        stele_op__finish(op, err);
}

static void load_work(struct stele_job *job)
{
    struct stele_read_op *read = STELE_CONTAINER_OF(job, struct stele_read_op, cold.job);
    read->load_err = stele_slice_load(job->env->mem, read->file, read->slice.pos, (int64_t)read->slice.bytes);
}

static void load_done(struct stele_job *job)
{
    struct stele_read_op *read = STELE_CONTAINER_OF(job, struct stele_read_op, cold.job);
    struct stele_partition *partition = read->op.partition;
    if (read->load_err == STELE_IO)
        stele_partition__unreadable(partition, &read->slice);
    stele_slice_release(&read->slice);
    read->file = NULL;
    cold_ended(&read->op, &read->cold);
    enum stele_err err = stele_op__check(&read->op);
    if (err != STELE_OK) {
        stele_op__finish(&read->op, err);
    } else {
        read_hot(partition, read); /* whatever is still cold is read at the loop's cost */
    }
    stele_partition__job_done(partition);
}

/* False when a job loads the range first. */
static bool is_hot(struct stele_partition *partition, struct stele_read_op *read)
{
    struct stele_vfs *vfs = partition->shard->env->vfs;
    if (stele_log_is_warm(partition->log, read->offset))
        return true;
    if (stele_log_locate(partition->log, read->offset, read->max_bytes, &read->slice) != STELE_OK ||
        read->slice.bytes == 0)
        return true; /* the read knows what to say */
    read->file = stele_cached_file_send(read->slice.file)->file;
    if (vfs->ops->resident(read->file, read->slice.pos, (int64_t)read->slice.bytes) == STELE_RESIDENT_YES) {
        stele_slice_release(&read->slice);
        return true;
    }
    read->max_bytes = stele_min_size(read->max_bytes, COLD_READ_BYTES_MAX);
    read->slice.bytes = stele_min_size(read->slice.bytes, COLD_READ_BYTES_MAX);
    return false;
}

/* Asked before any I/O. A fetch of more partitions than files may be pinned comes again for those that were refused, so
 * opening them each time would cost the square of their number. */
static bool lacks_descriptor(const struct stele_partition *partition, const struct stele_read_op *read)
{
    return read->offset < stele_log_high_watermark(partition->log) &&
           !stele_log_could_hold(partition->log, read->offset, STELE_HOLD_CONSUMER);
}

static void read_from_offset(struct stele_partition *partition, struct stele_read_op *read)
{
    read->verified_bound = 0;
    if (stele_partition__is_remote(partition, read->offset)) {
        read->doubted_offset = -1; /* the bucket's bytes have passed their CRC */
        read_hot(partition, read);
    } else if (lacks_descriptor(partition, read)) {
        stele_op__finish(&read->op, STELE_NO_MEMORY);
    } else if (is_hot(partition, read)) {
        read_hot(partition, read);
    } else {
        read->cold =
            (struct stele_cold){.job = {.work = load_work, .done = load_done}, .bytes = (int64_t)read->slice.bytes};
        stele_partition__run_cold(partition, &read->cold);
    }
}

/* Pruning, for consumers (log_prune.h). */

static bool is_end_of_reading(struct stele_partition *partition, const struct stele_read_op *read, int64_t offset)
{
    const struct stele_read in = {
        .offset = offset, .bound = read_bound(partition, read), .max_bytes = 1, .min_one = true};
    struct stele_slice slice = {.file = NULL};
    const bool is_end = stele_log_read(partition->log, &in, &slice) == STELE_OK && slice.bytes == 0;
    stele_slice_release(&slice);
    stele_partition__check_log(partition);
    return is_end;
}

/* If no record follows, the consumer gets the last batch after all: only that moves its position to the log's end. */
static void read_after_skipped(struct stele_partition *partition, struct stele_read_op *read)
{
    drop_result(partition, read);
    note_log(partition, read); /* records may have been committed during the job */
    read->is_empty_tail = is_end_of_reading(partition, read, read->prune->next_offset);
    read->offset =
        stele_max_i64(read->offset, read->is_empty_tail ? read->prune->last_base_offset : read->prune->next_offset);
    if (!read->is_empty_tail || !read->prune->has_stand_in)
        drop_prune(partition, read);
    if (read->is_empty_tail)
        read_hot(partition, read);
    else
        read_from_offset(partition, read);
}

static void prune_work(struct stele_job *job)
{
    stele_log_prune_work(STELE_CONTAINER_OF(job, struct stele_read_op, cold.job)->prune);
}

static void prune_done(struct stele_job *job)
{
    struct stele_read_op *read = STELE_CONTAINER_OF(job, struct stele_read_op, cold.job);
    struct stele_partition *partition = read->op.partition;
    enum stele_err err = stele_op__check(&read->op);
    if (err == STELE_OK && read->generation != partition->generation) /* a truncation could not revoke this slice */
        err = STELE_NOT_LEADER_OR_FOLLOWER;
    if (err != STELE_OK) {
        finish_read(partition, read, err);
    } else if (read->prune->has_failed) {
        stele_partition__unreadable(partition, &read->slice);
        finish_read(partition, read, STELE_KAFKA_STORAGE_ERROR);
    } else if (read->prune->next_offset >= 0) {
        read_after_skipped(partition, read);
    } else {
        stele_log_prune_end(partition->log, read->prune, &read->slice);
        if (read->prune->hole_count == 0)
            drop_prune(partition, read);
        finish_read(partition, read, STELE_OK);
    }
    stele_partition__job_done(partition);
}

static void start_pruning(struct stele_partition *partition, struct stele_read_op *read)
{
    read->cold.job = (struct stele_job){.work = prune_work, .done = prune_done};
    stele_partition__run(partition, &read->cold.job);
}

/* A consumer that finds the first batch of a response corrupt names its fetch offset. In a compacted range, only the
 * read tells which batch that was. */
static bool is_doubt_deferred(const struct stele_partition *partition, const struct stele_read_op *read)
{
    return read->is_of_consumer && read->doubted_offset == read->offset &&
           read->offset < stele_log_compaction(partition->log)->gaps_below;
}

static void read_now(struct stele_op *op)
{
    struct stele_read_op *read = read_of(op);
    struct stele_partition *partition = op->partition;
    stele_op__begin(op);
    read->slice = (struct stele_slice){.file = NULL};
    read->file = NULL;
    read->is_empty_tail = false;
    enum stele_err err = stele_op__check(op);
    if (err == STELE_OK && read->watch != NULL)
        stele_partition__watch(partition, read->watch);
    if (err == STELE_OK && partition->replica.role == STELE_REPLICA_FOLLOWER)
        stele_replica__read_from(partition);
    if (err == STELE_OK && read->doubted_offset >= 0 && !stele_partition__is_remote(partition, read->doubted_offset) &&
        !is_doubt_deferred(partition, read)) {
        stele_partition_doubt(partition, read->doubted_offset);
        read->doubted_offset = -1;
        err = stele_partition__state_error(partition);
    }
    if (err == STELE_OK)
        err = find_divergence(partition, read);
    if (err != STELE_OK) {
        stele_op__finish(op, err);
    } else if (is_elsewhere(partition, read)) {
        note_log(partition, read);
        stele_op__finish(op, STELE_OK);
    } else {
        read_from_offset(partition, read);
    }
}

void stele_partition_read(struct stele_op *op)
{
    if (!stele_partition__wait_turn(op, read_now))
        read_now(op);
}

/* List offsets. */

static void list_step(struct stele_partition *partition, struct stele_list_op *list);

static void list_work(struct stele_job *job)
{
    stele_log_time_work(&STELE_CONTAINER_OF(job, struct stele_list_op, cold.job)->query);
}

static void list_done(struct stele_job *job)
{
    struct stele_list_op *list = STELE_CONTAINER_OF(job, struct stele_list_op, cold.job);
    struct stele_partition *partition = list->op.partition;
    cold_ended(&list->op, &list->cold);
    enum stele_err err = stele_op__check(&list->op);
    if (err == STELE_OK) {
        list_step(partition, list);
    } else {
        stele_log_time_drop(&list->query);
        stele_op__finish(&list->op, err);
    }
    stele_partition__job_done(partition);
}

static void list_found(struct stele_op *op)
{
    struct stele_partition *partition = op->partition;
    struct stele_list_op *list = list_of(op);
    const struct stele_log *log = partition->log;
    enum stele_err err = STELE_OK;
    int64_t bound = stele_log_high_watermark(log);
    list->found = list->query.found;
    if (list->timestamp == STELE_TIME_LATEST) {
        err = stele_leader_latest_offset(&partition->replica.leader, &bound);
        bound = stele_min_i64(bound, stele_log_high_watermark(log));
    }
    if (list->isolation == STELE_READ_COMMITTED)
        bound = stele_min_i64(bound, stele_log_last_stable_offset(log));
    if (list->timestamp == STELE_TIME_LATEST)
        list->found.offset = bound;
    else if (list->found.offset >= bound)
        list->found = (struct stele_time_offset){.offset = -1, .timestamp = -1, .leader_epoch = -1};
    /* The previous leader may have shown the record that was found, or the marker that releases it. */
    if (list->found.offset < list->query.found.offset && list->timestamp != STELE_TIME_LATEST && STELE_GUARD(256))
        err = stele_leader_latest_offset(&partition->replica.leader, &bound);
    stele_op__finish(op, err);
}

static void list_step(struct stele_partition *partition, struct stele_list_op *list)
{
    struct stele_log *log = partition->log;
    struct lookups before = lookups_now(partition);
    bool waits = false;
    enum stele_err err = stele_log_time_step(log, &list->query, &waits);
    add_lookups(&list->op, &before);
    if (err == STELE_OK && waits) {
        list->cold = (struct stele_cold){.job = {.work = list_work, .done = list_done},
                                         .bytes = (int64_t)list->query.slice.bytes};
        stele_partition__run_cold(partition, &list->cold);
        return;
    }
    stele_partition__check_log(partition);
    if (err != STELE_OK)
        stele_op__finish(&list->op, err);
    else if (list->timestamp != STELE_TIME_LATEST &&
             stele_partition__is_remote(partition, stele_partition__start_offset(partition)) && STELE_GUARD(1039))
        stele_partition__list_remote(partition, list, list_found);
    else
        list_found(&list->op);
}

static void list_now(struct stele_op *op)
{
    struct stele_partition *partition = op->partition;
    struct stele_list_op *list = list_of(op);
    stele_op__begin(op);
    list->query = (struct stele_time_query){.timestamp = list->timestamp};
    enum stele_err err = stele_op__check(op);
    if (err == STELE_OK && !stele_partition__list_tiers(partition, list))
        list_step(partition, list);
    else
        stele_op__finish(op, err);
}

void stele_partition_list(struct stele_op *op)
{
    if (!stele_partition__wait_turn(op, list_now))
        list_now(op);
}
