/* Turns a record's key and value into JSON, by the schemas that their framings name. For one thread. */
#ifndef STELE_SCHEMA_RECORD_DECODER_H
#define STELE_SCHEMA_RECORD_DECODER_H

#include "client/stele.h"
#include "schema/schema_cache.h"

/** A key or a value, until the next record. One that is null or has no framing has neither JSON nor an error. */
struct stele_decoded {
    const char *json; /* one line, not terminated; NULL: not decoded */
    size_t json_bytes;
    struct stele_error error;          /* of registry.h; MALFORMED also for data that does not fit its schema */
    const struct stele_schema *schema; /* NULL: not known */
    const char *schema_name;           /* with `schema`: its id or GUID, or "descriptor" */
    const char *message;               /* Protobuf's full name, or NULL */

    /* Private. */
    struct stele_conv conv;
    struct stele_cached_schema *entry;
};

struct stele_record_decoder {
    /* The owner may change these after init. All are borrowed. */
    struct stele_schema_cache *cache;       /* NULL: only `descriptors` are used */
    const struct stele_schema *descriptors; /* replace the registry for values; NULL: none */
    const struct stele_pb_type *message;    /* of `descriptors`; NULL: a framing must name it */
    const char *topic;                      /* whose subjects select the context of an id; NULL: none */
    int64_t patience_ms;                    /* for all waits for the registry; no limit at first */
    enum stele_pb_entries map_entries;
    bool skips_keys;

    struct stele_decoded key, value;
};

/** `bytes_max` limits the JSON of one key or value. */
void stele_record_decoder_init(struct stele_record_decoder *decoder, struct stele_mem *mem, size_t bytes_max);
/** A decoder that is all zero is fine. */
void stele_record_decoder_deinit(struct stele_record_decoder *decoder);
/** Sets `key` and `value`. Blocks while it waits for the registry. */
void stele_record_decode(struct stele_record_decoder *decoder, const struct stele_record_view *record);
/** The record that was decoded last, with JSON in place of each part that has some. */
struct stele_record_view stele_record_decoded(const struct stele_record_decoder *decoder,
                                              const struct stele_record_view *record);

#endif
