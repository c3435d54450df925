#include "proto/acl.h"

#include "base/types.h"

#include <stdio.h>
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
        return "the host of an ACL must be an IP address, or * for every host";
    return NULL;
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

/* Reads up to eight groups that single colons separate, and returns how many. */
static int read_groups(const char **inout_at, unsigned out_groups[8])
{
    static const char digits[] = "0123456789abcdefABCDEF";
    int count = 0;
    for (const char *at = *inout_at; count < 8 && is_in((unsigned)strspn(at, digits), 1, 4); at++) {
        for (out_groups[count] = 0; strspn(at, digits) > 0; at++)
            out_groups[count] = out_groups[count] * 16 + (unsigned)(*at <= '9' ? *at - '0' : (*at | 0x20) - 'a' + 10);
        count++;
        *inout_at = at;
        if (*at != ':')
            break;
    }
    return count;
}

void stele_acl_host(const char *address, char out_host[STELE_ACL_HOST_BYTES_MAX + 1])
{
    enum { BYTES = STELE_ACL_HOST_BYTES_MAX + 1 };
    static const char mapped[] = "::ffff:";
    unsigned groups[8] = {0}, tail[8];
    const char *at = address;
    int count = read_groups(&at, groups), tail_count = 0;
    bool has_gap = strncmp(at, "::", 2) == 0;
    if (has_gap) {
        at += 2;
        tail_count = read_groups(&at, tail);
    }
    if ((*at != 0 && *at != '%') || (has_gap ? count + tail_count >= 8 : count != 8)) {
        bool is_mapped = strncmp(address, mapped, strlen(mapped)) == 0 && strchr(address, '.') != NULL;
        (void)snprintf(out_host, BYTES, "%s", is_mapped ? address + strlen(mapped) : address);
        return;
    }
    for (int i = 0; i < tail_count; i++)
        groups[8 - tail_count + i] = tail[i];
    (void)snprintf(out_host, BYTES, "%x:%x:%x:%x:%x:%x:%x:%x", groups[0], groups[1], groups[2], groups[3], groups[4],
                   groups[5], groups[6], groups[7]);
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
