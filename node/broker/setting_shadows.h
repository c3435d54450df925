/* Finds the values that shadow a settings change, that is, apply in its place.
 *
 * Precedence: a topic override wins over everything. Then the name decides (ms, minutes, hours). For one name, a node
 * override wins over the cluster's value, and that over the node's start-up configuration. docs/configuration.md has
 * the rules for operators. Everything here runs on the control shard. */
#ifndef STELE_NODE_SETTING_SHADOWS_H
#define STELE_NODE_SETTING_SHADOWS_H

#include "base/arena.h"
#include "proto/api.h"

struct stele_broker;

/** The arrays and their strings are in the caller's arena. */
struct stele_setting_shadows {
    struct stele_setting_shadow *items;
    size_t count;
    int32_t *unchecked_nodes; /* their start-up configuration, which only they know, could shadow a change too */
    size_t unchecked_count;
};

/** Finds the shadows of a change that is not applied yet. For kind NODE, change->subject is the node id. With
 * `is_start_only` it reports only this node's start-up values, and the change may be applied already. Every name must
 * exist. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_setting_shadows_find(const struct stele_broker *broker,
                                                           const struct stele_alter_settings_request *change,
                                                           bool is_start_only, struct stele_arena *arena,
                                                           struct stele_setting_shadows *out_shadows);

/** Logs a warning for each start-up value of this node that a synonym or a run-time value shadows. */
void stele_setting_shadows_log(const struct stele_broker *broker);

#endif
