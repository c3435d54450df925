#include "replication/forced_election.h"

#include "base/check.h"

static const struct stele_replica_log *answer_of(const struct stele_replica_log *answers, int32_t count,
                                                 int32_t node_id)
{
    for (int32_t i = 0; i < count; i++) {
        if (answers[i].node_id == node_id) {
            return &answers[i];
        }
    }
    return NULL;
}

void stele_forced_loss(const struct stele_partition_state *state, const struct stele_replica_log *answers,
                       int32_t count, int32_t leader_id, struct stele_lost_range *out_range)
{
    const struct stele_replica_log *leader = answer_of(answers, count, leader_id);
    STELE_ASSERT(leader != NULL); /* the owner picked it from them */
    struct stele_lost_range range = {.from_offset = leader->end_offset - leader->missing_tail,
                                     .to_offset = leader->end_offset};
    for (int32_t i = 0; i < count; i++) {
        const struct stele_replica_log *answer = &answers[i];
        const int64_t common_end = stele_replica_log_common_end(leader, answer);
        if (answer != leader &&
            stele_max_i64(common_end, answer->start_offset) < answer->end_offset - answer->missing_tail) {
            range.from_offset = stele_min_i64(range.from_offset, common_end);
            range.to_offset = stele_max_i64(range.to_offset, answer->end_offset);
        }
        const int64_t committed = stele_max_i64(answer->high_watermark, answer->lost_end_offset);
        range.to_offset = stele_max_i64(range.to_offset, committed);
        range.committed_to_offset = stele_max_i64(range.committed_to_offset, committed);
    }
    for (int32_t i = 0; i < state->replicas.count; i++) {
        const int32_t node_id = state->replicas.ids[i];
        if (answer_of(answers, count, node_id) == NULL) {
            const bool is_added = stele_node_set_add(&range.not_asked, node_id);
            STELE_ASSERT(is_added);
        }
    }
    *out_range = range;
}
