/* libstele: partitions and offsets, as consumers and admin calls name them. */
#ifndef STELE_STELE_PARTITIONS_H
#define STELE_STELE_PARTITIONS_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Special values for a `time_ms` argument. */
enum { STELE_OFFSET_LATEST = -1, STELE_OFFSET_EARLIEST = -2, STELE_OFFSET_MAX_TIMESTAMP = -3 };
/* For tiered topics: the start of the local log, the last offset in the bucket, and the first that waits for its
 * upload. The last two give -1 if there is none. They need nodes of release 0.6. */
enum { STELE_OFFSET_EARLIEST_LOCAL = -4, STELE_OFFSET_LATEST_TIERED = -5, STELE_OFFSET_EARLIEST_PENDING_UPLOAD = -6 };

/** In the place of an offset: the group's committed offset, or auto.offset.reset if it has none. */
enum { STELE_OFFSET_COMMITTED = -1000 };

/** A partition and an offset in it. A committed offset is that of the next record to read. */
struct stele_topic_offset {
    const char *topic;
    int32_t partition;
    int64_t offset;
    const char *metadata; /* stored with a commit; NULL: none */
};

/** For stele_group_consumer_assign: resume at the committed offset. An offset of 0 reads the partition again. */
#define STELE_TOPIC_OFFSET_INIT                                                                                        \
    {                                                                                                                  \
        NULL, 0, STELE_OFFSET_COMMITTED, NULL                                                                          \
    }

struct stele_partition_choice {
    const char *topic;
    int32_t partition;
};

struct stele_partition_result {
    const char *topic;
    int32_t partition;
    int code;                        /* 0, or the partition's error */
    const char *text;                /* explains the error, or the loss in an unclean election; otherwise "" */
    int32_t leader_id, leader_epoch; /* of an election; -1 otherwise */
    int64_t lost_first_offset;       /* the first offset that an unclean election lost */
    int64_t lost_end_offset;         /* the offset after the last; -1: none, or unknown */
};

struct stele_partition_results {
    size_t outcome_count;
    const struct stele_partition_result *const *outcomes; /* by topic and partition */
};

STELE_EXPORT void stele_partition_results_free(struct stele_partition_results *outcomes);

#ifdef __cplusplus
}
#endif

#endif
