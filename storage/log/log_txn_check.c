/* Derives the aborted transactions of a segment from its batches, and compares them with its .txnindex.
 *
 * The replay needs the transactions that are open at the segment's base. They come from the producer snapshot there. If
 * that is lost, or compaction may have removed the marker of one of them, the previous segment is replayed first. */
#include "base/guard.h"
#include "storage/log/log_aborted.h"
#include "storage/log/log_struct.h"
#include "storage/segment/scan.h"

#include <string.h>

enum { STALLS_MAX = 3 }; /* jobs in a row that fail where the loop then finds nothing wrong */

enum phase { CHOOSING, LOADING, REPLAYING };

/* The work on one segment. */
struct replay {
    int64_t base_offset, end_offset;
    int64_t offset; /* where the next job begins */
    bool was_active, is_compacted, is_first, has_opens;
    bool is_known; /* a file whose first `known_count` entries have `known_crc` needs no replay */
    int known_count;
    uint32_t known_crc;
    struct stele_txn_index file; /* a private copy */
    int file_at;                 /* its first entry that no marker has reached */
    const char *fault;           /* what is wrong with it; NULL: nothing that matters */
    bool is_as_known, lacks_snapshot;
    struct stele_producers *producers;
    struct stele_aborted_txn *entries;
    int count, capacity;
    int64_t undecided_from, undecided_end;
    int stalls;
};

struct stele_txn_check {
    struct stele_env *env;
    int64_t target_base, step_bytes, generation, start_offset;
    enum phase phase;
    enum stele_err err;
    bool is_done, has_rebuilt;
    struct replay replay;
    struct stele_log_doubt step;
    char snapshot_path[STELE_PATH_BYTES];
};

/* --- in jobs --- */

static void note_fault(struct replay *replay, const char *fault)
{
    if (replay->fault == NULL)
        replay->fault = fault;
}

/* A writer that knew of deleted or compacted batches has stored a lower offset than the replay finds. */
static bool is_wrong(const struct stele_txn_check *check, int64_t stored, int64_t derived)
{
    derived = stele_max_i64(derived, check->start_offset);
    return stored < 0 || stored > derived ||
           (stored < derived && stored >= check->start_offset && !check->replay.is_compacted);
}

/* The file's entry for the ABORT marker at `offset`, or NULL. */
static const struct stele_aborted_txn *stored_at(struct stele_txn_check *check, int64_t offset)
{
    struct replay *replay = &check->replay;
    while (replay->file_at < replay->file.count && replay->file.entries[replay->file_at].last_offset <= offset) {
        const struct stele_aborted_txn *stored = &replay->file.entries[replay->file_at++];
        if (stored->last_offset == offset)
            return stored;
        if (stored->last_offset >= check->start_offset)
            note_fault(replay, "it has an entry without an ABORT marker");
    }
    return NULL;
}

static enum stele_err add_entry(struct stele_txn_check *check, const struct stele_aborted_txn *txn)
{
    struct replay *replay = &check->replay;
    if (replay->count == replay->capacity) {
        const int capacity = 2 * replay->capacity + 4;
        struct stele_aborted_txn *entries =
            stele_mem_resize(check->env->mem, STELE_MEM_INDEX, replay->entries, (size_t)capacity * sizeof(*entries));
        if (entries == NULL)
            return STELE_NO_MEMORY;
        replay->entries = entries;
        replay->capacity = capacity;
    }
    replay->entries[replay->count++] = *txn;
    return STELE_OK;
}

/* `ended` is NULL if the marker found no open transaction. */
static enum stele_err see_abort(struct stele_txn_check *check, int64_t offset, const struct stele_completed_txn *ended)
{
    struct replay *replay = &check->replay;
    const struct stele_aborted_txn *stored = stored_at(check, offset);
    if (ended == NULL) {
        if (stored != NULL && stored->first_offset >= check->start_offset && !replay->is_compacted)
            note_fault(replay, "it has an entry for a marker that ends no transaction");
        return STELE_OK;
    }
    const struct stele_aborted_txn txn = {.producer_id = ended->producer_id,
                                          .first_offset = ended->first_offset,
                                          .last_offset = offset,
                                          .last_stable_offset = stele_producers_lso_after(replay->producers, ended)};
    if (stored == NULL && offset >= check->start_offset)
        note_fault(replay, "an aborted transaction is missing from it");
    else if (stored != NULL &&
             (stored->producer_id != txn.producer_id || is_wrong(check, stored->first_offset, txn.first_offset) ||
              is_wrong(check, stored->last_stable_offset, txn.last_stable_offset)))
        note_fault(replay, "an entry does not match the batches");
    return add_entry(check, &txn);
}

static enum stele_err see_batch(void *arg, const struct stele_scanned *batch)
{
    struct stele_txn_check *check = arg;
    const struct stele_batch_header *header = &batch->header;
    const bool is_control = (header->attributes & STELE_BATCH_CONTROL) != 0;
    struct stele_completed_txn txn;
    struct stele_control control;
    if ((header->attributes & (STELE_BATCH_TRANSACTIONAL | STELE_BATCH_CONTROL)) == 0 || header->producer_id < 0 ||
        header->record_count == 0 || header->base_offset >= check->replay.end_offset ||
        (is_control && batch->batch == NULL))
        return STELE_OK;
    enum stele_err err = is_control ? stele_log__read_control(check->env, batch->batch, header, &control) : STELE_OK;
    if (err != STELE_OK)
        return err == STELE_NO_MEMORY ? err : STELE_OK; /* a client does not take it for a marker either */
    err = stele_producers_reserve(check->replay.producers, header->producer_id, 1);
    if (err != STELE_OK)
        return err;
    const bool has_ended = stele_producers_apply(check->replay.producers, header, is_control ? &control : NULL, &txn);
    stele_producers_on_high_watermark(check->replay.producers, INT64_MAX);
    return is_control && control.type == STELE_CONTROL_ABORT
               ? see_abort(check, header->base_offset, has_ended ? &txn : NULL)
               : STELE_OK;
}

static void discard_snapshot(struct replay *replay)
{
    stele_producers_clear(replay->producers, replay->base_offset);
    replay->lacks_snapshot = !replay->is_first && STELE_GUARD(262);
}

static enum stele_err load_snapshot(struct stele_txn_check *check)
{
    struct replay *replay = &check->replay;
    const enum stele_err err =
        stele_producers_load_file(replay->producers, check->env->vfs, check->snapshot_path, replay->base_offset);
    if (err != STELE_OK && err != STELE_CORRUPT && err != STELE_NOT_FOUND)
        return err;
    if (err != STELE_OK || (replay->is_compacted && stele_producers_first_unstable(replay->producers) >= 0))
        discard_snapshot(replay);
    return STELE_OK;
}

static enum stele_err load(struct stele_txn_check *check)
{
    struct replay *replay = &check->replay;
    struct stele_txn_index *file = &replay->file;
    const enum stele_err err = stele_txn_index_load(file);
    if (err != STELE_OK && err != STELE_CORRUPT)
        return err;
    if (err == STELE_CORRUPT)
        note_fault(replay, "it is corrupt");
    if (replay->was_active) /* the rest was appended since the check began */
        file->count = stele_aborted_txn_find(file->entries, file->count, replay->end_offset);
    replay->is_as_known =
        replay->is_known && err == STELE_OK &&
        (!STELE_GUARD(263) || (file->count == replay->known_count && stele_txn_index_crc(file) == replay->known_crc));
    return replay->is_as_known || replay->has_opens ? STELE_OK : load_snapshot(check);
}

int64_t stele_txn_check_work(struct stele_txn_check *check)
{
    if (check->phase == LOADING) {
        check->err = load(check);
        return (int64_t)check->replay.file.count * STELE_TXN_ENTRY_BYTES;
    }
    stele_log_doubt_work(&check->step);
    return check->step.bytes;
}

/* --- on the loop --- */

static int64_t generation_of(const struct stele_log *log)
{
    return log->cut_count + log->txn_generation;
}

static bool has_opens(const struct stele_log *log, const struct stele_txn_index *index)
{
    return index->opens != NULL && index->opens_generation == generation_of(log);
}

static bool is_first(const struct stele_log *log, int at)
{
    return at == 0 || log->segments[at]->base_offset <= log->log_start_offset;
}

static void drop_replay(struct stele_txn_check *check)
{
    stele_slice_release(&check->step.slice);
    stele_txn_index_close(&check->replay.file);
    stele_producers_free(check->replay.producers);
    stele_mem_free(check->env->mem, check->replay.entries);
    check->replay = (struct replay){.entries = NULL};
    check->phase = CHOOSING;
}

static enum stele_err take_opens(struct replay *replay, const struct stele_txn_index *index)
{
    enum stele_err err = STELE_OK;
    for (int i = 0; i < index->open_count && err == STELE_OK; i++) {
        const struct stele_batch_header header = {.base_offset = index->opens[i].first_offset,
                                                  .producer_id = index->opens[i].producer_id,
                                                  .attributes = STELE_BATCH_TRANSACTIONAL,
                                                  .record_count = 1};
        struct stele_completed_txn ignored;
        err = stele_producers_reserve(replay->producers, header.producer_id, 1);
        if (err == STELE_OK)
            (void)stele_producers_apply(replay->producers, &header, NULL, &ignored);
    }
    return err;
}

static enum stele_err choose(struct stele_log *log, struct stele_txn_check *check, int at)
{
    char name[STELE_SEGMENT_NAME_BYTES];
    const int target = at;
    const struct stele_txn_index *wanted = &log->segments[at]->txns;
    const bool is_known = wanted->checked_from <= wanted->base_offset && !wanted->lacks_opens;
    while (!is_known && !is_first(log, at) && log->segments[at]->txns.lacks_opens &&
           !has_opens(log, &log->segments[at]->txns))
        at--;
    const struct stele_txn_index *index = &log->segments[at]->txns;
    struct replay *replay = &check->replay;
    *replay = (struct replay){.base_offset = index->base_offset,
                              .end_offset = stele_log__bound(log, at),
                              .offset = index->base_offset,
                              .was_active = at + 1 == log->segment_count,
                              .is_compacted = index->base_offset < log->compaction.state.gaps_below,
                              .is_first = is_first(log, at),
                              .has_opens = has_opens(log, index),
                              .is_known = is_known && at == target,
                              .known_count = index->is_loaded ? index->count : index->evicted_count,
                              .known_crc = stele_txn_index_crc(index),
                              .undecided_from = INT64_MAX,
                              .producers = stele_producers_new(log->env->mem, INT64_MAX)};
    check->start_offset = log->log_start_offset;
    check->phase = LOADING;
    stele_segment_name(index->base_offset, ".snapshot", name);
    enum stele_err err =
        replay->producers == NULL ? STELE_NO_MEMORY : stele_path_join(check->snapshot_path, log->dir, name);
    if (err == STELE_OK)
        err = stele_txn_index_init(&replay->file, log->env, NULL, stele_cached_file_path(index->file),
                                   index->base_offset, true);
    return err == STELE_OK && replay->has_opens ? take_opens(replay, index) : err;
}

static void add_open(void *arg, const struct stele_producer_entry *entry)
{
    struct stele_txn_index *index = arg;
    if (entry->txn_first_offset < 0)
        return;
    if (index->opens != NULL)
        index->opens[index->open_count] = (struct stele_open_txn){entry->producer_id, entry->txn_first_offset};
    index->open_count++;
}

/* Tells the next segment which transactions are open at its base. */
static enum stele_err pass_opens(struct stele_log *log, const struct replay *replay, struct stele_txn_index *next)
{
    stele_mem_free(log->env->mem, next->opens);
    next->opens = NULL;
    next->open_count = 0;
    stele_producers_each(replay->producers, add_open, next);
    next->opens = stele_mem_array(log->env->mem, STELE_MEM_INDEX, (size_t)next->open_count + 1, sizeof(*next->opens));
    next->open_count = 0;
    if (next->opens == NULL)
        return STELE_NO_MEMORY;
    stele_producers_each(replay->producers, add_open, next);
    next->opens_generation = generation_of(log);
    return STELE_OK;
}

/* Adds the entries that were appended during the check, and hands all to the index. */
static enum stele_err hand_over(struct stele_txn_check *check, struct stele_txn_index *index)
{
    struct replay *replay = &check->replay;
    enum stele_err err = STELE_OK;
    const size_t bytes = (size_t)replay->count * sizeof(*replay->entries);
    const bool is_same = replay->fault == NULL && replay->count == replay->file.count &&
                         (bytes == 0 || memcmp(replay->entries, replay->file.entries, bytes) == 0);
    for (int i = stele_aborted_txn_find(index->entries, index->count, replay->end_offset);
         replay->was_active && i < index->count && err == STELE_OK; i++)
        err = add_entry(check, &index->entries[i]);
    if (err != STELE_OK)
        return err;
    stele_txn_index_adopt(index, replay->entries, replay->count, is_same);
    replay->entries = NULL;
    index->checked_from = index->base_offset;
    index->lacks_opens = false;
    index->undecided_from = replay->undecided_from;
    index->undecided_end = replay->undecided_end;
    return STELE_OK;
}

/* Beside damage the file may know more than the batches do, so it stays. */
static enum stele_err rebuild_file(struct stele_log *log, struct stele_txn_check *check, struct stele_txn_index *index)
{
    if (check->replay.fault == NULL || log->damaged_count > 0)
        return STELE_OK;
    check->has_rebuilt = true;
    STELE_METRIC_ADD(log->env->metrics, log_index_rebuilds, 1);
    stele_trace(log->env, STELE_TRACE_TXN_INDEX_REBUILT, log->name, check->replay.fault, index->base_offset, 0, 0);
    stele_log__touch(log);
    stele_log__note(log, STELE_HISTORY_REBUILD, index->base_offset, 0, STELE_REASON_INDEX_WRONG);
    const enum stele_err err = stele_txn_index_replace(index);
    return err == STELE_OK || err == STELE_NO_SPACE || err == STELE_NO_MEMORY
               ? STELE_OK /* the entries in memory are right, and the next check tries again */
               : stele_log__fail(log, err, "a transaction index that could not be written");
}

static enum stele_err finish(struct stele_log *log, struct stele_txn_check *check, int at)
{
    struct replay *replay = &check->replay;
    struct stele_txn_index *index = &log->segments[at]->txns;
    enum stele_err err = STELE_OK;
    (void)stored_at(check, INT64_MAX);
    if (replay->was_active && !index->is_loaded) { /* it was rolled and evicted */
        drop_replay(check);
        return STELE_OK;
    }
    if (!replay->was_active) {
        struct stele_txn_index *next = &log->segments[at + 1]->txns;
        const struct stele_completed_txn at_end = {.last_offset = replay->end_offset - 1};
        index->stable_offset = stele_producers_lso_after(replay->producers, &at_end);
        if (next->lacks_opens || next->base_offset < log->compaction.state.gaps_below)
            err = pass_opens(log, replay, next);
    }
    if (err == STELE_OK)
        err = hand_over(check, index);
    if (err == STELE_OK)
        err = rebuild_file(log, check, index);
    if (err == STELE_OK && at + 1 < log->segment_count)
        stele_txn_index_retire(index);
    check->is_done = replay->base_offset == check->target_base;
    drop_replay(check);
    return err;
}

/* The markers of the open transactions may be among the offsets that are skipped. */
static void skip_to(struct replay *replay, int64_t offset)
{
    const int64_t first_open = stele_producers_first_unstable(replay->producers);
    if (first_open >= 0) {
        replay->undecided_from = stele_min_i64(replay->undecided_from, first_open);
        replay->undecided_end = offset;
    }
    stele_producers_clear(replay->producers, offset);
    replay->offset = offset;
}

/* Prepares the next job of the replay, or finishes it. */
static enum stele_err go_on(struct stele_log *log, struct stele_txn_check *check, int at)
{
    struct replay *replay = &check->replay;
    while (replay->offset < replay->end_offset) {
        if (stele_log__is_damaged(log, replay->offset)) {
            skip_to(replay, stele_log_damage_end(log, replay->offset));
            continue;
        }
        int64_t end_offset = replay->end_offset;
        for (int i = 0; i < log->damaged_count; i++) {
            if (log->damaged[i].first_offset > replay->offset)
                end_offset = stele_min_i64(end_offset, log->damaged[i].first_offset);
        }
        check->step = (struct stele_log_doubt){.offset = replay->offset,
                                               .end_offset = end_offset,
                                               .max_bytes = check->step_bytes,
                                               .see = see_batch,
                                               .see_arg = check};
        const enum stele_err err = stele_log__verify_begin(log, at, &check->step);
        check->step.epoch.epoch = -1; /* leader epochs do not matter here */
        check->step.end_offset = end_offset;
        if (err != STELE_END)
            return err;
        replay->offset = end_offset;
    }
    return finish(log, check, at);
}

static enum stele_err after_load(struct stele_log *log, struct stele_txn_check *check, int at)
{
    struct replay *replay = &check->replay;
    struct stele_txn_index *index = &log->segments[at]->txns;
    if (replay->is_as_known) {
        if (!index->is_loaded && !replay->was_active) {
            stele_txn_index_adopt(index, replay->file.entries, replay->file.count, true);
            replay->file.entries = NULL;
            stele_txn_index_retire(index);
        }
        check->is_done = true;
        return STELE_OK;
    }
    const enum stele_err err = replay->has_opens ? STELE_OK : stele_log__check_snapshot(log, replay->producers);
    if (err == STELE_CORRUPT)
        discard_snapshot(replay);
    else if (err != STELE_OK)
        return stele_log__settle_read(log, err);
    if (replay->lacks_snapshot) {
        index->lacks_opens = true;
        drop_replay(check);
        return STELE_OK;
    }
    check->phase = REPLAYING;
    return go_on(log, check, at);
}

static enum stele_err after_step(struct stele_log *log, struct stele_txn_check *check, int at)
{
    struct replay *replay = &check->replay;
    struct stele_log_doubt *step = &check->step;
    const int64_t before = replay->offset;
    const enum stele_err err = stele_log_doubt_end(log, step);
    if (err != STELE_OK && err != STELE_DAMAGED_RANGE)
        return err;
    replay->offset = stele_max_i64(before, step->err == STELE_END ? step->end_offset : step->cursor.next_offset);
    /* Corruption among deleted records is not recorded as damage. */
    if (step->err == STELE_CORRUPT && replay->offset < log->log_start_offset)
        skip_to(replay, log->log_start_offset);
    replay->stalls = replay->offset == before ? replay->stalls + 1 : 0;
    return replay->stalls > STALLS_MAX ? STELE_IO : go_on(log, check, at);
}

/* -1: it has been deleted. */
static int segment_at(const struct stele_log *log, int64_t base_offset)
{
    const int at = stele_log__floor(log, base_offset);
    return log->segments[at]->base_offset == base_offset ? at : -1;
}

bool stele_txn_check_step(struct stele_log *log, struct stele_txn_check *check)
{
    check->err = check->err == STELE_OK ? stele_log__usable(log) : stele_log__settle_read(log, check->err);
    if (check->err != STELE_OK || check->generation != generation_of(log) || segment_at(log, check->target_base) < 0)
        return false;
    const int at = check->phase == CHOOSING ? -1 : segment_at(log, check->replay.base_offset);
    if (at < 0)
        drop_replay(check);
    else
        check->err = check->phase == LOADING ? after_load(log, check, at) : after_step(log, check, at);
    if (check->err == STELE_OK && !check->is_done && check->phase == CHOOSING)
        check->err = choose(log, check, segment_at(log, check->target_base));
    return check->err == STELE_OK && !check->is_done;
}

struct stele_txn_check *stele_txn_check_new(struct stele_log *log, int64_t segment_base, int64_t step_bytes)
{
    struct stele_txn_check *check = stele_mem_alloc(log->env->mem, STELE_MEM_LOG, sizeof(*check));
    if (check == NULL)
        return NULL;
    check->env = log->env;
    check->target_base = segment_base;
    check->step_bytes = step_bytes;
    check->generation = generation_of(log);
    return check;
}

bool stele_txn_check_has_rebuilt(const struct stele_txn_check *check)
{
    return check->has_rebuilt;
}

enum stele_err stele_txn_check_end(struct stele_txn_check *check)
{
    if (check == NULL)
        return STELE_OK;
    const enum stele_err err = check->err;
    drop_replay(check);
    stele_mem_free(check->env->mem, check);
    return err;
}
