#include "storage/cleaner/clean_reader.h"

#include "base/check.h"
#include "base/guard.h"

void stele_clean_reader_init(struct stele_clean_reader *reader, struct stele_mem *mem, int64_t gaps_below,
                             int64_t start_offset)
{
    *reader = (struct stele_clean_reader){.order.gaps_below = stele_max_i64(gaps_below, start_offset),
                                          .start_offset = start_offset};
    stele_scan_init(&reader->scan, mem);
}

static void drop_large(struct stele_clean_reader *reader)
{
    if (reader->large != NULL)
        stele_mem_free(reader->scan.mem, reader->large);
    reader->large = NULL;
}

void stele_clean_reader_deinit(struct stele_clean_reader *reader)
{
    drop_large(reader);
    stele_scan_deinit(&reader->scan);
}

enum stele_err stele_clean_reader_start(struct stele_clean_reader *reader, struct stele_file *file,
                                        const struct stele_clean_segment *segment)
{
    reader->order.next_offset = reader->offset = segment->base_offset;
    reader->order.epoch = -1;
    reader->end_offset = segment->next_offset;
    reader->pos = 0;
    reader->sum = (struct stele_header_sum){.bytes = 0};
    reader->segment_sum = segment->sum;
    if (segment->base_offset < reader->start_offset) /* a deleted batch may be corrupt */
        reader->segment_sum = reader->sum;
    return stele_scan_start(&reader->scan, file, 0, segment->bytes);
}

static enum stele_err read_large(struct stele_clean_reader *reader, struct stele_scanned *out)
{
    reader->large = stele_mem_raw(reader->scan.mem, STELE_MEM_CLEANER, (size_t)out->bytes);
    if (reader->large == NULL)
        return STELE_NO_MEMORY;
    out->batch = reader->large;
    enum stele_err err = stele_file_read(reader->scan.file, reader->large, (size_t)out->bytes, out->pos);
    if (err == STELE_END ||
        (err == STELE_OK && stele_batch_check(reader->large, (size_t)out->bytes, &out->header) != STELE_OK))
        return STELE_CORRUPT;
    return err;
}

/* The next batch, if it is valid and follows the last one. */
static enum stele_err next_in_order(struct stele_clean_reader *reader, struct stele_scanned *out)
{
    const enum stele_err err = stele_scan_next(&reader->scan, out);
    if (err == STELE_OK && (stele_batch_place(&reader->order, &out->header) != STELE_BATCH_FOLLOWS ||
                            stele_batch_last_offset(&out->header) >= reader->end_offset ||
                            out->header.record_count > (int64_t)out->header.last_offset_delta + 1))
        return STELE_CORRUPT;
    return err;
}

/* After CORRUPT: goes on with the next valid batch, if all offsets before that one are deleted. */
static enum stele_err pass_deleted(struct stele_clean_reader *reader, struct stele_scanned *out)
{
    enum stele_err err = stele_scan_resync(&reader->scan, reader->order.next_offset);
    if (err == STELE_OK)
        err = next_in_order(reader, out);
    if (err != STELE_OK && err != STELE_END)
        return err;
    if ((err == STELE_OK ? out->header.base_offset : reader->end_offset) <= reader->start_offset)
        return err;
    reader->offset = reader->start_offset;
    return STELE_CORRUPT;
}

enum stele_err stele_clean_reader_next(struct stele_clean_reader *reader, struct stele_scanned *out)
{
    struct stele_batch_order *order = &reader->order;
    drop_large(reader);
    reader->pos = reader->scan.pos;
    reader->offset = order->next_offset;
    enum stele_err err = next_in_order(reader, out);
    if (err == STELE_CORRUPT && order->next_offset <= reader->start_offset)
        err = pass_deleted(reader, out);
    if (err == STELE_END && order->next_offset < reader->end_offset && reader->end_offset > order->gaps_below)
        return STELE_CORRUPT;
    if (err == STELE_OK && out->batch == NULL)
        err = read_large(reader, out);
    if (err != STELE_OK)
        return err;
    stele_header_sum_add(&reader->sum, out->pos, &out->header);
    reader->has_wrong_sum = STELE_GUARD(613) && stele_header_sum_differs(&reader->sum, &reader->segment_sum);
    if (reader->has_wrong_sum)
        return STELE_CORRUPT;
    reader->offset = out->header.base_offset;
    order->next_offset = stele_batch_last_offset(&out->header) + 1;
    order->epoch = order->next_offset > reader->start_offset ? out->header.partition_leader_epoch : -1;
    return STELE_OK;
}
