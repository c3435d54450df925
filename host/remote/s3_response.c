#include "host/remote/s3_response.h"

#include <stdlib.h>
#include <strings.h>
#include <time.h>

enum { SKEW_MAX_MS = 15 * 60000 };

const char *stele_s3_number_read(const char *text, char stop, int64_t *out_number)
{
    const size_t digits = text != NULL ? strspn(text, "0123456789") : 0;
    if (digits == 0 || digits > 18 || text[digits] != stop)
        return NULL;
    *out_number = strtoll(text, NULL, 10);
    return text + digits + 1;
}

static const char *value_of(const char *line, const char *name)
{
    const size_t count = strlen(name);
    if (strncasecmp(line, name, count) != 0 || line[count] != ':')
        return NULL;
    return line + count + 1 + strspn(line + count + 1, " \t");
}

void stele_s3_headers_add(struct stele_s3_headers *headers, const char *line)
{
    const char *range = value_of(line, "Content-Range"), *date = value_of(line, "Date");
    const char *region = value_of(line, "x-amz-bucket-region");
    struct tm time = {.tm_sec = 0};
    int64_t last = 0;
    headers->has_etag |= value_of(line, "ETag") != NULL;
    headers->is_encrypted |= value_of(line, "x-amz-server-side-encryption") != NULL;
    if (range != NULL && strncmp(range, "bytes ", 6) == 0) {
        range = stele_s3_number_read(stele_s3_number_read(range + 6, '-', &headers->range_pos), '/', &last);
        headers->has_range = stele_s3_number_read(range, '\0', &headers->object_bytes) != NULL;
    }
    if (date != NULL && strptime(date, "%a, %d %b %Y %H:%M:%S GMT", &time) != NULL)
        headers->date_ms = (int64_t)timegm(&time) * 1000;
    if (region != NULL && stele_aws_is_word(region))
        memcpy(headers->region, region, strlen(region) + 1);
}

static enum stele_bucket_cause cause_of_code(const char *code)
{
    static const struct {
        const char *code;
        enum stele_bucket_cause cause;
    } codes[] = {
        {"InvalidAccessKeyId", STELE_BUCKET_CREDENTIALS},
        {"SignatureDoesNotMatch", STELE_BUCKET_CREDENTIALS},
        {"ExpiredToken", STELE_BUCKET_CREDENTIALS},
        {"InvalidToken", STELE_BUCKET_CREDENTIALS},
        {"InvalidTokenId", STELE_BUCKET_CREDENTIALS},
        {"InvalidSecurity", STELE_BUCKET_CREDENTIALS},
        {"TokenRefreshRequired", STELE_BUCKET_CREDENTIALS},
        {"RequestTimeTooSkewed", STELE_BUCKET_CLOCK},
        {"AuthorizationHeaderMalformed", STELE_BUCKET_REGION},
        {"IllegalLocationConstraintException", STELE_BUCKET_REGION},
        {"InvalidRegion", STELE_BUCKET_REGION},
        {"PermanentRedirect", STELE_BUCKET_REGION},
        {"TemporaryRedirect", STELE_BUCKET_REGION},
        {"NoSuchBucket", STELE_BUCKET_NO_BUCKET},
        {"InvalidBucketName", STELE_BUCKET_NO_BUCKET},
        {"NoSuchKey", STELE_BUCKET_NO_OBJECT},
        {"QuotaExceeded", STELE_BUCKET_FULL},
        {"XMinioAdminBucketQuotaExceeded", STELE_BUCKET_FULL},
        {"XMinioStorageFull", STELE_BUCKET_FULL},
        {"ObjectQuotaExceeded", STELE_BUCKET_FULL},
        {"InsufficientCapacity", STELE_BUCKET_FULL},
        {"SlowDown", STELE_BUCKET_BUSY},
        {"Throttling", STELE_BUCKET_BUSY},
        {"ThrottlingException", STELE_BUCKET_BUSY},
        {"ThrottledException", STELE_BUCKET_BUSY},
        {"KMS.ThrottlingException", STELE_BUCKET_BUSY},
        {"RequestThrottled", STELE_BUCKET_BUSY},
        {"RequestThrottledException", STELE_BUCKET_BUSY},
        {"RequestLimitExceeded", STELE_BUCKET_BUSY},
        {"BandwidthLimitExceeded", STELE_BUCKET_BUSY},
        {"TooManyRequests", STELE_BUCKET_BUSY},
        {"TooManyRequestsException", STELE_BUCKET_BUSY},
        {"BadDigest", STELE_BUCKET_BUSY}, /* the body was changed on its way */
        {"RequestTimeout", STELE_BUCKET_BUSY},
        {"ConditionalRequestConflict", STELE_BUCKET_BUSY},
        {"OperationAborted", STELE_BUCKET_BUSY},
        {"NotImplemented", STELE_BUCKET_OTHER},
        {"InvalidObjectState", STELE_BUCKET_OTHER},
    };
    for (size_t i = 0; i < STELE_ARRAY_LEN(codes); i++) {
        if (strcmp(code, codes[i].code) == 0)
            return codes[i].cause;
    }
    return STELE_BUCKET_OK;
}

/* Garage and Backblaze B2 report these as AccessDenied, and others a full disk as an internal error. */
static enum stele_bucket_cause cause_of_message(const char *message)
{
    static const struct {
        const char *phrase;
        enum stele_bucket_cause cause;
    } phrases[] = {
        {"quota is reached", STELE_BUCKET_FULL},
        {"quota exceeded", STELE_BUCKET_FULL},
        {"storage cap exceeded", STELE_BUCKET_FULL},
        {"no space left", STELE_BUCKET_FULL},
        {"Forbidden: Invalid signature", STELE_BUCKET_CREDENTIALS},
        {"Forbidden: No such key", STELE_BUCKET_CREDENTIALS},
    };
    for (size_t i = 0; i < STELE_ARRAY_LEN(phrases); i++) {
        if (strcasestr(message, phrases[i].phrase) != NULL)
            return phrases[i].cause;
    }
    return STELE_BUCKET_OK;
}

enum stele_bucket_cause stele_s3_cause(int status, const struct stele_aws_error *error,
                                       const struct stele_s3_headers *headers, int64_t now_ms)
{
    const enum stele_bucket_cause named = cause_of_code(error->code), said = cause_of_message(error->message);
    const bool is_refusal = status == 401 || status == 403;
    /* Some stores report a wrong clock as a wrong signature or as a denial. */
    if (is_refusal && headers->date_ms != 0 && llabs(headers->date_ms - now_ms) > SKEW_MAX_MS)
        return STELE_BUCKET_CLOCK;
    if (named != STELE_BUCKET_OK)
        return named;
    if (status != 429 && said != STELE_BUCKET_OK) /* 429 is about a quota of requests */
        return said;
    if (is_refusal)
        return status == 401 ? STELE_BUCKET_CREDENTIALS : STELE_BUCKET_DENIED;
    if (status == 412)
        return STELE_BUCKET_EXISTS;
    if (status == 507)
        return STELE_BUCKET_FULL;
    if (status == 408 || status == 429 || status >= 500)
        return STELE_BUCKET_BUSY;
    return status / 100 == 3 && headers->region[0] != '\0' ? STELE_BUCKET_REGION : STELE_BUCKET_OTHER;
}
