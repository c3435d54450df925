#include "base/budget.h"

#include "base/env.h"
#include "base/utf8.h"

#include <stdio.h>
#include <string.h>

enum { LOG_INTERVAL_MS = 10000 };

_Static_assert(STELE_MEM_TAG_COUNT <= 32, "a kind's tags are a 32-bit mask");

static const struct {
    const char *name;
    int percent;
    unsigned tags;
} kinds[] = {
#define STELE_BUDGET(name, text, percent, tags) {text, percent, tags},
#include "base/budget.def"
#undef STELE_BUDGET
};

const char *stele_budget_name(enum stele_budget_kind kind)
{
    return kinds[kind].name;
}

void stele_budget_set(struct stele_mem *mem, enum stele_budget_kind kind, int64_t bytes, int64_t whole_bytes)
{
    mem->budgets[kind].limit_bytes = bytes > 0 ? bytes : whole_bytes / 100 * kinds[kind].percent;
}

int64_t stele_budget_limit(const struct stele_mem *mem, enum stele_budget_kind kind)
{
    return atomic_load_explicit(&mem->budgets[kind].limit_bytes, memory_order_relaxed);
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
    char printable[STELE_BUDGET_CLIENT_BYTES] = "", most[STELE_BUDGET_CLIENT_BYTES], text[200];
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
    (void)snprintf(text, sizeof(text), "%s, mostly because of %s", verbs[action], most);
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
