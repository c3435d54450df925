/* Reading classic groups. For the protocol type "consumer", a member's metadata begins with a version i16 and [topic],
 * and its assignment with a version i16 and [topic, [partition i32]]. An array has an i32 length, a string an i16. */
#include "coordinator/classic_state.h"

enum {
    TOPIC_NAME_BYTES = 250,
    DECODED_MAX = 2 * STELE_GROUP_OFFSETS_MAX, /* topics and partitions in one description */
};

const char *stele_group_state_name(enum stele_group_state state)
{
    static const char *const names[] = {"Empty",  "Assigning",          "Reconciling",
                                        "Stable", "PreparingRebalance", "CompletingRebalance"};
    return names[state];
}

static bool is_consumer(const struct coord_group *group)
{
    return coord_text_equal(group->classic->protocol_type, "consumer");
}

static size_t read_count(struct stele_reader *reader, size_t item_bytes)
{
    size_t count = stele_read_u32(reader);
    reader->failed |= count > stele_reader_left(reader) / item_bytes;
    return reader->failed ? 0 : count;
}

/** Returns the number of topics. */
static size_t open_topics(struct stele_reader *reader, struct kafka_bytes bytes)
{
    *reader = stele_reader_of(bytes.count > 0 ? (const void *)bytes.at : "", bytes.count);
    (void)stele_read_i16(reader);
    return read_count(reader, sizeof(int16_t));
}

/** False: no topic can have this name. */
static bool read_topic(struct stele_reader *reader, char out_name[TOPIC_NAME_BYTES])
{
    size_t bytes = (uint16_t)stele_read_i16(reader);
    const uint8_t *name = stele_read_bytes(reader, bytes);
    if (name == NULL || bytes == 0 || bytes >= TOPIC_NAME_BYTES)
        return false;
    for (size_t i = 0; i < bytes; i++)
        if (name[i] <= ' ' || name[i] > '~')
            return false;
    memcpy(out_name, name, bytes);
    out_name[bytes] = 0;
    return true;
}

bool stele_classic_stamp_subscribed(struct stele_groups *groups, struct coord_group *group)
{
    groups->stamp++;
    if (group->classic->members != NULL && !is_consumer(group))
        return false;
    for (const struct classic_member *member = group->classic->members; member != NULL; member = member->hh.next) {
        for (size_t i = 0; i < member->choice_count; i++) {
            struct stele_reader reader;
            for (size_t left = open_topics(&reader, member->choices[i].metadata); left > 0; left--) {
                char name[TOPIC_NAME_BYTES];
                struct coord_topic *topic = read_topic(&reader, name) ? stele_coord_topic_find(groups, name) : NULL;
                if (topic != NULL)
                    topic->stamp = groups->stamp;
            }
            if (reader.failed)
                return false;
        }
    }
    return true;
}

/** Takes `count` from what one description may still decode. NULL: that is too much, or there is nothing to decode. */
static void *take(struct stele_groups *groups, size_t *inout_budget, size_t count, size_t bytes)
{
    if (count == 0 || count > *inout_budget)
        return NULL;
    *inout_budget -= count;
    return stele_coord_arena_alloc(groups, groups->step->arena, count, bytes);
}

static void decode_subscription(struct stele_groups *groups, struct kafka_bytes bytes, size_t *inout_budget,
                                struct stele_group_member *entry)
{
    struct stele_reader reader;
    size_t count = open_topics(&reader, bytes);
    const char **topics = take(groups, inout_budget, count, sizeof *topics);
    for (size_t i = 0; topics != NULL && i < count; i++) {
        char name[TOPIC_NAME_BYTES];
        if (read_topic(&reader, name))
            topics[entry->topic_count++] = stele_coord_response_text(groups, name);
    }
    entry->topics = topics;
}

/** Leaves out the partitions that do not exist. */
static void decode_assignment(struct stele_groups *groups, struct kafka_bytes bytes, size_t *inout_budget,
                              struct stele_group_member *entry)
{
    const struct stele_group_topics *known = &groups->step->topics;
    struct stele_reader reader;
    size_t count = open_topics(&reader, bytes);
    struct stele_topic_partitions *topics = take(groups, inout_budget, count, sizeof *topics);
    for (size_t i = 0; topics != NULL && i < count; i++) {
        char name[TOPIC_NAME_BYTES];
        const struct stele_metadata_topic *topic = read_topic(&reader, name) ? known->find(known->arg, name) : NULL;
        size_t kept = 0, left = read_count(&reader, sizeof(int32_t));
        int32_t *partitions = topic != NULL ? take(groups, inout_budget, left, sizeof *partitions) : NULL;
        for (; left > 0; left--) {
            uint32_t partition = stele_read_u32(&reader);
            if (partitions != NULL && partition < topic->partition_count)
                partitions[kept++] = (int32_t)partition;
        }
        if (kept > 0)
            topics[entry->assignment_count++] = (struct stele_topic_partitions){
                topic->topic_id, stele_coord_response_text(groups, name), partitions, kept};
    }
    entry->assignment = entry->target = topics;
    entry->target_count = entry->assignment_count;
}

void stele_classic_describe(struct stele_groups *groups, const struct coord_group *group,
                            struct stele_group_member *members, struct stele_describe_group_response *response)
{
    const struct coord_classic *classic = group->classic;
    size_t subscribed_budget = DECODED_MAX, assigned_budget = DECODED_MAX;
    response->group_epoch = response->assignment_epoch = classic->generation;
    response->assignor = stele_coord_response_text(groups, coord_text(classic->protocol));
    for (const struct classic_member *member = classic->members; members != NULL && member != NULL;
         member = member->hh.next) {
        struct stele_group_member *entry = &members[response->member_count++];
        entry->member_id = stele_coord_response_text(groups, member->id);
        entry->instance_id = stele_coord_response_text(groups, member->instance_id);
        entry->client_id = stele_coord_response_text(groups, member->client_id);
        entry->client_host = stele_coord_response_text(groups, member->client_host);
        entry->member_epoch = member->is_new ? 0 : classic->generation;
        entry->pattern = "";
        if (!is_consumer(group))
            continue;
        decode_subscription(groups, member->choices[0].metadata, &subscribed_budget, entry);
        decode_assignment(groups, (struct kafka_bytes){member->assignment, member->assignment_bytes}, &assigned_budget,
                          entry);
    }
}

/** As in Kafka, only a stable group shows its protocol and its members' bytes. */
static void describe_members(struct stele_groups *groups, const struct coord_classic *classic,
                             struct kafka_describe_groups_response_groups *out)
{
    struct stele_arena *arena = groups->step->arena;
    bool is_stable = classic->state == STELE_GROUP_STABLE;
    if (is_stable)
        out->protocol_data = stele_coord_response_text(groups, classic->protocol);
    out->members = stele_coord_arena_alloc(groups, arena, HASH_COUNT(classic->members), sizeof *out->members);
    for (const struct classic_member *member = classic->members; out->members != NULL && member != NULL;
         member = member->hh.next) {
        struct kafka_describe_groups_response_members *entry = &out->members[out->members_count++];
        entry->member_id = stele_coord_response_text(groups, member->id);
        entry->group_instance_id = stele_coord_response_text(groups, member->instance_id);
        entry->client_id = stele_coord_response_text(groups, member->client_id);
        entry->client_host = stele_coord_response_text(groups, member->client_host);
        if (!is_stable)
            continue;
        entry->member_metadata = stele_classic_copy(groups, arena, stele_classic_metadata(member));
        entry->member_assignment =
            stele_classic_copy(groups, arena, (struct kafka_bytes){member->assignment, member->assignment_bytes});
    }
}

enum stele_err stele_groups_describe_classic(struct stele_groups *groups, struct stele_group_step *step,
                                             const char *group_id,
                                             struct kafka_describe_groups_response_groups *out_group)
{
    *out_group = (struct kafka_describe_groups_response_groups){
        .group_id = group_id, .group_state = "Dead", .protocol_type = "", .protocol_data = ""};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    struct stele_error error = {0};
    const struct coord_group *group = stele_coord_group_require(groups, group_id, &error);
    if (group != NULL && group->type->protocol_type(group) == NULL) {
        stele_error_set(&error, STELE_GROUP_ID_NOT_FOUND, "group %s is not a classic group", group_id);
    } else if (group != NULL) {
        out_group->group_state = stele_group_state_name(group->type->state(group));
        out_group->protocol_type = stele_coord_response_text(groups, group->type->protocol_type(group));
        if (group->classic != NULL)
            describe_members(groups, group->classic, out_group);
    }
    out_group->error_code = (int16_t)error.err;
    out_group->error_message = error.err != STELE_OK ? stele_coord_response_text(groups, error.text) : NULL;
    return stele_coord_end(groups, stele_coord_group_end(groups, group));
}
