/* The variables and files in which AWS's tools find their configuration. */
#ifndef STELE_HOST_REMOTE_AWS_ENVIRONMENT_H
#define STELE_HOST_REMOTE_AWS_ENVIRONMENT_H

#include "base/buf.h"

struct stele_aws_variant {
    bool is_fips, is_dual_stack;
};

/** NULL if the variable is unset or empty. */
const char *stele_aws_variable(const char *name);
/** The host name of "s3" or "sts" in a region, which is a word of aws_text.h. */
void stele_aws_host(const char *service, const char *region, struct stele_aws_variant variant, char *out_host,
                    size_t bytes);

/** A file of at most 1 MiB, without white space at its end and followed by a NUL. It is wiped when it is freed. NULL,
 * with errno set, if it cannot be read. */
struct stele_buf *stele_aws_file_read(struct stele_mem *mem, const char *path);
/** The same for the file that `variable` names, or else ~/.aws/NAME. It expands ~/, and reads ASCII from UTF-16.
 * `*out_is_plain`: it did neither. */
struct stele_buf *stele_aws_shared_file_read(struct stele_mem *mem, const char *variable, const char *name,
                                             bool *out_is_plain);

#endif
