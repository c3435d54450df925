/* The backup's state, and a page of the topics of which a restore would lose something. */
#include "base/sort.h"
#include "console/call.h"

#include <stdlib.h>
#include <string.h>

/* The worst is last. */
enum state { CURRENT, BEHIND, MISSING, SUPERSEDED, UNKNOWN, FAILING };
static const char *const states[] = {"current", "behind", "missing", "superseded", "unknown", "failing"};

struct row {
    const struct stele_backup_topic *topic;
    size_t measured_count; /* partitions whose leader responded */
    int64_t lost_offsets;  /* in those; afterwards -1 unless that is all of them */
    enum state state;
    const char *failure; /* of one partition; NULL: none */
};

static void worsen(enum state *inout_state, bool applies, enum state state)
{
    *inout_state = applies && state > *inout_state ? state : *inout_state;
}

static int compare_names(const void *name, const void *row)
{
    return strcmp(name, ((const struct row *)row)->topic->name);
}

static int compare_losses(const void *a, const void *b)
{
    const struct row *left = a, *right = b;
    if (left->state != right->state)
        return left->state > right->state ? -1 : 1;
    if (left->lost_offsets != right->lost_offsets)
        return left->lost_offsets > right->lost_offsets ? -1 : 1;
    return compare_names(left->topic->name, right);
}

static void add_log(struct row *row, const struct stele_log_description *log)
{
    const struct stele_tier_description *tier = log->tier;
    const int64_t start = log->log_start_offset, saved = row->topic->end_offsets[log->partition];
    const int64_t end = stele_min_i64(stele_max_i64(saved, start), log->high_watermark);
    row->measured_count++;
    row->lost_offsets += log->high_watermark - end;
    worsen(&row->state, saved < 0, MISSING);
    if (tier == NULL)
        return;
    const int64_t first_missing = stele_max_i64(tier->lost_offset, stele_max_i64(tier->start_offset, start));
    row->lost_offsets += stele_max_i64(stele_min_i64(tier->lost_end_offset, end) - first_missing, 0);
    row->failure = tier->failure[0] != 0 ? tier->failure : row->failure;
    worsen(&row->state, tier->superseded_end_offset > 0, SUPERSEDED);
    worsen(&row->state, tier->failure[0] != 0 || tier->lost_end_offset > 0, FAILING);
}

/* `rows` has one for each topic, in the order of their names. Without the logs, every loss is unknown. */
static void add_topics(struct stele_console_call *call, const struct stele_backup_description *backup, struct row *rows,
                       size_t count, enum state *inout_state)
{
    struct stele_document *document = call->document;
    struct stele_log_descriptions *logs = NULL;
    int64_t lost = *inout_state == CURRENT || (count > 0 && backup->hidden_count == 0) ? 0 : -1;
    if (count > 0 && backup->has_end_offsets && stele_console_need_time(call).code == 0)
        (void)stele_topic_logs(call->client, NULL, -1, 0, &logs);
    for (size_t i = 0; logs != NULL && i < logs->log_count; i++) {
        struct row *row = bsearch(logs->logs[i]->topic, rows, count, sizeof(*rows), compare_names);
        if (row != NULL && logs->logs[i]->code == 0 && (size_t)logs->logs[i]->partition < row->topic->partition_count)
            add_log(row, logs->logs[i]);
    }
    for (struct row *row = rows; row < rows + count; row++) {
        row->lost_offsets = row->measured_count == row->topic->partition_count ? row->lost_offsets : -1;
        worsen(&row->state, row->lost_offsets != 0, row->lost_offsets > 0 ? BEHIND : UNKNOWN);
        worsen(inout_state, true, row->state == MISSING ? BEHIND : row->state);
        lost = lost < 0 || row->lost_offsets < 0 ? -1 : lost + row->lost_offsets;
    }
    stele_sort(rows, count, sizeof(*rows), compare_losses);
    cJSON *list = stele_document_list(document, document->root, "topics");
    for (const struct row *row = rows; row < rows + count && row->state != CURRENT; row++) {
        if (!stele_console_count(call))
            continue;
        cJSON *to = stele_document_row(document, list);
        stele_document_text(document, to, "topic", row->topic->name);
        stele_document_known(document, to, "lost_offsets", row->lost_offsets);
        stele_document_text(document, to, "state", states[row->state]);
        stele_document_text(document, to, "failure", row->failure);
    }
    stele_document_known(document, document->root, "lost_offsets", lost);
    stele_console_add_page(call);
    stele_log_descriptions_free(logs);
}

struct stele_result stele_console_backup(struct stele_console_call *call)
{
    struct stele_document *document = call->document;
    struct stele_backup_description *backup = NULL;
    const struct stele_result result = stele_backup_describe(call->client, &backup);
    if (result.code != 0)
        return result;
    const bool is_on = backup->is_enabled && backup->url[0] != 0;
    const bool is_unclaimed = strcmp(backup->writer_state, "unclaimed") == 0;
    const size_t count = is_on ? backup->topic_count : 0;
    enum state state = CURRENT;
    worsen(&state,
           !is_on || !backup->has_end_offsets || backup->snapshot_ms < 0 || is_unclaimed || backup->hidden_count > 0,
           UNKNOWN);
    worsen(&state, backup->failure[0] != 0 || (!is_unclaimed && strcmp(backup->writer_state, "sole") != 0), FAILING);
    struct row *rows = calloc(count + 1, sizeof(*rows));
    document->is_short |= rows == NULL;
    for (size_t i = 0; rows != NULL && i < count; i++)
        rows[i].topic = backup->topics[i];
    if (rows != NULL)
        add_topics(call, backup, rows, count, &state);
    stele_document_text(document, document->root, "state", is_on ? states[state] : "off");
    stele_document_text(document, document->root, "failure", backup->failure[0] != 0 ? backup->failure : NULL);
    stele_document_number(document, document->root, "interval_ms", backup->interval_ms);
    stele_document_known(document, document->root, "snapshot_ms", backup->snapshot_ms);
    stele_document_known(document, document->root, "oldest_snapshot_ms", backup->oldest_ms);
    stele_document_number(document, document->root, "hidden_topics", backup->hidden_count);
    free(rows);
    stele_backup_description_free(backup);
    return result;
}
