/* Admin calls on ACLs. */
#include "client/admin/admin_internal.h"
#include "proto/acl.h"

static struct stele_acl_binding binding_of(const struct stele_acl *acl)
{
    return (struct stele_acl_binding){.resource_type = (enum stele_resource_type)acl->resource_type,
                                      .name = acl->name,
                                      .pattern_type = (enum stele_pattern_type)acl->pattern_type,
                                      .principal = acl->principal,
                                      .host = acl->host,
                                      .operation = (enum stele_operation)acl->operation,
                                      .permission = (enum stele_permission)acl->permission};
}

static void make_acl(struct stele_answer_memory *memory, const struct stele_acl_binding *from, struct stele_acl *to)
{
    *to = (struct stele_acl){.resource_type = (int)from->resource_type,
                             .name = stele_answer_text(memory, from->name),
                             .pattern_type = (int)from->pattern_type,
                             .principal = stele_answer_text(memory, from->principal),
                             .host = stele_answer_text(memory, from->host),
                             .operation = (int)from->operation,
                             .permission = (int)from->permission};
}

/* Sends the bindings or filters as a request of `api`, unless one of them is not valid. */
static enum stele_err call(struct stele_client *client, struct stele_waited *waited, enum stele_api api,
                           const struct stele_acl *acls, size_t count)
{
    struct stele_request request = {.header.api = api};
    struct stele_acl_binding *bindings =
        stele_mem_array(client->env->mem, STELE_MEM_CLIENT, count + 1, sizeof(*bindings));
    enum stele_err err = bindings != NULL ? STELE_OK : STELE_NO_MEMORY;
    for (size_t i = 0; i < count && err == STELE_OK; i++) {
        bindings[i] = binding_of(&acls[i]);
        const char *problem =
            api == STELE_API_CREATE_ACLS ? stele_acl_refusal(&bindings[i]) : stele_acl_filter_problem(&bindings[i]);
        if (problem != NULL)
            err = stele_error_set(waited->error, STELE_INVALID_REQUEST, "%s", problem);
    }
    if (api == STELE_API_CREATE_ACLS)
        request.body.create_acls = (struct stele_create_acls_request){bindings, count};
    else if (api == STELE_API_DELETE_ACLS)
        request.body.delete_acls = (struct stele_delete_acls_request){bindings, count};
    else
        request.body.describe_acls = (struct stele_describe_acls_request){bindings, count};
    if (err == STELE_OK)
        err = stele_client__wait_for(client, waited, &request);
    stele_mem_free(client->env->mem, bindings);
    return err;
}

static void end_with_results(struct stele_waited *waited, enum stele_err err, const char *message,
                             const struct stele_acl_result *results, size_t count)
{
    for (size_t i = 0; i < count && err == STELE_OK; i++) {
        err = results[i].err;
        message = results[i].message;
    }
    stele_waited_end(waited, err, message);
}

static void take_created(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_create_acls_response *from = &response->body.create_acls;
    end_with_results(waited, from->err, from->message, from->results, from->result_count);
}

static void take_level(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_cluster_response *from = &response->body.describe_cluster;
    const bool *is_for_range = waited->arg;
    if (from->err == STELE_OK && *is_for_range && from->level < STELE_FEATURE_ACL_RANGES)
        stele_waited_end(waited, STELE_UNSUPPORTED_VERSION, STELE_ACL_RANGES_REFUSAL);
    else if (from->err == STELE_OK && from->level < STELE_FEATURE_TOKEN_GROUPS)
        stele_waited_end(waited, STELE_UNSUPPORTED_VERSION, STELE_ACL_GROUPS_REFUSAL);
    else
        stele_waited_end(waited, from->err, from->message);
}

/* A node of release 0.5 would store a range or a group and ignore it. */
static enum stele_err check_level(struct stele_client *client, const struct stele_acl *acls, size_t count,
                                  struct stele_error *error)
{
    bool is_for_range = false;
    struct stele_waited waited = {.take = take_level, .error = error, .arg = &is_for_range};
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_CLUSTER};
    for (size_t i = 0; i < count; i++) {
        is_for_range = acls[i].host != NULL && stele_acl_host_is_range(acls[i].host);
        if (is_for_range || (acls[i].principal != NULL && stele_principal_is_group(acls[i].principal)))
            return stele_client__wait_for(client, &waited, &request);
    }
    return STELE_OK;
}

struct stele_result stele_acl_create(struct stele_client *client, const struct stele_acl *acls, size_t count)
{
    STELE_CALL(client);
    STELE_REQUIRE_ARRAY(acls, count);
    struct stele_error error = {.text = ""};
    struct stele_waited waited = {.take = take_created, .error = &error, .is_change = true};
    enum stele_err err = check_level(client, acls, count, &error);
    if (err == STELE_OK)
        err = call(client, &waited, STELE_API_CREATE_ACLS, acls, count);
    return stele_client__result(err, error.text);
}

static void take_listed(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_acls_response *from = &response->body.describe_acls;
    struct stele_acls *acls = waited->arg;
    stele_waited_end(waited, from->err, from->message);
    acls->acl_count = from->acl_count;
    STELE_ANSWER_LIST(stele_answer_of(acls), acls->acls, from->acl_count, from->acls, struct stele_acl, make_acl);
}

static void take_deleted(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_delete_acls_response *from = &response->body.delete_acls;
    struct stele_acls *acls = waited->arg;
    struct stele_answer_memory *memory = stele_answer_of(acls);
    size_t count = 0;
    end_with_results(waited, from->err, from->message, from->results, from->result_count);
    for (size_t i = 0; i < from->result_count; i++)
        count += from->results[i].acl_count;
    const struct stele_acl **list = stele_answer_list(memory, count);
    struct stele_acl *items = stele_answer_alloc(memory, count * sizeof(*items));
    *acls = (struct stele_acls){.acls = list};
    for (size_t i = 0; list != NULL && items != NULL && i < from->result_count; i++) {
        for (size_t k = 0; k < from->results[i].acl_count; k++, items++) {
            make_acl(memory, &from->results[i].acls[k], items);
            list[acls->acl_count++] = items;
        }
    }
}

static struct stele_result select_acls(struct stele_client *client, enum stele_api api, const struct stele_acl *filters,
                                       size_t count, struct stele_acls **out_acls)
{
    struct stele_error error = {.text = ""};
    struct stele_acls *acls = stele_answer_new(client, sizeof(*acls));
    const bool deletes = api == STELE_API_DELETE_ACLS;
    struct stele_waited waited = {
        .take = deletes ? take_deleted : take_listed, .error = &error, .arg = acls, .is_change = deletes};
    void *made = NULL;
    enum stele_err err = acls == NULL ? STELE_NO_MEMORY : call(client, &waited, api, filters, count);
    struct stele_result result = stele_answer_finish(err, &error, acls, &made);
    *out_acls = made;
    return result;
}

struct stele_result stele_acl_list(struct stele_client *client, const struct stele_acl *filters, size_t count,
                                   struct stele_acls **out_acls)
{
    STELE_CALL(client);
    STELE_REQUIRE_ARRAY(filters, count);
    STELE_REQUIRE(out_acls);
    return select_acls(client, STELE_API_DESCRIBE_ACLS, filters, count, out_acls);
}

struct stele_result stele_acl_delete(struct stele_client *client, const struct stele_acl *filters, size_t count,
                                     struct stele_acls **out_deleted)
{
    STELE_CALL(client);
    STELE_REQUIRE_ARRAY(filters, count);
    STELE_REQUIRE(out_deleted);
    return select_acls(client, STELE_API_DELETE_ACLS, filters, count, out_deleted);
}

void stele_acls_free(struct stele_acls *acls)
{
    stele_answer_free(acls);
}

struct explaining {
    struct stele_waited waited;
    size_t group_count;
};

static void take_decision(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_explain_acl_response *from = &response->body.explain_acl;
    const size_t group_count = STELE_CONTAINER_OF(waited, struct explaining, waited)->group_count;
    struct stele_acl_decision *decision = waited->arg;
    struct stele_answer_memory *memory = stele_answer_of(decision);
    struct stele_acl *acl = from->acl_count > 0 ? stele_answer_alloc(memory, sizeof(*acl)) : NULL;
    if (from->err == STELE_OK && group_count > 0 && from->groups_applied == 0)
        stele_waited_end(waited, STELE_UNSUPPORTED_VERSION,
                         "the node does not apply groups; upgrade every node, then run: stele cluster level 7");
    else
        stele_waited_end(waited, from->err, from->message);
    if (acl != NULL)
        make_acl(memory, from->acls, acl);
    *decision = (struct stele_acl_decision){.is_allowed = from->is_allowed, .reason = (int)from->reason, .acl = acl};
}

struct stele_result stele_acl_explain_with_groups(struct stele_client *client, const struct stele_acl *access,
                                                  const char *const *groups, size_t group_count,
                                                  struct stele_acl_decision **out_decision)
{
    STELE_CALL(client);
    STELE_REQUIRE(access);
    STELE_REQUIRE_ARRAY(groups, group_count);
    for (size_t i = 0; i < group_count; i++) {
        STELE_REQUIRE(groups[i]);
    }
    STELE_REQUIRE(out_decision);
    struct stele_error error = {.text = ""};
    struct stele_acl_decision *decision = stele_answer_new(client, sizeof(*decision));
    struct explaining explaining = {{.take = take_decision, .error = &error, .arg = decision}, group_count};
    struct stele_acl_binding asked = binding_of(access);
    struct stele_request request = {.header.api = STELE_API_EXPLAIN_ACL,
                                    .body.explain_acl = {asked.principal, asked.host, asked.operation,
                                                         asked.resource_type, asked.name, groups, group_count}};
    void *made = NULL;
    asked.pattern_type = STELE_PATTERN_ANY;
    asked.permission = STELE_PERMISSION_ANY;
    enum stele_err err = decision == NULL ? STELE_NO_MEMORY : STELE_OK;
    if (err == STELE_OK && stele_acl_filter_problem(&asked) != NULL)
        err = stele_error_set(&error, STELE_INVALID_REQUEST, "the operation or the resource type is unknown");
    if (err == STELE_OK)
        err = stele_client__wait_for(client, &explaining.waited, &request);
    struct stele_result result = stele_answer_finish(err, &error, decision, &made);
    *out_decision = made;
    return result;
}

struct stele_result stele_acl_explain(struct stele_client *client, const struct stele_acl *access,
                                      struct stele_acl_decision **out_decision)
{
    return stele_acl_explain_with_groups(client, access, NULL, 0, out_decision);
}

void stele_acl_decision_free(struct stele_acl_decision *decision)
{
    stele_answer_free(decision);
}
