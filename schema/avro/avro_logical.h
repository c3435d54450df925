/* The JSON of Avro's int, long, bytes and fixed, with their logical types. False: the conversion has failed. */
#ifndef STELE_SCHEMA_AVRO_AVRO_LOGICAL_H
#define STELE_SCHEMA_AVRO_AVRO_LOGICAL_H

#include "schema/avro/avro.h"

/** Sets the logical type that `schema` names. As the specification says, an unknown or invalid one is ignored. */
void stele_avro_annotate(struct stele_avro_type *type, const struct stele_value *schema);

bool stele_avro_print_number(struct stele_conv *conv, const struct stele_avro_type *type, int64_t number);
bool stele_avro_print_bytes(struct stele_conv *conv, const struct stele_avro_type *type, const uint8_t *bytes,
                            size_t count);
/** Writes the varint. */
bool stele_avro_scan_number(struct stele_conv *conv, const struct stele_avro_type *type,
                            const struct stele_value *value);
/** Writes the bytes, without a length. */
bool stele_avro_scan_bytes(struct stele_conv *conv, const struct stele_avro_type *type,
                           const struct stele_value *value);
/** Checks that the output from `start` on is a decimal within the type's precision. */
bool stele_avro_check_decimal(struct stele_conv *conv, const struct stele_avro_type *type, size_t start);

#endif
