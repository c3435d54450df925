/* MirrorProgress: the mirrored partitions that this node leads. */
#include "node/api/services.h"
#include "node/mirror/fetch/mirror_progress.h"

static void collected(void *arg)
{
    struct stele_server_call *call = arg;
    struct stele_mirror_partition *partitions = NULL;
    size_t count = 0;
    if (stele_mirror_progress_result(call->state, &partitions, &count) != STELE_OK) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    call->response.body.mirror_progress =
        (struct stele_mirror_progress_response){.message = "", .partitions = partitions, .partition_count = count};
    stele_server_call_done(call);
}

static void release(struct stele_server_call *call)
{
    stele_mirror_progress_free(call->state);
}

void stele_handle_mirror_progress(struct stele_server_call *call)
{
    call->release = release;
    call->state = stele_mirror_progress_start(call->shard, call->request.body.mirror_progress.name, STELE_PROGRESS_NODE,
                                              collected, call);
    if (call->state == NULL)
        stele_server_call_fail(call, "memory ran out");
}
