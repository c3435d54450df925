/* sasl.jaas.config: an accepted text gives a user and a password. */
#include "base/check.h"
#include "host/client/jaas.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_credentials credentials;
    char *text = strndup((const char *)bytes, count);
    if (text != NULL && stele_jaas_read(text, &credentials) == NULL) {
        STELE_ASSERT(credentials.user[0] != 0 && strlen(credentials.user) <= STELE_USER_BYTES_MAX);
        STELE_ASSERT(credentials.password[0] != 0 && strlen(credentials.password) <= STELE_PASSWORD_BYTES_MAX);
    }
    free(text);
    return 0;
}
