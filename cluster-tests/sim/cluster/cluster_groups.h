/* A consumer group in the cluster simulation. Its members use libstele (cluster_groups.c). The checker compares what
 * they were told with the state of the coordinators after each event (cluster_groups_check.c): rules G1 to G6 of
 * docs/dev/invariants.md. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_GROUPS_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_GROUPS_H

#include "cluster-tests/sim/cluster/cluster_run.h"

#define CLUSTER_GROUP_ID "group"

enum { CLUSTER_MEMBERS = 3, CLUSTER_MEMBER_ID_BYTES = 48 };

/** A run with groups has one of each. */
enum cluster_protocol { CLUSTER_NATIVE, CLUSTER_CLASSIC, CLUSTER_PROTOCOLS };

struct cluster_member {
    struct cluster *run;
    int number;
    struct sim_client sim;
    struct stele_prng prng;
    struct stele_group_consumer *consumer;                 /* NULL: it is not running */
    bool holds[CLUSTER_LIVES_MAX][CLUSTER_PARTITIONS_MAX]; /* between the ASSIGNED event and REVOKED or LOST */
    bool has_news;                                         /* it has read a record since its last commit */
};

/** One partition of a commit. Its index is its serial number, which is sent as the metadata. */
struct cluster_group_commit {
    enum cluster_protocol protocol;
    char member_id[CLUSTER_MEMBER_ID_BYTES]; /* "": without membership */
    int32_t generation;                      /* classic: that it was sent with */
    int64_t assigned_us;                     /* classic: since when the member owns the partition; -1: it may not */
    int32_t partition;
    int64_t offset, sent_us;
    int life;        /* of the topic; -1: no coordinator was seen to apply it */
    int64_t log_end; /* its record in __consumer_offsets ends there or later */
    bool is_late;    /* a copy of it was applied after a newer commit, which a retry can cause */
    bool is_halted;  /* it was applied on a node whose metadata log had failed */
};

/** The committed offset of a partition, as the newest coordinator has it. */
struct cluster_group_offset {
    int64_t serial;       /* 0: none, or an automatic commit */
    int64_t newest;       /* the highest serial number known to be in the coordinator's log */
    int64_t acknowledged; /* the highest serial number that must not be lost; 0: none */
    int64_t expired;      /* commits up to this one may have expired */
    /* Automatic commits have no serial number, so their offsets are compared. 0 and no offset count as the same. */
    int64_t applied, highest; /* the coordinator's offset now, and the highest that it has had */
    int64_t ambiguous;        /* commits up to this offset may have been replaced by a lower one */
    int64_t least;            /* acknowledged, and not replaced by a lower one since; strict runs only */
    uint8_t *processed;       /* by offset: a member has read the record */
    int64_t capacity;
};

/** Notes that the coordinator has commit `serial` (0: none), after a load or while it runs. Returns whether the commit
 * is late: the running coordinator has just applied it, and its log already has a newer one. */
static inline bool cluster_group_offset_note_serial(struct cluster_group_offset *offset, int64_t serial, bool is_load)
{
    const bool is_late = !is_load && serial > 0 && serial != offset->serial && serial < offset->newest;
    offset->serial = serial;
    offset->newest = stele_max_i64(is_load ? offset->acknowledged : offset->newest, serial);
    return is_late;
}

struct cluster_groups {
    struct cluster_member members[CLUSTER_MEMBERS];
    struct cluster_classic *classic;
    struct cluster_mixed *mixed; /* NULL: the group has only the members above */
    bool auto_commits, flushes_before_ack, is_topic_tuned, is_done;

    struct cluster_group_commit *commits; /* from 1 on */
    int64_t commit_count, commit_capacity;
    struct cluster_group_offset offsets[CLUSTER_PROTOCOLS][CLUSTER_LIVES_MAX][CLUSTER_PARTITIONS_MAX];

    /* The newest coordinator: the last one that was active in the highest leader epoch. */
    int node;
    int32_t leader_epoch;
    int64_t load_began_ms, first_offset, end_offset; /* first_offset: the log end at the epoch's first load */
    int64_t lost_from, lost_to;                      /* the committed offsets that were lost last */
    bool had_members[CLUSTER_PROTOCOLS];

    /* Its partition of __consumer_offsets. */
    int64_t committed_offset;
    int64_t known_end;      /* the record before it is committed, */
    int32_t known_epoch;    /* and has this leader epoch; -1: not known */
    int64_t high_watermark; /* a coordinator may answer and unload in one event, which hides its committed offset */
    int64_t *appended_at;   /* by offset: book.record_count then */
    int64_t appended_capacity;
    int64_t metadata_offset;   /* up to which elections were looked at */
    bool was_overruled;        /* a client may have forced an election */
    int64_t confused_until_us; /* after a permitted loss, members and coordinator may disagree until then */
};

/** Draws up to CLUSTER_SETTINGS_MAX settings of a node, and returns their number. */
int cluster_groups_draw_node(const struct cluster *run, struct cluster_setting *out_settings);
/** Sets run->groups if the run has a group. */
void cluster_groups_start(struct cluster *run);
/** The members have closed their consumers, after `is_done` was set. */
bool cluster_groups_have_stopped(const struct cluster *run);
void cluster_groups_free(struct cluster *run);

/* cluster_groups_check.c */

struct stele_groups;

/** Committed records were lost lately, so the members and the coordinator may disagree. */
bool cluster_groups_are_confused(const struct cluster *run);
/** NULL: the newest coordinator is gone. */
const struct stele_groups *cluster_groups_newest_machine(const struct cluster *run);
/** After an event of the node. */
void cluster_groups_check(struct cluster_node *node);
/** After a member was assigned partitions. */
void cluster_groups_check_member(const struct cluster_member *member);
/** Returns the serial number of a commit that is about to be sent. */
int64_t cluster_groups_note_commit(struct cluster *run, const char *member_id, const struct stele_topic_offset *offset);
void cluster_groups_note_acknowledged(struct cluster *run, int64_t serial);
/** The same for an automatic commit. */
void cluster_groups_note_automatic(struct cluster *run, const struct stele_topic_offset *commit);
/** The newest coordinator has given a classic member `offset` with `serial`. `acknowledged` is as of the request. */
void cluster_groups_check_fetched(struct cluster *run, int life, int32_t partition, int64_t acknowledged,
                                  int64_t serial, int64_t offset);
void cluster_groups_note_processed(struct cluster *run, int life, int32_t partition, int64_t offset);
/** G4 and G6. If they do not hold yet, says why. */
bool cluster_groups_are_settled(struct cluster *run, char *out_why, size_t bytes);
/** ST11, on the stack of a connected client after the members have stopped. Returns the number of acknowledged commits
 * that it has read back, at most one for each group and partition. */
int64_t cluster_groups_read_back(struct cluster *run, struct sim_client *sim);

#endif
