#include "storage/cleaner/offset_map.h"

#include "base/check.h"

#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

enum {
    TABLES_MAX = 256,
    BYTES_PER_TABLE = 64 << 10, /* of the expected size */
    SLOTS_MIN = 8,
    SLOTS_DOUBLED_MAX = 256, /* larger tables grow by a quarter */
    TAIL_SLOTS_MAX = 32,
    SLOTS_PER_CACHE_LINE = 4,
    LOAD_PERCENT_MIN = 25,
    LOAD_PERCENT_MAX = 87, /* beyond it linear probing gets slow */
    WORD_BITS = 64,
};

struct slot {
    uint64_t low;
    uint32_t high;
    uint32_t number; /* ordinal + 1; 0: the slot is free */
};

/* Linear probing, with the slots in the order of `high`: a lookup stops early, and a growth is one sequential copy.
 * Probes do not wrap around. They run into a tail of further slots, whose last one is always free. */
struct table {
    struct slot *slots;
    uint32_t capacity;
    uint32_t room; /* keys until it has to grow */
};

struct stele_offset_map {
    struct stele_mem *mem;
    uint64_t seed;
    int64_t bytes, bytes_max, peak_bytes;
    int64_t load_percent;
    int64_t keys, ordinal_end;
    uint64_t *latest; /* after seal: a bit for each ordinal below ordinal_end */
    uint32_t table_count;
    struct table tables[];
};

static void *take(struct stele_offset_map *map, int64_t bytes)
{
    void *block = stele_mem_alloc(map->mem, STELE_MEM_CLEANER, (size_t)bytes);
    if (block != NULL) {
        map->bytes += bytes;
        map->peak_bytes = stele_max_i64(map->peak_bytes, map->bytes);
    }
    return block;
}

static int64_t slot_count(int64_t capacity)
{
    return capacity + stele_min_i64(capacity, TAIL_SLOTS_MAX);
}

static int64_t slots_bytes(int64_t capacity)
{
    return slot_count(capacity) * (int64_t)sizeof(struct slot);
}

static int64_t bitmap_bytes(int64_t ordinal_end)
{
    return (ordinal_end / WORD_BITS + 1) * (int64_t)sizeof(uint64_t);
}

static uint32_t keys_of(const struct stele_offset_map *map, int64_t capacity)
{
    return (uint32_t)(capacity * map->load_percent / 100);
}

struct stele_offset_map *stele_offset_map_new(struct stele_mem *mem, int64_t bytes_max, int64_t keys_max,
                                              int32_t load_percent, uint64_t seed)
{
    int64_t expected = stele_min_i64(bytes_max, stele_min_i64(keys_max, UINT32_MAX) * (int64_t)sizeof(struct slot));
    uint32_t count = 1;
    while (count < TABLES_MAX && (int64_t)count * 2 * BYTES_PER_TABLE <= expected)
        count *= 2;
    size_t bytes = sizeof(struct stele_offset_map) + count * sizeof(struct table);
    struct stele_offset_map *map = stele_mem_alloc(mem, STELE_MEM_CLEANER, bytes);
    if (map == NULL)
        return NULL;
    map->mem = mem;
    map->seed = seed;
    map->bytes = (int64_t)bytes;
    map->bytes_max = bytes_max;
    map->load_percent = load_percent <= 0
                            ? LOAD_PERCENT_MAX
                            : stele_min_i64(stele_max_i64(load_percent, LOAD_PERCENT_MIN), LOAD_PERCENT_MAX);
    map->table_count = count;
    for (uint32_t i = 0; i < count; i++) {
        /* Different first sizes keep the tables from growing all at once. */
        uint32_t capacity = SLOTS_MIN + i % SLOTS_MIN;
        map->tables[i] = (struct table){take(map, slots_bytes(capacity)), capacity, keys_of(map, capacity)};
        if (map->tables[i].slots == NULL) {
            stele_offset_map_free(map);
            return NULL;
        }
    }
    return map;
}

void stele_offset_map_free(struct stele_offset_map *map)
{
    if (map == NULL)
        return;
    for (uint32_t i = 0; i < map->table_count; i++)
        stele_mem_free(map->mem, map->tables[i].slots);
    stele_mem_free(map->mem, map->latest);
    stele_mem_free(map->mem, map);
}

static inline uint32_t home(const struct table *table, uint32_t high)
{
    return (uint32_t)(((uint64_t)high * table->capacity) >> 32);
}

static inline bool holds(const struct slot *slot, const struct stele_key_hash *hash)
{
    return slot->number != 0 && slot->high == hash->high && slot->low == hash->low;
}

/* The slot of this hash, or the one where it belongs. */
static inline struct slot *find(const struct table *table, const struct stele_key_hash *hash)
{
    struct slot *slot = &table->slots[home(table, hash->high)];
    while (slot->number != 0 && slot->high <= hash->high && !holds(slot, hash))
        slot++;
    return slot;
}

/* Frees `slot` by moving its neighbours up. False: the table is full. */
static inline bool make_room(struct table *table, struct slot *slot)
{
    struct slot *end = slot;
    while (end->number != 0)
        end++;
    if (table->room == 0 || end == table->slots + slot_count(table->capacity) - 1)
        return false;
    memmove(slot + 1, slot, (size_t)(end - slot) * sizeof(*slot));
    table->room--;
    return true;
}

struct stele_key_hash stele_offset_map_hash(const struct stele_offset_map *map, const uint8_t *key, size_t bytes)
{
    XXH128_hash_t wide = XXH3_128bits_withSeed(key, bytes, map->seed);
    struct stele_key_hash hash = {.low = wide.low64,
                                  .high = (uint32_t)(wide.high64 >> 32),
                                  .table = (uint32_t)wide.high64 & (map->table_count - 1)};
    const struct table *table = &map->tables[hash.table];
    uint32_t at = home(table, hash.high);
    for (int line = 0; line < 3 && at < table->capacity; line++, at += SLOTS_PER_CACHE_LINE)
        __builtin_prefetch(&table->slots[at]);
    return hash;
}

static enum stele_err grow(struct stele_offset_map *map, struct table *table, int64_t bytes_left)
{
    int64_t capacity = table->capacity;
    capacity += capacity <= SLOTS_DOUBLED_MAX ? capacity : capacity / 4;
    if (capacity > UINT32_MAX - SLOTS_MIN || slots_bytes(capacity) > bytes_left)
        return STELE_TOO_LARGE;
    struct table grown = {take(map, slots_bytes(capacity)), (uint32_t)capacity,
                          table->room + keys_of(map, capacity) - keys_of(map, table->capacity)};
    if (grown.slots == NULL)
        return STELE_NO_MEMORY;
    /* No key is nearer to the end than before, so the tail suffices. A free slot is copied too, but not counted: a
     * branch would be mispredicted. */
    int64_t next = 0;
    for (const struct slot *slot = table->slots, *end = slot + slot_count(table->capacity); slot < end; slot++) {
        next = stele_max_i64(next, home(&grown, slot->high));
        grown.slots[next] = *slot;
        next += slot->number != 0;
    }
    stele_mem_free(map->mem, table->slots);
    map->bytes -= slots_bytes(table->capacity);
    *table = grown;
    return STELE_OK;
}

enum stele_err stele_offset_map_put(struct stele_offset_map *map, const struct stele_key_hash *hash, int64_t ordinal)
{
    STELE_ASSERT(ordinal >= map->ordinal_end && map->latest == NULL);
    int64_t bytes_left = map->bytes_max - map->bytes - bitmap_bytes(ordinal + 1);
    if (ordinal >= UINT32_MAX || (bytes_left < 0 && map->keys > 0 && ordinal >= WORD_BITS))
        return STELE_TOO_LARGE;
    struct table *table = &map->tables[hash->table];
    struct slot *slot = find(table, hash);
    if (!holds(slot, hash)) {
        while (!make_room(table, slot)) {
            enum stele_err err = grow(map, table, map->bytes_max - map->bytes - bitmap_bytes(ordinal + 1));
            if (err != STELE_OK)
                return err;
            slot = find(table, hash);
        }
        map->keys++;
    }
    *slot = (struct slot){.low = hash->low, .high = hash->high, .number = (uint32_t)ordinal + 1};
    map->ordinal_end = ordinal + 1;
    return STELE_OK;
}

bool stele_offset_map_has(const struct stele_offset_map *map, const struct stele_key_hash *hash)
{
    return holds(find(&map->tables[hash->table], hash), hash);
}

enum stele_err stele_offset_map_seal(struct stele_offset_map *map)
{
    STELE_ASSERT(map->latest == NULL);
    uint64_t *latest = take(map, bitmap_bytes(map->ordinal_end));
    if (latest == NULL)
        return STELE_NO_MEMORY;
    for (const struct table *table = map->tables; table < map->tables + map->table_count; table++) {
        for (const struct slot *slot = table->slots, *end = slot + slot_count(table->capacity); slot < end; slot++) {
            uint32_t is_used = slot->number != 0, ordinal = slot->number - is_used; /* a branch would be mispredicted */
            latest[ordinal / WORD_BITS] |= (uint64_t)is_used << ordinal % WORD_BITS;
        }
    }
    map->latest = latest;
    return STELE_OK;
}

bool stele_offset_map_is_latest(const struct stele_offset_map *map, int64_t ordinal)
{
    return ordinal < map->ordinal_end && (map->latest[ordinal / WORD_BITS] >> ordinal % WORD_BITS & 1) != 0;
}

int64_t stele_offset_map_count_latest(const struct stele_offset_map *map, int64_t first, int64_t count)
{
    int64_t end = stele_min_i64(first + count, map->ordinal_end), found = 0;
    while (first < end) {
        int64_t bits = stele_min_i64(WORD_BITS - first % WORD_BITS, end - first);
        found += __builtin_popcountll(map->latest[first / WORD_BITS] >> first % WORD_BITS << (WORD_BITS - bits));
        first += bits;
    }
    return found;
}

int64_t stele_offset_map_keys(const struct stele_offset_map *map)
{
    return map->keys;
}

int64_t stele_offset_map_peak_bytes(const struct stele_offset_map *map)
{
    return map->peak_bytes;
}
