#include "base/address.h"

#include <stdio.h>
#include <string.h>

static const char *const digits = "0123456789";

enum stele_err stele_address_split(const char *address, char out_host[STELE_HOST_BYTES], int32_t *out_port)
{
    const char *colon = strrchr(address, ':'), *from = address;
    if (colon == NULL)
        return STELE_INVALID_ARGUMENT;
    size_t digit_count = strlen(colon + 1), bytes = (size_t)(colon - address);
    if (digit_count == 0 || digit_count > 5 || strspn(colon + 1, digits) != digit_count)
        return STELE_INVALID_ARGUMENT;
    int32_t port = 0;
    for (const char *at = colon + 1; *at != 0; at++)
        port = port * 10 + (*at - '0');
    bool is_bracketed = bytes > 2 && from[0] == '[' && from[bytes - 1] == ']';
    if (is_bracketed) {
        from++;
        bytes -= 2;
    }
    if (port > UINT16_MAX || bytes >= STELE_HOST_BYTES || memchr(from, '[', bytes) != NULL ||
        memchr(from, ']', bytes) != NULL || (memchr(from, ':', bytes) != NULL) != is_bracketed)
        return STELE_INVALID_ARGUMENT;
    memcpy(out_host, from, bytes);
    out_host[bytes] = 0;
    *out_port = port;
    return STELE_OK;
}

void stele_address_join(const char *host, int32_t port, char out_address[STELE_ADDRESS_BYTES])
{
    (void)snprintf(out_address, STELE_ADDRESS_BYTES, strchr(host, ':') != NULL ? "[%.255s]:%d" : "%.255s:%d", host,
                   (int)port);
}

/* The length of the NAME:// that the address starts with, or 0. */
static size_t name_bytes(const char *address)
{
    const size_t bytes = strspn(address, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-");
    return bytes > 0 && strncmp(address + bytes, "://", 3) == 0 ? bytes + 3 : 0;
}

void stele_address_list_drop_names(char *inout_list)
{
    char *to = inout_list;
    for (const char *at = inout_list; *at != 0;) {
        at += name_bytes(at);
        size_t bytes = strcspn(at, ",");
        bytes += at[bytes] == ',';
        memmove(to, at, bytes);
        to += bytes;
        at += bytes;
    }
    *to = 0;
}

/* `word` is in lower case, and the text's case does not count. */
static bool has_word(const char *text, size_t bytes, const char *word)
{
    for (size_t at = 0, count = strlen(word); at + count <= bytes; at++) {
        size_t same = 0;
        while (same < count && (text[at + same] | 0x20) == word[same])
            same++;
        if (same == count)
            return true;
    }
    return false;
}

bool stele_address_list_names_tls(const char *list)
{
    for (const char *at = list; *at != 0; at += strcspn(at, ", \t")) {
        at += strspn(at, ", \t");
        const size_t bytes = name_bytes(at);
        if (has_word(at, bytes, "ssl") || has_word(at, bytes, "tls") || has_word(at, bytes, "https"))
            return true;
    }
    return false;
}

bool stele_host_is_any(const char *host)
{
    return host[0] == 0 || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

bool stele_host_is_loopback(const char *host)
{
    bool is_address = strspn(host, "0123456789.") == strlen(host);
    return (strncmp(host, "127.", 4) == 0 && is_address) || strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0;
}
