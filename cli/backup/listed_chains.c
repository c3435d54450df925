#include "cli/backup/listed_chains.h"

#include "base/sort.h"
#include "node/backup/backup_plan.h"

#include <stdlib.h>

struct stele_listed_chain {
    struct stele_piece_owner owner;
    const struct stele_tier_record *tier;
    bool lacks_first, lacks_head;
    int64_t lacking_bytes; /* between those two; footers and garbage make it too low */
};

static int compare_chains(const void *a, const void *b)
{
    const struct stele_listed_chain *left = a, *right = b;
    const int order = memcmp(&left->owner.topic_id, &right->owner.topic_id, sizeof(left->owner.topic_id));
    return order != 0
               ? order
               : (left->owner.partition > right->owner.partition) - (left->owner.partition < right->owner.partition);
}

/* In the order of their uploads. */
static int compare_pieces(const struct stele_piece_ref *object, const struct stele_tier_piece *piece)
{
    if (object->leader_epoch != piece->leader_epoch)
        return object->leader_epoch < piece->leader_epoch ? -1 : 1;
    return (object->nonce > piece->nonce) - (object->nonce < piece->nonce);
}

static void expect_chain(struct stele_listed_chains *chains, const struct stele_image_partition *partition,
                         const struct stele_uuid *own_id)
{
    const struct stele_tier_record *tier = stele_tier_or_none(partition->tier);
    const struct stele_backup_range range = stele_backup_range_of(partition);
    if (range.start_offset == range.end_offset || !stele_uuid_equal(&tier->head.cluster_id, own_id))
        return;
    const bool needs_first =
        stele_uuid_equal(&tier->first.cluster_id, own_id) && tier->first.end_offset > range.start_offset;
    chains->items[chains->count++] = (struct stele_listed_chain){
        .owner = {.topic_id = tier->topic_id, .partition = tier->partition},
        .tier = tier,
        .lacks_first = needs_first,
        .lacks_head = true,
        .lacking_bytes = needs_first ? tier->head.end_position - tier->head.data_bytes - tier->first.end_position : 0};
}

bool stele_listed_chains_init(struct stele_listed_chains *chains, const struct stele_image *image)
{
    const struct stele_uuid own_id = stele_bucket_piece_id(image->cluster_id, image->backup.fork_id);
    size_t capacity = 1;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next)
        capacity += (size_t)topic->partition_count;
    *chains = (struct stele_listed_chains){.items = calloc(capacity, sizeof(*chains->items))};
    if (chains->items == NULL)
        return false;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t i = 0; i < topic->partition_count; i++)
            expect_chain(chains, &topic->partitions[i], &own_id);
    }
    stele_sort(chains->items, chains->count, sizeof(*chains->items), compare_chains);
    return true;
}

void stele_listed_chains_add(struct stele_listed_chains *chains, const struct stele_piece_owner *owner,
                             const struct stele_piece_ref *object, int64_t bytes)
{
    const struct stele_listed_chain key = {.owner = *owner};
    struct stele_listed_chain *chain = bsearch(&key, chains->items, chains->count, sizeof(key), compare_chains);
    if (chain == NULL)
        return;
    const int to_first = compare_pieces(object, &chain->tier->first),
              to_head = compare_pieces(object, &chain->tier->head);
    chain->lacks_first &= to_first != 0;
    chain->lacks_head &= to_head != 0;
    if (to_first > 0 && to_head < 0 && chain->lacking_bytes > 0)
        chain->lacking_bytes -= bytes;
}

void stele_listed_chains_end(struct stele_listed_chains *chains, const char *last_key)
{
    size_t count = 0;
    for (size_t i = 0; i < chains->count; i++) {
        const struct stele_listed_chain chain = chains->items[i];
        char prefix[STELE_PIECE_KEY_BYTES];
        stele_piece_prefix(&chain.tier->head.cluster_id, &chain.owner, prefix);
        const bool is_listed = last_key == NULL || strncmp(prefix, last_key, strlen(prefix)) < 0;
        if (is_listed && (chain.lacks_first || chain.lacks_head || chain.lacking_bytes > 0))
            chains->items[count++] = chain;
    }
    chains->count = count;
}

void stele_listed_chains_report(const struct stele_listed_chains *chains, const struct stele_image *later,
                                struct stele_document *document)
{
    cJSON *list = stele_document_list(document, document->root, "incomplete_partitions");
    for (size_t i = 0; i < chains->count; i++) {
        const struct stele_tier_record *tier = chains->items[i].tier;
        const struct stele_image_topic *topic = stele_image_topic_of(later, &tier->topic_id);
        if (topic == NULL || tier->partition >= topic->partition_count)
            continue;
        const struct stele_tier_record *now = stele_tier_or_none(topic->partitions[tier->partition].tier);
        if (now->first.leader_epoch != tier->first.leader_epoch || now->first.nonce != tier->first.nonce ||
            now->end_offset < tier->end_offset)
            continue;
        cJSON *row = stele_document_row(document, list);
        stele_document_text(document, row, "topic", topic->name);
        stele_document_number(document, row, "partition", tier->partition);
    }
}

void stele_listed_chains_free(struct stele_listed_chains *chains)
{
    free(chains->items);
}
