/* When a partition is swept. Invariant 4 of uploader.h.
 *
 * A sweep follows each move of the first piece. An audit follows a failed upload, and the start of a leadership,
 * because the previous leader may have left objects. A deposed leader can still add one later, so the audit is repeated
 * at growing intervals. */
#include "base/check.h"
#include "base/guard.h"
#include "node/upload/uploader_struct.h"

enum { AUDIT_GAP_MS_MIN = 1000, AUDIT_GAP_FACTOR = 4, BACKUP_POLL_MS = 1000 };

/* Nonces rise with the record's version, so a chain that replaces the audited one begins above its head. */
bool stele_upload__lacks_piece(const struct stele_upload_entry *entry, const struct stele_tier_record *tier)
{
    return !tier->is_tiered && tier->start_offset < entry->garbage.lost_end &&
           tier->first.nonce <= entry->garbage.lost_head_nonce && STELE_GUARD(1250);
}

static void note_loss(struct stele_upload_entry *entry, struct stele_bucket_task *task)
{
    const int64_t lost_end = stele_sweep_lost_end(task);
    struct stele_partition *partition = stele_uploaded_find(task->shard, &entry->key);
    if (lost_end == 0 || partition == NULL)
        return;
    const struct stele_uploaded_log log = stele_uploaded_log_of(partition);
    entry->garbage.lost_end = lost_end;
    entry->garbage.lost_head_nonce = entry->garbage.order.tier.head.nonce;
    if (log.is_backed_up && stele_upload__lacks_piece(entry, log.tier))
        stele_trace(task->shard->env, STELE_TRACE_TIER_FAILED, log.name,
                    "an object of the backup is missing, so the partition is uploaded again; remove any lifecycle rule "
                    "that deletes objects under the prefix",
                    0, 0, 0);
}

static void swept(struct stele_bucket_task *task)
{
    struct stele_upload_entry *entry = task->arg;
    STELE_ASSERT(entry->turns[STELE_LANE_SWEEPS].task == task && entry->garbage.has_order);
    note_loss(entry, task);
    /* An audit that cannot read the chain must not hold up later sweeps. */
    if (task->call.cause == STELE_BUCKET_OK || task->has_lost_footer)
        entry->garbage.has_order = false;
    stele_upload__end_turn(entry, STELE_LANE_SWEEPS);
}

static void note_garbage(struct stele_upload_garbage *garbage, const struct stele_uploaded_log *log, int64_t now_ms)
{
    const struct stele_tier_record *tier = log->tier;
    if (garbage->first_nonce != 0 && tier->first.nonce != garbage->first_nonce)
        garbage->wants_sweep = true;
    garbage->first_nonce = tier->first.nonce;
    if (garbage->orphan_version > 0 && tier->version >= garbage->orphan_version) {
        garbage->orphan_version = 0;
        garbage->wants_audit = true;
    }
    if (now_ms < garbage->audit_ms)
        return;
    garbage->wants_audit = true;
    garbage->audit_gap_ms =
        AUDIT_GAP_FACTOR *
        stele_max_i64(garbage->audit_gap_ms, stele_max_i64(log->config->remote_delete_delay_ms, AUDIT_GAP_MS_MIN));
    garbage->audit_ms = now_ms + garbage->audit_gap_ms;
}

#ifdef STELE_DCHECKS
/* Invariant 5 of uploader.h. */
static bool spares_draft(const struct stele_sweep_order *order, const struct stele_tier_record *draft)
{
    const struct stele_piece_ref first = stele_tier_piece_ref(&draft->first);
    return !stele_tier_has_pieces(draft) ||
           stele_upload_fate(&order->tier, order->leader_epoch, &first) == STELE_OBJECT_OPEN;
}
#endif

int64_t stele_upload__look_at_garbage(struct stele_upload_entry *entry, struct stele_partition *partition,
                                      const struct stele_uploaded_log *log)
{
    struct stele_upload_garbage *garbage = &entry->garbage;
    struct stele_shard *shard = entry->uploader->shard;
    const int64_t now_ms = stele_upload__now(entry);
    if (log->tier->version == 0 || shard->node->options.bucket == NULL)
        return INT64_MAX;
    note_garbage(garbage, log, now_ms);
    const bool has_draft =
        stele_tier_has_pieces(&entry->draft.chain) || entry->draft.version > log->tier->version || log->is_proposing;
    if (!garbage->has_order && (!has_draft || !STELE_GUARD(1288)) && (garbage->wants_sweep || garbage->wants_audit)) {
        garbage->order = (struct stele_sweep_order){*log->tier, log->leader_epoch, garbage->wants_audit};
        garbage->ordered_ms = now_ms;
        garbage->has_order = true;
        garbage->wants_sweep = garbage->wants_audit = false;
    }
    int64_t look_ms = garbage->audit_ms;
    if (!garbage->has_order || entry->turns[STELE_LANE_SWEEPS].task != NULL)
        return look_ms;
    const int64_t due_ms = garbage->ordered_ms + (STELE_GUARD(1007) ? log->config->remote_delete_delay_ms : 0);
    if (now_ms < due_ms)
        return stele_min_i64(look_ms, due_ms);
    if (!stele_sweep_is_allowed(shard->node, log->config->remote_backup, &garbage->order.tier))
        return now_ms + BACKUP_POLL_MS;
    if (!stele_upload__take_turn(entry, partition, STELE_LANE_SWEEPS, &look_ms))
        return look_ms;
    STELE_ASSERT(garbage->order.tier.partition == entry->key.number &&
                 stele_uuid_equal(&garbage->order.tier.topic_id, &entry->key.topic_id));
#ifdef STELE_DCHECKS
    STELE_ASSERT(spares_draft(&garbage->order, &entry->draft.chain));
#endif
    struct stele_bucket_task *sweep = stele_sweep_new(shard, &garbage->order);
    stele_upload__run(entry, STELE_LANE_SWEEPS, sweep, swept);
    if (sweep != NULL)
        stele_sweep_start(sweep);
    return look_ms;
}
