/* Reads schemas from a registry with Confluent's REST API. It only sends GET, and blocks the calling thread.
 *
 * Errors
 *  NOT_FOUND       the registry says that it has no such schema, subject or version
 *  MALFORMED       the schema cannot be used
 *  UNREACHABLE     no response came
 *  INVALID_CONFIG  the response is a refusal, a server's error, not a registry's, or Protobuf as text
 *  NO_MEMORY
 * The first two are about one schema, and stay. After the others, a record may still be decoded later. */
#ifndef STELE_SCHEMA_REGISTRY_H
#define STELE_SCHEMA_REGISTRY_H

#include "base/http.h"
#include "schema/schema.h"
#include "schema/text/scalars.h"

enum {
    STELE_REGISTRY_RESPONSE_BYTES_MAX = 2 << 20,
    STELE_REGISTRY_REFERENCES_MAX = 100,
    STELE_SUBJECT_BYTES_MAX = 300,
    STELE_REGISTRY_PATH_BYTES = 1024,
};

/** The host's way to the registry. Any thread may call its functions. */
struct stele_schema_registry {
    struct stele_mem *mem;
    int64_t timeout_ms; /* for a schema with all its references */
    /* `path` starts with a slash, and is shorter than STELE_REGISTRY_PATH_BYTES. */
    void (*get)(struct stele_schema_registry *registry, const char *path, int64_t timeout_ms,
                struct stele_http_response *out);
    int64_t (*now_ms)(struct stele_schema_registry *registry); /* monotonic */
};

/** A schema's id or GUID, as the first bytes of a framing have it. Unused bytes are zero. */
struct stele_schema_id {
    uint8_t count; /* 0: none */
    uint8_t bytes[1 + STELE_GUID_BYTES];
};

/** The number or the GUID, terminated. */
void stele_schema_id_text(const struct stele_schema_id *id, char out[STELE_GUID_TEXT_BYTES]);

static inline bool stele_schema_is_outage(enum stele_err err)
{
    return err != STELE_OK && err != STELE_NOT_FOUND && err != STELE_MALFORMED;
}

/** Builds `schema`, which is newly initialized. An id is unique only within a context, which the registry finds by
 * `subject`. That may be empty, and need not exist unless it names its context, as ":.prod:orders-value" does. */
STELE_MUST_CHECK enum stele_err stele_schema_registry_load(struct stele_schema_registry *registry,
                                                           const struct stele_schema_id *id, const char *subject,
                                                           struct stele_schema *schema, struct stele_error *error);

struct stele_subject_version {
    struct stele_schema_id id, guid; /* older registries have no GUIDs */
    enum stele_schema_format format;
    int64_t number; /* 0: the registry did not say */
};

/** A `version` below 1 means the latest. Another may be soft-deleted, because its records remain. */
STELE_MUST_CHECK enum stele_err stele_schema_registry_find(struct stele_schema_registry *registry, const char *subject,
                                                           int64_t version, struct stele_subject_version *out,
                                                           struct stele_error *error);

#endif
