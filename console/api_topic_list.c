/* A sorted page of topics with their sizes. Unless the order depends on them, only the page's logs are described. */
#include "base/sort.h"
#include "client/admin/admin_select.h"
#include "client/core/client_internal.h"
#include "console/call.h"
#include "json/topics.h"

#include <stdlib.h>
#include <string.h>

enum { RATE_WINDOW_MS = 1000, WAIT_MS = 50 };
enum order { BY_NAME, BY_PARTITIONS, BY_RECORDS, BY_BYTES, BY_RATE, ORDER_COUNT };

/* Sums over the partitions whose leader responded. */
struct sums {
    int64_t partitions, bytes, records, appended_bytes, appended_records, leader_epochs;
};

struct row {
    const struct stele_topic_description *topic;
    struct sums sums, earlier;
    int64_t rank; /* the lowest comes first */
};

struct rows {
    struct row *items;
    size_t count;
    int64_t window_ms; /* between `earlier` and `sums`; 0: there is one sample only */
};

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct row *)a)->topic->name, ((const struct row *)b)->topic->name);
}

static int compare_ranks(const void *a, const void *b)
{
    const struct row *left = a, *right = b;
    if (left->topic->is_internal != right->topic->is_internal)
        return left->topic->is_internal ? 1 : -1;
    return left->rank == right->rank ? compare_names(a, b) : left->rank < right->rank ? -1 : 1;
}

static struct row *find_row(const struct rows *rows, const char *name)
{
    const struct row key = {.topic = &(struct stele_topic_description){.name = name}};
    return bsearch(&key, rows->items, rows->count, sizeof(key), compare_names);
}

static bool has_row(void *arg, const char *topic, int32_t partition)
{
    (void)partition;
    return find_row(arg, topic) != NULL;
}

/* Sorts the rows by name. Without the logs, the sums stay empty. */
static void measure(struct stele_console_call *call, struct rows *rows)
{
    struct stele_log_descriptions *logs = NULL;
    stele_sort(rows->items, rows->count, sizeof(*rows->items), compare_names);
    if (rows->count > 0 && stele_console_need_time(call).code == 0)
        (void)stele_client__selected_logs(call->client, NULL, has_row, rows, &logs);
    for (size_t i = 0; logs != NULL && i < logs->log_count; i++) {
        const struct stele_log_description *log = logs->logs[i];
        struct row *row = find_row(rows, log->topic);
        if (row == NULL || log->code != 0)
            continue;
        row->sums.partitions++;
        row->sums.bytes += log->bytes;
        row->sums.records += log->high_watermark - log->log_start_offset;
        row->sums.appended_bytes += log->bytes_appended;
        row->sums.appended_records += log->high_watermark;
        row->sums.leader_epochs += log->leader_epoch;
    }
    stele_log_descriptions_free(logs);
}

static void measure_twice(struct stele_console_call *call, struct rows *rows)
{
    const int64_t start_ms = stele_client__now_ms(call->client);
    measure(call, rows);
    for (size_t i = 0; i < rows->count; i++) {
        rows->items[i].earlier = rows->items[i].sums;
        rows->items[i].sums = (struct sums){0};
    }
    while ((rows->window_ms = stele_client__now_ms(call->client) - start_ms) < RATE_WINDOW_MS)
        (void)stele_client_poll(call->client, WAIT_MS);
    measure(call, rows);
}

/* The counters of different leaders cannot be compared. */
static bool has_rate(const struct row *row)
{
    return row->sums.partitions > 0 && row->sums.partitions == row->earlier.partitions &&
           row->sums.leader_epochs == row->earlier.leader_epochs &&
           row->sums.appended_bytes >= row->earlier.appended_bytes;
}

static void sort_rows(struct rows *rows, enum order order, bool is_descending)
{
    for (size_t i = 0; i < rows->count; i++) {
        struct row *row = &rows->items[i];
        const int64_t ranks[ORDER_COUNT] = {
            [BY_NAME] = row->rank,
            [BY_PARTITIONS] = (int64_t)row->topic->partition_count,
            [BY_RECORDS] = row->sums.records,
            [BY_BYTES] = row->sums.bytes,
            [BY_RATE] = has_rate(row) ? row->sums.appended_bytes - row->earlier.appended_bytes : 0};
        row->rank = is_descending ? -ranks[order] : ranks[order];
    }
    stele_sort(rows->items, rows->count, sizeof(*rows->items), compare_ranks);
}

static void add_sums(struct stele_document *document, cJSON *to, const struct row *row, int64_t window_ms)
{
    const struct sums *sums = &row->sums;
    stele_document_number(document, to, "measured_partitions", sums->partitions);
    stele_document_known(document, to, "bytes", sums->partitions > 0 ? sums->bytes : -1);
    stele_document_known(document, to, "records", sums->partitions > 0 ? sums->records : -1);
    stele_document_number(document, to, "appended_bytes", sums->appended_bytes);
    stele_document_number(document, to, "appended_records", sums->appended_records);
    stele_document_number(document, to, "leader_epochs", sums->leader_epochs);
    if (window_ms == 0 || !has_rate(row))
        return;
    const double seconds = (double)window_ms / 1000;
    stele_document_real(document, to, "bytes_per_second",
                        (double)(sums->appended_bytes - row->earlier.appended_bytes) / seconds);
    stele_document_real(document, to, "records_per_second",
                        (double)(sums->appended_records - row->earlier.appended_records) / seconds);
}

static cJSON *add_topic(struct stele_document *document, cJSON *list, const struct stele_topic_description *topic)
{
    const struct stele_topic_info info = {.name = topic->name,
                                          .topic_id = topic->topic_id,
                                          .partition_count = (int32_t)topic->partition_count,
                                          .is_internal = topic->is_internal};
    int64_t offline = 0, under_replicated = 0;
    for (size_t i = 0; i < topic->partition_count; i++) {
        offline += stele_console_is_offline(topic->partitions[i]);
        under_replicated += stele_console_is_under_replicated(topic->partitions[i]);
    }
    cJSON *row = stele_json_topic_listing(document, list, &info);
    stele_document_known(document, row, "replication_factor",
                         topic->partition_count > 0
                             ? (int64_t)(topic->partitions[0]->replica_count - topic->partitions[0]->adding_count)
                             : -1);
    stele_document_number(document, row, "offline_partitions", offline);
    stele_document_number(document, row, "under_replicated_partitions", under_replicated);
    return row;
}

static void add_page(struct stele_console_call *call, struct rows *rows, enum order order, bool is_descending)
{
    if (order == BY_RATE)
        measure_twice(call, rows);
    else if (order >= BY_RECORDS)
        measure(call, rows);
    sort_rows(rows, order, is_descending);
    call->total = (int64_t)rows->count;
    const int64_t first = stele_min_i64(call->first, call->total);
    struct rows page = {.items = rows->items + first, .count = (size_t)stele_min_i64(call->total - first, call->limit)};
    if (order < BY_RECORDS) {
        measure(call, &page);
        stele_sort(page.items, page.count, sizeof(*page.items), compare_ranks);
    }
    cJSON *list = stele_document_list(call->document, call->document->root, "topics");
    for (size_t i = 0; i < page.count; i++)
        add_sums(call->document, add_topic(call->document, list, page.items[i].topic), &page.items[i], rows->window_ms);
    stele_console_add_page(call);
}

struct stele_result stele_console_topics(struct stele_console_call *call)
{
    static const char *const orders[ORDER_COUNT] = {"name", "partitions", "records", "bytes", "rate"};
    const char *sort = call->query->sort;
    const bool is_descending = sort[0] == '-';
    enum order order = BY_NAME;
    while (sort[0] != 0 && order < ORDER_COUNT && strcmp(sort + is_descending, orders[order]) != 0)
        order++;
    if (order == ORDER_COUNT)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "sort must be name, partitions, records, bytes or rate, "
                                                             "with a minus in front for descending order");
    struct stele_topic_descriptions *topics = NULL;
    const struct stele_result result = stele_topic_describe(call->client, NULL, &topics);
    if (result.code != 0)
        return result;
    struct rows rows = {.items = calloc(topics->topic_count + 1, sizeof(*rows.items))};
    call->document->is_short |= rows.items == NULL;
    for (size_t i = 0; rows.items != NULL && i < topics->topic_count; i++) {
        const struct stele_topic_description *topic = topics->topics[i];
        if ((!topic->is_internal || call->query->internal == 1) && stele_console_matches(call, topic->name))
            rows.items[rows.count++] = (struct row){.topic = topic, .rank = (int64_t)i};
    }
    if (rows.items != NULL)
        add_page(call, &rows, order, is_descending);
    free(rows.items);
    stele_topic_descriptions_free(topics);
    return result;
}
