#include "client/admin/admin_leaders.h"

enum { ATTEMPT_MS = 3000 };

struct confirmation {
    const struct stele_claimed_leaders *claimed;
    int32_t *node_ids; /* that must agree; each response can add some */
    size_t count, capacity;
};

/* False: there are more nodes than the client knows. */
static bool add_node(struct confirmation *confirmation, int32_t node_id)
{
    for (size_t i = 0; i < confirmation->count; i++) {
        if (confirmation->node_ids[i] == node_id)
            return true;
    }
    if (confirmation->count == confirmation->capacity)
        return false;
    confirmation->node_ids[confirmation->count++] = node_id;
    return true;
}

static bool agrees(struct confirmation *confirmation, const struct stele_metadata_partition *partition)
{
    const struct stele_claimed_leaders *claimed = confirmation->claimed;
    const int64_t at = (int64_t)partition->partition - claimed->first;
    bool does_agree = at >= 0 && at < claimed->count && partition->leader_id == claimed->node_ids[at] &&
                      add_node(confirmation, partition->leader_id);
    for (size_t i = 0; does_agree && i < partition->isr_count; i++)
        does_agree = add_node(confirmation, partition->isr[i]);
    return does_agree;
}

static void take_metadata(struct stele_waited *waited, const struct stele_response *response)
{
    struct confirmation *confirmation = waited->arg;
    const struct stele_metadata_response *metadata = &response->body.metadata;
    int32_t agreed = 0;
    for (size_t i = 0; metadata->topic_count == 1 && i < metadata->topics[0].partition_count; i++)
        agreed += agrees(confirmation, &metadata->topics[0].partitions[i]);
    if (metadata->topic_count == 1 && metadata->topics[0].err == STELE_TOPIC_AUTHORIZATION_FAILED)
        waited->err = STELE_TOPIC_AUTHORIZATION_FAILED;
    else
        waited->err = agreed == confirmation->claimed->count ? STELE_OK : STELE_NOT_LEADER_OR_FOLLOWER;
}

static enum stele_err confirm_at(struct stele_client *client, int32_t node_id, struct confirmation *confirmation)
{
    struct stele_error error = {.text = ""};
    struct stele_request request = {.header.api = STELE_API_METADATA,
                                    .body.metadata = {.topics = &confirmation->claimed->topic, .topic_count = 1}};
    for (struct stele_list *at = client->nodes.next; at != &client->nodes; at = at->next) {
        struct stele_client_node *node = STELE_CONTAINER_OF(at, struct stele_client_node, link);
        struct stele_waited waited = {.node = node, .take = take_metadata, .error = &error, .arg = confirmation};
        if (node->node_id == node_id)
            return stele_client__wait_once(client, &waited, &request, stele_client__now_ms(client) + ATTEMPT_MS);
    }
    return STELE_NOT_LEADER_OR_FOLLOWER;
}

enum stele_err stele_client__confirm_leaders(struct stele_client *client, const struct stele_claimed_leaders *claimed)
{
    if (!client->is_cluster || claimed->count == 0)
        return STELE_OK;
    struct confirmation confirmation = {.claimed = claimed, .count = 1, .capacity = (size_t)client->node_count + 1};
    confirmation.node_ids =
        stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, confirmation.capacity * sizeof(int32_t));
    if (confirmation.node_ids == NULL)
        return STELE_NO_MEMORY;
    confirmation.node_ids[0] = claimed->node_ids[0];
    enum stele_err err = STELE_OK;
    for (size_t i = 0; i < confirmation.count && err == STELE_OK; i++)
        err = confirm_at(client, confirmation.node_ids[i], &confirmation);
    stele_mem_free(client->env->mem, confirmation.node_ids);
    return err;
}
