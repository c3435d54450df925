/* The key sets of the identity providers. The control shard reads each one from its URL or file, and hands the keys to
 * the data shards. Listeners with the same URL and CA file share a set.
 *
 * Invariants
 *  1. Keys are replaced only by a key set that was read whole. After a failure the previous ones stay in use, and the
 *     next read is scheduled.
 *  2. Logins start at most one read a second. Addresses that have sent a token whose key the provider did not have
 *     share one read in 10 s for such keys, and another for keys that were not tried yet. So they can neither flood
 *     the provider nor keep the logins of others from a new key, even at the same address.
 *  3. The stored copy (node/net/key_store.h) is used only if the first read fails, and proves no key to be missing. */
#ifndef STELE_NODE_NET_KEY_SETS_H
#define STELE_NODE_NET_KEY_SETS_H

#include "node/core/context.h"

/** Creates the sets of `node->login` and schedules their first reads. Call it on the control shard, or before it runs.
 * Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_key_sets_start(struct stele_node_context *node);
/** When the node is freed, after its sessions and after the HTTP client has let go of its calls. */
void stele_key_sets_free(struct stele_node_context *node);

struct stele_key_sets_health {
    int64_t age_ms;       /* since the last good read of the oldest set, or since the start */
    int failing, keyless; /* sets whose last read failed; sets that were read and have no key */
};
/** On the control shard. */
struct stele_key_sets_health stele_key_sets_health(const struct stele_node_context *node);
/** Whether every set has a key. */
bool stele_key_sets_have_keys(const struct stele_node_context *node);

/* On a data shard. Reads are numbered from 1. */

/** How a login waits for a read. Polling needs no message that would have to outlive a closed connection. */
enum { STELE_KEY_POLL_MS = 20, STELE_KEY_WAIT_MS = 5000 };

/** The latest keys, valid until the next call on this shard. NULL: none have been read. */
const struct stele_token_keys *stele_key_set_keys(struct stele_key_set *set, const struct stele_shard *shard);
/** The number of the last read that has ended, and of the last good one. Call stele_key_set_keys afterwards. */
int64_t stele_key_set_ended(const struct stele_key_set *set);
int64_t stele_key_set_succeeded(const struct stele_key_set *set);
bool stele_key_set_has_keys(const struct stele_key_set *set);

struct stele_key_reads {
    int64_t awaited;  /* the read to wait for; 0: there will be none for this client */
    int64_t decisive; /* a good read from this one on proves that the provider does not have the key */
};
/** Requests a read for a token with an unknown key, of which `key` is a hash, from the client at `host`; NULL: one that
 * is authenticated. */
struct stele_key_reads stele_key_set_request(struct stele_key_set *set, struct stele_shard *shard, const char *host,
                                             uint32_t key);
/** The read that `host` requested did not bring its key. */
void stele_key_set_suspect(struct stele_key_set *set, struct stele_shard *shard, const char *host, uint32_t key);

#endif
