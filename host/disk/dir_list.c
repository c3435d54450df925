#include "host/disk/dir_list.h"

#include <stdio.h>
#include <string.h>

bool stele_dir_list_next(const char **at, char out_path[PATH_MAX])
{
    const char *from = *at + strspn(*at, " ,");
    size_t bytes = strcspn(from, ",");
    *at = from + bytes;
    while (bytes > 0 && from[bytes - 1] == ' ')
        bytes--;
    (void)snprintf(out_path, PATH_MAX, "%.*s", (int)bytes, from);
    return bytes > 0;
}
