/* A leg is one task that travels through a range of shards and home again. */
#include "node/core/visit.h"

#include "node/core/context.h"

static void arrived(struct stele_task *task)
{
    struct stele_visit_leg *leg = STELE_CONTAINER_OF(task, struct stele_visit_leg, task);
    struct stele_visit *visit = leg->visit;
    struct stele_shard *shard = &visit->home->node->shards[leg->at];
    const bool waits = visit->waits; /* the visit may be gone once it continues */
    visit->each(visit, shard);
    if (!waits)
        stele_visit_continue(visit, shard);
}

static void came_home(struct stele_task *task);

static void travel(struct stele_visit_leg *leg, int index)
{
    struct stele_shard *home = leg->visit->home;
    struct stele_env *env = index == leg->end ? home->env : home->node->shards[index].env;
    leg->at = index;
    leg->task.run = index == leg->end ? came_home : arrived;
    env->ops->post(env, &leg->task);
}

static void came_home(struct stele_task *task)
{
    struct stele_visit_leg *leg = STELE_CONTAINER_OF(task, struct stele_visit_leg, task);
    struct stele_visit *visit = leg->visit;
    leg->is_away = leg->is_due;
    leg->is_due = false;
    if (leg->is_away)
        travel(leg, leg->first);
    else if (--visit->away_count == 0 && visit->done != NULL)
        visit->done(visit);
}

static void begin_leg(struct stele_visit *visit, struct stele_visit_leg *leg, int first, int end)
{
    if (leg->is_away) {
        leg->is_due = true;
        return;
    }
    *leg = (struct stele_visit_leg){.visit = visit, .first = first, .end = end, .is_away = true};
    visit->away_count++;
    travel(leg, first);
}

void stele_visit_begin(struct stele_visit *visit)
{
    const int count = visit->home->node->shard_count;
    if (visit->legs == NULL)
        begin_leg(visit, &visit->only, visit->with_control ? STELE_SHARD_CONTROL : STELE_SHARD_DATA, count);
    for (int i = STELE_SHARD_DATA; visit->legs != NULL && i < count; i++)
        begin_leg(visit, &visit->legs[i], i, i + 1);
}

void stele_visit_continue(struct stele_visit *visit, struct stele_shard *shard)
{
    travel(visit->legs != NULL ? &visit->legs[shard->index] : &visit->only, shard->index + 1);
}

enum stele_err stele_visit_make_parallel(struct stele_visit *visit)
{
    const struct stele_node_context *node = visit->home->node;
    visit->legs = stele_mem_array(node->mem, STELE_MEM_NODE, (size_t)node->shard_count, sizeof(*visit->legs));
    return visit->legs != NULL ? STELE_OK : STELE_NO_MEMORY;
}

void stele_visit_deinit(struct stele_visit *visit)
{
    if (visit->legs != NULL)
        stele_mem_free(visit->home->node->mem, visit->legs);
}
