/* Fields may come in any order and more than once. So a message is first split into items, which are sorted by field.
 * The items of a repeated field are joined, those of a message are merged, and otherwise the last one wins. */
#include "base/sort.h"
#include "schema/protobuf/protobuf.h"
#include "schema/text/calendar.h"
#include "schema/text/scalars.h"

#include <stdlib.h>

struct item {
    const struct stele_pb_field *field;
    struct stele_conv_input data; /* without the tag, the length and a group's end */
};

/* Indexes into the stack, which may move. */
struct range {
    size_t first, end;
};

struct decoder {
    struct stele_conv *conv;
    const struct stele_pb_pool *pool;
    struct stele_conv stack; /* the items of the messages that are being printed */
};

static struct item *items_of(const struct decoder *decoder)
{
    return (struct item *)(void *)decoder->stack.bytes;
}

static size_t height_of(const struct decoder *decoder)
{
    return decoder->stack.count / sizeof(struct item);
}

static bool push(struct decoder *decoder, struct item item)
{
    if (stele_conv_put(&decoder->stack, &item, sizeof(item)))
        return true;
    decoder->conv->is_out_of_memory = decoder->stack.is_out_of_memory;
    stele_conv_fail(decoder->conv, "%s", decoder->stack.cause);
    return false;
}

/* Splitting */

static uint64_t take_number(struct stele_conv *conv, struct stele_conv_input *input, uint64_t wire)
{
    return wire == STELE_PB_VARINT ? stele_conv_take_varint(conv, input)
                                   : stele_conv_take_little_endian(conv, input, wire == STELE_PB_I32 ? 4 : 8);
}

static struct stele_conv_input take_data(struct stele_conv *conv, struct stele_conv_input *input, uint64_t tag)
{
    const uint64_t wire = tag & 7, count = wire == STELE_PB_LEN ? stele_conv_take_varint(conv, input) : 0;
    struct stele_conv_input data = {input->at, input->at};
    if (wire == STELE_PB_START) {
        const uint64_t end_tag = tag - STELE_PB_START + STELE_PB_END;
        stele_conv_enter(conv);
        for (uint64_t inner; !conv->has_failed && (inner = stele_conv_take_varint(conv, input)) != end_tag;
             data.end = input->at)
            (void)take_data(conv, input, inner);
        stele_conv_leave(conv);
        return data;
    }
    if (wire == STELE_PB_LEN)
        (void)stele_conv_take(conv, input, count);
    else if (wire == STELE_PB_END || wire > STELE_PB_I32)
        stele_conv_fail(conv, "a field has an invalid wire type");
    else
        (void)take_number(conv, input, wire);
    data.end = input->at;
    return data;
}

static int compare_number(const void *key, const void *field)
{
    const uint64_t wanted = *(const uint64_t *)key, number = (uint64_t)((const struct stele_pb_field *)field)->number;
    return (wanted > number) - (wanted < number);
}

static bool push_fields(struct decoder *decoder, const struct stele_pb_type *type, struct stele_conv_input input)
{
    struct stele_conv *conv = decoder->conv;
    while (input.at < input.end) {
        const uint64_t tag = stele_conv_take_varint(conv, &input), number = tag >> 3;
        const struct stele_pb_field *field =
            bsearch(&number, type->fields, type->count, sizeof(*field), compare_number);
        if (field == NULL)
            return stele_conv_fail(conv, "%.150s has no field number %llu", type->name.text,
                                   (unsigned long long)number);
        if ((tag & 7) != field->wire && !((tag & 7) == STELE_PB_LEN && stele_pb_is_packable(field)))
            stele_conv_fail(conv, "the data has wire type %u, and the schema %u", (unsigned)(tag & 7), field->wire);
        const struct item item = {field, take_data(conv, &input, tag)};
        if (conv->has_failed)
            return stele_conv_in_field(conv, field->json_name);
        if ((item.data.at < item.data.end || !stele_pb_is_packable(field)) && !push(decoder, item))
            return false;
    }
    return true;
}

static int by_position(const struct item *a, const struct item *b)
{
    return (a->data.at > b->data.at) - (a->data.at < b->data.at);
}

static int by_field(const void *first, const void *second)
{
    const struct item *a = first, *b = second;
    return a->field == b->field ? by_position(a, b) : a->field < b->field ? -1 : 1;
}

static int by_oneof(const void *first, const void *second)
{
    const struct item *a = first, *b = second;
    return a->field->oneof == b->field->oneof ? by_position(a, b) : a->field->oneof < b->field->oneof ? -1 : 1;
}

/* A member of a oneof replaces the other members before it. Returns the number of items that are left. */
static size_t drop_replaced(struct item *items, size_t count)
{
    size_t kept = 0;
    stele_sort(items, count, sizeof(*items), by_oneof);
    for (size_t i = 0; i < count; i++) {
        const struct stele_pb_field *field = items[i].field;
        while (field->oneof >= 0 && kept > 0 && items[kept - 1].field != field &&
               items[kept - 1].field->oneof == field->oneof)
            kept--;
        items[kept++] = items[i];
    }
    return kept;
}

/* Pushes the fields of the message whose pieces are `parts`. Call close_message after a success. */
static bool open_message(struct decoder *decoder, const struct stele_pb_type *type, struct range parts,
                         struct range *out)
{
    size_t in_oneofs = 0;
    bool is_sorted = true;
    out->first = out->end = height_of(decoder);
    if (type == NULL || !stele_conv_enter(decoder->conv))
        return false;
    for (size_t i = parts.first; i < parts.end; i++) {
        if (!push_fields(decoder, type, items_of(decoder)[i].data))
            return false;
    }
    struct item *items = items_of(decoder) + out->first;
    size_t count = height_of(decoder) - out->first;
    for (size_t i = 0; i < count; i++) {
        in_oneofs += items[i].field->oneof >= 0;
        is_sorted = is_sorted && (i == 0 || items[i - 1].field <= items[i].field);
    }
    if (in_oneofs > 1)
        count = drop_replaced(items, count);
    if (in_oneofs > 1 || !is_sorted)
        stele_sort(items, count, sizeof(*items), by_field);
    out->end += count;
    return true;
}

static bool close_message(struct decoder *decoder, struct range items)
{
    decoder->stack.count = items.first * sizeof(struct item);
    return stele_conv_leave(decoder->conv);
}

/* Takes the items of `field`, if `inout_items` begins with any. */
static struct range take_field(const struct decoder *decoder, struct range *inout_items,
                               const struct stele_pb_field *field)
{
    const size_t first = inout_items->first;
    while (inout_items->first < inout_items->end && items_of(decoder)[inout_items->first].field == field)
        inout_items->first++;
    return (struct range){first, inout_items->first};
}

/* These give the default if there is no item. */

static struct stele_conv_input last_data(const struct decoder *decoder, struct range items)
{
    static const uint8_t nothing[1] = {0};
    return items.first < items.end ? items_of(decoder)[items.end - 1].data
                                   : (struct stele_conv_input){nothing, nothing};
}

static uint64_t last_number(const struct decoder *decoder, struct range items, unsigned wire)
{
    struct stele_conv_input data = last_data(decoder, items);
    return data.at < data.end ? take_number(decoder->conv, &data, wire) : 0;
}

/* Fields */

static bool print_message(struct decoder *decoder, const struct stele_pb_type *type, struct range parts);

static bool print_enum(struct stele_conv *conv, const struct stele_pb_type *type, int32_t number)
{
    if (type == NULL)
        return false;
    if (type->form == STELE_PB_NULL)
        return stele_conv_put_text(conv, "null");
    for (size_t i = 0; i < type->count; i++) {
        if (type->fields[i].number == number)
            return stele_print_string(conv, type->fields[i].name, strlen(type->fields[i].name));
    }
    return stele_print_integer(conv, number);
}

static bool print_unquoted(struct stele_conv *conv, const struct stele_pb_field *field, uint64_t number)
{
    switch (field->kind) {
    case STELE_PB_DOUBLE:
        return stele_print_real(conv, number, 8);
    case STELE_PB_FLOAT:
        return stele_print_real(conv, number, 4);
    case STELE_PB_BOOL:
        return stele_conv_put_text(conv, number != 0 ? "true" : "false");
    case STELE_PB_ENUM:
        return print_enum(conv, stele_pb_type_of(conv, field), (int32_t)number);
    case STELE_PB_INT32:
    case STELE_PB_SFIXED32:
        return stele_print_integer(conv, (int32_t)number);
    case STELE_PB_INT64:
    case STELE_PB_SFIXED64:
        return stele_print_integer(conv, (int64_t)number);
    case STELE_PB_SINT32:
        return stele_print_integer(conv, stele_conv_unzigzag((uint32_t)number));
    case STELE_PB_SINT64:
        return stele_print_integer(conv, stele_conv_unzigzag(number));
    case STELE_PB_UINT32:
        return stele_print_digits(conv, (uint32_t)number, 1);
    default:
        return stele_print_digits(conv, number, 1);
    }
}

static bool print_number(struct stele_conv *conv, const struct stele_pb_field *field, uint64_t number, bool is_key)
{
    const unsigned kind = field->kind;
    const bool is_quoted = is_key || kind == STELE_PB_INT64 || kind == STELE_PB_UINT64 || kind == STELE_PB_SINT64 ||
                           kind == STELE_PB_FIXED64 || kind == STELE_PB_SFIXED64;
    stele_conv_put(conv, "\"", is_quoted);
    return print_unquoted(conv, field, number) && stele_conv_put(conv, "\"", is_quoted);
}

static bool print_single(struct decoder *decoder, const struct stele_pb_field *field, struct range items, bool is_key)
{
    const struct stele_conv_input data = last_data(decoder, items);
    if (field->kind == STELE_PB_MESSAGE || field->kind == STELE_PB_GROUP)
        return print_message(decoder, stele_pb_type_of(decoder->conv, field), items);
    if (field->kind == STELE_PB_STRING)
        return stele_print_string(decoder->conv, data.at, (size_t)(data.end - data.at));
    if (field->kind == STELE_PB_BYTES)
        return stele_print_base64(decoder->conv, data.at, (size_t)(data.end - data.at));
    return print_number(decoder->conv, field, last_number(decoder, items, field->wire), is_key);
}

static bool print_entry(struct decoder *decoder, const struct stele_pb_type *type, struct range parts)
{
    struct range items;
    if (!open_message(decoder, type, parts, &items))
        return false;
    struct range value = items;
    const struct range key = take_field(decoder, &value, &type->fields[0]);
    return print_single(decoder, &type->fields[0], key, true) && stele_conv_put_byte(decoder->conv, ':') &&
           print_single(decoder, &type->fields[1], value, false) && close_message(decoder, items);
}

static bool print_field(struct decoder *decoder, const struct stele_pb_field *field, struct range items)
{
    struct stele_conv *conv = decoder->conv;
    const bool is_map = stele_pb_is_map(field);
    if (!field->is_repeated)
        return print_single(decoder, field, items, false);
    stele_conv_put_byte(conv, is_map ? '{' : '[');
    for (size_t i = items.first; i < items.end; i++) {
        const struct range one = {i, i + 1};
        if (stele_pb_is_packable(field)) {
            for (struct stele_conv_input data = last_data(decoder, one); data.at < data.end && stele_print_comma(conv);)
                print_number(conv, field, take_number(conv, &data, field->wire), false);
        } else if (!stele_print_comma(conv) ||
                   !(is_map ? print_entry(decoder, field->type, one) : print_single(decoder, field, one, false))) {
            return stele_conv_in_item(conv, i - items.first);
        }
    }
    return stele_conv_put_byte(conv, is_map ? '}' : ']');
}

static bool print_members(struct decoder *decoder, struct range items)
{
    while (items.first < items.end) {
        const struct stele_pb_field *field = items_of(decoder)[items.first].field;
        const struct range own = take_field(decoder, &items, field);
        const struct stele_conv_input data = last_data(decoder, own);
        if (!field->is_repeated && !field->has_presence &&
            (field->wire == STELE_PB_LEN ? data.at == data.end : last_number(decoder, own, field->wire) == 0))
            continue;
        if (!stele_print_name(decoder->conv, field->json_name) || !print_field(decoder, field, own))
            return stele_conv_in_field(decoder->conv, field->json_name);
    }
    return true;
}

/* Well-known types */

static bool print_time(struct decoder *decoder, const struct stele_pb_type *type, struct range items)
{
    struct stele_conv *conv = decoder->conv;
    const int64_t seconds = (int64_t)last_number(decoder, take_field(decoder, &items, type->fields), STELE_PB_VARINT);
    const int64_t nanos = (int32_t)last_number(decoder, items, STELE_PB_VARINT);
    const struct stele_instant instant = {seconds, nanos};
    if (type->form == STELE_PB_TIMESTAMP)
        return stele_calendar_covers(instant, STELE_CALENDAR_ALL)
                   ? stele_calendar_print(conv, instant, STELE_CALENDAR_ALL)
                   : stele_conv_fail(conv, "a Timestamp is out of range");
    const bool is_negative = seconds < 0 || nanos < 0;
    if (seconds < -STELE_PB_DURATION_SECONDS_MAX || seconds > STELE_PB_DURATION_SECONDS_MAX ||
        llabs(nanos) >= STELE_SECOND_NANOS || (is_negative && (seconds > 0 || nanos > 0)))
        return stele_conv_fail(conv, "a Duration is out of range");
    stele_conv_put_text(conv, is_negative ? "\"-" : "\"");
    stele_print_integer(conv, llabs(seconds));
    stele_calendar_print_fraction(conv, llabs(nanos));
    return stele_conv_put_text(conv, "s\"");
}

static bool print_field_mask(struct decoder *decoder, struct range items)
{
    struct stele_conv *conv = decoder->conv;
    stele_conv_put_byte(conv, '"');
    for (size_t i = items.first; i < items.end; i++) {
        stele_conv_put(conv, ",", i > items.first);
        for (struct stele_conv_input path = items_of(decoder)[i].data; path.at < path.end; path.at++) {
            if (*path.at == '_' && path.at + 1 < path.end && path.at[1] >= 'a' && path.at[1] <= 'z')
                stele_conv_put_byte(conv, (uint8_t)(*++path.at - 'a' + 'A'));
            else if (*path.at != 0 && strchr("abcdefghijklmnopqrstuvwxyz0123456789.*", *path.at) != NULL)
                stele_conv_put_byte(conv, *path.at);
            else
                return stele_conv_fail(conv, "a FieldMask has a path that is not in snake_case");
        }
    }
    return stele_conv_put_byte(conv, '"');
}

static bool print_any(struct decoder *decoder, const struct stele_pb_type *any, struct range items)
{
    struct stele_conv *conv = decoder->conv;
    if (items.first == items.end)
        return stele_conv_put_text(conv, "{}");
    const struct stele_conv_input url = last_data(decoder, take_field(decoder, &items, any->fields));
    const struct range value = {items.end - (items.first < items.end), items.end};
    const size_t url_bytes = (size_t)(url.end - url.at);
    const struct stele_pb_type *type = stele_pb_find_url(conv, decoder->pool, (const char *)url.at, url_bytes);
    if (type == NULL || !stele_conv_put_text(conv, "{\"@type\":") || !stele_print_string(conv, url.at, url_bytes))
        return false;
    if (type->form != STELE_PB_ORDINARY)
        return stele_print_name(conv, "value") && print_message(decoder, type, value) && stele_conv_put_byte(conv, '}');
    return open_message(decoder, type, value, &items) && print_members(decoder, items) &&
           close_message(decoder, items) && stele_conv_put_byte(conv, '}');
}

/* Messages */

static bool print_form(struct decoder *decoder, const struct stele_pb_type *type, struct range items)
{
    switch (type->form) {
    case STELE_PB_ANY:
        return print_any(decoder, type, items);
    case STELE_PB_DURATION:
    case STELE_PB_TIMESTAMP:
        return print_time(decoder, type, items);
    case STELE_PB_FIELD_MASK:
        return print_field_mask(decoder, items);
    case STELE_PB_VALUE:
    case STELE_PB_WRAPPER:
        return print_field(decoder, items.first < items.end ? items_of(decoder)[items.first].field : type->fields,
                           items);
    case STELE_PB_ORDINARY:
    case STELE_PB_NULL:
        break;
    }
    return stele_conv_put_byte(decoder->conv, '{') && print_members(decoder, items) &&
           stele_conv_put_byte(decoder->conv, '}');
}

static bool print_message(struct decoder *decoder, const struct stele_pb_type *type, struct range parts)
{
    struct range items;
    return type != NULL && open_message(decoder, type, parts, &items) && print_form(decoder, type, items) &&
           close_message(decoder, items);
}

bool stele_pb_decode(struct stele_conv *conv, const struct stele_pb_pool *pool, const struct stele_pb_type *type,
                     struct stele_conv_input input)
{
    struct decoder decoder = {.conv = conv, .pool = pool, .stack = {.mem = conv->mem, .bytes_max = conv->bytes_max}};
    const bool is_done =
        push(&decoder, (struct item){.data = input}) && print_message(&decoder, type, (struct range){0, 1});
    stele_conv_deinit(&decoder.stack);
    return is_done;
}
