#include "node/partition/partition_txn.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/core/txn_admission.h"
#include "node/partition/partition_struct.h"

enum { REQUESTS_MAX = 3 }; /* for one batch of the second protocol; then its producer must retry */

/* An admission under way. It borrows the transactional id of its first batch. */
struct waiting {
    struct stele_txn_admission admission;
    struct stele_partition *partition;
    struct stele_list batches;
    struct stele_txn_ticket marker; /* the highest that arrived meanwhile */
    int32_t leader_epoch;
    int request_count;
};

struct stele_txn_slot {
    UT_hash_handle hh;
    int64_t producer_id;
    struct waiting *waiting; /* NULL: none */

    /* The transaction that this node admitted. */
    int64_t first_offset; /* -1: none */
    struct stele_txn_ticket ticket;
    int64_t opened_ms; /* monotonic */
};

/* Slots. */

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

static struct stele_txn_slot *find_slot(const struct stele_partition *partition, int64_t producer_id)
{
    struct stele_txn_slot *slot = NULL;
    HASH_FIND(hh, partition->txns.slots, &producer_id, sizeof(producer_id), slot);
    return slot;
}

/* NULL: no memory. */
static struct stele_txn_slot *take_slot(struct stele_partition *partition, int64_t producer_id)
{
    struct stele_mem *uthash_mem = partition->shard->env->mem;
    struct stele_txn_slot *slot = find_slot(partition, producer_id);
    if (slot != NULL)
        return slot;
    slot = stele_mem_alloc(uthash_mem, STELE_MEM_PRODUCERS, sizeof(*slot));
    if (slot == NULL)
        return NULL;
    slot->producer_id = producer_id;
    slot->first_offset = -1;
    HASH_ADD(hh, partition->txns.slots, producer_id, sizeof(slot->producer_id), slot);
    if (slot->hh.tbl != NULL)
        return slot;
    stele_mem_free(uthash_mem, slot);
    return NULL;
}

static void free_slot(struct stele_partition *partition, struct stele_txn_slot *slot)
{
    struct stele_mem *uthash_mem = partition->shard->env->mem;
    HASH_DEL(partition->txns.slots, slot);
    stele_mem_free(uthash_mem, slot->waiting);
    stele_mem_free(uthash_mem, slot);
}

#pragma GCC diagnostic pop

static struct stele_producer_entry entry_of(const struct stele_partition *partition, int64_t producer_id)
{
    return stele_producers_get(stele_log_producers(partition->log), producer_id);
}

static bool is_of_open_txn(const struct stele_txn_slot *slot, const struct stele_producer_entry *entry)
{
    return slot != NULL && slot->first_offset >= 0 && slot->first_offset == entry->txn_first_offset;
}

void stele_txns_settle(struct stele_partition *partition, int64_t producer_id)
{
    struct stele_txn_slot *slot = find_slot(partition, producer_id);
    if (slot == NULL)
        return;
    if (partition->state == STELE_PARTITION_OPEN &&
        entry_of(partition, producer_id).txn_first_offset != slot->first_offset)
        slot->first_offset = -1;
    if (slot->first_offset < 0 && slot->waiting == NULL)
        free_slot(partition, slot);
}

void stele_txns_follow(struct stele_partition *partition)
{
    partition->txns.marker_end_offset = 0;
    for (struct stele_txn_slot *slot = partition->txns.slots, *next; slot != NULL; slot = next) {
        next = slot->hh.next;
        slot->first_offset = -1;
        if (slot->waiting == NULL)
            free_slot(partition, slot);
    }
}

void stele_txns_free(struct stele_partition *partition)
{
    for (struct stele_txn_slot *slot = partition->txns.slots, *next; slot != NULL; slot = next) {
        next = slot->hh.next;
        free_slot(partition, slot);
    }
}

/* Admission. */

static struct stele_produce_op *batch_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_produce_op, op.link);
}

static void admission_done(struct stele_txn_admission *admission);

static void request(struct waiting *waiting)
{
    struct stele_partition *partition = waiting->partition;
    const struct stele_produce_op *first = batch_at(waiting->batches.next);
    waiting->request_count++;
    waiting->leader_epoch = partition->replica.leader_epoch;
    waiting->admission = (struct stele_txn_admission){.shard = partition->shard,
                                                      .transactional_id = first->transactional_id,
                                                      .producer_id = first->validated.header.producer_id,
                                                      .producer_epoch = first->validated.header.producer_epoch,
                                                      .is_txn_v1 = first->is_txn_v1,
                                                      .key = partition->key,
                                                      .done = admission_done};
    partition->shard->node->admit_transaction(&waiting->admission);
}

/* The batch's transaction may have ended since it arrived. In the first protocol, the next one has the same epoch, so
 * after a marker not even a higher ticket is known to be for this batch. */
static bool is_outdated(const struct waiting *waiting)
{
    const struct stele_txn_ticket ticket = waiting->admission.ticket;
    const struct stele_partition *partition = waiting->partition;
    const bool has_ended = waiting->admission.is_txn_v1 ? waiting->marker.coordinator_epoch >= 0
                                                        : !stele_txn_ticket_is_below(waiting->marker, ticket);
    return (STELE_GUARD(245) && has_ended) ||
           (STELE_GUARD(246) &&
            ticket.coordinator_epoch < entry_of(partition, waiting->admission.producer_id).coordinator_epoch) ||
           (STELE_GUARD(247) && waiting->leader_epoch != partition->replica.leader_epoch);
}

/* The batches of the same epoch share the refusal, so that none overtakes the first. */
static void refuse_batches(struct waiting *waiting)
{
    const struct stele_produce_op *first = batch_at(waiting->batches.next);
    stele_producer_hold_behind(first, &first->validated.header);
    for (struct stele_list *at = waiting->batches.next; at != &waiting->batches; at = at->next) {
        struct stele_produce_op *produce = batch_at(at);
        if (produce->validated.header.producer_epoch != waiting->admission.producer_epoch)
            continue;
        produce->error = waiting->admission.error;
        produce->validate_err = produce->error.err;
    }
}

/* At the head of the queue, no marker can come between the admission and its batch. */
static void resume(struct waiting *waiting)
{
    struct stele_partition *partition = waiting->partition;
    const int64_t producer_id = waiting->admission.producer_id;
    struct stele_list *head = partition->waiters.queue.next;
    while (!stele_list_is_empty(&waiting->batches)) {
        struct stele_list *link = waiting->batches.next;
        stele_list_remove(link);
        stele_list_push(head, link);
    }
    find_slot(partition, producer_id)->waiting = NULL;
    partition->txns.admission_count--;
    stele_mem_free(partition->shard->env->mem, waiting);
    stele_partition__drain(partition);
    stele_txns_settle(partition, producer_id);
    stele_partition__job_done(partition);
}

static void admission_done(struct stele_txn_admission *admission)
{
    struct waiting *waiting = STELE_CONTAINER_OF(admission, struct waiting, admission);
    struct stele_partition *partition = waiting->partition;
    struct stele_produce_op *first = batch_at(waiting->batches.next);
    if (!stele_replica__leads(partition) || partition->shard->is_stopping ||
        (admission->error.err == STELE_NOT_ENOUGH_REPLICAS &&
         partition->replica.leader.standing != STELE_STANDING_CONNECTED)) {
        (void)stele_error_set(&admission->error, STELE_NOT_LEADER_OR_FOLLOWER, "this node no longer leads %s",
                              partition->name);
    } else if (admission->error.err == STELE_OK && is_outdated(waiting)) {
        if (!admission->is_txn_v1 && waiting->request_count < REQUESTS_MAX) {
            request(waiting);
            return;
        }
        (void)stele_error_set(&admission->error, STELE_NOT_ENOUGH_REPLICAS,
                              "the transaction may have ended while %s asked its coordinator; retry", partition->name);
    }
    first->is_admitted = admission->error.err == STELE_OK;
    first->ticket = admission->ticket;
    if (!first->is_admitted)
        refuse_batches(waiting);
    resume(waiting);
}

bool stele_txns_join(struct stele_partition *partition, struct stele_produce_op *produce)
{
    if (partition->txns.admission_count == 0)
        return false;
    const struct stele_txn_slot *slot = find_slot(partition, produce->validated.header.producer_id);
    if (slot == NULL || slot->waiting == NULL)
        return false;
    stele_list_push(&slot->waiting->batches, &produce->op.link);
    return true;
}

static enum stele_txn_verdict refuse(struct stele_produce_op *produce, enum stele_err err, const char *text)
{
    (void)stele_error_set(&produce->error, err, "%s", text);
    return STELE_TXN_REFUSE;
}

static enum stele_txn_verdict wait_for_admission(struct stele_partition *partition, struct stele_produce_op *produce)
{
    struct stele_mem *mem = partition->shard->env->mem;
    if (partition->shard->node->admit_transaction == NULL)
        return refuse(produce, STELE_UNSUPPORTED_VERSION, "this node has no transaction coordinator");
    struct waiting *waiting = stele_mem_alloc(mem, STELE_MEM_REQUEST, sizeof(*waiting));
    struct stele_txn_slot *slot = waiting != NULL ? take_slot(partition, produce->validated.header.producer_id) : NULL;
    if (slot == NULL) {
        stele_mem_free(mem, waiting);
        return refuse(produce, STELE_NO_MEMORY, "memory ran out");
    }
    slot->waiting = waiting;
    waiting->partition = partition;
    waiting->marker = (struct stele_txn_ticket){.coordinator_epoch = -1};
    stele_list_init(&waiting->batches);
    stele_list_push(&waiting->batches, &produce->op.link);
    partition->txns.admission_count++;
    stele_partition__job_begin(partition);
    request(waiting);
    return STELE_TXN_WAIT;
}

static enum stele_txn_verdict open_txn(struct stele_partition *partition, struct stele_produce_op *produce,
                                       const struct stele_producer_entry *entry)
{
    const bool is_hanging = entry->txn_first_offset >= 0 && STELE_GUARD(248);
    /* In the second protocol each transaction starts at sequence 0, and an open one is never evicted. */
    if (STELE_GUARD(249) && !produce->is_txn_v1 && entry->producer_epoch < 0 &&
        produce->validated.header.base_sequence != 0)
        return refuse(produce, STELE_OUT_OF_ORDER_SEQUENCE_NUMBER,
                      "the first batch of a transaction in a partition must have sequence 0");
    struct stele_txn_slot *slot = take_slot(partition, entry->producer_id);
    if (slot == NULL)
        return refuse(produce, STELE_NO_MEMORY, "memory ran out");
    slot->first_offset = stele_log_end_offset(partition->log) + is_hanging;
    slot->ticket = produce->ticket;
    slot->opened_ms = stele_env_mono_ms(partition->shard->env);
    return is_hanging ? STELE_TXN_ABORT_FIRST : STELE_TXN_OPEN;
}

static bool is_duplicate(const struct stele_partition *partition, const struct stele_batch_header *header)
{
    struct stele_duplicate duplicate;
    bool is_found = false;
    return stele_producers_check(stele_log_producers(partition->log), header, NULL, STELE_ORIGIN_CLIENT, &is_found,
                                 &duplicate) == STELE_OK &&
           is_found;
}

enum stele_txn_verdict stele_txns_admit(struct stele_partition *partition, struct stele_produce_op *produce)
{
    const struct stele_batch_header *header = &produce->validated.header;
    if (header->producer_id < 0 || header->producer_epoch < 0)
        return refuse(produce, STELE_INVALID_RECORD, "a transactional batch needs a producer id and an epoch");
    if (produce->transactional_id == NULL)
        return refuse(produce, STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                      "a transactional batch needs a transactional id in its Produce request");
    if (produce->acks != -1)
        return refuse(produce, STELE_INVALID_REQUIRED_ACKS, "a transactional batch needs acks=all");
    const struct stele_producer_entry entry = entry_of(partition, header->producer_id);
    if (header->producer_epoch < entry.producer_epoch ||
        (header->producer_epoch == entry.producer_epoch && entry.txn_first_offset >= 0) ||
        is_duplicate(partition, header))
        return STELE_TXN_APPEND;
    return produce->is_admitted || !STELE_GUARD(250) ? open_txn(partition, produce, &entry)
                                                     : wait_for_admission(partition, produce);
}

/* Markers. */

static enum stele_err check_forced(const struct stele_txn_marker *marker, const struct stele_producer_entry *entry,
                                   struct stele_error *error)
{
    if (marker->is_commit)
        return stele_error_set(error, STELE_INVALID_TXN_STATE, "only its coordinator can commit a transaction");
    if (entry->txn_first_offset < 0)
        return stele_error_set(error, STELE_INVALID_TXN_STATE, "producer %lld has no open transaction in the partition",
                               (long long)marker->producer_id);
    if (marker->producer_epoch != entry->producer_epoch)
        return stele_error_set(error, STELE_INVALID_PRODUCER_EPOCH,
                               "the open transaction has producer epoch %d, not %d", entry->producer_epoch,
                               marker->producer_epoch);
    if (marker->txn_first_offset != -1 && marker->txn_first_offset != entry->txn_first_offset)
        return stele_error_set(error, STELE_INVALID_TXN_STATE, "the open transaction starts at offset %lld, not %lld",
                               (long long)entry->txn_first_offset, (long long)marker->txn_first_offset);
    return STELE_OK;
}

/* The open transaction began after the one that the marker ends. With a raised epoch that needs no ticket (KIP-1228).
 */
static bool is_late(const struct stele_txn_marker *marker, const struct stele_txn_slot *slot,
                    const struct stele_producer_entry *entry)
{
    if (STELE_GUARD(251) && is_of_open_txn(slot, entry) && stele_txn_ticket_is_below(marker->ticket, slot->ticket))
        return true;
    return STELE_GUARD(252) && marker->is_epoch_raised && entry->txn_first_offset >= 0 &&
           marker->producer_epoch == entry->producer_epoch;
}

/* The log has all that the marker would tell it. A hole may hide a transaction that is open on other replicas. */
static bool is_repeated(const struct stele_partition *partition, const struct stele_txn_marker *marker,
                        const struct stele_producer_entry *entry)
{
    return STELE_GUARD(253) && !stele_partition__has_hole(partition) && entry->txn_first_offset < 0 &&
           marker->producer_epoch == entry->producer_epoch &&
           marker->ticket.coordinator_epoch == entry->coordinator_epoch;
}

enum stele_err stele_txns_mark(struct stele_partition *partition, const struct stele_txn_marker *marker,
                               enum stele_marker_step *out_step, struct stele_error *error)
{
    const struct stele_txn_slot *slot = find_slot(partition, marker->producer_id);
    const struct stele_producer_entry entry = entry_of(partition, marker->producer_id);
    if (marker->is_forced && check_forced(marker, &entry, error) != STELE_OK)
        return error->err;
    if (marker->producer_id < 0 || marker->producer_epoch < 0)
        return stele_error_set(error, STELE_INVALID_PRODUCER_EPOCH, "a marker needs a producer id and an epoch");
    if (marker->ticket.coordinator_epoch < entry.coordinator_epoch)
        return stele_error_set(error, STELE_TRANSACTION_COORDINATOR_FENCED,
                               "the producer's last marker has coordinator epoch %d, which is above %d",
                               (int)entry.coordinator_epoch, (int)marker->ticket.coordinator_epoch);
    *out_step = STELE_MARKER_APPEND;
    if (marker->is_forced)
        return STELE_OK;
    if (slot != NULL && slot->waiting != NULL && stele_txn_ticket_is_below(slot->waiting->marker, marker->ticket))
        slot->waiting->marker = marker->ticket;
    if (is_late(marker, slot, &entry) || is_repeated(partition, marker, &entry))
        *out_step = STELE_MARKER_SKIP;
    else if (marker->producer_epoch < entry.producer_epoch)
        return stele_error_set(error, STELE_INVALID_PRODUCER_EPOCH, "the producer has epoch %d, which is above %d",
                               entry.producer_epoch, marker->producer_epoch);
    else if (STELE_GUARD(254) && marker->is_commit && entry.txn_first_offset >= 0 &&
             entry.producer_epoch < marker->producer_epoch - 1) /* a commit raises the epoch by at most one */
        *out_step = STELE_MARKER_ABORT_FIRST;
    return STELE_OK;
}

/* Looking. */

bool stele_txns_blocker(const struct stele_partition *partition, struct stele_producer_entry *out_entry,
                        int64_t *out_ms)
{
    int64_t timestamp_ms = -1;
    if (!stele_replica__leads(partition) ||
        !stele_producers_oldest_open(stele_log_producers(partition->log), out_entry, &timestamp_ms))
        return false;
    const struct stele_txn_slot *slot = find_slot(partition, out_entry->producer_id);
    const int64_t now_ms = stele_env_mono_ms(partition->shard->env);
    if (is_of_open_txn(slot, out_entry)) {
        *out_ms = now_ms - slot->opened_ms;
        return true;
    }
    const struct stele_clock_reading clock = stele_partition__clock(partition);
    *out_ms = now_ms - partition->txns.lead_ms;
    if (clock.is_trusted && timestamp_ms >= 0)
        *out_ms = stele_max_i64(*out_ms, clock.expiry_ms - timestamp_ms);
    return true;
}

void stele_txns_check(const struct stele_partition *partition)
{
    const struct stele_txns *txns = &partition->txns;
    const struct stele_txn_slot *slot = txns->slots;
    STELE_ASSERT(txns->admission_count >= 0 && txns->admission_count <= partition->owner.job_count);
    STELE_ASSERT(txns->admission_count <= (int)HASH_COUNT(txns->slots));
    if (slot == NULL)
        return;
    STELE_ASSERT(slot->waiting != NULL ? !stele_list_is_empty(&slot->waiting->batches) : slot->first_offset >= 0);
    STELE_ASSERT(slot->first_offset < 0 || partition->replica.role != STELE_REPLICA_FOLLOWER);
}
