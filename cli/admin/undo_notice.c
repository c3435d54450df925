#include "cli/admin/undo_notice.h"

#include "cli/common/connection.h"
#include "cli/common/format.h"
#include "cli/common/missing_objects.h"
#include "cli/common/options.h"
#include "host/system/clock.h"

#include <string.h>

void stele_undo_notice_init(struct stele_undo_notice *notice, const struct stele_cli *cli)
{
    static const struct stele_setting settings[] = {
        {"client.id", "stele"}, {"request.timeout.ms", "3000"}, {NULL, NULL}};
    *notice = (struct stele_undo_notice){.client = stele_cli_side_client(cli, cli->bootstrap, settings)};
    if (notice->client == NULL || stele_backup_describe(notice->client, &notice->backup).code != 0)
        return;
    if (!notice->backup->is_enabled || notice->backup->url[0] == 0 || notice->backup->history_ms <= 0) {
        stele_backup_description_free(notice->backup);
        notice->backup = NULL;
    }
}

/* NULL: the controller does not list it. */
static const struct stele_backup_topic *find_topic(const struct stele_backup_description *backup, const char *name)
{
    for (size_t i = 0; backup != NULL && i < backup->topic_count; i++) {
        if (strcmp(backup->topics[i]->name, name) == 0 && backup->topics[i]->partition_count > 0)
            return backup->topics[i];
    }
    return NULL;
}

/* Records that were acknowledged with acks=1 count too. */
static int64_t count_unsaved(const struct stele_backup_description *backup, const struct stele_backup_topic *topic,
                             const struct stele_log_descriptions *logs)
{
    struct stele_restore_verdict verdict = {.cause = STELE_RESTORE_NO_CAUSE};
    for (size_t i = 0; i < logs->log_count; i++) {
        struct stele_log_description log = *logs->logs[i];
        log.high_watermark = log.log_end_offset;
        stele_restore_merge(
            &verdict, stele_verdict_of_log(backup, &log, i < topic->partition_count ? topic->end_offsets[i] : -1));
    }
    return verdict.cause != STELE_RESTORE_OBJECTS_MISSING ? verdict.lost_offsets : -1;
}

void stele_undo_notice_look(struct stele_undo_notice *notice, const char *topic)
{
    struct stele_log_descriptions *logs = NULL;
    const struct stele_backup_topic *saved = find_topic(notice->backup, topic);
    if (saved != NULL)
        (void)stele_topic_logs(notice->client, topic, -1, 0, &logs);
    notice->is_listed = saved != NULL;
    notice->is_in_backup = saved != NULL && saved->end_offsets[0] >= 0;
    notice->unsaved_offsets = notice->is_in_backup && logs != NULL ? count_unsaved(notice->backup, saved, logs) : -1;
    stele_log_descriptions_free(logs);
}

void stele_undo_notice_tell(struct stele_undo_notice *notice, const struct stele_cli *cli, const char *topic,
                            struct stele_document *document, cJSON *row)
{
    const char *obstacle = notice->note.reason;
    if (notice->note.is_in_backup) { /* the node's figure includes the last upload */
        notice->is_in_backup = true;
        notice->unsaved_offsets = notice->note.unsaved_offsets;
    }
    if (obstacle[0] != 0)
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "warning: the backup may lack records of '%s': %s", topic, obstacle);
    if (!notice->is_listed)
        return;
    const int64_t now_ms = stele_clock_wall_ms();
    const int64_t until_ms = now_ms + stele_min_i64(notice->backup->history_ms, INT64_MAX / 2000 - now_ms);
    char until[STELE_FORMAT_BYTES], lacks[100] = "";
    stele_document_known(document, row, "undo_until_ms", notice->is_in_backup ? until_ms : -1);
    stele_document_known(document, row, "unsaved_offsets", notice->unsaved_offsets);
    if (!notice->is_in_backup) {
        (void)stele_cli_fail(cli, STELE_CLI_DONE,
                             notice->backup->has_end_offsets
                                 ? "the backup lacks '%s', so its deletion cannot be undone"
                                 : "the controller cannot tell yet whether the backup has '%s'; see stele backup list",
                             topic);
        return;
    }
    if (notice->unsaved_offsets > 0)
        (void)snprintf(lacks, sizeof(lacks), ", but the backup lacks its newest records (%lld)",
                       (long long)notice->unsaved_offsets);
    stele_format_time(until_ms, until);
    (void)stele_cli_fail(cli, STELE_CLI_DONE,
                         "the deletion of '%s' can be undone until %s%s; see stele backup list, and \"Bringing one "
                         "topic back\" in docs/restore.md",
                         topic, until, notice->unsaved_offsets < 0 ? ", but the backup may lack records" : lacks);
}

void stele_undo_notice_deinit(struct stele_undo_notice *notice)
{
    stele_backup_description_free(notice->backup);
    stele_client_free(notice->client);
}
