/* The effective min.insync.replicas of a partition. The leader and the controller both derive it here, from the setting
 * and the partition state, because the ELR is only safe if they agree. */
#ifndef STELE_REPLICATION_MIN_ISR_H
#define STELE_REPLICATION_MIN_ISR_H

#include "replication/types.h"

/** In place of a configured value: neither the topic nor the cluster sets one, so it follows the replica count. */
enum { STELE_MIN_ISR_DEFAULT = -1 };

static inline int32_t stele_default_min_isr(int32_t replication_factor)
{
    return replication_factor >= 3 ? 2 : 1;
}

/** Returns a number from 1 to the replica count. `configured` is a positive number or STELE_MIN_ISR_DEFAULT.
 *
 * The default ignores replicas that a reassignment is still adding. It therefore changes only in the record that
 * completes a reassignment, when the ISR has the new minimum and the ELR is empty, and growth never blocks writes. */
static inline int32_t stele_partition_min_isr(int32_t configured, const struct stele_partition_state *state)
{
    if (configured == STELE_MIN_ISR_DEFAULT)
        return stele_default_min_isr(state->replicas.count - state->adding.count);
    const int32_t bounded = configured < state->replicas.count ? configured : state->replicas.count;
    return bounded > 1 ? bounded : 1;
}

#endif
