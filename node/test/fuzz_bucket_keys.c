/* Any text as the key of a snapshot or a claim: one that is accepted is the key that the cluster would write. */
#include "base/check.h"
#include "node/backup/backup_names.h"
#include "node/core/bucket_claim.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    char key[STELE_BUCKET_KEY_BYTES] = "h/", written[STELE_BUCKET_KEY_BYTES];
    struct stele_backup_point point;
    struct stele_claim claim;
    if (count == 0 || count > sizeof(key) - 3)
        return 0;
    memcpy(key + 2, bytes, count);
    if (stele_backup_snapshot_key_parse("h", key, &point))
        STELE_ASSERT(stele_bucket_key_is_valid(key) && point.at.end_offset >= 0 && point.time_ms >= 0);
    if (stele_claim_key_parse(key, &claim)) {
        stele_claim_key("h", &claim, written);
        STELE_ASSERT(strcmp(key, written) == 0 && stele_claim_number(claim.value) > 0);
    }
    return 0;
}
