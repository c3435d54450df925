#include "node/kafka/kafka_misdirected.h"

#include "base/crc32c.h"
#include "node/kafka/kafka_history.h"
#include "node/metadata/metadata_view.h"

enum { STUCK_MS = 3000, FORGET_MS = 5000 };

static uint32_t hash_of(const struct stele_uuid *topic_id, const struct stele_metadata_partition *partition)
{
    const int32_t place[] = {partition->partition, partition->leader_epoch};
    const uint32_t hash = stele_crc32c(stele_crc32c(0, topic_id->bytes, sizeof(topic_id->bytes)), place, sizeof(place));
    return hash != 0 ? hash : 1;
}

static bool is_live(const struct kafka_misdirected *entry, uint32_t now_ms)
{
    return entry->hash != 0 && now_ms - entry->last_ms < FORGET_MS;
}

void stele_kafka_note_misdirected(struct stele_session *session, const struct stele_uuid *topic_id, int32_t number)
{
    struct stele_shard *shard = session->shard;
    const struct stele_metadata_topic *topic = stele_metadata_view_topic_of(stele_shard_view(shard), topic_id);
    if (topic == NULL || number < 0 || (size_t)number >= topic->partition_count)
        return;
    const struct stele_metadata_partition *partition = &topic->partitions[number];
    if (partition->leader_id == STELE_NO_NODE || partition->leader_id == shard->node->node_id)
        return;
    struct kafka_history *history = stele_kafka_history_create(session);
    if (history == NULL)
        return;
    const uint32_t hash = hash_of(topic_id, partition), now_ms = (uint32_t)stele_env_mono_ms(shard->env);
    struct kafka_misdirected *entry = &history->misdirected[hash % KAFKA_MISDIRECTED];
    /* Partitions that share an entry take turns. If they replaced each other, none would reach STUCK_MS. */
    if (!is_live(entry, now_ms))
        *entry = (struct kafka_misdirected){.hash = hash, .first_ms = now_ms};
    if (entry->hash == hash)
        entry->last_ms = now_ms;
}

bool stele_kafka_take_misdirected(struct stele_session *session, const struct stele_uuid *topic_id,
                                  const struct stele_metadata_partition *partition)
{
    struct kafka_history *history = stele_kafka_history(session);
    if (history == NULL)
        return false;
    const uint32_t hash = hash_of(topic_id, partition);
    struct kafka_misdirected *entry = &history->misdirected[hash % KAFKA_MISDIRECTED];
    if (entry->hash != hash || entry->last_ms - entry->first_ms < STUCK_MS ||
        !is_live(entry, (uint32_t)stele_env_mono_ms(session->shard->env)))
        return false;
    entry->hash = 0;
    return true;
}
