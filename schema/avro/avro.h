/* Avro's binary encoding to and from the JSON of docs/schemas.md. Only the writer's schema is used. A function that
 * returns false or NULL has failed the conversion. */
#ifndef STELE_SCHEMA_AVRO_AVRO_H
#define STELE_SCHEMA_AVRO_AVRO_H

#include "schema/text/type_names.h"

enum stele_avro_kind {
    STELE_AVRO_NULL,
    STELE_AVRO_BOOLEAN,
    STELE_AVRO_INT,
    STELE_AVRO_LONG,
    STELE_AVRO_FLOAT,
    STELE_AVRO_DOUBLE,
    STELE_AVRO_BYTES,
    STELE_AVRO_STRING,
    STELE_AVRO_ARRAY,
    STELE_AVRO_MAP,
    STELE_AVRO_RECORD,
    STELE_AVRO_ENUM,
    STELE_AVRO_FIXED,
    STELE_AVRO_UNION,
};

enum stele_avro_logical { STELE_AVRO_PLAIN, STELE_AVRO_TIME, STELE_AVRO_DECIMAL, STELE_AVRO_UUID, STELE_AVRO_DURATION };

enum stele_avro_notation {
    STELE_AVRO_JSON_UNKNOWN,  /* plain, but JSON that has another value in the standard notation is a failure */
    STELE_AVRO_JSON_PLAIN,    /* what the decoder prints */
    STELE_AVRO_JSON_STANDARD, /* the specification's: a character stands for a byte, and a union names its branch */
    STELE_AVRO_JSON_DEFAULT,  /* of a field's default: standard, but a union takes its first branch of that kind */
};

/** A record's field, a union's branch, or an enum's symbol, which has only a name. */
struct stele_avro_member {
    const char *name;
    const struct stele_avro_type *type;
    const struct stele_value *fallback; /* a field's default; NULL: none */
};

struct stele_avro_type {
    struct stele_type_name name; /* the full name, or that of the kind */
    enum stele_avro_kind kind;
    unsigned json_kinds; /* that its JSON can have */
    struct stele_avro_member *members;
    size_t count;                        /* of the members, or a fixed's bytes */
    const struct stele_avro_type *items; /* of an array or a map */
    bool is_tagged;                      /* the JSON of two branches looks alike, so it is {"BRANCH": value} */

    enum stele_avro_logical logical;
    int precision, scale;    /* of a decimal */
    unsigned calendar_parts; /* of a time */
    int64_t per_second;      /* likewise; 0: it counts days */
};

/** Adds the schema's named types to `names`, where it also finds those of its references. All lives in `arena`. */
const struct stele_avro_type *stele_avro_parse(struct stele_conv *conv, struct stele_arena *arena,
                                               struct stele_type_names *names, const char *text, size_t count);

/* As in Confluent's serializers, a schema that is only `bytes` has no length before its data. */

/** The value must take the whole input. */
bool stele_avro_decode(struct stele_conv *conv, const struct stele_avro_type *type, struct stele_conv_input input);
bool stele_avro_encode(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value,
                       enum stele_avro_notation notation);

#endif
