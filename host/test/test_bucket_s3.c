/* The S3 bucket and its credentials against one server of the test's own, on loopback. It stands for the store, for
 * STS, and for the endpoints of a container and an instance. */
#include "host/remote/aws_credentials.h"
#include "host/remote/aws_signature.h"
#include "host/remote/s3_location.h"
#include "host/system/clock.h"
#include "host/test/bucket_calls.h"
#include "host/test/mock_server.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define ETAG "ETag: \"1\"\r\n"
#define ERROR(code) "<?xml version=\"1.0\"?>\n<Error><Code>" code "</Code><Message>hush</Message></Error>"
#define PAGE(more, objects)                                                                                            \
    "<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><IsTruncated>" more "</IsTruncated>" objects  \
    "</ListBucketResult>"
#define TOKEN(token) "<NextContinuationToken>" token "</NextContinuationToken>"
#define LONG_ARN "arn:aws:sts::111122223333:assumed-role/production-eu-west-1-streaming-nodes/i-0123456789abcdef0"
#define LONG_DENIAL "User: " LONG_ARN " is not authorized on resource: " LONG_ARN LONG_ARN " "
#define SAYS(code, message) "<Error><Code>" code "</Code><Message>" message "</Message></Error>"
#define OBJECT(key)                                                                                                    \
    "<Contents><Key>" key "</Key><LastModified>2024-05-01T12:00:00.000Z</LastModified><Size>7</Size></Contents>"
#define JSON_KEYS                                                                                                      \
    "{\"AccessKeyId\":\"ROLE\",\"SecretAccessKey\":\"hush\",\"Token\":\"hush-t\",\"Expiration\":\"2999-01-01T00:00:"   \
    "00Z\"}"

static struct stele_test_bucket test;
static struct stele_mock_server *server;
static struct stele_bucket_options options;

static bool lacks_md5;
static char logged[1024];

const EVP_MD *real_md5(void) __asm__("__real_EVP_md5");
const EVP_MD *wrapped_md5(void) __asm__("__wrap_EVP_md5");
const EVP_MD *wrapped_md5(void)
{
    return lacks_md5 ? NULL : real_md5();
}

static void keep_log(void *arg, const char *text)
{
    (void)arg;
    (void)snprintf(logged + strlen(logged), sizeof(logged) - strlen(logged), "%s\n", text);
}

static void set(const char *name, const char *value)
{
    assert_int_equal(setenv(name, value, 1), 0);
}

static int setup_without_keys(void **state)
{
    (void)state;
    stele_test_bucket_init(&test);
    server = stele_mock_server_new(NULL);
    set("AWS_ENDPOINT_URL", stele_mock_server_url(server));
    options = (struct stele_bucket_options){.url = "s3://logs/prod/", .region = "eu-west-1", .log = keep_log};
    logged[0] = '\0';
    lacks_md5 = false;
    stele_test_bucket_open(&test, &options);
    return 0;
}

static int setup(void **state)
{
    (void)setup_without_keys(state);
    set("AWS_ACCESS_KEY_ID", "ID");
    set("AWS_SECRET_ACCESS_KEY", "hush");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    stele_test_bucket_deinit(&test);
    stele_mock_server_free(server);
    return 0;
}

static void respond(int status, const char *headers, const char *body)
{
    stele_mock_server_respond(server, status, headers, body);
}

static void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("'%s' is not in: %s", part, text);
}

/* Of the request with that number, or -1 for the last one. */
static const char *head(int number)
{
    return stele_mock_server_request(server, number >= 0 ? number : stele_mock_server_request_count(server) - 1)->head;
}

/* Requests. */

static void test_put(void **state)
{
    (void)state;
    respond(200, ETAG, "");
    assert_ok(stele_test_bucket_put(&test, "c/a.log", "hello", false));
    assert_has(head(0), "PUT /logs/prod/c/a.log HTTP/1.1\r\n");
    assert_has(head(0), "Content-MD5: XUFAKrxLKna5cZ2REBfFkg==\r\n");
    assert_has(head(0), "Authorization: AWS4-HMAC-SHA256 Credential=ID/");
    assert_has(
        head(0),
        "/eu-west-1/s3/aws4_request, SignedHeaders=content-md5;content-type;host;x-amz-content-sha256;x-amz-date,");
    assert_null(strstr(head(0), "Expect"));
    assert_string_equal((char *)stele_mock_server_request(server, 0)->body, "hello");
    respond(412, "", ERROR("PreconditionFailed"));
    assert_int_equal(stele_test_bucket_put(&test, "c/a.log", "hello", true), STELE_BUCKET_EXISTS);
    assert_has(head(1), "If-None-Match: *\r\n");
    respond(200, "", "<html>It works!</html>");
    assert_int_equal(stele_test_bucket_put(&test, "c/a.log", "hello", false), STELE_BUCKET_OTHER);
}

/* The example "GET Object" of AWS's documentation of Signature Version 4. */
static void test_signature(void **state)
{
    static const char *const headers[] = {
        "Range:  bytes=0-9 ", "x-amz-date: 20130524T000000Z", "Host: examplebucket.s3.amazonaws.com",
        "x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855", NULL};
    static const struct stele_aws_keys keys = {.id = "ID", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
    char time[STELE_AWS_TIME_BYTES], header[STELE_AWS_AUTHORIZATION_BYTES];
    (void)state;
    stele_aws_time_write(1369353600000, time);
    assert_true(stele_aws_sign(&(struct stele_aws_request){.method = "GET",
                                                           .target = "/test.txt",
                                                           .headers = headers,
                                                           .time = time,
                                                           .payload_hash = strchr(headers[3], ' ') + 1,
                                                           .region = "us-east-1"},
                               &keys, header));
    assert_string_equal(header, "Authorization: AWS4-HMAC-SHA256 Credential=ID/20130524/us-east-1/s3/aws4_request, "
                                "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
                                "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
}

static void test_put_without_md5(void **state)
{
    (void)state;
    lacks_md5 = true;
    respond(200, ETAG, "");
    assert_ok(stele_test_bucket_put(&test, "c/a", "hello", false));
    assert_has(head(0), "x-amz-checksum-sha256: LPJNul+wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ=\r\n");
    assert_has(head(0), "x-amz-content-sha256: 2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824\r\n");
}

static void test_encryption(void **state)
{
    struct stele_bucket *refused = NULL;
    (void)state;
    respond(403, "", ERROR("AccessDenied"));
    assert_int_equal(stele_test_bucket_put(&test, "c/a", "a", false), STELE_BUCKET_DENIED);
    assert_has(test.call.text, "remote.storage.sse.algorithm");
    assert_null(strstr(head(0), "encryption"));
    options.sse_algorithm = "AES256";
    stele_test_bucket_open(&test, &options);
    respond(200, ETAG "x-amz-server-side-encryption: AES256\r\n", "");
    assert_ok(stele_test_bucket_put(&test, "c/a", "a", false));
    assert_has(head(1), "x-amz-server-side-encryption: AES256\r\n");
    assert_null(strstr(logged, "unencrypted"));

    options.sse_kms_key_id = "alias/logs";
    assert_int_equal(stele_bucket_new(&test.mem.mem, &options, &refused, NULL), STELE_INVALID_CONFIG);
    options.sse_algorithm = "aws:kms";
    stele_test_bucket_open(&test, &options);
    respond(200, ETAG, "");
    assert_ok(stele_test_bucket_put(&test, "c/a", "a", false));
    assert_has(head(2), "x-amz-server-side-encryption: aws:kms\r\n");
    assert_has(head(2), "x-amz-server-side-encryption-aws-kms-key-id: alias/logs\r\n");
    assert_has(head(2), ";x-amz-server-side-encryption;x-amz-server-side-encryption-aws-kms-key-id,");
    assert_has(logged, "unencrypted");
    respond(200, "", "a");
    assert_ok(stele_test_bucket_get(&test, "c/a", 0, 1));
    assert_null(strstr(head(3), "encryption"));
    options.sse_kms_key_id = "a\r\nb: c";
    assert_int_equal(stele_bucket_new(&test.mem.mem, &options, &refused, NULL), STELE_INVALID_CONFIG);
}

static void test_large_put(void **state)
{
    enum { BYTES = 3 << 20 };
    char *text = calloc(BYTES + 1, 1);
    (void)state;
    for (int i = 0; i < BYTES; i++)
        text[i] = (char)('a' + i % 23);
    respond(200, ETAG, "");
    assert_ok(stele_test_bucket_put(&test, "c/a", text, false));
    assert_has(head(0), "Expect: 100-continue\r\n");
    assert_int_equal(strcmp((char *)stele_mock_server_request(server, 0)->body, text), 0);
    free(text);
}

/* The server closes the connection that is used again, so libcurl sends the body a second time. */
static void test_put_is_sent_again(void **state)
{
    (void)state;
    respond(200, ETAG, "");
    respond(0, "", "");
    respond(200, ETAG, "");
    assert_ok(stele_test_bucket_put(&test, "c/a", "", false));
    assert_ok(stele_test_bucket_put(&test, "c/a", "hello", false));
    assert_string_equal((char *)stele_mock_server_request(server, 2)->body, "hello");
}

static void test_get(void **state)
{
    (void)state;
    respond(206, "Content-Range: bytes 2-4/10\r\n", "234");
    assert_ok(stele_test_bucket_get(&test, "c/a", 2, 3));
    assert_has(head(0), "Range: bytes=2-4\r\n");
    assert_string_equal(test.got, "234");
    assert_int_equal(test.call.get.object_bytes, 10);
    respond(200, "", "01");
    assert_ok(stele_test_bucket_get(&test, "c/a", 0, 3));
    assert_int_equal(test.call.get.object_bytes, 2);
    respond(416, "", ERROR("InvalidRange"));
    assert_ok(stele_test_bucket_get(&test, "c/a", 20, 3));
    assert_int_equal(test.call.get.got, 0);
    respond(206, "Content-Range: bytes 1-3/10\r\n", "123");
    respond(206, "Content-Range: bytes 2-3/10\r\n", "23");
    respond(200, "", "012");
    respond(200, "", "0123456789");
    for (int i = 0; i < 4; i++)
        assert_int_equal(stele_test_bucket_get(&test, "c/a", 2, 3), STELE_BUCKET_OTHER);
    assert_int_equal(test.got[3], 0);
}

static void assert_lists(const char *after, int capacity, const char *entries, bool has_more)
{
    assert_ok(stele_test_bucket_list(&test, "c/", after, capacity));
    assert_string_equal(test.got, entries);
    assert_int_equal(test.call.list.has_more, has_more);
}

/* The store shows that it lists by key. Three requests. */
static void trust_the_store(void)
{
    respond(200, "", PAGE("true", TOKEN("t") OBJECT("prod/c/0") OBJECT("prod/c/1")));
    respond(200, "", PAGE("true", TOKEN("u") OBJECT("prod/c/2")));
    respond(200, "", PAGE("false", OBJECT("prod/c/6")));
    assert_lists("c/5", 2, "c/6:7 ", false);
    assert_has(head(0), "GET /logs?list-type=2&max-keys=1000&prefix=prod%2Fc%2F HTTP");
    assert_has(head(1), "GET /logs?list-type=2&max-keys=1&prefix=prod%2Fc%2F&start-after=prod%2Fc%2F1%21 ");
    assert_has(head(2), "GET /logs?list-type=2&max-keys=1000&prefix=prod%2Fc%2F&start-after=prod%2Fc%2F5 ");
}

/* This store gives no tokens. */
static void test_list(void **state)
{
    (void)state;
    trust_the_store();
    respond(200, "", PAGE("true", OBJECT("prod/c/a b&amp;c") OBJECT("prod/c/d/")));
    respond(200, "", PAGE("true", OBJECT("prod/c/d/1") OBJECT("prod/c/d/2")));
    assert_lists("c/0", 2, "c/d/1:7 c/d/2:7 ", true);
    assert_has(head(3), "&start-after=prod%2Fc%2F0 ");
    assert_has(head(4), "&start-after=prod%2Fc%2Fd%2F ");
    respond(200, "", PAGE("false", ""));
    assert_ok(stele_test_bucket_list(&test, "", "", 2));
    assert_false(test.call.list.has_more);
}

static void test_empty_pages_are_followed(void **state)
{
    (void)state;
    respond(200, "", PAGE("true", TOKEN("1/+=")));
    respond(200, "", PAGE("true", TOKEN("2") OBJECT("prod/c/a")));
    respond(200, "", PAGE("true", TOKEN("the probe's")));
    respond(200, "", PAGE("true", TOKEN("3")));
    respond(200, "", PAGE("false", OBJECT("prod/c/b")));
    assert_lists("", 2, "c/a:7 c/b:7 ", false);
    assert_has(head(1), "GET /logs?continuation-token=1%2F%2B%3D&list-type=2&max-keys=1000&prefix=prod%2Fc%2F HTTP");
    assert_has(head(3), "?continuation-token=2&");
}

static void test_unsorted_pages_are_read_to_the_end(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        respond(200, "", PAGE("true", TOKEN("t") OBJECT("prod/c/d") OBJECT("prod/c/b") OBJECT("prod/c/c")));
        respond(200, "", PAGE("false", OBJECT("prod/c/d") OBJECT("prod/c/a")));
    }
    assert_lists("", 2, "c/a:7 c/b:7 ", true);
    assert_lists("c/b", 2, "c/c:7 c/d:7 ", false);
    assert_null(strstr(head(4), "start-after"));
    assert_has(logged, "whole prefix");
}

/* As rclone's, it lists by time, and starts at the front unless start-after is a key that it has. */
static void test_a_sorted_page_proves_no_order(void **state)
{
    (void)state;
    respond(200, "", PAGE("true", TOKEN("t") OBJECT("prod/c/b") OBJECT("prod/c/c")));
    respond(200, "", PAGE("true", TOKEN("u") OBJECT("prod/c/b")));
    respond(200, "", PAGE("false", OBJECT("prod/c/a")));
    respond(200, "", PAGE("false", OBJECT("prod/c/b") OBJECT("prod/c/c") OBJECT("prod/c/a")));
    assert_lists("", 1, "c/a:7 ", true);
    assert_has(head(2), "?continuation-token=t&");
}

/* The keys a and c have the same time, and change places between the first two requests. */
static void test_a_key_that_shifts_is_not_missed(void **state)
{
    (void)state;
    respond(200, "", PAGE("true", TOKEN("c") OBJECT("prod/c/d") OBJECT("prod/c/c")));
    respond(200, "", PAGE("false", OBJECT("prod/c/b")));
    respond(200, "", PAGE("true", TOKEN("d") OBJECT("prod/c/d")));
    respond(200, "", PAGE("false", OBJECT("prod/c/a") OBJECT("prod/c/c") OBJECT("prod/c/b")));
    assert_lists("", 4, "c/a:7 c/b:7 c/c:7 c/d:7 ", false);
    assert_has(head(2), "GET /logs?list-type=2&max-keys=500&prefix=prod%2Fc%2F HTTP");
}

static void test_a_key_out_of_order_ends_the_trust(void **state)
{
    (void)state;
    trust_the_store();
    respond(200, "", PAGE("false", OBJECT("prod/c/d") OBJECT("prod/c/c")));
    respond(200, "", PAGE("false", OBJECT("prod/c/b") OBJECT("prod/c/a") OBJECT("prod/c/d") OBJECT("prod/c/c")));
    assert_lists("c/a", 3, "c/b:7 c/c:7 c/d:7 ", false);
    assert_null(strstr(head(4), "start-after"));
}

static void test_bad_listings(void **state)
{
    static const char *const pages[] = {
        PAGE("false", OBJECT("prod/other/a")),
        PAGE("false", OBJECT("test/c/a")),
        PAGE("true", OBJECT("prod/c/b") OBJECT("prod/c/a")),
        PAGE("false", "<Contents><Key>prod/c/a</Key></Contents>"),
        PAGE("true", ""),
        "<!DOCTYPE a [<!ENTITY b \"c\">]>" PAGE("false", ""),
        "<ListBucketResult>",
        "<html></html>",
        "",
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(pages); i++) {
        respond(200, "", pages[i]);
        assert_int_equal(stele_test_bucket_list(&test, "c/", "c/0", 2), STELE_BUCKET_OTHER);
    }
    respond(200, "", PAGE("true", TOKEN("same")));
    respond(200, "", PAGE("true", TOKEN("same")));
    assert_int_equal(stele_test_bucket_list(&test, "c/", "", 2), STELE_BUCKET_OTHER);
    assert_has(test.call.text, "no new continuation token");
}

static void test_causes(void **state)
{
    static const struct {
        int status;
        enum stele_bucket_cause cause;
        const char *headers, *body, *advice;
    } cases[] = {
        {0, STELE_BUCKET_UNREACHABLE, "", "", "127.0.0.1"},
        {403, STELE_BUCKET_CREDENTIALS, "", ERROR("InvalidAccessKeyId"), "credentials from the environment"},
        {403, STELE_BUCKET_CREDENTIALS, "", ERROR("SignatureDoesNotMatch"), "SignatureDoesNotMatch"},
        {400, STELE_BUCKET_CREDENTIALS, "", ERROR("ExpiredToken"), "replace"},
        {403, STELE_BUCKET_CLOCK, "", ERROR("RequestTimeTooSkewed"), "NTP"},
        {403, STELE_BUCKET_CLOCK, "Date: Sat, 01 Jan 2000 00:00:00 GMT\r\n", ERROR("AccessDenied"), "clock"},
        {301, STELE_BUCKET_REGION, "x-amz-bucket-region: us-west-2\r\n", "", "to us-west-2"},
        {400, STELE_BUCKET_REGION, "",
         "<Error><Code>AuthorizationHeaderMalformed</Code><Region>ap-south-1</Region></Error>", "to ap-south-1"},
        {403, STELE_BUCKET_DENIED, "", ERROR("AccessDenied"), "s3:GetObject"},
        {404, STELE_BUCKET_NO_BUCKET, "", ERROR("NoSuchBucket"), "create it"},
        {404, STELE_BUCKET_NO_OBJECT, "", ERROR("NoSuchKey"), "c/a does not exist"},
        {404, STELE_BUCKET_OTHER, "", "Not Found", "check the endpoint"},
        {503, STELE_BUCKET_BUSY, "", ERROR("SlowDown"), "overloaded"},
        {507, STELE_BUCKET_FULL, "", "", "full"},
        {400, STELE_BUCKET_OTHER, "", ERROR("hush&#10;\xc3\xbc"), "(status 400: ****)"},
        {403, STELE_BUCKET_CREDENTIALS, "", SAYS("AccessDenied", "Forbidden: Invalid signature"), "replace"},
        {400, STELE_BUCKET_BUSY, "", ERROR("ThrottlingException"), "overloaded"},
        {429, STELE_BUCKET_BUSY, "", SAYS("Busy", "Request quota exceeded"), "overloaded"},
        {400, STELE_BUCKET_FULL, "", ERROR("XMinioAdminBucketQuotaExceeded"), "quota"},
        {403, STELE_BUCKET_FULL, "", ERROR("ObjectQuotaExceeded"), "quota"},
        {403, STELE_BUCKET_FULL, "", SAYS("AccessDenied", "Forbidden: Bucket size quota is reached"), "free space"},
        {403, STELE_BUCKET_FULL, "", SAYS("AccessDenied", "Cannot upload files, storage cap exceeded."), "free space"},
        {503, STELE_BUCKET_FULL, "", SAYS("ServiceUnavailable", "No space left on device"), "free space"},
        {403, STELE_BUCKET_DENIED, "", SAYS("AccessDenied", "may not perform: kms:Decrypt"), "grant kms:"},
        {403, STELE_BUCKET_OTHER, "", ERROR("InvalidObjectState"), "restore the archived object c/a"},
        {403, STELE_BUCKET_DENIED, "",
         SAYS("AccessDenied", LONG_DENIAL "with an explicit deny in a service control policy"),
         "change the service control policy that denies s3:GetObject"},
        {403, STELE_BUCKET_DENIED, "", SAYS("AccessDenied", LONG_DENIAL "because no VPC endpoint policy allows it"),
         "in the VPC endpoint policy to"},
        {400, STELE_BUCKET_OTHER, "", SAYS("Odd", "a&#10;b&#x9b;2J"), "(status 400 Odd: a b??2J)"},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        respond(cases[i].status, cases[i].headers, cases[i].body);
        assert_int_equal(stele_test_bucket_get(&test, "c/a", 0, 1), cases[i].cause);
        assert_has(test.call.text, cases[i].advice);
    }
    respond(404, "", ERROR("NoSuchKey"));
    assert_ok(stele_test_bucket_delete(&test, "c/a"));
    assert_has(head(-1), "DELETE /logs/prod/c/a ");
    respond(403, "", ERROR("AccessDenied"));
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_DENIED);
    assert_has(test.call.text, "s3:DeleteObject");
}

static void test_a_message_keeps_no_secret(void **state)
{
    (void)state;
    set("AWS_SESSION_TOKEN", "first-half/second-half");
    respond(400, "", SAYS("InvalidToken", "bad token first-half%2Fsecond-half for hush"));
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_CREDENTIALS);
    assert_has(test.call.text, "InvalidToken: bad token **********%2F*********** for ****)");
}

/* libcurl refuses each proxy before it contacts anything. */
static void test_a_proxy_keeps_its_password(void **state)
{
    static const char *const proxies[] = {"odd://user:hush@127.0.0.1:1", "http://user:hush@127.0.0.1:port"};
    (void)state;
    options.endpoint = "https://store.test";
    stele_test_bucket_open(&test, &options);
    for (size_t i = 0; i < STELE_ARRAY_LEN(proxies); i++) {
        set("https_proxy", proxies[i]);
        assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_SETUP);
        assert_has(test.call.text, "https_proxy");
    }
}

/* The server is the proxy, so it sees the requests to any host. */
static void test_the_signed_host_has_no_default_port(void **state)
{
    static const char *const hosts[][2] = {{"http://store.test:80", "\r\nHost: store.test\r\n"},
                                           {"http://store.test:443/a:80/", "\r\nHost: store.test:443\r\n"}};
    (void)state;
    set("http_proxy", stele_mock_server_url(server));
    for (size_t i = 0; i < STELE_ARRAY_LEN(hosts); i++) {
        options.endpoint = hosts[i][0];
        stele_test_bucket_open(&test, &options);
        respond(204, "", "");
        assert_ok(stele_test_bucket_delete(&test, "c/a"));
        assert_has(head(-1), hosts[i][1]);
    }
}

static void test_a_lost_handshake_is_an_outage(void **state)
{
    char endpoint[64];
    (void)state;
    (void)snprintf(endpoint, sizeof(endpoint), "https%s", strchr(stele_mock_server_url(server), ':'));
    options.endpoint = endpoint;
    stele_test_bucket_open(&test, &options);
    stele_mock_server_drop_connections(server);
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_UNREACHABLE);
}

static void test_cancel(void **state)
{
    (void)state;
    stele_test_bucket_start(&test, "c/a", (struct stele_bucket_call){.op = STELE_BUCKET_DELETE});
    (void)stele_mock_server_request(server, 0);
    test.bucket->cancel(test.bucket, &test.call);
    assert_int_equal(stele_test_bucket_wait(&test), STELE_BUCKET_CANCELLED);
}

/* Locations. Nothing is contacted. */

static void assert_base(struct stele_bucket_options given, const char *base)
{
    struct stele_s3_location location;
    struct stele_error error = {.text = ""};
    assert_int_equal(stele_s3_locate(&test.mem.mem, &given, &location, &error), base ? STELE_OK : STELE_INVALID_CONFIG);
    assert_null(strstr(error.text, "hush"));
    if (base != NULL)
        assert_string_equal(location.base, base);
}

static void test_locations(void **state)
{
    typedef struct stele_bucket_options given;
    (void)state;
    stele_test_clear_environment();
    assert_base((given){.url = "s3://logs"}, "https://logs.s3.us-east-1.amazonaws.com");
    assert_base((given){.url = "s3://a.b/c", .region = "cn-north-1"}, "https://s3.cn-north-1.amazonaws.com.cn/a.b");
    assert_base((given){.url = "s3://logs", .addressing_style = "path"}, "https://s3.us-east-1.amazonaws.com/logs");
    set("AWS_CONFIG_FILE", stele_test_bucket_file(&test, "config", "[default]\nregion=a\n[profile p]\nregion = b\n"));
    assert_base((given){.url = "s3://logs"}, "https://logs.s3.a.amazonaws.com");
    set("AWS_PROFILE", "p");
    assert_base((given){.url = "s3://logs"}, "https://logs.s3.b.amazonaws.com");
    set("AWS_REGION", "c");
    assert_base((given){.url = "s3://logs"}, "https://logs.s3.c.amazonaws.com");
    set("AWS_ENDPOINT_URL", "http://all.test:9000/");
    assert_base((given){.url = "s3://logs/a/b"}, "http://all.test:9000/logs");
    set("AWS_ENDPOINT_URL_S3", "https://s3.test");
    assert_base((given){.url = "s3://logs", .addressing_style = "virtual"}, "https://logs.s3.test");
    assert_base((given){.url = "s3://logs", .endpoint = "http://[::1]:1"}, "http://[::1]:1/logs");
    assert_base((given){.url = "s3://"}, NULL);
    assert_base((given){.url = "s3://id:hush@logs/a"}, NULL);
    assert_base((given){.url = "s3://logs/../a"}, NULL);
    assert_base((given){.url = "s3://logs", .endpoint = "s3.test"}, NULL);
    assert_base((given){.url = "s3://logs", .endpoint = "https://id:hush@s3.test"}, NULL);
    assert_base((given){.url = "s3://logs", .region = "a:b"}, NULL);
}

static void test_the_endpoint_of_a_services_section(void **state)
{
    const struct stele_bucket_options given = {.url = "s3://logs"};
    (void)state;
    stele_test_clear_environment();
    set("AWS_CONFIG_FILE",
        stele_test_bucket_file(&test, "config",
                               "[default]\nservices = local\nendpoint_url = http://all.test\n"
                               "[profile p]\nservices = other\nendpoint_url = http://p.test\n"
                               "[services local]\nsts =\n  endpoint_url = http://sts.test\n"
                               "s3 =\n# a = b\n  endpoint_url = http://s3.test\n"
                               "[services other]\ns3 =\n  a = b\nsts =\n  endpoint_url = http://sts.test\n"));
    assert_base(given, "http://s3.test/logs");
    set("AWS_PROFILE", "p");
    assert_base(given, "http://p.test/logs");
}

static void test_the_forms_of_a_profile(void **state)
{
    static const char *const forms[][3] = {
        {"AWS_DEFAULT_PROFILE", "", "[default]\nregion = a\n[profile p]\nregion = b"},
        {"UNUSED", "", "[profile default]\nregion = b"},
        {"AWS_PROFILE", "[p]\nregion = b", "[profile p]\nregion = a"},
        {"AWS_PROFILE", "", "[p]\nregion = a\n[profilep]\nregion = a\n[profile  \"p\"]\nregion = b"},
        {"AWS_PROFILE", "", "[profile p]\ns3 =\n  region = a\nregion = b"},
        {"AWS_PROFILE", "", "[profile p]\n  output = json\n    region = b"}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(forms); i++) {
        stele_test_clear_environment();
        set(forms[i][0], "p");
        set("AWS_SHARED_CREDENTIALS_FILE", stele_test_bucket_file(&test, "keys", forms[i][1]));
        set("AWS_CONFIG_FILE", stele_test_bucket_file(&test, "config", forms[i][2]));
        assert_base((struct stele_bucket_options){.url = "s3://logs"}, "https://logs.s3.b.amazonaws.com");
    }
    set("AWS_SHARED_CREDENTIALS_FILE", stele_test_bucket_file(&test, "keys", "[p]\nendpoint_url = http://p.test"));
    assert_base((struct stele_bucket_options){.url = "s3://logs"}, "http://p.test/logs");
}

static void test_the_hosts_of_aws(void **state)
{
    typedef struct stele_bucket_options given;
    given own = {.url = "s3://logs", .region = "us-west-2", .ca_file = "/store.pem"};
    struct stele_s3_location location;
    (void)state;
    stele_test_clear_environment();
    assert_base((given){.url = "s3://a", .region = "eusc-de-east-1"}, "https://a.s3.eusc-de-east-1.amazonaws.eu");
    assert_base((given){.url = "s3://a", .region = "us-isob-east-1"}, "https://a.s3.us-isob-east-1.sc2s.sgov.gov");
    assert_base((given){.url = "s3://logs--usw2-az1--x-s3"}, NULL);
    set("AWS_REGION", "us-east-2");
    set("AWS_USE_FIPS_ENDPOINT", "True");
    assert_base(own, "https://logs.s3-fips.us-west-2.amazonaws.com");
    assert_ok(stele_s3_locate(&test.mem.mem, &own, &location, NULL));
    assert_string_equal(location.sts_url, "https://sts-fips.us-east-2.amazonaws.com/");
    assert_string_equal(location.sts_ca_file, "/store.pem");
    set("AWS_CONFIG_FILE",
        stele_test_bucket_file(&test, "config", "[default]\nuse_dualstack_endpoint = true\nca_bundle = /all.pem"));
    assert_base(own, "https://logs.s3-fips.dualstack.us-west-2.amazonaws.com");
    own.endpoint = "https://store.test";
    assert_ok(stele_s3_locate(&test.mem.mem, &own, &location, NULL));
    assert_string_equal(location.ca_file, "/store.pem");
    assert_string_equal(location.sts_ca_file, "/all.pem");
}

static void test_container_hosts(void **state)
{
    (void)state;
    assert_true(stele_aws_container_url_is_allowed("http://127.0.0.1:1/a"));
    assert_true(stele_aws_container_url_is_allowed("https://agent.test/a"));
    assert_false(stele_aws_container_url_is_allowed("http://agent.test/a"));
    assert_false(stele_aws_container_url_is_allowed("http://127.0.0.1@agent.test/a"));
}

/* Credentials. */

static void assert_signs_as(const char *credential, const char *token_header)
{
    respond(204, "", "");
    assert_ok(stele_test_bucket_delete(&test, "c/a"));
    assert_has(head(-1), credential);
    assert_has(head(-1), token_header);
}

static void test_no_credentials_contact_nothing(void **state)
{
    (void)state;
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_CREDENTIALS);
    assert_has(test.call.text, "AWS_ACCESS_KEY_ID");
    options.instance_endpoint = stele_mock_server_url(server);
    set("AWS_EC2_METADATA_DISABLED", "true");
    stele_test_bucket_open(&test, &options);
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_CREDENTIALS);
    assert_int_equal(stele_mock_server_request_count(server), 0);
}

/* Each step adds a source that comes before those so far. */
static void test_sources(void **state)
{
    (void)state;
    set("AWS_EC2_METADATA_SERVICE_ENDPOINT", stele_mock_server_url(server));
    respond(200, "", "session");
    respond(200, "", "node-role\n");
    respond(200, "", JSON_KEYS);
    assert_signs_as("Credential=ROLE/", "x-amz-security-token: hush-t\r\n");
    assert_has(head(0), "PUT /latest/api/token ");
    assert_has(head(2), "GET /latest/meta-data/iam/security-credentials/node-role ");
    assert_has(head(2), "X-aws-ec2-metadata-token: session\r\n");

    stele_test_bucket_open(&test, &options);
    set("AWS_CONTAINER_CREDENTIALS_FULL_URI", stele_mock_server_url(server));
    set("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", stele_test_bucket_file(&test, "pod", "pod-token\n"));
    respond(200, "", JSON_KEYS);
    assert_signs_as("Credential=ROLE/", "x-amz-date;x-amz-security-token,");
    assert_has(head(4), "Authorization: pod-token\r\n");

    stele_test_bucket_open(&test, &options);
    set("AWS_PROFILE", "p");
    set("AWS_SHARED_CREDENTIALS_FILE",
        stele_test_bucket_file(&test, "keys",
                               "[default]\naws_access_key_id=A\n[p] # ours\r\n#aws_access_key_id=B\r\n"
                               "AWS_ACCESS_KEY_ID = FILE\r\naws_secret_access_key=hush=\r\n"));
    assert_signs_as("Credential=FILE/", "x-amz-date,");

    stele_test_bucket_open(&test, &options);
    set("AWS_ROLE_ARN", "arn:aws:iam::1:role/r");
    set("AWS_WEB_IDENTITY_TOKEN_FILE", stele_test_bucket_file(&test, "jwt", "a.b+c\n"));
    respond(200, "",
            "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>WEB"
            "</AccessKeyId><SecretAccessKey>hush</SecretAccessKey><SessionToken>hush-w</SessionToken><Expiration>"
            "2999-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult>"
            "</AssumeRoleWithWebIdentityResponse>");
    assert_signs_as("Credential=WEB/", "x-amz-security-token: hush-w\r\n");
    assert_null(strstr(head(7), "Authorization"));
    assert_string_equal((char *)stele_mock_server_request(server, 7)->body,
                        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fr"
                        "&RoleSessionName=stele&WebIdentityToken=a.b%2Bc");

    stele_test_bucket_open(&test, &options);
    respond(400, "",
            "<ErrorResponse>"
            "<Error><Code>InvalidIdentityToken</Code><Message>bad: a.b+c</Message></Error></ErrorResponse>");
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_CREDENTIALS);
    assert_has(test.call.text, "from the web identity: the response has status 400 InvalidIdentityToken: bad: *****");

    stele_test_bucket_open(&test, &options);
    set("AWS_ACCESS_KEY_ID", "ID");
    set("AWS_SECRET_ACCESS_KEY", "hush");
    set("AWS_SESSION_TOKEN", "hush-e");
    assert_signs_as("Credential=ID/", "x-amz-security-token: hush-e\r\n");
}

static void use_files(const char *credentials, const char *config)
{
    stele_test_bucket_open(&test, &options);
    set("AWS_SHARED_CREDENTIALS_FILE", stele_test_bucket_file(&test, "keys", credentials));
    set("AWS_CONFIG_FILE", stele_test_bucket_file(&test, "config", config));
}

static void test_profiles_as_people_write_them(void **state)
{
    static const char *const files[][2] = {
        {"\xef\xbb\xbf[p]\r\naws_access_key_id=ID\r\naws_secret_access_key=hush\r\n", ""},
        {"[p]\naws_access_key_id: ID\naws_secret_access_key : hush=\n", ""},
        {"[p]\raws_access_key_id=ID\raws_secret_access_key=hush\r", ""},
        {"[p]\naws_access_key_id = \"ID\" ; ours\naws_secret_access_key = 'hush'\n", ""},
        {"[p]\naws_access_key_id = ID # ours ; new\naws_secret_access_key = hush\n", "[profile p]\nsso_session = s"},
        {"[p]\naws_access_key_id=ID\naws_secret_access_key=hush\nrole_arn: r=1", "[profile p]\nrole_arn: arn:r"},
        {"[p]\naws_access_key_id=ID\naws_secret_access_key=hush", "[profile \"p\"]\nrole_arn = r"},
        {"", "[profile p]\naws_access_key_id=ID\naws_secret_access_key=hush\n"}};
    char value[16];
    (void)state;
    set("AWS_PROFILE", "p");
    for (size_t i = 0; i < STELE_ARRAY_LEN(files); i++) {
        use_files(files[i][0], files[i][1]);
        assert_signs_as("Credential=ID/", "x-amz-date,");
    }
    for (int is_big = 0; is_big < 2; is_big++) { /* UTF-16, at a path that no shell has expanded */
        use_files("", "");
        FILE *file = fopen(stele_test_bucket_file(&test, "keys", is_big ? "\xfe\xff" : "\xff\xfe"), "a");
        assert_non_null(file);
        for (const char *at = "[p]\r\naws_secret_access_key=hush\r\naws_access_key_id=ID\r\n"; *at != 0; at++)
            assert_int_equal(fprintf(file, "%c%c", is_big ? 0 : *at, is_big ? *at : 0), 2);
        assert_int_equal(fclose(file), 0);
        set("HOME", test.dir);
        set("AWS_SHARED_CREDENTIALS_FILE", "~/keys");
        assert_signs_as("Credential=ID/", "x-amz-date,");
    }
    assert_true(stele_aws_profile_value("[p]\na = #b;c\"", "p", "a", value, sizeof(value)));
    assert_string_equal(value, "#b;c\"");
    assert_true(stele_aws_profile_value("[p]\na = \"b #c\" #d", "p", "a", value, sizeof(value)));
    assert_string_equal(value, "b #c");
}

/* No later source is asked in its place. */
static void test_an_unusable_profile_is_named(void **state)
{
    static const char *const files[][3] = {
        {"[p]\naws_access_key_id=ID\naws_secret_access_key=hush", "[profile p]\nrole_arn=r", "'p' uses role_arn"},
        {"[p]\ncredential_process = echo hush", "", "'p' uses credential_process"},
        {"", "[profile p]\nsso_session = s", "'p' uses sso_session"},
        {"[p]\naws_secret_access_key=hush", "", "'p' has no valid aws_access_key_id"},
        {"[p]\naws_access_key_id=ID", "", "'p' has no valid aws_secret_access_key"},
        {"[p]\naws_access_key_id=ID\xc2\xa0\naws_secret_access_key=hush", "", "not ASCII"}};
    (void)state;
    set("AWS_SHARED_CREDENTIALS_FILE", "/nonexistent/keys");
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_CREDENTIALS);
    assert_has(test.call.text, "AWS_SHARED_CREDENTIALS_FILE names does not exist");
    set("AWS_PROFILE", "p");
    set("AWS_CONTAINER_CREDENTIALS_FULL_URI", stele_mock_server_url(server));
    for (size_t i = 0; i < STELE_ARRAY_LEN(files); i++) {
        use_files(files[i][0], files[i][1]);
        assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_CREDENTIALS);
        assert_has(test.call.text, files[i][2]);
        assert_null(strstr(test.call.text, "hush"));
    }
    assert_int_equal(stele_mock_server_request_count(server), 0);
}

/* Release 0.6 did not read these settings, and went on to the next source. */
static void test_a_profile_that_was_accepted_is_not_refused(void **state)
{
    static const char *const files[] = {"[default]\nrole_arn: r", "[default]\ncredential_process: a",
                                        "[profile default]\nsso_session = s", "[default]\naws_access_key_id: ID"};
    (void)state;
    set("AWS_CONTAINER_CREDENTIALS_FULL_URI", stele_mock_server_url(server));
    for (size_t i = 0; i <= STELE_ARRAY_LEN(files); i++) {
        use_files("", i < STELE_ARRAY_LEN(files) ? files[i] : "[default]\nrole_arn = r");
        if (i == STELE_ARRAY_LEN(files)) {
            set("HOME", test.dir);
            set("AWS_CONFIG_FILE", "~/config");
        }
        respond(200, "", JSON_KEYS);
        assert_signs_as("Credential=ROLE/", "x-amz-date");
    }
}

/* As in release 0.6. The configuration's check warns of each. */
static void test_a_profile_that_cannot_be_used_is_passed_over(void **state)
{
    static const char keys[] = "[default]\naws_access_key_id=ID\naws_secret_access_key=hush";
    (void)state;
    set("AWS_DEFAULT_PROFILE", "p");
    use_files(keys, "");
    assert_signs_as("Credential=ID/", "x-amz-date");
    use_files(keys, "[profile p]\nrole_arn = r");
    assert_signs_as("Credential=ID/", "x-amz-date");
    set("AWS_PROFILE", "prdo");
    use_files(keys, "");
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_CREDENTIALS);
    assert_has(test.call.text, "add the profile 'prdo'");
    set("AWS_CONTAINER_CREDENTIALS_FULL_URI", stele_mock_server_url(server));
    use_files(keys, "");
    respond(200, "", JSON_KEYS);
    assert_signs_as("Credential=ROLE/", "x-amz-date");
}

static int64_t minutes;

static int64_t mono_us(void)
{
    return minutes * 60000000;
}

static void respond_for_an_hour(const char *id)
{
    const time_t expiry = stele_clock_wall_ms() / 1000 + 3600;
    char time[32], json[200];
    struct tm parts;
    assert_true(strftime(time, sizeof(time), "%FT%T+00:00", gmtime_r(&expiry, &parts)) > 0);
    (void)snprintf(json, sizeof(json), "{\"AccessKeyId\":\"%s\",\"SecretAccessKey\":\"s\",\"Expiration\":\"%s\"}", id,
                   time);
    respond(200, "", json);
}

/* `id` NULL: there are none. */
static void assert_keys_at(struct stele_aws_credentials *credentials, int64_t at, const char *id, int request_count)
{
    struct stele_transfer_session session = {.curl = NULL};
    struct stele_aws_keys keys;
    struct stele_error error;
    const char *source = NULL;
    minutes = at;
    assert_int_equal(stele_aws_credentials_get(credentials, &session, &keys, &source, &error) == STELE_OK, id != NULL);
    stele_transfer_session_close(&session);
    if (id != NULL)
        assert_string_equal(keys.id, id);
    assert_int_equal(stele_mock_server_request_count(server), request_count);
}

static void test_renewal(void **state)
{
    struct stele_aws_credentials credentials;
    (void)state;
    set("AWS_CONTAINER_CREDENTIALS_FULL_URI", stele_mock_server_url(server));
    stele_aws_credentials_init(&credentials, &(struct stele_aws_sources){.mem = &test.mem.mem});
    credentials.mono_us = mono_us;
    respond_for_an_hour("A");
    respond(500, "", "");
    respond(200, "", "{}");
    respond_for_an_hour("B");
    respond_for_an_hour("C");
    assert_keys_at(&credentials, 1, "A", 1);
    assert_keys_at(&credentials, 40, "A", 1);
    assert_keys_at(&credentials, 47, "A", 2);
    assert_keys_at(&credentials, 47, "A", 2);
    assert_keys_at(&credentials, 62, NULL, 3);
    assert_keys_at(&credentials, 62, NULL, 3);
    assert_keys_at(&credentials, 63, "B", 4);
    stele_aws_credentials_reject(&credentials);
    assert_keys_at(&credentials, 63, "B", 4);
    assert_keys_at(&credentials, 64, "C", 5);
    stele_aws_credentials_deinit(&credentials);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_put, setup, teardown),
        cmocka_unit_test_setup_teardown(test_signature, setup, teardown),
        cmocka_unit_test_setup_teardown(test_put_without_md5, setup, teardown),
        cmocka_unit_test_setup_teardown(test_encryption, setup, teardown),
        cmocka_unit_test_setup_teardown(test_large_put, setup, teardown),
        cmocka_unit_test_setup_teardown(test_put_is_sent_again, setup, teardown),
        cmocka_unit_test_setup_teardown(test_get, setup, teardown),
        cmocka_unit_test_setup_teardown(test_list, setup, teardown),
        cmocka_unit_test_setup_teardown(test_empty_pages_are_followed, setup, teardown),
        cmocka_unit_test_setup_teardown(test_unsorted_pages_are_read_to_the_end, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_sorted_page_proves_no_order, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_key_that_shifts_is_not_missed, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_key_out_of_order_ends_the_trust, setup, teardown),
        cmocka_unit_test_setup_teardown(test_bad_listings, setup, teardown),
        cmocka_unit_test_setup_teardown(test_causes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_message_keeps_no_secret, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_proxy_keeps_its_password, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_signed_host_has_no_default_port, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_lost_handshake_is_an_outage, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cancel, setup, teardown),
        cmocka_unit_test_setup_teardown(test_locations, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_endpoint_of_a_services_section, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_forms_of_a_profile, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_hosts_of_aws, setup, teardown),
        cmocka_unit_test(test_container_hosts),
        cmocka_unit_test_setup_teardown(test_no_credentials_contact_nothing, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_sources, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_profiles_as_people_write_them, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_an_unusable_profile_is_named, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_a_profile_that_was_accepted_is_not_refused, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_a_profile_that_cannot_be_used_is_passed_over, setup_without_keys,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_renewal, setup_without_keys, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
