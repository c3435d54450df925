#include "node/core/shard_claims.h"

#include "node/core/context.h"

static int64_t sum_of_others(const struct stele_shard *shard, int kind, int64_t least)
{
    int64_t sum = 0;
    for (int i = STELE_SHARD_DATA; i < shard->node->shard_count; i++)
        sum += i != shard->index ? stele_max_i64(shard->node->shards[i].claims[kind], least) : 0;
    return sum;
}

static int64_t even_share(const struct stele_shard *shard, int64_t limit)
{
    return limit / (shard->node->shard_count - STELE_SHARD_DATA);
}

int64_t stele_claims_of_others(const struct stele_shard *shard, int kind)
{
    return sum_of_others(shard, kind, 0);
}

int64_t stele_claim_allowance(const struct stele_shard *shard, int kind, int64_t limit)
{
    const int64_t reserved = even_share(shard, limit) / 2;
    return stele_max_i64(limit - sum_of_others(shard, kind, reserved), stele_max_i64(reserved, 1));
}

int64_t stele_claim_fair_allowance(const struct stele_shard *shard, int kind, int64_t limit)
{
    return stele_max_i64(stele_claim_allowance(shard, kind, limit), even_share(shard, limit));
}
