/* An Avro schema and a value (fuzz_codec.h). */
#include "schema/test/fuzz_codec.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static bool build(struct stele_schema *schema, const uint8_t *bytes, size_t count)
{
    struct stele_conv conv = {.mem = NULL};
    schema->avro =
        stele_avro_parse(&conv, &schema->arena, &(struct stele_type_names){{NULL}}, (const char *)bytes, count);
    STELE_ASSERT((schema->avro == NULL) == conv.has_failed);
    return schema->avro != NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    fuzz_codec(bytes, count, build);
    return 0;
}
