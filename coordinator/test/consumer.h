/* A group member as a client sees it, for tests of the machine. */
#ifndef STELE_COORDINATOR_TEST_CONSUMER_H
#define STELE_COORDINATOR_TEST_CONSUMER_H

#include "coordinator/common/partition_set.h"
#include "coordinator/test/machine.h"

enum { CONSUMER_OWNED_MAX = 64, CONSUMER_ID_BYTES = 64 };

/** Can be copied, to send its heartbeat later. */
struct consumer {
    const char *group_id;
    char id[CONSUMER_ID_BYTES];
    const char *instance_id, *pattern, *assignor;
    const char *topics[4];
    size_t topic_count;
    int32_t epoch, session_timeout_ms;
    int64_t connection_id;
    bool is_kafka;
    bool is_full;       /* the next heartbeat has every field; so has each with epoch 0 */
    bool has_new_owned; /* it has `owned` */
    struct stele_set_item owned[CONSUMER_OWNED_MAX], assigned[CONSUMER_OWNED_MAX];
    size_t owned_count, assigned_count;
};

/** A member of the group "g" that has not joined yet. `topic` may be NULL. */
struct consumer consumer_of(const char *id, const char *topic);
/** Sends a heartbeat and does not look at the response. `waiter` may be NULL. Returns the step's error. */
enum stele_err consumer_send(struct machine *machine, const struct consumer *consumer, struct test_waiter *waiter,
                             struct stele_group_heartbeat_response *out_response);
/** Takes the epoch and `assigned` from a successful response. */
void consumer_receive(struct consumer *consumer, const struct stele_group_heartbeat_response *response);
/** Makes `assigned` what it owns. */
void consumer_apply(struct consumer *consumer);
/** Sends and, on success, receives. */
struct stele_group_heartbeat_response consumer_heartbeat(struct machine *machine, struct consumer *consumer);
/** Lets the consumers send heartbeats and apply them until their group is stable. Returns the number of rounds. */
int consumers_settle(struct machine *machine, struct consumer *consumers, size_t count);

#endif
