/* What must hold of the simulated classic group. A deposed coordinator can still respond from memory, as Kafka's can,
 * so most responses are judged only if the newest coordinator was the same from the request to the response. */
#include "cluster-tests/sim/cluster/cluster_classic.h"

#include "cluster-tests/sim/runtime/sim_image.h"
#include "node/coordinator/group_service.h"

/* Both the node and the group machine configure uthash. This file changes no table. */
#undef uthash_malloc
#undef uthash_free
#undef uthash_nonfatal_oom
#include "coordinator/state/classic_state.h"

#include <stdio.h>

static uint32_t hash_bytes(const void *bytes, size_t count)
{
    uint32_t hash = 2166136261U; /* FNV-1a */
    for (size_t i = 0; i < count; i++)
        hash = (hash ^ ((const uint8_t *)bytes)[i]) * 16777619U;
    return hash;
}

static uint32_t hash_id(const char *id)
{
    return hash_bytes(id, strlen(id));
}

/* A member id starts with the instance id, which has one letter here, or else with the client id. */
uint32_t cluster_classic_key(const char *member_id)
{
    return strcspn(member_id, "-") == 1 ? hash_bytes(member_id, 1) : hash_id(member_id);
}

static struct cluster_assignment assignment_of(const struct classic_member *member)
{
    struct cluster_assignment assignment = {0};
    if (member->assignment_bytes == sizeof(assignment))
        memcpy(&assignment, member->assignment, sizeof(assignment));
    return assignment;
}

/** NULL: the newest coordinator is gone, or does not have the group. */
static const struct coord_group *newest_group(const struct cluster *run)
{
    const struct stele_groups *machine = cluster_groups_newest_machine(run);
    const struct coord_group *group = machine != NULL ? stele_coord_group_find(machine, CLUSTER_CLASSIC_ID) : NULL;
    return group != NULL && group->classic != NULL ? group : NULL;
}

/* Generations across loads. */

static uint32_t digest_of(const struct coord_classic *group, uint32_t (*hash_member)(const char *member_id))
{
    uint32_t digest = group->leader != NULL ? hash_member(group->leader->id) : 0;
    for (const struct classic_member *member = group->members; member != NULL; member = member->hh.next) {
        digest += 2 * hash_member(member->id);
        if (group->state == STELE_GROUP_STABLE)
            digest += hash_member(member->id) * hash_bytes(member->assignment, member->assignment_bytes);
    }
    return digest;
}

static struct cluster_classic_snapshot snapshot_of(const struct coord_classic *group)
{
    struct cluster_classic_snapshot snapshot = {0};
    if (group == NULL)
        return snapshot;
    snapshot.generation = group->generation;
    snapshot.digest = digest_of(group, hash_id);
    snapshot.instance_digest = digest_of(group, cluster_classic_key);
    for (const struct classic_member *member = group->members; member != NULL; member = member->hh.next) {
        if (group->state == STELE_GROUP_STABLE)
            snapshot.plan = (int32_t)stele_max_i64(snapshot.plan, assignment_of(member).plan);
    }
    return snapshot;
}

static void add_snapshot(struct cluster_classic *classic, struct cluster_classic_snapshot snapshot)
{
    classic->snapshots = sim_grow(classic->snapshots, &classic->snapshot_capacity, classic->snapshot_count + 1,
                                  sizeof(*classic->snapshots));
    classic->snapshots[classic->snapshot_count++] = snapshot;
}

/** A load finds the last committed generation or a later one. The checker misses one that begins and ends in one event.
 */
static void check_loaded(struct cluster *run, const struct cluster_classic_snapshot *loaded)
{
    const struct cluster_classic *classic = run->groups->classic;
    if (classic->durable_count == 0 || cluster_groups_are_confused(run))
        return;
    const struct cluster_classic_snapshot *durable = &classic->snapshots[classic->durable_count - 1];
    if (cluster_classic_snapshot_matches(loaded, durable) && loaded->plan != 0)
        cluster_reach(run, CLUSTER_POINT_CLASSIC_RESTORED);
    for (int64_t i = classic->durable_count - 1; i < classic->snapshot_count; i++) {
        if (cluster_classic_snapshot_matches(loaded, &classic->snapshots[i]))
            return;
    }
    if (loaded->generation <= durable->generation)
        sim_world_fail(&run->world,
                       "G9: generation %d with plan %d and members %x was committed, but the new coordinator has "
                       "generation %d with plan %d and members %x",
                       durable->generation, durable->plan, durable->digest, loaded->generation, loaded->plan,
                       loaded->digest);
}

static void note_durable(struct cluster *run)
{
    struct cluster_classic *classic = run->groups->classic;
    if (cluster_groups_are_confused(run)) {
        classic->durable_count = 0;
        return;
    }
    for (int64_t i = classic->durable_count; i < classic->snapshot_count; i++) {
        const struct cluster_classic_snapshot *snapshot = &classic->snapshots[i];
        /* Loading the committed state again does not rule out a later one that only an absent replica has. */
        const bool is_repeated =
            classic->durable_count > 0 &&
            cluster_classic_snapshot_matches(snapshot, &classic->snapshots[classic->durable_count - 1]);
        if (!is_repeated && snapshot->load == classic->loads && snapshot->end_offset <= run->groups->committed_offset)
            classic->durable_count = i + 1;
    }
}

/** Returns whether a static member has changed its id. */
static bool note_holders(struct cluster_classic *classic, struct cluster_classic_view *view,
                         const struct coord_group *group, bool is_load)
{
    bool has_changed = false;
    for (int i = 0; i < CLUSTER_CLASSIC_INSTANCES; i++) {
        const struct classic_member *holder = stele_classic_find_instance(group, cluster_classic_instance_id(i));
        uint32_t hash = holder != NULL ? hash_id(holder->id) : 0;
        if (hash == view->holders[i])
            continue;
        has_changed = true;
        view->holders[i] = hash;
        classic->static_joins++;
        if (holder != NULL && !is_load)
            classic->newest_holders[i] = hash;
    }
    return has_changed;
}

void cluster_classic_observe(struct cluster_node *node, const struct stele_coordinator *coordinator, bool is_newest)
{
    struct cluster *run = node->run;
    struct cluster_classic *classic = run->groups->classic;
    struct cluster_classic_view *view = &classic->views[node->number];
    const struct stele_groups *machine = coordinator->machine;
    const struct coord_group *group = stele_coord_group_find(machine, CLUSTER_CLASSIC_ID);
    const struct coord_classic *now = group != NULL ? group->classic : NULL;
    int32_t generation = now != NULL ? now->generation : 0;
    enum stele_group_state state = now != NULL ? now->state : STELE_GROUP_EMPTY;
    bool is_load = coordinator->leader_epoch != view->leader_epoch ||
                   coordinator->load_began_ms != view->load_began_ms || machine->end_offset < view->end_offset;
    bool has_new_holder = note_holders(classic, view, group, is_load);
    bool has_changed = has_new_holder || generation != view->generation || (int)state != view->state;
    /* In one event, a static member's new id may be written, and another request may then begin a rebalance. */
    if (!is_load && has_new_holder && machine->end_offset > view->end_offset && view->state == STELE_GROUP_STABLE &&
        state == STELE_GROUP_PREPARING_REBALANCE) {
        struct cluster_classic_snapshot unseen = view->latest;
        unseen.has_unseen_ids = true;
        unseen.load = 0; /* so it never counts as committed */
        add_snapshot(classic, unseen);
    }
    bool was_deleted = is_newest && generation == 0 && (is_load || view->generation > 0);
    if (was_deleted || cluster_groups_are_confused(run))
        classic->joined_generation = classic->synced_generation = 0;
    classic->period += was_deleted || (is_load && is_newest);
    classic->loads += is_load && is_newest;
    view->leader_epoch = coordinator->leader_epoch;
    view->load_began_ms = coordinator->load_began_ms;
    view->end_offset = machine->end_offset;
    view->generation = generation;
    view->state = (int)state;

    if (is_load || (has_changed && state != STELE_GROUP_PREPARING_REBALANCE)) {
        struct cluster_classic_snapshot snapshot = snapshot_of(now);
        snapshot.end_offset = machine->end_offset;
        snapshot.load = is_newest ? classic->loads : 0;
        sim_world_log(&run->world, "%s has generation %d with plan %d and members %x at offset %lld",
                      node->server.process.name, generation, snapshot.plan, snapshot.digest,
                      (long long)snapshot.end_offset);
        if (is_load && is_newest)
            check_loaded(run, &snapshot);
        add_snapshot(classic, snapshot);
        view->latest = snapshot;
    }
    if (is_newest)
        note_durable(run);
}

/** The coordinator has told a member of a generation, or of its plan if that is not 0. */
static void check_committed(const struct cluster_classic_member *member, int32_t generation, int32_t plan)
{
    const struct cluster_groups *groups = member->run->groups;
    int64_t end_offset = 0;
    for (int64_t i = groups->classic->snapshot_count - 1; i >= 0; i--) {
        const struct cluster_classic_snapshot *snapshot = &groups->classic->snapshots[i];
        if (snapshot->load == groups->classic->loads && snapshot->generation == generation &&
            (plan == 0 || snapshot->plan == plan))
            end_offset = snapshot->end_offset;
    }
    if (end_offset > stele_max_i64(groups->committed_offset, groups->high_watermark))
        sim_world_fail(&member->run->world, "G9: %s learns of generation %d before it is replicated",
                       member->sim.process.name, generation);
}

/* Requests. */

void cluster_classic_check_commit(struct cluster *run, const struct coord_group *group, int life, int64_t serial)
{
    const struct cluster_group_commit *commit = &run->groups->commits[serial];
    const struct cluster_topic *topic = &run->book.topics[life];
    const struct classic_member *member = stele_classic_find(group, commit->member_id);
    if (member == NULL || commit->generation != group->classic->generation)
        sim_world_fail(&run->world, "G8: commit %lld of generation %d is accepted from %s, which is not in it now",
                       (long long)serial, commit->generation, commit->member_id);
    if (group->classic->state == STELE_GROUP_COMPLETING_REBALANCE)
        sim_world_fail(&run->world, "G2: commit %lld is accepted before its generation has an assignment",
                       (long long)serial);
    struct cluster_assignment assignment = assignment_of(member);
    int bit = topic->first * CLUSTER_PARTITIONS_MAX + commit->partition;
    if (commit->assigned_us >= run->groups->confused_until_us &&
        ((assignment.granted | assignment.revoking) >> bit & 1) == 0)
        sim_world_fail(&run->world, "G2: %s does not own %s-%d, and its commit %lld is accepted", commit->member_id,
                       topic->name, commit->partition, (long long)serial);
}

void cluster_classic_mark(struct cluster_classic_member *member)
{
    const struct cluster *run = member->run;
    const struct cluster_classic *classic = run->groups->classic;
    member->mark = (struct cluster_classic_mark){0};
    if (member->node != run->groups->node || cluster_groups_newest_machine(run) == NULL ||
        cluster_groups_are_confused(run))
        return;
    const struct cluster_classic_view *view = &classic->views[member->node];
    uint32_t holder = member->instance >= 0 && member->id[0] != 0 ? view->holders[member->instance] : 0;
    member->mark = (struct cluster_classic_mark){.period = classic->period,
                                                 .generation = view->generation,
                                                 .joined_generation = classic->joined_generation,
                                                 .is_replaced = holder != 0 && holder != hash_id(member->id),
                                                 .static_joins = classic->static_joins};
}

bool cluster_classic_is_current(const struct cluster_classic_member *member)
{
    const struct cluster *run = member->run;
    return member->mark.period > 0 && member->mark.period == run->groups->classic->period &&
           cluster_groups_newest_machine(run) != NULL && !cluster_groups_are_confused(run);
}

void cluster_classic_check_fencing(const struct cluster_classic_member *member, int32_t generation, enum stele_err err)
{
    struct cluster *run = member->run;
    const struct cluster_classic *classic = run->groups->classic;
    const char *name = member->sim.process.name;
    if (!cluster_classic_is_current(member))
        return;
    if (err == STELE_ILLEGAL_GENERATION)
        cluster_reach(run, CLUSTER_POINT_CLASSIC_FENCED);
    if (err == STELE_OK && generation < member->mark.generation)
        sim_world_fail(&run->world, "G8: a request of %s in generation %d is accepted in generation %d", name,
                       generation, member->mark.generation);
    if ((err == STELE_OK || err == STELE_UNKNOWN_MEMBER_ID) && member->mark.is_replaced &&
        member->mark.static_joins == classic->static_joins)
        sim_world_fail(&run->world, "G8: %s was replaced as a static member, and is not fenced", name);
    if (err == STELE_FENCED_INSTANCE_ID && run->groups->confused_until_us == 0 &&
        (member->instance < 0 || classic->newest_holders[member->instance] == hash_id(member->id)))
        sim_world_fail(&run->world, "G10: %s is fenced, though nobody has joined with its instance id since", name);
}

void cluster_classic_check_joined(const struct cluster_classic_member *member,
                                  const struct kafka_join_group_response *response)
{
    struct cluster *run = member->run;
    struct cluster_classic *classic = run->groups->classic;
    int32_t generation = response->generation_id;
    uint32_t leader = cluster_classic_key(response->leader);
    if (!cluster_classic_is_current(member))
        return;
    if (generation < member->mark.joined_generation)
        sim_world_fail(&run->world, "G7: %s joins generation %d after another member has joined generation %d",
                       member->sim.process.name, generation, member->mark.joined_generation);
    if (generation == classic->joined_generation && leader != classic->joined_leader)
        sim_world_fail(&run->world, "G7: generation %d has a second leader, %s", generation, response->leader);
    if ((strcmp(response->leader, member->id) == 0) != (response->members_count > 0))
        sim_world_fail(&run->world, "G7: %s gets %zu subscriptions, and %s is the leader", member->id,
                       response->members_count, response->leader);
    check_committed(member, generation, 0);
    if (generation > classic->joined_generation) {
        classic->joined_generation = generation;
        classic->joined_leader = leader;
    }
}

/** A dynamic member is in a generation only if it has rejoined, and so has revoked or reported its partitions. */
static void check_other_holders(const struct cluster_classic_member *member, uint32_t granted)
{
    struct cluster *run = member->run;
    const struct cluster_classic *classic = run->groups->classic;
    const struct coord_group *group = newest_group(run);
    if (group == NULL || group->classic->generation != member->generation)
        return;
    for (const struct cluster_classic_member *other = classic->members;
         other < classic->members + classic->member_count; other++) {
        const struct classic_member *known = stele_classic_find(group, other->id);
        if (other != member && other->instance < 0 && !other->has_stray_join && (other->holds & granted) != 0 &&
            other->assigned_us >= run->groups->confused_until_us && known != NULL && !known->is_new)
            sim_world_fail(&run->world, "G3: %s and %s consume partitions %x in generation %d",
                           member->sim.process.name, other->sim.process.name, other->holds & granted,
                           member->generation);
    }
}

void cluster_classic_check_assigned(const struct cluster_classic_member *member,
                                    const struct cluster_assignment *assignment)
{
    struct cluster *run = member->run;
    struct cluster_classic *classic = run->groups->classic;
    if (!cluster_classic_is_current(member))
        return;
    if (assignment->generation != member->generation || assignment->owner != cluster_classic_key(member->id))
        sim_world_fail(&run->world, "G7: %s does not get the assignment that the leader of generation %d made for it",
                       member->sim.process.name, member->generation);
    if (member->generation == classic->synced_generation && assignment->plan != classic->synced_plan)
        sim_world_fail(&run->world, "G7: generation %d has the plans %d and %d", member->generation,
                       classic->synced_plan, assignment->plan);
    check_committed(member, member->generation, assignment->plan);
    check_other_holders(member, assignment->granted);
    if (member->generation > classic->synced_generation) {
        classic->synced_generation = member->generation;
        classic->synced_plan = assignment->plan;
    }
}

/* At the end. */

bool cluster_classic_is_settled(struct cluster *run, char *out_why, size_t bytes)
{
    const struct cluster_classic *classic = run->groups->classic;
    const struct coord_group *group = newest_group(run);
    if (group == NULL || group->classic->state != STELE_GROUP_STABLE ||
        stele_coord_member_count(group) != (size_t)classic->member_count) {
        (void)snprintf(out_why, bytes, "the classic group has %zu members and is %s",
                       group != NULL ? stele_coord_member_count(group) : 0,
                       group != NULL ? stele_group_state_name(group->classic->state) : "missing");
        return false;
    }
    for (int bit = 0; bit < run->book.topic_count * CLUSTER_PARTITIONS_MAX; bit++) {
        const struct cluster_topic *topic = &run->book.topics[bit / CLUSTER_PARTITIONS_MAX];
        int holders = 0;
        for (int i = 0; i < classic->member_count; i++) {
            const struct cluster_classic_member *member = &classic->members[i];
            holders += (member->holds >> bit & 1) != 0 && member->holds_generation == group->classic->generation;
        }
        if (bit % CLUSTER_PARTITIONS_MAX < topic->partition_count && holders != 1) {
            (void)snprintf(out_why, bytes, "%d classic members consume %s-%d", holders, topic->name,
                           bit % CLUSTER_PARTITIONS_MAX);
            return false;
        }
    }
    return true;
}
