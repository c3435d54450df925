/* The S3 bucket and its credentials against one server of the test's own, on loopback. It stands for the store, for
 * STS, and for the endpoints of a container and an instance. */
#include "host/remote/aws_credentials.h"
#include "host/remote/s3_location.h"
#include "host/system/clock.h"
#include "host/test/bucket_calls.h"
#include "host/test/mock_server.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define ETAG "ETag: \"1\"\r\n"
#define ERROR(code) "<?xml version=\"1.0\"?>\n<Error><Code>" code "</Code><Message>hush</Message></Error>"
#define PAGE(more, objects)                                                                                            \
    "<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><IsTruncated>" more "</IsTruncated>" objects  \
    "</ListBucketResult>"
#define OBJECT(key)                                                                                                    \
    "<Contents><Key>" key "</Key><LastModified>2024-05-01T12:00:00.000Z</LastModified><Size>7</Size></Contents>"
#define JSON_KEYS                                                                                                      \
    "{\"AccessKeyId\":\"ROLE\",\"SecretAccessKey\":\"hush\",\"Token\":\"hush-t\",\"Expiration\":\"2999-01-01T00:00:"   \
    "00Z\"}"

static struct stele_test_bucket test;
static struct stele_mock_server *server;
static struct stele_bucket_options options;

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
    options = (struct stele_bucket_options){.url = "s3://logs/prod/", .region = "eu-west-1"};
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

static void test_list(void **state)
{
    (void)state;
    respond(200, "", PAGE("true", OBJECT("prod/c/a b&amp;c") OBJECT("prod/c/d/")));
    respond(200, "", PAGE("true", OBJECT("prod/c/d/1") OBJECT("prod/c/d/2")));
    assert_ok(stele_test_bucket_list(&test, "c/", "c/0", 2));
    assert_has(head(0), "GET /logs?list-type=2&max-keys=2&prefix=prod%2Fc%2F&start-after=prod%2Fc%2F0 ");
    assert_has(head(1), "&start-after=prod%2Fc%2Fd%2F ");
    assert_string_equal(test.got, "c/d/1:7 c/d/2:7 ");
    assert_true(test.call.list.has_more);
    respond(200, "", PAGE("false", ""));
    assert_ok(stele_test_bucket_list(&test, "", "", 2));
    assert_false(test.call.list.has_more);
}

static void test_bad_listings(void **state)
{
    static const char *const pages[] = {
        PAGE("false", OBJECT("prod/other/a")),
        PAGE("false", OBJECT("test/c/a")),
        PAGE("false", OBJECT("prod/c/b") OBJECT("prod/c/a")),
        PAGE("false", OBJECT("prod/c/0")),
        PAGE("false", OBJECT("prod/c/a") OBJECT("prod/c/b") OBJECT("prod/c/c")),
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
        {400, STELE_BUCKET_OTHER, "", ERROR("hush&#10;\xc3\xbc"), "(status 400)"},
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
            "<Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>");
    assert_int_equal(stele_test_bucket_delete(&test, "c/a"), STELE_BUCKET_CREDENTIALS);
    assert_has(test.call.text, "from the web identity: the response has status 400 InvalidIdentityToken");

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
        {"[p]\raws_access_key_id=ID\raws_secret_access_key=hush\r", ""},
        {"[p]\naws_access_key_id = \"ID\" ; ours\naws_secret_access_key = 'hush'\n", ""},
        {"[p]\naws_access_key_id = ID # ours ; new\naws_secret_access_key = hush\n", "[profile p]\nsso_session = s"},
        {"", "[profile p]\naws_access_key_id=ID\naws_secret_access_key=hush\n"}};
    char value[16];
    (void)state;
    set("AWS_PROFILE", "p");
    for (size_t i = 0; i < STELE_ARRAY_LEN(files); i++) {
        use_files(files[i][0], files[i][1]);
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
    stele_aws_credentials_init(&credentials, &(struct stele_aws_sources){.mem = &test.mem.mem, .region = "r"});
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
        cmocka_unit_test_setup_teardown(test_large_put, setup, teardown),
        cmocka_unit_test_setup_teardown(test_put_is_sent_again, setup, teardown),
        cmocka_unit_test_setup_teardown(test_get, setup, teardown),
        cmocka_unit_test_setup_teardown(test_list, setup, teardown),
        cmocka_unit_test_setup_teardown(test_bad_listings, setup, teardown),
        cmocka_unit_test_setup_teardown(test_causes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cancel, setup, teardown),
        cmocka_unit_test_setup_teardown(test_locations, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_endpoint_of_a_services_section, setup, teardown),
        cmocka_unit_test(test_container_hosts),
        cmocka_unit_test_setup_teardown(test_no_credentials_contact_nothing, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_sources, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_profiles_as_people_write_them, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_an_unusable_profile_is_named, setup_without_keys, teardown),
        cmocka_unit_test_setup_teardown(test_renewal, setup_without_keys, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
