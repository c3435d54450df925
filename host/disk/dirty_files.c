#include "host/disk/dirty_files.h"

#include "base/check.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

void stele_dirty_files_init(struct stele_dirty_files *files, struct stele_mem *mem, int maps_max)
{
    *files = (struct stele_dirty_files){.mem = mem, .maps_max = maps_max};
    pthread_mutex_init(&files->lock, NULL);
    pthread_cond_init(&files->synced, NULL);
    stele_list_init(&files->mapped);
}

/* Call this outside the lock: dropping the last reference to a deleted file frees its blocks. */
static void free_entry(struct stele_dirty_files *files, struct stele_dirty_file *entry)
{
    if (entry != NULL && entry->map != NULL)
        (void)munmap(entry->map, 1);
    stele_mem_free(files->mem, entry);
}

static struct stele_dirty_file **slot_of(struct stele_dirty_files *files, dev_t device, ino_t inode)
{
    struct stele_dirty_file **slot = &files->buckets[inode % STELE_DIRTY_BUCKETS];
    while (*slot != NULL && ((*slot)->device != device || (*slot)->inode != inode))
        slot = &(*slot)->next;
    return slot;
}

static struct stele_dirty_file *remove_entry(struct stele_dirty_files *files, struct stele_dirty_file **slot)
{
    struct stele_dirty_file *entry = *slot;
    STELE_ASSERT(entry != NULL);
    *slot = entry->next;
    stele_list_remove(&entry->link);
    files->count--;
    return entry;
}

void stele_dirty_files_deinit(struct stele_dirty_files *files)
{
    for (int i = 0; i < STELE_DIRTY_BUCKETS; i++) {
        while (files->buckets[i] != NULL)
            free_entry(files, remove_entry(files, &files->buckets[i]));
    }
    pthread_cond_destroy(&files->synced);
    pthread_mutex_destroy(&files->lock);
}

static void move_last(struct stele_dirty_files *files, struct stele_dirty_file *entry)
{
    stele_list_remove(&entry->link);
    if (entry->map != NULL)
        stele_list_push(&files->mapped, &entry->link);
}

/* Updates the table's entry for the same file, or else inserts `entry` if it has something to keep. Returns the
 * table's entry, for comparison only, or NULL. */
static const void *record(struct stele_dirty_files *files, struct stele_dirty_file *entry)
{
    pthread_mutex_lock(&files->lock);
    struct stele_dirty_file **slot = slot_of(files, entry->device, entry->inode);
    if (*slot == NULL && (entry->map != NULL || entry->error != 0)) {
        *slot = entry;
        files->count++;
    }
    struct stele_dirty_file *known = *slot;
    if (known != NULL) {
        known->bytes = entry->bytes;
        known->error = known->error != 0 ? known->error : entry->error;
        known->is_rewritten = true;
        move_last(files, known);
    }
    pthread_mutex_unlock(&files->lock);
    return known;
}

void stele_dirty_files_close(struct stele_dirty_files *files, int fd, struct stele_dirty_file *entry)
{
    stele_list_init(&entry->link);
    struct stat file;
    if (fstat(fd, &file) != 0 || file.st_nlink == 0) { /* deleted or stale: it cannot be synced later */
        close(fd);
        free_entry(files, entry);
        return;
    }
    entry->device = file.st_dev;
    entry->inode = file.st_ino;
    entry->bytes = file.st_size;
    if (record(files, entry) == NULL) {
        void *map = files->count < files->maps_max ? mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0) : MAP_FAILED;
        if (map != MAP_FAILED)
            entry->map = map;
        else if (TEMP_FAILURE_RETRY(fsync(fd)) != 0)
            entry->error = errno;
    }
    if (close(fd) != 0 && errno != EINTR)
        entry->error = errno;
    if (record(files, entry) != entry)
        free_entry(files, entry);
}

int stele_dirty_files_take(struct stele_dirty_files *files, const struct stat *file)
{
    struct stele_dirty_file **slot;
    pthread_mutex_lock(&files->lock);
    /* The kernel reports an error once, so a sync that is under way may be the only one to see it. */
    while (*(slot = slot_of(files, file->st_dev, file->st_ino)) != NULL && (*slot)->is_syncing)
        pthread_cond_wait(&files->synced, &files->lock);
    struct stele_dirty_file *entry = *slot != NULL ? remove_entry(files, slot) : NULL;
    pthread_mutex_unlock(&files->lock);
    int error = entry != NULL ? entry->error : 0;
    free_entry(files, entry);
    return error;
}

bool stele_dirty_files_is_crowded(const struct stele_dirty_files *files)
{
    return files->count > files->maps_max / 2;
}

/* Syncs by growing the mapping to the whole file, so a rename does not matter. False: no address space is left. */
static bool sync_mapped(void **inout_map, size_t bytes, int *out_error)
{
    void *whole = mremap(*inout_map, 1, bytes, MREMAP_MAYMOVE);
    if (whole == MAP_FAILED)
        return false;
    *out_error = msync(whole, bytes, MS_SYNC) == 0 ? 0 : errno;
    (void)mremap(whole, bytes, 1, 0); /* shrinks in place */
    *inout_map = whole;
    return true;
}

bool stele_dirty_files_sync_oldest(struct stele_dirty_files *files)
{
    pthread_mutex_lock(&files->lock);
    if (stele_list_is_empty(&files->mapped)) {
        pthread_mutex_unlock(&files->lock);
        return false;
    }
    struct stele_dirty_file *entry = STELE_CONTAINER_OF(files->mapped.next, struct stele_dirty_file, link);
    STELE_ASSERT(!entry->is_syncing);
    entry->is_syncing = true;
    entry->is_rewritten = false;
    void *map = entry->map;
    size_t bytes = (size_t)entry->bytes + 1;
    pthread_mutex_unlock(&files->lock);

    int error = 0;
    bool is_synced = sync_mapped(&map, bytes, &error);

    pthread_mutex_lock(&files->lock);
    bool is_dropped = is_synced && !entry->is_rewritten;
    entry->is_syncing = false;
    entry->error = entry->error != 0 ? entry->error : error;
    entry->map = is_dropped ? NULL : map;
    move_last(files, entry);
    if (is_dropped && entry->error == 0)
        stele_mem_free(files->mem, remove_entry(files, slot_of(files, entry->device, entry->inode)));
    pthread_cond_broadcast(&files->synced);
    pthread_mutex_unlock(&files->lock);
    if (is_dropped)
        (void)munmap(map, 1);
    return is_dropped;
}
