#include "console/record_list.h"

#include <stdlib.h>
#include <string.h>

enum { HEADERS_MAX = 64, PAGE_BYTES = 2 << 20 };

static void put(void *arg, const void *bytes, size_t count)
{
    struct stele_console_records *list = arg;
    if (!list->is_short && count > list->capacity - list->bytes) {
        size_t capacity = 2 * (list->bytes + count);
        char *larger = realloc(list->text, capacity);
        list->is_short = larger == NULL;
        list->text = larger != NULL ? larger : list->text;
        list->capacity = capacity;
    }
    if (list->is_short || count == 0)
        return;
    memcpy(list->text + list->bytes, bytes, count);
    list->bytes += count;
}

bool stele_console_records_is_full(const struct stele_console_records *list, int64_t limit)
{
    return list->count >= limit || list->bytes >= PAGE_BYTES;
}

void stele_console_records_add(struct stele_console_records *list, const char *topic,
                               const struct stele_record_view *record, const struct stele_record_decoder *decoder)
{
    const struct stele_json_writer writer = {.put = put,
                                             .arg = list,
                                             .field_bytes_max = list->field_bytes_max,
                                             .headers_max = HEADERS_MAX,
                                             .decoder = decoder,
                                             .keeps_bytes = true};
    put(list, list->count++ == 0 ? "[" : ",", 1);
    stele_json_record(&writer, topic, record);
}

void stele_console_records_finish(struct stele_console_records *list, struct stele_document *document)
{
    put(list, "[", list->count == 0);
    put(list, "]", sizeof("]"));
    document->is_short |= list->is_short || cJSON_AddRawToObject(document->root, "records", list->text) == NULL;
    free(list->text);
    list->text = NULL;
}
