/* The HTTP client against a server of the test's own, on loopback. */
#include "base/test/support.h"
#include "host/remote/http_client.h"
#include "host/system/loop.h"
#include "host/test/certificate.h"
#include "host/test/mock_server.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LIMIT = 10000, LONG_MS = 100000 };

static struct {
    struct stele_test_mem mem;
    struct stele_mock_server *server;
    struct stele_http_request request;
    struct stele_http_response response;
    char url[100];
    int done_count, dlopen_count;
    bool hides_library;
} world;

#ifndef STELE_STATIC
void *real_dlopen(const char *name, int flags) __asm__("__real_dlopen");
void *wrapped_dlopen(const char *name, int flags) __asm__("__wrap_dlopen");
void *wrapped_dlopen(const char *name, int flags)
{
    world.dlopen_count++;
    return real_dlopen(world.hides_library ? "libcurl-absent.so.4" : name, flags);
}
#endif

static void serve(const char *pem)
{
    world.server = stele_mock_server_new(pem);
    (void)snprintf(world.url, sizeof(world.url), "%s/keys?secret=1", stele_mock_server_url(world.server));
    world.request = (struct stele_http_request){.url = world.url, .timeout_ms = LONG_MS, .max_response_bytes = LIMIT};
}

static int setup(void **state)
{
    (void)state;
    stele_test_mem_init(&world.mem);
    world.response.body = NULL;
    world.done_count = 0;
    serve(NULL);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    stele_buf_unref(world.response.body);
    stele_mock_server_free(world.server);
    stele_test_mem_check_empty(&world.mem);
    return 0;
}

static enum stele_err fetch(void)
{
    stele_buf_unref(world.response.body);
    const enum stele_err err = stele_http_fetch(&world.mem.mem, &world.request, &world.response);
    assert_int_equal(err, world.response.error.err);
    assert_int_equal(world.response.body != NULL, err == STELE_OK);
    assert_null(strstr(world.response.error.text, "secret"));
    return err;
}

#ifndef STELE_STATIC
/* It must be the first test, because the library stays loaded. */
static void test_library_is_loaded_on_first_use(void **state)
{
    (void)state;
    stele_http_client_free(stele_http_client_new(&world.mem.mem));
    assert_int_equal(world.dlopen_count, 0);
    world.hides_library = true;
    assert_int_equal(fetch(), STELE_INVALID_CONFIG);
    assert_non_null(strstr(world.response.error.text, "apt-get install libcurl4"));
    world.hides_library = false;
    stele_mock_server_respond(world.server, 200, "", "{}");
    assert_ok(fetch());
    assert_string_equal((char *)world.response.body->bytes, "{}");
}
#endif

static void test_post(void **state)
{
    (void)state;
    world.request.method = "POST";
    world.request.headers = (const char *const[]){"Content-Type: text/plain", NULL};
    world.request.body = "a=b";
    world.request.body_bytes = 3;
    world.request.user = "id";
    world.request.password = "word";
    stele_mock_server_respond(world.server, 401, "", "no");
    assert_ok(fetch());
    assert_int_equal(world.response.status, 401);
    assert_string_equal((char *)world.response.body->bytes, "no");
    const struct stele_mock_request *seen = stele_mock_server_request(world.server, 0);
    assert_ptr_equal(strstr(seen->head, "POST /keys?secret=1 HTTP/1.1\r\n"), seen->head);
    assert_non_null(strstr(seen->head, "Authorization: Basic aWQ6d29yZA==\r\n"));
    assert_non_null(strstr(seen->head, "Content-Type: text/plain\r\n"));
    assert_string_equal((char *)seen->body, "a=b");
}

static void test_redirect_is_not_followed(void **state)
{
    (void)state;
    stele_mock_server_respond(world.server, 302, "Location: /other\r\n", "");
    stele_mock_server_respond(world.server, 200, "", "");
    assert_ok(fetch());
    assert_int_equal(world.response.status, 302);
    assert_int_equal(stele_mock_server_request_count(world.server), 1);
}

static void test_limits(void **state)
{
    static char body[LIMIT + 2];
    (void)state;
    memset(body, 'x', LIMIT + 1);
    stele_mock_server_respond(world.server, 200, "", body + 1);
    stele_mock_server_respond(world.server, 200, "", body);
    stele_mock_server_respond(world.server, 0, "", "");
    assert_ok(fetch());
    assert_string_equal((char *)world.response.body->bytes, body + 1);
    assert_int_equal(fetch(), STELE_TOO_LARGE);
    assert_int_equal(fetch(), STELE_UNREACHABLE);
    world.request.timeout_ms = 50;
    assert_int_equal(fetch(), STELE_REQUEST_TIMED_OUT);
}

static void test_bad_requests(void **state)
{
    static const char *const urls[] = {"file:///dev/null", "127.0.0.1/secret",         "http://",
                                       "http://:1/",       "http://127.0.0.1/ secret", "http://id:secret/x@127.0.0.1/"};
    (void)state;
    world.request.headers = (const char *const[]){"A: secret\r\nB: c", NULL};
    assert_int_equal(fetch(), STELE_INVALID_CONFIG);
    world.request.headers = NULL;
    for (size_t i = 0; i < STELE_ARRAY_LEN(urls); i++) {
        world.request.url = urls[i];
        assert_int_equal(fetch(), STELE_INVALID_CONFIG);
    }
    assert_int_equal(stele_mock_server_request_count(world.server), 0);
}

static void test_certificates(void **state)
{
    char dir[] = "/tmp/stele-http-XXXXXX", own[64], other[64];
    (void)state;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(own, sizeof(own), "%s/own.pem", dir);
    (void)snprintf(other, sizeof(other), "%s/other.pem", dir);
    stele_test_certificate(own, "own");
    stele_test_certificate(other, "other");
    stele_mock_server_free(world.server);
    serve(own);
    stele_mock_server_respond(world.server, 200, "", "ok");
    assert_int_equal(fetch(), STELE_TLS_FAILED);
    world.request.ca_file = other;
    assert_int_equal(fetch(), STELE_TLS_FAILED);
    assert_int_equal(unlink(other), 0);
    assert_int_equal(fetch(), STELE_INVALID_CONFIG);
    world.request.ca_file = own;
    assert_ok(fetch());
    (void)snprintf(world.url, sizeof(world.url), "https://localhost%s",
                   strrchr(stele_mock_server_url(world.server), ':'));
    assert_int_equal(fetch(), STELE_TLS_FAILED);
    assert_int_equal(unlink(own) + rmdir(dir), 0);
}

static void count_done(struct stele_http_call *call)
{
    (void)call;
    world.done_count++;
}

static void run_until(struct stele_loop *loop, int done_count)
{
    while (world.done_count < done_count)
        stele_loop_run_once(loop, -1);
    assert_int_equal(world.done_count, done_count);
}

/* Every thread waits for a silent server, and two more calls are queued. */
static void test_cancel(void **state)
{
    enum { THREADS = STELE_HTTP_CLIENT_THREADS };
    struct stele_http_call calls[THREADS + 2];
    struct stele_loop *loop = stele_loop_new(&(struct stele_loop_options){.mem = &world.mem.mem});
    struct stele_http_client *client = stele_http_client_new(&world.mem.mem);
    (void)state;
    for (int i = 0; i < THREADS + 2; i++) {
        calls[i] = (struct stele_http_call){.request = world.request, .done = count_done};
        client->start(client, stele_loop_env(loop), &calls[i]);
    }
    (void)stele_mock_server_request(world.server, THREADS - 1);
    client->cancel(client, &calls[THREADS + 1]);
    assert_int_equal(world.done_count, 0);
    run_until(loop, 1);
    assert_int_equal(calls[THREADS + 1].response.error.err, STELE_CANCELLED);

    stele_mock_server_respond(world.server, 200, "", "late");
    client->cancel(client, &calls[0]);
    run_until(loop, 3);
    assert_int_equal(calls[0].response.error.err, STELE_CANCELLED);
    assert_string_equal((char *)calls[THREADS].response.body->bytes, "late");
    stele_buf_unref(calls[THREADS].response.body);

    stele_http_client_free(client);
    run_until(loop, THREADS + 2);
    assert_int_equal(calls[1].response.error.err, STELE_CANCELLED);
    stele_loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#ifndef STELE_STATIC
        cmocka_unit_test_setup_teardown(test_library_is_loaded_on_first_use, setup, teardown),
#endif
        cmocka_unit_test_setup_teardown(test_post, setup, teardown),
        cmocka_unit_test_setup_teardown(test_redirect_is_not_followed, setup, teardown),
        cmocka_unit_test_setup_teardown(test_limits, setup, teardown),
        cmocka_unit_test_setup_teardown(test_bad_requests, setup, teardown),
        cmocka_unit_test_setup_teardown(test_certificates, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cancel, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
