/* What packing and unpacking share: memory for the codecs' libraries, and the constants of the formats. */
#ifndef STELE_PROTO_CODEC_MEM_H
#define STELE_PROTO_CODEC_MEM_H

#include "base/mem.h"

/* zlib's largest window, with gzip's header and trailer around it. */
enum { STELE_GZIP_WINDOW_BITS = 15 + 16, STELE_SNAPPY_MAGIC_BYTES = 8 };

/* The high bit of an LZ4 block's size: the block is not compressed. */
#define STELE_LZ4_BLOCK_IS_STORED 0x80000000U

/* Magic, version 1, oldest compatible version 1. */
static const uint8_t stele_snappy_header[16] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1};

/* Magic, version 1 with independent blocks, blocks of up to 64 KiB, header checksum. See unpack_lz4.c. */
static const uint8_t stele_lz4_header[] = {0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82};

/* How Kafka's clients compress by default. */
enum {
    STELE_SNAPPY_BLOCK_BYTES = 32768,
    STELE_LZ4_BLOCK_BYTES = 65536,
    STELE_GZIP_MEMORY_LEVEL = 8,
    STELE_ZSTD_LEVEL = 3
};

/* Each writes one block of its frame, with the size in front, and returns the end. Snappy needs room for 4 bytes and
 * snappy_max_compressed_length, LZ4 for 4 bytes and `count`. `state` is LZ4's for `level`, where 0 is the fast one. */
uint8_t *stele_snappy_put_block(uint8_t *at, const uint8_t *bytes, size_t count);
uint8_t *stele_lz4_put_block(uint8_t *at, const uint8_t *bytes, size_t count, void *state, int level);

/* The libraries' hooks; `mem` is a struct stele_mem. */
static inline void *stele_codec_alloc(void *mem, size_t bytes)
{
    return stele_mem_raw(mem, STELE_MEM_CODEC, bytes);
}

static inline void *stele_codec_zlib_alloc(void *mem, unsigned count, unsigned bytes)
{
    return stele_mem_array(mem, STELE_MEM_CODEC, count, bytes);
}

static inline void stele_codec_free(void *mem, void *ptr)
{
    stele_mem_free(mem, ptr);
}

#endif
