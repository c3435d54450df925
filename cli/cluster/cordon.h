/* Keeping new replicas off a node, by its setting cordoned.log.dirs. The calls poll. */
#ifndef STELE_CLI_CORDON_H
#define STELE_CLI_CORDON_H

#include "cli/common/options.h"

/** Errors: as stele_config_alter; INVALID_CONFIG below feature level 6 and for a single node; NOT_FOUND (the node is
 * not registered). */
struct stele_result stele_cli_cordon(struct stele_client *client, int32_t node_id);
/** Also succeeds for a node that is not cordoned. Errors: as stele_config_alter; NOT_FOUND. */
struct stele_result stele_cli_uncordon(struct stele_client *client, int32_t node_id);
/** Reports that a decommission stops because its node was uncordoned. Returns the exit code. */
int stele_cli_uncordoned(const struct stele_cli *cli, int32_t node_id);

#endif
