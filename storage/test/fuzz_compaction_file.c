/* Any bytes behind a valid CRC are refused, or give a state that encodes to the same bytes and can be searched. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/test/support.h"
#include "storage/files/compaction_file.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void check(struct stele_mem *mem, const struct stele_compaction_file *file, const uint8_t *bytes, size_t count)
{
    uint8_t *encoded = NULL;
    size_t encoded_count = 0;
    STELE_ASSERT(stele_compaction_file_encode(mem, file, &encoded, &encoded_count) == STELE_OK);
    STELE_ASSERT(encoded_count == count && memcmp(encoded, bytes, count) == 0);
    stele_mem_free(mem, encoded);
    for (int i = 0; i < file->count; i++) {
        const struct stele_compacted_segment *entry = &file->segments[i];
        const struct stele_compacted_segment *gap =
            stele_compaction_file_gap(file, entry->base_offset, entry->end_offset, entry->next_offset);
        STELE_ASSERT(entry->bytes < 0 || stele_compaction_file_find(file, entry->base_offset) != NULL);
        STELE_ASSERT((gap != NULL) == (entry->end_offset < entry->next_offset));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_test_mem mem;
    struct stele_compaction_file file = {.segments = NULL};
    stele_test_mem_init(&mem);
    uint8_t *whole = malloc(count + 4);
    STELE_ASSERT(whole != NULL);
    stele_put_u32(whole, stele_crc32c(0, bytes, count));
    memcpy(whole + 4, bytes, count);
    if (stele_compaction_file_parse(&mem.mem, whole, count + 4, &file) == STELE_OK)
        check(&mem.mem, &file, whole, count + 4);
    stele_mem_free(&mem.mem, file.segments);
    whole[0] ^= 1;
    STELE_ASSERT(stele_compaction_file_parse(&mem.mem, whole, count + 4, &file) == STELE_CORRUPT);
    free(whole);
    return 0;
}
