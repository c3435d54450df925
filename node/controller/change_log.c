#include "node/controller/change_log.h"

#include "base/plural.h"
#include "node/controller/active_partitions.h"
#include "node/core/context.h"

#include <stdio.h>
#include <string.h>

enum { GROUPS_MAX = 12, NAMES_BYTES = 500, IDS_BYTES = 12 * STELE_REPLICAS_MAX, TEXT_BYTES = 1200 };

struct change {
    int32_t old_leader_id, leader_id;   /* both STELE_NO_NODE if the leader stays */
    struct stele_node_set left, joined; /* the ISR */
};

struct group {
    struct change change;
    int64_t count, named_count;
    const struct stele_image_topic *last_topic; /* only while collecting */
    char names[NAMES_BYTES];
};

struct stele_change_log {
    struct group groups[GROUPS_MAX];
    int group_count;
    int64_t other_count;
};

static struct change change_of(const struct stele_partition_state *old, const struct stele_partition_record *record)
{
    const bool is_elected = old->leader_id != record->leader_id;
    struct change change = {.old_leader_id = is_elected ? old->leader_id : STELE_NO_NODE,
                            .leader_id = is_elected ? record->leader_id : STELE_NO_NODE,
                            .left = old->isr};
    for (size_t i = 0; i < record->isr_count; i++) {
        stele_node_set_remove(&change.left, record->isr[i]);
        if (!stele_node_set_has(&old->isr, record->isr[i]))
            change.joined.ids[change.joined.count++] = record->isr[i];
    }
    return change;
}

/* NULL: all groups are taken. */
static struct group *group_of(struct stele_change_log *log, const struct change *change)
{
    for (int i = 0; i < log->group_count; i++) {
        const struct change *known = &log->groups[i].change;
        if (known->old_leader_id == change->old_leader_id && known->leader_id == change->leader_id &&
            stele_node_set_equal(&known->left, &change->left) && stele_node_set_equal(&known->joined, &change->joined))
            return &log->groups[i];
    }
    if (log->group_count == GROUPS_MAX)
        return NULL;
    log->groups[log->group_count].change = *change;
    return &log->groups[log->group_count++];
}

static void add_name(struct group *group, const struct stele_image_topic *topic, int32_t number)
{
    if (group->count++ > group->named_count)
        return;
    const size_t at = strlen(group->names), room = sizeof(group->names) - at;
    const int bytes = topic == group->last_topic
                          ? snprintf(group->names + at, room, ",%d", (int)number)
                          : snprintf(group->names + at, room, " %s-%d", topic->name, (int)number);
    group->last_topic = topic;
    if ((size_t)bytes < room)
        group->named_count++;
    else
        group->names[at] = 0;
}

struct stele_change_log *stele_change_log_collect(struct stele_active_turn *turn)
{
    struct stele_change_log *log = NULL;
    for (int i = 0; i < turn->count && turn->active->node->has_peers; i++) {
        if (turn->records[i].kind != STELE_METADATA_PARTITION)
            continue;
        const struct stele_partition_record *record = &turn->records[i].u.partition;
        const struct stele_image_topic *topic = stele_image_topic_of(&turn->active->mlog->image, &record->topic_id);
        const struct stele_image_partition *known = stele_image_partition_of(topic, record->partition);
        if (known == NULL)
            continue;
        const struct change change = change_of(&known->state, record);
        if (change.old_leader_id == change.leader_id && change.left.count + change.joined.count == 0)
            continue;
        if (log == NULL && (log = stele_arena_alloc(&turn->arena, sizeof(*log))) == NULL)
            return NULL;
        struct group *group = group_of(log, &change);
        if (group != NULL)
            add_name(group, topic, record->partition);
        else
            log->other_count++;
    }
    return log;
}

static void format_ids(const struct stele_node_set *set, const char *label, char out_text[IDS_BYTES])
{
    size_t at = 0;
    out_text[0] = 0;
    for (int32_t i = 0; i < set->count && at < IDS_BYTES; i++)
        at += (size_t)snprintf(out_text + at, IDS_BYTES - at, "%s%d", i == 0 ? label : ",", (int)set->ids[i]);
}

static void format_group(const struct group *group, char out_text[TEXT_BYTES])
{
    const struct change *change = &group->change;
    char leader[48] = "same leader", left[IDS_BYTES], joined[IDS_BYTES], more[40] = "";
    if (change->old_leader_id != STELE_NO_NODE && change->leader_id != STELE_NO_NODE)
        (void)snprintf(leader, sizeof(leader), "leader %d -> %d", (int)change->old_leader_id, (int)change->leader_id);
    else if (change->old_leader_id != STELE_NO_NODE)
        (void)snprintf(leader, sizeof(leader), "leader %d -> none", (int)change->old_leader_id);
    else if (change->leader_id != STELE_NO_NODE)
        (void)snprintf(leader, sizeof(leader), "leader none -> %d", (int)change->leader_id);
    format_ids(&change->left, ", ISR loses node ", left);
    format_ids(&change->joined, ", ISR gains node ", joined);
    if (group->count > group->named_count)
        (void)snprintf(more, sizeof(more), " and %lld more", (long long)(group->count - group->named_count));
    (void)snprintf(out_text, TEXT_BYTES, "%lld partition%s: %s%s%s:%s%s", STELE_COUNTED(group->count), leader, left,
                   joined, group->names, more);
}

void stele_change_log_write(const struct stele_change_log *log, struct stele_env *env)
{
    char text[TEXT_BYTES];
    for (int i = 0; log != NULL && i < log->group_count; i++) {
        format_group(&log->groups[i], text);
        stele_trace(env, STELE_TRACE_PARTITIONS_CHANGED, NULL, text, 0, 0, 0);
    }
    if (log == NULL || log->other_count == 0)
        return;
    (void)snprintf(text, sizeof(text), "%lld partition%s: other changes of leader or ISR; see stele topic describe",
                   STELE_COUNTED(log->other_count));
    stele_trace(env, STELE_TRACE_PARTITIONS_CHANGED, NULL, text, 0, 0, 0);
}
