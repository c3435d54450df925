/* How a static program resolves the names of loopback on a machine whose /etc/hosts and DNS lack them. */
#include "base/test/support.h"

#include <netdb.h>
#include <string.h>

int resolve(const char *host, const char *port, const struct addrinfo *hints,
            struct addrinfo **out) __asm__("__wrap_getaddrinfo");
int machine(const char *host, const char *port, const struct addrinfo *hints,
            struct addrinfo **out) __asm__("__real_getaddrinfo");

static const char *last_host;

int machine(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    (void)port;
    (void)hints;
    *out = NULL;
    last_host = host;
    return host != NULL && (strchr(host, '1') != NULL || strcmp(host, "known.localhost") == 0) ? 0 : EAI_AGAIN;
}

static void test_localhost_needs_no_hosts_file(void **state)
{
    static const char *const own[] = {"localhost", "LocalHost.", "s3.localhost", "localhost.localdomain"};
    static const char *const others[] = {"notlocalhost", "localhost.example", "", NULL};
    struct addrinfo *found = NULL;
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(own); i++) {
        assert_int_equal(resolve(own[i], "7835", NULL, &found), 0);
        assert_string_equal(last_host, "127.0.0.1");
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(others); i++)
        assert_int_equal(resolve(others[i], "7835", NULL, &found), EAI_AGAIN);
    assert_int_equal(resolve("localhost", NULL, &(struct addrinfo){.ai_family = AF_INET6}, &found), 0);
    assert_string_equal(last_host, "::1");
    assert_int_not_equal(resolve("localhost", NULL, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &found), 0);
    assert_int_equal(resolve("known.localhost", NULL, NULL, &found), 0);
    assert_string_equal(last_host, "known.localhost");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_localhost_needs_no_hosts_file)};
    return cmocka_run_group_tests_name("static_program", tests, NULL, NULL);
}
