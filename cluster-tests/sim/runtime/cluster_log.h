/* Reads the files of a log on a simulated disk, as they are at the moment, without the help of the storage code: what
 * checks must not rely on what is checked. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_LOG_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_LOG_H

#include "base/uuid.h"
#include "cluster-tests/sim/runtime/sim_disk.h"
#include "proto/record_batch.h"

/** Where the last look was; all zero at first. A log that was cut or begun anew may be looked at with the same place.
 */
struct cluster_log_place {
    int64_t segment_base, at;
    int64_t pos, offset; /* of the batch behind it */
    bool is_known;
};

/** Finds the batch that holds `offset`, or the first behind it. False when there is none. */
bool cluster_log_find(struct sim_disk *disk, const char *dir, struct cluster_log_place *place, int64_t offset,
                      struct stele_batch_header *out_header);
/** All bytes of the batch that was found last; sim_alloc'ed. NULL when they are not all there. */
uint8_t *cluster_log_batch(struct sim_disk *disk, const char *dir, const struct cluster_log_place *place,
                           const struct stele_batch_header *header, size_t *out_bytes);
/** Calls `each` for every valid batch of every segment, in file order, and with a NULL header where bytes are invalid.
 */
void cluster_log_each(struct sim_disk *disk, const char *dir,
                      void (*each)(void *arg, const struct stele_batch_header *header, const uint8_t *bytes,
                                   size_t count),
                      void *arg);
/** The batch with `offset` in a segment that is renamed for deletion and not unlinked yet; sim_alloc'ed, or NULL. A
 * truncation leaves such files too, so of several batches it returns the one with the highest leader epoch. */
uint8_t *cluster_log_deleted_batch(struct sim_disk *disk, const char *dir, int64_t offset,
                                   struct stele_batch_header *out_header, size_t *out_bytes);
/** The log start offset that survives any crash, by stele-log-state and by the manifest in the parent of `dir`. A file
 * counts only if the disk has all of it synced; the storage code only decodes it. 0: no file has one. */
int64_t cluster_log_durable_start(struct sim_disk *disk, struct stele_mem *mem, const char *dir,
                                  const struct stele_uuid *topic_id, int32_t partition);

#endif
