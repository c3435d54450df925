/* Makes a file of a record's key or value, or of the whole record as `stele consume -o json` prints it. */
#include "client/core/client_internal.h"
#include "console/call.h"
#include "json/record.h"

#include <stdlib.h>
#include <string.h>

/* Counts the bytes, and copies them if the file has memory. */
static void put(void *arg, const void *bytes, size_t count)
{
    struct stele_console_file *file = arg;
    if (file->bytes != NULL && count > 0)
        memcpy(file->bytes + file->count, bytes, count);
    file->count += count;
}

/* False: the part is null. */
static bool write_part(const struct stele_console_query *query, const struct stele_record_view *record,
                       struct stele_console_file *file)
{
    if (strcmp(query->part, "record") == 0) {
        stele_json_record(&(struct stele_json_writer){.put = put, .arg = file}, query->topic, record);
        put(file, "\n", 1);
        return true;
    }
    const bool is_key = strcmp(query->part, "key") == 0;
    const void *bytes = is_key ? record->key : record->value;
    if (bytes != NULL)
        put(file, bytes, is_key ? record->key_bytes : record->value_bytes);
    return bytes != NULL;
}

struct stele_result stele_console_need_part(const struct stele_console_call *call)
{
    const char *part = call->query->part;
    if (part[0] != 0 && strcmp(part, "key") != 0 && strcmp(part, "value") != 0 && strcmp(part, "record") != 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the parameter part must be key, value or record");
    return (struct stele_result){.code = 0};
}

struct stele_result stele_console_make_file(struct stele_console_call *call, const struct stele_record_view *record)
{
    struct stele_console_file measured = {.bytes = NULL};
    if (!write_part(call->query, record, &measured))
        return stele_client__failure(STELE_NOT_FOUND, "the record's %.10s is null",
                                     call->query->part[0] != 0 ? call->query->part : "value");
    if (measured.count > STELE_CONSOLE_RESPONSE_BYTES_MAX)
        return stele_client__failure(STELE_TOO_LARGE, "the file would exceed 8 MiB; use stele consume instead");
    call->file.bytes = malloc(measured.count + 1);
    if (call->file.bytes == NULL)
        return stele_client__failure(STELE_NO_MEMORY, "the node is out of memory");
    (void)write_part(call->query, record, &call->file);
    return (struct stele_result){.code = 0};
}
