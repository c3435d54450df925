/* The authorizer and the security tables, without a node. */
#include "node/metadata/authorizer.h"

#include "base/test/support.h"
#include "proto/acl.h"

#include <stdio.h>
#include <string.h>

#define TOPIC STELE_RESOURCE_TOPIC
#define LITERAL STELE_PATTERN_LITERAL
#define PREFIXED STELE_PATTERN_PREFIXED
#define ALLOW STELE_PERMISSION_ALLOW
#define DENY STELE_PERMISSION_DENY
#define OP(name) STELE_OPERATION_##name

static struct stele_test_mem mem;
static struct stele_image_security image;

static int set_up(void **state)
{
    (void)state;
    stele_test_mem_init(&mem);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stele_image_security_deinit(&image, &mem.mem);
    stele_test_mem_check_empty(&mem);
    return 0;
}

static enum stele_err apply(struct stele_metadata_record record)
{
    return stele_image_security_apply(&image, &mem.mem, &record);
}

static enum stele_err change(struct stele_acl_binding acl, bool is_removed)
{
    return apply((struct stele_metadata_record){.kind = STELE_METADATA_ACL, .u.acl = {&acl, 1, is_removed}});
}

static void add(enum stele_pattern_type pattern, const char *name, enum stele_operation operation,
                enum stele_permission permission)
{
    assert_ok(change((struct stele_acl_binding){TOPIC, name, pattern, "User:a", "*", operation, permission}, false));
}

/* Valid until the next change. */
static struct stele_authorizer authorizer(void)
{
    stele_security_unref(stele_image_security_share(&image, &mem.mem));
    return (struct stele_authorizer){.acls = image.copy->acl_index, .principal = "User:a", .host = "10.0.0.1"};
}

static bool may(enum stele_operation operation, const char *topic)
{
    struct stele_authorizer of = authorizer();
    return stele_authorize(&of, operation, TOPIC, topic).is_allowed;
}

static bool may_write_any(void)
{
    struct stele_authorizer of = authorizer();
    return stele_authorize_any(&of, OP(WRITE), TOPIC);
}

static void test_the_bindings_of_a_legacy_principal_count(void **state)
{
    (void)state;
    add(PREFIXED, "t", OP(WRITE), ALLOW);
    add(LITERAL, "u", OP(WRITE), DENY);
    assert_ok(change((struct stele_acl_binding){TOPIC, "u", LITERAL, "User:b", "*", OP(ALL), ALLOW}, false));
    assert_ok(change((struct stele_acl_binding){TOPIC, "t2", LITERAL, "User:b", "*", OP(ALL), DENY}, false));
    struct stele_authorizer of = authorizer();
    of.principal = "User:b";
    assert_true(stele_authorize(&of, OP(WRITE), TOPIC, "u").is_allowed);
    of.legacy_principal = "User:a";
    assert_true(stele_authorize(&of, OP(WRITE), TOPIC, "t1").is_allowed && stele_authorize_any(&of, OP(WRITE), TOPIC));
    assert_false(stele_authorize(&of, OP(WRITE), TOPIC, "t2").is_allowed);
    assert_false(stele_authorize(&of, OP(WRITE), TOPIC, "u").is_allowed);
}

static void test_only_an_allow_implies_operations(void **state)
{
    (void)state;
    add(LITERAL, "r", OP(READ), ALLOW);
    add(LITERAL, "c", OP(ALTER_CONFIGS), ALLOW);
    add(LITERAL, "n", OP(CREATE), ALLOW);
    add(LITERAL, "d", OP(ALL), ALLOW);
    add(LITERAL, "d", OP(READ), DENY);
    assert_true(may(OP(DESCRIBE), "r") && !may(OP(WRITE), "r") && !may(OP(DESCRIBE_CONFIGS), "r"));
    assert_true(may(OP(DESCRIBE_CONFIGS), "c") && !may(OP(DESCRIBE), "c"));
    assert_false(may(OP(DESCRIBE), "n"));
    assert_true(may(OP(DESCRIBE), "d") && may(OP(WRITE), "d") && !may(OP(READ), "d"));
}

static void test_the_order_of_the_rules(void **state)
{
    (void)state;
    add(LITERAL, "orders", OP(READ), ALLOW);
    add(PREFIXED, "ord", OP(ALL), DENY);
    struct stele_authorizer of = authorizer();
    of.allows_if_no_acl = true;
    struct stele_decision decision = stele_authorize(&of, OP(READ), TOPIC, "orders");
    assert_true(!decision.is_allowed && decision.reason == STELE_REASON_ACL);
    assert_string_equal(decision.acl->name, "ord");
    decision = stele_authorize(&of, OP(READ), TOPIC, "or");
    assert_true(decision.is_allowed && decision.reason == STELE_REASON_NO_ACL);
    of.principal = "User:b";
    decision = stele_authorize(&of, OP(READ), TOPIC, "ordinal");
    assert_true(!decision.is_allowed && decision.reason == STELE_REASON_NO_MATCH);
    of.acls = NULL;
    decision = stele_authorize(&of, OP(READ), TOPIC, "or");
    assert_true(!decision.is_allowed && decision.reason == STELE_REASON_NOT_LOADED);
    assert_false(stele_authorize_any(&of, OP(WRITE), TOPIC));
    of.is_super_user = true;
    assert_true(stele_authorize(&of, OP(READ), TOPIC, "orders").is_allowed);
}

static void test_super_users(void **state)
{
    static const char list[] = "User:admin; User:CN=node,O=a b ;;User:x";
    (void)state;
    assert_true(stele_is_super_user(list, "User:admin"));
    assert_true(stele_is_super_user(list, "User:CN=node,O=a b"));
    assert_true(stele_is_super_user(list, "User:x"));
    static const char *const others[] = {
        "User:adm", "User:admin2", "User:CN=node,O=a", "admin", "", "User:*", "User:admin; User:CN=node,O=a b"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(others); i++)
        assert_false(stele_is_super_user(list, others[i]));
}

static void test_a_right_on_any_topic(void **state)
{
    (void)state;
    add(LITERAL, "ab", OP(READ), ALLOW);
    assert_false(may_write_any());
    add(LITERAL, "ab", OP(WRITE), ALLOW);
    assert_true(may_write_any());
    add(PREFIXED, "a", OP(WRITE), DENY);
    add(PREFIXED, "abc", OP(ALL), ALLOW);
    assert_false(may_write_any());
    add(PREFIXED, "b", OP(WRITE), ALLOW);
    add(LITERAL, "b", OP(WRITE), DENY);
    assert_true(may_write_any());
    add(LITERAL, "*", OP(ALL), DENY);
    assert_false(may_write_any());
}

static void test_many_hosts_and_principals_on_one_topic(void **state)
{
    char text[32];
    (void)state;
    for (int i = 0; i < 100; i++) {
        (void)snprintf(text, sizeof(text), "10.0.0.%d", i);
        assert_ok(
            change((struct stele_acl_binding){TOPIC, "t", LITERAL, "User:a", text, OP(READ), i % 3 == 0 ? DENY : ALLOW},
                   false));
        assert_ok(change((struct stele_acl_binding){TOPIC, "t", LITERAL, "User:a", text, OP(ALL), ALLOW}, false));
        (void)snprintf(text, sizeof(text), "User:%d", i);
        assert_ok(change((struct stele_acl_binding){TOPIC, "t", LITERAL, text, "*", OP(READ), ALLOW}, false));
    }
    for (int i = 0; i < 110; i++) {
        struct stele_authorizer of = authorizer();
        of.host = text;
        (void)snprintf(text, sizeof(text), "10.0.0.%d", i);
        assert_int_equal(stele_authorize(&of, OP(READ), TOPIC, "t").is_allowed, i < 100 && i % 3 != 0);
        of.principal = text;
        (void)snprintf(text, sizeof(text), "User:%d", i);
        assert_int_equal(stele_authorize(&of, OP(READ), TOPIC, "t").is_allowed, i < 100);
    }
}

#define PICK(array) (array)[stele_prng_below(prng, STELE_ARRAY_LEN(array))]

static struct stele_acl_binding draw(struct stele_prng *prng)
{
    static const char *const names[] = {"*", "a", "aa", "ab", "aab", "b", "ba", "bab", "*a"};
    static const char *const principals[] = {"User:*", "User:a", "User:aa", "User:b", "Group:a"};
    static const char *const hosts[] = {"*", "10.0.0.1", "10.0.0.10"};
    static const enum stele_operation operations[] = {OP(ALL), OP(READ), OP(WRITE), OP(DESCRIBE)};
    struct stele_acl_binding acl = {.resource_type = stele_prng_chance(prng, 1, 2) ? TOPIC : STELE_RESOURCE_GROUP};
    acl.name = PICK(names);
    acl.pattern_type = stele_prng_chance(prng, 1, 2) ? LITERAL : PREFIXED;
    acl.principal = PICK(principals);
    acl.host = PICK(hosts);
    acl.operation = PICK(operations);
    acl.permission = stele_prng_chance(prng, 1, 5) ? DENY : ALLOW;
    return acl;
}

/* The rules, by reading every binding. */
static bool scan(const struct stele_acl_binding *ask, bool allows_if_no_acl)
{
    const struct stele_acl_binding filter = {ask->resource_type,  ask->name, STELE_PATTERN_MATCH, NULL, NULL, OP(ANY),
                                             STELE_PERMISSION_ANY};
    bool is_covered = false, is_allowed = false;
    for (size_t i = 0; i < image.tables.acls.count; i++) {
        const struct stele_acl_binding *acl = &image.tables.acls.entries[i]->acl;
        if (!stele_acl_filter_matches(&filter, acl))
            continue;
        is_covered = true;
        if ((strcmp(acl->principal, ask->principal) != 0 && strcmp(acl->principal, "User:*") != 0) ||
            (strcmp(acl->host, ask->host) != 0 && strcmp(acl->host, "*") != 0))
            continue;
        bool is_named = acl->operation == ask->operation || acl->operation == OP(ALL);
        if (acl->permission == DENY && is_named)
            return false;
        is_allowed = is_allowed || (acl->permission == ALLOW && (is_named || ask->operation == OP(DESCRIBE)));
    }
    return is_covered ? is_allowed : allows_if_no_acl;
}

static void test_the_index_agrees_with_a_scan(void **state)
{
    int counts[2] = {0, 0};
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct stele_prng prng;
        stele_prng_init(&prng, seed, 0);
        for (int step = 0; step < 300; step++) {
            const struct stele_security_table *acls = &image.tables.acls;
            if (acls->count > 0 && stele_prng_chance(&prng, 1, 3))
                assert_ok(change(acls->entries[stele_prng_below(&prng, acls->count)]->acl, true));
            else
                assert_ok(change(draw(&prng), false));
            for (int i = 0; i < 15; i++) {
                struct stele_acl_binding ask = draw(&prng);
                struct stele_authorizer of = {authorizer().acls, seed % 2 == 0, false, ask.principal, NULL, ask.host};
                bool is_allowed = stele_authorize(&of, ask.operation, ask.resource_type, ask.name).is_allowed;
                assert_int_equal(is_allowed, scan(&ask, of.allows_if_no_acl));
                counts[is_allowed]++;
            }
        }
        stele_image_security_deinit(&image, &mem.mem);
    }
    assert_true(counts[0] > 10000 && counts[1] > 10000);
}

static const uint8_t key[] = {1, 0, 2};

static struct stele_metadata_record verifier(int32_t iterations, bool is_removed)
{
    return (struct stele_metadata_record){
        .kind = STELE_METADATA_SCRAM,
        .u.scram = {"a", STELE_SCRAM_SHA_256, iterations, key, 1, key, 2, key, 3, is_removed}};
}

static struct stele_metadata_record quota(const char *user, const char *client_id, int64_t rate)
{
    return (struct stele_metadata_record){.kind = STELE_METADATA_QUOTA, .u.quota = {user, client_id, rate, 0}};
}

static void test_a_copy_keeps_what_the_image_replaces(void **state)
{
    (void)state;
    assert_ok(apply(verifier(4096, false)));
    assert_ok(apply(quota("", NULL, 1)));
    assert_ok(apply(quota(NULL, "", 2)));
    assert_ok(apply(quota("a", "", 3)));
    struct stele_security *copy = stele_image_security_share(&image, &mem.mem);
    assert_ptr_equal(stele_image_security_share(&image, &mem.mem), copy);
    stele_security_unref(copy);

    assert_ok(apply(verifier(8192, false)));
    assert_int_equal(stele_security_verifier(&image.tables, "a", STELE_SCRAM_SHA_256)->iterations, 8192);
    assert_ok(apply(verifier(0, true)));
    assert_ok(apply(quota(NULL, "", 0)));
    assert_null(stele_security_verifier(&image.tables, "a", STELE_SCRAM_SHA_256));
    assert_null(stele_security_quota(&image.tables, NULL, ""));
    stele_image_security_deinit(&image, &mem.mem);

    assert_memory_equal(stele_security_verifier(&copy->tables, "a", STELE_SCRAM_SHA_256)->server_key, key, 3);
    assert_null(stele_security_verifier(&copy->tables, "a", STELE_SCRAM_SHA_512));
    assert_int_equal(stele_security_quota(&copy->tables, "", NULL)->producer_byte_rate, 1);
    assert_int_equal(stele_security_quota(&copy->tables, NULL, "")->producer_byte_rate, 2);
    assert_null(stele_security_quota(&copy->tables, "a", NULL));
    stele_security_unref(copy);
}

static void test_invalid_records_are_corrupt(void **state)
{
    (void)state;
    assert_int_equal(apply(verifier(0, false)), STELE_CORRUPT);
    assert_int_equal(apply(quota(NULL, NULL, 1)), STELE_CORRUPT);
    assert_int_equal(change((struct stele_acl_binding){TOPIC, NULL, LITERAL, "User:a", "*", OP(READ), ALLOW}, false),
                     STELE_CORRUPT);
    assert_int_equal(change((struct stele_acl_binding){TOPIC, "t", LITERAL, "User:a", "*", OP(ANY), ALLOW}, true),
                     STELE_CORRUPT);
}

static void test_every_allocation_can_fail(void **state)
{
    const struct stele_acl_binding acls[] = {{TOPIC, "a", LITERAL, "User:a", "*", OP(READ), ALLOW},
                                             {TOPIC, "b", PREFIXED, "User:a", "*", OP(READ), ALLOW}};
    const struct stele_metadata_record records[] = {
        {.kind = STELE_METADATA_ACL, .u.acl = {acls, 2, false}}, verifier(4096, false), quota("a", "b", 1)};
    bool has_failed = true;
    (void)state;
    for (int64_t nth = 1; has_failed; nth++) {
        stele_test_mem_fail(&mem, nth, false);
        for (size_t i = 0; i < STELE_ARRAY_LEN(records); i++) {
            if (apply(records[i]) == STELE_NO_MEMORY)
                assert_ok(apply(records[i]));
        }
        stele_security_unref(stele_image_security_share(&image, &mem.mem));
        has_failed = mem.has_failed;
        stele_test_mem_fail(&mem, 0, false);
        assert_true(may(OP(READ), "a") && may(OP(READ), "bb"));
        assert_int_equal(image.tables.acls.count + image.tables.verifiers.count + image.tables.quotas.count, 4);
        stele_image_security_deinit(&image, &mem.mem);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_bindings_of_a_legacy_principal_count, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_only_an_allow_implies_operations, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_order_of_the_rules, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_super_users, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_right_on_any_topic, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_many_hosts_and_principals_on_one_topic, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_index_agrees_with_a_scan, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_copy_keeps_what_the_image_replaces, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_invalid_records_are_corrupt, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_every_allocation_can_fail, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
