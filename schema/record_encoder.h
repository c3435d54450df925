/* Turns JSON into a key or a value of one schema, with its framing. For one thread. */
#ifndef STELE_SCHEMA_RECORD_ENCODER_H
#define STELE_SCHEMA_RECORD_ENCODER_H

#include "schema/registry.h"

struct stele_record_encoder {
    /* The owner may change these between calls. */
    enum stele_avro_notation notation;
    enum stele_pb_entries map_entries;
    const struct stele_schema *schema; /* borrowed */
    struct stele_schema_id id;         /* with a count of 0, there is no framing */

    struct stele_conv conv; /* has the framing and then the data, until the next call */
    size_t framing_bytes;
    struct stele_arena tree;
};

/** `bytes_max` limits one key or value. The parsed JSON may take 16 times as much. */
void stele_record_encoder_init(struct stele_record_encoder *encoder, const struct stele_schema *schema,
                               struct stele_schema_id id, size_t bytes_max);
/** An encoder that is all zero is fine. */
void stele_record_encoder_deinit(struct stele_record_encoder *encoder);
/** `message` is for Protobuf; NULL means the first. JSON is not validated against a JSON Schema.
 * Errors: MALFORMED, with the field and the cause; NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_record_encode(struct stele_record_encoder *encoder, const char *message,
                                                    const char *json, size_t count, struct stele_error *error);

#endif
