/* A link that authenticates, against a scripted node. */
#include "base/test/secret_watch.h"
#include "proto/bearer_client.h"
#include "proto/frame.h"
#include "proto/link.h"
#include "proto/sasl_client.h"
#include "proto/sasl_server.h"

#include <stdio.h>
#include <stdlib.h>

#define PASSWORD "correct.horse" /* also the right token */

enum script { HONEST, WRONG_SIGNATURE, NO_CHALLENGE, STARTING };

struct stele_conn {
    const struct stele_conn_handler *handler; /* NULL: closed */
    void *arg;
    bool is_open, is_frozen;
    struct stele_buf *frame, *behind; /* the request that waits, and one sent after it */
    int64_t login_ms, session_end_ms; /* 0: none */
    struct stele_scram_server scram;
};

static struct {
    struct stele_test_env env;
    struct stele_test_mem own;
    struct stele_net net;
    struct stele_conn conns[2];
    struct stele_credentials credentials;
    struct stele_verifier verifier;
    struct stele_link_group group;
    struct stele_link link;
    struct stele_call call;
    struct stele_token_source tokens;
    const char *token; /* NULL: the source has none now */
    int64_t lifetime_ms;
    enum script script;
    bool is_encrypted, has_frozen_node, is_done;
    enum stele_err result, connect_error;
    int connects, failures;
    char seen[64]; /* a letter for each request: SASL, hello, metadata */
} w;

static enum stele_err net_connect(struct stele_net *net, const char *address, const struct stele_conn_handler *handler,
                                  void *arg, struct stele_conn **out_conn)
{
    (void)net;
    if (w.connect_error != STELE_OK)
        return w.connect_error;
    *out_conn = &w.conns[w.conns[0].handler != NULL];
    **out_conn = (struct stele_conn){.handler = handler, .arg = arg, .is_frozen = strcmp(address, "10.0.0.0:1") == 0};
    w.connects++;
    return STELE_OK;
}

static enum stele_err net_send(struct stele_conn *conn, const struct stele_piece *pieces, int count)
{
    assert_true(count == 1 && conn->behind == NULL);
    *(conn->frame == NULL ? &conn->frame : &conn->behind) = stele_buf_ref(pieces->buf);
    return STELE_OK;
}

static void net_close(struct stele_conn *conn, bool flush)
{
    (void)flush;
    stele_buf_unref(conn->frame);
    stele_buf_unref(conn->behind);
    conn->frame = conn->behind = NULL;
    conn->handler = NULL;
}

static struct stele_conn_security net_security(struct stele_conn *conn)
{
    (void)conn;
    return (struct stele_conn_security){.is_encrypted = w.is_encrypted};
}

static enum stele_err authenticate(struct stele_conn *conn, const struct stele_sasl_authenticate_request *request,
                                   struct stele_sasl_token *token)
{
    const struct stele_crypto *crypto = w.env.env.ops->crypto;
    struct stele_plain plain;
    if (w.script == STARTING || w.script == NO_CHALLENGE)
        return w.script == STARTING ? STELE_BROKER_NOT_AVAILABLE : STELE_OK;
    if (request->mechanism[0] != 0 && conn->login_ms != 0 && w.env.mono_us / 1000 < conn->login_ms + 1000)
        return STELE_ILLEGAL_SASL_STATE;
    if (strcmp(request->mechanism, "OAUTHBEARER") == 0) {
        static const char right[] = "n,,\001auth=Bearer " PASSWORD "\001\001";
        const bool is_right =
            request->token_bytes == strlen(right) && memcmp(request->token, right, strlen(right)) == 0;
        return is_right ? STELE_OK : STELE_SASL_AUTHENTICATION_FAILED;
    }
    if (strcmp(request->mechanism, "PLAIN") == 0) {
        assert_true(stele_plain_parse(request->token, request->token_bytes, &plain));
        return stele_plain_check(crypto, &w.verifier, plain.password);
    }
    if (request->mechanism[0] != 0) {
        memset(&conn->scram, 0, sizeof(conn->scram));
        assert_true(stele_scram_server_begin(&conn->scram, request->token, request->token_bytes));
        conn->scram.verifier = w.verifier;
        conn->scram.verifier.server_key[0] ^= w.script == WRONG_SIGNATURE;
        stele_scram_server_challenge(&conn->scram, "nonce", token);
        return STELE_OK;
    }
    return stele_scram_server_finish(&conn->scram, crypto, request->token, request->token_bytes, token);
}

static void serve(struct stele_conn *conn)
{
    struct stele_sasl_token token = {.count = 0};
    struct stele_request request;
    struct stele_arena arena;
    struct stele_buf *frame = conn->frame;
    const int64_t now_ms = w.env.mono_us / 1000;
    conn->frame = conn->behind;
    conn->behind = NULL;
    stele_arena_init(&arena, &w.own.mem, STELE_MEM_TOOL, 0);
    assert_ok(stele_request_decode(&arena, frame->bytes + STELE_FRAME_HEADER_BYTES,
                                   frame->count - STELE_FRAME_HEADER_BYTES, &request));
    const enum stele_api api = request.header.api;
    struct stele_response response = {
        .header = {.api = api, .version = 1, .correlation_id = request.header.correlation_id}};
    if (strlen(w.seen) + 1 < sizeof(w.seen))
        w.seen[strlen(w.seen)] = "shm"[api == STELE_API_SASL_AUTHENTICATE ? 0 : api == STELE_API_HELLO ? 1 : 2];
    if (api == STELE_API_SASL_AUTHENTICATE) {
        response.body.sasl_authenticate.err = authenticate(conn, &request.body.sasl_authenticate, &token);
        response.body.sasl_authenticate.message = "no\x1b";
        response.body.sasl_authenticate.token = (const uint8_t *)token.bytes;
        response.body.sasl_authenticate.token_bytes = token.count;
        if (request.body.sasl_authenticate.mechanism[0] != 'S') { /* the last request */
            response.body.sasl_authenticate.session_lifetime_ms = w.lifetime_ms;
            conn->login_ms = now_ms;
            conn->session_end_ms = w.lifetime_ms > 0 ? now_ms + w.lifetime_ms : 0;
        }
    } else {
        assert_true(conn->session_end_ms == 0 || now_ms < conn->session_end_ms);
    }
    stele_buf_unref(frame);
    assert_ok(stele_response_encode(&arena, &response, 0, &frame));
    for (size_t at = 0, bytes = 0; at < frame->count && conn->handler != NULL; at += bytes) {
        uint8_t *to = NULL;
        conn->handler->space(conn->arg, &to, &bytes);
        memcpy(to, frame->bytes + at, bytes);
        conn->handler->received(conn->arg, bytes);
    }
    stele_buf_unref(frame);
    stele_arena_deinit(&arena);
}

static void next_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    (void)snprintf(out_address, STELE_ADDRESS_BYTES, "10.0.0.%d:1", w.has_frozen_node ? link->address_at++ : 1);
}

static void done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    (void)call;
    (void)answer;
    w.is_done = true;
    w.result = err;
}

static enum stele_err get_token(struct stele_token_source *source, char out_token[STELE_BEARER_BYTES_MAX + 1],
                                struct stele_error *error)
{
    (void)source;
    if (w.token == NULL)
        return stele_error_set(error, STELE_UNREACHABLE, "no token");
    memcpy(out_token, w.token, strlen(w.token) + 1);
    return STELE_OK;
}

static void begin(enum stele_sasl_mechanism mechanism, const char *password)
{
    static const struct stele_net_ops ops = {
        .connect = net_connect, .send = net_send, .close = net_close, .security = net_security};
    memset(&w, 0, sizeof(w));
    stele_test_env_init(&w.env, NULL);
    stele_test_watch_secret(&w.env.mem, PASSWORD);
    stele_test_mem_init(&w.own);
    w.net.ops = &ops;
    w.credentials = (struct stele_credentials){.mechanism = mechanism, .user = "alice", .tokens = &w.tokens};
    w.tokens.get = get_token;
    w.token = password;
    (void)snprintf(w.credentials.password, sizeof(w.credentials.password), "%s", password);
    assert_true(stele_verifier_new(&w.env.env, STELE_SASL_SCRAM_SHA_256, 4096, PASSWORD, &w.verifier));
    stele_link_group_init(&w.group, &w.env.env, &w.net, STELE_MEM_CLIENT);
    w.group.credentials = &w.credentials;
    w.group.request_timeout_ms = w.group.set_up_timeout_ms = 5000;
    w.group.backoff_ms = w.group.backoff_max_ms = 1000;
    w.group.in_flight_max = w.group.rejections_max = 1;
    w.group.has_scouts = true;
    stele_link_init(&w.link, &w.group);
    w.link.next_address = next_address;
}

static enum stele_err call(void)
{
    w.call = (struct stele_call){.done = done};
    w.is_done = false;
    stele_list_init(&w.call.link);
    enum stele_err err =
        stele_link_call(&w.link, &w.call, &(struct stele_request){.header.api = STELE_API_METADATA}, NULL);
    for (; err == STELE_OK && !w.is_done; w.env.mono_us += 1000) {
        for (struct stele_conn *conn = w.conns; conn < w.conns + STELE_ARRAY_LEN(w.conns); conn++) {
            if (conn->handler != NULL && !conn->is_open) {
                conn->is_open = true;
                conn->handler->opened(conn->arg, STELE_OK);
            } else if (conn->frame != NULL && !conn->is_frozen) {
                serve(conn);
            }
        }
        if (stele_link_deadline(&w.link) <= w.env.mono_us / 1000)
            stele_link_tick(&w.link, w.env.mono_us / 1000);
    }
    return err != STELE_OK ? err : w.result;
}

static void end(const char *seen)
{
    if (seen != NULL)
        assert_string_equal(w.seen, seen);
    stele_link_close(&w.link);
    stele_link_group_deinit(&w.group);
    stele_test_mem_check_empty(&w.env.mem);
}

static void test_calls_wait_for_the_exchange(void **state)
{
    (void)state;
    begin(STELE_SASL_SCRAM_SHA_256, PASSWORD);
    assert_ok(call());
    assert_ok(call());
    stele_link_drop(&w.link);
    assert_ok(call());
    assert_int_equal(w.group.keys->next, 1); /* one derivation */
    end("sshmmsshm");
}

static void count_failure(struct stele_link *link, enum stele_err err)
{
    assert_int_equal(err, STELE_IO);
    assert_null(link->conn);
    w.failures++;
}

static void test_a_connection_that_cannot_start_is_reported_by_the_next_tick(void **state)
{
    struct stele_request request = {.header.api = STELE_API_METADATA};
    (void)state;
    for (int drops = 0; drops < 2; drops++) {
        begin(STELE_SASL_SCRAM_SHA_256, PASSWORD);
        w.link.changed = count_failure;
        w.connect_error = STELE_IO;
        for (int i = 0; i < 2; i++) { /* the second call comes after the backoff, and must not overtake the report */
            w.call = (struct stele_call){.done = done};
            stele_list_init(&w.call.link);
            assert_ok(stele_link_call(&w.link, &w.call, &request, NULL));
            stele_link_cancel(&w.link, &w.call);
            w.connect_error = STELE_OK;
            w.env.mono_us += 2000000;
        }
        assert_int_equal(w.failures, 0);
        assert_int_equal(stele_link_deadline(&w.link), 0);
        if (drops)
            stele_link_drop(&w.link);
        stele_link_tick(&w.link, w.env.mono_us / 1000);
        assert_int_equal(w.failures, !drops);
        w.link.changed = NULL;
        assert_ok(call());
        end("sshm");
    }
}

static void test_a_call_behind_a_stale_one_is_sent(void **state)
{
    (void)state;
    for (int cancels = 0; cancels < 2; cancels++) {
        struct stele_call stale = {.done = done, .send_by_ms = 1}, *const calls[] = {&stale, &w.call};
        begin(STELE_SASL_SCRAM_SHA_256, PASSWORD);
        assert_ok(call());
        w.call = (struct stele_call){.done = done, .may_queue = true};
        for (size_t i = 0; i < STELE_ARRAY_LEN(calls); i++) {
            stele_list_init(&calls[i]->link);
            assert_ok(
                stele_link_call(&w.link, calls[i], &(struct stele_request){.header.api = STELE_API_METADATA}, NULL));
        }
        if (cancels)
            stele_link_cancel(&w.link, &stale);
        assert_false(w.call.is_sent); /* its owner may cancel it too */
        while (stele_link_deadline(&w.link) <= w.env.mono_us / 1000)
            stele_link_tick(&w.link, w.env.mono_us / 1000);
        assert_true(w.call.is_sent && !stale.is_sent);
        end(NULL);
    }
}

static void cancel_other(struct stele_call *first, enum stele_err err, const struct stele_answer *answer)
{
    (void)first;
    (void)answer;
    w.result = err;
    stele_link_cancel(&w.link, &w.call);
}

static void test_a_failed_call_may_cancel_another(void **state)
{
    struct stele_call first = {.done = cancel_other}, *const calls[] = {&first, &w.call};
    (void)state;
    begin(STELE_SASL_SCRAM_SHA_256, PASSWORD);
    w.group.in_flight_max = 2;
    assert_ok(call());
    w.call = (struct stele_call){.done = done};
    w.is_done = false;
    for (size_t i = 0; i < STELE_ARRAY_LEN(calls); i++) {
        stele_list_init(&calls[i]->link);
        assert_ok(stele_link_call(&w.link, calls[i], &(struct stele_request){.header.api = STELE_API_METADATA}, NULL));
        stele_link_tick(&w.link, w.env.mono_us / 1000);
        assert_true(calls[i]->is_sent);
        stele_buf_unref(w.conns[0].frame); /* the node never responds */
        w.conns[0].frame = NULL;
    }
    stele_link_drop(&w.link);
    assert_true(w.result == STELE_CLOSED && !w.is_done);
    assert_ok(call());
    end(NULL);
}

static void test_a_wrong_password_fails_calls_until_the_next_attempt(void **state)
{
    (void)state;
    begin(STELE_SASL_SCRAM_SHA_256, "wrong");
    for (int i = 0; i < 10; i++)
        assert_int_equal(call(), STELE_SASL_AUTHENTICATION_FAILED);
    assert_int_equal(w.connects, 1);
    assert_string_equal(w.group.trouble, "10.0.0.1:1: no\\x1b");
    assert_true(stele_verifier_new(&w.env.env, STELE_SASL_SCRAM_SHA_256, 4096, "wrong", &w.verifier));
    w.env.mono_us += 2000000;
    assert_ok(call());
    end("sssshm");
}

static void test_nodes_and_starting_nodes_are_retried(void **state)
{
    (void)state;
    begin(STELE_SASL_SCRAM_SHA_256, "wrong");
    w.group.rejections_max = 0;
    assert_int_equal(call(), STELE_REQUEST_TIMED_OUT);
    assert_true(w.connects > 2);
    assert_int_equal(w.env.traces[STELE_TRACE_LOGIN_FAILED], 1);
    end(NULL);
    begin(STELE_SASL_SCRAM_SHA_256, PASSWORD);
    w.script = STARTING;
    assert_int_equal(call(), STELE_REQUEST_TIMED_OUT);
    assert_true(w.connects > 2);
    end(NULL);
}

static void test_an_impostor_gets_no_request(void **state)
{
    (void)state;
    for (int script = WRONG_SIGNATURE; script <= NO_CHALLENGE; script++) {
        begin(STELE_SASL_SCRAM_SHA_256, PASSWORD);
        w.script = (enum script)script;
        assert_int_equal(call(), STELE_SASL_AUTHENTICATION_FAILED);
        end(script == WRONG_SIGNATURE ? "ss" : "s");
    }
}

static void test_plain_needs_tls(void **state)
{
    (void)state;
    for (int is_encrypted = 0; is_encrypted <= 1; is_encrypted++) {
        begin(STELE_SASL_PLAIN, PASSWORD);
        w.is_encrypted = is_encrypted;
        assert_int_equal(call(), is_encrypted ? STELE_OK : STELE_UNSUPPORTED_SASL_MECHANISM);
        end(is_encrypted ? "shm" : "");
    }
}

static void test_a_scout_authenticates(void **state)
{
    (void)state;
    for (int is_right = 0; is_right <= 1; is_right++) {
        begin(STELE_SASL_SCRAM_SHA_256, is_right ? PASSWORD : "wrong");
        w.has_frozen_node = true;
        assert_int_equal(call(), is_right ? STELE_OK : STELE_SASL_AUTHENTICATION_FAILED);
        assert_int_equal(w.connects, 3);
        end(NULL);
    }
}

static const enum stele_sasl_mechanism mechanisms[] = {STELE_SASL_SCRAM_SHA_256, STELE_SASL_PLAIN,
                                                       STELE_SASL_OAUTHBEARER};

static void pass(int64_t ms)
{
    w.env.mono_us += ms * 1000;
}

static void test_a_link_logs_in_again_before_its_session_ends(void **state)
{
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(mechanisms); i++) {
        begin(mechanisms[i], PASSWORD);
        w.is_encrypted = true;
        w.lifetime_ms = 10000;
        assert_ok(call());
        pass(8000);
        assert_ok(call());
        pass(1000);
        assert_ok(call());
        pass(3600000); /* an idle link does nothing */
        assert_true(stele_link_deadline(&w.link) == INT64_MAX);
        assert_ok(call());
        assert_int_equal(w.connects, 1);
        end(i == 0 ? "sshmmssmssm" : "shmmsmsm");
    }
}

static void count_success(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    (void)answer;
    assert_ok(err);
    call->done = NULL;
}

static void test_a_login_follows_a_request_in_flight(void **state)
{
    struct stele_call first = {.done = count_success};
    (void)state;
    begin(STELE_SASL_OAUTHBEARER, PASSWORD);
    w.group.in_flight_max = 5;
    w.lifetime_ms = 10000;
    assert_ok(call());
    pass(8000);
    stele_list_init(&first.link);
    assert_ok(stele_link_call(&w.link, &first, &(struct stele_request){.header.api = STELE_API_METADATA}, NULL));
    pass(1000);
    w.call = (struct stele_call){.done = count_success};
    stele_list_init(&w.call.link);
    assert_ok(stele_link_call(&w.link, &w.call, &(struct stele_request){.header.api = STELE_API_METADATA}, NULL));
    assert_int_equal(stele_link_deadline(&w.link), 0);
    stele_link_tick(&w.link, w.env.mono_us / 1000);
    assert_true(w.conns[0].behind != NULL && !w.call.is_sent);
    while (w.conns[0].frame != NULL)
        serve(&w.conns[0]);
    assert_true(first.done == NULL && w.call.done == NULL);
    end("shmmsm");
}

static void test_logins_are_a_second_apart(void **state)
{
    (void)state;
    begin(STELE_SASL_OAUTHBEARER, PASSWORD);
    w.lifetime_ms = 1000;
    assert_ok(call());
    pass(900);
    assert_ok(call());
    pass(300);
    assert_ok(call());
    end("shmmsm");
}

static void test_a_missing_token_does_not_end_a_session_early(void **state)
{
    (void)state;
    begin(STELE_SASL_OAUTHBEARER, PASSWORD);
    w.lifetime_ms = 10000;
    assert_ok(call());
    w.token = NULL;
    pass(9000);
    assert_ok(call());
    pass(1000);
    assert_int_equal(call(), STELE_REQUEST_TIMED_OUT);
    assert_string_equal(w.group.trouble, "10.0.0.1:1: no token");
    w.token = PASSWORD;
    assert_ok(call());
    w.token = "expired";
    pass(9000);
    assert_int_equal(call(), STELE_SASL_AUTHENTICATION_FAILED);
    end("shmmshms");
}

static void test_a_token_cannot_add_to_its_message(void **state)
{
    static const char *const tokens[] = {"", "a\001b=c", "Bearer a", "a,b", "\"a\"", "a\nb"};
    static const char *const extensions[] = {"a", "=b", "a1=b", "a=b,", "a=\001", "a=b,auth=c", "a=\xc3\xa9"};
    static char message[STELE_BEARER_MESSAGE_BYTES];
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(tokens); i++)
        assert_non_null(stele_bearer_problem(tokens[i]));
    for (size_t i = 0; i < STELE_ARRAY_LEN(extensions); i++)
        assert_non_null(stele_bearer_extensions_problem(extensions[i]));
    assert_null(stele_bearer_problem("a-Z_0.9~+/=="));
    assert_null(stele_bearer_extensions_problem("a=b c,author="));
    assert_int_equal(stele_bearer_message("t", "a=b c,d=", message), 28);
    assert_string_equal(message, "n,,\001auth=Bearer t\001a=b c\001d=\001\001");
}

static void test_every_allocation_may_fail(void **state)
{
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(mechanisms); i++) {
        bool has_failed = true;
        for (int64_t n = 1; has_failed; n++) {
            begin(mechanisms[i], PASSWORD);
            w.is_encrypted = true;
            w.lifetime_ms = 10000;
            stele_test_mem_fail(&w.env.mem, n, false);
            enum stele_err err = call();
            pass(9000);
            err = err == STELE_OK ? call() : err;
            has_failed = w.env.mem.has_failed;
            assert_true(err == STELE_OK || (has_failed && stele_err_class(err) == STELE_CLASS_RETRIABLE));
            stele_test_mem_fail(&w.env.mem, 0, false);
            assert_ok(call());
            end(NULL);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_calls_wait_for_the_exchange),
        cmocka_unit_test(test_a_connection_that_cannot_start_is_reported_by_the_next_tick),
        cmocka_unit_test(test_a_call_behind_a_stale_one_is_sent),
        cmocka_unit_test(test_a_failed_call_may_cancel_another),
        cmocka_unit_test(test_a_wrong_password_fails_calls_until_the_next_attempt),
        cmocka_unit_test(test_nodes_and_starting_nodes_are_retried),
        cmocka_unit_test(test_an_impostor_gets_no_request),
        cmocka_unit_test(test_plain_needs_tls),
        cmocka_unit_test(test_a_scout_authenticates),
        cmocka_unit_test(test_a_link_logs_in_again_before_its_session_ends),
        cmocka_unit_test(test_a_login_follows_a_request_in_flight),
        cmocka_unit_test(test_logins_are_a_second_apart),
        cmocka_unit_test(test_a_missing_token_does_not_end_a_session_early),
        cmocka_unit_test(test_a_token_cannot_add_to_its_message),
        cmocka_unit_test(test_every_allocation_may_fail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
