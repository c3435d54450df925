/* Finds the runs of valid batches in the segments of an input. */
#include "base/crc32c.h"
#include "base/guard.h"
#include "storage/files/history.h"
#include "storage/files/log_state.h"
#include "storage/inspect/salvage_struct.h"
#include "storage/recovery/set_aside.h"

#include <stdio.h>
#include <string.h>

enum { STATE_BYTES_MAX = 1 << 28 };

static enum stele_err segment_path(const struct stele_salvaging *s, int segment, char out_path[STELE_PATH_BYTES])
{
    return stele_path_join(out_path, s->copies[s->segments[segment].copy].dir, s->segments[segment].name);
}

enum stele_err stele_salvage__open(struct stele_salvaging *s, int segment, int64_t pos)
{
    struct stele_vfs *vfs = s->env->vfs;
    char path[STELE_PATH_BYTES];
    int64_t bytes = 0;
    if (s->file != NULL)
        vfs->ops->close(s->file);
    s->file = NULL;
    enum stele_err err = segment_path(s, segment, path);
    if (err == STELE_OK)
        err = vfs->ops->open(vfs, path, STELE_OPEN_READ, &s->file);
    if (err == STELE_OK)
        err = vfs->ops->size(s->file, &bytes);
    return err == STELE_OK ? stele_scan_start(&s->scan, s->file, pos, bytes) : err;
}

enum stele_err stele_salvage__next(struct stele_salvaging *s, const char *dir, struct stele_scanned *out)
{
    const enum stele_err err = stele_scan_next(&s->scan, out);
    s->bytes_read += err == STELE_OK ? out->bytes : 0;
    if (s->options->progress != NULL)
        s->options->progress(s->options->arg, dir, s->bytes_read);
    return err;
}

/* One segment that is being read. */
struct reading {
    struct stele_salvage_copy *copy;
    int segment;
    int64_t limit;
    int64_t gaps_below; /* 0 if the compaction state does not describe this file */
    int64_t next;       /* after the last batch that counted */
    bool is_broken;     /* damage follows that batch */
    bool has_damage;
    uint32_t crc; /* of the file so far */
};

static enum stele_err add_run(struct stele_salvaging *s, const struct reading *reading, struct stele_salvage_run run)
{
    struct stele_salvage_copy *copy = reading->copy;
    struct stele_salvage_run *last = copy->run_count > 0 ? &copy->runs[copy->run_count - 1] : NULL;
    run.segment = reading->segment;
    run.has_state = reading->gaps_below == copy->compaction.gaps_below;
    if (last != NULL && last->epoch == run.epoch && last->is_listed == run.is_listed) {
        last->is_confirmed = run.is_confirmed = true;
        const bool passes_limit = last->end <= reading->limit && run.end > reading->limit;
        if (last->segment == run.segment && last->end_pos == run.pos && last->end == run.first && !passes_limit) {
            last->end = run.end;
            last->end_pos = run.end_pos;
            return STELE_OK;
        }
    }
    struct stele_salvage_run *runs = stele_salvage__grow(s, copy->runs, copy->run_count, sizeof(run));
    if (runs == NULL)
        return STELE_NO_MEMORY;
    copy->runs = runs;
    runs[copy->run_count++] = run;
    return STELE_OK;
}

/* Whether a neighbour confirms the base offset of a batch with a valid CRC. */
static bool is_in_place(const struct stele_salvaging *s, const struct reading *reading,
                        const struct stele_scanned *batch)
{
    const struct stele_batch_header *header = &batch->header;
    const int64_t base = header->base_offset, end = stele_batch_last_offset(header) + 1;
    uint8_t following[sizeof(int64_t)];
    if (base < reading->next)
        return false;
    if (header->record_count != end - base && base >= reading->gaps_below)
        return false; /* it was compacted, and nothing tells which tombstones are gone */
    if ((base == reading->next && !reading->is_broken) || !STELE_GUARD(180))
        return true;
    const int64_t pos = batch->pos + batch->bytes;
    const bool may_follow_gap = base <= reading->gaps_below && end <= reading->limit;
    if (pos == s->scan.end)
        return end == reading->limit || (end == reading->copy->end && end < reading->limit) || may_follow_gap;
    if (stele_file_read(s->file, following, sizeof(following), pos) != STELE_OK)
        return false;
    return stele_get_i64(following) == end || (stele_get_i64(following) > end && may_follow_gap);
}

static enum stele_err take_batch(struct stele_salvaging *s, struct reading *reading, const struct stele_scanned *batch)
{
    const int64_t base = batch->header.base_offset;
    const int32_t epoch = batch->header.partition_leader_epoch;
    const bool is_listed = stele_epoch_cache_epoch_at(&reading->copy->epochs, base) == epoch;
    const struct stele_salvage_run run = {.first =
                                              reading->is_broken || base > reading->gaps_below ? base : reading->next,
                                          .end = stele_batch_last_offset(&batch->header) + 1,
                                          .pos = batch->pos,
                                          .end_pos = batch->pos + batch->bytes,
                                          .epoch = epoch,
                                          .is_listed = is_listed,
                                          .is_confirmed = is_listed};
    reading->next = run.end;
    reading->is_broken = false;
    return add_run(s, reading, run);
}

static enum stele_err read_segment(struct stele_salvaging *s, struct reading *reading)
{
    struct stele_scanned batch;
    reading->next = s->segments[reading->segment].base;
    enum stele_err err = stele_salvage__open(s, reading->segment, 0);
    while (err == STELE_OK) {
        err = stele_salvage__next(s, reading->copy->dir, &batch);
        if (err == STELE_OK && is_in_place(s, reading, &batch)) {
            reading->has_damage |= batch.batch == NULL; /* too large to see, so the file's CRC says nothing */
            if (batch.batch != NULL && reading->gaps_below > 0)
                reading->crc = stele_crc32c(reading->crc, batch.batch, (size_t)batch.bytes);
            err = take_batch(s, reading, &batch);
        } else if (err != STELE_END) {
            reading->is_broken = reading->has_damage = true;
            err = err == STELE_CORRUPT ? stele_scan_resync(&s->scan, reading->next) : err;
        }
    }
    return err == STELE_END ? STELE_OK : err;
}

/* A cleaned segment that is not as the state lists it may be of another clean, or have a corrupt base offset that
 * passes for a gap. Only its whole batches count then. `*inout_floor` is where the next segment may begin. */
static enum stele_err scan_segment(struct stele_salvaging *s, const struct stele_compaction_file *state, int segment,
                                   int64_t *inout_floor)
{
    const int64_t base = s->segments[segment].base;
    struct stele_salvage_copy *copy = &s->copies[s->segments[segment].copy];
    const struct stele_compacted_segment *entry = stele_compaction_file_find(state, base);
    const struct reading plain = {.copy = copy, .segment = segment, .limit = s->segments[segment].limit};
    const int run_count = copy->run_count;
    struct reading reading = plain;
    char path[STELE_PATH_BYTES];
    enum stele_err err = segment_path(s, segment, path);
    if (err == STELE_OK && entry != NULL)
        err = stele_compacted_segment_check(s->env->vfs, path, entry);
    if (err == STELE_OK && base >= state->lost_below) {
        reading.gaps_below = copy->compaction.gaps_below;
        if (entry != NULL)
            *inout_floor = reading.limit = entry->next_offset;
    }
    if (err == STELE_OK || err == STELE_CORRUPT || err == STELE_IO)
        err = read_segment(s, &reading);
    if (err != STELE_OK || reading.gaps_below == 0)
        return err;
    if (entry != NULL && !reading.has_damage && reading.crc != entry->file_crc) {
        copy->run_count = run_count;
        reading = plain;
        return read_segment(s, &reading);
    }
    /* A gap that no clean left may be what an earlier salvage found missing, so it stays missing. */
    if (entry == NULL || entry->end_offset != reading.next || entry->next_offset == reading.next)
        return STELE_OK;
    return add_run(s, &reading,
                   (struct stele_salvage_run){
                       .first = reading.next, .end = entry->next_offset, .epoch = -1, .is_confirmed = true});
}

/* `cleaned_offset` tells of a clean where the state cannot be read, or where Kafka kept none. Nobody knows then which
 * tombstones are gone, so the cleaned batches count only if there is no other input to mix them with. */
static enum stele_err load_state(struct stele_salvaging *s, struct stele_salvage_copy *copy, int64_t cleaned_offset,
                                 struct stele_compaction_file *out_state)
{
    char name[64] = STELE_COMPACTION_FILE, path[STELE_PATH_BYTES];
    uint8_t *bytes = NULL;
    size_t count = 0;
    if (copy->aside > 0)
        (void)snprintf(name, sizeof(name), STELE_COMPACTION_FILE ".aside-%lld", (long long)copy->aside);
    enum stele_err err = stele_path_join(path, copy->dir, name);
    if (err == STELE_OK)
        err = stele_vfs_read_whole(s->env->vfs, s->env->mem, STELE_MEM_TOOL, path, STATE_BYTES_MAX, &bytes, &count);
    if (err == STELE_OK)
        err = stele_compaction_file_parse(s->env->mem, bytes, count, out_state);
    stele_mem_free(s->env->mem, bytes);
    copy->lost_below = err == STELE_OK ? out_state->lost_below : copy->aside == 0 ? cleaned_offset : 0;
    if (copy->lost_below > 0 && s->options->input_count == 1) {
        out_state->state.gaps_below = stele_max_i64(out_state->state.gaps_below, copy->lost_below);
        out_state->state.tombstone_horizon = stele_max_i64(out_state->state.tombstone_horizon, copy->lost_below);
        out_state->lost_below = copy->lost_below = 0;
    }
    return err == STELE_NO_MEMORY ? err : STELE_OK;
}

/* It moves s->copies. */
static enum stele_err add_copy(struct stele_salvaging *s, const char *dir, int64_t aside)
{
    struct stele_salvage_copy *copies = stele_salvage__grow(s, s->copies, s->copy_count, sizeof(*copies));
    if (copies == NULL)
        return STELE_NO_MEMORY;
    s->copies = copies;
    copies[s->copy_count] = (struct stele_salvage_copy){
        .dir = dir, .aside = aside, .first_base = INT64_MAX, .high_watermark = -1, .recovery_point = -1};
    stele_epoch_cache_init(&copies[s->copy_count++].epochs, s->env->mem);
    return STELE_OK;
}

/* Of the last batch below `end` in the runs [from, to); -1: none. */
static int32_t epoch_below(const struct stele_salvage_run *runs, int from, int to, int64_t end)
{
    while (to > from && (runs[to - 1].first >= end || runs[to - 1].end_pos == 0))
        to--;
    return to > from ? runs[to - 1].epoch : -1;
}

/* The runs from `added` on are of one segment. If they overlap earlier ones, one side is of another time, as from a
 * backup. The side with the lower epoch there, or else the shorter one, becomes a copy of its own. */
static enum stele_err split_overlap(struct stele_salvaging *s, int at, int added)
{
    struct stele_salvage_run *runs = s->copies[at].runs;
    const int count = s->copies[at].run_count;
    int first = added;
    while (first > 0 && added < count && runs[first - 1].end > runs[added].first)
        first--;
    if (first == added)
        return STELE_OK;
    const int64_t end = stele_min_i64(runs[added - 1].end, runs[count - 1].end);
    const int32_t earlier = epoch_below(runs, first, added, end), later = epoch_below(runs, added, count, end);
    const bool keeps_earlier = earlier > later || (earlier == later && runs[added - 1].end > end);
    const int from = keeps_earlier ? added : first, to = keeps_earlier ? count : added;
    const enum stele_err err = add_copy(s, s->copies[at].dir, -1);
    if (err != STELE_OK)
        return err;
    struct stele_salvage_copy *overlap = &s->copies[s->copy_count - 1];
    overlap->runs = stele_mem_raw(s->env->mem, STELE_MEM_TOOL, (size_t)(to - from) * sizeof(*runs));
    if (overlap->runs == NULL)
        return STELE_NO_MEMORY;
    overlap->compaction = s->copies[at].compaction;
    overlap->run_count = to - from;
    s->copies[at].run_count -= to - from;
    memcpy(overlap->runs, runs + from, (size_t)(to - from) * sizeof(*runs));
    memmove(runs + from, runs + to, (size_t)(count - to) * sizeof(*runs));
    return STELE_OK;
}

static enum stele_err scan_copy(struct stele_salvaging *s, int at, int first_segment, int64_t cleaned_offset)
{
    struct stele_salvage_copy *copy = &s->copies[at];
    struct stele_compaction_file state = {.segments = NULL};
    int64_t next_base = INT64_MAX, floor = 0;
    for (int i = s->segment_count - 1; i >= first_segment; i--) {
        if (s->segments[i].copy == at) {
            s->segments[i].limit = stele_min_i64(s->segments[i].limit, next_base);
            next_base = s->segments[i].base;
        }
    }
    copy->first_base = next_base;
    enum stele_err err = load_state(s, copy, cleaned_offset, &state);
    copy->compaction = state.state;
    copy->start = stele_max_i64(copy->start, state.first_base);
    for (int i = first_segment; i < s->segment_count && err == STELE_OK; i++) {
        const int added = s->copies[at].run_count;
        if (s->segments[i].copy == at && s->segments[i].base >= floor)
            err = scan_segment(s, &state, i, &floor);
        if (err == STELE_OK)
            err = split_overlap(s, at, added);
    }
    stele_mem_free(s->env->mem, state.segments);
    return err;
}

struct listing {
    struct stele_salvaging *s;
    const char *dir;
    int first_copy; /* the log itself */
};

static enum stele_err find_copy(const struct listing *listing, int64_t aside, int *out_at)
{
    struct stele_salvaging *s = listing->s;
    for (*out_at = listing->first_copy; *out_at < s->copy_count; ++*out_at) {
        if (s->copies[*out_at].aside == aside)
            return STELE_OK;
    }
    return add_copy(s, listing->dir, aside);
}

/* A producer snapshot is named after an offset that the log has reached. */
static enum stele_err see_file(void *arg, const char *name)
{
    const struct listing *listing = arg;
    struct stele_salvaging *s = listing->s;
    struct stele_salvage_segment segment = {.limit = INT64_MAX};
    const char *suffix = "";
    struct stele_aside_name parts;
    int64_t aside = 0;
    if (!stele_segment_name_parse(name, &segment.base, &suffix) || strlen(name) >= sizeof(segment.name))
        return STELE_OK;
    memcpy(segment.name, name, strlen(name));
    if (stele_aside_name_parse(name, &parts)) {
        aside = parts.copy;
        segment.limit = parts.end_offset;
    }
    const bool is_segment = aside > 0 || strcmp(suffix, ".log") == 0;
    if (!is_segment && strcmp(suffix, ".snapshot") != 0)
        return STELE_OK;
    const enum stele_err err = find_copy(listing, aside, &segment.copy);
    if (err != STELE_OK)
        return err;
    s->copies[segment.copy].end = stele_max_i64(s->copies[segment.copy].end, aside > 0 ? segment.limit : segment.base);
    if (!is_segment)
        return STELE_OK;
    struct stele_salvage_segment *segments = stele_salvage__grow(s, s->segments, s->segment_count, sizeof(segment));
    if (segments == NULL)
        return STELE_NO_MEMORY;
    s->segments = segments;
    segments[s->segment_count++] = segment;
    return STELE_OK;
}

enum stele_err stele_salvage__scan(struct stele_salvaging *s, const char *dir,
                                   const struct stele_salvage_points *points)
{
    struct listing listing = {.s = s, .dir = dir, .first_copy = s->copy_count};
    const int first_segment = s->segment_count;
    const struct stele_log_state *state = &points->state;
    int at = 0;
    enum stele_err err = find_copy(&listing, 0, &at);
    if (err == STELE_OK)
        err = s->env->vfs->ops->list(s->env->vfs, dir, see_file, &listing);
    if (err != STELE_OK)
        return err;
    struct stele_salvage_copy *log = &s->copies[at];
    log->start = stele_max_i64(stele_max_i64(points->start, state->first_base), 0);
    log->recovery_point = points->recovery_point;
    if (at + 1 == s->copy_count) /* else it may be that of what is set aside */
        log->high_watermark = points->high_watermark;
    log->end = stele_max_i64(log->end, log->high_watermark);
    err = stele_epoch_cache_load(&log->epochs, s->env->vfs, dir);
    if (err == STELE_CORRUPT || err == STELE_IO) {
        stele_epoch_cache_clear(&log->epochs);
        err = STELE_OK;
    }
    for (int i = at; i < s->copy_count && s->copies[i].aside >= 0 && err == STELE_OK; i++)
        err = scan_copy(s, i, first_segment, stele_max_i64(points->cleaned_offset, state->cleaned_to));
    if (points->start >= 0 || (state->first_base >= 0 && !state->may_be_old && !stele_history_is_foreign(s->env, dir)))
        s->copies[at].first_base = stele_min_i64(s->copies[at].first_base, s->copies[at].start);
    return err;
}
