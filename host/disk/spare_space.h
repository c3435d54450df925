/* Disk space that a node holds back in a log directory, and gives up when the disk has almost none left.
 *
 * log.dir.reserve.bytes stops only the node's own appends. When another program fills the disk, the spare space lets
 * the node still write the metadata, checkpoints and empty segments that a failover or a deletion needs. It is a file
 * without a name, kept by a mapping: it costs no descriptor and is gone when the process ends. */
#ifndef STELE_HOST_SPARE_SPACE_H
#define STELE_HOST_SPARE_SPACE_H

#include "base/types.h"

#include <stdbool.h>

/** All zero: nothing is held. One thread at a time. */
struct stele_spare_space {
    void *map;
    int64_t bytes;
    int calls_to_skip;   /* of stele_spare_space_extend_metadata */
    bool is_unsupported; /* by the file system, so it is not tried again */
};

/** Takes a sixteenth of the reserve, at most 4 MiB, if twice that is free above the reserve. Gives it up when less than
 * its size is free. Takes nothing on a file system without O_TMPFILE or fallocate. May block. */
void stele_spare_space_adjust(struct stele_spare_space *spare, const char *dir, int64_t free_bytes,
                              int64_t reserve_bytes);
void stele_spare_space_release(struct stele_spare_space *spare);

/** Call about once a second for the first log directory. Once a minute it allocates blocks behind the end of the
 * metadata log, without changing its size: as many as `spare` holds, at most 1 MiB. They outlast the process, so a node
 * can register and elect leaders at a start after another program has filled the disk. May block. */
void stele_spare_space_extend_metadata(struct stele_spare_space *spare, const char *dir);

#endif
