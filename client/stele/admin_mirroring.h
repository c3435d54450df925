/* libstele: mirrors. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_MIRRORING_H
#define STELE_STELE_ADMIN_MIRRORING_H

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Mirrors copy topics and group offsets from another cluster, with the same offsets (docs/migrate.md). They need
 * feature level 6 (otherwise STELE_ERR_UNSUPPORTED_VERSION). These calls follow the rules of the other admin calls.
 * STELE_ERR_RESOURCE_NOT_FOUND: there is no such mirror. */

struct stele_mirror_open_txn {
    int64_t producer_id, first_offset;
};

struct stele_mirror_partition_status {
    const char *topic;
    int32_t partition;
    int32_t leader_id, leader_epoch;
    /* "copying", "paused", "retrying", "truncating", "promoting", "promoted"; "no-leader" or "no-report" if nothing is
     * known; or one of the stops: "diverged", "source-deleted", "source-recreated", "tombstones-missed", "bad-batch".
     */
    const char *state;
    bool is_stopped;  /* it copies nothing until an operator acts */
    const char *text; /* the cause of the state and the way out; may be "" */
    int64_t high_watermark, end_offset;
    int64_t source_end_offset, contact_age_ms; /* from the source's last response, and its age */
    int64_t lag_records, lag_bytes, lag_ms;    /* lag_bytes is an estimate */
    int64_t diverged_offset;                   /* a truncation gives up the offsets from here to before end_offset */
    int64_t skipped_records;                   /* the source deleted them before this leader could copy them */
    size_t transaction_count;
    const struct stele_mirror_open_txn *const *transactions; /* the source's open ones, which a promotion aborts */
};

struct stele_mirror_topic_status {
    const char *name;
    /* "copying", "truncating", "promoting" or "promoted"; "pending" if it will be copied; "refused" if it will not. */
    const char *state;
    int code; /* 0, or why it is not copied, or why an action was refused for it */
    const char *text;
    int32_t partition_count;
    size_t ignored_config_count;
    const char *const *ignored_configs; /* set at the source and not copied */
    int32_t replication_factor;         /* that it has here, or will get; 0: not known */
};

/** An item of a mirror's patterns that matches nothing at the source. The items of a pattern are its alternatives
 * outside all parentheses, so "orders|clicks-.*" has two. */
struct stele_mirror_unmatched {
    const char *setting; /* "topics", "groups", "exclude.topics" or "exclude.groups" */
    const char *text;    /* as in the pattern; a name is without its backslashes */
    bool is_name;        /* it has no wildcard */
};

struct stele_mirror_description {
    const char *name;
    const char *bootstrap, *topic_pattern, *group_pattern, *client_config; /* as in stele_mirror_create */
    bool copies_acls, is_paused;
    int64_t bytes_per_s;
    int32_t replication_factor;
    const char *source_cluster_id;
    int poll_code; /* of the last read of the source's topics, configs, group offsets and ACLs */
    const char *poll_text;
    int64_t poll_age_ms;                   /* since the last one without an error */
    bool is_promoted;                      /* as a whole, so it copies no new topic */
    int32_t groups_copied, groups_skipped; /* a skipped group has moved to this cluster */
    size_t topic_count, partition_count;
    const struct stele_mirror_topic_status *const *topics;         /* sorted */
    const struct stele_mirror_partition_status *const *partitions; /* sorted; only with STELE_MIRROR_WITH_PARTITIONS */
    const char *excluded_topic_pattern, *excluded_group_pattern;
    size_t unmatched_count, refused_group_count;
    const struct stele_mirror_unmatched *const *unmatched;
    /* At most 20 groups whose offsets are not copied, because their ids are not 1 to 255 bytes of UTF-8. Each is
     * written as a pattern for exclude.groups. */
    const char *const *refused_groups;
    int32_t hidden_count; /* topics that are left out, because the user may not describe them */
};

struct stele_mirror_descriptions {
    size_t mirror_count;
    const struct stele_mirror_description *const *mirrors; /* sorted */
};

enum { STELE_MIRROR_WITH_PARTITIONS = 1 };

/** Describes the mirror `name`, or with NULL every mirror. STELE_MIRROR_WITH_PARTITIONS asks every node, and lists
 * every partition of every mirrored topic, also those for which no leader reports. */
STELE_EXPORT struct stele_result stele_mirror_describe(struct stele_client *client, const char *name, unsigned with,
                                                       struct stele_mirror_descriptions **out_mirrors);
STELE_EXPORT void stele_mirror_descriptions_free(struct stele_mirror_descriptions *mirrors);

struct stele_mirror_difference {
    /* "records", "behind" (the copy has not reached the source's end), "log-start", "topic", "config", "group", "acl",
     * "group-config", "item" (of a list, which matches nothing), or "unchecked" (a side could not be read). */
    const char *kind;
    const char *topic;
    int32_t partition;
    int64_t offset;
    const char *group_id; /* NULL, unless it concerns a group */
    const char *text;
    /* The name to accept in stele_mirror_promote, such as "group:billing". It need not be unique, and may be "". */
    const char *name;
    bool is_accepted;
};

/** The topics and partitions that a change affects. It is also returned after a refusal, to show the cause, and is NULL
 * only if no node responded. */
struct stele_mirror_outcome {
    const char *source_cluster_id;
    size_t topic_count, partition_count, warning_count;
    const struct stele_mirror_topic_status *const *topics;         /* sorted */
    const struct stele_mirror_partition_status *const *partitions; /* sorted; as they were before the change */
    const char *const *warnings;
    /* Of create and alter, as in stele_mirror_description. The warnings name them too. */
    size_t unmatched_count, refused_group_count;
    const struct stele_mirror_unmatched *const *unmatched;
    const char *const *refused_groups;
    /* Of a promotion or a failover. Not compared: it was refused before that, the topics were promoted already, or the
     * controller runs a release before 0.6. */
    bool is_compared;
    size_t difference_count;
    const struct stele_mirror_difference *const *differences;
};

enum {
    STELE_MIRROR_DRY_RUN = 1, /* check and report, but change nothing */
    /* For create: also mirror the existing topics that share their origin with the source's. That closes them for
     * writes and truncates nothing: partitions with more than the source stop as "diverged". A dry run lists those. The
     * call can be repeated: it replaces the settings of an existing mirror of that name. */
    STELE_MIRROR_FAIL_BACK = 2
};

/** Settings: bootstrap.servers (required: the source's Kafka listeners), topics (required: a regular expression for
 * whole names), groups (.*; "": none), client.config ("": none; the name of a properties file in every node's
 * mirror.config.dir, whose bootstrap.servers must list the mirror's), copy.acls (false), throttle.bytes (0: no limit;
 * per second and node), paused (false), replication.factor (0: the source's, but at most the number of nodes),
 * exclude.topics and exclude.groups ("": none; regular expressions; they need feature level 7, otherwise
 * STELE_ERR_UNSUPPORTED_VERSION). `flags`: STELE_MIRROR_ values added up. `out_outcome` may be NULL.
 * STELE_ERR_DUPLICATE_RESOURCE: the mirror exists. */
STELE_EXPORT struct stele_result stele_mirror_create(struct stele_client *client, const char *name,
                                                     const struct stele_setting *settings, unsigned flags,
                                                     struct stele_mirror_outcome **out_outcome);
/** Replaces the given settings, and keeps the others. */
STELE_EXPORT struct stele_result stele_mirror_alter(struct stele_client *client, const char *name,
                                                    const struct stele_setting *settings, unsigned flags,
                                                    struct stele_mirror_outcome **out_outcome);
/** Refused while the mirror has topics that are not promoted. It deletes no topic. */
STELE_EXPORT struct stele_result stele_mirror_delete(struct stele_client *client, const char *name);

enum {
    STELE_MIRROR_DO_PROMOTE = 1,    /* opens topics for writes; refused while the source grows or the copy differs */
    STELE_MIRROR_DO_FAILOVER = 2,   /* the same without the source; what was not copied is missing */
    STELE_MIRROR_DO_ACCEPT_GAPS = 3 /* partitions that may have missed tombstones continue */
};

/** Starts an action for all of `topics`, or for none. `topics` ends with NULL; NULL itself: all to which it applies.
 * stele_mirror_describe shows when it has finished. */
STELE_EXPORT struct stele_result stele_mirror_act(struct stele_client *client, const char *name, int action,
                                                  const char *const *topics, unsigned flags,
                                                  struct stele_mirror_outcome **out_outcome);
/** STELE_MIRROR_DO_PROMOTE, despite the differences whose names are in `accepted`, which ends with NULL or is NULL.
 * "KIND:*" accepts all of a kind. STELE_ERR_POLICY_VIOLATION: the outcome lists other differences, or the source grows
 * or the copy lags. */
STELE_EXPORT struct stele_result stele_mirror_promote(struct stele_client *client, const char *name,
                                                      const char *const *topics, const char *const *accepted,
                                                      unsigned flags, struct stele_mirror_outcome **out_outcome);
/** Makes the diverged partitions of `topics` (as in stele_mirror_act) give up the records that the source lacks. Call
 * it with STELE_MIRROR_DRY_RUN first, and pass that outcome as `confirmed`. If the truncation would give up an offset
 * that `confirmed` does not list, nothing is changed, and the code is STELE_ERR_POLICY_VIOLATION. NULL lists none. A
 * dry run ignores `confirmed`. */
STELE_EXPORT struct stele_result stele_mirror_truncate(struct stele_client *client, const char *name,
                                                       const char *const *topics,
                                                       const struct stele_mirror_outcome *confirmed, unsigned flags,
                                                       struct stele_mirror_outcome **out_outcome);
STELE_EXPORT void stele_mirror_outcome_free(struct stele_mirror_outcome *outcome);

struct stele_mirror_verdict {
    int64_t topic_count, partition_count, batch_count, bytes, group_offset_count; /* that were compared */
    int64_t compacted_records; /* only one side has them, and compaction explains it */
    int64_t expired_offsets;   /* not compared, because they are below one side's log start */
    int64_t newer_offsets;     /* not compared, because the source got them during the call */
    int64_t moved_offsets;     /* group offsets that are ahead, because the group continues in this cluster */
    size_t difference_count;   /* 0: the two sides agree */
    const struct stele_mirror_difference *const *differences; /* of a partition's records only the first */
    /* What is not compared and is no difference: the mirror's definition leaves it out, or retention has deleted it. */
    size_t omission_count;
    const struct stele_mirror_difference *const *omissions;
    size_t accepted_count; /* of the differences */
};

/** Compares `topics` (as in stele_mirror_act) with the source in both directions: their records, configs and group
 * offsets, the ACLs if the mirror copies them, and with NULL the lists of topics. It waits at most wait_ms for the
 * records that the source had at the start of the call, and again for the rest. It reads every batch of both sides, and
 * keeps at most about 200 MiB. Each request has its own request.timeout.ms. `on_progress` may be NULL; it sees the
 * counts so far, and must not use the client. Differences are no error of the call. */
STELE_EXPORT struct stele_result
stele_mirror_verify(struct stele_client *client, const char *name, const char *const *topics, int wait_ms,
                    void (*on_progress)(void *arg, const struct stele_mirror_verdict *so_far), void *arg,
                    struct stele_mirror_verdict **out_verdict);
/** The same, and marks the differences whose names are in `accepted`, as for stele_mirror_promote. */
STELE_EXPORT struct stele_result
stele_mirror_verify_accepting(struct stele_client *client, const char *name, const char *const *topics,
                              const char *const *accepted, int wait_ms,
                              void (*on_progress)(void *arg, const struct stele_mirror_verdict *so_far), void *arg,
                              struct stele_mirror_verdict **out_verdict);
STELE_EXPORT void stele_mirror_verdict_free(struct stele_mirror_verdict *verdict);

#ifdef __cplusplus
}
#endif

#endif
