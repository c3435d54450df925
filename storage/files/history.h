/* Why segments came and went: one small append-only text file beside the segments, "stele-history", a line an event:
 * wall_ms SP kind SP offset SP bytes SP reason; a clean adds SP end_offset SP bytes_before, and a deletion may add SP
 * end_offset. Recovery adds SP "case=" name. Every release ignores further words. Releases that keep stele-log-state
 * begin each line with "0" and end it with SP "+", so that a torn one is known as theirs too. Kafka ignores the name
 * (no dot). Kept short: above 1 MiB the older half is dropped. The file has no checksum and is not synced, so it only
 * explains. */
#ifndef STELE_STORAGE_HISTORY_H
#define STELE_STORAGE_HISTORY_H

#include "base/env.h"

#define STELE_HISTORY_FILE "stele-history"

/* STELE_REASON(NAME, "text") */
#define STELE_REASONS(R)                                                                                               \
    R(SIZE, "segment.bytes reached")                                                                                   \
    R(TIME, "segment.ms reached")                                                                                      \
    R(OFFSET_INDEX_FULL, "offset index full")                                                                          \
    R(TIME_INDEX_FULL, "time index full")                                                                              \
    R(OFFSET_RANGE, "offset beyond the range of an index entry")                                                       \
    R(RETENTION_ALL, "every segment was to be deleted")                                                                \
    R(RETENTION_TIME, "retention.ms breached")                                                                         \
    R(RETENTION_SIZE, "retention.bytes breached")                                                                      \
    R(LOG_START, "below the log start offset")                                                                         \
    R(TORN_TAIL, "torn or invalid batch at the end")                                                                   \
    R(TRUNCATED, "truncated by the replica")                                                                           \
    R(AFTER_CUT, "follows a cut segment")                                                                              \
    R(DAMAGE, "invalid batch below the recovery point")                                                                \
    R(APPEND_FAILED, "append failed")                                                                                  \
    R(INDEX_MISSING, "index missing")                                                                                  \
    R(INDEX_WRONG, "index disagrees with the log")                                                                     \
    R(SNAPSHOT, "a snapshot of the metadata was taken")                                                                \
    R(REPAIRED, "fetched from another replica")                                                                        \
    R(COMPACTED, "compacted")                                                                                          \
    R(GAP, "the log ended in a gap that compaction left")                                                              \
    R(SET_ASIDE, "set aside to be fetched again")

enum stele_reason {
#define R(name, text) STELE_REASON_##name,
    STELE_REASONS(R)
#undef R
        STELE_REASON_COUNT
};
const char *stele_reason_text(enum stele_reason reason);

enum stele_history_kind {
    STELE_HISTORY_ROLL,
    STELE_HISTORY_DELETE,
    STELE_HISTORY_CUT,
    STELE_HISTORY_DAMAGE,
    STELE_HISTORY_REBUILD,
    STELE_HISTORY_REPAIR,
    STELE_HISTORY_CLEAN /* a swap replaced segments */
};

/** "roll", "delete", "cut", "damage", "rebuild", "repair", "clean". */
const char *stele_history_kind_name(enum stele_history_kind kind);

enum { STELE_RECOVERY_CASE_BYTES = 24 };

struct stele_history_event {
    int64_t wall_ms;
    enum stele_history_kind kind;
    int64_t offset; /* new base, deleted base, first offset cut, damaged or repaired */
    int64_t bytes;  /* of the deleted segment, the cut or the range */
    enum stele_reason reason;
    /* CLEAN: [offset, end_offset) took `bytes_before`, and now takes `bytes`. DELETE from the front: `end_offset` is
     * the base of the next segment; 0: not known. */
    int64_t end_offset, bytes_before;
    char recovery_case[STELE_RECOVERY_CASE_BYTES]; /* the row of storage/recovery/recover_table.c; empty: none */
};

/** Appends a line; not synced. A failure is returned but never fails the operation that it records. */
STELE_MUST_CHECK enum stele_err stele_history_append(struct stele_env *env, const char *dir,
                                                     const struct stele_history_event *event);
/** Creates the file if it is missing; not synced. */
STELE_MUST_CHECK enum stele_err stele_history_create(struct stele_env *env, const char *dir);
/** Whether an older release wrote the last event. False also if that cannot be read. */
bool stele_history_is_foreign(struct stele_env *env, const char *dir);
/** Calls `each` for every whole line; lines that do not parse are skipped. A missing file is empty. */
STELE_MUST_CHECK enum stele_err stele_history_read(struct stele_env *env, const char *dir,
                                                   void (*each)(void *arg, const struct stele_history_event *event),
                                                   void *arg);

#endif
