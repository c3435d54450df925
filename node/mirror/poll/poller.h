/* The active controller polls the source of each mirror every mirror.poll.interval.ms. A poll copies topics, partitions
 * and configs, then group offsets, then ACLs. What it finds is kept in memory for DescribeMirrors.
 *
 * A source with many topics is polled less often: the pause after a poll is at least a millisecond for each topic. A
 * mirror that is paused, or promoted with all its topics, is not polled. */
#ifndef STELE_NODE_MIRROR_POLLER_H
#define STELE_NODE_MIRROR_POLLER_H

#include "node/controller/active.h"

struct stele_mirror_pollers {
    struct stele_active *active;
    struct stele_list pollers, holds;
    struct stele_timer timer; /* looks again when there was no memory */
};

/** Keeps a mirror from being polled while an action does the same work. All zero holds nothing. */
struct stele_poll_hold {
    struct stele_list link;
    const char *name;
};

void stele_mirror_pollers_init(struct stele_mirror_pollers *pollers, struct stele_active *active);
/** The image, the active controller or the node's phase may have changed. */
void stele_mirror_pollers_look(struct stele_mirror_pollers *pollers);
/** When the node is freed, before `active` is. */
void stele_mirror_pollers_deinit(struct stele_mirror_pollers *pollers);

/** Ends the poll of mirror `name` that is under way. `name` must last until the release. */
void stele_poll_hold(struct stele_mirror_pollers *pollers, struct stele_poll_hold *hold, const char *name);
/** The next poll begins at once. Also safe on a hold that holds nothing. */
void stele_poll_release(struct stele_mirror_pollers *pollers, struct stele_poll_hold *hold);

/** Everything in the result is in `arena`. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_mirror_pollers_describe(const struct stele_mirror_pollers *pollers,
                                                              const struct stele_mirror *mirror,
                                                              struct stele_arena *arena,
                                                              struct stele_described_mirror *out_mirror);

#endif
