#include "node/metadata/metadata_replay.h"

#include "proto/record_batch.h"

enum { UNPACKED_BYTES_MAX = 64 << 20, RECORD_ARENA_BYTES_MAX = 64 << 20 };

void stele_metadata_replay_init(struct stele_metadata_replay *replay, struct stele_env *env, struct stele_image *image,
                                const char *where, struct stele_error *error)
{
    *replay = (struct stele_metadata_replay){.env = env, .image = image, .where = where, .error = error};
    stele_arena_init(&replay->arena, env->mem, STELE_MEM_METADATA, RECORD_ARENA_BYTES_MAX);
}

void stele_metadata_replay_deinit(struct stele_metadata_replay *replay)
{
    stele_arena_deinit(&replay->arena);
}

enum stele_err stele_metadata_replay_fail(struct stele_metadata_replay *replay, enum stele_err err, const char *what)
{
    return stele_error_set(replay->error, err, "%.250s: offset %lld: %s", replay->where, (long long)replay->offset,
                           what);
}

bool stele_metadata_is_too_new(const struct stele_metadata_record *record)
{
    return (record->kind == STELE_METADATA_FORMAT && record->u.format.level > STELE_METADATA_LEVEL) ||
           (record->kind == STELE_METADATA_LEVEL_CHANGE && record->u.level.level > STELE_METADATA_LEVEL);
}

static enum stele_err replay_record(struct stele_metadata_replay *replay, const struct stele_record *in)
{
    struct stele_metadata_record record;
    enum stele_err err =
        in->value == NULL ? STELE_MALFORMED
                          : stele_metadata_record_decode(&replay->arena, in->value, (size_t)in->value_bytes, &record);
    if (err == STELE_NO_MEMORY)
        return err;
    if (replay->image->cluster_id == NULL && (err != STELE_OK || record.kind != STELE_METADATA_FORMAT))
        return stele_metadata_replay_fail(replay, STELE_FOREIGN,
                                          "the log does not begin with a FORMAT record of stele: it is another "
                                          "program's; choose another directory");
    if (err == STELE_OK && stele_metadata_is_too_new(&record))
        err = STELE_UNSUPPORTED_VERSION;
    replay->image->record_offset = in->offset;
    if (err == STELE_OK)
        err = stele_image_apply(replay->image, &record, in->timestamp);
    if (err == STELE_UNSUPPORTED_VERSION)
        return stele_metadata_replay_fail(replay, err, "a record of a newer version of steled: start that version");
    if (err == STELE_MALFORMED || err == STELE_CORRUPT)
        return stele_metadata_replay_fail(replay, STELE_CORRUPT,
                                          "a record contradicts those before it" STELE_METADATA_WAY_OUT);
    return err;
}

enum stele_err stele_metadata_replay_batch(struct stele_metadata_replay *replay, const uint8_t *batch, size_t count)
{
    struct stele_batch_header header;
    struct stele_record_walker walker;
    struct stele_record record;
    struct stele_control control;
    enum stele_err err = stele_batch_check(batch, count, &header);
    if (err == STELE_OK)
        err = stele_record_walker_init(&walker, replay->env->mem, batch, count, UNPACKED_BYTES_MAX);
    if (err != STELE_OK)
        return err == STELE_NO_MEMORY
                   ? err
                   : stele_metadata_replay_fail(replay, STELE_CORRUPT, "a corrupt batch" STELE_METADATA_WAY_OUT);
    bool is_control = (header.attributes & STELE_BATCH_CONTROL) != 0;
    for (int32_t at = 0; (err = stele_record_next(&walker, &record)) == STELE_OK; at++) {
        replay->offset = record.offset;
        if (at < replay->done)
            continue;
        if (!is_control)
            err = replay->image != NULL ? replay_record(replay, &record) : STELE_OK;
        else if (stele_control_read(&record, &control) == STELE_OK && control.type == STELE_CONTROL_SNAPSHOT_FOOTER)
            replay->is_whole = true;
        stele_arena_reset(&replay->arena);
        if (err != STELE_OK)
            break;
        replay->done++;
    }
    stele_record_walker_deinit(&walker);
    if (err == STELE_INVALID_RECORD)
        return stele_metadata_replay_fail(replay, STELE_CORRUPT, "a corrupt batch" STELE_METADATA_WAY_OUT);
    if (err != STELE_END)
        return err;
    replay->offset = stele_batch_last_offset(&header) + 1;
    replay->done = 0;
    return STELE_OK;
}

enum stele_err stele_metadata_replay_bytes(struct stele_metadata_replay *replay, const uint8_t *bytes, size_t count,
                                           size_t *out_used)
{
    enum stele_err err = STELE_OK;
    size_t at = 0;
    while (err == STELE_OK && count - at >= STELE_BATCH_HEADER_BYTES) {
        int64_t size = stele_batch_size(bytes + at);
        if (size <= 0 || (size_t)size > count - at)
            break;
        err = stele_metadata_replay_batch(replay, bytes + at, (size_t)size);
        at += (size_t)size;
        replay->bytes += size;
    }
    *out_used = at;
    return err;
}
