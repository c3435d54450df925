/* The parts of sim_log_damage. Three simulated nodes (cluster-tests/test/one_partition.h) replicate one partition. One
 * of them, the victim, stops; files of its log directory are damaged; it starts again. */
#ifndef STELE_CLUSTER_TESTS_SIM_LOG_DAMAGE_H
#define STELE_CLUSTER_TESTS_SIM_LOG_DAMAGE_H

#include "cluster-tests/test/one_partition.h"

#define DAMAGE_LOG_DIR "a"
#define DAMAGE_PARTITION_DIR DAMAGE_LOG_DIR "/t-0"

enum damage_kind { DAMAGE_PLAIN, DAMAGE_COMPACTED, DAMAGE_TRANSACTIONAL, DAMAGE_KIND_COUNT };
enum damage_stop { DAMAGE_CLEAN_STOP, DAMAGE_KILL, DAMAGE_POWER_LOSS, DAMAGE_STOP_COUNT };

enum { DAMAGE_BATCHES_MAX = 64, DAMAGE_BATCH_BYTES_MAX = 512, DAMAGE_ABORTED_MAX = 8, DAMAGE_FAULTS_MAX = 16384 };

/** What a read_committed consumer gets for one batch. */
struct damage_batch {
    uint8_t bytes[DAMAGE_BATCH_BYTES_MAX];
    int32_t count;
    int32_t cached_epoch; /* by the log's epoch cache */
    int64_t last_offset;
    int64_t aborted_from; /* the first offset of its transaction if that was aborted, otherwise -1 */
};

struct damage_content {
    int64_t start_offset, end_offset, stable_offset;
    struct damage_batch batches[DAMAGE_BATCHES_MAX];
    int count;
};

/** The cluster at the moment when the victim is down and another node leads. */
struct damage_scene {
    struct sim_server *victim;
    int32_t victim_id;
    struct sim_disk *backup;        /* the victim's disk after an earlier clean stop */
    int64_t committed;              /* the victim's high watermark when it stopped */
    struct damage_content expected; /* the leader's log */
};

/** Starts the cluster and plays the log's history. */
void damage_play_history(struct damage_scene *scene, enum damage_kind kind, enum damage_stop stop);

struct damage_fault {
    char path[64];
    enum { DAMAGE_REMOVED, DAMAGE_SHORTENED, DAMAGE_OLDER, DAMAGE_FLIPPED } how;
    int64_t pos; /* the size that is left, or the flipped byte */
    uint8_t mask;
    bool is_paired; /* one fault of each file and `how` is combined with those of the other files */
};

/** Lists the faults that change a file of the log directory or of the partition's directory, on the disk or in the
 * backup. With `flips_all`, every byte in use is flipped in turn. Returns their number. */
int damage_list_faults(const struct damage_scene *scene, bool flips_all, struct damage_fault *out_faults);
void damage_apply(const struct damage_scene *scene, const struct damage_fault *fault);
/** Whether the replica may report damage after these faults. */
bool damage_may_be_reported(const struct damage_fault *const *faults, int count);

/** Reads the open replica of a node, batch by batch. False if a read fails, which the partition then acts on. */
bool damage_read(int32_t node_id, struct damage_content *out_content);
/** Starts the victim, and fails the world unless the replica ends up in the ISR with the expected content. With
 * `is_full`, its disk has no room until the log is open. Returns whether the replica reported damage. */
bool damage_check(const struct damage_scene *scene, bool is_full);

#endif
