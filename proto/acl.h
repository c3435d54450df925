/* ACL bindings and filters (AclBinding in stele.proto): validation, order, matching and names. Pure functions. */
#ifndef STELE_PROTO_ACL_H
#define STELE_PROTO_ACL_H

#include "proto/acl_host.h"
#include "proto/api.h"

/** The only name of the cluster resource, as in Kafka. */
#define STELE_CLUSTER_RESOURCE "kafka-cluster"
#define STELE_ANY_PRINCIPAL "User:*"

/** Without the terminating NUL. */
enum { STELE_ACL_NAME_BYTES_MAX = 1024, STELE_ACL_PRINCIPAL_BYTES_MAX = 1024 };

/** From this feature level on, every node matches address ranges. Release 0.5 stores them and ignores them. */
enum { STELE_FEATURE_ACL_RANGES = 7 };
#define STELE_ACL_RANGES_REFUSAL                                                                                       \
    "an ACL with an address range needs feature level 7; upgrade every node, then run: stele cluster level 7"

/** From this feature level on, every node applies the ACLs for the groups of an OAuth token, such as "Group:ops". */
enum { STELE_FEATURE_TOKEN_GROUPS = 7 };
#define STELE_GROUP_PREFIX "Group:"
#define STELE_ACL_GROUPS_REFUSAL                                                                                       \
    "an ACL for a group needs feature level 7; upgrade every node, then run: stele cluster level 7"
bool stele_principal_is_group(const char *principal);

/** Why the binding is malformed, as a constant sentence. NULL: it is valid, as every stored binding is. */
const char *stele_acl_problem(const struct stele_acl_binding *binding);
/** Why no request can match the binding, or why it is malformed. NULL: it is enforced. */
const char *stele_acl_no_match_reason(const struct stele_acl_binding *binding);
/** Why the binding must not be created: it is malformed, or it is a deny that no request can match, which would leave
 * open what it seems to close. Earlier releases stored such denies. NULL: it may be created. */
const char *stele_acl_refusal(const struct stele_acl_binding *binding);
/** Why the filter is malformed. NULL: it is valid. */
const char *stele_acl_filter_problem(const struct stele_acl_binding *filter);

/** Orders valid bindings by resource type, pattern type, name, principal, host, operation and permission. */
int stele_acl_compare(const struct stele_acl_binding *a, const struct stele_acl_binding *b);
/** Whether the filter selects the valid binding, by the rules of Kafka's AclBindingFilter. */
bool stele_acl_filter_matches(const struct stele_acl_binding *filter, const struct stele_acl_binding *binding);

/* Kafka's names, such as "Topic" and "DescribeConfigs". Any other value is "Unknown". */
const char *stele_resource_type_name(enum stele_resource_type type);
const char *stele_operation_name(enum stele_operation operation);

/** The error for a denied operation on a resource of this type. */
enum stele_err stele_denial_of(enum stele_resource_type type);
/** Whether `err` is one of those. */
bool stele_is_denial(enum stele_err err);

#endif
