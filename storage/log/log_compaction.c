/* Writing the compaction state of an open log, and keeping it right when the log is truncated.
 *
 * Invariants
 *  1. log->compaction changes only after the file with that content is durable. The exceptions are what recovery
 *     concludes about an imported log or a lost file, which the next open concludes again.
 *  2. A segment that the state lists as written by a swap is sealed and never changes. A truncation takes it off the
 *     list first. */
#include "storage/log/log_compaction.h"

#include "base/check.h"
#include "storage/log/log_struct.h"

#include <string.h>

struct stele_compaction_update {
    struct stele_env *env;
    const char *dir; /* the log's */
    struct stele_compaction_file file;
    enum stele_err err;
};

const struct stele_compaction *stele_log_compaction(const struct stele_log *log)
{
    return &log->compaction.state;
}

enum stele_err stele_log__compaction_copy(const struct stele_log *log, int more, struct stele_compaction_file *out_file)
{
    const struct stele_compaction_file *current = &log->compaction;
    struct stele_compaction_file file = *current;
    file.generation++;
    file.first_base = log->segments[0]->base_offset;
    file.lost_below = current->lost_below > file.first_base ? current->lost_below : 0;
    file.count = 0;
    file.segments =
        stele_mem_array(log->env->mem, STELE_MEM_LOG, (size_t)current->count + (size_t)more, sizeof(*file.segments));
    if (file.segments == NULL)
        return STELE_NO_MEMORY;
    for (int i = 0; i < current->count; i++) {
        if (current->segments[i].next_offset > file.first_base)
            file.segments[file.count++] = current->segments[i];
    }
    *out_file = file;
    return STELE_OK;
}

void stele_log__compaction_adopt(struct stele_log *log, struct stele_compaction_file *file)
{
    stele_mem_free(log->env->mem, log->compaction.segments);
    log->compaction = *file;
    file->segments = NULL;
}

/* A write that failed for want of space or memory may have replaced the file. That is harmless: no change but a swap
 * makes the state contradict the segments. */
static enum stele_err settle_write(struct stele_log *log, struct stele_compaction_file *file, enum stele_err err)
{
    if (err == STELE_OK)
        stele_log__compaction_adopt(log, file);
    stele_mem_free(log->env->mem, file->segments);
    if (err == STELE_OK || err == STELE_NO_SPACE || err == STELE_NO_MEMORY || err == STELE_CLOSED)
        return err;
    return stele_log__fail(log, err, "the file " STELE_COMPACTION_FILE " could not be written");
}

/* Writes a copy of the state here and now, and frees it. */
static enum stele_err write_now(struct stele_log *log, struct stele_compaction_file *file)
{
    bool is_replaced = false;
    STELE_ASSERT(!log->is_writing_compaction);
    const enum stele_err err = stele_log__check_before_marks(log, file);
    if (err != STELE_OK) {
        stele_mem_free(log->env->mem, file->segments);
        return err;
    }
    stele_log__touch(log);
    return settle_write(log, file, stele_compaction_file_write(log->env, log->dir, file, &is_replaced));
}

static enum stele_err may_write(const struct stele_log *log)
{
    const enum stele_err err = stele_log__usable(log);
    return err == STELE_OK && log->is_writing_compaction ? STELE_EXISTS : err;
}

enum stele_err stele_log_compaction_begin(struct stele_log *log, const struct stele_compaction *state,
                                          struct stele_compaction_update **out_update)
{
    enum stele_err err = may_write(log);
    if (err != STELE_OK)
        return err;
    struct stele_compaction_update *update = stele_mem_alloc(log->env->mem, STELE_MEM_LOG, sizeof(*update));
    err = update == NULL ? STELE_NO_MEMORY : stele_log__compaction_copy(log, 0, &update->file);
    if (err != STELE_OK) {
        stele_mem_free(log->env->mem, update);
        return err;
    }
    struct stele_compaction *next = &update->file.state;
    *next = *state;
    next->gaps_below = stele_max_i64(state->gaps_below, log->compaction.state.gaps_below);
    next->tombstone_horizon = stele_max_i64(state->tombstone_horizon, 0);
    next->cleaned_offset = stele_min_i64(stele_max_i64(state->cleaned_offset, 0), log->log_end_offset);
    if (next->cleaned_offset < state->cleaned_offset)
        next->tombstones_due_ms = 0;
    err = stele_log__check_before_marks(log, &update->file);
    if (err != STELE_OK) {
        stele_mem_free(log->env->mem, update->file.segments);
        stele_mem_free(log->env->mem, update);
        return err;
    }
    update->env = log->env;
    update->dir = log->dir;
    update->err = STELE_CLOSED;
    log->is_writing_compaction = true;
    stele_log__touch(log);
    *out_update = update;
    return STELE_OK;
}

void stele_log_compaction_run(struct stele_compaction_update *update)
{
    bool is_replaced = false;
    update->err = stele_compaction_file_write(update->env, update->dir, &update->file, &is_replaced);
}

enum stele_err stele_log_compaction_end(struct stele_log *log, struct stele_compaction_update *update)
{
    STELE_ASSERT(log->is_writing_compaction);
    log->is_writing_compaction = false;
    const enum stele_err err = settle_write(log, &update->file, update->err);
    stele_mem_free(log->env->mem, update);
    return err;
}

enum stele_err stele_log_compaction_set(struct stele_log *log, const struct stele_compaction *state)
{
    struct stele_compaction_update *update = NULL;
    const enum stele_err err = stele_log_compaction_begin(log, state, &update);
    if (err != STELE_OK)
        return err;
    stele_log_compaction_run(update);
    return stele_log_compaction_end(log, update);
}

/* `file` has room for it. It goes before other entries of the same base, so that recovery finds the newest first. */
static void insert_gap(struct stele_compaction_file *file, int64_t base_offset, int64_t end_offset, int64_t next_offset)
{
    int at = file->count++;
    for (; at > 0 && file->segments[at - 1].base_offset >= base_offset; at--)
        file->segments[at] = file->segments[at - 1];
    file->segments[at] = (struct stele_compacted_segment){
        .base_offset = base_offset, .end_offset = end_offset, .next_offset = next_offset, .bytes = -1};
}

enum stele_err stele_log__record_gap(struct stele_log *log, int64_t next_offset)
{
    struct stele_compaction_file file;
    const int64_t base_offset = stele_log__active(log)->base_offset;
    if (stele_compaction_file_gap(&log->compaction, base_offset, log->log_end_offset, next_offset) != NULL)
        return STELE_OK; /* the roll failed before */
    enum stele_err err = may_write(log);
    if (err == STELE_OK)
        err = stele_log__compaction_copy(log, 1, &file);
    if (err != STELE_OK)
        return err;
    insert_gap(&file, base_offset, log->log_end_offset, next_offset);
    return write_now(log, &file);
}

enum stele_err stele_log_skip_to(struct stele_log *log, int64_t offset)
{
    const enum stele_err err = stele_log__usable(log);
    if (err != STELE_OK || offset <= log->log_end_offset)
        return err;
    if (offset > log->compaction.state.gaps_below || offset > INT64_MAX - UINT32_MAX)
        return STELE_OFFSET_OUT_OF_RANGE;
    return stele_log__roll_over_gap(log, offset, STELE_REASON_GAP);
}

int64_t stele_log__gap_start(const struct stele_log *log, int64_t offset)
{
    for (int at = stele_log__floor(log, offset - 1); at >= 0; at--) {
        const struct stele_segment *seg = log->segments[at];
        const struct stele_compacted_segment *gap =
            stele_compaction_file_gap(&log->compaction, seg->base_offset, -1, offset);
        if (gap == NULL)
            break;
        offset = gap->end_offset;
    }
    return offset;
}

int64_t stele_log_trailing_gap_start(const struct stele_log *log)
{
    return stele_log__gap_start(log, log->log_end_offset);
}

/* Where the batches of `seg` end if a truncation to `offset` ends in a legal gap; otherwise `offset`. */
static enum stele_err end_after_cut(struct stele_log *log, struct stele_segment *seg, int64_t offset, int64_t *out_end)
{
    struct stele_batch_header header;
    int64_t pos = 0;
    *out_end = offset;
    if (offset <= seg->base_offset || offset > log->compaction.state.gaps_below ||
        stele_log__is_damaged(log, offset - 1))
        return STELE_OK;
    enum stele_err err = stele_segment_find(seg, offset, &pos, &header);
    if (err == STELE_END || (err == STELE_OK && header.base_offset >= offset))
        err = stele_segment_end_before(seg, offset, out_end);
    return err == STELE_CORRUPT ? STELE_OK : err;
}

static bool lists_beyond(const struct stele_compaction_file *file, int64_t offset)
{
    for (int i = 0; i < file->count; i++) {
        if (file->segments[i].next_offset > offset)
            return true;
    }
    return false;
}

/* The entries that reach beyond `offset` keep only their gaps, so that the state fits the files both before and after
 * the cut. A listed segment that is damaged must not pass for sound once it is off the list. */
static void release_from(const struct stele_log *log, struct stele_compaction_file *file, int64_t offset)
{
    file->lost_below = stele_min_i64(file->lost_below, offset);
    for (int i = 0; i < file->count; i++) {
        struct stele_compacted_segment *entry = &file->segments[i];
        if (entry->next_offset <= offset)
            continue;
        if (entry->bytes >= 0 && entry->base_offset < offset && stele_log__is_damaged(log, offset - 1))
            file->lost_below = offset;
        entry->bytes = -1;
    }
    if (file->state.cleaned_offset > offset) {
        file->state.cleaned_offset = offset;
        file->state.tombstones_due_ms = 0;
    }
}

/* An imported log gets no file for a truncation: the next open finds its gaps again. */
static enum stele_err write_if_durable(struct stele_log *log, struct stele_compaction_file *file)
{
    if (stele_log__has_compaction_file(log))
        return write_now(log, file);
    file->generation = 0;
    stele_log__compaction_adopt(log, file);
    return STELE_OK;
}

enum stele_err stele_log__compaction_before_cut(struct stele_log *log, int64_t offset, bool *out_ends_in_gap)
{
    struct stele_segment *seg = log->segments[stele_log__floor(log, offset)];
    const struct stele_compaction_file *current = &log->compaction;
    struct stele_compaction_file file;
    int64_t end_offset = offset;
    enum stele_err err = end_after_cut(log, seg, offset, &end_offset);
    *out_ends_in_gap = end_offset < offset;
    if (err != STELE_OK || (end_offset == offset && current->state.cleaned_offset <= offset &&
                            current->lost_below <= offset && !lists_beyond(current, offset)))
        return err;
    err = stele_log__compaction_copy(log, 1, &file);
    if (err != STELE_OK)
        return err;
    release_from(log, &file, offset);
    if (end_offset < offset)
        insert_gap(&file, seg->base_offset, end_offset, offset);
    return write_if_durable(log, &file);
}

enum stele_err stele_log__compaction_after_cut(struct stele_log *log, int64_t offset)
{
    struct stele_compaction_file file;
    if (!lists_beyond(&log->compaction, offset))
        return STELE_OK;
    const enum stele_err err = stele_log__compaction_copy(log, 0, &file);
    if (err != STELE_OK)
        return err;
    int kept = 0;
    for (int i = 0; i < file.count; i++) {
        if (file.segments[i].next_offset <= offset)
            file.segments[kept++] = file.segments[i];
    }
    file.count = kept;
    return write_if_durable(log, &file);
}

enum stele_err stele_log__compaction_before_restart(struct stele_log *log)
{
    struct stele_compaction_file file;
    if (!stele_log__has_compaction_file(log))
        return STELE_OK;
    const enum stele_err err = stele_log__compaction_copy(log, 0, &file);
    if (err != STELE_OK)
        return err;
    release_from(log, &file, 0);
    file.first_base = 0;
    /* Until the old segments are gone, their damage stays known. */
    if (log->damaged_count > 0)
        file.lost_below = stele_min_i64(file.state.gaps_below, log->log_end_offset);
    return write_now(log, &file);
}

enum stele_err stele_log__compaction_after_restart(struct stele_log *log)
{
    struct stele_compaction_file file = {.generation = log->compaction.generation + 1,
                                         .first_base = log->segments[0]->base_offset,
                                         .state = STELE_COMPACTION_NONE};
    return write_if_durable(log, &file);
}
