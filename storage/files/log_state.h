/* What recovery must know of a log and cannot see in its segments: the file "stele-log-state" in the partition's
 * directory. Kafka and older releases ignore the name. A log gets the file at its first roll at the latest. It is then
 * overwritten in place. Synced writes alternate between two slots; the newer counts. If a full disk refuses even that,
 * the file is replaced by the mark, an empty file "stele-log-state.first=FIRST_BASE".
 *
 * Format of a slot of 512 bytes, big-endian:
 *   u32  CRC-32C of all that follows
 *   i32  version, 0
 *   i64  the ten fields of struct stele_log_state before `damage`, in their order
 *   i64  first offset and end offset of each of the 16 entries of `damage`
 *   i64  aside_committed
 *   i64  first offset and end offset of `deleted_tail`
 *   i64  salvage_id
 *   i64  the owner's partition
 *   the 16 bytes of the owner's topic id; releases before 0.8 ignore the owner, and write zeros
 *   zeros */
#ifndef STELE_STORAGE_LOG_STATE_H
#define STELE_STORAGE_LOG_STATE_H

#include "base/env.h"
#include "base/uuid.h"

#define STELE_LOG_STATE_FILE "stele-log-state"

enum { STELE_LOG_STATE_SLOT_BYTES = 512, STELE_LOG_STATE_DAMAGE_MAX = 16 };

/** The partition that a log belongs to. */
struct stele_log_owner {
    int64_t partition;          /* -1: not known */
    struct stele_uuid topic_id; /* zero: neither field is known */
};

struct stele_log_state {
    int64_t generation;      /* counts the writes; 0: there is no valid file */
    int64_t first_base;      /* of the first segment: those below it are deleted; -1: not known */
    int64_t may_be_old;      /* 1: only one slot was valid, or this is from the mark */
    int64_t first_roll;      /* the lowest base that Stele created by a roll; INT64_MAX: none */
    int64_t cleaned_to;      /* a swap has reached this offset, so there must be a compaction state; 0: none */
    int64_t epochs_checksum; /* of leader-epoch-checkpoint, which has none of its own; 0: not known */

    /* A set-aside that is under way (storage/recovery/set_aside.h). */
    int64_t aside_copy; /* 0: none */
    int64_t aside_from; /* base of the first segment that goes; -1: all go, and the new log begins at first_base */
    int64_t aside_end;

    /* Recovery scans these offsets, and never takes an invalid batch among them for a torn tail. */
    int64_t damage_count;
    struct stele_offset_span {
        int64_t first, end;
    } damage[STELE_LOG_STATE_DAMAGE_MAX];

    int64_t aside_committed; /* while segments are set aside: `committed_offset` of the plan; 0: not known */

    /* Offsets just below the log start offset that had no record to consume. It only explains; all zero: none. */
    struct stele_offset_span deleted_tail;

    int64_t salvage_id; /* a random number by which a salvaged log is told from the one that it replaces; 0: none */

    struct stele_log_owner owner;
};

#define STELE_LOG_STATE_NONE ((struct stele_log_state){.first_base = -1, .first_roll = INT64_MAX})

/** False if the slot is not valid; `*out_state` is then unchanged. */
bool stele_log_state_parse(const uint8_t slot[STELE_LOG_STATE_SLOT_BYTES], struct stele_log_state *out_state);
void stele_log_state_encode(const struct stele_log_state *state, uint8_t out_slot[STELE_LOG_STATE_SLOT_BYTES]);
/** A missing, corrupt or unreadable file gives STELE_LOG_STATE_NONE, with the mark's `first_base` if there is one. If
 * only one slot is valid it may be the older one, so `may_be_old` is set and no set-aside is under way. Errors: IO,
 * NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_state_read(struct stele_vfs *vfs, const char *dir,
                                                     struct stele_log_state *out_state);
/** The same, and the higher `first_base` of the valid slots, or -1. */
STELE_MUST_CHECK enum stele_err stele_log_state_read_slots(struct stele_vfs *vfs, const char *dir,
                                                           struct stele_log_state *out_state,
                                                           int64_t *out_highest_first_base);
/** Makes a state that was read the state of `owner`, if that is known. True if it was another partition's, such as one
 * of an earlier topic with the same name. It is then that of a lost file, but keeps its damage: the segments may have
 * been copied with it. No I/O. */
bool stele_log_state_claim(struct stele_log_state *state, const struct stele_log_owner *owner);
/** For offline tools: reads the state, and claims it for `owner`, whose topic id a valid partition.metadata overrides.
 * `out_is_foreign` gets the result of the claim, and may be NULL. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_state_inspect(struct stele_env *env, const char *dir,
                                                        struct stele_log_owner owner, struct stele_log_state *out_state,
                                                        bool *out_is_foreign);
/** Syncs the file, but not its name. Errors: IO, NO_SPACE, NOT_FOUND, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_state_sync(struct stele_vfs *vfs, const char *dir);
/** Writes the next generation, and with `syncs` makes it and its name durable. If a write finds no space, the file
 * becomes the mark and `generation` is 0, so that the caller may go on without leaving an outdated state. Errors: IO,
 * NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_state_write(struct stele_vfs *vfs, const char *dir,
                                                      struct stele_log_state *state, bool syncs);

/** Whether an entry of `damage` has one of the offsets [first, end). */
bool stele_log_state_is_damaged(const struct stele_log_state *state, int64_t first, int64_t end);
/** Adds [first, end) to an entry that it overlaps, or as a new one, or to the last. False if nothing changed. */
bool stele_log_state_add_damage(struct stele_log_state *state, int64_t first, int64_t end);
/** Forgets the damage outside [first, end). False if nothing changed. */
bool stele_log_state_keep_damage(struct stele_log_state *state, int64_t first, int64_t end);

#endif
