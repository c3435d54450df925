#include "node/coordinator/offset_lookup.h"

enum { READS_PER_TURN = 128 };

static void go_on(struct stele_task *task);

static int64_t timestamp_of(const struct stele_read_op *read)
{
    uint8_t bytes[STELE_BATCH_HEADER_BYTES];
    struct stele_batch_header header;
    if (read->slice.bytes < sizeof(bytes) ||
        stele_file_read(read->file, bytes, sizeof(bytes), read->slice.pos) != STELE_OK ||
        stele_batch_header_read(bytes, sizeof(bytes), &header) != STELE_OK)
        return -1;
    return stele_max_i64(header.max_timestamp, -1);
}

static void read_done(struct stele_op *op)
{
    struct stele_offset_lookup *lookup = STELE_CONTAINER_OF(op, struct stele_offset_lookup, read.op);
    struct stele_read_op *read = &lookup->read;
    bool is_known = op->err == STELE_OK || op->err == STELE_OFFSET_OUT_OF_RANGE || op->err == STELE_DAMAGED_RANGE;
    if (op->err == STELE_OFFSET_OUT_OF_RANGE && read->offset < read->log_start_offset) {
        lookup->start_offset = read->log_start_offset;
    } else {
        lookup->results[lookup->next++] =
            (struct stele_offset_lag_result){.err = is_known ? STELE_OK : op->err,
                                             .high_watermark = is_known ? read->high_watermark : -1,
                                             .log_start_offset = is_known ? read->log_start_offset : -1,
                                             .timestamp_ms = op->err == STELE_OK ? timestamp_of(read) : -1};
        lookup->start_offset = 0;
    }
    stele_slice_release(&read->slice);
    lookup->is_reading = false;
    if (!lookup->is_submitting)
        lookup->shard->env->ops->post(lookup->shard->env, &lookup->task);
}

static void read_one(struct stele_offset_lookup *lookup, const struct stele_offset_lag_partition *partition)
{
    int64_t offset = partition->offset < 0 ? INT64_MAX : stele_max_i64(partition->offset, lookup->start_offset);
    lookup->read = (struct stele_read_op){.op = {.home = lookup->shard,
                                                 .origin = lookup,
                                                 .topic_id = partition->topic_id,
                                                 .number = partition->partition,
                                                 .leader_epoch = -1,
                                                 .run = stele_partition_read,
                                                 .done = read_done},
                                          .offset = offset,
                                          .max_bytes = STELE_BATCH_HEADER_BYTES,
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
    stele_slice_release(&lookup->read.slice);
}
