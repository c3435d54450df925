/* Compares a mirror's two sides for an action: it reads the source, then this cluster, then the source again, and
 * applies node/mirror/differences/differences.h. If that finds nothing, it repeats the last reading at another broker
 * of the source. A side that cannot be read is a difference, and does not fail the task. */
#ifndef STELE_NODE_MIRROR_COMPARISON_H
#define STELE_NODE_MIRROR_COMPARISON_H

#include "node/mirror/actions/action.h"

struct stele_comparison_options {
    bool covers_promoted; /* otherwise promoted topics are skipped */
    int64_t wait_ms;      /* how long it tries again while the mirror may still remove a difference */
    int64_t limit_ms;     /* after which it gives up on either side; 0: only the calls have timeouts */
};

/** A wait of the task: the first reading of the source. What the mirror copies after it is expected here. */
void stele_comparison_begin(struct stele_mirror_action_run *run, struct stele_comparison_options options,
                            stele_mirror_step *next);
/** A wait of the task, after which `run->findings` has the result. Errors of the task: NO_MEMORY. */
void stele_comparison_finish(struct stele_mirror_action_run *run, stele_mirror_step *next);
/** Cancels it. Also while the node is freed. NULL is fine. */
void stele_comparison_free(struct stele_mirror_comparison *comparison);

#endif
