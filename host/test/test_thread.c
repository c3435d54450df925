/* The guard for mapped files works on the host's threads, and only asynchronous signals are blocked there. */
#include "base/test/support.h"
#include "host/disk/map_guard.h"
#include "host/system/jobs.h"
#include "host/system/loop.h"
#include "host/system/thread.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

static void *read_past_the_end(void *arg)
{
    sigset_t blocked;
    int64_t faults = stele_map_guard_faults();
    int fd = memfd_create("empty", 0);
    void *map = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
    assert_true(map != MAP_FAILED && stele_map_guard_add(map, 1));
    assert_int_equal(*(volatile uint8_t *)map, 0);
    assert_int_equal(stele_map_guard_faults(), faults + 1);
    stele_map_guard_remove(map);
    munmap(map, 1);
    close(fd);
    pthread_sigmask(SIG_SETMASK, NULL, &blocked);
    assert_true(sigismember(&blocked, SIGTERM) && sigismember(&blocked, SIGINT));
    assert_false(sigismember(&blocked, SIGSEGV) || sigismember(&blocked, SIGFPE) || sigismember(&blocked, SIGILL));
    return arg;
}

static void test_thread(void **state)
{
    pthread_t thread;
    (void)state;
    assert_true(stele_thread_start(&thread, read_past_the_end, NULL));
    assert_int_equal(pthread_join(thread, NULL), 0);
}

static struct stele_loop *loop;

static void work(struct stele_job *job)
{
    (void)read_past_the_end(job);
}

static void done(struct stele_job *job)
{
    (void)job;
    stele_loop_stop(loop);
}

static void test_job(void **state)
{
    struct stele_test_mem mem;
    struct stele_job job = {.work = work, .done = done};
    (void)state;
    stele_test_mem_init(&mem);
    struct stele_jobs *jobs = stele_jobs_new(&mem.mem, 1);
    loop = stele_loop_new(&(struct stele_loop_options){.mem = &mem.mem, .jobs = jobs});
    assert_true(jobs != NULL && loop != NULL);
    stele_loop_env(loop)->ops->job(stele_loop_env(loop), &job);
    stele_loop_run(loop);
    stele_jobs_free(jobs);
    stele_loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_thread), cmocka_unit_test(test_job)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
