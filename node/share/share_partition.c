/* How the operations of a share partition end, one by one or all together. */
#include "node/share/share_partition.h"

#include "base/check.h"
#include "node/metadata/share_config.h"

#include <stdio.h>

void stele_share_turn_soon(struct share_partition *partition)
{
    if (partition->is_turn_posted)
        return;
    partition->is_turn_posted = true;
    partition->shard->env->ops->post(partition->shard->env, &partition->turn);
}

void stele_share_refresh_config(struct share_partition *partition)
{
    const struct stele_share_config *config = &partition->config;
    const int64_t offset = stele_shard_view(partition->shard)->offset;
    partition->window.rules.stores_losses = partition->shard->node->feature_level >= STELE_FEATURE_SHARE_LOSSES;
    partition->window.rules.may_be_wide = partition->shard->node->feature_level >= STELE_FEATURE_WIDE_SHARE_WINDOWS;
    if (offset == partition->config_offset)
        return;
    partition->config_offset = offset;
    partition->is_watching = false; /* the isolation level may have changed */
    stele_share_config_of(partition->shard, partition->group_id, &partition->config);
    partition->window.rules = (struct stele_share_rules){
        .locks_max = (int32_t)stele_min_i64(config->locks_max, STELE_SHARE_LOCKS_MAX),
        .delivery_limit = (int32_t)stele_min_i64(config->delivery_limit, STELE_SHARE_DELIVERIES_MAX),
        .may_renew = config->may_renew,
        .has_dead_letters = config->dead_letter_topic[0] != 0,
        .stores_losses = partition->window.rules.stores_losses,
        .may_be_wide = partition->window.rules.may_be_wide};
}

void stele_share_start_job(struct share_partition *partition, struct stele_job *job)
{
    job->lane = &partition->shard->node->share_limits;
    partition->shard->env->ops->job(partition->shard->env, job);
}

static void tried_home(struct stele_task *task)
{
    struct stele_share_op *op = STELE_CONTAINER_OF(task, struct stele_share_op, tried_task);
    op->tried(op);
}

void stele_share_note_tried(struct stele_share_op *op)
{
    if (!op->has_tried && op->tried != NULL) {
        op->tried_task.run = tried_home;
        op->home->env->ops->post(op->home->env, &op->tried_task);
    }
    op->has_tried = true;
}

static void came_home(struct stele_task *task)
{
    struct stele_share_op *op = STELE_CONTAINER_OF(task, struct stele_share_op, task);
    op->done(op);
}

/* Guarantees 1 and 2 of share_op.h. */
static void check_result(const struct stele_share_op *op)
{
    const struct stele_share_op_result *result = &op->result;
    const bool is_confirmed = op->partition != NULL && op->next_write <= op->partition->writes_committed;
    STELE_ASSERT((result->records != NULL) == (result->range_count > 0));
    STELE_ASSERT(is_confirmed || op->ack_count == 0 || result->ack_err != STELE_OK);
    STELE_ASSERT(is_confirmed || result->range_count == 0 || result->ranges[0].first_offset >= op->fresh_offset);
}

void stele_share_finish(struct stele_share_op *op)
{
    struct share_partition *partition = op->partition;
    check_result(op);
    stele_list_remove(&op->link);
    op->is_taking = false;
    if (partition != NULL)
        op->finished_ms = stele_env_mono_ms(partition->shard->env);
    if (partition != NULL && op->leave != STELE_SHARE_STAY &&
        (op->leave == STELE_SHARE_LEAVE || !stele_share_window_holds(&partition->window, op->holder))) {
        stele_list_remove(&op->holder_link);
        op->partition = NULL;
        stele_share_turn_soon(partition);
    }
    stele_share_note_tried(op);
    op->task.run = came_home;
    op->home->env->ops->post(op->home->env, &op->task);
}

void stele_share_end_take(struct stele_share_op *op)
{
    if (op->partition == NULL || op->awaited_write <= op->partition->writes_committed) {
        stele_share_finish(op);
        return;
    }
    op->is_taking = false;
    stele_list_remove(&op->link);
    stele_list_push(&op->partition->waiters, &op->link);
    stele_share_note_tried(op);
}

void stele_share_refuse(struct stele_share_op *op, enum stele_err err, const char *message)
{
    STELE_ASSERT(err != STELE_OK);
    struct stele_share_op_result *result = &op->result;
    (void)snprintf(result->message, sizeof(result->message), "%s", message);
    result->err = op->allowance != NULL ? err : STELE_OK;
    stele_buf_unref(result->records);
    stele_mem_free(op->home->node->mem, result->ranges);
    result->records = NULL;
    result->ranges = NULL;
    result->range_count = 0;
}

static void reset(struct share_partition *partition, const struct stele_leadership *failure, const char *message)
{
    struct stele_list *const lists[] = {&partition->takers, &partition->waiters};
    stele_routed_calls_cancel(&partition->store_calls);
    stele_share_window_clear(&partition->window);
    partition->state = SHARE_UNLOADED;
    partition->resets++;
    partition->is_dirty = partition->is_watching = false;
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++) {
        while (!stele_list_is_empty(lists[i])) {
            struct stele_share_op *op = share_op_at(lists[i]->next);
            stele_share_refuse(op, failure->err, message);
            op->result.leader_id = failure->leader_id;
            op->result.leader_epoch = failure->leader_epoch;
            if (op->ack_write > partition->writes_committed) {
                op->result.ack_err = failure->err;
                op->result.ack_message = op->result.message;
            }
            stele_share_finish(op);
        }
    }
    stele_share_turn_soon(partition);
}

void stele_share_reset(struct share_partition *partition, enum stele_err err, const char *message)
{
    reset(partition, &(struct stele_leadership){.err = err, .leader_id = -1, .leader_epoch = -1}, message);
}

bool stele_share_check_leader(struct share_partition *partition)
{
    const struct stele_leadership now = stele_partition_leadership(partition->shard, &partition->key);
    if (now.err == STELE_OK && (partition->state == SHARE_UNLOADED || now.leader_epoch == partition->leader_epoch)) {
        partition->leader_epoch = now.leader_epoch;
        return true;
    }
    if (now.err == STELE_OK)
        stele_share_reset(partition, STELE_NOT_LEADER_OR_FOLLOWER, "the partition has a new leader epoch");
    else if (partition->state != SHARE_UNLOADED || !stele_list_is_empty(&partition->takers))
        reset(partition, &now, "");
    return false;
}
