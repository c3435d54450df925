#include "console/host_check.h"

#include <string.h>
#include <strings.h>

static bool has_only(const char *bytes, size_t count, const char *characters)
{
    for (size_t i = 0; i < count; i++) {
        if (bytes[i] == 0 || strchr(characters, bytes[i]) == NULL)
            return false;
    }
    return count > 0;
}

static bool is_listed(const char *host, size_t count, const char *names)
{
    while (*names != 0) {
        size_t bytes = strcspn(names, ", ");
        if (bytes > 0 && bytes == count && strncasecmp(names, host, count) == 0)
            return true;
        names += bytes + (names[bytes] != 0);
    }
    return false;
}

bool stele_console_host_is_allowed(const char *header, size_t count, const char *names)
{
    const char *colon = count > 0 ? memrchr(header, ':', count) : NULL;
    if (colon != NULL && has_only(colon + 1, count - (size_t)(colon + 1 - header), "0123456789"))
        count = (size_t)(colon - header);
    if (count > 2 && header[0] == '[' && header[count - 1] == ']')
        return has_only(header + 1, count - 2, "0123456789abcdefABCDEF:.");
    /* No top-level domain is a number, so digits and dots are never a DNS name. */
    return has_only(header, count, "0123456789.") || is_listed(header, count, "localhost") ||
           is_listed(header, count, names);
}
