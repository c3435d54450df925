/* Keyed records for tests of compaction, and what a log's files say of them. A key is one byte. */
#ifndef STELE_NODE_TEST_KEYED_LOG_H
#define STELE_NODE_TEST_KEYED_LOG_H

#include "cluster-tests/sim/runtime/sim_disk.h"
#include "storage/log/log.h"

enum { KEYED_KEYS = 256, KEYED_DELETED = 0 };

struct keyed_view {
    int32_t values[KEYED_KEYS]; /* the latest of each key; KEYED_DELETED: it has none */
    int records, tombstones;
};

/** One record of about 150 bytes; a tombstone for KEYED_DELETED. The caller owns the reference. */
struct stele_buf *keyed_batch(struct stele_mem *mem, int64_t timestamp, int key, int32_t value);
/** Reads the segment files from the disk, and fails the test unless their batches are valid and ascending. */
struct keyed_view keyed_view_of(struct stele_mem *mem, struct sim_disk *disk, const struct stele_log *log);

#endif
