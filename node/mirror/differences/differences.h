/* The rules by which a mirror's two sides are compared, in everything but their records. They account for each entry of
 * either side: it is on both, the definition leaves it out, or it is a difference. What could not be read is a
 * difference of the kind "unchecked".
 *
 * The source may be in use, so it is read before and after this cluster. A value here agrees if it lies between the
 * source's two. */
#ifndef STELE_NODE_MIRROR_DIFFERENCES_H
#define STELE_NODE_MIRROR_DIFFERENCES_H

#include "node/mirror/copiers/acl_copier.h"
#include "node/mirror/definition/selection.h"
#include "node/mirror/differences/findings.h"
#include "node/mirror/inventory/source_inventory.h"
#include "node/mirror/task/task.h"

struct stele_compared_sides {
    const struct stele_mirror_task *task; /* for the mirror, and for this cluster's topics, configs and ACLs */
    const struct stele_bound_topics *topics;
    bool is_whole;        /* no topics were named, so the lists of topics are compared too */
    bool covers_promoted; /* otherwise promoted topics are skipped */
    const struct stele_source_inventory *before, *now; /* neither has an error; only `now` has configs and ACLs */
    const struct stele_offset_inventory *groups;       /* of this cluster */
    const struct stele_mirror_progress *progress;
    struct stele_findings *findings;
};

static inline bool stele_compared_is_promoted(const struct stele_bound_topic *topic)
{
    return topic->local->mirror_states[0] == STELE_MIRROR_NONE ||
           topic->local->mirror_states[0] == STELE_MIRROR_PROMOTING;
}

/** The lists of topics, their partition counts, configs and log start offsets. */
void stele_differences_of_topics(const struct stele_compared_sides *sides);
void stele_differences_of_groups(const struct stele_compared_sides *sides);
void stele_differences_of_acls(const struct stele_compared_sides *sides);
/** For a source that cannot be read: the ACLs of an earlier poll that are still here. */
void stele_differences_of_surplus(const struct stele_compared_sides *sides, const struct stele_acl_surplus *surplus);
/** The items of a selection that have matched nothing, after it was given every name of the source. */
void stele_differences_of_items(const struct stele_compared_sides *sides,
                                const struct stele_mirror_selection *selection);
/** The same for items that a poll has found. */
void stele_differences_of_unmatched(const struct stele_compared_sides *sides, const struct stele_mirror_item *items,
                                    size_t count);
/** A name that the patterns cannot decide counts as selected, so that it is compared. */
bool stele_compared_is_selected(struct stele_mirror_selection *selection, const char *name);

#endif
