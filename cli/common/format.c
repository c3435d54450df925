#include "cli/common/format.h"

#include "base/shell_word.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

void stele_format_time(int64_t ms, char out_text[STELE_FORMAT_BYTES])
{
    struct tm parts;
    int64_t seconds = ms / 1000, rest = ms % 1000;
    if (rest < 0) {
        rest += 1000;
        seconds--;
    }
    time_t clock = (time_t)seconds;
    if (gmtime_r(&clock, &parts) == NULL || parts.tm_year > 9999 - 1900) {
        (void)snprintf(out_text, STELE_FORMAT_BYTES, "@%lld", (long long)ms); /* beyond what a calendar shows */
        return;
    }
    (void)snprintf(out_text, STELE_FORMAT_BYTES, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", parts.tm_year + 1900,
                   parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec, (int)rest);
}

void stele_format_line(FILE *out, const char *format, ...)
{
    char text[1 << 14], escaped[4 * sizeof(text)];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    (void)stele_utf8_escape(text, STELE_BACKSLASHES_AMBIGUOUS, escaped, sizeof(escaped));
    fprintf(out, "%s\n", escaped);
}

void stele_format_shell_word(FILE *out, const char *text)
{
    const size_t bytes = STELE_SHELL_WORD_BYTES(strlen(text));
    char *word = malloc(bytes);
    (void)fputs(word != NULL && stele_shell_word(text, word, bytes) ? word : "...", out);
    free(word);
}
