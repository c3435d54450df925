#include "schema/registry.h"

#include "base/cursor.h"
#include "base/utf8.h"

#include <stdio.h>

#define SERIALIZED "?format=serialized"
#define SERIALIZED_REFERENCE SERIALIZED "&deleted=true"
#define USE_A_DESCRIPTOR                                                                                               \
    "save it as schema.proto, run '" STELE_PROTOC_COMMAND "', and give stele --descriptor schema.desc"

enum { ESCAPED_BYTES = 3 * STELE_SUBJECT_BYTES_MAX + 1, RESPONSES_BYTES_MAX = 16 << 20 };

struct load {
    struct stele_schema_registry *registry;
    int64_t deadline_ms;
    struct stele_arena responses;
    struct stele_conv conv;   /* has the failures of parsing */
    struct stele_error error; /* has the others */
    int status;               /* of the last response */
    const struct stele_schema_id *id;
    const char *subject; /* that is sent with the id; empty: none */
    struct stele_schema *schema;
    bool is_serialized; /* as it was registered; its references probably are too */
    struct stele_type_names avro_names;
    const char *references[STELE_REGISTRY_REFERENCES_MAX]; /* the paths that were requested */
    size_t reference_count;
};

void stele_schema_id_text(const struct stele_schema_id *id, char out[STELE_GUID_TEXT_BYTES])
{
    if (id->bytes[0] == STELE_FRAMING_GUID)
        stele_guid_text(id->bytes + 1, out);
    else
        (void)snprintf(out, STELE_GUID_TEXT_BYTES, "%d", stele_get_i32(id->bytes + 1));
}

static void begin(struct load *load, struct stele_schema_registry *registry, struct stele_schema *schema)
{
    *load = (struct load){.registry = registry,
                          .deadline_ms = registry->now_ms(registry) + registry->timeout_ms,
                          .conv = {.mem = registry->mem, .bytes_max = STELE_REGISTRY_RESPONSE_BYTES_MAX},
                          .schema = schema};
    stele_arena_init(&load->responses, registry->mem, STELE_MEM_HOST, RESPONSES_BYTES_MAX);
}

static enum stele_err end(struct load *load, struct stele_error *error)
{
    if (load->error.err == STELE_OK || load->conv.is_out_of_memory)
        (void)stele_conv_result(&load->conv, &load->error);
    error->err = load->error.err;
    (void)stele_utf8_escape(load->error.text, STELE_BACKSLASHES_NONE, error->text, sizeof(error->text));
    stele_conv_deinit(&load->conv);
    stele_arena_deinit(&load->responses);
    return error->err;
}

/* Requests */

/* The body is not quoted, because a proxy's may repeat the credentials. A 404 without one of the API's five-digit
 * codes comes from a wrong URL, and says nothing about the schema. Apicurio 3.3 responds with 500 to every attempt to
 * serialize some schemas, so waiting may not help. */
static void explain(struct load *load, const char *path, int status, const struct stele_value *body)
{
    const struct stele_value *code = stele_value_member(body, "error_code");
    if (status == 404 && code != NULL && strlen(code->text) == strlen("40403"))
        (void)stele_error_set(&load->error, STELE_NOT_FOUND, "the registry has no %.*s", (int)strcspn(path, "?"), path);
    else if (status == 500 && strstr(path, SERIALIZED) != NULL)
        (void)stele_error_set(&load->error, STELE_INVALID_CONFIG,
                              "the registry failed to serialize a Protobuf schema (status 500); " USE_A_DESCRIPTOR);
    else
        (void)stele_error_set(&load->error, STELE_INVALID_CONFIG,
                              "the registry responded to %.200s with status %d and no schema; %s", path, status,
                              status == 401 || status == 403 ? "check basic.auth.user.info or bearer.auth.token"
                              : status == 429 || status >= 500
                                  ? "try again later"
                                  : "check that the URL is that of a Confluent-compatible API");
}

/* The JSON of a response with any status, or NULL. Without a response, the status is 0. */
static const struct stele_value *request(struct load *load, const char *path)
{
    struct stele_http_response response = {.error = {STELE_REQUEST_TIMED_OUT, "it responds too slowly"}};
    const int64_t left_ms = load->deadline_ms - load->registry->now_ms(load->registry);
    load->status = 0;
    if (left_ms > 0)
        load->registry->get(load->registry, path, left_ms, &response);
    if (response.body == NULL) {
        (void)stele_error_set(&load->error, response.error.err == STELE_TOO_LARGE ? STELE_MALFORMED : STELE_UNREACHABLE,
                              "cannot read the registry: %s", response.error.text);
        return NULL;
    }
    const struct stele_value *body =
        stele_value_parse(&load->conv, &load->responses, (const char *)response.body->bytes, response.body->count);
    stele_buf_unref(response.body);
    load->status = response.status;
    return body;
}

/* An object with the string "schema", or NULL. NULL as `path` is fine. */
static const struct stele_value *get(struct load *load, const char *path)
{
    if (path == NULL)
        return NULL;
    const struct stele_value *body = request(load, path);
    if (load->status == 200 && stele_value_string(body, "schema") != NULL)
        return body;
    if (load->status != 0)
        explain(load, path, load->status, body);
    return NULL;
}

/* Forgets the last response's failure, unless the same request might succeed later. */
static bool dismiss_refusal(struct load *load)
{
    const int status = load->status;
    if (load->conv.is_out_of_memory || status == 0 || status == 408 || status == 429 ||
        (status >= 500 && status != 501))
        return false;
    stele_conv_reset(&load->conv);
    load->error = (struct stele_error){.err = STELE_OK};
    return true;
}

/* The length of ":.prod:" in ":.prod:orders-value". 0: the subject names no context. */
static int context_bytes(const char *subject)
{
    const char *colon = strncmp(subject, ":.", 2) == 0 ? strchr(subject + 1, ':') : NULL;
    return colon != NULL ? (int)(colon + 1 - subject) : 0;
}

static bool escape(struct load *load, const char *subject, char out[ESCAPED_BYTES])
{
    if (subject[strspn(subject, ".")] == 0 || strlen(subject) > STELE_SUBJECT_BYTES_MAX)
        return stele_conv_fail(&load->conv, "a subject must have 1 to %d bytes, and not only dots",
                               STELE_SUBJECT_BYTES_MAX);
    for (char *to = out; *subject != 0; subject++) {
        const uint8_t byte = (uint8_t)*subject;
        const bool is_plain = ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z') || strchr("0123456789-._", byte) != NULL;
        to += snprintf(to, sizeof("%00"), is_plain ? "%c" : "%%%02X", byte);
    }
    return true;
}

/* `rest` follows the id, and may have a query. NULL: the conversion has failed. */
static const char *id_path(struct load *load, const char *rest)
{
    char name[STELE_GUID_TEXT_BYTES], escaped[ESCAPED_BYTES] = "";
    const char *parameter = strchr(rest, '?') != NULL ? "&subject=" : "?subject=";
    if (load->subject[0] != 0 && !escape(load, load->subject, escaped))
        return NULL;
    stele_schema_id_text(load->id, name);
    char *path = stele_conv_alloc(&load->conv, &load->responses, STELE_REGISTRY_PATH_BYTES);
    if (path != NULL)
        (void)snprintf(path, STELE_REGISTRY_PATH_BYTES, "/schemas/%s/%s%.40s%s%s",
                       load->id->bytes[0] == STELE_FRAMING_GUID ? "guids" : "ids", name, rest,
                       escaped[0] != 0 ? parameter : "", escaped);
    return path;
}

/* NULL: the conversion has failed. */
static const char *version_path(struct load *load, const char *subject, int64_t version, const char *query)
{
    char escaped[ESCAPED_BYTES] = "", number[24] = "latest";
    if (!escape(load, subject, escaped))
        return NULL;
    if (version > 0)
        (void)snprintf(number, sizeof(number), "%lld", (long long)version);
    char *path = stele_conv_alloc(&load->conv, &load->responses, STELE_REGISTRY_PATH_BYTES);
    if (path != NULL)
        (void)snprintf(path, STELE_REGISTRY_PATH_BYTES, "/subjects/%s/versions/%s%.40s", escaped, number, query);
    return path;
}

static bool read_format(struct load *load, const struct stele_value *body, enum stele_schema_format *out)
{
    static const char *const names[] = {"AVRO", "PROTOBUF", "JSON"};
    const char *name = stele_value_string(body, "schemaType");
    for (size_t i = 0; i < STELE_ARRAY_LEN(names); i++) {
        *out = (enum stele_schema_format)i;
        if (name == NULL || strcmp(name, names[i]) == 0)
            return true;
    }
    return stele_conv_fail(&load->conv, "the schema type %.40s is not supported", name);
}

/* Schemas */

/* Some clients register a Protobuf schema as a descriptor in base64. Apicurio 3.3 fails if it is asked to serialize
 * that, and counts the failure against its liveness. */
static bool is_serialized(const struct stele_value *body)
{
    const char *text = stele_value_string(body, "schema");
    return text != NULL && text[0] != 0 &&
           text[strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=")] == 0;
}

static bool add_schema(struct load *load, const struct stele_value *body, const char *subject);

/* Each is requested once, which also ends a cycle. A version that is soft-deleted may still have records.
 * A reference that names no context is in that of the subject `parent`. */
static bool add_reference(struct load *load, const struct stele_value *reference, const char *parent)
{
    const char *subject = stele_value_string(reference, "subject");
    const struct stele_value *version = stele_value_member(reference, "version");
    if (subject == NULL || version == NULL)
        return stele_conv_fail(&load->conv, "a reference lacks its subject or version");
    char qualified[STELE_SUBJECT_BYTES_MAX + 2]; /* what is cut off here is too long for version_path */
    if (snprintf(qualified, sizeof(qualified), "%.*s%s", context_bytes(subject) > 0 ? 0 : context_bytes(parent), parent,
                 subject) < 0)
        qualified[0] = 0;
    const int64_t number = (int64_t)stele_scan_integer(&load->conv, version, -1, INT32_MAX);
    const bool needs_format = load->schema->format == STELE_SCHEMA_PROTOBUF && !load->is_serialized;
    const char *path = version_path(load, qualified, number, needs_format ? SERIALIZED_REFERENCE : "?deleted=true");
    if (path == NULL || load->conv.has_failed)
        return false;
    for (size_t i = 0; i < load->reference_count; i++) {
        if (strcmp(load->references[i], path) == 0)
            return true;
    }
    if (load->reference_count == STELE_REGISTRY_REFERENCES_MAX)
        return stele_conv_fail(&load->conv, "it has more than %d references", STELE_REGISTRY_REFERENCES_MAX);
    load->references[load->reference_count++] = path;
    const struct stele_value *body = get(load, path);
    if (body != NULL && load->is_serialized && !is_serialized(body))
        body = get(load, version_path(load, qualified, number, SERIALIZED_REFERENCE));
    const char *found = stele_value_string(body, "subject");
    return add_schema(load, body, found != NULL && context_bytes(found) > 0 ? found : qualified);
}

static bool add_schema(struct load *load, const struct stele_value *body, const char *subject)
{
    struct stele_schema *schema = load->schema;
    const struct stele_value *text = stele_value_member(body, "schema"), *list = stele_value_member(body, "references");
    if (text == NULL)
        return false;
    for (const struct stele_value *item = list != NULL ? list->first : NULL; item != NULL; item = item->next) {
        if (!add_reference(load, item, subject))
            return false;
    }
    if (schema->format == STELE_SCHEMA_AVRO) {
        schema->avro = stele_avro_parse(&load->conv, &schema->arena, &load->avro_names, text->text, text->count);
        return schema->avro != NULL;
    }
    stele_conv_reset(&load->conv);
    if (stele_scan_base64(&load->conv, text))
        return stele_pb_add_file(&load->conv, &schema->protobuf, load->conv.bytes, load->conv.count);
    (void)stele_error_set(&load->error, STELE_INVALID_CONFIG,
                          "the registry has this Protobuf schema only as text; " USE_A_DESCRIPTOR);
    return false;
}

/* A subject in the context of the schema, for its references. Older registries do not say where they found an id, and
 * need another request. Empty: the URL's context. NULL: the load has failed. */
static const char *find_context(struct load *load, const struct stele_value *body)
{
    const struct stele_value *references = stele_value_member(body, "references");
    const bool is_guid = load->id->bytes[0] == STELE_FRAMING_GUID;
    if (references == NULL || references->first == NULL || context_bytes(load->subject) > 0)
        return load->subject;
    if (stele_value_string(body, "subject") != NULL)
        return stele_value_string(body, "subject");
    if (!is_guid && load->subject[0] == 0)
        return "";
    const char *path = id_path(load, is_guid ? "/ids" : "/versions?deleted=true");
    const struct stele_value *list = path != NULL ? request(load, path) : NULL;
    if (path == NULL || load->status == 0)
        return NULL;
    if (!dismiss_refusal(load)) {
        explain(load, path, load->status, list);
        return NULL;
    }
    const struct stele_value *first = list != NULL && load->status == 200 ? list->first : NULL;
    const char *name = first != NULL ? stele_value_string(first, is_guid ? "context" : "subject") : NULL;
    if (name == NULL || (is_guid && (first->next != NULL || strcmp(name, ".") == 0)))
        return "";
    if (!is_guid)
        return name;
    char *subject = stele_conv_alloc(&load->conv, &load->responses, strlen(name) + sizeof("::"));
    if (subject != NULL)
        (void)stpcpy(stpcpy(stpcpy(subject, ":"), name), ":");
    return subject;
}

/* A registry without GUIDs responds as a wrong URL does. Binary data that looks like a GUID must not stop a group for
 * ever, so a request for an id tells the two apart. */
static void check_guid_support(struct load *load)
{
    stele_conv_reset(&load->conv);
    if (get(load, "/schemas/ids/1") != NULL || load->error.err == STELE_NOT_FOUND)
        (void)stele_error_set(&load->error, STELE_NOT_FOUND, "the registry has no GUIDs");
}

static bool keep_text(struct load *load, const struct stele_value *text)
{
    char *copy = stele_conv_alloc(&load->conv, &load->schema->arena, text->count + 1);
    load->schema->text = copy != NULL ? memcpy(copy, text->text, text->count) : NULL;
    return copy != NULL;
}

enum stele_err stele_schema_registry_load(struct stele_schema_registry *registry, const struct stele_schema_id *id,
                                          const char *subject, struct stele_schema *schema, struct stele_error *error)
{
    struct load load;
    begin(&load, registry, schema);
    load.id = id;
    load.subject = id->bytes[0] == STELE_FRAMING_GUID ? "" : subject;
    const struct stele_value *body = get(&load, id_path(&load, ""));
    /* With another naming strategy, a topic's subject does not exist, and the user may have no right to it. */
    if (body == NULL && load.subject[0] != 0 && context_bytes(subject) == 0 && dismiss_refusal(&load)) {
        load.subject = "";
        body = get(&load, id_path(&load, ""));
    }
    if (id->bytes[0] == STELE_FRAMING_GUID && load.status == 404 && load.error.err == STELE_INVALID_CONFIG)
        check_guid_support(&load);
    if (body == NULL || !read_format(&load, body, &schema->format) ||
        !keep_text(&load, stele_value_member(body, "schema")))
        return end(&load, error);
    const char *context = schema->format != STELE_SCHEMA_JSON ? find_context(&load, body) : NULL;
    if (context == NULL)
        return end(&load, error);
    load.is_serialized = schema->format == STELE_SCHEMA_PROTOBUF && is_serialized(body);
    if (schema->format == STELE_SCHEMA_AVRO)
        add_schema(&load, body, context);
    else if (add_schema(&load, load.is_serialized ? body : get(&load, id_path(&load, SERIALIZED)), context))
        stele_pb_link(&load.conv, &schema->protobuf);
    return end(&load, error);
}

enum stele_err stele_schema_registry_find(struct stele_schema_registry *registry, const char *subject, int64_t version,
                                          struct stele_subject_version *out, struct stele_error *error)
{
    struct load load;
    begin(&load, registry, NULL);
    const char *path = version_path(&load, subject, version, version > 0 ? "?deleted=true" : "");
    const struct stele_value *body = get(&load, path), *id = stele_value_member(body, "id");
    *out = (struct stele_subject_version){.id = {1 + sizeof(int32_t), {STELE_FRAMING_ID}}};
    if (id == NULL)
        stele_conv_fail(&load.conv, "the registry's response has no id");
    else if (read_format(&load, body, &out->format))
        stele_put_u32(out->id.bytes + 1, (uint32_t)stele_scan_integer(&load.conv, id, 1, INT32_MAX));
    const struct stele_value *number = stele_value_member(body, "version");
    if (number != NULL)
        out->number = (int64_t)stele_scan_integer(&load.conv, number, 0, INT32_MAX);
    if (stele_value_string(body, "guid") != NULL && stele_conv_put_byte(&load.conv, STELE_FRAMING_GUID) &&
        stele_scan_guid(&load.conv, stele_value_member(body, "guid"))) {
        out->guid.count = sizeof(out->guid.bytes);
        memcpy(out->guid.bytes, load.conv.bytes, sizeof(out->guid.bytes));
    }
    return end(&load, error);
}
