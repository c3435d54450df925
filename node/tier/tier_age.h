/* How old a piece of tier_cache.h is, by a time that no client chooses. */
#ifndef STELE_NODE_TIER_TIER_AGE_H
#define STELE_NODE_TIER_TIER_AGE_H

#include <stdint.h>

struct stele_cached_piece;

/** Of a piece that is READY: the Unix time at which its footer was written. All its batches were committed by then. */
int64_t stele_cached_piece_upload_ms(const struct stele_cached_piece *piece);

#endif
