/* Splits a byte stream into the records of `stele produce`. It does no I/O: the caller reads into stele_input_room.
 *
 * Lines end with LF or CRLF. A byte order mark is dropped, and UTF-16 that starts with one becomes UTF-8, so a file
 * that was saved on Windows gives the same records as a clean one. The other modes keep every byte. */
#ifndef STELE_CLI_INPUT_H
#define STELE_CLI_INPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { STELE_INPUT_RECORD_BYTES_MAX = 1 << 30 };

enum stele_input_mode { STELE_INPUT_LINES, STELE_INPUT_DELIMITED, STELE_INPUT_WHOLE };

enum stele_input_encoding { STELE_INPUT_UNDECIDED, STELE_INPUT_BYTES, STELE_INPUT_UTF16_LE, STELE_INPUT_UTF16_BE };

struct stele_input {
    enum stele_input_mode mode;
    const char *delimiter; /* of STELE_INPUT_DELIMITED: not empty; borrowed */
    size_t delimiter_bytes;
    const char *error; /* a static text, after STELE_INPUT_BAD or a failure of stele_input_room */

    /* Private; zero at first. */
    enum stele_input_encoding encoding;
    char *text, *converted;
    size_t start, searched, held, capacity; /* no record ends between `start` and `searched` */
    bool has_ended, has_given;
};

enum stele_input_step { STELE_INPUT_RECORD, STELE_INPUT_MORE, STELE_INPUT_END, STELE_INPUT_BAD };

void stele_input_deinit(struct stele_input *input);
/** Returns the next record. The caller may change its bytes, which are valid until the next call on `input`. After
 * STELE_INPUT_MORE, call stele_input_room and stele_input_filled. */
enum stele_input_step stele_input_next(struct stele_input *input, char **out_record, size_t *out_bytes);
/** Where to put at most *out_bytes. NULL: the record is too long, or memory ran out. */
char *stele_input_room(struct stele_input *input, size_t *out_bytes);
/** `bytes` were put into the room. 0 ends the stream. */
void stele_input_filled(struct stele_input *input, size_t bytes);
/** After STELE_INPUT_MORE: the unfinished record has at least this many bytes. */
size_t stele_input_unfinished(const struct stele_input *input);

/** Writes the UTF-8 of one UTF-16 unit, or of a surrogate pair, and returns its 1 to 4 bytes. `second` counts only if
 * `first` is a high surrogate, which is when the result is 4. Returns 0 for an unpaired surrogate. */
size_t stele_input_utf16(uint32_t first, uint32_t second, char *out_text);

#endif
