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

static const char *const unsupported[] = {"role_arn", "credential_process", "sso_session", "sso_start_url"};

/* `is_plain` is for the credentials file and the config file. */
static void choose(struct stele_aws_profile *profile, const char *name, const bool is_plain[2])
{
    const bool is_default = strcmp(name, "default") == 0;
    profile->name = name;
    (void)snprintf(profile->section, sizeof(profile->section), "profile %s", name);
    profile->parts[0] = (struct stele_aws_profile_part){text_of(profile->credentials), name, is_plain[0]};
    profile->parts[1] =
        (struct stele_aws_profile_part){is_default ? text_of(profile->config) : "", "default", is_plain[1]};
    profile->parts[2] =
        (struct stele_aws_profile_part){text_of(profile->config), profile->section, is_plain[1] && !is_default};
}

static bool exists(const struct stele_aws_profile *profile)
{
    for (int i = 0; i < STELE_AWS_PROFILE_PARTS; i++) {
        if (stele_aws_has_section(profile->parts[i].text, profile->parts[i].section))
            return true;
    }
    return false;
}

/* NULL: there is none. */
static const char *unsupported_setting(const struct stele_aws_profile *profile, bool only_ignored)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(unsupported) * STELE_AWS_PROFILE_PARTS; i++) {
        const struct stele_aws_profile_part part = profile->parts[i % STELE_AWS_PROFILE_PARTS];
        const char *name = unsupported[i / STELE_AWS_PROFILE_PARTS];
        if (stele_aws_profile_has(part.text, part.section, name) &&
            !(only_ignored && stele_aws_profile_has_plain(profile, name)))
            return name;
    }
    return NULL;
}

void stele_aws_profile_open(struct stele_aws_profile *profile, struct stele_mem *mem)
{
    const char *name = stele_aws_variable("AWS_PROFILE"), *fallback = stele_aws_variable("AWS_DEFAULT_PROFILE");
    bool is_plain[2];
    profile->credentials = stele_aws_shared_file_read(mem, "AWS_SHARED_CREDENTIALS_FILE", "credentials", &is_plain[0]);
    profile->credentials_errno = profile->credentials == NULL ? errno : 0;
    profile->config = stele_aws_shared_file_read(mem, "AWS_CONFIG_FILE", "config", &is_plain[1]);
    profile->ignored_name = NULL;
    if (name == NULL && fallback != NULL && strcmp(fallback, "default") != 0) {
        choose(profile, fallback, (const bool[]){false, false});
        if (exists(profile) && unsupported_setting(profile, false) == NULL)
            return;
        profile->ignored_name = fallback;
    }
    choose(profile, name != NULL ? name : "default", is_plain);
}

void stele_aws_profile_close(struct stele_aws_profile *profile)
{
    stele_buf_unref(profile->credentials);
    stele_buf_unref(profile->config);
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

bool stele_aws_profile_ignores_keys(const struct stele_aws_profile_part *part)
{
    static const char id[] = "aws_access_key_id", secret[] = "aws_secret_access_key";
    const bool has_id = stele_aws_profile_has(part->text, part->section, id);
    return has_id != stele_aws_profile_has(part->text, part->section, secret) &&
           !(part->is_plain && stele_aws_has_plain(part->text, part->section, has_id ? id : secret));
}

static const char *repeated_setting(const struct stele_aws_profile *profile)
{
    static const char *const names[] = {
        "aws_access_key_id", "aws_secret_access_key", "aws_session_token", "region", "endpoint_url", "ca_bundle"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(names) * STELE_AWS_PROFILE_PARTS; i++) {
        const struct stele_aws_profile_part part = profile->parts[i / STELE_ARRAY_LEN(names)];
        if (stele_aws_has_twice(part.text, part.section, names[i % STELE_ARRAY_LEN(names)]))
            return names[i % STELE_ARRAY_LEN(names)];
    }
    return NULL;
}

#define OTHER_IDENTITY "so Stele may sign with another identity than AWS's tools"

static enum stele_err find_flaw(const struct stele_aws_profile *profile, struct stele_error *error)
{
    const char *ignored = unsupported_setting(profile, true), *repeated = repeated_setting(profile);
    if (profile->ignored_name != NULL)
        return stele_error_set(
            error, STELE_INVALID_CONFIG,
            "AWS_DEFAULT_PROFILE is ignored, because the profile '%.64s' is missing or uses a role, a "
            "process or SSO, " OTHER_IDENTITY "; name a profile with only keys, or unset it",
            profile->ignored_name);
    if (strcmp(profile->name, "default") != 0 && !exists(profile))
        return stele_error_set(
            error, STELE_INVALID_CONFIG,
            "the AWS profile '%.64s' is in neither the credentials file nor the config file, " OTHER_IDENTITY
            "; add it, or correct or unset AWS_PROFILE",
            profile->name);
    if (ignored != NULL)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the AWS profile '%.64s' uses %s, which is not supported and is ignored, " OTHER_IDENTITY
                               "; name a profile with only keys in AWS_PROFILE",
                               profile->name, ignored);
    for (int i = 0; i < STELE_AWS_PROFILE_PARTS; i++) {
        if (stele_aws_profile_ignores_keys(&profile->parts[i]))
            return stele_error_set(error, STELE_INVALID_CONFIG,
                                   "the AWS profile '%.64s' has half a key pair, which is ignored, " OTHER_IDENTITY
                                   "; set both aws_access_key_id and aws_secret_access_key",
                                   profile->name);
    }
    if (repeated != NULL)
        return stele_error_set(
            error, STELE_INVALID_CONFIG,
            "the AWS profile '%.64s' sets %s twice in one file, and the first value applies; remove one", profile->name,
            repeated);
    return STELE_OK;
}

bool stele_aws_profile_has_warning(struct stele_mem *mem, const char *url, struct stele_error *out_warning)
{
    struct stele_aws_profile profile;
    if (strncmp(url, "s3://", 5) != 0)
        return false;
    stele_aws_profile_open(&profile, mem);
    const enum stele_err err = find_flaw(&profile, out_warning);
    stele_aws_profile_close(&profile);
    return err != STELE_OK;
}
