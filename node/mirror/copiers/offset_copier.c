/* A round reads the source's metadata, the leaders' progress and the local high watermarks, and then copies batches of
 * groups one after another. */
#include "node/mirror/copiers/offset_copier.h"

#include "base/guard.h"
#include "node/controller/topic_ops.h"
#include "node/coordinator/lag.h"
#include "node/mirror/copiers/mirror_commit.h"
#include "node/mirror/inventory/bound_topics.h"
#include "node/mirror/inventory/group_reader.h"

#include <string.h>

enum {
    RETRY_MS = 100,
    MEASURE_RETRIES_MAX = 5,
    RETRIES_MAX = 30,  /* of one round */
    RESEND_MS = 60000, /* unchanged offsets, in case they were deleted here or would expire */
    IN_USE_RESEND_MS = 10000,
    REMEMBERED_MAX = 200000, /* groups; the offsets of further ones are sent in every round */
};

/* What was last committed for a group. */
struct stele_copied_group {
    UT_hash_handle hh;
    uint64_t digest;
    int64_t resend_ms;
    int64_t round_number; /* that last saw it */
    bool is_skipped;
    char group_id[];
};

struct group_copy {
    struct stele_mirror_commit commit;
    struct round *round;
    uint64_t digest;
};

struct round {
    struct stele_task_part part;
    struct stele_mirror_task *task;
    struct stele_offset_copier *copier, own_copier;
    struct stele_offset_copy copy;
    struct stele_offset_copy_result result;
    struct stele_arena batch_arena;
    int retries;

    struct stele_bound_topics topics;
    union kafka_response described;
    struct stele_mirror_progress *progress;
    struct stele_routed_calls commits;
    struct stele_lag_query query; /* an entry for each local partition */
    struct stele_group_reader reader;
    struct stele_topic_make make;
    struct group_copy *copies; /* of the batch, that are not settled */
    size_t copy_count;
    struct stele_commit_partition *limits; /* for `copy.truncated`; NULL: the round copies */
    const char **active_groups, **moved_groups;
};

static struct round *round_of(const struct stele_mirror_task *task)
{
    return STELE_CONTAINER_OF(task->part, struct round, part);
}

static struct stele_mem *mem_of(const struct round *round)
{
    return round->task->shard->env->mem;
}

static int64_t now_ms(const struct round *round)
{
    return stele_env_mono_ms(round->task->shard->env);
}

static void note_error(struct round *round, const struct stele_error *error)
{
    if (round->result.error.err == STELE_OK)
        round->result.error = *error;
}

static void note_no_memory(struct round *round)
{
    note_error(round, &(struct stele_error){.err = STELE_NO_MEMORY, .text = "out of memory"});
}

static void deinit_round(struct stele_task_part *part)
{
    struct round *round = STELE_CONTAINER_OF(part, struct round, part);
    stele_active_drop(&round->make.own_turn);
    stele_mirror_progress_free(round->progress);
    stele_lag_cancel(&round->query);
    stele_routed_calls_cancel(&round->commits);
    stele_group_reader_deinit(&round->reader);
    stele_bound_topics_deinit(&round->topics);
    stele_offset_copier_deinit(&round->own_copier, mem_of(round));
    stele_arena_deinit(&round->batch_arena);
    stele_mem_free(mem_of(round), round->active_groups);
    stele_mem_free(mem_of(round), round->moved_groups);
}

static void stop_round(struct stele_task_part *part)
{
    stele_routed_calls_expire(&STELE_CONTAINER_OF(part, struct round, part)->commits);
}

static void finish(struct stele_mirror_task *task)
{
    struct round *round = round_of(task);
    round->result.active_groups = round->active_groups;
    round->result.moved_groups = round->moved_groups;
    round->copy.done(task, &round->result);
}

/* What is remembered. */

static struct stele_copied_group *recall(const struct stele_offset_copier *copier, const char *group_id)
{
    struct stele_copied_group *group = NULL;
    HASH_FIND(hh, copier->groups, group_id, strlen(group_id), group);
    return group;
}

static void forget(struct stele_offset_copier *copier, struct stele_mem *uthash_mem, struct stele_copied_group *group)
{
    HASH_DELETE(hh, copier->groups, group);
    stele_mem_free(uthash_mem, group);
}

static void forget_before(struct stele_offset_copier *copier, struct stele_mem *mem, int64_t round_number)
{
    for (struct stele_copied_group *group = copier->groups, *next = NULL; group != NULL; group = next) {
        next = group->hh.next;
        if (group->round_number < round_number)
            forget(copier, mem, group);
    }
}

void stele_offset_copier_deinit(struct stele_offset_copier *copier, struct stele_mem *mem)
{
    forget_before(copier, mem, INT64_MAX);
}

/* NULL: no memory. */
static struct stele_copied_group *add_group(struct round *round, const char *group_id)
{
    struct stele_offset_copier *copier = round->copier;
    struct stele_mem *uthash_mem = mem_of(round);
    const size_t bytes = strlen(group_id);
    struct stele_copied_group *group = stele_mem_alloc(uthash_mem, STELE_MEM_MIRRORS, sizeof(*group) + bytes + 1);
    if (group == NULL)
        return NULL;
    memcpy(group->group_id, group_id, bytes);
    HASH_ADD_KEYPTR(hh, copier->groups, group->group_id, bytes, group);
    if (group->hh.tbl != NULL)
        return group;
    stele_mem_free(uthash_mem, group);
    return NULL;
}

static void remember(struct round *round, const struct group_copy *copy)
{
    struct stele_offset_copier *copier = round->copier;
    struct stele_env *env = round->task->shard->env;
    const int64_t wait_ms = copy->commit.outcome == STELE_COMMIT_IN_USE ? IN_USE_RESEND_MS : RESEND_MS;
    if (round->copy.topic_count > 0 || round->limits != NULL)
        return;
    struct stele_copied_group *group = recall(copier, copy->commit.group_id);
    if (group == NULL && HASH_COUNT(copier->groups) < REMEMBERED_MAX)
        group = add_group(round, copy->commit.group_id);
    if (group == NULL)
        return;
    group->digest = copy->digest;
    group->resend_ms = now_ms(round) + wait_ms / 2 + (int64_t)(env->ops->random(env) % (uint64_t)(wait_ms / 2));
    group->round_number = copier->round_number;
    group->is_skipped = copy->commit.outcome != STELE_COMMIT_COPIED;
}

static void inherit_groups(struct round *round, const struct stele_offset_copier *earlier)
{
    for (const struct stele_copied_group *group = earlier->groups; group != NULL; group = group->hh.next) {
        if (recall(round->copier, group->group_id) == NULL && add_group(round, group->group_id) == NULL)
            note_no_memory(round);
    }
}

/* The groups that an earlier round has seen, and this one has not. */
static size_t list_missed(struct stele_group_reader *reader, const char *const **out_group_ids)
{
    struct round *round = STELE_CONTAINER_OF(reader, struct round, reader);
    const struct stele_offset_copier *copier = round->copier;
    const char **group_ids = stele_arena_array(&round->task->arena, HASH_COUNT(copier->groups), sizeof(*group_ids));
    size_t count = 0;
    for (const struct stele_copied_group *group = copier->groups; group != NULL; group = group->hh.next) {
        if (group->round_number == copier->round_number)
            continue;
        const char *group_id = stele_arena_string(&round->task->arena, group->group_id, strlen(group->group_id));
        if (group_ids == NULL || group_id == NULL) {
            note_no_memory(round);
            break;
        }
        group_ids[count++] = group_id;
    }
    *out_group_ids = group_ids;
    return count;
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 29;
}

static uint64_t digest_of(const struct stele_bound_topic *topic, const struct stele_commit_partition *partition)
{
    uint64_t id[2];
    memcpy(id, partition->topic_id.bytes, sizeof(id));
    uint64_t hash = mix(mix(mix(0, id[0]), id[1]), (uint64_t)topic->local->binding->adoption_offset);
    hash = mix(mix(hash, (uint64_t)partition->partition), (uint64_t)partition->offset);
    for (const char *at = partition->metadata; *at != 0; at++)
        hash = mix(hash, (uint8_t)*at);
    return mix(hash, 0);
}

/* Copying a batch. */

static void count_group(struct round *round, bool is_skipped)
{
    round->result.groups_skipped += is_skipped;
    round->result.groups_copied += !is_skipped;
}

static void note_group(struct round *round, const char ***inout_groups, size_t *inout_count, const char *group_id)
{
    const size_t count = *inout_count;
    const char **groups = *inout_groups;
    if ((count & (count - 1)) == 0)
        groups = stele_mem_resize(mem_of(round), STELE_MEM_MIRRORS, groups, (2 * count + 1) * sizeof(*groups));
    const char *name = stele_arena_string(&round->task->arena, group_id, strnlen(group_id, STELE_GROUP_ID_BYTES_MAX));
    if (groups != NULL)
        *inout_groups = groups;
    if (groups == NULL || name == NULL)
        note_no_memory(round);
    else
        groups[(*inout_count)++] = name;
}

/* NULL: the leader has not heard from the source, or has not reported. */
static const struct stele_mirror_partition *compared(const struct round *round,
                                                     const struct stele_metadata_topic *topic, int32_t number)
{
    const struct stele_mirror_partition *partition = stele_mirror_progress_find(round->progress, topic->name, number);
    return partition != NULL && partition->leader_epoch >= topic->partitions[number].leader_epoch &&
                   partition->contact_age_ms >= 0
               ? partition
               : NULL;
}

/* False: this offset is not copied. */
static bool translate(struct round *round, const char *group_id, const struct stele_bound_topic *topic,
                      const struct kafka_offset_fetch_response_groups_topics_partitions *in,
                      struct stele_commit_partition *out)
{
    const struct stele_metadata_topic *local = &topic->local->topic;
    const int32_t number = in->partition_index;
    struct stele_error error;
    char shown[100];
    if (number < 0 || (size_t)number >= local->partition_count ||
        topic->local->mirror_states[number] != STELE_MIRROR_COPYING)
        return false;
    /* The offsets of another topic with the same name mean nothing in the copy. A promotion has found the right topic
     * just before, so its broker may be stale, and the offsets must not be left out silently. */
    if (stele_bound_topic_check(topic, round->task->source, NULL) == STELE_INCONSISTENT_TOPIC_ID) {
        (void)stele_error_set(&error, STELE_INCONSISTENT_TOPIC_ID,
                              "a broker of the source has another topic named %s; repeat the command", local->name);
        if (round->copy.is_final)
            note_error(round, &error);
        return false;
    }
    if (in->error_code == STELE_UNSTABLE_OFFSET_COMMIT) {
        (void)stele_error_set(&error, STELE_UNSTABLE_OFFSET_COMMIT,
                              "group %s has an offset for %s-%d in an open transaction at the source; repeat the "
                              "command when that has ended",
                              stele_source_printable(group_id, shown, sizeof(shown)), local->name, (int)number);
        note_error(round, &error);
    }
    if (in->error_code != 0 || in->committed_offset < 0)
        return false;
    const int64_t high_watermark = round->query.offsets[topic->first + (size_t)number].high_watermark;
    if (high_watermark < 0) {
        (void)stele_error_set(&error, STELE_LEADER_NOT_AVAILABLE,
                              "cannot copy the group offsets of %s-%d: it has no leader that responds", local->name,
                              (int)number);
        note_error(round, &error);
        return false;
    }
    /* In a log that differs from the source's, the same offset stands for another record. */
    const struct stele_mirror_partition *progress = compared(round, local, number);
    if (progress == NULL || progress->stop == STELE_MIRROR_DIVERGED) {
        (void)stele_error_set(&error, STELE_LEADER_NOT_AVAILABLE,
                              "%s-%d is not known to agree with the source; repeat the command", local->name,
                              (int)number);
        if (round->copy.is_final)
            note_error(round, &error);
        return false;
    }
    const bool is_clamped = in->committed_offset > high_watermark && STELE_GUARD(314);
    round->result.offsets_clamped += is_clamped;
    /* No leader epoch: the source's may be above the local one, or belong to a record after a clamped offset. A Java
     * consumer would then wait for that epoch, or report a truncation. */
    *out = (struct stele_commit_partition){.topic = local->name,
                                           .topic_id = local->topic_id,
                                           .partition = number,
                                           .offset = is_clamped ? high_watermark : in->committed_offset,
                                           .leader_epoch = -1,
                                           .metadata = in->metadata != NULL ? in->metadata : ""};
    return true;
}

static void committed(struct stele_mirror_commit *commit)
{
    stele_mirror_task_release(STELE_CONTAINER_OF(commit, struct group_copy, commit)->round->task);
}

/* Of a group with offsets to copy. False: this cluster can store its id. */
static bool refuses_offsets(struct round *round, const struct kafka_offset_fetch_response_groups *group)
{
    struct stele_refused_groups *refused = &round->result.refused;
    struct stele_error error;
    if (stele_group_id_check(group->group_id, &error) == STELE_OK)
        return false;
    stele_refused_groups_add(refused, group->group_id);
    stele_refused_group_explain(refused->patterns[0], &error);
    if (round->copy.is_final && STELE_GUARD(421))
        note_error(round, &error);
    return true;
}

static void take_group(struct round *round, const struct stele_source_group *group)
{
    const struct kafka_offset_fetch_response_groups *in = group->offsets;
    size_t count = 0;
    uint64_t digest = 0;
    for (size_t i = 0; i < in->topics_count; i++)
        count += in->topics[i].partitions_count;
    struct stele_commit_partition *partitions = stele_arena_array(&round->batch_arena, count, sizeof(*partitions));
    if (partitions == NULL) {
        note_no_memory(round);
        return;
    }
    count = 0;
    for (size_t i = 0; i < in->topics_count; i++) {
        const struct stele_bound_topic *topic = stele_bound_topics_find(&round->topics, in->topics[i].name);
        for (size_t k = 0; topic != NULL && k < in->topics[i].partitions_count; k++) {
            if (translate(round, in->group_id, topic, &in->topics[i].partitions[k], &partitions[count]))
                digest += digest_of(topic, &partitions[count++]);
        }
    }
    if (count > 0 && refuses_offsets(round, in))
        return;
    if (count > 0 && group->has_members)
        note_group(round, &round->active_groups, &round->result.active_group_count, in->group_id);
    struct stele_copied_group *known = recall(round->copier, in->group_id);
    if (known != NULL && count == 0)
        forget(round->copier, mem_of(round), known);
    else if (known != NULL && known->digest == digest && now_ms(round) < known->resend_ms && !round->copy.is_final) {
        known->round_number = round->copier->round_number;
        count_group(round, known->is_skipped);
        return;
    }
    if (count == 0)
        return;
    if (known != NULL) { /* its name outlasts a commit that fails or is cancelled */
        known->round_number = round->copier->round_number;
        known->resend_ms = 0;
    }
    round->copies[round->copy_count++] = (struct group_copy){.commit = {.home = round->task->shard,
                                                                        .calls = &round->commits,
                                                                        .group_id = in->group_id,
                                                                        .partitions = partitions,
                                                                        .partition_count = count,
                                                                        .done = committed},
                                                             .round = round,
                                                             .digest = digest};
}

static stele_mirror_step send_copies, settle_copies, collect, read_groups;

static void offsets_topic_made(struct stele_topic_make *make)
{
    stele_mirror_task_release(STELE_CONTAINER_OF(make, struct round, make)->task);
}

static void check_offsets_topic(struct stele_mirror_task *task)
{
    struct round *round = round_of(task);
    const struct stele_topic_make *make = &round->make;
    if (make->error.err == STELE_OK || make->error.err == STELE_TOPIC_ALREADY_EXISTS) {
        send_copies(task);
        return;
    }
    if (round->result.error.err == STELE_OK)
        (void)stele_error_set(&round->result.error, make->error.err, "cannot create %s: %.400s", make->name,
                              make->error.text);
    finish(task);
}

static void send_copies(struct stele_mirror_task *task)
{
    struct round *round = round_of(task);
    const struct stele_metadata_topic *topic = NULL;
    struct stele_error error;
    if (round->make.name == NULL && stele_offsets_topic(round->task->shard, &topic, &error) == STELE_NOT_COORDINATOR) {
        round->make = (struct stele_topic_make){.active = task->active,
                                                .name = STELE_OFFSETS_TOPIC_NAME,
                                                .is_internal = true,
                                                .partition_count = -1,
                                                .replication_factor = -1,
                                                .done = offsets_topic_made};
        stele_mirror_task_hold(task, 1, check_offsets_topic);
        stele_topic_make(&round->make);
        return;
    }
    stele_mirror_task_hold(task, round->copy_count, settle_copies);
    for (size_t i = 0; i < round->copy_count; i++)
        stele_mirror_commit_send(&round->copies[i].commit);
}

/* Leaves out the partitions that have stopped copying since the round began. False: none is left. */
static bool keep_copying(struct round *round, struct stele_mirror_commit *commit)
{
    const struct stele_metadata_view *view = stele_shard_view(round->task->shard);
    size_t count = 0;
    for (size_t i = 0; i < commit->partition_count; i++) {
        const struct stele_commit_partition partition = commit->partitions[i];
        if (stele_metadata_view_mirror_state(view, &partition.topic_id, partition.partition) == STELE_MIRROR_COPYING)
            commit->partitions[count++] = partition;
    }
    commit->partition_count = count;
    return count > 0;
}

/* If the transaction aborts, the group has neither its offset nor the source's, and no round follows the final one. */
static void insist(struct stele_mirror_commit *commit)
{
    char shown[100];
    commit->outcome = STELE_COMMIT_RETRY;
    (void)stele_error_set(&commit->error, STELE_UNSTABLE_OFFSET_COMMIT,
                          "group %s has offsets in an open transaction of this cluster; repeat the command when that "
                          "has ended",
                          stele_source_printable(commit->group_id, shown, sizeof(shown)));
}

static void settle_copies(struct stele_mirror_task *task)
{
    struct round *round = round_of(task);
    size_t left = 0;
    for (size_t i = 0; i < round->copy_count; i++) {
        struct group_copy *copy = &round->copies[i];
        if (copy->commit.outcome == STELE_COMMIT_IN_USE && round->copy.is_final)
            insist(&copy->commit);
        const enum stele_commit_outcome outcome = copy->commit.outcome;
        if (outcome == STELE_COMMIT_RETRY && round->limits == NULL && !keep_copying(round, &copy->commit))
            continue;
        if (outcome == STELE_COMMIT_RETRY && round->retries < RETRIES_MAX) {
            round->copies[left++] = *copy;
        } else if (outcome == STELE_COMMIT_RETRY || outcome == STELE_COMMIT_FAILED) {
            note_error(round, &copy->commit.error);
        } else {
            count_group(round, outcome != STELE_COMMIT_COPIED);
            remember(round, copy);
            if (outcome == STELE_COMMIT_MOVED && round->copy.is_final)
                note_group(round, &round->moved_groups, &round->result.moved_group_count, copy->commit.group_id);
        }
    }
    round->copy_count = left;
    round->retries += left > 0;
    if (left > 0)
        stele_mirror_task_sleep(task, RETRY_MS, send_copies);
    else if (round->limits != NULL)
        finish(task);
    else
        stele_group_reader_next(&round->reader);
}

static void take_batch(struct stele_group_reader *reader, const struct stele_source_group *groups, size_t count)
{
    struct round *round = STELE_CONTAINER_OF(reader, struct round, reader);
    stele_arena_reset(&round->batch_arena);
    round->copy_count = 0;
    round->copies = stele_arena_array(&round->batch_arena, count, sizeof(*round->copies));
    if (round->copies == NULL)
        note_no_memory(round);
    for (size_t i = 0; i < count && round->copies != NULL; i++)
        take_group(round, &groups[i]);
    if (round->copy_count > 0)
        send_copies(round->task);
    else
        stele_group_reader_next(reader);
}

static void all_read(struct stele_group_reader *reader)
{
    struct round *round = STELE_CONTAINER_OF(reader, struct round, reader);
    if (reader->error.err != STELE_OK) {
        note_error(round, &reader->error);
    } else {
        forget_before(round->copier, mem_of(round), round->copier->round_number);
        if (stele_mirror_selection_unmatched(&reader->selection, &round->task->arena, &round->result.unmatched) !=
            STELE_OK)
            note_no_memory(round);
    }
    stele_mirror_task_wake(round->task, finish);
}

/* Lowering the offsets before a truncation. */

static void take_limits(struct round *round, const struct stele_offset_copy *copy)
{
    round->limits = stele_arena_array(&round->task->arena, copy->truncated_count, sizeof(*round->limits));
    if (round->limits == NULL)
        note_no_memory(round);
    for (size_t i = 0; i < copy->truncated_count && round->result.error.err == STELE_OK; i++) {
        const struct stele_mirror_partition *partition = &copy->truncated[i];
        const struct stele_bound_topic *topic = stele_bound_topics_find(&round->topics, partition->topic);
        if (topic == NULL) {
            note_error(round, &(struct stele_error){.err = STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                                    .text = "a topic has been deleted meanwhile"});
            return;
        }
        round->limits[i] = (struct stele_commit_partition){.topic = topic->local->topic.name,
                                                           .topic_id = topic->local->topic.topic_id,
                                                           .partition = partition->partition,
                                                           .offset = partition->diverged_offset,
                                                           .leader_epoch = -1,
                                                           .metadata = ""};
    }
}

/* A commit finds its coordinator by a group id. These ids have consecutive hashes, so they soon reach every one. */
static const char *numbered_group_id(struct round *round, int number)
{
    enum { HASH_BASE = 31 };
    char id[] = "mirror-AAAA";
    for (size_t at = sizeof(id) - 2; number > 0 && id[at] == 'A'; at--, number /= HASH_BASE)
        id[at] = (char)('A' + number % HASH_BASE);
    return stele_arena_string(&round->task->arena, id, sizeof(id) - 1);
}

static void lower(struct stele_mirror_task *task)
{
    struct round *round = round_of(task);
    const struct stele_metadata_topic *topic = NULL;
    struct stele_error error;
    if (round->result.error.err != STELE_OK || stele_offsets_topic(round->task->shard, &topic, &error) != STELE_OK) {
        finish(task); /* without that topic there are no groups */
        return;
    }
    round->copies = stele_arena_array(&round->task->arena, topic->partition_count, sizeof(*round->copies));
    for (size_t number = 0, found = 0; found < topic->partition_count; number++) {
        const char *group_id = numbered_group_id(round, (int)number);
        if (round->copies == NULL || group_id == NULL) {
            note_no_memory(round);
            finish(task);
            return;
        }
        struct group_copy *copy = &round->copies[stele_group_partition(group_id, (int32_t)topic->partition_count)];
        found += copy->round == NULL;
        *copy = (struct group_copy){.commit = {.home = round->task->shard,
                                               .calls = &round->commits,
                                               .group_id = group_id,
                                               .partitions = round->limits,
                                               .partition_count = round->copy.truncated_count,
                                               .lowers = true,
                                               .done = committed},
                                    .round = round};
    }
    round->copy_count = topic->partition_count;
    send_copies(task);
}

/* The steps before the batches. */

static void measured(struct stele_lag_query *query)
{
    stele_mirror_task_wake(STELE_CONTAINER_OF(query, struct round, query)->task, read_groups);
}

static void measure(struct stele_mirror_task *task)
{
    struct round *round = round_of(task);
    struct stele_group_offset *offsets = stele_mirror_task_array(task, round->topics.partition_count, sizeof(*offsets));
    if (!stele_mirror_task_continues(task))
        return;
    for (size_t i = 0; i < round->topics.count; i++) {
        const struct stele_bound_topic *topic = &round->topics.items[i];
        for (size_t k = 0; k < topic->local->topic.partition_count; k++)
            offsets[topic->first + k] = (struct stele_group_offset){.topic = topic->local->topic.name,
                                                                    .topic_id = topic->local->topic.topic_id,
                                                                    .partition = (int32_t)k,
                                                                    .offset = -1,
                                                                    .high_watermark = -1};
    }
    round->query = (struct stele_lag_query){
        .arena = &round->task->arena, .offsets = offsets, .count = round->topics.partition_count, .done = measured};
    stele_lag_measure(task->shard, &round->query);
}

static void collect(struct stele_mirror_task *task)
{
    stele_mirror_task_collect_into(task, &round_of(task)->progress, measure);
}

static bool lacks_high_watermark(const struct round *round)
{
    for (size_t i = 0; i < round->query.count; i++) {
        if (round->query.offsets[i].high_watermark < 0)
            return true;
    }
    return false;
}

static bool awaits_source(const struct round *round)
{
    for (size_t i = 0; i < round->query.count; i++) {
        const struct stele_group_offset *at = &round->query.offsets[i];
        const struct stele_mirror_partition *progress =
            stele_mirror_progress_find(round->progress, at->topic, at->partition);
        if (progress != NULL && progress->state == STELE_MIRROR_COPYING && progress->stop == STELE_MIRROR_RUNNING &&
            progress->contact_age_ms < 0)
            return true;
    }
    return false;
}

/* A partition that the same poll has created needs a moment to open, and to reach the source. */
static void read_groups(struct stele_mirror_task *task)
{
    struct round *round = round_of(task);
    if (round->retries < MEASURE_RETRIES_MAX && (lacks_high_watermark(round) || awaits_source(round))) {
        round->retries++;
        stele_mirror_task_sleep(task, RETRY_MS, collect);
    } else {
        stele_group_reader_begin(&round->reader);
    }
}

static void described(struct stele_mirror_task *task)
{
    struct round *round = round_of(task);
    const struct kafka_metadata_response *metadata = &round->described.metadata;
    struct stele_error denial;
    if (round->result.error.err != STELE_OK) {
        finish(task);
        return;
    }
    stele_bound_topics_match(&round->topics, metadata);
    for (size_t i = 0; i < round->topics.count; i++) { /* OffsetFetch would silently leave such a topic out */
        if (stele_bound_topic_check(&round->topics.items[i], round->task->source, &denial) ==
            STELE_TOPIC_AUTHORIZATION_FAILED)
            note_error(round, &denial);
    }
    round->reader = (struct stele_group_reader){.mem = mem_of(round),
                                                .source = round->task->source,
                                                .pattern = round->copy.groups,
                                                .excluded = task->definition.excluded_groups,
                                                .brokers = metadata->brokers,
                                                .broker_count = metadata->brokers_count,
                                                .checks_leaders = round->copy.is_final,
                                                .requires_stable = round->copy.is_final,
                                                .missed = list_missed,
                                                .batch = take_batch,
                                                .done = all_read};
    collect(task);
}

static bool has_copying_partition(const struct stele_bound_topics *topics)
{
    for (size_t i = 0; i < topics->count; i++) {
        const struct stele_view_topic *local = topics->items[i].local;
        if (memchr(local->mirror_states, STELE_MIRROR_COPYING, local->topic.partition_count) != NULL)
            return true;
    }
    return false;
}

void stele_offsets_copy(struct stele_mirror_task *task, const struct stele_offset_copy *copy)
{
    struct round *round = stele_mirror_task_array(task, 1, sizeof(*round));
    if (!stele_mirror_task_continues(task))
        return;
    round->part = (struct stele_task_part){.stop = stop_round, .deinit = deinit_round};
    round->task = task;
    round->copy = *copy;
    round->copier = copy->copier != NULL ? copy->copier : &round->own_copier;
    round->copier->round_number++;
    stele_arena_init(&round->batch_arena, mem_of(round), STELE_MEM_MIRRORS, 0);
    stele_mirror_task_set_part(task, &round->part);
    struct stele_error *error = &round->result.error;
    error->err = stele_bound_topics_of(&round->topics, task, &task->arena, copy->topics, copy->topic_count, error);
    if (copy->earlier != NULL)
        inherit_groups(round, copy->earlier);
    if (copy->truncated_count > 0) {
        take_limits(round, copy);
        lower(task);
    } else if (error->err != STELE_OK || copy->groups[0] == 0 || !has_copying_partition(&round->topics)) {
        finish(task);
    } else {
        stele_bound_topics_describe(&round->topics, task, &task->arena, &round->described, error, described);
    }
}
