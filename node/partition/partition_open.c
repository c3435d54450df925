#include "node/partition/partition_open.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "node/partition/clean_queue.h"
#include "node/partition/partition_integrity.h"
#include "node/partition/scrub_skipped.h"
#include "storage/dirs/log_dirs_journal.h"
#include "storage/log/log_warm.h"

#include <string.h>

enum { GUARD_UNRECORDED_COMPACTION_IS_SCANNED = 3465 };
enum { OPEN_RETRY_MS = 500, REPEATS_MAX = 20 };

static void open_next(struct stele_shard *shard);

static void open_home(struct stele_task *task)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(task, struct stele_partition, mailbox.open_task);
    partition->mailbox.open_done(partition->mailbox.open_arg, partition->mailbox.open_err);
}

static void tell_opened(struct stele_partition *partition)
{
    partition->opening.is_told = true;
    partition->mailbox.open_err = partition->opening.error.err;
    partition->mailbox.open_task.run = open_home;
    stele_shard_send(partition->shard, &partition->shard->node->shards[STELE_SHARD_CONTROL],
                     &partition->mailbox.open_task);
}

/* Where only what is synced is visible, what was visible before a crash is so again from the first moment on. Short
 * memory or space is no failure: the first flush comes later then. */
static enum stele_err sync_opened(struct stele_partition *partition, struct stele_vfs *vfs)
{
    struct stele_log *log = partition->opening.log;
    enum stele_err err = STELE_OK;
    if (!stele_log_config(log)->flush_before_ack || stele_log_end_offset(log) == stele_log_start_offset(log))
        return STELE_OK;
    if (stele_log_recovery_point(log) < stele_log_end_offset(log))
        err = stele_log_flush(log);
    if (err == STELE_OK && !partition->names.are_synced) {
        err = stele_partition__sync_names(vfs, partition);
        partition->names.are_synced = err == STELE_OK;
        if (err == STELE_OK)
            stele_log_directory_synced(log);
    }
    return stele_log_is_failed(log) || (err != STELE_NO_SPACE && err != STELE_NO_MEMORY) ? err : STELE_OK;
}

/* Since the directory was listed. The file of an unnamed partition is written when its names are synced. A clean start
 * leaves this to the periodic check of files. */
static bool has_lost_id(const struct stele_partition *partition, struct stele_env *env)
{
    struct stele_uuid topic_id;
    return partition->names.are_synced && !partition->open.was_clean &&
           stele_partition_metadata_read(env->vfs, env->mem, partition->path, &topic_id) == STELE_NOT_FOUND;
}

static void open_work(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, opening.job);
    struct stele_vfs *vfs = job->env->vfs;
    enum stele_err err = partition->opening.is_unmade ? vfs->ops->mkdir(vfs, partition->path) : STELE_OK;
    partition->opening.error.text[0] = 0;
    if (partition->opening.has_lost_files || partition->opening.sets_aside)
        err = stele_integrity_prepare_directory(partition, job->env);
    if (err == STELE_OK && partition->opening.sets_aside)
        err = stele_set_aside_run(job->env, partition->path, &partition->open.owner, &partition->opening.aside);
    partition->open.is_suspect = partition->open.is_suspect && !(err == STELE_OK && partition->opening.sets_aside);
    partition->opening.sets_aside = false; /* after an error, recovery completes it or finds the hole again */
    if ((err == STELE_OK || err == STELE_EXISTS) && !partition->open.was_open)
        err = stele_log_dirs_replay_late(partition->shard->node->log_dirs, job->env, partition->path,
                                         &partition->opening.error);
    if (err == STELE_OK || err == STELE_EXISTS)
        err = stele_log_open(&partition->open, &partition->opening.log, &partition->opening.report,
                             &partition->opening.error);
    if (err == STELE_OK) {
        stele_log_summarize(partition->opening.log);
        partition->opening.skipped = stele_skipped_range_open(partition, vfs);
        err = has_lost_id(partition, job->env) ? stele_integrity_restore_directory(partition, job->env) : STELE_OK;
        if (err == STELE_OK)
            err = sync_opened(partition, vfs);
        if (err != STELE_OK) { /* another try opens it anew */
            stele_log_free(partition->opening.log);
            partition->opening.log = NULL;
        }
    }
    partition->opening.error.err = err;
    partition->open.is_new = false; /* another try finds what this one left */
}

/* A file that the open had listed was gone or shorter, or one that it created was there. The same error again and again
 * has another cause, such as a dangling link. */
static bool have_files_changed(struct stele_opening *opening)
{
    const struct stele_error *error = &opening->error;
    const uint32_t crc = stele_crc32c(0, error->text, strlen(error->text));
    opening->repeats = crc == opening->error_crc ? opening->repeats + 1 : 0;
    opening->error_crc = crc;
    return (error->err == STELE_NOT_FOUND || error->err == STELE_END || error->err == STELE_EXISTS) &&
           opening->repeats < REPEATS_MAX;
}

/* Room or memory may be there again, or the files at rest: the partition stays OPENING, and who asked is told what
 * keeps it. */
static bool try_again(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    enum stele_err err = partition->opening.error.err;
    if (partition->state != STELE_PARTITION_OPENING)
        return false;
    if (have_files_changed(&partition->opening) && STELE_GUARD(641))
        partition->opening.has_lost_files = true;
    else if (err != STELE_NO_SPACE && err != STELE_NO_MEMORY)
        return false;
    stele_shard_arm(shard, &partition->opening.timer, stele_env_mono_ms(shard->env) + OPEN_RETRY_MS);
    return true;
}

static void start_opening(struct stele_partition *partition)
{
    if (!stele_partition__enter(partition)) {
        (void)stele_error_set(&partition->opening.error, STELE_NO_MEMORY, "memory ran out");
        partition->shard->node->dirs[partition->dir].has_failed_log = true; /* it is not found at the end */
        (void)try_again(partition);
        if (!partition->opening.is_told)
            tell_opened(partition);
        return;
    }
    partition->open.config = partition->config;
    partition->open.is_replicated = partition->replica.state.replicas.count - partition->replica.state.adding.count > 1;
    partition->opening.has_other_leader = stele_quarantine_has_other_leader(partition);
    partition->open.unclean_epoch = partition->replica.state.unclean_epoch;
    partition->open.is_start_imported = partition->open.layout == NULL && !partition->open.expected.is_known;
    partition->open.must_exist = partition->open.must_exist && stele_integrity_is_relied_on(partition);
    stele_partition__job_begin(partition);
    stele_list_push(&partition->shard->opening, &partition->opening.link);
    open_next(partition->shard);
}

/* The host remembers the faults of only so many partitions. That of the log directory stands in for one that it has
 * forgotten, unless the replica is offline without a failed file operation of its own. */
static bool is_denied(const struct stele_partition *partition)
{
    const struct stele_node_options *options = &partition->shard->node->options;
    const struct stele_disk_fault *faults = NULL;
    struct stele_arena arena;
    if (options->disk_faults == NULL || partition->dir < 0)
        return false;
    stele_arena_init(&arena, partition->shard->env->mem, STELE_MEM_NODE, 0);
    size_t count = options->disk_faults(options->arg, partition->dir, partition->name, &arena, &faults);
    if (count == 0 && partition->opening.error.err != STELE_OFFLINE)
        count = options->disk_faults(options->arg, partition->dir, NULL, &arena, &faults);
    const bool result = count > 0 && (faults[0].cause == STELE_DISK_DENIED || !STELE_GUARD(1614));
    stele_arena_deinit(&arena);
    return result;
}

bool stele_partition_was_denied(const struct stele_partition *partition)
{
    return partition->opening.was_denied;
}

static void open_failed(struct stele_partition *partition)
{
    const struct stele_error *error = &partition->opening.error;
    if (partition->state < STELE_PARTITION_OFFLINE && !partition->open.was_open && !partition->opening.has_lost_files)
        partition->opening.was_denied = is_denied(partition);
    stele_trace(partition->shard->env, STELE_TRACE_LOG_FAILED, partition->name,
                error->text[0] != 0 ? error->text : stele_err_text(error->err), 0, 0, error->err);
    stele_partition_fail(partition);
}

static void serve(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    partition->open.written_end = 0;
    partition->opening.has_kept_cache = partition->opening.has_lost_manifest = false;
    stele_partition__set_state(partition, STELE_PARTITION_OPEN);
    shard->is_changed = true;
    stele_partition__name(partition);
    stele_log_set_config(partition->log, &partition->config);
    stele_clean_queue_configured(partition);
    stele_replica__configured(partition);
    stele_replica__take_state(partition);
    stele_producer_budget_replayed(partition);
    stele_partition__advance(partition);
    stele_partition__arm_flush(partition);
    stele_partition__arm_unlink(partition);
    if (stele_log_dirs_is_low(shard->node->log_dirs, partition->dir))
        stele_partition__retain_soon(partition);
}

/* The next open scans the log from its first damage on, and so finds that again. */
static void drop_log(struct stele_partition *partition)
{
    struct stele_log *log = partition->log;
    if (log == NULL)
        return;
    int64_t offset = stele_log_damage_offset(log);
    partition->open.is_suspect = offset >= 0;
    for (int i = 0; i < stele_log_damaged_count(log); i++)
        offset = stele_min_i64(offset, stele_log_damaged(log, i)->segment_base);
    partition->open.suspect_offset = offset;
    stele_log_free(log);
    partition->log = NULL;
    partition->generation++;
}

static void retry_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, opening.timer);
    if (partition->state == STELE_PARTITION_OPENING && !partition->shard->is_stopping)
        start_opening(partition);
}

static void reopen(struct stele_partition *partition)
{
    drop_log(partition);
    stele_partition__set_state(partition, STELE_PARTITION_OPENING);
    if (!partition->shard->is_stopping)
        start_opening(partition);
}

void stele_partition__resume(struct stele_partition *partition)
{
    if (partition->state == STELE_PARTITION_DRAINING && partition->opening.has_lost_files) {
        drop_log(partition);
        stele_integrity_note_lost_files(partition);
        stele_partition__set_state(partition, STELE_PARTITION_QUARANTINED);
        return;
    }
    const enum stele_quarantine_exit way = partition->state == STELE_PARTITION_DRAINING
                                               ? STELE_QUARANTINE_REOPENS
                                               : stele_quarantine_leave(partition, &partition->opening.aside);
    partition->opening.sets_aside = way == STELE_QUARANTINE_SETS_ASIDE;
    if (way == STELE_QUARANTINE_SERVES)
        serve(partition);
    else if (way != STELE_QUARANTINE_STAYS)
        reopen(partition);
}

/* A replica that need not wait serves before the control shard hears of it. */
static void take_opened(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    stele_partition__take_log(partition, partition->opening.log);
    stele_scrubber_add_skipped(partition);
    partition->opening.log = NULL;
    partition->opening.repeats = 0;
    partition->open.must_exist = false;
    stele_integrity_check_imported_epoch(partition);
    partition->owner.has_hole = stele_partition__has_hole(partition);
    if (partition->log != NULL)
        stele_log_join_pool(partition->log, &shard->producers.pool);
    stele_integrity_check_opened(partition);
    if (!partition->quarantine.is_incomplete && !partition->owner.has_hole) {
        serve(partition);
        return;
    }
    stele_partition__set_state(partition, STELE_PARTITION_QUARANTINED);
    stele_quarantine_look(partition);
    stele_partition__resume(partition);
}

static void open_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, opening.job);
    struct stele_opening *opening = &partition->opening;
    struct stele_shard *shard = partition->shard;
    const bool is_missing =
        opening->error.err == STELE_NOT_FOUND && (partition->open.must_exist || !opening->has_lost_files);
    shard->opening_count--;
    if (partition->state == STELE_PARTITION_OFFLINE && opening->error.err == STELE_OK)
        (void)stele_error_set(&opening->error, STELE_OFFLINE, "its log directory failed meanwhile");
    if (partition->state == STELE_PARTITION_OPENING && (opening->error.err == STELE_OK || is_missing))
        take_opened(partition);
    else if (partition->state != STELE_PARTITION_REMOVED && !try_again(partition))
        open_failed(partition);
    if (!opening->is_told)
        tell_opened(partition);
    open_next(shard);
    stele_partition__name_others(shard);
    stele_partition__job_done(partition);
}

static void open_next(struct stele_shard *shard)
{
    while (!stele_list_is_empty(&shard->opening) && shard->opening_count < shard->node->limits.opening_max) {
        struct stele_partition *partition =
            STELE_CONTAINER_OF(shard->opening.next, struct stele_partition, opening.link);
        stele_list_remove(&partition->opening.link);
        shard->opening_count++;
        partition->opening.job = (struct stele_job){.work = open_work, .done = open_done};
        shard->env->ops->job(shard->env, &partition->opening.job);
    }
}

/* On the partition's shard. */
static void open_arrived(struct stele_task *task)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(task, struct stele_partition, mailbox.open_task);
    struct stele_shard *shard = partition->shard;
    if (shard->is_closed) {
        shard->node->dirs[partition->dir].has_failed_log = true; /* its names are not synced */
        stele_partition__set_state(partition, STELE_PARTITION_CLOSED);
        partition->opening.error.err = STELE_CANCELLED;
        tell_opened(partition);
        return;
    }
    if (partition->opening.error.err != STELE_OK) {
        (void)stele_partition__enter(partition); /* without memory it is unknown instead of offline */
        open_failed(partition);
        tell_opened(partition);
        return;
    }
    partition->open.env = shard->env;
    start_opening(partition);
}

void stele_partition__begin_opening(struct stele_partition *partition, const struct stele_partition_setup *setup)
{
    struct stele_opening *opening = &partition->opening;
    struct stele_shard *shard = partition->shard;
    partition->open = (struct stele_log_open){.dir = partition->path,
                                              .name = partition->name,
                                              .owner = {partition->key.number, partition->key.topic_id},
                                              .is_new = setup->is_made,
                                              .is_unnamed = setup->is_new,
                                              .was_clean = setup->was_clean,
                                              .recovery_point = setup->recovery_point,
                                              .log_start_offset = setup->log_start_offset,
                                              .high_watermark = setup->high_watermark,
                                              .expected = setup->expected,
                                              .layout = setup->layout,
                                              .must_exist = setup->must_exist};
    partition->points = (struct stele_points){.are_frozen = true,
                                              .told_recovery_point = setup->recovery_point,
                                              .told_log_start = setup->log_start_offset,
                                              .told_high_watermark =
                                                  stele_max_i64(setup->high_watermark, setup->expected.high_watermark)};
    if (setup->has_kept_cache && setup->state.replicas.count == 1) /* otherwise a lost tail is fetched again */
        partition->open.written_end = setup->expected.high_watermark;
    /* Nothing tells whether the compaction state is current, but a scan finds the gaps that it does not list. */
    partition->open.is_suspect = setup->has_lost_manifest && setup->config.cleanup_compact &&
                                 setup->state.replicas.count > 1 && STELE_GUARD(GUARD_UNRECORDED_COMPACTION_IS_SCANNED);
    if (setup->why_offline != NULL)
        (void)stele_error_set(&opening->error, STELE_OFFLINE, "%s", setup->why_offline);
    opening->is_unmade = setup->is_unmade;
    opening->has_kept_cache = setup->has_kept_cache;
    opening->has_lost_manifest = setup->has_lost_manifest;
    stele_list_init(&opening->link);
    stele_timer_init(&opening->timer, retry_fired);
    partition->mailbox.open_task.run = open_arrived;
    stele_shard_send(&shard->node->shards[STELE_SHARD_CONTROL], shard, &partition->mailbox.open_task);
}

void stele_partition__stop_opening(struct stele_partition *partition)
{
    stele_timer_cancel(partition->shard->wheel, &partition->opening.timer);
    if (stele_list_is_empty(&partition->opening.link))
        return;
    stele_list_remove(&partition->opening.link);
    stele_partition__name_others(partition->shard);
    stele_partition__job_done(partition);
}
