/* Properties of Java and librdkafka clients that libstele does not have, but that their files often contain. Pure. */
#ifndef STELE_HOST_CLIENT_FOREIGN_PROPERTIES_H
#define STELE_HOST_CLIENT_FOREIGN_PROPERTIES_H

#include <stdbool.h>
#include <stddef.h>

enum stele_foreign_use {
    STELE_FOREIGN_PEM,     /* the value is PEM text; `text` is the property that names such a file */
    STELE_FOREIGN_IGNORED, /* `text` is NULL, or a warning that stele behaves differently */
    STELE_FOREIGN_REFUSED, /* `text` says why */
};

struct stele_foreign_property {
    const char *name; /* with a dot at the end, a prefix */
    enum stele_foreign_use use;
    const char *text;
};

/** NULL: the property is not known. The result is a constant. */
const struct stele_foreign_property *stele_foreign_property_find(const char *name, const char *value);

/** Java accepts PEM text whose line breaks were lost to continued lines, and OpenSSL does not. This restores them.
 * False: `text` is not a series of PEM blocks, or the result needs more than `capacity` bytes. */
bool stele_foreign_pem(const char *text, char *out_pem, size_t capacity);

/** Removes the blanks around the addresses of a list. */
void stele_foreign_addresses(char *inout_list);

/** Removes the versions before TLS 1.2 from ssl.enabled.protocols, unless no other is listed. */
void stele_foreign_tls_versions(char *inout_list);

#endif
