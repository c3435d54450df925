/* The log on a pipe that nobody reads for a while. A writer that waited for the reader would hang this test. */
#include "base/test/support.h"
#include "host/disk/io_errors.h"
#include "host/system/log_sink.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LINES = 20000, PATIENCE_MS = 20000 };

static struct stele_log_output output;
static struct stele_log_limits limits = {.lock = PTHREAD_MUTEX_INITIALIZER};
static const struct stele_log_sink sink = {.output = &output, .limits = &limits, .level_min = STELE_LEVEL_INFO};
static FILE *reader;

static void open_pipe(int writer_flags)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(fcntl(ends[1], F_SETFL, writer_flags), 0);
    memset(&output, 0, sizeof(output));
    stele_log_output_init(&output, ends[1]);
    reader = fdopen(ends[0], "r");
    assert_non_null(reader);
}

static void close_pipe(void)
{
    assert_true(stele_log_output_flush(&output, PATIENCE_MS));
    close(output.fd);
    assert_int_equal(fgetc(reader), EOF);
    (void)fclose(reader);
}

/* Without the time. */
static const char *read_line(void)
{
    static char line[STELE_LOG_LINE_BYTES + 1];
    assert_non_null(fgets(line, sizeof(line), reader));
    return line + strcspn(line, " ") + 1;
}

static void test_unread_pipe(void **state)
{
    char text[100];
    (void)state;
    for (int flags = 0; flags <= O_NONBLOCK; flags += O_NONBLOCK) {
        open_pipe(flags);
        for (int i = 0; i < LINES; i++) {
            (void)snprintf(text, sizeof(text), "%d", i);
            stele_log_sink_line(&sink, STELE_LEVEL_INFO, text);
        }
        assert_false(stele_log_output_flush(&output, 0));
        int count = 0;
        const char *line = read_line();
        for (; strncmp(line, "INFO", 4) == 0; line = read_line())
            assert_int_equal(strtol(line + 4, NULL, 10), count++);
        assert_true(count > STELE_LOG_BACKLOG_BYTES / 40);
        (void)snprintf(text, sizeof(text), "WARN  %d log lines were dropped because standard error was not read\n",
                       LINES - count);
        assert_string_equal(line, text);
        stele_log_sink_line(&sink, STELE_LEVEL_INFO, "again");
        assert_string_equal(read_line(), "INFO  again\n");
        close_pipe();
    }
}

static void test_io_errors_are_limited(void **state)
{
    (void)state;
    open_pipe(0);
    for (int i = 0; i < 1000; i++)
        stele_io_errors_log(&sink, NULL, "write", "/d/a\nb", ENOSPC);
    stele_io_errors_log(&sink, NULL, "sync", "/d/c", EIO);
    stele_log_sink_flush(&sink);
    int logged = 0;
    const char *line = read_line();
    for (; strcmp(line, "WARN  cannot write /d/a\\x0ab: No space left on device (ENOSPC)\n") == 0; line = read_line())
        logged++;
    assert_in_range(logged, 5, 15);
    assert_string_equal(line, "WARN  cannot sync /d/c: Input/output error (EIO)\n");
    char summary[200];
    (void)snprintf(summary, sizeof(summary),
                   "WARN  suppressed %d more like: cannot write /d/a\\x0ab: No space left on device (ENOSPC)\n",
                   1000 - logged);
    assert_string_equal(read_line(), summary);
    close_pipe();
}

static void test_control_characters_are_escaped(void **state)
{
    char text[2 * STELE_LOG_LINE_BYTES] = "";
    (void)state;
    open_pipe(0);
    stele_log_sink_line(&sink, STELE_LEVEL_INFO, "\x1b[2J \xc2\x9b \x9b \x7f\r\nforged \xc3\xa4 \\x07");
    assert_string_equal(read_line(), "INFO  \\x1b[2J \\xc2\\x9b \\x9b \\x7f\\x0d\\x0aforged \xc3\xa4 \\x07\n");
    memset(text, '\a', sizeof(text) - 1);
    stele_log_sink_line(&sink, STELE_LEVEL_INFO, text);
    const char *line = read_line();
    assert_string_equal(line + strlen(line) - 5, "\\x07\n");
    close_pipe();
}

static void test_json_lines(void **state)
{
    char text[2 * STELE_LOG_LINE_BYTES] = "", line[STELE_LOG_FORMATTED_BYTES];
    (void)state;
    stele_log_use_json(true);
    struct stele_log_entry entry = {STELE_LEVEL_WARN, "LOG_ROLLED", "a\"\n", "\"}\n{ \\ \xff \xe2\x80\xa8 \xc3\xa4"};
    size_t bytes = stele_log_format(line, &entry);
    assert_int_equal(bytes, strlen(line));
    assert_memory_equal(line, "{\"time\":\"2", 10);
    assert_string_equal(strchr(line, 'Z'),
                        "Z\",\"level\":\"WARN\",\"event\":\"log_rolled\",\"subject\":\"a\\\"\\\\x0a\","
                        "\"message\":\"\\\"}\\\\x0a{ \\\\ \\\\xff \\\\xe2\\\\x80\\\\xa8 \xc3\xa4\"}\n");
    memset(text, '"', sizeof(text) - 1);
    bytes = stele_log_format(line, &(struct stele_log_entry){.subject = text, .text = text});
    assert_in_range(bytes, 2 * STELE_LOG_LINE_BYTES, STELE_LOG_FORMATTED_BYTES - 1);
    assert_string_equal(line + bytes - 5, "\\\"\"}\n");
    stele_log_use_json(false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_unread_pipe), cmocka_unit_test(test_io_errors_are_limited),
                                       cmocka_unit_test(test_control_characters_are_escaped),
                                       cmocka_unit_test(test_json_lines)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
