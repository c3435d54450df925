#include "schema/record_encoder.h"

void stele_record_encoder_init(struct stele_record_encoder *encoder, const struct stele_schema *schema,
                               struct stele_schema_id id, size_t bytes_max)
{
    *encoder = (struct stele_record_encoder){
        .schema = schema, .id = id, .conv = {.mem = schema->arena.mem, .bytes_max = bytes_max}};
    stele_arena_init(&encoder->tree, schema->arena.mem, STELE_MEM_HOST, 16 * bytes_max);
}

void stele_record_encoder_deinit(struct stele_record_encoder *encoder)
{
    if (encoder->schema == NULL)
        return;
    stele_conv_deinit(&encoder->conv);
    stele_arena_deinit(&encoder->tree);
}

static bool encode_protobuf(struct stele_record_encoder *encoder, const char *message, const struct stele_value *value)
{
    const struct stele_pb_pool *pool = &encoder->schema->protobuf;
    struct stele_conv *conv = &encoder->conv;
    if (message == NULL && pool->file->nested_count == 0)
        return stele_conv_fail(conv, "the schema has no message");
    const struct stele_pb_type *type =
        stele_pb_find(conv, pool, message != NULL ? message : pool->file->nested[0].name.text);
    if (type == NULL || (encoder->id.count > 0 && !stele_pb_put_indexes(conv, pool, type, encoder->map_entries)))
        return false;
    encoder->framing_bytes = conv->count;
    return stele_pb_encode(conv, pool, type, value);
}

enum stele_err stele_record_encode(struct stele_record_encoder *encoder, const char *message, const char *json,
                                   size_t count, struct stele_error *error)
{
    struct stele_conv *conv = &encoder->conv;
    stele_conv_reset(conv);
    stele_arena_reset(&encoder->tree);
    stele_conv_put(conv, encoder->id.bytes, encoder->id.count);
    encoder->framing_bytes = conv->count;
    if (encoder->schema->format == STELE_SCHEMA_JSON) {
        stele_value_compact(conv, json, count);
        return stele_conv_result(conv, error);
    }
    const struct stele_value *value = stele_value_parse(conv, &encoder->tree, json, count);
    if (value != NULL && encoder->schema->format == STELE_SCHEMA_AVRO)
        stele_avro_encode(conv, encoder->schema->avro, value, encoder->notation);
    else if (value != NULL)
        encode_protobuf(encoder, message, value);
    return stele_conv_result(conv, error);
}
