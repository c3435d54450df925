/* The name of a set-aside segment: BASE.log.aside-COPY-END, and ".kept" behind it once it is the operator's. */
#ifndef STELE_STORAGE_ASIDE_NAME_H
#define STELE_STORAGE_ASIDE_NAME_H

#include "storage/files/text_scan.h"
#include "storage/segment/segment.h"

#include <string.h>

#define STELE_ASIDE_SUFFIX ".log.aside-"
#define STELE_ASIDE_KEPT_SUFFIX ".kept"

/** False for any other name; the results are then undefined. */
static inline bool stele_aside_name_split(const char *name, int64_t *out_base, int64_t *out_copy, int64_t *out_end,
                                          bool *out_is_kept)
{
    const char *copy = NULL;
    if (!stele_segment_name_parse(name, out_base, &copy) ||
        strncmp(copy, STELE_ASIDE_SUFFIX, strlen(STELE_ASIDE_SUFFIX)) != 0)
        return false;
    copy += strlen(STELE_ASIDE_SUFFIX);
    const char *dash = strchr(copy, '-');
    const char *end = copy + strcspn(copy, ".");
    *out_is_kept = strcmp(end, STELE_ASIDE_KEPT_SUFFIX) == 0;
    return dash != NULL && dash < end && (*out_is_kept || *end == 0) &&
           stele_text_number(copy, (size_t)(dash - copy), out_copy) &&
           stele_text_number(dash + 1, (size_t)(end - dash - 1), out_end) && *out_copy > 0 && *out_copy < INT32_MAX &&
           *out_end >= *out_base;
}

#endif
