/* Is a partition under-replicated? Pure. */
#ifndef STELE_VERDICT_REPLICAS_H
#define STELE_VERDICT_REPLICAS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct stele_replicas_facts {
    const int32_t *replicas, *isr, *adding;
    size_t replica_count, isr_count, adding_count, removing_count;
    bool has_leader;
    bool is_leader_silent; /* it did not describe the partition, so the ISR may be stale */
};

struct stele_replicas_verdict {
    const char *state; /* "offline", "unknown", "under_replicated", "reassigning" or "online": the first that applies */
    bool lacks_replica;       /* in any state */
    bool is_under_replicated; /* it lacks one, and is not offline */
};

/** Whether `replicas[index]` should be in the ISR and is not. One that a reassignment adds need not be. */
bool stele_replicas_lack(const struct stele_replicas_facts *facts, size_t index);
struct stele_replicas_verdict stele_replicas_judge(const struct stele_replicas_facts *facts);

#endif
