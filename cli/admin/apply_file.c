#include "cli/admin/apply_file.h"

#include "base/types.h"
#include "cli/common/options.h"
#include "proto/sasl.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum shape { TEXT, TEXTS, COUNT, FLAG, SETTINGS, ITEMS };

/* A NULL key ends a table. */
struct member {
    const char *key;
    enum shape shape;
    bool is_required;
};

static const struct member root_members[] = {
    {"topics", ITEMS, false}, {"users", ITEMS, false}, {"acls", ITEMS, false}, {NULL, TEXT, false}};
static const struct member topic_members[] = {{"name", TEXT, true},
                                              {"partitions", COUNT, false},
                                              {"replicas", COUNT, false},
                                              {"config", SETTINGS, false},
                                              {NULL, TEXT, false}};
static const struct member user_members[] = {{"name", TEXT, true}, {"password_file", TEXT, true}, {NULL, TEXT, false}};
static const struct member acl_members[] = {{"allow", TEXTS, false},
                                            {"deny", TEXTS, false},
                                            {"host", TEXTS, false},
                                            {"operation", TEXTS, false},
                                            {"producer", FLAG, false},
                                            {"consumer", FLAG, false},
                                            {"topic", TEXTS, false},
                                            {"group", TEXTS, false},
                                            {"cluster", FLAG, false},
                                            {"prefixed", FLAG, false},
                                            {"transactional_id", TEXTS, false},
                                            {NULL, TEXT, false}};

/* Always false. */
STELE_PRINTF(2, 3) static bool fail(struct stele_apply_file *file, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(file->error, sizeof(file->error), format, arguments);
    va_end(arguments);
    return false;
}

static const cJSON *get(const cJSON *object, const char *key)
{
    return cJSON_GetObjectItemCaseSensitive(object, key);
}

static const char *text_of(const cJSON *object, const char *key)
{
    return cJSON_GetStringValue(get(object, key));
}

static bool has_few_texts(const cJSON *parent)
{
    for (const cJSON *item = parent->child; item != NULL; item = item->next) {
        if (!cJSON_IsString(item))
            return false;
    }
    return cJSON_GetArraySize(parent) <= STELE_CLI_LIST_MAX;
}

/* 0: it is no whole number from 1. */
static int32_t count_in(const cJSON *value)
{
    int64_t count = 0;
    if (cJSON_IsString(value))
        return stele_cli_number(value->valuestring, 1, INT32_MAX, &count) ? (int32_t)count : 0;
    return cJSON_IsNumber(value) && value->valueint >= 1 && (double)value->valueint >= value->valuedouble
               ? value->valueint
               : 0;
}

/* Turns the numbers and booleans of an object into strings. The parser has rounded numbers from 2^53 on. */
static bool quote_values(struct stele_apply_file *file, const cJSON *object, const char *place)
{
    enum { TEXT_BYTES = 32 };
    for (cJSON *value = object->child; value != NULL; value = value->next) {
        const double number = value->valuedouble, size = number < 0 ? -number : number;
        if (!cJSON_IsNumber(value) && !cJSON_IsBool(value))
            continue;
        if (size >= 0x1p53)
            return fail(file, "%s: \"%.100s\" is too large for an exact JSON number; put it in quotes", place,
                        value->string);
        char *text = cJSON_malloc(TEXT_BYTES);
        if (text == NULL)
            return fail(file, "out of memory");
        if (cJSON_IsBool(value))
            (void)snprintf(text, TEXT_BYTES, "%s", cJSON_IsTrue(value) ? "true" : "false");
        else
            (void)snprintf(text, TEXT_BYTES, "%.*g", size < 1e15 ? 15 : 17, number);
        value->type = cJSON_String;
        value->valuestring = text;
    }
    return true;
}

/* What the value should have been; NULL: it is that. An empty list of hosts must not come to mean every host. */
static const char *shape_problem(const cJSON *value, enum shape shape)
{
    switch (shape) {
    case TEXT:
        return cJSON_IsString(value) && value->valuestring[0] != 0 ? NULL : "a string that is not empty";
    case TEXTS:
        return cJSON_IsString(value) || (cJSON_IsArray(value) && value->child != NULL && has_few_texts(value))
                   ? NULL
                   : "a string, or a list of 1 to 64 strings";
    case COUNT:
        return count_in(value) > 0 ? NULL : "a whole number from 1";
    case FLAG:
        return cJSON_IsBool(value) ? NULL : "true or false, without quotes";
    case SETTINGS:
        return cJSON_IsObject(value) && has_few_texts(value)
                   ? NULL
                   : "an object of at most 64 configs, each a string, a number, true or false";
    case ITEMS:
        return cJSON_IsArray(value) && cJSON_GetArraySize(value) <= STELE_APPLY_ITEMS_MAX
                   ? NULL
                   : "a list of at most 10,000 items";
    }
    return NULL;
}

static bool refuse_key(struct stele_apply_file *file, const char *place, const char *key, const struct member *members)
{
    char known[200] = "";
    for (const struct member *member = members; member->key != NULL; member++) {
        const size_t at = strlen(known);
        (void)snprintf(known + at, sizeof(known) - at, "%s%s", at > 0 ? ", " : "", member->key);
    }
    return fail(file, "%s has the unknown key \"%.100s\"; it takes %s", place, key, known);
}

static bool check_object(struct stele_apply_file *file, const cJSON *object, const struct member *members,
                         const char *place)
{
    if (!cJSON_IsObject(object))
        return fail(file, "%s must be an object", place);
    for (const cJSON *value = object->child; value != NULL; value = value->next) {
        const struct member *member = members;
        while (member->key != NULL && strcmp(member->key, value->string) != 0)
            member++;
        if (member->key == NULL)
            return refuse_key(file, place, value->string, members);
        if (get(object, member->key) != value)
            return fail(file, "%s has \"%s\" twice", place, member->key);
        if (member->shape == SETTINGS && cJSON_IsObject(value) && !quote_values(file, value, place))
            return false;
        const char *wanted = shape_problem(value, member->shape);
        if (wanted != NULL)
            return fail(file, "%s: \"%s\" must be %s", place, member->key, wanted);
    }
    for (const struct member *member = members; member->key != NULL; member++) {
        if (member->is_required && get(object, member->key) == NULL)
            return fail(file, "%s lacks \"%s\"", place, member->key);
    }
    return true;
}

static bool check_list(struct stele_apply_file *file, const char *key, const struct member *members,
                       const cJSON **out_first)
{
    const cJSON *list = get(file->root, key);
    int number = 1;
    *out_first = list != NULL ? list->child : NULL;
    for (const cJSON *item = *out_first; item != NULL; item = item->next, number++) {
        char place[40];
        (void)snprintf(place, sizeof(place), "item %d of \"%s\"", number, key);
        if (!check_object(file, item, members, place))
            return false;
        const char *name = text_of(item, "name");
        for (const cJSON *other = *out_first; name != NULL && other != item; other = other->next) {
            if (strcmp(text_of(other, "name"), name) == 0)
                return fail(file, "\"%s\" names %.255s twice", key, name);
        }
    }
    return true;
}

static bool check_user_names(struct stele_apply_file *file)
{
    for (const cJSON *item = file->users; item != NULL; item = item->next) {
        const char *name = text_of(item, "name");
        const char *problem =
            strncmp(name, "User:", strlen("User:")) == 0 ? "write the name without User:" : stele_user_problem(name);
        if (problem != NULL)
            return fail(file, "user %.255s: %s", name, problem);
    }
    return true;
}

bool stele_apply_file_read(struct stele_apply_file *file, const char *text, size_t count)
{
    const char *end = text;
    size_t line = 1;
    if (count > STELE_APPLY_BYTES_MAX)
        return fail(file, "the file is larger than 4 MiB; split it");
    if (strlen(text) != count || strstr(text, "\\u0000") != NULL) /* cJSON would end a string there */
        return fail(file, "the file contains a zero character; save it as UTF-8");
    file->root = cJSON_ParseWithOpts(text, &end, true);
    for (const char *at = text; file->root == NULL && at < end; at++)
        line += *at == '\n' && at[1] != 0;
    if (file->root == NULL)
        return fail(file, "line %zu: invalid JSON; write one object, without comments or trailing commas", line);
    return check_object(file, file->root, root_members, "the file") &&
           check_list(file, "topics", topic_members, &file->topics) &&
           check_list(file, "users", user_members, &file->users) &&
           check_list(file, "acls", acl_members, &file->acls) && check_user_names(file);
}

void stele_apply_file_deinit(struct stele_apply_file *file)
{
    cJSON_Delete(file->root);
}

static int32_t count_of(const cJSON *object, const char *key)
{
    const cJSON *value = get(object, key);
    return value != NULL ? count_in(value) : -1;
}

struct stele_apply_topic stele_apply_file_topic(const cJSON *item)
{
    struct stele_apply_topic topic = {.name = text_of(item, "name"),
                                      .partitions = count_of(item, "partitions"),
                                      .replicas = count_of(item, "replicas")};
    struct stele_setting *to = topic.settings;
    const cJSON *config = get(item, "config");
    for (const cJSON *value = config != NULL ? config->child : NULL; value != NULL; value = value->next)
        *to++ = (struct stele_setting){.name = value->string, .value = value->valuestring};
    return topic;
}

struct stele_apply_user stele_apply_file_user(const cJSON *item)
{
    return (struct stele_apply_user){.name = text_of(item, "name"), .password_file = text_of(item, "password_file")};
}

static struct stele_cli_list texts_of(const cJSON *object, const char *key)
{
    const cJSON *value = get(object, key);
    struct stele_cli_list list = {.items = {cJSON_GetStringValue(value)}, .count = cJSON_IsString(value) ? 1 : 0};
    for (const cJSON *item = value != NULL ? value->child : NULL; item != NULL; item = item->next)
        list.items[list.count++] = item->valuestring;
    return list;
}

struct stele_acl_line stele_apply_file_acl(const cJSON *item)
{
    return (struct stele_acl_line){.allowed = texts_of(item, "allow"),
                                   .denied = texts_of(item, "deny"),
                                   .hosts = texts_of(item, "host"),
                                   .operations = texts_of(item, "operation"),
                                   .topics = texts_of(item, "topic"),
                                   .groups = texts_of(item, "group"),
                                   .transactional_ids = texts_of(item, "transactional_id"),
                                   .is_cluster = cJSON_IsTrue(get(item, "cluster")),
                                   .is_prefixed = cJSON_IsTrue(get(item, "prefixed")),
                                   .is_producer = cJSON_IsTrue(get(item, "producer")),
                                   .is_consumer = cJSON_IsTrue(get(item, "consumer")),
                                   .omits_warnings = true};
}
