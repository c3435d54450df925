#include "node/coordinator/offset_lookup.h"

enum {
    READS_PER_TURN = 128,
    READS_PER_PARTITION = 256, /* after so many, a batch counts as records whatever it is */
    /* Listing aborted transactions may have to verify a segment first. A group that is further behind has real lag. */
    ABORTED_OFFSETS_MAX = 100000,
};

static void go_on(struct stele_task *task);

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
static bool take_batch(struct stele_lookup_position *at, const struct stele_read_op *read,
                       struct stele_offset_lag_result *result)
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

static void release_read(struct stele_offset_lookup *lookup)
{
    struct stele_read_op *read = &lookup->read;
    stele_slice_release(&read->slice);
    if (read->aborted != NULL || read->prune != NULL) {
        stele_mem_free(lookup->shard->env->mem, read->aborted);
        stele_mem_free(lookup->shard->env->mem, read->prune);
    }
    read->aborted = NULL;
    read->prune = NULL;
}

static void read_done(struct stele_op *op)
{
    struct stele_offset_lookup *lookup = STELE_CONTAINER_OF(op, struct stele_offset_lookup, read.op);
    struct stele_read_op *read = &lookup->read;
    bool is_known = op->err == STELE_OK || op->err == STELE_OFFSET_OUT_OF_RANGE || op->err == STELE_DAMAGED_RANGE;
    struct stele_offset_lag_result result = {.err = is_known ? STELE_OK : op->err,
                                             .high_watermark = is_known ? read->high_watermark : -1,
                                             .log_start_offset = is_known ? read->log_start_offset : -1,
                                             .timestamp_ms = -1};
    if (op->err == STELE_OFFSET_OUT_OF_RANGE && read->offset < read->log_start_offset) {
        lookup->at.offset = read->log_start_offset;
    } else if (op->err != STELE_OK || take_batch(&lookup->at, read, &result)) {
        lookup->results[lookup->next++] = result;
        lookup->at = (struct stele_lookup_position){.offset = 0};
    }
    release_read(lookup);
    lookup->is_reading = false;
    if (!lookup->is_submitting)
        lookup->shard->env->ops->post(lookup->shard->env, &lookup->task);
}

static void read_one(struct stele_offset_lookup *lookup, const struct stele_offset_lag_partition *partition)
{
    int64_t offset = partition->offset < 0 ? INT64_MAX : stele_max_i64(partition->offset, lookup->at.offset);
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
                               .listener = "",
                               .rack = "",
                               .last_fetched_epoch = -1,
                               .doubted_offset = -1};
    lookup->is_submitting = lookup->is_reading = true;
    stele_op_submit(&lookup->read.op);
    lookup->is_submitting = false;
}

static void came_home(struct stele_task *task)
{
    struct stele_offset_lookup *lookup = STELE_CONTAINER_OF(task, struct stele_offset_lookup, task);
    lookup->done(lookup);
}

static void visit(struct stele_offset_lookup *lookup, int index)
{
    struct stele_node_context *node = lookup->home->node;
    bool is_over = index == node->shard_count;
    lookup->shard = is_over ? lookup->home : &node->shards[index];
    lookup->next = 0;
    lookup->task.run = is_over ? came_home : go_on;
    lookup->shard->env->ops->post(lookup->shard->env, &lookup->task);
}

static void go_on(struct stele_task *task)
{
    struct stele_offset_lookup *lookup = STELE_CONTAINER_OF(task, struct stele_offset_lookup, task);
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
    visit(lookup, shard->index + 1);
}

void stele_offset_lookup_begin(struct stele_offset_lookup *lookup)
{
    visit(lookup, STELE_SHARD_DATA);
}

void stele_offset_lookup_drop(struct stele_offset_lookup *lookup)
{
    release_read(lookup);
}
