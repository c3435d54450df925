/* Any bytes as a JKS truststore: certificates, or an error with a text. */
#include "host/tls/tls_store.h"

#include <openssl/err.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    const struct stele_tls_file file = {.path = "store", .password = count % 2 == 0 ? "" : "changeit"};
    const struct stele_tls_source source = {.setting = "ssl.ca.location", .file = &file, .content = STELE_TLS_TRUSTED};
    struct stele_tls_store store = {.certificates = sk_X509_new_null()};
    struct stele_error error = {.text = ""};
    if (stele_tls__read_jks(&source, bytes, count, &store, &error) != STELE_OK && error.text[0] == 0)
        __builtin_trap();
    stele_tls_store_deinit(&store);
    ERR_clear_error();
    return 0;
}
