/* One decoder and one encoder that walk the generated field tables. Recursion follows the schema, never the input. */
#include "proto/kafka/kafka_codec.h"

#include "base/check.h"
#include "base/cursor.h"
#include "proto/kafka/kafka_fields.h"

#include <string.h>

enum {
    NEVER = 127, /* as a version */
    STRING_BYTES_MAX = INT16_MAX,
    DECODED_PER_BYTE = 32,
    DECODED_BYTES_MIN = 1024,
};

#include "kafka_tables.h"

/* How the generated structs lay out an array. */
struct array {
    uint8_t *items;
    size_t count;
};

const struct kafka_api *stele_kafka_api(int16_t key)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(all_apis); i++) {
        if (all_apis[i].key == key)
            return &all_apis[i];
    }
    return NULL;
}

static bool is_number(const struct field *field)
{
    return field->kind <= KIND_F64;
}

static bool is_struct_pointer(const struct field *field)
{
    return field->kind == KIND_STRUCT && !field->is_array && field->null_from != NEVER;
}

static bool has_version(const struct field *field, int16_t version)
{
    return version >= field->first && version <= field->last;
}

/* In memory; for numbers and UUIDs also on the wire. */
static size_t item_bytes(const struct field *field)
{
    static const uint8_t bytes[] = {1,
                                    1,
                                    2,
                                    2,
                                    4,
                                    8,
                                    8,
                                    sizeof(struct stele_uuid),
                                    sizeof(char *),
                                    sizeof(struct kafka_bytes),
                                    sizeof(struct kafka_records)};
    return field->kind == KIND_STRUCT ? all_types[field->type].bytes : bytes[field->kind];
}

static void store_number(const struct field *field, void *at, int64_t value)
{
    if (field->kind == KIND_I32)
        *(int32_t *)at = (int32_t)value;
    else if (field->kind >= KIND_I64)
        memcpy(at, &value, sizeof(value));
    else if (field->kind == KIND_BOOL)
        *(bool *)at = value != 0;
    else if (field->kind == KIND_I8)
        *(int8_t *)at = (int8_t)value;
    else
        *(int16_t *)at = (int16_t)value;
}

static int64_t load_number(const struct field *field, const void *at)
{
    if (field->kind == KIND_I32)
        return *(const int32_t *)at;
    if (field->kind >= KIND_I64) {
        int64_t value;
        memcpy(&value, at, sizeof(value));
        return value;
    }
    if (field->kind == KIND_BOOL)
        return *(const bool *)at;
    return field->kind == KIND_I8 ? *(const int8_t *)at : *(const int16_t *)at;
}

/* `message` is zeroed. */
static void set_defaults(uint16_t type, uint8_t *message)
{
    EACH_FIELD(field, type)
    {
        void *at = message + field->offset;
        if (field->is_array || field->is_null_by_default || field->kind == KIND_UUID || is_struct_pointer(field))
            continue;
        if (is_number(field))
            store_number(field, at, field->number);
        else if (field->kind == KIND_STRUCT)
            set_defaults(field->type, at);
        else
            *(const char **)at = ""; /* bytes and records start with their pointer too */
    }
}

void stele_kafka_defaults(enum kafka_type type, void *message)
{
    set_defaults((uint16_t)type, memset(message, 0, all_types[type].bytes));
}

void *stele_kafka_new(struct stele_arena *arena, enum kafka_type type, size_t count)
{
    size_t bytes = all_types[type].bytes;
    uint8_t *items = stele_arena_array(arena, count, bytes);
    for (size_t i = 0; items != NULL && i < count; i++)
        set_defaults((uint16_t)type, items + i * bytes);
    return items;
}

/* Decoding. */

struct decoder {
    struct stele_reader reader;
    struct stele_arena *arena;
    size_t arena_left;
    int16_t version;
    bool is_flexible, has_no_memory;
};

static void decode_struct(struct decoder *decoder, uint16_t type, uint8_t *message);

static void *allocate(struct decoder *decoder, size_t count, size_t bytes)
{
    void *at = NULL;
    if (!decoder->reader.failed && count <= decoder->arena_left / bytes) {
        decoder->arena_left -= stele_min_size((count * bytes + 15) & ~(size_t)15, decoder->arena_left);
        at = stele_arena_array(decoder->arena, count, bytes);
        decoder->has_no_memory = at == NULL;
    }
    decoder->reader.failed = at == NULL;
    return at;
}

/* -1: null, or a failure. Every element takes at least a byte, so no length exceeds what is left. */
static int64_t read_length(struct decoder *decoder, bool is_short, bool may_be_null)
{
    struct stele_reader *reader = &decoder->reader;
    int64_t length = decoder->is_flexible ? (int64_t)stele_read_uvarint(reader) - 1
                     : is_short           ? stele_read_i16(reader)
                                          : stele_read_i32(reader);
    if (length > (int64_t)stele_reader_left(reader) || (length < 0 && !may_be_null) ||
        (is_short && length > STRING_BYTES_MAX))
        reader->failed = true;
    return reader->failed || length < 0 ? -1 : length;
}

static const char *read_string(struct decoder *decoder, bool may_be_null)
{
    int64_t length = read_length(decoder, true, may_be_null);
    if (length <= 0)
        return length == 0 ? "" : NULL;
    const uint8_t *bytes = stele_read_bytes(&decoder->reader, (size_t)length);
    size_t nul_count = 0;
    for (int64_t i = 0; i < length; i++)
        nul_count += bytes[i] == 0;
    uint8_t *text = allocate(decoder, (size_t)length + nul_count + 1, 1), *at = text;
    for (int64_t i = 0; text != NULL && i < length; i++) {
        if (bytes[i] == 0)
            *at++ = 0xc0;
        *at++ = bytes[i] == 0 ? 0x80 : bytes[i];
    }
    return (const char *)text;
}

static void decode_item(struct decoder *decoder, const struct field *field, void *at, bool may_be_null)
{
    struct stele_reader *reader = &decoder->reader;
    if (is_number(field)) {
        size_t bytes = item_bytes(field);
        store_number(field, at,
                     bytes == 4   ? stele_read_i32(reader)
                     : bytes == 8 ? stele_read_i64(reader)
                     : bytes == 2 ? stele_read_i16(reader)
                                  : stele_read_i8(reader));
    } else if (field->kind == KIND_UUID) {
        const uint8_t *bytes = stele_read_bytes(reader, sizeof(struct stele_uuid));
        if (bytes != NULL)
            memcpy(at, bytes, sizeof(struct stele_uuid));
    } else if (field->kind == KIND_STR) {
        *(const char **)at = read_string(decoder, may_be_null);
    } else if (field->kind == KIND_STRUCT) {
        decode_struct(decoder, field->type, at);
    } else {
        int64_t length = read_length(decoder, false, may_be_null);
        struct kafka_bytes bytes = {.at = length < 0 ? NULL : stele_read_bytes(reader, (size_t)length),
                                    .count = (size_t)stele_max_i64(length, 0)};
        memcpy(at, &bytes, sizeof(bytes));
    }
}

static void decode_array(struct decoder *decoder, const struct field *field, struct array *array)
{
    int64_t length = read_length(decoder, false, decoder->version >= field->null_from);
    size_t bytes = item_bytes(field);
    array->items = length < 0 ? NULL : allocate(decoder, (size_t)length, bytes);
    array->count = array->items != NULL ? (size_t)length : 0;
    for (size_t i = 0; i < array->count && !decoder->reader.failed; i++) {
        if (field->kind == KIND_STRUCT)
            set_defaults(field->type, array->items + i * bytes);
        decode_item(decoder, field, array->items + i * bytes, false);
    }
}

static void decode_field(struct decoder *decoder, const struct field *field, uint8_t *message)
{
    void *at = message + field->offset;
    if (field->is_array) {
        decode_array(decoder, field, at);
    } else if (!is_struct_pointer(field)) {
        decode_item(decoder, field, at, decoder->version >= field->null_from);
    } else if (stele_read_i8(&decoder->reader) >= 0) {
        uint8_t *inner = allocate(decoder, 1, item_bytes(field));
        *(void **)at = inner;
        if (inner == NULL)
            return;
        set_defaults(field->type, inner);
        decode_struct(decoder, field->type, inner);
    }
}

/* With `message` NULL all tags are skipped, as unknown ones always are. */
static void decode_tags(struct decoder *decoder, uint16_t type, uint8_t *message)
{
    struct stele_reader *reader = &decoder->reader;
    for (uint32_t left = stele_read_uvarint(reader); left > 0 && !reader->failed; left--) {
        uint32_t tag = stele_read_uvarint(reader), size = stele_read_uvarint(reader);
        const uint8_t *bytes = stele_read_bytes(reader, size);
        EACH_FIELD(field, type)
        {
            if (message == NULL || reader->failed || field->tag != (int64_t)tag ||
                !has_version(field, decoder->version))
                continue;
            struct stele_reader outer = *reader;
            *reader = stele_reader_of(bytes, size);
            decode_field(decoder, field, message);
            outer.failed = reader->failed;
            *reader = outer;
        }
    }
}

static void decode_struct(struct decoder *decoder, uint16_t type, uint8_t *message)
{
    EACH_FIELD(field, type)
    {
        if (field->tag < 0 && has_version(field, decoder->version))
            decode_field(decoder, field, message);
    }
    if (decoder->is_flexible)
        decode_tags(decoder, type, message);
}

static struct decoder decoder_of(struct stele_arena *arena, const uint8_t *bytes, size_t count)
{
    return (struct decoder){.reader = stele_reader_of(bytes, count),
                            .arena = arena,
                            .arena_left = DECODED_BYTES_MIN + DECODED_PER_BYTE * count};
}

static const struct kafka_api *api_of(const struct kafka_header *header)
{
    const struct kafka_api *api = stele_kafka_api(header->api_key);
    return api != NULL && header->version >= api->version_min && header->version <= api->version_max ? api : NULL;
}

/* Like Kafka, it ignores bytes after the message: some clients send them. */
static enum stele_err decode_body(struct decoder *decoder, enum kafka_type type, void *message)
{
    stele_kafka_defaults(type, message);
    decode_struct(decoder, (uint16_t)type, message);
    return decoder->has_no_memory ? STELE_NO_MEMORY : decoder->reader.failed ? STELE_MALFORMED : STELE_OK;
}

enum stele_err stele_kafka_request_decode(struct stele_arena *arena, const uint8_t *bytes, size_t count,
                                          struct kafka_header *out_header, union kafka_request *out_request)
{
    struct decoder decoder = decoder_of(arena, bytes, count);
    out_header->api_key = stele_read_i16(&decoder.reader);
    out_header->version = decoder.version = stele_read_i16(&decoder.reader);
    out_header->correlation_id = stele_read_i32(&decoder.reader);
    out_header->client_id = "";
    const struct kafka_api *api = api_of(out_header);
    if (decoder.reader.failed)
        return STELE_MALFORMED;
    const char *client_id = read_string(&decoder, true); /* never compact, so a refusal can name the client */
    out_header->client_id = client_id != NULL ? client_id : "";
    if (api == NULL)
        return STELE_UNSUPPORTED_VERSION;
    decoder.is_flexible = decoder.version >= api->flexible_from;
    if (decoder.is_flexible)
        decode_tags(&decoder, 0, NULL);
    return decode_body(&decoder, api->request, out_request);
}

/* A client must be able to read it before it knows what the node speaks. */
static bool has_response_tags(const struct kafka_api *api, int16_t version)
{
    return version >= api->flexible_from && api->key != KAFKA_API_VERSIONS;
}

enum stele_err stele_kafka_response_decode(struct stele_arena *arena, const uint8_t *bytes, size_t count,
                                           struct kafka_header *header, union kafka_response *out_response)
{
    const struct kafka_api *api = api_of(header);
    struct decoder decoder = decoder_of(arena, bytes, count);
    if (api == NULL)
        return STELE_UNSUPPORTED_VERSION;
    header->correlation_id = stele_read_i32(&decoder.reader);
    decoder.version = header->version;
    decoder.is_flexible = decoder.version >= api->flexible_from;
    if (has_response_tags(api, header->version))
        decode_tags(&decoder, 0, NULL);
    return decode_body(&decoder, api->response, out_response);
}

/* Encoding: one pass to measure, and one to write. */

struct encoder {
    struct kafka_frame *frame; /* NULL while measuring */
    size_t pos, piece_pos;     /* in the buffer: the end, and the start of what is in no piece yet */
    size_t spliced_bytes, splice_count;
    const struct kafka_encoded_items *encoded; /* NULL: none */
    int16_t version;
    bool is_flexible, is_too_large;
};

static void encode_struct(struct encoder *encoder, uint16_t type, const uint8_t *message);

static void put(struct encoder *encoder, const void *bytes, size_t count)
{
    if (encoder->frame != NULL && count > 0)
        memcpy(encoder->frame->buf->bytes + encoder->pos, bytes, count);
    encoder->pos += count;
}

static void put_number(struct encoder *encoder, int64_t value, size_t count)
{
    uint8_t bytes[8];
    stele_put_i64(bytes, value);
    put(encoder, bytes + sizeof(bytes) - count, count);
}

static void put_uvarint(struct encoder *encoder, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        put_number(encoder, (int64_t)(value & 0x7f) | 0x80, 1);
    put_number(encoder, (int64_t)value, 1);
}

static void put_length(struct encoder *encoder, bool is_null, size_t length, bool is_short)
{
    encoder->is_too_large = encoder->is_too_large || (is_short && length > STRING_BYTES_MAX);
    if (encoder->is_flexible)
        put_uvarint(encoder, is_null ? 0 : length + 1);
    else
        put_number(encoder, is_null ? -1 : (int64_t)length, is_short ? 2 : 4);
}

static void put_string(struct encoder *encoder, const char *text, bool may_be_null)
{
    static const char nul[] = "\xc0\x80";
    const char *at = text != NULL ? text : "";
    size_t length = strlen(at);
    for (const char *found = strstr(at, nul); found != NULL; found = strstr(found + 2, nul))
        length--;
    put_length(encoder, text == NULL && may_be_null, length, true);
    for (const char *found = strstr(at, nul); found != NULL; at = found + 2, found = strstr(at, nul)) {
        put(encoder, at, (size_t)(found - at));
        put_number(encoder, 0, 1);
    }
    put(encoder, at, strlen(at));
}

static void end_piece(struct encoder *encoder)
{
    struct kafka_frame *frame = encoder->frame;
    if (encoder->pos > encoder->piece_pos)
        frame->pieces[frame->piece_count++] = (struct stele_piece){.buf = frame->buf,
                                                                   .at = frame->buf->bytes + encoder->piece_pos,
                                                                   .bytes = encoder->pos - encoder->piece_pos};
    encoder->piece_pos = encoder->pos;
}

static void put_piece(struct encoder *encoder, const struct stele_piece *piece)
{
    encoder->spliced_bytes += piece->bytes;
    encoder->splice_count++;
    if (encoder->frame != NULL) {
        end_piece(encoder);
        encoder->frame->pieces[encoder->frame->piece_count++] = *piece;
    }
}

/* Returns how many elements of the array it has put. */
static size_t splice_items(struct encoder *encoder, const struct field *field, const struct array *array)
{
    const struct kafka_encoded_items *encoded = encoder->encoded;
    if (encoded == NULL || encoded->array != array->items || field->kind != KIND_STRUCT || array->count == 0)
        return 0;
    for (size_t i = 0; i < encoded->piece_count; i++)
        put_piece(encoder, &encoded->pieces[i]);
    return encoded->item_count;
}

static void splice(struct encoder *encoder, const struct kafka_records *records)
{
    const size_t bytes = records->count > records->piece->bytes ? records->count : records->piece->bytes;
    const size_t end = encoder->spliced_bytes + bytes;
    put_length(encoder, false, bytes, false);
    for (const struct stele_piece *piece = records->piece; encoder->spliced_bytes < end; piece++)
        put_piece(encoder, piece);
}

static void encode_item(struct encoder *encoder, const struct field *field, const void *at, bool may_be_null)
{
    const struct kafka_bytes *bytes = at;
    if (is_number(field)) {
        put_number(encoder, load_number(field, at), item_bytes(field));
    } else if (field->kind == KIND_UUID) {
        put(encoder, at, sizeof(struct stele_uuid));
    } else if (field->kind == KIND_STR) {
        put_string(encoder, *(const char *const *)at, may_be_null);
    } else if (field->kind == KIND_STRUCT) {
        encode_struct(encoder, field->type, at);
    } else if (field->kind == KIND_RECORDS && ((const struct kafka_records *)at)->piece != NULL) {
        splice(encoder, at);
    } else {
        put_length(encoder, bytes->at == NULL && may_be_null, bytes->count, false);
        STELE_ASSERT(bytes->at != NULL || bytes->count == 0);
        put(encoder, bytes->at, bytes->count);
    }
}

static void encode_field(struct encoder *encoder, const struct field *field, const uint8_t *message)
{
    const void *at = message + field->offset;
    bool may_be_null = encoder->version >= field->null_from;
    if (field->is_array) {
        const struct array *array = at;
        size_t count = array->items != NULL ? array->count : 0;
        put_length(encoder, array->items == NULL && may_be_null, count, false);
        for (size_t i = splice_items(encoder, field, array); i < count; i++)
            encode_item(encoder, field, array->items + i * item_bytes(field), false);
    } else if (is_struct_pointer(field)) {
        const uint8_t *inner = *(const uint8_t *const *)at;
        put_number(encoder, inner != NULL ? 1 : -1, 1);
        if (inner != NULL)
            encode_struct(encoder, field->type, inner);
    } else {
        encode_item(encoder, field, at, may_be_null);
    }
}

/* Tagged fields are numbers, UUIDs, strings, arrays and structs of these. */
static bool is_default(const struct field *field, const uint8_t *message, int16_t version)
{
    const void *at = message + field->offset;
    if (!has_version(field, version))
        return true;
    if (field->is_array)
        return ((const struct array *)at)->count == 0;
    if (is_number(field))
        return load_number(field, at) == field->number;
    if (field->kind == KIND_UUID)
        return stele_uuid_is_zero(at);
    if (field->kind != KIND_STRUCT) {
        const char *text = *(const char *const *)at;
        return text == NULL || (!field->is_null_by_default && text[0] == 0);
    }
    EACH_FIELD(inner, field->type)
    {
        if (!is_default(inner, at, version))
            return false;
    }
    return true;
}

static void encode_struct(struct encoder *encoder, uint16_t type, const uint8_t *message)
{
    uint64_t tag_count = 0;
    EACH_FIELD(field, type)
    {
        if (field->tag >= 0)
            tag_count += !is_default(field, message, encoder->version);
        else if (has_version(field, encoder->version))
            encode_field(encoder, field, message);
    }
    if (!encoder->is_flexible)
        return;
    put_uvarint(encoder, tag_count);
    EACH_FIELD(field, type)
    {
        if (tag_count == 0 || field->tag < 0 || is_default(field, message, encoder->version))
            continue;
        struct encoder measure = {.version = encoder->version, .is_flexible = true};
        encode_field(&measure, field, message);
        put_uvarint(encoder, (uint64_t)field->tag);
        put_uvarint(encoder, measure.pos);
        encode_field(encoder, field, message);
    }
}

static void encode_frame(struct encoder *encoder, const struct kafka_header *header, bool is_request,
                         const void *message)
{
    const struct kafka_api *api = api_of(header);
    STELE_ASSERT(api != NULL);
    encoder->version = header->version;
    put_number(encoder, encoder->frame != NULL ? (int64_t)encoder->frame->bytes - 4 : 0, 4);
    if (is_request) {
        put_number(encoder, header->api_key, 2);
        put_number(encoder, header->version, 2);
    }
    put_number(encoder, header->correlation_id, 4);
    if (is_request)
        put_string(encoder, header->client_id, true);
    encoder->is_flexible = header->version >= api->flexible_from;
    if (is_request ? encoder->is_flexible : has_response_tags(api, header->version))
        put_uvarint(encoder, 0);
    encode_struct(encoder, (uint16_t)(is_request ? api->request : api->response), message);
}

static enum stele_err encode(struct stele_arena *arena, const struct kafka_header *header, bool is_request,
                             const void *message, const struct kafka_encoded_items *encoded,
                             struct kafka_frame *out_frame)
{
    struct encoder measure = {.encoded = encoded}, writer = {.frame = out_frame, .encoded = encoded};
    encode_frame(&measure, header, is_request, message);
    *out_frame = (struct kafka_frame){.bytes = measure.pos + measure.spliced_bytes};
    if (measure.is_too_large || out_frame->bytes > INT32_MAX)
        return STELE_TOO_LARGE;
    out_frame->pieces = stele_arena_array(arena, 2 * measure.splice_count + 1, sizeof(*out_frame->pieces));
    out_frame->buf = out_frame->pieces != NULL ? stele_buf_new(arena->mem, arena->tag, measure.pos) : NULL;
    if (out_frame->buf == NULL)
        return STELE_NO_MEMORY;
    encode_frame(&writer, header, is_request, message);
    end_piece(&writer);
    out_frame->buf->count = writer.pos;
    return STELE_OK;
}

enum stele_err stele_kafka_request_encode(struct stele_arena *arena, const struct kafka_header *header,
                                          const union kafka_request *request, struct kafka_frame *out_frame)
{
    return encode(arena, header, true, request, NULL, out_frame);
}

enum stele_err stele_kafka_response_encode(struct stele_arena *arena, const struct kafka_header *header,
                                           const union kafka_response *response, struct kafka_frame *out_frame)
{
    return encode(arena, header, false, response, NULL, out_frame);
}

enum stele_err stele_kafka_response_encode_rest(struct stele_arena *arena, const struct kafka_header *header,
                                                const union kafka_response *response,
                                                const struct kafka_encoded_items *encoded,
                                                struct kafka_frame *out_frame)
{
    return encode(arena, header, false, response, encoded, out_frame);
}

enum stele_err stele_kafka_items_encode(const struct stele_arena *arena, const struct kafka_header *header,
                                        enum kafka_type type, const void *items, size_t count,
                                        struct stele_buf **out_buf)
{
    const struct kafka_api *api = api_of(header);
    STELE_ASSERT(api != NULL);
    struct kafka_frame frame = {.buf = NULL};
    struct encoder measure = {.version = header->version, .is_flexible = header->version >= api->flexible_from};
    struct encoder writer = measure;
    for (size_t i = 0; i < count; i++)
        encode_struct(&measure, (uint16_t)type, (const uint8_t *)items + i * all_types[type].bytes);
    STELE_ASSERT(measure.splice_count == 0);
    if (measure.is_too_large)
        return STELE_TOO_LARGE;
    *out_buf = frame.buf = stele_buf_new(arena->mem, arena->tag, measure.pos);
    if (frame.buf == NULL)
        return STELE_NO_MEMORY;
    writer.frame = &frame;
    for (size_t i = 0; i < count; i++)
        encode_struct(&writer, (uint16_t)type, (const uint8_t *)items + i * all_types[type].bytes);
    frame.buf->count = writer.pos;
    return STELE_OK;
}
