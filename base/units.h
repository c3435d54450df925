/* Sizes and durations as people read and write them. */
#ifndef STELE_BASE_UNITS_H
#define STELE_BASE_UNITS_H

#include <stdbool.h>
#include <stdint.h>

enum { STELE_FORMAT_BYTES = 48 }; /* room for each of these, with its end */

/** "312 B", "1.5 MiB". */
void stele_format_size(int64_t bytes, char out_text[STELE_FORMAT_BYTES]);
/** The two largest units of it: "3 d 4 h", "5 min 3 s"; below a minute "1.52 s", "12.3 ms", "350 us". */
void stele_format_span(int64_t us, char out_text[STELE_FORMAT_BYTES]);

/** Parses a number with a unit, such as "512KiB" or "1.5 GB", in any case. The units are B; KiB, MiB, GiB, TiB and PiB,
 * also without the B (powers of 1024); and KB, MB, GB, TB and PB (powers of 1000). A bare K, M or G could be either,
 * and is refused. Returns false for anything else, for a fraction of a byte, and above INT64_MAX. */
bool stele_parse_size(const char *text, int64_t *out_bytes);
/** Likewise a duration such as "7d", "1.5h" or "1h 30min". The units are ms, s, m or min, h, d and w, in any case; but
 * M could be months, and is refused. */
bool stele_parse_duration(const char *text, int64_t *out_ms);

#endif
