/* A FileDescriptorSet and a value of its first message (fuzz_codec.h). */
#include "schema/test/fuzz_codec.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static bool build(struct stele_schema *schema, const uint8_t *bytes, size_t count)
{
    struct stele_error error;
    return stele_schema_from_descriptors(schema, bytes, count, &error) == STELE_OK &&
           schema->protobuf.file->nested_count > 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    fuzz_codec(bytes, count, build);
    return 0;
}
