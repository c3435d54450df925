#include "node/coordinator/txn_marker_delivery.h"

#include "base/check.h"
#include "node/coordinator/group_markers.h"
#include "node/metadata/metadata_view.h"
#include "node/partition/operation.h"

#include <string.h>

struct stele_marker_part {
    struct stele_marker_delivery *delivery;
    bool is_for_log;
    union {
        struct stele_marker_op log;
        struct stele_group_marker group;
    } u;
};

static void count_down(struct stele_marker_delivery *delivery)
{
    if (--delivery->pending == 0)
        delivery->done(delivery);
}

static void part_done(struct stele_marker_part *part, enum stele_err err)
{
    struct stele_marker_delivery *delivery = part->delivery;
    delivery->results[part - delivery->parts].err = err;
    count_down(delivery);
}

static void log_done(struct stele_op *op)
{
    part_done(STELE_CONTAINER_OF(op, struct stele_marker_part, u.log.produce.op), op->err);
}

static void group_done(struct stele_group_marker *marker)
{
    part_done(STELE_CONTAINER_OF(marker, struct stele_marker_part, u.group), marker->err);
}

static void submit(struct stele_marker_part *part, const struct stele_marker_partition *partition)
{
    const struct stele_marker_delivery *delivery = part->delivery;
    const struct stele_metadata_topic *topic =
        stele_metadata_view_topic_of(stele_shard_view(delivery->home), &partition->topic_id);
    if (topic == NULL) {
        part_done(part, STELE_UNKNOWN_TOPIC_ID);
    } else if (partition->partition < 0 || (size_t)partition->partition >= topic->partition_count) {
        part_done(part, STELE_UNKNOWN_TOPIC_OR_PARTITION);
    } else if (!topic->is_internal) {
        part->is_for_log = true;
        part->u.log.marker = delivery->marker;
        part->u.log.produce.timeout_ms = delivery->timeout_ms;
        part->u.log.produce.op = (struct stele_op){.home = delivery->home,
                                                   .origin = part,
                                                   .topic_id = partition->topic_id,
                                                   .number = partition->partition,
                                                   .leader_epoch = partition->leader_epoch,
                                                   .run = stele_partition_mark,
                                                   .done = log_done};
        stele_op_submit(&part->u.log.produce.op);
    } else if (strcmp(topic->name, STELE_OFFSETS_TOPIC_NAME) == 0) {
        part->u.group =
            (struct stele_group_marker){.home = delivery->home,
                                        .key = {.topic_id = partition->topic_id, .number = partition->partition},
                                        .leader_epoch = partition->leader_epoch,
                                        .timeout_ms = delivery->timeout_ms,
                                        .marker = delivery->marker,
                                        .done = group_done};
        stele_group_marker_submit(&part->u.group);
    } else {
        part_done(part, STELE_INVALID_TOPIC_EXCEPTION);
    }
}

size_t stele_marker_delivery_bytes(size_t count)
{
    return count * sizeof(struct stele_marker_part);
}

void stele_marker_delivery_begin(struct stele_marker_delivery *delivery)
{
    STELE_ASSERT(delivery->count > 0 && delivery->count <= STELE_MARKER_PARTITIONS_MAX);
    delivery->parts =
        stele_mem_alloc(delivery->home->env->mem, STELE_MEM_REQUEST, stele_marker_delivery_bytes(delivery->count));
    delivery->pending = 1; /* for this function: a part may end at once */
    for (size_t i = 0; i < delivery->count; i++) {
        delivery->results[i].err = STELE_COORDINATOR_NOT_AVAILABLE;
        if (delivery->parts == NULL)
            continue;
        delivery->pending++;
        delivery->parts[i].delivery = delivery;
        submit(&delivery->parts[i], &delivery->partitions[i]);
    }
    count_down(delivery);
}

const char *stele_marker_delivery_message(const struct stele_marker_delivery *delivery, size_t index)
{
    const struct stele_marker_part *part = delivery->parts != NULL ? &delivery->parts[index] : NULL;
    if (part != NULL && part->is_for_log && part->u.log.produce.message != NULL)
        return part->u.log.produce.message;
    return stele_err_text(delivery->results[index].err);
}

void stele_marker_delivery_drop(struct stele_marker_delivery *delivery)
{
    if (delivery->parts == NULL)
        return;
    struct stele_mem *mem = delivery->home->env->mem;
    for (size_t i = 0; i < delivery->count; i++) {
        struct stele_produce_op *produce = &delivery->parts[i].u.log.produce;
        if (!delivery->parts[i].is_for_log)
            continue;
        stele_mem_free(mem, produce->message);
        if (delivery->pending > 0 && produce->timer.fire != NULL) /* the node is freed in the middle */
            stele_timer_cancel(produce->op.shard->wheel, &produce->timer);
    }
    stele_mem_free(mem, delivery->parts);
    delivery->parts = NULL;
}
