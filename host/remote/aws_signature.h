/* Signs a request to S3 with AWS's Signature Version 4. libcurl has that too, but its releases before 7.87, which
 * Ubuntu 22.04 and RHEL 9 ship, sign uploads wrongly or crash. Nothing here does I/O. */
#ifndef STELE_HOST_REMOTE_AWS_SIGNATURE_H
#define STELE_HOST_REMOTE_AWS_SIGNATURE_H

#include "host/remote/aws_text.h"

enum {
    STELE_AWS_HEADERS_MAX = 12,
    STELE_AWS_TIME_BYTES = sizeof("20240501T120000Z"),
    STELE_AWS_HASH_BYTES = 2 * 32 + 1,
    STELE_AWS_AUTHORIZATION_BYTES = 1024,
};

struct stele_aws_request {
    const char *method;
    const char *target; /* the path and the query as they are sent. The query is sorted and encoded */
    /* All are signed. "Name: value" each, with one space, and ended by NULL. Host and x-amz-date must be among them. */
    const char *const *headers;
    const char *time;         /* as in x-amz-date */
    const char *payload_hash; /* as in x-amz-content-sha256 */
    const char *region;
};

/** Writes the whole Authorization header. False if OpenSSL fails. */
STELE_MUST_CHECK bool stele_aws_sign(const struct stele_aws_request *request, const struct stele_aws_keys *keys,
                                     char out_header[STELE_AWS_AUTHORIZATION_BYTES]);
/** Writes Unix time as x-amz-date has it. */
void stele_aws_time_write(int64_t ms, char out_time[STELE_AWS_TIME_BYTES]);
/** Writes a SHA-256 in lower-case hexadecimal digits. */
void stele_aws_hash_write(const uint8_t hash[32], char out_text[STELE_AWS_HASH_BYTES]);

#endif
