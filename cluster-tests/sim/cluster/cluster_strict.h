/* The checker of strict runs. It is told what clients send and receive and what nodes log, and it reads the segment
 * files. It knows nothing of the faults or of the nodes' memory, so it has no exceptions:
 *
 *  ST1. A record that was acknowledged with acks=all is read back at its offset, unless it was deleted or compacted.
 *  ST2. No offset shows two values. An idempotent producer's record is in the log once, and in order.
 *  ST3. No unclean election happens. A consumer that has read a record is reset only because records were deleted.
 *  ST4. In the end every replica is in the ISR, every CRC holds, the replicas are equal, and no set-aside file is left.
 *
 * A violation ends the process (sim_world_fail). Fix it in the product, never here. Every function that takes `strict`
 * does nothing if that is NULL, as it is in other runs. Topic ids are in their text form. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_STRICT_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_STRICT_H

#include "client/stele.h"
#include "cluster-tests/sim/cluster/cluster_outcomes.h"
#include "cluster-tests/sim/runtime/sim_client.h"
#include "cluster-tests/sim/runtime/sim_disk.h"

/** Nodes write it, so ST4 and ST13 apply (cluster_ledger.h), as to the internal topics. */
#define CLUSTER_LETTER_TOPIC "dlq.workers"

struct cluster_ledger;
struct cluster_strict;

/** A topic as a client knows it. A topic that is created again has another id. */
struct cluster_strict_topic {
    const char *name;
    char id[24];
};

/** How a record was sent. Tags count from 0. The tag is the first 8 bytes of the value, or a tombstone's header. */
struct cluster_strict_send {
    int64_t tag;
    int producer;
    int32_t key; /* a small number for the message's key; 0: none */
    int txn;     /* of cluster_outcomes.h; 0: none */
    bool is_acks_all, is_idempotent;
};

/** `outcomes` is borrowed, and NULL without transactions. */
struct cluster_strict *cluster_strict_new(struct sim_world *world, const struct cluster_outcomes *outcomes);
void cluster_strict_free(struct cluster_strict *strict);

void cluster_strict_sent(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                         const struct cluster_strict_send *send, const struct stele_message *message);
void cluster_strict_delivered(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                              const struct stele_delivery *delivery);
void cluster_strict_read(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                         const struct stele_record_view *record);
/** A consumer that has read from the partition was reset. */
void cluster_strict_reset(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                          const struct stele_reset *reset);
/** A client requested the deletion of the offsets below `below`, or set a retention (INT64_MAX). Partition -1: all. */
void cluster_strict_allow_deletion(struct cluster_strict *strict, const char *name, int32_t partition, int64_t below);
/** The bucket has the offsets below `below`, and they are beyond local retention. ST4 leaves them out. */
void cluster_strict_allow_local_deletion(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                                         int32_t partition, int64_t below);
/** The highest such offset, or 0. */
int64_t cluster_strict_local_start(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                                   int32_t partition);
/** A client requested the deletion of the topic. */
void cluster_strict_allow_topic_deletion(struct cluster_strict *strict, const char *name);
/** A node logged an unclean election. */
void cluster_strict_unclean(struct cluster_strict *strict, const char *partition);

/** The result of reading a partition to its end: ST1, and ST2 for idempotent records. `was_read` has `end` entries. */
struct cluster_strict_pass {
    int32_t partition;
    int64_t start, end;
    const bool *was_read;
};
/** Returns the number of acknowledged records that were read back. */
int64_t cluster_strict_check_pass(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                                  const struct cluster_strict_pass *pass);
/** ST1 for the topics that no pass was checked of. */
void cluster_strict_check_topics(struct cluster_strict *strict);

/* cluster_strict_end.c */

/** One partition's files. */
struct cluster_strict_files {
    struct cluster_strict_topic topic;
    int32_t partition;
    int64_t start; /* the local log start offset; what is below does not count */
    bool is_compacted;
    bool doubts_start; /* invalid bytes count as corrupt unless the next batch shows that they lie below `start` */
};

/** Finds the partition's directory on a disk. False: there is none with this topic id. */
bool cluster_strict_find(struct sim_disk *disk, const struct cluster_strict_files *files,
                         char out_dir[STELE_PATH_BYTES]);
/** NULL if both disks hold valid and equal copies: the same bytes, or if compacted the same latest committed value of
 * each key and the same leader epochs. Otherwise a static text that says what is wrong. */
const char *cluster_strict_compare(const struct cluster_strict_files *files, struct sim_disk *a, struct sim_disk *b);

struct cluster_strict_counts {
    int64_t read_back, internal_read_back, letters_read_back; /* records */
    int64_t compared;                                         /* replicas */
};
/** The final check, on the stack of a client that is connected. `disks` is indexed by node id - 1. It waits up to a
 * minute for ST4, and then reads every topic. */
struct cluster_strict_counts cluster_strict_end(struct cluster_strict *strict, struct cluster_ledger *ledger,
                                                struct sim_client *sim, struct sim_disk *const *disks);

/** Memory of the C library, without a limit. */
void cluster_strict_mem_init(struct stele_mem *mem);
/** A hash of bytes that continues `hash`; begin with 0. */
uint64_t cluster_strict_hash(uint64_t hash, const void *bytes, size_t count);

#endif
