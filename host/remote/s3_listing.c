#include "host/remote/s3_listing.h"

#include "base/check.h"
#include "base/guard.h"
#include "host/remote/s3_response.h"

#include <stdio.h>

enum { RESPONSES_MAX = 10000 };

/* Sorts before every character of a valid key, so a key and this mark name no object, and skip none. */
#define PROBE_MARK "!"

struct page {
    struct stele_s3_listing *listing;
    char key[STELE_S3_KEY_BYTES]; /* of the object that is being read, like the next two */
    int64_t bytes, modified_ms;
    char token[STELE_S3_TOKEN_BYTES];
    bool is_valid, is_whole, is_truncated;
    bool has_valid_key, has_advanced, is_out_of_order;
};

static void restart(struct stele_s3_listing *listing)
{
    struct stele_bucket_call *call = listing->call;
    const bool skips = listing->order == STELE_S3_ORDER_BY_KEY && call->list.after[0] != '\0';
    (void)snprintf(listing->previous, sizeof(listing->previous), "%s", skips ? call->list.after : "");
    (void)snprintf(listing->cursor, sizeof(listing->cursor), "%s%s", skips ? listing->prefix : "", listing->previous);
    listing->token[0] = '\0';
    listing->has_dropped = false;
    call->list.count = 0;
    call->list.has_more = false;
}

void stele_s3_listing_init(struct stele_s3_listing *listing, struct stele_bucket_call *call, const char *prefix,
                           enum stele_s3_order order)
{
    *listing = (struct stele_s3_listing){.order = order, .call = call, .prefix = prefix};
    restart(listing);
}

void stele_s3_listing_query(const struct stele_s3_listing *listing, char out_query[STELE_S3_QUERY_BYTES])
{
    const bool has_token = !listing->is_probing && listing->token[0] != '\0';
    const int page_keys = listing->is_second_pass && !has_token ? STELE_S3_PAGE_KEYS / 2 : STELE_S3_PAGE_KEYS;
    char *end = out_query;
    if (has_token)
        end = stpcpy(stele_aws_encode(listing->token, stpcpy(end, "continuation-token=")), "&");
    end += snprintf(end, 40, "list-type=2&max-keys=%d", listing->is_probing ? 1 : page_keys);
    if (listing->prefix[0] != '\0' || listing->call->key[0] != '\0')
        end = stele_aws_encode(listing->call->key, stele_aws_encode(listing->prefix, stpcpy(end, "&prefix=")));
    if (listing->is_probing) {
        end = stele_aws_encode(listing->prefix, stpcpy(end, "&start-after="));
        (void)stele_aws_encode(PROBE_MARK, stele_aws_encode(listing->previous, end));
    } else if (!has_token && listing->cursor[0] != '\0') {
        (void)stele_aws_encode(listing->cursor, stpcpy(end, "&start-after="));
    }
}

/* A page. */

/* The entries stay sorted, and are the smallest keys so far. A store may name a key twice. */
static void keep(const struct page *page, const char *key)
{
    struct stele_bucket_call *call = page->listing->call;
    struct stele_bucket_entry *entries = call->list.entries;
    int at = call->list.count;
    while (at > 0 && strcmp(entries[at - 1].key, key) > 0)
        at--;
    if (at > 0 && strcmp(entries[at - 1].key, key) == 0)
        return;
    if (call->list.count == call->list.capacity)
        page->listing->has_dropped = true;
    else
        call->list.count++;
    if (at == call->list.count)
        return;
    memmove(&entries[at + 1], &entries[at], (size_t)(call->list.count - 1 - at) * sizeof(*entries));
    entries[at] = (struct stele_bucket_entry){.bytes = page->bytes, .modified_ms = page->modified_ms};
    memcpy(entries[at].key, key, strlen(key));
}

static bool add_object(struct page *page)
{
    struct stele_s3_listing *listing = page->listing;
    const struct stele_bucket_call *call = listing->call;
    const size_t prefix_bytes = strlen(listing->prefix);
    const char *key = page->key + prefix_bytes;
    if (page->bytes < 0 || page->modified_ms < 0 || page->key[0] == '\0')
        return false;
    if (strncmp(page->key, listing->prefix, prefix_bytes) != 0 ||
        (strncmp(key, call->key, strlen(call->key)) != 0 && STELE_GUARD(961)))
        return false;
    if (!listing->is_probing && strcmp(page->key, listing->cursor) > 0) {
        memcpy(listing->cursor, page->key, sizeof(listing->cursor));
        page->has_advanced = true;
    }
    if (!stele_bucket_key_is_valid(key))
        return true;
    const int step = strcmp(key, listing->previous);
    page->has_valid_key = true;
    page->is_out_of_order |= step < 0 || (step == 0 && listing->is_probing);
    if (listing->is_probing)
        return true;
    memcpy(listing->previous, key, strlen(key) + 1);
    if (strcmp(key, call->list.after) > 0)
        keep(page, key);
    return true;
}

static void on_element(void *arg, const char *path, const char *text)
{
    struct page *page = arg;
    if (strcmp(path, "/ListBucketResult") == 0) {
        page->is_whole = true;
    } else if (strcmp(path, "/ListBucketResult/IsTruncated") == 0) {
        page->is_truncated = strcmp(text, "true") == 0;
    } else if (strcmp(path, "/ListBucketResult/NextContinuationToken") == 0 && strlen(text) < sizeof(page->token)) {
        memcpy(page->token, text, strlen(text) + 1);
    } else if (strcmp(path, "/ListBucketResult/Contents/Key") == 0 && strlen(text) < sizeof(page->key)) {
        memcpy(page->key, text, strlen(text) + 1);
    } else if (strcmp(path, "/ListBucketResult/Contents/Size") == 0) {
        page->is_valid &= stele_s3_number_read(text, '\0', &page->bytes) != NULL;
    } else if (strcmp(path, "/ListBucketResult/Contents/LastModified") == 0) {
        page->is_valid &= stele_aws_time_read(text, &page->modified_ms);
    } else if (strcmp(path, "/ListBucketResult/Contents") == 0) {
        page->is_valid &= add_object(page);
        page->key[0] = '\0';
        page->bytes = page->modified_ms = -1;
    }
}

/* What follows a page. Each function returns as stele_s3_listing_read does. */

static bool fail(struct stele_s3_listing *listing, const char *why)
{
    listing->failure = why;
    return false;
}

/* The store has more pages. */
static bool go_on(struct stele_s3_listing *listing)
{
    struct stele_bucket_call *call = listing->call;
    if (listing->order == STELE_S3_ORDER_OTHER && listing->token[0] == '\0')
        return fail(listing, "the store neither lists its keys in order nor gives a continuation token, so no listing "
                             "is complete; use another store");
    call->list.has_more = call->list.count > 0 && (listing->order == STELE_S3_ORDER_BY_KEY || !STELE_GUARD(1700));
    return !call->list.has_more;
}

static bool after_probe(struct stele_s3_listing *listing, const struct page *page)
{
    listing->is_probing = false;
    if (page->has_valid_key)
        listing->order = page->is_out_of_order && STELE_GUARD(1701) ? STELE_S3_ORDER_OTHER : STELE_S3_ORDER_BY_KEY;
    if (listing->order == STELE_S3_ORDER_BY_KEY && listing->call->list.count == 0)
        restart(listing);
    return go_on(listing);
}

static bool after_last_page(struct stele_s3_listing *listing)
{
    const bool had_pages = listing->token[0] != '\0';
    if (listing->order == STELE_S3_ORDER_OTHER && had_pages && !listing->is_second_pass && STELE_GUARD(1706)) {
        listing->is_second_pass = true;
        listing->token[0] = listing->cursor[0] = '\0';
        return true;
    }
    listing->call->list.has_more = listing->has_dropped;
    return false;
}

static bool after_page(struct stele_s3_listing *listing, const struct page *page)
{
    const bool was_trusted = listing->order == STELE_S3_ORDER_BY_KEY;
    if (page->is_out_of_order)
        listing->order = STELE_S3_ORDER_OTHER;
    if (page->is_out_of_order && was_trusted && STELE_GUARD(1702)) {
        restart(listing);
        return true;
    }
    if (!page->is_truncated)
        return after_last_page(listing);
    if (page->token[0] != '\0' ? strcmp(page->token, listing->token) == 0 : !page->has_advanced)
        return fail(listing, "a truncated page of ListObjectsV2 has no new continuation token, so the listing cannot "
                             "go on; check the endpoint");
    memcpy(listing->token, page->token, sizeof(listing->token));
    listing->is_probing = listing->order == STELE_S3_ORDER_UNKNOWN && page->has_valid_key;
    return listing->is_probing || go_on(listing);
}

bool stele_s3_listing_read(struct stele_s3_listing *listing, const void *bytes, size_t count)
{
    struct page page = {.listing = listing, .bytes = -1, .modified_ms = -1, .is_valid = true};
    STELE_ASSERT(listing->failure == NULL);
    if (!stele_xml_read(bytes, count, on_element, &page) || !page.is_valid || !page.is_whole)
        return fail(listing, "the response is not a valid page of ListObjectsV2; check the endpoint");
    const bool needs_more = listing->is_probing ? after_probe(listing, &page) : after_page(listing, &page);
    if (needs_more && ++listing->response_count == RESPONSES_MAX)
        return fail(listing, "the listing has not ended after 10000 pages; if the bucket is versioned, add a lifecycle "
                             "rule that removes expired delete markers");
    return needs_more;
}
