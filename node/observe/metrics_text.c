/* Prometheus' text format 0.0.4, and the host's way to it. */
#include "node/observe/observe.h"

#include "base/utf8.h"

#include <stdio.h>
#include <string.h>

enum { FIRST_BYTES = 32768, LINE_BYTES = 1024 };

struct text {
    struct stele_mem *mem;
    struct stele_buf *buf;
    bool has_no_memory;
};

static void append(struct text *text, const char *line, size_t bytes)
{
    if (text->has_no_memory)
        return;
    if (text->buf->capacity - text->buf->count < bytes) {
        struct stele_buf *grown = stele_buf_new(text->mem, STELE_MEM_NODE, text->buf->capacity * 2 + bytes);
        if (grown == NULL) {
            text->has_no_memory = true;
            return;
        }
        memcpy(grown->bytes, text->buf->bytes, text->buf->count);
        grown->count = text->buf->count;
        stele_buf_unref(text->buf);
        text->buf = grown;
    }
    memcpy(text->buf->bytes + text->buf->count, line, bytes);
    text->buf->count += bytes;
}

static void append_string(struct text *text, const char *string)
{
    append(text, string, strlen(string));
}

/* The format escapes backslash, quote and newline. It has no escape for other control characters, and Prometheus drops
 * a whole page that is not UTF-8, so such bytes become the text \xHH. Different values give different labels. */
static void append_label_value(struct text *text, const char *value)
{
    while (*value != 0) {
        char escaped[STELE_UTF8_ESCAPED_BYTES];
        if (*value == '\n') {
            append_string(text, "\\n");
            value++;
            continue;
        }
        value += stele_utf8_escape_next(value, STELE_BACKSLASHES_AMBIGUOUS, escaped);
        for (const char *at = escaped; *at != 0; at++) {
            if (*at == '\\' || *at == '"')
                append_string(text, "\\");
            append(text, at, 1);
        }
    }
}

static void append_number(struct text *text, int64_t value, bool is_time)
{
    char number[48];
    const char *sign = value < 0 ? "-" : "";
    uint64_t size = value < 0 ? (uint64_t)0 - (uint64_t)value : (uint64_t)value;
    if (is_time)
        (void)snprintf(number, sizeof(number), "%s%llu.%06llu", sign, (unsigned long long)(size / 1000000),
                       (unsigned long long)(size % 1000000));
    else
        (void)snprintf(number, sizeof(number), "%s%llu", sign, (unsigned long long)size);
    append_string(text, number);
}

static void append_head(struct text *text, const struct stele_sample *sample)
{
    static const char *const kinds[] = {
        [STELE_SAMPLE_COUNTER] = "counter", [STELE_SAMPLE_GAUGE] = "gauge", [STELE_SAMPLE_HISTOGRAM] = "histogram"};
    char line[LINE_BYTES];
    int bytes = snprintf(line, sizeof(line), "# HELP %s %s\n# TYPE %s %s\n", sample->name, sample->help, sample->name,
                         kinds[sample->kind]);
    append(text, line, stele_min_size((size_t)bytes, sizeof(line) - 1));
}

static void append_sample(void *arg, const struct stele_sample *sample)
{
    struct text *text = arg;
    if (sample->is_first)
        append_head(text, sample);
    append_string(text, sample->name);
    append_string(text, sample->suffix);
    if (strcmp(sample->suffix, "_bucket") == 0) {
        append_string(text, "{le=\"");
        if (sample->bound == INT64_MAX)
            append_string(text, "+Inf");
        else
            append_number(text, sample->bound, sample->is_bound_time);
        append_string(text, "\"}");
    } else if (sample->label[0] != 0) {
        append_string(text, "{");
        append_string(text, sample->label);
        append_string(text, "=\"");
        append_label_value(text, sample->label_value);
        if (sample->second_label != NULL) {
            append_string(text, "\",");
            append_string(text, sample->second_label);
            append_string(text, "=\"");
            append_label_value(text, sample->second_value);
        }
        append_string(text, "\"}");
    }
    append_string(text, " ");
    append_number(text, sample->value, sample->is_time);
    append_string(text, "\n");
}

enum stele_err stele_metrics_text(const struct stele_observation *observation, struct stele_mem *mem,
                                  struct stele_buf **out_text)
{
    struct text text = {.mem = mem, .buf = stele_buf_new(mem, STELE_MEM_NODE, FIRST_BYTES)};
    if (text.buf == NULL)
        return STELE_NO_MEMORY;
    stele_samples(observation, append_sample, &text);
    if (text.has_no_memory) {
        stele_buf_unref(text.buf);
        return STELE_NO_MEMORY;
    }
    *out_text = text.buf;
    return STELE_OK;
}
