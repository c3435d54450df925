/* Token buckets for client quotas, shared by all shards without a lock.
 *
 * A bucket is the time at which its bytes so far are paid for. One that has been idle for the burst time equals a new
 * one, so its slot can be reused and nothing expires. The table has a fixed size: with more than some 10,000 busy
 * buckets, two may share a slot and so get less than their rates. */
#ifndef STELE_NODE_CORE_QUOTA_BUCKETS_H
#define STELE_NODE_CORE_QUOTA_BUCKETS_H

#include "base/mem.h"

enum { STELE_QUOTA_BURST_MS = 1000 };

/** The quota that applies to one request. All zero: none. */
struct stele_quota_ticket {
    uint64_t key; /* of the bucket; never 0 */
    int64_t bytes_per_s;
};

struct stele_quota_buckets;

/** 256 KiB; free it with stele_mem_free. NULL: no memory. */
STELE_MUST_CHECK struct stele_quota_buckets *stele_quota_buckets_new(struct stele_mem *mem, uint64_t seed);
/** The ticket for a bucket. A NULL name is not part of the bucket's identity. The rate is, so a changed quota starts
 * without debt. */
struct stele_quota_ticket stele_quota_ticket(const struct stele_quota_buckets *buckets, bool is_produce,
                                             const char *user, const char *client_id, int64_t bytes_per_s);
/** Milliseconds until the bucket is out of debt; 0 if it is. `now_us` is monotonic. */
int64_t stele_quota_debt_ms(const struct stele_quota_buckets *buckets, struct stele_quota_ticket ticket,
                            int64_t now_us);
/** Charges `bytes`, which must be below 2^32. Debt is capped at one day. */
void stele_quota_charge(struct stele_quota_buckets *buckets, struct stele_quota_ticket ticket, int64_t bytes,
                        int64_t now_us);

#endif
