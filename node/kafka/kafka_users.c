/* DescribeUserScramCredentials and AlterUserScramCredentials. */
#include "base/sort.h"
#include "node/kafka/kafka_items.h"
#include "proto/sasl.h"

#include <string.h>

/* Describe. The native response is sorted by user. */

static size_t first_of(const struct stele_describe_users_response *native, const char *user)
{
    size_t low = 0, high = native->credential_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(native->credentials[middle].user, user) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool describe_user(struct kafka_call *kafka, const struct stele_describe_users_response *native,
                          const char *user, struct kafka_describe_user_scram_credentials_response_results *result)
{
    const size_t first = first_of(native, user);
    size_t count = 0;
    while (first + count < native->credential_count && strcmp(native->credentials[first + count].user, user) == 0)
        count++;
    result->user = user;
    if (count == 0) {
        result->error_code = STELE_RESOURCE_NOT_FOUND;
        result->error_message = "the user has no SCRAM credential";
    }
    if (!KAFKA_ARRAY(kafka->arena, result->credential_infos, count))
        return false;
    for (size_t i = 0; i < count; i++) {
        result->credential_infos[i].mechanism = (int8_t)native->credentials[first + i].mechanism;
        result->credential_infos[i].iterations = native->credentials[first + i].iterations;
    }
    return true;
}

static bool describe_all(struct kafka_call *kafka, const struct stele_describe_users_response *native)
{
    struct kafka_describe_user_scram_credentials_response *response = &kafka->response.describe_user_scram_credentials;
    if (!KAFKA_ARRAY(kafka->arena, response->results, native->credential_count))
        return false;
    response->results_count = 0;
    for (size_t i = 0; i < native->credential_count;) {
        struct kafka_describe_user_scram_credentials_response_results *result =
            &response->results[response->results_count++];
        if (!describe_user(kafka, native, native->credentials[i].user, result))
            return false;
        i += result->credential_infos_count;
    }
    return true;
}

static bool describe_named(struct kafka_call *kafka, const struct stele_describe_users_response *native)
{
    struct kafka_describe_user_scram_credentials_request *request = &kafka->request.describe_user_scram_credentials;
    struct kafka_describe_user_scram_credentials_response *response = &kafka->response.describe_user_scram_credentials;
    if (!KAFKA_MERGE(kafka->arena, request->users, stele_kafka_name_key, &kafka->repeats) ||
        !KAFKA_ARRAY(kafka->arena, response->results, request->users_count))
        return false;
    for (size_t i = 0; i < request->users_count; i++) {
        if (kafka->repeats[i].has_later)
            response->results[i] = (struct kafka_describe_user_scram_credentials_response_results){
                .user = request->users[i].name,
                .error_code = STELE_DUPLICATE_RESOURCE,
                .error_message = "the request names the user twice"};
        else if (!describe_user(kafka, native, request->users[i].name, &response->results[i]))
            return false;
    }
    return true;
}

static void described(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct kafka_describe_user_scram_credentials_response *response = &kafka->response.describe_user_scram_credentials;
    const struct stele_describe_users_response *native = &stele_subcall_next(call, NULL)->response.body.describe_users;
    const bool is_named = kafka->request.describe_user_scram_credentials.users_count > 0;
    response->error_code = stele_kafka_error(native->err);
    response->error_message = stele_kafka_message(native->message);
    stele_kafka_respond(kafka, native->err != STELE_OK || (is_named ? describe_named : describe_all)(kafka, native));
}

void stele_kafka_describe_user_scram_credentials(struct kafka_call *kafka)
{
    if (!stele_kafka_check_count(kafka, kafka->request.describe_user_scram_credentials.users_count))
        return;
    if (stele_subcall_new(kafka->call, STELE_API_DESCRIBE_USERS) == NULL)
        stele_kafka_respond(kafka, false);
    else
        stele_subcalls_run(kafka->call, described);
}

/* Alter. All changes of one user become one native request, which validates them. */

struct change {
    const char *user;
    int32_t mechanism;
    const struct kafka_alter_user_scram_credentials_request_upsertions *upsertion; /* NULL: a deletion */
    size_t count; /* in the first change of a user: how many that user has */
};

static int compare_changes(const void *a, const void *b)
{
    return strcmp(((const struct change *)a)->user, ((const struct change *)b)->user);
}

/* Without a valid salted password the keys stay empty. */
static bool fill_credential(struct kafka_call *kafka, const struct change *change, struct stele_scram_credential *out)
{
    const struct kafka_alter_user_scram_credentials_request_upsertions *from = change->upsertion;
    const size_t key_bytes = stele_hash_bytes(stele_scram_hash((enum stele_sasl_mechanism)change->mechanism));
    *out = (struct stele_scram_credential){.mechanism = change->mechanism,
                                           .iterations = from->iterations,
                                           .salt = from->salt.at,
                                           .salt_bytes = from->salt.count};
    if (!stele_sasl_is_scram(change->mechanism) || from->salted_password.count != key_bytes)
        return true;
    struct stele_verifier *verifier = stele_arena_alloc(kafka->arena, sizeof(*verifier));
    if (verifier == NULL)
        return false;
    verifier->mechanism = (enum stele_sasl_mechanism)change->mechanism;
    out->stored_key = verifier->stored_key;
    out->server_key = verifier->server_key;
    out->stored_key_bytes = out->server_key_bytes = key_bytes;
    return stele_verifier_from_salted(kafka->call->shard->env->ops->crypto, verifier, from->salted_password.at, NULL);
}

static bool alter_user(struct kafka_call *kafka, struct kafka_item *item)
{
    const struct change *changes = ((const struct change *const *)kafka->state)[item->at];
    if (item->subcall_count > 0) {
        const struct stele_alter_user_response *native = &item->subcalls[0]->response.body.alter_user;
        struct kafka_alter_user_scram_credentials_response_results *result =
            &kafka->response.alter_user_scram_credentials.results[item->at];
        result->user = changes->user;
        return stele_kafka_item_error(kafka, native->err, native->message, &result->error_code, &result->error_message);
    }
    struct stele_scram_credential *credentials = stele_arena_array(kafka->arena, changes->count, sizeof(*credentials));
    int32_t *deletions = stele_arena_array(kafka->arena, changes->count, sizeof(*deletions));
    struct stele_alter_user_request native = {
        .user = changes->user, .credentials = credentials, .deletions = deletions};
    if (credentials == NULL || deletions == NULL)
        return false;
    for (const struct change *at = changes; at < changes + changes->count; at++) {
        if (at->upsertion == NULL)
            deletions[native.deletion_count++] = at->mechanism;
        else if (!fill_credential(kafka, at, &credentials[native.credential_count++]))
            return false;
    }
    struct stele_request *request = stele_kafka_item_request(kafka, item, STELE_API_ALTER_USER);
    if (request != NULL)
        request->body.alter_user = native;
    return request != NULL;
}

/* Sets `kafka->state` to an array with the first change of each user. */
static bool group_changes(struct kafka_call *kafka, size_t count, size_t *out_user_count)
{
    const struct kafka_alter_user_scram_credentials_request *request = &kafka->request.alter_user_scram_credentials;
    struct change *changes = stele_arena_array(kafka->arena, count, sizeof(*changes));
    struct change **firsts = stele_arena_array(kafka->arena, count, sizeof(struct change *));
    if (changes == NULL || firsts == NULL)
        return false;
    for (size_t i = 0; i < request->deletions_count; i++)
        changes[i] = (struct change){.user = request->deletions[i].name, .mechanism = request->deletions[i].mechanism};
    for (size_t i = 0; i < request->upsertions_count; i++)
        changes[request->deletions_count + i] = (struct change){.user = request->upsertions[i].name,
                                                                .mechanism = request->upsertions[i].mechanism,
                                                                .upsertion = &request->upsertions[i]};
    stele_sort(changes, count, sizeof(*changes), compare_changes);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || compare_changes(&changes[i - 1], &changes[i]) != 0)
            firsts[(*out_user_count)++] = &changes[i];
        firsts[*out_user_count - 1]->count++;
    }
    kafka->state = firsts;
    return true;
}

void stele_kafka_alter_user_scram_credentials(struct kafka_call *kafka)
{
    const struct kafka_alter_user_scram_credentials_request *request = &kafka->request.alter_user_scram_credentials;
    const size_t count = request->deletions_count + request->upsertions_count;
    size_t user_count = 0;
    kafka->call->frame->is_secret = true; /* a salted password is enough to log in */
    if (!stele_kafka_check_count(kafka, count))
        return;
    const bool has_memory = group_changes(kafka, count, &user_count) &&
                            KAFKA_ARRAY(kafka->arena, kafka->response.alter_user_scram_credentials.results, user_count);
    stele_kafka_serve_items(kafka, has_memory, user_count, alter_user);
}
