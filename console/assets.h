/* The files of console/assets, which embed.cmake compiles into the program. */
#ifndef STELE_CONSOLE_ASSETS_H
#define STELE_CONSOLE_ASSETS_H

#include <stddef.h>

struct stele_console_asset {
    const char *path; /* "/" or "/assets/NAME" */
    const char *type; /* for Content-Type */
    const unsigned char *bytes;
    size_t count;
};

/** Ends with a row whose path is NULL. */
extern const struct stele_console_asset stele_console_assets[];

#endif
