#include "cli/backup/backup_choice.h"

#include "cli/common/format.h"
#include "node/backup/backup_plan.h"

#include <string.h>

bool stele_backup_has_records(const struct stele_image *image)
{
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t i = 0; i < topic->partition_count && !topic->is_internal; i++) {
            const struct stele_backup_range range = stele_backup_range_of(&topic->partitions[i]);
            if (range.start_offset < range.end_offset)
                return true;
        }
    }
    return false;
}

static void add_clusters(struct stele_document *document, const struct stele_backup_source *source)
{
    cJSON *list = stele_document_list(document, document->root, "clusters");
    for (int i = 0; i < source->cluster_count; i++) {
        const struct stele_backup_cluster *cluster = &source->clusters[i];
        const char *original = NULL, *owner = NULL;
        for (int k = 0; k < source->cluster_count; k++) {
            owner = stele_lineage_is_fork(cluster, &source->clusters[k]) ? source->clusters[k].home : owner;
            original = stele_lineage_is_copy(cluster, &source->clusters[k]) ? source->clusters[k].home : original;
        }
        cJSON *row = stele_document_row(document, list);
        stele_document_text(document, row, "bucket_id", cluster->home);
        stele_document_number(document, row, "snapshot_ms", stele_backup_snapshot_ms(&cluster->newest));
        stele_document_text(document, row, "restored_from", original);
        stele_document_text(document, row, "new_identity_of", owner);
        stele_document_flag(document, row, "has_dropped_records", cluster->has_dropped_records);
    }
}

static const char *text_of(const cJSON *object, const char *key)
{
    return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, key));
}

static bool flag_of(const cJSON *object, const char *key)
{
    return cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(object, key));
}

static void view_clusters(FILE *out, const cJSON *root)
{
    const cJSON *row;
    cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(root, "clusters"))
    {
        const char *original = text_of(row, "restored_from"), *owner = text_of(row, "new_identity_of");
        char time[STELE_FORMAT_BYTES];
        stele_format_time(stele_document_get(row, "snapshot_ms", 0), time);
        stele_format_line(out, "  %s  last snapshot %s%s%s%s%s%s", text_of(row, "bucket_id"), time,
                          original != NULL ? ", restored from " : "", original != NULL ? original : "",
                          owner != NULL ? ", a new identity of " : "", owner != NULL ? owner : "",
                          flag_of(row, "has_dropped_records") ? ", has records or topics that were deleted since" : "");
    }
}

void stele_backup_choice_add(struct stele_document *document, const struct stele_backup_source *source)
{
    stele_document_text(document, document->root, "url", source->io->bucket->url);
    stele_document_text(document, document->root, "backup_cluster_id", source->image.cluster_id);
    stele_document_text(document, document->root, "bucket_id", source->home);
    stele_document_number(document, document->root, "other_clusters", stele_max_i64(source->cluster_count - 1, 0));
    stele_document_flag(document, document->root, "needs_cluster", source->needs_home);
    stele_document_flag(document, document->root, "other_writer", source->has_notice);
    stele_document_flag(document, document->root, "has_records", stele_backup_has_records(&source->image));
    add_clusters(document, source);
}

void stele_backup_choice_view(const cJSON *root)
{
    if (stele_document_get(root, "other_clusters", 0) > 0) {
        const char *advice =
            flag_of(root, "needs_cluster") ? "a restore needs --cluster with that id" : "--cluster takes another";
        (void)puts("");
        stele_format_line(stdout, "Several clusters have used this URL. This is the backup of %s; %s:",
                          text_of(root, "bucket_id"), advice);
        view_clusters(stdout, root);
        if (!flag_of(root, "has_records"))
            (void)printf("%s point has no records. Restore a lost cluster with --cluster and one of the other ids,\n"
                         "or deleted records with --at and an earlier point.\n",
                         stele_document_get(root, "point_count", 0) > 0 ? "This backup's newest" : "The chosen");
    }
    if (flag_of(root, "other_writer"))
        (void)puts("\nWARNING: two copies of this cluster have written to the bucket, as after a disk was cloned. The\n"
                   "newest snapshot may be the copy's. Check its topics, or take an earlier one with --at.");
}

void stele_backup_choice_explain(const struct stele_backup_source *source, enum stele_err err)
{
    struct stele_document document;
    char time[STELE_FORMAT_BYTES];
    if (err == STELE_OFFSET_OUT_OF_RANGE) {
        stele_format_time(stele_backup_snapshot_ms(&source->snapshots[source->oldest]), time);
        (void)fprintf(stderr, "Its oldest point is %s; see stele backup list.\n", time);
    }
    if (err != STELE_INVALID_ARGUMENT && (err != STELE_OFFSET_OUT_OF_RANGE || source->cluster_count < 2))
        return;
    (void)fputs("Choose one with --cluster ID:\n", stderr);
    stele_document_init(&document);
    add_clusters(&document, source);
    view_clusters(stderr, document.root);
    stele_document_deinit(&document);
}
