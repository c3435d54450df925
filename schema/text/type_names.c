#include "schema/text/type_names.h"

#include <stdio.h>

static size_t bucket_of(const struct stele_type_names *names, const char *text)
{
    size_t hash = 0;
    for (; *text != 0; text++)
        hash = hash * 31 + (uint8_t)*text;
    return hash % STELE_ARRAY_LEN(names->buckets);
}

static bool join(const char *scope, size_t scope_bytes, const char *name, char out[STELE_TYPE_NAME_BYTES])
{
    return snprintf(out, STELE_TYPE_NAME_BYTES, "%.*s%s%s", (int)scope_bytes, scope, scope_bytes > 0 ? "." : "", name) <
           STELE_TYPE_NAME_BYTES;
}

void stele_type_names_add(struct stele_type_names *names, struct stele_type_name *name)
{
    struct stele_type_name **bucket = &names->buckets[bucket_of(names, name->text)];
    name->next = *bucket;
    *bucket = name;
}

struct stele_type_name *stele_type_names_find(const struct stele_type_names *names, const char *scope,
                                              size_t scope_bytes, const char *name)
{
    char text[STELE_TYPE_NAME_BYTES];
    struct stele_type_name *found =
        join(scope, scope_bytes, name, text) ? names->buckets[bucket_of(names, text)] : NULL;
    while (found != NULL && strcmp(found->text, text) != 0)
        found = found->next;
    return found;
}

char *stele_type_name_join(struct stele_conv *conv, struct stele_arena *arena, const char *scope, size_t scope_bytes,
                           const char *name)
{
    char text[STELE_TYPE_NAME_BYTES];
    if (!join(scope, scope_bytes, name, text)) {
        stele_conv_fail(conv, "a name has more than %d bytes", STELE_TYPE_NAME_BYTES - 1);
        return NULL;
    }
    char *copy = stele_conv_alloc(conv, arena, strlen(text) + 1);
    return copy != NULL ? memcpy(copy, text, strlen(text) + 1) : NULL;
}

size_t stele_type_name_scope(const char *name, size_t bytes)
{
    const char *dot = memrchr(name, '.', bytes);
    return dot != NULL ? (size_t)(dot - name) : 0;
}
