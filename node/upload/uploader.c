/* Invariants: uploader.h. */
#include "node/upload/uploader.h"

#include "base/check.h"
#include "node/core/bucket_claim.h"
#include "node/upload/uploader_struct.h"

#include <string.h>

enum {
    POLL_MS = 1000, /* while records wait, because appends and rolls tell the uploader nothing */
    BUSY_MS = 50,
    REFUSED_MS = 1000,
    GRACE_MS_MIN = 1000,
    DRAFT_PIECES = 2,           /* for each of the old chain, so that the draft catches up */
    TOMBSTONE_HOLD_MS = 600000, /* after a draft's piece */
};

/* Commits. */

static void propose(struct stele_upload_entry *entry, struct stele_partition *partition,
                    const struct stele_uploaded_log *log, struct stele_tier_record next)
{
    const struct stele_tier_record *tier = log->tier;
    STELE_ASSERT(!log->is_proposing && log->leader_epoch == entry->leader_epoch); /* invariant 1 */
    const struct stele_node_context *node = entry->uploader->shard->node;
    stele_upload_keep_superseded(log, &next);
    next.checked_offset = node->feature_level >= STELE_FEATURE_CHECKED_OFFSET ? log->checked_offset : 0;
    stele_upload_finish_record(log, node->feature_level >= STELE_FEATURE_BACKUP_HISTORY, &next);
    stele_sweep_note(entry->garbage.has_order && node->history_offset > 0 ? &entry->garbage.order : NULL, &next);
    if (next.end_offset < tier->end_offset)
        stele_upload__forget_loss(entry);
    if (stele_tier_has_pieces(&next) && (next.end_offset != tier->end_offset || next.head.nonce != tier->head.nonce))
        next.last_epoch = stele_uploaded_epoch_before(partition, next.end_offset);
    entry->proposed_version = tier->version + 1;
    entry->propose_ms = stele_upload__now(entry) + REFUSED_MS;
    if (stele_uploaded_propose(partition, &next) != STELE_OK || next.superseded_version < tier->superseded_version)
        entry->garbage.orphan_version = entry->proposed_version;
}

static void explain_lost_footer(const struct stele_chain_change *change, struct stele_bucket_call *call)
{
    char text[STELE_BUCKET_TEXT_BYTES];
    memcpy(text, call->text, sizeof(text));
    (void)stele_bucket_fail(
        call, call->cause,
        "%.240s; put the object back, or give up the records below offset %lld with stele topic trim", text,
        (long long)change->task.loading.end_offset);
}

/* Whether `change` has a record to propose. Otherwise its piece is kept in the draft. */
static bool finishes(struct stele_upload_entry *entry, struct stele_partition *partition,
                     const struct stele_uploaded_log *log, const struct stele_chain_change *change)
{
    struct stele_upload_draft *draft = &entry->draft;
    if (change->plan.seek != STELE_SEEK_NONE || !change->plan.is_new_chain)
        return true;
    const bool is_complete = stele_upload_is_complete(log, &change->next);
    if (is_complete && !stele_tier_has_pieces(&draft->chain))
        return true;
    draft->chain = is_complete ? (struct stele_tier_record){.version = 0} : change->next;
    draft->generation = change->generation;
    draft->version = change->base_version + 1;
    entry->garbage.orphan_version = draft->version; /* only an audit finds the pieces of both chains */
    stele_uploaded_hold_tombstones(partition, stele_upload__now(entry) + TOMBSTONE_HOLD_MS);
    return is_complete;
}

static void changed(struct stele_bucket_task *task)
{
    struct stele_chain_change *change = STELE_CONTAINER_OF(task, struct stele_chain_change, task);
    struct stele_upload_entry *entry = task->arg;
    struct stele_partition *partition = stele_uploaded_find(task->shard, &entry->key);
    const bool is_seek = change->plan.seek != STELE_SEEK_NONE;
    const bool is_of_draft = !is_seek && change->plan.is_new_chain;
    STELE_ASSERT(entry->turns[STELE_LANE_CHANGES].task == task && entry->leader_epoch == change->leader_epoch);
    bool is_proposed = false;
    if (partition != NULL && task->call.cause == STELE_BUCKET_OK) {
        const struct stele_uploaded_log log = stele_uploaded_log_of(partition);
        is_proposed = log.leader_epoch == change->leader_epoch && log.tier->version == change->base_version &&
                      !log.is_proposing && finishes(entry, partition, &log, change);
        if (is_proposed && is_of_draft)
            stele_upload__forget_loss(entry);
        if (is_proposed)
            propose(entry, partition, &log, change->next);
        if (is_proposed && task->head != NULL)
            stele_uploaded_note_head(partition, task->head);
    }
    if ((change->has_put && !is_proposed) || change->plan.seek == STELE_SEEK_HEAD)
        entry->garbage.orphan_version = change->base_version + 1;
    if (!task->is_cancelled)
        entry->grace_ms = GRACE_MS_MIN;
    entry->prefers_upload = is_seek; /* neither starves the other, whichever fails */
    if (task->has_lost_footer && !is_of_draft && !entry->is_broken && change->next.is_tiered)
        entry->garbage.check_ms = stele_upload__now(entry);
    if (task->has_lost_footer && !is_of_draft && !change->next.is_tiered) { /* its new chain would hide the loss */
        entry->garbage.loss =
            (struct stele_chain_loss){.offset = task->loading.base_offset, .end_offset = task->loading.end_offset};
        entry->garbage.has_loss = true;
    }
    entry->is_broken = (task->has_lost_footer && !is_of_draft) || (entry->is_broken && !is_proposed);
    if (task->has_lost_footer && is_of_draft)
        entry->draft.chain = (struct stele_tier_record){.version = 0};
    else if (task->has_lost_footer && change->next.is_tiered)
        explain_lost_footer(change, &task->call);
    stele_upload__end_turn(entry, STELE_LANE_CHANGES);
}

/* Changes of the chain. */

static void note_waiting(struct stele_upload_entry *entry, struct stele_partition *partition,
                         const struct stele_uploaded_log *log, const struct stele_upload_plan *plan)
{
    if (entry->mark_ms > 0 && log->tier->end_offset >= entry->mark_offset) {
        entry->waiting_ms = entry->mark_ms;
        entry->mark_ms = 0;
        entry->is_catching_up = false;
    }
    if (!plan->is_waiting) {
        entry->waiting_ms = entry->mark_ms = 0;
        entry->is_catching_up = false;
    } else if (entry->waiting_ms == 0) {
        entry->waiting_ms = stele_max_i64(stele_upload__now(entry), 1);
    }
    stele_uploaded_set_waiting(partition, entry->waiting_ms);
}

static bool is_inherited(const struct stele_node_context *node, const struct stele_tier_record *tier)
{
    const struct stele_uuid own = stele_bucket_piece_id(node->cluster_id, node->fork_id);
    return !stele_uuid_equal(&tier->first.cluster_id, &own);
}

static struct stele_upload_plan plan_for(struct stele_upload_entry *entry, const struct stele_uploaded_log *log)
{
    const int64_t waited_ms = entry->waiting_ms > 0 ? stele_upload__now(entry) - entry->waiting_ms : 0;
    struct stele_upload_draft *draft = &entry->draft;
    if (draft->generation != log->generation || !stele_upload_keeps_draft(log, &draft->chain))
        draft->chain = (struct stele_tier_record){.version = 0};
    const bool has_draft = stele_tier_has_pieces(&draft->chain);
    const struct stele_node_context *node = entry->uploader->shard->node;
    const struct stele_upload_memory memory = {
        .has_bucket = node->options.bucket != NULL,
        .is_overdue = entry->is_catching_up || waited_ms >= log->config->upload_interval_ms ||
                      (log->is_backed_up && log->tier->end_offset < entry->hurried_offset),
        .is_broken = entry->is_broken,
        .is_inherited = is_inherited(node, log->tier),
        .has_orphan = entry->garbage.orphan_version > log->tier->version,
        .may_append = draft->owed_pieces == 0,
        .draft = has_draft ? &draft->chain : NULL,
        .has_lost_draft = !has_draft && draft->version > log->tier->version,
        .loss = entry->garbage.has_loss ? &entry->garbage.loss : NULL,
        .may_record_loss = node->feature_level >= STELE_FEATURE_BACKUP_HISTORY};
    return stele_upload_plan(log, &memory);
}

/* A deletion must not wait for a bucket that hangs. The grace doubles, so that frequent ones do not starve uploads. */
static int64_t hurry_change(struct stele_upload_entry *entry, const struct stele_uploaded_log *log)
{
    struct stele_bucket_task *task = entry->turns[STELE_LANE_CHANGES].task;
    if (!log->tier->is_tiered || log->wanted_start <= log->tier->start_offset || task->is_cancelled)
        return INT64_MAX;
    if (stele_upload__now(entry) < entry->change_began_ms + entry->grace_ms)
        return entry->change_began_ms + entry->grace_ms;
    entry->grace_ms *= 2;
    stele_bucket_task_cancel(task);
    return INT64_MAX;
}

static void start_change(struct stele_upload_entry *entry, const struct stele_uploaded_log *log,
                         struct stele_upload_plan *plan)
{
    STELE_ASSERT(!log->is_proposing && !log->is_busy); /* invariant 1 */
    if (plan->uploads && entry->prefers_upload)
        plan->seek = STELE_SEEK_NONE;
    if (plan->seek == STELE_SEEK_NONE && plan->is_new_chain)
        entry->draft.owed_pieces -= entry->draft.owed_pieces > 0;
    else if (plan->seek == STELE_SEEK_NONE)
        entry->draft.owed_pieces = plan->is_replacing ? DRAFT_PIECES : 0;
    entry->change_began_ms = stele_upload__now(entry);
    if (plan->seek == STELE_SEEK_NONE && entry->mark_ms == 0) {
        entry->mark_offset = plan->bound;
        entry->mark_ms = stele_max_i64(entry->change_began_ms, 1);
    }
    struct stele_chain_change *change =
        stele_chain_change_new(entry->uploader->shard, &entry->key, log, plan, &entry->serial);
    stele_upload__run(entry, STELE_LANE_CHANGES, change != NULL ? &change->task : NULL, changed);
    if (change != NULL)
        stele_chain_change_start(change);
}

static int64_t commit(struct stele_upload_entry *entry, struct stele_partition *partition,
                      const struct stele_uploaded_log *log, const struct stele_tier_record *next)
{
    STELE_ASSERT(entry->turns[STELE_LANE_CHANGES].task == NULL); /* invariant 1 */
    if (entry->proposed_version <= log->tier->version || stele_upload__now(entry) >= entry->propose_ms)
        propose(entry, partition, log, *next);
    return entry->propose_ms;
}

/* Why the node cannot work with the bucket at all; NULL: it can. */
static const char *obstacle_of(const struct stele_node_context *node)
{
    if (node->options.bucket == NULL)
        return "this node has no bucket: set remote.storage.url on every node and restart it";
    return node->feature_level < STELE_FEATURE_TIERS
               ? "uploads need feature level 7: upgrade every node and run stele cluster level 7"
               : NULL;
}

/* Returns when to look again. */
static int64_t look_at_chain(struct stele_upload_entry *entry, struct stele_partition *partition,
                             const struct stele_uploaded_log *log)
{
    const struct stele_node_context *node = entry->uploader->shard->node;
    const int64_t now_ms = stele_upload__now(entry);
    if (entry->turns[STELE_LANE_CHANGES].task != NULL)
        return hurry_change(entry, log);
    if (log->is_proposing)
        return INT64_MAX;
    if (log->is_busy)
        return now_ms + BUSY_MS;
    struct stele_upload_plan plan = plan_for(entry, log);
    if (plan.commits && node->feature_level >= STELE_FEATURE_TIERS)
        return commit(entry, partition, log, &plan.next);
    if (log->owed_check_offset != 0 && log->owed_check_offset == entry->garbage.checked_offset) {
        stele_uploaded_note_checked(partition, log->owed_check_offset);
        return now_ms;
    }
    if (node->feature_level >= STELE_FEATURE_CHECKED_OFFSET && stele_tier_has_pieces(log->tier) &&
        log->checked_offset != log->tier->checked_offset)
        return commit(entry, partition, log, log->tier);
    note_waiting(entry, partition, log, &plan);
    plan = plan_for(entry, log);
    if (!plan.is_replacing)
        stele_uploaded_hold_tombstones(partition, 0);
    int64_t look_ms = INT64_MAX;
    if (plan.is_waiting || plan.commits || (log->lagged_offset < INT64_MAX && log->stable_offset > plan.from))
        look_ms = now_ms + POLL_MS;
    else
        stele_uploaded_watch(partition);
    if (plan.is_waiting && !plan.uploads)
        look_ms = stele_min_i64(look_ms,
                                stele_max_i64(entry->waiting_ms + log->config->upload_interval_ms, now_ms + BUSY_MS));
    if (obstacle_of(node) != NULL && (plan.commits || plan.is_waiting || plan.seek != STELE_SEEK_NONE))
        stele_upload__show(entry, partition, STELE_LANE_CHANGES, STELE_BUCKET_SETUP, obstacle_of(node));
    else if (!plan.uploads && plan.seek == STELE_SEEK_NONE)
        stele_upload__leave(entry, partition, STELE_LANE_CHANGES);
    else if (stele_upload__take_turn(entry, partition, STELE_LANE_CHANGES, &look_ms))
        start_change(entry, log, &plan);
    return look_ms;
}

/* Entries. */

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

static struct stele_upload_entry *table_find(const struct stele_uploader *uploader,
                                             const struct stele_partition_key *key)
{
    struct stele_upload_entry *entry = NULL;
    HASH_FIND(hh, uploader->entries, key, sizeof(*key), entry);
    return entry;
}

static bool table_add(struct stele_uploader *uploader, struct stele_upload_entry *entry)
{
    struct stele_mem *uthash_mem = uploader->shard->env->mem;
    HASH_ADD(hh, uploader->entries, key, sizeof(entry->key), entry);
    return entry->hh.tbl != NULL;
}

static void entry_free(struct stele_uploader *uploader, struct stele_upload_entry *entry)
{
    struct stele_mem *uthash_mem = uploader->shard->env->mem;
    HASH_DEL(uploader->entries, entry);
    for (int lane = 0; lane < STELE_UPLOAD_LANES; lane++) {
        STELE_ASSERT(entry->turns[lane].task == NULL || uploader->shard->node->is_freeing);
        stele_list_remove(&entry->turns[lane].link);
    }
    stele_timer_cancel(uploader->shard->wheel, &entry->timer);
    stele_mem_free(uthash_mem, entry);
}

#pragma GCC diagnostic pop

/* False: a task of the previous leadership must end first. */
static bool end_leadership(struct stele_upload_entry *entry)
{
    bool is_idle = true;
    for (int lane = 0; lane < STELE_UPLOAD_LANES; lane++) {
        if (entry->turns[lane].task != NULL)
            stele_bucket_task_cancel(entry->turns[lane].task);
        is_idle = is_idle && entry->turns[lane].task == NULL;
    }
    return is_idle;
}

static void begin_leadership(struct stele_upload_entry *entry, const struct stele_uploaded_log *log)
{
    STELE_ASSERT(entry->turns[STELE_LANE_CHANGES].task == NULL && entry->turns[STELE_LANE_SWEEPS].task == NULL);
    entry->leader_epoch = log->leader_epoch;
    entry->proposed_version = 0;
    entry->is_catching_up = true;
    entry->mark_ms = 0;
    entry->grace_ms = GRACE_MS_MIN;
    entry->hurried_offset = 0;
    stele_upload__begin_garbage(entry, log);
    entry->draft = (struct stele_upload_draft){.version = 0};
}

static void look(struct stele_upload_entry *entry)
{
    struct stele_shard *shard = entry->uploader->shard;
    if (stele_shard_is_stopped(shard))
        return;
    struct stele_partition *partition = stele_uploaded_find(shard, &entry->key);
    if (partition == NULL) {
        if (end_leadership(entry))
            entry_free(entry->uploader, entry);
        return;
    }
    const struct stele_uploaded_log log = stele_uploaded_log_of(partition);
    if (log.leader_epoch != entry->leader_epoch) {
        if (!end_leadership(entry))
            return;
        begin_leadership(entry, &log);
    }
    if (entry->is_hurried)
        entry->hurried_offset = log.end_offset;
    entry->is_hurried = false;
    stele_timer_cancel(shard->wheel, &entry->timer);
    int64_t look_ms = stele_upload__look_at_garbage(entry, partition, &log);
    look_ms = stele_min_i64(look_ms, look_at_chain(entry, partition, &log));
    if (look_ms < INT64_MAX && !stele_timer_is_armed(&entry->timer))
        stele_shard_arm(shard, &entry->timer, look_ms);
}

static void entry_fired(struct stele_timer *timer)
{
    look(STELE_CONTAINER_OF(timer, struct stele_upload_entry, timer));
}

/* Without memory, the next retention check tries again. */
static void partition_changed(struct stele_shard_service *service, const struct stele_partition_key *key)
{
    struct stele_uploader *uploader = STELE_CONTAINER_OF(service, struct stele_uploader, service);
    struct stele_env *env = uploader->shard->env;
    struct stele_upload_entry *entry = table_find(uploader, key);
    if (entry == NULL && stele_uploaded_is_wanted(uploader->shard, key)) {
        entry = stele_mem_alloc(env->mem, STELE_MEM_NODE, sizeof(*entry));
        if (entry == NULL)
            return;
        *entry = (struct stele_upload_entry){.key = *key, .uploader = uploader, .leader_epoch = -1};
        entry->serial = (uint32_t)(env->ops->random(env) >> 33); /* a copy of this node may reach the same epoch */
        stele_timer_init(&entry->timer, entry_fired);
        for (int lane = 0; lane < STELE_UPLOAD_LANES; lane++)
            stele_list_init(&entry->turns[lane].link);
        if (!table_add(uploader, entry)) {
            stele_mem_free(env->mem, entry);
            return;
        }
    }
    if (entry != NULL)
        stele_upload__wake(entry);
}

#ifdef STELE_DCHECKS
static void check_lane(const struct stele_uploader *uploader, enum stele_upload_lane lane)
{
    int running = 0;
    for (const struct stele_upload_entry *entry = uploader->entries; entry != NULL; entry = entry->hh.next) {
        const struct stele_upload_turn *turn = &entry->turns[lane];
        STELE_ASSERT(!turn->is_granted);
        STELE_ASSERT(turn->task == NULL || (turn->task->arg == entry && stele_list_is_empty(&turn->link)));
        running += turn->task != NULL;
    }
    STELE_ASSERT(running == uploader->queues[lane].running);
}
#endif

static void give_turns(struct stele_timer *timer)
{
    struct stele_uploader *uploader = STELE_CONTAINER_OF(timer, struct stele_uploader, timer);
    int64_t look_ms = INT64_MAX;
    for (enum stele_upload_lane lane = 0; lane < STELE_UPLOAD_LANES; lane++) {
        struct stele_upload_entry *entry;
        while ((entry = stele_upload__next_turn(uploader, lane, &look_ms)) != NULL) {
            const struct stele_partition_key key = entry->key;
            entry->turns[lane].is_granted = true;
            look(entry);
            if (table_find(uploader, &key) != NULL)
                entry->turns[lane].is_granted = false;
        }
#ifdef STELE_DCHECKS
        check_lane(uploader, lane);
#endif
    }
    if (look_ms < INT64_MAX && !stele_timer_is_armed(timer))
        stele_shard_arm(uploader->shard, timer, look_ms);
}

enum stele_err stele_uploader_new(struct stele_shard *shard)
{
    struct stele_uploader *uploader = stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*uploader));
    if (uploader == NULL)
        return STELE_NO_MEMORY;
    uploader->shard = shard;
    uploader->service =
        (struct stele_shard_service){.kind = &stele_upload_service_kind, .partition_changed = partition_changed};
    for (int lane = 0; lane < STELE_UPLOAD_LANES; lane++)
        stele_list_init(&uploader->queues[lane].waiting);
    stele_timer_init(&uploader->timer, give_turns);
    stele_shard_add_service(shard, &uploader->service);
    return STELE_OK;
}

void stele_uploader_signal(struct stele_shard *shard, unsigned signals)
{
    struct stele_shard_service *service = stele_shard_service(shard, &stele_upload_service_kind);
    if (service == NULL || stele_shard_is_stopped(shard))
        return;
    struct stele_uploader *uploader = STELE_CONTAINER_OF(service, struct stele_uploader, service);
    const bool retries = (signals & STELE_SIGNAL_RETRY) != 0 && uploader->queues[STELE_LANE_CHANGES].backoff_ms > 0;
    if (retries) {
        uploader->queues[STELE_LANE_CHANGES].open_ms = 0;
        stele_shard_arm(shard, &uploader->timer, stele_env_mono_ms(shard->env));
    }
    for (struct stele_upload_entry *entry = uploader->entries; entry != NULL; entry = entry->hh.next) {
        struct stele_upload_turn *turn = &entry->turns[STELE_LANE_CHANGES];
        if ((signals & (STELE_SIGNAL_UPLOAD | STELE_SIGNAL_CHECK | STELE_SIGNAL_LOOK)) != 0 ||
            (retries && turn->backoff_ms > 0) || ((signals & STELE_SIGNAL_SWEEP) != 0 && entry->garbage.is_waiting))
            stele_upload__wake(entry);
        entry->is_hurried = entry->is_hurried || (signals & STELE_SIGNAL_UPLOAD) != 0;
        if ((signals & STELE_SIGNAL_CHECK) != 0)
            entry->garbage.check_ms = 0;
        if (retries)
            turn->retry_ms = 0;
    }
}

void stele_uploader_free(struct stele_shard *shard)
{
    struct stele_shard_service *service = stele_shard_service(shard, &stele_upload_service_kind);
    if (service == NULL)
        return;
    struct stele_uploader *uploader = STELE_CONTAINER_OF(service, struct stele_uploader, service);
    stele_shard_remove_service(shard, service);
    while (uploader->entries != NULL)
        entry_free(uploader, uploader->entries);
    stele_timer_cancel(shard->wheel, &uploader->timer);
    stele_mem_free(shard->env->mem, uploader);
}
