#include "node/net/token_check.h"

#include "base/crc32c.h"
#include "base/guard.h"
#include "node/net/session.h"
#include "node/net/token_names.h"
#include "proto/acl.h"

#include <stdio.h>
#include <string.h>

static void overrule(struct stele_token_check *check, enum stele_err err, const char *reason)
{
    check->verdict.err = err;
    check->verdict.reason = reason;
    (void)snprintf(check->verdict.detail, sizeof(check->verdict.detail), "%s", reason);
}

static void apply_node_rules(struct stele_token_check *check)
{
    const struct stele_node_context *node = check->call->shard->node;
    const int32_t level = node->feature_level;
    const char *refusal = stele_token_names_refusal(node, check->listener, &check->verdict);
    if (refusal != NULL)
        overrule(check, STELE_SASL_AUTHENTICATION_FAILED, refusal);
    else if (check->verdict.group_count > 0 && level < STELE_FEATURE_TOKEN_GROUPS && !node->is_ready)
        overrule(check, STELE_BROKER_NOT_AVAILABLE, "the token has groups, and the node is still starting");
    else if (check->verdict.group_count > 0 && level < STELE_FEATURE_TOKEN_GROUPS && STELE_GUARD(933))
        overrule(
            check, STELE_SASL_AUTHENTICATION_FAILED,
            "the token has groups, which need feature level 7: upgrade every node, then run stele cluster level 7");
}

static void verify(struct stele_token_check *check)
{
    struct stele_shard *shard = check->call->shard;
    const struct stele_listener_login *listener = check->listener;
    const int64_t now_ms = stele_env_wall_ms(shard->env);
    check->seen_read = stele_key_set_ended(listener->keys);
    shard->node->options.tokens->verify(stele_key_set_keys(listener->keys, shard), &listener->rules, check->token,
                                        check->token_bytes, now_ms, &check->call->arena, &check->verdict);
    if (check->verdict.err != STELE_OK)
        return;
    check->lifetime_ms = stele_max_i64(check->verdict.expires_at_ms + listener->rules.skew_ms - now_ms, 1);
    apply_node_rules(check);
}

static bool lacks_key(const struct stele_token_check *check)
{
    return check->verdict.err == STELE_NOT_FOUND || (check->verdict.may_have_new_key && STELE_GUARD(1841));
}

/* Only a key set that was read proves that a key does not exist. Otherwise the client should try again, unless the
 * signature is wrong: that is far more often a bad token than a key id that was reused. */
static void give_up(struct stele_token_check *check)
{
    struct stele_key_set *set = check->listener->keys;
    if (stele_min_i64(stele_key_set_succeeded(set), check->seen_read) >= check->reads.decisive) {
        check->verdict.err = STELE_SASL_AUTHENTICATION_FAILED;
        if (check->host != NULL)
            stele_key_set_suspect(set, check->call->shard, check->host, check->key);
    } else if (check->verdict.err == STELE_NOT_FOUND) {
        overrule(check, STELE_BROKER_NOT_AVAILABLE,
                 check->reads.awaited < check->reads.decisive
                     ? "the node lacks the token's key, and delays reading the key set after tokens with unknown keys "
                       "from this address"
                     : "the node lacks the token's key, and cannot read the identity provider's key set now; its log "
                       "says why");
    }
}

static void wait_or_end(struct stele_token_check *check)
{
    struct stele_shard *shard = check->call->shard;
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    if (lacks_key(check) && check->seen_read < check->reads.awaited && now_ms < check->deadline_ms &&
        STELE_GUARD(934)) {
        stele_shard_arm(shard, &check->timer, now_ms + STELE_KEY_POLL_MS);
        return;
    }
    if (lacks_key(check))
        give_up(check);
    check->done(check);
}

static void poll_fired(struct stele_timer *timer)
{
    struct stele_token_check *check = STELE_CONTAINER_OF(timer, struct stele_token_check, timer);
    if (stele_key_set_ended(check->listener->keys) != check->seen_read)
        verify(check);
    wait_or_end(check);
}

/* Where the key id does not tell keys apart, the token stands for its key. */
static uint32_t hash_key(const struct stele_token_check *check)
{
    const char *id = check->verdict.key_id;
    return check->verdict.err == STELE_NOT_FOUND && id[0] != 0 ? stele_crc32c(0, id, strlen(id))
                                                               : stele_crc32c(0, check->token, check->token_bytes);
}

void stele_token_check_begin(struct stele_token_check *check)
{
    struct stele_server_call *call = check->call;
    stele_timer_init(&check->timer, poll_fired);
    verify(check);
    if (lacks_key(check)) {
        check->host = call->session->identity == NULL ? stele_server_call_host(call) : NULL;
        check->key = hash_key(check);
        check->reads = stele_key_set_request(check->listener->keys, call->shard, check->host, check->key);
        check->deadline_ms = stele_env_mono_ms(call->shard->env) + STELE_KEY_WAIT_MS;
    }
    wait_or_end(check);
}

void stele_token_check_cancel(struct stele_token_check *check)
{
    stele_token_check_deinit(check, check->call->shard);
    overrule(check, STELE_CANCELLED, "the connection has closed");
    check->done(check);
}

void stele_token_check_deinit(struct stele_token_check *check, struct stele_shard *shard)
{
    if (check->call != NULL)
        stele_timer_cancel(shard->wheel, &check->timer);
}
