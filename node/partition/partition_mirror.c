/* Invariants: partition_mirror.h. */
#include "node/partition/partition_mirror.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/metadata/metadata_view.h"
#include "node/partition/isr_wish.h"
#include "node/partition/partition_struct.h"
#include "replication/mirror.h"

_Static_assert((int)STELE_FOLLOWER_MIRROR_TRUNCATING == (int)STELE_MIRROR_TRUNCATING, "one number");
_Static_assert((int)STELE_FOLLOWER_PROMOTION_EPOCHS == (int)STELE_PROMOTION_EPOCH_GAP, "one number");

/* Older nodes forget the source's producers only at a control batch, which takes an offset. */
enum { STELE_FEATURE_PROMOTION_BY_EPOCH = 7 };

enum { WAIT_MS_MIN = 2, WAIT_MS_MAX = 200, REPORT_AGAIN_MS = 500 };

enum stele_err stele_partition__check_writable(const struct stele_partition *partition, struct stele_error *error)
{
    if (partition->mirror.state == STELE_MIRROR_NONE || !STELE_GUARD(330))
        return STELE_OK;
    if (partition->mirror.state == STELE_MIRROR_PROMOTING)
        return stele_error_set(error, STELE_NOT_LEADER_OR_FOLLOWER, "%s is being promoted; try again", partition->name);
    const struct stele_metadata_view *view = stele_shard_view(partition->shard);
    const struct stele_mirror_binding *binding =
        view != NULL ? stele_metadata_view_binding(view, &partition->key.topic_id) : NULL;
    const char *name = binding != NULL ? binding->mirror : "NAME";
    return stele_error_set(error, STELE_POLICY_VIOLATION,
                           "the topic is a read-only copy of mirror %s: write to the source, or run "
                           "`stele mirror promote %s`",
                           name, name);
}

/* Promotion. */

/* Like any marker, it may use the disk reserve and ignores min.insync.replicas. */
static enum stele_err append_control(struct stele_partition *partition, int64_t producer_id, int16_t producer_epoch,
                                     const struct stele_control *control)
{
    struct stele_shard *shard = partition->shard;
    uint8_t bytes[STELE_MARKER_BYTES];
    struct stele_appended appended;
    const struct stele_append in = {.bytes = bytes,
                                    .count = sizeof(bytes),
                                    .origin = STELE_ORIGIN_COORDINATOR,
                                    .leader_epoch = partition->replica.leader_epoch};
    stele_marker_encode(bytes, producer_id, producer_epoch, control, stele_partition__clock(partition).timestamp_ms);
    const enum stele_err err = stele_log_append(partition->log, &in, &appended);
    stele_log_dirs_take(shard->node->log_dirs, partition->dir, err == STELE_NO_SPACE ? INT64_MAX : STELE_MARKER_BYTES);
    stele_partition__check_log(partition);
    if (err != STELE_OK)
        return err;
    shard->is_changed = true;
    partition->txns.marker_end_offset = stele_log_end_offset(partition->log);
    stele_replica__appended(partition, STELE_MARKER_BYTES);
    stele_partition__raise(partition, STELE_EVENT_APPENDED);
    return STELE_OK;
}

static enum stele_err reset_producers(struct stele_partition *partition)
{
    struct stele_producer_entry open;
    int64_t timestamp_ms = -1;
    while (stele_producers_oldest_open(stele_log_producers(partition->log), &open, &timestamp_ms) && STELE_GUARD(331)) {
        const struct stele_control abort = {STELE_CONTROL_ABORT, (int32_t)stele_max_i64(open.coordinator_epoch, 0)};
        const enum stele_err err = append_control(partition, open.producer_id, open.producer_epoch, &abort);
        if (err != STELE_OK)
            return err;
        stele_trace(partition->shard->env, STELE_TRACE_MIRROR_TXN_ABORTED, partition->name, NULL, open.producer_id,
                    open.txn_first_offset, 0);
    }
    const struct stele_control reset = {.type = STELE_CONTROL_PRODUCER_RESET};
    const bool needs_batch = partition->shard->node->feature_level < STELE_FEATURE_PROMOTION_BY_EPOCH;
    return needs_batch && STELE_GUARD(332) ? append_control(partition, STELE_NO_PRODUCER_ID, -1, &reset) : STELE_OK;
}

static bool promote(struct stele_partition *partition)
{
    struct stele_mirror_part *mirror = &partition->mirror;
    struct stele_leader *leader = &partition->replica.leader;
    if (mirror->reset_epoch != leader->leader_epoch) {
        if (partition->replica.cut != STELE_CUT_NONE || stele_partition__is_held(partition) ||
            stele_partition__clock(partition).is_pending || reset_producers(partition) != STELE_OK)
            return false;
        mirror->reset_epoch = leader->leader_epoch;
        mirror->reset_end_offset = stele_log_end_offset(partition->log);
        stele_partition__name(partition);
    }
    if (!STELE_GUARD(333))
        return true;
    /* A follower may have more of the source's records than this log, and could lead with them. */
    if (!stele_copy_has_isr_truncated(leader) && STELE_GUARD(432))
        return false;
    if (leader->isr.count == 1 && stele_log_recovery_point(partition->log) < mirror->reset_end_offset) {
        if (partition->flush.running == NULL)
            stele_partition__flush(partition);
        return false;
    }
    const struct stele_produce_wait wait = {leader->leader_epoch, -1, mirror->reset_end_offset};
    const struct stele_produce_outcome outcome = stele_leader_produce_outcome(leader, &wait);
    return !outcome.is_pending && outcome.err == STELE_OK && partition->names.are_synced &&
           !stele_partition__await_flush(partition, mirror->reset_end_offset);
}

static bool has_truncated(const struct stele_partition *partition)
{
    return stele_copy_has_isr_truncated(&partition->replica.leader) &&
           (stele_partition__tier(partition)->end_offset <= stele_partition__truncated_tier_end(partition) ||
            !STELE_GUARD(999));
}

/* A promotion and a truncation are short, so they look again after a growing wait instead of adding a test to every
 * step of the leader. */
static void timer_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, mirror.timer);
    struct stele_mirror_part *mirror = &partition->mirror;
    struct stele_shard *shard = partition->shard;
    if (!stele_replica__leads(partition) || shard->is_stopping)
        return;
    const bool is_promoting = mirror->state == STELE_MIRROR_PROMOTING;
    const bool is_done = is_promoting ? promote(partition) : has_truncated(partition);
    if (is_done)
        stele_replica_report_send(partition, is_promoting ? STELE_REPORT_PROMOTED : STELE_REPORT_TRUNCATED);
    mirror->wait_ms = is_done ? REPORT_AGAIN_MS : (int32_t)stele_min_i64(2 * (int64_t)mirror->wait_ms, WAIT_MS_MAX);
    stele_shard_arm(shard, timer, stele_env_mono_ms(shard->env) + mirror->wait_ms);
}

void stele_partition__init_mirror(struct stele_partition *partition)
{
    partition->mirror.reset_epoch = -1;
    stele_timer_init(&partition->mirror.timer, timer_fired);
}

void stele_partition__take_mirror_state(struct stele_partition *partition, const struct stele_partition_state *state)
{
    struct stele_mirror_part *mirror = &partition->mirror;
    struct stele_shard *shard = partition->shard;
    const bool was_mirrored = mirror->state != STELE_MIRROR_NONE;
    const bool leads = state != NULL && state->leader_id == shard->node->node_id;
    if (state != NULL)
        mirror->state = (enum stele_mirror_state)state->mirror_state;
    else
        mirror->reset_epoch = -1; /* the log may come back shorter */
    if (!was_mirrored && mirror->state == STELE_MIRROR_NONE)
        return;
    stele_shard_partition_changed(shard, &partition->key);
    stele_timer_cancel(shard->wheel, &mirror->timer);
    if (!leads || mirror->state == STELE_MIRROR_NONE)
        return;
    if (stele_mirror_part_copies(mirror)) { /* the index of an adopted log ends with an epoch that has no records */
        const enum stele_err err = stele_log_truncate(partition->log, stele_log_end_offset(partition->log));
        STELE_ASSERT(err == STELE_OK);
    }
    if (mirror->state == STELE_MIRROR_TRUNCATING)
        partition->tier.lead.wanted_start = 0; /* it is of the history that is given up */
    mirror->wait_ms = WAIT_MS_MIN;
    if (mirror->state != STELE_MIRROR_COPYING)
        stele_shard_arm(shard, &mirror->timer, stele_env_mono_ms(shard->env));
}
