/* The hosts of ACLs. Whatever the C library reads as an address, the ACLs read as the same one. */
#include "base/check.h"
#include "proto/acl_host.h"

#include <arpa/inet.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    char text[STELE_ACL_HOST_BYTES_MAX + 1] = "", host[sizeof(text)];
    struct stele_ip_range address, again, range;
    uint8_t expected[16];
    if (count == 0 || count >= sizeof(text))
        return 0;
    memcpy(text, bytes, count);
    const bool is_address = stele_ip_address_read(text, &address), is_range = stele_ip_range_read(text, &range);
    stele_acl_host(text, host);
    if (inet_pton(AF_INET, text, expected) == 1)
        STELE_ASSERT(is_address && !address.is_ipv6 && memcmp(address.bytes, expected, 4) == 0);
    if (inet_pton(AF_INET6, text, expected) == 1)
        STELE_ASSERT(is_address && (address.is_ipv6 ? memcmp(address.bytes, expected, 16)
                                                    : memcmp(address.bytes, expected + 12, 4)) == 0);
    if (is_address)
        STELE_ASSERT(!is_range && stele_ip_address_read(host, &again) && memcmp(&address, &again, sizeof(again)) == 0);
    if (is_range) {
        *strchr(text, '/') = 0;
        STELE_ASSERT(stele_ip_address_read(text, &address) && stele_ip_range_has(&range, &address));
    }
    STELE_ASSERT(stele_acl_host_problem(host) != NULL || is_address || is_range || strcmp(host, "*") == 0);
    return 0;
}
