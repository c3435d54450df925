/* One connection: frames in, answers out in the order of the requests. */
#ifndef STELE_NODE_SESSION_H
#define STELE_NODE_SESSION_H

#include "node/core/listeners.h"
#include "node/net/identity.h"
#include "node/net/server_call.h"
#include "proto/frame.h"

/** Why a session does not read; it reads when the mask is 0. */
enum stele_session_pause {
    STELE_PAUSE_CALLS = 1,   /* enough requests without an answer */
    STELE_PAUSE_SENDS = 2,   /* enough bytes that the peer has not taken */
    STELE_PAUSE_MEMORY = 4,  /* its frame waits for memory */
    STELE_PAUSE_STOP = 8,    /* the node stops, or the connection is to be closed */
    STELE_PAUSE_QUOTA = 64,  /* its client is above its produce quota */
    STELE_PAUSE_ARRIVAL = 16 /* the request that it came with to this shard is first */
};

enum { STELE_SESSION_CLIENT_ID_BYTES = 33 };

struct stele_replica_session;
struct stele_routed_call;
struct stele_share_session;

/** What serves the requests of a session. The functions are called on the session's shard. */
struct stele_service {
    /** stele_gate_admit, which a request on a listener with TLS or SASL passes first. */
    bool (*admit)(struct stele_server_call *call);
    /** Takes a request that has arrived whole. It ends in stele_server_call_done or _fail, now or later. */
    void (*dispatch)(struct stele_server_call *call);
    /** The same on a connection that speaks Kafka's protocol; `frame` is the request without its length. */
    void (*dispatch_kafka)(struct stele_server_call *call);
    /** The same for a subcall, whose request is decoded. */
    void (*serve)(struct stele_server_call *call);
    /** The call's turn has come: its response was sent, or it has none. */
    void (*responded)(struct stele_server_call *call);
    /** A connection that carried a broker's heartbeats has closed. */
    void (*heartbeats_closed)(struct stele_session *session);
    /** A connection that carried group heartbeats has closed. */
    void (*members_closed)(struct stele_session *session);
    /** A connection with share sessions has closed. */
    void (*shares_closed)(struct stele_session *session);
    const _Atomic int64_t *metadata_offset; /* up to which this node has applied the metadata log */
};

struct stele_session {
    struct stele_list link; /* in the shard's */
    struct stele_shard *shard;
    struct stele_service *service;
    struct stele_conn *conn;               /* NULL when closed */
    const struct stele_listener *listener; /* by which it came: what is told is that one's, and accepts_peers says
                                              whether it is another node's */
    struct stele_routed_call *caller;      /* of a session that never had a connection (own_call.h); otherwise NULL */
    struct stele_identity *identity;       /* NULL: anonymous */
    struct stele_login *login;             /* during a SASL exchange (node/net/login.h); otherwise NULL */
    int64_t id;
    int64_t order; /* positive, and higher for a connection that the node accepted later */
    int refs;      /* one of the connection, one of every call, one of every caller on the stack */

    uint8_t header[STELE_FRAME_HEADER_BYTES];
    size_t got; /* bytes of the header, then of the frame */
    struct stele_frame_header frame_header;
    size_t frame_bytes;      /* of the frame that is read; 0 while its header is read */
    struct stele_buf *frame; /* grows to frame_bytes; NULL while the header is read, or waits for memory */

    struct stele_list calls;
    int call_count;
    size_t call_bytes;
    size_t queued_bytes; /* of answers, that the peer has not taken */

    /* node/net/request_budget.h; times are monotonic */
    struct stele_list wait_link;
    int64_t frame_began_ms; /* later by the time that the frame has waited for memory */
    int64_t waits_since_ms, unsent_since_ms;
    int64_t backlog_until_ms; /* until then a request may have waited in the socket, and its client have given up */
    size_t unsent_memory;     /* an estimate of what the queued responses take; file ranges take little */
    size_t last_call_memory;  /* what the last request took beside its frame; 0 after a Produce */
    uint32_t client_key;      /* a hash of stele_session_client, while the frame waits */
    bool has_large_frame;
    /* node/net/connection_budget.h */
    uint8_t touches;
    struct stele_list use_link;
    char client_id[STELE_SESSION_CLIENT_ID_BYTES]; /* the start of the first one that it sent */

    unsigned paused;    /* enum stele_session_pause */
    bool is_waiting;    /* the connection was told that there is no room */
    bool is_greeted;    /* hello was answered */
    bool is_kafka;      /* it speaks Kafka's protocol, as its first eight bytes showed */
    bool has_spoken;    /* a frame has come, so `is_kafka` stays as it is */
    bool is_of_node;    /* another node's */
    bool is_flushing;   /* answers are being sent: no second round inside */
    bool is_cut;        /* nothing is read any more; closed when the answers are out */
    bool is_settled;    /* it stays on this shard (departure.c) */
    bool is_consumer;   /* it is in its shard's consumer_count */
    bool ends_in_order; /* it is no longer reset (node/net/turn_away.h) */
    const char *close_why;
    const char *turned_away_why;           /* node/net/turn_away.h; NULL: it is not turned away */
    struct stele_replica_session *replica; /* of another node that follows partitions; NULL: none */
    /* The life of another node whose heartbeats come here (handle_nodes.c); STELE_NO_NODE: none do. */
    int32_t life_node_id;
    int64_t life_node_epoch;
    struct stele_task life_task; /* says that the connection is gone */
    bool is_life_told;           /* it is on its way, and holds a reference */
    void *protocol_state;        /* of the protocol's handlers; NULL: none */
    void (*free_protocol_state)(struct stele_session *session);
    struct {
        uint64_t key; /* of the quota; 0: it has no turn yet */
        int64_t at_ms;
    } fetch_turn; /* node/access/quota_gate.h */
    struct {
        struct stele_timer timer;
        int64_t until_ms;
        const void *quotas;              /* identifies the quotas that led to it; never dereferenced */
    } quota_pause;                       /* node/access/quota_gate.h */
    struct kafka_history *kafka_history; /* node/kafka/kafka_history.h; NULL: none */
    struct stele_produce_refusals {
        uint64_t partitions; /* a bit for each, by hash */
        int64_t last_us;
        int16_t code;
    } refusals;                       /* recent ones; node/kafka/kafka_produce.c */
    bool has_group_members;           /* it has carried a group heartbeat (node/api/handle_groups.c) */
    struct stele_visit members_visit; /* tells the coordinators that the connection is gone */
    bool is_telling_members;          /* that visit is under way, and holds a reference */
    struct stele_timer idle_timer, lifetime_timer;
    struct stele_share_session *shares; /* a list (node/api/handle_share.c); NULL: none */
    int64_t shares_held_ms;             /* monotonic; until then they may hold records without another request */
    int64_t active_ms;
    int64_t opened_ms; /* monotonic */
    bool has_produced; /* with the Kafka protocol */
};

/** Errors: NO_MEMORY, CLOSED (the shard stops). */
STELE_MUST_CHECK enum stele_err stele_session_new(struct stele_shard *shard, struct stele_service *service,
                                                  const struct stele_listener *listener, struct stele_conn *conn,
                                                  const struct stele_conn_handler **out_handler, void **out_arg);
/** The connection goes to another shard, with the frame of its only call, which may be read by nobody any more; both go
 * with the session. */
void stele_session_leave(struct stele_session *session);
/** On the shard that it came to: the frame is the first that it has. */
void stele_session_arrive(struct stele_session *session, const struct stele_frame_header *header,
                          struct stele_buf *frame);
/** A connection whose first produce or fetch concerns partitions of another shard alone goes
 * there with that request: all that follow save two messages between threads each. Later ones do not move it: requests
 * of its own would be under way. `request` is the call's, in native form. True: the call is gone. */
bool stele_session_depart(struct stele_server_call *call, const struct stele_request *request);
/** The same for a consumer's fetch whose partitions are all on `to`; NULL: they are not on one shard. Many consumers
 * may read one partition, so the connection stays if that shard has two consumers more than its own. */
bool stele_session_depart_consumer(struct stele_server_call *call, struct stele_shard *to);
/** At the end of the node: what was on its way. */
void stele_departures_free(struct stele_shard *shard);
/** After its identity is set or renewed: a fetch that waits ends with the identity. */
void stele_session_watch_lifetime(struct stele_session *session);
/** When the node has become stranded (node/core/nodes.h). Closes nothing inside this call. */
void stele_sessions_check_silent(struct stele_shard *shard);
/** Reads nothing any more, answers what is under way, then closes. */
void stele_session_stop(struct stele_session *session);
/** Closes the connection of a session of the shard, and what is queued for it is not sent. False: there is none. */
bool stele_session_drop(struct stele_shard *shard, int64_t id, const char *why);
/** The same for a session that the caller has. It may be gone afterwards. */
void stele_session_close(struct stele_session *session, const char *why);
/** Counts and logs a connection that is refused for what it sent. Before authentication the log is rate-limited. */
void stele_session_note_refusal(struct stele_session *session, const char *why);
/** Ends the pause for `reasons`. Reading goes on later, not inside this call, if no other reason is left. */
void stele_session_resume(struct stele_session *session, unsigned reasons);
/** Tries again to allocate the frame that waits for memory. The session may be gone afterwards. */
void stele_session_retry_frame(struct stele_session *session);
/** As stele_server_call_client, with the first client id that the connection sent. */
const char *stele_session_client(const struct stele_session *session, char out[STELE_BUDGET_CLIENT_BYTES]);
/** Gives a reference back. */
void stele_session_unref(struct stele_session *session);
/** Drops it and its calls, whatever is under way: at the end of the node. */
void stele_session_free(struct stele_session *session);

#endif
