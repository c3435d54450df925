#include "node/mirror/copiers/mirror_commit.h"

#include "coordinator/mirror_commits.h"
#include "node/mirror/source/source.h"

enum { TIMEOUT_MS = 4000 };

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

static void ended(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_mirror_commit *commit = *(struct stele_mirror_commit **)stele_routed_call_data(call);
    if (answer != NULL)
        take_response(commit, &answer->response->body.offset_commit);
    else
        set_error(commit, call->error.err, call->error.text);
    commit->done(commit);
}

void stele_mirror_commit_send(struct stele_mirror_commit *commit)
{
    const struct stele_metadata_topic *topic = NULL;
    struct stele_error error = {.err = STELE_NO_MEMORY, .text = ""};
    struct stele_routed_call *call = NULL;
    if (stele_group_id_check(commit->group_id, &error) == STELE_OK &&
        stele_offsets_topic(commit->home, &topic, &error) == STELE_OK)
        call = stele_routed_call_new(commit->home, STELE_MEM_MIRRORS, sizeof(struct stele_mirror_commit *));
    if (call == NULL) {
        set_error(commit, error.err, error.text);
        commit->done(commit);
        return;
    }
    *(struct stele_mirror_commit **)stele_routed_call_data(call) = commit;
    call->request.header.api = STELE_API_OFFSET_COMMIT;
    call->request.body.offset_commit =
        (struct stele_offset_commit_request){.group_id = commit->group_id,
                                             .member_id = "",
                                             .member_epoch = -1,
                                             .partitions = commit->partitions,
                                             .partition_count = commit->partition_count,
                                             .is_mirrored = commit->lowers ? STELE_COMMIT_LOWERS : STELE_COMMIT_COPIES};
    call->target = (struct stele_target){
        .kind = STELE_TARGET_COORDINATOR, .topic = STELE_INTERNAL_OFFSETS, .key = commit->group_id};
    call->lane = STELE_LANE_MIRROR;
    call->timeout_ms = TIMEOUT_MS;
    call->done = ended;
    stele_routed_call_send(call, commit->calls);
}
