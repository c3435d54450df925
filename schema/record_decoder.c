#include "schema/record_decoder.h"

#include "base/cursor.h"
#include "client/admin/admin_select.h"

#include <stdio.h>

void stele_record_decoder_init(struct stele_record_decoder *decoder, struct stele_mem *mem, size_t bytes_max)
{
    *decoder = (struct stele_record_decoder){.patience_ms = INT64_MAX};
    decoder->key.conv = decoder->value.conv = (struct stele_conv){.mem = mem, .bytes_max = bytes_max};
}

static void clear(struct stele_decoded *part)
{
    stele_cached_schema_release(part->entry);
    stele_conv_reset(&part->conv);
    part->entry = NULL;
    part->schema = NULL;
    part->json = part->message = NULL;
    part->error.err = STELE_OK;
}

void stele_record_decoder_deinit(struct stele_record_decoder *decoder)
{
    clear(&decoder->key);
    clear(&decoder->value);
    stele_conv_deinit(&decoder->key.conv);
    stele_conv_deinit(&decoder->value.conv);
}

static struct stele_conv_input input_of(const uint8_t *bytes, size_t count)
{
    return (struct stele_conv_input){bytes, bytes != NULL ? bytes + count : NULL};
}

/* The last header of that name counts. `at` is NULL if there is none. */
static struct stele_conv_input find_header(const struct stele_record_view *record, bool is_key)
{
    struct stele_conv_input found = {NULL, NULL};
    const char *name;
    const void *value;
    size_t position = 0, name_bytes, value_bytes;
    while (record->header_count > 0 &&
           stele_client__next_header(record, &position, &name, &name_bytes, &value, &value_bytes)) {
        if (stele_schema_is_header(name, name_bytes, is_key))
            found = input_of(value, value_bytes);
    }
    return found;
}

/* Ids start at 1, so a small number of Kafka's LongSerializer is no framing. */
static struct stele_schema_id take_id(struct stele_conv_input *input)
{
    struct stele_schema_id id = {.count = 0};
    const size_t left = (size_t)(input->end - input->at);
    if (left > sizeof(int32_t) && input->at[0] == STELE_FRAMING_ID && stele_get_i32(input->at + 1) > 0)
        id.count = 1 + sizeof(int32_t);
    else if (left > STELE_GUID_BYTES && input->at[0] == STELE_FRAMING_GUID)
        id.count = 1 + STELE_GUID_BYTES;
    memcpy(id.bytes, input->at, id.count);
    input->at += id.count;
    return id;
}

/* `framing` has what follows the id, and may be `data` itself. It is NULL for a bare `message`. */
static void convert(struct stele_decoded *part, enum stele_pb_entries entries, const struct stele_pb_type *message,
                    struct stele_conv_input *framing, const struct stele_conv_input *data)
{
    const struct stele_schema *schema = part->schema;
    struct stele_conv *conv = &part->conv;
    if (schema->format == STELE_SCHEMA_AVRO) {
        stele_avro_decode(conv, schema->avro, *data);
    } else if (schema->format == STELE_SCHEMA_JSON) {
        stele_value_compact(conv, (const char *)data->at, (size_t)(data->end - data->at));
    } else {
        if (framing != NULL) {
            const struct stele_pb_readings readings = stele_pb_take_indexes(conv, &schema->protobuf, framing);
            if (message == NULL)
                message = stele_pb_choose(conv, &schema->protobuf, readings, entries, *data);
        }
        if (message != NULL && !conv->has_failed && stele_pb_decode(conv, &schema->protobuf, message, *data))
            part->message = message->name.text;
    }
    part->json = stele_conv_result(conv, &part->error) == STELE_OK ? conv->bytes : NULL;
    part->json_bytes = conv->count;
}

static void decode_part(struct stele_record_decoder *decoder, struct stele_decoded *part, struct stele_conv_input data,
                        struct stele_conv_input header)
{
    struct stele_conv_input *framing = header.at != NULL ? &header : &data;
    const struct stele_schema_id id = take_id(framing);
    if (id.count == 0 && header.at != NULL) {
        (void)stele_error_set(&part->error, STELE_MALFORMED, "its schema header has neither an id nor a GUID");
    } else if (part == &decoder->value && decoder->descriptors != NULL && (id.count > 0 || decoder->message != NULL)) {
        part->schema = decoder->descriptors;
        part->schema_name = "descriptor";
        convert(part, decoder->map_entries, decoder->message, id.count > 0 ? framing : NULL, &data);
    } else if (id.count > 0 && decoder->cache != NULL) {
        char subject[STELE_SUBJECT_BYTES_MAX + 1] = "";
        if (decoder->topic != NULL && id.bytes[0] == STELE_FRAMING_ID)
            (void)snprintf(subject, sizeof(subject), "%.255s-%s", decoder->topic,
                           part == &decoder->key ? "key" : "value");
        part->entry = stele_schema_cache_get(decoder->cache, &id, subject, &decoder->patience_ms, &part->error);
        if (part->entry != NULL) {
            part->schema = &part->entry->schema;
            part->schema_name = part->entry->name;
            convert(part, decoder->map_entries, NULL, framing, &data);
        }
    }
    if (part->error.err != STELE_OK && id.count > 0) {
        const struct stele_error cause = part->error;
        char name[STELE_GUID_TEXT_BYTES];
        stele_schema_id_text(&id, name);
        (void)stele_error_set(&part->error, cause.err, "schema %s: %s", name, cause.text);
    }
}

void stele_record_decode(struct stele_record_decoder *decoder, const struct stele_record_view *record)
{
    clear(&decoder->key);
    clear(&decoder->value);
    if (record->value != NULL)
        decode_part(decoder, &decoder->value, input_of(record->value, record->value_bytes), find_header(record, false));
    if (record->key != NULL && !decoder->skips_keys)
        decode_part(decoder, &decoder->key, input_of(record->key, record->key_bytes), find_header(record, true));
}

struct stele_record_view stele_record_decoded(const struct stele_record_decoder *decoder,
                                              const struct stele_record_view *record)
{
    struct stele_record_view view = *record;
    if (decoder->key.json != NULL) {
        view.key = decoder->key.json;
        view.key_bytes = decoder->key.json_bytes;
    }
    if (decoder->value.json != NULL) {
        view.value = decoder->value.json;
        view.value_bytes = decoder->value.json_bytes;
    }
    return view;
}
