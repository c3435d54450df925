/* Pages of the open transactions, and of the partitions that they block. */
#include "console/call.h"
#include "json/transactions.h"

#include <stdlib.h>
#include <string.h>

struct stele_result stele_console_transactions(struct stele_console_call *call)
{
    struct stele_txn_listings *listings = NULL;
    const struct stele_result result = stele_txn_list(call->client, 0, &listings);
    cJSON *list = stele_document_list(call->document, call->document->root, "transactions");
    for (size_t i = 0; listings != NULL && i < listings->transaction_count; i++) {
        const struct stele_txn_description *transaction = listings->transactions[i];
        if (stele_console_matches(call, transaction->transactional_id) && stele_console_count(call))
            stele_json_txn_fields(call->document, stele_document_row(call->document, list), transaction);
    }
    stele_console_add_page(call);
    stele_txn_listings_free(listings);
    return result;
}

/* The hanging ones first, and then the oldest. */
static int compare_blockers(const void *a, const void *b)
{
    const struct stele_txn_blocker *left = *(const void *const *)a, *right = *(const void *const *)b;
    int order = (right->status == STELE_BLOCKER_HANGING) - (left->status == STELE_BLOCKER_HANGING);
    order = order != 0 ? order : (right->blocked_ms > left->blocked_ms) - (right->blocked_ms < left->blocked_ms);
    order = order != 0 ? order : strcmp(left->topic, right->topic);
    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

static void add_blockers(struct stele_console_call *call, const struct stele_txn_blockers *blockers)
{
    cJSON *list = stele_document_list(call->document, call->document->root, "blocks");
    const void **sorted = calloc(blockers->blocker_count + 1, sizeof(void *));
    call->document->is_short |= sorted == NULL;
    if (sorted == NULL)
        return;
    for (size_t i = 0; i < blockers->blocker_count; i++)
        sorted[i] = blockers->blockers[i];
    qsort(sorted, blockers->blocker_count, sizeof(void *), compare_blockers);
    for (size_t i = 0; i < blockers->blocker_count; i++) {
        const struct stele_txn_blocker *blocker = sorted[i];
        const bool matches =
            stele_console_matches_partition(call, blocker->topic, blocker->partition) ||
            (blocker->transactional_id != NULL && stele_console_matches(call, blocker->transactional_id));
        if (matches && stele_console_count(call))
            stele_json_txn_blocker(call->document, list, blocker);
    }
    free(sorted);
}

struct stele_result stele_console_blockers(struct stele_console_call *call)
{
    const char *const topics[] = {call->query->topic, NULL};
    struct stele_txn_blockers *blockers = NULL;
    const struct stele_result result =
        stele_txn_find_blockers(call->client, call->query->topic[0] != 0 ? topics : NULL, &blockers);
    if (blockers == NULL)
        return result;
    add_blockers(call, blockers);
    stele_json_txn_completeness(call->document, call->document->root, blockers);
    stele_console_add_page(call);
    stele_txn_blockers_free(blockers);
    return result;
}
