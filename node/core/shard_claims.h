/* Limits of the node that its data shards draw on. A group, a partition or a connection lives on one shard, so an even
 * share of such a limit would shrink with every shard that is added. Each shard instead publishes what it uses, in
 * `claims` of its struct. Shards that decide at the same moment may exceed a limit by what they add then. */
#ifndef STELE_NODE_CORE_SHARD_CLAIMS_H
#define STELE_NODE_CORE_SHARD_CLAIMS_H

#include "node/core/listeners.h"

struct stele_shard;

enum {
    STELE_CLAIM_LAG_OFFSETS,
    STELE_CLAIM_BUCKET_READS,
    STELE_CLAIM_STUCK_BYTES, /* this and the next: node/net/request_budget.c */
    STELE_CLAIM_PENDING_BYTES,
    STELE_CLAIM_LOGINS, /* plus the listener's index */
    STELE_CLAIM_KINDS = STELE_CLAIM_LOGINS + STELE_LISTENERS_MAX
};

/** The sum over the other data shards. */
int64_t stele_claims_of_others(const struct stele_shard *shard, int kind);
/** How much of `limit` this shard may use. Half of the limit is reserved for the shards in even parts, and the
 * other half goes to those that need it. The result is at least 1. */
int64_t stele_claim_allowance(const struct stele_shard *shard, int kind, int64_t limit);
/** For claims that shrink when their allowance does: the same, but at least an even share of `limit`. */
int64_t stele_claim_fair_allowance(const struct stele_shard *shard, int kind, int64_t limit);

#endif
