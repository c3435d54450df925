/* Settings out of NAME=VALUE arguments. As in kafka-configs, one argument may hold several settings with commas between
 * them, and a value may stand in brackets: cleanup.policy=[compact,delete],retention.ms=7d. */
#ifndef STELE_CLI_PAIRS_H
#define STELE_CLI_PAIRS_H

#include "cli/common/cmd.h"
#include "client/stele.h"

struct stele_cli_pairs {
    struct stele_setting settings[STELE_CLI_LIST_MAX + 1]; /* a row of NULLs ends them */
    size_t count;
    char texts[64 << 10]; /* the names, and the values that are not the end of an argument */
    size_t used;
};

/** *out_pairs is all zero before, and may point into the list afterwards. False: *out_bad, the rest of an argument, has
 * no name or no "=", or it does not fit. */
bool stele_cli_pairs(const struct stele_cli_list *list, struct stele_cli_pairs *out_pairs, const char **out_bad);

#endif
