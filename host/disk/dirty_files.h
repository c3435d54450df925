/* Files that were closed with unsynced writes.
 *
 * Linux records a write-back error in the inode and reports it to the next fsync, even through a descriptor that was
 * opened later. The error is lost if the inode is evicted first, or if close reported it (NFS). This table keeps the
 * inode in memory with a one-page mapping, which costs no descriptor and no disk access, and keeps the error of close.
 *
 * All functions except init and deinit are thread safe. */
#ifndef STELE_HOST_DIRTY_FILES_H
#define STELE_HOST_DIRTY_FILES_H

#include "base/list.h"
#include "base/mem.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/stat.h>

enum {
    STELE_DIRTY_MAPS_MAX = 16384, /* a quarter of the default vm.max_map_count */
    STELE_DIRTY_BUCKETS = 1021,
};

struct stele_dirty_file {
    struct stele_dirty_file *next; /* in its bucket */
    struct stele_list link;        /* in `mapped` while it has a mapping */
    dev_t device;
    ino_t inode;
    off_t bytes;
    void *map;         /* NULL: only the error is kept */
    int error;         /* an errno value, or 0 */
    bool is_syncing;   /* sync_oldest uses it outside the lock */
    bool is_rewritten; /* since that sync began */
};

struct stele_dirty_files {
    struct stele_mem *mem;
    pthread_mutex_t lock;
    pthread_cond_t synced;
    struct stele_dirty_file *buckets[STELE_DIRTY_BUCKETS];
    struct stele_list mapped; /* least recently closed first */
    atomic_int count;
    int maps_max;
};

void stele_dirty_files_init(struct stele_dirty_files *files, struct stele_mem *mem, int maps_max);
void stele_dirty_files_deinit(struct stele_dirty_files *files);

/** Closes `fd`, which has unsynced writes. Takes over `entry`, zeroed memory of `mem`, so this call cannot fail. Syncs
 * first only when `maps_max` is reached or the file cannot be mapped. */
void stele_dirty_files_close(struct stele_dirty_files *files, int fd, struct stele_dirty_file *entry);
/** Forgets a file that is about to be synced or was deleted. Returns its saved errno value, or 0. */
int stele_dirty_files_take(struct stele_dirty_files *files, const struct stat *file);
/** Whether more than half of `maps_max` is used. */
bool stele_dirty_files_is_crowded(const struct stele_dirty_files *files);
/** Syncs the least recently closed file and drops its mapping; an error is saved. Blocks; one call at a time. Returns
 * false when no mapping was dropped. */
bool stele_dirty_files_sync_oldest(struct stele_dirty_files *files);

#endif
