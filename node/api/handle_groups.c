/* Requests for one group. Each runs as one step of the group's coordinator, on the shard of its partition. */
#include "coordinator/share/letter_fault.h"
#include "node/access/access_filters.h"
#include "node/api/group_call.h"
#include "node/api/group_policy.h"
#include "node/api/services.h"
#include "node/metadata/share_config.h"

#include <string.h>

/* Pauses before a member's next heartbeat. */
enum {
    HURRIED_HEARTBEAT_MS = 100, /* another request ended the hold, and the two kinds must not chase each other */
    UNHELD_HEARTBEAT_MS = 10,   /* it was not held, and a client that always sends every field must not spin */
};

enum { UNSTABLE_HOLD_MS = 500 }; /* for which an OffsetFetch waits for markers */

struct group_call {
    struct stele_group_request group;
    struct stele_server_call *call;
    /* Resets the response to an error. */
    void (*set_error)(struct stele_response *response, enum stele_err err, const char *message);
    int64_t connection_id;
    struct stele_lag_query lag;
};

static struct group_call *call_of(struct stele_coordinator_request *request)
{
    return STELE_CONTAINER_OF(request, struct group_call, group.request);
}

void stele_group_request_identify(struct stele_group_request *request, struct stele_server_call *call, const char *host)
{
    request->client_id = call->request.header.client_id != NULL ? call->request.header.client_id : "";
    request->client_host = host;
    request->principal = stele_server_call_principal(call);
    (void)stele_server_call_client(call, request->client);
}

static void finish(struct stele_coordinator_request *request)
{
    struct group_call *group = call_of(request);
    if (request->error.err != STELE_OK)
        group->set_error(&group->call->response, request->error.err, request->error.text);
    group->call->stages.wait_us = request->held_us;
    stele_server_call_done(group->call);
}

/* Such a commit may create a share group, which an older node would load as a consumer group. */
static enum stele_err check_level(const struct stele_server_call *call, struct stele_error *error)
{
    if (call->request.header.api != STELE_API_OFFSET_COMMIT || !call->request.body.offset_commit.is_share ||
        call->shard->node->feature_level >= STELE_FEATURE_SHARE_GROUPS)
        return STELE_OK;
    return stele_error_set(error, STELE_UNSUPPORTED_VERSION, STELE_SHARE_LEVEL_TEXT);
}

/* NULL: the call has ended. */
static struct group_call *begin(struct stele_server_call *call, const char *group_id,
                                void (*set_error)(struct stele_response *, enum stele_err, const char *))
{
    const struct stele_metadata_topic *topic = NULL;
    struct group_call *group = stele_arena_alloc(&call->arena, sizeof(*group));
    const char *host = stele_server_call_host(call);
    if (group == NULL || host == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return NULL;
    }
    stele_group_request_identify(&group->group, call, host);
    struct stele_coordinator_request *request = &group->group.request;
    group->call = call;
    group->set_error = set_error;
    call->state = group;
    if (stele_group_id_check(group_id, &request->error) != STELE_OK || check_level(call, &request->error) != STELE_OK ||
        stele_offsets_topic(call->shard, &topic, &request->error) != STELE_OK) {
        finish(request);
        return NULL;
    }
    stele_group_request_address(request, call->shard, topic,
                                stele_group_partition(group_id, (int32_t)topic->partition_count));
    request->subject = group_id;
    request->done = finish;
    return group;
}

#define DEFINE_SET_ERROR(stem)                                                                                         \
    static void stem##_error(struct stele_response *response, enum stele_err err, const char *message)                 \
    {                                                                                                                  \
        response->body.stem = (struct stele_##stem##_response){.err = err, .message = message};                        \
    }

/* A request that writes and is nothing but `step_function`. */
#define DEFINE_HANDLER(stem, step_function)                                                                            \
    DEFINE_SET_ERROR(stem)                                                                                             \
    static enum stele_err run_##stem(struct stele_coordinator_request *request, struct stele_coordinator *coordinator) \
    {                                                                                                                  \
        struct stele_server_call *call = call_of(request)->call;                                                       \
        struct stele_group_step step = stele_group_request_step(&call_of(request)->group, coordinator, &call->arena);  \
        step.is_kafka = call->parent != NULL;                                                                          \
        enum stele_err err =                                                                                           \
            step_function(coordinator->machine, &step, &call->request.body.stem, &call->response.body.stem);           \
        request->wait_offset = step.wait_offset;                                                                       \
        return err;                                                                                                    \
    }                                                                                                                  \
    void stele_handle_##stem(struct stele_server_call *call)                                                           \
    {                                                                                                                  \
        struct group_call *group = begin(call, call->request.body.stem.group_id, stem##_error);                        \
        if (group == NULL)                                                                                             \
            return;                                                                                                    \
        group->group.request.run = run_##stem;                                                                         \
        group->group.request.writes = true;                                                                            \
        stele_coordinator_submit(&group->group.request);                                                               \
    }

DEFINE_HANDLER(offset_commit, stele_groups_commit)
DEFINE_HANDLER(share_state, stele_groups_share_state)
DEFINE_HANDLER(offset_delete, stele_groups_delete_offsets)
DEFINE_HANDLER(delete_group, stele_groups_delete)
DEFINE_SET_ERROR(offset_fetch)
DEFINE_SET_ERROR(describe_group)
DEFINE_SET_ERROR(group_heartbeat)

static void hurry(struct stele_server_call *call)
{
    struct group_call *group = call->state;
    call->hurry = NULL;
    stele_coordinator_hurry(&group->group.request);
}

/* OffsetFetch. */

static enum stele_err run_fetch(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct group_call *group = call_of(request);
    struct stele_server_call *call = group->call;
    const bool may_hold = request->runs_again && request->reason != STELE_RUN_EXPIRED;
    const int64_t left_ms = may_hold ? UNSTABLE_HOLD_MS - request->held_us / 1000 : 0;
    struct stele_group_step step = stele_group_request_step(&group->group, coordinator, &call->arena);
    step.is_kafka = call->parent != NULL;
    step.waiter = left_ms > 0 ? &group->group.waiter : NULL;
    stele_list_init(&group->group.waiter.link);
    enum stele_err err = stele_groups_fetch_offsets(coordinator->machine, &step, &call->request.body.offset_fetch,
                                                    &call->response.body.offset_fetch);
    request->wait_offset = step.wait_offset;
    request->hold_ms = stele_list_is_empty(&group->group.waiter.link) ? 0 : left_ms;
    return err;
}

static void fetch_released(struct stele_coordinator_request *request)
{
    stele_list_remove(&call_of(request)->group.waiter.link);
}

void stele_handle_offset_fetch(struct stele_server_call *call)
{
    struct group_call *group = begin(call, call->request.body.offset_fetch.group_id, offset_fetch_error);
    if (group == NULL)
        return;
    group->group.request.run = run_fetch;
    group->group.request.runs_again = call->request.body.offset_fetch.require_stable && !call->is_hurried;
    call->hurry = group->group.request.runs_again ? hurry : NULL;
    group->group.request.released = fetch_released;
    stele_coordinator_submit(&group->group.request);
}

/* DescribeGroup. */

static enum stele_err run_describe(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct stele_server_call *call = call_of(request)->call;
    struct stele_group_step step = stele_group_step_now(coordinator, &call->arena);
    enum stele_err err = stele_groups_describe(coordinator->machine, &step, &call->request.body.describe_group,
                                               &call->response.body.describe_group);
    call->response.body.describe_group.coordinator_id = call->shard->node->node_id;
    request->wait_offset = step.wait_offset;
    return err;
}

/* Of the partitions of stele_groups_visit_unread, only those that may have records are shown. Returns the new count. */
static size_t drop_empty_unread(struct stele_group_offset *offsets, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (offsets[i].offset >= 0 || offsets[i].commit_time_ms >= 0 || !offsets[i].is_caught_up)
            offsets[kept++] = offsets[i];
    }
    return kept;
}

/* If there is an ACL filter, that makes the sentences. */
static void lag_measured(struct stele_lag_query *query)
{
    struct group_call *group = STELE_CONTAINER_OF(query, struct group_call, lag);
    const bool is_filtered = group->call->access != NULL && group->call->access->filter != NULL;
    for (size_t i = 0; !is_filtered && i < query->count; i++) {
        if (query->offsets[i].share_count > 0)
            stele_letter_fault_explain(stele_access_writable(query->offsets[i].shares), query->arena);
    }
    struct stele_describe_group_response *response = &group->call->response.body.describe_group;
    if (response->member_count == 0 && !response->is_share)
        response->offset_count = drop_empty_unread(query->offsets, query->count);
    finish(&group->group.request);
}

static void cancel_lag(struct stele_server_call *call)
{
    stele_lag_cancel(&((struct group_call *)call->state)->lag);
}

static void describe_letters(struct stele_server_call *call)
{
    struct stele_describe_group_response *response = &call->response.body.describe_group;
    struct stele_share_config config;
    stele_share_config_of(call->shard, call->request.body.describe_group.group_id, &config);
    response->letter_topic =
        stele_arena_string(&call->arena, config.dead_letter_topic, strlen(config.dead_letter_topic));
    if (response->letter_topic != NULL)
        response->letters_cause = (int32_t)stele_share_letters_cause(call->shard, response->letter_topic,
                                                                     response->offsets, response->offset_count);
}

static void described(struct stele_coordinator_request *request)
{
    struct group_call *group = call_of(request);
    struct stele_server_call *call = group->call;
    struct stele_describe_group_response *response = &call->response.body.describe_group;
    if (request->error.err == STELE_OK && response->is_share)
        describe_letters(call);
    bool wants_lag =
        request->error.err == STELE_OK && call->request.body.describe_group.with_lag && response->offset_count > 0;
    struct stele_group_offset *offsets =
        wants_lag ? stele_arena_array(&call->arena, response->offset_count, sizeof(*offsets)) : NULL;
    if (offsets == NULL) {
        finish(request);
        return;
    }
    response->offsets = memcpy(offsets, response->offsets, response->offset_count * sizeof(*offsets));
    group->lag = (struct stele_lag_query){.arena = &call->arena,
                                          .offsets = offsets,
                                          .count = response->offset_count,
                                          .share_group_id =
                                              response->is_share ? call->request.body.describe_group.group_id : NULL,
                                          .done = lag_measured};
    call->release = cancel_lag;
    stele_lag_measure(call->shard, &group->lag);
}

void stele_handle_describe_group(struct stele_server_call *call)
{
    struct group_call *group = begin(call, call->request.body.describe_group.group_id, describe_group_error);
    if (group == NULL)
        return;
    group->group.request.run = run_describe;
    group->group.request.done = described;
    stele_coordinator_submit(&group->group.request);
}

/* GroupHeartbeat. */

static enum stele_err run_heartbeat(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct group_call *group = call_of(request);
    struct stele_server_call *call = group->call;
    const struct stele_group_heartbeat_request *heartbeat = &call->request.body.group_heartbeat;
    struct stele_group_heartbeat_response *response = &call->response.body.group_heartbeat;
    struct stele_group_step step = stele_group_request_step(&group->group, coordinator, &call->arena);
    step.connection_id = group->connection_id;
    step.policy = stele_migration_policy_of(call->shard->node);
    struct stele_authorizer viewer;
    stele_access_limit_step(call, coordinator->all->shard, &viewer, &step);
    step.waiter = heartbeat->max_wait_ms > 0 ? &group->group.waiter : NULL;
    stele_list_init(&group->group.waiter.link);
    enum stele_err err =
        stele_heartbeat_step(coordinator->all->shard, coordinator->machine, &step, heartbeat, response);
    request->wait_offset = step.wait_offset;
    if (!stele_list_is_empty(&group->group.waiter.link))
        request->hold_ms = stele_max_i64(stele_min_i64(heartbeat->max_wait_ms, response->heartbeat_interval_ms), 1);
    else if (heartbeat->max_wait_ms > 0) /* the coordinator can reach a member only through a held heartbeat */
        response->next_heartbeat_ms = (int32_t)stele_min_i64(response->next_heartbeat_ms, UNHELD_HEARTBEAT_MS);
    return err;
}

static void heartbeat_refused(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    stele_groups_heartbeat_refused(coordinator->machine, &call_of(request)->call->request.body.group_heartbeat);
}

static void heartbeat_released(struct stele_coordinator_request *request)
{
    struct group_call *group = call_of(request);
    struct stele_group_heartbeat_response *response = &group->call->response.body.group_heartbeat;
    int64_t left_ms = group->group.is_woken ? 0 : stele_max_i64(request->hold_ms - request->held_us / 1000, 0);
    stele_list_remove(&group->group.waiter.link);
    response->next_heartbeat_ms =
        (int32_t)stele_min_i64(stele_min_i64(left_ms, HURRIED_HEARTBEAT_MS), response->next_heartbeat_ms);
}

static int64_t connection_id_of(const struct stele_session *session)
{
    return session->id * session->shard->node->shard_count + session->shard->index;
}

/* In a join, no field can mean "unchanged". */
static void complete_join(struct stele_group_heartbeat_request *request)
{
    enum { REBALANCE_TIMEOUT_MS = 300000 }; /* the default of max.poll.interval.ms */
    if (request->rebalance_timeout_ms == -1 && !request->is_share)
        request->rebalance_timeout_ms = REBALANCE_TIMEOUT_MS;
    if (request->topic_count > 0 || (request->pattern != NULL && request->pattern[0] != 0))
        request->has_subscription = true;
}

void stele_handle_group_heartbeat(struct stele_server_call *call)
{
    if (!call->session->is_kafka && call->request.body.group_heartbeat.member_epoch == STELE_EPOCH_JOIN)
        complete_join(&call->request.body.group_heartbeat);
    struct group_call *group = begin(call, call->request.body.group_heartbeat.group_id, group_heartbeat_error);
    if (group == NULL)
        return;
    call->session->has_group_members = true;
    call->hurry = hurry;
    group->connection_id = connection_id_of(call->session);
    group->group.request.writes = call->request.body.group_heartbeat.member_epoch <= STELE_EPOCH_JOIN;
    group->group.request.run = run_heartbeat;
    group->group.request.refused = heartbeat_refused;
    group->group.request.released = heartbeat_released;
    stele_coordinator_submit(&group->group.request);
}

/* A closed connection is reported to every data shard in turn. */

static void notice_home(struct stele_visit *visit)
{
    struct stele_session *session = STELE_CONTAINER_OF(visit, struct stele_session, members_visit);
    session->is_telling_members = false;
    stele_session_unref(session);
}

static void notice_arrived(struct stele_visit *visit, struct stele_shard *shard)
{
    stele_group_service_disconnected(stele_group_service_on(shard),
                                     connection_id_of(STELE_CONTAINER_OF(visit, struct stele_session, members_visit)));
}

void stele_session_members_closed(struct stele_session *session)
{
    session->refs++;
    session->is_telling_members = true;
    session->members_visit = (struct stele_visit){.home = session->shard, .each = notice_arrived, .done = notice_home};
    stele_visit_begin(&session->members_visit);
}
