/* What the latest polls of a mirror found, and how DescribeMirrors shows it together with the image. */
#ifndef STELE_NODE_MIRROR_POLL_REPORT_H
#define STELE_NODE_MIRROR_POLL_REPORT_H

#include "node/mirror/copiers/offset_copier.h"
#include "node/mirror/survey/survey.h"

struct stele_poll_report {
    struct stele_error error; /* of the latest poll */
    int64_t success_ms;       /* monotonic, when the latest poll without an error ended; -1: none has */
    int32_t groups_copied, groups_skipped;
    struct stele_arena arena;
    struct stele_mirror_topic *topics; /* those of which the image does not tell everything, sorted by name */
    size_t topic_count;
    struct stele_mirror_items unmatched_topics; /* in `arena` */
    struct stele_arena group_arena;
    struct stele_mirror_items unmatched_groups; /* in `group_arena` */
    struct stele_refused_groups refused_groups;
};

void stele_poll_report_init(struct stele_poll_report *report, struct stele_mem *mem);
void stele_poll_report_deinit(struct stele_poll_report *report);
/** Keeps the topics of the task's survey, and logs their new errors. Without memory the old ones stay. */
void stele_poll_report_take_topics(struct stele_poll_report *report, const struct stele_mirror_task *task);
/** Keeps what a round has found out about the groups, and logs a group that is newly refused. */
void stele_poll_report_take_groups(struct stele_poll_report *report, const struct stele_mirror_task *task,
                                   const struct stele_offset_copy_result *result);
/** Forgets what was found with patterns that a new definition no longer has. */
void stele_poll_report_redefine(struct stele_poll_report *report, const struct stele_mirror_definition *old,
                                const struct stele_mirror_definition *next);
/** Everything in the result is in `arena`. `now_ms` is monotonic. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_poll_report_describe(const struct stele_poll_report *report,
                                                           const struct stele_image *image,
                                                           const struct stele_mirror *mirror, int64_t now_ms,
                                                           struct stele_arena *arena,
                                                           struct stele_described_mirror *out_mirror);

#endif
