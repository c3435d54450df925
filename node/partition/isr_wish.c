#include "node/partition/isr_wish.h"

#include "node/core/context.h"
#include "node/partition/partition_struct.h"

static void wish_home(struct stele_task *task)
{
    struct stele_isr_wish *wish = STELE_CONTAINER_OF(task, struct stele_isr_wish, task);
    struct stele_shard *shard = wish->shard;
    struct stele_partition *partition = stele_partition_find(shard, &wish->key);
    struct stele_isr_answer answer = wish->answer;
    const enum stele_replica_report report = wish->report;
    stele_list_remove(&wish->link);
    stele_mem_free(shard->env->mem, wish);
    if (partition == NULL || report == STELE_REPORT_LOSS)
        return;
    if (report == STELE_REPORT_TIER) {
        partition->tier.is_reporting = false;
        partition->tier.refusal = answer.err;
        stele_partition__wake_uploader(partition);
    } else if (report != STELE_REPORT_NONE) {
        partition->replica.is_reporting = false;
    } else {
        stele_replica__wish_answered(partition, &answer);
    }
}

void stele_isr_wish_answer(struct stele_isr_wish *wish, const struct stele_isr_answer *answer)
{
    struct stele_shard *shard = wish->shard;
    wish->answer = *answer;
    wish->answer.change_id = wish->change.change_id;
    wish->task.run = wish_home;
    stele_shard_send(&shard->node->shards[STELE_SHARD_CONTROL], shard, &wish->task);
}

static void wish_arrived(struct stele_task *task)
{
    struct stele_isr_wish *wish = STELE_CONTAINER_OF(task, struct stele_isr_wish, task);
    const struct stele_cluster_hooks *hooks = &wish->shard->node->hooks;
    struct stele_isr_answer answer = {.err = STELE_NOT_CONTROLLER};
    if (hooks->isr_wish != NULL)
        hooks->isr_wish(hooks->arg, wish);
    else
        stele_isr_wish_answer(wish, &answer);
}

/* `content` has the report or the change. */
static enum stele_err send(struct stele_partition *partition, const struct stele_isr_wish *content,
                           const struct stele_tier_record *tier)
{
    struct stele_shard *shard = partition->shard;
    struct stele_isr_wish *wish =
        stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*wish) + (tier != NULL ? sizeof(*tier) : 0));
    if (wish == NULL)
        return STELE_NO_MEMORY;
    *wish = *content;
    if (tier != NULL)
        wish->tier[0] = *tier;
    wish->shard = shard;
    wish->key = partition->key;
    stele_list_init(&wish->held);
    stele_list_push(&shard->wishes, &wish->link);
    wish->task.run = wish_arrived;
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &wish->task);
    return STELE_OK;
}

enum stele_err stele_isr_wish_send(struct stele_partition *partition, const struct stele_isr_change *change)
{
    return send(partition, &(struct stele_isr_wish){.change = *change}, NULL);
}

static void send_report(struct stele_partition *partition, enum stele_replica_report report, int32_t source_epoch)
{
    /* A 0.3 controller ignores `report` and refuses this partition epoch. */
    const struct stele_isr_change change = {.leader_epoch = partition->replica.leader_epoch, .partition_epoch = -1};
    const struct stele_isr_wish wish = {.change = change, .report = report, .source_epoch = source_epoch};
    if (!partition->replica.is_reporting)
        partition->replica.is_reporting = send(partition, &wish, NULL) == STELE_OK;
}

void stele_replica_report_send(struct stele_partition *partition, enum stele_replica_report report)
{
    send_report(partition, report, 0);
}

void stele_replica_report_epoch(struct stele_partition *partition, int32_t source_epoch)
{
    send_report(partition, STELE_REPORT_SOURCE_EPOCH, source_epoch);
}

enum stele_err stele_replica_report_tier(struct stele_partition *partition, const struct stele_tier_record *tier)
{
    const struct stele_isr_change change = {.leader_epoch = partition->replica.leader_epoch, .partition_epoch = -1};
    const enum stele_err err =
        send(partition, &(struct stele_isr_wish){.change = change, .report = STELE_REPORT_TIER}, tier);
    partition->tier.is_reporting = err == STELE_OK;
    return err;
}

void stele_replica_report_loss(struct stele_partition *partition, int32_t leader_epoch, int64_t first_offset,
                               int64_t end_offset)
{
    const struct stele_isr_wish wish = {.change = {.leader_epoch = leader_epoch, .partition_epoch = -1},
                                        .report = STELE_REPORT_LOSS,
                                        .lost_first_offset = first_offset,
                                        .lost_end_offset = end_offset};
    (void)send(partition, &wish, NULL); /* the node's own log has the loss too */
}

void stele_isr_wishes_free(struct stele_shard *shard)
{
    while (!stele_list_is_empty(&shard->wishes)) {
        struct stele_isr_wish *wish = STELE_CONTAINER_OF(shard->wishes.next, struct stele_isr_wish, link);
        stele_list_remove(&wish->link);
        stele_mem_free(shard->env->mem, wish);
    }
}
