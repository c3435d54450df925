/* Admin calls on client quotas. */
#include "client/admin/admin_internal.h"

static void make_quota(struct stele_answer_memory *memory, const struct stele_quota_record *from,
                       struct stele_quota *to)
{
    *to = (struct stele_quota){.user = stele_answer_text(memory, from->user),
                               .client_id = stele_answer_text(memory, from->client_id),
                               .producer_byte_rate = from->producer_byte_rate,
                               .consumer_byte_rate = from->consumer_byte_rate};
}

static void take_quotas(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_quotas_response *from = &response->body.describe_quotas;
    struct stele_quotas *quotas = waited->arg;
    stele_waited_end(waited, from->err, from->message);
    quotas->quota_count = from->quota_count;
    STELE_ANSWER_LIST(stele_answer_of(quotas), quotas->quotas, from->quota_count, from->quotas, struct stele_quota,
                      make_quota);
}

struct stele_result stele_quota_list(struct stele_client *client, const char *user, struct stele_quotas **out_quotas)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_quotas);
    struct stele_error error = {.text = ""};
    struct stele_quotas *quotas = stele_answer_new(client, sizeof(*quotas));
    struct stele_waited waited = {.take = take_quotas, .error = &error, .arg = quotas};
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_QUOTAS, .body.describe_quotas.user = user};
    void *made = NULL;
    enum stele_err err = quotas == NULL ? STELE_NO_MEMORY : stele_client__wait_for(client, &waited, &request);
    struct stele_result result = stele_answer_finish(err, &error, quotas, &made);
    *out_quotas = made;
    return result;
}

void stele_quotas_free(struct stele_quotas *quotas)
{
    stele_answer_free(quotas);
}

static void take_altered(struct stele_waited *waited, const struct stele_response *response)
{
    stele_waited_end(waited, response->body.alter_quota.err, response->body.alter_quota.message);
}

struct stele_result stele_quota_alter(struct stele_client *client, const struct stele_quota *quota)
{
    STELE_CALL(client);
    STELE_REQUIRE(quota);
    struct stele_error error = {.text = ""};
    struct stele_waited waited = {.take = take_altered, .error = &error};
    struct stele_request request = {.header.api = STELE_API_ALTER_QUOTA,
                                    .body.alter_quota = {.user = quota->user,
                                                         .client_id = quota->client_id,
                                                         .producer_byte_rate = quota->producer_byte_rate,
                                                         .consumer_byte_rate = quota->consumer_byte_rate}};
    enum stele_err err = stele_client__wait_for(client, &waited, &request);
    return stele_client__result(err, error.text);
}
