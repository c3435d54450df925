/* The authorizer and the security tables, without a node. */
#include "node/metadata/authorizer.h"

#include "base/test/support.h"
#include "proto/acl.h"

#include <stdio.h>
#include <stdlib.h>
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

static enum stele_err admit(struct stele_acl_binding acl, int32_t level)
{
    const char *message = NULL;
    const enum stele_err err = stele_security_admit_acl(&image.tables, level, &acl, &message);
    assert_int_equal(message != NULL, err != STELE_OK);
    return err;
}

/* Each row is what Kafka 4.4.0 does: a range, and a letter for each of the clients that it matches. NULL: it is
 * refused. */
static void test_ranges_match_as_in_kafka(void **state)
{
    static const char *const clients[] = {"10.1.2.3",          "10.1.2.0",        "10.1.2.255",
                                          "8.1.2.3",           "0:0:0:0:0:0:0:1", "2001:db8:0:0:0:0:0:1",
                                          "fe80:0:0:0:0:0:0:1"};
    static const char *const rows[][2] = {{"10.1.2.0/24", "abc"},
                                          {"10.1.2.77/24", "abc"},
                                          {"10.1.2.3/32", "a"},
                                          {"10.1.2.2/31", "a"},
                                          {"0.0.0.0/0", "abcd"},
                                          {"9.9.9.9/0", "abcd"},
                                          {"10.1.2.0/08", "abc"},
                                          {"010.001.002.000/24", "abc"},
                                          {"::/0", "efg"},
                                          {"::1/128", "e"},
                                          {"::1/0128", "e"},
                                          {"::1/+128", "e"},
                                          {"::/64", "e"},
                                          {"2001:db8::/32", "f"},
                                          {"2001:DB8::5/32", "f"},
                                          {"2001:0db8:0000:0:0:0:0:0/32", "f"},
                                          {"2001:00db8::/32", "f"},
                                          {"[2001:db8::]/32", "f"},
                                          {"fe80::/10", "g"},
                                          {"fe80::%1/10", "g"},
                                          {"::10.1.2.0/120", ""},
                                          {"64:ff9b::10.1.2.0/120", ""},
                                          {"1:2:3:4:5:6:7::/64", ""},
                                          {"10.1.2.0/33", NULL},
                                          {"10.1.2.0/024", NULL},
                                          {"10.1.2.0/+8", NULL},
                                          {"0010.1.2.0/24", NULL},
                                          {"10.1.2/24", NULL},
                                          {"10.1.2.0/", NULL},
                                          {"/8", NULL},
                                          {"10.1.2.0/-1", NULL},
                                          {"10.1.2.0/24/1", NULL},
                                          {" 10.1.2.0/24", NULL},
                                          {"10.1.2.0/24 ", NULL},
                                          {"256.0.0.0/8", NULL},
                                          {"10.1.2.0/255.255.255.0", NULL},
                                          {"*/8", NULL},
                                          {"::1/129", NULL},
                                          {"::ffff:10.1.2.0/120", NULL},
                                          {"::ffff:a01:200/120", NULL},
                                          {"::ffff:0:0/96", NULL},
                                          {"1:2:3:4:5:6:7:8::/64", NULL},
                                          {"::1::/64", NULL}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        const struct stele_acl_binding acl = {TOPIC, "t", LITERAL, "User:a", rows[i][0], OP(WRITE), ALLOW};
        struct stele_acl_binding deny = acl;
        deny.permission = DENY;
        if (admit(deny, STELE_FEATURE_ACL_RANGES) != (rows[i][1] != NULL ? STELE_OK : STELE_INVALID_REQUEST))
            fail_msg("Kafka judges the range '%s' otherwise", acl.host);
        assert_ok(change(acl, false)); /* release 0.5 stored malformed ones too */
        for (size_t k = 0; k < STELE_ARRAY_LEN(clients); k++) {
            struct stele_authorizer of = authorizer();
            const bool is_in = rows[i][1] != NULL && strchr(rows[i][1], (int)('a' + k)) != NULL;
            of.host = clients[k];
            if (stele_authorize(&of, OP(WRITE), TOPIC, "t").is_allowed != is_in ||
                stele_authorize_any(&of, OP(WRITE), TOPIC) != is_in)
                fail_msg("Kafka decides otherwise for %s in '%s'", of.host, acl.host);
        }
        assert_ok(change(acl, true));
    }
}

static void test_a_new_range_waits_for_its_level(void **state)
{
    const struct stele_acl_binding acl = {TOPIC, "t", LITERAL, "User:*", "10.0.0.0/8", OP(WRITE), DENY};
    (void)state;
    assert_int_equal(admit(acl, STELE_FEATURE_ACL_RANGES - 1), STELE_UNSUPPORTED_VERSION);
    add(LITERAL, "t", OP(WRITE), ALLOW);
    assert_ok(change(acl, false));
    assert_ok(admit(acl, STELE_FEATURE_ACL_RANGES - 1));
    assert_false(may(OP(WRITE), "t") || may_write_any());
}

static void test_only_a_deny_that_can_never_match_is_refused(void **state)
{
    char long_name[257] = "";
    memset(long_name, 'a', sizeof(long_name) - 1);
    const struct stele_acl_binding refused[] = {
        {TOPIC, "t", LITERAL, "User:a", "localhost", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "User:a", "10.0.0.*", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "User:a", "10.0.0.1,10.0.0.2", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "User:a", "10.0.0.01", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "User:a", "0.0.0.0", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "User:a", "::1", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "User:a", "0:0:0:0:0:ffff:a00:1", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "Role:a", "*", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "Group:*", "*", OP(READ), DENY},
        {TOPIC, "t", LITERAL, "user:a", "*", OP(READ), DENY},
        {TOPIC, "t*", LITERAL, "User:a", "*", OP(READ), DENY},
        {TOPIC, "*", PREFIXED, "User:a", "*", OP(READ), DENY},
        {TOPIC, "t,u", LITERAL, "User:a", "*", OP(READ), DENY},
        {TOPIC, long_name + 6, PREFIXED, "User:a", "*", OP(READ), DENY},
        {STELE_RESOURCE_GROUP, long_name, LITERAL, "User:a", "*", OP(READ), DENY},
        {STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE, LITERAL, "User:a", "*", OP(WRITE), DENY},
        {TOPIC, "t", LITERAL, "User:a", "*", OP(IDEMPOTENT_WRITE), DENY},
        {STELE_RESOURCE_TRANSACTIONAL_ID, "x", LITERAL, "User:a", "*", OP(TWO_PHASE_COMMIT), DENY},
        {STELE_RESOURCE_DELEGATION_TOKEN, "x", LITERAL, "User:a", "*", OP(DESCRIBE), DENY},
        {STELE_RESOURCE_USER, "x", LITERAL, "User:a", "*", OP(CREATE_TOKENS), DENY}};
    const struct stele_acl_binding admitted[] = {
        {TOPIC, long_name + 7, LITERAL, "User:", "0:0:0:0:0:0:0:1", OP(ALL), DENY},
        {STELE_RESOURCE_GROUP, "m\xc3\xbcnchen *", PREFIXED, "User:CN=a,O=b", "10.0.0.1", OP(WRITE), ALLOW},
        {STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE, LITERAL, "User:*", "*", OP(DELETE), DENY}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(refused); i++) {
        if (admit(refused[i], STELE_FEATURE_ACL_RANGES) != STELE_INVALID_REQUEST)
            fail_msg("row %zu is not refused", i);
        struct stele_acl_binding allow = refused[i];
        allow.permission = ALLOW;
        assert_ok(admit(allow, STELE_FEATURE_ACL_RANGES));
        assert_ok(change(refused[i], false));
        assert_non_null(stele_security_acl(&image.tables, &refused[i]));
        assert_ok(change(refused[i], true));
    }
    assert_int_equal(image.tables.acls.count, 0);
    for (size_t i = 0; i < STELE_ARRAY_LEN(admitted); i++)
        assert_ok(admit(admitted[i], STELE_FEATURE_SECURITY));
}

static void test_a_right_on_every_topic(void **state)
{
    (void)state;
    add(LITERAL, "a", OP(READ), ALLOW);
    struct stele_authorizer of = authorizer();
    assert_false(stele_authorize_all(&of, OP(DESCRIBE), TOPIC));
    of.allows_if_no_acl = true;
    assert_true(stele_authorize_all(&of, OP(DESCRIBE), TOPIC));
    add(PREFIXED, "a", OP(CREATE), ALLOW); /* which hides "ab" */
    of.acls = authorizer().acls;
    assert_false(stele_authorize_all(&of, OP(DESCRIBE), TOPIC));
    add(LITERAL, "*", OP(DESCRIBE), ALLOW);
    of = authorizer();
    assert_true(stele_authorize_all(&of, OP(DESCRIBE), TOPIC));
    add(LITERAL, "b", OP(ALL), DENY);
    of = authorizer();
    assert_false(stele_authorize_all(&of, OP(DESCRIBE), TOPIC));
}

#define PICK(array) (array)[stele_prng_below(prng, STELE_ARRAY_LEN(array))]

static struct stele_acl_binding draw(struct stele_prng *prng)
{
    static const char *const names[] = {"*", "a", "aa", "ab", "aab", "b", "ba", "bab", "*a"};
    static const char *const principals[] = {"User:*", "User:a", "User:aa", "User:b", "Group:a"};
    static const char *const hosts[] = {"*",           "10.0.0.1",    "10.0.0.10", "10.0.0.0/24",
                                        "10.0.0.0/29", "10.0.0.9/29", "::/0"};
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

static bool has_host(const char *of_acl, const char *client)
{
    return strcmp(of_acl, client) == 0 || strcmp(of_acl, "*") == 0 || strcmp(of_acl, "10.0.0.0/24") == 0 ||
           strcmp(of_acl, strcmp(client, "10.0.0.1") == 0 ? "10.0.0.0/29" : "10.0.0.9/29") == 0;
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
            !has_host(acl->host, ask->host))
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
                ask.host = i % 2 == 0 ? "10.0.0.1" : "10.0.0.10";
                struct stele_authorizer of = {.acls = authorizer().acls,
                                              .allows_if_no_acl = seed % 2 == 0,
                                              .principal = ask.principal,
                                              .host = ask.host};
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
        cmocka_unit_test_setup_teardown(test_ranges_match_as_in_kafka, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_new_range_waits_for_its_level, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_only_a_deny_that_can_never_match_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_right_on_every_topic, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_index_agrees_with_a_scan, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_copy_keeps_what_the_image_replaces, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_invalid_records_are_corrupt, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_every_allocation_can_fail, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
