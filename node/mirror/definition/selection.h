/* Which topics and groups of a source a mirror's definition selects, and which of its items match nothing. */
#ifndef STELE_NODE_MIRROR_SELECTION_H
#define STELE_NODE_MIRROR_SELECTION_H

#include "base/arena.h"
#include "proto/api.h"

enum { STELE_FEATURE_MIRROR_EXCLUSIONS = 7 };

enum stele_selection_kind { STELE_SELECT_TOPICS, STELE_SELECT_GROUPS };

/** The fields are private. All zero can be given to deinit. */
struct stele_mirror_selection {
    struct stele_mem *mem;
    enum stele_selection_kind kind;
    struct stele_selection_list {
        const char *text;
        struct stele_pattern *pattern; /* NULL: the text is empty, and matches nothing */
        bool *has_matched;             /* for each item */
        size_t unmatched_count;
    } included, excluded;
    size_t steps;
};

/** A list in an arena. All zero is empty. */
struct stele_mirror_items {
    const struct stele_mirror_item *items;
    size_t count;
};

/** Borrows the two patterns of a definition; `excluded` may be NULL. Call deinit also after an error.
 * Errors, with a text: NO_MEMORY, INVALID_REGULAR_EXPRESSION. */
STELE_MUST_CHECK enum stele_err stele_mirror_selection_init(struct stele_mirror_selection *selection,
                                                            struct stele_mem *mem, enum stele_selection_kind kind,
                                                            const char *included, const char *excluded,
                                                            struct stele_error *error);
void stele_mirror_selection_deinit(struct stele_mirror_selection *selection);

/** Whether the name matches and is not excluded. It notes every item that matches the name. Internal topics are never
 * copied, so the caller leaves them out. Errors, with a text: NO_MEMORY; INVALID_REGULAR_EXPRESSION (too much work, for
 * topics also for all names together). */
STELE_MUST_CHECK enum stele_err stele_mirror_selects(struct stele_mirror_selection *selection, const char *name,
                                                     bool *out_is_selected, struct stele_error *error);
/** Whether an item has matched none of the names so far. */
bool stele_mirror_selection_has_unmatched(const struct stele_mirror_selection *selection);
/** Appends those items to `inout_items`, except for .*, which cannot be misspelt. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_mirror_selection_unmatched(const struct stele_mirror_selection *selection,
                                                                 struct stele_arena *arena,
                                                                 struct stele_mirror_items *inout_items);
/** Appends a copy of `from`, with its texts, to `inout_items`. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_mirror_items_append(struct stele_mirror_items *inout_items,
                                                          struct stele_arena *arena, struct stele_mirror_items from);

enum { STELE_REFUSED_GROUPS_MAX = 20, STELE_GROUP_PATTERN_BYTES = 200 };

/** Groups whose ids this cluster cannot store. All zero is empty. */
struct stele_refused_groups {
    char patterns[STELE_REFUSED_GROUPS_MAX][STELE_GROUP_PATTERN_BYTES]; /* of ASCII, without quotes or spaces */
    size_t count;
};

/** Adds a pattern that excludes the group, unless the list has it or is full. It gives the id's beginning and length.
 */
void stele_refused_groups_add(struct stele_refused_groups *refused, const char *group_id);
/** Sets `error` to INVALID_GROUP_ID, with the cause and the way out for one of the patterns. */
void stele_refused_group_explain(const char *pattern, struct stele_error *error);
/** The patterns in `arena`. NULL: no memory. */
const char *const *stele_refused_groups_list(const struct stele_refused_groups *refused, struct stele_arena *arena);

#endif
