/* The log directory that a restore fills. It becomes that of a single node, which other nodes can join later. Every
 * function blocks on the disk.
 *
 * The metadata snapshot is written last, when all else is synced. A node refuses a directory without it, so an
 * interrupted restore is never served. It can be continued (restored_stash.h). */
#ifndef STELE_NODE_BACKUP_RESTORED_DIR_H
#define STELE_NODE_BACKUP_RESTORED_DIR_H

#include "node/metadata/metadata_snapshot.h"
#include "storage/dirs/log_dirs.h"

/** The fields are private. */
struct stele_restored_dir {
    struct stele_env *env;
    struct stele_log_dirs *dirs;
    int32_t node_id;
    bool is_continued;
    char cluster_id[STELE_UUID_TEXT_BYTES];
    struct stele_log_points *points;
    int count, capacity;
};

/** OK if `path` is missing or empty, or has an interrupted restore of the snapshot `key`. Errors: EXISTS, IO,
 * NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_restored_dir_check(struct stele_env *env, const char *path, const char *key,
                                                         struct stele_error *error);
/** Checks, creates, locks and formats it. Close it after a failure too. Errors: EXISTS, and as stele_log_dirs_open. */
STELE_MUST_CHECK enum stele_err stele_restored_dir_open(struct stele_restored_dir *dir, struct stele_env *env,
                                                        const char *path, const char *key,
                                                        const struct stele_uuid *cluster_id, int32_t node_id,
                                                        struct stele_error *error);
/** Creates a partition's directory, or with `*out_is_old` takes an earlier attempt's. Errors: as
 * stele_log_dirs_create. */
STELE_MUST_CHECK enum stele_err stele_restored_dir_create(struct stele_restored_dir *dir,
                                                          const struct stele_image_topic *topic, int32_t number,
                                                          char out_path[STELE_PATH_BYTES], bool *out_is_old);
/** That partition's log is closed. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_restored_dir_add(struct stele_restored_dir *dir,
                                                       const struct stele_image_topic *topic, int32_t number,
                                                       int64_t end_offset);
/** Turns `image`, which was read at `at`, into the new cluster's, and stores it. The caller has cleared the tier
 * records that are not to be kept. Errors: IO, NO_SPACE, NO_MEMORY, TOO_LARGE. */
STELE_MUST_CHECK enum stele_err stele_restored_dir_finish(struct stele_restored_dir *dir, struct stele_image *image,
                                                          const struct stele_metadata_point *at);
/** Gives up the lock. A zeroed one is fine. */
void stele_restored_dir_close(struct stele_restored_dir *dir);

#endif
