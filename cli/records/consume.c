#include "cli/records/consume.h"

#include "base/err.h"
#include "base/plural.h"
#include "cli/common/options.h"
#include "cli/common/places.h"
#include "client/admin/admin_offsets.h"
#include "client/core/client_internal.h"
#include "host/system/clock.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    PROGRESS_RECORDS = 1024,
    CHECK_MS = 500,
    NOTICE_MS = 3000, /* an ordinary failover is over sooner */
};

static volatile sig_atomic_t is_interrupted, has_sigint;

static void interrupt(int signal_number)
{
    if (signal_number == SIGINT)
        has_sigint = 1;
    is_interrupted = 1;
}

static bool is_in_group(const struct stele_consume *consume)
{
    return consume->group != NULL || consume->share_group != NULL;
}

void stele_consume_catch_signals(const struct stele_consume *consume)
{
    const struct sigaction action = {.sa_handler = interrupt};
    struct sigaction hangup;
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    if (is_in_group(consume) && sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) /* nohup */
        (void)sigaction(SIGHUP, &action, NULL);
}

bool stele_consume_is_interrupted(void)
{
    return is_interrupted != 0;
}

bool stele_consume_take_sigint(void)
{
    if (has_sigint == 0)
        return false;
    has_sigint = 0;
    return true;
}

void stele_consume_count(struct stele_consume *consume, const char *topic, const struct stele_record_view *record)
{
    if (++consume->records % PROGRESS_RECORDS == 0 && stele_progress_is_due(&consume->progress))
        stele_progress_show(&consume->progress, "%lld record%s, %s/%d at offset %lld", STELE_COUNTED(consume->records),
                            topic, record->partition, (long long)record->offset);
}

void stele_consume_note_idle(struct stele_consume *consume, bool is_waiting, int64_t least_ms)
{
    if (!is_waiting || consume->idle_timeout_ms == 0) {
        consume->idle_since_ms = 0;
        return;
    }
    const int64_t now_ms = stele_clock_mono_us() / 1000;
    if (consume->idle_since_ms == 0)
        consume->idle_since_ms = now_ms;
    consume->has_timed_out = now_ms - consume->idle_since_ms >= stele_max_i64(consume->idle_timeout_ms, least_ms);
}

void stele_consume_say(struct stele_consume *consume, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    stele_progress_wipe(&consume->progress);
    (void)stele_cli_fail(consume->cli, STELE_CLI_DONE, "%s", text);
}

void stele_consume_say_reset(void *arg, const struct stele_reset *reset)
{
    stele_consume_say(arg, "%s", reset->text);
}

bool stele_consume_outage_is_due(struct stele_consume_outage *outage)
{
    const int64_t now_ms = stele_clock_mono_us() / 1000;
    if (now_ms < outage->check_at_ms)
        return false;
    outage->check_at_ms = now_ms + CHECK_MS;
    return true;
}

void stele_consume_outage_note(struct stele_consume *consume, struct stele_consume_outage *outage,
                               const struct stele_result *status, const char *subject)
{
    const int64_t now_ms = stele_clock_mono_us() / 1000;
    if (status->code == 0) {
        if (outage->has_warned)
            stele_consume_say(consume, "reading %s again", subject);
        outage->since_ms = 0;
        outage->has_warned = false;
    } else if (outage->since_ms == 0) {
        outage->since_ms = now_ms;
    } else if (!outage->has_warned && now_ms - outage->since_ms >= NOTICE_MS) {
        stele_consume_say(consume, "%s; retrying", status->text);
        outage->has_warned = true;
    }
}

/* A partition that is not selected is not looked up, since it may be offline. */
static struct stele_result find_place(const struct stele_consume *consume, const char *topic, int32_t count,
                                      const struct stele_consume_span *spans, const struct stele_cli_place *place,
                                      int64_t *out_offsets)
{
    struct stele_result result = {.code = 0};
    int32_t selected = 0;
    for (int32_t p = 0; p < count; p++)
        selected += spans[p].is_selected;
    if (selected == count)
        return stele_places_all(consume->client, topic, count, place, out_offsets);
    for (int32_t p = 0; p < count && result.code == 0; p++) {
        if (spans[p].is_selected)
            result = stele_places_one(consume->client, topic, p, place, &out_offsets[p]);
    }
    return result;
}

/* Like find_place. It fails as the lookup of the end would, so that an offline partition is waited for only once. */
static struct stele_result find_high_watermarks(const struct stele_consume *consume, const char *topic, int32_t count,
                                                const struct stele_consume_span *spans, int64_t *out_offsets)
{
    struct stele_result result = {.code = 0};
    struct stele_offsets *offsets = NULL;
    int32_t selected = 0;
    for (int32_t p = 0; p < count; p++)
        selected += spans[p].is_selected;
    if (selected == count)
        result = stele_client__high_watermarks(consume->client, topic, &offsets);
    for (int32_t p = 0; p < count && result.code == 0; p++) {
        if (offsets != NULL && (size_t)p < offsets->partition_count) {
            const struct stele_offset_found *found = offsets->partitions[p];
            out_offsets[p] = found->offset;
            result.code = found->code;
            if (result.code != 0)
                (void)snprintf(result.text, sizeof(result.text), "%.250s/%d: %.230s", topic, p, found->text);
        } else if (spans[p].is_selected) {
            result = stele_consume_find_end(consume, topic, p, &out_offsets[p]);
        }
    }
    stele_offsets_free(offsets);
    return result;
}

/* The high watermarks were read first, so only an open transaction, and no append meanwhile, leaves a stop below one.
 */
static void note_open_transactions(const struct stele_consume *consume, const char *topic, int32_t count,
                                   const int64_t *stops, const int64_t *high_watermarks)
{
    int32_t first = -1, blocked = 0;
    for (int32_t p = 0; p < count; p++) {
        if (stops[p] < high_watermarks[p] && blocked++ == 0)
            first = p;
    }
    if (blocked > 0)
        (void)stele_cli_fail(consume->cli, STELE_CLI_DONE,
                             "note: reading %s/%d stops at offset %lld, where an open transaction begins%s; see stele "
                             "txn list",
                             topic, first, (long long)stops[first],
                             blocked > 1 ? ", and other partitions are blocked too" : "");
}

/* One offset for several partitions may lie beyond the end of some, and the wait for those would look like a hang. */
static void note_short_partitions(const struct stele_consume *consume, const char *topic, int32_t count,
                                  const struct stele_consume_span *spans, int64_t *out_high_watermarks)
{
    int32_t selected = 0, first = -1, short_count = 0;
    for (int32_t p = 0; p < count; p++)
        selected += spans[p].is_selected;
    if (selected < 2 || find_high_watermarks(consume, topic, count, spans, out_high_watermarks).code != 0)
        return;
    for (int32_t p = 0; p < count; p++) {
        if (spans[p].is_selected && out_high_watermarks[p] < consume->to.value && short_count++ == 0)
            first = p;
    }
    if (short_count > 0)
        (void)stele_cli_fail(consume->cli, STELE_CLI_DONE,
                             "note: --to %lld waits for new records in %s/%d, which ends at offset %lld%s; "
                             "--to end reads what is there",
                             (long long)consume->to.value, topic, first, (long long)out_high_watermarks[first],
                             short_count > 1 ? ", and in other partitions" : "");
}

/* With --from -N, the start is N before --to or the end, whichever comes first, but not before the log start. */
struct stele_result stele_consume_find_spans(const struct stele_consume *consume, const char *topic, int32_t count,
                                             struct stele_consume_span *inout_spans)
{
    static const struct stele_cli_place beginning = {.value = STELE_OFFSET_EARLIEST},
                                        end = {.value = STELE_OFFSET_LATEST};
    const struct stele_cli_place *from = &consume->from, *to = &consume->to;
    int64_t *starts = calloc(4 * (size_t)count + 1, sizeof(*starts));
    if (starts == NULL)
        return (struct stele_result){.code = STELE_NO_MEMORY, .text = "out of memory"};
    int64_t *stops = starts + count, *ends = stops + count, *high_watermarks = ends + count;
    const bool stops_at_stable = to->is_there && !to->is_offset && to->value == STELE_OFFSET_LATEST &&
                                 stele_client__isolation(consume->client->settings) == STELE_READ_COMMITTED;
    struct stele_result result =
        find_place(consume, topic, count, inout_spans, from->is_from_end ? &beginning : from, starts);
    if (result.code == 0 && stops_at_stable)
        result = find_high_watermarks(consume, topic, count, inout_spans, high_watermarks);
    if (result.code == 0 && to->is_there)
        result = find_place(consume, topic, count, inout_spans, to, stops);
    if (result.code == 0 && stops_at_stable)
        note_open_transactions(consume, topic, count, stops, high_watermarks);
    if (result.code == 0 && to->is_there && to->is_offset && !consume->exits_at_end)
        note_short_partitions(consume, topic, count, inout_spans, high_watermarks);
    if (result.code == 0 && from->is_from_end)
        result = find_place(consume, topic, count, inout_spans, &end, ends);
    for (int32_t p = 0; p < count; p++) {
        struct stele_consume_span *span = &inout_spans[p];
        span->stop = to->is_there ? stops[p] : INT64_MAX;
        span->start = starts[p];
        if (from->is_from_end)
            span->start = stele_max_i64(starts[p], stele_min_i64(span->stop, ends[p]) - from->value);
    }
    free(starts);
    return result;
}

struct stele_result stele_consume_find_end(const struct stele_consume *consume, const char *topic, int32_t partition,
                                           int64_t *out_end)
{
    return stele_client__offset_at(consume->client, topic, partition, STELE_OFFSET_LATEST, STELE_READ_UNCOMMITTED,
                                   out_end);
}

struct stele_result stele_consume_check_from(const struct stele_consume *consume, const char *topic, int32_t partition,
                                             int64_t end)
{
    struct stele_result result = {.code = 0};
    if (consume->from.value > end) {
        result.code = STELE_OFFSET_OUT_OF_RANGE;
        (void)snprintf(result.text, sizeof(result.text),
                       "--from %lld: %.200s/%d ends at offset %lld; --from end waits for new records",
                       (long long)consume->from.value, topic, partition, (long long)end);
    }
    return result;
}

int stele_consume_end(struct stele_consume *consume, const struct stele_result *result, bool is_before_to)
{
    bool is_early = (stele_consume_is_interrupted() || consume->has_timed_out) && is_before_to;
    stele_progress_end(&consume->progress);
    if (consume->printer.error != 0)
        stele_consume_say(consume, "standard output: %s",
                          consume->printer.error == EINTR
                              ? "stopped while it was blocked, so the last record may be incomplete"
                              : strerror(consume->printer.error));
    if (is_early)
        stele_consume_say(consume, "stopped before --to was reached");
    if (consume->printer.error != 0 || is_early)
        return STELE_CLI_FAILED;
    return is_in_group(consume) ? stele_cli_report_coded(consume->cli, result) : stele_cli_report(consume->cli, result);
}
