#include "node/partition/uploaded_log.h"

#include "node/partition/isr_wish.h"
#include "node/partition/partition_struct.h"
#include "storage/log/log_compaction.h"
#include "storage/log/log_tiered.h"

struct stele_partition *stele_uploaded_find(const struct stele_shard *shard, const struct stele_partition_key *key)
{
    struct stele_partition *partition = stele_partition_find(shard, key);
    return partition != NULL && stele_replica__leads(partition) ? partition : NULL;
}

bool stele_uploaded_is_wanted(const struct stele_shard *shard, const struct stele_partition_key *key)
{
    const struct stele_partition *partition = stele_uploaded_find(shard, key);
    return partition != NULL && (partition->tier.record != NULL || stele_partition__wants_uploads(partition));
}

static bool is_busy(const struct stele_partition *partition)
{
    return partition->state != STELE_PARTITION_OPEN || partition->replica.cut != STELE_CUT_NONE ||
           partition->truncation.op != NULL || stele_partition__is_held(partition);
}

/* A delay never outlasts the local retention, or the segment could not be deleted. */
static int64_t lag_limit(int64_t lag, int64_t retention)
{
    return lag < 0 || (retention >= 0 && retention < lag) ? retention : lag;
}

static void judge_segments(struct stele_partition *partition, struct stele_uploaded_log *view)
{
    const struct stele_log_config *config = view->config;
    const struct stele_clock_reading clock = stele_partition__clock(partition);
    const enum stele_retention_scope scope = stele_partition__retention_scope(partition, clock);
    if (!stele_tier_has_pieces(view->tier) && !view->is_copy)
        view->expired_offset = stele_log_expired_offset(partition->log, config, scope, clock.expiry_ms);
    if (view->stable_offset <= view->tier->end_offset || !stele_log_config_tiers(config))
        return;
    struct stele_log_config limits = stele_log_config_local(config);
    view->surplus_offset = stele_log_expired_offset(partition->log, &limits, scope, clock.expiry_ms);
    if (view->is_backed_up || config->copy_lag_ms == 0 || config->copy_lag_bytes == 0)
        return;
    limits.retention_ms = lag_limit(config->copy_lag_ms, limits.retention_ms);
    limits.retention_bytes = lag_limit(config->copy_lag_bytes, limits.retention_bytes);
    view->lagged_offset = stele_log_expired_offset(partition->log, &limits, scope, clock.expiry_ms);
}

struct stele_uploaded_log stele_uploaded_log_of(struct stele_partition *partition)
{
    const struct stele_log *log = partition->log;
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    const struct stele_clock_reading clock = stele_partition__clock(partition);
    const int64_t stable_offset = stele_log_last_stable_offset(log);
    const int64_t from = stele_max_i64(tier->end_offset, stele_log_start_offset(log));
    const int64_t check_offset = partition->shard->node->check_offset;
    const bool owes_audit = stele_partition__owes_audit(partition, check_offset);
    struct stele_uploaded_log view = {
        .name = partition->name,
        .tier = tier,
        .config = &partition->config,
        .leader_epoch = partition->replica.leader_epoch,
        .generation = partition->generation,
        .is_busy = is_busy(partition),
        .is_new_leader = stele_log_high_watermark(log) < partition->replica.leader.epoch_start_offset,
        .is_proposing = partition->tier.is_reporting || stele_partition__is_proposing(partition),
        .is_backed_up = stele_partition__is_backed_up(partition),
        .has_diverged = partition->tier.lead.has_diverged,
        .superseded_offset = partition->tier.lead.superseded_offset,
        .superseded_until_ms = partition->tier.lead.superseded_until_ms,
        .is_copy = stele_mirror_part_copies(&partition->mirror),
        .start_offset = stele_log_start_offset(log),
        .stable_offset = stable_offset,
        .high_watermark = stele_log_high_watermark(log),
        .end_offset = stele_log_end_offset(log),
        .bytes = stele_log_bytes(log),
        .waiting_bytes = stele_log_bytes_from(log, from) - stele_log_bytes_from(log, stable_offset),
        .least_waiting_bytes = stele_log_bytes_within(log, from, stable_offset),
        .gaps_below = stele_log_compaction(log)->gaps_below,
        .tombstone_horizon = stele_log_compaction(log)->tombstone_horizon,
        .sealed_end = stele_log_sealed_end(log, from),
        .truncated_end =
            partition->mirror.state == STELE_MIRROR_TRUNCATING ? stele_partition__truncated_tier_end(partition) : -1,
        .wanted_start = partition->tier.lead.wanted_start,
        .trimmed_offset = partition->tier.lead.trimmed_offset,
        .expiry_ms = clock.is_trusted ? clock.expiry_ms : -1,
        .is_clock_ahead = clock.skew_ms > STELE_CLOCK_TOLERANCE_MS && clock.timestamp_ms > clock.expiry_ms,
        .checked_offset = owes_audit || check_offset == 0 ? tier->checked_offset : check_offset,
        .owed_check_offset = owes_audit ? check_offset : 0,
        .lagged_offset = INT64_MAX};
    if (tier->is_tiered && !view.is_busy)
        judge_segments(partition, &view);
    return view;
}

int32_t stele_uploaded_epoch_before(const struct stele_partition *partition, int64_t offset)
{
    return offset > stele_log_start_offset(partition->log)
               ? stele_epoch_cache_epoch_at(stele_log_epochs(partition->log), offset - 1)
               : -1;
}

enum stele_err stele_uploaded_propose(struct stele_partition *partition, const struct stele_tier_record *next)
{
    struct stele_tier_lead *lead = &partition->tier.lead;
    struct stele_tier_record record = *next;
    record.version = stele_partition__tier(partition)->version + 1;
    const enum stele_err err = stele_replica_report_tier(partition, &record);
    if (err != STELE_OK)
        return err;
    partition->tier.refusal = STELE_OK;
    lead->proposed_version = record.version;
    lead->proposed_epoch = partition->replica.leader_epoch;
    lead->proposes_tier = record.is_tiered;
    return STELE_OK;
}

void stele_uploaded_note_head(struct stele_partition *partition, const struct stele_piece_footer *head)
{
    stele_partition__note_head(partition, head);
}

void stele_uploaded_note_whole(struct stele_partition *partition)
{
    stele_partition__forget_missed_read(partition);
}

void stele_uploaded_note_checked(struct stele_partition *partition, int64_t check_offset)
{
    partition->tier.lead.checked_offset = check_offset;
}

enum stele_uploaded_sync stele_uploaded_sync(struct stele_partition *partition, int64_t offset)
{
    if (stele_replica__view(partition).synced_offset >= offset)
        return STELE_UPLOADED_SYNCED;
    if (partition->flush.running != NULL || partition->flush.is_wanted || partition->names.are_syncing)
        return STELE_UPLOADED_SYNCING;
    stele_partition__name(partition);
    stele_partition__flush(partition);
    return STELE_UPLOADED_SYNC_STARTED;
}

void stele_uploaded_watch(struct stele_partition *partition)
{
    partition->tier.lead.is_watched = true;
}

void stele_uploaded_hold_tombstones(struct stele_partition *partition, int64_t until_ms)
{
    partition->tier.lead.tombstones_held_ms = until_ms;
}

void stele_uploaded_set_waiting(struct stele_partition *partition, int64_t since_ms)
{
    partition->tier.lead.waiting_ms = since_ms;
}

void stele_uploaded_set_failure(struct stele_partition *partition, int32_t cause, const char *text)
{
    struct stele_tier_lead *lead = &partition->tier.lead;
    struct stele_mem *mem = partition->shard->env->mem;
    stele_mem_free(mem, lead->failure);
    lead->failure = cause != 0 ? stele_mem_string(mem, STELE_MEM_REPLICATION, text) : NULL;
    lead->cause = cause;
}

/* An open transaction holds back all later records, for longer than a stop should wait. */
static int64_t uploadable_end(const struct stele_log *log)
{
    const int64_t stable_offset = stele_log_last_stable_offset(log);
    return stable_offset < stele_log_high_watermark(log) ? stable_offset : stele_log_end_offset(log);
}

struct stele_unsaved stele_uploaded_count_unsaved(struct stele_shard *shard, bool is_first)
{
    struct stele_unsaved unsaved = {.count = 0};
    for (struct stele_partition *partition = shard->partitions; partition != NULL; partition = partition->hh.next) {
        const struct stele_tier_record *tier = stele_partition__tier(partition);
        if (partition->state != STELE_PARTITION_OPEN || !stele_partition__is_backed_up(partition))
            continue;
        if (is_first)
            partition->tier.stop_offset = uploadable_end(partition->log);
        const int64_t saved_end =
            stele_max_i64(tier->is_outdated ? 0 : tier->end_offset, stele_log_start_offset(partition->log));
        if (saved_end < partition->tier.stop_offset ||
            (stele_tier_has_pieces(tier) && tier->metadata_offset >= shard->node->backup_offset)) {
            unsaved.count++;
            unsaved.name = partition->name;
        }
    }
    return unsaved;
}

enum stele_err stele_uploaded_export_begin(struct stele_partition *partition, struct stele_log_export *step)
{
    if (is_busy(partition))
        return STELE_OPERATION_NOT_ATTEMPTED;
    const enum stele_err err = stele_log_export_begin(partition->log, step);
    if (err == STELE_OK)
        stele_partition__job_begin(partition);
    else if (err == STELE_OPERATION_NOT_ATTEMPTED)
        stele_partition__check_txns(partition, step->aborted.check_base);
    stele_partition__check_log(partition);
    return err;
}

enum stele_err stele_uploaded_export_end(struct stele_partition *partition, struct stele_log_export *step)
{
    enum stele_err err = STELE_OPERATION_NOT_ATTEMPTED;
    if (!is_busy(partition)) {
        err = stele_log_export_end(partition->log, step);
        stele_partition__check_log(partition);
    }
    stele_partition__job_done(partition);
    return err;
}
