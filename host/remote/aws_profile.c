#include "host/remote/aws_profile.h"

#include "host/remote/aws_environment.h"
#include "host/remote/aws_text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const char *text_of(const struct stele_buf *file)
{
    return file != NULL ? (const char *)file->bytes : "";
}

void stele_aws_profile_open(struct stele_aws_profile *profile, struct stele_mem *mem)
{
    const char *name = stele_aws_variable("AWS_PROFILE");
    name = name != NULL ? name : stele_aws_variable("AWS_DEFAULT_PROFILE");
    profile->name = name != NULL ? name : "default";
    bool is_plain[2];
    profile->credentials = stele_aws_shared_file_read(mem, "AWS_SHARED_CREDENTIALS_FILE", "credentials", &is_plain[0]);
    profile->credentials_errno = profile->credentials == NULL ? errno : 0;
    profile->config = stele_aws_shared_file_read(mem, "AWS_CONFIG_FILE", "config", &is_plain[1]);
    (void)snprintf(profile->section, sizeof(profile->section), "profile %s", profile->name);
    const bool is_default = strcmp(profile->name, "default") == 0;
    profile->parts[0] = (struct stele_aws_profile_part){text_of(profile->credentials), profile->name, is_plain[0]};
    profile->parts[1] =
        (struct stele_aws_profile_part){is_default ? text_of(profile->config) : "", "default", is_plain[1]};
    profile->parts[2] =
        (struct stele_aws_profile_part){text_of(profile->config), profile->section, is_plain[1] && !is_default};
}

void stele_aws_profile_close(struct stele_aws_profile *profile)
{
    stele_buf_unref(profile->credentials);
    stele_buf_unref(profile->config);
}

bool stele_aws_profile_exists(const struct stele_aws_profile *profile)
{
    for (int i = 0; i < STELE_AWS_PROFILE_PARTS; i++) {
        if (stele_aws_has_section(profile->parts[i].text, profile->parts[i].section))
            return true;
    }
    return false;
}

const char *stele_aws_profile_get(const struct stele_aws_profile *profile, const char *name, char *out_value,
                                  size_t bytes)
{
    for (int i = 0; i < STELE_AWS_PROFILE_PARTS; i++) {
        if (stele_aws_profile_value(profile->parts[i].text, profile->parts[i].section, name, out_value, bytes))
            return out_value;
    }
    return NULL;
}

const char *stele_aws_profile_s3_endpoint(const struct stele_aws_profile *profile, char *out_value, size_t bytes)
{
    char services[STELE_AWS_KEY_BYTES];
    if (stele_aws_profile_get(profile, "services", services, sizeof(services)) != NULL &&
        stele_aws_s3_endpoint(text_of(profile->config), services, out_value, bytes))
        return out_value;
    return stele_aws_profile_get(profile, "endpoint_url", out_value, bytes);
}

bool stele_aws_profile_has_plain(const struct stele_aws_profile *profile, const char *name)
{
    for (int i = 0; i < STELE_AWS_PROFILE_PARTS; i++) {
        if (profile->parts[i].is_plain && stele_aws_has_plain(profile->parts[i].text, profile->parts[i].section, name))
            return true;
    }
    return false;
}

static const char *ignored_setting(const struct stele_aws_profile *profile)
{
    static const char *const names[] = {"role_arn", "credential_process", "sso_session", "sso_start_url"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(names) * STELE_AWS_PROFILE_PARTS; i++) {
        const struct stele_aws_profile_part part = profile->parts[i % STELE_AWS_PROFILE_PARTS];
        const char *name = names[i / STELE_AWS_PROFILE_PARTS];
        if (stele_aws_profile_has(part.text, part.section, name) && !stele_aws_profile_has_plain(profile, name))
            return name;
    }
    return NULL;
}

bool stele_aws_profile_is_ambiguous(struct stele_mem *mem, const char *url, struct stele_error *out_warning)
{
    static const char *const names[] = {
        "aws_access_key_id", "aws_secret_access_key", "aws_session_token", "region", "endpoint_url", "ca_bundle"};
    struct stele_aws_profile profile;
    const char *found = NULL;
    if (strncmp(url, "s3://", 5) != 0)
        return false;
    stele_aws_profile_open(&profile, mem);
    for (size_t i = 0; i < STELE_ARRAY_LEN(names) * STELE_AWS_PROFILE_PARTS && found == NULL; i++) {
        const struct stele_aws_profile_part part = profile.parts[i / STELE_ARRAY_LEN(names)];
        const char *name = names[i % STELE_ARRAY_LEN(names)];
        found = stele_aws_has_twice(part.text, part.section, name) ? name : NULL;
    }
    const char *ignored = ignored_setting(&profile);
    if (ignored != NULL)
        (void)stele_error_set(
            out_warning, STELE_INVALID_CONFIG,
            "the AWS profile '%.64s' uses %s, which is not supported and is ignored, so Stele may "
            "sign with another identity than AWS's tools; name a profile with only keys in AWS_PROFILE",
            profile.name, ignored);
    else if (found != NULL)
        (void)stele_error_set(
            out_warning, STELE_INVALID_CONFIG,
            "the AWS profile '%.64s' sets %s twice in one file, and the first value applies; remove one", profile.name,
            found);
    stele_aws_profile_close(&profile);
    return ignored != NULL || found != NULL;
}
