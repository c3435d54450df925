#include "node/quorum/growth.h"

#include "base/guard.h"

#include <string.h>

static void refuse(struct stele_growth *growth, const struct stele_error *error)
{
    stele_growth_end(growth);
    growth->refused(growth, error);
}

static void count_down(struct stele_growth *growth)
{
    if (--growth->pending == 0)
        stele_formation_adopt(growth->formation, &growth->cluster_id, &growth->directory_id);
}

static void probe_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_growth_probe *probe = STELE_CONTAINER_OF(call, struct stele_growth_probe, call);
    struct stele_growth *growth = probe->growth;
    const char *theirs = err == STELE_OK ? answer->response->body.hello.cluster_id : "";
    const char *address = probe->peer->address;
    struct stele_error error;
    probe->peer = NULL;
    if (theirs[0] == 0 || strcmp(theirs, growth->formation->shard->node->cluster_id) == 0 || !STELE_GUARD(105)) {
        count_down(growth);
        return;
    }
    (void)stele_error_set(&error, STELE_FOREIGN,
                          "this node has data of its own, and %.200s in --peers belongs to another cluster. To join "
                          "that cluster, give an empty directory with --data. To grow this node, list only new nodes",
                          address);
    refuse(growth, &error);
}

void stele_growth_begin(struct stele_growth *growth)
{
    struct stele_peers *peers = growth->formation->peers;
    growth->pending = 1;
    for (int i = 0; i < peers->count; i++) {
        struct stele_growth_probe *probe = &growth->probes[i];
        struct stele_request request = {.header.api = STELE_API_HELLO,
                                        .body.hello = {.software_name = peers->group->software_name,
                                                       .software_version = STELE_VERSION,
                                                       .role = peers->group->role,
                                                       .node_id = peers->group->node_id,
                                                       .cluster_id = ""}};
        *probe = (struct stele_growth_probe){.growth = growth, .call.done = probe_done};
        enum stele_err err = stele_peers_call(&peers->items[i], &probe->call, &request);
        if (err != STELE_OK) {
            struct stele_error error;
            (void)stele_error_set(&error, err, "the node cannot start: %s", stele_err_text(err));
            refuse(growth, &error);
            return;
        }
        probe->peer = &peers->items[i];
        growth->pending++;
    }
    count_down(growth);
}

void stele_growth_end(struct stele_growth *growth)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(growth->probes); i++) {
        struct stele_growth_probe *probe = &growth->probes[i];
        if (probe->peer != NULL)
            stele_link_cancel(&probe->peer->control, &probe->call);
        probe->peer = NULL;
    }
}
