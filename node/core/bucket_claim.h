/* Keeps the copies of one cluster from harming each other's objects. A cloned disk, or one that was put back from an
 * archive, has the cluster's id, so the id does not prove who wrote an object.
 *
 * The controller renews a claim, HOME/writers/NUMBER-RANDOM, at its election, soon after a change, and once in each
 * remote.upload.interval.ms. A cluster that finds a claim which its metadata does not know is behind another writer. It
 * stops, and leaves a notice, HOME/writers/stopped-NUMBER-RANDOM, so that the other one keeps the objects of both.
 *
 * Invariants
 *  1. A claim is committed before it is uploaded, and only after a listing without a foreign one. So a claim is foreign
 *     exactly if its number is above that of the latest committed claim, or is the same with another random part.
 *  2. A controller takes the next number only once its claim is stored, so it cannot overtake a writer unseen.
 *  3. A notice has the highest number that its writer saw. It counts unless a later generation has begun.
 *  4. No leader begins an upload until the present controller has listed the claims. A copy has a new controller.
 *  5. Every deletion of pieces or snapshots follows a listing without a foreign claim or a notice that counts.
 * No step needs a conditional PUT. */
#ifndef STELE_NODE_CORE_BUCKET_CLAIM_H
#define STELE_NODE_CORE_BUCKET_CLAIM_H

#include "base/bucket.h"
#include "node/core/context.h"

enum { STELE_BUCKET_HOME_BYTES = 64, STELE_CLAIM_PAGE_ENTRIES = 16 };

/* Identity. `fork_id` is that of the BackupRecord. */

/** The id in the keys of pieces and of the marker. Without a fork, it is zero for a cluster id that is no UUID. */
struct stele_uuid stele_bucket_piece_id(const char *cluster_id, int64_t fork_id);
/** The first name in the keys of snapshots and claims. Without a fork, it is the cluster id if that is a valid name. */
void stele_bucket_home(const char *cluster_id, int64_t fork_id, char out_home[STELE_BUCKET_HOME_BYTES]);

/** On the control shard: tells the data shards what the metadata says. `epoch` is the quorum's. */
void stele_bucket_publish(struct stele_node_context *node, const struct stele_backup_record *record, int32_t epoch);
/** Fails the call with OTHER_WRITER or UNCLAIMED and the way out. `state` is not SOLE. */
void stele_bucket_refuse(struct stele_bucket_call *call, enum stele_writer_state state);

/* Claims. */

struct stele_claim {
    int64_t value; /* as BackupRecord.claim; 0: none */
    bool is_notice;
    int64_t modified_ms; /* by the store's clock */
};

/** What the pages of one listing have shown. Zero it first. */
struct stele_claim_listing {
    struct stele_claim highest[2], notice;              /* the highest first */
    struct stele_claim first[STELE_CLAIM_PAGE_ENTRIES]; /* of the first page that had any */
    int first_count;
    struct stele_bucket_entry entries[STELE_CLAIM_PAGE_ENTRIES];
};

static inline int32_t stele_claim_number(int64_t claim)
{
    return (int32_t)(claim >> 32);
}

void stele_claim_key(const char *home, const struct stele_claim *claim, char out_key[STELE_BUCKET_KEY_BYTES]);
/** False unless stele_claim_key gives `key`, for some home. Leaves `modified_ms` 0. */
STELE_MUST_CHECK bool stele_claim_key_parse(const char *key, struct stele_claim *out_claim);
/** The PUT of a claim or a notice, without `done`. */
struct stele_bucket_call stele_claim_write(const char *home, const struct stele_claim *claim);

/** The first LIST, without `done`. */
struct stele_bucket_call stele_claim_list(const char *home, struct stele_claim_listing *listing);
/** Takes the page that `inout_call` has returned. True: the call now lists the next page that matters to a cluster with
 * the claim `own`, and must be started again. */
STELE_MUST_CHECK bool stele_claim_take_page(struct stele_claim_listing *listing, int64_t own,
                                            struct stele_bucket_call *inout_call);
/** STOPPED, CONTESTED or SOLE, for a cluster with that claim and generation. */
enum stele_writer_state stele_claim_judge(const struct stele_claim_listing *listing, int64_t own, int32_t generation);

/** The record that a controller of `epoch` commits after a listing. `is_stored`: the bucket has record->claim. */
struct stele_backup_record stele_claim_decide(const struct stele_backup_record *record,
                                              const struct stele_claim_listing *listing, int32_t epoch, bool is_stored,
                                              uint32_t random);
/** Whether a cluster that is the sole writer, and has stored record->claim, no longer needs that object. */
bool stele_claim_is_obsolete(const struct stele_backup_record *record, const struct stele_claim *claim);

#endif
