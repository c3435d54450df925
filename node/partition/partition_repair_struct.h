/* The state of a shard's repairer, shared by partition_repair.c and partition_repair_prefix.c. Invariants:
 * partition_repair.h. */
#ifndef STELE_NODE_PARTITION_REPAIR_STRUCT_H
#define STELE_NODE_PARTITION_REPAIR_STRUCT_H

#include "node/partition/partition_repair.h"
#include "proto/link.h"
#include "storage/log/repair.h"
#include "storage/log/repair_prefix.h"

enum { STELE_REPAIR_PIECE_BYTES = 1 << 20 };

enum stele_repair_state { STELE_REPAIR_IDLE, STELE_REPAIR_ASKING, STELE_REPAIR_CLOSING, STELE_REPAIR_WRITING };

struct stele_repairs {
    struct stele_shard *shard;
    struct stele_list waiting; /* partitions that are damaged, or were and must be told of (repair_link) */
    struct stele_timer timer;

    struct stele_partition *partition;
    enum stele_repair_state state;
    int32_t leader_epoch;
    const struct stele_log *log; /* whose ranges they are, and its partition's generation then */
    int64_t generation;
    int64_t first_offset; /* of what is damaged */
    int64_t gaps_below;   /* of the log */
    bool is_compacted;    /* by its policy */
    struct stele_repair *ranges;
    int range_count, at;
    int32_t nodes[STELE_REPLICAS_MAX]; /* in the order in which they are asked */
    int node_count, node_at;
    bool is_any_unknown; /* of those asked for this range */

    /* replacing the prefix from nodes[node_at] */
    struct stele_prefix prefix;           /* its swap is NULL unless a copy is being made */
    int64_t peer_horizon;                 /* its tombstone horizon when the copy began */
    bool has_rebuilt[STELE_REPLICAS_MAX]; /* a copy from that one of `nodes` was tried in this run */
    int64_t wasted_bytes;                 /* of the copies that were discarded in this run */

    struct stele_link link;
    int32_t node_id; /* whose it is */
    struct stele_call call;
    bool is_calling;
    uint8_t *bytes; /* that are to be written */
    size_t count;
    struct stele_job job;
    enum stele_err job_err;
};

/* partition_repair.c */

/** False once the node stops, the leader changes, or the log is truncated or replaced. */
bool stele_repairs__is_current(const struct stele_repairs *repairs);
/** Sends a fetch to nodes[node_at]. False if it cannot be sent. */
bool stele_repairs__fetch(struct stele_repairs *repairs, int64_t offset, int64_t max_bytes);
/** Copies records into `bytes`. False without memory. */
bool stele_repairs__keep(struct stele_repairs *repairs, const uint8_t *records, size_t count);
/** Starts a job, which counts as one of the partition. */
void stele_repairs__run(struct stele_repairs *repairs, void (*work)(struct stele_job *job),
                        void (*done)(struct stele_job *job));
/** Goes on with the next node. `is_unknown`: this one may have the range all the same. */
void stele_repairs__next_node(struct stele_repairs *repairs, bool is_unknown);
/** Closes the log as soon as nothing uses it. */
void stele_repairs__close_log(struct stele_repairs *repairs);
/** Ends the run and reopens the log if the run closed it. Remaining damage is retried with back-off. */
void stele_repairs__finish(struct stele_repairs *repairs);
/** Ends the run of a partition that is removed, offline, or being reopened for another reason. */
void stele_repairs__leave(struct stele_repairs *repairs);

/* partition_repair_prefix.c */

/** Starts to copy the prefix from nodes[node_at], whose last response was `result`. The log is open. */
void stele_rebuild__begin(struct stele_repairs *repairs, const struct stele_fetch_result *result);
/** Takes the response to a fetch; `result` is NULL if none came. */
void stele_rebuild__answered(struct stele_repairs *repairs, const struct stele_fetch_result *result,
                             const uint8_t *records);
/** Commits the complete copy, once the partition is suspended and idle. */
void stele_rebuild__commit(struct stele_repairs *repairs);
/** Ends the swap, if there is one, while no job of it runs. Returns what stele_swap_end returns. */
enum stele_err stele_rebuild__end(struct stele_repairs *repairs);

#endif
