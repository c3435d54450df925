/* Replays a partition that this node leads, from its start to its log end. The high watermark of a new leader can be
 * behind records that the previous leader acknowledged, so the replay does not stop there. Reading and replaying run in
 * jobs of about a mebibyte each, and the log's cleaning pauses meanwhile. Call these functions on the partition's
 * shard. */
#ifndef STELE_NODE_COORDINATOR_LOADER_H
#define STELE_NODE_COORDINATOR_LOADER_H

#include "node/partition/operation.h"

struct stele_loader {
    /* Set by the owner before begin. */
    struct stele_shard *shard;
    struct stele_partition_key key;
    int32_t leader_epoch;
    const void *origin; /* the replay includes the queued appends of this origin */
    void *machine;      /* handed over until `done` */
    /** Each record in the log's order, with the header of its batch. That includes markers and aborted records. */
    enum stele_err (*replay)(void *machine, const struct stele_batch_header *header, const struct stele_record *record);
    void (*done)(struct stele_loader *loader); /* never from inside begin */
    bool is_cancelled;                         /* set it to end the load soon */

    /* CANCELLED: it was cancelled, or the leader or the stored batches changed, and nothing is wrong with the log. */
    struct stele_error error;
    int64_t offset; /* of the next record; the log end after a successful load */

    /* Private; zero before the first load. */
    int64_t rewrites, gaps_below;
    bool has_bad_batch; /* the next load reports `bad_offset` to the partition, which then repairs or hands over */
    int64_t bad_offset;
    struct stele_read_op read;
    struct stele_task task;
    struct stele_job job;
};

void stele_loader_begin(struct stele_loader *loader);
/** When the node is freed in the middle of a load. */
void stele_loader_drop(struct stele_loader *loader);

#endif
