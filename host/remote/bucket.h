/* The bucket of base/bucket.h: an S3 service or a directory. Uploads and deletions have threads of their own, so that
 * they never delay a read. No thread starts and nothing is contacted before the first call. */
#ifndef STELE_HOST_REMOTE_BUCKET_H
#define STELE_HOST_REMOTE_BUCKET_H

#include "base/bucket.h"

enum { STELE_BUCKET_READ_THREADS = 16, STELE_BUCKET_WRITE_THREADS = 8 };

/** The settings remote.storage.*. The texts are borrowed. All but `url` may be NULL or empty. */
struct stele_bucket_options {
    const char *url; /* s3://BUCKET[/PREFIX] or file:///DIRECTORY */
    const char *endpoint, *region;
    const char *addressing_style; /* auto, path or virtual */
    const char *ca_file;
    const char *instance_endpoint;
    const char *sse_algorithm; /* none, AES256 or aws:kms */
    const char *sse_kms_key_id;
    void (*log)(void *arg, const char *text); /* on any thread */
    void *log_arg;
};

/** Errors: INVALID_CONFIG, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_bucket_new(struct stele_mem *mem, const struct stele_bucket_options *options,
                                                 struct stele_bucket **out_bucket, struct stele_error *error);
/** Cancels the calls that are under way and posts their `done`, so free it before their loops and their owners. NULL is
 * fine. */
void stele_bucket_free(struct stele_bucket *bucket);

#endif
