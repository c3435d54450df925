/* What a mirror's definition may contain, and how it is changed. */
#ifndef STELE_NODE_MIRROR_DEFINITION_H
#define STELE_NODE_MIRROR_DEFINITION_H

#include "base/mem.h"
#include "proto/api.h"

enum { STELE_MIRROR_BOOTSTRAP_BYTES_MAX = 4096, STELE_MIRROR_PATTERN_BYTES_MAX = 16384 };

/** 1 to 64 of a-z A-Z 0-9 . _ -, and not a dot or a dash first. Errors, with a text: INVALID_REQUEST. */
STELE_MUST_CHECK enum stele_err stele_mirror_name_check(const char *name, struct stele_error *error);
/** The request's definition, from which it borrows, without a NULL text. The functions below need that. */
struct stele_mirror_definition stele_mirror_definition_of(const struct stele_alter_mirror_request *request);
/** Checks all but the name. Errors, with a text: INVALID_REQUEST, INVALID_REGULAR_EXPRESSION, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_mirror_definition_check(struct stele_mem *mem,
                                                              const struct stele_mirror_definition *definition,
                                                              struct stele_error *error);
/** Whether two definitions have the same patterns of that kind. */
bool stele_mirror_definition_same_topics(const struct stele_mirror_definition *a,
                                         const struct stele_mirror_definition *b);
bool stele_mirror_definition_same_groups(const struct stele_mirror_definition *a,
                                         const struct stele_mirror_definition *b);
bool stele_mirror_definition_equal(const struct stele_mirror_definition *a, const struct stele_mirror_definition *b);
/** Takes the field of that name in the protocol from `from`, whose text it borrows. False: there is no such field, or
 * it is the name. */
STELE_MUST_CHECK bool stele_mirror_definition_take(struct stele_mirror_definition *definition,
                                                   const struct stele_mirror_definition *from, const char *field);

#endif
