/* Loads a window from its group's coordinator, and stores it there. One write is in flight, and has all of it. A write
 * may be repeated, so it survives a change of the coordinator. */
#include "base/check.h"
#include "base/guard.h"
#include "node/share/share_partition.h"

#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 10000 };

struct write {
    struct share_partition *partition;
    uint8_t bytes[]; /* the group id, and then the window */
};

static bool wants_retry(struct stele_routed_call *call, const struct stele_response *response)
{
    const struct stele_share_state_response *state = &response->body.share_state;
    if (stele_err_class(state->err) != STELE_CLASS_RETRIABLE)
        return false;
    (void)stele_error_set(&call->error, state->err, "%s", state->message);
    return true;
}

/* Clients retry NOT_LEADER_OR_FOLLOWER, and learn from it that their locks have ended. */
static void fail(struct share_partition *partition, enum stele_err err, const char *why)
{
    char text[STELE_SHARE_TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "cannot %s the share group's window: %.210s",
                   partition->state == SHARE_LOADING ? "load" : "store", why[0] != 0 ? why : stele_err_text(err));
    STELE_METRIC_ADD(partition->shard->env->metrics, share_window_errors, 1);
    stele_share_reset(partition, err == STELE_GROUP_ID_NOT_FOUND ? err : STELE_NOT_LEADER_OR_FOLLOWER, text);
}

/* A few stored bytes can stand for a large window. Each shard may have one whatever the budget, which sessions alone
 * can use up, so that the windows are worked off one after another. False: the load has failed. */
static bool admit_loaded(struct share_partition *partition, const struct stele_share_state_response *loaded)
{
    struct stele_env *env = partition->shard->env;
    struct stele_share_progress stored;
    char text[STELE_BUDGET_ERROR_BYTES];
    if (stele_budget_has_room(env->mem, STELE_BUDGET_SHARES, 0) || !STELE_GUARD(1407) ||
        !stele_share_stored_progress(loaded->start_offset, loaded->window, loaded->window_bytes, &stored) ||
        stored.end_offset - stored.start_offset - stored.finished_records <= STELE_SHARE_FIRST_CAPACITY ||
        (!stele_share_has_large_window(partition->shard) && STELE_GUARD(1411)))
        return true;
    stele_budget_note(env, STELE_BUDGET_SHARES, STELE_BUDGET_REFUSED, 1, partition->group_id);
    fail(partition, STELE_NO_MEMORY, stele_budget_error(env->mem, STELE_BUDGET_SHARES, text));
    return false;
}

static enum stele_err take_loaded(struct share_partition *partition, const struct stele_share_state_response *loaded)
{
    STELE_ASSERT(partition->window.counts[STELE_SHARE_ACQUIRED] == 0); /* guarantee 3 */
    const enum stele_err err =
        stele_share_window_load(&partition->window, loaded->start_offset, loaded->window, loaded->window_bytes);
    if (err == STELE_OK) {
        partition->version = loaded->version;
        partition->state = SHARE_VERIFYING;
        partition->start.offset = partition->end.offset = partition->held.offset = partition->latest_offset = -1;
    }
    return err;
}

static void written(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct share_partition *partition = ((struct write *)stele_routed_call_data(call))->partition;
    STELE_ASSERT(partition->state == SHARE_LOADING || share_is_loaded(partition));
    STELE_ASSERT(partition->writes_committed < partition->writes_sent);
    const struct stele_share_state_response *response = answer != NULL ? &answer->response->body.share_state : NULL;
    enum stele_err err = response != NULL ? response->err : call->error.err;
    const bool has_loaded = response != NULL && err == STELE_OK && partition->state == SHARE_LOADING;
    if (has_loaded && response->start_offset < 0) {
        stele_share_start(partition);
        return;
    }
    if (has_loaded && !admit_loaded(partition, response))
        return;
    if (has_loaded)
        err = take_loaded(partition, response);
    if (response == NULL || err != STELE_OK) {
        fail(partition, err, response != NULL ? response->message : call->error.text);
        return;
    }
    partition->writes_committed = partition->writes_sent;
    for (struct stele_list *at = partition->waiters.next, *next; at != &partition->waiters; at = next) {
        struct stele_share_op *op = share_op_at(at);
        next = at->next;
        if (op->awaited_write > partition->writes_committed && STELE_GUARD(1111))
            continue;
        stele_share_window_relock(&partition->window, op->result.ranges, op->result.range_count,
                                  stele_env_mono_ms(call->shard->env) + partition->config.lock_ms);
        stele_share_finish(op);
    }
    stele_share_turn_soon(partition);
}

/* With `version` 0 it is a load. */
static void send_write(struct share_partition *partition, int64_t version, int64_t start_offset)
{
    STELE_ASSERT(partition->store_calls.count == 0); /* one write is in flight */
    const size_t id_bytes = strlen(partition->group_id) + 1;
    struct stele_routed_call *call =
        stele_routed_call_new(partition->shard, STELE_MEM_COORDINATOR,
                              sizeof(struct write) + id_bytes + stele_share_window_bytes_max(&partition->window));
    if (call == NULL) {
        fail(partition, STELE_NO_MEMORY, "");
        return;
    }
    struct write *write = stele_routed_call_data(call);
    const char *group_id = memcpy(write->bytes, partition->group_id, id_bytes);
    uint8_t *window = write->bytes + id_bytes;
    write->partition = partition;
    partition->is_dirty = false;
    call->request.header.api = STELE_API_SHARE_STATE;
    call->request.body.share_state = (struct stele_share_state_request){
        .group_id = group_id,
        .topic_id = partition->key.topic_id,
        .partition = partition->key.number,
        .leader_epoch = partition->leader_epoch,
        .version = version,
        .sequence = ++partition->writes_sent,
        .start_offset = start_offset,
        .window = window,
        .window_bytes = version != 0 ? stele_share_window_store(&partition->window, window) : 0};
    call->target =
        (struct stele_target){.kind = STELE_TARGET_COORDINATOR, .topic = STELE_INTERNAL_OFFSETS, .key = group_id};
    call->lane = STELE_LANE_SHARE;
    call->timeout_ms = TIMEOUT_MS;
    call->wants_retry = wants_retry;
    call->done = written;
    stele_routed_call_send(call, &partition->store_calls);
}

void stele_share_store(struct share_partition *partition)
{
    STELE_ASSERT(share_is_loaded(partition));
    send_write(partition, partition->version, partition->window.start_offset);
}

void stele_share_load(struct share_partition *partition, int64_t start_offset)
{
    STELE_ASSERT(partition->state == SHARE_UNLOADED || partition->state == SHARE_STARTING);
    partition->state = SHARE_LOADING;
    send_write(partition, 0, start_offset);
}
