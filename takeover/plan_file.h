/* The plan: what all nodes of a cluster start from. It holds password verifiers.
 *
 * Format, big-endian:
 *   8 bytes   "STELETO2"; release 0.6 wrote "STELETO1"
 *   u32       CRC-32C of all that follows
 *   i8        1 for give-back, 0 for apply
 *   64 bytes  cluster id, with zeros after it
 *   16 bytes  takeover id
 *   i64, i32  `source`; then the same of `target`
 *   i32       min.insync.replicas
 *   9 x i32   `defaults`; not in STELETO1
 *   i32       number of voters; i32 each
 *   batches of Kafka's metadata: for apply all that change something, and for give-back a snapshot */
#ifndef STELE_TAKEOVER_PLAN_FILE_H
#define STELE_TAKEOVER_PLAN_FILE_H

#include "node/metadata/metadata_snapshot.h"
#include "takeover/kafka_state.h"

/** The copy of the plan that was applied, in Stele's metadata directory. */
#define TAKEOVER_PLAN_FILE "kafka-plan"

struct takeover_plan {
    bool is_return;
    bool is_of_0_6;      /* it is converted as by that release, so that give-back restores what that left out */
    char cluster_id[64]; /* Kafka's */
    struct stele_uuid takeover_id;             /* derived from the plan for apply; a plan for give-back repeats it */
    struct stele_metadata_point source;        /* the end of the metadata log that was read */
    struct stele_metadata_point target;        /* the snapshot that is written */
    int32_t min_isr;                           /* of the brokers' files, or Kafka's default */
    int32_t defaults[STELE_TAKEOVER_DEFAULTS]; /* those that are stored for the whole cluster; the others are 0 */
    struct stele_node_set voters;
    struct stele_takeover_bytes batches;
};

/** In the run's arena. */
struct stele_takeover_bytes stele_takeover_plan_encode(struct stele_takeover *run, const struct takeover_plan *plan);
/** Borrows from `file`, and applies the batches to `state` unless that is NULL. False after a refusal. */
bool stele_takeover_plan_decode(struct stele_takeover *run, struct stele_takeover_bytes file,
                                struct takeover_plan *out_plan, struct kraft_state *state);
/** An id that depends only on `base` and the two numbers, so that every node derives the same. */
struct stele_uuid stele_takeover_derive_id(const struct stele_uuid *base, int64_t first, int64_t second);

#endif
