#include "host/tls_client.h"

#include <string.h>

enum stele_err stele_tls_for_client(struct stele_mem *mem, const struct stele_settings *settings,
                                    struct stele_tls **out_tls, struct stele_error *error)
{
    const struct stele_tls_options options = {
        .certificate = stele_settings_text(settings, "ssl.certificate.location"),
        .key = stele_settings_text(settings, "ssl.key.location"),
        .key_password = stele_settings_text(settings, "ssl.key.password"),
        .ca = stele_settings_text(settings, "ssl.ca.location"),
        .protocols = stele_settings_text(settings, "ssl.enabled.protocols"),
        .cipher_suites = stele_settings_text(settings, "ssl.cipher.suites"),
        .connects = true,
        .skips_host_check =
            strcmp(stele_settings_text(settings, "ssl.endpoint.identification.algorithm"), "https") != 0};
    *out_tls = NULL;
    if (strstr(stele_settings_text(settings, "security.protocol"), "ssl") != NULL)
        return stele_tls_new(mem, &options, out_tls, error);
    /* Whoever names a certificate but forgets the protocol believes that the connection is encrypted. */
    if (!stele_settings_is_set(settings, "security.protocol") && (options.ca[0] != 0 || options.certificate[0] != 0))
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s is set, but TLS is off: set security.protocol=SSL",
                               options.ca[0] != 0 ? "ssl.ca.location" : "ssl.certificate.location");
    return STELE_OK;
}
