/* What the admin calls share: polling until they are answered, and the objects that answers become. */
#include "client/admin/admin_internal.h"

#include "base/guard.h"

#include <stdio.h>
#include <string.h>

enum { QUICK_ATTEMPT_MS = 1000, QUICK_DOUBLINGS_MAX = 20 };
enum { OTHER_NODE_MS = 500, OTHER_NODES_MS = 2000, PASSED_OVER_MS = 15000 };
enum { GUARD_ADMIN_CALLS_SHARE_A_LINK = 2500, GUARD_WAKE_VOIDS_RESULT = 2501 };

struct stele_result stele_client__bad_array(const char *function, const char *array, size_t count)
{
    if (count <= INT32_MAX)
        return stele_client__null_argument(function, array);
    return stele_client__failure(STELE_INVALID_ARGUMENT, "%s: %s cannot have %zu elements", function, array, count);
}

enum stele_err stele_client__unless_woken(const struct stele_client *client, enum stele_err err,
                                          struct stele_error *error)
{
    if (stele_client__is_woken(client) && STELE_GUARD(GUARD_WAKE_VOIDS_RESULT))
        return stele_error_set(error, STELE_CANCELLED, STELE_WOKEN_TEXT);
    return err;
}

static void waited_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_waited *waited = STELE_CONTAINER_OF(call, struct stele_waited, call);
    waited->is_done = waited->client->has_news = true;
    waited->err = err;
    waited->answer = err == STELE_OK ? answer : NULL;
    waited->is_stale = err == STELE_OK && waited->declines_stale && answer->response->body.metadata.is_cut_off;
    if (waited->is_stale)
        waited->err = stele_client__take_nodes(waited->client, answer->response->body.metadata.nodes,
                                               answer->response->body.metadata.node_count);
    else if (err == STELE_OK)
        waited->take(waited, answer->response);
    else if (stele_sasl_is_refusal(err))
        stele_waited_end(waited, err, waited->client->group.trouble);
}

/* Requests that change nothing and that a healthy node answers from memory. */
static bool is_quick(const struct stele_request *request)
{
    if (request->header.api == STELE_API_METADATA)
        return !request->body.metadata.allow_auto_topic_creation;
    if (request->header.api != STELE_API_LIST_OFFSETS || request->body.list_offsets.partition_count == 0)
        return false;
    int64_t time_ms = request->body.list_offsets.partitions[0].timestamp;
    return time_ms == STELE_TIME_LATEST || time_ms == STELE_TIME_EARLIEST;
}

int64_t stele_client__attempt_until(const struct stele_client *client, const struct stele_request *request,
                                    const struct stele_backoff *backoff, int64_t until)
{
    int64_t attempt_ms = (int64_t)QUICK_ATTEMPT_MS << stele_min_i64(backoff->attempts, QUICK_DOUBLINGS_MAX);
    if (!client->is_cluster || !is_quick(request))
        return until;
    return stele_min_i64(until, stele_client__now_ms(client) + attempt_ms);
}

static enum stele_err end_by_wake(struct stele_waited *waited)
{
    waited->is_done = waited->is_final = true;
    waited->err = stele_error_set(waited->error, STELE_CANCELLED, STELE_WOKEN_TEXT);
    return waited->err;
}

/* Responses come in order, and a timeout closes the connection. So an attempt that is queued behind the admin call of
 * another thread or a callback must not time out first. */
static int64_t outlast_earlier_calls(const struct stele_link *link, const struct stele_call *call, int64_t until)
{
    for (struct stele_list *at = link->calls.next; at != &link->calls; at = at->next) {
        const struct stele_call *other = STELE_CONTAINER_OF(at, struct stele_call, link);
        if (other != call && other->done == waited_done && STELE_GUARD(GUARD_ADMIN_CALLS_SHARE_A_LINK))
            until = stele_max_i64(until, other->deadline_ms);
    }
    return until;
}

static void limit_attempt(struct stele_link *link, struct stele_call *call, int64_t attempt_ms, int64_t until)
{
    const int64_t now_ms = stele_env_mono_ms(link->group->env);
    const int64_t first_ms = outlast_earlier_calls(link, call, stele_min_i64(now_ms + attempt_ms, until));
    stele_link_set_attempt(link, call, first_ms - now_ms,
                           stele_min_i64(call->deadline_ms, stele_max_i64(first_ms, until)));
}

enum stele_err stele_client__wait_briefly(struct stele_client *client, struct stele_waited *waited,
                                          struct stele_request *request, int32_t attempt_ms, int64_t until)
{
    struct stele_client_node *node = waited->node != NULL ? waited->node : &client->any;
    waited->client = client;
    waited->call = (struct stele_call){.done = waited_done};
    stele_list_init(&waited->call.link);
    waited->is_done = false;
    waited->is_final = false;
    waited->error->text[0] = 0;
    (void)stele_client__catch_up(client);
    waited->err = stele_client__is_woken(client)
                      ? end_by_wake(waited)
                      : stele_client__call(node, waited->purpose, &waited->call, request, NULL);
    if (waited->err != STELE_OK)
        return waited->err;
    limit_attempt(&node->links[waited->purpose], &waited->call, attempt_ms, until);
    while (!waited->is_done) {
        (void)stele_client__poll(client, NULL, stele_client__now_ms(client) + 1000);
        if (!waited->is_done && stele_client__is_woken(client)) {
            stele_client__cancel(node, waited->purpose, &waited->call);
            return end_by_wake(waited);
        }
        if (!waited->is_done && stele_client__is_unreached(node, waited->purpose, &waited->call)) {
            stele_client__cancel(node, waited->purpose, &waited->call);
            waited->err = STELE_UNREACHABLE;
            break;
        }
    }
    return waited->err;
}

enum stele_err stele_client__wait_once(struct stele_client *client, struct stele_waited *waited,
                                       struct stele_request *request, int64_t until)
{
    return stele_client__wait_briefly(client, waited, request, INT32_MAX, until);
}

/* True: another node has responded that is not cut off. Those that do not are passed over for a while, so that a
 * cluster without a quorum delays only the first call. */
static bool ask_other_nodes(struct stele_client *client, struct stele_waited *waited, struct stele_request *request,
                            int64_t until)
{
    for (struct stele_list *at = client->nodes.next; at != &client->nodes; at = at->next) {
        const int64_t now_ms = stele_client__now_ms(client);
        waited->node = STELE_CONTAINER_OF(at, struct stele_client_node, link);
        if (now_ms >= until || now_ms < waited->node->silent_until_ms)
            continue;
        waited->answer = NULL;
        waited->err = stele_client__wait_briefly(client, waited, request, OTHER_NODE_MS, until);
        if (waited->answer != NULL && !waited->is_stale) {
            if (waited->leaves_stale)
                stele_client__prefer_node(client, waited->node);
            return true;
        }
        if (waited->err == STELE_CANCELLED)
            break;
        waited->node->silent_until_ms = stele_client__now_ms(client) + PASSED_OVER_MS;
    }
    return false;
}

/* One try. Metadata from whichever node comes from one that is cut off only if no better one responds soon. */
static enum stele_err try_once(struct stele_client *client, struct stele_waited *waited, struct stele_request *request,
                               int64_t attempt_until, int64_t until)
{
    waited->declines_stale = request->header.api == STELE_API_METADATA && waited->node == NULL;
    if (!waited->declines_stale)
        return stele_client__wait_once(client, waited, request, attempt_until);
    waited->is_stale = false;
    waited->err = stele_client__wait_once(client, waited, request, attempt_until);
    const int64_t now_ms = stele_client__now_ms(client);
    const bool is_taken =
        !waited->is_stale ||
        ask_other_nodes(client, waited, request, now_ms + stele_min_i64((until - now_ms) / 2, OTHER_NODES_MS));
    waited->node = NULL;
    waited->declines_stale = false;
    return is_taken ? waited->err : stele_client__wait_once(client, waited, request, until);
}

bool stele_client__wait_to_retry(struct stele_client *client, struct stele_backoff *backoff, enum stele_err err,
                                 int64_t until)
{
    if (err == STELE_CANCELLED || !stele_client__retry(client, backoff, err) || backoff->at_ms >= until)
        return false;
    (void)stele_client__pause(client, backoff->at_ms); /* the next attempt reports a wake-up */
    return true;
}

enum stele_err stele_client__explain(struct stele_client *client, struct stele_waited *waited)
{
    enum stele_err err = waited->err;
    if (waited->error->text[0] != 0)
        return err;
    if (err == STELE_UNSUPPORTED_VERSION)
        return stele_error_set(waited->error, err, "the node does not support this request: it runs an older version");
    if (err == STELE_TLS_FAILED && client->group.trouble[0] != 0)
        return stele_error_set(waited->error, err, "%s", client->group.trouble);
    if (err != STELE_CLOSED && err != STELE_REQUEST_TIMED_OUT && err != STELE_UNREACHABLE)
        return stele_error_set(waited->error, err, "%s", stele_err_text(err));
    if (client->group.trouble[0] != 0 && client->group.is_trouble_refusal)
        return stele_error_set(waited->error, err, "no node served the request in time (%.400s)",
                               client->group.trouble);
    bool is_named = waited->node != NULL && waited->node->node_id >= 0;
    return stele_error_set(waited->error, err, "no response from %.150s (%.250s): is steled running there?",
                           is_named ? waited->node->address : client->bootstrap,
                           client->group.trouble[0] != 0 ? client->group.trouble : stele_err_text(err));
}

/* A change that is there already, or cannot be any more, was perhaps made by the try before; one that was refused may
 * be made by the try after. */
static enum stele_err tell_doubt(struct stele_waited *waited, const char *which)
{
    char text[STELE_ERROR_TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "%s", waited->error->text);
    return stele_error_set(
        waited->error, waited->err,
        "the outcome is unknown, because %s attempt timed out or lost its connection or controller; another attempt "
        "failed: %.380s",
        which, text);
}

/* What the tries of one call came to. */
struct tries {
    struct stele_error told; /* by the last one that was answered */
    bool is_earlier_open;    /* one before that may have done it */
    bool is_later_open;      /* one after it */
};

/* A controller may be deposed after it has appended a change. Only the message tells that from a plain refusal. */
static bool was_deposed(enum stele_err err, const char *text)
{
    return err == STELE_NOT_CONTROLLER && strstr(text, "controller has changed") != NULL;
}

static void note_try(struct tries *tries, const struct stele_waited *waited, enum stele_err err)
{
    bool is_lost = err == STELE_CLOSED || err == STELE_REQUEST_TIMED_OUT;
    if (waited->error->text[0] == 0) {
        tries->is_later_open = tries->is_later_open || (is_lost && waited->call.is_sent);
        return;
    }
    /* A node may say itself that it could not wait for it. */
    bool was_in_doubt = tries->told.err == STELE_REQUEST_TIMED_OUT || was_deposed(tries->told.err, tries->told.text);
    tries->is_earlier_open = tries->is_earlier_open || tries->is_later_open || was_in_doubt;
    tries->is_later_open = false;
    tries->told = *waited->error;
}

static bool may_have_taken_effect(const struct stele_waited *waited, enum stele_err err)
{
    return was_deposed(err, waited->error->text) ||
           (waited->call.is_sent && (err == STELE_CLOSED || err == STELE_REQUEST_TIMED_OUT));
}

/* The node took longer to refuse a change than the time that is left. A retry would time out and turn a clear refusal
 * into an unknown outcome. */
static bool is_retry_hopeless(const struct stele_client *client, const struct stele_waited *waited, int64_t start_ms,
                              int64_t until)
{
    int64_t now_ms = stele_client__now_ms(client);
    return waited->is_change && waited->err == STELE_REQUEST_TIMED_OUT && waited->error->text[0] != 0 &&
           now_ms - start_ms > until - now_ms;
}

enum stele_err stele_client__wait_for(struct stele_client *client, struct stele_waited *waited,
                                      struct stele_request *request)
{
    int64_t until = stele_client__until_ms(client);
    struct stele_backoff backoff = {0};
    struct tries tries = {.told.text = ""};
    enum stele_err err;
    do {
        int64_t start_ms = stele_client__now_ms(client);
        err = try_once(client, waited, request, stele_client__attempt_until(client, request, &backoff, until), until);
        if (err == STELE_OK || err == STELE_CANCELLED)
            return err;
        note_try(&tries, waited, err);
        waited->is_repeated = waited->is_repeated || may_have_taken_effect(waited, err);
        bool is_open = tries.is_later_open || tries.told.err == STELE_REQUEST_TIMED_OUT;
        if (waited->is_sent_once && is_open && tries.told.text[0] == 0)
            return stele_error_set(waited->error, err,
                                   "the outcome is unknown, because the request timed out or lost its connection; "
                                   "check whether it was applied before you try again");
        if ((waited->is_sent_once && is_open) || (waited->is_done && waited->is_final) ||
            is_retry_hopeless(client, waited, start_ms, until))
            break;
    } while (stele_client__wait_to_retry(client, &backoff, err, until));
    if (tries.told.text[0] != 0) { /* what a node said is worth more than that time ran out */
        *waited->error = tries.told;
        waited->err = tries.told.err;
        if (waited->is_change && (tries.is_later_open || tries.is_earlier_open))
            return tell_doubt(waited, tries.is_later_open ? "a later" : "an earlier");
    }
    return stele_client__explain(client, waited);
}

void stele_waited_end(struct stele_waited *waited, enum stele_err err, const char *message)
{
    if (waited->is_repeated && err == waited->gone_err)
        err = STELE_OK;
    waited->err = err;
    waited->is_final = err == STELE_UNKNOWN_TOPIC_OR_PARTITION;
    if (err != STELE_OK)
        (void)stele_error_set(waited->error, err, "%s",
                              message == NULL || message[0] == 0 ? STELE_CLIENT_ERR_TEXT(err, "Describe") : message);
}

enum stele_err stele_client__no_topic(struct stele_error *error, const char *topic)
{
    return stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION,
                           "there is no topic '%.200s'; see stele topic list, or create it with stele topic create",
                           topic);
}

int64_t stele_client__until_ms(const struct stele_client *client)
{
    return stele_client__now_ms(client) + stele_settings_int(client->settings, "request.timeout.ms");
}

/* The rest is for the way. */
int32_t stele_client__timeout_ms(const struct stele_client *client)
{
    return (int32_t)(stele_settings_int(client->settings, "request.timeout.ms") * 9 / 10);
}

struct topic_wanted {
    const char *name;
    bool may_make, is_for_use;
    struct stele_leaders *leaders;
};

static void take_topic(struct stele_waited *waited, const struct stele_response *response)
{
    const struct topic_wanted *wanted = waited->arg;
    const struct stele_metadata_response *metadata = &response->body.metadata;
    waited->err = metadata->err != STELE_OK ? metadata->err : STELE_UNKNOWN_TOPIC_OR_PARTITION;
    for (size_t i = 0; i < metadata->topic_count; i++) {
        const struct stele_metadata_topic *topic = &metadata->topics[i];
        if (strcmp(topic->name, wanted->name) != 0)
            continue;
        waited->err = topic->err;
        if (waited->err == STELE_OK && topic->partition_count == 0)
            waited->err = STELE_LEADER_NOT_AVAILABLE;
        if (waited->err == STELE_OK)
            waited->err = stele_client__take_nodes(wanted->leaders->client, metadata->nodes, metadata->node_count);
        if (waited->err == STELE_OK)
            waited->err = stele_leaders__take(wanted->leaders, topic);
    }
    waited->is_final = waited->err == STELE_UNKNOWN_TOPIC_OR_PARTITION;
    if (waited->is_final)
        (void)stele_client__no_topic(waited->error, wanted->name);
    if (waited->err == STELE_TOPIC_AUTHORIZATION_FAILED)
        (void)stele_error_set(waited->error, waited->err,
                              "not authorized: this user needs Describe on topic %.200s, which Read and Write "
                              "include%s; see stele acl explain",
                              wanted->name, wanted->may_make ? ", and Create if it does not exist" : "");
}

static enum stele_err find_topic(struct stele_client *client, struct topic_wanted *wanted, struct stele_error *error)
{
    struct stele_waited waited = {
        .take = take_topic, .error = error, .arg = wanted, .leaves_stale = wanted->is_for_use};
    struct stele_request request = {
        .header.api = STELE_API_METADATA,
        .body.metadata = {.topics = &wanted->name, .topic_count = 1, .allow_auto_topic_creation = wanted->may_make}};
    wanted->leaders->client = client;
    return stele_client__wait_for(client, &waited, &request);
}

enum stele_err stele_client__topic(struct stele_client *client, const char *topic, struct stele_leaders *leaders,
                                   struct stele_error *error)
{
    struct topic_wanted wanted = {.name = topic, .leaders = leaders};
    return find_topic(client, &wanted, error);
}

enum stele_err stele_client__topic_to_use(struct stele_client *client, const char *topic, struct stele_leaders *leaders,
                                          struct stele_error *error)
{
    struct topic_wanted wanted = {.name = topic,
                                  .may_make = stele_settings_bool(client->settings, "allow.auto.create.topics"),
                                  .is_for_use = true,
                                  .leaders = leaders};
    return find_topic(client, &wanted, error);
}

/* Where the partition is now, into the request. NULL: nobody leads it. */
static enum stele_err find_place(struct stele_client *client, const struct stele_place *place,
                                 struct stele_client_node **out_node, struct stele_error *error)
{
    struct stele_leaders leaders = {.client = client};
    int32_t partition = place->partition;
    enum stele_err err = stele_client__topic(client, place->topic, &leaders, error);
    if (err == STELE_OK && (partition < 0 || partition >= leaders.count))
        err = stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION, "topic '%.200s' has partitions 0 to %d",
                              place->topic, leaders.count - 1);
    if (err == STELE_OK) {
        *place->topic_id = leaders.topic_id;
        *place->leader_epoch = stele_leaders__epoch(&leaders, partition);
        *out_node = stele_leaders__route(&leaders, partition);
    }
    stele_leaders__free(&leaders);
    return err;
}

enum stele_err stele_client__wait_at_leader(struct stele_client *client, struct stele_waited *waited,
                                            struct stele_request *request, const struct stele_place *place)
{
    int64_t until = stele_client__until_ms(client);
    struct stele_backoff backoff = {0};
    enum stele_err err;
    do {
        err = find_place(client, place, &waited->node, waited->error);
        if (err != STELE_OK)
            return err;
        if (!client->is_cluster)
            return stele_client__wait_for(client, waited, request);
        waited->err = err = STELE_LEADER_NOT_AVAILABLE;
        if (waited->node != NULL)
            err = stele_client__wait_once(client, waited, request,
                                          stele_client__attempt_until(client, request, &backoff, until));
        if (err == STELE_OK || (waited->node != NULL && waited->is_done && waited->is_final))
            return err;
    } while (stele_client__wait_to_retry(client, &backoff, err, until));
    return stele_client__explain(client, waited);
}

/* Answers */

/* In front of the object, so that its address alone frees it. */
struct answer {
    struct stele_answer_memory memory;
    max_align_t object[];
};

void *stele_answer_new(struct stele_client *client, size_t bytes)
{
    struct answer *answer = stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, sizeof(*answer) + bytes);
    if (answer == NULL)
        return NULL;
    stele_arena_init(&answer->memory.arena, client->env->mem, STELE_MEM_CLIENT, 0);
    return answer->object;
}

struct stele_answer_memory *stele_answer_of(void *object)
{
    return &STELE_CONTAINER_OF(object, struct answer, object)->memory;
}

void stele_answer_free(void *object)
{
    if (object == NULL)
        return;
    struct answer *answer = STELE_CONTAINER_OF(object, struct answer, object);
    struct stele_mem *mem = answer->memory.arena.mem;
    stele_arena_deinit(&answer->memory.arena);
    stele_mem_free(mem, answer);
}

void *stele_answer_alloc(struct stele_answer_memory *memory, size_t bytes)
{
    void *ptr = stele_arena_alloc(&memory->arena, bytes);
    memory->is_out_of_memory |= ptr == NULL;
    return ptr;
}

void *stele_answer_list(struct stele_answer_memory *memory, size_t count)
{
    void *ptr = stele_arena_array(&memory->arena, count + 1, sizeof(void *));
    memory->is_out_of_memory |= ptr == NULL;
    return ptr;
}

const char *stele_answer_text(struct stele_answer_memory *memory, const char *text)
{
    if (text == NULL)
        return NULL;
    const char *copy = stele_arena_string(&memory->arena, text, strlen(text));
    memory->is_out_of_memory |= copy == NULL;
    return copy;
}

const char *stele_answer_uuid(struct stele_answer_memory *memory, const struct stele_uuid *uuid)
{
    char text[STELE_UUID_TEXT_BYTES];
    stele_uuid_text(uuid, text);
    return stele_answer_text(memory, text);
}

const char *stele_answer_error(struct stele_answer_memory *memory, enum stele_err err, const char *message)
{
    if (err == STELE_OK)
        return "";
    return message == NULL || message[0] == 0 ? STELE_CLIENT_ERR_TEXT(err, "Describe")
                                              : stele_answer_text(memory, message);
}

struct stele_result stele_answer_finish(enum stele_err err, const struct stele_error *error, void *object,
                                        void **out_object)
{
    if (err == STELE_OK && (object == NULL || stele_answer_of(object)->is_out_of_memory))
        err = STELE_NO_MEMORY;
    if (err == STELE_OK)
        *out_object = object;
    else
        stele_answer_free(object);
    return stele_client__result(err, err == STELE_NO_MEMORY ? "" : error->text);
}
