/* Kafka's wire format, for the APIs of proto/kafka/messages.schema. The build generates a struct for each message, for
 * example `struct kafka_fetch_request`, with the schema's field names:
 *  - An array `x` is a pointer `x` and a count `x_count`. A null array, string, struct or byte string has a NULL
 * pointer. Where a version does not allow null, NULL is encoded as empty.
 *  - A string is a C string. A NUL byte in it is held as the two bytes C0 80, so that a name never acts as its prefix.
 *  - A field that the version lacks has its default after decoding, and is left out by encoding.
 * Record batches are never copied: decoding points into the frame, and encoding splices in the caller's pieces. */
#ifndef STELE_PROTO_KAFKA_KAFKA_CODEC_H
#define STELE_PROTO_KAFKA_KAFKA_CODEC_H

#include "base/arena.h"
#include "base/net.h"
#include "base/uuid.h"

struct kafka_bytes {
    const uint8_t *at;
    size_t count;
};

struct kafka_records {
    const uint8_t *at;
    size_t count;
    const struct stele_piece
        *piece; /* when encoding, if set: sent in place of `at`, with those after it up to `count` */
};

#include "kafka_messages.h"

struct kafka_api {
    int16_t key, version_min, version_max;
    int16_t flexible_from; /* above version_max if no version is flexible */
    enum kafka_type request, response;
};

/** NULL: the schema lacks the API. */
const struct kafka_api *stele_kafka_api(int16_t key);

struct kafka_header {
    int16_t api_key, version;
    int32_t correlation_id;
    const char *client_id; /* of a request; "" if it was null */
};

/** Decodes a request from a frame without its length. Strings and arrays go into the arena, which gets at most 32 times
 * the frame's size; bytes and records point into the frame.
 * Errors: UNSUPPORTED_VERSION (the API or version is not in the schema; the header has its three numbers), MALFORMED,
 * NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_kafka_request_decode(struct stele_arena *arena, const uint8_t *bytes,
                                                           size_t count, struct kafka_header *out_header,
                                                           union kafka_request *out_request);
/** The same for a response. `header` gives the API and version, and gets the correlation id. */
STELE_MUST_CHECK enum stele_err stele_kafka_response_decode(struct stele_arena *arena, const uint8_t *bytes,
                                                            size_t count, struct kafka_header *header,
                                                            union kafka_response *out_response);

/** A whole frame, ready to be sent. */
struct kafka_frame {
    struct stele_buf *buf;      /* the caller's reference: all bytes but the spliced pieces */
    struct stele_piece *pieces; /* in the arena; they hold no references */
    int piece_count;
    size_t bytes;
};

/** The header's API and version must be in the schema. Errors: NO_MEMORY, TOO_LARGE (a string is longer than 32,767
 * bytes, or the frame longer than INT32_MAX). */
STELE_MUST_CHECK enum stele_err stele_kafka_request_encode(struct stele_arena *arena, const struct kafka_header *header,
                                                           const union kafka_request *request,
                                                           struct kafka_frame *out_frame);
STELE_MUST_CHECK enum stele_err stele_kafka_response_encode(struct stele_arena *arena,
                                                            const struct kafka_header *header,
                                                            const union kafka_response *response,
                                                            struct kafka_frame *out_frame);

/** The first elements of an array of structs in a response, encoded ahead of the rest. */
struct kafka_encoded_items {
    const void *array;
    size_t item_count;
    const struct stele_piece *pieces; /* of buffers from stele_kafka_items_encode, in order */
    size_t piece_count;
};

/** Encodes `count` structs as elements of an array, into a buffer with the arena's tag. Errors: as above. */
STELE_MUST_CHECK enum stele_err stele_kafka_items_encode(const struct stele_arena *arena,
                                                         const struct kafka_header *header, enum kafka_type type,
                                                         const void *items, size_t count, struct stele_buf **out_buf);
/** stele_kafka_response_encode, which splices `encoded` in and does not read those elements. NULL: there are none. */
STELE_MUST_CHECK enum stele_err stele_kafka_response_encode_rest(struct stele_arena *arena,
                                                                 const struct kafka_header *header,
                                                                 const union kafka_response *response,
                                                                 const struct kafka_encoded_items *encoded,
                                                                 struct kafka_frame *out_frame);

/** Sets every field of a struct to its default. */
void stele_kafka_defaults(enum kafka_type type, void *message);
/** `count` structs with their defaults. NULL: no memory. */
STELE_MUST_CHECK void *stele_kafka_new(struct stele_arena *arena, enum kafka_type type, size_t count);

/** Allocates the array of structs `array` with `count` elements and sets its count. False: no memory. */
#define KAFKA_ARRAY(arena, array, count)                                                                               \
    (((array) = stele_kafka_new((arena), KAFKA_TYPE_OF(array), (array##_count = (count)))) != NULL)

#endif
