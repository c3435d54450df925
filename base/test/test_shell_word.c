#include "base/shell_word.h"
#include "base/test/support.h"
#include "base/utf8.h"

#include <string.h>

static void test_a_word_is_quoted_and_survives_escaping_for_a_terminal(void **state)
{
    static const char *const cases[][2] = {{"a-1.b", "a-1.b"},
                                           {"", "''"},
                                           {"a $(b)", "'a $(b)'"},
                                           {"gr\xc3\xbcn", "'gr\xc3\xbcn'"},
                                           {"it's \xc3\xa4", "$'it\\047s \xc3\xa4'"},
                                           {"\\x41", "$'\\134x41'"},
                                           {"\x1b[2J\n1\xc2\x9b\xff", "$'\\033[2J\\0121\\302\\233\\377'"},
                                           {"\n\n", "$'\\012\\012'"}};
    char word[64], shown[64];
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const size_t length = strlen(cases[i][1]);
        assert_true(length < STELE_SHELL_WORD_BYTES(strlen(cases[i][0])));
        for (size_t bytes = 1; bytes <= length; bytes++)
            assert_false(stele_shell_word(cases[i][0], word, bytes));
        assert_true(stele_shell_word(cases[i][0], word, length + 1));
        assert_string_equal(word, cases[i][1]);
        assert_true(stele_utf8_escape(word, STELE_BACKSLASHES_AMBIGUOUS, shown, sizeof(shown)));
        assert_string_equal(shown, word);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_word_is_quoted_and_survives_escaping_for_a_terminal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
