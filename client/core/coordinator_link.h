/* A connection to the coordinator of one group or transactional id. It finds the coordinator through any node, and
 * finds it again quickly after a failure. While the coordinator is silent, it asks the other nodes whether there is a
 * new one. */
#ifndef STELE_CLIENT_COORDINATOR_LINK_H
#define STELE_CLIENT_COORDINATOR_LINK_H

#include "client/core/client_internal.h"

struct coordinator_node {
    int32_t node_id;
    char address[STELE_ADDRESS_BYTES];
};

struct coordinator_link {
    struct stele_link_group group;
    struct stele_link link; /* the owner sends its requests here when stele_coordinator__is_ready says so */
    const char *group_id, *bootstrap;
    const char *transactional_id; /* set by the owner after init, to find its coordinator instead; borrowed */
    enum { COORDINATOR_UNKNOWN, COORDINATOR_FINDING, COORDINATOR_KNOWN } state;
    int32_t node_id;                   /* of the last coordinator found; -1: none yet */
    char address[STELE_ADDRESS_BYTES]; /* its address; after a failure, the address that failed */
    struct coordinator_node *nodes;    /* from metadata responses */
    int32_t node_count;
    struct stele_call metadata_call, find_call;
    int64_t hold_ms;           /* the owner's: how long the coordinator may hold the pending request */
    struct stele_link lookout; /* to another node, while the coordinator is silent */
    struct stele_call lookout_call;
    int64_t lookout_ms; /* no request on it before */
    struct stele_backoff backoff;
    int64_t backoff_max_ms;
    bool has_served;            /* the coordinator has served a request on this connection */
    bool must_close;            /* the next tick closes the connection and fails its calls */
    bool is_closing;            /* that is happening now */
    bool is_refused;            /* FindCoordinator failed for good, with `trouble`; the owner clears this */
    bool has_dropped;           /* a connection has ended; the owner clears this */
    struct stele_error trouble; /* the last failure since a request was served; err OK: none */
};

/** `group_id` is borrowed. `patience_ms` limits each step of connecting, and each FindCoordinator request. */
void stele_coordinator__init(struct coordinator_link *coordinator, const struct stele_client *client,
                             struct stele_env *env, struct stele_net *net, const char *group_id, int64_t patience_ms);
/** Fails the owner's calls with CLOSED. */
void stele_coordinator__deinit(struct coordinator_link *coordinator);
/** Closes the connection and fails the owner's calls with CLOSED. Not from a `done` handler. */
void stele_coordinator__close(struct coordinator_link *coordinator);
/** Whether a request can be queued now. If the coordinator is not known, this starts looking for it. */
bool stele_coordinator__is_ready(struct coordinator_link *coordinator, int64_t now_ms);
/** The coordinator answered a request, other than with a retriable error. */
void stele_coordinator__served(struct coordinator_link *coordinator);
/** A request failed and will be retried. Backs off, and forgets the coordinator if the error suggests that it has
 * moved. `message` is the node's, or NULL if no response came. */
void stele_coordinator__failed(struct coordinator_link *coordinator, enum stele_err err, const char *message);
/** Looks for the coordinator again before the next request. */
void stele_coordinator__forget(struct coordinator_link *coordinator);
/** Whether `err` of a group request can go away by waiting or by finding the coordinator again. */
bool stele_coordinator__is_transient(const struct coordinator_link *coordinator, enum stele_err err);
/** Whether a request has got no response for a second, whatever `hold_ms` is. */
bool stele_coordinator__is_stalled(const struct coordinator_link *coordinator, int64_t now_ms);
/** Sends a small request, which ends the wait of a held heartbeat. False: try again after the next response. */
bool stele_coordinator__poke(struct coordinator_link *coordinator);
void stele_coordinator__tick(struct coordinator_link *coordinator, int64_t now_ms);
/** Tells the client that requests wait to be written. */
void stele_coordinator__tell_queued(struct coordinator_link *coordinator, struct stele_client *client);
/** When tick has something to do; INT64_MAX: never. */
int64_t stele_coordinator__deadline(const struct coordinator_link *coordinator);
/** When stele_coordinator__is_ready should be called again; INT64_MAX: after the next response. */
int64_t stele_coordinator__retry_ms(const struct coordinator_link *coordinator);

/** The text for a node that lacks the group APIs. */
#define STELE_NO_GROUPS_TEXT                                                                                           \
    "the node runs a release without consumer groups; upgrade every node, then run: stele cluster level 4"
/** The same for transactions. Such a node also takes a FindCoordinator for a transactional id as one for a group. */
#define STELE_NO_TRANSACTIONS_TEXT                                                                                     \
    "the node runs a release without transactions; upgrade every node, then run: stele cluster level 6"

#endif
