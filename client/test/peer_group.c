#include "client/test/peer_group.h"

#include <stdio.h>
#include <string.h>

static void say(struct peer_group *group, const char *format, ...) STELE_PRINTF(2, 3);

static void say(struct peer_group *group, const char *format, ...)
{
    size_t used = strlen(group->log);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(group->log + used, sizeof(group->log) - used, format, args);
    va_end(args);
}

/* The coordinator */

static enum stele_err next_err(struct group_script *script)
{
    enum stele_err err = script->count > 0 ? script->errs[0] : STELE_OK;
    if (script->count > 0)
        memmove(script->errs, script->errs + 1, (size_t)--script->count * sizeof(script->errs[0]));
    return err;
}

static enum stele_err check(struct peer_group *group, struct group_script *script)
{
    if (group->peer.node_count > 0 && group->peer.last_admin_node != group->coordinator_id)
        return STELE_NOT_COORDINATOR;
    return group->lasting_err != STELE_OK ? group->lasting_err : next_err(script);
}

static const char *message_of(enum stele_err err)
{
    return err == STELE_OK ? "" : "the node's words";
}

static void on_find(struct peer_group *group, struct stele_find_coordinator_response *response)
{
    *response = (struct stele_find_coordinator_response){
        .err = group->coordinator_id < 0 ? STELE_COORDINATOR_NOT_AVAILABLE : next_err(&group->finds),
        .node_id = group->coordinator_id,
        .host = "unreachable",
        .port = 9};
    response->message = message_of(response->err);
    if (group->peer.node_count == 0 || response->err != STELE_OK)
        return;
    response->host = peer_node(&group->peer, group->coordinator_id)->host;
    response->port = group->coordinator_id;
}

static void note_owned(struct peer_group *group, const struct stele_group_heartbeat_request *request)
{
    unsigned owned = 0;
    for (size_t i = 0; i < request->owned_count; i++) {
        for (size_t j = 0; j < request->owned[i].partition_count; j++)
            owned |= 1U << request->owned[i].partitions[j];
    }
    assert_true(request->member_epoch > 0 || owned == 0);
    if (request->has_subscription && request->member_epoch > 0)
        owned |= group->owned; /* like a node after a reconnect, it accepts no revocation from a full heartbeat */
    if (owned != group->owned && request->member_epoch > 0) {
        say(group, "owns");
        for (int p = 0; p < PEER_PARTITIONS; p++) {
            if ((owned >> p & 1) != 0)
                say(group, " %d", p);
        }
        say(group, "; ");
    }
    group->owned = owned;
}

static void on_heartbeat(struct peer_group *group, const struct stele_group_heartbeat_request *request,
                         struct stele_group_heartbeat_response *response)
{
    static int32_t partitions[PEER_PARTITIONS];
    static struct stele_topic_partitions topic;
    group->heartbeat_count++;
    response->err = check(group, &group->heartbeats);
    response->message = message_of(response->err);
    if (response->err != STELE_OK)
        return;
    if (request->member_epoch < 0) {
        say(group, request->member_epoch == -1 ? "leave; " : "leave-static; ");
        return;
    }
    if (request->member_epoch == 0) {
        assert_true(request->has_subscription);
        say(group, "join; ");
        group->epoch++;
    }
    if (request->has_subscription) {
        group->full_count++;
        group->session_ms = request->session_timeout_ms;
        group->rebalance_ms = request->rebalance_timeout_ms;
        (void)snprintf(group->subscription, sizeof(group->subscription), "%s/%s",
                       request->topic_count > 0 ? request->topics[request->topic_count - 1] : "", request->pattern);
        (void)snprintf(group->assignor, sizeof(group->assignor), "%s",
                       request->assignor != NULL ? request->assignor : "-");
    }
    if (request->has_owned)
        note_owned(group, request);
    topic = (struct stele_topic_partitions){
        .topic_id = group->peer.topic_id, .topic = group->hides_name ? "" : "t", .partitions = partitions};
    for (int32_t p = 0; p < PEER_PARTITIONS; p++) {
        if ((group->assignment >> p & 1) != 0)
            partitions[topic.partition_count++] = p;
    }
    response->member_epoch = group->epoch;
    response->heartbeat_interval_ms = response->next_heartbeat_ms = 100;
    response->disconnect_grace_ms = GROUP_GRACE_MS;
    response->has_assignment = request->has_subscription || request->member_epoch != group->epoch;
    response->assignment = &topic;
    response->assignment_count = response->has_assignment && topic.partition_count > 0;
}

static enum stele_err check_epoch(const struct peer_group *group, enum stele_err err, int32_t epoch)
{
    return err == STELE_OK && epoch != -1 && epoch != group->epoch ? STELE_STALE_MEMBER_EPOCH : err;
}

static void on_commit(struct peer_group *group, const struct stele_offset_commit_request *request,
                      struct stele_offset_commit_response *response)
{
    static struct stele_group_partition_result results[PEER_PARTITIONS];
    assert_int_equal(request->member_epoch == -1, request->member_id[0] == 0);
    assert_in_range(request->partition_count, 1, PEER_PARTITIONS);
    response->err = check_epoch(group, check(group, &group->commits), request->member_epoch);
    response->message = message_of(response->err);
    if (response->err != STELE_OK)
        return;
    say(group, request->member_epoch == -1 ? "outsider-commit" : "commit");
    for (size_t i = 0; i < request->partition_count; i++) {
        const struct stele_commit_partition *commit = &request->partitions[i];
        bool fits = strlen(commit->metadata) < sizeof(group->metadata[0]);
        enum stele_err err = fits ? STELE_OK : STELE_OFFSET_METADATA_TOO_LARGE;
        results[i] = (struct stele_group_partition_result){err, message_of(err), commit->topic, commit->partition};
        if (!fits)
            continue;
        say(group, " %d@%lld", commit->partition, (long long)commit->offset);
        group->committed[commit->partition] = commit->offset;
        group->committed_epochs[commit->partition] = commit->leader_epoch;
        (void)snprintf(group->metadata[commit->partition], sizeof(group->metadata[0]), "%s", commit->metadata);
    }
    say(group, "; ");
    response->results = results;
    response->result_count = request->partition_count;
}

static void on_offset_fetch(struct peer_group *group, const struct stele_offset_fetch_request *request,
                            struct stele_offset_fetch_response *response)
{
    static struct stele_group_offset offsets[PEER_PARTITIONS];
    response->err = check_epoch(group, check(group, &group->fetches), request->member_epoch);
    response->message = message_of(response->err);
    response->offsets = offsets;
    response->offset_count = request->all_partitions ? PEER_PARTITIONS : request->partition_count;
    for (size_t i = 0; i < response->offset_count; i++) {
        int32_t p = request->all_partitions ? (int32_t)i : request->partitions[i].partition;
        offsets[i] = (struct stele_group_offset){.topic = "t",
                                                 .topic_id = group->committed_topic_id,
                                                 .partition = p,
                                                 .offset = group->committed[p],
                                                 .leader_epoch = group->committed_epochs[p],
                                                 .metadata = group->metadata[p]};
    }
}

static void coordinate(struct peer *peer, const struct stele_request *request, struct stele_response *response)
{
    struct peer_group *group = STELE_CONTAINER_OF(peer, struct peer_group, peer);
    if (request->header.api == STELE_API_FIND_COORDINATOR)
        on_find(group, &response->body.find_coordinator);
    else if (request->header.api == STELE_API_GROUP_HEARTBEAT)
        on_heartbeat(group, &request->body.group_heartbeat, &response->body.group_heartbeat);
    else if (request->header.api == STELE_API_OFFSET_COMMIT)
        on_commit(group, &request->body.offset_commit, &response->body.offset_commit);
    else if (request->header.api == STELE_API_OFFSET_FETCH)
        on_offset_fetch(group, &request->body.offset_fetch, &response->body.offset_fetch);
    else
        fail_msg("the coordinator has no script for api %d", (int)request->header.api);
}

void group_assign(struct peer_group *group, unsigned assignment)
{
    group->assignment = assignment;
    group->epoch++;
}

void group_append(struct peer_group *group, int32_t partition, int count)
{
    static const struct stele_batch_options plain = {
        .partition_leader_epoch = -1, .producer_id = -1, .producer_epoch = -1, .base_sequence = -1};
    peer_append(&group->peer, partition, count, &plain);
}

int group_set_up(void **state)
{
    static struct peer_group group;
    memset(&group, 0, sizeof(group));
    peer_init(&group.peer);
    group.peer.admin = coordinate;
    group.peer.partition_count = PEER_PARTITIONS;
    group.coordinator_id = 1;
    group.committed_topic_id = group.peer.topic_id;
    for (int p = 0; p < PEER_PARTITIONS; p++)
        group.committed[p] = group.committed_epochs[p] = -1;
    *state = &group;
    return 0;
}

void group_free(struct peer_group *group)
{
    stele_group_consumer_free(group->consumer);
    stele_client_free(group->client);
    group->consumer = NULL;
    group->client = NULL;
}

int group_tear_down(void **state)
{
    struct peer_group *group = *state;
    group_free(group);
    peer_deinit(&group->peer);
    return 0;
}

/* The application */

static void on_rebalance(void *arg, const struct stele_rebalance *event)
{
    static const char *const kinds[] = {"", "assigned", "revoked", "lost"};
    struct peer_group *group = arg;
    say(group, "%s", kinds[event->kind]);
    for (size_t i = 0; i < event->partition_count; i++) {
        assert_string_equal(event->partitions[i].topic, "t");
        say(group, " %d@%lld", event->partitions[i].partition, (long long)event->partitions[i].offset);
    }
    say(group, "; ");
    if (event->kind == STELE_REBALANCE_LOST)
        (void)snprintf(group->reason, sizeof(group->reason), "%s", event->reason);
    if (group->in_rebalance != NULL)
        group->in_rebalance(group, event);
}

void group_commit_logged(void *arg, const struct stele_commit_report *report)
{
    say(arg, "done");
    for (size_t i = 0; i < report->offset_count; i++)
        say(arg, " %d", report->codes[i]);
    say(arg, "; ");
}

void group_open(struct peer_group *group, const struct stele_setting *settings)
{
    struct stele_result result;
    group->client = peer_client(&group->peer, GROUP_SETTINGS({"group.id", "g"}, {"auto.offset.reset", "earliest"}));
    group->consumer = stele_group_consumer_new(group->client, settings, &result);
    assert_int_equal(result.code, 0);
    stele_group_consumer_on_rebalance(group->consumer, on_rebalance, group);
}

void group_join(struct peer_group *group, const struct stele_setting *settings, unsigned assignment)
{
    group_open(group, settings);
    group->assignment = assignment;
    assert_int_equal(stele_group_consumer_subscribe(group->consumer, (const char *const[]){"t", NULL}).code, 0);
    group_idle(group, 200);
    assert_int_equal(group->owned, assignment);
    group->log[0] = 0;
}

int64_t group_now_ms(const struct peer_group *group)
{
    return group->peer.env.mono_us / 1000;
}

void group_idle(struct peer_group *group, int ms)
{
    struct stele_record_view record;
    struct stele_result result = stele_group_consumer_next(group->consumer, ms, &record, NULL);
    if (result.code != STELE_REQUEST_TIMED_OUT)
        fail_msg("next gave %d (%s) after: %s", result.code, result.text, group->log);
}

void group_poll(struct peer_group *group, int ms)
{
    for (int64_t until_ms = group_now_ms(group) + ms; group_now_ms(group) < until_ms;)
        (void)stele_client_poll(group->client, (int)(until_ms - group_now_ms(group)));
}

void group_expect_record(struct peer_group *group, int32_t partition, int64_t offset)
{
    struct stele_record_view record;
    const char *topic = NULL;
    struct stele_result result = stele_group_consumer_next(group->consumer, 5000, &record, &topic);
    if (result.code != 0)
        fail_msg("next gave %d (%s) after: %s", result.code, result.text, group->log);
    assert_string_equal(topic, "t");
    assert_int_equal(record.partition, partition);
    assert_int_equal(record.offset, offset);
}

void group_expect(struct peer_group *group, const char *log)
{
    assert_string_equal(group->log, log);
    group->log[0] = 0;
}

void group_expect_error(struct stele_result result, enum stele_err err, const char *text)
{
    if (result.code != (int)err || strstr(result.text, text) == NULL)
        fail_msg("expected %d (%s), got %d (%s)", (int)err, text, result.code, result.text);
}
