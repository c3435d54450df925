#include "node/metadata/metadata_tail.h"

#include "node/metadata/metadata_replay.h"
#include "proto/record_batch.h"
#include "replication/guard.h"

#include <string.h>

enum { UNPACKED_BYTES_MAX = 64 << 20, RECORD_ARENA_BYTES_MAX = 64 << 20 };

struct stele_metadata_endpoint {
    struct stele_metadata_endpoint *next;
    int32_t node_id, port;
    const char *listener; /* stored behind the host; "" in a voters record */
    char host[];
};

void stele_metadata_tail_init(struct stele_metadata_tail *tail, struct stele_mem *mem)
{
    tail->mem = mem;
    stele_list_init(&tail->batches);
}

static void drop(struct stele_metadata_tail *tail, struct stele_metadata_batch *batch)
{
    while (batch->endpoints != NULL) {
        struct stele_metadata_endpoint *endpoint = batch->endpoints;
        batch->endpoints = endpoint->next;
        stele_mem_free(tail->mem, endpoint);
    }
    stele_list_remove(&batch->link);
    stele_buf_unref(batch->buf);
    stele_mem_free(tail->mem, batch);
}

void stele_metadata_tail_deinit(struct stele_metadata_tail *tail)
{
    while (!stele_list_is_empty(&tail->batches))
        drop(tail, stele_metadata_tail_first(tail));
}

struct stele_metadata_batch *stele_metadata_tail_first(const struct stele_metadata_tail *tail)
{
    return stele_list_is_empty(&tail->batches)
               ? NULL
               : STELE_CONTAINER_OF(tail->batches.next, struct stele_metadata_batch, link);
}

void stele_metadata_tail_drop(struct stele_metadata_tail *tail)
{
    drop(tail, stele_metadata_tail_first(tail));
}

void stele_metadata_tail_cut(struct stele_metadata_tail *tail, int64_t offset)
{
    while (!stele_list_is_empty(&tail->batches)) {
        struct stele_metadata_batch *last = STELE_CONTAINER_OF(tail->batches.prev, struct stele_metadata_batch, link);
        if (last->end_offset <= offset)
            return;
        drop(tail, last);
    }
}

static enum stele_err take_voters(struct stele_metadata_batch *batch, const struct stele_metadata_record *record,
                                  int64_t offset)
{
    size_t count = record->u.voters.voter_count;
    if (count == 0 || count > STELE_VOTERS_MAX)
        return STELE_CORRUPT;
    batch->has_voters = true;
    batch->voters = (struct stele_voters_at){.offset = offset, .voters = {.count = (int32_t)count}};
    for (size_t i = 0; i < count; i++)
        batch->voters.voters.keys[i] = (struct stele_replica_key){
            .node_id = record->u.voters.voters[i].node_id, .directory_id = record->u.voters.voters[i].directory_id};
    return STELE_OK;
}

static enum stele_err add_endpoint(struct stele_mem *mem, struct stele_metadata_batch *batch, int32_t node_id,
                                   const struct stele_listener_address *from)
{
    size_t host_bytes = strlen(from->host) + 1, name_bytes = strlen(from->name) + 1;
    if (host_bytes == 1 || host_bytes > STELE_HOST_BYTES)
        return STELE_OK;
    struct stele_metadata_endpoint *endpoint =
        stele_mem_alloc(mem, STELE_MEM_METADATA, sizeof(*endpoint) + host_bytes + name_bytes);
    if (endpoint == NULL)
        return STELE_NO_MEMORY;
    endpoint->node_id = node_id;
    endpoint->port = from->port;
    memcpy(endpoint->host, from->host, host_bytes);
    endpoint->listener = memcpy(endpoint->host + host_bytes, from->name, name_bytes);
    endpoint->next = batch->endpoints;
    batch->endpoints = endpoint;
    return STELE_OK;
}

static enum stele_err take_endpoints(struct stele_mem *mem, struct stele_metadata_batch *batch,
                                     const struct stele_metadata_record *record)
{
    enum stele_err err = STELE_OK;
    if (record->kind == STELE_METADATA_VOTERS) {
        for (size_t i = 0; i < record->u.voters.voter_count && err == STELE_OK; i++) {
            const struct stele_voter *voter = &record->u.voters.voters[i];
            struct stele_listener_address address = {.name = "", .host = voter->host, .port = voter->port};
            err = add_endpoint(mem, batch, voter->node_id, &address);
        }
    } else if (record->kind == STELE_METADATA_NODE) {
        for (size_t i = 0; i < record->u.node.listener_count && err == STELE_OK; i++)
            err = add_endpoint(mem, batch, record->u.node.node_id, &record->u.node.listeners[i]);
    }
    return err;
}

bool stele_metadata_tail_address(const struct stele_metadata_tail *tail, int32_t node_id, const char *listener,
                                 char out_address[STELE_ADDRESS_BYTES])
{
    if (!STELE_GUARD(28))
        return false;
    for (struct stele_list *at = tail->batches.prev; at != &tail->batches; at = at->prev) {
        const struct stele_metadata_batch *batch = STELE_CONTAINER_OF(at, struct stele_metadata_batch, link);
        for (const struct stele_metadata_endpoint *it = batch->endpoints; it != NULL; it = it->next) {
            if (it->node_id == node_id && strcmp(it->listener, listener) == 0) {
                stele_address_join(it->host, it->port, out_address);
                return true;
            }
        }
    }
    return false;
}

static enum stele_err look_at(struct stele_mem *mem, struct stele_metadata_batch *batch, const struct stele_record *in,
                              struct stele_arena *arena)
{
    struct stele_metadata_record record;
    if (in->value == NULL)
        return STELE_CORRUPT;
    enum stele_err err = stele_metadata_record_decode(arena, in->value, (size_t)in->value_bytes, &record);
    if (err == STELE_OK && stele_metadata_is_too_new(&record))
        err = STELE_UNSUPPORTED_VERSION;
    if (err == STELE_OK && record.kind == STELE_METADATA_VOTERS)
        err = take_voters(batch, &record, in->offset);
    if (err == STELE_OK)
        err = take_endpoints(mem, batch, &record);
    stele_arena_reset(arena);
    return err == STELE_MALFORMED ? STELE_CORRUPT : err;
}

static enum stele_err look(struct stele_metadata_tail *tail, struct stele_metadata_batch *batch)
{
    struct stele_batch_header header;
    struct stele_record_walker walker;
    struct stele_record record;
    struct stele_arena arena;
    enum stele_err err = stele_batch_check(batch->bytes, batch->count, &header);
    if (err == STELE_OK && (header.base_offset < 0 || header.base_offset > INT64_MAX - INT32_MAX - 1 ||
                            header.last_offset_delta < 0 || header.partition_leader_epoch < 0))
        err = STELE_CORRUPT;
    if (err == STELE_OK)
        err = stele_record_walker_init(&walker, tail->mem, batch->bytes, batch->count, UNPACKED_BYTES_MAX);
    if (err != STELE_OK)
        return err == STELE_NO_MEMORY ? err : STELE_CORRUPT;
    batch->base_offset = header.base_offset;
    batch->end_offset = stele_batch_last_offset(&header) + 1;
    batch->epoch = header.partition_leader_epoch;
    stele_arena_init(&arena, tail->mem, STELE_MEM_METADATA, RECORD_ARENA_BYTES_MAX);
    while ((err = stele_record_next(&walker, &record)) == STELE_OK) {
        err = look_at(tail->mem, batch, &record, &arena);
        if (err != STELE_OK)
            break;
    }
    stele_arena_deinit(&arena);
    stele_record_walker_deinit(&walker);
    return err == STELE_END ? STELE_OK : err == STELE_INVALID_RECORD ? STELE_CORRUPT : err;
}

enum stele_err stele_metadata_tail_put(struct stele_metadata_tail *tail, struct stele_buf *buf, const uint8_t *bytes,
                                       size_t count)
{
    struct stele_metadata_batch *batch = stele_mem_alloc(tail->mem, STELE_MEM_METADATA, sizeof(*batch));
    if (batch == NULL)
        return STELE_NO_MEMORY;
    stele_list_init(&batch->link);
    batch->bytes = bytes;
    batch->count = count;
    enum stele_err err = look(tail, batch);
    if (err != STELE_OK) {
        drop(tail, batch);
        return err;
    }
    batch->buf = stele_buf_ref(buf);
    stele_list_push(&tail->batches, &batch->link);
    return STELE_OK;
}
