/* A partition as one replica of several: the machines of replication on its log.
 *
 * Invariants
 *  1. The shard carries out an update of a machine in the order of its header, and feeds it no other event before its
 *     log changes are done. A cut may have to wait, for a flush whose files it would cut or for checkpoints that must
 *     not name what is cut: until then (`cut`) the machine gets nothing. Answers that come meanwhile are of the
 *     generation before the cut, so they are dropped as the machine would.
 *  2. A state of the metadata log is taken in the order in which it was sent; while a cut waits, or the log is opened,
 *     it waits too.
 * Roles: NONE -> LEADER | FOLLOWER (metadata), LEADER <-> FOLLOWER (metadata), any -> NONE (it is not open). */
#ifndef STELE_NODE_PARTITION_REPLICA_H
#define STELE_NODE_PARTITION_REPLICA_H

#include "base/timing_wheel.h"
#include "node/core/throttle.h"
#include "node/partition/operation.h"
#include "node/partition/partition_checkpoint.h"
#include "replication/fetch_session.h"
#include "replication/follower.h"
#include "replication/leader.h"

struct stele_compaction_update;
struct stele_replica_line;

enum stele_replica_role { STELE_REPLICA_NONE, STELE_REPLICA_LEADER, STELE_REPLICA_FOLLOWER };

/** MARKS removes nothing: it stores compaction marks, for which the machines wait as for a truncation. */
enum stele_replica_cut { STELE_CUT_NONE, STELE_CUT_TRUNCATE, STELE_CUT_RESTART, STELE_CUT_MARKS };

enum { STELE_VISIBLE_MARKS = 16, STELE_FETCHES_IN_FLIGHT = 2 };

/** So many bytes were ever appended when the log ended there. */
struct stele_visible_mark {
    int64_t end_offset, bytes;
};

/** Gets a follower's log start offset into the checkpoint, so that it may be reported to the leader. */
struct stele_start_sync {
    int64_t synced_offset, pending_offset;
    int64_t retry_ms; /* monotonic; after a failed checkpoint, none is requested before */
    struct stele_checkpoint_ask ask;
};

/** Has every data shard drop the ranges that a truncation takes bytes of. */
struct stele_revoke {
    struct stele_visit visit;
    struct stele_truncate_op *truncate;
};

/** The truncation under way (struct stele_truncate_op). */
struct stele_truncation {
    struct stele_truncate_op *op; /* NULL: none */
    struct stele_revoke *revoke;  /* made by the first truncation */
    struct stele_checkpoint_ask lowering;
};

struct stele_replica {
    enum stele_replica_role role;
    int32_t leader_id, leader_epoch, partition_epoch; /* of the last state taken; -1: none */
    int32_t replica_count;
    struct stele_leader leader;
    struct stele_follower follower;

    /* leading */
    struct stele_timer timer;   /* the machine's deadline */
    struct stele_list watchers; /* entries of followers' sessions (node/partition/replica_session.h) */
    struct stele_visible_mark marks[STELE_VISIBLE_MARKS];
    int mark_count;
    bool has_no_epoch_start; /* the index had no memory for it yet */
    int64_t appended_bytes;  /* since start */

    /* following (node/partition/replica_fetcher.h) */
    struct stele_replica_line *line; /* NULL: fetches from nobody */
    struct stele_timer fetch_timer;  /* a delayed fetch */
    int64_t read_ms;                 /* when a consumer last read from here */
    bool is_agreed; /* the leader of this epoch took the log's end for one of its own: below it both are the same */
    bool is_throttled[STELE_THROTTLE_SIDES];
    bool awaits_flush;             /* flush.messages holds the next fetch back */
    int64_t leader_end_offset;     /* as the leader last said it; -1: it said nothing yet */
    int64_t leader_high_watermark; /* with it */
    int64_t doubted_offset;        /* at which what the leader gave could not be used; -1: none */
    int32_t kept_epoch;            /* the last leader epoch for which a refused truncation was logged; -1: none */
    bool is_reporting;             /* a report is on its way to the controller (node/partition/isr_wish.h) */

    /* a cut that waits */
    enum stele_replica_cut cut;
    bool is_cutting; /* `truncate` is under way */
    int64_t cut_offset;
    uint8_t *behind_cut; /* the batches that a restart or marks are for, to be taken afterwards; NULL: none */
    size_t behind_cut_bytes;
    struct stele_follower_update behind_update;
    struct stele_truncate_op truncate;
    struct stele_compaction_marks marks_to_store;
    struct stele_compaction_update *marks_update; /* NULL: `marks_job` does not run */
    struct stele_job marks_job;
    void (*marks_stored)(struct stele_partition *partition, enum stele_err err);
    struct stele_start_sync start_sync;

    struct stele_partition_state state; /* the latest */
    bool has_state;                     /* it arrived and waits to be taken */
};

/* Between the files of the data plane; all on the partition's shard. */

/* The log as the machines see it (partition_view.c). */

/** A role counts only while the partition is open. A follower also rests while it has a hole or a cut waits. */
bool stele_replica__leads(const struct stele_partition *partition);
bool stele_replica__follows(const struct stele_partition *partition);
struct stele_log_view stele_replica__view(const struct stele_partition *partition);
struct stele_epoch_end stele_replica__epoch_end(const struct stele_partition *partition, int32_t epoch);
/** Recovery forgets the epochs that lie wholly in a damaged range. True: this log does not know `epoch`, which the
 * caller has below `offset`, but a damaged range may hold it. The logs are then not known to diverge within the range.
 */
bool stele_replica__may_have_lost_epoch(const struct stele_partition *partition, int32_t epoch, int64_t offset);
/** The offset through which every assigned replica is known to have cleaned. */
int64_t stele_replica__all_cleaned_offset(const struct stele_partition *partition);

/* Roles (partition_replica.c). */

void stele_replica__init(struct stele_partition *partition, const struct stele_partition_state *first);
/** Takes the state that waits, unless the log is not open, is held, or waits for a cut. */
void stele_replica__take_state(struct stele_partition *partition);
/** The partition is not open: as if the replica had not begun, with the state that it has. */
void stele_replica__end(struct stele_partition *partition);
void stele_replica__configured(struct stele_partition *partition);
/** Something of the log moved that was no machine's doing: tells the machine, and looks at what waits. */
void stele_partition__advance(struct stele_partition *partition);

/* Leading (partition_lead.c). */

void stele_replica__init_leading(struct stele_partition *partition);
void stele_replica__lead(struct stele_partition *partition, const struct stele_partition_state *state);
void stele_replica__resign(struct stele_partition *partition);
/** A leading partition was cut, which no metadata asks for: it leads anew. */
void stele_replica__lead_anew(struct stele_partition *partition);
/** The log of a mirror's leader was restarted: it leads on in the same epoch, with the ISR that it knows. */
void stele_replica__lead_restarted(struct stele_partition *partition);
/** In either role: counts the bytes towards what readers see, and wakes the followers' fetches. */
void stele_replica__appended(struct stele_partition *partition, int64_t bytes);
/** Shows the machine the log again; the second also answers what waits, and asks for the sync that it waits for. */
void stele_replica__lead_look(struct stele_partition *partition);
void stele_replica__lead_advance(struct stele_partition *partition);
void stele_replica__lead_configured(struct stele_partition *partition, struct stele_leader_settings settings);
void stele_replica__lead_nodes_changed(struct stele_partition *partition);
void stele_replica__wish_answered(struct stele_partition *partition, const struct stele_isr_answer *answer);
/** A follower's fetch, the first time it is looked at. False: it was refused, or it diverges. */
bool stele_replica__fetched(struct stele_partition *partition, int32_t node_id, int64_t node_epoch,
                            const struct stele_fetch_line *line);
/** A follower's fetch that waits, looked at again. `*out_is_due`: it is answered even without records. */
struct stele_fetch_answer stele_replica__look(struct stele_partition *partition, int32_t node_id, int64_t node_epoch,
                                              const struct stele_fetch_line *line, bool *out_is_due);

/* Following (partition_follow.c). */

/** What an answer brought, its records borrowed: `bytes` may be written to. */
struct stele_replica_answer {
    struct stele_fetch_answer answer;
    uint8_t *bytes;
    size_t count;
};
void stele_replica__follow(struct stele_partition *partition, const struct stele_partition_state *state);
void stele_replica__unfollow(struct stele_partition *partition);
void stele_replica__answered(struct stele_partition *partition, const struct stele_follower_ticket *ticket,
                             const struct stele_replica_answer *answer);
void stele_replica__lost(struct stele_partition *partition, const struct stele_follower_ticket *ticket);
void stele_replica__follow_synced(struct stele_partition *partition);
/** The throttle or flush.messages holds its fetch back; it becomes due by itself. */
bool stele_replica__is_held_back(struct stele_partition *partition);
/** False if a fetch may be held back, which slows the leader only if it waits for each fetch. */
bool stele_replica__may_stream(const struct stele_partition *partition);
/** A consumer reads from this follower: for a while the leader is asked to tell of its high watermark at once. */
void stele_replica__read_from(struct stele_partition *partition);
void stele_replica__follow_configured(struct stele_partition *partition, struct stele_follower_settings settings);
/** Where the leader is to look at what it gives, with the question that is asked now; -1: nowhere. */
int64_t stele_replica__doubted_offset(const struct stele_partition *partition);
void stele_replica__init_following(struct stele_partition *partition);
/** Fetches again, unless it has a reason to wait: its leader's address may be known now, or its log free. */
void stele_replica__follow_again(struct stele_partition *partition);
/** Starts a truncation or a restart. A leader may only restart, and only as a mirror (replication/mirror.h). */
void stele_replica__begin_cut(struct stele_partition *partition, enum stele_replica_cut cut, int64_t offset);
/** Starts a cut of the kind MARKS. */
void stele_replica__await_marks(struct stele_partition *partition, const struct stele_compaction_marks *marks);

/* Cuts (partition_truncate.c, partition_marks.c). */

/** Goes on with a truncation that waited for the end of a flush. */
void stele_partition__truncate_go_on(struct stele_partition *partition);
/** Writes `marks_to_store` in a job, then calls `done`; after an error, possibly at once. */
void stele_replica__store_marks(struct stele_partition *partition,
                                void (*done)(struct stele_partition *partition, enum stele_err err));
/** At the end of the node, before the log is freed. */
void stele_replica__drop_marks(struct stele_partition *partition);

#endif
