#include "host/system/log_line.h"

#include "base/check.h"
#include "base/utf8.h"
#include "host/system/clock.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum { TIME_BYTES = 32, MESSAGE_BYTES = STELE_LOG_LINE_BYTES - 33, SUBJECT_BYTES = 320, EVENT_BYTES = 64 };

_Static_assert(2 * MESSAGE_BYTES + 2 * SUBJECT_BYTES + EVENT_BYTES + TIME_BYTES + 100 <= STELE_LOG_FORMATTED_BYTES,
               "a JSON line fits even if every byte needs a backslash");

static const char *const level_names[] = {[STELE_LEVEL_DEBUG] = "DEBUG",
                                          [STELE_LEVEL_INFO] = "INFO",
                                          [STELE_LEVEL_WARN] = "WARN",
                                          [STELE_LEVEL_ERROR] = "ERROR"};

static bool uses_json;

void stele_log_use_json(bool is_json)
{
    uses_json = is_json;
}

enum stele_trace_level stele_log_level_of(const char *value)
{
    for (size_t level = 0; level < STELE_ARRAY_LEN(level_names); level++) {
        if (strcmp(value, level_names[level]) == 0)
            return (enum stele_trace_level)level;
    }
    return strcmp(value, "TRACE") == 0 ? STELE_LEVEL_DEBUG : STELE_LEVEL_ERROR;
}

static bool format_time(char out_time[TIME_BYTES])
{
    const int64_t now_ms = stele_clock_wall_ms();
    const time_t seconds = (time_t)(now_ms / 1000);
    struct tm tm;
    const size_t bytes = gmtime_r(&seconds, &tm) == NULL ? 0 : strftime(out_time, TIME_BYTES - 8, "%FT%T", &tm);
    return bytes > 0 && snprintf(out_time + bytes, 8, ".%03dZ", (int)(now_ms % 1000)) > 0;
}

/* `text` is printable, so only two characters need an escape. Returns the end of the output. */
static char *put_json_string(char *to, const char *text)
{
    *to++ = '"';
    for (; *text != 0; text++) {
        if (*text == '"' || *text == '\\')
            *to++ = '\\';
        *to++ = *text;
    }
    *to++ = '"';
    return to;
}

static size_t format_json(char *line, const struct stele_log_entry *entry, const char *time, const char *message)
{
    char subject[SUBJECT_BYTES];
    const char *event = entry->event != NULL ? entry->event : "host";
    STELE_ASSERT(strlen(event) <= EVENT_BYTES);
    char *to = line + snprintf(line, STELE_LOG_FORMATTED_BYTES, "{\"time\":\"%s\",\"level\":\"%s\",\"event\":\"", time,
                               level_names[entry->level]);
    while (*event != 0)
        *to++ = (char)tolower((unsigned char)*event++);
    to = stpcpy(to, "\",\"subject\":");
    if (entry->subject != NULL)
        (void)stele_utf8_escape(entry->subject, STELE_BACKSLASHES_NONE, subject, sizeof(subject));
    to = entry->subject != NULL ? put_json_string(to, subject) : stpcpy(to, "null");
    to = put_json_string(stpcpy(to, ",\"message\":"), message);
    return (size_t)(stpcpy(to, "}\n") - line);
}

/* Backslashes are left alone, because parts of the text were already escaped by stele_utf8_printable. */
size_t stele_log_format(char out_line[STELE_LOG_FORMATTED_BYTES], const struct stele_log_entry *entry)
{
    char time[TIME_BYTES], message[MESSAGE_BYTES];
    if (!format_time(time))
        return 0;
    (void)stele_utf8_escape(entry->text, STELE_BACKSLASHES_NONE, message, sizeof(message));
    if (uses_json)
        return format_json(out_line, entry, time, message);
    return (size_t)snprintf(out_line, STELE_LOG_FORMATTED_BYTES, "%s %-5s %s\n", time, level_names[entry->level],
                            message);
}

void stele_log_directly(enum stele_trace_level level, const char *text)
{
    char line[STELE_LOG_FORMATTED_BYTES];
    if (level == STELE_LEVEL_ERROR && !uses_json) {
        (void)stele_utf8_escape(text, STELE_BACKSLASHES_NONE, line, STELE_LOG_LINE_BYTES);
        (void)fprintf(stderr, "steled: %s\n", line);
        return;
    }
    (void)fwrite(line, 1, stele_log_format(line, &(struct stele_log_entry){.level = level, .text = text}), stderr);
}
