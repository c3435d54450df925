/* Each source returns NOT_FOUND if it is not configured. */
#include "host/remote/aws_sources.h"

#include "base/address.h"
#include "base/guard.h"
#include "host/remote/aws_environment.h"
#include "host/remote/aws_profile.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>

enum { TIMEOUT_MS = 5000, RESPONSE_BYTES_MAX = 64 << 10, URL_BYTES = 2048, HEADER_BYTES = STELE_XML_TEXT_BYTES };

#define ECS_AGENT "169.254.170.2"

struct search {
    const struct stele_aws_sources *sources;
    struct stele_transfer_session *session;
    struct stele_aws_keys *keys;
    struct stele_error *error;
    struct stele_buf *body; /* of the last response */
    const char *secret;     /* of the request to STS, whose error messages are shown; otherwise NULL */
    const char *profile;    /* its name, once the shared files were read */
    bool lacks_named_file;
};

static enum stele_err invalid(struct search *search, const char *what)
{
    return stele_error_set(search->error, STELE_INVALID_CONFIG, "%s", what);
}

static enum stele_err unreadable(struct search *search, const char *what)
{
    return stele_error_set(search->error, STELE_INVALID_CONFIG, "cannot read %s: %s", what, strerror(errno));
}

/* Sends a request with one optional header, and keeps the body of a 200 response. */
static enum stele_err request(struct search *search, struct stele_transfer transfer, const char *header)
{
    struct stele_http_response response;
    transfer.request.headers = (const char *const[]){header, NULL};
    transfer.request.timeout_ms = TIMEOUT_MS;
    transfer.request.max_response_bytes = RESPONSE_BYTES_MAX;
    const enum stele_err err = stele_transfer_run(search->session, search->sources->mem, &transfer, &response);
    stele_buf_unref(search->body);
    search->body = response.body;
    *search->error = response.error;
    if (err != STELE_OK || response.status == 200)
        return err;
    struct stele_aws_error refusal = stele_aws_error_read(response.body->bytes, response.body->count);
    char text[sizeof(refusal)];
    if (search->secret != NULL)
        stele_aws_error_hide(&refusal, search->secret);
    else
        refusal.message[0] = '\0';
    stele_aws_error_write(&refusal, response.status, text, sizeof(text));
    return stele_error_set(search->error, STELE_INVALID_CONFIG, "the response has %s", text);
}

static struct stele_transfer direct(const struct search *search, const char *method, const char *url)
{
    return (struct stele_transfer){.request = {.method = method, .url = url, .ca_file = search->sources->ca_file},
                                   .is_direct = true};
}

static enum stele_err request_json_keys(struct search *search, const char *url, const char *header)
{
    const enum stele_err err = request(search, direct(search, "GET", url), header);
    if (err == STELE_OK && !stele_aws_keys_from_json((const char *)search->body->bytes, search->keys))
        return invalid(search, "the response has no valid credentials");
    return err;
}

static enum stele_err from_environment(struct search *search)
{
    const char *id = stele_aws_variable("AWS_ACCESS_KEY_ID"), *secret = stele_aws_variable("AWS_SECRET_ACCESS_KEY");
    if (id == NULL && secret == NULL)
        return STELE_NOT_FOUND;
    if (!stele_aws_keys_set(search->keys, id, secret, stele_aws_variable("AWS_SESSION_TOKEN")))
        return invalid(search, "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, without line breaks");
    return STELE_OK;
}

static enum stele_err assume_role(struct search *search, const char *role, const char *token)
{
    const char *name = stele_aws_variable("AWS_ROLE_SESSION_NAME"), *url = stele_aws_variable("AWS_ENDPOINT_URL_STS");
    const struct stele_aws_sources *sources = search->sources;
    url = url != NULL ? url : stele_aws_variable("AWS_ENDPOINT_URL");
    name = name != NULL ? name : "stele";
    struct stele_buf *form =
        stele_buf_new(search->sources->mem, STELE_MEM_HOST, 3 * (strlen(role) + strlen(name) + strlen(token)) + 128);
    if (form == NULL)
        return stele_error_set(search->error, STELE_NO_MEMORY, "no memory is left");
    form->is_secret = true;
    char *start = (char *)form->bytes;
    char *end = stele_aws_encode(role, stpcpy(start, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn="));
    end = stele_aws_encode(name, stpcpy(end, "&RoleSessionName="));
    end = stele_aws_encode(token, stpcpy(end, "&WebIdentityToken="));
    const struct stele_transfer transfer = {
        .request = {.method = "POST",
                    .url = url != NULL ? url : sources->sts_url,
                    .ca_file = url != NULL ? sources->ca_file : sources->sts_ca_file,
                    .body = start,
                    .body_bytes = (size_t)(end - start)}};
    search->secret = token;
    const enum stele_err err = request(search, transfer, "Content-Type: application/x-www-form-urlencoded");
    search->secret = NULL;
    stele_buf_unref(form);
    if (err == STELE_OK && !stele_aws_keys_from_sts((const char *)search->body->bytes, search->keys))
        return invalid(search, "the response of STS has no valid credentials");
    return err;
}

static enum stele_err from_web_identity(struct search *search)
{
    const char *role = stele_aws_variable("AWS_ROLE_ARN"), *path = stele_aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
    if (path == NULL)
        return STELE_NOT_FOUND;
    if (role == NULL)
        return invalid(search, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    struct stele_buf *token = stele_aws_file_read(search->sources->mem, path);
    if (token == NULL)
        return unreadable(search, "AWS_WEB_IDENTITY_TOKEN_FILE");
    const enum stele_err err = assume_role(search, role, (const char *)token->bytes);
    stele_buf_unref(token);
    return err;
}

static enum stele_err keys_of(struct search *search, struct stele_aws_profile_part profile)
{
    static const char id[] = "aws_access_key_id", secret[] = "aws_secret_access_key";
    struct stele_aws_keys found = {.id = ""};
    const bool has_id = stele_aws_profile_value(profile.text, profile.section, id, found.id, sizeof(found.id));
    const bool has_secret =
        stele_aws_profile_value(profile.text, profile.section, secret, found.secret, sizeof(found.secret));
    (void)stele_aws_profile_value(profile.text, profile.section, "aws_session_token", found.token, sizeof(found.token));
    const bool is_valid = stele_aws_keys_set(search->keys, found.id, found.secret, found.token);
    stele_wipe(&found, sizeof(found));
    if ((!has_id && !has_secret) || stele_aws_profile_ignores_keys(&profile))
        return STELE_NOT_FOUND;
    if (is_valid)
        return STELE_OK;
    return stele_error_set(search->error, STELE_INVALID_CONFIG, "the profile '%.64s' has %s%s", search->profile,
                           has_id && has_secret ? "a key or token that is not ASCII" : "no valid ",
                           !has_id       ? id
                           : !has_secret ? secret
                                         : "");
}

/* To go on would sign with another identity than AWS's tools do. */
static enum stele_err refuse_if_set(struct search *search, const struct stele_aws_profile *profile, const char *name)
{
    if (!stele_aws_profile_has_plain(profile, name))
        return STELE_NOT_FOUND;
    return stele_error_set(search->error, STELE_INVALID_CONFIG,
                           "the profile '%.64s' uses %s, which is not supported; name a profile with keys in "
                           "AWS_PROFILE, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
                           profile->name, name);
}

static enum stele_err from_profile(struct search *search, const struct stele_aws_profile *profile)
{
    static const char *const programs[] = {"credential_process", "sso_session", "sso_start_url"};
    const int failure = profile->credentials_errno;
    const bool is_named = stele_aws_variable("AWS_SHARED_CREDENTIALS_FILE") != NULL;
    errno = failure;
    /* A service may have inherited the HOME of another user. */
    if (failure != 0 && failure != ENOENT && failure != ENOTDIR && (failure != EACCES || is_named))
        return unreadable(search, "the file");
    search->lacks_named_file = failure != 0 && is_named;
    enum stele_err err = refuse_if_set(search, profile, "role_arn");
    for (int i = 0; i < STELE_AWS_PROFILE_PARTS && err == STELE_NOT_FOUND; i++)
        err = keys_of(search, profile->parts[i]);
    for (size_t i = 0; i < STELE_ARRAY_LEN(programs) && err == STELE_NOT_FOUND; i++)
        err = refuse_if_set(search, profile, programs[i]);
    return err;
}

static enum stele_err from_shared_file(struct search *search)
{
    struct stele_aws_profile profile;
    stele_aws_profile_open(&profile, search->sources->mem);
    search->profile = profile.name;
    const enum stele_err err = from_profile(search, &profile);
    stele_aws_profile_close(&profile);
    return err;
}

bool stele_aws_container_url_is_allowed(const char *url)
{
    struct stele_url_server server;
    return stele_url_server(url, &server) &&
           (server.has_tls || stele_host_is_loopback(server.host) || strcmp(server.host, ECS_AGENT) == 0 ||
            strcmp(server.host, "169.254.170.23") == 0 || strcmp(server.host, "fd00:ec2::23") == 0 ||
            !STELE_GUARD(960));
}

static enum stele_err from_container(struct search *search)
{
    const char *relative = stele_aws_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *url = stele_aws_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *token_path = stele_aws_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    char agent_url[URL_BYTES], header[HEADER_BYTES];
    if (relative != NULL) {
        (void)snprintf(agent_url, sizeof(agent_url), "http://" ECS_AGENT "%s", relative);
        url = agent_url;
    }
    if (url == NULL)
        return STELE_NOT_FOUND;
    if (!stele_aws_container_url_is_allowed(url))
        return invalid(search, "its URI must use https, or name a loopback address or the agent of ECS or EKS");
    struct stele_buf *file = token_path != NULL ? stele_aws_file_read(search->sources->mem, token_path) : NULL;
    if (token_path != NULL && file == NULL)
        return unreadable(search, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *token =
        file != NULL ? (const char *)file->bytes : stele_aws_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    (void)snprintf(header, sizeof(header), "Authorization: %s", token != NULL ? token : "");
    const enum stele_err err = request_json_keys(search, url, token != NULL ? header : NULL);
    stele_wipe(header, sizeof(header));
    stele_buf_unref(file);
    return err;
}

static enum stele_err from_instance(struct search *search)
{
    const char *disabled = stele_aws_variable("AWS_EC2_METADATA_DISABLED");
    const char *endpoint = search->sources->instance_endpoint;
    char url[URL_BYTES], header[HEADER_BYTES];
    endpoint = endpoint != NULL ? endpoint : stele_aws_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    if (endpoint == NULL || (disabled != NULL && strcasecmp(disabled, "true") == 0))
        return STELE_NOT_FOUND;
    const int base = (int)stele_min_size(strlen(endpoint) - (strchr(endpoint, '\0')[-1] == '/'), URL_BYTES / 2);
    (void)snprintf(url, sizeof(url), "%.*s/latest/api/token", base, endpoint);
    enum stele_err err = request(search, direct(search, "PUT", url), "X-aws-ec2-metadata-token-ttl-seconds: 60");
    if (err != STELE_OK)
        return err;
    (void)snprintf(header, sizeof(header), "X-aws-ec2-metadata-token: %s", (const char *)search->body->bytes);
    const int used = snprintf(url, sizeof(url), "%.*s/latest/meta-data/iam/security-credentials/", base, endpoint);
    err = request(search, direct(search, "GET", url), header);
    if (err != STELE_OK)
        return err;
    const char *role = (const char *)search->body->bytes;
    (void)snprintf(url + used, sizeof(url) - (size_t)used, "%.*s", (int)strcspn(role, "\r\n"), role);
    return request_json_keys(search, url, header);
}

enum stele_err stele_aws_sources_fetch(const struct stele_aws_sources *sources, struct stele_transfer_session *session,
                                       struct stele_aws_keys *out_keys, const char **out_source,
                                       struct stele_error *error)
{
    static const struct {
        const char *name;
        enum stele_err (*fetch)(struct search *search);
    } order[] = {{"the environment", from_environment},
                 {"the web identity", from_web_identity},
                 {"the shared credentials file", from_shared_file},
                 {"the container's endpoint", from_container},
                 {"the instance's endpoint", from_instance}};
    struct stele_error why = {.text = ""};
    struct search search = {.sources = sources, .session = session, .keys = out_keys, .error = &why, .profile = ""};
    enum stele_err err = STELE_NOT_FOUND;
    out_keys->expiry_ms = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(order) && err == STELE_NOT_FOUND; i++) {
        *out_source = order[i].name;
        err = order[i].fetch(&search);
    }
    stele_buf_unref(search.body);
    if (err == STELE_NOT_FOUND && search.lacks_named_file)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "no credentials were found: the file that AWS_SHARED_CREDENTIALS_FILE names does not "
                               "exist; create or mount it, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    if (err == STELE_NOT_FOUND)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add the "
                               "profile '%.64s' to the shared credentials file. For an EC2 instance's role, set "
                               "AWS_EC2_METADATA_SERVICE_ENDPOINT",
                               search.profile);
    return err == STELE_OK
               ? err
               : stele_error_set(error, err, "cannot get credentials from %s: %.400s", *out_source, why.text);
}
