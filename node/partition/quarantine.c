#include "node/partition/quarantine.h"

#include "node/partition/isr_wish.h"
#include "node/partition/partition_integrity.h"
#include "replication/guard.h"

enum { GUARD_STAYS_INCOMPLETE_UNTIL_FENCED = 3472 };
enum { RETRY_MS = 500, CALL_TIMEOUT_MS = 2000 };

struct query {
    struct stele_partition *partition;
    struct stele_describe_log_partition asked;
};

static bool is_named_leader(const struct stele_partition *partition)
{
    return partition->replica.state.leader_id == partition->shard->node->node_id;
}

bool stele_quarantine_has_other_leader(const struct stele_partition *partition)
{
    return partition->replica.state.leader_id != STELE_NO_NODE && !is_named_leader(partition);
}

/* Within one leader epoch, a fetch from before the quarantine could bring the replica back into the ISR. */
static bool has_unfenced_fetches(const struct stele_partition *partition)
{
    return STELE_GUARD(38) && stele_quarantine_has_other_leader(partition) &&
           partition->replica.state.leader_epoch == partition->replica.leader_epoch;
}

static bool must_wait(const struct stele_partition *partition)
{
    return partition->quarantine.is_incomplete || has_unfenced_fetches(partition);
}

static bool may_set_aside(const struct stele_partition *partition)
{
    return partition->state == STELE_PARTITION_QUARANTINED && stele_partition__has_hole(partition) &&
           stele_quarantine_has_other_leader(partition) && !must_wait(partition) &&
           !stele_integrity_is_relied_on(partition);
}

/* Telling the controller of a hole. It keeps the replica only if no other one is in sync. */

static void report_home(struct stele_task *task)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(task, struct stele_partition, quarantine.report_task);
    partition->quarantine.is_reporting = false;
    stele_partition__job_done(partition);
}

static void report_arrived(struct stele_task *task)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(task, struct stele_partition, quarantine.report_task);
    struct stele_node_context *node = partition->shard->node;
    if (node->hooks.partition_damaged != NULL)
        node->hooks.partition_damaged(node->hooks.arg, partition);
    task->run = report_home;
    stele_shard_send(&node->shards[STELE_SHARD_CONTROL], partition->shard, task);
}

static void report_hole(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    if (partition->quarantine.is_reporting || !STELE_GUARD(142))
        return;
    partition->quarantine.is_reporting = true;
    stele_partition__job_begin(partition);
    partition->quarantine.report_task.run = report_arrived;
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &partition->quarantine.report_task);
}

/* Asking the leader. */

static int64_t committed_offset(const struct stele_partition *partition)
{
    return stele_max_i64(stele_log_high_watermark(partition->log), partition->open.expected.high_watermark);
}

/* NULL: the leader can replace this log. After an unclean election, what it lacks has been given up. */
static const char *why_not_covered(const struct stele_partition *partition, const struct stele_described_log *leader)
{
    const int32_t last_epoch = stele_epoch_cache_latest(stele_log_epochs(partition->log));
    if (leader->damaged_count > 0 && STELE_GUARD(141))
        return "the leader's log is damaged too, so nothing is moved; run `stele doctor` for the way out";
    if (leader->log_end_offset < committed_offset(partition) && partition->replica.state.unclean_epoch <= last_epoch)
        return "the leader lacks records that were committed here, so nothing is moved; run `stele doctor` for the way "
               "out";
    return NULL;
}

static int32_t epoch_at(const struct stele_described_log *leader, int64_t offset)
{
    size_t at = leader->epoch_count;
    while (at > 0 && leader->epochs[at - 1].start_offset > offset)
        at--;
    return at > 0 ? leader->epochs[at - 1].epoch : -1;
}

/* Whether the leader is known to have lost this replica's last committed record. It may have another in its place. */
static bool lacks_committed(const struct stele_partition *partition, const struct stele_described_log *leader)
{
    const struct stele_log *log = partition->log;
    const struct stele_log_extent *expected = &partition->open.expected;
    const int64_t last = committed_offset(partition) - 1;
    const bool is_readable =
        !partition->quarantine.distrusts_history && last < stele_log_end_offset(log) &&
        last >= stele_max_i64(stele_log_start_offset(log), stele_log_compaction(log)->gaps_below) &&
        stele_log_damage_end(log, last) <= 0;
    const int32_t epoch = is_readable ? stele_epoch_cache_epoch_at(stele_log_epochs(log), last) : -1;
    return leader->log_end_offset < committed_offset(partition) || (epoch >= 0 && epoch_at(leader, last) > epoch) ||
           (expected->epoch >= 0 && expected->gaps_below < expected->high_watermark &&
            epoch_at(leader, expected->high_watermark - 1) > expected->epoch);
}

/* The leader learns of an ISR change later than the controller. Until then it counts this replica's last fetch. */
static bool is_counted(const struct stele_partition *partition, const struct stele_described_log *leader)
{
    for (size_t i = 0; i < leader->replica_count; i++) {
        if (leader->replicas[i].node_id == partition->shard->node->node_id)
            return leader->replicas[i].is_in_sync && STELE_GUARD(147);
    }
    return false;
}

static void warn(struct stele_partition *partition, const char *why)
{
    const int64_t offset = stele_log_damage_offset(partition->log);
    if (!partition->quarantine.has_warned)
        stele_trace(partition->shard->env, STELE_TRACE_REPLICA_UNREPAIRED, partition->name, why, offset,
                    stele_max_i64(stele_log_damage_end(partition->log, offset) - 1, offset), 0);
    partition->quarantine.has_warned = true;
}

static void leader_responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_partition *partition = ((struct query *)stele_routed_call_data(call))->partition;
    const struct stele_partition_state *state = &partition->replica.state;
    if (answer == NULL || answer->response->body.describe_log.log_count != 1 || !may_set_aside(partition))
        return;
    const struct stele_described_log *leader = answer->response->body.describe_log.logs;
    if (leader->err != STELE_OK || leader->leader_epoch != state->leader_epoch || leader->epoch_start_offset < 0 ||
        is_counted(partition, leader))
        return;
    const char *why = why_not_covered(partition, leader);
    if (why != NULL) {
        warn(partition, why);
        return;
    }
    partition->quarantine.covered_epoch = state->leader_epoch;
    partition->quarantine.does_leader_lack = lacks_committed(partition, leader);
    stele_partition__raise(partition, STELE_EVENT_DUE);
}

static void ask_leader(struct stele_partition *partition)
{
    if (partition->quarantine.calls.count > 0)
        return;
    struct stele_routed_call *call =
        stele_routed_call_new(partition->shard, STELE_MEM_REPLICATION, sizeof(struct query));
    if (call == NULL)
        return;
    struct query *query = stele_routed_call_data(call);
    *query = (struct query){partition, {.topic_id = partition->key.topic_id, .partition = partition->key.number}};
    call->request.header.api = STELE_API_DESCRIBE_LOG;
    call->request.body.describe_log =
        (struct stele_describe_log_request){.partitions = &query->asked, .partition_count = 1, .with_epochs = true};
    call->target.node_id = partition->replica.state.leader_id;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = CALL_TIMEOUT_MS;
    call->done = leader_responded;
    stele_routed_call_send(call, &partition->quarantine.calls);
}

/* The rule. */

void stele_quarantine_stop(struct stele_partition *partition)
{
    struct stele_quarantine *quarantine = &partition->quarantine;
    stele_timer_cancel(partition->shard->wheel, &quarantine->timer);
    stele_routed_calls_cancel(&quarantine->calls);
}

enum stele_quarantine_exit stele_quarantine_leave(struct stele_partition *partition, struct stele_set_aside *out_plan)
{
    struct stele_quarantine *quarantine = &partition->quarantine;
    if (partition->shard->is_stopping || must_wait(partition))
        return STELE_QUARANTINE_STAYS;
    if (partition->log == NULL)
        return STELE_QUARANTINE_REOPENS;
    if (!stele_partition__has_hole(partition) || is_named_leader(partition) || !STELE_GUARD(140)) {
        quarantine->distrusts_history = quarantine->has_warned = false;
        return STELE_QUARANTINE_SERVES;
    }
    if (!may_set_aside(partition) || quarantine->covered_epoch != partition->replica.state.leader_epoch)
        return STELE_QUARANTINE_STAYS;
    quarantine->covered_epoch = -1;
    quarantine->has_warned = false;
    *out_plan = stele_set_aside_plan(partition->log, quarantine->distrusts_history);
    out_plan->committed_offset = quarantine->does_leader_lack ? INT64_MAX : committed_offset(partition);
    out_plan->end_offset = stele_max_i64(out_plan->end_offset, partition->open.expected.end_offset);
    stele_trace(partition->shard->env, STELE_TRACE_REPLICA_SET_ASIDE, partition->name, NULL, out_plan->offset,
                out_plan->end_offset - 1, partition->replica.state.leader_id);
    return STELE_QUARANTINE_SETS_ASIDE;
}

static bool needs_attention(const struct stele_partition *partition)
{
    return !partition->shard->is_stopping &&
           (partition->state == STELE_PARTITION_QUARANTINED ||
            (partition->state == STELE_PARTITION_OPEN && stele_partition__has_hole(partition)));
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, quarantine.timer);
    struct stele_shard *shard = partition->shard;
    if (!needs_attention(partition))
        return;
    stele_shard_arm(shard, timer, stele_env_mono_ms(shard->env) + RETRY_MS);
    if (partition->state == STELE_PARTITION_QUARANTINED && must_wait(partition))
        stele_replica_report_send(partition, STELE_REPORT_INCOMPLETE);
    else if (may_set_aside(partition))
        ask_leader(partition);
    else if (stele_partition__has_hole(partition) && stele_integrity_is_relied_on(partition) &&
             (partition->state == STELE_PARTITION_QUARANTINED || partition->replica.state.replicas.count > 1))
        report_hole(partition);
    stele_partition_recheck(partition);
}

/* A refetch that has ended still counts as damage until the replica is back in the ISR. */
static void update_is_damaged(struct stele_partition *partition)
{
    const bool is_in_sync = stele_node_set_has(&partition->replica.state.isr, partition->shard->node->node_id);
    partition->quarantine.is_damaged =
        partition->state == STELE_PARTITION_QUARANTINED || stele_partition__has_hole(partition) ||
        stele_partition__is_refetching(partition) || (partition->quarantine.is_damaged && !is_in_sync);
}

void stele_quarantine_look(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    struct stele_quarantine *quarantine = &partition->quarantine;
    if (partition->state != STELE_PARTITION_OPEN && partition->state != STELE_PARTITION_QUARANTINED)
        return;
    update_is_damaged(partition);
    const bool may_rejoin = has_unfenced_fetches(partition) && STELE_GUARD(GUARD_STAYS_INCOMPLETE_UNTIL_FENCED);
    quarantine->is_incomplete = quarantine->is_incomplete && (stele_integrity_is_relied_on(partition) || may_rejoin);
    if (partition->state == STELE_PARTITION_OPEN && stele_partition__has_hole(partition) &&
        !is_named_leader(partition) && !stele_partition__is_held(partition) && STELE_GUARD(140)) {
        partition->open.written_end = stele_log_end_offset(partition->log);
        stele_partition__set_state(partition, STELE_PARTITION_QUARANTINED);
        stele_integrity_log_hole(partition);
    }
    if (needs_attention(partition))
        stele_shard_arm(shard, &quarantine->timer, stele_env_mono_ms(shard->env));
}

void stele_quarantine_init(struct stele_partition *partition)
{
    partition->quarantine.covered_epoch = -1;
    stele_timer_init(&partition->quarantine.timer, timer_fired);
}
