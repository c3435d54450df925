/* Why the kernel denied this process a file: which file or directory is in the way, and who owns it. */
#ifndef STELE_HOST_DENIAL_H
#define STELE_HOST_DENIAL_H

#include <stdbool.h>
#include <stdint.h>

enum { STELE_DENIAL_PATH_BYTES = 512, STELE_FAILURE_TEXT_BYTES = STELE_DENIAL_PATH_BYTES + 160 };

struct stele_denial {
    char path[STELE_DENIAL_PATH_BYTES]; /* the file itself, or a directory above it; a longer one is truncated */
    uint32_t owner_id, mode;
    uint32_t user_id; /* of this process */
};

/** For an operation on `path` that has just failed with errno `number`. False: that is no denial, or nothing on the
 * path can be examined. May block. */
bool stele_denial_find(const char *path, int number, struct stele_denial *out_denial);
/** Returns `out_text`: "PATH belongs to user 0 and has mode 0600, and this process runs as user 1000". */
const char *stele_denial_text(const struct stele_denial *denial, char out_text[STELE_FAILURE_TEXT_BYTES]);
/** Returns `out_text`: strerror of `number`, and for a denial also the text above. May block. */
const char *stele_file_failure_text(const char *path, int number, char out_text[STELE_FAILURE_TEXT_BYTES]);

#endif
