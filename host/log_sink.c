#include "host/log_sink.h"

#include "host/clock.h"

#include <stdio.h>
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

size_t stele_log_format(char out_line[STELE_LOG_LINE_BYTES], enum stele_trace_level level, const char *text)
{
    int64_t now_ms = stele_clock_wall_ms();
    time_t seconds = (time_t)(now_ms / 1000);
    struct tm tm;
    if (gmtime_r(&seconds, &tm) == NULL)
        return 0;
    int count = snprintf(out_line, STELE_LOG_LINE_BYTES, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ %s %s\n",
                         tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec,
                         (int)(now_ms % 1000), level_name(level), text);
    if (count <= 0)
        return 0;
    size_t bytes = stele_min_size((size_t)count, STELE_LOG_LINE_BYTES - 1);
    out_line[bytes - 1] = '\n';
    return bytes;
}

void stele_log_sink_line(const struct stele_log_sink *sink, enum stele_trace_level level, const char *text)
{
    char line[STELE_LOG_LINE_BYTES];
    size_t bytes = level < sink->level_min ? 0 : stele_log_format(line, level, text);
    if (bytes > 0)
        stele_log_output_write(sink->output, line, bytes);
}

void stele_log_sink_flush(const struct stele_log_sink *sink)
{
    (void)stele_log_output_flush(sink->output, FLUSH_MS);
}

void stele_log_sink_event(const struct stele_log_sink *sink, const struct stele_trace_event *event)
{
    char text[STELE_LOG_LINE_BYTES - 64];
    if (stele_trace_level(event->kind) < sink->level_min)
        return;
    (void)stele_trace_text(event, text, sizeof(text));
    stele_log_sink_line(sink, stele_trace_level(event->kind), text);
}
