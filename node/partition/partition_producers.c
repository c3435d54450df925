/* The producers of a partition, for DescribeProducers (struct stele_producers_op). */
#include "base/sort.h"
#include "node/partition/partition_struct.h"
#include "node/partition/partitions.h"

struct listing {
    struct stele_producers_op *op;
    size_t open, idle; /* first how many there are, then how many may still be taken */
};

static void count_producer(void *arg, const struct stele_producer_entry *entry)
{
    struct listing *listing = arg;
    ++*(entry->txn_first_offset >= 0 ? &listing->open : &listing->idle);
}

static void take_producer(void *arg, const struct stele_producer_entry *entry)
{
    struct listing *listing = arg;
    size_t *left = entry->txn_first_offset >= 0 ? &listing->open : &listing->idle;
    if (*left == 0)
        return;
    --*left;
    listing->op->producers[listing->op->count++] = stele_active_producer_of(entry);
}

struct stele_active_producer stele_active_producer_of(const struct stele_producer_entry *entry)
{
    return (struct stele_active_producer){.producer_id = entry->producer_id,
                                          .producer_epoch = entry->producer_epoch,
                                          .last_sequence = entry->last_sequence,
                                          .last_timestamp_ms = entry->timestamp,
                                          .coordinator_epoch = entry->coordinator_epoch,
                                          .txn_first_offset = entry->txn_first_offset};
}

static int by_id(const void *a, const void *b)
{
    const struct stele_active_producer *left = a, *right = b;
    return (left->producer_id > right->producer_id) - (left->producer_id < right->producer_id);
}

void stele_partition_producers(struct stele_op *op)
{
    struct stele_producers_op *list = STELE_CONTAINER_OF(op, struct stele_producers_op, op);
    const struct stele_producers *producers = stele_log_producers(op->partition->log);
    struct listing listing = {.op = list};
    stele_op__begin(op);
    if (list->max_count > 0)
        stele_producers_visit(producers, list->only_open, count_producer, &listing);
    const size_t known = listing.open + listing.idle, count = stele_min_size(known, list->max_count);
    listing.open = stele_min_size(listing.open, count);
    listing.idle = count - listing.open;
    list->count = 0;
    list->is_cut = count < known || list->max_count == 0;
    list->producers = count > 0 ? stele_arena_array(list->arena, count, sizeof(*list->producers)) : NULL;
    if (list->producers != NULL) {
        stele_producers_visit(producers, list->only_open, take_producer, &listing);
        stele_sort(list->producers, list->count, sizeof(*list->producers), by_id);
    }
    stele_op__finish(op, list->count == count ? STELE_OK : STELE_NO_MEMORY);
}
