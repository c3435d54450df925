#include "host/test/real_node.h"

#include "host/system/clock.h"

#include <ftw.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PATIENCE_US = 60000000 };

static char directory[] = "/tmp/stele-real-node.XXXXXX", address[64];
static pid_t node;

int real_node_start(void **state)
{
    char own[PATH_MAX], steled[PATH_MAX];
    int ends[2];
    (void)state;
    assert_non_null(realpath("/proc/self/exe", own));
    const char *launchers = getenv("STELE_TEST_LAUNCHERS"); /* under an emulator */
    (void)snprintf(steled, sizeof(steled), "%s/steled", launchers != NULL ? launchers : dirname(own));
    assert_non_null(mkdtemp(directory));
    assert_int_equal(pipe(ends), 0);
    node = fork();
    if (node == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)dup2(ends[1], STDOUT_FILENO);
        /* NOLINTNEXTLINE(clang-analyzer-optin.taint.GenericTaint): whoever runs the test chooses the program */
        execl(steled, steled, "--data", directory, "--listen", "127.0.0.1:0", "--set", "offsets.topic.num.partitions=1",
              "--set", "transaction.state.log.num.partitions=1", (char *)NULL);
        _exit(1);
    }
    close(ends[1]);
    FILE *output = fdopen(ends[0], "r");
    assert_non_null(output);
    assert_int_equal(fscanf(output, "ready %63s", address), 1);
    (void)fclose(output);
    return 0;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status, (void)kind, (void)place;
    return remove(path);
}

int real_node_stop(void **state)
{
    (void)state;
    (void)kill(node, SIGKILL);
    (void)waitpid(node, NULL, 0);
    return nftw(directory, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

const char *real_node_address(void)
{
    return address;
}

void real_node_freeze(bool is_frozen)
{
    assert_int_equal(kill(node, is_frozen ? SIGSTOP : SIGCONT), 0);
    assert_int_equal(waitpid(node, NULL, is_frozen ? WUNTRACED : WCONTINUED), node);
}

struct stele_client *real_node_client(const char *topic, int32_t partitions, const struct stele_setting *settings)
{
    struct stele_client *client = stele_client_new(address, settings, NULL);
    assert_non_null(client);
    if (topic != NULL)
        assert_int_equal(stele_topic_create(client, topic, partitions, NULL).code, 0);
    return client;
}

int64_t real_node_await_end(const char *topic, int64_t least)
{
    struct stele_client *client = real_node_client(NULL, 0, NULL);
    int64_t end = -1;
    for (const int64_t until_us = stele_clock_mono_us() + PATIENCE_US; end < least;
         (void)stele_client_poll(client, 5)) {
        assert_true(stele_clock_mono_us() < until_us);
        assert_int_equal(stele_offset_at(client, topic, 0, STELE_OFFSET_LATEST, &end).code, 0);
    }
    stele_client_free(client);
    return end;
}
