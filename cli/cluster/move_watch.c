#include "cli/cluster/move_watch.h"

#include "cli/common/format.h"
#include "host/system/clock.h"

#include <string.h>

enum { INTERVAL_US = 2000000 };

static bool is_online(const struct stele_cluster_description *cluster, int32_t node_id)
{
    for (size_t i = 0; i < cluster->member_count; i++) {
        if (cluster->members[i]->node_id == node_id)
            return !cluster->members[i]->is_fenced;
    }
    return false;
}

static bool find_cause(const struct stele_cluster_description *cluster, const char *topic,
                       const struct stele_partition_description *partition, char *out_text, size_t capacity)
{
    for (size_t i = 0; i < partition->adding_count; i++) {
        if (!is_online(cluster, partition->adding[i])) {
            (void)snprintf(out_text, capacity, "%.249s/%d waits for node %d, which is not online", topic,
                           (int)partition->partition, (int)partition->adding[i]);
            return true;
        }
    }
    if (partition->adding_count == 0 || partition->leader_id >= 0)
        return false;
    (void)snprintf(out_text, capacity, "%.249s/%d waits for a leader to copy from", topic, (int)partition->partition);
    return true;
}

void stele_move_watch_check(struct stele_move_watch *watch, struct stele_client *client,
                            const struct stele_topic_descriptions *topics, struct stele_progress *progress)
{
    struct stele_cluster_description *cluster = NULL;
    char cause[sizeof(watch->said)] = "";
    const int64_t now_us = stele_clock_mono_us();
    const bool is_first = watch->next_us == 0;
    if (now_us < watch->next_us)
        return;
    watch->next_us = now_us + INTERVAL_US;
    if (is_first || stele_cluster_describe(client, true, &cluster).code != 0)
        return;
    bool is_stuck = false;
    for (size_t i = 0; i < topics->topic_count && !is_stuck; i++) {
        const struct stele_topic_description *topic = topics->topics[i];
        for (size_t k = 0; k < topic->partition_count && !is_stuck; k++)
            is_stuck = find_cause(cluster, topic->name, topic->partitions[k], cause, sizeof(cause));
    }
    stele_cluster_description_free(cluster);
    if (is_stuck && strcmp(cause, watch->said) != 0) {
        stele_progress_wipe(progress);
        stele_format_line(stderr, "warning: the reassignment of %s; 'stele doctor' shows the cause and the fix", cause);
    }
    memcpy(watch->said, cause, sizeof(cause));
}
