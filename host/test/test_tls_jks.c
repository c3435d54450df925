/* The store is keytool's, with the password "changeit". It has the trusted certificate CN=ca, and a key with the
 * certificate CN=key. */
#include "base/test/support.h"
#include "host/tls/tls_store.h"

#include <stdio.h>
#include <string.h>

static const char path[] = "host/test/corpus/tls_jks/keytool";
static struct stele_error error;

/* The number of certificates, or -1. */
static int read_store(const char *password, enum stele_tls_content content)
{
    const struct stele_tls_file file = {.path = path, .password = password};
    const struct stele_tls_source source = {.setting = "s", .file = &file, .key_password = "", .content = content};
    struct stele_tls_store store;
    const int count = stele_tls_store_read(&source, &store, &error) == STELE_OK ? sk_X509_num(store.certificates) : -1;
    stele_tls_store_deinit(&store);
    return count;
}

static void test_a_truststore_is_read_and_a_keystore_is_not(void **state)
{
    (void)state;
    assert_int_equal(read_store("changeit", STELE_TLS_TRUSTED), 2);
    assert_int_equal(read_store("", STELE_TLS_TRUSTED), 2);
    assert_int_equal(read_store("changed", STELE_TLS_TRUSTED), -1);
    assert_non_null(strstr(error.text, "ssl.truststore.password is wrong"));
    assert_int_equal(read_store("changeit", STELE_TLS_CHAIN_AND_KEY), -1);
    assert_non_null(strstr(error.text, "keytool -importkeystore"));
}

static void test_a_truncated_store_is_refused(void **state)
{
    const struct stele_tls_file file = {.path = path, .password = ""};
    const struct stele_tls_source source = {.setting = "s", .file = &file, .content = STELE_TLS_TRUSTED};
    uint8_t bytes[2048];
    (void)state;
    FILE *input = fopen(path, "re");
    assert_non_null(input);
    const size_t whole = fread(bytes, 1, sizeof(bytes), input);
    assert_int_equal(fclose(input), 0);
    for (size_t count = whole % 7; count <= whole; count += 7) {
        struct stele_tls_store store = {.certificates = sk_X509_new_null()};
        assert_int_equal(stele_tls__read_jks(&source, bytes, count, &store, &error) == STELE_OK, count == whole);
        stele_tls_store_deinit(&store);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_truststore_is_read_and_a_keystore_is_not),
                                       cmocka_unit_test(test_a_truncated_store_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
