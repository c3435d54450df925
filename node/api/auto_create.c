#include "node/api/auto_create.h"

#include "node/core/internal_kinds.h"

static void created(struct stele_topic_change *change)
{
    struct stele_auto_create *create = STELE_CONTAINER_OF(change, struct stele_auto_create, change);
    create->done(create);
}

static void create_here(struct stele_auto_create *create)
{
    stele_topic_change_begin(&create->change, stele_services_of(create->call->session)->broker);
}

static void forwarded(struct stele_forward_ask *ask, enum stele_forward_end how)
{
    struct stele_auto_create *create = STELE_CONTAINER_OF(ask, struct stele_auto_create, ask);
    const struct stele_create_topic_response *response = &create->response.body.create_topic;
    if (how == STELE_FORWARD_HERE) {
        create_here(create);
        return;
    }
    if (how == STELE_FORWARD_NO_MEMORY)
        (void)stele_error_set(&create->change.make.error, STELE_NO_MEMORY, "memory ran out");
    else
        (void)stele_error_set(&create->change.make.error, response->err, "%s", response->message);
    create->done(create);
}

void stele_auto_create_begin(struct stele_auto_create *create, const char *name)
{
    struct stele_services *services = stele_services_of(create->call->session);
    bool is_internal = stele_internal_kind_named(name, services->node->feature_level) != NULL;
    create->change = (struct stele_topic_change){.make = {.name = name,
                                                          .client = create->call->request.header.client_id,
                                                          .is_internal = is_internal,
                                                          .partition_count = -1,
                                                          .replication_factor = -1},
                                                 .done = created};
    if (!services->forward->is_open) {
        create_here(create);
        return;
    }
    create->request = (struct stele_request){
        .header = {.api = STELE_API_CREATE_TOPIC, .client_id = create->call->request.header.client_id},
        .body.create_topic = {
            .name = name, .is_internal = is_internal, .partition_count = -1, .replication_factor = -1}};
    if (!is_internal) /* the node creates that one for itself */
        stele_access_forward(create->call, &create->request.header);
    create->ask = (struct stele_forward_ask){
        .request = &create->request, .response = &create->response, .arena = &create->call->arena, .done = forwarded};
    stele_forward_take(services->forward, &create->ask);
}

void stele_auto_create_drop(struct stele_auto_create *create)
{
    if (create->call == NULL)
        return;
    stele_forward_drop(&create->ask);
    stele_topic_change_drop(&create->change);
}
