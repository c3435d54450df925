#include "node/upload/sweep.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/upload/upload_plan.h"

#include <string.h>

enum { PAGE_ENTRIES = 500 };

struct sweep {
    struct stele_bucket_task task;
    struct stele_sweep_order order;
    struct stele_piece_ref object; /* of the entry `at`, while the chain is searched for it */
    struct stele_piece_target target;
    int64_t found_end, gap_end; /* of the last piece of the chain that was listed, and of the last gap before one */
    int at, count;
    bool has_more;
    struct stele_bucket_entry entries[PAGE_ENTRIES];
};

static struct sweep *sweep_of(struct stele_bucket_task *task)
{
    return STELE_CONTAINER_OF(task, struct sweep, task);
}

static void go_on(struct stele_bucket_task *task);

static void deleted(struct stele_bucket_task *task)
{
    STELE_METRIC_ADD(task->shard->env->metrics, tier_deleted_objects, 1);
    go_on(task);
}

/* True: the object is kept. Otherwise a call is under way. */
static bool discard_entry(struct sweep *sweep)
{
    if (stele_tier_keeps_superseded(&sweep->order.tier, &sweep->object) && STELE_GUARD(1361)) {
        sweep->at++;
        return true;
    }
    STELE_ASSERT(stele_uuid_equal(&sweep->object.cluster_id, &sweep->task.cluster_id));
    sweep->task.call = (struct stele_bucket_call){.op = STELE_BUCKET_DELETE};
    memcpy(sweep->task.call.key, sweep->entries[sweep->at++].key, STELE_BUCKET_KEY_BYTES);
    stele_bucket_task_call(&sweep->task, deleted);
    return false;
}

static void look_up_again(struct stele_bucket_task *task);

/* True: the object stays. Otherwise a call is under way. */
static bool look_up(struct sweep *sweep)
{
    STELE_ASSERT(sweep->order.is_audit && stele_tier_has_pieces(&sweep->order.tier));
    struct stele_piece_entry entry;
    const enum stele_piece_step step = stele_bucket_task_find(&sweep->task, &sweep->target, &entry, look_up_again);
    if (step == STELE_PIECE_FOUND && stele_piece_is_same(&entry.ref, &sweep->object) && STELE_GUARD(1005)) {
        if (entry.ref.base_offset > sweep->found_end)
            sweep->gap_end = entry.ref.base_offset;
        sweep->found_end = entry.ref.end_offset;
        sweep->at++;
        return true;
    }
    return step != STELE_PIECE_DEEPER && discard_entry(sweep);
}

static void look_up_again(struct stele_bucket_task *task)
{
    if (look_up(sweep_of(task)))
        go_on(task);
}

static void listed(struct stele_bucket_task *task)
{
    struct sweep *sweep = sweep_of(task);
    STELE_ASSERT(task->call.list.count <= PAGE_ENTRIES && (task->call.list.count > 0 || !task->call.list.has_more));
    sweep->at = 0;
    sweep->count = task->call.list.count;
    sweep->has_more = task->call.list.has_more;
    go_on(task);
}

void stele_sweep_start(struct stele_bucket_task *task)
{
    struct sweep *sweep = sweep_of(task);
    task->call = (struct stele_bucket_call){.op = STELE_BUCKET_LIST,
                                            .list = {.entries = sweep->entries, .capacity = PAGE_ENTRIES}};
    stele_piece_prefix(&task->cluster_id, &task->owner, task->call.key);
    if (sweep->count > 0)
        memcpy(task->call.list.after, sweep->entries[sweep->count - 1].key, STELE_BUCKET_KEY_BYTES);
    stele_bucket_task_call(task, listed);
}

static void go_on(struct stele_bucket_task *task)
{
    struct sweep *sweep = sweep_of(task);
    const struct stele_sweep_order *order = &sweep->order;
    while (sweep->at < sweep->count) {
        struct stele_piece_owner owner;
        if (!stele_piece_key_parse(sweep->entries[sweep->at].key, &owner, &sweep->object)) {
            sweep->at++;
            continue;
        }
        /* The bucket's backend refuses a listing with a key outside the prefix. */
        STELE_ASSERT(stele_uuid_equal(&owner.topic_id, &task->owner.topic_id) &&
                     (task->owner.partition < 0 || owner.partition == task->owner.partition));
        const enum stele_object_fate fate = order->tier.partition < 0
                                                ? STELE_OBJECT_GARBAGE
                                                : stele_upload_fate(&order->tier, order->leader_epoch, &sweep->object);
        if (fate == STELE_OBJECT_GARBAGE) {
            if (discard_entry(sweep))
                continue;
            return;
        }
        if (fate == STELE_OBJECT_OPEN || !order->is_audit) {
            sweep->has_more = false;
            break;
        }
        sweep->target =
            (struct stele_piece_target){.offset = stele_max_i64(sweep->object.base_offset, order->tier.start_offset)};
        if (!look_up(sweep))
            return;
    }
    if (sweep->has_more)
        stele_sweep_start(task);
    else if (STELE_GUARD(1282)) /* another bucket would have seemed free of garbage */
        stele_bucket_task_check(task, stele_bucket_task_end);
    else
        stele_bucket_task_end(task);
}

struct stele_bucket_task *stele_sweep_new(struct stele_shard *shard, const struct stele_sweep_order *order)
{
    const struct stele_partition_key key = {.topic_id = order->tier.topic_id, .number = order->tier.partition};
    struct stele_bucket_task *task = stele_bucket_task_new(shard, &key, sizeof(struct sweep));
    if (task == NULL)
        return NULL;
    sweep_of(task)->order = *order;
    sweep_of(task)->found_end = stele_max_i64(order->tier.start_offset, order->tier.first.base_offset);
    task->head_ref = stele_tier_piece_ref(&order->tier.head);
    return task;
}

int64_t stele_sweep_lost_end(struct stele_bucket_task *task)
{
    const struct sweep *sweep = sweep_of(task);
    const struct stele_tier_record *tier = &sweep->order.tier;
    const bool has_ended = task->call.cause == STELE_BUCKET_OK || task->has_lost_footer;
    if (!sweep->order.is_audit || !has_ended || !stele_tier_has_pieces(tier) ||
        !stele_uuid_equal(&tier->first.cluster_id, &task->cluster_id))
        return 0;
    return sweep->found_end < tier->end_offset ? tier->end_offset : sweep->gap_end;
}

bool stele_sweep_is_allowed(const struct stele_node_context *node, bool has_backup,
                            const struct stele_tier_record *tier)
{
    return !has_backup || node->backup_offset > tier->metadata_offset || !STELE_GUARD(1006);
}
