/* The memory of a transaction machine: its table of ids, and the partitions of their transactions.
 *
 * The table uses linear hashing (Litwin 1980). Unlike uthash, it never rehashes all ids in one step, and it takes about
 * 20 bytes for each instead of 56. */
#include "base/sort.h"
#include "coordinator/transactions/txn_state.h"

#include <string.h>
#include <uthash.h>

enum { BLOCK_OVERHEAD_BYTES = 16 };

void *stele_txn__checked(struct stele_transactions *txns, void *block)
{
    if (block == NULL && txns->failure == STELE_OK)
        txns->failure = STELE_NO_MEMORY;
    return block;
}

static uint32_t hash_of(const char *name)
{
    unsigned hash;
    HASH_FNV(name, (unsigned)strlen(name), hash);
    return hash ^ hash >> 16;
}

static struct txn_id **bucket_of(const struct stele_transactions *txns, uint32_t hash)
{
    size_t index = hash & (txns->bucket_capacity - 1);
    return &txns->buckets[index < txns->bucket_count ? index : index - txns->bucket_capacity / 2];
}

static void insert(struct stele_transactions *txns, struct txn_id *id)
{
    struct txn_id **bucket = bucket_of(txns, id->hash);
    id->next = *bucket;
    *bucket = id;
}

/** Adds a bucket, which takes its ids from one other. */
static bool grow(struct stele_transactions *txns)
{
    if (txns->bucket_count == txns->bucket_capacity) {
        size_t capacity = txns->bucket_capacity == 0 ? 1 : 2 * txns->bucket_capacity;
        void *buckets = stele_mem_resize(txns->mem, STELE_MEM_TRANSACTIONS, txns->buckets, capacity * sizeof(void *));
        if (stele_txn__checked(txns, buckets) == NULL)
            return false;
        txns->buckets = buckets;
        txns->bucket_capacity = capacity;
    }
    size_t added = txns->bucket_count++, source = added - txns->bucket_capacity / 2;
    txns->buckets[added] = NULL;
    struct txn_id *id = txns->buckets[source];
    txns->buckets[source] = NULL;
    for (struct txn_id *next; id != NULL; id = next) {
        next = id->next;
        insert(txns, id);
    }
    return true;
}

struct txn_id *stele_txn__find(const struct stele_transactions *txns, const char *name)
{
    uint32_t hash = hash_of(name);
    struct txn_id *id = txns->bucket_count == 0 ? NULL : *bucket_of(txns, hash);
    while (id != NULL && (id->hash != hash || strcmp(id->name, name) != 0))
        id = id->next;
    return id;
}

static size_t block_bytes(const char *name)
{
    return sizeof(struct txn_id) + strlen(name) + 1;
}

size_t stele_txn__id_bytes(const char *name)
{
    return BLOCK_OVERHEAD_BYTES + block_bytes(name) + sizeof(void *);
}

struct txn_id *stele_txn__add(struct stele_transactions *txns, const char *name)
{
    if ((size_t)txns->counts.ids == txns->bucket_count && !grow(txns))
        return NULL;
    struct txn_id *id = stele_txn__checked(txns, stele_mem_alloc(txns->mem, STELE_MEM_TRANSACTIONS, block_bytes(name)));
    if (id == NULL)
        return NULL;
    memcpy(id->name, name, strlen(name) + 1);
    id->hash = hash_of(name);
    insert(txns, id);
    stele_list_push(&txns->idle, &id->link);
    txns->counts.ids++;
    return id;
}

static void charge(struct stele_transactions *txns, struct txn_id *id, struct stele_account next)
{
    struct stele_account account = {id->charged_bytes, id->payer};
    if (txns->ledger != NULL)
        stele_ledger_set(txns->ledger, &account, next);
    id->charged_bytes = (uint32_t)next.bytes;
    id->payer = next.payer;
}

static void unlink_id(struct stele_transactions *txns, struct txn_id *id)
{
    if (txns->last_spared == &id->link)
        txns->last_spared = id->link.prev;
    stele_list_remove(&id->link);
}

static void set_partition_bytes(struct stele_transactions *txns, struct txn_open *open, size_t bytes)
{
    if (txns->ledger != NULL)
        txns->ledger->open_bytes += (int64_t)bytes - (int64_t)open->partition_bytes;
    open->partition_bytes = bytes;
}

void stele_txn__file(struct stele_transactions *txns, struct txn_id *id, struct stele_payer payer)
{
    struct stele_list *idle = (id->flags & STELE_TXN_FLAG_UPDATE_UNTRUSTED) != 0 ? &txns->undated : &txns->idle;
    unlink_id(txns, id);
    stele_list_push(id->open != NULL ? &txns->open : idle, &id->link);
    size_t bytes = stele_txn__id_bytes(id->name) + (id->open != NULL ? id->open->partition_bytes : 0);
    struct stele_account next = {(int64_t)bytes, payer.client != 0 ? payer : id->payer};
    next.payer.family = id->payer.family != 0 ? id->payer.family : stele_family_of(id->name);
    charge(txns, id, next);
}

void stele_txn__remove(struct stele_transactions *txns, struct txn_id *id)
{
    struct txn_id **at = bucket_of(txns, id->hash);
    while (*at != id)
        at = &(*at)->next;
    *at = id->next;
    stele_txn__close(txns, id);
    unlink_id(txns, id);
    charge(txns, id, (struct stele_account){0});
    txns->counts.ids--;
    stele_mem_free(txns->mem, id);
}

static void time_out(struct stele_timer *timer)
{
    struct txn_open *open = STELE_CONTAINER_OF(timer, struct txn_open, timer);
    stele_list_push(&open->txns->timed_out, &open->link);
}

bool stele_txn__open(struct stele_transactions *txns, struct txn_id *id)
{
    struct txn_open *open = stele_txn__checked(txns, stele_mem_alloc(txns->mem, STELE_MEM_TRANSACTIONS, sizeof *open));
    if (open == NULL)
        return false;
    open->txns = txns;
    open->id = id;
    stele_timer_init(&open->timer, time_out);
    stele_list_init(&open->link);
    stele_list_init(&open->waiters);
    id->open = open;
    txns->counts.open++;
    return true;
}

void stele_txn__close(struct stele_transactions *txns, struct txn_id *id)
{
    struct txn_open *open = id->open;
    if (open == NULL)
        return;
    if (stele_timer_is_armed(&open->timer))
        stele_timer_cancel(txns->wheel, &open->timer);
    while (!stele_list_is_empty(&open->waiters))
        stele_list_remove(open->waiters.next);
    stele_list_remove(&open->link);
    set_partition_bytes(txns, open, 0);
    stele_mem_free(txns->mem, open->partitions);
    stele_mem_free(txns->mem, open);
    id->open = NULL;
    txns->counts.open--;
}

static size_t partition_block_bytes(const struct stele_txn_member *partitions, size_t count)
{
    size_t bytes = count * sizeof *partitions;
    for (size_t at = 0; at < count; at = stele_txn_topic_end(partitions, count, at))
        bytes += strlen(partitions[at].topic) + 1;
    return bytes;
}

size_t stele_txn__partition_bytes(const struct stele_txn_member *partitions, size_t count)
{
    return sizeof(struct txn_open) + (size_t)2 * BLOCK_OVERHEAD_BYTES + partition_block_bytes(partitions, count);
}

bool stele_txn__set_partitions(struct stele_transactions *txns, struct txn_open *open,
                               const struct stele_txn_member *partitions, size_t count)
{
    struct stele_txn_member *copy = stele_txn__checked(
        txns, stele_mem_raw(txns->mem, STELE_MEM_TRANSACTIONS, partition_block_bytes(partitions, count)));
    if (copy == NULL)
        return false;
    char *name = (char *)(copy + count);
    for (size_t at = 0; at < count;) {
        size_t name_bytes = strlen(partitions[at].topic) + 1;
        memcpy(name, partitions[at].topic, name_bytes);
        for (size_t end = stele_txn_topic_end(partitions, count, at); at < end; at++) {
            copy[at] = partitions[at];
            copy[at].topic = name;
        }
        name += name_bytes;
    }
    stele_mem_free(txns->mem, open->partitions);
    open->partitions = copy;
    open->partition_count = count;
    set_partition_bytes(txns, open, stele_txn__partition_bytes(copy, count));
    return true;
}

int stele_txn__compare(const void *left, const void *right)
{
    const struct stele_txn_member *first = left, *second = right;
    int order = memcmp(&first->topic_id, &second->topic_id, sizeof first->topic_id);
    return order != 0 ? order : (first->partition > second->partition) - (first->partition < second->partition);
}

size_t stele_txn__sort(struct stele_txn_member *partitions, size_t count)
{
    size_t kept = 0;
    stele_sort(partitions, count, sizeof *partitions, stele_txn__compare);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || stele_txn__compare(&partitions[kept - 1], &partitions[i]) != 0)
            partitions[kept++] = partitions[i];
    }
    return kept;
}

struct stele_transactions *stele_transactions_new(struct stele_mem *mem, struct stele_ledger *ledger,
                                                  const struct stele_transactions_sink *sink)
{
    struct stele_transactions *txns = stele_mem_alloc(mem, STELE_MEM_COORDINATOR, sizeof *txns);
    if (txns == NULL)
        return NULL;
    txns->mem = mem;
    txns->ledger = ledger;
    txns->sink = *sink;
    txns->expiry_due_ms = INT64_MAX;
    stele_arena_init(&txns->scratch, mem, STELE_MEM_COORDINATOR, 0);
    stele_list_init(&txns->open);
    stele_list_init(&txns->idle);
    txns->last_spared = &txns->idle;
    stele_list_init(&txns->undated);
    stele_list_init(&txns->timed_out);
    stele_list_init(&txns->undelivered);
    return txns;
}

void stele_transactions_free(struct stele_transactions *txns)
{
    if (txns == NULL)
        return;
    for (size_t i = 0; i < txns->bucket_count; i++) {
        while (txns->buckets[i] != NULL)
            stele_txn__remove(txns, txns->buckets[i]);
    }
    stele_timing_wheel_free(txns->wheel);
    stele_arena_deinit(&txns->scratch);
    stele_mem_free(txns->mem, txns->buckets);
    stele_mem_free(txns->mem, txns);
}

struct stele_transactions_counts stele_transactions_count(const struct stele_transactions *txns)
{
    return txns->counts;
}
