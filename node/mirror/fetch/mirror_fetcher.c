/* Keeps the fetcher's feeds, topics and entries in step with leadership and metadata. Invariants: fetch_struct.h. */
#include "node/mirror/fetch/mirror_fetcher.h"

#include "node/mirror/fetch/fetch_struct.h"

#include <stdio.h>
#include <string.h>

enum {
    MISSED_RETRY_MS = 20,
    FEED_LOOK_MS = 100, /* between two looks at the mirror's definition */
    RENEW_MS = 30000    /* a deposed leader that is cut off from its cluster sends no error */
};

static struct stele_fetch_feed *feed_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_fetch_feed, link);
}

static void look_at_all_soon(struct stele_mirror_fetchers *fetchers)
{
    struct stele_shard *shard = fetchers->shard;
    fetchers->has_missed = true;
    if (!stele_timer_is_armed(&fetchers->timer))
        stele_shard_arm(shard, &fetchers->timer, stele_env_mono_ms(shard->env) + MISSED_RETRY_MS);
}

/* Freeing. */

static void free_entry(struct stele_fetch_entry *entry)
{
    struct stele_shard *shard = entry->topic->feed->shard;
    stele_fetch__detach(entry);
    stele_timer_cancel(shard->wheel, &entry->timer);
    entry->topic->entries[entry->key.number] = NULL;
    entry->topic->count--;
    stele_mem_free(shard->env->mem, entry);
}

static void free_topic(struct stele_fetch_topic *topic)
{
    struct stele_mem *mem = topic->feed->shard->env->mem;
    for (int32_t i = 0; i < topic->capacity; i++) {
        if (topic->entries[i] != NULL)
            free_entry(topic->entries[i]);
    }
    stele_list_remove(&topic->lookup);
    stele_fetch__remove_topic(topic);
    stele_mem_free(mem, topic->entries);
    stele_mem_free(mem, topic);
}

static void free_idle_sessions(struct stele_fetch_feed *feed)
{
    for (struct stele_list *at = feed->sessions.next; at != &feed->sessions;) {
        struct stele_fetch_session *session = STELE_CONTAINER_OF(at, struct stele_fetch_session, link);
        at = at->next;
        if (stele_list_is_empty(&session->members))
            stele_fetch__free_session(session);
    }
}

static void free_feed(struct stele_fetch_feed *feed)
{
    struct stele_shard *shard = feed->shard;
    while (feed->topics != NULL)
        free_topic(feed->topics);
    free_idle_sessions(feed);
    stele_source_cancel(&feed->lookup);
    stele_source_release(feed->source);
    stele_timer_cancel(shard->wheel, &feed->timer);
    stele_timer_cancel(shard->wheel, &feed->lookup_timer);
    stele_list_remove(&feed->link);
    stele_mem_free(shard->env->mem, feed);
}

/* Following the metadata. */

static bool is_bound_as(const struct stele_fetch_topic *topic, const struct stele_mirror_binding *binding)
{
    return binding != NULL && strcmp(binding->mirror, topic->feed->name) == 0 &&
           stele_uuid_equal(&binding->source_topic_id, &topic->source_id);
}

static void vouch(struct stele_fetch_entry *entry, bool is_news)
{
    const struct stele_fetch_topic *topic = entry->topic;
    if (topic->caught_up_ms > 0 &&
        stele_copy_vouched(&entry->copy, stele_fetch__monotonic(topic->feed, topic->caught_up_ms), is_news))
        stele_fetch__want(entry);
}

static void read_bindings(struct stele_fetch_feed *feed)
{
    feed->view_offset = stele_shard_view(feed->shard)->offset;
    for (struct stele_fetch_topic *topic = feed->topics, *next; topic != NULL; topic = next) {
        const struct stele_mirror_binding *binding =
            stele_metadata_view_binding(stele_shard_view(feed->shard), &topic->id);
        next = topic->by_source_id.next;
        if (!is_bound_as(topic, binding)) {
            free_topic(topic);
            look_at_all_soon(stele_fetch__on(feed->shard));
        } else if (binding->caught_up_ms != topic->caught_up_ms) {
            topic->caught_up_ms = binding->caught_up_ms;
            for (int32_t i = 0; i < topic->capacity; i++) {
                if (topic->entries[i] != NULL)
                    vouch(topic->entries[i], true);
            }
        }
    }
}

static void connect_source(struct stele_fetch_feed *feed)
{
    const struct stele_mirror *mirror = stele_fetch__mirror(feed);
    if (mirror == NULL)
        return;
    const struct stele_source_params params = {mirror->definition.bootstrap, mirror->definition.client_config,
                                               mirror->source_cluster_id, feed->name};
    if (feed->source != NULL && stele_source_has_params(feed->source, &params))
        return;
    for (struct stele_fetch_topic *topic = feed->topics; topic != NULL; topic = topic->by_source_id.next) {
        for (int32_t i = 0; i < topic->capacity; i++) {
            if (topic->entries[i] != NULL)
                stele_fetch__detach(topic->entries[i]);
        }
    }
    free_idle_sessions(feed);
    stele_fetch__cancel_lookup(feed);
    stele_source_release(feed->source);
    feed->source = stele_source_acquire(feed->shard, &params);
    stele_fetch__look_up_all(feed);
}

static void feed_fired(struct stele_timer *timer)
{
    struct stele_fetch_feed *feed = STELE_CONTAINER_OF(timer, struct stele_fetch_feed, timer);
    const int64_t now_ms = stele_fetch__now(feed);
    const bool has_changed = stele_shard_view(feed->shard)->offset != feed->view_offset;
    if (has_changed)
        read_bindings(feed);
    if (feed->topics == NULL) {
        free_feed(feed);
        return;
    }
    stele_shard_arm(feed->shard, timer, now_ms + FEED_LOOK_MS);
    free_idle_sessions(feed);
    connect_source(feed);
    if (now_ms >= feed->renew_ms) {
        feed->renew_ms = now_ms + RENEW_MS;
        stele_fetch__look_up_all(feed);
    }
    if (!has_changed)
        return;
    /* The mirror may have been resumed, or have another throttle. */
    stele_shard_arm(feed->shard, &feed->lookup_timer, feed->lookup_after_ms);
    for (struct stele_list *at = feed->sessions.next; at != &feed->sessions; at = at->next)
        stele_fetch__kick(STELE_CONTAINER_OF(at, struct stele_fetch_session, link));
}

/* Creating. Each returns NULL without memory. */

static struct stele_fetch_feed *feed_of(struct stele_mirror_fetchers *fetchers, const char *name)
{
    struct stele_shard *shard = fetchers->shard;
    for (struct stele_list *at = fetchers->feeds.next; at != &fetchers->feeds; at = at->next) {
        if (strcmp(feed_at(at)->name, name) == 0)
            return feed_at(at);
    }
    struct stele_fetch_feed *feed = stele_mem_alloc(shard->env->mem, STELE_MEM_MIRRORS, sizeof(*feed));
    if (feed == NULL)
        return NULL;
    feed->shard = shard;
    (void)snprintf(feed->name, sizeof(feed->name), "%s", name);
    feed->renew_ms = stele_fetch__now(feed) + RENEW_MS;
    stele_list_init(&feed->sessions);
    stele_list_init(&feed->stale);
    stele_list_init(&feed->asked);
    stele_timer_init(&feed->timer, feed_fired);
    stele_timer_init(&feed->lookup_timer, stele_fetch__lookup_fired);
    stele_list_push(&fetchers->feeds, &feed->link);
    stele_shard_arm(shard, &feed->timer, stele_fetch__now(feed) + FEED_LOOK_MS);
    connect_source(feed);
    return feed;
}

static struct stele_fetch_topic *new_topic(struct stele_mirror_fetchers *fetchers, const struct stele_uuid *id,
                                           const char *name, const struct stele_mirror_binding *binding)
{
    struct stele_mem *mem = fetchers->shard->env->mem;
    struct stele_fetch_feed *feed = feed_of(fetchers, binding->mirror);
    struct stele_fetch_topic *topic =
        feed != NULL ? stele_mem_alloc(mem, STELE_MEM_MIRRORS, sizeof(*topic) + strlen(name) + 1) : NULL;
    if (topic == NULL)
        return NULL;
    topic->feed = feed;
    topic->id = *id;
    topic->source_id = binding->source_topic_id;
    topic->caught_up_ms = binding->caught_up_ms;
    topic->missing_ms = INT64_MAX;
    memcpy(topic->name, name, strlen(name) + 1);
    stele_list_init(&topic->lookup);
    /* A deleted topic's partitions may not have reported yet, and its successor copies the same source. */
    struct stele_fetch_topic *deleted = stele_fetch__source_topic(feed, &topic->source_id);
    if (deleted != NULL)
        free_topic(deleted);
    if (stele_fetch__add_topic(topic))
        return topic;
    stele_mem_free(mem, topic);
    return NULL;
}

static struct stele_fetch_entry *new_entry(struct stele_fetch_topic *topic, const struct stele_partition_key *key)
{
    struct stele_mem *mem = topic->feed->shard->env->mem;
    if (key->number >= topic->capacity) {
        const size_t capacity = (size_t)key->number + (size_t)topic->capacity / 2 + 1, old = (size_t)topic->capacity;
        struct stele_fetch_entry **entries =
            stele_mem_resize(mem, STELE_MEM_MIRRORS, topic->entries, capacity * sizeof(struct stele_fetch_entry *));
        if (entries == NULL)
            return NULL;
        memset(entries + old, 0, (capacity - old) * sizeof(struct stele_fetch_entry *));
        topic->entries = entries;
        topic->capacity = (int32_t)capacity;
    }
    struct stele_fetch_entry *entry = stele_mem_alloc(mem, STELE_MEM_MIRRORS, sizeof(*entry));
    if (entry == NULL)
        return NULL;
    *entry = (struct stele_fetch_entry){
        .topic = topic, .key = *key, .leader_epoch = -1, .began_ms = stele_fetch__now(topic->feed)};
    stele_copy_init(&entry->copy);
    stele_list_init(&entry->member);
    stele_list_init(&entry->change);
    stele_list_init(&entry->start);
    stele_timer_init(&entry->timer, stele_fetch__entry_fired);
    topic->entries[key->number] = entry;
    topic->count++;
    vouch(entry, false);
    return entry;
}

/* Following leadership. */

/* An adopted topic has no caught_up_ms at first, and an earlier leader may have copied the batch that stands in for it
 * (note_control in fetch_copy.c). */
static void vouch_by_log(struct stele_fetch_entry *entry, struct stele_partition *partition)
{
    const int64_t wall_ms = stele_mirrored_promotion_ms(partition);
    if (wall_ms > 0)
        (void)stele_copy_vouched(&entry->copy, stele_fetch__monotonic(entry->topic->feed, wall_ms), false);
}

static void take_epoch(struct stele_fetch_entry *entry, struct stele_partition *partition,
                       const struct stele_mirrored_log *local)
{
    if (entry->leader_epoch == local->log.leader_epoch)
        return;
    stele_fetch__note_quiet(entry);
    if (local->unclean_epoch > entry->leader_epoch) {
        stele_copy_truncated(&entry->copy);
        vouch(entry, false);
    }
    entry->is_heard = false;
    entry->leader_epoch = local->log.leader_epoch;
    entry->state = local->state;
    entry->awaited_epoch = entry->backoff_ms = 0;
    stele_copy_lead_anew(&entry->copy);
    if (entry->state == STELE_MIRROR_COPYING && local->log.delete_retention_ms >= 0 && entry->topic->caught_up_ms == 0)
        vouch_by_log(entry, partition);
    if (entry->state != STELE_MIRROR_COPYING)
        stele_fetch__detach(entry);
    else if (entry->session != NULL)
        stele_fetch__want(entry);
    else
        stele_fetch__mark_stale(entry->topic);
}

/* False: there is no memory, or the view does not have the topic's binding yet. */
static bool take_change(struct stele_mirror_fetchers *fetchers, const struct stele_partition_key *key)
{
    struct stele_partition *partition = stele_mirrored_find(fetchers->shard, key);
    struct stele_fetch_topic *topic = stele_fetch__topic(fetchers, &key->topic_id);
    struct stele_fetch_entry *entry = stele_fetch__entry(topic, key->number);
    if (partition == NULL) {
        if (entry != NULL)
            free_entry(entry);
        if (topic != NULL && topic->count == 0)
            free_topic(topic);
        return true;
    }
    const struct stele_mirrored_log local = stele_mirrored_log_of(partition);
    if (topic == NULL) {
        const struct stele_metadata_view *view = stele_shard_view(fetchers->shard);
        const struct stele_mirror_binding *bound =
            view != NULL ? stele_metadata_view_binding(view, &key->topic_id) : NULL;
        if (bound == NULL)
            return false;
        const struct stele_mirror_binding binding = *bound; /* the view may be replaced meanwhile */
        topic = new_topic(fetchers, &key->topic_id, local.topic, &binding);
    }
    if (topic != NULL && entry == NULL)
        entry = new_entry(topic, key);
    if (entry != NULL)
        take_epoch(entry, partition, &local);
    return entry != NULL;
}

static void partition_changed(struct stele_shard_service *service, const struct stele_partition_key *key)
{
    struct stele_mirror_fetchers *fetchers = STELE_CONTAINER_OF(service, struct stele_mirror_fetchers, service);
    struct stele_shard *shard = fetchers->shard;
    if (fetchers->changed_count == fetchers->changed_capacity) {
        const size_t capacity = 2 * fetchers->changed_capacity + 16;
        struct stele_partition_key *changed =
            stele_mem_resize(shard->env->mem, STELE_MEM_MIRRORS, fetchers->changed, capacity * sizeof(*changed));
        if (changed == NULL) {
            look_at_all_soon(fetchers);
            return;
        }
        fetchers->changed = changed;
        fetchers->changed_capacity = capacity;
    }
    fetchers->changed[fetchers->changed_count++] = *key;
    stele_shard_arm(shard, &fetchers->timer, stele_env_mono_ms(shard->env));
}

static void drop_changes(struct stele_mirror_fetchers *fetchers)
{
    stele_mem_free(fetchers->shard->env->mem, fetchers->changed);
    fetchers->changed = NULL;
    fetchers->changed_count = fetchers->changed_capacity = 0;
    stele_timer_cancel(fetchers->shard->wheel, &fetchers->timer);
}

static void announce_all(struct stele_mirror_fetchers *fetchers)
{
    fetchers->has_missed = false;
    for (const struct stele_fetch_topic *topic = fetchers->topics; topic != NULL; topic = topic->by_id.next) {
        for (int32_t i = 0; i < topic->capacity; i++) {
            if (topic->entries[i] != NULL)
                partition_changed(&fetchers->service, &topic->entries[i]->key);
        }
    }
    stele_mirrored_announce(fetchers->shard);
}

static void changes_fired(struct stele_timer *timer)
{
    struct stele_mirror_fetchers *fetchers = STELE_CONTAINER_OF(timer, struct stele_mirror_fetchers, timer);
    if (fetchers->has_missed)
        announce_all(fetchers);
    for (size_t i = 0; i < fetchers->changed_count; i++)
        fetchers->has_missed = !take_change(fetchers, &fetchers->changed[i]) || fetchers->has_missed;
    drop_changes(fetchers);
    if (fetchers->has_missed)
        look_at_all_soon(fetchers);
}

static void stop(struct stele_pending *pending)
{
    struct stele_mirror_fetchers *fetchers = STELE_CONTAINER_OF(pending, struct stele_mirror_fetchers, pending);
    stele_pending_end(pending);
    drop_changes(fetchers);
    while (!stele_list_is_empty(&fetchers->feeds))
        free_feed(feed_at(fetchers->feeds.next));
}

enum stele_err stele_mirror_fetchers_new(struct stele_shard *shard)
{
    struct stele_mirror_fetchers *fetchers = stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*fetchers));
    if (fetchers == NULL)
        return STELE_NO_MEMORY;
    fetchers->shard = shard;
    stele_list_init(&fetchers->feeds);
    stele_timer_init(&fetchers->timer, changes_fired);
    stele_arena_init(&fetchers->arena, shard->env->mem, STELE_MEM_MIRRORS, 0);
    fetchers->service =
        (struct stele_shard_service){.kind = &stele_fetch__kind, .partition_changed = partition_changed};
    fetchers->pending.stop = stop;
    stele_shard_add_service(shard, &fetchers->service);
    stele_pending_add(shard, &fetchers->pending);
    return STELE_OK;
}

void stele_mirror_fetchers_free(struct stele_shard *shard)
{
    struct stele_mirror_fetchers *fetchers = stele_fetch__on(shard);
    if (fetchers == NULL)
        return;
    stop(&fetchers->pending);
    stele_shard_remove_service(shard, &fetchers->service);
    stele_arena_deinit(&fetchers->arena);
    stele_mem_free(shard->env->mem, fetchers);
}
