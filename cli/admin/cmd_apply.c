/* apply: creates or updates the topics, users and ACLs of a file, and deletes nothing. Each step first looks at the
 * cluster, so it can be repeated after any failure. */
#include "base/err.h"
#include "cli/admin/apply_file.h"
#include "cli/admin/setting_risks.h"
#include "cli/common/connection.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "host/system/clock.h"
#include "host/system/password_file.h"
#include "node/core/settings.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

enum { RETRY_US = 250000 };

struct line {
    struct stele_cli_words words;
    int64_t timeout_s, nodes;
};

struct applying {
    const struct stele_cli *cli;
    const struct line *line;
    struct stele_apply_file file;
    struct stele_client *client;
    int64_t deadline_us;
    struct stele_document document;
    cJSON *items;
    int failed_count;
    bool has_timed_out; /* the remaining items are not tried */
};

/* A topic or user has `json`, and an item of the ACLs has `acls`. */
struct item {
    const char *kind, *name;
    struct stele_result (*step)(struct applying *applying, struct item *item);
    const cJSON *json;
    const struct stele_acl_set *acls;
    const char *outcome; /* of the steps so far */
};

STELE_PRINTF(3, 4) static struct stele_result failure(int code, bool is_retriable, const char *format, ...)
{
    struct stele_result result = {.code = code, .is_retriable = is_retriable};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(result.text, sizeof(result.text), format, arguments);
    va_end(arguments);
    return result;
}

/* Topics */

/* New partitions go only to the nodes that have registered by then. */
static struct stele_result check_nodes(const struct applying *applying)
{
    struct stele_cluster_description *cluster = NULL;
    if (applying->line->nodes == 0)
        return (struct stele_result){.code = 0};
    struct stele_result result = stele_cluster_describe(applying->client, false, &cluster);
    if (result.code == 0 && (int64_t)cluster->member_count < applying->line->nodes)
        result = failure(STELE_BROKER_NOT_AVAILABLE, true, "only %zu of %lld nodes have registered; start the others",
                         cluster->member_count, (long long)applying->line->nodes);
    stele_cluster_description_free(cluster);
    return result;
}

static struct stele_result create_topic(const struct applying *applying, const struct stele_apply_topic *topic,
                                        struct item *item)
{
    struct stele_result result = check_nodes(applying);
    if (result.code == 0)
        result = stele_topic_create_replicated(applying->client, topic->name, topic->partitions, topic->replicas,
                                               topic->settings);
    result.is_retriable |= result.code == STELE_TOPIC_ALREADY_EXISTS; /* the description was stale */
    if (result.code != 0)
        return result;
    item->outcome = "created";
    stele_setting_risks_warn(topic->settings, true);
    stele_setting_risks_warn_of_units(NULL, STELE_CONFIG_TOPIC, topic->name, topic->settings);
    return result;
}

static struct stele_result check_shape(const struct stele_apply_topic *topic,
                                       const struct stele_topic_description *found)
{
    if (topic->partitions > 0 && (size_t)topic->partitions < found->partition_count)
        return failure(STELE_INVALID_PARTITIONS, false,
                       "it has %zu partitions, and the number cannot be reduced to %d; declare %zu, or use a new topic",
                       found->partition_count, (int)topic->partitions, found->partition_count);
    for (size_t i = 0; topic->replicas > 0 && i < found->partition_count; i++) {
        const size_t replicas = found->partitions[i]->replica_count - found->partitions[i]->removing_count;
        if (replicas != (size_t)topic->replicas)
            return failure(STELE_INVALID_REPLICATION_FACTOR, false,
                           "partition %d has the replication factor %zu, not %d; declare %zu, or first change it with "
                           "stele partition reassign",
                           (int)found->partitions[i]->partition, replicas, (int)topic->replicas, replicas);
    }
    return (struct stele_result){.code = 0};
}

/* The cluster stores 7d as 604800000. */
static bool is_stored_as(const struct stele_setting *wanted, const char *stored)
{
    char buffer[STELE_SETTING_CANONICAL_BYTES];
    struct stele_error error = {.text = ""};
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    const char *value = wanted->value;
    if (stele_settings_check_topic(rows, count, wanted->name, value, &error) == STELE_OK)
        value = stele_setting_canonical(stele_settings_find(rows, count, wanted->name, true, NULL), wanted->name, value,
                                        buffer);
    return strcmp(value, stored) == 0;
}

static bool has_settings(const struct stele_topic_description *found, const struct stele_setting *wanted)
{
    for (; wanted->name != NULL; wanted++) {
        size_t at = 0;
        while (at < found->setting_count && strcmp(found->settings[at].name, wanted->name) != 0)
            at++;
        if (at == found->setting_count || !is_stored_as(wanted, found->settings[at].value))
            return false;
    }
    return true;
}

static struct stele_result update_topic(const struct applying *applying, const struct stele_apply_topic *topic,
                                        const struct stele_topic_description *found, struct item *item)
{
    const bool grows = topic->partitions > 0 && (size_t)topic->partitions > found->partition_count;
    struct stele_result result = check_shape(topic, found);
    if (result.code == 0 && grows)
        result = check_nodes(applying);
    if (result.code == 0 && !has_settings(found, topic->settings)) {
        stele_setting_risks_warn_of_units(applying->client, STELE_CONFIG_TOPIC, topic->name, topic->settings);
        result = stele_config_alter(applying->client, STELE_CONFIG_TOPIC, topic->name, topic->settings, false);
        if (result.code == 0)
            stele_setting_risks_warn(topic->settings, true);
        item->outcome = "updated";
    }
    if (result.code == 0 && grows) {
        result = stele_topic_grow(applying->client, topic->name, topic->partitions);
        item->outcome = "updated";
    }
    return result;
}

static struct stele_result apply_topic(struct applying *applying, struct item *item)
{
    const struct stele_apply_topic topic = stele_apply_file_topic(item->json);
    struct stele_topic_descriptions *described = NULL;
    struct stele_result result = stele_topic_describe(applying->client, (const char *[]){topic.name, NULL}, &described);
    if (result.code != 0)
        return result;
    const struct stele_topic_description *found = described->topic_count > 0 ? described->topics[0] : NULL;
    if (found == NULL || found->code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
        result = create_topic(applying, &topic, item);
    else if (found->code != 0)
        result = failure(found->code, stele_err_class((enum stele_err)found->code) == STELE_CLASS_RETRIABLE, "%s",
                         found->text);
    else
        result = update_topic(applying, &topic, found, item);
    stele_topic_descriptions_free(described);
    return result;
}

/* Users and ACLs */

/* No response has a password's hash, so only a login tells whether it is the stored one. */
static struct stele_result log_in(const struct stele_cli *cli, const char *user, const char *password)
{
    const char *protocol = stele_cli_property(cli, "security.protocol");
    const char *mechanism = stele_cli_property(cli, "sasl.mechanism");
    const bool is_scram_512 = mechanism == NULL || strcasecmp(mechanism, "OAUTHBEARER") == 0;
    const struct stele_setting settings[] = {{"sasl.mechanism", is_scram_512 ? "SCRAM-SHA-512" : mechanism},
                                             {"sasl.username", user},
                                             {"sasl.password", password},
                                             {"sasl.password.file", ""},
                                             {"request.timeout.ms", "10000"},
                                             {NULL, NULL}};
    struct stele_topics *topics = NULL;
    struct stele_client *client = protocol != NULL && strncasecmp(protocol, "sasl_", strlen("sasl_")) == 0
                                      ? stele_cli_side_client(cli, cli->bootstrap, settings)
                                      : NULL;
    if (client == NULL)
        return (struct stele_result){.code = STELE_UNSUPPORTED_SASL_MECHANISM};
    const struct stele_result result = stele_topic_list(client, &topics);
    stele_topics_free(topics);
    stele_client_free(client);
    return result;
}

static bool may_pass(const struct stele_result *result)
{
    return result->code != 0 && (result->is_retriable || stele_cli_exit_of(result->code) == STELE_CLI_UNREACHABLE);
}

/* Setting a password closes the user's connections, so one that works is left alone. */
static struct stele_result put_user(const struct applying *applying, struct item *item, const char *password)
{
    struct stele_result result = stele_user_create(applying->client, item->name, password, NULL, 0);
    if (result.code == 0)
        item->outcome = "created";
    if (result.code != STELE_DUPLICATE_RESOURCE)
        return result;
    result = log_in(applying->cli, item->name, password);
    if (result.code == 0 || may_pass(&result))
        return result;
    item->outcome = "updated";
    return stele_user_set_password(applying->client, item->name, password, NULL, 0);
}

static struct stele_result apply_user(struct applying *applying, struct item *item)
{
    char password[STELE_PASSWORD_BYTES_MAX + 1];
    struct stele_error error = {.text = ""};
    const enum stele_err err =
        stele_password_read_file(stele_apply_file_user(item->json).password_file, password, &error);
    const struct stele_result result =
        err == STELE_OK ? put_user(applying, item, password) : failure(err, false, "%s", error.text);
    stele_wipe(password, sizeof(password));
    return result;
}

static struct stele_result apply_acls(struct applying *applying, struct item *item)
{
    item->outcome = "applied";
    return stele_acl_create(applying->client, item->acls->acls, item->acls->count);
}

/* The command */

static void note(struct applying *applying, const struct item *item, const char *error)
{
    cJSON *row = stele_document_row(&applying->document, applying->items);
    stele_document_text(&applying->document, row, "kind", item->kind);
    stele_document_text(&applying->document, row, "name", item->name);
    stele_document_text(&applying->document, row, "result", error != NULL ? "failed" : item->outcome);
    stele_document_text(&applying->document, row, "error", error);
    applying->failed_count += error != NULL;
}

static void apply(struct applying *applying, struct item item)
{
    if (applying->has_timed_out) {
        note(applying, &item, "not tried, because the time had run out");
        return;
    }
    item.outcome = "unchanged";
    struct stele_result result = item.step(applying, &item);
    while (may_pass(&result) && stele_clock_mono_us() < applying->deadline_us) {
        (void)usleep(RETRY_US);
        result = item.step(applying, &item);
    }
    applying->has_timed_out = may_pass(&result);
    if (result.code != 0)
        (void)stele_cli_fail(applying->cli, STELE_CLI_FAILED, "%s %s: %s", item.kind, item.name, result.text);
    note(applying, &item, result.code != 0 ? result.text : NULL);
}

static void apply_acl_item(struct applying *applying, const cJSON *json, int number)
{
    const struct stele_acl_line line = stele_apply_file_acl(json);
    struct stele_acl_set set;
    char name[32];
    (void)snprintf(name, sizeof(name), "item %d", number);
    const struct item item = {.kind = "acl", .name = name, .step = apply_acls, .acls = &set};
    if (stele_acl_set_read(applying->cli, &line, STELE_ACL_TO_ADD, &set) == STELE_CLI_DONE)
        apply(applying, item);
    else
        note(applying, &item, "out of memory"); /* check_acls has excluded the other causes */
    stele_acl_set_free(&set);
}

/* Without one wrong deny, the other ACLs would allow more than the file does. So this comes before any change. */
static int check_acls(const struct applying *applying)
{
    int status = STELE_CLI_DONE, number = 1;
    for (const cJSON *json = applying->file.acls; json != NULL; json = json->next, number++) {
        const struct stele_acl_line line = stele_apply_file_acl(json);
        struct stele_acl_set set;
        if (stele_acl_set_read(applying->cli, &line, STELE_ACL_TO_ADD, &set) != STELE_CLI_DONE)
            status = stele_cli_fail(applying->cli, STELE_CLI_FAILED,
                                    "that is about item %d of \"acls\", whose keys are the options of stele acl add; "
                                    "nothing was changed",
                                    number);
        stele_acl_set_free(&set);
    }
    return status;
}

static int read_file(const struct stele_cli *cli, const char *path, struct stele_apply_file *out_file)
{
    const bool is_input = strcmp(path, "-") == 0;
    FILE *stream = is_input ? stdin : fopen(path, "re");
    if (stream == NULL)
        return stele_cli_fail(cli, errno == ENOENT ? STELE_CLI_MISSING : STELE_CLI_FAILED, "cannot read %s: %s", path,
                              strerror(errno));
    char *text = calloc(1, STELE_APPLY_BYTES_MAX + 2);
    const size_t count = text != NULL ? fread(text, 1, STELE_APPLY_BYTES_MAX + 1, stream) : 0;
    int status = STELE_CLI_DONE;
    if (text == NULL || ferror(stream))
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "cannot read %s: %s", path, strerror(errno));
    else if (!stele_apply_file_read(out_file, text, count))
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "%s: %s", is_input ? "standard input" : path, out_file->error);
    if (!is_input)
        (void)fclose(stream);
    free(text);
    return status;
}

static void view(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"kind", "KIND", STELE_VIEW_TEXT},
                                                       {"name", "NAME", STELE_VIEW_TEXT},
                                                       {"result", "RESULT", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "items"), columns, cli->is_exact);
}

static int apply_all(struct applying *applying)
{
    int number = 1;
    applying->deadline_us = stele_clock_mono_us() + applying->line->timeout_s * 1000000;
    stele_document_init(&applying->document);
    applying->items = stele_document_list(&applying->document, applying->document.root, "items");
    for (const cJSON *json = applying->file.topics; json != NULL; json = json->next)
        apply(applying, (struct item){"topic", stele_apply_file_topic(json).name, apply_topic, .json = json});
    for (const cJSON *json = applying->file.users; json != NULL; json = json->next)
        apply(applying, (struct item){"user", stele_apply_file_user(json).name, apply_user, .json = json});
    for (const cJSON *json = applying->file.acls; json != NULL; json = json->next)
        apply_acl_item(applying, json, number++);
    const int count = cJSON_GetArraySize(applying->items);
    const int status = stele_document_show(&applying->document, applying->cli, STELE_CLI_DONE, view);
    if (applying->failed_count == 0)
        return status;
    (void)fflush(stdout);
    return stele_cli_fail(applying->cli, applying->has_timed_out ? STELE_CLI_UNREACHABLE : STELE_CLI_FAILED,
                          "%d of %d items failed%s", applying->failed_count, count,
                          applying->has_timed_out ? "; check the cluster with stele doctor, or raise --timeout" : "");
}

static int run(const struct stele_cli *cli, void *line)
{
    struct applying applying = {.cli = cli, .line = line};
    int status = read_file(cli, applying.line->words.items[0], &applying.file);
    if (status == STELE_CLI_DONE)
        status = check_acls(&applying);
    if (status == STELE_CLI_DONE)
        applying.client = stele_cli_client(cli, &status);
    if (applying.client != NULL)
        status = apply_all(&applying);
    stele_client_free(applying.client);
    stele_apply_file_deinit(&applying.file);
    return status;
}

static const struct line initial = {.timeout_s = 10};

static const struct stele_cli_option options[] = {
    {.name = "--timeout",
     .value = "SECONDS",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct line, timeout_s),
     .max = 86400,
     .help = "retry for this long while the cluster starts or restarts (10)"},
    {.name = "--nodes",
     .value = "COUNT",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct line, nodes),
     .min = 1,
     .max = INT32_MAX,
     .help = "create no partition before this many nodes have registered"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_apply = {
    .name = "apply",
    .arguments = "FILE",
    .words_min = 1,
    .words_max = 1,
    .summary = "apply the topics, users and ACLs of a file",
    .details =
        "FILE is JSON, or - for standard input: {\"topics\": [{\"name\": \"orders\", \"partitions\": 6, "
        "\"replicas\": 3, \"config\": {\"retention.ms\": \"7d\"}}], \"users\": [{\"name\": \"app\", "
        "\"password_file\": \"app.password\"}], \"acls\": [{\"allow\": \"app\", \"producer\": true, \"topic\": "
        "\"orders\"}]}. The keys of an ACL are the options of 'stele acl add'.\n\n"
        "It deletes nothing: a topic, config, user or ACL that the file lacks stays as it is. An item that cannot "
        "be applied, such as fewer partitions or another replication factor, fails, and the others are applied.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .initial = &initial,
    .run = run,
};
