#include "node/mirror/fetch/mirror_progress.h"

#include "base/sort.h"
#include "node/call/routed_call.h"
#include "node/metadata/metadata_mirrors.h"
#include "node/mirror/fetch/mirror_fetcher.h"

#include <string.h>

enum { TIMEOUT_MS = 2000 };

struct query {
    struct stele_mirror_progress *progress;
    char name[STELE_MIRROR_NAME_BYTES + 1]; /* a longer name matches no mirror */
};

struct stele_mirror_progress {
    struct query query;
    void (*done)(void *arg);
    void *arg;
    struct stele_visit visit;        /* of STELE_PROGRESS_NODE */
    struct stele_routed_calls calls; /* of STELE_PROGRESS_CLUSTER */

    struct stele_arena arena;
    struct stele_mirror_partition *partitions;
    size_t count, capacity;
    bool has_no_memory;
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

static void responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_mirror_progress *progress = ((struct query *)stele_routed_call_data(call))->progress;
    for (size_t i = 0; answer != NULL && i < answer->response->body.mirror_progress.partition_count; i++)
        add_remote(progress, answer->response->body.mirror_progress.partitions[i]);
    if (progress->calls.count == 0)
        finish(progress);
}

/* False: no memory. */
static bool ask_node(struct stele_mirror_progress *progress, struct stele_shard *shard, int32_t node_id)
{
    struct stele_routed_call *call = stele_routed_call_new(shard, STELE_MEM_MIRRORS, sizeof(struct query));
    if (call == NULL)
        return false;
    struct query *query = stele_routed_call_data(call);
    *query = progress->query;
    call->request.header.api = STELE_API_MIRROR_PROGRESS;
    call->request.body.mirror_progress.name = query->name;
    call->target.node_id = node_id;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = TIMEOUT_MS;
    call->done = responded;
    stele_routed_call_send(call, &progress->calls);
    return true;
}

static bool ask_nodes(struct stele_mirror_progress *progress, struct stele_shard *shard)
{
    bool has_memory = ask_node(progress, shard, shard->node->node_id);
    for (int i = 0; shard->nodes != NULL && i < shard->nodes->count && has_memory; i++) {
        const struct stele_node_status *status = &shard->nodes->items[i].status;
        if (status->node_id != shard->node->node_id && status->is_active)
            has_memory = ask_node(progress, shard, status->node_id);
    }
    return has_memory;
}

static void add_shard(struct stele_visit *visit, struct stele_shard *shard)
{
    struct stele_mirror_progress *progress = STELE_CONTAINER_OF(visit, struct stele_mirror_progress, visit);
    if (!stele_mirror_fetchers_visit(shard, progress->query.name, &progress->arena, add, progress))
        progress->has_no_memory = true;
}

static void visited(struct stele_visit *visit)
{
    finish(STELE_CONTAINER_OF(visit, struct stele_mirror_progress, visit));
}

struct stele_mirror_progress *stele_mirror_progress_start(struct stele_shard *shard, const char *name,
                                                          enum stele_progress_scope scope, void (*done)(void *arg),
                                                          void *arg)
{
    struct stele_mirror_progress *progress = stele_mem_alloc(shard->env->mem, STELE_MEM_MIRRORS, sizeof(*progress));
    if (progress == NULL)
        return NULL;
    *progress = (struct stele_mirror_progress){.query.progress = progress,
                                               .done = done,
                                               .arg = arg,
                                               .visit = {.home = shard, .each = add_shard, .done = visited}};
    memcpy(progress->query.name, name, stele_min_size(strlen(name), sizeof(progress->query.name) - 1));
    stele_arena_init(&progress->arena, shard->env->mem, STELE_MEM_MIRRORS, 0);
    if (scope == STELE_PROGRESS_NODE) {
        stele_visit_begin(&progress->visit);
    } else if (!ask_nodes(progress, shard)) {
        stele_mirror_progress_free(progress);
        return NULL;
    }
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
    if (progress == NULL)
        return;
    struct stele_mem *mem = progress->arena.mem;
    stele_routed_calls_cancel(&progress->calls);
    stele_arena_deinit(&progress->arena);
    stele_mem_free(mem, progress->partitions);
    stele_mem_free(mem, progress);
}
