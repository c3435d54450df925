#include "host/client/client_thread.h"

#include "host/net/tcp.h"
#include "host/system/clock.h"
#include "host/system/loop.h"
#include "host/system/thread.h"

/* Ends a loop's wait. A task can be in a mailbox only once. */
struct waker {
    struct stele_task task;
    struct stele_env *env;
    _Atomic bool is_posted;
};

struct client_thread {
    struct stele_client_thread handle;
    struct stele_mem *mem;
    struct stele_client_part *part;
    struct stele_loop *loop;
    struct stele_tcp *tcp;
    pthread_t id;
    pthread_mutex_t mutex;
    struct waker own, client;
};

static struct client_thread *thread_of(struct stele_client_thread *handle)
{
    return STELE_CONTAINER_OF(handle, struct client_thread, handle);
}

static void woken(struct stele_task *task)
{
    STELE_CONTAINER_OF(task, struct waker, task)->is_posted = false;
}

static void post(struct waker *waker)
{
    if (!atomic_exchange(&waker->is_posted, true))
        waker->env->ops->post(waker->env, &waker->task);
}

static void wake(struct stele_client_thread *handle)
{
    post(&thread_of(handle)->own);
}

static void wake_client(struct stele_client_thread *handle)
{
    post(&thread_of(handle)->client);
}

static void lock(struct stele_client_thread *handle)
{
    pthread_mutex_lock(&thread_of(handle)->mutex);
}

static void unlock(struct stele_client_thread *handle)
{
    pthread_mutex_unlock(&thread_of(handle)->mutex);
}

static void stop(struct stele_client_thread *handle)
{
    stele_loop_stop(thread_of(handle)->loop);
    pthread_join(thread_of(handle)->id, NULL);
}

static void free_thread(struct stele_client_thread *handle)
{
    struct client_thread *thread = thread_of(handle);
    stele_tcp_free(thread->tcp);
    stele_loop_free(thread->loop);
    pthread_mutex_destroy(&thread->mutex);
    stele_mem_free(thread->mem, thread);
}

static int64_t part_deadline(void *arg)
{
    struct client_thread *thread = arg;
    return thread->part->deadline(thread->part);
}

static void part_tick(void *arg)
{
    struct client_thread *thread = arg;
    thread->part->tick(thread->part, stele_clock_mono_us() / 1000);
}

static void *run(void *arg)
{
    stele_loop_run(((struct client_thread *)arg)->loop);
    return NULL;
}

bool stele_client_thread_start(struct stele_client_driver *driver, struct stele_tls *tls,
                               struct stele_client_part *part, struct stele_client_thread **out_thread)
{
    struct stele_mem *mem = driver->env->mem;
    pthread_mutexattr_t recursive;
    struct client_thread *thread = stele_mem_alloc(mem, STELE_MEM_HOST, sizeof(*thread));
    if (thread == NULL)
        return false;
    pthread_mutexattr_init(&recursive);
    pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
    pthread_mutex_init(&thread->mutex, &recursive);
    pthread_mutexattr_destroy(&recursive);
    thread->mem = mem;
    thread->part = part;
    thread->loop = stele_loop_new(&(struct stele_loop_options){.mem = mem});
    thread->tcp = thread->loop == NULL ? NULL : stele_tcp_new(thread->loop);
    if (thread->tcp != NULL && stele_tcp_look_up_aside(thread->tcp, stele_addresses_find) == STELE_OK) {
        thread->handle = (struct stele_client_thread){.env = stele_loop_env(thread->loop),
                                                      .net = stele_tcp_net(thread->tcp),
                                                      .lock = lock,
                                                      .unlock = unlock,
                                                      .wake = wake,
                                                      .wake_client = wake_client,
                                                      .stop = stop,
                                                      .free = free_thread};
        stele_tcp_connect_with(thread->tcp, tls);
        thread->own.task.run = thread->client.task.run = woken;
        thread->own.env = thread->handle.env;
        thread->client.env = driver->env;
        stele_loop_set_core(thread->loop, &(struct stele_loop_core){part_deadline, part_tick, thread});
        *out_thread = &thread->handle;
        if (stele_thread_start(&thread->id, run, thread))
            return true;
    }
    free_thread(&thread->handle);
    return false;
}
