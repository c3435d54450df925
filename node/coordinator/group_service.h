/* Consumer groups on one data shard: the machines of coordinator/groups.h on the coordinator
 * runtime, for the partitions of __consumer_offsets that belong to the shard. Unless noted, call these on that shard.
 */
#ifndef STELE_NODE_COORDINATOR_GROUP_SERVICE_H
#define STELE_NODE_COORDINATOR_GROUP_SERVICE_H

#include "coordinator/groups.h"
#include "node/coordinator/lag_monitor.h"

struct stele_group_service {
    struct stele_coordinators coordinators; /* their machines are struct stele_groups */
    struct stele_lag_monitor monitor;

    /* Private. */
    struct stele_groups_config config;
    struct stele_pacer pacer;
    struct stele_shared_ledgers *shared;
    uint64_t topics_hash;
    int64_t topics_version;
    struct stele_task topics_task;
    bool is_watching_topics;
};

/** A request whose step may link `waiter`, as every held request is. The service releases the request when the machine
 * wakes the waiter. */
struct stele_group_request {
    struct stele_coordinator_request request;
    struct stele_group_waiter waiter;
    bool is_woken;

    /* As in stele_group_step. */
    const char *client_id, *client_host, *principal;
    char client[STELE_BUDGET_CLIENT_BYTES];
};

/** Before any shard runs. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_group_service_new(struct stele_shard *shard);
/** From any shard. NULL for the control shard. */
struct stele_group_service *stele_group_service_on(const struct stele_shard *shard);
/** When the node is freed, before its sessions and partitions are. */
void stele_group_service_free(struct stele_shard *shard);

/** On any shard: __consumer_offsets, borrowed from the shard's view.
 * Errors, each with a text for the client: UNSUPPORTED_VERSION (the feature level is too low), INVALID_TOPIC_EXCEPTION
 * (a user's topic has the name), NOT_COORDINATOR (the topic does not exist). */
STELE_MUST_CHECK enum stele_err stele_offsets_topic(struct stele_shard *shard,
                                                    const struct stele_metadata_topic **out_topic,
                                                    struct stele_error *error);
/** On any shard: sets `home`, `all` and `key` of a request for the partition `number` of that topic. */
void stele_group_request_address(struct stele_coordinator_request *request, struct stele_shard *home,
                                 const struct stele_metadata_topic *topic, int32_t number);

/** The clocks and topics for a step of `coordinator`'s machine that runs now. */
struct stele_group_step stele_group_step_now(struct stele_coordinator *coordinator, struct stele_arena *arena);
/** The same for the step of a request, with its client. */
struct stele_group_step stele_group_request_step(const struct stele_group_request *request,
                                                 struct stele_coordinator *coordinator, struct stele_arena *arena);
/** What the log of `coordinator` has about the producer. */
struct stele_group_producer stele_group_stored_producer(const struct stele_coordinator *coordinator,
                                                        int64_t producer_id);
/** A connection that carried heartbeats has closed. */
void stele_group_service_disconnected(struct stele_group_service *service, int64_t connection_id);

#endif
