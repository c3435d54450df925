#include "base/test/support.h"
#include "cli/common/connection.h"
#include "cli/common/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char home[] = "/tmp/stele-profile-XXXXXX", directory[64], path[128], errors_path[128], errors[4096];
static struct stele_cli cli;

static int begin(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(home));
    (void)snprintf(directory, sizeof(directory), "%s/stele", home);
    (void)snprintf(path, sizeof(path), "%s/prod.properties", directory);
    (void)snprintf(errors_path, sizeof(errors_path), "%s/errors", home);
    return mkdir(directory, 0700) | setenv("XDG_CONFIG_HOME", home, 1) | unsetenv("STELE_PROFILE");
}

static int end(void **state)
{
    (void)state;
    return unlink(path) | unlink(errors_path) | rmdir(directory) | rmdir(home);
}

static void write_profile(const char *text, mode_t mode)
{
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0 && fclose(file) == 0 && chmod(path, mode) == 0);
    cli = (struct stele_cli){.command = &stele_cmd_topic_list, .bootstrap = stele_cli_default_bootstrap()};
    cli.profile = "prod";
}

/* Leaves standard error in `errors`. */
static int take(void)
{
    FILE *file = fopen(errors_path, "w+e");
    const int saved = dup(STDERR_FILENO);
    assert_true(file != NULL && saved >= 0 && dup2(fileno(file), STDERR_FILENO) >= 0);
    const int status = stele_cli_take_properties(&cli);
    assert_true(dup2(saved, STDERR_FILENO) >= 0 && close(saved) == 0 && fseek(file, 0, SEEK_SET) == 0);
    errors[fread(errors, 1, sizeof(errors) - 1, file)] = 0;
    assert_int_equal(fclose(file), 0);
    return status;
}

static void test_the_command_line_wins_over_the_profile(void **state)
{
    (void)state;
    const char *text = "\xef\xbb\xbf# prod\r\nbootstrap.servers = a:1,b:2 \r\nclient.id: me\r\nlinger.ms=7\r\n";
    write_profile(text, 0644);
    cli.property_texts = (struct stele_cli_list){.items = {"linger.ms=9"}, .count = 1};
    assert_int_equal(take(), STELE_CLI_DONE);
    assert_string_equal(errors, "");
    assert_string_equal(cli.bootstrap, "a:1,b:2");
    assert_string_equal(stele_cli_property(&cli, "client.id"), "me");
    assert_string_equal(stele_cli_property(&cli, "linger.ms"), "9");

    write_profile(text, 0644);
    cli.profile = NULL;
    cli.bootstrap = "c:3";
    assert_int_equal(setenv("STELE_PROFILE", path, 1), 0);
    assert_int_equal(take(), STELE_CLI_DONE);
    assert_string_equal(cli.bootstrap, "c:3");
    assert_string_equal(stele_cli_property(&cli, "linger.ms"), "7");
}

static void test_errors_name_every_line_and_no_value(void **state)
{
    (void)state;
    write_profile("sasl.pasword=hunter2\nlinger.ms=1\nhunter2\n", 0600);
    assert_int_equal(take(), STELE_CLI_FAILED);
    assert_non_null(strstr(errors, "prod.properties:1: sasl.pasword: not a client property"));
    assert_non_null(strstr(errors, "prod.properties:3: not a client property"));
    assert_null(strstr(errors, "hunter2"));
    cli.profile = "absent";
    assert_int_equal(take(), STELE_CLI_FAILED);
    assert_non_null(strstr(errors, "stele/absent.properties: No such file"));
}

#define JAAS "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "

static void test_a_java_client_properties_file(void **state)
{
    char store[160];
    (void)state;
    write_profile(JAAS "\\\n  username=alice \\\n  password = \"a; \\\\\"b\\\\101' \";\n"
                       "ssl.truststore.location=ca.p12\nssl.truststore.password=secret\nssl.truststore.type=PKCS12\n",
                  0600);
    assert_int_equal(take(), STELE_CLI_DONE);
    assert_string_equal(errors, "");
    assert_string_equal(stele_cli_property(&cli, "sasl.username"), "alice");
    assert_string_equal(stele_cli_property(&cli, "sasl.password"), "a; \"bA' ");
    (void)snprintf(store, sizeof(store), "%s/ca.p12", directory);
    assert_string_equal(stele_cli_property(&cli, "ssl.ca.location"), store);

    write_profile(JAAS "username='a' password='hunter2';", 0644);
    assert_int_equal(take(), STELE_CLI_DONE);
    assert_non_null(strstr(errors, "other users can read the password"));
}

static void test_comments_in_jaas_and_latin1(void **state)
{
    static const char *const rows[][2] = {
        {JAAS "/* password=old; */ username=a/**/password /* b */ = \"/*c*/ //d\" /* e */; // f", "/*c*/ //d"},
        {JAAS "// password=old;\\n username=a password=b// c\\n; /* d */", "b"},
        {JAAS "username=a password=b//c/*d;", "b//c/*d"},
        {JAAS "username=a password=\"caf\xe9\";", "caf\xc3\xa9"},
        {"# \xe9\n" JAAS "username=a password=\"caf\xc3\xa9\";", "caf\xc3\xa9"}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        write_profile(rows[i][0], 0600);
        assert_int_equal(take(), STELE_CLI_DONE);
        assert_string_equal(stele_cli_property(&cli, "sasl.username"), "a");
        assert_string_equal(stele_cli_property(&cli, "sasl.password"), rows[i][1]);
    }
}

static void test_properties_of_other_clients(void **state)
{
    static const char text[] = "metadata.broker.list=SASL_SSL://a:1 , [::1]:2\n"
                               "client.dns.lookup=use_all_dns_ips\n"
                               "key.serializer=org.apache.kafka.common.serialization.StringSerializer\n"
                               "value.serializer=io.confluent.kafka.serializers.KafkaAvroSerializer\n"
                               "schema.registry.url=https://registry.example\n"
                               "compression.codec=lz4\n"
                               "queue.buffering.max.kbytes=2048\n"
                               "ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1\n"
                               "ssl.truststore.certificates=-----BEGIN CERTIFICATE----- \\\n QUJD \\\n REVG\\\n"
                               "  -----END CERTIFICATE-----\n";
    char pem[128] = "";
    (void)state;
    write_profile(text, 0600);
    assert_int_equal(take(), STELE_CLI_DONE);
    assert_string_equal(errors, "");
    assert_string_equal(cli.bootstrap, "SASL_SSL://a:1,[::1]:2");
    assert_string_equal(stele_cli_property(&cli, "compression.type"), "lz4");
    assert_string_equal(stele_cli_property(&cli, "queue.buffering.max.kbytes"), "2048");
    assert_string_equal(stele_cli_property(&cli, "ssl.enabled.protocols"), "TLSv1.2");
    FILE *file = fopen(stele_cli_property(&cli, "ssl.ca.location"), "re");
    assert_non_null(file);
    assert_true(fread(pem, 1, sizeof(pem) - 1, file) > 0);
    assert_int_equal(fclose(file), 0);
    assert_string_equal(pem, "-----BEGIN CERTIFICATE-----\nQUJDREVG\n-----END CERTIFICATE-----\n");

    write_profile(text, 0600);
    cli.command = &stele_cmd_produce;
    assert_int_equal(take(), STELE_CLI_DONE);
    assert_non_null(strstr(errors, ":4: value.serializer is ignored"));
    assert_null(strstr(errors, "key.serializer"));
}

#define BEARER "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "

static void test_the_spellings_of_client_credentials(void **state)
{
    static const char *const texts[] = {
        BEARER "clientId='app' clientSecret='s' scope='a b' extension_pool='p';\n"
               "sasl.oauthbearer.token.endpoint.url=https://idp/token\nsasl.login.callback.handler.class=a.B",
        BEARER ";\nsasl.oauthbearer.client.credentials.client.id=app\nsasl.oauthbearer.scope=a b\n"
               "sasl.oauthbearer.client.credentials.client.secret=s\n"
               "sasl.oauthbearer.token.endpoint.url=https://idp/token\nsasl.oauthbearer.jwt.retriever.class=a.B",
        BEARER
        "oauth.client.id=app oauth.client.secret=s oauth.scope='a b' oauth.token.endpoint.uri='https://idp/token';",
        ("sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=s\n"
         "sasl.oauthbearer.scope=a b\nsasl.oauthbearer.token.endpoint.url=https://idp/token")};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts); i++) {
        write_profile(texts[i], 0644);
        assert_int_equal(take(), STELE_CLI_DONE);
        assert_non_null(strstr(errors, "other users can read"));
        assert_string_equal(stele_cli_property(&cli, "sasl.oauthbearer.client.id"), "app");
        assert_string_equal(stele_cli_property(&cli, "sasl.oauthbearer.client.secret"), "s");
        assert_string_equal(stele_cli_property(&cli, "sasl.oauthbearer.scope"), "a b");
        assert_string_equal(stele_cli_property(&cli, "sasl.oauthbearer.token.endpoint.url"), "https://idp/token");
    }
    write_profile(BEARER "oauth.audience=stele oauth.sasl.extension.pool=p extension_zone=z;", 0600);
    assert_int_equal(take(), STELE_CLI_DONE);
    assert_string_equal(stele_cli_property(&cli, "sasl.oauthbearer.audience"), "stele");
    assert_string_equal(stele_cli_property(&cli, "sasl.oauthbearer.extensions"), "pool=p,zone=z");
}

static void test_unusable_credentials_are_refused(void **state)
{
    static const char *const rows[][2] = {
        {"config.providers=file\nsasl.password=${file:hunter2}", "does not replace"},
        {"ssl.keystore.key=hunter2", "must be PEM text"},
        {"enable.ssl.certificate.verification=false", "always verifies"},
        {"sasl.password=hunter2\\cd", "sasl.password: a backslash"},
        {JAAS "username=a password=hunter2", "write it as"},
        {JAAS "username=a password=\"hunter2;", "write it as"},
        {JAAS "password=hunter2;", "write it as"},
        {JAAS "username=a password=hunter2; more", "write it as"},
        {JAAS "username=a password=hunter2 tokenauth=true;", "delegation tokens"},
        {BEARER "oauth.client.id=a oauth.refresh.token=hunter2;", "not supported"},
        {BEARER "unsecuredLoginStringClaim_sub=hunter2;", "not supported"},
        {BEARER "clientSecret=hunter2", "write it as"},
        {"sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required;", "only ScramLoginModule"}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        write_profile(rows[i][0], 0600);
        assert_int_equal(take(), STELE_CLI_FAILED);
        assert_non_null(strstr(errors, rows[i][1]));
        assert_null(strstr(errors, "hunter2"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_command_line_wins_over_the_profile),
        cmocka_unit_test(test_errors_name_every_line_and_no_value),
        cmocka_unit_test(test_a_java_client_properties_file),
        cmocka_unit_test(test_comments_in_jaas_and_latin1),
        cmocka_unit_test(test_properties_of_other_clients),
        cmocka_unit_test(test_the_spellings_of_client_credentials),
        cmocka_unit_test(test_unusable_credentials_are_refused),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
