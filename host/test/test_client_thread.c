/* The heartbeat thread, against a real steled whose path is the argument. The pauses are the slow application. */
#include "base/test/support.h"
#include "client/stele.h"
#include "host/clock.h"

#include <ftw.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PATIENCE_MS = 20000 };
#define SETTINGS(...) ((const struct stele_setting[]){__VA_ARGS__, {NULL, NULL}})

static const char *steled;
static char directory[] = "/tmp/stele-client-thread.XXXXXX", address[64];
static pid_t node;
static struct stele_client *client;

struct member {
    struct stele_group_consumer *consumer;
    int events[STELE_REBALANCE_LOST + 1];
};

static int start_node(void **state)
{
    int ends[2];
    (void)state;
    assert_non_null(mkdtemp(directory));
    assert_int_equal(pipe(ends), 0);
    node = fork();
    if (node == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)dup2(ends[1], STDOUT_FILENO);
        execl(steled, steled, "--data", directory, "--listen", "127.0.0.1:0", "--set", "offsets.topic.num.partitions=1",
              (char *)NULL);
        _exit(1);
    }
    close(ends[1]);
    FILE *output = fdopen(ends[0], "r");
    assert_int_equal(fscanf(output, "ready %63s", address), 1);
    (void)fclose(output);
    client = stele_client_new(address, NULL, NULL);
    assert_int_equal(stele_topic_create(client, "t", 2, NULL).code, 0);
    return 0;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status, (void)kind, (void)place;
    return remove(path);
}

static int stop_node(void **state)
{
    (void)state;
    (void)kill(node, SIGKILL);
    (void)waitpid(node, NULL, 0);
    int status = nftw(directory, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
    stele_client_free(client);
    return status;
}

static int64_t now_ms(void)
{
    return stele_clock_mono_us() / 1000;
}

static void count_event(void *arg, const struct stele_rebalance *event)
{
    ((struct member *)arg)->events[event->kind]++;
}

static void join(struct member *member, struct stele_client *of, const struct stele_setting *settings)
{
    *member = (struct member){.consumer = stele_group_consumer_new(of, settings, NULL)};
    stele_group_consumer_on_rebalance(member->consumer, count_event, member);
    assert_int_equal(stele_group_consumer_subscribe(member->consumer, (const char *const[]){"t", NULL}).code, 0);
}

static void next(struct member *member, int wait_ms)
{
    struct stele_record_view record;
    assert_int_equal(stele_group_consumer_next(member->consumer, wait_ms, &record, NULL).code, STELE_REQUEST_TIMED_OUT);
}

static void await_share(struct member *member, size_t count)
{
    for (int64_t until_ms = now_ms() + PATIENCE_MS;
         stele_group_consumer_assignment(member->consumer, NULL, 0) != count;) {
        assert_true(now_ms() < until_ms);
        next(member, 10);
    }
}

static void test_membership_outlives_the_session_timeout(void **state)
{
    struct member slow;
    (void)state;
    join(&slow, client, SETTINGS({"group.id", "slow"}, {"session.timeout.ms", "2000"}));
    await_share(&slow, 2);
    (void)poll(NULL, 0, 3000);
    assert_int_equal(stele_group_consumer_commit(slow.consumer, &(struct stele_topic_offset){"t", 0, 0, NULL}, 1).code,
                     0);
    next(&slow, 0);
    assert_int_equal(slow.events[STELE_REBALANCE_LOST], 0);
    stele_group_consumer_free(slow.consumer);
}

/* The stuck member's client is never polled, and its session is longer than this test waits. */
static void test_a_stuck_member_leaves(void **state)
{
    struct stele_client *stuck_client = stele_client_new(address, NULL, NULL);
    struct member stuck, other;
    (void)state;
    join(&stuck, stuck_client,
         SETTINGS({"group.id", "stuck"}, {"session.timeout.ms", "60000"}, {"max.poll.interval.ms", "500"}));
    await_share(&stuck, 2);
    for (int64_t until_ms = now_ms() + PATIENCE_MS, count = 1; count > 0; (void)poll(NULL, 0, 20)) {
        struct stele_group_description *group = NULL;
        assert_true(now_ms() < until_ms);
        assert_int_equal(stele_group_describe(client, "stuck", 0, &group).code, 0);
        count = (int64_t)group->member_count;
        stele_group_description_free(group);
    }
    join(&other, client, SETTINGS({"group.id", "stuck"}));
    await_share(&other, 2);
    next(&stuck, 0);
    assert_int_equal(stuck.events[STELE_REBALANCE_LOST], 1);
    stele_group_consumer_free(other.consumer);
    stele_group_consumer_free(stuck.consumer);
    stele_client_free(stuck_client);
}

/* With all partitions paused nothing else makes the descriptor readable. */
static void test_the_thread_wakes_an_own_loop(void **state)
{
    struct stele_client *other_client = stele_client_new(address, NULL, NULL);
    struct member member, other;
    (void)state;
    join(&member, client, SETTINGS({"group.id", "loop"}, {"enable.auto.commit", "false"}));
    await_share(&member, 2);
    for (int32_t p = 0; p < 2; p++)
        assert_int_equal(stele_group_consumer_pause(member.consumer, "t", p).code, 0);
    join(&other, other_client, SETTINGS({"group.id", "loop"}));
    for (int64_t until_ms = now_ms() + PATIENCE_MS; member.events[STELE_REBALANCE_REVOKED] == 0; next(&member, 0)) {
        struct pollfd waited = {.fd = stele_client_fd(client), .events = POLLIN};
        int wait_ms = stele_client_wait_ms(client);
        (void)poll(&waited, 1, wait_ms < 0 || wait_ms > PATIENCE_MS ? PATIENCE_MS : wait_ms);
        assert_true(now_ms() < until_ms);
    }
    await_share(&other, 1);
    assert_int_equal(stele_group_consumer_close(other.consumer, -1).code, 0);
    await_share(&member, 2);
    stele_group_consumer_free(other.consumer);
    stele_group_consumer_free(member.consumer);
    stele_client_free(other_client);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_membership_outlives_the_session_timeout),
        cmocka_unit_test(test_a_stuck_member_leaves),
        cmocka_unit_test(test_the_thread_wakes_an_own_loop),
    };
    if (argc != 2)
        return 2;
    steled = argv[1];
    return cmocka_run_group_tests(tests, start_node, stop_node);
}
