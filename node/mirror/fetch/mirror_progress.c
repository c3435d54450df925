/* A collection visits the data shards one after the other, so only one thread uses its arena at a time. It asks the
 * other nodes when it is home again. */
#include "node/mirror/fetch/mirror_progress.h"

#include "base/sort.h"
#include "node/metadata/metadata_mirrors.h"
#include "node/mirror/fetch/mirror_fetcher.h"

#include <string.h>

struct remote {
    struct stele_call call;
    struct stele_mirror_progress *progress;
    struct stele_link *link; /* NULL: no call is under way */
};

struct stele_mirror_progress {
    struct stele_list link; /* in its shard's */
    struct stele_shard *home;
    char name[STELE_MIRROR_NAME_BYTES + 1]; /* a longer name matches no mirror */
    enum stele_progress_scope scope;
    void (*done)(void *arg); /* NULL: its owner has freed it */
    void *arg;
    struct stele_task task;
    int at;           /* the shard that is visited */
    bool is_visiting; /* of the home shard: the fields below belong to the task */

    struct stele_arena arena;
    struct stele_mirror_partition *partitions;
    size_t count, capacity;
    bool has_no_memory;
    struct remote *remotes;
    int remote_count, pending;
};

/* Most texts repeat those of the partition before. */
static const char *keep_text(struct stele_mirror_progress *progress, const char *text, const char *before)
{
    const char *kept = strcmp(text, before) == 0 ? before : stele_arena_string(&progress->arena, text, strlen(text));
    progress->has_no_memory = progress->has_no_memory || kept == NULL;
    return kept != NULL ? kept : "";
}

/* Its message and transactions are in the arena already. */
static void add(void *arg, const struct stele_mirror_partition *partition, int64_t behind_ms)
{
    struct stele_mirror_progress *progress = arg;
    (void)behind_ms;
    if (progress->count == progress->capacity) {
        const size_t capacity = 2 * progress->capacity + 16;
        struct stele_mirror_partition *partitions = stele_mem_resize(
            progress->arena.mem, STELE_MEM_MIRRORS, progress->partitions, capacity * sizeof(*partitions));
        progress->has_no_memory = progress->has_no_memory || partitions == NULL;
        if (partitions == NULL)
            return;
        progress->partitions = partitions;
        progress->capacity = capacity;
    }
    struct stele_mirror_partition *out = &progress->partitions[progress->count++];
    *out = *partition;
    out->mirror = keep_text(progress, partition->mirror, progress->count > 1 ? out[-1].mirror : "");
    out->topic = keep_text(progress, partition->topic, progress->count > 1 ? out[-1].topic : "");
}

static int by_name(const struct stele_mirror_partition *partition, const char *topic, int32_t number)
{
    const int order = strcmp(partition->topic, topic);
    return order != 0 ? order : (partition->partition > number) - (partition->partition < number);
}

static int by_name_and_epoch(const void *left, const void *right)
{
    const struct stele_mirror_partition *a = left, *b = right;
    const int order = by_name(a, b->topic, b->partition);
    return order != 0 ? order : (a->leader_epoch < b->leader_epoch) - (a->leader_epoch > b->leader_epoch);
}

static void finish(struct stele_mirror_progress *progress)
{
    struct stele_mirror_partition *all = progress->partitions;
    size_t kept = 0;
    if (progress->count > 0)
        stele_sort(all, progress->count, sizeof(*all), by_name_and_epoch);
    for (size_t i = 0; i < progress->count; i++) {
        if (kept == 0 || by_name(&all[kept - 1], all[i].topic, all[i].partition) != 0)
            all[kept++] = all[i];
    }
    progress->count = kept;
    progress->done(progress->arg);
}

static void add_remote(struct stele_mirror_progress *progress, struct stele_mirror_partition partition)
{
    partition.message = keep_text(progress, partition.message, "");
    if (partition.transaction_count > 0) {
        void *copy = stele_arena_array(&progress->arena, partition.transaction_count, sizeof(*partition.transactions));
        progress->has_no_memory = progress->has_no_memory || copy == NULL;
        if (copy == NULL)
            return;
        memcpy(copy, partition.transactions, partition.transaction_count * sizeof(*partition.transactions));
        partition.transactions = copy;
    }
    add(progress, &partition, 0);
}

static void responded(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct remote *remote = STELE_CONTAINER_OF(call, struct remote, call);
    struct stele_mirror_progress *progress = remote->progress;
    remote->link = NULL;
    for (size_t i = 0; err == STELE_OK && i < answer->response->body.mirror_progress.partition_count; i++)
        add_remote(progress, answer->response->body.mirror_progress.partitions[i]);
    if (--progress->pending == 0)
        finish(progress);
}

static void ask_nodes(struct stele_mirror_progress *progress)
{
    struct stele_shard *shard = progress->home;
    const struct stele_nodes *nodes = shard->nodes;
    if (nodes == NULL ||
        (shard->index == STELE_SHARD_CONTROL ? shard->node->phase >= STELE_PHASE_STOPPING : shard->is_stopping))
        return;
    progress->remotes = stele_arena_array(&progress->arena, (size_t)nodes->count, sizeof(*progress->remotes));
    progress->has_no_memory = progress->has_no_memory || progress->remotes == NULL;
    for (int i = 0; i < nodes->count && progress->remotes != NULL; i++) {
        const struct stele_node_status *status = &nodes->items[i].status;
        if (status->node_id == shard->node->node_id || !status->is_active)
            continue;
        struct stele_request request = {.header.api = STELE_API_MIRROR_PROGRESS,
                                        .body.mirror_progress.name = progress->name};
        struct remote *remote = &progress->remotes[progress->remote_count++];
        *remote = (struct remote){
            .call.done = responded, .progress = progress, .link = stele_peer_client_link(shard, status->node_id)};
        if (remote->link != NULL && stele_link_call(remote->link, &remote->call, &request, NULL) != STELE_OK)
            remote->link = NULL;
        progress->has_no_memory = progress->has_no_memory || remote->link == NULL;
        progress->pending += remote->link != NULL;
    }
}

/* When the node is freed, the links are gone already. */
static void cancel_calls(struct stele_mirror_progress *progress)
{
    for (int i = 0; i < progress->remote_count && !progress->home->node->is_freeing; i++) {
        if (progress->remotes[i].link != NULL)
            stele_link_cancel(progress->remotes[i].link, &progress->remotes[i].call);
    }
    progress->remote_count = progress->pending = 0;
}

static void destroy(struct stele_mirror_progress *progress)
{
    struct stele_mem *mem = progress->arena.mem;
    cancel_calls(progress);
    stele_list_remove(&progress->link);
    stele_arena_deinit(&progress->arena);
    stele_mem_free(mem, progress->partitions);
    stele_mem_free(mem, progress);
}

static void came_home(struct stele_task *task)
{
    struct stele_mirror_progress *progress = STELE_CONTAINER_OF(task, struct stele_mirror_progress, task);
    progress->is_visiting = false;
    if (progress->done == NULL) {
        destroy(progress);
        return;
    }
    if (progress->scope == STELE_PROGRESS_CLUSTER)
        ask_nodes(progress);
    if (progress->pending == 0)
        finish(progress);
}

static void visit(struct stele_task *task)
{
    struct stele_mirror_progress *progress = STELE_CONTAINER_OF(task, struct stele_mirror_progress, task);
    struct stele_node_context *node = progress->home->node;
    if (!stele_mirror_fetchers_visit(&node->shards[progress->at], progress->name, &progress->arena, add, progress))
        progress->has_no_memory = true;
    const bool is_last = ++progress->at == node->shard_count;
    struct stele_env *next = is_last ? progress->home->env : node->shards[progress->at].env;
    task->run = is_last ? came_home : visit;
    next->ops->post(next, task);
}

struct stele_mirror_progress *stele_mirror_progress_start(struct stele_shard *shard, const char *name,
                                                          enum stele_progress_scope scope, void (*done)(void *arg),
                                                          void *arg)
{
    struct stele_mirror_progress *progress = stele_mem_alloc(shard->env->mem, STELE_MEM_MIRRORS, sizeof(*progress));
    if (progress == NULL)
        return NULL;
    *progress = (struct stele_mirror_progress){.home = shard,
                                               .scope = scope,
                                               .done = done,
                                               .arg = arg,
                                               .task.run = visit,
                                               .at = STELE_SHARD_DATA,
                                               .is_visiting = true};
    memcpy(progress->name, name, stele_min_size(strlen(name), sizeof(progress->name) - 1));
    stele_arena_init(&progress->arena, shard->env->mem, STELE_MEM_MIRRORS, 0);
    stele_list_push(&shard->mirror_progress, &progress->link);
    struct stele_env *first = shard->node->shards[STELE_SHARD_DATA].env;
    first->ops->post(first, &progress->task);
    return progress;
}

enum stele_err stele_mirror_progress_result(const struct stele_mirror_progress *progress,
                                            struct stele_mirror_partition **out_partitions, size_t *out_count)
{
    *out_partitions = progress->partitions;
    *out_count = progress->has_no_memory ? 0 : progress->count;
    return progress->has_no_memory ? STELE_NO_MEMORY : STELE_OK;
}

const struct stele_mirror_partition *stele_mirror_progress_find(const struct stele_mirror_progress *progress,
                                                                const char *topic, int32_t partition)
{
    size_t low = 0, high = progress->has_no_memory ? 0 : progress->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = by_name(&progress->partitions[middle], topic, partition);
        if (order == 0)
            return &progress->partitions[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

void stele_mirror_progress_free(struct stele_mirror_progress *progress)
{
    if (progress != NULL && progress->is_visiting)
        progress->done = NULL;
    else if (progress != NULL)
        destroy(progress);
}

void stele_mirror_progress_stop(struct stele_shard *shard)
{
    for (struct stele_list *at = shard->mirror_progress.next; at != &shard->mirror_progress; at = at->next) {
        struct stele_mirror_progress *progress = STELE_CONTAINER_OF(at, struct stele_mirror_progress, link);
        if (progress->pending == 0)
            continue;
        cancel_calls(progress);
        finish(progress);
        at = &shard->mirror_progress; /* `done` may have freed any of them */
    }
}

void stele_mirror_progress_free_all(struct stele_shard *shard)
{
    while (!stele_list_is_empty(&shard->mirror_progress))
        destroy(STELE_CONTAINER_OF(shard->mirror_progress.next, struct stele_mirror_progress, link));
}
