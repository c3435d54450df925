/* Small file ranges are read and sent in one call with the buffers around them. The followers and consumers at the end
 * of a log get the same range at the same moment, so the connections that one turn of a loop flushes share the read.
 * Nothing is kept beyond that flush. */
#ifndef STELE_HOST_NET_LITTLE_READS_H
#define STELE_HOST_NET_LITTLE_READS_H

#include "base/net.h"

enum { STELE_LITTLE_RANGE_BYTES = 8192, STELE_LITTLE_BYTES = 64 << 10, STELE_LITTLE_READS_MAX = 64 };

/** All zero is empty. */
struct stele_little_reads {
    struct stele_piece ranges[STELE_LITTLE_READS_MAX]; /* each references its file; `at` points into `bytes` */
    int count;
    size_t used;
    uint8_t bytes[STELE_LITTLE_BYTES];
};

/** The bytes of a file piece, valid until the next clear. NULL: it is to be sent from the file, which also says what is
 * wrong with it. */
const uint8_t *stele_little_read(struct stele_little_reads *reads, const struct stele_piece *piece);
/** Whether `piece` is small, and lacks only room. */
bool stele_little_reads_are_full(const struct stele_little_reads *reads, const struct stele_piece *piece);
/** Gives the references back. NULL is fine. */
void stele_little_reads_clear(struct stele_little_reads *reads);

#endif
