#include "host/remote/s3_request.h"

#include "base/check.h"
#include "host/system/clock.h"

#include <stdio.h>

enum { STALL_SECONDS = 20, TIMEOUT_MS = 60000, ERROR_BYTES_MAX = 64 << 10 };

#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

/* Failures. */

void stele_s3_request_fail(struct stele_s3_request *request, enum stele_bucket_cause cause, const char *why)
{
    static const char *const verbs[] = {[STELE_BUCKET_PUT] = "write to",
                                        [STELE_BUCKET_GET] = "read from",
                                        [STELE_BUCKET_LIST] = "list",
                                        [STELE_BUCKET_DELETE] = "delete from"};
    (void)stele_bucket_fail(request->call, cause, "cannot %s %s: %s", verbs[request->call->op], request->s3->url, why);
}

static void fail_transfer(struct stele_s3_request *request, const struct stele_error *error)
{
    enum stele_bucket_cause cause = STELE_BUCKET_UNREACHABLE;
    if (error->err == STELE_CANCELLED)
        cause = STELE_BUCKET_CANCELLED;
    else if (error->err == STELE_INVALID_CONFIG || error->err == STELE_TLS_FAILED)
        cause = STELE_BUCKET_SETUP;
    else if (error->err == STELE_NO_MEMORY)
        cause = STELE_BUCKET_LOCAL;
    else if (error->err == STELE_TOO_LARGE)
        cause = STELE_BUCKET_OTHER;
    if (request->call->cause == STELE_BUCKET_OK) /* a callback knows better */
        stele_s3_request_fail(request, cause, error->text);
}

/* AWS names the kind of the policy at the end of a long message. NULL: it names none. */
static const char *policy_of(const struct stele_aws_error *error)
{
    static const char *const kinds[] = {"service control policy", "resource control policy", "VPC endpoint policy",
                                        "permissions boundary",   "session policy",          "resource-based policy",
                                        "identity-based policy"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(kinds); i++) {
        if (strcasestr(error->message, kinds[i]) != NULL)
            return kinds[i];
    }
    return NULL;
}

static void advise(const struct stele_s3_request *request, enum stele_bucket_cause cause,
                   const struct stele_aws_error *error, char *out_text, size_t bytes)
{
    static const char *const rights[] = {[STELE_BUCKET_PUT] = "s3:PutObject",
                                         [STELE_BUCKET_GET] = "s3:GetObject and s3:ListBucket",
                                         [STELE_BUCKET_LIST] = "s3:ListBucket",
                                         [STELE_BUCKET_DELETE] = "s3:DeleteObject"};
    const struct stele_s3_location *location = &request->s3->location;
    const char *region = error->region[0] != '\0' ? error->region : request->seen.region;
    const char *policy = policy_of(error);
    const bool is_of_kms = strstr(error->message, "kms:") != NULL;
    const char *right = is_of_kms ? "kms:GenerateDataKey and kms:Decrypt" : rights[request->call->op];
    const char *or_encrypt = request->call->op == STELE_BUCKET_PUT && request->s3->sse_header[0] == '\0' && !is_of_kms
                                 ? ", or set remote.storage.sse.algorithm if a policy demands it"
                                 : "";
    if (cause == STELE_BUCKET_CREDENTIALS)
        (void)snprintf(out_text, bytes, "the store rejects the credentials from %s; replace them", request->source);
    else if (cause == STELE_BUCKET_CLOCK)
        (void)snprintf(out_text, bytes, "this machine's clock is too far from the store's; synchronize it with NTP");
    else if (cause == STELE_BUCKET_REGION)
        (void)snprintf(out_text, bytes, "the bucket is not in region %s; set AWS_REGION or remote.storage.region to %s",
                       location->region, region[0] != '\0' ? region : "its region");
    else if (strcmp(error->code, "InvalidObjectState") == 0)
        (void)snprintf(out_text, bytes,
                       "remove any lifecycle rule that archives objects, and restore the archived object %.170s",
                       request->call->key);
    else if (cause == STELE_BUCKET_DENIED && strstr(error->message, "explicit deny") != NULL)
        (void)snprintf(out_text, bytes, "no grant overrides an explicit deny; change the %s that denies %s%s",
                       policy != NULL ? policy : "policy", right, or_encrypt);
    else if (cause == STELE_BUCKET_DENIED)
        (void)snprintf(out_text, bytes, "access is denied; grant %s%s%s to the credentials from %s%s", right,
                       policy != NULL ? " in the " : "", policy != NULL ? policy : "", request->source, or_encrypt);
    else if (cause == STELE_BUCKET_NO_BUCKET)
        (void)snprintf(out_text, bytes, "the bucket does not exist; create it, or correct the URL");
    else if (cause == STELE_BUCKET_NO_OBJECT || cause == STELE_BUCKET_EXISTS)
        (void)snprintf(out_text, bytes, "the object %s %s", request->call->key,
                       cause == STELE_BUCKET_EXISTS ? "exists" : "does not exist");
    else if (cause == STELE_BUCKET_FULL)
        (void)snprintf(out_text, bytes, "the store is full or its quota is reached; free space or raise the quota");
    else if (cause == STELE_BUCKET_BUSY)
        (void)snprintf(out_text, bytes, "the store is overloaded or has an internal error");
    else if (strncmp(error->code, "KMS.", 4) == 0 || strcasestr(error->message, "encrypt") != NULL)
        (void)snprintf(out_text, bytes, "check the store's encryption, its KMS key and remote.storage.sse.*");
    else
        (void)snprintf(out_text, bytes, "unexpected response from %.150s; check the endpoint", location->base);
}

static void fail_response(struct stele_s3_request *request, const struct stele_aws_keys *keys)
{
    const struct stele_http_response *response = &request->response;
    struct stele_aws_error error = stele_aws_error_read(response->body->bytes, response->body->count);
    const enum stele_bucket_op op = request->call->op;
    enum stele_bucket_cause cause = stele_s3_cause(response->status, &error, &request->seen, stele_clock_wall_ms());
    char advice[256], said[sizeof(error)], text[sizeof(advice) + sizeof(said) + 4];
    if (cause == STELE_BUCKET_NO_OBJECT && op == STELE_BUCKET_DELETE)
        return;
    if ((cause == STELE_BUCKET_NO_OBJECT && op != STELE_BUCKET_GET) ||
        (cause == STELE_BUCKET_EXISTS && op != STELE_BUCKET_PUT))
        cause = STELE_BUCKET_OTHER;
    if (cause == STELE_BUCKET_CREDENTIALS || cause == STELE_BUCKET_DENIED)
        stele_aws_credentials_reject(&request->s3->credentials);
    advise(request, cause, &error, advice, sizeof(advice));
    stele_aws_error_hide(&error, keys->secret);
    stele_aws_error_hide(&error, keys->token);
    stele_aws_error_write(&error, response->status, said, sizeof(said));
    (void)snprintf(text, sizeof(text), "%s (%s)", advice, said);
    stele_s3_request_fail(request, cause, text);
}

/* A request. */

void stele_s3_request_add(struct stele_s3_request *request, const char *header)
{
    STELE_ASSERT(request->header_count < STELE_AWS_HEADERS_MAX);
    request->headers[request->header_count++] = header;
    request->headers[request->header_count] = NULL;
}

static void on_header(struct stele_transfer *transfer, const char *line)
{
    stele_s3_headers_add(&STELE_CONTAINER_OF(transfer, struct stele_s3_request, transfer)->seen, line);
}

void stele_s3_request_init(struct stele_s3_request *request, struct stele_s3 *s3, struct stele_bucket_call *call,
                           struct stele_transfer_session *session)
{
    const struct stele_s3_location *location = &s3->location;
    *request = (struct stele_s3_request){.s3 = s3, .call = call, .session = session, .payload_hash = EMPTY_SHA256};
    request->transfer =
        (struct stele_transfer){.request = {.method = "GET",
                                            .url = request->url,
                                            .headers = request->headers,
                                            .ca_file = location->ca_file[0] != '\0' ? location->ca_file : NULL,
                                            .timeout_ms = TIMEOUT_MS,
                                            .max_response_bytes = ERROR_BYTES_MAX},
                                .stall_seconds = STALL_SECONDS,
                                .header = on_header};
    (void)snprintf(request->url, sizeof(request->url), "%s/%s%s", location->base, location->prefix, call->key);
}

/* Writes the Host header, which has no default port, and returns what follows the host in `url`. */
static const char *split_url(const char *url, char *out_header, size_t bytes)
{
    const char *host = strchr(url, '/') + 2, *target = strchr(host, '/');
    const char *port = strncmp(url, "https:", 6) == 0 ? ":443/" : ":80/";
    const char *port_at = strstr(host, port);
    const char *end = port_at != NULL && port_at < target ? port_at : target;
    (void)snprintf(out_header, bytes, "Host: %.*s", (int)(end - host), host);
    return target;
}

static void send_signed(struct stele_s3_request *request, const struct stele_aws_keys *keys)
{
    const int own_count = request->header_count;
    char time[STELE_AWS_TIME_BYTES], date[40], host[STELE_S3_BASE_BYTES], hash[STELE_AWS_HASH_BYTES + 32];
    char token[sizeof(keys->token) + 32], authorization[STELE_AWS_AUTHORIZATION_BYTES];
    const struct stele_aws_request signed_part = {.method = request->transfer.request.method,
                                                  .target = split_url(request->url, host, sizeof(host)),
                                                  .headers = request->headers,
                                                  .time = time,
                                                  .payload_hash = request->payload_hash,
                                                  .region = request->s3->location.region};
    stele_aws_time_write(stele_clock_wall_ms(), time);
    (void)snprintf(date, sizeof(date), "x-amz-date: %s", time);
    (void)snprintf(hash, sizeof(hash), "x-amz-content-sha256: %s", request->payload_hash);
    (void)snprintf(token, sizeof(token), "x-amz-security-token: %s", keys->token);
    stele_s3_request_add(request, host);
    stele_s3_request_add(request, date);
    stele_s3_request_add(request, hash);
    if (keys->token[0] != '\0')
        stele_s3_request_add(request, token);
    request->seen = (struct stele_s3_headers){.has_etag = false};
    if (stele_aws_sign(&signed_part, keys, authorization)) {
        stele_s3_request_add(request, authorization);
        stele_buf_unref(request->response.body);
        if (stele_transfer_run(request->session, request->s3->backend.mem, &request->transfer, &request->response) !=
            STELE_OK)
            fail_transfer(request, &request->response.error);
    } else {
        stele_s3_request_fail(request, STELE_BUCKET_LOCAL, "OpenSSL cannot compute the signature of a request");
    }
    while (request->header_count > own_count)
        request->headers[--request->header_count] = NULL;
    stele_wipe(token, sizeof(token));
}

bool stele_s3_request_send(struct stele_s3_request *request)
{
    struct stele_aws_keys keys;
    struct stele_error error;
    const enum stele_err err =
        stele_aws_credentials_get(&request->s3->credentials, request->session, &keys, &request->source, &error);
    if (err == STELE_OK)
        send_signed(request, &keys);
    else
        stele_s3_request_fail(request, err == STELE_CANCELLED ? STELE_BUCKET_CANCELLED : STELE_BUCKET_CREDENTIALS,
                              error.text);
    const int status = request->response.status;
    const bool has_result =
        request->call->cause != STELE_BUCKET_OK || (status == 416 && request->call->op == STELE_BUCKET_GET);
    if (!has_result && status / 100 != 2)
        fail_response(request, &keys);
    stele_wipe(&keys, sizeof(keys));
    return !has_result && status / 100 == 2;
}
