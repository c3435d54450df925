/* What the admin calls share: a call that polls until it is answered, and the object that its answer becomes.
 * Functions that take a client need its lock. Across a poll they may keep its nodes, which are never removed. */
#ifndef STELE_CLIENT_ADMIN_INTERNAL_H
#define STELE_CLIENT_ADMIN_INTERNAL_H

#include "client/core/calls.h"
#include "client/core/nodes.h"

/** Like STELE_REQUIRE for an array, which may be NULL if it is empty. It also refuses a count that was negative. */
#define STELE_REQUIRE_ARRAY(array, count)                                                                              \
    if ((count) > ((array) != NULL ? (size_t)INT32_MAX : 0))                                                           \
    return stele_client__bad_array(__func__, #array, count)
struct stele_result stele_client__bad_array(const char *function, const char *array, size_t count);
/** CANCELLED if the call was woken, otherwise `err`. For a call that reports failed requests inside its result. */
STELE_MUST_CHECK enum stele_err stele_client__unless_woken(const struct stele_client *client, enum stele_err err,
                                                           struct stele_error *error);

/** A call that somebody waits for; `take` sees the answer while it lives and says in `err` how it went. */
struct stele_waited {
    struct stele_client_node *node; /* that is asked; NULL: whichever */
    enum stele_purpose purpose;     /* CONTROL, unless it says something else */
    struct stele_client *client;    /* set by wait_once */
    int32_t coordinator_id;         /* set by calls that find a coordinator */
    struct stele_call call;
    bool is_done;
    bool is_final;       /* the answer tells all: no retry whatever the error's class */
    bool is_change;      /* of what a cluster holds: refused, it may be because an earlier try did it */
    bool is_sent_once;   /* no try follows one whose outcome is unknown: a late copy could undo a later change */
    bool is_repeated;    /* an earlier attempt may have taken effect; set before `take` */
    bool declines_stale; /* Metadata of a node that is cut off is not taken, */
    bool is_stale;       /* which has happened in this try */
    bool leaves_stale;   /* later requests for whichever node also go to the better one, not to the bootstrap node */
    enum stele_err gone_err; /* of a deletion: the refusal that means success if it is repeated */
    enum stele_err err;
    void (*take)(struct stele_waited *waited, const struct stele_response *response);
    const struct stele_answer *answer; /* during `take`: the response with its records */
    struct stele_error *error;
    void *arg;
};

/** Tries until the answer tells all or the request's time has passed. */
STELE_MUST_CHECK enum stele_err stele_client__wait_for(struct stele_client *client, struct stele_waited *waited,
                                                       struct stele_request *request);
/** One try, given up at `until` or, of a node that was named, when it cannot be reached. */
STELE_MUST_CHECK enum stele_err stele_client__wait_once(struct stele_client *client, struct stele_waited *waited,
                                                        struct stele_request *request, int64_t until);
/** The same, and given up sooner if the request, or one step in the set-up of its connection, takes `attempt_ms`. */
STELE_MUST_CHECK enum stele_err stele_client__wait_briefly(struct stele_client *client, struct stele_waited *waited,
                                                           struct stele_request *request, int32_t attempt_ms,
                                                           int64_t until);
/** When an attempt is given up, at `until` or sooner. In a cluster, a quick read leaves a frozen node early, for
 * another node or a new leader. Its time doubles with each retry, so a slow node still gets to respond. */
int64_t stele_client__attempt_until(const struct stele_client *client, const struct stele_request *request,
                                    const struct stele_backoff *backoff, int64_t until);
/** Polls until a failed try may be made again. False: that is not before `until`, or never. A wake-up ends the
 * pause, and the next attempt reports it. */
bool stele_client__wait_to_retry(struct stele_client *client, struct stele_backoff *backoff, enum stele_err err,
                                 int64_t until);
/** Gives a failure a text, unless the node gave one; returns the failure. */
enum stele_err stele_client__explain(struct stele_client *client, struct stele_waited *waited);
/** Looks up a node's address. For a negative id *out_node is NULL, which means any node.
 * Errors: BROKER_ID_NOT_REGISTERED, and those of a metadata request. */
STELE_MUST_CHECK enum stele_err stele_client__find_node(struct stele_client *client, int32_t node_id,
                                                        struct stele_client_node **out_node, struct stele_error *error);
/** The partition of a request, whose topic id and leader epoch are filled in for every try. */
struct stele_place {
    const char *topic;
    int32_t partition;
    struct stele_uuid *topic_id;
    int32_t *leader_epoch;
};
/** The same as wait_for at the leader of a partition, wherever it moves. */
STELE_MUST_CHECK enum stele_err stele_client__wait_at_leader(struct stele_client *client, struct stele_waited *waited,
                                                             struct stele_request *request,
                                                             const struct stele_place *place);
/** The error of an answer with the node's own words, if it has some. UNKNOWN_TOPIC_OR_PARTITION is final: of a class
 * that may be tried again, since a new topic takes a moment to be known, but who asks wants to know. */
void stele_waited_end(struct stele_waited *waited, enum stele_err err, const char *message);
/** The error of somebody who named a topic that is not there. */
enum stele_err stele_client__no_topic(struct stele_error *error, const char *topic);
/** When a call that begins now is given up, */
int64_t stele_client__until_ms(const struct stele_client *client);
/** and how long the node that is asked may take, so that its answer comes before. */
int32_t stele_client__timeout_ms(const struct stele_client *client);

/* admin_groups.c */

/** Learns the cluster's nodes; a call that then asks them all skips those with `is_absent`. Polls. */
STELE_MUST_CHECK enum stele_err stele_client__learn_nodes(struct stele_client *client, struct stele_error *error);
/** Like wait_to_retry, with pauses that suit a coordinator's failover. A fenced request is not retried. */
bool stele_client__wait_for_groups(struct stele_client *client, struct stele_backoff *backoff, enum stele_err err,
                                   int64_t until);
/** Like explain, with `missing_text` if the node lacks the API. */
enum stele_err stele_client__explain_missing(struct stele_client *client, struct stele_waited *waited,
                                             const char *missing_text);
/** Whether the node that `waited` went to runs a release without transactions. */
bool stele_client__lacks_transactions(const struct stele_client *client, const struct stele_waited *waited);
/** Like wait_for, at the coordinator of a transactional id. */
STELE_MUST_CHECK enum stele_err stele_client__wait_at_txn_coordinator(struct stele_client *client,
                                                                      const char *transactional_id,
                                                                      struct stele_waited *waited,
                                                                      struct stele_request *request);
const char *stele_client__group_state(enum stele_group_state state);

/** An object that the caller frees at once. Functions that take memory from it give NULL when there is none, and
 * leave is_out_of_memory behind, so that one look at the end tells. */
struct stele_answer_memory {
    struct stele_arena arena;
    bool is_out_of_memory;
};

/** Memory with `bytes` of a zeroed object in it, or NULL; freed through the object. */
STELE_MUST_CHECK void *stele_answer_new(struct stele_client *client, size_t bytes);
struct stele_answer_memory *stele_answer_of(void *object);
/** NULL is fine. */
void stele_answer_free(void *object);
STELE_MUST_CHECK void *stele_answer_alloc(struct stele_answer_memory *memory, size_t bytes);
/** `count` and one more pointer. */
STELE_MUST_CHECK void *stele_answer_list(struct stele_answer_memory *memory, size_t count);
/** A copy; NULL stays NULL. */
const char *stele_answer_text(struct stele_answer_memory *memory, const char *text);
const char *stele_answer_uuid(struct stele_answer_memory *memory, const struct stele_uuid *uuid);
/** Of an error: `message`, or what is always said of it; "" for OK. */
const char *stele_answer_error(struct stele_answer_memory *memory, enum stele_err err, const char *message);
/** A list in `to` of structs of `type` made by `make` from the elements of an array of the message. */
#define STELE_ANSWER_LIST(memory, to, count, from, type, make)                                                         \
    do {                                                                                                               \
        type **list_ = stele_answer_list((memory), (count));                                                           \
        for (size_t i_ = 0; list_ != NULL && i_ < (count); i_++) {                                                     \
            list_[i_] = stele_answer_alloc((memory), sizeof(type));                                                    \
            if (list_[i_] != NULL)                                                                                     \
                make((memory), &(from)[i_], list_[i_]);                                                                \
        }                                                                                                              \
        (to) = (const type *const *)list_;                                                                             \
    } while (0)

/** The end of a call that brings an object: hands it out or frees it. */
struct stele_result stele_answer_finish(enum stele_err err, const struct stele_error *error, void *object,
                                        void **out_object);

/** What became of a partition, of which no leader is told and nothing lost. */
struct stele_partition_result stele_answer_outcome(struct stele_answer_memory *memory, const char *topic,
                                                   int32_t partition, enum stele_err err, const char *message);
/** By topic and partition; not when the memory ran out. */
void stele_answer_sort_outcomes(struct stele_partition_results *outcomes);

#endif
