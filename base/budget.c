#include "base/budget.h"

#include "base/env.h"
#include "base/guard.h"
#include "base/utf8.h"

#include <stdio.h>
#include <string.h>

enum {
    LOG_INTERVAL_MS = 10000,
    POOL_PERCENT = 74,
    REQUESTS_PERCENT = 20, /* of the limit, which an ELASTIC kind leaves free */
#define STELE_BUDGET(name, text, role, percent, tags, effect)                                                          \
    -(STELE_BUDGET_##role >= STELE_BUDGET_STORED ? (percent) : 0) /* NOLINT(bugprone-macro-parentheses) */
    COMMON_PERCENT = POOL_PERCENT
#include "base/budget.def"
#undef STELE_BUDGET
};

_Static_assert(COMMON_PERCENT >= 25, "the shares leave most kinds room to grow");

_Static_assert(STELE_MEM_TAG_COUNT <= 32, "a kind's tags are a 32-bit mask");

static const struct {
    const char *name, *effect;
    enum stele_budget_role role;
    int percent;
    unsigned tags;
} kinds[] = {
#define STELE_BUDGET(name, text, role, percent, tags, effect) {text, effect, STELE_BUDGET_##role, percent, tags},
#include "base/budget.def"
#undef STELE_BUDGET
};

const char *stele_budget_name(enum stele_budget_kind kind)
{
    return kinds[kind].name;
}

const char *stele_budget_effect(enum stele_budget_kind kind)
{
    return kinds[kind].effect;
}

enum stele_budget_role stele_budget_role_of(enum stele_budget_kind kind)
{
    return kinds[kind].role;
}

void stele_budget_set(struct stele_mem *mem, enum stele_budget_kind kind, int64_t bytes, int64_t whole_bytes)
{
    mem->budgets[kind].fixed_bytes = bytes;
    if (atomic_exchange(&mem->budgets[kind].whole_bytes, whole_bytes) != whole_bytes)
        mem->budgets[kind].admitted_bytes = 0;
}

static int64_t load(const _Atomic int64_t *value)
{
    return atomic_load_explicit(value, memory_order_relaxed);
}

static int64_t part_of(const struct stele_mem *mem, enum stele_budget_kind kind, int percent)
{
    return load(&mem->budgets[kind].whole_bytes) / 100 * percent;
}

static int64_t share_of(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    return part_of(mem, kind, kinds[kind].percent);
}

int64_t stele_budget_scale(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    const int64_t fixed = load(&mem->budgets[kind].fixed_bytes);
    return fixed > 0 ? fixed : 2 * share_of(mem, kind);
}

int64_t stele_budget_reserve(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    return kinds[kind].role == STELE_BUDGET_LEDGER ? stele_budget_scale(mem, kind) / 100 * STELE_BUDGET_RESERVE_PERCENT
                                                   : 0;
}

void stele_budget_pin(struct stele_mem *mem, enum stele_budget_kind kind, int64_t bytes)
{
    atomic_fetch_add_explicit(&mem->budgets[kind].pinned_bytes, bytes, memory_order_relaxed);
}

int64_t stele_budget_claim(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    const int64_t pinned = load(&mem->budgets[kind].pinned_bytes);
    if (kinds[kind].role == STELE_BUDGET_CACHE && STELE_GUARD(700))
        return pinned;
    return stele_max_i64(STELE_GUARD(701) ? pinned : 0, stele_budget_used(mem, kind));
}

/* A reserve counts before it is used, so that no other kind takes it. */
static int64_t borrowed_by(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    if (kinds[kind].role < STELE_BUDGET_STORED)
        return 0;
    const bool has_reserve = load(&mem->budgets[kind].fixed_bytes) == 0 && STELE_GUARD(702);
    const int64_t bytes = stele_budget_claim(mem, kind) + (has_reserve ? stele_budget_reserve(mem, kind) : 0);
    return stele_max_i64(bytes - share_of(mem, kind), 0);
}

static int64_t pool_limit(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    int64_t left = part_of(mem, kind, COMMON_PERCENT);
    for (enum stele_budget_kind other = 0; other < STELE_BUDGET_COUNT; other++)
        left -= other != kind && STELE_GUARD(703) ? borrowed_by(mem, other) : 0;
    left = stele_max_i64(left, 0);
    const int64_t loan = STELE_GUARD(704) ? left / 8 * 7 : left;
    /* A ledger's reserve and overdrafts lie at the end of its budget, which therefore does not fall below its claim. */
    const int64_t kept = kinds[kind].role == STELE_BUDGET_LEDGER ? stele_min_i64(borrowed_by(mem, kind), left) : 0;
    return share_of(mem, kind) + stele_max_i64(loan, kept);
}

static int64_t elastic_limit(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    const int64_t share = share_of(mem, kind);
    const int64_t left = part_of(mem, kind, 100 - REQUESTS_PERCENT) - stele_mem_stored(mem);
    return STELE_GUARD(705) ? stele_min_i64(share, stele_max_i64(left, share / 3)) : share;
}

int64_t stele_budget_limit(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    const int64_t fixed = load(&mem->budgets[kind].fixed_bytes);
    if (fixed > 0 || load(&mem->budgets[kind].whole_bytes) == 0)
        return fixed;
    if (kinds[kind].role == STELE_BUDGET_FIXED)
        return share_of(mem, kind);
    return kinds[kind].role == STELE_BUDGET_ELASTIC ? elastic_limit(mem, kind) : pool_limit(mem, kind);
}

int64_t stele_budget_fill_percent(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    const int64_t open_bytes = stele_budget_limit(mem, kind) - stele_budget_reserve(mem, kind);
    return open_bytes > 0 ? stele_budget_claim(mem, kind) * 100 / open_bytes : 0;
}

int64_t stele_budget_used(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    int64_t bytes = 0;
    for (unsigned tags = kinds[kind].tags; tags != 0; tags &= tags - 1)
        bytes += atomic_load_explicit(&mem->tag_bytes[__builtin_ctz(tags)], memory_order_relaxed);
    return bytes;
}

bool stele_budget_has_room(const struct stele_mem *mem, enum stele_budget_kind kind, int64_t more_bytes)
{
    const int64_t limit = stele_budget_limit(mem, kind);
    return limit == 0 || more_bytes <= limit - stele_budget_used(mem, kind);
}

bool stele_budget_admits(struct stele_mem *mem, enum stele_budget_kind kind, int64_t more_bytes, int64_t headroom_bytes)
{
    struct stele_budget *budget = &mem->budgets[kind];
    const int64_t limit = stele_budget_limit(mem, kind), reserve = stele_budget_reserve(mem, kind);
    const int64_t claim = stele_budget_claim(mem, kind), next = claim + more_bytes;
    if (limit == 0 || next + reserve <= limit) {
        atomic_store_explicit(&budget->admitted_bytes, next, memory_order_relaxed);
        return true;
    }
    const bool keeps_reserve = load(&budget->fixed_bytes) == 0 && STELE_GUARD(709);
    const int64_t kept = keeps_reserve ? stele_min_i64(load(&budget->admitted_bytes), claim) + reserve : 0;
    return next + headroom_bytes <= stele_max_i64(limit, kept);
}

/* The core has no mutexes. The lock is held for a few string operations. */
static void lock(struct stele_budget *budget)
{
    while (atomic_exchange_explicit(&budget->is_locked, true, memory_order_acquire)) {
    }
}

static void unlock(struct stele_budget *budget)
{
    atomic_store_explicit(&budget->is_locked, false, memory_order_release);
}

static int64_t recent_count(const struct stele_budget_client *client, int64_t now_ms)
{
    return now_ms - client->last_ms < STELE_BUDGET_RECENT_MS ? client->count : 0;
}

/* Keeps the slots sorted by count. A new client replaces the last one, so a frequent client keeps its slot. */
static void remember(struct stele_budget *budget, const char text[STELE_BUDGET_CLIENT_BYTES], int64_t count,
                     int64_t now_ms)
{
    struct stele_budget_client *clients = budget->clients;
    struct stele_budget_client entry = {.count = count, .last_ms = now_ms};
    int kept = 0;
    memcpy(entry.text, text, sizeof(entry.text));
    for (int i = 0; i < STELE_BUDGET_CLIENTS; i++) {
        if (strcmp(clients[i].text, text) == 0)
            entry.count += recent_count(&clients[i], now_ms);
        else if (recent_count(&clients[i], now_ms) > 0)
            clients[kept++] = clients[i];
    }
    memset(clients + kept, 0, (size_t)(STELE_BUDGET_CLIENTS - kept) * sizeof(*clients));
    int at = kept < STELE_BUDGET_CLIENTS ? kept : STELE_BUDGET_CLIENTS - 1;
    for (; at > 0 && clients[at - 1].count < entry.count; at--)
        clients[at] = clients[at - 1];
    clients[at] = entry;
}

void stele_budget_note(struct stele_env *env, enum stele_budget_kind kind, enum stele_budget_action action,
                       int64_t count, const char *client)
{
    static const char *const verbs[] = {"evicting entries", "refusing new entries", "pausing connections"};
    struct stele_budget *budget = &env->mem->budgets[kind];
    const int64_t now_ms = stele_env_mono_ms(env);
    char printable[STELE_BUDGET_CLIENT_BYTES] = "", most[STELE_BUDGET_CLIENT_BYTES], text[280];
    int64_t unlogged = 0;
    atomic_fetch_add_explicit(&budget->actions[action], count, memory_order_relaxed);
    stele_utf8_printable(client != NULL ? client : "unknown", printable, sizeof(printable));
    lock(budget);
    remember(budget, printable, count, now_ms);
    budget->unlogged += count;
    const bool is_due = now_ms >= budget->log_due_ms;
    if (is_due) {
        budget->log_due_ms = now_ms + LOG_INTERVAL_MS;
        unlogged = budget->unlogged;
        budget->unlogged = 0;
        memcpy(most, budget->clients[0].text, sizeof(most));
    }
    unlock(budget);
    if (!is_due)
        return;
    char reserve[96] = "";
    if (kinds[kind].role == STELE_BUDGET_LEDGER)
        (void)snprintf(reserve, sizeof(reserve), "the last %lld bytes are kept for clients that hold little; ",
                       (long long)stele_budget_reserve(env->mem, kind));
    (void)snprintf(text, sizeof(text), "%s%s, mostly because of %s", reserve, verbs[action], most);
    stele_trace(env, STELE_TRACE_MEMORY_PRESSURE, kinds[kind].name, text, stele_budget_used(env->mem, kind),
                stele_budget_limit(env->mem, kind), unlogged);
}

int stele_budget_clients(struct stele_env *env, enum stele_budget_kind kind,
                         struct stele_budget_client out[STELE_BUDGET_CLIENTS])
{
    struct stele_budget *budget = &env->mem->budgets[kind];
    const int64_t now_ms = stele_env_mono_ms(env);
    int count = 0;
    lock(budget);
    for (int i = 0; i < STELE_BUDGET_CLIENTS; i++) {
        if (recent_count(&budget->clients[i], now_ms) > 0)
            out[count++] = budget->clients[i];
    }
    unlock(budget);
    return count;
}

const char *stele_budget_error(const struct stele_mem *mem, enum stele_budget_kind kind,
                               char out[STELE_BUDGET_ERROR_BYTES])
{
    (void)snprintf(out, STELE_BUDGET_ERROR_BYTES,
                   "the node's memory budget for %s is used up (%lld of %lld bytes); remove some, or raise "
                   "memory.budget.%s or memory.limit",
                   kinds[kind].name, (long long)stele_budget_used(mem, kind), (long long)stele_budget_limit(mem, kind),
                   kinds[kind].name);
    return out;
}
