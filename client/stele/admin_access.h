/* libstele: users, ACLs and quotas. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_ACCESS_H
#define STELE_STELE_ADMIN_ACCESS_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

/* SASL users. Changes need feature level 5 (otherwise STELE_ERR_UNSUPPORTED_VERSION). The library computes a salted
 * hash of the password and sends only that. A connection of a user is closed at its next request after its password is
 * replaced or deleted. */

struct stele_credential_info {
    const char *user;
    const char *mechanism; /* "SCRAM-SHA-256" or "SCRAM-SHA-512" */
    int32_t iterations;
    bool is_from_file; /* it is in the responding node's sasl.credentials.file, and these calls cannot change it */
};

struct stele_users {
    size_t credential_count;
    const struct stele_credential_info *const *credentials; /* sorted by user */
};

/** `user` has 1 to 255 bytes and `password` 1 to 1024. `mechanism` is "SCRAM-SHA-256", "SCRAM-SHA-512", or NULL for
 * both; PLAIN works with either. `iterations` is 4096 to 16384, or 0 for 4096. STELE_ERR_DUPLICATE_RESOURCE: the user
 * exists. */
STELE_EXPORT struct stele_result stele_user_create(struct stele_client *client, const char *user, const char *password,
                                                   const char *mechanism, int32_t iterations);
/** The same for an existing user (otherwise STELE_ERR_RESOURCE_NOT_FOUND). It replaces the credentials of all
 * mechanisms. */
STELE_EXPORT struct stele_result stele_user_set_password(struct stele_client *client, const char *user,
                                                         const char *password, const char *mechanism,
                                                         int32_t iterations);
/** STELE_ERR_RESOURCE_NOT_FOUND: there is no such user. */
STELE_EXPORT struct stele_result stele_user_delete(struct stele_client *client, const char *user);
STELE_EXPORT struct stele_result stele_user_list(struct stele_client *client, struct stele_users **out_users);
STELE_EXPORT void stele_users_free(struct stele_users *users);

/** How a node would treat a login with an OAuth token. */
struct stele_token_description {
    bool is_valid;
    const char *reason;   /* why it is refused; "" for a valid token */
    const char *listener; /* whose settings decided */
    /* The rest is for a valid token; otherwise "", none or -1. */
    const char *principal; /* such as "User:alice" */
    size_t group_count;
    const char *const *groups; /* such as "Group:ops" */
    const char *key_id;
    int64_t expiry_ms;
    int64_t session_lifetime_ms; /* of a login now */
};

/** A refused token is no error. `listener` may be NULL for the connection's own, or else the first that offers
 * OAUTHBEARER. It needs Describe on the cluster. STELE_ERR_UNSUPPORTED_SASL_MECHANISM: the listener does not offer
 * OAUTHBEARER. */
STELE_EXPORT struct stele_result stele_user_check_token(struct stele_client *client, const char *token,
                                                        const char *listener,
                                                        struct stele_token_description **out_description);
STELE_EXPORT void stele_token_description_free(struct stele_token_description *token);

/* ACLs. They need feature level 5, and nodes with an authorizer (otherwise STELE_ERR_SECURITY_DISABLED). Any call of
 * this library that is denied fails at once with STELE_ERR_TOPIC_AUTHORIZATION_FAILED,
 * STELE_ERR_GROUP_AUTHORIZATION_FAILED or STELE_ERR_CLUSTER_AUTHORIZATION_FAILED, and a text that names the missing
 * right. The numbers are Kafka's. */

enum { STELE_ACL_ANY = 1 }; /* in a filter, for each of the four numbers */
enum { STELE_ACL_TOPIC = 2, STELE_ACL_GROUP = 3, STELE_ACL_CLUSTER = 4, STELE_ACL_TRANSACTIONAL_ID = 5 };
/** MATCH is for filters: it selects every pattern that covers the name. */
enum { STELE_ACL_MATCH = 2, STELE_ACL_LITERAL = 3, STELE_ACL_PREFIXED = 4 };
enum {
    STELE_ACL_ALL = 2,
    STELE_ACL_READ = 3,
    STELE_ACL_WRITE = 4,
    STELE_ACL_CREATE = 5,
    STELE_ACL_DELETE = 6,
    STELE_ACL_ALTER = 7,
    STELE_ACL_DESCRIBE = 8,
    STELE_ACL_CLUSTER_ACTION = 9,
    STELE_ACL_DESCRIBE_CONFIGS = 10,
    STELE_ACL_ALTER_CONFIGS = 11,
    STELE_ACL_IDEMPOTENT_WRITE = 12
};
enum { STELE_ACL_DENY = 2, STELE_ACL_ALLOW = 3 };

/** An ACL, or a filter. In a filter, NULL selects every string. */
struct stele_acl {
    int resource_type;
    const char *name; /* "kafka-cluster" for the cluster; the literal "*" covers every name */
    int pattern_type;
    const char *principal; /* such as "User:alice"; "User:*": everyone */
    const char *host;      /* an IP address; "*": every host */
    int operation;
    int permission;
};

struct stele_acls {
    size_t acl_count;
    const struct stele_acl *const *acls;
};

enum {
    STELE_ACL_BY_SUPER_USER = 1,
    STELE_ACL_BY_ACL = 2,
    STELE_ACL_BY_NO_MATCH = 3, /* the resource has ACLs, but none allows this */
    STELE_ACL_BY_NO_ACL = 4    /* it has none, so allow.everyone.if.no.acl.found decides */
};

struct stele_acl_decision {
    bool is_allowed;
    int reason;                  /* a STELE_ACL_BY_ value */
    const struct stele_acl *acl; /* with STELE_ACL_BY_ACL, the one that decides; otherwise NULL */
};

/** Creating an ACL that exists is no error. STELE_ERR_INVALID_REQUEST: one is not valid; STELE_ERR_POLICY_VIOLATION: a
 * limit is exceeded. */
STELE_EXPORT struct stele_result stele_acl_create(struct stele_client *client, const struct stele_acl *acls,
                                                  size_t count);
/** Lists the ACLs that any of the filters selects, sorted by resource and principal. */
STELE_EXPORT struct stele_result stele_acl_list(struct stele_client *client, const struct stele_acl *filters,
                                                size_t count, struct stele_acls **out_acls);
/** Deletes the ACLs that any of the filters selects. *out_deleted has an ACL once for each filter that selected it. */
STELE_EXPORT struct stele_result stele_acl_delete(struct stele_client *client, const struct stele_acl *filters,
                                                  size_t count, struct stele_acls **out_deleted);
STELE_EXPORT void stele_acls_free(struct stele_acls *acls);
/** Asks a node how it would decide. The pattern type and permission of `access` are not used; its host may be NULL. */
STELE_EXPORT struct stele_result stele_acl_explain(struct stele_client *client, const struct stele_acl *access,
                                                   struct stele_acl_decision **out_decision);
/** The same for a principal whose OAuth token has these groups, such as "Group:ops". STELE_ERR_UNSUPPORTED_VERSION: the
 * node does not apply groups yet. */
STELE_EXPORT struct stele_result stele_acl_explain_with_groups(struct stele_client *client,
                                                               const struct stele_acl *access,
                                                               const char *const *groups, size_t group_count,
                                                               struct stele_acl_decision **out_decision);
STELE_EXPORT void stele_acl_decision_free(struct stele_acl_decision *decision);

/* Client quotas. They need feature level 5. */

/** The rates of a user, a client id, or a user's client id, in bytes per second on each node; 0: no limit. For
 * stele_quota_alter start from STELE_QUOTA_INIT, because a rate of 0 removes that limit. */
struct stele_quota {
    const char *user, *client_id; /* NULL: not part of the entity; "": the default for every name */
    int64_t producer_byte_rate, consumer_byte_rate;
};

/** No entity yet, and both rates stay as they are. */
#define STELE_QUOTA_INIT                                                                                               \
    {                                                                                                                  \
        NULL, NULL, -1, -1                                                                                             \
    }

struct stele_quotas {
    size_t quota_count;
    const struct stele_quota *const *quotas; /* by user, then client id */
};

/** Lists the quotas that name `user`, or with NULL all. */
STELE_EXPORT struct stele_result stele_quota_list(struct stele_client *client, const char *user,
                                                  struct stele_quotas **out_quotas);
STELE_EXPORT void stele_quotas_free(struct stele_quotas *quotas);
/** Sets an entity's rates. A rate of -1 stays as it is. STELE_ERR_POLICY_VIOLATION: the cluster has 10,000 quotas
 * already. */
STELE_EXPORT struct stele_result stele_quota_alter(struct stele_client *client, const struct stele_quota *quota);

#ifdef __cplusplus
}
#endif

#endif
