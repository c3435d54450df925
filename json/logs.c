#include "json/logs.h"

enum { OFFSET_ENTRY_BYTES = 8, TIME_ENTRY_BYTES = 12 };

static void add_segment(struct stele_document *document, cJSON *list, const struct stele_segment_description *segment)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_number(document, row, "base_offset", segment->base_offset);
    stele_document_number(document, row, "next_offset", segment->next_offset);
    stele_document_known(document, row, "first_timestamp", segment->first_timestamp);
    stele_document_known(document, row, "largest_timestamp", segment->largest_timestamp);
    stele_document_number(document, row, "bytes", segment->bytes);
    stele_document_number(document, row, "offset_index_bytes", segment->offset_index_bytes);
    stele_document_number(document, row, "offset_index_entries", segment->offset_index_bytes / OFFSET_ENTRY_BYTES);
    stele_document_number(document, row, "time_index_bytes", segment->time_index_bytes);
    stele_document_number(document, row, "time_index_entries", segment->time_index_bytes / TIME_ENTRY_BYTES);
    stele_document_number(document, row, "txn_index_bytes", segment->txn_index_bytes);
    stele_document_number(document, row, "manifest_bytes", segment->manifest_bytes);
    stele_document_known(document, row, "modified", segment->modified_ms);
    stele_document_text(document, row, "rolled_because", segment->rolled_because);
    stele_document_text(document, row, "kept_because", segment->kept_because);
    stele_document_known(document, row, "delete_at", segment->delete_at_ms);
}

static void add_event(struct stele_document *document, cJSON *list, const struct stele_event_description *event)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_number(document, row, "time", event->time_ms);
    stele_document_text(document, row, "kind", event->kind);
    stele_document_known(document, row, "offset", event->offset);
    stele_document_number(document, row, "bytes", event->bytes);
    stele_document_text(document, row, "reason", event->reason);
}

static void add_damage(struct stele_document *document, cJSON *list, const struct stele_damage_description *damage)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_number(document, row, "first_offset", damage->first_offset);
    stele_document_number(document, row, "last_offset", damage->last_offset);
    stele_document_number(document, row, "segment", damage->segment_base);
    stele_document_number(document, row, "pos", damage->pos);
}

static void add_last_pass(struct stele_document *document, cJSON *to, const struct stele_compaction_description *from)
{
    const bool is_known = from->last_clean_ms >= 0;
    stele_document_known(document, to, "last_clean_at", from->last_clean_ms);
    stele_document_known(document, to, "last_duration_ms", is_known ? from->last_duration_ms : -1);
    stele_document_known(document, to, "last_bytes_before", is_known ? from->last_bytes_before : -1);
    stele_document_known(document, to, "last_bytes_after", is_known ? from->last_bytes_after : -1);
    stele_document_known(document, to, "last_records_removed", is_known ? from->last_records_removed : -1);
    stele_document_known(document, to, "last_tombstones_removed", is_known ? from->last_tombstones_removed : -1);
}

static void add_compaction(struct stele_document *document, cJSON *row, const struct stele_log_description *log)
{
    const struct stele_compaction_description *from = log->compaction;
    const int64_t bytes = from->clean_bytes + from->dirty_bytes;
    cJSON *to = stele_document_object(document, row, "compaction");
    stele_document_text(document, to, "state", from->state);
    stele_document_text(document, to, "reason", from->reason);
    stele_document_text(document, to, "explanation", from->explanation);
    stele_document_known(document, to, "next_clean_at", from->next_clean_ms);
    stele_document_number(document, to, "cleaned_offset", from->cleaned_offset);
    stele_document_number(document, to, "first_uncleanable_offset", from->first_uncleanable_offset);
    stele_document_number(document, to, "clean_bytes", from->clean_bytes);
    stele_document_number(document, to, "dirty_bytes", from->dirty_bytes);
    stele_document_number(document, to, "dirty_percent", bytes > 0 ? from->dirty_bytes * 100 / bytes : 0);
    stele_document_number(document, to, "gaps_below", from->gaps_below);
    stele_document_number(document, to, "tombstone_horizon", from->tombstone_horizon);
    stele_document_number(document, to, "all_cleaned_offset", from->all_cleaned_offset);
    stele_document_known(document, to, "held_tombstone_offset", from->held_tombstone_offset);
    stele_document_numbers(document, to, "holding_replicas", from->holding_replicas, from->holding_replica_count);
    stele_document_number(document, to, "failures", from->failures);
    add_last_pass(document, to, from);
    cJSON *replicas = stele_document_list(document, to, "replicas");
    for (size_t i = 0; i < log->replica_count; i++) {
        cJSON *replica = stele_document_row(document, replicas);
        stele_document_number(document, replica, "node", log->replicas[i]->node_id);
        stele_document_number(document, replica, "cleaned_offset", log->replicas[i]->cleaned_offset);
        stele_document_flag(document, replica, "in_isr", log->replicas[i]->is_in_sync);
    }
}

static void add_tier(struct stele_document *document, cJSON *row, const struct stele_tier_description *from)
{
    cJSON *to = stele_document_object(document, row, "bucket");
    stele_document_text(document, to, "use", from->is_tiered ? "tier" : "backup");
    stele_document_number(document, to, "start_offset", from->start_offset);
    stele_document_number(document, to, "end_offset", from->end_offset);
    stele_document_number(document, to, "bytes", from->bytes);
    stele_document_known(document, to, "local_start_offset", from->local_start_offset);
    stele_document_number(document, to, "waiting_offsets", from->waiting_offsets);
    stele_document_number(document, to, "waiting_bytes", from->waiting_bytes);
    stele_document_known(document, to, "missing_offset", from->lost_end_offset > 0 ? from->lost_offset : -1);
    stele_document_known(document, to, "missing_end_offset", from->lost_end_offset > 0 ? from->lost_end_offset : -1);
    stele_document_text(document, to, "failure", from->failure[0] != 0 ? from->failure : NULL);
}

void stele_json_log(struct stele_document *document, cJSON *list, const struct stele_log_description *log)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", log->topic);
    stele_document_number(document, row, "partition", log->partition);
    stele_document_text(document, row, "directory", log->directory);
    stele_document_known(document, row, "leader_epoch", log->leader_epoch);
    stele_document_number(document, row, "log_start_offset", log->log_start_offset);
    stele_document_number(document, row, "high_watermark", log->high_watermark);
    stele_document_number(document, row, "last_stable_offset", log->last_stable_offset);
    stele_document_number(document, row, "log_end_offset", log->log_end_offset);
    stele_document_number(document, row, "recovery_point", log->recovery_point);
    stele_document_number(document, row, "bytes", log->bytes);
    stele_document_number(document, row, "segment_count", log->segment_total);
    stele_document_number(document, row, "producer_count", log->producer_total);
    if (log->compaction != NULL)
        add_compaction(document, row, log);
    if (log->tier != NULL)
        add_tier(document, row, log->tier);
    cJSON *segments = stele_document_list(document, row, "segments");
    for (size_t i = 0; i < log->segment_count; i++)
        add_segment(document, segments, log->segments[i]);
    cJSON *damages = stele_document_list(document, row, "damages");
    for (size_t i = 0; i < log->damage_count; i++)
        add_damage(document, damages, log->damages[i]);
    cJSON *events = stele_document_list(document, row, "events");
    for (size_t i = 0; i < log->event_count; i++)
        add_event(document, events, log->events[i]);
    cJSON *epochs = stele_document_list(document, row, "epochs");
    for (size_t i = 0; i < log->epoch_count; i++) {
        cJSON *epoch = stele_document_row(document, epochs);
        stele_document_number(document, epoch, "epoch", log->epochs[i]->epoch);
        stele_document_number(document, epoch, "start_offset", log->epochs[i]->start_offset);
    }
}
