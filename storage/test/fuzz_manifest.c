/* Any bytes behind a valid header are refused, or give entries that can be found and survive being written again. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/test/support.h"
#include "storage/files/manifest.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

/* Replaces the summaries by the input, with a valid CRC. */
static void fill_summaries(uint8_t *file, size_t count, const uint8_t *input, size_t input_bytes)
{
    const size_t pos = stele_manifest_required_bytes(file) + 4;
    for (size_t at = pos; at < count; at++)
        file[at] = input[(at - pos) % input_bytes];
    if (pos < count)
        stele_put_u32(file + pos - 4, stele_crc32c(stele_get_u32(file), file + pos, count - pos));
}

static void check_entries(struct stele_manifest *manifest, const uint8_t *input, size_t input_bytes)
{
    struct stele_manifest again = {.mem = manifest->mem};
    uint8_t *bytes = NULL;
    size_t count = 0;
    STELE_ASSERT(stele_manifest_encode(manifest, &bytes, &count) == STELE_OK);
    fill_summaries(bytes, count, input, input_bytes);
    STELE_ASSERT(stele_manifest_parse(&again, bytes, count) == STELE_OK && again.count == manifest->count);
    for (int i = 0; i < manifest->count; i++) {
        const struct stele_manifest_entry *entry = &manifest->entries[i];
        const struct stele_manifest_entry *found = stele_manifest_find(&again, entry->topic, entry->partition);
        STELE_ASSERT(found != NULL && found->log_start_offset == entry->log_start_offset);
        for (int k = 0; entry->layout != NULL && k < entry->layout->segment_count; k++) {
            const struct stele_layout_segment *segment = &entry->layout->segments[k];
            STELE_ASSERT(stele_log_layout_find(found->layout, segment->base_offset)->sum_crc == segment->sum_crc);
            const int32_t delta = found->layout->segments[k].max_timestamp_delta;
            STELE_ASSERT(delta >= 0 && delta <= segment->end_offset - segment->base_offset);
            for (int at = segment->first_partial; at < segment->first_partial + segment->partial_count; at++)
                STELE_ASSERT(found->layout->partials[at].crc == entry->layout->partials[at].crc);
        }
    }
    stele_manifest_clear(&again);
    stele_mem_free(manifest->mem, bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    enum { PREFIX_BYTES = 12 };
    struct stele_test_mem mem;
    stele_test_mem_init(&mem);
    struct stele_manifest manifest = {.mem = &mem.mem};
    uint8_t *file = calloc(1, count + PREFIX_BYTES);
    STELE_ASSERT(file != NULL);
    if (stele_manifest_parse(&manifest, bytes, count) == STELE_OK)
        stele_manifest_clear(&manifest);
    stele_put_u32(file + 8, (uint32_t)(count + PREFIX_BYTES));
    memcpy(file + PREFIX_BYTES, bytes, count);
    stele_put_u32(file, stele_crc32c(0, file + 4, count + PREFIX_BYTES - 4));
    if (stele_manifest_parse(&manifest, file, count + PREFIX_BYTES) == STELE_OK)
        check_entries(&manifest, bytes, count);
    else
        STELE_ASSERT(manifest.count == 0 && manifest.generation == 0);
    stele_manifest_clear(&manifest);
    STELE_ASSERT(stele_mem_is_empty(&mem.mem));
    free(file);
    return 0;
}
