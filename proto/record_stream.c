#include "proto/record_stream.h"

#include <string.h>

enum {
    WINDOW_BYTES = 256 << 10,
    VARINT_BYTES_MAX = 5,
    VARLONG_BYTES_MAX = 10,
    /* length, attributes, timestamp delta, offset delta, key length */
    PREFIX_BYTES_MAX = VARINT_BYTES_MAX + 1 + VARLONG_BYTES_MAX + 2 * VARINT_BYTES_MAX,
};

void stele_record_stream_init(struct stele_record_stream *stream, struct stele_mem *mem, const uint8_t *batch,
                              struct stele_stream_limits limits)
{
    *stream = (struct stele_record_stream){.bytes_max = limits.unpacked_bytes, .rest_bytes = -1};
    const enum stele_err err = stele_batch_header_read(batch, STELE_BATCH_HEADER_BYTES, &stream->walker.header);
    (void)err; /* the bytes are there */
    const enum stele_codec codec = (enum stele_codec)(stream->walker.header.attributes & STELE_BATCH_CODEC_MASK);
    const uint8_t *records = batch + STELE_BATCH_HEADER_BYTES;
    const size_t count = (size_t)stele_batch_size(batch) - STELE_BATCH_HEADER_BYTES;
    stream->is_at_end = codec == STELE_CODEC_NONE || stream->walker.header.record_count == 0;
    stream->walker.reader = stele_reader_of(records, stream->is_at_end ? count : 0);
    stream->window = (struct stele_unpacked){.mem = mem,
                                             .first_bytes = stele_min_size(4 * count + 1024, WINDOW_BYTES),
                                             .bytes_max = (size_t)limits.window_bytes};
    stele_unpacker_init(&stream->unpacker, codec, records, count, true);
}

void stele_record_stream_deinit(struct stele_record_stream *stream)
{
    stele_unpacker_deinit(&stream->unpacker, stream->window.mem);
    stele_mem_free(stream->window.mem, stream->window.bytes);
    stream->window.bytes = NULL;
}

void stele_record_stream_rewind(struct stele_record_stream *stream)
{
    const struct stele_unpacker before = stream->unpacker;
    stele_record_walker_rewind(&stream->walker);
    stream->rest_bytes = -1;
    if (stream->dropped_bytes == 0)
        return;
    stele_unpacker_deinit(&stream->unpacker, stream->window.mem);
    stele_unpacker_init(&stream->unpacker, before.codec, before.input.start,
                        (size_t)(before.input.end - before.input.start), true);
    stream->walker.reader.end = stream->walker.reader.start;
    stream->window.count = 0;
    stream->dropped_bytes = 0;
    stream->is_at_end = false;
}

/* Has `bytes` unread bytes in the window, or all that are left. It may move them. */
static enum stele_err fill(struct stele_record_stream *stream, size_t bytes)
{
    struct stele_reader *reader = &stream->walker.reader;
    struct stele_unpacked *window = &stream->window;
    const size_t left = stele_reader_left(reader);
    if (left >= bytes || stream->is_at_end)
        return STELE_OK;
    stream->dropped_bytes += (int64_t)(window->count - left);
    if (left > 0)
        memmove(window->bytes, reader->at, left);
    window->count = left;
    enum stele_err err = STELE_OK;
    while (err == STELE_OK && window->count < (bytes > WINDOW_BYTES ? bytes : WINDOW_BYTES))
        err = stele_unpacker_next(&stream->unpacker, window);
    stream->unpacked_bytes += (int64_t)(window->count - left);
    stream->is_at_end = err == STELE_END;
    if (window->bytes != NULL)
        *reader = stele_reader_of(window->bytes, window->count);
    if (stream->dropped_bytes + (int64_t)window->count > stream->bytes_max)
        return STELE_TOO_LARGE;
    return err == STELE_END ? STELE_OK : err;
}

/* The rest of a record that is not whole in the window. A NULL packer only skips. */

static enum stele_err pass_bytes(struct stele_record_stream *stream, int64_t bytes, struct stele_packer *packer)
{
    struct stele_reader *reader = &stream->walker.reader;
    enum stele_err err = bytes <= stream->rest_bytes ? STELE_OK : STELE_INVALID_RECORD;
    while (bytes > 0 && err == STELE_OK && (err = fill(stream, 1)) == STELE_OK) {
        const size_t count = stele_min_size((size_t)bytes, stele_reader_left(reader));
        if (count == 0)
            return STELE_INVALID_RECORD;
        if (packer != NULL)
            err = stele_packer_write(packer, reader->at, count);
        reader->at += count;
        stream->rest_bytes -= (int64_t)count;
        bytes -= (int64_t)count;
    }
    return err;
}

static enum stele_err pass_varint(struct stele_record_stream *stream, struct stele_packer *packer, int32_t *out)
{
    const enum stele_err err = fill(stream, VARINT_BYTES_MAX);
    if (err != STELE_OK)
        return err;
    struct stele_reader ahead = stream->walker.reader;
    *out = stele_read_varint(&ahead);
    return ahead.failed ? STELE_INVALID_RECORD : pass_bytes(stream, ahead.at - stream->walker.reader.at, packer);
}

static enum stele_err pass_field(struct stele_record_stream *stream, bool may_be_null, struct stele_packer *packer)
{
    int32_t bytes = 0;
    const enum stele_err err = pass_varint(stream, packer, &bytes);
    if (err != STELE_OK)
        return err;
    return bytes < 0 && !may_be_null ? STELE_INVALID_RECORD : pass_bytes(stream, bytes, packer);
}

/* Passes those of the headers that are whole in the window. A record can have millions. */
static enum stele_err pass_whole_headers(struct stele_record_stream *stream, int32_t *inout_left,
                                         struct stele_packer *packer)
{
    struct stele_reader ahead = stream->walker.reader;
    const uint8_t *end = ahead.at;
    for (; *inout_left > 0; --*inout_left) {
        const int32_t key_bytes = stele_read_varint(&ahead);
        (void)stele_read_bytes(&ahead, key_bytes < 0 ? SIZE_MAX : (size_t)key_bytes);
        (void)stele_read_bytes(&ahead, (size_t)stele_max_i64(stele_read_varint(&ahead), 0));
        if (ahead.failed)
            break;
        end = ahead.at;
    }
    return pass_bytes(stream, end - stream->walker.reader.at, packer);
}

static enum stele_err pass_rest(struct stele_record_stream *stream, struct stele_packer *packer)
{
    int32_t header_count = 0;
    enum stele_err err = pass_bytes(stream, stream->value_bytes, packer);
    if (err == STELE_OK)
        err = pass_varint(stream, packer, &header_count);
    for (int32_t left = header_count; left > 0 && err == STELE_OK;) {
        left--;
        err = pass_field(stream, false, packer);
        if (err == STELE_OK)
            err = pass_field(stream, true, packer);
        if (err == STELE_OK)
            err = pass_whole_headers(stream, &left, packer);
    }
    if (err != STELE_OK)
        return err;
    if (header_count < 0 || stream->rest_bytes != 0)
        return STELE_INVALID_RECORD;
    stream->rest_bytes = -1;
    stream->walker.done++;
    return STELE_OK;
}

static inline const uint8_t *skip_varint(const uint8_t *at)
{
    while (*at >= 0x80)
        at++;
    return at + 1;
}

/* Of the last record, the bytes after its timestamp delta that have been read. */
static inline int64_t tail_bytes_read(const struct stele_record_stream *stream)
{
    return stream->walker.reader.at - skip_varint(skip_varint(stream->last) + 1);
}

/* Reads a record up to its value. `length` follows a length field of `length_bytes`. */
static enum stele_err read_head(struct stele_record_stream *stream, size_t length_bytes, int32_t length,
                                struct stele_record_head *out)
{
    struct stele_reader *reader = &stream->walker.reader, ahead = *reader;
    const struct stele_batch_header *header = &stream->walker.header;
    (void)stele_read_bytes(&ahead, length_bytes + 1); /* and the attributes */
    const int64_t timestamp_delta = stele_read_varlong(&ahead);
    const int32_t offset_delta = stele_read_varint(&ahead), key_length = stele_read_varint(&ahead);
    if (ahead.failed || key_length > length)
        return STELE_INVALID_RECORD;
    const size_t key_pos = (size_t)(ahead.at - reader->at), key_bytes = key_length < 0 ? 0 : (size_t)key_length;
    const enum stele_err err = fill(stream, key_pos + key_bytes + VARINT_BYTES_MAX);
    if (err != STELE_OK)
        return err;
    stream->last = stele_read_bytes(reader, key_pos + key_bytes);
    stream->value_bytes = stele_read_varint(reader);
    if (reader->failed || reader->at - stream->last > (int64_t)length_bytes + length)
        return STELE_INVALID_RECORD;
    stream->rest_bytes = (int64_t)length_bytes + length - (reader->at - stream->last);
    *out =
        (struct stele_record_head){.offset = (int64_t)((uint64_t)header->base_offset + (uint64_t)(int64_t)offset_delta),
                                   .timestamp = stele_record_timestamp(header, timestamp_delta),
                                   .key = key_length < 0 ? NULL : stream->last + key_pos,
                                   .key_bytes = (int32_t)key_bytes,
                                   .tail_bytes = (int32_t)(tail_bytes_read(stream) + stream->rest_bytes),
                                   .has_value = stream->value_bytes >= 0};
    return STELE_OK;
}

enum stele_err stele_record_stream_next(struct stele_record_stream *stream, struct stele_record_head *out)
{
    struct stele_record_walker *walker = &stream->walker;
    struct stele_record record;
    if (!stream->is_at_end || stream->rest_bytes >= 0) {
        enum stele_err err = stream->rest_bytes >= 0 ? pass_rest(stream, NULL) : STELE_OK;
        if (err == STELE_OK)
            err = fill(stream, PREFIX_BYTES_MAX);
        if (err != STELE_OK)
            return err;
        struct stele_reader ahead = walker->reader;
        const int32_t length = stele_read_varint(&ahead);
        if (!ahead.failed && length > (int64_t)stele_reader_left(&ahead) && walker->done < walker->header.record_count)
            return read_head(stream, (size_t)(ahead.at - walker->reader.at), length, out);
    }
    stream->last = walker->reader.at;
    const enum stele_err err = stele_record_next(walker, &record);
    if (err == STELE_OK)
        *out = (struct stele_record_head){.offset = record.offset,
                                          .timestamp = record.timestamp,
                                          .key = record.key,
                                          .key_bytes = record.key_bytes,
                                          .tail_bytes = (int32_t)tail_bytes_read(stream),
                                          .has_value = record.value != NULL};
    return err;
}

int64_t stele_record_head_bytes(const struct stele_record_head *head, int64_t timestamp_delta)
{
    const int64_t length = 1 + (int64_t)stele_varlong_bytes(timestamp_delta) + head->tail_bytes;
    return (int64_t)stele_varint_bytes((int32_t)stele_min_i64(length, INT32_MAX)) + length;
}

enum stele_err stele_record_stream_copy(struct stele_record_stream *stream, int64_t timestamp_delta,
                                        struct stele_packer *packer)
{
    uint8_t prefix[PREFIX_BYTES_MAX];
    const size_t same_bytes = (size_t)tail_bytes_read(stream);
    const uint8_t *attributes = skip_varint(stream->last), *same = stream->walker.reader.at - same_bytes;
    const int64_t length =
        (int64_t)(1 + stele_varlong_bytes(timestamp_delta) + same_bytes) + stele_max_i64(stream->rest_bytes, 0);
    if (length > INT32_MAX - VARINT_BYTES_MAX)
        return STELE_TOO_LARGE;
    struct stele_writer writer = stele_writer_of(prefix, sizeof(prefix));
    stele_write_varint(&writer, (int32_t)length);
    stele_write_i8(&writer, (int8_t)*attributes);
    stele_write_varlong(&writer, timestamp_delta);
    enum stele_err err = stele_packer_write(packer, prefix, stele_writer_pos(&writer));
    if (err == STELE_OK)
        err = stele_packer_write(packer, same, same_bytes);
    return err == STELE_OK && stream->rest_bytes >= 0 ? pass_rest(stream, packer) : err;
}
