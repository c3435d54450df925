/* The chosen profile in AWS's shared files. As in AWS's tools, the credentials file wins over the config file. */
#ifndef STELE_HOST_REMOTE_AWS_PROFILE_H
#define STELE_HOST_REMOTE_AWS_PROFILE_H

#include "base/buf.h"
#include "base/err.h"

enum { STELE_AWS_PROFILE_PARTS = 3 };

/** Do not copy it. */
struct stele_aws_profile {
    const char *name;         /* AWS_PROFILE, AWS_DEFAULT_PROFILE or "default" */
    const char *ignored_name; /* AWS_DEFAULT_PROFILE, if that profile cannot be used; otherwise NULL */
    int credentials_errno;    /* why the credentials file could not be read, or 0 */
    /* The sections that may hold the profile, for the functions of aws_text.h. The first one wins. */
    struct stele_aws_profile_part {
        const char *text, *section;
        bool is_plain; /* release 0.6 read this section too */
    } parts[STELE_AWS_PROFILE_PARTS];
    struct stele_buf *credentials, *config;
    char section[512];
};

/** A file that cannot be read counts as empty. */
void stele_aws_profile_open(struct stele_aws_profile *profile, struct stele_mem *mem);
void stele_aws_profile_close(struct stele_aws_profile *profile);
/** Returns `out_value`, or NULL if `name` is missing, empty or too long. */
const char *stele_aws_profile_get(const struct stele_aws_profile *profile, const char *name, char *out_value,
                                  size_t bytes);
/** The same for the endpoint of S3: that of the profile's `services` section, or else its own. */
const char *stele_aws_profile_s3_endpoint(const struct stele_aws_profile *profile, char *out_value, size_t bytes);
/** Whether the profile has `name` in a form that release 0.6 read. Only then may an unsupported setting be refused. */
bool stele_aws_profile_has_plain(const struct stele_aws_profile *profile, const char *name);
/** Whether the part has half a key pair, in a form that release 0.6 did not read. */
bool stele_aws_profile_ignores_keys(const struct stele_aws_profile_part *part);
/** Whether `url` is an s3:// URL, and the profile is missing, repeats a setting, or has one that is ignored. Only a
 * warning, because releases up to 0.6 accepted all that. */
bool stele_aws_profile_has_warning(struct stele_mem *mem, const char *url, struct stele_error *out_warning);

#endif
