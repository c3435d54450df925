#include "client/mirror/mirror_reader.h"

#include "base/guard.h"
#include "base/sort.h"
#include "client/admin/admin_mirrors.h"

#include <string.h>

enum { READ_BYTES = 1 << 20, THROTTLED_MS_MAX = 600000 };

/* The source's offsets */

static int compare_places(const char *left_topic, int32_t left, const char *right_topic, int32_t right)
{
    const int order = strcmp(left_topic, right_topic);
    return order != 0 ? order : (left > right) - (left < right);
}

static int compare_partitions(const void *a, const void *b)
{
    const struct stele_source_partition *left = a, *right = b;
    return compare_places(left->topic, left->partition, right->topic, right->partition);
}

/* A node of release 0.5 sends the group offsets too, in pages. The last page has the partitions. */
struct paging {
    struct stele_source_view *view;
    int64_t cursor;
};

static void take_page(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_mirror_source_response *from = &response->body.describe_mirror_source;
    struct paging *paging = waited->arg;
    struct stele_source_view *view = paging->view;
    struct stele_answer_memory *memory = stele_answer_of(view);
    if (from->next_cursor != 0 && from->next_cursor <= paging->cursor) {
        stele_waited_end(waited, STELE_MALFORMED, NULL);
        return;
    }
    stele_client__end_mirror_call(waited, from->err, from->message);
    if (from->err != STELE_OK)
        return;
    paging->cursor = from->next_cursor;
    view->partitions = stele_answer_alloc(memory, (from->partition_count + 1) * sizeof(*view->partitions));
    for (size_t i = 0; i < from->partition_count && !memory->is_out_of_memory; i++) {
        view->partitions[i] = from->partitions[i];
        view->partitions[i].topic = stele_answer_text(memory, from->partitions[i].topic);
    }
    if (memory->is_out_of_memory || paging->cursor != 0)
        return;
    view->partition_count = from->partition_count;
    stele_sort(view->partitions, view->partition_count, sizeof(*view->partitions), compare_partitions);
}

struct stele_result stele_client__view_source(struct stele_client *client, const char *mirror,
                                              const char *const *topics, size_t topic_count,
                                              struct stele_source_view **out_view)
{
    struct stele_error error = {.text = ""};
    struct paging paging = {.view = stele_answer_new(client, sizeof(*paging.view))};
    enum stele_err err = paging.view == NULL ? STELE_NO_MEMORY : STELE_OK;
    for (bool has_more = err == STELE_OK; has_more;) {
        struct stele_waited waited = {.take = take_page, .error = &error, .arg = &paging};
        struct stele_request request = {.header.api = STELE_API_DESCRIBE_MIRROR_SOURCE,
                                        .body.describe_mirror_source = {.name = mirror,
                                                                        .topics = topics,
                                                                        .topic_count = topic_count,
                                                                        .timeout_ms = stele_client__timeout_ms(client),
                                                                        .cursor = paging.cursor,
                                                                        .skips_groups = true}};
        err = stele_client__wait_for(client, &waited, &request);
        has_more = err == STELE_OK && paging.cursor != 0 && !stele_answer_of(paging.view)->is_out_of_memory;
    }
    void *made = NULL;
    const struct stele_result result = stele_answer_finish(err, &error, paging.view, &made);
    *out_view = made;
    return result;
}

const struct stele_source_partition *stele_source_view_partition(const struct stele_source_view *view,
                                                                 const char *topic, int32_t partition)
{
    for (size_t low = 0, high = view->partition_count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const struct stele_source_partition *found = &view->partitions[middle];
        const int order = compare_places(found->topic, found->partition, topic, partition);
        if (order == 0)
            return found;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

/* Batches */

struct read {
    struct stele_buf **frame;
    int64_t offset;
    int32_t throttle_ms;
    struct stele_batch_range *range; /* its offsets are set by the caller of take_range */
};

static void take_range(struct stele_waited *waited, enum stele_err err, const char *message)
{
    const struct read *read = waited->arg;
    struct stele_batch_range *range = read->range;
    const bool is_inside = read->offset >= range->start_offset && read->offset < range->end_offset;
    if (err == STELE_OK && is_inside && waited->answer->records_bytes == 0) { /* as under a quota */
        stele_waited_end(waited, STELE_LEADER_NOT_AVAILABLE, "it sends no batch for an offset inside its log");
        return;
    }
    stele_waited_end(waited, err, message);
    waited->is_final = waited->is_final || err == STELE_OFFSET_OUT_OF_RANGE;
    if (err != STELE_OK)
        return;
    *read->frame = stele_buf_ref(waited->answer->frame);
    range->bytes = waited->answer->records;
    range->count = waited->answer->records_bytes;
}

static void take_source(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_fetch_mirror_source_response *from = &response->body.fetch_mirror_source;
    struct read *read = waited->arg;
    *read->range = (struct stele_batch_range){.start_offset = from->start_offset, .end_offset = from->end_offset};
    read->throttle_ms = STELE_GUARD(415) ? from->throttle_ms : 0;
    take_range(waited, from->err, from->message);
    waited->is_final = waited->is_final || read->throttle_ms > 0;
}

static void take_copy(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_fetch_response *fetch = &response->body.fetch;
    const struct read *read = waited->arg;
    if (fetch->err != STELE_OK || fetch->result_count != 1) {
        stele_waited_end(waited, fetch->err != STELE_OK ? fetch->err : STELE_MALFORMED, NULL);
        return;
    }
    const struct stele_fetch_result *from = &fetch->results[0];
    *read->range =
        (struct stele_batch_range){.start_offset = from->log_start_offset, .end_offset = from->high_watermark};
    take_range(waited, from->err, from->err == STELE_OK ? NULL : STELE_CLIENT_ERR_TEXT(from->err, "Read"));
}

static enum stele_err fetch_source(struct stele_mirror_reader *reader, struct read *read)
{
    struct stele_request request = {.header.api = STELE_API_FETCH_MIRROR_SOURCE,
                                    .body.fetch_mirror_source = {.name = reader->mirror,
                                                                 .topic = reader->topic,
                                                                 .partition = reader->partition,
                                                                 .offset = read->offset,
                                                                 .max_bytes = READ_BYTES}};
    for (int64_t paused_ms = 0;;) {
        struct stele_waited waited = {.take = take_source, .error = &reader->error, .arg = read};
        (void)stele_client__pause(reader->client, stele_client__now_ms(reader->client) + reader->throttle_ms);
        paused_ms += reader->throttle_ms;
        read->throttle_ms = 0;
        const enum stele_err err = stele_client__wait_for(reader->client, &waited, &request);
        reader->throttle_ms = read->throttle_ms;
        if (err == STELE_OK || err == STELE_OFFSET_OUT_OF_RANGE || stele_err_class(err) == STELE_CLASS_FATAL ||
            read->throttle_ms <= 0 || paused_ms > THROTTLED_MS_MAX)
            return err;
    }
}

/* The leaders are looked up again only after a failure, because that costs as much as the topic has partitions. */
static enum stele_err fetch_copy(struct stele_mirror_reader *reader, struct read *read)
{
    struct stele_client *client = reader->client;
    struct stele_leaders *leaders = &reader->leaders;
    struct stele_fetch_partition wanted = {.partition = reader->partition,
                                           .fetch_offset = read->offset,
                                           .max_bytes = READ_BYTES,
                                           .last_fetched_epoch = -1,
                                           .log_start_offset = -1,
                                           .synced_offset = -1,
                                           .known_high_watermark = -1,
                                           .damaged_offset = -1,
                                           .doubted_offset = -1};
    struct stele_request request = {.header.api = STELE_API_FETCH,
                                    .body.fetch = {.replica_id = -1,
                                                   .max_bytes = READ_BYTES,
                                                   .isolation = STELE_READ_UNCOMMITTED,
                                                   .partitions = &wanted,
                                                   .partition_count = 1,
                                                   .cluster_id = "",
                                                   .replica_epoch = -1,
                                                   .session_epoch = -1,
                                                   .rack = ""}};
    struct stele_waited waited = {.take = take_copy, .error = &reader->error, .arg = read};
    if (reader->partition < leaders->count) {
        wanted.topic_id = leaders->topic_id;
        wanted.current_leader_epoch = stele_leaders__epoch(leaders, reader->partition);
        waited.node = stele_leaders__route(leaders, reader->partition);
    }
    if (waited.node != NULL) {
        const enum stele_err err = stele_client__wait_once(client, &waited, &request, stele_client__until_ms(client));
        if (err == STELE_OK || err == STELE_OFFSET_OUT_OF_RANGE)
            return err;
    }
    const struct stele_place place = {.topic = reader->topic,
                                      .partition = reader->partition,
                                      .topic_id = &wanted.topic_id,
                                      .leader_epoch = &wanted.current_leader_epoch};
    const enum stele_err err = stele_client__topic(client, reader->topic, leaders, &reader->error);
    return err != STELE_OK ? err : stele_client__wait_at_leader(client, &waited, &request, &place);
}

/* A refusal for an offset outside the log need not say where the log is. */
static enum stele_err find_bounds(struct stele_mirror_reader *reader, unsigned side, struct stele_batch_range *range)
{
    struct stele_source_view *view = NULL;
    struct stele_result result;
    if (side == STELE_SIDE_COPY) {
        result = stele_offset_at(reader->client, reader->topic, reader->partition, STELE_OFFSET_EARLIEST,
                                 &range->start_offset);
        if (result.code == 0)
            result = stele_offset_at(reader->client, reader->topic, reader->partition, STELE_OFFSET_LATEST,
                                     &range->end_offset);
    } else {
        result = stele_client__view_source(reader->client, reader->mirror, &reader->topic, 1, &view);
    }
    const struct stele_source_partition *found =
        view != NULL ? stele_source_view_partition(view, reader->topic, reader->partition) : NULL;
    if (view != NULL)
        result = stele_client__result(found != NULL ? found->err : STELE_UNKNOWN_TOPIC_OR_PARTITION, "");
    if (found != NULL)
        *range = (struct stele_batch_range){.start_offset = found->start_offset, .end_offset = found->end_offset};
    stele_answer_free(view);
    return result.code == 0 ? STELE_OK
                            : stele_error_set(&reader->error, (enum stele_err)result.code, "%s", result.text);
}

enum stele_err stele_mirror_reader_read(struct stele_mirror_reader *reader, unsigned side, int64_t offset,
                                        struct stele_batch_range *out_range)
{
    struct read read = {.frame = &reader->frames[side == STELE_SIDE_COPY], .offset = offset, .range = out_range};
    enum stele_err err = STELE_OK;
    stele_buf_unref(*read.frame);
    *read.frame = NULL;
    for (int attempt = 0; attempt < 2; attempt++) { /* the log may have grown over the offset since the refusal */
        err = side == STELE_SIDE_COPY ? fetch_copy(reader, &read) : fetch_source(reader, &read);
        if (err != STELE_OFFSET_OUT_OF_RANGE)
            return err;
        const bool is_told = out_range->start_offset >= 0 && out_range->end_offset >= 0;
        const enum stele_err bounds_err = is_told ? STELE_OK : find_bounds(reader, side, out_range);
        if (bounds_err != STELE_OK || offset < out_range->start_offset || offset >= out_range->end_offset)
            return bounds_err;
    }
    return stele_error_set(&reader->error, err, "it refuses offset %lld, which is inside its log", (long long)offset);
}

void stele_mirror_reader_deinit(struct stele_mirror_reader *reader)
{
    stele_leaders__free(&reader->leaders);
    stele_buf_unref(reader->frames[0]);
    stele_buf_unref(reader->frames[1]);
}
