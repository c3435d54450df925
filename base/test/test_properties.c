#include "base/properties.h"
#include "base/test/support.h"

#include <stdio.h>
#include <string.h>

/* "LINE[NAME][VALUE]" of each property, or "LINE!" for one with a fault. */
static const char *read_all(const char *text, size_t bytes, bool keeps_backslashes)
{
    static char out[512];
    static struct stele_property property;
    struct stele_properties reader;
    size_t at = 0;
    stele_properties_init(&reader, text, bytes);
    reader.keeps_backslashes = keeps_backslashes;
    out[0] = 0;
    while (stele_properties_next(&reader, &property)) {
        at += (size_t)(property.fault != NULL ? snprintf(out + at, sizeof(out) - at, "%d!", property.line)
                                              : snprintf(out + at, sizeof(out) - at, "%d[%.50s][%.50s]", property.line,
                                                         property.name, property.value));
    }
    return out;
}

#define assert_reads(text, expected) assert_string_equal(read_all(text, sizeof(text) - 1, false), expected)

static void test_separators(void **state)
{
    (void)state;
    assert_reads("a=1\nb:2\nc 3\n\t d \f= 4 \ne\n", "1[a][1]2[b][2]3[c][3]4[d][4 ]5[e][]");
    assert_reads("a = :80\nb==c\nc : = d\n=e", "1[a][:80]2[b][=c]3[c][= d]4[][e]");
    assert_reads("a\\=b\\ c\\:=\\ d", "1[a=b c:][ d]");
}

static void test_comments_and_line_endings(void **state)
{
    (void)state;
    assert_reads("", "");
    assert_reads("# a=1\r! b=2\r\rc=3\r", "4[c][3]");
    assert_reads(" #\r\n\r\na=1 # b\r\nb=2\n\rc=3\n#", "3[a][1 # b]4[b][2]6[c][3]");
    assert_reads("# a comment does not continue \\\na=1", "2[a][1]");
}

static void test_continued_lines(void **state)
{
    (void)state;
    assert_reads("a=1,\\\n   2,\\\r\n\t#3\nb=4", "1[a][1,2,#3]4[b][4]");
    assert_reads("a\\\n  b \\\r = \\\n c\\", "1[ab][c]");
    assert_reads("a=1\\\\\nb=2\\\\\\\nc", "1[a][1\\]2[b][2\\c]");
    assert_reads("a=1\\\n\nb=2", "1[a][1]3[b][2]");
}

static void test_escapes(void **state)
{
    (void)state;
    assert_reads("a=\\t\\n\\r\\f\\:\\#\\q", "1[a][\t\n\r\f:#q]");
    assert_reads("a=\\u0041\\u00e9\\u20AC\\ud83d\\ude00\xc3\xa9",
                 "1[a][A\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\xc3\xa9]");
    assert_string_equal(read_all("a=\\t\\\nb=\\u", 10, true), "1[a][\\t\\]2[b][\\u]");
}

static void test_dropped_backslashes_are_noted(void **state)
{
    (void)state;
    static const char text[] = "a=C:\\data\nb=\\:\\t\\\\d\\u0041";
    static struct stele_property property;
    struct stele_properties reader;
    stele_properties_init(&reader, text, sizeof(text) - 1);
    assert_true(stele_properties_next(&reader, &property) && property.drops_a_backslash);
    assert_true(stele_properties_next(&reader, &property) && !property.drops_a_backslash);
}

static void test_byte_order_marks(void **state)
{
    (void)state;
    assert_reads("\xef\xbb\xbfz=1", "1[z][1]");
    assert_reads("\xff\xfe#\0\r\0\n\0z\0=\0\xe9\0\x3d\xd8\x00\xde", "2[z][\xc3\xa9\xf0\x9f\x98\x80]");
    assert_reads("\xfe\xff\0z\0:\x20\xac\0\n", "1[z][\xe2\x82\xac]");
}

static void test_latin1(void **state)
{
    (void)state;
    static const char text[] = "log.dirs=/caf\xe9\nb=\xe9";
    static struct stele_property property;
    struct stele_properties reader;
    assert_reads("# \xe9\na=\xc3\xa9\nb=caf\xe9\\\n \xff\\u20ac\n\xe4=1",
                 "2[a][\xc3\xa9]3[b][caf\xc3\xa9\xc3\xbf\xe2\x82\xac]5[\xc3\xa4][1]");
    stele_properties_init(&reader, text, sizeof(text) - 1);
    reader.raw_prefix = "log.dir";
    assert_true(stele_properties_next(&reader, &property));
    assert_string_equal(property.value, "/caf\xe9");
    assert_true(stele_properties_next(&reader, &property));
    assert_string_equal(property.value, "\xc3\xa9");
}

static void test_reading_continues_after_a_fault(void **state)
{
    (void)state;
    static char long_line[STELE_PROPERTY_VALUE_BYTES + 7] = "a=";
    assert_reads("a=\\u12\nb=\\ud83d\nc=\\ude00x\nd=\\u0000\ne=\0\nf=1", "1!2!3!4!5!6[f][1]");
    assert_reads("\xff\xfez\0=\0x", "1!");
    memset(long_line + 2, 'x', STELE_PROPERTY_VALUE_BYTES);
    memcpy(long_line + 2 + STELE_PROPERTY_VALUE_BYTES, "\nb=1", 5);
    assert_reads(long_line, "1!2[b][1]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_separators),
        cmocka_unit_test(test_comments_and_line_endings),
        cmocka_unit_test(test_continued_lines),
        cmocka_unit_test(test_escapes),
        cmocka_unit_test(test_dropped_backslashes_are_noted),
        cmocka_unit_test(test_byte_order_marks),
        cmocka_unit_test(test_latin1),
        cmocka_unit_test(test_reading_continues_after_a_fault),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
