/* What must hold of the simulated group. The checker reads the memory of the newest coordinator whenever that has
 * emitted a record or has loaded, so a load that brings back another state than was acknowledged is seen at once. */
#include "cluster-tests/sim/cluster/cluster_groups.h"

#include "cluster-tests/sim/cluster/cluster_classic.h"
#include "cluster-tests/sim/cluster/cluster_mixed.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "node/coordinator/group_service.h"
#include "node/partition/internal_log.h"

/* Both the node and the group machine configure uthash. This file changes no table. */
#undef uthash_malloc
#undef uthash_free
#undef uthash_nonfatal_oom
#include "coordinator/state/classic_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CONFUSION_US = 30000000 }; /* longer than any member's session */
enum { RETRY_US = 1000000 };

/** Makes room for item `index` in a zeroed array. */
static void *grow(void *items, int64_t *inout_capacity, int64_t index, size_t item_bytes)
{
    if (index < *inout_capacity)
        return items;
    int64_t capacity = 2 * index + 256;
    void *grown = sim_alloc((size_t)capacity * item_bytes);
    if (items != NULL)
        memcpy(grown, items, (size_t)*inout_capacity * item_bytes);
    free(items);
    *inout_capacity = capacity;
    return grown;
}

bool cluster_groups_are_confused(const struct cluster *run)
{
    return run->world.now_us < run->groups->confused_until_us;
}

/** The node's coordinator of the group, if it is active. It also serves for a moment after the metadata log failed. */
static const struct stele_coordinator *coordinator_of(const struct cluster_node *node)
{
    const struct stele_metadata_log *mlog = cluster_node_lives(node) ? &node->server.node->control.mlog : NULL;
    for (int i = STELE_SHARD_DATA; mlog != NULL && i < node->server.shard_count; i++) {
        const struct stele_group_service *service = stele_group_service_on(&node->server.node->context.shards[i]);
        const struct stele_coordinator *it = service != NULL ? service->coordinators.table : NULL;
        const struct stele_image_topic *topic =
            it != NULL ? stele_image_topic_named(&mlog->image, STELE_OFFSETS_TOPIC_NAME) : NULL;
        for (; topic != NULL && it != NULL; it = it->hh.next) {
            if (stele_coordinator_is_active(it) &&
                it->key.number == stele_group_partition(CLUSTER_GROUP_ID, topic->partition_count))
                return it;
        }
    }
    return NULL;
}

static bool is_newest(const struct cluster_groups *groups, const struct stele_coordinator *coordinator)
{
    return coordinator != NULL && coordinator->leader_epoch == groups->leader_epoch &&
           coordinator->load_began_ms == groups->load_began_ms;
}

const struct stele_groups *cluster_groups_newest_machine(const struct cluster *run)
{
    const struct stele_coordinator *coordinator = coordinator_of(&run->nodes[run->groups->node]);
    return is_newest(run->groups, coordinator) ? coordinator->machine : NULL;
}

/** NULL: the newest coordinator is gone, or does not have the group. */
static const struct coord_group *newest_group(const struct cluster *run)
{
    const struct stele_groups *machine = cluster_groups_newest_machine(run);
    return machine != NULL ? stele_coord_group_find(machine, CLUSTER_GROUP_ID) : NULL;
}

static bool has_members(const struct coord_group *group)
{
    return group != NULL && stele_coord_member_count(group) > 0;
}

static bool owns(const struct coord_member *member, const struct cluster_topic *topic, int32_t partition)
{
    const struct stele_set_item item = {topic->id, partition, 0};
    return member != NULL &&
           (stele_partition_set_has(&member->assigned, &item) || stele_partition_set_has(&member->revoking, &item));
}

/* Owners. */

/** A member whose epoch is current consumes only what the coordinator gives to nobody else. */
static void check_holder(const struct coord_group *group, const struct cluster_member *holder)
{
    struct cluster *run = holder->run;
    const struct coord_member *member =
        holder->consumer != NULL ? stele_coord_member_find(group, stele_group_consumer_member_id(holder->consumer))
                                 : NULL;
    if (member == NULL || cluster_groups_are_confused(run))
        return;
    int32_t epoch = sim_client_member_epoch(holder->consumer);
    if (epoch <= 0 || (epoch != member->epoch && epoch != member->previous_epoch) || member->epoch < 0)
        return;
    for (int life = 0; life < run->book.life_count; life++) {
        for (int32_t p = 0; p < CLUSTER_PARTITIONS_MAX; p++) {
            if (holder->holds[life][p] && !owns(member, &run->book.topics[life], p))
                sim_world_fail(&run->world, "G3: %s consumes %s-%d, which the coordinator has released",
                               holder->sim.process.name, run->book.topics[life].name, p);
        }
    }
}

void cluster_groups_check_member(const struct cluster_member *member)
{
    check_holder(newest_group(member->run), member);
}

/** The same for a classic member of a consumer group. It knows topics by name, so only their first lives count. */
static void check_classic_holder(const struct coord_group *group, struct cluster_mixed_member *holder)
{
    struct cluster *run = holder->run;
    const struct coord_member *member = stele_coord_member_find(group, holder->id);
    holder->was_removed |= member == NULL && stele_classic_find(group, holder->id) == NULL;
    if (member == NULL || holder->was_removed || holder->has_stray_join ||
        holder->assigned_us < run->groups->confused_until_us)
        return;
    for (int t = 0; t < run->book.topic_count; t++) {
        const struct cluster_topic *topic = &run->book.topics[t];
        if (topic->is_gone || stele_coord_topic_by_id(cluster_groups_newest_machine(run), &topic->id) == NULL)
            continue;
        for (int32_t p = 0; p < CLUSTER_PARTITIONS_MAX; p++) {
            if ((holder->holds >> (t * CLUSTER_PARTITIONS_MAX + p) & 1) != 0 && !owns(member, topic, p))
                sim_world_fail(&run->world, "G3: %s consumes %s-%d, which the coordinator has released",
                               holder->sim.process.name, topic->name, p);
        }
    }
}

static void check_owners(struct cluster *run, const struct coord_group *group)
{
    for (const struct coord_member *a = group->members; a != NULL; a = a->hh.next) {
        for (const struct coord_member *b = a->hh.next; b != NULL; b = b->hh.next) {
            if (stele_partition_set_common(&a->assigned, &b->assigned) > 0 ||
                stele_partition_set_common(&a->assigned, &b->revoking) > 0 ||
                stele_partition_set_common(&a->revoking, &b->assigned) > 0 ||
                stele_partition_set_common(&a->revoking, &b->revoking) > 0)
                sim_world_fail(&run->world, "G3: the coordinator gives one partition to %s and %s", a->id, b->id);
        }
    }
    for (int i = 0; i < CLUSTER_MEMBERS; i++)
        check_holder(group, &run->groups->members[i]);
    for (int i = 0; run->groups->mixed != NULL && i < CLUSTER_MIXED_MEMBERS; i++)
        check_classic_holder(group, &run->groups->mixed->members[i]);
}

/* Commits. */

int64_t cluster_groups_note_commit(struct cluster *run, const char *member_id, const struct stele_topic_offset *offset)
{
    struct cluster_groups *groups = run->groups;
    int64_t serial = ++groups->commit_count;
    groups->commits = grow(groups->commits, &groups->commit_capacity, serial, sizeof(*groups->commits));
    struct cluster_group_commit *commit = &groups->commits[serial];
    *commit = (struct cluster_group_commit){.partition = offset->partition,
                                            .offset = offset->offset,
                                            .sent_us = run->world.now_us,
                                            .life = -1,
                                            .log_end = INT64_MAX};
    (void)snprintf(commit->member_id, sizeof(commit->member_id), "%s", member_id);
    return serial;
}

/** Whether commit `serial` may be the current one of the partition after commit `acknowledged`. */
static bool may_follow(const struct cluster *run, const struct cluster_group_offset *offset, int life, int64_t serial,
                       int64_t acknowledged)
{
    return serial >= acknowledged || acknowledged <= offset->expired || run->book.topics[life].is_gone ||
           run->groups->commits[serial].is_late;
}

static void check_least(struct cluster *run, const char *rule, const struct cluster_group_offset *offset, int life,
                        int32_t partition, int64_t found)
{
    if (found < offset->least && !run->book.topics[life].is_gone)
        sim_world_fail(&run->world, "%s: offset %lld of %s-%d was committed automatically, but the group has %lld",
                       rule, (long long)offset->least, run->book.topics[life].name, partition, (long long)found);
}

static void check_kept(struct cluster *run, enum cluster_protocol protocol, int life, int32_t partition)
{
    const struct cluster_group_offset *offset = &run->groups->offsets[protocol][life][partition];
    check_least(run, "G1", offset, life, partition, offset->applied);
    if (may_follow(run, offset, life, offset->serial, offset->acknowledged))
        return;
    sim_world_fail(&run->world, "G1: commit %lld of %s-%d was acknowledged, but the coordinator has commit %lld",
                   (long long)offset->acknowledged, run->book.topics[life].name, partition, (long long)offset->serial);
}

void cluster_groups_note_acknowledged(struct cluster *run, int64_t serial)
{
    struct cluster_groups *groups = run->groups;
    const struct cluster_group_commit *commit = &groups->commits[serial];
    if (commit->life < 0 || commit->sent_us < groups->confused_until_us)
        return;
    if (commit->log_end > stele_max_i64(groups->committed_offset, groups->high_watermark))
        sim_world_fail(&run->world, "G1: commit %lld is acknowledged before it is replicated", (long long)serial);
    struct cluster_group_offset *offset = &groups->offsets[commit->protocol][commit->life][commit->partition];
    run->watch.has_halted_commit |= commit->is_halted;
    offset->acknowledged = stele_max_i64(offset->acknowledged, serial);
    check_kept(run, commit->protocol, commit->life, commit->partition);
}

void cluster_groups_note_automatic(struct cluster *run, const struct stele_topic_offset *commit)
{
    /* The report has only the topic's name, so only its first life counts. */
    for (int life = 0; run->strict != NULL && life < run->book.topic_count; life++) {
        struct cluster_group_offset *offset = &run->groups->offsets[CLUSTER_NATIVE][life][commit->partition];
        if (strcmp(run->book.topics[life].name, commit->topic) != 0 || commit->offset <= offset->ambiguous ||
            commit->offset > offset->highest)
            continue;
        offset->least = stele_max_i64(offset->least, commit->offset);
        check_kept(run, CLUSTER_NATIVE, life, commit->partition);
    }
}

void cluster_groups_check_fetched(struct cluster *run, int life, int32_t partition, int64_t acknowledged,
                                  int64_t serial, int64_t offset)
{
    const struct cluster_groups *groups = run->groups;
    const char *name = run->book.topics[life].name;
    if (serial > groups->commit_count || offset != (serial > 0 ? groups->commits[serial].offset : -1))
        sim_world_fail(&run->world, "G1: OffsetFetch returns an offset of %s-%d that nobody committed", name,
                       partition);
    if (!may_follow(run, &groups->offsets[CLUSTER_CLASSIC][life][partition], life, serial, acknowledged))
        sim_world_fail(&run->world, "G1: commit %lld of %s-%d was acknowledged, but OffsetFetch returns commit %lld",
                       (long long)acknowledged, name, partition, (long long)serial);
    if (serial > 0 && groups->commits[serial].life >= 0 &&
        groups->commits[serial].log_end > stele_max_i64(groups->committed_offset, groups->high_watermark))
        sim_world_fail(&run->world, "G1: OffsetFetch returns commit %lld before it is replicated", (long long)serial);
}

/** The running coordinator has applied a commit in the last event. */
static void check_applied(struct cluster *run, const struct coord_group *group, int life, int64_t serial)
{
    struct cluster_groups *groups = run->groups;
    struct cluster_group_commit *commit = &groups->commits[serial];
    const struct cluster_topic *topic = &run->book.topics[life];
    commit->life = life;
    sim_world_log(&run->world, "the coordinator applies commit %lld of %s-%d", (long long)serial, topic->name,
                  commit->partition);
    commit->is_halted = cluster_metadata_of(&run->nodes[groups->node]) == NULL;
    commit->log_end = stele_min_i64(commit->log_end, groups->end_offset + 1);
    if (commit->member_id[0] == 0 && groups->had_members[commit->protocol] && has_members(group))
        sim_world_fail(&run->world, "G2: commit %lld has no membership, and the group has members", (long long)serial);
    if (commit->member_id[0] == 0 || cluster_groups_are_confused(run))
        return;
    if (commit->protocol == CLUSTER_CLASSIC)
        cluster_classic_check_commit(run, group, life, serial);
    else if (!owns(stele_coord_member_find(group, commit->member_id), topic, commit->partition))
        sim_world_fail(&run->world, "G2: %s does not own %s-%d, and its commit %lld is accepted", commit->member_id,
                       topic->name, commit->partition, (long long)serial);
}

/** A running coordinator lowers an offset for a reset, a member that began at an older commit, or an expiry. A load may
 * drop only what was not acknowledged. */
static void note_offset(struct cluster_group_offset *offset, int64_t stored, bool is_load)
{
    if (!is_load && stored != offset->applied && stored < offset->highest) {
        offset->ambiguous = offset->highest;
        offset->least = stele_min_i64(offset->least, stored);
    }
    offset->applied = stored;
    offset->highest = stele_max_i64(offset->highest, stored);
}

static void check_offset(struct cluster *run, const struct stele_groups *machine, const struct coord_group *group,
                         enum cluster_protocol protocol, int life, int32_t partition, bool is_load)
{
    struct cluster_groups *groups = run->groups;
    const struct cluster_topic *topic = &run->book.topics[life];
    struct cluster_group_offset *offset = &groups->offsets[protocol][life][partition];
    const struct coord_offset *stored = stele_coord_offset_find(machine, group, topic->name, partition);
    bool is_stored = stored != NULL && stele_uuid_equal(&stored->value.topic_id, &topic->id);
    int64_t serial = is_stored ? strtoll(stored->value.metadata, NULL, 10) : 0;
    if (serial > groups->commit_count || (serial > 0 && (groups->commits[serial].offset != stored->value.offset ||
                                                         groups->commits[serial].partition != partition)))
        sim_world_fail(&run->world, "G1: the coordinator has an offset of %s-%d that nobody committed", topic->name,
                       partition);
    if (!is_load && serial != offset->serial && serial > 0)
        check_applied(run, group, life, serial);
    if (!is_load && !is_stored && offset->serial > 0 && !has_members(group))
        offset->expired = groups->commit_count;
    if (cluster_group_offset_note_serial(offset, serial, is_load))
        groups->commits[serial].is_late = true;
    note_offset(offset, is_stored ? stored->value.offset : 0, is_load);
    check_kept(run, protocol, life, partition);
}

static void check_offsets(struct cluster *run, const struct stele_groups *machine, enum cluster_protocol protocol,
                          bool is_load)
{
    const struct coord_group *group =
        stele_coord_group_find(machine, protocol == CLUSTER_CLASSIC ? CLUSTER_CLASSIC_ID : CLUSTER_GROUP_ID);
    for (int life = 0; life < run->book.life_count; life++) {
        for (int32_t p = 0; p < run->book.topics[life].partition_count; p++)
            check_offset(run, machine, group, protocol, life, p, is_load);
    }
    run->groups->had_members[protocol] = has_members(group);
}

/* The log. */

/** Committed records from `offset` on are lost. That needs the same faults as the loss of any acks=all record (D32),
 * which the budget of strict runs rules out. */
static void note_loss(struct cluster *run, int64_t offset, int64_t end_offset, bool is_deposed)
{
    struct cluster_groups *groups = run->groups;
    if (run->strict != NULL)
        sim_world_fail(&run->world, "ST11: %s loses committed offset %lld", STELE_OFFSETS_TOPIC_NAME,
                       (long long)offset);
    int losses = 0;
    for (int i = 0; i < run->node_count; i++) {
        const struct cluster_node *node = &run->nodes[i];
        losses +=
            (node->has_lost_data && node->sent_at_loss >= groups->appended_at[offset]) || cluster_disk_has_failed(node);
    }
    /* A deposed coordinator shows the same loss again, when other records have been appended at those offsets. */
    const bool is_known = is_deposed && offset >= groups->lost_from && end_offset <= groups->lost_to;
    if (!is_known && losses < (cluster_plan_founders(&run->plan) < 3 ? 1 : 2) && !groups->was_overruled)
        sim_world_fail(&run->world, "G1: %s loses committed offset %lld, though only %d nodes lost data since",
                       STELE_OFFSETS_TOPIC_NAME, (long long)offset, losses);
    (void)cluster_excuse(run, CLUSTER_EXCUSE_GROUP, true);
    groups->lost_to = is_known ? groups->lost_to : end_offset;
    groups->lost_from = is_known ? groups->lost_from : offset;
    if (!cluster_groups_are_confused(run))
        cluster_reach(run, CLUSTER_POINT_GROUP_REWOUND);
    groups->confused_until_us = run->world.now_us + CONFUSION_US;
    for (int protocol = 0; protocol < CLUSTER_PROTOCOLS; protocol++) {
        for (int i = 0; i < CLUSTER_LIVES_MAX * CLUSTER_PARTITIONS_MAX; i++)
            groups->offsets[protocol][i / CLUSTER_PARTITIONS_MAX][i % CLUSTER_PARTITIONS_MAX].acknowledged = 0;
    }
}

/** The leader epoch of a record in the coordinator's log; -1: not known. */
static int32_t epoch_at(const struct stele_coordinator *coordinator, int64_t offset)
{
    const struct stele_partition *partition = stele_partition_find(coordinator->all->shard, &coordinator->key);
    if (partition == NULL || partition->log == NULL ||
        offset < stele_internal_log_of(coordinator->all->shard, &coordinator->key).gaps_below)
        return -1;
    return stele_epoch_cache_epoch_at(stele_log_epochs(partition->log), offset);
}

/** After an unclean election, a log can be long enough and still have other records than the committed ones. */
static int64_t end_of_kept(const struct cluster_groups *groups, const struct stele_coordinator *coordinator)
{
    if (groups->known_end == 0 || groups->known_end > coordinator->loaded_offset)
        return coordinator->loaded_offset;
    int32_t epoch = epoch_at(coordinator, groups->known_end - 1);
    bool has_diverged = epoch >= 0 && groups->known_epoch >= 0 && epoch != groups->known_epoch;
    return has_diverged ? groups->known_end - 1 : coordinator->loaded_offset;
}

static void note_load(struct cluster_node *node, const struct stele_coordinator *coordinator)
{
    struct cluster *run = node->run;
    struct cluster_groups *groups = run->groups;
    sim_world_log(&run->world, "%s coordinates the group from offset %lld in leader epoch %d",
                  node->server.process.name, (long long)coordinator->loaded_offset, coordinator->leader_epoch);
    cluster_reach(run, CLUSTER_POINT_GROUP_LOADED);
    int64_t kept = end_of_kept(groups, coordinator);
    if (kept < groups->committed_offset) {
        note_loss(run, kept, groups->committed_offset, false);
        groups->committed_offset = kept;
        groups->known_end = 0;
    }
    for (int64_t serial = 1; serial <= groups->commit_count; serial++) { /* a retry may be appended earlier */
        if (groups->commits[serial].life >= 0)
            groups->commits[serial].log_end =
                stele_min_i64(groups->commits[serial].log_end, coordinator->loaded_offset + 1);
    }
    if (coordinator->leader_epoch > groups->leader_epoch)
        groups->first_offset = coordinator->loaded_offset;
    groups->node = node->number;
    groups->leader_epoch = coordinator->leader_epoch;
    groups->load_began_ms = coordinator->load_began_ms;
    groups->end_offset = stele_min_i64(groups->end_offset, coordinator->loaded_offset);
    const struct stele_groups *machine = coordinator->machine;
    if (machine->end_offset > coordinator->loaded_offset && !cluster_groups_are_confused(run))
        sim_world_fail(&run->world, "G5: %s loads a group whose records contradict each other",
                       node->server.process.name);
}

static void note_forced_elections(struct cluster_node *node)
{
    const struct stele_metadata_log *mlog = cluster_is_forcing(node->run) ? cluster_metadata_of(node) : NULL;
    if (mlog == NULL || mlog->applied_offset <= node->run->groups->metadata_offset)
        return;
    node->run->groups->metadata_offset = mlog->applied_offset;
    const struct stele_image_topic *topic = stele_image_topic_named(&mlog->image, STELE_OFFSETS_TOPIC_NAME);
    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++)
        node->run->groups->was_overruled |= topic->partitions[i].state.is_recovering;
}

void cluster_groups_check(struct cluster_node *node)
{
    struct cluster *run = node->run;
    struct cluster_groups *groups = run->groups;
    if (groups == NULL)
        return;
    note_forced_elections(node);
    const struct stele_coordinator *coordinator = coordinator_of(node);
    if (coordinator == NULL)
        return;
    if (coordinator->leader_epoch < groups->leader_epoch) {
        if (coordinator->committed_offset > groups->first_offset)
            note_loss(run, groups->first_offset, coordinator->committed_offset, true);
        else
            groups->committed_offset = stele_max_i64(groups->committed_offset, coordinator->committed_offset);
        cluster_classic_observe(node, coordinator, false);
        return;
    }
    const struct stele_groups *machine = coordinator->machine;
    bool is_load = !is_newest(groups, coordinator) || machine->end_offset < groups->end_offset;
    if (is_load)
        note_load(node, coordinator);
    groups->committed_offset = stele_max_i64(groups->committed_offset, coordinator->committed_offset);
    if (coordinator->committed_offset > groups->known_end) {
        groups->known_end = coordinator->committed_offset;
        groups->known_epoch = epoch_at(coordinator, groups->known_end - 1);
    }
    const struct stele_partition *partition = stele_partition_find(coordinator->all->shard, &coordinator->key);
    if (partition != NULL && partition->log != NULL)
        groups->high_watermark = stele_log_high_watermark(partition->log);
    cluster_classic_observe(node, coordinator, true);
    if (!is_load && machine->end_offset == groups->end_offset)
        return;

    groups->appended_at =
        grow(groups->appended_at, &groups->appended_capacity, machine->end_offset, sizeof(*groups->appended_at));
    for (int64_t offset = groups->end_offset; offset < machine->end_offset; offset++)
        groups->appended_at[offset] = run->book.record_count;
    const struct coord_group *group = stele_coord_group_find(machine, CLUSTER_GROUP_ID);
    if (group != NULL)
        check_owners(run, group);
    check_offsets(run, machine, CLUSTER_NATIVE, is_load);
    check_offsets(run, machine, CLUSTER_CLASSIC, is_load);
    groups->end_offset = machine->end_offset;
}

/* At the end. */

void cluster_groups_note_processed(struct cluster *run, int life, int32_t partition, int64_t offset)
{
    struct cluster_group_offset *it = &run->groups->offsets[CLUSTER_NATIVE][life][partition];
    it->processed = grow(it->processed, &it->capacity, offset, 1);
    it->processed[offset] = true;
}

/** -1: none. Deleted and compacted records need not be read, and an unclean election reuses offsets. */
static int64_t first_unprocessed(struct cluster *run, int life, int32_t number)
{
    const struct cluster_partition *partition = &run->book.topics[life].partitions[number];
    const struct cluster_group_offset *it = &run->groups->offsets[CLUSTER_NATIVE][life][number];
    for (int64_t offset = partition->start_offset; offset < partition->end_offset; offset++) {
        const struct cluster_keyed *keyed = cluster_book_keyed(partition, offset);
        if ((offset >= it->capacity || !it->processed[offset]) &&
            cluster_book_kind(partition, offset) != CLUSTER_KIND_MARKER &&
            (keyed == NULL || (!keyed->is_superseded && !keyed->is_tombstone)) &&
            !cluster_excuse(run, CLUSTER_EXCUSE_GAP, cluster_book_is_gap(partition, offset)) &&
            !cluster_excuse(run, CLUSTER_EXCUSE_UNREAD, cluster_book_was_lost(partition, offset)))
            return offset;
    }
    return -1;
}

bool cluster_groups_are_settled(struct cluster *run, char *out_why, size_t bytes)
{
    const struct coord_group *group = newest_group(run);
    if (group == NULL || group->type->state(group) != STELE_GROUP_STABLE ||
        HASH_COUNT(group->members) != CLUSTER_MEMBERS) {
        (void)snprintf(out_why, bytes, "it has %u members and state %d", group != NULL ? HASH_COUNT(group->members) : 0,
                       group != NULL ? (int)group->type->state(group) : -1);
        return false;
    }
    for (int life = 0; life < run->book.life_count; life++) {
        const struct cluster_topic *topic = &run->book.topics[life];
        for (int32_t p = 0; topic->is_seen && !topic->is_gone && p < topic->partition_count; p++) {
            int holders = 0;
            for (int i = 0; i < CLUSTER_MEMBERS; i++)
                holders += run->groups->members[i].holds[life][p];
            int64_t offset = first_unprocessed(run, life, p);
            if (holders != 1)
                (void)snprintf(out_why, bytes, "%d members consume %s-%d", holders, topic->name, p);
            else if (offset >= 0)
                (void)snprintf(out_why, bytes, "no member has read offset %lld of %s-%d", (long long)offset,
                               topic->name, p);
            if (holders != 1 || offset >= 0)
                return false;
        }
    }
    return cluster_classic_is_settled(run, out_why, bytes);
}

/** Returns whether the partition has an acknowledged commit that must still be there. */
static bool check_read_back(struct cluster *run, enum cluster_protocol protocol, int life,
                            const struct stele_committed_offset *found)
{
    const struct cluster_groups *groups = run->groups;
    const struct cluster_group_offset *offset = &groups->offsets[protocol][life][found->partition];
    const int64_t serial = found->metadata != NULL ? strtoll(found->metadata, NULL, 10) : 0;
    if (serial > groups->commit_count || (serial > 0 && groups->commits[serial].offset != found->offset))
        sim_world_fail(&run->world, "ST11: the last client reads an offset of %s-%d that nobody committed",
                       found->topic, found->partition);
    if (!may_follow(run, offset, life, serial, offset->acknowledged))
        sim_world_fail(&run->world,
                       "ST11: commit %lld of %s-%d was acknowledged, but the last client reads commit %lld",
                       (long long)offset->acknowledged, found->topic, found->partition, (long long)serial);
    check_least(run, "ST11", offset, life, found->partition, stele_max_i64(found->offset, 0));
    return offset->acknowledged > offset->expired || offset->least > 0;
}

static int64_t read_back_topic(struct cluster *run, struct sim_client *sim, enum cluster_protocol protocol, int life)
{
    const char *group_id = protocol == CLUSTER_CLASSIC ? CLUSTER_CLASSIC_ID : CLUSTER_GROUP_ID;
    const struct cluster_topic *topic = &run->book.topics[life];
    const int64_t until_us = run->world.now_us + CLUSTER_MEND_US;
    const size_t count = (size_t)topic->partition_count;
    struct stele_partition_choice partitions[CLUSTER_PARTITIONS_MAX];
    struct stele_committed_offsets *found = NULL;
    struct stele_result result;
    int64_t kept = 0;
    for (int32_t p = 0; p < topic->partition_count; p++)
        partitions[p] = (struct stele_partition_choice){topic->name, p};
    while ((result = stele_group_offsets(sim->client, group_id, partitions, count, &found)).code != 0) {
        if (run->world.now_us > until_us)
            sim_world_fail(&run->world, "ST11: the offsets of %s cannot be read: %s", group_id, result.text);
        sim_client_pause(sim, RETRY_US);
    }
    if (found->offset_count != count)
        sim_world_fail(&run->world, "ST11: the offsets of %s omit a partition of %s", group_id, topic->name);
    for (size_t i = 0; i < count; i++)
        kept += check_read_back(run, protocol, life, found->offsets[i]);
    stele_committed_offsets_free(found);
    return kept;
}

int64_t cluster_groups_read_back(struct cluster *run, struct sim_client *sim)
{
    int64_t kept = 0;
    for (int life = 0; life < run->book.life_count; life++) {
        if (run->book.topics[life].is_seen && !run->book.topics[life].is_gone)
            kept += read_back_topic(run, sim, CLUSTER_NATIVE, life) + read_back_topic(run, sim, CLUSTER_CLASSIC, life);
    }
    return kept;
}
