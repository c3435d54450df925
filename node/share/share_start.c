/* Chooses where a group starts in a partition for which its coordinator has no offset.
 *
 * The choice is final, and share.auto.offset.reset is often set just before the first worker starts. So it waits until
 * this node has all the metadata that the controller had. The end of the log is noted before that wait, for both
 * isolation levels, since that config may be behind too. With read_committed the end is the last stable offset, so
 * that no open transaction is skipped. A node that has reported the loss of the quorum has nobody to wait for, and goes
 * by the configs that it has. */
#include "base/check.h"
#include "base/guard.h"
#include "node/share/share_partition.h"

enum {
    POLL_MS = 5,       /* for the metadata */
    PATIENCE_MS = 500, /* after which a fetch no longer waits for the start, because it has other partitions */
    TIMEOUT_MS = 10000
};

static void list(struct share_partition *partition, int64_t timestamp, enum stele_isolation isolation,
                 void (*done)(struct stele_op *op))
{
    STELE_ASSERT(partition->state == SHARE_STARTING && !partition->is_listing);
    partition->list = (struct stele_list_op){.op = {.home = partition->shard,
                                                    .origin = partition,
                                                    .topic_id = partition->key.topic_id,
                                                    .number = partition->key.number,
                                                    .leader_epoch = partition->leader_epoch,
                                                    .run = stele_partition_list,
                                                    .done = done},
                                             .timestamp = timestamp,
                                             .isolation = isolation};
    partition->is_listing = true;
    partition->list_resets = partition->resets;
    stele_op_submit(&partition->list.op);
}

/* NULL: the start has ended. */
static struct share_partition *end_listing(struct stele_op *op)
{
    struct share_partition *partition = STELE_CONTAINER_OF(op, struct share_partition, list.op);
    STELE_ASSERT(partition->is_listing);
    partition->is_listing = false;
    stele_share_turn_soon(partition);
    if (partition->list_resets != partition->resets || !stele_share_check_leader(partition))
        return NULL;
    if (op->err != STELE_OK)
        stele_share_reset(partition, op->err, "cannot find the offset at which the share group starts");
    return op->err == STELE_OK ? partition : NULL;
}

static int64_t noted_end(const struct share_partition *partition, enum stele_isolation isolation)
{
    return isolation == STELE_READ_COMMITTED && STELE_GUARD(1320) ? partition->stable_offset : partition->latest_offset;
}

static void start_listed(struct stele_op *op)
{
    struct share_partition *partition = end_listing(op);
    if (partition != NULL) /* below 0, no record is that new */
        stele_share_load(partition, partition->list.found.offset >= 0
                                        ? partition->list.found.offset
                                        : noted_end(partition, partition->list.isolation));
}

static void choose(struct share_partition *partition)
{
    const struct stele_share_config *config = &partition->config;
    const int64_t now_ms = stele_node_clock(partition->shard->node, partition->shard->env).timestamp_ms;
    if (config->reset == STELE_SHARE_LATEST)
        stele_share_load(partition, noted_end(partition, config->isolation));
    else if (config->reset == STELE_SHARE_EARLIEST)
        list(partition, STELE_TIME_EARLIEST, config->isolation, start_listed);
    else
        list(partition, stele_max_i64(now_ms - config->reset_age_ms, 0), config->isolation, start_listed);
}

static void fail_without_metadata(struct share_partition *partition)
{
    stele_share_reset(partition, STELE_NOT_LEADER_OR_FOLLOWER,
                      "the leader could not get the share group's latest configs from the controller; retry, or see "
                      "stele quorum status");
}

static void described(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct share_partition *partition = *(struct share_partition **)stele_routed_call_data(call);
    const struct stele_describe_cluster_response *cluster =
        answer != NULL ? &answer->response->body.describe_cluster : NULL;
    STELE_ASSERT(partition->state == SHARE_STARTING);
    if (cluster != NULL && cluster->err == STELE_OK)
        partition->awaited_config_offset = cluster->metadata_offset;
    else
        fail_without_metadata(partition);
    stele_share_turn_soon(partition);
}

static void ask_controller(struct share_partition *partition)
{
    STELE_ASSERT(partition->state == SHARE_STARTING && partition->store_calls.count == 0);
    struct stele_routed_call *call = stele_routed_call_new(partition->shard, STELE_MEM_COORDINATOR, sizeof(void *));
    if (call == NULL) {
        stele_share_reset(partition, STELE_NO_MEMORY, "");
        return;
    }
    *(struct share_partition **)stele_routed_call_data(call) = partition;
    const bool has_no_quorum = stele_quorum_loss_is_reported(&partition->shard->node->quorum_loss) && STELE_GUARD(1532);
    call->request.header.api = STELE_API_DESCRIBE_CLUSTER;
    call->request.body.describe_cluster.is_local = has_no_quorum || !STELE_GUARD(1221);
    call->target = (struct stele_target){.kind = STELE_TARGET_NODE, .node_id = partition->shard->node->node_id};
    call->lane = STELE_LANE_SHARE;
    call->timeout_ms = TIMEOUT_MS;
    call->done = described;
    stele_routed_call_send(call, &partition->store_calls);
}

static void latest_listed(struct stele_op *op)
{
    struct share_partition *partition = end_listing(op);
    if (partition == NULL)
        return;
    partition->latest_offset = partition->list.found.offset;
    ask_controller(partition);
}

static void stable_listed(struct stele_op *op)
{
    struct share_partition *partition = end_listing(op);
    if (partition == NULL)
        return;
    partition->stable_offset = partition->list.found.offset;
    list(partition, STELE_TIME_LATEST, STELE_READ_UNCOMMITTED, latest_listed);
}

void stele_share_start(struct share_partition *partition)
{
    STELE_ASSERT(partition->state == SHARE_LOADING);
    partition->state = SHARE_STARTING;
    partition->start_began_ms = stele_env_mono_ms(partition->shard->env);
    partition->awaited_config_offset = -1;
    stele_share_turn_soon(partition);
    if (partition->latest_offset < 0)
        list(partition, STELE_TIME_LATEST, STELE_READ_COMMITTED, stable_listed);
    else
        ask_controller(partition);
}

bool stele_share_start_is_slow(const struct share_partition *partition)
{
    return partition->state == SHARE_STARTING &&
           stele_env_mono_ms(partition->shard->env) >= partition->start_began_ms + PATIENCE_MS;
}

int64_t stele_share_start_advance(struct share_partition *partition)
{
    const int64_t now_ms = stele_env_mono_ms(partition->shard->env);
    if (partition->state != SHARE_STARTING)
        return INT64_MAX;
    if (partition->awaited_config_offset >= 0 && partition->config_offset >= partition->awaited_config_offset) {
        partition->awaited_config_offset = -1;
        choose(partition);
    } else if (partition->awaited_config_offset >= 0) {
        if (now_ms >= partition->start_began_ms + TIMEOUT_MS)
            fail_without_metadata(partition);
        return now_ms + POLL_MS;
    }
    return now_ms < partition->start_began_ms + PATIENCE_MS ? partition->start_began_ms + PATIENCE_MS : INT64_MAX;
}
