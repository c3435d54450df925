/* Reads the committed offsets of a source's groups, a batch of groups at a time, so that neither memory nor the time of
 * one turn of the loop grows with all offsets. Each broker lists the groups that it coordinates, and is then asked for
 * their offsets. An error is noted, and the reader goes on with the other groups and brokers.
 *
 * No broker lists a group that has no coordinator, or that moves between two requests. So the caller can name the
 * groups that it misses, and their coordinators are looked up. */
#ifndef STELE_NODE_MIRROR_GROUP_READER_H
#define STELE_NODE_MIRROR_GROUP_READER_H

#include "node/mirror/definition/selection.h"
#include "node/mirror/source/source.h"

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
    const char *pattern, *excluded; /* the definition's; `excluded` may be NULL */
    const struct kafka_metadata_response_brokers *brokers;
    size_t broker_count;
    /* It is an error if a partition of the source's offsets topic lacks a leader or changes it, provided that the
     * source shows that topic. */
    bool checks_leaders;
    bool requires_stable; /* an offset that a transaction may still change has the code UNSTABLE_OFFSET_COMMIT */
    /** May be NULL. Whether to read a group that the patterns select. */
    bool (*wants)(struct stele_group_reader *reader, const char *group_id);
    /** May be NULL. Called once, after all lists if there was no error. The names last until deinit. */
    size_t (*missed)(struct stele_group_reader *reader, const char *const **out_group_ids);
    /** The groups stay valid until the caller continues, at once or later, with stele_group_reader_next. */
    void (*batch)(struct stele_group_reader *reader, const struct stele_source_group *groups, size_t count);
    void (*done)(struct stele_group_reader *reader);

    struct stele_error error;                /* the first one */
    struct stele_mirror_selection selection; /* has seen every listed group, if `done` is called without an error */

    /* Private. */
    struct stele_source_call call;
    struct stele_arena list_arena, batch_arena;
    struct kafka_list_groups_response listed;
    size_t next_broker, next_group;
    bool has_match, has_asked_for_missed;
    const char *const *missed_ids; /* that are still to be looked up */
    size_t missed_count;
    struct kafka_find_coordinator_response found; /* the groups that are still to be fetched */
    uint64_t leaders_digest;
    int leader_checks;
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
