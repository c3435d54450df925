/* The committed records of the topics that nodes write: the internal topics and the dead letter topic. No client knows
 * what they must hold, so a strict run copies each batch from the files when a high watermark first passes it.
 *
 *  ST13. The last client reads back each of these records unchanged, unless compaction may have removed it. It reads no
 *        other record, and no deleted key.
 *
 * A violation ends the process (sim_world_fail). */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_LEDGER_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_LEDGER_H

#include "cluster-tests/sim/cluster/cluster_strict.h"

struct cluster_ledger;
/** One partition. Its ledger owns it. */
struct cluster_ledger_log;

struct cluster_ledger *cluster_ledger_new(struct sim_world *world);
/** NULL is fine. */
void cluster_ledger_free(struct cluster_ledger *ledger);
/** Adds the partition on first use. */
struct cluster_ledger_log *cluster_ledger_log(struct cluster_ledger *ledger, const char *topic, int32_t partition);

/** A replica with its files in `dir`. */
struct cluster_ledger_replica {
    struct sim_disk *disk;
    const char *dir;
    int64_t high_watermark;
    bool is_damaged; /* a fault may have changed its files, so they are not read */
};
/** Copies the batches that the replica's high watermark is the first to pass. Its files must have them, unless a
 * damaged replica committed them earlier. Returns whether it has passed over such offsets, which then stay unknown. */
bool cluster_ledger_note(struct cluster_ledger_log *log, const struct cluster_ledger_replica *replica);

/** The last client begins. Its passes must reach all that is committed now. */
void cluster_ledger_begin_passes(struct cluster_ledger *ledger);
/** It has read a record. */
void cluster_ledger_read(struct cluster_ledger_log *log, const struct stele_record_view *record);
/** It has read up to `end_offset`. Returns the number of records that it has read back. */
int64_t cluster_ledger_check_pass(struct cluster_ledger_log *log, int64_t end_offset, bool is_compacted);
/** Every partition has had its pass. */
void cluster_ledger_check_topics(const struct cluster_ledger *ledger);

#endif
