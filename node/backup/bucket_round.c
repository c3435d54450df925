/* Invariants: bucket_round.h. Each step ends in start_call, commit or end_round. */
#include "node/backup/bucket_round.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/backup/backup_ends.h"
#include "node/backup/snapshot_history.h"
#include "node/core/bucket_claim.h"
#include "node/core/bucket_marker.h"

#include <stdio.h>
#include <string.h>

enum { PAGE_ENTRIES = 500 };
enum { GUARD_CHECK_SNAPSHOT = 2903, GUARD_AUDIT_AFTER_LOST_SNAPSHOT = 2904, GUARD_AUDIT_AFTER_LOST_PIECE = 2905 };

typedef void step(struct stele_bucket_round *round);

struct stele_bucket_round {
    struct stele_bucket_rounds *rounds;
    struct stele_active *active;
    int32_t epoch;
    bool only_checks;
    int64_t fork_id;
    char home[STELE_BUCKET_HOME_BYTES];

    step *next;
    struct stele_pending pending; /* listed while the bucket has the call */
    bool is_calling;
    struct stele_bucket_call call;
    struct stele_active_turn turn;
    bool (*edit)(struct stele_bucket_round *round, struct stele_backup_record *inout_record); /* false: no change */

    uint8_t marker;
    struct stele_claim_listing claims;
    struct stele_metadata_snapshot snapshot; /* until it is uploaded, like the next */
    struct stele_bucket_part *parts;
    struct stele_backup_ends *ends; /* NULL: it has no snapshot */
    int64_t deletion_count, snapshot_bytes;
    int64_t object_loss_count; /* of the image, at the last commit */
    bool has_lost_snapshot;
    struct stele_history_entry own;
    struct stele_bucket_entry *page;
    struct stele_history_entry *history;
    size_t history_count, deleted_count;
    int64_t history_offset; /* to commit; -1: the same as before */
    bool has_committed;
    struct stele_bucket_call failure; /* the first one after which it went on */
};

static struct stele_mem *mem_of(const struct stele_bucket_round *round)
{
    return round->active->shard->env->mem;
}

static const struct stele_backup_record *record_of(const struct stele_bucket_round *round)
{
    return &round->active->mlog->image.backup;
}

static bool has_history(const struct stele_active *active)
{
    return active->mlog->image.level >= STELE_FEATURE_BACKUP_HISTORY;
}

bool stele_bucket_round_backs_up(const struct stele_active *active)
{
    return active->mlog->image.level >= STELE_FEATURE_TIERS &&
           stele_settings_bool(active->node->settings, "remote.backup.enable");
}

bool stele_bucket_round_needs_marker(const struct stele_active *active)
{
    return active->mlog->image.level >= STELE_FEATURE_TIERS && active->mlog->image.backup.snapshot_offset == 0;
}

bool stele_bucket_round_is_wanted(const struct stele_active *active)
{
    return active->node->options.bucket != NULL && active->is_active && active->node->phase == STELE_PHASE_SERVING &&
           (has_history(active) || stele_bucket_round_backs_up(active) || stele_bucket_round_needs_marker(active));
}

/* Calls and commits. */

static void free_round(struct stele_bucket_round *round)
{
    struct stele_mem *mem = mem_of(round);
    STELE_ASSERT(round->pending.shard == NULL && round->rounds->round == round);
    round->rounds->round = NULL;
    round->rounds->awaits_check = false;
    stele_metadata_snapshot_free(&round->snapshot);
    stele_mem_free(mem, round->parts);
    stele_mem_free(mem, round->ends);
    stele_mem_free(mem, round->page);
    stele_mem_free(mem, round->history);
    stele_mem_free(mem, round);
}

static void note_failure(struct stele_bucket_round *round)
{
    if (round->failure.cause == STELE_BUCKET_OK)
        round->failure = round->call;
}

static void end_round(struct stele_bucket_round *round)
{
    struct stele_bucket_rounds *rounds = round->rounds;
    const struct stele_bucket_call failure = round->failure;
    const bool has_committed = round->has_committed;
    free_round(round);
    rounds->ended(rounds, failure.cause, failure.text, has_committed);
}

static void fail_call(struct stele_bucket_round *round)
{
    note_failure(round);
    end_round(round);
}

static void fail(struct stele_bucket_round *round, enum stele_err err)
{
    (void)stele_bucket_fail(&round->call, err == STELE_NOT_CONTROLLER ? STELE_BUCKET_CANCELLED : STELE_BUCKET_LOCAL,
                            "%s", stele_err_text(err));
    fail_call(round);
}

/* This node may have lost the quorum and won it again, or the operator may have chosen a new identity. */
static bool is_current(const struct stele_bucket_round *round)
{
    return stele_bucket_round_is_wanted(round->active) && round->active->epoch == round->epoch &&
           record_of(round)->fork_id == round->fork_id;
}

static void stop_call(struct stele_pending *pending)
{
    stele_bucket_round_cancel(STELE_CONTAINER_OF(pending, struct stele_bucket_round, pending)->rounds);
}

static void drop_call(struct stele_pending *pending)
{
    stele_bucket_round_drop(STELE_CONTAINER_OF(pending, struct stele_bucket_round, pending)->rounds);
}

static void call_done(struct stele_bucket_call *call)
{
    struct stele_bucket_round *round = STELE_CONTAINER_OF(call, struct stele_bucket_round, call);
    STELE_ASSERT(round->is_calling);
    round->is_calling = false;
    stele_pending_end(&round->pending);
    stele_metadata_snapshot_free(&round->snapshot);
    if (is_current(round) && call->cause != STELE_BUCKET_CANCELLED)
        round->next(round);
    else
        fail(round, STELE_NOT_CONTROLLER);
}

/* `next` finds the result in `call`. */
static void start_call(struct stele_bucket_round *round, struct stele_bucket_call call, step *next)
{
    struct stele_active *active = round->active;
    STELE_ASSERT(!round->is_calling && is_current(round));
    STELE_ASSERT(call.op != STELE_BUCKET_DELETE || record_of(round)->writer_state == STELE_WRITER_SOLE);
    round->call = call;
    round->call.done = call_done;
    round->next = next;
    round->is_calling = true;
    round->pending = (struct stele_pending){.stop = stop_call, .drop = drop_call, .is_awaited = true};
    stele_pending_add(active->shard, &round->pending);
    active->node->options.bucket->start(active->node->options.bucket, active->shard->env, &round->call);
}

static void turn_done(struct stele_active_turn *turn, enum stele_err err)
{
    struct stele_bucket_round *round = STELE_CONTAINER_OF(turn, struct stele_bucket_round, turn);
    if (err == STELE_OK && is_current(round))
        round->next(round);
    else
        fail(round, err == STELE_OK ? STELE_NOT_CONTROLLER : err);
}

static void turn_begins(struct stele_active_turn *turn)
{
    struct stele_bucket_round *round = STELE_CONTAINER_OF(turn, struct stele_bucket_round, turn);
    struct stele_metadata_record record = {.kind = STELE_METADATA_BACKUP, .u.backup = *record_of(round)};
    const bool is_changed = is_current(round) && round->edit(round, &record.u.backup);
    const enum stele_err err = is_changed ? stele_active_add(turn, &record) : STELE_OK;
    if (is_changed && err == STELE_OK) {
        stele_active_write(turn);
        return;
    }
    stele_active_end(turn);
    turn_done(turn, err);
}

static void commit(struct stele_bucket_round *round,
                   bool (*edit)(struct stele_bucket_round *round, struct stele_backup_record *inout_record), step *next)
{
    round->edit = edit;
    round->next = next;
    round->turn = (struct stele_active_turn){.begin = turn_begins, .done = turn_done};
    stele_active_take(round->active, &round->turn);
}

/* The last steps: the commit, and the old claims. */

/* A claim that stays does no harm, so a failure only ends the round. */
static void delete_claim(struct stele_bucket_round *round)
{
    const struct stele_backup_record *record = record_of(round);
    const bool may_delete = has_history(round->active) && record->writer_state == STELE_WRITER_SOLE &&
                            round->rounds->memory.stored_claim == record->claim && round->call.cause == STELE_BUCKET_OK;
    while (may_delete && round->claims.first_count > 0) {
        const struct stele_claim *claim = &round->claims.first[--round->claims.first_count];
        struct stele_bucket_call call = {.op = STELE_BUCKET_DELETE};
        if (!stele_claim_is_obsolete(record, claim))
            continue;
        stele_claim_key(round->home, claim, call.key);
        start_call(round, call, delete_claim);
        return;
    }
    end_round(round);
}

static void result_committed(struct stele_bucket_round *round)
{
    struct stele_round_memory *memory = &round->rounds->memory;
    round->has_committed = round->ends != NULL || round->failure.cause == STELE_BUCKET_OK;
    memory->object_loss_count = round->object_loss_count;
    if (round->ends != NULL) {
        stele_mem_free(mem_of(round), memory->uploaded);
        memory->uploaded = round->ends;
        memory->uploaded_bytes = round->snapshot_bytes;
        stele_backup_snapshot_key(round->home, &round->own.point, memory->uploaded_key);
        memory->deletion_count = round->deletion_count;
        round->ends = NULL;
        STELE_METRIC_ADD(round->active->shard->env->metrics, backup_snapshots, 1);
    }
    delete_claim(round);
}

/* One history runs at a time, for all that was committed when it began. */
static int64_t full_offset_of(struct stele_bucket_round *round, int64_t committed)
{
    struct stele_round_memory *memory = &round->rounds->memory;
    const int64_t now_ms = stele_env_mono_ms(round->active->shard->env);
    if (round->failure.cause != STELE_BUCKET_FULL || round->ends != NULL || !has_history(round->active)) {
        memory->full_offset = 0;
        return 0;
    }
    if (memory->full_offset > 0 && now_ms - memory->full_since_ms < stele_history_ms(round->active->node->settings) &&
        STELE_GUARD(1646))
        return committed;
    const int64_t ripe = stele_max_i64(committed, memory->full_offset);
    memory->full_offset = round->active->mlog->applied_offset;
    memory->full_since_ms = now_ms;
    return ripe;
}

static bool edit_result(struct stele_bucket_round *round, struct stele_backup_record *record)
{
    const struct stele_backup_record old = *record;
    if (round->ends != NULL) {
        record->snapshot_offset = round->ends->snapshot.snapshot_offset;
        record->snapshot_ms = round->ends->snapshot.snapshot_ms;
    }
    if (round->history_offset >= 0 && record->writer_state == STELE_WRITER_SOLE)
        record->history_offset = round->history_offset;
    if (old.history_offset == 0 && record->history_offset > 0) /* the backup was turned on */
        record->upload_offset = round->active->mlog->applied_offset;
    record->full_offset = full_offset_of(round, old.full_offset);
    round->object_loss_count = round->active->mlog->image.object_loss_count;
    if ((round->has_lost_snapshot && STELE_GUARD(GUARD_AUDIT_AFTER_LOST_SNAPSHOT)) ||
        (round->object_loss_count != round->rounds->memory.object_loss_count &&
         STELE_GUARD(GUARD_AUDIT_AFTER_LOST_PIECE)))
        record->check_offset = round->active->mlog->applied_offset;
    return round->ends != NULL || record->history_offset != old.history_offset ||
           record->full_offset != old.full_offset || record->check_offset != old.check_offset;
}

static void commit_result(struct stele_bucket_round *round)
{
    commit(round, edit_result, result_committed);
}

/* The history. */

static void give_up_history(struct stele_bucket_round *round)
{
    note_failure(round);
    round->history_offset = -1;
    commit_result(round);
}

/* The oldest go first, so that those which stay after a failure are the newest. */
static void delete_snapshot(struct stele_bucket_round *round)
{
    if (round->call.cause != STELE_BUCKET_OK) {
        give_up_history(round);
        return;
    }
    while (round->deleted_count < round->history_count && record_of(round)->writer_state == STELE_WRITER_SOLE) {
        const struct stele_history_entry *entry = &round->history[round->deleted_count++];
        struct stele_bucket_call call = {.op = STELE_BUCKET_DELETE};
        if (entry->is_kept)
            continue;
        STELE_ASSERT(round->deleted_count < round->history_count); /* invariant 2 */
        stele_backup_snapshot_key(round->home, &entry->point, call.key);
        start_call(round, call, delete_snapshot);
        return;
    }
    commit_result(round);
}

/* The offsets 0 and 1 stand for no snapshot. */
static bool lacks_snapshot(const struct stele_bucket_round *round, int64_t offset)
{
    for (size_t i = 0; i < round->history_count; i++) {
        if (round->history[i].point.at.end_offset == offset)
            return false;
    }
    return offset > STELE_MARKER_ONLY_OFFSET;
}

static void thin_history(struct stele_bucket_round *round)
{
    const struct stele_active *active = round->active;
    const struct stele_clock_reading clock = stele_node_clock(active->node, active->shard->env);
    const struct stele_history_rule rule = {.has_history = has_history(active),
                                            .is_backed_up = stele_bucket_round_backs_up(active),
                                            .history_ms = stele_history_ms(active->node->settings),
                                            .now_ms = clock.is_trusted ? clock.expiry_ms : -1,
                                            .history_offset = record_of(round)->history_offset,
                                            .generation = record_of(round)->generation};
    if (round->ends != NULL)
        round->history[round->history_count++] = round->own;
    round->has_lost_snapshot =
        rule.has_history && round->ends != NULL &&
        (lacks_snapshot(round, record_of(round)->snapshot_offset) || lacks_snapshot(round, rule.history_offset));
    round->history_offset = stele_history_thin(&rule, round->history, round->history_count);
    for (size_t i = round->history_count; i-- > 0 && rule.has_history;) {
        if (round->history[i].is_kept)
            round->rounds->memory.oldest_ms = round->history[i].point.time_ms;
    }
    delete_snapshot(round);
}

static void snapshots_listed(struct stele_bucket_round *round)
{
    struct stele_bucket_call *call = &round->call;
    char own_key[STELE_BUCKET_KEY_BYTES];
    const size_t room = round->history_count + (size_t)call->list.count + 1;
    struct stele_history_entry *history =
        call->cause == STELE_BUCKET_OK
            ? stele_mem_resize(mem_of(round), STELE_MEM_METADATA, round->history, room * sizeof(*history))
            : NULL;
    if (history == NULL) {
        if (call->cause == STELE_BUCKET_OK)
            (void)stele_bucket_fail(call, STELE_BUCKET_LOCAL, "%s", stele_err_text(STELE_NO_MEMORY));
        give_up_history(round);
        return;
    }
    round->history = history;
    stele_backup_snapshot_key(round->home, &round->own.point, own_key);
    for (int i = 0; i < call->list.count; i++) {
        struct stele_history_entry *entry = &history[round->history_count];
        entry->modified_ms = round->page[i].modified_ms;
        if (stele_backup_snapshot_key_parse(round->home, round->page[i].key, &entry->point) &&
            (round->ends == NULL || strcmp(round->page[i].key, own_key) < 0))
            round->history_count++;
    }
    if (!call->list.has_more) {
        thin_history(round);
        return;
    }
    memcpy(call->list.after, round->page[call->list.count - 1].key, STELE_BUCKET_KEY_BYTES);
    start_call(round, *call, snapshots_listed);
}

static void list_snapshots(struct stele_bucket_round *round)
{
    const struct stele_backup_record *record = record_of(round);
    if (record->writer_state != STELE_WRITER_SOLE || (round->ends == NULL && record->history_offset == 0)) {
        commit_result(round);
        return;
    }
    round->page = stele_mem_array(mem_of(round), STELE_MEM_METADATA, PAGE_ENTRIES, sizeof(*round->page));
    struct stele_bucket_call call = {.op = STELE_BUCKET_LIST,
                                     .list = {.entries = round->page, .capacity = PAGE_ENTRIES}};
    stele_backup_snapshot_key(round->home, NULL, call.key);
    if (round->page != NULL) {
        start_call(round, call, snapshots_listed);
        return;
    }
    (void)stele_bucket_fail(&round->call, STELE_BUCKET_LOCAL, "%s", stele_err_text(STELE_NO_MEMORY));
    give_up_history(round);
}

/* The snapshot. */

static void put_failed(struct stele_bucket_round *round)
{
    note_failure(round);
    stele_mem_free(mem_of(round), round->ends);
    round->ends = NULL;
    if (round->call.cause == STELE_BUCKET_FULL && has_history(round->active))
        list_snapshots(round);
    else
        end_round(round);
}

static void snapshot_put(struct stele_bucket_round *round)
{
    if (round->call.cause != STELE_BUCKET_OK && STELE_GUARD(964))
        put_failed(round);
    else
        list_snapshots(round);
}

static enum stele_err take_snapshot(struct stele_bucket_round *round)
{
    STELE_ASSERT(round->ends == NULL && round->parts == NULL);
    const struct stele_round_memory *memory = &round->rounds->memory;
    struct stele_env *env = round->active->shard->env;
    const struct stele_metadata_log *mlog = round->active->mlog;
    const struct stele_metadata_point at = {.end_offset = mlog->applied_offset, .epoch = round->epoch};
    if (mlog->replay.done > 0) /* memory ran out in the middle of a batch */
        return STELE_NO_MEMORY;
    const struct stele_settings *defaults = stele_broker_defaults_of(&round->rounds->defaults, round->active);
    const enum stele_err err = stele_metadata_snapshot_make_backup(env, &mlog->image, defaults, &at, &round->snapshot);
    if (err != STELE_OK)
        return err;
    const struct stele_backup_record record = {.snapshot_offset = at.end_offset, .snapshot_ms = stele_env_wall_ms(env)};
    round->ends = stele_backup_ends_new(&mlog->image, &record);
    round->parts = stele_mem_array(env->mem, STELE_MEM_METADATA, (size_t)round->snapshot.count, sizeof(*round->parts));
    if (round->ends == NULL || round->parts == NULL)
        return STELE_NO_MEMORY;
    for (int i = 0; i < round->snapshot.count; i++) {
        const struct stele_buf *batch = round->snapshot.batches[i];
        round->parts[i] = (struct stele_bucket_part){.bytes = batch->bytes, .count = batch->count};
        round->snapshot_bytes += (int64_t)batch->count;
    }
    round->deletion_count = mlog->image.deletion_count;
    round->own = (struct stele_history_entry){.point.at = at, .modified_ms = record.snapshot_ms};
    if (has_history(round->active))
        round->own.point = (struct stele_backup_point){
            .at = at,
            .is_dated = true,
            .follows_deletion = memory->uploaded == NULL || memory->deletion_count != round->deletion_count,
            .generation = record_of(round)->generation,
            .random = (uint32_t)env->ops->random(env),
            .time_ms = stele_min_i64(stele_max_i64(record.snapshot_ms, 0), STELE_BACKUP_TIME_MS_MAX)};
    return STELE_OK;
}

static void upload_snapshot(struct stele_bucket_round *round)
{
    if (!stele_bucket_round_backs_up(round->active)) {
        list_snapshots(round);
        return;
    }
    const enum stele_err err = take_snapshot(round);
    struct stele_bucket_call call = {.op = STELE_BUCKET_PUT,
                                     .put = {.parts = round->parts, .part_count = round->snapshot.count}};
    stele_backup_snapshot_key(round->home, &round->own.point, call.key);
    if (err == STELE_OK)
        start_call(round, call, snapshot_put);
    else
        fail(round, err);
}

static void defaults_asked(struct stele_broker_defaults *defaults)
{
    struct stele_bucket_round *round = STELE_CONTAINER_OF(defaults, struct stele_bucket_rounds, defaults)->round;
    if (is_current(round))
        upload_snapshot(round);
    else
        fail(round, STELE_NOT_CONTROLLER);
}

static void put_snapshot(struct stele_bucket_round *round)
{
    if (!stele_bucket_round_backs_up(round->active) ||
        !stele_broker_defaults_ask(&round->rounds->defaults, round->active, defaults_asked))
        upload_snapshot(round);
}

/* The claim. */

static void claim_put(struct stele_bucket_round *round)
{
    struct stele_claim claim;
    if (round->call.cause != STELE_BUCKET_OK || !stele_claim_key_parse(round->call.key, &claim)) {
        put_failed(round);
        return;
    }
    round->rounds->memory.stored_claim = claim.value;
    put_snapshot(round);
}

static void notice_put(struct stele_bucket_round *round)
{
    round->has_committed = true; /* a copy with read-only credentials cannot leave one, and can do no harm */
    end_round(round);
}

static void claim_committed(struct stele_bucket_round *round)
{
    const struct stele_backup_record *record = record_of(round);
    struct stele_env *env = round->active->shard->env;
    const int64_t highest = stele_claim_number(round->claims.highest[0].value);
    if (record->writer_state == STELE_WRITER_UNCLAIMED) {
        fail(round, STELE_NOT_CONTROLLER);
    } else if (record->writer_state != STELE_WRITER_STOPPED) {
        start_call(round, stele_claim_write(round->home, &(struct stele_claim){.value = record->claim}), claim_put);
    } else if (round->claims.notice.value == 0 && highest > 0) {
        const struct stele_claim notice = {.value = highest << 32 | (uint32_t)env->ops->random(env), .is_notice = true};
        start_call(round, stele_claim_write(round->home, &notice), notice_put);
    } else {
        notice_put(round);
    }
}

static bool edit_claim(struct stele_bucket_round *round, struct stele_backup_record *record)
{
    struct stele_env *env = round->active->shard->env;
    const struct stele_backup_record old = *record;
    *record = stele_claim_decide(&old, &round->claims, round->epoch, round->rounds->memory.stored_claim == old.claim,
                                 (uint32_t)env->ops->random(env));
    if (old.claim != 0 && record->claim != old.claim && round->claims.highest[0].value == 0 && STELE_GUARD(1653))
        record->check_offset = round->active->mlog->applied_offset; /* the bucket has lost its claims, and maybe more */
    if (record->generation != old.generation)                       /* the other writer may have deleted objects */
        record->check_offset = round->active->mlog->applied_offset;
    return record->claim != old.claim || record->claim_epoch != old.claim_epoch ||
           record->writer_state != old.writer_state;
}

static void claims_listed(struct stele_bucket_round *round)
{
    if (round->call.cause != STELE_BUCKET_OK) {
        fail_call(round);
    } else if (stele_claim_take_page(&round->claims, record_of(round)->claim, &round->call)) {
        start_call(round, round->call, claims_listed);
    } else if (has_history(round->active)) {
        commit(round, edit_claim, claim_committed);
    } else if (stele_claim_judge(&round->claims, 0, 0) == STELE_WRITER_SOLE) {
        put_snapshot(round);
    } else {
        (void)stele_bucket_fail(&round->call, STELE_BUCKET_OTHER_WRITER,
                                "the bucket has writes of feature level 8, so this cluster's disks were cloned or "
                                "rolled back; run stele cluster level 8, and then stele backup resume");
        fail_call(round);
    }
}

/* The check between two whole rounds. */

static void snapshot_checked(struct stele_bucket_round *round)
{
    struct stele_bucket_call *call = &round->call;
    const bool is_changed =
        call->cause == STELE_BUCKET_OK && call->get.object_bytes != round->rounds->memory.uploaded_bytes;
    if (is_changed || call->cause == STELE_BUCKET_NO_OBJECT)
        (void)stele_bucket_fail(call, is_changed ? STELE_BUCKET_CORRUPT : STELE_BUCKET_NO_OBJECT,
                                "a restore would not find the newest snapshot, because %s was %s; a new one follows",
                                call->key, is_changed ? "changed" : "deleted");
    note_failure(round);
    end_round(round);
}

static void check_snapshot(struct stele_bucket_round *round)
{
    const struct stele_round_memory *memory = &round->rounds->memory;
    struct stele_bucket_call call = {.op = STELE_BUCKET_GET, .get = {.count = 1, .into = &round->marker}};
    memcpy(call.key, memory->uploaded_key, sizeof(call.key));
    if (memory->uploaded != NULL && stele_bucket_round_backs_up(round->active) && STELE_GUARD(GUARD_CHECK_SNAPSHOT))
        start_call(round, call, snapshot_checked);
    else
        end_round(round);
}

/* The marker. */

static void marker_read(struct stele_bucket_round *round)
{
    stele_bucket_marker_explain(round->active->node, &round->call);
    round->rounds->awaits_check = round->only_checks;
    if (round->call.cause != STELE_BUCKET_OK && STELE_GUARD(1280))
        fail_call(round);
    else if (round->only_checks)
        check_snapshot(round);
    else
        start_call(round, stele_claim_list(round->home, &round->claims), claims_listed);
}

static void read_marker(struct stele_bucket_round *round)
{
    start_call(round, stele_bucket_marker_read(round->active->node, record_of(round)->marker_id, &round->marker),
               marker_read);
}

static bool edit_marker(struct stele_bucket_round *round, struct stele_backup_record *record)
{
    if (record->snapshot_offset > 0)
        return false;
    record->snapshot_offset = STELE_MARKER_ONLY_OFFSET;
    record->marker_id = round->rounds->memory.marker_id;
    return true;
}

static void marker_put(struct stele_bucket_round *round)
{
    if (round->call.cause != STELE_BUCKET_OK)
        fail_call(round);
    else
        commit(round, edit_marker, read_marker);
}

void stele_bucket_round_begin(struct stele_bucket_rounds *rounds, bool only_checks)
{
    struct stele_active *active = rounds->active;
    struct stele_env *env = active->shard->env;
    STELE_ASSERT(rounds->round == NULL && stele_bucket_round_is_wanted(active));
    struct stele_bucket_round *round = stele_mem_alloc(env->mem, STELE_MEM_METADATA, sizeof(*round));
    if (round == NULL) {
        rounds->ended(rounds, STELE_BUCKET_LOCAL, stele_err_text(STELE_NO_MEMORY), false);
        return;
    }
    rounds->round = round;
    rounds->awaits_check = true;
    round->rounds = rounds;
    round->active = active;
    round->epoch = active->epoch;
    round->fork_id = record_of(round)->fork_id;
    round->only_checks = only_checks;
    round->history_offset = -1;
    stele_bucket_home(active->node->cluster_id, round->fork_id, round->home);
    if (!stele_bucket_round_needs_marker(active)) {
        read_marker(round);
        return;
    }
    STELE_ASSERT(!only_checks);
    if (rounds->memory.marker_id == 0) /* the time of this controller's first attempt */
        rounds->memory.marker_id = stele_max_i64(stele_env_wall_ms(env), 1);
    start_call(round, stele_bucket_marker_write(active->node, rounds->memory.marker_id), marker_put);
}

void stele_bucket_round_cancel(struct stele_bucket_rounds *rounds)
{
    struct stele_bucket *bucket = rounds->active->node->options.bucket;
    stele_broker_defaults_hurry(&rounds->defaults);
    if (rounds->round != NULL && rounds->round->is_calling)
        bucket->cancel(bucket, &rounds->round->call);
}

void stele_bucket_round_drop(struct stele_bucket_rounds *rounds)
{
    stele_broker_defaults_deinit(&rounds->defaults);
    if (rounds->round == NULL)
        return;
    stele_active_drop(&rounds->round->turn);
    free_round(rounds->round);
}
