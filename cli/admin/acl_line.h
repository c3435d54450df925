/* The options of the acl commands, and the bindings or filters that they stand for. */
#ifndef STELE_CLI_ACL_LINE_H
#define STELE_CLI_ACL_LINE_H

#include "cli/common/cmd.h"
#include "client/stele.h"

struct stele_acl_line {
    struct stele_cli_words words;
    struct stele_cli_list allowed, denied, principals, hosts, operations, topics, groups, transactional_ids;
    struct stele_cli_list memberships; /* the groups of the principal's token */
    bool is_cluster, is_prefixed, is_producer, is_consumer, is_unenforced;
    bool omits_warnings; /* the caller reports each ACL that can never match, and odd principals */
};

enum stele_acl_use { STELE_ACL_TO_ADD, STELE_ACL_TO_REMOVE, STELE_ACL_TO_LIST, STELE_ACL_TO_EXPLAIN };

/** Every combination of the line's resources, principals, hosts and operations. */
struct stele_acl_set {
    const struct stele_acl_line *line;
    struct stele_acl *acls;
    size_t count;
    const char *memberships[STELE_CLI_LIST_MAX]; /* the line's, as principals */
    char *texts[5 * STELE_CLI_LIST_MAX];         /* principals and hosts in their stored form */
    size_t text_count;
};

/** Returns STELE_CLI_DONE, or an exit code after a message. Free the set in either case. */
int stele_acl_set_read(const struct stele_cli *cli, const struct stele_acl_line *line, enum stele_acl_use use,
                       struct stele_acl_set *out_set);
/** Warns if a user name or principal is valid but probably not meant, such as "ann " or "ann,bob". */
void stele_acl_warn_of_name(const struct stele_cli *cli, const char *name);
/** The same for all that the line allows or denies. */
void stele_acl_warn_of_principals(const struct stele_cli *cli, const struct stele_acl_line *line);
/** Compares two struct stele_acl, for qsort and bsearch. */
int stele_acl_order(const void *left, const void *right);
/** Why no node enforces the ACL, as a constant sentence. NULL: it is enforced. */
const char *stele_acl_why_unenforced(const struct stele_acl *acl);
/** Names each principal, host and resource of the line that none of the removed ACLs has, and then returns
 * STELE_CLI_MISSING. Otherwise STELE_CLI_DONE. */
int stele_acl_line_check_removed(const struct stele_cli *cli, const struct stele_acl_line *line,
                                 const struct stele_acls *removed);
void stele_acl_set_free(struct stele_acl_set *set);

#endif
