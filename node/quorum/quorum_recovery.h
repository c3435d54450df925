/* Recovers from the permanent loss of a majority of the voters: rewrites the log directories of one stopped node so
 * that it starts as a new cluster of one voter, with the topics, settings and records that it has.
 *
 * The new cluster has another cluster id. Every connection between nodes begins by comparing that id, so no old node
 * can vote in it, replicate to it or register with it. The id is derived from the old one, so an old node that meets
 * the new cluster knows that it was replaced.
 *
 * The steps, each atomic and durable:
 *  1. The formation file gets the new id. From here on the node refuses to start, until step 3 is complete.
 *  2. A metadata snapshot above the end of the metadata log replaces that log. In it the node is the only voter and the
 *     only replica of every partition, and no node is registered.
 *  3. meta.properties of each log directory gets the new id, that of the first directory last.
 * A repeated recovery does the steps that are missing. No partition's files are touched. */
#ifndef STELE_NODE_QUORUM_RECOVERY_H
#define STELE_NODE_QUORUM_RECOVERY_H

#include "node/quorum/formation_file.h"
#include "node/quorum/metadata_log.h"
#include "storage/files/checkpoint.h"

enum { STELE_RECOVERY_DIRS_MAX = STELE_IMAGE_DIRECTORIES_MAX };

enum stele_recovery_stage {
    STELE_RECOVERY_NOT_BEGUN,
    STELE_RECOVERY_INTERRUPTED,
    STELE_RECOVERY_NOT_NEEDED /* the node is the only voter, by a recovery or otherwise */
};

/** What the node has of a partition. */
enum stele_survivor_copy {
    STELE_COPY_IN_SYNC, /* in the ISR or ELR, as far as the node's metadata goes */
    STELE_COPY_BEHIND,
    STELE_COPY_MISSING
};

/** Read it, but change it only through the functions below. All of them block on the disk. */
struct stele_quorum_recovery {
    struct stele_env *env;
    const char *const *paths; /* borrowed */
    int count;
    struct stele_file *locks[STELE_RECOVERY_DIRS_MAX];
    struct stele_meta_properties properties[STELE_RECOVERY_DIRS_MAX];
    char metadata_dir[STELE_PATH_BYTES];
    struct stele_formation_file formation;
    struct stele_image image;        /* the whole metadata log, committed or not */
    struct stele_metadata_point end; /* of that log */
    enum stele_recovery_stage stage;
};

/** Locks the node's log directories, given in the order of log.dirs, and reads its metadata. It changes no more than a
 * start of the node would. Call close after a failure too. Errors, explained in `error`: LOCKED (the node runs),
 * NOT_FOUND (no data of a cluster), FOREIGN (a directory of another node), INVALID_ARGUMENT, CORRUPT,
 * UNSUPPORTED_VERSION, IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_quorum_recovery_open(struct stele_quorum_recovery *recovery,
                                                           struct stele_env *env, const char *const *paths, int count,
                                                           struct stele_error *error);
/** Call it before run. `number` must be a known partition of `topic`, which is of `recovery->image`. */
enum stele_survivor_copy stele_quorum_recovery_copy(const struct stele_quorum_recovery *recovery,
                                                    const struct stele_image_topic *topic, int32_t number);
/** Does the missing steps, once. On success `recovery->image` is the new cluster's. Errors: IO, NO_SPACE, NO_MEMORY,
 * TOO_LARGE; open it again to continue. */
STELE_MUST_CHECK enum stele_err stele_quorum_recovery_run(struct stele_quorum_recovery *recovery,
                                                          struct stele_error *error);
/** Frees it and gives up the locks. */
void stele_quorum_recovery_close(struct stele_quorum_recovery *recovery);

/** Makes an image that of a new cluster, in which `self` is the only voter and the only replica and no node is
 * registered. Leader epochs rise by `epoch_gap`, and producer ids by a multiple of a billion that depends on
 * `cluster_id`. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_image_begin_cluster(struct stele_image *image, const char *cluster_id,
                                                          const struct stele_voter *self, int32_t epoch_gap);

/** Whether a recovery of the cluster `old_id` made the cluster `new_id`. False if either text is not an id. */
bool stele_cluster_id_replaces(const char *new_id, const char *old_id);

#endif
