/* The two forms of a log line (docs/observe.md). The form holds for the whole process, like standard error itself.
 *
 *   2026-11-30T06:10:19.123Z INFO  sentence
 *   {"time":"2026-11-30T06:10:19.123Z","level":"INFO","event":"log_rolled","subject":"orders-0","message":"sentence"}
 *
 * In both, each byte of a control character or of invalid UTF-8 becomes \xHH, so a user's text cannot start a line or
 * steer a terminal. */
#ifndef STELE_HOST_LOG_LINE_H
#define STELE_HOST_LOG_LINE_H

#include "base/trace.h"

#include <stdbool.h>

enum {
    STELE_LOG_LINE_BYTES = 1024,      /* of a text line; a longer sentence is truncated */
    STELE_LOG_FORMATTED_BYTES = 3072, /* of a line in either form; below PIPE_BUF */
};

struct stele_log_entry {
    enum stele_trace_level level;
    const char *event;   /* of ASCII letters and underscores, at most 64; NULL: "host" */
    const char *subject; /* may be NULL */
    const char *text;
};

/** Call before the first line and before any other thread starts. Lines are text until then. */
void stele_log_use_json(bool is_json);
/** Writes a line with the time, its newline and a terminator, and returns its length; 0: there is no time. */
size_t stele_log_format(char out_line[STELE_LOG_FORMATTED_BYTES], const struct stele_log_entry *entry);
/** Writes a line straight to standard error, for the time before there is a sink. As text, an error reads
 * "steled: TEXT". */
void stele_log_directly(enum stele_trace_level level, const char *text);
/** The level of a value of the setting log.level. */
enum stele_trace_level stele_log_level_of(const char *value);

#endif
