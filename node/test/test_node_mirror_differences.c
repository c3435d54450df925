/* The comparison of a mirror's two sides, between two single nodes: each change of either side that it must find, and
 * what a promotion and a failover do about it. */
#include "node/access/access.h"
#include "node/node_struct.h"
#include "node/partition/partition_struct.h"
#include "node/test/world_pair.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { POLL_MS = 2500 };

#define NAMES(...)                                                                                                     \
    (const char *[])                                                                                                   \
    {                                                                                                                  \
        __VA_ARGS__                                                                                                    \
    }
#define ONLY(name) .topics = NAMES(name), .topic_count = 1
#define ACCEPT(name) .accepted = NAMES(name), .accepted_count = 1
#define ACT(test, what, ...) act(test, (struct stele_alter_mirror_request){.action = STELE_MIRROR_##what, __VA_ARGS__})
#define COMPARE(test, ...) ACT(test, FAILOVER, .validate_only = true, .compares_only = true, __VA_ARGS__)

struct test {
    struct world_pair *pair;
    struct pair_side *source, *copy;
};

static const struct stele_image_topic *topic_of(const struct pair_side *side, const char *name)
{
    return stele_image_topic_named(&side->world->node->control.mlog.image, name);
}

static struct stele_alter_mirror_response act(const struct test *test, struct stele_alter_mirror_request body)
{
    body.definition.name = "m";
    return pair_side_ask(test->copy,
                         (struct stele_request){.header.api = STELE_API_ALTER_MIRROR, .body.alter_mirror = body})
        .body.alter_mirror;
}

static void create_topic(struct pair_side *side, const char *name)
{
    node_conn_send_create(side->conn, name, 1, NULL, 0);
    assert_ok(pair_side_take(side).body.create_topic.err);
}

static void set_config(struct pair_side *side, const char *topic, const char *name, const char *value)
{
    const struct stele_altered_setting setting = {.name = name, .value = value};
    const struct stele_alter_settings_request body = {
        topic[0] != 0 ? STELE_SUBJECT_TOPIC : STELE_SUBJECT_CLUSTER, topic, &setting, 1, false, false};
    assert_ok(
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_ALTER_SETTINGS, .body.alter_settings = body})
            .body.alter_settings.err);
}

static void produce(struct pair_side *side, size_t value_bytes)
{
    world_pair_pass(side->pair, 0);
    (void)node_conn_put(side->conn, &topic_of(side, "t")->topic_id, 0,
                        &(struct node_shape){.count = 1, .value_bytes = value_bytes, .acks = -1});
    assert_ok(pair_side_take(side).body.produce.results[0].err);
}

static void set_offset(struct pair_side *side, const char *group_id, bool is_share, int64_t offset,
                       const char *metadata)
{
    const struct stele_commit_partition partition = {
        .topic = "t", .offset = offset, .leader_epoch = -1, .metadata = metadata};
    const struct stele_offset_commit_request body = {
        .group_id = group_id, .member_epoch = -1, .partitions = &partition, .partition_count = 1, .is_share = is_share};
    assert_ok(pair_side_ask(side, (struct stele_request){.header.api = STELE_API_FIND_COORDINATOR,
                                                         .body.find_coordinator.group_id = group_id})
                  .body.find_coordinator.err);
    world_pair_pass(side->pair, 10);
    const struct stele_response response =
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_OFFSET_COMMIT, .body.offset_commit = body});
    assert_ok(response.body.offset_commit.err);
    assert_ok(response.body.offset_commit.results[0].err);
}

static void commit(struct pair_side *side, const char *group_id, int64_t offset, const char *metadata)
{
    set_offset(side, group_id, false, offset, metadata);
}

static void create_acl(struct pair_side *side, struct stele_acl_binding acl)
{
    assert_ok(
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_CREATE_ACLS, .body.create_acls = {&acl, 1}})
            .body.create_acls.err);
}

static struct stele_acl_binding acl_of(const char *principal)
{
    return (struct stele_acl_binding){
        STELE_RESOURCE_TOPIC, "t", STELE_PATTERN_LITERAL, principal, "*", STELE_OPERATION_READ, STELE_PERMISSION_ALLOW};
}

static void set_paused(const struct test *test, bool is_paused)
{
    assert_ok(
        ACT(test, ALTER, .definition.is_paused = is_paused, .changed = NAMES("is_paused"), .changed_count = 1).err);
    world_pair_pass(test->pair, 1000);
}

/* The source has other defaults, the topic t with three records, the group g at offset 2, and an ACL for alice. The
 * mirror leaves out the topic "private" and the group "private". */
static struct test start(bool copy_has_authorizer)
{
    struct world_pair *pair = world_pair_new(1);
    const struct test test = {pair, &pair->sides[PAIR_OLD], &pair->sides[PAIR_NEW]};
    for (struct pair_side *side = pair->sides; side < pair->sides + PAIR_SIDES; side++) {
        if (side == test.source || copy_has_authorizer)
            node_world_set(side->world, "authorizer.class.name", STELE_AUTHORIZER_CLASS);
        node_world_set(side->world, "super.users", "User:ANONYMOUS");
        node_world_set(side->world, "offsets.topic.num.partitions", "2");
    }
    node_world_set(test.source->world, "log.retention.hours", "100");
    node_world_set(test.source->world, "log.retention.check.interval.ms", "30000");
    node_world_set(test.copy->world, "log.retention.check.interval.ms", "1000");
    pair_side_start(test.source);
    pair_side_start(test.copy);
    create_topic(test.source, "t");
    create_topic(test.source, "private");
    set_config(test.source, "t", "flush.ms", "7");
    for (int i = 0; i < 3; i++)
        produce(test.source, 16);
    commit(test.source, "g", 2, "");
    commit(test.source, "private", 1, "");
    create_acl(test.source, acl_of("User:alice"));
    assert_ok(ACT(&test, CREATE,
                  .definition = {.bootstrap = "old:1",
                                 .topics = ".*",
                                 .groups = ".*",
                                 .copies_acls = true,
                                 .excluded_topics = "private",
                                 .excluded_groups = "private"})
                  .err);
    world_pair_pass(pair, POLL_MS);
    return test;
}

/* `names` has those of the differences, with spaces between them. The first difference contains `text`. */
static void expect(struct stele_alter_mirror_response response, enum stele_err err, const char *names, const char *text)
{
    char found[512] = "";
    for (size_t i = 0, at = 0; i < response.difference_count; i++)
        at += (size_t)snprintf(found + at, sizeof(found) - at, "%s%s", i > 0 ? " " : "", response.differences[i].name);
    const char *first = response.difference_count > 0 ? response.differences[0].text : "";
    if (response.err != err || !response.is_compared || strcmp(found, names) != 0 || strstr(first, text) == NULL)
        fail_msg("expected '%s' with '%s', found '%s' with '%s'; %s: %s", names, text, found, first,
                 stele_err_name(response.err), response.message);
}

/* Changes of one side. */

static void add_topic(struct pair_side *side)
{
    create_topic(side, "t2");
}

static void delete_topic(struct pair_side *side)
{
    assert_ok(
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_DELETE_TOPIC, .body.delete_topic.name = "t"})
            .body.delete_topic.err);
}

static void recreate_topic(struct pair_side *side)
{
    delete_topic(side);
    create_topic(side, "t");
}

static void add_partition(struct pair_side *side)
{
    assert_ok(pair_side_ask(side, (struct stele_request){.header.api = STELE_API_CREATE_PARTITIONS,
                                                         .body.create_partitions = {"t", .partition_count = 2}})
                  .body.create_partitions.err);
}

static void change_config(struct pair_side *side)
{
    set_config(side, "t", "segment.ms", "5000");
}

static void change_default(struct pair_side *side)
{
    set_config(side, "", "message.max.bytes", "5000");
}

static struct stele_log *log_of(const struct pair_side *side)
{
    const struct stele_partition_key key = {.topic_id = topic_of(side, "t")->topic_id};
    return stele_partition_find(stele_shard_of(&side->world->node->context, &key.topic_id, 0), &key)->log;
}

/* A copy refuses DeleteRecords, but the retention of an earlier release may have done this. */
static void delete_records(struct pair_side *side)
{
    assert_ok(stele_log_set_start_offset(log_of(side), 2));
}

static void add_group(struct pair_side *side)
{
    commit(side, "g2", 1, "");
}

static void add_foreign_group(struct pair_side *side)
{
    commit(side, "grüße", 1, "");
}

static void delete_group(struct pair_side *side)
{
    assert_ok(pair_side_ask(
                  side, (struct stele_request){.header.api = STELE_API_DELETE_GROUP, .body.delete_group.group_id = "g"})
                  .body.delete_group.err);
}

static void advance_group(struct pair_side *side)
{
    commit(side, "g", 3, "");
}

static void rewind_group(struct pair_side *side)
{
    commit(side, "g", 1, "");
}

static void change_metadata(struct pair_side *side)
{
    commit(side, "g", 2, "other");
}

static void add_acl(struct pair_side *side)
{
    create_acl(side, acl_of("User:bob"));
}

static void delete_acl(struct pair_side *side)
{
    const struct stele_acl_binding acl = acl_of("User:alice");
    assert_ok(
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_DELETE_ACLS, .body.delete_acls = {&acl, 1}})
            .body.delete_acls.err);
}

enum { SOURCE = PAIR_OLD, COPY = PAIR_NEW };
enum outcome { IS_REPAIRED, NEEDS_ACCEPTANCE, IS_NOT_PROMOTED };

static const struct change {
    void (*make)(struct pair_side *side);
    int side;
    enum outcome outcome; /* of a promotion after the mirror is resumed */
    const char *names, *text;
} changes[] = {
    {add_topic, SOURCE, IS_REPAIRED, "topic:t2", "it matches, but is not copied"},
    {add_topic, COPY, NEEDS_ACCEPTANCE, "topic:t2", "only this cluster has it"},
    {delete_topic, SOURCE, IS_NOT_PROMOTED, "item:private group:g topic:t", ""},
    {delete_topic, COPY, IS_REPAIRED, "topic:t", "it matches, but is not copied"},
    {recreate_topic, SOURCE, IS_NOT_PROMOTED, "item:private group:g topic:t", ""},
    {recreate_topic, COPY, IS_NOT_PROMOTED, "topic:t", "another topic of that name"},
    {add_partition, SOURCE, IS_REPAIRED, "topic:t", "2 partitions at the source and 1 in the copy"},
    {change_config, SOURCE, IS_REPAIRED, "config:t", "segment.ms is 5000 at the source and 604800000 here"},
    {change_default, SOURCE, IS_REPAIRED, "config:t", "max.message.bytes is 5000 at the source"},
    {change_default, COPY, IS_REPAIRED, "config:t", "and 5000 here"},
    {delete_records, SOURCE, IS_REPAIRED, "log-start:t", "the copy still serves offsets 0 to 1"},
    {delete_records, COPY, NEEDS_ACCEPTANCE, "log-start:t", "the source still serves offsets 0 to 1"},
    {add_group, SOURCE, IS_REPAIRED, "group:g2", "1 at the source and nothing here"},
    {add_group, COPY, NEEDS_ACCEPTANCE, "group:g2", "1 here and nothing at the source"},
    {add_foreign_group, SOURCE, IS_REPAIRED, "group:grüße", "1 at the source and nothing here"},
    {add_foreign_group, COPY, NEEDS_ACCEPTANCE, "group:grüße", "1 here and nothing at the source"},
    {delete_group, SOURCE, NEEDS_ACCEPTANCE, "group:g", "2 here and nothing at the source"},
    {delete_group, COPY, IS_REPAIRED, "group:g", "2 at the source and nothing here"},
    {advance_group, SOURCE, IS_REPAIRED, "group:g", "3 at the source and 2 here, and the mirror is paused"},
    {advance_group, COPY, NEEDS_ACCEPTANCE, "group:g", "2 at the source and 3 here"},
    {rewind_group, SOURCE, IS_REPAIRED, "group:g", "1 at the source and 2 here"},
    {rewind_group, COPY, NEEDS_ACCEPTANCE, "group:g", "2 at the source and 1 here"},
    {change_metadata, SOURCE, IS_REPAIRED, "group:g", "other metadata"},
    {change_metadata, COPY, NEEDS_ACCEPTANCE, "group:g", "other metadata"},
    {add_acl, SOURCE, IS_REPAIRED, "acl:User:bob", "Allow Read on Topic t for User:bob from *: only the source"},
    {add_acl, COPY, NEEDS_ACCEPTANCE, "acl:User:bob", "only this cluster has it"},
    {delete_acl, SOURCE, NEEDS_ACCEPTANCE, "acl:User:alice", "only this cluster has it"},
    {delete_acl, COPY, IS_REPAIRED, "acl:User:alice", "only the source has it"},
};

static void test_each_change_is_found(void **unused)
{
    (void)unused;
    for (const struct change *change = changes; change < changes + STELE_ARRAY_LEN(changes); change++) {
        const struct test test = start(true);
        set_paused(&test, true);
        change->make(&test.pair->sides[change->side]);
        expect(COMPARE(&test), STELE_OK, change->names, change->text);
        set_paused(&test, false);
        if (change->outcome == IS_REPAIRED)
            expect(ACT(&test, PROMOTE), STELE_OK, "", "");
        if (change->outcome == IS_NOT_PROMOTED)
            assert_int_equal(ACT(&test, PROMOTE).err, STELE_POLICY_VIOLATION);
        if (change->outcome == NEEDS_ACCEPTANCE) {
            expect(ACT(&test, FAILOVER, .validate_only = true), STELE_OK, change->names, change->text);
            expect(ACT(&test, PROMOTE, ACCEPT("group:other")), STELE_POLICY_VIOLATION, change->names, change->text);
            assert_int_equal(stele_image_mirror_state(topic_of(test.copy, "t")), STELE_MIRROR_COPYING);
            expect(ACT(&test, PROMOTE, ACCEPT(change->names)), STELE_OK, change->names, change->text);
            assert_int_equal(stele_image_mirror_state(topic_of(test.copy, "t")), STELE_MIRROR_NONE);
        }
        world_pair_free(test.pair);
    }
}

static void test_a_healthy_mirror_names_what_it_leaves_out(void **unused)
{
    static const char *const omitted[] = {"offset:g", "group:private", "config:t", "topic:private"};
    const struct test test = start(true);
    (void)unused;
    create_topic(test.copy, "private");
    set_config(test.copy, "t", "min.insync.replicas", "1");
    commit(test.source, "g", 9, "a\xc0\x80"); /* beyond the end, so it is copied as the end; its metadata has a NUL */
    const struct stele_alter_mirror_response response = COMPARE(&test, .wait_ms = 5000);
    expect(response, STELE_OK, "", "");
    assert_int_equal(response.compared_offsets, 1);
    assert_int_equal(response.omission_count, STELE_ARRAY_LEN(omitted));
    for (size_t i = 0; i < STELE_ARRAY_LEN(omitted); i++)
        assert_string_equal(response.omissions[i].name, omitted[i]);
    set_offset(test.source, "gs", true, 1, ""); /* nobody has asked to leave that out */
    assert_int_equal(ACT(&test, PROMOTE).err, STELE_POLICY_VIOLATION);
    expect(ACT(&test, PROMOTE, ACCEPT("group:gs")), STELE_OK, "group:gs", "share group");
    world_pair_free(test.pair);
}

static void set_group_config(struct pair_side *side, const char *group_id, const char *name, const char *value)
{
    const struct stele_altered_setting setting = {.name = name, .value = value};
    const struct stele_alter_settings_request body = {STELE_SUBJECT_GROUP, group_id, &setting, 1, false, false};
    assert_ok(
        pair_side_ask(side, (struct stele_request){.header.api = STELE_API_ALTER_SETTINGS, .body.alter_settings = body})
            .body.alter_settings.err);
}

static void test_group_configs_must_be_set_here(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    set_group_config(test.source, "private", "consumer.session.timeout.ms", "50000");
    set_group_config(test.source, "g", "consumer.session.timeout.ms", "50000");
    expect(ACT(&test, PROMOTE), STELE_POLICY_VIOLATION, "group-config:g",
           "stele config set --group g consumer.session.timeout.ms=50000");
    set_group_config(test.copy, "g", "consumer.session.timeout.ms", "50001");
    expect(COMPARE(&test, .wait_ms = 0), STELE_OK, "group-config:g", "=50000");
    set_group_config(test.copy, "g", "consumer.session.timeout.ms", "50000");
    expect(COMPARE(&test, .wait_ms = 0), STELE_OK, "", "");

    /* Accepting the loss of a share group's position does not accept that of its configs. */
    set_offset(test.source, "ä's b", true, 1, "");
    set_group_config(test.source, "ä's b", "share.isolation.level", "read_committed");
    const struct stele_alter_mirror_response response = ACT(&test, PROMOTE, ACCEPT("group:ä's b"));
    expect(response, STELE_POLICY_VIOLATION, "group:ä's b group-config:ä's b", "share group");
    assert_non_null(strstr(response.differences[1].text, "--group $'ä\\047s b' share.isolation.level=read_committed"));
    set_group_config(test.copy, "ä's b", "share.isolation.level", "read_committed");
    expect(ACT(&test, PROMOTE, ACCEPT("group:ä's b")), STELE_OK, "group:ä's b", "share group");
    world_pair_free(test.pair);
}

static bool has_omission(struct stele_alter_mirror_response response, const char *text)
{
    for (size_t i = 0; i < response.omission_count; i++) {
        if (strstr(response.omissions[i].text, text) != NULL)
            return true;
    }
    return false;
}

static void test_group_configs_may_change_after_a_promotion(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    create_topic(test.source, "t2");
    set_offset(test.source, "gs", true, 1, "");
    for (struct pair_side *side = test.pair->sides; side < test.pair->sides + PAIR_SIDES; side++) {
        set_group_config(side, "g", "consumer.session.timeout.ms", "50000");
        set_group_config(side, "gs", "share.isolation.level", "read_committed");
    }
    world_pair_pass(test.pair, POLL_MS);
    expect(ACT(&test, PROMOTE, ONLY("t"), ACCEPT("group:gs")), STELE_OK, "group:gs", "");
    set_group_config(test.copy, "g", "consumer.session.timeout.ms", "50001");
    set_group_config(test.copy, "gs", "share.isolation.level", "read_uncommitted");
    /* The share group may read t2 as well. */
    expect(COMPARE(&test), STELE_OK, "group:gs group-config:gs", "");
    expect(ACT(&test, PROMOTE, .accepted = NAMES("group:gs", "group-config:gs"), .accepted_count = 2), STELE_OK,
           "group:gs group-config:gs", "");
    const struct stele_alter_mirror_response response = COMPARE(&test);
    expect(response, STELE_OK, "group:gs", "");
    assert_true(has_omission(response, "consumer.session.timeout.ms is 50000 at the source"));
    assert_true(has_omission(response, "share.isolation.level is read_committed at the source"));
    world_pair_free(test.pair);
}

static int64_t start_of(const struct pair_side *side)
{
    return stele_log_start_offset(log_of(side));
}

/* The copy checks its retention more often than the source. */
static void test_retention_runs_at_the_source_until_the_promotion(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    set_config(test.source, "t", "retention.ms", "8000");
    world_pair_pass(test.pair, 10000);
    assert_true(start_of(test.source) == 0 && start_of(test.copy) == 0);
    expect(COMPARE(&test), STELE_OK, "", "");
    world_pair_pass(test.pair, 22000);
    assert_true(start_of(test.source) == 3 && start_of(test.copy) == 3);
    produce(test.source, 16);
    expect(ACT(&test, PROMOTE), STELE_OK, "", "");
    world_pair_pass(test.pair, 10000);
    assert_true(start_of(test.source) == 3 && start_of(test.copy) == 4);
    world_pair_free(test.pair);
}

static void test_a_promotion_of_some_topics(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    create_topic(test.source, "t2");
    create_topic(test.copy, "t3");
    add_group(test.copy);
    add_acl(test.copy);
    world_pair_pass(test.pair, POLL_MS);
    expect(ACT(&test, PROMOTE, ONLY("t2")), STELE_OK, "", "");
    expect(ACT(&test, PROMOTE, ONLY("t"), ACCEPT("group:*")), STELE_POLICY_VIOLATION, "acl:User:bob group:g2", "");
    expect(ACT(&test, PROMOTE, ONLY("t"), .accepted = NAMES("group:*", "acl:User:bob"), .accepted_count = 2), STELE_OK,
           "acl:User:bob group:g2", "");
    world_pair_free(test.pair);
}

static void test_after_a_promotion_only_the_source_must_stand_still(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    expect(ACT(&test, PROMOTE), STELE_OK, "", "");
    void (*const own_changes[])(struct pair_side *) = {add_topic,      add_partition, change_config,
                                                       delete_records, add_group,     advance_group};
    for (size_t i = 0; i < STELE_ARRAY_LEN(own_changes); i++)
        own_changes[i](test.copy);
    expect(COMPARE(&test), STELE_OK, "", "");
    commit(test.source, "g3", 1, "");
    expect(COMPARE(&test), STELE_OK, "group:g3", "not copied after a promotion");
    world_pair_free(test.pair);
}

/* No log shows the promotion's offset any longer. */
static void test_late_records_count_after_their_deletion(void **unused)
{
    (void)unused;
    for (int is_failover = 0; is_failover < 2; is_failover++) {
        const struct test test = start(true);
        expect(is_failover ? ACT(&test, FAILOVER) : ACT(&test, PROMOTE), STELE_OK, "", "");
        for (int i = 0; i < 3; i++)
            produce(test.copy, 16);
        assert_ok(stele_log_set_start_offset(log_of(test.copy), 6));
        expect(COMPARE(&test), STELE_OK, "", "");
        for (int i = 0; i < 2; i++)
            produce(test.source, 16);
        assert_ok(stele_log_set_start_offset(log_of(test.source), 5));
        pair_side_stop(test.copy);
        pair_side_start(test.copy);
        expect(COMPARE(&test, .wait_ms = 5000), STELE_OK, "topic:t", "without the source's offsets 3 to 4");
        world_pair_free(test.pair);
    }
}

/* The source is in use, and the copy always lags by one poll. */
static void test_a_group_that_keeps_committing(void **unused)
{
    const struct test test = start(true);
    struct stele_request request = {
        .header.api = STELE_API_ALTER_MIRROR,
        .body.alter_mirror = {
            .action = STELE_MIRROR_FAILOVER, .definition.name = "m", .compares_only = true, .wait_ms = 7000}};
    struct node_answer answer;
    (void)unused;
    for (int i = 0; i < 100; i++)
        produce(test.source, 16);
    commit(test.source, "g", 3, "");
    (void)node_conn_send(test.copy->conn, &request, NULL, 0);
    for (int64_t offset = 4; !node_conn_poll(test.copy->conn, &answer); offset++) {
        commit(test.source, "g", offset, "");
        world_pair_pass(test.pair, 90);
    }
    expect(answer.response.body.alter_mirror, STELE_OK, "", "");
    world_pair_free(test.pair);
}

static void test_acls_get_a_last_copy(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    (void)node_conn_send(
        test.copy->conn,
        &(struct stele_request){.header.api = STELE_API_ALTER_MIRROR,
                                .body.alter_mirror = {.action = STELE_MIRROR_PROMOTE, .definition.name = "m"}},
        NULL, 0);
    world_pair_pass(test.pair, 990); /* no poll follows */
    add_acl(test.source);
    expect(pair_side_take(test.copy).body.alter_mirror, STELE_OK, "", "");
    assert_int_equal(test.copy->world->node->control.mlog.image.security.tables.acls.count, 2);
    world_pair_free(test.pair);
}

static void test_a_cluster_without_an_authorizer(void **unused)
{
    const struct test test = start(false);
    (void)unused;
    expect(ACT(&test, PROMOTE), STELE_POLICY_VIOLATION, "acl:authorizer", "enforces none");
    world_pair_free(test.pair);
}

static void test_a_cluster_without_groups(void **unused)
{
    const struct test test = start(true);
    struct stele_acl_binding acl = acl_of("Group:contractors");
    (void)unused;
    acl.permission = STELE_PERMISSION_DENY;
    test.source->world->node->context.login.has_groups = true;
    create_acl(test.source, acl);
    world_pair_pass(test.pair, POLL_MS);
    expect(ACT(&test, PROMOTE), STELE_POLICY_VIOLATION, "acl:authorizer", "denies access to a group");
    test.copy->world->node->context.login.has_groups = true;
    expect(ACT(&test, PROMOTE), STELE_OK, "", "");
    world_pair_free(test.pair);
}

static void test_an_empty_mirror_is_not_promoted(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    delete_topic(test.source);
    delete_topic(test.copy);
    assert_non_null(strstr(ACT(&test, PROMOTE).message, "has no topics"));
    assert_non_null(strstr(ACT(&test, FAILOVER).message, "has no topics"));
    world_pair_free(test.pair);
}

static void test_a_failover_says_what_it_could_not_compare(void **unused)
{
    (void)unused;
    for (int is_silent = 0; is_silent < 2; is_silent++) {
        const struct test test = start(true);
        add_topic(test.copy);
        add_topic(test.source);
        delete_acl(test.source);
        world_pair_pass(test.pair, POLL_MS);
        if (is_silent)
            test.source->is_silent = true;
        else
            pair_side_kill(test.source);
        world_pair_pass(test.pair, 15000);
        expect(ACT(&test, FAILOVER), STELE_OK, "unchecked:source topic:t2 acl:User:alice",
               "group offsets, ACLs are not compared");
        assert_int_equal(stele_image_mirror_state(topic_of(test.copy, "t")), STELE_MIRROR_NONE);
        world_pair_free(test.pair);
    }
}

/* From then on the side's user is no super user. */
static void deny(struct pair_side *side, struct stele_acl_binding acl)
{
    create_acl(side, acl);
    pair_side_stop(side);
    node_world_set(side->world, "super.users", "User:admin");
    node_world_set(side->world, "allow.everyone.if.no.acl.found", "true");
    pair_side_start(side);
    world_pair_pass(side->pair, POLL_MS);
}

static void test_hidden_names_stay_hidden(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    add_group(test.copy);
    deny(test.copy, (struct stele_acl_binding){STELE_RESOURCE_GROUP, "*", STELE_PATTERN_LITERAL, "User:*", "*",
                                               STELE_OPERATION_ALL, STELE_PERMISSION_DENY});
    const struct stele_alter_mirror_response response = COMPARE(&test);
    expect(response, STELE_OK, "acl:User:* ", "");
    assert_null(response.differences[1].group_id);
    assert_non_null(strstr(response.differences[1].text, "may not describe"));
    for (size_t i = 0; i < response.omission_count; i++)
        assert_null(response.omissions[i].group_id);
    world_pair_free(test.pair);
}

static void test_what_cannot_be_read_is_a_difference(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    set_paused(&test, true);
    create_acl(test.source, acl_of("User:*"));
    deny(test.source, (struct stele_acl_binding){STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE, STELE_PATTERN_LITERAL,
                                                 "User:*", "*", STELE_OPERATION_ALL, STELE_PERMISSION_DENY});
    expect(COMPARE(&test), STELE_OK, "unchecked:acls unchecked:t", "denies Describe on the cluster");
    world_pair_free(test.pair);
}

/* The source also has the share group gs, and does not show the configs of the groups `denied`. */
static struct test start_with_denied_configs(const char *denied)
{
    const struct test test = start(true);
    set_offset(test.source, "gs", true, 1, "");
    struct stele_acl_binding acl = {
        STELE_RESOURCE_GROUP, "*", STELE_PATTERN_LITERAL, "User:*", "*", STELE_OPERATION_ALL, STELE_PERMISSION_ALLOW};
    create_acl(test.source, acl);
    acl.name = denied;
    acl.operation = STELE_OPERATION_DESCRIBE_CONFIGS;
    acl.permission = STELE_PERMISSION_DENY;
    assert_ok(
        ACT(&test, ALTER, .definition.copies_acls = false, .changed = NAMES("copies_acls"), .changed_count = 1).err);
    create_acl(test.source, (struct stele_acl_binding){STELE_RESOURCE_TOPIC, "*", STELE_PATTERN_LITERAL, "User:*", "*",
                                                       STELE_OPERATION_ALL, STELE_PERMISSION_ALLOW});
    deny(test.source, acl);
    return test;
}

static void test_group_configs_that_cannot_be_read(void **unused)
{
    const struct test test = start_with_denied_configs("*");
    (void)unused;
    expect(COMPARE(&test), STELE_OK, "group:gs unchecked:group-configs", "share group");
    assert_ok(
        ACT(&test, ALTER, .definition.excluded_groups = "gs", .changed = NAMES("excluded_groups"), .changed_count = 1)
            .err);
    const struct stele_alter_mirror_response response = COMPARE(&test, .wait_ms = 5000);
    expect(response, STELE_OK, "", "");
    assert_true(has_omission(response, "--operation DescribeConfigs --group"));
    world_pair_free(test.pair);
}

static void test_unread_configs_of_an_excluded_group_do_not_count(void **unused)
{
    const struct test test = start_with_denied_configs("private");
    (void)unused;
    expect(ACT(&test, PROMOTE, ACCEPT("group:gs")), STELE_OK, "group:gs", "");
    world_pair_free(test.pair);
}

static void test_unread_group_configs_count_until_the_promotion(void **unused)
{
    const struct test test = start_with_denied_configs("gs");
    (void)unused;
    const struct stele_alter_mirror_response response = ACT(&test, PROMOTE, ACCEPT("group:gs"));
    expect(response, STELE_POLICY_VIOLATION, "group:gs unchecked:group-configs", "");
    assert_non_null(strstr(response.differences[1].text, "--group 'gs'"));
    assert_string_equal(response.differences[1].group_id, "gs");
    assert_ok(ACT(&test, PROMOTE, .accepted = NAMES("group:gs", "unchecked:group-configs"), .accepted_count = 2).err);
    expect(COMPARE(&test), STELE_OK, "group:gs", "");
    world_pair_free(test.pair);
}

static void records_written(struct stele_metadata_change *change, enum stele_err err)
{
    (void)change;
    assert_ok(err);
}

static void test_groups_without_a_coordinator(void **unused)
{
    (void)unused;
    for (int at = SOURCE; at <= COPY; at++) {
        const struct test test = start(true);
        struct node_world *world = test.pair->sides[at].world;
        const struct stele_metadata_record record = {
            .kind = STELE_METADATA_PARTITION,
            .u.partition = {.topic_id = topic_of(&test.pair->sides[at], STELE_OFFSETS_TOPIC_NAME)->topic_id,
                            .partition = 2,
                            .leader_id = STELE_NO_NODE,
                            .replicas = (const int32_t[]){2},
                            .replica_count = 1}};
        struct stele_metadata_change change = {.records = &record, .count = 1, .done = records_written};
        world->poster = STELE_SHARD_CONTROL;
        stele_metadata_log_change(&world->node->control.mlog, &change);
        node_world_run(world);
        expect(COMPARE(&test), STELE_OK, "unchecked:groups", "__consumer_offsets-2 has no leader");
        world_pair_free(test.pair);
    }
}

static void test_an_item_that_matches_nothing(void **unused)
{
    const struct test test = start(true);
    (void)unused;
    assert_ok(ACT(&test, ALTER, .definition = {.topics = "t|paymnets", .groups = "g|biling"},
                  .changed = NAMES("topics", "groups"), .changed_count = 2)
                  .err);
    commit(test.copy, "biling", 1, ""); /* only the source counts */
    expect(ACT(&test, PROMOTE), STELE_POLICY_VIOLATION, "item:biling group:biling item:paymnets", "matches none");
    world_pair_free(test.pair);
}

static void test_a_fetch_reports_the_throttle_time(void **unused)
{
    const struct test test = start(true);
    const struct stele_request quota = {.header.api = STELE_API_ALTER_QUOTA,
                                        .body.alter_quota = {NULL, "", -1, 2000, false}};
    const struct stele_request fetch = {.header.api = STELE_API_FETCH_MIRROR_SOURCE,
                                        .body.fetch_mirror_source = {"m", "t", 0, 3, 1 << 20}};
    int32_t throttle_ms = 0;
    (void)unused;
    set_paused(&test, true);
    produce(test.source, 50000);
    assert_ok(pair_side_ask(test.source, quota).body.alter_quota.err);
    for (int i = 0; i < 2; i++) {
        const struct stele_fetch_mirror_source_response response =
            pair_side_ask(test.copy, fetch).body.fetch_mirror_source;
        assert_true(response.err == STELE_OK || response.err == STELE_THROTTLING_QUOTA_EXCEEDED);
        throttle_ms = (int32_t)stele_max_i64(throttle_ms, response.throttle_ms);
    }
    assert_true(throttle_ms > 10000);
    world_pair_free(test.pair);
}

/* The worlds check that nothing leaks. */
static void test_a_comparison_ends_at_any_step(void **unused)
{
    struct stele_request request = {
        .header.api = STELE_API_ALTER_MIRROR,
        .body.alter_mirror = {.action = STELE_MIRROR_FAILOVER, .definition.name = "m", .compares_only = true}};
    bool has_ended = false;
    (void)unused;
    for (int steps = 1; !has_ended; steps += 3) {
        const struct test test = start(true);
        struct node_answer answer;
        (void)node_conn_send(test.copy->conn, &request, NULL, 0);
        for (int i = 0; i < steps && !has_ended; i++) {
            if (!world_pair_step(test.pair))
                (void)world_pair_advance(test.pair, 1000);
            has_ended = node_conn_poll(test.copy->conn, &answer);
        }
        (steps % 2 == 0 ? pair_side_kill : pair_side_stop)(test.copy);
        pair_side_start(test.copy);
        expect(COMPARE(&test, .wait_ms = 5000), STELE_OK, "", "");
        world_pair_free(test.pair);
    }
}

/* The broker that responds may be the one that is cut off. The other leads nothing, and no groups are compared. */
static void test_one_broker_of_two_is_not_enough(void **unused)
{
    (void)unused;
    struct test test = start(true);
    assert_ok(ACT(&test, ALTER, .definition.groups = "", .definition.excluded_groups = "",
                  .changed = NAMES("groups", "excluded_groups"), .changed_count = 2)
                  .err);
    pair_side_write_second_node(test.source, false);
    expect(COMPARE(&test), STELE_OK, "unchecked:brokers", "because no other responds");
    pair_side_write_second_node(test.source, true);
    expect(COMPARE(&test), STELE_OK, "", "");
    world_pair_free(test.pair);
}

/* A failover compares for a quarter of its timeout. */
static void test_a_failover_says_that_it_had_no_time_for_a_second_broker(void **unused)
{
    (void)unused;
    struct test test = start(true);
    test.source->second_host = "old";
    pair_side_write_second_node(test.source, false);
    expect(ACT(&test, FAILOVER, .validate_only = true, .timeout_ms = 1000), STELE_OK, "unchecked:brokers",
           "because there was no time for another");
    expect(ACT(&test, FAILOVER, .validate_only = true, .timeout_ms = 20000), STELE_OK, "", "");
    world_pair_free(test.pair);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_change_is_found),
        cmocka_unit_test(test_a_healthy_mirror_names_what_it_leaves_out),
        cmocka_unit_test(test_group_configs_must_be_set_here),
        cmocka_unit_test(test_group_configs_may_change_after_a_promotion),
        cmocka_unit_test(test_retention_runs_at_the_source_until_the_promotion),
        cmocka_unit_test(test_a_promotion_of_some_topics),
        cmocka_unit_test(test_after_a_promotion_only_the_source_must_stand_still),
        cmocka_unit_test(test_late_records_count_after_their_deletion),
        cmocka_unit_test(test_a_group_that_keeps_committing),
        cmocka_unit_test(test_acls_get_a_last_copy),
        cmocka_unit_test(test_a_cluster_without_an_authorizer),
        cmocka_unit_test(test_a_cluster_without_groups),
        cmocka_unit_test(test_an_empty_mirror_is_not_promoted),
        cmocka_unit_test(test_a_failover_says_what_it_could_not_compare),
        cmocka_unit_test(test_hidden_names_stay_hidden),
        cmocka_unit_test(test_what_cannot_be_read_is_a_difference),
        cmocka_unit_test(test_group_configs_that_cannot_be_read),
        cmocka_unit_test(test_unread_configs_of_an_excluded_group_do_not_count),
        cmocka_unit_test(test_unread_group_configs_count_until_the_promotion),
        cmocka_unit_test(test_groups_without_a_coordinator),
        cmocka_unit_test(test_one_broker_of_two_is_not_enough),
        cmocka_unit_test(test_a_failover_says_that_it_had_no_time_for_a_second_broker),
        cmocka_unit_test(test_an_item_that_matches_nothing),
        cmocka_unit_test(test_a_fetch_reports_the_throttle_time),
        cmocka_unit_test(test_a_comparison_ends_at_any_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
