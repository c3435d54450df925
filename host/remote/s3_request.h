/* A signed request to S3, and the cause and the advice if it fails. Private to the S3 bucket. */
#ifndef STELE_HOST_REMOTE_S3_REQUEST_H
#define STELE_HOST_REMOTE_S3_REQUEST_H

#include "host/remote/aws_credentials.h"
#include "host/remote/aws_signature.h"
#include "host/remote/bucket_backend.h"
#include "host/remote/s3_listing.h"
#include "host/remote/s3_location.h"
#include "host/remote/s3_response.h"

enum { STELE_S3_KMS_KEY_MAX = 2048 };

struct stele_s3 {
    struct stele_bucket_backend backend;
    const char *url;
    struct stele_s3_location location;
    char sse_header[64], sse_key_header[64 + STELE_S3_KMS_KEY_MAX]; /* of a PUT; empty: none */
    struct stele_aws_credentials credentials;
    _Atomic enum stele_s3_order order;
    _Atomic bool ignores_sse; /* it has been logged */
};

struct stele_s3_request {
    struct stele_s3 *s3;
    struct stele_bucket_call *call;
    struct stele_transfer_session *session;
    struct stele_transfer transfer;
    char url[STELE_S3_BASE_BYTES + STELE_S3_QUERY_BYTES];
    char payload_hash[STELE_AWS_HASH_BYTES];
    const char *headers[STELE_AWS_HEADERS_MAX + 1]; /* ended by NULL */
    int header_count;
    const char *source;                  /* of the credentials */
    struct stele_http_response response; /* the owner releases its body */
    struct stele_s3_headers seen;
};

/** A GET of the call's key, without a body. */
void stele_s3_request_init(struct stele_s3_request *request, struct stele_s3 *s3, struct stele_bucket_call *call,
                           struct stele_transfer_session *session);
/** `header` is borrowed. */
void stele_s3_request_add(struct stele_s3_request *request, const char *header);
/** True for a 2xx response. Otherwise the call has its result. It may be sent again, with another URL. */
bool stele_s3_request_send(struct stele_s3_request *request);
/** Fails the call with a text that names its operation and the bucket. */
void stele_s3_request_fail(struct stele_s3_request *request, enum stele_bucket_cause cause, const char *why);

#endif
