#include "host/disk/disk_faults.h"

#include "host/disk/dir_list.h"
#include "host/disk/io_watch.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

enum {
    ENTRIES_MAX = 32,
    FREE_INODES_MIN = 8,      /* a segment needs up to four, and a failed roll gives its own back */
    FREE_BYTES_MIN = 1 << 20, /* below that, XFS and ZFS report no free inodes because they have no blocks for more */
    REFUSAL_MEASUREMENTS = 60 /* twice the longest pause before a full directory is tried again */
};

struct log_dir {
    char *path; /* as the node spells it */
    bool has_failed;
    struct stele_io_failure failure; /* the last one that was not for lack of space; an I/O error stays */
    struct stele_io_failure refusal; /* the last one that was */
    int refusal_measurements;        /* until it is forgotten; 0: there is none */
};

/* A file or directory directly in a log directory, and the last failure in or of it. */
struct entry {
    int dir;
    char name[NAME_MAX + 1];
    struct stele_io_failure failure;
};

struct stele_disk_faults {
    struct stele_mem *mem;
    pthread_mutex_t lock;  /* never held during a system call */
    struct entry *entries; /* ENTRIES_MAX, from the first failure on */
    size_t added_count;
    int dir_count;
    struct log_dir dirs[];
};

/* Causes */

/* The number of inodes of a file system that has bytes left but no inodes; otherwise 0. */
static int64_t used_up_inodes(const struct statvfs *status)
{
    const bool has_bytes = status->f_bavail * status->f_frsize >= FREE_BYTES_MIN;
    return has_bytes && status->f_favail < FREE_INODES_MIN ? (int64_t)status->f_files : 0;
}

/* The file that could not be created is not there, so its directory is examined. */
static int64_t used_up_inodes_at(const char *path)
{
    char parent[PATH_MAX];
    struct statvfs status;
    const char *slash = strrchr(path, '/');
    (void)snprintf(parent, sizeof(parent), "%.*s.", slash != NULL ? (int)(slash + 1 - path) : 0, path);
    return STELE_WATCHED(statvfs(parent, &status)) == 0 ? used_up_inodes(&status) : 0;
}

void stele_io_failure_find(const char *path, int number, struct stele_io_failure *out_failure)
{
    *out_failure = (struct stele_io_failure){.total_inodes = number == ENOSPC ? used_up_inodes_at(path) : 0};
    if (number == ENOSPC)
        out_failure->cause = out_failure->total_inodes > 0 ? STELE_DISK_NO_INODES : STELE_DISK_NO_SPACE;
    else if (number == EDQUOT)
        out_failure->cause = STELE_DISK_QUOTA;
    else if (number == EFBIG)
        out_failure->cause = STELE_DISK_FILE_LIMIT;
    else if (number == EROFS)
        out_failure->cause = STELE_DISK_READ_ONLY;
    else if (STELE_WATCHED(stele_denial_find(path, number, &out_failure->denial)))
        out_failure->cause = STELE_DISK_DENIED;
}

const char *stele_io_failure_text(const struct stele_io_failure *failure, char out_text[STELE_FAILURE_TEXT_BYTES + 100])
{
    static const char *const texts[] = {
        [STELE_DISK_FAILED] = "",
        [STELE_DISK_NO_SPACE] = "",
        [STELE_DISK_READ_ONLY] = "the file system is read-only; check its mount options and the kernel log",
        [STELE_DISK_QUOTA] = "a disk quota is used up; raise it, or delete files",
        [STELE_DISK_FILE_LIMIT] = "a file has reached the largest allowed size; raise LimitFSIZE or ulimit -f"};
    const size_t bytes = STELE_FAILURE_TEXT_BYTES + 100;
    char denial[STELE_FAILURE_TEXT_BYTES];
    if (failure->cause == STELE_DISK_DENIED)
        (void)snprintf(out_text, bytes, "%s; correct the owner or the mode",
                       stele_denial_text(&failure->denial, denial));
    else if (failure->cause == STELE_DISK_NO_INODES)
        (void)snprintf(out_text, bytes,
                       "the file system has used up its %lld inodes (df -i); delete files, or enlarge it",
                       (long long)failure->total_inodes);
    else
        (void)snprintf(out_text, bytes, "%s", texts[failure->cause]);
    return out_text;
}

static bool is_refusal(enum stele_disk_cause cause)
{
    return cause != STELE_DISK_FAILED && cause != STELE_DISK_DENIED && cause != STELE_DISK_READ_ONLY;
}

/* The table */

struct stele_disk_faults *stele_disk_faults_new(struct stele_mem *mem, const char *log_dirs)
{
    char path[PATH_MAX];
    size_t count = 0;
    for (const char *at = log_dirs; stele_dir_list_next(&at, path);)
        count++;
    const size_t table_bytes = sizeof(struct stele_disk_faults) + count * sizeof(struct log_dir);
    struct stele_disk_faults *faults = stele_mem_alloc(mem, STELE_MEM_HOST, table_bytes + strlen(log_dirs) + 1);
    if (faults == NULL)
        return NULL;
    faults->mem = mem;
    (void)pthread_mutex_init(&faults->lock, NULL);
    char *text = (char *)faults + table_bytes;
    for (const char *at = log_dirs; stele_dir_list_next(&at, path); text += strlen(text) + 1) {
        size_t bytes = strlen(path);
        while (bytes > 1 && (path[bytes - 1] == '/' || path[bytes - 1] == ' '))
            bytes--;
        path[bytes] = 0;
        faults->dirs[faults->dir_count++].path = memcpy(text, path, bytes + 1);
    }
    return faults;
}

void stele_disk_faults_free(struct stele_disk_faults *faults)
{
    if (faults == NULL)
        return;
    (void)pthread_mutex_destroy(&faults->lock);
    stele_mem_free(faults->mem, faults->entries);
    stele_mem_free(faults->mem, faults);
}

/* The rest of `path` below `dir`, "" for the directory itself; NULL: it is elsewhere. */
static const char *below(const char *dir, const char *path)
{
    const size_t bytes = strlen(dir);
    if (strncmp(path, dir, bytes) != 0 || (path[bytes] != 0 && path[bytes] != '/'))
        return NULL;
    return path + bytes + strspn(path + bytes, "/");
}

/* -1: none. The path of an open file comes from the kernel, so it is absolute and has no symbolic links. */
static int find_dir(const struct stele_disk_faults *faults, const char *path, const char **out_rest)
{
    char real[PATH_MAX];
    for (int dir = 0; dir < faults->dir_count; dir++) {
        if ((*out_rest = below(faults->dirs[dir].path, path)) != NULL)
            return dir;
    }
    for (int dir = 0; dir < faults->dir_count; dir++) {
        if (STELE_WATCHED(realpath(faults->dirs[dir].path, real) != NULL) && (*out_rest = below(real, path)) != NULL)
            return dir;
    }
    return -1;
}

/* In any log directory if `dir` is -1. */
static struct entry *find_entry(const struct stele_disk_faults *faults, int dir, const char *name)
{
    for (size_t i = 0; i < stele_min_size(faults->added_count, ENTRIES_MAX); i++) {
        struct entry *entry = &faults->entries[i];
        if ((dir < 0 || entry->dir == dir) && strcmp(entry->name, name) == 0)
            return entry;
    }
    return NULL;
}

static void note_entry(struct stele_disk_faults *faults, int dir, const char *rest,
                       const struct stele_io_failure *failure)
{
    struct entry noted = {.dir = dir, .failure = *failure};
    (void)snprintf(noted.name, sizeof(noted.name), "%.*s", (int)strcspn(rest, "/"), rest);
    if (faults->entries == NULL)
        faults->entries = stele_mem_array(faults->mem, STELE_MEM_HOST, ENTRIES_MAX, sizeof(*faults->entries));
    if (faults->entries == NULL)
        return;
    struct entry *known = find_entry(faults, dir, noted.name);
    if (known == NULL)
        faults->entries[faults->added_count++ % ENTRIES_MAX] = noted;
    else if (known->failure.cause != STELE_DISK_FAILED)
        *known = noted;
}

void stele_disk_faults_note(struct stele_disk_faults *faults, const char *path, const struct stele_io_failure *failure)
{
    const char *rest = NULL;
    const int at = find_dir(faults, path, &rest);
    if (at < 0)
        return;
    struct log_dir *dir = &faults->dirs[at];
    pthread_mutex_lock(&faults->lock);
    if (is_refusal(failure->cause)) {
        dir->refusal = *failure;
        dir->refusal_measurements = REFUSAL_MEASUREMENTS;
    } else {
        if (!dir->has_failed || dir->failure.cause != STELE_DISK_FAILED)
            dir->failure = *failure;
        dir->has_failed = true;
        note_entry(faults, at, rest, failure);
    }
    pthread_mutex_unlock(&faults->lock);
}

void stele_disk_faults_measure(struct stele_disk_faults *faults, int at)
{
    struct statvfs status;
    if (at >= faults->dir_count || STELE_WATCHED(statvfs(faults->dirs[at].path, &status)) != 0)
        return;
    struct log_dir *dir = &faults->dirs[at];
    pthread_mutex_lock(&faults->lock);
    if (used_up_inodes(&status) > 0) {
        dir->refusal =
            (struct stele_io_failure){.cause = STELE_DISK_NO_INODES, .total_inodes = used_up_inodes(&status)};
        dir->refusal_measurements = 1;
    } else if (dir->refusal_measurements > 0) {
        dir->refusal_measurements = dir->refusal.cause == STELE_DISK_NO_INODES ? 0 : dir->refusal_measurements - 1;
    }
    pthread_mutex_unlock(&faults->lock);
}

/* Readers */

static bool copy_of_dir(struct stele_disk_faults *faults, int at, bool is_of_space,
                        struct stele_io_failure *out_failure)
{
    if (at < 0 || at >= faults->dir_count)
        return false;
    const struct log_dir *dir = &faults->dirs[at];
    pthread_mutex_lock(&faults->lock);
    const bool is_known = is_of_space ? dir->refusal_measurements > 0 : dir->has_failed;
    *out_failure = is_of_space ? dir->refusal : dir->failure;
    pthread_mutex_unlock(&faults->lock);
    return is_known;
}

static bool copy_of_entry(struct stele_disk_faults *faults, int dir, const char *name,
                          struct stele_io_failure *out_failure)
{
    pthread_mutex_lock(&faults->lock);
    const struct entry *entry = find_entry(faults, dir, name);
    if (entry != NULL)
        *out_failure = entry->failure;
    pthread_mutex_unlock(&faults->lock);
    return entry != NULL;
}

bool stele_disk_faults_of_first_dir(struct stele_disk_faults *faults, bool is_of_space,
                                    struct stele_io_failure *out_failure)
{
    return copy_of_dir(faults, 0, is_of_space, out_failure);
}

/* Whoever may see a log directory may not see every topic. The name of a partition's directory has a digit, and those
 * of the node's own files have none. */
static bool is_public(const char *dir, const char *path)
{
    const char *rest = below(dir, path);
    return rest != NULL ? strpbrk(rest, "0123456789") == NULL : below(path, dir) != NULL;
}

size_t stele_disk_faults_describe(struct stele_disk_faults *faults, int dir, const char *partition,
                                  struct stele_arena *arena, const struct stele_disk_fault **out_faults)
{
    struct stele_io_failure found[2];
    size_t count =
        partition != NULL ? copy_of_entry(faults, dir, partition, found) : copy_of_dir(faults, dir, false, found);
    count += partition == NULL && copy_of_dir(faults, dir, true, &found[count]);
    struct stele_disk_fault *described = count > 0 ? stele_arena_array(arena, count, sizeof(*described)) : NULL;
    for (size_t i = 0; described != NULL && i < count; i++) {
        const struct stele_denial *denial = &found[i].denial;
        const bool is_shown = partition != NULL || is_public(faults->dirs[dir].path, denial->path);
        const char *path = is_shown ? stele_arena_string(arena, denial->path, strlen(denial->path)) : NULL;
        described[i] = (struct stele_disk_fault){.cause = (int32_t)found[i].cause,
                                                 .path = path != NULL ? path : "",
                                                 .owner_id = denial->owner_id,
                                                 .mode = (int32_t)denial->mode,
                                                 .user_id = denial->user_id,
                                                 .total_inodes = found[i].total_inodes};
    }
    *out_faults = described;
    return described != NULL ? count : 0;
}

static int dir_named(const struct stele_disk_faults *faults, const char *path)
{
    int dir = faults->dir_count - 1;
    while (dir >= 0 && strcmp(faults->dirs[dir].path, path) != 0)
        dir--;
    return dir;
}

void stele_disk_faults_reword(struct stele_disk_faults *faults, const struct stele_trace_event *event, char *inout_text,
                              size_t bytes)
{
    struct stele_io_failure failure;
    char cause[STELE_FAILURE_TEXT_BYTES + 100];
    const bool is_of_log = event->kind == STELE_TRACE_LOG_FAILED, is_full = event->kind == STELE_TRACE_DIR_FULL;
    if ((!is_of_log && !is_full && event->kind != STELE_TRACE_DIR_FAILED) || event->subject == NULL)
        return;
    const char *slash = strrchr(event->subject, '/'), *name = slash != NULL ? slash + 1 : event->subject;
    /* A log also goes offline without a failed operation, as when it is in two log directories. */
    const bool is_known = is_of_log ? event->c == STELE_IO && copy_of_entry(faults, -1, name, &failure)
                                    : copy_of_dir(faults, dir_named(faults, event->subject), is_full, &failure);
    if (!is_known || stele_io_failure_text(&failure, cause)[0] == 0)
        return;
    if (is_full && event->a >= event->c) /* otherwise it lacks bytes too */
        (void)snprintf(inout_text, bytes, "log directory %s takes no records although %lld bytes are free: %s",
                       event->subject, (long long)event->a, cause);
    else if (!is_full)
        (void)snprintf(inout_text, bytes,
                       is_of_log ? "%s: offline: %s, then restart the node"
                                 : "log directory %s is offline: %s, then restart the node",
                       event->subject, cause);
}
