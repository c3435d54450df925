#include "node/core/quorum_loss.h"

#include <stdio.h>

bool stele_quorum_loss_is_reported(const struct stele_quorum_loss *loss)
{
    return loss->duration_ms > 0;
}

bool stele_quorum_loss_text(const struct stele_quorum_loss *loss, int32_t node_id,
                            char out_text[STELE_ERROR_TEXT_BYTES])
{
    char ids[STELE_VOTERS_MAX * 13 + 1] = "";
    int64_t duration_ms = loss->duration_ms;
    int32_t missing = loss->missing_count, voters = loss->voter_count, majority = voters / 2 + 1;
    if (duration_ms == 0)
        return false;
    size_t at = 0;
    for (int32_t i = 0; i < missing; i++)
        at += (size_t)snprintf(ids + at, sizeof(ids) - at, "%s%d", i > 0 ? ", " : "", (int)loss->missing[i]);
    at = (size_t)snprintf(out_text, STELE_ERROR_TEXT_BYTES,
                          "node %d has found no leader of the metadata quorum for %lld s: ", (int)node_id,
                          (long long)(duration_ms / 1000));
    if (missing == 0)
        (void)snprintf(out_text + at, STELE_ERROR_TEXT_BYTES - at,
                       "all voters respond, but some may have lost their disks; run stele doctor");
    else
        (void)snprintf(out_text + at, STELE_ERROR_TEXT_BYTES - at,
                       "%s %.200s %s not respond, and a majority is %d of %d; start or reconnect %s (stele doctor "
                       "shows the addresses)",
                       missing > 1 ? "voters" : "voter", ids, missing > 1 ? "do" : "does", (int)majority, (int)voters,
                       missing > 1 ? "them" : "it");
    return true;
}

bool stele_quorum_awaited_text(const struct stele_quorum_loss *loss, char out_text[STELE_ERROR_TEXT_BYTES])
{
    char ids[STELE_VOTERS_MAX * 13 + 1] = "";
    const int32_t count = loss->awaited_count;
    size_t at = 0;
    for (int32_t i = 0; i < count; i++)
        at += (size_t)snprintf(ids + at, sizeof(ids) - at, "%s%d", i > 0 ? ", " : "", (int)loss->awaited[i]);
    if (count > 0)
        (void)snprintf(out_text, STELE_ERROR_TEXT_BYTES,
                       "this node is waiting for %s %.200s, because the first start needs every node of --peers",
                       count > 1 ? "nodes" : "node", ids);
    return count > 0;
}
