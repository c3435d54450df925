/* Committed offsets: storing, committing, deleting and expiring them. */
#include "base/guard.h"
#include "coordinator/mirror_commits.h"
#include "coordinator/offsets/pending.h"
#include "coordinator/state/admission.h"

#include <inttypes.h>

/** At least what a commit's record takes in a batch, besides its strings. */
enum { RECORD_OVERHEAD_BYTES = 96, COMMIT_BYTES_MAX = 30 << 20, LOWERING_BYTES_MAX = 1 << 20 };

#undef uthash_malloc
#define uthash_malloc(bytes) stele_mem_raw(groups->mem, STELE_MEM_OFFSETS, (bytes))

/** What an offset is charged besides its metadata. `other_count`: the other offsets of its group. */
static int64_t entry_bytes(size_t other_count)
{
    return (int64_t)sizeof(struct coord_offset) + (other_count == 0 ? COORD_TABLE_BYTES : 0);
}

static int64_t metadata_bytes(const char *metadata)
{
    return (int64_t)strlen(coord_text(metadata));
}

static struct coord_offset *find_offset(const struct coord_group *group, const struct coord_topic *topic,
                                        int32_t partition)
{
    if (group == NULL || topic == NULL)
        return NULL;
    struct coord_offset_key key;
    memset(&key, 0, sizeof key); /* it is hashed as bytes */
    key.topic_serial = topic->serial;
    key.partition = partition;
    struct coord_offset *offset;
    HASH_FIND(hh, group->offsets, &key, sizeof key, offset);
    return offset;
}

struct coord_offset *stele_coord_offset_find(const struct stele_groups *groups, const struct coord_group *group,
                                             const char *topic, int32_t partition)
{
    return find_offset(group, stele_coord_topic_find(groups, coord_text(topic)), partition);
}

static struct coord_offset *add_offset(struct stele_groups *groups, struct coord_group *group, const char *name,
                                       int32_t partition)
{
    struct coord_topic *topic = stele_coord_topic_acquire(groups, name);
    if (topic == NULL)
        return NULL;
    struct coord_offset *offset = stele_mem_alloc(groups->mem, STELE_MEM_OFFSETS, sizeof *offset);
    if (offset != NULL) {
        offset->topic = topic;
        offset->key = (struct coord_offset_key){topic->serial, partition};
        HASH_ADD(hh, group->offsets, key, sizeof offset->key, offset);
        if (offset->hh.tbl != NULL) {
            groups->offset_count++;
            group->only_pending_count -= stele_coord_unstable_find(group, topic, partition) != NULL;
            stele_coord_charge_offsets(groups, group, entry_bytes(HASH_COUNT(group->offsets) - 1));
            return offset;
        }
    }
    groups->failure = STELE_NO_MEMORY;
    stele_mem_free(groups->mem, offset);
    stele_coord_topic_release(groups, topic);
    return NULL;
}

static void set_metadata(struct stele_groups *groups, struct coord_group *group, struct coord_offset *offset,
                         const char *metadata)
{
    if (strcmp(coord_text(offset->metadata), metadata) == 0)
        return;
    int64_t old_bytes = metadata_bytes(offset->metadata);
    stele_mem_free(groups->mem, offset->metadata);
    offset->metadata = metadata[0] != 0 ? stele_mem_string(groups->mem, STELE_MEM_OFFSETS, metadata) : NULL;
    if (metadata[0] != 0 && offset->metadata == NULL)
        groups->failure = STELE_NO_MEMORY;
    stele_coord_charge_offsets(groups, group, metadata_bytes(offset->metadata) - old_bytes);
}

/** Returns the size that it has now. */
static uint32_t set_share(struct stele_groups *groups, struct coord_group *group, struct coord_offset *offset,
                          const struct stele_offset_value *value)
{
    uint8_t *share = value->share_bytes > 0 ? stele_mem_raw(groups->mem, STELE_MEM_OFFSETS, value->share_bytes) : NULL;
    const uint32_t bytes = share != NULL ? value->share_bytes : 0;
    if (share != NULL)
        memcpy(share, value->share, bytes);
    else if (value->share_bytes > 0)
        groups->failure = STELE_NO_MEMORY;
    stele_mem_free(groups->mem, offset->share);
    offset->share = share;
    stele_coord_charge_offsets(groups, group, (int64_t)bytes - offset->value.share_bytes);
    return bytes;
}

void stele_coord_offset_put(struct stele_groups *groups, struct coord_group *group, const char *topic,
                            int32_t partition, const struct stele_offset_value *value)
{
    struct coord_offset *offset = stele_coord_offset_find(groups, group, topic, partition);
    if (offset == NULL)
        offset = add_offset(groups, group, topic, partition);
    if (offset == NULL)
        return;
    set_metadata(groups, group, offset, value->metadata);
    const uint32_t share_bytes = set_share(groups, group, offset, value);
    offset->value = *value;
    offset->value.share = offset->share;
    offset->value.share_bytes = share_bytes;
    offset->value.metadata = coord_text(offset->metadata);
}

void stele_coord_offsets_free(struct stele_groups *groups, struct coord_group *group, const struct coord_topic *topic,
                              int32_t partition)
{
    struct coord_offset *offset = find_offset(group, topic, partition);
    stele_coord_unstable_free(groups, stele_coord_unstable_find(group, topic, partition));
    if (offset == NULL)
        return;
    HASH_DELETE(hh, group->offsets, offset);
    groups->offset_count--;
    stele_coord_charge_offsets(groups, group,
                               -entry_bytes(HASH_COUNT(group->offsets)) - metadata_bytes(offset->metadata) -
                                   offset->value.share_bytes);
    stele_coord_topic_release(groups, offset->topic);
    stele_mem_free(groups->mem, offset->metadata);
    stele_mem_free(groups->mem, offset->share);
    stele_mem_free(groups->mem, offset);
}

void stele_coord_offsets_delete(struct stele_groups *groups, struct coord_group *group, const struct coord_topic *topic,
                                int32_t partition)
{
    stele_coord_emit(
        groups, group,
        &(struct stele_group_record){
            .type = STELE_GROUP_RECORD_OFFSET, .topic = topic->name, .partition = partition, .is_tombstone = true});
    group->needs_tombstone = true;
    stele_coord_offsets_free(groups, group, topic, partition);
}

bool stele_coord_value_is_orphan(const struct stele_groups *groups, const struct coord_topic *topic,
                                 const struct stele_offset_value *value)
{
    if (groups->topics_version < value->topics_version && STELE_GUARD(59))
        return false; /* this node may not have learned of the topic yet */
    return !topic->exists || (!stele_uuid_is_zero(&value->topic_id) && !stele_uuid_equal(&value->topic_id, &topic->id));
}

bool stele_coord_offset_is_orphan(const struct stele_groups *groups, const struct coord_offset *offset)
{
    return stele_coord_value_is_orphan(groups, offset->topic, &offset->value);
}

struct stele_group_offset stele_coord_offset_entry(const struct coord_offset *offset)
{
    const struct stele_offset_value *value = &offset->value;
    return (struct stele_group_offset){
        .topic = offset->topic->name,
        .topic_id = stele_uuid_is_zero(&value->topic_id) ? offset->topic->id : value->topic_id,
        .partition = (int32_t)offset->key.partition,
        .offset = value->offset,
        .leader_epoch = value->leader_epoch,
        .metadata = value->metadata,
        .commit_time_ms = value->commit_time_ms,
        .high_watermark = -1,
        .lag_records = -1,
        .lag_ms = -1,
    };
}

static enum stele_err check_partition_count(size_t count, enum stele_err err, struct stele_error *error)
{
    if (count <= STELE_GROUP_OFFSETS_MAX)
        return STELE_OK;
    return stele_error_set(error, err, "the request has %zu partitions and the limit is %d; split it", count,
                           STELE_GROUP_OFFSETS_MAX);
}

static enum stele_err check_commit_size(const struct stele_groups *groups,
                                        const struct stele_offset_commit_request *request, struct stele_error *error)
{
    if (check_partition_count(request->partition_count, STELE_INVALID_COMMIT_OFFSET_SIZE, error) != STELE_OK)
        return error->err;
    size_t bytes = request->partition_count * (RECORD_OVERHEAD_BYTES + strlen(request->group_id));
    for (size_t i = 0; i < request->partition_count; i++)
        bytes += strlen(coord_text(request->partitions[i].topic)) +
                 strnlen(coord_text(request->partitions[i].metadata), 2 * (size_t)groups->config.metadata_bytes_max);
    if (bytes <= COMMIT_BYTES_MAX)
        return STELE_OK;
    return stele_error_set(error, STELE_INVALID_COMMIT_OFFSET_SIZE,
                           "the commit takes about %zu bytes and the limit is %d; split it or use less metadata", bytes,
                           COMMIT_BYTES_MAX);
}

/** A share group's offsets are set and deleted only while it has no members. `group` may be NULL. */
static enum stele_err check_share_is_empty(const struct coord_group *group, struct stele_error *error)
{
    if (group == NULL || group->members == NULL || !STELE_GUARD(1109))
        return STELE_OK;
    return stele_error_set(error, STELE_NON_EMPTY_GROUP, "share group %s has members (%zu); stop its consumers first",
                           group->id, stele_coord_member_count(group));
}

static enum stele_err admit_commit(struct stele_groups *groups, const struct coord_group *group,
                                   const struct stele_offset_commit_request *request, struct stele_error *error)
{
    if (stele_group_id_check(request->group_id, error) != STELE_OK ||
        check_commit_size(groups, request, error) != STELE_OK)
        return error->err;
    if (stele_coord_check_share(group, request->is_share, error) != STELE_OK) {
        /* Old versions of Kafka's OffsetCommit have different errors for a share group and for a missing group. */
        if (groups->step->is_kafka && !request->is_share)
            error->err = STELE_INCONSISTENT_GROUP_PROTOCOL;
        return error->err;
    }
    if (request->is_share)
        return group == NULL ? stele_coord_check_room(groups, request->group_id, error)
                             : check_share_is_empty(group, error);
    bool is_kafka = groups->step->is_kafka, is_empty = group == NULL || stele_coord_member_count(group) == 0;
    /* Kafka ignores the member id of a commit without a generation to an empty group. */
    bool has_member = request->member_epoch >= 0 || (coord_text(request->member_id)[0] != 0 && !(is_kafka && is_empty));
    if (has_member && group == NULL && is_kafka)
        return stele_error_set(error, STELE_GROUP_ID_NOT_FOUND, "group %s does not exist", request->group_id);
    if (has_member && group != NULL)
        return group->type->admit_commit(groups, group, request, error);
    if (has_member)
        return stele_coord_admit_member(groups, group, request, error);
    if (group == NULL)
        return stele_coord_check_room(groups, request->group_id, error);
    /* Members may read other topics, or be left from before a fail-back. takes_mirrored protects what they commit. */
    if (is_empty || request->is_mirrored || !STELE_GUARD(56))
        return STELE_OK;
    return stele_error_set(error, STELE_UNKNOWN_MEMBER_ID,
                           "group %s has active members (%zu), so only they can commit its offsets; stop the consumers "
                           "first. A static member stays until its session timeout",
                           group->id, stele_coord_member_count(group));
}

/** A producer that names no member is not checked, as before KIP-447. One that does cannot take part in a rebalance or
 * send a heartbeat, so it gets only errors after which clients abort. */
static enum stele_err admit_txn_commit(struct stele_groups *groups, const struct coord_group *group,
                                       const struct stele_offset_commit_request *request, struct stele_error *error)
{
    if (stele_group_id_check(request->group_id, error) != STELE_OK ||
        check_commit_size(groups, request, error) != STELE_OK ||
        stele_coord_check_share(group, false, error) != STELE_OK)
        return error->err;
    if (group == NULL && request->member_epoch >= 0)
        return stele_error_set(error, STELE_ILLEGAL_GENERATION,
                               "group %s does not exist; abort the transaction and rejoin the group",
                               request->group_id);
    if (group == NULL)
        return stele_coord_check_room(groups, request->group_id, error);
    const bool is_anonymous = coord_text(request->member_id)[0] == 0 && request->instance_id == NULL;
    if ((request->member_epoch < 0 && (is_anonymous || stele_coord_member_count(group) == 0)) || !STELE_GUARD(243))
        return STELE_OK;
    const enum stele_err err = group->type->admit_commit(groups, group, request, error);
    if (err == STELE_REBALANCE_IN_PROGRESS) /* it has passed the other checks */
        return error->err = STELE_OK;
    if (err == STELE_STALE_MEMBER_EPOCH)
        return stele_error_set(
            error, STELE_ILLEGAL_GENERATION,
            "member %s of group %s has not owned every partition of the commit since epoch %d; abort the transaction",
            request->member_id, group->id, request->member_epoch);
    return err;
}

/** Returns NULL and sets `error` if there is no such partition. */
static const struct stele_metadata_topic *require_partition(const struct stele_groups *groups, const char *name,
                                                            int32_t partition, struct stele_error *error)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    const struct stele_metadata_topic *topic = topics->find(topics->arg, name);
    if (topic == NULL)
        stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION,
                        "topic %.249s does not exist; `stele topic list` shows the topics", name);
    else if (partition < 0 || (size_t)partition >= topic->partition_count)
        stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION, "topic %s has no partition %d; use 0 to %zu", name,
                        partition, topic->partition_count - 1);
    else
        return topic;
    return NULL;
}

/** `group` is NULL if the offset would be its first. */
static enum stele_err check_room(struct stele_groups *groups, struct coord_group *group, const char *new_id,
                                 const struct stele_group_admission *admission,
                                 const struct stele_commit_partition *commit, struct stele_error *error)
{
    const struct coord_offset *old = stele_coord_offset_find(groups, group, commit->topic, commit->partition);
    size_t count = group != NULL ? HASH_COUNT(group->offsets) : 0;
    int64_t bytes = metadata_bytes(commit->metadata);
    if (old == NULL && group != NULL && count + group->only_pending_count >= STELE_GROUP_OFFSETS_MAX &&
        stele_coord_unstable_find(group, stele_coord_topic_find(groups, commit->topic), commit->partition) == NULL)
        return stele_error_set(error, STELE_INVALID_COMMIT_OFFSET_SIZE,
                               "group %s has reached the limit of %d committed offsets; delete unused offsets or use "
                               "several groups",
                               group->id, STELE_GROUP_OFFSETS_MAX);
    if (admission != NULL)
        return stele_coord_admit_pending(groups, group, new_id, admission->producer_id, commit, error);
    if (old != NULL && bytes <= COORD_FREE_METADATA_BYTES)
        return STELE_OK;
    return stele_coord_admit_offset(groups, group, new_id,
                                    bytes + (old != NULL ? -metadata_bytes(old->metadata) : entry_bytes(count)), error);
}

enum stele_err stele_coord_check_new_offset(struct stele_groups *groups, struct coord_group *group, const char *topic,
                                            int32_t partition, struct stele_error *error)
{
    groups->has_refused_offset = false;
    return check_room(groups, group, NULL, NULL,
                      &(struct stele_commit_partition){.topic = topic, .partition = partition, .metadata = ""}, error);
}

/** Of a share group's offset: it keeps the leader epoch that fences earlier leaders (share_state.c). */
static int32_t share_epoch(const struct stele_groups *groups, const struct coord_group *group,
                           const struct stele_metadata_topic *topic, int32_t partition)
{
    const struct coord_offset *old = stele_coord_offset_find(groups, group, topic->name, partition);
    return old != NULL && stele_uuid_equal(&old->value.topic_id, &topic->topic_id) ? old->value.leader_epoch : -1;
}

int64_t stele_coord_first_partitions(const struct stele_groups *groups, const struct coord_group *group,
                                     const struct stele_metadata_topic *topic)
{
    const struct coord_topic *known = stele_coord_topic_find(groups, topic->name);
    for (size_t i = 0; known != NULL && i < topic->partition_count; i++) {
        const struct coord_offset *offset = find_offset(group, known, (int32_t)i);
        if (offset != NULL && offset->value.first_partitions > 0 &&
            stele_uuid_equal(&offset->value.topic_id, &topic->topic_id))
            return offset->value.first_partitions;
    }
    return (int64_t)topic->partition_count;
}

static bool has_started(struct stele_groups *groups, const struct coord_group *group, const struct coord_topic *topic)
{
    for (size_t i = 0; i < topic->partition_count; i++, groups->step_work++) {
        const struct coord_offset *offset = find_offset(group, topic, (int32_t)i);
        if (offset != NULL && !stele_coord_offset_is_orphan(groups, offset))
            return true;
    }
    return false;
}

/** The budget is not asked: a refusal could not be repeated later, and the group would skip records. */
static void start_from(struct stele_groups *groups, struct coord_group *group, const struct coord_topic *topic,
                       int32_t partition)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    struct stele_group_record record = {.type = STELE_GROUP_RECORD_OFFSET,
                                        .topic = topic->name,
                                        .partition = partition,
                                        .offset = {.commit_time_ms = groups->step->wall_ms,
                                                   .leader_epoch = -1,
                                                   .metadata = "",
                                                   .topic_id = topic->id,
                                                   .topics_version = groups->topics_version,
                                                   .first_partitions = stele_max_i64(partition, 1),
                                                   .is_time_untrusted = !groups->step->is_wall_trusted}};
    if (topics->mirroring != NULL)
        record.offset.mirror_period = topics->mirroring(topics->arg, &topic->id, partition).period;
    stele_coord_offset_put(groups, group, topic->name, partition, &record.offset);
    stele_coord_emit(groups, group, &record);
}

/** The first partition that the topic has got after `seen_seq`, or an earlier one if it has grown more than once. */
static int32_t first_unseen(const struct coord_topic *topic, uint64_t seen_seq)
{
    if (topic->created_seq > seen_seq)
        return 0;
    return topic->earlier_seq > seen_seq && STELE_GUARD(1412) ? topic->first_count : topic->first_added;
}

void stele_coord_start_new_partitions(struct stele_groups *groups, struct coord_group *group, uint64_t seen_seq)
{
    const uint64_t stamp = ++groups->stamp;
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next) {
        for (size_t i = 0; i < member->subscription->topic_count && !coord_has_failed(groups); i++) {
            struct coord_topic *topic = member->subscription->topics[i];
            if (!topic->exists || topic->stamp == stamp || (topic->changed_seq <= seen_seq && STELE_GUARD(1371)))
                continue;
            topic->stamp = stamp;
            if (!has_started(groups, group, topic) && HASH_COUNT(group->offsets) < STELE_GROUP_OFFSETS_MAX)
                start_from(groups, group, topic, first_unseen(topic, seen_seq));
        }
    }
}

static void store(struct stele_groups *groups, struct coord_group *group, const struct stele_group_admission *admission,
                  struct stele_group_record *record)
{
    if (admission == NULL) {
        if (group->unstable != NULL)
            stele_coord_supersede(
                stele_coord_unstable_find(group, stele_coord_topic_find(groups, record->topic), record->partition));
        stele_coord_offset_put(groups, group, record->topic, record->partition, &record->offset);
    } else {
        struct coord_producer *producer = stele_coord_producer_write(
            groups, admission->producer_id, admission->producer_epoch, admission->ticket, groups->end_offset);
        record->ticket = admission->ticket;
        if (producer != NULL)
            stele_coord_pending_put(groups, group, producer, record);
    }
    stele_coord_emit_in(groups, group, record, admission);
}

static struct stele_group_mirroring mirroring_of(const struct stele_groups *groups,
                                                 const struct stele_metadata_topic *topic, int32_t partition)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    return topics->mirroring != NULL ? topics->mirroring(topics->arg, &topic->topic_id, partition)
                                     : (struct stele_group_mirroring){.period = 0};
}

/** Whether an offset from a mirror's source is to be written. If not, `error` is set, or the group has it already. */
static bool takes_mirrored(const struct stele_groups *groups, const struct coord_group *group,
                           const struct stele_metadata_topic *topic, const struct stele_commit_partition *commit,
                           struct stele_error *error)
{
    const struct stele_group_mirroring mirroring = mirroring_of(groups, topic, commit->partition);
    const struct coord_topic *known = stele_coord_topic_find(groups, topic->name);
    const struct coord_offset *offset = find_offset(group, known, commit->partition);
    const struct stele_offset_value *old =
        offset != NULL && stele_uuid_equal(&offset->value.topic_id, &topic->topic_id) ? &offset->value : NULL;
    if (!mirroring.is_copying && STELE_GUARD(311))
        stele_error_set(error, STELE_OPERATION_NOT_ATTEMPTED, "%s-%d does not copy from a mirror's source now",
                        topic->name, commit->partition);
    else if (old != NULL && old->mirror_period == mirroring.period && STELE_GUARD(312))
        stele_error_set(error, STELE_POLICY_VIOLATION, "a client of this cluster has committed an offset for %s-%d",
                        topic->name, commit->partition);
    else if (group != NULL && stele_coord_unstable_find(group, known, commit->partition) != NULL && STELE_GUARD(313))
        stele_error_set(error, STELE_UNSTABLE_OFFSET_COMMIT, "an open transaction has an offset for %s-%d", topic->name,
                        commit->partition);
    else
        return group == NULL || old == NULL || old->offset != commit->offset ||
               (!group->is_share && old->leader_epoch != commit->leader_epoch) ||
               strcmp(old->metadata, coord_text(commit->metadata)) != 0 ||
               old->commit_time_ms <= groups->step->wall_ms - groups->config.retention_ms / 4;
    return false;
}

/** Creates the group with its first offset. */
static enum stele_err commit_partition(struct stele_groups *groups, struct coord_group **inout_group,
                                       const char *new_id, const struct stele_offset_commit_request *request,
                                       const struct stele_group_admission *admission,
                                       const struct stele_commit_partition *commit, struct stele_error *error)
{
    const char *name = coord_text(commit->topic), *metadata = coord_text(commit->metadata);
    const struct stele_metadata_topic *topic = require_partition(groups, name, commit->partition, error);
    if (topic == NULL)
        return error->err;
    if (!stele_uuid_is_zero(&commit->topic_id) && !stele_uuid_equal(&commit->topic_id, &topic->topic_id))
        return stele_error_set(error, STELE_UNKNOWN_TOPIC_ID,
                               "topic %s has another id: it was deleted and created again; refresh the metadata", name);
    if ((commit->offset < 0 && !groups->step->is_kafka) || (request->is_share && commit->offset > INT64_MAX / 2))
        return stele_error_set(error, STELE_OFFSET_OUT_OF_RANGE,
                               "cannot commit offset %" PRId64 " for %s-%d; use 0 or more", commit->offset, name,
                               commit->partition);
    int32_t bytes_max = (int32_t)stele_min_i64(groups->config.metadata_bytes_max, INT16_MAX);
    size_t bytes = strlen(metadata) - stele_metadata_nul_count(metadata); /* as the client sent it */
    if (bytes > (size_t)bytes_max)
        return stele_error_set(error, STELE_OFFSET_METADATA_TOO_LARGE,
                               "the metadata for %s-%d has %zu bytes and the limit is %d; shorten it or raise "
                               "offset.metadata.max.bytes",
                               name, commit->partition, bytes, bytes_max);
    if (request->is_mirrored && !takes_mirrored(groups, *inout_group, topic, commit, error))
        return error->err;
    if (check_room(groups, *inout_group, new_id, admission, commit, error) != STELE_OK)
        return error->err;
    if (*inout_group == NULL && (*inout_group = stele_coord_group_add(groups, request->group_id)) == NULL)
        return STELE_OK;
    if (request->is_share && !(*inout_group)->is_share) {
        (*inout_group)->is_share = true;
        stele_coord_rebalance(groups, *inout_group, "offsets set", "");
    }
    const int32_t period = request->is_mirrored ? 0 : mirroring_of(groups, topic, commit->partition).period;
    struct stele_group_record record = {
        .type = STELE_GROUP_RECORD_OFFSET,
        .topic = name,
        .partition = commit->partition,
        .offset = {.offset = commit->offset,
                   .commit_time_ms = groups->step->wall_ms,
                   .leader_epoch = request->is_share ? share_epoch(groups, *inout_group, topic, commit->partition)
                                                     : commit->leader_epoch,
                   .mirror_period = period,
                   .metadata = metadata,
                   .topic_id = topic->topic_id,
                   .topics_version = groups->topics_version,
                   .is_time_untrusted = !groups->step->is_wall_trusted}};
    if (request->is_share)
        record.offset.first_partitions = stele_coord_first_partitions(groups, *inout_group, topic);
    store(groups, *inout_group, admission, &record);
    return STELE_OK;
}

static void set_result(struct stele_groups *groups, struct stele_group_partition_result *result, const char *topic,
                       int32_t partition, struct stele_error *error)
{
    result->topic = stele_coord_response_text(groups, coord_text(topic));
    result->partition = partition;
    stele_coord_respond(groups, error, &result->err, &result->message);
    error->err = STELE_OK;
}

int64_t stele_coord_commit(struct stele_groups *groups, const struct stele_offset_commit_request *request,
                           const struct stele_group_admission *admission,
                           struct stele_offset_commit_response *out_response)
{
    struct stele_error error = {0};
    struct coord_group *group = stele_coord_group_find(groups, request->group_id);
    const char *new_id = group == NULL ? request->group_id : NULL;
    groups->has_refused_offset = false;
    if ((admission != NULL ? admit_txn_commit : admit_commit)(groups, group, request, &error) == STELE_OK) {
        struct stele_group_partition_result *results =
            stele_coord_arena_alloc(groups, groups->step->arena, request->partition_count, sizeof *results);
        for (size_t i = 0; i < request->partition_count && !coord_has_failed(groups); i++) {
            const struct stele_commit_partition *commit = &request->partitions[i];
            commit_partition(groups, &group, new_id, request, admission, commit, &error);
            if (error.err == STELE_COORDINATOR_LOAD_IN_PROGRESS) /* clients retry only a whole request */
                break;
            set_result(groups, &results[i], commit->topic, commit->partition, &error);
        }
        out_response->results = results;
        out_response->result_count = error.err == STELE_OK ? request->partition_count : 0;
    }
    stele_coord_respond(groups, &error, &out_response->err, &out_response->message);
    coord_check(groups, group);
    return STELE_GUARD(55) ? stele_coord_group_end(groups, group) : 0;
}

/** The offset to which `request` lowers `value`; -1: it stays. */
static int64_t lowered(const struct stele_offset_commit_request *request, const char *topic, int32_t partition,
                       const struct stele_offset_value *value)
{
    size_t low = 0, high = request->partition_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const struct stele_commit_partition *limit = &request->partitions[middle];
        const int order = strcmp(topic, coord_text(limit->topic));
        if (order == 0 && partition == limit->partition) {
            const bool is_same =
                stele_uuid_is_zero(&value->topic_id) || stele_uuid_equal(&value->topic_id, &limit->topic_id);
            return is_same && value->offset > limit->offset ? limit->offset : -1;
        }
        if (order < 0 || (order == 0 && partition < limit->partition))
            high = middle;
        else
            low = middle + 1;
    }
    return -1;
}

static void check_pending_below(const struct coord_group *group, const struct stele_offset_commit_request *request,
                                struct stele_error *error)
{
    for (const struct coord_unstable *unstable = group->unstable; unstable != NULL; unstable = unstable->hh.next) {
        const int32_t partition = (int32_t)unstable->key.partition;
        for (struct stele_list *at = unstable->pending.next; at != &unstable->pending; at = at->next) {
            const struct coord_pending *pending = STELE_CONTAINER_OF(at, struct coord_pending, link);
            if (!pending->is_superseded && lowered(request, unstable->topic->name, partition, &pending->value) >= 0)
                stele_error_set(error, STELE_UNSTABLE_OFFSET_COMMIT,
                                "group %.100s has an offset for %.249s-%d in an open transaction", group->id,
                                unstable->topic->name, partition);
        }
    }
}

static void lower_group(struct stele_groups *groups, struct coord_group *group,
                        const struct stele_offset_commit_request *request, struct stele_error *error)
{
    for (const struct coord_offset *offset = group->offsets; offset != NULL && !coord_has_failed(groups);
         offset = offset->hh.next) {
        struct stele_group_record record = {.type = STELE_GROUP_RECORD_OFFSET,
                                            .topic = offset->topic->name,
                                            .partition = (int32_t)offset->key.partition,
                                            .offset = offset->value};
        record.offset.offset = lowered(request, record.topic, record.partition, &offset->value);
        record.offset.leader_epoch = group->is_share ? record.offset.leader_epoch : -1;
        record.offset.share_bytes = 0;
        if (record.offset.offset < 0)
            continue;
        if (groups->step_work >= LOWERING_BYTES_MAX) {
            stele_error_set(error, STELE_COORDINATOR_LOAD_IN_PROGRESS, "more offsets remain");
            return;
        }
        store(groups, group, NULL, &record);
    }
}

/** STELE_COMMIT_LOWERS. */
static int64_t lower_offsets(struct stele_groups *groups, const struct stele_offset_commit_request *request,
                             struct stele_offset_commit_response *out_response)
{
    struct stele_error error = {0};
    for (struct coord_group *group = groups->groups; group != NULL && error.err == STELE_OK; group = group->hh.next)
        check_pending_below(group, request, &error);
    for (struct coord_group *group = groups->groups; group != NULL && error.err == STELE_OK; group = group->hh.next)
        lower_group(groups, group, request, &error);
    stele_coord_respond(groups, &error, &out_response->err, &out_response->message);
    return groups->end_offset;
}

enum stele_err stele_groups_commit(struct stele_groups *groups, struct stele_group_step *step,
                                   const struct stele_offset_commit_request *request,
                                   struct stele_offset_commit_response *out_response)
{
    *out_response = (struct stele_offset_commit_response){.message = ""};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    if (request->is_mirrored == STELE_COMMIT_LOWERS)
        return stele_coord_end(groups, lower_offsets(groups, request, out_response));
    if ((request->member_epoch < 0 || request->is_share) && !request->is_mirrored) /* it needs an empty group */
        stele_coord_expire_members(groups, request->group_id);
    if (coord_has_failed(groups))
        return stele_coord_end(groups, 0);
    return stele_coord_end(groups, stele_coord_commit(groups, request, NULL, out_response));
}

static void delete_topic(struct stele_groups *groups, struct coord_group *group, const char *name,
                         struct stele_error *error)
{
    const struct coord_topic *topic = stele_coord_topic_find(groups, name);
    const size_t count = HASH_COUNT(group->offsets);
    for (struct coord_offset *offset = group->offsets, *next; offset != NULL; offset = next) {
        next = offset->hh.next;
        if (offset->topic == topic)
            stele_coord_offsets_delete(groups, group, topic, (int32_t)offset->key.partition);
    }
    if (HASH_COUNT(group->offsets) == count && require_partition(groups, name, 0, error) != NULL)
        stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION, "share group %s has no offsets for topic %s",
                        group->id, name);
}

static void delete_partition(struct stele_groups *groups, struct coord_group *group,
                             const struct stele_group_partition *partition, struct stele_error *error)
{
    const char *name = coord_text(partition->topic);
    const struct coord_topic *topic = stele_coord_topic_find(groups, name);
    if (topic != NULL && topic->stamp == groups->stamp)
        stele_error_set(error, STELE_GROUP_SUBSCRIBED_TO_TOPIC,
                        "group %s is subscribed to topic %s; stop the consumers of that topic first", group->id, name);
    else if (group->is_share && partition->partition == -1)
        delete_topic(groups, group, name, error);
    else if (find_offset(group, topic, partition->partition) != NULL ||
             stele_coord_unstable_find(group, topic, partition->partition) != NULL)
        stele_coord_offsets_delete(groups, group, topic, partition->partition);
    else
        require_partition(groups, name, partition->partition, error);
}

static void delete_partitions(struct stele_groups *groups, struct coord_group *group,
                              const struct stele_offset_delete_request *request,
                              struct stele_offset_delete_response *response, struct stele_error *error)
{
    size_t count = request->partition_count, held = 0;
    struct stele_group_partition_result *results =
        stele_coord_arena_alloc(groups, groups->step->arena, count, sizeof *results);
    /* A classic member's subscription does not keep its topics in the table, where they are stamped. */
    struct coord_topic **topics =
        stele_coord_arena_alloc(groups, &groups->scratch, count, sizeof(struct coord_topic *));
    for (size_t i = 0; i < count && !coord_has_failed(groups); i++) {
        topics[held] = stele_coord_topic_acquire(groups, coord_text(request->partitions[i].topic));
        held += topics[held] != NULL;
    }
    if (group->type->stamp_subscribed(groups, group)) {
        for (size_t i = 0; i < count && !coord_has_failed(groups); i++) {
            const struct stele_group_partition *partition = &request->partitions[i];
            delete_partition(groups, group, partition, error);
            set_result(groups, &results[i], partition->topic, partition->partition, error);
        }
        response->results = results;
        response->result_count = count;
    } else {
        stele_error_set(error, STELE_NON_EMPTY_GROUP,
                        "group %s has members whose subscriptions are not known; stop them first", group->id);
    }
    while (held > 0)
        stele_coord_topic_release(groups, topics[--held]);
}

enum stele_err stele_groups_delete_offsets(struct stele_groups *groups, struct stele_group_step *step,
                                           const struct stele_offset_delete_request *request,
                                           struct stele_offset_delete_response *out_response)
{
    *out_response = (struct stele_offset_delete_response){.message = ""};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    stele_coord_expire_members(groups, request->group_id);
    if (coord_has_failed(groups))
        return stele_coord_end(groups, 0);
    struct stele_error error = {0};
    struct coord_group *group = stele_coord_group_require(groups, request->group_id, &error);
    if (group != NULL && check_partition_count(request->partition_count, STELE_INVALID_REQUEST, &error) == STELE_OK &&
        ((!request->is_share && !step->is_kafka) ||
         stele_coord_check_share(group, request->is_share, &error) == STELE_OK) &&
        (!group->is_share || check_share_is_empty(group, &error) == STELE_OK)) {
        delete_partitions(groups, group, request, out_response, &error);
        if (!coord_has_offsets(group) && group->records == 0) { /* no record of it is left */
            stele_coord_group_delete(groups, group);
            group = NULL;
        }
    }
    stele_coord_respond(groups, &error, &out_response->err, &out_response->message);
    coord_check(groups, group);
    return stele_coord_end(groups, stele_coord_group_end(groups, group));
}

/** A time from a clock that was not trusted may be far in the past. It counts from now instead. */
static void correct_time(int64_t *inout_time_ms, bool *inout_is_untrusted, int64_t wall_ms)
{
    if (*inout_is_untrusted)
        *inout_time_ms = wall_ms;
    *inout_is_untrusted = false;
}

void stele_coord_sweep_offsets(struct stele_groups *groups, struct coord_group *group)
{
    const struct stele_group_step *step = groups->step;
    bool is_in_use = group->type->is_in_use(group);
    bool can_expire = step->is_wall_trusted && (!is_in_use || !STELE_GUARD(58));
    stele_coord_reserve_loaded(groups, group);
    int64_t cutoff_ms = step->wall_ms - groups->config.retention_ms;
    if (can_expire)
        correct_time(&group->idle_since_ms, &group->is_time_untrusted, step->wall_ms);
    for (struct coord_offset *offset = group->offsets, *next; offset != NULL; offset = next) {
        struct stele_offset_value *value = &offset->value;
        next = offset->hh.next;
        groups->step_work += 4;
        if (can_expire)
            correct_time(&value->commit_time_ms, &value->is_time_untrusted, step->wall_ms);
        /* A share group that lost its offset would skip the records that wait for it. */
        bool has_expired = can_expire && stele_max_i64(group->idle_since_ms, value->commit_time_ms) <= cutoff_ms &&
                           (!group->is_share || !STELE_GUARD(1110));
        const int32_t partition = (int32_t)offset->key.partition;
        /* A tombstone would also drop the pending offsets. */
        if ((has_expired || stele_coord_offset_is_orphan(groups, offset)) &&
            (stele_coord_unstable_find(group, offset->topic, partition) == NULL || !STELE_GUARD(244)))
            stele_coord_offsets_delete(groups, group, offset->topic, partition);
    }
    if (is_in_use || coord_has_offsets(group))
        return;
    /* A group without offsets stays for one check interval, so that its history can be read. */
    int64_t grace_ms = stele_min_i64(groups->config.retention_ms, groups->config.retention_check_ms);
    if (group->records == 0 || (can_expire && group->idle_since_ms <= step->wall_ms - grace_ms))
        stele_coord_group_delete(groups, group);
}
