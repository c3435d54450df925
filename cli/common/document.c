#include "cli/common/document.h"

#include "base/types.h"
#include "cli/common/format.h"

#include <stdlib.h>
#include <string.h>

enum { CELL_BYTES = 1024, COLUMNS_MAX = 24, GAP = 2 };
enum { ALIGNED_WIDTH_MAX = 100 }; /* a wider cell shifts the rest of its own row, and does not widen the column */

bool stele_document_print(struct stele_document *document, const struct stele_cli *cli, int *inout_status)
{
    bool is_json = strcmp(cli->output, "json") == 0;
    char *text = document->is_short || !is_json ? NULL : stele_json_print(document->root, true);
    bool is_bad = document->is_short || (is_json && text == NULL);
    if (is_bad) {
        fprintf(stderr, "stele %s: out of memory\n", cli->command->name);
        *inout_status = STELE_CLI_FAILED;
    } else if (is_json)
        puts(text);
    cJSON_free(text);
    return is_json || is_bad;
}

int stele_document_show(struct stele_document *document, const struct stele_cli *cli, int status,
                        void (*view)(const struct stele_cli *cli, const cJSON *root))
{
    if (status == STELE_CLI_DONE && !stele_document_print(document, cli, &status))
        view(cli, document->root);
    stele_document_deinit(document);
    return status;
}

/* Cells */

static size_t put_number(const cJSON *item, enum stele_view view, bool is_exact, char *out_text, size_t capacity)
{
    char text[STELE_FORMAT_BYTES];
    int64_t number = strtoll(item->valuestring, NULL, 10);
    if (is_exact || view == STELE_VIEW_COUNT || view == STELE_VIEW_TEXT)
        return (size_t)snprintf(out_text, capacity, "%s", item->valuestring);
    if (view == STELE_VIEW_SIZE)
        stele_format_size(number, text);
    else if (view == STELE_VIEW_TIME)
        stele_format_time(number, text);
    else
        stele_format_span(view == STELE_VIEW_SPAN_MS && number < INT64_MAX / 1000 ? number * 1000 : number, text);
    return (size_t)snprintf(out_text, capacity, "%s", text);
}

static const char *term_of(const char *value)
{
    static const char *const terms[][2] = {
        {"well", "online"}, {"cut", "truncate"}, {"damage", "corrupt"}, {"copy", "future"}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(terms); i++) {
        if (strcmp(value, terms[i][0]) == 0)
            return terms[i][1];
    }
    return value;
}

static size_t put_value(const cJSON *item, enum stele_view view, bool is_exact, char *out_text, size_t capacity)
{
    if (cJSON_IsRaw(item))
        return put_number(item, view, is_exact, out_text, capacity);
    if (cJSON_IsBool(item))
        return (size_t)snprintf(out_text, capacity, "%s", cJSON_IsTrue(item) ? "yes" : "no");
    const char *text = cJSON_IsString(item) ? item->valuestring : "";
    return (size_t)snprintf(out_text, capacity, "%s", view == STELE_VIEW_TERM ? term_of(text) : text);
}

/* Among others what is not known has a place. */
static size_t put_element(const cJSON *item, enum stele_view view, bool is_exact, char *out_text, size_t capacity)
{
    if (cJSON_IsNull(item))
        return (size_t)snprintf(out_text, capacity, "?");
    return put_value(item, view, is_exact, out_text, capacity);
}

bool stele_view_cell(const cJSON *object, const struct stele_view_column *column, bool is_exact, char *out_text,
                     size_t capacity)
{
    const cJSON *item = cJSON_GetObjectItemCaseSensitive(object, column->key), *element;
    size_t bytes = 0;
    out_text[0] = 0;
    if (!cJSON_IsArray(item))
        bytes = put_value(item, column->view, is_exact, out_text, capacity);
    else {
        cJSON_ArrayForEach(element, item)
        {
            if (bytes > 0 && bytes + 1 < capacity)
                out_text[bytes++] = ',';
            if (bytes < capacity)
                bytes += put_element(element, column->view, is_exact, out_text + bytes, capacity - bytes);
        }
    }
    char *raw = strdup(out_text);
    out_text[0] = 0;
    const bool is_whole =
        raw != NULL && stele_utf8_escape(raw, STELE_BACKSLASHES_AMBIGUOUS, out_text, capacity) && bytes < capacity;
    if (!is_whole && capacity > 3) {
        (void)stele_utf8_escape(raw != NULL ? raw : "", STELE_BACKSLASHES_AMBIGUOUS, out_text, capacity - 3);
        memcpy(out_text + strlen(out_text), "...", sizeof("..."));
    }
    free(raw);
    return is_whole;
}

/* Characters, not bytes; a wide one counts as one. */
static size_t width_of(const char *text)
{
    size_t width = 0;
    for (; *text != 0; text++)
        width += ((unsigned char)*text & 0xc0) != 0x80;
    return width;
}

static bool is_right(enum stele_view view)
{
    return view != STELE_VIEW_TEXT && view != STELE_VIEW_TERM && view != STELE_VIEW_TIME;
}

static void put_padding(FILE *out, size_t count)
{
    for (; count > 0; count--)
        (void)fputc(' ', out);
}

static void put_cell(FILE *out, const char *text, size_t width, bool is_to_the_right, bool is_last)
{
    const size_t used = width_of(text), padding = used < width ? width - used : 0;
    if (is_to_the_right)
        put_padding(out, padding);
    (void)fputs(text, out);
    if (is_last)
        (void)fputc('\n', out);
    else
        put_padding(out, GAP + (is_to_the_right ? 0 : padding));
}

/* Columns of no width are left out; no blanks stand at the end. */
static void put_row(FILE *out, const cJSON *row, const struct stele_view_column *columns, const size_t *widths,
                    bool is_exact)
{
    char text[CELL_BYTES];
    int last = -1;
    for (int i = 0; columns[i].key != NULL && i < COLUMNS_MAX; i++) {
        (void)stele_view_cell(row, &columns[i], is_exact, text, sizeof(text));
        last = text[0] != 0 ? i : last;
    }
    for (int i = 0; i <= last; i++) {
        (void)stele_view_cell(row, &columns[i], is_exact, text, sizeof(text));
        if (widths[i] > 0)
            put_cell(out, text, widths[i], is_right(columns[i].view), i == last);
    }
    if (last < 0)
        (void)fputc('\n', out);
}

void stele_view_table(FILE *out, const cJSON *list, const struct stele_view_column *columns, bool is_exact)
{
    size_t widths[COLUMNS_MAX] = {0};
    int count = 0, last = -1;
    const cJSON *row;
    char text[CELL_BYTES];
    for (; columns[count].key != NULL && count < COLUMNS_MAX; count++) {
        cJSON_ArrayForEach(row, list)
        {
            (void)stele_view_cell(row, &columns[count], is_exact, text, sizeof(text));
            size_t width = width_of(text);
            width = width > ALIGNED_WIDTH_MAX ? 1 : width;
            widths[count] = width > widths[count] ? width : widths[count];
        }
        if (widths[count] == 0)
            continue;
        last = count;
        size_t heading = width_of(columns[count].heading);
        widths[count] = heading > widths[count] ? heading : widths[count];
    }
    for (int i = 0; i <= last; i++) {
        if (widths[i] > 0)
            put_cell(out, columns[i].heading, widths[i], is_right(columns[i].view), i == last);
    }
    cJSON_ArrayForEach(row, list) put_row(out, row, columns, widths, is_exact);
}

void stele_view_fields(FILE *out, const cJSON *object, const struct stele_view_column *columns, bool is_exact)
{
    size_t width = 0;
    char text[CELL_BYTES];
    for (const struct stele_view_column *column = columns; column->key != NULL; column++) {
        size_t heading = width_of(column->heading);
        (void)stele_view_cell(object, column, is_exact, text, sizeof(text));
        width = text[0] != 0 && heading > width ? heading : width;
    }
    for (const struct stele_view_column *column = columns; column->key != NULL; column++) {
        (void)stele_view_cell(object, column, is_exact, text, sizeof(text));
        if (text[0] == 0)
            continue;
        put_cell(out, column->heading, width, false, false);
        put_cell(out, text, width_of(text), false, true);
    }
}
