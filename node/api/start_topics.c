#include "node/api/start_topics.h"

#include "base/guard.h"
#include "node/core/start_topic_list.h"

#include <string.h>

enum { RETRY_MS = 100, VOTERS_WAIT_MS = 5000 };

static int64_t now_ms_of(const struct stele_start_topics *start)
{
    return stele_env_mono_ms(start->services->shard->env);
}

static void continue_after(struct stele_start_topics *start, int64_t delay_ms)
{
    stele_shard_arm(start->services->shard, &start->timer, now_ms_of(start) + delay_ms);
}

/* Brokers that are no voters join at any time, so in a cluster too few nodes are a reason to wait. */
static bool may_pass(const struct stele_start_topics *start, enum stele_err err)
{
    return err == STELE_OK || err == STELE_TOPIC_ALREADY_EXISTS || err == STELE_BROKER_NOT_AVAILABLE ||
           stele_err_class(err) == STELE_CLASS_RETRIABLE ||
           (err == STELE_INVALID_REPLICATION_FACTOR && start->services->node->has_peers && STELE_GUARD(1920));
}

static const struct stele_image_topic *find(const struct stele_start_topics *start, size_t at)
{
    return stele_image_topic_named(&start->services->mlog->image, start->list->topics[at].name);
}

/* The first topic from `at` on that is missing and may still be created; the list's count if there is none. */
static size_t next_wanted(const struct stele_start_topics *start, size_t at)
{
    while (at < start->list->count && (find(start, at) != NULL || !may_pass(start, start->list->topics[at].error.err)))
        at++;
    return at;
}

/* In a new cluster, the first node to register would otherwise get every partition. */
static bool awaits_voters(const struct stele_start_topics *start)
{
    const struct stele_metadata_log *mlog = start->services->mlog;
    const struct stele_voters *voters = stele_quorum_voters(&mlog->quorum);
    if (now_ms_of(start) - start->began_ms >= stele_min_i64(VOTERS_WAIT_MS, start->list->timeout_ms / 2))
        return false;
    for (int32_t i = 0; i < voters->count; i++) {
        const struct stele_image_member *member = stele_image_member_of(&mlog->image, voters->keys[i].node_id);
        if (member == NULL || member->is_fenced)
            return STELE_GUARD(1921);
    }
    return false;
}

static void finish(struct stele_start_topics *start)
{
    struct stele_start_topic_list *list = start->list;
    for (size_t i = 0; i < list->count; i++) {
        struct stele_start_topic *topic = &list->topics[i];
        const struct stele_image_topic *found = find(start, i);
        if (found != NULL) {
            topic->error = (struct stele_error){.err = STELE_OK};
            topic->found_partition_count = found->partition_count;
            topic->found_replication_factor = found->partitions[0].state.replicas.count;
            const struct stele_image_change *policy = stele_image_setting(&found->settings, "cleanup.policy");
            topic->lacks_cleanup_policy =
                topic->cleanup_policy != NULL &&
                (policy == NULL || policy->value == NULL || strcmp(policy->value, topic->cleanup_policy) != 0);
        } else if (topic->error.err == STELE_OK || topic->error.err == STELE_TOPIC_ALREADY_EXISTS) {
            (void)stele_error_set(&topic->error, STELE_REQUEST_TIMED_OUT,
                                  "the time ran out before it was in this node's metadata");
        }
    }
    start->list = NULL;
    list->is_done = true;
    list->done(list->arg);
}

static void created(struct stele_auto_create *create)
{
    struct stele_start_topics *start = STELE_CONTAINER_OF(create, struct stele_start_topics, create);
    start->list->topics[start->at++].error = create->change.make.error;
    continue_after(start, 0);
}

static void create(struct stele_start_topics *start, const struct stele_start_topic *topic)
{
    stele_arena_reset(&start->arena);
    start->policy = (struct stele_setting_pair){.name = "cleanup.policy", .value = topic->cleanup_policy};
    start->create = (struct stele_auto_create){.done = created};
    stele_auto_create_for_node(&start->create, start->services, &start->arena,
                               &(struct stele_create_topic_request){.name = topic->name,
                                                                    .partition_count = topic->partition_count,
                                                                    .replication_factor = topic->replication_factor,
                                                                    .settings = &start->policy,
                                                                    .setting_count = topic->cleanup_policy != NULL});
}

static void step(struct stele_timer *timer)
{
    struct stele_start_topics *start = STELE_CONTAINER_OF(timer, struct stele_start_topics, timer);
    const struct stele_start_topic_list *list = start->list;
    if (start->services->node->phase != STELE_PHASE_SERVING)
        return;
    start->at = next_wanted(start, start->at);
    if (next_wanted(start, 0) == list->count || now_ms_of(start) - start->began_ms >= list->timeout_ms) {
        finish(start);
    } else if (start->at == list->count || awaits_voters(start)) {
        start->at = 0;
        continue_after(start, RETRY_MS);
    } else {
        create(start, &list->topics[start->at]);
    }
}

void stele_start_topics_begin(struct stele_start_topics *start, struct stele_services *services,
                              struct stele_start_topic_list *list)
{
    *start = (struct stele_start_topics){.list = list, .services = services};
    start->began_ms = now_ms_of(start);
    stele_arena_init(&start->arena, services->node->mem, STELE_MEM_NODE, 0);
    stele_timer_init(&start->timer, step);
    continue_after(start, 0);
}

void stele_start_topics_drop(struct stele_start_topics *start)
{
    if (start->services == NULL)
        return;
    stele_auto_create_drop(&start->create);
    stele_timer_cancel(start->services->shard->wheel, &start->timer);
    stele_arena_deinit(&start->arena);
}
