/* What fork and exit do to the clients of a process (docs/client.md).
 *
 * After a fork, the first process that makes a call other than free claims the client, and keeps its sockets, producer
 * ids and queued records. Every other process starts over. The parent claims at once if its threads must go on.
 * A child takes the transactors from a living parent only by using one. */
#include "host/client/host_driver.h"

#include "base/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { GUARD_ONE_PROCESS_KEEPS_CLIENT = 2403, GUARD_CHILD_SENDS_INHERITED = 2405 };
enum { INHERITED_MS = 5000 };

static struct {
    pthread_mutex_t mutex; /* taken before any client's */
    struct stele_list clients;
} process = {PTHREAD_MUTEX_INITIALIZER, {&process.clients, &process.clients}};

static void for_each_client(void (*visit)(struct host_driver *driver))
{
    for (struct stele_list *at = process.clients.next; at != &process.clients; at = at->next) {
        struct host_driver *driver = STELE_CONTAINER_OF(at, struct host_driver, claim.link);
        if (!driver->client->is_unusable)
            visit(driver);
    }
}

static void close_fd(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static void unmap(struct fork_race *race)
{
    if (race->round != NULL)
        (void)munmap((void *)(uintptr_t)race->round, sizeof(*race->round));
    race->round = NULL;
}

void stele_host__claim_deinit(struct fork_claim *claim)
{
    unmap(&claim->client);
    unmap(&claim->transactions);
    close_fd(&claim->children_fd[0]);
    close_fd(&claim->children_fd[1]);
}

/* Claiming */

static bool try_to_claim(struct fork_race *race)
{
    uint64_t expected = race->seen++;
    race->is_open = false;
    if (race->round != NULL && atomic_compare_exchange_strong(race->round, &expected, race->seen))
        return true;
    unmap(race);
    return !STELE_GUARD(GUARD_ONE_PROCESS_KEEPS_CLIENT);
}

static bool has_living_parent(const struct fork_race *race)
{
    return race->parent != getpid() && (kill(race->parent, 0) == 0 || errno == EPERM);
}

void stele_host__claim_transactions(struct stele_client_driver *handle)
{
    struct host_driver *driver = stele_host__driver(handle);
    stele_client__settle_transactions(driver->client, try_to_claim(&driver->claim.transactions));
    close_fd(&driver->claim.children_fd[1]);
    stele_host__interrupt(handle);
}

/* The parent has lost its queued records to this child, which may exit or call exec without a flush. */
static void send_inherited(struct host_driver *driver)
{
    const int64_t until_ms = stele_client__now_ms(driver->client) + INHERITED_MS;
    while (has_living_parent(&driver->claim.client) && stele_client__hurry(driver->client) &&
           stele_client__now_ms(driver->client) < until_ms && STELE_GUARD(GUARD_CHILD_SENDS_INHERITED)) {
        (void)stele_client__background_turn(driver->client);
        (void)poll(NULL, 0, 1);
    }
}

/* An epoll set is shared across fork: removing a socket from it would remove it for the parent too. */
static void leave_parent(struct host_driver *driver)
{
    driver->claim.is_inherited = false;
    stele_tcp_after_fork(driver->tcp);
    stele_loop_after_fork(driver->loop);
}

void stele_host__after_fork(struct host_driver *driver, bool claims)
{
    struct fork_claim *claim = &driver->claim;
    const bool is_deciding = claims && claim->client.is_open, keeps = is_deciding && try_to_claim(&claim->client);
    stele_tcp_set_shared(driver->tcp, is_deciding ? !keeps : claim->client.is_open);
    /* A daemon's own loop may already wait for stele_client_fd, so a child that keeps the client keeps that too. */
    if (claim->is_inherited && !keeps)
        stele_host__renew_outer(driver);
    else if (claim->is_inherited || (is_deciding && !keeps))
        stele_host__clear_outer(driver);
    if (claim->is_inherited)
        leave_parent(driver);
    if (!is_deciding)
        return;
    close_fd(&claim->children_fd[0]);
    if (!claim->transactions.is_open) /* else the parent's thread would wake up and claim them */
        close_fd(&claim->children_fd[1]);
    if (keeps) {
        send_inherited(driver);
    } else {
        stele_client__lose_to_fork(driver->client);
        stele_tcp_end_all(driver->tcp, STELE_CANCELLED);
        stele_tcp_set_shared(driver->tcp, false);
    }
    if (claim->transactions.is_open && (claim->transactions.round == NULL || !has_living_parent(&claim->transactions)))
        stele_host__claim_transactions(&driver->driver);
    if (driver->thread.state == THREAD_RUNNING)
        driver->signals |= STELE_SIGNAL_THREAD;
    else if (driver->thread.state == THREAD_LEFT_IN_PARENT)
        (void)stele_host__start(&driver->driver); /* the client also works without it */
}

bool stele_host__are_children_gone(const struct host_driver *driver)
{
    struct pollfd end = {.fd = driver->claim.children_fd[0], .events = POLLIN};
    return end.fd >= 0 && poll(&end, 1, 0) > 0;
}

/* Forking */

static struct stele_client_suspension *suspension_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_client_suspension, link);
}

/* Such a call has requests and state on a stack that the child lacks. A depth means a fork from a signal handler. */
static bool is_in_other_call(struct stele_client *client)
{
    for (struct stele_list *at = client->suspensions.next; at != &client->suspensions; at = at->next) {
        const struct stele_client_holder *holder = &suspension_of(at)->holder;
        if (!holder->is_background && holder->thread != (uintptr_t)pthread_self())
            return true;
    }
    return client->holder.depth > 0;
}

/* Without memory the race stays closed, and the parent keeps what it has. */
static void open_race(struct fork_race *race)
{
    if (race->is_open)
        return;
    if (race->round == NULL) {
        void *page = mmap(NULL, sizeof(*race->round), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        *race = (struct fork_race){.round = page != MAP_FAILED ? page : NULL};
    }
    race->parent = getpid();
    race->is_open = race->round != NULL;
}

/* A child loses what its parent has not put up for a claim. */
static void enter_race(struct fork_race *race)
{
    if (!race->is_open)
        unmap(race);
    race->is_open = true;
}

/* The parent's thread goes on by itself once the pipe says that no child can claim any more. With children of an
 * earlier fork still alive, a new pipe could not say that. */
static void prepare_client(struct host_driver *driver)
{
    struct fork_claim *claim = &driver->claim;
    struct stele_client *client = driver->client;
    (void)stele_host__acquire(driver);
    const bool is_only_child = !claim->client.is_open || stele_host__are_children_gone(driver);
    if (!stele_client__has_members(client) && !client->token.is_fetching && !is_in_other_call(client))
        open_race(&claim->client);
    if (claim->client.is_open)
        open_race(&claim->transactions);
    if (claim->client.is_open && claim->transactions.is_open)
        claim->transactions.is_open = stele_client__unclaim_transactions(client);
    if (!claim->client.is_open || driver->thread.state != THREAD_RUNNING)
        return;
    stele_host__relieve_thread(driver);
    driver->signals |= STELE_SIGNAL_THREAD;
    close_fd(&claim->children_fd[0]);
    close_fd(&claim->children_fd[1]);
    if (is_only_child && pipe2(claim->children_fd, O_CLOEXEC) != 0)
        claim->children_fd[0] = claim->children_fd[1] = -1;
}

static void release_in_parent(struct host_driver *driver)
{
    if (driver->claim.children_fd[0] >= 0)
        close_fd(&driver->claim.children_fd[1]);
    if (driver->client->holder.depth == 0)
        stele_host__unlock(&driver->driver);
}

/* Most children call exec next, so all that can wait is left to the first call. */
static void release_in_child(struct host_driver *driver)
{
    struct stele_client *client = driver->client;
    client->is_unusable = is_in_other_call(client);
    for (struct stele_list *at = client->suspensions.next, *next; at != &client->suspensions; at = next) {
        next = at->next;
        if (suspension_of(at)->holder.thread != (uintptr_t)pthread_self())
            stele_list_remove(at);
    }
    enter_race(&driver->claim.client);
    enter_race(&driver->claim.transactions);
    driver->claim.is_inherited = true;
    close_fd(&driver->claim.children_fd[0]);
    close_fd(&driver->thread.bell_fd);
    if (driver->thread.state == THREAD_RUNNING)
        driver->thread.state = THREAD_LEFT_IN_PARENT;
    driver->thread.is_parked = client->token.is_fetching = false;
    if (driver->tokens.source.get != NULL)
        stele_tokens_after_fork(&driver->tokens);
    driver->signals = 0;
    driver->has_followers = false;
    stele_host__set_watcher(driver, WATCHER_NONE, INT64_MIN);
    if (client->holder.depth == 0)
        stele_host__unlock(&driver->driver);
}

static void before_fork(void)
{
    pthread_mutex_lock(&process.mutex);
    for_each_client(prepare_client);
}

static void after_fork_in_parent(void)
{
    for_each_client(release_in_parent);
    pthread_mutex_unlock(&process.mutex);
}

static void after_fork_in_child(void)
{
    for_each_client(release_in_child);
    pthread_mutex_unlock(&process.mutex);
}

static void handle_forks(void)
{
    (void)pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
}

/* Exiting */

/* A signal handler may call exit while its thread holds the mutex. */
static bool lock_soon(pthread_mutex_t *mutex)
{
    const struct timespec until = {.tv_sec = time(NULL) + 2};
    return pthread_mutex_timedlock(mutex, &until) == 0;
}

static void park_thread(struct host_driver *driver)
{
    if (driver->owner == (uintptr_t)pthread_self() || !lock_soon(&driver->mutex))
        return;
    driver->claim.is_exiting = true;
    pthread_mutex_unlock(&driver->mutex);
}

static void park_threads(void)
{
    if (!lock_soon(&process.mutex))
        return;
    for_each_client(park_thread);
    pthread_mutex_unlock(&process.mutex);
}

/* OpenSSL frees its state in an exit handler. Handlers run in reverse order, so ours is registered after it. */
static void handle_exit(void)
{
    (void)OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_DIGESTS, NULL);
    (void)atexit(park_threads);
}

void stele_host__register(struct host_driver *driver)
{
    static pthread_once_t forks = PTHREAD_ONCE_INIT, exits = PTHREAD_ONCE_INIT;
    pthread_once(&forks, handle_forks);
    if (driver->tls != NULL || driver->client->credentials != NULL)
        pthread_once(&exits, handle_exit);
    pthread_mutex_lock(&process.mutex);
    stele_list_push(&process.clients, &driver->claim.link);
    pthread_mutex_unlock(&process.mutex);
}

void stele_host__unregister(struct host_driver *driver)
{
    pthread_mutex_lock(&process.mutex);
    stele_list_remove(&driver->claim.link);
    pthread_mutex_unlock(&process.mutex);
}
