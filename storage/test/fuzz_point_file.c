/* Any bytes behind a valid CRC are refused, or give a point that lies in a segment and encodes to the same bytes. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/cursor.h"
#include "storage/files/point_file.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_stored_point point;
    uint8_t *file = malloc(count + 4);
    STELE_ASSERT(file != NULL);
    (void)stele_point_file_parse(bytes, count, &point);
    if (count > 0)
        memcpy(file + 4, bytes, count);
    stele_put_u32(file, stele_crc32c(0, file + 4, count));
    if (stele_point_file_parse(file, count + 4, &point)) {
        STELE_ASSERT(point.last_pos >= 0 && point.last_pos < point.pos && point.pos <= INT32_MAX);
        STELE_ASSERT(point.segment_base >= 0 && point.segment_base < point.offset);
        stele_point_file_encode(&point, file, count + 4);
        STELE_ASSERT(memcmp(file + 4, bytes, count) == 0);
        file[stele_get_u32(file) % (count + 4)] ^= 1;
        STELE_ASSERT(!stele_point_file_parse(file, count + 4, &point));
    }
    free(file);
    return 0;
}
