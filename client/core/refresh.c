#include "client/core/refresh.h"

#include <string.h>

enum {
    /* The time for an urgent request doubles with each timeout in a row. */
    URGENT_FIRST_MS = 500,
    URGENT_DOUBLINGS = 2,
    SILENT_MS = 15000,
    /* The interval during a stall. It grows with the size of a response. */
    STALL_INTERVAL_MS = 250,
    STALL_PARTITIONS_PER_MS = 10,
    MISSING_RESPONSES = 4,
    CREATION_MS = 500, /* for which a topic that was never seen may still be on its way to the nodes */
};

static struct stele_refresh_topic *topic_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_refresh_topic, link);
}

void stele_refresh__init_empty(struct stele_refresh *refresh, struct stele_client *client,
                               const struct stele_settings *settings)
{
    refresh->client = client;
    stele_list_init(&refresh->topics);
    refresh->age_ms = stele_settings_int(settings, "metadata.max.age.ms");
    refresh->asked_ms = stele_client__now_ms(client);
    refresh->next_ms = refresh->all_ms = refresh->asked_ms + refresh->age_ms;
}

void stele_refresh__add(struct stele_refresh *refresh, struct stele_refresh_topic *topic)
{
    stele_list_push(&refresh->topics, &topic->link);
    refresh->topic_count++;
    refresh->partition_count += topic->leaders->count;
    topic->is_stale = topic->leaders->count == 0;
    if (topic->is_stale)
        refresh->next_ms = 0;
    if (stele_leaders__has_gap(topic->leaders))
        stele_refresh__note_topic(refresh, topic, STELE_LEADER_NOT_AVAILABLE);
}

void stele_refresh__remove(struct stele_refresh *refresh, struct stele_refresh_topic *topic)
{
    stele_list_remove(&topic->link);
    refresh->topic_count--;
    refresh->partition_count -= topic->leaders->count;
}

static enum stele_err only_changed(struct stele_refresh_topic *topic)
{
    struct stele_refresh *refresh = STELE_CONTAINER_OF(topic, struct stele_refresh, only);
    return refresh->changed(refresh, &topic->leaders->topic_id, topic->leaders->count);
}

void stele_refresh__init(struct stele_refresh *refresh, struct stele_leaders *leaders,
                         const struct stele_settings *settings, const char *topic)
{
    stele_refresh__init_empty(refresh, leaders->client, settings);
    refresh->only = (struct stele_refresh_topic){.name = topic, .leaders = leaders, .changed = only_changed};
    stele_refresh__add(refresh, &refresh->only);
}

static void hurry(struct stele_refresh *refresh)
{
    refresh->is_urgent = true;
    int64_t pause_ms = stele_settings_int(refresh->client->settings, "retry.backoff.ms");
    refresh->next_ms = stele_min_i64(refresh->next_ms, refresh->asked_ms + pause_ms);
}

static void ask_again(struct stele_refresh *refresh)
{
    refresh->is_asking = false;
    stele_client__wait_before_retry(refresh->client, &refresh->backoff);
    refresh->next_ms = refresh->backoff.at_ms;
}

/* Whether it is another topic than is known, by the word of one node alone of a cluster. Where no other answers it is
 * believed when it says so again: see choose_node. */
static bool is_doubtful(struct stele_refresh *refresh, struct stele_refresh_topic *topic,
                        const struct stele_uuid *topic_id)
{
    bool is_told = topic->is_other_told && stele_uuid_equal(&topic->other_id, topic_id);
    bool is_other = refresh->client->is_cluster && topic->leaders->count > 0 &&
                    !stele_uuid_equal(&topic->leaders->topic_id, topic_id);
    topic->is_other_told = is_other && !is_told && refresh->node->node_id >= 0; /* `any` may be the next one */
    topic->other_id = *topic_id;
    if (topic->is_other_told)
        refresh->other_from = refresh->node;
    return is_other && !is_told;
}

/* The search starts behind the last match, because nodes keep the order of the request. NULL: it is not there. */
static const struct stele_metadata_topic *find(const struct stele_metadata_response *metadata, const char *name,
                                               size_t *inout_at)
{
    for (size_t i = 0; i < metadata->topic_count; i++) {
        const struct stele_metadata_topic *found = &metadata->topics[(*inout_at)++ % metadata->topic_count];
        if (strcmp(found->name, name) == 0)
            return found;
    }
    return NULL;
}

static enum stele_err take_topic(struct stele_refresh *refresh, struct stele_refresh_topic *topic,
                                 const struct stele_metadata_topic *found)
{
    if (found != NULL && found->err != STELE_OK)
        return found->err;
    if (found == NULL || found->partition_count == 0)
        return STELE_UNKNOWN_TOPIC_OR_PARTITION;
    if (is_doubtful(refresh, topic, &found->topic_id)) {
        refresh->is_urgent = true; /* another node is asked */
        return STELE_UNKNOWN_TOPIC_ID;
    }
    refresh->partition_count -= topic->leaders->count;
    enum stele_err err = stele_leaders__take(topic->leaders, found);
    refresh->partition_count += topic->leaders->count;
    topic->is_stale = stele_leaders__has_gap(topic->leaders);
    return err == STELE_OK ? topic->changed(topic) : err;
}

static void note_outcome(struct stele_refresh *refresh, struct stele_refresh_topic *topic, enum stele_err err)
{
    const int64_t now_ms = stele_client__now_ms(refresh->client);
    if (topic->missing_count == 0)
        topic->missing_ms = now_ms;
    const bool is_early = topic->leaders->count == 0 && now_ms < topic->missing_ms + CREATION_MS;
    topic->last_err = err;
    if (err != STELE_UNKNOWN_TOPIC_OR_PARTITION)
        topic->missing_count = 0;
    else if (topic->missing_count < MISSING_RESPONSES - is_early)
        topic->missing_count++;
    topic->is_stale = topic->is_stale || err != STELE_OK;
    refresh->is_urgent = refresh->is_urgent || topic->missing_count > 0;
}

/* A topic that failed is requested again after a backoff, which does not delay the others. */
static void take(struct stele_refresh *refresh, const struct stele_metadata_response *metadata)
{
    const int64_t now_ms = stele_client__now_ms(refresh->client);
    const enum stele_err common_err =
        metadata->err != STELE_OK ? metadata->err
                                  : stele_client__take_nodes(refresh->client, metadata->nodes, metadata->node_count);
    size_t found_at = 0;
    if (refresh->is_asking_all)
        refresh->all_ms = now_ms + refresh->age_ms;
    bool has_failed = false, has_other = false, needs_more = refresh->all_ms <= now_ms;
    for (struct stele_list *at = refresh->topics.next; at != &refresh->topics; at = at->next) {
        struct stele_refresh_topic *topic = topic_of(at);
        enum stele_err err = STELE_OK;
        if (topic->is_requested) {
            err = common_err != STELE_OK ? common_err
                                         : take_topic(refresh, topic, find(metadata, topic->name, &found_at));
            note_outcome(refresh, topic, err);
        }
        has_other = has_other || topic->is_other_told;
        has_failed = has_failed || err != STELE_OK;
        needs_more = needs_more || (err == STELE_OK && topic->is_stale);
    }
    if (!has_other)
        refresh->other_from = NULL;
    if (has_failed) {
        ask_again(refresh);
    } else {
        refresh->backoff = (struct stele_backoff){0};
        refresh->next_ms = refresh->all_ms;
        refresh->is_urgent = false;
    }
    if (needs_more)
        hurry(refresh);
}

static void refresh_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_refresh *refresh = STELE_CONTAINER_OF(call, struct stele_refresh, call);
    refresh->is_asking = false;
    if (err != STELE_OK)
        refresh->other_from = NULL;
    if (err == STELE_REQUEST_TIMED_OUT) {
        refresh->timeouts += refresh->timeouts < URGENT_DOUBLINGS;
        if (refresh->node->node_id >= 0)
            refresh->node->silent_until_ms = stele_client__now_ms(refresh->client) + SILENT_MS;
    }
    if (err != STELE_OK) {
        for (struct stele_list *at = refresh->topics.next; at != &refresh->topics; at = at->next) {
            if (topic_of(at)->is_requested)
                topic_of(at)->last_err = err;
        }
        ask_again(refresh);
        return;
    }
    refresh->timeouts = 0;
    refresh->node->silent_until_ms = 0;
    take(refresh, &answer->response->body.metadata);
}

/* Where there are others, a node that is in trouble may have lost what it led. */
static bool is_trouble(enum stele_err err)
{
    return err == STELE_CLOSED || err == STELE_REQUEST_TIMED_OUT || err == STELE_UNREACHABLE || err == STELE_IO ||
           err == STELE_BROKER_NOT_AVAILABLE || err == STELE_KAFKA_STORAGE_ERROR || err == STELE_UNKNOWN_LEADER_EPOCH;
}

static bool suggests_change(const struct stele_refresh *refresh, enum stele_err err)
{
    bool is_change = err == STELE_UNKNOWN_TOPIC_OR_PARTITION || err == STELE_UNKNOWN_TOPIC_ID ||
                     err == STELE_NOT_LEADER_OR_FOLLOWER || err == STELE_LEADER_NOT_AVAILABLE ||
                     err == STELE_FENCED_LEADER_EPOCH;
    return is_change || (refresh->client->is_cluster && is_trouble(err));
}

void stele_refresh__note(struct stele_refresh *refresh, enum stele_err err)
{
    if (!suggests_change(refresh, err))
        return;
    refresh->all_ms = 0;
    hurry(refresh);
}

void stele_refresh__note_topic(struct stele_refresh *refresh, struct stele_refresh_topic *topic, enum stele_err err)
{
    if (!suggests_change(refresh, err))
        return;
    topic->is_stale = true;
    hurry(refresh);
}

static bool takes_turns(const struct stele_refresh *refresh)
{
    return refresh->is_urgent && refresh->client->is_cluster && refresh->client->node_count > 0;
}

static void choose_node(struct stele_refresh *refresh, int64_t now_ms)
{
    struct stele_client *client = refresh->client;
    const struct stele_client_node *last = refresh->node;
    refresh->node = takes_turns(refresh) ? stele_client__next_responsive_node(client, now_ms) : &client->any;
    /* All topics share the turns. With as many topics as nodes, one would always ask the node that is cut off. */
    if (takes_turns(refresh) && refresh->node == last)
        refresh->node = stele_client__next_responsive_node(client, now_ms);
    if (takes_turns(refresh) && refresh->node == refresh->other_from)
        refresh->node = stele_client__next_node(client);
}

/* When a stall calls for the next request; INT64_MAX: none does, or one is arranged already. */
static int64_t stall_deadline(const struct stele_refresh *refresh, int64_t now_ms)
{
    if (refresh->is_urgent || !refresh->client->is_cluster)
        return INT64_MAX;
    return stele_max_i64(refresh->stall_ms(refresh, now_ms),
                         refresh->asked_ms + STALL_INTERVAL_MS + refresh->partition_count / STALL_PARTITIONS_PER_MS);
}

/* A request that others wait for gets little time, also if it was sent before it became urgent. A timeout closes the
 * connection, so a request that merely queues behind another keeps its time. */
static void limit_request(struct stele_refresh *refresh, int64_t now_ms)
{
    const struct stele_link *link = &refresh->node->links[STELE_FOR_CONTROL];
    bool is_first = link->calls.next == &refresh->call.link || !link->is_ready;
    if (takes_turns(refresh) && (is_first || refresh->node->node_id >= 0))
        stele_client__give_up_at(refresh->node, STELE_FOR_CONTROL, &refresh->call,
                                 now_ms + (URGENT_FIRST_MS << refresh->timeouts));
}

/* Returns how many names it wrote. */
static size_t choose_topics(struct stele_refresh *refresh, bool wants_all, const char **out_names)
{
    size_t count = 0;
    for (struct stele_list *at = refresh->topics.next; at != &refresh->topics; at = at->next) {
        struct stele_refresh_topic *topic = topic_of(at);
        topic->is_requested = wants_all || topic->is_stale;
        if (topic->is_requested)
            out_names[count++] = topic->name;
    }
    refresh->is_asking_all = count == refresh->topic_count;
    return count;
}

static enum stele_err send_request(struct stele_refresh *refresh, int64_t now_ms)
{
    struct stele_mem *mem = refresh->client->env->mem;
    const char **names = stele_mem_array(mem, STELE_MEM_CLIENT, refresh->topic_count, sizeof(*names));
    if (names == NULL)
        return STELE_NO_MEMORY;
    size_t count =
        choose_topics(refresh, now_ms >= stele_min_i64(refresh->all_ms, refresh->stall_ms(refresh, now_ms)), names);
    if (count == 0)
        count = choose_topics(refresh, true, names);
    struct stele_request request = {.header.api = STELE_API_METADATA,
                                    .body.metadata = {.topics = names, .topic_count = count}};
    for (struct stele_list *at = refresh->topics.next; at != &refresh->topics && refresh->creates_topics; at = at->next)
        request.body.metadata.allow_auto_topic_creation |= topic_of(at)->leaders->count == 0;
    enum stele_err err = stele_client__call(refresh->node, STELE_FOR_CONTROL, &refresh->call, &request, NULL);
    stele_mem_free(mem, names);
    return err;
}

void stele_refresh__tick(struct stele_refresh *refresh, int64_t now_ms)
{
    if (now_ms >= stall_deadline(refresh, now_ms)) {
        refresh->is_urgent = true;
        refresh->next_ms = now_ms;
    }
    if (refresh->is_asking)
        limit_request(refresh, now_ms);
    if (refresh->is_asking && stele_client__is_unreached(refresh->node, STELE_FOR_CONTROL, &refresh->call)) {
        stele_client__cancel(refresh->node, STELE_FOR_CONTROL, &refresh->call);
        refresh->other_from = NULL;
        ask_again(refresh);
    }
    if (refresh->is_asking || now_ms < refresh->next_ms || refresh->topic_count == 0)
        return;
    refresh->call = (struct stele_call){.done = refresh_done};
    stele_list_init(&refresh->call.link);
    refresh->is_asking = true;
    refresh->asked_ms = now_ms;
    choose_node(refresh, now_ms);
    if (send_request(refresh, now_ms) != STELE_OK) {
        ask_again(refresh);
        return;
    }
    limit_request(refresh, now_ms);
}

int64_t stele_refresh__deadline(const struct stele_refresh *refresh)
{
    return stele_min_i64(refresh->is_asking || refresh->topic_count == 0 ? INT64_MAX : refresh->next_ms,
                         stall_deadline(refresh, stele_client__now_ms(refresh->client)));
}

bool stele_refresh__is_topic_missing(const struct stele_refresh_topic *topic)
{
    return topic->missing_count == MISSING_RESPONSES;
}

void stele_refresh__stop(struct stele_refresh *refresh)
{
    if (refresh->is_asking)
        stele_client__cancel(refresh->node, STELE_FOR_CONTROL, &refresh->call);
    refresh->is_asking = false;
}
