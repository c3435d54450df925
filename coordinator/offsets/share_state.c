/* A share group's window is stored with its committed offset, which is the start offset. The offset's leader epoch is
 * that of the leader that loaded the window last.
 *
 * Invariants
 *  1. A load is a write that gives the window a version which it never had. Only writes of that version follow. So
 *     once a new leader has loaded the window, an earlier one confirms nothing any more.
 *  2. Whoever else sets or deletes the offset removes the window and its version.
 *  3. A load with the start offset -1 gives no offset to a group that has none. Its response has -1 too.
 *  4. A partition that was added after the group's first offset for its topic starts at 0, as in Kafka.
 *     So does one that appears while a member subscribes to its topic (stele_coord_start_new_partitions). */
#include "base/cursor.h"
#include "base/guard.h"
#include "coordinator/share/window.h"
#include "coordinator/state/admission.h"

/* A window up to this size is stored whatever the budget says, so that a group can always finish its records. */
enum { FREE_WINDOW_BYTES = 256 };

struct head {
    int64_t version, sequence;
};

/** Zero if there is no window. `value` may be NULL. */
static struct head head_of(const struct stele_offset_value *value)
{
    if (value == NULL || value->share_bytes == 0)
        return (struct head){0};
    return (struct head){stele_get_i64(value->share), stele_get_i64(value->share + sizeof(int64_t))};
}

/** NULL: there is no such partition. */
static const struct stele_metadata_topic *find_topic(const struct stele_groups *groups,
                                                     const struct stele_share_state_request *request)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    const struct coord_topic *known = stele_coord_topic_by_id(groups, &request->topic_id);
    const struct stele_metadata_topic *topic = known != NULL ? topics->find(topics->arg, known->name) : NULL;
    for (size_t i = 0; topic == NULL && i < topics->count; i++)
        if (stele_uuid_equal(&topics->at(topics->arg, i)->topic_id, &request->topic_id))
            topic = topics->at(topics->arg, i);
    return topic != NULL && request->partition >= 0 && (size_t)request->partition < topic->partition_count ? topic
                                                                                                           : NULL;
}

static bool is_probe(const struct stele_share_state_request *request)
{
    return request->version == 0 && request->start_offset == -1;
}

/** `old` is NULL if the group has no offset for the partition. */
static enum stele_err admit(const struct stele_share_state_request *request, const struct stele_offset_value *old,
                            struct stele_error *error)
{
    struct stele_share_progress progress;
    if (!is_probe(request) &&
        !stele_share_stored_progress(request->start_offset, request->window, request->window_bytes, &progress))
        return stele_error_set(error, STELE_INVALID_REQUEST, "the window does not decode");
    if (old != NULL && request->leader_epoch < old->leader_epoch && STELE_GUARD(1106))
        return stele_error_set(error, STELE_FENCED_LEADER_EPOCH, "the leader of epoch %d has loaded the window",
                               old->leader_epoch);
    if (request->version != 0 && request->version != head_of(old).version && STELE_GUARD(1107))
        return stele_error_set(error, STELE_INVALID_UPDATE_VERSION,
                               "the window was loaded again, or the group's offset was set or deleted");
    return STELE_OK;
}

static enum stele_err admit_growth(struct stele_groups *groups, struct coord_group *group,
                                   const struct stele_share_state_request *request,
                                   const struct stele_offset_value *old, struct stele_error *error)
{
    const int64_t bytes = STELE_SHARE_HEAD_BYTES + (int64_t)request->window_bytes;
    if (request->window_bytes <= FREE_WINDOW_BYTES || !STELE_GUARD(1224))
        return STELE_OK;
    groups->has_refused_offset = false;
    return stele_coord_admit_offset(groups, group, NULL, bytes - (old != NULL ? old->share_bytes : 0), error);
}

/** `state` has the start offset and the window to store. */
static void store(struct stele_groups *groups, struct coord_group *group, const struct stele_metadata_topic *topic,
                  const struct stele_share_state_request *state, const struct stele_offset_value *old)
{
    const size_t bytes = STELE_SHARE_HEAD_BYTES + state->window_bytes;
    uint8_t *share = stele_coord_arena_alloc(groups, &groups->scratch, bytes, 1);
    if (share == NULL)
        return;
    stele_put_i64(share, state->version);
    stele_put_i64(share + sizeof(int64_t), state->sequence);
    if (state->window_bytes > 0)
        memcpy(share + STELE_SHARE_HEAD_BYTES, state->window, state->window_bytes);
    const struct stele_group_topics *topics = &groups->step->topics;
    struct stele_group_record record = {.type = STELE_GROUP_RECORD_OFFSET,
                                        .topic = topic->name,
                                        .partition = state->partition,
                                        .offset = {.offset = state->start_offset,
                                                   .commit_time_ms = groups->step->wall_ms,
                                                   .leader_epoch = state->leader_epoch,
                                                   .metadata = "",
                                                   .topic_id = state->topic_id,
                                                   .topics_version = groups->topics_version,
                                                   .share = share,
                                                   .share_bytes = (uint32_t)bytes,
                                                   .is_time_untrusted = !groups->step->is_wall_trusted}};
    if (topics->mirroring != NULL)
        record.offset.mirror_period = topics->mirroring(topics->arg, &state->topic_id, state->partition).period;
    if (old != NULL)
        record.offset.topics_version = stele_max_i64(record.offset.topics_version, old->topics_version);
    record.offset.first_partitions =
        old != NULL ? old->first_partitions : stele_coord_first_partitions(groups, group, topic);
    stele_coord_offset_put(groups, group, topic->name, state->partition, &record.offset);
    stele_coord_emit(groups, group, &record);
}

static void load(struct stele_groups *groups, struct coord_group *group, const struct stele_metadata_topic *topic,
                 struct stele_share_state_request state, const struct stele_offset_value *old,
                 struct stele_share_state_response *response)
{
    const size_t bytes = old != NULL && old->share_bytes > 0 ? old->share_bytes - STELE_SHARE_HEAD_BYTES : 0;
    uint8_t *window = stele_coord_response_array(groups, bytes, 1);
    if (window == NULL && bytes > 0)
        return;
    /* The end of the log outlasts the deletion of the offset. */
    response->version = state.version = stele_max_i64(head_of(old).version, groups->end_offset) + 1;
    response->start_offset = state.start_offset = old != NULL && old->offset >= 0 ? old->offset : state.start_offset;
    response->window = state.window = bytes > 0 ? memcpy(window, old->share + STELE_SHARE_HEAD_BYTES, bytes) : NULL;
    response->window_bytes = state.window_bytes = bytes;
    state.sequence = 0;
    store(groups, group, topic, &state, old);
}

static void serve(struct stele_groups *groups, struct coord_group *group,
                  const struct stele_share_state_request *request, struct stele_share_state_response *response,
                  struct stele_error *error)
{
    const struct stele_metadata_topic *topic = find_topic(groups, request);
    const struct coord_offset *offset =
        topic != NULL ? stele_coord_offset_find(groups, group, topic->name, request->partition) : NULL;
    const bool is_of_topic = offset != NULL && stele_uuid_equal(&offset->value.topic_id, &request->topic_id);
    /* An offset of another topic that is no orphan shows that this node's topics are behind. */
    if (topic == NULL || (offset != NULL && !is_of_topic && !stele_coord_offset_is_orphan(groups, offset))) {
        stele_error_set(error, STELE_UNKNOWN_TOPIC_ID, "the coordinator does not know the partition");
        return;
    }
    const struct stele_offset_value *old = is_of_topic ? &offset->value : NULL;
    if (admit(request, old, error) != STELE_OK ||
        (offset == NULL &&
         stele_coord_check_new_offset(groups, group, topic->name, request->partition, error) != STELE_OK))
        return;
    struct stele_share_state_request state = *request;
    if (old == NULL && request->partition >= stele_coord_first_partitions(groups, group, topic) && STELE_GUARD(1223))
        state.start_offset = 0;
    if (is_probe(&state) && (old == NULL || old->offset < 0))
        response->start_offset = -1;
    else if (state.version == 0)
        load(groups, group, topic, state, old, response);
    else if ((state.sequence >= head_of(old).sequence || !STELE_GUARD(1108)) &&
             admit_growth(groups, group, request, old, error) == STELE_OK)
        store(groups, group, topic, request, old);
}

enum stele_err stele_groups_share_state(struct stele_groups *groups, struct stele_group_step *step,
                                        const struct stele_share_state_request *request,
                                        struct stele_share_state_response *out_response)
{
    *out_response = (struct stele_share_state_response){.message = ""};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    struct stele_error error = {0};
    struct coord_group *group = stele_coord_group_require(groups, request->group_id, &error);
    if (group != NULL && stele_coord_check_share(group, true, &error) == STELE_OK) {
        stele_coord_follow_topics(groups, group);
        serve(groups, group, request, out_response, &error);
    }
    stele_coord_respond(groups, &error, &out_response->err, &out_response->message);
    return stele_coord_end(groups, stele_coord_group_end(groups, group));
}
