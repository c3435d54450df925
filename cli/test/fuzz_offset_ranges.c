/* Any text gives ranges that ascend with gaps, and that are read back as they were written. */
#include "base/check.h"
#include "cli/records/offset_ranges.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_offset_ranges set = {.below = 10};
    char written[STELE_OFFSET_RANGES_TEXT_BYTES], *text = calloc(1, count + 1);
    STELE_ASSERT(text != NULL);
    memcpy(text, bytes, count);
    (void)stele_offset_ranges_read(&set, text);
    free(text);
    for (int i = 0; i < set.count; i++) {
        const struct stele_offset_range before = i > 0 ? set.above[i - 1] : (struct stele_offset_range){0, set.below};
        const struct stele_offset_range gap =
            stele_offset_ranges_gap(&set, (struct stele_offset_range){before.first, INT64_MAX});
        STELE_ASSERT(gap.first == before.end && gap.end == set.above[i].first && gap.first < gap.end);
    }
    struct stele_offset_ranges copy = {.below = set.below};
    stele_offset_ranges_write(&set, written);
    STELE_ASSERT(stele_offset_ranges_read(&copy, written) && copy.count == set.count);
    STELE_ASSERT(memcmp(copy.above, set.above, (size_t)set.count * sizeof(set.above[0])) == 0);
    return 0;
}
