/* A consumer of Kafka's classic protocol, for tests of the machine. It treats errors as Kafka's Java consumer does. */
#ifndef STELE_COORDINATOR_TEST_CLASSIC_CONSUMER_H
#define STELE_COORDINATOR_TEST_CLASSIC_CONSUMER_H

#include "coordinator/classic.h"
#include "coordinator/test/consumer.h"

enum classic_phase {
    CLASSIC_UNJOINED,
    CLASSIC_JOINING,
    CLASSIC_JOINED,
    CLASSIC_SYNCING,
    CLASSIC_SYNCED, /* it has an assignment that it has not applied */
    CLASSIC_RUNNING,
};

struct classic_consumer {
    struct consumer base; /* its epoch is the generation, and `is_full` makes it rejoin */
    bool is_cooperative;
    const char *protocol_type, *protocol;
    const char *user_data; /* that it puts into assignments; may be NULL */
    int16_t join_version;
    enum classic_phase phase;
    enum stele_err err;     /* of the last response */
    int32_t owned_epoch;    /* the generation of `owned` */
    int64_t topics_version; /* that it has assigned as the leader; 0: it does not lead */
    struct test_waiter waiter;
    struct stele_arena arena;
    struct kafka_join_group_response joined;
    struct kafka_sync_group_response synced;
};

/** A member of the group "g" that has not joined yet. `topic` may be NULL. */
void classic_consumer_init(struct machine *machine, struct classic_consumer *consumer, const char *topic,
                           bool is_cooperative);
/** As when its process ends. */
void classic_consumer_deinit(struct classic_consumer *consumer);
/** Does what its phase calls for: sends one request, takes a response, or applies an assignment. These functions return
 * the step's error. */
enum stele_err classic_consumer_poll(struct machine *machine, struct classic_consumer *consumer);
enum stele_err classic_consumer_heartbeat(struct machine *machine, struct classic_consumer *consumer);
enum stele_err classic_consumer_leave(struct machine *machine, struct classic_consumer *consumer);
/** Gives up on the response to its JoinGroup or SyncGroup, if it waits for one. */
void classic_consumer_give_up(struct classic_consumer *consumer);

#endif
