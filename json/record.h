/* The JSON of one record, as `stele consume -o json` prints it. It is written directly, without a tree. */
#ifndef STELE_JSON_RECORD_H
#define STELE_JSON_RECORD_H

#include "client/stele.h"

struct stele_record_decoder;

struct stele_json_writer {
    void (*put)(void *arg, const void *bytes, size_t count); /* `count` may be 0 */
    void *arg;
    /* A longer key or value is truncated, and "key_bytes" or "value_bytes" gives its whole size. 0: no limit. */
    size_t field_bytes_max;
    /* Further headers are left out, and "header_count" gives the number of all. 0: no limit. */
    size_t headers_max;
    /* Has decoded this record; may be NULL. Its JSON replaces the key and the value, unless `keeps_bytes` is set. The
     * member "decoded" then has it as a string, so that a browser rounds no number. */
    const struct stele_record_decoder *decoder;
    bool keeps_bytes;
};

/** Writes one object, without a newline. `topic` must be a legal topic name: it is not escaped. */
void stele_json_record(const struct stele_json_writer *writer, const char *topic,
                       const struct stele_record_view *record);

#endif
