#include "console/decoding.h"

/* The patience and one more timeout of the registry leave a request the time to show its records raw. */
enum { JSON_BYTES_MAX = 8 << 20, PATIENCE_MS = 2000 };

void stele_console_decoder_init(struct stele_record_decoder *decoder, const struct stele_console_request *request,
                                const char *topic)
{
    stele_record_decoder_init(decoder, request->schemas != NULL ? request->schemas->registry->mem : NULL,
                              JSON_BYTES_MAX);
    decoder->cache = request->schemas;
    decoder->topic = topic;
    decoder->patience_ms = PATIENCE_MS;
}

static bool names_schema(const struct stele_decoded *part)
{
    return part->json != NULL || part->error.err != STELE_OK;
}

const struct stele_record_decoder *stele_console_decode(struct stele_record_decoder *decoder,
                                                        const struct stele_record_view *record)
{
    if (decoder->cache == NULL)
        return NULL;
    stele_record_decode(decoder, record);
    /* A key of Kafka's LongSerializer can look like a framing. If it fits no schema, it is that number. */
    if (record->key_bytes == sizeof(int64_t) && *(const uint8_t *)record->key == 0 &&
        !stele_schema_is_outage(decoder->key.error.err))
        decoder->key.error.err = STELE_OK;
    return names_schema(&decoder->key) || names_schema(&decoder->value) ? decoder : NULL;
}
