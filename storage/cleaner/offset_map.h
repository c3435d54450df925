/* The offset map of one pass of the cleaner: which record of the dirty range is the latest of each key.
 *
 * A record is named by its ordinal, its position among the records of the dirty range, so gaps between offsets cost
 * nothing. A slot is 16 bytes: 96 bits of the key's seeded XXH3 hash and the ordinal. Keys are not stored. Two keys
 * with the same hash would count as one, and the records of the older would be removed. With 10 million keys the chance
 * of that is below 1e-15 per pass, and each pass draws a new seed.
 *
 * The map is split into up to 256 tables that grow separately, so memory follows the number of keys and a growth needs
 * little extra. By default large tables are 70 % to 87 % full. After the last put, seal adds one bit per record.
 * One thread at a time. */
#ifndef STELE_STORAGE_OFFSET_MAP_H
#define STELE_STORAGE_OFFSET_MAP_H

#include "base/err.h"
#include "base/mem.h"

struct stele_offset_map;

struct stele_key_hash {
    uint64_t low;
    uint32_t high;
    uint32_t table;
};

/** An empty map that never holds more than `bytes_max`, or than its first few slots need. `keys_max` is an upper bound
 * on the keys, and only a hint. A table grows when it is `load_percent` full: 25 to 87, and 0 for 87. NULL without
 * memory. */
STELE_MUST_CHECK struct stele_offset_map *stele_offset_map_new(struct stele_mem *mem, int64_t bytes_max,
                                                               int64_t keys_max, int32_t load_percent, uint64_t seed);
/** NULL is fine. */
void stele_offset_map_free(struct stele_offset_map *map);

/** Also prefetches the key's slot: hash several keys before the put or lookup of the first. */
struct stele_key_hash stele_offset_map_hash(const struct stele_offset_map *map, const uint8_t *key, size_t bytes);
/** Ordinals must ascend. Errors, which change nothing: TOO_LARGE (the map is full; never for the first put, if its
 * ordinal is below INT32_MAX), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_offset_map_put(struct stele_offset_map *map, const struct stele_key_hash *hash,
                                                     int64_t ordinal);
bool stele_offset_map_has(const struct stele_offset_map *map, const struct stele_key_hash *hash);

/** Ends the puts. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_offset_map_seal(struct stele_offset_map *map);
/** After seal: how many of the `count` records from ordinal `first` on are the latest of their key. */
int64_t stele_offset_map_count_latest(const struct stele_offset_map *map, int64_t first, int64_t count);
/** The same for one record. */
bool stele_offset_map_is_latest(const struct stele_offset_map *map, int64_t ordinal);

int64_t stele_offset_map_keys(const struct stele_offset_map *map);
/** The most memory that it has held at one time. */
int64_t stele_offset_map_peak_bytes(const struct stele_offset_map *map);

#endif
