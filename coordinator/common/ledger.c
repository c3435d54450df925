#include "coordinator/common/ledger.h"

#include "base/guard.h"

#include <string.h>

enum { SHARES = 16, FAMILY_PERCENT = 2, EXISTING_PERCENT = 5, CLIENT_PERCENT = 10, HOST_PERCENT = 15 };

_Static_assert(EXISTING_PERCENT + CLIENT_PERCENT + HOST_PERCENT == STELE_BUDGET_RESERVE_PERCENT,
               "the best claim gets the whole budget");

/** FNV-1a, with the terminator. */
static uint32_t hash_text(uint32_t hash, const char *text)
{
    const uint32_t prime = 16777619;
    for (; text != NULL && *text != 0; text++)
        hash = (hash ^ (uint8_t)*text) * prime;
    return hash * prime;
}

struct stele_payer stele_payer_of(const char *principal, const char *host, const char *client_id)
{
    uint32_t hash = hash_text(hash_text(UINT32_C(2166136261), principal), host);
    return (struct stele_payer){.client = (uint16_t)(1 + hash_text(hash, client_id) % STELE_LEDGER_BUCKETS),
                                .host = (uint16_t)(1 + hash % STELE_LEDGER_BUCKETS)};
}

/* A UUID may begin with letters, so the hexadecimal letters and separators before the first digit are left out too. */
uint16_t stele_family_of(const char *name)
{
    char stem[128];
    size_t count = strcspn(name, "0123456789");
    const bool has_digit = name[count] != 0;
    while (has_digit && count > 0 && strchr("abcdefABCDEF-_.:", name[count - 1]) != NULL)
        count--;
    count = stele_min_size(count, sizeof(stem) - 1);
    memcpy(stem, name, count);
    stem[count] = 0;
    return (uint16_t)(1 + hash_text(UINT32_C(2166136261), stem) % STELE_LEDGER_BUCKETS);
}

static void add(struct stele_ledger *ledger, struct stele_payer payer, int64_t bytes)
{
    atomic_fetch_add_explicit(&ledger->client_bytes[payer.client], bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&ledger->host_bytes[payer.host], bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&ledger->family_bytes[payer.family], bytes, memory_order_relaxed);
}

void stele_ledger_set(struct stele_ledger *ledger, struct stele_account *account, struct stele_account next)
{
    atomic_fetch_add_explicit(&ledger->total_bytes, next.bytes - account->bytes, memory_order_relaxed);
    add(ledger, account->payer, -account->bytes);
    add(ledger, next.payer, next.bytes);
    *account = next;
}

int64_t stele_ledger_attributed_bytes(const struct stele_ledger *ledger)
{
    return ledger->total_bytes - ledger->client_bytes[0];
}

bool stele_ledger_is_over_share(const struct stele_ledger *ledger, int64_t scale_bytes, struct stele_payer payer)
{
    const int64_t share = scale_bytes / SHARES;
    return ledger->client_bytes[payer.client] > share || ledger->host_bytes[payer.host] > share;
}

bool stele_ledger_is_large_family(const struct stele_ledger *ledger, int64_t scale_bytes, uint16_t family)
{
    return ledger->family_bytes[family] > scale_bytes / SHARES;
}

int64_t stele_ledger_headroom(const struct stele_ledger *ledger, int64_t scale_bytes,
                              const struct stele_account *account, struct stele_account next, bool group_exists)
{
    const int64_t share = scale_bytes / SHARES;
    int64_t client_bytes = ledger->client_bytes[next.payer.client] + next.bytes;
    int64_t host_bytes = ledger->host_bytes[next.payer.host] + next.bytes;
    client_bytes -= account->payer.client == next.payer.client ? account->bytes : 0;
    host_bytes -= account->payer.host == next.payer.host ? account->bytes : 0;
    const bool is_small_family = !stele_ledger_is_large_family(ledger, scale_bytes, next.payer.family);
    int percent = 0;
    if (next.bytes <= share) {
        percent = (client_bytes <= share ? CLIENT_PERCENT : 0) + (host_bytes <= share ? HOST_PERCENT : 0);
        if (group_exists)
            percent += EXISTING_PERCENT;
        else if (is_small_family && STELE_GUARD(706))
            percent += FAMILY_PERCENT;
    }
    return scale_bytes / 100 * (STELE_BUDGET_RESERVE_PERCENT - percent);
}
