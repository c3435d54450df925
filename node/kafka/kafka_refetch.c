#include "node/kafka/kafka_refetch.h"

#include "base/crc32c.h"

enum { SLOTS = 256 };

static uint32_t hash_of(const struct stele_fetch_partition *partition)
{
    const int64_t place[] = {partition->partition, partition->fetch_offset};
    return stele_crc32c(stele_crc32c(0, partition->topic_id.bytes, sizeof(partition->topic_id.bytes)), place,
                        sizeof(place));
}

void stele_kafka_refetch_note(struct stele_session *session, const struct stele_fetch_partition *partition)
{
    const uint32_t hash = hash_of(partition);
    if (session->sent_fetches == NULL)
        session->sent_fetches =
            stele_mem_array(session->shard->env->mem, STELE_MEM_CONNECTION, SLOTS, sizeof(*session->sent_fetches));
    if (session->sent_fetches != NULL)
        session->sent_fetches[hash % SLOTS] = hash;
}

bool stele_kafka_is_refetch(const struct stele_session *session, const struct stele_fetch_partition *partition)
{
    if (session->sent_fetches == NULL)
        return false;
    const uint32_t hash = hash_of(partition);
    return session->sent_fetches[hash % SLOTS] == hash;
}
