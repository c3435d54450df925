/* A fetcher's incremental fetch session (KIP-227): a request names only the partitions that differ from what the node
 * holds. A node that opens no session, such as one of release 0.4, gets full requests. */
#include "client/consumer/consumer_internal.h"

void stele_fetcher__free_session(struct fetcher *fetcher)
{
    struct stele_mem *mem = fetcher->consumer->client->env->mem;
    stele_mem_free(mem, fetcher->session.held);
    stele_mem_free(mem, fetcher->session.spare);
    stele_mem_free(mem, fetcher->session.forgotten);
    fetcher->session = (struct fetcher_session){.id = 0};
}

/* Growing ends the session. False: no memory. */
static bool reserve(struct fetcher *fetcher, size_t count)
{
    struct stele_mem *mem = fetcher->consumer->client->env->mem;
    struct fetcher_session *session = &fetcher->session;
    if (count <= session->capacity)
        return true;
    const size_t capacity = count > 2 * session->capacity ? count : 2 * session->capacity;
    stele_fetcher__free_session(fetcher);
    session->held = stele_mem_array(mem, STELE_MEM_CLIENT, capacity, sizeof(*session->held));
    session->spare = stele_mem_array(mem, STELE_MEM_CLIENT, capacity, sizeof(*session->spare));
    session->forgotten = stele_mem_array(mem, STELE_MEM_CLIENT, capacity, sizeof(*session->forgotten));
    if (session->held != NULL && session->spare != NULL && session->forgotten != NULL)
        session->capacity = capacity;
    return session->capacity > 0;
}

static bool is_same(const struct held_partition *a, const struct held_partition *b)
{
    return a->fetch_offset == b->fetch_offset && a->max_bytes == b->max_bytes &&
           a->current_leader_epoch == b->current_leader_epoch && a->last_fetched_epoch == b->last_fetched_epoch;
}

static void forget(struct fetcher *fetcher, struct stele_fetch_request *request, const struct held_partition *held)
{
    fetcher->session.forgotten[request->forgotten_count++] =
        (struct stele_forgotten_partition){.topic_id = held->key.topic_id, .partition = held->key.partition};
}

void stele_fetcher__use_session(struct fetcher *fetcher, struct stele_fetch_request *request)
{
    struct fetcher_session *session = &fetcher->session;
    struct stele_fetch_partition *asked = fetcher->consumer->asked;
    const size_t count = request->partition_count;
    if (!reserve(fetcher, count))
        return;
    struct held_partition *old = session->held;
    const size_t old_count = session->id != 0 ? session->count : 0;
    size_t at = 0;
    request->session_id = session->id;
    request->session_epoch = session->id != 0 ? session->next_epoch : 0;
    request->forgotten = session->forgotten;
    request->partition_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct stele_fetch_partition *wanted = &asked[i];
        const struct partition_key key = {wanted->topic_id, wanted->partition};
        session->spare[i] = (struct held_partition){wanted->fetch_offset, key, wanted->max_bytes,
                                                    wanted->current_leader_epoch, wanted->last_fetched_epoch};
        for (; at < old_count && stele_consumer__compare_keys(&old[at].key, &key) < 0; at++)
            forget(fetcher, request, &old[at]);
        const bool is_known = at < old_count && stele_consumer__compare_keys(&old[at].key, &key) == 0;
        const bool is_held = is_known && is_same(&old[at], &session->spare[i]) && wanted->doubted_offset < 0;
        at += is_known;
        if (!is_held)
            asked[request->partition_count++] = *wanted;
    }
    for (; at < old_count; at++)
        forget(fetcher, request, &old[at]);
    session->held = session->spare;
    session->spare = old;
    session->count = count;
    session->next_epoch = request->session_epoch % INT32_MAX + 1;
    session->is_used = true;
    session->id = 0;
}

void stele_fetcher__take_session(struct fetcher *fetcher, const struct stele_fetch_response *response)
{
    if (fetcher->session.is_used)
        fetcher->session.id = response != NULL && response->err == STELE_OK ? response->session_id : 0;
    fetcher->session.is_used = false;
}

static void reverse(struct stele_fetch_partition *partitions, size_t count)
{
    for (size_t i = 0; i < count / 2; i++) {
        const struct stele_fetch_partition first = partitions[i];
        partitions[i] = partitions[count - 1 - i];
        partitions[count - 1 - i] = first;
    }
}

void stele_fetcher__rotate(const struct fetcher *fetcher, size_t count)
{
    struct stele_fetch_partition *asked = fetcher->consumer->asked;
    size_t served = 0;
    for (; served < count; served++) {
        const struct partition_key key = {asked[served].topic_id, asked[served].partition};
        if (stele_consumer__compare_keys(&key, &fetcher->last_served) > 0)
            break;
    }
    reverse(asked, served);
    reverse(asked + served, count - served);
    reverse(asked, count);
}
