/* When the active controller makes a round with the bucket (bucket_round.h): at its election, soon after a change of
 * the metadata, and once in each remote.upload.interval.ms. Between the rounds, it checks the bucket when someone asks
 * for the backup's state. Everything runs on the control shard. */
#ifndef STELE_NODE_BACKUP_SNAPSHOT_UPLOADER_H
#define STELE_NODE_BACKUP_SNAPSHOT_UPLOADER_H

#include "node/backup/bucket_round.h"
#include "verdict/restore.h"

struct stele_marker_waiter {
    struct stele_list link; /* private */
    void (*done)(struct stele_marker_waiter *waiter);
};

/** The fields are private. Times are monotonic. */
struct stele_snapshot_uploader {
    struct stele_bucket_rounds rounds;
    struct stele_timer timer;
    bool is_checking;            /* the round under way only checks the bucket */
    struct stele_list waiters;   /* for that round */
    struct stele_timer patience; /* of the waiters; armed while there are any */
    int32_t epoch;               /* in which it remembers the rest, with the next; 0: none */
    int64_t fork_id;             /* of the BackupRecord */
    struct stele_round_schedule {
        bool has_begun, was_enabled; /* any round; the latter at the last one */
        int64_t began_ms, took_ms;
        int64_t checked_ms;                  /* when any round last began, or a check ended */
        int64_t backoff_ms;                  /* 0: the last round reached its commit */
        int64_t change_count, upload_offset; /* of the image, when the last round began */
        int64_t changed_offset;              /* the metadata's end at the last round that followed a change */
        int64_t hurried_until_ms;
        enum stele_bucket_cause cause; /* why it failed */
        char failure[STELE_BUCKET_TEXT_BYTES];
    } last;
};

void stele_snapshot_uploader_init(struct stele_snapshot_uploader *uploader, struct stele_active *active);
void stele_snapshot_uploader_deinit(struct stele_snapshot_uploader *uploader);
/** The image, the settings, the controller or the node's phase may have changed. */
void stele_snapshot_uploader_look(struct stele_snapshot_uploader *uploader);

/** The BackupRecord that carries out an action of AlterBackup, at the start of a turn.
 * Errors: INVALID_CONFIG (there is no bucket or backup), INVALID_REQUEST (another writer prevents it). */
STELE_MUST_CHECK enum stele_err stele_snapshot_uploader_alter(const struct stele_snapshot_uploader *uploader,
                                                              enum stele_backup_action action,
                                                              struct stele_backup_record *out_record,
                                                              struct stele_error *error);

/** Call before describing, so that a bucket that was lost since the last round counts as a failure. It checks the
 * bucket at most every 2 s, however many wait. `done` is called once, within 1.5 s and perhaps inside this call, unless
 * the node is freed first. */
void stele_snapshot_uploader_check(struct stele_snapshot_uploader *uploader, struct stele_marker_waiter *waiter);
/** Fills the response, with memory of `arena`. Its topics are the image's, in one writable array. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_snapshot_uploader_describe(const struct stele_snapshot_uploader *uploader,
                                                                 struct stele_arena *arena,
                                                                 struct stele_describe_backup_response *out_response);
/** What the active controller knows of the backup without the leaders. It has no `failure`. */
struct stele_restore_verdict stele_snapshot_uploader_judge(const struct stele_snapshot_uploader *uploader);

#endif
