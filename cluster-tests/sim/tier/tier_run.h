/* stele-sim --tier CASE: a cluster with a bucket. It runs on the world, the writers and the ledger of mirror_run.h.
 * Side 0 is the cluster; side 1 starts only as its mirror or from its backup. The rules TR1 to TR8 and TR11 are in
 * docs/dev/simulator.md. They use only what clients and the bucket show, and have no excuses. */
#ifndef STELE_CLUSTER_TESTS_SIM_TIER_TIER_RUN_H
#define STELE_CLUSTER_TESTS_SIM_TIER_TIER_RUN_H

#include "cluster-tests/sim/mirror/mirror_run.h"

enum { TIER_INTERVAL_MS_MAX = 1500, TIER_DELETE_DELAY_MS = 3000, TIER_RETENTION_MS = 12000, TIER_HISTORY_MS = 25000 };

/** What the leader says of a partition. */
struct tier_extent {
    int64_t start_offset, end_offset;
    int64_t bucket_start_offset, bucket_end_offset;
    int32_t leader_id;
    uint32_t replicas; /* bits, by node id - 1 */
};

/* tier_bucket.c */

/** Gives every node the bucket and the settings for it. Call it before they start. */
void tier_bucket_init(struct mirror_run *run, bool has_backup);
/** Until the end of the run's faults, the bucket fails too, and nodes fail while they upload. */
void tier_faults_for(struct mirror_run *run, int64_t us);
void tier_faults_end(struct mirror_run *run);
/** TR6: waits until the bucket has exactly the pieces that the topics of a side need. */
void tier_check_objects(struct mirror_run *run, int side);
/** TR6: deletes the side's topics, and waits until the bucket has none of their pieces. */
void tier_delete_topics(struct mirror_run *run, int side);

/* tier_audit.c. Except for the reader, it runs on the operator's stack. */

/** Waits until the leader has committed its whole log. */
struct tier_extent tier_describe(struct mirror_run *run, int side, int topic, int32_t partition);
/** Waits until the bucket has the whole log, and with `is_only_there` until the leader's files have none of it. */
void tier_await_upload(struct mirror_run *run, int side, int topic, int32_t partition, bool is_only_there);
/** Reads a replica with read_committed, from the log start to `end_offset`. The caller frees `entries`. */
struct mirror_log tier_read(struct mirror_run *run, const struct mirror_node *node, int topic, int32_t partition,
                            int64_t end_offset);
/** Starts a client that reads any replica of side 0 at random offsets, and checks TR1 to TR3. */
void tier_reader_start(struct mirror_run *run);
/** Without faults and writers: checks TR1 to TR4 on every replica of a side. */
void tier_audit(struct mirror_run *run, int side);

/* tier_copies.c. All of it runs on the operator's stack. */

struct tier_disks {
    struct sim_disk *disks[MIRROR_NODES];
};

/** Copies side 0's disks at one moment, while its nodes run. */
struct tier_disks tier_disks_copy(struct mirror_run *run);
/** Kills side 0, and starts it on those disks. Returns the ones that it had. */
struct tier_disks tier_disks_swap(struct mirror_run *run, struct tier_disks disks);
void tier_disks_free(struct tier_disks disks);
/** TR11: waits until side 0 has that writer_state of stele_backup_describe. */
void tier_await_writer_state(struct mirror_run *run, const char *state);
/** Without faults: sends the change, and waits until side 0 is the sole writer. */
void tier_resume(struct mirror_run *run, enum stele_backup_change change);

/* tier_restore.c */

/** Restores the backup onto the disk of side 1's first node, and notes the ends as `own_offset`. `at_ms` is a Unix
 * time, or 0 for the newest snapshot. */
void tier_restore(struct mirror_run *run, int64_t at_ms);
/** TR8: the snapshot of that time, or with -1 the oldest, has all its objects. */
void tier_verify(struct mirror_run *run, int64_t at_ms);
/** Kills side 0 for good, and starts that node. The backup must have the acknowledged records with tags below
 * `kept_tags`, unless a transaction may have held them back, and each partition's `seen_commit`. */
void tier_start_restored(struct mirror_run *run, int64_t kept_tags);

#endif
