/* Tells the user that a node has lost the metadata quorum. A node says so in its Hello response, so a command that
 * succeeds on stale metadata warns without any further request. The warning goes to standard error, once. */
#ifndef STELE_CLI_QUORUM_WARNING_H
#define STELE_CLI_QUORUM_WARNING_H

#include "cli/common/cmd.h"
#include "client/stele.h"

/** Warns when one of the client's connections meets such a node. `cli` must outlive the client. */
void stele_quorum_warning_watch(const struct stele_cli *cli, struct stele_client *client);
/** For a command that failed: whether the quorum is lost. It may have been lost since the command connected, so the
 * first call asks the nodes that responded, for at most a second. */
bool stele_quorum_warning_applies(const struct stele_cli *cli);

#endif
