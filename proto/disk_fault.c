#include "proto/disk_fault.h"

#include <stdio.h>

static const char *fixed_text(int32_t cause)
{
    switch (cause) {
    case STELE_DISK_READ_ONLY:
        return "The file system is read-only.";
    case STELE_DISK_QUOTA:
        return "A disk quota is used up.";
    case STELE_DISK_FILE_LIMIT:
        return "A file has reached the largest size that the process or the file system allows.";
    default:
        return "";
    }
}

const char *stele_disk_fault_text(const struct stele_disk_fault *fault, char out_text[STELE_DISK_FAULT_TEXT_BYTES])
{
    if (fault->cause == STELE_DISK_DENIED)
        (void)snprintf(
            out_text, STELE_DISK_FAULT_TEXT_BYTES,
            "The node runs as user %lld and may not use %.800s, which belongs to user %lld and has mode %04o.",
            (long long)fault->user_id, fault->path[0] != 0 ? fault->path : "a file there", (long long)fault->owner_id,
            (unsigned)fault->mode);
    else if (fault->cause == STELE_DISK_NO_INODES)
        (void)snprintf(out_text, STELE_DISK_FAULT_TEXT_BYTES,
                       "The file system has used up its %lld inodes, so no file can be created.",
                       (long long)fault->total_inodes);
    else
        (void)snprintf(out_text, STELE_DISK_FAULT_TEXT_BYTES, "%s", fixed_text(fault->cause));
    return out_text;
}
