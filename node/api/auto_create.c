#include "node/api/auto_create.h"

#include "node/core/internal_kinds.h"

static void created(struct stele_topic_change *change)
{
    struct stele_auto_create *create = STELE_CONTAINER_OF(change, struct stele_auto_create, change);
    create->done(create);
}

static void create_here(struct stele_auto_create *create)
{
    stele_topic_change_begin(&create->change, create->services->broker);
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

static void submit(struct stele_auto_create *create, struct stele_services *services, struct stele_arena *arena)
{
    const struct stele_create_topic_request *topic = &create->request.body.create_topic;
    create->services = services;
    create->change = (struct stele_topic_change){.make = {.name = topic->name,
                                                          .client = create->request.header.client_id,
                                                          .is_internal = topic->is_internal != 0,
                                                          .partition_count = topic->partition_count,
                                                          .replication_factor = topic->replication_factor,
                                                          .settings = topic->settings,
                                                          .setting_count = topic->setting_count},
                                                 .done = created};
    if (!services->forward->is_open) {
        create_here(create);
        return;
    }
    create->ask = (struct stele_forward_ask){
        .request = &create->request, .response = &create->response, .arena = arena, .done = forwarded};
    stele_forward_take(services->forward, &create->ask);
}

void stele_auto_create_begin(struct stele_auto_create *create, const char *name)
{
    struct stele_services *services = stele_services_of(create->call->session);
    bool is_internal = stele_internal_kind_named(name, services->node->feature_level) != NULL;
    create->request = (struct stele_request){
        .header = {.api = STELE_API_CREATE_TOPIC, .client_id = create->call->request.header.client_id},
        .body.create_topic = {
            .name = name, .is_internal = is_internal, .partition_count = -1, .replication_factor = -1}};
    if (!is_internal && services->forward->is_open) /* the node creates an internal one for itself */
        stele_access_forward(create->call, &create->request.header);
    submit(create, services, &create->call->arena);
}

void stele_auto_create_for_node(struct stele_auto_create *create, struct stele_services *services,
                                struct stele_arena *arena, const struct stele_create_topic_request *topic)
{
    create->request = (struct stele_request){.header.api = STELE_API_CREATE_TOPIC, .body.create_topic = *topic};
    submit(create, services, arena);
}

void stele_auto_create_drop(struct stele_auto_create *create)
{
    if (create->services == NULL)
        return;
    stele_forward_drop(&create->ask);
    stele_topic_change_drop(&create->change);
}
