/* Who is at the other end of a connection. A connection without an identity is User:ANONYMOUS. */
#ifndef STELE_NODE_NET_IDENTITY_H
#define STELE_NODE_NET_IDENTITY_H

#include "base/mem.h"

#define STELE_PRINCIPAL_PREFIX "User:"
#define STELE_PRINCIPAL_ANONYMOUS STELE_PRINCIPAL_PREFIX "ANONYMOUS"

/** One block, which its session owns and which moves with the connection between shards. Free it with stele_mem_free.
 */
struct stele_identity {
    /* Of a user from the metadata: the credential that it authenticated with (node/net/users.h). Otherwise zero. */
    int mechanism;
    uint8_t key_prefix[16];
    int64_t checked_offset;

    /* The second principal of a certificate that release 0.4 named differently, in this block; otherwise NULL. ACLs,
     * quotas and super.users match either. */
    const char *legacy_principal;
    const char *name; /* the end of `principal` */
    char principal[]; /* "User:NAME"; constant */
};

/** NULL: no memory. */
STELE_MUST_CHECK struct stele_identity *stele_identity_new(struct stele_mem *mem, const char *name);
/** The same with a second name, unless that is NULL. */
STELE_MUST_CHECK struct stele_identity *stele_identity_with_legacy(struct stele_mem *mem, const char *name,
                                                                   const char *legacy_name);

/** NULL: there is none. `identity` may be NULL. */
static inline const char *stele_legacy_principal(const struct stele_identity *identity)
{
    return identity != NULL ? identity->legacy_principal : NULL;
}

#endif
