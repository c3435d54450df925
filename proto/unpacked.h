/* Decompression step by step, into memory that grows by doubling and never beyond a limit. Private to proto/. */
#ifndef STELE_PROTO_UNPACKED_H
#define STELE_PROTO_UNPACKED_H

#include "base/cursor.h"
#include "proto/compress.h"

struct stele_unpacked {
    struct stele_mem *mem;
    uint8_t *bytes; /* NULL: nothing yet */
    size_t count, capacity;
    size_t first_bytes; /* capacity to begin with */
    size_t bytes_max;   /* of capacity */
};

/** Room for `bytes` more. Errors: TOO_LARGE (they would pass bytes_max), NO_MEMORY; all stays as it was. */
STELE_MUST_CHECK enum stele_err stele_unpacked_reserve(struct stele_unpacked *out, size_t bytes);

static inline size_t stele_unpacked_room(const struct stele_unpacked *out)
{
    return out->capacity - out->count;
}

/** How much may still come before the limit. */
static inline size_t stele_unpacked_left(const struct stele_unpacked *out)
{
    return out->bytes_max - out->count;
}

/** No smaller zstd frame is streamed. A frame that breaks its own window decodes only at once, so a leader validates
 * every batch that may be larger as a stream. */
enum { STELE_STREAMED_BYTES = 4 << 20 };

struct stele_unpacker {
    enum stele_codec codec;
    struct stele_reader input;
    bool is_streaming; /* the caller drops the output as it goes */
    bool has_begun;
    bool is_in_frame;         /* a gzip member, a snappy stream or a zstd frame has begun and not ended */
    uint64_t zstd_bytes_left; /* of the size that a streamed frame states; UINT64_MAX: it states none */
    uint8_t lz4_flags;
    size_t lz4_block_bytes_max;
    void *state; /* the library's; NULL: none */
};

/** `bytes` stay borrowed; at most INT32_MAX of them. */
void stele_unpacker_init(struct stele_unpacker *unpacker, enum stele_codec codec, const uint8_t *bytes, size_t count,
                         bool is_streaming);
/** `mem` is that of the output. */
void stele_unpacker_deinit(struct stele_unpacker *unpacker, struct stele_mem *mem);
/** Appends the next bytes, or none, to `out`. That is one block of snappy (up to 32 times its size) or LZ4 (up to 4
 * MiB), or what fits of gzip. A zstd frame comes at once, unless it is streamed and larger than its window; the state
 * then holds that window. Errors: END, and those of stele_unpack. */
STELE_MUST_CHECK enum stele_err stele_unpacker_next(struct stele_unpacker *unpacker, struct stele_unpacked *out);

/** The same for LZ4. */
STELE_MUST_CHECK enum stele_err stele_unpack_lz4(struct stele_unpacker *unpacker, struct stele_unpacked *out);

#endif
