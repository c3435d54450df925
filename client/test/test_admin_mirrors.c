/* The admin calls on mirrors, against the mirror "m" of the topic "t". test_mirror_compare.c covers the batches. */
#include "client/test/peer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct stele_setting quick[] = {{"request.timeout.ms", "2000"}, {NULL, NULL}};

static struct peer peer;
static struct stele_client *client;
static struct {
    struct stele_described_mirror mirror;
    struct stele_mirror_topic topics[2];
    struct stele_mirror_partition reports[2]; /* node 1 sends both */
    struct stele_described_partition partitions[PEER_PARTITIONS];
    struct stele_described_topic topic;
    struct stele_source_partition sources[2];
    size_t source_count;
    struct stele_mirror_finding findings[2]; /* of the controller's comparison */
    size_t finding_count;
    int64_t unlisted;
    bool is_old; /* the controller does not compare */
    int throttled_fetches;
    enum stele_err refusal;
    int changes;
    struct stele_mirror_loss loss; /* the last of the request, without its topic */
    size_t loss_count;
    char change[128];
} script;

static void alter(const struct stele_alter_mirror_request *request, struct stele_alter_mirror_response *response)
{
    if (request->compares_only) {
        assert_true(request->validate_only);
        *response = (struct stele_alter_mirror_response){.is_compared = !script.is_old,
                                                         .differences = script.findings,
                                                         .difference_count = script.finding_count,
                                                         .unlisted_differences = script.unlisted};
        return;
    }
    script.changes++;
    script.loss_count = request->loss_count;
    if (request->loss_count > 0)
        script.loss = request->losses[request->loss_count - 1];
    (void)snprintf(script.change, sizeof(script.change), "%d %s '%s' %lld %s %zu%s", (int)request->action,
                   request->definition.bootstrap, request->definition.groups,
                   (long long)request->definition.bytes_per_s, request->changed_count > 0 ? request->changed[0] : "-",
                   request->topic_count, request->validate_only ? " dry" : "");
    *response = (struct stele_alter_mirror_response){.err = script.refusal,
                                                     .message = script.refusal != STELE_OK ? "the source is down" : "",
                                                     .topics = script.topics,
                                                     .topic_count = 1,
                                                     .partitions = script.reports,
                                                     .partition_count = 2};
}

static void admin(struct peer *self, const struct stele_request *request, struct stele_response *response)
{
    static const struct stele_described_setting policy = {.name = "cleanup.policy", .value = "delete"};
    const enum stele_api api = request->header.api;
    if (api == STELE_API_ALTER_MIRROR) {
        alter(&request->body.alter_mirror, &response->body.alter_mirror);
    } else if (api == STELE_API_DESCRIBE_MIRRORS) {
        response->body.describe_mirrors =
            (struct stele_describe_mirrors_response){.mirrors = &script.mirror, .mirror_count = 1};
    } else if (api == STELE_API_MIRROR_PROGRESS) {
        response->body.mirror_progress = (struct stele_mirror_progress_response){
            .partitions = script.reports, .partition_count = self->last_admin_node <= 1 ? 2 : 0};
    } else if (api == STELE_API_DESCRIBE_TOPIC) {
        response->body.describe_topic =
            (struct stele_describe_topic_response){.topics = &script.topic, .topic_count = 1};
    } else if (api == STELE_API_DESCRIBE_MIRROR_SOURCE) {
        response->body.describe_mirror_source = (struct stele_describe_mirror_source_response){
            .partitions = script.sources, .partition_count = script.source_count};
    } else if (api == STELE_API_FETCH_MIRROR_SOURCE && script.throttled_fetches > 0) {
        script.throttled_fetches--;
        response->body.fetch_mirror_source =
            (struct stele_fetch_mirror_source_response){.err = STELE_THROTTLING_QUOTA_EXCEEDED, .throttle_ms = 5000};
    } else if (api == STELE_API_FETCH_MIRROR_SOURCE) {
        response->body.fetch_mirror_source =
            (struct stele_fetch_mirror_source_response){.err = script.refusal,
                                                        .start_offset = script.sources[0].start_offset,
                                                        .end_offset = script.sources[0].end_offset};
    } else {
        assert_int_equal(api, STELE_API_DESCRIBE_SETTINGS);
        response->body.describe_settings =
            (struct stele_describe_settings_response){.settings = &policy, .setting_count = 1};
    }
}

/* Both sides of partition 0 are empty at offset 10. */
static int set_up(void **state)
{
    (void)state;
    peer_init(&peer);
    peer.admin = admin;
    peer.logs[0].start_offset = peer.logs[0].end_offset = 10;
    memset(&script, 0, sizeof(script));
    script.topics[0] =
        (struct stele_mirror_topic){.name = "t", .partition_count = 1, .state = STELE_MIRROR_COPYING, .is_bound = true};
    script.topics[1] =
        (struct stele_mirror_topic){.name = "u", .err = STELE_TOPIC_ALREADY_EXISTS, .message = "it exists"};
    script.mirror = (struct stele_described_mirror){.definition.name = "m", .topics = script.topics, .topic_count = 1};
    script.reports[0] = (struct stele_mirror_partition){.topic = "t",
                                                        .leader_id = 1,
                                                        .leader_epoch = 2,
                                                        .state = STELE_MIRROR_COPYING,
                                                        .high_watermark = 10,
                                                        .source_end_offset = 15};
    script.reports[1] = script.reports[0]; /* from an earlier epoch */
    script.reports[1].leader_epoch = 1;
    script.reports[1].stop = STELE_MIRROR_DIVERGED;
    for (int32_t i = 0; i < PEER_PARTITIONS; i++)
        script.partitions[i] = (struct stele_described_partition){.partition = i, .leader_id = i < 3 ? i + 1 : -1};
    script.topic = (struct stele_described_topic){.name = "t", .partitions = script.partitions, .partition_count = 4};
    script.sources[0] = (struct stele_source_partition){.topic = "t", .start_offset = 10, .end_offset = 10};
    script.sources[1] = (struct stele_source_partition){.topic = "t", .partition = 1};
    script.source_count = 1;
    client = NULL;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stele_client_free(client);
    peer_deinit(&peer);
    return 0;
}

static void test_changes(void **state)
{
    static const struct stele_setting definition[] = {{"bootstrap.servers", "k:1"}, {"topics", "t"}, {NULL, NULL}};
    static const struct stele_setting throttle[] = {{"throttle.bytes", "7"}, {NULL, NULL}};
    static const struct stele_setting bad[][2] = {{{"throttle.bytes", "-1"}},
                                                  {{"replication.factor", "2147483648"}},
                                                  {{"paused", "yes"}},
                                                  {{"topics", NULL}},
                                                  {{"nothing", ""}}};
    static const char *const topics[] = {"t", NULL};
    struct stele_mirror_outcome *outcome = NULL;
    (void)state;
    client = peer_client(&peer, quick);
    assert_int_equal(stele_mirror_create(client, "m", definition, STELE_MIRROR_DRY_RUN, NULL).code, 0);
    assert_string_equal(script.change, "0 k:1 '.*' 0 - 0 dry");
    assert_int_equal(stele_mirror_create(client, "m", definition, STELE_MIRROR_FAIL_BACK, NULL).code, 0);
    assert_string_equal(script.change, "6 k:1 '.*' 0 - 0");
    assert_int_equal(stele_mirror_alter(client, "m", throttle, 0, NULL).code, 0);
    assert_string_equal(script.change, "1  '' 7 bytes_per_s 0");

    script.changes = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(bad); i++)
        assert_int_equal(stele_mirror_alter(client, "m", bad[i], 0, NULL).code, STELE_INVALID_ARGUMENT);
    assert_int_equal(stele_mirror_create(client, "m", throttle, 0, NULL).code, STELE_INVALID_ARGUMENT);
    assert_int_equal(stele_mirror_act(client, "m", STELE_MIRROR_DO_FAILOVER, topics + 1, 0, NULL).code,
                     STELE_INVALID_ARGUMENT);
    assert_int_equal(script.changes, 0);

    script.refusal = STELE_UNREACHABLE; /* of the source, so it is not retried */
    const struct stele_result result = stele_mirror_act(client, "m", STELE_MIRROR_DO_PROMOTE, topics, 0, &outcome);
    assert_string_equal(result.text, "the source is down");
    assert_string_equal(script.change, "3  '' 0 - 1");
    assert_int_equal(script.changes, 1);
    assert_int_equal(outcome->partitions[0]->lag_records, 5);
    stele_mirror_outcome_free(outcome);

    script.reports[0].source_end_offset = script.reports[1].source_end_offset = 10;
    script.reports[0].contact_age_ms = 60000;
    (void)stele_mirror_act(client, "m", STELE_MIRROR_DO_PROMOTE, topics, 0, &outcome);
    assert_true(outcome->partitions[0]->lag_records == -1 && outcome->partitions[1]->lag_records == -1);
    stele_mirror_outcome_free(outcome);

    script.refusal = STELE_OK;
    script.reports[0].diverged_offset = 4;
    script.reports[0].end_offset = 10;
    script.reports[1].diverged_offset = -1;
    assert_int_equal(stele_mirror_truncate(client, "m", topics, NULL, STELE_MIRROR_DRY_RUN, &outcome).code, 0);
    assert_string_equal(script.change, "5  '' 0 - 1 dry");
    assert_int_equal(stele_mirror_truncate(client, "m", topics, outcome, 0, NULL).code, 0);
    assert_true(script.loss_count == 1 && script.loss.first_offset == 4 && script.loss.end_offset == 10);
    stele_mirror_outcome_free(outcome);
}

static void expect_states(const char *expected)
{
    struct stele_mirror_descriptions *mirrors = NULL;
    char found[128] = "";
    assert_int_equal(stele_mirror_describe(client, "m", STELE_MIRROR_WITH_PARTITIONS, &mirrors).code, 0);
    for (size_t i = 0, at = 0; i < mirrors->mirrors[0]->partition_count; i++)
        at += (size_t)snprintf(found + at, sizeof(found) - at, "%s ", mirrors->mirrors[0]->partitions[i]->state);
    assert_non_null(strstr(mirrors->mirrors[0]->partitions[2]->text, "node 3, sent no report"));
    stele_mirror_descriptions_free(mirrors);
    assert_string_equal(found, expected);
}

static void test_no_partition_is_dropped(void **state)
{
    (void)state;
    peer_cluster(&peer, 3);
    peer_down(&peer, 3);
    client = peer_client(&peer, quick);
    script.topics[0].partition_count = 4;
    expect_states("copying no-report no-report no-leader ");
    script.topics[0].state = script.reports[0].state = STELE_MIRROR_PROMOTING;
    expect_states("promoting promoted no-report no-leader ");
}

/* `expected` is the start of "KIND: TEXT" of the only difference, or "" for none. */
static void expect_verdict(const char *expected)
{
    struct stele_mirror_verdict *verdict = NULL;
    char found[256] = "";
    assert_string_equal(stele_mirror_verify(client, "m", NULL, 500, NULL, NULL, &verdict).text, "");
    if (verdict->difference_count > 0)
        (void)snprintf(found, expected[0] != 0 ? strlen(expected) + 1 : sizeof(found), "%s: %s",
                       verdict->differences[0]->kind, verdict->differences[0]->text);
    const size_t count = verdict->difference_count;
    stele_mirror_verdict_free(verdict);
    assert_string_equal(found, expected);
    assert_true(count <= 1);
}

static void test_verify_topics(void **state)
{
    (void)state;
    peer_cluster(&peer, 1); /* so that the client knows whom to ask for the progress */
    client = peer_client(&peer, quick);
    expect_verdict("");
    script.mirror.topic_count = 2;
    expect_verdict("topic: it matches, but is not copied: it exists");
    script.mirror.topic_count = script.source_count = 0;
    expect_verdict("unchecked: the mirror has no topics");
    script.mirror.topic_count = 1;
    script.source_count = 2;
    expect_verdict("topic: it has 2 partitions at the source and 1 in the copy");
    script.sources[1] =
        (struct stele_source_partition){.topic = "v", .partition = -1, .err = STELE_UNKNOWN_TOPIC_OR_PARTITION};
    expect_verdict("topic: it matches, but is not copied");
    script.mirror.definition.is_paused = true;
    expect_verdict("topic: it matches, but is not copied: the mirror is paused");
    script.mirror.definition.is_paused = false;
    script.source_count = 1;
    script.reports[0].stop = STELE_MIRROR_DIVERGED;
    expect_verdict("records: the partition has stopped as diverged");
    script.reports[0].stop = STELE_MIRROR_RUNNING;
    script.refusal = STELE_TOPIC_AUTHORIZATION_FAILED;
    expect_verdict("unchecked: the source cannot be read");
    script.refusal = STELE_OK;
    script.sources[0].start_offset = script.sources[0].end_offset = 12;
    expect_verdict("behind: the copy ends here");
    script.sources[0].err = STELE_INCONSISTENT_TOPIC_ID;
    expect_verdict("topic: the source has deleted or re-created the topic");
}

static void test_verify_takes_the_controllers_findings(void **state)
{
    static const char *const accepted[] = {"topic:*", NULL};
    struct stele_mirror_verdict *verdict = NULL;
    (void)state;
    client = peer_client(&peer, quick);
    script.is_old = true;
    expect_verdict("unchecked: configs, log start offsets, group offsets and ACLs are not compared: a node runs");
    script.is_old = false;
    script.unlisted = 7;
    expect_verdict("unchecked: 7 more are not listed");
    script.unlisted = 0;
    script.findings[0] = (struct stele_mirror_finding){.kind = "group", .name = "group:g", .text = "only here"};
    script.finding_count = 1;
    expect_verdict("group: only here");

    script.findings[1] = (struct stele_mirror_finding){.kind = "topic", .name = "topic:u", .text = "found twice"};
    script.finding_count = script.mirror.topic_count = 2;
    assert_int_equal(stele_mirror_verify_accepting(client, "m", NULL, accepted, 0, NULL, NULL, &verdict).code, 0);
    assert_true(verdict->difference_count == 2 && verdict->accepted_count == 1);
    assert_true(verdict->differences[0]->is_accepted && strcmp(verdict->differences[0]->name, "topic:u") == 0);
    stele_mirror_verdict_free(verdict);
}

/* Each pause is longer than request.timeout.ms. */
static void test_verify_waits_for_a_quota(void **state)
{
    (void)state;
    client = peer_client(&peer, quick);
    script.throttled_fetches = 100;
    expect_verdict("");
    assert_int_equal(script.throttled_fetches, 0);
    script.throttled_fetches = 1000;
    expect_verdict("unchecked: the source cannot be read");
}

static void test_memory(void **state)
{
    (void)state;
    script.mirror.topic_count = 2;
    for (int64_t at = 1;; at++) {
        struct stele_mirror_verdict *verdict = NULL;
        struct stele_mirror_outcome *outcome = NULL;
        struct stele_client *own = peer_client(&peer, quick);
        stele_test_mem_fail(&peer.env.mem, at, false);
        (void)stele_mirror_act(own, "m", STELE_MIRROR_DO_FAILOVER, NULL, 0, &outcome);
        const struct stele_result result = stele_mirror_verify(own, "m", NULL, 0, NULL, NULL, &verdict);
        const bool has_failed = peer.env.mem.has_failed;
        stele_test_mem_fail(&peer.env.mem, 0, false);
        assert_true(result.code == STELE_NO_MEMORY || (result.code == 0 && verdict->difference_count > 0));
        stele_mirror_outcome_free(outcome);
        stele_mirror_verdict_free(verdict);
        stele_client_free(own);
        if (!has_failed)
            break;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_changes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_no_partition_is_dropped, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_verify_topics, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_verify_takes_the_controllers_findings, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_verify_waits_for_a_quota, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_memory, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
