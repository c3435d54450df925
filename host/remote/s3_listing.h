/* One LIST of base/bucket.h as a series of ListObjectsV2 requests. Nothing here does I/O.
 *
 * Invariants
 *  1. A listing ends before the store's last page, or sends start-after to skip keys, only if the store is known to
 *     list by key. Otherwise it reads the whole prefix and keeps the smallest keys above `after`.
 *  2. A store is known to list by key once a truncated page was sorted, and a probe has shown that the store compares
 *     start-after with its keys. Some only search for that very key, in a list that may be sorted by time.
 *  3. One key out of order ends that trust for good.
 *  4. Another order may shift between two requests, and so move a key across the end of a page. Several pages of such a
 *     store are therefore read twice, with the ends in other places. */
#ifndef STELE_HOST_REMOTE_S3_LISTING_H
#define STELE_HOST_REMOTE_S3_LISTING_H

#include "base/bucket.h"

enum {
    STELE_S3_KEY_BYTES = 1024 + 1,
    STELE_S3_TOKEN_BYTES = 4096,
    STELE_S3_PAGE_KEYS = 1000,
    STELE_S3_QUERY_BYTES = 3 * (STELE_S3_TOKEN_BYTES + 2 * STELE_S3_KEY_BYTES) + 100,
};

/** What is known of a store. It only ever changes to a later value. */
enum stele_s3_order { STELE_S3_ORDER_UNKNOWN, STELE_S3_ORDER_BY_KEY, STELE_S3_ORDER_OTHER };

/** The caller may read the first two fields. */
struct stele_s3_listing {
    enum stele_s3_order order;
    const char *failure; /* a static text, or NULL. The call's entries are then not valid */

    struct stele_bucket_call *call;
    const char *prefix;
    char token[STELE_S3_TOKEN_BYTES];      /* of the next page; empty: it begins after `cursor` */
    char cursor[STELE_S3_KEY_BYTES];       /* the greatest key so far, whole and valid or not */
    char previous[STELE_BUCKET_KEY_BYTES]; /* the last valid key */
    bool is_probing, is_second_pass, has_dropped;
    int response_count;
};

/** `prefix` is that of the bucket's URL, which the call's keys lack. Both are borrowed. */
void stele_s3_listing_init(struct stele_s3_listing *listing, struct stele_bucket_call *call, const char *prefix,
                           enum stele_s3_order order);
/** The query of the next request, sorted and encoded as its signature needs it. */
void stele_s3_listing_query(const struct stele_s3_listing *listing, char out_query[STELE_S3_QUERY_BYTES]);
/** Reads the response to that request. True: send another. False: `call->list` has its result, or `failure` is set. */
STELE_MUST_CHECK bool stele_s3_listing_read(struct stele_s3_listing *listing, const void *bytes, size_t count);

#endif
