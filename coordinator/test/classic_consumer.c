#include "coordinator/test/classic_consumer.h"

#include "coordinator/common/consumer_protocol.h"

#include <stdio.h>
#include <string.h>

enum { PAYLOAD_BYTES = 1024, MEMBERS_MAX = 64 };

void classic_consumer_init(struct machine *machine, struct classic_consumer *consumer, const char *topic,
                           bool is_cooperative)
{
    *consumer = (struct classic_consumer){.base = consumer_of("", topic),
                                          .is_cooperative = is_cooperative,
                                          .protocol_type = "consumer",
                                          .protocol = is_cooperative ? "cooperative-sticky" : "range",
                                          .join_version = 9};
    stele_list_init(&consumer->waiter.waiter.link);
    stele_arena_init(&consumer->arena, &machine->memory.mem, STELE_MEM_TOOL, 0);
}

void classic_consumer_deinit(struct classic_consumer *consumer)
{
    classic_consumer_give_up(consumer);
    stele_arena_deinit(&consumer->arena);
}

void classic_consumer_give_up(struct classic_consumer *consumer)
{
    if (consumer->phase != CLASSIC_JOINING && consumer->phase != CLASSIC_SYNCING)
        return;
    stele_list_remove(&consumer->waiter.waiter.link);
    consumer->phase = CLASSIC_UNJOINED;
}

/** Returns whether the request succeeded. */
static bool handle(struct classic_consumer *consumer, int16_t code)
{
    consumer->err = (enum stele_err)code;
    if (code == STELE_UNKNOWN_MEMBER_ID || code == STELE_FENCED_INSTANCE_ID)
        consumer->base.id[0] = 0;
    if (code == STELE_UNKNOWN_MEMBER_ID || code == STELE_FENCED_INSTANCE_ID || code == STELE_ILLEGAL_GENERATION)
        consumer->base.owned_count = 0;
    if (code != 0)
        consumer->phase = CLASSIC_UNJOINED;
    return code == 0;
}

static struct stele_group_step *step_of(struct machine *machine, struct classic_consumer *consumer)
{
    struct stele_group_step *step = machine_step(machine);
    step->is_kafka = true;
    step->arena = &consumer->arena;
    step->waiter = &consumer->waiter.waiter;
    return step;
}

static void write_string(struct stele_writer *writer, const char *text)
{
    stele_write_i16(writer, (int16_t)strlen(text));
    stele_write_bytes(writer, text, strlen(text));
}

/** Leaves out deleted topics. */
static void write_partitions(struct stele_writer *writer, const struct machine *machine,
                             const struct stele_set_item *items, size_t count)
{
    stele_write_i32(writer, (int32_t)machine->topic_count);
    for (size_t t = 0; t < machine->topic_count; t++) {
        int32_t of_topic = 0;
        for (size_t i = 0; i < count; i++)
            of_topic += stele_uuid_equal(&items[i].topic_id, &machine->topics[t].topic_id);
        write_string(writer, machine->names[t]);
        stele_write_i32(writer, of_topic);
        for (size_t i = 0; i < count; i++)
            if (stele_uuid_equal(&items[i].topic_id, &machine->topics[t].topic_id))
                stele_write_i32(writer, items[i].partition);
    }
}

static enum stele_err send_join(struct machine *machine, struct classic_consumer *consumer)
{
    struct consumer *base = &consumer->base;
    uint8_t bytes[PAYLOAD_BYTES];
    struct stele_writer writer = stele_writer_of(bytes, sizeof bytes);
    if (!consumer->is_cooperative)
        base->owned_count = 0;
    stele_write_i16(&writer, 3);
    stele_write_i32(&writer, (int32_t)base->topic_count);
    for (size_t i = 0; i < base->topic_count; i++)
        write_string(&writer, base->topics[i]);
    stele_write_i32(&writer, -1);
    write_partitions(&writer, machine, base->owned, base->owned_count);
    stele_write_i32(&writer, base->owned_count > 0 ? consumer->owned_epoch : -1);
    stele_write_i16(&writer, -1);
    assert_false(writer.failed);
    struct kafka_join_group_request_protocols protocol = {consumer->protocol, {bytes, stele_writer_pos(&writer)}};
    struct kafka_join_group_request request = {.group_id = base->group_id,
                                               .session_timeout_ms = SESSION_MS,
                                               .rebalance_timeout_ms = REVOKE_MS,
                                               .member_id = base->id,
                                               .group_instance_id = base->instance_id,
                                               .protocol_type = consumer->protocol_type,
                                               .protocols = &protocol,
                                               .protocols_count = 1};
    struct stele_uuid nonce = {0};
    stele_put_i64(nonce.bytes, ++machine->nonces);
    stele_arena_reset(&consumer->arena);
    base->is_full = false;
    consumer->phase = CLASSIC_JOINING;
    return stele_groups_join(machine->groups, step_of(machine, consumer), &request, consumer->join_version, &nonce,
                             &consumer->joined);
}

/** `partition` is -1 for a list of names. */
static bool lists(struct stele_topic_list list, const char *name, int32_t partition)
{
    for (struct stele_topic_entry entry; stele_topic_list_next(&list, &entry);) {
        bool is_listed = partition < 0;
        for (size_t i = 0; i < entry.partition_count; i++)
            is_listed |= stele_get_i32(entry.partitions + i * sizeof partition) == partition;
        if (is_listed && strcmp(entry.name, name) == 0)
            return true;
    }
    return false;
}

/** Deals out the partitions among their subscribers. One that has to move is only revoked in this generation. */
static bool is_share_of(const struct kafka_join_group_response *joined, size_t member, const char *topic,
                        int32_t partition)
{
    size_t subscribers[MEMBERS_MAX], count = 0, owner = member;
    int32_t latest = INT32_MIN;
    assert_true(joined->members_count <= MEMBERS_MAX);
    for (size_t i = 0; i < joined->members_count; i++) {
        struct stele_classic_subscription subscription;
        assert_true(stele_classic_subscription_read(joined->members[i].metadata, &subscription));
        if (lists(subscription.topics, topic, -1))
            subscribers[count++] = i;
        if (lists(subscription.owned, topic, partition) && subscription.generation > latest) {
            owner = i;
            latest = subscription.generation;
        }
    }
    return count > 0 && subscribers[(size_t)partition % count] == member && owner == member;
}

static struct kafka_bytes assign(const struct machine *machine, const struct classic_consumer *leader, size_t member,
                                 uint8_t out_bytes[PAYLOAD_BYTES])
{
    struct stele_set_item items[CONSUMER_OWNED_MAX];
    size_t count = 0;
    for (size_t t = 0; t < machine->topic_count; t++)
        for (int32_t p = 0; p < (int32_t)machine->topics[t].partition_count; p++)
            if (is_share_of(&leader->joined, member, machine->names[t], p))
                items[count++] = (struct stele_set_item){machine->topics[t].topic_id, p, 0};
    struct stele_writer writer = stele_writer_of(out_bytes, PAYLOAD_BYTES);
    stele_write_i16(&writer, 3);
    write_partitions(&writer, machine, items, count);
    stele_write_i32(&writer, leader->user_data != NULL ? (int32_t)strlen(leader->user_data) : -1);
    if (leader->user_data != NULL)
        stele_write_bytes(&writer, leader->user_data, strlen(leader->user_data));
    assert_false(writer.failed);
    return (struct kafka_bytes){out_bytes, stele_writer_pos(&writer)};
}

static enum stele_err send_sync(struct machine *machine, struct classic_consumer *consumer)
{
    const struct kafka_join_group_response *joined = &consumer->joined;
    struct kafka_sync_group_request_assignments assignments[MEMBERS_MAX];
    uint8_t payloads[MEMBERS_MAX][PAYLOAD_BYTES];
    size_t count = joined->skip_assignment ? 0 : joined->members_count;
    for (size_t i = 0; i < count; i++)
        assignments[i] = (struct kafka_sync_group_request_assignments){joined->members[i].member_id,
                                                                       assign(machine, consumer, i, payloads[i])};
    consumer->topics_version = joined->members_count > 0 ? machine->version : 0;
    /* A leader that has not assigned cannot tell which topics the assignment has. */
    consumer->base.is_full |= joined->skip_assignment;
    struct kafka_sync_group_request request = {.group_id = consumer->base.group_id,
                                               .generation_id = consumer->base.epoch,
                                               .member_id = consumer->base.id,
                                               .group_instance_id = consumer->base.instance_id,
                                               .protocol_type = joined->protocol_type,
                                               .protocol_name = joined->protocol_name,
                                               .assignments = assignments,
                                               .assignments_count = count};
    consumer->phase = CLASSIC_SYNCING;
    return stele_groups_sync(machine->groups, step_of(machine, consumer), &request, &consumer->synced);
}

static void take_assignment(struct machine *machine, struct classic_consumer *consumer)
{
    struct consumer *base = &consumer->base;
    struct stele_classic_assignment assignment;
    assert_true(stele_classic_assignment_read(consumer->synced.assignment, &assignment));
    struct stele_partition_set set = {base->assigned, 0};
    for (size_t t = 0; t < machine->topic_count; t++)
        for (int32_t p = 0; p < (int32_t)machine->topics[t].partition_count; p++)
            if (lists(assignment.topics, machine->names[t], p))
                set.items[set.count++] = (struct stele_set_item){machine->topics[t].topic_id, p, 0};
    stele_partition_set_normalize(&set);
    base->assigned_count = set.count;
    consumer->phase = CLASSIC_SYNCED;
}

static void take_response(struct machine *machine, struct classic_consumer *consumer)
{
    if (consumer->phase == CLASSIC_SYNCING) {
        if (handle(consumer, consumer->synced.error_code))
            take_assignment(machine, consumer);
        return;
    }
    if (consumer->joined.error_code == STELE_OK || consumer->joined.error_code == STELE_MEMBER_ID_REQUIRED)
        snprintf(consumer->base.id, sizeof consumer->base.id, "%s", consumer->joined.member_id);
    if (handle(consumer, consumer->joined.error_code)) {
        consumer->base.epoch = consumer->joined.generation_id;
        consumer->phase = CLASSIC_JOINED;
    }
}

/** A cooperative member rejoins when it has revoked something. */
static void apply(struct classic_consumer *consumer)
{
    struct consumer *base = &consumer->base;
    const struct stele_partition_set owned = {base->owned, base->owned_count},
                                     assigned = {base->assigned, base->assigned_count};
    consumer->phase = stele_partition_set_common(&owned, &assigned) < owned.count ? CLASSIC_UNJOINED : CLASSIC_RUNNING;
    consumer->owned_epoch = base->epoch;
    consumer_apply(base);
}

enum stele_err classic_consumer_heartbeat(struct machine *machine, struct classic_consumer *consumer)
{
    const struct consumer *base = &consumer->base;
    struct kafka_heartbeat_request request = {base->group_id, base->epoch, base->id, base->instance_id};
    struct kafka_heartbeat_response response;
    enum stele_err err = stele_groups_classic_heartbeat(machine->groups, machine_step(machine), &request, &response);
    if (err == STELE_OK)
        handle(consumer, response.error_code);
    return err;
}

enum stele_err classic_consumer_poll(struct machine *machine, struct classic_consumer *consumer)
{
    switch (consumer->phase) {
    case CLASSIC_UNJOINED:
        return send_join(machine, consumer);
    case CLASSIC_JOINED:
        return send_sync(machine, consumer);
    case CLASSIC_SYNCED:
        apply(consumer);
        return STELE_OK;
    case CLASSIC_RUNNING:
        if (consumer->base.is_full || (consumer->topics_version != 0 && consumer->topics_version != machine->version))
            return send_join(machine, consumer);
        return classic_consumer_heartbeat(machine, consumer);
    case CLASSIC_JOINING:
    case CLASSIC_SYNCING:
        if (stele_list_is_empty(&consumer->waiter.waiter.link))
            take_response(machine, consumer);
        break;
    }
    return STELE_OK;
}

enum stele_err classic_consumer_leave(struct machine *machine, struct classic_consumer *consumer)
{
    struct kafka_leave_group_request_members who = {consumer->base.id, consumer->base.instance_id, NULL};
    struct kafka_leave_group_request request = {
        .group_id = consumer->base.group_id, .members = &who, .members_count = 1};
    struct kafka_leave_group_response response;
    classic_consumer_give_up(consumer);
    consumer->base.owned_count = 0;
    return stele_groups_leave(machine->groups, machine_step(machine), &request, &response);
}
