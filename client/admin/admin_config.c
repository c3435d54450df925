/* Admin calls on settings. The numbers of the public header are those of the messages. */
#include "client/admin/admin_internal.h"
#include "client/admin/admin_select.h"
#include "client/admin/admin_shares.h"

#include <string.h>

_Static_assert(STELE_CONFIG_NODE == (int)STELE_SUBJECT_NODE, "");
_Static_assert(STELE_CONFIG_CLUSTER == (int)STELE_SUBJECT_CLUSTER, "");
_Static_assert(STELE_CONFIG_TOPIC == (int)STELE_SUBJECT_TOPIC, "");
_Static_assert(STELE_CONFIG_GROUP == (int)STELE_SUBJECT_GROUP, "");
_Static_assert(STELE_CONFIG_OF_DEFAULT == (int)STELE_SETTING_OF_DEFAULT, "");
_Static_assert(STELE_CONFIG_OF_START == (int)STELE_SETTING_OF_START, "");
_Static_assert(STELE_CONFIG_OF_CLUSTER == (int)STELE_SETTING_OF_CLUSTER, "");
_Static_assert(STELE_CONFIG_OF_NODE == (int)STELE_SETTING_OF_NODE, "");
_Static_assert(STELE_CONFIG_OF_TOPIC == (int)STELE_SETTING_OF_TOPIC, "");
_Static_assert(STELE_CONFIG_OF_GROUP == (int)STELE_SETTING_OF_GROUP, "");

enum { ALTERED_MAX = 64, NODE_CHECK_MS = 5000 };

static void make_setting(struct stele_answer_memory *memory, const struct stele_described_setting *from,
                         struct stele_config_setting *to)
{
    *to = (struct stele_config_setting){.name = stele_answer_text(memory, from->name),
                                        .value = stele_answer_text(memory, from->value),
                                        .origin = (int)from->origin,
                                        .origin_detail = stele_answer_text(memory, from->origin_detail),
                                        .default_value = stele_answer_text(memory, from->default_value),
                                        .is_dynamic = from->is_dynamic,
                                        .doc = stele_answer_text(memory, from->doc),
                                        .warning = stele_answer_text(memory, from->warning)};
}

static void make_change(struct stele_answer_memory *memory, const struct stele_setting_change *from,
                        struct stele_config_change *to)
{
    *to = (struct stele_config_change){.time_ms = from->time_ms,
                                       .kind = (int)from->kind,
                                       .subject = stele_answer_text(memory, from->subject),
                                       .name = stele_answer_text(memory, from->name),
                                       .value = stele_answer_text(memory, from->value)};
}

static void take_config(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_settings_response *described = &response->body.describe_settings;
    struct stele_config *config = waited->arg;
    struct stele_answer_memory *memory = stele_answer_of(config);
    stele_waited_end(waited, described->err, described->message);
    if (described->err != STELE_OK)
        return;
    config->setting_count = described->setting_count;
    config->change_count = described->change_count;
    STELE_ANSWER_LIST(memory, config->settings, described->setting_count, described->settings,
                      struct stele_config_setting, make_setting);
    STELE_ANSWER_LIST(memory, config->changes, described->change_count, described->changes, struct stele_config_change,
                      make_change);
}

static enum stele_err check_kind(struct stele_client *client, int kind, struct stele_error *error)
{
    if (kind == STELE_CONFIG_GROUP)
        return stele_client__require_shares(client, NULL, error);
    if (kind >= STELE_CONFIG_NODE && kind <= STELE_CONFIG_TOPIC)
        return STELE_OK;
    return stele_error_set(error, STELE_INVALID_ARGUMENT,
                           "settings belong to a node, the cluster, a topic or a group; %d is none of these", kind);
}

struct stele_result stele_config_describe(struct stele_client *client, int kind, const char *subject,
                                          const char *const *names, unsigned with, struct stele_config **out_config)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_config);
    struct stele_error error = {.text = ""};
    struct stele_config *config = NULL;
    size_t count = 0;
    void *made = NULL;
    enum stele_err err = check_kind(client, kind, &error);
    if (err == STELE_OK) {
        config = stele_answer_new(client, sizeof(*config));
        err = config == NULL ? STELE_NO_MEMORY : STELE_OK;
    }
    while (names != NULL && names[count] != NULL)
        count++;
    if (err == STELE_OK) {
        struct stele_waited waited = {.take = take_config, .error = &error, .arg = config};
        struct stele_request request = {
            .header.api = STELE_API_DESCRIBE_SETTINGS,
            .body.describe_settings = {.kind = (enum stele_subject_kind)kind,
                                       .subject = subject,
                                       .names = names,
                                       .name_count = count,
                                       .with_doc = (with & STELE_CONFIG_WITH_DOC) != 0,
                                       .with_history = (with & STELE_CONFIG_WITH_HISTORY) != 0}};
        err = stele_client__wait_for(client, &waited, &request);
    }
    struct stele_result result = stele_answer_finish(err, &error, config, &made);
    if (result.code == STELE_OK)
        *out_config = made;
    return result;
}

struct stele_result stele_client__node_config(struct stele_client *client, int32_t node_id, int timeout_ms,
                                              struct stele_config **out_config)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_config);
    struct stele_error error = {.text = ""};
    struct stele_config *config = stele_answer_new(client, sizeof(*config));
    struct stele_waited waited = {.take = take_config, .error = &error, .arg = config};
    struct stele_request request = {
        .header.api = STELE_API_DESCRIBE_SETTINGS,
        .body.describe_settings = {.kind = STELE_SUBJECT_NODE, .subject = "", .with_doc = true}};
    void *made = NULL;
    enum stele_err err =
        config == NULL ? STELE_NO_MEMORY : stele_client__find_node(client, node_id, &waited.node, &error);
    if (err == STELE_OK &&
        stele_client__wait_once(client, &waited, &request, stele_client__now_ms(client) + timeout_ms) != STELE_OK)
        err = stele_client__explain(client, &waited);
    struct stele_result result = stele_answer_finish(err, &error, config, &made);
    if (result.code == STELE_OK)
        *out_config = made;
    return result;
}

void stele_config_free(struct stele_config *config)
{
    stele_answer_free(config);
}

/* The result of an alter call while it is collected. */
struct collected {
    struct stele_config_shadows *result; /* NULL: the caller wants none */
    int32_t *nodes;                      /* still to be checked; in the result's memory */
    size_t node_count;
};

static void append_shadows(struct stele_config_shadows *result, const struct stele_setting_shadow *from, size_t count)
{
    struct stele_answer_memory *memory = stele_answer_of(result);
    const struct stele_config_shadow **list = stele_answer_list(memory, result->shadow_count + count);
    if (list == NULL)
        return;
    for (size_t i = 0; i < result->shadow_count; i++)
        list[i] = result->shadows[i];
    result->shadows = list;
    for (size_t i = 0; i < count; i++) {
        struct stele_config_shadow *to = stele_answer_alloc(memory, sizeof(*to));
        if (to == NULL)
            return;
        *to = (struct stele_config_shadow){.changed = stele_answer_text(memory, from[i].changed),
                                           .name = stele_answer_text(memory, from[i].name),
                                           .value = stele_answer_text(memory, from[i].value),
                                           .origin = (int)from[i].origin,
                                           .origin_detail = stele_answer_text(memory, from[i].origin_detail),
                                           .subject = stele_answer_text(memory, from[i].subject),
                                           .more_topics = from[i].more_topics};
        list[result->shadow_count++] = to;
    }
}

static void take_start_shadows(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_settings_response *described = &response->body.describe_settings;
    stele_waited_end(waited, described->setting_count > 0 ? STELE_UNSUPPORTED_VERSION : described->err,
                     described->message);
    if (waited->err == STELE_OK)
        append_shadows(waited->arg, described->shadows, described->shadow_count);
}

/* Asks the nodes that the controller named for their start-up values. Those that fail stay in the list. */
static void check_nodes(struct stele_client *client, const struct stele_alter_settings_request *change,
                        struct collected *collected)
{
    for (size_t i = 0; i < collected->node_count; i++) {
        struct stele_error error = {.text = ""};
        struct stele_waited waited = {.take = take_start_shadows, .error = &error, .arg = collected->result};
        /* A node of release 0.3 shows itself by returning the setting in `names`. */
        struct stele_request request = {.header.api = STELE_API_DESCRIBE_SETTINGS,
                                        .body.describe_settings = {.kind = change->kind,
                                                                   .subject = "",
                                                                   .names = &change->settings[0].name,
                                                                   .name_count = 1,
                                                                   .altered = change->settings,
                                                                   .altered_count = change->setting_count}};
        enum stele_err err = stele_client__find_node(client, collected->nodes[i], &waited.node, &error);
        int64_t until = stele_client__until_ms(client);
        if (err != STELE_OK || stele_client__wait_briefly(client, &waited, &request, NODE_CHECK_MS, until) != STELE_OK)
            collected->nodes[collected->result->unchecked_count++] = collected->nodes[i];
    }
}

static bool has_shadow(const struct stele_config_shadows *list, const char *changed, int origin, const char *subject)
{
    for (size_t i = 0; i < list->shadow_count; i++) {
        const struct stele_config_shadow *at = list->shadows[i];
        if (at->origin == origin && strcmp(at->changed, changed) == 0 && strcmp(at->subject, subject) == 0)
            return true;
    }
    return false;
}

/* The controller named a winner for each node without knowing its start-up values. Drops those that lost to one, and
 * lists a cluster value once instead of once for each node. */
static void keep_winners(struct stele_config_shadows *result)
{
    struct stele_answer_memory *memory = stele_answer_of(result);
    const struct stele_config_shadows all = *result;
    const struct stele_config_shadow **list = stele_answer_list(memory, all.shadow_count);
    struct stele_config_shadow *kept = stele_answer_alloc(memory, (all.shadow_count + 1) * sizeof(*kept));
    if (list == NULL || kept == NULL || memory->is_out_of_memory)
        return;
    result->shadows = list;
    result->shadow_count = 0;
    for (size_t i = 0; i < all.shadow_count; i++) {
        kept[i] = *all.shadows[i];
        bool of_cluster = kept[i].origin == STELE_CONFIG_OF_CLUSTER;
        if ((of_cluster || kept[i].origin == STELE_CONFIG_OF_NODE) &&
            has_shadow(&all, kept[i].changed, STELE_CONFIG_OF_START, kept[i].subject))
            continue;
        if (of_cluster)
            kept[i].subject = "";
        if (!of_cluster || !has_shadow(result, kept[i].changed, STELE_CONFIG_OF_CLUSTER, ""))
            list[result->shadow_count++] = &kept[i];
    }
}

static void take_altered(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_alter_settings_response *altered = &response->body.alter_settings;
    struct collected *collected = waited->arg;
    stele_waited_end(waited, altered->err, altered->message);
    if (altered->err != STELE_OK || collected->result == NULL)
        return;
    append_shadows(collected->result, altered->shadows, altered->shadow_count);
    collected->nodes =
        stele_answer_alloc(stele_answer_of(collected->result), (altered->unchecked_count + 1) * sizeof(int32_t));
    collected->result->unchecked_nodes = collected->nodes;
    for (size_t i = 0; collected->nodes != NULL && i < altered->unchecked_count; i++)
        collected->nodes[collected->node_count++] = altered->unchecked_nodes[i];
}

static struct stele_result alter(struct stele_client *client, int kind, const char *subject,
                                 const struct stele_setting *settings, bool is_check,
                                 struct stele_config_shadows *shadows)
{
    struct stele_altered_setting altered[ALTERED_MAX];
    struct stele_error error = {.text = ""};
    size_t count = 0;
    enum stele_err err = check_kind(client, kind, &error);
    for (; settings != NULL && settings[count].name != NULL; count++) {
        if (count == ALTERED_MAX)
            return stele_client__failure(STELE_TOO_LARGE, "more than %d settings at once", (int)ALTERED_MAX);
        altered[count] = (struct stele_altered_setting){.name = settings[count].name, .value = settings[count].value};
    }
    if (err == STELE_OK) {
        struct collected collected = {.result = shadows};
        struct stele_waited waited = {.take = take_altered, .error = &error, .arg = &collected};
        struct stele_request request = {.header.api = STELE_API_ALTER_SETTINGS,
                                        .body.alter_settings = {.kind = (enum stele_subject_kind)kind,
                                                                .subject = subject,
                                                                .settings = altered,
                                                                .setting_count = count,
                                                                .validate_only = is_check}};
        err = stele_client__wait_for(client, &waited, &request);
        if (err == STELE_OK && count > 0)
            check_nodes(client, &request.body.alter_settings, &collected);
        if (shadows != NULL && shadows->unchecked_count > 0)
            err = stele_client__unless_woken(client, err, &error);
    }
    return stele_client__result(err, error.text);
}

struct stele_result stele_config_alter(struct stele_client *client, int kind, const char *subject,
                                       const struct stele_setting *settings, bool is_check)
{
    STELE_CALL(client);
    return alter(client, kind, subject, settings, is_check, NULL);
}

struct stele_result stele_config_alter_with_shadows(struct stele_client *client, int kind, const char *subject,
                                                    const struct stele_setting *settings, bool is_check,
                                                    struct stele_config_shadows **out_shadows)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_shadows);
    struct stele_config_shadows *shadows = stele_answer_new(client, sizeof(*shadows));
    if (shadows == NULL)
        return stele_client__failure(STELE_NO_MEMORY, "memory ran out");
    struct stele_result result = alter(client, kind, subject, settings, is_check, shadows);
    keep_winners(shadows);
    if (result.code == STELE_OK && stele_answer_of(shadows)->is_out_of_memory)
        result = stele_client__failure(STELE_NO_MEMORY, "memory ran out after the change was accepted");
    if (result.code == STELE_OK)
        *out_shadows = shadows;
    else
        stele_answer_free(shadows);
    return result;
}

void stele_config_shadows_free(struct stele_config_shadows *shadows)
{
    stele_answer_free(shadows);
}
