/* acl: add, remove, list and explain. */
#include "cli/admin/acl_line.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "proto/acl.h"
#include "json/acls.h"

#include <stdlib.h>
#include <string.h>

static void view_table(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"permission", "PERMISSION", STELE_VIEW_TEXT},
                                                       {"principal", "PRINCIPAL", STELE_VIEW_TEXT},
                                                       {"host", "HOST", STELE_VIEW_TEXT},
                                                       {"operation", "OPERATION", STELE_VIEW_TEXT},
                                                       {"resource_type", "RESOURCE", STELE_VIEW_TEXT},
                                                       {"pattern_type", "PATTERN", STELE_VIEW_TEXT},
                                                       {"name", "NAME", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "acls"), columns, cli->is_exact);
}

static void view_acls(const struct stele_cli *cli, const cJSON *root)
{
    if (cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(root, "acls")) == 0)
        (void)puts("no ACLs");
    view_table(cli, root);
}

static void view_decision(const struct stele_cli *cli, const cJSON *root)
{
    (void)printf("%s: %s\n", cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "allowed")) ? "allowed" : "denied",
                 cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(root, "explanation")));
    view_table(cli, root);
}

typedef int action_fn(const struct stele_cli *cli, struct stele_client *client, const struct stele_acl_set *set,
                      struct stele_document *document, cJSON *list);

static int add(const struct stele_cli *cli, struct stele_client *client, const struct stele_acl_set *set,
               struct stele_document *document, cJSON *list)
{
    const struct stele_result result = stele_acl_create(client, set->acls, set->count);
    for (size_t i = 0; i < set->count; i++)
        stele_json_acl(document, list, &set->acls[i]);
    return stele_cli_report_controlled(cli, &result);
}

static void take_acls(struct stele_document *document, cJSON *list, struct stele_acls *acls)
{
    const size_t count = acls != NULL ? acls->acl_count : 0;
    for (size_t i = 0; i < count; i++)
        stele_json_acl(document, list, acls->acls[i]);
    stele_acls_free(acls);
}

static int remove_acls(const struct stele_cli *cli, struct stele_client *client, const struct stele_acl_set *set,
                       struct stele_document *document, cJSON *list)
{
    struct stele_acls *acls = NULL;
    const struct stele_result result = stele_acl_delete(client, set->acls, set->count, &acls);
    int status = stele_cli_report_controlled(cli, &result);
    if (status == STELE_CLI_DONE && (acls == NULL || acls->acl_count == 0))
        status = stele_cli_fail(
            cli, STELE_CLI_MISSING,
            "no ACL matches; see stele acl list. Write a range as it is listed, and give --prefixed for a prefix");
    else if (status == STELE_CLI_DONE)
        status = stele_acl_line_check_removed(cli, set->line, acls);
    take_acls(document, list, acls);
    return status;
}

static int list_acls(const struct stele_cli *cli, struct stele_client *client, const struct stele_acl_set *set,
                     struct stele_document *document, cJSON *list)
{
    struct stele_acls *acls = NULL;
    const struct stele_result result = stele_acl_list(client, set->acls, set->count, &acls);
    take_acls(document, list, acls);
    return stele_cli_report(cli, &result);
}

static void put_reason(struct stele_document *document, const struct stele_acl_decision *decision)
{
    const char *reason = "not_loaded", *text = "the node has not loaded the ACLs";
    if (decision->reason == STELE_ACL_BY_SUPER_USER) {
        reason = "super_user";
        text = "the principal is in super.users";
    } else if (decision->reason == STELE_ACL_BY_ACL) {
        reason = "acl";
        text = decision->is_allowed ? "this ACL allows it, and none denies it"
                                    : "this ACL denies it, and a deny always wins";
    } else if (decision->reason == STELE_ACL_BY_NO_MATCH) {
        reason = "no_match";
        text = "the resource has ACLs, but none allows this; stele acl list with the same resource shows them";
    } else if (decision->reason == STELE_ACL_BY_NO_ACL) {
        reason = "no_acl";
        text = decision->is_allowed ? "the resource has no ACLs, and allow.everyone.if.no.acl.found is true"
                                    : "the resource has no ACLs, and allow.everyone.if.no.acl.found is false";
    }
    stele_document_flag(document, document->root, "allowed", decision->is_allowed);
    stele_document_text(document, document->root, "reason", reason);
    stele_document_text(document, document->root, "explanation", text);
}

static bool is_for(const struct stele_acl *acl, const struct stele_acl_set *set)
{
    for (size_t i = 0; i < set->line->memberships.count; i++) {
        if (strcmp(acl->principal, set->memberships[i]) == 0)
            return true;
    }
    return strcmp(acl->principal, set->acls->principal) == 0 || strcmp(acl->principal, STELE_ANY_PRINCIPAL) == 0;
}

/* Without --host the node considers only the ACLs for every host, while each real client has an address. */
static int warn_of_hosts(const struct stele_cli *cli, struct stele_client *client, const struct stele_acl_set *set)
{
    const struct stele_acl *access = set->acls;
    const struct stele_acl filter = {.resource_type = access->resource_type,
                                     .name = access->name,
                                     .pattern_type = STELE_ACL_MATCH,
                                     .operation = STELE_ACL_ANY,
                                     .permission = STELE_ACL_ANY};
    struct stele_acls *acls = NULL;
    const struct stele_result result = stele_acl_list(client, &filter, 1, &acls);
    for (size_t i = 0; acls != NULL && i < acls->acl_count; i++) {
        const struct stele_acl *acl = acls->acls[i];
        if (strcmp(acl->host, "*") != 0 && is_for(acl, set)) {
            (void)stele_cli_fail(cli, STELE_CLI_DONE,
                                 "warning: ACLs for particular hosts, such as %s, were not considered; give the "
                                 "client's address with --host",
                                 acl->host);
            break;
        }
    }
    stele_acls_free(acls);
    return stele_cli_report(cli, &result);
}

static int explain(const struct stele_cli *cli, struct stele_client *client, const struct stele_acl_set *set,
                   struct stele_document *document, cJSON *list)
{
    struct stele_acl_decision *decision = NULL;
    const struct stele_result result =
        stele_acl_explain_with_groups(client, set->acls, set->memberships, set->line->memberships.count, &decision);
    if (decision != NULL)
        put_reason(document, decision);
    if (decision != NULL && decision->acl != NULL)
        stele_json_acl(document, list, decision->acl);
    const bool ignores_hosts =
        decision != NULL && set->acls->host == NULL && decision->reason != STELE_ACL_BY_SUPER_USER;
    stele_acl_decision_free(decision);
    return ignores_hosts ? warn_of_hosts(cli, client, set) : stele_cli_report(cli, &result);
}

static void view_unenforced(const struct stele_cli *cli, const cJSON *root)
{
    const cJSON *acl;
    int row = 0;
    view_acls(cli, root);
    cJSON_ArrayForEach(acl, cJSON_GetObjectItemCaseSensitive(root, "acls"))
    {
        const char *why = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(acl, "unenforced"));
        if (why != NULL)
            (void)printf("row %d: %s\n", ++row, why);
    }
}

static int list_unenforced(const struct stele_cli *cli, struct stele_client *client, const struct stele_acl_set *set,
                           struct stele_document *document, cJSON *list)
{
    struct stele_acls *acls = NULL;
    const struct stele_result result = stele_acl_list(client, set->acls, set->count, &acls);
    for (size_t i = 0; acls != NULL && i < acls->acl_count; i++) {
        const char *why = stele_acl_why_unenforced(acls->acls[i]);
        if (why != NULL)
            stele_document_text(document, stele_json_acl(document, list, acls->acls[i]), "unenforced", why);
    }
    stele_acls_free(acls);
    return stele_cli_report(cli, &result);
}

static int remove_unenforced(const struct stele_cli *cli, struct stele_client *client, const struct stele_acl_set *set,
                             struct stele_document *document, cJSON *list)
{
    struct stele_acls *acls = NULL;
    const struct stele_result result = stele_acl_list(client, set->acls, set->count, &acls);
    if (acls == NULL)
        return stele_cli_report(cli, &result);
    struct stele_acl_set exact = {.line = set->line, .acls = calloc(acls->acl_count + 1, sizeof(*exact.acls))};
    for (size_t i = 0; exact.acls != NULL && i < acls->acl_count; i++) {
        if (stele_acl_why_unenforced(acls->acls[i]) != NULL)
            exact.acls[exact.count++] = *acls->acls[i];
    }
    const int status = exact.acls == NULL ? stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory")
                       : exact.count == 0
                           ? stele_cli_fail(cli, STELE_CLI_MISSING, "nothing to remove: found no unenforced ACL")
                           : remove_acls(cli, client, &exact, document, list);
    stele_acl_set_free(&exact);
    stele_acls_free(acls);
    return status;
}

static int run(const struct stele_cli *cli, const struct stele_acl_line *line, enum stele_acl_use use,
               action_fn *action)
{
    struct stele_acl_set set;
    struct stele_document document;
    int status = stele_acl_set_read(cli, line, use, &set);
    struct stele_client *client = status == STELE_CLI_DONE ? stele_cli_client(cli, &status) : NULL;
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "acls");
    if (client != NULL)
        status = action(cli, client, &set, &document, list);
    stele_client_free(client);
    stele_acl_set_free(&set);
    const bool has_removed = use == STELE_ACL_TO_REMOVE && cJSON_GetArraySize(list) > 0; /* also after a failure */
    const int shown = stele_document_show(&document, cli, has_removed ? STELE_CLI_DONE : status,
                                          use == STELE_ACL_TO_EXPLAIN ? view_decision
                                          : line->is_unenforced       ? view_unenforced
                                                                      : view_acls);
    return status != STELE_CLI_DONE ? status : shown;
}

static int run_add(const struct stele_cli *cli, void *line)
{
    return run(cli, line, STELE_ACL_TO_ADD, add);
}

static int run_remove(const struct stele_cli *cli, void *line)
{
    const struct stele_acl_line *options = line;
    return run(cli, options, STELE_ACL_TO_REMOVE, options->is_unenforced ? remove_unenforced : remove_acls);
}

static int run_list(const struct stele_cli *cli, void *line)
{
    const struct stele_acl_line *options = line;
    return run(cli, options, STELE_ACL_TO_LIST, options->is_unenforced ? list_unenforced : list_acls);
}

static int run_explain(const struct stele_cli *cli, void *line)
{
    return run(cli, line, STELE_ACL_TO_EXPLAIN, explain);
}

#define LIST(name_, synonym_, value_, field, help_)                                                                    \
    {                                                                                                                  \
        .name = (name_), .synonym = (synonym_), .value = (value_), .kind = STELE_CLI_LIST,                             \
        .at = offsetof(struct stele_acl_line, field), .help = (help_)                                                  \
    }
#define FLAG(name_, field, help_)                                                                                      \
    {                                                                                                                  \
        .name = (name_), .kind = STELE_CLI_FLAG, .at = offsetof(struct stele_acl_line, field), .help = (help_)         \
    }
#define RESOURCE_OPTIONS                                                                                               \
    LIST("--topic", NULL, "NAME", topics, "a topic; '*' is every topic"),                                              \
        LIST("--group", NULL, "ID", groups, "a consumer group; '*' is every group"),                                   \
        FLAG("--cluster", is_cluster, "the cluster"),                                                                  \
        LIST("--transactional-id", NULL, "ID", transactional_ids, "a transactional id")
#define PRINCIPAL_OPTION LIST("--principal", NULL, "PRINCIPAL", principals, "a principal, such as User:alice or alice")
#define OPERATION_OPTION                                                                                               \
    LIST("--operation", NULL, "OPERATION", operations, "an operation, such as Read or DescribeConfigs")
#define UNENFORCED_OPTION                                                                                              \
    FLAG("--unenforced", is_unenforced, "only ACLs that can never match, such as with a host name")

/* `acl add` takes those after the first two. */
static const struct stele_cli_option change_options[] = {
    UNENFORCED_OPTION,
    PRINCIPAL_OPTION,
    LIST("--allow", "--allow-principal", "PRINCIPAL", allowed, "allow this principal; 'User:*' is everyone"),
    LIST("--deny", "--deny-principal", "PRINCIPAL", denied, "deny this principal, whatever else allows it"),
    LIST("--host", NULL, "ADDRESS", hosts, "only for clients at this IP address, or in a range: 192.0.2.0/24"),
    OPERATION_OPTION,
    FLAG("--producer", is_producer, "Write, Describe and Create on the topics"),
    FLAG("--consumer", is_consumer, "Read and Describe on the topics, and Read on the groups"),
    RESOURCE_OPTIONS,
    FLAG("--prefixed", is_prefixed, "the names are prefixes"),
    {.name = NULL},
};

static const struct stele_cli_option list_options[] = {
    PRINCIPAL_OPTION, RESOURCE_OPTIONS, UNENFORCED_OPTION, {.name = NULL}};

static const struct stele_cli_option explain_options[] = {
    PRINCIPAL_OPTION,
    LIST("--member-of", NULL, "NAME", memberships, "a group in the principal's OAuth token, such as Group:ops or ops"),
    OPERATION_OPTION,
    RESOURCE_OPTIONS,
    LIST("--host", NULL, "ADDRESS", hosts, "the client's IP address; without it, only ACLs for every host count"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_acl_add = {
    .name = "acl add",
    .arguments = "",
    .summary = "allow or deny operations on topics, groups or the cluster",
    .details =
        "Options can be repeated, and every combination becomes one ACL. The operations are Read, Write, Create, "
        "Delete, Alter, Describe, DescribeConfigs, AlterConfigs, ClusterAction, IdempotentWrite and All.",
    .options = change_options + 2,
    .line_bytes = sizeof(struct stele_acl_line),
    .run = run_add,
};

const struct stele_cli_command stele_cmd_acl_remove = {
    .name = "acl remove",
    .arguments = "",
    .summary = "remove ACLs, and print them",
    .details = "It takes the options of acl add. An omitted option matches everything: --principal alone removes "
               "all its ACLs, denies too. Without a match, it exits with 3.",
    .options = change_options,
    .line_bytes = sizeof(struct stele_acl_line),
    .run = run_remove,
};

const struct stele_cli_command stele_cmd_acl_list = {
    .name = "acl list",
    .arguments = "",
    .summary = "list ACLs",
    .details = "With a resource, it lists every ACL that covers it, including prefixes and the wildcard.",
    .options = list_options,
    .line_bytes = sizeof(struct stele_acl_line),
    .run = run_list,
};

const struct stele_cli_command stele_cmd_acl_explain = {
    .name = "acl explain",
    .arguments = "",
    .summary = "say whether a principal may perform an operation, and which rule decides",
    .details = "The exit code is 0 whether the operation is allowed or denied.",
    .options = explain_options,
    .required = "--principal --operation",
    .line_bytes = sizeof(struct stele_acl_line),
    .run = run_explain,
};
