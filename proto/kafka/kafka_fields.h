/* The rows of the generated kafka_tables.h, which must be included after this. Only for the codec and for tests. */
#ifndef STELE_PROTO_KAFKA_KAFKA_FIELDS_H
#define STELE_PROTO_KAFKA_KAFKA_FIELDS_H

#include <stdint.h>

enum kind {
    KIND_BOOL,
    KIND_I8,
    KIND_I16,
    KIND_U16,
    KIND_I32,
    KIND_I64,
    KIND_F64, /* handled as its 64 bits */
    KIND_UUID,
    KIND_STR,
    KIND_BYTES,
    KIND_RECORDS,
    KIND_STRUCT
};

struct field {
    uint8_t kind, is_array, is_null_by_default;
    int8_t first, last, null_from; /* versions */
    int16_t tag;                   /* -1: none */
    uint16_t offset, type;
    int64_t number; /* the default */
};

struct type {
    uint16_t first_field, field_count, bytes;
};

#define EACH_FIELD(one, type)                                                                                          \
    for (const struct field *(one) = all_fields + all_types[type].first_field,                                         \
                            *fields_end = (one) + all_types[type].field_count;                                         \
         (one) < fields_end; (one)++)

#endif
