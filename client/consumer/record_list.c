/* Records that the application keeps. A list comes from one fetched range, and copies no record: it holds references to
 * the range's frame and to decompressed batches. */
#include "client/consumer/consumer_internal.h"

#include <string.h>

enum { RECORDS_MAX = 65536, UNPACKED_BYTES_MAX = 16 << 20, REREADS_MAX = 32 };

struct kept_record {
    struct stele_record record;      /* for its headers */
    struct unpacked_batch *unpacked; /* the reference, at the list's first record of a compressed batch; or NULL */
};

/* The views and the topic's name follow the records. */
struct kept_list {
    struct stele_record_list list;
    struct stele_mem *mem;
    struct stele_buf *frame;
    struct stele_record_view *views;
    const struct unpacked_batch *last_unpacked;
    size_t unpacked_bytes;
    struct kept_record records[];
};

void stele_record_list_free(struct stele_record_list *list)
{
    if (list == NULL)
        return;
    struct kept_list *kept = STELE_CONTAINER_OF(list, struct kept_list, list);
    for (size_t i = 0; i < list->count; i++)
        stele_consumer__release_unpacked(kept->mem, kept->records[i].unpacked);
    stele_buf_unref(kept->frame);
    stele_mem_free(kept->mem, kept);
}

/* At least 1. Headers that are not verified yet can only make it inexact. */
static size_t records_left(const struct stele_consumer *consumer, const struct ready *ready, size_t max_records)
{
    struct stele_batch_header header;
    int64_t count = 1 - (int64_t)consumer->walker.done;
    for (const uint8_t *at = ready->at; at < ready->end && count < (int64_t)max_records; at += stele_batch_size(at)) {
        if (stele_batch_header_read(at, (size_t)(ready->end - at), &header) == STELE_OK)
            count += header.record_count;
    }
    return stele_min_size((size_t)stele_max_i64(count, 1), max_records);
}

/* Makes the record that was just taken the next one again. */
static void put_back(struct stele_consumer *consumer)
{
    consumer->walked->position = consumer->record.offset;
    stele_record_walker_rewind(&consumer->walker);
}

/* Adds the record that was just taken. False: no memory, and it was put back. */
static bool keep(struct stele_consumer *consumer, struct kept_list *kept, const struct stele_record_view *view)
{
    struct kept_record *record = &kept->records[kept->list.count];
    if (consumer->walker.unpacked != NULL) {
        consumer->shared = stele_mem_alloc(kept->mem, STELE_MEM_CLIENT, sizeof(*consumer->shared));
        if (consumer->shared == NULL) {
            put_back(consumer);
            return false;
        }
        atomic_init(&consumer->shared->refs, 1);
        consumer->shared->bytes = consumer->walker.unpacked;
        consumer->walker.unpacked = NULL;
    }
    *record = (struct kept_record){.record = consumer->record};
    if (consumer->shared != NULL && consumer->shared != kept->last_unpacked) {
        (void)atomic_fetch_add(&consumer->shared->refs, 1);
        kept->last_unpacked = record->unpacked = consumer->shared;
    }
    if (consumer->shared != NULL)
        kept->unpacked_bytes += view->key_bytes + view->value_bytes + record->record.headers_bytes;
    kept->views[kept->list.count] = *view;
    kept->views[kept->list.count++].internal = &record->record;
    return true;
}

/* The next list is another partition's, so that every worker of a pool has one. A batch that is left in its middle is
 * read again from its start, so one that is much larger than the lists is finished first. */
static void end_turn(struct stele_consumer *consumer, size_t count)
{
    if (consumer->turns.next == consumer->turns.prev)
        return;
    consumer->turn_records = STELE_TURN_RECORDS;
    if (consumer->is_walking && consumer->walker.done == consumer->walker.header.record_count)
        return; /* the next call finishes the batch, which resets the partition's backoff */
    if (consumer->is_walking && count * REREADS_MAX >= (size_t)consumer->walker.header.record_count)
        stele_consumer__end_walk(consumer);
}

struct stele_result stele_consumer__begin_list(size_t max_records, struct stele_record_list **out_list)
{
    if (out_list != NULL)
        *out_list = NULL;
    if (out_list == NULL || max_records == 0)
        return stele_client__result(STELE_INVALID_ARGUMENT, "next_batch needs an out_list, and max_records above 0");
    return stele_client__result(STELE_OK, "");
}

struct stele_result stele_consumer__make_list(struct stele_consumer *consumer, const struct stele_record_view *first,
                                              size_t max_records, struct stele_record_list **out_list)
{
    struct stele_mem *mem = consumer->client->env->mem;
    const struct ready *ready = stele_consumer__first_ready(consumer);
    const char *topic = ready->assigned->topic->name;
    const size_t room = records_left(consumer, ready, stele_min_size(max_records, RECORDS_MAX));
    struct stele_record_view view = *first;
    struct kept_list *kept = stele_mem_raw(
        mem, STELE_MEM_CLIENT, sizeof(*kept) + room * (sizeof(kept->records[0]) + sizeof(view)) + strlen(topic) + 1);
    if (kept == NULL) {
        put_back(consumer);
        return stele_client__result(STELE_NO_MEMORY, "");
    }
    *kept = (struct kept_list){.mem = mem, .frame = stele_buf_ref(ready->frame), .views = (void *)&kept->records[room]};
    kept->list.topic = memcpy(&kept->views[room], topic, strlen(topic) + 1);
    kept->list.partition = view.partition;
    kept->list.records = kept->views;
    while (keep(consumer, kept, &view) && kept->list.count < room && kept->unpacked_bytes < UNPACKED_BYTES_MAX &&
           stele_consumer__take_in_range(consumer, &view)) {
    }
    if (kept->list.count == 0) {
        stele_record_list_free(&kept->list);
        return stele_client__result(STELE_NO_MEMORY, "");
    }
    kept->list.next_offset = ready->assigned->position;
    end_turn(consumer, kept->list.count);
    *out_list = &kept->list;
    return stele_client__result(STELE_OK, "");
}
