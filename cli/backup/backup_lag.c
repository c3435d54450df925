#include "cli/backup/backup_lag.h"

#include "base/plural.h"
#include "cli/common/format.h"
#include "node/backup/backup_plan.h"
#include "json/verdicts.h"

enum { SHOWN_MAX = 10 };

struct lag {
    int64_t offsets, lacking, unknown_count; /* the last counts partitions */
};

/* `logs` and `saved` may be NULL. What the leaders know of the bucket is left out, because `verify` reads it itself. */
static struct lag measure(const struct stele_log_descriptions *logs, const struct stele_backup_topic *topic,
                          const struct stele_image_topic *saved)
{
    struct lag lag = {.offsets = 0};
    for (int32_t i = 0; i < (int32_t)topic->partition_count; i++) {
        const struct stele_log_description *found = stele_verdict_find_log(logs, topic->name, i);
        struct stele_log_description log = found != NULL ? *found : (struct stele_log_description){.code = -1};
        const bool is_saved = saved != NULL && i < saved->partition_count;
        log.tier = NULL;
        const struct stele_restore_verdict verdict =
            stele_verdict_of_log(NULL, &log, is_saved ? stele_backup_range_of(&saved->partitions[i]).end_offset : -1);
        if (verdict.cause == STELE_RESTORE_NO_LEADER) {
            lag.unknown_count++;
            continue;
        }
        lag.offsets += verdict.saved_offsets + verdict.lost_offsets;
        lag.lacking += verdict.lost_offsets;
    }
    return lag;
}

bool stele_backup_lag_add(struct stele_document *document, struct stele_client *client,
                          const struct stele_backup_description *described, const struct stele_backup_source *source)
{
    const bool is_described = described->has_end_offsets && described->snapshot_offset == source->at.end_offset;
    cJSON *list = stele_document_list(document, document->root, "lacking");
    struct lag all = {.offsets = 0};
    struct stele_log_descriptions *logs = NULL;
    (void)stele_topic_logs(client, NULL, -1, 0, &logs);
    for (size_t i = 0; i < described->topic_count; i++) {
        const struct stele_backup_topic *topic = described->topics[i];
        /* The snapshot may have a deleted topic of that name. */
        const bool is_new = is_described && topic->partition_count > 0 && topic->end_offsets[0] < 0;
        const struct stele_image_topic *saved = is_new ? NULL : stele_image_topic_named(&source->image, topic->name);
        const struct lag lag = measure(logs, topic, saved);
        all.offsets += strcmp(topic->name, STELE_OFFSETS_TOPIC_NAME) != 0 ? lag.offsets : 0;
        all.lacking += lag.lacking;
        all.unknown_count += lag.unknown_count;
        if (saved != NULL && lag.lacking == 0)
            continue;
        cJSON *row = stele_document_row(document, list);
        stele_document_text(document, row, "topic", topic->name);
        stele_document_flag(document, row, "missing", saved == NULL);
        stele_document_number(document, row, "offsets", lag.lacking);
    }
    stele_document_number(document, document->root, "lacking_offsets", all.lacking);
    stele_document_number(document, document->root, "uncompared_partitions", all.unknown_count);
    stele_document_number(document, document->root, "hidden_topics", described->hidden_count);
    stele_log_descriptions_free(logs);
    return all.offsets > 0;
}

void stele_backup_lag_view(const cJSON *root)
{
    const int64_t unknown_count = stele_document_get(root, "uncompared_partitions", 0);
    const int64_t hidden_count = stele_document_get(root, "hidden_topics", 0);
    const cJSON *row;
    int count = 0;
    cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(root, "lacking"))
    {
        if (count == 0)
            (void)puts("\nA restore would lose what is not yet in the backup; 'stele backup now' uploads it:");
        if (count++ < SHOWN_MAX)
            stele_format_line(stdout, "  %s: %s%lld offset%s",
                              cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "topic")),
                              cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(row, "missing")) ? "the topic, with " : "",
                              STELE_COUNTED(stele_document_get(row, "offsets", 0)));
    }
    if (count > SHOWN_MAX)
        (void)printf("  and %lld more topic%s; -o json lists all\n", STELE_COUNTED(count - SHOWN_MAX));
    if (unknown_count > 0 || hidden_count > 0)
        (void)printf(
            "\nWARNING: not compared with the backup are %lld partition%s whose offsets could not be read, and "
            "%lld topic%s that you may not describe.\n",
            STELE_COUNTED(unknown_count), STELE_COUNTED(hidden_count));
}
