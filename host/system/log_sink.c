#include "host/system/log_sink.h"

#include "base/utf8.h"
#include "host/system/clock.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

enum { FLUSH_MS = 1000 };

static const char *level_name(enum stele_trace_level level)
{
    switch (level) {
    case STELE_LEVEL_DEBUG:
        return "DEBUG";
    case STELE_LEVEL_INFO:
        return "INFO ";
    case STELE_LEVEL_WARN:
        return "WARN ";
    case STELE_LEVEL_ERROR:
        return "ERROR";
    }
    return "?";
}

/* Clients choose some of the text, so it must not steer a terminal or start a line. Unlike stele_utf8_printable, this
 * leaves backslashes alone: parts of the text were already escaped by that function. Returns the new `used`. */
static size_t append_printable(char line[STELE_LOG_LINE_BYTES], size_t used, const char *text)
{
    const uint8_t *at = (const uint8_t *)text;
    for (size_t left = strlen(text), count = 0; left > 0; left -= count, at += count) {
        bool is_valid = false;
        count = stele_utf8_next(at, left, &is_valid);
        bool is_plain = is_valid && stele_utf8_control(at, count) == 0;
        if (used + (is_plain ? count : 4 * count) > STELE_LOG_LINE_BYTES - 2)
            break;
        for (size_t i = 0; i < count; i++) {
            if (is_plain)
                line[used++] = (char)at[i];
            else
                used += (size_t)snprintf(line + used, 5, "\\x%02x", at[i]);
        }
    }
    return used;
}

size_t stele_log_format(char out_line[STELE_LOG_LINE_BYTES], enum stele_trace_level level, const char *text)
{
    int64_t now_ms = stele_clock_wall_ms();
    time_t seconds = (time_t)(now_ms / 1000);
    struct tm tm;
    if (gmtime_r(&seconds, &tm) == NULL)
        return 0;
    int count =
        snprintf(out_line, STELE_LOG_LINE_BYTES, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ %s ", tm.tm_year + 1900,
                 tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, (int)(now_ms % 1000), level_name(level));
    if (count <= 0)
        return 0;
    size_t bytes = append_printable(out_line, (size_t)count, text);
    out_line[bytes++] = '\n';
    out_line[bytes] = 0;
    return bytes;
}

void stele_log_start_error(const char *text)
{
    char line[STELE_LOG_LINE_BYTES];
    fprintf(stderr, "steled: %.*s\n", (int)append_printable(line, 0, text), line);
}

void stele_log_sink_line(const struct stele_log_sink *sink, enum stele_trace_level level, const char *text)
{
    char line[STELE_LOG_LINE_BYTES];
    size_t bytes = level < sink->level_min ? 0 : stele_log_format(line, level, text);
    if (bytes > 0)
        stele_log_output_write(sink->output, line, bytes);
}

static void log_summaries(const struct stele_log_sink *sink, int64_t now_ms)
{
    struct stele_log_summary summary;
    char text[STELE_LOG_SAMPLE_BYTES + 64];
    while (stele_log_limits_take_summary(sink->limits, now_ms, &summary)) {
        (void)snprintf(text, sizeof(text), "suppressed %lld more like: %s", (long long)summary.count, summary.sample);
        stele_log_sink_line(sink, summary.level, text);
    }
}

void stele_log_sink_tick(const struct stele_log_sink *sink)
{
    log_summaries(sink, stele_clock_mono_us() / 1000);
}

void stele_log_sink_flush(const struct stele_log_sink *sink)
{
    log_summaries(sink, INT64_MAX);
    (void)stele_log_output_flush(sink->output, FLUSH_MS);
}

void stele_log_sink_event(const struct stele_log_sink *sink, const struct stele_trace_event *event)
{
    char text[STELE_LOG_LINE_BYTES - 64];
    if (stele_trace_level(event->kind) < sink->level_min ||
        !stele_log_limits_admit(sink->limits, event, stele_clock_mono_us() / 1000))
        return;
    (void)stele_trace_text(event, text, sizeof(text));
    stele_log_sink_line(sink, stele_trace_level(event->kind), text);
}
