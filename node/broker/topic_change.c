#include "node/broker/topic_change.h"

/* What lies on this node is open, or why not. */
static void opened(struct stele_reconcile_wait *wait)
{
    struct stele_topic_change *change = STELE_CONTAINER_OF(wait, struct stele_topic_change, wait);
    struct stele_topic_make *make = &change->make;
    struct stele_partition_key key = {.topic_id = make->topic_id};
    enum stele_err waits_for = STELE_OK;
    bool has_offline = false;
    for (key.number = make->first; key.number < make->partition_count; key.number++) {
        const struct stele_local *local = stele_reconcile_find(&change->broker->reconcile, &key);
        enum stele_err err = local != NULL && local->state == STELE_LOCAL_OPEN ? local->open_err : STELE_OK;
        if (err == STELE_NO_SPACE || err == STELE_NO_MEMORY)
            waits_for = err;
        else if (err != STELE_OK)
            has_offline = true;
    }
    stele_trace(change->broker->shard->env, make->is_growth ? STELE_TRACE_TOPIC_GREW : STELE_TRACE_TOPIC_CREATED,
                make->name, NULL, make->partition_count, 0, 0);
    change->is_unopened = has_offline || waits_for != STELE_OK;
    if (has_offline)
        (void)stele_error_set(&make->error, STELE_KAFKA_STORAGE_ERROR,
                              "the change is committed, but a new partition is offline; see the node's log");
    else if (waits_for != STELE_OK)
        (void)stele_error_set(&make->error, waits_for,
                              "the change is committed, but a new partition is waiting for disk space or memory; it "
                              "will come online by itself");
    change->done(change);
}

static void gone(struct stele_reconcile_wait *wait)
{
    struct stele_topic_change *change = STELE_CONTAINER_OF(wait, struct stele_topic_change, wait);
    change->done(change);
}

static void await(struct stele_topic_change *change, const struct stele_uuid *topic_id, int32_t first, int32_t end)
{
    change->wait.topic_id = *topic_id;
    change->wait.next = first;
    change->wait.end = end;
    change->wait.done = change->is_removal ? gone : opened;
    stele_reconcile_await(&change->broker->reconcile, &change->wait);
}

static void made(struct stele_topic_make *make)
{
    struct stele_topic_change *change = STELE_CONTAINER_OF(make, struct stele_topic_change, make);
    if (make->error.err != STELE_OK || make->validate_only)
        change->done(change);
    else
        await(change, &make->topic_id, make->first, make->partition_count);
}

static void removed(struct stele_topic_remove *remove)
{
    struct stele_topic_change *change = STELE_CONTAINER_OF(remove, struct stele_topic_change, remove);
    if (remove->error.err != STELE_OK)
        change->done(change);
    else
        await(change, &remove->topic_id, 0, remove->partition_count);
}

void stele_topic_change_begin(struct stele_topic_change *change, struct stele_broker *broker)
{
    change->broker = broker;
    change->wait.deadline_ms =
        change->timeout_ms > 0 ? stele_env_mono_ms(broker->shard->env) + change->timeout_ms : INT64_MAX;
    if (change->is_removal) {
        change->remove.active = broker->active;
        change->remove.done = removed;
        stele_topic_remove(&change->remove);
    } else {
        change->make.active = broker->active;
        change->make.done = made;
        stele_topic_make(&change->make);
    }
}

void stele_topic_change_drop(struct stele_topic_change *change)
{
    if (change->broker == NULL)
        return;
    stele_active_drop(change->is_removal ? &change->remove.turn : &change->make.own_turn);
    stele_reconcile_wait_drop(&change->wait);
}
