#include "storage/journal/journal_replay.h"

#include "base/crc32c.h"
#include "base/guard.h"
#include "base/sort.h"
#include "base/vfs_dir.h"
#include "storage/files/checkpoint.h"
#include "storage/files/resync.h"
#include "storage/journal/journal_scan.h"
#include "storage/journal/lease.h"
#include "storage/segment/scan.h"
#include "storage/segment/segment.h"

#include <stdio.h>
#include <string.h>

#define SET_ASIDE_PREFIX STELE_JOURNAL_FILE ".unreplayed-"

enum {
    GUARD_ENTRY_NEEDS_ITS_LEASE = 3011,
    GUARD_ENTRY_NEEDS_ITS_ANCHOR = 3012,
    GUARD_UNREPLAYED_JOURNAL_STAYS = 3013,
    GUARD_REPLAY_RESTORES_BYTES = 3014,
    GUARD_REPLAY_SEARCHES_ALL_DIRS = 3050,
    GUARD_UNCLAIMED_JOURNAL_STAYS = 3051,
    GUARD_REPLAY_LEAVES_ROOM = 3052,
    GUARD_JOURNAL_GIVES_ROOM = 3053,
    GUARD_JOURNAL_IS_SET_ASIDE = 3055,
    GUARD_REPLAY_SEARCHES_SET_ASIDE = 3056,
    GUARD_MISSING_SEGMENT_KEEPS_JOURNAL = 3057,
    GUARD_REPLAY_PASSES_CORRUPTION = 3402
};

/* A partition's directory that has a lease file. */
struct target {
    char *dir;
    struct stele_lease lease; /* STELE_LEASE_NONE if that is empty or corrupt */
    int source;               /* the log directory that has its journal; its own until that is found */
    int64_t lacking_bytes;    /* for which there was no room */
    bool is_lost;
    bool has_refused; /* an entry whose anchor differs for another reason than corruption */
    enum stele_err err;
};

struct replay {
    struct stele_env *env;
    const struct stele_journal_dir *dirs;
    struct stele_journal_dir *results; /* `dirs` in stele_journal_replay_all, and otherwise NULL */
    int dir_count, listed_dir;
    bool is_dry;
    bool is_partial; /* there may be leases whose journals are not known */
    bool has_loss;   /* a lease is lost or lacks its segment, or an earlier start has left a loss marker */
    struct target *targets;
    int count, capacity;
    int from, to;                       /* the targets of the journal id that is being scanned, by lease id */
    int64_t entries, unclaimed_entries; /* of that scan */
    struct stele_journal_need need;
};

static enum stele_err add_target(struct replay *replay, const char *dir)
{
    struct stele_mem *mem = replay->env->mem;
    struct target target = {.source = replay->listed_dir};
    const enum stele_err err = stele_lease_read(replay->env->vfs, dir, &target.lease);
    if (err == STELE_NOT_FOUND) {
        struct stele_stat stat;
        replay->has_loss |= stele_vfs_stat_in(replay->env->vfs, dir, STELE_LEASE_LOST_FILE, &stat) != STELE_NOT_FOUND;
        return STELE_OK;
    }
    target.is_lost = err == STELE_CORRUPT;
    target.err = err == STELE_CORRUPT || err == STELE_END ? STELE_OK : err;
    replay->is_partial |= target.err != STELE_OK;
    if (replay->count == replay->capacity) {
        const int capacity = 2 * replay->capacity + 1;
        void *targets = stele_mem_resize(mem, STELE_MEM_LOG, replay->targets, (size_t)capacity * sizeof(target));
        if (targets == NULL)
            return STELE_NO_MEMORY;
        replay->targets = targets;
        replay->capacity = capacity;
    }
    target.dir = stele_mem_string(mem, STELE_MEM_LOG, dir);
    if (target.dir == NULL)
        return STELE_NO_MEMORY;
    replay->targets[replay->count++] = target;
    return STELE_OK;
}

static enum stele_err add_if_partition(void *arg, const char *name)
{
    struct replay *replay = arg;
    char topic[STELE_TOPIC_NAME_MAX + 1], dir[STELE_PATH_BYTES];
    int32_t partition = 0;
    enum stele_dir_kind kind;
    if (stele_partition_dir_parse(name, topic, &partition, &kind) != STELE_OK || kind != STELE_DIR_LIVE)
        return STELE_OK;
    const enum stele_err err = stele_path_join(dir, replay->dirs[replay->listed_dir].path, name);
    return err == STELE_OK ? add_target(replay, dir) : err;
}

/* CORRUPT: the file does not have bytes with that CRC there. */
static enum stele_err compare(struct stele_file *file, int64_t pos, size_t count, uint32_t expected_crc)
{
    uint8_t bytes[STELE_JOURNAL_BLOCK_BYTES];
    uint32_t crc = 0;
    for (size_t at = 0; at < count; at += sizeof(bytes)) {
        const size_t part = count - at < sizeof(bytes) ? count - at : sizeof(bytes);
        const enum stele_err err = stele_stored_read(file, bytes, part, pos + (int64_t)at);
        if (err != STELE_OK)
            return err;
        crc = stele_crc32c(crc, bytes, part);
    }
    return crc == expected_crc ? STELE_OK : STELE_CORRUPT;
}

static bool has_room(struct stele_vfs *vfs, const char *dir)
{
    int64_t bytes = 0;
    return vfs->ops->free_bytes(vfs, dir, &bytes, NULL) != STELE_OK || bytes >= STELE_JOURNAL_SPARE_BYTES ||
           !STELE_GUARD(GUARD_REPLAY_LEAVES_ROOM);
}

/* Corruption of the anchor must not cost the records that follow it. The lease is lost even then, because recovery may
 * take the corrupt batch for a torn tail. */
static enum stele_err check_anchor(struct replay *replay, struct target *target, struct stele_file *file,
                                   const struct stele_journal_entry *entry)
{
    const size_t count = stele_journal_anchor_bytes(entry->pos);
    const int64_t from = entry->pos - (int64_t)count;
    bool is_corrupt = false;
    enum stele_err err = compare(file, from, count, entry->anchor_crc);
    if (err != STELE_CORRUPT || target->has_refused || !STELE_GUARD(GUARD_REPLAY_PASSES_CORRUPTION))
        return err;
    err = stele_scan_finds_corruption(replay->env->mem, file, from, entry->pos, &is_corrupt);
    if (err != STELE_OK)
        return err;
    target->is_lost = true;
    target->has_refused = !is_corrupt;
    return is_corrupt ? STELE_OK : STELE_CORRUPT;
}

/* Bytes that are there are written too: after a failed sync, only the page cache may have them. CORRUPT: the file is
 * not the one that the entry was copied from, or has lost what precedes it. */
static enum stele_err restore(struct replay *replay, struct target *target, struct stele_file *file,
                              const struct stele_journal_entry *entry)
{
    const size_t count = (size_t)entry->count;
    enum stele_err err = compare(file, entry->pos, count, stele_crc32c(0, entry->bytes, count));
    if (err == STELE_CORRUPT) {
        if (!replay->is_dry && !has_room(file->vfs, target->dir))
            return STELE_NO_SPACE;
        replay->need.missing_bytes += entry->count;
        err = replay->is_dry || !STELE_GUARD(GUARD_ENTRY_NEEDS_ITS_ANCHOR) ? STELE_OK
                                                                           : check_anchor(replay, target, file, entry);
    }
    if (err != STELE_OK || replay->is_dry || !STELE_GUARD(GUARD_REPLAY_RESTORES_BYTES))
        return err;
    replay->entries++;
    return stele_file_write(file, entry->bytes, count, entry->pos);
}

/* Whether a missing segment was deleted or is lost is for recovery to say, so its entries stay unclaimed. */
static void restore_in(struct replay *replay, struct target *target, const struct stele_journal_entry *entry)
{
    struct stele_vfs *vfs = replay->env->vfs;
    struct stele_file *file = NULL;
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(target->lease.base_offset, ".log", name);
    enum stele_err err =
        stele_vfs_open_in(vfs, target->dir, name, replay->is_dry ? STELE_OPEN_READ : STELE_OPEN_WRITE, &file);
    if (err == STELE_OK) {
        err = restore(replay, target, file, entry);
        vfs->ops->close(file);
    }
    if (err == STELE_NOT_FOUND && STELE_GUARD(GUARD_MISSING_SEGMENT_KEEPS_JOURNAL)) {
        replay->unclaimed_entries++;
        replay->has_loss = true;
    }
    if (err == STELE_CORRUPT)
        target->is_lost = true;
    else if (err != STELE_NOT_FOUND)
        target->err = err;
}

/* The invariant of lease.h. Two directories have the same lease if an operator has copied one. */
static void see_entry(void *arg, const struct stele_journal_entry *entry)
{
    struct replay *replay = arg;
    int low = replay->from;
    for (int high = replay->to; low < high;) {
        const int middle = low + (high - low) / 2;
        if (replay->targets[middle].lease.id < entry->lease_id)
            low = middle + 1;
        else
            high = middle;
    }
    replay->unclaimed_entries += low == replay->to || replay->targets[low].lease.id != entry->lease_id;
    for (struct target *target = replay->targets + low; target < replay->targets + replay->to; target++) {
        if (target->lease.id != entry->lease_id && STELE_GUARD(GUARD_ENTRY_NEEDS_ITS_LEASE))
            break;
        if (target->err == STELE_OK)
            restore_in(replay, target, entry);
        if (target->err == STELE_NO_SPACE)
            target->lacking_bytes += entry->count;
    }
}

static int compare_targets(const void *a, const void *b)
{
    const struct stele_lease *left = &((const struct target *)a)->lease, *right = &((const struct target *)b)->lease;
    if (left->journal_id != right->journal_id)
        return left->journal_id < right->journal_id ? -1 : 1;
    return (left->id > right->id) - (left->id < right->id);
}

/* If targets lack room and the journal can give some, lets them try again. */
static bool make_room(struct replay *replay, const struct stele_journal_dir *dir, int64_t id)
{
    bool lacks_room = false;
    for (int i = replay->from; i < replay->to; i++)
        lacks_room |= replay->targets[i].err == STELE_NO_SPACE;
    if (!lacks_room || replay->results == NULL || dir->is_offline || !STELE_GUARD(GUARD_JOURNAL_GIVES_ROOM) ||
        stele_journal_shrink(replay->env, dir->path, id) != STELE_OK)
        return false;
    for (int i = replay->from; i < replay->to; i++) {
        replay->targets[i].lacking_bytes = 0;
        if (replay->targets[i].err == STELE_NO_SPACE)
            replay->targets[i].err = STELE_OK;
    }
    return true;
}

bool stele_journal_is_set_aside(const char *name)
{
    return strncmp(name, SET_ASIDE_PREFIX, strlen(SET_ASIDE_PREFIX)) == 0;
}

static enum stele_err scan_file(struct replay *replay, const struct stele_journal_dir *dir, const char *name,
                                int64_t id)
{
    const int64_t missing_before = replay->need.missing_bytes;
    enum stele_err err = STELE_OK;
    do {
        replay->entries = replay->unclaimed_entries = 0;
        err = stele_journal_scan(replay->env, dir->path, name, id, see_entry, replay);
    } while (err == STELE_OK && !stele_journal_is_set_aside(name) && make_room(replay, dir, id));
    if (replay->entries > 0)
        stele_trace(replay->env, STELE_TRACE_JOURNAL_REPLAYED, dir->path, NULL, replay->entries,
                    replay->need.missing_bytes - missing_before, 0);
    return err;
}

struct search {
    struct replay *replay;
    const struct stele_journal_dir *dir;
    int64_t id;
    enum stele_err result;
};

/* END: that was the journal, and it is whole. */
static enum stele_err scan_if_set_aside(void *arg, const char *name)
{
    struct search *search = arg;
    if (!stele_journal_is_set_aside(name) || !STELE_GUARD(GUARD_REPLAY_SEARCHES_SET_ASIDE))
        return STELE_OK;
    const enum stele_err err = scan_file(search->replay, search->dir, name, search->id);
    if (err != STELE_NOT_FOUND && err != STELE_CORRUPT)
        search->result = err;
    return err == STELE_OK ? STELE_END : STELE_OK;
}

/* Returns `otherwise` if all can be read, and none is the whole journal. */
static enum stele_err search_set_aside(struct replay *replay, int64_t id, enum stele_err otherwise)
{
    struct stele_vfs *vfs = replay->env->vfs;
    struct search search = {.replay = replay, .dir = replay->dirs, .id = id, .result = otherwise};
    for (; search.dir < replay->dirs + replay->dir_count && search.result != STELE_OK; search.dir++) {
        const enum stele_err err = vfs->ops->list(vfs, search.dir->path, scan_if_set_aside, &search);
        if (err != STELE_OK && err != STELE_END && err != STELE_NOT_FOUND)
            search.result = err;
    }
    return search.result;
}

/* A journal is not lost (CORRUPT) while a log directory that cannot be read may have it. */
static enum stele_err find_and_scan(struct replay *replay, int64_t id)
{
    enum stele_err result = STELE_CORRUPT;
    for (int i = 0; i < (STELE_GUARD(GUARD_REPLAY_SEARCHES_ALL_DIRS) ? replay->dir_count : 1); i++) {
        const int at = (replay->targets[replay->from].source + i) % replay->dir_count;
        const enum stele_err err = scan_file(replay, &replay->dirs[at], STELE_JOURNAL_FILE, id);
        if (err != STELE_OK && err != STELE_CORRUPT) {
            result = err == STELE_NOT_FOUND ? result : err;
            continue;
        }
        for (int k = replay->from; k < replay->to; k++)
            replay->targets[k].source = at;
        if (replay->results != NULL) {
            replay->results[at].is_named = true;
            replay->results[at].is_claimed = replay->unclaimed_entries == 0;
        }
        return err;
    }
    result = search_set_aside(replay, id, result);
    replay->is_partial |= result != STELE_OK && result != STELE_CORRUPT;
    return result;
}

static void scan_for_targets(struct replay *replay)
{
    stele_sort(replay->targets, (size_t)replay->count, sizeof(*replay->targets), compare_targets);
    for (; replay->from < replay->count; replay->from = replay->to) {
        const int64_t id = replay->targets[replay->from].lease.journal_id;
        while (replay->to < replay->count && replay->targets[replay->to].lease.journal_id == id)
            replay->to++;
        const enum stele_err err = id == 0 ? STELE_OK : find_and_scan(replay, id);
        for (int i = replay->from; i < replay->to && err != STELE_OK; i++) {
            if (err == STELE_CORRUPT)
                replay->targets[i].is_lost = true;
            else
                replay->targets[i].err = err;
        }
    }
}

/* Replays for the targets and frees them. Returns `err`, or else one of their errors. */
static enum stele_err finish(struct replay *replay, enum stele_err err)
{
    struct stele_env *env = replay->env;
    if (replay->count > 0)
        scan_for_targets(replay);
    for (int i = 0; i < replay->count; i++) {
        struct target *target = &replay->targets[i];
        if (target->err == STELE_OK && !replay->is_dry)
            target->err = target->is_lost ? stele_lease_end_as_lost(env->vfs, target->dir, target->lease.base_offset)
                                          : stele_lease_end(env->vfs, target->dir, target->lease.base_offset);
        if (target->err != STELE_OK && replay->results != NULL) {
            replay->results[target->source].err = target->err;
            replay->results[target->source].lacking_bytes += stele_journal_padded(target->lacking_bytes);
        }
        if (target->is_lost && replay->results != NULL)
            replay->results[target->source].is_claimed = false;
        replay->has_loss |= target->is_lost;
        replay->need.lost_count += target->is_lost;
        err = err == STELE_OK ? target->err : err;
        stele_mem_free(env->mem, target->dir);
    }
    stele_mem_free(env->mem, replay->targets);
    return err;
}

static enum stele_err run_for_all(struct replay *replay)
{
    struct stele_vfs *vfs = replay->env->vfs;
    enum stele_err result = STELE_OK;
    for (; replay->listed_dir < replay->dir_count; replay->listed_dir++) {
        const struct stele_journal_dir *dir = &replay->dirs[replay->listed_dir];
        const enum stele_err err =
            dir->is_offline ? STELE_OK : vfs->ops->list(vfs, dir->path, add_if_partition, replay);
        result = result == STELE_OK ? err : result;
    }
    for (int at = 0; at < replay->dir_count && replay->results != NULL; at++)
        replay->results[at].err = result;
    return finish(replay, result);
}

static void parent_of(const char *path, char out_parent[STELE_PATH_BYTES])
{
    size_t bytes = strlen(path);
    while (bytes > 0 && path[bytes - 1] == '/')
        bytes--;
    const size_t end = bytes;
    while (bytes > 0 && path[bytes - 1] != '/')
        bytes--;
    if (end > 0 && path[end - 1] == '.') /* "." or ".." */
        (void)snprintf(out_parent, STELE_PATH_BYTES, "%.4000s/..", path);
    else
        (void)snprintf(out_parent, STELE_PATH_BYTES, "%.*s", bytes > 1 ? (int)bytes - 1 : 1, bytes > 0 ? path : ".");
}

static enum stele_err run_for_one(struct stele_env *env, const char *dir, bool is_dry,
                                  struct stele_journal_need *out_need)
{
    char log_dir[STELE_PATH_BYTES];
    const struct stele_journal_dir parent = {.path = log_dir};
    struct replay replay = {.env = env, .dirs = &parent, .dir_count = 1, .is_dry = is_dry};
    parent_of(dir, log_dir);
    const enum stele_err err = finish(&replay, add_target(&replay, dir));
    *out_need = replay.need;
    return err;
}

/* The new name needs no sync: the next start would find no lease, and rename it again. */
static enum stele_err set_aside(struct stele_env *env, const char *log_dir)
{
    char name[64], text[STELE_ERROR_TEXT_BYTES];
    struct stele_stat stat;
    enum stele_err err = STELE_OK;
    for (int number = 1; err == STELE_OK; number++) {
        (void)snprintf(name, sizeof(name), SET_ASIDE_PREFIX "%d", number);
        err = stele_vfs_stat_in(env->vfs, log_dir, name, &stat);
    }
    if (err == STELE_NOT_FOUND)
        err = stele_resync_file(env, log_dir, STELE_JOURNAL_FILE);
    if (err == STELE_OK)
        err = stele_vfs_rename_in(env->vfs, log_dir, STELE_JOURNAL_FILE, name);
    if (err != STELE_OK)
        return err;
    (void)snprintf(
        text, sizeof(text),
        "it is now %s, because it is corrupt, or a partition is new, lacks files or was opened without it. If "
        "no partition or record has gone missing since the crash, remove it. Otherwise it may have "
        "their only copy: see \"An unreplayed journal\" in docs/durability.md",
        name);
    stele_trace(env, STELE_TRACE_JOURNAL_KEPT, log_dir, text, 0, 0, 0);
    return STELE_OK;
}

static bool may_have_only_copy(const struct replay *replay, const struct stele_journal_dir *dir)
{
    return !dir->is_claimed && (!dir->is_named || dir->lacks_partition || replay->has_loss) &&
           !stele_journal_is_empty(replay->env, dir->path) && STELE_GUARD(GUARD_JOURNAL_IS_SET_ASIDE);
}

/* The removal needs no sync: no lease names the journal any more. */
static void remove_or_keep(const struct replay *replay, const struct stele_journal_dir *dir)
{
    struct stele_env *env = replay->env;
    char text[128], advice[STELE_ERROR_TEXT_BYTES];
    const char *why = text;
    if (dir->lacking_bytes > 0) {
        (void)snprintf(text, sizeof(text), "the disk is full, and those replicas wait until %lld bytes are free",
                       (long long)dir->lacking_bytes + STELE_JOURNAL_SPARE_BYTES);
    } else if (dir->err != STELE_OK && STELE_GUARD(GUARD_UNREPLAYED_JOURNAL_STAYS)) {
        why = stele_err_text(dir->err);
    } else if (replay->is_partial && !dir->is_claimed && STELE_GUARD(GUARD_UNCLAIMED_JOURNAL_STAYS)) {
        why = "a directory that is missing or unreadable may need it; bring that back or take it out of log.dirs, and "
              "restart the node";
    } else {
        const enum stele_err err = may_have_only_copy(replay, dir)
                                       ? set_aside(env, dir->path)
                                       : stele_vfs_remove_in(env->vfs, dir->path, STELE_JOURNAL_FILE);
        if (err == STELE_OK)
            return;
        why = stele_err_text(err);
    }
    (void)snprintf(advice, sizeof(advice), "do not remove it: %s", why);
    stele_trace(env, STELE_TRACE_JOURNAL_KEPT, dir->path, advice, 0, 0, 0);
}

bool stele_journal_replay_all(struct stele_env *env, struct stele_journal_dir *dirs, int count, bool is_partial)
{
    struct replay replay = {.env = env, .dirs = dirs, .results = dirs, .dir_count = count, .is_partial = is_partial};
    const enum stele_err err = run_for_all(&replay);
    for (int at = 0; at < count; at++) {
        if (dirs[at].has_journal && !dirs[at].is_offline)
            remove_or_keep(&replay, &dirs[at]);
    }
    return err == STELE_OK;
}

enum stele_err stele_journal_replay_late(struct stele_env *env, const struct stele_journal_dir *dirs, int count,
                                         const char *dir)
{
    struct replay replay = {.env = env, .dirs = dirs, .dir_count = count};
    const enum stele_err err = add_target(&replay, dir);
    if (replay.count > 0 && replay.targets[0].lease.journal_id != 0 && !has_room(env->vfs, dir)) {
        replay.targets[0].err = STELE_NO_SPACE;
        replay.from = replay.count; /* nothing is scanned */
    }
    return finish(&replay, err);
}

enum stele_err stele_journal_replay_log(struct stele_env *env, const char *dir)
{
    struct stele_journal_need need;
    return run_for_one(env, dir, false, &need);
}

enum stele_err stele_journal_inspect(struct stele_env *env, const char *path, struct stele_journal_need *out_need)
{
    char dir[STELE_PATH_BYTES];
    struct stele_stat stat;
    const struct stele_journal_dir log_dir = {.path = path};
    struct replay all = {.env = env, .dirs = &log_dir, .dir_count = 1, .is_dry = true};
    *out_need = all.need;
    enum stele_err err = env->vfs->ops->stat(env->vfs, path, &stat);
    if (err != STELE_OK)
        return err == STELE_NOT_FOUND ? STELE_OK : err;
    parent_of(path, dir);
    err = run_for_one(env, stat.is_dir ? path : dir, true, &all.need);
    if (err == STELE_OK && stat.is_dir)
        err = run_for_all(&all);
    *out_need = all.need;
    return err;
}
