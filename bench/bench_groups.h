/* The parts of bench_groups. An error ends the program. */
#ifndef STELE_BENCH_BENCH_GROUPS_H
#define STELE_BENCH_BENCH_GROUPS_H

#include "client/stele.h"

/** A client that commits offsets of partition 0 for one group, without membership. One thread uses it at a time. */
struct committer {
    const char *servers, *topic;
    char group_id[64];
    int64_t succeeded, failed;
    char error[512];        /* of the last failure */
    void *library, *handle; /* owned by the back end */
};

struct commit_backend {
    void (*open)(struct committer *committer);
    /** Starts one commit request. */
    void (*commit)(struct committer *committer, int64_t offset);
    /** Waits for results, and counts them in `succeeded` and `failed`. */
    void (*poll)(struct committer *committer);
    int (*coordinator)(struct committer *committer);
};

extern const struct commit_backend commit_kafka, commit_stele;

/** Starts `count` libstele members, and returns the seconds until all have their assignment. They keep running.
 * `is_one_group`: they share the `count` partitions of `topic`. Otherwise each has a group with committed offsets for
 * four partitions of `topic`, and subscribes to a topic that does not exist, so that no fetches add to the cost. */
double groups_start_members(const char *servers, const char *topic, int count, bool is_one_group);

/** Prints the message and ends the program with status 1. */
_Noreturn void groups_fail(const char *message);
void groups_check(struct stele_result result);

#endif
