/* The options of `stele consume`, and reading without a group. The printer's buffer is written when it is full or when
 * no record is at hand. */
#include "base/err.h"
#include "cli/consume.h"
#include "cli/options.h"
#include "cli/places.h"
#include "host/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    WAIT_MS = 200,
    CHECK_MS = 500,
    CHECK_RECORDS = 1024, /* between two readings of the clock */
    NOTICE_MS = 3000,     /* an ordinary failover is over sooner */
};

struct reader {
    struct stele_consume *consume;
    struct stele_consumer *consumer;
    int32_t partitions;
    int64_t *starts; /* -1: not read */
    int64_t *ends;   /* -1: not read, or read to its end */
    int32_t open_count;
    int64_t check_at_ms;
    int64_t trouble_since_ms; /* -1: every partition can be read */
    bool has_warned;          /* of that trouble */
};

/* Fills `out_offsets` for the partitions that are to be read. */
static struct stele_result find_place(const struct reader *reader, const struct stele_cli_place *place,
                                      int64_t *out_offsets)
{
    const struct stele_consume *consume = reader->consume;
    if (consume->partition < 0)
        return stele_places_all(consume->client, consume->topic, reader->partitions, place, out_offsets);
    return stele_places_one(consume->client, consume->topic, (int32_t)consume->partition, place,
                            &out_offsets[consume->partition]);
}

/* Without --to, an offset beyond the end is refused. `ends` serves as scratch space. */
static struct stele_result check_from(struct reader *reader)
{
    const struct stele_cli_place end = {.value = STELE_OFFSET_LATEST};
    struct stele_result result = find_place(reader, &end, reader->ends);
    for (int32_t p = 0; p < reader->partitions && result.code == 0; p++) {
        if (reader->ends[p] >= 0)
            result = stele_consume_check_from(reader->consume, p, reader->ends[p]);
        reader->ends[p] = -1;
    }
    return result;
}

/* All at once, after all were found: a fetch that was sent for some of them would wait for records of these alone.
 * Partitions with nothing to read are left out. */
static struct stele_result assign_all(struct reader *reader)
{
    struct stele_consume *consume = reader->consume;
    struct stele_result result = {.code = 0};
    if (consume->from.is_offset && !consume->to.is_there)
        result = check_from(reader);
    if (result.code == 0)
        result = find_place(reader, &consume->from, reader->starts);
    if (result.code == 0 && consume->to.is_there)
        result = find_place(reader, &consume->to, reader->ends);
    for (int32_t p = 0; p < reader->partitions && result.code == 0; p++) {
        if (reader->starts[p] < 0 || (consume->to.is_there && reader->starts[p] >= reader->ends[p])) {
            reader->ends[p] = -1;
            continue;
        }
        result = stele_consumer_assign(reader->consumer, p, reader->starts[p]);
        reader->open_count++;
    }
    return result;
}

/* A partition that is added later is read from its beginning, and is beyond --to. */
static struct stele_result assign_added(struct reader *reader)
{
    struct stele_consume *consume = reader->consume;
    struct stele_result result = {.code = 0};
    int32_t count = stele_consumer_partitions(reader->consumer);
    if (consume->partition >= 0 || consume->to.is_there)
        return result;
    for (; reader->open_count < count && result.code == 0; reader->open_count++)
        result = stele_consumer_assign(reader->consumer, reader->open_count, 0);
    return result;
}

/* Follows the topic, and reports lasting trouble once. Fails if the topic was deleted. */
static struct stele_result check_topic(struct reader *reader)
{
    int64_t now_ms = stele_clock_mono_us() / 1000;
    if (now_ms < reader->check_at_ms)
        return (struct stele_result){.code = 0};
    reader->check_at_ms = now_ms + CHECK_MS;
    struct stele_result status = stele_consumer_status(reader->consumer);
    if (status.code != 0 && !status.is_retriable)
        return status;
    if (status.code == 0) {
        if (reader->has_warned)
            stele_consume_say(reader->consume, "reading %s again", reader->consume->topic);
        reader->trouble_since_ms = -1;
        reader->has_warned = false;
    } else if (reader->trouble_since_ms < 0) {
        reader->trouble_since_ms = now_ms;
    } else if (!reader->has_warned && now_ms - reader->trouble_since_ms >= NOTICE_MS) {
        stele_consume_say(reader->consume, "%s; retrying", status.text);
        reader->has_warned = true;
    }
    return assign_added(reader);
}

static void close_partition(struct reader *reader, int32_t partition)
{
    stele_consumer_unassign(reader->consumer, partition);
    reader->ends[partition] = -1;
    reader->open_count--;
}

/* Partitions that reached their end without a record that says so: what is left was compacted away, or markers. */
static void close_passed(struct reader *reader)
{
    for (int32_t p = 0; p < reader->partitions; p++) {
        if (reader->ends[p] >= 0 && stele_consumer_position(reader->consumer, p) >= reader->ends[p])
            close_partition(reader, p);
    }
}

static bool has_more(const struct reader *reader)
{
    return reader->open_count > 0 && reader->consume->records != reader->consume->limit;
}

static void take_record(struct reader *reader, const struct stele_record_view *record)
{
    struct stele_consume *consume = reader->consume;
    int64_t end = consume->to.is_there ? reader->ends[record->partition] : -1;
    if (end < 0 || record->offset < end) {
        stele_printer_add(&consume->printer, record);
        stele_consume_count(consume, record);
    }
    if (consume->printer.bytes >= STELE_PRINTER_FULL_BYTES)
        stele_printer_flush(&consume->printer);
    if (end >= 0 && record->offset + 1 >= end)
        close_partition(reader, record->partition);
}

static struct stele_result read_all(struct reader *reader)
{
    struct stele_consume *consume = reader->consume;
    struct stele_record_view record;
    int wait_ms = 0;
    while (has_more(reader) && !stele_consume_is_interrupted() && consume->printer.error == 0) {
        struct stele_result result = stele_consumer_next(reader->consumer, wait_ms, &record);
        bool has_record = result.code == 0;
        if (has_record) {
            take_record(reader, &record);
        } else if (result.code == STELE_REQUEST_TIMED_OUT) {
            stele_printer_flush(&consume->printer); /* nothing more right now: let out what there is */
            if (consume->to.is_there)
                close_passed(reader);
        } else {
            return result;
        }
        wait_ms = has_record ? 0 : WAIT_MS;
        if (has_record && consume->records % CHECK_RECORDS != 0)
            continue;
        result = check_topic(reader);
        if (result.code != 0)
            return result;
    }
    return (struct stele_result){.code = 0};
}

static struct stele_result open_all(struct reader *reader)
{
    struct stele_consume *consume = reader->consume;
    const struct stele_setting settings[] = {
        STELE_CONSUME_SETTINGS(consume), {"metadata.max.age.ms", "2000"}, {NULL, NULL}};
    struct stele_result result = {.code = 0};
    reader->consumer = stele_consumer_new(consume->client, consume->topic, settings, &result);
    if (reader->consumer == NULL)
        return result;
    stele_consumer_on_reset(reader->consumer, stele_consume_say_reset, consume);
    reader->partitions = stele_consumer_partitions(reader->consumer);
    if (consume->partition >= reader->partitions) {
        result.code = STELE_UNKNOWN_TOPIC_OR_PARTITION;
        (void)snprintf(result.text, sizeof(result.text), "topic '%.200s' has partitions 0 to %d, not %lld",
                       consume->topic, reader->partitions - 1, (long long)consume->partition);
        return result;
    }
    reader->starts = malloc((size_t)reader->partitions * sizeof(*reader->starts));
    reader->ends = malloc((size_t)reader->partitions * sizeof(*reader->ends));
    if (reader->starts == NULL || reader->ends == NULL)
        return (struct stele_result){.code = STELE_NO_MEMORY, .text = "out of memory"};
    for (int32_t p = 0; p < reader->partitions; p++)
        reader->starts[p] = reader->ends[p] = -1;
    return assign_all(reader);
}

static int consume_alone(struct stele_consume *consume)
{
    struct reader reader = {.consume = consume, .trouble_since_ms = -1};
    struct stele_result result = open_all(&reader);
    if (result.code == 0)
        result = read_all(&reader);
    stele_printer_flush(&consume->printer);
    stele_consumer_free(reader.consumer);
    free(reader.starts);
    free(reader.ends);
    return stele_consume_end(consume, &result, consume->to.is_there && has_more(&reader));
}

static int check_options(const struct stele_consume *consume)
{
    const char *of_group = consume->instance_id != NULL       ? "--instance-id"
                           : consume->assignor != NULL        ? "--assignor"
                           : consume->session_timeout_ms >= 0 ? "--session-timeout"
                           : consume->commit_interval_ms >= 0 ? "--commit-interval"
                                                              : NULL;
    if (consume->group == NULL)
        return of_group == NULL ? STELE_CLI_DONE
                                : stele_cli_fail(consume->cli, STELE_CLI_USAGE, "%s needs --group", of_group);
    if (consume->partition >= 0)
        return stele_cli_fail(consume->cli, STELE_CLI_USAGE,
                              "-p cannot be used with --group, because the group assigns the partitions");
    if (consume->group[0] == 0 || (consume->instance_id != NULL && consume->instance_id[0] == 0))
        return stele_cli_fail(consume->cli, STELE_CLI_USAGE, "%s must not be empty",
                              consume->group[0] == 0 ? "--group" : "--instance-id");
    return STELE_CLI_DONE;
}

static int print_records(struct stele_consume *consume)
{
    int status = STELE_CLI_DONE;
    if (fcntl(STDOUT_FILENO, F_GETFL) < 0) /* The client would get that descriptor, and the records with it. */
        return stele_cli_fail(consume->cli, STELE_CLI_FAILED, "standard output: %s", strerror(errno));
    stele_consume_catch_signals(consume);
    consume->client = stele_cli_client_as(consume->cli, consume->client_id, &status);
    if (consume->client == NULL)
        return status;
    if (!isatty(STDOUT_FILENO))
        stele_progress_init(&consume->progress);
    status = consume->group != NULL ? stele_consume_in_group(consume) : consume_alone(consume);
    stele_client_free(consume->client);
    return status;
}

static const struct stele_consume initial = {.format = "%s\\n",
                                             .rack = "",
                                             .client_id = "stele",
                                             .partition = -1,
                                             .limit = -1,
                                             .from = {.value = STELE_OFFSET_EARLIEST},
                                             .session_timeout_ms = -1,
                                             .commit_interval_ms = -1};

static int run(const struct stele_cli *cli, void *line)
{
    struct stele_consume *consume = line;
    consume->cli = cli;
    consume->topic = consume->words.items[0];
    int status = check_options(consume);
    if (status != STELE_CLI_DONE)
        return status;
    bool has_format = stele_printer_init(&consume->printer, cli, consume->topic, consume->format, consume->shows_null);
    status = has_format ? print_records(consume) : STELE_CLI_USAGE;
    stele_printer_deinit(&consume->printer);
    return status;
}

static const struct stele_cli_option options[] = {
    {.name = "-p",
     .alias = "--partition",
     .value = "PARTITION",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct stele_consume, partition),
     .max = INT32_MAX,
     .help = "read this partition only"},
    {.name = "--from",
     .value = "PLACE",
     .kind = STELE_CLI_PLACE,
     .at = offsetof(struct stele_consume, from),
     .help = "where to begin (beginning); with --group, only in partitions without a committed offset"},
    {.name = "--to",
     .value = "PLACE",
     .kind = STELE_CLI_PLACE,
     .at = offsetof(struct stele_consume, to),
     .help = "where to stop: before that offset, or before the first record of that time or later; end is the end as "
             "it was at the start"},
    {.name = "-n",
     .alias = "--count",
     .value = "RECORDS",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct stele_consume, limit),
     .min = 1,
     .max = INT64_MAX,
     .help = "stop after this many records"},
    {.name = "-f",
     .alias = "--format",
     .value = "FORMAT",
     .kind = STELE_CLI_TEXT,
     .at = offsetof(struct stele_consume, format),
     .help = "what to print for a record ('%s\\n')"},
    {.name = "-Z",
     .alias = "--null",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct stele_consume, shows_null),
     .help = "print a null key or value, such as a tombstone's, as NULL instead of nothing; JSON always has null"},
    {.name = "--rack",
     .value = "RACK",
     .kind = STELE_CLI_TEXT,
     .at = offsetof(struct stele_consume, rack),
     .help = "read from replicas in sync of that broker.rack, where there are some, instead of the leaders"},
    {.name = "--client-id",
     .value = "ID",
     .kind = STELE_CLI_TEXT,
     .at = offsetof(struct stele_consume, client_id),
     .help = "the client.id, which 'stele group describe' shows (stele)"},
    {.name = "--group",
     .alias = "-G",
     .value = "GROUP",
     .kind = STELE_CLI_TEXT,
     .at = offsetof(struct stele_consume, group),
     .help = "share the partitions with the other members of this consumer group, and commit offsets"},
    {.name = "--instance-id",
     .value = "ID",
     .kind = STELE_CLI_TEXT,
     .at = offsetof(struct stele_consume, instance_id),
     .help = "be a static member (group.instance.id): a restart within the session timeout causes no rebalance"},
    {.name = "--assignor",
     .value = "uniform|range",
     .kind = STELE_CLI_CHOICE,
     .at = offsetof(struct stele_consume, assignor),
     .help = "the assignor that this member asks for (uniform)"},
    {.name = "--session-timeout",
     .value = "MS",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct stele_consume, session_timeout_ms),
     .min = 1,
     .max = INT32_MAX,
     .help = "the time without a heartbeat after which the group removes this member (10000)"},
    {.name = "--commit-interval",
     .value = "MS",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct stele_consume, commit_interval_ms),
     .max = INT32_MAX,
     .help = "the time between two commits (1000)"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_consume = {
    .name = "consume",
    .arguments = "TOPIC",
    .words_min = 1,
    .words_max = 1,
    .summary = "print the records of a topic, or of one partition",
    .details =
        "Without --to or --count it goes on until it is stopped. Without -p and --to it also reads partitions that "
        "are added meanwhile. It reports an outage on standard error and keeps trying. If the topic is deleted "
        "it fails; with --group it waits for a new topic of that name.\n\n"
        "With --group it resumes at the group's committed offsets. It commits only records that it has written "
        "out: periodically, before it gives up a partition, and when it exits. With --to it exits when the "
        "whole group has reached that place.\n\n"
        "PLACE is an offset or a TIME. " STELE_CLI_TIME_HELP "\n\n"
        "FORMAT: %k key, %s value, %o offset, %p partition, %t topic, %T time in ms, %h headers "
        "(name=value,...), %K and %S length of key and value (-1: null), %% a percent sign; \\n \\t \\r \\0 "
        "\\\\ \\xHH as in C.\n\n"
        "With -o json each record is an object on a line of its own: topic, partition, offset, timestamp, key, "
        "value, headers. Bytes that are no UTF-8 are written as base64 under the name with _base64 behind it.",
    .options = options,
    .line_bytes = sizeof(struct stele_consume),
    .initial = &initial,
    .run = run,
};
