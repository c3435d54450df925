/* quota: list, set and delete. */
#include "base/units.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "json/quotas.h"

#include <string.h>

struct quota_line {
    struct stele_cli_words words;
    const char *user, *client_id, *produce, *consume;
    bool is_default_user, is_default_client_id;
};

static void view_quotas(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"user", "USER", STELE_VIEW_TEXT},
                                                       {"client_id", "CLIENT ID", STELE_VIEW_TEXT},
                                                       {"producer_byte_rate", "PRODUCE PER SECOND", STELE_VIEW_SIZE},
                                                       {"consumer_byte_rate", "CONSUME PER SECOND", STELE_VIEW_SIZE},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *quotas = cJSON_GetObjectItemCaseSensitive(root, "quotas");
    if (cJSON_GetArraySize(quotas) == 0)
        (void)puts("no quotas");
    stele_view_table(stdout, quotas, columns, cli->is_exact);
}

/* JSON keeps "" for the default, which no name can be. */
static const char *shown_name(const struct stele_cli *cli, const char *name)
{
    return name != NULL && name[0] == 0 && !stele_cli_is_json(cli) ? "<default>" : name;
}

/* A user may really have such a name, so it is stored as it is. */
static void warn_of_principal(const struct stele_cli *cli, const char *user)
{
    static const char type[] = "User:";
    if (user != NULL && strncmp(user, type, strlen(type)) == 0)
        (void)stele_cli_fail(cli, STELE_CLI_DONE,
                             "warning: the quota for %s does not limit the user %s: delete it, and give --user "
                             "without User:",
                             user, user + strlen(type));
}

static int run_list(const struct stele_cli *cli, void *parsed)
{
    const struct quota_line *line = parsed;
    struct stele_quotas *quotas = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_quota_list(client, line->user, &quotas);
    status = stele_cli_report(cli, &result);
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "quotas");
    for (size_t i = 0; quotas != NULL && i < quotas->quota_count; i++) {
        struct stele_quota quota = *quotas->quotas[i];
        warn_of_principal(cli, quota.user);
        quota.user = shown_name(cli, quota.user);
        quota.client_id = shown_name(cli, quota.client_id);
        stele_json_quota(&document, list, &quota);
    }
    stele_quotas_free(quotas);
    stele_client_free(client);
    return stele_document_show(&document, cli, status, view_quotas);
}

static bool read_name(const char *name, bool is_default, const char **out_name)
{
    *out_name = is_default ? "" : name;
    return name == NULL || (!is_default && name[0] != 0);
}

static int alter(const struct stele_cli *cli, const struct quota_line *line, struct stele_quota quota)
{
    int status = STELE_CLI_DONE;
    if (!read_name(line->user, line->is_default_user, &quota.user) ||
        !read_name(line->client_id, line->is_default_client_id, &quota.client_id))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give a name that is not empty or the default, but not both");
    if (quota.user == NULL && quota.client_id == NULL)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give --user, --default-user, --client-id or --default-client-id");
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_quota_alter(client, &quota);
    status = stele_cli_report_controlled(cli, &result);
    stele_client_free(client);
    return status;
}

static bool read_rate(const char *text, int64_t *out_rate)
{
    *out_rate = text == NULL ? -1 : 0;
    return text == NULL || strcmp(text, "none") == 0 || stele_cli_number(text, 1, INT64_MAX, out_rate) ||
           (stele_parse_size(text, out_rate) && *out_rate > 0);
}

static int run_set(const struct stele_cli *cli, void *parsed)
{
    const struct quota_line *line = parsed;
    struct stele_quota quota = {0};
    if (line->produce == NULL && line->consume == NULL)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give --produce, --consume or both");
    if (!read_rate(line->produce, &quota.producer_byte_rate) || !read_rate(line->consume, &quota.consumer_byte_rate))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "a rate is a positive size per second, such as 10MiB, or none");
    const int status = alter(cli, line, quota);
    if (status == STELE_CLI_DONE && (quota.producer_byte_rate > 0 || quota.consumer_byte_rate > 0))
        warn_of_principal(cli, line->user);
    return status;
}

static int run_delete(const struct stele_cli *cli, void *line)
{
    return alter(cli, line, (struct stele_quota){0});
}

#define TEXT_OPTION(name_, value_, field, help_)                                                                       \
    {                                                                                                                  \
        .name = (name_), .value = (value_), .kind = STELE_CLI_TEXT, .at = offsetof(struct quota_line, field),          \
        .help = (help_)                                                                                                \
    }
#define NAME_OPTION(name_, value_, field, help_)                                                                       \
    {                                                                                                                  \
        .name = (name_), .value = (value_), .kind = STELE_CLI_TEXT, .repeat = STELE_CLI_REPEAT_RUNS_AGAIN,             \
        .at = offsetof(struct quota_line, field), .help = (help_)                                                      \
    }
#define FLAG_OPTION(name_, field, help_)                                                                               \
    {                                                                                                                  \
        .name = (name_), .kind = STELE_CLI_FLAG, .at = offsetof(struct quota_line, field), .help = (help_)             \
    }

static const struct stele_cli_option list_options[] = {
    TEXT_OPTION("--user", "NAME", user, "only the quotas that name this user"),
    {.name = NULL},
};

/* `quota delete` takes those after the rates. */
enum { RATE_OPTIONS = 2 };
static const struct stele_cli_option options[] = {
    TEXT_OPTION("--produce", "RATE", produce, "bytes per second that each node accepts, such as 10MiB; none: no limit"),
    TEXT_OPTION("--consume", "RATE", consume, "bytes per second that each node sends; none: no limit"),
    NAME_OPTION("--user", "NAME", user, "this user; ANONYMOUS for clients that do not authenticate"),
    FLAG_OPTION("--default-user", is_default_user, "each user without a quota of its own"),
    NAME_OPTION("--client-id", "ID", client_id, "this client.id"),
    FLAG_OPTION("--default-client-id", is_default_client_id, "each client.id without a quota of its own"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_quota_list = {
    .name = "quota list",
    .arguments = "",
    .summary = "list the produce and fetch quotas",
    .options = list_options,
    .line_bytes = sizeof(struct quota_line),
    .run = run_list,
};

const struct stele_cli_command stele_cmd_quota_set = {
    .name = "quota set",
    .arguments = "",
    .summary = "limit the byte rate of a user, a client id, or a user's client id",
    .details = "A rate holds on each node separately, for all connections together. A rate that is not given stays. "
               "With several users and client ids, each pair gets a quota of its own.",
    .options = options,
    .line_bytes = sizeof(struct quota_line),
    .run = run_set,
};

const struct stele_cli_command stele_cmd_quota_delete = {
    .name = "quota delete",
    .arguments = "",
    .summary = "remove both rates of a quota",
    .options = options + RATE_OPTIONS,
    .line_bytes = sizeof(struct quota_line),
    .run = run_delete,
};
