#include "proto/codec.h"

#include "base/check.h"
#include "proto/codec_fields.h"
#include "proto/frame.h"
#include "proto/wire_strings.h"
#include "stele.pb-c.h"
#include "stele_messages_codec.h"

/* protobuf-c frees piece by piece while it parses; an arena gives all back at once. */
static void *memory_alloc(void *arg, size_t bytes)
{
    struct stele_codec_memory *memory = arg;
    void *ptr = stele_arena_alloc(memory->arena, bytes);
    if (ptr == NULL)
        memory->has_failed = true;
    return ptr;
}

static void memory_free(void *arg, void *ptr)
{
    (void)arg;
    (void)ptr;
}

void stele_codec_memory_init(struct stele_codec_memory *memory, struct stele_arena *arena)
{
    *memory = (struct stele_codec_memory){
        .allocator = {.alloc = memory_alloc, .free = memory_free, .allocator_data = memory}, .arena = arena};
}

enum stele_err stele_codec_unpack(struct stele_arena *arena, const ProtobufCMessageDescriptor *descriptor,
                                  const uint8_t *bytes, size_t count, ProtobufCMessage **out_message)
{
    struct stele_codec_memory memory;
    stele_codec_memory_init(&memory, arena);
    ProtobufCMessage *message = protobuf_c_message_unpack(descriptor, &memory.allocator, count, bytes);
    if (message == NULL)
        return memory.has_failed ? STELE_NO_MEMORY : STELE_MALFORMED;
    *out_message = message;
    return STELE_OK;
}

/* Requests and responses: the header, then the body that api.def names. */

enum { FIRST_BODY_FIELD = 100, HEADER_FIELDS_MAX = 16, API_KEY = 1 << 3 };

/* protobuf-c visits every field of a descriptor, and an envelope has one for each API. This describes the same struct
 * with the header fields and one body. */
struct narrow_envelope {
    ProtobufCMessageDescriptor descriptor;
    ProtobufCFieldDescriptor fields[HEADER_FIELDS_MAX + 1];
    ProtobufCIntRange ranges[HEADER_FIELDS_MAX + 2];
};

/* 0: the API is unknown. */
static unsigned body_field_of(const ProtobufCMessageDescriptor *envelope, int32_t api)
{
    const bool is_request = envelope == &stele__wire__request__descriptor;
    switch (api) {
#define STELE_API(key, name, stem, ...)                                                                                \
    case (key): {                                                                                                      \
        static const unsigned numbers[] = {RESPONSE_FIELD_##stem, REQUEST_FIELD_##stem};                               \
        return numbers[is_request];                                                                                    \
    }
#include "proto/api.def"
#undef STELE_API
    default:
        return 0;
    }
}

/* Returns a descriptor in `out`, or the envelope's own for an unknown API. */
static const ProtobufCMessageDescriptor *narrow(const ProtobufCMessageDescriptor *envelope, int32_t api,
                                                struct narrow_envelope *out)
{
    const ProtobufCFieldDescriptor *body =
        protobuf_c_message_descriptor_get_field(envelope, body_field_of(envelope, api));
    if (body == NULL)
        return envelope;
    unsigned ranges = 0;
    while (envelope->field_ranges[ranges].start_value < FIRST_BODY_FIELD)
        ranges++;
    const unsigned fields = envelope->field_ranges[ranges].orig_index;
    STELE_ASSERT(fields <= HEADER_FIELDS_MAX && body->id >= FIRST_BODY_FIELD);
    memcpy(out->fields, envelope->fields, fields * sizeof(*out->fields));
    memcpy(out->ranges, envelope->field_ranges, ranges * sizeof(*out->ranges));
    out->fields[fields] = *body;
    out->ranges[ranges] = (ProtobufCIntRange){.start_value = (int)body->id, .orig_index = fields};
    out->ranges[ranges + 1] = (ProtobufCIntRange){.orig_index = fields + 1};
    out->descriptor = *envelope;
    out->descriptor.n_fields = fields + 1;
    out->descriptor.fields = out->fields;
    out->descriptor.fields_sorted_by_name = NULL;
    out->descriptor.n_field_ranges = ranges + 1;
    out->descriptor.field_ranges = out->ranges;
    return &out->descriptor;
}

/* The API that a message starts with, as encoders write it: a zigzag varint of one or two bytes. Otherwise -1. */
static int32_t leading_api(const uint8_t *bytes, size_t count)
{
    if (count < 3 || bytes[0] != API_KEY || (bytes[1] & 1) != 0)
        return -1;
    if (bytes[1] < 0x80)
        return bytes[1] >> 1;
    return bytes[2] < 0x80 ? ((bytes[1] & 0x7f) | bytes[2] << 7) >> 1 : -1;
}

static enum stele_err unpack_envelope(struct stele_arena *arena, const ProtobufCMessageDescriptor *envelope,
                                      const uint8_t *bytes, size_t count, ProtobufCMessage **out_message)
{
    struct narrow_envelope narrowed;
    const ProtobufCMessageDescriptor *descriptor = narrow(envelope, leading_api(bytes, count), &narrowed);
    const enum stele_err err = stele_codec_unpack(arena, descriptor, bytes, count, out_message);
    if (err != STELE_OK || descriptor == envelope)
        return err;
    (*out_message)->descriptor = envelope;
    for (unsigned i = 0; i < (*out_message)->n_unknown_fields; i++) {
        if ((*out_message)->unknown_fields[i].tag >= FIRST_BODY_FIELD) /* a later `api` field may name that body */
            return stele_codec_unpack(arena, envelope, bytes, count, out_message);
    }
    return STELE_OK;
}

static enum stele_err check_version(int32_t api, int32_t version)
{
    switch (api) {
#define STELE_API(key, name, stem, version_min, version_max, ...)                                                      \
    case (key):                                                                                                        \
        return version >= (version_min) && version <= (version_max) ? STELE_OK : STELE_UNSUPPORTED_VERSION;
#include "proto/api.def"
#undef STELE_API
    default:
        return STELE_UNSUPPORTED_VERSION;
    }
}

static enum stele_err request_body_get(struct stele_arena *arena, const Stele__Wire__Request *message,
                                       struct stele_request *out)
{
    switch (out->header.api) {
#define STELE_API(key, name, stem, version_min, version_max, ...)                                                      \
    case STELE_API_##name:                                                                                             \
        return message->stem != NULL ? stem##_request_get(arena, message->stem, &out->body.stem) : STELE_MALFORMED;
#include "proto/api.def"
#undef STELE_API
    }
    return STELE_UNSUPPORTED_VERSION;
}

static enum stele_err response_body_get(struct stele_arena *arena, const Stele__Wire__Response *message,
                                        struct stele_response *out)
{
    switch (out->header.api) {
#define STELE_API(key, name, stem, version_min, version_max, ...)                                                      \
    case STELE_API_##name:                                                                                             \
        return message->stem != NULL ? stem##_response_get(arena, message->stem, &out->body.stem) : STELE_MALFORMED;
#include "proto/api.def"
#undef STELE_API
    }
    return STELE_UNSUPPORTED_VERSION;
}

static enum stele_err decode_request(struct stele_arena *arena, const uint8_t *bytes, size_t count,
                                     struct stele_request *out)
{
    ProtobufCMessage *base;
    memset(out, 0, sizeof(*out));
    enum stele_err err = unpack_envelope(arena, &stele__wire__request__descriptor, bytes, count, &base);
    if (err != STELE_OK)
        return err;
    const Stele__Wire__Request *message = (const Stele__Wire__Request *)base;
    out->header = (struct stele_request_header){
        .api = (enum stele_api)message->api,
        .version = (int32_t)message->version,
        .correlation_id = message->correlation_id,
        .client_id = message->client_id,
        .forwarded_principal = message->forwarded_principal,
        .forwarded_host = message->forwarded_host,
        .is_relayed = message->has_relay_node_id,
        .relay_node_id = message->relay_node_id,
        .forwarded_kafka_principal = message->forwarded_kafka_principal,
        .forwarded_groups = (const char *const *)message->forwarded_groups,
        .forwarded_group_count = message->n_forwarded_groups,
    };
    err = check_version(message->api, out->header.version);
    if (err == STELE_OK)
        err = stele_wire_check_strings(&stele__wire__request__descriptor, bytes, count);
    return err == STELE_OK ? request_body_get(arena, message, out) : err;
}

/* protobuf-c copies a submessage each time it occurs again, so without a limit the memory would be quadratic. */
enum stele_err stele_request_decode(struct stele_arena *arena, const uint8_t *bytes, size_t count,
                                    struct stele_request *out)
{
    enum { DECODED_PER_BYTE = 64, DECODED_BYTES_MIN = 64 << 10 };
    const size_t bytes_max = arena->bytes_max;
    const size_t budget = arena->total_bytes + DECODED_BYTES_MIN + DECODED_PER_BYTE * count;
    arena->bytes_max = bytes_max > 0 ? stele_min_size(bytes_max, budget) : budget;
    const enum stele_err err = decode_request(arena, bytes, count, out);
    arena->bytes_max = bytes_max;
    return err;
}

enum stele_err stele_response_decode(struct stele_arena *arena, const uint8_t *bytes, size_t count,
                                     struct stele_response *out)
{
    ProtobufCMessage *base;
    memset(out, 0, sizeof(*out));
    enum stele_err err = unpack_envelope(arena, &stele__wire__response__descriptor, bytes, count, &base);
    if (err != STELE_OK)
        return err;
    const Stele__Wire__Response *message = (const Stele__Wire__Response *)base;
    out->header = (struct stele_response_header){
        .api = (enum stele_api)message->api,
        .version = (int32_t)message->version,
        .correlation_id = message->correlation_id,
        .throttle_time_ms = (int32_t)message->throttle_time_ms,
        .metadata_offset = message->metadata_offset,
        .is_refused = message->is_refused,
    };
    err = check_version(message->api, out->header.version);
    return err == STELE_OK ? response_body_get(arena, message, out) : err;
}

/* A buffer of the arena's memory with the frame header and the packed message. */
static enum stele_err frame_of(struct stele_arena *arena, const ProtobufCMessage *message, size_t records_bytes,
                               struct stele_buf **out_frame)
{
    size_t message_bytes = protobuf_c_message_get_packed_size(message);
    if (message_bytes > STELE_FRAME_MESSAGE_BYTES_MAX || records_bytes > UINT32_MAX - 4 - message_bytes)
        return STELE_TOO_LARGE;
    struct stele_buf *frame = stele_buf_new(arena->mem, STELE_MEM_WIRE, STELE_FRAME_HEADER_BYTES + message_bytes);
    if (frame == NULL)
        return STELE_NO_MEMORY;
    struct stele_frame_header header = {.frame_bytes = (uint32_t)(4 + message_bytes + records_bytes),
                                        .message_bytes = (uint32_t)message_bytes};
    stele_frame_header_write(&header, frame->bytes);
    frame->count = STELE_FRAME_HEADER_BYTES + protobuf_c_message_pack(message, frame->bytes + STELE_FRAME_HEADER_BYTES);
    *out_frame = frame;
    return STELE_OK;
}

static enum stele_err request_body_put(struct stele_arena *arena, const struct stele_request *request,
                                       Stele__Wire__Request *message)
{
    switch (request->header.api) {
#define STELE_API(key, name, stem, version_min, version_max, ...)                                                      \
    case STELE_API_##name:                                                                                             \
        message->stem = stele_arena_alloc(arena, sizeof(*message->stem));                                              \
        return message->stem != NULL ? stem##_request_put(arena, &request->body.stem, message->stem) : STELE_NO_MEMORY;
#include "proto/api.def"
#undef STELE_API
    }
    return STELE_INVALID_ARGUMENT;
}

static enum stele_err response_body_put(struct stele_arena *arena, const struct stele_response *response,
                                        Stele__Wire__Response *message)
{
    switch (response->header.api) {
#define STELE_API(key, name, stem, version_min, version_max, ...)                                                      \
    case STELE_API_##name:                                                                                             \
        message->stem = stele_arena_alloc(arena, sizeof(*message->stem));                                              \
        return message->stem != NULL ? stem##_response_put(arena, &response->body.stem, message->stem)                 \
                                     : STELE_NO_MEMORY;
#include "proto/api.def"
#undef STELE_API
    }
    return STELE_INVALID_ARGUMENT;
}

enum stele_err stele_request_encode(struct stele_arena *arena, const struct stele_request *request,
                                    size_t records_bytes, struct stele_buf **out_frame)
{
    Stele__Wire__Request message = STELE__WIRE__REQUEST__INIT;
    message.has_api = message.has_version = message.has_correlation_id = 1;
    message.api = (int32_t)request->header.api;
    message.version = (uint32_t)request->header.version;
    message.correlation_id = request->header.correlation_id;
    message.client_id = stele_codec_borrow(request->header.client_id);
    message.forwarded_principal = stele_codec_borrow(request->header.forwarded_principal);
    message.forwarded_host = stele_codec_borrow(request->header.forwarded_host);
    message.has_relay_node_id = request->header.is_relayed;
    message.relay_node_id = request->header.relay_node_id;
    message.forwarded_kafka_principal = stele_codec_borrow(request->header.forwarded_kafka_principal);
    message.forwarded_groups = stele_codec_borrow(request->header.forwarded_groups);
    message.n_forwarded_groups = request->header.forwarded_group_count;
    struct narrow_envelope narrowed;
    message.base.descriptor = narrow(message.base.descriptor, message.api, &narrowed);
    enum stele_err err = request_body_put(arena, request, &message);
    return err == STELE_OK ? frame_of(arena, &message.base, records_bytes, out_frame) : err;
}

enum stele_err stele_response_encode(struct stele_arena *arena, const struct stele_response *response,
                                     size_t records_bytes, struct stele_buf **out_frame)
{
    Stele__Wire__Response message = STELE__WIRE__RESPONSE__INIT;
    message.has_api = message.has_version = message.has_correlation_id = 1;
    message.api = (int32_t)response->header.api;
    message.version = (uint32_t)response->header.version;
    message.correlation_id = response->header.correlation_id;
    message.has_throttle_time_ms = response->header.throttle_time_ms != 0;
    message.throttle_time_ms = (uint32_t)response->header.throttle_time_ms;
    message.has_metadata_offset = response->header.metadata_offset != 0;
    message.metadata_offset = response->header.metadata_offset;
    message.has_is_refused = message.is_refused = response->header.is_refused;
    struct narrow_envelope narrowed;
    message.base.descriptor = narrow(message.base.descriptor, message.api, &narrowed);
    enum stele_err err = response_body_put(arena, response, &message);
    return err == STELE_OK ? frame_of(arena, &message.base, records_bytes, out_frame) : err;
}

const ProtobufCMessageDescriptor *stele_codec_request_schema(void)
{
    return &stele__wire__request__descriptor;
}
