/* What an operator or a faulty tool does to the files of one replica, on a simulated disk. The changes are durable at
 * once and bypass the disk's faults. A running node keeps the files that it has open, as on Linux. */
#ifndef STELE_CLUSTER_TESTS_SIM_SIM_FILE_LOSS_H
#define STELE_CLUSTER_TESTS_SIM_SIM_FILE_LOSS_H

#include "cluster-tests/sim/runtime/sim_disk.h"

/** Scripts name these by number: append only. */
enum sim_file_loss {
    SIM_LOSS_DIRECTORY,      /* removed */
    SIM_LOSS_ALL_FILES,      /* the directory is emptied */
    SIM_LOSS_ALL_SEGMENTS,   /* every .log file is removed */
    SIM_LOSS_OTHER_FILES,    /* every file but those is removed */
    SIM_LOSS_FIRST_SEGMENT,  /* removed, with its indexes */
    SIM_LOSS_MIDDLE_SEGMENT, /* likewise */
    SIM_LOSS_LAST_SEGMENT,   /* likewise */
    SIM_LOSS_FIRST_EMPTIED,  /* the first .log file is truncated to 0 bytes */
    SIM_LOSS_MIDDLE_HALVED,  /* a .log file in the middle is truncated to half its size */
    SIM_LOSS_LAST_HALVED,    /* likewise the last one */
    SIM_LOSS_OLDER_COPY,     /* the directory is replaced by that of the backup */
    SIM_LOSS_OLDER_FILES,    /* the backup's files are copied over those in the directory */
    SIM_LOSS_COUNT
};

/** `dir` is a partition's directory and `backup` an earlier sim_disk_copy, or NULL. False, and nothing is changed, if
 * the directory has no segment, or if `loss` needs a backup and there is none with the same topic id. */
bool sim_lose_files(struct sim_disk *disk, const char *dir, enum sim_file_loss loss, struct sim_disk *backup);
/** Shortens the file to `bytes`, or removes it if that is -1. A process that appends at the old end leaves a hole, so
 * the disk's audit then allows reads of unwritten bytes in files with its suffix. */
void sim_shorten_file(struct sim_disk *disk, const char *path, int64_t bytes);
/** Copies the file of `backup` to the same path of `disk`, where its directory must exist. */
void sim_restore_file(struct sim_disk *disk, const char *path, struct sim_disk *backup);
/** -1 if it is missing or a directory. */
int64_t sim_file_bytes(struct sim_disk *disk, const char *path);
/** Replaces the files of `dir`, which is created if its parent exists, by those of a directory of another disk. */
void sim_replace_files(struct sim_disk *disk, const char *dir, struct sim_disk *from, const char *from_dir);

#endif
