/* The comparison of a mirror's source with its copy: what it must accept, and each change that it must find.
 *
 * A log is written as batches with spaces between them, and each record takes the next offset:
 *   a      a record with the key "a"        A   a tombstone for that key        .   a record that compaction removed
 *   1:ab   a batch of producer 1's transaction     1+ and 1-   its COMMIT and ABORT markers     1.   a removed marker
 * A batch without records is left out. */
#include "base/test/support.h"
#include "client/mirror/mirror_compare.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LOG_BYTES = 1 << 15, BATCHES_MAX = 256, TEXT_BYTES = 1024 };

struct log {
    uint8_t bytes[LOG_BYTES];
    size_t positions[BATCHES_MAX + 1], batch_count;
    int64_t last_offsets[BATCHES_MAX];
    int64_t start, end;
};

static struct stele_test_mem mem;
static struct log source, copy;
static struct stele_compared_logs logs;
static struct stele_comparison found;
static size_t read_bytes;
static void (*before_read)(unsigned side, int64_t offset);

static uint8_t *batch_of(struct log *log, size_t index)
{
    return log->bytes + log->positions[index];
}

static size_t size_of(const struct log *log, size_t index)
{
    return log->positions[index + 1] - log->positions[index];
}

static void seal(struct log *log, size_t index)
{
    struct stele_batch_header header;
    assert_ok(stele_batch_header_read(batch_of(log, index), size_of(log, index), &header));
    stele_batch_restamp_time(batch_of(log, index), size_of(log, index), header.attributes, header.max_timestamp);
}

static void append(struct log *log, size_t bytes)
{
    assert_true(log->batch_count < BATCHES_MAX);
    log->last_offsets[log->batch_count] = log->end - 1;
    log->positions[log->batch_count + 1] = log->positions[log->batch_count] + bytes;
    seal(log, log->batch_count++);
}

/* The positions of a record's parts, after its zigzag varints. */
enum { AT_TIME = 2, AT_KEY = 5, AT_VALUE = 7, AT_HEADER_KEY = 10 };

static void add_batch(struct log *log, int producer, const char *keys, size_t count)
{
    uint8_t *batch = batch_of(log, log->batch_count);
    size_t bytes = STELE_BATCH_HEADER_BYTES;
    struct stele_batch_header header = {.base_offset = log->end,
                                        .magic = STELE_BATCH_MAGIC,
                                        .attributes = producer >= 0 ? STELE_BATCH_TRANSACTIONAL : 0,
                                        .last_offset_delta = (int32_t)count - 1,
                                        .producer_id = producer};
    for (size_t i = 0; i < count; i++) {
        const uint8_t key = (uint8_t)tolower(keys[i]), delta = (uint8_t)(2 * i);
        const uint8_t value[] = {22, 0, 0, delta, 2, key, 2, 'v', 2, 2, 'h', 1},
                      tombstone[] = {14, 0, 0, delta, 2, key, 1, 0};
        if (keys[i] == '.')
            continue;
        memcpy(batch + bytes, isupper(keys[i]) ? tombstone : value,
               isupper(keys[i]) ? sizeof(tombstone) : sizeof(value));
        bytes += isupper(keys[i]) ? sizeof(tombstone) : sizeof(value);
        header.record_count++;
    }
    header.length = (int32_t)bytes - STELE_BATCH_PREFIX_BYTES;
    stele_batch_header_write(&header, batch);
    log->end += (int64_t)count;
    if (header.record_count > 0)
        append(log, bytes);
}

static void write_log(struct log *log, const char *text)
{
    log->batch_count = 0;
    log->start = log->end = 0;
    for (size_t count; (count = strcspn(text, " ")) > 0; text += count + strspn(text + count, " ")) {
        const struct stele_control control = {text[1] == '+' ? STELE_CONTROL_COMMIT : STELE_CONTROL_ABORT, 0};
        if (!isdigit(text[0])) {
            add_batch(log, -1, text, count);
        } else if (text[1] == ':') {
            add_batch(log, text[0] - '0', text + 2, count - 2);
        } else if (text[1] == '.') {
            log->end++;
        } else {
            stele_marker_encode(batch_of(log, log->batch_count), text[0] - '0', 0, &control, 0);
            stele_batch_stamp(batch_of(log, log->batch_count), log->end++, 0);
            append(log, STELE_MARKER_BYTES);
        }
    }
}

static enum stele_err read_log(void *arg, unsigned side, int64_t offset, struct stele_batch_range *out_range)
{
    static uint8_t buffers[2][LOG_BYTES];
    struct log *log = side == STELE_SIDE_SOURCE ? &source : &copy;
    size_t index = 0;
    (void)arg;
    if (before_read != NULL)
        before_read(side, offset);
    *out_range =
        (struct stele_batch_range){.bytes = buffers[side - 1], .start_offset = log->start, .end_offset = log->end};
    while (index < log->batch_count && log->last_offsets[index] < offset)
        index++;
    if (offset < log->start || index == log->batch_count)
        return STELE_OK;
    const size_t left = log->positions[log->batch_count] - log->positions[index];
    out_range->count = size_of(log, index) + read_bytes < left ? size_of(log, index) + read_bytes : left;
    memcpy(buffers[side - 1], batch_of(log, index), out_range->count);
    return STELE_OK;
}

static void given(const char *source_text, const char *copy_text, bool is_compacted)
{
    write_log(&source, source_text);
    write_log(&copy, copy_text);
    logs = (struct stele_compared_logs){
        .mem = &mem.mem, .read = read_log, .until = source.end, .is_compacted = is_compacted, .slots_max = 256};
    before_read = NULL;
}

/* With reads of one batch, of a part of the next one too, and of everything. An offset of -1 expects agreement. */
static void expect(int64_t offset, const char *text)
{
    static const size_t sizes[] = {0, 30, LOG_BYTES};
    for (size_t i = 0; i < (before_read != NULL ? 1 : STELE_ARRAY_LEN(sizes)); i++) {
        read_bytes = sizes[i];
        assert_ok(stele_compare_logs(&logs, &found));
        if (found.offset != offset || strstr(found.text, text) == NULL)
            fail_msg("expected %lld '%s', found %lld '%s'", (long long)offset, text, (long long)found.offset,
                     found.text);
        assert_int_equal(found.likeness == STELE_LOGS_AGREE, offset < 0);
        stele_test_mem_check_empty(&mem);
    }
}

static void expect_compacted(const char *source_text, const char *copy_text, int64_t offset, const char *text)
{
    given(source_text, copy_text, true);
    expect(offset, text);
}

static void test_equal_logs_agree(void **state)
{
    (void)state;
    for (int is_compacted = 0; is_compacted < 2; is_compacted++) {
        given("abc 1:de .. 1+ f", "abc 1:de .. 1+ f", is_compacted);
        expect(-1, "");
        assert_int_equal(found.batch_count, 4);
        assert_int_equal(found.bytes, source.positions[4]);
        given("", "", is_compacted);
        expect(-1, "");
    }
}

static void test_each_changed_field_is_named(void **state)
{
    enum { RECORD = STELE_BATCH_HEADER_BYTES + 12 }; /* the second of its batch */
    static const struct {
        size_t at;
        int64_t offset;
        const char *text;
    } changes[] = {{RECORD + AT_KEY, 3, "record's key differs"},
                   {RECORD + AT_VALUE, 3, "record's value differs"},
                   {RECORD + AT_HEADER_KEY, 3, "record's headers differ"},
                   {RECORD + AT_TIME, 3, "record's timestamp differs"},
                   {STELE_BATCH_POS_EPOCH + 3, 2, "leader epoch is"},
                   {STELE_BATCH_POS_PRODUCER_ID + 7, 2, "producer id"},
                   {STELE_BATCH_POS_PRODUCER_EPOCH + 1, 2, "producer epoch"},
                   {STELE_BATCH_POS_BASE_SEQUENCE + 3, 2, "base sequence"},
                   {STELE_BATCH_POS_ATTRIBUTES + 1, 2, "attributes"}};
    (void)state;
    for (size_t i = 0; i < 4 * STELE_ARRAY_LEN(changes); i++) {
        struct log *changed = i / 2 % 2 == 0 ? &copy : &source;
        given("ab cd e", "ab cd e", i % 2);
        batch_of(changed, 1)[changes[i / 4].at] ^= 8;
        seal(changed, 1);
        expect(changes[i / 4].offset, changes[i / 4].text);
    }
    given("ab cd", "ab c d", false);
    expect(2, "last offset is 3 at the source and 2 in the copy");
    given("1:a 1+", "1:a 1-", true);
    expect(1, "transaction marker's key differs");
    given("a b", "a B", true);
    expect(1, "value differs");
}

static void test_no_flipped_bit_goes_unnoticed(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2 * (STELE_BATCH_HEADER_BYTES + 24); i++) {
        given("ab cd e", "ab cd e", i % 2);
        batch_of(&copy, 1)[i / 2] ^= (uint8_t)(1 << i % 7);
        read_bytes = LOG_BYTES;
        assert_ok(stele_compare_logs(&logs, &found));
        assert_int_equal(found.likeness, STELE_LOGS_DIFFER);
    }
    given("ab cd", "ab cd", false);
    batch_of(&source, 1)[70] ^= 1;
    batch_of(&copy, 1)[70] ^= 1;
    expect(2, "source's batch fails its CRC");
}

static void test_missing_and_extra_records(void **state)
{
    (void)state;
    given("a a a", "a . a", false);
    expect(1, "the copy lacks this record, and the topic is not compacted");
    given("a a.a", "a aaa", false);
    expect(2, "the source lacks this record");
    given("1:a 1+ b", "1:a 1. b", false);
    expect(1, "the copy lacks this transaction marker");
    given("ab", "ab cd", false);
    expect(2, "the source ends here, but the copy continues to offset 3");
    given("ab cd", "ab", false);
    expect(2, "2 offsets behind");
    assert_int_equal(found.likeness, STELE_COPY_IS_BEHIND);
    logs.until = 2; /* the rest was written after the comparison began */
    expect(-1, "");
}

static void expire_during_the_walk(unsigned side, int64_t offset)
{
    (void)side;
    if (offset == 2)
        source.start = 5;
}

static void test_retention_on_either_side(void **state)
{
    (void)state;
    given("xy cd ef", "ab cd ef", false);
    copy.start = 3;
    expect(-1, "");
    assert_true(found.expired_offsets == 3 && found.expired_from == 0 && found.expired_side == STELE_SIDE_COPY);
    copy.start = 0;
    logs.from = source.start = 2;
    expect(-1, "");
    logs.from = source.start = 1;
    expect(1, "key differs");
    given("ab cd ef g", "ab cd ef h", false);
    before_read = expire_during_the_walk;
    expect(6, "key differs");
}

static void test_compaction_is_explained(void **state)
{
    static const char *const pairs[][2] = {{"ab ac", ".b ac"},         {".b ab", "a. ab"},
                                           {"a A b", ". A b"},         {"a A b", ". . b"},
                                           {"1:ab 1- c", "1:.. 1- c"}, {"1:ab 1- c", "1:.. 1. c"},
                                           {"1:a 1+ a", "1:. 1. a"},   {"a 1:a 1+", ". 1:a 1+"},
                                           {"1:a a 1+", "1:. a 1+"},   {"a 1:a 1- 1:a 1+", ". 1:. 1. 1:a 1+"},
                                           {"a A a", ". . a"},         {"a 1:a 2:a 1- 2+", ". 1:. 2:a 1- 2+"}};
    (void)state;
    for (size_t i = 0; i < 2 * STELE_ARRAY_LEN(pairs); i++) {
        expect_compacted(pairs[i / 2][i % 2], pairs[i / 2][1 - i % 2], -1, "");
        assert_true(found.compacted_records > 0);
    }
    given(". b a", "a b", true); /* the source has compacted with a record that the copy has not got yet */
    logs.until = 2;
    expect(-1, "");
}

static void test_compaction_hides_no_loss(void **state)
{
    (void)state;
    expect_compacted("ab ac", ".. ac", 1, "the copy lacks this record, and no later record");
    expect_compacted("a a b", ". . b", 1, "the copy lacks this record");
    expect_compacted(". . b", "a . b", 0, "the copy may have missed its tombstone");
    expect_compacted("a A b", "a . b", 1, "the copy lacks this tombstone, and still has its key at offset 0");
    expect_compacted(". A b", "a . b", 1, "the copy lacks this tombstone");
    expect_compacted("a 1:a 1- b", ". 1:a 1- b", 0, "the copy lacks this record");
    expect_compacted("a 1:a", ". 1:a", 0, "the copy lacks this record");
    expect_compacted("1:a 1+ 1:b 1-", "1:. 1+ 1:b 1-", 0, "the copy lacks this record");
    expect_compacted("1:a 1- b", "1:a 1. b", 1, "lacks this transaction marker, but has records");
}

static void clean_during_the_walk(unsigned side, int64_t offset)
{
    if (side == STELE_SIDE_COPY && offset == 2)
        write_log(&copy, ". b c . d");
}

static void test_a_cleaner_that_runs_meanwhile(void **state)
{
    (void)state;
    given(". b c . d", "a b c A d", true);
    before_read = clean_during_the_walk;
    expect(-1, "");
}

static void promote(size_t own_from)
{
    logs.is_promoted = true;
    for (size_t i = own_from; i < copy.batch_count; i++)
        batch_of(&copy, i)[STELE_BATCH_POS_EPOCH + 1] = 1;
}

static void test_after_a_promotion(void **state)
{
    (void)state;
    given("a 1:b", "a 1:b 1- xy", false);
    promote(2);
    expect(-1, "");
    given("a b", ". b a", true);
    promote(1);
    expect(-1, "");
    given("a b cde", "a b x", false);
    promote(2);
    expect(2, "promoted without the source's records from here to offset 4");
    given("1:a 1-", "1:a 1- x", false);
    promote(1);
    expect(-1, "");
    given("1:a 2:b 1- 2+", "1:a 2:b 1- 2- x", false);
    promote(2);
    expect(3, "commits a transaction that the promotion has aborted");
    given("a b", "a c x", false);
    promote(2);
    expect(1, "key differs");
}

/* A history of transactions, values and tombstones, and what a correct cleaner leaves of it. */
struct history {
    char keys[BATCHES_MAX];      /* of each offset; '+' and '-' for markers */
    char producers[BATCHES_MAX]; /* '0' and up; 0 for none */
    int count;
};

static int marker_of(const struct history *history, int offset)
{
    while (history->producers[offset] != 0 && isalpha(history->keys[offset])) {
        const char producer = history->producers[offset];
        do
            offset++;
        while (history->producers[offset] != producer);
    }
    return offset;
}

static bool is_aborted(const struct history *history, int offset)
{
    return history->keys[marker_of(history, offset)] == '-';
}

static bool is_replaced(const struct history *history, int offset, int below)
{
    for (int later = offset + 1; later < below; later++) {
        if (tolower(history->keys[later]) == tolower(history->keys[offset]) && !is_aborted(history, later))
            return true;
    }
    return false;
}

/* Cleans below `cleaned`, and also drops the offset `lost`. */
static void render(const struct history *history, int cleaned, int lost, char out_text[TEXT_BYTES])
{
    bool has_records[10] = {false};
    for (int i = 0, at = 0; i < history->count; i++) {
        const char key = history->keys[i], producer = history->producers[i];
        bool *has_own = &has_records[producer != 0 ? producer - '0' : 0];
        const bool is_gone =
            i == lost || (i < cleaned && (!isalpha(key) ? !*has_own
                                                        : is_aborted(history, i) || is_replaced(history, i, cleaned) ||
                                                              (isupper(key) && i < cleaned / 2)));
        *has_own = isalpha(key) && (*has_own || !is_gone);
        if (producer != 0)
            out_text[at++] = producer;
        at += snprintf(out_text + at, 4, "%s%c ", producer != 0 && isalpha(key) ? ":" : "", is_gone ? '.' : key);
    }
}

static void invent(struct stele_prng *prng, struct history *history)
{
    *history = (struct history){.count = 0};
    for (; history->count < 100; history->count++) {
        const uint64_t kind = stele_prng_below(prng, 10), producer = stele_prng_below(prng, 3);
        const int key = (kind == 0 ? 'A' : 'a') + (int)stele_prng_below(prng, 26);
        history->producers[history->count] = (char)(producer != 0 ? '0' + (int)producer : 0);
        history->keys[history->count] = (char)(producer == 0 || kind < 7 ? key : kind == 7 ? '-' : '+');
    }
    memcpy(history->keys + history->count, "++z", 3);
    memcpy(history->producers + history->count, "12", 3);
    history->count += 3;
}

/* With a ledger of 8 slots, which takes many slices. */
static void test_random_histories(void **state)
{
    char source_text[TEXT_BYTES], copy_text[TEXT_BYTES];
    struct history history;
    struct stele_prng prng;
    (void)state;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        stele_prng_init(&prng, seed, 0);
        invent(&prng, &history);
        const int cleaned = (int)stele_prng_below(&prng, 100);
        int lost = (int)stele_prng_below(&prng, 100);
        while (!islower(history.keys[lost]) || is_aborted(&history, lost) || is_replaced(&history, lost, history.count))
            lost++;
        render(&history, (int)stele_prng_below(&prng, 100), -1, source_text);
        render(&history, cleaned, -1, copy_text);
        given(source_text, copy_text, true);
        logs.slots_max = seed % 5 == 0 ? 8 : 256;
        expect(-1, "");
        render(&history, cleaned, lost, copy_text);
        write_log(&copy, copy_text);
        expect(lost, "the copy lacks this record");
    }
}

static void test_each_allocation_may_fail(void **state)
{
    (void)state;
    given("a 1:ab 1+ 2:c 2- A d", ". 1:.b 1+ 2:. 2. . d", true);
    for (int64_t at = 1;; at++) {
        stele_test_mem_fail(&mem, at, false);
        const enum stele_err err = stele_compare_logs(&logs, &found);
        stele_test_mem_check_empty(&mem);
        assert_int_equal(err, mem.has_failed ? STELE_NO_MEMORY : STELE_OK);
        if (!mem.has_failed)
            break;
    }
}

static void test_the_copy_gives_an_epoch_to_a_batch_without_one(void **state)
{
    (void)state;
    for (int is_compacted = 0; is_compacted < 2; is_compacted++) {
        given("abd c", "abd c", is_compacted);
        stele_batch_stamp(batch_of(&source, 0), 0, -1);
        expect(-1, "");
        stele_batch_stamp(batch_of(&copy, 1), 3, -1);
        expect(3, "leader epoch");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_copy_gives_an_epoch_to_a_batch_without_one),
        cmocka_unit_test(test_equal_logs_agree),
        cmocka_unit_test(test_each_changed_field_is_named),
        cmocka_unit_test(test_no_flipped_bit_goes_unnoticed),
        cmocka_unit_test(test_missing_and_extra_records),
        cmocka_unit_test(test_retention_on_either_side),
        cmocka_unit_test(test_compaction_is_explained),
        cmocka_unit_test(test_compaction_hides_no_loss),
        cmocka_unit_test(test_a_cleaner_that_runs_meanwhile),
        cmocka_unit_test(test_after_a_promotion),
        cmocka_unit_test(test_random_histories),
        cmocka_unit_test(test_each_allocation_may_fail),
    };
    stele_test_mem_init(&mem);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
