/* A page of a partition's records: from an offset or a time on, or the last ones before an offset or the end. Also one
 * record as a file, and its schemas. It reads as a read_committed consumer does, unless the request has uncommitted=1.
 */
#include "client/consumer/consumer_internal.h"
#include "console/call.h"
#include "console/decoding.h"
#include "console/record_list.h"

enum {
    SINGLE_FIELD_BYTES = 256 << 10, /* with limit=1 */
    WAIT_MS = 20,                   /* how soon a read notices that only gaps and markers are left */
    SEARCH_GROWTH = 8,
};

struct reader {
    struct stele_console_call *call;
    struct stele_consumer *consumer;
    int32_t partition;
    int64_t log_start, last_stable, high_watermark;
    int64_t end;                /* of what the request may read */
    struct stele_result result; /* the first failure */
};

struct stele_consumer *stele_console_consumer(struct stele_console_call *call, const struct stele_setting *settings,
                                              struct stele_result *out_result)
{
    struct stele_consumer *consumer = stele_consumer_new(call->client, call->query->topic, settings, out_result);
    if (consumer == NULL)
        return NULL;
    consumer->unpacked_bytes_max = (size_t)16 << 20;
    consumer->too_large_text =
        "the batch is too large for the console, above 16 MiB after decompression; read it with stele consume";
    return consumer;
}

/* The next record below `end`. False: there is none, or reader->result says why not. */
static bool next(struct reader *reader, int64_t end, struct stele_record_view *out_record)
{
    while (reader->result.code == 0 && stele_consumer_position(reader->consumer, reader->partition) < end) {
        reader->result = stele_console_need_time(reader->call);
        if (reader->result.code != 0)
            break;
        struct stele_result result = stele_consumer_next(reader->consumer, WAIT_MS, out_record);
        if (result.code == 0)
            return out_record->offset < end;
        const struct assigned *failed = reader->consumer->failed;
        if (result.code == STELE_TOO_LARGE && failed != NULL && failed->too_large_end > 0)
            reader->result = stele_client__failure(STELE_TOO_LARGE, "%s, or continue at offset %lld", result.text,
                                                   (long long)failed->too_large_end);
        else if (result.code != STELE_REQUEST_TIMED_OUT)
            reader->result = result;
    }
    return false;
}

/* The offset from which `limit` records lead up to `end`. Compaction leaves gaps, so the search widens as needed. */
static int64_t find_start(struct reader *reader, int64_t end)
{
    int64_t offsets[STELE_CONSOLE_LIMIT_MAX] = {0}, limit = reader->call->limit, whole = end - reader->log_start;
    for (int64_t span = limit; reader->result.code == 0 && whole > limit;
         span = span < whole / SEARCH_GROWTH ? span * SEARCH_GROWTH : whole) {
        struct stele_record_view record;
        int64_t count = 0;
        reader->result = stele_consumer_assign(reader->consumer, reader->partition, end - span);
        while (next(reader, end, &record))
            offsets[count++ % limit] = record.offset;
        if (count >= limit)
            return offsets[count % limit];
        if (span == whole)
            break;
    }
    return reader->log_start;
}

static void add_records(struct reader *reader, int64_t start, int64_t end)
{
    struct stele_console_call *call = reader->call;
    struct stele_document *document = call->document;
    struct stele_record_view record;
    struct stele_console_records list = {.field_bytes_max =
                                             call->limit == 1 ? SINGLE_FIELD_BYTES : STELE_RECORD_LIST_FIELD_BYTES};
    int64_t next_offset = start;
    struct stele_record_decoder decoder;
    stele_console_decoder_init(&decoder, call->request, call->query->topic);
    reader->result = stele_consumer_assign(reader->consumer, reader->partition, start);
    while (!stele_console_records_is_full(&list, call->limit)) {
        if (!next(reader, end, &record)) {
            next_offset = end;
            break;
        }
        stele_console_records_add(&list, call->query->topic, &record, stele_console_decode(&decoder, &record));
        next_offset = record.offset + 1;
    }
    stele_record_decoder_deinit(&decoder);
    stele_console_records_finish(&list, document);
    stele_document_number(document, document->root, "first_offset", start);
    stele_document_number(document, document->root, "next_offset", next_offset);
    stele_document_number(document, document->root, "log_start_offset", reader->log_start);
    stele_document_number(document, document->root, "high_watermark", reader->high_watermark);
    stele_document_number(document, document->root, "last_stable_offset", reader->last_stable);
}

static int64_t offset_at(struct reader *reader, int64_t time_ms, enum stele_isolation isolation)
{
    int64_t offset = -1;
    if (reader->result.code == 0)
        reader->result = stele_console_need_time(reader->call);
    if (reader->result.code == 0)
        reader->result = stele_client__offset_at(reader->call->client, reader->call->query->topic, reader->partition,
                                                 time_ms, isolation, &offset);
    return offset;
}

/* A negative offset stands for the end. */
static int64_t clamp(const struct reader *reader, int64_t offset)
{
    return offset < 0 ? reader->end : stele_min_i64(stele_max_i64(offset, reader->log_start), reader->end);
}

/* Looks up the offsets of the request's partition, and creates the consumer. */
static struct reader open_reader(struct stele_console_call *call)
{
    const struct stele_console_query *query = call->query;
    const struct stele_setting settings[] = {
        {"auto.offset.reset", "earliest"},
        {"max.partition.fetch.bytes", "262144"},
        {"fetch.max.wait.ms", "5"}, /* a step back waits for the fetch that the last one left at the end of the log */
        {"isolation.level", query->uncommitted == 1 ? "read_uncommitted" : "read_committed"},
        {NULL, NULL}};
    struct reader reader = {
        .call = call, .partition = (int32_t)query->partition, .result = stele_console_need_partition(call)};
    reader.log_start = offset_at(&reader, STELE_OFFSET_EARLIEST, STELE_READ_UNCOMMITTED);
    reader.high_watermark = offset_at(&reader, STELE_OFFSET_LATEST, STELE_READ_UNCOMMITTED);
    /* It is read last, so only an open transaction, and no append meanwhile, leaves it below the high watermark. */
    const int64_t last_stable = offset_at(&reader, STELE_OFFSET_LATEST, STELE_READ_COMMITTED);
    reader.last_stable = stele_min_i64(stele_max_i64(last_stable, reader.log_start), reader.high_watermark);
    reader.end = query->uncommitted == 1 ? reader.high_watermark : reader.last_stable;
    if (reader.result.code == 0)
        reader.consumer = stele_console_consumer(call, settings, &reader.result);
    return reader;
}

struct stele_result stele_console_records(struct stele_console_call *call)
{
    const struct stele_console_query *query = call->query;
    if ((query->offset >= 0) + (query->time >= 0) + (query->before >= 0) > 1)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "give only one of offset, time and before");
    struct reader reader = open_reader(call);
    int64_t start =
        clamp(&reader, query->time >= 0 ? offset_at(&reader, query->time, STELE_READ_UNCOMMITTED) : query->offset);
    int64_t end = clamp(&reader, query->before);
    if (reader.result.code == 0 && query->offset < 0 && query->time < 0)
        start = find_start(&reader, end);
    if (reader.result.code == 0)
        add_records(&reader, start, end);
    stele_consumer_free(reader.consumer);
    return reader.result;
}

/* Calls `use` for the record at the request's offset. */
static struct stele_result with_record(struct stele_console_call *call,
                                       struct stele_result (*use)(struct stele_console_call *,
                                                                  const struct stele_record_view *))
{
    const int64_t offset = call->query->offset;
    if (offset < 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the parameter offset is required");
    struct reader reader = open_reader(call);
    struct stele_record_view record;
    const bool is_in_log = reader.result.code == 0 && offset >= reader.log_start && offset < reader.end;
    if (is_in_log)
        reader.result = stele_consumer_assign(reader.consumer, reader.partition, offset);
    if (is_in_log && next(&reader, offset + 1, &record) && record.offset == offset)
        reader.result = use(call, &record);
    else if (reader.result.code == 0)
        reader.result = stele_client__failure(
            STELE_NOT_FOUND, "the partition has no record at offset %lld, or it is not committed", (long long)offset);
    stele_consumer_free(reader.consumer);
    return reader.result;
}

struct stele_result stele_console_download(struct stele_console_call *call)
{
    const struct stele_result checked = stele_console_need_part(call);
    return checked.code != 0 ? checked : with_record(call, stele_console_make_file);
}

static struct stele_result add_schemas(struct stele_console_call *call, const struct stele_record_view *record)
{
    struct stele_record_decoder decoder;
    stele_console_decoder_init(&decoder, call->request, call->query->topic);
    (void)stele_console_decode(&decoder, record);
    const struct stele_schema *key = decoder.key.schema, *value = decoder.value.schema;
    stele_document_text(call->document, call->document->root, "key", key != NULL ? key->text : NULL);
    stele_document_text(call->document, call->document->root, "value", value != NULL ? value->text : NULL);
    stele_record_decoder_deinit(&decoder);
    return (struct stele_result){.code = 0};
}

/* A request names a record and not an id, so that a user sees only the schemas of what the ACLs let them read. */
struct stele_result stele_console_schema(struct stele_console_call *call)
{
    return with_record(call, add_schemas);
}
