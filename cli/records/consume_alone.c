/* `stele consume` without a group: one consumer for each topic, read in turns. The printer's buffer is written when it
 * is full or when no record is at hand. */
#include "base/err.h"
#include "cli/common/connection.h"
#include "cli/common/options.h"
#include "cli/records/consume.h"
#include "client/consumer/consumer_internal.h"
#include "host/system/clock.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WAIT_MS = 200, TURN_RECORDS = 1024, DRAIN_MS = 1000 };

struct reader {
    struct stele_consume *consume;
    const char *topic;
    struct stele_consumer *consumer;
    struct stele_consume_span *spans; /* a partition is selected until it has reached --to */
    int32_t partitions;               /* of `spans` */
    int32_t open_count;
    struct stele_consume_outage outage;
    bool reads_all; /* no partition was named */
};

/* Choosing partitions */

static struct stele_result select_listed(struct reader *reader, const char *list)
{
    struct stele_result result = {.code = 0};
    int32_t first = 0, last = 0;
    while (*list != 0 && stele_cli_range(&list, &first, &last)) {
        if (last >= reader->partitions) {
            result.code = STELE_UNKNOWN_TOPIC_OR_PARTITION;
            (void)snprintf(result.text, sizeof(result.text), "topic '%.200s' has partitions 0 to %d, not %d",
                           reader->topic, reader->partitions - 1, last);
            break;
        }
        for (int32_t p = first; p <= last; p++)
            reader->spans[p].is_selected = true;
    }
    return result;
}

/* -p applies to the arguments that name no partition. */
static struct stele_result select_partitions(struct reader *reader)
{
    const struct stele_consume *consume = reader->consume;
    struct stele_result result = {.code = 0};
    for (int i = 0; i < consume->words.count && result.code == 0; i++) {
        if (strcmp(consume->words.items[i], reader->topic) != 0)
            continue;
        if (consume->word_partitions[i] != NULL) {
            result = select_listed(reader, consume->word_partitions[i]);
            continue;
        }
        reader->reads_all = consume->partitions.count == 0;
        for (size_t k = 0; k < consume->partitions.count && result.code == 0; k++)
            result = select_listed(reader, consume->partitions.items[k]);
    }
    for (int32_t p = 0; reader->reads_all && p < reader->partitions; p++)
        reader->spans[p].is_selected = true;
    return result;
}

/* The consumer then finds each start by itself, so that an offline partition does not hold up the others. */
static bool starts_lazily(const struct stele_consume *consume)
{
    return !consume->to.is_there && !consume->from.is_offset && !consume->from.is_from_end && consume->from.value < 0;
}

/* The span starts at the end that the consumer sees, which an open transaction can hold back. */
static struct stele_result check_partition_from(const struct reader *reader, int32_t partition)
{
    struct stele_result result = {.code = 0};
    int64_t end = reader->spans[partition].start;
    if (reader->consume->from.value > end)
        result = stele_consume_find_end(reader->consume, reader->topic, partition, &end);
    return result.code != 0 ? result : stele_consume_check_from(reader->consume, reader->topic, partition, end);
}

/* An offset beyond the end is refused, unless --to leaves nothing to read. */
static struct stele_result check_from(const struct reader *reader)
{
    struct stele_consume probe = *reader->consume;
    probe.from = (struct stele_cli_place){.value = STELE_OFFSET_LATEST};
    probe.to.is_there = false;
    struct stele_result result = stele_consume_find_spans(&probe, reader->topic, reader->partitions, reader->spans);
    for (int32_t p = 0; p < reader->partitions && result.code == 0; p++) {
        if (reader->spans[p].is_selected)
            result = check_partition_from(reader, p);
    }
    return result;
}

static struct stele_result open_reader(struct reader *reader)
{
    struct stele_consume *consume = reader->consume;
    const struct stele_setting defaults[] = {
        STELE_CONSUME_SETTINGS(consume), {"metadata.max.age.ms", "2000"}, {NULL, NULL}};
    struct stele_cli_properties properties;
    struct stele_result result = {.code = 0};
    reader->consumer = stele_consumer_new(consume->client, reader->topic,
                                          stele_cli_properties(consume->cli, defaults, &properties), &result);
    if (reader->consumer == NULL)
        return result;
    stele_consumer_on_reset(reader->consumer, stele_consume_say_reset, consume);
    reader->partitions = stele_consumer_partitions(reader->consumer);
    reader->spans = calloc((size_t)reader->partitions, sizeof(*reader->spans));
    if (reader->spans == NULL)
        return (struct stele_result){.code = STELE_NO_MEMORY, .text = "out of memory"};
    result = select_partitions(reader);
    if (result.code == 0 && consume->from.is_offset &&
        (!consume->to.is_there || (consume->to.is_offset && consume->to.value > consume->from.value)))
        result = check_from(reader);
    if (result.code == 0 && !starts_lazily(consume))
        result = stele_consume_find_spans(consume, reader->topic, reader->partitions, reader->spans);
    return result;
}

/* All at once, after all were found: a fetch that was sent for some of them would wait for records of these alone.
 * Partitions with nothing to read are left out. */
static struct stele_result assign_all(struct reader *reader)
{
    struct stele_result result = {.code = 0};
    const bool is_lazy = starts_lazily(reader->consume);
    for (int32_t p = 0; p < reader->partitions && result.code == 0; p++) {
        struct stele_consume_span *span = &reader->spans[p];
        span->is_selected = span->is_selected && (is_lazy || span->start < span->stop);
        if (span->is_selected && is_lazy)
            stele_consumer__start_at_time(reader->consumer, p, reader->consume->from.value);
        else if (span->is_selected)
            result = stele_consumer_assign(reader->consumer, p, span->start);
        reader->open_count += span->is_selected;
    }
    return result;
}

/* A partition that is added later is read from its beginning, and is beyond --to. */
static struct stele_result assign_added(struct reader *reader)
{
    struct stele_result result = {.code = 0};
    int32_t count = stele_consumer_partitions(reader->consumer);
    if (!reader->reads_all || reader->consume->to.is_there)
        return result;
    for (; reader->open_count < count && result.code == 0; reader->open_count++)
        result = stele_consumer_assign(reader->consumer, reader->open_count, 0);
    return result;
}

/* Reading */

/* Follows the topic, and reports lasting trouble once. Fails if the topic was deleted. */
static struct stele_result check_topic(struct reader *reader)
{
    if (!stele_consume_outage_is_due(&reader->outage))
        return (struct stele_result){.code = 0};
    struct stele_result status = stele_consumer_status(reader->consumer);
    if (status.code != 0 && !status.is_retriable)
        return status;
    stele_consume_outage_note(reader->consume, &reader->outage, &status, reader->topic);
    return assign_added(reader);
}

/* After a signal, it gives up on a reader that takes nothing for DRAIN_MS. */
static void flush(struct stele_printer *printer)
{
    int64_t progress_ms = stele_clock_mono_us() / 1000;
    while (printer->error == 0 && printer->written < printer->bytes) {
        const size_t before = printer->written;
        stele_printer_write(printer);
        const int64_t now_ms = stele_clock_mono_us() / 1000;
        if (printer->written > before || !stele_consume_is_interrupted())
            progress_ms = now_ms;
        else if (printer->error == 0 && now_ms - progress_ms >= DRAIN_MS)
            printer->error = EINTR;
    }
    printer->bytes = printer->written = 0;
}

static void close_partition(struct reader *reader, int32_t partition)
{
    stele_consumer_unassign(reader->consumer, partition);
    reader->spans[partition].is_selected = false;
    reader->open_count--;
}

/* Partitions that reached their end without a record that says so: what is left was compacted away, or markers. */
static void close_passed(struct reader *reader)
{
    for (int32_t p = 0; p < reader->partitions; p++) {
        if (reader->spans[p].is_selected && stele_consumer_position(reader->consumer, p) >= reader->spans[p].stop)
            close_partition(reader, p);
    }
}

static bool take_record(struct reader *reader, const struct stele_record_view *record, struct stele_result *out_failure)
{
    struct stele_consume *consume = reader->consume;
    int64_t stop = consume->to.is_there ? reader->spans[record->partition].stop : INT64_MAX;
    if (record->offset < stop) {
        if (!stele_consume_decode(consume, reader->topic, record, out_failure))
            return false;
        stele_printer_add(&consume->printer, reader->topic, record);
        stele_consume_count(consume, reader->topic, record);
    }
    if (consume->printer.bytes >= STELE_PRINTER_FULL_BYTES)
        flush(&consume->printer);
    if (consume->to.is_there && record->offset + 1 >= stop)
        close_partition(reader, record->partition);
    return true;
}

static bool wants_more(const struct stele_consume *consume)
{
    return consume->records != consume->limit && consume->printer.error == 0 && !stele_consume_is_interrupted();
}

/* Takes the records that have arrived, without polling, so that another topic's response cannot go unnoticed. */
static struct stele_result take_turn(struct reader *reader, bool *inout_has_records)
{
    struct stele_record_view record;
    for (int i = 0; i < TURN_RECORDS && reader->open_count > 0 && wants_more(reader->consume); i++) {
        struct stele_result result = stele_consumer__next_fetched(reader->consumer, &record);
        if (result.code == STELE_END && reader->consume->to.is_there)
            close_passed(reader);
        if (result.code == STELE_END)
            break;
        if (result.code != 0 || !take_record(reader, &record, &result))
            return result;
        *inout_has_records = true;
    }
    return reader->open_count > 0 ? check_topic(reader) : (struct stele_result){.code = 0};
}

static bool has_open(const struct reader *readers, size_t count)
{
    while (count > 0 && readers[count - 1].open_count == 0)
        count--;
    return count > 0;
}

static struct stele_result read_all(struct stele_consume *consume, struct reader *readers)
{
    struct stele_result result = {.code = 0};
    bool is_idle = false;
    while (result.code == 0 && wants_more(consume) && !consume->has_timed_out &&
           has_open(readers, consume->topic_count)) {
        const bool has_output = consume->printer.bytes > 0;
        bool has_records = false;
        if (is_idle)
            flush(&consume->printer);
        (void)stele_client_poll(consume->client, is_idle ? WAIT_MS : 0);
        for (size_t i = 0; i < consume->topic_count && result.code == 0; i++)
            result = take_turn(&readers[i], &has_records);
        is_idle = !has_records;
        stele_consume_note_idle(consume, is_idle && !has_output, 0);
    }
    /* An outage must not look like the end of the records. */
    for (size_t i = 0; i < consume->topic_count && consume->has_timed_out && result.code == 0; i++)
        result = stele_consumer_status(readers[i].consumer);
    return result;
}

int stele_consume_alone(struct stele_consume *consume)
{
    struct reader readers[STELE_CLI_LIST_MAX];
    struct stele_result result = {.code = 0};
    size_t count = consume->topic_count;
    for (size_t i = 0; i < count; i++)
        readers[i] = (struct reader){.consume = consume, .topic = consume->topics[i]};
    for (size_t i = 0; i < count && result.code == 0; i++)
        result = open_reader(&readers[i]);
    for (size_t i = 0; i < count && result.code == 0; i++)
        result = assign_all(&readers[i]);
    if (result.code == 0)
        result = read_all(consume, readers);
    flush(&consume->printer);
    for (size_t i = 0; i < count; i++) {
        stele_consumer_free(readers[i].consumer);
        free(readers[i].spans);
    }
    return stele_consume_end(consume, &result,
                             consume->to.is_there && has_open(readers, count) && consume->records != consume->limit);
}
