/* DescribeUsers and AlterUser: the SCRAM credentials in the metadata log. No response contains a salt or a key. */
#include "base/sort.h"
#include "base/utf8.h"
#include "node/api/turn_call.h"
#include "node/controller/admission.h"
#include "node/metadata/metadata_security.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

enum { CREDENTIALS_MAX = 20000, MECHANISMS = 2 };

static int compare_credentials(const void *left, const void *right)
{
    const struct stele_user_credential *a = left, *b = right;
    const int order = strcmp(a->user, b->user);
    return order != 0                           ? order
           : a->is_from_file != b->is_from_file ? b->is_from_file - a->is_from_file
                                                : a->mechanism - b->mechanism;
}

static bool list_credentials(struct stele_server_call *call, const struct stele_security_table *stored)
{
    const struct stele_login_config *config = &call->shard->node->login;
    const size_t count = stored->count + MECHANISMS * config->user_count;
    struct stele_user_credential *all = stele_arena_array(&call->arena, count, sizeof(*all));
    if (all == NULL)
        return false;
    for (size_t i = 0; i < stored->count; i++) {
        const struct stele_scram_record *record = &stored->entries[i]->scram;
        all[i] =
            (struct stele_user_credential){.user = stele_arena_string(&call->arena, record->user, strlen(record->user)),
                                           .mechanism = (int32_t)record->mechanism,
                                           .iterations = record->iterations};
        if (all[i].user == NULL)
            return false;
    }
    for (size_t i = 0; i < MECHANISMS * config->user_count; i++) {
        const struct stele_file_user *user = &config->users[i / MECHANISMS];
        const struct stele_verifier *verifier = i % MECHANISMS == 0 ? &user->sha_256 : &user->sha_512;
        all[stored->count + i] = (struct stele_user_credential){.user = user->name,
                                                                .mechanism = (int32_t)verifier->mechanism,
                                                                .iterations = verifier->iterations,
                                                                .is_from_file = true};
    }
    stele_sort(all, count, sizeof(*all), compare_credentials);
    call->response.body.describe_users =
        (struct stele_describe_users_response){.message = "", .credentials = all, .credential_count = count};
    return true;
}

void stele_handle_describe_users(struct stele_server_call *call)
{
    const struct stele_metadata_view *view = stele_shard_view(call->shard);
    if (view == NULL || call->shard->node->is_view_stale || !list_credentials(call, &view->security->tables.verifiers))
        stele_server_call_fail(call, "memory ran out");
    else
        stele_server_call_done(call);
}

/* AlterUser */

/* `inout_seen` has a bit for each mechanism that the request has named. */
static enum stele_err check_mechanism(int32_t mechanism, unsigned *inout_seen, struct stele_error *error)
{
    if (!stele_sasl_is_scram(mechanism))
        return stele_error_set(error, STELE_UNSUPPORTED_SASL_MECHANISM,
                               "a credential must be for SCRAM-SHA-256 or SCRAM-SHA-512; PLAIN uses those too");
    if ((*inout_seen & 1u << mechanism) != 0)
        return stele_error_set(error, STELE_DUPLICATE_RESOURCE, "the request changes the same credential twice");
    *inout_seen |= 1u << mechanism;
    return STELE_OK;
}

static enum stele_err check_credential(const struct stele_scram_credential *credential, struct stele_error *error)
{
    const size_t key_bytes = stele_hash_bytes(stele_scram_hash((enum stele_sasl_mechanism)credential->mechanism));
    if (credential->iterations < STELE_ITERATIONS_MIN || credential->iterations > STELE_ITERATIONS_MAX)
        return stele_error_set(error, STELE_UNACCEPTABLE_CREDENTIAL, "the iteration count must be %d to %d",
                               STELE_ITERATIONS_MIN, STELE_ITERATIONS_MAX);
    if (credential->salt_bytes == 0 || credential->salt_bytes > STELE_SALT_BYTES_MAX ||
        credential->stored_key_bytes != key_bytes || credential->server_key_bytes != key_bytes)
        return stele_error_set(error, STELE_UNACCEPTABLE_CREDENTIAL,
                               "the salt must have 1 to %d bytes, and the salted password or each key %zu",
                               STELE_SALT_BYTES_MAX, key_bytes);
    return STELE_OK;
}

static enum stele_err check_request(const struct stele_alter_user_request *request, struct stele_error *error)
{
    const char *problem = stele_user_problem(request->user);
    enum stele_err err =
        problem != NULL ? stele_error_set(error, STELE_UNACCEPTABLE_CREDENTIAL, "%s", problem) : STELE_OK;
    unsigned seen = 0;
    for (size_t i = 0; i < request->deletion_count && err == STELE_OK; i++)
        err = check_mechanism(request->deletions[i], &seen, error);
    for (size_t i = 0; i < request->credential_count && err == STELE_OK; i++) {
        err = check_mechanism(request->credentials[i].mechanism, &seen, error);
        if (err == STELE_OK)
            err = check_credential(&request->credentials[i], error);
    }
    return err;
}

/* A bit for each mechanism. */
static unsigned stored_mechanisms(const struct stele_image *image, const char *user)
{
    unsigned stored = 0;
    for (int i = STELE_SASL_SCRAM_SHA_256; i <= STELE_SASL_SCRAM_SHA_512; i++) {
        if (stele_security_verifier(&image->security.tables, user, (enum stele_scram_mechanism)i) != NULL)
            stored |= 1u << i;
    }
    return stored;
}

static unsigned mechanisms_after(const struct stele_alter_user_request *request, unsigned stored)
{
    unsigned after = request->replaces_all ? 0 : stored;
    for (size_t i = 0; i < request->deletion_count; i++)
        after &= ~(1u << request->deletions[i]);
    for (size_t i = 0; i < request->credential_count; i++)
        after |= 1u << request->credentials[i].mechanism;
    return after;
}

static enum stele_err check_state(const struct stele_services *services, const struct stele_alter_user_request *request,
                                  unsigned stored, struct stele_error *error)
{
    const struct stele_image *image = &services->mlog->image;
    if (image->level < STELE_FEATURE_SECURITY)
        return stele_error_set(error, STELE_UNSUPPORTED_VERSION,
                               "users need feature level %d: upgrade every node, then run: stele cluster level %d",
                               STELE_FEATURE_SECURITY, STELE_FEATURE_SECURITY);
    if (stele_login_config_user(&services->node->login, request->user) != NULL &&
        (request->credential_count > 0 || stored == 0))
        return stele_error_set(error, STELE_UNACCEPTABLE_CREDENTIAL,
                               "user %s is in sasl.credentials.file: change that file on every node and restart them",
                               request->user);
    if (request->must_not_exist && stored != 0)
        return stele_error_set(error, STELE_DUPLICATE_RESOURCE, "user %s already exists", request->user);
    if (request->must_exist && stored == 0)
        return stele_error_set(error, STELE_RESOURCE_NOT_FOUND, "user %s does not exist", request->user);
    for (size_t i = 0; i < request->deletion_count; i++) {
        if ((stored & 1u << request->deletions[i]) == 0)
            return stele_error_set(error, STELE_RESOURCE_NOT_FOUND, "user %s has no %s credential", request->user,
                                   stele_sasl_name((enum stele_sasl_mechanism)request->deletions[i]));
    }
    const int growth = __builtin_popcount(mechanisms_after(request, stored)) - __builtin_popcount(stored);
    if (growth > 0 && image->security.tables.verifiers.count + (size_t)growth > CREDENTIALS_MAX)
        return stele_error_set(error, STELE_POLICY_VIOLATION,
                               "the cluster has its limit of %d SCRAM credentials; delete unused users",
                               CREDENTIALS_MAX);
    return STELE_OK;
}

static enum stele_err add_records(struct stele_active_turn *turn, const struct stele_alter_user_request *request,
                                  unsigned stored)
{
    const unsigned removed = stored & ~mechanisms_after(request, stored);
    enum stele_err err = STELE_OK;
    for (size_t i = 0; i < request->credential_count && err == STELE_OK; i++) {
        const struct stele_scram_credential *from = &request->credentials[i];
        err = stele_active_add(
            turn, &(struct stele_metadata_record){.kind = STELE_METADATA_SCRAM,
                                                  .u.scram = {.user = request->user,
                                                              .mechanism = (enum stele_scram_mechanism)from->mechanism,
                                                              .iterations = from->iterations,
                                                              .salt = from->salt,
                                                              .salt_bytes = from->salt_bytes,
                                                              .stored_key = from->stored_key,
                                                              .stored_key_bytes = from->stored_key_bytes,
                                                              .server_key = from->server_key,
                                                              .server_key_bytes = from->server_key_bytes}});
    }
    for (int i = STELE_SASL_SCRAM_SHA_256; i <= STELE_SASL_SCRAM_SHA_512 && err == STELE_OK; i++) {
        if ((removed & 1u << i) != 0)
            err = stele_active_add(
                turn, &(struct stele_metadata_record){.kind = STELE_METADATA_SCRAM,
                                                      .u.scram = {.user = request->user,
                                                                  .mechanism = (enum stele_scram_mechanism)i,
                                                                  .is_removed = true}});
    }
    return err;
}

static void respond(struct stele_turn_call *turn_call, enum stele_err err, const char *message)
{
    struct stele_server_call *call = turn_call->call;
    const char *kept = stele_arena_string(&call->arena, message, strlen(message));
    call->response.body.alter_user =
        (struct stele_alter_user_response){.err = err, .message = kept != NULL ? kept : ""};
    stele_turn_call_home(turn_call);
}

static void begin(struct stele_active_turn *turn)
{
    struct stele_turn_call *turn_call = stele_turn_call_of(turn);
    const struct stele_alter_user_request *request = &turn_call->call->request.body.alter_user;
    const unsigned stored = stored_mechanisms(&turn_call->services->mlog->image, request->user);
    struct stele_error error = {.text = ""};
    enum stele_err err = check_request(request, &error);
    if (err == STELE_OK)
        err = check_state(turn_call->services, request, stored, &error);
    if (err == STELE_OK)
        err = add_records(turn, request, stored);
    if (err == STELE_OK)
        err = stele_admit_turn(turn, turn_call->client, &error);
    if (err == STELE_OK) {
        stele_active_write(turn);
        return;
    }
    stele_active_end(turn);
    respond(turn_call, err, error.text);
}

/* Kafka's tools replace one credential at a time, and the node cannot tell whether two are of the same password. */
static void log_change(const struct stele_services *services, const struct stele_alter_user_request *request)
{
    const unsigned stored = stored_mechanisms(&services->mlog->image, request->user);
    struct stele_env *env = services->shard->env;
    char user[2 * STELE_USER_BYTES_MAX];
    (void)stele_utf8_escape(request->user, STELE_BACKSLASHES_AMBIGUOUS, user, sizeof(user));
    stele_trace(env, STELE_TRACE_USER_CHANGED, user, stored != 0 ? "has new credentials" : "is deleted", 0, 0, 0);
    if (request->credential_count == 1 && __builtin_popcount(stored) == MECHANISMS)
        stele_trace(env, STELE_TRACE_USER_HALF_CHANGED, user,
                    request->credentials[0].mechanism == STELE_SASL_SCRAM_SHA_256 ? "SCRAM-SHA-512 and PLAIN"
                                                                                  : "SCRAM-SHA-256",
                    0, 0, 0);
}

static void done(struct stele_active_turn *turn, enum stele_err err)
{
    struct stele_turn_call *turn_call = stele_turn_call_of(turn);
    const struct stele_services *services = turn_call->services;
    struct stele_error error = {.text = ""};
    if (err != STELE_OK)
        stele_active_explain(services->active, turn, err, &error);
    else
        log_change(services, &turn_call->call->request.body.alter_user);
    respond(turn_call, err, error.text);
}

void stele_handle_alter_user(struct stele_server_call *call)
{
    struct stele_turn_call *turn_call = stele_arena_alloc(&call->arena, sizeof(*turn_call));
    if (turn_call == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    turn_call->turn = (struct stele_active_turn){.begin = begin, .done = done};
    stele_turn_call_begin(turn_call, call);
}
