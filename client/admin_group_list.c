/* Lists the groups of all nodes. A round asks every node. It counts only if each partition of __consumer_offsets was
 * covered by exactly one node: a gap would hide groups, and of two nodes one is a deposed coordinator. A node
 * with many groups lists them in slices, and must cover the same partitions in each. */
#include "client/admin_internal.h"

#include "base/sort.h"

#include <string.h>

enum { ATTEMPT_MS = 2000, PARTITIONS_MAX = 1 << 20, SLICES_MAX = 1 << 16 };

struct round {
    struct stele_client *client;
    struct stele_group_listings *listings; /* the memory of everything here */
    int32_t node_id;                       /* that is being asked */
    struct stele_group_listing **groups;
    size_t group_count, group_capacity;
    int32_t slice, slice_count; /* of that node; the slice that is being asked for */
    uint64_t covered_hash;      /* of the partitions in its first slice */
    int32_t *owners;            /* for each partition, how many nodes cover it; NULL: the topic does not exist */
    int32_t partition_count;
    bool has_response;
    struct stele_error trouble; /* of the last node that failed */
};

static enum stele_err note_partitions(struct round *round, const struct stele_list_groups_response *listed)
{
    if (listed->total_partitions <= 0)
        return STELE_OK;
    if (listed->total_partitions > PARTITIONS_MAX)
        return STELE_MALFORMED;
    if (round->owners == NULL) {
        round->partition_count = listed->total_partitions;
        round->owners = stele_answer_alloc(stele_answer_of(round->listings),
                                           (size_t)round->partition_count * sizeof(*round->owners));
    }
    if (round->owners == NULL)
        return STELE_NO_MEMORY;
    for (size_t i = 0; i < listed->partition_count; i++) {
        if (listed->partitions[i] >= 0 && listed->partitions[i] < round->partition_count)
            round->owners[listed->partitions[i]]++;
    }
    return STELE_OK;
}

static enum stele_err note_groups(struct round *round, const struct stele_list_groups_response *listed)
{
    struct stele_answer_memory *memory = stele_answer_of(round->listings);
    struct stele_group_listing **groups = round->groups;
    if (round->group_capacity == 0 || round->group_count + listed->group_count > round->group_capacity) {
        round->group_capacity = 2 * round->group_count + listed->group_count;
        groups = stele_answer_list(memory, round->group_capacity);
    }
    struct stele_group_listing *added = stele_answer_alloc(memory, (listed->group_count + 1) * sizeof(*added));
    if (groups == NULL || added == NULL)
        return STELE_NO_MEMORY;
    for (size_t i = 0; groups != round->groups && i < round->group_count; i++)
        groups[i] = round->groups[i];
    for (size_t i = 0; i < listed->group_count; i++) {
        const struct stele_listed_group *from = &listed->groups[i];
        added[i] = (struct stele_group_listing){.group_id = stele_answer_text(memory, from->group_id),
                                                .state = stele_client__group_state(from->state),
                                                .member_count = from->member_count,
                                                .offset_count = from->offset_count,
                                                .coordinator_id = round->node_id};
        groups[round->group_count++] = &added[i];
    }
    round->groups = groups;
    return memory->is_out_of_memory ? STELE_NO_MEMORY : STELE_OK;
}

static uint64_t hash_covered(const struct stele_list_groups_response *listed)
{
    uint64_t hash = listed->partition_count;
    for (size_t i = 0; i < listed->partition_count; i++)
        hash = hash * UINT64_C(1099511628211) + (uint32_t)listed->partitions[i];
    return hash;
}

static enum stele_err take_slice(struct round *round, const struct stele_list_groups_response *listed)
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
    enum stele_err err = note_groups(round, listed);
    if (err != STELE_OK || ++round->slice < round->slice_count)
        return err;
    round->has_response = true;
    return note_partitions(round, listed);
}

static void take_groups(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_list_groups_response *listed = &response->body.list_groups;
    struct round *round = waited->arg;
    stele_waited_end(waited, listed->err != STELE_OK ? listed->err : take_slice(round, listed), listed->message);
}

/* Errors: those that another round cannot fix. A node that is down may coordinate nothing. */
static enum stele_err ask_node(struct round *round, struct stele_client_node *node, int32_t node_id, int64_t until)
{
    struct stele_client *client = round->client;
    struct stele_error error = {.text = ""};
    struct stele_waited waited;
    const size_t group_count = round->group_count;
    round->node_id = node_id;
    round->slice = 0;
    round->slice_count = 1;
    for (bool is_ok = true; is_ok;) {
        struct stele_request request = {.header.api = STELE_API_LIST_GROUPS,
                                        .body.list_groups = {.slice_count = round->slice_count, .slice = round->slice}};
        waited = (struct stele_waited){.node = node, .take = take_groups, .error = &error, .arg = round};
        is_ok = stele_client__wait_once(client, &waited, &request,
                                        stele_min_i64(until, stele_client__now_ms(client) + ATTEMPT_MS)) == STELE_OK;
        if (is_ok && round->slice == round->slice_count)
            return STELE_OK;
    }
    round->group_count = group_count;
    enum stele_err err = stele_client__explain_groups(client, &waited);
    round->trouble = error;
    if (stele_answer_of(round->listings)->is_out_of_memory)
        return STELE_NO_MEMORY;
    return stele_err_class(err) == STELE_CLASS_RETRIABLE ? STELE_OK : err;
}

static enum stele_err check_coverage(const struct round *round, struct stele_error *error)
{
    const char *separator = round->trouble.text[0] != 0 ? ": " : "";
    if (!round->has_response)
        return stele_error_set(error, STELE_COORDINATOR_NOT_AVAILABLE, "cannot list the groups%s%.400s", separator,
                               round->trouble.text);
    for (int32_t i = 0; round->owners != NULL && i < round->partition_count; i++) {
        if (round->owners[i] != 1)
            return stele_error_set(error, STELE_COORDINATOR_NOT_AVAILABLE,
                                   "cannot list all groups, because __consumer_offsets-%d has %s%s%.350s", i,
                                   round->owners[i] == 0 ? "no coordinator" : "two coordinators", separator,
                                   round->trouble.text);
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
        err = ask_node(round, client->is_cluster ? node : &client->any, node->node_id, until);
    }
    if (err == STELE_OK)
        return check_coverage(round, error);
    *error = round->trouble;
    return err;
}

static int compare_groups(const void *a, const void *b)
{
    return strcmp((*(const struct stele_group_listing *const *)a)->group_id,
                  (*(const struct stele_group_listing *const *)b)->group_id);
}

struct stele_result stele_group_list(struct stele_client *client, struct stele_group_listings **out_groups)
{
    struct stele_error error = {.text = ""};
    struct stele_backoff backoff = {0};
    struct round round = {.listings = NULL};
    int64_t until = stele_client__until_ms(client);
    enum stele_err err;
    do {
        stele_answer_free(round.listings);
        round = (struct round){.client = client, .listings = stele_answer_new(client, sizeof(*round.listings))};
        err = round.listings == NULL ? STELE_NO_MEMORY : run_round(&round, until, &error);
    } while (err == STELE_COORDINATOR_NOT_AVAILABLE && stele_client__wait_for_groups(client, &backoff, err, until));
    if (err != STELE_OK) {
        stele_answer_free(round.listings);
        return stele_client__result(err, err == STELE_NO_MEMORY ? "" : error.text);
    }
    stele_sort(round.groups, round.group_count, sizeof(struct stele_group_listing *), compare_groups);
    round.listings->group_count = round.group_count;
    round.listings->groups = (const struct stele_group_listing *const *)round.groups;
    *out_groups = round.listings;
    return stele_client__result(STELE_OK, "");
}

void stele_group_listings_free(struct stele_group_listings *groups)
{
    stele_answer_free(groups);
}
