/* libstele: the state of partition logs. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_LOGS_H
#define STELE_STELE_ADMIN_LOGS_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

struct stele_segment_description {
    int64_t base_offset;
    int64_t next_offset; /* the next segment's base offset, or the log end offset */
    int64_t bytes;
    int64_t offset_index_bytes, time_index_bytes, txn_index_bytes;
    int64_t first_timestamp, largest_timestamp;
    int64_t modified_ms;
    const char *rolled_because; /* "" for the active one */
    const char *kept_because;
    int64_t delete_at_ms;   /* an estimate from the current retention and write rate */
    int64_t manifest_bytes; /* covered by the checksum in the node's manifest; 0: none yet, or an older node */
};

struct stele_event_description {
    int64_t time_ms;
    const char *kind; /* "roll", "delete", "cut", "damage", "rebuild", "repair", "clean", "recovery" */
    int64_t offset;
    int64_t bytes;
    const char *reason;
};

struct stele_damage_description {
    int64_t first_offset, last_offset;
    int64_t segment_base, pos; /* the segment's base offset, and the byte position in its file */
};

struct stele_bucket_description {
    int64_t up_to; /* inclusive */
    int64_t count;
};

struct stele_histogram_description {
    const char *name;
    int64_t count, sum, max;
    size_t bucket_count;
    const struct stele_bucket_description *const *buckets;
};

struct stele_epoch_description {
    int32_t epoch;        /* a leader epoch */
    int64_t start_offset; /* of its first record */
};

/* A replica as the leader of its partition knows it. */
struct stele_replica_description {
    int32_t node_id;
    bool is_in_sync;
    int64_t log_end_offset;
    int64_t lag;            /* records behind the leader */
    int64_t synced_offset;  /* the records below it are synced to disk */
    int64_t caught_up_ms;   /* the time since it was last caught up */
    int64_t cleaned_offset; /* it has compacted everything below; 0: nothing, or it has not told this leader */
};

/* The compaction of one replica. Offsets are exclusive bounds, times are Unix milliseconds. */
struct stele_compaction_description {
    const char *state;       /* "running", "queued" or "idle" */
    const char *reason;      /* a stable name for why the log is cleaned or not, such as "below_dirty_ratio" */
    const char *explanation; /* the same as a sentence */
    int64_t next_clean_ms;   /* when time alone makes a pass due; -1: not known */
    int64_t cleaned_offset, first_uncleanable_offset; /* the dirty range that may be cleaned */
    int64_t clean_bytes, dirty_bytes;
    int64_t gaps_below;            /* records below it may have been removed */
    int64_t tombstone_horizon;     /* tombstones below it may have been removed */
    int64_t all_cleaned_offset;    /* the lowest cleaned_offset of all assigned replicas */
    int64_t held_tombstone_offset; /* the first tombstone that waits for another replica; -1: none */
    size_t holding_replica_count;
    const int32_t *holding_replicas; /* the nodes that have not cleaned past it */
    int64_t last_clean_ms; /* the end of the last pass since the node started, which the next five describe; -1: none */
    int64_t last_duration_ms, last_bytes_before, last_bytes_after, last_records_removed, last_tombstones_removed;
    int32_t failures; /* passes that have failed in a row */
};

/** A partition's records in the bucket. */
struct stele_tier_description {
    bool is_tiered;                   /* consumers read the bucket below the local log; otherwise it is a backup */
    int64_t start_offset, end_offset; /* of the bucket's records */
    int64_t bytes;
    int64_t local_start_offset;             /* the leader's */
    int64_t waiting_offsets, waiting_bytes; /* committed but not uploaded; the bytes are an estimate */
    const char *failure;                    /* why an upload, a deletion or a recent read has failed; "": none has */
    /* Set after a leader's log ended at superseded_offset while the backup reached superseded_end_offset. The objects
     * of that backup are kept until the Unix time superseded_until_ms, which is INT64_MAX until the cluster has
     * confirmed its clock. All three are 0 if no such objects are kept. */
    int64_t superseded_offset, superseded_end_offset, superseded_until_ms;
    int64_t lost_offset, lost_end_offset; /* objects are missing between these offsets; both are 0 if none are known */
    const char *cause;                    /* of `failure`, as one word such as "denied" or "full"; "ok": none */
    bool is_unverified; /* the bucket may have lost objects, and the audit or the repair has not ended */
};

struct stele_log_description {
    const char *topic;
    int32_t partition;
    int code; /* 0, or why it cannot be described, which `text` explains */
    const char *text;
    const char *directory;
    int32_t leader_epoch;
    int64_t log_start_offset, high_watermark, last_stable_offset, log_end_offset;
    int64_t recovery_point;
    int64_t bytes;
    int32_t segment_total, producer_total;
    int64_t bytes_appended; /* since the node started */
    int64_t appended_ms;    /* the period that bytes_appended covers */
    size_t segment_count, event_count, damage_count, histogram_count;
    const struct stele_segment_description *const *segments;
    const struct stele_event_description *const *events; /* oldest first */
    const struct stele_damage_description *const *damages;
    const struct stele_histogram_description *const *histograms;
    int32_t leader_id;          /* -1: none */
    int64_t epoch_start_offset; /* the first offset of the current leader epoch */
    size_t replica_count;
    const struct stele_replica_description *const *replicas; /* the preferred leader first */
    const struct stele_compaction_description *compaction;   /* NULL: the log is not compacted, and never was */
    size_t epoch_count;
    const struct stele_epoch_description *const *epochs; /* oldest first; with STELE_LOG_WITH_EPOCHS */
    /* NULL: it is neither tiered nor backed up. If it is tiered, log_start_offset covers both tiers, while the bytes
     * and the segments are the local ones. */
    const struct stele_tier_description *tier;
};

struct stele_log_descriptions {
    size_t log_count;
    const struct stele_log_description *const *logs; /* by topic and partition */
};

/* SEGMENTS adds segments, events and corrupt ranges. STATS adds histograms, for which the node reads every batch
 * header. EPOCHS adds the leader epochs. */
enum { STELE_LOG_WITH_SEGMENTS = 1, STELE_LOG_WITH_STATS = 2, STELE_LOG_WITH_EPOCHS = 4 };

/** Describes the leaders' logs and the progress of their followers. A NULL `topic` selects all topics, and `partition`
 * -1 all partitions. `with` is a sum of STELE_LOG_WITH_ flags. */
STELE_EXPORT struct stele_result stele_topic_logs(struct stele_client *client, const char *topic, int32_t partition,
                                                  unsigned with, struct stele_log_descriptions **out_logs);
STELE_EXPORT void stele_log_descriptions_free(struct stele_log_descriptions *logs);

#ifdef __cplusplus
}
#endif

#endif
