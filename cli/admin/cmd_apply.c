/* apply: creates or updates the topics, users and ACLs of a file, and deletes nothing. Each step first looks at the
 * cluster, so it can be repeated after any failure. Nobody reads the log of a job that succeeded, so a value that
 * other commands warn of is refused here, before the first change. */
#include "base/err.h"
#include "base/plural.h"
#include "cli/admin/apply_changes.h"
#include "cli/admin/apply_file.h"
#include "cli/admin/setting_risks.h"
#include "cli/common/connection.h"
#include "cli/common/document.h"
#include "cli/common/option_hints.h"
#include "cli/common/options.h"
#include "client/admin/admin_topic_check.h"
#include "host/system/clock.h"
#include "host/system/password_file.h"
#include "node/core/setting_warnings.h"
#include "node/core/settings.h"
#include "proto/acl.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

enum { RETRY_US = 250000 };

struct line {
    struct stele_cli_words words;
    int64_t timeout_s, nodes;
    bool is_dry_run;
};

struct applying {
    const struct stele_cli *cli;
    const struct line *line;
    struct stele_apply_file file;
    struct stele_client *client;
    int64_t deadline_us;
    struct stele_document document;
    cJSON *items;
    struct stele_apply_acls acls_before;
    int failed_count;
    bool has_timed_out;        /* the remaining items are not tried */
    bool is_refused;           /* no item is applied */
    bool lacks_deny;           /* no ACL that allows is created */
    struct stele_acls *denies; /* the cluster's */
    struct deny_use {
        bool has_principal, has_acl;
    } * in_file; /* for each of them */
};

struct item;
typedef struct stele_result step_fn(struct applying *applying, struct item *item);

/* A topic or user has `json`, one config of a topic has `setting`, and an item of the ACLs has `acls`. */
struct item {
    const char *kind, *name;
    step_fn *step;
    const cJSON *json;
    const struct stele_setting *setting;
    const struct stele_acl_set *acls;
    const char *outcome;                /* of the steps so far */
    struct stele_apply_changes changes; /* all zero: they are not reported */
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

static bool may_pass(const struct stele_result *result)
{
    return result->code != 0 && (result->is_retriable || stele_cli_exit_of(result->code) == STELE_CLI_UNREACHABLE);
}

/* A request that timed out may have made its change, which the next attempt would not see as one. */
static bool may_have_changed(const struct stele_result *result)
{
    return result->code == 0 || may_pass(result);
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
        result = failure(STELE_BROKER_NOT_AVAILABLE, true, "only %zu of %lld nodes %s registered; start the others",
                         cluster->member_count, (long long)applying->line->nodes,
                         cluster->member_count == 1 ? "has" : "have");
    stele_cluster_description_free(cluster);
    return result;
}

static struct stele_result check_shape(const struct stele_apply_topic *topic,
                                       const struct stele_topic_description *found)
{
    if (topic->partitions > STELE_PARTITIONS_MAX && (size_t)topic->partitions > found->partition_count)
        return failure(STELE_INVALID_PARTITIONS, false, "a topic has at most %d partitions, not %d",
                       STELE_PARTITIONS_MAX, (int)topic->partitions);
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

/* The cluster stores 7d as 604800000. NULL: the config or its value is invalid. */
static const char *stored_form(const struct stele_setting *setting, char buffer[STELE_SETTING_CANONICAL_BYTES])
{
    struct stele_error error = {.text = ""};
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    if (stele_settings_check_topic(rows, count, setting->name, setting->value, &error) != STELE_OK)
        return NULL;
    return stele_setting_canonical(stele_settings_find(rows, count, setting->name, true, NULL), setting->name,
                                   setting->value, buffer);
}

static bool has_setting(const struct stele_topic_description *found, const struct stele_setting *wanted)
{
    char buffer[STELE_SETTING_CANONICAL_BYTES];
    const char *value = stored_form(wanted, buffer);
    for (size_t i = 0; i < found->setting_count; i++) {
        if (strcmp(found->settings[i].name, wanted->name) == 0)
            return strcmp(found->settings[i].value, value != NULL ? value : wanted->value) == 0;
    }
    return false;
}

static bool has_settings(const struct stele_topic_description *found, const struct stele_setting *wanted)
{
    while (wanted->name != NULL && has_setting(found, wanted))
        wanted++;
    return wanted->name == NULL;
}

static void note_setting(const struct item *item, const struct stele_setting *setting, const char *old_value)
{
    char buffer[STELE_SETTING_CANONICAL_BYTES];
    const char *value = stored_form(setting, buffer);
    stele_apply_change(&item->changes, setting->name, old_value, value != NULL ? value : setting->value);
}

static struct stele_result create_topic(const struct applying *applying, const struct stele_apply_topic *topic,
                                        struct item *item)
{
    struct stele_result result = check_nodes(applying);
    if (result.code != 0)
        return result;
    result = stele_topic__create(applying->client, topic->name, topic->partitions, topic->replicas, topic->settings,
                                 applying->line->is_dry_run);
    result.is_retriable |= result.code == STELE_TOPIC_ALREADY_EXISTS; /* the description was stale */
    if (result.code != 0)
        return result;
    item->outcome = "created";
    stele_apply_change_count(&item->changes, "partitions", -1, topic->partitions);
    stele_apply_change_count(&item->changes, "replicas", -1, topic->replicas);
    for (const struct stele_setting *setting = topic->settings; setting->name != NULL; setting++)
        note_setting(item, setting, NULL);
    return result;
}

/* `config` may be NULL. */
static const char *value_in(const struct stele_config *config, const char *name)
{
    for (size_t i = 0; config != NULL && i < config->setting_count; i++)
        if (strcmp(config->settings[i]->name, name) == 0)
            return config->settings[i]->value;
    return "(unknown)";
}

/* The old value is the one in force, also if the topic has inherited it. */
static struct stele_result update_settings(const struct applying *applying, const struct stele_apply_topic *topic,
                                           const struct stele_topic_description *found, const struct item *item)
{
    struct stele_config *old = NULL;
    struct stele_result result =
        stele_config_describe(applying->client, STELE_CONFIG_TOPIC, topic->name, NULL, 0, &old);
    if (may_pass(&result))
        return result;
    result = stele_config_alter(applying->client, STELE_CONFIG_TOPIC, topic->name, topic->settings,
                                applying->line->is_dry_run);
    for (const struct stele_setting *setting = topic->settings; setting->name != NULL; setting++)
        if (may_have_changed(&result) && !has_setting(found, setting))
            note_setting(item, setting, value_in(old, setting->name));
    stele_config_free(old);
    return result;
}

static struct stele_result update_topic(const struct applying *applying, const struct stele_apply_topic *topic,
                                        const struct stele_topic_description *found, struct item *item)
{
    const bool grows = topic->partitions > 0 && (size_t)topic->partitions > found->partition_count;
    struct stele_result result = check_shape(topic, found);
    if (result.code == 0 && grows)
        result = check_nodes(applying);
    if (result.code == 0 && !has_settings(found, topic->settings)) {
        result = update_settings(applying, topic, found, item);
        item->outcome = "updated";
    }
    if (result.code == 0 && grows) {
        if (!applying->line->is_dry_run)
            result = stele_topic_grow(applying->client, topic->name, topic->partitions);
        if (may_have_changed(&result))
            stele_apply_change_count(&item->changes, "partitions", (int64_t)found->partition_count, topic->partitions);
        item->outcome = "updated";
    }
    return result;
}

/* *out_found is NULL unless the topic exists. Free *out_described in any case. */
static struct stele_result find_topic(const struct applying *applying, const char *name,
                                      struct stele_topic_descriptions **out_described,
                                      const struct stele_topic_description **out_found)
{
    const struct stele_result result =
        stele_topic_describe(applying->client, (const char *[]){name, NULL}, out_described);
    const struct stele_topic_description *found =
        result.code == 0 && (*out_described)->topic_count > 0 ? (*out_described)->topics[0] : NULL;
    *out_found = found != NULL && found->code == 0 ? found : NULL;
    if (found == NULL || found->code == 0 || found->code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
        return result;
    return failure(found->code, stele_err_class((enum stele_err)found->code) == STELE_CLASS_RETRIABLE, "%s",
                   found->text);
}

static struct stele_result apply_topic(struct applying *applying, struct item *item)
{
    const struct stele_apply_topic topic = stele_apply_file_topic(item->json);
    struct stele_topic_descriptions *described = NULL;
    const struct stele_topic_description *found = NULL;
    struct stele_result result = find_topic(applying, topic.name, &described, &found);
    if (result.code == 0)
        result = found != NULL ? update_topic(applying, &topic, found, item) : create_topic(applying, &topic, item);
    stele_topic_descriptions_free(described);
    return result;
}

/* The code is 0 unless the value is a probable mistake. */
static struct stele_result risk_of(const struct stele_setting *setting)
{
    char buffer[STELE_SETTING_CANONICAL_BYTES];
    struct stele_unit_guess guess;
    const char *name = setting->name, *value = stored_form(setting, buffer);
    const char *risk = value != NULL ? stele_setting_risk(name, value, true) : NULL;
    if (risk != NULL)
        return failure(STELE_INVALID_CONFIG, false, "%s=%s: %s, or 1%s if they are to be deleted", name, setting->value,
                       risk, strcmp(name, "retention.ms") == 0 ? "ms" : "B");
    const bool is_bare = setting->value[strspn(setting->value, "+0123456789 \t\r\n")] == 0;
    if (is_bare && stele_setting_lacks_unit(name, value, &guess))
        return failure(STELE_INVALID_CONFIG, false,
                       "%s=%s is in %s, so the next retention check would delete all but the newest records; write "
                       "the unit, as in %s%s, or %s%s if you mean that",
                       name, value, guess.unit, value, guess.meant, value, guess.suffix);
    return (struct stele_result){.code = 0};
}

/* Refuses a probable mistake, unless the topic has that value already. */
static struct stele_result check_setting(struct applying *applying, struct item *item)
{
    const struct stele_result risk = risk_of(item->setting);
    struct stele_topic_descriptions *described = NULL;
    const struct stele_topic_description *found = NULL;
    if (risk.code == 0)
        return risk;
    struct stele_result result = find_topic(applying, item->name, &described, &found);
    if (result.code == 0 && (found == NULL || !has_setting(found, item->setting)))
        result = risk;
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

/* Returns what creating the user would. */
static struct stele_result check_new_user(const struct applying *applying, const char *name)
{
    struct stele_users *users = NULL;
    struct stele_result result = stele_user_list(applying->client, &users);
    for (size_t i = 0; result.code == 0 && i < users->credential_count; i++)
        if (strcmp(users->credentials[i]->user, name) == 0)
            result.code = STELE_DUPLICATE_RESOURCE;
    stele_users_free(users);
    return result;
}

/* Setting a password closes the user's connections, so one that works is left alone. */
static struct stele_result put_user(const struct applying *applying, struct item *item, const char *password)
{
    const bool is_dry_run = applying->line->is_dry_run;
    struct stele_result result = is_dry_run ? check_new_user(applying, item->name)
                                            : stele_user_create(applying->client, item->name, password, NULL, 0);
    if (result.code == 0) {
        item->outcome = "created";
        stele_apply_change(&item->changes, "password", NULL, "(hidden)");
    }
    if (result.code != STELE_DUPLICATE_RESOURCE)
        return result;
    result = log_in(applying->cli, item->name, password);
    if (result.code == 0 || may_pass(&result))
        return result;
    item->outcome = "updated";
    result = is_dry_run ? (struct stele_result){.code = 0}
                        : stele_user_set_password(applying->client, item->name, password, NULL, 0);
    if (may_have_changed(&result))
        stele_apply_change(&item->changes, "password", "(hidden)", "(hidden)");
    return result;
}

/* A relative path that the working directory lacks is looked for beside the applied file. */
static const char *locate(const struct applying *applying, const char *path, char buffer[PATH_MAX])
{
    const char *file = applying->line->words.items[0], *slash = strrchr(file, '/');
    if (path[0] == '/' || slash == NULL || access(path, F_OK) == 0)
        return path;
    const int length = snprintf(buffer, PATH_MAX, "%.*s/%s", (int)(slash - file), file, path);
    return length < PATH_MAX && access(buffer, F_OK) == 0 ? buffer : path;
}

static struct stele_result apply_user(struct applying *applying, struct item *item)
{
    char password[STELE_PASSWORD_BYTES_MAX + 1], path[PATH_MAX];
    struct stele_error error = {.text = ""};
    const enum stele_err err = stele_password_read_file(
        locate(applying, stele_apply_file_user(item->json).password_file, path), password, &error);
    const struct stele_result result =
        err == STELE_OK ? put_user(applying, item, password) : failure(err, false, "%s", error.text);
    stele_wipe(password, sizeof(password));
    return result;
}

static struct stele_result apply_acls(struct applying *applying, struct item *item)
{
    if (applying->lacks_deny && item->acls->line->allowed.count > 0)
        return failure(STELE_INVALID_REQUEST, false,
                       "nothing is allowed until every deny of the file exists; correct the deny that failed");
    item->outcome = "applied";
    struct stele_result result = stele_apply_acls_read(&applying->acls_before, applying->client);
    if (!applying->line->is_dry_run && !may_pass(&result))
        result = stele_acl_create(applying->client, item->acls->acls, item->acls->count);
    if (result.code == 0 && item->changes.list != NULL)
        stele_apply_change_acls(&item->changes, &applying->acls_before, item->acls);
    return result;
}

/* The step of an item that could not be read again: check_acls has excluded the other causes. */
static struct stele_result lack_memory(struct applying *applying, struct item *item)
{
    (void)applying;
    (void)item;
    return failure(STELE_NO_MEMORY, false, "out of memory");
}

/* Refuses an ACL that can never match, unless the cluster has it already. */
static struct stele_result check_matches(struct applying *applying, struct item *item)
{
    struct stele_result result = {.code = 0};
    for (size_t i = 0; i < item->acls->count && result.code == 0; i++) {
        const struct stele_acl *acl = &item->acls->acls[i];
        const char *why = stele_acl_why_unenforced(acl);
        struct stele_acls *found = NULL;
        if (why == NULL)
            continue;
        result = stele_acl_list(applying->client, acl, 1, &found);
        if (result.code == 0 && found->acl_count == 0)
            result = failure(STELE_INVALID_REQUEST, false, "%s on %s %.100s for %.100s can never match: %s",
                             stele_operation_name((enum stele_operation)acl->operation),
                             stele_resource_type_name((enum stele_resource_type)acl->resource_type), acl->name,
                             acl->principal, why);
        stele_acls_free(found);
    }
    return result;
}

/* The command */

/* Without a quorum leader, stale metadata could make an item seem unchanged. The items report any lasting error, and
 * may need fewer ACLs than this request. */
static struct stele_result check_quorum(struct applying *applying, struct item *item)
{
    struct stele_quorum_description *quorum = NULL;
    const struct stele_result result = stele_quorum_describe(applying->client, false, &quorum);
    (void)item;
    stele_quorum_description_free(quorum);
    return may_pass(&result) ? result : (struct stele_result){.code = 0};
}

static void note(struct applying *applying, const struct item *item, const char *error)
{
    cJSON *row = stele_document_row(&applying->document, applying->items);
    stele_document_text(&applying->document, row, "kind", item->kind);
    stele_document_text(&applying->document, row, "name", item->name);
    stele_document_text(&applying->document, row, "result", error != NULL ? "failed" : item->outcome);
    stele_document_text(&applying->document, row, "error", error);
    if (!cJSON_AddItemToObject(row, "changes", item->changes.list)) {
        cJSON_Delete(item->changes.list);
        applying->document.is_short = true;
    }
    applying->failed_count += error != NULL;
}

/* Repeats the item's step while its error may pass, and prints the last error. */
static struct stele_result attempt(struct applying *applying, struct item *item)
{
    struct stele_result result = item->step(applying, item);
    while (may_pass(&result) && stele_clock_mono_us() < applying->deadline_us) {
        (void)usleep(RETRY_US);
        result = item->step(applying, item);
    }
    applying->has_timed_out = may_pass(&result);
    stele_cli_config_hint(&result);
    if (result.code != 0)
        (void)stele_cli_fail(applying->cli, STELE_CLI_FAILED, "%s %s: %s", item->kind, item->name, result.text);
    return result;
}

static void check(struct applying *applying, struct item item)
{
    if (!applying->has_timed_out && attempt(applying, &item).code != 0 && !applying->has_timed_out)
        applying->is_refused = true;
}

static void apply(struct applying *applying, struct item item)
{
    item.changes = (struct stele_apply_changes){&applying->document, cJSON_CreateArray()};
    if (applying->has_timed_out) {
        note(applying, &item, "not tried, because the time had run out");
        return;
    }
    item.outcome = "unchanged";
    const struct stele_result result = attempt(applying, &item);
    note(applying, &item, result.code != 0 ? result.text : NULL);
}

/* An ACL that allows must never be in force without the denies that limit it, so those are created first. */
static void deny(struct applying *applying, struct item item)
{
    if (!applying->has_timed_out && !applying->lacks_deny)
        applying->lacks_deny = attempt(applying, &item).code != 0;
}

/* `visit` gets each item of the ACLs with this step. deny gets only their denies. */
static void visit_acls(struct applying *applying, void (*visit)(struct applying *, struct item), step_fn *step)
{
    int number = 1;
    for (const cJSON *json = applying->file.acls; json != NULL; json = json->next, number++) {
        struct stele_acl_line line = stele_apply_file_acl(json);
        struct stele_acl_set set;
        char name[32];
        if (visit == deny && line.denied.count == 0)
            continue;
        if (visit == deny)
            line.allowed.count = 0;
        (void)snprintf(name, sizeof(name), "item %d", number);
        const bool is_read = stele_acl_set_read(applying->cli, &line, STELE_ACL_TO_ADD, &set) == STELE_CLI_DONE;
        visit(applying, (struct item){"acl", name, is_read ? step : lack_memory, .acls = &set});
        stele_acl_set_free(&set);
    }
}

static void find_denies(struct applying *applying, struct item item)
{
    for (size_t i = 0; i < applying->denies->acl_count; i++) {
        const struct stele_acl *stored = applying->denies->acls[i];
        for (size_t k = 0; k < item.acls->count; k++) {
            const struct stele_acl *acl = &item.acls->acls[k];
            if (strcmp(acl->principal, stored->principal) != 0)
                continue;
            applying->in_file[i].has_principal = true;
            applying->in_file[i].has_acl |=
                acl->permission == stored->permission && acl->operation == stored->operation &&
                acl->resource_type == stored->resource_type && acl->pattern_type == stored->pattern_type &&
                strcmp(acl->name, stored->name) == 0 && strcmp(acl->host, stored->host) == 0;
        }
    }
}

static bool has_user(const struct stele_apply_file *file, const char *principal)
{
    const cJSON *json = strncmp(principal, "User:", strlen("User:")) == 0 ? file->users : NULL;
    while (json != NULL && strcmp(stele_apply_file_user(json).name, principal + strlen("User:")) != 0)
        json = json->next;
    return json != NULL;
}

/* A deny that was taken out of the file still wins over what the file allows. Silent if the ACLs cannot be listed. */
static void warn_of_denies(struct applying *applying)
{
    const struct stele_acl filter = {.resource_type = STELE_ACL_ANY,
                                     .pattern_type = STELE_ACL_ANY,
                                     .operation = STELE_ACL_ANY,
                                     .permission = STELE_ACL_DENY};
    const struct stele_acl *example = NULL;
    size_t count = 0;
    if (stele_acl_list(applying->client, &filter, 1, &applying->denies).code == 0)
        applying->in_file = calloc(applying->denies->acl_count + 1, sizeof(*applying->in_file));
    if (applying->in_file != NULL)
        visit_acls(applying, find_denies, NULL);
    for (size_t i = 0; applying->in_file != NULL && i < applying->denies->acl_count; i++) {
        const struct stele_acl *acl = applying->denies->acls[i];
        if (!applying->in_file[i].has_acl &&
            (applying->in_file[i].has_principal || has_user(&applying->file, acl->principal))) {
            example = acl;
            count++;
        }
    }
    if (example != NULL)
        (void)stele_cli_fail(
            applying->cli, STELE_CLI_DONE,
            "warning: the file's principals keep %lld deny ACL%s that the file lacks, such as %s on %s %.100s "
            "for %.100s; apply deletes nothing, so see stele acl list and stele acl remove",
            STELE_COUNTED(count), stele_operation_name((enum stele_operation)example->operation),
            stele_resource_type_name((enum stele_resource_type)example->resource_type), example->name,
            example->principal);
    free(applying->in_file);
    stele_acls_free(applying->denies);
}

/* After a timeout here, no item is tried. */
static int check_against_cluster(struct applying *applying)
{
    const struct stele_apply_file *file = &applying->file;
    if (file->topics != NULL || file->users != NULL || file->acls != NULL)
        check(applying, (struct item){.kind = "metadata", .name = "quorum", .step = check_quorum});
    for (const cJSON *json = file->topics; json != NULL; json = json->next) {
        const struct stele_apply_topic topic = stele_apply_file_topic(json);
        for (const struct stele_setting *setting = topic.settings; setting->name != NULL; setting++)
            check(applying, (struct item){"topic", topic.name, check_setting, .setting = setting});
    }
    visit_acls(applying, check, check_matches);
    return applying->is_refused ? stele_cli_fail(applying->cli, STELE_CLI_FAILED,
                                                 "nothing was changed; correct or remove what is listed above")
                                : STELE_CLI_DONE;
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
        stele_acl_warn_of_principals(applying->cli, &line);
    }
    for (const cJSON *json = applying->file.users; json != NULL; json = json->next)
        stele_acl_warn_of_name(applying->cli, stele_apply_file_user(json).name);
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
    const cJSON *items = cJSON_GetObjectItemCaseSensitive(root, "items");
    const bool is_dry_run = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "dry_run"));
    stele_view_table(stdout, items, columns, cli->is_exact);
    (void)fflush(stdout);
    /* Scripts take every line of a real run's output for a row of the table. */
    stele_apply_changes_print(items, is_dry_run || isatty(STDOUT_FILENO) ? stdout : stderr);
    if (is_dry_run)
        puts("\nDry run: nothing was changed.");
}

static int apply_all(struct applying *applying)
{
    stele_document_init(&applying->document);
    applying->items = stele_document_list(&applying->document, applying->document.root, "items");
    stele_document_flag(&applying->document, applying->document.root, "dry_run", applying->line->is_dry_run);
    for (const cJSON *json = applying->file.topics; json != NULL; json = json->next)
        apply(applying, (struct item){"topic", stele_apply_file_topic(json).name, apply_topic, .json = json});
    for (const cJSON *json = applying->file.users; json != NULL; json = json->next)
        apply(applying, (struct item){"user", stele_apply_file_user(json).name, apply_user, .json = json});
    visit_acls(applying, deny, apply_acls);
    visit_acls(applying, apply, apply_acls);
    if (!applying->has_timed_out && (applying->file.acls != NULL || applying->file.users != NULL))
        warn_of_denies(applying);
    const int count = cJSON_GetArraySize(applying->items);
    const int status = stele_document_show(&applying->document, applying->cli, STELE_CLI_DONE, view);
    if (applying->failed_count == 0)
        return status;
    (void)fflush(stdout);
    return stele_cli_fail(applying->cli, applying->has_timed_out ? STELE_CLI_UNREACHABLE : STELE_CLI_FAILED,
                          "%d of %lld item%s failed%s", applying->failed_count, STELE_COUNTED(count),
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
    applying.deadline_us = stele_clock_mono_us() + applying.line->timeout_s * 1000000;
    if (applying.client != NULL)
        status = check_against_cluster(&applying);
    if (status == STELE_CLI_DONE)
        status = apply_all(&applying);
    stele_apply_acls_deinit(&applying.acls_before);
    stele_client_free(applying.client);
    stele_apply_file_deinit(&applying.file);
    return status;
}

static const struct line initial = {.timeout_s = 10};

static const struct stele_cli_option options[] = {
    {.name = "--dry-run",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, is_dry_run),
     .help = "print each change with its old and new value, and change nothing"},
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
        "A shorter retention deletes records. Otherwise it deletes nothing: a topic, config, user or ACL that the file "
        "lacks stays as it is. An item that cannot "
        "be applied, such as fewer partitions or another replication factor, fails, and the others are applied.\n\n"
        "A probable mistake that the cluster does not have yet is refused before any change: a retention of 0, one "
        "that seems to lack its unit (write 7d or 7ms, not 7), or an ACL that can never match.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .initial = &initial,
    .run = run,
};
