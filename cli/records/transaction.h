/* The one transaction of `stele produce --transactional-id`. The functions print what goes wrong, and return exit
 * codes. */
#ifndef STELE_CLI_TRANSACTION_H
#define STELE_CLI_TRANSACTION_H

#include "cli/common/cmd.h"
#include "client/stele.h"

#include <signal.h>

/** Fences earlier producers with the id, and begins. Polls. */
int stele_cli_txn_begin(const struct stele_cli *cli, struct stele_transactor *transactor);
/** Whether a record's error is about its transaction, and is better told by stele_cli_txn_explain. */
bool stele_cli_txn_is_lost(int code);
/** Says why the transaction cannot commit: for example, it timed out or was fenced. */
void stele_cli_txn_explain(const struct stele_cli *cli, struct stele_transactor *transactor);
/** Waits for the outcome for at most `wait_ms`, or for 2 seconds after *interrupted is set. With STELE_CLI_UNKNOWN the
 * transaction may be committed; with any other failure it is not, and should be aborted. */
int stele_cli_txn_commit(const struct stele_cli *cli, struct stele_transactor *transactor, int64_t wait_ms,
                         const volatile sig_atomic_t *interrupted);
/** Says that nothing is stored. */
void stele_cli_txn_abort(const struct stele_cli *cli, struct stele_transactor *transactor, int wait_ms);

#endif
