/* Who holds the memory of groups and of committed offsets, over all coordinators of a node. It decides who gets the
 * last part of a budget (base/budget.h), so that a greedy client is refused while others are still served.
 *
 * Anybody may fill a budget to STELE_LEDGER_COMMON_PERCENT. Above that only a small group grows, and it gets 5 % more
 * if it exists already, 10 % more if its client holds little, and 15 % more if its principal and host hold little.
 * Small and little mean at most a sixteenth of the budget.
 *
 * Thread safety: every function may be called from any thread that has the account to itself. */
#ifndef STELE_COORDINATOR_LEDGER_H
#define STELE_COORDINATOR_LEDGER_H

#include "base/mem.h"

enum { STELE_LEDGER_COMMON_PERCENT = 70, STELE_LEDGER_BUCKETS = 509 };

/** A client, as indexes into the tables of a ledger. Clients may share one. All zeros: unknown, as after a load. */
struct stele_payer {
    uint16_t client, host;
};

/** What one group is charged. */
struct stele_account {
    int64_t bytes;
    struct stele_payer payer; /* the client that made it grow last */
};

/** The accounts of one budget. All zeros is an empty one. */
struct stele_ledger {
    _Atomic int64_t total_bytes;
    _Atomic int64_t open_bytes; /* of transactional ids only: the part that their open transactions take */
    _Atomic int64_t client_bytes[STELE_LEDGER_BUCKETS + 1], host_bytes[STELE_LEDGER_BUCKETS + 1];
};

/** Each argument may be NULL. */
struct stele_payer stele_payer_of(const char *principal, const char *host, const char *client_id);

/** Replaces an account. Set it to all zeros before it is freed. */
void stele_ledger_set(struct stele_ledger *ledger, struct stele_account *account, struct stele_account next);

/** The sum of the accounts whose payer is known. */
int64_t stele_ledger_attributed_bytes(const struct stele_ledger *ledger);

/** Whether the client, or its principal and host, hold more than little. */
bool stele_ledger_is_over_share(const struct stele_ledger *ledger, int64_t limit_bytes, struct stele_payer payer);

/** The part of a budget of `limit_bytes` that must stay free if `account` is to become `next`. */
int64_t stele_ledger_headroom(const struct stele_ledger *ledger, int64_t limit_bytes,
                              const struct stele_account *account, struct stele_account next, bool group_exists);

#endif
