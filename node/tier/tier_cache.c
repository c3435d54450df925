/* A read is in `queue` or in `slots`. An item is a footer or a chunk. It is in `idle` or `spent` unless it has a
 * holder: a slot, its own load, or for a footer one of its chunks. The bytes of all items are pinned in the budget.
 *
 * Reads and items themselves count as requests, so that they cannot take the room that they wait for. */
#include "node/tier/tier_cache.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/core/context.h"
#include "node/core/table.h"
#include "node/tier/tier_load.h"
#include "proto/record_batch.h"

enum {
    SLOT_BYTES = 2 * STELE_PIECE_BLOCK_BYTES, /* a usual block and its footers */
    LOADS_MAX = 32,                           /* GETs of one shard at which no further read or read-ahead begins */
    READS_MAX = 8192,                         /* further readers get an error */
    WINDOW_BYTES_MAX = 32 << 20,
    SPENT_BYTES_MAX = 8 << 20,        /* kept for readers that are just behind */
    BYTES_WITHOUT_BUDGET = 256 << 20, /* and the most that a budget which is not explicit gives to each shard */
    OVERHEAD_BYTES = 32 << 10,        /* of the budget's use, beside the items and what responses hold */
    HOLD_MS = 1000,                   /* for which a slot waits for its reader; the queue waits twice as long */
    STALE_MS = 10000,
    TICK_MS = 50, /* nobody reports memory that other shards or connections free */
    RETRY_MS = 250,
    RETRY_DOUBLINGS_MAX = 4,
};

/* Both keys are hashed, so they have no padding. This one has the sizes, so that a cached footer was verified against
 * all of the ref that finds it. */
struct piece_key {
    struct stele_piece_owner owner;
    int32_t leader_epoch;
    uint64_t nonce;
    int64_t base_offset, end_offset, data_bytes, footer_bytes;
    struct stele_uuid cluster_id;
};

/* It lacks the head, so that an upload costs no reader its place. */
struct read_key {
    struct stele_piece_owner owner;
    int32_t purpose;
    int64_t offset, timestamp;
};

struct stele_tier_item {
    struct stele_list link;
    struct stele_tier_item *piece; /* a chunk's footer; NULL: it is a footer */
    struct stele_list chunks;      /* a ring of a footer and its chunks */
    UT_hash_handle hh;             /* of a footer */
    struct piece_key key;
    int holder_count, failure_count; /* failures in a row; no reader hears of the first */
    int64_t used_ms, retry_ms;       /* monotonic */
    int64_t bytes;                   /* while it is loading or loaded; otherwise 0 */
    size_t first_block, end_block;
    int64_t window_bytes, upload_ms;
    /* At most one of these is set. */
    struct stele_tier_load *load;
    struct stele_piece_footer *footer;
    struct stele_buf *buf;
};

enum role { HEAD, PATH, FOOTER, CHUNK, ROLES };

struct read {
    struct stele_list link;
    UT_hash_handle hh;
    struct read_key key;
    struct stele_tier_chain chain;
    struct stele_tier_want want;
    struct stele_piece_ref path; /* the footer in which the search goes on */
    bool has_slot;
    struct stele_tier_item *held[ROLES];
    struct stele_tier_item *last; /* that it needed, until the cache is called again; may be NULL */
    int64_t due_ms; /* monotonic; when it is dropped unless its reader comes back. INT64_MAX: its slot is at work. */
};

struct stele_tier_cache {
    struct stele_shard *shard;
    stele_tier_changed *changed;
    struct stele_pending pending;
    struct stele_timer timer;
    struct stele_tier_item *footers;
    struct read *reads;
    struct stele_list queue, slots, loading, idle, spent; /* the oldest first */
    int load_count;
    int64_t bytes, sweep_ms;
};

static int64_t now_of(const struct stele_tier_cache *cache)
{
    return stele_env_mono_ms(cache->shard->env);
}

/* Items. */

static struct stele_tier_item *item_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_tier_item, link);
}

static struct stele_tier_item *hold(struct stele_tier_item *item)
{
    if (item->holder_count++ == 0)
        stele_list_remove(&item->link);
    return item;
}

static void release(struct stele_tier_cache *cache, struct stele_tier_item *item)
{
    if (item == NULL || --item->holder_count > 0)
        return;
    STELE_ASSERT(item->holder_count == 0 && item->load == NULL);
    item->used_ms = now_of(cache);
    stele_list_push(&cache->idle, &item->link);
}

static void set_bytes(struct stele_tier_cache *cache, struct stele_tier_item *item, int64_t bytes)
{
    stele_budget_pin(cache->shard->env->mem, STELE_BUDGET_REMOTE, bytes - item->bytes);
    cache->bytes += bytes - item->bytes;
    item->bytes = bytes;
}

static void evict(struct stele_tier_cache *cache, struct stele_tier_item *item)
{
    struct stele_mem *uthash_mem = cache->shard->env->mem;
    STELE_ASSERT(item->holder_count == 0 && cache->footers != NULL);
    if (item->piece == NULL)
        HASH_DEL(cache->footers, item);
    set_bytes(cache, item, 0);
    stele_list_remove(&item->link);
    stele_list_remove(&item->chunks);
    release(cache, item->piece);
    stele_buf_unref(item->buf);
    stele_mem_free(uthash_mem, item->footer);
    stele_mem_free(uthash_mem, item);
}

/* False: there is no such item. */
static bool evict_oldest(struct stele_tier_cache *cache, struct stele_list *list, int64_t used_before_ms)
{
    if (stele_list_is_empty(list) || item_at(list->next)->used_ms >= used_before_ms)
        return false;
    evict(cache, item_at(list->next));
    return true;
}

static bool evict_any(struct stele_tier_cache *cache, int64_t used_before_ms)
{
    return evict_oldest(cache, &cache->spent, used_before_ms) || evict_oldest(cache, &cache->idle, used_before_ms);
}

/* Returns a held copy of `like`. NULL: no memory. */
static struct stele_tier_item *add_item(struct stele_tier_cache *cache, const struct stele_tier_item *like)
{
    struct stele_mem *uthash_mem = cache->shard->env->mem;
    struct stele_tier_item *item = stele_mem_alloc(uthash_mem, STELE_MEM_REQUEST, sizeof(*item));
    if (item == NULL)
        return NULL;
    *item = *like;
    stele_list_init(&item->link);
    stele_list_init(&item->chunks);
    if (item->piece != NULL)
        stele_list_push(&hold(item->piece)->chunks, &item->chunks);
    else
        HASH_ADD(hh, cache->footers, key, sizeof(item->key), item);
    if (item->piece != NULL || item->hh.tbl != NULL)
        return hold(item);
    stele_mem_free(uthash_mem, item);
    return NULL;
}

/* Memory. */

static int64_t budget_of(const struct stele_tier_cache *cache)
{
    const struct stele_mem *mem = cache->shard->env->mem;
    const int64_t most = (int64_t)BYTES_WITHOUT_BUDGET * (cache->shard->node->shard_count - 1);
    const int64_t limit = stele_budget_limit(mem, STELE_BUDGET_REMOTE);
    if (mem->budgets[STELE_BUDGET_REMOTE].fixed_bytes > 0)
        return limit;
    return limit > 0 ? stele_min_i64(limit, most) : most;
}

static int64_t share_of(const struct stele_tier_cache *cache)
{
    return budget_of(cache) / (cache->shard->node->shard_count - 1);
}

static bool fits(const struct stele_tier_cache *cache, int64_t bytes, int64_t limit)
{
    const struct stele_mem *mem = cache->shard->env->mem;
    return (stele_budget_used(mem, STELE_BUDGET_REMOTE) + bytes <= limit || !STELE_GUARD(1033)) &&
           stele_mem_room(mem) - bytes >= mem->limit_bytes / 8;
}

static bool has_spare_room(struct stele_tier_cache *cache, int64_t bytes)
{
    if (!stele_list_is_empty(&cache->queue) || cache->load_count >= LOADS_MAX)
        return false;
    while (!fits(cache, bytes, budget_of(cache) / 3 * 2)) {
        if (!evict_oldest(cache, &cache->spent, INT64_MAX))
            return false;
    }
    return true;
}

static bool make_room(struct stele_tier_cache *cache, const struct read *read, int64_t bytes)
{
    struct stele_env *env = cache->shard->env;
    int64_t limit = budget_of(cache);
    while (!fits(cache, bytes, limit) && evict_any(cache, INT64_MAX))
        continue;
    if (!fits(cache, bytes, limit) && cache->slots.next == &read->link && STELE_GUARD(1365)) /* rule 4 */
        limit += env->mem->budgets[STELE_BUDGET_REMOTE].pinned_bytes + bytes + OVERHEAD_BYTES;
    if (fits(cache, bytes, limit))
        return true;
    stele_budget_note(env, STELE_BUDGET_REMOTE, STELE_BUDGET_PAUSED, 1, "readers of the bucket");
    return false;
}

/* A new chunk replaces the oldest spent one beyond SPENT_BYTES_MAX. It takes over its buffer if it can, because a
 * sequential reader would otherwise make the loop unmap, and a transfer fault in, every page. NULL: no memory. */
static struct stele_buf *new_buffer(struct stele_tier_cache *cache, size_t bytes, bool is_chunk)
{
    int64_t spent = 0;
    for (struct stele_list *at = cache->spent.next; at != &cache->spent && spent <= SPENT_BYTES_MAX; at = at->next)
        spent += item_at(at)->bytes;
    if (is_chunk && spent > SPENT_BYTES_MAX) {
        struct stele_buf *buf = stele_buf_ref(item_at(cache->spent.next)->buf);
        evict(cache, item_at(cache->spent.next));
        if ((buf->refs == 1 || !STELE_GUARD(1905)) && bytes <= buf->capacity && buf->capacity <= bytes + bytes / 4)
            return buf;
        stele_buf_unref(buf);
    }
    return stele_buf_new(cache->shard->env->mem, STELE_MEM_REMOTE, bytes);
}

int64_t stele_tier_cache_window_max(const struct stele_tier_cache *cache)
{
    return stele_min_i64(WINDOW_BYTES_MAX, budget_of(cache) / 2);
}

/* What a read needs. */

static void loaded(struct stele_tier_load *load);

static int64_t bytes_of(const struct stele_piece_footer *footer, size_t first_block, size_t end_block)
{
    return footer->blocks[end_block - 1].pos + footer->blocks[end_block - 1].bytes - footer->blocks[first_block].pos;
}

static bool is_loaded(const struct stele_tier_item *item)
{
    return item->footer != NULL || item->buf != NULL;
}

/* False: it must wait for room or for a slot. */
static bool start_load(struct stele_tier_cache *cache, const struct read *read, const struct stele_piece_ref *ref,
                       struct stele_tier_item *item)
{
    const struct stele_piece_footer *footer = item->piece != NULL ? item->piece->footer : NULL;
    const int64_t bytes = footer != NULL ? bytes_of(footer, item->first_block, item->end_block) : ref->footer_bytes;
    const struct stele_tier_load wanted = {.owner = read->chain.owner,
                                           .ref = *ref,
                                           .blocks_of = footer,
                                           .first_block = item->first_block,
                                           .bytes = bytes,
                                           .done = loaded,
                                           .arg = item};
    if (read->has_slot ? make_room(cache, read, bytes) : read->want.window_bytes > 0 && has_spare_room(cache, bytes))
        item->load = stele_tier_load_start(cache->shard, &wanted, new_buffer(cache, (size_t)bytes, footer != NULL));
    if (item->load == NULL)
        return false;
    set_bytes(cache, item, bytes);
    stele_list_push(&cache->loading, &hold(item)->link);
    cache->load_count++;
    return true;
}

static void end_load(struct stele_tier_cache *cache, struct stele_tier_item *item)
{
    stele_tier_load_free(item->load);
    item->load = NULL;
    cache->load_count--;
    stele_list_remove(&item->link);
    release(cache, item);
}

/* Takes over a held item, and loads it if the read may. */
static enum stele_tier_outcome need(struct stele_tier_cache *cache, struct read *read, enum role role,
                                    const struct stele_piece_ref *ref, struct stele_tier_item *item)
{
    read->last = item;
    if (item == NULL)
        return STELE_TIER_FAILED;
    if (read->has_slot && STELE_GUARD(1900)) {
        release(cache, read->held[role]);
        read->held[role] = hold(item);
    }
    const bool is_ahead = read->want.window_bytes > 0;
    const bool is_due = item->failure_count == 0 || (now_of(cache) >= item->retry_ms && !is_ahead);
    enum stele_tier_outcome outcome = STELE_TIER_WAITING;
    if (is_loaded(item))
        outcome = STELE_TIER_READY;
    else if (item->load == NULL && !is_due)
        outcome = STELE_TIER_FAILED;
    else if (item->load == NULL && !start_load(cache, read, ref, item) && is_ahead)
        outcome = STELE_TIER_NONE;
    release(cache, item);
    if (item->holder_count == 0 && !is_loaded(item) && item->failure_count == 0) {
        evict(cache, item);
        read->last = NULL;
    }
    return outcome;
}

static enum stele_tier_outcome need_footer(struct stele_tier_cache *cache, struct read *read, enum role role,
                                           const struct stele_piece_ref *ref)
{
    const struct piece_key key = {read->chain.owner, ref->leader_epoch, ref->nonce,        ref->base_offset,
                                  ref->end_offset,   ref->data_bytes,   ref->footer_bytes, ref->cluster_id};
    struct stele_tier_item *item = NULL;
    STELE_ASSERT(ref->footer_bytes > 0);
    HASH_FIND(hh, cache->footers, &key, sizeof(key), item);
    item = item != NULL
               ? hold(item)
               : add_item(cache, &(struct stele_tier_item){.key = key, .window_bytes = read->want.window_bytes});
    return need(cache, read, role, ref, item);
}

/* Returns the held chunk with `block`. A new one begins there. NULL: no memory. */
static struct stele_tier_item *chunk_at(struct stele_tier_cache *cache, const struct stele_tier_want *want,
                                        struct stele_tier_item *piece, size_t block)
{
    size_t next_block = piece->footer->block_count, end_block = block + 1;
    for (struct stele_list *at = piece->chunks.next; at != &piece->chunks; at = at->next) {
        struct stele_tier_item *chunk = STELE_CONTAINER_OF(at, struct stele_tier_item, chunks);
        if (chunk->first_block <= block && block < chunk->end_block)
            return hold(chunk);
        if (chunk->first_block > block)
            next_block = stele_min_size(next_block, chunk->first_block);
    }
    const int64_t window_bytes = want->window_bytes > 0 ? want->window_bytes : piece->window_bytes;
    const int64_t bytes = want->window_bytes > 0 || has_spare_room(cache, want->bytes) ? want->bytes : 0;
    while (end_block < next_block && bytes_of(piece->footer, block, end_block) < bytes)
        end_block++;
    return add_item(cache,
                    &(struct stele_tier_item){
                        .piece = piece, .first_block = block, .end_block = end_block, .window_bytes = window_bytes});
}

static enum stele_tier_outcome find_piece(struct stele_tier_cache *cache, struct read *read,
                                          struct stele_tier_place *out)
{
    const struct stele_tier_chain *chain = &read->chain;
    struct stele_piece_target *target = &read->want.target;
    struct stele_piece_entry entry;
    for (enum stele_piece_step step = STELE_PIECE_NONE; step != STELE_PIECE_FOUND;) {
        if (target->offset >= stele_min_i64(chain->end_offset, chain->head.end_offset))
            return STELE_TIER_NONE;
        const enum stele_tier_outcome outcome = need_footer(cache, read, PATH, &read->path);
        if (outcome != STELE_TIER_READY)
            return outcome;
        step = stele_piece_find(read->last->footer, target, &entry);
        if (step != STELE_PIECE_FOUND)
            read->path = step == STELE_PIECE_DEEPER ? entry.ref : chain->head;
    }
    if (target->offset >= chain->end_offset)
        return STELE_TIER_NONE;
    out->offset = target->offset;
    out->entry = entry;
    return STELE_TIER_READY;
}

/* Goes as far as the cache allows. */
static enum stele_tier_outcome advance(struct stele_tier_cache *cache, struct read *read, struct stele_tier_place *out)
{
    const struct stele_piece_target *target = &read->want.target;
    enum stele_tier_outcome outcome = STELE_TIER_READY;
    *out = (struct stele_tier_place){.footer = NULL};
    read->last = NULL;
    if (read->want.purpose == STELE_TIER_FOR_HEAD || (read->has_slot && STELE_GUARD(1901)))
        outcome = need_footer(cache, read, HEAD, &read->chain.head);
    if (outcome == STELE_TIER_READY && read->want.purpose == STELE_TIER_FOR_HEAD)
        out->footer = read->last->footer;
    else if (outcome == STELE_TIER_READY)
        outcome = find_piece(cache, read, out);
    if (outcome != STELE_TIER_READY || out->entry.ref.data_bytes == 0)
        return outcome;
    outcome = need_footer(cache, read, FOOTER, &out->entry.ref);
    if (outcome != STELE_TIER_READY)
        return outcome;
    struct stele_tier_item *piece = read->last;
    const struct stele_piece_footer *footer = out->footer = piece->footer;
    out->upload_ms = piece->upload_ms;
    out->block = stele_piece_block_at(footer, target->offset);
    while (out->block < footer->block_count && target->has_timestamp &&
           footer->blocks[out->block].max_timestamp < target->timestamp)
        out->block++;
    if (out->block == footer->block_count || footer->blocks[out->block].offset >= read->chain.end_offset)
        return STELE_TIER_READY;
    outcome = need(cache, read, CHUNK, &out->entry.ref, chunk_at(cache, &read->want, piece, out->block));
    if ((out->chunk = read->last) != NULL) {
        out->first_block = out->chunk->first_block;
        out->end_block = out->chunk->end_block;
        out->window_bytes = out->chunk->window_bytes;
        out->pos = (size_t)(footer->blocks[out->block].pos - footer->blocks[out->first_block].pos);
        out->bytes = out->chunk->bytes;
        out->buf = out->chunk->buf;
    }
    return outcome;
}

/* The queue and the slots. */

static struct read *read_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct read, link);
}

static void drop_read(struct stele_tier_cache *cache, struct read *read)
{
    struct stele_mem *uthash_mem = cache->shard->env->mem;
    STELE_ASSERT(cache->reads != NULL);
    for (int role = 0; role < ROLES; role++)
        release(cache, read->held[role]);
    cache->shard->claims[STELE_CLAIM_BUCKET_READS] -= read->has_slot;
    stele_list_remove(&read->link);
    HASH_DEL(cache->reads, read);
    stele_mem_free(uthash_mem, read);
}

/* To the first read in the queue. False: there is none, or it must wait. */
static bool give_slot(struct stele_tier_cache *cache)
{
    if (stele_list_is_empty(&cache->queue) || cache->load_count >= LOADS_MAX ||
        cache->shard->claims[STELE_CLAIM_BUCKET_READS] >=
            stele_claim_fair_allowance(cache->shard, STELE_CLAIM_BUCKET_READS, budget_of(cache) / SLOT_BYTES))
        return false;
    struct read *read = read_at(STELE_GUARD(1455) ? cache->queue.next : cache->queue.prev);
    stele_list_remove(&read->link);
    stele_list_push(&cache->slots, &read->link);
    cache->shard->claims[STELE_CLAIM_BUCKET_READS]++;
    read->has_slot = true;
    read->due_ms = INT64_MAX;
    return true;
}

static void arm(struct stele_tier_cache *cache)
{
    if (!stele_timer_is_armed(&cache->timer) && (cache->footers != NULL || cache->reads != NULL))
        stele_shard_arm(cache->shard, &cache->timer, now_of(cache) + TICK_MS);
}

/* Advances the slots without their readers, who therefore have to come back only once. */
static void serve(struct stele_tier_cache *cache)
{
    struct stele_tier_place place;
    for (struct stele_list *at = &cache->slots; at->next != &cache->slots || give_slot(cache); at = at->next) {
        struct read *read = read_at(at->next);
        if (read->due_ms == INT64_MAX && advance(cache, read, &place) != STELE_TIER_WAITING) {
            read->due_ms = now_of(cache) + HOLD_MS;
            cache->changed(cache->shard, &read->chain.owner, NULL);
        }
    }
    arm(cache);
}

/* Returns a copy of `like` in the queue. NULL: there are too many, or no memory. */
static struct read *enqueue(struct stele_tier_cache *cache, const struct read *like)
{
    struct stele_mem *uthash_mem = cache->shard->env->mem;
    struct read *read =
        HASH_COUNT(cache->reads) < READS_MAX ? stele_mem_alloc(uthash_mem, STELE_MEM_REQUEST, sizeof(*read)) : NULL;
    if (read == NULL)
        return NULL;
    *read = *like;
    HASH_ADD(hh, cache->reads, key, sizeof(read->key), read);
    if (read->hh.tbl == NULL) {
        stele_mem_free(uthash_mem, read);
        return NULL;
    }
    stele_list_push(&cache->queue, &read->link);
    return read;
}

static bool is_same_chain(const struct stele_tier_chain *a, const struct stele_tier_chain *b)
{
    return stele_piece_is_same(&a->head, &b->head) && a->head.end_offset == b->head.end_offset &&
           a->start_offset == b->start_offset && a->end_offset == b->end_offset;
}

enum stele_tier_outcome stele_tier_cache_get(struct stele_tier_cache *cache, const struct stele_tier_chain *chain,
                                             const struct stele_tier_want *want, struct stele_tier_place *out)
{
    const int64_t offset = want->target.offset - (STELE_GUARD(1904) ? want->passed_offsets : 0);
    struct read fresh = {
        .key = {chain->owner, (int32_t)want->purpose, offset, want->target.has_timestamp ? want->target.timestamp : -1},
        .chain = *chain,
        .want = *want,
        .path = chain->head};
    struct read *read = NULL;
    fresh.want.target.offset = stele_max_i64(want->target.offset, chain->start_offset);
    if (want->window_bytes == 0)
        HASH_FIND(hh, cache->reads, &fresh.key, sizeof(fresh.key), read);
    if (read != NULL && !is_same_chain(&read->chain, chain) && STELE_GUARD(1902)) {
        read->chain = fresh.chain;
        read->want = fresh.want;
        read->path = fresh.path;
    }
    if (read == NULL) {
        const enum stele_tier_outcome outcome = advance(cache, &fresh, out);
        arm(cache);
        if (outcome != STELE_TIER_WAITING || want->window_bytes > 0)
            return outcome;
        if ((read = enqueue(cache, &fresh)) == NULL)
            return STELE_TIER_FAILED;
    }
    if (cache->queue.next == &read->link)
        (void)give_slot(cache);
    const enum stele_tier_outcome outcome = advance(cache, read, out);
    if (outcome != STELE_TIER_WAITING) {
        drop_read(cache, read);
        stele_shard_arm(cache->shard, &cache->timer, now_of(cache)); /* the next read could evict `*out` now */
        return outcome;
    }
    read->due_ms = read->has_slot ? INT64_MAX : now_of(cache) + 2 * HOLD_MS;
    arm(cache);
    return read->last != NULL && read->last->failure_count > 1 ? STELE_TIER_FAILED : STELE_TIER_WAITING;
}

void stele_tier_cache_spend(struct stele_tier_cache *cache, struct stele_tier_item *chunk)
{
    STELE_ASSERT(chunk->buf != NULL);
    if (chunk->holder_count > 0)
        return;
    stele_list_remove(&chunk->link);
    stele_list_push(&cache->spent, &chunk->link);
}

/* Loads that end, the timer, and the end. */

static void free_cache(struct stele_pending *pending)
{
    struct stele_tier_cache *cache = STELE_CONTAINER_OF(pending, struct stele_tier_cache, pending);
    while (cache->reads != NULL)
        drop_read(cache, cache->reads);
    while (!stele_list_is_empty(&cache->loading))
        end_load(cache, item_at(cache->loading.next));
    while (evict_any(cache, INT64_MAX))
        continue;
    STELE_ASSERT(cache->footers == NULL && cache->bytes == 0 && cache->shard->claims[STELE_CLAIM_BUCKET_READS] == 0);
    stele_timer_cancel(cache->shard->wheel, &cache->timer);
    cache->shard->tier_cache = NULL;
    stele_mem_free(cache->shard->env->mem, cache);
}

static void loaded(struct stele_tier_load *load)
{
    struct stele_shard *shard = load->shard;
    struct stele_tier_cache *cache = shard->tier_cache;
    struct stele_tier_item *item = load->arg;
    if (load->call.cause != STELE_BUCKET_OK) {
        const int64_t doublings = stele_min_i64(item->failure_count++, RETRY_DOUBLINGS_MAX);
        item->retry_ms = now_of(cache) + (doublings > 0 ? RETRY_MS << doublings : 0);
        set_bytes(cache, item, 0);
    } else if (item->piece == NULL) {
        item->footer = load->footer;
        struct stele_batch_header header;
        const bool has_time = stele_batch_header_read(load->buf->bytes, load->buf->count, &header) == STELE_OK;
        item->upload_ms = has_time ? header.max_timestamp : INT64_MAX;
        set_bytes(cache, item, (int64_t)load->footer->memory_bytes);
        load->footer = NULL;
    } else {
        item->buf = stele_buf_ref(load->buf);
    }
    if (!shard->is_stopping && (is_loaded(item) || item->failure_count > 1))
        cache->changed(shard, &load->owner, &load->call);
    end_load(cache, item);
    if (!shard->is_stopping) {
        serve(cache);
    } else if (cache->load_count == 0) {
        stele_pending_end(&cache->pending);
        free_cache(&cache->pending);
    }
}

static void tick(struct stele_timer *timer)
{
    struct stele_tier_cache *cache = STELE_CONTAINER_OF(timer, struct stele_tier_cache, timer);
    const int64_t now_ms = now_of(cache);
    for (struct stele_list *at = cache->slots.next; at != &cache->slots;) {
        struct read *read = read_at(at);
        at = at->next;
        if (read->due_ms <= now_ms && STELE_GUARD(1903))
            drop_read(cache, read);
    }
    if (now_ms >= cache->sweep_ms) { /* readers that are still there ask again, and so keep their place */
        cache->sweep_ms = now_ms + HOLD_MS;
        for (struct stele_list *at = cache->queue.next; at != &cache->queue;) {
            struct read *read = read_at(at);
            at = at->next;
            cache->changed(cache->shard, &read->chain.owner, NULL);
            if (read->due_ms <= now_ms)
                drop_read(cache, read);
        }
    }
    serve(cache);
    for (bool has_evicted = true; has_evicted;) {
        const bool has_too_much = cache->bytes > share_of(cache) && !fits(cache, 0, budget_of(cache) / 8 * 7);
        has_evicted = evict_any(cache, has_too_much && STELE_GUARD(1364) ? INT64_MAX : now_ms - STALE_MS);
    }
}

static void stop(struct stele_pending *pending)
{
    struct stele_tier_cache *cache = STELE_CONTAINER_OF(pending, struct stele_tier_cache, pending);
    stele_timer_cancel(cache->shard->wheel, &cache->timer);
    for (const struct read *read = cache->reads; read != NULL; read = read->hh.next)
        cache->changed(cache->shard, &read->chain.owner, NULL);
    for (struct stele_list *at = cache->loading.next; at != &cache->loading; at = at->next)
        stele_tier_load_cancel(item_at(at)->load);
    stele_pending_end(pending);
    pending->is_awaited = true;
    if (cache->load_count > 0)
        stele_pending_add(cache->shard, pending);
    else
        free_cache(pending);
}

struct stele_tier_cache *stele_tier_cache_of(struct stele_shard *shard, stele_tier_changed *changed)
{
    if (stele_shard_is_stopped(shard) || shard->node->options.bucket == NULL)
        return NULL;
    if (shard->tier_cache != NULL)
        return shard->tier_cache;
    struct stele_tier_cache *cache = stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*cache));
    if (cache == NULL)
        return NULL;
    *cache =
        (struct stele_tier_cache){.shard = shard, .changed = changed, .pending = {.stop = stop, .drop = free_cache}};
    struct stele_list *lists[] = {&cache->queue, &cache->slots, &cache->loading, &cache->idle, &cache->spent};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++)
        stele_list_init(lists[i]);
    stele_timer_init(&cache->timer, tick);
    stele_pending_add(shard, &cache->pending);
    shard->tier_cache = cache;
    return cache;
}
