/* The named types of one schema and its references, by their full names. */
#ifndef STELE_SCHEMA_TEXT_TYPE_NAMES_H
#define STELE_SCHEMA_TEXT_TYPE_NAMES_H

#include "schema/text/json_value.h"

enum { STELE_TYPE_NAME_BYTES = 1024 };

/** A member of the type that it names. */
struct stele_type_name {
    const char *text;
    struct stele_type_name *next;
};

/** Zero at first. */
struct stele_type_names {
    struct stele_type_name *buckets[128];
};

/** It hides an earlier type of the same name. */
void stele_type_names_add(struct stele_type_names *names, struct stele_type_name *name);
/** Finds SCOPE.NAME, or NAME if `scope_bytes` is 0. NULL: there is none. */
struct stele_type_name *stele_type_names_find(const struct stele_type_names *names, const char *scope,
                                              size_t scope_bytes, const char *name);
/** That full name, in `arena`. NULL: `conv` has the failure. */
char *stele_type_name_join(struct stele_conv *conv, struct stele_arena *arena, const char *scope, size_t scope_bytes,
                           const char *name);
/** The length of what comes before the last dot in the first `bytes` of a name; 0 without a dot. */
size_t stele_type_name_scope(const char *name, size_t bytes);

#endif
