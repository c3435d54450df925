#include "json/cluster.h"

#include "json/verdicts.h"

#include <stdio.h>

/* Counts over all topics. */
struct health {
    int64_t topics, partitions, leaderless, lagging, under_replicated, moving;
};

static void count_partitions(struct health *health, const struct stele_topic_descriptions *topics)
{
    health->topics = (int64_t)topics->topic_count;
    for (size_t i = 0; i < topics->topic_count; i++) {
        const struct stele_topic_description *topic = topics->topics[i];
        health->partitions += (int64_t)topic->partition_count;
        for (size_t at = 0; at < topic->partition_count; at++) {
            const struct stele_partition_description *partition = topic->partitions[at];
            health->leaderless += partition->leader_id < 0;
            const struct stele_replicas_verdict verdict = stele_verdict_of_replicas(partition, false);
            health->lagging += verdict.lacks_replica;
            health->under_replicated += verdict.is_under_replicated;
            health->moving += partition->adding_count > 0 || partition->removing_count > 0;
        }
    }
}

static void add_member(struct stele_document *document, cJSON *list, const struct stele_cluster_description *cluster,
                       const struct stele_member_description *member)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_number(document, row, "node", member->node_id);
    stele_document_text(document, row, "state",
                        member->is_fenced                  ? "fenced"
                        : member->is_shutting_down         ? "leaving"
                        : member->full_directory_count > 0 ? "full"
                                                           : "well");
    stele_document_text(document, row, "disk",
                        member->is_disk_hung               ? "hung"
                        : member->full_directory_count > 0 ? "full"
                                                           : "ok");
    stele_document_number(document, row, "full_directories", member->full_directory_count);
    stele_document_flag(document, row, "cordoned", member->is_cordoned);
    stele_document_flag(document, row, "controller", member->node_id == cluster->controller_id);
    stele_document_text(document, row, "rack", member->rack[0] == 0 ? NULL : member->rack);
    stele_document_text(document, row, "version", member->software_version[0] == 0 ? NULL : member->software_version);
    stele_document_known(document, row, "last_heard_ms", member->contact_ms);
    stele_document_known(document, row, "node_epoch", member->node_epoch);
    cJSON *listeners = stele_document_list(document, row, "listeners");
    for (size_t i = 0; i < member->listener_count; i++) {
        char address[600];
        (void)snprintf(address, sizeof(address), "%.255s://%.255s:%d", member->listeners[i]->name,
                       member->listeners[i]->host, member->listeners[i]->port);
        stele_document_text(document, listeners, NULL, address);
    }
    cJSON *directories = stele_document_list(document, row, "directory_ids");
    for (size_t i = 0; i < member->directory_count; i++)
        stele_document_text(document, directories, NULL, member->directory_ids[i]);
}

void stele_json_cluster(struct stele_document *document, const struct stele_cluster_description *cluster,
                        const struct stele_topic_descriptions *topics)
{
    cJSON *root = document->root;
    struct health health = {.topics = 0};
    count_partitions(&health, topics);
    stele_document_text(document, root, "cluster_id", cluster->cluster_id);
    stele_document_known(document, root, "controller", cluster->controller_id);
    stele_document_number(document, root, "level", cluster->level);
    stele_document_known(document, root, "metadata_offset", cluster->metadata_offset);
    stele_document_number(document, root, "topics", health.topics);
    stele_document_number(document, root, "hidden_topics", topics->hidden_count);
    stele_document_number(document, root, "partitions", health.partitions);
    stele_document_number(document, root, "leaderless_partitions", health.leaderless);
    stele_document_number(document, root, "lagging_partitions", health.lagging);
    stele_document_number(document, root, "under_replicated_online", health.under_replicated);
    stele_document_number(document, root, "moving_partitions", health.moving);
    cJSON *list = stele_document_list(document, root, "nodes");
    for (size_t i = 0; i < cluster->member_count; i++)
        add_member(document, list, cluster, cluster->members[i]);
}

static void add_quorum_member(struct stele_document *document, cJSON *list,
                              const struct stele_quorum_description *quorum, const struct stele_quorum_member *member)
{
    bool asks_nobody = member->is_leader || member->node_id == quorum->node_id;
    char address[300];
    cJSON *row = stele_document_row(document, list);
    (void)snprintf(address, sizeof(address), "%.255s:%d", member->host, member->port);
    stele_document_number(document, row, "node", member->node_id);
    stele_document_text(document, row, "role", member->is_leader ? "leader" : member->is_voter ? "voter" : "observer");
    stele_document_known(document, row, "log_end_offset", member->log_end_offset);
    stele_document_known(document, row, "lag", member->lag);
    stele_document_known(document, row, "last_fetch_ms", asks_nobody ? -1 : member->fetched_ms);
    stele_document_known(document, row, "last_caught_up_ms", asks_nobody ? -1 : member->caught_up_ms);
    stele_document_text(document, row, "address", member->host[0] == 0 ? NULL : address);
    stele_document_text(document, row, "directory_id", member->directory_id);
}

void stele_json_quorum(struct stele_document *document, const struct stele_quorum_description *quorum)
{
    cJSON *root = document->root;
    stele_document_known(document, root, "leader", quorum->leader_id);
    stele_document_number(document, root, "leader_epoch", quorum->leader_epoch);
    stele_document_known(document, root, "high_watermark", quorum->high_watermark);
    stele_document_number(document, root, "answered_by", quorum->node_id);
    stele_document_text(document, root, "role", quorum->role);
    cJSON *list = stele_document_list(document, root, "members");
    for (size_t i = 0; i < quorum->member_count; i++)
        add_quorum_member(document, list, quorum, quorum->members[i]);
}

cJSON *stele_json_directory(struct stele_document *document, cJSON *list,
                            const struct stele_directory_description *directory)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "path", directory->path);
    stele_document_text(document, row, "state",
                        directory->is_offline ? "offline"
                        : directory->is_full  ? "full"
                                              : "well");
    stele_document_number(document, row, "free_bytes", directory->free_bytes);
    stele_document_number(document, row, "reserve_bytes", directory->reserve_bytes);
    stele_document_number(document, row, "partitions", directory->partition_count);
    return row;
}
