/* What the fuzzers of both codecs check. Their input is a schema, the separator, and a value's data or JSON. */
#ifndef STELE_SCHEMA_TEST_FUZZ_CODEC_H
#define STELE_SCHEMA_TEST_FUZZ_CODEC_H

#include "base/check.h"
#include "base/test/support.h"
#include "schema/record_encoder.h"

#define FUZZ_SEPARATOR "\n--\n"

enum { FUZZ_BYTES_MAX = 1 << 14 };

/* Whatever is printed is JSON. */
static inline void fuzz_decode(const struct stele_schema *schema, const uint8_t *bytes, size_t count)
{
    struct stele_conv conv = {.mem = schema->arena.mem, .bytes_max = FUZZ_BYTES_MAX}, copy = conv;
    const struct stele_conv_input input = {bytes, bytes + count};
    const bool is_decoded = schema->format == STELE_SCHEMA_AVRO
                                ? stele_avro_decode(&conv, schema->avro, input)
                                : stele_pb_decode(&conv, &schema->protobuf, schema->protobuf.file->nested, input);
    STELE_ASSERT(is_decoded != conv.has_failed);
    STELE_ASSERT(!is_decoded || (stele_value_compact(&copy, conv.bytes, conv.count) && copy.count == conv.count));
    stele_conv_deinit(&conv);
    stele_conv_deinit(&copy);
}

static inline void fuzz_codec(const uint8_t *bytes, size_t count,
                              bool (*build)(struct stele_schema *, const uint8_t *, size_t))
{
    const uint8_t *separator = count > 0 ? memmem(bytes, count, FUZZ_SEPARATOR, strlen(FUZZ_SEPARATOR)) : NULL;
    if (separator == NULL)
        return;
    const uint8_t *value = separator + strlen(FUZZ_SEPARATOR);
    const size_t value_bytes = count - (size_t)(value - bytes);
    struct stele_test_mem mem;
    struct stele_schema schema;
    struct stele_record_encoder encoder;
    struct stele_error error;
    stele_test_mem_init(&mem);
    stele_schema_init(&schema, &mem.mem, 1 << 20);
    stele_record_encoder_init(&encoder, &schema, (struct stele_schema_id){.count = 0}, FUZZ_BYTES_MAX);
    if (build(&schema, bytes, (size_t)(separator - bytes))) {
        fuzz_decode(&schema, value, value_bytes);
        if (stele_record_encode(&encoder, NULL, (const char *)value, value_bytes, &error) == STELE_OK &&
            encoder.conv.count > 0)
            fuzz_decode(&schema, (const uint8_t *)encoder.conv.bytes, encoder.conv.count);
    }
    stele_record_encoder_deinit(&encoder);
    stele_schema_deinit(&schema);
    stele_test_mem_check_empty(&mem);
}

#endif
