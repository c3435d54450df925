/* Invariants: reconcile.h. Placing and opening are in reconcile_open.c. */
#include "node/broker/reconcile.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/broker/broker.h"
#include "node/broker/removal.h"
#include "node/partition/partition.h"

#include <stdio.h>
#include <string.h>

enum { RETRY_MS = 200 };

static struct stele_image *image_of(const struct stele_reconcile *reconcile)
{
    return &reconcile->broker->mlog->image;
}

static bool is_serving(const struct stele_reconcile *reconcile)
{
    return reconcile->broker->node->phase == STELE_PHASE_SERVING;
}

/* The table. */

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

struct stele_local *stele_reconcile_find(const struct stele_reconcile *reconcile, const struct stele_partition_key *key)
{
    struct stele_local *local = NULL;
    HASH_FIND(hh, reconcile->locals, key, sizeof(*key), local);
    return local;
}

static bool table_add(struct stele_reconcile *reconcile, struct stele_local *local)
{
    struct stele_mem *uthash_mem = reconcile->broker->shard->env->mem;
    HASH_ADD(hh, reconcile->locals, key, sizeof(local->key), local);
    return local->hh.tbl != NULL;
}

static void table_remove(struct stele_reconcile *reconcile, struct stele_local *local)
{
    struct stele_mem *uthash_mem = reconcile->broker->shard->env->mem;
    HASH_DEL(reconcile->locals, local);
}

#pragma GCC diagnostic pop

struct stele_local *stele_reconcile__add(struct stele_reconcile *reconcile, const struct stele_partition_key *key)
{
    struct stele_mem *mem = reconcile->broker->shard->env->mem;
    struct stele_local *local = stele_mem_alloc(mem, STELE_MEM_NODE, sizeof(*local));
    if (local == NULL)
        return NULL;
    local->key = *key;
    local->reconcile = reconcile;
    stele_list_init(&local->link);
    stele_list_init(&local->failed_link);
    stele_list_init(&local->damaged_link);
    if (table_add(reconcile, local))
        return local;
    stele_mem_free(mem, local);
    return NULL;
}

void stele_reconcile__drop(struct stele_reconcile *reconcile, struct stele_local *local)
{
    table_remove(reconcile, local);
    stele_list_remove(&local->link);
    stele_list_remove(&local->failed_link);
    stele_list_remove(&local->damaged_link);
    stele_mem_free(reconcile->broker->shard->env->mem, local);
}

struct stele_image_topic *stele_reconcile__wants(const struct stele_reconcile *reconcile,
                                                 const struct stele_partition_key *key)
{
    struct stele_image_topic *topic = stele_image_topic_of(image_of(reconcile), &key->topic_id);
    if (topic == NULL || key->number >= topic->partition_count)
        return NULL;
    const struct stele_image_partition *partition = &topic->partitions[key->number];
    bool is_replica = stele_node_set_has(&partition->state.replicas, reconcile->broker->node->node_id);
    return partition->is_known && is_replica ? topic : NULL;
}

/* Who waits. */

static bool is_settled(const struct stele_reconcile *reconcile, const struct stele_partition_key *key)
{
    const struct stele_local *local = stele_reconcile_find(reconcile, key);
    if (!is_serving(reconcile))
        return local == NULL || local->state == STELE_LOCAL_OPEN || local->state == STELE_LOCAL_WANTED;
    if (stele_reconcile__wants(reconcile, key) == NULL)
        return local == NULL;
    return local != NULL && local->state == STELE_LOCAL_OPEN;
}

static bool may_end(const struct stele_reconcile *reconcile, struct stele_reconcile_wait *wait)
{
    struct stele_partition_key key = {.topic_id = wait->topic_id};
    for (; wait->next < wait->end; wait->next++) {
        key.number = wait->next;
        if (!is_settled(reconcile, &key))
            return false;
    }
    return true;
}

void stele_reconcile_wait_drop(struct stele_reconcile_wait *wait)
{
    if (wait->reconcile == NULL)
        return;
    stele_timer_cancel(wait->reconcile->broker->shard->wheel, &wait->timer);
    stele_list_remove(&wait->link);
    wait->reconcile = NULL;
}

static void end_wait(struct stele_reconcile_wait *wait)
{
    stele_reconcile_wait_drop(wait);
    wait->done(wait);
}

static void wait_is_over(struct stele_timer *timer)
{
    end_wait(STELE_CONTAINER_OF(timer, struct stele_reconcile_wait, timer));
}

/* Of one topic, or (NULL) of all. */
static void settle(struct stele_reconcile *reconcile, const struct stele_uuid *topic_id)
{
    struct stele_list ended, *at = reconcile->waits.next;
    stele_list_init(&ended);
    while (at != &reconcile->waits) {
        struct stele_reconcile_wait *wait = STELE_CONTAINER_OF(at, struct stele_reconcile_wait, link);
        at = at->next;
        if ((topic_id != NULL && !stele_uuid_equal(topic_id, &wait->topic_id)) || !may_end(reconcile, wait))
            continue;
        stele_list_remove(&wait->link);
        stele_list_push(&ended, &wait->link);
    }
    while (!stele_list_is_empty(&ended)) {
        struct stele_reconcile_wait *wait = STELE_CONTAINER_OF(ended.next, struct stele_reconcile_wait, link);
        end_wait(wait);
    }
}

void stele_reconcile__settle(struct stele_reconcile *reconcile, const struct stele_uuid *topic_id)
{
    settle(reconcile, topic_id);
}

void stele_reconcile_await(struct stele_reconcile *reconcile, struct stele_reconcile_wait *wait)
{
    wait->reconcile = reconcile;
    stele_list_push(&reconcile->waits, &wait->link);
    stele_timer_init(&wait->timer, wait_is_over);
    if (wait->deadline_ms < INT64_MAX)
        stele_shard_arm(reconcile->broker->shard, &wait->timer, wait->deadline_ms);
    stele_reconcile_stir(reconcile);
}

/* Those that go. */

/* Goes on with the removal of the same topic, or begins another. */
static enum stele_err leave(struct stele_reconcile *reconcile, struct stele_local *local,
                            struct stele_removal **inout_removal)
{
    struct stele_removal *removal = *inout_removal;
    if (removal != NULL && !stele_uuid_equal(stele_removal_topic(removal), &local->key.topic_id)) {
        stele_removal_run(removal);
        removal = NULL;
    }
    if (removal == NULL)
        removal = stele_removal_new(reconcile->broker, &local->key.topic_id, stele_partition_topic(local->partition));
    *inout_removal = removal;
    return removal == NULL ? STELE_NO_MEMORY : stele_removal_add(removal, local);
}

/* What is being made is looked at again when it is open. Until then it has its name. */
static enum stele_err see_unwanted(struct stele_reconcile *reconcile, struct stele_local *local,
                                   struct stele_removal **inout_removal)
{
    if (local->state == STELE_LOCAL_WANTED)
        stele_reconcile__drop(reconcile, local);
    else if (local->state == STELE_LOCAL_OPEN && stele_moves_hold(local))
        reconcile->has_unwanted = true;
    else if (local->state == STELE_LOCAL_OPEN)
        return leave(reconcile, local, inout_removal);
    else if (local->state != STELE_LOCAL_LEAVING)
        reconcile->has_unwanted = true;
    return STELE_OK;
}

static void run_removal(struct stele_removal *removal)
{
    if (removal != NULL)
        stele_removal_run(removal);
}

static enum stele_err look_at_gone(struct stele_reconcile *reconcile, struct stele_image_removed *removed)
{
    struct stele_removal *removal = NULL;
    enum stele_err err = STELE_OK;
    struct stele_partition_key key = {.topic_id = removed->topic_id};
    for (; key.number < removed->partition_count && err == STELE_OK; key.number++) {
        struct stele_local *local = stele_reconcile_find(reconcile, &key);
        if (local != NULL)
            err = see_unwanted(reconcile, local, &removal);
    }
    run_removal(removal);
    if (err == STELE_OK)
        stele_list_remove(&removed->gone);
    return err;
}

static enum stele_err remove_unwanted(struct stele_reconcile *reconcile)
{
    struct stele_removal *removal = NULL;
    struct stele_local *local, *next;
    enum stele_err err = STELE_OK;
    reconcile->has_unwanted = false;
    HASH_ITER(hh, reconcile->locals, local, next)
    {
        if (err == STELE_OK && stele_reconcile__wants(reconcile, &local->key) == NULL)
            err = see_unwanted(reconcile, local, &removal);
    }
    run_removal(removal);
    reconcile->has_unwanted = reconcile->has_unwanted || err != STELE_OK;
    return err;
}

void stele_reconcile__gone(struct stele_reconcile *reconcile, struct stele_local *local)
{
    if (stele_reconcile__wants(reconcile, &local->key) == NULL) {
        stele_reconcile__drop(reconcile, local);
        return;
    }
    local->state = STELE_LOCAL_WANTED;
    stele_list_push(&reconcile->wanted, &local->link);
}

/* Those that come and stay. */

/* What the image says of a node that is not registered is about an earlier life of it, which had what this one perhaps
 * lost, or about another process of that number: such a partition follows nobody, so that the state that comes after
 * the registration counts as another one. */
struct stele_partition_state stele_reconcile__state_of(const struct stele_reconcile *reconcile,
                                                       const struct stele_partition_state *state)
{
    struct stele_partition_state here = *state;
    if (!stele_life_is_known(&reconcile->broker->life)) {
        here.leader_id = STELE_NO_NODE;
        here.leader_epoch = state->leader_epoch - 1;
    }
    return here;
}

void stele_reconcile_see_all(struct stele_reconcile *reconcile)
{
    struct stele_image *image = image_of(reconcile);
    for (struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t i = 0; i < topic->partition_count; i++) {
            if (topic->partitions[i].is_known)
                stele_image_touch(image, topic, i);
        }
    }
    stele_reconcile_stir(reconcile);
}

static enum stele_err look_at_partition(struct stele_reconcile *reconcile, const struct stele_image_topic *topic,
                                        int32_t number, struct stele_removal **inout_removal)
{
    struct stele_partition_key key = {.topic_id = topic->topic_id, .number = number};
    const struct stele_partition_state state = stele_reconcile__state_of(reconcile, &topic->partitions[number].state);
    struct stele_local *local = stele_reconcile_find(reconcile, &key);
    if (!stele_node_set_has(&state.replicas, reconcile->broker->node->node_id))
        return local == NULL ? STELE_OK : see_unwanted(reconcile, local, inout_removal);
    if (local == NULL) {
        local = stele_reconcile__add(reconcile, &key);
        if (local == NULL)
            return STELE_NO_MEMORY;
        stele_list_push(&reconcile->wanted, &local->link);
    } else if (local->state == STELE_LOCAL_OPENING || local->state == STELE_LOCAL_OPEN) {
        const struct stele_tier_record *tier = topic->partitions[number].tier;
        if (local->leader_epoch == state.leader_epoch && local->partition_epoch == state.partition_epoch &&
            local->tier_version == stele_tier_or_none(tier)->version)
            return STELE_OK;
        local->tier_version = stele_tier_or_none(tier)->version;
        local->leader_epoch = state.leader_epoch;
        local->partition_epoch = state.partition_epoch;
        stele_partition_send_state(local->partition, &state, tier);
    }
    return STELE_OK;
}

static enum stele_err look_at_topic(struct stele_reconcile *reconcile, struct stele_image_topic *topic)
{
    struct stele_removal *removal = NULL;
    enum stele_err err = STELE_OK;
    int32_t number;
    while (err == STELE_OK && (number = stele_image_take_touched(topic)) >= 0) {
        err = look_at_partition(reconcile, topic, number, &removal);
        if (err != STELE_OK)
            stele_image_touch(image_of(reconcile), topic, number);
    }
    run_removal(removal);
    if (err == STELE_OK && topic->has_new_settings)
        err = stele_reconcile__send_settings(reconcile, topic);
    if (err != STELE_OK)
        return err;
    topic->has_new_settings = false;
    stele_list_remove(&topic->touched);
    return STELE_OK;
}

static enum stele_err look_at_touched(struct stele_reconcile *reconcile)
{
    struct stele_image *image = image_of(reconcile);
    enum stele_err err = STELE_OK;
    while (err == STELE_OK && !stele_list_is_empty(&image->touched))
        err = look_at_topic(reconcile, STELE_CONTAINER_OF(image->touched.next, struct stele_image_topic, touched));
    return err;
}

static enum stele_err look_at_image(struct stele_reconcile *reconcile)
{
    struct stele_image *image = image_of(reconcile);
    enum stele_err err = STELE_OK;
    if (image->is_new || reconcile->has_unwanted)
        err = remove_unwanted(reconcile);
    if (err == STELE_OK && image->is_new)
        stele_image_touch_all(image);
    while (err == STELE_OK && !stele_list_is_empty(&image->gone))
        err = look_at_gone(reconcile, STELE_CONTAINER_OF(image->gone.next, struct stele_image_removed, gone));
    return err == STELE_OK ? look_at_touched(reconcile) : err;
}

void stele_reconcile_look(struct stele_reconcile *reconcile)
{
    if (is_serving(reconcile)) {
        enum stele_err err = stele_broker_tell_nodes(reconcile->broker);
        if (err == STELE_OK)
            err = look_at_image(reconcile);
        if (err != STELE_OK)
            stele_reconcile__retry(reconcile);
        stele_reconcile__place(reconcile);
    }
    settle(reconcile, NULL);
}

static void came(struct stele_task *task)
{
    struct stele_reconcile *reconcile = STELE_CONTAINER_OF(task, struct stele_reconcile, task);
    reconcile->is_posted = false;
    stele_reconcile_look(reconcile);
}

void stele_reconcile_stir(struct stele_reconcile *reconcile)
{
    struct stele_env *env = reconcile->broker->shard->env;
    if (reconcile->is_posted)
        return;
    reconcile->is_posted = true;
    env->ops->post(env, &reconcile->task);
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_reconcile *reconcile = STELE_CONTAINER_OF(timer, struct stele_reconcile, timer);
    if (reconcile->is_placing && !reconcile->has_job)
        stele_reconcile__open(reconcile);
    stele_reconcile_look(reconcile);
}

void stele_reconcile__retry(struct stele_reconcile *reconcile)
{
    struct stele_shard *shard = reconcile->broker->shard;
    if (is_serving(reconcile))
        stele_shard_arm(shard, &reconcile->timer, stele_env_mono_ms(shard->env) + RETRY_MS);
}

/* The start. */

static bool has_offline_dir(const struct stele_reconcile *reconcile)
{
    const struct stele_log_dirs *dirs = reconcile->broker->node->log_dirs;
    for (int i = 0; i < stele_log_dirs_count(dirs); i++) {
        if (stele_log_dirs_is_offline(dirs, i))
            return true;
    }
    return false;
}

void stele_reconcile__begun(struct stele_reconcile *reconcile, enum stele_err err)
{
    void (*begun)(struct stele_broker *, enum stele_err) = reconcile->begun;
    bool is_under_way =
        reconcile->is_placing || reconcile->opening_count > 0 || !stele_list_is_empty(&reconcile->wanted);
    if (begun == NULL || (err == STELE_OK && is_under_way))
        return;
    reconcile->begun = NULL;
    begun(reconcile->broker, err);
}

/* No manifest may be left to show that the id in partition.metadata is corrupt. */
static bool has_corrupt_id(const struct stele_found_log *found, const struct stele_uuid *topic_id)
{
    return stele_topic_id_is_corrupt(&found->topic_id, topic_id) && STELE_GUARD(866);
}

/* Several topics of that name may have been deleted while the node was down. */
static const struct stele_image_removed *removed_with_corrupt_id(const struct stele_image *image,
                                                                 const struct stele_found_log *found)
{
    for (struct stele_list *at = image->removed.next; at != &image->removed; at = at->next) {
        const struct stele_image_removed *removed = STELE_CONTAINER_OF(at, struct stele_image_removed, link);
        if (strcmp(removed->name, found->topic) == 0 && has_corrupt_id(found, &removed->topic_id))
            return removed;
    }
    return NULL;
}

/* One that no record ever named is left alone: it is nobody's to delete. */
static bool is_left(const struct stele_reconcile *reconcile, const struct stele_found_log *found,
                    const struct stele_image_topic *topic, struct stele_uuid *out_topic_id)
{
    bool has_id = !stele_uuid_is_zero(&found->topic_id);
    bool is_known =
        topic != NULL && found->partition < topic->partition_count && topic->partitions[found->partition].is_known;
    if (is_known) { /* another node has it now, or nobody knows what it is; unless this is its twin */
        *out_topic_id = topic->topic_id;
        return !has_id || !stele_node_set_has(&topic->partitions[found->partition].state.replicas,
                                              reconcile->broker->node->node_id);
    }
    /* Without an id its names were never synced, and nothing in it was acknowledged. */
    const struct stele_image_removed *removed = NULL;
    if (has_id || topic == NULL)
        removed = stele_image_removed_of(image_of(reconcile), has_id ? &found->topic_id : NULL, found->topic);
    if (removed == NULL && has_id)
        removed = removed_with_corrupt_id(image_of(reconcile), found);
    if (removed != NULL)
        *out_topic_id = removed->topic_id;
    return removed != NULL;
}

static enum stele_err keep_left(struct stele_reconcile *reconcile, const struct stele_found_log *found,
                                const struct stele_uuid *topic_id, const char *mark)
{
    struct stele_places *places = &reconcile->places;
    if (places->left == NULL)
        places->left = stele_mem_array(reconcile->broker->shard->env->mem, STELE_MEM_NODE,
                                       (size_t)stele_log_dirs_found_count(places->dirs) +
                                           (size_t)stele_log_dirs_left_count(places->dirs) +
                                           (size_t)stele_log_dirs_future_count(places->dirs),
                                       sizeof(*places->left));
    if (places->left == NULL)
        return STELE_NO_MEMORY;
    places->left[places->left_count++] = (struct stele_place_left){.found = found, .topic_id = *topic_id, .mark = mark};
    return STELE_OK;
}

/* NULL: not of one that has that name now. */
static struct stele_image_topic *topic_of(struct stele_reconcile *reconcile, const struct stele_found_log *found)
{
    struct stele_image_topic *topic = stele_image_topic_named(image_of(reconcile), found->topic);
    bool is_other = topic != NULL && !stele_uuid_is_zero(&found->topic_id) &&
                    !stele_uuid_equal(&topic->topic_id, &found->topic_id) && !has_corrupt_id(found, &topic->topic_id);
    return is_other ? NULL : topic;
}

/* Whether a directory without an id belongs to `topic`: the node has recorded that replica, or no other topic ever had
 * the name. With a log directory offline, the replica may be there. */
static bool has_lost_id(const struct stele_reconcile *reconcile, const struct stele_found_log *found,
                        const struct stele_image_topic *topic)
{
    const struct stele_image *image = image_of(reconcile);
    const struct stele_replica_checkpoint *recorded = stele_log_dirs_replicas(reconcile->broker->node->log_dirs);
    return !has_offline_dir(reconcile) &&
           (stele_replica_checkpoint_find(recorded, &topic->topic_id, found->partition).is_known ||
            (image->removed_count < STELE_IMAGE_REMOVED_MAX &&
             stele_image_removed_of(image, NULL, topic->name) == NULL));
}

/* A directory without an id may hold the last copy of a replica that no other directory holds. It is known to hold
 * nothing acknowledged only if it was never synced, and the node would have recorded the replica. */
static bool may_be_last_copy(const struct stele_reconcile *reconcile, const struct stele_found_log *found,
                             const struct stele_partition_key *key)
{
    return stele_reconcile__wants(reconcile, key) != NULL && stele_reconcile_find(reconcile, key) == NULL &&
           (found->recovery_point > 0 || found->was_clean || found->is_ambiguous || has_offline_dir(reconcile));
}

/* The topic whose replica the manifest has in this directory, although partition.metadata names another; or NULL. */
static const struct stele_image_topic *displaced_topic(const struct stele_reconcile *reconcile,
                                                       const struct stele_found_log *found)
{
    const struct stele_partition_key key = {.topic_id = found->recorded_id, .number = found->partition};
    const bool differs = !stele_uuid_is_zero(&found->topic_id) && !stele_uuid_equal(&found->topic_id, &key.topic_id);
    return differs ? stele_reconcile__wants(reconcile, &key) : NULL;
}

static enum stele_err open_found(struct stele_opener *opener, const struct stele_found_log *found,
                                 const struct stele_partition_key *key, const char *why_offline)
{
    struct stele_place place;
    struct stele_local *local = stele_reconcile__add(opener->reconcile, key);
    stele_place_of_found(found, &place);
    place.why_offline = why_offline;
    return local == NULL ? STELE_NO_MEMORY : stele_opener_open(opener, local, found->topic, &place);
}

/* The operator chooses between the copies. The first one stands for the replica, which is offline until then. */
static enum stele_err take_duplicate(struct stele_opener *opener, const struct stele_found_log *found,
                                     const struct stele_partition_key *key)
{
    struct stele_reconcile *reconcile = opener->reconcile;
    struct stele_error advice;
    if (STELE_GUARD(622)) /* no copy is recovered, so no clean marker may vouch for one */
        reconcile->broker->node->dirs[found->dir].has_failed_log = true;
    if (stele_reconcile_find(reconcile, key) != NULL)
        return STELE_OK;
    if (stele_log_dirs_explain_duplicate(reconcile->places.dirs, found, &advice) != STELE_OK)
        stele_trace(reconcile->broker->shard->env, STELE_TRACE_PARTITION_DUPLICATE, NULL, advice.text, 0, 0, 0);
    return open_found(opener, found, key,
                      "it was found in two log directories; stop the node, keep one copy, and start it again");
}

static enum stele_err ignore_found(struct stele_reconcile *reconcile, const struct stele_found_log *found)
{
    char name[STELE_TOPIC_NAME_MAX + 16];
    (void)snprintf(name, sizeof(name), "%s-%d", found->topic, (int)found->partition);
    stele_trace(reconcile->broker->shard->env, STELE_TRACE_PARTITION_STRAY, name,
                stele_log_dirs_path(reconcile->places.dirs, found->dir), 0, 0, 0);
    return STELE_OK;
}

static enum stele_err take_found(struct stele_opener *opener, const struct stele_found_log *found,
                                 struct stele_error *error)
{
    struct stele_reconcile *reconcile = opener->reconcile;
    struct stele_image_topic *topic = topic_of(reconcile, found);
    struct stele_uuid topic_id;
    struct stele_partition_key key = {.number = found->partition};
    if (topic != NULL)
        key.topic_id = topic->topic_id;
    const bool is_wanted = stele_reconcile__wants(reconcile, &key) != NULL;
    const bool is_free = is_wanted && stele_reconcile_find(reconcile, &key) == NULL;
    /* Its id is not lost but unknown, so it is neither opened nor deleted. */
    if (found->is_unreadable && stele_uuid_is_zero(&found->topic_id) && STELE_GUARD(623))
        return is_free ? open_found(opener, found, &key,
                                    "its partition.metadata could not be read; check the disk, and that the node's "
                                    "user owns the directory's files, then restart the node")
                       : ignore_found(reconcile, found);
    const bool is_of_topic =
        is_wanted && (!stele_uuid_is_zero(&found->topic_id) || has_lost_id(reconcile, found, topic));
    if (is_of_topic && ((found->is_duplicate && STELE_GUARD(621)) ||
                        (found->is_ambiguous && topic->partitions[key.number].state.replicas.count == 1)))
        return take_duplicate(opener, found, &key);
    /* The one that has the place may be no better, and without another replica nothing could restore this one. */
    if (is_wanted && !is_free &&
        (found->is_ambiguous ||
         (stele_uuid_is_zero(&found->topic_id) && topic->partitions[key.number].state.replicas.count == 1)))
        return ignore_found(reconcile, found);
    if (is_of_topic && is_free && !found->is_ambiguous)
        return open_found(opener, found, &key, NULL);
    const struct stele_image_topic *displaced = displaced_topic(reconcile, found);
    const struct stele_image_topic *owner = displaced != NULL ? displaced : topic;
    if (displaced == NULL && !may_be_last_copy(reconcile, found, &key)) {
        if (is_left(reconcile, found, topic, &topic_id))
            return keep_left(reconcile, found, &topic_id, NULL);
    } else if (!has_offline_dir(reconcile) && owner->partitions[key.number].state.replicas.count > 1) {
        const enum stele_err err = keep_left(reconcile, found, &owner->topic_id, NULL);
        if (err == STELE_OK)
            reconcile->places.left[reconcile->places.left_count - 1].is_stray = true;
        return err;
    } else if (found->is_ambiguous && owner->partitions[key.number].state.replicas.count == 1) {
        return stele_log_dirs_explain_duplicate(reconcile->places.dirs, found, error);
    }
    return ignore_found(reconcile, found);
}

enum { RANK_COUNT = 4 };

/* Of several directories of one name, that of the lowest rank takes the replica's place. Of duplicates it is the one
 * that a manifest describes, so that the entry is kept. */
static int rank_of(const struct stele_reconcile *reconcile, const struct stele_found_log *found)
{
    if (stele_uuid_is_zero(&found->topic_id))
        return found->is_unreadable ? 2 : 3;
    if (found->layout != NULL)
        return 0;
    const struct stele_image_topic *topic = stele_image_topic_named(image_of(reconcile), found->topic);
    return topic != NULL && has_corrupt_id(found, &topic->topic_id) ? 2 : found->is_duplicate;
}

static enum stele_err take_all_found(struct stele_reconcile *reconcile, struct stele_error *error)
{
    struct stele_opener opener = {.reconcile = reconcile};
    struct stele_log_dirs *dirs = reconcile->broker->node->log_dirs;
    enum stele_err err = STELE_OK;
    int count = stele_log_dirs_found_count(dirs);
    for (int i = 0; i < RANK_COUNT * count && err == STELE_OK; i++) {
        const struct stele_found_log *found = stele_log_dirs_found(dirs, i % count);
        if (strcmp(found->topic, STELE_METADATA_TOPIC_NAME) != 0 && rank_of(reconcile, found) == i / count)
            err = take_found(&opener, found, error);
    }
    return err;
}

/* What a partition left where it was before, and what it had since is gone with it: its name may be taken again. */
static enum stele_err take_all_left(struct stele_reconcile *reconcile)
{
    struct stele_log_dirs *dirs = reconcile->broker->node->log_dirs;
    enum stele_err err = STELE_OK;
    for (int i = 0; i < stele_log_dirs_left_count(dirs) && err == STELE_OK; i++) {
        const struct stele_found_log *left = stele_log_dirs_left(dirs, i);
        struct stele_uuid topic_id;
        if (is_left(reconcile, left, topic_of(reconcile, left), &topic_id))
            err = keep_left(reconcile, left, &topic_id, NULL);
    }
    return err;
}

/* A copy is of use to a replica that lies elsewhere. One without an id was never whole. */
static enum stele_err take_future(struct stele_reconcile *reconcile, const struct stele_found_future *future)
{
    struct stele_image_topic *topic = stele_image_topic_named(image_of(reconcile), future->log.topic);
    struct stele_partition_key key = {.topic_id = future->log.topic_id, .number = future->log.partition};
    const struct stele_local *local = stele_reconcile_find(reconcile, &key);
    struct stele_uuid topic_id = future->log.topic_id;
    bool is_of_no_use = stele_uuid_is_zero(&topic_id);
    if (topic != NULL && !stele_uuid_equal(&topic->topic_id, &topic_id))
        topic = NULL;
    if (local != NULL)
        is_of_no_use = local->partition != NULL && stele_partition_dir(local->partition) == future->log.dir;
    else if (!is_of_no_use)
        is_of_no_use = is_left(reconcile, &future->log, topic, &topic_id);
    return is_of_no_use ? keep_left(reconcile, &future->log, &topic_id, future->mark) : STELE_OK;
}

static enum stele_err take_all_futures(struct stele_reconcile *reconcile)
{
    struct stele_log_dirs *dirs = reconcile->broker->node->log_dirs;
    enum stele_err err = STELE_OK;
    for (int i = 0; i < stele_log_dirs_future_count(dirs) && err == STELE_OK; i++)
        err = take_future(reconcile, stele_log_dirs_future(dirs, i));
    return err;
}

void stele_reconcile_begin(struct stele_reconcile *reconcile, struct stele_error *error,
                           void (*begun)(struct stele_broker *broker, enum stele_err err))
{
    reconcile->begun = begun;
    reconcile->places = (struct stele_places){
        .env = reconcile->broker->shard->env, .dirs = reconcile->broker->node->log_dirs, .is_start = true};
    reconcile->opening_count = 1; /* until all are under way */
    enum stele_err err = stele_broker_tell_nodes(reconcile->broker);
    if (err == STELE_OK)
        err = take_all_found(reconcile, error);
    if (err == STELE_OK)
        err = take_all_left(reconcile);
    if (err == STELE_OK)
        err = take_all_futures(reconcile);
    stele_image_touch_all(image_of(reconcile));
    if (err == STELE_OK)
        err = look_at_touched(reconcile);
    if (err == STELE_OK)
        stele_reconcile__place(reconcile);
    reconcile->opening_count--;
    stele_reconcile__begun(reconcile, err);
}

/* The end. */

void stele_reconcile_stop(struct stele_reconcile *reconcile)
{
    stele_timer_cancel(reconcile->broker->shard->wheel, &reconcile->timer);
    stele_reconcile__abandon(reconcile);
    stele_removals_stop(reconcile->broker);
    stele_moves_stop(reconcile->broker);
    stele_reconcile_stir(reconcile); /* nobody waits for what is not begun */
}

bool stele_reconcile_is_idle(const struct stele_reconcile *reconcile)
{
    return !reconcile->has_job && reconcile->opening_count == 0 && stele_removals_are_idle(reconcile->broker) &&
           stele_moves_are_idle(reconcile->broker);
}

void stele_reconcile_init(struct stele_reconcile *reconcile, struct stele_broker *broker)
{
    *reconcile = (struct stele_reconcile){.broker = broker, .task = {.run = came}, .told_members = -1};
    stele_list_init(&reconcile->wanted);
    stele_list_init(&reconcile->making);
    stele_list_init(&reconcile->removals);
    stele_list_init(&reconcile->waits);
    stele_timer_init(&reconcile->timer, timer_fired);
}

void stele_reconcile_deinit(struct stele_reconcile *reconcile)
{
    struct stele_local *local, *next;
    struct stele_mem *mem = reconcile->broker->shard->env->mem;
    stele_timer_cancel(reconcile->broker->shard->wheel, &reconcile->timer);
    stele_removals_free(reconcile->broker);
    stele_moves_free(reconcile->broker);
    HASH_ITER(hh, reconcile->locals, local, next)
    stele_reconcile__drop(reconcile, local);
    stele_mem_free(mem, reconcile->places.topics);
    stele_mem_free(mem, reconcile->places.items);
    stele_mem_free(mem, reconcile->places.left);
}
