/* The public calls of a transactor. They check its state, start the steps (transactor_steps.c), and wait. */
#include "client/core/events.h"
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { FIND_PATIENCE_MS = 2000, ID_BYTES_MAX = INT16_MAX };

struct stele_txn_result stele_transactor__result(int outcome, enum stele_err err, const char *format, ...)
{
    struct stele_txn_result result = {.outcome = outcome, .code = (int)err};
    va_list args;
    va_start(args, format);
    (void)vsnprintf(result.text, sizeof(result.text), format, args);
    va_end(args);
    return result;
}

static struct stele_txn_result done(void)
{
    return (struct stele_txn_result){.outcome = STELE_TXN_DONE};
}

static struct stele_txn_result refuse(const char *text)
{
    return stele_transactor__result(STELE_TXN_REFUSED, STELE_INVALID_ARGUMENT, "%s", text);
}

struct stele_txn_result stele_transactor__refusal(const struct stele_transactor *transactor)
{
    const struct stele_result refusal = stele_client__refusal(STELE_CLIENT_OF(transactor));
    return refuse(refusal.text);
}

/* The result of a call that the transactor's state does not allow. */
static struct stele_txn_result refuse_now(const struct stele_transactor *transactor)
{
    static const char *const by_call[] = {
        [CALL_INIT] = "init has not reported its end; call it again",
        [CALL_COMMIT] = "commit has not reported its outcome; call it again",
        [CALL_ABORT] = "abort has not reported its end; call it again",
    };
    static const char *const by_state[] = {
        [TRANSACTOR_NEW] = "the transactor is not initialized; call init",
        [TRANSACTOR_READY] = "no transaction is open; call begin",
        [TRANSACTOR_OPEN] = "a transaction is open; commit or abort it",
        [TRANSACTOR_CLOSED] = "the transaction can only be committed or aborted now",
    };
    if (transactor->state == TRANSACTOR_FENCED)
        return transactor->result;
    return refuse(by_call[transactor->call] != NULL ? by_call[transactor->call] : by_state[transactor->state]);
}

static bool is_idle_in(const struct stele_transactor *transactor, enum transactor_state state)
{
    return transactor->state == state && transactor->call == CALL_NONE;
}

static bool has_transaction(const struct stele_transactor *transactor)
{
    return transactor->state == TRANSACTOR_OPEN || transactor->state == TRANSACTOR_CLOSED;
}

struct stele_txn_result stele_transactor__check_open(const struct stele_transactor *transactor)
{
    if (has_transaction(transactor) && transactor->failure.err != STELE_OK)
        return stele_transactor__must_abort(transactor);
    return transactor->state == TRANSACTOR_OPEN ? done() : refuse_now(transactor);
}

void stele_transactor__note_work(struct stele_transactor *transactor)
{
    if (!transactor->needs_end)
        transactor->started_ms = stele_client__now_ms(transactor->client);
    transactor->needs_end = true;
}

/* Claims */

enum stele_err stele_transactor__claim(struct stele_transactor *transactor, const char *topic,
                                       struct topic_claim **out_claim, struct stele_error *error)
{
    for (struct stele_list *at = transactor->claims.next; at != &transactor->claims; at = at->next) {
        const struct topic_claim *other = STELE_CONTAINER_OF(at, struct topic_claim, link);
        if (strcmp(other->topic, topic) == 0)
            return stele_error_set(error, STELE_INVALID_ARGUMENT, "topic '%.250s' %s", topic,
                                   other->has_producer
                                       ? "already has a producer of this transactor; use that one"
                                       : "got records in this transaction from a producer that was freed; keep that "
                                         "producer, or commit or abort first");
    }
    const size_t bytes = strlen(topic) + 1;
    struct topic_claim *claim = stele_mem_alloc(transactor->client->env->mem, STELE_MEM_CLIENT, sizeof(*claim) + bytes);
    if (claim == NULL)
        return STELE_NO_MEMORY;
    claim->has_producer = true;
    memcpy(claim->topic, topic, bytes);
    stele_list_init(&claim->link);
    stele_list_push(&transactor->claims, &claim->link);
    *out_claim = claim;
    return STELE_OK;
}

void stele_transactor__release(struct stele_transactor *transactor, struct topic_claim *claim)
{
    if (claim == NULL)
        return;
    claim->has_producer = false;
    if (claim->has_sent)
        return;
    stele_list_remove(&claim->link);
    stele_mem_free(transactor->client->env->mem, claim);
}

void stele_transactor__reset_claims(struct stele_transactor *transactor)
{
    for (struct stele_list *at = transactor->claims.next; at != &transactor->claims;) {
        struct topic_claim *claim = STELE_CONTAINER_OF(at, struct topic_claim, link);
        at = at->next;
        claim->has_sent = false;
        if (!claim->has_producer)
            stele_transactor__release(transactor, claim);
    }
}

/* Creating and freeing */

static enum stele_err set_up(struct stele_transactor *transactor, const char *id, const struct stele_setting *settings,
                             struct stele_error *error)
{
    struct stele_client *client = transactor->client;
    struct stele_settings *set = NULL;
    if (id == NULL || id[0] == 0 || strlen(id) > ID_BYTES_MAX)
        return stele_error_set(error, STELE_INVALID_ARGUMENT, "a transactional id must have 1 to %d bytes",
                               (int)ID_BYTES_MAX);
    enum stele_err err = stele_client__settings(client, settings, &set, error);
    if (err != STELE_OK)
        return err;
    transactor->timeout_ms = (int32_t)stele_settings_int(set, "transaction.timeout.ms");
    transactor->request_timeout_ms = stele_settings_int(set, "request.timeout.ms");
    stele_settings_free(set);
    transactor->id = stele_mem_string(client->env->mem, STELE_MEM_CLIENT, id);
    return transactor->id == NULL ? STELE_NO_MEMORY : STELE_OK;
}

struct stele_transactor *stele_transactor_new(struct stele_client *client, const char *transactional_id,
                                              const struct stele_setting *settings, struct stele_result *result)
{
    STELE_CALL_NEW(client, result);
    struct stele_error error = {.text = ""};
    struct stele_transactor *transactor = stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, sizeof(*transactor));
    enum stele_err err = STELE_NO_MEMORY;
    if (transactor != NULL) {
        transactor->client = client;
        err = set_up(transactor, transactional_id, settings, &error);
    }
    if (result != NULL)
        *result = stele_client__result(err, error.text);
    if (err != STELE_OK) {
        stele_mem_free(client->env->mem, transactor);
        return NULL;
    }
    transactor->part = (struct stele_client_part){.tick = stele_transactor__tick,
                                                  .deadline = stele_transactor__deadline,
                                                  .forked = stele_transactor__forked,
                                                  .is_transactional = true};
    transactor->identity = (struct stele_txn_identity){-1, -1};
    stele_list_init(&transactor->producers);
    stele_list_init(&transactor->claims);
    stele_list_init(&transactor->offsets.requests);
    stele_coordinator__init(&transactor->coordinator, client, client->env, client->driver->net, "", FIND_PATIENCE_MS);
    transactor->coordinator.transactional_id = transactor->id;
    stele_client__add_part(client, &client->consumers, &transactor->part); /* which are ticked after the producers */
    return transactor;
}

void stele_transactor_free(struct stele_transactor *transactor)
{
    if (transactor == NULL)
        return;
    struct stele_mem *mem = transactor->client->env->mem;
    STELE_CALL_FREE(transactor->client, &transactor->part);
    if (!stele_list_is_empty(&transactor->producers)) {
        stele_client__warn(transactor->client,
                           "a transactor was not freed, because it has producers; free those first");
        return;
    }
    stele_client__remove_part(&transactor->part);
    stele_transactor__reset_claims(transactor);
    stele_transactor__free_offsets(transactor);
    stele_coordinator__deinit(&transactor->coordinator);
    stele_mem_free(mem, transactor->id);
    stele_mem_free(mem, transactor);
}

struct stele_txn_identity stele_transactor_identity(const struct stele_transactor *transactor)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(transactor), ((struct stele_txn_identity){-1, -1}));
    return transactor->identity;
}

/* Waiting */

/* Invariant 2. */
static bool may_be_committed(const struct stele_transactor *transactor)
{
    if (transactor->call != CALL_COMMIT)
        return false;
    if (transactor->step == TXN_STEP_DONE)
        return transactor->result.outcome == STELE_TXN_DONE;
    return transactor->is_in_doubt || (transactor->step == TXN_STEP_END && transactor->is_calling);
}

/* Why the records or offsets are not acknowledged yet; code 0 if nothing has gone wrong. */
static struct stele_result flush_trouble(const struct stele_transactor *transactor)
{
    const struct offset_sender *offsets = &transactor->offsets;
    for (struct stele_list *at = transactor->producers.next; at != &transactor->producers; at = at->next) {
        const struct stele_result error =
            stele_producer__last_error(STELE_CONTAINER_OF(at, struct stele_producer, transactor_link));
        if (error.code != 0)
            return error;
    }
    return stele_client__result(offsets->request_count > 0 ? offsets->coordinator.trouble.err : STELE_OK,
                                offsets->coordinator.trouble.text);
}

static struct stele_txn_result unfinished(const struct stele_transactor *transactor)
{
    const struct stele_error *trouble = &transactor->coordinator.trouble;
    const char *why = trouble->err != STELE_OK ? trouble->text : "the transaction coordinator has not responded yet";
    if (transactor->step == TXN_STEP_FLUSH || transactor->step == TXN_STEP_DRAIN) {
        const struct stele_result last = flush_trouble(transactor);
        return stele_transactor__result(STELE_TXN_RETRY, STELE_REQUEST_TIMED_OUT,
                                        "%zu records and %zu offset commits are still pending%s%.400s",
                                        stele_transactor__pending(transactor), transactor->offsets.request_count,
                                        last.code != 0 ? "; last error: " : "", last.text);
    }
    if (may_be_committed(transactor))
        return stele_transactor__result(STELE_TXN_UNKNOWN, STELE_REQUEST_TIMED_OUT,
                                        "the outcome of the commit is not known yet: %.400s", why);
    return stele_transactor__result(STELE_TXN_RETRY, STELE_REQUEST_TIMED_OUT, "%s", why);
}

static struct stele_txn_result wait_for_call(struct stele_transactor *transactor, int wait_ms)
{
    struct stele_client *client = transactor->client;
    int64_t left_ms = wait_ms < 0 ? transactor->request_timeout_ms : wait_ms;
    const int64_t until_ms = stele_client__now_ms(client) + left_ms;
    stele_transactor__advance(transactor);
    /* A callback cannot wait: the steps need the delivery callbacks behind it. */
    while (transactor->step != TXN_STEP_DONE && left_ms > 0 && !stele_client__is_in_callback(client) &&
           !stele_client__is_woken(client)) {
        (void)stele_client__poll(client, &transactor->part, until_ms);
        left_ms = until_ms - stele_client__now_ms(client);
    }
    if (transactor->step != TXN_STEP_DONE && stele_client__is_woken(client))
        return stele_transactor__result(unfinished(transactor).outcome, STELE_CANCELLED, STELE_WOKEN_TEXT);
    if (transactor->step != TXN_STEP_DONE)
        return unfinished(transactor);
    transactor->call = CALL_NONE;
    return transactor->result;
}

/* The calls */

struct stele_txn_result stele_transactor_init(struct stele_transactor *transactor, int wait_ms)
{
    STELE_TXN_CALL(transactor);
    if (is_idle_in(transactor, TRANSACTOR_NEW)) {
        transactor->identity = (struct stele_txn_identity){-1, -1};
        transactor->call = CALL_INIT;
        transactor->step = TXN_STEP_INIT;
    }
    if (transactor->call == CALL_INIT)
        return wait_for_call(transactor, wait_ms);
    return is_idle_in(transactor, TRANSACTOR_READY) ? refuse("the transactor is initialized already")
                                                    : refuse_now(transactor);
}

struct stele_txn_result stele_transactor_begin(struct stele_transactor *transactor)
{
    STELE_TXN_CALL(transactor);
    if (!is_idle_in(transactor, TRANSACTOR_READY))
        return refuse_now(transactor);
    transactor->state = TRANSACTOR_OPEN;
    transactor->has_sent = false;
    transactor->begin_order = ++transactor->client->order;
    for (struct stele_list *at = transactor->producers.next; at != &transactor->producers; at = at->next)
        stele_producer__begin(STELE_CONTAINER_OF(at, struct stele_producer, transactor_link));
    return done();
}

struct stele_txn_result stele_transactor_resume(struct stele_transactor *transactor, struct stele_txn_identity identity)
{
    STELE_TXN_CALL(transactor);
    if (identity.producer_id < 0 || identity.producer_epoch < 0 || identity.producer_epoch > INT16_MAX)
        return refuse("resume needs the producer id and epoch of a prepared transaction that is not empty");
    if (!is_idle_in(transactor, TRANSACTOR_NEW))
        return transactor->state == TRANSACTOR_FENCED ? transactor->result : refuse("resume must come before init");
    transactor->identity = identity;
    transactor->state = TRANSACTOR_CLOSED;
    transactor->needs_end = transactor->is_resumed = true;
    return done();
}

/* Starts prepare or commit, unless another call has to report first. */
static void start_flush(struct stele_transactor *transactor, enum transactor_call call)
{
    if (!has_transaction(transactor) || transactor->call == call ||
        (transactor->call != CALL_NONE && transactor->call != CALL_PREPARE))
        return;
    transactor->state = TRANSACTOR_CLOSED;
    transactor->call = call;
    if (transactor->step == TXN_STEP_DONE)
        transactor->step = TXN_STEP_FLUSH;
    for (struct stele_list *at = transactor->producers.next; at != &transactor->producers; at = at->next)
        stele_producer__stop_lingering(STELE_CONTAINER_OF(at, struct stele_producer, transactor_link));
}

struct stele_txn_result stele_transactor_prepare(struct stele_transactor *transactor, int wait_ms,
                                                 struct stele_txn_identity *out_identity)
{
    STELE_TXN_CALL(transactor);
    if (out_identity == NULL)
        return refuse("stele_transactor_prepare: out_identity must not be NULL");
    start_flush(transactor, CALL_PREPARE);
    if (transactor->call != CALL_PREPARE)
        return refuse_now(transactor);
    struct stele_txn_result result = wait_for_call(transactor, wait_ms);
    /* An empty transaction ends without a new epoch, so its pair will name the next one. */
    if (result.outcome == STELE_TXN_DONE)
        *out_identity = transactor->needs_end ? transactor->identity : (struct stele_txn_identity){-1, -1};
    return result;
}

struct stele_txn_result stele_transactor_commit(struct stele_transactor *transactor, unsigned flags, int wait_ms)
{
    STELE_TXN_CALL(transactor);
    start_flush(transactor, CALL_COMMIT);
    if (transactor->call != CALL_COMMIT)
        return refuse_now(transactor);
    transactor->commit_flags = flags;
    return wait_for_call(transactor, wait_ms);
}

struct stele_txn_result stele_transactor_abort(struct stele_transactor *transactor, int wait_ms)
{
    STELE_TXN_CALL(transactor);
    if (transactor->call == CALL_ABORT)
        return wait_for_call(transactor, wait_ms);
    if (!has_transaction(transactor) || may_be_committed(transactor))
        return refuse_now(transactor);
    if (!transactor->is_resumed) /* which may be committed already, and only its coordinator knows */
        stele_transactor__fail(transactor, STELE_CANCELLED, "abort was called");
    transactor->state = TRANSACTOR_CLOSED;
    transactor->call = CALL_ABORT;
    if (transactor->step != TXN_STEP_INIT) /* which aborts too */
        transactor->step = transactor->needs_end ? TXN_STEP_END : TXN_STEP_DRAIN;
    return wait_for_call(transactor, wait_ms);
}
