/* Writes log lines without waiting for their reader. A line is written at once while the descriptor has room, so a
 * crash loses nothing. Otherwise it joins a backlog, which a thread writes in order. When the backlog is full, lines
 * are dropped and counted. The descriptor's flags are left alone, because other processes may share them. */
#ifndef STELE_HOST_LOG_OUTPUT_H
#define STELE_HOST_LOG_OUTPUT_H

#include "base/types.h"

#include <pthread.h>
#include <stdbool.h>

enum { STELE_LOG_BACKLOG_BYTES = 256 << 10 };

/** Must live until the process ends, or until a flush has returned true. */
struct stele_log_output {
    int fd;
    pthread_mutex_t lock;
    pthread_cond_t drained;
    bool is_draining; /* the thread runs */
    size_t at, end;   /* the part of `backlog` that is not written yet */
    int64_t dropped;  /* lines, since the last notice */
    char backlog[STELE_LOG_BACKLOG_BYTES];
};

/** `output` is all zero. */
void stele_log_output_init(struct stele_log_output *output, int fd);
/** From any thread. `line` ends with a newline and has at most PIPE_BUF bytes. */
void stele_log_output_write(struct stele_log_output *output, const char *line, size_t bytes);
/** Waits up to `wait_ms` for the backlog to be written. False: the reader has not taken all of it. */
bool stele_log_output_flush(struct stele_log_output *output, int wait_ms);

#endif
