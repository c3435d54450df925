/* What an unclean election loses. */
#ifndef STELE_REPLICATION_FORCED_ELECTION_H
#define STELE_REPLICATION_FORCED_ELECTION_H

#include "replication/log_choice.h"

/** What the replica that was picked lacks. Offsets from `from_offset` up are lost, or hold other records from now on;
 * at least up to `to_offset`, for a replica that is not there may have had more. Equal: nothing is known to be lost. */
struct stele_lost_range {
    int64_t from_offset, to_offset;
    int64_t committed_to_offset;     /* the highest high watermark that anybody remembers: below it, records were
                                        acknowledged */
    struct stele_node_set not_asked; /* replicas that did not answer */
};

/** What is lost when `leader_id`, one of the answers, leads. */
void stele_forced_loss(const struct stele_partition_state *state, const struct stele_replica_log *answers,
                       int32_t count, int32_t leader_id, struct stele_lost_range *out_range);

#endif
