/* Reads the responses of S3. Nothing here does I/O. */
#ifndef STELE_HOST_REMOTE_S3_RESPONSE_H
#define STELE_HOST_REMOTE_S3_RESPONSE_H

#include "base/bucket.h"
#include "host/remote/aws_text.h"

/** What the headers say. Zero it first. */
struct stele_s3_headers {
    bool has_etag, has_range, is_encrypted;
    int64_t range_pos, object_bytes;   /* of Content-Range */
    int64_t date_ms;                   /* 0: none */
    char region[STELE_AWS_WORD_BYTES]; /* of the bucket; may be empty */
};

void stele_s3_headers_add(struct stele_s3_headers *headers, const char *line);

/** The cause of a response whose status is not 2xx. `now_ms` is this machine's Unix time. */
enum stele_bucket_cause stele_s3_cause(int status, const struct stele_aws_error *error,
                                       const struct stele_s3_headers *headers, int64_t now_ms);

/** Reads 1 to 18 digits and then `stop`. Returns what follows, or NULL, as it does if `text` is NULL. */
const char *stele_s3_number_read(const char *text, char stop, int64_t *out_number);

#endif
