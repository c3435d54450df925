/* Any bytes as a settings file: refused or taken, never more. */
#include "base/check.h"
#include "base/properties.h"
#include "base/settings.h"
#include "base/test/support.h"

#include <string.h>

static const struct stele_setting_row rows[] = {
    {.name = "log.retention.ms",
     .type = STELE_SETTING_INT,
     .default_text = "1",
     .min = -1,
     .max = INT64_MAX,
     .unit = STELE_UNIT_MS,
     .topic_name = "retention.ms",
     .synonyms = {{"log.retention.hours", 3600000}},
     .doc = "a"},
    {.name = "s",
     .type = STELE_SETTING_INT,
     .default_text = "1",
     .max = INT64_MAX,
     .unit = STELE_UNIT_BYTES,
     .doc = "s"},
    {.name = "b", .type = STELE_SETTING_BOOL, .default_text = "false", .doc = "b"},
    {.name = "l", .type = STELE_SETTING_LIST, .default_text = "x", .choices = "x,y", .doc = "l"},
    {.name = "r", .type = STELE_SETTING_RATIO, .default_text = "0.5", .doc = "r"},
};

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_test_mem memory;
    struct stele_error error;
    stele_test_mem_init(&memory);
    struct stele_settings *settings = stele_settings_new(&memory.mem, rows, (int)STELE_ARRAY_LEN(rows));
    struct stele_properties reader;
    struct stele_property property;
    stele_properties_init(&reader, (const char *)bytes, count);
    reader.keeps_backslashes = count % 8 == 0;
    while (stele_properties_next(&reader, &property)) {
        char buffer[STELE_SETTING_CANONICAL_BYTES];
        const char *origin = NULL;
        if (stele_settings_set(settings, property.name, property.value, "fuzz", &error) != STELE_OK)
            continue;
        /* What is stored is canonical. */
        const struct stele_setting_row *row =
            stele_settings_find(rows, (int)STELE_ARRAY_LEN(rows), property.name, false, NULL);
        const char *stored = stele_settings_given(settings, property.name, &origin);
        STELE_ASSERT(strcmp(stored, stele_setting_canonical(row, property.name, stored, buffer)) == 0);
    }
    (void)stele_settings_int(settings, "retention.ms");
    stele_settings_free(settings);
    return stele_mem_is_empty(&memory.mem) ? 0 : (__builtin_trap(), 0);
}
