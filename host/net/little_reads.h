/* Small file ranges are read and sent in one call with the buffers around them. The followers and consumers at the end
 * of a log get the same range at the same moment, so the connections that one turn of a loop flushes share the read.
 * Nothing is kept beyond that flush. */
#ifndef STELE_HOST_NET_LITTLE_READS_H
#define STELE_HOST_NET_LITTLE_READS_H

#include "base/net.h"

enum { STELE_LITTLE_BYTES = 8192 /* of all such ranges of one call */, STELE_LITTLE_READS_MAX = 16 };

struct stele_little_reads {
    struct stele_piece ranges[STELE_LITTLE_READS_MAX]; /* each references its file; `at` points into `bytes` */
    int count;
    size_t used;
    uint8_t bytes[STELE_LITTLE_BYTES];
};

void stele_little_reads_begin(struct stele_little_reads *reads);
/** Copies a file piece to `out`. `reads` may be NULL. False: it is to be sent from the file, which also says what is
 * wrong with it. */
bool stele_little_read(struct stele_little_reads *reads, const struct stele_piece *piece, uint8_t *out);
/** Gives the references back. */
void stele_little_reads_end(struct stele_little_reads *reads);

#endif
