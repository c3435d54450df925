/* The values of `is_mirrored` in an OffsetCommit. Only nodes send them. */
#ifndef STELE_COORDINATOR_MIRROR_COMMITS_H
#define STELE_COORDINATOR_MIRROR_COMMITS_H

enum {
    /* The offsets are copied from a mirror's source (stele_groups_commit). */
    STELE_COMMIT_COPIES = 1,
    /* A mirror is about to truncate the partitions, which are sorted by topic name and number, to these offsets. Every
     * group of the coordinator that is beyond one is set back to it; the group id only selects the coordinator. The
     * response has no results. After these errors the request must be repeated: UNSTABLE_OFFSET_COMMIT (an open
     * transaction has a higher offset), COORDINATOR_LOAD_IN_PROGRESS (one step has not been enough). */
    STELE_COMMIT_LOWERS = 2,
};

#endif
