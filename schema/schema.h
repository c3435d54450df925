/* A schema of any format, with its references. Once it is built, it does not change, and threads may share it. */
#ifndef STELE_SCHEMA_SCHEMA_H
#define STELE_SCHEMA_SCHEMA_H

#include "schema/avro/avro.h"
#include "schema/protobuf/protobuf.h"

enum stele_schema_format { STELE_SCHEMA_AVRO, STELE_SCHEMA_PROTOBUF, STELE_SCHEMA_JSON };

/** The headers that can hold the framing, and the first byte of a framing. */
#define STELE_KEY_SCHEMA_HEADER "__key_schema_id"
#define STELE_VALUE_SCHEMA_HEADER "__value_schema_id"
enum { STELE_FRAMING_ID = 0, STELE_FRAMING_GUID = 1 };

/** How a user gets a descriptor file. */
#define STELE_PROTOC_COMMAND "protoc --include_imports --descriptor_set_out=schema.desc schema.proto"

struct stele_schema {
    struct stele_arena arena;
    enum stele_schema_format format;
    const char *text; /* as the registry has it, without the references; NULL for a descriptor file */
    const struct stele_avro_type *avro;
    struct stele_pb_pool protobuf;
};

/** The schema must not move afterwards. Building it fails beyond `bytes_max` of memory. */
void stele_schema_init(struct stele_schema *schema, struct stele_mem *mem, size_t bytes_max);
void stele_schema_deinit(struct stele_schema *schema);
/** Builds it from a FileDescriptorSet. Errors: MALFORMED, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_schema_from_descriptors(struct stele_schema *schema, const void *bytes,
                                                              size_t count, struct stele_error *error);
/** "Avro", "Protobuf" or "JSON Schema". */
const char *stele_schema_format_name(const struct stele_schema *schema);
/** Whether a header's name is that of the key's framing, or of the value's. */
bool stele_schema_is_header(const void *name, size_t count, bool is_key);

#endif
