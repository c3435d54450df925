/* Moves a consumer from its partitions to a new assignment: tell the application what is revoked, commit, wait for the
 * commits, release those partitions, fetch the offsets of the new ones, and tell the application of them. Other
 * partitions are read throughout. A loss of all partitions ends this at any step. */
#include "client/group/group_internal.h"

/* The partitions are in `scratch`. */
static void tell(struct stele_group_consumer *consumer, int kind, size_t count, const char *reason)
{
    struct stele_rebalance event = {
        .kind = kind, .reason = reason, .partition_count = count, .partitions = consumer->scratch};
    /* A transaction that ends or begins inside the callback is not affected by the loss. */
    const uint64_t order = ++consumer->client->order;
    if (consumer->on_rebalance != NULL) {
        struct stele_client_suspension suspension;
        stele_client__due(consumer->client, 0); /* for the steps so far */
        stele_client__suspend(consumer->client, &suspension);
        consumer->on_rebalance(consumer->rebalance_arg, &event);
        stele_client__resume(consumer->client, &suspension);
    }
    if (kind == STELE_REBALANCE_ASSIGNED)
        consumer->is_first_target = false;
    else
        consumer->given_up_order = order;
}

static void take_news(struct stele_group_consumer *consumer)
{
    struct member_news news;
    stele_member__take_news(consumer->member, &news);
    consumer->failure = news.failure;
    consumer->may_have_target = true;
    if (news.notice.err != STELE_OK)
        consumer->notice = news.notice;
    if (news.loss.err == STELE_OK)
        return;
    size_t count = stele_group__list(consumer, SLOT_ACTIVE, NULL);
    if (count > 0)
        tell(consumer, STELE_REBALANCE_LOST, count, news.loss.text);
    stele_group__keep_only(consumer, NULL);
    consumer->step = STEP_IDLE;
    consumer->target = NULL;
    stele_member__dropped(consumer->member);
}

/* Returns how many partitions are outside of `target`. They keep their positions for the automatic commit. */
static size_t revoke(struct stele_group_consumer *consumer, const struct partition_set *target)
{
    size_t count = stele_group__list(consumer, SLOT_ACTIVE, target);
    if (count > 0)
        tell(consumer, STELE_REBALANCE_REVOKED, count, "");
    for (size_t i = 0; i < count; i++) {
        struct group_topic *topic = NULL;
        const struct stele_topic_offset *revoked = &consumer->scratch[i];
        stele_group__slot(consumer, revoked->topic, revoked->partition, &topic)->state = SLOT_REVOKED;
        stele_consumer__set_paused(topic->reader->assigned[revoked->partition], true);
    }
    return count;
}

void stele_group__revoke_all(struct stele_group_consumer *consumer)
{
    take_news(consumer);
    (void)revoke(consumer, NULL);
}

static void begin(struct stele_group_consumer *consumer)
{
    consumer->may_have_target = false;
    bool is_first = false;
    consumer->target = stele_member__take_target(consumer->member, &is_first);
    if (consumer->target == NULL)
        return;
    consumer->is_first_target = consumer->is_first_target || is_first;
    consumer->drain_serial = 0;
    consumer->step = revoke(consumer, consumer->target) > 0 ? STEP_COMMITTING : STEP_DRAINING;
}

/* An offset can be unstable until a transaction times out. That holds up neither other partitions nor the next
 * assignment. Its partition gets an event of its own later, because the event has to tell the committed offset. */
static enum stele_err fetch_or_start(struct stele_group_consumer *consumer)
{
    const bool is_waiting = stele_group__count(consumer, SLOT_FETCHING) > 0;
    if (is_waiting && consumer->unstable.err == STELE_OK)
        return stele_group__fetch_offsets(consumer);
    size_t count = stele_group__list(consumer, SLOT_FETCHED, NULL);
    stele_group__start_fetched(consumer);
    consumer->step = is_waiting ? STEP_FETCHING : STEP_IDLE;
    if (consumer->is_subscribed && (count > 0 || (consumer->is_first_target && !is_waiting)))
        tell(consumer, STELE_REBALANCE_ASSIGNED, count, "");
    if (is_waiting && consumer->is_subscribed && consumer->may_have_target)
        begin(consumer);
    return consumer->step == STEP_FETCHING && !consumer->is_fetch_queued ? stele_group__fetch_offsets(consumer)
                                                                         : STELE_OK;
}

static enum stele_err make_step(struct stele_group_consumer *consumer)
{
    switch (consumer->step) {
    case STEP_IDLE:
        begin(consumer);
        break;
    case STEP_COMMITTING:
        if (stele_group__auto_commit(consumer) != STELE_OK)
            return STELE_NO_MEMORY;
        consumer->drain_serial = consumer->next_serial;
        consumer->step = STEP_DRAINING;
        break;
    case STEP_DRAINING:
        stele_group__keep_only(consumer, consumer->target);
        stele_member__released(consumer->member);
        consumer->step = STEP_ADDING;
        break;
    case STEP_ADDING:
        if (stele_group__add(consumer, consumer->target) != STELE_OK)
            return STELE_NO_MEMORY;
        consumer->step = STEP_FETCHING;
        break;
    case STEP_FETCHING:
        return fetch_or_start(consumer);
    }
    return STELE_OK;
}

static bool has_news(const struct stele_group_consumer *consumer)
{
    return consumer->is_subscribed && stele_member__has_news(consumer->member);
}

static bool is_rewind_due(const struct stele_group_consumer *consumer)
{
    return consumer->has_rewound && !consumer->is_fetch_queued;
}

static enum stele_err fetch_for_rewind(struct stele_group_consumer *consumer)
{
    consumer->has_rewound = stele_group__count_needing_offsets(consumer) > 0;
    return consumer->has_rewound ? stele_group__fetch_offsets(consumer) : STELE_OK;
}

bool stele_group__is_rebalance_due(const struct stele_group_consumer *consumer)
{
    if (has_news(consumer) || is_rewind_due(consumer))
        return true;
    if (consumer->step == STEP_IDLE)
        return consumer->is_subscribed && consumer->may_have_target;
    if (consumer->step == STEP_DRAINING)
        return !stele_group__has_request_before(consumer, consumer->drain_serial);
    return consumer->step != STEP_FETCHING || !consumer->is_fetch_queued;
}

enum stele_err stele_group__rebalance(struct stele_group_consumer *consumer)
{
    enum stele_err err = STELE_OK;
    while (err == STELE_OK && stele_group__is_rebalance_due(consumer)) {
        if (has_news(consumer))
            take_news(consumer);
        else if (is_rewind_due(consumer))
            err = fetch_for_rewind(consumer);
        else
            err = make_step(consumer);
    }
    return err;
}
