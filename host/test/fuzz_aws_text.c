/* Any bytes as credentials, a configuration file, a time or a URL: what is accepted is safe in a header. */
#include "base/check.h"
#include "host/remote/aws_text.h"
#include "host/remote/transfer.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void check_keys(const struct stele_aws_keys *keys)
{
    STELE_ASSERT(keys->id[0] != '\0' && keys->secret[0] != '\0');
    STELE_ASSERT(strpbrk(keys->id, "\r\n") == NULL && strpbrk(keys->token, "\r\n") == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    char *text = strndup(count > 0 ? (const char *)bytes : "", count), *encoded = malloc(3 * strlen(text) + 1),
         value[32];
    struct stele_aws_keys keys;
    struct stele_url_server server;
    if (stele_aws_keys_from_json(text, &keys))
        check_keys(&keys);
    if (stele_aws_keys_from_sts(text, &keys))
        check_keys(&keys);
    if (stele_aws_profile_value(text, "default", "region", value, sizeof(value)))
        STELE_ASSERT(value[0] != '\0' && strchr(value, '\n') == NULL && strstr(text, value) != NULL);
    if (stele_aws_s3_endpoint(text, "local", value, sizeof(value)))
        STELE_ASSERT(value[0] != '\0' && strpbrk(value, "\r\n") == NULL && strstr(text, value) != NULL);
    if (stele_aws_has_plain(text, "profile p", "region") || stele_aws_profile_has(text, "profile p", "region") ||
        stele_aws_has_twice(text, "profile p", "region"))
        STELE_ASSERT(stele_aws_has_section(text, "profile p"));
    if (stele_url_server(text, &server))
        STELE_ASSERT(strstr(server.address, server.host) != NULL && strpbrk(server.address, "@/?# ") == NULL);
    (void)stele_aws_encode(text, encoded);
    STELE_ASSERT(strpbrk(encoded, "&=+/ \r\n") == NULL);
    free(encoded);
    free(text);
    return 0;
}
