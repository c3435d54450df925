/* The compaction part of DescribeLog. */
#include "node/partition/clean_queue.h"
#include "node/partition/partition_struct.h"
#include "storage/log/log_compaction.h"

#include <stdio.h>
#include <string.h>

enum { EXPLANATION_BYTES = STELE_ERROR_TEXT_BYTES + 64 };

/* Sets the state, the reason and the time of the next pass. */
static void explain(const struct stele_partition *partition, const struct stele_clean_choice *choice,
                    struct stele_described_compaction *out, char text[EXPLANATION_BYTES])
{
    const struct stele_cleaning *cleaning = &partition->cleaning;
    struct stele_shard *shard = partition->shard;
    const struct stele_clean_obstacle obstacle = stele_partition__clean_obstacle(partition);
    const int64_t now_ms = stele_env_mono_ms(shard->env), wall_ms = stele_env_wall_ms(shard->env);
    const int64_t check_ms = shard->clean_queue.checked_ms + shard->node->limits.cleaner.backoff_ms;
    const char *detail = "";
    const char *sentence = stele_clean_reason_text(choice->reason);
    out->state = "idle";
    out->reason = stele_clean_reason_name(choice->reason);
    out->next_clean_ms = -1;
    if (stele_partition__is_cleaning(partition)) {
        out->state = "running";
        out->reason = stele_clean_reason_name(cleaning->choice.reason);
        sentence = stele_clean_reason_text(cleaning->choice.reason);
    } else if (obstacle.name != NULL) {
        out->reason = obstacle.name;
        sentence = obstacle.text;
    } else if (choice->should_clean && cleaning->retry_ms > now_ms) {
        out->reason = "failed";
        sentence = "the last pass failed: ";
        detail = cleaning->failure != NULL ? cleaning->failure : "see the node's log";
        out->next_clean_ms = wall_ms + cleaning->retry_ms - now_ms;
    } else if (stele_clean_queue_holds(partition)) {
        out->state = "queued";
        detail = "; the log waits for one of the log.cleaner.threads";
    } else if (choice->should_clean || choice->reason == STELE_CLEAN_UNFLUSHED) {
        out->next_clean_ms = wall_ms + stele_max_i64(check_ms - now_ms, 0);
    } else if (choice->next_ms != INT64_MAX) {
        out->next_clean_ms = choice->next_ms;
    }
    (void)snprintf(text, EXPLANATION_BYTES, "%s%s", sentence, detail);
}

static bool list_holders(const struct stele_partition *partition, struct stele_arena *arena,
                         struct stele_described_compaction *out)
{
    const struct stele_leader *leader = &partition->replica.leader;
    if (partition->replica.role != STELE_REPLICA_LEADER || out->held_tombstone_offset < 0)
        return true;
    const struct stele_node_set holders = stele_leader_tombstone_holders(leader, out->held_tombstone_offset);
    int32_t *ids = stele_arena_array(arena, STELE_REPLICAS_MAX, sizeof(*ids));
    if (ids == NULL)
        return false;
    memcpy(ids, holders.ids, sizeof(holders.ids));
    out->holding_replicas = ids;
    out->holding_replica_count = (size_t)holders.count;
    return true;
}

enum stele_err stele_partition__describe_cleaning(const struct stele_partition *partition, struct stele_arena *arena,
                                                  struct stele_described_log *out)
{
    const struct stele_cleaning *cleaning = &partition->cleaning;
    const struct stele_compaction *state = stele_log_compaction(partition->log);
    if (!stele_log_config(partition->log)->cleanup_compact && state->gaps_below == 0)
        return STELE_OK;
    const struct stele_clean_input input = stele_partition__clean_input(partition);
    const struct stele_clean_choice choice = stele_cleaner_choose(partition->log, &input);
    struct stele_described_compaction *described = stele_arena_alloc(arena, sizeof(*described));
    char text[EXPLANATION_BYTES];
    if (described == NULL)
        return STELE_NO_MEMORY;
    *described = (struct stele_described_compaction){.cleaned_offset = state->cleaned_offset,
                                                     .first_uncleanable_offset = choice.first_uncleanable_offset,
                                                     .clean_bytes = choice.clean_bytes,
                                                     .dirty_bytes = choice.dirty_bytes,
                                                     .gaps_below = state->gaps_below,
                                                     .tombstone_horizon = state->tombstone_horizon,
                                                     .all_cleaned_offset = stele_replica__all_cleaned_offset(partition),
                                                     .held_tombstone_offset = choice.held_offset,
                                                     .last_clean_ms = cleaning->last_ms,
                                                     .last_duration_ms = cleaning->last_duration_ms,
                                                     .last_bytes_before = cleaning->last.bytes_before,
                                                     .last_bytes_after = cleaning->last.bytes_after,
                                                     .last_records_removed = cleaning->last.records_removed,
                                                     .last_tombstones_removed = cleaning->last.tombstones_removed,
                                                     .failures = cleaning->failures};
    explain(partition, &choice, described, text);
    described->explanation = stele_arena_string(arena, text, strlen(text));
    if (described->explanation == NULL || !list_holders(partition, arena, described))
        return STELE_NO_MEMORY;
    out->compactions = described;
    out->compaction_count = 1;
    return STELE_OK;
}
