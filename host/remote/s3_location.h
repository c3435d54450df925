/* Where an s3:// URL leads. An option wins over AWS's variables, and those over the profile in AWS's shared files. */
#ifndef STELE_HOST_REMOTE_S3_LOCATION_H
#define STELE_HOST_REMOTE_S3_LOCATION_H

#include "host/remote/aws_text.h"
#include "host/remote/bucket.h"

#include <limits.h>

enum { STELE_S3_BASE_BYTES = 1024 };

struct stele_s3_location {
    char base[STELE_S3_BASE_BYTES];          /* the bucket's HTTP URL, without a slash at its end */
    bool is_path_style;                      /* the bucket's name is the end of that URL, and not in its host */
    char prefix[STELE_BUCKET_KEY_BYTES + 1]; /* empty, or a valid key and a slash */
    char region[STELE_AWS_WORD_BYTES];
    char sts_url[STELE_S3_BASE_BYTES];             /* AWS's, in the region of this process if it has one */
    char ca_file[PATH_MAX], sts_ca_file[PATH_MAX]; /* empty: the system's CAs */
};

/** Errors: INVALID_CONFIG; `error` does not quote a URL, which may hold a secret by mistake. */
STELE_MUST_CHECK enum stele_err stele_s3_locate(struct stele_mem *mem, const struct stele_bucket_options *options,
                                                struct stele_s3_location *out_location, struct stele_error *error);

#endif
