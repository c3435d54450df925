/* The owner of a partition's log. It alone changes the state, counts who uses the partition, and grants exclusive use.
 *
 * It calls none of the parts that work on the log. They report to it, and it raises events. The partition settles them
 * in a later turn of the loop (partition_life.c), so no call in this header frees anything or runs another part, and a
 * part checks the state after each wait.
 *
 *   OPENING ---> OPEN ---> DRAINING ---> OPENING           any of these ---> OFFLINE | CLOSED
 *      |         ^  |        ^   |                         any state ------> REMOVED
 *      |         |  v        |   v
 *      +-------> QUARANTINED (quarantine.h) ---> OPENING */
#ifndef STELE_NODE_PARTITION_PARTITION_OWNER_H
#define STELE_NODE_PARTITION_PARTITION_OWNER_H

#include "node/partition/partition.h"

enum stele_partition_event {
    STELE_EVENT_DUE = 1 << 0,      /* a flush is wanted, or the partition may be idle; every event implies it */
    STELE_EVENT_STATE = 1 << 1,    /* its state changed, a hole came or went, or a mover must look again */
    STELE_EVENT_SYNCED = 1 << 2,   /* records or names are on disk */
    STELE_EVENT_RELEASED = 1 << 3, /* exclusive use has ended, or a refetch */
    STELE_EVENT_TRIMMED = 1 << 4,  /* retention has raised the log start offset */
    STELE_EVENT_FAILED = 1 << 5,   /* the log has failed */
    STELE_EVENT_APPENDED = 1 << 6  /* the leader has appended a marker of its own */
};

enum stele_log_holder {
    STELE_HOLDER_NONE,
    STELE_HOLDER_CLEANER, /* replaces sealed segments; appends go on */
    STELE_HOLDER_CUT,     /* a truncation, or a follower that stores compaction marks; nothing is appended */
    STELE_HOLDER_MOVER    /* finishes its copy; no file of the log changes, and operations that would change one wait */
};

struct stele_owner {
    int job_count;   /* jobs and messages under way that point to the partition */
    unsigned events; /* not settled yet; unless 0, `settle_task` is posted or runs */
    enum stele_log_holder holder;
    void (*yield)(struct stele_partition *partition); /* makes the holder end soon; NULL: it does anyway */
    bool has_hole;                                    /* when the log was last checked */
    struct stele_task settle_task, failed_task;
};

/** Raises STELE_EVENT_STATE. If the partition leaves OPEN to come back, its checkpoints stay as they are now. */
void stele_partition__set_state(struct stele_partition *partition, enum stele_partition_life state);
/** What operations get in the present state; OK when it is open. */
enum stele_err stele_partition__state_error(const struct stele_partition *partition);
void stele_partition__raise(struct stele_partition *partition, enum stele_partition_event event);

/** Makes `log`, which may be NULL, the partition's. If it fails, STELE_EVENT_FAILED is raised. */
void stele_partition__take_log(struct stele_partition *partition, struct stele_log *log);
/** Call it after a call to the log that can meet damage, or to act on a failure at once. */
void stele_partition__check_log(struct stele_partition *partition);
/** A pinned slice of its log could not be read: records the damage. Whoever reads the range again meets that. */
void stele_partition__unreadable(struct stele_partition *partition, const struct stele_slice *slice);
/** Takes it offline. If its log has lost files, it is opened again instead. */
void stele_partition_fail(struct stele_partition *partition);
/** Its log has lost files: it drains, and comes back as an incomplete replica. */
void stele_partition__files_lost(struct stele_partition *partition);

/** From `job_begin` to `job_done` the partition and its log are not freed. */
void stele_partition__job_begin(struct stele_partition *partition);
void stele_partition__job_done(struct stele_partition *partition);
/** `job_begin`, and starts the job. */
void stele_partition__run(struct stele_partition *partition, struct stele_job *job);
/** Nothing uses it, waits for it or remains to be settled. */
bool stele_partition_is_idle(const struct stele_partition *partition);

/** Exclusive use, which counts as a job until it is released. False: another holder has it and was asked to yield; try
 * again later. `yield` is also called when the partition leaves OPEN or finds a hole. */
STELE_MUST_CHECK bool stele_partition__claim(struct stele_partition *partition, enum stele_log_holder holder,
                                             void (*yield)(struct stele_partition *partition));
void stele_partition__release(struct stele_partition *partition);

#endif
