/* Finds a field in a record's JSON value. It reads the text once and allocates nothing. cJSON cannot do this job: its
 * tree takes many times the size of a record, and it rounds large numbers. */
#ifndef STELE_CONSOLE_JSON_FIELD_H
#define STELE_CONSOLE_JSON_FIELD_H

#include "console/fold.h"

enum { STELE_JSON_FIELD_DEPTH_MAX = 64 };

struct stele_json_field {
    struct stele_folded path, value;
    bool has_value;
};

/** `text` is PATH or PATH=VALUE, of at most 255 bytes. PATH is the names from the top-level object down, joined by
 * dots. It may start with "$." or ".", and have the subscripts [N], [*] and []. VALUE may be a JSON string with its
 * quotes. Spaces around either are ignored. */
void stele_json_field_init(struct stele_json_field *field, const char *text);

/** Whether the bytes are a JSON object or array that has the field, possibly after a schema registry's framing.
 * Unless a subscript names one, any element of an array may match. Names and strings are compared folded, and other
 * values as they are written, except for zeros at the end of a fraction.
 * What is nested deeper than STELE_JSON_FIELD_DEPTH_MAX never matches. The JSON is not validated. */
bool stele_json_field_matches(const struct stele_json_field *field, const void *bytes, size_t count);

#endif
