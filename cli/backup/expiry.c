#include "cli/backup/expiry.h"

#include "cli/common/document.h"
#include "cli/common/format.h"
#include "node/backup/backup_plan.h"
#include "node/core/settings.h"
#include "node/metadata/metadata_snapshot.h"

#include <stdio.h>

/* An invalid value is passed over, as by a node. */
static enum stele_err config_of(const struct stele_image *image, const struct stele_image_topic *topic, int32_t node_id,
                                struct stele_log_config *out_config)
{
    char subject[16];
    struct stele_error error;
    int count = 0;
    (void)snprintf(subject, sizeof(subject), "%d", (int)node_id);
    const struct stele_image_settings *layers[] = {
        &image->cluster, stele_image_settings_of(image, STELE_SUBJECT_NODE, STELE_SNAPSHOT_DEFAULTS),
        stele_image_settings_of(image, STELE_SUBJECT_NODE, subject)};
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    struct stele_settings *settings = stele_settings_new(image->mem, rows, count);
    bool has_memory = settings != NULL;
    for (size_t k = 0; k < sizeof(layers) / sizeof(layers[0]); k++) {
        for (int i = 0; layers[k] != NULL && i < layers[k]->count && has_memory; i++)
            has_memory = stele_settings_set(settings, layers[k]->names[i], layers[k]->values[i],
                                            STELE_ORIGIN_OF_CLUSTER, &error) != STELE_NO_MEMORY;
    }
    if (has_memory) {
        stele_node_log_config(settings, out_config);
        has_memory = stele_node_overlay_log_config(topic->settings.names, topic->settings.values, topic->settings.count,
                                                   out_config, &error) != STELE_NO_MEMORY;
    }
    stele_settings_free(settings);
    return has_memory ? STELE_OK : STELE_NO_MEMORY;
}

enum stele_err stele_expiry_of(const struct stele_image *image, const struct stele_image_topic *topic, int32_t node_id,
                               int64_t now_ms, struct stele_expiry *out_expiry)
{
    struct stele_log_config config;
    const enum stele_err err = config_of(image, topic, node_id, &config);
    if (err != STELE_OK)
        return err;
    struct stele_expiry expiry = {.retention_ms = config.cleanup_delete ? config.retention_ms : -1,
                                  .retention_bytes = config.cleanup_delete ? config.retention_bytes : -1};
    const int64_t oldest_ms = expiry.retention_ms >= 0 ? now_ms - expiry.retention_ms : INT64_MIN;
    bool keeps_any = false;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct stele_backup_range range = stele_backup_range_of(&topic->partitions[i]);
        const struct stele_tier_record *tier = topic->partitions[i].tier;
        if (range.start_offset == range.end_offset)
            continue;
        expiry.has_records = true;
        keeps_any = keeps_any || stele_max_i64(tier->first.timestamp, tier->head.timestamp) >= oldest_ms;
        expiry.deletes_some = expiry.deletes_some || tier->first.timestamp < oldest_ms ||
                              (expiry.retention_bytes >= 0 && stele_tier_bytes(tier) > expiry.retention_bytes);
    }
    expiry.deletes_all = expiry.has_records && !keeps_any;
    *out_expiry = expiry;
    return STELE_OK;
}

static enum stele_err lift_limit(struct stele_image *image, const char *topic, const char *name, int64_t now_ms)
{
    const struct stele_metadata_record record = {.kind = STELE_METADATA_SETTING,
                                                 .u.setting = {STELE_SUBJECT_TOPIC, topic, name, "-1"}};
    return stele_image_apply(image, &record, now_ms);
}

enum stele_err stele_expiry_add(struct stele_document *document, struct stele_image *image, int32_t node_id,
                                int64_t now_ms, bool keeps)
{
    cJSON *list = stele_document_list(document, document->root, "expiring");
    enum stele_err err = STELE_OK;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL && err == STELE_OK;
         topic = topic->by_name.next) {
        struct stele_expiry expiry = {.deletes_some = false};
        err = topic->is_internal ? STELE_OK : stele_expiry_of(image, topic, node_id, now_ms, &expiry);
        if (!expiry.deletes_some)
            continue;
        cJSON *row = stele_document_row(document, list);
        stele_document_text(document, row, "topic", topic->name);
        stele_document_number(document, row, "retention_ms", expiry.retention_ms);
        stele_document_number(document, row, "retention_bytes", expiry.retention_bytes);
        stele_document_flag(document, row, "all_records", expiry.deletes_all);
        stele_document_flag(document, row, "kept", keeps);
        if (keeps)
            err = lift_limit(image, topic->name, "retention.ms", now_ms);
        if (keeps && err == STELE_OK)
            err = lift_limit(image, topic->name, "retention.bytes", now_ms);
    }
    return err;
}

void stele_expiry_view(const cJSON *root, bool keeps)
{
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(root, "expiring"), *row;
    if (cJSON_GetArraySize(list) == 0)
        return;
    (void)puts(keeps ? "\nThese topics get retention.ms=-1 and retention.bytes=-1. Set their retention again later:"
                     : "\nWARNING: retention deletes restored records of these topics as soon as the node starts.\n"
                       "To keep them, restore into an empty directory with --keep-expired.");
    cJSON_ArrayForEach(row, list)
    {
        stele_format_line(stdout, "  %s: %s beyond retention.ms=%lld, retention.bytes=%lld",
                          cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "topic")),
                          cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(row, "all_records")) ? "all records are"
                                                                                             : "the oldest are",
                          (long long)stele_document_get(row, "retention_ms", -1),
                          (long long)stele_document_get(row, "retention_bytes", -1));
    }
}
