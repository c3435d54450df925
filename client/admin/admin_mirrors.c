/* Admin calls that change a mirror. */
#include "client/admin/admin_mirrors.h"

#include "base/sort.h"

#include <stdio.h>
#include <string.h>

enum field_kind { FIELD_TEXT, FIELD_FLAG, FIELD_INT32, FIELD_INT64 };

#define FIELD(setting, member, kind)                                                                                   \
    {                                                                                                                  \
        setting, #member, kind, offsetof(struct stele_mirror_definition, member)                                       \
    }
static const struct field {
    const char *setting, *member;
    enum field_kind kind;
    size_t at;
} fields[] = {
    FIELD("bootstrap.servers", bootstrap, FIELD_TEXT),
    FIELD("topics", topics, FIELD_TEXT),
    FIELD("groups", groups, FIELD_TEXT),
    FIELD("exclude.topics", excluded_topics, FIELD_TEXT),
    FIELD("exclude.groups", excluded_groups, FIELD_TEXT),
    FIELD("client.config", client_config, FIELD_TEXT),
    FIELD("copy.acls", copies_acls, FIELD_FLAG),
    FIELD("throttle.bytes", bytes_per_s, FIELD_INT64),
    FIELD("paused", is_paused, FIELD_FLAG),
    FIELD("replication.factor", replication_factor, FIELD_INT32),
};

/* False: the field cannot have that value. */
static bool set_field(struct stele_mirror_definition *definition, const struct field *field, const char *value)
{
    void *at = (char *)definition + field->at;
    if (field->kind == FIELD_TEXT) {
        *(const char **)at = value;
        return true;
    }
    if (field->kind == FIELD_FLAG) {
        *(bool *)at = strcmp(value, "true") == 0;
        return *(bool *)at || strcmp(value, "false") == 0;
    }
    const int64_t max = field->kind == FIELD_INT32 ? INT32_MAX : INT64_MAX;
    int64_t number = 0;
    for (const char *digit = value; *digit != 0; digit++) {
        if (*digit < '0' || *digit > '9' || number > (max - (*digit - '0')) / 10)
            return false;
        number = number * 10 + (*digit - '0');
    }
    if (field->kind == FIELD_INT32)
        *(int32_t *)at = (int32_t)number;
    else
        *(int64_t *)at = number;
    return value[0] != 0;
}

/* Fills the request's definition and `changed`, for which `names` has room. */
static struct stele_result take_settings(struct stele_alter_mirror_request *request, const char **names,
                                         const struct stele_setting *settings)
{
    bool is_set[STELE_ARRAY_LEN(fields)] = {false};
    request->changed = names;
    for (; settings != NULL && settings->name != NULL; settings++) {
        size_t i = 0;
        while (i < STELE_ARRAY_LEN(fields) && strcmp(fields[i].setting, settings->name) != 0)
            i++;
        if (i == STELE_ARRAY_LEN(fields))
            return stele_client__failure(STELE_INVALID_ARGUMENT, "a mirror has no setting '%.200s'", settings->name);
        if (settings->value == NULL || !set_field(&request->definition, &fields[i], settings->value))
            return stele_client__failure(STELE_INVALID_ARGUMENT, "%s must be %s", settings->name,
                                         fields[i].kind == FIELD_TEXT   ? "a text"
                                         : fields[i].kind == FIELD_FLAG ? "true or false"
                                                                        : "a number that is not negative");
        if (!is_set[i])
            names[request->changed_count++] = fields[i].member;
        is_set[i] = true;
    }
    return stele_client__result(STELE_OK, "");
}

static struct stele_alter_mirror_request new_request(enum stele_mirror_action action, const char *name, unsigned flags)
{
    return (struct stele_alter_mirror_request){
        .action = action,
        .definition = {.name = name, .bootstrap = "", .topics = "", .groups = "", .client_config = ""},
        .validate_only = (flags & STELE_MIRROR_DRY_RUN) != 0};
}

void stele_client__end_mirror_call(struct stele_waited *waited, enum stele_err err, const char *message)
{
    stele_waited_end(waited, err, message);
    waited->is_final = waited->is_final || (err != STELE_NOT_CONTROLLER && message != NULL && message[0] != 0);
}

static int compare_partitions(const void *a, const void *b)
{
    const struct stele_mirror_partition_status *left = *(void *const *)a, *right = *(void *const *)b;
    const int order = strcmp(left->topic, right->topic);
    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

void stele_client__mirror_finding(struct stele_answer_memory *memory, const struct stele_mirror_finding *from,
                                  struct stele_mirror_difference *to)
{
    *to = (struct stele_mirror_difference){.kind = stele_answer_text(memory, from->kind),
                                           .topic = stele_answer_text(memory, from->topic),
                                           .partition = from->partition,
                                           .offset = -1,
                                           .group_id = stele_answer_text(memory, from->group_id),
                                           .text = stele_answer_text(memory, from->text),
                                           .name = stele_answer_text(memory, from->name),
                                           .is_accepted = from->is_accepted};
}

struct stele_mirror_finding stele_client__unlisted_finding(int64_t count, char text[STELE_ERROR_TEXT_BYTES])
{
    (void)snprintf(text, STELE_ERROR_TEXT_BYTES, "%lld more are not listed; name fewer topics to see them",
                   (long long)count);
    return (struct stele_mirror_finding){.kind = "unchecked", .name = "", .topic = "", .partition = -1, .text = text};
}

static void take_differences(struct stele_mirror_outcome *to, const struct stele_alter_mirror_response *from)
{
    struct stele_answer_memory *memory = stele_answer_of(to);
    const size_t count = from->difference_count + (from->unlisted_differences > 0);
    const struct stele_mirror_difference **list = stele_answer_list(memory, count);
    struct stele_mirror_difference *items = stele_answer_alloc(memory, (count + 1) * sizeof(*items));
    char text[STELE_ERROR_TEXT_BYTES];
    const struct stele_mirror_finding rest = stele_client__unlisted_finding(from->unlisted_differences, text);
    for (size_t i = 0; i < count && list != NULL && items != NULL; i++) {
        stele_client__mirror_finding(memory, i < from->difference_count ? &from->differences[i] : &rest, &items[i]);
        list[i] = &items[i];
    }
    to->is_compared = from->is_compared;
    to->difference_count = count;
    to->differences = list;
}

static void take_outcome(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_alter_mirror_response *from = &response->body.alter_mirror;
    struct stele_mirror_outcome *to = waited->arg;
    struct stele_answer_memory *memory = stele_answer_of(to);
    stele_client__end_mirror_call(waited, from->err, from->message);
    *to = (struct stele_mirror_outcome){
        .source_cluster_id = stele_answer_text(memory, from->source_cluster_id != NULL ? from->source_cluster_id : ""),
        .topic_count = from->topic_count,
        .partition_count = from->partition_count,
        .warning_count = from->warning_count,
        .topics = stele_client__mirror_topics(memory, from->topics, from->topic_count),
        .warnings = stele_client__mirror_texts(memory, from->warnings, from->warning_count),
        .unmatched_count = from->unmatched_item_count,
        .unmatched = stele_client__mirror_unmatched(memory, from->unmatched_items, from->unmatched_item_count),
        .refused_group_count = from->refused_group_count,
        .refused_groups = stele_client__mirror_texts(memory, from->refused_groups, from->refused_group_count)};
    take_differences(to, from);
    STELE_ANSWER_LIST(memory, to->partitions, from->partition_count, from->partitions,
                      struct stele_mirror_partition_status, stele_client__mirror_partition);
    if (!memory->is_out_of_memory)
        stele_sort((void *)(uintptr_t)to->partitions, to->partition_count, sizeof(void *), compare_partitions);
}

static struct stele_result send_change(struct stele_client *client, const struct stele_alter_mirror_request *body,
                                       struct stele_mirror_outcome **out_outcome)
{
    struct stele_error error = {.text = ""};
    if (body->definition.name == NULL || body->definition.name[0] == 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the name of the mirror is empty");
    if (stele_address_list_names_tls(body->definition.bootstrap)) /* only the nodes can read that file */
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "a name such as SSL:// does not turn TLS on: leave it out, and set "
                                     "security.protocol in the source's client properties file (--source-config)");
    struct stele_mirror_outcome *outcome = stele_answer_new(client, sizeof(*outcome));
    if (outcome == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    /* A late second truncation could give up records that nobody has reviewed. */
    struct stele_waited waited = {.take = take_outcome,
                                  .error = &error,
                                  .arg = outcome,
                                  .is_change = !body->validate_only,
                                  .gone_err = body->action == STELE_MIRROR_DELETE ? STELE_RESOURCE_NOT_FOUND : STELE_OK,
                                  .is_sent_once = !body->validate_only && body->action == STELE_MIRROR_TRUNCATE};
    struct stele_request request = {.header.api = STELE_API_ALTER_MIRROR, .body.alter_mirror = *body};
    request.body.alter_mirror.timeout_ms = stele_client__timeout_ms(client);
    char *bootstrap = stele_mem_string(client->env->mem, STELE_MEM_CLIENT, body->definition.bootstrap);
    if (bootstrap != NULL)
        stele_address_list_drop_names(bootstrap);
    request.body.alter_mirror.definition.bootstrap = bootstrap;
    const enum stele_err err = bootstrap == NULL ? STELE_NO_MEMORY : stele_client__wait_for(client, &waited, &request);
    stele_mem_free(client->env->mem, bootstrap);
    const bool is_short = stele_answer_of(outcome)->is_out_of_memory;
    if (out_outcome != NULL && !is_short && outcome->source_cluster_id != NULL)
        *out_outcome = outcome;
    else
        stele_answer_free(outcome);
    if (err == STELE_OK && is_short && out_outcome != NULL)
        return stele_client__failure(STELE_NO_MEMORY, "the request succeeded, but there is no memory for its outcome");
    return stele_client__result(err, error.text);
}

static bool is_given(const char *text)
{
    return text != NULL && text[0] != 0;
}

/* A node of release 0.5 would drop the exclusions, also when it only forwards the request. */
static struct stele_result send_definition(struct stele_client *client, const struct stele_alter_mirror_request *body,
                                           struct stele_mirror_outcome **out_outcome)
{
    enum { EXCLUSIONS_LEVEL = 7 };
    struct stele_cluster_description *cluster = NULL;
    struct stele_result result = stele_client__result(STELE_OK, "");
    if (is_given(body->definition.excluded_topics) || is_given(body->definition.excluded_groups))
        result = stele_cluster_describe(client, false, &cluster);
    if (cluster != NULL && cluster->level < EXCLUSIONS_LEVEL)
        result = stele_client__failure(STELE_UNSUPPORTED_VERSION,
                                       "exclusions need feature level %d, and the cluster has %d: upgrade every node, "
                                       "then run: stele cluster level %d",
                                       EXCLUSIONS_LEVEL, (int)cluster->level, EXCLUSIONS_LEVEL);
    stele_cluster_description_free(cluster);
    return result.code != 0 ? result : send_change(client, body, out_outcome);
}

struct stele_result stele_mirror_create(struct stele_client *client, const char *name,
                                        const struct stele_setting *settings, unsigned flags,
                                        struct stele_mirror_outcome **out_outcome)
{
    if (out_outcome != NULL)
        *out_outcome = NULL;
    STELE_CALL(client);
    const char *changed[STELE_ARRAY_LEN(fields)];
    struct stele_alter_mirror_request request =
        new_request((flags & STELE_MIRROR_FAIL_BACK) != 0 ? STELE_MIRROR_ADOPT : STELE_MIRROR_CREATE, name, flags);
    request.definition.groups = ".*";
    struct stele_result result = take_settings(&request, changed, settings);
    request.changed_count = 0;
    if (result.code == 0 && (request.definition.bootstrap[0] == 0 || request.definition.topics[0] == 0))
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "a mirror needs the settings bootstrap.servers and topics");
    return result.code != 0 ? result : send_definition(client, &request, out_outcome);
}

struct stele_result stele_mirror_alter(struct stele_client *client, const char *name,
                                       const struct stele_setting *settings, unsigned flags,
                                       struct stele_mirror_outcome **out_outcome)
{
    if (out_outcome != NULL)
        *out_outcome = NULL;
    STELE_CALL(client);
    const char *changed[STELE_ARRAY_LEN(fields)];
    struct stele_alter_mirror_request request = new_request(STELE_MIRROR_ALTER, name, flags);
    const struct stele_result result = take_settings(&request, changed, settings);
    return result.code != 0 ? result : send_definition(client, &request, out_outcome);
}

struct stele_result stele_mirror_delete(struct stele_client *client, const char *name)
{
    STELE_CALL(client);
    const struct stele_alter_mirror_request request = new_request(STELE_MIRROR_DELETE, name, 0);
    return send_change(client, &request, NULL);
}

static struct stele_result send_for_topics(struct stele_client *client, struct stele_alter_mirror_request request,
                                           const char *const *topics, struct stele_mirror_outcome **out_outcome)
{
    if (topics != NULL && topics[0] == NULL) /* on the wire, that would mean all */
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the list of topics is empty; pass NULL for all topics");
    request.topics = topics;
    while (topics != NULL && topics[request.topic_count] != NULL)
        request.topic_count++;
    return send_change(client, &request, out_outcome);
}

struct stele_result stele_mirror_act(struct stele_client *client, const char *name, int action,
                                     const char *const *topics, unsigned flags,
                                     struct stele_mirror_outcome **out_outcome)
{
    if (out_outcome != NULL)
        *out_outcome = NULL;
    STELE_CALL(client);
    static const enum stele_mirror_action actions[] = {[STELE_MIRROR_DO_PROMOTE] = STELE_MIRROR_PROMOTE,
                                                       [STELE_MIRROR_DO_FAILOVER] = STELE_MIRROR_FAILOVER,
                                                       [STELE_MIRROR_DO_ACCEPT_GAPS] = STELE_MIRROR_ACCEPT_GAPS};
    if (action < STELE_MIRROR_DO_PROMOTE || action > STELE_MIRROR_DO_ACCEPT_GAPS)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "%d is not a STELE_MIRROR_DO_ value", action);
    return send_for_topics(client, new_request(actions[action], name, flags), topics, out_outcome);
}

struct stele_result stele_mirror_promote(struct stele_client *client, const char *name, const char *const *topics,
                                         const char *const *accepted, unsigned flags,
                                         struct stele_mirror_outcome **out_outcome)
{
    if (out_outcome != NULL)
        *out_outcome = NULL;
    STELE_CALL(client);
    struct stele_alter_mirror_request request = new_request(STELE_MIRROR_PROMOTE, name, flags);
    request.accepted = accepted;
    while (accepted != NULL && accepted[request.accepted_count] != NULL)
        request.accepted_count++;
    return send_for_topics(client, request, topics, out_outcome);
}

struct stele_result stele_mirror_truncate(struct stele_client *client, const char *name, const char *const *topics,
                                          const struct stele_mirror_outcome *confirmed, unsigned flags,
                                          struct stele_mirror_outcome **out_outcome)
{
    if (out_outcome != NULL)
        *out_outcome = NULL;
    STELE_CALL(client);
    struct stele_alter_mirror_request request = new_request(STELE_MIRROR_TRUNCATE, name, flags);
    const size_t count = confirmed != NULL ? confirmed->partition_count : 0;
    struct stele_mirror_loss *losses = stele_answer_new(client, (count + 1) * sizeof(*losses));
    if (losses == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    for (size_t i = 0; i < count; i++) {
        const struct stele_mirror_partition_status *at = confirmed->partitions[i];
        if (at->diverged_offset >= 0)
            losses[request.loss_count++] =
                (struct stele_mirror_loss){at->topic, at->partition, at->diverged_offset, at->end_offset};
    }
    request.losses = losses;
    const struct stele_result result = send_for_topics(client, request, topics, out_outcome);
    stele_answer_free(losses);
    return result;
}

void stele_mirror_outcome_free(struct stele_mirror_outcome *outcome)
{
    stele_answer_free(outcome);
}
