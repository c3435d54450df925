#include "cli/records/encoding.h"

#include "cli/common/options.h"

#include <stdio.h>

enum { VERSIONS_MAX = 1000 }; /* of a subject, among which a line's schema is looked for */

/* 0: the latest. -1: invalid. */
static int64_t version_of(const struct stele_encoded_part *part)
{
    int64_t number;
    if (part->version == NULL || strcmp(part->version, "latest") == 0)
        return 0;
    return stele_cli_number(part->version, 1, INT32_MAX, &number) ? number : -1;
}

/* Why the options do not go together, or NULL. */
static const char *find_conflict(const struct stele_encoding *encoding)
{
    const struct stele_schema_source *source = &encoding->source;
    if (version_of(&encoding->key) < 0 || version_of(&encoding->value) < 0)
        return "a schema version is a number from 1, or latest";
    if (encoding->key.subject == NULL && (encoding->key.version != NULL || encoding->key.message != NULL))
        return "--key-schema-version and --key-message need --key-subject";
    if (encoding->value.subject != NULL)
        return NULL;
    if (encoding->value.version != NULL)
        return "--schema-version needs --subject";
    if ((source->message_name != NULL) != (source->descriptor_path != NULL))
        return "without --subject, give both --descriptor and --message";
    if (encoding->key.subject == NULL &&
        (source->url != NULL || encoding->uses_headers || encoding->avro_json != NULL || source->map_entries != NULL))
        return "--registry, --schema-header, --avro-json and --map-entries need --subject or --key-subject";
    return NULL;
}

/* `schema` is that of --descriptor, or NULL. */
static enum stele_err find_schema(struct stele_encoding *encoding, struct stele_encoded_part *part,
                                  const struct stele_schema *schema, struct stele_error *error)
{
    struct stele_schema_cache *cache = encoding->source.cache;
    struct stele_subject_version found;
    struct stele_conv conv = {.mem = NULL};
    if (stele_schema_registry_find(cache->registry, part->subject, version_of(part), &found, error) != STELE_OK)
        return error->err;
    if (encoding->uses_headers && found.guid.count == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG, "this registry has no GUIDs; leave out --schema-header");
    if (found.format != STELE_SCHEMA_PROTOBUF && (schema != NULL || part->message != NULL))
        return stele_error_set(error, STELE_INVALID_CONFIG, "it is not Protobuf, so it has no descriptor or message");
    if (schema == NULL) {
        part->entry = stele_schema_cache_get(cache, &found.id, part->subject, &(int64_t){INT64_MAX}, error);
        if (part->entry == NULL)
            return error->err;
        schema = &part->entry->schema;
    }
    part->chosen = found;
    part->versions = (struct stele_conv){.mem = &encoding->source.mem, .bytes_max = STELE_CLI_SCHEMA_BYTES_MAX};
    stele_record_encoder_init(&part->encoder, schema, found.id, STELE_CLI_SCHEMA_BYTES_MAX);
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
    if (part->encoder.schema->format == STELE_SCHEMA_JSON && part == &encoding->key)
        (void)stele_cli_fail(cli, STELE_CLI_DONE,
                             "note: keys are written without white space; to keep the bytes of existing keys, consume "
                             "with --raw-keys and leave out --key-subject");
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
    stele_conv_deinit(&encoding->key.versions);
    stele_conv_deinit(&encoding->value.versions);
    stele_conv_deinit(&encoding->headers);
    stele_schema_source_close(&encoding->source);
}

/* The schema of a line */

/* What a line of `stele consume --decode -o json` says about its key or value. */
struct origin {
    const char *schema, *message; /* NULL: nothing */
    bool has_header;
};

static bool is_named(const struct stele_schema_id *id, const char *name)
{
    char text[STELE_GUID_TEXT_BYTES];
    stele_schema_id_text(id, text);
    return id->count > 0 && strcmp(text, name) == 0;
}

/* Finds a version that was read before, by `name`, or by `number` if that is NULL. */
static bool recall(const struct stele_encoded_part *part, const char *name, int64_t number,
                   struct stele_subject_version *out)
{
    for (size_t at = 0; at < part->versions.count; at += sizeof(*out)) {
        memcpy(out, part->versions.bytes + at, sizeof(*out));
        if (name != NULL ? is_named(&out->id, name) || is_named(&out->guid, name) : out->number == number)
            return true;
    }
    return false;
}

/* An id outside the subject is refused, because it may be another registry's. */
static enum stele_err find_version(struct stele_encoding *encoding, struct stele_encoded_part *part, const char *name,
                                   struct stele_subject_version *out, struct stele_error *error)
{
    struct stele_schema_registry *registry = encoding->source.cache->registry;
    if (recall(part, name, 0, out))
        return STELE_OK;
    if (stele_schema_registry_find(registry, part->subject, 0, out, error) != STELE_OK)
        return error->err;
    for (int64_t latest = out->number, number = latest; number > 0 && latest - number < VERSIONS_MAX; number--) {
        if (recall(part, NULL, number, out))
            continue;
        const enum stele_err err = stele_schema_registry_find(registry, part->subject, number, out, error);
        if (err == STELE_NOT_FOUND)
            continue;
        if (err != STELE_OK)
            return err;
        if (!stele_conv_put(&part->versions, out, sizeof(*out)))
            return stele_conv_result(&part->versions, error);
        if (is_named(&out->id, name) || is_named(&out->guid, name))
            return STELE_OK;
    }
    return stele_error_set(error, STELE_NOT_FOUND,
                           "schema %.40s was not found in the subject %.200s; to convert the record, give "
                           "--%sschema-version with a number or latest",
                           name, part->subject, part == &encoding->key ? "key-" : "");
}

/* Sets the encoder's schema and id to those of `name`, or of the options if that is NULL. */
static enum stele_err select_schema(struct stele_encoding *encoding, struct stele_encoded_part *part, const char *name,
                                    struct stele_error *error)
{
    struct stele_subject_version version = part->chosen;
    if (name != NULL && find_version(encoding, part, name, &version, error) != STELE_OK)
        return error->err;
    if (part->subject != NULL && encoding->uses_headers && version.guid.count == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG, "its schema has no GUID; leave out --schema-header");
    part->encoder.id =
        encoding->uses_headers || (name != NULL && is_named(&version.guid, name)) ? version.guid : version.id;
    if (part->entry == NULL) /* --descriptor */
        return STELE_OK;
    struct stele_cached_schema *entry =
        stele_schema_cache_get(encoding->source.cache, &version.id, part->subject, &(int64_t){INT64_MAX}, error);
    if (entry == NULL)
        return error->err;
    stele_cached_schema_release(part->entry);
    part->entry = entry;
    part->encoder.schema = &entry->schema;
    return STELE_OK;
}

/* Records */

static enum stele_avro_notation notation_of(const struct stele_encoding *encoding, struct origin origin)
{
    if (origin.schema != NULL)
        return STELE_AVRO_JSON_PLAIN;
    if (encoding->avro_json == NULL)
        return STELE_AVRO_JSON_UNKNOWN;
    return strcmp(encoding->avro_json, "plain") == 0 ? STELE_AVRO_JSON_PLAIN : STELE_AVRO_JSON_STANDARD;
}

static bool encode_part(struct stele_encoding *encoding, struct stele_encoded_part *part, struct origin origin,
                        const void **inout_bytes, int32_t *inout_count, struct stele_error *error)
{
    struct stele_record_encoder *encoder = &part->encoder;
    const bool is_key = part == &encoding->key;
    struct stele_error cause;
    if (encoder->schema == NULL || *inout_bytes == NULL)
        return true;
    /* The framing is part of a key's bytes, which partitioners and compaction compare. */
    const bool keeps_framing = part->subject != NULL && part->version == NULL && origin.schema != NULL &&
                               strcmp(origin.schema, "descriptor") != 0;
    const bool uses_header = encoding->uses_headers || (keeps_framing && origin.has_header);
    encoder->notation = notation_of(encoding, origin);
    encoder->map_entries = stele_schema_source_entries(&encoding->source);
    if (select_schema(encoding, part, keeps_framing ? origin.schema : NULL, &cause) != STELE_OK ||
        stele_record_encode(encoder, part->message != NULL ? part->message : origin.message, *inout_bytes,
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
                                           .value_bytes = uses_header ? (int32_t)encoder->framing_bytes : 0};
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
    struct origin key = {.schema = parser->key_schema, .message = parser->key_message};
    struct origin value = {.schema = parser->value_schema, .message = parser->value_message};
    stele_conv_reset(&encoding->headers);
    /* A header of the input's framing would make readers use the wrong schema. */
    for (int32_t i = 0; i < inout_record->header_count; i++) {
        const struct stele_header_in *header = &inout_record->headers[i];
        if (has_key && stele_schema_is_header(header->key, (size_t)header->key_bytes, true))
            key.has_header = header->value != NULL;
        else if (has_value && stele_schema_is_header(header->key, (size_t)header->key_bytes, false))
            value.has_header = header->value != NULL;
        else
            stele_conv_put(&encoding->headers, header, sizeof(*header));
    }
    if (!encode_part(encoding, &encoding->key, key, &inout_record->key, &inout_record->key_bytes, error) ||
        !encode_part(encoding, &encoding->value, value, &inout_record->value, &inout_record->value_bytes, error))
        return false;
    inout_record->headers = (const void *)encoding->headers.bytes;
    inout_record->header_count = (int32_t)(encoding->headers.count / sizeof(*inout_record->headers));
    return stele_conv_result(&encoding->headers, error) == STELE_OK;
}
