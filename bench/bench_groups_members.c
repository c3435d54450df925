/* Many libstele group members in one process. Each thread has one client and an equal share of the members. */
#include "bench/bench_groups.h"
#include "bench/bench_util.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { THREADS = 100, OFFSETS = 4, NONE_CAME = 7 };

struct crowd {
    const char *servers, *topic;
    int count;
    bool is_one_group;
    _Atomic int next_thread, settled_count;
};

struct member {
    struct crowd *crowd;
    struct stele_group_consumer *consumer;
    size_t partition_count;
    bool is_settled;
};

static void on_rebalance(void *arg, const struct stele_rebalance *event)
{
    struct member *member = arg;
    if (event->kind == STELE_REBALANCE_LOST)
        groups_fail(event->reason);
    if (event->kind == STELE_REBALANCE_ASSIGNED)
        member->partition_count += event->partition_count;
    else
        member->partition_count -= event->partition_count;
    bool is_settled = member->partition_count == (member->crowd->is_one_group ? 1 : 0);
    member->crowd->settled_count += is_settled - member->is_settled;
    member->is_settled = is_settled;
}

static void commit_offsets(struct stele_client *client, const char *group_id, const char *topic)
{
    struct stele_topic_offset offsets[OFFSETS];
    struct stele_partition_results *outcomes = NULL;
    for (int32_t p = 0; p < OFFSETS; p++)
        offsets[p] = (struct stele_topic_offset){topic, p, 0, NULL};
    groups_check(stele_group_offsets_alter(client, group_id, offsets, OFFSETS, &outcomes));
    for (size_t i = 0; i < outcomes->outcome_count; i++) {
        if (outcomes->outcomes[i]->code != 0)
            groups_fail(outcomes->outcomes[i]->text);
    }
    stele_partition_results_free(outcomes);
}

static void join(struct member *member, struct stele_client *client, int index)
{
    const struct crowd *crowd = member->crowd;
    struct stele_result result;
    char group_id[64];
    (void)snprintf(group_id, sizeof(group_id), "group-%d-%d", (int)getpid(), crowd->is_one_group ? 0 : index);
    if (!crowd->is_one_group)
        commit_offsets(client, group_id, crowd->topic);
    member->consumer =
        stele_group_consumer_new(client, (const struct stele_setting[]){{"group.id", group_id}, {NULL, NULL}}, &result);
    groups_check(result);
    stele_group_consumer_on_rebalance(member->consumer, on_rebalance, member);
    groups_check(stele_group_consumer_subscribe(
        member->consumer, (const char *const[]){crowd->is_one_group ? crowd->topic : "missing", NULL}));
}

static _Noreturn void serve(struct stele_client *client, struct member *members, int count)
{
    for (;;) {
        for (int i = 0; i < count; i++) {
            struct stele_record_view record;
            struct stele_result result = stele_group_consumer_next(members[i].consumer, 0, &record, NULL);
            if (result.code != NONE_CAME)
                groups_check(result);
        }
        int wait_ms = stele_client_wait_ms(client);
        (void)stele_client_poll(client, wait_ms < 0 ? 1000 : wait_ms);
    }
}

static void *run_thread(void *arg)
{
    struct crowd *crowd = arg;
    struct stele_result result;
    int count = 0;
    struct stele_client *client = stele_client_new(crowd->servers, NULL, &result);
    struct member *members = calloc((size_t)crowd->count / THREADS + 1, sizeof(*members));
    groups_check(result);
    if (members == NULL)
        groups_fail("out of memory");
    for (int index = crowd->next_thread++; index < crowd->count; index += THREADS) {
        members[count].crowd = crowd;
        join(&members[count++], client, index);
    }
    serve(client, members, count);
}

double groups_start_members(const char *servers, const char *topic, int count, bool is_one_group)
{
    static struct crowd crowd;
    double start_s = bench_now_s();
    crowd = (struct crowd){.servers = servers, .topic = topic, .count = count, .is_one_group = is_one_group};
    for (int i = 0; i < THREADS && i < count; i++) {
        pthread_t thread;
        bench_require(pthread_create(&thread, NULL, run_thread, &crowd) == 0, "pthread_create");
    }
    while (crowd.settled_count < count)
        (void)usleep(2000);
    return bench_now_s() - start_s;
}
