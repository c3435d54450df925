#include "node/net/identity.h"

#include <stdio.h>
#include <string.h>

struct stele_identity *stele_identity_new(struct stele_mem *mem, const char *name)
{
    return stele_identity_with_legacy(mem, name, NULL);
}

struct stele_identity *stele_identity_with_legacy(struct stele_mem *mem, const char *name, const char *legacy_name)
{
    const size_t bytes = sizeof(STELE_PRINCIPAL_PREFIX) + strlen(name);
    const size_t legacy_bytes = legacy_name != NULL ? sizeof(STELE_PRINCIPAL_PREFIX) + strlen(legacy_name) : 0;
    struct stele_identity *identity =
        stele_mem_alloc(mem, STELE_MEM_CONNECTION, sizeof(*identity) + bytes + legacy_bytes);
    if (identity == NULL)
        return NULL;
    (void)snprintf(identity->principal, bytes, STELE_PRINCIPAL_PREFIX "%s", name);
    identity->name = identity->principal + strlen(STELE_PRINCIPAL_PREFIX);
    if (legacy_name != NULL) {
        (void)snprintf(identity->principal + bytes, legacy_bytes, STELE_PRINCIPAL_PREFIX "%s", legacy_name);
        identity->legacy_principal = identity->principal + bytes;
    }
    return identity;
}
