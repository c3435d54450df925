/* Chooses one history, and a source for each of its offsets. */
#include "base/check.h"
#include "base/guard.h"
#include "storage/inspect/salvage_struct.h"

static void tell(const struct stele_salvaging *s, enum stele_salvage_kind kind, const char *dir, int64_t first,
                 int64_t end)
{
    const struct stele_salvage_range range = {.kind = kind, .first_offset = first, .last_offset = end - 1, .dir = dir};
    s->options->found(s->options->arg, &range);
}

static bool has_epoch_at(const struct stele_salvage_copy *copy, const struct stele_salvage_run *run)
{
    for (int i = 0; i < copy->run_count && copy->runs[i].first < run->end; i++) {
        if (&copy->runs[i] != run && copy->runs[i].epoch == run->epoch && copy->runs[i].end >= run->end)
            return true;
    }
    return stele_epoch_cache_epoch_at(&copy->epochs, run->end - 1) == run->epoch;
}

static bool has_rival(const struct stele_salvaging *s, const struct stele_salvage_copy *copy, int64_t offset)
{
    for (const struct stele_salvage_copy *other = s->copies; other < s->copies + s->copy_count; other++) {
        if (other != copy && other->run_count > 0 && other->runs[other->run_count - 1].end > offset)
            return true;
    }
    return false;
}

/* A single batch whose epoch is not in its copy's file is corrupt, unless it is in order and another input has it.
 * A set-aside has no such file, so there the batches before and after it suffice. They also do for a new
 * epoch above the recovery point, which only the next flush writes. A last batch there counts unless it would displace
 * records of another copy. */
static void drop_corrupt_epochs(struct stele_salvaging *s, struct stele_salvage_copy *copy)
{
    int kept = 0;
    for (int i = 0; i < copy->run_count; i++) {
        struct stele_salvage_run run = copy->runs[i];
        const bool is_in_order = (kept == 0 || copy->runs[kept - 1].epoch <= run.epoch) &&
                                 (i + 1 == copy->run_count || run.epoch <= copy->runs[i + 1].epoch);
        const bool is_new = is_in_order && copy->recovery_point >= 0 && run.first >= copy->recovery_point &&
                            run.epoch > stele_epoch_cache_latest(&copy->epochs);
        run.is_confirmed |= i + 1 < copy->run_count ? is_new || (is_in_order && copy->epochs.count == 0)
                                                    : is_new && !has_rival(s, copy, run.first);
        for (int k = 0; k < s->copy_count && is_in_order && !run.is_confirmed; k++)
            run.is_confirmed = s->copies[k].dir != copy->dir && has_epoch_at(&s->copies[k], &run);
        if (run.is_confirmed || !STELE_GUARD(181))
            copy->runs[kept++] = run;
        else if (is_new)
            tell(s, STELE_SALVAGE_DIVERGED, copy->dir, run.first, run.end);
        copy->end = stele_max_i64(copy->end, run.end);
    }
    copy->run_count = kept;
}

/* Of its last record, also if that is corrupt. */
static int32_t last_epoch(const struct stele_salvage_copy *copy)
{
    int at = copy->run_count - 1;
    while (at >= 0 && copy->runs[at].end_pos == 0)
        at--;
    const int32_t listed = stele_epoch_cache_epoch_at(&copy->epochs, copy->end - 1);
    if (at < 0)
        return listed;
    return copy->runs[at].end < copy->end && listed > copy->runs[at].epoch ? listed : copy->runs[at].epoch;
}

static bool is_diverged(const struct stele_salvage_copy *copy)
{
    return copy->run_count > 0 && copy->runs[copy->run_count - 1].end > copy->agreed;
}

/* The offset up to which the history is known to have `epoch`. One leader wrote the epoch, so any copy that has it at
 * a lower offset has the same records up to there. Recovery may have rebuilt leader-epoch-checkpoint around a corrupt
 * range, so where an epoch ends in that file counts only up to `committed`. */
static int64_t epoch_end(const struct stele_salvaging *s, const struct stele_salvage_copy *chosen, int32_t epoch,
                         int64_t committed)
{
    int64_t end = 0, listed_end = 0;
    int32_t listed = -1;
    if (epoch == last_epoch(chosen))
        return INT64_MAX;
    stele_epoch_cache_end_offset(&chosen->epochs, epoch, chosen->end, &listed, &listed_end);
    listed_end = listed == epoch ? stele_min_i64(listed_end, committed) : 0;
    for (const struct stele_salvage_copy *copy = s->copies; copy < s->copies + s->copy_count; copy++) {
        for (int i = 0; i < copy->run_count && copy->runs[i].first < copy->agreed; i++) {
            if (copy->runs[i].epoch == epoch)
                end = stele_max_i64(end, stele_min_i64(copy->runs[i].end, copy->agreed));
            else if (copy->runs[i].epoch > epoch)
                listed_end = stele_min_i64(listed_end, copy->runs[i].first);
        }
    }
    return stele_max_i64(end, listed_end);
}

/* Raises `agreed` as far as the copy's batches prove it. */
static bool agree(const struct stele_salvaging *s, const struct stele_salvage_copy *chosen,
                  struct stele_salvage_copy *copy)
{
    const int64_t before = copy->agreed;
    int32_t tried = -1;
    if (last_epoch(copy) >= 0 && last_epoch(copy) == last_epoch(chosen))
        copy->agreed = copy->end;
    for (const struct stele_salvage_copy *aside = copy + 1; aside < s->copies + s->copy_count; aside++) {
        if (copy->aside == 0 && aside->dir == copy->dir && aside->first_base == copy->end && aside->agreed > copy->end)
            copy->agreed = copy->end; /* they were one log */
    }
    for (int i = copy->run_count - 1; i >= 0 && copy->runs[i].end > copy->agreed; i--) {
        const struct stele_salvage_run *run = &copy->runs[i];
        if (run->epoch == tried || run->epoch < 0)
            continue;
        tried = run->epoch;
        const int64_t end = STELE_GUARD(182) ? epoch_end(s, chosen, run->epoch, copy->high_watermark) : INT64_MAX;
        const bool has_gap = i + 1 < copy->run_count && run[1].end_pos == 0 && run[1].first == run->end;
        copy->agreed = stele_max_i64(copy->agreed, stele_min_i64(run[has_gap ? 1 : 0].end, end));
    }
    return copy->agreed > before;
}

static void follow(struct stele_salvaging *s, struct stele_salvage_copy *chosen)
{
    for (int i = 0; i < s->copy_count; i++)
        s->copies[i].agreed = 0;
    chosen->agreed = chosen->end;
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (int i = 0; i < s->copy_count; i++)
            has_grown |= agree(s, chosen, &s->copies[i]);
    }
    s->report.high_watermark = -1;
    for (int i = 0; i < s->copy_count; i++) {
        if (!is_diverged(&s->copies[i]))
            s->report.high_watermark = stele_max_i64(s->report.high_watermark, s->copies[i].high_watermark);
    }
}

/* A deposed leader can hold uncommitted records of a higher epoch than the last committed record. */
static void choose_history(struct stele_salvaging *s)
{
    struct stele_salvage_copy *chosen = s->copies, *const end = s->copies + s->copy_count;
    for (struct stele_salvage_copy *copy = s->copies; copy < end; copy++) {
        const int32_t epoch = last_epoch(copy), highest = last_epoch(chosen);
        if (epoch > highest || (epoch == highest && copy->end > chosen->end))
            chosen = copy;
    }
    follow(s, chosen);
    for (struct stele_salvage_copy *copy = s->copies; copy < end; copy++) {
        if (is_diverged(copy) && copy->high_watermark > copy->agreed && chosen->high_watermark >= 0 &&
            s->report.high_watermark <= copy->agreed) {
            follow(s, copy);
            return;
        }
    }
}

/* Sets the bounds of the log, and leaves out what is of other histories. */
static void settle_bounds(struct stele_salvaging *s)
{
    struct stele_salvage_report *report = &s->report;
    int64_t first_base = INT64_MAX;
    for (struct stele_salvage_copy *copy = s->copies; copy < s->copies + s->copy_count; copy++) {
        const int64_t bound = is_diverged(copy) ? copy->agreed : INT64_MAX;
        report->start_offset = stele_max_i64(report->start_offset, stele_min_i64(copy->start, bound));
        report->end_offset = stele_max_i64(report->end_offset, stele_min_i64(copy->end, bound));
        report->is_compacted |= copy->compaction.gaps_below > 0;
        if (bound > 0)
            first_base = stele_min_i64(first_base, copy->first_base);
        if (copy->compaction.gaps_below > bound && STELE_GUARD(183))
            copy->agreed = 0; /* it may have removed records in favour of ones that this history lacks */
        else
            s->compaction.gaps_below = stele_max_i64(s->compaction.gaps_below, copy->compaction.gaps_below);
        if (is_diverged(copy))
            tell(s, STELE_SALVAGE_DIVERGED, copy->dir, stele_max_i64(copy->agreed, copy->runs[0].first),
                 copy->runs[copy->run_count - 1].end);
    }
    if (first_base < INT64_MAX)
        report->start_offset = stele_max_i64(report->start_offset, first_base);
    report->end_offset = stele_max_i64(report->end_offset, report->start_offset);
}

/* From where on a run may be part of a log whose tombstones below `horizon` may be gone. Below it, the run must hold
 * nothing that they supersede, and it must not itself lack later tombstones. */
static int64_t usable_from(const struct stele_salvage_copy *copy, const struct stele_salvage_run *run, int64_t horizon)
{
    const struct stele_compaction state = run->has_state ? copy->compaction : STELE_COMPACTION_NONE;
    if (!STELE_GUARD(184))
        return run->first;
    if (state.tombstone_horizon > horizon)
        return stele_max_i64(run->first, state.tombstone_horizon);
    const bool is_clean = stele_max_i64(state.cleaned_offset, state.tombstone_horizon) >= horizon;
    return is_clean ? run->first : stele_max_i64(run->first, horizon);
}

/* The longest piece that begins at `offset`. Among equals it takes that of the first input. */
static struct stele_salvage_piece choose_piece(struct stele_salvaging *s, int64_t offset, int64_t horizon)
{
    struct stele_salvage_piece piece = {.first = offset, .end = offset};
    int64_t resumes = s->report.end_offset;
    for (struct stele_salvage_copy *copy = s->copies; copy < s->copies + s->copy_count; copy++) {
        for (; copy->at < copy->run_count; copy->at++) {
            const struct stele_salvage_run *run = &copy->runs[copy->at];
            const int64_t from = usable_from(copy, run, horizon), end = stele_min_i64(run->end, copy->agreed);
            if (end <= stele_max_i64(offset, from))
                continue;
            if (from > offset)
                resumes = stele_min_i64(resumes, from);
            else if (end > piece.end)
                piece = (struct stele_salvage_piece){.first = offset, .end = end, .copy = copy, .run = run};
            break;
        }
    }
    if (piece.copy == NULL)
        piece.end = resumes;
    return piece;
}

static enum stele_err choose_pieces(struct stele_salvaging *s, int64_t horizon)
{
    s->piece_count = 0;
    s->report.missing_offsets = 0;
    for (int i = 0; i < s->copy_count; i++)
        s->copies[i].at = 0;
    for (int64_t offset = s->report.start_offset; offset < s->report.end_offset;) {
        const struct stele_salvage_piece piece = choose_piece(s, offset, horizon);
        struct stele_salvage_piece *pieces = stele_salvage__grow(s, s->pieces, s->piece_count, sizeof(piece));
        if (pieces == NULL)
            return STELE_NO_MEMORY;
        STELE_ASSERT(piece.end > offset && piece.end <= s->report.end_offset);
        s->pieces = pieces;
        pieces[s->piece_count++] = piece;
        s->report.missing_offsets += piece.copy == NULL ? piece.end - offset : 0;
        offset = piece.end;
    }
    return STELE_OK;
}

static int64_t first_missing(const struct stele_salvaging *s)
{
    for (int i = 0; i < s->piece_count; i++) {
        if (s->pieces[i].copy == NULL)
            return s->pieces[i].first;
    }
    return INT64_MAX;
}

/* Takes the highest horizon, unless copies with a lower one miss less and have every tombstone below it. */
static enum stele_err choose_horizon(struct stele_salvaging *s)
{
    int64_t highest = 0;
    for (int i = 0; i < s->copy_count; i++) {
        if (s->copies[i].agreed > 0)
            highest = stele_max_i64(highest, s->copies[i].compaction.tombstone_horizon);
    }
    enum stele_err err = choose_pieces(s, highest);
    int64_t fewest = s->report.missing_offsets;
    s->compaction.tombstone_horizon = highest;
    for (int i = 0; i < s->copy_count && err == STELE_OK; i++) {
        const int64_t horizon = s->copies[i].compaction.tombstone_horizon;
        err = choose_pieces(s, horizon);
        if (s->report.missing_offsets < fewest && first_missing(s) >= highest) {
            fewest = s->report.missing_offsets;
            s->compaction.tombstone_horizon = horizon;
        }
    }
    return err == STELE_OK ? choose_pieces(s, s->compaction.tombstone_horizon) : err;
}

static void tell_missing(struct stele_salvaging *s, const struct stele_salvage_piece *piece)
{
    tell(s, STELE_SALVAGE_MISSING, NULL, piece->first, piece->end);
    s->compaction.gaps_below = stele_max_i64(s->compaction.gaps_below, piece->end);
    for (const struct stele_salvage_copy *copy = s->copies; copy < s->copies + s->copy_count; copy++) {
        for (int i = 0; i < copy->run_count && copy->runs[i].first < piece->end; i++) {
            const int64_t first = stele_max_i64(copy->runs[i].first, piece->first);
            const int64_t end = stele_min_i64(stele_min_i64(copy->runs[i].end, copy->agreed), piece->end);
            if (first < end && first >= copy->lost_below)
                tell(s, STELE_SALVAGE_STALE, copy->dir, first, end);
        }
        if (piece->first < copy->lost_below)
            tell(s, STELE_SALVAGE_STALE, copy->dir, piece->first, stele_min_i64(piece->end, copy->lost_below));
    }
}

enum stele_err stele_salvage__plan(struct stele_salvaging *s)
{
    for (int i = 0; i < s->copy_count; i++)
        drop_corrupt_epochs(s, &s->copies[i]);
    choose_history(s);
    settle_bounds(s);
    const enum stele_err err = choose_horizon(s);
    for (int i = 0, first = 0; i < s->piece_count && err == STELE_OK; i++) {
        const struct stele_salvage_piece *piece = &s->pieces[i];
        if (piece->copy == NULL)
            tell_missing(s, piece);
        else if (i + 1 < s->piece_count && piece[1].copy != NULL && piece[1].copy->dir == piece->copy->dir)
            continue;
        else
            tell(s, STELE_SALVAGE_COPIED, piece->copy->dir, s->pieces[first].first, piece->end);
        first = i + 1;
    }
    s->compaction.gaps_below = stele_min_i64(s->compaction.gaps_below, s->report.end_offset);
    s->compaction.tombstone_horizon = stele_min_i64(s->compaction.tombstone_horizon, s->report.end_offset);
    return err;
}
