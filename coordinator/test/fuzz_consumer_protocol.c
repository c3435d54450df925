/* Any bytes as a classic member's subscription and assignment: a length u8, the subscription, and the assignment. The
 * decoders stay within them. A group with that member is upgraded or refuses, and then loads with the same state. */
#include "base/check.h"
#include "coordinator/common/consumer_protocol.h"
#include "coordinator/test/classic_consumer.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void walk(struct stele_topic_list list, struct kafka_bytes whole)
{
    for (struct stele_topic_entry entry; stele_topic_list_next(&list, &entry);)
        STELE_ASSERT(entry.partition_count == 0 ||
                     entry.partitions + entry.partition_count * sizeof(int32_t) <= whole.at + whole.count);
    STELE_ASSERT(!list.reader.failed && list.partition_count == 0);
}

/** Joins as a static member that is alone or in a consumer group, so no response is held. Returns its error. */
static int16_t join(struct machine *machine, const char *instance_id, struct kafka_bytes subscription,
                    struct kafka_bytes assignment)
{
    struct test_waiter waiter = {0};
    struct kafka_join_group_request_protocols protocol = {"custom", subscription};
    struct kafka_join_group_request request = {"g",        SESSION_MS, REVOKE_MS, "",  instance_id,
                                               "consumer", &protocol,  1,         NULL};
    struct kafka_join_group_response joined;
    struct kafka_sync_group_response synced;
    struct stele_group_step *step = machine_step(machine);
    stele_list_init(&waiter.waiter.link);
    step->waiter = &waiter.waiter;
    STELE_ASSERT(stele_groups_join(machine->groups, step, &request, 9, &(struct stele_uuid){0}, &joined) == STELE_OK);
    if (joined.error_code != 0)
        return joined.error_code;
    struct kafka_sync_group_request_assignments share = {joined.member_id, assignment};
    struct kafka_sync_group_request sync = {.group_id = "g",
                                            .generation_id = joined.generation_id,
                                            .member_id = joined.member_id,
                                            .assignments = &share,
                                            .assignments_count = 1};
    STELE_ASSERT(stele_groups_sync(machine->groups, step, &sync, &synced) == STELE_OK);
    struct stele_classic_assignment decoded;
    STELE_ASSERT(joined.members_count > 0 || stele_classic_assignment_read(synced.assignment, &decoded));
    return synced.error_code;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    if (count == 0 || bytes[0] >= count)
        return 0;
    const struct kafka_bytes first = {bytes + 1, bytes[0]}, second = {bytes + 1 + bytes[0], count - 1 - bytes[0]};
    struct stele_classic_subscription subscription;
    struct stele_classic_assignment assignment;
    bool is_valid = stele_classic_subscription_read(first, &subscription);
    is_valid = stele_classic_assignment_read(second, &assignment) && is_valid && !assignment.has_user_data;
    walk(subscription.topics, first);
    walk(subscription.owned, first);
    walk(assignment.topics, second);

    struct machine *machine = machine_new();
    machine_set_topic(machine, "t", 4);
    STELE_ASSERT(join(machine, "a", first, second) == STELE_OK);
    (void)machine_describe(machine, "g");
    struct consumer modern = consumer_of("m", "t");
    STELE_ASSERT(consumer_heartbeat(machine, &modern).err == (is_valid ? STELE_OK : STELE_GROUP_ID_NOT_FOUND));
    if (is_valid)
        STELE_ASSERT(join(machine, "b", first, second) == STELE_OK);
    machine_reload(machine, NULL);
    machine_free(machine);
    return 0;
}
