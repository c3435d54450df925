#include "storage/log/log_warm.h"

#include "base/check.h"
#include "base/guard.h"
#include "base/vfs_dir.h"
#include "storage/log/log_struct.h"

enum { AROUND_BYTES = 16 << 10 };
enum { GUARD_JOB_CREATES_HISTORY = 3469 };

void stele_log_summarize(struct stele_log *log)
{
    enum stele_err err = STELE_OK;
    STELE_ASSERT(log->cache == NULL);
    for (int at = 0; at < log->segment_count && err == STELE_OK; at++) {
        struct stele_segment *seg = log->segments[at];
        int64_t ignored = 0;
        err = stele_segment_largest_timestamp(seg, &ignored);
        if (err == STELE_OK)
            err = stele_segment_first_timestamp(seg, &ignored);
        stele_segment_attach(seg, NULL); /* unmaps its indexes, which no cache bounds yet */
    }
}

struct stele_log_place stele_log_place_of(const struct stele_log *log, int64_t offset)
{
    const int at = stele_log__floor(log, offset);
    return (struct stele_log_place){.segment_base = log->segments[at]->base_offset,
                                    .offset = offset,
                                    .is_at_start = offset <= log->log_start_offset};
}

struct stele_log_place stele_log_place_before(const struct stele_log *log, int64_t start_offset)
{
    struct stele_log_place place = stele_log_place_of(log, start_offset - 1);
    place.is_at_start = true;
    place.deletes_segments = stele_log__floor(log, start_offset) > 0;
    return place;
}

static enum stele_err ignore_name(void *arg, const char *name)
{
    (void)arg;
    (void)name;
    return STELE_OK;
}

static enum stele_err look_up(struct stele_env *env, const char *dir, const struct stele_log_place *place,
                              struct stele_offset_entry *out_entry)
{
    char name[STELE_SEGMENT_NAME_BYTES], path[STELE_PATH_BYTES];
    struct stele_index index = {.env = NULL};
    int64_t compared = 0;
    stele_segment_name(place->segment_base, ".index", name);
    enum stele_err err = stele_path_join(path, dir, name);
    if (err == STELE_OK)
        err = stele_index_open(&index, env, NULL, path, place->segment_base, STELE_OFFSET_ENTRY_BYTES, 0);
    if (err == STELE_OK)
        err = stele_offset_index_lookup(&index, place->offset, out_entry, &compared);
    stele_index_close(&index);
    return err;
}

/* With a `pos` of -1, it only opens the file. Returns the result of opening it. */
static enum stele_err load_around(struct stele_env *env, const char *dir, const char *name, int64_t pos)
{
    struct stele_file *file = NULL;
    int64_t bytes = 0;
    const enum stele_err err = stele_vfs_open_in(env->vfs, dir, name, STELE_OPEN_READ, &file);
    if (err != STELE_OK)
        return err;
    if (pos >= 0 && env->vfs->ops->size(file, &bytes) == STELE_OK && bytes > 0) {
        const int64_t from = stele_max_i64(stele_min_i64(pos, bytes) - AROUND_BYTES, 0);
        const enum stele_err ignored =
            stele_slice_load(env->mem, file, from, stele_min_i64(bytes - from, (int64_t)2 * AROUND_BYTES));
        (void)ignored;
    }
    env->vfs->ops->close(file);
    return STELE_OK;
}

/* A log whose segments Kafka rolled has no history before its first deletion. */
static void warm_history(struct stele_env *env, const char *dir, bool creates)
{
    if (load_around(env, dir, STELE_HISTORY_FILE, INT64_MAX) == STELE_NOT_FOUND && creates) {
        const enum stele_err ignored = stele_history_create(env, dir);
        (void)ignored;
    }
}

void stele_log_place_warm(struct stele_env *env, const char *log_dir, const char *name,
                          const struct stele_log_place *place)
{
    char dir[STELE_PATH_BYTES], segment[STELE_SEGMENT_NAME_BYTES];
    struct stele_offset_entry entry = {.pos = -1};
    if (stele_path_join(dir, log_dir, name) != STELE_OK)
        return;
    if (place->is_at_start) {
        (void)env->vfs->ops->list(env->vfs, dir, ignore_name, NULL);
        load_around(env, dir, STELE_LOG_STATE_FILE, 0);
        warm_history(env, dir, place->deletes_segments && STELE_GUARD(GUARD_JOB_CREATES_HISTORY));
    }
    stele_segment_name(place->segment_base, ".log", segment);
    if ((place->offset <= place->segment_base && !place->is_at_start) || look_up(env, dir, place, &entry) == STELE_OK)
        load_around(env, dir, segment, entry.pos);
}
