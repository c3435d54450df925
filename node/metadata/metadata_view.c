#include "node/metadata/metadata_view.h"

#include "base/guard.h"
#include "node/core/fixed_configs.h"
#include "node/metadata/group_table.h"

#include <string.h>

enum { GUARD_LAGGING_VIEW_IS_NOT_CURRENT = 3459 };

static void topic_unref(struct stele_mem *mem, struct stele_view_topic *copy)
{
    if (copy != NULL && --copy->refs == 0)
        stele_mem_free(mem, copy);
}

void stele_view_topic_drop(struct stele_mem *mem, struct stele_image_topic *topic)
{
    topic_unref(mem, topic->copy);
    topic->copy = NULL;
}

static const int32_t *copy_ids(int32_t **at, const struct stele_node_set *set)
{
    int32_t *ids = *at;
    memcpy(ids, set->ids, (size_t)set->count * sizeof(*ids));
    *at += set->count;
    return ids;
}

/* One block: the header, the partitions, the binding, the node ids, the name, the mirror states. */
static struct stele_view_topic *copy_topic(struct stele_mem *mem, const struct stele_image_topic *topic)
{
    size_t count = (size_t)topic->partition_count, id_count = 0, name_bytes = strlen(topic->name) + 1;
    for (size_t i = 0; i < count; i++)
        id_count += (size_t)topic->partitions[i].state.replicas.count + (size_t)topic->partitions[i].state.isr.count;
    size_t mirror_bytes = topic->binding != NULL ? sizeof(*topic->binding) + count : 0;
    struct stele_view_topic *copy = stele_mem_alloc(mem, STELE_MEM_METADATA,
                                                    sizeof(*copy) + count * sizeof(struct stele_metadata_partition) +
                                                        id_count * sizeof(int32_t) + name_bytes + mirror_bytes);
    if (copy == NULL)
        return NULL;
    struct stele_metadata_partition *partitions = (void *)(copy + 1);
    struct stele_mirror_binding *binding = (void *)(partitions + count);
    int32_t *ids = (void *)(topic->binding != NULL ? binding + 1 : binding);
    for (size_t i = 0; i < count; i++) {
        const struct stele_partition_state *state = &topic->partitions[i].state;
        partitions[i] = (struct stele_metadata_partition){.partition = (int32_t)i,
                                                          .leader_id = state->leader_id,
                                                          .leader_epoch = state->leader_epoch,
                                                          .replica_count = (size_t)state->replicas.count,
                                                          .isr_count = (size_t)state->isr.count};
        partitions[i].replicas = copy_ids(&ids, &state->replicas);
        partitions[i].isr = copy_ids(&ids, &state->isr);
    }
    const struct stele_image_change *letters = stele_image_setting(&topic->settings, STELE_DEAD_LETTERS_CONFIG);
    const struct stele_image_change *policy = stele_image_setting(&topic->settings, "cleanup.policy");
    copy->refs = 1;
    copy->takes_dead_letters = letters != NULL && strcmp(letters->value, "true") == 0;
    copy->has_policy = policy != NULL && policy->value != NULL;
    copy->is_compacted = copy->has_policy && strstr(policy->value, "compact") != NULL;
    copy->name_hash = topic->by_name.hashv;
    copy->topic = (struct stele_metadata_topic){.name = memcpy(ids, topic->name, name_bytes),
                                                .topic_id = topic->topic_id,
                                                .is_internal = topic->is_internal,
                                                .partitions = partitions,
                                                .partition_count = count};
    if (topic->binding != NULL) {
        uint8_t *states = (uint8_t *)ids + name_bytes;
        for (size_t i = 0; i < count; i++)
            states[i] = (uint8_t)topic->partitions[i].state.mirror_state;
        *binding = *topic->binding;
        copy->binding = binding;
        copy->mirror_states = states;
    }
    return copy;
}

/* Topic ids are random. */
static uint64_t id_hash(const struct stele_uuid *topic_id)
{
    uint64_t halves[2];
    memcpy(halves, topic_id->bytes, sizeof(halves));
    return halves[0] ^ halves[1];
}

static void index_last_topic(const struct stele_metadata_view *view, uint32_t *index, uint64_t hash)
{
    size_t slot = hash & view->index_mask;
    while (index[slot] != 0)
        slot = (slot + 1) & view->index_mask;
    index[slot] = (uint32_t)view->topic_count;
}

static void add_topic(struct stele_metadata_view *view, struct stele_view_topic *copy)
{
    uint64_t hash = id_hash(&copy->topic.topic_id);
    view->topics_hash += (hash | 1) * (copy->topic.partition_count + 1);
    copy->refs++;
    view->topics[view->topic_count++] = copy;
    index_last_topic(view, view->index, copy->name_hash);
    index_last_topic(view, view->id_index, hash);
}

struct stele_metadata_view *stele_metadata_view_new(struct stele_image *image, struct stele_nodes *nodes,
                                                    int64_t offset, int32_t controller_id)
{
    size_t count = (size_t)stele_image_topic_count(image), slots = 1;
    while (slots <= 2 * count) /* more than half stay free, so every search ends */
        slots *= 2;
    struct stele_metadata_view *view = stele_mem_alloc(
        image->mem, STELE_MEM_METADATA, sizeof(*view) + count * sizeof(void *) + 2 * slots * sizeof(uint32_t));
    if (view == NULL)
        return NULL;
    view->mem = image->mem;
    view->refs = 1;
    view->offset = offset;
    view->controller_id = controller_id;
    view->nodes = stele_nodes_ref(nodes);
    view->index = (void *)&view->topics[count];
    view->id_index = view->index + slots;
    view->index_mask = slots - 1;
    const bool is_security_new = image->security.copy == NULL;
    stele_mirrors_copy(&image->mirrors, &view->mirrors);
    view->security = stele_image_security_share(&image->security, image->mem);
    if (is_security_new && view->security != NULL)
        view->security->offset = offset;
    view->groups = stele_group_table_share(image);
    if (view->security == NULL || view->groups == NULL) {
        stele_metadata_view_unref(view);
        return NULL;
    }
    for (struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        if (topic->copy == NULL)
            topic->copy = copy_topic(image->mem, topic);
        if (topic->copy == NULL) {
            stele_metadata_view_unref(view);
            return NULL;
        }
        add_topic(view, topic->copy);
    }
    return view;
}

struct stele_metadata_view *stele_metadata_view_ref(struct stele_metadata_view *view)
{
    view->refs++;
    return view;
}

void stele_metadata_view_unref(struct stele_metadata_view *view)
{
    if (view == NULL || --view->refs > 0)
        return;
    for (size_t i = 0; i < view->topic_count; i++)
        topic_unref(view->mem, view->topics[i]);
    stele_nodes_unref(view->nodes);
    stele_mirrors_deinit(&view->mirrors);
    stele_security_unref(view->security);
    stele_group_table_unref(view->groups);
    stele_mem_free(view->mem, view);
}

const struct stele_metadata_topic *stele_metadata_view_topic(const struct stele_metadata_view *view, const char *name)
{
    unsigned hash = 0;
    HASH_VALUE(name, strlen(name), hash);
    for (size_t slot = hash & view->index_mask; view->index[slot] != 0; slot = (slot + 1) & view->index_mask) {
        const struct stele_view_topic *copy = view->topics[view->index[slot] - 1];
        if (copy->name_hash == hash && strcmp(copy->topic.name, name) == 0)
            return &copy->topic;
    }
    return NULL;
}

static const struct stele_view_topic *find_by_id(const struct stele_metadata_view *view,
                                                 const struct stele_uuid *topic_id)
{
    for (size_t slot = id_hash(topic_id) & view->index_mask; view->id_index[slot] != 0;
         slot = (slot + 1) & view->index_mask) {
        const struct stele_view_topic *copy = view->topics[view->id_index[slot] - 1];
        if (stele_uuid_equal(&copy->topic.topic_id, topic_id))
            return copy;
    }
    return NULL;
}

const struct stele_metadata_topic *stele_metadata_view_topic_of(const struct stele_metadata_view *view,
                                                                const struct stele_uuid *topic_id)
{
    const struct stele_view_topic *copy = find_by_id(view, topic_id);
    return copy != NULL ? &copy->topic : NULL;
}

const struct stele_mirror_binding *stele_metadata_view_binding(const struct stele_metadata_view *view,
                                                               const struct stele_uuid *topic_id)
{
    const struct stele_view_topic *copy = find_by_id(view, topic_id);
    return copy != NULL ? copy->binding : NULL;
}

enum stele_mirror_state stele_metadata_view_mirror_state(const struct stele_metadata_view *view,
                                                         const struct stele_uuid *topic_id, int32_t partition)
{
    const struct stele_view_topic *copy = find_by_id(view, topic_id);
    if (copy == NULL || copy->binding == NULL || partition < 0 || (size_t)partition >= copy->topic.partition_count)
        return STELE_MIRROR_NONE;
    return (enum stele_mirror_state)copy->mirror_states[partition];
}

/* `next_view` owns a reference, and whoever takes the pointer out owns that reference. */

void stele_metadata_view_publish(struct stele_node_context *node, struct stele_metadata_view *view)
{
    const struct stele_metadata_view *previous = stele_shard_view(&node->shards[STELE_SHARD_CONTROL]);
    bool has_other_topics = previous == NULL || previous->topics_hash != view->topics_hash;
    for (int i = 0; i < node->shard_count; i++) {
        struct stele_shard *shard = &node->shards[i];
        stele_metadata_view_unref(atomic_exchange(&shard->next_view, stele_metadata_view_ref(view)));
        struct stele_task *watch = has_other_topics ? atomic_exchange(&shard->topics_watch, NULL) : NULL;
        if (watch != NULL)
            shard->env->ops->post(shard->env, watch);
    }
    node->view_offset = view->offset;
}

struct stele_metadata_view *stele_shard_view(struct stele_shard *shard)
{
    if (shard->next_view != NULL) {
        stele_metadata_view_unref(shard->view);
        shard->view = atomic_exchange(&shard->next_view, NULL);
    }
    return shard->view;
}

void stele_shard_view_deinit(struct stele_shard *shard)
{
    stele_metadata_view_unref(stele_shard_view(shard));
    shard->view = NULL;
}

/* An observer has no election timer, so it is cut off long before it is leaderless. */
bool stele_shard_follows_controller(const struct stele_shard *shard)
{
    return shard->cut_off_ms == 0 && !shard->node->is_view_stale && !shard->node->quorum_loss.is_leaderless;
}

bool stele_shard_has_current_view(const struct stele_shard *shard)
{
    return stele_shard_follows_controller(shard) &&
           (shard->node->view_offset >= shard->node->committed_to || !STELE_GUARD(GUARD_LAGGING_VIEW_IS_NOT_CURRENT));
}
