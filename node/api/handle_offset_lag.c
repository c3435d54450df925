/* OffsetLag: finds the high watermark of partitions that this node leads, and the time of the first record to consume
 * at an offset. Markers, aborted records and compacted gaps are passed over. It visits the data shards in turn and
 * reads one partition at a time, so its memory does not grow with the request. In the bucket, any record counts.
 * With a leader epoch, it also checks the offset for truncation, as a fetch does (KIP-320). */
#include "base/guard.h"
#include "node/api/services.h"
#include "node/partition/operation.h"
#include "node/share/share_op.h"

enum {
    PARTITIONS_MAX = 10000, /* in one request */
    READS_PER_TURN = 128,
    READS_PER_PARTITION = 256, /* after so many, a batch counts as records whatever it is */
    /* Listing aborted transactions may have to verify a segment first. A group that is further behind has real lag. */
    ABORTED_OFFSETS_MAX = 100000,
    BUCKET_WAIT_US = 750000, /* in one request; after that only the timestamps that partitions remember are known */
};

struct lookup {
    struct stele_server_call *call;
    const struct stele_offset_lag_partition *partitions;
    struct stele_offset_lag_result *results; /* one per partition */
    size_t count, next;
    struct stele_visit visit;
    struct stele_shard *shard;
    struct position {   /* in the partition `next` */
        int64_t offset; /* no record is left between the requested offset and this one */
        int reads;
        bool checks_aborts; /* the batch there is of a transaction that has ended */
        bool is_epoch_checked, is_diverged;
        int64_t epoch_end_offset;
    } at;
    bool is_submitting, is_reading;
    struct stele_read_op read;
    struct stele_list_op date; /* follows a read that only the bucket could serve */
    int64_t bucket_wait_us;    /* so far */
    struct stele_task task;
};

static bool read_header(const struct stele_read_op *read, struct stele_batch_header *out_header)
{
    uint8_t bytes[STELE_BATCH_HEADER_BYTES];
    return read->slice.bytes >= sizeof(bytes) &&
           stele_file_read(read->file, bytes, sizeof(bytes), read->slice.pos) == STELE_OK &&
           stele_batch_header_read(bytes, sizeof(bytes), out_header) == STELE_OK;
}

static bool is_aborted(const struct stele_read_op *read, const struct stele_batch_header *header)
{
    for (size_t i = 0; (header->attributes & STELE_BATCH_TRANSACTIONAL) != 0 && i < read->aborted_count; i++) {
        const struct stele_aborted_txn *txn = &read->aborted[i];
        if (txn->producer_id == header->producer_id && txn->first_offset <= header->base_offset &&
            header->base_offset <= txn->last_offset)
            return true;
    }
    return false;
}

/* Takes a successful read. False: the partition has to be read again, as `at` now says. */
static bool take_batch(struct position *at, const struct stele_read_op *read, struct stele_offset_lag_result *result)
{
    struct stele_batch_header header;
    if (read->is_empty_tail || read->slice.bytes == 0) {
        result->is_caught_up = !at->checks_aborts;
        return true;
    }
    if (!read_header(read, &header))
        return true;
    const bool may_go_on = ++at->reads < READS_PER_PARTITION;
    if (may_go_on &&
        ((header.attributes & STELE_BATCH_CONTROL) != 0 || header.record_count == 0 || is_aborted(read, &header))) {
        at->offset = stele_batch_last_offset(&header) + 1;
        at->checks_aborts = false;
        return false;
    }
    if (may_go_on && !at->checks_aborts && (header.attributes & STELE_BATCH_TRANSACTIONAL) != 0 &&
        read->last_stable_offset > header.base_offset && read->high_watermark - read->offset <= ABORTED_OFFSETS_MAX) {
        at->checks_aborts = true;
        return false;
    }
    result->timestamp_ms = stele_max_i64(header.max_timestamp, -1);
    return true;
}

static void release_read(struct lookup *lookup)
{
    struct stele_read_op *read = &lookup->read;
    stele_slice_release(&read->slice);
    if (read->aborted != NULL || read->prune != NULL) {
        stele_mem_free(lookup->shard->env->mem, read->aborted);
        stele_mem_free(lookup->shard->env->mem, read->prune);
    }
    read->aborted = NULL;
    stele_buf_unref(read->remote);
    read->remote = NULL;
    read->prune = NULL;
}

/* Nobody else uses the call's arena during the visit. */
static void add_window(struct lookup *lookup, struct stele_offset_lag_result *result)
{
    const char *group_id = lookup->call->request.body.offset_lag.share_group_id;
    const struct stele_partition_key key = {lookup->read.op.topic_id, lookup->read.op.number};
    if (group_id != NULL && result->err == STELE_OK)
        result->shares = stele_share_progress_of(lookup->shard, group_id, &key, &lookup->call->arena);
    result->share_count = result->shares != NULL;
}

static void end_step(struct lookup *lookup)
{
    lookup->is_reading = false;
    if (!lookup->is_submitting)
        lookup->shard->env->ops->post(lookup->shard->env, &lookup->task);
}

static void date_done(struct stele_op *op)
{
    struct lookup *lookup = STELE_CONTAINER_OF(op, struct lookup, date.op);
    lookup->bucket_wait_us += stele_env_mono_us(lookup->shard->env) - op->sent_us;
    lookup->results[lookup->next - 1].timestamp_ms = op->err == STELE_OK ? lookup->date.found.timestamp : -1;
    end_step(lookup);
}

static void date_in_bucket(struct lookup *lookup)
{
    const struct stele_read_op *read = &lookup->read;
    lookup->date = (struct stele_list_op){.op = {.home = lookup->shard,
                                                 .origin = lookup,
                                                 .topic_id = read->op.topic_id,
                                                 .number = read->op.number,
                                                 .leader_epoch = -1,
                                                 .run = stele_partition_date,
                                                 .done = date_done},
                                          .offset = read->offset,
                                          .wait_us = BUCKET_WAIT_US - lookup->bucket_wait_us};
    if (lookup->date.wait_us <= 0)
        lookup->date.wait_us = -1;
    stele_op_submit(&lookup->date.op);
}

static void read_done(struct stele_op *op)
{
    struct lookup *lookup = STELE_CONTAINER_OF(op, struct lookup, read.op);
    struct stele_read_op *read = &lookup->read;
    bool is_known = op->err == STELE_OK || op->err == STELE_OFFSET_OUT_OF_RANGE || op->err == STELE_DAMAGED_RANGE;
    struct stele_offset_lag_result result = {.err = is_known ? STELE_OK : op->err,
                                             .high_watermark = is_known ? read->high_watermark : -1,
                                             .log_start_offset = is_known ? read->log_start_offset : -1,
                                             .timestamp_ms = -1,
                                             .is_diverged = lookup->at.is_diverged,
                                             .epoch_end_offset = lookup->at.epoch_end_offset};
    const bool is_diverged =
        op->err == STELE_OK && read->last_fetched_epoch >= 0 && stele_epoch_end_is_known(&read->diverging);
    const bool is_in_bucket = op->err == STELE_OK && !is_diverged && read->remote_wait != 0 && STELE_GUARD(1186);
    lookup->at.is_epoch_checked = true;
    if (is_diverged) { /* that read has no records */
        lookup->at.is_diverged = read->diverging.end_offset < read->offset && STELE_GUARD(1615);
        lookup->at.epoch_end_offset = lookup->at.is_diverged ? read->diverging.end_offset : 0;
    } else if (op->err == STELE_OFFSET_OUT_OF_RANGE && read->offset < read->log_start_offset) {
        lookup->at.offset = read->log_start_offset;
    } else if (op->err != STELE_OK || is_in_bucket || take_batch(&lookup->at, read, &result)) {
        add_window(lookup, &result);
        lookup->results[lookup->next++] = result;
        lookup->at = (struct position){.offset = 0};
    }
    release_read(lookup);
    if (is_in_bucket)
        date_in_bucket(lookup);
    else
        end_step(lookup);
}

static void read_one(struct lookup *lookup, const struct stele_offset_lag_partition *partition)
{
    int64_t offset = partition->offset < 0 ? INT64_MAX : stele_max_i64(partition->offset, lookup->at.offset);
    const bool checks_epoch = partition->checks_epoch && partition->offset >= 0 && !lookup->at.is_epoch_checked;
    lookup->read =
        (struct stele_read_op){.op = {.home = lookup->shard,
                                      .origin = lookup,
                                      .topic_id = partition->topic_id,
                                      .number = partition->partition,
                                      .leader_epoch = -1,
                                      .run = stele_partition_read,
                                      .done = read_done},
                               .offset = offset,
                               .max_bytes = STELE_BATCH_HEADER_BYTES,
                               .isolation = lookup->at.checks_aborts ? STELE_READ_COMMITTED : STELE_READ_UNCOMMITTED,
                               .is_of_consumer = true,
                               .skips_remote = true,
                               .listener = "",
                               .rack = "",
                               .last_fetched_epoch = checks_epoch ? partition->leader_epoch : -1,
                               .doubted_offset = -1};
    lookup->is_submitting = lookup->is_reading = true;
    stele_op_submit(&lookup->read.op);
    lookup->is_submitting = false;
}

static void came_home(struct stele_visit *visit)
{
    struct lookup *lookup = STELE_CONTAINER_OF(visit, struct lookup, visit);
    lookup->call->response.body.offset_lag =
        (struct stele_offset_lag_response){.results = lookup->results, .result_count = lookup->count};
    stele_server_call_done(lookup->call);
}

static void go_on(struct stele_task *task)
{
    struct lookup *lookup = STELE_CONTAINER_OF(task, struct lookup, task);
    struct stele_shard *shard = lookup->shard;
    for (int reads = 0; lookup->next < lookup->count;) {
        const struct stele_offset_lag_partition *partition = &lookup->partitions[lookup->next];
        if (stele_shard_of(shard->node, &partition->topic_id, partition->partition) != shard) {
            lookup->next++;
            continue;
        }
        if (reads++ == READS_PER_TURN) {
            shard->env->ops->post(shard->env, task);
            return;
        }
        read_one(lookup, partition);
        if (lookup->is_reading)
            return;
    }
    stele_visit_continue(&lookup->visit, shard);
}

static void arrived(struct stele_visit *visit, struct stele_shard *shard)
{
    struct lookup *lookup = STELE_CONTAINER_OF(visit, struct lookup, visit);
    lookup->shard = shard;
    lookup->next = 0;
    go_on(&lookup->task);
}

/* Only when the node ends in the middle is anything still held. */
static void release(struct stele_server_call *call)
{
    struct lookup *lookup = call->state;
    release_read(lookup);
    stele_tier_time_drop(&lookup->date.remote);
}

void stele_handle_offset_lag(struct stele_server_call *call)
{
    const struct stele_offset_lag_request *request = &call->request.body.offset_lag;
    if (request->partition_count > PARTITIONS_MAX) {
        stele_server_call_fail(call, "an OffsetLag request names more than 10,000 partitions");
        return;
    }
    struct lookup *lookup = stele_arena_alloc(&call->arena, sizeof(*lookup));
    struct stele_offset_lag_result *results =
        stele_arena_array(&call->arena, request->partition_count, sizeof(*results));
    if (lookup == NULL || results == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *lookup = (struct lookup){.call = call,
                              .partitions = request->partitions,
                              .results = results,
                              .count = request->partition_count,
                              .visit = {.home = call->shard, .each = arrived, .done = came_home, .waits = true},
                              .task.run = go_on};
    call->state = lookup;
    call->release = release;
    stele_visit_begin(&lookup->visit);
}
