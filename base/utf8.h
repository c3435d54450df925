/* Bytes that should be UTF-8, one character after another; what is not is told apart as Java's decoder does, so that
 * texts of ours and of Kafka's tools have the same replacement characters. */
#ifndef STELE_BASE_UTF8_H
#define STELE_BASE_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* U+FFFD, which stands for a malformed character. */
#define STELE_UTF8_REPLACEMENT "\xef\xbf\xbd"

/** How many bytes the first character takes, or the malformed one: the longest beginning of a character, or a whole
 * surrogate. 0 only when count is. */
size_t stele_utf8_next(const uint8_t *bytes, size_t count, bool *out_is_valid);

/** The code point of a valid character of `count` bytes. */
uint32_t stele_utf8_point(const uint8_t *bytes, size_t count);

/** The length in bytes of the C0, DEL or C1 character that `bytes` starts with; 0 if there is none. */
size_t stele_utf8_c0_c1(const uint8_t *bytes, size_t count);
/** The same for every character that steers a display or has no glyph: C0, DEL, C1, the line and paragraph separators,
 * Unicode's format characters, which include the bidirectional ones, and its default ignorable code points. */
size_t stele_utf8_control(const uint8_t *bytes, size_t count);

/** Which backslashes are escaped. With ALL and AMBIGUOUS, different texts stay different. */
enum stele_backslashes {
    STELE_BACKSLASHES_ALL,
    STELE_BACKSLASHES_AMBIGUOUS, /* those that would read as the start of \xHH */
    STELE_BACKSLASHES_NONE,      /* for a text with parts that are already escaped */
};

enum { STELE_UTF8_ESCAPED_BYTES = 4 * 4 + 1 };
/** Copies the first character of a text that is not empty, and returns its length in `text`. Each byte of a control
 * character, of a malformed one, or of a chosen backslash becomes \xHH. The result is terminated. */
size_t stele_utf8_escape_next(const char *text, enum stele_backslashes backslashes, char out[STELE_UTF8_ESCAPED_BYTES]);
/** The same for a whole text. False: characters that do not fit in `bytes`, which must be positive, are left out. */
bool stele_utf8_escape(const char *text, enum stele_backslashes backslashes, char *out, size_t bytes);
/** Escapes a user's text for a log line, with all its backslashes. */
void stele_utf8_printable(const char *text, char *out, size_t bytes);

enum { STELE_UTF8_JSON_ESCAPE_BYTES = 2 * 6 + 1 };
/** Writes a valid character as \uHHHH, or as a surrogate pair, and returns the length. The result is terminated. */
size_t stele_utf8_json_escape(const uint8_t *bytes, size_t count, char out[STELE_UTF8_JSON_ESCAPE_BYTES]);

#endif
