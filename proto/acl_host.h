/* The hosts of ACLs: IP addresses and address ranges (KIP-1276), in the spellings that Kafka 4.4 reads. Pure functions.
 * The core may not call the C library's network functions, and they refuse some of those spellings. */
#ifndef STELE_PROTO_ACL_HOST_H
#define STELE_PROTO_ACL_HOST_H

#include "base/types.h"

#include <stdbool.h>

/** Without the terminating NUL. */
enum { STELE_ACL_HOST_BYTES_MAX = 255 };

/** It has no padding and its bits after the prefix are zero, so memcmp orders ranges by family, length and address. */
struct stele_ip_range {
    uint8_t is_ipv6;
    uint8_t prefix_bits; /* of one address: 32 or 128 */
    uint8_t bytes[16];   /* IPv4 uses the first four */
};

/** Reads one address. A zone is ignored, and an IPv4-mapped address is IPv4. False: the text is no address. */
STELE_MUST_CHECK bool stele_ip_address_read(const char *text, struct stele_ip_range *out_address);
/** Reads ADDRESS/BITS. Host bits may be set, and are ignored. False: the text is no range, or its address is
 * IPv4-mapped. */
STELE_MUST_CHECK bool stele_ip_range_read(const char *text, struct stele_ip_range *out_range);
/** The range of the first `prefix_bits` of `range`, which has at least that many. */
struct stele_ip_range stele_ip_range_widen(struct stele_ip_range range, int prefix_bits);
/** A range has only addresses of its own family. */
bool stele_ip_range_has(const struct stele_ip_range *range, const struct stele_ip_range *address);

/** Whether an ACL's host is meant as a range. It may still be malformed. */
bool stele_acl_host_is_range(const char *host);
/** An IP address in the form that bindings are compared with, which is Java's: IPv6 with all eight groups and no zone,
 * and an IPv4-mapped address as IPv4. Any other text, also a range, is copied, and truncated if it is too long. */
void stele_acl_host(const char *address, char out_host[STELE_ACL_HOST_BYTES_MAX + 1]);
/** Why no client can match an ACL with this host, as a constant sentence. NULL: some client can. */
const char *stele_acl_host_problem(const char *host);

#endif
