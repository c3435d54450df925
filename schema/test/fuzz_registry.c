/* A registry's response, a zero byte, and a value with its framing. */
#include "base/check.h"
#include "schema/test/fixed_registry.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    const uint8_t *zero = count > 0 ? memchr(bytes, 0, count) : NULL;
    struct fixed_registry fixed;
    struct stele_subject_version version;
    struct stele_error error;
    if (zero == NULL)
        return 0;
    fixed_registry_init(&fixed, (const char *)bytes);
    fixed.decoder.topic = "t";
    stele_record_decode(&fixed.decoder, &(struct stele_record_view){.value = zero + 1,
                                                                    .value_bytes = count - (size_t)(zero + 1 - bytes)});
    STELE_ASSERT(fixed.requests <= STELE_REGISTRY_REFERENCES_MAX + 3);
    STELE_ASSERT(fixed.requests == 0 ||
                 (fixed.decoder.value.json != NULL) == (fixed.decoder.value.error.err == STELE_OK));
    STELE_ASSERT(stele_schema_registry_find(&fixed.registry, "s", 0, &version, &error) == STELE_OK ||
                 error.text[0] != 0);
    fixed_registry_deinit(&fixed);
    return 0;
}
