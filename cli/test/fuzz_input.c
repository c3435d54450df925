/* The first byte picks the mode and the second a chunk size. The records must not depend on the chunks. */
#include "base/crc32c.h"
#include "cli/records/input.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static uint32_t digest(enum stele_input_mode mode, const uint8_t *bytes, size_t count, size_t chunk)
{
    struct stele_input input = {.mode = mode, .delimiter = ";;", .delimiter_bytes = 2};
    enum stele_input_step step = STELE_INPUT_MORE;
    uint32_t crc = 0;
    while (step != STELE_INPUT_END && step != STELE_INPUT_BAD) {
        char *at = NULL;
        size_t size = 0;
        step = stele_input_next(&input, &at, &size);
        if (step == STELE_INPUT_RECORD) {
            crc = stele_crc32c(stele_crc32c(crc, &size, sizeof(size)), at, size);
        } else if (step == STELE_INPUT_MORE) {
            at = stele_input_room(&input, &size);
            size = stele_min_size(stele_min_size(size, chunk), count);
            memcpy(at, bytes, size);
            stele_input_filled(&input, size);
            bytes += size;
            count -= size;
        }
    }
    stele_input_deinit(&input);
    return crc ^ (uint32_t)step;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    if (count < 2)
        return 0;
    enum stele_input_mode mode = (enum stele_input_mode)(bytes[0] % 3);
    if (digest(mode, bytes + 2, count - 2, bytes[1] + 1U) != digest(mode, bytes + 2, count - 2, SIZE_MAX))
        __builtin_trap();
    return 0;
}
