#include "node/mirror/copiers/acl_copier.h"

#include "base/sort.h"
#include "node/controller/admission.h"
#include "proto/acl.h"

#include <string.h>

enum { TURN_ACLS_MAX = 1000, SURPLUS_BYTES_MAX = 1 << 20 };

struct acl_work {
    struct stele_task_part part;
    struct stele_active *active;
    struct stele_acl_surplus *surplus;
    stele_mirror_step *next;
    union kafka_response response;
    size_t resource_at, acl_at;
    bool is_refused;
    struct stele_error error, *out_error; /* the first one */
};

static struct acl_work *work_of(const struct stele_mirror_task *task)
{
    return STELE_CONTAINER_OF(task->part, struct acl_work, part);
}

static int known(int8_t value, int last)
{
    return value >= 0 && value <= last ? value : 0;
}

static struct stele_acl_binding binding_of(const struct kafka_describe_acls_response_resources *resource,
                                           const struct kafka_describe_acls_response_acls *acl)
{
    return (struct stele_acl_binding){
        .resource_type = (enum stele_resource_type)known(resource->resource_type, STELE_RESOURCE_USER),
        .name = resource->resource_name,
        .pattern_type = (enum stele_pattern_type)known(resource->pattern_type, STELE_PATTERN_PREFIXED),
        .principal = acl->principal,
        .host = acl->host,
        .operation = (enum stele_operation)known(acl->operation, STELE_OPERATION_TWO_PHASE_COMMIT),
        .permission = (enum stele_permission)known(acl->permission_type, STELE_PERMISSION_ALLOW)};
}

static int by_binding(const void *a, const void *b)
{
    return stele_acl_compare(a, b);
}

enum stele_err stele_acls_diff(struct stele_mem *mem, const struct kafka_describe_acls_response *response,
                               const struct stele_security_table *local, stele_acl_visit *visit, void *arg)
{
    size_t count = 0;
    for (size_t i = 0; i < response->resources_count; i++)
        count += response->resources[i].acls_count;
    struct stele_acl_binding *source = stele_mem_array(mem, STELE_MEM_MIRRORS, count + 1, sizeof(*source));
    if (source == NULL)
        return STELE_NO_MEMORY;
    for (size_t i = 0, at = 0; i < response->resources_count; i++) {
        for (size_t k = 0; k < response->resources[i].acls_count; k++)
            source[at++] = binding_of(&response->resources[i], &response->resources[i].acls[k]);
    }
    stele_sort(source, count, sizeof(*source), by_binding);
    for (size_t i = 0, k = 0; i < count || k < local->count;) {
        const int order = i == count          ? 1
                          : k == local->count ? -1
                                              : stele_acl_compare(&source[i], &local->entries[k]->acl);
        if (order != 0)
            visit(arg, order < 0 ? &source[i] : &local->entries[k]->acl, order < 0);
        i += order <= 0;
        k += order >= 0;
    }
    stele_mem_free(mem, source);
    return STELE_OK;
}

/* The surplus. */

void stele_acl_surplus_deinit(struct stele_acl_surplus *surplus)
{
    if (surplus->arena.mem != NULL)
        stele_arena_deinit(&surplus->arena);
    *surplus = (struct stele_acl_surplus){.first = NULL};
}

/* Without memory, the list is shorter. */
static void keep_surplus(void *arg, const struct stele_acl_binding *acl, bool is_at_source)
{
    struct stele_acl_surplus *surplus = arg;
    struct stele_surplus_acl *kept = is_at_source ? NULL : stele_arena_alloc(&surplus->arena, sizeof(*kept));
    if (kept == NULL)
        return;
    *kept = (struct stele_surplus_acl){.next = surplus->first, .acl = *acl};
    kept->acl.name = stele_arena_string(&surplus->arena, acl->name, strlen(acl->name));
    kept->acl.principal = stele_arena_string(&surplus->arena, acl->principal, strlen(acl->principal));
    kept->acl.host = stele_arena_string(&surplus->arena, acl->host, strlen(acl->host));
    if (kept->acl.name != NULL && kept->acl.principal != NULL && kept->acl.host != NULL)
        surplus->first = kept;
}

/* Usually this cluster has all of the source's ACLs, and their number shows that it has no others. */
static void note_surplus(const struct acl_work *work, struct stele_acl_surplus *surplus)
{
    const struct stele_security_table *local = &work->active->mlog->image.security.tables.acls;
    size_t count = 0;
    for (size_t i = 0; i < work->response.describe_acls.resources_count; i++)
        count += work->response.describe_acls.resources[i].acls_count;
    stele_acl_surplus_deinit(surplus);
    stele_arena_init(&surplus->arena, work->active->shard->env->mem, STELE_MEM_MIRRORS, SURPLUS_BYTES_MAX);
    if (work->error.err != STELE_OK || count != local->count)
        (void)stele_acls_diff(work->active->shard->env->mem, &work->response.describe_acls, local, keep_surplus,
                              surplus);
}

/* The copy. */

static void note_invalid(struct acl_work *work, const struct stele_acl_binding *binding, const char *problem)
{
    char principal[100], name[100];
    if (work->error.err == STELE_OK)
        (void)stele_error_set(&work->error, STELE_INVALID_REQUEST, "the source's ACL for %s on %s is not copied: %s",
                              stele_source_printable(binding->principal, principal, sizeof(principal)),
                              stele_source_printable(binding->name, name, sizeof(name)), problem);
}

/* Moves on to the next binding that this cluster lacks. False: there is none. */
static bool find_missing(struct acl_work *work, struct stele_acl_binding *out_binding)
{
    const struct stele_security_tables *tables = &work->active->mlog->image.security.tables;
    for (; work->resource_at < work->response.describe_acls.resources_count; work->resource_at++, work->acl_at = 0) {
        const struct kafka_describe_acls_response_resources *resource =
            &work->response.describe_acls.resources[work->resource_at];
        for (; work->acl_at < resource->acls_count; work->acl_at++) {
            *out_binding = binding_of(resource, &resource->acls[work->acl_at]);
            const char *problem = NULL;
            if (stele_security_admit_acl(tables, work->active->mlog->image.level, out_binding, &problem) != STELE_OK)
                note_invalid(work, out_binding, problem);
            else if (stele_security_acl(tables, out_binding) == NULL)
                return true;
        }
    }
    return false;
}

static enum stele_err add_missing(struct acl_work *work, struct stele_active_turn *turn)
{
    struct stele_acl_binding binding;
    for (; turn->count < TURN_ACLS_MAX && find_missing(work, &binding); work->acl_at++) {
        struct stele_acl_binding *kept = stele_arena_alloc(&turn->arena, sizeof(*kept));
        const struct stele_metadata_record record = {.kind = STELE_METADATA_ACL,
                                                     .u.acl = {.acls = kept, .acl_count = 1}};
        if (kept == NULL || stele_active_add(turn, &record) != STELE_OK)
            return stele_error_set(&work->error, STELE_NO_MEMORY, "out of memory");
        *kept = binding;
    }
    if (work->active->mlog->image.security.tables.acls.count + (size_t)turn->count > STELE_ACLS_MAX)
        return stele_error_set(&work->error, STELE_POLICY_VIOLATION,
                               "cannot copy the source's ACLs: a cluster can have at most 100,000");
    return stele_admit_turn(turn, "a mirror", &work->error);
}

static void write_missing(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    struct acl_work *work = work_of(task);
    work->is_refused = add_missing(work, turn) != STELE_OK;
    if (work->is_refused)
        turn->count = 0;
}

static void copy_missing(struct stele_mirror_task *task)
{
    struct acl_work *work = work_of(task);
    struct stele_acl_binding binding;
    if (!work->is_refused && find_missing(work, &binding)) {
        stele_mirror_task_write(task, write_missing, copy_missing);
        return;
    }
    if (!work->is_refused && work->surplus != NULL)
        note_surplus(work, work->surplus);
    if (work->out_error->err == STELE_OK)
        *work->out_error = work->error;
    work->next(task);
}

static void described(struct stele_mirror_task *task)
{
    struct acl_work *work = work_of(task);
    const struct kafka_describe_acls_response *response = &work->response.describe_acls;
    /* A source without an authorizer has no ACLs. */
    if (response->error_code != 0 && response->error_code != STELE_SECURITY_DISABLED)
        (void)stele_source_explain(task->source, STELE_SOURCE_DESCRIBE_ACLS, response->error_code, "", &work->error);
    else if (response->resources_count > 0 && !work->active->node->access.is_on)
        (void)stele_error_set(&work->error, STELE_SECURITY_DISABLED,
                              "cannot copy the source's ACLs: set authorizer.class.name on every node of this cluster, "
                              "or stop copying ACLs");
    work->is_refused = work->error.err != STELE_OK;
    copy_missing(task);
}

void stele_acls_copy(struct stele_mirror_task *task, struct stele_acl_surplus *surplus, struct stele_error *out_error,
                     stele_mirror_step *next)
{
    const union kafka_request request = {.describe_acls = {.resource_type_filter = STELE_RESOURCE_ANY,
                                                           .pattern_type_filter = STELE_PATTERN_ANY,
                                                           .operation = STELE_OPERATION_ANY,
                                                           .permission_type = STELE_PERMISSION_ANY}};
    struct acl_work *work = stele_mirror_task_array(task, 1, sizeof(*work));
    if (!stele_mirror_task_continues(task))
        return;
    *work = (struct acl_work){.active = task->active, .surplus = surplus, .next = next, .out_error = out_error};
    task->doing = "copying the ACLs";
    stele_mirror_task_set_part(task, &work->part);
    stele_mirror_task_read(task, STELE_SOURCE_DESCRIBE_ACLS, &request, &task->arena, &work->response, &work->error,
                           described);
}
