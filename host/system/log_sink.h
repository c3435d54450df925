/* Trace events as lines (host/system/log_line.h) on a descriptor. Each line is one write, so lines of different threads
 * stay whole. */
#ifndef STELE_HOST_LOG_SINK_H
#define STELE_HOST_LOG_SINK_H

#include "base/trace.h"
#include "host/system/log_limits.h"
#include "host/system/log_line.h"
#include "host/system/log_output.h"

struct stele_log_sink {
    struct stele_log_output *output;
    struct stele_log_limits *limits;
    _Atomic enum stele_trace_level level_min; /* lower ones are dropped; any thread may change it */
    /* May replace the sentence of an event, on any thread. NULL: none is replaced. */
    void (*reword)(void *arg, const struct stele_trace_event *event, char *inout_text, size_t bytes);
    void *reword_arg;
};

/** From any thread. The event is logged unless a rate limit suppresses it. */
void stele_log_sink_event(const struct stele_log_sink *sink, const struct stele_trace_event *event);
/** A line that is no event: errors of start, for instance. It has no rate limit, so it is not for anything that a
 * client can cause. */
void stele_log_sink_line(const struct stele_log_sink *sink, enum stele_trace_level level, const char *text);
/** Call about once a second: logs how many lines were suppressed, if that is due. */
void stele_log_sink_tick(const struct stele_log_sink *sink);
/** Before the process ends: logs the remaining summaries, and gives a slow reader of the log one second. */
void stele_log_sink_flush(const struct stele_log_sink *sink);

#endif
