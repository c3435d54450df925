/* Limits the time that the machines of one thread spend on matching patterns, and shares it among subscriptions.
 *
 * Work is counted in steps of the automaton, about 4 ns each. There are three lanes, so that cheap patterns do not wait
 * for costly ones: for the first turn's worth of a subscription's work, for the rest of it, and for costly names.
 *
 * Invariants
 *  1. In any period, a lane does at most STELE_PACER_WORK_PER_MS for each millisecond, plus STELE_PACER_BURST_WORK and
 *     one turn.
 *  2. Subscriptions that wait in a lane take turns in order. One may pass the queue only while half of the burst is
 *     left, so neither a flood of new subscriptions nor one that does not come for its turn holds up the queue. */
#ifndef STELE_COORDINATOR_PACER_H
#define STELE_COORDINATOR_PACER_H

#include "base/list.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    STELE_PACER_LANES = 3,
    STELE_PACER_WORK_PER_MS = 20000,
    STELE_PACER_BURST_WORK = 100 * STELE_PACER_WORK_PER_MS,
    STELE_PACER_TURN_WORK = 512 << 10, /* a turn matches no further name after so much */
    STELE_PACER_NAME_WORK = 128 << 10, /* a name that takes more is costly */
};

struct stele_pacer {
    struct stele_pacer_lane {
        int64_t busy_until; /* monotonic milliseconds times STELE_PACER_WORK_PER_MS */
        struct stele_list queue;
    } lanes[STELE_PACER_LANES];
};

/** Of one subscription. Zero it and initialize `link`; remove `link` before it is freed. */
struct stele_pacer_ticket {
    struct stele_list link;
    int64_t work;   /* since it last had no name left */
    bool is_costly; /* its latest name was */
};

void stele_pacer_init(struct stele_pacer *pacer);
/** Whether the ticket's turn begins now. Otherwise it is queued. */
bool stele_pacer_begin(struct stele_pacer *pacer, struct stele_pacer_ticket *ticket, int64_t now_ms);
/** Counts the work on one name. Returns whether the turn may go on: the ticket is still in the same lane. */
bool stele_pacer_charge(struct stele_pacer *pacer, struct stele_pacer_ticket *ticket, int64_t now_ms, size_t work);
/** When a ticket should try again, in milliseconds from now; at least 1. */
int64_t stele_pacer_delay_ms(const struct stele_pacer *pacer, const struct stele_pacer_ticket *ticket, int64_t now_ms);
/** The subscription has no name left. */
void stele_pacer_finish(struct stele_pacer_ticket *ticket);

#endif
