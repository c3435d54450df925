/* The first half of a pass: puts the keys of the dirty range into the offset map. */
#include "storage/cleaner/clean_struct.h"

/* Puts the oldest queued keys until `left` remain. When the map cannot grow, the pass ends before the key it refused.
 */
static enum stele_err put_keys(struct stele_clean_pass *pass, uint64_t left)
{
    while (pass->keys_queued - pass->keys_put > left) {
        const struct stele_clean_key *key = &pass->keys[pass->keys_put++ % STELE_CLEAN_KEYS_AHEAD];
        enum stele_err err = stele_offset_map_put(pass->map, &key->hash, key->ordinal);
        if (err == STELE_TOO_LARGE || (err == STELE_NO_MEMORY && stele_offset_map_keys(pass->map) > 0)) {
            pass->rules.end_offset = key->offset;
            pass->stats.is_map_full = true;
            return STELE_END;
        }
        if (err != STELE_OK)
            return err;
    }
    return STELE_OK;
}

static enum stele_err map_records(struct stele_clean_pass *pass, struct stele_clean_source *source,
                                  const uint8_t *batch, int64_t ordinal)
{
    struct stele_stored_walker walker;
    struct stele_record_head record;
    enum stele_err err;
    stele_stored_walker_init(&walker, pass->env->mem, batch);
    for (; (err = stele_stored_next(&walker, &record)) == STELE_OK; ordinal++) {
        source->is_plain &= record.key != NULL && record.has_value;
        if (record.key == NULL || record.offset < pass->rules.dirty_offset)
            continue;
        pass->keys[pass->keys_queued++ % STELE_CLEAN_KEYS_AHEAD] = (struct stele_clean_key){
            stele_offset_map_hash(pass->map, record.key, (size_t)record.key_bytes), ordinal, record.offset};
        err = put_keys(pass, STELE_CLEAN_KEYS_AHEAD - 1);
        if (err != STELE_OK)
            break;
    }
    pass->step_bytes += walker.records.unpacked_bytes;
    stele_record_stream_deinit(&walker.records);
    return err == STELE_END && !pass->stats.is_map_full ? STELE_OK : err;
}

/* Errors: END (the map is full), CORRUPT, TOO_LARGE, NO_MEMORY. */
static enum stele_err map_batch(struct stele_clean_pass *pass, struct stele_clean_source *source,
                                const struct stele_scanned *batch)
{
    const struct stele_batch_header *header = &batch->header;
    int64_t ordinal = pass->next_ordinal;
    stele_clean_producers_see(&pass->producers, header);
    source->last_epoch = header->partition_leader_epoch;
    if (header->record_count == 0 || (header->attributes & (STELE_BATCH_TRANSACTIONAL | STELE_BATCH_CONTROL)) != 0)
        source->is_simple = false;
    if (stele_batch_last_offset(header) < pass->rules.dirty_offset)
        return STELE_OK;
    pass->next_ordinal += header->record_count;
    source->records += header->record_count;
    if ((header->attributes & STELE_BATCH_CONTROL) != 0 ||
        stele_clean_producers_aborted(&pass->producers, header) != NULL)
        return STELE_OK;
    return map_records(pass, source, batch->batch, ordinal);
}

enum stele_err stele_clean__map(struct stele_clean_pass *pass)
{
    struct stele_clean_source *source = &pass->sources[pass->at];
    struct stele_scanned batch;
    enum stele_err err = STELE_OK;
    if (pass->reader.scan.pos == 0) {
        source->first_ordinal = pass->next_ordinal;
        source->is_plain = true;
        source->is_simple = source->segment.base_offset >= pass->rules.dirty_offset;
    }
    do {
        err = stele_clean__next(pass, &batch);
        if (err != STELE_OK)
            break;
        pass->stats.bytes_read += batch.bytes;
        pass->step_bytes += batch.bytes;
        err = map_batch(pass, source, &batch);
    } while (err == STELE_OK && pass->step_bytes < pass->options.step_bytes);
    if (err != STELE_END)
        return err;
    pass->is_source_done = true;
    err = pass->stats.is_map_full ? STELE_OK : put_keys(pass, 0);
    if (pass->stats.is_map_full)
        source->is_simple = false;
    return err == STELE_END ? STELE_OK : err;
}
