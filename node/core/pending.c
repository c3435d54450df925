#include "node/core/pending.h"

#include "base/check.h"
#include "node/core/shard.h"

static struct stele_pending *pending_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_pending, link);
}

void stele_pending_add(struct stele_shard *shard, struct stele_pending *pending)
{
    STELE_ASSERT(pending->shard == NULL);
    pending->shard = shard;
    shard->awaited_count += pending->is_awaited;
    stele_list_push(&shard->pending, &pending->link);
}

static void unlist(struct stele_pending *pending)
{
    pending->shard->awaited_count -= pending->is_awaited;
    pending->shard = NULL;
    stele_list_remove(&pending->link);
}

void stele_pending_end(struct stele_pending *pending)
{
    struct stele_shard *shard = pending->shard;
    if (shard == NULL)
        return;
    unlist(pending);
    if (pending->is_awaited)
        stele_shard_check_stopped(shard);
}

struct stele_pending *stele_pending_next(struct stele_shard *shard, struct stele_pending *previous,
                                         void (*stop)(struct stele_pending *pending))
{
    struct stele_list *at = previous != NULL ? previous->link.next : shard->pending.next;
    while (at != &shard->pending && pending_at(at)->stop != stop)
        at = at->next;
    return at != &shard->pending ? pending_at(at) : NULL;
}

/* gcc 15 does not see that unlist() takes `last` out of the shard's list again. */
#pragma GCC diagnostic push
#if __GNUC__ >= 12
#pragma GCC diagnostic ignored "-Wdangling-pointer"
#endif
/* An entry moves behind `last` before it is told, so no position in the list is kept across a callback. */
void stele_pending_stop_all(struct stele_shard *shard)
{
    struct stele_pending last = {.is_awaited = true};
    shard->is_stopping = true;
    stele_pending_add(shard, &last);
    while (shard->pending.next != &last.link) {
        struct stele_pending *pending = pending_at(shard->pending.next);
        stele_list_remove(&pending->link);
        stele_list_push(&shard->pending, &pending->link);
        if (pending->stop != NULL)
            pending->stop(pending);
    }
    unlist(&last);
}
#pragma GCC diagnostic pop

bool stele_pending_is_drained(const struct stele_shard *shard)
{
    return shard->awaited_count == 0;
}

void stele_pending_drop_all(struct stele_shard *shard)
{
    struct stele_list kept;
    stele_list_init(&kept);
    while (!stele_list_is_empty(&shard->pending)) {
        struct stele_pending *pending = pending_at(shard->pending.next);
        if (pending->drop == NULL) {
            stele_list_remove(&pending->link);
            stele_list_push(&kept, &pending->link);
        } else {
            unlist(pending);
            pending->drop(pending);
        }
    }
    stele_list_push(&kept, &shard->pending);
    stele_list_remove(&kept);
}
