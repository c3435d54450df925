#include "node/core/quota_buckets.h"

#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

enum { SLOTS = 16384, PROBES = 32 };

static const int64_t ms_ns = 1000000, second_ns = 1000000000, debt_ns_max = INT64_C(86400) * 1000000000;

/* A slot that is taken over while another shard charges it misplaces that one charge. */
struct stele_quota_buckets {
    uint64_t seed; /* Clients choose their ids, and must not be able to aim at another bucket. */
    struct slot {
        _Atomic uint64_t key;
        _Atomic int64_t paid_ns;
    } slots[SLOTS];
};

struct stele_quota_buckets *stele_quota_buckets_new(struct stele_mem *mem, uint64_t seed)
{
    struct stele_quota_buckets *buckets = stele_mem_alloc(mem, STELE_MEM_NODE, sizeof(*buckets));
    if (buckets != NULL)
        buckets->seed = seed;
    return buckets;
}

static uint64_t hash_name(const char *name, uint64_t seed)
{
    return name != NULL ? XXH64(name, strlen(name) + 1, seed) : XXH64("", 0, seed);
}

struct stele_quota_ticket stele_quota_ticket(const struct stele_quota_buckets *buckets, bool is_produce,
                                             const char *user, const char *client_id, int64_t bytes_per_s)
{
    const uint64_t seed = buckets->seed ^ ((uint64_t)bytes_per_s << 1 | is_produce);
    const uint64_t key = hash_name(client_id, hash_name(user, seed));
    return (struct stele_quota_ticket){.key = key != 0 ? key : 1, .bytes_per_s = bytes_per_s};
}

static int64_t idle_before_ns(int64_t now_us)
{
    return now_us * 1000 - STELE_QUOTA_BURST_MS * ms_ns;
}

/* The key's slot; else the first idle one near it; else its home, which it then shares. */
static size_t find_slot(const struct stele_quota_buckets *buckets, uint64_t key, int64_t now_us)
{
    size_t idle = SLOTS;
    for (size_t i = 0; i < PROBES; i++) {
        const size_t at = (key + i) % SLOTS;
        const struct slot *slot = &buckets->slots[at];
        const uint64_t found = slot->key;
        if (found == key)
            return at;
        if (idle == SLOTS && (found == 0 || slot->paid_ns <= idle_before_ns(now_us)))
            idle = at;
        if (found == 0)
            break;
    }
    return idle < SLOTS ? idle : key % SLOTS;
}

int64_t stele_quota_debt_ms(const struct stele_quota_buckets *buckets, struct stele_quota_ticket ticket, int64_t now_us)
{
    const int64_t debt_ns = buckets->slots[find_slot(buckets, ticket.key, now_us)].paid_ns - now_us * 1000;
    return debt_ns > 0 ? (debt_ns + ms_ns - 1) / ms_ns : 0;
}

void stele_quota_charge(struct stele_quota_buckets *buckets, struct stele_quota_ticket ticket, int64_t bytes,
                        int64_t now_us)
{
    struct slot *slot = &buckets->slots[find_slot(buckets, ticket.key, now_us)];
    const int64_t cost_ns = stele_min_i64(bytes * second_ns / ticket.bytes_per_s, debt_ns_max);
    const int64_t idle_ns = idle_before_ns(now_us), most_ns = now_us * 1000 + debt_ns_max;
    int64_t paid_ns = slot->paid_ns;
    if (slot->key == 0 || paid_ns <= idle_ns)
        slot->key = ticket.key;
    while (!atomic_compare_exchange_weak(&slot->paid_ns, &paid_ns,
                                         stele_min_i64(stele_max_i64(paid_ns, idle_ns) + cost_ns, most_ns))) {
    }
}
