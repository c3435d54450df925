/* Which nodes get the partitions of a topic: as the request says, or striped over those that are registered. */
#include "base/guard.h"
#include "node/controller/cordon.h"
#include "node/controller/mirror_states.h"
#include "node/controller/replica_list.h"
#include "node/controller/topic_ops.h"
#include "node/core/context.h"
#include "node/core/internal_kinds.h"
#include "proto/api.h"
#include "replication/placement.h"

#include <stdio.h>
#include <string.h>

#define DEFAULT_FACTOR "default.replication.factor"

struct candidates {
    struct stele_placement_node *nodes;
    int32_t count, active_count;
    int32_t cordoned_count, cordoned_id; /* nodes that were left out for a cordon, and one of them */
    int32_t controller_count;            /* nodes that were left out as dedicated controllers */
};

static enum stele_err no_memory(struct stele_topic_make *make)
{
    return stele_error_set(&make->error, STELE_NO_MEMORY, "memory ran out");
}

static bool is_fit(const struct stele_topic_make *make, const struct stele_image_member *member)
{
    if (!stele_fitness_is_electable(stele_registry_fitness(&make->active->registry, member->node_id, NULL)) &&
        STELE_GUARD(1576))
        return false;
    const int32_t full = stele_registry_disks(&make->active->registry, member->node_id).full_directory_count;
    return full <= 0 || (size_t)full + member->offline_directory_count < member->directory_count;
}

/* A node that is unfit, or whose log directories are all full, is then a last resort, like a fenced one. */
static bool is_any_fit(const struct stele_topic_make *make)
{
    const struct stele_image *image = &make->active->mlog->image;
    const struct stele_image_member *member = image->members;
    while (member != NULL && (member->is_fenced || member->is_shutting_down || !is_fit(make, member) ||
                              stele_node_is_cordoned(image, member->node_id) || stele_node_is_only_controller(member)))
        member = member->next;
    return member != NULL;
}

/* Cordoned nodes are left out, except to check a given assignment. A node that shuts down, or has, comes back like a
 * fenced one. */
static enum stele_err find_candidates(struct stele_topic_make *make, bool is_assigned, struct candidates *out)
{
    const struct stele_image_member *member = make->active->mlog->image.members;
    *out = (struct candidates){
        .nodes = stele_arena_array(&make->turn->arena, STELE_NODES_MAX, sizeof(struct stele_placement_node))};
    if (out->nodes == NULL)
        return no_memory(make);
    const bool avoids_unfit = is_any_fit(make);
    for (; member != NULL && out->count < STELE_NODES_MAX; member = member->next) {
        if (!is_assigned && stele_node_is_only_controller(member)) {
            out->controller_count++;
            continue;
        }
        if (!is_assigned && stele_node_is_cordoned(&make->active->mlog->image, member->node_id)) {
            out->cordoned_count++;
            out->cordoned_id = member->node_id;
            continue;
        }
        if (member->is_shutting_down && !is_assigned && !STELE_GUARD(686))
            continue;
        const bool is_away = member->is_fenced || member->is_shutting_down;
        out->nodes[out->count++] =
            (struct stele_placement_node){.node_id = member->node_id,
                                          .is_fenced = is_away || (avoids_unfit && !is_fit(make, member)),
                                          .rack = member->rack};
        out->active_count += !is_away;
    }
    return STELE_OK;
}

static int32_t min_isr_of(const struct stele_topic_make *make)
{
    const char *setting = NULL;
    if (make->active->mlog->image.level < STELE_FEATURE_REPLICA_EVIDENCE)
        return 1; /* no ELR: a member without a directory would count as having lost it */
    if (make->is_growth)
        return stele_active_min_isr(make->active, stele_image_topic_of(&make->active->mlog->image, &make->topic_id));
    for (size_t i = 0; i < make->setting_count; i++) {
        if (strcmp(make->settings[i].name, "min.insync.replicas") == 0)
            setting = make->settings[i].value;
    }
    return stele_active_min_isr_of(make->active, setting);
}

static enum stele_err add_partition(struct stele_topic_make *make, int32_t number,
                                    const struct stele_node_set *replicas)
{
    struct stele_partition_view view = {.min_isr = min_isr_of(make)};
    struct stele_partition_state state;
    stele_registry_view(&make->active->registry, replicas, &view);
    enum stele_err err = stele_partition_create(replicas, &view, &state);
    if (err != STELE_OK)
        return stele_error_set(&make->error, err,
                               "partition %d: none of its replicas is online, so it would have no leader", (int)number);
    if (make->source != NULL)
        stele_mirror_state_copy(&state, make->source->leader_epochs[number]);
    err = stele_active_add_partition(make->turn, &make->topic_id, number, &state);
    return err == STELE_OK ? STELE_OK : no_memory(make);
}

/* As somebody wrote it. */

static enum stele_err take_assignment(struct stele_topic_make *make, const struct candidates *candidates,
                                      const struct stele_assigned_partition *assigned)
{
    struct stele_node_set replicas;
    struct stele_error fault;
    enum stele_err err = stele_replica_list_check(candidates->nodes, candidates->count, assigned->replicas,
                                                  assigned->replica_count, &replicas, &fault);
    if (err != STELE_OK)
        return stele_error_set(&make->error, err, "partition %d: %.200s", (int)assigned->partition, fault.text);
    err = stele_cordon_check_replicas(make->active, &replicas, &(struct stele_node_set){.count = 0}, &make->error);
    if (err != STELE_OK)
        return err;
    if (make->replication_factor < 0)
        make->replication_factor = replicas.count;
    if (make->replication_factor != replicas.count)
        return stele_error_set(&make->error, STELE_INVALID_REPLICA_ASSIGNMENT,
                               "partition %d has %d replicas and another has %d; all need the same number",
                               (int)assigned->partition, (int)replicas.count, (int)make->replication_factor);
    return add_partition(make, assigned->partition, &replicas);
}

static enum stele_err place_as_assigned(struct stele_topic_make *make)
{
    int32_t count = make->partition_count - make->first;
    struct candidates candidates;
    enum stele_err err = find_candidates(make, true, &candidates);
    const struct stele_assigned_partition **by_number =
        stele_arena_array(&make->turn->arena, (size_t)count, sizeof(*by_number));
    if (err != STELE_OK)
        return err;
    if (by_number == NULL)
        return no_memory(make);
    for (size_t i = 0; i < make->assignment_count; i++) {
        int32_t at = make->assignments[i].partition;
        if (at < make->first || at >= make->partition_count || by_number[at - make->first] != NULL)
            return stele_error_set(&make->error, STELE_INVALID_REPLICA_ASSIGNMENT,
                                   "partition %d is repeated, or is not among the new partitions %d to %d", (int)at,
                                   (int)make->first, (int)make->partition_count - 1);
        by_number[at - make->first] = &make->assignments[i];
    }
    for (int32_t i = 0; i < count && err == STELE_OK; i++)
        err = by_number[i] != NULL
                  ? take_assignment(make, &candidates, by_number[i])
                  : stele_error_set(&make->error, STELE_INVALID_REPLICA_ASSIGNMENT,
                                    "partition %d has no replicas in the list", (int)(make->first + i));
    return err;
}

/* Striped. */

static bool was_voter(const struct stele_quorum *quorum, int32_t node_id)
{
    for (int32_t i = 0; i < quorum->history_count; i++) {
        if (stele_voters_find_node(&quorum->history[i].voters, node_id) >= 0)
            return true;
    }
    return false;
}

/* The voters, with those that are only briefly none. A readmission removes the voter before it adds the new
 * disk. A removed voter that runs but has not registered yet will be a broker soon, which internal topics count. */
static struct stele_voters find_voters(const struct stele_topic_make *make)
{
    const struct stele_metadata_log *mlog = make->active->mlog;
    const struct stele_quorum *quorum = &mlog->quorum;
    const int64_t now_ms = stele_env_mono_ms(make->active->shard->env);
    struct stele_voters voters = *stele_quorum_voters(quorum);
    for (int32_t i = 0; i < quorum->observer_count && voters.count < STELE_VOTERS_MAX; i++) {
        const struct stele_quorum_progress *observer = &quorum->observers[i];
        const int32_t id = observer->key.node_id;
        const bool is_readmitted = quorum->change.is_pending && quorum->change.has_next &&
                                   quorum->change.next.node_id == id && STELE_GUARD(1500);
        const bool is_starting = make->is_internal && was_voter(quorum, id) &&
                                 stele_image_member_of(&mlog->image, id) == NULL &&
                                 now_ms - observer->contact_ms < quorum->settings.fetch_timeout_ms && STELE_GUARD(1501);
        if ((is_readmitted || is_starting) && stele_voters_find_node(&voters, id) < 0)
            voters.keys[voters.count++] = observer->key;
    }
    return voters;
}

static struct stele_node_counts count_nodes(const struct stele_topic_make *make, const struct candidates *candidates)
{
    const struct stele_voters voters = find_voters(make);
    struct stele_node_counts counts = {.voters = voters.count,
                                       .brokers = candidates->count,
                                       .cordoned = candidates->cordoned_count,
                                       .controllers = candidates->controller_count};
    for (int32_t i = 0; i < voters.count; i++)
        counts.unregistered += stele_image_member_of(&make->active->mlog->image, voters.keys[i].node_id) == NULL;
    return counts;
}

/* A topic that grows keeps the factor of its first partition, without the replicas that a reassignment removes. */
static void inherit_factor(struct stele_topic_make *make, const struct stele_image_topic *topic)
{
    if (topic != NULL && topic->partition_count > 0) {
        const struct stele_partition_state *state = &topic->partitions[0].state;
        make->replication_factor = state->replicas.count - state->removing.count;
    }
}

static int32_t factor_of(const struct stele_topic_make *make, const struct stele_node_counts *counts)
{
    if (make->replication_factor != -1)
        return make->replication_factor;
    int64_t configured = stele_settings_int(make->active->node->settings, DEFAULT_FACTOR);
    if (configured != -1 && !make->is_internal)
        return (int32_t)configured;
    return stele_node_counts_factor(counts, make->is_internal);
}

/* The setting behind the requested factor; NULL: none. For auto-creation, a broker sends the setting's value. */
static const char *factor_setting(const struct stele_topic_make *make)
{
    if (make->is_growth || make->source != NULL)
        return NULL;
    if (make->is_internal)
        return stele_internal_kind_of(make->name)->replicas_setting;
    const int64_t configured = stele_settings_int(make->active->node->settings, DEFAULT_FACTOR);
    return make->replication_factor == -1 || make->replication_factor == configured ? DEFAULT_FACTOR : NULL;
}

/* Lists `setting` and every other factor that needs more than `brokers`, so that one command lowers them all. */
static void list_lower_factors(const struct stele_topic_make *make, const char *setting, int32_t brokers,
                               char out[STELE_ERROR_TEXT_BYTES])
{
    size_t at = 0;
    for (int id = -1; id < STELE_INTERNAL_COUNT; id++) {
        const struct stele_internal_kind *kind = id >= 0 ? stele_internal_kind((enum stele_internal_id)id) : NULL;
        if (kind != NULL && stele_image_topic_named(&make->active->mlog->image, kind->name) != NULL)
            continue;
        const char *name = kind != NULL ? kind->replicas_setting : DEFAULT_FACTOR;
        const int64_t configured = stele_settings_int(make->active->node->settings, name);
        const int64_t factor =
            configured != -1 ? configured : stele_default_replication_factor(find_voters(make).count);
        if (factor > brokers || strcmp(name, setting) == 0)
            at += (size_t)snprintf(out + at, STELE_ERROR_TEXT_BYTES - at, " %s=%d", name, (int)brokers);
    }
}

/* The controller cannot know whether more brokers will start, so only an operator lowers a default. */
static enum stele_err refuse_factor(struct stele_topic_make *make, const struct candidates *candidates, int32_t count,
                                    const char *setting)
{
    const int32_t factor = make->replication_factor;
    char lower[STELE_ERROR_TEXT_BYTES] = "";
    if (setting != NULL && factor > count && factor <= STELE_REPLICAS_MAX && candidates->count > 0)
        list_lower_factors(make, setting, candidates->count, lower);
    return stele_error_set(
        &make->error, STELE_INVALID_REPLICATION_FACTOR,
        "the cluster has %d node%s%s: the replication factor cannot be %d%s%.200s", (int)count, count == 1 ? "" : "s",
        candidates->controller_count > 0 ? " besides dedicated controllers" : "", (int)factor,
        lower[0] != 0 ? ", the default; start more brokers, or if there are no more, run: stele config set --cluster"
                      : "",
        lower);
}

/* A voter that has not registered yet will do so before long, so a retry helps. */
static enum stele_err check_factor(struct stele_topic_make *make, const struct candidates *candidates, int32_t count,
                                   const char *setting)
{
    int32_t factor = make->replication_factor;
    if (make->source != NULL && make->source->may_lower_factor) {
        const int64_t most = stele_min_i64(count - candidates->cordoned_count, STELE_REPLICAS_MAX);
        make->replication_factor = factor = (int32_t)stele_max_i64(1, stele_min_i64(factor, most));
    }
    if (factor < 1 || factor > count || factor > STELE_REPLICAS_MAX)
        return refuse_factor(make, candidates, count, setting);
    if (factor > count - candidates->cordoned_count)
        return stele_error_set(&make->error, STELE_INVALID_REPLICATION_FACTOR,
                               "replication factor %d needs node %d, which is cordoned; use at most %d replicas, add a "
                               "node, or run stele node uncordon %d",
                               (int)factor, (int)candidates->cordoned_id, (int)(count - candidates->cordoned_count),
                               (int)candidates->cordoned_id);
    if (factor > candidates->count)
        return stele_error_set(&make->error, STELE_BROKER_NOT_AVAILABLE,
                               "only %d of %d nodes are online, too few for replication factor %d; retry when more are",
                               (int)candidates->count, (int)count, (int)factor);
    if (candidates->active_count == 0)
        return stele_error_set(&make->error, STELE_BROKER_NOT_AVAILABLE,
                               "none of the %d nodes is online; retry when one is", (int)candidates->count);
    return STELE_OK;
}

static uint64_t seed_of(const struct stele_uuid *topic_id)
{
    uint64_t seed = 0;
    for (size_t i = 0; i < sizeof(topic_id->bytes); i++)
        seed = seed * 31 + topic_id->bytes[i];
    return seed;
}

static enum stele_err stripe(struct stele_topic_make *make, const struct stele_image_topic *topic)
{
    struct stele_placement placement;
    struct candidates candidates;
    struct stele_placement_rack *racks = stele_arena_array(&make->turn->arena, STELE_NODES_MAX, sizeof(*racks));
    enum stele_err err = racks == NULL ? no_memory(make) : find_candidates(make, false, &candidates);
    if (err != STELE_OK)
        return err;
    const char *setting = factor_setting(make);
    const bool follows_brokers = make->is_internal && make->replication_factor == -1 && candidates.controller_count > 0;
    const struct stele_node_counts counts = count_nodes(make, &candidates);
    inherit_factor(make, topic);
    make->replication_factor = factor_of(make, &counts);
    err = check_factor(make, &candidates, stele_node_counts_expected(&counts), setting);
    if (err != STELE_OK)
        return err;
    if (follows_brokers && !make->validate_only &&
        make->replication_factor < stele_default_replication_factor(STELE_VOTERS_MAX))
        stele_trace(make->active->shard->env, STELE_TRACE_TOPIC_FEW_REPLICAS, make->name, setting,
                    make->replication_factor, 0, 0);
    stele_placement_init(&placement, candidates.nodes, racks, candidates.count, seed_of(&make->topic_id));
    stele_placement_skip(&placement, make->first);
    for (int32_t number = make->first; number < make->partition_count && err == STELE_OK; number++) {
        struct stele_node_set replicas;
        err = stele_placement_next(&placement, make->replication_factor, &replicas);
        err = err == STELE_OK ? add_partition(make, number, &replicas)
                              : stele_error_set(&make->error, err, "%s", stele_err_text(err));
    }
    return err;
}

enum stele_err stele_topic_place(struct stele_topic_make *make, const struct stele_image_topic *topic)
{
    if (make->assignment_count == 0)
        return stripe(make, topic);
    inherit_factor(make, topic);
    return place_as_assigned(make);
}
