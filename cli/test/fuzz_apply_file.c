/* Any bytes as the file of stele apply: an error text, or items that have their names and stay within their bounds. */
#include "base/check.h"
#include "cli/admin/apply_file.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void check_items(const struct stele_apply_file *file)
{
    for (const cJSON *item = file->topics; item != NULL; item = item->next) {
        const struct stele_apply_topic topic = stele_apply_file_topic(item);
        STELE_ASSERT(topic.name[0] != 0 && topic.partitions != 0 && topic.settings[STELE_CLI_LIST_MAX].name == NULL);
    }
    for (const cJSON *item = file->users; item != NULL; item = item->next)
        STELE_ASSERT(stele_apply_file_user(item).password_file[0] != 0);
    for (const cJSON *item = file->acls; item != NULL; item = item->next) {
        const struct stele_acl_line line = stele_apply_file_acl(item);
        STELE_ASSERT(line.topics.count <= STELE_CLI_LIST_MAX && line.topics.items[line.topics.count] == NULL);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_apply_file file = {.root = NULL};
    char *text = calloc(1, count + 1);
    STELE_ASSERT(text != NULL);
    memcpy(text, bytes, count);
    if (stele_apply_file_read(&file, text, count))
        check_items(&file);
    else
        STELE_ASSERT(file.error[0] != 0);
    stele_apply_file_deinit(&file);
    free(text);
    return 0;
}
