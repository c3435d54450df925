/* Following: answers of the leader are appended, the log is cut where it says. Invariants: partition_replica.h. */
#include "base/check.h"
#include "base/guard.h"
#include "node/core/context.h"
#include "node/partition/isr_wish.h"
#include "node/partition/partition_integrity.h"
#include "node/partition/partition_struct.h"
#include "node/partition/producer_budget.h"
#include "node/partition/replica_fetcher.h"
#include "storage/log/log_compaction.h"

#include <string.h>

enum {
    RETRY_MS = 50,
    START_SYNC_RETRY_MS = 500,
    READERS_MS = 30000 /* consumers that do not come again in this time are gone */
};

static struct stele_partition *partition_of(struct stele_replica *replica)
{
    return STELE_CONTAINER_OF(replica, struct stele_partition, replica);
}

static void retry_later(struct stele_partition *partition, int64_t after_ms)
{
    struct stele_shard *shard = partition->shard;
    stele_shard_arm(shard, &partition->replica.fetch_timer, stele_env_mono_ms(shard->env) + after_ms);
}

static void ask(struct stele_partition *partition, int64_t deadline_ms);

static void start_synced(struct stele_partition *partition, enum stele_err err)
{
    struct stele_start_sync *sync = &partition->replica.start_sync;
    (void)err; /* the round may have failed for another log directory */
    if (sync->ask.dir_err == STELE_OK)
        sync->synced_offset = sync->pending_offset;
    else
        sync->retry_ms = stele_env_mono_ms(partition->shard->env) + START_SYNC_RETRY_MS;
    ask(partition, INT64_MIN);
}

/* The leader acknowledges a deletion when the followers report it, which they do once it is on disk. */
static void sync_start(struct stele_partition *partition)
{
    struct stele_start_sync *sync = &partition->replica.start_sync;
    struct stele_shard *shard = partition->shard;
    const int64_t start_offset = stele_log_start_offset(partition->log);
    sync->synced_offset = stele_min_i64(sync->synced_offset, start_offset); /* the start may have fallen */
    sync->pending_offset = stele_min_i64(sync->pending_offset, start_offset);
    if (sync->ask.partition != NULL || shard->is_stopping ||
        start_offset <= stele_max_i64(sync->synced_offset, stele_log_first_base(partition->log)))
        return;
    if (sync->retry_ms <= stele_env_mono_ms(shard->env)) {
        sync->pending_offset = start_offset;
        stele_checkpoint_ask(&sync->ask, partition, start_synced);
    } else if (!stele_timer_is_armed(&partition->replica.fetch_timer)) {
        stele_shard_arm(shard, &partition->replica.fetch_timer, sync->retry_ms);
    }
}

/* Asks when the machine wants to. */
static void ask(struct stele_partition *partition, int64_t deadline_ms)
{
    struct stele_replica *replica = &partition->replica;
    if (!stele_replica__follows(partition) || replica->follower.state != STELE_FOLLOWER_FETCHING)
        return;
    sync_start(partition);
    if (!stele_replica_fetcher_join(partition, replica->follower.leader_id))
        retry_later(partition, RETRY_MS);
    else if (deadline_ms == INT64_MIN)
        stele_replica_fetcher_touch(partition);
    else if (deadline_ms != INT64_MAX)
        stele_shard_arm(partition->shard, &replica->fetch_timer, deadline_ms);
}

static void go_on(struct stele_partition *partition);
static enum stele_err append(struct stele_partition *partition, uint8_t *bytes, size_t count,
                             const struct stele_follower_update *update);
static void raise(struct stele_partition *partition, const struct stele_follower_update *update);
static bool carry_out(struct stele_partition *partition, const struct stele_follower_update *update);

static void fetch_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = partition_of(STELE_CONTAINER_OF(timer, struct stele_replica, fetch_timer));
    if (partition->replica.cut != STELE_CUT_NONE)
        go_on(partition);
    else
        ask(partition, INT64_MIN);
}

void stele_replica__init_following(struct stele_partition *partition)
{
    stele_timer_init(&partition->replica.fetch_timer, fetch_fired);
}

static void step(struct stele_partition *partition, struct stele_follower_event *event,
                 struct stele_follower_update *out_update)
{
    event->now_ms = stele_env_mono_ms(partition->shard->env);
    event->log = stele_replica__view(partition);
    stele_follower_step(&partition->replica.follower, event, out_update);
}

/* Cuts. */

static void drop_behind_cut(struct stele_partition *partition)
{
    stele_mem_free(partition->shard->env->mem, partition->replica.behind_cut);
    partition->replica.behind_cut = NULL;
}

/* Keeps the batches of an answer, below the first of which the log is to begin. Asked for again they would not come:
 * the leader's log starts inside that batch, and it gives nobody what is below its start. */
static bool keep_behind_cut(struct stele_partition *partition, const struct stele_follower_update *update,
                            const uint8_t *bytes, size_t count)
{
    struct stele_replica *replica = &partition->replica;
    drop_behind_cut(partition);
    replica->behind_cut = stele_mem_alloc(partition->shard->env->mem, STELE_MEM_REQUEST, count);
    if (replica->behind_cut == NULL)
        return false;
    memcpy(replica->behind_cut, bytes, count);
    replica->behind_cut_bytes = count;
    replica->behind_update = *update;
    return true;
}

/* No state was taken since the answer came: it is of the leader that is followed. */
static enum stele_err take_behind_cut(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    enum stele_err err = STELE_OK;
    if (replica->behind_cut != NULL && replica->role == STELE_REPLICA_FOLLOWER &&
        !stele_partition__is_held(partition)) {
        err = append(partition, replica->behind_cut, replica->behind_cut_bytes, &replica->behind_update);
        partition->shard->is_changed = true;
        if (err == STELE_OK)
            raise(partition, &replica->behind_update);
        stele_partition__check_log(partition);
        if (replica->behind_update.wants_sync)
            stele_partition__flush(partition);
        stele_partition__arm_flush(partition);
    }
    drop_behind_cut(partition);
    return err;
}

/* False: what is left of the log must go too. */
static bool keeps_rest(struct stele_partition *partition)
{
    struct stele_follower_update update;
    if (!stele_replica__follows(partition))
        return true;
    step(partition, &(struct stele_follower_event){.kind = STELE_FOLLOWER_TRUNCATED}, &update);
    return carry_out(partition, &update);
}

static void cut_ended(struct stele_partition *partition, enum stele_err cut_err)
{
    struct stele_replica *replica = &partition->replica;
    replica->is_cutting = false;
    if (partition->state != STELE_PARTITION_OPEN) {
        replica->cut = STELE_CUT_NONE;
        drop_behind_cut(partition);
    } else if (cut_err != STELE_OK) {
        retry_later(partition, RETRY_MS);
    } else if (replica->cut == STELE_CUT_RESTART && replica->behind_cut != NULL && replica->behind_update.has_marks) {
        replica->mark_count = 0;
        stele_replica__await_marks(partition, &replica->behind_update.marks);
    } else {
        const enum stele_replica_cut cut = replica->cut;
        if (cut != STELE_CUT_MARKS)
            replica->mark_count = 0;
        replica->cut = STELE_CUT_NONE;
        if (cut == STELE_CUT_TRUNCATE && !keeps_rest(partition))
            return;
        enum stele_err err = take_behind_cut(partition);
        if (err == STELE_OK)
            ask(partition, INT64_MIN);
        else if (partition->state == STELE_PARTITION_OPEN)
            retry_later(partition, RETRY_MS);
    }
}

static void cut_done(struct stele_op *op)
{
    cut_ended(op->partition, op->err);
}

static void go_on(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    if (replica->cut == STELE_CUT_NONE || replica->is_cutting || partition->state != STELE_PARTITION_OPEN ||
        partition->shard->is_stopping)
        return;
    replica->is_cutting = true;
    if (replica->cut == STELE_CUT_MARKS) {
        stele_replica__store_marks(partition, cut_ended);
        return;
    }
    replica->truncate = (struct stele_truncate_op){
        .op = {.home = partition->shard,
               .shard = partition->shard,
               .partition = partition,
               .topic_id = partition->key.topic_id,
               .number = partition->key.number,
               .run = stele_partition_truncate,
               .done = cut_done},
        .offset = replica->cut_offset,
        .is_restart = replica->cut == STELE_CUT_RESTART,
        .kept_start = replica->behind_cut == NULL ? 0 : stele_log_start_offset(partition->log)};
    stele_partition_truncate(&replica->truncate.op);
}

void stele_replica__begin_cut(struct stele_partition *partition, enum stele_replica_cut cut, int64_t offset)
{
    struct stele_replica *replica = &partition->replica;
    if (cut == STELE_CUT_TRUNCATE && offset >= stele_log_end_offset(partition->log)) {
        enum stele_err err = stele_log_truncate(partition->log, offset); /* the index alone */
        STELE_ASSERT(err == STELE_OK);
        ask(partition, INT64_MIN);
        return;
    }
    replica->is_agreed = false;
    replica->cut = cut;
    replica->cut_offset = offset;
    go_on(partition);
}

void stele_replica__await_marks(struct stele_partition *partition, const struct stele_compaction_marks *marks)
{
    partition->replica.cut = STELE_CUT_MARKS;
    partition->replica.marks_to_store = *marks;
    go_on(partition);
}

/* Records. */

/* The batches that may be taken, and their bytes. One that fails its checksum, or does not follow, ends it: the leader
 * is to look at what it has there.
 *
 * No checksum covers a base offset, so one that has grown looks like a gap. Only the next batch tells, by overlapping
 * it. A batch after a gap therefore waits for the next response if it is the last of several, and is refused if the
 * next one overlaps it. */
static size_t take_batches(struct stele_partition *partition, const struct stele_follower_ticket *ticket,
                           const struct stele_replica_answer *answer, struct stele_fetched_records *records)
{
    struct stele_log_view view = stele_replica__view(partition);
    struct stele_fetched_records before_gap = *records;
    size_t at = 0, gap_at = SIZE_MAX; /* of the last batch taken, if it follows a gap */
    bool is_bad = false, is_overlapped = false;
    while (answer->count - at >= STELE_BATCH_HEADER_BYTES) {
        struct stele_batch_header header;
        int64_t bytes = stele_batch_size(answer->bytes + at);
        if (bytes >= STELE_BATCH_HEADER_BYTES && (uint64_t)bytes > answer->count - at)
            break; /* the last one may be cut off */
        is_bad = bytes < STELE_BATCH_HEADER_BYTES ||
                 stele_batch_check(answer->bytes + at, (size_t)bytes, &header) != STELE_OK;
        if (is_bad) {
            records->is_cut = true;
            break;
        }
        struct stele_fetched_batch batch = {.base_offset = header.base_offset,
                                            .end_offset = stele_batch_last_offset(&header) + 1,
                                            .epoch = header.partition_leader_epoch};
        const struct stele_fetched_records before = *records;
        is_bad = !stele_follower_takes(ticket, &view, &batch, records);
        is_overlapped = batch.base_offset < before.end_offset && batch.base_offset >= before_gap.end_offset;
        if (is_bad)
            break;
        before_gap = before;
        gap_at = batch.base_offset > before.end_offset ? at : SIZE_MAX;
        at += (size_t)bytes;
    }
    if (gap_at != SIZE_MAX && (is_bad ? is_overlapped : gap_at > 0)) {
        *records = before_gap;
        records->is_cut = is_bad;
        at = gap_at;
    }
    const int64_t gap_end = answer->answer.gap_end_offset;
    if (answer->count == 0 && gap_end > records->end_offset && gap_end <= records->gaps_below)
        records->base_offset = records->end_offset = gap_end;
    partition->replica.doubted_offset = is_bad ? records->end_offset : -1;
    return at;
}

int64_t stele_replica__doubted_offset(const struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    return replica->doubted_offset == stele_log_end_offset(partition->log) ? replica->doubted_offset : -1;
}

static size_t bytes_of_batches(const uint8_t *bytes, int batches)
{
    size_t at = 0;
    for (int i = 0; i < batches; i++)
        at += (size_t)stele_batch_size(bytes + at);
    return at;
}

static bool has_marker(const uint8_t *bytes, size_t count)
{
    struct stele_batch_header header;
    for (size_t at = 0; at < count; at += (size_t)stele_batch_size(bytes + at)) {
        if (stele_batch_header_read(bytes + at, count - at, &header) == STELE_OK &&
            (header.attributes & STELE_BATCH_CONTROL) != 0)
            return true;
    }
    return false;
}

/* To end a transaction, a follower may use three quarters of the reserve. */
static bool has_room(const struct stele_partition *partition, const uint8_t *bytes, size_t count)
{
    const struct stele_log_dirs *dirs = partition->shard->node->log_dirs;
    if (!stele_log_dirs_is_full(dirs, partition->dir))
        return true;
    const bool has_decisions =
        partition->is_internal && strcmp(partition->topic, STELE_TXN_TOPIC_NAME) == 0 && STELE_GUARD(689);
    return stele_log_dirs_free_bytes(dirs, partition->dir) - (int64_t)count > stele_log_dirs_reserve(dirs) / 4 &&
           (has_decisions || stele_producers_first_unstable(stele_log_producers(partition->log)) >= 0 ||
            has_marker(bytes, count));
}

/* Without batches, the leader's log ends in a gap. */
static enum stele_err append(struct stele_partition *partition, uint8_t *bytes, size_t count,
                             const struct stele_follower_update *update)
{
    if (count == 0)
        return stele_log_skip_to(partition->log, update->append_end_offset);
    struct stele_log_dirs *dirs = partition->shard->node->log_dirs;
    enum stele_err err = has_room(partition, bytes, count) ? STELE_OK : STELE_NO_SPACE;
    for (size_t at = 0; at < count && err == STELE_OK;) {
        struct stele_appended appended;
        struct stele_append in = {.bytes = bytes + at,
                                  .count = count - at,
                                  .origin = STELE_ORIGIN_REPLICATION,
                                  .leader_epoch = partition->replica.follower.leader_epoch,
                                  .is_checked = true};
        const int64_t began_us = stele_env_mono_us(partition->shard->env);
        err = stele_log_append(partition->log, &in, &appended);
        if (err == STELE_NO_SPACE)
            stele_log_dirs_take(dirs, partition->dir, INT64_MAX);
        if (err != STELE_OK || appended.batches == 0)
            break;
        size_t taken = bytes_of_batches(bytes + at, appended.batches);
        at += taken;
        stele_slow_appends_note(&partition->shard->node->slow_appends, taken,
                                stele_env_mono_us(partition->shard->env) - began_us);
        stele_partition__correct_mtime(partition);
        stele_log_dirs_take(dirs, partition->dir, (int64_t)taken);
        STELE_METRIC_ADD(partition->shard->env->metrics, replication_received, taken);
        if (stele_partition__is_refetching(partition))
            STELE_METRIC_ADD(partition->shard->env->metrics, repaired_bytes, taken);
        stele_replica__appended(partition, (int64_t)taken);
        if (appended.wants_flush)
            stele_partition__flush(partition);
    }
    return err;
}

/* Nothing of an answer can be taken now: the machine is told as if it had not come. */
static void give_up(struct stele_partition *partition, const struct stele_follower_ticket *ticket, enum stele_err err)
{
    stele_partition__check_log(partition);
    if (partition->state != STELE_PARTITION_OPEN)
        return;
    if (err != STELE_NO_SPACE && err != STELE_NO_MEMORY && err != STELE_EXISTS)
        stele_trace(partition->shard->env, STELE_TRACE_REPLICA_REFUSED, partition->name, stele_err_text(err),
                    stele_log_end_offset(partition->log), 0, 0);
    stele_replica__lost(partition, ticket);
}

static void report_kept(struct stele_partition *partition, const struct stele_follower_update *update)
{
    struct stele_replica *replica = &partition->replica;
    if (replica->kept_epoch != replica->leader_epoch)
        stele_trace(partition->shard->env, STELE_TRACE_REPLICA_KEPT, partition->name,
                    update->reports_leader ? "asking the controller for another election"
                                           : "the leader has committed other records there; move this replica's "
                                             "directory away to keep a copy and rejoin the ISR",
                    update->cut_offset, update->committed_end_offset - 1, replica->leader_id);
    replica->kept_epoch = replica->leader_epoch;
    if (update->reports_leader)
        stele_replica_report_send(partition, STELE_REPORT_LEADER_INCOMPLETE);
}

static void report_refill(struct stele_partition *partition, enum stele_refill_reason reason)
{
    struct stele_env *env = partition->shard->env;
    STELE_METRIC_ADD(env->metrics, replica_refills, 1);
    stele_trace(env, STELE_TRACE_REPLICA_REFILLS, partition->name,
                reason == STELE_REFILL_TOMBSTONES
                    ? "the leader has removed tombstones that this replica never received"
                    : "an unclean election may have lost records whose older versions compaction has removed",
                stele_log_end_offset(partition->log), partition->replica.leader_id, 0);
}

/* True: the question that follows is due as the update says. */
static bool carry_out(struct stele_partition *partition, const struct stele_follower_update *update)
{
    struct stele_log *log = partition->log;
    if (update->lost_committed)
        stele_trace(partition->shard->env, STELE_TRACE_REPLICA_LOST, partition->name, NULL, update->cut_offset,
                    update->committed_end_offset, 0);
    if (update->lost_committed)
        stele_integrity_report_truncation(
            partition, stele_max_i64(update->cut_offset, update->has_restart ? update->restart_offset : 0));
    if (update->keeps_committed)
        report_kept(partition, update);
    if (update->refill != STELE_REFILL_NONE)
        report_refill(partition, update->refill);
    if (update->stops)
        stele_replica_fetcher_leave(partition);
    if (update->has_corrupt_epoch) {
        stele_log_reject_last_epoch(log);
        stele_partition__check_log(partition);
        return partition->state == STELE_PARTITION_OPEN && !stele_partition__has_hole(partition);
    }
    if (update->has_cut)
        stele_replica__begin_cut(partition, STELE_CUT_TRUNCATE, update->cut_offset);
    else if (update->has_restart)
        stele_replica__begin_cut(partition, STELE_CUT_RESTART, update->restart_offset);
    else if (update->has_marks)
        stele_replica__await_marks(partition, &update->marks);
    return !update->has_cut && !update->has_restart && !update->has_marks;
}

static void raise(struct stele_partition *partition, const struct stele_follower_update *update)
{
    /* A high watermark once known stays true: a leader that knows less takes nothing back (the log keeps the larger).
     */
    if (update->has_high_watermark && update->high_watermark > stele_log_high_watermark(partition->log)) {
        stele_log_set_high_watermark(partition->log, update->high_watermark);
        partition->shard->is_changed = true;
        stele_partition__wake_reads(partition);
    }
    if (update->has_start) {
        enum stele_err err = stele_log_set_start_offset(partition->log, update->start_offset);
        (void)err; /* the next answer says it again */
        partition->shard->is_changed = true;
        stele_partition__retain_soon(partition);
        stele_partition__check_log(partition);
        stele_partition__wake_reads(partition); /* the last stable offset may have moved with the start */
    }
    stele_partition__report_changes(partition); /* or fallen, if a deleted transaction has written again */
}

/* A follower that cannot append still takes the leader's log start offset: nothing else frees its full disk. */
static void raise_start_only(struct stele_partition *partition, const struct stele_follower_update *update)
{
    const int64_t end_offset = stele_log_end_offset(partition->log);
    struct stele_follower_update start = {.has_high_watermark = update->has_high_watermark,
                                          .high_watermark = stele_min_i64(update->high_watermark, end_offset),
                                          .has_start = update->has_start,
                                          .start_offset = stele_min_i64(update->start_offset, end_offset)};
    if (!stele_log_is_failed(partition->log))
        raise(partition, &start);
}

static bool is_throttled(const struct stele_partition *partition)
{
    return partition->replica.is_throttled[STELE_THROTTLE_FOLLOWER] &&
           !stele_node_set_has(&partition->replica.state.isr, partition->shard->node->node_id);
}

bool stele_replica__may_stream(const struct stele_partition *partition)
{
    return !is_throttled(partition) && stele_log_config(partition->log)->flush_messages == INT64_MAX;
}

bool stele_replica__is_held_back(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    struct stele_shard *shard = partition->shard;
    /* The fetch offset acknowledges every record below it. */
    replica->awaits_flush = stele_partition__await_flush(partition, stele_log_end_offset(partition->log));
    if (replica->awaits_flush)
        return true;
    bool has_all =
        replica->leader_end_offset >= 0 && replica->leader_end_offset <= stele_log_end_offset(partition->log);
    if (!is_throttled(partition) || has_all)
        return false;
    int64_t delay_ms = stele_throttle_delay(shard, STELE_THROTTLE_FOLLOWER);
    if (delay_ms == 0)
        return false;
    STELE_METRIC_ADD(shard->env->metrics, throttle_held_fetches, 1);
    retry_later(partition, delay_ms);
    return true;
}

static void count_throttled(const struct stele_partition *partition, int64_t bytes)
{
    if (!partition->replica.is_throttled[STELE_THROTTLE_FOLLOWER] || bytes == 0)
        return;
    stele_throttle_count(partition->shard, STELE_THROTTLE_FOLLOWER, bytes);
    STELE_METRIC_ADD(partition->shard->env->metrics, throttled_received, bytes);
}

static void set_read_from(struct stele_partition *partition, bool is_read_from)
{
    struct stele_follower_update update;
    struct stele_follower_event event = {.kind = STELE_FOLLOWER_READERS, .is_read_from = is_read_from};
    if (partition->replica.follower.is_read_from == is_read_from || partition->replica.cut != STELE_CUT_NONE)
        return;
    step(partition, &event, &update);
    ask(partition, INT64_MIN);
}

void stele_replica__read_from(struct stele_partition *partition)
{
    partition->replica.read_ms = stele_env_mono_ms(partition->shard->env);
    set_read_from(partition, true);
}

static void look_for_readers(struct stele_partition *partition)
{
    if (!stele_list_is_empty(&partition->waiters.watches.armed)) /* a session does not read an idle partition */
        partition->replica.read_ms = stele_env_mono_ms(partition->shard->env);
    if (partition->replica.follower.is_read_from &&
        stele_env_mono_ms(partition->shard->env) - partition->replica.read_ms > READERS_MS)
        set_read_from(partition, false);
}

static bool agrees(const struct stele_partition *partition, const struct stele_follower_ticket *ticket,
                   const struct stele_fetch_answer *answer)
{
    const struct stele_follower *follower = &partition->replica.follower;
    return answer->err == STELE_OK && !stele_epoch_end_is_known(&answer->diverging) &&
           ticket->leader_epoch == follower->leader_epoch && ticket->generation == follower->generation &&
           ticket->fetch_offset == stele_log_end_offset(partition->log);
}

void stele_replica__answered(struct stele_partition *partition, const struct stele_follower_ticket *ticket,
                             const struct stele_replica_answer *answer)
{
    struct stele_replica *replica = &partition->replica;
    struct stele_follower_update update;
    struct stele_follower_event event = {.kind = STELE_FOLLOWER_ANSWER, .ticket = *ticket, .answer = answer->answer};
    size_t bytes = 0;
    count_throttled(partition, (int64_t)answer->count);
    if (!stele_replica__follows(partition))
        return;
    if (stele_partition__is_held(partition)) {
        stele_replica__lost(partition, ticket);
        return;
    }
    if (answer->answer.err == STELE_OK && ticket->leader_epoch == replica->follower.leader_epoch) {
        replica->leader_end_offset = answer->answer.log_end_offset;
        replica->leader_high_watermark = answer->answer.high_watermark;
    }
    if (answer->answer.err != STELE_OK)
        STELE_METRIC_ADD(partition->shard->env->metrics, replica_fetch_errors, 1);
    event.own_end = stele_replica__epoch_end(partition, answer->answer.diverging.epoch);
    if (stele_epoch_end_is_known(&answer->answer.diverging) && stele_epoch_end_is_known(&event.own_end))
        event.is_one_batch_apart = stele_log_ends_within_one_batch(
            partition->log, stele_min_i64(answer->answer.diverging.end_offset, event.own_end.end_offset));
    event.records = stele_fetched_records_begin(ticket);
    event.records.gaps_below = answer->answer.marks.gaps_below;
    replica->is_agreed = replica->is_agreed || agrees(partition, ticket, &answer->answer);
    if (answer->answer.err == STELE_OK && ticket->generation == replica->follower.generation &&
        ticket->fetch_offset == stele_log_end_offset(partition->log))
        bytes = take_batches(partition, ticket, answer, &event.records);
    step(partition, &event, &update);
    if (update.has_marks && partition->shard->node->feature_level < STELE_FEATURE_COMPACTION) {
        stele_trace(partition->shard->env, STELE_TRACE_REPLICA_REFUSED, partition->name,
                    "they are compacted, which needs feature level 4 (`stele cluster level 4`)",
                    stele_log_end_offset(partition->log), 0, 0);
        stele_replica__lost(partition, ticket);
        return;
    }
    if ((update.has_restart || update.has_marks) && update.append_end_offset >= 0 &&
        !keep_behind_cut(partition, &update, answer->bytes, bytes)) {
        retry_later(partition, RETRY_MS);
        return;
    }
    if (!carry_out(partition, &update))
        return;
    if (update.append_end_offset >= 0) {
        enum stele_err err = append(partition, answer->bytes, bytes, &update);
        if (err != STELE_OK) {
            raise_start_only(partition, &update);
            give_up(partition, ticket, err);
            return;
        }
        partition->shard->is_changed = true;
    }
    raise(partition, &update);
    stele_producer_budget_replayed(partition);
    if (update.wants_sync)
        stele_partition__flush(partition);
    stele_partition__arm_flush(partition);
    stele_refetch_look(partition);
    look_for_readers(partition);
    ask(partition, update.deadline_ms);
}

void stele_replica__lost(struct stele_partition *partition, const struct stele_follower_ticket *ticket)
{
    struct stele_follower_update update;
    struct stele_follower_event event = {.kind = STELE_FOLLOWER_LOST, .ticket = *ticket};
    if (!stele_replica__follows(partition))
        return;
    step(partition, &event, &update);
    if (carry_out(partition, &update))
        ask(partition, update.deadline_ms);
}

void stele_replica__follow(struct stele_partition *partition, const struct stele_partition_state *state)
{
    struct stele_follower_update update;
    struct stele_follower_event event = {.kind = STELE_FOLLOWER_FOLLOW, .state = state};
    int32_t epoch = partition->replica.follower.leader_epoch;
    step(partition, &event, &update);
    bool is_newer = partition->replica.follower.leader_epoch != epoch;
    if (is_newer) {
        stele_replica_fetcher_leave(partition);
        partition->replica.leader_end_offset = -1;
        partition->replica.is_agreed = false;
    }
    if (carry_out(partition, &update) && is_newer)
        ask(partition, update.deadline_ms);
}

void stele_replica__unfollow(struct stele_partition *partition)
{
    stele_replica_fetcher_leave(partition);
    if (!partition->replica.is_cutting) {
        partition->replica.cut = STELE_CUT_NONE;
        drop_behind_cut(partition);
    }
    stele_timer_cancel(partition->shard->wheel, &partition->replica.fetch_timer);
}

void stele_replica__follow_again(struct stele_partition *partition)
{
    if (!stele_timer_is_armed(&partition->replica.fetch_timer))
        ask(partition, INT64_MIN);
}

void stele_replica__follow_synced(struct stele_partition *partition)
{
    struct stele_follower_update update;
    struct stele_follower_event event = {.kind = STELE_FOLLOWER_SYNCED};
    if (!stele_replica__follows(partition))
        return;
    step(partition, &event, &update);
    if (update.wants_sync)
        stele_partition__flush(partition);
    stele_refetch_look(partition);
    if (update.wants_report || partition->replica.awaits_flush)
        ask(partition, INT64_MIN);
}

void stele_replica__follow_configured(struct stele_partition *partition, struct stele_follower_settings settings)
{
    struct stele_follower_update update;
    struct stele_follower_event event = {.kind = STELE_FOLLOWER_SETTINGS, .settings = settings};
    step(partition, &event, &update);
    if (!stele_replica__follows(partition))
        return;
    if (update.wants_sync)
        stele_partition__flush(partition);
    if (update.wants_report)
        ask(partition, INT64_MIN);
}
