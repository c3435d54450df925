#include "proto/compress.h"

#include "base/check.h"
#include "base/cursor.h"
#include "proto/codec_mem.h"

#include <lz4.h>
#include <lz4hc.h>
#include <snappy-c.h>
#include <string.h>
#include <zlib.h>
#define ZSTD_STATIC_LINKING_ONLY
#include <zstd.h>

enum {
    GZIP_LEVEL_MAX = 9,
    LZ4_LEVEL_FAST = 9, /* Kafka's default; every other level of Kafka's is the high compressor */
    LZ4_LEVEL_HIGH_MIN = 3,
};

static const char *const names[STELE_CODEC_COUNT] = {"none", "gzip", "snappy", "lz4", "zstd"};

const char *stele_codec_name(enum stele_codec codec)
{
    return codec >= STELE_CODEC_NONE && codec < STELE_CODEC_COUNT ? names[codec] : "unknown";
}

enum stele_codec stele_codec_from_name(const char *name)
{
    if (strcmp(name, "uncompressed") == 0)
        return STELE_CODEC_NONE;
    for (int codec = 0; codec < STELE_CODEC_COUNT; codec++) {
        if (strcmp(name, names[codec]) == 0)
            return (enum stele_codec)codec;
    }
    return STELE_CODEC_COUNT;
}

/* Packing: each packer writes at most `capacity` bytes, which is its bound, and sets *out_count. */
struct pack {
    struct stele_mem *mem;
    int level;
    const uint8_t *bytes;
    size_t count;
    uint8_t *out;
    size_t capacity;
};

static enum stele_err pack_gzip(const struct pack *pack, size_t *out_count)
{
    z_stream stream = {.zalloc = stele_codec_zlib_alloc, .zfree = stele_codec_free, .opaque = pack->mem};
    int level = pack->level < 0 ? Z_DEFAULT_COMPRESSION : pack->level;
    level = level > GZIP_LEVEL_MAX ? GZIP_LEVEL_MAX : level;
    if (deflateInit2(&stream, level, Z_DEFLATED, STELE_GZIP_WINDOW_BITS, STELE_GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY) !=
        Z_OK)
        return STELE_NO_MEMORY;
    stream.next_in = (Bytef *)(uintptr_t)pack->bytes;
    stream.avail_in = (uInt)pack->count;
    stream.next_out = pack->out;
    stream.avail_out = (uInt)pack->capacity;
    int status = deflate(&stream, Z_FINISH);
    *out_count = stream.total_out;
    (void)deflateEnd(&stream);
    STELE_ASSERT(status == Z_STREAM_END);
    return STELE_OK;
}

static size_t snappy_bound(size_t count)
{
    size_t blocks = count / STELE_SNAPPY_BLOCK_BYTES + 1;
    return sizeof(stele_snappy_header) + blocks * (4 + snappy_max_compressed_length(STELE_SNAPPY_BLOCK_BYTES));
}

uint8_t *stele_snappy_put_block(uint8_t *at, const uint8_t *bytes, size_t count)
{
    size_t packed = snappy_max_compressed_length(count);
    const snappy_status status = snappy_compress((const char *)bytes, count, (char *)at + 4, &packed);
    STELE_ASSERT(status == SNAPPY_OK); /* it fails only for lack of room */
    stele_put_i32(at, (int32_t)packed);
    return at + 4 + packed;
}

static enum stele_err pack_snappy(const struct pack *pack, size_t *out_count)
{
    uint8_t *at = pack->out;
    memcpy(at, stele_snappy_header, sizeof(stele_snappy_header));
    at += sizeof(stele_snappy_header);
    for (size_t done = 0; done < pack->count; done += STELE_SNAPPY_BLOCK_BYTES)
        at = stele_snappy_put_block(at, pack->bytes + done,
                                    stele_min_size(pack->count - done, STELE_SNAPPY_BLOCK_BYTES));
    *out_count = (size_t)(at - pack->out);
    return STELE_OK;
}

/* The header, a size for each block, the input uncompressed, and the end mark. */
static size_t lz4_bound(size_t count)
{
    return sizeof(stele_lz4_header) + (count / STELE_LZ4_BLOCK_BYTES + 1) * 4 + count + 4;
}

static void put_le32(uint8_t *at, uint32_t value)
{
    stele_put_i32(at, (int32_t)__builtin_bswap32(value));
}

uint8_t *stele_lz4_put_block(uint8_t *at, const uint8_t *bytes, size_t count, void *state, int level)
{
    const char *from = (const char *)bytes;
    char *to = (char *)at + 4;
    const int block = (int)count;
    const int packed = level == 0 ? LZ4_compress_fast_extState(state, from, to, block, block - 1, 1)
                                  : LZ4_compress_HC_extStateHC(state, from, to, block, block - 1, level);
    if (packed == 0) /* the block does not shrink */
        memcpy(to, from, count);
    put_le32(at, packed == 0 ? (uint32_t)block | STELE_LZ4_BLOCK_IS_STORED : (uint32_t)packed);
    return at + 4 + (packed == 0 ? block : packed);
}

/* Writes the frame around the block API: the frame API accepts an allocator only through a function that upstream's
 * shared library does not export. */
static enum stele_err pack_lz4(const struct pack *pack, size_t *out_count)
{
    bool is_fast = pack->level == STELE_CODEC_LEVEL_DEFAULT || pack->level == LZ4_LEVEL_FAST;
    int level = pack->level < LZ4_LEVEL_HIGH_MIN ? LZ4_LEVEL_HIGH_MIN : pack->level;
    void *state = stele_codec_alloc(pack->mem, (size_t)(is_fast ? LZ4_sizeofState() : LZ4_sizeofStateHC()));
    if (state == NULL)
        return STELE_NO_MEMORY;
    uint8_t *at = pack->out;
    memcpy(at, stele_lz4_header, sizeof(stele_lz4_header));
    at += sizeof(stele_lz4_header);
    for (size_t done = 0; done < pack->count; done += STELE_LZ4_BLOCK_BYTES)
        at = stele_lz4_put_block(at, pack->bytes + done, stele_min_size(pack->count - done, STELE_LZ4_BLOCK_BYTES),
                                 state, is_fast ? 0 : level);
    stele_codec_free(pack->mem, state);
    put_le32(at, 0);
    *out_count = (size_t)(at + 4 - pack->out);
    return STELE_OK;
}

static enum stele_err pack_zstd(const struct pack *pack, size_t *out_count)
{
    ZSTD_CCtx *context = ZSTD_createCCtx_advanced(
        (ZSTD_customMem){.customAlloc = stele_codec_alloc, .customFree = stele_codec_free, .opaque = pack->mem});
    if (context == NULL)
        return STELE_NO_MEMORY;
    int level = pack->level == STELE_CODEC_LEVEL_DEFAULT ? STELE_ZSTD_LEVEL : pack->level;
    size_t packed = ZSTD_compressCCtx(context, pack->out, pack->capacity, pack->bytes, pack->count, level);
    (void)ZSTD_freeCCtx(context);
    *out_count = packed;
    return ZSTD_isError(packed) ? STELE_NO_MEMORY : STELE_OK;
}

static size_t pack_bound(enum stele_codec codec, size_t count)
{
    switch (codec) {
    case STELE_CODEC_GZIP:
        return compressBound(count) + 32; /* header and trailer of a gzip member instead of zlib's */
    case STELE_CODEC_SNAPPY:
        return snappy_bound(count);
    case STELE_CODEC_LZ4:
        return lz4_bound(count);
    case STELE_CODEC_ZSTD:
        return ZSTD_compressBound(count);
    case STELE_CODEC_NONE:
    case STELE_CODEC_COUNT:
        break;
    }
    return count;
}

static enum stele_err pack_bytes(enum stele_codec codec, const struct pack *pack, size_t *out_count)
{
    switch (codec) {
    case STELE_CODEC_GZIP:
        return pack_gzip(pack, out_count);
    case STELE_CODEC_SNAPPY:
        return pack_snappy(pack, out_count);
    case STELE_CODEC_LZ4:
        return pack_lz4(pack, out_count);
    case STELE_CODEC_ZSTD:
        return pack_zstd(pack, out_count);
    case STELE_CODEC_NONE:
    case STELE_CODEC_COUNT:
        break;
    }
    memcpy(pack->out, pack->bytes, pack->count);
    *out_count = pack->count;
    return STELE_OK;
}

enum stele_err stele_compress(struct stele_mem *mem, enum stele_codec codec, int level, const void *bytes, size_t count,
                              size_t prefix_bytes, struct stele_buf **out_buf)
{
    if (count > INT32_MAX)
        return STELE_TOO_LARGE;
    size_t bound = pack_bound(codec, count);
    struct stele_buf *buf = stele_buf_new(mem, STELE_MEM_CODEC, prefix_bytes + bound);
    if (buf == NULL)
        return STELE_NO_MEMORY;
    struct pack pack = {.mem = mem,
                        .level = level,
                        .bytes = bytes,
                        .count = count,
                        .out = buf->bytes + prefix_bytes,
                        .capacity = bound};
    size_t packed = 0;
    enum stele_err err = pack_bytes(codec, &pack, &packed);
    if (err != STELE_OK) {
        stele_buf_unref(buf);
        return err;
    }
    if (prefix_bytes + packed > INT32_MAX) {
        stele_buf_unref(buf);
        return STELE_TOO_LARGE;
    }
    buf->count = prefix_bytes + packed;
    *out_buf = buf;
    return STELE_OK;
}
