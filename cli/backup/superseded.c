#include "cli/backup/superseded.h"

#include "cli/common/options.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

cJSON *stele_superseded_add(struct stele_document *document, cJSON *list, const struct stele_superseded *loss)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", loss->topic);
    stele_document_number(document, row, "partition", loss->partition);
    stele_document_number(document, row, "log_end_offset", loss->log_end_offset);
    stele_document_number(document, row, "backup_end_offset", loss->backup_end_offset);
    stele_document_known(document, row, "kept_until_ms", loss->kept_until_ms < INT64_MAX ? loss->kept_until_ms : -1);
    return row;
}

void stele_superseded_view(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition", "PARTITION", STELE_VIEW_TEXT},
                                                       {"log_end_offset", "LOG ENDED AT", STELE_VIEW_TEXT},
                                                       {"backup_end_offset", "BACKUP ENDED AT", STELE_VIEW_TEXT},
                                                       {"kept_until_ms", "OBJECTS KEPT UNTIL", STELE_VIEW_TIME},
                                                       {"accepted", "ACCEPTED", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(root, "superseded");
    if (cJSON_GetArraySize(list) == 0)
        return;
    (void)puts("\nThese logs have lost records that only the objects of a superseded backup still hold:");
    stele_view_table(stdout, list, columns, cli->is_exact);
    (void)puts("Within the backup's history, 'stele backup list' shows the time at which a restore has them.");
}

cJSON *stele_superseded_read(const struct stele_cli *cli, const char *path)
{
    char *text = NULL;
    size_t capacity = 0;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        (void)stele_cli_fail(cli, STELE_CLI_FAILED, "cannot open %.300s: %s", path, strerror(errno));
        return NULL;
    }
    cJSON *root = getdelim(&text, &capacity, 0, file) > 0 ? cJSON_ParseWithOpts(text, NULL, true) : NULL;
    cJSON *list = cJSON_GetObjectItemCaseSensitive(root, "superseded");
    list = cJSON_IsArray(list) ? cJSON_DetachItemViaPointer(root, list) : NULL;
    cJSON_Delete(root);
    free(text);
    (void)fclose(file);
    if (list == NULL)
        (void)stele_cli_fail(cli, STELE_CLI_FAILED, "%.300s is not the output of stele backup status -o json", path);
    return list;
}

/* -1: the member is no offset or time. */
static int64_t number_of(const cJSON *row, const char *key)
{
    const double number = cJSON_GetNumberValue(cJSON_GetObjectItemCaseSensitive(row, key));
    return number >= 0 && number < 1e18 ? (int64_t)number : -1;
}

/* A second loss can have the same offsets, but its objects are kept longer. */
static bool is_same(const cJSON *row, const struct stele_superseded *loss)
{
    const char *topic = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "topic"));
    return topic != NULL && strcmp(topic, loss->topic) == 0 && number_of(row, "partition") == loss->partition &&
           number_of(row, "log_end_offset") == loss->log_end_offset &&
           number_of(row, "backup_end_offset") == loss->backup_end_offset &&
           number_of(row, "kept_until_ms") == (loss->kept_until_ms < INT64_MAX ? loss->kept_until_ms : -1);
}

bool stele_superseded_is_listed(const cJSON *list, const struct stele_superseded *loss)
{
    const cJSON *row;
    cJSON_ArrayForEach(row, list)
    {
        if (is_same(row, loss))
            return true;
    }
    return false;
}
