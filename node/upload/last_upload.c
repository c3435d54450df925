#include "node/upload/last_upload.h"

#include "node/core/context.h"
#include "node/partition/uploaded_log.h"

enum { POLL_MS = 50 };

static struct stele_shard *shard_of(const struct stele_last_upload *upload)
{
    return upload->visit.home;
}

void stele_last_upload_deinit(struct stele_last_upload *upload)
{
    if (shard_of(upload) == NULL)
        return;
    upload->has_ended = true;
    stele_timer_cancel(shard_of(upload)->wheel, &upload->timer);
    stele_timer_cancel(shard_of(upload)->wheel, &upload->deadline);
    stele_routed_calls_cancel(&upload->calls);
}

static void end(struct stele_last_upload *upload)
{
    stele_last_upload_deinit(upload);
    upload->done(upload);
}

static bool may_succeed(const struct stele_last_upload *upload)
{
    const struct stele_node_context *node = shard_of(upload)->node;
    return node->phase == STELE_PHASE_SERVING && node->options.bucket != NULL &&
           node->feature_level >= STELE_FEATURE_BACKUP_HISTORY && node->writer_state != STELE_WRITER_STOPPED &&
           stele_settings_bool(node->settings, "remote.backup.enable") &&
           upload->mlog->quorum.election.leader_id != STELE_NO_NODE;
}

static void responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_last_upload *upload = *(struct stele_last_upload **)stele_routed_call_data(call);
    if (answer != NULL && answer->response->body.alter_backup.err == STELE_OK)
        upload->requested_offset = answer->response->body.alter_backup.metadata_offset;
}

/* After a failure, the next poll sends it again. */
static void request(struct stele_last_upload *upload)
{
    struct stele_shard *shard = shard_of(upload);
    struct stele_routed_call *call = stele_routed_call_new(shard, STELE_MEM_NODE, sizeof(struct stele_last_upload *));
    if (call == NULL)
        return;
    *(struct stele_last_upload **)stele_routed_call_data(call) = upload;
    call->request.header.api = STELE_API_ALTER_BACKUP;
    call->request.body.alter_backup.action = STELE_BACKUP_UPLOAD;
    call->target.node_id = shard->node->node_id;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = stele_settings_int(shard->node->settings, "remote.backup.shutdown.max.wait.ms");
    call->done = responded;
    stele_routed_call_send(call, &upload->calls);
}

static void count_shard(struct stele_visit *visit, struct stele_shard *shard)
{
    struct stele_last_upload *upload = STELE_CONTAINER_OF(visit, struct stele_last_upload, visit);
    upload->unsaved_count += stele_uploaded_count_unsaved(shard, upload->is_first).count;
}

static void counted(struct stele_visit *visit)
{
    struct stele_last_upload *upload = STELE_CONTAINER_OF(visit, struct stele_last_upload, visit);
    struct stele_shard *shard = shard_of(upload);
    upload->is_first = false;
    if (upload->has_ended)
        return;
    if (!may_succeed(upload) || (upload->unsaved_count == 0 && upload->requested_offset > 0 &&
                                 shard->node->backup_offset > upload->requested_offset)) {
        end(upload);
        return;
    }
    if (upload->requested_offset == 0 && upload->calls.count == 0)
        request(upload);
    stele_shard_arm(shard, &upload->timer, stele_env_mono_ms(shard->env) + POLL_MS);
}

static void count_again(struct stele_timer *timer)
{
    struct stele_last_upload *upload = STELE_CONTAINER_OF(timer, struct stele_last_upload, timer);
    upload->unsaved_count = 0;
    stele_visit_begin(&upload->visit);
}

static void overdue(struct stele_timer *timer)
{
    end(STELE_CONTAINER_OF(timer, struct stele_last_upload, deadline));
}

void stele_last_upload_init(struct stele_last_upload *upload, struct stele_metadata_log *mlog,
                            void (*done)(struct stele_last_upload *upload))
{
    *upload = (struct stele_last_upload){.mlog = mlog,
                                         .done = done,
                                         .visit = {.home = mlog->shard, .each = count_shard, .done = counted},
                                         .is_first = true};
    stele_timer_init(&upload->timer, count_again);
    stele_timer_init(&upload->deadline, overdue);
}

void stele_last_upload_begin(struct stele_last_upload *upload)
{
    struct stele_shard *shard = shard_of(upload);
    const int64_t wait_ms = stele_settings_int(shard->node->settings, "remote.backup.shutdown.max.wait.ms");
    if (wait_ms == 0 || !may_succeed(upload)) {
        end(upload);
        return;
    }
    stele_shard_arm(shard, &upload->deadline, stele_env_mono_ms(shard->env) + wait_ms);
    stele_visit_begin(&upload->visit);
}

void stele_last_upload_report(struct stele_shard *shard)
{
    if (shard->node->options.bucket == NULL)
        return;
    const struct stele_unsaved unsaved = stele_uploaded_count_unsaved(shard, true);
    if (unsaved.count > 0)
        stele_trace(shard->env, STELE_TRACE_BACKUP_LEFT, unsaved.name, NULL, unsaved.count, 0, 0);
}
