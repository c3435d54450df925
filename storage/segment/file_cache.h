/* A bounded cache of open files, one a shard: 10,000 segments work under a limit of 1,024 descriptors.
 * A stele_cached_file is a name that may be open at the moment. Not thread safe: refs are taken and given back on the
 * shard's loop; a job may use a file that its starter pinned. */
#ifndef STELE_STORAGE_FILE_CACHE_H
#define STELE_STORAGE_FILE_CACHE_H

#include "base/env.h"
#include "base/list.h"
#include "base/net.h"

struct stele_file_cache;

/** At most `open_max` files stay open while unpinned ones can be closed; `map_bytes_max` bounds read-only maps of
 * indexes, in whole pages of 4 KiB. */
STELE_MUST_CHECK struct stele_file_cache *stele_file_cache_new(struct stele_env *env, int open_max,
                                                               int64_t map_bytes_max);
void stele_file_cache_free(struct stele_file_cache *cache); /* every cached file is gone before */

/** Limits the cache to `descriptors` and closes idle files beyond that. A pin does not fail for this limit; a caller
 * that keeps one beyond the current event asks stele_cached_file_may_hold. A new cache has no limit. */
void stele_file_cache_limit(struct stele_file_cache *cache, int descriptors);
/** How many more files can be pinned within the limit; may be negative. */
int stele_file_cache_room(const struct stele_file_cache *cache);

struct stele_cached_file;

/** A counted name with one reference; nothing is opened. `cache` may be NULL (a job's private use: then every pin opens
 * and every last unpin closes) and set later with attach. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_cached_file_new(struct stele_env *env, struct stele_file_cache *cache,
                                                      const char *path, struct stele_cached_file **out_file);
void stele_cached_file_attach(struct stele_cached_file *cached, struct stele_file_cache *cache);
void stele_cached_file_unref(struct stele_cached_file *cached);

/** Opens (with `flags` of vfs.h; the cache opens for reading and writing) when needed and keeps it open until unpin.
 * The pin is a reference too. Errors: those of vfs open; a missing file gives NOT_FOUND and is never created. */
STELE_MUST_CHECK enum stele_err stele_cached_file_pin(struct stele_cached_file *cached, struct stele_file **out_file);
void stele_cached_file_unpin(struct stele_cached_file *cached);

/** Quarters of the cache's limit that may be pinned: stalled consumers leave room for replication, and both leave room
 * for flushes. */
enum stele_hold { STELE_HOLD_CONSUMER = 2, STELE_HOLD_INTERNAL = 3 };
/** Whether the caller may keep the pin that it just took, for a job or a send queue. */
bool stele_cached_file_may_hold(const struct stele_cached_file *cached, enum stele_hold hold);
/** What may_hold would say after a pin. Opens nothing. */
bool stele_cached_file_could_hold(const struct stele_cached_file *cached, enum stele_hold hold);

/** Renames on disk and here; open descriptors stay good. Errors: as vfs rename; NOT_FOUND leaves the name as it was. */
STELE_MUST_CHECK enum stele_err stele_cached_file_rename(struct stele_cached_file *cached, const char *path);
const char *stele_cached_file_path(const struct stele_cached_file *cached);

/** For a send queue: one that pins while it holds. */
struct stele_send_file *stele_cached_file_send(struct stele_cached_file *cached);

enum { STELE_INDEX_MAPS_MAX = 8192 }; /* vm.max_map_count is 65,530 by default */

/** Makes `cache` one of `count` caches whose index maps are bounded together, by STELE_INDEX_MAPS_MAX and by
 * `map_bytes_max`. A quarter of both is reserved in equal parts, because a cache cannot evict another thread's maps.
 * Call it before the first map. `first` holds the totals, and must outlive every map. */
void stele_file_cache_share_maps(struct stele_file_cache *cache, struct stele_file_cache *first, int count);
/** The link of the map that must be evicted before one of `bytes` is added. NULL: there is room, or the cache has no
 * map; so one index of any size can always be read. */
struct stele_list *stele_file_cache_map_to_evict(struct stele_file_cache *cache, size_t bytes);
void stele_file_cache_add_map(struct stele_file_cache *cache, struct stele_list *link, size_t bytes);
void stele_file_cache_remove_map(struct stele_file_cache *cache, struct stele_list *link, size_t bytes);
/** Makes a map the last to be evicted. */
void stele_file_cache_touch_map(struct stele_file_cache *cache, struct stele_list *link);

/** Indexes in use, oldest first, and what they may hold. */
struct stele_map_budget {
    struct stele_list maps;
    int64_t bytes, bytes_max;
};
enum { STELE_TXN_INDEX_CACHE_BYTES = 8 << 20 };
/** Of the loaded transaction indexes of sealed segments. */
struct stele_map_budget *stele_file_cache_txn_indexes(struct stele_file_cache *cache);

int stele_file_cache_open_count(const struct stele_file_cache *cache);

#endif
