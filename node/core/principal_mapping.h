/* ssl.principal.mapping.rules, as in Kafka: turns a certificate's subject into a user name.
 *
 * The setting is a comma-separated list, and the first rule that applies wins.
 *   DEFAULT                           The whole subject.
 *   RULE:pattern/replacement/[L|U]    Applies if the regular expression matches the whole subject. In the replacement,
 *                                     $0 to $9 are its groups. L or U changes the case of ASCII letters. A slash inside
 *                                     either part is written as \/. */
#ifndef STELE_NODE_CORE_PRINCIPAL_MAPPING_H
#define STELE_NODE_CORE_PRINCIPAL_MAPPING_H

#include "base/err.h"
#include "base/mem.h"

enum { STELE_MAPPED_NAME_BYTES = 1020 }; /* with the NUL, so that the principal fits into an ACL */

struct stele_principal_mapping;

/** An empty text means DEFAULT. Errors: INVALID_CONFIG, NO_MEMORY; `error` says why. */
STELE_MUST_CHECK enum stele_err stele_principal_mapping_new(struct stele_mem *mem, const char *rules,
                                                            struct stele_principal_mapping **out_mapping,
                                                            struct stele_error *error);
/** NULL is fine. */
void stele_principal_mapping_free(struct stele_principal_mapping *mapping);

/** The user names of one certificate. */
struct stele_mapped_names {
    char name[STELE_MAPPED_NAME_BYTES];
    char legacy_name[STELE_MAPPED_NAME_BYTES]; /* what release 0.4 called it; "": it has no second name */
};

/** From any thread; a NULL mapping is DEFAULT. The work for each rule is bounded.
 *
 * `legacy_subject` is the subject as release 0.4 spelled it, or NULL. The first rule that applies to either spelling
 * decides, so that neither can pass the rule that was written for the certificate and get a name from a later, wider
 * one. The one later rule that counts is DEFAULT for `legacy_subject`, which names no other certificate.
 *
 * Errors: NOT_FOUND (no rule applies, or it gives an empty name for a subject that is not empty), TOO_LARGE (the name
 * is too long, or a pattern takes too many steps), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_principal_map(const struct stele_principal_mapping *mapping, const char *subject,
                                                    const char *legacy_subject, struct stele_mapped_names *out_names);

#endif
