#include "cli/records/sender.h"

#include "base/plural.h"
#include "cli/common/connection.h"
#include "cli/common/format.h"
#include "cli/common/options.h"
#include "cli/common/time_mistakes.h"
#include "cli/records/transaction.h"
#include "client/producer/producer_internal.h"
#include "host/system/clock.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>

enum { WAIT_MS = 100, BUSY_WAIT_MS = 5, STALL_NOTICE_MS = 10000, SIGNAL_WAIT_MS = 2000 };

static volatile sig_atomic_t caught_signal;

static void on_signal(int number)
{
    caught_signal = number;
}

/* A second signal ends the process at once. */
static void catch_signal(int number)
{
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    struct sigaction old;
    if (sigaction(number, NULL, &old) == 0 && old.sa_handler != SIG_IGN)
        (void)sigaction(number, &action, NULL);
}

bool stele_sender_is_running(const struct stele_sender *sender)
{
    return sender->status == STELE_CLI_DONE && caught_signal == 0;
}

void stele_sender_fail(struct stele_sender *sender, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    stele_progress_wipe(&sender->progress);
    (void)stele_cli_fail(sender->cli, STELE_CLI_FAILED, "%s", text);
    if (sender->status == STELE_CLI_DONE)
        sender->status = STELE_CLI_FAILED;
}

static void say_failure(struct stele_sender *sender, uint64_t number, const struct stele_result *failure)
{
    struct stele_result result = {.code = failure->code};
    if (sender->transactor != NULL && sender->status != STELE_CLI_DONE)
        return; /* the first failure has taken the other records with it */
    if (sender->transactor != NULL && stele_cli_txn_is_lost(failure->code)) {
        sender->is_transaction_lost = true;
        sender->status = STELE_CLI_FAILED;
        return;
    }
    bool is_of_batch =
        !sender->is_alone && (failure->code == STELE_INVALID_RECORD || failure->code == STELE_INVALID_TIMESTAMP);
    (void)snprintf(result.text, sizeof(result.text), "%s%s %llu: %.380s%.60s",
                   is_of_batch ? "the batch that starts at " : "", sender->outcomes.unit, (unsigned long long)number,
                   failure->text, failure->code == STELE_NOT_FOUND ? sender->partition_hint : "");
    stele_progress_wipe(&sender->progress);
    int status = stele_cli_report_coded(sender->cli, &result);
    if (sender->status == STELE_CLI_DONE)
        sender->status = status;
}

static void report(struct stele_sender *sender, const struct stele_delivery *delivery)
{
    char line[64], *at = line;
    at += stele_cli_digits((int64_t)delivery->tag, at);
    *at++ = ' ';
    at += stele_cli_digits(delivery->partition, at);
    *at++ = ' ';
    at += stele_cli_digits(delivery->offset, at);
    *at++ = '\n';
    (void)fwrite(line, 1, (size_t)(at - line), sender->report);
}

static void on_delivery(void *arg, const struct stele_delivery *delivery)
{
    struct stele_sender *sender = arg;
    if (delivery->result.code == 0) {
        sender->outcomes.stored++;
        if (sender->report != NULL)
            report(sender, delivery);
        return;
    }
    stele_outcomes_fail(&sender->outcomes, delivery->tag, delivery->is_in_doubt);
    if (sender->is_aborted)
        return;
    sender->is_aborted = true;
    stele_producer_abort(sender->producer, -1);
    say_failure(sender, delivery->tag, &delivery->result);
}

static void flush_report(struct stele_sender *sender, bool is_last)
{
    if (sender->report == NULL)
        return;
    bool is_written = fflush(sender->report) == 0 && ferror(sender->report) == 0;
    if (is_written && !is_last)
        return;
    if (fclose(sender->report) != 0 || !is_written)
        stele_sender_fail(sender, "%s: %s", sender->report_path, strerror(errno));
    sender->report = NULL;
}

static void show_progress(struct stele_sender *sender)
{
    char size[STELE_FORMAT_BYTES];
    unsigned long long stored = sender->outcomes.stored;
    if (!stele_progress_is_due(&sender->progress))
        return;
    stele_format_size(sender->input_bytes, size);
    if (sender->file_bytes > 0)
        stele_progress_show(&sender->progress, "%lld record%s, %s, %d %%", STELE_COUNTED(stored), size,
                            (int)(sender->input_bytes * 100 / sender->file_bytes));
    else
        stele_progress_show(&sender->progress, "%lld record%s, %s", STELE_COUNTED(stored), size);
}

static void warn_of_stall(struct stele_sender *sender)
{
    int64_t now_ms = stele_clock_mono_us() / 1000;
    if (stele_producer_pending(sender->producer) == 0 || sender->stalled_at != sender->outcomes.stored ||
        sender->stalled_since_ms == 0) {
        sender->stalled_at = sender->outcomes.stored;
        sender->stalled_since_ms = now_ms;
        sender->has_warned = false;
    } else if (!sender->has_warned && now_ms - sender->stalled_since_ms >= STALL_NOTICE_MS) {
        sender->has_warned = true;
        const struct stele_result error = stele_producer__last_error(sender->producer);
        stele_progress_wipe(&sender->progress);
        (void)stele_cli_fail(sender->cli, STELE_CLI_DONE,
                             "no acknowledgement for %d s; retrying until delivery.timeout.ms; %s%s",
                             STALL_NOTICE_MS / 1000, error.code != 0 ? "last error: " : "see stele topic describe ",
                             error.code != 0 ? error.text : sender->topic);
    }
}

static void poll_once(struct stele_sender *sender, int wait_ms)
{
    (void)stele_client_poll(sender->client, wait_ms);
    sender->now_ms = stele_clock_wall_ms();
    flush_report(sender, false);
    show_progress(sender);
    warn_of_stall(sender);
}

/* Returns early for a signal. */
static void drain(struct stele_sender *sender)
{
    (void)stele_producer_flush(sender->producer, 0); /* ends the linger time */
    while (stele_producer_pending(sender->producer) > 0 && caught_signal == 0)
        poll_once(sender, WAIT_MS);
}

void stele_sender_wait_for_input(struct stele_sender *sender, int fd)
{
    struct pollfd input = {.fd = fd, .events = POLLIN};
    poll_once(sender, 0);
    while (stele_sender_is_running(sender)) {
        bool is_idle = stele_producer_pending(sender->producer) == 0;
        if (poll(&input, 1, is_idle ? WAIT_MS : 0) > 0)
            break;
        if (!is_idle)
            poll_once(sender, BUSY_WAIT_MS);
        else
            sender->stalled_since_ms = 0;
    }
    sender->now_ms = stele_clock_wall_ms();
}

static void refuse(struct stele_sender *sender, uint64_t number, const struct stele_result *result)
{
    sender->sent++;
    stele_outcomes_fail(&sender->outcomes, number, false);
    say_failure(sender, number, result);
}

static void enqueue(struct stele_sender *sender, uint64_t number, int32_t partition,
                    const struct stele_record_in *record)
{
    while (stele_sender_is_running(sender)) {
        struct stele_result result = stele_producer__send_record(sender->producer, partition, record, number);
        if (result.code == 0) {
            sender->sent++;
            sender->outcomes.last_sent = number;
            return;
        }
        if (result.is_retriable)
            poll_once(sender, WAIT_MS);
        else
            refuse(sender, number, &result);
    }
}

/* Once for all records. Old records are legal, as in a copy of a topic, so they are sent all the same. */
static void warn_of_timestamp(struct stele_sender *sender, uint64_t number, int64_t timestamp)
{
    char time[STELE_FORMAT_BYTES], hint[100] = "";
    if (timestamp == sender->now_ms || timestamp < 0 || sender->has_warned_of_timestamp ||
        sender->limits.is_append_time)
        return;
    const struct stele_time_guess guess = stele_time_guess(timestamp, sender->now_ms);
    const bool has_expired = sender->now_ms - timestamp > sender->limits.retention_ms;
    if (!has_expired && guess.time_ms == timestamp)
        return;
    if (guess.time_ms != timestamp)
        (void)snprintf(hint, sizeof(hint), "; it looks like %s, but timestamps are in milliseconds", guess.unit);
    sender->has_warned_of_timestamp = true;
    stele_format_time(timestamp, time);
    stele_progress_wipe(&sender->progress);
    (void)stele_cli_fail(
        sender->cli, STELE_CLI_DONE, "warning: %s %llu: timestamp %lld is %s%s%s", sender->outcomes.unit,
        (unsigned long long)number, (long long)timestamp, time,
        has_expired ? ", older than the topic's retention.ms, so the next retention check may delete it" : "", hint);
}

void stele_sender_send(struct stele_sender *sender, uint64_t number, int32_t partition,
                       const struct stele_record_in *record)
{
    warn_of_timestamp(sender, number, record->timestamp);
    if (!stele_topic_limits_may_refuse(&sender->limits, record, sender->now_ms)) {
        enqueue(sender, number, partition, record);
        return;
    }
    drain(sender);
    if (stele_sender_is_running(sender)) /* the settings may have changed */
        stele_topic_limits_read(&sender->limits, sender->client, sender->topic);
    struct stele_result result = stele_topic_limits_check(&sender->limits, sender->topic, record);
    if (stele_sender_is_running(sender) && result.code != 0)
        refuse(sender, number, &result);
    sender->is_alone = true;
    enqueue(sender, number, partition, record);
    drain(sender);
    sender->is_alone = false;
}

bool stele_sender_check_size(struct stele_sender *sender, uint64_t number, int64_t bytes)
{
    const char *setting = NULL;
    if (bytes <= stele_topic_limits_record_max(&sender->limits, &setting))
        return true;
    drain(sender);
    stele_topic_limits_read(&sender->limits, sender->client, sender->topic); /* the settings may have changed */
    const int64_t max = stele_topic_limits_record_max(&sender->limits, &setting);
    struct stele_result result = {.code = STELE_MESSAGE_TOO_LARGE};
    (void)snprintf(result.text, sizeof(result.text),
                   "the record is larger than %s=%lld of topic '%.249s', and is not read to its end; split the input, "
                   "or raise that with stele config set",
                   setting, (long long)max, sender->topic);
    if (bytes > max && stele_sender_is_running(sender))
        refuse(sender, number, &result);
    return stele_sender_is_running(sender);
}

/* Throughput counts here, not the latency of one record. The topic limits the size of a record. */
static bool connect_producer(struct stele_sender *sender)
{
    char timeout_ms[24];
    (void)snprintf(timeout_ms, sizeof(timeout_ms), "%lld", (long long)sender->transaction_timeout_ms);
    const struct stele_setting defaults[] = {
        {"compression.type", sender->codec}, {"transaction.timeout.ms", timeout_ms}, {"acks", sender->acks},
        {"batch.size", "1000000"},           {"max.request.size", "1073741824"},     {NULL, NULL}};
    struct stele_cli_properties properties;
    struct stele_result result;
    sender->client = stele_cli_client(sender->cli, &sender->status);
    if (sender->client == NULL)
        return false;
    const struct stele_setting *settings = stele_cli_properties(sender->cli, defaults, &properties);
    if (sender->transactional_id == NULL)
        sender->producer = stele_producer_new(sender->client, sender->topic, settings, on_delivery, sender, &result);
    else
        sender->transactor = stele_transactor_new(sender->client, sender->transactional_id, settings, &result);
    if (sender->transactor != NULL)
        sender->producer =
            stele_transactor_producer_new(sender->transactor, sender->topic, settings, on_delivery, sender, &result);
    sender->status = stele_cli_report(sender->cli, &result);
    return sender->producer != NULL;
}

bool stele_sender_open(struct stele_sender *sender)
{
    sender->report = sender->report_path == NULL ? NULL : fopen(sender->report_path, "we");
    if (sender->report_path != NULL && sender->report == NULL) {
        stele_sender_fail(sender, "%s: %s", sender->report_path, strerror(errno));
        return false;
    }
    if (!connect_producer(sender))
        return false;
    if (sender->transactor != NULL) {
        sender->status = stele_cli_txn_begin(sender->cli, sender->transactor);
        sender->has_begun = sender->status == STELE_CLI_DONE;
    }
    sender->outcomes.has_acks = sender->producer->acks != 0;
    sender->limits.is_compressed = sender->producer->options.codec != STELE_CODEC_NONE;
    stele_topic_limits_read(&sender->limits, sender->client, sender->topic);
    if (!sender->is_typed)
        stele_progress_init(&sender->progress);
    catch_signal(SIGINT);
    catch_signal(SIGTERM);
    return sender->status == STELE_CLI_DONE;
}

static void finish(struct stele_sender *sender)
{
    drain(sender);
    if (stele_producer_flush(sender->producer, SIGNAL_WAIT_MS).code == 0)
        return;
    sender->is_aborted = true;
    stele_producer_abort(sender->producer, 0);
    (void)stele_producer_flush(sender->producer, -1);
}

/* Leaves `outcomes` with all lines stored, all unknown, or none stored. */
static void finish_transaction(struct stele_sender *sender)
{
    struct stele_outcomes *outcomes = &sender->outcomes;
    bool may_be_committed = false;
    if (stele_sender_is_running(sender))
        drain(sender);
    stele_progress_wipe(&sender->progress);
    sender->is_aborted = true;
    if (stele_sender_is_running(sender)) {
        (void)signal(SIGPIPE, SIG_IGN); /* an output that fails must not hide the outcome */
        (void)signal(SIGXFSZ, SIG_IGN);
        const int64_t wait_ms = stele_settings_int(sender->producer->settings, "request.timeout.ms");
        sender->status = stele_cli_txn_commit(sender->cli, sender->transactor, wait_ms, &caught_signal);
        may_be_committed = sender->status == STELE_CLI_DONE || sender->status == STELE_CLI_UNKNOWN;
    }
    if (may_be_committed) { /* a signal comes too late now, and must not hide the outcome */
        (void)signal(SIGINT, SIG_IGN);
        (void)signal(SIGTERM, SIG_IGN);
        caught_signal = 0;
    }
    if (sender->is_transaction_lost)
        stele_cli_txn_explain(sender->cli, sender->transactor);
    if (!may_be_committed && sender->has_begun)
        stele_cli_txn_abort(sender->cli, sender->transactor, caught_signal != 0 ? SIGNAL_WAIT_MS : -1);
    if (!stele_sender_is_running(sender))
        stele_outcomes_fail_all(outcomes, sender->sent, may_be_committed);
}

static void print_summary(struct stele_sender *sender, bool has_stopped)
{
    struct stele_document document;
    stele_document_init(&document);
    stele_document_text(&document, document.root, "topic", sender->topic);
    stele_document_number(&document, document.root, "sent", (int64_t)sender->sent);
    stele_document_number(&document, document.root, "acknowledged", (int64_t)sender->outcomes.stored);
    stele_document_number(&document, document.root, "failed",
                          sender->status == STELE_CLI_UNKNOWN ? 0 : (int64_t)sender->outcomes.failed);
    if (sender->transactor != NULL)
        stele_document_text(&document, document.root, "transaction",
                            stele_sender_is_running(sender)       ? "committed"
                            : sender->status == STELE_CLI_UNKNOWN ? "unknown"
                                                                  : "aborted");
    if (has_stopped)
        stele_outcomes_add(&sender->outcomes, &document);
    int status = sender->status;
    (void)stele_document_print(&document, sender->cli, &status);
    stele_document_deinit(&document);
    if (sender->transactor == NULL) {
        sender->status = status;
    } else if (fflush(stdout) != 0 || ferror(stdout)) { /* the exit code tells only what is stored */
        (void)stele_cli_fail(sender->cli, STELE_CLI_DONE, "warning: standard output: %s", strerror(errno));
        clearerr(stdout);
    }
}

int stele_sender_close(struct stele_sender *sender)
{
    if (sender->producer != NULL && sender->transactor != NULL)
        finish_transaction(sender);
    else if (sender->producer != NULL)
        finish(sender);
    stele_progress_end(&sender->progress);
    flush_report(sender, true);
    bool has_stopped = sender->producer != NULL && !stele_sender_is_running(sender);
    bool has_typed_all = sender->status == STELE_CLI_DONE && sender->outcomes.failed == 0 && sender->is_typed;
    if (has_stopped && !has_typed_all && sender->transactor == NULL)
        stele_outcomes_say(&sender->outcomes, sender->cli);
    if (stele_cli_is_json(sender->cli))
        print_summary(sender, has_stopped);
    stele_producer_free(sender->producer);
    stele_transactor_free(sender->transactor);
    stele_client_free(sender->client);
    stele_outcomes_deinit(&sender->outcomes);
    if (caught_signal != 0) {
        (void)fflush(stdout);
        (void)raise(caught_signal);
    }
    return sender->status;
}
