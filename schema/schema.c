#include "schema/schema.h"

void stele_schema_init(struct stele_schema *schema, struct stele_mem *mem, size_t bytes_max)
{
    *schema = (struct stele_schema){.protobuf.arena = &schema->arena};
    stele_arena_init(&schema->arena, mem, STELE_MEM_HOST, bytes_max);
}

void stele_schema_deinit(struct stele_schema *schema)
{
    stele_arena_deinit(&schema->arena);
}

enum stele_err stele_schema_from_descriptors(struct stele_schema *schema, const void *bytes, size_t count,
                                             struct stele_error *error)
{
    struct stele_conv conv = {.mem = NULL};
    schema->format = STELE_SCHEMA_PROTOBUF;
    if (stele_pb_add_set(&conv, &schema->protobuf, bytes, count))
        stele_pb_link(&conv, &schema->protobuf);
    return stele_conv_result(&conv, error);
}

const char *stele_schema_format_name(const struct stele_schema *schema)
{
    static const char *const names[] = {"Avro", "Protobuf", "JSON Schema"};
    return names[schema->format];
}

bool stele_schema_is_header(const void *name, size_t count, bool is_key)
{
    const char *wanted = is_key ? STELE_KEY_SCHEMA_HEADER : STELE_VALUE_SCHEMA_HEADER;
    return count == strlen(wanted) && memcmp(name, wanted, count) == 0;
}
