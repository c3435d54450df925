#include "base/test/support.h"
#include "cli/records/program.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static void assert_words(const char *command, const char *const *expected)
{
    struct stele_program program;
    size_t count = 0;
    assert_null(stele_program_init(&program, command));
    for (; expected[count] != NULL; count++)
        assert_string_equal(program.words[count], expected[count]);
    assert_null(program.words[count]);
    stele_program_deinit(&program);
}

static void test_a_command_is_split_without_expansions(void **state)
{
    (void)state;
    assert_words("a b c", (const char *[]){"a", "b", "c", NULL});
    assert_words("  './my job'\t$HOME * `id`", (const char *[]){"./my job", "$HOME", "*", "`id`", NULL});
    assert_words("x '' a\\ b \"c\\\"\\d\" 'e\\'f'|'", (const char *[]){"x", "", "a b", "c\"\\d", "e\\f|", NULL});
}

static void test_what_needs_a_shell_is_refused(void **state)
{
    static const char *const commands[] = {"", "  ", "a | b", "a >b", "a; b", "a 'b", "a \"b\\\""};
    (void)state;
    for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
        struct stele_program program;
        assert_non_null(stele_program_init(&program, commands[i]));
        stele_program_deinit(&program);
    }
}

static bool exists(const char *command)
{
    struct stele_program program;
    assert_null(stele_program_init(&program, command));
    const bool is_there = stele_program_check(&program) == NULL;
    stele_program_deinit(&program);
    return is_there;
}

static void test_a_missing_program_is_noticed_before_it_runs(void **state)
{
    (void)state;
    assert_true(exists("sh -c true"));
    assert_true(exists("/bin/sh"));
    assert_false(exists("/bin"));
    assert_false(exists("''"));
    assert_false(exists("stele-no-such-program"));
}

static bool can_start(const char *script)
{
    char path[] = "./test_program.XXXXXX";
    const int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, script, strlen(script)), strlen(script));
    assert_int_equal(fchmod(fd, S_IRWXU), 0);
    assert_int_equal(close(fd), 0);
    const bool is_fine = exists(path);
    assert_int_equal(unlink(path), 0);
    return is_fine;
}

static void test_a_broken_script_is_noticed_before_it_runs(void **state)
{
    (void)state;
    assert_true(can_start("#!/bin/sh"));
    assert_true(can_start("#! /bin/sh -e\necho '\r'\r\n"));
    assert_false(can_start("#!/stele/no/such\n"));
    assert_false(can_start("#!/bin/sh -e\r\ntrue\r\n"));
    assert_false(can_start("#!\n"));
    assert_false(can_start("true\n"));
    assert_false(can_start(""));
}

static int run(const char *command, const struct stele_share_record *record)
{
    struct stele_program program;
    int status = 0;
    assert_null(stele_program_init(&program, command));
    assert_int_equal(stele_program_start(&program, record), 0);
    while (!stele_program_has_ended(&program, &status))
        (void)poll(&(struct pollfd){.fd = program.pid_fd, .events = POLLIN}, 1, 10);
    stele_program_deinit(&program);
    return status;
}

static void test_the_program_gets_the_record(void **state)
{
    static char large[1 << 20];
    struct stele_share_record record = {
        .topic = "t",
        .delivery_count = 3,
        .view = {.partition = 1, .offset = 2, .key = "$(k)x", .key_bytes = 4, .value = "; v", .value_bytes = 3}};
    (void)state;
    assert_int_equal(run("sh -c 'test \"$(cat) $STELE_RECORD_TOPIC $STELE_RECORD_PARTITION $STELE_RECORD_OFFSET "
                         "$STELE_RECORD_DELIVERY_COUNT $STELE_RECORD_KEY\" = \"$0\"' '; v t 1 2 3 $(k)'",
                         &record),
                     0);
    record.view =
        (struct stele_record_view){.key = "a\0b", .key_bytes = 3, .value = large, .value_bytes = sizeof(large)};
    assert_int_equal(run("sh -c 'test \"$(wc -c) ${STELE_RECORD_KEY-unset}\" = \"1048576 unset\"'", &record), 0);
    const int status = run("sh -c 'exit 7'", &record); /* it reads nothing */
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 7);
}

static void test_a_failure_to_start_is_returned(void **state)
{
    char path[] = "./test_program.XXXXXX";
    struct stele_program program;
    const int fd = mkstemp(path);
    (void)state;
    assert_true(fd >= 0);
    assert_int_equal(write(fd, "true\n", 5), 5); /* a shell could run it */
    assert_int_equal(fchmod(fd, S_IRWXU), 0);
    assert_int_equal(close(fd), 0);
    assert_null(stele_program_init(&program, path));
    assert_int_equal(stele_program_start(&program, &(struct stele_share_record){.topic = "t"}), ENOEXEC);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(stele_program_start(&program, &(struct stele_share_record){.topic = "t"}), ENOENT);
    stele_program_deinit(&program);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
}

static void adopt_orphans(void)
{
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) == 0)
        return;
    assert_int_equal(errno, EINVAL); /* qemu-user lacks this option */
    skip();
}

static void test_the_program_gets_sigterm_when_its_parent_is_killed(void **state)
{
    int status = 0, signals = 0;
    (void)state;
    adopt_orphans();
    if (fork() == 0) {
        struct stele_program program;
        (void)signal(SIGTERM, SIG_IGN);
        if (stele_program_init(&program, "sleep 5") == NULL)
            (void)stele_program_start(&program, &(struct stele_share_record){.topic = "t"});
        (void)raise(SIGKILL);
    }
    while (wait(&status) > 0)
        signals |= WIFSIGNALED(status) ? 1 << WTERMSIG(status) : 0;
    assert_int_equal(signals, 1 << SIGKILL | 1 << SIGTERM);
}

static void test_the_whole_group_is_ended_when_the_parent_is_killed(void **state)
{
    int status = 0, ended = 0, fds[2];
    char byte = 0;
    (void)state;
    adopt_orphans();
    assert_int_equal(pipe(fds), 0);
    if (fork() == 0) {
        struct stele_program program;
        (void)dup2(fds[1], STDOUT_FILENO);
        if (stele_program_init(&program, "sh -c 'sleep 5 & echo; wait'") == NULL &&
            stele_program_start(&program, &(struct stele_share_record){.topic = "t"}) == 0 &&
            read(fds[0], &byte, 1) == 1)
            (void)raise(SIGKILL);
        _exit(1);
    }
    while (wait(&status) > 0)
        ended += WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM;
    assert_int_equal(ended, 2);
    assert_true(close(fds[0]) == 0 && close(fds[1]) == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_command_is_split_without_expansions),
        cmocka_unit_test(test_what_needs_a_shell_is_refused),
        cmocka_unit_test(test_a_missing_program_is_noticed_before_it_runs),
        cmocka_unit_test(test_a_broken_script_is_noticed_before_it_runs),
        cmocka_unit_test(test_the_program_gets_the_record),
        cmocka_unit_test(test_a_failure_to_start_is_returned),
        cmocka_unit_test(test_the_program_gets_sigterm_when_its_parent_is_killed),
        cmocka_unit_test(test_the_whole_group_is_ended_when_the_parent_is_killed),
    };
    return cmocka_run_group_tests_name("program", tests, NULL, NULL);
}
