#include "node/partition/partition_remote.h"

#include "base/guard.h"
#include "node/partition/partition_struct.h"
#include "node/tier/tier_hints.h"
#include "storage/log/evicted.h"
#include "storage/log/log_tiered.h"

#include <string.h>

enum { LOOKUP_WAIT_US = 5000000, LOOKUP_TICK_MS = 250, LOG_PAUSE_MS = 60000, RETRIED_BYTES_MIN = 64 << 20 };

static void timer_fired(struct stele_timer *timer)
{
    stele_partition__retry_lookups(STELE_CONTAINER_OF(timer, struct stele_partition, remote.timer));
}

void stele_partition__init_remote(struct stele_partition *partition)
{
    stele_list_init(&partition->remote.lookups);
    stele_timer_init(&partition->remote.timer, timer_fired);
}

static void forget_failure(struct stele_partition *partition)
{
    stele_mem_free(partition->shard->env->mem, partition->remote.failure);
    partition->remote.failure = NULL;
}

void stele_partition__forget_missed_read(struct stele_partition *partition)
{
    const struct stele_remote_failure *failure = partition->remote.failure;
    if (failure != NULL && (failure->cause == STELE_BUCKET_NO_OBJECT || failure->cause == STELE_BUCKET_NO_BUCKET))
        forget_failure(partition);
}

void stele_partition__forget_hints(struct stele_partition *partition)
{
    stele_mem_free(partition->shard->env->mem, partition->remote.hints);
    partition->remote.hints = NULL;
}

void stele_partition__free_remote(struct stele_partition *partition)
{
    forget_failure(partition);
    stele_partition__forget_hints(partition);
}

/* NULL: no memory. */
static struct stele_tier_hints *hints_of(struct stele_partition *partition)
{
    struct stele_remote_part *part = &partition->remote;
    if (part->hints == NULL)
        part->hints = stele_mem_alloc(partition->shard->env->mem, STELE_MEM_NODE, sizeof(*part->hints));
    return part->hints;
}

void stele_partition__note_head(struct stele_partition *partition, const struct stele_piece_footer *head)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    if (tier->is_tiered && hints_of(partition) != NULL)
        stele_tier_hints_take_head(partition->remote.hints, head, tier->start_offset,
                                   stele_log_start_offset(partition->log));
}

static void note_outcome(struct stele_partition *partition, const struct stele_bucket_call *call)
{
    struct stele_env *env = partition->shard->env;
    struct stele_remote_failure *failure = partition->remote.failure;
    if (call->cause == STELE_BUCKET_OK) {
        if (failure != NULL && failure->pos == call->get.pos && strcmp(failure->key, call->key) == 0)
            forget_failure(partition);
        return;
    }
    if (failure == NULL)
        failure = partition->remote.failure = stele_mem_alloc(env->mem, STELE_MEM_NODE, sizeof(*failure));
    if (failure == NULL)
        return;
    failure->at_ms = stele_env_mono_ms(env);
    failure->cause = call->cause;
    failure->pos = call->get.pos;
    memcpy(failure->key, call->key, sizeof(failure->key));
    memcpy(failure->text, call->text, sizeof(failure->text));
    if (failure->at_ms < failure->log_due_ms)
        return;
    failure->log_due_ms = failure->at_ms + LOG_PAUSE_MS;
    stele_trace(env, STELE_TRACE_TIER_FAILED, partition->name, failure->text, 0, 0, 0);
}

static void loaded(struct stele_shard *shard, const struct stele_piece_owner *owner,
                   const struct stele_bucket_call *call)
{
    const struct stele_partition_key key = {.topic_id = owner->topic_id, .number = owner->partition};
    struct stele_partition *partition = stele_partition_find(shard, &key);
    if (partition == NULL)
        return;
    if (call != NULL)
        note_outcome(partition, call);
    partition->remote.load_count++;
    stele_partition__wake_reads(partition);
    stele_partition__report_load(partition);
    if (!stele_list_is_empty(&partition->remote.lookups))
        stele_shard_arm(shard, &partition->remote.timer, stele_env_mono_ms(shard->env));
    if (stele_timer_is_armed(&partition->remote.recall_timer))
        stele_shard_arm(shard, &partition->remote.recall_timer, stele_env_mono_ms(shard->env));
}

static struct stele_tier_chain chain_of(const struct stele_partition *partition)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    return (struct stele_tier_chain){.owner = {.topic_id = partition->key.topic_id, .partition = partition->key.number},
                                     .head = stele_tier_piece_ref(&tier->head),
                                     .start_offset = tier->start_offset,
                                     .end_offset =
                                         stele_min_i64(tier->end_offset, stele_log_start_offset(partition->log))};
}

bool stele_partition__is_remote(const struct stele_partition *partition, int64_t offset)
{
    return offset < stele_log_start_offset(partition->log) && offset >= stele_partition__start_offset(partition);
}

bool stele_partition__may_be_remote(const struct stele_partition *partition, int64_t offset)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    return partition->replica.role != STELE_REPLICA_LEADER && offset < stele_log_start_offset(partition->log) &&
           (tier->is_tiered ? offset >= tier->end_offset : stele_log_config_tiers(&partition->config)) &&
           STELE_GUARD(1036);
}

/* Reads. */

/* If the head is missing, the piece before it leads to the older records. */
static enum stele_tier_outcome read_chain(struct stele_partition *partition, struct stele_tier_cache *cache,
                                          const struct stele_tier_chain *chain, const struct stele_tier_read *wanted,
                                          struct stele_tier_records *out_records)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    struct stele_mem *mem = partition->shard->env->mem;
    enum stele_tier_outcome outcome = STELE_TIER_NONE;
    if (tier->lost_end_offset >= tier->end_offset && stele_tier_has_previous(tier) &&
        wanted->offset < tier->previous.end_offset) {
        struct stele_tier_chain older = *chain;
        older.head = stele_tier_piece_ref(&tier->previous);
        older.end_offset = stele_min_i64(chain->end_offset, tier->previous.end_offset);
        outcome = stele_tier_read(cache, mem, &older, wanted, out_records);
    }
    return outcome != STELE_TIER_NONE ? outcome : stele_tier_read(cache, mem, chain, wanted, out_records);
}

enum stele_err stele_partition__read_remote(struct stele_partition *partition, struct stele_read_op *read,
                                            int64_t bound)
{
    const struct stele_tier_chain chain = chain_of(partition);
    const struct stele_tier_read wanted = {.offset = read->offset,
                                           .max_bytes = read->max_bytes,
                                           .hides_resets = read->hides_resets,
                                           .wants_aborted = read->isolation == STELE_READ_COMMITTED};
    struct stele_tier_records records;
    if (read->offset >= chain.end_offset)
        return STELE_END;
    if (read->offset >= bound)
        return STELE_OK;
    if (read->skips_remote) {
        read->remote_wait = partition->remote.load_count + 1;
        return STELE_OK;
    }
    struct stele_tier_cache *cache = stele_tier_cache_of(partition->shard, loaded);
    const enum stele_tier_outcome outcome =
        cache != NULL ? read_chain(partition, cache, &chain, &wanted, &records) : STELE_TIER_FAILED;
    if (outcome == STELE_TIER_NONE) {
        read->offset = chain.end_offset;
        return STELE_END;
    }
    if (outcome != STELE_TIER_READY) {
        read->remote_wait = partition->remote.load_count + 1;
        if (outcome == STELE_TIER_WAITING)
            return STELE_OK;
        return STELE_GUARD(1037) ? STELE_KAFKA_STORAGE_ERROR : STELE_OFFSET_OUT_OF_RANGE;
    }
    read->remote = records.buf;
    read->slice = (struct stele_slice){.pos = (int64_t)records.pos,
                                       .bytes = records.bytes,
                                       .base_offset = records.base_offset,
                                       .first_bytes = records.first_bytes,
                                       .has_more = true};
    read->aborted = records.aborted;
    read->aborted_count = records.aborted_count;
    return STELE_OK;
}

/* Retries. */

/* NULL: it is not in the cache. With `window_bytes` it is only read ahead. */
static const struct stele_piece_footer *head_of(struct stele_partition *partition, int64_t window_bytes)
{
    const struct stele_tier_chain chain = chain_of(partition);
    const struct stele_tier_want want = {.purpose = STELE_TIER_FOR_HEAD, .window_bytes = window_bytes};
    struct stele_tier_cache *cache = stele_tier_cache_of(partition->shard, loaded);
    struct stele_tier_place head;
    return cache != NULL && stele_tier_cache_get(cache, &chain, &want, &head) == STELE_TIER_READY ? head.footer : NULL;
}

const struct stele_piece_footer *stele_partition__head_footer(struct stele_partition *partition)
{
    return head_of(partition, 0);
}

/* False if that is certain without the bucket. Before a promotion or a restore, the producers were another cluster's.
 */
static bool may_have_retried(const struct stele_partition *partition, int64_t below)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    const struct stele_log *log = partition->log;
    return tier->is_tiered && stele_tier_has_pieces(tier) &&
           stele_min_i64(below, stele_log_start_offset(log)) > tier->start_offset &&
           (tier->last_epoch < 0 || partition->replica.leader_epoch - tier->last_epoch < STELE_PROMOTION_EPOCH_GAP);
}

/* False: the piece was uploaded before the retry window, and so were all earlier ones. In case the
 * uploader's clock was wrong, the records' timestamps must agree unless they are in the future, and the end of the
 * chain always counts as recent. */
static bool is_recent(struct stele_partition *partition, const struct stele_tier_place *place)
{
    const struct stele_clock_reading clock = stele_partition__clock(partition);
    const int64_t since_ms = clock.expiry_ms - partition->shard->producers.pool.window_ms - STELE_CLOCK_TOLERANCE_MS;
    const int64_t until_ms = STELE_GUARD(1456) ? clock.timestamp_ms + STELE_CLOCK_TOLERANCE_MS : INT64_MAX;
    const struct stele_piece_entry *entry = &place->entry;
    return (entry->max_timestamp >= since_ms && entry->max_timestamp <= until_ms) ||
           entry->end_position >= stele_partition__tier(partition)->head.end_position - RETRIED_BYTES_MIN ||
           (place->upload_ms >= since_ms && STELE_GUARD(1450));
}

enum stele_err stele_partition__walk_older(void *ctx, int64_t below,
                                           void (*see)(void *arg, const struct stele_batch_header *header), void *arg,
                                           int64_t *out_from)
{
    struct stele_partition *partition = ctx;
    const struct stele_tier_chain chain = chain_of(partition);
    below = stele_min_i64(below, chain.end_offset);
    if (!may_have_retried(partition, below))
        return STELE_END;
    struct stele_tier_cache *cache = stele_tier_cache_of(partition->shard, loaded);
    const struct stele_tier_want want = {.purpose = STELE_TIER_FOR_BLOCK, .target.offset = below - 1};
    struct stele_tier_place place = {.footer = NULL};
    const enum stele_tier_outcome outcome =
        cache != NULL ? stele_tier_cache_get(cache, &chain, &want, &place) : STELE_TIER_FAILED;
    if (outcome == STELE_TIER_NONE ||
        (outcome != STELE_TIER_WAITING && place.footer != NULL && !is_recent(partition, &place)))
        return STELE_END;
    if (outcome != STELE_TIER_READY)
        return STELE_OPERATION_NOT_ATTEMPTED;
    *out_from = stele_tier_walk_back(cache, &chain, &place, below, see, arg);
    return STELE_OK;
}

bool stele_partition__lacks_producers(const struct stele_partition *partition)
{
    return stele_replica__leads(partition) && partition->mirror.state == STELE_MIRROR_NONE &&
           stele_evicted_has_unseen(stele_log_evicted(partition->log)) &&
           may_have_retried(partition, stele_producers_applied_from(stele_log_producers(partition->log)));
}

bool stele_partition__awaits_recall(struct stele_partition *partition, int64_t producer_id)
{
    if (partition->tier.record == NULL || producer_id == STELE_NO_PRODUCER_ID ||
        !stele_partition__lacks_producers(partition) ||
        stele_producers_has_sequence(stele_log_producers(partition->log), producer_id))
        return false;
    if (!stele_timer_is_armed(&partition->remote.recall_timer))
        stele_shard_arm(partition->shard, &partition->remote.recall_timer, stele_env_mono_ms(partition->shard->env));
    return STELE_GUARD(1300);
}

/* An open transaction is never uploaded, but a batch of an ended one can arrive late, within the next. */
bool stele_partition__older_batches(struct stele_partition *partition, struct stele_older_batches *out_older)
{
    if (!stele_partition__tier(partition)->is_tiered)
        return false;
    *out_older = (struct stele_older_batches){.walk = stele_partition__walk_older, .ctx = partition};
    return STELE_GUARD(1200);
}

/* Lookups. */

bool stele_partition__list_tiers(const struct stele_partition *partition, struct stele_list_op *list)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    const bool has_uploaded = tier->is_tiered && tier->end_offset > 0;
    const int64_t start_offset = stele_partition__start_offset(partition);
    int64_t offset = -1;
    if (list->timestamp == STELE_TIME_EARLIEST)
        offset = start_offset;
    else if (list->timestamp == STELE_TIME_EARLIEST_LOCAL)
        offset = stele_max_i64(start_offset, stele_log_start_offset(partition->log));
    else if (list->timestamp == STELE_TIME_LATEST_TIERED)
        offset = has_uploaded ? tier->end_offset - 1 : -1;
    else if (list->timestamp != STELE_TIME_EARLIEST_PENDING)
        return false;
    else if (tier->is_tiered || stele_log_config_tiers(&partition->config))
        offset = stele_max_i64(start_offset, has_uploaded ? tier->end_offset : 0);
    list->found = (struct stele_time_offset){.offset = offset, .timestamp = -1, .leader_epoch = -1};
    if (offset >= stele_log_start_offset(partition->log))
        list->found.leader_epoch = stele_epoch_cache_epoch_at(stele_log_epochs(partition->log), offset);
    else if (has_uploaded && offset == tier->end_offset - 1)
        list->found.leader_epoch = tier->last_epoch;
    return true;
}

static void step_lookup(struct stele_partition *partition, struct stele_list_op *list);

static void search_work(struct stele_job *job)
{
    stele_tier_time_work(job->env->mem, &STELE_CONTAINER_OF(job, struct stele_list_op, cold.job)->remote);
}

static void search_done(struct stele_job *job)
{
    struct stele_list_op *list = STELE_CONTAINER_OF(job, struct stele_list_op, cold.job);
    struct stele_partition *partition = list->op.partition;
    step_lookup(partition, list);
    stele_partition__job_done(partition);
}

static enum stele_tier_outcome search(struct stele_partition *partition, struct stele_list_op *list)
{
    const struct stele_tier_chain chain = chain_of(partition);
    if (!stele_partition__is_remote(partition, chain.start_offset)) /* deleted meanwhile */
        return STELE_TIER_NONE;
    struct stele_tier_cache *cache = stele_tier_cache_of(partition->shard, loaded);
    if (cache == NULL)
        return STELE_TIER_FAILED;
    const struct stele_piece_footer *head = head_of(partition, 1);
    if (head != NULL)
        stele_partition__note_head(partition, head);
    return stele_tier_time_step(cache, &chain, &list->remote);
}

static void step_lookup(struct stele_partition *partition, struct stele_list_op *list)
{
    struct stele_shard *shard = partition->shard;
    const enum stele_err err = stele_op__check(&list->op);
    const enum stele_tier_outcome outcome = err == STELE_OK ? search(partition, list) : STELE_TIER_FAILED;
    if (outcome == STELE_TIER_READY) {
        list->cold.job = (struct stele_job){.work = search_work, .done = search_done};
        stele_partition__run(partition, &list->cold.job);
        return;
    }
    if (outcome == STELE_TIER_WAITING &&
        stele_env_mono_us(shard->env) - list->op.sent_us < (list->wait_us > 0 ? list->wait_us : LOOKUP_WAIT_US)) {
        if (stele_list_is_empty(&partition->remote.lookups))
            stele_shard_arm(shard, &partition->remote.timer, stele_env_mono_ms(shard->env) + LOOKUP_TICK_MS);
        stele_list_push(&partition->remote.lookups, &list->op.link);
        return;
    }
    stele_tier_time_drop(&list->remote);
    list->query.found = list->remote.found;
    if (outcome == STELE_TIER_NONE)
        list->op.now(&list->op);
    else
        stele_op__finish(&list->op, err != STELE_OK ? err : STELE_KAFKA_STORAGE_ERROR);
}

/* Whether every record that only the bucket has is known to be too old for the lookup. */
static bool is_newer_than_bucket(const struct stele_partition *partition, const struct stele_list_op *list)
{
    const struct stele_tier_chain chain = chain_of(partition);
    const int64_t wanted = list->timestamp == STELE_TIME_MAX_TIMESTAMP ? list->query.found.timestamp : list->timestamp;
    return partition->remote.hints != NULL && STELE_GUARD(1185) &&
           wanted > stele_tier_hints_max_timestamp(partition->remote.hints, &chain.head, chain.end_offset);
}

void stele_partition__list_remote(struct stele_partition *partition, struct stele_list_op *list,
                                  void (*found)(struct stele_op *op))
{
    if (is_newer_than_bucket(partition, list)) {
        found(&list->op);
        return;
    }
    list->op.now = found;
    stele_tier_time_begin(&list->remote, list->timestamp, stele_log_start_offset(partition->log), &list->query.found);
    step_lookup(partition, list);
}

static void dated(struct stele_op *op)
{
    struct stele_list_op *list = STELE_CONTAINER_OF(op, struct stele_list_op, op);
    list->found = list->query.found;
    if (hints_of(op->partition) != NULL)
        stele_tier_hints_take_record(op->partition->remote.hints, list->offset, list->found.timestamp);
    stele_op__finish(op, STELE_OK);
}

static void date_now(struct stele_op *op)
{
    struct stele_partition *partition = op->partition;
    struct stele_list_op *list = STELE_CONTAINER_OF(op, struct stele_list_op, op);
    struct stele_tier_hints *hints = partition->remote.hints;
    stele_op__begin(op);
    list->found = (struct stele_time_offset){.offset = -1, .timestamp = -1, .leader_epoch = -1};
    const enum stele_err err = stele_op__check(op);
    if (err != STELE_OK ||
        (hints != NULL && stele_tier_hints_find_record(hints, list->offset, &list->found.timestamp)) ||
        list->wait_us < 0) {
        stele_op__finish(op, err);
        return;
    }
    op->now = dated;
    stele_tier_time_begin(&list->remote, 0, stele_log_start_offset(partition->log), &list->found);
    stele_tier_time_skip_to(&list->remote, list->offset);
    step_lookup(partition, list);
}

void stele_partition_date(struct stele_op *op)
{
    if (!stele_partition__wait_turn(op, date_now))
        date_now(op);
}

void stele_partition__retry_lookups(struct stele_partition *partition)
{
    struct stele_list waiting;
    stele_list_init(&waiting);
    stele_list_push(&partition->remote.lookups, &waiting); /* a lookup may join the partition's list again */
    stele_list_remove(&partition->remote.lookups);
    while (!stele_list_is_empty(&waiting)) {
        struct stele_list_op *list = STELE_CONTAINER_OF(waiting.next, struct stele_list_op, op.link);
        stele_list_remove(&list->op.link);
        step_lookup(partition, list);
    }
}
