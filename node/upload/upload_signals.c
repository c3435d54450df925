#include "node/upload/upload_signals.h"

#include "node/core/context.h"
#include "node/upload/uploader.h"

static void send_due(struct stele_upload_signals *signals)
{
    if (signals->sent != 0 || signals->due == 0 || signals->visit.home->node->phase != STELE_PHASE_SERVING)
        return;
    signals->sent = signals->due;
    signals->due = 0;
    stele_visit_begin(&signals->visit);
}

static void signal_shard(struct stele_visit *visit, struct stele_shard *shard)
{
    stele_uploader_signal(shard, STELE_CONTAINER_OF(visit, struct stele_upload_signals, visit)->sent);
}

static void visited(struct stele_visit *visit)
{
    struct stele_upload_signals *signals = STELE_CONTAINER_OF(visit, struct stele_upload_signals, visit);
    signals->sent = 0;
    send_due(signals);
}

void stele_upload_signals_init(struct stele_upload_signals *signals, struct stele_shard *control)
{
    *signals = (struct stele_upload_signals){.visit = {.home = control, .each = signal_shard, .done = visited}};
}

void stele_upload_signals_look(struct stele_upload_signals *signals, const struct stele_backup_record *record)
{
    const struct stele_node_context *node = signals->visit.home->node;
    const struct stele_backup_record old = signals->has_seen ? signals->seen : *record;
    if (node->options.bucket == NULL)
        return;
    if (!signals->has_seen && record->check_offset != 0)
        signals->due |= STELE_SIGNAL_LOOK;
    signals->has_seen = true;
    signals->seen = *record;
    signals->seen.writer_state = node->writer_state;
    const bool is_resumed = signals->seen.writer_state != old.writer_state &&
                            signals->seen.writer_state != STELE_WRITER_UNCLAIMED &&
                            signals->seen.writer_state != STELE_WRITER_STOPPED;
    if (is_resumed || record->history_offset != old.history_offset || record->full_offset != old.full_offset ||
        (record->history_offset == 0 && record->snapshot_offset != old.snapshot_offset))
        signals->due |= STELE_SIGNAL_SWEEP;
    if (is_resumed)
        signals->due |= STELE_SIGNAL_RETRY;
    if (record->upload_offset != old.upload_offset || record->fork_id != old.fork_id)
        signals->due |= STELE_SIGNAL_UPLOAD | STELE_SIGNAL_RETRY;
    if (record->check_offset != old.check_offset || record->generation != old.generation)
        signals->due |= STELE_SIGNAL_CHECK; /* the other writer may have deleted objects */
    send_due(signals);
}
