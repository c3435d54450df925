/* One partition directory of Kafka, and the one that Stele gets in its place. That has links to Kafka's files and a
 * new, empty segment at the end, so that no append has to copy a linked file. */
#ifndef STELE_TAKEOVER_REPLICA_H
#define STELE_TAKEOVER_REPLICA_H

#include "base/uuid.h"
#include "takeover/run.h"

struct takeover_segment {
    int64_t base_offset, end_offset;
    const char *name;     /* of a log, or of a complete swap of the cleaner */
    int64_t bytes;        /* of its valid batches */
    bool is_torn;         /* the file is longer */
    bool has_later_batch; /* and has a valid batch after the invalid one */
    bool has_gap;
    bool has_indexes; /* they can be relied on */
};

struct takeover_replica {
    const char *name; /* TOPIC-PARTITION */
    struct stele_uuid topic_id;
    int64_t recovery_point; /* INT64_MAX after a clean stop */
    int64_t cleaned_offset;
    bool is_compacted; /* by its config or the cleaner's checkpoint */

    /* Set by stele_takeover_survey_replica. */
    struct takeover_names files;
    struct takeover_segment *segments;
    size_t segment_count;
    int64_t end_offset;
    bool has_gap; /* at the start or the end of a segment, or among the batches that were read */
};

/** Finds the segments in `dir` as Kafka's recovery would. It reads those from the recovery point on, and only the last
 * batches of the others. Corruption below the recovery point is a refusal. */
void stele_takeover_survey_replica(struct stele_takeover *run, const char *dir, struct takeover_replica *replica);
/** Refuses the replicas of a log directory that have a segment which begins in a format before Kafka 0.11. Kafka may be
 * running. */
void stele_takeover_check_formats(struct stele_takeover *run, const char *log_dir);
/** Builds the directory of a surveyed replica in `to_parent` from that in `from_parent`. It does not sync. */
void stele_takeover_build_replica(struct stele_takeover *run, const struct takeover_replica *replica,
                                  const char *from_parent, const char *to_parent);
/** Creates an empty segment with its indexes. It does not sync. */
void stele_takeover_new_segment(struct stele_takeover *run, const char *dir, int64_t base_offset);
/** The end offset of the log in `dir`; 0 if there is none. */
int64_t stele_takeover_log_end(struct stele_takeover *run, const char *dir);

#endif
