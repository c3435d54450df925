#include "json/topics.h"

#include "json/verdicts.h"

cJSON *stele_json_topic_listing(struct stele_document *document, cJSON *list, const struct stele_topic_info *topic)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "name", topic->name);
    stele_document_number(document, row, "partitions", topic->partition_count);
    stele_document_text(document, row, "id", topic->topic_id);
    stele_document_flag(document, row, "internal", topic->is_internal);
    return row;
}

static const struct stele_replica_description *find_replica(const struct stele_log_description *log, int32_t node_id)
{
    for (size_t i = 0; log != NULL && i < log->replica_count; i++) {
        if (log->replicas[i]->node_id == node_id)
            return log->replicas[i];
    }
    return NULL;
}

/* What the leader knows of each replica, in their order. */
static void add_replicas(struct stele_document *document, cJSON *row,
                         const struct stele_partition_description *partition, const struct stele_log_description *log)
{
    cJSON *lag = stele_document_list(document, row, "lag");
    cJSON *list = stele_document_list(document, row, "replica_states");
    for (size_t i = 0; i < partition->replica_count; i++) {
        const struct stele_replica_description *replica = find_replica(log, partition->replicas[i]);
        cJSON *state = stele_document_row(document, list);
        stele_document_known(document, lag, NULL, replica == NULL ? -1 : replica->lag);
        stele_document_number(document, state, "node", partition->replicas[i]);
        stele_document_known(document, state, "log_end_offset", replica == NULL ? -1 : replica->log_end_offset);
        stele_document_known(document, state, "lag", replica == NULL ? -1 : replica->lag);
        stele_document_known(document, state, "synced_offset", replica == NULL ? -1 : replica->synced_offset);
        stele_document_known(document, state, "last_caught_up_ms", replica == NULL ? -1 : replica->caught_up_ms);
    }
}

/* Null for a partition that is neither tiered nor backed up. */
static void add_tier(struct stele_document *document, cJSON *row, const struct stele_tier_description *tier)
{
    const bool has_failure = tier != NULL && tier->failure[0] != 0;
    stele_document_known(document, row, "local_start_offset",
                         tier != NULL && tier->is_tiered ? tier->local_start_offset : -1);
    stele_document_known(document, row, "bucket_end_offset", tier != NULL ? tier->end_offset : -1);
    stele_document_known(document, row, "bucket_bytes", tier != NULL ? tier->bytes : -1);
    stele_document_text(document, row, "bucket_failure", has_failure ? tier->failure : NULL);
}

void stele_json_partition(struct stele_document *document, cJSON *list,
                          const struct stele_partition_description *partition, const struct stele_log_description *log)
{
    cJSON *row = stele_document_row(document, list);
    const char *error = partition->code != 0 ? partition->text : log != NULL && log->code != 0 ? log->text : NULL;
    bool is_told = log != NULL && log->code == 0 && log->replica_count > 0; /* by its leader */
    stele_document_number(document, row, "partition", partition->partition);
    stele_document_known(document, row, "leader", partition->leader_id);
    stele_document_known(document, row, "leader_epoch", partition->leader_epoch);
    stele_document_known(document, row, "partition_epoch", partition->partition_epoch);
    stele_document_numbers(document, row, "replicas", partition->replicas, partition->replica_count);
    stele_document_numbers(document, row, "isr", partition->isr, partition->isr_count);
    stele_document_numbers(document, row, "elr", partition->elr, partition->elr_count);
    stele_document_numbers(document, row, "last_known_elr", partition->last_known_elr, partition->last_known_elr_count);
    stele_document_numbers(document, row, "adding", partition->adding, partition->adding_count);
    stele_document_numbers(document, row, "removing", partition->removing, partition->removing_count);
    stele_document_flag(document, row, "recovering", partition->is_recovering);
    stele_document_known(document, row, "log_start_offset", is_told ? log->log_start_offset : -1);
    stele_document_known(document, row, "high_watermark", is_told ? log->high_watermark : -1);
    stele_document_known(document, row, "log_end_offset", is_told ? log->log_end_offset : -1);
    stele_document_known(document, row, "epoch_start_offset", is_told ? log->epoch_start_offset : -1);
    add_tier(document, row, is_told ? log->tier : NULL);
    add_replicas(document, row, partition, is_told ? log : NULL);
    stele_document_text(document, row, "error", error);
    stele_document_text(document, row, "state", stele_verdict_of_replicas(partition, error != NULL || !is_told).state);
}

cJSON *stele_json_topic(struct stele_document *document, cJSON *list, const struct stele_topic_description *topic)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "name", topic->name);
    stele_document_text(document, row, "id", topic->topic_id);
    stele_document_flag(document, row, "internal", topic->is_internal);
    stele_document_text(document, row, "mirror", topic->mirror);
    cJSON *settings = stele_document_list(document, row, "settings");
    for (size_t i = 0; i < topic->setting_count; i++) {
        cJSON *setting = stele_document_row(document, settings);
        stele_document_text(document, setting, "name", topic->settings[i].name);
        stele_document_text(document, setting, "value", topic->settings[i].value);
    }
    return stele_document_list(document, row, "partitions");
}
