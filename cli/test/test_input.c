#include "base/test/support.h"
#include "cli/records/input.h"

#include <string.h>

struct text {
    const char *bytes;
    size_t count;
};
#define TEXT(literal)                                                                                                  \
    {                                                                                                                  \
        (literal), sizeof(literal) - 1                                                                                 \
    }

/* Each record is followed by '|', and an error adds '!'. Returns the size. */
static size_t split(struct stele_input input, struct text stream, size_t chunk, char *out)
{
    size_t used = 0;
    for (enum stele_input_step step = STELE_INPUT_MORE; step != STELE_INPUT_END && step != STELE_INPUT_BAD;) {
        char *at = NULL;
        size_t bytes = 0;
        step = stele_input_next(&input, &at, &bytes);
        if (step == STELE_INPUT_RECORD) {
            memcpy(out + used, at, bytes);
            used += bytes;
            out[used++] = '|';
        } else if (step == STELE_INPUT_MORE) {
            at = stele_input_room(&input, &bytes);
            bytes = stele_min_size(stele_min_size(bytes, chunk), stream.count);
            memcpy(at, stream.bytes, bytes);
            stele_input_filled(&input, bytes);
            stream.bytes += bytes;
            stream.count -= bytes;
        } else if (step == STELE_INPUT_BAD) {
            out[used++] = '!';
        }
    }
    stele_input_deinit(&input);
    return used;
}

static void test_every_chunk_size(void **state)
{
    static const struct {
        enum stele_input_mode mode;
        const char *delimiter;
        struct text stream, records;
    } cases[] = {
        {STELE_INPUT_LINES, "", TEXT(""), TEXT("")},
        {STELE_INPUT_LINES, "", TEXT("a\n\nb"), TEXT("a||b|")},
        {STELE_INPUT_LINES, "", TEXT("\xef\xbb\xbfk\r\n\r\nx\ry\r\r\nz\r"), TEXT("k||x\ry\r|z|")},
        {STELE_INPUT_LINES, "", TEXT("\xef\xbb\xbf"), TEXT("")},
        {STELE_INPUT_LINES, "", TEXT("\xef\xbb"), TEXT("\xef\xbb|")},
        {STELE_INPUT_LINES, "", TEXT("x\n\xef\xbb\xbf\0\n"), TEXT("x|\xef\xbb\xbf\0|")},
        {STELE_INPUT_LINES, "", TEXT("\xff\xfe\xe4\0\r\0\n\0\n\x01=\xd8\0\xde"),
         TEXT("\xc3\xa4|\xc4\x8a\xf0\x9f\x98\x80|")},
        {STELE_INPUT_LINES, "", TEXT("\xfe\xff\0x\0\n\x20\xac\0\n"), TEXT("x|\xe2\x82\xac|")},
        {STELE_INPUT_LINES, "", TEXT("\xff\xfex\0\n\0=\xd8\n\0"), TEXT("x|!")},
        {STELE_INPUT_LINES, "", TEXT("\xff\xfex\0y"), TEXT("!")},
        {STELE_INPUT_LINES, "", TEXT("x\ry\r"), TEXT("!")},
        {STELE_INPUT_LINES, "", TEXT("\x80\ry"), TEXT("\x80\ry|")},
        {STELE_INPUT_DELIMITED, "\n", TEXT("\xef\xbb\xbfk\r\nz\r"), TEXT("\xef\xbb\xbfk\r|z\r|")},
        {STELE_INPUT_DELIMITED, ";;x", TEXT("y;;;x;;xz\n;;"), TEXT("y;||z\n;;|")},
        {STELE_INPUT_WHOLE, "", TEXT("\xff\xfe\r\n\0"), TEXT("\xff\xfe\r\n\0|")},
        {STELE_INPUT_WHOLE, "", TEXT(""), TEXT("|")},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        const struct stele_input input = {
            .mode = cases[i].mode, .delimiter = cases[i].delimiter, .delimiter_bytes = strlen(cases[i].delimiter)};
        for (size_t chunk = 1; chunk <= cases[i].stream.count + 1; chunk++) {
            char records[64];
            size_t count = split(input, cases[i].stream, chunk, records);
            if (count != cases[i].records.count || memcmp(records, cases[i].records.bytes, count) != 0)
                fail_msg("case %zu in chunks of %zu gives '%.*s'", i, chunk, (int)count, records);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_chunk_size)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
