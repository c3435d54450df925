/* Where a partition may have gaps, by its compaction state, and whether its segments are those that the state lists. */
#include "base/crc32c.h"
#include "storage/files/history.h"
#include "storage/files/log_state.h"
#include "storage/inspect/verify_struct.h"

enum stele_err stele_verify__compaction_load(struct stele_verifying *v)
{
    char path[STELE_PATH_BYTES];
    struct stele_log_state state = STELE_LOG_STATE_NONE;
    stele_mem_free(v->env->mem, v->compaction.segments);
    v->compaction = (struct stele_compaction_file){.segments = NULL};
    enum stele_err err = stele_path_join(path, v->dir, STELE_COMPACTION_FILE);
    if (err == STELE_OK)
        err = stele_log_state_inspect(v->env, v->dir, stele_verify__owner(v), &state, NULL);
    if (err == STELE_OK)
        err = stele_compaction_file_read(v->env, v->dir, &v->compaction);
    if (err != STELE_OK && err != STELE_NOT_FOUND && err != STELE_CORRUPT)
        return err;
    const bool is_lost = err == STELE_CORRUPT || (err == STELE_NOT_FOUND && state.cleaned_to > 0);
    if (is_lost)
        stele_verify__found(v, STELE_FINDING_DAMAGE, path, -1, "the file is %s, so gaps cannot be told from lost data",
                            err == STELE_CORRUPT ? "corrupt" : "missing although the log was compacted");
    else if (v->compaction.lost_below > stele_max_i64(v->point[STELE_POINT_START], v->base_count > 0 ? v->bases[0] : 0))
        stele_verify__found(v, STELE_FINDING_DAMAGE, path, -1, "the state of the offsets below %lld was lost",
                            (long long)v->compaction.lost_below);
    v->report->files += err == STELE_OK;
    const bool is_front_known = state.first_base >= 0 && !state.may_be_old && !stele_history_is_foreign(v->env, v->dir);
    v->deleted_base = is_front_known ? state.first_base - 1 : INT64_MAX;
    /* Kafka keeps no such file, and a log that its cleaner checkpoint names may have gaps anywhere. */
    v->allows_any_gap =
        v->options->is_compacted || is_lost || (err == STELE_NOT_FOUND && v->point[STELE_POINT_CLEANER] >= 0);
    v->gaps_below = v->allows_any_gap ? INT64_MAX : v->compaction.state.gaps_below;
    v->is_compacted = v->gaps_below > 0;
    return STELE_OK;
}

static enum stele_err is_as_listed(struct stele_verifying *v, const struct stele_compacted_segment *entry,
                                   bool *out_is_as_listed)
{
    char path[STELE_PATH_BYTES];
    enum stele_err err = stele_verify__path(v, entry->base_offset, ".log", path);
    if (err == STELE_OK)
        err = stele_compacted_segment_check(v->env->vfs, path, entry);
    *out_is_as_listed = err == STELE_OK;
    return err == STELE_CORRUPT ? STELE_OK : err;
}

/* Recovery deletes a segment that begins inside one that a swap wrote, so it is not read. */
static enum stele_err drop_covered(struct stele_verifying *v)
{
    const struct stele_compacted_segment *cover = NULL;
    char path[STELE_PATH_BYTES];
    enum stele_err err = STELE_OK;
    int kept = 0;
    for (int i = 0; i < v->base_count && err == STELE_OK; i++) {
        bool is_covered = false;
        if (cover == NULL || v->bases[i] >= cover->next_offset)
            cover = stele_compaction_file_find(&v->compaction, v->bases[i]);
        else
            err = is_as_listed(v, cover, &is_covered);
        if (!is_covered)
            v->bases[kept++] = v->bases[i];
        else if ((err = stele_verify__path(v, v->bases[i], ".log", path)) == STELE_OK)
            stele_verify__found(v, v->is_clean ? STELE_FINDING_DAMAGE : STELE_FINDING_CRASH, path, -1,
                                "left over from a compaction");
    }
    v->base_count = kept;
    return err;
}

enum stele_err stele_verify__compaction_list(struct stele_verifying *v)
{
    char path[STELE_PATH_BYTES];
    enum stele_err err = drop_covered(v);
    for (int i = 0, at = 0; i < v->compaction.count && err == STELE_OK && !v->has_swap_file; i++) {
        const struct stele_compacted_segment *entry = &v->compaction.segments[i];
        while (at < v->base_count && v->bases[at] < entry->base_offset)
            at++;
        const bool exists = at < v->base_count && v->bases[at] == entry->base_offset;
        const bool was_deleted = at == 0 && entry->base_offset <= v->deleted_base;
        if (entry->bytes < 0 || exists || was_deleted || entry->next_offset <= v->point[STELE_POINT_START])
            continue;
        err = stele_verify__path(v, entry->base_offset, ".log", path);
        if (err == STELE_OK)
            stele_verify__found(v, STELE_FINDING_DAMAGE, path, -1, "the segment of offsets %lld to %lld is missing",
                                (long long)entry->base_offset, (long long)entry->next_offset - 1);
    }
    return err;
}

static uint32_t crc_of(struct stele_file_window *window)
{
    uint32_t crc = 0;
    for (size_t pos = 0; pos < window->file_bytes; pos = window->end) {
        const uint8_t *bytes = stele_file_window_at(window, pos, 1);
        if (bytes == NULL)
            break;
        crc = stele_crc32c(crc, bytes, window->end - pos);
    }
    return crc;
}

void stele_verify__compaction_compare(struct stele_verifying *v, struct stele_file_window *window, int64_t base)
{
    const struct stele_compacted_segment *entry = stele_compaction_file_find(&v->compaction, base);
    if (entry == NULL || v->has_swap_file)
        return;
    if ((window->file_bytes != (size_t)entry->bytes || crc_of(window) != entry->file_crc) && window->err == STELE_OK)
        stele_verify__found(v, STELE_FINDING_DAMAGE, window->path, -1,
                            "the file is not the one of %d bytes that " STELE_COMPACTION_FILE " lists", entry->bytes);
}

bool stele_verify__is_gap(const struct stele_verifying *v, int at)
{
    if (v->allows_any_gap)
        return true;
    return at > 0 && stele_compaction_file_gap(&v->compaction, v->bases[at - 1], v->expected, v->bases[at]) != NULL;
}
