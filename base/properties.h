/* Reads the syntax of java.util.Properties: `=`, `:` or blanks between name and value, `#` and `!` comments, continued
 * lines, backslash escapes, and LF, CR or CRLF line endings.
 *
 * Unlike Java, it reads and returns UTF-8, skips a byte order mark, and reads UTF-16 that begins with one. A
 * property that is not valid UTF-8 is read as Latin-1, as Java does. */
#ifndef STELE_BASE_PROPERTIES_H
#define STELE_BASE_PROPERTIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { STELE_PROPERTY_NAME_BYTES = 256, STELE_PROPERTY_VALUE_BYTES = 8192 };

/** The fields are private, except that the last two may be set before the first property is read. */
struct stele_properties {
    const uint8_t *at, *end;
    int width; /* bytes of a code unit */
    bool is_big_endian;
    int line;
    bool is_latin1;         /* the property that is being read */
    bool keeps_backslashes; /* a backslash is an ordinary character, as in release 0.3 */
    const char *raw_prefix; /* properties whose name starts with it are never read as Latin-1; may be NULL */
};

struct stele_property {
    char name[STELE_PROPERTY_NAME_BYTES], value[STELE_PROPERTY_VALUE_BYTES];
    int line;               /* where it begins, from 1 */
    bool has_equals;        /* the separator is `=` */
    bool drops_a_backslash; /* one stood before a letter or digit with which it forms no escape, as in C:\data */
    const char *fault;      /* NULL, or why the name and value are unusable; a static text */
};

/** `text` is borrowed while the reader is used. */
void stele_properties_init(struct stele_properties *reader, const char *text, size_t bytes);

/** Reads the next property, also after one with a fault. Returns false at the end of the text. */
bool stele_properties_next(struct stele_properties *reader, struct stele_property *out_property);

#endif
