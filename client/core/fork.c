/* What a fork does to the parts of a client. The driver decides which process keeps them. */
#include "client/core/client_internal.h"

/* Visits every part. True: one of the visits returned true. */
static bool for_each_part(struct stele_client *client, bool (*visit)(struct stele_client_part *part))
{
    struct stele_list *const lists[] = {&client->producers, &client->consumers};
    bool is_any = false;
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++) {
        for (struct stele_list *at = lists[i]->next; at != lists[i]; at = at->next)
            is_any = visit(STELE_CONTAINER_OF(at, struct stele_client_part, link)) || is_any;
    }
    return is_any;
}

static bool lose(struct stele_client_part *part)
{
    if (part->forked != NULL && !part->is_unclaimed)
        part->forked(part);
    return true;
}

void stele_client__lose_to_fork(struct stele_client *client)
{
    (void)for_each_part(client, lose);
}

static bool unclaim(struct stele_client_part *part)
{
    part->is_unclaimed = part->is_transactional;
    return part->is_unclaimed;
}

bool stele_client__unclaim_transactions(struct stele_client *client)
{
    return for_each_part(client, unclaim);
}

static bool keep_unclaimed(struct stele_client_part *part)
{
    const bool was_unclaimed = part->is_unclaimed;
    part->is_unclaimed = false;
    return was_unclaimed;
}

static bool lose_unclaimed(struct stele_client_part *part)
{
    return keep_unclaimed(part) && lose(part);
}

void stele_client__settle_transactions(struct stele_client *client, bool keeps)
{
    (void)for_each_part(client, keeps ? keep_unclaimed : lose_unclaimed);
}

static bool hurry(struct stele_client_part *part)
{
    return part->hurry != NULL && !part->is_transactional && part->hurry(part);
}

bool stele_client__hurry(struct stele_client *client)
{
    return for_each_part(client, hurry);
}
