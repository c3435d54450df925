/* What the admin calls on mirrors share. */
#ifndef STELE_CLIENT_ADMIN_MIRRORS_H
#define STELE_CLIENT_ADMIN_MIRRORS_H

#include "client/admin/admin_internal.h"

/** Like stele_waited_end. A refusal with a message is final unless another controller may accept the request: the
 * error's class may describe the source, which a retry here would not help. */
void stele_client__end_mirror_call(struct stele_waited *waited, enum stele_err err, const char *message);

/** Makes a sorted list in `memory`. */
const struct stele_mirror_topic_status *const *
stele_client__mirror_topics(struct stele_answer_memory *memory, const struct stele_mirror_topic *topics, size_t count);
/* These two copy a list into `memory`. */
const char *const *stele_client__mirror_texts(struct stele_answer_memory *memory, const char *const *texts,
                                              size_t count);
const struct stele_mirror_unmatched *const *
stele_client__mirror_unmatched(struct stele_answer_memory *memory, const struct stele_mirror_item *items, size_t count);
void stele_client__mirror_partition(struct stele_answer_memory *memory, const struct stele_mirror_partition *from,
                                    struct stele_mirror_partition_status *to);
void stele_client__mirror_finding(struct stele_answer_memory *memory, const struct stele_mirror_finding *from,
                                  struct stele_mirror_difference *to);
/** Stands for the `count` findings that a response has no room for. It borrows `text`. */
struct stele_mirror_finding stele_client__unlisted_finding(int64_t count, char text[STELE_ERROR_TEXT_BYTES]);

#endif
