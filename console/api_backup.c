/* The backup's state, and a page of the topics of which a restore would lose something. */
#include "base/sort.h"
#include "console/call.h"

#include <stdlib.h>
#include <string.h>

struct row {
    const char *topic;
    enum stele_restore_state state;
    struct stele_restore_verdict verdict;
};

static int compare_losses(const void *a, const void *b)
{
    const struct row *left = a, *right = b;
    if (left->state != right->state)
        return left->state > right->state ? -1 : 1;
    if (left->verdict.lost_offsets != right->verdict.lost_offsets)
        return left->verdict.lost_offsets > right->verdict.lost_offsets ? -1 : 1;
    return strcmp(left->topic, right->topic);
}

/* `rows` has room for every topic. */
static void add_verdict(struct stele_console_call *call, const struct stele_backup_description *backup,
                        struct row *rows)
{
    struct stele_document *document = call->document;
    struct stele_log_descriptions *logs = NULL;
    struct stele_restore_verdict all = stele_verdict_of_controller(backup);
    const bool is_on = all.cause != STELE_RESTORE_NOT_ENABLED;
    const size_t count = is_on ? backup->topic_count : 0;
    if (count > 0 && stele_console_need_time(call).code == 0)
        (void)stele_topic_logs(call->client, NULL, -1, 0, &logs);
    for (size_t i = 0; i < count; i++) {
        const struct stele_restore_verdict verdict = stele_verdict_of_topic(backup, backup->topics[i], logs);
        rows[i] = (struct row){backup->topics[i]->name, stele_restore_topic_state(verdict.cause), verdict};
        stele_restore_merge(&all, verdict);
    }
    stele_sort(rows, count, sizeof(*rows), compare_losses);
    cJSON *list = stele_document_list(document, document->root, "topics");
    for (const struct row *row = rows; row < rows + count && row->state != STELE_RESTORE_CURRENT; row++) {
        if (!stele_console_count(call))
            continue;
        cJSON *to = stele_document_row(document, list);
        stele_document_text(document, to, "topic", row->topic);
        stele_document_known(document, to, "lost_offsets", row->verdict.lost_offsets);
        stele_document_text(document, to, "state", stele_restore_state_name(row->state));
        stele_document_text(document, to, "failure", row->verdict.failure);
    }
    stele_document_known(document, document->root, "lost_offsets", is_on ? all.lost_offsets : -1);
    stele_console_add_page(call);
    stele_json_backup_state(document, all.cause);
    stele_log_descriptions_free(logs);
}

struct stele_result stele_console_backup(struct stele_console_call *call)
{
    struct stele_document *document = call->document;
    struct stele_backup_description *backup = NULL;
    const struct stele_result result = stele_backup_describe(call->client, &backup);
    if (result.code != 0)
        return result;
    struct row *rows = calloc(backup->topic_count + 1, sizeof(*rows));
    document->is_short |= rows == NULL;
    if (rows != NULL)
        add_verdict(call, backup, rows);
    stele_document_text(document, document->root, "failure", backup->failure[0] != 0 ? backup->failure : NULL);
    stele_document_number(document, document->root, "interval_ms", backup->interval_ms);
    stele_document_known(document, document->root, "snapshot_ms", backup->snapshot_ms);
    stele_document_known(document, document->root, "oldest_snapshot_ms", backup->oldest_ms);
    stele_document_number(document, document->root, "hidden_topics", backup->hidden_count);
    free(rows);
    stele_backup_description_free(backup);
    return result;
}
