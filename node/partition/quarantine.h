/* The one rule for a damaged replica: a log with a hole never follows.
 *
 * A replica is quarantined if its log has a hole and the metadata does not name it as the leader, or if it is
 * incomplete: it may lack committed records at its end. It then takes no role, changes no record, keeps its checkpoints
 * as they were, and has the controller remove it from the ISR and the ELR. It leaves the quarantine in one of three
 * ways:
 *  - It has no hole, perhaps because a read error has passed, and is outside both. It refills as any follower that is
 * behind.
 *  - The metadata names it as the leader. It serves around the hole, and goes on asking the controller to hand over.
 *  - It is outside both, also in the leader's view, and the leader is intact and has all that was committed here. It
 *    sets its segments aside (storage/recovery/set_aside.h) and refetches them (refetch.h). */
#ifndef STELE_NODE_PARTITION_QUARANTINE_H
#define STELE_NODE_PARTITION_QUARANTINE_H

#include "base/timing_wheel.h"
#include "node/call/routed_call.h"
#include "proto/link.h"
#include "storage/recovery/set_aside.h"

struct stele_partition;

struct stele_quarantine {
    bool is_damaged;        /* for metrics and the doctor: from the damage until the replica is back in the ISR */
    bool is_incomplete;     /* until the metadata shows it outside the ISR and the ELR, with its fetches fenced */
    bool distrusts_history; /* files were lost or rolled back, so what precedes the hole may be of another history */
    bool has_warned;        /* that the leader cannot help */
    int32_t covered_epoch;  /* the leader epoch whose leader was found to cover it; -1: none */
    bool does_leader_lack;  /* that leader has lost records that were committed here */
    /* The log was opened without committed records below this offset. 0: it was not, or it has since led or been in the
     * ISR. */
    int64_t lost_end_offset;
    struct stele_timer timer;
    struct stele_routed_calls calls; /* at most one, to the leader */
    struct stele_task report_task;
    bool is_reporting;
};

void stele_quarantine_init(struct stele_partition *partition);
bool stele_quarantine_has_other_leader(const struct stele_partition *partition);
/** Applies the rule after the log or the metadata has changed. */
void stele_quarantine_look(struct stele_partition *partition);
enum stele_quarantine_exit {
    STELE_QUARANTINE_STAYS,
    STELE_QUARANTINE_SERVES,
    STELE_QUARANTINE_REOPENS,   /* it has no log */
    STELE_QUARANTINE_SETS_ASIDE /* by `out_plan`, and then reopens */
};
/** Of a quarantined partition that nothing uses: what the caller must do with it now. */
enum stele_quarantine_exit stele_quarantine_leave(struct stele_partition *partition, struct stele_set_aside *out_plan);
/** Asks nobody anything until the next look. */
void stele_quarantine_stop(struct stele_partition *partition);

#endif
