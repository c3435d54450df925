#include "node/mirror/source/source_struct.h"

#include <stdio.h>
#include <string.h>

static struct stele_source_broker *find_broker(const struct stele_source *source, int32_t id)
{
    for (int i = 0; i < source->broker_count; i++) {
        if (source->brokers[i].id == id)
            return &source->brokers[i];
    }
    return NULL;
}

static bool is_host(const char *host)
{
    size_t count = 0;
    while (host[count] > ' ' && host[count] <= '~')
        count++;
    return host[count] == 0 && count > 0 && count < STELE_HOST_BYTES;
}

static void note_broker(struct stele_source *source, int32_t id, const char *host, int32_t port)
{
    if (id < 0 || !is_host(host) || port <= 0 || port > UINT16_MAX)
        return;
    struct stele_source_broker *broker = find_broker(source, id);
    if (broker == NULL && source->broker_count < STELE_SOURCE_BROKERS_MAX) {
        struct stele_source_broker *brokers =
            stele_mem_resize(source->shard->env->mem, STELE_MEM_MIRRORS, source->brokers,
                             (size_t)(source->broker_count + 1) * sizeof(*brokers));
        if (brokers == NULL)
            return;
        source->brokers = brokers;
        broker = &brokers[source->broker_count++];
        broker->id = id;
    }
    if (broker != NULL)
        stele_address_join(host, port, broker->address);
}

void stele_source__note_brokers(struct stele_source *source, int16_t api_key, const union kafka_response *response)
{
    if (api_key == STELE_SOURCE_METADATA) {
        const struct kafka_metadata_response *body = &response->metadata;
        for (size_t i = 0; i < body->brokers_count && i < STELE_SOURCE_BROKERS_MAX; i++)
            note_broker(source, body->brokers[i].node_id, body->brokers[i].host, body->brokers[i].port);
    } else if (api_key == STELE_SOURCE_FIND_COORDINATOR) {
        const struct kafka_find_coordinator_response *body = &response->find_coordinator;
        for (size_t i = 0; i < body->coordinators_count; i++) {
            if (body->coordinators[i].error_code == 0)
                note_broker(source, body->coordinators[i].node_id, body->coordinators[i].host,
                            body->coordinators[i].port);
        }
    }
}

const char *stele_source__broker_address(const struct stele_source *source, int32_t broker_id)
{
    const struct stele_source_broker *broker = find_broker(source, broker_id);
    return broker != NULL ? broker->address : NULL;
}

int stele_source__address_count(const struct stele_source *source)
{
    int count = 1;
    for (const char *at = source->params.bootstrap; *at != 0; at++)
        count += *at == ',';
    return count + source->broker_count;
}

void stele_source__address_at(const struct stele_source *source, int index, char out_address[STELE_ADDRESS_BYTES])
{
    const char *at = source->params.bootstrap;
    for (; index > 0 && at != NULL; index--) {
        at = strchr(at, ',');
        at = at != NULL ? at + 1 : NULL;
    }
    at = at != NULL ? at + strspn(at, " ") : source->brokers[index].address;
    const size_t count = stele_min_size(strcspn(at, ", "), STELE_ADDRESS_BYTES - 1);
    memcpy(out_address, at, count);
    out_address[count] = 0;
}

static int lower(char letter)
{
    return letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter;
}

/* As in Kafka's clients, an entry may have spaces around it, and begin with a protocol such as SSL://. */
static bool has_address(const char *list, const char *address)
{
    static const char separators[] = ", \t";
    for (list += strspn(list, separators); *list != 0; list += strspn(list, separators)) {
        const char *end = list + strcspn(list, separators), *start = end;
        while (start > list && start[-1] != '/')
            start--;
        const char *rest = address;
        for (; start < end && lower(*start) == lower(*rest); start++)
            rest++;
        if (start == end && *rest == 0)
            return true;
        list = end;
    }
    return false;
}

bool stele_source__is_listed(const struct stele_source *source, const struct stele_source_config *config,
                             char out_address[STELE_ADDRESS_BYTES])
{
    const int count = stele_source__address_count(source) - source->broker_count;
    for (int index = 0; index < count; index++) {
        stele_source__address_at(source, index, out_address);
        if (!has_address(config->bootstrap, out_address))
            return false;
    }
    return true;
}
