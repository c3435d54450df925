/* Leading: the leader machine on the log, and the answers that wait for it. Invariants: partition_replica.h. */
#include "node/metadata/metadata_view.h"
#include "node/partition/isr_wish.h"
#include "node/partition/partition_handover.h"
#include "node/partition/partition_struct.h"
#include "node/partition/pause_watch.h"
#include "node/partition/replica_session.h"
#include "replication/guard.h"
#include "replication/write_hold.h"

#include <string.h>

enum { GUARD_CUTS_AFTER_LOST_EPOCH = 3460 };

/* Visible bytes: what was appended when the log ended at or below the high watermark. */

static void note_appended(struct stele_replica *replica, int64_t end_offset, int64_t bytes)
{
    replica->appended_bytes += bytes;
    if (replica->mark_count < STELE_VISIBLE_MARKS)
        replica->mark_count++;
    replica->marks[replica->mark_count - 1] =
        (struct stele_visible_mark){.end_offset = end_offset, .bytes = replica->appended_bytes};
}

static void count_visible(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    int64_t high_watermark = stele_log_high_watermark(partition->log);
    int passed = 0;
    while (passed < replica->mark_count && replica->marks[passed].end_offset <= high_watermark)
        partition->waiters.visible_bytes = replica->marks[passed++].bytes;
    replica->mark_count -= passed;
    if (passed > 0 && replica->mark_count > 0)
        memmove(replica->marks, replica->marks + passed, (size_t)replica->mark_count * sizeof(*replica->marks));
}

void stele_replica__appended(struct stele_partition *partition, int64_t bytes)
{
    note_appended(&partition->replica, stele_log_end_offset(partition->log), bytes);
    stele_replica_watchers_wake(partition);
}

/* A set of one replica adds nothing to what is written here. */
static enum stele_durability durability_of(const struct stele_partition *partition, enum stele_ack_level level)
{
    bool is_alone = partition->replica.leader.isr.count == 1;
    return is_alone && level == STELE_ACK_REPLICATED ? STELE_DURABILITY_WRITTEN : (enum stele_durability)level;
}

/* While no controller is known, any silent node may be it. */
static bool is_controller_silent(struct stele_shard *shard)
{
    for (int i = 0; shard->nodes != NULL && i < shard->nodes->count; i++) {
        const struct stele_node_status *status = &shard->nodes->items[i].status;
        if (!status->is_active || !stele_reach_is_silent(status->link))
            continue;
        /* Not stele_shard_view, which could free the view that a caller uses. */
        const int32_t controller_id = shard->view != NULL ? shard->view->controller_id : STELE_NO_NODE;
        if (controller_id == STELE_NO_NODE || controller_id == status->node_id)
            return true;
    }
    return false;
}

/* Checks at the time of its response that an acks=1 write is not about to be lost with this leader. */
static void confirm_lead(struct stele_partition *partition, int64_t offset, struct stele_produce_outcome *outcome)
{
    enum { RECHECK_MS = 100 };
    struct stele_shard *shard = partition->shard;
    struct stele_replica *replica = &partition->replica;
    if (outcome->is_pending || outcome->err != STELE_OK || offset <= replica->leader.high_watermark)
        return;
    if (stele_write_hold_may_be_replaced(&replica->leader)) {
        *outcome = (struct stele_produce_outcome){.err = STELE_NOT_LEADER_OR_FOLLOWER, .level = STELE_ACK_NONE};
        return;
    }
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    const enum stele_lead_doubt doubt = stele_pause_watch_is_recent(shard, now_ms) ? STELE_LEAD_DOUBT_PAUSED
                                        : is_controller_silent(shard)              ? STELE_LEAD_DOUBT_CONTROLLER
                                                                                   : STELE_LEAD_DOUBT_NONE;
    outcome->is_pending = stele_write_hold_delays_ack(&replica->leader, offset, doubt);
    if (outcome->is_pending &&
        (!stele_timer_is_armed(&replica->timer) || replica->timer.deadline_ms > now_ms + RECHECK_MS))
        stele_shard_arm(shard, &replica->timer, now_ms + RECHECK_MS);
}

static void answer_acks(struct stele_partition *partition, struct stele_list *acks)
{
    struct stele_log *log = partition->log;
    while (!stele_list_is_empty(acks) && partition->names.are_synced) {
        struct stele_op *op = stele_op__at(acks->next);
        struct stele_produce_op *produce = STELE_CONTAINER_OF(op, struct stele_produce_op, op);
        struct stele_produce_outcome outcome = stele_leader_produce_outcome(&partition->replica.leader, &produce->wait);
        if (produce->acks == 1)
            confirm_lead(partition, produce->wait.required_offset, &outcome);
        if (outcome.is_pending || (outcome.err == STELE_OK && produce->acks != 0 &&
                                   stele_partition__await_flush(partition, produce->wait.required_offset)))
            return;
        stele_op__leave_acks(produce);
        if (stele_log_config(log)->flush_before_ack || produce->appended.wants_flush) {
            produce->op.stages.fsync_us = stele_env_mono_us(partition->shard->env) - produce->appended_us;
            STELE_METRIC_OBSERVE(partition->shard->env->metrics, request_fsync, produce->op.stages.fsync_us);
        }
        produce->log_start_offset = stele_partition__start_offset(partition);
        produce->durability = durability_of(partition, outcome.level);
        stele_op__finish(op, outcome.err);
    }
}

static void answer_waiters(struct stele_partition *partition)
{
    if (partition->state != STELE_PARTITION_OPEN)
        return;
    answer_acks(partition, &partition->waiters.acks);
    answer_acks(partition, &partition->waiters.written_acks);
    stele_partition__look_at_trims(partition);
    stele_partition__wake_reads(partition);
}

/* The index gets the beginning of the epoch also when nothing is appended in it; without memory it is tried again. */
static void begin_epoch(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    if (!replica->has_no_epoch_start)
        return;
    replica->has_no_epoch_start = stele_log_begin_epoch(partition->log, replica->leader.leader_epoch,
                                                        replica->leader.epoch_start_offset) != STELE_OK;
}

static void carry_out(struct stele_partition *partition, const struct stele_leader_update *update)
{
    struct stele_replica *replica = &partition->replica;
    struct stele_shard *shard = partition->shard;
    if (update->has_epoch_start)
        replica->has_no_epoch_start = !stele_mirror_part_copies(&partition->mirror);
    begin_epoch(partition);
    if (update->has_high_watermark) {
        stele_log_set_high_watermark(partition->log, update->high_watermark);
        shard->is_changed = true;
        count_visible(partition);
    }
    if (update->has_epoch_start || (update->has_high_watermark && partition->tier.lead.is_watched))
        stele_partition__wake_uploader(partition);
    if (update->deadline_ms == INT64_MAX)
        stele_timer_cancel(shard->wheel, &replica->timer);
    else
        stele_shard_arm(shard, &replica->timer, update->deadline_ms);
    if (partition->is_internal && (update->has_epoch_start || !replica->leader.is_leading))
        stele_shard_partition_changed(shard, &partition->key);
    stele_partition__check_handover(partition);
    if (update->wakes_waiters)
        answer_waiters(partition);
    else if (partition->state == STELE_PARTITION_OPEN)
        answer_acks(partition, &partition->waiters.written_acks);
    if (update->wakes_fetches && (update->has_epoch_start || !replica->leader.is_leading))
        stele_replica_watchers_wake(partition);
    else if (update->wakes_fetches)
        stele_replica_watchers_raise(partition);
}

/* Of changes that are committed, whatever told of it first: the answer to the wish or the metadata. */
static void count_isr(struct stele_partition *partition, const struct stele_leader_event *event, int32_t before)
{
    struct stele_metrics *metrics = partition->shard->env->metrics;
    int32_t now = partition->replica.leader.isr.count;
    if (now < before)
        STELE_METRIC_ADD(metrics, isr_shrinks, 1);
    else if (now > before)
        STELE_METRIC_ADD(metrics, isr_expands, 1);
    if (event->kind == STELE_LEADER_ISR_ANSWER && event->isr_answer.err != STELE_OK)
        STELE_METRIC_ADD(metrics, isr_failures, 1);
}

static void lead_step(struct stele_partition *partition, struct stele_leader_event *event,
                      struct stele_leader_update *out_update)
{
    struct stele_replica *replica = &partition->replica;
    int32_t epoch = replica->leader.is_leading ? replica->leader.leader_epoch : -1, isr = replica->leader.isr.count;
    const bool was_stranded = stele_leader_is_stranded(&replica->leader);
    event->now_ms = stele_env_mono_ms(partition->shard->env);
    event->log = stele_replica__view(partition);
    stele_leader_step(&replica->leader, event, out_update);
    if (partition->is_internal && was_stranded != stele_leader_is_stranded(&replica->leader))
        stele_shard_partition_changed(partition->shard, &partition->key);
    if (replica->leader.is_leading && replica->leader.leader_epoch == epoch)
        count_isr(partition, event, isr);
    enum stele_err err =
        out_update->has_isr_change ? stele_isr_wish_send(partition, &out_update->isr_change) : STELE_OK;
    carry_out(partition, out_update);
    if (stele_partition__missed_deletion(partition) >= 0)
        stele_partition__retain_soon(partition);
    if (err != STELE_OK) { /* as if it had been lost on the way */
        struct stele_leader_update update;
        struct stele_leader_event lost = {.kind = STELE_LEADER_ISR_ANSWER,
                                          .now_ms = event->now_ms,
                                          .log = stele_replica__view(partition),
                                          .isr_answer = {.change_id = out_update->isr_change.change_id, .err = err}};
        stele_leader_step(&replica->leader, &lost, &update);
        carry_out(partition, &update);
    }
}

static void lead_event(struct stele_partition *partition, enum stele_leader_event_kind kind)
{
    struct stele_leader_update update;
    struct stele_leader_event event = {.kind = kind};
    lead_step(partition, &event, &update);
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, replica.timer);
    if (stele_replica__leads(partition))
        lead_event(partition, STELE_LEADER_TICK);
}

void stele_replica__init_leading(struct stele_partition *partition)
{
    stele_list_init(&partition->replica.watchers);
    stele_timer_init(&partition->replica.timer, timer_fired);
    stele_partition__init_handover(partition);
}

void stele_replica__lead_look(struct stele_partition *partition)
{
    if (stele_replica__leads(partition))
        lead_event(partition, STELE_LEADER_LOG);
}

void stele_replica__lead_advance(struct stele_partition *partition)
{
    if (partition->state != STELE_PARTITION_OPEN)
        return;
    struct stele_log *log = partition->log;
    stele_replica__lead_look(partition);
    answer_waiters(partition);
    if (stele_log_config(log)->flush_before_ack && stele_log_recovery_point(log) < stele_log_end_offset(log))
        stele_partition__flush(partition);
}

void stele_replica__lead_configured(struct stele_partition *partition, struct stele_leader_settings settings)
{
    struct stele_leader_update update;
    struct stele_leader_event event = {.kind = STELE_LEADER_SETTINGS, .settings = settings};
    if (stele_replica__leads(partition))
        lead_step(partition, &event, &update);
    else
        partition->replica.leader.settings = settings;
}

static struct stele_node_status status_of(const struct stele_shard *shard, int32_t node_id)
{
    const struct stele_known_node *known = stele_nodes_find(shard->nodes, node_id);
    return known != NULL ? known->status : (struct stele_node_status){.node_id = node_id, .node_epoch = -1};
}

/* This replica may have missed a deletion that the controller saw in another log during the election. */
static void raise_start(struct stele_partition *partition, int64_t offset)
{
    if (offset <= stele_log_start_offset(partition->log) || offset > stele_log_end_offset(partition->log))
        return;
    stele_log_set_high_watermark(partition->log, offset);
    if (stele_log_set_start_offset(partition->log, offset) == STELE_OK)
        partition->shard->is_changed = true;
    stele_partition__check_log(partition);
}

void stele_replica__lead(struct stele_partition *partition, const struct stele_partition_state *state)
{
    struct stele_replica *replica = &partition->replica;
    struct stele_node_status statuses[STELE_REPLICAS_MAX];
    struct stele_leader_update update;
    raise_start(partition, state->start_offset);
    if (stele_partition__tier(partition)->is_tiered && replica->role != STELE_REPLICA_LEADER) {
        /* What is uploaded is committed. */
        const int64_t end_offset = stele_log_end_offset(partition->log);
        stele_log_set_high_watermark(partition->log,
                                     stele_min_i64(stele_partition__tier(partition)->end_offset, end_offset));
        raise_start(partition, stele_partition__tier(partition)->start_offset);
    }
    /* What it has and readers did not see yet will become visible at once, whatever it is. */
    if (replica->role != STELE_REPLICA_LEADER &&
        stele_log_high_watermark(partition->log) < stele_log_end_offset(partition->log))
        note_appended(replica, stele_log_end_offset(partition->log), stele_log_bytes(partition->log));
    replica->role = STELE_REPLICA_LEADER;
    replica->leader.node_epoch = partition->shard->node->node_epoch;
    for (int32_t i = 0; i < state->replicas.count; i++)
        statuses[i] = status_of(partition->shard, state->replicas.ids[i]);
    struct stele_leader_event event = {
        .kind = STELE_LEADER_LEAD, .state = state, .nodes = statuses, .node_count = state->replicas.count};
    lead_step(partition, &event, &update);
    if (stele_partition__tier(partition)->is_tiered && STELE_GUARD(1304))
        stele_shard_arm(partition->shard, &partition->remote.recall_timer, stele_env_mono_ms(partition->shard->env));
}

void stele_replica__lead_anew(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    if (replica->role != STELE_REPLICA_LEADER || replica->cut != STELE_CUT_NONE)
        return;
    struct stele_leader_settings settings = replica->leader.settings;
    stele_leader_init(&replica->leader, partition->shard->node->node_id, -1, &settings);
    replica->mark_count = 0;
    stele_replica__lead(partition, &replica->state);
}

void stele_replica__lead_restarted(struct stele_partition *partition)
{
    const struct stele_log_view log = stele_replica__view(partition);
    stele_leader_restart(&partition->replica.leader, &log, stele_env_mono_ms(partition->shard->env));
    partition->waiters.visible_bytes = partition->replica.appended_bytes;
    stele_replica_watchers_wake(partition);
}

void stele_replica__resign(struct stele_partition *partition)
{
    lead_event(partition, STELE_LEADER_RESIGN);
    partition->replica.role = STELE_REPLICA_NONE;
    stele_partition__resign_tier(partition);
    stele_partition__wake_uploader(partition);
    stele_timer_cancel(partition->shard->wheel, &partition->replica.timer);
    answer_waiters(partition);
}

static bool is_same_status(const struct stele_node_status *a, const struct stele_node_status *b)
{
    return a->rack == b->rack && a->node_epoch == b->node_epoch && a->is_active == b->is_active &&
           a->is_leaving == b->is_leaving && a->link == b->link && a->grace_ms == b->grace_ms &&
           a->standing == b->standing;
}

void stele_replica__lead_nodes_changed(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    struct stele_shard *shard = partition->shard;
    if (!stele_replica__leads(partition))
        return;
    replica->leader.node_epoch = shard->node->node_epoch;
    struct stele_node_status changed[STELE_REPLICAS_MAX];
    struct stele_leader_event event = {.kind = STELE_LEADER_NODES, .nodes = changed};
    for (int32_t i = 0; i < replica->leader.replicas.count; i++) {
        struct stele_node_status known = replica->leader.followers[i].status;
        struct stele_node_status now = status_of(shard, replica->leader.replicas.ids[i]);
        if (now.node_epoch < 0) { /* it is not registered any more */
            now = known;
            now.is_active = false;
        }
        if (!is_same_status(&known, &now))
            changed[event.node_count++] = now;
        /* An idle partition is not fetched by itself. */
        if (stele_reach_is_silent(now.link) && !stele_reach_is_silent(known.link) && STELE_GUARD(672))
            stele_replica_watchers_recall(partition, now.node_id);
        /* A process that registers again keeps its fetch session, but only a fetch in its new broker epoch counts. */
        const int64_t fetched_epoch = replica->leader.followers[i].node_epoch;
        if (now.is_active && !is_same_status(&known, &now) && fetched_epoch >= 0 && fetched_epoch < now.node_epoch &&
            STELE_GUARD(1515))
            stele_replica_watchers_recall(partition, now.node_id);
    }
    struct stele_leader_update update;
    if (event.node_count > 0)
        lead_step(partition, &event, &update);
}

void stele_replica__wish_answered(struct stele_partition *partition, const struct stele_isr_answer *answer)
{
    struct stele_leader_update update;
    struct stele_leader_event event = {.kind = STELE_LEADER_ISR_ANSWER, .isr_answer = *answer};
    if (stele_replica__leads(partition))
        lead_step(partition, &event, &update);
}

static bool is_at_first_batch(struct stele_partition *partition, int64_t offset)
{
    struct stele_log *log = partition->log;
    struct stele_read in = {.offset = stele_log_start_offset(log),
                            .bound = stele_log_end_offset(log),
                            .max_bytes = STELE_BATCH_HEADER_BYTES,
                            .min_one = true};
    struct stele_slice slice = {.file = NULL};
    uint8_t bytes[STELE_BATCH_HEADER_BYTES];
    struct stele_batch_header header;
    bool is_it = false;
    if (offset >= in.offset)
        return false;
    const enum stele_err err = stele_log_read(log, &in, &slice);
    stele_partition__check_log(partition);
    if (err != STELE_OK || slice.bytes < sizeof(bytes))
        return false;
    if (stele_file_read(stele_cached_file_send(slice.file)->file, bytes, sizeof(bytes), slice.pos) == STELE_OK &&
        stele_batch_header_read(bytes, sizeof(bytes), &header) == STELE_OK)
        is_it = header.base_offset == offset;
    stele_slice_release(&slice);
    return is_it;
}

/* The follower may have the only copy of what this leader lost. It keeps that range until it is restored or
 * deleted. Later records have diverged in any case, and without them its last epoch may be known here. A compacted log
 * keeps those too, because a truncation can make its follower discard all of it. */
static void spare_lost_epoch(const struct stele_partition *partition, const struct stele_fetch_line *line,
                             struct stele_fetch_answer *answer)
{
    if (!stele_epoch_end_is_known(&answer->diverging) ||
        !stele_replica__may_have_lost_epoch(partition, line->last_fetched_epoch, line->fetch_offset))
        return;
    const bool is_compacted =
        stele_log_config(partition->log)->cleanup_compact || stele_log_compaction(partition->log)->gaps_below > 0;
    if (line->fetch_offset > answer->diverging.end_offset && !is_compacted &&
        STELE_GUARD(GUARD_CUTS_AFTER_LOST_EPOCH)) {
        answer->diverging.epoch = line->last_fetched_epoch;
        return;
    }
    answer->err = STELE_DAMAGED_RANGE;
    answer->diverging = (struct stele_epoch_end){STELE_EPOCH_NONE, STELE_OFFSET_NONE};
}

/* A follower whose last epoch begins only after its log end offset has a corrupt epoch, and would refuse every batch.
 * The end of the epoch at its fetch offset makes it truncate. */
static struct stele_epoch_end epoch_end_for(const struct stele_partition *partition,
                                            const struct stele_fetch_line *line)
{
    const struct stele_log *log = partition->log;
    const struct stele_epoch_end end = stele_replica__epoch_end(partition, line->last_fetched_epoch);
    const int32_t next = stele_epoch_cache_epoch_at(stele_log_epochs(log), line->fetch_offset);
    const bool is_corrupt = next >= 0 && next < end.epoch && end.epoch == line->last_fetched_epoch &&
                            line->fetch_offset >= stele_log_compaction(log)->gaps_below &&
                            line->fetch_offset < stele_log_end_offset(log) && !stele_partition__has_hole(partition);
    return is_corrupt && STELE_GUARD(148) ? stele_replica__epoch_end(partition, next) : end;
}

struct stele_fetch_answer stele_replica__look(struct stele_partition *partition, int32_t node_id, int64_t node_epoch,
                                              const struct stele_fetch_line *line, bool *out_is_due)
{
    struct stele_leader_event event = {.kind = STELE_LEADER_FETCH,
                                       .now_ms = stele_env_mono_ms(partition->shard->env),
                                       .log = stele_replica__view(partition),
                                       .fetcher_id = node_id,
                                       .fetcher_epoch = node_epoch,
                                       .line = *line,
                                       .epoch_end = epoch_end_for(partition, line),
                                       .is_at_first_batch = is_at_first_batch(partition, line->fetch_offset)};
    struct stele_fetch_answer answer = stele_leader_look(&partition->replica.leader, &event);
    *out_is_due = stele_leader_wakes_fetch(&partition->replica.leader, &event);
    spare_lost_epoch(partition, line, &answer);
    return answer;
}

bool stele_replica__fetched(struct stele_partition *partition, int32_t node_id, int64_t node_epoch,
                            const struct stele_fetch_line *line)
{
    struct stele_leader_update update;
    struct stele_leader_event event = {.kind = STELE_LEADER_FETCH,
                                       .fetcher_id = node_id,
                                       .fetcher_epoch = node_epoch,
                                       .line = *line,
                                       .epoch_end = epoch_end_for(partition, line),
                                       .is_at_first_batch = is_at_first_batch(partition, line->fetch_offset)};
    lead_step(partition, &event, &update);
    if (line->is_disk_full)
        stele_partition__retain_soon(partition);
    return update.answer.err == STELE_OK && !stele_epoch_end_is_known(&update.answer.diverging);
}
