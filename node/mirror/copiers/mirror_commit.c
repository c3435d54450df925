#include "node/mirror/copiers/mirror_commit.h"

#include "coordinator/mirror_commits.h"
#include "node/metadata/metadata_view.h"
#include "node/mirror/source/source.h"

static void set_error(struct stele_mirror_commit *commit, enum stele_err err, const char *message)
{
    char group[100], text[360];
    const bool may_pass = stele_err_class(err) == STELE_CLASS_RETRIABLE;
    commit->outcome = may_pass ? STELE_COMMIT_RETRY : STELE_COMMIT_FAILED;
    (void)stele_source_printable(message != NULL && message[0] != 0 ? message : stele_err_text(err), text,
                                 sizeof(text));
    if (commit->lowers)
        (void)stele_error_set(&commit->error, err, "%s", text);
    else
        (void)stele_error_set(&commit->error, err, "cannot commit the offsets of group %s: %s",
                              stele_source_printable(commit->group_id, group, sizeof(group)), text);
}

static void take_response(struct stele_mirror_commit *commit, const struct stele_offset_commit_response *response)
{
    commit->outcome = STELE_COMMIT_COPIED;
    if (response->err != STELE_OK)
        set_error(commit, response->err, response->message);
    for (size_t i = 0; i < response->result_count && commit->outcome < STELE_COMMIT_RETRY; i++) {
        const enum stele_err err = response->results[i].err;
        if (err == STELE_UNSTABLE_OFFSET_COMMIT)
            commit->outcome = STELE_COMMIT_IN_USE;
        else if (err == STELE_POLICY_VIOLATION && commit->outcome == STELE_COMMIT_COPIED)
            commit->outcome = STELE_COMMIT_MOVED;
        else if (err != STELE_OK && err != STELE_POLICY_VIOLATION)
            set_error(commit, err, response->results[i].message);
    }
}

static struct stele_offset_commit_request body_of(const struct stele_mirror_commit *commit)
{
    return (struct stele_offset_commit_request){.group_id = commit->group_id,
                                                .member_id = "",
                                                .member_epoch = -1,
                                                .partitions = commit->partitions,
                                                .partition_count = commit->partition_count,
                                                .is_mirrored =
                                                    commit->lowers ? STELE_COMMIT_LOWERS : STELE_COMMIT_COPIES};
}

/* On the coordinator's shard. */
static enum stele_err run_here(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct stele_mirror_commit *commit = STELE_CONTAINER_OF(request, struct stele_mirror_commit, local.request);
    const struct stele_offset_commit_request body = body_of(commit);
    struct stele_offset_commit_response response;
    struct stele_arena arena;
    stele_arena_init(&arena, coordinator->all->shard->env->mem, STELE_MEM_MIRRORS, 0);
    struct stele_group_step step = stele_group_request_step(&commit->local, coordinator, &arena);
    const enum stele_err err = stele_groups_commit(coordinator->machine, &step, &body, &response);
    request->wait_offset = step.wait_offset;
    if (err == STELE_OK && request->error.err == STELE_OK)
        take_response(commit, &response);
    stele_arena_deinit(&arena);
    return err;
}

static void ended_here(struct stele_coordinator_request *request)
{
    struct stele_mirror_commit *commit = STELE_CONTAINER_OF(request, struct stele_mirror_commit, local.request);
    if (request->error.err != STELE_OK)
        set_error(commit, request->error.err, request->error.text);
    commit->done(commit);
}

static void ended_there(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_mirror_commit *commit = STELE_CONTAINER_OF(call, struct stele_mirror_commit, call);
    commit->link = NULL;
    if (err != STELE_OK)
        set_error(commit, err, NULL);
    else
        take_response(commit, &answer->response->body.offset_commit);
    commit->done(commit);
}

static enum stele_err send_there(struct stele_mirror_commit *commit, int32_t node_id)
{
    struct stele_request request = {.header.api = STELE_API_OFFSET_COMMIT, .body.offset_commit = body_of(commit)};
    if (node_id == STELE_NO_NODE)
        return STELE_COORDINATOR_NOT_AVAILABLE;
    if (commit->home->node->phase >= STELE_PHASE_STOPPING)
        return STELE_CANCELLED;
    struct stele_link *link = stele_peer_lane_link(commit->home, STELE_LANE_MIRROR, node_id);
    commit->call = (struct stele_call){.done = ended_there};
    const enum stele_err err = link != NULL ? stele_link_call(link, &commit->call, &request, NULL) : STELE_NO_MEMORY;
    commit->link = err == STELE_OK ? link : NULL;
    return err;
}

void stele_mirror_commit_send(struct stele_mirror_commit *commit)
{
    const struct stele_metadata_topic *topic = NULL;
    struct stele_error error = {.text = ""};
    enum stele_err err = stele_group_id_check(commit->group_id, &error);
    if (err == STELE_OK)
        err = stele_offsets_topic(commit->home, &topic, &error);
    if (err == STELE_OK) {
        const int32_t number = stele_group_partition(commit->group_id, (int32_t)topic->partition_count);
        const int32_t leader_id = topic->partitions[number].leader_id;
        if (leader_id == commit->home->node->node_id) {
            commit->local = (struct stele_group_request){
                .request = {.writes = true, .subject = commit->group_id, .run = run_here, .done = ended_here},
                .client_id = "mirror",
                .client_host = "",
                .principal = "",
                .client = "a mirror"};
            stele_group_request_address(&commit->local.request, commit->home, topic, number);
            stele_coordinator_submit(&commit->local.request);
            return;
        }
        err = send_there(commit, leader_id);
    }
    if (err != STELE_OK) {
        set_error(commit, err, error.text);
        commit->done(commit);
    }
}

void stele_mirror_commit_stop(struct stele_mirror_commit *commit)
{
    if (commit->link == NULL)
        return;
    stele_link_cancel(commit->link, &commit->call);
    ended_there(&commit->call, STELE_CANCELLED, NULL);
}
