#include "node/kafka/kafka_refetch.h"

#include "base/crc32c.h"
#include "node/kafka/kafka_history.h"

static uint32_t hash_of(const struct stele_fetch_partition *partition)
{
    const int64_t place[] = {partition->partition, partition->fetch_offset};
    return stele_crc32c(stele_crc32c(0, partition->topic_id.bytes, sizeof(partition->topic_id.bytes)), place,
                        sizeof(place));
}

void stele_kafka_refetch_note(struct stele_session *session, const struct stele_fetch_partition *partition)
{
    const uint32_t hash = hash_of(partition);
    struct kafka_history *history = stele_kafka_history_create(session);
    if (history != NULL)
        history->sent_fetches[hash % KAFKA_SENT_FETCHES] = hash;
}

bool stele_kafka_is_refetch(const struct stele_session *session, const struct stele_fetch_partition *partition)
{
    const struct kafka_history *history = stele_kafka_history(session);
    if (history == NULL)
        return false;
    const uint32_t hash = hash_of(partition);
    return history->sent_fetches[hash % KAFKA_SENT_FETCHES] == hash;
}
