/* Protobuf's wire format to and from its JSON mapping, by descriptors. A function that takes a conversion and returns
 * false or NULL has failed it. */
#ifndef STELE_SCHEMA_PROTOBUF_PROTOBUF_H
#define STELE_SCHEMA_PROTOBUF_PROTOBUF_H

#include "schema/text/type_names.h"

/** A field's kind, with the numbers of FieldDescriptorProto.Type. */
enum {
    STELE_PB_DOUBLE = 1,
    STELE_PB_FLOAT,
    STELE_PB_INT64,
    STELE_PB_UINT64,
    STELE_PB_INT32,
    STELE_PB_FIXED64,
    STELE_PB_FIXED32,
    STELE_PB_BOOL,
    STELE_PB_STRING,
    STELE_PB_GROUP,
    STELE_PB_MESSAGE,
    STELE_PB_BYTES,
    STELE_PB_UINT32,
    STELE_PB_ENUM,
    STELE_PB_SFIXED32,
    STELE_PB_SFIXED64,
    STELE_PB_SINT32,
    STELE_PB_SINT64,
};

/** Wire types. */
enum { STELE_PB_VARINT, STELE_PB_I64, STELE_PB_LEN, STELE_PB_START, STELE_PB_END, STELE_PB_I32 };

/** The JSON of a type. All but the first are for well-known types. */
enum stele_pb_form {
    STELE_PB_ORDINARY,
    STELE_PB_ANY,
    STELE_PB_DURATION,
    STELE_PB_FIELD_MASK,
    STELE_PB_NULL,
    STELE_PB_TIMESTAMP,
    STELE_PB_VALUE,
    STELE_PB_WRAPPER, /* that of its only field */
};

#define STELE_PB_DURATION_SECONDS_MAX 315576000000

/** A field, or an enum's symbol, which has only a name and a number. */
struct stele_pb_field {
    const char *name, *json_name, *type_name;
    const struct stele_pb_type *type; /* of a message, a group or an enum; NULL if no descriptor has it */
    int32_t number;
    int32_t oneof; /* negative: none */
    unsigned kind, wire;
    bool is_repeated, is_packed, is_required, is_delimited;
    bool has_presence; /* a value that equals the default is kept */
};

struct stele_pb_type {
    struct stele_type_name name;
    enum stele_pb_form form;
    bool is_enum, is_map_entry;
    struct stele_pb_field *fields; /* a message's are sorted by number */
    size_t count;
    struct stele_pb_type *parent; /* a message, or a file, which has no parent */
    struct stele_pb_type *nested; /* messages, in the descriptor's order */
    size_t nested_count;
    struct stele_pb_type *older; /* the pool's list of messages */
};

/** Set `arena`, in which everything lives, and zero the rest. */
struct stele_pb_pool {
    struct stele_arena *arena;
    struct stele_type_names names;
    struct stele_pb_type *newest;
    const struct stele_pb_type *file; /* the last that was added, to which message indexes refer */
    bool has_several_schemas;         /* so it is not known to which file they refer */
    bool needs_builtins;
};

/** Adds a FileDescriptorProto. */
bool stele_pb_add_file(struct stele_conv *conv, struct stele_pb_pool *pool, const void *bytes, size_t count);
/** Adds a FileDescriptorSet. */
bool stele_pb_add_set(struct stele_conv *conv, struct stele_pb_pool *pool, const void *bytes, size_t count);
/** Call it once, after the last file. A type that is missing fails only the values that use it. */
bool stele_pb_link(struct stele_conv *conv, struct stele_pb_pool *pool);
/** A message by its full name, or by its name within the last file's package. */
const struct stele_pb_type *stele_pb_find(struct stele_conv *conv, const struct stele_pb_pool *pool, const char *name);
/** The message that an Any's type URL names. */
const struct stele_pb_type *stele_pb_find_url(struct stele_conv *conv, const struct stele_pb_pool *pool,
                                              const char *url, size_t count);
/** The type of a field of the kind message, group or enum. */
const struct stele_pb_type *stele_pb_type_of(struct stele_conv *conv, const struct stele_pb_field *field);

static inline bool stele_pb_is_map(const struct stele_pb_field *field)
{
    return field->is_repeated && field->type != NULL && field->type->is_map_entry;
}

static inline bool stele_pb_is_packable(const struct stele_pb_field *field)
{
    return field->is_repeated && field->wire != STELE_PB_LEN && field->wire != STELE_PB_START;
}

/** Whether message indexes count the implicit entry types of maps. Serializers differ. */
enum stele_pb_entries { STELE_PB_ENTRIES_UNKNOWN, STELE_PB_ENTRIES_COUNTED, STELE_PB_ENTRIES_SKIPPED };

/** What the same indexes name in either case. NULL: no message. */
struct stele_pb_readings {
    const struct stele_pb_type *counted, *skipped;
};

/** Reads the message indexes of a registry's framing. */
struct stele_pb_readings stele_pb_take_indexes(struct stele_conv *conv, const struct stele_pb_pool *pool,
                                               struct stele_conv_input *input);
/** The reading that `entries` selects, or else the only one that exists or fits `data`. `conv` must have no output. */
const struct stele_pb_type *stele_pb_choose(struct stele_conv *conv, const struct stele_pb_pool *pool,
                                            struct stele_pb_readings readings, enum stele_pb_entries entries,
                                            struct stele_conv_input data);
/** Fails if the indexes depend on `entries`, and that is unknown. */
bool stele_pb_put_indexes(struct stele_conv *conv, const struct stele_pb_pool *pool, const struct stele_pb_type *type,
                          enum stele_pb_entries entries);

/** A field that the type lacks is a failure, because the JSON would lose it. Takes up to conv->bytes_max of memory
 * besides the output. */
bool stele_pb_decode(struct stele_conv *conv, const struct stele_pb_pool *pool, const struct stele_pb_type *type,
                     struct stele_conv_input input);
bool stele_pb_encode(struct stele_conv *conv, const struct stele_pb_pool *pool, const struct stele_pb_type *type,
                     const struct stele_value *value);

#endif
