#include "cli/backup/backup_lag.h"

#include "base/plural.h"
#include "cli/common/format.h"
#include "node/backup/backup_plan.h"

enum { SHOWN_MAX = 10 };

struct lag {
    int64_t offsets, lacking, unknown_count; /* the last counts partitions */
};

/* -1: not known. */
static int64_t offset_of(const struct stele_offsets *offsets, size_t number)
{
    const bool is_known =
        offsets != NULL && number < offsets->partition_count && offsets->partitions[number]->code == 0;
    return is_known ? offsets->partitions[number]->offset : -1;
}

/* `saved` may be NULL. */
static struct lag measure(struct stele_client *client, const struct stele_backup_topic *topic,
                          const struct stele_image_topic *saved)
{
    struct stele_offsets *starts = NULL, *ends = NULL;
    struct lag lag = {.offsets = 0};
    if (stele_topic_offsets(client, topic->name, STELE_OFFSET_EARLIEST, &starts).code == 0)
        (void)stele_topic_offsets(client, topic->name, STELE_OFFSET_LATEST, &ends);
    for (size_t i = 0; i < topic->partition_count; i++) {
        const int64_t start = offset_of(starts, i), end = offset_of(ends, i);
        const bool is_saved = saved != NULL && i < (size_t)saved->partition_count;
        const int64_t saved_end = is_saved ? stele_backup_range_of(&saved->partitions[i]).end_offset : 0;
        if (start < 0 || end < start) {
            lag.unknown_count++;
            continue;
        }
        lag.offsets += end - start;
        lag.lacking += stele_max_i64(end - stele_max_i64(saved_end, start), 0);
    }
    stele_offsets_free(starts);
    stele_offsets_free(ends);
    return lag;
}

bool stele_backup_lag_add(struct stele_document *document, struct stele_client *client,
                          const struct stele_backup_description *described, const struct stele_backup_source *source)
{
    const bool is_described = described->has_end_offsets && described->snapshot_offset == source->at.end_offset;
    cJSON *list = stele_document_list(document, document->root, "lacking");
    struct lag all = {.offsets = 0};
    for (size_t i = 0; i < described->topic_count; i++) {
        const struct stele_backup_topic *topic = described->topics[i];
        /* The snapshot may have a deleted topic of that name. */
        const bool is_new = is_described && topic->partition_count > 0 && topic->end_offsets[0] < 0;
        const struct stele_image_topic *saved = is_new ? NULL : stele_image_topic_named(&source->image, topic->name);
        const struct lag lag = measure(client, topic, saved);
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
