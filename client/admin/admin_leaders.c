#include "client/admin/admin_leaders.h"

#include "base/guard.h"

enum { ATTEMPT_MS = 3000 };
enum { GUARD_ELR_MUST_AGREE = 3403, GUARD_EVERY_REPLICA_IS_ASKED = 3404 };

struct witness {
    int32_t node_id;
    bool must_agree;
    enum stele_err err; /* of the request to it */
};

struct confirmation {
    struct stele_client *client;
    const struct stele_claimed_leaders *claimed;
    struct witness *witnesses; /* each response can add some */
    size_t count, capacity;
    size_t asked; /* the index of the witness whose request is in flight */
};

static struct stele_client_node *node_of(struct stele_client *client, int32_t node_id)
{
    for (struct stele_list *at = client->nodes.next; at != &client->nodes; at = at->next) {
        struct stele_client_node *node = STELE_CONTAINER_OF(at, struct stele_client_node, link);
        if (node->node_id == node_id)
            return node;
    }
    return NULL;
}

/* False: the node must agree, but the client cannot ask it. */
static bool add_witness(struct confirmation *confirmation, int32_t node_id, bool must_agree)
{
    for (size_t i = 0; i < confirmation->count; i++) {
        if (confirmation->witnesses[i].node_id == node_id) {
            confirmation->witnesses[i].must_agree |= must_agree;
            return true;
        }
    }
    if (confirmation->count == confirmation->capacity || node_of(confirmation->client, node_id) == NULL)
        return !must_agree;
    confirmation->witnesses[confirmation->count++] = (struct witness){.node_id = node_id, .must_agree = must_agree};
    return true;
}

static bool add_witnesses(struct confirmation *confirmation, const int32_t *node_ids, size_t count, bool must_agree)
{
    bool are_added = true;
    for (size_t i = 0; are_added && i < count; i++)
        are_added = add_witness(confirmation, node_ids[i], must_agree);
    return are_added;
}

static bool agrees(struct confirmation *confirmation, const struct stele_described_partition *partition)
{
    const struct stele_claimed_leaders *claimed = confirmation->claimed;
    const int64_t at = (int64_t)partition->partition - claimed->first;
    return at >= 0 && at < claimed->count && partition->leader_id == claimed->node_ids[at] &&
           add_witness(confirmation, partition->leader_id, true) &&
           add_witnesses(confirmation, partition->isr, partition->isr_count, true) &&
           add_witnesses(confirmation, partition->elr, partition->elr_count, STELE_GUARD(GUARD_ELR_MUST_AGREE)) &&
           (!STELE_GUARD(GUARD_EVERY_REPLICA_IS_ASKED) ||
            add_witnesses(confirmation, partition->replicas, partition->replica_count, false));
}

static void take_topic(struct stele_waited *waited, const struct stele_response *response)
{
    struct confirmation *confirmation = waited->arg;
    const struct stele_describe_topic_response *described = &response->body.describe_topic;
    int32_t agreed = 0;
    confirmation->witnesses[confirmation->asked].must_agree = true;
    for (size_t i = 0; described->topic_count == 1 && i < described->topics[0].partition_count; i++)
        agreed += agrees(confirmation, &described->topics[0].partitions[i]);
    if (described->topic_count == 1 && described->topics[0].err == STELE_TOPIC_AUTHORIZATION_FAILED)
        waited->err = STELE_TOPIC_AUTHORIZATION_FAILED;
    else
        waited->err = agreed == confirmation->claimed->count ? STELE_OK : STELE_NOT_LEADER_OR_FOLLOWER;
}

static void ask_witness(struct confirmation *confirmation)
{
    struct stele_client *client = confirmation->client;
    struct witness *witness = &confirmation->witnesses[confirmation->asked];
    struct stele_error error = {.text = ""};
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_TOPIC,
                                    .body.describe_topic = {.topics = &confirmation->claimed->topic, .topic_count = 1}};
    struct stele_waited waited = {
        .node = node_of(client, witness->node_id), .take = take_topic, .error = &error, .arg = confirmation};
    witness->err = waited.node != NULL ? stele_client__wait_briefly(client, &waited, &request, ATTEMPT_MS,
                                                                    stele_client__until_ms(client))
                                       : STELE_NOT_LEADER_OR_FOLLOWER;
}

/* A later response can name a witness that was silent as a member of an ISR or ELR. */
static enum stele_err first_objection(const struct confirmation *confirmation)
{
    for (const struct witness *at = confirmation->witnesses; at < confirmation->witnesses + confirmation->count; at++) {
        if (at->err != STELE_OK && (at->must_agree || at->err == STELE_NO_MEMORY))
            return at->err;
    }
    return STELE_OK;
}

enum stele_err stele_client__confirm_leaders(struct stele_client *client, const struct stele_claimed_leaders *claimed)
{
    if (!client->is_cluster || claimed->count == 0)
        return STELE_OK;
    struct confirmation confirmation = {.client = client, .claimed = claimed, .capacity = (size_t)client->node_count};
    confirmation.witnesses =
        stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, (confirmation.capacity + 1) * sizeof(struct witness));
    if (confirmation.witnesses == NULL)
        return STELE_NO_MEMORY;
    enum stele_err err =
        add_witness(&confirmation, claimed->node_ids[0], true) ? STELE_OK : STELE_NOT_LEADER_OR_FOLLOWER;
    for (; confirmation.asked < confirmation.count && err == STELE_OK; confirmation.asked++) {
        ask_witness(&confirmation);
        err = first_objection(&confirmation);
    }
    stele_mem_free(client->env->mem, confirmation.witnesses);
    return err;
}
