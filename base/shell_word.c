#include "base/shell_word.h"

#include "base/utf8.h"

#include <stdio.h>
#include <string.h>

/* How many bytes the first character has, if it can stand between quotes as it is; otherwise 0. */
static size_t literal_bytes(const char *text)
{
    bool is_valid = false;
    const size_t count = stele_utf8_next((const uint8_t *)text, strnlen(text, 4), &is_valid);
    return is_valid && stele_utf8_control((const uint8_t *)text, count) == 0 && *text != '\'' && *text != '\\' ? count
                                                                                                               : 0;
}

bool stele_shell_word(const char *text, char *out, size_t bytes)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-+/:,=@";
    if (text[0] != 0 && text[strspn(text, plain)] == 0)
        return (size_t)snprintf(out, bytes, "%s", text) < bytes;
    const char *end = text;
    while (*end != 0 && literal_bytes(end) > 0)
        end += literal_bytes(end);
    size_t used = (size_t)snprintf(out, bytes, "%s'", *end != 0 ? "$" : "");
    while (*text != 0 && used < bytes) {
        const size_t count = literal_bytes(text);
        used += (size_t)(count > 0 ? snprintf(out + used, bytes - used, "%.*s", (int)count, text)
                                   : snprintf(out + used, bytes - used, "\\%03o", (uint8_t)*text));
        text += count > 0 ? count : 1;
    }
    return used < bytes && (size_t)snprintf(out + used, bytes - used, "'") < bytes - used;
}
