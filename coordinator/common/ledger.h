/* Who holds the memory of groups and of committed offsets, over all coordinators of a node. It decides who gets the
 * last part of a budget (base/budget.h), so that a greedy client is refused while others are still served.
 *
 * Anybody may fill a budget up to its reserve. Above that only a small group grows. It gets a sixth of the reserve if
 * it exists already, or else a fifteenth if its family holds little; a third more if its client holds little; and half
 * more if its principal and host hold little. Small and little mean at most a sixteenth of the budget's scale.
 *
 * A family is the groups, or the transactional ids, whose names differ only in a number or a UUID and what follows it.
 * It tells the applications of one host apart, whose client ids may be all the same or all different.
 *
 * Thread safety: every function may be called from any thread that has the account to itself. */
#ifndef STELE_COORDINATOR_LEDGER_H
#define STELE_COORDINATOR_LEDGER_H

#include "base/mem.h"

enum { STELE_LEDGER_BUCKETS = 509 };

/** A client, as indexes into the tables of a ledger. Clients may share one. All zeros: unknown, as after a load. */
struct stele_payer {
    uint16_t client, host;
    uint16_t family; /* of the name that is charged, so a load knows it */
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
    _Atomic int64_t family_bytes[STELE_LEDGER_BUCKETS + 1];
};

/** Each argument may be NULL. The family is left 0. */
struct stele_payer stele_payer_of(const char *principal, const char *host, const char *client_id);

/** Of a group id or a transactional id; never 0. */
uint16_t stele_family_of(const char *name);

/** Replaces an account. Set it to all zeros before it is freed. */
void stele_ledger_set(struct stele_ledger *ledger, struct stele_account *account, struct stele_account next);

/** The sum of the accounts whose payer is known. */
int64_t stele_ledger_attributed_bytes(const struct stele_ledger *ledger);

/** Whether the client, or its principal and host, hold more than little. */
bool stele_ledger_is_over_share(const struct stele_ledger *ledger, int64_t scale_bytes, struct stele_payer payer);

/** Whether the family holds more than little. */
bool stele_ledger_is_large_family(const struct stele_ledger *ledger, int64_t scale_bytes, uint16_t family);

/** The part of a budget whose scale is `scale_bytes` that must stay free if `account` is to become `next`. */
int64_t stele_ledger_headroom(const struct stele_ledger *ledger, int64_t scale_bytes,
                              const struct stele_account *account, struct stele_account next, bool group_exists);

#endif
