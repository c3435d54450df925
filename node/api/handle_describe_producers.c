/* DescribeProducers: one partition after another, so that they share the call's arena and one limit. A follower
 * serves Kafka's request too, because kafka-transactions find-hanging asks one node about all its replicas. */
#include "node/api/services.h"
#include "node/partition/operation.h"

enum { PRODUCERS_MAX = 100000 }; /* in one response, which then takes 4 MB */

struct describing {
    struct stele_server_call *call;
    struct stele_partition_producers *results;
    size_t done_count, producer_count;
    struct stele_producers_op list;
    struct stele_task task;
};

/* A partition that is cut only for the sake of others gets an error, so that the client asks for it alone. */
static void take_result(struct describing *all)
{
    const struct stele_producers_op *list = &all->list;
    struct stele_partition_producers *result = &all->results[all->done_count++];
    *result = (struct stele_partition_producers){
        .err = list->op.err, .message = "", .topic_id = list->op.topic_id, .partition = list->op.number};
    if (list->is_cut && all->producer_count > 0) {
        result->err = STELE_NO_MEMORY;
        result->message = "a response holds at most 100000 producers; request this partition again";
    } else {
        result->producers = list->producers;
        result->producer_count = list->count;
        result->message = list->is_cut ? "only 100000 producers are listed, those with open transactions first" : "";
    }
    all->producer_count += list->count;
}

/* As a message, so that a long request neither nests calls nor holds up the loop. */
static void listed(struct stele_op *op)
{
    struct describing *all = STELE_CONTAINER_OF(op, struct describing, list.op);
    take_result(all);
    stele_server_call_charge(all->call, 0);
    op->home->env->ops->post(op->home->env, &all->task);
}

static void list_next(struct stele_task *task)
{
    struct describing *all = STELE_CONTAINER_OF(task, struct describing, task);
    struct stele_server_call *call = all->call;
    const struct stele_describe_producers_request *request = &call->request.body.describe_producers;
    if (all->done_count == request->partition_count) {
        call->response.body.describe_producers =
            (struct stele_describe_producers_response){.results = all->results, .result_count = all->done_count};
        stele_server_call_done(call);
        return;
    }
    const struct stele_txn_partition *partition = &request->partitions[all->done_count];
    all->list = (struct stele_producers_op){.op = {.home = call->shard,
                                                   .origin = call->session,
                                                   .topic_id = partition->topic_id,
                                                   .number = partition->partition,
                                                   .leader_epoch = -1,
                                                   .may_follow = call->parent != NULL,
                                                   .run = stele_partition_producers,
                                                   .done = listed},
                                            .only_open = request->only_open,
                                            .max_count = PRODUCERS_MAX - all->producer_count,
                                            .arena = &call->arena};
    stele_op_submit(&all->list.op);
}

void stele_handle_describe_producers(struct stele_server_call *call)
{
    struct describing *all = stele_arena_alloc(&call->arena, sizeof(*all));
    struct stele_partition_producers *results =
        stele_arena_array(&call->arena, call->request.body.describe_producers.partition_count, sizeof(*results));
    if (all == NULL || results == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *all = (struct describing){.call = call, .results = results, .task.run = list_next};
    list_next(&all->task);
}
