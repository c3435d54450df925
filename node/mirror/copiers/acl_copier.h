/* Adds the ACLs of a mirror's source that this cluster lacks. It removes none. It runs on the control shard of the
 * active controller. */
#ifndef STELE_NODE_MIRROR_ACL_COPIER_H
#define STELE_NODE_MIRROR_ACL_COPIER_H

#include "node/controller/active.h"
#include "node/mirror/source/source.h"

/** The ACLs that only this cluster had when the source was last read, as many as fit in 1 MiB. All zero is empty. */
struct stele_acl_surplus {
    struct stele_surplus_acl {
        const struct stele_surplus_acl *next;
        struct stele_acl_binding acl;
    } const *first;
    struct stele_arena arena;
};

void stele_acl_surplus_deinit(struct stele_acl_surplus *surplus);

/** Lives in the caller's memory until `done`, or until it is cancelled. */
struct stele_acl_copy {
    /* Set by the caller; the rest is zero at first. */
    struct stele_active *active;
    struct stele_source *source;               /* the caller keeps its reference */
    struct stele_acl_surplus *surplus;         /* is replaced if the source responds; may be NULL */
    void (*done)(struct stele_acl_copy *copy); /* never from inside begin */

    struct stele_error error; /* OK: this cluster has all of the source's ACLs */
    int32_t added;

    struct stele_acl_work *work; /* private; NULL unless it is under way */
};

/** Errors, after which `done` is not called: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_acl_copy_begin(struct stele_acl_copy *copy);
/** `done` is not called. Also safe on a copy that has ended or never began, and while the node is freed. */
void stele_acl_copy_cancel(struct stele_acl_copy *copy);

typedef void stele_acl_visit(void *arg, const struct stele_acl_binding *acl, bool is_at_source);
/** Visits each ACL that only one side has, in the order of stele_acl_compare. Those of the source may be invalid. */
enum stele_err stele_acls_diff(struct stele_mem *mem, const struct kafka_describe_acls_response *response,
                               const struct stele_security_table *local, stele_acl_visit *visit, void *arg);

#endif
