/* Dead letters (KIP-1191). A record is stored as archiving, then its letter is produced with acks=all, and then it is
 * finished. The node writes with its own rights, so only the topic's prefix and flag protect other topics.
 *
 * A letter has only headers unless the group copies records. It has only headers too if the record is gone, cannot be
 * decoded or is too large for the topic; one more header then says so.
 *
 * The shard builds a batch of letters unless that means compressing it, or unpacking a large batch. A job then does. */
#include "base/check.h"
#include "base/guard.h"
#include "coordinator/share/letter_fault.h"
#include "node/metadata/share_config.h"
#include "node/partition/fetch_watch.h"
#include "node/share/share_partition.h"
#include "proto/record_batch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define HEADER_PREFIX "__dlq.errors."

enum {
    CHOSEN_MAX = 256,
    OWN_HEADERS = 8,
    BATCH_BYTES = 256 << 10,       /* after which a batch takes no further letter */
    UNPACKED_BYTES_MAX = 32 << 20, /* of a batch from which a job copies letters */
    TIMEOUT_MS = 10000,
    FIRST_RETRY_MS = 50,
    RETRY_DOUBLINGS_MAX = 6,
};

/* What the next batch holds. It shrinks while the topic finds it too large. SIZE_ONE is compressed as its record was,
 * and so is whatever comes from a large batch. */
enum letter_size { SIZE_MANY, SIZE_ONE, SIZE_HEADERS };

/* The batch that is being built. It has copies of all that may change on the shard while a job builds it. */
struct draft {
    struct stele_job job;
    struct stele_buf *source; /* begins with the batch of the first letter's record; NULL: none is copied */
    bool is_one;              /* at most the first letter lacks its record */
    bool is_in_job, copies_record;
    int64_t timestamp_ms;
    char topic[250];
    enum stele_err err;
    struct stele_buf *batch; /* the result, if `err` is OK */
};

struct share_letters {
    int64_t resets, write; /* of the partition; the write that stores the chosen records as archiving */
    int64_t offsets[CHOSEN_MAX];
    uint8_t states[CHOSEN_MAX], delivery_counts[CHOSEN_MAX];
    size_t count, first, end; /* those before `first` are done, and those from there to `end` are being sent */
    enum letter_size size;
    bool is_reading;
    struct stele_read_op read;
    struct draft draft;
    struct share_partition *partition;
    struct stele_partition_key target;
    char target_name[250];
    struct stele_routed_calls calls;
    int failures;                  /* in a row */
    int64_t retry_ms;              /* INT64_MAX: when the partition's watch fires */
    enum stele_letter_fault fault; /* of the last attempt */
    enum stele_err fault_err;
};

struct delivery {
    struct share_letters *letters;
    struct stele_produce_partition partition;
};

static void clear_draft(struct draft *draft)
{
    stele_buf_unref(draft->source);
    stele_buf_unref(draft->batch);
    *draft = (struct draft){.source = NULL};
}

void stele_share_letters_free(struct share_partition *partition)
{
    struct share_letters *letters = partition->letters;
    if (letters == NULL)
        return;
    STELE_ASSERT(!stele_share_letters_are_busy(partition) || partition->shard->node->is_freeing);
    stele_routed_calls_cancel(&letters->calls);
    clear_draft(&letters->draft);
    stele_share_read_release(partition->shard->env->mem, &letters->read);
    stele_mem_free(partition->shard->env->mem, letters);
    partition->letters = NULL;
}

bool stele_share_letters_are_busy(const struct share_partition *partition)
{
    const struct share_letters *letters = partition->letters;
    return letters != NULL && (letters->is_reading || letters->draft.is_in_job || letters->calls.count > 0);
}

bool stele_share_letters_report(const struct share_partition *partition, struct stele_share_progress *progress,
                                struct stele_arena *arena)
{
    const struct share_letters *letters = partition->letters;
    if (letters == NULL || letters->fault == STELE_LETTER_NO_CODE)
        return true;
    progress->message = STELE_LETTER_FAULT_TEXT;
    progress->letter_fault = (int32_t)letters->fault;
    progress->letter_code = letters->fault_err;
    progress->letter_topic = stele_arena_string(arena, letters->target_name, strlen(letters->target_name));
    return progress->letter_topic != NULL;
}

static int32_t archiving_count(const struct stele_share_window *window)
{
    return window->counts[STELE_SHARE_REJECTED] + window->counts[STELE_SHARE_EXHAUSTED];
}

void stele_share_letters_choose(struct share_partition *partition)
{
    const struct stele_share_window *window = &partition->window;
    STELE_ASSERT(partition->state == SHARE_ACTIVE && partition->store_calls.count == 0);
    if (partition->letters != NULL || archiving_count(window) == 0)
        return;
    struct share_letters *letters = stele_mem_alloc(partition->shard->env->mem, STELE_MEM_SHARES, sizeof(*letters));
    if (letters == NULL)
        return;
    partition->letters = letters;
    letters->partition = partition;
    letters->resets = partition->resets;
    letters->write = partition->writes_sent + 1;
    for (int32_t i = 0; i < window->cell_count && letters->count < CHOSEN_MAX; i++) {
        const struct stele_share_cell *cell = &window->cells[i];
        if (!stele_share_is_archiving(cell))
            continue;
        letters->states[letters->count] = cell->state;
        letters->delivery_counts[letters->count] = cell->delivery_count;
        letters->offsets[letters->count++] = cell->offset;
    }
    STELE_ASSERT((int64_t)letters->count == stele_min_i64(archiving_count(window), CHOSEN_MAX));
}

/* False also if a truncation has taken one of the chosen records. */
static bool has_work(const struct share_letters *letters)
{
    const struct share_partition *partition = letters->partition;
    return letters->resets == partition->resets && letters->first < letters->count &&
           stele_share_is_archiving(stele_share_window_cell(&partition->window, letters->offsets[letters->count - 1]));
}

static void back_off(struct share_letters *letters)
{
    const int doublings = (int)stele_min_i64(letters->failures++, RETRY_DOUBLINGS_MAX);
    letters->retry_ms = stele_env_mono_ms(letters->partition->shard->env) + (FIRST_RETRY_MS << doublings);
}

/* `detail` may be "". It goes only to the node's log, because it may name anything. */
static void fail(struct share_letters *letters, enum stele_letter_fault fault, enum stele_err err, const char *detail)
{
    struct share_partition *partition = letters->partition;
    char text[STELE_LETTER_TEXT_BYTES];
    STELE_ASSERT(letters->first < letters->count);
    if (letters->fault != fault)
        stele_trace(partition->shard->env, STELE_TRACE_DEAD_LETTER_FAILED, partition->group_id,
                    detail[0] != 0 ? detail : stele_letter_fault_text(fault, err, letters->target_name, text),
                    partition->key.number, letters->offsets[letters->first], 0);
    letters->fault = fault;
    letters->fault_err = err;
    STELE_METRIC_ADD(partition->shard->env->metrics, share_dead_letter_errors, 1);
    if (letters->size == SIZE_HEADERS) /* the repaired topic may take the whole record */
        letters->size = SIZE_ONE;
    back_off(letters);
}

/* Sending. */

static bool wants_retry(struct stele_routed_call *call, const struct stele_response *response)
{
    const struct stele_produce_response *produce = &response->body.produce;
    const enum stele_err err = produce->result_count == 1 ? produce->results[0].err : STELE_OK;
    if (err != STELE_NOT_LEADER_OR_FOLLOWER && err != STELE_UNKNOWN_TOPIC_ID)
        return false;
    (void)stele_error_set(&call->error, err, "%s", stele_err_text(err));
    return true;
}

static void archive(struct share_letters *letters, bool has_letters)
{
    struct share_partition *partition = letters->partition;
    STELE_ASSERT(letters->resets == partition->resets && letters->first < letters->end &&
                 letters->end <= letters->count);
    STELE_ASSERT(has_letters || !partition->window.rules.has_dead_letters); /* guarantee 4 */
    if (has_letters)
        STELE_METRIC_ADD(partition->shard->env->metrics, share_dead_letters, letters->end - letters->first);
    if (has_letters && letters->size == SIZE_HEADERS && partition->config.copies_record)
        stele_trace(partition->shard->env, STELE_TRACE_DEAD_LETTER_EMPTY, partition->group_id, letters->target_name,
                    partition->key.number, letters->offsets[letters->first], 0);
    for (; letters->first < letters->end; letters->first++)
        stele_share_window_archive(&partition->window, letters->offsets[letters->first], has_letters);
    letters->size = letters->size == SIZE_MANY ? SIZE_MANY : SIZE_ONE;
    letters->failures = 0;
    letters->fault = STELE_LETTER_NO_CODE;
}

static void produced(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct share_letters *letters = ((struct delivery *)stele_routed_call_data(call))->letters;
    const struct stele_produce_response *response = answer != NULL ? &answer->response->body.produce : NULL;
    const struct stele_produce_result *result =
        response != NULL && response->result_count == 1 ? response->results : NULL;
    stele_share_turn_soon(letters->partition);
    if (letters->resets != letters->partition->resets)
        return;
    if (result == NULL)
        fail(letters, STELE_LETTER_NOT_WRITTEN, call->error.err != STELE_OK ? call->error.err : STELE_CORRUPT,
             call->error.err != STELE_OK ? call->error.text : "the response has no result");
    else if (result->err == STELE_OK || !STELE_GUARD(1116))
        archive(letters, true);
    else if ((result->err == STELE_MESSAGE_TOO_LARGE || result->err == STELE_RECORD_LIST_TOO_LARGE) &&
             letters->size != SIZE_HEADERS)
        letters->size++;
    else
        fail(letters, STELE_LETTER_NOT_WRITTEN, result->err, result->message);
}

static enum stele_err send_batch(struct share_letters *letters, struct stele_buf *batch)
{
    STELE_ASSERT(letters->calls.count == 0 && letters->first < letters->end);
    STELE_ASSERT(letters->write <= letters->partition->writes_committed); /* the records are stored as archiving */
    struct stele_routed_call *call =
        stele_routed_call_new(letters->partition->shard, STELE_MEM_COORDINATOR, sizeof(struct delivery));
    if (call == NULL)
        return STELE_NO_MEMORY;
    struct delivery *delivery = stele_routed_call_data(call);
    *delivery = (struct delivery){letters, {letters->target.topic_id, letters->target.number, (uint32_t)batch->count}};
    call->request.header.api = STELE_API_PRODUCE;
    call->request.body.produce = (struct stele_produce_request){
        .acks = -1, .timeout_ms = TIMEOUT_MS, .partitions = &delivery->partition, .partition_count = 1};
    call->records = stele_buf_ref(batch);
    call->target = (struct stele_target){.kind = STELE_TARGET_LEADER, .partition = letters->target};
    call->lane = STELE_LANE_LETTERS;
    call->timeout_ms = TIMEOUT_MS;
    call->wants_retry = wants_retry;
    call->done = produced;
    stele_routed_call_send(call, &letters->calls);
    return STELE_OK;
}

/* Building. Of the partition, this reads only what is constant. */

static struct stele_header_in text_header(const char *key, const char *value)
{
    return (struct stele_header_in){key, value, (int32_t)strlen(key), (int32_t)strlen(value)};
}

/* Keeps the record's own headers, except those of an earlier letter. Returns how many. */
static int32_t copy_headers(const struct stele_record *record, struct stele_header_in *out)
{
    const size_t prefix_bytes = strlen(HEADER_PREFIX);
    struct stele_record_header header;
    int32_t count = 0;
    for (size_t pos = 0; stele_record_header_next(record, &pos, &header);)
        if ((size_t)header.key_bytes < prefix_bytes || memcmp(header.key, HEADER_PREFIX, prefix_bytes) != 0)
            out[count++] =
                (struct stele_header_in){(const char *)header.key, header.value, header.key_bytes, header.value_bytes};
    return count;
}

/* Adds the letter for offsets[end]. `record` is NULL for one with only headers. */
static enum stele_err add_letter(struct share_letters *letters, struct stele_batch_builder *builder,
                                 const struct stele_record *record)
{
    const struct share_partition *partition = letters->partition;
    const struct stele_shard *shard = partition->shard;
    STELE_ASSERT(letters->end < letters->count);
    const size_t at = letters->end++;
    const struct stele_record none = {.key = NULL};
    const struct stele_record *from = record != NULL ? record : &none;
    struct stele_header_in *headers =
        stele_mem_array(shard->env->mem, STELE_MEM_REQUEST, (size_t)from->header_count + OWN_HEADERS, sizeof(*headers));
    if (headers == NULL)
        return STELE_NO_MEMORY;
    char number_text[12], offset_text[21], count_text[4], id_text[STELE_UUID_TEXT_BYTES];
    (void)snprintf(number_text, sizeof(number_text), "%" PRId32, partition->key.number);
    (void)snprintf(offset_text, sizeof(offset_text), "%" PRId64, letters->offsets[at]);
    (void)snprintf(count_text, sizeof(count_text), "%d", letters->delivery_counts[at]);
    int32_t count = record != NULL ? copy_headers(record, headers) : 0;
    headers[count++] = text_header(HEADER_PREFIX "topic", letters->draft.topic);
    headers[count++] = text_header(HEADER_PREFIX "partition", number_text);
    headers[count++] = text_header(HEADER_PREFIX "offset", offset_text);
    headers[count++] = text_header(HEADER_PREFIX "group", partition->group_id);
    headers[count++] = text_header(HEADER_PREFIX "delivery.count", count_text);
    headers[count++] = text_header(HEADER_PREFIX "message", letters->states[at] == STELE_SHARE_REJECTED
                                                                ? "Offset rejected by client."
                                                                : "Offset delivery count exceeded the threshold.");
    if (from->key == NULL && from->value == NULL) { /* a later topic of this name has other records at the offset */
        stele_uuid_text(&partition->key.topic_id, id_text);
        headers[count++] = text_header(HEADER_PREFIX "topic.id", id_text);
    }
    if (record == NULL && letters->draft.copies_record)
        headers[count++] = text_header(HEADER_PREFIX "copy.omitted",
                                       letters->size == SIZE_HEADERS
                                           ? "The record is too large for max.message.bytes of the dead letter topic."
                                           : "The record was deleted or cannot be decoded.");
    const struct stele_record_in letter = {letters->draft.timestamp_ms, from->key, from->value, from->key_bytes,
                                           from->value_bytes,           headers,   count};
    const enum stele_err err = stele_batch_builder_add(builder, &letter);
    stele_mem_free(shard->env->mem, headers);
    return err;
}

static bool takes_more(const struct share_letters *letters, const struct stele_batch_builder *builder)
{
    return letters->end == letters->first || (letters->end < letters->count && letters->size == SIZE_MANY &&
                                              stele_batch_builder_bytes(builder) < BATCH_BYTES);
}

/* Adds the letters whose records are in this batch of the log, as long as they follow each other.
 * Errors: TOO_LARGE (it needs a job), NO_MEMORY. */
static enum stele_err add_copies(struct share_letters *letters, struct stele_batch_builder *builder,
                                 const struct stele_buf *source)
{
    struct stele_batch_header header;
    struct stele_record_walker walker;
    const size_t bytes = source->count >= STELE_BATCH_HEADER_BYTES ? (size_t)stele_batch_size(source->bytes) : 0;
    if (bytes > source->count || stele_batch_check(source->bytes, bytes, &header) != STELE_OK ||
        (header.attributes & STELE_BATCH_CONTROL) != 0)
        return STELE_OK;
    const bool may_be_large = letters->draft.is_in_job || !STELE_GUARD(1433);
    enum stele_err err = stele_record_walker_init(&walker, source->mem, source->bytes, bytes,
                                                  may_be_large ? UNPACKED_BYTES_MAX : SHARE_SHARD_UNPACKED_BYTES);
    if (err == STELE_INVALID_RECORD && !may_be_large)
        return STELE_TOO_LARGE;
    if (err != STELE_OK)
        return err == STELE_NO_MEMORY ? err : STELE_OK;
    for (struct stele_record record;
         err == STELE_OK && takes_more(letters, builder) && stele_record_next(&walker, &record) == STELE_OK;)
        if (record.offset == letters->offsets[letters->end])
            err = add_letter(letters, builder, &record);
    stele_record_walker_deinit(&walker);
    return err;
}

static enum stele_codec codec_of(const struct stele_buf *source)
{
    struct stele_batch_header header;
    if (source == NULL || stele_batch_header_read(source->bytes, source->count, &header) != STELE_OK)
        return STELE_CODEC_NONE;
    const int codec = header.attributes & STELE_BATCH_CODEC_MASK;
    return codec <= STELE_CODEC_ZSTD ? (enum stele_codec)codec : STELE_CODEC_NONE;
}

/* Builds the next letters, at least one. A job's memory has the tag CODEC, which leaves room for clients' requests. */
static void build(struct stele_job *job)
{
    struct share_letters *letters = STELE_CONTAINER_OF(job, struct share_letters, draft.job);
    struct draft *draft = &letters->draft;
    const struct stele_batch_options options = {.codec = draft->is_in_job ? codec_of(draft->source) : STELE_CODEC_NONE,
                                                .codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = STELE_NO_PRODUCER_ID,
                                                .producer_epoch = -1,
                                                .base_sequence = STELE_NO_SEQUENCE};
    struct stele_batch_builder *builder = stele_batch_builder_new_tagged(
        letters->partition->shard->env->mem, draft->is_in_job ? STELE_MEM_CODEC : STELE_MEM_REQUEST, &options);
    enum stele_err err = builder != NULL ? STELE_OK : STELE_NO_MEMORY;
    letters->end = letters->first;
    if (err == STELE_OK && draft->source != NULL)
        err = add_copies(letters, builder, draft->source);
    while (err == STELE_OK && (draft->is_one ? letters->end == letters->first : takes_more(letters, builder)))
        err = add_letter(letters, builder, NULL);
    draft->err = err == STELE_OK ? stele_batch_builder_finish(builder, &draft->batch) : err;
    stele_batch_builder_free(builder);
}

/* Attempts. */

static void send_draft(struct share_letters *letters)
{
    const struct draft *draft = &letters->draft;
    const enum stele_err err = draft->err == STELE_OK ? send_batch(letters, draft->batch) : draft->err;
    if (err != STELE_OK)
        fail(letters, STELE_LETTER_NOT_BUILT, err, "");
}

static void built(struct stele_job *job)
{
    struct share_letters *letters = STELE_CONTAINER_OF(job, struct share_letters, draft.job);
    if (has_work(letters))
        send_draft(letters);
    clear_draft(&letters->draft);
    stele_share_turn_soon(letters->partition);
}

/* Takes over `source`. See struct draft for both arguments. */
static void send_letters(struct share_letters *letters, struct stele_buf *source, bool is_one)
{
    struct share_partition *partition = letters->partition;
    struct stele_shard *shard = partition->shard;
    struct draft *draft = &letters->draft;
    const struct stele_metadata_topic *topic =
        stele_metadata_view_topic_of(stele_shard_view(shard), &partition->key.topic_id);
    STELE_ASSERT(!draft->is_in_job && draft->source == NULL && draft->batch == NULL);
    *draft = (struct draft){.job = {.work = build, .done = built},
                            .source = source,
                            .is_one = is_one,
                            .copies_record = partition->config.copies_record,
                            .timestamp_ms = stele_node_clock(shard->node, shard->env).timestamp_ms};
    (void)snprintf(draft->topic, sizeof(draft->topic), "%s", topic != NULL ? topic->name : "");
    if (topic == NULL)
        draft->err = STELE_UNKNOWN_TOPIC_ID;
    else if (letters->size == SIZE_ONE && codec_of(source) != STELE_CODEC_NONE)
        draft->err = STELE_TOO_LARGE;
    else
        build(&draft->job);
    if (draft->err == STELE_TOO_LARGE) {
        draft->is_in_job = true;
        stele_share_start_job(partition, &draft->job);
        return;
    }
    send_draft(letters);
    clear_draft(draft);
}

static void read_done(struct stele_op *op)
{
    struct share_letters *letters = STELE_CONTAINER_OF(op, struct share_letters, read.op);
    struct share_partition *partition = letters->partition;
    const bool is_gone = op->err == STELE_OFFSET_OUT_OF_RANGE || op->err == STELE_DAMAGED_RANGE ||
                         letters->read.offset > letters->offsets[letters->first];
    const char *failure = stele_share_read_failure(&letters->read);
    struct stele_buf *source = NULL;
    enum stele_err err = is_gone ? STELE_OK : op->err;
    STELE_ASSERT(letters->is_reading);
    letters->is_reading = false;
    if (letters->read.remote_wait == 0 || !has_work(letters))
        letters->retry_ms = 0;
    if (!has_work(letters)) {
        err = STELE_OK;
    } else if (!is_gone && op->err == STELE_OK && letters->read.slice.bytes == 0) {
        if (letters->read.remote_wait == 0 || !STELE_GUARD(1485))
            back_off(letters);
    } else {
        if (!is_gone && op->err == STELE_OK)
            err = stele_share_read_copy(&letters->read, &source);
        if (err == STELE_OK)
            send_letters(letters, source, true);
    }
    if (err != STELE_OK)
        fail(letters, failure[0] != 0 ? STELE_LETTER_NO_BUCKET : STELE_LETTER_NOT_BUILT, err, "");
    stele_share_read_release(partition->shard->env->mem, &letters->read);
    stele_share_turn_soon(partition);
}

static enum stele_letter_fault find_target(struct share_letters *letters)
{
    const struct share_partition *partition = letters->partition;
    const char *name = partition->config.dead_letter_topic;
    const char *prefix = partition->shard->node->share_limits.dead_letter_prefix;
    const struct stele_group_offset source = {.topic_id = partition->key.topic_id};
    const enum stele_letters_cause cause = stele_share_letters_cause(partition->shard, name, &source, 1);
    const struct stele_metadata_topic *topic = stele_metadata_view_topic(stele_shard_view(partition->shard), name);
    if (strcmp(letters->target_name, name) != 0) /* the fault was another topic's */
        letters->fault = STELE_LETTER_NO_CODE;
    (void)snprintf(letters->target_name, sizeof(letters->target_name), "%s", name);
    if (strncmp(name, prefix, strlen(prefix)) != 0 || strncmp(name, "__", 2) == 0)
        return STELE_LETTER_BAD_NAME;
    if (topic == NULL || cause == STELE_LETTERS_MISSING)
        return STELE_LETTER_NO_TOPIC;
    if (cause == STELE_LETTERS_NOT_ENABLED && STELE_GUARD(1117))
        return STELE_LETTER_NOT_ENABLED;
    if (cause == STELE_LETTERS_OWN_TOPIC)
        return STELE_LETTER_OWN_TOPIC;
    letters->target =
        (struct stele_partition_key){topic->topic_id, partition->key.number % (int32_t)topic->partition_count};
    return STELE_LETTER_NO_CODE;
}

static void attempt(struct share_letters *letters)
{
    STELE_ASSERT(has_work(letters) && !stele_share_letters_are_busy(letters->partition));
    struct share_partition *partition = letters->partition;
    enum stele_letter_fault fault;
    if (!partition->window.rules.has_dead_letters) { /* the group has given them up */
        letters->end = letters->count;
        archive(letters, false);
        stele_share_turn_soon(partition);
    } else if ((fault = find_target(letters)) != STELE_LETTER_NO_CODE) {
        fail(letters, fault, STELE_OK, "");
    } else if (partition->config.copies_record && letters->size != SIZE_HEADERS) {
        letters->read = stele_share_read_op(partition, letters->offsets[letters->first], 1, read_done);
        letters->read.watch = partition->watch;
        partition->watch->awaits_load = letters->is_reading = true;
        letters->retry_ms = INT64_MAX;
        stele_op_submit(&letters->read.op);
    } else {
        send_letters(letters, NULL, false);
    }
}

bool stele_share_letters_wake(struct share_partition *partition)
{
    if (partition->letters == NULL || partition->letters->retry_ms != INT64_MAX)
        return false;
    partition->letters->retry_ms = 0;
    return true;
}

int64_t stele_share_letters_advance(struct share_partition *partition)
{
    struct share_letters *letters = partition->letters;
    if (stele_share_letters_are_busy(partition))
        return INT64_MAX;
    if (letters == NULL || !has_work(letters)) {
        stele_share_letters_free(partition);
        partition->is_dirty |= partition->state == SHARE_ACTIVE && archiving_count(&partition->window) > 0;
        return INT64_MAX;
    }
    if (letters->write > partition->writes_committed)
        return INT64_MAX;
    const int64_t now_ms = stele_env_mono_ms(partition->shard->env);
    if (now_ms >= letters->retry_ms)
        attempt(letters);
    return stele_share_letters_are_busy(partition) || now_ms >= letters->retry_ms ? INT64_MAX : letters->retry_ms;
}
