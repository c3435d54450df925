/* Searching a topic's records. The node keeps no state: the caller gets the offsets to scan from /api/ranges, and then
 * has /api/search scan them in bounded steps. A caller that stops has cancelled the search. */
#include "base/check.h"
#include "client/consumer/consumer_internal.h"
#include "console/call.h"
#include "console/decoding.h"
#include "console/record_list.h"
#include "console/record_match.h"

enum {
    STEP_MS = 500,
    STALL_MS = 3000, /* a step that has read nothing waits this long, which covers a failover */
    STEP_BYTES = 32 << 20,
    WAIT_MS = 20,
};

/* Ranges */

/* `found` is NULL if the search has no earliest time. */
static void add_range(struct stele_document *document, cJSON *list, const struct stele_log_description *log,
                      const struct stele_offset_found *found)
{
    const char *error = log->code != 0 ? log->text : found != NULL && found->code != 0 ? found->text : NULL;
    const int64_t end = stele_max_i64(log->last_stable_offset, log->log_start_offset);
    const int64_t start = found == NULL ? log->log_start_offset : found->offset < 0 ? end : found->offset;
    cJSON *row = stele_document_row(document, list);
    stele_document_number(document, row, "partition", log->partition);
    stele_document_known(document, row, "start", error == NULL ? stele_min_i64(start, end) : -1);
    stele_document_known(document, row, "end", error == NULL ? end : -1);
    stele_document_known(document, row, "high_watermark", error == NULL ? log->high_watermark : -1);
    stele_document_text(document, row, "error", error);
}

struct stele_result stele_console_ranges(struct stele_console_call *call)
{
    const struct stele_console_query *query = call->query;
    struct stele_log_descriptions *logs = NULL;
    struct stele_offsets *offsets = NULL;
    struct stele_result result = stele_console_need_topic(call);
    if (result.code == 0)
        result = stele_topic_logs(call->client, query->topic, (int32_t)query->partition, 0, &logs);
    if (result.code == 0 && query->time >= 0)
        result = stele_console_need_time(call);
    if (result.code == 0 && query->time >= 0)
        result = stele_topic_offsets(call->client, query->topic, query->time, &offsets);
    cJSON *list = stele_document_list(call->document, call->document->root, "ranges");
    for (size_t i = 0; result.code == 0 && logs != NULL && i < logs->log_count; i++) {
        const size_t partition = (size_t)logs->logs[i]->partition;
        add_range(call->document, list, logs->logs[i],
                  offsets != NULL && partition < offsets->partition_count ? offsets->partitions[partition] : NULL);
    }
    stele_offsets_free(offsets);
    stele_log_descriptions_free(logs);
    return result;
}

/* One step of a search */

struct step {
    struct stele_console_call *call;
    struct stele_consumer *consumer;
    struct stele_console_matcher matcher;
    struct stele_console_records matches;
    struct stele_record_decoder decoder;
    struct stele_error decode_error;                        /* the first of an undecoded record */
    int64_t next[STELE_CONSOLE_RANGES_MAX];                 /* for each range of the query; it never decreases */
    struct stele_result failures[STELE_CONSOLE_RANGES_MAX]; /* likewise; code 0: none */
    int64_t found[STELE_CONSOLE_RANGES_MAX];                /* likewise, the number of matches */
    int64_t resume[STELE_CONSOLE_RANGES_MAX];               /* likewise, after a batch that is too large; 0: none */
    size_t open_count;                                      /* ranges that the consumer still reads */
    int64_t records, bytes;                                 /* scanned; the bytes of keys and values */
    int64_t undecoded;                                      /* records that might match if their schema were known */
    bool has_advanced;
};

/* The step reads no more of this range. */
static void close_range(struct step *step, size_t index)
{
    const int32_t partition = step->call->query->ranges[index].partition;
    if (stele_consumer_position(step->consumer, partition) < 0)
        return;
    stele_consumer_unassign(step->consumer, partition);
    step->open_count--;
}

static void advance(struct step *step, size_t index, int64_t offset)
{
    const struct stele_console_range *range = &step->call->query->ranges[index];
    offset = stele_min_i64(offset, range->end);
    if (offset <= step->next[index])
        return;
    step->next[index] = offset;
    step->has_advanced = true;
    if (offset == range->end)
        close_range(step, index);
}

/* Follows the consumer over compacted gaps, markers, and aborted and deleted records. */
static void advance_all(struct step *step)
{
    const struct stele_console_query *query = step->call->query;
    for (size_t i = 0; i < query->range_count; i++)
        advance(step, i, stele_consumer_position(step->consumer, query->ranges[i].partition));
}

static size_t range_of(const struct stele_console_query *query, int32_t partition)
{
    size_t index = 0;
    while (index < query->range_count && query->ranges[index].partition != partition)
        index++;
    STELE_ASSERT(index < query->range_count);
    return index;
}

/* Ends the range whose partition the consumer cannot read. False: the failure concerns the whole search. */
static bool fail_range(struct step *step, const struct stele_result *failure)
{
    const struct assigned *failed = step->consumer->failed;
    if (failed == NULL || failure->code != (int)failed->err || failure->code == STELE_TOPIC_AUTHORIZATION_FAILED)
        return false;
    const size_t index = range_of(step->call->query, failed->partition);
    const struct stele_console_range *range = &step->call->query->ranges[index];
    advance(step, index, failed->position);
    if (step->next[index] == range->end) /* what cannot be read lies after the range */
        return true;
    step->failures[index] = *failure;
    step->resume[index] = stele_min_i64(failed->too_large_end, range->end);
    step->has_advanced = true;
    close_range(step, index);
    return true;
}

static void scan_record(struct step *step, const struct stele_record_view *record)
{
    const struct stele_console_query *query = step->call->query;
    const size_t index = range_of(query, record->partition);
    if (record->offset >= step->next[index] && record->offset < query->ranges[index].end) {
        step->records++;
        step->bytes += (int64_t)(record->key_bytes + record->value_bytes);
        /* Binary keys can look like many ids, each of which costs a request to the registry. */
        step->decoder.skips_keys = query->key[0] == 0 && query->text[0] == 0;
        const struct stele_record_decoder *decoder = stele_console_decode(&step->decoder, record);
        const enum stele_console_match match = decoder != NULL
                                                   ? stele_console_decoded_matches(&step->matcher, record, decoder)
                                                   : stele_console_record_matches(&step->matcher, record);
        if (match == STELE_MATCH_UNDECODED && decoder != NULL && step->decode_error.err == STELE_OK)
            step->decode_error = decoder->value.error.err != STELE_OK ? decoder->value.error : decoder->key.error;
        step->undecoded += match == STELE_MATCH_UNDECODED;
        if (match == STELE_MATCH_YES) {
            if (step->decoder.skips_keys) {
                step->decoder.skips_keys = false;
                decoder = stele_console_decode(&step->decoder, record);
            }
            stele_console_records_add(&step->matches, query->topic, record, decoder);
            step->found[index]++;
        }
    }
    advance(step, index, record->offset + 1);
    if (step->found[index] == query->share)
        close_range(step, index);
}

static struct stele_result scan(struct step *step)
{
    struct stele_console_call *call = step->call;
    const int64_t start_ms = stele_client__now_ms(call->client);
    while (step->open_count > 0 && step->bytes < STEP_BYTES &&
           !stele_console_records_is_full(&step->matches, call->limit) &&
           stele_client__now_ms(call->client) - start_ms < (step->has_advanced ? STEP_MS : STALL_MS) &&
           !call->request->is_late(call->request)) {
        struct stele_record_view record;
        const struct stele_result result = stele_consumer_next(step->consumer, WAIT_MS, &record);
        if (result.code == 0)
            scan_record(step, &record);
        else if (result.code == STELE_REQUEST_TIMED_OUT)
            advance_all(step);
        else if (!fail_range(step, &result))
            return result;
    }
    return (struct stele_result){.code = 0};
}

static void add_progress(const struct step *step)
{
    struct stele_document *document = step->call->document;
    const struct stele_result status = stele_consumer_status(step->consumer);
    cJSON *list = stele_document_list(document, document->root, "next_offsets");
    for (size_t i = 0; i < step->call->query->range_count; i++)
        stele_document_number(document, list, NULL, step->next[i]);
    list = stele_document_list(document, document->root, "errors");
    for (size_t i = 0; i < step->call->query->range_count; i++)
        stele_document_text(document, list, NULL, step->failures[i].code != 0 ? step->failures[i].text : NULL);
    list = stele_document_list(document, document->root, "resume_offsets");
    for (size_t i = 0; i < step->call->query->range_count; i++)
        stele_document_known(document, list, NULL, step->resume[i] > 0 ? step->resume[i] : -1);
    stele_document_number(document, document->root, "scanned_records", step->records);
    stele_document_number(document, document->root, "scanned_bytes", step->bytes);
    stele_document_number(document, document->root, "undecoded_records", step->undecoded);
    stele_document_text(document, document->root, "decode_error",
                        step->decode_error.err != STELE_OK ? step->decode_error.text : NULL);
    stele_document_text(document, document->root, "stalled",
                        step->has_advanced ? NULL
                        : status.code != 0 ? status.text
                                           : "the leader returned no records in time");
}

struct stele_result stele_console_search(struct stele_console_call *call)
{
    static const struct stele_setting settings[] = {{"auto.offset.reset", "earliest"},
                                                    {"max.partition.fetch.bytes", "262144"},
                                                    {"fetch.max.bytes", "2097152"},
                                                    {"isolation.level", "read_committed"},
                                                    {NULL, NULL}};
    const struct stele_console_query *query = call->query;
    struct step step = {
        .call = call, .matches.field_bytes_max = STELE_RECORD_LIST_FIELD_BYTES, .open_count = query->range_count};
    if (query->topic[0] == 0 || query->range_count == 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "the parameters topic and ranges are required; /api/ranges lists the offsets");
    stele_console_matcher_init(&step.matcher, query);
    stele_console_decoder_init(&step.decoder, call->request, query->topic);
    struct stele_result result;
    step.consumer = stele_console_consumer(call, settings, &result);
    for (size_t i = 0; result.code == 0 && i < query->range_count; i++) {
        step.next[i] = query->ranges[i].start;
        result = stele_consumer_assign(step.consumer, query->ranges[i].partition, step.next[i]);
    }
    if (result.code == 0)
        result = scan(&step);
    stele_console_records_finish(&step.matches, call->document);
    if (result.code == 0)
        add_progress(&step);
    stele_record_decoder_deinit(&step.decoder);
    stele_consumer_free(step.consumer);
    return result;
}
