#include "storage/log/log_replay.h"

#include "base/guard.h"
#include "storage/segment/batch_order.h"

enum {
    GUARD_MARKER_MAY_BE_CLEANED = 266,
    GUARD_DELETED_MARKER_MAY_BE_CLEANED = 870,
    GUARD_NOTES_MISSING_PRODUCERS = 1502,
    GUARD_ACTIVE_SEGMENT_MAY_BE_CLEANED = 3446,
    GUARD_REPLAY_CHECKS_BASE_OFFSETS = 3464,
    GUARD_DELETED_DAMAGE_IS_NO_GAP = 3470,
    GUARD_SKIPPED_BATCH_IS_NO_GAP = 3471,
    GUARD_MISSING_SEGMENT_IS_NO_GAP = 3473,
};

/* The reading of one segment. */
struct walk {
    const struct stele_replay *replay;
    int64_t first_offset; /* the map end when the replay began */
    int at;
    int64_t bound;       /* the next segment's base offset, or INT64_MAX */
    int64_t next_offset; /* after the last batch that was in its place */
    bool has_skipped;    /* an invalid batch has followed that one */
};

static void begin_again(struct stele_producers *producers, int64_t offset)
{
    stele_producers_clear(producers,
                          STELE_GUARD(GUARD_NOTES_MISSING_PRODUCERS) ? offset : stele_producers_map_end(producers));
}

void stele_replay_pass_deleted(const struct stele_log *log, struct stele_producers *producers, int64_t start_offset,
                               int64_t offset)
{
    const int64_t map_end = stele_producers_map_end(producers);
    if (map_end >= start_offset || offset <= map_end)
        return;
    if (offset > log->compaction.state.gaps_below ||
        (stele_log_state_is_damaged(&log->state, map_end, offset) && STELE_GUARD(GUARD_DELETED_DAMAGE_IS_NO_GAP)))
        begin_again(producers, offset);
}

/* Below the log start offset, a marker may have been corrupt, and the cleaner has turned it into a legal gap. */
bool stele_replay_is_snapshot_stale(const struct stele_log *log, const struct stele_producers *producers,
                                    int64_t offset, int64_t start_offset)
{
    const struct stele_compaction *state = &log->compaction.state;
    const int64_t deleted_below =
        STELE_GUARD(GUARD_DELETED_MARKER_MAY_BE_CLEANED) ? stele_min_i64(start_offset, state->gaps_below) : 0;
    /* A truncation or a repair can make a cleaned segment the active one. */
    const int64_t cleaned_offset = STELE_GUARD(GUARD_ACTIVE_SEGMENT_MAY_BE_CLEANED) ? state->cleaned_offset : 0;
    return STELE_GUARD(GUARD_MARKER_MAY_BE_CLEANED) &&
           offset < stele_max_i64(state->tombstone_horizon, deleted_below) && log->segment_count > 0 &&
           offset < stele_max_i64(stele_log__active(log)->base_offset, cleaned_offset) &&
           stele_producers_first_unstable(producers) >= 0;
}

static enum stele_err read_control(struct stele_env *env, const struct stele_scanned *batch,
                                   struct stele_control *out_control)
{
    const enum stele_err err =
        batch->batch == NULL ? STELE_CORRUPT : stele_log__read_control(env, batch->batch, &batch->header, out_control);
    return err == STELE_OK || err == STELE_NO_MEMORY ? err : STELE_CORRUPT;
}

enum stele_err stele_replay_apply(const struct stele_log *log, struct stele_producers *producers, int64_t start_offset,
                                  const struct stele_scanned *batch, struct stele_replayed *out)
{
    const struct stele_batch_header *header = &batch->header;
    const int64_t next_offset = stele_batch_last_offset(header) + 1;
    const bool is_control = (header->attributes & STELE_BATCH_CONTROL) != 0;
    *out = (struct stele_replayed){};
    if (next_offset <= stele_producers_map_end(producers))
        return STELE_OK;
    stele_replay_pass_deleted(log, producers, start_offset, header->base_offset);
    /* A control batch without a record is what compaction leaves of a marker. */
    if (is_control ? header->record_count > 0 : header->producer_id != STELE_NO_PRODUCER_ID) {
        struct stele_control control;
        enum stele_err err = is_control ? read_control(log->env, batch, &control) : STELE_OK;
        if (err == STELE_OK)
            err = stele_producers_reserve(producers, header->producer_id, 1);
        if (err != STELE_OK)
            return err;
        out->is_abort_marker = is_control && control.type == STELE_CONTROL_ABORT;
        out->has_ended_txn = stele_producers_apply(producers, header, is_control ? &control : NULL, &out->txn);
    }
    stele_producers_set_map_end(producers, next_offset);
    return STELE_OK;
}

/* The batches before `offset` are corrupt or missing. */
static void lose_before(const struct walk *walk, int64_t offset)
{
    const struct stele_replay *replay = walk->replay;
    const int64_t map_end = stele_producers_map_end(replay->producers);
    if (map_end < replay->start_offset && offset > walk->first_offset)
        begin_again(replay->producers, stele_max_i64(map_end, stele_min_i64(offset, replay->end_offset)));
}

static enum stele_err skip(struct walk *walk, int64_t pos)
{
    walk->has_skipped = true;
    return walk->replay->on_skipped(walk->replay->arg, walk->at, pos);
}

/* No CRC covers a base offset. */
static bool is_in_place(const struct walk *walk, const struct stele_batch_header *header)
{
    const struct stele_replay *replay = walk->replay;
    const int64_t gaps_below = stele_max_i64(replay->log->compaction.state.gaps_below, replay->start_offset);
    const struct stele_batch_order order = {walk->next_offset, walk->has_skipped ? INT64_MAX : gaps_below, -1};
    return (stele_batch_place(&order, header) == STELE_BATCH_FOLLOWS && header->base_offset < walk->bound) ||
           !STELE_GUARD(GUARD_REPLAY_CHECKS_BASE_OFFSETS);
}

static enum stele_err take_batch(struct walk *walk, const struct stele_scanned *batch)
{
    const struct stele_replay *replay = walk->replay;
    const struct stele_batch_header *header = &batch->header;
    struct stele_replayed ignored;
    if (!is_in_place(walk, header))
        return skip(walk, batch->pos);
    if (walk->has_skipped && STELE_GUARD(GUARD_SKIPPED_BATCH_IS_NO_GAP))
        lose_before(walk, header->base_offset);
    walk->has_skipped = false;
    walk->next_offset = stele_batch_last_offset(header) + 1;
    if (header->base_offset >= replay->end_offset)
        return STELE_OK;
    if (replay->on_batch != NULL)
        replay->on_batch(replay->log->segments[walk->at], batch);
    /* No CRC covers the leader epoch either. */
    if (header->base_offset >= stele_producers_map_end(replay->producers) &&
        !stele_epoch_cache_contradicts(&replay->log->epochs, header->base_offset, header->partition_leader_epoch))
        stele_producers_enter_epoch(replay->producers, header->partition_leader_epoch);
    const enum stele_err err =
        stele_replay_apply(replay->log, replay->producers, replay->start_offset, batch, &ignored);
    return err == STELE_CORRUPT ? skip(walk, batch->pos) : err;
}

static enum stele_err read_segment(struct walk *walk, int64_t pos)
{
    const struct stele_segment *seg = walk->replay->log->segments[walk->at];
    struct stele_scan *scan = walk->replay->scan;
    struct stele_file *file = NULL;
    enum stele_err err = stele_cached_file_pin(seg->file, &file);
    if (err != STELE_OK)
        return err;
    err = stele_scan_start(scan, file, pos, seg->bytes);
    while (err == STELE_OK && walk->next_offset < walk->replay->end_offset) {
        struct stele_scanned batch;
        err = stele_scan_next(scan, &batch);
        if (err == STELE_OK)
            err = take_batch(walk, &batch);
        else if (err == STELE_CORRUPT && (err = skip(walk, scan->pos)) == STELE_OK)
            err = stele_scan_resync(scan, seg->base_offset);
    }
    stele_cached_file_unpin(seg->file);
    return err == STELE_END ? STELE_OK : err;
}

/* Whether offsets between the segment's last batch and the next segment are missing, and not compacted away. */
static bool ends_early(const struct walk *walk)
{
    const struct stele_log *log = walk->replay->log;
    return walk->bound != INT64_MAX && walk->next_offset < walk->bound && walk->bound > walk->replay->imported_below &&
           stele_compaction_file_gap(&log->compaction, log->segments[walk->at]->base_offset, walk->next_offset,
                                     walk->bound) == NULL;
}

enum stele_err stele_replay_run(const struct stele_replay *replay, int at, int64_t pos, int *out_at)
{
    const struct stele_log *log = replay->log;
    const int64_t first_offset = stele_producers_map_end(replay->producers);
    for (; at < log->segment_count && log->segments[at]->base_offset < replay->end_offset; at++, pos = 0) {
        struct walk walk = {.replay = replay,
                            .first_offset = first_offset,
                            .at = at,
                            .bound = at + 1 < log->segment_count ? log->segments[at + 1]->base_offset : INT64_MAX,
                            .next_offset = pos > 0 ? first_offset : log->segments[at]->base_offset};
        const enum stele_err err = read_segment(&walk, pos);
        *out_at = at;
        if (err != STELE_OK)
            return err;
        if (walk.has_skipped ? STELE_GUARD(GUARD_SKIPPED_BATCH_IS_NO_GAP)
                             : ends_early(&walk) && STELE_GUARD(GUARD_MISSING_SEGMENT_IS_NO_GAP))
            lose_before(&walk, walk.bound);
    }
    stele_replay_pass_deleted(log, replay->producers, replay->start_offset, replay->end_offset);
    stele_producers_set_map_end(replay->producers, replay->end_offset);
    return STELE_OK;
}
