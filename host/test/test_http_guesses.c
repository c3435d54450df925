#include "base/test/support.h"
#include "host/http/http_guesses.h"

#include <stdio.h>
#include <stdlib.h>

static struct stele_http_guesses guesses;

static struct stele_http_attempt attempt_of(const char *address, uint8_t password)
{
    struct stele_http_attempt attempt = {.digest = {password}};
    (void)snprintf(attempt.address, sizeof(attempt.address), "%s", address);
    return attempt;
}

/* Runs a whole request at time `now_ms`. False: it is refused. */
static bool request(const char *address, uint8_t password, int status, int64_t now_ms)
{
    struct stele_http_attempt attempt = attempt_of(address, password);
    if (!stele_http_guesses_begin(&guesses, &attempt, now_ms))
        return false;
    stele_http_guesses_end(&guesses, &attempt, status, now_ms);
    return true;
}

static void test_a_guesser_has_one_request_at_a_time(void **state)
{
    enum { RIGHT = 1, WRONG, OTHER, CHANGED, UNTRIED };
    struct stele_http_attempt pending = attempt_of("proxy", WRONG);
    (void)state;
    assert_true(request("proxy", RIGHT, 200, 0) && request("proxy", CHANGED, 403, 0));
    assert_true(request("proxy", UNTRIED, 400, 0) && request("proxy", CHANGED, 401, 0));
    for (int i = 1; i < STELE_HTTP_FAILURES_MAX; i++)
        assert_true(request("proxy", WRONG, 401, 0));
    assert_true(stele_http_guesses_begin(&guesses, &pending, 0));

    assert_false(request("proxy", WRONG, 401, 0));
    assert_false(request("proxy", CHANGED, 401, 0));
    assert_false(request("proxy", UNTRIED, 401, 0));
    assert_true(request("proxy", RIGHT, 200, 0));
    assert_true(request("elsewhere", OTHER, 401, 0));
    assert_false(request("proxy", OTHER, 200, STELE_HTTP_SUSPECT_MS - 1));
    assert_true(request("proxy", WRONG, 503, STELE_HTTP_SUSPECT_MS));

    stele_http_guesses_end(&guesses, &pending, 401, 0);
    assert_true(request("proxy", OTHER, 200, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_guesser_has_one_request_at_a_time)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
