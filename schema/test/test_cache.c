/* When the registry is asked, and what is kept. */
#include "base/cursor.h"
#include "schema/test/fixed_registry.h"

#define SCHEMA "{\"schema\":\"\\\"int\\\"\""
#define CYCLE SCHEMA ",\"references\":[{\"subject\":\"a\",\"version\":1}]}"

static enum stele_err decode(struct fixed_registry *f, int32_t id)
{
    uint8_t value[] = {0, 0, 0, 0, 0, 14};
    stele_put_i32(value + 1, id);
    stele_record_decode(&f->decoder, &(struct stele_record_view){.value = value, .value_bytes = sizeof(value)});
    if (f->decoder.value.error.err == STELE_OK)
        assert_memory_equal(f->decoder.value.json, "7", 1);
    return f->decoder.value.error.err;
}

static void expect(struct fixed_registry *f, int32_t id, enum stele_err err, int requests)
{
    f->requests = 0;
    assert_int_equal(decode(f, id), err);
    assert_int_equal(f->requests, requests);
}

static void test_the_least_recently_used_is_dropped(void **state)
{
    struct fixed_registry f;
    (void)state;
    fixed_registry_init(&f, SCHEMA "}");
    for (int32_t id = 1; id <= STELE_SCHEMA_CACHE_ENTRIES_MAX + 1; id++) {
        expect(&f, id, STELE_OK, 1);
        expect(&f, 1, STELE_OK, 0);
    }
    expect(&f, 3, STELE_OK, 0);
    expect(&f, 2, STELE_OK, 1);
    fixed_registry_deinit(&f);
}

static void test_memory_is_bounded(void **state)
{
    static char body[40000];
    struct fixed_registry f;
    (void)state;
    char *at = stpcpy(body, "{\"schema\":\"{\\\"type\\\":\\\"int\\\",\\\"x\\\":[");
    while (at + 16 < body + sizeof(body))
        at = stpcpy(at, "0,");
    (void)stpcpy(at, "0]}\"}");
    fixed_registry_init(&f, body);
    for (int32_t id = 1; id <= 20; id++)
        expect(&f, id, STELE_OK, 1);
    assert_in_range(f.mem.mem.total_bytes, STELE_SCHEMA_CACHE_BYTES_MAX / 2, STELE_SCHEMA_CACHE_BYTES_MAX / 10 * 11);
    expect(&f, 1, STELE_OK, 1);
    fixed_registry_deinit(&f);
}

static void test_failures_expire(void **state)
{
    static const struct {
        int status;
        enum stele_err err;
        const char *body;
        int64_t kept_ms;
    } rows[] = {{404, STELE_NOT_FOUND, "{\"error_code\":40403}", STELE_SCHEMA_FAILURE_MS},
                {200, STELE_MALFORMED, "{\"schema\":\"{}\"}", STELE_SCHEMA_FAILURE_MS},
                {404, STELE_INVALID_CONFIG, "{\"error_code\":404}", STELE_SCHEMA_OUTAGE_MS},
                {200, STELE_INVALID_CONFIG, "<html>", STELE_SCHEMA_OUTAGE_MS},
                {0, STELE_UNREACHABLE, "", STELE_SCHEMA_OUTAGE_MS}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        struct fixed_registry f;
        fixed_registry_init(&f, SCHEMA "}");
        expect(&f, 1, STELE_OK, 1);
        f.status = rows[i].status;
        f.body = rows[i].body;
        expect(&f, 2, rows[i].err, 1);
        expect(&f, 3, rows[i].err, f.status != 0);
        expect(&f, 1, STELE_OK, 0);
        f.status = 200;
        f.body = SCHEMA "}";
        f.now_ms = rows[i].kept_ms - 1;
        expect(&f, 2, rows[i].err, 0);
        f.now_ms++;
        expect(&f, 2, STELE_OK, 1);
        fixed_registry_deinit(&f);
    }
}

static void test_schemas_expire_but_outlast_an_outage(void **state)
{
    struct fixed_registry f;
    (void)state;
    fixed_registry_init(&f, SCHEMA "}");
    expect(&f, 1, STELE_OK, 1);
    expect(&f, 2, STELE_OK, 1);
    f.status = 503;
    f.now_ms += STELE_SCHEMA_REFRESH_MS;
    expect(&f, 1, STELE_OK, 1);
    expect(&f, 1, STELE_OK, 0);
    f.status = 0;
    expect(&f, 3, STELE_UNREACHABLE, 1);
    expect(&f, 2, STELE_OK, 0);
    f.now_ms += STELE_SCHEMA_REFRESH_MS;
    expect(&f, 1, STELE_OK, 1);
    f.status = 200;
    f.body = "{\"schema\":\"\\\"long\\\"\"}";
    f.now_ms += STELE_SCHEMA_REFRESH_MS - 1;
    expect(&f, 2, STELE_OK, 0);
    f.now_ms++;
    expect(&f, 2, STELE_OK, 1);
    assert_string_equal(f.decoder.value.schema->text, "\"long\"");
    fixed_registry_deinit(&f);
}

static void test_waiting_is_bounded(void **state)
{
    struct fixed_registry f;
    (void)state;
    fixed_registry_init(&f, CYCLE);
    f.decoder.patience_ms = f.delay_ms = 100;
    expect(&f, 1, STELE_OK, 2);
    expect(&f, 2, STELE_UNREACHABLE, 0);
    f.decoder.patience_ms = f.delay_ms = f.registry.timeout_ms;
    expect(&f, 2, STELE_UNREACHABLE, 1);
    fixed_registry_deinit(&f);
}

static void test_a_lack_of_memory_is_not_blamed_on_the_record(void **state)
{
    (void)state;
    enum stele_err err = STELE_NO_MEMORY;
    for (int64_t at = 1; err != STELE_OK; at++) {
        struct fixed_registry f;
        fixed_registry_init(&f, CYCLE);
        stele_test_mem_fail(&f.mem, at, false);
        err = decode(&f, 1);
        assert_true(err == STELE_OK ? at > 4 : stele_schema_is_outage(err));
        fixed_registry_deinit(&f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_least_recently_used_is_dropped),
                                       cmocka_unit_test(test_memory_is_bounded),
                                       cmocka_unit_test(test_failures_expire),
                                       cmocka_unit_test(test_schemas_expire_but_outlast_an_outage),
                                       cmocka_unit_test(test_waiting_is_bounded),
                                       cmocka_unit_test(test_a_lack_of_memory_is_not_blamed_on_the_record)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
