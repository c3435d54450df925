/* A client's tokens, from a file and from a callback. */
#include "base/test/support.h"
#include "host/client/tokens.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct {
    struct stele_tokens tokens;
    int64_t now_ms, lifetime_ms;
    int calls;
    bool fails, is_retriable;
    char token[STELE_BEARER_BYTES_MAX + 1];
    struct stele_error error;
} w;

static int64_t now_ms(void)
{
    return w.now_ms;
}

static bool issue(void *arg, struct stele_token *token)
{
    assert_ptr_equal(arg, &w);
    (void)snprintf(token->text, token->capacity, "t%d", ++w.calls);
    (void)snprintf(token->error, sizeof(token->error), "down\033");
    token->expiry_ms = w.lifetime_ms > 0 ? w.now_ms + w.lifetime_ms : 0;
    token->is_retriable = w.is_retriable;
    return !w.fails;
}

static int begin(void **state)
{
    (void)state;
    memset(&w, 0, sizeof(w));
    w.lifetime_ms = 100000;
    stele_tokens_init(&w.tokens, "", now_ms);
    stele_tokens_set_callback(&w.tokens, issue, &w);
    return 0;
}

static int end(void **state)
{
    (void)state;
    stele_tokens_deinit(&w.tokens);
    return 0;
}

static enum stele_err get(void)
{
    return w.tokens.source.get(&w.tokens.source, w.token, &w.error);
}

static const char *token_at(int64_t ms)
{
    w.now_ms = ms;
    assert_ok(get());
    return w.token;
}

static void test_a_token_is_kept_for_most_of_its_lifetime(void **state)
{
    (void)state;
    assert_string_equal(token_at(0), "t1");
    assert_string_equal(token_at(79999), "t1");
    w.lifetime_ms = 0;
    assert_string_equal(token_at(80000), "t2");
    assert_string_equal(token_at(80000), "t3");
}

static void test_a_token_is_used_through_an_outage(void **state)
{
    (void)state;
    assert_string_equal(token_at(0), "t1");
    w.fails = w.is_retriable = true;
    for (int64_t ms = 80000; ms < 100000; ms += 100)
        assert_string_equal(token_at(ms), "t1");
    assert_in_range(w.calls, 5, 15);
    w.now_ms = 100000;
    assert_int_equal(get(), STELE_UNREACHABLE);
    assert_string_equal(w.error.text, "cannot get a token: down\\x1b");
    w.is_retriable = false;
    assert_int_equal(get(), STELE_SASL_AUTHENTICATION_FAILED);
    stele_tokens_set_callback(&w.tokens, NULL, NULL);
    assert_int_equal(get(), STELE_SASL_AUTHENTICATION_FAILED);
    assert_non_null(strstr(w.error.text, "sasl.oauthbearer.token.file"));
}

static enum stele_err get_of_file(int fd, const char *text, size_t bytes)
{
    assert_true(ftruncate(fd, 0) == 0 && pwrite(fd, text, bytes, 0) == (ssize_t)bytes);
    return get();
}

static void test_each_login_reads_the_file(void **state)
{
    static const char *const bad[] = {"", "\n", "Bearer hunter2", "{\"access_token\":\"hunter2\"}", "hunter2\nb"};
    static char large[2 * STELE_BEARER_BYTES_MAX];
    char path[] = "/tmp/stele-token-XXXXXX";
    const int fd = mkstemp(path);
    (void)state;
    stele_tokens_deinit(&w.tokens);
    stele_tokens_init(&w.tokens, path, now_ms);
    assert_ok(get_of_file(fd, " a.b.c\r\n", 8));
    assert_string_equal(w.token, "a.b.c");
    for (size_t i = 0; i < STELE_ARRAY_LEN(bad); i++) {
        assert_int_equal(get_of_file(fd, bad[i], strlen(bad[i])), STELE_UNREACHABLE);
        assert_true(strstr(w.error.text, path) != NULL && strstr(w.error.text, "hunter2") == NULL);
    }
    assert_int_equal(get_of_file(fd, "a\0b", 3), STELE_UNREACHABLE);
    memset(large, 'a', sizeof(large));
    assert_ok(get_of_file(fd, large, STELE_BEARER_BYTES_MAX));
    assert_int_equal(get_of_file(fd, large, STELE_BEARER_BYTES_MAX + 1), STELE_UNREACHABLE);
    assert_int_equal(get_of_file(fd, large, sizeof(large)), STELE_UNREACHABLE);
    assert_true(close(fd) == 0 && unlink(path) == 0);
    assert_int_equal(stele_token_read_file("/tmp", w.token, &w.error), STELE_INVALID_CONFIG);
    assert_non_null(strstr(w.error.text, "regular file"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_token_is_kept_for_most_of_its_lifetime, begin, end),
        cmocka_unit_test_setup_teardown(test_a_token_is_used_through_an_outage, begin, end),
        cmocka_unit_test_setup_teardown(test_each_login_reads_the_file, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
