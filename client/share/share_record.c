/* Copies of a share consumer's records, which outlast the next call of next. */
#include "client/share/share_internal.h"

#include <string.h>

struct record_copy {
    struct stele_share_record shown;
    struct stele_record record;
    struct stele_mem *mem;
    uint8_t bytes[]; /* the key, the value and the headers */
};

/* NULL stays NULL. */
static const uint8_t *append(uint8_t **inout_at, const uint8_t *bytes, size_t count)
{
    uint8_t *copy = *inout_at;
    *inout_at += count;
    return bytes != NULL ? memcpy(copy, bytes, count) : NULL;
}

/* It needs no lock: no turn changes a returned record, and any thread may allocate. */
struct stele_result stele_share_consumer_copy_record(struct stele_share_consumer *consumer,
                                                     const struct stele_share_record *record,
                                                     struct stele_share_record **out_copy)
{
    STELE_REQUIRE(consumer);
    STELE_REQUIRE(record);
    STELE_REQUIRE(record->view.internal);
    STELE_REQUIRE(out_copy);
    struct stele_mem *mem = consumer->client->env->mem;
    const struct stele_record *from = record->view.internal;
    const size_t bytes = (size_t)from->key_bytes + (size_t)from->value_bytes + from->headers_bytes;
    struct record_copy *copy = stele_mem_raw(mem, STELE_MEM_CLIENT, sizeof(*copy) + bytes);
    if (copy == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    uint8_t *at = copy->bytes;
    *copy = (struct record_copy){.shown = *record, .record = *from, .mem = mem};
    copy->shown.view.key = copy->record.key = append(&at, from->key, (size_t)from->key_bytes);
    copy->shown.view.value = copy->record.value = append(&at, from->value, (size_t)from->value_bytes);
    copy->record.headers = append(&at, from->headers, from->headers_bytes);
    copy->shown.view.internal = &copy->record;
    *out_copy = &copy->shown;
    return stele_client__result(STELE_OK, "");
}

void stele_share_record_free(struct stele_share_record *copy)
{
    if (copy != NULL)
        stele_mem_free(STELE_CONTAINER_OF(copy, struct record_copy, shown)->mem, copy);
}
