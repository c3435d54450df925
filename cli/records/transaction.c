#include "cli/records/transaction.h"

#include "base/err.h"
#include "cli/common/options.h"
#include "host/system/clock.h"

#include <stdio.h>
#include <string.h>

enum { WAIT_MS = 100, SIGNAL_WAIT_MS = 2000 };

static int report(const struct stele_cli *cli, const struct stele_txn_result *failure)
{
    struct stele_result result = {.code = failure->code};
    if (failure->code == STELE_TRANSACTION_ABORTABLE && strstr(failure->text, "transaction.timeout.ms") != NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "%.*s; allow more time with, for example, --transaction-timeout 15m (the cluster's "
                              "limit is transaction.max.timeout.ms)",
                              (int)strcspn(failure->text, ";"), failure->text);
    (void)snprintf(result.text, sizeof(result.text), "%s", failure->text);
    return stele_cli_report_coded(cli, &result);
}

int stele_cli_txn_begin(const struct stele_cli *cli, struct stele_transactor *transactor)
{
    struct stele_txn_result result = stele_transactor_init(transactor, -1);
    if (result.outcome == STELE_TXN_DONE)
        result = stele_transactor_begin(transactor);
    return result.outcome == STELE_TXN_DONE ? STELE_CLI_DONE : report(cli, &result);
}

bool stele_cli_txn_is_lost(int code)
{
    return code == STELE_INVALID_PRODUCER_EPOCH || code == STELE_INVALID_TXN_STATE ||
           code == STELE_INVALID_PRODUCER_ID_MAPPING || code == STELE_PRODUCER_FENCED ||
           code == STELE_TRANSACTION_ABORTABLE;
}

void stele_cli_txn_explain(const struct stele_cli *cli, struct stele_transactor *transactor)
{
    struct stele_txn_identity identity;
    const struct stele_txn_result result = stele_transactor_prepare(transactor, -1, &identity);
    (void)report(cli, &result);
}

int stele_cli_txn_commit(const struct stele_cli *cli, struct stele_transactor *transactor, int64_t wait_ms,
                         const volatile sig_atomic_t *interrupted)
{
    int64_t now_ms = stele_clock_mono_us() / 1000, until_ms = now_ms + wait_ms;
    struct stele_txn_result result;
    do {
        result = stele_transactor_commit(transactor, STELE_COMMIT_UNTIL_VISIBLE, WAIT_MS);
        now_ms = stele_clock_mono_us() / 1000;
        if (*interrupted != 0)
            until_ms = stele_min_i64(until_ms, now_ms + SIGNAL_WAIT_MS);
    } while ((result.outcome == STELE_TXN_RETRY || result.outcome == STELE_TXN_UNKNOWN) && now_ms < until_ms);
    if (result.outcome != STELE_TXN_UNKNOWN && result.outcome != STELE_TXN_UNKNOWN_FENCED)
        return result.outcome == STELE_TXN_DONE ? STELE_CLI_DONE : report(cli, &result);
    (void)stele_cli_fail(cli, STELE_CLI_UNKNOWN, "%s", result.text);
    return stele_cli_fail(cli, STELE_CLI_UNKNOWN,
                          "unknown: either the whole input is stored or none of it; before you send it again, %s",
                          result.outcome == STELE_TXN_UNKNOWN
                              ? "wait until stele txn describe shows CompleteCommit or CompleteAbort for this id"
                              : "read the topic with --isolation-level read_committed");
}

void stele_cli_txn_abort(const struct stele_cli *cli, struct stele_transactor *transactor, int wait_ms)
{
    const struct stele_txn_result result = stele_transactor_abort(transactor, wait_ms);
    if (result.outcome != STELE_TXN_DONE && result.outcome != STELE_TXN_FENCED)
        (void)stele_cli_fail(cli, STELE_CLI_FAILED,
                             "warning: the transaction may block read_committed consumers until it times out, or until "
                             "stele txn abort: %s",
                             result.text);
    (void)stele_cli_fail(cli, STELE_CLI_FAILED,
                         "stored: nothing; the transaction is not committed, so read_committed consumers see none of "
                         "the input");
}
