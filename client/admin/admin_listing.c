/* A round asks every node. It counts only if each partition of the coordinators' topic was covered by exactly one node:
 * a gap would hide items, and of two nodes one is a deposed coordinator. A node with many items lists them in slices,
 * and must cover the same partitions in each. */
#include "client/admin/admin_listing.h"

#include "base/sort.h"

enum { ATTEMPT_MS = 2000, PARTITIONS_MAX = 1 << 20, SLICES_MAX = 1 << 16 };
enum { NO_COORDINATOR = -2, TWO_COORDINATORS = -3 }; /* in place of a node id */

struct round {
    struct stele_client *client;
    const struct listing_kind *kind;
    struct stele_request *request;
    struct listing listing; /* its object is the memory of everything here */
    size_t capacity;
    int32_t node_id;            /* that is being asked */
    int32_t slice, slice_count; /* of that node; the slice that is being asked for */
    uint64_t covered_hash;      /* of the partitions in its first slice */
    bool has_response;
    struct stele_error trouble; /* of the last node that failed */
};

static enum stele_err note_partitions(struct round *round, const struct listing_slice *listed)
{
    if (listed->total_partitions <= 0)
        return STELE_OK;
    if (listed->total_partitions > PARTITIONS_MAX)
        return STELE_MALFORMED;
    struct listing *listing = &round->listing;
    if (listing->coordinators == NULL) {
        listing->coordinators = stele_answer_alloc(stele_answer_of(listing->object),
                                                   (size_t)listed->total_partitions * sizeof(*listing->coordinators));
        if (listing->coordinators == NULL)
            return STELE_NO_MEMORY;
        while (listing->partition_count < listed->total_partitions)
            listing->coordinators[listing->partition_count++] = NO_COORDINATOR;
    }
    for (size_t i = 0; i < listed->partition_count; i++) {
        if (listed->partitions[i] < 0 || listed->partitions[i] >= listing->partition_count)
            continue;
        int32_t *coordinator = &listing->coordinators[listed->partitions[i]];
        *coordinator = *coordinator == NO_COORDINATOR ? round->node_id : TWO_COORDINATORS;
    }
    return STELE_OK;
}

static enum stele_err note_items(struct round *round, const struct stele_response *response, size_t count)
{
    struct listing *listing = &round->listing;
    struct stele_answer_memory *memory = stele_answer_of(listing->object);
    void **items = listing->items;
    if (round->capacity == 0 || listing->count + count > round->capacity) {
        round->capacity = 2 * listing->count + count;
        items = stele_answer_list(memory, round->capacity);
    }
    char *added = stele_answer_alloc(memory, (count + 1) * round->kind->item_bytes);
    if (items == NULL || added == NULL)
        return STELE_NO_MEMORY;
    for (size_t i = 0; items != listing->items && i < listing->count; i++)
        items[i] = listing->items[i];
    for (size_t i = 0; i < count; i++, added += round->kind->item_bytes) {
        round->kind->make_item(memory, response, i, round->node_id, added);
        items[listing->count++] = added;
    }
    listing->items = items;
    return memory->is_out_of_memory ? STELE_NO_MEMORY : STELE_OK;
}

static uint64_t hash_covered(const struct listing_slice *listed)
{
    uint64_t hash = listed->partition_count;
    for (size_t i = 0; i < listed->partition_count; i++)
        hash = hash * UINT64_C(1099511628211) + (uint32_t)listed->partitions[i];
    return hash;
}

static enum stele_err take_slice(struct round *round, const struct stele_response *response,
                                 const struct listing_slice *listed)
{
    if (listed->needed_slice_count > SLICES_MAX)
        return STELE_MALFORMED;
    if (round->slice == 0 && listed->needed_slice_count > round->slice_count) {
        round->slice_count = listed->needed_slice_count;
        return STELE_OK;
    }
    if (listed->needed_slice_count != 0 || (round->slice > 0 && hash_covered(listed) != round->covered_hash))
        return STELE_COORDINATOR_NOT_AVAILABLE;
    round->covered_hash = hash_covered(listed);
    round->listing.has_hidden = round->listing.has_hidden || listed->has_hidden;
    enum stele_err err = note_items(round, response, listed->item_count);
    if (err != STELE_OK || ++round->slice < round->slice_count)
        return err;
    round->has_response = true;
    return note_partitions(round, listed);
}

static void take_items(struct stele_waited *waited, const struct stele_response *response)
{
    struct round *round = waited->arg;
    const struct listing_slice listed = round->kind->read_slice(response);
    stele_waited_end(waited, listed.err != STELE_OK ? listed.err : take_slice(round, response, &listed),
                     listed.message);
}

/* Errors: those that another round cannot fix. A node that is down may coordinate nothing. */
static enum stele_err ask_node(struct round *round, struct stele_client_node *node, int32_t node_id, int64_t until)
{
    struct stele_client *client = round->client;
    struct stele_error error = {.text = ""};
    struct stele_waited waited;
    const size_t count_before = round->listing.count;
    round->node_id = node_id;
    round->slice = 0;
    round->slice_count = 1;
    for (bool is_ok = true; is_ok;) {
        round->kind->set_slice(round->request, round->slice_count, round->slice);
        waited = (struct stele_waited){.node = node, .take = take_items, .error = &error, .arg = round};
        is_ok = stele_client__wait_briefly(client, &waited, round->request, ATTEMPT_MS, until) == STELE_OK;
        if (is_ok && round->slice == round->slice_count)
            return STELE_OK;
    }
    round->listing.count = count_before;
    enum stele_err err = stele_client__explain_missing(client, &waited, round->kind->unsupported_text);
    round->trouble = error;
    if (stele_answer_of(round->listing.object)->is_out_of_memory)
        return STELE_NO_MEMORY;
    return stele_err_class(err) == STELE_CLASS_RETRIABLE && err != STELE_CANCELLED ? STELE_OK : err;
}

static enum stele_err check_coverage(const struct round *round, struct stele_error *error)
{
    const char *separator = round->trouble.text[0] != 0 ? ": " : "";
    if (!round->has_response)
        return stele_error_set(error, STELE_COORDINATOR_NOT_AVAILABLE, "cannot list the %s%s%.400s", round->kind->noun,
                               separator, round->trouble.text);
    for (int32_t i = 0; i < round->listing.partition_count; i++) {
        const int32_t coordinator = round->listing.coordinators[i];
        if (coordinator == NO_COORDINATOR || coordinator == TWO_COORDINATORS)
            return stele_error_set(
                error, STELE_COORDINATOR_NOT_AVAILABLE, "cannot list all %s, because %s-%d has %s%s%.350s",
                round->kind->noun, round->kind->topic, i,
                coordinator == NO_COORDINATOR ? "no coordinator" : "two coordinators", separator, round->trouble.text);
    }
    return STELE_OK;
}

static enum stele_err run_round(struct round *round, int64_t until, struct stele_error *error)
{
    struct stele_client *client = round->client;
    enum stele_err err = stele_client__learn_nodes(client, error);
    if (err != STELE_OK)
        return err;
    if (client->node_count == 0)
        err = ask_node(round, &client->any, -1, until);
    for (struct stele_list *at = client->nodes.next; at != &client->nodes && err == STELE_OK; at = at->next) {
        struct stele_client_node *node = STELE_CONTAINER_OF(at, struct stele_client_node, link);
        if (!node->is_absent)
            err = ask_node(round, client->is_cluster ? node : &client->any, node->node_id, until);
    }
    if (err == STELE_OK)
        return check_coverage(round, error);
    *error = round->trouble;
    return err;
}

struct stele_result stele_client__list(struct stele_client *client, const struct listing_kind *kind,
                                       struct stele_request *request, struct listing *out_listing)
{
    struct stele_error error = {.text = ""};
    struct stele_backoff backoff = {0};
    struct round round = {.client = client};
    int64_t until = stele_client__until_ms(client);
    enum stele_err err;
    do {
        stele_answer_free(round.listing.object);
        round = (struct round){.client = client,
                               .kind = kind,
                               .request = request,
                               .listing.object = stele_answer_new(client, kind->object_bytes)};
        err = round.listing.object == NULL ? STELE_NO_MEMORY : run_round(&round, until, &error);
    } while (err == STELE_COORDINATOR_NOT_AVAILABLE && stele_client__wait_for_groups(client, &backoff, err, until));
    if (err != STELE_OK) {
        stele_answer_free(round.listing.object);
        return stele_client__result(err, err == STELE_NO_MEMORY ? "" : error.text);
    }
    stele_sort(round.listing.items, round.listing.count, sizeof(void *), kind->compare);
    *out_listing = round.listing;
    return stele_client__result(STELE_OK, "");
}
