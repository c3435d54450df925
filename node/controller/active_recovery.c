#include "node/controller/active_recovery.h"

#include "node/controller/active_partitions.h"
#include "node/core/context.h"
#include "replication/forced_election.h"
#include "replication/guard.h"
#include "storage/files/checkpoint.h"

#include <stdio.h>
#include <string.h>

enum { BATCH_MAX = 2048, BACKOFF_FIRST_MS = 5, BACKOFF_MAX_MS = 1000, ARENA_BYTES_MAX = 256 << 20 };

static int64_t now_ms(const struct stele_active *active)
{
    return stele_env_mono_ms(active->shard->env);
}

/* One election. */

struct election {
    struct stele_active_turn *turn;
    const struct stele_asked_partition *asked;
    const struct stele_partition_state *state;
    const struct stele_tier_record *tier; /* NULL: none */
    struct stele_partition_view view;
    struct stele_replica_log logs[STELE_REPLICAS_MAX];
    int32_t count;
    bool flushes;        /* the topic has flush.before.ack */
    bool is_one_pending; /* a node that serves or is starting has not responded */
    bool is_one_leaving; /* a node in controlled shutdown has not responded */
};

/* A response counts if the replica had stopped fetching, and its node has not restarted since. */
static void collect_logs(struct election *election, bool skips_unfit)
{
    const struct stele_active *active = election->turn->active;
    const struct stele_asked_partition *asked = election->asked;
    election->count = 0;
    for (int32_t i = 0; i < asked->nodes.count; i++) {
        const struct stele_asked_log *response = &asked->logs[i];
        const struct stele_node_registration *node = stele_registry_find(&active->registry, asked->nodes.ids[i]);
        if (node == NULL || stele_node_set_has(&election->state->offline, node->node_id))
            continue;
        if (skips_unfit &&
            !stele_fitness_is_electable(stele_registry_fitness(&active->registry, node->node_id, &asked->nodes)))
            continue;
        if (response->is_there && response->node_epoch == node->node_epoch &&
            response->leader_epoch == election->state->leader_epoch &&
            stele_partition_view_accepts(&election->view, node->node_id)) {
            election->logs[election->count++] = response->log;
        } else if (!node->is_fenced || stele_registry_is_heard(&active->registry, node->node_id, now_ms(active))) {
            election->is_one_leaving |= node->is_shutting_down;
            election->is_one_pending |= !node->is_shutting_down;
        }
    }
}

static int32_t first_available(const struct stele_node_set *set, const struct stele_partition_view *view)
{
    for (int32_t i = 0; i < set->count; i++) {
        if (stele_partition_view_accepts(view, set->ids[i]))
            return set->ids[i];
    }
    return STELE_NO_NODE;
}

static enum stele_err choose(const struct election *election, enum stele_consent consent, bool is_overdue,
                             struct stele_partition_change *out_change)
{
    struct stele_node_set silent = election->state->elr;
    for (int32_t i = 0; i < election->count; i++)
        stele_node_set_remove(&silent, election->logs[i].node_id);
    const int32_t eligible = first_available(&silent, &election->view);
    struct stele_log_choice choice = {.log = NULL};
    if (election->count > 0)
        choice = stele_log_choose(election->state, election->logs, election->count, consent);
    if (choice.is_clean || eligible != STELE_NO_NODE) {
        if (election->is_one_pending && !is_overdue)
            return STELE_REQUEST_TIMED_OUT;
        /* An ELR member that heartbeats may lead even if the controller cannot connect to it. */
        *out_change =
            (struct stele_partition_change){.mode = STELE_ELECT_COMPARED,
                                            .unclean_leader_id = choice.is_clean ? choice.log->node_id : eligible,
                                            .start_offset = choice.is_clean ? choice.start_offset : 0,
                                            .is_unsynced = choice.is_clean && election->flushes && !choice.is_synced};
        return STELE_OK;
    }
    if (choice.log == NULL || choice.needs_operator)
        return STELE_ELIGIBLE_LEADERS_NOT_AVAILABLE;
    if (election->is_one_pending || election->is_one_leaving)
        return STELE_REQUEST_TIMED_OUT;
    *out_change = (struct stele_partition_change){
        .mode = STELE_ELECT_UNCLEAN, .unclean_leader_id = choice.log->node_id, .start_offset = choice.start_offset};
    return STELE_OK;
}

static const char *describe_loss(struct stele_arena *arena, const struct stele_lost_range *lost)
{
    char text[320] = "nothing is known to be lost";
    int at = (int)strlen(text);
    if (lost->from_offset < lost->to_offset)
        at = snprintf(
            text, sizeof(text), "records from offset %lld up to %lld are lost; those below %lld were committed",
            (long long)lost->from_offset, (long long)lost->to_offset - 1, (long long)lost->committed_to_offset);
    for (int32_t i = 0; i < lost->not_asked.count && at < (int)sizeof(text); i++)
        at += snprintf(text + at, sizeof(text) - (size_t)at, "%s%d",
                       i == 0 ? "; more may be lost on the nodes that did not respond: " : ", ",
                       (int)lost->not_asked.ids[i]);
    const char *kept = stele_arena_string(arena, text, strlen(text));
    return kept != NULL ? kept : "";
}

static enum stele_err record_loss(const struct election *election, struct stele_arena *arena,
                                  struct stele_elect_leaders_result *result)
{
    struct stele_lost_range lost;
    stele_forced_loss(election->state, election->logs, election->count, result->leader_id, &lost);
    if (election->tier != NULL && election->tier->is_tiered) /* the leader continues after what was uploaded */
        lost.from_offset = stele_max_i64(lost.from_offset, election->tier->end_offset);
    result->message = describe_loss(arena, &lost);
    if (lost.from_offset >= lost.to_offset)
        return STELE_OK;
    result->lost_first_offset = lost.from_offset;
    result->lost_end_offset = lost.to_offset;
    const struct stele_metadata_record record = {.kind = STELE_METADATA_LOST_RANGE,
                                                 .u.lost_range = {.topic_id = election->asked->topic_id,
                                                                  .partition = election->asked->number,
                                                                  .leader_epoch = result->leader_epoch,
                                                                  .first_offset = lost.from_offset,
                                                                  .end_offset = lost.to_offset}};
    return stele_active_add(election->turn, &record);
}

enum stele_err stele_active_elect_best_log(struct stele_active_turn *turn, const struct stele_asked_partition *asked,
                                           enum stele_consent consent, struct stele_arena *arena,
                                           struct stele_elect_leaders_result *result)
{
    const struct stele_active *active = turn->active;
    const struct stele_image_topic *topic = stele_image_topic_of(&active->mlog->image, &asked->topic_id);
    const struct stele_image_partition *partition = stele_image_partition_of(topic, asked->number);
    if (partition == NULL)
        return STELE_UNKNOWN_TOPIC_OR_PARTITION;
    if (partition->state.leader_id != STELE_NO_NODE)
        return STELE_ELECTION_NOT_NEEDED;
    if (partition->state.partition_epoch != asked->partition_epoch)
        return STELE_REQUEST_TIMED_OUT;
    struct election election = {.turn = turn,
                                .asked = asked,
                                .state = &partition->state,
                                .tier = partition->tier,
                                .flushes = stele_active_flushes(active, topic)};
    struct stele_partition_change change;
    struct stele_partition_outcome outcome;
    stele_active_view(active, topic, election.state, NULL, NULL, &election.view);
    /* An unfit node is neither awaited nor elected if the others have every committed record. */
    collect_logs(&election, true);
    if (election.count == 0 || !stele_log_choose(election.state, election.logs, election.count, consent).is_clean)
        collect_logs(&election, false);
    const bool is_overdue = partition->election_due_ms != 0 && now_ms(active) >= partition->election_due_ms;
    enum stele_err err = choose(&election, consent, is_overdue, &change);
    if (err != STELE_OK)
        return err;
    err = stele_active_change(turn, topic, asked->number, &change, NULL, &outcome);
    if (err != STELE_OK)
        return err;
    result->leader_id = outcome.next.leader_id;
    result->leader_epoch = outcome.next.leader_epoch;
    return (outcome.changed & STELE_CHANGED_UNCLEAN) != 0 ? record_loss(&election, arena, result) : STELE_OK;
}

/* Batches. */

static bool allows_unclean(const struct stele_active *active, const struct stele_image_topic *topic)
{
    static const char name[] = "unclean.leader.election.enable";
    const struct stele_image_change *own = topic != NULL ? stele_image_setting(&topic->settings, name) : NULL;
    if (own == NULL || own->value == NULL)
        return stele_settings_bool(active->node->settings, name);
    return strcmp(own->value, "true") == 0;
}

static void schedule(struct stele_active_recovery *recovery, int64_t delay_ms)
{
    const struct stele_active *active = recovery->active;
    if (active->is_active && !recovery->is_stopped && active->mlog->image.tally.leaderless > 0)
        stele_shard_arm(active->shard, &recovery->timer, now_ms(active) + delay_ms);
}

static void end_batch(struct stele_active_recovery *recovery)
{
    stele_arena_deinit(&recovery->arena);
    recovery->is_busy = false;
    schedule(recovery, recovery->next_position > 0 ? 0 : recovery->backoff_ms);
    if (recovery->next_position == 0)
        recovery->backoff_ms = stele_min_i64(2 * recovery->backoff_ms, BACKOFF_MAX_MS);
}

static void turn_begin(struct stele_active_turn *turn)
{
    struct stele_active_recovery *recovery = STELE_CONTAINER_OF(turn, struct stele_active_recovery, turn);
    for (size_t i = 0; i < recovery->inquiry.count; i++) {
        const struct stele_asked_partition *asked = &recovery->inquiry.partitions[i];
        const struct stele_image_topic *topic = stele_image_topic_of(&turn->active->mlog->image, &asked->topic_id);
        const enum stele_consent consent =
            allows_unclean(turn->active, topic) ? STELE_CONSENT_SETTING : STELE_CONSENT_NONE;
        if (stele_active_elect_best_log(turn, asked, consent, &recovery->arena, &recovery->results[i]) ==
            STELE_NO_MEMORY) {
            stele_active_end(turn);
            end_batch(recovery);
            return;
        }
    }
    stele_active_write(turn);
}

static void turn_done(struct stele_active_turn *turn, enum stele_err err)
{
    struct stele_active_recovery *recovery = STELE_CONTAINER_OF(turn, struct stele_active_recovery, turn);
    const struct stele_active *active = recovery->active;
    for (size_t i = 0; i < recovery->inquiry.count && err == STELE_OK; i++) {
        const struct stele_asked_partition *asked = &recovery->inquiry.partitions[i];
        const struct stele_elect_leaders_result *result = &recovery->results[i];
        const struct stele_image_topic *topic = stele_image_topic_of(&active->mlog->image, &asked->topic_id);
        char name[STELE_TOPIC_NAME_MAX + 16];
        if (result->message == NULL || topic == NULL)
            continue; /* no unclean election */
        (void)snprintf(name, sizeof(name), "%s-%d", topic->name, (int)asked->number);
        stele_trace(active->shard->env, STELE_TRACE_LEADER_RECOVERED, name, result->message, result->leader_id,
                    result->leader_epoch, 0);
    }
    end_batch(recovery);
}

static void responded(struct stele_log_inquiry *inquiry)
{
    struct stele_active_recovery *recovery = STELE_CONTAINER_OF(inquiry, struct stele_active_recovery, inquiry);
    stele_active_take(recovery->active, &recovery->turn);
}

/* Whether enough replicas are back that requesting their logs can lead to an election. */
static bool is_recoverable(const struct stele_active *active, const struct stele_image_topic *topic,
                           const struct stele_partition_state *state)
{
    struct stele_partition_view view;
    if (!STELE_GUARD(34))
        return true;
    stele_active_view(active, topic, state, NULL, NULL, &view);
    if (allows_unclean(active, topic))
        return first_available(&state->replicas, &view) != STELE_NO_NODE;
    if (state->elr.count > 0)
        return first_available(&state->elr, &view) != STELE_NO_NODE;
    for (int32_t i = 0; i < state->last_known_elr.count; i++) {
        if (!stele_partition_view_accepts(&view, state->last_known_elr.ids[i]))
            return false;
    }
    return state->last_known_elr.count > 0;
}

static void add_if_recoverable(struct stele_active_recovery *recovery, const struct stele_image_topic *topic,
                               int32_t number)
{
    const struct stele_active *active = recovery->active;
    struct stele_image_partition *partition = stele_image_partition_of(topic, number);
    if (partition == NULL || partition->state.leader_id != STELE_NO_NODE)
        return;
    if (!is_recoverable(active, topic, &partition->state)) {
        partition->election_due_ms = 0;
        return;
    }
    if (partition->election_due_ms == 0)
        partition->election_due_ms = now_ms(active) + active->registry.settings.session_ms;
    stele_log_inquiry_add(&recovery->inquiry, &topic->topic_id, number, &partition->state);
}

static void fill_batch(struct stele_active_recovery *recovery, int64_t from)
{
    int64_t position = 0;
    for (const struct stele_image_topic *topic = recovery->active->mlog->image.by_name; topic != NULL;
         topic = topic->by_name.next) {
        for (int32_t number = 0; number < topic->partition_count; number++, position++) {
            if (recovery->inquiry.count == BATCH_MAX) {
                recovery->next_position = position;
                return;
            }
            if (position >= from)
                add_if_recoverable(recovery, topic, number);
        }
    }
}

static void begin_batch(struct stele_timer *timer)
{
    struct stele_active_recovery *recovery = STELE_CONTAINER_OF(timer, struct stele_active_recovery, timer);
    struct stele_active *active = recovery->active;
    const size_t capacity = (size_t)stele_min_i64(active->mlog->image.tally.leaderless, BATCH_MAX);
    const int64_t from = recovery->next_position;
    recovery->next_position = 0;
    if (!recovery->active->is_active || capacity == 0)
        return;
    recovery->is_busy = true;
    stele_arena_init(&recovery->arena, active->shard->env->mem, STELE_MEM_METADATA, ARENA_BYTES_MAX);
    recovery->inquiry = (struct stele_log_inquiry){.active = active, .arena = &recovery->arena, .done = responded};
    recovery->inquiry.partitions = stele_arena_array(&recovery->arena, capacity, sizeof(struct stele_asked_partition));
    recovery->results = stele_arena_array(&recovery->arena, capacity, sizeof(*recovery->results));
    if (recovery->inquiry.partitions != NULL && recovery->results != NULL)
        fill_batch(recovery, from);
    if (recovery->inquiry.count > 0)
        stele_log_inquiry_begin(&recovery->inquiry);
    else
        end_batch(recovery);
}

void stele_active_recovery_look(struct stele_active_recovery *recovery)
{
    recovery->backoff_ms = BACKOFF_FIRST_MS;
    if (!recovery->is_busy)
        schedule(recovery, 0);
}

void stele_active_recovery_init(struct stele_active_recovery *recovery, struct stele_active *active)
{
    *recovery = (struct stele_active_recovery){.active = active, .turn = {.begin = turn_begin, .done = turn_done}};
    stele_timer_init(&recovery->timer, begin_batch);
}

void stele_active_recovery_stop(struct stele_active_recovery *recovery)
{
    recovery->is_stopped = true;
    stele_timer_cancel(recovery->active->shard->wheel, &recovery->timer);
    stele_log_inquiry_drop(&recovery->inquiry);
    stele_active_drop(&recovery->turn);
}

void stele_active_recovery_deinit(struct stele_active_recovery *recovery)
{
    stele_active_recovery_stop(recovery);
    if (recovery->is_busy)
        stele_arena_deinit(&recovery->arena);
}
