/* Any bytes behind a valid CRC are refused, or give a state that survives encoding and keeps the damage added to it. */
#include "base/check.h"
#include "base/crc32c.h"
#include "base/cursor.h"
#include "storage/files/log_state.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    uint8_t slot[STELE_LOG_STATE_SLOT_BYTES] = {0};
    struct stele_log_state state, again;
    if (count > 0)
        memcpy(slot + 4, bytes, stele_min_size(count, sizeof(slot) - 4));
    stele_put_u32(slot, stele_crc32c(0, slot + 4, sizeof(slot) - 4));
    if (!stele_log_state_parse(slot, &state))
        return 0;
    const struct stele_log_state before = state;
    (void)stele_log_state_add_damage(&state, 100, 101);
    (void)stele_log_state_keep_damage(&state, 0, INT64_MAX);
    STELE_ASSERT(stele_log_state_is_damaged(&state, 100, 101));
    for (int i = 0; i < before.damage_count; i++)
        STELE_ASSERT(stele_log_state_is_damaged(&state, before.damage[i].first, before.damage[i].first + 1));
    stele_log_state_encode(&state, slot);
    STELE_ASSERT(stele_log_state_parse(slot, &again) && memcmp(&state, &again, sizeof(state)) == 0);
    slot[count % sizeof(slot)] ^= 1;
    STELE_ASSERT(!stele_log_state_parse(slot, &again));
    return 0;
}
