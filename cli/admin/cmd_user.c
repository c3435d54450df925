/* user create, set-password, delete and list: the users of SASL. */
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "cli/common/password.h"
#include "json/users.h"

#include <string.h>

struct password_line {
    struct stele_cli_words words;
    const char *path, *mechanism;
    int64_t iterations;
};

typedef struct stele_result put_password(struct stele_client *client, const char *user, const char *password,
                                         const char *mechanism, int32_t iterations);

/* `done` is the JSON key that says what happened. */
static int finish(const struct stele_cli *cli, const struct stele_result *result, const char *user, const char *done)
{
    struct stele_document document;
    int status = stele_cli_report_controlled(cli, result);
    if (status != STELE_CLI_DONE)
        return status;
    stele_document_init(&document);
    stele_document_text(&document, document.root, "user", user);
    stele_document_flag(&document, document.root, done, true);
    (void)stele_document_print(&document, cli, &status);
    stele_document_deinit(&document);
    return status;
}

static int run_put(const struct stele_cli *cli, const struct password_line *line, put_password *put, const char *done)
{
    const char *user = line->words.items[0], *problem = stele_user_problem(user);
    char password[STELE_PASSWORD_BYTES_MAX + 1];
    int status = STELE_CLI_DONE;
    if (problem != NULL)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "%s", problem);
    if (strncmp(user, "User:", strlen("User:")) == 0)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "write the name without User:");
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    status = stele_cli_new_password(cli, line->path, password);
    if (status == STELE_CLI_DONE) {
        struct stele_result result = put(client, user, password, line->mechanism, (int32_t)line->iterations);
        status = finish(cli, &result, user, done);
    }
    stele_wipe(password, sizeof(password));
    stele_client_free(client);
    return status;
}

static int run_create(const struct stele_cli *cli, void *line)
{
    return run_put(cli, line, stele_user_create, "created");
}

static int run_set_password(const struct stele_cli *cli, void *line)
{
    return run_put(cli, line, stele_user_set_password, "changed");
}

static int run_delete(const struct stele_cli *cli, void *line)
{
    const char *user = ((const struct stele_cli_words *)line)->items[0];
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_user_delete(client, user);
    stele_client_free(client);
    return finish(cli, &result, user, "deleted");
}

static void view_users(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"user", "USER", STELE_VIEW_TEXT},
                                                       {"mechanism", "MECHANISM", STELE_VIEW_TEXT},
                                                       {"iterations", "ITERATIONS", STELE_VIEW_COUNT},
                                                       {"source", "SOURCE", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "credentials"), columns, cli->is_exact);
}

static int run_list(const struct stele_cli *cli, void *line)
{
    struct stele_users *users = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    (void)line;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_user_list(client, &users);
    status = stele_cli_report(cli, &result);
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "credentials");
    for (size_t i = 0; users != NULL && i < users->credential_count; i++)
        stele_json_credential(&document, list, users->credentials[i]);
    stele_users_free(users);
    stele_client_free(client);
    return stele_document_show(&document, cli, status, view_users);
}

static const struct stele_cli_option password_options[] = {
    {.name = "--password-file",
     .value = "FILE",
     .kind = STELE_CLI_TEXT,
     .at = offsetof(struct password_line, path),
     .help = "read the new password from the first line of FILE (a prompt, or standard input)"},
    {.name = "--mechanism",
     .value = "SCRAM-SHA-256|SCRAM-SHA-512",
     .kind = STELE_CLI_CHOICE,
     .at = offsetof(struct password_line, mechanism),
     .help = "store a credential for this mechanism only (both)"},
    {.name = "--iterations",
     .value = "COUNT",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct password_line, iterations),
     .min = STELE_ITERATIONS_MIN,
     .max = STELE_ITERATIONS_MAX,
     .help = "the rounds of password hashing (4096)"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_user_create = {
    .name = "user create",
    .arguments = "USER",
    .words_min = 1,
    .words_max = 1,
    .summary = "create a SASL user",
    .details = "On a terminal, the command asks for the password. Otherwise it reads the first line of standard input. "
               "It sends only a salted hash to the cluster. The user can log in with SCRAM, and with PLAIN over TLS.",
    .options = password_options,
    .line_bytes = sizeof(struct password_line),
    .run = run_create,
};

const struct stele_cli_command stele_cmd_user_set_password = {
    .name = "user set-password",
    .arguments = "USER",
    .words_min = 1,
    .words_max = 1,
    .summary = "replace a user's password",
    .details = "The password is read as for 'stele user create'. The old one stops working for every mechanism, and "
               "each of the user's connections is closed at its next request.",
    .options = password_options,
    .line_bytes = sizeof(struct password_line),
    .run = run_set_password,
};

const struct stele_cli_command stele_cmd_user_delete = {
    .name = "user delete",
    .arguments = "USER",
    .words_min = 1,
    .words_max = 1,
    .summary = "delete a user",
    .details = "Each of the user's connections is closed at its next request. The user's ACLs and quotas stay.",
    .line_bytes = sizeof(struct stele_cli_words),
    .run = run_delete,
};

const struct stele_cli_command stele_cmd_user_list = {
    .name = "user list",
    .arguments = "",
    .summary = "list the SASL users and their mechanisms",
    .details = "The source 'file' is the sasl.credentials.file of the node that responds.",
    .line_bytes = sizeof(struct stele_cli_words),
    .run = run_list,
};
