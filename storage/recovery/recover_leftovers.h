/* Finishes or undoes the deletions, cleans and swaps that a stop has interrupted. A crash may interrupt that too, and
 * the next start does the rest. Private to recovery. Errors: those of the vfs. A missing file is no error to unlink. */
#ifndef STELE_STORAGE_RECOVER_LEFTOVERS_H
#define STELE_STORAGE_RECOVER_LEFTOVERS_H

#include "storage/recovery/recover_files.h"

/** Lists the directory and reads the compaction state. It completes or drops swaps, and unlinks *.cleaned and temporary
 * files, indexes without a log, and the *.deleted files that the next two do not settle. `error` (may be NULL) names
 * the file. */
STELE_MUST_CHECK enum stele_err stele_leftovers_settle(struct stele_found_files *files, struct stele_error *error);
/** Restores the *.deleted files before the first segment that are wanted, and unlinks the others. */
STELE_MUST_CHECK enum stele_err stele_leftovers_settle_front(const struct stele_found_files *files);
/** Unlinks the *.deleted files beside live segments, once what may be missing of these was rebuilt. */
STELE_MUST_CHECK enum stele_err stele_leftovers_finish_deletions(const struct stele_found_files *files);

/** Renames NAME.swap or NAME.deleted to NAME. */
STELE_MUST_CHECK enum stele_err stele_found_files_make_live(const struct stele_found_files *files, const char *name);
STELE_MUST_CHECK enum stele_err stele_found_files_unlink(const struct stele_found_files *files, const char *name);
STELE_MUST_CHECK enum stele_err stele_found_files_unlink_kind(const struct stele_found_files *files,
                                                              int64_t base_offset, enum stele_file_kind kind);
/** Unlinks the snapshot at `index`, and takes it off the list. */
STELE_MUST_CHECK enum stele_err stele_found_files_drop_snapshot(struct stele_found_files *files, int index);
STELE_MUST_CHECK enum stele_err stele_found_files_sync(const struct stele_found_files *files);

#endif
