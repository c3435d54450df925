#include "cli/records/encoding.h"

#include "cli/common/options.h"

#include <stdio.h>

/* Why the options do not go together, or NULL. */
static const char *find_conflict(const struct stele_encoding *encoding)
{
    const struct stele_schema_source *source = &encoding->source;
    if (encoding->key.subject == NULL && (encoding->key.version > 0 || encoding->key.message != NULL))
        return "--key-schema-version and --key-message need --key-subject";
    if (encoding->value.subject != NULL)
        return NULL;
    if (encoding->value.version > 0)
        return "--schema-version needs --subject";
    if ((source->message_name != NULL) != (source->descriptor_path != NULL))
        return "without --subject, give both --descriptor and --message";
    if (encoding->key.subject == NULL && (source->url != NULL || encoding->uses_headers))
        return "--registry and --schema-header need --subject or --key-subject";
    return NULL;
}

/* `schema` is that of --descriptor, or NULL. */
static enum stele_err find_schema(struct stele_encoding *encoding, struct stele_encoded_part *part,
                                  const struct stele_schema *schema, struct stele_error *error)
{
    struct stele_schema_cache *cache = encoding->source.cache;
    struct stele_subject_version found;
    struct stele_conv conv = {.mem = NULL};
    if (stele_schema_registry_find(cache->registry, part->subject, part->version, &found, error) != STELE_OK)
        return error->err;
    if (encoding->uses_headers && found.guid.count == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG, "this registry has no GUIDs; leave out --schema-header");
    if (found.format != STELE_SCHEMA_PROTOBUF && (schema != NULL || part->message != NULL))
        return stele_error_set(error, STELE_INVALID_CONFIG, "it is not Protobuf, so it has no descriptor or message");
    if (schema == NULL) {
        part->entry = stele_schema_cache_get(cache, &found.id, &(int64_t){INT64_MAX}, error);
        if (part->entry == NULL)
            return error->err;
        schema = &part->entry->schema;
    }
    stele_record_encoder_init(&part->encoder, schema, encoding->uses_headers ? found.guid : found.id,
                              STELE_CLI_SCHEMA_BYTES_MAX);
    if (part->message != NULL && schema->format == STELE_SCHEMA_PROTOBUF)
        (void)stele_pb_find(&conv, &schema->protobuf, part->message);
    return stele_conv_result(&conv, error);
}

static int open_part(struct stele_encoding *encoding, const struct stele_cli *cli, struct stele_encoded_part *part,
                     const struct stele_schema *schema)
{
    struct stele_error error;
    if (part->subject == NULL) {
        if (schema != NULL)
            stele_record_encoder_init(&part->encoder, schema, (struct stele_schema_id){.count = 0},
                                      STELE_CLI_SCHEMA_BYTES_MAX);
        return STELE_CLI_DONE;
    }
    const enum stele_err err = find_schema(encoding, part, schema, &error);
    if (err != STELE_OK)
        return stele_cli_fail(cli, err == STELE_NOT_FOUND ? STELE_CLI_MISSING : STELE_CLI_FAILED, "subject %s: %s",
                              part->subject, error.text);
    if (part->encoder.schema->format == STELE_SCHEMA_JSON)
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "note: records are not validated against the JSON Schema of %s",
                             part->subject);
    return STELE_CLI_DONE;
}

int stele_encoding_open(struct stele_encoding *encoding, const struct stele_cli *cli)
{
    struct stele_schema_source *source = &encoding->source;
    const bool has_subject = encoding->key.subject != NULL || encoding->value.subject != NULL;
    if (find_conflict(encoding) != NULL)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "%s", find_conflict(encoding));
    if (!has_subject && source->descriptor_path == NULL)
        return STELE_CLI_DONE;
    encoding->value.message = source->message_name;
    encoding->headers = (struct stele_conv){.mem = &source->mem, .bytes_max = STELE_CLI_SCHEMA_BYTES_MAX};
    int status = stele_schema_source_open(source, cli, has_subject);
    if (status == STELE_CLI_DONE)
        status = open_part(encoding, cli, &encoding->key, NULL);
    if (status == STELE_CLI_DONE)
        status =
            open_part(encoding, cli, &encoding->value, source->descriptor_path != NULL ? &source->descriptors : NULL);
    return status;
}

void stele_encoding_close(struct stele_encoding *encoding)
{
    stele_record_encoder_deinit(&encoding->key.encoder);
    stele_record_encoder_deinit(&encoding->value.encoder);
    stele_cached_schema_release(encoding->key.entry);
    stele_cached_schema_release(encoding->value.entry);
    stele_conv_deinit(&encoding->headers);
    stele_schema_source_close(&encoding->source);
}

static bool encode_part(struct stele_encoding *encoding, struct stele_encoded_part *part, const char *line_message,
                        const void **inout_bytes, int32_t *inout_count, struct stele_error *error)
{
    struct stele_record_encoder *encoder = &part->encoder;
    const bool is_key = part == &encoding->key;
    struct stele_error cause;
    if (encoder->schema == NULL || *inout_bytes == NULL)
        return true;
    if (stele_record_encode(encoder, part->message != NULL ? part->message : line_message, *inout_bytes,
                            (size_t)*inout_count, &cause) != STELE_OK) {
        (void)stele_error_set(error, cause.err, "%s%s", is_key ? "key: " : "",
                              !is_key && *inout_count == 0 ? "the value is empty, and so no JSON; -Z sends it as null"
                                                           : cause.text);
        return false;
    }
    const char *name = is_key ? STELE_KEY_SCHEMA_HEADER : STELE_VALUE_SCHEMA_HEADER;
    const char *bytes = encoder->conv.count > 0 ? encoder->conv.bytes : "";
    const struct stele_header_in header = {.key = name,
                                           .key_bytes = (int32_t)strlen(name),
                                           .value = bytes,
                                           .value_bytes = encoding->uses_headers ? (int32_t)encoder->framing_bytes : 0};
    if (header.value_bytes > 0)
        stele_conv_put(&encoding->headers, &header, sizeof(header));
    *inout_bytes = bytes + header.value_bytes;
    *inout_count = (int32_t)encoder->conv.count - header.value_bytes;
    return true;
}

bool stele_encoding_apply(struct stele_encoding *encoding, const struct stele_record_parser *parser,
                          struct stele_record_in *inout_record, struct stele_error *error)
{
    const bool has_key = encoding->key.encoder.schema != NULL, has_value = encoding->value.encoder.schema != NULL;
    if (!has_key && !has_value)
        return true;
    stele_conv_reset(&encoding->headers);
    /* A header of the input's framing would make readers use the wrong schema. */
    for (int32_t i = 0; i < inout_record->header_count; i++) {
        const struct stele_header_in *header = &inout_record->headers[i];
        if (!(has_key && stele_schema_is_header(header->key, (size_t)header->key_bytes, true)) &&
            !(has_value && stele_schema_is_header(header->key, (size_t)header->key_bytes, false)))
            stele_conv_put(&encoding->headers, header, sizeof(*header));
    }
    if (!encode_part(encoding, &encoding->key, parser->key_message, &inout_record->key, &inout_record->key_bytes,
                     error) ||
        !encode_part(encoding, &encoding->value, parser->value_message, &inout_record->value,
                     &inout_record->value_bytes, error))
        return false;
    inout_record->headers = (const void *)encoding->headers.bytes;
    inout_record->header_count = (int32_t)(encoding->headers.count / sizeof(*inout_record->headers));
    return stele_conv_result(&encoding->headers, error) == STELE_OK;
}
