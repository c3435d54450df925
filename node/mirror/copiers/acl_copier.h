/* Adds the ACLs of a mirror's source that this cluster lacks. It removes none.  */
#ifndef STELE_NODE_MIRROR_ACL_COPIER_H
#define STELE_NODE_MIRROR_ACL_COPIER_H

#include "node/mirror/task/task.h"

/** The ACLs that only this cluster had when the source was last read, as many as fit in 1 MiB. All zero is empty. */
struct stele_acl_surplus {
    struct stele_surplus_acl {
        const struct stele_surplus_acl *next;
        struct stele_acl_binding acl;
    } const *first;
    struct stele_arena arena;
};

void stele_acl_surplus_deinit(struct stele_acl_surplus *surplus);

/** A wait of the task. `surplus`, which may be NULL, is replaced if the source responds. Unless `out_error` has an
 * error already, it gets the first reason why this cluster lacks an ACL of the source; that does not fail the task. */
void stele_acls_copy(struct stele_mirror_task *task, struct stele_acl_surplus *surplus, struct stele_error *out_error,
                     stele_mirror_step *next);

typedef void stele_acl_visit(void *arg, const struct stele_acl_binding *acl, bool is_at_source);
/** Visits each ACL that only one side has, in the order of stele_acl_compare. Those of the source may be invalid. */
enum stele_err stele_acls_diff(struct stele_mem *mem, const struct kafka_describe_acls_response *response,
                               const struct stele_security_table *local, stele_acl_visit *visit, void *arg);

#endif
