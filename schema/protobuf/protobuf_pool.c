/* Turns descriptors into types. */
#include "base/sort.h"
#include "descriptors.pb-c.h"
#include "schema/protobuf/protobuf.h"

#define WELL_KNOWN "google.protobuf."

enum { LABEL_REQUIRED = 2, LABEL_REPEATED = 3, NUMBER_MAX = (1 << 29) - 1 };
/* The values of an edition's features. */
enum { EXPLICIT = 1, IMPLICIT = 2, REQUIRED = 3, PACKED = 1, EXPANDED = 2, DELIMITED = 2 };

static const uint8_t builtins[] = {
#include "builtin_descriptors.inc"
};

struct features {
    uint32_t presence, repeated_encoding, message_encoding;
};

struct loader {
    struct stele_conv *conv;
    struct stele_pb_pool *pool;
    bool is_builtin;
    struct features features; /* of the current file */
};

static void *allocate(void *arg, size_t bytes)
{
    struct loader *loader = arg;
    return stele_conv_alloc(loader->conv, loader->pool->arena, bytes);
}

static void leave_to_arena(void *arg, void *block)
{
    (void)arg;
    (void)block;
}

static void *unpack(struct loader *loader, const ProtobufCMessageDescriptor *descriptor, const void *bytes,
                    size_t count)
{
    ProtobufCAllocator allocator = {.alloc = allocate, .free = leave_to_arena, .allocator_data = loader};
    void *message = count > 0 ? protobuf_c_message_unpack(descriptor, &allocator, count, bytes) : NULL;
    if (message == NULL)
        stele_conv_fail(loader->conv, "it is no Protobuf descriptor");
    return message;
}

static struct features override(struct features features, const Desc__Features *own)
{
    if (own == NULL)
        return features;
    return (struct features){own->has_presence ? own->presence : features.presence,
                             own->has_repeated_encoding ? own->repeated_encoding : features.repeated_encoding,
                             own->has_message_encoding ? own->message_encoding : features.message_encoding};
}

static enum stele_pb_form form_of(const char *name)
{
    static const char *const names[] = {
        [STELE_PB_ORDINARY] = "Empty",       [STELE_PB_ANY] = "Any",        [STELE_PB_DURATION] = "Duration",
        [STELE_PB_FIELD_MASK] = "FieldMask", [STELE_PB_NULL] = "NullValue", [STELE_PB_TIMESTAMP] = "Timestamp",
        [STELE_PB_VALUE] = "Value"};
    enum stele_pb_form form = STELE_PB_ORDINARY;
    while (form < STELE_PB_WRAPPER && strcmp(names[form], name) != 0)
        form++;
    return form;
}

/* A built-in well-known type hides the schema's own, so that each form has the fields that the codec expects. */
static bool define(struct loader *loader, struct stele_pb_type *type, const char *name, size_t field_count)
{
    struct stele_pb_pool *pool = loader->pool;
    const char *scope = type->parent->name.text;
    type->name.text = stele_type_name_join(loader->conv, pool->arena, scope, strlen(scope), name);
    type->fields = allocate(loader, field_count * sizeof(*type->fields));
    type->count = field_count;
    if (type->name.text == NULL || type->fields == NULL)
        return false;
    const bool is_well_known = strncmp(type->name.text, WELL_KNOWN, strlen(WELL_KNOWN)) == 0;
    pool->needs_builtins = pool->needs_builtins || is_well_known;
    if (loader->is_builtin && is_well_known && !type->is_map_entry)
        type->form = form_of(name);
    if (!loader->is_builtin || is_well_known || stele_type_names_find(&pool->names, "", 0, type->name.text) == NULL)
        stele_type_names_add(&pool->names, &type->name);
    return true;
}

static const char *camel_case(struct loader *loader, const char *name)
{
    char *text = allocate(loader, strlen(name) + 1), *to = text;
    for (const char *at = name; text != NULL && *at != 0; at++) {
        if (*at != '_')
            *to++ = (char)(at > name && at[-1] == '_' && *at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at);
    }
    return text;
}

static bool add_field(struct loader *loader, const Desc__Field *field, struct stele_pb_field *out)
{
    const Desc__FieldOptions *options = field->options;
    const struct features features = override(loader->features, options != NULL ? options->features : NULL);
    if (field->number == 0 || field->number > NUMBER_MAX || field->kind > STELE_PB_SINT64)
        return stele_conv_fail(loader->conv, "the field %.100s has an invalid number or type", field->name);
    *out = (struct stele_pb_field){
        .name = field->name,
        .json_name = field->json_name != NULL ? field->json_name : camel_case(loader, field->name),
        .type_name = field->type_name,
        .number = (int32_t)field->number,
        .oneof = field->proto3_optional ? -1 : field->oneof_index,
        .kind = field->kind,
        .is_repeated = field->label == LABEL_REPEATED,
        .is_packed =
            options != NULL && options->has_packed ? options->packed != 0 : features.repeated_encoding == PACKED,
        .is_required = field->label == LABEL_REQUIRED || features.presence == REQUIRED,
        .is_delimited = field->kind == STELE_PB_GROUP || features.message_encoding == DELIMITED,
        .has_presence = features.presence != IMPLICIT || field->oneof_index >= 0 || field->proto3_optional};
    if (strstr(field->type_name, "google.") != NULL || strstr(field->type_name, "confluent.") != NULL)
        loader->pool->needs_builtins = true;
    return out->json_name != NULL;
}

static bool add_enums(struct loader *loader, struct stele_pb_type *parent, Desc__Enumeration *const *enums,
                      size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct stele_pb_type *type = allocate(loader, sizeof(*type));
        if (type == NULL)
            return false;
        *type = (struct stele_pb_type){.is_enum = true, .parent = parent};
        if (!define(loader, type, enums[i]->name, enums[i]->n_symbols))
            return false;
        for (size_t k = 0; k < type->count; k++)
            type->fields[k] =
                (struct stele_pb_field){.name = enums[i]->symbols[k]->name, .number = enums[i]->symbols[k]->number};
    }
    return true;
}

static int by_number(const void *a, const void *b)
{
    return ((const struct stele_pb_field *)a)->number - ((const struct stele_pb_field *)b)->number;
}

static bool is_map_key(unsigned kind)
{
    return kind > STELE_PB_FLOAT && kind != STELE_PB_ENUM && (kind < STELE_PB_GROUP || kind > STELE_PB_BYTES);
}

static bool add_fields(struct loader *loader, struct stele_pb_type *type, const Desc__Message *message)
{
    for (size_t i = 0; i < type->count; i++) {
        if (!add_field(loader, message->fields[i], &type->fields[i]))
            return false;
    }
    stele_sort(type->fields, type->count, sizeof(*type->fields), by_number);
    if (type->is_map_entry && (type->count != 2 || !is_map_key(type->fields[0].kind) || type->fields[0].is_repeated ||
                               type->fields[1].is_repeated))
        return stele_conv_fail(loader->conv, "%.150s is no valid entry of a map", type->name.text);
    return true;
}

static bool add_messages(struct loader *loader, struct stele_pb_type *parent, const ProtobufCBinaryData *packed,
                         size_t count)
{
    parent->nested = allocate(loader, count * sizeof(*parent->nested));
    parent->nested_count = count;
    if (parent->nested == NULL || !stele_conv_enter(loader->conv))
        return false;
    for (size_t i = 0; i < count; i++) {
        const Desc__Message *message = unpack(loader, &desc__message__descriptor, packed[i].data, packed[i].len);
        struct stele_pb_type *type = &parent->nested[i];
        if (message == NULL)
            return false;
        *type = (struct stele_pb_type){.is_map_entry = message->options != NULL && message->options->map_entry,
                                       .parent = parent,
                                       .older = loader->pool->newest};
        loader->pool->newest = type;
        if (!define(loader, type, message->name, message->n_fields) || !add_fields(loader, type, message) ||
            !add_enums(loader, type, message->enums, message->n_enums) ||
            !add_messages(loader, type, message->messages, message->n_messages))
            return false;
    }
    return stele_conv_leave(loader->conv);
}

/* `file` is NULL if it could not be unpacked. */
static bool add_file(struct loader *loader, const Desc__File *file)
{
    struct stele_pb_type *root = allocate(loader, sizeof(*root));
    if (file == NULL || root == NULL)
        return false;
    const bool is_proto3 = strcmp(file->syntax, "proto3") == 0;
    const struct features defaults = {.presence = is_proto3 ? IMPLICIT : EXPLICIT,
                                      .repeated_encoding =
                                          is_proto3 || strcmp(file->syntax, "editions") == 0 ? PACKED : EXPANDED};
    loader->features = override(defaults, file->options != NULL ? file->options->features : NULL);
    root->name.text = file->scope;
    if (!loader->is_builtin)
        loader->pool->file = root;
    return add_enums(loader, root, file->enums, file->n_enums) &&
           add_messages(loader, root, file->messages, file->n_messages);
}

/* protoc writes a file after those that it imports. */
static bool is_imported(const Desc__File *const *files, size_t count, size_t at)
{
    for (size_t i = at + 1; i < count; i++) {
        for (size_t k = 0; k < files[i]->n_imports; k++) {
            if (strcmp(files[i]->imports[k], files[at]->path) == 0)
                return true;
        }
    }
    return false;
}

static bool add_set(struct loader *loader, const void *bytes, size_t count)
{
    const Desc__Set *set = unpack(loader, &desc__set__descriptor, bytes, count);
    if (set == NULL || set->n_files == 0)
        return stele_conv_fail(loader->conv, "it describes no file");
    const Desc__File **files = allocate(loader, set->n_files * sizeof(void *));
    if (files == NULL)
        return false;
    for (size_t i = 0; i < set->n_files; i++) {
        files[i] = unpack(loader, &desc__file__descriptor, set->files[i].data, set->files[i].len);
        if (!add_file(loader, files[i]))
            return false;
    }
    for (size_t i = 0; i + 1 < set->n_files && !loader->is_builtin && !loader->pool->has_several_schemas; i++)
        loader->pool->has_several_schemas = !is_imported(files, set->n_files, i);
    return true;
}

bool stele_pb_add_file(struct stele_conv *conv, struct stele_pb_pool *pool, const void *bytes, size_t count)
{
    struct loader loader = {.conv = conv, .pool = pool};
    return add_file(&loader, unpack(&loader, &desc__file__descriptor, bytes, count));
}

bool stele_pb_add_set(struct stele_conv *conv, struct stele_pb_pool *pool, const void *bytes, size_t count)
{
    return add_set(&(struct loader){.conv = conv, .pool = pool}, bytes, count);
}

/* Linking */

/* protoc writes full names, after a dot. Other compilers may leave a name as it is in the text, and omit the kind. */
static const struct stele_pb_type *resolve(const struct stele_pb_pool *pool, const char *scope, const char *name)
{
    for (size_t bytes = name[0] == '.' ? 0 : strlen(scope);; bytes = stele_type_name_scope(scope, bytes)) {
        struct stele_type_name *found = stele_type_names_find(&pool->names, scope, bytes, name + (name[0] == '.'));
        if (found != NULL)
            return STELE_CONTAINER_OF(found, struct stele_pb_type, name);
        if (bytes == 0)
            return NULL;
    }
}

static void link_field(const struct stele_pb_pool *pool, const struct stele_pb_type *owner,
                       struct stele_pb_field *field)
{
    static const uint8_t wires[STELE_PB_SINT64 + 1] = {
        [STELE_PB_DOUBLE] = STELE_PB_I64, [STELE_PB_FIXED64] = STELE_PB_I64, [STELE_PB_SFIXED64] = STELE_PB_I64,
        [STELE_PB_FLOAT] = STELE_PB_I32,  [STELE_PB_FIXED32] = STELE_PB_I32, [STELE_PB_SFIXED32] = STELE_PB_I32,
        [STELE_PB_STRING] = STELE_PB_LEN, [STELE_PB_BYTES] = STELE_PB_LEN,   [STELE_PB_MESSAGE] = STELE_PB_LEN,
        [STELE_PB_GROUP] = STELE_PB_START};
    if (field->kind == 0 || field->kind == STELE_PB_GROUP || field->kind == STELE_PB_MESSAGE ||
        field->kind == STELE_PB_ENUM) {
        field->type = resolve(pool, owner->name.text, field->type_name);
        const bool is_enum = field->type != NULL ? field->type->is_enum : field->kind == STELE_PB_ENUM;
        const bool is_group = field->is_delimited && !stele_pb_is_map(field) && !owner->is_map_entry;
        field->kind = is_enum ? STELE_PB_ENUM : is_group ? STELE_PB_GROUP : STELE_PB_MESSAGE;
        field->has_presence = field->has_presence || !is_enum;
    }
    field->wire = wires[field->kind];
    field->is_packed = field->is_packed && stele_pb_is_packable(field);
}

bool stele_pb_link(struct stele_conv *conv, struct stele_pb_pool *pool)
{
    if (pool->needs_builtins &&
        !add_set(&(struct loader){.conv = conv, .pool = pool, .is_builtin = true}, builtins, sizeof(builtins)))
        return false;
    for (struct stele_pb_type *type = pool->newest; type != NULL; type = type->older) {
        for (size_t i = 0; i < type->count; i++)
            link_field(pool, type, &type->fields[i]);
    }
    return true;
}

const struct stele_pb_type *stele_pb_find(struct stele_conv *conv, const struct stele_pb_pool *pool, const char *name)
{
    const struct stele_pb_type *type = resolve(pool, "", name);
    if (type == NULL)
        type = resolve(pool, pool->file->name.text, name);
    if (type != NULL && !type->is_enum)
        return type;
    stele_conv_fail(conv, "the schema and its imports have no message \"%.150s\"", name);
    return NULL;
}

const struct stele_pb_type *stele_pb_find_url(struct stele_conv *conv, const struct stele_pb_pool *pool,
                                              const char *url, size_t count)
{
    char name[STELE_TYPE_NAME_BYTES];
    size_t start = count;
    while (start > 0 && url[start - 1] != '/')
        start--;
    const size_t bytes = stele_min_size(count - start, sizeof(name) - 1);
    memcpy(name, url + start, bytes);
    name[bytes] = 0;
    return stele_pb_find(conv, pool, name);
}

const struct stele_pb_type *stele_pb_type_of(struct stele_conv *conv, const struct stele_pb_field *field)
{
    if (field->type == NULL)
        stele_conv_fail(
            conv,
            "the type %.120s is not in the schema or its imports; a descriptor file needs protoc's --include_imports",
            field->type_name);
    return field->type;
}
