#include "base/check.h"
#include "base/guard.h"
#include "node/quorum/metadata_log.h"
#include "proto/record_batch.h"

#include <string.h>

enum { GUARD_IMPORTED_POINTS_AGREE = 3458 };

struct load {
    struct stele_env *env;
    struct stele_log *log;
    struct stele_metadata_begin *begin;
    struct stele_error *error;
    int64_t offset;
};

/* The recovery point and the high watermark both record what was synced and committed. The log can start at its first
 * segment, because the snapshot tells where the replay begins. */
void stele_metadata_log_bound_import(struct stele_log_open *open)
{
    if (open->layout != NULL || !STELE_GUARD(GUARD_IMPORTED_POINTS_AGREE))
        return;
    open->log_start_offset = 0;
    if (open->recovery_point > 0 && open->high_watermark >= 0)
        open->recovery_point = open->high_watermark = stele_min_i64(open->recovery_point, open->high_watermark);
}

static enum stele_err load_failed(struct load *load, enum stele_err err, const char *what)
{
    return stele_error_set(load->error, err, "%.250s: offset %lld: %s", stele_log_dir(load->log),
                           (long long)load->offset, what);
}

static void note_voters(struct stele_metadata_begin *begin, const struct stele_voters_at *voters)
{
    if (begin->history_count == STELE_VOTERS_HISTORY_MAX)
        memmove(begin->history, begin->history + 1, (size_t)--begin->history_count * sizeof(*begin->history));
    begin->history[begin->history_count++] = *voters;
}

/* Whole batches of one read. */
static enum stele_err load_batches(struct load *load, struct stele_buf *buf, size_t *out_used)
{
    size_t at = 0;
    while (buf->count - at >= STELE_BATCH_HEADER_BYTES) {
        int64_t size = stele_batch_size(buf->bytes + at);
        if (size <= 0 || (size_t)size > buf->count - at)
            break;
        enum stele_err err = stele_metadata_tail_put(&load->begin->tail, buf, buf->bytes + at, (size_t)size);
        if (err == STELE_CORRUPT)
            return load_failed(load, err, "a corrupt batch" STELE_METADATA_WAY_OUT);
        if (err == STELE_UNSUPPORTED_VERSION)
            return load_failed(load, err, "a record of a newer version of steled: start that version");
        if (err != STELE_OK)
            return err;
        const struct stele_metadata_batch *batch =
            STELE_CONTAINER_OF(load->begin->tail.batches.prev, struct stele_metadata_batch, link);
        if (batch->has_voters)
            note_voters(load->begin, &batch->voters);
        load->offset = batch->end_offset;
        load->begin->bytes += size;
        at += (size_t)size;
    }
    *out_used = at;
    return STELE_OK;
}

static enum stele_err load_slice(struct load *load, const struct stele_slice *slice)
{
    struct stele_file *file = NULL;
    size_t used = 0;
    struct stele_buf *buf = stele_buf_new(load->env->mem, STELE_MEM_METADATA, slice->bytes);
    if (buf == NULL)
        return STELE_NO_MEMORY;
    enum stele_err err = stele_cached_file_pin(slice->file, &file);
    if (err == STELE_OK) {
        err = stele_file_read(file, buf->bytes, slice->bytes, slice->pos);
        stele_cached_file_unpin(slice->file);
    }
    buf->count = slice->bytes;
    if (err == STELE_OK)
        err = load_batches(load, buf, &used);
    if (err == STELE_OK && used == 0)
        err = load_failed(load, STELE_CORRUPT, "a corrupt batch" STELE_METADATA_WAY_OUT);
    stele_buf_unref(buf);
    return err;
}

static enum stele_err load_log(struct load *load)
{
    enum { STEP_BYTES = 1 << 20 };
    enum stele_err err = STELE_OK;
    int64_t end = stele_log_end_offset(load->log);
    if (load->offset > end)
        return load_failed(load, STELE_CORRUPT, "the log ends before its newest snapshot" STELE_METADATA_WAY_OUT);
    while (err == STELE_OK && load->offset < end) {
        struct stele_read read = {.offset = load->offset, .bound = end, .max_bytes = STEP_BYTES, .min_one = true};
        struct stele_slice slice;
        err = stele_log_read(load->log, &read, &slice);
        if (err != STELE_OK)
            return err == STELE_DAMAGED_RANGE
                       ? load_failed(load, err, "corrupt or missing batches" STELE_METADATA_WAY_OUT)
                       : err;
        if (slice.bytes == 0)
            err = load_failed(load, STELE_CORRUPT, "a corrupt log" STELE_METADATA_WAY_OUT);
        else
            err = load_slice(load, &slice);
        stele_slice_release(&slice);
    }
    return err;
}

enum stele_err stele_metadata_log_apply_tail(const struct stele_log *log, struct stele_env *env,
                                             struct stele_image *image, struct stele_metadata_begin *begin,
                                             struct stele_error *error)
{
    struct stele_metadata_replay replay;
    enum stele_err err = STELE_OK;
    stele_metadata_replay_init(&replay, env, image, stele_log_dir(log), error);
    while (err == STELE_OK && !stele_list_is_empty(&begin->tail.batches)) {
        const struct stele_metadata_batch *batch = stele_metadata_tail_first(&begin->tail);
        err = stele_metadata_replay_batch(&replay, batch->bytes, batch->count);
        if (err == STELE_OK) {
            begin->applied_offset = batch->end_offset;
            stele_metadata_tail_drop(&begin->tail);
        }
    }
    stele_metadata_replay_deinit(&replay);
    return err;
}

static void history_of_image(struct stele_metadata_begin *begin, const struct stele_image *image)
{
    struct stele_voters_at voters = {.offset = begin->snapshot_at.end_offset - 1,
                                     .voters = {.count = (int32_t)image->voter_count}};
    if (image->voter_count == 0)
        return;
    for (size_t i = 0; i < image->voter_count; i++)
        voters.voters.keys[i] = image->voters[i].key;
    note_voters(begin, &voters);
}

static bool is_alone(const struct stele_metadata_begin *begin, int32_t self_id)
{
    const struct stele_voters *voters =
        begin->history_count > 0 ? &begin->history[begin->history_count - 1].voters : NULL;
    return voters == NULL || (voters->count == 1 && voters->keys[0].node_id == self_id);
}

/* Whether the log's record before the snapshot's end is from another epoch than the snapshot's last record. */
static bool diverges_from(struct stele_log *log, const struct stele_metadata_point *at)
{
    /* No CRC covers a batch's epoch, so the epoch cache has to agree. */
    if (stele_epoch_cache_epoch_at(stele_log_epochs(log), at->end_offset - 1) == at->epoch)
        return false;
    struct stele_read read = {.offset = at->end_offset - 1,
                              .bound = stele_log_end_offset(log),
                              .max_bytes = STELE_BATCH_HEADER_BYTES,
                              .min_one = true};
    struct stele_slice slice;
    struct stele_file *file = NULL;
    struct stele_batch_header header;
    uint8_t bytes[STELE_BATCH_HEADER_BYTES];
    if (read.offset < stele_log_start_offset(log) || stele_log_read(log, &read, &slice) != STELE_OK)
        return false;
    bool diverges = false;
    if (slice.bytes >= sizeof(bytes) && stele_cached_file_pin(slice.file, &file) == STELE_OK) {
        diverges = stele_file_read(file, bytes, sizeof(bytes), slice.pos) == STELE_OK &&
                   stele_batch_header_read(bytes, sizeof(bytes), &header) == STELE_OK &&
                   header.partition_leader_epoch != at->epoch;
        stele_cached_file_unpin(slice.file);
    }
    stele_slice_release(&slice);
    return diverges;
}

enum stele_err stele_metadata_log_replay(struct stele_log *log, struct stele_env *env, struct stele_image *image,
                                         int32_t self_id, struct stele_metadata_begin *out_begin,
                                         struct stele_error *error)
{
    struct stele_metadata_begin *begin = out_begin;
    struct load load = {.env = env, .log = log, .begin = begin, .error = error};
    error->text[0] = 0;
    enum stele_err err = stele_metadata_snapshot_load(env, log, image, &begin->snapshot_at, error);
    if (err == STELE_OK) {
        begin->applied_offset = load.offset = begin->snapshot_at.end_offset;
        bool is_of_cluster = begin->history_count > 0;
        history_of_image(begin, image);
        /* It was being installed; the log may begin there already, beside what is left of the old one. */
        int64_t log_end = stele_log_end_offset(log);
        if (is_of_cluster && (begin->snapshot_at.end_offset > log_end || diverges_from(log, &begin->snapshot_at) ||
                              (begin->snapshot_at.end_offset == log_end && stele_log_damaged_count(log) > 0)))
            err = stele_log_restart_at(log, begin->snapshot_at.end_offset);
        if (err == STELE_OK)
            err = load_log(&load);
    }
    if (err == STELE_OK && is_alone(begin, self_id))
        err = stele_metadata_log_apply_tail(log, env, image, begin, error);
    if (err == STELE_OK) {
        err = stele_election_file_read(env->vfs, env->mem, stele_log_dir(log), &begin->election, error);
        begin->has_election = err == STELE_OK;
        err = err == STELE_NOT_FOUND ? STELE_OK : err;
    }
    if (err != STELE_OK && error->text[0] == 0)
        return stele_error_set(error, err, "%s: %s", stele_log_dir(log), stele_err_text(err));
    return err;
}
