/* OAUTHBEARER on a node: the exchange in both protocols, key sets, re-authentication, and groups in ACLs. */
#include "base/crc32c.h"
#include "base/http.h"
#include "base/settings_scope.h"
#include "base/test/secret_watch.h"
#include "host/test/token_signer.h"
#include "host/token/token.h"
#include "node/access/access.h"
#include "node/net/key_sets.h"
#include "node/net/session.h"
#include "node/net/token_names.h"
#include "node/test/access_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OAUTH "sasl.oauthbearer."
#define INVALID_TOKEN "{\"status\":\"invalid_token\"}"

enum { PLAINTEXT, SASL_SSL, LISTENER_B };
enum { SKEW_MS = 30000, REFRESH_MS = 300000, DAY_MS = 86400000 };

static struct access_world fixture;
static struct node_world *world;
static EVP_PKEY *keys[2];

/* The identity provider. */

static struct {
    struct stele_http_client client;
    char body[1024], authorization[64]; /* the latter of the last request */
    int status, requests;
    bool hangs;
} provider;

static void deliver(struct stele_task *task)
{
    struct stele_http_call *call = STELE_CONTAINER_OF(task, struct stele_http_call, task);
    call->response.status = provider.status;
    call->response.body = stele_buf_new(&world->own.mem, STELE_MEM_HOST, sizeof(provider.body));
    call->response.body->count = strlen(provider.body);
    memcpy(call->response.body->bytes, provider.body, sizeof(provider.body));
    call->done(call);
}

static void start_request(struct stele_http_client *client, struct stele_env *env, struct stele_http_call *call)
{
    (void)client;
    provider.requests++;
    const char *header = call->request.headers[1];
    (void)snprintf(provider.authorization, sizeof(provider.authorization), "%s", header != NULL ? header : "");
    call->task.run = deliver;
    if (!provider.hangs)
        env->ops->post(env, &call->task);
}

static void publish(int key)
{
    (void)snprintf(provider.body, sizeof(provider.body), "{\"keys\":[%s]}",
                   signer_jwk(keys[key], signer_format("'kid':'%d'", key)));
}

struct claims {
    const char *user; /* NULL: alice */
    int key;
    int seconds; /* until it expires; 0: an hour */
    const char *groups, *issuer;
};

static const char *sign(struct claims claims)
{
    const int64_t expiry_ms = world->wall_ms + (int64_t)1000 * (claims.seconds != 0 ? claims.seconds : 3600);
    return signer_token(keys[claims.key != 0], "EdDSA", signer_format("{'alg':'EdDSA','kid':'%d'}", claims.key),
                        signer_format("{'iss':'%s','aud':'stele','iat':1,'exp':%.4f,'sub':'%s','groups':'%s'}",
                                      claims.issuer != NULL ? claims.issuer : "id", ((double)expiry_ms + 0.5) / 1000,
                                      claims.user != NULL ? claims.user : "alice",
                                      claims.groups != NULL ? claims.groups : ""));
}

#define TOKEN(...) sign((struct claims){__VA_ARGS__})
#define BEARER(...) signer_format("n,,\1auth=Bearer %s\1\1", TOKEN(__VA_ARGS__))

/* The node. */

static int set_up(void **state)
{
    static const char *const settings[][2] = {{"listeners", "PLAINTEXT://:1,SASL_SSL://:2"},
                                              {"sasl.enabled.mechanisms", "OAUTHBEARER,PLAIN"},
                                              {"sasl.credentials.file", "etc/users"},
                                              {"authorizer.class.name", STELE_AUTHORIZER_CLASS},
                                              {"super.users", "User:admin;Group:root"},
                                              {OAUTH "jwks.endpoint.url", "https://id/keys"},
                                              {OAUTH "expected.issuer", "id"},
                                              {OAUTH "expected.audience", "stele"},
                                              {OAUTH "groups.claim.name", "groups"}};
    (void)state;
    world = node_world_new(1, 2);
    fixture = (struct access_world){.world = world};
    memset(&provider, 0, sizeof(provider));
    provider.client.start = start_request;
    provider.status = 200;
    publish(0);
    world->tokens = &stele_openssl_tokens;
    world->http = &provider.client;
    for (size_t i = 0; i < STELE_ARRAY_LEN(settings); i++)
        node_world_set(world, settings[i][0], settings[i][1]);
    assert_ok(sim_disk_vfs(world->disk)->ops->mkdir(sim_disk_vfs(world->disk), "etc"));
    assert_ok(stele_vfs_replace(sim_disk_vfs(world->disk), "etc", "users", "node=pw", strlen("node=pw")));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_world_free(world);
    return 0;
}

static void load_logins(void)
{
    struct stele_listeners listeners;
    assert_ok(stele_listeners_read(world->settings, &listeners, NULL));
    stele_listeners_settle(&listeners, "machine");
    stele_node_set_listeners(world->node, &listeners);
    assert_ok(stele_node_load_credentials(world->node, NULL));
    node_world_pass(world, 2);
    world->listener = SASL_SSL;
}

static void start(void)
{
    node_world_start(world);
    fixture.admin = access_greet(&fixture, "admin");
    assert_ok(node_conn_create_topic(fixture.admin, "t", 1, &fixture.topic_id));
    load_logins();
}

static void restart(void)
{
    assert_ok(node_world_stop(world));
    world->listener = PLAINTEXT;
    node_world_start(world);
    fixture.admin = access_greet(&fixture, "admin");
    load_logins();
}

static const struct stele_node_context *context(void)
{
    return ((struct stele_session *)fixture.admin->arg)->shard->node;
}

static struct stele_key_sets_health health(void)
{
    return stele_key_sets_health(context());
}

static bool is_ready(void)
{
    char why[STELE_ERROR_TEXT_BYTES];
    return stele_node_is_serving(world->node, why);
}

static void put_file(const char *dir, const char *name, const char *text)
{
    assert_ok(stele_vfs_replace(sim_disk_vfs(world->disk), dir, name, text, strlen(text)));
}

/* A third listener, B, with this setting of its own. */
static void set_for_b(const char *name, const char *value)
{
    node_world_set(world, "listeners", "PLAINTEXT://:1,SASL_SSL://:2,B://:3");
    node_world_set(world, "listener.security.protocol.map", "B:SASL_PLAINTEXT");
    assert_ok(stele_settings_set(stele_settings_scope(world->settings, "b.oauthbearer"), name, value, "test", NULL));
}

/* A client. */

static struct {
    char text[STELE_ERROR_TEXT_BYTES]; /* the error message, or else the bytes */
    int64_t lifetime_ms;
} last;

static struct node_conn *dial(void)
{
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA);
    conn->security.is_encrypted = true;
    return conn;
}

/* False: the connection is closed. */
static bool await_bytes(struct node_conn *conn)
{
    node_world_run(world);
    for (int waits = 0; conn->out_count == 0 && conn->is_up; waits++) {
        assert_true(waits < 600);
        node_world_pass(world, 10);
    }
    return conn->out_count > 0;
}

static void send_native(struct node_conn *conn, const char *mechanism, const char *message, size_t bytes)
{
    struct stele_request request = {.header.api = STELE_API_SASL_AUTHENTICATE,
                                    .body.sasl_authenticate = {mechanism, (const uint8_t *)message, bytes}};
    (void)node_conn_send(conn, &request, NULL, 0);
}

static enum stele_err take_native(struct node_conn *conn)
{
    struct node_answer answer;
    if (!await_bytes(conn))
        return STELE_CLOSED;
    assert_true(node_conn_poll(conn, &answer));
    const struct stele_sasl_authenticate_response *body = &answer.response.body.sasl_authenticate;
    (void)snprintf(last.text, sizeof(last.text), "%s", body->message);
    last.lifetime_ms = body->session_lifetime_ms;
    return body->err;
}

static enum stele_err log_in(struct node_conn *conn, const char *message)
{
    send_native(conn, "OAUTHBEARER", message, strlen(message));
    return take_native(conn);
}

static enum stele_err log_in_plain(struct node_conn *conn)
{
    send_native(conn, "PLAIN", "\0node\0pw", sizeof("\0node\0pw") - 1);
    return take_native(conn);
}

static struct node_conn *greet(const char *message)
{
    struct node_conn *conn = dial();
    assert_ok(log_in(conn, message));
    assert_ok(access_ask(conn, (struct stele_request){.header.api = STELE_API_HELLO}).body.hello.err);
    return conn;
}

static bool is_served(struct node_conn *conn)
{
    struct stele_response response;
    return access_try(conn, (struct stele_request){.header.api = STELE_API_METADATA}, NULL, &response);
}

static bool ask_kafka(struct node_conn *conn, enum kafka_api_key key, int version, union kafka_request request,
                      union kafka_response *out_response)
{
    node_kafka_send(conn, key, version, &request);
    return await_bytes(conn) && node_kafka_poll(conn, key, version, out_response);
}

static int shake_hands(struct node_conn *conn, const char *mechanism, int version)
{
    union kafka_response response;
    return ask_kafka(conn, KAFKA_SASL_HANDSHAKE, version, (union kafka_request){.sasl_handshake = {mechanism}},
                     &response)
               ? response.sasl_handshake.error_code
               : STELE_CLOSED;
}

static int authenticate(struct node_conn *conn, const char *message, size_t bytes, int version)
{
    union kafka_response response;
    if (!ask_kafka(conn, KAFKA_SASL_AUTHENTICATE, version,
                   (union kafka_request){.sasl_authenticate = {{(const uint8_t *)message, bytes}}}, &response))
        return STELE_CLOSED;
    const struct kafka_sasl_authenticate_response *body = &response.sasl_authenticate;
    (void)snprintf(last.text, sizeof(last.text), "%s%.*s", body->error_code != 0 ? body->error_message : "",
                   (int)body->auth_bytes.count, body->auth_bytes.count > 0 ? (const char *)body->auth_bytes.at : "");
    last.lifetime_ms = body->session_lifetime_ms;
    return body->error_code;
}

static int log_in_kafka(struct node_conn *conn, const char *message)
{
    const int code = shake_hands(conn, "OAUTHBEARER", 1);
    return code != 0 ? code : authenticate(conn, message, strlen(message), 2);
}

static bool is_served_kafka(struct node_conn *conn)
{
    union kafka_response response;
    return ask_kafka(conn, KAFKA_METADATA, 1, (union kafka_request){.metadata = {.topics_count = 0}}, &response);
}

/* The exchange. */

static void test_kafkas_exchange(void **state)
{
    static const char *const malformed[] = {
        "n,,\1auth=Bearer %s\1",  "n,,auth=Bearer %s\1\1",         "p=x,,\1auth=Bearer %s\1\1",
        "n,,\1auth=Basic %s\1\1", "n,,\1auth=Bearer %s\1k1=v\1\1", "n,,\1auth=Bearer %s\1auth=Bearer x\1\1",
        "n,,\1other=%s\1\1",      "n,a=bob,\1auth=Bearer %s\1\1"};
    (void)state;
    start();
    struct node_conn *conn = dial();
    assert_ok(
        log_in_kafka(conn, signer_format("n,a=a=2Cb,\1auth=bearer %s\1logicalCluster=x\1\1", TOKEN(.user = "a,b"))));
    assert_string_equal(last.text, "");
    assert_int_equal(last.lifetime_ms, 3600000 + SKEW_MS);
    assert_true(is_served_kafka(conn));
    assert_string_equal(((struct stele_session *)conn->arg)->identity->principal, "User:a,b");

    assert_ok(log_in_kafka(conn = dial(), BEARER(.issuer = "id/")));
    assert_string_equal(last.text, INVALID_TOKEN);
    assert_int_equal(authenticate(conn, "\1", 1, 2), STELE_SASL_AUTHENTICATION_FAILED);
    assert_string_equal(last.text, INVALID_TOKEN);
    assert_false(conn->is_up);
    assert_int_equal(world->shards[STELE_SHARD_DATA].metrics.login_failures, 1);
    assert_ok(log_in_kafka(conn = dial(), BEARER(.seconds = -31)));
    assert_false(is_served_kafka(conn));
    assert_ok(log_in_kafka(conn = dial(), BEARER(.seconds = -31)));
    const char *good = BEARER(.key = 0);
    assert_int_equal(authenticate(conn, good, strlen(good), 2), STELE_SASL_AUTHENTICATION_FAILED);

    for (size_t i = 0; i < STELE_ARRAY_LEN(malformed); i++) {
        const char *at = strstr(malformed[i], "%s");
        const char *message =
            signer_format("%.*s%s%s", (int)(at - malformed[i]), malformed[i], TOKEN(.key = 0), at + 2);
        assert_int_equal(log_in_kafka(dial(), message), STELE_SASL_AUTHENTICATION_FAILED);
        assert_non_null(strstr(last.text, strstr(message, "a=bob") != NULL ? "authorization id" : "letters only"));
    }
}

static void send_raw(struct node_conn *conn, const char *message)
{
    uint8_t length[sizeof(uint32_t)];
    stele_put_u32(length, (uint32_t)strlen(message));
    node_conn_bytes(conn, length, sizeof(length));
    node_conn_bytes(conn, message, strlen(message));
}

/* kafka-python 2.0 would take a closed connection for an outage. */
static void test_a_refusal_after_handshake_version_0(void **state)
{
    (void)state;
    start();
    struct node_conn *conn = dial();
    assert_ok(shake_hands(conn, "OAUTHBEARER", 0));
    send_raw(conn, BEARER(.issuer = "elsewhere"));
    assert_true(await_bytes(conn));
    assert_int_equal(conn->out_count, sizeof(uint32_t) + strlen(INVALID_TOKEN));
    assert_memory_equal(conn->out + conn->out_at + sizeof(uint32_t), INVALID_TOKEN, strlen(INVALID_TOKEN));
    send_raw(conn, BEARER(.key = 0));
    node_world_pass(world, 1000);
    assert_false(conn->is_up);
    assert_int_equal(conn->out_count, sizeof(uint32_t) + strlen(INVALID_TOKEN));
}

static void test_a_refusal_has_its_reason_and_never_the_token(void **state)
{
    static char token[512];
    (void)state;
    start();
    (void)snprintf(token, sizeof(token), "%s", TOKEN(.issuer = "elsewhere"));
    stele_test_watch_secret(&world->mem, strrchr(token, '.'));
    for (int i = 0; i < 5; i++) {
        struct node_conn *conn = dial();
        assert_int_equal(log_in(conn, signer_format("n,,\1auth=Bearer %s\1\1", token)),
                         STELE_SASL_AUTHENTICATION_FAILED);
        assert_false(conn->is_up);
    }
    assert_string_equal(last.text, "authentication failed: the token's issuer is not " OAUTH "expected.issuer");
    assert_string_equal(world->login_refusal, "the token's issuer is not " OAUTH "expected.issuer: iss is 'elsewhere', "
                                              "not 'id' (OAUTHBEARER, key id '0', claimed user alice)");
    assert_int_equal(world->traces[STELE_TRACE_LOGIN_REFUSED], 1);
}

static void test_a_token_cannot_name_a_node(void **state)
{
    (void)state;
    start();
    assert_int_equal(log_in(dial(), BEARER(.user = "node")), STELE_SASL_AUTHENTICATION_FAILED);
    assert_int_equal(log_in(dial(), BEARER(.user = "ANONYMOUS")), STELE_SASL_AUTHENTICATION_FAILED);
}

static void start_with_certified_nodes(void)
{
    node_world_set(world, "listeners", "PLAINTEXT://:1,SASL_SSL://:2,SSL://:3");
    node_world_set(world, "inter.broker.extra.listener.names", "SSL");
    node_world_set(world, "super.users", "User:admin; User:CN=n2 ;User:n3;User:node;Group:root;");
    start();
}

static void test_a_token_cannot_name_a_nodes_certificate(void **state)
{
    (void)state;
    node_world_set(world, "ssl.principal.mapping.rules", "DEFAULT");
    start_with_certified_nodes();
    assert_int_equal(log_in(dial(), BEARER(.user = "CN=n2")), STELE_SASL_AUTHENTICATION_FAILED);
    assert_ok(log_in(dial(), BEARER(.user = "CN=app")));
    assert_ok(log_in(dial(), BEARER(.user = "n3")));
    assert_int_equal(stele_token_names_super_users(context()), 2);

    node_world_set(world, "ssl.principal.mapping.rules", "RULE:CN=(.*)/$1/");
    restart();
    assert_int_equal(log_in(dial(), BEARER(.user = "n3")), STELE_SASL_AUTHENTICATION_FAILED);
    assert_ok(log_in(dial(), BEARER(.user = "app")));
    assert_int_equal(stele_token_names_super_users(context()), 0);
}

static void test_a_prefix_keeps_issuers_apart(void **state)
{
    (void)state;
    set_for_b(OAUTH "expected.issuer", "partner");
    start();
    assert_int_equal(stele_token_names_shared(context()), 2);

    set_for_b(OAUTH "principal.prefix", "p/");
    restart();
    assert_int_equal(stele_token_names_shared(context()), 0);
    assert_int_equal(log_in(dial(), BEARER(.user = "p/bob")), STELE_SASL_AUTHENTICATION_FAILED);
    assert_int_equal(log_in(dial(), BEARER(.groups = "a,p/a")), STELE_SASL_AUTHENTICATION_FAILED);
    world->listener = LISTENER_B;
    struct node_conn *conn = dial();
    assert_ok(log_in_kafka(conn, signer_format("n,a=admin,\1auth=Bearer %s\1\1",
                                               TOKEN(.user = "admin", .groups = "a", .issuer = "partner"))));
    const struct stele_identity *identity = ((struct stele_session *)conn->arg)->identity;
    assert_string_equal(identity->principal, "User:p/admin");
    assert_string_equal(identity->groups.names[0], "Group:p/a");
}

static void test_a_large_token_logs_in(void **state)
{
    (void)state;
    start();
    const char *claims = signer_format("{'iss':'id','aud':'stele','iat':1,'exp':1e11,'sub':'a','more':'%20000s'}", "");
    struct node_conn *conn = dial();
    assert_ok(log_in_kafka(conn, signer_format("n,,\1auth=Bearer %s\1\1",
                                               signer_token(keys[0], "EdDSA", "{'alg':'EdDSA','kid':'0'}", claims))));
    assert_true(is_served_kafka(conn));
}

static struct stele_check_token_response check(const char *token, const char *listener)
{
    return access_ask(fixture.admin,
                      (struct stele_request){.header.api = STELE_API_CHECK_TOKEN,
                                             .body.check_token = {(const uint8_t *)token, strlen(token), listener}})
        .body.check_token;
}

static void test_check_token(void **state)
{
    (void)state;
    start();
    publish(1);
    const int64_t expiry_ms = world->wall_ms + 3600000;
    struct stele_check_token_response response = check(TOKEN(.key = 1, .groups = "a,b"), "");
    assert_true(response.err == STELE_OK && response.is_valid && response.group_count == 2);
    assert_string_equal(response.principal, "User:alice");
    assert_string_equal(response.groups[1], "Group:b");
    assert_string_equal(response.listener, "SASL_SSL");
    assert_int_equal(response.expires_at_ms, expiry_ms);
    response = check(TOKEN(.key = 1, .seconds = -40), "sasl_ssl");
    assert_true(response.err == STELE_OK && !response.is_valid && response.principal[0] == 0);
    assert_non_null(strstr(response.message, "exp was 40 s ago"));
    assert_int_equal(check(TOKEN(.key = 1), "PLAINTEXT").err, STELE_UNSUPPORTED_SASL_MECHANISM);
}

/* Key sets. */

static void test_a_rotation_fails_no_login(void **state)
{
    struct node_conn *conns[5];
    (void)state;
    start();
    publish(1);
    const char *message = BEARER(.key = 1);
    for (size_t i = 0; i < STELE_ARRAY_LEN(conns); i++)
        send_native(conns[i] = node_world_connect(world, STELE_SHARD_DATA + (int)i % 2), "OAUTHBEARER", message,
                    strlen(message));
    node_world_pass(world, 500);
    assert_int_equal(provider.requests, 1); /* not within a second of the first */
    node_conn_drop(conns[0]);
    for (size_t i = 1; i < STELE_ARRAY_LEN(conns); i++)
        assert_ok(take_native(conns[i]));
    assert_int_equal(provider.requests, 2);
    publish(0);
    node_world_pass(world, REFRESH_MS + 1);
    assert_int_equal(provider.requests, 3);
    assert_int_equal(log_in(dial(), BEARER(.key = 1)), STELE_SASL_AUTHENTICATION_FAILED);
}

static void test_unknown_keys_do_not_flood_the_provider(void **state)
{
    (void)state;
    start();
    for (int i = 0; i < 50; i++) /* only a read proves that a key does not exist */
        assert_int_equal(log_in(dial(), BEARER(.key = 2 + i)),
                         i < 4 ? STELE_SASL_AUTHENTICATION_FAILED : STELE_BROKER_NOT_AVAILABLE);
    assert_in_range(provider.requests, 2, 6);
    publish(1);
    struct node_conn *honest = dial();
    honest->peer = "192.0.2.7:1";
    assert_ok(log_in(honest, BEARER(.key = 1)));
}

static void test_a_stale_token_does_not_block_a_rotation_at_its_address(void **state)
{
    (void)state;
    start();
    for (int i = 0; i < 20; i++)
        assert_int_equal(log_in(dial(), BEARER(.key = 7)), STELE_SASL_AUTHENTICATION_FAILED);
    assert_in_range(provider.requests, 2, 6);
    publish(1);
    assert_ok(log_in(dial(), BEARER(.key = 1)));
}

static void test_a_new_key_under_the_old_id(void **state)
{
    (void)state;
    (void)snprintf(provider.body, sizeof(provider.body), "{\"keys\":[%s]}", signer_jwk(keys[1], "'kid':'0'"));
    start();
    for (int i = 0; i < 20; i++)
        assert_int_equal(log_in(dial(), BEARER(.seconds = 100 + i)), STELE_SASL_AUTHENTICATION_FAILED);
    assert_in_range(provider.requests, 2, 6);
    publish(0);
    struct node_conn *honest = dial();
    honest->peer = "192.0.2.7:1";
    assert_ok(log_in(honest, BEARER(.key = 0)));
}

static void test_a_restart_during_an_outage(void **state)
{
    (void)state;
    start();
    provider.status = 503;
    world->wall_ms += DAY_MS - 60000;
    restart();
    assert_true(is_ready() && health().failing == 1 && health().age_ms >= DAY_MS - 60000);
    struct node_conn *conn = dial();
    assert_ok(log_in_kafka(conn, BEARER(.key = 0)));
    assert_true(is_served_kafka(conn));
    assert_int_equal(log_in(dial(), BEARER(.key = 1)), STELE_BROKER_NOT_AVAILABLE);

    world->wall_ms += 60000;
    restart();
    assert_false(is_ready());
    assert_int_equal(world->traces[STELE_TRACE_KEY_SET_NOT_RESTORED], 1);
    assert_int_equal(log_in(dial(), BEARER(.key = 0)), STELE_BROKER_NOT_AVAILABLE);
    provider.status = 200;
    assert_ok(log_in(dial(), BEARER(.key = 0)));
    assert_true(is_ready());

    node_world_pass(world, DAY_MS / 24 + REFRESH_MS); /* the copy of an unchanged set gets a new time */
    provider.status = 503;
    world->wall_ms += DAY_MS - DAY_MS / 24;
    restart();
    assert_true(is_ready());
    node_world_set(world, OAUTH "jwks.cache.max.age.ms", "0");
    restart();
    assert_false(is_ready());
}

static const char *copy_name(void)
{
    return signer_format("stele-oauth-keys.%08x", (unsigned)stele_crc32c(0, "SASL_SSL", strlen("SASL_SSL")));
}

static void test_a_copy_that_cannot_be_trusted(void **state)
{
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    uint8_t *file = NULL;
    size_t count = 0;
    (void)state;
    start();
    assert_ok(stele_vfs_read_whole(vfs, &world->own.mem, STELE_MEM_HOST, signer_format("a/%s", copy_name()), 4096,
                                   &file, &count));
    provider.status = 503;
    node_world_set(world, OAUTH "jwks.endpoint.url", "https://id/key2");
    restart();
    assert_false(is_ready());
    node_world_set(world, OAUTH "jwks.endpoint.url", "https://id/keys");
    const size_t lengths[] = {0, 3, 12, 27, 28, count - 1, count};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lengths); i++) {
        assert_ok(stele_vfs_replace(vfs, "a", copy_name(), file, lengths[i]));
        restart();
        assert_int_equal(is_ready(), lengths[i] == count);
    }
    file[11] ^= 1; /* a millisecond */
    assert_ok(stele_vfs_replace(vfs, "a", copy_name(), file, count));
    stele_mem_free(&world->own.mem, file);
    restart();
    assert_false(is_ready());
}

static void test_a_revoked_key_does_not_return(void **state)
{
    struct stele_vfs *vfs = sim_disk_vfs(world->disk);
    (void)state;
    start();
    publish(1);
    restart();
    provider.status = 503;
    restart();
    assert_int_equal(log_in(dial(), BEARER(.key = 0)), STELE_BROKER_NOT_AVAILABLE);
    assert_ok(log_in(dial(), BEARER(.key = 1)));

    assert_ok(vfs->ops->mkdir(vfs, signer_format("a/%s.tmp", copy_name()))); /* no write succeeds */
    provider.status = 200;
    restart();
    provider.status = 503;
    restart();
    assert_true(is_ready() && world->traces[STELE_TRACE_KEY_SET_NOT_STORED] == 1);
    provider.status = 200;
    publish(0);
    restart();
    provider.status = 503;
    restart();
    assert_int_equal(log_in(dial(), BEARER(.key = 1)), STELE_BROKER_NOT_AVAILABLE);
}

static void test_an_empty_set_turns_clients_away(void **state)
{
    (void)state;
    (void)snprintf(provider.body, sizeof(provider.body), "{\"keys\":[]}");
    start();
    assert_false(is_ready());
    assert_int_equal(shake_hands(dial(), "OAUTHBEARER", 1), STELE_CLOSED);
}

static void test_a_key_set_that_needs_a_token(void **state)
{
    (void)state;
    node_world_set(world, OAUTH "jwks.endpoint.token.file", "etc/token");
    stele_test_watch_secret(&world->mem, "first.secret");
    start();
    put_file("etc", "token", "a\r\nHost: b");
    node_world_pass(world, 1000);
    assert_true(provider.requests == 0 && health().failing == 1);
    put_file("etc", "token", "first.secret\n");
    assert_ok(log_in(dial(), BEARER(.key = 0)));
    assert_string_equal(provider.authorization, "Authorization: Bearer first.secret");
    put_file("etc", "token", "second");
    node_world_pass(world, REFRESH_MS + 1);
    assert_string_equal(provider.authorization, "Authorization: Bearer second");

    set_for_b(OAUTH "jwks.endpoint.url", "https://partner/keys");
    restart();
    world->listener = LISTENER_B;
    assert_int_equal(log_in(dial(), BEARER(.key = 1)), STELE_SASL_AUTHENTICATION_FAILED);
    assert_string_equal(provider.authorization, "");
}

static void test_an_outage(void **state)
{
    (void)state;
    provider.status = 503;
    start();
    assert_true(health().keyless == 1 && health().failing == 1);
    assert_int_equal(log_in(dial(), BEARER(.key = 0)), STELE_BROKER_NOT_AVAILABLE);
    assert_ok(log_in_plain(dial()));
    node_world_pass(world, 50000);
    assert_in_range(provider.requests, 8, 14);
    assert_int_equal(world->traces[STELE_TRACE_KEY_SET_FAILED], 1);
    provider.status = 200;
    node_world_pass(world, 10001);
    assert_true(health().keyless == 0 && health().failing == 0);

    (void)snprintf(provider.body, sizeof(provider.body), "<html>");
    node_world_pass(world, REFRESH_MS);
    assert_true(health().keyless == 0 && health().failing == 1 && health().age_ms >= REFRESH_MS);
    assert_ok(log_in(dial(), BEARER(.key = 0)));
    assert_int_equal(log_in(dial(), BEARER(.key = 1)), STELE_BROKER_NOT_AVAILABLE);
    provider.hangs = true;
    assert_int_equal(log_in(dial(), BEARER(.key = 1)), STELE_BROKER_NOT_AVAILABLE);
    assert_ok(log_in(dial(), BEARER(.key = 0)));
    const char *message = BEARER(.key = 1);
    send_native(dial(), "OAUTHBEARER", message, strlen(message));
    node_world_run(world);
    assert_ok(node_world_stop(world));
}

static void test_a_kafka_client_is_reset_while_keys_are_missing(void **state)
{
    (void)state;
    provider.status = 503;
    start();
    struct node_conn *conn = dial();
    assert_int_equal(shake_hands(conn, "OAUTHBEARER", 1), STELE_CLOSED);
    assert_true(conn->is_closed && !conn->ends_in_order);
    assert_ok(shake_hands(dial(), "PLAIN", 1));

    provider.status = 200; /* the handshake has the keys read, and waits for them */
    assert_ok(log_in_kafka(dial(), BEARER(.key = 0)));
    conn = dial();
    assert_ok(log_in_kafka(conn, BEARER(.issuer = "other"))); /* the refusal is a challenge */
    assert_true(conn->ends_in_order);

    provider.status = 503;
    conn = dial();
    assert_int_equal(log_in_kafka(conn, BEARER(.key = 1)), STELE_CLOSED);
    assert_true(conn->is_closed && !conn->ends_in_order);
}

static void test_a_handshake_does_not_wait_for_a_provider_that_hangs(void **state)
{
    (void)state;
    provider.hangs = true;
    start();
    struct node_conn *conn = dial();
    assert_int_equal(shake_hands(conn, "OAUTHBEARER", 1), STELE_CLOSED);
    assert_true(conn->is_closed && !conn->ends_in_order);
    conn = dial();
    node_kafka_send(conn, KAFKA_SASL_HANDSHAKE, 1, &(union kafka_request){.sasl_handshake = {"OAUTHBEARER"}});
    node_world_run(world);
    assert_true(conn->is_up);
    assert_ok(node_world_stop(world));
}

static void test_each_listener_has_its_own_provider(void **state)
{
    struct stele_settings *own = stele_settings_scope(world->settings, "b.oauthbearer");
    (void)state;
    node_world_set(world, "listeners", "PLAINTEXT://:1,SASL_SSL://:2,B://:3");
    node_world_set(world, "listener.security.protocol.map", "B:SASL_PLAINTEXT");
    assert_ok(stele_settings_set(own, OAUTH "jwks.endpoint.url", "file:etc/keys", "test", NULL));
    const char *file = signer_format("{'keys':[%s]}", signer_jwk(keys[1], "'kid':'0'"));
    assert_ok(stele_vfs_replace(sim_disk_vfs(world->disk), "etc", "keys", file, strlen(file)));
    start();
    assert_ok(log_in(dial(), BEARER(.key = 0)));
    world->listener = 2;
    assert_int_equal(log_in(dial(), BEARER(.key = 0)), STELE_SASL_AUTHENTICATION_FAILED);
    assert_non_null(strstr(last.text, "signature is wrong"));
}

/* Re-authentication. */

static void test_rights_end_with_the_token(void **state)
{
    (void)state;
    start();
    struct node_conn *native = greet(BEARER(.seconds = 10)), *kafka = dial(), *old = dial(), *idle = dial();
    const char *message = BEARER(.seconds = 10);
    assert_ok(log_in_kafka(kafka, message));
    assert_ok(log_in_kafka(idle, message));
    assert_ok(shake_hands(old, "OAUTHBEARER", 1));
    assert_ok(authenticate(old, message, strlen(message), 0));
    node_world_pass(world, 10000 + SKEW_MS - 1);
    assert_true(is_served(native) && is_served_kafka(kafka) && is_served_kafka(old));
    node_world_pass(world, 1);
    assert_false(is_served(native) || is_served_kafka(kafka));
    assert_false(ask_kafka(old, KAFKA_API_VERSIONS, 0, (union kafka_request){.api_versions = {"", ""}},
                           &(union kafka_response){.api_versions = {0}}));
    assert_int_equal(world->shards[STELE_SHARD_DATA].metrics.logins_expired, 3);
    assert_ok(log_in_kafka(idle, BEARER(.seconds = -29)));
    assert_int_equal(last.lifetime_ms, 1000);
    assert_true(is_served_kafka(idle));
}

static void test_what_a_reauthentication_cannot_do(void **state)
{
    struct node_conn *conns[6];
    (void)state;
    node_world_set(world, "sasl.server.max.receive.size", "16384");
    start();
    for (size_t i = 0; i < STELE_ARRAY_LEN(conns); i++)
        assert_ok(log_in_kafka(conns[i] = dial(), BEARER(.key = 0)));
    assert_int_equal(log_in_kafka(conns[0], BEARER(.user = "admin")), STELE_SASL_AUTHENTICATION_FAILED);
    assert_int_equal(shake_hands(conns[1], "PLAIN", 1), STELE_SASL_AUTHENTICATION_FAILED);
    assert_int_equal(shake_hands(conns[2], "OAUTHBEARER", 0), STELE_ILLEGAL_SASL_STATE);
    assert_ok(log_in_kafka(conns[3], BEARER(.key = 0)));
    node_world_pass(world, 1000);
    assert_ok(log_in_kafka(conns[3], BEARER(.key = 0)));
    assert_int_equal(shake_hands(conns[3], "OAUTHBEARER", 1), STELE_ILLEGAL_SASL_STATE);
    assert_ok(log_in_kafka(conns[4], BEARER(.issuer = "other")));
    assert_false(is_served_kafka(conns[4]));
    assert_int_equal(log_in_kafka(conns[5], signer_format("%17000s", "")), STELE_SASL_AUTHENTICATION_FAILED);
    assert_non_null(strstr(last.text, "sasl.server.max.receive.size"));
    for (size_t i = 0; i < STELE_ARRAY_LEN(conns); i++)
        assert_false(conns[i]->is_up);
}

static void test_the_limit_applies_to_every_mechanism(void **state)
{
    (void)state;
    node_world_set(world, "connections.max.reauth.ms", "5000");
    start();
    struct node_conn *token = greet(BEARER(.key = 0)), *plain = dial();
    assert_int_equal(last.lifetime_ms, 5000);
    assert_ok(log_in_plain(plain));
    node_world_pass(world, 4000);
    assert_ok(log_in_plain(plain));
    assert_int_equal(last.lifetime_ms, 5000);
    assert_ok(access_ask(plain, (struct stele_request){.header.api = STELE_API_HELLO}).body.hello.err);
    node_world_pass(world, 4000);
    assert_false(is_served(token));
    assert_true(is_served(plain));
    node_world_pass(world, 1000);
    assert_false(is_served(plain));
}

static void test_nodes_are_exempt_from_the_limit(void **state)
{
    (void)state;
    node_world_set(world, "connections.max.reauth.ms", "5000");
    node_world_set(world, "inter.broker.listener.name", "SASL_SSL");
    node_world_set(world, "sasl.mechanism.inter.broker.protocol", "PLAIN");
    start();
    assert_ok(log_in_plain(dial()));
    assert_int_equal(last.lifetime_ms, 0);
    assert_ok(log_in(dial(), BEARER(.key = 0)));
    assert_int_equal(last.lifetime_ms, 5000);
}

static void allow_group(const char *group, enum stele_operation operation)
{
    access_add(&fixture, access_acl(group, operation, STELE_RESOURCE_TOPIC, "t"));
}

static void send_fetch(struct node_conn *conn, int32_t wait_ms, int32_t session_id, int32_t session_epoch)
{
    const struct stele_fetch_partition partition = node_fetch_at(&fixture.topic_id, 0, 0);
    struct stele_request request = {.header.api = STELE_API_FETCH,
                                    .body.fetch = {.replica_id = -1,
                                                   .max_wait_ms = wait_ms,
                                                   .min_bytes = 1 << 20,
                                                   .max_bytes = 1 << 20,
                                                   .partitions = &partition,
                                                   .partition_count = session_id == 0,
                                                   .session_id = session_id,
                                                   .session_epoch = session_epoch}};
    (void)node_conn_send(conn, &request, NULL, 0);
    node_world_run(world);
}

static struct stele_fetch_response take_fetch(struct node_conn *conn)
{
    struct node_answer answer;
    node_conn_take(conn, &answer);
    return answer.response.body.fetch;
}

static void test_a_waiting_fetch_ends_with_the_token(void **state)
{
    struct node_answer answer;
    (void)state;
    start();
    allow_group("Group:a", STELE_OPERATION_READ);
    for (int shard = STELE_SHARD_DATA; shard <= STELE_SHARD_DATA + 1; shard++) { /* one of them moves */
        struct node_conn *conn = node_world_connect(world, shard);
        assert_ok(log_in(conn, BEARER(.seconds = -28, .groups = "a")));
        (void)access_ask(conn, (struct stele_request){.header.api = STELE_API_HELLO});
        send_fetch(conn, 20000, 0, -1);
        node_world_pass(world, 1990);
        assert_false(node_conn_poll(conn, &answer));
        node_world_pass(world, 20);
        assert_ok(take_fetch(conn).results[0].err);
    }
}

static void test_reauthentication_with_requests_in_flight(void **state)
{
    const struct node_shape shape = {.count = 1, .value_bytes = 16, .acks = -1};
    (void)state;
    node_world_set(world, "log.flush.before.ack", "true");
    start();
    allow_group("Group:a", STELE_OPERATION_ALL);
    struct node_conn *conn = greet(BEARER(.groups = "a"));
    assert_ok(node_conn_produce(conn, &fixture.topic_id, 0)->err);
    const struct stele_identity *identity = ((struct stele_session *)conn->arg)->identity;
    const char *message = BEARER(.groups = "b");
    send_fetch(conn, 20000, 0, -1);
    world->holds_jobs = true;
    const struct node_entry *before = node_conn_put(conn, &fixture.topic_id, 0, &shape);
    send_native(conn, "OAUTHBEARER", message, strlen(message));
    const struct node_entry *after = node_conn_put(conn, &fixture.topic_id, 0, &shape);
    node_world_pass(world, 100);
    assert_int_equal(identity->renewals, 0); /* the produce still uses the groups */
    world->holds_jobs = false;
    node_world_pass(world, 100);
    node_world_drain(world);
    assert_int_equal(identity->renewals, 1);
    assert_true(before->is_answered && before->err == STELE_OK);
    assert_true(after->is_answered && after->err == STELE_TOPIC_AUTHORIZATION_FAILED);

    conn = greet(BEARER(.groups = "a"));
    assert_ok(node_conn_produce(conn, &fixture.topic_id, 0)->err);
    world->holds_jobs = true;
    (void)node_conn_put(conn, &fixture.topic_id, 0, &shape);
    message = BEARER(.groups = "b");
    send_native(conn, "OAUTHBEARER", message, strlen(message));
    node_world_run(world);
    node_conn_drop(conn);
    world->holds_jobs = false;
    node_world_pass(world, 100);
}

/* Groups. */

static enum stele_err produce_as(const char *groups)
{
    return node_conn_produce(greet(BEARER(.groups = groups)), &fixture.topic_id, 0)->err;
}

static void test_groups_in_acls(void **state)
{
    static const char *const groups[] = {"Group:writers", "Group:banned"};
    struct stele_acl_binding deny = access_acl(groups[1], STELE_OPERATION_ALL, STELE_RESOURCE_TOPIC, "*");
    (void)state;
    start();
    deny.permission = STELE_PERMISSION_DENY;
    allow_group(groups[0], STELE_OPERATION_WRITE);
    access_add(&fixture, deny);
    assert_ok(produce_as("x,writers"));
    assert_int_equal(produce_as("x,root"), STELE_TOPIC_AUTHORIZATION_FAILED);
    allow_group("User:alice", STELE_OPERATION_WRITE);
    assert_int_equal(produce_as("writers,banned"), STELE_TOPIC_AUTHORIZATION_FAILED);

    struct node_conn *kafka = dial();
    assert_ok(log_in_kafka(kafka, BEARER(.user = "bob", .groups = "writers")));
    const union kafka_request request = {.init_producer_id = {.producer_id = -1, .producer_epoch = -1}};
    assert_ok(node_kafka_call(kafka, KAFKA_INIT_PRODUCER_ID, 4, &request).init_producer_id.error_code);

    for (size_t count = 0; count <= 2; count++) {
        const struct stele_explain_acl_response response =
            access_ask(fixture.admin,
                       (struct stele_request){.header.api = STELE_API_EXPLAIN_ACL,
                                              .body.explain_acl = {"User:bob", "", STELE_OPERATION_WRITE,
                                                                   STELE_RESOURCE_TOPIC, "t", groups, count}})
                .body.explain_acl;
        assert_true(response.is_allowed == (count == 1) && response.groups_applied == (int32_t)count);
        assert_true(count == 0 || strcmp(response.acls[0].principal, groups[count - 1]) == 0);
    }
}

static void test_groups_are_forwarded(void **state)
{
    static const char *const groups[] = {"Group:creators"};
    struct stele_access access = {.principal = "User:alice", .host = "192.0.2.7", .groups = {groups, 1}};
    struct stele_request request = {
        .header.api = STELE_API_CREATE_TOPIC,
        .body.create_topic = {.name = "new", .partition_count = 1, .replication_factor = 1, .validate_only = true}};
    (void)state;
    start();
    access_add(&fixture, access_acl(groups[0], STELE_OPERATION_CREATE, STELE_RESOURCE_TOPIC, "new"));
    stele_access_forward(&(struct stele_server_call){.access = &access}, &request.header);
    assert_ok(access_ask(fixture.admin, request).body.create_topic.err);
    request.header.forwarded_principal = NULL; /* a client's own claim */
    assert_int_equal(access_ask(greet(BEARER(.key = 0)), request).body.create_topic.err,
                     STELE_TOPIC_AUTHORIZATION_FAILED);
}

static void test_a_fetch_session_loses_a_group(void **state)
{
    (void)state;
    start();
    allow_group("Group:a", STELE_OPERATION_READ);
    struct node_conn *conn = greet(BEARER(.groups = "a"));
    send_fetch(conn, 0, 0, 0);
    const int32_t id = take_fetch(conn).session_id;
    send_fetch(conn, 0, id, 1);
    assert_true(id != 0 && take_fetch(conn).result_count == 0);
    assert_ok(log_in(conn, BEARER(.groups = "b")));
    send_fetch(conn, 0, id, 2);
    const struct stele_fetch_response response = take_fetch(conn);
    assert_true(response.result_count == 1 && response.results[0].err == STELE_TOPIC_AUTHORIZATION_FAILED);
}

static struct stele_create_acls_response create_group_acl(enum stele_permission permission)
{
    struct stele_acl_binding acl = access_acl("Group:a", STELE_OPERATION_READ, STELE_RESOURCE_TOPIC, "t");
    acl.permission = permission;
    return access_ask(fixture.admin,
                      (struct stele_request){.header.api = STELE_API_CREATE_ACLS, .body.create_acls = {&acl, 1}})
        .body.create_acls;
}

static void test_groups_wait_for_their_level(void **state)
{
    (void)state;
    world->format_level = 6;
    start();
    assert_ok(log_in(dial(), BEARER(.key = 0)));
    assert_int_equal(log_in(dial(), BEARER(.groups = "a")), STELE_SASL_AUTHENTICATION_FAILED);
    assert_non_null(strstr(last.text, "stele cluster level 7"));
    assert_int_equal(create_group_acl(STELE_PERMISSION_ALLOW).results[0].err, STELE_UNSUPPORTED_VERSION);
}

static void test_no_deny_for_a_group_without_the_claim(void **state)
{
    (void)state;
    node_world_set(world, OAUTH "groups.claim.name", "");
    start();
    assert_int_equal(create_group_acl(STELE_PERMISSION_DENY).err, STELE_INVALID_REQUEST);
    const struct stele_create_acls_response allowed = create_group_acl(STELE_PERMISSION_ALLOW);
    assert_ok(allowed.err);
    assert_ok(allowed.results[0].err);
}

static void test_every_allocation_may_fail(void **state)
{
    (void)state;
    start();
    bool has_failed = true;
    for (int64_t at = 1; has_failed; at++) {
        struct node_conn *conn = dial();
        stele_test_mem_fail(&world->mem, at, false);
        const bool is_in =
            log_in(conn, BEARER(.groups = "a")) == STELE_OK && log_in(conn, BEARER(.groups = "b")) == STELE_OK;
        has_failed = world->mem.has_failed;
        assert_true(is_in ? conn->is_up : has_failed && !conn->is_up);
        stele_test_mem_fail(&world->mem, 0, false);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {TEST(test_kafkas_exchange),
                                       TEST(test_a_refusal_after_handshake_version_0),
                                       TEST(test_a_refusal_has_its_reason_and_never_the_token),
                                       TEST(test_a_token_cannot_name_a_node),
                                       TEST(test_a_token_cannot_name_a_nodes_certificate),
                                       TEST(test_a_prefix_keeps_issuers_apart),
                                       TEST(test_a_large_token_logs_in),
                                       TEST(test_check_token),
                                       TEST(test_a_rotation_fails_no_login),
                                       TEST(test_unknown_keys_do_not_flood_the_provider),
                                       TEST(test_a_stale_token_does_not_block_a_rotation_at_its_address),
                                       TEST(test_a_new_key_under_the_old_id),
                                       TEST(test_a_restart_during_an_outage),
                                       TEST(test_a_copy_that_cannot_be_trusted),
                                       TEST(test_a_revoked_key_does_not_return),
                                       TEST(test_an_empty_set_turns_clients_away),
                                       TEST(test_a_key_set_that_needs_a_token),
                                       TEST(test_an_outage),
                                       TEST(test_a_kafka_client_is_reset_while_keys_are_missing),
                                       TEST(test_a_handshake_does_not_wait_for_a_provider_that_hangs),
                                       TEST(test_each_listener_has_its_own_provider),
                                       TEST(test_rights_end_with_the_token),
                                       TEST(test_what_a_reauthentication_cannot_do),
                                       TEST(test_the_limit_applies_to_every_mechanism),
                                       TEST(test_nodes_are_exempt_from_the_limit),
                                       TEST(test_a_waiting_fetch_ends_with_the_token),
                                       TEST(test_reauthentication_with_requests_in_flight),
                                       TEST(test_groups_in_acls),
                                       TEST(test_groups_are_forwarded),
                                       TEST(test_a_fetch_session_loses_a_group),
                                       TEST(test_groups_wait_for_their_level),
                                       TEST(test_no_deny_for_a_group_without_the_claim),
                                       TEST(test_every_allocation_may_fail)};
    for (size_t i = 0; i < STELE_ARRAY_LEN(keys); i++)
        keys[i] = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    for (size_t i = 0; i < STELE_ARRAY_LEN(keys); i++)
        EVP_PKEY_free(keys[i]);
    return failed;
}
