/* How long the latest syncs of this process took, for each of the first 64 file systems that it synced. Thread safe. */
#ifndef STELE_HOST_SYNC_TIMES_H
#define STELE_HOST_SYNC_TIMES_H

#include <stdint.h>
#include <sys/types.h>

/** Times are those of stele_clock_mono_us. */
void stele_sync_times_add(dev_t device, int64_t began_us, int64_t ended_us);
/** The median of the last five syncs, so that one large file does not count as a slow disk. Syncs that ended more than
 * five minutes ago count as 0. */
int64_t stele_sync_times_median_us(dev_t device, int64_t now_us);

#endif
