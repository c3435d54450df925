/* Lets a restore continue after an interruption. While it runs, the log directory has the directory stele-restore:
 *
 *   snapshot           the key of the snapshot that is being restored
 *   TOPIC_ID.N.lost    the bucket lacked records of that partition, so its log is not continued
 *   TOPIC-N            a log of an earlier attempt that has not had its turn yet
 *
 * Invariants
 *  1. Only a directory with that key and without a metadata log is continued, so no node has ever served it.
 *  2. A partition is marked as lost before its log shows the loss, so every attempt reports it.
 * Every function blocks on the disk. Errors of all: IO, NO_SPACE, NO_MEMORY, TOO_LARGE. */
#ifndef STELE_NODE_BACKUP_RESTORED_STASH_H
#define STELE_NODE_BACKUP_RESTORED_STASH_H

#include "base/bucket.h"
#include "node/metadata/metadata_image.h"

#define STELE_RESTORED_STASH "stele-restore"

/** The key of the interrupted restore in the log directory `path`. Errors: NOT_FOUND (there is none). */
STELE_MUST_CHECK enum stele_err stele_restored_stash_key(struct stele_env *env, const char *path,
                                                         char out_key[STELE_BUCKET_KEY_BYTES]);
/** Begins one for a new restore. */
STELE_MUST_CHECK enum stele_err stele_restored_stash_create(struct stele_env *env, const char *path, const char *key);
/** Moves the logs of an interrupted restore into it, and leaves the directory unformatted. Errors: LOCKED. */
STELE_MUST_CHECK enum stele_err stele_restored_stash_fill(struct stele_env *env, const char *path);
STELE_MUST_CHECK enum stele_err stele_restored_stash_mark_lost(struct stele_env *env, const char *path,
                                                               const struct stele_image_topic *topic, int32_t number);
/** Moves a partition's log back, to `out_dir`. Errors: NOT_FOUND (it has none that can be continued). */
STELE_MUST_CHECK enum stele_err stele_restored_stash_take(struct stele_env *env, const char *path,
                                                          const struct stele_image_topic *topic, int32_t number,
                                                          char out_dir[STELE_PATH_BYTES]);
/** Deletes it with all that it still has. */
STELE_MUST_CHECK enum stele_err stele_restored_stash_delete(struct stele_env *env, const char *path);

#endif
