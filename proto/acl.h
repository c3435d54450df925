/* ACL bindings and filters (AclBinding in stele.proto): validation, order, matching and names. Pure functions. */
#ifndef STELE_PROTO_ACL_H
#define STELE_PROTO_ACL_H

#include "proto/api.h"

/** The only name of the cluster resource, as in Kafka. */
#define STELE_CLUSTER_RESOURCE "kafka-cluster"
#define STELE_ANY_PRINCIPAL "User:*"

/** Without the terminating NUL. */
enum { STELE_ACL_NAME_BYTES_MAX = 1024, STELE_ACL_PRINCIPAL_BYTES_MAX = 1024, STELE_ACL_HOST_BYTES_MAX = 255 };

/** Why the binding cannot be stored, as a constant sentence. NULL: it is valid. */
const char *stele_acl_problem(const struct stele_acl_binding *binding);
/** The same for a filter. */
const char *stele_acl_filter_problem(const struct stele_acl_binding *filter);

/** Orders valid bindings by resource type, pattern type, name, principal, host, operation and permission. */
int stele_acl_compare(const struct stele_acl_binding *a, const struct stele_acl_binding *b);
/** Whether the filter selects the valid binding, by the rules of Kafka's AclBindingFilter. */
bool stele_acl_filter_matches(const struct stele_acl_binding *filter, const struct stele_acl_binding *binding);

/** An IP address in the form that bindings are compared with, which is Java's: IPv6 with all eight groups and no zone,
 * and an IPv4-mapped address as IPv4. Any other text is copied, and truncated if it is too long. */
void stele_acl_host(const char *address, char out_host[STELE_ACL_HOST_BYTES_MAX + 1]);

/* Kafka's names, such as "Topic" and "DescribeConfigs". Any other value is "Unknown". */
const char *stele_resource_type_name(enum stele_resource_type type);
const char *stele_operation_name(enum stele_operation operation);

/** The error for a denied operation on a resource of this type. */
enum stele_err stele_denial_of(enum stele_resource_type type);
/** Whether `err` is one of those. */
bool stele_is_denial(enum stele_err err);

#endif
