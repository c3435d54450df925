#include "cluster-tests/sim/tier/tier_objects.h"

#include "proto/record_batch.h"

#include <string.h>

enum { TIMEOUT_US = 4000000 };

static int64_t draw(struct sim_bucket *bucket, int64_t low, int64_t high)
{
    return stele_prng_range(&bucket->prng, low, high);
}

void tier_bucket_calm(struct sim_bucket *bucket, int64_t delete_delay_ms)
{
    bucket->faults = (struct sim_bucket_faults){.delay_us = draw(bucket, 1000, 60000),
                                                .jitter_us = 20000,
                                                .cause = STELE_BUCKET_UNREACHABLE,
                                                .timeout_us = TIMEOUT_US,
                                                .repeat_us = delete_delay_ms * 1000 / 2};
}

void tier_bucket_fail(struct sim_bucket *bucket, int kind, unsigned ops)
{
    struct sim_bucket_faults *faults = &bucket->faults;
    if (kind == 0) {
        faults->refused_ops |= ops;
        faults->cause = (enum stele_bucket_cause)draw(bucket, STELE_BUCKET_UNREACHABLE, STELE_BUCKET_NO_BUCKET);
    } else if (kind == 1) {
        faults->held_ops = ops;
    } else if (kind == 2) {
        faults->jitter_us = 3000000;
    } else if (kind < TIER_FAULT_KINDS) {
        faults->failures = (uint32_t)draw(bucket, 0, 200);
        faults->lost_responses = (uint32_t)draw(bucket, 0, 200);
        faults->repeats = (uint32_t)draw(bucket, 0, 200);
        faults->corruptions = (uint32_t)draw(bucket, 0, 200);
        faults->short_pages = faults->false_more = 2 * faults->failures;
        faults->slow_pages = faults->repeats;
        faults->slow_page_us = 2000000;
    }
    sim_world_log(bucket->world, "FAULT of the bucket, kind %d, calls %x", kind, ops);
}

/* Returns the base offset of the last batch. */
static int64_t walk(struct sim_bucket *bucket, const struct sim_object *object, bool checks_crcs)
{
    struct stele_batch_header header = {.base_offset = -1};
    for (size_t pos = 0, bytes = 0; pos < object->count; pos += bytes) {
        const size_t left = object->count - pos;
        bytes = left < STELE_BATCH_PREFIX_BYTES ? 0 : (size_t)stele_batch_size(object->bytes + pos);
        if (bytes > left || stele_batch_header_read(object->bytes + pos, bytes, &header) != STELE_OK ||
            (checks_crcs && stele_batch_check(object->bytes + pos, bytes, &header) != STELE_OK))
            sim_world_fail(bucket->world, "TR5: %s has an invalid batch at %zu", object->key, pos);
    }
    return header.base_offset;
}

int64_t tier_piece_end(struct sim_bucket *bucket, const struct sim_object *object)
{
    return walk(bucket, object, false);
}

/* The next object from index `*inout_at` on that holds `offset`, or NULL. */
static const struct sim_object *next_holder(struct sim_bucket *bucket, const struct stele_piece_owner *owner,
                                            int64_t offset, size_t *inout_at)
{
    char prefix[STELE_PIECE_KEY_BYTES];
    stele_piece_prefix(&owner->topic_id, owner, prefix);
    const char *wanted = prefix + STELE_UUID_TEXT_BYTES; /* after any cluster's id */
    const size_t wanted_bytes = strlen(wanted);
    while (*inout_at < bucket->count) {
        const struct sim_object *object = &bucket->objects[(*inout_at)++];
        struct stele_piece_owner found;
        struct stele_piece_ref ref;
        if (memcmp(object->key + STELE_UUID_TEXT_BYTES, wanted, wanted_bytes) == 0 &&
            stele_piece_key_parse(object->key, &found, &ref) && ref.base_offset <= offset &&
            tier_piece_end(bucket, object) > offset)
            return object;
    }
    return NULL;
}

int64_t tier_chain_end(struct sim_bucket *bucket, const struct stele_piece_owner *owner, int64_t offset)
{
    size_t at = 0; /* the pieces of a chain sort by their offsets */
    for (const struct sim_object *object; (object = next_holder(bucket, owner, offset, &at)) != NULL;)
        offset = tier_piece_end(bucket, object);
    return offset;
}

const struct sim_object *tier_piece_at(struct sim_bucket *bucket, const struct stele_piece_owner *owner, int64_t offset)
{
    size_t at = 0;
    return next_holder(bucket, owner, offset, &at);
}

void tier_check_piece(struct sim_bucket *bucket, const struct sim_object *object)
{
    const struct sim_object *old = sim_bucket_find(bucket, object->key);
    (void)walk(bucket, object, true);
    if (old != NULL && (old->count != object->count || memcmp(old->bytes, object->bytes, old->count) != 0))
        sim_world_fail(bucket->world, "TR5: %s is overwritten with other bytes", object->key);
}
