/* Walks the records of one batch in bounded memory, however large the batch is once decompressed.
 *
 * The stream holds a window of about 256 KiB of records. It holds more only for a key that is longer, and for what the
 * codec decodes at once (stele_unpacker_next). A value or headers are not returned, but can be copied to a packer. */
#ifndef STELE_PROTO_RECORD_STREAM_H
#define STELE_PROTO_RECORD_STREAM_H

#include "proto/record_batch.h"
#include "proto/unpacked.h"

/** A record up to its value. */
struct stele_record_head {
    int64_t offset, timestamp; /* as in struct stele_record */
    const uint8_t *key;        /* NULL: null; valid until the next call of the stream */
    int32_t key_bytes;
    int32_t tail_bytes; /* as it is encoded, after its timestamp delta */
    bool has_value;
};

/** How many bytes stele_record_stream_copy writes for this record. */
int64_t stele_record_head_bytes(const struct stele_record_head *head, int64_t timestamp_delta);

struct stele_record_stream {
    struct stele_record_walker walker; /* has the batch's header; its reader is the unread part of the window */
    int64_t unpacked_bytes;            /* decompressed since init, also before a rewind */

    /* private */
    struct stele_unpacker unpacker;
    struct stele_unpacked window;
    int64_t dropped_bytes; /* before the window */
    int64_t bytes_max;
    bool is_at_end;      /* the window has the last bytes */
    const uint8_t *last; /* the record that was returned last */
    /* Of that record, if it was not whole in the window: the bytes from its value on, and of the value. -1: none. */
    int64_t rest_bytes, value_bytes;
};

struct stele_stream_limits {
    int64_t unpacked_bytes; /* of all records */
    int64_t window_bytes;   /* held at a time */
};
#define STELE_STREAM_UNLIMITED ((struct stele_stream_limits){INT64_MAX, INT32_MAX})

/** For a batch that stele_batch_check accepted, which stays borrowed. The stream must not be moved; deinit is due. */
void stele_record_stream_init(struct stele_record_stream *stream, struct stele_mem *mem, const uint8_t *batch,
                              struct stele_stream_limits limits);
void stele_record_stream_deinit(struct stele_record_stream *stream);
/** Back to the first record. A batch that fits the window is not decompressed again. */
void stele_record_stream_rewind(struct stele_record_stream *stream);

/** The next record. The rest of a long record is verified only by the call that follows, so rely on no record before
 * END. Errors: END, INVALID_RECORD, CORRUPT (the codec's stream), TOO_LARGE (a limit), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_record_stream_next(struct stele_record_stream *stream,
                                                         struct stele_record_head *out);
/** Writes the record that next has just returned, with another timestamp delta. Errors: as next, and the packer's. */
STELE_MUST_CHECK enum stele_err stele_record_stream_copy(struct stele_record_stream *stream, int64_t timestamp_delta,
                                                         struct stele_packer *packer);

#endif
