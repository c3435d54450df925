/* Reads the committed offsets of a source's groups, a batch of groups at a time, so that neither memory nor the time of
 * one turn of the loop grows with all offsets. Each broker lists the groups that it coordinates, and is then asked for
 * their offsets. An error is noted, and the reader goes on with the other groups and brokers. */
#ifndef STELE_NODE_MIRROR_GROUP_READER_H
#define STELE_NODE_MIRROR_GROUP_READER_H

#include "node/mirror/source.h"

enum { STELE_GROUP_READER_BATCH = 128 };

struct stele_source_group {
    const struct kafka_offset_fetch_response_groups *offsets; /* in all topics; negative ones mean none */
    bool has_members;
};

/** Lives in the caller's memory until deinit. */
struct stele_group_reader {
    /* Set by the caller, and borrowed until deinit; the rest is zero. */
    struct stele_mem *mem;
    struct stele_source *source;
    const char *pattern;
    const struct kafka_metadata_response_brokers *brokers;
    size_t broker_count;
    /** The groups stay valid until the caller continues, at once or later, with stele_group_reader_next. */
    void (*batch)(struct stele_group_reader *reader, const struct stele_source_group *groups, size_t count);
    void (*done)(struct stele_group_reader *reader);

    struct stele_error error; /* the first one */

    /* Private. */
    struct stele_source_call call;
    struct stele_pattern *compiled;
    struct stele_arena list_arena, batch_arena;
    struct kafka_list_groups_response listed;
    size_t next_broker, next_group;
    bool has_match;
    size_t requested[STELE_GROUP_READER_BATCH]; /* positions in `listed` */
    size_t requested_count;
    struct stele_source_group groups[STELE_GROUP_READER_BATCH];
};

/** These two may call `done` before they return. */
void stele_group_reader_begin(struct stele_group_reader *reader);
void stele_group_reader_next(struct stele_group_reader *reader);
/** Cancels it. Also safe on one that is zeroed, and from inside its callbacks. */
void stele_group_reader_deinit(struct stele_group_reader *reader);

#endif
