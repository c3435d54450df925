/* Lists the groups of all nodes. */
#include "client/admin/admin_listing.h"
#include "client/core/coordinator_link.h"

#include <string.h>

static void set_slice(struct stele_request *request, int32_t slice_count, int32_t slice)
{
    request->body.list_groups.slice_count = slice_count;
    request->body.list_groups.slice = slice;
}

static struct listing_slice read_slice(const struct stele_response *response)
{
    const struct stele_list_groups_response *listed = &response->body.list_groups;
    return (struct listing_slice){.err = listed->err,
                                  .message = listed->message,
                                  .partitions = listed->partitions,
                                  .partition_count = listed->partition_count,
                                  .total_partitions = listed->total_partitions,
                                  .needed_slice_count = listed->needed_slice_count,
                                  .item_count = listed->group_count};
}

static void make_group(struct stele_answer_memory *memory, const struct stele_response *response, size_t index,
                       int32_t node_id, void *out_item)
{
    const struct stele_listed_group *from = &response->body.list_groups.groups[index];
    *(struct stele_group_listing *)out_item =
        (struct stele_group_listing){.group_id = stele_answer_text(memory, from->group_id),
                                     .state = stele_client__group_state(from->state),
                                     .member_count = from->member_count,
                                     .offset_count = from->offset_count,
                                     .coordinator_id = node_id,
                                     .is_share = from->is_share};
}

static int compare_groups(const void *a, const void *b)
{
    const struct stele_group_listing *left = *(void *const *)a, *right = *(void *const *)b;
    return strcmp(left->group_id, right->group_id);
}

struct stele_result stele_group_list(struct stele_client *client, struct stele_group_listings **out_groups)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_groups);
    static const struct listing_kind kind = {.noun = "groups",
                                             .topic = "__consumer_offsets",
                                             .unsupported_text = STELE_NO_GROUPS_TEXT,
                                             .object_bytes = sizeof(struct stele_group_listings),
                                             .item_bytes = sizeof(struct stele_group_listing),
                                             .set_slice = set_slice,
                                             .read_slice = read_slice,
                                             .make_item = make_group,
                                             .compare = compare_groups};
    struct stele_request request = {.header.api = STELE_API_LIST_GROUPS};
    struct listing listing;
    struct stele_result result = stele_client__list(client, &kind, &request, &listing);
    if (result.code != 0)
        return result;
    *out_groups = listing.object;
    **out_groups =
        (struct stele_group_listings){listing.count, (const struct stele_group_listing *const *)listing.items};
    return result;
}

void stele_group_listings_free(struct stele_group_listings *groups)
{
    stele_answer_free(groups);
}
