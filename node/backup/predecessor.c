#include "node/backup/predecessor.h"

#include "base/check.h"
#include "base/guard.h"
#include "proto/record_batch.h"

#include <stdio.h>
#include <string.h>

enum { FIRST_TAIL_BYTES = 1 << 20, READS_MAX = 3 };

static struct stele_predecessor *search_of(struct stele_backup_call *call)
{
    return STELE_CONTAINER_OF(call, struct stele_predecessor, call);
}

static struct stele_piece_owner owner_of(const struct stele_predecessor *search)
{
    return (struct stele_piece_owner){.topic_id = search->tier->topic_id, .partition = search->tier->partition};
}

static bool is_own(const struct stele_predecessor *search)
{
    return stele_uuid_equal(&search->cluster_id, &search->lost.cluster_id);
}

static void list(struct stele_predecessor *search, const char *after);
static void read_tail(struct stele_predecessor *search, int64_t count);

static void try_next(struct stele_predecessor *search)
{
    const struct stele_uuid *first_id = &search->tier->first.cluster_id;
    search->reads = 0;
    if (search->count > 0) {
        read_tail(search, FIRST_TAIL_BYTES);
    } else if (!stele_uuid_equal(&search->cluster_id, first_id)) {
        search->cluster_id = *first_id;
        list(search, "");
    } else {
        search->done(search, NULL);
    }
}

/* Footers. */

static bool fits(const struct stele_predecessor *search, const struct stele_piece_footer *footer)
{
    const struct stele_tier_record *tier = search->tier;
    const int64_t position = footer->entries[footer->entry_count - 1].end_position;
    const int64_t lost_position = search->end_position - search->lost.data_bytes;
    const bool is_adjacent = footer->ref.end_offset == search->lost.base_offset && position == lost_position;
    const bool is_earlier = footer->stored_end_offset < search->lost.base_offset && position <= lost_position;
    return footer->entries[0].first_offset <= tier->start_offset && footer->ref.end_offset > tier->start_offset &&
           position >= tier->first.end_position &&
           (is_adjacent || (is_earlier && is_own(search)) || !STELE_GUARD(1183));
}

/* The footer is the batch whose length reaches to the end of the object. Errors: CORRUPT, NO_MEMORY. */
static enum stele_err find_footer(const struct stele_predecessor *search, struct stele_piece_footer **out_footer)
{
    const struct stele_bucket_call *call = &search->call.call;
    struct stele_piece_owner owner;
    struct stele_piece_ref ref;
    if (!stele_piece_key_parse(call->key, &owner, &ref))
        return STELE_CORRUPT;
    for (size_t bytes = STELE_BATCH_HEADER_BYTES; bytes <= call->get.got; bytes++) {
        const uint8_t *batch = search->tail + call->get.got - bytes;
        if (stele_get_i32(batch + sizeof(int64_t)) != (int32_t)bytes - STELE_BATCH_PREFIX_BYTES)
            continue;
        ref.end_offset = stele_min_i64(stele_get_i64(batch), search->lost.base_offset);
        ref.data_bytes = call->get.object_bytes - (int64_t)bytes;
        ref.footer_bytes = (int32_t)bytes;
        const enum stele_err err =
            stele_piece_footer_read(search->io->env->mem, STELE_MEM_TOOL, &owner, &ref, batch, bytes, out_footer);
        if (err == STELE_OK || err == STELE_NO_MEMORY)
            return err;
    }
    return STELE_CORRUPT;
}

static void tail_read(struct stele_backup_call *call)
{
    struct stele_predecessor *search = search_of(call);
    struct stele_piece_footer *footer = NULL;
    const bool is_read = call->call.cause == STELE_BUCKET_OK;
    const enum stele_err err = is_read ? find_footer(search, &footer) : STELE_CORRUPT;
    if (err == STELE_NO_MEMORY) {
        stele_backup_io_fail(search->io, err, "no memory is left to read from the bucket");
    } else if (err == STELE_OK && fits(search, footer)) {
        search->done(search, footer);
    } else if (err != STELE_OK && is_read && ++search->reads < READS_MAX) {
        read_tail(search, STELE_PIECE_FOOTER_BYTES_MAX); /* the footer is longer, or the network has damaged it */
    } else {
        stele_mem_free(search->io->env->mem, footer);
        search->count--;
        try_next(search);
    }
}

static void read_tail(struct stele_predecessor *search, int64_t count)
{
    STELE_ASSERT(search->count > 0 && search->count <= STELE_PREDECESSOR_TRIES);
    const struct stele_bucket_entry *object = &search->candidates[search->count - 1];
    count = stele_min_i64(count, object->bytes);
    stele_predecessor_deinit(search);
    search->tail = stele_mem_raw(search->io->env->mem, STELE_MEM_TOOL, (size_t)count);
    if (search->tail == NULL) {
        stele_backup_io_fail(search->io, STELE_NO_MEMORY, "no memory is left to read from the bucket");
        return;
    }
    search->call = (struct stele_backup_call){
        .call = {.op = STELE_BUCKET_GET,
                 .get = {.pos = object->bytes - count, .count = (size_t)count, .into = search->tail}},
        .done = tail_read};
    memcpy(search->call.call.key, object->key, sizeof(object->key));
    stele_backup_io_start(search->io, &search->call);
}

/* Listing. A cluster's keys sort in the order of their uploads. */

static bool is_candidate(const struct stele_predecessor *search, const struct stele_bucket_entry *object)
{
    const struct stele_piece_ref first = stele_tier_piece_ref(&search->tier->first);
    struct stele_piece_owner owner;
    struct stele_piece_ref ref;
    char key[STELE_PIECE_KEY_BYTES];
    if (object->bytes <= 0 || !stele_piece_key_parse(object->key, &owner, &ref) ||
        ref.base_offset >= search->lost.base_offset)
        return false;
    stele_piece_key(&owner, &search->lost, key);
    if (is_own(search) && strcmp(object->key, key) >= 0)
        return false;
    stele_piece_key(&owner, &first, key);
    return !stele_uuid_equal(&search->cluster_id, &first.cluster_id) || strcmp(object->key, key) >= 0;
}

/* By base offset, which the end of a key spells. The pieces of an unfinished new chain are newer, but begin lower. */
static void add_candidate(struct stele_predecessor *search, const struct stele_bucket_entry *object)
{
    struct stele_bucket_entry *all = search->candidates;
    STELE_ASSERT(search->count <= STELE_PREDECESSOR_TRIES);
    int at = search->count++;
    for (; at > 0 && strcmp(strrchr(all[at - 1].key, '/'), strrchr(object->key, '/')) > 0; at--)
        all[at] = all[at - 1];
    all[at] = *object;
    if (search->count > STELE_PREDECESSOR_TRIES)
        memmove(all, all + 1, (size_t)--search->count * sizeof(*all));
}

static void listed(struct stele_backup_call *call)
{
    struct stele_predecessor *search = search_of(call);
    for (int i = 0; i < call->call.list.count; i++) {
        if (is_candidate(search, &search->entries[i]))
            add_candidate(search, &search->entries[i]);
    }
    if (call->call.list.has_more)
        list(search, search->entries[call->call.list.count - 1].key);
    else
        try_next(search);
}

static void list(struct stele_predecessor *search, const char *after)
{
    STELE_ASSERT(search->count == 0 || after[0] != '\0'); /* the candidates are of one cluster */
    const struct stele_piece_owner owner = owner_of(search);
    search->call = (struct stele_backup_call){
        .call = {.op = STELE_BUCKET_LIST, .list = {.entries = search->entries, .capacity = STELE_PREDECESSOR_LIST}},
        .done = listed};
    stele_piece_prefix(&search->cluster_id, &owner, search->call.call.key);
    (void)snprintf(search->call.call.list.after, sizeof(search->call.call.list.after), "%s", after);
    stele_backup_io_start(search->io, &search->call);
}

void stele_predecessor_find(struct stele_predecessor *search)
{
    search->cluster_id = search->lost.cluster_id;
    list(search, "");
}

void stele_predecessor_deinit(struct stele_predecessor *search)
{
    STELE_ASSERT(!stele_backup_call_is_under_way(&search->call));
    stele_mem_free(search->io->env->mem, search->tail);
    search->tail = NULL;
}
