/* The bucket calls of a verification or a restore, with their retries. All progress comes from these calls, so the work
 * has ended when none is left. After a failure no callback runs any more. */
#ifndef STELE_NODE_BACKUP_BACKUP_IO_H
#define STELE_NODE_BACKUP_BACKUP_IO_H

#include "base/bucket.h"
#include "base/list.h"

struct stele_backup_io {
    struct stele_env *env;
    struct stele_bucket *bucket;
    struct stele_error error; /* the first failure */
    struct stele_list running, waiting;
    bool has_worked;     /* the bucket has served a call */
    int64_t patience_ms; /* for a failing call after that: a minute, unless the caller changes it */
};

struct stele_backup_call {
    struct stele_bucket_call call;
    void (*done)(struct stele_backup_call *call); /* with the cause OK or NO_OBJECT */

    struct stele_backup_io *io; /* the rest is private */
    struct stele_list link;
    int failures;
    int64_t failing_ms, due_ms;
};

void stele_backup_io_init(struct stele_backup_io *io, struct stele_env *env, struct stele_bucket *bucket);
/** A call that fails is repeated for `patience_ms`, whatever the cause: a store that restarts gives all kinds. If the
 * bucket has never served one, an outage gets 3 s and any other cause three attempts. Then the work fails, with
 * UNREACHABLE or IO. */
void stele_backup_io_start(struct stele_backup_io *io, struct stele_backup_call *call);
/** Whether the bucket has the call, or it waits for a retry. False in its `done`, and for a zeroed one. */
bool stele_backup_call_is_under_way(const struct stele_backup_call *call);
/** Ends the work, unless it has failed already, and cancels the calls. */
void stele_backup_io_fail(struct stele_backup_io *io, enum stele_err err, const char *format, ...) STELE_PRINTF(3, 4);

/** Why a call waits for its next attempt; NULL: none does. */
const char *stele_backup_io_trouble(const struct stele_backup_io *io);
bool stele_backup_io_is_busy(const struct stele_backup_io *io);
/** The monotonic ms at which tick is due; INT64_MAX: never. */
int64_t stele_backup_io_deadline(const struct stele_backup_io *io);
void stele_backup_io_tick(struct stele_backup_io *io);

#endif
