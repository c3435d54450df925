#include "host/tls/tls_name.h"

#include <stdio.h>
#include <string.h>

struct text {
    char *at;
    size_t left; /* with the place of the NUL */
    bool is_whole;
};

static void put(struct text *text, const char *bytes, size_t count)
{
    text->is_whole = text->is_whole && count < text->left;
    if (!text->is_whole)
        return;
    memcpy(text->at, bytes, count);
    text->at += count;
    text->left -= count;
    *text->at = 0;
}

/* NULL: RFC 2253 has none. */
static const char *keyword_of(const ASN1_OBJECT *type)
{
    static const struct {
        int nid;
        const char *keyword;
    } keywords[] = {{NID_commonName, "CN"},          {NID_countryName, "C"},      {NID_localityName, "L"},
                    {NID_stateOrProvinceName, "ST"}, {NID_organizationName, "O"}, {NID_organizationalUnitName, "OU"},
                    {NID_streetAddress, "STREET"},   {NID_domainComponent, "DC"}, {NID_userId, "UID"}};
    const int nid = OBJ_obj2nid(type);
    for (size_t i = 0; i < sizeof(keywords) / sizeof(keywords[0]); i++) {
        if (keywords[i].nid == nid)
            return keywords[i].keyword;
    }
    return NULL;
}

static void put_oid(struct text *text, const ASN1_OBJECT *type)
{
    char oid[256];
    const int count = OBJ_obj2txt(oid, sizeof(oid), type, 1);
    text->is_whole = text->is_whole && count > 0 && (size_t)count < sizeof(oid);
    put(text, oid, (size_t)count);
}

static void put_der(struct text *text, const ASN1_STRING *value)
{
    uint8_t *der = NULL;
    const int count = i2d_ASN1_PRINTABLE(value, &der);
    text->is_whole = text->is_whole && count > 0;
    put(text, "#", 1);
    for (int i = 0; i < count; i++) {
        char digits[3];
        (void)snprintf(digits, sizeof(digits), "%02x", der[i]);
        put(text, digits, 2);
    }
    OPENSSL_free(der);
}

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\r';
}

/* Older JDKs read a BMPString or a T61String as if it were UTF-8, which gives different names one text. This follows
 * those that decode them. */
static void put_string(struct text *text, const ASN1_STRING *value)
{
    uint8_t *bytes = NULL;
    const int count = ASN1_STRING_to_UTF8(&bytes, value);
    int first = 0, end = count;
    text->is_whole = text->is_whole && count >= 0;
    while (first < end && is_blank(bytes[first]))
        first++;
    while (end > first && is_blank(bytes[end - 1]))
        end--;
    for (int i = 0; i < count; i++) {
        if (bytes[i] == 0) {
            put(text, "\\00", 3);
            continue;
        }
        if (i < first || i >= end || strchr(",=+<>#;\"\\", bytes[i]) != NULL)
            put(text, "\\", 1);
        put(text, (const char *)bytes + i, 1);
    }
    OPENSSL_free(bytes);
}

static void put_attribute(struct text *text, const X509_NAME_ENTRY *entry)
{
    const unsigned long strings =
        B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING | B_ASN1_IA5STRING | B_ASN1_BMPSTRING | B_ASN1_UTF8STRING;
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *keyword = keyword_of(X509_NAME_ENTRY_get_object(entry));
    if (keyword != NULL)
        put(text, keyword, strlen(keyword));
    else
        put_oid(text, X509_NAME_ENTRY_get_object(entry));
    put(text, "=", 1);
    if (keyword != NULL && (ASN1_tag2bit(ASN1_STRING_type(value)) & strings) != 0)
        put_string(text, value);
    else
        put_der(text, value);
}

static int rdn_of(const X509_NAME *name, int index)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, index));
}

/* The relative names go from last to first, and the attributes of each from first to last. */
bool stele_tls_name_text(const X509_NAME *name, char *out_text, size_t bytes)
{
    struct text text = {.at = out_text, .left = bytes, .is_whole = true};
    out_text[0] = 0;
    for (int end = X509_NAME_entry_count(name); end > 0 && text.is_whole;) {
        int first = end - 1;
        while (first > 0 && rdn_of(name, first - 1) == rdn_of(name, first))
            first--;
        for (int i = first; i < end; i++) {
            put_attribute(&text, X509_NAME_get_entry(name, i));
            if (i + 1 < end || first > 0)
                put(&text, i + 1 < end ? "+" : ",", 1);
        }
        end = first;
    }
    return text.is_whole;
}

bool stele_tls_legacy_name_text(const X509_NAME *name, char *out_text, size_t bytes)
{
    const unsigned long flags = (unsigned long)(XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
    BIO *text = BIO_new(BIO_s_mem());
    const bool is_printed = text != NULL && X509_NAME_print_ex(text, name, 0, flags) >= 0;
    const int count = is_printed ? BIO_read(text, out_text, (int)bytes - 1) : 0;
    const bool is_whole = is_printed && BIO_ctrl_pending(text) == 0;
    out_text[count > 0 ? count : 0] = 0;
    BIO_free(text);
    return is_whole;
}
