/* The sentence for a DiskFault of stele.proto. A node sends the cause as a code, and each viewer prints it with this.
 */
#ifndef STELE_PROTO_DISK_FAULT_H
#define STELE_PROTO_DISK_FAULT_H

#include "proto/api.h"

enum { STELE_DISK_FAULT_TEXT_BYTES = 1024 };

/** Returns `out_text`: a whole sentence, or "" for DISK_FAILED, DISK_NO_SPACE and a cause of a later release. */
const char *stele_disk_fault_text(const struct stele_disk_fault *fault, char out_text[STELE_DISK_FAULT_TEXT_BYTES]);

#endif
