/* DescribeQuotas and AlterQuota. node/access/quota_gate.h enforces the quotas. */
#include "base/utf8.h"
#include "node/api/turn_call.h"
#include "node/controller/admission.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

enum { QUOTAS_MAX = 10000, NAME_BYTES_MAX = 255 };

static bool copy_name(struct stele_arena *arena, const char **inout_name)
{
    if (*inout_name == NULL)
        return true;
    *inout_name = stele_arena_string(arena, *inout_name, strlen(*inout_name));
    return *inout_name != NULL;
}

void stele_handle_describe_quotas(struct stele_server_call *call)
{
    const struct stele_security_table *table = &stele_shard_view(call->shard)->security->tables.quotas;
    struct stele_quota_record *quotas = stele_arena_array(&call->arena, table->count, sizeof(*quotas));
    const char *user = call->request.body.describe_quotas.user;
    bool has_memory = quotas != NULL;
    size_t count = 0;
    for (size_t i = 0; has_memory && i < table->count; i++) {
        const struct stele_quota_record *quota = &table->entries[i]->quota;
        if (user != NULL && (quota->user == NULL || strcmp(quota->user, user) != 0))
            continue;
        struct stele_quota_record *copy = &quotas[count++];
        *copy = *quota;
        has_memory = copy_name(&call->arena, &copy->user) && copy_name(&call->arena, &copy->client_id);
    }
    if (!has_memory) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    call->response.body.describe_quotas =
        (struct stele_describe_quotas_response){.message = "", .quotas = quotas, .quota_count = count};
    stele_server_call_done(call);
}

static bool is_valid_name(const char *name)
{
    const size_t count = name != NULL ? strlen(name) : 0;
    bool is_valid = count <= NAME_BYTES_MAX;
    for (size_t at = 0; is_valid && at < count;)
        at += stele_utf8_next((const uint8_t *)name + at, count - at, &is_valid);
    return is_valid;
}

static enum stele_err make_record(const struct stele_image *image, const struct stele_alter_quota_request *request,
                                  struct stele_quota_record *out_record, struct stele_error *error)
{
    if (image->level < STELE_FEATURE_SECURITY)
        return stele_error_set(error, STELE_UNSUPPORTED_VERSION,
                               "quotas need feature level %d; upgrade every node, then run: stele cluster level %d",
                               STELE_FEATURE_SECURITY, STELE_FEATURE_SECURITY);
    if (request->user == NULL && request->client_id == NULL)
        return stele_error_set(error, STELE_INVALID_REQUEST, "a quota needs a user, a client id or both");
    if (!is_valid_name(request->user) || !is_valid_name(request->client_id))
        return stele_error_set(error, STELE_INVALID_REQUEST, "a user or client id must be UTF-8 of at most %d bytes",
                               NAME_BYTES_MAX);
    if (request->producer_byte_rate < -1 || request->consumer_byte_rate < -1)
        return stele_error_set(error, STELE_INVALID_REQUEST, "a byte rate cannot be negative");
    const struct stele_security_tables *tables = &image->security.tables;
    const struct stele_quota_record *old = stele_security_quota(tables, request->user, request->client_id);
    *out_record = (struct stele_quota_record){request->user, request->client_id, old ? old->producer_byte_rate : 0,
                                              old ? old->consumer_byte_rate : 0};
    if (request->producer_byte_rate >= 0)
        out_record->producer_byte_rate = request->producer_byte_rate;
    if (request->consumer_byte_rate >= 0)
        out_record->consumer_byte_rate = request->consumer_byte_rate;
    const bool is_set = out_record->producer_byte_rate > 0 || out_record->consumer_byte_rate > 0;
    if (old == NULL && is_set && tables->quotas.count >= QUOTAS_MAX)
        return stele_error_set(error, STELE_POLICY_VIOLATION,
                               "the cluster has %d quotas, the most that it allows; delete some, or use a default",
                               QUOTAS_MAX);
    return STELE_OK;
}

static void respond(struct stele_turn_call *turn_call, enum stele_err err, const char *message)
{
    struct stele_server_call *call = turn_call->call;
    const char *copy = stele_arena_string(&call->arena, message, strlen(message));
    call->response.body.alter_quota =
        (struct stele_alter_quota_response){.err = err, .message = copy != NULL ? copy : ""};
    stele_turn_call_home(turn_call);
}

static void begin(struct stele_active_turn *turn)
{
    struct stele_turn_call *turn_call = stele_turn_call_of(turn);
    const struct stele_alter_quota_request *request = &turn_call->call->request.body.alter_quota;
    struct stele_metadata_record record = {.kind = STELE_METADATA_QUOTA};
    struct stele_error error = {.text = ""};
    enum stele_err err = make_record(&turn_call->services->mlog->image, request, &record.u.quota, &error);
    if (err == STELE_OK)
        err = stele_active_add(turn, &record);
    if (err == STELE_OK)
        err = stele_admit_turn(turn, turn_call->client, &error);
    if (request->validate_only)
        turn->count = 0;
    if (err == STELE_OK) {
        stele_active_write(turn);
        return;
    }
    stele_active_end(turn);
    respond(turn_call, err, error.text[0] != 0 ? error.text : stele_metadata_log_why(err));
}

static void done(struct stele_active_turn *turn, enum stele_err err)
{
    respond(stele_turn_call_of(turn), err, err == STELE_OK ? "" : stele_metadata_log_why(err));
}

void stele_handle_alter_quota(struct stele_server_call *call)
{
    struct stele_turn_call *turn_call = stele_arena_alloc(&call->arena, sizeof(*turn_call));
    if (turn_call == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    turn_call->turn = (struct stele_active_turn){.begin = begin, .done = done};
    stele_turn_call_begin(turn_call, call);
}
