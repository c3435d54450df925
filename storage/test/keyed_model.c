#include "storage/test/keyed_model.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/log/log_compaction.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST_TRANSACTIONAL = 3, RANDOM_RECORDS_MAX = 40 };

void keyed_init(struct keyed_model *model, uint64_t seed)
{
    *model = (struct keyed_model){.keys = KEYED_KEYS, .value_bytes_max = 30};
    stele_test_mem_init(&model->mem);
    stele_prng_init(&model->prng, seed, 7);
}

void keyed_deinit(struct keyed_model *model)
{
    free(model->batches);
    free(model->records);
}

static bool chance(struct keyed_model *model, uint64_t n, uint64_t of)
{
    return stele_prng_chance(&model->prng, n, of);
}

static bool has_flag(const struct keyed_batch *batch, int flag)
{
    return (batch->header.attributes & flag) != 0;
}

static uint32_t digest_of(const struct stele_record *record)
{
    int64_t numbers[] = {record->timestamp, record->sequence, record->key == NULL ? -1 : record->key_bytes,
                         record->value == NULL ? -1 : record->value_bytes, record->header_count};
    uint32_t crc = stele_crc32c(0, numbers, sizeof(numbers));
    if (record->key != NULL)
        crc = stele_crc32c(crc, record->key, (size_t)record->key_bytes);
    if (record->value != NULL)
        crc = stele_crc32c(crc, record->value, (size_t)record->value_bytes);
    return stele_crc32c(crc, record->headers, record->headers_bytes);
}

/* --- appends --- */

static void *with_room(void *items, int count, size_t item_bytes)
{
    void *larger = (count & (count - 1)) == 0 ? realloc(items, ((size_t)count * 2 + 1) * item_bytes) : items;
    STELE_ASSERT(larger != NULL);
    return larger;
}

static int64_t now_ms(const struct stele_log *log)
{
    return stele_env_wall_ms(stele_log_segment(log, 0)->env);
}

static enum stele_err put(struct keyed_model *model, struct stele_log *log, struct stele_batch_builder *builder,
                          const char *letters, bool is_commit)
{
    struct stele_buf *buf = NULL;
    struct stele_record_walker walker;
    struct stele_record record;
    STELE_ASSERT(stele_batch_builder_finish(builder, &buf) == STELE_OK);
    stele_batch_builder_free(builder);
    STELE_ASSERT(stele_record_walker_init(&walker, &model->mem.mem, buf->bytes, buf->count, INT32_MAX) == STELE_OK);
    model->batches = with_room(model->batches, model->batch_count, sizeof(*model->batches));
    model->batches[model->batch_count] = (struct keyed_batch){.header = walker.header,
                                                              .first_record = model->record_count,
                                                              .appended_ms = now_ms(log),
                                                              .is_commit = is_commit};
    while (stele_record_next(&walker, &record) == STELE_OK) {
        model->records = with_room(model->records, model->record_count, sizeof(*model->records));
        model->records[model->record_count++] = (struct keyed_record){
            .offset = record.offset, .batch = model->batch_count, .letter = *letters++, .digest = digest_of(&record)};
    }
    model->batch_count++;
    stele_record_walker_deinit(&walker);
    struct stele_appended appended;
    struct stele_append append = {
        .bytes = buf->bytes, .count = buf->count, .origin = STELE_ORIGIN_REPLICATION, .leader_epoch = model->epoch};
    enum stele_err err = stele_log_append(log, &append, &appended);
    stele_buf_unref(buf);
    return err;
}

/* The producer's last batch, markers included or not; NULL: none. */
static const struct keyed_batch *last_of(const struct keyed_model *model, int64_t producer, bool with_markers)
{
    for (int i = model->batch_count - 1; i >= 0; i--) {
        const struct keyed_batch *batch = &model->batches[i];
        if (batch->header.producer_id == producer && (with_markers || !has_flag(batch, STELE_BATCH_CONTROL)))
            return batch;
    }
    return NULL;
}

static bool is_in_txn(const struct keyed_model *model, int producer)
{
    const struct keyed_batch *last = producer < FIRST_TRANSACTIONAL ? NULL : last_of(model, producer, true);
    return last != NULL && !has_flag(last, STELE_BATCH_CONTROL);
}

static struct stele_batch_options options_of(const struct keyed_model *model, const struct stele_log *log, int producer)
{
    const struct keyed_batch *last = producer == 0 ? NULL : last_of(model, producer, false);
    int32_t sequence = last == NULL ? 0 : last->header.base_sequence + last->header.record_count;
    return (struct stele_batch_options){.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                        .base_offset = stele_log_end_offset(log),
                                        .partition_leader_epoch = model->epoch,
                                        .producer_id = producer == 0 ? -1 : producer,
                                        .producer_epoch = producer == 0 ? -1 : 0,
                                        .base_sequence = producer == 0 ? -1 : sequence,
                                        .attributes = producer >= FIRST_TRANSACTIONAL ? STELE_BATCH_TRANSACTIONAL : 0,
                                        .log_append_time = now_ms(log)};
}

static void add_record(struct keyed_model *model, struct stele_batch_builder *builder, char letter, int64_t wall_ms)
{
    static const struct stele_header_in headers[] = {{"trace", "t-1", 5, 3}, {"null", NULL, 4, 0}};
    int key = tolower(letter) - 'a';
    char key_text[KEYED_KEYS];
    memset(key_text, 'k', sizeof(key_text)); /* keys are prefixes of each other, and key a is empty */
    int32_t value_bytes = (int32_t)stele_prng_range(&model->prng, 0, model->value_bytes_max);
    char *value = malloc((size_t)value_bytes + 1);
    STELE_ASSERT(value != NULL);
    for (int32_t i = 0; i < value_bytes; i++)
        value[i] = (char)('a' + stele_prng_below(&model->prng, 8));
    bool is_tombstone = isupper(letter) != 0;
    struct stele_record_in record = {.timestamp = wall_ms - stele_prng_range(&model->prng, 0, 99),
                                     .key = letter == '.' ? NULL : key_text,
                                     .key_bytes = letter == '.' ? 0 : key,
                                     .value = is_tombstone ? NULL : value,
                                     .value_bytes = is_tombstone ? 0 : value_bytes,
                                     .headers = headers,
                                     .header_count = chance(model, 1, 4) ? 2 : 0};
    STELE_ASSERT(stele_batch_builder_add(builder, &record) == STELE_OK);
    free(value);
}

enum stele_err keyed_append(struct keyed_model *model, struct stele_log *log, const struct keyed_spec *spec)
{
    struct stele_batch_options options = options_of(model, log, spec->producer);
    options.codec = spec->codec;
    options.base_offset += spec->gap;
    if (spec->is_log_append_time)
        options.attributes |= STELE_BATCH_LOG_APPEND_TIME;
    if (spec->gap > 0) {
        struct stele_compaction state = *stele_log_compaction(log);
        state.gaps_below = options.base_offset;
        enum stele_err err = stele_log_compaction_set(log, &state);
        if (err != STELE_OK)
            return err;
    }
    struct stele_batch_builder *builder = stele_batch_builder_new(&model->mem.mem, &options);
    STELE_ASSERT(builder != NULL);
    for (const char *letter = spec->records; *letter != 0; letter++)
        add_record(model, builder, *letter, now_ms(log));
    return put(model, log, builder, spec->records, false);
}

enum stele_err keyed_end_txn(struct keyed_model *model, struct stele_log *log, int producer, bool is_commit)
{
    uint8_t key[4] = {0, 0, 0, is_commit ? STELE_CONTROL_COMMIT : STELE_CONTROL_ABORT}, value[6] = {0, 0, 0, 0, 0, 1};
    struct stele_record_in record = {
        .timestamp = now_ms(log), .key = key, .value = value, .key_bytes = sizeof(key), .value_bytes = sizeof(value)};
    struct stele_batch_options options = options_of(model, log, producer);
    options.attributes |= STELE_BATCH_CONTROL;
    options.base_sequence = -1;
    struct stele_batch_builder *builder = stele_batch_builder_new(&model->mem.mem, &options);
    STELE_ASSERT(builder != NULL && stele_batch_builder_add(builder, &record) == STELE_OK);
    return put(model, log, builder, "!", is_commit);
}

enum stele_err keyed_append_random(struct keyed_model *model, struct stele_log *log)
{
    char letters[RANDOM_RECORDS_MAX + 1] = {0};
    model->epoch += chance(model, 1, 25);
    int producer = chance(model, 1, 2) ? 0 : (int)stele_prng_below(&model->prng, KEYED_PRODUCERS);
    if (is_in_txn(model, producer) && chance(model, 2, 3))
        return keyed_end_txn(model, log, producer, chance(model, 1, 2));
    int64_t count = stele_prng_range(&model->prng, 1, chance(model, 1, 20) ? RANDOM_RECORDS_MAX : 4);
    for (int i = 0; i < count; i++) {
        uint64_t key = stele_prng_below(&model->prng, 1 + stele_prng_below(&model->prng, (uint64_t)model->keys));
        letters[i] = (char)(chance(model, 1, 40) ? '.' : (chance(model, 1, 5) ? 'A' : 'a') + key);
    }
    struct keyed_spec spec = {.records = letters, .producer = producer, .is_log_append_time = chance(model, 1, 10)};
    if (chance(model, 1, 5))
        spec.codec = (enum stele_codec)stele_prng_below(&model->prng, STELE_CODEC_COUNT);
    return keyed_append(model, log, &spec);
}

enum stele_err keyed_end_all(struct keyed_model *model, struct stele_log *log)
{
    enum stele_err err = STELE_OK;
    for (int producer = FIRST_TRANSACTIONAL; producer < KEYED_PRODUCERS && err == STELE_OK; producer++) {
        if (is_in_txn(model, producer))
            err = keyed_end_txn(model, log, producer, chance(model, 1, 2));
    }
    return err;
}

void keyed_adopt(struct keyed_model *model, const struct stele_log *log)
{
    while (model->batch_count > 0 &&
           model->batches[model->batch_count - 1].header.base_offset >= stele_log_end_offset(log))
        model->record_count = model->batches[--model->batch_count].first_record;
}

/* --- oracles --- */

static const char *violated(struct keyed_model *model, const char *oracle, int64_t offset)
{
    (void)snprintf(model->text, sizeof(model->text), "%s: offset %lld", oracle, (long long)offset);
    return model->text;
}

static void decide_transactions(struct keyed_model *model)
{
    const struct keyed_batch *markers[KEYED_PRODUCERS] = {NULL};
    for (int i = model->batch_count - 1; i >= 0; i--) {
        struct keyed_batch *batch = &model->batches[i];
        batch->is_present = false;
        if (has_flag(batch, STELE_BATCH_CONTROL)) {
            markers[batch->header.producer_id] = batch;
        } else if (has_flag(batch, STELE_BATCH_TRANSACTIONAL)) {
            const struct keyed_batch *marker = markers[batch->header.producer_id];
            batch->is_undecided = marker == NULL;
            batch->is_aborted = marker != NULL && !marker->is_commit;
        }
    }
    for (int i = 0; i < model->record_count; i++)
        model->records[i].is_present = false;
}

static bool is_same_batch(const struct stele_batch_header *found, const struct stele_batch_header *appended)
{
    int ignored = STELE_BATCH_DELETE_HORIZON | (found->record_count == 0 ? STELE_BATCH_CODEC_MASK : 0);
    return found->base_offset == appended->base_offset && found->last_offset_delta == appended->last_offset_delta &&
           found->partition_leader_epoch == appended->partition_leader_epoch &&
           found->producer_id == appended->producer_id && found->producer_epoch == appended->producer_epoch &&
           found->base_sequence == appended->base_sequence &&
           (found->attributes & ~ignored) == (appended->attributes & ~ignored);
}

static const char *meet_records(struct keyed_model *model, const struct keyed_batch *batch, const uint8_t *bytes,
                                size_t count)
{
    struct stele_record_walker walker;
    struct stele_record record;
    enum stele_err err = stele_record_walker_init(&walker, &model->mem.mem, bytes, count, INT32_MAX);
    int64_t base_offset = batch->header.base_offset, next_offset = base_offset, max_timestamp = -1;
    if (err != STELE_OK)
        return violated(model, "a batch does not decompress", base_offset);
    while ((err = stele_record_next(&walker, &record)) == STELE_OK && record.offset >= next_offset &&
           record.offset <= stele_batch_last_offset(&batch->header)) {
        struct keyed_record *expected = &model->records[batch->first_record + (record.offset - base_offset)];
        if (expected->digest != digest_of(&record))
            break;
        expected->is_present = true;
        next_offset = record.offset + 1;
        max_timestamp = stele_max_i64(max_timestamp, record.timestamp);
    }
    stele_record_walker_deinit(&walker);
    if (err != STELE_END)
        return violated(model, "a record is not as it was appended", next_offset);
    if (walker.header.record_count == 0 ? walker.header.max_timestamp > batch->header.max_timestamp
                                        : walker.header.max_timestamp != max_timestamp)
        return violated(model, "a batch has the wrong max timestamp", base_offset);
    return NULL;
}

static const char *check_aborted(struct keyed_model *model, struct stele_log *log, const struct keyed_batch *batch,
                                 const struct stele_slice *slice)
{
    struct stele_aborted_txn *txns = NULL;
    size_t count = 0;
    bool is_listed = false;
    int64_t offset = batch->header.base_offset;
    if (stele_log_aborted(log, offset, slice, &txns, &count) != STELE_OK)
        return violated(model, "the aborted transactions cannot be read", offset);
    for (size_t i = 0; i < count; i++)
        is_listed |= txns[i].producer_id == batch->header.producer_id &&
                     txns[i].first_offset <= stele_batch_last_offset(&batch->header) && txns[i].last_offset > offset;
    stele_mem_free(stele_log_segment(log, 0)->env->mem, txns);
    return is_listed == batch->is_aborted ? NULL : violated(model, "the transaction index is wrong", offset);
}

/* The slice holds one batch. `inout_at` is the model's batch from which to look for it. */
static const char *meet_batch(struct keyed_model *model, struct stele_log *log, const struct stele_slice *slice,
                              int *inout_at)
{
    struct stele_file *file = NULL;
    struct stele_batch_header header;
    uint8_t *bytes = malloc(slice->bytes);
    STELE_ASSERT(bytes != NULL && stele_cached_file_pin(slice->file, &file) == STELE_OK);
    bool is_valid = stele_file_read(file, bytes, slice->bytes, slice->pos) == STELE_OK &&
                    stele_batch_check(bytes, slice->bytes, &header) == STELE_OK;
    stele_cached_file_unpin(slice->file);
    while (*inout_at < model->batch_count - 1 && model->batches[*inout_at].header.base_offset < slice->base_offset)
        ++*inout_at;
    struct keyed_batch *batch = &model->batches[*inout_at];
    const char *failure = is_valid && is_same_batch(&header, &batch->header)
                              ? meet_records(model, batch, bytes, slice->bytes)
                              : violated(model, "a batch is not as it was appended", slice->base_offset);
    free(bytes);
    batch->is_present = true;
    if (failure == NULL && header.record_count > 0 &&
        (header.attributes & (STELE_BATCH_TRANSACTIONAL | STELE_BATCH_CONTROL)) == STELE_BATCH_TRANSACTIONAL)
        failure = check_aborted(model, log, batch, slice);
    return failure;
}

static const char *read_log(struct keyed_model *model, struct stele_log *log)
{
    struct stele_read read = {
        .offset = stele_log_start_offset(log), .bound = stele_log_end_offset(log), .max_bytes = 1, .min_one = true};
    const char *failure = NULL;
    for (int at = 0; read.offset < read.bound && failure == NULL;) {
        struct stele_slice slice;
        if (stele_log_read(log, &read, &slice) != STELE_OK || slice.bytes == 0)
            return violated(model, "a reader does not reach the end of the log", read.offset);
        failure = meet_batch(model, log, &slice, &at);
        stele_slice_release(&slice);
        read.offset = stele_batch_last_offset(&model->batches[at].header) + 1;
    }
    return failure;
}

static bool is_released(const struct keyed_model *model, const struct stele_log *log, const struct keyed_record *record)
{
    return record->offset < stele_min_i64(model->horizon_max, stele_log_compaction(log)->tombstone_horizon) &&
           model->trusted_ms - model->batches[record->batch].appended_ms >= stele_log_config(log)->delete_retention_ms;
}

/* From the newest record to the oldest. */
static const char *check_keys(struct keyed_model *model, const struct stele_log *log)
{
    const struct stele_compaction *state = stele_log_compaction(log);
    bool is_superseded[KEYED_KEYS] = {false}, is_cleaned[KEYED_KEYS] = {false}, is_deleted[KEYED_KEYS] = {false};
    for (int i = model->record_count - 1; i >= 0 && model->records[i].offset >= stele_log_start_offset(log); i--) {
        const struct keyed_record *record = &model->records[i];
        const struct keyed_batch *batch = &model->batches[record->batch];
        if (!record->is_present && record->offset >= state->gaps_below)
            return violated(model, "a record is missing above gaps_below", record->offset);
        if (record->letter == '!') {
            if (!record->is_present && !is_released(model, log, record))
                return violated(model, "a marker was removed early", record->offset);
            continue;
        }
        if (record->letter == '.' || batch->is_aborted) {
            if (record->is_present && record->offset < state->cleaned_offset)
                return violated(model, "a keyless or aborted record was not removed", record->offset);
            continue;
        }
        int key = tolower(record->letter) - 'a';
        if (record->is_present && is_deleted[key])
            return violated(model, "a deleted key has returned", record->offset);
        if (record->is_present && is_cleaned[key])
            return violated(model, "a superseded record was not removed", record->offset);
        if (!record->is_present && !is_superseded[key]) {
            if (isupper(record->letter) == 0)
                return violated(model, "the latest value of a key is gone", record->offset);
            if (!is_released(model, log, record))
                return violated(model, "a tombstone was removed early", record->offset);
            is_deleted[key] = true;
        }
        is_superseded[key] |= !batch->is_undecided && record->offset < state->gaps_below;
        is_cleaned[key] |= record->offset < state->cleaned_offset && (record->is_present || !model->has_been_full);
    }
    return NULL;
}

static const char *check_batches(struct keyed_model *model, const struct stele_log *log)
{
    bool has_data[KEYED_PRODUCERS] = {false};
    for (int i = 0; i < model->batch_count; i++) {
        const struct keyed_batch *batch = &model->batches[i];
        const struct stele_batch_header *header = &batch->header;
        if (header->base_offset < stele_log_start_offset(log))
            continue;
        bool bounds_epoch = i == 0 || i == model->batch_count - 1 ||
                            batch[-1].header.partition_leader_epoch != batch[1].header.partition_leader_epoch;
        if (!batch->is_present && bounds_epoch)
            return violated(model, "the first or last batch of a leader epoch is gone", header->base_offset);
        if (header->producer_id < 0)
            continue;
        if (!batch->is_present && batch == last_of(model, header->producer_id, false))
            return violated(model, "the last batch of a producer is gone", header->base_offset);
        bool is_marker = has_flag(batch, STELE_BATCH_CONTROL);
        if (is_marker && has_data[header->producer_id] && !model->records[batch->first_record].is_present)
            return violated(model, "a marker went before its data", header->base_offset);
        has_data[header->producer_id] = !is_marker && (has_data[header->producer_id] || batch->is_present);
    }
    return NULL;
}

const char *keyed_check(struct keyed_model *model, struct stele_log *log)
{
    STELE_ASSERT(model != NULL);
    if (stele_log_damage_offset(log) >= 0)
        return violated(model, "the log is damaged", stele_log_damage_offset(log));
    decide_transactions(model);
    const char *failure = read_log(model, log);
    if (failure == NULL)
        failure = check_keys(model, log);
    return failure != NULL ? failure : check_batches(model, log);
}

const char *keyed_text(struct keyed_model *model)
{
    FILE *out = fmemopen(model->text, sizeof(model->text), "w");
    STELE_ASSERT(out != NULL);
    (void)fputc(' ', out);
    for (const struct keyed_batch *batch = model->batches; batch < model->batches + model->batch_count; batch++) {
        long before = ftell(out);
        for (int i = 0; i < batch->header.record_count; i++) {
            const struct keyed_record *record = &model->records[batch->first_record + i];
            if (record->is_present)
                (void)fprintf(out, " %lld%c", (long long)record->offset, record->letter);
        }
        if (batch->is_present && ftell(out) == before)
            (void)fprintf(out, " [%lld]", (long long)batch->header.base_offset);
    }
    (void)fclose(out);
    return model->text + strspn(model->text, " ");
}

int keyed_count(const struct keyed_model *model, const char *letters)
{
    int count = 0;
    for (int i = 0; i < model->record_count; i++)
        count += model->records[i].is_present && strchr(letters, model->records[i].letter) != NULL;
    return count;
}
