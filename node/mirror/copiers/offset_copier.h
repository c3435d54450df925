/* Copies the committed offsets of a source's groups to this cluster, one round at a time. A round is a wait of a task
 * of the active controller, and reads the mirror's topics and their states from the shard's view.
 *
 * Invariants
 *  1. A round copies offsets only for partitions in MIRROR_COPYING whose leader has compared its log with the source's
 *     and has not found it diverged. It copies none above the local high watermark.
 *  2. It never replaces an offset that a client of this cluster has committed since the partition became mirrored. The
 *     coordinator decides that from its log, so it holds across controllers. */
#ifndef STELE_NODE_MIRROR_OFFSET_COPIER_H
#define STELE_NODE_MIRROR_OFFSET_COPIER_H

#include "node/mirror/definition/selection.h"
#include "node/mirror/task/task.h"

/** What the rounds of one mirror have written. All zero is empty. */
struct stele_offset_copier {
    struct stele_copied_group *groups;
    int64_t round_number;
};

/** Borrowed until `done` starts another wait. */
struct stele_offset_copy_result {
    /* OK: every offset that the source had when the round began is committed here, or belongs to a skipped or refused
     * group. Otherwise the first error; the round has still copied what it could. */
    struct stele_error error;
    int32_t groups_copied;   /* with offsets in the mirror's topics, changed or not */
    int32_t groups_skipped;  /* they have moved to this cluster */
    int32_t offsets_clamped; /* the source's offset is above the local high watermark; a later round raises them */
    /* The groups with offsets in the round's topics that have members at the source. The names are untrusted. */
    const char *const *active_groups;
    size_t active_group_count;
    /* Of a final round: the groups that keep an offset which a client of this cluster has committed. */
    const char *const *moved_groups;
    size_t moved_group_count;
    /* The groups with offsets in the round's topics whose ids cannot be stored. In a final round they are an error. */
    struct stele_refused_groups refused;
    struct stele_mirror_items unmatched; /* of the patterns of groups; none if the groups were not all listed */
};

/** What it points to is borrowed until `done`. */
struct stele_offset_copy {
    struct stele_offset_copier *copier; /* NULL: nothing is remembered after the round */
    const char *groups;                 /* the definition's pattern; "": the round ends without an error */
    /* For a promotion: only these topics, and every offset is sent again, whatever the copier remembers. */
    const char *const *topics;
    size_t topic_count; /* 0: all topics of the mirror */
    bool is_final;      /* it is an error if an offset is in an open transaction, or a partition has to be left out */
    const struct stele_offset_copier *earlier; /* may be NULL; its groups are read even if no broker lists them */
    /* For a truncation: the round reads no source. It sets every local group that is beyond the `diverged_offset` of
     * one of these partitions back to it. They are of the mirror's topics, and sorted by topic name and number. */
    const struct stele_mirror_partition *truncated;
    size_t truncated_count;
    void (*done)(struct stele_mirror_task *task, const struct stele_offset_copy_result *result); /* the next step */
};

/** A wait of the task. What cannot be copied is an error of the result, and does not fail the task. */
void stele_offsets_copy(struct stele_mirror_task *task, const struct stele_offset_copy *copy);
void stele_offset_copier_deinit(struct stele_offset_copier *copier, struct stele_mem *mem);

#endif
