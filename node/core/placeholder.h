/* Kafka's config providers, shells and templates replace ${...}. Stele does not, so such a text is no secret. */
#ifndef STELE_NODE_CORE_PLACEHOLDER_H
#define STELE_NODE_CORE_PLACEHOLDER_H

#include <stdbool.h>
#include <string.h>

static inline bool stele_has_placeholder(const char *text)
{
    const char *start = strstr(text, "${");
    return start != NULL && strchr(start, '}') != NULL;
}

#endif
