#include "cli/cluster/move_check.h"

#include "base/err.h"
#include "base/guard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int compare_topic(const void *name, const void *topic)
{
    return strcmp(name, (*(const struct stele_topic_description *const *)topic)->name);
}

static const struct stele_topic_description *find_topic(const struct stele_topic_descriptions *topics, const char *name)
{
    const struct stele_topic_description *const *topic =
        topics->topic_count == 0 ? NULL
                                 : bsearch(name, topics->topics, topics->topic_count, sizeof(void *), compare_topic);
    return topic != NULL ? *topic : NULL;
}

const struct stele_partition_description *stele_move_partition(const struct stele_topic_descriptions *topics,
                                                               const struct stele_partition_wish *wish)
{
    const struct stele_topic_description *topic = find_topic(topics, wish->topic);
    return topic != NULL && (size_t)wish->partition < topic->partition_count ? topic->partitions[wish->partition]
                                                                             : NULL;
}

static bool is_moving(const struct stele_partition_description *partition)
{
    return partition->adding_count + partition->removing_count > 0;
}

/* The replicas that leave come last. */
static bool has_target(const struct stele_partition_description *partition, const int32_t *ids, size_t count)
{
    return partition->replica_count == count + partition->removing_count &&
           memcmp(partition->replicas, ids, count * sizeof(*ids)) == 0;
}

/* NULL: the topic has that id. */
static const char *topic_change(const struct stele_topic_description *topic, const char *topic_id)
{
    if (topic == NULL || topic->code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
        return "its topic was deleted";
    if (topic->code != 0)
        return "its topic can no longer be described";
    return STELE_GUARD(462) && strcmp(topic->topic_id, topic_id) != 0 ? "its topic was deleted and created again"
                                                                      : NULL;
}

const char *stele_move_partition_change(const struct stele_topic_descriptions *topics,
                                        const struct stele_partition_wish *wish,
                                        const struct stele_partition_expectation *expected)
{
    const char *reason = topic_change(find_topic(topics, wish->topic), expected->topic_id);
    const struct stele_partition_description *now = stele_move_partition(topics, wish);
    if (reason != NULL || (now != NULL && has_target(now, wish->replicas, wish->replica_count)))
        return reason;
    if (now != NULL && is_moving(now))
        return "another command is reassigning it";
    if (now == NULL || (STELE_GUARD(463) && !has_target(now, expected->replicas, expected->replica_count)))
        return "its replicas have changed since the plan was made";
    return NULL;
}

static const struct stele_member_description *find_member(const struct stele_cluster_description *cluster, int32_t id)
{
    for (size_t i = 0; i < cluster->member_count; i++) {
        if (cluster->members[i]->node_id == id)
            return cluster->members[i];
    }
    return NULL;
}

static const char *node_change(const struct stele_member_description *planned,
                               const struct stele_member_description *now)
{
    if (now == NULL)
        return "is no longer registered";
    if (now->is_fenced || now->is_shutting_down)
        return "is not online";
    if (now->is_cordoned)
        return "is cordoned";
    if (now->full_directory_count > 0 && (size_t)now->full_directory_count >= now->directory_count)
        return "has no free disk space";
    return planned != NULL && strcmp(planned->rack, now->rack) != 0 ? "is in another rack now" : NULL;
}

bool stele_move_node_change(const struct stele_cluster_description *planned,
                            const struct stele_cluster_description *now, const struct stele_partition_wish *wish,
                            const struct stele_partition_expectation *expected,
                            char out_reason[STELE_MOVE_REASON_BYTES])
{
    for (size_t i = 0; i < wish->replica_count; i++) {
        const int32_t id = wish->replicas[i];
        bool is_new = STELE_GUARD(464);
        for (size_t k = 0; k < expected->replica_count; k++)
            is_new = is_new && expected->replicas[k] != id;
        const char *change = is_new ? node_change(find_member(planned, id), find_member(now, id)) : NULL;
        if (change != NULL) {
            (void)snprintf(out_reason, STELE_MOVE_REASON_BYTES, "node %d %s", (int)id, change);
            return true;
        }
    }
    return false;
}

void stele_move_follow(struct stele_move_trace *trace, const struct stele_topic_descriptions *topics,
                       const struct stele_partition_wish *wish, int64_t now_us)
{
    const struct stele_topic_description *topic = find_topic(topics, wish->topic);
    const struct stele_partition_description *now = stele_move_partition(topics, wish);
    if (trace->deadline_us == 0)
        trace->deadline_us = now_us + STELE_MOVE_UNSEEN_US;
    if (trace->topic_id[0] == 0 && now != NULL)
        (void)snprintf(trace->topic_id, sizeof(trace->topic_id), "%s", topic->topic_id);
    const bool is_late = now_us >= trace->deadline_us;
    trace->reason = trace->topic_id[0] != 0 || is_late ? topic_change(topic, trace->topic_id) : NULL;
    const bool is_ours = now != NULL && (wish->replicas == NULL ? !is_moving(now)
                                                                : has_target(now, wish->replicas, wish->replica_count));
    if (trace->reason != NULL) {
        trace->stage = STELE_MOVE_OUTDATED;
    } else if (is_ours && !is_moving(now)) {
        trace->stage = STELE_MOVE_DONE;
    } else if (is_ours) {
        trace->was_seen = true;
        trace->seen_epoch = now->partition_epoch;
    } else if (trace->was_seen ? now != NULL && now->partition_epoch > trace->seen_epoch : is_late) {
        trace->stage = STELE_MOVE_OVERRULED;
        trace->reason = "another command cancelled or replaced its reassignment";
    }
}
