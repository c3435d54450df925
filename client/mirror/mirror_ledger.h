/* Accounts for the records of a compacted partition that only one of two logs has.
 *
 * A cleaner may remove a record if its transaction is aborted, or if a later committed record has its key. It may
 * remove a tombstone only after the earlier records of that key, and a marker only after its transaction's records. The
 * ledger sees the records in offset order, and keeps those that are not explained yet. It knows a key by a hash of 64
 * bits. */
#ifndef STELE_CLIENT_MIRROR_LEDGER_H
#define STELE_CLIENT_MIRROR_LEDGER_H

#include "base/mem.h"
#include "proto/record_batch.h"

/** Bits that name the two logs. */
enum { STELE_SIDE_SOURCE = 1, STELE_SIDE_COPY = 2, STELE_SIDES_BOTH = 3 };

struct stele_ledger_txn;

struct stele_ledger_entry {
    uint64_t hash; /* 0: the slot was never used */
    int64_t offset;
    struct stele_ledger_txn *own;         /* the record's transaction, or NULL */
    struct stele_ledger_txn *replaced_in; /* an open transaction that has a later record of the key, or NULL */
    uint8_t lacking;                      /* the side without the record; 0: it is explained */
    bool is_tombstone;
};

/** Set the first four fields, and the others to zero. */
struct stele_ledger {
    struct stele_mem *mem;
    size_t slots_max;            /* a power of two, at least 4 */
    uint32_t slice, slice_count; /* it keeps only the keys of one slice */
    struct stele_ledger_entry *slots;
    size_t slot_count, used_count;
    struct stele_ledger_txn *open;
};

void stele_ledger_deinit(struct stele_ledger *ledger);

/** Notes that the sides in `holding` have records of a data batch. Call it before or after its records. Errors:
 * NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_ledger_batch(struct stele_ledger *ledger, const struct stele_batch_header *header,
                                                   unsigned holding);
/** Takes a data record. It explains earlier ones that the sides in `explained` lack, and needs an explanation itself if
 * the side `lacking` (0: none) lacks it. Errors: NO_MEMORY; TOO_LARGE if more than half of slots_max are unexplained.
 */
STELE_MUST_CHECK enum stele_err stele_ledger_record(struct stele_ledger *ledger,
                                                    const struct stele_batch_header *header,
                                                    const struct stele_record *record, unsigned explained,
                                                    unsigned lacking);
/** Ends the producer's transaction. Returns the sides that have records of it. */
unsigned stele_ledger_marker(struct stele_ledger *ledger, int64_t producer_id, bool is_commit);

/** The first unexplained value or tombstone from offset `from` on that one of the sides in `lacking` lacks, or NULL. */
const struct stele_ledger_entry *stele_ledger_first(struct stele_ledger *ledger, int64_t from, unsigned lacking,
                                                    bool is_tombstone);
/** The offset of a later tombstone for the record's key that `side` lacks and that no record replaces, or -1. */
int64_t stele_ledger_tombstone_of(struct stele_ledger *ledger, const struct stele_record *record, unsigned side);

#endif
