/* Tracks which printed records have been delivered, so that a group consumer commits only those.
 *
 * A record is delivered when standard output has accepted its last byte. If standard output is a pipe, the reader must
 * also have read that byte, because a pipe drops its content when the reader exits. */
#ifndef STELE_CLI_OUTPUT_H
#define STELE_CLI_OUTPUT_H

#include "cli/records/printer.h"

/** A record that is not known to be delivered. */
struct stele_output_mark {
    int64_t end; /* stream position after its last byte */
    size_t bytes;
    int64_t offset;
    int32_t partition; /* -1: forgotten */
};

/* Stream positions count the bytes since init. */
struct stele_output {
    struct stele_printer *printer;
    bool is_pipe;
    int64_t base;                    /* stream position of the printer's first byte */
    int64_t delivered;               /* stream position; only grows */
    struct stele_output_mark *marks; /* in stream order, from `first` to before `count` */
    size_t first, count, capacity;
    size_t buffered; /* records added since the printer was last empty */
};

/** Takes over SIGALRM and ignores SIGPIPE and SIGXFSZ. Failures of all calls are reported in printer->error. */
void stele_output_init(struct stele_output *output, struct stele_printer *printer);
void stele_output_deinit(struct stele_output *output);
/** `partition` is the caller's number for the topic and partition, which marks and `is_selected` get. */
void stele_output_add(struct stele_output *output, const char *topic, int32_t partition,
                      const struct stele_record_view *record);
/** The buffer's level: 0 while it has room, 1 when it should be written, more when it has grown further. */
size_t stele_output_level(const struct stele_output *output);
/** Whether the buffer has bytes left to write. */
bool stele_output_is_behind(const struct stele_output *output);
/** Whether every added record was returned by stele_output_next, or forgotten and written. */
bool stele_output_is_settled(const struct stele_output *output);
/** Writes for at most about 100 ms and updates `delivered`. A pipe whose reader has left bytes unread is EPIPE. */
void stele_output_write(struct stele_output *output);
/** Counts the unread bytes in the pipe as delivered. */
void stele_output_trust_pipe(struct stele_output *output);
/** Returns the next delivered record, in the order of add. False: there is none now. */
bool stele_output_next(struct stele_output *output, struct stele_output_mark *out_mark);
/** Removes from the buffer the selected partitions' records of which no byte was written. With `forget`, their other
 * records are never returned by stele_output_next. Returns the number of removed records. */
size_t stele_output_drop(struct stele_output *output, bool (*is_selected)(void *arg, int32_t partition), void *arg,
                         bool forget);

#endif
