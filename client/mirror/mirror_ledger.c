/* The entries are in a table with linear probing. An explained entry keeps its slot until a new one takes it or the
 * table is rebuilt. The outcome of a transaction reaches its entries when they are next looked at. */
#include "client/mirror/mirror_ledger.h"

#include "base/guard.h"

enum { SLOTS_MIN = 256 };

enum outcome { OPEN, COMMITTED, ABORTED };

struct stele_ledger_txn {
    struct stele_ledger_txn *next; /* among the open ones */
    int64_t producer_id;
    size_t references; /* by entries, and one while it is open */
    enum outcome outcome;
    unsigned holding;
};

/* Transactions */

static struct stele_ledger_txn *hold(struct stele_ledger_txn *txn)
{
    if (txn != NULL)
        txn->references++;
    return txn;
}

static void release(struct stele_ledger *ledger, struct stele_ledger_txn **inout_txn)
{
    if (*inout_txn != NULL && --(*inout_txn)->references == 0)
        stele_mem_free(ledger->mem, *inout_txn);
    *inout_txn = NULL;
}

/* Removes the producer's transaction from the open ones. NULL: it has none. */
static struct stele_ledger_txn *take_open(struct stele_ledger *ledger, int64_t producer_id)
{
    struct stele_ledger_txn **at = &ledger->open;
    while (*at != NULL && (*at)->producer_id != producer_id)
        at = &(*at)->next;
    struct stele_ledger_txn *txn = *at;
    if (txn != NULL)
        *at = txn->next;
    return txn;
}

/* *out_txn is NULL for a batch outside transactions. It moves to the front, where its next record finds it. */
static enum stele_err find_txn(struct stele_ledger *ledger, const struct stele_batch_header *header,
                               struct stele_ledger_txn **out_txn)
{
    *out_txn = NULL;
    if ((header->attributes & STELE_BATCH_TRANSACTIONAL) == 0)
        return STELE_OK;
    struct stele_ledger_txn *txn = take_open(ledger, header->producer_id);
    if (txn == NULL)
        txn = hold(stele_mem_alloc(ledger->mem, STELE_MEM_CLIENT, sizeof(*txn)));
    if (txn == NULL)
        return STELE_NO_MEMORY;
    txn->producer_id = header->producer_id;
    txn->next = ledger->open;
    *out_txn = ledger->open = txn;
    return STELE_OK;
}

enum stele_err stele_ledger_batch(struct stele_ledger *ledger, const struct stele_batch_header *header,
                                  unsigned holding)
{
    struct stele_ledger_txn *txn;
    const enum stele_err err = find_txn(ledger, header, &txn);
    if (txn != NULL)
        txn->holding |= holding;
    return err;
}

unsigned stele_ledger_marker(struct stele_ledger *ledger, int64_t producer_id, bool is_commit)
{
    struct stele_ledger_txn *txn = take_open(ledger, producer_id);
    if (txn == NULL)
        return 0;
    const unsigned holding = txn->holding;
    txn->outcome = is_commit ? COMMITTED : ABORTED;
    release(ledger, &txn);
    return holding;
}

/* Entries */

/* FNV-1a with a final mix, since the low bits choose the slot and the high ones the slice. Never 0. */
static uint64_t hash_key(const struct stele_record *record)
{
    uint64_t hash = UINT64_C(14695981039346656037);
    for (int32_t i = 0; i < record->key_bytes; i++)
        hash = (hash ^ record->key[i]) * UINT64_C(1099511628211);
    hash = (hash ^ hash >> 32) * UINT64_C(0x9e3779b97f4a7c15);
    hash ^= hash >> 29;
    return hash != 0 ? hash : 1;
}

static void explain(struct stele_ledger *ledger, struct stele_ledger_entry *entry)
{
    entry->lacking = 0;
    release(ledger, &entry->own);
    release(ledger, &entry->replaced_in);
}

static bool is_unexplained(struct stele_ledger *ledger, struct stele_ledger_entry *entry)
{
    if (entry->replaced_in != NULL && entry->replaced_in->outcome == ABORTED && STELE_GUARD(355))
        release(ledger, &entry->replaced_in);
    if ((entry->own != NULL && entry->own->outcome == ABORTED) ||
        (entry->replaced_in != NULL && entry->replaced_in->outcome != OPEN))
        explain(ledger, entry);
    return entry->lacking != 0;
}

static struct stele_ledger_entry *slot_at(const struct stele_ledger *ledger, uint64_t position)
{
    return &ledger->slots[position & (ledger->slot_count - 1)];
}

static void insert(struct stele_ledger *ledger, const struct stele_ledger_entry *entry)
{
    uint64_t at = entry->hash;
    while (slot_at(ledger, at)->lacking != 0)
        at++;
    ledger->used_count += slot_at(ledger, at)->hash == 0;
    *slot_at(ledger, at) = *entry;
}

static enum stele_err rebuild(struct stele_ledger *ledger)
{
    struct stele_ledger_entry *old = ledger->slots;
    const size_t old_count = ledger->slot_count;
    size_t live = 0, count = ledger->slots_max;
    for (size_t i = 0; i < old_count; i++)
        live += is_unexplained(ledger, &old[i]);
    if (live >= count / 2)
        return STELE_TOO_LARGE;
    while (count > SLOTS_MIN && live < count / 4)
        count /= 2;
    struct stele_ledger_entry *slots = stele_mem_array(ledger->mem, STELE_MEM_CLIENT, count, sizeof(*slots));
    if (slots == NULL)
        return STELE_NO_MEMORY;
    ledger->slots = slots;
    ledger->slot_count = count;
    ledger->used_count = 0;
    for (size_t i = 0; i < old_count; i++) {
        if (old[i].lacking != 0)
            insert(ledger, &old[i]);
    }
    stele_mem_free(ledger->mem, old);
    return STELE_OK;
}

/* An entry waits for only one transaction. If a second open one has the key too, it counts as explained. */
static void replace(struct stele_ledger *ledger, struct stele_ledger_entry *entry, struct stele_ledger_txn *txn)
{
    if (txn == NULL || txn == entry->own || (entry->replaced_in != NULL && entry->replaced_in != txn))
        explain(ledger, entry);
    else if (entry->replaced_in == NULL)
        entry->replaced_in = hold(txn);
}

enum stele_err stele_ledger_record(struct stele_ledger *ledger, const struct stele_batch_header *header,
                                   const struct stele_record *record, unsigned explained, unsigned lacking)
{
    struct stele_ledger_txn *txn;
    if (record->key == NULL) /* a cleaner drops it */
        return STELE_OK;
    const uint64_t hash = hash_key(record);
    if ((hash >> 32) % ledger->slice_count != ledger->slice)
        return STELE_OK;
    enum stele_err err = find_txn(ledger, header, &txn);
    for (uint64_t at = hash; err == STELE_OK && ledger->used_count > 0 && slot_at(ledger, at)->hash != 0; at++) {
        struct stele_ledger_entry *entry = slot_at(ledger, at);
        if (entry->hash == hash && is_unexplained(ledger, entry) && (entry->lacking & explained) != 0)
            replace(ledger, entry, txn);
    }
    if (err == STELE_OK && lacking != 0 && ledger->used_count >= ledger->slot_count / 4 * 3)
        err = rebuild(ledger);
    if (err == STELE_OK && lacking != 0)
        insert(ledger, &(struct stele_ledger_entry){.hash = hash,
                                                    .offset = record->offset,
                                                    .own = hold(txn),
                                                    .lacking = (uint8_t)lacking,
                                                    .is_tombstone = record->value == NULL});
    return err;
}

const struct stele_ledger_entry *stele_ledger_first(struct stele_ledger *ledger, int64_t from, unsigned lacking,
                                                    bool is_tombstone)
{
    const struct stele_ledger_entry *first = NULL;
    for (size_t i = 0; i < ledger->slot_count; i++) {
        struct stele_ledger_entry *entry = &ledger->slots[i];
        if (is_unexplained(ledger, entry) && (entry->lacking & lacking) != 0 && entry->is_tombstone == is_tombstone &&
            entry->offset >= from && (first == NULL || entry->offset < first->offset))
            first = entry;
    }
    return first;
}

int64_t stele_ledger_tombstone_of(struct stele_ledger *ledger, const struct stele_record *record, unsigned side)
{
    if (record->key == NULL || ledger->used_count == 0)
        return -1;
    const uint64_t hash = hash_key(record);
    for (uint64_t at = hash; slot_at(ledger, at)->hash != 0; at++) {
        struct stele_ledger_entry *entry = slot_at(ledger, at);
        if (entry->hash == hash && is_unexplained(ledger, entry) && entry->lacking == side && entry->is_tombstone &&
            entry->offset > record->offset)
            return entry->offset;
    }
    return -1;
}

void stele_ledger_deinit(struct stele_ledger *ledger)
{
    for (size_t i = 0; i < ledger->slot_count; i++)
        explain(ledger, &ledger->slots[i]);
    while (ledger->open != NULL)
        (void)stele_ledger_marker(ledger, ledger->open->producer_id, false);
    stele_mem_free(ledger->mem, ledger->slots);
}
