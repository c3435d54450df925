/* The asking side of the native protocol: a connection that is made when there is something to say, SASL and the hello
 * in front of everything, requests that leave in order and are answered in the same order. Clients and nodes use it
 * alike. If the node limits the SASL session, the link re-authenticates before the first call that is sent near or
 * after its end, so an idle link costs nothing.
 *
 * `done` and `changed` are called by the net's handlers, by tick, by cancel and drop (for other calls), never from
 * inside stele_link_call. */
#ifndef STELE_PROTO_LINK_H
#define STELE_PROTO_LINK_H

#include "base/address.h"
#include "base/env.h"
#include "base/list.h"
#include "base/net.h"
#include "base/timing_wheel.h"
#include "proto/codec.h"

/** What a request brought; borrowed for the call of `done`. Ref `frame` to keep the record bytes, which lie in it. */
struct stele_answer {
    const struct stele_response *response;
    struct stele_buf *frame;
    const uint8_t *records;
    size_t records_bytes;
};

struct stele_call;
struct stele_credentials;
struct stele_link;
/** The answer is all NULL unless err is OK, and for a oneway call. A connection that ends is told as CLOSED or
 * REQUEST_TIMED_OUT: whether the node did what was asked is not known then. See also `rejections_max`. */
typedef void (*stele_call_done)(struct stele_call *call, enum stele_err err, const struct stele_answer *answer);

/** One request under way; embedded in what waits for it. */
struct stele_call {
    struct stele_list link;
    enum stele_api api;
    int32_t attempt_ms; /* of stele_link_set_attempt */
    uint64_t correlation_id;
    int64_t deadline_ms;
    int64_t send_by_ms; /* later it times out instead of being sent, however late the link is ticked; 0: no limit */
    struct stele_buf *frame;   /* header and message; the call's */
    struct stele_buf *records; /* or NULL; a reference of the call's */
    bool is_sent;
    bool is_oneway; /* no answer comes (acks=0): done, without a response, once it is sent */
    /* The request timeout starts when it is sent or a connection fails, so it can wait in a long queue. Until then
     * only the deadline of stele_link_set_deadline applies. */
    bool may_queue;
    bool may_trickle; /* the request timeout starts again whenever a part of its response arrives */
    int32_t spare_ms; /* by how much the steps of a set-up may still postpone the deadline */
    stele_call_done done;
    /* For a fetch that gets several responses, or is renewed: takes each but the last, with OK, and the request timeout
     * starts again. The last one is to the latest request and lacks has_more. NULL: there is one response. */
    stele_call_done responded;
    uint64_t first_correlation_id; /* before any stele_link_renew */
};

/** The position of each API in proto/api.def. */
enum {
#define STELE_API(key, name, ...) STELE_API_INDEX_##name,
#include "proto/api.def"
#undef STELE_API
    STELE_API_COUNT
};

/** When the next try may be made; all zero before the first failure. */
struct stele_backoff {
    int32_t attempts;
    int64_t at_ms;
};

/** The time after the next failure: `first_ms`, doubled with every attempt up to `most_ms`, 20 % more or less by chance
 * so that many do not come at once. */
void stele_backoff_next(struct stele_backoff *backoff, struct stele_env *env, int64_t first_ms, int64_t most_ms);

/** What all links of one libstele client share, whatever their group. Such a link may be ticked long after its
 * deadline, because the application has paused; it then gives the node a little more time, a few times in a row. */
struct stele_link_client {
    /* A link has become ready (OK), or is about to lose its connection or attempt; `text` says why. */
    void (*changed)(struct stele_link_client *links, const struct stele_link *link, enum stele_err why,
                    const char *text);
    /* As `get` of a stele_token_source. LOCKED: the link waits, and calls again in each tick. */
    enum stele_err (*get_token)(struct stele_link_client *links, char *out_token, struct stele_error *error);
    bool has_progressed; /* a response has come or a connection has ended; the owner clears this */
};

/** What the links of one program have in common. The texts are the owner's. */
struct stele_link_group {
    struct stele_env *env;
    struct stele_net *net;
    /* If set, each link runs its deadlines on this wheel, which must need no memory to arm a timer. Otherwise the owner
     * calls stele_link_tick at stele_link_deadline. */
    struct stele_timing_wheel *wheel;
    void *owner;                      /* for the owner's callbacks */
    struct stele_link_client *client; /* NULL outside of libstele */
    enum stele_mem_tag tag;
    struct stele_arena arena; /* scratch of encoding and decoding */
    uint64_t next_correlation_id;

    const char *client_id;
    const char *software_name;
    enum stele_role role;
    int32_t node_id;
    const char *cluster_id;
    const struct stele_credentials *credentials; /* proto/sasl_client.h; NULL: no SASL */

    int64_t request_timeout_ms;
    int64_t set_up_timeout_ms; /* with `client`, for each step: TCP and TLS, each SASL request, and the hello */
    int64_t backoff_ms, backoff_max_ms; /* between two connections */
    int32_t in_flight_max;              /* requests without an answer, on one connection */
    /* After so many connections of a link were rejected (TLS_FAILED), its waiting calls fail with that error. A client
     * gives each bootstrap address one attempt. A SASL refusal fails them at once, and new calls too until the next
     * attempt is due. 0: calls wait for their deadlines. */
    int32_t rejections_max;
    bool has_scouts;    /* a slow connection attempt is raced (proto/link_scout.h) */
    uint64_t waits;     /* how often the owner has waited for the net; for stele_link_stall_ms */
    bool looks_at_apis; /* what the other side does not serve fails with UNSUPPORTED_VERSION */

    /* Sees the response to every connection's hello, also a refusal. May be NULL. */
    void (*greeted)(const struct stele_link *link, const struct stele_hello_response *hello);

    bool has_queued;                      /* sent or connected since the owner last looked */
    char trouble[STELE_ERROR_TEXT_BYTES]; /* why the last connection ended or was not made; "" when all is well */
    bool is_trouble_refusal;              /* that text is from a node, which therefore runs */
    bool is_net_gone; /* set by the owner before it frees its links; their connections went with the net */
    struct stele_scram_cache *keys; /* proto/link_login.c; NULL until the first exchange */
    int64_t quiet_until_ms;         /* no failed exchange is logged before */
};

struct stele_link {
    struct stele_link_group *group;
    /* The address of the next connection, "HOST:PORT". */
    void (*next_address)(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES]);
    /* It is ready (OK) or gone; may be NULL. */
    void (*changed)(struct stele_link *link, enum stele_err err);

    /* Only this node may answer the hello; another one counts as unreachable. -1, as after init: any node. */
    int32_t node_id;
    /* So many nodes in a row that are cut off from their controller are passed over for the next address. */
    int32_t passed_over_max, passed_over;

    struct stele_conn *conn;           /* NULL: not connected */
    bool is_admin;                     /* the owner's: it comes as ADMIN, whatever the group is */
    bool is_ready;                     /* hello was answered, */
    bool is_unserved[STELE_API_COUNT]; /* and these APIs, in the order of api.def, are not served */
    bool may_refuse;                   /* one of the calls may be of another: looked for by the next tick */
    bool has_sent_oneway;              /* on this connection */
    enum stele_err failure;            /* of a send, or see stele_link_expire; the next tick ends the connection */
    enum stele_err start_error;        /* why no connection could be started; the next tick passes it to `changed` */
    int64_t set_up_ms;                 /* when a connection that is not ready is given up */
    struct stele_backoff backoff;      /* no new connection before; reset by a hello that succeeds */
    char address[STELE_ADDRESS_BYTES]; /* of the connection */
    int32_t own_address_at;            /* address_at before this connection's scouts moved it */
    int32_t address_at;                /* the owner's, for next_address */
    int32_t rejections;                /* since it was last ready */
    int32_t sent_count;                /* calls that wait for an answer */
    size_t queued_bytes;               /* handed to the net and not sent */
    struct stele_list calls;           /* sent ones first, in order; then those that wait */
    int64_t due_ms;                    /* no call's deadline is sooner */
    int64_t active_ms;                 /* when bytes last came, or the link ceased to be idle */
    int64_t heard_ms;                  /* when bytes last came */
    uint64_t active_waits;             /* the group's `waits` at active_ms */
    struct stele_link_scout *scout;    /* NULL: none */
    int64_t scout_ms;                  /* when the next scout of this connection attempt starts */
    int32_t scout_count;               /* how many it has had */
    struct stele_call hello;           /* also carries the SASL requests */
    struct stele_link_login *login;    /* NULL: no SASL exchange is under way */
    enum stele_err refusal;            /* of the last attempt, by SASL, if it fails new calls; otherwise OK */
    int64_t relogin_ms;                /* from then on a call waits for a re-authentication; INT64_MAX: never */
    int64_t session_end_ms;            /* the node may refuse requests from then on */
    bool is_relogin_due;               /* a call waits for it: begun by the next tick */
    bool awaits_token;                 /* its login begins in a tick in which `get_token` has one */
    int32_t late_ticks;                /* that extended its deadlines, since it was last active */
    struct stele_timer timer;          /* with the group's `wheel`; it may be early */
    uint8_t head[8];
    size_t head_bytes;
    struct stele_buf *incoming;
    uint32_t message_bytes;
};

/** Everything else zero, then set by the owner. */
void stele_link_group_init(struct stele_link_group *group, struct stele_env *env, struct stele_net *net,
                           enum stele_mem_tag tag);
void stele_link_group_deinit(struct stele_link_group *group);

void stele_link_init(struct stele_link *link, struct stele_link_group *group);
/** No call may be left. */
void stele_link_close(struct stele_link *link);
/** Forgets everything without a call: the net is gone, or goes with what it has of the link. Not with scouts. */
void stele_link_abandon(struct stele_link *link);
/** Queues a request; `call->done` is called exactly once unless it is cancelled. The deadline is request_timeout_ms
 * from now, except with `may_queue`. Errors: NO_MEMORY, TOO_LARGE. */
STELE_MUST_CHECK enum stele_err stele_link_call(struct stele_link *link, struct stele_call *call,
                                                struct stele_request *request, struct stele_buf *records);
/** Whether stele_link_renew can send now. */
bool stele_link_may_renew(const struct stele_link *link, const struct stele_call *call);
/** Sends a further request for the link's only call, which has `responded`. The call gets its correlation id and keeps
 * its deadline. Responses to its earlier requests may still come, or never. Errors: NO_MEMORY, TOO_LARGE; the call is
 * then unchanged. */
STELE_MUST_CHECK enum stele_err stele_link_renew(struct stele_link *link, struct stele_call *call,
                                                 struct stele_request *request);
/** Gives a queued or sent call another deadline. */
void stele_link_set_deadline(struct stele_link *link, struct stele_call *call, int64_t deadline_ms);
/** Gives a queued call `attempt_ms` from now, and again from each step in the set-up of its connection, but no time
 * beyond `until_ms`. So a short attempt leaves a silent node early, and still reaches a distant one. */
void stele_link_set_attempt(struct stele_link *link, struct stele_call *call, int64_t attempt_ms, int64_t until_ms);
/** Forgets a call: `done` is not called any more. A sent one closes its connection, since its answer would come. */
void stele_link_cancel(struct stele_link *link, struct stele_call *call);
/** Ends the connection, if there is one: calls that were sent fail with CLOSED. Discards `start_error`. */
void stele_link_drop(struct stele_link *link);
/** If the link is ready and nothing has come since `since_ms`, the next tick ends the connection, and calls that were
 * sent fail with REQUEST_TIMED_OUT. Further calls wait for the next connection. No callback runs inside. */
void stele_link_expire(struct stele_link *link, int64_t since_ms);
/** Does what is due: connects, gives up what is late. */
void stele_link_tick(struct stele_link *link, int64_t now_ms);
/** When tick has something to do; INT64_MAX: never. */
int64_t stele_link_deadline(const struct stele_link *link);
/** When the link counts as stalled: calls are pending, and nothing has come for a second plus `hold_ms`, the time for
 * which the node may hold a response. INT64_MAX: no call is pending. The time is not reached before the owner has
 * waited for the net twice, once to write and once to read, so an owner that rarely polls sees no false stall. */
int64_t stele_link_stall_ms(const struct stele_link *link, int64_t hold_ms);

#endif
