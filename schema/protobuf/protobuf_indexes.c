/* The path to a message in its file: a count and the indexes, as zigzag varints. A count of 0 means the first message.
 * Java's serializer counts the messages of the text, so not the implicit entries of maps. */
#include "schema/protobuf/protobuf.h"

/* Python's serializer counts the entries too. Its index is used where Java could not have written it. */
static const struct stele_pb_type *nested_at(const struct stele_pb_type *parent, uint64_t index)
{
    for (size_t i = 0, counted = 0; i < parent->nested_count; i++) {
        if (!parent->nested[i].is_map_entry && counted++ == index)
            return &parent->nested[i];
    }
    return index < parent->nested_count && !parent->nested[index].is_map_entry ? &parent->nested[index] : NULL;
}

const struct stele_pb_type *stele_pb_take_indexes(struct stele_conv *conv, const struct stele_pb_pool *pool,
                                                  const struct stele_pb_type *chosen, struct stele_conv_input *input)
{
    const int64_t count = stele_conv_unzigzag(stele_conv_take_varint(conv, input));
    const struct stele_pb_type *type = count == 0 ? nested_at(pool->file, 0) : pool->file;
    if (count < 0 || count > STELE_CONV_DEPTH_MAX)
        stele_conv_fail(conv, "the message indexes are invalid");
    for (int64_t i = 0; i < count && !conv->has_failed; i++) {
        const int64_t index = stele_conv_unzigzag(stele_conv_take_varint(conv, input));
        type = type != NULL ? nested_at(type, (uint64_t)index) : NULL;
    }
    if (conv->has_failed || (chosen == NULL && type == NULL)) {
        stele_conv_fail(conv, "the message indexes name no message of the schema");
        return NULL;
    }
    return chosen != NULL ? chosen : stele_pb_find(conv, pool, type->name.text); /* a well-known type is hidden */
}

/* Returns the length of the path to `name` below `parent`, or 0. */
static size_t find_path(const struct stele_pb_type *parent, const char *name, int64_t *out_path)
{
    int64_t counted = 0;
    for (size_t i = 0; i < parent->nested_count; i++) {
        const struct stele_pb_type *type = &parent->nested[i];
        if (type->is_map_entry)
            continue;
        *out_path = counted++;
        if (strcmp(type->name.text, name) == 0)
            return 1;
        const size_t below = find_path(type, name, out_path + 1);
        if (below > 0)
            return below + 1;
    }
    return 0;
}

bool stele_pb_put_indexes(struct stele_conv *conv, const struct stele_pb_pool *pool, const struct stele_pb_type *type)
{
    int64_t path[STELE_CONV_DEPTH_MAX] = {0}; /* the pool has no deeper message */
    size_t count = find_path(pool->file, type->name.text, path);
    if (count == 0)
        return stele_conv_fail(conv, "%.150s is only imported by the schema; use the subject that defines it",
                               type->name.text);
    if (count == 1 && path[0] == 0)
        count = 0;
    stele_conv_put_varint(conv, stele_conv_zigzag((int64_t)count));
    for (size_t i = 0; i < count; i++)
        stele_conv_put_varint(conv, stele_conv_zigzag(path[i]));
    return !conv->has_failed;
}
