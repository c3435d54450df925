/* How a partition wakes the parked fetches of its followers. */
#include "node/partition/partition_struct.h"
#include "node/partition/replica_session.h"

static struct stele_replica_entry *watcher_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_replica_entry, entry.in_watchers);
}

/* As a message: several appends of one turn of the loop become one answer. */
void stele_replica_part_wake(struct stele_replica_part *part)
{
    struct stele_env *env = part->shard->env;
    if (part->state != STELE_PART_PARKED || part->is_woken)
        return;
    part->is_woken = true;
    env->ops->post(env, &part->wake_task);
}

void stele_replica_watchers_wake(struct stele_partition *partition)
{
    struct stele_list *watchers = &partition->replica.watchers;
    stele_fetch_session_mark(watchers);
    for (struct stele_list *at = watchers->next; at != watchers; at = at->next)
        stele_replica_part_wake(watcher_at(at)->part);
}

void stele_replica_watchers_raise(struct stele_partition *partition)
{
    struct stele_list *watchers = &partition->replica.watchers;
    int64_t high_watermark = stele_log_high_watermark(partition->log);
    stele_fetch_session_mark(watchers);
    for (struct stele_list *at = watchers->next; at != watchers; at = at->next) {
        if (high_watermark > watcher_at(at)->entry.line.known_high_watermark)
            stele_replica_part_wake(watcher_at(at)->part);
    }
}

void stele_replica_watchers_recall(struct stele_partition *partition, int32_t node_id)
{
    struct stele_list *watchers = &partition->replica.watchers;
    for (struct stele_list *at = watchers->next; at != watchers; at = at->next) {
        if (watcher_at(at)->part->node_id == node_id)
            watcher_at(at)->is_counted = false;
    }
    stele_replica_watchers_wake(partition);
}

static void forget_partition(struct stele_replica_entry *entry)
{
    entry->partition = NULL;
    stele_list_remove(&entry->entry.in_watchers);
    stele_list_push(&entry->part->homeless, &entry->entry.in_watchers);
}

void stele_replica_watchers_part(struct stele_partition *partition)
{
    struct stele_list *watchers = &partition->replica.watchers;
    stele_replica_watchers_wake(partition);
    while (!stele_list_is_empty(watchers))
        forget_partition(watcher_at(watchers->next));
}
