/* Parses a schema. It checks only what the codec relies on, because the registry has accepted the schema. */
#include "schema/avro/avro_logical.h"
#include "schema/text/scalars.h"

static const struct {
    const char *name;
    unsigned json_kinds;
} kinds[] = {
    [STELE_AVRO_NULL] = {"null", STELE_VALUE_NULL},
    [STELE_AVRO_BOOLEAN] = {"boolean", STELE_VALUE_BOOL},
    [STELE_AVRO_INT] = {"int", STELE_VALUE_NUMBER},
    [STELE_AVRO_LONG] = {"long", STELE_VALUE_NUMBER},
    [STELE_AVRO_FLOAT] = {"float", STELE_VALUE_NUMBER | STELE_VALUE_STRING}, /* "NaN" */
    [STELE_AVRO_DOUBLE] = {"double", STELE_VALUE_NUMBER | STELE_VALUE_STRING},
    [STELE_AVRO_BYTES] = {"bytes", STELE_VALUE_STRING},
    [STELE_AVRO_STRING] = {"string", STELE_VALUE_STRING},
    [STELE_AVRO_ARRAY] = {"array", STELE_VALUE_ARRAY},
    [STELE_AVRO_MAP] = {"map", STELE_VALUE_OBJECT},
    [STELE_AVRO_RECORD] = {"record", STELE_VALUE_OBJECT},
    [STELE_AVRO_ENUM] = {"enum", STELE_VALUE_STRING},
    [STELE_AVRO_FIXED] = {"fixed", STELE_VALUE_STRING},
    [STELE_AVRO_UNION] = {"union", 0},
};

struct parser {
    struct stele_conv *conv;
    struct stele_arena *arena;
    struct stele_type_names *names;
};

/* `outer` is the full name of the enclosing named type, or "". */
static const struct stele_avro_type *parse(struct parser *parser, const struct stele_value *schema, const char *outer);

static bool define(struct parser *parser, struct stele_avro_type *type, const struct stele_value *schema,
                   const char *outer)
{
    const char *name = stele_value_string(schema, "name"), *space = stele_value_string(schema, "namespace");
    if (name == NULL)
        return stele_conv_fail(parser->conv, "a type of the kind %s has no name", type->name.text);
    const size_t bytes = strchr(name, '.') != NULL ? 0
                         : space != NULL           ? strlen(space)
                                                   : stele_type_name_scope(outer, strlen(outer));
    type->name.text = stele_type_name_join(parser->conv, parser->arena, space != NULL ? space : outer, bytes,
                                           name + (name[0] == '.'));
    if (type->name.text != NULL)
        stele_type_names_add(parser->names, &type->name);
    return type->name.text != NULL;
}

static const struct stele_avro_type *find(struct parser *parser, const char *name, const char *outer)
{
    struct stele_type_name *found = NULL;
    if (strchr(name, '.') == NULL)
        found = stele_type_names_find(parser->names, outer, stele_type_name_scope(outer, strlen(outer)), name);
    if (found == NULL)
        found = stele_type_names_find(parser->names, "", 0, name + (name[0] == '.'));
    if (found != NULL)
        return STELE_CONTAINER_OF(found, struct stele_avro_type, name);
    stele_conv_fail(parser->conv, "the type \"%.150s\" is not defined in the schema or its references", name);
    return NULL;
}

static bool parse_member(struct parser *parser, struct stele_avro_type *type, const struct stele_value *item,
                         const char *outer, struct stele_avro_member *out)
{
    if (type->kind == STELE_AVRO_ENUM) {
        out->name = item->text;
        return item->kind == STELE_VALUE_STRING || stele_value_mismatch(parser->conv, item, "a symbol");
    }
    if (type->kind == STELE_AVRO_RECORD) {
        out->name = stele_value_string(item, "name");
        if (out->name == NULL)
            return stele_conv_fail(parser->conv, "a field has no name");
        out->fallback = stele_value_member(item, "default");
        out->type = parse(parser, stele_value_member(item, "type"), type->name.text);
        return out->type != NULL || stele_conv_in_field(parser->conv, out->name);
    }
    out->type = parse(parser, item, outer);
    if (out->type == NULL)
        return false;
    out->name = out->type->name.text;
    type->is_tagged = type->is_tagged || (type->json_kinds & out->type->json_kinds) != 0;
    type->json_kinds |= out->type->json_kinds;
    return out->type->kind != STELE_AVRO_UNION || stele_conv_fail(parser->conv, "a union is a branch of a union");
}

static bool parse_members(struct parser *parser, struct stele_avro_type *type, const struct stele_value *list,
                          const char *outer)
{
    if (list == NULL || list->kind != STELE_VALUE_ARRAY)
        return stele_conv_fail(parser->conv, "%.150s lacks its fields or symbols", type->name.text);
    type->members = stele_conv_alloc(parser->conv, parser->arena, list->count * sizeof(*type->members));
    for (const struct stele_value *item = list->first; item != NULL && type->members != NULL; item = item->next) {
        if (!parse_member(parser, type, item, outer, &type->members[type->count++]))
            return false;
    }
    return type->members != NULL;
}

static bool parse_content(struct parser *parser, struct stele_avro_type *type, const struct stele_value *schema,
                          const char *outer)
{
    if (type->kind == STELE_AVRO_UNION)
        return parse_members(parser, type, schema, outer);
    if (type->kind == STELE_AVRO_RECORD || type->kind == STELE_AVRO_ENUM)
        return define(parser, type, schema, outer) &&
               parse_members(parser, type,
                             stele_value_member(schema, type->kind == STELE_AVRO_ENUM ? "symbols" : "fields"), outer);
    if (type->kind == STELE_AVRO_ARRAY || type->kind == STELE_AVRO_MAP)
        type->items =
            parse(parser, stele_value_member(schema, type->kind == STELE_AVRO_MAP ? "values" : "items"), outer);
    if (type->kind == STELE_AVRO_FIXED && define(parser, type, schema, outer)) {
        const struct stele_value *size = stele_value_member(schema, "size");
        if (size == NULL)
            return stele_conv_fail(parser->conv, "%.150s has no size", type->name.text);
        type->count = stele_scan_integer(parser->conv, size, 0, INT32_MAX);
    }
    stele_avro_annotate(type, schema);
    return !parser->conv->has_failed;
}

static const struct stele_avro_type *parse(struct parser *parser, const struct stele_value *schema, const char *outer)
{
    const bool is_object = schema != NULL && schema->kind == STELE_VALUE_OBJECT;
    const struct stele_value *name = is_object ? stele_value_member(schema, "type") : schema;
    if (name == NULL) {
        stele_conv_fail(parser->conv, "a type is missing");
        return NULL;
    }
    if (is_object && name->kind != STELE_VALUE_STRING)
        return parse(parser, name, outer);
    enum stele_avro_kind kind = STELE_AVRO_NULL;
    while (kind < STELE_AVRO_UNION && !stele_value_is(name, kinds[kind].name))
        kind++;
    if (stele_value_is(name, "error"))
        kind = STELE_AVRO_RECORD;
    if (name->kind != STELE_VALUE_ARRAY && kind > (is_object ? STELE_AVRO_FIXED : STELE_AVRO_STRING))
        return find(parser, name->text, outer);
    struct stele_avro_type *type = stele_conv_alloc(parser->conv, parser->arena, sizeof(*type));
    if (type == NULL)
        return NULL;
    *type = (struct stele_avro_type){.name.text = kinds[kind].name, .kind = kind, .json_kinds = kinds[kind].json_kinds};
    return parse_content(parser, type, schema, outer) ? type : NULL;
}

const struct stele_avro_type *stele_avro_parse(struct stele_conv *conv, struct stele_arena *arena,
                                               struct stele_type_names *names, const char *text, size_t count)
{
    const struct stele_value *schema = stele_value_parse(conv, arena, text, count);
    return schema != NULL ? parse(&(struct parser){conv, arena, names}, schema, "") : NULL;
}
