/* The server-side assignors. They work on indexes and are deterministic.
 *
 * range    Splits each topic into consecutive ranges over its subscribers, in member order. Topics with the same
 *          partition count and subscribers are split alike, so equal partition numbers go to the same member.
 * uniform  Balances the number of partitions: no partition is left with a member that has two more than another
 *          subscriber of its topic. Where all members have one subscription, it moves as few partitions as possible.
 *          Where subscriptions differ, it stops balancing after about 50 million steps. */
#ifndef STELE_COORDINATOR_ASSIGNOR_H
#define STELE_COORDINATOR_ASSIGNOR_H

#include "base/arena.h"
#include "base/err.h"

enum stele_assignor { STELE_ASSIGNOR_NONE, STELE_ASSIGNOR_UNIFORM, STELE_ASSIGNOR_RANGE };

/** NONE: there is no such assignor. `name` may be NULL. */
enum stele_assignor stele_assignor_find(const char *name);
/** NULL for NONE. */
const char *stele_assignor_name(enum stele_assignor assignor);

struct stele_assignor_subscription {
    const size_t *topics; /* distinct */
    size_t topic_count;
};

#define STELE_NO_MEMBER SIZE_MAX

struct stele_assignment_problem {
    /* Partitions are numbered through all topics: topic t has those from starts[t] up to starts[t + 1]. */
    const size_t *starts;
    size_t topic_count;
    const struct stele_assignor_subscription *subscriptions;
    size_t subscription_count;
    const size_t *member_subscriptions;
    size_t member_count;
    /* Each partition's member, or STELE_NO_MEMBER. In: the previous assignment. Out: the new one. */
    size_t *owners;
};

/** Takes its working memory from `arena`. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_assignor_run(enum stele_assignor assignor,
                                                   const struct stele_assignment_problem *problem,
                                                   struct stele_arena *arena);

#endif
