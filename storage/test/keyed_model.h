/* A model of a compacted log: every record that was appended, and the oracles that a cleaned log has to satisfy.
 *
 * Records are written as letters: "a" is a value for key a, "A" is its tombstone, and "." has no key. Values, headers
 * and timestamps are drawn. Batches are appended as a follower appends them. */
#ifndef STELE_STORAGE_TEST_KEYED_MODEL_H
#define STELE_STORAGE_TEST_KEYED_MODEL_H

#include "base/test/support.h"
#include "storage/log/log.h"

enum { KEYED_KEYS = 26, KEYED_PRODUCERS = 5 }; /* producers 1 and 2 are idempotent, 3 and 4 transactional */

struct keyed_batch {
    struct stele_batch_header header; /* as appended */
    int first_record;
    int64_t appended_ms;
    bool is_commit;                            /* of a marker */
    bool is_present, is_aborted, is_undecided; /* as of the last check */
};

struct keyed_record {
    int64_t offset;
    int batch;
    char letter; /* '!' for a marker */
    uint32_t digest;
    bool is_present; /* as of the last check */
};

struct keyed_model {
    struct stele_test_mem mem; /* its own, so that it works while the log's allocations fail */
    struct stele_prng prng;
    struct keyed_batch *batches;
    struct keyed_record *records;
    int batch_count, record_count;
    int32_t epoch;
    int keys; /* that keyed_append_random draws from */
    int value_bytes_max;
    bool has_been_full;  /* so a pass may have cleaned a segment and left an earlier one */
    int64_t horizon_max; /* the highest tombstone horizon that a pass was given */
    int64_t trusted_ms;  /* the latest trusted time that a pass was given */
    char text[2048];
};

struct keyed_spec {
    const char *records;
    enum stele_codec codec;
    int producer; /* 0: none */
    bool is_log_append_time;
    int64_t gap; /* offsets left out before it */
};

void keyed_init(struct keyed_model *model, uint64_t seed);
void keyed_deinit(struct keyed_model *model);

/* The model takes a batch before the log does: after an error, call keyed_adopt once the log is open. */
enum stele_err keyed_append(struct keyed_model *model, struct stele_log *log, const struct keyed_spec *spec);
enum stele_err keyed_end_txn(struct keyed_model *model, struct stele_log *log, int producer, bool is_commit);
/** Data, a marker, and now and then a new leader epoch. */
enum stele_err keyed_append_random(struct keyed_model *model, struct stele_log *log);
/** Ends every open transaction. */
enum stele_err keyed_end_all(struct keyed_model *model, struct stele_log *log);
/** Forgets the batches beyond the end of the log. */
void keyed_adopt(struct keyed_model *model, const struct stele_log *log);

/** Reads the whole log. NULL, or the first oracle that it violates:
 *  - every batch and record that is there is as it was appended;
 *  - each key's latest committed record is there, unless it is a tombstone that the time and the horizon released;
 *  - no older record of such a deleted key is there;
 *  - below the cleaned offset nothing is superseded, aborted or keyless, except that after a full disk a value may
 *    outlast its successor until the record that superseded both is below that offset too;
 *  - a transaction's marker outlives its data, and readers are told exactly which of that data was aborted;
 *  - the first and last batch of each leader epoch and the last of each producer are there. */
const char *keyed_check(struct keyed_model *model, struct stele_log *log);
/** What the last check found: "0a 2B 3. 4! [5]", where "[5]" is an empty batch at offset 5. */
const char *keyed_text(struct keyed_model *model);
/** How many records of these letters the last check found. */
int keyed_count(const struct keyed_model *model, const char *letters);

#endif
