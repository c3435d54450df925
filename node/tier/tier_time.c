#include "node/tier/tier_time.h"

#include "base/check.h"
#include "proto/api.h"
#include "proto/record_stream.h"
#include "storage/segment/batch_order.h"

void stele_tier_time_begin(struct stele_tier_time *lookup, int64_t timestamp, int64_t local_start_offset,
                           const struct stele_time_offset *local)
{
    *lookup = (struct stele_tier_time){.found = *local,
                                       .phase = STELE_TIER_TIME_FIRST,
                                       .low = timestamp,
                                       .high = timestamp,
                                       .end_offset = local_start_offset};
    if (timestamp == STELE_TIME_MAX_TIMESTAMP) {
        lookup->phase = STELE_TIER_TIME_HIGHEST;
        lookup->low = stele_max_i64(local->timestamp, 0); /* of equal timestamps, the first counts */
        lookup->high = INT64_MAX;
    }
}

void stele_tier_time_skip_to(struct stele_tier_time *lookup, int64_t offset)
{
    STELE_ASSERT(lookup->phase == STELE_TIER_TIME_FIRST && lookup->offset == 0 && lookup->buf == NULL);
    lookup->offset = offset;
}

void stele_tier_time_drop(struct stele_tier_time *lookup)
{
    stele_buf_unref(lookup->buf);
    lookup->buf = NULL;
}

/* The present search is for the first record with at least this timestamp. */
static int64_t probe_of(const struct stele_tier_time *lookup)
{
    if (lookup->phase == STELE_TIER_TIME_BISECT)
        return lookup->low + (lookup->high - lookup->low) / 2;
    return lookup->phase == STELE_TIER_TIME_HIGHEST ? lookup->high : lookup->low;
}

/* `hit` is NULL if it found nothing. */
static void end_search(struct stele_tier_time *lookup, const struct stele_time_offset *hit)
{
    STELE_ASSERT(hit == NULL || (hit->timestamp >= probe_of(lookup) && hit->offset >= lookup->offset));
    if (hit != NULL)
        lookup->found = *hit;
    if (lookup->phase == STELE_TIER_TIME_FIRST || (hit != NULL && hit->timestamp >= lookup->high)) {
        lookup->low = 1;
        lookup->high = 0;
    } else if (hit != NULL) {
        lookup->low = hit->timestamp + 1;
    } else {
        lookup->high = probe_of(lookup) - 1;
    }
    lookup->phase = lookup->phase == STELE_TIER_TIME_HIGHEST ? STELE_TIER_TIME_LOWEST : STELE_TIER_TIME_BISECT;
    lookup->offset = 0;
}

static enum stele_tier_outcome lower_high(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                                          struct stele_tier_time *lookup)
{
    struct stele_tier_place head;
    const enum stele_tier_outcome outcome =
        stele_tier_cache_get(cache, chain, &(struct stele_tier_want){.purpose = STELE_TIER_FOR_HEAD}, &head);
    if (outcome != STELE_TIER_READY)
        return outcome;
    const struct stele_piece_footer *footer = head.footer;
    int64_t largest = STELE_NO_TIMESTAMP;
    for (size_t i = 0; i < footer->entry_count; i++) {
        const struct stele_piece_entry *entry = &footer->entries[i];
        if (entry->ref.end_offset > chain->start_offset && entry->first_offset < chain->end_offset)
            largest = stele_max_i64(largest, entry->max_timestamp);
    }
    lookup->high = stele_min_i64(lookup->high, largest);
    return STELE_TIER_READY;
}

/* Takes the next block that may have the record. NONE: there is none. */
static enum stele_tier_outcome find_block(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                                          struct stele_tier_time *lookup)
{
    struct stele_tier_place place = {.chunk = NULL};
    while (place.chunk == NULL) {
        const struct stele_tier_want want = {
            .purpose = STELE_TIER_FOR_BLOCK,
            .target = {.offset = lookup->offset, .has_timestamp = true, .timestamp = probe_of(lookup)}};
        const enum stele_tier_outcome outcome = stele_tier_cache_get(cache, chain, &want, &place);
        if (outcome != STELE_TIER_READY)
            return outcome;
        STELE_ASSERT(place.entry.ref.end_offset > lookup->offset && lookup->buf == NULL);
        lookup->offset = place.chunk != NULL ? place.offset : place.entry.ref.end_offset;
    }
    lookup->buf = stele_buf_ref(place.buf);
    lookup->pos = place.pos;
    lookup->bytes = (size_t)place.footer->blocks[place.block].bytes;
    lookup->block_end_offset = stele_min_i64(stele_piece_block_end(place.footer, place.block), chain->end_offset);
    STELE_ASSERT(lookup->pos + lookup->bytes <= lookup->buf->count && lookup->block_end_offset > lookup->offset);
    if (place.end_block == place.first_block + 1)
        stele_tier_cache_spend(cache, place.chunk);
    return STELE_TIER_READY;
}

enum stele_tier_outcome stele_tier_time_step(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                                             struct stele_tier_time *lookup)
{
    struct stele_tier_chain remote = *chain;
    remote.end_offset = stele_min_i64(chain->end_offset, lookup->end_offset);
    if (lookup->buf != NULL) {
        stele_tier_time_drop(lookup);
        if (lookup->err == STELE_OK)
            end_search(lookup, &lookup->hit);
        else if (lookup->err == STELE_END)
            lookup->offset = lookup->block_end_offset;
        else
            return STELE_TIER_FAILED;
    }
    enum stele_tier_outcome outcome = STELE_TIER_READY;
    if (lookup->phase == STELE_TIER_TIME_HIGHEST && lookup->offset == 0)
        outcome = lower_high(cache, &remote, lookup);
    while (outcome == STELE_TIER_READY && lookup->low <= lookup->high) {
        outcome = find_block(cache, &remote, lookup);
        if (outcome != STELE_TIER_NONE)
            return outcome;
        end_search(lookup, NULL);
        outcome = STELE_TIER_READY;
    }
    return outcome == STELE_TIER_READY ? STELE_TIER_NONE : outcome;
}

/* END: the batch has no such record. */
static enum stele_err search_batch(struct stele_mem *mem, const uint8_t *batch, struct stele_tier_time *lookup)
{
    struct stele_record_stream stream;
    struct stele_record_head record;
    enum stele_err err = STELE_OK;
    stele_record_stream_init(&stream, mem, batch, STELE_STREAM_UNLIMITED);
    do
        err = stele_record_stream_next(&stream, &record);
    while (err == STELE_OK && (record.timestamp < probe_of(lookup) || record.offset < lookup->offset));
    if (err == STELE_OK)
        lookup->hit = (struct stele_time_offset){.offset = record.offset,
                                                 .timestamp = record.timestamp,
                                                 .leader_epoch = stream.walker.header.partition_leader_epoch};
    stele_record_stream_deinit(&stream);
    return err;
}

void stele_tier_time_work(struct stele_mem *mem, struct stele_tier_time *lookup)
{
    const uint8_t *at = lookup->buf->bytes + lookup->pos, *end = at + lookup->bytes;
    struct stele_batch_header header;
    lookup->err = STELE_END;
    while (lookup->err == STELE_END && stele_batch_header_read(at, (size_t)(end - at), &header) == STELE_OK &&
           header.base_offset < lookup->block_end_offset) {
        if (header.max_timestamp >= probe_of(lookup) && stele_batch_last_offset(&header) >= lookup->offset &&
            !stele_batch_is_reset(&header))
            lookup->err = search_batch(mem, at, lookup);
        at += header.length + STELE_BATCH_PREFIX_BYTES;
    }
}
