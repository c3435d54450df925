#include "storage/files/log_state.h"

#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/guard.h"
#include "base/vfs_dir.h"
#include "storage/files/checkpoint.h"
#include "storage/files/resync.h"
#include "storage/files/text_scan.h"

#include <stdio.h>
#include <string.h>

enum { SLOT_BYTES = STELE_LOG_STATE_SLOT_BYTES, FIELDS_POS = 8, FIELD_COUNT = 15 + 2 * STELE_LOG_STATE_DAMAGE_MAX };
enum { TOPIC_ID_POS = FIELDS_POS + FIELD_COUNT * 8 };
enum { GUARD_IGNORES_FOREIGN_STATE = 3409 };

/* An unsynced slot is this many generations ahead of the other, which is how a later run tells it. The number is odd,
 * because the parity of a generation selects its slot. */
enum { UNSYNCED_LEAD = 101 };

_Static_assert(sizeof(struct stele_log_state) == FIELD_COUNT * sizeof(int64_t) + sizeof(struct stele_uuid),
               "a slot stores every field");

bool stele_log_state_parse(const uint8_t slot[STELE_LOG_STATE_SLOT_BYTES], struct stele_log_state *out_state)
{
    struct stele_log_state state;
    int64_t fields[FIELD_COUNT];
    for (size_t i = 0; i < FIELD_COUNT; i++)
        fields[i] = stele_get_i64(slot + FIELDS_POS + i * 8);
    memcpy(&state, fields, sizeof(fields));
    memcpy(&state.owner.topic_id, slot + TOPIC_ID_POS, sizeof(state.owner.topic_id));
    bool is_valid = stele_get_u32(slot) == stele_crc32c(0, slot + 4, SLOT_BYTES - 4) && stele_get_i32(slot + 4) == 0 &&
                    state.generation > 0 && state.generation < INT64_MAX && state.first_base >= -1 &&
                    state.aside_copy >= 0 && state.damage_count >= 0 &&
                    state.damage_count <= STELE_LOG_STATE_DAMAGE_MAX;
    for (int i = 0; is_valid && i < state.damage_count; i++)
        is_valid = state.damage[i].first >= 0 && state.damage[i].first < state.damage[i].end;
    if (is_valid)
        *out_state = state;
    return is_valid;
}

void stele_log_state_encode(const struct stele_log_state *state, uint8_t out_slot[STELE_LOG_STATE_SLOT_BYTES])
{
    int64_t fields[FIELD_COUNT];
    memcpy(fields, state, sizeof(fields));
    memset(out_slot, 0, SLOT_BYTES);
    for (size_t i = 0; i < FIELD_COUNT; i++)
        stele_put_i64(out_slot + FIELDS_POS + i * 8, fields[i]);
    memcpy(out_slot + TOPIC_ID_POS, &state->owner.topic_id, sizeof(state->owner.topic_id));
    stele_put_u32(out_slot, stele_crc32c(0, out_slot + 4, SLOT_BYTES - 4));
}

static enum stele_err open_file(struct stele_vfs *vfs, const char *dir, unsigned flags, struct stele_file **out_file)
{
    return stele_vfs_open_in(vfs, dir, STELE_LOG_STATE_FILE, flags, out_file);
}

#define MARK_PREFIX STELE_LOG_STATE_FILE ".first="

struct mark {
    bool exists;
    int64_t first_base;
};

static enum stele_err mark_path(const char *dir, int64_t first_base, char out_path[STELE_PATH_BYTES])
{
    char name[sizeof(MARK_PREFIX) + 20];
    (void)snprintf(name, sizeof(name), MARK_PREFIX "%lld", (long long)first_base);
    return stele_path_join(out_path, dir, name);
}

static enum stele_err see_mark(void *arg, const char *name)
{
    const size_t skipped = strlen(MARK_PREFIX);
    int64_t first_base = 0;
    if (strncmp(name, MARK_PREFIX, skipped) == 0 &&
        stele_text_number(name + skipped, strlen(name) - skipped, &first_base) && first_base >= -1 &&
        first_base < INT64_MAX)
        *(struct mark *)arg = (struct mark){.exists = true, .first_base = first_base};
    return STELE_OK;
}

enum stele_err stele_log_state_read_slots(struct stele_vfs *vfs, const char *dir, struct stele_log_state *out_state,
                                          int64_t *out_highest_first_base)
{
    struct stele_log_state slots[2] = {STELE_LOG_STATE_NONE, STELE_LOG_STATE_NONE};
    struct stele_file *file = NULL;
    uint8_t bytes[2 * SLOT_BYTES];
    enum stele_err err = open_file(vfs, dir, STELE_OPEN_READ, &file);
    if (err == STELE_OK) {
        err = stele_stored_read(file, bytes, sizeof(bytes), 0);
        vfs->ops->close(file);
    }
    const int valid_count = err != STELE_OK ? 0
                                            : stele_log_state_parse(bytes, &slots[0]) +
                                                  stele_log_state_parse(bytes + SLOT_BYTES, &slots[1]);
    const int newer = slots[1].generation > slots[0].generation;
    *out_state = slots[newer];
    *out_highest_first_base = stele_max_i64(slots[0].first_base, slots[1].first_base);
    /* Even after a clean stop it may be in the page cache alone, so the next write must still spare the other slot. */
    if (valid_count == 2 && slots[newer].generation - slots[1 - newer].generation == UNSYNCED_LEAD && STELE_GUARD(1355))
        out_state->generation -= UNSYNCED_LEAD;
    if (valid_count < 2) {
        out_state->may_be_old = valid_count;
        out_state->aside_copy = 0;
    }
    struct mark mark = {.exists = false};
    err = err == STELE_NOT_FOUND || err == STELE_CORRUPT ? STELE_OK : err;
    if (err == STELE_OK && valid_count == 0)
        err = vfs->ops->list(vfs, dir, see_mark, &mark);
    if (mark.exists) {
        out_state->first_base = mark.first_base;
        out_state->may_be_old = 1;
    }
    return err;
}

enum stele_err stele_log_state_read(struct stele_vfs *vfs, const char *dir, struct stele_log_state *out_state)
{
    int64_t highest_first_base = -1;
    return stele_log_state_read_slots(vfs, dir, out_state, &highest_first_base);
}

/* The id of `owner` may be from partition.metadata, which has no checksum. */
static bool may_be_owner(const struct stele_log_owner *stored, const struct stele_log_owner *owner)
{
    if (stele_uuid_is_zero(&stored->topic_id))
        return true;
    if (owner->partition >= 0 && owner->partition != stored->partition)
        return false;
    return !stele_topic_ids_conflict(&stored->topic_id, &owner->topic_id);
}

bool stele_log_state_claim(struct stele_log_state *state, const struct stele_log_owner *owner)
{
    if (stele_uuid_is_zero(&owner->topic_id))
        return false;
    const bool is_foreign = !may_be_owner(&state->owner, owner) && STELE_GUARD(GUARD_IGNORES_FOREIGN_STATE);
    if (is_foreign) {
        const struct stele_log_state foreign = *state;
        *state = STELE_LOG_STATE_NONE;
        state->damage_count = foreign.damage_count;
        memcpy(state->damage, foreign.damage, sizeof(state->damage));
    }
    state->owner = *owner;
    return is_foreign;
}

enum stele_err stele_log_state_inspect(struct stele_env *env, const char *dir, struct stele_log_owner owner,
                                       struct stele_log_state *out_state, bool *out_is_foreign)
{
    bool is_foreign = false;
    enum stele_err err = stele_log_state_read(env->vfs, dir, out_state);
    if (err == STELE_OK && !stele_uuid_is_zero(&out_state->owner.topic_id)) {
        struct stele_uuid topic_id;
        err = stele_partition_metadata_read(env->vfs, env->mem, dir, &topic_id);
        if (err == STELE_OK)
            owner.topic_id = topic_id;
        is_foreign = stele_log_state_claim(out_state, &owner);
        err = err == STELE_NO_MEMORY ? err : STELE_OK;
    }
    if (out_is_foreign != NULL)
        *out_is_foreign = is_foreign;
    return err;
}

enum stele_err stele_log_state_sync(struct stele_vfs *vfs, const char *dir)
{
    struct stele_file *file = NULL;
    enum stele_err err = open_file(vfs, dir, STELE_OPEN_WRITE, &file);
    if (err == STELE_OK) {
        err = vfs->ops->sync(file);
        vfs->ops->close(file);
    }
    return err;
}

static enum stele_err create_empty(struct stele_vfs *vfs, const char *path)
{
    struct stele_file *file = NULL;
    const enum stele_err err = vfs->ops->open(vfs, path, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err == STELE_OK)
        vfs->ops->close(file);
    return err;
}

/* Replaces the file by the mark, which takes no block. Returns NO_SPACE unless that fails too. */
static enum stele_err leave_mark(struct stele_vfs *vfs, const char *dir, struct stele_log_state *state)
{
    struct mark old = {.exists = false};
    char path[STELE_PATH_BYTES], old_path[STELE_PATH_BYTES], new_path[STELE_PATH_BYTES];
    enum stele_err err = vfs->ops->list(vfs, dir, see_mark, &old);
    if (err != STELE_OK)
        return err;
    if (stele_path_join(path, dir, STELE_LOG_STATE_FILE) != STELE_OK ||
        mark_path(dir, old.first_base, old_path) != STELE_OK || mark_path(dir, state->first_base, new_path) != STELE_OK)
        return STELE_IO;
    if (!old.exists || old.first_base != state->first_base)
        err = old.exists ? vfs->ops->rename(vfs, old_path, new_path) : create_empty(vfs, new_path);
    const enum stele_err unlinked = vfs->ops->unlink(vfs, path);
    if (unlinked != STELE_OK && unlinked != STELE_NOT_FOUND)
        return STELE_IO;
    state->generation = 0;
    if (err == STELE_NO_SPACE && old.exists && vfs->ops->unlink(vfs, old_path) != STELE_OK)
        return STELE_IO;
    if (err == STELE_NO_SPACE) /* a name is free now */
        err = create_empty(vfs, new_path);
    if (err == STELE_OK || err == STELE_NO_SPACE)
        err = vfs->ops->sync_dir(vfs, dir);
    return err == STELE_OK ? STELE_NO_SPACE : err;
}

static enum stele_err write_slot(struct stele_vfs *vfs, const char *dir, struct stele_log_state *state, bool syncs)
{
    struct stele_file *file = NULL;
    uint8_t bytes[2 * SLOT_BYTES];
    char path[STELE_PATH_BYTES];
    struct mark mark = {.exists = false};
    int64_t size = 0;
    const unsigned truncates = state->generation == 0 ? STELE_OPEN_TRUNCATE : 0; /* it may be unreadable */
    enum stele_err err = state->generation == 0 ? vfs->ops->list(vfs, dir, see_mark, &mark) : STELE_OK;
    if (err == STELE_OK)
        err = open_file(vfs, dir, STELE_OPEN_WRITE | STELE_OPEN_CREATE | truncates, &file);
    if (err != STELE_OK)
        return err == STELE_NO_SPACE ? leave_mark(vfs, dir, state) : err;
    const bool is_new = vfs->ops->size(file, &size) == STELE_OK ? size < (int64_t)sizeof(bytes) : truncates != 0;
    syncs = syncs || mark.exists;
    struct stele_log_state stored = *state;
    stored.generation += !syncs && !is_new && stored.generation < INT64_MAX - UNSYNCED_LEAD ? UNSYNCED_LEAD : 1;
    state->generation++;
    stele_log_state_encode(&stored, bytes);
    memcpy(bytes + SLOT_BYTES, bytes, SLOT_BYTES);
    err = is_new ? stele_file_write(file, bytes, sizeof(bytes), 0)
                 : stele_file_write(file, bytes, SLOT_BYTES, state->generation % 2 * SLOT_BYTES);
    if (err == STELE_OK && syncs)
        err = vfs->ops->sync(file);
    /* The other slot is the durable one, so the next write must spare it too. */
    state->generation -= err != STELE_OK || (!syncs && !is_new && STELE_GUARD(821));
    vfs->ops->close(file);
    if (err == STELE_NO_SPACE)
        return leave_mark(vfs, dir, state);
    if (err == STELE_OK && syncs)
        err = vfs->ops->sync_dir(vfs, dir);
    if (err == STELE_OK && mark.exists && mark_path(dir, mark.first_base, path) == STELE_OK) {
        const enum stele_err ignored = vfs->ops->unlink(vfs, path);
        (void)ignored; /* a valid file counts before the mark */
    }
    return err;
}

/* A slot that a power loss tore looks like one that is corrupt. With damage in both, recovery need not tell which. */
enum stele_err stele_log_state_write(struct stele_vfs *vfs, const char *dir, struct stele_log_state *state, bool syncs)
{
    const bool writes_both = syncs && state->generation > 0 && state->damage_count > 0 && STELE_GUARD(822);
    const enum stele_err err = write_slot(vfs, dir, state, syncs);
    return err == STELE_OK && writes_both ? write_slot(vfs, dir, state, true) : err;
}

bool stele_log_state_is_damaged(const struct stele_log_state *state, int64_t first, int64_t end)
{
    for (int i = 0; i < state->damage_count; i++) {
        if (state->damage[i].first < end && state->damage[i].end > first)
            return true;
    }
    return false;
}

bool stele_log_state_add_damage(struct stele_log_state *state, int64_t first, int64_t end)
{
    int at = 0;
    if (first < 0 || first >= end)
        return false;
    while (at < state->damage_count && at < STELE_LOG_STATE_DAMAGE_MAX - 1 &&
           (state->damage[at].first >= end || state->damage[at].end <= first))
        at++;
    struct stele_offset_span *span = &state->damage[at];
    if (at == state->damage_count) {
        state->damage_count++;
        *span = (struct stele_offset_span){first, end};
        return true;
    }
    const bool grows = first < span->first || end > span->end;
    *span = (struct stele_offset_span){stele_min_i64(first, span->first), stele_max_i64(end, span->end)};
    return grows;
}

bool stele_log_state_keep_damage(struct stele_log_state *state, int64_t first, int64_t end)
{
    const struct stele_log_state before = *state;
    state->damage_count = 0;
    memset(state->damage, 0, sizeof(state->damage));
    for (int i = 0; i < before.damage_count; i++)
        (void)stele_log_state_add_damage(state, stele_max_i64(before.damage[i].first, first),
                                         stele_min_i64(before.damage[i].end, end));
    return memcmp(state, &before, sizeof(before)) != 0;
}
