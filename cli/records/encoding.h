/* `stele produce --subject`: replaces a record's JSON by the bytes of a schema. */
#ifndef STELE_CLI_RECORDS_ENCODING_H
#define STELE_CLI_RECORDS_ENCODING_H

#include "cli/records/record_parser.h"
#include "cli/records/schema_source.h"
#include "schema/record_encoder.h"

/** How keys, or values, are encoded. */
struct stele_encoded_part {
    const char *subject, *version, *message; /* NULL: not given */

    struct stele_subject_version chosen; /* by the options */
    struct stele_conv versions;          /* an array of those that were read to find the schemas of lines */
    struct stele_cached_schema *entry;
    struct stele_record_encoder encoder; /* without a schema, the bytes stay as they are */
};

/** Zero at first, except for the options. */
struct stele_encoding {
    struct stele_schema_source source;
    struct stele_encoded_part key, value;
    const char *avro_json; /* NULL: not given */
    bool uses_headers;

    struct stele_conv headers; /* an array of the last record's */
};

/** Checks the options, and gets the schemas. Returns the exit code. Call close in either case. */
int stele_encoding_open(struct stele_encoding *encoding, const struct stele_cli *cli);
void stele_encoding_close(struct stele_encoding *encoding);
/** The record is valid until the next call. `parser` says what the line has besides. False: see `error`. */
bool stele_encoding_apply(struct stele_encoding *encoding, const struct stele_record_parser *parser,
                          struct stele_record_in *inout_record, struct stele_error *error);

#endif
