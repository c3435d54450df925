#include "proto/acl.h"

#include "base/types.h"

#include "proto/sasl.h"

#include <string.h>

static const char *const resource_names[] = {"Unknown",         "Any", "Topic", "Group", "Cluster", "TransactionalId",
                                             "DelegationToken", "User"};
static const char *const operation_names[] = {"Unknown",
                                              "Any",
                                              "All",
                                              "Read",
                                              "Write",
                                              "Create",
                                              "Delete",
                                              "Alter",
                                              "Describe",
                                              "ClusterAction",
                                              "DescribeConfigs",
                                              "AlterConfigs",
                                              "IdempotentWrite",
                                              "CreateTokens",
                                              "DescribeTokens",
                                              "TwoPhaseCommit"};

const char *stele_resource_type_name(enum stele_resource_type type)
{
    return resource_names[(size_t)type < STELE_ARRAY_LEN(resource_names) ? type : 0];
}

const char *stele_operation_name(enum stele_operation operation)
{
    return operation_names[(size_t)operation < STELE_ARRAY_LEN(operation_names) ? operation : 0];
}

static bool is_in(unsigned value, unsigned first, unsigned last)
{
    return value >= first && value <= last;
}

static bool has_length(const char *text, size_t max)
{
    return text != NULL && text[0] != 0 && strlen(text) <= max;
}

const char *stele_acl_problem(const struct stele_acl_binding *binding)
{
    if (!is_in(binding->resource_type, STELE_RESOURCE_TOPIC, STELE_RESOURCE_USER))
        return "an ACL needs a resource type, such as Topic, Group or Cluster";
    if (!is_in(binding->pattern_type, STELE_PATTERN_LITERAL, STELE_PATTERN_PREFIXED))
        return "the pattern type of an ACL must be literal or prefixed";
    if (!is_in(binding->operation, STELE_OPERATION_ALL, STELE_OPERATION_TWO_PHASE_COMMIT))
        return "an ACL needs an operation, such as Read, Write or All";
    if (!is_in(binding->permission, STELE_PERMISSION_DENY, STELE_PERMISSION_ALLOW))
        return "the permission of an ACL must be allow or deny";
    if (!has_length(binding->name, STELE_ACL_NAME_BYTES_MAX))
        return "the resource name of an ACL must have 1 to 1024 bytes; * means every name";
    if (binding->resource_type == STELE_RESOURCE_CLUSTER && strcmp(binding->name, STELE_CLUSTER_RESOURCE) != 0)
        return "the only valid name of the Cluster resource is " STELE_CLUSTER_RESOURCE;
    if (!has_length(binding->principal, STELE_ACL_PRINCIPAL_BYTES_MAX) || strchr(binding->principal, ':') == NULL)
        return "the principal of an ACL must be TYPE:NAME, such as User:alice, with at most 1024 bytes";
    if (!has_length(binding->host, STELE_ACL_HOST_BYTES_MAX))
        return "the host of an ACL must be an IP address, a range, or * for every host";
    return NULL;
}

static const char *name_problem(const struct stele_acl_binding *binding)
{
    enum { TOPIC_BYTES_MAX = 249, GROUP_BYTES_MAX = 255 };
    static const char legal[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    const size_t length = strlen(binding->name);
    if (binding->pattern_type == STELE_PATTERN_LITERAL && strcmp(binding->name, "*") == 0)
        return NULL;
    if (binding->resource_type == STELE_RESOURCE_TOPIC && strchr(binding->name, '*') != NULL)
        return "* stands only alone, in a literal ACL; for all topics with a prefix, use a prefixed ACL without *";
    if (binding->resource_type == STELE_RESOURCE_TOPIC &&
        (length > TOPIC_BYTES_MAX || strspn(binding->name, legal) < length))
        return "no topic can have this name: it has at most 249 ASCII letters, digits, '.', '_' and '-'";
    if (binding->resource_type == STELE_RESOURCE_GROUP && length > GROUP_BYTES_MAX)
        return "no group can have this id: it has at most 255 bytes";
    return NULL;
}

#define BIT(operation) (1U << STELE_OPERATION_##operation)

/* A Deny of an operation that its resource does not have would protect nothing. Such an Allow is accepted as in Kafka,
 * where provisioning tools create it: it may imply Describe, and it ends allow.everyone.if.no.acl.found. */
static const char *operation_problem(const struct stele_acl_binding *binding)
{
    const unsigned configs = BIT(DESCRIBE_CONFIGS) | BIT(ALTER_CONFIGS),
                   changes = BIT(CREATE) | BIT(DELETE) | BIT(ALTER);
    const enum stele_resource_type type = binding->resource_type;
    const unsigned own = type == STELE_RESOURCE_TOPIC   ? configs | changes | BIT(READ) | BIT(WRITE)
                         : type == STELE_RESOURCE_GROUP ? configs | BIT(READ) | BIT(DELETE)
                         : type == STELE_RESOURCE_CLUSTER
                             ? configs | changes | BIT(CLUSTER_ACTION) | BIT(IDEMPOTENT_WRITE)
                             : BIT(WRITE);
    if (type > STELE_RESOURCE_TRANSACTIONAL_ID || binding->operation > STELE_OPERATION_IDEMPOTENT_WRITE)
        return "delegation tokens and two-phase commit are not supported, so no request is checked against this ACL";
    if (binding->permission == STELE_PERMISSION_DENY &&
        ((own | BIT(ALL) | BIT(DESCRIBE)) >> binding->operation & 1) == 0)
        return "no request needs this operation on this type of resource, so the ACL would deny nothing; deny it on "
               "the resource that it applies to, such as Write on the topic *";
    return NULL;
}

bool stele_principal_is_group(const char *principal)
{
    return strncmp(principal, STELE_GROUP_PREFIX, strlen(STELE_GROUP_PREFIX)) == 0;
}

static const char *principal_problem(const char *principal)
{
    static const char user[] = "User:";
    if (stele_principal_is_group(principal))
        return stele_user_problem(principal + strlen(STELE_GROUP_PREFIX)) != NULL
                   ? "no token can have this group: a name has 1 to 255 bytes of UTF-8; for everyone, use User:*"
                   : NULL;
    return strncmp(principal, user, strlen(user)) != 0
               ? "the principal must be User:NAME or Group:NAME, because no client has a principal of another type"
               : NULL;
}

const char *stele_acl_no_match_reason(const struct stele_acl_binding *binding)
{
    const char *problem = stele_acl_problem(binding);
    if (problem == NULL)
        problem = principal_problem(binding->principal);
    if (problem == NULL)
        problem = stele_acl_host_problem(binding->host);
    if (problem == NULL)
        problem = operation_problem(binding);
    return problem != NULL ? problem : name_problem(binding);
}

const char *stele_acl_refusal(const struct stele_acl_binding *binding)
{
    return binding->permission == STELE_PERMISSION_ALLOW ? stele_acl_problem(binding)
                                                         : stele_acl_no_match_reason(binding);
}

const char *stele_acl_filter_problem(const struct stele_acl_binding *filter)
{
    bool is_known = is_in(filter->resource_type, STELE_RESOURCE_ANY, STELE_RESOURCE_USER) &&
                    is_in(filter->pattern_type, STELE_PATTERN_ANY, STELE_PATTERN_PREFIXED) &&
                    is_in(filter->operation, STELE_OPERATION_ANY, STELE_OPERATION_TWO_PHASE_COMMIT) &&
                    is_in(filter->permission, STELE_PERMISSION_ANY, STELE_PERMISSION_ALLOW);
    return is_known ? NULL : "an ACL filter has an unknown resource type, pattern type, operation or permission";
}

int stele_acl_compare(const struct stele_acl_binding *a, const struct stele_acl_binding *b)
{
    int order = (int)a->resource_type - (int)b->resource_type;
    if (order == 0)
        order = (int)a->pattern_type - (int)b->pattern_type;
    if (order == 0)
        order = strcmp(a->name, b->name);
    if (order == 0)
        order = strcmp(a->principal, b->principal);
    if (order == 0)
        order = strcmp(a->host, b->host);
    if (order == 0)
        order = (int)a->operation - (int)b->operation;
    return order != 0 ? order : (int)a->permission - (int)b->permission;
}

static bool text_matches(const char *wanted, const char *text)
{
    return wanted == NULL || strcmp(wanted, text) == 0;
}

static bool pattern_matches(const struct stele_acl_binding *filter, const struct stele_acl_binding *binding)
{
    if (filter->pattern_type != STELE_PATTERN_MATCH)
        return (filter->pattern_type == STELE_PATTERN_ANY || filter->pattern_type == binding->pattern_type) &&
               text_matches(filter->name, binding->name);
    if (filter->name == NULL)
        return true;
    if (binding->pattern_type == STELE_PATTERN_PREFIXED)
        return strncmp(filter->name, binding->name, strlen(binding->name)) == 0;
    return strcmp(binding->name, filter->name) == 0 || strcmp(binding->name, "*") == 0;
}

bool stele_acl_filter_matches(const struct stele_acl_binding *filter, const struct stele_acl_binding *binding)
{
    return (filter->resource_type == STELE_RESOURCE_ANY || filter->resource_type == binding->resource_type) &&
           (filter->operation == STELE_OPERATION_ANY || filter->operation == binding->operation) &&
           (filter->permission == STELE_PERMISSION_ANY || filter->permission == binding->permission) &&
           pattern_matches(filter, binding) && text_matches(filter->principal, binding->principal) &&
           text_matches(filter->host, binding->host);
}

enum stele_err stele_denial_of(enum stele_resource_type type)
{
    return type == STELE_RESOURCE_TOPIC              ? STELE_TOPIC_AUTHORIZATION_FAILED
           : type == STELE_RESOURCE_GROUP            ? STELE_GROUP_AUTHORIZATION_FAILED
           : type == STELE_RESOURCE_TRANSACTIONAL_ID ? STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
                                                     : STELE_CLUSTER_AUTHORIZATION_FAILED;
}

bool stele_is_denial(enum stele_err err)
{
    return err == STELE_TOPIC_AUTHORIZATION_FAILED || err == STELE_GROUP_AUTHORIZATION_FAILED ||
           err == STELE_CLUSTER_AUTHORIZATION_FAILED || err == STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}
