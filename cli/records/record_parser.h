/* Reads one line of `stele consume -o json` (json/record.h) or of `kcat -J` back into a record.
 *
 * cJSON cannot do this exactly: its strings end at a NUL byte, and its numbers are doubles. */
#ifndef STELE_CLI_RECORD_PARSER_H
#define STELE_CLI_RECORD_PARSER_H

#include "proto/record_batch.h"

/** Zero at first, and reusable. The fields describe the last line. */
struct stele_record_parser {
    struct stele_record_in record; /* points into the line and into `headers` */
    bool has_timestamp;
    int32_t partition;                       /* -1: none */
    char error[256];                         /* names the column */
    const char *key_message, *value_message; /* the Protobuf types of a decoded record, or NULL */
    const char *key_schema, *value_schema;   /* likewise its ids or GUIDs, or "descriptor" */

    /* Set by the owner: these stay JSON as it is written, strings too. Otherwise a decoded one is an error. */
    bool encodes_keys, encodes_values;

    struct stele_header_in *headers;
    size_t header_capacity;
};

void stele_record_parser_deinit(struct stele_record_parser *parser);
/** Whether the line has only JSON white space. */
bool stele_record_parser_is_blank(const char *line, size_t bytes);
/** Decodes the line in place; `bytes` is at most INT32_MAX. Only "value" is required; "topic", "offset" and a header's
 * "index" are ignored. A key or value that is JSON but no string or null is taken as it is written. Unknown and
 * repeated members are errors. False: see `error`. */
bool stele_record_parser_read(struct stele_record_parser *parser, char *line, size_t bytes);
/** Appends a header to the record; its bytes are borrowed. False: out of memory. */
bool stele_record_parser_add_header(struct stele_record_parser *parser, const struct stele_header_in *header);

#endif
