/* Runs a function on every data shard, and then comes back. Each step is a message, also to the caller's own shard, so
 * no callback runs inside these functions.
 *
 * By default the shards are visited one after the other, and `each` may use the caller's memory without a lock.
 * After stele_visit_make_parallel they are visited at the same time. A shard that hangs then delays no other, and each
 * shard sees the visit after the messages that `home` has sent to it before. */
#ifndef STELE_NODE_CORE_VISIT_H
#define STELE_NODE_CORE_VISIT_H

#include "base/env.h"

struct stele_shard;

/** Lives in the caller's memory until `done`, or until the node is freed. */
struct stele_visit {
    /* Set by the caller; the rest is zero. */
    struct stele_shard *home;
    void (*each)(struct stele_visit *visit, struct stele_shard *shard); /* on `shard` */
    void (*done)(struct stele_visit *visit);                            /* on `home`; may be NULL */
    bool with_control; /* the control shard is visited first; not in parallel */
    bool waits;        /* a shard's part ends with stele_visit_continue, not when `each` returns */

    /* Private. */
    struct stele_visit_leg {
        struct stele_task task;
        struct stele_visit *visit;
        int first, end, at; /* shard indexes */
        bool is_away, is_due;
    } only, *legs;
    int away_count;
};

/** Before the first begin. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_visit_make_parallel(struct stele_visit *visit);
/** Releases what stele_visit_make_parallel took. A zeroed visit is fine. */
void stele_visit_deinit(struct stele_visit *visit);
/** On `home`. If it is under way already, every shard is visited at least once more, and `done` is called once. */
void stele_visit_begin(struct stele_visit *visit);
/** On `shard`, with `waits`: its part has ended. */
void stele_visit_continue(struct stele_visit *visit, struct stele_shard *shard);

#endif
