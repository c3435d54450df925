/* Sends the offsets of one group, copied from a source, to the group's coordinator. */
#ifndef STELE_NODE_MIRROR_MIRROR_COMMIT_H
#define STELE_NODE_MIRROR_MIRROR_COMMIT_H

#include "node/coordinator/group_service.h"

enum stele_commit_outcome {
    STELE_COMMIT_COPIED,
    STELE_COMMIT_MOVED,  /* a client of this cluster has committed for some partitions; the others are copied */
    STELE_COMMIT_IN_USE, /* an open transaction has offsets for some partitions; the others are copied */
    STELE_COMMIT_RETRY,
    STELE_COMMIT_FAILED,
};

/** Lives in the caller's memory until `done`. */
struct stele_mirror_commit {
    /* Set by the caller, and borrowed until `done`. */
    struct stele_shard *home;         /* the control shard */
    struct stele_routed_calls *calls; /* which its call joins; cancel them only when the node is freed */
    const char *group_id;
    struct stele_commit_partition *partitions;
    size_t partition_count;
    bool lowers;                                      /* STELE_COMMIT_LOWERS of coordinator/mirror_commits.h */
    void (*done)(struct stele_mirror_commit *commit); /* on `home`; perhaps from inside send */

    enum stele_commit_outcome outcome;
    struct stele_error error; /* with RETRY and FAILED */
};

/** It ends within about 4 s, and soon when the node stops. It may be sent again after `done`. */
void stele_mirror_commit_send(struct stele_mirror_commit *commit);

#endif
