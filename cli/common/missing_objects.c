#include "cli/common/missing_objects.h"

bool stele_missing_add(struct stele_document *document, cJSON *list, const struct stele_log_description *log)
{
    const struct stele_missing_range range = stele_missing_range_of(log);
    if (range.end_offset == 0)
        return false;
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", log->topic);
    stele_document_number(document, row, "partition", log->partition);
    stele_document_number(document, row, "first_offset", range.offset);
    stele_document_number(document, row, "last_offset", range.end_offset - 1);
    stele_document_flag(document, row, "on_disk", range.is_on_disk);
    return true;
}

void stele_missing_view(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition", "PARTITION", STELE_VIEW_TEXT},
                                                       {"first_offset", "FIRST OFFSET", STELE_VIEW_TEXT},
                                                       {"last_offset", "LAST OFFSET", STELE_VIEW_TEXT},
                                                       {"on_disk", "STILL ON DISK", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(root, "missing_objects");
    if (cJSON_GetArraySize(list) == 0)
        return;
    (void)puts("\nThe bucket lacks objects between these offsets:");
    stele_view_table(stdout, list, columns, cli->is_exact);
}
