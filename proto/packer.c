/* Compression piece by piece. The formats are those of compress.c. */
#include "base/check.h"
#include "proto/codec_mem.h"
#include "proto/compress.h"

#include <lz4.h>
#include <snappy-c.h>
#include <string.h>
#include <zlib.h>
#define ZSTD_STATIC_LINKING_ONLY
#include <zstd.h>

enum { ROOM_BYTES = 4096 }; /* for one call of zlib or zstd, at least */

struct stele_packer {
    struct stele_mem *mem;
    enum stele_codec codec;
    z_stream gzip;
    ZSTD_CCtx *zstd;
    void *lz4;
    uint8_t *out;
    size_t out_count, out_capacity;
    size_t block_count, block_capacity;
    uint8_t block[]; /* input that waits for more */
};

static enum stele_err reserve(struct stele_packer *packer, size_t bytes)
{
    if (packer->out_capacity - packer->out_count >= bytes)
        return STELE_OK;
    const size_t capacity = packer->out_count + packer->out_count / 8 + bytes;
    if (packer->out_count + bytes > INT32_MAX)
        return STELE_TOO_LARGE;
    uint8_t *grown = stele_mem_resize(packer->mem, STELE_MEM_CODEC, packer->out, capacity);
    if (grown == NULL)
        return STELE_NO_MEMORY;
    packer->out = grown;
    packer->out_capacity = capacity;
    return STELE_OK;
}

static enum stele_err append(struct stele_packer *packer, const void *bytes, size_t count)
{
    const enum stele_err err = reserve(packer, count);
    if (err != STELE_OK)
        return err;
    STELE_ASSERT(packer->out != NULL);
    memcpy(packer->out + packer->out_count, bytes, count);
    packer->out_count += count;
    return STELE_OK;
}

static bool begin(struct stele_packer *packer, size_t input_bytes)
{
    switch (packer->codec) {
    case STELE_CODEC_GZIP:
        packer->gzip = (z_stream){.zalloc = stele_codec_zlib_alloc, .zfree = stele_codec_free, .opaque = packer->mem};
        return deflateInit2(&packer->gzip, Z_DEFAULT_COMPRESSION, Z_DEFLATED, STELE_GZIP_WINDOW_BITS,
                            STELE_GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY) == Z_OK;
    case STELE_CODEC_SNAPPY:
        return append(packer, stele_snappy_header, sizeof(stele_snappy_header)) == STELE_OK;
    case STELE_CODEC_LZ4:
        packer->lz4 = stele_codec_alloc(packer->mem, (size_t)LZ4_sizeofState());
        return packer->lz4 != NULL && append(packer, stele_lz4_header, sizeof(stele_lz4_header)) == STELE_OK;
    case STELE_CODEC_ZSTD:
        packer->zstd = ZSTD_createCCtx_advanced(
            (ZSTD_customMem){.customAlloc = stele_codec_alloc, .customFree = stele_codec_free, .opaque = packer->mem});
        return packer->zstd != NULL &&
               !ZSTD_isError(ZSTD_CCtx_setParameter(packer->zstd, ZSTD_c_compressionLevel, STELE_ZSTD_LEVEL)) &&
               !ZSTD_isError(ZSTD_CCtx_setPledgedSrcSize(packer->zstd, input_bytes));
    case STELE_CODEC_NONE:
    case STELE_CODEC_COUNT:
        break;
    }
    return true;
}

struct stele_packer *stele_packer_new(struct stele_mem *mem, const struct stele_packer_options *options)
{
    const bool is_plain = options->codec == STELE_CODEC_NONE;
    const size_t block_max = options->codec == STELE_CODEC_SNAPPY ? STELE_SNAPPY_BLOCK_BYTES : STELE_LZ4_BLOCK_BYTES;
    const size_t block_bytes = is_plain ? 0 : stele_min_size(block_max, options->input_bytes + 1);
    const size_t out_bytes = is_plain ? options->input_bytes : options->expected_bytes + ROOM_BYTES;
    struct stele_packer *packer = stele_codec_alloc(mem, sizeof(*packer) + block_bytes);
    if (packer == NULL)
        return NULL;
    *packer = (struct stele_packer){.mem = mem, .codec = options->codec, .block_capacity = block_bytes};
    if (reserve(packer, stele_min_size(options->prefix_bytes + out_bytes + 1, INT32_MAX)) == STELE_OK) {
        packer->out_count = options->prefix_bytes;
        if (begin(packer, options->input_bytes))
            return packer;
    }
    stele_packer_free(packer);
    return NULL;
}

void stele_packer_free(struct stele_packer *packer)
{
    if (packer == NULL)
        return;
    (void)deflateEnd(&packer->gzip); /* does nothing to a stream that was not begun */
    (void)ZSTD_freeCCtx(packer->zstd);
    stele_codec_free(packer->mem, packer->lz4);
    stele_codec_free(packer->mem, packer->out);
    stele_codec_free(packer->mem, packer);
}

static enum stele_err deflate_block(struct stele_packer *packer, bool is_last)
{
    z_stream *stream = &packer->gzip;
    stream->next_in = packer->block;
    stream->avail_in = (uInt)packer->block_count;
    for (int status = Z_OK; is_last ? status != Z_STREAM_END : stream->avail_in > 0;) {
        const enum stele_err err = reserve(packer, ROOM_BYTES);
        if (err != STELE_OK)
            return err;
        stream->next_out = packer->out + packer->out_count;
        stream->avail_out = (uInt)(packer->out_capacity - packer->out_count);
        status = deflate(stream, is_last ? Z_FINISH : Z_NO_FLUSH);
        STELE_ASSERT(status == Z_OK || status == Z_STREAM_END);
        packer->out_count = packer->out_capacity - stream->avail_out;
    }
    return STELE_OK;
}

static enum stele_err zstd_block(struct stele_packer *packer, bool is_last)
{
    ZSTD_inBuffer from = {.src = packer->block, .size = packer->block_count};
    for (size_t unflushed = 1; is_last ? unflushed > 0 : from.pos < from.size;) {
        const enum stele_err err = reserve(packer, ROOM_BYTES);
        if (err != STELE_OK)
            return err;
        ZSTD_outBuffer to = {.dst = packer->out, .size = packer->out_capacity, .pos = packer->out_count};
        unflushed = ZSTD_compressStream2(packer->zstd, &to, &from, is_last ? ZSTD_e_end : ZSTD_e_continue);
        if (ZSTD_isError(unflushed))
            return STELE_NO_MEMORY;
        packer->out_count = to.pos;
    }
    return STELE_OK;
}

/* Of snappy or LZ4. */
static enum stele_err frame_block(struct stele_packer *packer, bool is_last)
{
    static const uint8_t lz4_end[4] = {0};
    const bool is_lz4 = packer->codec == STELE_CODEC_LZ4;
    const size_t count = packer->block_count;
    const enum stele_err err = reserve(packer, 4 + (is_lz4 ? count : snappy_max_compressed_length(count)));
    if (err != STELE_OK)
        return err;
    uint8_t *at = packer->out + packer->out_count;
    if (count > 0)
        at = is_lz4 ? stele_lz4_put_block(at, packer->block, count, packer->lz4, 0)
                    : stele_snappy_put_block(at, packer->block, count);
    packer->out_count = (size_t)(at - packer->out);
    return is_lz4 && is_last ? append(packer, lz4_end, sizeof(lz4_end)) : STELE_OK;
}

static enum stele_err pack_block(struct stele_packer *packer, bool is_last)
{
    const enum stele_err err = packer->codec == STELE_CODEC_GZIP   ? deflate_block(packer, is_last)
                               : packer->codec == STELE_CODEC_ZSTD ? zstd_block(packer, is_last)
                                                                   : frame_block(packer, is_last);
    packer->block_count = 0;
    return err;
}

enum stele_err stele_packer_write(struct stele_packer *packer, const void *bytes, size_t count)
{
    if (packer->codec == STELE_CODEC_NONE)
        return append(packer, bytes, count);
    enum stele_err err = STELE_OK;
    for (size_t done = 0; done < count && err == STELE_OK;) {
        const size_t part = stele_min_size(count - done, packer->block_capacity - packer->block_count);
        memcpy(packer->block + packer->block_count, (const uint8_t *)bytes + done, part);
        packer->block_count += part;
        done += part;
        if (packer->block_count == packer->block_capacity)
            err = pack_block(packer, false);
    }
    return err;
}

enum stele_err stele_packer_finish(struct stele_packer *packer, uint8_t **out_bytes, size_t *out_count)
{
    const enum stele_err err = packer->codec == STELE_CODEC_NONE ? STELE_OK : pack_block(packer, true);
    *out_bytes = packer->out;
    *out_count = packer->out_count;
    return err == STELE_OK && packer->out_count > INT32_MAX ? STELE_TOO_LARGE : err;
}
