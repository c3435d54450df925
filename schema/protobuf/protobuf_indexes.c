/* The path to a message in its file: a count and the indexes, as zigzag varints. A count of 0 means the first message.
 * Confluent's Python and Go serializers count the implicit entry types of maps. Java's counts those that its schema
 * spells out, and none if it normalizes. A record does not say which serializer wrote it. */
#include "schema/protobuf/protobuf.h"

#define WAY_OUT "give stele --map-entries counted (as in Python and Go) or skipped"
#define SEVERAL "the descriptor file has several schemas; run protoc on only the .proto file of the subject"

static const struct stele_pb_type *nested_at(const struct stele_pb_type *parent, int64_t index, bool counts_entries)
{
    int64_t counted = 0;
    for (size_t i = 0; parent != NULL && i < parent->nested_count; i++) {
        const struct stele_pb_type *type = &parent->nested[i];
        if ((counts_entries || !type->is_map_entry) && counted++ == index)
            return type->is_map_entry ? NULL : type;
    }
    return NULL;
}

struct stele_pb_readings stele_pb_take_indexes(struct stele_conv *conv, const struct stele_pb_pool *pool,
                                               struct stele_conv_input *input)
{
    const int64_t count = stele_conv_unzigzag(stele_conv_take_varint(conv, input));
    const struct stele_pb_type *start = count == 0 ? nested_at(pool->file, 0, false) : pool->file;
    struct stele_pb_readings readings = {start, start};
    if (count < 0 || count > STELE_CONV_DEPTH_MAX)
        stele_conv_fail(conv, "the message indexes are invalid");
    for (int64_t i = 0; i < count && !conv->has_failed; i++) {
        const int64_t index = stele_conv_unzigzag(stele_conv_take_varint(conv, input));
        readings.counted = nested_at(readings.counted, index, true);
        readings.skipped = nested_at(readings.skipped, index, false);
    }
    return conv->has_failed ? (struct stele_pb_readings){NULL, NULL} : readings;
}

/* A lack of memory says nothing about the data, and stays the conversion's failure. */
static bool fits(struct stele_conv *conv, const struct stele_pb_pool *pool, const struct stele_pb_type *type,
                 struct stele_conv_input data)
{
    const bool is_decoded = !conv->has_failed && stele_pb_decode(conv, pool, type, data);
    if (!conv->is_out_of_memory)
        stele_conv_reset(conv);
    return is_decoded;
}

const struct stele_pb_type *stele_pb_choose(struct stele_conv *conv, const struct stele_pb_pool *pool,
                                            struct stele_pb_readings readings, enum stele_pb_entries entries,
                                            struct stele_conv_input data)
{
    if (pool->has_several_schemas) {
        stele_conv_fail(conv, SEVERAL ", or give --message");
        return NULL;
    }
    const struct stele_pb_type *type = entries != STELE_PB_ENTRIES_SKIPPED ? readings.counted : NULL;
    const struct stele_pb_type *other = entries != STELE_PB_ENTRIES_COUNTED ? readings.skipped : NULL;
    if (type != NULL && other != NULL && type != other) {
        const bool is_counted = fits(conv, pool, type, data), is_skipped = fits(conv, pool, other, data);
        if (is_counted == is_skipped)
            stele_conv_fail(conv, "it is %.60s if its writer counted map entries, and otherwise %.60s; " WAY_OUT,
                            type->name.text, other->name.text);
        type = is_counted ? type : other;
    } else if (type == NULL) {
        type = other;
    }
    if (type == NULL || conv->has_failed) {
        stele_conv_fail(conv, "the message indexes name no message of the schema");
        return NULL;
    }
    return stele_pb_find(conv, pool, type->name.text); /* a well-known type is hidden */
}

/* Returns the length of the path to `name` below `parent`, or 0. */
static size_t find_path(const struct stele_pb_type *parent, const char *name, bool counts_entries, int64_t *out_path)
{
    int64_t counted = 0;
    for (size_t i = 0; i < parent->nested_count; i++) {
        const struct stele_pb_type *type = &parent->nested[i];
        if (type->is_map_entry)
            continue;
        *out_path = counts_entries ? (int64_t)i : counted++;
        if (strcmp(type->name.text, name) == 0)
            return 1;
        const size_t below = find_path(type, name, counts_entries, out_path + 1);
        if (below > 0)
            return below + 1;
    }
    return 0;
}

bool stele_pb_put_indexes(struct stele_conv *conv, const struct stele_pb_pool *pool, const struct stele_pb_type *type,
                          enum stele_pb_entries entries)
{
    if (pool->has_several_schemas)
        return stele_conv_fail(conv, SEVERAL);
    int64_t path[STELE_CONV_DEPTH_MAX] = {0}, counted[STELE_CONV_DEPTH_MAX] = {0}; /* the pool has no deeper message */
    size_t count = find_path(pool->file, type->name.text, entries == STELE_PB_ENTRIES_COUNTED, path);
    if (count == 0)
        return stele_conv_fail(conv, "%.150s is only imported by the schema; use the subject that defines it",
                               type->name.text);
    (void)find_path(pool->file, type->name.text, true, counted);
    if (entries == STELE_PB_ENTRIES_UNKNOWN && memcmp(path, counted, count * sizeof(*path)) != 0)
        return stele_conv_fail(conv, "the index of %.100s depends on whether its readers count map entries; " WAY_OUT,
                               type->name.text);
    if (count == 1 && path[0] == 0)
        count = 0;
    stele_conv_put_varint(conv, stele_conv_zigzag((int64_t)count));
    for (size_t i = 0; i < count; i++)
        stele_conv_put_varint(conv, stele_conv_zigzag(path[i]));
    return !conv->has_failed;
}
