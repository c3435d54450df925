/* Formats records for `stele consume` into a buffer, and writes the buffer to standard output. */
#ifndef STELE_CLI_PRINTER_H
#define STELE_CLI_PRINTER_H

#include "cli/common/cmd.h"
#include "client/stele.h"

enum { STELE_PRINTER_PIECES_MAX = 256, STELE_PRINTER_FULL_BYTES = 1 << 18 /* write the buffer at this size */ };

/* A directive of the format, or the literal text between two. */
struct stele_printer_piece {
    char directive; /* 0: literal */
    const char *text;
    size_t bytes;
};

struct stele_printer {
    const struct stele_cli *cli;
    const char *null_text;
    char *literals;
    struct stele_printer_piece pieces[STELE_PRINTER_PIECES_MAX];
    int piece_count;
    const struct stele_record_decoder *decoder; /* has decoded each record before it is added; NULL at first */

    char *text; /* the first `written` of its `bytes` have been written; the owner may lower both */
    size_t written, bytes, capacity;
    int error; /* errno of the first failure; nothing is written after it */
};

/** Borrows `cli` and `null_text`, which is printed for a null key or value.
 * False: the format is wrong, and the reason is on stderr. Call deinit in either case. */
bool stele_printer_init(struct stele_printer *printer, const struct stele_cli *cli, const char *format,
                        const char *null_text);
void stele_printer_deinit(struct stele_printer *printer);
/** Appends the record to the buffer and writes nothing. */
void stele_printer_add(struct stele_printer *printer, const char *topic, const struct stele_record_view *record);
/** Makes one attempt to write the rest of the buffer. It blocks for at most 100 ms, by using SIGALRM. */
void stele_printer_write(struct stele_printer *printer);

#endif
