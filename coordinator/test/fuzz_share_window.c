/* A stored window is refused as corrupt, or loads into one that stores bytes which load into the same. */
#include "base/check.h"
#include "base/test/support.h"
#include "coordinator/share/window.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_test_mem memory;
    stele_test_mem_init(&memory);
    struct stele_share_window window = {.mem = &memory.mem, .rules = {.locks_max = 100, .delivery_limit = 5}};
    const enum stele_err err = stele_share_window_load(&window, 1000, bytes, count);
    STELE_ASSERT(err == STELE_OK || err == STELE_CORRUPT);
    stele_share_window_check(&window);
    uint8_t *first = malloc(stele_share_window_bytes_max(&window));
    uint8_t *second = malloc(stele_share_window_bytes_max(&window));
    const size_t stored = stele_share_window_store(&window, first);
    STELE_ASSERT(stele_share_window_load(&window, window.start_offset, first, stored) == STELE_OK);
    STELE_ASSERT(stele_share_window_store(&window, second) == stored && memcmp(first, second, stored) == 0);
    (void)stele_share_stored_reopen(second, stored, (window.end_offset - window.start_offset) / 2);
    STELE_ASSERT(stele_share_window_load(&window, window.start_offset, second, stored) == STELE_OK);
    free(first);
    free(second);
    stele_share_window_clear(&window);
    STELE_ASSERT(stele_mem_is_empty(&memory.mem));
    return 0;
}
