#include "coordinator/offsets/pending.h"

#include "base/guard.h"
#include "coordinator/state/admission.h"

#undef uthash_malloc
#define uthash_malloc(bytes) stele_mem_raw(groups->mem, STELE_MEM_OFFSETS, (bytes))

/** `other_count`: the other unstable partitions of its group. */
static int64_t unstable_bytes(size_t other_count)
{
    return (int64_t)sizeof(struct coord_unstable) + (other_count == 0 ? COORD_TABLE_BYTES : 0);
}

static size_t pending_bytes(const char *metadata)
{
    return sizeof(struct coord_pending) + strlen(coord_text(metadata)) + 1;
}

static struct coord_pending *pending_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct coord_pending, link);
}

struct coord_unstable *stele_coord_unstable_find(const struct coord_group *group, const struct coord_topic *topic,
                                                 int32_t partition)
{
    if (group == NULL || topic == NULL)
        return NULL;
    struct coord_offset_key key;
    memset(&key, 0, sizeof key); /* it is hashed as bytes */
    key.topic_serial = topic->serial;
    key.partition = partition;
    struct coord_unstable *unstable;
    HASH_FIND(hh, group->unstable, &key, sizeof key, unstable);
    return unstable;
}

bool stele_coord_is_unstable(const struct stele_groups *groups, const struct coord_unstable *unstable)
{
    /* If the last one is of a deleted topic, so are the others. */
    return unstable != NULL &&
           !stele_coord_value_is_orphan(groups, unstable->topic, &pending_at(unstable->pending.prev)->value);
}

static bool has_committed(const struct stele_groups *groups, const struct coord_unstable *unstable)
{
    return stele_coord_offset_find(groups, unstable->group, unstable->topic->name, (int32_t)unstable->key.partition) !=
           NULL;
}

static struct coord_unstable *add_unstable(struct stele_groups *groups, struct coord_group *group, const char *name,
                                           int32_t partition)
{
    struct coord_topic *topic = stele_coord_topic_acquire(groups, name);
    if (topic == NULL)
        return NULL;
    struct coord_unstable *unstable = stele_mem_alloc(groups->mem, STELE_MEM_OFFSETS, sizeof *unstable);
    if (unstable != NULL) {
        unstable->key = (struct coord_offset_key){topic->serial, partition};
        unstable->topic = topic;
        unstable->group = group;
        stele_list_init(&unstable->pending);
        HASH_ADD(hh, group->unstable, key, sizeof unstable->key, unstable);
        if (unstable->hh.tbl != NULL) {
            group->only_pending_count += !has_committed(groups, unstable);
            stele_coord_charge_offsets(groups, group, unstable_bytes(HASH_COUNT(group->unstable) - 1));
            return unstable;
        }
    }
    groups->failure = STELE_NO_MEMORY;
    stele_mem_free(groups->mem, unstable);
    stele_coord_topic_release(groups, topic);
    return NULL;
}

/** `sign` is 1 or -1. */
static void count_pending(struct stele_groups *groups, const struct coord_pending *pending, int sign)
{
    const int64_t bytes = sign * (int64_t)(pending_bytes(pending->metadata) + sizeof(struct coord_unstable));
    pending->producer->pending_bytes += bytes;
    if (groups->config.ledgers != NULL)
        groups->config.ledgers->pending_bytes += bytes;
}

static void free_pending(struct stele_groups *groups, struct coord_pending *pending)
{
    stele_coord_charge_offsets(groups, pending->unstable->group, -(int64_t)pending_bytes(pending->metadata));
    count_pending(groups, pending, -1);
    stele_list_remove(&pending->link);
    stele_list_remove(&pending->producer_link);
    stele_mem_free(groups->mem, pending);
}

void stele_coord_unstable_free(struct stele_groups *groups, struct coord_unstable *unstable)
{
    if (unstable == NULL)
        return;
    struct coord_group *group = unstable->group;
    for (struct stele_list *at = unstable->pending.next, *next; at != &unstable->pending; at = next) {
        next = at->next;
        free_pending(groups, pending_at(at));
    }
    group->only_pending_count -= !has_committed(groups, unstable);
    HASH_DELETE(hh, group->unstable, unstable);
    stele_coord_charge_offsets(groups, group, -unstable_bytes(HASH_COUNT(group->unstable)));
    stele_coord_topic_release(groups, unstable->topic);
    stele_mem_free(groups->mem, unstable);
    while (!stele_list_is_empty(&group->fetch_waiters)) {
        struct stele_group_waiter *waiter =
            STELE_CONTAINER_OF(group->fetch_waiters.next, struct stele_group_waiter, link);
        stele_list_remove(&waiter->link);
        groups->sink.wake(groups->sink.arg, waiter);
    }
}

static void supersede_before(struct coord_unstable *unstable, const struct stele_list *end)
{
    for (struct stele_list *at = unstable->pending.next; at != end; at = at->next)
        pending_at(at)->is_superseded = true;
}

void stele_coord_supersede(struct coord_unstable *unstable)
{
    if (unstable != NULL && STELE_GUARD(230))
        supersede_before(unstable, &unstable->pending);
}

/** Also counts the pending offsets of other producers. `unstable` may be NULL. */
static struct coord_pending *find_pending(struct coord_unstable *unstable, int64_t producer_id, size_t *out_other_count)
{
    struct coord_pending *own = NULL;
    *out_other_count = 0;
    if (unstable == NULL)
        return NULL;
    for (struct stele_list *at = unstable->pending.next; at != &unstable->pending; at = at->next) {
        if (pending_at(at)->producer->id == producer_id)
            own = pending_at(at);
        else
            ++*out_other_count;
    }
    return own;
}

/** Whether the pending offsets of other producers are why `bytes` more would take the budget's use above `max_bytes`.
 */
static bool is_crowded_out(const struct stele_groups *groups, int64_t bytes, int64_t max_bytes)
{
    const int64_t excess_bytes = stele_budget_used(groups->mem, STELE_BUDGET_OFFSETS) + bytes - max_bytes;
    return excess_bytes > 0 && excess_bytes <= groups->config.ledgers->pending_bytes;
}

/** A transaction that waited while it holds pending offsets could wait for one that waits for it. */
static bool may_wait(const struct stele_groups *groups, int64_t producer_id)
{
    const struct coord_producer *producer;
    HASH_FIND(hh, groups->producers, &producer_id, sizeof producer_id, producer);
    return producer == NULL || producer->pending_bytes == 0 || !STELE_GUARD(707);
}

enum stele_err stele_coord_admit_pending(struct stele_groups *groups, struct coord_group *group, const char *new_id,
                                         int64_t producer_id, const struct stele_commit_partition *commit,
                                         struct stele_error *error)
{
    struct coord_unstable *unstable =
        stele_coord_unstable_find(group, stele_coord_topic_find(groups, commit->topic), commit->partition);
    size_t other_count;
    const struct coord_pending *own = find_pending(unstable, producer_id, &other_count);
    if (own == NULL && other_count >= STELE_GROUP_PENDING_MAX)
        return stele_error_set(error, STELE_COORDINATOR_LOAD_IN_PROGRESS,
                               "%d open transactions, which is the limit, have committed an offset for %s-%d; end some "
                               "of them. `stele txn list` shows them",
                               STELE_GROUP_PENDING_MAX, commit->topic, commit->partition);
    int64_t bytes = (int64_t)pending_bytes(commit->metadata);
    if (own != NULL)
        bytes -= (int64_t)pending_bytes(own->metadata);
    else if (unstable == NULL)
        bytes += unstable_bytes(group != NULL ? HASH_COUNT(group->unstable) : 0);
    /* An application that only advances its offsets keeps running when others have used up the budget. */
    const int64_t limit_bytes = stele_budget_limit(groups->mem, STELE_BUDGET_OFFSETS);
    const bool is_advance = strlen(coord_text(commit->metadata)) <= COORD_FREE_METADATA_BYTES &&
                            stele_coord_offset_find(groups, group, commit->topic, commit->partition) != NULL;
    const int64_t max_bytes = is_advance ? limit_bytes + stele_budget_scale(groups->mem, STELE_BUDGET_OFFSETS) / 4
                                         : limit_bytes - stele_budget_reserve(groups->mem, STELE_BUDGET_OFFSETS);
    if (is_advance && other_count == 0 && stele_budget_used(groups->mem, STELE_BUDGET_OFFSETS) + bytes <= max_bytes)
        return STELE_OK;
    if (stele_coord_admit_offset(groups, group, new_id, bytes, error) == STELE_OK)
        return STELE_OK;
    if (may_wait(groups, producer_id) && ((is_advance && other_count > 0) || is_crowded_out(groups, bytes, max_bytes)))
        error->err = STELE_COORDINATOR_LOAD_IN_PROGRESS;
    return error->err;
}

void stele_coord_pending_put(struct stele_groups *groups, struct coord_group *group, struct coord_producer *producer,
                             const struct stele_group_record *record)
{
    const size_t bytes = pending_bytes(record->offset.metadata);
    struct coord_pending *pending = stele_mem_alloc(groups->mem, STELE_MEM_OFFSETS, bytes);
    if (pending == NULL) {
        groups->failure = STELE_NO_MEMORY;
        return;
    }
    struct coord_unstable *unstable =
        stele_coord_unstable_find(group, stele_coord_topic_find(groups, record->topic), record->partition);
    if (unstable == NULL && (unstable = add_unstable(groups, group, record->topic, record->partition)) == NULL) {
        stele_mem_free(groups->mem, pending);
        return;
    }
    size_t other_count;
    struct coord_pending *replaced = find_pending(unstable, producer->id, &other_count);
    if (replaced != NULL)
        free_pending(groups, replaced);
    pending->unstable = unstable;
    pending->producer = producer;
    pending->value = record->offset;
    pending->value.metadata = memcpy(pending->metadata, record->offset.metadata, bytes - sizeof *pending);
    stele_list_push(&unstable->pending, &pending->link);
    stele_list_push(&producer->pending, &pending->producer_link);
    count_pending(groups, pending, 1);
    stele_coord_charge_offsets(groups, group, (int64_t)bytes);
}

static void apply(struct stele_groups *groups, const struct coord_pending *pending)
{
    struct coord_unstable *unstable = pending->unstable;
    stele_coord_offset_put(groups, unstable->group, unstable->topic->name, (int32_t)unstable->key.partition,
                           &pending->value);
    if (STELE_GUARD(231))
        supersede_before(unstable, &pending->link);
}

/** The sweep has passed over the partition while it was unstable. */
static void sweep_if_orphan(struct stele_groups *groups, const struct coord_unstable *unstable)
{
    const struct coord_offset *offset =
        stele_coord_offset_find(groups, unstable->group, unstable->topic->name, (int32_t)unstable->key.partition);
    if (groups->is_loaded && offset != NULL && stele_coord_offset_is_orphan(groups, offset))
        stele_coord_schedule_group_sweep(groups, unstable->group, true);
}

void stele_coord_pending_end(struct stele_groups *groups, struct coord_producer *producer, bool is_commit)
{
    for (struct stele_list *at = producer->pending.next, *next; at != &producer->pending; at = next) {
        struct coord_pending *pending = STELE_CONTAINER_OF(at, struct coord_pending, producer_link);
        struct coord_unstable *unstable = pending->unstable;
        struct coord_group *group = unstable->group;
        next = at->next;
        if (is_commit && !pending->is_superseded)
            apply(groups, pending);
        if (STELE_GUARD(232))
            group->end_offset = groups->end_offset;
        sweep_if_orphan(groups, unstable);
        free_pending(groups, pending);
        if (stele_list_is_empty(&unstable->pending))
            stele_coord_unstable_free(groups, unstable);
        if (!groups->is_loaded) {
            stele_coord_group_free_if_unstored(groups, group);
        } else if (group->records == 0 && !coord_has_offsets(group) && !group->type->is_in_use(group)) {
            group->needs_tombstone = false; /* no record follows a marker in its step */
            stele_coord_group_delete(groups, group);
        }
    }
}
