/* cli/records/output.h with a pipe or a file in the place of standard output. */
#include "base/test/support.h"
#include "cli/records/output.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { PIPE_BYTES = 4096, RECORD_BYTES = 1000 };

struct fixture {
    struct stele_cli cli;
    struct stele_printer printer;
    struct stele_output output;
    int reader, saved;
};

static void start(struct fixture *fixture, int writer)
{
    (void)fflush(stdout);
    fixture->saved = dup(STDOUT_FILENO);
    assert_true(writer >= 0 && fixture->saved >= 0);
    assert_int_equal(dup2(writer, STDOUT_FILENO), STDOUT_FILENO);
    (void)close(writer);
    fixture->cli = (struct stele_cli){.output = "table"};
    assert_true(stele_printer_init(&fixture->printer, &fixture->cli, "%s", ""));
    stele_output_init(&fixture->output, &fixture->printer);
}

static void start_pipe(struct fixture *fixture)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    if (fcntl(ends[1], F_SETPIPE_SZ, PIPE_BYTES) != PIPE_BYTES)
        skip(); /* Pages are larger here. */
    fixture->reader = ends[0];
    start(fixture, ends[1]);
}

static int stop(void **state)
{
    struct fixture *fixture = *state;
    if (fixture->saved > 0) {
        (void)dup2(fixture->saved, STDOUT_FILENO);
        (void)close(fixture->saved);
    }
    if (fixture->reader > 0)
        (void)close(fixture->reader);
    stele_output_deinit(&fixture->output);
    stele_printer_deinit(&fixture->printer);
    memset(fixture, 0, sizeof(*fixture));
    return 0;
}

/* Record i is in partition i % 2 and consists of the letter 'a' + i. */
static void add_records(struct fixture *fixture, int count)
{
    char value[RECORD_BYTES];
    for (int i = 0; i < count; i++) {
        struct stele_record_view record = {
            .partition = i % 2, .offset = i, .value = value, .value_bytes = RECORD_BYTES};
        memset(value, 'a' + i, sizeof(value));
        stele_output_add(&fixture->output, "t", record.partition, &record);
    }
}

/* Writes once, and compares the letters of the newly delivered records. */
static void expect_delivered(struct fixture *fixture, const char *expected)
{
    char letters[32] = "";
    struct stele_output_mark mark;
    stele_output_write(&fixture->output);
    for (size_t i = 0; stele_output_next(&fixture->output, &mark); i++)
        letters[i] = (char)('a' + mark.offset);
    assert_string_equal(letters, expected);
}

static void take(struct fixture *fixture, char *out_text, size_t bytes)
{
    assert_int_equal(read(fixture->reader, out_text, bytes), bytes);
}

static bool is_odd(void *arg, int32_t partition)
{
    (void)arg;
    return partition == 1;
}

static void test_pipe_delivers_what_was_read(void **state)
{
    struct fixture *fixture = *state;
    char text[PIPE_BYTES];
    start_pipe(fixture);
    add_records(fixture, 3);
    expect_delivered(fixture, "");
    take(fixture, text, 1999);
    expect_delivered(fixture, "a");
    take(fixture, text, 1);
    expect_delivered(fixture, "b");
    assert_false(stele_output_is_settled(&fixture->output));
    stele_output_trust_pipe(&fixture->output);
    expect_delivered(fixture, "c");
    assert_true(stele_output_is_settled(&fixture->output));
}

static void test_closed_pipe_delivers_no_unread_record(void **state)
{
    struct fixture *fixture = *state;
    char text[PIPE_BYTES];
    start_pipe(fixture);
    add_records(fixture, 3);
    expect_delivered(fixture, "");
    take(fixture, text, 1500);
    (void)close(fixture->reader);
    fixture->reader = -1;
    expect_delivered(fixture, "a");
    assert_int_equal(fixture->printer.error, EPIPE);
}

static void test_drop_keeps_the_begun_record_whole(void **state)
{
    struct fixture *fixture = *state;
    char text[2 * PIPE_BYTES];
    start_pipe(fixture);
    add_records(fixture, 9);
    expect_delivered(fixture, ""); /* The write blocks inside record e and returns. */
    assert_true(stele_output_is_behind(&fixture->output));
    assert_int_equal(stele_output_drop(&fixture->output, is_odd, NULL, true), 2);
    take(fixture, text, PIPE_BYTES);
    expect_delivered(fixture, "ac");
    take(fixture, text + PIPE_BYTES, 7 * RECORD_BYTES - PIPE_BYTES);
    expect_delivered(fixture, "egi");
    for (int i = 0; i < 7 * RECORD_BYTES; i++)
        assert_int_equal(text[i], "abcdegi"[i / RECORD_BYTES]);
    assert_true(stele_output_is_settled(&fixture->output));
}

static void test_full_device_delivers_nothing(void **state)
{
    struct fixture *fixture = *state;
    start(fixture, open("/dev/full", O_WRONLY));
    add_records(fixture, 2);
    expect_delivered(fixture, "");
    assert_int_equal(fixture->printer.error, ENOSPC);
}

int main(void)
{
    static struct fixture fixture;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate_setup_teardown(test_pipe_delivers_what_was_read, NULL, stop, &fixture),
        cmocka_unit_test_prestate_setup_teardown(test_closed_pipe_delivers_no_unread_record, NULL, stop, &fixture),
        cmocka_unit_test_prestate_setup_teardown(test_drop_keeps_the_begun_record_whole, NULL, stop, &fixture),
        cmocka_unit_test_prestate_setup_teardown(test_full_device_delivers_nothing, NULL, stop, &fixture),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
