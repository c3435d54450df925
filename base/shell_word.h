/* Users' text in a command that is printed for someone to run. */
#ifndef STELE_BASE_SHELL_WORD_H
#define STELE_BASE_SHELL_WORD_H

#include <stdbool.h>
#include <stddef.h>

/** Room for the word of any text of `text_bytes`. */
#define STELE_SHELL_WORD_BYTES(text_bytes) (4 * (text_bytes) + 4)

/** Writes the text as one word for a shell, with quotes if it needs them. Control characters, malformed ones, quotes
 * and backslashes become octal escapes in $'...', which the escaping of base/utf8.h leaves alone unless it is of ALL
 * backslashes. False: the word does not fit in `bytes`, and `out` is not usable. */
bool stele_shell_word(const char *text, char *out, size_t bytes);

#endif
