/* Copies a topic exactly once: each transaction holds some records and the offsets from which they were read. Kill it
 * at any time and start it again; read_committed consumers of the output see every record once, in order. Several
 * copiers with one group and different transactional ids share the partitions.
 *
 *   cc copy_once.c $(pkg-config --cflags --libs stele) -o copy_once
 *   ./copy_once 127.0.0.1:7835 orders orders-copy copiers copier-1 --stop-at-end
 *
 * Exit codes: 0 stopped or at the end, 1 failure, 2 wrong usage, 3 another process has the transactional id. */
#include <stele.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { EXIT_USAGE = 2, EXIT_FENCED = 3 };
enum { ROUND_MS = 100, WAIT_MS = 5000, FAILURES_MAX = 50, SETTINGS_MAX = 64, HEADERS_MAX = 256 };

static const char usage[] =
    "usage: copy_once HOST:PORT INPUT OUTPUT GROUP TRANSACTIONAL_ID [OPTION...]\n"
    "  --stop-at-end      exit when the group has copied what the input held at the start\n"
    "  --records N        the most records in a transaction (1000)\n"
    "  --abort-percent N  abort this share of the transactions at random, and copy their records again (0)\n"
    "  --seed N           the seed of those aborts (1)\n"
    "  -X NAME=VALUE      a client setting\n";

struct copier {
    const char *input, *output;
    const char *group;
    bool stops_at_end;
    long long records_max, abort_percent;
    uint64_t random;

    struct stele_client *client;
    struct stele_group_consumer *consumer;
    struct stele_transactor *transactor;
    struct stele_producer *producer;
    struct stele_offsets *input_ends, *output_ends;

    long long records;   /* in the open transaction */
    long long positions; /* their sum at the last commit; -1: not known */
    long long copied, commits, aborts;
    int failures; /* in a row */
    int status;   /* the exit code; not 0 ends the copy */
};

static volatile sig_atomic_t is_stopping;

/* No stele_client_wake here: next waits for only ROUND_MS, and a commit that is under way should finish. */
static void stop(int signal_number)
{
    (void)signal_number;
    is_stopping = 1;
}

static long long now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (now.tv_sec * 1000LL) + (now.tv_nsec / 1000000);
}

static bool check(struct copier *copier, struct stele_result result)
{
    if (result.code != STELE_ERR_OK)
        fprintf(stderr, "%s\n", result.text);
    if (result.code != STELE_ERR_OK && !result.is_retriable)
        copier->status = EXIT_FAILURE;
    return result.code == STELE_ERR_OK;
}

/* Transactions */

/* Whether the call has to be made again. After a signal it is not: the next run finds out how it ended. */
static bool is_unfinished(struct stele_txn_result result)
{
    if (result.outcome != STELE_TXN_DONE)
        fprintf(stderr, "%s\n", result.text);
    return (result.outcome == STELE_TXN_RETRY || result.outcome == STELE_TXN_UNKNOWN) && !is_stopping;
}

static bool is_done(struct copier *copier, struct stele_txn_result result)
{
    const bool is_fenced = result.outcome == STELE_TXN_FENCED || result.outcome == STELE_TXN_UNKNOWN_FENCED;
    if (result.outcome != STELE_TXN_DONE)
        copier->status = is_fenced ? EXIT_FENCED : EXIT_FAILURE;
    return result.outcome == STELE_TXN_DONE;
}

static void begin(struct copier *copier)
{
    copier->records = 0;
    (void)is_done(copier, stele_transactor_begin(copier->transactor));
}

/* An abort does not move the consumer, so it is sent back to the committed offsets. */
static void abort_and_rewind(struct copier *copier)
{
    struct stele_txn_result result;
    do
        result = stele_transactor_abort(copier->transactor, WAIT_MS);
    while (is_unfinished(result));
    copier->aborts++;
    copier->positions = -1;
    if (is_done(copier, result) && check(copier, stele_group_consumer_rewind(copier->consumer)))
        begin(copier);
}

/* Positions also pass markers and aborted records, so they can move although nothing was copied. */
static long long sum_positions(const struct copier *copier)
{
    long long sum = 0;
    for (int32_t i = 0; (size_t)i < copier->input_ends->partition_count; i++)
        sum += stele_group_consumer_position(copier->consumer, copier->input, i) + 1;
    return sum;
}

static bool is_unlucky(struct copier *copier)
{
    copier->random = (copier->random * 6364136223846793005U) + 1442695040888963407U;
    return (long long)((copier->random >> 33) % 100) < copier->abort_percent;
}

static void end_transaction(struct copier *copier)
{
    const long long positions = sum_positions(copier);
    struct stele_txn_identity identity;
    if (copier->records == 0 && positions == copier->positions)
        return;
    struct stele_txn_result result = stele_transactor_send_offsets(copier->transactor, copier->consumer, NULL, 0);
    if (result.outcome == STELE_TXN_DONE && copier->records > 0 && is_unlucky(copier)) {
        (void)stele_transactor_prepare(copier->transactor, WAIT_MS, &identity); /* so that there is something to undo */
        abort_and_rewind(copier);
        return;
    }
    if (result.outcome != STELE_TXN_DONE) {
        fprintf(stderr, "%s\n", result.text);
    } else {
        do
            result = stele_transactor_commit(copier->transactor, 0, WAIT_MS);
        while (is_unfinished(result));
    }
    if (result.outcome == STELE_TXN_MUST_ABORT && ++copier->failures < FAILURES_MAX) {
        abort_and_rewind(copier);
    } else if (is_done(copier, result)) {
        copier->copied += copier->records;
        copier->commits += copier->records > 0;
        copier->positions = positions;
        copier->failures = 0;
        begin(copier);
    }
}

static void on_rebalance(void *arg, const struct stele_rebalance *event)
{
    struct copier *copier = arg;
    copier->positions = -1; /* a revocation ends even an empty transaction */
    if (copier->status == 0 && event->kind == STELE_REBALANCE_REVOKED)
        end_transaction(copier);
    else if (copier->status == 0 && event->kind == STELE_REBALANCE_LOST)
        abort_and_rewind(copier);
    copier->positions = -1;
}

/* Copying */

/* A view's header keys do not end with a zero, so they are copied. */
static size_t copy_headers(struct copier *copier, const struct stele_record_view *record, struct stele_header *headers)
{
    size_t count = 0, key_bytes;
    const char *key;
    while (
        count < HEADERS_MAX &&
        stele_record_view_header(record, count, &key, &key_bytes, &headers[count].value, &headers[count].value_bytes) &&
        (headers[count].key = strndup(key, key_bytes)) != NULL)
        count++;
    if (count < record->header_count) {
        fprintf(stderr, "cannot copy the headers of offset %lld\n", (long long)record->offset);
        copier->status = EXIT_FAILURE;
    }
    return count;
}

/* False: the transaction cannot commit. end_transaction reports why. */
static bool copy_record(struct copier *copier, const struct stele_record_view *record)
{
    struct stele_header headers[HEADERS_MAX];
    struct stele_message message = STELE_MESSAGE_INIT;
    message.partition = record->partition % (int32_t)copier->output_ends->partition_count;
    message.timestamp = record->timestamp;
    message.key = record->key;
    message.key_bytes = record->key_bytes;
    message.value = record->value;
    message.value_bytes = record->value_bytes;
    message.headers = headers;
    message.header_count = copy_headers(copier, record, headers);
    struct stele_result result = stele_producer_send(copier->producer, &message, 0);
    while (result.is_retriable) {
        (void)stele_client_poll(copier->client, ROUND_MS);
        result = stele_producer_send(copier->producer, &message, 0);
    }
    for (size_t i = 0; i < message.header_count; i++)
        free((void *)(uintptr_t)headers[i].key);
    copier->records++;
    return result.code == STELE_ERR_OK;
}

static void copy_some(struct copier *copier)
{
    const long long until_ms = now_ms() + ROUND_MS;
    for (long long left_ms = ROUND_MS; left_ms > 0 && copier->records < copier->records_max && copier->status == 0;
         left_ms = until_ms - now_ms()) {
        struct stele_record_view record;
        const struct stele_result result = stele_group_consumer_next(copier->consumer, (int)left_ms, &record, NULL);
        if (result.code == STELE_ERR_REQUEST_TIMED_OUT || !check(copier, result) || copier->status != 0 ||
            !copy_record(copier, &record))
            return;
    }
}

static bool is_at_end(struct copier *copier)
{
    struct stele_committed_offsets *committed = NULL;
    size_t left = 0;
    if (!check(copier, stele_group_offsets(copier->client, copier->group, NULL, 0, &committed)))
        return false;
    for (size_t i = 0; i < copier->input_ends->partition_count; i++)
        left += copier->input_ends->partitions[i]->offset > 0;
    for (size_t i = 0; i < committed->offset_count; i++) {
        const struct stele_committed_offset *offset = committed->offsets[i];
        if (strcmp(offset->topic, copier->input) != 0 ||
            (size_t)offset->partition >= copier->input_ends->partition_count)
            continue;
        const int64_t end = copier->input_ends->partitions[offset->partition]->offset;
        left -= end > 0 && offset->offset >= end;
    }
    stele_committed_offsets_free(committed);
    return left == 0;
}

static void copy(struct copier *copier)
{
    const char *const topics[] = {copier->input, NULL};
    struct stele_txn_result result;
    do /* It aborts what a killed predecessor has left open. */
        result = stele_transactor_init(copier->transactor, WAIT_MS);
    while (is_unfinished(result));
    if (!is_done(copier, result) || !check(copier, stele_group_consumer_subscribe(copier->consumer, topics)))
        return;
    stele_group_consumer_on_rebalance(copier->consumer, on_rebalance, copier);
    begin(copier);
    for (bool has_ended = false; !has_ended && !is_stopping && copier->status == 0;) {
        copy_some(copier);
        const bool is_full = copier->records >= copier->records_max;
        /* Without a position there is nothing to commit, and a consumer outside its group could not. */
        if (copier->status == 0 && (copier->records > 0 || sum_positions(copier) > 0))
            end_transaction(copier);
        has_ended = copier->status == 0 && copier->stops_at_end && !is_full && is_at_end(copier);
    }
    stele_group_consumer_on_rebalance(copier->consumer, NULL, NULL);
    if (copier->status != 0) /* so that readers need not wait for the timeout */
        (void)stele_transactor_abort(copier->transactor, WAIT_MS);
    (void)stele_group_consumer_close(copier->consumer, WAIT_MS);
    printf("%lld records copied in %lld transactions, %lld aborted\n", copier->copied, copier->commits, copier->aborts);
}

/* Setting up */

/* False: try again, unless the status is set. */
static bool find_ends(struct copier *copier, const char *topic, struct stele_offsets **inout_ends)
{
    stele_offsets_free(*inout_ends);
    *inout_ends = NULL;
    struct stele_result result = stele_topic_offsets(copier->client, topic, STELE_OFFSET_LATEST, inout_ends);
    result.is_retriable = result.is_retriable && result.code != STELE_ERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (!check(copier, result))
        return false;
    for (size_t i = 0; i < (*inout_ends)->partition_count; i++) {
        if ((*inout_ends)->partitions[i]->code != STELE_ERR_OK) {
            fprintf(stderr, "%s-%zu: %s\n", topic, i, (*inout_ends)->partitions[i]->text);
            (void)stele_client_poll(copier->client, 1000);
            return false;
        }
    }
    return true;
}

static bool set_up(struct copier *copier, char **argv, const struct stele_setting *settings)
{
    struct stele_result result;
    copier->client = stele_client_new(argv[1], settings, &result);
    if (copier->client != NULL)
        copier->consumer = stele_group_consumer_new(copier->client, NULL, &result);
    if (copier->consumer != NULL)
        copier->transactor = stele_transactor_new(copier->client, argv[5], NULL, &result);
    result.is_retriable = false;
    (void)check(copier, result);
    while (copier->producer == NULL && copier->status == 0 && !is_stopping) {
        if (!find_ends(copier, copier->input, &copier->input_ends) ||
            !find_ends(copier, copier->output, &copier->output_ends))
            continue;
        const struct stele_setting copying[] = {{"warn.zero.timestamp", "false"}, {NULL, NULL}};
        copier->producer =
            stele_transactor_producer_new(copier->transactor, copier->output, copying, NULL, NULL, &result);
        (void)check(copier, result);
    }
    return copier->producer != NULL;
}

static bool read_number(const char *text, long long min, long long max, long long *out_number)
{
    char *end = NULL;
    *out_number = text == NULL ? 0 : strtoll(text, &end, 10);
    return text != NULL && end != text && *end == 0 && *out_number >= min && *out_number <= max;
}

/* Appends the -X settings to `settings`. */
static bool read_options(struct copier *copier, char **words, struct stele_setting *settings)
{
    size_t count = 0;
    long long seed = 1;
    bool is_valid = true;
    while (settings[count].name != NULL)
        count++;
    while (is_valid && *words != NULL) {
        const char *option = *words++;
        char *equals = *words == NULL ? NULL : strchr(*words, '=');
        if (strcmp(option, "--stop-at-end") == 0) {
            copier->stops_at_end = true;
        } else if (strcmp(option, "--records") == 0) {
            is_valid = read_number(*words++, 1, INT32_MAX, &copier->records_max);
        } else if (strcmp(option, "--abort-percent") == 0) {
            is_valid = read_number(*words++, 0, 99, &copier->abort_percent);
        } else if (strcmp(option, "--seed") == 0) {
            is_valid = read_number(*words++, 0, INT64_MAX, &seed);
        } else if (strcmp(option, "-X") == 0 && equals != NULL && count < SETTINGS_MAX) {
            *equals = 0;
            settings[count++] = (struct stele_setting){*words++, equals + 1};
        } else {
            is_valid = false;
        }
    }
    copier->random = (uint64_t)seed;
    return is_valid;
}

int main(int argc, char **argv)
{
    if (argc < 6) {
        fputs(usage, stderr);
        return EXIT_USAGE;
    }
    struct copier copier = {.input = argv[2], .output = argv[3], .group = argv[4], .records_max = 1000};
    struct stele_setting settings[SETTINGS_MAX + 1] = {{"group.id", copier.group},
                                                       {"isolation.level", "read_committed"},
                                                       {"enable.auto.commit", "false"},
                                                       {"auto.offset.reset", "earliest"},
                                                       {"transaction.timeout.ms", "10000"}};
    if (!read_options(&copier, argv + 6, settings)) {
        fputs(usage, stderr);
        return EXIT_USAGE;
    }
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    if (set_up(&copier, argv, settings))
        copy(&copier);
    stele_offsets_free(copier.input_ends);
    stele_offsets_free(copier.output_ends);
    stele_producer_free(copier.producer);
    stele_transactor_free(copier.transactor);
    stele_group_consumer_free(copier.consumer);
    stele_client_free(copier.client);
    return copier.status;
}
