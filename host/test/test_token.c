/* Key sets and the verification of tokens. */
#include "base/test/support.h"
#include "host/test/token_signer.h"
#include "host/token/jose_text.h"
#include "host/token/token.h"
#include "host/token/token_keys.h"

#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ISSUED "'iss':'https://id/','aud':'stele','iat':1,"
#define CLAIMS ISSUED "'exp':2000,'sub':'alice'"
#define HEADER "{'alg':'EdDSA','kid':'k'}"

static struct stele_test_mem memory;
static struct stele_arena arena;
static struct stele_token_keys *keys;
static struct stele_token_rules rules;
static struct stele_token_verdict verdict;
static int64_t now_ms;
static EVP_PKEY *rsa, *ed, *other;

static size_t load(const char *list)
{
    const char *json = signer_format("{'keys':[%s]}\n", list);
    size_t count = 0;
    stele_openssl_tokens.free_keys(keys);
    assert_ok(stele_openssl_tokens.read_keys(&memory.mem, json, strlen(json), &keys, &count, NULL));
    return count;
}

static int set_up(void **state)
{
    (void)state;
    stele_test_mem_init(&memory);
    stele_arena_init(&arena, &memory.mem, STELE_MEM_REQUEST, 0);
    rules = (struct stele_token_rules){"https://id/", "other, stele", "sub", "", ",", 30000, "", ""};
    now_ms = 1000000;
    keys = NULL;
    return load(signer_jwk(ed, "'kid':'k'")) != 1;
}

static int tear_down(void **state)
{
    (void)state;
    stele_openssl_tokens.free_keys(keys);
    stele_arena_deinit(&arena);
    stele_test_mem_check_empty(&memory);
    return 0;
}

static enum stele_err verify(const char *token)
{
    stele_openssl_tokens.verify(keys, &rules, token, strlen(token), now_ms, &arena, &verdict);
    return verdict.err;
}

static const char *with_claims(const char *claims)
{
    return signer_token(ed, "EdDSA", HEADER, signer_format("{%s}", claims));
}

static void assert_refused(const char *token, const char *words)
{
    assert_int_equal(verify(token), STELE_SASL_AUTHENTICATION_FAILED);
    if (strstr(verdict.detail, words) == NULL)
        fail_msg("'%s' lacks '%s'", verdict.detail, words);
    assert_true(strlen(token) < 20 || strstr(verdict.detail, token + strlen(token) - 20) == NULL);
}

static void test_every_algorithm(void **state)
{
    EVP_PKEY *made[] = {EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256"), EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-384"),
                        EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-521"), EVP_PKEY_Q_keygen(NULL, NULL, "ED448")};
    const struct {
        const char *name;
        EVP_PKEY *key;
    } rows[] = {{"RS256", rsa},     {"RS384", rsa}, {"RS512", rsa},     {"PS256", rsa},
                {"PS384", rsa},     {"PS512", rsa}, {"ES256", made[0]}, {"ES384", made[1]},
                {"ES512", made[2]}, {"EdDSA", ed},  {"EdDSA", made[3]}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        assert_int_equal(load(signer_jwk(rows[i].key, "'kid':'k'")), 1);
        const char *header = signer_format("{'alg':'%s','kid':'k','typ':'at+jwt'}", rows[i].name);
        const char *token = signer_token(rows[i].key, rows[i].name, header, "{" CLAIMS "}");
        const char *second = signer_token(rows[i].key, rows[i].name, header, "{" CLAIMS " }");
        const int text_bytes = (int)(strrchr(token, '.') - token);
        assert_ok(verify(token));
        assert_string_equal(verdict.name, "alice");
        assert_string_equal(verdict.key_id, "k");
        assert_int_equal(verdict.expires_at_ms, 2000000);
        assert_refused(signer_format("%.*s%s", text_bytes, token, strrchr(second, '.')), "signature is wrong");
        assert_refused(signer_format("%.*s.", text_bytes, token), "signature is wrong");
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(made); i++)
        EVP_PKEY_free(made[i]);
}

/* The example of RFC 7515, A.3, does not depend on the test's signer. */
static void test_a_published_signature(void **state)
{
    static const char signature[] =
        "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q";
    static const char signed_part[] =
        "eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9l"
        "eGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ";
    struct stele_signed_text text = {.algorithm = "ES256", .text = signed_part, .text_bytes = strlen(signed_part)};
    (void)state;
    (void)load("{'kty':'EC','crv':'P-256','x':'f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU',"
               "'y':'x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0'}");
    assert_true(
        stele_jose_decode(signature, strlen(signature), text.signature, sizeof(text.signature), &text.signature_bytes));
    assert_int_equal(stele_token_keys_check(keys, &text), STELE_SIGNATURE_VALID);
}

static void test_the_key_decides_the_algorithm(void **state)
{
    EVP_PKEY *p256 = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    uint8_t mac[32];
    (void)state;
    const char *jwk = signer_jwk(rsa, "'kid':'k','alg':'RS256'");
    (void)load(jwk);
    const char *token = signer_token(rsa, "RS256", "{'alg':'HS256','kid':'k'}", "{" CLAIMS "}");
    const int bytes = (int)(strrchr(token, '.') - token);
    assert_non_null(HMAC(EVP_sha256(), jwk, (int)strlen(jwk), (const uint8_t *)token, (size_t)bytes, mac, NULL));
    assert_refused(signer_format("%.*s.%s", bytes, token, signer_base64(mac, sizeof(mac))), "alg is 'HS256'");
    token = signer_token(rsa, "RS256", "{'alg':'none'}", "{" CLAIMS "}");
    assert_refused(signer_format("%.*s.", (int)(strrchr(token, '.') - token), token), "alg is 'none'");
    assert_refused(signer_token(rsa, "RS256", "{'kid':'k'}", "{" CLAIMS "}"), "is not signed with");
    assert_refused(signer_token(rsa, "PS256", "{'alg':'PS256','kid':'k'}", "{" CLAIMS "}"), "does not fit");
    (void)load(signer_jwk(p256, "'kid':'k'"));
    assert_refused(signer_token(p256, "ES384", "{'alg':'ES384','kid':'k'}", "{" CLAIMS "}"), "does not fit");
    assert_refused(signer_token(p256, "ES256", "{'alg':'RS256','kid':'k'}", "{" CLAIMS "}"), "does not fit");
    token = signer_token(p256, "ES256", "{'alg':'ES256','kid':'k'}", "{" CLAIMS "}");
    assert_refused(
        signer_format("%.*s.%s", (int)(strrchr(token, '.') - token), token, signer_base64((uint8_t[64]){0}, 64)),
        "signature is wrong");
    EVP_PKEY_free(p256);
}

static void test_only_the_key_set_has_keys(void **state)
{
    (void)state;
    const char *header =
        signer_format("{'alg':'EdDSA','kid':'k','jku':'http://x/','jwk':%s}", signer_jwk(other, "'kid':'k'"));
    assert_refused(signer_token(other, "EdDSA", header, "{" CLAIMS "}"), "signature is wrong");
    assert_refused(signer_token(ed, "EdDSA", "{'alg':'EdDSA','kid':'k','crit':['b64']}", "{" CLAIMS "}"), "crit");
    assert_int_equal(verify(signer_token(ed, "EdDSA", "{'alg':'EdDSA','kid':'K'}", "{" CLAIMS "}")), STELE_NOT_FOUND);
    assert_non_null(strstr(verdict.detail, "2048 bits are skipped"));
    assert_refused(signer_token(other, "EdDSA", "{'alg':'EdDSA','kid':'k','nonce':'n'}", "{" CLAIMS "}"), "Graph");
    assert_refused(signer_token(ed, "EdDSA", "{'alg':'EdDSA','kid':'K'}", "{'sub':'a'}"), "issuer");
    assert_int_equal(verify(signer_token(other, "EdDSA", "{'alg':'EdDSA'}", "{" CLAIMS "}")), STELE_NOT_FOUND);
    assert_ok(verify(signer_token(ed, "EdDSA", "{'alg':'EdDSA'}", "{" CLAIMS "}")));
    (void)load(signer_format("%s,%s", signer_jwk(rsa, "'kid':'k'"), signer_jwk(ed, "'kid':'k'")));
    assert_ok(verify(with_claims(CLAIMS)));
}

static void test_unusable_keys_are_skipped(void **state)
{
    static const char *const malformed[] = {"", "[]", "{}", "{\"keys\":{}}", "<html>", "{\"keys\":[]}x"};
    EVP_PKEY *weak = EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)1024);
    char forgeable[1024];
    (void)state;
    (void)snprintf(forgeable, sizeof(forgeable), "%s", signer_jwk(rsa, "'kid':'k'"));
    char *exponent = strstr(forgeable, "\"AQAB\"") + strlen("\"AQ");
    memmove(exponent, exponent + 2, strlen(exponent + 2) + 1);
    assert_int_equal(load(forgeable), 0);
    assert_int_equal(load(signer_jwk(weak, "'kid':'k'")), 0);
    assert_int_equal(load(signer_jwk(rsa, "'use':'enc'")), 0);
    assert_int_equal(load(signer_jwk(rsa, "'key_ops':['encrypt']")), 0);
    assert_int_equal(load(signer_jwk(rsa, "'alg':'RSA-OAEP'")), 0);
    assert_int_equal(load("1,{},{'kty':'oct','k':'AQAB'},{'kty':'RSA'},{'kty':'OKP','crv':'Ed25519','x':'AQAB'},"
                          "{'kty':'EC','crv':'P-256','x':'AQAB','y':'AQAB'}"),
                     0);
    assert_int_equal(load(signer_format("{},%s", signer_jwk(rsa, "'use':'sig','key_ops':['verify']"))), 1);
    for (size_t i = 0; i < STELE_ARRAY_LEN(malformed); i++) {
        struct stele_token_keys *none = NULL;
        size_t count = 0;
        assert_int_equal(
            stele_openssl_tokens.read_keys(&memory.mem, malformed[i], strlen(malformed[i]), &none, &count, NULL),
            STELE_MALFORMED);
    }
    EVP_PKEY_free(weak);
}

static void test_members_as_some_providers_write_them(void **state)
{
    char jwk[1024];
    (void)state;
    (void)snprintf(jwk, sizeof(jwk), "%s", signer_jwk(rsa, "'alg':null,'use':null,'key_ops':null"));
    for (char *at = strstr(jwk, "\"n\":\"") + strlen("\"n\":\""); *at != '"'; at++)
        *at = (char)(*at == '-' ? '+' : *at == '_' ? '/' : *at);
    const char *wrong = signer_jwk(other, "'use':'sig'");
    assert_int_equal(
        load(signer_format("%s,%s,%s,%s,%s,%s", jwk, wrong, wrong, wrong, wrong, signer_jwk(ed, "'use':'sig'"))), 6);
    assert_ok(verify(signer_token(rsa, "RS256", "{'alg':'RS256'}", "{" CLAIMS "}")));
    assert_ok(verify(signer_token(ed, "EdDSA", "{'alg':'EdDSA'}", "{" CLAIMS "}")));
}

static void test_the_type_keeps_id_tokens_out(void **state)
{
    (void)state;
    assert_ok(verify(with_claims(CLAIMS ",'typ':'ID'")));
    rules.type = "at+jwt";
    assert_ok(verify(signer_token(ed, "EdDSA", "{'alg':'EdDSA','typ':'application/AT+JWT'}", "{" CLAIMS "}")));
    assert_refused(signer_token(ed, "EdDSA", "{'alg':'EdDSA','typ':'JWT'}", "{" CLAIMS "}"), "it is 'JWT'");
    assert_refused(with_claims(CLAIMS), "expected.type");
    rules.type = "Bearer";
    assert_ok(verify(with_claims(CLAIMS ",'typ':'Bearer'")));
    assert_refused(with_claims(CLAIMS ",'typ':'ID'"), "it is 'ID'");
    rules.type = "access";
    assert_ok(verify(with_claims(CLAIMS ",'token_use':'access'")));
    assert_refused(with_claims(CLAIMS ",'token_use':'id'"), "it is 'id'");
}

static void test_a_prefix_counts_for_the_length(void **state)
{
    (void)state;
    rules.prefix = "p/";
    rules.groups_claim = "groups";
    assert_ok(verify(with_claims(signer_format(ISSUED "'exp':2000,'sub':'%0253d','groups':'%0253d'", 0, 0))));
    assert_refused(with_claims(signer_format(ISSUED "'exp':2000,'sub':'%0254d'", 0)), "user name");
    assert_refused(with_claims(signer_format(CLAIMS ",'groups':'%0254d'", 0)), "group's name");
}

static void test_claims(void **state)
{
#define REST "'iat':1,'exp':2000,'sub':'a'"
    static const char *const refused[][2] = {{"'iss':'https://id','aud':'stele'," REST, "iss is 'https://id', not"},
                                             {"'aud':'stele'," REST, "issuer"},
                                             {"'ISS':'https://id/','aud':'stele'," REST, "issuer"},
                                             {"'iss':'https://id/','aud':['stel','stele2',1]," REST, "'stel,stele2'"},
                                             {"'iss':'https://id/','aud':'other, stele'," REST, "audience"},
                                             {"'iss':'https://id/','aud':{'a':'stele'}," REST, "audience"},
                                             {"'iss':'https://id/','aud':''," REST, "audience"},
                                             {"'iss':'https://id/'," REST, "audience"},
                                             {"'iss':'https://id/','aud':'stele','exp':2000,'sub':'a'", "iat"},
                                             {ISSUED "'sub':'a'", "exp"},
                                             {ISSUED "'sub':'a','exp':'2000'", "exp"},
                                             {ISSUED "'sub':'a','exp':970", "expired"},
                                             {ISSUED "'sub':'a','exp':-1e300", "expired"},
                                             {CLAIMS ",'nbf':1031", "not valid yet"},
                                             {CLAIMS ",'nbf':'1'", "nbf"},
                                             {ISSUED "'exp':2000", "no string sub"},
                                             {ISSUED "'exp':2000,'sub':7", "no string sub"},
                                             {ISSUED "'exp':2000,'sub':''", "user name"},
                                             {ISSUED "'exp':2000,'sub':'*'", "user name"},
                                             {ISSUED "'exp':2000,'sub':'admin '", "user name"},
                                             {ISSUED "'exp':2000,'sub':'a\\nb'", "user name"}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(refused); i++)
        assert_refused(with_claims(refused[i][0]), refused[i][1]);
    assert_ok(verify(with_claims("'iss':'https://id/','aud':['account','other']," REST)));
    assert_ok(verify(with_claims(ISSUED "'sub':'a','exp':970.5,'nbf':1030")));
    assert_ok(verify(with_claims(ISSUED "'sub':'a','exp':1e999")));
    assert_ok(verify(with_claims(ISSUED "'exp':2000,'sub':'Zo\\u00eb ???~~~'"))); /* needs - and _ of Base64url */
    assert_string_equal(verdict.name, "Zo\xc3\xab ???~~~");
    now_ms = INT64_C(5000000000000); /* beyond 32 bits of seconds */
    assert_ok(verify(with_claims(ISSUED "'sub':'a','exp':5000000001")));
    assert_refused(with_claims(ISSUED "'sub':'a','exp':4999999000"), "exp was 1000 s ago");
}

static void test_tokens_without_an_audience(void **state)
{
#define NO_AUD "'iss':'https://id/'," REST
    static const char *const refused[] = {"'client_id':'stele'",
                                          "'scope':'stele'",
                                          "'client_id':'ap'",
                                          "'client_id':'stele/login'",
                                          "'scope':'app'",
                                          "'scope':'stele/login2 '",
                                          "'scope':'x/stele/login'",
                                          "'client_id':'','scope':' '",
                                          "'scope':1"};
    (void)state;
    rules.audiences = "stele, client_id=app ,scope=stele/login,scope=,client_id=";
    assert_ok(verify(with_claims(NO_AUD ",'client_id':'app'")));
    assert_ok(verify(with_claims(NO_AUD ",'client_id':'other','scope':' openid  stele/login email'")));
    for (size_t i = 0; i < STELE_ARRAY_LEN(refused); i++)
        assert_refused(with_claims(signer_format(NO_AUD ",%s", refused[i])), "has no aud");
    assert_refused(with_claims(NO_AUD ",'aud':'other','client_id':'app','scope':'stele/login'"), "aud is 'other'");
}

static void test_ambiguous_text_is_refused(void **state)
{
    static const char *const claims[] = {"{" ISSUED "'exp':2000,'sub':'admin\\u0000x'}",
                                         "{" ISSUED "'exp':2000,'sub':'admin\\u00zzx'}",
                                         "{" CLAIMS ",'sub':'admin'}",
                                         "{" CLAIMS ",'\\u0073ub':'admin'}",
                                         "{" CLAIMS ",'a':[{'b':1,'b':2}]}",
                                         "{" CLAIMS "}{}",
                                         "{" CLAIMS
                                         ",'a':[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]}",
                                         "[]",
                                         ""};
    static const char *const tokens[] = {"",          "opaque",     "a.b",         "e30.e30.a.b.c",
                                         "e30.e30.A", "e30.e30.AB", "e30.e30.AA=="};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(claims); i++)
        assert_refused(signer_token(ed, "EdDSA", HEADER, claims[i]), "unambiguous JSON");
    for (size_t i = 0; i < STELE_ARRAY_LEN(tokens); i++)
        assert_refused(tokens[i], "not a signed JWT");
    assert_ok(verify(with_claims(CLAIMS ",'a':'\\\\u0000 \\\" [[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[['")));
}

static void assert_groups(const char *claim, const char *members, const char *expected)
{
    char text[200] = "";
    rules.groups_claim = claim;
    assert_ok(verify(with_claims(signer_format(CLAIMS ",%s", members))));
    for (size_t i = 0; i < verdict.group_count; i++)
        (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s;", verdict.groups[i]);
    assert_string_equal(text, expected);
}

static void test_groups(void **state)
{
    char many[4 * STELE_TOKEN_GROUPS_MAX] = "";
    (void)state;
    assert_groups("", "'groups':['a']", "");
    assert_groups("groups", "'roles':['a']", "");
    assert_groups("groups", "'groups':null", "");
    assert_groups("groups", "'groups':['a,b','','/c d']", "Group:a,b;Group:/c d;");
    assert_groups("groups", "'groups':' a , b c,,'", "Group:a;Group:b c;");
    assert_groups("realm_access.roles", "'realm_access':{'roles':['a']}", "Group:a;");
    assert_groups("https://x.io/groups", "'https://x.io/groups':['a']", "Group:a;");
    assert_groups("access.my.app.roles", "'access':{'my':1,'my.app':{'roles':['a']}}", "Group:a;");
    assert_groups("groups", "'groups':'[\\'a,admins,b\\', \\'*\\', \\'ext\\']'", "Group:a,admins,b;Group:ext;");
    assert_groups("groups", "'groups':'[a],b'", "Group:[a];Group:b;");
    assert_groups("groups", "'groups':'[\\'a\\'],\\'b\\':1'", "Group:[\"a\"];Group:\"b\":1;");
    rules.group_delimiters = " ";
    assert_groups("groups", "'groups':'[\\'a\\']'", "Group:[\"a\"];");
    assert_groups("groups", "'groups':'a  b'", "Group:a;Group:b;");
    assert_refused(with_claims(CLAIMS ",'groups':['a',1]"), "array of strings");
    assert_refused(with_claims(CLAIMS ",'groups':{}"), "array of strings");
    assert_refused(with_claims(CLAIMS ",'groups':['a\\u001b']"), "group's name");
    assert_refused(with_claims(CLAIMS ",'_claim_names':{'groups':'src1'}"), "_claim_names");
    assert_refused(with_claims(CLAIMS ",'hasgroups':true"), "hasgroups");
    assert_groups("roles", "'hasgroups':true", "");
    rules.groups_claim = "groups";
    for (size_t i = 0; i < STELE_TOKEN_GROUPS_MAX; i++)
        memcpy(many + 2 * i, "g ", 3);
    assert_ok(verify(with_claims(signer_format(CLAIMS ",'groups':'%s'", many))));
    assert_refused(with_claims(signer_format(CLAIMS ",'groups':'%s denied'", many)), "more than 256");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {TEST(test_every_algorithm),
                                       TEST(test_a_published_signature),
                                       TEST(test_the_key_decides_the_algorithm),
                                       TEST(test_only_the_key_set_has_keys),
                                       TEST(test_unusable_keys_are_skipped),
                                       TEST(test_members_as_some_providers_write_them),
                                       TEST(test_the_type_keeps_id_tokens_out),
                                       TEST(test_a_prefix_counts_for_the_length),
                                       TEST(test_claims),
                                       TEST(test_tokens_without_an_audience),
                                       TEST(test_ambiguous_text_is_refused),
                                       TEST(test_groups)};
    rsa = EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)2048);
    ed = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    other = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    EVP_PKEY_free(other);
    EVP_PKEY_free(ed);
    EVP_PKEY_free(rsa);
    return failed;
}
