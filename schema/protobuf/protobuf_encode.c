/* Fields are written in the order of their numbers, as other serializers do, so that equal keys have equal bytes. */
#include "schema/protobuf/protobuf.h"
#include "schema/text/calendar.h"
#include "schema/text/scalars.h"

#include <stdio.h>

struct encoder {
    struct stele_conv *conv;
    const struct stele_pb_pool *pool;
};

static bool put_message(const struct encoder *encoder, const struct stele_pb_type *type,
                        const struct stele_value *value);

/* Returns where the data begins. */
static size_t put_tag(struct stele_conv *conv, const struct stele_pb_field *field, unsigned wire)
{
    stele_conv_put_varint(conv, (uint64_t)field->number << 3 | wire);
    return conv->count;
}

static bool insert_length(struct stele_conv *conv, size_t start)
{
    return stele_conv_insert_varint(conv, start, conv->count - start);
}

/* Fields */

static bool put_enum(struct stele_conv *conv, const struct stele_pb_type *type, const struct stele_value *value)
{
    char wanted[180];
    if (type == NULL)
        return false;
    if (value->kind == STELE_VALUE_NUMBER)
        return stele_conv_put_varint(conv, stele_scan_integer(conv, value, INT32_MIN, INT32_MAX));
    for (size_t i = 0; i < type->count; i++) {
        if (stele_value_is(value, type->fields[i].name) ||
            (type->form == STELE_PB_NULL && value->kind == STELE_VALUE_NULL))
            return stele_conv_put_varint(conv, (uint64_t)(int64_t)type->fields[i].number);
    }
    (void)snprintf(wanted, sizeof(wanted), "a value of the enum %.150s", type->name.text);
    return stele_value_mismatch(conv, value, wanted);
}

static bool put_integer(struct stele_conv *conv, const struct stele_pb_field *field, const struct stele_value *value,
                        int64_t min, uint64_t max)
{
    const uint64_t number = stele_scan_integer(conv, value, min, max);
    const bool is_zigzag = field->kind == STELE_PB_SINT32 || field->kind == STELE_PB_SINT64;
    if (field->wire != STELE_PB_VARINT)
        return stele_conv_put_little_endian(conv, number, field->wire == STELE_PB_I32 ? 4 : 8);
    return stele_conv_put_varint(conv, is_zigzag ? stele_conv_zigzag((int64_t)number) : number);
}

/* Without a tag or a length. */
static bool put_data(const struct encoder *encoder, const struct stele_pb_field *field, const struct stele_value *value)
{
    struct stele_conv *conv = encoder->conv;
    switch (field->kind) {
    case STELE_PB_DOUBLE:
        return stele_scan_real(conv, value, 8);
    case STELE_PB_FLOAT:
        return stele_scan_real(conv, value, 4);
    case STELE_PB_BOOL:
        return stele_scan_bool(conv, value);
    case STELE_PB_STRING:
        return value->kind == STELE_VALUE_STRING ? stele_conv_put(conv, value->text, value->count)
                                                 : stele_value_mismatch(conv, value, "a string");
    case STELE_PB_BYTES:
        return stele_scan_base64(conv, value);
    case STELE_PB_ENUM:
        return put_enum(conv, stele_pb_type_of(conv, field), value);
    case STELE_PB_GROUP:
    case STELE_PB_MESSAGE:
        return put_message(encoder, stele_pb_type_of(conv, field), value);
    case STELE_PB_UINT32:
    case STELE_PB_FIXED32:
        return put_integer(conv, field, value, 0, UINT32_MAX);
    case STELE_PB_UINT64:
    case STELE_PB_FIXED64:
        return put_integer(conv, field, value, 0, UINT64_MAX);
    case STELE_PB_INT32:
    case STELE_PB_SINT32:
    case STELE_PB_SFIXED32:
        return put_integer(conv, field, value, INT32_MIN, INT32_MAX);
    default:
        return put_integer(conv, field, value, INT64_MIN, INT64_MAX);
    }
}

/* Ends the field whose tag is at `tag_at` and whose data is at `start`. The bytes of a default are all zero. */
static bool end_field(struct stele_conv *conv, const struct stele_pb_field *field, size_t tag_at, size_t start,
                      bool keeps_default)
{
    if (field->wire == STELE_PB_LEN)
        insert_length(conv, start);
    if (field->wire == STELE_PB_START)
        put_tag(conv, field, STELE_PB_END);
    while (start < conv->count && conv->bytes[start] == 0)
        start++;
    if (start == conv->count && !keeps_default)
        conv->count = tag_at;
    return !conv->has_failed;
}

static bool put_single(const struct encoder *encoder, const struct stele_pb_field *field,
                       const struct stele_value *value, bool keeps_default)
{
    const size_t tag_at = encoder->conv->count, start = put_tag(encoder->conv, field, field->wire);
    return put_data(encoder, field, value) && end_field(encoder->conv, field, tag_at, start, keeps_default);
}

static bool put_map(const struct encoder *encoder, const struct stele_pb_field *field, const struct stele_value *object)
{
    struct stele_conv *conv = encoder->conv;
    const struct stele_pb_field *parts = field->type->fields;
    if (object->kind != STELE_VALUE_OBJECT)
        return stele_value_mismatch(conv, object, "an object");
    for (const struct stele_value *member = object->first; member != NULL; member = member->next) {
        const size_t start = put_tag(conv, field, STELE_PB_LEN);
        struct stele_value key = *member->name;
        if (parts[0].kind == STELE_PB_BOOL && (stele_value_is(&key, "true") || stele_value_is(&key, "false")))
            key.kind = STELE_VALUE_BOOL;
        if (!stele_conv_enter(conv) || !put_single(encoder, &parts[0], &key, true) ||
            !put_single(encoder, &parts[1], member, true) || !insert_length(conv, start) || !stele_conv_leave(conv))
            return stele_conv_in_field(conv, key.text);
    }
    return true;
}

static bool put_field(const struct encoder *encoder, const struct stele_pb_field *field,
                      const struct stele_value *value)
{
    struct stele_conv *conv = encoder->conv;
    if (!field->is_repeated)
        return put_single(encoder, field, value, field->has_presence);
    if (stele_pb_is_map(field))
        return put_map(encoder, field, value);
    if (value->kind != STELE_VALUE_ARRAY)
        return stele_value_mismatch(conv, value, "an array");
    const bool is_packed = field->is_packed && value->count > 0;
    const size_t start = is_packed ? put_tag(conv, field, STELE_PB_LEN) : 0;
    size_t index = 0;
    for (const struct stele_value *item = value->first; item != NULL; item = item->next, index++) {
        if (!(is_packed ? put_data(encoder, field, item) : put_single(encoder, field, item, true)))
            return stele_conv_in_item(conv, index);
    }
    return !is_packed || insert_length(conv, start);
}

/* Members */

static const struct stele_value *member_of(const struct stele_value *object, const struct stele_pb_field *field)
{
    const struct stele_value *member = stele_value_member(object, field->json_name);
    return member != NULL ? member : stele_value_member(object, field->name);
}

/* A null leaves a field unset, unless it is a value of the field's type. */
static bool is_set(const struct stele_value *member, const struct stele_pb_field *field)
{
    return member != NULL && (member->kind != STELE_VALUE_NULL ||
                              (!field->is_repeated && field->type != NULL &&
                               (field->type->form == STELE_PB_VALUE || field->type->form == STELE_PB_NULL)));
}

static bool check_names(struct stele_conv *conv, const struct stele_pb_type *type, const struct stele_value *object,
                        const struct stele_value *type_url)
{
    for (const struct stele_value *member = object->first; member != NULL; member = member->next) {
        size_t i = 0;
        if (member == type_url)
            continue;
        while (i < type->count && !stele_value_is(member->name, type->fields[i].json_name) &&
               !stele_value_is(member->name, type->fields[i].name))
            i++;
        if (i == type->count)
            stele_conv_fail(conv, "%.150s has no such field", type->name.text);
        else if (member_of(object, &type->fields[i]) != member)
            stele_conv_fail(conv, "it is given twice");
        if (conv->has_failed)
            return stele_conv_in_field(conv, member->name->text);
    }
    return true;
}

static bool check_oneof(struct stele_conv *conv, const struct stele_pb_type *type, const struct stele_value *object,
                        const struct stele_pb_field *field)
{
    for (const struct stele_pb_field *other = type->fields; field->oneof >= 0 && other < field; other++) {
        if (other->oneof == field->oneof && is_set(member_of(object, other), other))
            return stele_conv_fail(conv, "%.100s is given too, and both are in one oneof", other->json_name);
    }
    return true;
}

/* `type_url` is the member "@type" of an Any, or NULL. */
static bool put_members(const struct encoder *encoder, const struct stele_pb_type *type,
                        const struct stele_value *object, const struct stele_value *type_url)
{
    struct stele_conv *conv = encoder->conv;
    size_t used = type_url != NULL;
    if (object->kind != STELE_VALUE_OBJECT)
        return stele_value_mismatch(conv, object, "an object");
    for (size_t i = 0; i < type->count; i++) {
        const struct stele_pb_field *field = &type->fields[i];
        const struct stele_value *member = member_of(object, field);
        used += member != NULL;
        if (is_set(member, field) && check_oneof(conv, type, object, field))
            put_field(encoder, field, member);
        else if (field->is_required)
            stele_conv_fail(conv, "it is required, and missing");
        if (conv->has_failed)
            return stele_conv_in_field(conv, field->json_name);
    }
    return used == object->count || check_names(conv, type, object, type_url);
}

/* Well-known types */

static bool scan_duration(struct stele_conv *conv, const struct stele_value *value, struct stele_instant *out)
{
    const int64_t sign = value->text[0] == '-' ? -1 : 1;
    const char *digits = value->text + (sign < 0), *at = digits;
    int64_t seconds = 0;
    for (; *at >= '0' && *at <= '9' && seconds <= STELE_PB_DURATION_SECONDS_MAX; at++)
        seconds = seconds * 10 + (*at - '0');
    *out = (struct stele_instant){sign * seconds, sign * stele_calendar_scan_fraction(&at)};
    return (at > digits && *at == 's' && at + 1 == value->text + value->count &&
            seconds <= STELE_PB_DURATION_SECONDS_MAX) ||
           stele_value_mismatch(conv, value, "a duration such as \"1.5s\"");
}

static bool put_time(struct stele_conv *conv, const struct stele_pb_type *type, const struct stele_value *value)
{
    struct stele_instant instant;
    if (!(type->form == STELE_PB_DURATION ? scan_duration(conv, value, &instant)
                                          : stele_calendar_scan(conv, value, STELE_CALENDAR_ALL, &instant)))
        return false;
    const int64_t numbers[] = {instant.seconds, instant.nanos};
    for (size_t i = 0; i < STELE_ARRAY_LEN(numbers); i++) {
        if (numbers[i] == 0)
            continue;
        put_tag(conv, &type->fields[i], STELE_PB_VARINT);
        stele_conv_put_varint(conv, (uint64_t)numbers[i]);
    }
    return !conv->has_failed;
}

static bool put_field_mask(struct stele_conv *conv, const struct stele_pb_type *type, const struct stele_value *value)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.*,";
    if (value->kind != STELE_VALUE_STRING || strspn(value->text, allowed) != value->count)
        return stele_value_mismatch(conv, value, "paths such as \"user.displayName,photo\"");
    for (const char *at = value->text; *at != 0; at += *at == ',') {
        const size_t start = put_tag(conv, type->fields, STELE_PB_LEN);
        for (; *at != 0 && *at != ','; at++) {
            const bool is_capital = *at >= 'A' && *at <= 'Z';
            stele_conv_put(conv, "_", is_capital);
            stele_conv_put_byte(conv, (uint8_t)(is_capital ? *at - 'A' + 'a' : *at));
        }
        insert_length(conv, start);
    }
    return !conv->has_failed;
}

static bool put_any(const struct encoder *encoder, const struct stele_pb_type *any, const struct stele_value *object)
{
    struct stele_conv *conv = encoder->conv;
    const struct stele_value *url = stele_value_member(object, "@type"), *value = stele_value_member(object, "value");
    if (object->kind == STELE_VALUE_OBJECT && object->count == 0)
        return true;
    if (url == NULL || url->kind != STELE_VALUE_STRING)
        return stele_conv_fail(conv, "want an object with the string \"@type\"");
    const struct stele_pb_type *type = stele_pb_find_url(conv, encoder->pool, url->text, url->count);
    if (type == NULL || !put_field(encoder, &any->fields[0], url))
        return false;
    const size_t tag_at = conv->count, start = put_tag(conv, &any->fields[1], STELE_PB_LEN);
    if (type->form == STELE_PB_ORDINARY)
        (void)(stele_conv_enter(conv) && put_members(encoder, type, object, url) && stele_conv_leave(conv));
    else if (value != NULL && object->count == 2)
        put_message(encoder, type, value);
    else
        stele_conv_fail(conv, "want an object with only \"@type\" and \"value\"");
    return end_field(conv, &any->fields[1], tag_at, start, false);
}

static const struct stele_pb_field *field_of_value(const struct stele_pb_type *type, const struct stele_value *value)
{
    static const unsigned kinds[] = {STELE_VALUE_NULL, STELE_VALUE_NUMBER, STELE_VALUE_STRING,
                                     STELE_VALUE_BOOL, STELE_VALUE_OBJECT, STELE_VALUE_ARRAY};
    size_t index = 0;
    while (index + 1 < STELE_ARRAY_LEN(kinds) && kinds[index] != value->kind)
        index++;
    return &type->fields[index];
}

/* Messages */

static bool put_form(const struct encoder *encoder, const struct stele_pb_type *type, const struct stele_value *value)
{
    switch (type->form) {
    case STELE_PB_ANY:
        return put_any(encoder, type, value);
    case STELE_PB_DURATION:
    case STELE_PB_TIMESTAMP:
        return put_time(encoder->conv, type, value);
    case STELE_PB_FIELD_MASK:
        return put_field_mask(encoder->conv, type, value);
    case STELE_PB_VALUE:
        return put_field(encoder, field_of_value(type, value), value);
    case STELE_PB_WRAPPER:
        return put_field(encoder, type->fields, value);
    case STELE_PB_ORDINARY:
    case STELE_PB_NULL:
        break;
    }
    return put_members(encoder, type, value, NULL);
}

static bool put_message(const struct encoder *encoder, const struct stele_pb_type *type,
                        const struct stele_value *value)
{
    return type != NULL && stele_conv_enter(encoder->conv) && put_form(encoder, type, value) &&
           stele_conv_leave(encoder->conv);
}

bool stele_pb_encode(struct stele_conv *conv, const struct stele_pb_pool *pool, const struct stele_pb_type *type,
                     const struct stele_value *value)
{
    return put_message(&(struct encoder){conv, pool}, type, value);
}
