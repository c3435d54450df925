#include "json/tree.h"

#include "base/utf8.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void stele_document_init(struct stele_document *document)
{
    document->root = cJSON_CreateObject();
    document->is_short = document->root == NULL;
}

void stele_document_deinit(struct stele_document *document)
{
    cJSON_Delete(document->root);
    document->root = NULL;
}

static cJSON *add(struct stele_document *document, cJSON *to, const char *key, cJSON *item)
{
    bool is_in = to != NULL && item != NULL &&
                 (key == NULL ? cJSON_AddItemToArray(to, item) : cJSON_AddItemToObject(to, key, item));
    if (is_in)
        return item;
    cJSON_Delete(item);
    document->is_short = true;
    return NULL;
}

/* As text, since cJSON's numbers are doubles. */
static cJSON *make_number(int64_t number)
{
    char text[32];
    (void)snprintf(text, sizeof(text), "%lld", (long long)number);
    return cJSON_CreateRaw(text);
}

void stele_document_number(struct stele_document *document, cJSON *to, const char *key, int64_t number)
{
    (void)add(document, to, key, make_number(number));
}

void stele_document_known(struct stele_document *document, cJSON *to, const char *key, int64_t number)
{
    (void)add(document, to, key, number < 0 ? cJSON_CreateNull() : make_number(number));
}

void stele_document_real(struct stele_document *document, cJSON *to, const char *key, double number)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "%.3f", number);
    (void)add(document, to, key, cJSON_CreateRaw(text));
}

static bool is_utf8(const char *text)
{
    size_t count = strlen(text);
    bool is_valid = true;
    for (size_t at = 0, taken; is_valid; at += taken) {
        taken = stele_utf8_next((const uint8_t *)text + at, count - at, &is_valid);
        if (taken == 0)
            break;
    }
    return is_valid;
}

/* A text of the outside (a path, a client's name) whose bytes are no UTF-8. */
static cJSON *make_replaced(const char *text)
{
    size_t count = strlen(text), end = 0;
    char *replaced = malloc(count * 3 + 1);
    bool is_valid = false;
    if (replaced == NULL)
        return NULL;
    for (size_t at = 0, taken; (taken = stele_utf8_next((const uint8_t *)text + at, count - at, &is_valid)) > 0;
         at += taken) {
        size_t bytes = is_valid ? taken : 3;
        memcpy(replaced + end, is_valid ? text + at : STELE_UTF8_REPLACEMENT, bytes);
        end += bytes;
    }
    replaced[end] = 0;
    cJSON *item = cJSON_CreateString(replaced);
    free(replaced);
    return item;
}

void stele_document_text(struct stele_document *document, cJSON *to, const char *key, const char *text)
{
    (void)add(document, to, key,
              text == NULL    ? cJSON_CreateNull()
              : is_utf8(text) ? cJSON_CreateString(text)
                              : make_replaced(text));
}

void stele_document_flag(struct stele_document *document, cJSON *to, const char *key, bool is_set)
{
    (void)add(document, to, key, cJSON_CreateBool(is_set));
}

void stele_document_numbers(struct stele_document *document, cJSON *to, const char *key, const int32_t *numbers,
                            size_t count)
{
    cJSON *list = stele_document_list(document, to, key);
    for (size_t i = 0; i < count; i++)
        (void)add(document, list, NULL, make_number(numbers[i]));
}

cJSON *stele_document_object(struct stele_document *document, cJSON *to, const char *key)
{
    return add(document, to, key, cJSON_CreateObject());
}

cJSON *stele_document_list(struct stele_document *document, cJSON *to, const char *key)
{
    return add(document, to, key, cJSON_CreateArray());
}

cJSON *stele_document_row(struct stele_document *document, cJSON *list)
{
    return add(document, list, NULL, cJSON_CreateObject());
}

int64_t stele_document_get(const cJSON *object, const char *key, int64_t otherwise)
{
    const cJSON *item = cJSON_GetObjectItemCaseSensitive(object, key);
    return cJSON_IsRaw(item) ? strtoll(item->valuestring, NULL, 10) : otherwise;
}

/* cJSON escapes only C0 characters. The others occur only inside strings, where an escape means the same. */
static size_t unescaped_control(const char *at, const char *end)
{
    return (uint8_t)*at < 0x20 ? 0 : stele_utf8_control((const uint8_t *)at, (size_t)(end - at));
}

char *stele_json_print(const cJSON *item, bool is_indented)
{
    char *text = is_indented ? cJSON_Print(item) : cJSON_PrintUnformatted(item);
    if (text == NULL)
        return NULL;
    const char *end = text + strlen(text);
    size_t controls = 0, used = 0;
    for (const char *at = text; at < end; at++)
        controls += unescaped_control(at, end) > 0;
    if (controls == 0)
        return text;
    char *escaped = cJSON_malloc((size_t)(end - text) + controls * STELE_UTF8_JSON_ESCAPE_BYTES + 1);
    for (const char *at = text; escaped != NULL && at <= end; at++) {
        size_t bytes = unescaped_control(at, end);
        if (bytes == 0) {
            escaped[used++] = *at;
            continue;
        }
        used += stele_utf8_json_escape((const uint8_t *)at, bytes, escaped + used);
        at += bytes - 1;
    }
    cJSON_free(text);
    return escaped;
}
