/* An item is a footer or a chunk. It is in the list that its state names:
 *
 *   QUEUED ---> LOADING ---> KEPT ---> SPENT
 *      ^           |
 *      +------- FAILED, which shares the list of KEPT
 *
 * The items themselves count as requests, so that those in the queue cannot take the room that they wait for. */
#include "node/tier/tier_cache.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/core/context.h"
#include "node/core/table.h"
#include "node/tier/tier_load.h"
#include "proto/record_batch.h"

#include <string.h>

enum {
    LOADS_MAX = 32, /* GETs of one shard at a time */
    TURNS_MAX = 4 * LOADS_MAX,
    QUEUED_MAX = 8192, /* further readers get an error */
    WINDOW_BYTES_MAX = 32 << 20,
    SPENT_BYTES_MAX = 8 << 20,        /* kept for readers that are just behind */
    BYTES_WITHOUT_BUDGET = 256 << 20, /* and the most that a budget which is not explicit gives to each shard */
    STALE_MS = 10000,
    STALE_UNDER_PRESSURE_MS = 1000,
    UNREAD_MS = 50, /* a fetch that waits for a footer is back much sooner */
    TICK_MS = 500,
    OVERDRAWN_TICK_MS = 25, /* other shards may wait for what this one holds */
    BLOCKED_TICK_MS = 5,    /* nobody reports memory that other shards or connections free */
    QUIET_FAILURES = 1,     /* these are retried at once, and no reader hears of them */
    RETRY_MS = 250,
    RETRY_DOUBLINGS_MAX = 4,
};

enum item_state { QUEUED, LOADING, KEPT, SPENT, FAILED };

struct item {
    struct stele_list link;
    struct stele_cached_piece *piece;
    enum item_state state;
    struct stele_tier_load *load; /* while LOADING */
    int64_t bytes;                /* to load; of a ready footer, its memory */
    int64_t used_ms, retry_ms;    /* monotonic */
    int failure_count;            /* in a row */
    bool is_awaited;              /* by a reader, not only by read-ahead; a chunk until it is read */
    bool is_urgent;               /* it was requested in its partition's turn */
    bool is_unread;               /* a footer whose reader has not come back for it yet */
};

/* It has no padding, because it is hashed. It has the sizes, so that a cached footer was verified against all of the
 * ref that finds it. */
struct piece_key {
    struct stele_piece_owner owner;
    int32_t leader_epoch;
    uint64_t nonce;
    int64_t base_offset, end_offset, data_bytes, footer_bytes;
    struct stele_uuid cluster_id;
};

struct stele_cached_piece {
    struct item item;
    UT_hash_handle hh;
    struct piece_key key;
    struct stele_piece_ref ref;
    struct stele_piece_footer *footer;
    int64_t upload_ms; /* with the footer */
    struct stele_list chunks;
    int64_t window_bytes;
    struct stele_list by_age; /* once it has its footer */
    struct piece_key head;    /* from which a search last led to it; zeroed if none did */
};

struct chunk {
    struct item item;
    struct stele_list sibling;
    struct stele_tier_chunk shown;
};

struct stele_tier_cache {
    struct stele_shard *shard;
    stele_tier_changed *changed;
    struct stele_pending pending;
    struct stele_timer timer;
    struct stele_cached_piece *pieces;
    struct stele_list lists[FAILED]; /* by state; but for the queue, the longest unused first */
    struct stele_list footers;       /* the ready ones, in the order of their arrival */
    int counts[FAILED + 1];
    int64_t footer_bytes, chunk_bytes, spent_bytes, unread_bytes; /* loading or ready */
    int64_t sweep_ms;                                             /* when to look for stale items in the queue */
    /* A partition whose reader has waited for a load has a turn until that reader gets a chunk. What else it needs goes
     * first, or with many readers its footers would be evicted while it waits in the queue again. */
    struct stele_piece_owner turns[TURNS_MAX]; /* the oldest first */
    int turn_count;
    bool is_reporting; /* `changed` is running */
};

/* Items. */

static struct item *first_of(struct stele_tier_cache *cache, enum item_state state)
{
    struct stele_list *list = &cache->lists[state];
    return stele_list_is_empty(list) ? NULL : STELE_CONTAINER_OF(list->next, struct item, link);
}

static bool is_footer(const struct item *item)
{
    return item == &item->piece->item;
}

static struct chunk *chunk_of(struct item *item)
{
    return STELE_CONTAINER_OF(item, struct chunk, item);
}

static void account(struct stele_tier_cache *cache, const struct item *item, int sign)
{
    STELE_ASSERT(sign > 0 || cache->counts[item->state] > 0);
    cache->counts[item->state] += sign;
    if (item->state != QUEUED && item->state != FAILED)
        *(is_footer(item) ? &cache->footer_bytes : &cache->chunk_bytes) += sign * item->bytes;
    if (item->state != QUEUED && item->state != FAILED && item->is_unread)
        cache->unread_bytes += sign * item->bytes;
    if (item->state == SPENT)
        cache->spent_bytes += sign * item->bytes;
}

static void leave(struct stele_tier_cache *cache, struct item *item)
{
    account(cache, item, -1);
    stele_list_remove(&item->link);
}

static void enter(struct stele_tier_cache *cache, struct item *item, enum item_state state)
{
    STELE_ASSERT(state != LOADING || cache->counts[LOADING] < LOADS_MAX);
    STELE_ASSERT(state != SPENT || !is_footer(item));
    item->state = state;
    account(cache, item, 1);
    stele_list_push(&cache->lists[state == FAILED ? KEPT : state], &item->link);
}

static void touch(struct stele_tier_cache *cache, struct item *item)
{
    item->used_ms = stele_env_mono_ms(cache->shard->env);
    if (item->state != QUEUED && item->state != LOADING) {
        leave(cache, item);
        enter(cache, item, item->state);
    }
}

static void mark_read(struct stele_tier_cache *cache, struct item *item)
{
    account(cache, item, -1);
    item->is_unread = false;
    account(cache, item, 1);
}

/* A footer must have no chunks. */
static void drop(struct stele_tier_cache *cache, struct item *item)
{
    struct stele_mem *uthash_mem = cache->shard->env->mem;
    struct stele_cached_piece *piece = item->piece;
    leave(cache, item);
    stele_tier_load_free(item->load);
    if (!is_footer(item)) {
        stele_list_remove(&chunk_of(item)->sibling);
        stele_buf_unref(chunk_of(item)->shown.buf);
        stele_mem_free(uthash_mem, chunk_of(item));
        return;
    }
    STELE_ASSERT(stele_list_is_empty(&piece->chunks) && cache->pieces != NULL);
    HASH_DEL(cache->pieces, piece);
    stele_list_remove(&piece->by_age);
    stele_mem_free(uthash_mem, piece->footer);
    stele_mem_free(uthash_mem, piece);
}

static bool has_chunks(const struct item *item)
{
    return is_footer(item) && !stele_list_is_empty(&item->piece->chunks);
}

static void report(struct stele_tier_cache *cache, const struct stele_piece_owner *owner,
                   const struct stele_bucket_call *call)
{
    cache->is_reporting = true;
    cache->changed(cache->shard, owner, call);
    cache->is_reporting = false;
}

#ifdef STELE_DCHECKS
static void check_item(struct stele_tier_cache *sums, const struct item *item, bool has_result)
{
    STELE_ASSERT(has_result == (item->state == KEPT || item->state == SPENT));
    STELE_ASSERT((item->load != NULL) == (item->state == LOADING));
    STELE_ASSERT(item->state != FAILED || item->failure_count > QUIET_FAILURES);
    account(sums, item, 1);
}

static void check_chunk(struct stele_tier_cache *sums, const struct chunk *chunk)
{
    const struct stele_cached_piece *piece = chunk->item.piece;
    const struct stele_tier_chunk *shown = &chunk->shown;
    STELE_ASSERT(piece->footer != NULL && shown->first_block < shown->end_block &&
                 shown->end_block <= piece->footer->block_count);
    STELE_ASSERT(shown->buf == NULL || (int64_t)shown->buf->count == chunk->item.bytes);
    for (struct stele_list *at = chunk->sibling.next; at != &piece->chunks; at = at->next) {
        const struct stele_tier_chunk *other = &STELE_CONTAINER_OF(at, struct chunk, sibling)->shown;
        STELE_ASSERT(other->end_block <= shown->first_block || shown->end_block <= other->first_block);
    }
    check_item(sums, &chunk->item, shown->buf != NULL);
}

/* Asserts that the items agree with their states, and the counters with the items. */
static void check_cache(const struct stele_tier_cache *cache)
{
    struct stele_tier_cache sums = {.shard = NULL};
    for (const struct stele_cached_piece *piece = cache->pieces; piece != NULL; piece = piece->hh.next) {
        STELE_ASSERT((piece->footer != NULL) == !stele_list_is_empty(&piece->by_age));
        check_item(&sums, &piece->item, piece->footer != NULL);
        for (struct stele_list *at = piece->chunks.next; at != &piece->chunks; at = at->next)
            check_chunk(&sums, STELE_CONTAINER_OF(at, struct chunk, sibling));
    }
    STELE_ASSERT(memcmp(sums.counts, cache->counts, sizeof(sums.counts)) == 0);
    STELE_ASSERT(sums.footer_bytes == cache->footer_bytes && sums.chunk_bytes == cache->chunk_bytes);
    STELE_ASSERT(sums.spent_bytes == cache->spent_bytes && sums.unread_bytes == cache->unread_bytes);
}
#endif

/* Turns. */

static int find_turn(const struct stele_tier_cache *cache, const struct stele_piece_owner *owner)
{
    int at = cache->turn_count - 1;
    while (at >= 0 && memcmp(&cache->turns[at], owner, sizeof(*owner)) != 0)
        at--;
    return at;
}

static void end_turn(struct stele_tier_cache *cache, int at)
{
    if (at >= 0)
        memmove(&cache->turns[at], &cache->turns[at + 1], (size_t)(--cache->turn_count - at) * sizeof(*cache->turns));
}

static void begin_turn(struct stele_tier_cache *cache, const struct stele_piece_owner *owner)
{
    end_turn(cache, find_turn(cache, owner));
    end_turn(cache, cache->turn_count == TURNS_MAX ? 0 : -1);
    cache->turns[cache->turn_count++] = *owner;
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

static int64_t used_of(const struct stele_tier_cache *cache)
{
    return stele_budget_used(cache->shard->env->mem, STELE_BUDGET_REMOTE);
}

/* Only then can a shard that holds nothing find no room. */
static bool is_overdrawn(const struct stele_tier_cache *cache)
{
    return used_of(cache) > budget_of(cache) && cache->footer_bytes + cache->chunk_bytes > 0;
}

static bool fits(const struct stele_tier_cache *cache, int64_t bytes, int64_t limit)
{
    const struct stele_mem *mem = cache->shard->env->mem;
    return (used_of(cache) + bytes <= limit || !STELE_GUARD(1033)) &&
           stele_mem_room(mem) - bytes >= mem->limit_bytes / 8;
}

static bool fits_after_spent(struct stele_tier_cache *cache, int64_t bytes, int64_t limit)
{
    while (!fits(cache, bytes, limit) && cache->counts[SPENT] > 0)
        drop(cache, first_of(cache, SPENT));
    return fits(cache, bytes, limit);
}

static bool has_spare_room(struct stele_tier_cache *cache, int64_t bytes)
{
    return cache->counts[QUEUED] == 0 && cache->counts[LOADING] < LOADS_MAX &&
           fits_after_spent(cache, bytes, budget_of(cache) / 3 * 2);
}

/* Waiting readers use their footers all the time, so the oldest go first: their readers have had their turn. */
static void evict_footers(struct stele_tier_cache *cache)
{
    for (struct stele_list *at = cache->footers.next;
         at != &cache->footers && cache->footer_bytes > share_of(cache) / 2;) {
        struct item *item = &STELE_CONTAINER_OF(at, struct stele_cached_piece, by_age)->item;
        at = at->next;
        if (!has_chunks(item) && !item->is_unread)
            drop(cache, item);
    }
}

/* Too many searches at once would evict each other's footers. */
static bool must_let_others_finish(const struct stele_tier_cache *cache, const struct item *item)
{
    return is_footer(item) && !item->is_urgent && cache->unread_bytes > share_of(cache) / 16 && STELE_GUARD(1040);
}

/* A reader in a gap needs the head to reach its chunk in the next piece, so it must not wait for that chunk's room. */
static bool is_head_of_a_chunk(struct stele_tier_cache *cache, const struct item *item)
{
    for (struct stele_list *at = cache->footers.next; is_footer(item) && at != &cache->footers; at = at->next) {
        const struct stele_cached_piece *piece = STELE_CONTAINER_OF(at, struct stele_cached_piece, by_age);
        if (has_chunks(&piece->item) && memcmp(&piece->head, &item->piece->key, sizeof(piece->head)) == 0)
            return STELE_GUARD(1341);
    }
    return false;
}

/* A budget that is too small for one block, or for the footers that lead to it, must not stop all reads. */
static int64_t oversize_of(const struct stele_tier_cache *cache, const struct item *item)
{
    const int64_t budget = budget_of(cache);
    const bool has_large_footer = item->piece->item.bytes > budget / 4 && STELE_GUARD(1365);
    return has_large_footer ? cache->footer_bytes + item->bytes : item->bytes > budget / 2 ? item->bytes : 0;
}

static bool make_room(struct stele_tier_cache *cache, const struct item *item)
{
    const int64_t budget = budget_of(cache), bytes = item->bytes;
    if (fits_after_spent(cache, bytes, budget))
        return true;
    evict_footers(cache);
    const bool is_idle = cache->counts[LOADING] == 0 && (cache->chunk_bytes == 0 || is_head_of_a_chunk(cache, item));
    if (is_idle || cache->chunk_bytes + cache->footer_bytes + bytes <= share_of(cache) / 4)
        return fits(cache, bytes, budget / 2 * 3 + (is_idle ? oversize_of(cache, item) : 0));
    return fits(cache, bytes, budget);
}

int64_t stele_tier_cache_window_max(const struct stele_tier_cache *cache)
{
    return stele_min_i64(WINDOW_BYTES_MAX, budget_of(cache) / 2);
}

/* Loading. */

static void loaded(struct stele_tier_load *load);
static void end_cache(struct stele_tier_cache *cache);

static bool start_load(struct stele_tier_cache *cache, struct item *item)
{
    const struct stele_cached_piece *piece = item->piece;
    STELE_ASSERT(item->state == QUEUED && (piece->footer == NULL) == is_footer(item));
    const struct stele_tier_load wanted = {.owner = piece->key.owner,
                                           .ref = piece->ref,
                                           .blocks_of = piece->footer,
                                           .first_block = is_footer(item) ? 0 : chunk_of(item)->shown.first_block,
                                           .bytes = item->bytes,
                                           .done = loaded,
                                           .arg = item};
    item->load = stele_tier_load_start(cache->shard, &wanted);
    if (item->load == NULL)
        return false;
    leave(cache, item);
    enter(cache, item, LOADING);
    return true;
}

static void start_queued(struct stele_tier_cache *cache)
{
    bool is_blocked = false;
    while (cache->counts[QUEUED] > 0 && cache->counts[LOADING] < LOADS_MAX && !is_blocked) {
        struct item *item = first_of(cache, QUEUED);
        is_blocked = must_let_others_finish(cache, item) || !make_room(cache, item) || !start_load(cache, item);
    }
    if (cache->pieces != NULL) {
        const int64_t now_ms = stele_env_mono_ms(cache->shard->env);
        const int64_t tick_ms = is_overdrawn(cache) && STELE_GUARD(1364) ? OVERDRAWN_TICK_MS : TICK_MS;
        stele_shard_arm(cache->shard, &cache->timer,
                        is_blocked ? now_ms + BLOCKED_TICK_MS : now_ms - now_ms % tick_ms + tick_ms);
    }
}

static int64_t upload_ms_of(const struct stele_buf *footer)
{
    struct stele_batch_header header;
    return stele_batch_header_read(footer->bytes, footer->count, &header) == STELE_OK ? header.max_timestamp
                                                                                      : INT64_MAX;
}

static void take_result(struct stele_tier_cache *cache, struct item *item, struct stele_tier_load *load)
{
    const int64_t now_ms = stele_env_mono_ms(cache->shard->env);
    STELE_ASSERT(item->state == LOADING && item->load == load);
    leave(cache, item);
    item->load = NULL;
    item->used_ms = now_ms;
    if (load->call.cause != STELE_BUCKET_OK) {
        const int64_t doublings = stele_min_i64(item->failure_count++, RETRY_DOUBLINGS_MAX);
        item->retry_ms = now_ms + (RETRY_MS << doublings);
        enter(cache, item, item->failure_count <= QUIET_FAILURES ? QUEUED : FAILED);
        return;
    }
    item->failure_count = 0;
    /* A load that outlives its turn begins no other, or a busy reader would always stay ahead of the queue. */
    if (item->is_awaited && (!item->is_urgent || find_turn(cache, &load->owner) >= 0 || !STELE_GUARD(1455)))
        begin_turn(cache, &load->owner);
    if (is_footer(item)) {
        item->piece->footer = load->footer;
        item->piece->upload_ms = upload_ms_of(load->buf);
        item->bytes = (int64_t)load->footer->memory_bytes;
        load->footer = NULL;
        stele_list_push(&cache->footers, &item->piece->by_age);
    } else {
        chunk_of(item)->shown.buf = stele_buf_ref(load->buf);
    }
    enter(cache, item, KEPT);
}

static void loaded(struct stele_tier_load *load)
{
    struct stele_shard *shard = load->shard;
    struct stele_tier_cache *cache = shard->tier_cache;
    struct item *item = load->arg;
    take_result(cache, item, load);
    if (item->state != QUEUED && !shard->is_stopping)
        report(cache, &load->owner, &load->call);
    stele_tier_load_free(load);
#ifdef STELE_DCHECKS
    check_cache(cache);
#endif
    if (!shard->is_stopping)
        start_queued(cache);
    else if (cache->counts[LOADING] == 0)
        end_cache(cache);
}

/* Requests. */

static enum stele_tier_outcome outcome_of(const struct item *item)
{
    if (item->state == KEPT || item->state == SPENT)
        return STELE_TIER_READY;
    return item->failure_count > QUIET_FAILURES ? STELE_TIER_FAILED : STELE_TIER_WAITING;
}

static void enqueue(struct stele_tier_cache *cache, struct item *item, bool is_ahead)
{
    STELE_ASSERT(!is_ahead || cache->counts[QUEUED] == 0); /* rule 1 */
    const bool goes_first = !is_ahead && item->failure_count == 0 && find_turn(cache, &item->piece->key.owner) >= 0;
    item->is_awaited = !is_ahead;
    item->used_ms = stele_env_mono_ms(cache->shard->env);
    item->is_urgent = goes_first;
    enter(cache, item, QUEUED);
    if (goes_first) {
        stele_list_remove(&item->link);
        stele_list_push(cache->lists[QUEUED].next, &item->link);
    }
    if (first_of(cache, QUEUED) == item)
        start_queued(cache);
}

static enum stele_tier_outcome use(struct stele_tier_cache *cache, struct item *item, bool is_ahead)
{
    touch(cache, item);
    item->is_awaited = item->is_awaited || !is_ahead;
    if (item->state == FAILED && item->used_ms >= item->retry_ms && !is_ahead) {
        leave(cache, item);
        enqueue(cache, item, false);
    }
    return outcome_of(item);
}

static enum stele_tier_outcome refusal(struct stele_tier_cache *cache, int64_t bytes, bool is_ahead)
{
    if (is_ahead)
        return has_spare_room(cache, bytes) ? STELE_TIER_WAITING : STELE_TIER_NONE;
    return cache->counts[QUEUED] < QUEUED_MAX ? STELE_TIER_WAITING : STELE_TIER_FAILED;
}

static struct piece_key key_of(const struct stele_piece_owner *owner, const struct stele_piece_ref *ref)
{
    return (struct piece_key){*owner,          ref->leader_epoch, ref->nonce,        ref->base_offset,
                              ref->end_offset, ref->data_bytes,   ref->footer_bytes, ref->cluster_id};
}

static struct stele_cached_piece *add_piece(struct stele_tier_cache *cache, const struct piece_key *key,
                                            const struct stele_piece_ref *ref)
{
    struct stele_mem *uthash_mem = cache->shard->env->mem;
    struct stele_cached_piece *piece = stele_mem_alloc(uthash_mem, STELE_MEM_REQUEST, sizeof(*piece));
    if (piece == NULL)
        return NULL;
    *piece =
        (struct stele_cached_piece){.item = {.piece = piece, .bytes = ref->footer_bytes}, .key = *key, .ref = *ref};
    stele_list_init(&piece->chunks);
    stele_list_init(&piece->by_age);
    HASH_ADD(hh, cache->pieces, key, sizeof(piece->key), piece);
    if (piece->hh.tbl != NULL)
        return piece;
    stele_mem_free(uthash_mem, piece);
    return NULL;
}

enum stele_tier_outcome stele_tier_cache_piece(struct stele_tier_cache *cache, const struct stele_piece_owner *owner,
                                               const struct stele_piece_ref *ref, int64_t window_bytes,
                                               struct stele_cached_piece **out_piece)
{
    const struct piece_key key = key_of(owner, ref);
    const bool is_ahead = window_bytes > 0;
    struct stele_cached_piece *piece = NULL;
    STELE_ASSERT(!cache->is_reporting && ref->footer_bytes > 0);
    HASH_FIND(hh, cache->pieces, &key, sizeof(key), piece);
    if (piece != NULL) {
        const enum stele_tier_outcome outcome = use(cache, &piece->item, is_ahead);
        if (outcome == STELE_TIER_READY && !is_ahead)
            mark_read(cache, &piece->item);
        *out_piece = piece;
        return outcome;
    }
    const enum stele_tier_outcome outcome = refusal(cache, ref->footer_bytes, is_ahead);
    if (outcome != STELE_TIER_WAITING)
        return outcome;
    piece = add_piece(cache, &key, ref);
    if (piece == NULL)
        return STELE_TIER_FAILED;
    piece->window_bytes = window_bytes;
    piece->item.is_unread = !is_ahead;
    enqueue(cache, &piece->item, is_ahead);
    return STELE_TIER_WAITING;
}

void stele_tier_cache_remember(struct stele_tier_cache *cache, const struct stele_piece_owner *owner,
                               const struct stele_piece_ref *head, const struct stele_piece_ref *ref)
{
    const struct piece_key key = key_of(owner, ref);
    struct stele_cached_piece *piece = NULL;
    HASH_FIND(hh, cache->pieces, &key, sizeof(key), piece);
    if (piece != NULL)
        piece->head = key_of(owner, head);
}

bool stele_tier_cache_recall(struct stele_tier_cache *cache, const struct stele_piece_owner *owner,
                             const struct stele_piece_ref *head, int64_t offset, struct stele_piece_ref *out_ref)
{
    const struct piece_key key = key_of(owner, head);
    for (struct stele_list *at = cache->footers.next; at != &cache->footers; at = at->next) {
        const struct stele_cached_piece *piece = STELE_CONTAINER_OF(at, struct stele_cached_piece, by_age);
        if (piece->ref.base_offset <= offset && offset < piece->ref.end_offset &&
            memcmp(&piece->head, &key, sizeof(key)) == 0) {
            *out_ref = piece->ref;
            return true;
        }
    }
    return false;
}

/* Without one, `*out_next_block` is where the next chunk begins. */
static struct chunk *find_chunk(struct stele_cached_piece *piece, size_t block, size_t *out_next_block)
{
    *out_next_block = piece->footer->block_count;
    for (struct stele_list *at = piece->chunks.next; at != &piece->chunks; at = at->next) {
        struct chunk *chunk = STELE_CONTAINER_OF(at, struct chunk, sibling);
        if (chunk->shown.first_block <= block && block < chunk->shown.end_block)
            return chunk;
        if (chunk->shown.first_block > block)
            *out_next_block = stele_min_size(*out_next_block, chunk->shown.first_block);
    }
    return NULL;
}

enum stele_tier_outcome stele_tier_cache_chunk(struct stele_tier_cache *cache, struct stele_cached_piece *piece,
                                               size_t block, int64_t bytes, int64_t window_bytes,
                                               struct stele_tier_chunk **out_chunk)
{
    STELE_ASSERT(!cache->is_reporting && piece->item.state == KEPT && block < piece->footer->block_count);
    const struct stele_piece_block *blocks = piece->footer->blocks;
    const bool is_ahead = window_bytes > 0;
    size_t next_block = 0, end_block = block + 1;
    struct chunk *chunk = find_chunk(piece, block, &next_block);
    if (chunk != NULL) {
        *out_chunk = &chunk->shown;
        if (chunk->shown.buf != NULL && !is_ahead)
            end_turn(cache, find_turn(cache, &piece->key.owner));
        const enum stele_tier_outcome outcome = use(cache, &chunk->item, is_ahead);
        if (outcome == STELE_TIER_READY && !is_ahead)
            chunk->item.is_awaited = false;
        return outcome;
    }
    if (!is_ahead && !has_spare_room(cache, bytes))
        bytes = 0;
    while (end_block < next_block && blocks[end_block].pos - blocks[block].pos < bytes)
        end_block++;
    bytes = blocks[end_block - 1].pos + blocks[end_block - 1].bytes - blocks[block].pos;
    const enum stele_tier_outcome outcome = refusal(cache, bytes, is_ahead);
    if (outcome != STELE_TIER_WAITING)
        return outcome;
    chunk = stele_mem_alloc(cache->shard->env->mem, STELE_MEM_REQUEST, sizeof(*chunk));
    if (chunk == NULL)
        return STELE_TIER_FAILED;
    chunk->item = (struct item){.piece = piece, .bytes = bytes};
    chunk->shown = (struct stele_tier_chunk){
        .first_block = block, .end_block = end_block, .window_bytes = is_ahead ? window_bytes : piece->window_bytes};
    stele_list_push(&piece->chunks, &chunk->sibling);
    enqueue(cache, &chunk->item, is_ahead);
    *out_chunk = &chunk->shown;
    return STELE_TIER_WAITING;
}

const struct stele_piece_footer *stele_cached_piece_footer(const struct stele_cached_piece *piece)
{
    STELE_ASSERT(piece->item.state == KEPT);
    return piece->footer;
}

int64_t stele_cached_piece_upload_ms(const struct stele_cached_piece *piece)
{
    STELE_ASSERT(piece->item.state == KEPT);
    return piece->upload_ms;
}

void stele_tier_cache_spend(struct stele_tier_cache *cache, struct stele_tier_chunk *chunk)
{
    struct item *item = &STELE_CONTAINER_OF(chunk, struct chunk, shown)->item;
    STELE_ASSERT(!cache->is_reporting && (item->state == KEPT || item->state == SPENT));
    leave(cache, item);
    enter(cache, item, SPENT);
    while (cache->spent_bytes > stele_min_i64(SPENT_BYTES_MAX, share_of(cache) / 4) && cache->counts[SPENT] > 1)
        drop(cache, first_of(cache, SPENT));
}

/* The timer, and the end. */

static void drop_unused(struct stele_tier_cache *cache, enum item_state state, int64_t before_ms)
{
    struct stele_list *list = &cache->lists[state];
    for (struct stele_list *at = list->next; at != list;) {
        struct item *item = STELE_CONTAINER_OF(at, struct item, link);
        at = at->next;
        if (item->used_ms >= before_ms && state != QUEUED)
            return;
        if (item->used_ms >= before_ms || has_chunks(item))
            continue;
        if (state == QUEUED)
            report(cache, &item->piece->key.owner, NULL);
        drop(cache, item);
    }
}

static void give_up_on_readers(struct stele_tier_cache *cache, int64_t before_ms)
{
    for (struct stele_list *at = cache->footers.next; at != &cache->footers; at = at->next) {
        struct item *item = &STELE_CONTAINER_OF(at, struct stele_cached_piece, by_age)->item;
        if (item->is_unread && item->used_ms < before_ms)
            mark_read(cache, item);
    }
}

/* A chunk stays until the reader that it was loaded for has come back, so every load lets a reader advance. */
static void drop_idle_chunks(struct stele_tier_cache *cache, int64_t before_ms)
{
    struct stele_list *list = &cache->lists[KEPT];
    for (struct stele_list *at = list->next; at != list;) {
        struct item *item = STELE_CONTAINER_OF(at, struct item, link);
        at = at->next;
        if (item->used_ms >= before_ms)
            return;
        if (!is_footer(item) && !item->is_awaited)
            drop(cache, item);
    }
}

static void tick(struct stele_timer *timer)
{
    struct stele_tier_cache *cache = STELE_CONTAINER_OF(timer, struct stele_tier_cache, timer);
    const int64_t now_ms = stele_env_mono_ms(cache->shard->env);
    const bool is_blocked = cache->counts[QUEUED] > 0 && cache->counts[LOADING] < LOADS_MAX;
    const bool has_pressure = is_blocked || used_of(cache) > budget_of(cache) / 8 * 7;
    drop_unused(cache, SPENT, now_ms - (has_pressure ? 0 : STALE_MS));
    drop_unused(cache, KEPT, now_ms - (has_pressure ? STALE_UNDER_PRESSURE_MS : STALE_MS));
    if (is_blocked)
        give_up_on_readers(cache, now_ms - UNREAD_MS);
    if ((is_blocked || is_overdrawn(cache)) && cache->counts[LOADING] == 0 && STELE_GUARD(1363)) {
        drop_idle_chunks(cache, now_ms - UNREAD_MS);
        if (!is_blocked && is_overdrawn(cache))
            evict_footers(cache);
    }
    if (now_ms >= cache->sweep_ms) {
        cache->sweep_ms = now_ms + TICK_MS;
        drop_unused(cache, QUEUED, now_ms - STALE_MS);
        if (is_blocked)
            stele_budget_note(cache->shard->env, STELE_BUDGET_REMOTE, STELE_BUDGET_PAUSED, 1, NULL);
    }
    start_queued(cache);
#ifdef STELE_DCHECKS
    check_cache(cache);
#endif
}

static void free_cache(struct stele_pending *pending)
{
    struct stele_tier_cache *cache = STELE_CONTAINER_OF(pending, struct stele_tier_cache, pending);
    while (cache->pieces != NULL) {
        struct stele_cached_piece *piece = cache->pieces;
        while (!stele_list_is_empty(&piece->chunks))
            drop(cache, &STELE_CONTAINER_OF(piece->chunks.next, struct chunk, sibling)->item);
        drop(cache, &piece->item);
    }
    stele_timer_cancel(cache->shard->wheel, &cache->timer);
    cache->shard->tier_cache = NULL;
    stele_mem_free(cache->shard->env->mem, cache);
}

static void end_cache(struct stele_tier_cache *cache)
{
    STELE_ASSERT(cache->counts[LOADING] == 0);
    stele_pending_end(&cache->pending);
    free_cache(&cache->pending);
}

static void stop(struct stele_pending *pending)
{
    struct stele_tier_cache *cache = STELE_CONTAINER_OF(pending, struct stele_tier_cache, pending);
    struct stele_list *loading = &cache->lists[LOADING];
    stele_timer_cancel(cache->shard->wheel, &cache->timer);
    drop_unused(cache, QUEUED, INT64_MAX);
    for (struct stele_list *at = loading->next; at != loading; at = at->next) {
        struct item *item = STELE_CONTAINER_OF(at, struct item, link);
        report(cache, &item->piece->key.owner, NULL);
        stele_tier_load_cancel(item->load);
    }
    if (cache->counts[LOADING] == 0) {
        end_cache(cache);
        return;
    }
    stele_pending_end(pending);
    pending->is_awaited = true;
    stele_pending_add(cache->shard, pending);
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
    for (size_t i = 0; i < STELE_ARRAY_LEN(cache->lists); i++)
        stele_list_init(&cache->lists[i]);
    stele_list_init(&cache->footers);
    stele_timer_init(&cache->timer, tick);
    stele_pending_add(shard, &cache->pending);
    shard->tier_cache = cache;
    return cache;
}
