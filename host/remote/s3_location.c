#include "host/remote/s3_location.h"

#include "host/remote/aws_environment.h"
#include "host/remote/aws_profile.h"
#include "host/remote/transfer.h"

#include <stdio.h>
#include <strings.h>

enum { VALUE_BYTES = 512 };

static bool is_given(const char *text)
{
    return text != NULL && text[0] != '\0';
}

/* What AWS's variables and shared files say. A text is NULL if nothing sets it. */
struct ambient {
    const char *region, *endpoint, *ca_file;
    struct stele_aws_variant variant;
    char region_buffer[VALUE_BYTES], endpoint_buffer[VALUE_BYTES], ca_buffer[PATH_MAX];
};

static const char *or_else(const char *text, const char *other)
{
    return is_given(text) ? text : other;
}

static const char *look_up(const char *variable, const char *other_variable, const char *in_profile)
{
    return or_else(stele_aws_variable(variable), or_else(stele_aws_variable(other_variable), in_profile));
}

static bool is_on(const struct stele_aws_profile *profile, const char *variable, const char *name)
{
    char buffer[8];
    const char *value = stele_aws_profile_get(profile, name, buffer, sizeof(buffer));
    return strcasecmp(or_else(stele_aws_variable(variable), or_else(value, "")), "true") == 0;
}

static void read_ambient(struct stele_mem *mem, struct ambient *out)
{
    struct stele_aws_profile profile;
    stele_aws_profile_open(&profile, mem);
    out->region = look_up("AWS_REGION", "AWS_DEFAULT_REGION",
                          stele_aws_profile_get(&profile, "region", out->region_buffer, VALUE_BYTES));
    out->endpoint = look_up("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL",
                            stele_aws_profile_s3_endpoint(&profile, out->endpoint_buffer, VALUE_BYTES));
    out->ca_file = or_else(stele_aws_variable("AWS_CA_BUNDLE"),
                           stele_aws_profile_get(&profile, "ca_bundle", out->ca_buffer, PATH_MAX));
    out->variant.is_fips = is_on(&profile, "AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint");
    out->variant.is_dual_stack = is_on(&profile, "AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint");
    stele_aws_profile_close(&profile);
}

static void aws_url(const char *service, const char *region, const struct ambient *ambient, char *out_url)
{
    char host[VALUE_BYTES / 2];
    stele_aws_host(service, region, ambient->variant, host, sizeof(host));
    (void)snprintf(out_url, VALUE_BYTES, "https://%s/", host);
}

/* The CAs of another maker's store say nothing of AWS's STS. */
static void set_trust(struct stele_s3_location *location, const struct stele_bucket_options *options,
                      const struct ambient *ambient, bool is_aws)
{
    const char *general = or_else(ambient->ca_file, ""), *own = or_else(options->ca_file, general);
    (void)snprintf(location->ca_file, sizeof(location->ca_file), "%s", own);
    (void)snprintf(location->sts_ca_file, sizeof(location->sts_ca_file), "%s", is_aws ? own : general);
}

static bool is_directory_bucket(const char *name)
{
    static const char suffix[] = "--x-s3";
    return strlen(name) > strlen(suffix) && strcmp(name + strlen(name) - strlen(suffix), suffix) == 0;
}

static bool split_url(const char *url, char out_name[STELE_AWS_WORD_BYTES], struct stele_s3_location *location)
{
    const char *name = url + strlen("s3://");
    const size_t name_bytes = strcspn(name, "/");
    const char *prefix = name + name_bytes + (name[name_bytes] == '/');
    size_t prefix_bytes = strlen(prefix);
    if (prefix_bytes > 0 && prefix[prefix_bytes - 1] == '/')
        prefix_bytes--;
    if (name_bytes >= STELE_AWS_WORD_BYTES || prefix_bytes >= STELE_BUCKET_KEY_BYTES)
        return false;
    memcpy(out_name, name, name_bytes);
    out_name[name_bytes] = '\0';
    memcpy(location->prefix, prefix, prefix_bytes);
    if (!stele_bucket_key_is_valid(out_name) || (prefix_bytes > 0 && !stele_bucket_key_is_valid(location->prefix)))
        return false;
    if (prefix_bytes > 0)
        location->prefix[prefix_bytes] = '/';
    return true;
}

static bool set_base(struct stele_s3_location *location, const char *endpoint, const char *name)
{
    struct stele_url_server server;
    if (!stele_url_server(endpoint, &server) || strpbrk(endpoint, "@?#") != NULL || strlen(endpoint) >= VALUE_BYTES)
        return false;
    const char *host = strchr(endpoint, '/') + 2;
    const int rest = (int)strlen(host) - (strchr(host, '\0')[-1] == '/');
    const char *scheme = server.has_tls ? "https" : "http";
    if (location->is_path_style)
        (void)snprintf(location->base, sizeof(location->base), "%s://%.*s/%s", scheme, rest, host, name);
    else
        (void)snprintf(location->base, sizeof(location->base), "%s://%s.%.*s", scheme, name, rest, host);
    return true;
}

enum stele_err stele_s3_locate(struct stele_mem *mem, const struct stele_bucket_options *options,
                               struct stele_s3_location *out_location, struct stele_error *error)
{
    char name[STELE_AWS_WORD_BYTES], endpoint_buffer[VALUE_BYTES];
    struct ambient ambient;
    *out_location = (struct stele_s3_location){.is_path_style = false};
    if (!split_url(options->url, name, out_location))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the bucket's URL must be s3://BUCKET/PREFIX, with only ASCII letters, digits and -_. "
                               "in each name, and a prefix of less than %d bytes",
                               STELE_BUCKET_KEY_BYTES);
    read_ambient(mem, &ambient);
    const char *region = or_else(options->region, or_else(ambient.region, "us-east-1"));
    const char *endpoint = or_else(options->endpoint, ambient.endpoint);
    const bool is_aws = endpoint == NULL || strstr(endpoint, ".amazonaws.") != NULL;
    if (is_aws && is_directory_bucket(name))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the bucket's URL names a directory bucket of S3 Express One Zone, which is not "
                               "supported; use a general purpose bucket");
    if (!stele_aws_is_word(region))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the bucket's region must be a name such as eu-west-1; check AWS_REGION and "
                               "remote.storage.region");
    memcpy(out_location->region, region, strlen(region) + 1);
    const bool has_own_region = ambient.region != NULL && stele_aws_is_word(ambient.region);
    aws_url("sts", has_own_region ? ambient.region : region, &ambient, out_location->sts_url);
    set_trust(out_location, options, &ambient, is_aws);
    const char *style = or_else(options->addressing_style, "auto");
    /* AWS's certificates cover only a name that is one DNS label. */
    const bool is_label = name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-")] == '\0';
    out_location->is_path_style =
        strcmp(style, "path") == 0 || (strcmp(style, "auto") == 0 && (endpoint != NULL || !is_label));
    if (endpoint == NULL) {
        aws_url("s3", region, &ambient, endpoint_buffer);
        endpoint = endpoint_buffer;
    }
    if (!set_base(out_location, endpoint, name))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the bucket's endpoint must be http://HOST[:PORT] or https://HOST[:PORT], without a "
                               "user or a query; check AWS_ENDPOINT_URL and remote.storage.endpoint");
    return STELE_OK;
}
