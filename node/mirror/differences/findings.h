/* The result of a comparison of a mirror's two sides: differences, and omissions that its definition asks for.
 *
 * A difference has the name KIND:SUBJECT, by which an operator accepts it. KIND:* accepts all of a kind. */
#ifndef STELE_NODE_MIRROR_FINDINGS_H
#define STELE_NODE_MIRROR_FINDINGS_H

#include "base/arena.h"
#include "proto/api.h"

/** The most names that a request accepts, and the most accepted differences, others and omissions that are listed. */
enum { STELE_FINDINGS_MAX = 1000 };

/** What a finding is about. The texts are borrowed for a call. */
struct stele_finding_place {
    const char *kind, *subject;
    const char *topic, *group_id; /* every one that the finding names; may be NULL */
    bool has_partition;
    int32_t partition;
    bool may_pass; /* a running mirror removes such a difference by itself */
};

struct stele_findings {
    struct stele_mirror_finding *differences, *omissions;
    size_t difference_count, omission_count; /* that are listed */
    int64_t unaccepted_count, unlisted_differences, unlisted_omissions;
    int64_t compared_offsets, moved_offsets;
    bool may_pass; /* of a difference that is not accepted */
    bool has_no_memory;

    /* Private. */
    struct stele_arena arena;
    const char **accepted; /* sorted */
    size_t accepted_count;
};

/** `findings` is zero, or holds earlier ones, which are forgotten. It borrows the accepted names. */
void stele_findings_begin(struct stele_findings *findings, struct stele_mem *mem, const char *const *accepted,
                          size_t accepted_count);
/** From any shard. Also safe on a zeroed struct. */
void stele_findings_deinit(struct stele_findings *findings);
void stele_findings_differ(struct stele_findings *findings, struct stele_finding_place place, const char *format, ...)
    STELE_PRINTF(3, 4);
void stele_findings_omit(struct stele_findings *findings, struct stele_finding_place place, const char *format, ...)
    STELE_PRINTF(3, 4);

#endif
