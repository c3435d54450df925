#include "node/kafka/kafka_fetch_session.h"

#include "node/core/table.h"
#include "storage/files/checkpoint.h"

#include <string.h>

enum { EPOCH_OPEN = 0, EPOCH_NO_SESSION = -1, FETCH_SESSION_TOPIC_ID_ERROR = 106 };

struct key {
    int32_t partition;
    struct stele_uuid topic_id;
    char topic[STELE_TOPIC_NAME_MAX + 1]; /* only as long as the name */
};

struct entry {
    UT_hash_handle hh;
    struct stele_list link; /* in fetch order */
    struct kafka_fetch_request_partitions partition;
    int64_t high_watermark, last_stable_offset, log_start_offset; /* as last sent; -1 at first */
    char key[];
};

struct fetch_session {
    struct stele_mem *mem;
    int32_t id, next_epoch;
    bool is_by_id;
    struct entry *table;
    struct stele_list order;
    size_t count;
};

/* The size of the key; 0: the name is too long for a topic. */
static size_t make_key(const char *topic, const struct stele_uuid *topic_id, int32_t partition, struct key *out_key)
{
    size_t bytes = strlen(topic) + 1;
    if (bytes > sizeof(out_key->topic))
        return 0;
    out_key->partition = partition;
    out_key->topic_id = *topic_id;
    memcpy(out_key->topic, topic, bytes);
    return offsetof(struct key, topic) + bytes;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

static struct entry *find(const struct fetch_session *session, const char *topic, const struct stele_uuid *topic_id,
                          int32_t partition)
{
    struct key key;
    struct entry *entry = NULL;
    size_t bytes = make_key(topic, topic_id, partition, &key);
    if (bytes > 0) /* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): make_key set the bytes */
        HASH_FIND(hh, session->table, &key, bytes, entry);
    return entry;
}

/* NULL: the session cannot hold it. */
static struct entry *add(struct fetch_session *session, const struct kafka_fetch_request_topics *topic,
                         int32_t partition)
{
    struct stele_mem *uthash_mem = session->mem;
    struct key key;
    size_t bytes = make_key(topic->topic, &topic->topic_id, partition, &key);
    struct entry *entry = bytes > 0 && session->count < KAFKA_FETCH_SESSION_PARTITIONS_MAX
                              ? stele_mem_alloc(uthash_mem, STELE_MEM_SESSIONS, sizeof(*entry) + bytes)
                              : NULL;
    if (entry == NULL)
        return NULL;
    memcpy(entry->key, &key, bytes);
    entry->high_watermark = entry->last_stable_offset = entry->log_start_offset = -1;
    HASH_ADD_KEYPTR(hh, session->table, entry->key, bytes, entry);
    if (entry->hh.tbl == NULL) {
        stele_mem_free(uthash_mem, entry);
        return NULL;
    }
    stele_list_push(&session->order, &entry->link);
    session->count++;
    return entry;
}

static void forget(struct fetch_session *session, struct entry *entry)
{
    struct stele_mem *uthash_mem = session->mem;
    HASH_DEL(session->table, entry);
    stele_list_remove(&entry->link);
    session->count--;
    stele_mem_free(uthash_mem, entry);
}

#pragma GCC diagnostic pop

static void close_session(struct stele_session *connection)
{
    struct fetch_session *session = connection->protocol_state;
    if (session == NULL)
        return;
    while (session->table != NULL)
        forget(session, session->table);
    stele_mem_free(session->mem, session);
    connection->protocol_state = NULL;
}

static bool has_budget(const struct kafka_call *kafka, size_t entries, enum stele_budget_action action)
{
    struct stele_env *env = kafka->call->shard->env;
    char client[STELE_BUDGET_CLIENT_BYTES];
    if (stele_budget_has_room(env->mem, STELE_BUDGET_SESSIONS,
                              (int64_t)(entries * (sizeof(struct entry) + offsetof(struct key, topic)))))
        return true;
    stele_budget_note(env, STELE_BUDGET_SESSIONS, action, 1, stele_server_call_client(kafka->call, client));
    return false;
}

/* False: the session cannot hold the partitions. */
static bool update(const struct kafka_call *kafka, struct fetch_session *session)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    for (size_t i = 0; i < request->topics_count; i++) {
        const struct kafka_fetch_request_topics *topic = &request->topics[i];
        for (size_t k = 0; k < topic->partitions_count; k++) {
            int32_t number = topic->partitions[k].partition;
            struct entry *entry = find(session, topic->topic, &topic->topic_id, number);
            if (entry == NULL && has_budget(kafka, 1, STELE_BUDGET_EVICTED))
                entry = add(session, topic, number);
            if (entry == NULL)
                return false;
            entry->partition = topic->partitions[k];
        }
    }
    return true;
}

static void forget_listed(struct fetch_session *session, const struct kafka_fetch_request *request)
{
    for (size_t i = 0; i < request->forgotten_topics_data_count; i++) {
        const struct kafka_fetch_request_forgotten_topics_data *topic = &request->forgotten_topics_data[i];
        for (size_t k = 0; k < topic->partitions_count; k++) {
            struct entry *entry = find(session, topic->topic, &topic->topic_id, topic->partitions[k]);
            if (entry != NULL)
                forget(session, entry);
        }
    }
}

/* Its id; 0: the request is served without one. */
static int32_t open_session(struct kafka_call *kafka)
{
    struct stele_session *connection = kafka->call->session;
    struct stele_env *env = connection->shard->env;
    struct fetch_session *session = stele_mem_alloc(env->mem, STELE_MEM_SESSIONS, sizeof(*session));
    if (session == NULL)
        return 0;
    *session = (struct fetch_session){.mem = env->mem,
                                      .id = (int32_t)(env->ops->random(env) % INT32_MAX) + 1,
                                      .next_epoch = 1,
                                      .is_by_id = kafka->header.version >= KAFKA_FETCH_BY_ID_VERSION};
    stele_list_init(&session->order);
    connection->protocol_state = session;
    connection->free_protocol_state = close_session;
    if (update(kafka, session))
        return session->id;
    close_session(connection);
    return 0;
}

static bool plan_full(struct kafka_call *kafka, struct kafka_fetch_plan *plan)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    size_t count = 0;
    for (size_t i = 0; i < request->topics_count; i++)
        count += request->topics[i].partitions_count;
    plan->targets = stele_arena_array(kafka->arena, count, sizeof(*plan->targets));
    if (plan->targets == NULL)
        return false;
    for (size_t i = 0; i < request->topics_count; i++) {
        const struct kafka_fetch_request_topics *topic = &request->topics[i];
        for (size_t k = 0; k < topic->partitions_count; k++)
            plan->targets[plan->count++] =
                (struct kafka_fetch_target){topic->topic, topic->topic_id, topic->partitions[k]};
    }
    plan->session_id =
        request->session_epoch == EPOCH_OPEN && count > 0 && has_budget(kafka, count, STELE_BUDGET_REFUSED)
            ? open_session(kafka)
            : 0;
    return true;
}

/* The targets are copies, because a pipelined request may change the session before this one is answered. */
static bool plan_incremental(struct kafka_call *kafka, struct fetch_session *session, struct kafka_fetch_plan *plan)
{
    const char *topic = "";
    plan->session_id = session->id;
    plan->is_incremental = true;
    plan->targets = stele_arena_array(kafka->arena, session->count, sizeof(*plan->targets));
    for (struct stele_list *at = session->order.next; plan->targets != NULL && at != &session->order; at = at->next) {
        const struct entry *entry = STELE_CONTAINER_OF(at, struct entry, link);
        struct kafka_fetch_target *target = &plan->targets[plan->count++];
        const char *name = entry->key + offsetof(struct key, topic);
        if (strcmp(name, topic) != 0 && (topic = stele_arena_string(kafka->arena, name, strlen(name))) == NULL)
            return false;
        target->topic = topic;
        target->partition = entry->partition;
        memcpy(&target->topic_id, entry->key + offsetof(struct key, topic_id), sizeof(target->topic_id));
    }
    return plan->targets != NULL;
}

static int16_t check(const struct kafka_call *kafka, const struct fetch_session *session)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    if (session == NULL || session->id != request->session_id)
        return STELE_FETCH_SESSION_ID_NOT_FOUND;
    if (session->next_epoch != request->session_epoch)
        return STELE_INVALID_FETCH_SESSION_EPOCH;
    return session->is_by_id == (kafka->header.version >= KAFKA_FETCH_BY_ID_VERSION) ? 0 : FETCH_SESSION_TOPIC_ID_ERROR;
}

bool stele_kafka_fetch_plan(struct kafka_call *kafka, struct kafka_fetch_plan *out_plan)
{
    const struct kafka_fetch_request *request = &kafka->request.fetch;
    struct stele_session *connection = kafka->call->session;
    struct fetch_session *session = connection->protocol_state;
    *out_plan = (struct kafka_fetch_plan){.count = 0};
    if (request->session_epoch == EPOCH_OPEN || request->session_epoch == EPOCH_NO_SESSION) {
        if (session != NULL && (request->session_epoch == EPOCH_OPEN || request->session_id == session->id))
            close_session(connection);
        return plan_full(kafka, out_plan);
    }
    out_plan->error_code = check(kafka, session);
    if (out_plan->error_code != 0)
        return true;
    session->next_epoch = session->next_epoch % INT32_MAX + 1;
    if (!update(kafka, session)) {
        close_session(connection);
        out_plan->error_code = STELE_FETCH_SESSION_ID_NOT_FOUND;
        return true;
    }
    forget_listed(session, request);
    if (plan_incremental(kafka, session, out_plan))
        return true;
    close_session(connection);
    return false;
}

bool stele_kafka_fetch_note(struct kafka_call *kafka, const struct kafka_fetch_plan *plan,
                            const struct kafka_fetch_target *target, const struct kafka_fetch_response_partitions *sent)
{
    struct fetch_session *session = kafka->call->session->protocol_state;
    struct entry *entry = session != NULL && session->id == plan->session_id
                              ? find(session, target->topic, &target->topic_id, target->partition.partition)
                              : NULL;
    if (entry == NULL)
        return true;
    bool has_records = sent->records.piece != NULL;
    bool is_new = has_records || sent->error_code != 0 || sent->preferred_read_replica >= 0 ||
                  sent->diverging_epoch.epoch >= 0 || sent->high_watermark != entry->high_watermark ||
                  sent->last_stable_offset != entry->last_stable_offset ||
                  sent->log_start_offset != entry->log_start_offset;
    entry->high_watermark = sent->error_code == 0 ? sent->high_watermark : -1; /* the end of an error is news too */
    entry->last_stable_offset = sent->last_stable_offset;
    entry->log_start_offset = sent->log_start_offset;
    if (has_records) {
        stele_list_remove(&entry->link);
        stele_list_push(&session->order, &entry->link);
    }
    return is_new || !plan->is_incremental;
}
