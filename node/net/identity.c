#include "node/net/identity.h"

#include <string.h>

struct stele_identity *stele_identity_new(struct stele_mem *mem, const char *name)
{
    const size_t prefix_bytes = strlen(STELE_PRINCIPAL_PREFIX), name_bytes = strlen(name) + 1;
    struct stele_identity *identity =
        stele_mem_alloc(mem, STELE_MEM_CONNECTION, sizeof(*identity) + prefix_bytes + name_bytes);
    if (identity == NULL)
        return NULL;
    memcpy(identity->principal, STELE_PRINCIPAL_PREFIX, prefix_bytes);
    identity->name = memcpy(identity->principal + prefix_bytes, name, name_bytes);
    return identity;
}
