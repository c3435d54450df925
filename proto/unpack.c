#include "base/check.h"
#include "base/cursor.h"
#include "proto/codec_mem.h"
#include "proto/compress.h"
#include "proto/unpacked.h"

#include <snappy-c.h>
#include <string.h>
#include <zlib.h>
#define ZSTD_STATIC_LINKING_ONLY
#include <zstd.h>
#include <zstd_errors.h>

enum {
    FIRST_BYTES_MIN = 1024,
    BLOCK_HEADER_BYTES = 3,        /* in a zstd frame */
    FIRST_EXPANSION = 2,           /* records pack to half and less */
    SNAPPY_EXPANSION_MAX = 64 / 2, /* a copy of 3 bytes stands for 64 at most */
};

enum stele_err stele_unpacked_reserve(struct stele_unpacked *out, size_t bytes)
{
    if (stele_unpacked_room(out) >= bytes)
        return STELE_OK;
    if (bytes > stele_unpacked_left(out))
        return STELE_TOO_LARGE;
    size_t capacity = out->capacity == 0 ? out->first_bytes : out->capacity * 2;
    if (capacity - out->count < bytes)
        capacity = out->count + bytes;
    capacity = stele_min_size(capacity, out->bytes_max);
    uint8_t *grown = stele_mem_resize(out->mem, STELE_MEM_CODEC, out->bytes, capacity);
    if (grown == NULL)
        return STELE_NO_MEMORY;
    out->bytes = grown;
    out->capacity = capacity;
    return STELE_OK;
}

/* One call of inflate into what room there is. At the limit one byte of room tells a stream that ends here from one
 * that goes on. */
static enum stele_err inflate_some(struct stele_unpacked *out, z_stream *stream, int *out_status)
{
    uint8_t probe;
    bool is_at_limit = stele_unpacked_left(out) == 0;
    enum stele_err err = is_at_limit ? STELE_OK : stele_unpacked_reserve(out, 1);
    if (err != STELE_OK)
        return err;
    size_t room = is_at_limit ? 1 : stele_min_size(stele_unpacked_room(out), INT32_MAX);
    stream->next_out = is_at_limit ? &probe : out->bytes + out->count;
    stream->avail_out = (uInt)room;
    int status = inflate(stream, Z_NO_FLUSH);
    size_t made = room - stream->avail_out;
    if (status == Z_MEM_ERROR)
        return STELE_NO_MEMORY;
    if (status != Z_OK && status != Z_STREAM_END)
        return STELE_CORRUPT;
    if (is_at_limit && made > 0)
        return STELE_TOO_LARGE;
    out->count += made;
    *out_status = status;
    return STELE_OK;
}

static enum stele_err unpack_gzip(struct stele_unpacker *unpacker, struct stele_unpacked *out)
{
    z_stream *stream = unpacker->state;
    if (stream == NULL) {
        unpacker->state = stream = stele_codec_alloc(out->mem, sizeof(*stream));
        if (stream == NULL)
            return STELE_NO_MEMORY;
        *stream = (z_stream){.zalloc = stele_codec_zlib_alloc,
                             .zfree = stele_codec_free,
                             .opaque = out->mem,
                             .next_in = (Bytef *)(uintptr_t)unpacker->input.at,
                             .avail_in = (uInt)stele_reader_left(&unpacker->input)};
        if (inflateInit2(stream, STELE_GZIP_WINDOW_BITS) != Z_OK)
            return STELE_NO_MEMORY;
    } else if (!unpacker->is_in_frame) {
        if (stream->avail_in == 0)
            return STELE_END;
        (void)inflateReset(stream); /* another member follows */
    }
    int status = Z_OK;
    const enum stele_err err = inflate_some(out, stream, &status);
    unpacker->is_in_frame = status != Z_STREAM_END;
    return err;
}

static enum stele_err unpack_snappy_block(struct stele_unpacked *out, const uint8_t *bytes, size_t count)
{
    size_t unpacked = 0;
    if (snappy_uncompressed_length((const char *)bytes, count, &unpacked) != SNAPPY_OK)
        return STELE_CORRUPT;
    /* A claim that no block of this size can keep is refused before memory is taken for it. */
    if (unpacked / SNAPPY_EXPANSION_MAX > count)
        return STELE_CORRUPT;
    enum stele_err err = stele_unpacked_reserve(out, unpacked);
    if (err != STELE_OK)
        return err;
    uint8_t none;
    char *to = unpacked == 0 ? (char *)&none : (char *)out->bytes + out->count;
    if (snappy_uncompress((const char *)bytes, count, to, &unpacked) != SNAPPY_OK)
        return STELE_CORRUPT;
    out->count += unpacked;
    return STELE_OK;
}

static bool is_snappy_header(const uint8_t *bytes, size_t count)
{
    return count >= sizeof(stele_snappy_header) && memcmp(bytes, stele_snappy_header, STELE_SNAPPY_MAGIC_BYTES) == 0;
}

static enum stele_err unpack_snappy(struct stele_unpacker *unpacker, struct stele_unpacked *out)
{
    struct stele_reader *reader = &unpacker->input;
    const size_t left = stele_reader_left(reader);
    if (unpacker->has_begun && left == 0)
        return STELE_END;
    /* A stream may be several one after another, each with its header. */
    if (is_snappy_header(reader->at, left)) {
        (void)stele_read_bytes(reader, sizeof(stele_snappy_header));
        unpacker->is_in_frame = true;
        return STELE_OK;
    }
    const int32_t block_bytes = unpacker->is_in_frame ? stele_read_i32(reader) : (int32_t)left;
    const uint8_t *block = block_bytes < 0 ? NULL : stele_read_bytes(reader, (size_t)block_bytes);
    return reader->failed || block == NULL ? STELE_CORRUPT : unpack_snappy_block(out, block, (size_t)block_bytes);
}

/* Unpacks one frame in one call, which needs no window beside the output: a frame may claim one of 128 MiB and more. */
static enum stele_err unpack_zstd_frame(struct stele_unpacked *out, ZSTD_DCtx *context, const uint8_t *bytes,
                                        size_t count)
{
    unsigned long long bound = ZSTD_decompressBound(bytes, count);
    if (bound == ZSTD_CONTENTSIZE_ERROR)
        return STELE_CORRUPT;
    if (ZSTD_getFrameContentSize(bytes, count) == bound && bound > stele_unpacked_left(out))
        return STELE_TOO_LARGE;
    /* What a frame states is not believed beyond what blocks in so many bytes can hold. */
    size_t blocks = count / BLOCK_HEADER_BYTES + 1;
    size_t whole = blocks * ZSTD_BLOCKSIZE_MAX;
    whole = bound < whole ? (size_t)bound : whole;
    size_t room = stele_min_size(whole, stele_unpacked_left(out));
    enum stele_err err = stele_unpacked_reserve(out, room);
    if (err != STELE_OK)
        return err;
    uint8_t none;
    size_t made = ZSTD_decompressDCtx(context, room == 0 ? &none : out->bytes + out->count, room, bytes, count);
    if (ZSTD_isError(made)) {
        if (ZSTD_getErrorCode(made) == ZSTD_error_memory_allocation)
            return STELE_NO_MEMORY;
        bool is_cut = room < whole && ZSTD_getErrorCode(made) == ZSTD_error_dstSize_tooSmall;
        return is_cut ? STELE_TOO_LARGE : STELE_CORRUPT;
    }
    out->count += made;
    return STELE_OK;
}

/* The library may also know formats from before zstd's was settled; Kafka never wrote those. */
static bool is_zstd_frame(const uint8_t *bytes, size_t count)
{
    enum { MAGIC_BYTES = 4 };
    if (count < MAGIC_BYTES)
        return false;
    uint32_t magic = __builtin_bswap32(stele_get_u32(bytes));
    return magic == ZSTD_MAGICNUMBER || (magic & ZSTD_MAGIC_SKIPPABLE_MASK) == ZSTD_MAGIC_SKIPPABLE_START;
}

/* Goes on in a frame, into what room there is. */
static enum stele_err stream_zstd_frame(struct stele_unpacker *unpacker, struct stele_unpacked *out)
{
    const enum stele_err err = stele_unpacked_reserve(out, 1);
    if (err != STELE_OK)
        return err;
    ZSTD_inBuffer from = {.src = unpacker->input.at, .size = stele_reader_left(&unpacker->input)};
    ZSTD_outBuffer to = {.dst = out->bytes + out->count, .size = stele_unpacked_room(out)};
    const size_t status = ZSTD_decompressStream(unpacker->state, &to, &from);
    if (ZSTD_isError(status))
        return ZSTD_getErrorCode(status) == ZSTD_error_memory_allocation ? STELE_NO_MEMORY : STELE_CORRUPT;
    unpacker->input.at += from.pos;
    unpacker->is_in_frame = status != 0;
    out->count += to.pos;
    /* The library does not compare the size if the last block is empty. */
    if (unpacker->zstd_bytes_left != ZSTD_CONTENTSIZE_UNKNOWN) {
        if (to.pos > unpacker->zstd_bytes_left || (status == 0 && to.pos != unpacker->zstd_bytes_left))
            return STELE_CORRUPT;
        unpacker->zstd_bytes_left -= to.pos;
    }
    return from.pos == 0 && to.pos == 0 && status != 0 ? STELE_CORRUPT : STELE_OK;
}

/* The library skips a compressed block of no bytes in a stream, but refuses it in one call. The frame is whole. */
static bool has_empty_compressed_block(const uint8_t *bytes, size_t count)
{
    enum { RLE = 1, COMPRESSED = 2 };
    bool is_last = false;
    for (size_t at = ZSTD_frameHeaderSize(bytes, count); !is_last && at <= count - BLOCK_HEADER_BYTES;) {
        const uint32_t header = bytes[at] | (uint32_t)bytes[at + 1] << 8 | (uint32_t)bytes[at + 2] << 16;
        const uint32_t type = header >> 1 & 3, size = header >> 3;
        if (type == COMPRESSED && size == 0)
            return true;
        is_last = (header & 1) != 0;
        at += BLOCK_HEADER_BYTES + (type == RLE ? 1 : size);
    }
    return false;
}

/* Whether streaming the frame takes less memory than its content. */
static bool is_worth_streaming(const uint8_t *bytes, size_t count)
{
    ZSTD_frameHeader header;
    const uint64_t bound = stele_zstd_bytes_max(bytes, count);
    return bound > STELE_STREAMED_BYTES && ZSTD_getFrameHeader(&header, bytes, count) == 0 &&
           header.frameType == ZSTD_frame && header.windowSize <= 1ULL << ZSTD_WINDOWLOG_LIMIT_DEFAULT &&
           bound > header.windowSize + 4ULL * ZSTD_BLOCKSIZE_MAX;
}

static enum stele_err unpack_zstd(struct stele_unpacker *unpacker, struct stele_unpacked *out)
{
    const uint8_t *bytes = unpacker->input.at;
    const size_t left = stele_reader_left(&unpacker->input);
    if (unpacker->is_in_frame)
        return stream_zstd_frame(unpacker, out);
    if (unpacker->has_begun && left == 0)
        return STELE_END;
    if (unpacker->state == NULL)
        unpacker->state = ZSTD_createDCtx_advanced(
            (ZSTD_customMem){.customAlloc = stele_codec_alloc, .customFree = stele_codec_free, .opaque = out->mem});
    if (unpacker->state == NULL)
        return STELE_NO_MEMORY;
    const size_t frame_bytes = is_zstd_frame(bytes, left) ? ZSTD_findFrameCompressedSize(bytes, left) : 0;
    if (frame_bytes == 0 || ZSTD_isError(frame_bytes))
        return STELE_CORRUPT;
    if (unpacker->is_streaming && is_worth_streaming(bytes, frame_bytes)) {
        unpacker->zstd_bytes_left = ZSTD_getFrameContentSize(bytes, frame_bytes);
        return has_empty_compressed_block(bytes, frame_bytes) ? STELE_CORRUPT : stream_zstd_frame(unpacker, out);
    }
    unpacker->input.at += frame_bytes;
    return unpack_zstd_frame(out, unpacker->state, bytes, frame_bytes);
}

uint64_t stele_zstd_bytes_max(const uint8_t *bytes, size_t count)
{
    const unsigned long long bound = ZSTD_decompressBound(bytes, count);
    return bound == ZSTD_CONTENTSIZE_ERROR ? 0 : bound;
}

bool stele_zstd_window_is_too_large(const uint8_t *bytes, size_t count)
{
    for (size_t at = 0; is_zstd_frame(bytes + at, count - at);) {
        ZSTD_frameHeader header;
        const size_t frame_bytes = ZSTD_findFrameCompressedSize(bytes + at, count - at);
        if (ZSTD_isError(frame_bytes) || ZSTD_getFrameHeader(&header, bytes + at, frame_bytes) != 0)
            return false;
        if (header.windowSize > 1ULL << ZSTD_WINDOWLOG_LIMIT_DEFAULT)
            return true;
        at += frame_bytes;
    }
    return false;
}

static enum stele_err unpack_plain(struct stele_unpacked *out, const uint8_t *bytes, size_t count)
{
    enum stele_err err = stele_unpacked_reserve(out, count);
    if (err != STELE_OK)
        return err;
    if (count > 0)
        memcpy(out->bytes, bytes, count);
    out->count = count;
    return STELE_OK;
}

static enum stele_err unpack(struct stele_unpacker *unpacker, struct stele_unpacked *out)
{
    switch (unpacker->codec) {
    case STELE_CODEC_NONE:
        return unpacker->has_begun ? STELE_END
                                   : unpack_plain(out, unpacker->input.at, stele_reader_left(&unpacker->input));
    case STELE_CODEC_GZIP:
        return unpack_gzip(unpacker, out);
    case STELE_CODEC_SNAPPY:
        return unpack_snappy(unpacker, out);
    case STELE_CODEC_LZ4:
        return stele_unpack_lz4(unpacker, out);
    case STELE_CODEC_ZSTD:
        return unpack_zstd(unpacker, out);
    case STELE_CODEC_COUNT:
        break;
    }
    return STELE_CORRUPT;
}

void stele_unpacker_init(struct stele_unpacker *unpacker, enum stele_codec codec, const uint8_t *bytes, size_t count,
                         bool is_streaming)
{
    *unpacker =
        (struct stele_unpacker){.codec = codec, .input = stele_reader_of(bytes, count), .is_streaming = is_streaming};
}

void stele_unpacker_deinit(struct stele_unpacker *unpacker, struct stele_mem *mem)
{
    if (unpacker->state != NULL && unpacker->codec == STELE_CODEC_GZIP) {
        (void)inflateEnd(unpacker->state);
        stele_codec_free(mem, unpacker->state);
    } else if (unpacker->state != NULL) {
        (void)ZSTD_freeDCtx(unpacker->state);
    }
    unpacker->state = NULL;
}

enum stele_err stele_unpacker_next(struct stele_unpacker *unpacker, struct stele_unpacked *out)
{
    const enum stele_err err = unpack(unpacker, out);
    unpacker->has_begun = true;
    return err;
}

enum stele_err stele_unpack(struct stele_mem *mem, enum stele_codec codec, const void *bytes, size_t count,
                            size_t bytes_max, uint8_t **out_bytes, size_t *out_count)
{
    if (count > INT32_MAX)
        return STELE_TOO_LARGE;
    size_t first_bytes = count * FIRST_EXPANSION < FIRST_BYTES_MIN ? FIRST_BYTES_MIN : count * FIRST_EXPANSION;
    struct stele_unpacked out = {.mem = mem, .bytes_max = bytes_max, .first_bytes = first_bytes};
    struct stele_unpacker unpacker;
    enum stele_err err = STELE_OK;
    stele_unpacker_init(&unpacker, codec, bytes, count, false);
    while (err == STELE_OK)
        err = stele_unpacker_next(&unpacker, &out);
    stele_unpacker_deinit(&unpacker, mem);
    if (err == STELE_END)
        err = STELE_OK;
    if (err == STELE_OK && out.bytes == NULL) {
        out.bytes = stele_mem_raw(mem, STELE_MEM_CODEC, 1);
        err = out.bytes == NULL ? STELE_NO_MEMORY : STELE_OK;
    }
    if (err != STELE_OK) {
        stele_mem_free(mem, out.bytes);
        return err;
    }
    *out_bytes = out.bytes;
    *out_count = out.count;
    return STELE_OK;
}
