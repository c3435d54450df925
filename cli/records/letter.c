#include "cli/records/letter.h"

#include "cli/common/options.h"

#include <stdlib.h>
#include <string.h>

#define PREFIX "__dlq.errors."

struct header {
    const char *key;
    const void *value;
    size_t key_bytes, value_bytes;
};

static bool header_at(const struct stele_record_view *record, size_t index, struct header *out)
{
    return stele_record_view_header(record, index, &out->key, &out->key_bytes, &out->value, &out->value_bytes);
}

/* False: there is no such header, or its value is no text that fits. */
static bool copy_text(const struct stele_record_view *record, const char *key, char *out_text, size_t capacity)
{
    struct header header;
    for (size_t i = record->header_count; i > 0 && header_at(record, i - 1, &header); i--) {
        if (header.key_bytes != strlen(key) || memcmp(header.key, key, header.key_bytes) != 0)
            continue;
        if (header.value == NULL || header.value_bytes >= capacity)
            return false;
        memcpy(out_text, header.value, header.value_bytes);
        out_text[header.value_bytes] = 0;
        return strlen(out_text) == header.value_bytes;
    }
    return false;
}

static bool copy_number(const struct stele_record_view *record, const char *key, int64_t max, int64_t *out_number)
{
    char text[21];
    return copy_text(record, key, text, sizeof(text)) && stele_cli_number(text, 0, max, out_number);
}

bool stele_letter_is_of(const struct stele_record_view *record, const char *group_id)
{
    char text[256];
    return copy_text(record, PREFIX "group", text, sizeof(text)) && strcmp(text, group_id) == 0;
}

bool stele_letter_read(const struct stele_record_view *record, struct stele_letter *out_letter)
{
    if (!copy_text(record, PREFIX "topic.id", out_letter->topic_id, sizeof(out_letter->topic_id)))
        out_letter->topic_id[0] = 0;
    return copy_text(record, PREFIX "topic", out_letter->topic, sizeof(out_letter->topic)) &&
           copy_number(record, PREFIX "partition", INT32_MAX, &out_letter->partition) &&
           copy_number(record, PREFIX "offset", INT64_MAX - 1, &out_letter->offset);
}

int stele_letter_unwrap(const struct stele_record_view *record, struct stele_message *message,
                        struct stele_header **out_headers)
{
    struct header header;
    size_t bytes = (record->header_count + 1) * sizeof(**out_headers), count = 0;
    for (size_t i = 0; header_at(record, i, &header); i++)
        bytes += header.key_bytes + 1;
    struct stele_header *headers = *out_headers = calloc(1, bytes);
    if (headers == NULL)
        return STELE_ERR_NO_MEMORY;
    char *name = (char *)(headers + record->header_count);
    for (size_t i = 0; header_at(record, i, &header); i++, name += header.key_bytes + 1) {
        memcpy(name, header.key, header.key_bytes);
        if (strlen(name) != header.key_bytes)
            return STELE_ERR_INVALID_RECORD;
        if (strncmp(name, PREFIX, strlen(PREFIX)) != 0)
            headers[count++] = (struct stele_header){name, header.value, header.value_bytes};
    }
    message->key = record->key;
    message->key_bytes = record->key_bytes;
    message->value = record->value;
    message->value_bytes = record->value_bytes;
    message->headers = headers;
    message->header_count = count;
    return 0;
}
