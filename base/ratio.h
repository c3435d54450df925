/* Numbers from 0 to 1 as text, in the decimal forms that Java writes and reads: 0.5, .5, 1.0E-4. */
#ifndef STELE_BASE_RATIO_H
#define STELE_BASE_RATIO_H

#include "base/types.h"

#include <stdbool.h>

enum { STELE_RATIO_BYTES = 64, STELE_RATIO_DECIMALS_MAX = STELE_RATIO_BYTES - 3 };

/** Writes the number without a sign or exponent, with one digit before the point and at most `decimals_max` after it;
 * further decimals are dropped. False: `text` is no number from 0 to 1. */
bool stele_ratio_plain(const char *text, int decimals_max, char out_text[STELE_RATIO_BYTES]);
/** The number in whole percent, rounded down. False: as above. */
bool stele_ratio_percent(const char *text, int64_t *out_percent);

#endif
