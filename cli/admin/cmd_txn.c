/* txn: list, describe, abort. */
#include "base/err.h"
#include "base/plural.h"
#include "cli/common/document.h"
#include "cli/common/format.h"
#include "cli/common/options.h"
#include "json/transactions.h"

#include <string.h>

struct txn_line {
    struct stele_cli_words words;
    const char *topic;
    int64_t partition, start_offset; /* -1: not given */
    bool wants_all, is_confirmed;
};

/* NULL, after a warning, if they cannot be found. */
static struct stele_txn_blockers *find_blockers(const struct stele_cli *cli, struct stele_client *client,
                                                const char *const *topics)
{
    struct stele_txn_blockers *blockers = NULL;
    const struct stele_result result = stele_txn_find_blockers(client, topics, &blockers);
    if (blockers == NULL)
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "warning: cannot check which partitions are blocked: %s",
                             result.text);
    else if (blockers->unchecked_count > 0)
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "warning: the partitions of %zu node%s are not checked: %s",
                             blockers->unchecked_count, blockers->unchecked_count == 1 ? "" : "s",
                             blockers->unchecked_reason);
    if (blockers != NULL && blockers->offline_count > 0)
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "warning: %lld offline partition%s not checked; see stele doctor",
                             STELE_COUNTED_AS(blockers->offline_count, " is", "s are"));
    return blockers;
}

static void view_section(const struct stele_cli *cli, const cJSON *root, const char *key, const char *heading,
                         const struct stele_view_column *columns)
{
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(root, key);
    if (cJSON_GetArraySize(list) == 0)
        return;
    printf("\n%s\n", heading);
    stele_view_table(stdout, list, columns, cli->is_exact);
}

/* list */

static void view_list(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"transactional_id", "TRANSACTIONAL ID", STELE_VIEW_TEXT},
                                                       {"state", "STATE", STELE_VIEW_TEXT},
                                                       {"open_ms", "OPEN FOR", STELE_VIEW_SPAN_MS},
                                                       {"timeout_ms", "TIMEOUT", STELE_VIEW_SPAN_MS},
                                                       {"partition_count", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"producer_id", "PRODUCER ID", STELE_VIEW_COUNT},
                                                       {"coordinator", "COORDINATOR", STELE_VIEW_COUNT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column blocked[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition", "PARTITION", STELE_VIEW_COUNT},
                                                       {"start_offset", "START OFFSET", STELE_VIEW_COUNT},
                                                       {"blocked_ms", "BLOCKED FOR", STELE_VIEW_SPAN_MS},
                                                       {"producer_id", "PRODUCER ID", STELE_VIEW_COUNT},
                                                       {"transactional_id", "TRANSACTIONAL ID", STELE_VIEW_TEXT},
                                                       {"reason", "REASON", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *transactions = cJSON_GetObjectItemCaseSensitive(root, "transactions");
    const bool has_others = cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(root, "hanging")) > 0 ||
                            cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(root, "unverified")) > 0;
    if (cJSON_GetArraySize(transactions) == 0)
        puts(has_others ? "no open transactions other than those below" : "no open transactions");
    stele_view_table(stdout, transactions, columns, cli->is_exact);
    view_section(cli, root, "hanging",
                 "Hanging; abort each with: stele txn abort --topic TOPIC --partition PARTITION --start-offset OFFSET",
                 blocked);
    view_section(cli, root, "unverified", "Open, and not verified with a coordinator:", blocked);
}

static int run_list(const struct stele_cli *cli, void *line)
{
    const struct txn_line *options = line;
    struct stele_txn_listings *listings = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    const struct stele_result result = stele_txn_list(client, options->wants_all ? STELE_TXN_WITH_IDLE : 0, &listings);
    stele_document_init(&document);
    if (result.code == 0) {
        struct stele_txn_blockers *blockers = find_blockers(cli, client, NULL);
        stele_json_transactions(&document, document.root, listings, blockers);
        stele_txn_blockers_free(blockers);
    }
    stele_txn_listings_free(listings);
    stele_client_free(client);
    return stele_document_show(&document, cli, stele_cli_report_coded(cli, &result), view_list);
}

static const struct stele_cli_option list_options[] = {
    {.name = "--all",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct txn_line, wants_all),
     .help = "also list the transactional ids that have no open transaction"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_txn_list = {
    .name = "txn list",
    .arguments = "",
    .summary = "list the open and the hanging transactions",
    .details = "An open transaction blocks read_committed consumers of its partitions until it ends or times out. A "
               "hanging one is open in a partition although its coordinator does not know it or has finished it, so it "
               "blocks them until you abort it. Only the oldest open transaction of each partition is checked.",
    .options = list_options,
    .line_bytes = sizeof(struct txn_line),
    .run = run_list,
};

/* describe */

static void view_transaction(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column fields[] = {{"transactional_id", "transactional id", STELE_VIEW_TEXT},
                                                      {"state", "state", STELE_VIEW_TEXT},
                                                      {"producer_id", "producer id", STELE_VIEW_COUNT},
                                                      {"producer_epoch", "producer epoch", STELE_VIEW_COUNT},
                                                      {"coordinator", "coordinator", STELE_VIEW_COUNT},
                                                      {"start_time", "started", STELE_VIEW_TIME},
                                                      {"open_ms", "open for", STELE_VIEW_SPAN_MS},
                                                      {"timeout_ms", "timeout", STELE_VIEW_SPAN_MS},
                                                      {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition", "PARTITION", STELE_VIEW_COUNT},
                                                       {"start_offset", "FROM OFFSET", STELE_VIEW_COUNT},
                                                       {"blocked_ms", "BLOCKED FOR", STELE_VIEW_SPAN_MS},
                                                       {"status", "STATUS", STELE_VIEW_TEXT},
                                                       {"reason", "REASON", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_fields(stdout, root, fields, cli->is_exact);
    view_section(cli, root, "partitions", "Partitions in the transaction:", columns);
    view_section(cli, root, "blocks", "It blocks read_committed consumers of:", columns);
}

static int describe(const struct stele_cli *cli, struct stele_client *client, const char *id)
{
    struct stele_txn_description *transaction = NULL;
    struct stele_document document;
    const struct stele_result result = stele_txn_describe(client, id, &transaction);
    stele_document_init(&document);
    if (result.code == 0) {
        struct stele_txn_blockers *blockers = find_blockers(cli, client, NULL);
        stele_json_transaction(&document, document.root, transaction, blockers);
        stele_txn_blockers_free(blockers);
    }
    stele_txn_description_free(transaction);
    return stele_document_show(&document, cli, stele_cli_report_coded(cli, &result), view_transaction);
}

static int run_describe(const struct stele_cli *cli, void *line)
{
    const struct txn_line *options = line;
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    status = describe(cli, client, options->words.items[0]);
    stele_client_free(client);
    return status;
}

const struct stele_cli_command stele_cmd_txn_describe = {
    .name = "txn describe",
    .arguments = "TRANSACTIONAL_ID",
    .words_min = 1,
    .words_max = 1,
    .only_reads_argument = true,
    .summary = "show a transaction, and the partitions that it blocks",
    .details = "A transaction blocks a partition while it is the oldest open one there: read_committed consumers "
               "cannot read from its first offset on.",
    .line_bytes = sizeof(struct txn_line),
    .run = run_describe,
};

/* abort */

/* Fencing a producer does not end a transaction that its coordinator has finished. */
static int report_hanging(const struct stele_cli *cli, struct stele_client *client, int64_t producer_id)
{
    struct stele_txn_blockers *blockers = find_blockers(cli, client, NULL);
    int status = STELE_CLI_DONE;
    for (size_t i = 0; blockers != NULL && i < blockers->blocker_count; i++) {
        const struct stele_txn_blocker *blocker = blockers->blockers[i];
        if (blocker->producer_id == producer_id && blocker->status == STELE_BLOCKER_HANGING)
            status = stele_cli_fail(cli, STELE_CLI_FAILED,
                                    "the producer is fenced, but a transaction of it still hangs in %s-%d; abort that "
                                    "with: stele txn abort --topic=%s --partition=%d --start-offset=%lld",
                                    blocker->topic, blocker->partition, blocker->topic, blocker->partition,
                                    (long long)blocker->start_offset);
    }
    stele_txn_blockers_free(blockers);
    return status;
}

static int terminate(const struct stele_cli *cli, struct stele_client *client,
                     const struct stele_txn_description *transaction)
{
    if (strcmp(transaction->state, "PrepareCommit") == 0)
        return stele_cli_fail(
            cli, STELE_CLI_FAILED,
            "the commit is decided and cannot be aborted, and the producer was not fenced; the commit "
            "completes when the partitions that stele txn describe shows have its marker");
    const struct stele_result result = stele_txn_terminate(client, transaction->transactional_id);
    return result.code == 0 ? report_hanging(cli, client, transaction->producer_id)
                            : stele_cli_report_coded(cli, &result);
}

static bool is_same_transaction(const struct stele_txn_description *a, const struct stele_txn_description *b)
{
    return a->producer_id == b->producer_id && a->producer_epoch == b->producer_epoch &&
           (b->open_ms < 0 || a->start_time_ms == b->start_time_ms);
}

static int report_changed(const struct stele_cli *cli)
{
    return stele_cli_fail(cli, STELE_CLI_FAILED,
                          "the producer or its transaction changed while the command waited, so nothing was aborted; "
                          "run it again, with --yes to abort whichever is open");
}

static int abort_by_id(const struct stele_cli *cli, struct stele_client *client, const struct txn_line *options,
                       struct stele_document *document)
{
    const char *id = options->words.items[0];
    struct stele_txn_description *shown = NULL, *transaction = NULL;
    struct stele_result result = stele_txn_describe(client, id, options->is_confirmed ? &transaction : &shown);
    int status = stele_cli_report_coded(cli, &result);
    if (shown != NULL && (status = describe(cli, client, id)) == STELE_CLI_DONE) {
        puts("\nThis fences the producer that uses this id, and aborts its open transaction if it has one.");
        status = stele_cli_confirm(cli, "abort");
    }
    if (shown != NULL && status == STELE_CLI_DONE) {
        result = stele_txn_describe(client, id, &transaction);
        status = stele_cli_report_coded(cli, &result);
    }
    if (transaction != NULL)
        status = shown == NULL || is_same_transaction(shown, transaction) ? terminate(cli, client, transaction)
                                                                          : report_changed(cli);
    stele_txn_description_free(shown);
    stele_document_text(document, document->root, "transactional_id", id);
    stele_document_text(document, document->root, "state_before", transaction != NULL ? transaction->state : NULL);
    stele_document_flag(document, document->root, "fenced", true);
    stele_txn_description_free(transaction);
    return status;
}

/* Refuses a transaction that is known not to hang, or is of another producer than *inout_producer_id (-1: any). */
static int check_hanging(const struct stele_cli *cli, const struct txn_line *options,
                         const struct stele_txn_blockers *blockers, int64_t *inout_producer_id)
{
    const struct stele_txn_blocker *blocker = NULL;
    for (size_t i = 0; blockers != NULL && i < blockers->blocker_count; i++) {
        if (blockers->blockers[i]->partition == options->partition &&
            blockers->blockers[i]->start_offset == options->start_offset)
            blocker = blockers->blockers[i];
    }
    if (blocker == NULL && (blockers == NULL || blockers->unchecked_count > 0))
        return stele_cli_fail(cli, STELE_CLI_DONE, "warning: it is not verified that this transaction hangs");
    if (blocker == NULL && blockers->offline_count > 0)
        return stele_cli_fail(cli, STELE_CLI_MISSING,
                              "found no transaction that starts at offset %lld of %s-%lld; if that partition is "
                              "offline, start one of its replicas and try again",
                              (long long)options->start_offset, options->topic, (long long)options->partition);
    if (blocker == NULL)
        return stele_cli_fail(cli, STELE_CLI_MISSING,
                              "no transaction that starts at offset %lld blocks %s-%lld; see stele txn list",
                              (long long)options->start_offset, options->topic, (long long)options->partition);
    if (*inout_producer_id >= 0 && *inout_producer_id != blocker->producer_id)
        return report_changed(cli);
    *inout_producer_id = blocker->producer_id;
    if (blocker->status == STELE_BLOCKER_LIVE)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "this transaction does not hang, and aborting it in one partition would tear it apart; "
                              "to abort all of it, run stele txn abort with its id, '%s'",
                              blocker->transactional_id);
    if (blocker->status == STELE_BLOCKER_UNVERIFIED)
        return stele_cli_fail(cli, STELE_CLI_DONE, "warning: it is not verified that this transaction hangs: %s",
                              blocker->reason);
    return STELE_CLI_DONE;
}

static int abort_hanging(const struct stele_cli *cli, struct stele_client *client, const struct txn_line *options,
                         struct stele_document *document)
{
    const char *const topics[] = {options->topic, NULL};
    struct stele_txn_blockers *blockers = find_blockers(cli, client, topics);
    int64_t producer_id = -1;
    int status = check_hanging(cli, options, blockers, &producer_id);
    stele_txn_blockers_free(blockers);
    if (status == STELE_CLI_DONE && !options->is_confirmed) {
        stele_format_line(stdout,
                          "This aborts the transaction that starts at offset %lld of %s-%lld. If it was committed in "
                          "other partitions, its records in this one are lost to read_committed consumers.",
                          (long long)options->start_offset, options->topic, (long long)options->partition);
        status = stele_cli_confirm(cli, "abort");
    }
    if (status == STELE_CLI_DONE && !options->is_confirmed) { /* the topic may have been created again meanwhile */
        blockers = find_blockers(cli, client, topics);
        status = check_hanging(cli, options, blockers, &producer_id);
        stele_txn_blockers_free(blockers);
    }
    if (status != STELE_CLI_DONE)
        return status;
    const struct stele_result result =
        stele_txn_abort_hanging(client, options->topic, (int32_t)options->partition, options->start_offset);
    stele_document_text(document, document->root, "topic", options->topic);
    stele_document_number(document, document->root, "partition", options->partition);
    stele_document_number(document, document->root, "start_offset", options->start_offset);
    stele_document_flag(document, document->root, "aborted", true);
    return stele_cli_report_coded(cli, &result);
}

static void view_abort(const struct stele_cli *cli, const cJSON *root)
{
    const char *state = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(root, "state_before"));
    (void)cli;
    if (state == NULL)
        puts("The transaction is aborted in this partition.");
    else if (strcmp(state, "Ongoing") == 0)
        puts("The producer is fenced, and what it had not committed is aborted.");
    else
        printf("The producer is fenced. It had no open transaction; its state was %s.\n", state);
}

static int run_abort(const struct stele_cli *cli, void *line)
{
    const struct txn_line *options = line;
    const int place_count = (options->topic != NULL) + (options->partition >= 0) + (options->start_offset >= 0);
    struct stele_document document;
    int status = STELE_CLI_DONE;
    if (place_count != (options->words.count == 0 ? 3 : 0))
        return stele_cli_fail(cli, STELE_CLI_USAGE,
                              "give either a transactional id, or all of --topic, --partition and --start-offset");
    if (stele_cli_is_json(cli) && !options->is_confirmed)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "-o json needs --yes");
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    stele_document_init(&document);
    status = (place_count == 0 ? abort_by_id : abort_hanging)(cli, client, options, &document);
    stele_client_free(client);
    return stele_document_show(&document, cli, status, view_abort);
}

static const struct txn_line initial = {.partition = -1, .start_offset = -1};

static const struct stele_cli_option abort_options[] = {
    {.name = "--topic",
     .alias = "-t",
     .value = "TOPIC",
     .kind = STELE_CLI_TEXT,
     .repeat = STELE_CLI_REPEAT_REFUSED,
     .at = offsetof(struct txn_line, topic),
     .help = "the topic of a hanging transaction"},
    {.name = "--partition",
     .alias = "-p",
     .value = "PARTITION",
     .kind = STELE_CLI_NUMBER,
     .repeat = STELE_CLI_REPEAT_REFUSED,
     .at = offsetof(struct txn_line, partition),
     .max = INT32_MAX,
     .help = "its partition"},
    {.name = "--start-offset",
     .value = "OFFSET",
     .kind = STELE_CLI_NUMBER,
     .repeat = STELE_CLI_REPEAT_REFUSED,
     .at = offsetof(struct txn_line, start_offset),
     .max = INT64_MAX,
     .help = "its first offset, as 'stele txn list' shows it"},
    {.name = "--yes",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct txn_line, is_confirmed),
     .help = "do not ask first"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_txn_abort = {
    .name = "txn abort",
    .arguments = "[TRANSACTIONAL_ID]",
    .words_max = 1,
    .summary = "abort a transaction and fence its producer, or abort a hanging one",
    .details = "With a transactional id, the open transaction is aborted in all its partitions, and the producer fails "
               "until it initializes again. The command fails if a commit is already decided, or if a transaction of "
               "the id still hangs.\n\n"
               "With --topic, --partition and --start-offset, a hanging transaction is aborted in that partition. The "
               "command refuses one that its coordinator will still end.",
    .options = abort_options,
    .line_bytes = sizeof(struct txn_line),
    .initial = &initial,
    .run = run_abort,
};
