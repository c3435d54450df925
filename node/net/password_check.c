#include "node/net/password_check.h"

#include "base/cursor.h"
#include "base/guard.h"
#include "node/net/login.h"

#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

enum { ITERATIONS_PER_MS = 256 }; /* of a slow machine */
enum { OF_ADDRESS, OF_USER, OF_CLIENT_ID };

static struct stele_password_history *history_of(const struct stele_password_check *check)
{
    return check->session->shard->node->login.history;
}

static struct stele_password_check *check_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_password_check, link);
}

/* Right passwords. */

/* A keyed hash of the verifier and the password; never 0. False: the crypto library failed. */
static bool compute_tag(struct stele_password_check *check)
{
    const struct stele_verifier *verifier = &check->verifier;
    const struct stele_password_history *history = history_of(check);
    uint8_t digest[STELE_HASH_BYTES_MAX] = {0};
    struct {
        int32_t mechanism, iterations, salt_bytes;
        uint8_t salt[STELE_SALT_BYTES_MAX], stored_key[STELE_HASH_BYTES_MAX];
        char password[STELE_PASSWORD_BYTES_MAX];
    } input;
    memset(&input, 0, sizeof(input));
    input.mechanism = (int32_t)verifier->mechanism;
    input.iterations = verifier->iterations;
    input.salt_bytes = (int32_t)verifier->salt_bytes;
    memcpy(input.salt, verifier->salt, verifier->salt_bytes);
    if (STELE_GUARD(730))
        memcpy(input.stored_key, verifier->stored_key, stele_hash_bytes(stele_scram_hash(verifier->mechanism)));
    if (STELE_GUARD(731))
        memcpy(input.password, check->plain.password, strlen(check->plain.password));
    const bool is_ok = check->session->shard->env->ops->crypto->hmac(
        STELE_HASH_SHA_256, history->key, sizeof(history->key), &input, sizeof(input), digest);
    stele_wipe(&input, sizeof(input));
    check->tag = (uint64_t)stele_get_i64(digest) | 1;
    return is_ok;
}

static _Atomic uint64_t *set_of(const struct stele_password_check *check)
{
    return history_of(check)->right[(check->tag >> 1) % STELE_PASSWORD_SETS];
}

static bool is_remembered(const struct stele_password_check *check)
{
    const _Atomic uint64_t *set = set_of(check);
    bool is_found = false;
    for (int i = 0; i < STELE_PASSWORD_WAYS; i++)
        is_found |= set[i] == check->tag;
    return is_found;
}

/* The oldest of the set goes. A race between shards can only lose or repeat a tag. */
static void remember(const struct stele_password_check *check)
{
    _Atomic uint64_t *set = set_of(check);
    if (is_remembered(check))
        return;
    for (int i = STELE_PASSWORD_WAYS - 1; i > 0; i--)
        set[i] = set[i - 1];
    set[0] = check->tag;
}

/* Wrong passwords. */

static void find_sources(struct stele_password_check *check, const struct stele_server_call *call)
{
    const char *peer = call->session->conn != NULL ? call->shard->net->ops->peer(call->session->conn) : "";
    const char *port = strrchr(peer, ':'), *client_id = call->request.header.client_id;
    uint32_t hash = XXH32(peer, port != NULL ? (size_t)(port - peer) : strlen(peer), 0);
    check->sources[OF_ADDRESS] = hash % STELE_LOGIN_SOURCES;
    hash = XXH32(check->plain.user, strlen(check->plain.user), hash);
    check->sources[OF_USER] = hash % STELE_LOGIN_SOURCES;
    if (client_id == NULL)
        client_id = call->session->client_id;
    check->sources[OF_CLIENT_ID] = XXH32(client_id, strlen(client_id), hash) % STELE_LOGIN_SOURCES;
}

static void note_wrong(const struct stele_password_check *check)
{
    struct stele_password_history *history = history_of(check);
    const int64_t number = ++history->wrong_count;
    for (int kind = 0; kind < STELE_LOGIN_SOURCE_KINDS; kind++)
        history->last_wrong[kind][check->sources[kind]] = number;
}

static int64_t last_wrong(const struct stele_password_check *check, int kind)
{
    return history_of(check)->last_wrong[kind][check->sources[kind]];
}

static bool goes_before(const struct stele_password_check *later, const struct stele_password_check *earlier)
{
    for (int kind = 0; kind < STELE_LOGIN_SOURCE_KINDS; kind++) {
        const int64_t difference = last_wrong(later, kind) - last_wrong(earlier, kind);
        if (difference != 0)
            return difference < 0;
    }
    return false;
}

struct stele_session *stele_password_check_suspect(struct stele_shard *shard, const struct stele_login_pool *pool)
{
    const struct stele_password_check *last = NULL;
    if (shard->node->login.history->wrong_count == 0)
        return NULL;
    for (struct stele_list *at = pool->checks.next; at != &pool->checks; at = at->next) {
        if (check_at(at)->session->identity == NULL && (last == NULL || !goes_before(check_at(at), last)))
            last = check_at(at);
    }
    return last != NULL && last_wrong(last, OF_ADDRESS) > 0 && last_wrong(last, OF_USER) > 0 ? last->session : NULL;
}

/* Turns. */

static void finish(struct stele_password_check *check, enum stele_err result)
{
    stele_password_check_deinit(check);
    check->done(check, result);
}

void stele_password_check_cancel(struct stele_password_check *check)
{
    if (check->job.work == NULL)
        finish(check, STELE_CANCELLED);
}

static void confirm(struct stele_timer *timer)
{
    finish(STELE_CONTAINER_OF(timer, struct stele_password_check, timer), STELE_OK);
}

static void derive(struct stele_job *job)
{
    struct stele_password_check *check = STELE_CONTAINER_OF(job, struct stele_password_check, job);
    check->result = stele_plain_check(job->env->ops->crypto, &check->verifier, check->plain.password);
}

static void take_turns(struct stele_login_pool *pool);

static void derived(struct stele_job *job)
{
    struct stele_password_check *check = STELE_CONTAINER_OF(job, struct stele_password_check, job);
    struct stele_login_pool *pool = stele_login_pool_of(check->session->shard, check->session->listener);
    if (STELE_GUARD(732) ? check->result == STELE_OK : check->result != STELE_NO_MEMORY)
        remember(check);
    if (check->result == STELE_SASL_AUTHENTICATION_FAILED && STELE_GUARD(733))
        note_wrong(check);
    finish(check, check->result == STELE_OK && check->session->conn == NULL ? STELE_CANCELLED : check->result);
    pool->is_deriving = false;
    take_turns(pool);
}

/* The session does not read while it waits, so it would not notice by itself. */
static bool has_closed(const struct stele_session *session)
{
    const struct stele_net_ops *ops = session->shard->net->ops;
    return session->conn == NULL || (ops->has_hung_up != NULL && ops->has_hung_up(session->conn));
}

static void take_turn(struct stele_login_pool *pool, struct stele_password_check *check)
{
    struct stele_shard *shard = check->session->shard;
    stele_list_remove(&check->link);
    if (has_closed(check->session) && STELE_GUARD(734)) {
        finish(check, STELE_CANCELLED);
    } else if (!stele_user_find_plain(shard, stele_login_settings(shard->node, check->session->listener),
                                      check->session->listener->accepts_peers, check->plain.user, &check->verifier,
                                      &check->origin) ||
               !compute_tag(check)) {
        finish(check, STELE_NO_MEMORY);
    } else if (is_remembered(check) && STELE_GUARD(735)) {
        const int64_t delay_ms = STELE_GUARD(736) ? check->verifier.iterations / ITERATIONS_PER_MS : 0;
        stele_shard_arm(shard, &check->timer, stele_env_mono_ms(shard->env) + delay_ms);
    } else {
        pool->is_deriving = STELE_GUARD(737);
        check->job = (struct stele_job){.work = derive, .done = derived, .lane = check->session->listener};
        shard->env->ops->job(shard->env, &check->job);
    }
}

static void take_turns(struct stele_login_pool *pool)
{
    while (!pool->is_deriving && !stele_list_is_empty(&pool->checks)) {
        struct stele_password_check *first = check_at(pool->checks.next);
        for (struct stele_list *at = first->link.next; at != &pool->checks; at = at->next) {
            if (goes_before(check_at(at), first))
                first = check_at(at);
        }
        take_turn(pool, first);
    }
}

void stele_password_check_begin(struct stele_password_check *check, const struct stele_server_call *call,
                                void (*done)(struct stele_password_check *check, enum stele_err result))
{
    struct stele_login_pool *pool = stele_login_pool_of(call->shard, call->session->listener);
    check->session = call->session;
    check->done = done;
    find_sources(check, call);
    stele_timer_init(&check->timer, confirm);
    stele_list_push(&pool->checks, &check->link);
    take_turns(pool);
}

void stele_password_check_deinit(struct stele_password_check *check)
{
    stele_wipe(check->plain.password, sizeof(check->plain.password));
    if (check->session == NULL)
        return;
    stele_list_remove(&check->link);
    stele_timer_cancel(check->session->shard->wheel, &check->timer);
}
