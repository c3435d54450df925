/* The interface to the bucket: the object store of tiered storage and backups. The host backs it with an S3 service
 * or a directory (host/remote/bucket.h); the simulator backs it with one that delays, fails and repeats calls.
 *
 * Invariants
 *  1. `done` is called exactly once for each start, also after a cancel. It runs on the loop of the env that started
 *     the call, never inside `start` or `cancel`. Until then the call and all that it points to, files included, belong
 *     to the bucket. Every call ends: the host has time limits.
 *  2. An object appears whole or not at all. After a successful PUT or DELETE, every GET and LIST sees its effect.
 *  3. A PUT or DELETE that failed or was cancelled may still take effect, also after `done`, and more than once.
 *  4. Calls have no order among each other. A failed call is not retried: the caller does that, with a backoff.
 *  5. Calls never run on the job threads, so a slow bucket delays no sync.
 *  6. Nothing here vouches for the bytes that a GET returns. The caller verifies their CRC.
 *
 * A key is relative to the prefix in remote.storage.url. Every key that a cluster writes or deletes begins with its own
 * id and a slash, so two clusters never write under one prefix, even if they are given the same URL. Copies of one
 * cluster have the same id: see node/core/bucket_claim.h. */
#ifndef STELE_BASE_BUCKET_H
#define STELE_BASE_BUCKET_H

#include "base/env.h"
#include "base/err.h"

enum {
    STELE_BUCKET_KEY_BYTES = 192, /* with the NUL */
    STELE_BUCKET_LIST_MAX = 1000, /* entries of one LIST */
    STELE_BUCKET_TEXT_BYTES = 384,
};

enum stele_bucket_op { STELE_BUCKET_PUT, STELE_BUCKET_GET, STELE_BUCKET_LIST, STELE_BUCKET_DELETE };

/** Why a call failed. The numbers are sent to clients and never change. */
enum stele_bucket_cause {
    STELE_BUCKET_OK = 0,
    STELE_BUCKET_CANCELLED = 1,
    STELE_BUCKET_UNREACHABLE = 2,   /* no connection, a broken one, or a timeout */
    STELE_BUCKET_BUSY = 3,          /* the store throttles or has an internal error */
    STELE_BUCKET_FULL = 4,          /* no space, or a quota */
    STELE_BUCKET_CREDENTIALS = 5,   /* none were found, or they are wrong or expired */
    STELE_BUCKET_CLOCK = 6,         /* this machine's clock is too far from the store's */
    STELE_BUCKET_REGION = 7,        /* the bucket is in another region */
    STELE_BUCKET_DENIED = 8,        /* the credentials lack a right */
    STELE_BUCKET_NO_BUCKET = 9,     /* the bucket or directory does not exist */
    STELE_BUCKET_NO_OBJECT = 10,    /* GET only */
    STELE_BUCKET_EXISTS = 11,       /* PUT with `only_if_absent` */
    STELE_BUCKET_SETUP = 12,        /* libcurl is missing, the certificate is not trusted, or the endpoint is invalid */
    STELE_BUCKET_LOCAL = 13,        /* a part's file could not be read, or memory ran out */
    STELE_BUCKET_CORRUPT = 14,      /* set by the caller: an object has a CRC mismatch or another size than recorded */
    STELE_BUCKET_OTHER = 15,        /* an unexpected response */
    STELE_BUCKET_OTHER_WRITER = 16, /* set by the caller: a copy of this cluster has used the bucket */
    STELE_BUCKET_UNCLAIMED = 17,    /* set by the caller: it is not known yet whether one has */
};

/** A stretch of an object to upload: bytes in memory, or else a range of an open file, which another thread reads. */
struct stele_bucket_part {
    const uint8_t *bytes;
    struct stele_file *file;
    int64_t pos;
    size_t count;
};

struct stele_bucket_entry {
    char key[STELE_BUCKET_KEY_BYTES]; /* whole, with the prefix that was listed */
    int64_t bytes;
    int64_t modified_ms; /* Unix time, by the store's clock */
};

struct stele_bucket_call {
    enum stele_bucket_op op;
    /* Must pass stele_bucket_key_is_valid. For LIST it is a prefix: empty, or a valid key and a slash. */
    char key[STELE_BUCKET_KEY_BYTES];
    void (*done)(struct stele_bucket_call *call);

    struct {
        const struct stele_bucket_part *parts; /* the object is their concatenation */
        int part_count;
        bool only_if_absent; /* some stores ignore it, so no guarantee may rest on it alone */
        bool has_crc;        /* the call fails with LOCAL, and stores nothing, unless the parts have this CRC-32C */
        uint32_t crc;
    } put;
    struct {
        int64_t pos;
        size_t count; /* above 0 */
        uint8_t *into;
        size_t got;           /* result: less than `count` only where the object ends */
        int64_t object_bytes; /* result: the size of the whole object; may be -1 if `got` is 0 */
    } get;
    /* Keys in the order of strcmp, at any depth below the prefix. Invalid keys, which others wrote, are left out. */
    struct {
        char after[STELE_BUCKET_KEY_BYTES]; /* only keys above this text; empty: from the first */
        struct stele_bucket_entry *entries;
        int capacity;  /* 1 to STELE_BUCKET_LIST_MAX */
        int count;     /* result */
        bool has_more; /* result: list again after the last entry; `count` is then above 0 */
    } list;
    /* DELETE has no arguments, and succeeds if the object does not exist. */

    enum stele_bucket_cause cause;      /* result */
    char text[STELE_BUCKET_TEXT_BYTES]; /* result: what failed and the way out, without secrets; empty for OK */

    struct stele_env *env;  /* set by start */
    struct stele_task task; /* the bucket's */
    void *pending;          /* the bucket's */
};

/** One for the process. Any shard may use it. */
struct stele_bucket {
    void (*start)(struct stele_bucket *bucket, struct stele_env *env, struct stele_bucket_call *call);
    /* Makes `done` come soon, with CANCELLED unless the call had ended. Only on the call's loop, before `done`. */
    void (*cancel)(struct stele_bucket *bucket, struct stele_bucket_call *call);
    const char *url; /* for messages */
};

/** Whether `key` fits STELE_BUCKET_KEY_BYTES and consists of names that are joined by single slashes. A name has only
 * ASCII letters, digits and `-_.`, and does not begin with a dot. */
bool stele_bucket_key_is_valid(const char *key);

/** One word in lower case, such as "credentials", for metrics and JSON. An unknown number gives "other". */
const char *stele_bucket_cause_name(enum stele_bucket_cause cause);

/** Sets the call's `cause` and `text`, and returns `cause`. */
enum stele_bucket_cause stele_bucket_fail(struct stele_bucket_call *call, enum stele_bucket_cause cause,
                                          const char *format, ...) STELE_PRINTF(3, 4);

#endif
