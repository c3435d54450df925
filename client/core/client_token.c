#include "client/core/client_token.h"

#include "base/crypto.h"
#include "base/guard.h"
#include "client/core/calls.h"
#include "proto/bearer_client.h"
#include "proto/sasl_client.h"

#include <string.h>

enum { GUARD_TOKEN_CALLBACK_IN_CALLER = 2402 };
enum { KEPT_MS = 2000 }; /* beyond the reconnect backoff, for a link that timed out while it waited */

struct fetched_token {
    enum stele_err err;
    struct stele_error error;
    int64_t until_ms;
    bool is_taken;
    char text[STELE_BEARER_BYTES_MAX + 1];
};

enum stele_err stele_client__token_for_link(struct stele_link_client *links, char *out_token, struct stele_error *error)
{
    struct stele_client *client = STELE_CONTAINER_OF(links, struct stele_client, links);
    struct stele_token_source *source = client->credentials->tokens;
    struct fetched_token *fetched = client->token.fetched;
    if (fetched != NULL && stele_client__now_ms(client) < fetched->until_ms) {
        fetched->is_taken = true;
        if (fetched->err == STELE_OK)
            memcpy(out_token, fetched->text, strlen(fetched->text) + 1);
        *error = fetched->error;
        return fetched->err;
    }
    const enum stele_err err = (source->try_get != NULL ? source->try_get : source->get)(source, out_token, error);
    client->token.is_wanted = client->token.is_wanted || err == STELE_LOCKED;
    return err;
}

/* An application that has not subscribed need not expect its callback on another thread. */
bool stele_client__may_fetch_token(const struct stele_client *client)
{
    if (!client->token.is_wanted || client->token.is_fetching)
        return false;
    return !client->holder.is_background || stele_client__has_members(client) ||
           stele_settings_bool(client->settings, "sasl.oauthbearer.background.callback") ||
           !STELE_GUARD(GUARD_TOKEN_CALLBACK_IN_CALLER);
}

bool stele_client__fetch_token(struct stele_client *client)
{
    struct stele_client_suspension suspension;
    if (!stele_client__may_fetch_token(client)) {
        client->has_news = client->has_news || (client->token.is_wanted && !client->token.is_fetching);
        return false;
    }
    struct stele_token_source *source = client->credentials->tokens;
    struct fetched_token *fetched = stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, sizeof(*fetched));
    if (fetched == NULL)
        return false;
    client->token.is_fetching = true;
    stele_client__suspend(client, &suspension);
    fetched->err = source->get(source, fetched->text, &fetched->error);
    stele_client__resume(client, &suspension);
    client->token.is_fetching = false;
    client->has_news = true; /* what the caller waits for may have happened meanwhile */
    stele_client__expire_token(client, INT64_MAX);
    fetched->until_ms = stele_client__now_ms(client) + client->group.backoff_max_ms + KEPT_MS;
    client->token.fetched = fetched;
    return true;
}

void stele_client__expire_token(struct stele_client *client, int64_t now_ms)
{
    struct fetched_token *fetched = client->token.fetched;
    if (fetched == NULL || (!fetched->is_taken && now_ms < fetched->until_ms))
        return;
    stele_wipe(fetched, sizeof(*fetched));
    stele_mem_free(client->env->mem, fetched);
    client->token.fetched = NULL;
}
