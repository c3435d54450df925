/* Invariants
 *  1. Active: spilled <= written <= count. `memory` holds the entries from `spilled` on, and always the last one. The
 * first `written` are in the file as they are. `mapped`, unless NULL, holds the spilled ones. Sealed: memory is NULL;
 * count is -1 until the file was looked at, and `mapped` then holds the entries (NULL when there are none).
 *  2. A sealed file is never longer than its entries, but for what a crash or Kafka left: a tail of zeros, which is not
 * counted. */
#include "storage/segment/index_file.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/guard.h"

#include <string.h>

enum { GUARD_INDEX_SPILLS = 2801 };
enum { WARM_BYTES = 8192, FIRST_ENTRIES = 16 };
enum { KEPT_ENTRIES = 256, SPILL_ENTRIES = 768 }; /* by default, those kept cover at least the last MiB of the log */

static enum stele_err init(struct stele_index *index, struct stele_env *env, struct stele_file_cache *cache,
                           const char *path, int entry_bytes)
{
    memset(index, 0, sizeof(*index));
    index->env = env;
    index->cache = cache;
    index->entry_bytes = entry_bytes;
    stele_list_init(&index->lru);
    return stele_cached_file_new(env, cache, path, &index->file);
}

enum stele_err stele_index_create(struct stele_index *index, struct stele_env *env, struct stele_file_cache *cache,
                                  const char *path, int64_t base_offset, int entry_bytes, int64_t index_bytes_max)
{
    enum stele_err err = init(index, env, cache, path, entry_bytes);
    index->base_offset = base_offset;
    index->capacity = index_bytes_max / entry_bytes;
    index->is_active = true;
    return err;
}

enum stele_err stele_index_open(struct stele_index *index, struct stele_env *env, struct stele_file_cache *cache,
                                const char *path, int64_t base_offset, int entry_bytes, int64_t index_bytes_max)
{
    enum stele_err err = init(index, env, cache, path, entry_bytes);
    index->base_offset = base_offset;
    index->capacity = index_bytes_max / entry_bytes;
    index->count = -1;
    index->exists = true;
    return err;
}

static void unmap(struct stele_index *index)
{
    if (index->mapped == NULL)
        return;
    index->env->vfs->ops->unmap(index->env->vfs, index->mapped, index->mapped_bytes);
    if (index->cache != NULL)
        stele_file_cache_remove_map(index->cache, &index->lru, index->mapped_bytes);
    index->mapped = NULL;
    index->mapped_bytes = 0;
    if (!index->is_active)
        index->count = -1;
}

void stele_index_attach(struct stele_index *index, struct stele_file_cache *cache)
{
    unmap(index);
    index->cache = cache;
    stele_cached_file_attach(index->file, cache);
}

void stele_index_close(struct stele_index *index)
{
    if (index->env == NULL)
        return;
    unmap(index);
    stele_mem_free(index->env->mem, index->memory);
    stele_cached_file_unref(index->file);
    memset(index, 0, sizeof(*index));
}

static bool is_zero(const uint8_t *bytes, int count)
{
    for (int i = 0; i < count; i++) {
        if (bytes[i] != 0)
            return false;
    }
    return true;
}

/* Entries before the zeros that a crash or preallocation left at the end. */
static int64_t count_before_zeros(const uint8_t *entries, int64_t count, int entry_bytes)
{
    int64_t low = 0, high = count;
    if (count == 0 || !is_zero(entries + (count - 1) * entry_bytes, entry_bytes))
        return count;
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        if (is_zero(entries + middle * entry_bytes, entry_bytes))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

/* Maps nothing if the file is unreadable: a lookup rebuilds it. */
static enum stele_err map_entries(struct stele_index *index, struct stele_file *file, int64_t count)
{
    const size_t wanted = (size_t)(count * index->entry_bytes);
    struct stele_list *oldest = NULL;
    int64_t ignored = 0;
    while (index->cache != NULL && (oldest = stele_file_cache_map_to_evict(index->cache, wanted)) != NULL)
        unmap(STELE_CONTAINER_OF(oldest, struct stele_index, lru));
    enum stele_err err = file->vfs->ops->map(file, wanted, &index->mapped);
    if (err == STELE_IO)
        err = file->vfs->ops->map(file, wanted, &index->mapped);
    if (err == STELE_IO && file->vfs->ops->size(file, &ignored) == STELE_OK) {
        index->is_cut_due = true;
        return STELE_OK;
    }
    if (err != STELE_OK)
        return err;
    index->mapped_bytes = wanted;
    if (index->cache != NULL)
        stele_file_cache_add_map(index->cache, &index->lru, wanted);
    return STELE_OK;
}

/* Maps nothing if the file is missing, empty or unreadable, or lacks spilled entries. */
static enum stele_err map_file(struct stele_index *index)
{
    struct stele_file *file = NULL;
    int64_t bytes = 0;
    if (index->mapped != NULL) {
        if (index->cache != NULL)
            stele_file_cache_touch_map(index->cache, &index->lru);
        return STELE_OK;
    }
    enum stele_err err = stele_cached_file_pin(index->file, &file);
    index->exists = index->exists && err != STELE_NOT_FOUND;
    if (err != STELE_OK)
        return err == STELE_NOT_FOUND ? STELE_OK : err;
    err = file->vfs->ops->size(file, &bytes);
    const int64_t count = bytes / index->entry_bytes;
    if (err == STELE_OK && count > 0 && count >= index->spilled)
        err = map_entries(index, file, index->is_active ? index->spilled : count);
    stele_cached_file_unpin(index->file);
    return err;
}

static enum stele_err load(struct stele_index *index)
{
    const enum stele_err err = index->is_active || index->count == 0 ? STELE_OK : map_file(index);
    if (err == STELE_OK && index->count < 0)
        index->count = index->mapped == NULL
                           ? 0
                           : count_before_zeros(index->mapped, (int64_t)index->mapped_bytes / index->entry_bytes,
                                                index->entry_bytes);
    return err;
}

/* The file has lost entries. Those in memory are still a valid index, and a lookup that misses the others rebuilds it.
 */
static void forget_file(struct stele_index *index)
{
    unmap(index);
    index->count -= index->spilled;
    index->spilled = index->written = 0;
    index->is_cut_due = true;
}

/* As load, and for the spilled entries of an active index. If those are lost, the others are renumbered. */
static enum stele_err load_all(struct stele_index *index)
{
    if (index->spilled == 0)
        return load(index);
    const enum stele_err err = map_file(index);
    if (err == STELE_OK && index->mapped == NULL)
        forget_file(index);
    return err;
}

static const uint8_t *entry_at(const struct stele_index *index, int64_t at)
{
    const bool is_in_memory = index->is_active && at >= index->spilled;
    const uint8_t *entries = is_in_memory ? index->memory : index->mapped;
    STELE_ASSERT(entries != NULL);
    return entries + (is_in_memory ? at - index->spilled : at) * index->entry_bytes;
}

const uint8_t *stele_index__last(const struct stele_index *index)
{
    STELE_ASSERT(index->is_active && index->count > index->spilled);
    return entry_at(index, index->count - 1);
}

enum stele_err stele_index_count(struct stele_index *index, int64_t *out_count)
{
    enum stele_err err = load(index);
    if (err == STELE_OK)
        *out_count = index->count;
    return err;
}

enum stele_err stele_index_reserve(struct stele_index *index, int64_t more)
{
    STELE_ASSERT(index->is_active);
    int64_t wanted = index->count - index->spilled + more;
    if (wanted <= index->memory_capacity)
        return STELE_OK;
    int64_t capacity = index->memory_capacity == 0 ? FIRST_ENTRIES : index->memory_capacity * 2;
    while (capacity < wanted)
        capacity *= 2;
    uint8_t *memory = stele_mem_resize(index->env->mem, STELE_MEM_INDEX, index->memory,
                                       (size_t)capacity * (size_t)index->entry_bytes);
    if (memory == NULL)
        return STELE_NO_MEMORY;
    index->memory = memory;
    index->memory_capacity = capacity;
    return STELE_OK;
}

enum stele_err stele_index__push(struct stele_index *index, const uint8_t *entry)
{
    enum stele_err err = stele_index_reserve(index, 1);
    if (err != STELE_OK)
        return err;
    memcpy(index->memory + (index->count - index->spilled) * index->entry_bytes, entry, (size_t)index->entry_bytes);
    index->count++;
    return STELE_OK;
}

/* Makes the first `count` entries, which are mapped, all that the index has. It becomes active. */
static enum stele_err take_mapped(struct stele_index *index, int64_t count)
{
    const int64_t kept = stele_min_i64(count, KEPT_ENTRIES);
    uint8_t *memory = NULL;
    if (kept > 0) {
        const size_t bytes = (size_t)(kept * index->entry_bytes);
        memory = stele_mem_raw(index->env->mem, STELE_MEM_INDEX, bytes);
        if (memory == NULL)
            return STELE_NO_MEMORY;
        memcpy(memory, entry_at(index, count - kept), bytes);
    }
    unmap(index);
    stele_mem_free(index->env->mem, index->memory);
    index->memory = memory;
    index->memory_capacity = kept;
    index->is_active = true;
    index->count = index->written = count;
    index->spilled = count - kept;
    return STELE_OK;
}

enum stele_err stele_index_activate(struct stele_index *index)
{
    const enum stele_err err = load(index);
    return err != STELE_OK || index->is_active ? err : take_mapped(index, index->count);
}

enum stele_err stele_index_keep(struct stele_index *index, int64_t count)
{
    if (index->is_active && (count > index->spilled || index->spilled == 0)) {
        index->is_cut_due = index->is_cut_due || count < index->written;
        index->count = stele_min_i64(index->count, count);
        index->written = stele_min_i64(index->written, count);
        return STELE_OK;
    }
    const enum stele_err err = load_all(index);
    if (err != STELE_OK)
        return err;
    index->is_cut_due = true;
    return take_mapped(index, index->mapped == NULL ? 0 : stele_min_i64(count, index->count));
}

void stele_index_clear(struct stele_index *index)
{
    unmap(index);
    index->is_active = true;
    index->is_cut_due = true;
    index->exists = false; /* or so it may be: the next write makes the file when it is missing */
    index->count = index->spilled = index->written = 0;
}

static enum stele_err create_file(struct stele_index *index)
{
    struct stele_vfs *vfs = index->env->vfs;
    struct stele_file *file = NULL;
    enum stele_err err =
        vfs->ops->open(vfs, stele_cached_file_path(index->file), STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err != STELE_OK)
        return err;
    vfs->ops->close(file);
    index->exists = true;
    return STELE_OK;
}

/* A file that somebody has removed is written again from memory. */
static enum stele_err pin_for_write(struct stele_index *index, struct stele_file **out_file)
{
    enum stele_err err = stele_cached_file_pin(index->file, out_file);
    if (err != STELE_NOT_FOUND)
        return err;
    forget_file(index);
    err = create_file(index);
    return err == STELE_OK ? stele_cached_file_pin(index->file, out_file) : err;
}

/* What was cut in memory is cut in the file with the next write, so that no flush makes it durable. */
static enum stele_err write_out(struct stele_index *index, bool is_last)
{
    struct stele_file *file = NULL;
    enum stele_err err = index->exists ? STELE_OK : create_file(index);
    if (err == STELE_OK && index->written == index->count && !is_last && !index->is_cut_due)
        return STELE_OK;
    if (err == STELE_OK)
        err = pin_for_write(index, &file);
    if (err != STELE_OK)
        return err;
    int64_t bytes = 0;
    unmap(index);
    if (index->written > 0 && (err = file->vfs->ops->size(file, &bytes)) == STELE_OK &&
        bytes < index->written * index->entry_bytes)
        forget_file(index);
    const int64_t pos = index->written * index->entry_bytes, end = index->count * index->entry_bytes;
    if (err == STELE_OK && end > pos)
        err = stele_file_write(file, entry_at(index, index->written), (size_t)(end - pos), pos);
    if (err == STELE_OK)
        index->written = index->count;
    if (err == STELE_OK && (is_last || index->is_cut_due)) {
        err = file->vfs->ops->size(file, &bytes);
        if (err == STELE_OK && bytes != end)
            err = file->vfs->ops->truncate(file, end);
        if (err == STELE_OK)
            index->is_cut_due = false;
    }
    stele_cached_file_unpin(index->file);
    return err;
}

enum stele_err stele_index_write(struct stele_index *index)
{
    return index->is_active ? write_out(index, false) : STELE_OK;
}

void stele_index_spill(struct stele_index *index)
{
    if (!index->is_active || index->count - index->spilled < SPILL_ENTRIES || !STELE_GUARD(GUARD_INDEX_SPILLS) ||
        write_out(index, false) != STELE_OK)
        return;
    const size_t bytes = (size_t)KEPT_ENTRIES * (size_t)index->entry_bytes;
    unmap(index);
    memmove(index->memory, entry_at(index, index->count - KEPT_ENTRIES), bytes);
    index->spilled = index->count - KEPT_ENTRIES;
    /* Appends keep their block. Only one that a rebuild or a large fetch has left shrinks. */
    uint8_t *memory = index->memory_capacity < (int64_t)2 * SPILL_ENTRIES
                          ? NULL
                          : stele_mem_resize(index->env->mem, STELE_MEM_INDEX, index->memory, bytes);
    if (memory != NULL) {
        index->memory = memory;
        index->memory_capacity = KEPT_ENTRIES;
    }
}

enum stele_err stele_index_seal(struct stele_index *index)
{
    if (!index->is_active)
        return STELE_OK;
    enum stele_err err = write_out(index, true);
    if (err != STELE_OK)
        return err;
    stele_mem_free(index->env->mem, index->memory);
    index->memory = NULL;
    index->memory_capacity = index->spilled = 0;
    index->is_active = false;
    index->count = -1;
    return STELE_OK;
}

/* The last of [low, high] with key <= target, given that low's is. */
static int64_t search_between(const struct stele_index *index, stele_index_key key, const int64_t bounds_and_target[3],
                              int64_t *inout_compared)
{
    int64_t low = bounds_and_target[0], high = bounds_and_target[1];
    while (low < high) {
        int64_t middle = low + (high - low + 1) / 2;
        ++*inout_compared;
        if (key(index, entry_at(index, middle)) <= bounds_and_target[2])
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

/* Among the entries from `first` on. */
static int64_t search_from(const struct stele_index *index, int64_t first, stele_index_key key, int64_t target,
                           int64_t *inout_compared)
{
    if (index->count == 0)
        return -1;
    int64_t warm = stele_max_i64(first, index->count - 1 - WARM_BYTES / index->entry_bytes);
    ++*inout_compared;
    if (key(index, entry_at(index, warm)) <= target)
        return search_between(index, key, (int64_t[]){warm, index->count - 1, target}, inout_compared);
    ++*inout_compared;
    if (key(index, entry_at(index, first)) > target)
        return -1;
    return search_between(index, key, (int64_t[]){first, warm, target}, inout_compared);
}

enum stele_err stele_index__search(struct stele_index *index, stele_index_key key, int64_t target, int64_t *out_at,
                                   int64_t *inout_compared)
{
    const bool is_in_memory = index->spilled > 0 && key(index, index->memory) <= target;
    const enum stele_err err = is_in_memory ? STELE_OK : load_all(index);
    if (err == STELE_OK)
        *out_at = search_from(index, is_in_memory ? index->spilled : 0, key, target, inout_compared);
    return err;
}

enum stele_err stele_index__entry(struct stele_index *index, int64_t at, const uint8_t **out_entry)
{
    const enum stele_err err = at < index->spilled ? load_all(index) : load(index);
    if (err != STELE_OK)
        return err;
    if (at < 0 || at >= index->count)
        return STELE_END;
    *out_entry = entry_at(index, at);
    return STELE_OK;
}

enum stele_err stele_index_crc_at(struct stele_index *index, int64_t count, uint32_t *out_crc)
{
    const uint8_t *entry = NULL;
    const enum stele_err err = count == 0 ? STELE_OK : stele_index__entry(index, count - 1, &entry);
    *out_crc = entry == NULL ? 0 : stele_crc32c(0, entry, (size_t)index->entry_bytes);
    return err;
}

enum stele_err stele_index__keep_below(struct stele_index *index, stele_index_key key, int64_t bound)
{
    int64_t at = -1, compared = 0;
    const enum stele_err err = stele_index__search(index, key, bound - 1, &at, &compared);
    return err == STELE_OK ? stele_index_keep(index, at + 1) : err;
}
