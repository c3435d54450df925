#include "node/tier/tier_load.h"

#include "base/check.h"
#include "node/core/context.h"

_Static_assert((int)STELE_PIECE_KEY_BYTES <= (int)STELE_BUCKET_KEY_BYTES, "a piece's key fits a call");

static void verify(struct stele_job *job)
{
    struct stele_tier_load *load = STELE_CONTAINER_OF(job, struct stele_tier_load, job);
    struct stele_bucket_call *call = &load->call;
    const struct stele_buf *buf = load->buf;
    const enum stele_err err =
        load->blocks_of != NULL ? stele_piece_blocks_check(load->blocks_of, load->first_block, buf->bytes, buf->count)
                                : stele_piece_footer_read(job->env->mem, STELE_MEM_REMOTE, &load->owner, &load->ref,
                                                          buf->bytes, buf->count, &load->footer);
    if (err == STELE_NO_MEMORY)
        (void)stele_bucket_fail(call, STELE_BUCKET_LOCAL, "no memory for the footer of %s; raise memory.limit",
                                call->key);
    else if (err == STELE_UNSUPPORTED_VERSION)
        (void)stele_bucket_fail(call, STELE_BUCKET_OTHER, "%s was written by a newer release; upgrade this node",
                                call->key);
    else if (err != STELE_OK)
        (void)stele_bucket_fail(call, STELE_BUCKET_CORRUPT,
                                "%s has a CRC mismatch in the %zu bytes from position %lld; restore the object",
                                call->key, buf->count, (long long)call->get.pos);
}

static void end(struct stele_tier_load *load)
{
    struct stele_metrics *metrics = load->shard->env->metrics;
    if (load->call.cause == STELE_BUCKET_OK)
        STELE_METRIC_ADD(metrics, tier_read_bytes, load->bytes);
    else if (load->call.cause != STELE_BUCKET_CANCELLED)
        STELE_METRIC_ADD(metrics, tier_read_errors, 1);
    STELE_ASSERT(!load->has_ended);
    load->has_ended = true;
    load->done(load);
}

static void verified(struct stele_job *job)
{
    end(STELE_CONTAINER_OF(job, struct stele_tier_load, job));
}

static void got(struct stele_bucket_call *call)
{
    struct stele_tier_load *load = STELE_CONTAINER_OF(call, struct stele_tier_load, call);
    if (call->cause == STELE_BUCKET_OK && call->get.got != call->get.count)
        (void)stele_bucket_fail(call, STELE_BUCKET_CORRUPT, "%s is shorter than its %lld bytes; restore the object",
                                call->key, (long long)load->ref.data_bytes + load->ref.footer_bytes);
    if (call->cause != STELE_BUCKET_OK) {
        end(load);
        return;
    }
    load->buf->count = call->get.got;
    load->is_verifying = true;
    load->job = (struct stele_job){.work = verify, .done = verified};
    load->shard->env->ops->job(load->shard->env, &load->job);
}

struct stele_tier_load *stele_tier_load_start(struct stele_shard *shard, const struct stele_tier_load *wanted,
                                              struct stele_buf *buf)
{
    STELE_ASSERT(wanted->blocks_of != NULL ? wanted->first_block < wanted->blocks_of->block_count && wanted->bytes > 0
                                           : wanted->bytes == wanted->ref.footer_bytes);
    struct stele_env *env = shard->env;
    struct stele_tier_load *load = buf != NULL ? stele_mem_raw(env->mem, STELE_MEM_REMOTE, sizeof(*load)) : NULL;
    if (load == NULL) {
        stele_buf_unref(buf);
        return NULL;
    }
    *load = *wanted;
    load->shard = shard;
    load->buf = buf;
    load->call = (struct stele_bucket_call){
        .op = STELE_BUCKET_GET,
        .done = got,
        .get = {.pos = load->blocks_of != NULL ? load->blocks_of->blocks[load->first_block].pos : load->ref.data_bytes,
                .count = (size_t)load->bytes,
                .into = buf->bytes}};
    stele_piece_key(&load->owner, &load->ref, load->call.key);
    STELE_METRIC_ADD(env->metrics, tier_reads, 1);
    shard->node->options.bucket->start(shard->node->options.bucket, env, &load->call);
    return load;
}

void stele_tier_load_cancel(struct stele_tier_load *load)
{
    struct stele_bucket *bucket = load->shard->node->options.bucket;
    STELE_ASSERT(!load->has_ended);
    if (!load->is_verifying)
        bucket->cancel(bucket, &load->call);
}

void stele_tier_load_free(struct stele_tier_load *load)
{
    if (load == NULL)
        return;
    STELE_ASSERT(load->has_ended || load->shard->node->is_freeing);
    struct stele_mem *mem = load->shard->env->mem;
    stele_buf_unref(load->buf);
    stele_mem_free(mem, load->footer);
    stele_mem_free(mem, load);
}
