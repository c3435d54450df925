/* A search condition, a zero byte, and any bytes as a record's value. */
#include "console/payload.h"
#include "console/record_match.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void check(bool is_true)
{
    if (!is_true)
        __builtin_trap();
}

/* Wherever the windows of a search end, it agrees with a search of the whole folded text. */
static void check_windows(const char *text, const uint8_t *value, size_t count)
{
    enum { PADDING_BYTES = 4096 - 256 };
    static uint8_t padded[PADDING_BYTES + 256 + STELE_FOLDED_BYTES];
    const size_t padding = PADDING_BYTES + (count > 0 ? value[count - 1] : 0);
    for (unsigned flags = 0; flags < 2 * STELE_FOLD_SPACES && count <= STELE_FOLDED_BYTES; flags++) {
        struct stele_folded wanted, whole;
        check(stele_fold(text, strlen(text), flags, &wanted));
        if (wanted.count == 0 || wanted.bytes[0] == 0 || !stele_fold(value, count, flags, &whole))
            continue;
        memset(padded, 0, padding);
        memcpy(padded + padding, value, count);
        check(stele_fold_contains(padded, padding + count, flags, &wanted) ==
              (memmem(whole.bytes, whole.count, wanted.bytes, wanted.count) != NULL));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    const uint8_t *zero = count > 0 ? memchr(bytes, 0, stele_min_size(count, STELE_CONSOLE_TEXT_BYTES)) : NULL;
    if (zero == NULL || zero == bytes)
        return 0;
    const char *text = (const char *)bytes;
    const uint8_t *value = zero + 1;
    const size_t value_bytes = count - (size_t)(value - bytes);
    struct stele_console_text wanted;
    stele_console_text_init(&wanted, text);
    check(stele_console_contains(bytes, count, &wanted));
    (void)stele_console_contains(value, value_bytes, &wanted);
    (void)stele_console_is_integer(value, value_bytes, text);
    check_windows(text, value, value_bytes);

    static struct stele_payload_view view;
    (void)stele_payload_needs_schema(value, value_bytes, &view);
    check(view.count < sizeof(view.text) && memchr(view.text, 0, view.count) == NULL);

    static struct stele_console_query query = {.time = -1, .until = -1};
    struct stele_console_matcher matcher;
    memcpy(query.text, text, strlen(text) + 1);
    stele_console_matcher_init(&matcher, &query);
    check(matcher.hex_count <= sizeof(matcher.hex));

    /* A field that has the wanted value exists. */
    struct stele_json_field field;
    stele_json_field_init(&field, text);
    const bool matches = stele_json_field_matches(&field, value, value_bytes);
    field.has_value = false;
    check(!matches || stele_json_field_matches(&field, value, value_bytes));
    return 0;
}
