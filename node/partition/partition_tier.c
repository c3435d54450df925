/* Invariants: partition_tier.h. */
#include "node/partition/partition_tier.h"

#include "base/guard.h"
#include "node/partition/partition_struct.h"
#include "node/partition/uploaded_log.h"
#include "storage/log/log_tiered.h"

#include <stdio.h>
#include <string.h>

enum { READ_FAILURE_MS = 300000 }; /* for so long, the status reports a read that has failed */
enum { GUARD_UNVERIFIED_UNTIL_AUDIT = 2901, GUARD_UNVERIFIED_UNTIL_SNAPSHOT = 2902 };

const char stele_upload_service_kind = 0;

const struct stele_tier_record *stele_partition__tier(const struct stele_partition *partition)
{
    return stele_tier_or_none(partition->tier.record);
}

int64_t stele_partition__start_offset(const struct stele_partition *partition)
{
    const struct stele_tier_record *tier = partition->tier.record;
    const int64_t local_start = stele_log_start_offset(partition->log);
    if (tier == NULL || !tier->is_tiered)
        return local_start;
    const int64_t start =
        stele_tier_has_pieces(tier) ? tier->start_offset : stele_max_i64(tier->start_offset, local_start);
    return stele_min_i64(start, stele_log_high_watermark(partition->log));
}

void stele_partition__take_tier(struct stele_partition *partition, const struct stele_tier_record *record)
{
    if (record != partition->tier.record && record != NULL && (record->is_outdated || !stele_tier_has_pieces(record))) {
        partition->tier.lead.has_diverged = false;
        partition->tier.lead.superseded_until_ms = 0;
    }
    if (stele_tier_or_none(record)->end_offset < stele_partition__tier(partition)->end_offset)
        stele_partition__forget_hints(partition);
    if (record != NULL && record->lost_end_offset == 0 && stele_partition__tier(partition)->lost_end_offset > 0)
        partition->tier.repaired_offset = record->metadata_offset;
    stele_tier_unref(partition->tier.record);
    partition->tier.record = record;
}

void stele_partition__resign_tier(struct stele_partition *partition)
{
    stele_mem_free(partition->shard->env->mem, partition->tier.lead.failure);
    partition->tier.lead = (struct stele_tier_lead){.failure = NULL};
}

void stele_partition__free_tier(struct stele_partition *partition)
{
    stele_partition__resign_tier(partition);
    stele_partition__take_tier(partition, NULL);
}

bool stele_partition__is_backed_up(const struct stele_partition *partition)
{
    return partition->config.remote_backup &&
           !(partition->is_internal && strcmp(partition->topic, STELE_TXN_TOPIC_NAME) == 0);
}

bool stele_partition__wants_uploads(const struct stele_partition *partition)
{
    return stele_partition__is_backed_up(partition) || stele_log_config_tiers(&partition->config);
}

void stele_partition__wake_uploader(struct stele_partition *partition)
{
    partition->tier.lead.is_watched = false;
    struct stele_shard_service *service = stele_shard_service(partition->shard, &stele_upload_service_kind);
    if (service != NULL)
        service->partition_changed(service, &partition->key);
}

/* The two refusals can be those of a repeated report, whose first copy was committed. The metadata ends both waits. */
bool stele_partition__is_proposing(const struct stele_partition *partition)
{
    const struct stele_tier_part *part = &partition->tier;
    return part->lead.proposed_version > stele_partition__tier(partition)->version &&
           part->lead.proposed_epoch == partition->replica.leader_epoch &&
           (part->refusal == STELE_OK || part->refusal == STELE_FENCED_LEADER_EPOCH ||
            part->refusal == STELE_INVALID_UPDATE_VERSION);
}

bool stele_partition__is_tiered(const struct stele_partition *partition)
{
    return stele_partition__tier(partition)->is_tiered ||
           (partition->tier.lead.proposes_tier && stele_partition__is_proposing(partition) && STELE_GUARD(995));
}

void stele_partition__hold_tier(struct stele_partition *partition)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    const bool has_lost_records = tier->lost_end_offset > stele_log_start_offset(partition->log) && STELE_GUARD(1651);
    const int64_t saved_end = has_lost_records ? tier->lost_offset : tier->end_offset;
    stele_log_set_tiered(partition->log, stele_partition__is_tiered(partition), tier->is_tiered ? saved_end : 0);
}

enum stele_err stele_partition__delete_to(struct stele_partition *partition, int64_t offset)
{
    const bool is_later = stele_partition__is_tiered(partition) && STELE_GUARD(996);
    if (is_later)
        partition->tier.lead.wanted_start = stele_max_i64(partition->tier.lead.wanted_start, offset);
    partition->tier.lead.trimmed_offset = stele_max_i64(partition->tier.lead.trimmed_offset, offset);
    stele_partition__wake_uploader(partition);
    return is_later ? STELE_OK : stele_log_set_start_offset(partition->log, offset);
}

int64_t stele_partition__deleted_offset(const struct stele_partition *partition)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    const int64_t offset = tier->is_tiered                         ? tier->start_offset
                           : stele_partition__is_tiered(partition) ? 0
                                                                   : partition->tier.lead.wanted_start;
    return stele_min_i64(offset, stele_log_high_watermark(partition->log));
}

/* Without an unclean election since the commit, replication guarantees that the records agree. The epochs are then not
 * compared, because recovery may have lost some, and a wrong verdict would discard committed records. */
bool stele_partition__diverges_from_tier(const struct stele_partition *partition,
                                         const struct stele_partition_state *state)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    const struct stele_log *log = partition->log;
    if (stele_log_end_offset(log) < tier->end_offset)
        return STELE_GUARD(997);
    if (state->unclean_epoch <= tier->leader_epoch || tier->last_epoch < 0 || !STELE_GUARD(998))
        return false;
    const int64_t offset = stele_max_i64(tier->end_offset - 1, stele_log_start_offset(log));
    const int32_t epoch = stele_epoch_cache_epoch_at(stele_log_epochs(log), offset);
    if (epoch < 0 || offset >= stele_log_end_offset(log) || stele_log_damage_end(log, offset) > 0)
        return false;
    return offset < tier->end_offset ? epoch != tier->last_epoch : epoch < tier->last_epoch;
}

void stele_partition__outdate_backup(struct stele_partition *partition)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    const bool is_news = !partition->tier.lead.has_diverged && !tier->is_outdated && stele_tier_has_pieces(tier);
    char prefix[STELE_PIECE_KEY_BYTES], text[STELE_PIECE_KEY_BYTES + 256];
    partition->tier.lead.has_diverged = true;
    if (!is_news)
        return;
    partition->tier.lead.superseded_offset = stele_log_end_offset(partition->log);
    partition->tier.lead.superseded_until_ms = STELE_SUPERSEDED_UNDATED;
    stele_piece_prefix(&tier->head.cluster_id, &(struct stele_piece_owner){tier->topic_id, tier->partition}, prefix);
    (void)snprintf(text, sizeof(text),
                   "the log, which ends at offset %lld, lacks records of its backup, which ends at offset %lld and is "
                   "now replaced; its objects stay below %s for the time that stele backup status shows",
                   (long long)stele_log_end_offset(partition->log), (long long)tier->end_offset, prefix);
    stele_trace(partition->shard->env, STELE_TRACE_TIER_FAILED, partition->name, text, 0, 0, 0);
}

/* A transaction that is open again may end otherwise than the footers say. */
int64_t stele_partition__truncated_tier_end(const struct stele_partition *partition)
{
    struct stele_producer_entry open;
    int64_t timestamp_ms = -1;
    if (!stele_producers_oldest_open(stele_log_producers(partition->log), &open, &timestamp_ms))
        return stele_log_end_offset(partition->log);
    return stele_max_i64(open.txn_first_offset, stele_log_start_offset(partition->log));
}

bool stele_partition__owes_audit(const struct stele_partition *partition, int64_t check_offset)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    return stele_tier_has_pieces(tier) && check_offset != 0 && check_offset != tier->checked_offset &&
           check_offset != partition->tier.lead.checked_offset;
}

static bool is_unverified(const struct stele_partition *partition)
{
    const struct stele_node_context *node = partition->shard->node;
    const int64_t repaired_offset = stele_partition__is_backed_up(partition) ? partition->tier.repaired_offset : 0;
    return (stele_partition__owes_audit(partition, node->check_offset) && STELE_GUARD(GUARD_UNVERIFIED_UNTIL_AUDIT)) ||
           (repaired_offset > 0 && node->backup_offset <= repaired_offset &&
            STELE_GUARD(GUARD_UNVERIFIED_UNTIL_SNAPSHOT));
}

bool stele_partition__tier_status(const struct stele_partition *partition, struct stele_tier_status *out_status)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    const struct stele_tier_lead *lead = &partition->tier.lead;
    if (!tier->is_tiered && !stele_tier_has_pieces(tier) && !stele_partition__wants_uploads(partition))
        return false;
    *out_status = stele_tier_status_of(tier);
    const struct stele_log_config local = stele_log_config_local(&partition->config);
    out_status->local_retention_ms = local.retention_ms;
    out_status->local_retention_bytes = local.retention_bytes;
    if (!stele_replica__leads(partition))
        return true;
    const struct stele_log *log = partition->log;
    out_status->local_start_offset = stele_log_start_offset(log);
    out_status->interval_ms = partition->config.upload_interval_ms;
    out_status->is_unverified = is_unverified(partition);
    out_status->cause = lead->cause;
    out_status->message = lead->failure != NULL ? lead->failure : "";
    const struct stele_remote_failure *read = partition->remote.failure;
    if (lead->cause == 0 && read != NULL && stele_env_mono_ms(partition->shard->env) - read->at_ms < READ_FAILURE_MS) {
        out_status->cause = (int32_t)read->cause;
        out_status->message = read->text;
    }
    if (out_status->cause == 0 && tier->lost_end_offset > 0) {
        out_status->cause = STELE_BUCKET_NO_OBJECT;
        out_status->message =
            tier->is_tiered && stele_max_i64(tier->lost_offset, tier->start_offset) < out_status->local_start_offset
                ? "the bucket lacks objects whose records are no longer on the disk: put them back, or give up their "
                  "records with stele topic trim; stele backup verify lists them"
                : "the bucket lacks objects, whose records are now uploaded again; remove any lifecycle rule that "
                  "deletes objects under the prefix";
    }
    if (partition->shard->node->options.bucket == NULL && tier->is_tiered &&
        tier->start_offset < out_status->local_start_offset) {
        out_status->cause = STELE_BUCKET_SETUP;
        out_status->message = "this node has no bucket, so the older records cannot be read: set remote.storage.url "
                              "on every node and restart it";
    }
    if (!stele_partition__wants_uploads(partition))
        return true;
    const int64_t from = stele_max_i64(tier->is_outdated ? 0 : tier->end_offset, out_status->local_start_offset);
    out_status->waiting_offsets = stele_max_i64(stele_log_high_watermark(log) - from, 0);
    out_status->waiting_bytes = out_status->waiting_offsets > 0 ? stele_log_bytes_from(log, from) : 0;
    out_status->waiting_ms = lead->waiting_ms > 0 ? stele_env_mono_ms(partition->shard->env) - lead->waiting_ms : 0;
    return true;
}
