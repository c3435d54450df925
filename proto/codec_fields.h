/* Helpers for the conversions between plain structs and protobuf-c's, which tools/generate_messages.py writes to
 * stele_messages_codec.h. Each message has <stem>_put (plain to protobuf-c) and <stem>_get (the reverse). Both borrow
 * strings and integer arrays, and return NO_MEMORY or MALFORMED on failure. */
#ifndef STELE_PROTO_CODEC_FIELDS_H
#define STELE_PROTO_CODEC_FIELDS_H

#include "base/arena.h"
#include "base/uuid.h"

#include <protobuf-c/protobuf-c.h>
#include <string.h>

/** protobuf-c's memory during one unpack: an arena, and whether it ever said no. */
struct stele_codec_memory {
    ProtobufCAllocator allocator;
    struct stele_arena *arena;
    bool has_failed;
};

void stele_codec_memory_init(struct stele_codec_memory *memory, struct stele_arena *arena);
/** Unpacks into the arena; *out_message lives as long as it does. Errors: MALFORMED, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_codec_unpack(struct stele_arena *arena,
                                                   const ProtobufCMessageDescriptor *descriptor, const uint8_t *bytes,
                                                   size_t count, ProtobufCMessage **out_message);
/** The schema of a request's envelope, for tests that walk every field. It is static. */
const ProtobufCMessageDescriptor *stele_codec_request_schema(void);

/** Generated structs have no const; encoding only reads through them. */
static inline void *stele_codec_borrow(const void *ptr)
{
    return (void *)(uintptr_t)ptr;
}

static inline void stele_codec_uuid_put(ProtobufCBinaryData *data, protobuf_c_boolean *has,
                                        const struct stele_uuid *uuid)
{
    *has = !stele_uuid_is_zero(uuid);
    *data = (ProtobufCBinaryData){.len = *has ? sizeof(uuid->bytes) : 0, .data = stele_codec_borrow(uuid->bytes)};
}

static inline enum stele_err stele_codec_uuid_get(const ProtobufCBinaryData *data, protobuf_c_boolean has,
                                                  struct stele_uuid *uuid)
{
    memset(uuid, 0, sizeof(*uuid));
    if (!has)
        return STELE_OK;
    if (data->len != sizeof(uuid->bytes))
        return STELE_MALFORMED;
    memcpy(uuid->bytes, data->data, sizeof(uuid->bytes));
    return STELE_OK;
}

static inline enum stele_err stele_codec_err_get(int32_t code)
{
    return code >= INT16_MIN && code <= INT16_MAX ? stele_err_from_wire((int16_t)code) : STELE_UNKNOWN_SERVER_ERROR;
}

/* Both directions of an array of messages. The generated array is of pointers into one block of messages. */
#define STELE_CODEC_ARRAY(stem, Plain, Message)                                                                        \
    static inline enum stele_err stem##_put_all(struct stele_arena *arena, const Plain *plains, size_t count,          \
                                                Message ***out_messages, size_t *out_count)                            \
    {                                                                                                                  \
        Message *messages = stele_arena_array(arena, count, sizeof(*messages));                                        \
        Message **pointers = stele_arena_array(arena, count, sizeof(*pointers));                                       \
        enum stele_err status = messages != NULL && pointers != NULL ? STELE_OK : STELE_NO_MEMORY;                     \
        for (size_t i = 0; status == STELE_OK && i < count; i++) {                                                     \
            pointers[i] = &messages[i];                                                                                \
            status = stem##_put(arena, &plains[i], &messages[i]);                                                      \
        }                                                                                                              \
        *out_messages = pointers;                                                                                      \
        *out_count = count;                                                                                            \
        return status;                                                                                                 \
    }                                                                                                                  \
    static inline enum stele_err stem##_get_all(struct stele_arena *arena, Message *const *messages, size_t count,     \
                                                const Plain **out_plains, size_t *out_count)                           \
    {                                                                                                                  \
        Plain *plains = stele_arena_array(arena, count, sizeof(*plains));                                              \
        enum stele_err status = plains != NULL ? STELE_OK : STELE_NO_MEMORY;                                           \
        for (size_t i = 0; status == STELE_OK && i < count; i++)                                                       \
            status = stem##_get(arena, messages[i], &plains[i]);                                                       \
        *out_plains = plains;                                                                                          \
        *out_count = count;                                                                                            \
        return status;                                                                                                 \
    }

#endif
