/* SASL and client certificates on a node: both protocols, the limits before authentication, and managing users. */
#include "base/cursor.h"
#include "base/settings_scope.h"
#include "base/test/secret_watch.h"
#include "node/core/login_config.h"
#include "node/net/session.h"
#include "node/test/node_world_kafka.h"
#include "proto/sasl_client.h"

#include <stdio.h>
#include <stdlib.h>

#define PASSWORD "correct horse"
#define SHA_256 STELE_SASL_SCRAM_SHA_256
#define SHA_512 STELE_SASL_SCRAM_SHA_512
#define PLAIN STELE_SASL_PLAIN

enum { PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL };
enum { DELAY_MS = 100, TIMEOUT_MS = 10000, DERIVATION_MS = 16 };
enum framing { NATIVE, KAFKA, KAFKA_RAW, FRAMINGS };

static struct node_world *world;
static const char *jaas_users;                               /* of the listener SASL_PLAINTEXT in the next world */
static char message[STELE_ERROR_TEXT_BYTES], challenge[256]; /* of the last exchange */

static void begin(const char *name, const char *value)
{
    static const char file[] = "admin=" PASSWORD "\na=b\n";
    struct stele_listeners listeners;
    world = node_world_new(1, 2);
    stele_test_watch_secret(&world->mem, PASSWORD);
    node_world_set(world, "listeners", "PLAINTEXT://:1,SSL://:2,SASL_PLAINTEXT://:3,SASL_SSL://:4");
    node_world_set(world, "sasl.credentials.file", "etc/users");
    if (name != NULL)
        node_world_set(world, name, value);
    if (jaas_users != NULL)
        assert_ok(stele_settings_set(stele_settings_scope(world->settings, "sasl_plaintext.plain"),
                                     STELE_PLAIN_USERS_SETTING, jaas_users, "test", NULL));
    assert_ok(sim_disk_vfs(world->disk)->ops->mkdir(sim_disk_vfs(world->disk), "etc"));
    assert_ok(stele_vfs_replace(sim_disk_vfs(world->disk), "etc", "users", file, strlen(file)));
    node_world_start(world);
    assert_ok(stele_listeners_read(world->settings, &listeners, NULL));
    stele_listeners_settle(&listeners, "machine");
    stele_node_set_listeners(world->node, &listeners);
    assert_ok(stele_node_load_credentials(world->node, NULL));
}

static struct node_conn *connect_to(int listener)
{
    world->listener = listener;
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA);
    if (conn != NULL)
        conn->security.is_encrypted = listener == SSL || listener == SASL_SSL;
    return conn;
}

static const char *principal_of(const struct node_conn *conn)
{
    return stele_server_call_principal(&(struct stele_server_call){.session = conn->arg});
}

/* Lets a delayed refusal arrive. False: the node closed the connection without a response. */
static bool await_bytes(struct node_conn *conn)
{
    node_world_run(world);
    if (conn->out_count == 0)
        node_world_pass(world, DELAY_MS + 1);
    assert_true(conn->out_count > 0 || !conn->is_up);
    return conn->out_count > 0;
}

static const struct stele_response *ask(struct node_conn *conn, struct stele_request request)
{
    static struct node_answer answer;
    (void)node_conn_send(conn, &request, NULL, 0);
    return await_bytes(conn) && node_conn_poll(conn, &answer) ? &answer.response : NULL;
}

static const struct stele_response *hello(struct node_conn *conn)
{
    return ask(conn, (struct stele_request){.header.api = STELE_API_HELLO});
}

static const union kafka_response *ask_kafka(struct node_conn *conn, enum kafka_api_key key, int version,
                                             union kafka_request request)
{
    static union kafka_response response;
    node_kafka_send(conn, key, version, &request);
    return await_bytes(conn) && node_kafka_poll(conn, key, version, &response) ? &response : NULL;
}

static enum stele_err take(int err, const char *text, const uint8_t *bytes, size_t count,
                           struct stele_sasl_token *token)
{
    (void)snprintf(message, sizeof(message), "%s", text != NULL ? text : "");
    token->count = count;
    if (count > 0)
        memcpy(token->bytes, bytes, count);
    return (enum stele_err)err;
}

/* Replaces the token by the node's. CLOSED: there was no response. */
static enum stele_err send_token(struct node_conn *conn, enum framing framing, const char *mechanism,
                                 struct stele_sasl_token *token)
{
    const uint8_t *bytes = (const uint8_t *)token->bytes;
    uint8_t length[4];
    if (framing == NATIVE) {
        const struct stele_response *response =
            ask(conn, (struct stele_request){.header.api = STELE_API_SASL_AUTHENTICATE,
                                             .body.sasl_authenticate = {mechanism, bytes, token->count}});
        if (response == NULL)
            return STELE_CLOSED;
        const struct stele_sasl_authenticate_response *body = &response->body.sasl_authenticate;
        return take(body->err, body->message, body->token, body->token_bytes, token);
    }
    if (mechanism[0] != 0) {
        const union kafka_response *response = ask_kafka(conn, KAFKA_SASL_HANDSHAKE, framing == KAFKA,
                                                         (union kafka_request){.sasl_handshake = {mechanism}});
        if (response == NULL || response->sasl_handshake.error_code != 0)
            return response == NULL ? STELE_CLOSED : (enum stele_err)response->sasl_handshake.error_code;
    }
    if (framing == KAFKA) {
        const union kafka_response *response = ask_kafka(
            conn, KAFKA_SASL_AUTHENTICATE, 2, (union kafka_request){.sasl_authenticate = {{bytes, token->count}}});
        if (response == NULL)
            return STELE_CLOSED;
        const struct kafka_sasl_authenticate_response *body = &response->sasl_authenticate;
        return take(body->error_code, body->error_message, body->auth_bytes.at, body->auth_bytes.count, token);
    }
    stele_put_u32(length, (uint32_t)token->count);
    node_conn_bytes(conn, length, sizeof(length));
    node_conn_bytes(conn, bytes, token->count);
    if (!await_bytes(conn))
        return STELE_CLOSED;
    assert_int_equal(stele_get_u32(conn->out + conn->out_at), conn->out_count - 4);
    (void)take(STELE_OK, "", conn->out + conn->out_at + 4, conn->out_count - 4, token);
    conn->out_at = conn->out_count = 0;
    return STELE_OK;
}

static enum stele_err log_in(struct node_conn *conn, enum framing framing, struct stele_credentials credentials)
{
    struct stele_scram_cache cache = {.next = 0};
    struct stele_sasl_client client;
    struct stele_sasl_token token;
    stele_sasl_client_begin(&client, &credentials, "nonce", &token);
    for (const char *mechanism = stele_sasl_name(credentials.mechanism); token.count > 0; mechanism = "") {
        enum stele_err err = send_token(conn, framing, mechanism, &token);
        if (err != STELE_OK)
            return err;
        const struct stele_sasl_token reply = token;
        if (mechanism[0] != 0)
            (void)snprintf(challenge, sizeof(challenge), "%.*s", (int)reply.count, reply.bytes);
        assert_ok(stele_sasl_client_step(&client, world->shards[0].env.ops->crypto, &cache, reply.bytes, reply.count,
                                         &token, NULL));
    }
    return STELE_OK;
}

#define LOG_IN(conn, framing, ...) log_in((conn), (framing), (struct stele_credentials){__VA_ARGS__, .tokens = NULL})

static bool is_served(struct node_conn *conn, enum framing framing)
{
    if (framing != NATIVE)
        return ask_kafka(conn, KAFKA_METADATA, 1, (union kafka_request){.metadata = {.topics_count = 0}}) != NULL;
    const struct stele_response *response = hello(conn);
    return response != NULL && response->body.hello.err == STELE_OK;
}

static struct kafka_alter_user_scram_credentials_request_upsertions upsertion(const char *user, int mechanism,
                                                                              const char *password)
{
    const enum stele_hash hash = stele_scram_hash((enum stele_sasl_mechanism)mechanism);
    uint8_t *salted = stele_arena_alloc(&world->arena, STELE_HASH_BYTES_MAX);
    assert_true(world->shards[0].env.ops->crypto->pbkdf2(hash, password, strlen(password), "salt", 4, 4096, salted));
    return (struct kafka_alter_user_scram_credentials_request_upsertions){
        user, (int8_t)mechanism, 4096, {(const uint8_t *)"salt", 4}, {salted, stele_hash_bytes(hash)}};
}

/* The first user's error; CLOSED: there was no response. */
static int alter(struct kafka_alter_user_scram_credentials_request request)
{
    struct node_conn *conn = connect_to(PLAINTEXT);
    const union kafka_response *response =
        conn == NULL ? NULL
                     : ask_kafka(conn, KAFKA_ALTER_USER_SCRAM_CREDENTIALS, 0,
                                 (union kafka_request){.alter_user_scram_credentials = request});
    return response != NULL ? response->alter_user_scram_credentials.results[0].error_code : STELE_CLOSED;
}

static int upsert(struct kafka_alter_user_scram_credentials_request_upsertions one)
{
    return alter((struct kafka_alter_user_scram_credentials_request){.upsertions = &one, .upsertions_count = 1});
}

static int delete_credential(const char *user, int mechanism)
{
    struct kafka_alter_user_scram_credentials_request_deletions one = {user, (int8_t)mechanism};
    return alter((struct kafka_alter_user_scram_credentials_request){.deletions = &one, .deletions_count = 1});
}

static void test_every_mechanism_and_framing(void **state)
{
    (void)state;
    begin(NULL, NULL);
    assert_ok(upsert(upsertion("alice", SHA_256, PASSWORD)));
    for (enum framing framing = NATIVE; framing < FRAMINGS; framing++) {
        for (enum stele_sasl_mechanism mechanism = SHA_256; mechanism <= PLAIN; mechanism++) {
            struct node_conn *conn = connect_to(SASL_SSL);
            conn->security.subject = "CN=ignored";
            assert_ok(LOG_IN(conn, framing, mechanism, "admin", PASSWORD));
            assert_true(is_served(conn, framing));
            assert_string_equal(principal_of(conn), "User:admin");
            assert_int_equal(LOG_IN(connect_to(SASL_SSL), framing, mechanism, "alice", PASSWORD) == STELE_OK,
                             mechanism != SHA_512);
        }
    }
    assert_ok(LOG_IN(connect_to(SASL_SSL), KAFKA_RAW, PLAIN, "a", "b")); /* shorter than any request */
    node_world_free(world);
}

static void test_a_failure_does_not_tell_whether_the_user_exists(void **state)
{
    char expected[sizeof(message)], salt[sizeof(challenge)];
    (void)state;
    begin(NULL, NULL);
    for (enum framing framing = NATIVE; framing < FRAMINGS; framing++) {
        for (enum stele_sasl_mechanism mechanism = SHA_256; mechanism <= PLAIN; mechanism++) {
            const enum stele_err err = framing == KAFKA_RAW ? STELE_CLOSED : STELE_SASL_AUTHENTICATION_FAILED;
            struct node_conn *known = connect_to(SASL_SSL), *unknown = connect_to(SASL_SSL);
            const int64_t began_us = world->mono_us;
            assert_int_equal(LOG_IN(known, framing, mechanism, "admin", "wrong"), err);
            const size_t challenge_bytes = strlen(challenge);
            memcpy(expected, message, sizeof(message));
            assert_int_equal(LOG_IN(unknown, framing, mechanism, "nobody", PASSWORD), err);
            assert_string_equal(message, expected);
            assert_int_equal(strlen(challenge), challenge_bytes);
            assert_true(world->mono_us - began_us >= 2 * (int64_t)DELAY_MS * 1000);
            assert_false(known->is_up || unknown->is_up);
        }
    }
    assert_int_equal(world->shards[STELE_SHARD_DATA].metrics.login_failures, 18);
    assert_in_range(world->traces[STELE_TRACE_LOGIN_REFUSED], 1, 2); /* in 1.8 s */
    (void)LOG_IN(connect_to(SASL_SSL), NATIVE, SHA_512, "nobody", "x");
    (void)snprintf(salt, sizeof(salt), "%s", strstr(challenge, ",s="));
    (void)LOG_IN(connect_to(SASL_SSL), NATIVE, SHA_512, "nobody", "x");
    assert_non_null(strstr(challenge, salt));
    (void)LOG_IN(connect_to(SASL_SSL), NATIVE, SHA_512, "noone", "x");
    assert_null(strstr(challenge, salt));
    node_world_free(world);
}

static void test_plain_without_tls_must_be_named(void **state)
{
    (void)state;
    begin(NULL, NULL);
    for (enum framing framing = NATIVE; framing < FRAMINGS; framing++)
        assert_int_equal(LOG_IN(connect_to(SASL_PLAINTEXT), framing, PLAIN, "admin", PASSWORD),
                         STELE_UNSUPPORTED_SASL_MECHANISM);
    node_world_free(world);
}

static void test_the_users_of_a_jaas_line(void **state)
{
    (void)state;
    jaas_users = "app=secret\nother=a=b\nunset=${env:PW}\n";
    begin("sasl.enabled.mechanisms", "SCRAM-SHA-512,PLAIN");
    jaas_users = NULL;
    struct node_conn *conn = connect_to(SASL_PLAINTEXT);
    assert_ok(LOG_IN(conn, KAFKA, PLAIN, "app", "secret"));
    assert_string_equal(principal_of(conn), "User:app");
    assert_ok(LOG_IN(connect_to(SASL_PLAINTEXT), KAFKA, PLAIN, "other", "a=b"));
    const enum stele_err failed = STELE_SASL_AUTHENTICATION_FAILED;
    assert_int_equal(LOG_IN(connect_to(SASL_PLAINTEXT), KAFKA, PLAIN, "app", "a=b"), failed);
    assert_int_equal(LOG_IN(connect_to(SASL_PLAINTEXT), KAFKA, PLAIN, "unset", "${env:PW}"), failed);
    assert_int_equal(LOG_IN(connect_to(SASL_PLAINTEXT), KAFKA, PLAIN, "admin", PASSWORD), failed);
    assert_int_equal(LOG_IN(connect_to(SASL_PLAINTEXT), KAFKA, SHA_512, "app", "secret"), failed);
    assert_int_equal(LOG_IN(connect_to(SASL_SSL), KAFKA, PLAIN, "app", "secret"), failed);
    node_world_free(world);
}

static void test_wrong_mechanisms_and_states(void **state)
{
    (void)state;
    begin("sasl.enabled.mechanisms", "SCRAM-SHA-512,PLAIN");
    for (enum framing framing = NATIVE; framing < FRAMINGS; framing++) {
        struct node_conn *conn = connect_to(SASL_PLAINTEXT);
        assert_ok(LOG_IN(connect_to(SASL_PLAINTEXT), framing, PLAIN, "admin", PASSWORD));
        assert_int_equal(LOG_IN(connect_to(SASL_SSL), framing, SHA_256, "admin", PASSWORD),
                         STELE_UNSUPPORTED_SASL_MECHANISM);
        assert_int_equal(LOG_IN(connect_to(SSL), framing, PLAIN, "admin", PASSWORD), STELE_ILLEGAL_SASL_STATE);
        assert_ok(LOG_IN(conn, framing, SHA_512, "admin", PASSWORD));
        assert_int_equal(LOG_IN(conn, framing, SHA_512, "a", "b"), STELE_ILLEGAL_SASL_STATE);
        assert_false(conn->is_up);
    }
    const union kafka_response *response = ask_kafka(connect_to(SASL_PLAINTEXT), KAFKA_SASL_HANDSHAKE, 1,
                                                     (union kafka_request){.sasl_handshake = {"GSSAPI"}});
    assert_int_equal(response->sasl_handshake.mechanisms_count, 2);
    assert_string_equal(response->sasl_handshake.mechanisms[0], "SCRAM-SHA-512");
    assert_string_equal(response->sasl_handshake.mechanisms[1], "PLAIN");
    assert_int_equal(send_token(connect_to(SASL_SSL), KAFKA, "", &(struct stele_sasl_token){4, "\0a\0b"}),
                     STELE_ILLEGAL_SASL_STATE);
    node_world_free(world);
}

static void test_nothing_is_served_before_authentication(void **state)
{
    static const enum stele_api apis[] = {
#define STELE_API(key, name, ...) STELE_API_##name,
#include "proto/api.def"
#undef STELE_API
    };
    (void)state;
    begin(NULL, NULL);
    for (size_t i = 0; i < STELE_ARRAY_LEN(apis); i++) {
        struct node_conn *conn = connect_to(SASL_PLAINTEXT);
        assert_ok(send_token(conn, NATIVE, "SCRAM-SHA-256", &(struct stele_sasl_token){14, "n,,n=admin,r=x"}));
        const struct stele_response *response = ask(conn, (struct stele_request){.header.api = apis[i]});
        assert_int_equal(response != NULL, apis[i] == STELE_API_HELLO || apis[i] == STELE_API_SASL_AUTHENTICATE);
        assert_false(conn->is_up);
    }
    node_world_free(world);
    begin(NULL, NULL);
    for (int key = 0; key < 128; key++) {
        const struct kafka_api *api = stele_kafka_api((int16_t)key);
        union kafka_request request;
        if (api == NULL)
            continue;
        stele_kafka_defaults(api->request, &request);
        assert_int_equal(ask_kafka(connect_to(SASL_SSL), (enum kafka_api_key)key, api->version_max, request) != NULL,
                         key == KAFKA_API_VERSIONS || key == KAFKA_SASL_HANDSHAKE || key == KAFKA_SASL_AUTHENTICATE);
    }
    const struct stele_hello_response *refusal = &hello(connect_to(SASL_SSL))->body.hello;
    assert_int_equal(refusal->err, STELE_SASL_AUTHENTICATION_FAILED);
    assert_non_null(strstr(refusal->message, "security.protocol=SASL_SSL"));
    assert_string_equal(refusal->cluster_id, "");
    node_world_free(world);
}

static void send_plain(struct node_conn *conn, const char *token)
{
    (void)node_conn_send(conn,
                         &(struct stele_request){.header.api = STELE_API_SASL_AUTHENTICATE,
                                                 .body.sasl_authenticate = {"PLAIN", (const uint8_t *)token, 4}},
                         NULL, 0);
}

static void test_plain_is_checked_in_a_job(void **state)
{
    struct node_answer answer;
    (void)state;
    begin(NULL, NULL);
    struct node_conn *right = connect_to(SASL_SSL), *wrong = connect_to(SASL_SSL), *gone = connect_to(SASL_SSL);
    world->holds_jobs = true;
    send_plain(right, "\0a\0b");
    send_plain(wrong, "\0a\0c");
    send_plain(wrong, "\0a\0b"); /* no second guess */
    send_plain(gone, "\0a\0b");
    (void)node_conn_send(right, &(struct stele_request){.header.api = STELE_API_HELLO}, NULL, 0);
    node_world_run(world);
    assert_int_equal(node_world_job_count(world), 1);
    assert_int_equal(right->out_count, 0);
    node_conn_drop(gone);
    world->holds_jobs = false;
    node_world_pass(world, DELAY_MS - 1);
    assert_int_equal(wrong->out_count, 0);
    node_world_pass(world, 2);
    assert_true(node_conn_poll(wrong, &answer) && !node_conn_poll(wrong, &answer) && !wrong->is_up);
    assert_true(node_conn_poll(right, &answer) && node_conn_poll(right, &answer));
    assert_ok(answer.response.body.hello.err);
    assert_int_equal(world->shards[STELE_SHARD_DATA].metrics.logins, 1);

    send_plain(connect_to(SASL_SSL), "\0a\0c"); /* the node stops during a delay, a job and an idle wait */
    node_world_run(world);
    world->holds_jobs = true;
    send_plain(connect_to(SASL_SSL), "\0a\0b");
    (void)connect_to(SASL_SSL);
    node_world_run(world);
    world->holds_jobs = false;
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

/* Crowds and guessers. */

static struct stele_crypto real_crypto;
static int derivations;

static bool count_derivation(enum stele_hash hash, const void *password, size_t password_bytes, const void *salt,
                             size_t salt_bytes, int32_t iterations, uint8_t *out)
{
    derivations++;
    return real_crypto.pbkdf2(hash, password, password_bytes, salt, salt_bytes, iterations, out);
}

/* From here on, jobs run only in run_derivations. */
static void count_derivations(void)
{
    static struct stele_crypto crypto;
    static struct stele_env_ops ops;
    ops = *world->shards[0].env.ops;
    crypto = real_crypto = *ops.crypto;
    crypto.pbkdf2 = count_derivation;
    ops.crypto = &crypto;
    for (int i = 0; i < world->shard_count; i++)
        world->shards[i].env.ops = &ops;
    derivations = 0;
    world->holds_jobs = true;
}

/* Runs at most `count` of them, and then lets remembered passwords be confirmed. */
static void run_derivations(int count)
{
    const int end = derivations + count;
    world->holds_jobs = false;
    while (derivations < end && node_world_step(world))
        continue;
    world->holds_jobs = true;
    node_world_pass(world, DERIVATION_MS + 1);
}

struct caller {
    const char *user, *password, *peer, *client_id;
    int shard; /* among the data shards */
};

/* NULL: the node has not taken the connection. */
static struct node_conn *try_plain(struct caller caller)
{
    char token[64];
    const int bytes = snprintf(token, sizeof(token), "%c%s%c%s", 0, caller.user, 0, caller.password);
    struct stele_request request = {.header = {.api = STELE_API_SASL_AUTHENTICATE, .client_id = caller.client_id},
                                    .body.sasl_authenticate = {"PLAIN", (const uint8_t *)token, (size_t)bytes}};
    world->listener = SASL_SSL;
    struct node_conn *conn = node_world_connect(world, STELE_SHARD_DATA + caller.shard);
    if (conn == NULL)
        return NULL;
    conn->security.is_encrypted = true;
    conn->peer = caller.peer;
    (void)node_conn_send(conn, &request, NULL, 0);
    node_world_run(world);
    return conn;
}

#define TRY(...) try_plain((struct caller){.user = __VA_ARGS__})

static bool is_in(const struct node_conn *conn)
{
    return conn != NULL && conn->is_up && ((const struct stele_session *)conn->arg)->identity != NULL;
}

static void test_a_crowd_costs_one_derivation_for_each_user(void **state)
{
    enum { USERS = 10, CROWD = 100 };
    struct node_conn *crowd[CROWD];
    char names[USERS][8];
    (void)state;
    begin(NULL, NULL);
    for (int i = 0; i < USERS; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "user%c", '0' + i);
        assert_ok(upsert(upsertion(names[i], SHA_512, names[i])));
    }
    count_derivations();
    for (int i = 0; i < CROWD; i++) { /* the second shard's half comes later */
        crowd[i] = TRY(names[i % USERS], .password = names[i % USERS], .shard = i >= CROWD / 2);
        if (i % (CROWD / 2) == CROWD / 2 - 1)
            run_derivations(CROWD);
    }
    for (int i = 0; i < CROWD; i++)
        assert_true(is_in(crowd[i]));
    assert_int_equal(derivations, USERS);
    node_world_free(world);
}

static void test_remembering_a_password_does_not_help_a_guesser(void **state)
{
    (void)state;
    begin(NULL, NULL);
    count_derivations();
    (void)TRY("admin", .password = PASSWORD);
    run_derivations(1);
    const struct caller guesses[] = {{.user = "admin", .password = "x"},
                                     {.user = "admin", .password = "x"},
                                     {.user = "a", .password = PASSWORD},
                                     {.user = "nobody", .password = PASSWORD}};
    for (int i = 0; i < (int)STELE_ARRAY_LEN(guesses); i++) {
        const struct node_conn *conn = try_plain(guesses[i]);
        run_derivations(2);
        assert_false(is_in(conn));
        assert_int_equal(derivations, i + 2);
    }
    struct node_conn *right = TRY("admin", .password = PASSWORD);
    node_world_pass(world, DERIVATION_MS - 1);
    assert_false(is_in(right));
    node_world_pass(world, 2);
    assert_true(is_in(right));

    /* Giving up on a guess does not save its derivation, and the next guess waits for it. */
    derivations = 0;
    node_conn_drop(TRY("admin", .password = "y"));
    right = TRY("admin", .password = PASSWORD);
    node_world_pass(world, 1000);
    assert_false(is_in(right));
    run_derivations(2);
    assert_true(is_in(right));
    assert_int_equal(derivations, 1);
    node_world_free(world);
}

static void test_a_remembered_password_ends_with_its_credential(void **state)
{
    (void)state;
    begin(NULL, NULL);
    assert_ok(upsert(upsertion("alice", SHA_512, "one")));
    assert_ok(LOG_IN(connect_to(SASL_SSL), KAFKA, PLAIN, "alice", "one"));
    assert_ok(upsert(upsertion("alice", SHA_512, "two"))); /* with the same salt */
    assert_int_equal(LOG_IN(connect_to(SASL_SSL), KAFKA, PLAIN, "alice", "one"), STELE_SASL_AUTHENTICATION_FAILED);
    assert_ok(LOG_IN(connect_to(SASL_SSL), KAFKA, PLAIN, "alice", "two"));
    assert_ok(delete_credential("alice", SHA_512));
    assert_int_equal(LOG_IN(connect_to(SASL_SSL), KAFKA, PLAIN, "alice", "two"), STELE_SASL_AUTHENTICATION_FAILED);
    node_world_free(world);
}

static void test_a_closed_connection_costs_no_derivation(void **state)
{
    (void)state;
    begin(NULL, NULL);
    count_derivations();
    const struct node_conn *first = TRY("a", .password = "b");
    for (int i = 0; i < 5; i++) {
        node_conn_drop(TRY("admin", .password = PASSWORD));
        TRY("admin", .password = PASSWORD)->has_hung_up = true;
    }
    run_derivations(20);
    assert_true(is_in(first));
    assert_int_equal(derivations, 1);
    node_conn_drop(TRY("a", .password = "b")); /* while it is being confirmed */
    (void)TRY("a", .password = "b");
    (void)TRY("a", .password = "c");
    (void)TRY("a", .password = "d");
    node_world_free(world); /* with a check in each state */
}

static void test_a_guesser_does_not_keep_others_out(void **state)
{
    enum { POOL = 20 };
    const struct caller guesser = {.user = "admin", .password = "x", .peer = "10.0.0.1:1", .client_id = "one"};
    const struct caller others[] = {{.user = "admin", .password = PASSWORD, .peer = "10.0.0.2:1", .client_id = "one"},
                                    {.user = "a", .password = "b", .peer = "10.0.0.1:2", .client_id = "one"},
                                    {.user = "admin", .password = PASSWORD, .peer = "10.0.0.1:3", .client_id = "two"}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(others); i++) {
        begin("max.unauthenticated.connections", "26"); /* 6 are reserved for the other shard */
        count_derivations();
        for (int k = 0; k < POOL; k++)
            (void)try_plain(guesser);
        run_derivations(1);
        const struct node_conn *other = try_plain(others[i]);
        for (int k = 0; k < 2 * POOL; k++)
            (void)try_plain(guesser);
        run_derivations(2); /* the guess that has had its turn, and its own */
        assert_true(is_in(other));
        node_world_free(world);
    }
}

static void test_slow_clients_do_not_replace_each_other_for_ever(void **state)
{
    enum { POOL = 5, KEPT = 2 };
    struct node_conn *first[POOL];
    (void)state;
    begin("max.unauthenticated.connections", "6"); /* 1 is reserved for the other shard */
    for (int i = 0; i < POOL; i++)
        first[i] = connect_to(SASL_SSL);
    for (int round = 0; round < 2; round++) {
        node_world_pass(world, 1000);
        for (int i = KEPT; i < POOL; i++)
            assert_non_null(connect_to(SASL_SSL));
    }
    for (int i = 0; i < POOL; i++)
        assert_int_equal(first[i]->is_up, i < KEPT);
    assert_ok(LOG_IN(first[0], NATIVE, SHA_256, "a", "b"));
    node_world_free(world);
}

static void test_the_time_starts_again_with_the_mechanism(void **state)
{
    (void)state;
    begin(NULL, NULL);
    struct node_conn *slow = connect_to(SASL_SSL);
    node_world_pass(world, TIMEOUT_MS - 1);
    assert_non_null(ask_kafka(slow, KAFKA_SASL_HANDSHAKE, 1, (union kafka_request){.sasl_handshake = {"PLAIN"}}));
    node_world_pass(world, TIMEOUT_MS - 1);
    assert_true(slow->is_up);
    node_world_pass(world, 2);
    assert_false(slow->is_up);
    node_world_free(world);
}

static void test_limits_before_authentication(void **state)
{
    static const uint8_t large[][8] = {{0, 1, 0, 1, 0, 0, 0xff, 0xfd}, {0, 1, 0, 1, 0, 18, 0, 0}};
    (void)state;
    begin("max.unauthenticated.connections", "2");
    for (size_t i = 0; i < STELE_ARRAY_LEN(large); i++) {
        struct node_conn *conn = connect_to(SASL_SSL);
        node_conn_bytes(conn, large[i], sizeof(large[i]));
        node_world_run(world);
        assert_false(conn->is_up);
    }
    struct node_conn *chatty = connect_to(SASL_SSL);
    int served = 0;
    while (ask_kafka(chatty, KAFKA_API_VERSIONS, 0, (union kafka_request){.api_versions = {"", ""}}) != NULL)
        assert_true(++served <= 8);

    struct node_conn *user = connect_to(SASL_SSL), *old = connect_to(SASL_SSL);
    assert_null(connect_to(SASL_SSL));
    assert_non_null(connect_to(SASL_PLAINTEXT));
    assert_ok(LOG_IN(user, NATIVE, SHA_256, "a", "b"));
    node_world_pass(world, 1000);
    struct node_conn *slow = connect_to(SASL_SSL);
    assert_true(old->is_up);
    assert_non_null(connect_to(SASL_SSL));
    assert_false(old->is_up);
    node_world_pass(world, TIMEOUT_MS - 1);
    node_conn_bytes(slow, "\0", 1);
    node_world_run(world);
    assert_true(slow->is_up);
    node_world_pass(world, 2);
    assert_false(slow->is_up);
    assert_int_equal(world->shards[STELE_SHARD_DATA].metrics.logins_dropped, 5);
    node_conn_bytes(user, large[0], sizeof(large[0]));
    node_world_run(world);
    assert_true(user->is_up);
    node_world_free(world);
}

static void test_a_connection_ends_with_its_credential(void **state)
{
    (void)state;
    begin(NULL, NULL);
    for (enum framing framing = NATIVE; framing <= KAFKA; framing++) {
        struct node_conn *first = connect_to(SASL_SSL), *second = connect_to(SASL_SSL), *idle = connect_to(SASL_SSL);
        assert_ok(upsert(upsertion("alice", SHA_512, "one")));
        assert_ok(LOG_IN(first, framing, PLAIN, "alice", "one"));
        assert_ok(LOG_IN(idle, framing, SHA_512, "alice", "one"));
        assert_ok(upsert(upsertion("bob", SHA_512, "one")));
        assert_true(is_served(first, framing));
        assert_ok(delete_credential("alice", SHA_512));
        assert_false(is_served(first, framing));
        assert_int_equal(LOG_IN(second, framing, SHA_512, "alice", "one"), STELE_SASL_AUTHENTICATION_FAILED);
        assert_ok(upsert(upsertion("alice", SHA_512, "two")));
        assert_false(is_served(idle, framing));
    }
    node_world_free(world);
}

static void test_the_principal_of_a_certificate(void **state)
{
    (void)state;
    for (enum framing framing = NATIVE; framing <= KAFKA; framing++) {
        begin(framing == KAFKA ? "ssl.principal.mapping.rules" : NULL, "RULE:CN=(.*),O=Example/$1/");
        struct node_conn *known = connect_to(SSL), *none = connect_to(SSL), *other = connect_to(SSL);
        known->security.subject = "CN=app,O=Example";
        other->security.subject = framing == KAFKA ? "CN=app,O=Other" : "";
        assert_true(is_served(known, framing) && is_served(none, framing));
        assert_string_equal(principal_of(known), framing == KAFKA ? "User:app" : "User:CN=app,O=Example");
        assert_string_equal(principal_of(none), "User:ANONYMOUS");
        if (framing == KAFKA)
            assert_false(is_served(other, framing) || other->is_up);
        else
            assert_true(is_served(other, framing) && strcmp(principal_of(other), "User:") == 0);
        node_world_free(world);
    }
}

static const struct kafka_describe_user_scram_credentials_response *
describe(struct kafka_describe_user_scram_credentials_request_users *users, size_t count)
{
    struct node_conn *conn = connect_to(PLAINTEXT);
    const union kafka_response *response =
        conn == NULL ? NULL
                     : ask_kafka(conn, KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
                                 (union kafka_request){.describe_user_scram_credentials = {users, count}});
    return response != NULL ? &response->describe_user_scram_credentials : NULL;
}

static void test_a_half_changed_user_is_logged(void **state)
{
    (void)state;
    begin(NULL, NULL);
    struct kafka_alter_user_scram_credentials_request_upsertions both[] = {upsertion("zoe", SHA_512, "z"),
                                                                           upsertion("zoe", SHA_256, "z")};
    assert_ok(alter((struct kafka_alter_user_scram_credentials_request){.upsertions = both, .upsertions_count = 2}));
    assert_ok(upsert(upsertion("bob", SHA_256, "b")));
    assert_int_equal(world->traces[STELE_TRACE_USER_HALF_CHANGED], 0);
    assert_ok(upsert(upsertion("zoe", SHA_256, "new")));
    assert_int_equal(world->traces[STELE_TRACE_USER_HALF_CHANGED], 1);
    node_world_free(world);
}

static void test_managing_users(void **state)
{
    struct kafka_describe_user_scram_credentials_request_users names[] = {{"zoe"}, {"x"}, {"bob"}, {"x"}, {"eve"}};
    (void)state;
    begin(NULL, NULL);
    struct kafka_alter_user_scram_credentials_request_upsertions many[] = {
        upsertion("zoe", SHA_512, "z"), upsertion("bob", SHA_256, "b"), upsertion("zoe", SHA_256, "z"),
        upsertion("eve", SHA_256, "e"), upsertion("eve", SHA_256, "f")};
    assert_ok(alter((struct kafka_alter_user_scram_credentials_request){.upsertions = many, .upsertions_count = 5}));
    assert_int_equal(alter((struct kafka_alter_user_scram_credentials_request){NULL, 0, many + 3, 2}),
                     STELE_DUPLICATE_RESOURCE);
    many[0].iterations = 4095;
    many[1].salted_password.count--;
    many[2].salt.count = 0;
    many[3].name = "admin";
    many[4].name = "";
    for (size_t i = 0; i < STELE_ARRAY_LEN(many); i++)
        assert_int_equal(upsert(many[i]), STELE_UNACCEPTABLE_CREDENTIAL);
    assert_int_equal(upsert(upsertion("eve", PLAIN, "e")), STELE_UNSUPPORTED_SASL_MECHANISM);
    assert_int_equal(delete_credential("bob", -1), STELE_UNSUPPORTED_SASL_MECHANISM);
    assert_int_equal(delete_credential("bob", SHA_512), STELE_RESOURCE_NOT_FOUND);

    const struct kafka_describe_user_scram_credentials_response *all = describe(NULL, 0);
    assert_int_equal(all->results_count, 4); /* with the two of the file */
    assert_string_equal(all->results[2].user, "bob");
    all = describe(names, STELE_ARRAY_LEN(names));
    assert_int_equal(all->results_count, 4);
    assert_int_equal(all->results[0].credential_infos_count, 2);
    assert_int_equal(all->results[0].credential_infos[1].mechanism, SHA_512);
    assert_int_equal(all->results[0].credential_infos[1].iterations, 4096);
    assert_int_equal(all->results[1].error_code, STELE_DUPLICATE_RESOURCE);
    assert_int_equal(all->results[2].credential_infos_count, 1);
    assert_int_equal(all->results[3].error_code, STELE_RESOURCE_NOT_FOUND);
    node_world_free(world);
}

static void test_a_second_mechanism_counts_towards_the_limit(void **state)
{
    enum { LIMIT = 20000, AT_ONCE = 500 };
    static char names[AT_ONCE][8];
    static struct kafka_alter_user_scram_credentials_request_upsertions many[AT_ONCE];
    (void)state;
    begin(NULL, NULL);
    const struct kafka_alter_user_scram_credentials_request_upsertions model = upsertion("", SHA_256, "p");
    for (int first = 0; first < LIMIT; first += AT_ONCE) {
        for (int i = 0; i < AT_ONCE; i++) {
            (void)snprintf(names[i], sizeof(names[i]), "%05u", (unsigned)(first + i) % LIMIT);
            many[i] = model;
            many[i].name = names[i];
        }
        assert_ok(alter((struct kafka_alter_user_scram_credentials_request){NULL, 0, many, AT_ONCE}));
    }
    assert_int_equal(upsert(upsertion("new", SHA_256, "p")), STELE_POLICY_VIOLATION);
    assert_int_equal(upsert(upsertion("00000", SHA_512, "p")), STELE_POLICY_VIOLATION);
    assert_ok(upsert(upsertion("00000", SHA_256, "changed")));
    node_world_free(world);
}

/* A shortage never looks like a wrong password, and never lets one pass. */
static void test_every_allocation_may_fail(void **state)
{
    (void)state;
    for (int round = 0; round < 2 * FRAMINGS + 1; round++) {
        const enum framing framing = (enum framing)(round % FRAMINGS);
        bool has_failed = true;
        begin(NULL, NULL);
        for (int64_t n = 1; has_failed; n++) {
            if (world->conn_count > NODE_WORLD_CONNS_MAX - 3) {
                node_world_free(world);
                begin(NULL, NULL);
            }
            stele_test_mem_fail(&world->mem, n, false);
            if (round == 2 * FRAMINGS) {
                const int err = upsert(upsertion("alice", SHA_256, "x"));
                assert_true(err == STELE_OK || world->mem.has_failed);
                assert_true(describe(NULL, 0) != NULL || world->mem.has_failed);
            } else {
                struct node_conn *conn = connect_to(SASL_SSL);
                enum stele_err err = conn == NULL
                                         ? STELE_CLOSED
                                         : LOG_IN(conn, framing, round < FRAMINGS ? SHA_256 : PLAIN, "admin", PASSWORD);
                assert_int_equal(err, world->mem.has_failed ? STELE_CLOSED : STELE_OK);
            }
            has_failed = world->mem.has_failed;
            stele_test_mem_fail(&world->mem, 0, false);
        }
        node_world_free(world);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_mechanism_and_framing),
        cmocka_unit_test(test_a_failure_does_not_tell_whether_the_user_exists),
        cmocka_unit_test(test_plain_without_tls_must_be_named),
        cmocka_unit_test(test_the_users_of_a_jaas_line),
        cmocka_unit_test(test_wrong_mechanisms_and_states),
        cmocka_unit_test(test_nothing_is_served_before_authentication),
        cmocka_unit_test(test_plain_is_checked_in_a_job),
        cmocka_unit_test(test_a_crowd_costs_one_derivation_for_each_user),
        cmocka_unit_test(test_remembering_a_password_does_not_help_a_guesser),
        cmocka_unit_test(test_a_remembered_password_ends_with_its_credential),
        cmocka_unit_test(test_a_closed_connection_costs_no_derivation),
        cmocka_unit_test(test_a_guesser_does_not_keep_others_out),
        cmocka_unit_test(test_slow_clients_do_not_replace_each_other_for_ever),
        cmocka_unit_test(test_the_time_starts_again_with_the_mechanism),
        cmocka_unit_test(test_limits_before_authentication),
        cmocka_unit_test(test_a_connection_ends_with_its_credential),
        cmocka_unit_test(test_the_principal_of_a_certificate),
        cmocka_unit_test(test_a_half_changed_user_is_logged),
        cmocka_unit_test(test_managing_users),
        cmocka_unit_test(test_a_second_mechanism_counts_towards_the_limit),
        cmocka_unit_test(test_every_allocation_may_fail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
