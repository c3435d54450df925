/* The credentials file, the sasl.* settings, and the rules that map certificates to users. */
#include "base/test/secret_watch.h"
#include "cluster-tests/sim/runtime/sim_disk.h"
#include "node/core/login_config.h"
#include "node/core/settings.h"

static struct stele_login_config loaded; /* a copy; its pointers are stale */
static struct stele_error error;
static bool has_failed;

/* `pairs` are names and values of settings, and end with NULL. */
static enum stele_err load_failing(int64_t fail_at, const char *file, const char *const *pairs)
{
    struct stele_login_config config = {.has_sasl = false};
    struct sim_disk *disk = sim_disk_new(1);
    struct stele_listeners listeners;
    struct stele_test_env env;
    int rows = 0;
    stele_test_env_init(&env, sim_disk_vfs(disk));
    stele_test_watch_secret(&env.mem, "hunter2");
    const struct stele_setting_row *table = stele_node_setting_rows(&rows);
    struct stele_settings *settings = stele_settings_new(&env.mem.mem, table, rows);
    assert_ok(stele_settings_set(settings, "listeners", "SASL_PLAINTEXT://:1", "test", NULL));
    assert_ok(stele_settings_set(settings, "sasl.credentials.file", "etc/users", "test", NULL));
    for (; *pairs != NULL; pairs += 2)
        assert_ok(stele_settings_set(settings, pairs[0], pairs[1], "test", NULL));
    assert_ok(env.env.vfs->ops->mkdir(env.env.vfs, "etc"));
    assert_ok(stele_vfs_replace(env.env.vfs, "etc", "users", file, strlen(file)));
    assert_ok(stele_listeners_read(settings, &listeners, NULL));
    stele_test_mem_fail(&env.mem, fail_at, false);
    error.text[0] = 0;
    enum stele_err err = stele_login_config_load(&config, &env.env, settings, &listeners, &error);
    has_failed = env.mem.has_failed;
    loaded = config;
    assert_null(strstr(error.text, "hunter2"));
    stele_login_config_deinit(&config, &env.mem.mem);
    stele_settings_free(settings);
    stele_test_mem_check_empty(&env.mem);
    sim_disk_free(disk);
    return err;
}

#define LOAD(file, ...) load_failing(0, (file), (const char *const[]){__VA_ARGS__, NULL})

static void assert_refused(enum stele_err err, const char *text)
{
    assert_int_equal(err, STELE_INVALID_CONFIG);
    if (strstr(error.text, text) == NULL)
        fail_msg("'%s' lacks '%s'", error.text, text);
}

static void test_the_file(void **state)
{
    static const char file[] = "# nodes\n\nnode= hunter2=\\#\r\nadmin=hunter2";
    (void)state;
    assert_ok(LOAD(file, NULL));
    assert_int_equal(loaded.user_count, 2);
    assert_int_equal(loaded.own.mechanism, STELE_SASL_SCRAM_SHA_512);
    assert_string_equal(loaded.own.user, "node");
    assert_string_equal(loaded.own.password, " hunter2=\\#");
    assert_ok(LOAD(file, "sasl.inter.broker.username", "admin"));
    assert_string_equal(loaded.own.user, "admin");
    assert_ok(LOAD(file, "listeners", "PLAINTEXT://:2,SASL_SSL://:1"));
    assert_int_equal(loaded.own.mechanism, STELE_SASL_NONE);
    assert_string_equal(loaded.own.password, "");
}

static void test_refusals(void **state)
{
    (void)state;
    assert_refused(LOAD("a=b\nhunter2\n", NULL), "etc/users:2: write NAME=PASSWORD");
    assert_refused(LOAD("=hunter2", NULL), "write NAME=PASSWORD");
    assert_refused(LOAD("a = hunter2", NULL), "without blanks");
    assert_refused(LOAD("a=", NULL), "1 to 1024 bytes");
    assert_refused(LOAD("a=b\na=hunter2", NULL), "the same user");
    assert_refused(LOAD("# empty", NULL), "set sasl.credentials.file");
    assert_refused(LOAD("", "sasl.credentials.file", ""), "set sasl.credentials.file");
    assert_refused(LOAD("", "sasl.credentials.file", "etc/other"), "cannot read etc/other: no such file");
    assert_refused(LOAD("a=b", "sasl.inter.broker.username", "c"), "has no user c");
    assert_ok(LOAD("a=b", "sasl.enabled.mechanisms", "PLAIN"));
    assert_int_equal(loaded.own.mechanism, STELE_SASL_NONE);
    assert_refused(LOAD("a=b", "sasl.enabled.mechanisms", "PLAIN", "sasl.mechanism.inter.broker.protocol", "PLAIN",
                        "peers", "a:1,b:1"),
                   "between nodes PLAIN needs SASL_SSL");
    assert_refused(LOAD("a=b", "sasl.enabled.mechanisms", "SCRAM-SHA-256"), "does not offer SCRAM-SHA-512");
    assert_refused(LOAD("a=b", "sasl.mechanism.inter.broker.protocol", "PLAIN"), "PLAIN needs SASL_SSL");
    assert_ok(LOAD("a=b", "sasl.mechanism.inter.broker.protocol", "PLAIN", "listeners", "SASL_SSL://:1"));
    static const char *const rules[] = {"default",   "RULE:a/b",   "RULE:(/b/", "RULE:a/$1/",
                                        "RULE:a/$/", "RULE:a/b/X", ","};
    for (size_t i = 0; i < STELE_ARRAY_LEN(rules); i++)
        assert_refused(LOAD("a=b", "ssl.principal.mapping.rules", rules[i]), "ssl.principal.mapping.rules: rule 1: ");
}

static void test_every_allocation_may_fail(void **state)
{
    static const char *const pairs[] = {"ssl.principal.mapping.rules", "RULE:CN=(.*)/$1/,DEFAULT", NULL};
    (void)state;
    has_failed = true;
    for (int64_t n = 1; has_failed; n++) {
        enum stele_err err = load_failing(n, "a=hunter2", pairs);
        assert_int_equal(err, has_failed ? STELE_NO_MEMORY : STELE_OK);
    }
}

static void check_names(const char *rules, const char *subject, const char *legacy_subject, enum stele_err expected,
                        const char *name, const char *legacy_name)
{
    struct stele_principal_mapping *mapping = NULL;
    struct stele_test_mem mem;
    struct stele_mapped_names names;
    enum stele_err err = STELE_NO_MEMORY;
    stele_test_mem_init(&mem);
    assert_ok(stele_principal_mapping_new(&mem.mem, rules, &mapping, NULL));
    for (int64_t n = 1; err == STELE_NO_MEMORY; n++) {
        stele_test_mem_fail(&mem, n, false);
        err = stele_principal_map(mapping, subject, legacy_subject, &names);
    }
    assert_int_equal(err, expected);
    if (err == STELE_OK) {
        assert_string_equal(names.name, name);
        assert_string_equal(names.legacy_name, legacy_name);
    }
    stele_principal_mapping_free(mapping);
    stele_test_mem_check_empty(&mem);
}

static void check_mapping(const char *rules, const char *subject, enum stele_err expected, const char *expected_name)
{
    check_names(rules, subject, NULL, expected, expected_name, "");
}

static void test_two_spellings(void **state)
{
    static const char kafka[] = "CN=admin,STREET=x", legacy[] = "CN=admin,street=x";
    static const char *const rows[][3] = {
        {"DEFAULT", kafka, legacy},
        {"RULE:CN=(.*),.*/$1/", "admin", ""},
        {"RULE:.*,(.*)/$1/", "STREET=x", "street=x"},
        {"RULE:CN=(.*),street=x/$1/,DEFAULT", "admin", ""},
        {"RULE:CN=(.*),STREET=x/$1/,DEFAULT", "admin", legacy},
        /* The spelling that the first rule misses must not become the administrator. */
        {"RULE:CN=(.*),street=x/partner-$1/,RULE:CN=(.*),.*/$1/", "partner-admin", ""},
        {"RULE:CN=(.*),STREET=x/partner-$1/,RULE:CN=(.*),.*/$1/", "partner-admin", ""}};
    char too_long[STELE_MAPPED_NAME_BYTES + 1] = {0};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++)
        check_names(rows[i][0], kafka, legacy, STELE_OK, rows[i][1], rows[i][2]);
    check_names("RULE:O=.*/x/", kafka, legacy, STELE_NOT_FOUND, NULL, NULL);
    check_names("RULE:.*street=x//,DEFAULT", kafka, legacy, STELE_NOT_FOUND, NULL, NULL);
    memset(too_long, 'a', STELE_MAPPED_NAME_BYTES);
    check_names("DEFAULT", too_long, legacy, STELE_OK, legacy, "");
    check_names("RULE:a*/$0/,DEFAULT", too_long, legacy, STELE_TOO_LARGE, NULL, NULL);
}

static void test_mapping_rules(void **state)
{
    static const char rules[] = "RULE:^CN=(.*?),OU=Apps.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L,"
                                "RULE:UID=(\\w+)(\\/x)?/\\/$1$2\\$/U";
    char subject[STELE_MAPPED_NAME_BYTES + 1] = {0};
    (void)state;
    check_mapping(rules, "CN=Billing,OU=Apps,O=Example", STELE_OK, "Billing");
    check_mapping(rules, "CN=Ann,OU=Admin,O=Example", STELE_OK, "ann@admin");
    check_mapping(rules, "UID=bob", STELE_OK, "/BOB$");
    check_mapping(rules, "UID=bob/x", STELE_OK, "/BOB/X$");
    check_mapping(rules, "UID=bob,O=Other", STELE_NOT_FOUND, NULL); /* the whole subject must match */
    check_mapping(rules, "O=Other,UID=bob", STELE_NOT_FOUND, NULL);
    check_mapping("RULE:a/b/,DEFAULT", "CN=x", STELE_OK, "CN=x");
    check_mapping("", "CN=x", STELE_OK, "CN=x");
    check_mapping("DEFAULT", "", STELE_OK, "");
    check_mapping("RULE:CN=(.*)/$1/", "CN=", STELE_NOT_FOUND, NULL);
    memset(subject, 'a', STELE_MAPPED_NAME_BYTES);
    check_mapping("DEFAULT", subject, STELE_TOO_LARGE, NULL);
    check_mapping("RULE:(a+)+\\d/x/,RULE:.*/y/", subject, STELE_TOO_LARGE, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_file),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_every_allocation_may_fail),
        cmocka_unit_test(test_mapping_rules),
        cmocka_unit_test(test_two_spellings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
