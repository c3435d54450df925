#include "host/system/log_sink.h"

#include "host/system/clock.h"

#include <stdio.h>

enum { FLUSH_MS = 1000 };

static void write_entry(const struct stele_log_sink *sink, const struct stele_log_entry *entry)
{
    char line[STELE_LOG_FORMATTED_BYTES];
    size_t bytes = entry->level < sink->level_min ? 0 : stele_log_format(line, entry);
    if (bytes > 0)
        stele_log_output_write(sink->output, line, bytes);
}

void stele_log_sink_line(const struct stele_log_sink *sink, enum stele_trace_level level, const char *text)
{
    write_entry(sink, &(struct stele_log_entry){.level = level, .text = text});
}

static void log_summaries(const struct stele_log_sink *sink, int64_t now_ms)
{
    struct stele_log_summary summary;
    char text[STELE_LOG_SAMPLE_BYTES + 64];
    while (stele_log_limits_take_summary(sink->limits, now_ms, &summary)) {
        (void)snprintf(text, sizeof(text), "suppressed %lld more like: %s", (long long)summary.count, summary.sample);
        write_entry(sink, &(struct stele_log_entry){.level = summary.level, .event = "lines_suppressed", .text = text});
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
    if (sink->reword != NULL)
        sink->reword(sink->reword_arg, event, text, sizeof(text));
    write_entry(sink, &(struct stele_log_entry){.level = stele_trace_level(event->kind),
                                                .event = stele_trace_name(event->kind),
                                                .subject = event->subject,
                                                .text = text});
}
