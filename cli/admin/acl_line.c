#include "cli/admin/acl_line.h"

#include "base/utf8.h"
#include "cli/common/options.h"
#include "proto/acl.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ACLS_MAX = 10000 };

#define BIT(operation) (1U << STELE_ACL_##operation)

struct reading {
    const struct stele_cli *cli;
    const struct stele_acl_line *line;
    enum stele_acl_use use;
    struct stele_acl_set *set;
    int status;

    /* A filter without principals or hosts has one NULL. */
    const char *principals[6 * STELE_CLI_LIST_MAX], *hosts[2 * STELE_CLI_LIST_MAX];
    int permissions[6 * STELE_CLI_LIST_MAX];
    size_t principal_count, host_count;
    unsigned operations; /* of --operation, as bits */
};

static void refuse(struct reading *reading, const char *why)
{
    if (reading->status == STELE_CLI_DONE)
        reading->status = stele_cli_fail(reading->cli, STELE_CLI_USAGE, "%s", why);
}

static const char *keep(struct reading *reading, const char *prefix, const char *text)
{
    size_t bytes = strlen(prefix) + strlen(text) + 1;
    char *kept = malloc(bytes);
    if (kept == NULL) {
        reading->status = stele_cli_fail(reading->cli, STELE_CLI_FAILED, "out of memory");
        return "";
    }
    (void)snprintf(kept, bytes, "%s%s", prefix, text);
    reading->set->texts[reading->set->text_count++] = kept;
    return kept;
}

static void add_principal(struct reading *reading, const char *principal, int permission)
{
    reading->permissions[reading->principal_count] = permission;
    reading->principals[reading->principal_count++] = principal;
}

/* In system:serviceaccount:shop:billing, "system" is no type. Kafka stores ACLs of any type, though, so a filter has
 * both readings. A new ACL takes the text as it is, unless it is such a name of Kubernetes. */
static void read_principals(struct reading *reading, const struct stele_cli_list *list, int permission)
{
    for (size_t i = 0; i < list->count; i++) {
        const char *text = list->items[i];
        const bool has_colon = strchr(text, ':') != NULL;
        const bool has_type = strncmp(text, "User:", strlen("User:")) == 0 || stele_principal_is_group(text);
        const bool is_new = reading->use == STELE_ACL_TO_ADD;
        const bool is_account = strncmp(text, "system:serviceaccount:", strlen("system:serviceaccount:")) == 0;
        const bool is_only_name =
            !has_colon || (is_new && is_account) || (!has_type && reading->use == STELE_ACL_TO_EXPLAIN);
        if (text[0] == 0)
            refuse(reading, "a principal is empty");
        if (is_only_name || (!has_type && !is_new))
            add_principal(reading, keep(reading, "User:", text), permission);
        if (!is_only_name)
            add_principal(reading, text, permission);
    }
}

static void read_memberships(struct reading *reading)
{
    const struct stele_cli_list *list = &reading->line->memberships;
    for (size_t i = 0; i < list->count; i++) {
        const bool has_type = strncmp(list->items[i], "Group:", strlen("Group:")) == 0;
        if (list->items[i][0] == 0)
            refuse(reading, "--member-of is empty");
        reading->set->memberships[i] = keep(reading, has_type ? "" : "Group:", list->items[i]);
    }
}

/* A mirror of release 0.5 may have stored any spelling of an address, so a removal names both. */
static void read_hosts(struct reading *reading)
{
    const struct stele_cli_list *hosts = &reading->line->hosts;
    for (size_t i = 0; i < hosts->count; i++) {
        char host[STELE_ACL_HOST_BYTES_MAX + 1];
        stele_acl_host(hosts->items[i], host);
        if (reading->use != STELE_ACL_TO_REMOVE && stele_acl_host_problem(host) != NULL)
            refuse(reading, stele_acl_host_problem(host));
        if (reading->use == STELE_ACL_TO_EXPLAIN && stele_acl_host_is_range(host))
            refuse(reading, "--host takes the address of one client, not a range");
        if (reading->use == STELE_ACL_TO_REMOVE && strcmp(host, hosts->items[i]) != 0)
            reading->hosts[reading->host_count++] = hosts->items[i];
        reading->hosts[reading->host_count++] = keep(reading, "", host);
    }
    if (reading->host_count == 0)
        reading->hosts[reading->host_count++] = reading->use == STELE_ACL_TO_ADD ? "*" : NULL;
}

/* describe-configs and DESCRIBE_CONFIGS spell DescribeConfigs too. */
static bool spells(const char *text, const char *name)
{
    for (; *text != 0; text++) {
        if (*text != '-' && *text != '_' && tolower((unsigned char)*text) != tolower((unsigned char)*name++))
            return false;
    }
    return *name == 0;
}

static void read_operations(struct reading *reading)
{
    const struct stele_cli_list *list = &reading->line->operations;
    for (size_t i = 0; i < list->count; i++) {
        int operation = STELE_OPERATION_TWO_PHASE_COMMIT;
        while (operation > STELE_ACL_ANY &&
               !spells(list->items[i], stele_operation_name((enum stele_operation)operation)))
            operation--;
        if (operation == STELE_ACL_ANY)
            refuse(reading, "--operation takes Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, "
                            "AlterConfigs, ClusterAction, IdempotentWrite or All");
        reading->operations |= 1U << operation;
    }
}

static void check(struct reading *reading)
{
    const struct stele_acl_line *line = reading->line;
    const size_t resources = line->topics.count + line->groups.count + line->transactional_ids.count + line->is_cluster;
    const bool has_role = line->is_producer || line->is_consumer;
    if (has_role && line->operations.count > 0)
        refuse(reading, "give either --operation, or --producer and --consumer");
    if (has_role && (line->topics.count == 0 || line->is_cluster))
        refuse(reading, "--producer and --consumer need --topic, and do not take --cluster");
    if (has_role && line->is_consumer != (line->groups.count > 0))
        refuse(reading,
               line->is_consumer ? "--consumer needs --group; '*' means every group" : "--group needs --consumer");
    if (has_role && !line->is_producer && line->transactional_ids.count > 0)
        refuse(reading, "--transactional-id needs --producer");
    if (reading->use == STELE_ACL_TO_ADD && reading->principal_count == 0)
        refuse(reading, "give --allow or --deny with a principal, such as User:alice");
    if (reading->use == STELE_ACL_TO_ADD && resources == 0)
        refuse(reading, "give --topic, --group, --cluster or --transactional-id");
    if (reading->use == STELE_ACL_TO_ADD && !has_role && line->operations.count == 0)
        refuse(reading, "give --operation, --producer or --consumer");
    if (reading->use == STELE_ACL_TO_REMOVE && resources + reading->principal_count == 0 && !line->is_unenforced)
        refuse(reading, "give a principal, a resource or --unenforced");
    if (reading->use == STELE_ACL_TO_EXPLAIN &&
        (resources != 1 || reading->principal_count != 1 || line->operations.count != 1 || line->hosts.count > 1))
        refuse(reading, "give one --principal, one --operation and one resource, and at most one --host");
}

static struct stele_acl_binding binding_of(const struct stele_acl *acl)
{
    return (struct stele_acl_binding){.resource_type = (enum stele_resource_type)acl->resource_type,
                                      .name = acl->name,
                                      .pattern_type = (enum stele_pattern_type)acl->pattern_type,
                                      .principal = acl->principal,
                                      .host = acl->host,
                                      .operation = (enum stele_operation)acl->operation,
                                      .permission = (enum stele_permission)acl->permission};
}

const char *stele_acl_why_unenforced(const struct stele_acl *acl)
{
    const struct stele_acl_binding binding = binding_of(acl);
    return stele_acl_no_match_reason(&binding);
}

int stele_acl_order(const void *left, const void *right)
{
    const struct stele_acl_binding a = binding_of(left), b = binding_of(right);
    return stele_acl_compare(&a, &b);
}

/* NULL: nothing is odd. A certificate's distinguished name has '=', and may have commas and a '*'. */
static const char *oddity_of(const char *name)
{
    const size_t length = strlen(name);
    const bool is_distinguished = strchr(name, '=') != NULL;
    if (length == 0)
        return "has an empty name";
    if (name[0] == ' ' || name[length - 1] == ' ')
        return "has a blank before or after the name; remove it";
    for (size_t i = 0; i < length; i++)
        if (stele_utf8_control((const uint8_t *)name + i, length - i) > 0 || strncmp(name + i, "\xc2\xa0", 2) == 0)
            return "has an invisible character or a no-break space; remove it";
    if (strstr(name, "User:") != NULL || (!is_distinguished && strpbrk(name, ",;") != NULL))
        return "is taken as one name; give each name separately";
    if (!is_distinguished && length > 1 && strchr(name, '*') != NULL)
        return "is no pattern; '*' means everyone only if it stands alone";
    return NULL;
}

void stele_acl_warn_of_name(const struct stele_cli *cli, const char *name)
{
    const bool has_type = strncmp(name, "User:", strlen("User:")) == 0 || stele_principal_is_group(name);
    const char *oddity = oddity_of(has_type ? name + strcspn(name, ":") + 1 : name);
    if (oddity != NULL)
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "warning: names must match exactly, and \"%.300s\" %s", name, oddity);
}

void stele_acl_warn_of_principals(const struct stele_cli *cli, const struct stele_acl_line *line)
{
    for (size_t i = 0; i < line->allowed.count; i++)
        stele_acl_warn_of_name(cli, line->allowed.items[i]);
    for (size_t i = 0; i < line->denied.count; i++)
        stele_acl_warn_of_name(cli, line->denied.items[i]);
}

/* One line can stand for many ACLs, so the message names the one that it is about. */
static void check_new_acl(struct reading *reading, const struct stele_acl *acl)
{
    const struct stele_acl_binding binding = binding_of(acl);
    const char *refusal = stele_acl_refusal(&binding), *why = stele_acl_no_match_reason(&binding);
    if (why == NULL || (refusal == NULL && reading->line->omits_warnings))
        return;
    reading->status =
        stele_cli_fail(reading->cli, refusal != NULL ? STELE_CLI_USAGE : STELE_CLI_DONE, "%s%s on %s %s for %s%s: %s",
                       refusal != NULL ? "" : "warning: ", stele_operation_name(binding.operation),
                       stele_resource_type_name(binding.resource_type), acl->name, acl->principal,
                       refusal != NULL ? "" : " can never match", why);
}

static void append(struct reading *reading, const struct stele_acl *acl)
{
    struct stele_acl_set *set = reading->set;
    if (reading->use == STELE_ACL_TO_ADD && reading->status == STELE_CLI_DONE)
        check_new_acl(reading, acl);
    if (set->count == ACLS_MAX)
        refuse(reading, "the options combine to more than 10,000 ACLs; split the command");
    else
        set->acls[set->count++] = *acl;
}

static int pattern_of(const struct reading *reading, int type, const char *name)
{
    if (reading->line->is_prefixed && type != STELE_ACL_CLUSTER)
        return STELE_ACL_PREFIXED;
    return name == NULL ? STELE_ACL_ANY : reading->use == STELE_ACL_TO_LIST ? STELE_ACL_MATCH : STELE_ACL_LITERAL;
}

static void add_resource(struct reading *reading, int type, const char *name, unsigned of_roles)
{
    const unsigned operations = (reading->operations | of_roles) != 0 ? reading->operations | of_roles : BIT(ANY);
    struct stele_acl acl = {.resource_type = type, .name = name, .pattern_type = pattern_of(reading, type, name)};
    if (reading->use == STELE_ACL_TO_ADD && acl.pattern_type == STELE_ACL_PREFIXED && name != NULL &&
        strchr(name, '*') != NULL)
        refuse(reading, strcmp(name, "*") == 0 ? "'*' means every name only without --prefixed"
                                               : "a prefix is taken literally, so leave out the '*'");
    for (size_t i = 0; i < reading->principal_count * reading->host_count; i++) {
        acl.principal = reading->principals[i / reading->host_count];
        acl.permission = reading->permissions[i / reading->host_count];
        acl.host = reading->hosts[i % reading->host_count];
        for (acl.operation = 0; operations >> acl.operation != 0; acl.operation++) {
            if ((operations >> acl.operation & 1) != 0)
                append(reading, &acl);
        }
    }
}

static void add_resources(struct reading *reading, int type, const struct stele_cli_list *names, unsigned of_roles)
{
    for (size_t i = 0; i < names->count; i++)
        add_resource(reading, type, names->items[i], of_roles);
}

int stele_acl_set_read(const struct stele_cli *cli, const struct stele_acl_line *line, enum stele_acl_use use,
                       struct stele_acl_set *out_set)
{
    struct reading reading = {.cli = cli, .line = line, .use = use, .set = out_set};
    *out_set = (struct stele_acl_set){.line = line, .acls = calloc(ACLS_MAX, sizeof(*out_set->acls))};
    if (out_set->acls == NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    read_principals(&reading, &line->allowed, STELE_ACL_ALLOW);
    read_principals(&reading, &line->denied, STELE_ACL_DENY);
    read_principals(&reading, &line->principals, STELE_ACL_ANY);
    read_memberships(&reading);
    read_hosts(&reading);
    read_operations(&reading);
    check(&reading);
    if (reading.principal_count == 0)
        reading.permissions[reading.principal_count++] = STELE_ACL_ANY;

    /* The shortcuts stand for the same ACLs as in kafka-acls. */
    const unsigned writes = line->is_producer ? BIT(WRITE) | BIT(DESCRIBE) : 0,
                   reads = line->is_consumer ? BIT(READ) : 0;
    add_resources(&reading, STELE_ACL_TOPIC, &line->topics,
                  (writes != 0 ? writes | BIT(CREATE) : 0) | (reads != 0 ? reads | BIT(DESCRIBE) : 0));
    add_resources(&reading, STELE_ACL_GROUP, &line->groups, reads);
    add_resources(&reading, STELE_ACL_TRANSACTIONAL_ID, &line->transactional_ids, writes);
    if (line->is_cluster)
        add_resource(&reading, STELE_ACL_CLUSTER, STELE_CLUSTER_RESOURCE, 0);
    if (out_set->count == 0)
        add_resource(&reading, STELE_ACL_ANY, NULL, 0);
    if (use == STELE_ACL_TO_ADD && reading.status == STELE_CLI_DONE && !line->omits_warnings)
        stele_acl_warn_of_principals(cli, line);
    return reading.status;
}

/* Values that select nothing. */

typedef bool has_fn(const struct stele_acl *acl, int kind, const char *value);

static bool has_principal(const struct stele_acl *acl, int permission, const char *value)
{
    static const char prefix[] = "User:";
    return (permission == STELE_ACL_ANY || acl->permission == permission) &&
           (strcmp(acl->principal, value) == 0 || (strncmp(acl->principal, prefix, strlen(prefix)) == 0 &&
                                                   strcmp(acl->principal + strlen(prefix), value) == 0));
}

static bool has_host(const struct stele_acl *acl, int unused, const char *value)
{
    char host[STELE_ACL_HOST_BYTES_MAX + 1];
    (void)unused;
    stele_acl_host(value, host);
    return strcmp(acl->host, value) == 0 || strcmp(acl->host, host) == 0;
}

static bool has_resource(const struct stele_acl *acl, int type, const char *value)
{
    return acl->resource_type == type && strcmp(acl->name, value) == 0;
}

int stele_acl_line_check_removed(const struct stele_cli *cli, const struct stele_acl_line *line,
                                 const struct stele_acls *removed)
{
    const struct {
        const char *option;
        const struct stele_cli_list *values;
        has_fn *has;
        int kind;
    } rows[] = {{"--principal", &line->principals, has_principal, STELE_ACL_ANY},
                {"--allow", &line->allowed, has_principal, STELE_ACL_ALLOW},
                {"--deny", &line->denied, has_principal, STELE_ACL_DENY},
                {"--host", &line->hosts, has_host, 0},
                {"--topic", &line->topics, has_resource, STELE_ACL_TOPIC},
                {"--group", &line->groups, has_resource, STELE_ACL_GROUP},
                {"--transactional-id", &line->transactional_ids, has_resource, STELE_ACL_TRANSACTIONAL_ID}};
    int status = STELE_CLI_DONE;
    for (size_t row = 0; row < STELE_ARRAY_LEN(rows); row++) {
        for (size_t i = 0; i < rows[row].values->count; i++) {
            const char *value = rows[row].values->items[i];
            size_t at = 0;
            while (at < removed->acl_count && !rows[row].has(removed->acls[at], rows[row].kind, value))
                at++;
            if (at == removed->acl_count)
                status = stele_cli_fail(cli, STELE_CLI_MISSING, "no ACL was removed for %s %s; see stele acl list",
                                        rows[row].option, value);
        }
    }
    return status;
}

void stele_acl_set_free(struct stele_acl_set *set)
{
    for (size_t i = 0; i < set->text_count; i++)
        free(set->texts[i]);
    free(set->acls);
}
