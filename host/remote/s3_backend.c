/* The four calls of a bucket as requests to S3. */
#include "base/guard.h"
#include "host/remote/s3_request.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdatomic.h>
#include <stdio.h>

enum {
    SLOWEST_BYTES_PER_MS = 64, /* what a call may take beyond its usual time limit */
    LIST_STALL_SECONDS = 120,  /* a store may scan delete markers for long before it sends a byte */
    LIST_BYTES_PER_KEY = 8 << 10,
    CHECKSUM_BYTES = 80,
};

static struct stele_s3_request *request_of(struct stele_transfer *transfer)
{
    return STELE_CONTAINER_OF(transfer, struct stele_s3_request, transfer);
}

static void note(const struct stele_s3 *s3, const char *text)
{
    if (s3->credentials.log != NULL)
        s3->credentials.log(s3->credentials.log_arg, text);
}

static bool add_to_digest(void *digest, const uint8_t *bytes, size_t count)
{
    return EVP_DigestUpdate(digest, bytes, count) == 1;
}

/* Every store verifies Content-MD5, but some ignore a SHA-256. That is sent only where OpenSSL has no MD5, as in FIPS
 * mode. */
static bool checksum_header(struct stele_s3_request *request, char out_header[CHECKSUM_BYTES])
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    unsigned sum_bytes = 0;
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    const bool is_md5 = digest != NULL && EVP_DigestInit_ex(digest, EVP_md5(), NULL) == 1;
    const bool is_ok =
        digest != NULL && (is_md5 || EVP_DigestInit_ex(digest, EVP_sha256(), NULL) == 1) &&
        stele_bucket_put_scan(request->call, request->s3->backend.mem, request->session, add_to_digest, digest) &&
        EVP_DigestFinal_ex(digest, sum, &sum_bytes) == 1;
    EVP_MD_CTX_free(digest);
    ERR_clear_error();
    if (!is_ok) {
        if (request->call->cause == STELE_BUCKET_OK)
            stele_s3_request_fail(request, STELE_BUCKET_LOCAL, "OpenSSL cannot compute the checksum of an upload");
        return false;
    }
    char *value = stpcpy(out_header, is_md5 ? "Content-MD5: " : "x-amz-checksum-sha256: ");
    (void)EVP_EncodeBlock((uint8_t *)value, sum, (int)sum_bytes);
    if (is_md5)
        (void)snprintf(request->payload_hash, sizeof(request->payload_hash), "UNSIGNED-PAYLOAD");
    else
        stele_aws_hash_write(sum, request->payload_hash);
    return true;
}

static bool on_read(struct stele_transfer *transfer, int64_t pos, void *out, size_t count)
{
    return stele_bucket_put_read(request_of(transfer)->call, pos, out, count);
}

static void put(struct stele_s3_request *request)
{
    const int64_t bytes = stele_bucket_put_bytes(request->call);
    struct stele_s3 *s3 = request->s3;
    char checksum[CHECKSUM_BYTES];
    if (!checksum_header(request, checksum))
        return;
    stele_s3_request_add(request, checksum);
    stele_s3_request_add(request, "Content-Type: application/octet-stream");
    if (request->call->put.only_if_absent)
        stele_s3_request_add(request, "If-None-Match: *");
    if (s3->sse_header[0] != '\0')
        stele_s3_request_add(request, s3->sse_header);
    if (s3->sse_key_header[0] != '\0')
        stele_s3_request_add(request, s3->sse_key_header);
    request->transfer.request.method = "PUT";
    request->transfer.request.body_bytes = (size_t)bytes;
    request->transfer.request.timeout_ms += bytes / SLOWEST_BYTES_PER_MS;
    request->transfer.read = on_read;
    if (!stele_s3_request_send(request))
        return;
    /* Local data is deleted on the strength of this response, so it must not be any web server's 200. */
    if (!request->seen.has_etag && STELE_GUARD(962))
        stele_s3_request_fail(request, STELE_BUCKET_OTHER,
                              "the response has no ETag, so it is not from S3; check the endpoint");
    else if (s3->sse_header[0] != '\0' && !request->seen.is_encrypted && !atomic_exchange(&s3->ignores_sse, true))
        note(s3, "the store does not confirm the encryption that remote.storage.sse.algorithm requests, so its objects "
                 "may be unencrypted");
}

static bool on_write(struct stele_transfer *transfer, int status, const uint8_t *bytes, size_t count)
{
    struct stele_s3_request *request = request_of(transfer);
    struct stele_bucket_call *call = request->call;
    (void)status;
    if (count > call->get.count - call->get.got) {
        stele_s3_request_fail(request, STELE_BUCKET_OTHER, "the store ignores the Range header");
        return false;
    }
    memcpy(call->get.into + call->get.got, bytes, count);
    call->get.got += count;
    return true;
}

static void get(struct stele_s3_request *request)
{
    struct stele_bucket_call *call = request->call;
    const struct stele_s3_headers *seen = &request->seen;
    const int64_t pos = call->get.pos, count = (int64_t)call->get.count;
    char range[80];
    (void)snprintf(range, sizeof(range), "Range: bytes=%" PRId64 "-%" PRId64, pos, pos + count - 1);
    stele_s3_request_add(request, range);
    request->transfer.request.timeout_ms += count / SLOWEST_BYTES_PER_MS;
    request->transfer.write = on_write;
    if (!stele_s3_request_send(request))
        return;
    const int64_t first = seen->has_range ? seen->range_pos : 0;
    call->get.object_bytes = seen->has_range ? seen->object_bytes : (int64_t)call->get.got;
    if ((first != pos || (int64_t)call->get.got != stele_min_i64(count, call->get.object_bytes - pos)) &&
        STELE_GUARD(963))
        stele_s3_request_fail(request, STELE_BUCKET_OTHER, "the response has another range than the request");
}

static void learn_order(struct stele_s3 *s3, enum stele_s3_order order)
{
    enum stele_s3_order unknown = STELE_S3_ORDER_UNKNOWN;
    if (order == STELE_S3_ORDER_BY_KEY)
        (void)atomic_compare_exchange_strong(&s3->order, &unknown, order);
    else if (order == STELE_S3_ORDER_OTHER && atomic_exchange(&s3->order, order) != order)
        note(s3, "the store does not list its keys in order from a given key, so each listing reads its whole prefix");
}

static void list(struct stele_s3_request *request)
{
    struct stele_s3 *s3 = request->s3;
    struct stele_s3_listing listing;
    char *query = stpcpy(stpcpy(request->url, s3->location.base), s3->location.is_path_style ? "?" : "/?");
    request->transfer.request.max_response_bytes += (size_t)STELE_S3_PAGE_KEYS * LIST_BYTES_PER_KEY;
    request->transfer.request.timeout_ms += (int64_t)LIST_STALL_SECONDS * 1000;
    request->transfer.stall_seconds = LIST_STALL_SECONDS;
    stele_s3_listing_init(&listing, request->call, s3->location.prefix, s3->order);
    do
        stele_s3_listing_query(&listing, query);
    while (stele_s3_request_send(request) &&
           stele_s3_listing_read(&listing, request->response.body->bytes, request->response.body->count));
    learn_order(s3, listing.order);
    if (listing.failure != NULL)
        stele_s3_request_fail(request, STELE_BUCKET_OTHER, listing.failure);
}

static void run(struct stele_bucket_backend *backend, struct stele_bucket_call *call,
                struct stele_transfer_session *session)
{
    struct stele_s3_request request;
    stele_s3_request_init(&request, STELE_CONTAINER_OF(backend, struct stele_s3, backend), call, session);
    switch (call->op) {
    case STELE_BUCKET_PUT:
        put(&request);
        break;
    case STELE_BUCKET_GET:
        get(&request);
        break;
    case STELE_BUCKET_LIST:
        list(&request);
        break;
    case STELE_BUCKET_DELETE:
        request.transfer.request.method = "DELETE";
        (void)stele_s3_request_send(&request);
        break;
    }
    stele_buf_unref(request.response.body);
}

static void deinit(struct stele_bucket_backend *backend)
{
    stele_aws_credentials_deinit(&STELE_CONTAINER_OF(backend, struct stele_s3, backend)->credentials);
}

static const char *or_else(const char *text, const char *other)
{
    return text != NULL && text[0] != '\0' ? text : other;
}

static enum stele_err set_encryption(struct stele_s3 *s3, const struct stele_bucket_options *options,
                                     struct stele_error *error)
{
    const char *algorithm = or_else(options->sse_algorithm, "none"), *key = or_else(options->sse_kms_key_id, "");
    bool is_word = strlen(key) <= STELE_S3_KMS_KEY_MAX;
    for (const char *at = key; *at != '\0'; at++)
        is_word = is_word && (uint8_t)*at > ' ' && (uint8_t)*at <= '~';
    if (!is_word)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "remote.storage.sse.kms.key.id must be a key's id, alias or ARN, without spaces");
    if (key[0] != '\0' && strcmp(algorithm, "aws:kms") != 0)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "remote.storage.sse.kms.key.id needs remote.storage.sse.algorithm=aws:kms");
    if (strcmp(algorithm, "none") != 0)
        (void)snprintf(s3->sse_header, sizeof(s3->sse_header), "x-amz-server-side-encryption: %s", algorithm);
    if (key[0] != '\0')
        (void)snprintf(s3->sse_key_header, sizeof(s3->sse_key_header),
                       "x-amz-server-side-encryption-aws-kms-key-id: %s", key);
    return STELE_OK;
}

enum stele_err stele_s3_backend_new(struct stele_mem *mem, const struct stele_bucket_options *options,
                                    struct stele_bucket_backend **out_backend, struct stele_error *error)
{
    struct stele_s3 *s3 = stele_mem_alloc(mem, STELE_MEM_HOST, sizeof(*s3));
    if (s3 == NULL)
        return STELE_NO_MEMORY;
    *s3 = (struct stele_s3){.backend = {.run = run, .deinit = deinit, .mem = mem}, .url = options->url};
    enum stele_err err = stele_s3_locate(mem, options, &s3->location, error);
    if (err == STELE_OK)
        err = set_encryption(s3, options, error);
    if (err != STELE_OK) {
        stele_mem_free(mem, s3);
        return err;
    }
    stele_aws_credentials_init(
        &s3->credentials, &(struct stele_aws_sources){.mem = mem,
                                                      .ca_file = or_else(s3->location.ca_file, NULL),
                                                      .sts_url = s3->location.sts_url,
                                                      .sts_ca_file = or_else(s3->location.sts_ca_file, NULL),
                                                      .instance_endpoint = or_else(options->instance_endpoint, NULL)});
    s3->credentials.log = options->log;
    s3->credentials.log_arg = options->log_arg;
    *out_backend = &s3->backend;
    return STELE_OK;
}
