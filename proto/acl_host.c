#include "proto/acl_host.h"

#include "base/check.h"

#include <stdio.h>
#include <string.h>

enum { IPV4_BYTES = 4, IPV6_BYTES = 16, IPV4_BITS = 32, IPV6_BITS = 128 };

static int digit_of(char letter)
{
    if (letter >= '0' && letter <= '9')
        return letter - '0';
    return (letter | 0x20) >= 'a' && (letter | 0x20) <= 'f' ? (letter | 0x20) - 'a' + 10 : INT8_MAX;
}

/* Each reader returns where it stopped, or NULL if the text is malformed. */

static const char *read_number(const char *at, int base, ptrdiff_t digits_max, int max, int *out_value)
{
    const char *start = at;
    for (*out_value = 0; digit_of(*at) < base && *out_value <= max; at++)
        *out_value = *out_value * base + digit_of(*at);
    return at > start && at - start <= digits_max && *out_value <= max ? at : NULL;
}

static const char *read_ipv4(const char *at, uint8_t out_bytes[IPV4_BYTES])
{
    for (int i = 0, value = 0; i < IPV4_BYTES && at != NULL; i++) {
        at = i == 0 || *at++ == '.' ? read_number(at, 10, 3, UINT8_MAX, &value) : NULL;
        out_bytes[i] = (uint8_t)value;
    }
    return at;
}

/* Groups that single colons separate, of which the last two may be written as IPv4. There may be none. */
static const char *read_groups(const char *at, uint8_t out_bytes[IPV6_BYTES], size_t *out_count)
{
    *out_count = 0;
    while (digit_of(*at) < 16 && *out_count < IPV6_BYTES) {
        int value = 0;
        if (at[strspn(at, "0123456789")] == '.') {
            *out_count += IPV4_BYTES;
            return *out_count <= IPV6_BYTES ? read_ipv4(at, out_bytes + *out_count - IPV4_BYTES) : NULL;
        }
        at = read_number(at, 16, PTRDIFF_MAX, UINT16_MAX, &value);
        out_bytes[(*out_count)++] = (uint8_t)(value >> 8);
        out_bytes[(*out_count)++] = (uint8_t)value;
        if (at == NULL || *at != ':' || digit_of(at[1]) >= 16 || *out_count == IPV6_BYTES)
            break;
        at++;
    }
    return at;
}

static const char *read_ipv6(const char *at, uint8_t out_bytes[IPV6_BYTES])
{
    const char *start = at;
    const bool is_bracketed = *at == '[';
    uint8_t tail[IPV6_BYTES];
    size_t count = 0, tail_count = 0;
    at = read_groups(at + is_bracketed, out_bytes, &count);
    const bool has_gap = at != NULL && strncmp(at, "::", 2) == 0 && memchr(start, '.', (size_t)(at - start)) == NULL;
    if (has_gap)
        at = read_groups(at + 2, tail, &tail_count);
    if (at == NULL || (has_gap ? count + tail_count >= IPV6_BYTES : count != IPV6_BYTES))
        return NULL;
    memcpy(out_bytes + IPV6_BYTES - tail_count, tail, tail_count);
    if (*at == '%' && strcspn(at, "]/") > 1)
        at += strcspn(at, "]/");
    return !is_bracketed || *at++ == ']' ? at : NULL;
}

static const char *read_address(const char *text, struct stele_ip_range *out_address)
{
    const bool is_ipv6 = strchr(text, ':') != NULL;
    *out_address = (struct stele_ip_range){.is_ipv6 = is_ipv6, .prefix_bits = is_ipv6 ? IPV6_BITS : IPV4_BITS};
    return is_ipv6 ? read_ipv6(text, out_address->bytes) : read_ipv4(text, out_address->bytes);
}

static bool is_mapped(const struct stele_ip_range *address)
{
    static const uint8_t prefix[IPV6_BYTES - IPV4_BYTES] = {[10] = UINT8_MAX, [11] = UINT8_MAX};
    return address->is_ipv6 && memcmp(address->bytes, prefix, sizeof(prefix)) == 0;
}

bool stele_ip_address_read(const char *text, struct stele_ip_range *out_address)
{
    const char *end = read_address(text, out_address);
    if (is_mapped(out_address)) {
        struct stele_ip_range ipv4 = {.prefix_bits = IPV4_BITS};
        memcpy(ipv4.bytes, out_address->bytes + IPV6_BYTES - IPV4_BYTES, IPV4_BYTES);
        *out_address = ipv4;
    }
    return end != NULL && *end == 0;
}

bool stele_ip_range_read(const char *text, struct stele_ip_range *out_range)
{
    int bits = 0;
    const char *at = read_address(text, out_range);
    if (at == NULL || *at++ != '/' || is_mapped(out_range))
        return false;
    at = out_range->is_ipv6 ? read_number(at + (*at == '+'), 10, PTRDIFF_MAX, IPV6_BITS, &bits)
                            : read_number(at, 10, 2, IPV4_BITS, &bits);
    if (at == NULL || *at != 0)
        return false;
    *out_range = stele_ip_range_widen(*out_range, bits);
    return true;
}

struct stele_ip_range stele_ip_range_widen(struct stele_ip_range range, int prefix_bits)
{
    STELE_ASSERT(prefix_bits >= 0 && prefix_bits <= range.prefix_bits);
    range.prefix_bits = (uint8_t)prefix_bits;
    for (int i = prefix_bits / 8; i < IPV6_BYTES; i++)
        range.bytes[i] &= (uint8_t)(i == prefix_bits / 8 ? 0xff00 >> prefix_bits % 8 : 0);
    return range;
}

bool stele_ip_range_has(const struct stele_ip_range *range, const struct stele_ip_range *address)
{
    if (range->is_ipv6 != address->is_ipv6)
        return false;
    const struct stele_ip_range widened = stele_ip_range_widen(*address, range->prefix_bits);
    return memcmp(&widened, range, sizeof(widened)) == 0;
}

bool stele_acl_host_is_range(const char *host)
{
    return strchr(host, '/') != NULL;
}

static void write_address(const struct stele_ip_range *address, char out_host[STELE_ACL_HOST_BYTES_MAX + 1])
{
    const uint8_t *bytes = address->bytes;
    size_t at = 0;
    for (size_t i = 0; address->is_ipv6 && i < IPV6_BYTES; i += 2)
        at += (size_t)snprintf(out_host + at, sizeof(":ffff"), i > 0 ? ":%x" : "%x",
                               (unsigned)(uint16_t)(bytes[i] << 8 | bytes[i + 1]));
    if (!address->is_ipv6)
        (void)snprintf(out_host, STELE_ACL_HOST_BYTES_MAX + 1, "%d.%d.%d.%d", bytes[0], bytes[1], bytes[2], bytes[3]);
}

void stele_acl_host(const char *address, char out_host[STELE_ACL_HOST_BYTES_MAX + 1])
{
    struct stele_ip_range parsed;
    /* IPv4 with leading zeros is not converted, because some programs read it as octal. */
    if (strchr(address, ':') != NULL && stele_ip_address_read(address, &parsed))
        write_address(&parsed, out_host);
    else
        (void)snprintf(out_host, STELE_ACL_HOST_BYTES_MAX + 1, "%s", address);
}

const char *stele_acl_host_problem(const char *host)
{
    static const uint8_t unspecified[IPV6_BYTES] = {0};
    char compared[STELE_ACL_HOST_BYTES_MAX + 1];
    struct stele_ip_range range;
    const bool is_range = stele_acl_host_is_range(host);
    if (strcmp(host, "*") == 0)
        return NULL;
    if (is_range && !stele_ip_range_read(host, &range))
        return "the host is no valid address range; write it like 192.0.2.0/24 or 2001:db8::/32, and not IPv4-mapped";
    if (!is_range && !stele_ip_address_read(host, &range))
        return "the host must be an IP address, a range such as 192.0.2.0/24, or *; host names are not resolved";
    if (range.prefix_bits == (range.is_ipv6 ? IPV6_BITS : IPV4_BITS) &&
        memcmp(range.bytes, unspecified, IPV6_BYTES) == 0)
        return "no client has the address 0.0.0.0 or ::; write * for every host";
    write_address(&range, compared);
    if (is_range || strcmp(compared, host) == 0)
        return NULL;
    return range.is_ipv6 ? "write an IPv6 host with all eight groups, in lower case, without leading zeros or a zone: "
                           "0:0:0:0:0:0:0:1"
                         : "write an IPv4 host as four numbers without leading zeros: 192.0.2.7";
}
