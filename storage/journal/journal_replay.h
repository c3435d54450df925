/* Puts the bytes of a journal back into the segments, before recovery looks at them. It never creates, shortens or
 * removes a segment. It may stop anywhere and run again, with the same result.
 *
 * A lease ends as lost (lease.h) if it is corrupt, if its journal is missing or lacks a frame between the tail and the
 * newest one, or if its segment does not continue into an entry. Valid entries are restored even then, also
 * after a corrupt batch, but not past the end of the segment or after other records than they followed. A journal that
 * has lost only its newest frames looks like a torn one: as with a shortened segment, the manifest reveals that.
 *
 * An entry without a lease is normally one whose segment was synced. That is not certain if no lease names the journal,
 * if a lease is lost, or if a partition or a leased segment is missing. Such a journal is renamed to
 * stele-journal.unreplayed-N. A lease that comes back still finds it there, and nothing changes or removes it.
 *
 * All functions block. */
#ifndef STELE_STORAGE_JOURNAL_REPLAY_H
#define STELE_STORAGE_JOURNAL_REPLAY_H

#include "base/env.h"

/** A replay adds nothing to a segment while less is free, so that the node can still start. */
enum { STELE_JOURNAL_SPARE_BYTES = 256 << 10 };

/** One of a node's log directories. A lease may name the journal of any, if its partition was moved by hand. */
struct stele_journal_dir {
    const char *path;
    bool has_journal;
    bool is_offline;      /* its journal is only read, and its partitions are left alone */
    bool lacks_partition; /* its manifest lists one that was not found, or is too old to tell */
    /* Set by stele_journal_replay_all: */
    bool is_named;         /* a lease names its journal */
    bool is_claimed;       /* the lease of every entry of its journal was found, and none is lost */
    enum stele_err err;    /* why a lease still needs its journal */
    int64_t lacking_bytes; /* of its entries, for which there was no room */
};

/** Whether `name`, in a log directory, is that of a journal that was renamed. */
bool stele_journal_is_set_aside(const char *name);

/** Replays the journals for all partitions, ends their leases, and then removes the journals. One that may still be
 * needed stays, which is traced. `is_partial`: a log directory is offline or missing, and may have further leases.
 * False: some leases remain, for stele_journal_replay_late. */
bool stele_journal_replay_all(struct stele_env *env, struct stele_journal_dir *dirs, int count, bool is_partial);
/** The same for the partition in `dir`; the journals stay. It is cheap to repeat while the disk is full. Errors: IO,
 * NO_SPACE, NO_MEMORY, TOO_LARGE. */
STELE_MUST_CHECK enum stele_err stele_journal_replay_late(struct stele_env *env, const struct stele_journal_dir *dirs,
                                                          int count, const char *dir);
/** Replays for the partition in `dir` from the journals beside it, with the same errors. */
STELE_MUST_CHECK enum stele_err stele_journal_replay_log(struct stele_env *env, const char *dir);

struct stele_journal_need {
    int64_t missing_bytes; /* of entries that their segments do not have */
    int lost_count;        /* leases that the journal cannot serve */
};
/** What a replay would find for `path`: a log directory, a partition's directory, or a file in that. Changes nothing.
 * Errors: IO, NO_MEMORY, TOO_LARGE. */
STELE_MUST_CHECK enum stele_err stele_journal_inspect(struct stele_env *env, const char *path,
                                                      struct stele_journal_need *out_need);

#endif
