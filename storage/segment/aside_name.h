/* The name of a set-aside segment: BASE.log.aside-COPY-END, and ".kept" behind it once it is the operator's. */
#ifndef STELE_STORAGE_ASIDE_NAME_H
#define STELE_STORAGE_ASIDE_NAME_H

#include "storage/files/text_scan.h"
#include "storage/segment/segment.h"

#include <string.h>

#define STELE_ASIDE_SUFFIX ".log.aside-"
#define STELE_ASIDE_KEPT_SUFFIX ".kept"

struct stele_aside_name {
    int64_t base_offset, copy, end_offset;
    bool is_kept;
};

/** False for any other name; `*out` is then undefined. */
static inline bool stele_aside_name_parse(const char *name, struct stele_aside_name *out)
{
    const char *copy = NULL;
    if (!stele_segment_name_parse(name, &out->base_offset, &copy) ||
        strncmp(copy, STELE_ASIDE_SUFFIX, strlen(STELE_ASIDE_SUFFIX)) != 0)
        return false;
    copy += strlen(STELE_ASIDE_SUFFIX);
    const char *dash = strchr(copy, '-');
    const char *end = copy + strcspn(copy, ".");
    out->is_kept = strcmp(end, STELE_ASIDE_KEPT_SUFFIX) == 0;
    return dash != NULL && dash < end && (out->is_kept || *end == 0) &&
           stele_text_number(copy, (size_t)(dash - copy), &out->copy) &&
           stele_text_number(dash + 1, (size_t)(end - dash - 1), &out->end_offset) && out->copy > 0 &&
           out->copy < INT32_MAX && out->end_offset >= out->base_offset;
}

#endif
