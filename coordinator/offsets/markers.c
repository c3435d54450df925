/* Transactional producers: which of their commits and markers may be appended. */
#include "base/check.h"
#include "base/guard.h"
#include "coordinator/offsets/pending.h"

#include <inttypes.h>

#undef uthash_malloc
#define uthash_malloc(bytes) stele_mem_raw(groups->mem, STELE_MEM_OFFSETS, (bytes))

static struct coord_producer *find(const struct stele_groups *groups, int64_t id)
{
    struct coord_producer *producer;
    HASH_FIND(hh, groups->producers, &id, sizeof id, producer);
    return producer;
}

/** Finds or adds it, and takes it out of the idle list. NULL: no memory. */
static struct coord_producer *acquire(struct stele_groups *groups, int64_t id)
{
    struct coord_producer *producer = find(groups, id);
    if (producer != NULL) {
        groups->idle_producer_count -= !stele_list_is_empty(&producer->idle_link);
        stele_list_remove(&producer->idle_link);
        return producer;
    }
    producer = stele_mem_alloc(groups->mem, STELE_MEM_OFFSETS, sizeof *producer);
    if (producer != NULL) {
        producer->id = id;
        producer->state = STELE_GROUP_NO_PRODUCER;
        stele_list_init(&producer->pending);
        stele_list_init(&producer->idle_link);
        HASH_ADD(hh, groups->producers, id, sizeof producer->id, producer);
        if (producer->hh.tbl != NULL)
            return producer;
    }
    groups->failure = STELE_NO_MEMORY;
    stele_mem_free(groups->mem, producer);
    return NULL;
}

static void forget(struct stele_groups *groups, struct coord_producer *producer)
{
    STELE_ASSERT(stele_list_is_empty(&producer->pending));
    groups->idle_producer_count -= !stele_list_is_empty(&producer->idle_link);
    stele_list_remove(&producer->idle_link);
    HASH_DELETE(hh, groups->producers, producer);
    stele_mem_free(groups->mem, producer);
}

static void make_idle(struct stele_groups *groups, struct coord_producer *producer)
{
    groups->idle_producer_count += stele_list_is_empty(&producer->idle_link);
    stele_list_remove(&producer->idle_link);
    stele_list_push(&groups->idle_producers, &producer->idle_link);
    producer->idle_since_ms = groups->now_ms;
}

static struct coord_producer *longest_idle(const struct stele_groups *groups)
{
    return STELE_CONTAINER_OF(groups->idle_producers.next, struct coord_producer, idle_link);
}

int64_t stele_coord_producers_deadline(const struct stele_groups *groups)
{
    return groups->idle_producer_count > 0 ? longest_idle(groups)->idle_since_ms + STELE_GROUP_PRODUCER_IDLE_MS
                                           : INT64_MAX;
}

void stele_coord_producers_expire(struct stele_groups *groups)
{
    while (groups->idle_producer_count > 0) {
        struct coord_producer *producer = longest_idle(groups);
        const bool is_due = stele_coord_producers_deadline(groups) <= groups->now_ms;
        const bool is_in_log = producer->end_offset <= groups->step->committed_offset || !STELE_GUARD(233);
        if (is_in_log && (is_due || groups->idle_producer_count > STELE_GROUP_IDLE_PRODUCERS_MAX)) {
            groups->forgotten_ms = stele_max_i64(groups->forgotten_ms, producer->idle_since_ms);
            forget(groups, producer);
        } else if (is_due) {
            make_idle(groups, producer);
        } else {
            break;
        }
    }
}

void stele_coord_producers_free(struct stele_groups *groups)
{
    while (groups->producers != NULL)
        forget(groups, groups->producers);
}

struct coord_producer *stele_coord_producer_write(struct stele_groups *groups, int64_t id, int16_t epoch,
                                                  struct stele_txn_ticket ticket, int64_t offset)
{
    struct coord_producer *producer = acquire(groups, id);
    if (producer == NULL)
        return NULL;
    producer->state.epoch = epoch;
    if (producer->state.txn_first_offset < 0)
        producer->state.txn_first_offset = offset;
    if (stele_txn_ticket_is_below(producer->admitted, ticket))
        producer->admitted = ticket;
    return producer;
}

enum stele_err stele_groups_replay_marker(struct stele_groups *groups, int64_t producer_id, bool is_commit)
{
    STELE_ASSERT(!groups->is_loaded);
    struct coord_producer *producer = find(groups, producer_id);
    if (producer != NULL) {
        stele_coord_pending_end(groups, producer, is_commit);
        forget(groups, producer);
    }
    return groups->failure;
}

/** What the log will know of the producer when it has every emitted record. `producer` may be NULL. */
static struct stele_group_producer state_of(const struct coord_producer *producer, struct stele_group_producer stored)
{
    if (!STELE_GUARD(234))
        stored = STELE_GROUP_NO_PRODUCER;
    if (producer == NULL)
        return stored;
    return (struct stele_group_producer){
        .epoch = (int16_t)stele_max_i64(producer->state.epoch, stored.epoch),
        .coordinator_epoch = (int32_t)stele_max_i64(producer->state.coordinator_epoch, stored.coordinator_epoch),
        .txn_first_offset = producer->state.txn_first_offset};
}

/** Emits a marker. Returns NULL if the step has failed. */
static struct coord_producer *end_transaction(struct stele_groups *groups, int64_t id, int16_t epoch,
                                              int32_t coordinator_epoch, bool is_commit)
{
    struct coord_producer *producer = coord_has_failed(groups) ? NULL : acquire(groups, id);
    if (producer == NULL)
        return NULL;
    groups->failure = groups->sink.emit_marker(groups->sink.arg, id, epoch, coordinator_epoch, is_commit);
    producer->state = (struct stele_group_producer){epoch, coordinator_epoch, -1};
    producer->end_offset = ++groups->end_offset;
    make_idle(groups, producer);
    stele_coord_pending_end(groups, producer, is_commit);
    return producer;
}

static void abort_hanging(struct stele_groups *groups, int64_t id, const struct stele_group_producer *state,
                          const char *why)
{
    end_transaction(groups, id, state->epoch, (int32_t)stele_max_i64(state->coordinator_epoch, 0), false);
    if (groups->sink.hanging_aborted != NULL && !coord_has_failed(groups))
        groups->sink.hanging_aborted(groups->sink.arg, id, state->txn_first_offset, why);
}

/* Commits. */

/** Whether the transaction may have ended since its coordinator admitted this partition. */
static bool is_outdated(const struct stele_groups *groups, const struct coord_producer *producer,
                        const struct stele_group_producer *state, const struct stele_group_admission *admission)
{
    return (producer != NULL && !stele_txn_ticket_is_below(producer->marked, admission->ticket) && STELE_GUARD(235)) ||
           (admission->ticket.coordinator_epoch < state->coordinator_epoch && STELE_GUARD(236)) ||
           (admission->requested_ms <= groups->forgotten_ms && STELE_GUARD(237));
}

enum stele_err stele_groups_commit_pending(struct stele_groups *groups, struct stele_group_step *step,
                                           const struct stele_group_admission *admission,
                                           struct stele_group_producer stored,
                                           const struct stele_offset_commit_request *request,
                                           struct stele_offset_commit_response *out_response)
{
    *out_response = (struct stele_offset_commit_response){.message = ""};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    const struct coord_producer *producer = find(groups, admission->producer_id);
    const struct stele_group_producer state = state_of(producer, stored);
    struct stele_error error = {0};
    if (admission->producer_epoch < state.epoch && STELE_GUARD(238))
        stele_error_set(&error, STELE_INVALID_PRODUCER_EPOCH,
                        "producer %" PRId64 " sent epoch %d and is fenced by epoch %d: a newer producer has its "
                        "transactional id, or the transaction has ended",
                        admission->producer_id, admission->producer_epoch, state.epoch);
    else if (is_outdated(groups, producer, &state, admission))
        stele_error_set(&error, STELE_COORDINATOR_LOAD_IN_PROGRESS,
                        "the transaction of producer %" PRId64 " may have ended since its coordinator was asked; retry",
                        admission->producer_id);
    if (error.err != STELE_OK) {
        stele_coord_respond(groups, &error, &out_response->err, &out_response->message);
        return stele_coord_end(groups, 0);
    }
    if (state.txn_first_offset >= 0 && state.epoch < admission->producer_epoch && STELE_GUARD(239))
        abort_hanging(groups, admission->producer_id, &state, "its coordinator has begun one with a higher epoch");
    return stele_coord_end(groups, stele_coord_commit(groups, request, admission, out_response));
}

/* Markers. */

struct stele_txn_ticket stele_groups_last_marker(const struct stele_groups *groups, int64_t producer_id)
{
    const struct coord_producer *producer = find(groups, producer_id);
    return producer != NULL ? producer->marked : (struct stele_txn_ticket){0};
}

static enum stele_err force_abort(struct stele_groups *groups, const struct stele_group_producer *state,
                                  const struct stele_txn_marker *marker)
{
    if (marker->is_commit || state->txn_first_offset < 0 || state->epoch != marker->producer_epoch ||
        (marker->txn_first_offset >= 0 && marker->txn_first_offset != state->txn_first_offset))
        return STELE_INVALID_TXN_STATE;
    /* The operator's coordinator epoch is not stored, because one that is too high would fence the coordinator. */
    abort_hanging(groups, marker->producer_id, state, "an operator has aborted it");
    return STELE_OK;
}

/** Whether it is a copy of a marker that has been emitted. */
static bool is_repeated(const struct coord_producer *producer, const struct stele_group_producer *state,
                        const struct stele_txn_marker *marker)
{
    if (marker->is_epoch_raised && state->txn_first_offset >= 0 && state->epoch == marker->producer_epoch &&
        STELE_GUARD(240))
        return true;
    return producer != NULL && (!stele_txn_ticket_is_below(producer->marked, marker->ticket) ||
                                (stele_txn_ticket_is_below(marker->ticket, producer->admitted) && STELE_GUARD(241)));
}

static enum stele_err mark(struct stele_groups *groups, const struct stele_txn_marker *marker,
                           struct stele_group_producer stored)
{
    struct coord_producer *producer = find(groups, marker->producer_id);
    const struct stele_group_producer state = state_of(producer, stored);
    if (marker->ticket.coordinator_epoch < state.coordinator_epoch && STELE_GUARD(242))
        return STELE_TRANSACTION_COORDINATOR_FENCED;
    if (marker->is_forced)
        return force_abort(groups, &state, marker);
    if (is_repeated(producer, &state, marker))
        return STELE_OK;
    if (marker->producer_epoch < state.epoch)
        return STELE_INVALID_PRODUCER_EPOCH;
    /* A commit raises the epoch by at most one, so this is not the marker's transaction. */
    if (marker->is_commit && state.txn_first_offset >= 0 && state.epoch < marker->producer_epoch - 1)
        abort_hanging(groups, marker->producer_id, &state, "its coordinator has committed one with a higher epoch");
    producer = end_transaction(groups, marker->producer_id, marker->producer_epoch, marker->ticket.coordinator_epoch,
                               marker->is_commit);
    if (producer != NULL)
        producer->marked = marker->ticket;
    return STELE_OK;
}

enum stele_err stele_groups_mark(struct stele_groups *groups, struct stele_group_step *step,
                                 const struct stele_txn_marker *marker, struct stele_group_producer stored,
                                 enum stele_err *out_err)
{
    *out_err = STELE_OK;
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    *out_err = mark(groups, marker, stored);
    stele_coord_producers_expire(groups);
    return stele_coord_end(groups, *out_err == STELE_OK ? groups->end_offset : 0);
}
