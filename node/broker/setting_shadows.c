#include "node/broker/setting_shadows.h"

#include "base/check.h"
#include "node/broker/broker.h"
#include "node/core/settings.h"

#include <stdio.h>
#include <string.h>

enum { TOPICS_MAX = 1000 /* listed in one response */, NODE_TEXT_BYTES = 16 };

struct search {
    const struct stele_broker *broker;
    const struct stele_alter_settings_request *change;
    const struct stele_altered_setting *changed; /* the current one, and its row */
    const struct stele_setting_row *row;
    bool is_start_only;
    bool has_no_memory;
    struct stele_arena *arena;
    struct stele_setting_shadows found;
};

static const char *stored_value(const struct stele_image_settings *settings, const char *name)
{
    const struct stele_image_change *stored = settings != NULL ? stele_image_setting(settings, name) : NULL;
    return stored != NULL ? stored->value : NULL;
}

static const char *copy(struct search *search, const char *text)
{
    const char *kept = stele_arena_string(search->arena, text, strlen(text));
    search->has_no_memory = search->has_no_memory || kept == NULL;
    return kept;
}

static void add(struct search *search, enum stele_setting_origin origin, const char *subject, const char *name,
                const char *value, const char *detail)
{
    if (search->is_start_only && origin != STELE_SETTING_OF_START)
        return;
    search->found.items[search->found.count++] = (struct stele_setting_shadow){.changed = search->changed->name,
                                                                               .name = name,
                                                                               .value = copy(search, value),
                                                                               .origin = origin,
                                                                               .origin_detail = copy(search, detail),
                                                                               .subject = copy(search, subject)};
}

static void add_unchecked(struct search *search, int32_t node_id)
{
    for (size_t i = 0; i < search->found.unchecked_count; i++) {
        if (search->found.unchecked_nodes[i] == node_id)
            return;
    }
    search->found.unchecked_nodes[search->found.unchecked_count++] = node_id;
}

/* Looks at the three sources of one name on one node. True: one of them has a value after the change, so it wins. */
static bool search_name(struct search *search, int32_t node_id, const char *subject, const char *name)
{
    const struct stele_node_context *self = search->broker->node;
    const struct stele_image *image = &search->broker->mlog->image;
    const char *of_node = stored_value(stele_image_settings_of(image, STELE_SUBJECT_NODE, subject), name);
    const char *of_cluster = stored_value(&image->cluster, name), *detail = NULL;
    bool is_changed = strcmp(name, search->changed->name) == 0;
    bool changes_node = is_changed && search->change->kind == STELE_SUBJECT_NODE;
    if (of_node != NULL && !changes_node) {
        add(search, STELE_SETTING_OF_NODE, subject, name, of_node, "");
        return true;
    }
    if (is_changed && search->changed->value != NULL)
        return true;
    if (of_cluster != NULL && (!is_changed || changes_node)) {
        /* Falling back to the cluster's value is the purpose of removing a node override. */
        if (of_node == NULL)
            add(search, STELE_SETTING_OF_CLUSTER, subject, name, of_cluster, "");
        return true;
    }
    if (stele_node_ignores_start_value(search->broker->node, search->row->name))
        return false;
    if (node_id != self->node_id) {
        add_unchecked(search, node_id);
        return false;
    }
    const char *of_start = stele_settings_given(self->options.settings, name, &detail);
    if (of_start != NULL)
        add(search, STELE_SETTING_OF_START, subject, name, of_start, detail);
    return of_start != NULL;
}

/* Adds at most one shadow. */
static void search_node(struct search *search, int32_t node_id)
{
    char subject[NODE_TEXT_BYTES];
    (void)snprintf(subject, sizeof(subject), "%d", (int)node_id);
    if (search->change->kind == STELE_SUBJECT_NODE && strcmp(search->change->subject, subject) != 0)
        return;
    for (int rank = 0; stele_setting_name(search->row, rank) != NULL; rank++) {
        if (search_name(search, node_id, subject, stele_setting_name(search->row, rank)))
            return;
    }
}

static void search_topics(struct search *search, size_t room)
{
    for (const struct stele_image_topic *topic = search->broker->mlog->image.by_name; topic != NULL;
         topic = topic->by_name.next) {
        const char *value = stored_value(&topic->settings, search->row->topic_name);
        if (value != NULL && room > 0) {
            add(search, STELE_SETTING_OF_TOPIC, topic->name, search->row->topic_name, value, "");
            room--;
        } else if (value != NULL) {
            search->found.items[search->found.count - 1].more_topics++;
        }
    }
}

static void search_setting(struct search *search, size_t topic_room)
{
    int32_t self_id = search->broker->node->node_id;
    search_node(search, self_id);
    if (search->is_start_only)
        return;
    for (const struct stele_image_member *at = search->broker->mlog->image.members; at != NULL; at = at->next) {
        if (at->node_id != self_id)
            search_node(search, at->node_id);
    }
    /* A peer accepts overrides before it has registered. */
    for (int i = 0; search->change->kind == STELE_SUBJECT_NODE && i < search->broker->peers->count; i++) {
        int32_t node_id = search->broker->peers->items[i].node_id;
        if (node_id != self_id && stele_image_member_of(&search->broker->mlog->image, node_id) == NULL)
            search_node(search, node_id);
    }
    if (search->row->topic_name != NULL)
        search_topics(search, topic_room);
}

enum stele_err stele_setting_shadows_find(const struct stele_broker *broker,
                                          const struct stele_alter_settings_request *change, bool is_start_only,
                                          struct stele_arena *arena, struct stele_setting_shadows *out_shadows)
{
    const struct stele_image *image = &broker->mlog->image;
    struct search search = {.broker = broker, .change = change, .is_start_only = is_start_only, .arena = arena};
    int row_count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&row_count);
    *out_shadows = search.found;
    if (change->kind == STELE_SUBJECT_TOPIC || change->kind == STELE_SUBJECT_GROUP || change->setting_count == 0)
        return STELE_OK;
    size_t nodes = 1, topic_room = (TOPICS_MAX + change->setting_count - 1) / change->setting_count;
    topic_room = (size_t)stele_min_i64((int64_t)topic_room, HASH_CNT(by_name, image->by_name));
    for (const struct stele_image_member *at = image->members; at != NULL; at = at->next)
        nodes++;
    search.found.items =
        stele_arena_array(arena, change->setting_count * (nodes + topic_room), sizeof(*search.found.items));
    search.found.unchecked_nodes = stele_arena_array(arena, nodes, sizeof(int32_t));
    if (search.found.items == NULL || search.found.unchecked_nodes == NULL)
        return STELE_NO_MEMORY;
    for (size_t i = 0; i < change->setting_count; i++) {
        search.changed = &change->settings[i];
        search.row = stele_settings_find(rows, row_count, search.changed->name, false, NULL);
        STELE_ASSERT(search.row != NULL);
        search_setting(&search, topic_room);
    }
    if (search.has_no_memory)
        return STELE_NO_MEMORY;
    *out_shadows = search.found;
    return STELE_OK;
}

static void log_row(const struct stele_broker *broker, const struct stele_setting_row *row)
{
    const char *name, *winner = NULL, *winner_value = NULL, *winner_origin = NULL, *origin = NULL;
    for (int rank = 0; (name = stele_setting_name(row, rank)) != NULL; rank++) {
        char loser_text[256], winner_text[256];
        if (winner_value == NULL) {
            winner = name;
            winner_value = stele_settings_given(broker->node->settings, name, &winner_origin);
        }
        const char *value = stele_settings_given(broker->node->options.settings, name, &origin);
        if (value == NULL || winner_value == NULL || (name == winner && strcmp(value, winner_value) == 0))
            continue;
        (void)snprintf(loser_text, sizeof(loser_text), "%.60s=%.60s (%.120s)", name, value, origin);
        (void)snprintf(winner_text, sizeof(winner_text), "%.60s=%.60s (%.120s)", winner, winner_value, winner_origin);
        stele_trace(broker->shard->env, STELE_TRACE_SETTING_SHADOWED, loser_text, winner_text, 0, 0, 0);
    }
}

void stele_setting_shadows_log(const struct stele_broker *broker)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    for (int i = 0; i < count; i++) {
        if (!stele_node_ignores_start_value(broker->node, rows[i].name))
            log_row(broker, &rows[i]);
    }
}
