/* Any bytes as a stored batch under any rules: the filter refuses it, or yields a valid batch whose records are a
 * subsequence of the original's. The first bytes choose the rules; length, magic, base offset and CRC are fixed up. */
#include "base/check.h"
#include "base/test/support.h"
#include "storage/cleaner/batch_filter.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

enum { FLAGS, DIRTY_OFFSET, END_OFFSET, LATEST_BITS, PREFIX_BYTES };
enum { TRUSTED = 1, PLAIN = 2, ABORTED = 4, UNUSED_MARKER = 8, MUST_STAY = 16, RELEASED = 32, FOREVER = 64 };
enum { UNPACKED_BYTES_MAX = 1 << 20 };

static bool is_same_field(const uint8_t *a, size_t a_bytes, const uint8_t *b, size_t b_bytes)
{
    return a == NULL || b == NULL ? a == b : a_bytes == b_bytes && memcmp(a, b, a_bytes) == 0;
}

static void check_rewritten(struct stele_mem *mem, const struct stele_filter_batch *in,
                            const struct stele_filtered *out)
{
    struct stele_batch_header header;
    struct stele_record_walker before, after;
    struct stele_record old, kept;
    STELE_ASSERT(stele_batch_check(out->bytes, (size_t)stele_batch_size(out->bytes), &header) == STELE_OK);
    STELE_ASSERT(header.last_offset_delta == in->header.last_offset_delta && header.base_offset == 0);
    STELE_ASSERT(header.producer_id == in->header.producer_id && header.base_sequence == in->header.base_sequence);
    STELE_ASSERT(header.record_count == in->header.record_count - out->records_removed);
    if (header.record_count == 0)
        return;
    STELE_ASSERT(stele_record_walker_init(&before, mem, in->bytes, (size_t)stele_batch_size(in->bytes), INT32_MAX) ==
                 STELE_OK);
    STELE_ASSERT(stele_record_walker_init(&after, mem, out->bytes, (size_t)stele_batch_size(out->bytes), INT32_MAX) ==
                 STELE_OK);
    enum stele_err err;
    while ((err = stele_record_next(&after, &kept)) == STELE_OK) {
        do
            STELE_ASSERT(stele_record_next(&before, &old) == STELE_OK);
        while (old.offset < kept.offset);
        STELE_ASSERT(old.offset == kept.offset && old.timestamp == kept.timestamp && old.attributes == kept.attributes);
        STELE_ASSERT(is_same_field(old.key, (size_t)old.key_bytes, kept.key, (size_t)kept.key_bytes));
        STELE_ASSERT(is_same_field(old.value, (size_t)old.value_bytes, kept.value, (size_t)kept.value_bytes));
        STELE_ASSERT(is_same_field(old.headers, old.headers_bytes, kept.headers, kept.headers_bytes));
    }
    STELE_ASSERT(err == STELE_END);
    stele_record_walker_deinit(&before);
    stele_record_walker_deinit(&after);
}

/* Of the first 64 ordinals, those whose bit is set; their keys are single bytes. */
static struct stele_offset_map *map_of(struct stele_mem *mem, uint8_t bits)
{
    struct stele_offset_map *map = stele_offset_map_new(mem, 1 << 16, 64, 0, 1);
    STELE_ASSERT(map != NULL);
    for (uint8_t ordinal = 0; ordinal < 64; ordinal++) {
        struct stele_key_hash hash = stele_offset_map_hash(map, &ordinal, 1);
        STELE_ASSERT((bits >> ordinal % 8 & 1) == 0 || stele_offset_map_put(map, &hash, ordinal) == STELE_OK);
    }
    STELE_ASSERT(stele_offset_map_seal(map) == STELE_OK);
    return map;
}

static void filter_batch(const uint8_t *prefix, struct stele_filter_batch *in)
{
    struct stele_test_mem mem;
    struct stele_filter filter;
    struct stele_filtered out;
    uint8_t flags = prefix[FLAGS];
    stele_test_mem_init(&mem);
    struct stele_offset_map *map = map_of(&mem.mem, prefix[LATEST_BITS]);
    struct stele_filter_rules rules = {.map = map,
                                       .dirty_offset = prefix[DIRTY_OFFSET],
                                       .end_offset = prefix[DIRTY_OFFSET] + prefix[END_OFFSET],
                                       .tombstones_below = (flags & RELEASED) != 0 ? prefix[DIRTY_OFFSET] : 0,
                                       .markers_below = (flags & RELEASED) != 0 ? prefix[DIRTY_OFFSET] : 0,
                                       .is_clock_trusted = (flags & TRUSTED) != 0,
                                       .wall_ms = 1700000000000,
                                       .delete_retention_ms = (flags & FOREVER) != 0 ? INT64_MAX : 1000,
                                       .unpacked_bytes_max = UNPACKED_BYTES_MAX};
    in->is_plain = (flags & PLAIN) != 0;
    in->is_aborted = (flags & ABORTED) != 0;
    in->is_marker_unused = (flags & UNUSED_MARKER) != 0;
    in->must_stay = (flags & MUST_STAY) != 0;
    stele_filter_init(&filter, &mem.mem, &rules);
    enum stele_err err = stele_filter_batch(&filter, in, &out);
    STELE_ASSERT(err == STELE_OK || err == STELE_CORRUPT || err == STELE_TOO_LARGE);
    if (err == STELE_OK) {
        STELE_ASSERT(out.verdict != STELE_FILTER_DROPPED || !in->must_stay);
        STELE_ASSERT(out.verdict != STELE_FILTER_UNCHANGED || (out.bytes == in->bytes && out.records_removed == 0));
        STELE_ASSERT(out.tombstones_removed == 0 || (flags & (TRUSTED | RELEASED)) == (TRUSTED | RELEASED));
        if (out.verdict == STELE_FILTER_REWRITTEN)
            check_rewritten(&mem.mem, in, &out);
    }
    stele_filter_deinit(&filter);
    stele_offset_map_free(map);
    STELE_ASSERT(stele_mem_is_empty(&mem.mem));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    if (count < PREFIX_BYTES + STELE_BATCH_HEADER_BYTES)
        return 0;
    count -= PREFIX_BYTES;
    uint8_t *batch = malloc(count);
    STELE_ASSERT(batch != NULL);
    memcpy(batch, bytes + PREFIX_BYTES, count);
    stele_put_i64(batch, 0);
    stele_put_i32(batch + STELE_BATCH_POS_LENGTH, (int32_t)count - STELE_BATCH_PREFIX_BYTES);
    batch[STELE_BATCH_POS_MAGIC] = STELE_BATCH_MAGIC;
    stele_batch_restamp_time(batch, count, stele_get_i16(batch + STELE_BATCH_POS_ATTRIBUTES),
                             stele_get_i64(batch + STELE_BATCH_POS_MAX_TIMESTAMP));
    struct stele_filter_batch in = {.bytes = batch};
    if (stele_batch_check(batch, count, &in.header) == STELE_OK && in.header.last_offset_delta >= 0 &&
        in.header.record_count >= 0)
        filter_batch(bytes, &in);
    free(batch);
    return 0;
}
