/* A bucket in a simulated world (base/bucket.h), which any number of processes share. A call takes half of its delay to
 * arrive, takes effect at that moment, and takes the other half to return. Its faults are all that the interface
 * allows. It draws from a stream of its own, so it changes no other choice of a seed. */
#ifndef STELE_CLUSTER_TESTS_SIM_SIM_BUCKET_H
#define STELE_CLUSTER_TESTS_SIM_SIM_BUCKET_H

#include "base/bucket.h"
#include "cluster-tests/sim/runtime/sim_world.h"

enum { SIM_BUCKET_OPS = STELE_BUCKET_DELETE + 1 };

struct sim_object {
    char key[STELE_BUCKET_KEY_BYTES];
    uint8_t *bytes;
    size_t count;
    int64_t modified_ms;
};

/** The owner may change them at any time. The rates are per thousand calls. */
struct sim_bucket_faults {
    int64_t delay_us, jitter_us; /* a call takes the first, and mostly a small part of the second */
    uint32_t failures;           /* the call fails without an effect */
    uint32_t lost_responses;     /* it takes effect and fails */
    uint32_t repeats;            /* a PUT or DELETE takes effect again, or only then, up to `repeat_us` later */
    uint32_t corruptions;        /* a GET returns a wrong bit or too few bytes */
    uint32_t short_pages;        /* a LIST returns fewer entries than fit, but at least one, and sets `has_more` */
    uint32_t false_more;         /* a LIST that has returned the last entry sets `has_more`: the next page is empty */
    uint32_t slow_pages;         /* the result of a LIST takes up to `slow_page_us` longer to return */
    int64_t repeat_us, slow_page_us;
    /* A PUT fails with FULL, and a repeat is dropped, if the objects would then have more bytes. An object that it
     * replaces still counts, as in MinIO. 0: no quota. */
    size_t quota_bytes;
    /* An outage: the calls whose bit, 1 << op, is in `refused_ops` fail with `cause`. Those in `held_ops` wait, and
     * fail after `timeout_us` unless that is 0. */
    unsigned refused_ops, held_ops;
    enum stele_bucket_cause cause;
    int64_t timeout_us;
};

enum { SIM_BUCKET_ALL_OPS = (1 << SIM_BUCKET_OPS) - 1 };

struct sim_bucket {
    struct stele_bucket bucket;
    struct sim_world *world;
    struct stele_prng prng;
    struct sim_bucket_faults faults;
    struct sim_object *objects; /* by key; a test may change their bytes */
    size_t count, capacity;
    struct stele_list calls; /* under way, with the repeats that are still to come */
    int64_t started[SIM_BUCKET_OPS], got_bytes;
    int64_t started_for_pieces[SIM_BUCKET_OPS]; /* without those for a marker, a claim or a snapshot */
    int64_t failed, lost, repeated, corrupted, shortened, slowed, over_quota;
    /* Before a PUT or DELETE takes effect; a DELETE has only the key. May be NULL. */
    void (*changing)(struct sim_bucket *bucket, enum stele_bucket_op op, const struct sim_object *object);
    /* When a call has started. May be NULL. */
    void (*called)(struct sim_bucket *bucket, const struct stele_bucket_call *call);
    void *arg;
};

/** Empty, with a delay of 1 ms and no fault. Set `bucket` of each sim_server before it starts. */
void sim_bucket_init(struct sim_bucket *bucket, struct sim_world *world);
/** Before the world's deinit. */
void sim_bucket_deinit(struct sim_bucket *bucket);
/** The process has died: `done` is not called for its calls. Those that have arrived keep their effect. */
void sim_bucket_forget(struct sim_bucket *bucket, const struct sim_process *process);

/** Valid until the next change. NULL: there is none. */
struct sim_object *sim_bucket_find(struct sim_bucket *bucket, const char *key);
void sim_bucket_remove(struct sim_bucket *bucket, const char *key);
/** The bytes of all objects, as the quota counts them. */
size_t sim_bucket_bytes(const struct sim_bucket *bucket);
/** Executes a call at once and without faults, for a program outside the world. It does not call `done`. */
void sim_bucket_execute(struct sim_bucket *bucket, struct stele_bucket_call *call);

#endif
