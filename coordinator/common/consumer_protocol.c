#include "coordinator/common/consumer_protocol.h"

#include <string.h>

enum { OWNED_VERSION = 1, GENERATION_VERSION = 2, RACK_VERSION = 3 };

static struct stele_reader reader_of(struct kafka_bytes bytes)
{
    return stele_reader_of(bytes.count > 0 ? (const void *)bytes.at : "", bytes.count);
}

static bool has_more(const struct stele_reader *reader)
{
    return !reader->failed && stele_reader_left(reader) > 0;
}

static size_t read_count(struct stele_reader *reader, size_t item_bytes)
{
    size_t count = stele_read_u32(reader);
    reader->failed |= count > stele_reader_left(reader) / item_bytes;
    return reader->failed ? 0 : count;
}

/** A null value has no bytes. */
static struct kafka_bytes read_nullable(struct stele_reader *reader, int32_t length)
{
    reader->failed |= length < -1;
    const uint8_t *at = length > 0 ? stele_read_bytes(reader, (size_t)length) : NULL;
    return (struct kafka_bytes){at, at != NULL ? (size_t)length : 0};
}

/** Returns the topic's name, and sets the entry's partitions. */
static struct kafka_bytes read_topic(struct stele_reader *reader, bool has_partitions,
                                     struct stele_topic_entry *out_entry)
{
    struct kafka_bytes name = read_nullable(reader, stele_read_i16(reader));
    out_entry->partition_count = has_partitions ? read_count(reader, sizeof(int32_t)) : 0;
    out_entry->partitions = stele_read_bytes(reader, out_entry->partition_count * sizeof(int32_t));
    return name;
}

static struct stele_topic_list read_list(struct stele_reader *reader, bool has_partitions)
{
    struct stele_topic_list list = {.is_valid = true, .has_partitions = has_partitions};
    list.topic_count = read_count(reader, sizeof(int16_t));
    list.reader = *reader;
    for (size_t i = 0; i < list.topic_count && !reader->failed; i++) {
        struct stele_topic_entry entry;
        read_topic(reader, has_partitions, &entry);
        list.partition_count += entry.partition_count;
    }
    return reader->failed ? (struct stele_topic_list){0} : list;
}

bool stele_classic_subscription_read(struct kafka_bytes bytes, struct stele_classic_subscription *out_subscription)
{
    struct stele_reader reader = reader_of(bytes);
    int16_t version = stele_read_i16(&reader);
    *out_subscription =
        (struct stele_classic_subscription){.version = version, .generation = -1, .topics = read_list(&reader, false)};
    if (has_more(&reader))
        read_nullable(&reader, stele_read_i32(&reader));
    if (version >= OWNED_VERSION && has_more(&reader))
        out_subscription->owned = read_list(&reader, true);
    if (version >= GENERATION_VERSION && has_more(&reader))
        out_subscription->generation = stele_read_i32(&reader);
    if (version >= RACK_VERSION && has_more(&reader))
        out_subscription->rack = read_nullable(&reader, stele_read_i16(&reader));
    return version >= 0 && !reader.failed;
}

bool stele_classic_assignment_read(struct kafka_bytes bytes, struct stele_classic_assignment *out_assignment)
{
    *out_assignment = (struct stele_classic_assignment){0};
    if (bytes.count == 0)
        return true;
    struct stele_reader reader = reader_of(bytes);
    int16_t version = stele_read_i16(&reader);
    out_assignment->topics = read_list(&reader, true);
    if (has_more(&reader))
        out_assignment->has_user_data = read_nullable(&reader, stele_read_i32(&reader)).count > 0;
    return version >= 0 && !reader.failed;
}

static bool is_topic_name(struct kafka_bytes name)
{
    for (size_t i = 0; i < name.count; i++)
        if (name.at[i] <= ' ' || name.at[i] > '~')
            return false;
    return name.count > 0 && name.count < STELE_TOPIC_ENTRY_NAME_BYTES;
}

bool stele_topic_list_next(struct stele_topic_list *list, struct stele_topic_entry *out_entry)
{
    while (list->topic_count > 0) {
        struct kafka_bytes name = read_topic(&list->reader, list->has_partitions, out_entry);
        list->topic_count--;
        list->partition_count -= out_entry->partition_count;
        if (name.at != NULL && is_topic_name(name)) {
            memcpy(out_entry->name, name.at, name.count);
            out_entry->name[name.count] = 0;
            return true;
        }
    }
    return false;
}

void stele_classic_assignment_begin(struct stele_writer *writer, int16_t version, size_t topic_count)
{
    stele_write_i16(writer, (int16_t)stele_min_i64(version, STELE_CONSUMER_PROTOCOL_VERSION));
    stele_write_i32(writer, (int32_t)topic_count);
}

void stele_classic_assignment_topic(struct stele_writer *writer, const char *name, size_t partition_count)
{
    stele_write_i16(writer, (int16_t)strlen(name));
    stele_write_bytes(writer, name, strlen(name));
    stele_write_i32(writer, (int32_t)partition_count);
}

void stele_classic_assignment_end(struct stele_writer *writer)
{
    stele_write_i32(writer, -1);
}
