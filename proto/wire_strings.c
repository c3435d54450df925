#include "proto/wire_strings.h"

#include <stdbool.h>
#include <string.h>

static bool read_varint(const uint8_t **at, const uint8_t *end, uint64_t *out_value)
{
    *out_value = 0;
    for (int shift = 0; shift < 64 && *at < end; shift += 7) {
        uint8_t byte = *(*at)++;
        *out_value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

/* Reads a field up to its payload of *out_length bytes. A varint is consumed and leaves no payload. */
static bool read_field(const uint8_t **at, const uint8_t *end, uint64_t *out_key, uint64_t *out_length)
{
    uint64_t value;
    *out_length = 0;
    if (!read_varint(at, end, out_key))
        return false;
    switch (*out_key & 7) {
    case PROTOBUF_C_WIRE_TYPE_VARINT:
        return read_varint(at, end, &value);
    case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED:
        return read_varint(at, end, out_length);
    case PROTOBUF_C_WIRE_TYPE_32BIT:
        *out_length = 4;
        return true;
    case PROTOBUF_C_WIRE_TYPE_64BIT:
        *out_length = 8;
        return true;
    default:
        return false;
    }
}

/* False for the partitions of produce and fetch requests, which are therefore skipped unread. */
static bool may_hold_string(const ProtobufCFieldDescriptor *field)
{
    if (field->type != PROTOBUF_C_TYPE_MESSAGE)
        return field->type == PROTOBUF_C_TYPE_STRING;
    const ProtobufCMessageDescriptor *nested = field->descriptor;
    for (unsigned i = 0; i < nested->n_fields; i++) {
        if (may_hold_string(&nested->fields[i]))
            return true;
    }
    return false;
}

enum stele_err stele_wire_check_strings(const ProtobufCMessageDescriptor *descriptor, const uint8_t *bytes,
                                        size_t count)
{
    const uint8_t *end = bytes + count;
    uint64_t key = 0, length = 0, skipped_key = 0;
    enum stele_err err = STELE_OK;
    for (const uint8_t *at = bytes; at < end && err == STELE_OK; at += length) {
        if (!read_field(&at, end, &key, &length) || length > (uint64_t)(end - at))
            return STELE_MALFORMED;
        if ((key & 7) != PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED || key == skipped_key)
            continue;
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(descriptor, (unsigned)(key >> 3));
        if (field == NULL || !may_hold_string(field))
            skipped_key = key; /* a repeated field is looked up once */
        else if (field->type == PROTOBUF_C_TYPE_MESSAGE)
            err = stele_wire_check_strings(field->descriptor, at, length);
        else if (memchr(at, 0, length) != NULL)
            err = STELE_INVALID_REQUEST;
    }
    return err;
}
