/* What only Kafka's directories and those of older releases need. A log that the manifest lists, and that this release
 * has written, enters none of it unless it has *.swap files and no compaction state. Private to recovery. Errors: those
 * of the vfs, NO_MEMORY. */
#ifndef STELE_STORAGE_RECOVER_IMPORT_H
#define STELE_STORAGE_RECOVER_IMPORT_H

#include "storage/recovery/recover.h"

/** For *.swap files without a compaction state: completes or drops them by Kafka's rules, and lists again. */
STELE_MUST_CHECK enum stele_err stele_import_swaps(struct stele_found_files *files);
/** Without a manifest entry: distrusts the state file if release 0.4, which keeps none, has run since. */
void stele_import_state(struct stele_log_facts *facts);
/** With STELE_RESCAN_FILE, after the scan: stores the epochs and unlinks that file. A full disk is no error. */
STELE_MUST_CHECK enum stele_err stele_import_end_rescan(struct stele_recovery *rec);

/** Without a compaction state, and with segments that Stele did not roll: below which offset gaps are legal. */
int64_t stele_import_gaps_below(const struct stele_recovery *rec);
/** Once the end of such a log is settled: lists its gaps in log->compaction. */
STELE_MUST_CHECK enum stele_err stele_import_list_gaps(struct stele_recovery *rec);

/** Without a manifest entry: trusts the file of epochs if the state file has its checksum, as release 0.5 keeps it. */
STELE_MUST_CHECK enum stele_err stele_import_epoch_checksum(struct stele_recovery *rec);
/** Without a manifest entry: trusts that file below `end` if the batches agree. Reads two headers for each epoch. */
STELE_MUST_CHECK enum stele_err stele_import_epochs(struct stele_recovery *rec, int64_t end);
/** Without a manifest entry, or in damage that an import may have found: compares a batch of the main scan with that
 * file. Further errors: CORRUPT (this batch alone contradicts the file, and is damage). */
STELE_MUST_CHECK enum stele_err stele_import_confirm_epoch(struct stele_recovery *rec, int at,
                                                           const struct stele_scanned *batch);

#endif
