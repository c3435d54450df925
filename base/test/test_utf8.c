#include "base/test/support.h"
#include "base/utf8.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct text {
    const char *hex, *want; /* with ? for each replacement */
};

/* Every kind of malformed character takes as many bytes as Java's decoder gives it. */
static void test_next(void **state)
{
    static const struct text texts[] = {
        {"", ""},
        {"61007f", "61007f"},
        {"c3a9", "c3a9"},
        {"e282ac", "e282ac"},
        {"f09f9880", "f09f9880"},
        {"f48fbfbf", "f48fbfbf"},
        {"80", "?"},          /* nothing that begins */
        {"c0af", "??"},       /* longer than it need be */
        {"c1bf", "??"},       /* the same */
        {"e08080", "???"},    /* the same */
        {"f08f8080", "????"}, /* the same */
        {"c3", "?"},          /* cut */
        {"e282", "?"},
        {"f09f98", "?"},
        {"f1", "?"},
        {"c341", "?41"}, /* broken off */
        {"e28241", "?41"},
        {"e241", "?41"},
        {"f09f9841", "?41"},
        {"f09f41", "?41"},
        {"f041", "?41"},
        {"eda080", "?"}, /* a surrogate */
        {"eda0", "?"},
        {"eda041", "?41"},
        {"f4908080", "????"}, /* beyond the last character */
        {"f5808080", "????"},
        {"ff41", "?41"},
        {"c3a9c3", "c3a9?"},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts); i++) {
        uint8_t bytes[16];
        char got[64] = "";
        size_t count = stele_test_hex(texts[i].hex, bytes, sizeof(bytes)), at = 0, taken;
        bool is_valid = false;
        while ((taken = stele_utf8_next(bytes + at, count - at, &is_valid)) > 0) {
            for (size_t k = 0; k < taken && is_valid; k++)
                (void)snprintf(got + strlen(got), sizeof(got) - strlen(got), "%02x", bytes[at + k]);
            if (!is_valid)
                (void)snprintf(got + strlen(got), sizeof(got) - strlen(got), "?");
            at += taken;
        }
        assert_int_equal(at, count);
        assert_string_equal(got, texts[i].want);
    }
}

static void test_control(void **state)
{
    (void)state;
    for (unsigned point = 0; point < 0x800; point++) {
        const uint8_t one = (uint8_t)point, two[] = {(uint8_t)(0xc0 | point >> 6), (uint8_t)(0x80 | (point & 63))};
        size_t count = point < 0x80 ? 1 : 2;
        bool is_control = point < 0x20 || (point >= 0x7f && point <= 0x9f);
        assert_int_equal(stele_utf8_c0_c1(count == 1 ? &one : two, count), is_control ? count : 0);
        assert_true(!is_control || stele_utf8_control(count == 1 ? &one : two, count) == count);
        assert_int_equal(stele_utf8_control(count == 1 ? &one : two, count - 1), 0);
    }
}

static void test_invisible_characters(void **state)
{
    static const char *const rows[][2] = {
        {"c2ad", "\\u00ad"},   {"d89c", "\\u061c"},   {"e2808b", "\\u200b"}, {"e280a8", "\\u2028"},
        {"e280ae", "\\u202e"}, {"e281a6", "\\u2066"}, {"efbbbf", "\\ufeff"}, {"f3a08181", "\\udb40\\udc41"},
        {"c2a0", NULL},        {"d790", NULL},        {"e28090", NULL},      {"f09f9880", NULL}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        uint8_t bytes[4];
        char escape[STELE_UTF8_JSON_ESCAPE_BYTES];
        const size_t count = stele_test_hex(rows[i][0], bytes, sizeof(bytes));
        assert_int_equal(stele_utf8_control(bytes, count), rows[i][1] != NULL ? count : 0);
        assert_int_equal(stele_utf8_control(bytes, count - 1), 0);
        if (rows[i][1] != NULL) {
            assert_int_equal(stele_utf8_json_escape(bytes, count, escape), strlen(rows[i][1]));
            assert_string_equal(escape, rows[i][1]);
        }
    }
}

/* Every text of six letters from those that could be confused reads back as itself. */
static void test_escaping_is_reversible(void **state)
{
    static const char letters[] = "\\x09\t";
    (void)state;
    for (int number = 0; number < 5 * 5 * 5 * 5 * 5 * 5; number++) {
        char text[7] = "", escaped[32], back[32] = "";
        for (int i = 0, left = number; i < 6; i++, left /= 5)
            text[i] = letters[left % 5];
        assert_true(stele_utf8_escape(text, STELE_BACKSLASHES_AMBIGUOUS, escaped, sizeof(escaped)));
        assert_null(strchr(escaped, '\t'));
        for (size_t at = 0, count = 0; escaped[at] != 0; count++) {
            const bool is_escape =
                strncmp(escaped + at, "\\x", 2) == 0 && strspn(escaped + at + 2, "0123456789abcdef") >= 2;
            back[count] =
                (char)(is_escape ? strtol((char[]){escaped[at + 2], escaped[at + 3], 0}, NULL, 16) : escaped[at]);
            at += is_escape ? 4 : 1;
        }
        assert_string_equal(back, text);
    }
}

static void test_printable(void **state)
{
    (void)state;
    char out[64];
    stele_utf8_printable("a\n\x1b[2J\xc2\x9b\\ \xc3\xa9\xff\x7f", out, sizeof(out));
    assert_string_equal(out, "a\\x0a\\x1b[2J\\xc2\\x9b\\x5c \xc3\xa9\\xff\\x7f");
    stele_utf8_printable("ab\xc3\xa9", out, 4); /* never half a character */
    assert_string_equal(out, "ab");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_next), cmocka_unit_test(test_control),
                                       cmocka_unit_test(test_invisible_characters),
                                       cmocka_unit_test(test_escaping_is_reversible), cmocka_unit_test(test_printable)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
