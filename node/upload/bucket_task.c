#include "node/upload/bucket_task.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "node/core/bucket_claim.h"
#include "node/core/bucket_marker.h"

static void release(struct stele_bucket_task *task)
{
    struct stele_mem *mem = task->shard->env->mem;
    if (task->release != NULL)
        task->release(task);
    stele_mem_free(mem, task->head);
    stele_mem_free(mem, task->leaf);
    stele_mem_free(mem, task->loaded);
}

static void stop(struct stele_pending *pending)
{
    stele_bucket_task_cancel(STELE_CONTAINER_OF(pending, struct stele_bucket_task, pending));
}

static void drop(struct stele_pending *pending)
{
    struct stele_bucket_task *task = STELE_CONTAINER_OF(pending, struct stele_bucket_task, pending);
    release(task);
    stele_mem_free(task->shard->env->mem, task);
}

struct stele_bucket_task *stele_bucket_task_new(struct stele_shard *shard, const struct stele_partition_key *key,
                                                size_t bytes)
{
    STELE_ASSERT(shard->node->options.bucket != NULL && !stele_shard_is_stopped(shard));
    struct stele_bucket_task *task = stele_mem_alloc(shard->env->mem, STELE_MEM_REPLICATION, bytes);
    if (task == NULL)
        return NULL;
    task->shard = shard;
    task->owner = (struct stele_piece_owner){.topic_id = key->topic_id, .partition = key->number};
    task->fork_id = shard->node->fork_id;
    task->cluster_id = stele_bucket_piece_id(shard->node->cluster_id, task->fork_id);
    task->pending = (struct stele_pending){.stop = stop, .drop = drop, .is_awaited = true};
    stele_pending_add(shard, &task->pending);
    return task;
}

void stele_bucket_task_cancel(struct stele_bucket_task *task)
{
    struct stele_bucket *bucket = task->shard->node->options.bucket;
    if (task->is_calling && !task->is_cancelled)
        bucket->cancel(bucket, &task->call);
    task->is_cancelled = true;
}

void stele_bucket_task_end(struct stele_bucket_task *task)
{
    STELE_ASSERT(!task->is_calling);
    task->done(task);
    release(task);
    stele_pending_end(&task->pending);
    stele_mem_free(task->shard->env->mem, task);
}

void stele_bucket_task_refuse(struct stele_bucket_task *task, enum stele_writer_state state)
{
    stele_bucket_refuse(&task->call, state);
    stele_bucket_task_end(task);
}

static void lose_footer(struct stele_bucket_task *task)
{
    stele_bucket_step *next = task->head == NULL ? task->lost_head : NULL;
    task->lost_head = NULL;
    task->has_lost_footer = next == NULL;
    stele_mem_free(task->shard->env->mem, task->loaded);
    task->loaded = NULL;
    (next != NULL ? next : stele_bucket_task_end)(task);
}

static void miss_footer(struct stele_bucket_task *task)
{
    stele_piece_key(&task->owner, &task->loading, task->call.key);
    (void)stele_bucket_fail(&task->call, STELE_BUCKET_NO_OBJECT, "%.150s lacks the object %s",
                            task->shard->node->options.bucket->url, task->call.key);
    lose_footer(task);
}

static void called(struct stele_bucket_call *call)
{
    struct stele_bucket_task *task = STELE_CONTAINER_OF(call, struct stele_bucket_task, call);
    STELE_ASSERT(task->is_calling);
    task->is_calling = false;
    if (call->get.into == &task->marker && task->marker_id != task->shard->node->marker_id && !task->is_cancelled) {
        stele_bucket_task_check(task, task->next); /* the marker was committed during the call */
        return;
    }
    if (call->get.into == &task->marker)
        stele_bucket_marker_explain(task->shard->node, call);
    if (task->is_cancelled || task->fork_id != task->shard->node->fork_id)
        (void)stele_bucket_fail(call, STELE_BUCKET_CANCELLED, "cancelled");
    if (call->cause == STELE_BUCKET_OK)
        task->next(task);
    else if (call->cause == STELE_BUCKET_NO_OBJECT && task->loaded != NULL && !STELE_GUARD(1281))
        miss_footer(task);
    else if (call->cause == STELE_BUCKET_NO_OBJECT && task->loaded != NULL)
        stele_bucket_task_check(task, miss_footer);
    else
        stele_bucket_task_end(task);
}

void stele_bucket_task_call(struct stele_bucket_task *task, stele_bucket_step *next)
{
    struct stele_bucket *bucket = task->shard->node->options.bucket;
    STELE_ASSERT(!task->is_calling && !task->is_cancelled);
    task->next = next;
    task->is_calling = true;
    task->call.done = called;
    bucket->start(bucket, task->shard->env, &task->call);
}

void stele_bucket_task_check(struct stele_bucket_task *task, stele_bucket_step *next)
{
    task->marker_id = task->shard->node->marker_id;
    task->call = stele_bucket_marker_read(task->shard->node, task->marker_id, &task->marker);
    stele_bucket_task_call(task, next);
}

/* The network may have damaged the bytes, so a footer is corrupt only if a second read returns the same ones. */
static void loaded(struct stele_bucket_task *task)
{
    struct stele_mem *mem = task->shard->env->mem;
    struct stele_piece_footer *footer = NULL;
    const enum stele_err err = stele_piece_footer_read(mem, STELE_MEM_REPLICATION, &task->owner, &task->loading,
                                                       task->loaded, task->call.get.got, &footer);
    const int64_t crc = err == STELE_CORRUPT ? stele_crc32c(0, task->loaded, task->call.get.got) : 0;
    if (err == STELE_CORRUPT && task->invalid_crc < 0 && STELE_GUARD(1940)) {
        task->invalid_crc = crc;
        stele_bucket_task_call(task, loaded);
        return;
    }
    stele_mem_free(mem, task->loaded);
    task->loaded = NULL;
    if (err == STELE_CORRUPT && task->invalid_crc >= 0 && task->invalid_crc != crc && STELE_GUARD(1941)) {
        (void)stele_bucket_fail(
            &task->call, STELE_BUCKET_OTHER,
            "two reads of %.150s returned different, invalid bytes; check the store and the network", task->call.key);
        stele_bucket_task_end(task);
        return;
    }
    if (err != STELE_OK) {
        (void)stele_bucket_fail(&task->call, err == STELE_NO_MEMORY ? STELE_BUCKET_LOCAL : STELE_BUCKET_CORRUPT,
                                "cannot read the footer of %s: %s", task->call.key, stele_err_text(err));
        (err == STELE_CORRUPT ? lose_footer : stele_bucket_task_end)(task);
        return;
    }
    struct stele_piece_footer **place = task->head == NULL ? &task->head : &task->leaf;
    stele_mem_free(mem, *place);
    *place = footer;
    task->after_load(task);
}

static void load(struct stele_bucket_task *task, const struct stele_piece_ref *ref, stele_bucket_step *next)
{
    STELE_ASSERT(task->loaded == NULL && ref->footer_bytes > 0 && ref->footer_bytes <= STELE_PIECE_FOOTER_BYTES_MAX);
    task->loading = *ref;
    task->invalid_crc = -1;
    task->after_load = next;
    task->loaded = stele_mem_raw(task->shard->env->mem, STELE_MEM_REPLICATION, (size_t)ref->footer_bytes);
    task->call = (struct stele_bucket_call){
        .op = STELE_BUCKET_GET,
        .get = {.pos = ref->data_bytes, .count = (size_t)ref->footer_bytes, .into = task->loaded}};
    stele_piece_key(&task->owner, ref, task->call.key);
    if (task->loaded != NULL) {
        stele_bucket_task_call(task, loaded);
        return;
    }
    (void)stele_bucket_fail(&task->call, STELE_BUCKET_LOCAL, "memory ran out");
    stele_bucket_task_end(task);
}

void stele_bucket_task_load_head(struct stele_bucket_task *task, stele_bucket_step *next)
{
    if (task->head == NULL)
        load(task, &task->head_ref, next);
    else
        next(task);
}

enum stele_piece_step stele_bucket_task_find(struct stele_bucket_task *task, struct stele_piece_target *target,
                                             struct stele_piece_entry *out_entry, stele_bucket_step *again)
{
    if (task->head == NULL) {
        load(task, &task->head_ref, again);
        return STELE_PIECE_DEEPER;
    }
    enum stele_piece_step step =
        task->leaf != NULL ? stele_piece_find(task->leaf, target, out_entry) : STELE_PIECE_NONE;
    if (step == STELE_PIECE_NONE)
        step = stele_piece_find(task->head, target, out_entry);
    if (step == STELE_PIECE_DEEPER)
        load(task, &out_entry->ref, again);
    return step;
}
