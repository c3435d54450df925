/* What request handlers work with. A handler starts on the connection's shard. Everything behind these pointers belongs
 * to the control shard, so the handler sends a task there before it uses them. */
#ifndef STELE_NODE_API_SERVICES_H
#define STELE_NODE_API_SERVICES_H

#include "node/access/access.h"
#include "node/backup/snapshot_uploader.h"
#include "node/broker/broker.h"
#include "node/broker/forward.h"
#include "node/broker/producer_id_pool.h"
#include "node/core/internal_kinds.h"
#include "node/mirror/actions/action.h"
#include "node/net/session.h"
#include "node/quorum/formation.h"

struct stele_refused_records;
struct stele_voters_call;

struct stele_services {
    struct stele_service service; /* for stele_session_new */

    /* Constant after init. */
    struct stele_node_context *node;
    struct stele_shard *shard; /* the control shard */
    struct stele_metadata_log *mlog;
    struct stele_peers *peers;
    struct stele_formation *formation;
    struct stele_active *active;
    struct stele_broker *broker;
    struct stele_forward *forward;

    /* The handlers' own state, on the control shard. */
    struct stele_producer_id_pool producer_ids;
    struct stele_mirror_pollers mirror_pollers;
    struct stele_mirror_actions mirror_actions;
    struct stele_snapshot_uploader snapshot_uploader;
    struct stele_voters_call *voters_call; /* the change of voters under way; NULL: none */
    bool is_creating[STELE_INTERNAL_COUNT];
    struct stele_list finders; /* FindCoordinator requests that wait while another creates __transaction_state */
    struct stele_list parked;  /* fetches of the metadata log that wait */
};

/** Borrows the arguments and what `broker` borrows. */
void stele_services_init(struct stele_services *services, struct stele_broker *broker,
                         struct stele_formation *formation, struct stele_forward *forward);
/** After all sessions are freed, and before the active controller is. */
void stele_services_deinit(struct stele_services *services);
/** From any shard. */
static inline struct stele_services *stele_services_of(const struct stele_session *session)
{
    return STELE_CONTAINER_OF(session->service, struct stele_services, service);
}

/** On the control shard: the change of voters under way has ended. */
void stele_voters_call_ended(struct stele_services *services, enum stele_err err);
/** On the control shard: looks again at the fetches of the metadata log that wait. */
void stele_quorum_calls_wake(struct stele_services *services);

/** Of a produce that has ended: the records for which the batch of its partition at `index` was refused. */
const struct stele_refused_records *stele_produce_refused_records(const struct stele_server_call *call, size_t index);

/* Between the files of this folder. Each call ends in stele_server_call_done or _fail, now or later. */

#define STELE_API(key, name, stem, version_min, version_max, ...)                                                      \
    void stele_handle_##stem(struct stele_server_call *call);
#include "proto/api.def"
#undef STELE_API

/** A fetch of another node: of what its partitions follow. */
void stele_handle_replica_fetch(struct stele_server_call *call);
/** A fetch of the metadata log by another node. */
void stele_handle_metadata_fetch(struct stele_server_call *call);

/** Takes a request for the controller in a cluster: forwards it, or calls `handle` if this node is the controller. A
 * request that another node forwarded is never forwarded again. */
void stele_forward_call(struct stele_server_call *call, void (*handle)(struct stele_server_call *call));
/** Takes a request that names another node to pass it on to. */
void stele_relay(struct stele_server_call *call);
/** Tells another node that this one is not the controller and has done nothing. */
void stele_forward_refuse(struct stele_server_call *call);
/** Tells the controller that a connection with a broker's heartbeats has closed. */
void stele_session_life_closed(struct stele_session *session);
/** Tells the group coordinators that a connection with members' heartbeats has closed. */
void stele_session_members_closed(struct stele_session *session);
/** Releases the records of a closed connection's share sessions. */
void stele_session_shares_closed(struct stele_session *session);

#endif
