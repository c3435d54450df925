/* Sends the offsets of one group, copied from a source, to the group's coordinator on this node or another. Commits
 * for one coordinator arrive in order. */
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
    struct stele_shard *home; /* the control shard */
    const char *group_id;
    struct stele_commit_partition *partitions;
    size_t partition_count;
    bool lowers;                                      /* STELE_COMMIT_LOWERS of coordinator/mirror_commits.h */
    void (*done)(struct stele_mirror_commit *commit); /* on `home`; perhaps from inside send */

    enum stele_commit_outcome outcome;
    struct stele_error error; /* with RETRY and FAILED */

    /* Private. */
    struct stele_link *link; /* NULL unless `call` is under way */
    struct stele_call call;
    struct stele_group_request local;
};

/** It may be sent again after `done`. */
void stele_mirror_commit_send(struct stele_mirror_commit *commit);
/** When the node stops: a commit that waits for another node ends inside this call. */
void stele_mirror_commit_stop(struct stele_mirror_commit *commit);

#endif
