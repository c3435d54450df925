/* DescribeAcls and ExplainAcl are served from the shard's view. CreateAcls and DeleteAcls take a turn at the
 * controller, and each writes one batch. */
#include "node/api/turn_call.h"
#include "node/controller/admission.h"
#include "node/metadata/metadata_view.h"
#include "proto/acls_off.h"

#include <stdio.h>
#include <string.h>

enum {
    CHANGED_MAX = 10000, /* by one request */
    CHANGED_BYTES_MAX = 2 << 20,
    COMPARISONS_MAX = 2000000, /* of one request's filters with stored bindings, which bounds its time on a shard */
};

static const char disabled[] = "ACLs are off: set authorizer.class.name=" STELE_AUTHORIZER_CLASS " on every node";
static const char ignored[] =
    STELE_ACLS_STORED_BUT_OFF ": set authorizer.class.name=" STELE_AUTHORIZER_CLASS " on every node";
static const char too_many_filters[] = "the request has too many filters for the number of ACLs; send fewer at a time";
static const char too_many_changes[] = "one request can change at most 10,000 ACLs with 2 MiB of names; split it";

static bool is_on(const struct stele_server_call *call)
{
    return call->shard->node->access.is_on;
}

/* DescribeAcls and ExplainAcl. Their responses point into the security state, so the call holds a reference. */

static void release_security(struct stele_server_call *call)
{
    stele_security_unref(call->state);
}

/* NULL: the call has ended. */
static const struct stele_security *hold_security(struct stele_server_call *call)
{
    const struct stele_metadata_view *view = stele_shard_view(call->shard);
    if (view == NULL || call->shard->node->is_view_stale) {
        stele_server_call_fail(call, "the node has not loaded the ACLs");
        return NULL;
    }
    call->state = stele_security_ref(view->security);
    call->release = release_security;
    return view->security;
}

static size_t select_acls(const struct stele_security_table *table, const struct stele_acl_binding *filters,
                          size_t filter_count, struct stele_acl_binding *out_acls)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++) {
        bool is_selected = false;
        for (size_t k = 0; k < filter_count && !is_selected; k++)
            is_selected = stele_acl_filter_matches(&filters[k], &table->entries[i]->acl);
        if (is_selected && out_acls != NULL)
            out_acls[count] = table->entries[i]->acl;
        count += is_selected;
    }
    return count;
}

void stele_handle_describe_acls(struct stele_server_call *call)
{
    const struct stele_describe_acls_request *request = &call->request.body.describe_acls;
    struct stele_describe_acls_response *response = &call->response.body.describe_acls;
    const struct stele_security *security = hold_security(call);
    if (security == NULL)
        return;
    const struct stele_security_table *table = &security->tables.acls;
    const char *problem = request->filter_count * table->count > COMPARISONS_MAX ? too_many_filters : NULL;
    for (size_t i = 0; i < request->filter_count && problem == NULL; i++)
        problem = stele_acl_filter_problem(&request->filters[i]);
    if (!is_on(call) || problem != NULL) {
        response->err = is_on(call) ? STELE_INVALID_REQUEST : STELE_SECURITY_DISABLED;
        response->message = is_on(call) ? problem : table->count > 0 ? ignored : disabled;
        stele_server_call_done(call);
        return;
    }
    struct stele_acl_binding *acls = stele_arena_array(
        &call->arena, select_acls(table, request->filters, request->filter_count, NULL), sizeof(*acls));
    if (acls == NULL) {
        stele_server_call_fail(call, "out of memory");
        return;
    }
    response->acls = acls;
    response->acl_count = select_acls(table, request->filters, request->filter_count, acls);
    stele_server_call_done(call);
}

static bool is_explainable(const struct stele_explain_acl_request *request)
{
    for (size_t i = 0; i < request->group_count; i++) {
        if (!stele_principal_is_group(request->groups[i]))
            return false;
    }
    return request->group_count <= STELE_TOKEN_GROUPS_MAX && request->operation > STELE_OPERATION_ALL &&
           request->resource_type > STELE_RESOURCE_ANY && strchr(request->principal, ':') != NULL &&
           !stele_acl_host_is_range(request->host);
}

void stele_handle_explain_acl(struct stele_server_call *call)
{
    const struct stele_explain_acl_request *request = &call->request.body.explain_acl;
    struct stele_explain_acl_response *response = &call->response.body.explain_acl;
    char host[STELE_ACL_HOST_BYTES_MAX + 1];
    if (hold_security(call) == NULL)
        return;
    if (!is_on(call)) {
        *response = (struct stele_explain_acl_response){.err = STELE_SECURITY_DISABLED, .message = disabled};
    } else if (!is_explainable(request)) {
        response->err = STELE_INVALID_REQUEST;
        response->message =
            "name a principal such as User:alice, one operation, one resource, at most one address, and "
            "at most 256 groups such as Group:ops";
    } else {
        stele_acl_host(request->host, host);
        struct stele_authorizer authorizer = stele_access_authorizer(call->shard, request->principal, host);
        authorizer.groups = request->groups;
        authorizer.group_count = request->group_count;
        const struct stele_decision decision =
            stele_authorize(&authorizer, request->operation, request->resource_type, request->name);
        *response = (struct stele_explain_acl_response){.is_allowed = decision.is_allowed,
                                                        .reason = decision.reason,
                                                        .acls = decision.acl,
                                                        .acl_count = decision.acl != NULL,
                                                        .groups_applied = (int32_t)request->group_count};
    }
    stele_server_call_done(call);
}

/* CreateAcls and DeleteAcls. */

struct change {
    struct stele_turn_call base;
    const struct stele_acl_binding *items; /* bindings to create, or filters */
    size_t count;
    bool is_removal;
    struct stele_acl_result *results;
    size_t changed_bytes, comparisons;
    enum stele_err err; /* of the whole request */
    const char *message;
    struct stele_error refusal; /* of the budget */
};

static struct change *change_of(struct stele_active_turn *turn)
{
    return STELE_CONTAINER_OF(stele_turn_call_of(turn), struct change, base);
}

static void refuse(struct change *change, enum stele_err err, const char *message)
{
    change->err = err;
    change->message = message;
}

static const struct stele_security_tables *tables_of(const struct change *change)
{
    return &change->base.services->mlog->image.security.tables;
}

static void add_record(struct change *change, const struct stele_acl_binding *acl)
{
    const struct stele_metadata_record record = {
        .kind = STELE_METADATA_ACL, .u.acl = {.acls = acl, .acl_count = 1, .is_removed = change->is_removal}};
    change->changed_bytes += strlen(acl->name) + strlen(acl->principal) + strlen(acl->host);
    if (change->base.turn.count == CHANGED_MAX || change->changed_bytes > CHANGED_BYTES_MAX)
        refuse(change, STELE_POLICY_VIOLATION, too_many_changes);
    else if (stele_active_add(&change->base.turn, &record) != STELE_OK)
        refuse(change, STELE_NO_MEMORY, "out of memory");
}

static void create_one(struct change *change, const struct stele_acl_binding *acl, struct stele_acl_result *result)
{
    result->err =
        stele_security_admit_acl(tables_of(change), change->base.services->mlog->image.level, acl, &result->message);
    if (result->err == STELE_OK && stele_security_acl(tables_of(change), acl) == NULL) {
        const char *reason = stele_acl_no_match_reason(acl);
        if (reason != NULL)
            stele_trace(change->base.services->shard->env, STELE_TRACE_ACL_UNENFORCED, NULL, reason, 0, 0, 0);
        add_record(change, acl);
    }
    if (tables_of(change)->acls.count + (size_t)change->base.turn.count > STELE_ACLS_MAX)
        refuse(change, STELE_POLICY_VIOLATION,
               "a cluster can have at most 100,000 ACLs; remove some, or use prefixed patterns");
}

/* The image frees the strings when it applies the removal. */
static bool keep_strings(struct stele_arena *arena, struct stele_acl_binding *acl)
{
    acl->name = stele_arena_string(arena, acl->name, strlen(acl->name));
    acl->principal = stele_arena_string(arena, acl->principal, strlen(acl->principal));
    acl->host = stele_arena_string(arena, acl->host, strlen(acl->host));
    return acl->name != NULL && acl->principal != NULL && acl->host != NULL;
}

static void delete_scanning(struct change *change, const struct stele_acl_binding *filter,
                            struct stele_acl_result *result)
{
    struct stele_arena *arena = &change->base.call->arena;
    const struct stele_security_table *table = &tables_of(change)->acls;
    change->comparisons += table->count;
    if (change->comparisons > COMPARISONS_MAX) {
        refuse(change, STELE_POLICY_VIOLATION, too_many_filters);
        return;
    }
    struct stele_acl_binding *acls = stele_arena_array(arena, select_acls(table, filter, 1, NULL), sizeof(*acls));
    if (acls == NULL) {
        refuse(change, STELE_NO_MEMORY, "out of memory");
        return;
    }
    result->acls = acls;
    result->acl_count = select_acls(table, filter, 1, acls);
    for (size_t i = 0; i < result->acl_count && change->err == STELE_OK; i++) {
        if (keep_strings(arena, &acls[i]))
            add_record(change, &acls[i]);
        else
            refuse(change, STELE_NO_MEMORY, "out of memory");
    }
}

static void delete_one(struct change *change, const struct stele_acl_binding *filter, struct stele_acl_result *result)
{
    result->message = stele_acl_filter_problem(filter);
    if (result->message != NULL) {
        result->err = STELE_INVALID_REQUEST;
    } else if (stele_acl_problem(filter) != NULL) {
        delete_scanning(change, filter, result);
    } else if (stele_security_acl(tables_of(change), filter) != NULL) { /* a valid binding selects only itself */
        *result = (struct stele_acl_result){.acls = filter, .acl_count = 1};
        add_record(change, filter);
    }
}

static void begin(struct stele_active_turn *turn)
{
    struct change *change = change_of(turn);
    for (size_t i = 0; i < change->count && change->err == STELE_OK; i++)
        (change->is_removal ? delete_one : create_one)(change, &change->items[i], &change->results[i]);
    if (change->err == STELE_OK && stele_admit_turn(turn, change->base.client, &change->refusal) != STELE_OK)
        refuse(change, change->refusal.err, change->refusal.text);
    if (change->err != STELE_OK)
        turn->count = 0;
    stele_active_write(turn);
}

static void set_response(struct change *change)
{
    struct stele_response *response = &change->base.call->response;
    const size_t count = change->err == STELE_OK ? change->count : 0;
    if (change->is_removal)
        response->body.delete_acls =
            (struct stele_delete_acls_response){change->err, change->message, change->results, count};
    else
        response->body.create_acls =
            (struct stele_create_acls_response){change->err, change->message, change->results, count};
}

static void done(struct stele_active_turn *turn, enum stele_err err)
{
    struct change *change = change_of(turn);
    if (err != STELE_OK)
        refuse(change, err, stele_metadata_log_why(err));
    set_response(change);
    stele_turn_call_home(&change->base);
}

static void serve_change(struct stele_server_call *call, const struct stele_acl_binding *items, size_t count,
                         bool is_removal)
{
    struct change *change = stele_arena_alloc(&call->arena, sizeof(*change));
    struct stele_acl_result *results = stele_arena_array(&call->arena, count, sizeof(*results));
    if (change == NULL || results == NULL) {
        stele_server_call_fail(call, "out of memory");
        return;
    }
    *change = (struct change){.base = {.call = call, .turn = {.begin = begin, .done = done}},
                              .items = items,
                              .count = count,
                              .is_removal = is_removal,
                              .results = results};
    if (!is_on(call))
        refuse(change, STELE_SECURITY_DISABLED, disabled);
    else if (count > CHANGED_MAX)
        refuse(change, STELE_POLICY_VIOLATION, too_many_changes);
    if (change->err == STELE_OK) {
        stele_turn_call_begin(&change->base, call);
        return;
    }
    set_response(change);
    stele_server_call_done(call);
}

void stele_handle_create_acls(struct stele_server_call *call)
{
    serve_change(call, call->request.body.create_acls.acls, call->request.body.create_acls.acl_count, false);
}

void stele_handle_delete_acls(struct stele_server_call *call)
{
    serve_change(call, call->request.body.delete_acls.filters, call->request.body.delete_acls.filter_count, true);
}
