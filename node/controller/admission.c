#include "node/controller/admission.h"

#include "node/core/context.h"
#include "storage/files/checkpoint.h"

#include <stdio.h>
#include <string.h>

/* Measured; node/test/test_node_stored_budgets.c compares the estimate with what a node holds. Do not raise it:
 * an upgraded node would refuse topics that it accepted before. */
enum {
    NODE_BYTES = 256 << 10,
    NODE_BYTES_PER_SHARD = 64 << 10, /* a node with few shards is charged only a part of NODE_BYTES */
    SHARD_BYTES = 40 << 10,
    TOPIC_BYTES = 400,
    PARTITION_BYTES = 700,   /* in the image and the views, on every node */
    REPLICA_BYTES = 11500,   /* an open replica with one segment */
    REPLICA_NAME_COPIES = 9, /* in its names and paths */
    RESERVE_DIVISOR = 8      /* the part of the budget's scale that configs, ACLs, users and quotas always have */
};

struct need {
    int64_t topic_bytes; /* on every node, like the next */
    int64_t entry_bytes; /* configs, ACLs, users and quotas */
    struct node_need {
        int32_t node_id;
        int64_t bytes; /* of its replicas */
    } nodes[STELE_NODES_MAX];
    int node_count;
};

static int64_t topic_bytes(size_t name_bytes)
{
    return TOPIC_BYTES + 2 * (int64_t)name_bytes;
}

static int64_t replica_bytes(size_t name_bytes)
{
    return REPLICA_BYTES + REPLICA_NAME_COPIES * (int64_t)name_bytes;
}

static void add_replica(struct need *need, int32_t node_id, int64_t bytes, bool may_add_node)
{
    int at = 0;
    while (at < need->node_count && need->nodes[at].node_id != node_id)
        at++;
    if (at == need->node_count && may_add_node && at < STELE_NODES_MAX)
        need->nodes[need->node_count++] = (struct node_need){.node_id = node_id};
    if (at < need->node_count)
        need->nodes[at].bytes += bytes;
}

static void add_partition(struct need *need, const struct stele_image *image,
                          const struct stele_partition_record *record, const char *new_topic)
{
    const struct stele_image_topic *topic = stele_image_topic_of(image, &record->topic_id);
    const bool is_new = topic == NULL || record->partition >= topic->partition_count;
    const int64_t bytes = replica_bytes(strlen(topic != NULL ? topic->name : new_topic));
    need->topic_bytes += is_new ? PARTITION_BYTES : 0;
    for (size_t i = 0; i < record->replica_count; i++) {
        if (is_new || !stele_node_set_has(&topic->partitions[record->partition].state.replicas, record->replicas[i]))
            add_replica(need, record->replicas[i], bytes, true);
    }
}

static int64_t setting_growth(const struct stele_image *image, const struct stele_setting_record *record)
{
    if (strncmp(record->name, "memory.", strlen("memory.")) == 0)
        return 0;
    const struct stele_image_change *old = stele_image_setting(
        stele_image_settings_of(image, (enum stele_subject_kind)record->scope, record->subject), record->name);
    return (record->value != NULL ? stele_image_change_bytes(record->subject, record->name, record->value) : 0) -
           (old != NULL ? stele_image_change_bytes(old->subject, old->name, old->value) : 0);
}

static void add_turn(struct need *need, const struct stele_image *image, const struct stele_active_turn *turn)
{
    const char *new_topic = "";
    for (int i = 0; i < turn->count; i++) {
        const struct stele_metadata_record *record = &turn->records[i];
        if (record->kind == STELE_METADATA_TOPIC) {
            new_topic = record->u.topic.name;
            need->topic_bytes += topic_bytes(strlen(new_topic));
        } else if (record->kind == STELE_METADATA_PARTITION) {
            add_partition(need, image, &record->u.partition, new_topic);
        } else if (record->kind == STELE_METADATA_SETTING) {
            need->entry_bytes += setting_growth(image, &record->u.setting);
        } else {
            need->entry_bytes += stele_security_growth(&image->security.tables, record);
        }
    }
}

static void add_topics(struct need *need, const struct stele_image *image, bool may_add_nodes)
{
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        const size_t name_bytes = strlen(topic->name);
        need->topic_bytes += topic_bytes(name_bytes) + (int64_t)topic->partition_count * PARTITION_BYTES;
        for (int32_t number = 0; number < topic->partition_count; number++) {
            const struct stele_node_set *replicas = &topic->partitions[number].state.replicas;
            for (int32_t i = 0; i < replicas->count; i++)
                add_replica(need, replicas->ids[i], replica_bytes(name_bytes), may_add_nodes);
        }
    }
}

/* Of the node that needs the most. */
static int64_t total_of(const struct stele_active *active, const struct need *need, int32_t *out_node_id)
{
    struct node_need most = {.node_id = active->node->node_id};
    for (int i = 0; i < need->node_count; i++) {
        if (need->nodes[i].bytes > most.bytes)
            most = need->nodes[i];
    }
    *out_node_id = most.node_id;
    const int64_t shards = active->node->shard_count;
    return stele_min_i64(NODE_BYTES, shards * NODE_BYTES_PER_SHARD) + shards * SHARD_BYTES + need->topic_bytes +
           need->entry_bytes + most.bytes;
}

static enum stele_err refuse(const struct stele_active *active, int32_t node_id, int64_t bytes, const char *client,
                             struct stele_error *error)
{
    char node[24] = "a node";
    if (node_id != STELE_NO_NODE)
        (void)snprintf(node, sizeof(node), "node %d", (int)node_id);
    stele_budget_note(active->shard->env, STELE_BUDGET_METADATA, STELE_BUDGET_REFUSED, 1, client);
    return stele_error_set(error, STELE_POLICY_VIOLATION,
                           "%s would need %lld bytes for metadata, and its memory budget is %lld; delete some, or "
                           "raise memory.budget.metadata or memory.limit on all nodes",
                           node, (long long)bytes,
                           (long long)stele_budget_limit(active->node->mem, STELE_BUDGET_METADATA));
}

int64_t stele_admission_bytes(const struct stele_active_turn *turn)
{
    struct need need = {.node_count = 0};
    int32_t node_id = STELE_NO_NODE;
    const int64_t before = total_of(turn->active, &need, &node_id);
    add_turn(&need, &turn->active->mlog->image, turn);
    return total_of(turn->active, &need, &node_id) - before;
}

enum stele_err stele_admit_turn(const struct stele_active_turn *turn, const char *client, struct stele_error *error)
{
    return stele_admit_planned_turn(turn, 0, client, error);
}

enum stele_err stele_admit_planned_turn(const struct stele_active_turn *turn, int64_t planned_bytes, const char *client,
                                        struct stele_error *error)
{
    const struct stele_active *active = turn->active;
    const struct stele_image *image = &active->mlog->image;
    const int64_t limit = stele_budget_limit(active->node->mem, STELE_BUDGET_METADATA);
    const int64_t reserve = stele_budget_scale(active->node->mem, STELE_BUDGET_METADATA) / RESERVE_DIVISOR;
    struct need need = {.topic_bytes = planned_bytes};
    int32_t node_id = STELE_NO_NODE;
    if (limit == 0)
        return STELE_OK;
    add_turn(&need, image, turn);
    const bool adds_replicas = need.node_count > 0, adds_entries = need.entry_bytes > 0;
    need.entry_bytes += image->setting_bytes - image->past_bytes + stele_security_bytes(&image->security.tables);
    if (!adds_replicas && (!adds_entries || need.entry_bytes <= reserve))
        return STELE_OK;
    const int64_t partition_bytes_max =
        topic_bytes(STELE_TOPIC_NAME_MAX) + PARTITION_BYTES + replica_bytes(STELE_TOPIC_NAME_MAX);
    if (total_of(active, &need, &node_id) + image->tally.known * partition_bytes_max <= limit)
        return STELE_OK;
    add_topics(&need, image, !adds_replicas);
    const int64_t bytes = total_of(active, &need, &node_id);
    return bytes <= limit ? STELE_OK : refuse(active, node_id, bytes, client, error);
}

enum stele_err stele_admit_partitions(const struct stele_active *active, int32_t count, const char *client,
                                      struct stele_error *error)
{
    const int64_t limit = stele_budget_limit(active->node->mem, STELE_BUDGET_METADATA);
    const int64_t each = PARTITION_BYTES + REPLICA_BYTES / stele_max_i64(active->registry.count, 1);
    if (limit == 0 || count * each <= limit)
        return STELE_OK;
    return refuse(active, STELE_NO_NODE, (active->mlog->image.tally.known + count) * each, client, error);
}
