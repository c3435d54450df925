#include "coordinator/transactions/txn_records.h"

#include <string.h>

enum {
    KEY_TYPE = 0,
    FLEXIBLE_VERSION = 1,
    TAG_PREVIOUS_PRODUCER_ID = 0,
    TAG_NEXT_PRODUCER_ID = 1,
    TAG_CLIENT_VERSION = 2,
    TAG_TOPIC_ID = 10000,
    TAG_TOPICS_VERSION = 10000,
    TAG_PREVIOUS_EPOCH,
    TAG_FLAGS,
    TAG_PRODUCER_LEADER_EPOCH,
};

size_t stele_txn_topic_end(const struct stele_txn_member *partitions, size_t count, size_t start)
{
    const struct stele_txn_member *first = &partitions[start];
    size_t end = start + 1;
    while (end < count && memcmp(&partitions[end].topic_id, &first->topic_id, sizeof first->topic_id) == 0 &&
           (partitions[end].topic == first->topic || strcmp(partitions[end].topic, first->topic) == 0))
        end++;
    return end;
}

size_t stele_txn_record_bytes_max(const struct stele_txn_record *record)
{
    enum { FIXED_BYTES = 128, TOPIC_BYTES = 32 };
    size_t count = record->partition_count, bytes = FIXED_BYTES + strlen(record->id) + count * sizeof(int32_t);
    for (size_t at = 0; at < count; at = stele_txn_topic_end(record->partitions, count, at))
        bytes += TOPIC_BYTES + strlen(record->partitions[at].topic);
    return bytes;
}

static void write_uvarint(struct stele_writer *writer, size_t value)
{
    for (; value >= 0x80; value >>= 7)
        stele_write_i8(writer, (int8_t)(uint8_t)(value | 0x80));
    stele_write_i8(writer, (int8_t)value);
}

static void write_topic(struct stele_writer *writer, const struct stele_txn_member *partitions, size_t count)
{
    write_uvarint(writer, strlen(partitions->topic) + 1);
    stele_write_bytes(writer, partitions->topic, strlen(partitions->topic));
    write_uvarint(writer, count + 1);
    for (size_t i = 0; i < count; i++)
        stele_write_i32(writer, partitions[i].partition);
    bool has_id = !stele_uuid_is_zero(&partitions->topic_id);
    write_uvarint(writer, has_id);
    if (has_id) {
        write_uvarint(writer, TAG_TOPIC_ID);
        write_uvarint(writer, sizeof partitions->topic_id);
        stele_write_bytes(writer, &partitions->topic_id, sizeof partitions->topic_id);
    }
}

static void write_topics(struct stele_writer *writer, const struct stele_txn_record *record)
{
    size_t count = record->partition_count, topic_count = 0;
    for (size_t at = 0; at < count; at = stele_txn_topic_end(record->partitions, count, at))
        topic_count++;
    write_uvarint(writer, record->state == STELE_TXN_EMPTY && count == 0 ? 0 : topic_count + 1);
    for (size_t at = 0, end; at < count; at = end) {
        end = stele_txn_topic_end(record->partitions, count, at);
        write_topic(writer, &record->partitions[at], end - at);
    }
}

static void write_tags(struct stele_writer *writer, const struct stele_txn_record *record)
{
    const struct {
        size_t number, bytes;
        int64_t value, absent;
    } tags[] = {
        {TAG_PREVIOUS_PRODUCER_ID, sizeof(int64_t), record->previous_producer_id, -1},
        {TAG_NEXT_PRODUCER_ID, sizeof(int64_t), record->next_producer_id, -1},
        {TAG_CLIENT_VERSION, sizeof(int16_t), record->client_version, 0},
        {TAG_TOPICS_VERSION, sizeof(int64_t), record->topics_version, 0},
        {TAG_PREVIOUS_EPOCH, sizeof(int16_t), record->previous_epoch, -1},
        {TAG_FLAGS, sizeof(int16_t), record->flags, -1},
        {TAG_PRODUCER_LEADER_EPOCH, sizeof(int32_t), record->producer_leader_epoch, 0},
    };
    size_t count = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(tags); i++)
        count += tags[i].value != tags[i].absent;
    write_uvarint(writer, count);
    for (size_t i = 0; i < STELE_ARRAY_LEN(tags); i++) {
        if (tags[i].value == tags[i].absent)
            continue;
        uint8_t bytes[sizeof(int64_t)];
        stele_put_i64(bytes, tags[i].value);
        write_uvarint(writer, tags[i].number);
        write_uvarint(writer, tags[i].bytes);
        stele_write_bytes(writer, bytes + sizeof bytes - tags[i].bytes, tags[i].bytes);
    }
}

size_t stele_txn_record_write(const struct stele_txn_record *record, struct stele_writer *writer)
{
    size_t id_bytes = strlen(record->id);
    stele_write_i16(writer, KEY_TYPE);
    stele_write_i16(writer, (int16_t)id_bytes);
    stele_write_bytes(writer, record->id, id_bytes);
    if (!record->is_tombstone) {
        stele_write_i16(writer, FLEXIBLE_VERSION);
        stele_write_i64(writer, record->producer_id);
        stele_write_i16(writer, record->producer_epoch);
        stele_write_i32(writer, record->timeout_ms);
        stele_write_i8(writer, (int8_t)record->state);
        write_topics(writer, record);
        stele_write_i64(writer, record->update_ms);
        stele_write_i64(writer, record->start_ms);
        write_tags(writer, record);
    }
    return 2 * sizeof(int16_t) + id_bytes;
}

struct decoder {
    struct stele_reader reader;
    struct stele_arena *arena;
    bool is_flexible, is_out_of_memory;
};

static void *checked(struct decoder *decoder, void *block)
{
    if (block == NULL)
        decoder->is_out_of_memory = decoder->reader.failed = true;
    return block;
}

static const char *read_string(struct decoder *decoder)
{
    struct stele_reader *reader = &decoder->reader;
    int64_t count = decoder->is_flexible ? (int64_t)stele_read_uvarint(reader) - 1 : stele_read_i16(reader);
    reader->failed |= count < 0 || count > INT16_MAX;
    const uint8_t *bytes = stele_read_bytes(reader, reader->failed ? 0 : (size_t)count);
    reader->failed = reader->failed || memchr(bytes, 0, (size_t)count) != NULL;
    if (reader->failed)
        return NULL;
    return checked(decoder, stele_arena_string(decoder->arena, (const char *)bytes, (size_t)count));
}

/** A null array is empty. */
static size_t read_count(struct decoder *decoder)
{
    struct stele_reader *reader = &decoder->reader;
    int64_t count = decoder->is_flexible ? (int64_t)stele_read_uvarint(reader) - 1 : stele_read_i32(reader);
    reader->failed |= count < -1 || count > (int64_t)stele_reader_left(reader);
    return reader->failed || count < 0 ? 0 : (size_t)count;
}

/** Returns a reader of the next tagged field's value. */
static struct stele_reader read_tag(struct stele_reader *reader, uint32_t *out_number)
{
    *out_number = stele_read_uvarint(reader);
    size_t count = stele_read_uvarint(reader);
    const uint8_t *bytes = stele_read_bytes(reader, count);
    return reader->failed ? *reader : stele_reader_of(bytes, count);
}

static struct stele_uuid read_topic_tags(struct stele_reader *reader)
{
    struct stele_uuid topic_id = {0};
    for (uint32_t left = stele_read_uvarint(reader), number; left > 0 && !reader->failed; left--) {
        struct stele_reader field = read_tag(reader, &number);
        const uint8_t *bytes = number == TAG_TOPIC_ID ? stele_read_bytes(&field, sizeof topic_id) : NULL;
        if (bytes != NULL)
            memcpy(&topic_id, bytes, sizeof topic_id);
        reader->failed |= field.failed;
    }
    return topic_id;
}

static void read_topics(struct decoder *decoder, struct stele_txn_record *record)
{
    struct stele_reader *reader = &decoder->reader;
    size_t topic_count = read_count(decoder);
    if (topic_count == 0)
        return;
    size_t capacity = stele_reader_left(reader) / sizeof(int32_t);
    record->partitions = checked(decoder, stele_arena_array(decoder->arena, capacity, sizeof *record->partitions));
    for (; topic_count > 0 && !reader->failed; topic_count--) {
        const char *topic = read_string(decoder);
        size_t count = read_count(decoder);
        const uint8_t *numbers = stele_read_bytes(reader, count * sizeof(int32_t));
        struct stele_uuid topic_id = decoder->is_flexible ? read_topic_tags(reader) : (struct stele_uuid){0};
        for (size_t i = 0; i < count && !reader->failed; i++)
            record->partitions[record->partition_count++] = (struct stele_txn_member){
                .topic_id = topic_id, .partition = stele_get_i32(numbers + i * sizeof(int32_t)), .topic = topic};
    }
}

static void read_tags(struct stele_reader *reader, struct stele_txn_record *record)
{
    for (uint32_t left = stele_read_uvarint(reader), number; left > 0 && !reader->failed; left--) {
        struct stele_reader field = read_tag(reader, &number);
        if (number == TAG_PREVIOUS_PRODUCER_ID)
            record->previous_producer_id = stele_read_i64(&field);
        else if (number == TAG_NEXT_PRODUCER_ID)
            record->next_producer_id = stele_read_i64(&field);
        else if (number == TAG_CLIENT_VERSION)
            record->client_version = stele_read_i16(&field);
        else if (number == TAG_TOPICS_VERSION)
            record->topics_version = stele_read_i64(&field);
        else if (number == TAG_PREVIOUS_EPOCH)
            record->previous_epoch = stele_read_i16(&field);
        else if (number == TAG_FLAGS)
            record->flags = stele_read_i16(&field);
        else if (number == TAG_PRODUCER_LEADER_EPOCH)
            record->producer_leader_epoch = stele_read_i32(&field);
        reader->failed |= field.failed;
    }
}

static void read_value(struct decoder *decoder, struct stele_txn_record *record)
{
    struct stele_reader *reader = &decoder->reader;
    int16_t version = stele_read_i16(reader);
    reader->failed |= version < 0 || version > FLEXIBLE_VERSION;
    decoder->is_flexible = version == FLEXIBLE_VERSION;
    record->producer_id = stele_read_i64(reader);
    record->producer_epoch = stele_read_i16(reader);
    record->timeout_ms = stele_read_i32(reader);
    uint8_t state = stele_read_u8(reader);
    reader->failed |= record->producer_id < 0 || record->producer_epoch < 0 || state > STELE_TXN_COMPLETE_ABORT;
    record->state = reader->failed ? STELE_TXN_EMPTY : (enum stele_txn_state)state;
    read_topics(decoder, record);
    record->update_ms = stele_read_i64(reader);
    record->start_ms = stele_read_i64(reader);
    if (decoder->is_flexible)
        read_tags(reader, record);
}

enum stele_err stele_txn_record_read(struct stele_arena *arena, const uint8_t *key, size_t key_bytes,
                                     const uint8_t *value, size_t value_bytes, struct stele_txn_record *out_record)
{
    *out_record = (struct stele_txn_record){.is_tombstone = value == NULL,
                                            .previous_producer_id = -1,
                                            .next_producer_id = -1,
                                            .previous_epoch = -1,
                                            .flags = -1};
    if (key_bytes < sizeof(int16_t))
        return STELE_CORRUPT;
    struct decoder decoder = {.reader = stele_reader_of(key, key_bytes), .arena = arena};
    if (stele_read_i16(&decoder.reader) != KEY_TYPE)
        return STELE_OK;
    out_record->id = read_string(&decoder);
    if (!decoder.is_out_of_memory && stele_reader_left(&decoder.reader) > 0)
        return STELE_CORRUPT; /* compaction would not match this key with the id's later records */
    if (value != NULL && !decoder.reader.failed) {
        decoder.reader = stele_reader_of(value, value_bytes);
        read_value(&decoder, out_record);
    }
    if (decoder.is_out_of_memory)
        return STELE_NO_MEMORY;
    return decoder.reader.failed ? STELE_CORRUPT : STELE_OK;
}
