/* The inside of the log directories, shared by log_dirs*.c. */
#ifndef STELE_STORAGE_LOG_DIRS_STRUCT_H
#define STELE_STORAGE_LOG_DIRS_STRUCT_H

#include "storage/dirs/log_dirs.h"
#include "storage/files/moved_file.h"
#include "storage/journal/journal.h"

#include <stdatomic.h>

struct stele_log_dir {
    char *path;
    struct stele_file *lock;
    _Atomic bool is_cordoned;
    _Atomic bool is_offline;          /* with the next two: jobs and shards ask and tell too */
    _Atomic int64_t room;             /* free bytes above the reserve as last measured, less what was taken since */
    _Atomic bool has_refused;         /* the disk, a write */
    _Atomic int64_t total_bytes;      /* of the volume; 0: not measured */
    _Atomic bool is_full;             /* as of the last measurement */
    _Atomic bool has_kafka_before;    /* the same; it appears only while the node is stopped */
    _Atomic int low_count;            /* measurements for which it still counts as low on space */
    _Atomic int64_t measured_reserve; /* the reserve at the last measurement */
    int refusal_age;                  /* measurements since the last unexplained refusal, counted down to 0 */
    int hold_length, hold_count;      /* measurements for which that refusal keeps it full; those that are left */
    enum stele_err checkpoint_err;    /* of the last round */
    bool is_stale;                    /* its checkpoints may name partitions that are gone */
    uint32_t cleaner_crc;             /* of the entries of cleaner-offset-checkpoint as last written; 0: not known */
    bool has_properties;
    struct stele_meta_properties properties;
    bool has_bad_properties; /* the file is missing or corrupt, and `properties` are the manifest's */
    int64_t clean_epoch;     /* of the marker that was taken; -1: none */
    int64_t served_epoch;
    bool has_failed_sync; /* in a life that the controller knows of last */
    int partitions;

    struct stele_journal journal;
    bool has_old_journal, has_set_aside_journal; /* at the start */

    struct stele_manifest manifest; /* as found at the start; empty unless it was current */
    struct stele_manifest_files files;
    bool has_outdated_manifest;
    bool has_lost_manifest; /* see stele_log_dirs_has_lost_manifest */
    int64_t generation;     /* of the last update that both files have */
    int64_t failed_updates; /* since then; each has used up a generation */
};

struct stele_log_dirs {
    struct stele_env *env;
    struct stele_log_dir *dirs;
    int count;
    _Atomic int64_t reserve_bytes;
    int32_t node_id;               /* -1: any */
    struct stele_found_log *found; /* by topic, partition, directory */
    int found_count, found_capacity;
    struct stele_found_future *futures;
    int future_count, future_capacity;
    struct stele_moved_list moved; /* what the file says */
    struct stele_found_log *left;  /* of partitions that are elsewhere by it */
    int left_count, left_capacity;
    struct stele_replica_checkpoint replicas; /* as found at the start, and then with the manifests' extents */
    bool has_replica_checkpoint;              /* a valid one was found */
    bool has_bad_manifest;                    /* at the start, one was outdated or had lost a copy */
    struct stele_journal_dir *unreplayed;     /* one for each directory; NULL: the start has left no lease */
};

/** Replays the journals; the first step that changes what a stop left. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__replay(struct stele_log_dirs *dirs, bool is_one_missing,
                                                       struct stele_error *error);
/** Deletes what a rename has condemned. */
void stele_log_dirs__finish_deletions(struct stele_log_dirs *dirs, const char *dir);
/** The name of a partition's directory while it is in a state: ".<32 hex>-delete" and so on behind a topic's name,
 * which is cut where it would not fit. */
enum { STELE_DIR_NAME_BYTES = 256 };
void stele_log_dirs__name(const char *topic, int32_t partition, const char *ending,
                          char out_name[STELE_DIR_NAME_BYTES]);
/** Renames the directory at `path` to topic-partition.<hex>-delete. Nothing to rename is fine. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__condemn_as(struct stele_log_dirs *dirs, int dir, const char *path,
                                                           const char *topic, int32_t partition, const char *hex);
/** Takes what the checkpoints of one directory say of such partitions back. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__forget_in(struct stele_log_dirs *dirs, int dir, const char *topic,
                                                          const struct stele_log_dirs_gone *gone);

/** Returns `err`, with an `error` that names the file of `dir` and the way out. */
static inline enum stele_err stele_log_dirs__file_error(const struct stele_log_dir *dir, const char *name,
                                                        enum stele_err err, struct stele_error *error)
{
    return stele_error_set(error, err, "%.300s/%s: %s%s", dir->path, name, stele_err_text(err),
                           err == STELE_IO ? "; check the disk, and that the node's user owns the directory's files"
                                           : "");
}

/** Room for one more element of an array. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__grow(struct stele_log_dirs *dirs, void **inout_array,
                                                     int *inout_capacity, int count, size_t bytes);

/* Manifests (log_dirs_manifest.c). */

/** Loads the directory's manifest if it is current. The replica checkpoint was read before. Changes no file. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__read_manifest(struct stele_log_dirs *dirs, int at,
                                                              struct stele_error *error);
/** Makes that decision durable: syncs a current manifest, and removes an outdated one. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__settle_manifest(struct stele_log_dirs *dirs, int at,
                                                                struct stele_error *error);
/** Whether the last checkpoint was written with a log directory that this start has not found. */
bool stele_log_dirs__is_one_missing(const struct stele_log_dirs *dirs);
/** Fills in what the manifest says of a partition. False: it has no entry, or one of another topic id. */
bool stele_log_dirs__take_entry(struct stele_log_dirs *dirs, struct stele_found_log *found);
/** Without a manifest: corrects what Kafka's files say of a partition by the replica checkpoint, which has a CRC. */
void stele_log_dirs__bound_import(const struct stele_log_dirs *dirs, struct stele_found_log *found);
/** Gives partition directories that were moved by hand their log start offsets, so that deleted records stay deleted.
 * `was_clean`: the first log directory had its marker. */
void stele_log_dirs__keep_start_offsets(struct stele_log_dirs *dirs, bool was_clean);
/** Puts the manifests' extents into dirs->replicas. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__merge_extents(struct stele_log_dirs *dirs);
/** Sets `served_epoch`, also in a current manifest unless the disk is full. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__record_served(struct stele_log_dirs *dirs, int at, int64_t node_epoch);
/** The manifest's part of stele_log_dirs__forget_in. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__forget_entries(struct stele_log_dirs *dirs, int at, const char *topic,
                                                               const struct stele_log_dirs_gone *gone);

/* A directory's identity (log_dirs_identity.c). */

/** Sets `properties` and `has_properties` from meta.properties, or from the manifest if that file is lost or corrupt.
 * Writes nothing. Errors: CORRUPT (no manifest helps), IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__read_identity(struct stele_log_dirs *dirs, int at, bool has_file,
                                                              struct stele_error *error);
/** Writes meta.properties again if it is still bad. Errors: IO, NO_SPACE. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__restore_identity(struct stele_log_dirs *dirs, int at);
/** Replaces a bad meta.properties if there is room, and sets `served_epoch`. The manifest has been read, and an
 * outdated one is still there. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__settle_identity(struct stele_log_dirs *dirs, int at,
                                                                struct stele_error *error);

/* Moves at a start (log_dirs_move.c). */

/** Reads what the first directory says of moves. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__read_moved(struct stele_log_dirs *dirs, struct stele_error *error);
/** Leaves out what was found of partitions that are elsewhere; a copy that is the partition's is found from now on. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__judge_moved(struct stele_log_dirs *dirs);
/** Ends the moves to a directory that were decided. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__end_moves_to(struct stele_log_dirs *dirs, int dir,
                                                             struct stele_error *error);
/** Condemns what is left in a directory of partitions that are in another one. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__leave_behind(struct stele_log_dirs *dirs, int dir,
                                                             struct stele_error *error);
/** When all directories were seen: takes the lines away that have done their work. */
void stele_log_dirs__forget_moved(struct stele_log_dirs *dirs);
/** A partition is made in a directory: what was said of another holds no more; and one that is offline may have it. */
STELE_MUST_CHECK enum stele_err stele_log_dirs__made_in(struct stele_log_dirs *dirs, int dir,
                                                        const struct stele_uuid *topic_id, int32_t partition);

#endif
