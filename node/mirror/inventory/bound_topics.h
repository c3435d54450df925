/* The topics that are bound to a mirror, each with what the source's Metadata response says about it. */
#ifndef STELE_NODE_MIRROR_BOUND_TOPICS_H
#define STELE_NODE_MIRROR_BOUND_TOPICS_H

#include "node/metadata/metadata_view.h"
#include "node/mirror/task/task.h"

struct stele_bound_topic {
    const struct stele_view_topic *local;
    const struct kafka_metadata_response_topics *remote; /* NULL: no response has named it */
    size_t first;                                        /* the local partitions of the topics before it */
};

struct stele_bound_topics {
    struct stele_metadata_view *view; /* a reference */
    struct stele_bound_topic *items;  /* sorted by name */
    size_t count, partition_count;
};

/** Selects those of `names`, or with a count of 0 all. Call deinit after a failure too.
 * Errors, with a text: NO_MEMORY, UNKNOWN_TOPIC_OR_PARTITION (a named topic is not bound to the mirror). */
STELE_MUST_CHECK enum stele_err stele_bound_topics_init(struct stele_bound_topics *topics, struct stele_arena *arena,
                                                        struct stele_metadata_view *view, const char *mirror,
                                                        const char *const *names, size_t name_count,
                                                        struct stele_error *error);
/** Also safe on a zeroed struct. */
void stele_bound_topics_deinit(struct stele_bound_topics *topics);
/** NULL: it is not among them. */
struct stele_bound_topic *stele_bound_topics_find(const struct stele_bound_topics *topics, const char *name);

/** As init, from the present view of the task's shard and for the task's mirror. It also fails if the view is stale. */
STELE_MUST_CHECK enum stele_err stele_bound_topics_of(struct stele_bound_topics *topics,
                                                      const struct stele_mirror_task *task, struct stele_arena *arena,
                                                      const char *const *names, size_t name_count,
                                                      struct stele_error *error);
/** A wait of the task: stele_mirror_task_read with a Metadata request for them. */
void stele_bound_topics_describe(const struct stele_bound_topics *topics, struct stele_mirror_task *task,
                                 struct stele_arena *arena, union kafka_response *out_response,
                                 struct stele_error *out_error, stele_mirror_step *next);
/** Sets each topic's `remote`, which borrows from the response. */
void stele_bound_topics_match(struct stele_bound_topics *topics, const struct kafka_metadata_response *response);
/** Whether the source still has the topic that was copied. Errors, with a text: INCONSISTENT_TOPIC_ID (it has another
 * topic of that name), or the topic's error in the response. */
enum stele_err stele_bound_topic_check(const struct stele_bound_topic *topic, const struct stele_source *source,
                                       struct stele_error *error);

#endif
