/* Checks the directories, and appends the chosen batches to a new log. */
#include "storage/files/checkpoint.h"
#include "storage/files/log_state.h"
#include "storage/files/resync.h"
#include "storage/inspect/salvage_struct.h"
#include "storage/log/log_compaction.h"

#include <stdio.h>
#include <string.h>

enum { APPEND_BYTES = 1 << 20, APPEND_OFFSETS = 1 << 20, OPEN_FILES = 16, MAP_BYTES = 64 << 20 };

/* Which partition the inputs hold, as far as they say. */
struct identity {
    const char *id_dir, *name_dir; /* the input that told; NULL: none */
    struct stele_uuid topic_id;
    int32_t partition;
};

static enum stele_err fail(const struct stele_salvaging *s, enum stele_err err, const char *verb, const char *path)
{
    if (err == STELE_OK || s->error->text[0] != 0)
        return err;
    return stele_error_set(s->error, err, "cannot %s %.300s: %s", verb, path, stele_err_text(err));
}

/* Returns the last part of `path`. */
static const char *split(const char *path, char out_parent[STELE_PATH_BYTES])
{
    const char *slash = strrchr(path, '/');
    (void)snprintf(out_parent, STELE_PATH_BYTES, "%.*s", slash == NULL || slash == path ? 1 : (int)(slash - path),
                   slash == NULL ? "." : path);
    return slash == NULL ? path : slash + 1;
}

/* Any other failure to lock, as on a read-only mount, is no sign of a node. */
static enum stele_err check_stopped(const struct stele_salvaging *s, const char *dir)
{
    struct stele_vfs *vfs = s->env->vfs;
    char parent[STELE_PATH_BYTES], path[STELE_PATH_BYTES];
    struct stele_file *lock = NULL;
    struct stele_stat stat;
    (void)split(dir, parent);
    enum stele_err err = stele_path_join(path, parent, STELE_LOCK_FILE);
    if (err == STELE_OK)
        err = vfs->ops->stat(vfs, path, &stat);
    if (err == STELE_OK)
        err = vfs->ops->lock(vfs, path, &lock);
    if (err == STELE_OK)
        vfs->ops->close(lock);
    return err != STELE_LOCKED ? STELE_OK
                               : stele_error_set(s->error, err, "a node is running on %.300s: stop it first", parent);
}

static enum stele_err check_input(const struct stele_salvaging *s, const char *dir, struct identity *identity)
{
    char parent[STELE_PATH_BYTES], topic[STELE_TOPIC_NAME_MAX + 1];
    struct stele_uuid topic_id;
    enum stele_dir_kind kind;
    int32_t partition = 0;
    if (stele_partition_metadata_read(s->env->vfs, s->env->mem, dir, &topic_id) == STELE_OK) {
        if (identity->id_dir != NULL && !stele_uuid_equal(&topic_id, &identity->topic_id))
            return stele_error_set(s->error, STELE_INCONSISTENT_TOPIC_ID,
                                   "%.200s and %.200s have different topic ids: leave out the one of the other topic",
                                   identity->id_dir, dir);
        identity->id_dir = dir;
        identity->topic_id = topic_id;
    }
    if (stele_partition_dir_parse(split(dir, parent), topic, &partition, &kind) == STELE_OK) {
        if (identity->name_dir != NULL && partition != identity->partition)
            return stele_error_set(s->error, STELE_INCONSISTENT_TOPIC_ID,
                                   "%.200s and %.200s are named as different partitions: keep each copy's name",
                                   identity->name_dir, dir);
        identity->name_dir = dir;
        identity->partition = partition;
    }
    return check_stopped(s, dir);
}

static enum stele_err check_output(const struct stele_salvaging *s, const char *temporary)
{
    const char *output = s->options->output;
    struct stele_vfs *vfs = s->env->vfs;
    struct stele_stat stat;
    for (int i = 0; i < s->options->input_count; i++) {
        const size_t length = strlen(s->options->inputs[i]);
        if (strncmp(output, s->options->inputs[i], length) == 0 && output[length] == '/')
            return stele_error_set(s->error, STELE_INVALID_ARGUMENT, "%.300s is inside an input", output);
    }
    if (vfs->ops->stat(vfs, output, &stat) == STELE_OK)
        return stele_error_set(s->error, STELE_EXISTS, "%.300s exists: name a new directory", output);
    if (vfs->ops->stat(vfs, temporary, &stat) == STELE_OK)
        return stele_error_set(s->error, STELE_EXISTS,
                               "%.300s exists: remove it unless another salvage is still writing it", temporary);
    return check_stopped(s, output);
}

static enum stele_err read_input(struct stele_salvaging *s, const char *dir, const struct identity *identity)
{
    char parent[STELE_PATH_BYTES];
    const struct stele_salvage_input input = {
        .dir = dir, .parent = parent, .name = split(dir, parent), .topic_id = identity->topic_id};
    struct stele_salvage_points points;
    enum stele_err err = stele_salvage__read_points(s, &input, &points);
    if (err == STELE_OK)
        err = stele_salvage__scan(s, dir, &points);
    return fail(s, err, "read", dir);
}

struct writing {
    struct stele_salvaging *s;
    const char *dir;
    struct stele_file_cache *cache;
    struct stele_log *log; /* NULL until the first batch tells where it begins */
    uint8_t *bytes;        /* batches that wait to be appended */
    size_t count, capacity;
    int64_t next; /* after the last of them */
};

static enum stele_err open_log(struct writing *w, int64_t base_offset)
{
    struct stele_salvaging *s = w->s;
    struct stele_recovery_report report;
    struct stele_log_open open = {
        .env = s->env, .dir = w->dir, .name = "salvage", .log_start_offset = base_offset, .high_watermark = -1};
    if (w->log != NULL)
        return STELE_OK;
    stele_log_config_default(&open.config);
    open.config.segment_bytes = INT32_MAX; /* it rolls where its sources did */
    open.config.segment_ms = INT64_MAX / 4;
    const enum stele_err err = stele_log_open(&open, &w->log, &report, s->error);
    if (err != STELE_OK)
        return err;
    stele_log_attach(w->log, w->cache);
    w->next = base_offset;
    return s->compaction.gaps_below > 0 ? stele_log_compaction_set(w->log, &s->compaction) : STELE_OK;
}

static enum stele_err append(struct writing *w)
{
    struct stele_appended appended;
    const struct stele_append batches = {
        .bytes = w->bytes, .count = w->count, .origin = STELE_ORIGIN_REPLICATION, .leader_epoch = INT32_MAX};
    w->count = 0;
    return batches.count > 0 ? stele_log_append(w->log, &batches, &appended) : STELE_OK;
}

static enum stele_err add_batch(struct writing *w, const struct stele_scanned *batch)
{
    const size_t bytes = (size_t)batch->bytes;
    const int64_t end = stele_batch_last_offset(&batch->header) + 1;
    enum stele_err err = open_log(w, stele_min_i64(w->s->report.start_offset, batch->header.base_offset));
    if (err == STELE_OK && (w->count + bytes > w->capacity || end - stele_log_end_offset(w->log) > APPEND_OFFSETS))
        err = append(w);
    if (err != STELE_OK)
        return err;
    if (bytes > w->capacity) {
        stele_mem_free(w->s->env->mem, w->bytes);
        w->capacity = bytes > APPEND_BYTES ? bytes : APPEND_BYTES;
        w->bytes = stele_mem_raw(w->s->env->mem, STELE_MEM_TOOL, w->capacity);
        if (w->bytes == NULL)
            return STELE_NO_MEMORY;
    }
    if (batch->batch != NULL)
        memcpy(w->bytes + w->count, batch->batch, bytes);
    else
        err = stele_file_read(w->s->file, w->bytes + w->count, bytes, batch->pos);
    w->count += bytes;
    w->next = end;
    return err;
}

/* Syncing each segment and expiring producers bounds the open files and the memory. */
static enum stele_err roll(struct writing *w)
{
    enum stele_err err = append(w);
    if (err == STELE_OK)
        err = stele_log_roll(w->log, STELE_REASON_SIZE);
    stele_log_set_high_watermark(w->log, stele_log_end_offset(w->log));
    (void)stele_log_expire_producers(w->log, stele_env_wall_ms(w->s->env));
    return err == STELE_OK ? stele_log_flush(w->log) : err;
}

static enum stele_err copy_piece(struct writing *w, const struct stele_salvage_piece *piece)
{
    struct stele_salvaging *s = w->s;
    const struct stele_salvage_run *run = piece->run;
    struct stele_scanned batch;
    enum stele_err err = STELE_OK;
    if (w->log != NULL && piece->first == s->segments[run->segment].base)
        err = roll(w);
    if (err == STELE_OK)
        err = fail(s, stele_salvage__open(s, run->segment, run->pos), "read", piece->copy->dir);
    while (err == STELE_OK && s->scan.pos < run->end_pos) {
        if (stele_salvage__next(s, piece->copy->dir, &batch) != STELE_OK)
            return stele_error_set(s->error, STELE_CORRUPT,
                                   "%.300s/%s has changed or failed since it was read: run the command again",
                                   piece->copy->dir, s->segments[run->segment].name);
        if (batch.header.base_offset >= piece->end)
            break;
        if (stele_batch_last_offset(&batch.header) >= stele_max_i64(piece->first, w->next))
            err = add_batch(w, &batch);
    }
    return err;
}

struct aborting {
    struct writing *w;
    int64_t end_offset; /* of the gap */
    uint8_t *markers;
    int count;
};

static void add_abort(void *arg, const struct stele_producer_entry *producer)
{
    struct aborting *aborting = arg;
    struct writing *w = aborting->w;
    const int64_t offset = stele_log_end_offset(w->log) + aborting->count;
    const struct stele_control control = {STELE_CONTROL_ABORT, (int32_t)stele_max_i64(producer->coordinator_epoch, 0)};
    if (producer->txn_first_offset < 0)
        return;
    if (offset >= aborting->end_offset) {
        w->s->report.undecided_txns++;
        return;
    }
    uint8_t *marker = aborting->markers + (size_t)aborting->count++ * STELE_MARKER_BYTES;
    stele_marker_encode(marker, producer->producer_id, producer->producer_epoch, &control, producer->timestamp);
    stele_batch_stamp(marker, offset, stele_epoch_cache_latest(stele_log_epochs(w->log)));
    w->s->report.aborted_txns++;
}

/* Invariant 7. */
static enum stele_err abort_open(struct writing *w, const struct stele_salvage_piece *gap)
{
    enum stele_err err = w->log == NULL ? STELE_OK : append(w);
    if (err == STELE_OK && w->log != NULL)
        err = stele_log_skip_to(w->log, gap->first);
    if (err != STELE_OK || w->log == NULL || stele_producers_first_unstable(stele_log_producers(w->log)) < 0)
        return err;
    const struct stele_producers *producers = stele_log_producers(w->log);
    struct aborting aborting = {.w = w,
                                .end_offset = gap->end,
                                .markers =
                                    stele_mem_array(w->s->env->mem, STELE_MEM_TOOL,
                                                    (size_t)stele_producers_count(producers) + 1, STELE_MARKER_BYTES)};
    if (aborting.markers == NULL)
        return STELE_NO_MEMORY;
    stele_producers_each(producers, add_abort, &aborting);
    struct stele_appended appended;
    const struct stele_append markers = {.bytes = aborting.markers,
                                         .count = (size_t)aborting.count * STELE_MARKER_BYTES,
                                         .origin = STELE_ORIGIN_REPLICATION,
                                         .leader_epoch = INT32_MAX};
    err = markers.count > 0 ? stele_log_append(w->log, &markers, &appended) : STELE_OK;
    stele_mem_free(w->s->env->mem, aborting.markers);
    return err;
}

/* The gap lies between two segments, so that a later salvage can tell it from one of compaction. */
static enum stele_err skip_to(struct writing *w, int64_t offset)
{
    enum stele_err err = open_log(w, w->s->report.start_offset);
    if (err == STELE_OK)
        err = append(w);
    return err == STELE_OK ? stele_log_skip_to(w->log, offset) : err;
}

static enum stele_err write_log(struct stele_salvaging *s, const char *dir)
{
    struct writing w = {.s = s, .dir = dir, .cache = stele_file_cache_new(s->env, OPEN_FILES, MAP_BYTES)};
    if (w.cache == NULL)
        return STELE_NO_MEMORY;
    enum stele_err err = STELE_OK;
    for (int i = 0; i < s->piece_count && err == STELE_OK; i++) {
        const struct stele_salvage_piece *piece = &s->pieces[i];
        err = piece->copy != NULL ? copy_piece(&w, piece) : abort_open(&w, piece);
        if (err == STELE_OK && piece->copy == NULL)
            err = skip_to(&w, piece->end);
    }
    if (err == STELE_OK)
        err = skip_to(&w, s->report.end_offset);
    if (err == STELE_OK)
        err = stele_log_mark_salvaged(w.log);
    if (err == STELE_OK)
        err = stele_log_close(w.log);
    stele_log_free(w.log);
    stele_file_cache_free(w.cache);
    stele_mem_free(s->env->mem, w.bytes);
    return err;
}

struct removal {
    struct stele_vfs *vfs;
    const char *dir;
};

static enum stele_err remove_file(void *arg, const char *name)
{
    const struct removal *removal = arg;
    char path[STELE_PATH_BYTES];
    const enum stele_err err = stele_path_join(path, removal->dir, name);
    return err == STELE_OK ? removal->vfs->ops->unlink(removal->vfs, path) : err;
}

static enum stele_err write_output(struct stele_salvaging *s, const struct identity *identity, const char *temporary)
{
    struct stele_vfs *vfs = s->env->vfs;
    char parent[STELE_PATH_BYTES];
    enum stele_err err = vfs->ops->mkdir(vfs, temporary);
    if (err != STELE_OK)
        return fail(s, err, "create", temporary);
    err = write_log(s, temporary);
    if (err == STELE_OK) /* a close leaves it unsynced */
        err = stele_resync_file(s->env, temporary, STELE_LOG_STATE_FILE);
    if (err == STELE_OK && identity->id_dir != NULL)
        err = stele_partition_metadata_write(vfs, temporary, &identity->topic_id, true);
    if (err == STELE_OK)
        err = vfs->ops->sync_dir(vfs, temporary);
    if (err == STELE_OK)
        err = vfs->ops->rename(vfs, temporary, s->options->output);
    (void)split(temporary, parent);
    if (err == STELE_OK)
        return fail(s, vfs->ops->sync_dir(vfs, parent), "sync", parent);
    if (vfs->ops->list(vfs, temporary, remove_file, &(struct removal){.vfs = vfs, .dir = temporary}) == STELE_OK)
        (void)vfs->ops->rmdir(vfs, temporary);
    return fail(s, err, "write", temporary);
}

static enum stele_err salvage(struct stele_salvaging *s)
{
    const struct stele_salvage_options *options = s->options;
    struct identity identity = {.id_dir = NULL};
    char temporary[STELE_PATH_BYTES] = "";
    enum stele_err err = STELE_OK;
    if (options->output != NULL) {
        const int length = snprintf(temporary, sizeof(temporary), "%s" STELE_SALVAGE_SUFFIX, options->output);
        err = length < STELE_PATH_BYTES ? check_output(s, temporary) : fail(s, STELE_TOO_LARGE, "create", temporary);
    }
    for (int i = 0; i < options->input_count && err == STELE_OK; i++)
        err = check_input(s, options->inputs[i], &identity);
    for (int i = 0; i < options->input_count && err == STELE_OK; i++) {
        const int segment_count = s->segment_count;
        err = read_input(s, options->inputs[i], &identity);
        if (err == STELE_OK && s->segment_count == segment_count)
            err = stele_error_set(s->error, STELE_NOT_FOUND,
                                  "%.300s has no segments: name a partition's directory, or leave it out",
                                  options->inputs[i]);
    }
    if (err == STELE_OK)
        err = fail(s, stele_salvage__plan(s), "compare", "the inputs");
    return err == STELE_OK && options->output != NULL ? write_output(s, &identity, temporary) : err;
}

enum stele_err stele_salvage(struct stele_env *env, const struct stele_salvage_options *options,
                             struct stele_salvage_report *out_report, struct stele_error *error)
{
    struct stele_salvaging s = {.env = env, .options = options, .error = error, .compaction = STELE_COMPACTION_NONE};
    error->text[0] = 0;
    stele_scan_init(&s.scan, env->mem);
    const enum stele_err err = salvage(&s);
    stele_scan_deinit(&s.scan);
    if (s.file != NULL)
        env->vfs->ops->close(s.file);
    for (int i = 0; i < s.copy_count; i++) {
        stele_epoch_cache_deinit(&s.copies[i].epochs);
        stele_mem_free(env->mem, s.copies[i].runs);
    }
    stele_mem_free(env->mem, s.copies);
    stele_mem_free(env->mem, s.segments);
    stele_mem_free(env->mem, s.pieces);
    if (err == STELE_OK)
        *out_report = s.report;
    return err;
}
