/* Any bytes as a header, an error or a listing of S3: an accepted listing keeps the promises of base/bucket.h. */
#include "base/check.h"
#include "host/remote/s3_listing.h"
#include "host/remote/s3_response.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

/* NULs separate the pages. */
static void check_listing(const uint8_t *bytes, size_t count, enum stele_s3_order order)
{
    struct stele_bucket_entry entries[3];
    struct stele_bucket_call call = {
        .op = STELE_BUCKET_LIST, .key = "c/", .list = {.after = "c/0", .entries = entries, .capacity = 3}};
    struct stele_s3_listing listing;
    char query[STELE_S3_QUERY_BYTES];
    stele_s3_listing_init(&listing, &call, "prod/", order);
    for (size_t at = 0;;) {
        const size_t page_bytes = strnlen((const char *)bytes + at, count - at);
        if (!stele_s3_listing_read(&listing, bytes + at, page_bytes))
            break;
        stele_s3_listing_query(&listing, query);
        STELE_ASSERT(strpbrk(query, " #?\r\n") == NULL);
        at = stele_min_size(at + page_bytes + 1, count);
    }
    if (listing.failure != NULL)
        return;
    STELE_ASSERT(listing.order >= order && call.list.count <= 3 && (!call.list.has_more || call.list.count > 0));
    for (int i = 0; i < call.list.count; i++) {
        STELE_ASSERT(stele_bucket_key_is_valid(entries[i].key) && strncmp(entries[i].key, "c/", 2) == 0);
        STELE_ASSERT(strcmp(entries[i].key, i > 0 ? entries[i - 1].key : "c/0") > 0 && entries[i].bytes >= 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    char *line = strndup(count > 0 ? (const char *)bytes : "", count);
    struct stele_s3_headers headers = {.has_etag = false};
    const struct stele_aws_error error = stele_aws_error_read(bytes, count);
    stele_s3_headers_add(&headers, line);
    free(line);
    STELE_ASSERT(!headers.has_range || (headers.range_pos >= 0 && headers.object_bytes >= 0));
    STELE_ASSERT(error.code[0] == '\0' || stele_aws_is_word(error.code));
    STELE_ASSERT(stele_s3_cause(403, &error, &headers, 0) != STELE_BUCKET_OK);
    for (const char *at = error.message; *at != '\0'; at++)
        STELE_ASSERT(*at >= ' ' && *at <= '~');
    for (int order = STELE_S3_ORDER_UNKNOWN; count > 0 && order <= STELE_S3_ORDER_OTHER; order++)
        check_listing(bytes, count, (enum stele_s3_order)order);
    return 0;
}
