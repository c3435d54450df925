#include "schema/avro/avro_logical.h"
#include "schema/text/scalars.h"

static bool decode(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input *input);

static int64_t take_long(struct stele_conv *conv, struct stele_conv_input *input)
{
    return stele_conv_unzigzag(stele_conv_take_varint(conv, input));
}

static bool decode_string(struct stele_conv *conv, struct stele_conv_input *input)
{
    const uint64_t count = (uint64_t)take_long(conv, input);
    const uint8_t *bytes = stele_conv_take(conv, input, count);
    return bytes != NULL && stele_print_string(conv, bytes, count);
}

static bool decode_bytes(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input *input,
                         uint64_t count)
{
    const uint8_t *bytes = stele_conv_take(conv, input, count);
    return bytes != NULL && stele_avro_print_bytes(conv, type, bytes, count);
}

static bool decode_boolean(struct stele_conv *conv, struct stele_conv_input *input)
{
    const uint64_t byte = stele_conv_take_little_endian(conv, input, 1);
    return byte <= 1 ? stele_conv_put_text(conv, byte == 1 ? "true" : "false")
                     : stele_conv_fail(conv, "a boolean is neither 0 nor 1");
}

/* A field or an item. */
static bool decode_child(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input *input)
{
    const uint8_t *start = input->at;
    return decode(conv, type, input) && (input->at > start || stele_conv_count_empty(conv));
}

static bool decode_record(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input *input)
{
    stele_conv_put_byte(conv, '{');
    for (size_t i = 0; i < type->count; i++) {
        const struct stele_avro_member *field = &type->members[i];
        if (!stele_print_name(conv, field->name) || !decode_child(conv, field->type, input))
            return stele_conv_in_field(conv, field->name);
    }
    return stele_conv_put_byte(conv, '}');
}

/* A block with a negative count also has its size in bytes. */
static bool decode_blocks(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input *input)
{
    const bool is_map = type->kind == STELE_AVRO_MAP;
    size_t index = 0;
    stele_conv_put_byte(conv, is_map ? '{' : '[');
    for (int64_t left; (left = take_long(conv, input)) != 0;) {
        if (left < 0)
            (void)take_long(conv, input);
        for (; left != 0; left += left < 0 ? 1 : -1, index++) {
            if (!stele_print_comma(conv) ||
                (is_map && !(decode_string(conv, input) && stele_conv_put_byte(conv, ':'))) ||
                !decode_child(conv, type->items, input))
                return stele_conv_in_item(conv, index);
        }
    }
    return stele_conv_put_byte(conv, is_map ? '}' : ']');
}

static bool decode_choice(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input *input)
{
    const int64_t index = take_long(conv, input);
    if (conv->has_failed || (uint64_t)index >= type->count)
        return stele_conv_fail(conv, "%s %lld does not exist",
                               type->kind == STELE_AVRO_ENUM ? "enum symbol" : "union branch", (long long)index);
    const struct stele_avro_member *member = &type->members[index];
    if (type->kind == STELE_AVRO_ENUM)
        return stele_print_string(conv, member->name, strlen(member->name));
    if (!type->is_tagged || member->type->kind == STELE_AVRO_NULL)
        return decode(conv, member->type, input);
    return stele_conv_put_byte(conv, '{') && stele_print_name(conv, member->name) &&
           decode(conv, member->type, input) && stele_conv_put_byte(conv, '}');
}

static bool decode(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input *input)
{
    switch (type->kind) {
    case STELE_AVRO_NULL:
        return stele_conv_put_text(conv, "null");
    case STELE_AVRO_BOOLEAN:
        return decode_boolean(conv, input);
    case STELE_AVRO_INT:
    case STELE_AVRO_LONG:
        return stele_avro_print_number(conv, type, take_long(conv, input));
    case STELE_AVRO_FLOAT:
        return stele_print_real(conv, stele_conv_take_little_endian(conv, input, 4), 4);
    case STELE_AVRO_DOUBLE:
        return stele_print_real(conv, stele_conv_take_little_endian(conv, input, 8), 8);
    case STELE_AVRO_BYTES:
        return decode_bytes(conv, type, input, (uint64_t)take_long(conv, input));
    case STELE_AVRO_FIXED:
        return decode_bytes(conv, type, input, type->count);
    case STELE_AVRO_STRING:
        return decode_string(conv, input);
    case STELE_AVRO_ARRAY:
    case STELE_AVRO_MAP:
        return stele_conv_enter(conv) && decode_blocks(conv, type, input) && stele_conv_leave(conv);
    case STELE_AVRO_RECORD:
        return stele_conv_enter(conv) && decode_record(conv, type, input) && stele_conv_leave(conv);
    case STELE_AVRO_ENUM:
    case STELE_AVRO_UNION:
        break;
    }
    return decode_choice(conv, type, input);
}

bool stele_avro_decode(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input input)
{
    if (type->kind == STELE_AVRO_BYTES)
        return decode_bytes(conv, type, &input, (uint64_t)(input.end - input.at));
    return decode(conv, type, &input) &&
           (input.at == input.end || stele_conv_fail(conv, "the data is longer than the schema's value"));
}
