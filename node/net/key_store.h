/* The copy of one key set in the first log directory, for a node that restarts while its provider is down. All on the
 * control shard.
 *
 * The file has a CRC-32C of the rest, the Unix time of the read in milliseconds, the URL with a NUL, and the set's
 * JSON.
 *
 * Invariants
 *  1. A copy is used only if it is whole, of the same URL, and younger than sasl.oauthbearer.jwks.cache.max.age.ms.
 *  2. A copy is written only while the node serves, and so owns the directory.
 *  3. A copy that cannot be replaced by a different set is deleted, since it may have a key that was revoked. */
#ifndef STELE_NODE_NET_KEY_STORE_H
#define STELE_NODE_NET_KEY_STORE_H

#include "base/buf.h"
#include "node/core/context.h"

enum { STELE_KEY_SET_BYTES_MAX = 1 << 20 };

struct stele_key_store {
    /* Private. */
    struct stele_shard *shard;
    const struct stele_key_source *source;
    const char *listener;
    char name[32];
    struct stele_timer timer;
    struct stele_job job;
    struct stele_buf *waiting, *writing; /* whole files, or NULL */
    enum stele_err err;                  /* of the last write */
    bool has_failed;
    uint32_t checksum; /* of the JSON that was last given to save */
    int64_t due_ms;    /* monotonic: from then on the same JSON is written again, for its time */
};

/** `source` and `listener` are borrowed. */
void stele_key_store_init(struct stele_key_store *store, struct stele_shard *control,
                          const struct stele_key_source *source, const char *listener);
void stele_key_store_deinit(struct stele_key_store *store);

/** Stores a set that has just been read, in the background. A failure is logged. */
void stele_key_store_save(struct stele_key_store *store, const struct stele_buf *json);

/** In a job. The caller owns `*out_json`. Errors: NOT_FOUND (there is no copy), and others, for which `error` says why
 * the copy cannot be used. */
STELE_MUST_CHECK enum stele_err stele_key_store_load(const struct stele_key_store *store, struct stele_env *env,
                                                     struct stele_buf **out_json, int64_t *out_age_ms,
                                                     struct stele_error *error);

#endif
