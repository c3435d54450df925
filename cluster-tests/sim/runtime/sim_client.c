#undef _FORTIFY_SOURCE /* its longjmp refuses to go to another stack */
#include "cluster-tests/sim/runtime/sim_client.h"

#include "base/check.h"
#include "client/group/group_internal.h"
#include "client/producer/producer_internal.h"
#include "client/share/share_internal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum { STACK_BYTES = 1 << 20, NEWS_US_MAX = 200 };
#define CLOCK_MS_MAX (INT64_MAX / 4000)

/* swapcontext asks the kernel for the signal mask every time, so a stack that has run is come back to by a jump; but
 * not under sanitizers, which follow swapcontext alone. */
static void switch_stack(struct sim_context *from, struct sim_context *to)
{
#ifdef STELE_SANITIZED
    STELE_ASSERT(swapcontext(&from->context, &to->context) == 0);
#else
    from->has_run = true;
    if (_setjmp(from->jump) != 0)
        return;
    if (to->has_run)
        _longjmp(to->jump, 1);
    STELE_ASSERT(setcontext(&to->context) == 0);
#endif
}

static void yield(struct sim_client *client)
{
    switch_stack(&client->here, &client->there);
}

/* As a loop that waits for events: what comes ends the wait, shortly after, together with what comes then. */
bool sim_client_wait(struct sim_client *client, int64_t until_ms, int64_t until_us)
{
    struct sim_world *world = client->world;
    int64_t at_us = 0;
    if (until_ms > stele_env_mono_ms(&client->env.env))
        at_us = sim_process_world_us(&client->process, stele_min_i64(until_ms, CLOCK_MS_MAX) * 1000);
    sim_event_after(world, &client->wake, stele_max_i64(stele_min_i64(at_us, until_us) - sim_world_now_us(world), 1));
    client->is_waiting = true;
    client->had_event = false;
    yield(client);
    client->is_waiting = false;
    return client->had_event;
}

static void client_wait(struct stele_client_driver *driver, int64_t until_ms)
{
    (void)sim_client_wait(STELE_CONTAINER_OF(driver, struct sim_client, driver), until_ms, INT64_MAX);
}

static void client_driver_free(struct stele_client_driver *driver)
{
    (void)driver;
}

static void after_event(struct sim_env *env)
{
    struct sim_client *client = env->owner;
    client->had_event = true;
    if (client->is_waiting)
        sim_event_hurry(client->world, &client->wake,
                        1 + sim_draw_log(sim_stream(client->world, SIM_STREAM_TIMERS), NEWS_US_MAX));
}

static void run_wake(struct sim_event *event)
{
    struct sim_client *client = STELE_CONTAINER_OF(event, struct sim_client, wake);
    client->world->running = &client->env;
    switch_stack(&client->there, &client->here);
    client->world->running = NULL;
}

void sim_client_freeze(struct sim_client *client, int64_t us)
{
    struct sim_world *world = client->world;
    sim_event_after(world, &client->wake, us);
    client->env.busy_us = sim_world_now_us(world) + us + 1; /* what came meanwhile is for the next wait */
    yield(client);
}

void sim_client_pause(struct sim_client *client, int64_t us)
{
    if (client->thread.is_started)
        sim_io_thread_run(client, sim_world_now_us(client->world) + us);
    else
        sim_client_freeze(client, us);
}

/* makecontext passes integers only. */
static void enter(unsigned high, unsigned low)
{
    struct sim_client *client = (struct sim_client *)(uintptr_t)(((uint64_t)high << 32) | low);
    client->script(client);
    client->is_done = true;
    yield(client);
    STELE_ASSERT(false); /* a script that ended runs on */
}

void sim_client_start(struct sim_client *client, struct sim_world *world, const char *name, int64_t after_us)
{
    client->world = world;
    sim_process_begin(&client->process, world, name);
    sim_env_init(&client->env, &client->process, "", NULL);
    client->env.owner = client;
    client->env.after = after_event;
    sim_net_init(&client->net, &client->env);
    client->driver = (struct stele_client_driver){
        .wait = client_wait, .free = client_driver_free, .env = &client->env.env, .net = &client->net.net};
    sim_event_init(&client->wake, "wake", NULL, run_wake); /* it is what makes the loop busy */
    client->stack_bytes = STACK_BYTES;
    client->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    STELE_ASSERT(client->stack != MAP_FAILED);
    client->here.has_run = false;
    STELE_ASSERT(getcontext(&client->here.context) == 0);
    client->here.context.uc_stack.ss_sp = client->stack;
    client->here.context.uc_stack.ss_size = client->stack_bytes;
    client->here.context.uc_link = NULL;
    uint64_t address = (uint64_t)(uintptr_t)client;
    makecontext(&client->here.context, (void (*)(void))(uintptr_t)enter, 2, (unsigned)(address >> 32),
                (unsigned)address);
    sim_event_after(world, &client->wake, after_us);
}

struct stele_uuid sim_client_writes(const struct stele_producer *producer)
{
    return producer->topic->id;
}

void sim_client_force_producer_id(struct stele_producer *producer, int64_t producer_id)
{
    producer->identity.producer_id = producer_id;
    for (int32_t i = 0; i < producer->topic->partitions; i++)
        producer->topic->queues[i]->identity = producer->identity;
}

struct stele_uuid sim_client_reads(const struct stele_consumer *consumer)
{
    return consumer->topics[0]->topic_id;
}

int32_t sim_client_consumer_partitions(const struct stele_consumer *consumer)
{
    return consumer->topics[0]->partitions;
}

int32_t sim_client_producer_partitions(const struct stele_producer *producer)
{
    return producer->topic->partitions;
}

void sim_client_share_requests(struct stele_producer *producer, bool is_on)
{
    producer->shares_requests = is_on;
}

struct stele_uuid sim_client_group_reads(const struct stele_group_consumer *consumer, const char *topic,
                                         int32_t partition)
{
    struct group_topic *found = NULL;
    return stele_group__slot(consumer, topic, partition, &found) != NULL ? found->reader->topic_id
                                                                         : (struct stele_uuid){0};
}

struct stele_uuid sim_client_share_reads(const struct stele_share_consumer *consumer)
{
    return consumer->walked->topic->topic_id;
}

int32_t sim_client_member_epoch(const struct stele_group_consumer *consumer)
{
    return stele_member__identity(consumer->member).epoch;
}

void sim_client_deinit(struct sim_client *client)
{
    struct sim_world *world = client->world;
    STELE_ASSERT(client->is_done);
    sim_event_cancel(world, &client->wake);
    sim_net_part(&client->net, SIM_PARTING_CLOSE);
    for (int tag = 0; tag < STELE_MEM_TAG_COUNT; tag++) {
        if (client->process.mem.tag_blocks[tag] != 0)
            sim_world_fail(world, "%s ended and holds memory: %s, %lld blocks", client->process.name,
                           stele_mem_tag_name((enum stele_mem_tag)tag), (long long)client->process.mem.tag_blocks[tag]);
    }
    sim_process_end(&client->process);
    STELE_ASSERT(munmap(client->stack, client->stack_bytes) == 0);
}
