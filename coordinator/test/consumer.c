#include "coordinator/test/consumer.h"

#include <stdio.h>
#include <string.h>

struct consumer consumer_of(const char *id, const char *topic)
{
    struct consumer consumer = {.group_id = "g", .topics = {topic}, .topic_count = topic != NULL};
    snprintf(consumer.id, sizeof consumer.id, "%s", id);
    for (; *id != 0; id++)
        consumer.connection_id = (consumer.connection_id * 131 + *id) % 1000000007;
    return consumer;
}

enum stele_err consumer_send(struct machine *machine, const struct consumer *consumer, struct test_waiter *waiter,
                             struct stele_group_heartbeat_response *out_response)
{
    struct stele_topic_partitions owned[CONSUMER_OWNED_MAX];
    for (size_t i = 0; i < consumer->owned_count; i++)
        owned[i] = (struct stele_topic_partitions){consumer->owned[i].topic_id, "", &consumer->owned[i].partition, 1};
    struct stele_group_heartbeat_request request = {.group_id = consumer->group_id,
                                                    .member_id = consumer->id,
                                                    .member_epoch = consumer->epoch,
                                                    .instance_id = consumer->instance_id,
                                                    .rebalance_timeout_ms = -1,
                                                    .has_owned = consumer->has_new_owned,
                                                    .owned = owned,
                                                    .owned_count = consumer->owned_count};
    if (consumer->is_full || consumer->epoch == STELE_EPOCH_JOIN) {
        request.rebalance_timeout_ms = REVOKE_MS;
        request.session_timeout_ms = consumer->session_timeout_ms;
        request.has_subscription = request.has_owned = true;
        request.topics = consumer->topics;
        request.topic_count = consumer->topic_count;
        request.pattern = consumer->pattern;
        request.assignor = consumer->assignor;
    }
    struct stele_group_step *step = machine_step(machine);
    step->connection_id = consumer->connection_id;
    step->is_kafka = consumer->is_kafka;
    if (waiter != NULL) {
        *waiter = (struct test_waiter){0};
        stele_list_init(&waiter->waiter.link);
        step->waiter = &waiter->waiter;
    }
    return stele_groups_heartbeat(machine->groups, step, &request, out_response);
}

void consumer_receive(struct consumer *consumer, const struct stele_group_heartbeat_response *response)
{
    consumer->epoch = response->member_epoch;
    consumer->is_full = consumer->has_new_owned = false;
    if (!response->has_assignment)
        return;
    consumer->assigned_count = 0;
    for (size_t t = 0; t < response->assignment_count; t++) {
        const struct stele_topic_partitions *topic = &response->assignment[t];
        assert_true(consumer->assigned_count + topic->partition_count <= CONSUMER_OWNED_MAX);
        for (size_t i = 0; i < topic->partition_count; i++)
            consumer->assigned[consumer->assigned_count++] =
                (struct stele_set_item){topic->topic_id, topic->partitions[i], 0};
    }
}

void consumer_apply(struct consumer *consumer)
{
    size_t bytes = consumer->assigned_count * sizeof *consumer->assigned;
    consumer->has_new_owned |=
        consumer->owned_count != consumer->assigned_count || memcmp(consumer->owned, consumer->assigned, bytes) != 0;
    memcpy(consumer->owned, consumer->assigned, bytes);
    consumer->owned_count = consumer->assigned_count;
}

struct stele_group_heartbeat_response consumer_heartbeat(struct machine *machine, struct consumer *consumer)
{
    struct stele_group_heartbeat_response response;
    assert_ok(consumer_send(machine, consumer, NULL, &response));
    if (response.err == STELE_OK)
        consumer_receive(consumer, &response);
    return response;
}

int consumers_settle(struct machine *machine, struct consumer *consumers, size_t count)
{
    for (int round = 1; round < 10; round++) {
        bool has_changed = false;
        for (size_t i = 0; i < count; i++) {
            struct stele_group_heartbeat_response response = consumer_heartbeat(machine, &consumers[i]);
            assert_ok(response.err);
            consumer_apply(&consumers[i]);
            has_changed |= response.has_assignment;
        }
        if (!has_changed && machine_describe(machine, consumers[0].group_id).state == STELE_GROUP_STABLE)
            return round;
        machine_advance(machine, machine->config.assignment_interval_ms);
    }
    fail_msg("the group does not become stable:\n%s", machine_dump(machine));
    return 0;
}
