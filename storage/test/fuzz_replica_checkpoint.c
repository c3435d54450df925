/* Any bytes behind a valid CRC are refused, or give entries that can all be found. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/test/support.h"
#include "storage/files/replica_checkpoint.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_test_mem mem;
    stele_test_mem_init(&mem);
    struct stele_replica_checkpoint checkpoint = {.mem = &mem.mem};
    uint8_t *file = malloc(count + 4);
    STELE_ASSERT(file != NULL);
    stele_put_u32(file, stele_crc32c(0, bytes, count));
    memcpy(file + 4, bytes, count);
    if (stele_replica_checkpoint_parse(&checkpoint, file, count + 4) != STELE_OK)
        STELE_ASSERT(checkpoint.count == 0);
    for (size_t i = 0; i < checkpoint.count; i++) {
        const struct stele_replica_extent *entry = &checkpoint.entries[i];
        struct stele_log_extent found = stele_replica_checkpoint_find(&checkpoint, &entry->topic_id, entry->partition);
        STELE_ASSERT(found.is_known && found.high_watermark == entry->extent.high_watermark);
        STELE_ASSERT(found.start_offset >= 0 && found.start_offset <= found.high_watermark);
    }
    stele_mem_free(&mem.mem, checkpoint.entries);
    free(file);
    return 0;
}
