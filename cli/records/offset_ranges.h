/* A set of offsets that fits into a committed offset: all below that offset, and the ranges in its metadata. */
#ifndef STELE_CLI_OFFSET_RANGES_H
#define STELE_CLI_OFFSET_RANGES_H

#include <stdbool.h>
#include <stdint.h>

enum { STELE_OFFSET_RANGES_MAX = 64, STELE_OFFSET_RANGES_TEXT_BYTES = 40 * STELE_OFFSET_RANGES_MAX + 1 };

struct stele_offset_range {
    int64_t first, end; /* without `end` */
};

/** All zero: empty. */
struct stele_offset_ranges {
    int64_t below;
    int count;
    struct stele_offset_range above[STELE_OFFSET_RANGES_MAX]; /* ascending, with a gap before each */
};

/** False: that would be too many ranges, and nothing has changed. */
bool stele_offset_ranges_add(struct stele_offset_ranges *set, struct stele_offset_range range);
/** The first offsets of `within` that the set lacks. With `first` >= `end` there are none. */
struct stele_offset_range stele_offset_ranges_gap(const struct stele_offset_ranges *set,
                                                  struct stele_offset_range within);
/** Writes the ranges above `below`, as in "20-30 40-50". */
void stele_offset_ranges_write(const struct stele_offset_ranges *set, char out_text[STELE_OFFSET_RANGES_TEXT_BYTES]);
/** Adds the ranges of such a text. False: it is malformed, or has too many. */
bool stele_offset_ranges_read(struct stele_offset_ranges *set, const char *text);

#endif
