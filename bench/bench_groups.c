/* The load generator of bench_groups.py.
 *
 *   bench_groups kafka|stele SERVERS TOPIC commit GROUPS WINDOW MS   commit for MS, with WINDOW in flight per group
 *   bench_groups kafka|stele SERVERS TOPIC resume                    commit until one commit succeeds
 *   bench_groups kafka|stele SERVERS TOPIC coordinator               print the coordinator of resume's group
 *   bench_groups stele SERVERS TOPIC members|groups COUNT            start COUNT members of one group or COUNT groups
 *
 * All but coordinator print "ready", wait for a line on standard input, do the measured part and print a line of JSON.
 * members and groups then stay until standard input ends. */
#include "bench/bench_groups.h"
#include "bench/bench_util.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { GROUPS_MAX = 64, MEMBERS_MAX = 100000 };

struct worker {
    struct committer committer;
    const struct commit_backend *backend;
    int64_t window;
    double until_s;
    pthread_t thread;
};

void groups_fail(const char *message)
{
    (void)fprintf(stderr, "bench_groups: %s\n", message);
    _exit(1); /* exit handlers would race with the client threads */
}

void groups_check(struct stele_result result)
{
    if (result.code != 0)
        groups_fail(result.text);
}

static int number(const char *text, int most)
{
    char *end;
    long value = strtol(text, &end, 10);
    if (*end != 0 || value < 1 || value > most)
        groups_fail("a number is out of range");
    return (int)value;
}

static void wait_for_line(void)
{
    for (int c = getchar(); c != '\n' && c != EOF; c = getchar()) {
    }
}

static void wait_for_start(void)
{
    (void)puts("ready");
    wait_for_line();
}

static void commit_until_success(const struct commit_backend *backend, struct committer *committer)
{
    for (committer->succeeded = 0; committer->succeeded == 0;) {
        committer->failed = 0;
        backend->commit(committer, 0);
        while (committer->succeeded + committer->failed == 0)
            backend->poll(committer);
        if (committer->failed > 0) {
            (void)fprintf(stderr, "retrying: %s\n", committer->error);
            (void)usleep(20000);
        }
    }
    committer->succeeded = 0;
}

static void open_committer(const struct commit_backend *backend, struct committer *committer, char **argv, int index)
{
    *committer = (struct committer){.servers = argv[2], .topic = argv[3]};
    (void)snprintf(committer->group_id, sizeof(committer->group_id), "committer-%d", index);
    backend->open(committer);
    commit_until_success(backend, committer);
}

static void *run_worker(void *arg)
{
    struct worker *worker = arg;
    struct committer *committer = &worker->committer;
    for (int64_t sent = 0;;) {
        bool is_running = bench_now_s() < worker->until_s;
        while (is_running && sent - committer->succeeded < worker->window)
            worker->backend->commit(committer, ++sent);
        if (sent == committer->succeeded)
            return NULL;
        worker->backend->poll(committer);
        if (committer->failed > 0)
            groups_fail(committer->error);
    }
}

static void measure_commits(const struct commit_backend *backend, char **argv)
{
    static struct worker workers[GROUPS_MAX];
    int count = number(argv[5], GROUPS_MAX), window = number(argv[6], 1000), ms = number(argv[7], 600000);
    int64_t total = 0;
    for (int i = 0; i < count; i++)
        open_committer(backend, &workers[i].committer, argv, i);
    wait_for_start();
    double start_s = bench_now_s();
    for (int i = 0; i < count; i++) {
        workers[i].backend = backend;
        workers[i].window = window;
        workers[i].until_s = start_s + ms / 1000.0;
        bench_require(pthread_create(&workers[i].thread, NULL, run_worker, &workers[i]) == 0, "pthread_create");
    }
    for (int i = 0; i < count; i++) {
        (void)pthread_join(workers[i].thread, NULL);
        total += workers[i].committer.succeeded;
    }
    (void)printf("{\"records\": %lld, \"seconds\": %.6f}\n", (long long)total, bench_now_s() - start_s);
}

static void measure_members(char **argv)
{
    struct rlimit files;
    int count = number(argv[5], MEMBERS_MAX);
    bench_require(getrlimit(RLIMIT_NOFILE, &files) == 0, "getrlimit");
    files.rlim_cur = files.rlim_max;
    bench_require(setrlimit(RLIMIT_NOFILE, &files) == 0, "setrlimit");
    wait_for_start();
    (void)printf("{\"seconds\": %.6f}\n",
                 groups_start_members(argv[2], argv[3], count, strcmp(argv[4], "members") == 0));
    wait_for_line();
}

int main(int argc, char **argv)
{
    static struct committer committer;
    const char *command = argc >= 5 ? argv[4] : "";
    const struct commit_backend *backend = argc >= 5 && strcmp(argv[1], "kafka") == 0 ? &commit_kafka : &commit_stele;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (argc == 8 && strcmp(command, "commit") == 0) {
        measure_commits(backend, argv);
    } else if (argc == 5 && strcmp(command, "resume") == 0) {
        open_committer(backend, &committer, argv, 0);
        wait_for_start();
        commit_until_success(backend, &committer);
        (void)puts("{}");
    } else if (argc == 5 && strcmp(command, "coordinator") == 0) {
        open_committer(backend, &committer, argv, 0);
        (void)printf("%d\n", backend->coordinator(&committer));
    } else if (argc == 6 && backend == &commit_stele &&
               (strcmp(command, "members") == 0 || strcmp(command, "groups") == 0)) {
        measure_members(argv);
    } else {
        groups_fail("wrong arguments; see the top of bench/bench_groups.c");
    }
    _exit(0);
}
