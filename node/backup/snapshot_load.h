/* Downloads one metadata snapshot of a backup into an image. */
#ifndef STELE_NODE_BACKUP_SNAPSHOT_LOAD_H
#define STELE_NODE_BACKUP_SNAPSHOT_LOAD_H

#include "node/backup/backup_io.h"
#include "node/backup/backup_names.h"

/** A snapshot as a listing shows it. */
struct stele_backup_snapshot {
    struct stele_backup_point point;
    int64_t bytes, modified_ms;
};

/** Unix time at which it was taken. A key from before feature level 8 has none, so the time of its upload counts. */
static inline int64_t stele_backup_snapshot_ms(const struct stele_backup_snapshot *snapshot)
{
    return snapshot->point.is_dated ? snapshot->point.time_ms : snapshot->modified_ms;
}

struct stele_snapshot_load {
    /* Set by the caller, who zeroes the rest. */
    struct stele_backup_io *io;
    const char *home;
    struct stele_image *image;                      /* is emptied first, and is empty after an error */
    void (*done)(struct stele_snapshot_load *load); /* may be NULL */

    /* The result. */
    struct stele_error error; /* OK, NOT_FOUND or CORRUPT */
    int64_t written_ms;       /* Unix time of its first record */

    /* Private. */
    struct stele_backup_call call;
    uint8_t *bytes;
    int reads;
};

/** Errors in `io`: NO_MEMORY, UNSUPPORTED_VERSION. */
void stele_snapshot_load_begin(struct stele_snapshot_load *load, const struct stele_backup_snapshot *snapshot);
/** When its call is not under way. A zeroed one is fine. */
void stele_snapshot_load_deinit(struct stele_snapshot_load *load);

#endif
