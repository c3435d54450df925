#include "host/tls/tls_client.h"

#include <string.h>

static struct stele_tls_file file_of(const struct stele_settings *settings, const char *location, const char *password,
                                     const char *type)
{
    return (struct stele_tls_file){.path = stele_settings_text(settings, location),
                                   .password = stele_settings_text(settings, password),
                                   .is_store = strcmp(stele_settings_text(settings, type), "PEM") != 0};
}

enum stele_err stele_tls_for_client(struct stele_mem *mem, const struct stele_settings *settings,
                                    struct stele_tls **out_tls, struct stele_error *error)
{
    const struct stele_tls_options options = {
        .certificate = file_of(settings, "ssl.certificate.location", "ssl.keystore.password", "ssl.keystore.type"),
        .key = stele_settings_text(settings, "ssl.key.location"),
        .key_password = stele_settings_text(settings, "ssl.key.password"),
        .ca = file_of(settings, "ssl.ca.location", "ssl.truststore.password", "ssl.truststore.type"),
        .protocols = stele_settings_text(settings, "ssl.enabled.protocols"),
        .cipher_suites = stele_settings_text(settings, "ssl.cipher.suites"),
        .connects = true,
        .skips_host_check =
            strcmp(stele_settings_text(settings, "ssl.endpoint.identification.algorithm"), "https") != 0};
    *out_tls = NULL;
    if (strstr(stele_settings_text(settings, "security.protocol"), "ssl") != NULL)
        return stele_tls_new(mem, &options, out_tls, error);
    /* Whoever names a certificate but forgets the protocol believes that the connection is encrypted. */
    if (!stele_settings_is_set(settings, "security.protocol") &&
        (options.ca.path[0] != 0 || options.certificate.path[0] != 0))
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s is set, but TLS is off: set security.protocol=SSL",
                               options.ca.path[0] != 0 ? "ssl.ca.location" : "ssl.certificate.location");
    return STELE_OK;
}
