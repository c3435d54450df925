/* The changes that `stele apply` reports for one item, each with its old and new value. */
#ifndef STELE_CLI_APPLY_CHANGES_H
#define STELE_CLI_APPLY_CHANGES_H

#include "cli/admin/acl_line.h"
#include "json/tree.h"

#include <stdio.h>

struct stele_apply_changes {
    struct stele_document *document;
    cJSON *list;
};

/** The cluster's ACLs before the first change. All zero: they are unknown. */
struct stele_apply_acls {
    struct stele_acls *listed;
    struct stele_acl *sorted;
};

/** A step may be repeated, so a second change of one name is ignored. `old_value` NULL: there was none. */
void stele_apply_change(const struct stele_apply_changes *changes, const char *name, const char *old_value,
                        const char *new_value);
/** A count of -1 means none before, and the cluster's default afterwards. */
void stele_apply_change_count(const struct stele_apply_changes *changes, const char *name, int64_t old_count,
                              int64_t new_count);
/** Adds the ACLs that the cluster did not have. */
void stele_apply_change_acls(const struct stele_apply_changes *changes, const struct stele_apply_acls *before,
                             const struct stele_acl_set *set);
/** Prints a line for each change of the document's items. */
void stele_apply_changes_print(const cJSON *items, FILE *out);

/** Polls, unless they are known. */
struct stele_result stele_apply_acls_read(struct stele_apply_acls *acls, struct stele_client *client);
void stele_apply_acls_deinit(struct stele_apply_acls *acls);

#endif
