/* One reading of a source by a task: the topics that the mirror selects or that are bound to it, with their
 * partitions and configs, and whether each can be copied. All of it is in the task's arena, and has been checked. */
#ifndef STELE_NODE_MIRROR_SURVEY_H
#define STELE_NODE_MIRROR_SURVEY_H

#include "node/mirror/definition/selection.h"
#include "node/mirror/definition/topic_configs.h"
#include "node/mirror/task/task.h"

/** A question to the source's leader of a partition (stele_survey_ask_leaders). */
struct stele_leader_question {
    bool is_asked;       /* the response clears it */
    int32_t epoch;       /* OffsetForLeaderEpoch: the one to ask for */
    int32_t found_epoch; /* the source's latest up to that one; -1: none */
    int64_t offset;      /* the result: the high watermark, or the end of that epoch */
};

struct stele_surveyed_topic {
    struct stele_mirror_topic shown; /* `err` says why it is not copied; `partition_count` is the local one if bound */
    bool is_right_missing;           /* `err` names an ACL that the source lacks */
    bool is_deselected; /* it is bound, and the definition does not select it; only known with `checks_rights` */
    bool is_readable;   /* the source has described it, so the rest is set */
    int32_t partition_count, replication_factor;
    int32_t *leader_ids, *leader_epochs;
    struct stele_leader_question *questions; /* NULL: none; otherwise one for each partition */
    bool has_configs;
    struct stele_copied_configs configs;
    bool is_adopted, is_changed; /* by the task: the topic is to be adopted; its records are written */
};

/** How many brokers are asked where the metadata of one may be stale. */
enum { STELE_SURVEY_WITNESSES = 3 };

struct stele_survey_options {
    bool checks_rights; /* the source is asked whether the topics may be read */
    bool is_quick;      /* no configs are read for a topic that is copied with all its partitions */
    bool adopts;        /* configs are also read for local topics that the mirror does not copy yet */
};

struct stele_mirror_survey {
    struct stele_surveyed_topic *topics; /* sorted by name */
    size_t count;
    struct stele_mirror_items unmatched; /* of the patterns of topics: no topic of the source or bound one matches */
    struct kafka_metadata_response_brokers *brokers; /* only their ids */
    size_t broker_count;

    /* Private. */
    struct stele_survey_options options;
    struct stele_config_defaults defaults;
    size_t cursor;
    stele_mirror_step *next;
    int32_t witness_ids[STELE_SURVEY_WITNESSES];
    size_t witness_count;
    struct stele_txn_inquiry *transactions; /* node/mirror/survey/source_transactions.h */
    /* node/mirror/poll/topic_sync.h */
    bool is_dry_run;
    int64_t new_partitions;
    int64_t planned_bytes; /* of the metadata budget, for the earlier turns of a dry run */
    struct stele_error budget_error;
};

/** A wait of the task, after which `task->survey` is the new one. What concerns one topic is that topic's error, not
 * the task's. Errors of the task: those of the source, INVALID_REGULAR_EXPRESSION. */
void stele_survey_read(struct stele_mirror_task *task, struct stele_survey_options options, stele_mirror_step *next);
/** NULL: the survey lacks it. */
struct stele_surveyed_topic *stele_survey_find(const struct stele_mirror_survey *survey, const char *name);
/** Sets a topic's error, unless it has one. */
void stele_survey_refuse(struct stele_mirror_task *task, struct stele_surveyed_topic *topic, enum stele_err err,
                         const char *message);
/** Whether no mirror copies this topic of the source, whatever its pattern. The topic must have a name. */
bool stele_survey_is_internal(const struct kafka_metadata_response_topics *source);
/** What the image says of a bound topic. The name is borrowed from `topic`. */
struct stele_mirror_topic stele_mirror_topic_of(const struct stele_image_topic *topic);
/** Whether the topic's records still come from the source. */
static inline bool stele_mirror_state_follows_source(enum stele_mirror_state state)
{
    return state == STELE_MIRROR_COPYING || state == STELE_MIRROR_TRUNCATING;
}

/** A wait of the task: sends the survey's open questions to the leaders, by LIST_OFFSETS or OFFSET_FOR_LEADER_EPOCH.
 * The task fails unless each gets a result. */
void stele_survey_ask_leaders(struct stele_mirror_task *task, enum stele_source_api api, stele_mirror_step *next);
/** Notes some brokers of a Metadata response as the survey's witnesses. */
void stele_survey_choose_witnesses(struct stele_mirror_task *task, const union kafka_response *response);
/** A wait of the task. A broker that is cut off from its cluster still names itself as a leader, and reports old
 * offsets. The task fails if another broker knows a later leader epoch of a topic that has questions. */
void stele_survey_confirm_leaders(struct stele_mirror_task *task, stele_mirror_step *next);

#endif
