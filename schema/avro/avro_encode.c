#include "base/utf8.h"
#include "schema/avro/avro_logical.h"
#include "schema/text/scalars.h"

#include <stdio.h>

static bool encode(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                   enum stele_avro_notation notation);

static bool put_size(struct stele_conv *conv, size_t size)
{
    return stele_conv_put_varint(conv, stele_conv_zigzag((int64_t)size));
}

/* type->count: there is none. */
static size_t find_member(const struct stele_avro_type *type, const struct stele_value *name)
{
    size_t index = 0;
    while (index < type->count && !stele_value_is(name, type->members[index].name))
        index++;
    return index;
}

static bool fail_choice(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value)
{
    char wanted[180];
    size_t used =
        (size_t)snprintf(wanted, sizeof(wanted), "%sone of", type->is_tagged ? "{\"TYPE\": value} with " : "");
    for (size_t i = 0; i < type->count && used < sizeof(wanted); i++)
        used +=
            (size_t)snprintf(wanted + used, sizeof(wanted) - used, "%s %s", i > 0 ? "," : "", type->members[i].name);
    return stele_value_mismatch(conv, value, wanted);
}

static bool encode_string(struct stele_conv *conv, const struct stele_value *value)
{
    if (value->kind != STELE_VALUE_STRING)
        return stele_value_mismatch(conv, value, "a string");
    return put_size(conv, value->count) && stele_conv_put(conv, value->text, value->count);
}

static bool check_uuid(struct stele_conv *conv, const struct stele_value *value)
{
    const size_t start = conv->count;
    const bool is_valid = stele_scan_guid(conv, value);
    conv->count = start;
    return is_valid;
}

static bool put_latin1(struct stele_conv *conv, const struct stele_value *value)
{
    const uint8_t *text = (const uint8_t *)value->text;
    bool is_valid = value->kind == STELE_VALUE_STRING;
    for (size_t at = 0, count; is_valid && at < value->count; at += count) {
        count = stele_utf8_next(text + at, value->count - at, &is_valid);
        const uint32_t point = stele_utf8_point(text + at, count);
        is_valid = point <= UINT8_MAX && stele_conv_put_byte(conv, (uint8_t)point);
    }
    return is_valid || stele_value_mismatch(conv, value, "a string with one character for each byte");
}

/* Without a length. */
static bool put_bytes(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                      enum stele_avro_notation notation)
{
    const size_t start = conv->count;
    if (notation == STELE_AVRO_JSON_PLAIN)
        return stele_avro_scan_bytes(conv, type, value);
    return put_latin1(conv, value) &&
           (type->logical != STELE_AVRO_DECIMAL || stele_avro_check_decimal(conv, type, start));
}

static bool encode_bytes(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                         enum stele_avro_notation notation)
{
    const size_t start = conv->count;
    if (!put_bytes(conv, type, value, notation))
        return false;
    const size_t count = conv->count - start;
    if (type->kind == STELE_AVRO_BYTES)
        return stele_conv_insert_varint(conv, start, stele_conv_zigzag((int64_t)count));
    return count == type->count || stele_conv_fail(conv, "want %zu bytes, not %zu", type->count, count);
}

/* A field or an item. */
static bool encode_child(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                         enum stele_avro_notation notation)
{
    const size_t start = conv->count;
    return encode(conv, type, value, notation) && (conv->count > start || stele_conv_count_empty(conv));
}

static bool check_names(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *object)
{
    for (const struct stele_value *member = object->first; member != NULL; member = member->next) {
        if (find_member(type, member->name) == type->count)
            stele_conv_fail(conv, "%.150s has no such field", type->name.text);
        else if (stele_value_member(object, member->name->text) != member)
            stele_conv_fail(conv, "it is given twice");
        if (conv->has_failed)
            return stele_conv_in_field(conv, member->name->text);
    }
    return true;
}

static bool encode_record(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *object,
                          enum stele_avro_notation notation)
{
    const struct stele_value *next = object->first; /* members mostly come in the schema's order */
    size_t used = 0;
    if (object->kind != STELE_VALUE_OBJECT)
        return stele_value_mismatch(conv, object, "an object");
    for (size_t i = 0; i < type->count; i++) {
        const struct stele_avro_member *field = &type->members[i];
        const struct stele_value *value =
            next != NULL && stele_value_is(next->name, field->name) ? next : stele_value_member(object, field->name);
        if (value != NULL) {
            encode_child(conv, field->type, value, notation);
            next = value->next;
            used++;
        } else if (field->fallback != NULL) {
            encode_child(conv, field->type, field->fallback, STELE_AVRO_JSON_DEFAULT);
        } else if (check_names(conv, type, object)) { /* a misspelled name is the better explanation */
            stele_conv_fail(conv, "it is missing, and has no default");
        } else {
            return false;
        }
        if (conv->has_failed)
            return stele_conv_in_field(conv, field->name);
    }
    return used == object->count || check_names(conv, type, object);
}

static bool encode_block(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                         enum stele_avro_notation notation)
{
    const bool is_map = type->kind == STELE_AVRO_MAP;
    size_t index = 0;
    if (value->kind != type->json_kinds)
        return stele_value_mismatch(conv, value, is_map ? "an object" : "an array");
    if (value->count > 0)
        put_size(conv, value->count);
    for (const struct stele_value *item = value->first; item != NULL; item = item->next, index++) {
        if ((is_map && !encode_string(conv, item->name)) || !encode_child(conv, type->items, item, notation))
            return is_map ? stele_conv_in_field(conv, item->name->text) : stele_conv_in_item(conv, index);
    }
    return put_size(conv, 0);
}

/* The only branch whose JSON is of the value's kind, or the first for a default. type->count: there is none. */
static size_t find_branch(const struct stele_avro_type *type, const struct stele_value *value,
                          enum stele_avro_notation notation)
{
    size_t found = type->count;
    for (size_t i = 0; i < type->count; i++) {
        if ((type->members[i].type->json_kinds & value->kind) == 0)
            continue;
        if (found < type->count)
            return notation == STELE_AVRO_JSON_DEFAULT ? found : type->count;
        found = i;
    }
    return found;
}

static bool may_have_member(const struct stele_avro_type *type, const struct stele_value *name)
{
    return type->kind == STELE_AVRO_MAP || (type->kind == STELE_AVRO_RECORD && find_member(type, name) < type->count);
}

/* The plain notation also accepts a tag where none is printed, unless it could be a map's key or a record's field, or
 * suggests that a string has bytes in the standard notation. */
static bool accepts_tag(const struct stele_avro_type *type, size_t bare, size_t tagged,
                        const struct stele_value *member)
{
    const enum stele_avro_kind kind = type->members[tagged].type->kind;
    if (type->is_tagged)
        return true;
    if ((kind == STELE_AVRO_BYTES || kind == STELE_AVRO_FIXED) && member->kind == STELE_VALUE_STRING)
        return false;
    return bare == type->count || !may_have_member(type->members[bare].type, member->name);
}

static bool encode_union(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                         enum stele_avro_notation notation)
{
    const size_t bare = find_branch(type, value, notation);
    if (notation != STELE_AVRO_JSON_DEFAULT && value->kind == STELE_VALUE_OBJECT && value->count == 1) {
        const size_t tagged = find_member(type, value->first->name);
        if (tagged < type->count &&
            (notation == STELE_AVRO_JSON_STANDARD || accepts_tag(type, bare, tagged, value->first)))
            return put_size(conv, tagged) && encode(conv, type->members[tagged].type, value->first, notation);
    }
    if (notation == STELE_AVRO_JSON_STANDARD && value->kind != STELE_VALUE_NULL)
        return stele_value_mismatch(conv, value, "{\"TYPE\": value} with the full name of a branch");
    if (bare == type->count)
        return fail_choice(conv, type, value);
    return put_size(conv, bare) && encode(conv, type->members[bare].type, value, notation);
}

static bool encode(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                   enum stele_avro_notation notation)
{
    switch (type->kind) {
    case STELE_AVRO_NULL:
        return value->kind == STELE_VALUE_NULL || stele_value_mismatch(conv, value, "null");
    case STELE_AVRO_BOOLEAN:
        return stele_scan_bool(conv, value);
    case STELE_AVRO_INT:
    case STELE_AVRO_LONG:
        if (notation == STELE_AVRO_JSON_STANDARD && value->kind != STELE_VALUE_NUMBER)
            return stele_value_mismatch(conv, value, "a number");
        return stele_avro_scan_number(conv, type, value);
    case STELE_AVRO_FLOAT:
        return stele_scan_real(conv, value, 4);
    case STELE_AVRO_DOUBLE:
        return stele_scan_real(conv, value, 8);
    case STELE_AVRO_BYTES:
    case STELE_AVRO_FIXED:
        return encode_bytes(conv, type, value, notation);
    case STELE_AVRO_STRING:
        return (type->logical != STELE_AVRO_UUID || check_uuid(conv, value)) && encode_string(conv, value);
    case STELE_AVRO_ARRAY:
    case STELE_AVRO_MAP:
        return stele_conv_enter(conv) && encode_block(conv, type, value, notation) && stele_conv_leave(conv);
    case STELE_AVRO_RECORD:
        return stele_conv_enter(conv) && encode_record(conv, type, value, notation) && stele_conv_leave(conv);
    case STELE_AVRO_UNION:
        return encode_union(conv, type, value, notation);
    case STELE_AVRO_ENUM:
        break;
    }
    const size_t symbol = find_member(type, value);
    return symbol < type->count ? put_size(conv, symbol) : fail_choice(conv, type, value);
}

/* JSON that is valid only in the standard notation fails too, because it may be mistyped base64. */
static bool encode_unambiguous(struct stele_conv *conv, const struct stele_avro_type *type,
                               const struct stele_value *value)
{
    struct stele_conv other = {.mem = conv->mem, .bytes_max = conv->bytes_max};
    const size_t start = conv->count;
    const bool is_plain = stele_avro_encode(conv, type, value, STELE_AVRO_JSON_PLAIN);
    const bool is_standard = stele_avro_encode(&other, type, value, STELE_AVRO_JSON_STANDARD);
    if (other.is_out_of_memory) {
        conv->is_out_of_memory = true;
        stele_conv_fail(conv, "out of memory");
    } else if (is_standard && !is_plain) {
        const size_t used = strlen(conv->cause);
        (void)snprintf(conv->cause + used, sizeof(conv->cause) - used,
                       "; for Avro's own JSON encoding, give --avro-json standard");
    } else if (is_standard && (other.count != conv->count - start ||
                               (other.count > 0 && memcmp(other.bytes, conv->bytes + start, other.count) != 0))) {
        stele_conv_fail(conv,
                        "its bytes, decimals or unions can be read in two ways; give --avro-json plain (base64 and "
                        "\"12.50\", as stele prints) or --avro-json standard (as kafka-avro-console-consumer prints)");
    }
    stele_conv_deinit(&other);
    return !conv->has_failed;
}

bool stele_avro_encode(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                       enum stele_avro_notation notation)
{
    if (notation == STELE_AVRO_JSON_UNKNOWN)
        return encode_unambiguous(conv, type, value);
    return type->kind == STELE_AVRO_BYTES ? put_bytes(conv, type, value, notation)
                                          : encode(conv, type, value, notation);
}
