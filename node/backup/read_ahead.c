#include "node/backup/read_ahead.h"

#include "base/check.h"

#include <string.h>

enum { SMALL_BYTES = 1 << 20 };

static void release(struct stele_read_ahead *ahead, struct stele_ahead_slot *slot)
{
    STELE_ASSERT(!stele_backup_call_is_under_way(&slot->call));
    if (slot->call.call.get.into == NULL)
        return;
    ahead->bytes -= slot->call.call.get.count;
    stele_mem_free(ahead->io->env->mem, slot->call.call.get.into);
    *slot = (struct stele_ahead_slot){.ahead = NULL};
}

static void arrived(struct stele_backup_call *call)
{
    struct stele_read_ahead *ahead = STELE_CONTAINER_OF(call, struct stele_ahead_slot, call)->ahead;
    ahead->arrived(ahead);
}

/* False if there is no room. */
static bool fetch(struct stele_read_ahead *ahead, const struct stele_piece_owner *owner,
                  const struct stele_piece_ref *ref)
{
    const int64_t pos = ahead->wants_batches && ref->data_bytes <= SMALL_BYTES ? 0 : ref->data_bytes;
    const size_t count = (size_t)(ref->data_bytes - pos) + (size_t)ref->footer_bytes;
    int at = 0;
    while (at < STELE_READ_AHEAD_CALLS && ahead->slots[at].call.call.get.into != NULL)
        at++;
    if (at == STELE_READ_AHEAD_CALLS || ahead->bytes + count > STELE_READ_AHEAD_BYTES)
        return false;
    uint8_t *bytes = stele_mem_raw(ahead->io->env->mem, STELE_MEM_TOOL, count);
    if (bytes == NULL)
        return false;
    struct stele_ahead_slot *slot = &ahead->slots[at];
    *slot = (struct stele_ahead_slot){
        .ahead = ahead,
        .call = {.call = {.op = STELE_BUCKET_GET, .get = {.pos = pos, .count = count, .into = bytes}}, .done = arrived},
        .end_offset = ref->end_offset};
    ahead->bytes += count;
    ahead->next_offset = ref->end_offset;
    stele_piece_key(owner, ref, slot->call.call.key);
    stele_backup_io_start(ahead->io, &slot->call);
    return true;
}

void stele_read_ahead_fill(struct stele_read_ahead *ahead, const struct stele_piece_footer *footer, int64_t offset,
                           int64_t end_offset)
{
    for (int i = 0; i < STELE_READ_AHEAD_CALLS; i++) {
        if (ahead->slots[i].end_offset <= offset && !stele_backup_call_is_under_way(&ahead->slots[i].call))
            release(ahead, &ahead->slots[i]);
    }
    for (const struct stele_piece_entry *entry = footer->entries; entry < footer->entries + footer->entry_count;
         entry++) {
        if (entry->ref.end_offset <= stele_max_i64(offset, ahead->next_offset))
            continue;
        if (entry->level > 0 || entry->first_offset >= end_offset || !fetch(ahead, &footer->owner, &entry->ref))
            return;
    }
}

enum stele_ahead_result stele_read_ahead_serve(const struct stele_read_ahead *ahead,
                                               struct stele_bucket_call *inout_call)
{
    for (int i = 0; i < STELE_READ_AHEAD_CALLS; i++) {
        const struct stele_bucket_call *call = &ahead->slots[i].call.call;
        const int64_t skipped = inout_call->get.pos - call->get.pos;
        if (strcmp(call->key, inout_call->key) != 0 || skipped < 0)
            continue;
        if (stele_backup_call_is_under_way(&ahead->slots[i].call))
            return STELE_AHEAD_PENDING;
        if (call->cause != STELE_BUCKET_OK || (size_t)skipped + inout_call->get.count > call->get.got)
            continue;
        memcpy(inout_call->get.into, call->get.into + skipped, inout_call->get.count);
        inout_call->get.got = inout_call->get.count;
        inout_call->get.object_bytes = call->get.object_bytes;
        return STELE_AHEAD_SERVED;
    }
    return STELE_AHEAD_MISSED;
}

bool stele_read_ahead_is_busy(const struct stele_read_ahead *ahead)
{
    for (int i = 0; i < STELE_READ_AHEAD_CALLS; i++) {
        if (stele_backup_call_is_under_way(&ahead->slots[i].call))
            return true;
    }
    return false;
}

void stele_read_ahead_deinit(struct stele_read_ahead *ahead)
{
    for (int i = 0; i < STELE_READ_AHEAD_CALLS; i++)
        release(ahead, &ahead->slots[i]);
}
