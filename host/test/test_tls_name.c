/* The two spellings of a certificate's name. Kafka's is what X500Principal.getName of JDK 25 gives. */
#include "base/test/support.h"
#include "host/tls/tls_name.h"

#include <string.h>

#define UTF8 V_ASN1_UTF8STRING
#define VALUE(text) .value = (text), .bytes = sizeof(text) - 1

struct attribute {
    const char *type;
    int tag;
    const char *value;
    int bytes;
    bool joins_previous;
};

static const struct {
    struct attribute attributes[3];
    const char *kafka, *legacy;
} rows[] = {
    {{{.type = NULL}}, "", ""},
    {{{"DC", V_ASN1_IA5STRING, VALUE("org")},
      {"C", V_ASN1_PRINTABLESTRING, VALUE("DE")},
      {"L", UTF8, VALUE("\xc3\xb6")}},
     "L=\xc3\xb6,C=DE,DC=org",
     "L=\xc3\xb6,C=DE,DC=org"},
    {{{"CN", UTF8, VALUE("app")}, {"emailAddress", V_ASN1_IA5STRING, VALUE("a@b.c")}},
     "1.2.840.113549.1.9.1=#16056140622e63,CN=app",
     "emailAddress=a@b.c,CN=app"},
    {{{"serialNumber", V_ASN1_PRINTABLESTRING, VALUE("42")}, {"street", UTF8, VALUE("Main")}},
     "STREET=Main,2.5.4.5=#13023432",
     "street=Main,serialNumber=42"},
    {{{"1.3.6.1.4.1.9999.1", UTF8, VALUE("z")}}, "1.3.6.1.4.1.9999.1=#0c017a", "1.3.6.1.4.1.9999.1=#0C017A"},
    {{{"O", UTF8, VALUE("x")}, {"CN", UTF8, VALUE("app")}, {"UID", UTF8, VALUE("7"), .joins_previous = true}},
     "CN=app+UID=7,O=x",
     "UID=7+CN=app,O=x"},
    {{{"OU", UTF8, VALUE("Team #1")}, {"CN", UTF8, VALUE("role=app")}},
     "CN=role\\=app,OU=Team \\#1",
     "CN=role=app,OU=Team #1"},
    {{{"CN", UTF8, VALUE(",+<>;\"\\")}}, "CN=\\,\\+\\<\\>\\;\\\"\\\\", "CN=\\,\\+\\<\\>\\;\\\"\\\\"},
    {{{"CN", UTF8, VALUE("  a b\r ")}}, "CN=\\ \\ a b\\\r\\ ", "CN=\\  a b\\0D\\ "},
    {{{"CN", UTF8, VALUE("a\0\nb")}}, "CN=a\\00\nb", "CN=a\\00\\0Ab"},
    {{{"CN", V_ASN1_T61STRING, VALUE("\xfc")}, {"O", V_ASN1_BMPSTRING, VALUE("\0a\x20\xac")}},
     "O=a\xe2\x82\xac,CN=\xc3\xbc",
     "O=a\xe2\x82\xac,CN=\xc3\xbc"},
    {{{"CN", V_ASN1_NUMERICSTRING, VALUE("1")}}, "CN=#120131", "CN=1"},
    /* Values that imitate a spelling of the rows above. */
    {{{"CN", UTF8, VALUE("#120131")}}, "CN=\\#120131", "CN=\\#120131"},
    {{{"OU", UTF8, VALUE("Team \\#1")}, {"CN", UTF8, VALUE("role\\=app")}},
     "CN=role\\\\\\=app,OU=Team \\\\\\#1",
     "CN=role\\\\=app,OU=Team \\\\#1"},
    {{{"CN", UTF8, VALUE("a\\00\\0Ab")}}, "CN=a\\\\00\\\\0Ab", "CN=a\\\\00\\\\0Ab"},
};

static X509_NAME *name_of(const struct attribute attributes[3])
{
    X509_NAME *name = X509_NAME_new();
    for (const struct attribute *at = attributes; at < attributes + 3 && at->type != NULL; at++)
        assert_true(X509_NAME_add_entry_by_txt(name, at->type, at->tag, (const uint8_t *)at->value, at->bytes, -1,
                                               at->joins_previous ? -1 : 0));
    return name;
}

static void test_spellings(void **state)
{
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        X509_NAME *name = name_of(rows[i].attributes);
        char text[100];
        assert_true(stele_tls_legacy_name_text(name, text, sizeof(text)));
        assert_string_equal(text, rows[i].legacy);
        assert_true(stele_tls_name_text(name, text, strlen(rows[i].kafka) + 1));
        assert_string_equal(text, rows[i].kafka);
        for (size_t bytes = 1; bytes <= strlen(rows[i].kafka); bytes++)
            assert_true(!stele_tls_name_text(name, text, bytes) && strlen(text) < bytes);
        X509_NAME_free(name);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_spellings)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
