/* Swaps and gaps in a log_world. A set of offsets below 64 is a mask with one bit for each. */
#ifndef STELE_STORAGE_TEST_COMPACTED_WORLD_H
#define STELE_STORAGE_TEST_COMPACTED_WORLD_H

#include "storage/log/swap.h"
#include "storage/test/log_world.h"

#define BIT(offset) (UINT64_C(1) << (offset))
/** The offsets [from, to). */
#define SPAN(from, to) (BIT(to) - BIT(from))

/** Appends to the swap the batches that world_append writes at these offsets, in epoch 0. */
enum stele_err world_feed(struct log_world *w, struct stele_swap *swap, uint64_t offsets);
/** Steps a finished or cancelled swap to its end, and returns what stele_swap_end does. */
enum stele_err world_drive(struct stele_swap *swap);
/** Replaces the range by the offsets of `kept` that lie in it. */
enum stele_err world_swap(struct log_world *w, const struct stele_swap_range *range, uint64_t kept);
/** The same for a clean, which must succeed. */
void world_clean(struct log_world *w, int64_t base_offset, int64_t end_offset, uint64_t kept);
/** Appends one batch as a follower. */
enum stele_err world_replicate(struct log_world *w, int64_t offset, int32_t epoch);

/** The offsets that the log holds. Reads at every offset, and checks that each read finds the next one. */
uint64_t world_offsets(struct log_world *w);
/** The offsets at which a read is refused as damaged. */
uint64_t world_refused(struct log_world *w);
/** Commits and flushes all, and records the log in w->open as a round of checkpoints does. */
void world_checkpoint(struct log_world *w);
/** Reopens by the last world_checkpoint, after a clean stop or without one. */
void world_restart(struct log_world *w, bool is_clean);
/** The number of damages that `stele dump --verify` finds. */
int64_t world_verify(struct log_world *w, bool prints);
/** The same for a closed log, beside a checkpoint with this log start offset. It prints them. */
int64_t world_verify_from(struct log_world *w, int64_t log_start_offset);
/** Puts a copy of `from` in place of `to`, as a restore from a backup does. */
void world_restore(struct log_world *w, struct path from, struct path to);

#endif
