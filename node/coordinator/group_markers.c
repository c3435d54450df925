#include "node/coordinator/group_markers.h"

#include "node/coordinator/group_service.h"

static struct stele_group_marker *marker_of(struct stele_coordinator_request *request)
{
    return STELE_CONTAINER_OF(request, struct stele_group_marker, request);
}

static enum stele_err run(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct stele_group_marker *marker = marker_of(request);
    if (marker->leader_epoch >= 0 && marker->leader_epoch != coordinator->leader_epoch) {
        marker->err =
            marker->leader_epoch < coordinator->leader_epoch ? STELE_FENCED_LEADER_EPOCH : STELE_UNKNOWN_LEADER_EPOCH;
        return STELE_OK;
    }
    struct stele_group_step step = stele_group_step_now(coordinator, NULL);
    enum stele_err err =
        stele_groups_mark(coordinator->machine, &step, &marker->marker,
                          stele_group_stored_producer(coordinator, marker->marker.producer_id), &marker->err);
    request->wait_offset = step.wait_offset;
    return err;
}

static void done(struct stele_coordinator_request *request)
{
    struct stele_group_marker *marker = marker_of(request);
    if (request->error.err != STELE_OK)
        marker->err = request->error.err;
    marker->done(marker);
}

/* It sets neither `writes` nor a subject, so that a read-only coordinator takes it. */
void stele_group_marker_submit(struct stele_group_marker *marker)
{
    const struct stele_shard *shard = stele_shard_of(marker->home->node, &marker->key.topic_id, marker->key.number);
    marker->request = (struct stele_coordinator_request){.home = marker->home,
                                                         .all = &stele_group_service_on(shard)->coordinators,
                                                         .key = marker->key,
                                                         .timeout_ms = marker->timeout_ms,
                                                         .run = run,
                                                         .done = done};
    stele_coordinator_submit(&marker->request);
}
