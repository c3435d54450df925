#include "doctor/facts.h"

#include <string.h>

struct stele_doctor_node *stele_doctor_node_of(const struct stele_doctor_facts *facts, int32_t id)
{
    for (size_t i = 0; i < facts->node_count; i++) {
        if (facts->nodes[i].id == id)
            return &facts->nodes[i];
    }
    return NULL;
}

const struct stele_doctor_endpoint *stele_doctor_endpoint_of(const struct stele_doctor_facts *facts,
                                                             const char *address)
{
    for (size_t i = 0; i < facts->endpoint_count; i++) {
        if (strcmp(facts->endpoints[i].address, address) == 0)
            return &facts->endpoints[i];
    }
    return NULL;
}

const struct stele_listener_address *stele_doctor_advertised(const struct stele_doctor_facts *facts,
                                                             const struct stele_described_node *member)
{
    for (size_t i = 0; facts->listener != NULL && i < member->listener_count; i++) {
        if (strcmp(member->listeners[i].name, facts->listener) == 0)
            return &member->listeners[i];
    }
    return NULL;
}

const struct stele_doctor_transaction *stele_doctor_transaction_of(const struct stele_doctor_facts *facts,
                                                                   int64_t producer_id)
{
    for (size_t i = 0; i < facts->transaction_count; i++) {
        if (facts->transactions[i].listed->producer_id == producer_id)
            return &facts->transactions[i];
    }
    return NULL;
}

bool stele_doctor_is_blocked(const struct stele_replica_health *replica)
{
    return replica->blocker_count > 0 && replica->blocked_ms >= STELE_DOCTOR_BLOCKED_MS;
}

bool stele_doctor_mirror_lags(const struct stele_mirror_partition *partition)
{
    const bool never_caught_up = partition->lag_ms < 0 && partition->source_end_offset > partition->end_offset;
    return partition->state == STELE_MIRROR_COPYING && partition->stop == STELE_MIRROR_RUNNING &&
           (never_caught_up || partition->lag_ms >= STELE_DOCTOR_MIRROR_LAG_MS);
}

bool stele_doctor_serves(const struct stele_doctor_node *node, enum stele_api api)
{
    for (size_t i = 0; i < node->hello->api_count; i++) {
        if (node->hello->apis[i].api == (int32_t)api)
            return true;
    }
    return false;
}
