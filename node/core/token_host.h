/* What a host provides for OAuth logins (`stele_node_options.tokens`): it reads key sets (RFC 7517) and verifies signed
 * JSON Web Tokens (RFC 7519). Any thread may call the functions, and none of them blocks. */
#ifndef STELE_NODE_CORE_TOKEN_HOST_H
#define STELE_NODE_CORE_TOKEN_HOST_H

#include "base/arena.h"
#include "base/err.h"

enum { STELE_TOKEN_GROUPS_MAX = 256, STELE_TOKEN_KEY_ID_BYTES = 256 };

/** The verification keys of one key set. Constant, so threads may share it. */
struct stele_token_keys;

/** What one listener requires of a token's claims: its sasl.oauthbearer.* settings. */
struct stele_token_rules {
    const char *issuer;
    const char *audiences;                 /* comma separated */
    const char *name_claim, *groups_claim; /* the latter may be "" */
    const char *group_delimiters;
    int64_t skew_ms;
    const char *type;   /* "": any */
    const char *prefix; /* of the user's name and of each group's; may be "" */
};

struct stele_token_verdict {
    /* OK, SASL_AUTHENTICATION_FAILED, NO_MEMORY, or NOT_FOUND: it may be valid, but the set lacks its key. */
    enum stele_err err;
    const char *reason;                    /* a constant sentence that anyone may be told; "" with OK */
    char detail[STELE_ERROR_TEXT_BYTES];   /* the same with the values that decided; never the token; not escaped */
    char key_id[STELE_TOKEN_KEY_ID_BYTES]; /* "" if the token has none */
    /* With SASL_AUTHENTICATION_FAILED: only the signature is wrong, as when a provider reuses a key id. */
    bool may_have_new_key;

    /* With OK. The texts are in the arena, and have the rules' prefix. */
    const char *name;
    const char **groups; /* such as "Group:ops" */
    size_t group_count;
    int64_t expires_at_ms; /* Unix time, without the skew */
};

struct stele_token_host {
    /** Skips the keys that cannot verify a signature, so `*out_count` may be 0. Errors: MALFORMED, NO_MEMORY; `error`
     * says why, and quotes nothing. */
    enum stele_err (*read_keys)(struct stele_mem *mem, const void *json, size_t bytes,
                                struct stele_token_keys **out_keys, size_t *out_count, struct stele_error *error);
    void (*free_keys)(struct stele_token_keys *keys);
    /** `token` may be any bytes. NULL `keys` have no key. `now_ms` is Unix time. It takes about 0.1 ms. */
    void (*verify)(const struct stele_token_keys *keys, const struct stele_token_rules *rules, const void *token,
                   size_t bytes, int64_t now_ms, struct stele_arena *arena, struct stele_token_verdict *out_verdict);
};

#endif
