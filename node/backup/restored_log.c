#include "node/backup/restored_log.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/core/settings.h"
#include "proto/record_batch.h"
#include "storage/dirs/log_dirs.h"
#include "storage/files/log_state.h"
#include "storage/files/resync.h"
#include "storage/log/log_compaction.h"

enum { OPEN_FILES = 16, MAP_BYTES = 64 << 20, SEGMENT_BYTES_MAX = 1 << 30 };

static const struct stele_image_partition *partition_of(const struct stele_restored_log *restored)
{
    return &restored->topic->partitions[restored->number];
}

static struct stele_log_config config_of(const struct stele_restored_log *restored)
{
    const struct stele_image_settings *own = &restored->topic->settings;
    const struct stele_image_change *policy = stele_image_setting(&restored->image->cluster, "log.cleanup.policy");
    struct stele_log_config config;
    struct stele_error ignored;
    stele_log_config_default(&config);
    config.cleanup_compact = policy != NULL && strstr(policy->value, "compact") != NULL;
    if (stele_node_overlay_log_config(own->names, own->values, own->count, &config, &ignored) != STELE_OK)
        stele_log_config_default(&config);
    return config;
}

static enum stele_err open_log(struct stele_env *env, const char *dir, bool is_new, int64_t offset,
                               struct stele_log **out_log)
{
    struct stele_recovery_report report;
    struct stele_error error;
    struct stele_log_open open = {
        .env = env, .dir = dir, .name = "restore", .is_new = is_new, .log_start_offset = offset, .high_watermark = -1};
    stele_log_config_default(&open.config);
    open.config.segment_bytes = INT32_MAX; /* so that no run of batches is too large; roll_if_full rolls */
    open.config.segment_ms = INT64_MAX / 4;
    return stele_log_open(&open, out_log, &report, &error);
}

enum stele_err stele_restored_log_create_empty(struct stele_env *env, const char *dir, int64_t offset)
{
    struct stele_log *log = NULL;
    const enum stele_err err = open_log(env, dir, true, offset, &log);
    stele_log_free(log);
    return err;
}

static enum stele_err allow_gaps(struct stele_restored_log *restored)
{
    const struct stele_tier_record *tier = stele_tier_or_none(partition_of(restored)->tier);
    struct stele_compaction state = STELE_COMPACTION_NONE;
    state.gaps_below = stele_max_i64(restored->gaps_below, stele_min_i64(tier->gaps_below, tier->end_offset));
    state.tombstone_horizon = stele_min_i64(tier->tombstone_horizon, tier->end_offset);
    return state.gaps_below > 0 ? stele_log_compaction_set(restored->log, &state) : STELE_OK;
}

static enum stele_err open_at(struct stele_restored_log *restored, bool is_new, int64_t offset)
{
    STELE_ASSERT(restored->log == NULL && restored->cache == NULL);
    restored->cache = stele_file_cache_new(restored->env, OPEN_FILES, MAP_BYTES);
    const enum stele_err err = restored->cache != NULL
                                   ? open_log(restored->env, restored->dir, is_new, offset, &restored->log)
                                   : STELE_NO_MEMORY;
    if (err != STELE_OK)
        return err;
    stele_log_attach(restored->log, restored->cache);
    return allow_gaps(restored);
}

/* Syncing each segment and expiring producers bounds the open files and the memory. */
static enum stele_err roll_if_full(struct stele_restored_log *restored, size_t count)
{
    struct stele_log *log = restored->log;
    const int64_t bytes = stele_log_segment(log, stele_log_segment_count(log) - 1)->bytes;
    if (bytes == 0 || bytes + (int64_t)count <= stele_min_i64(config_of(restored).segment_bytes, SEGMENT_BYTES_MAX))
        return STELE_OK;
    const enum stele_err err = stele_log_roll(log, STELE_REASON_SIZE);
    stele_log_set_high_watermark(log, stele_log_end_offset(log));
    (void)stele_log_expire_producers(log, stele_env_wall_ms(restored->env));
    return err == STELE_OK ? stele_log_flush(log) : err;
}

static enum stele_err append(struct stele_restored_log *restored, uint8_t *bytes, size_t count)
{
    struct stele_appended appended;
    struct stele_append batches = {.count = count, .origin = STELE_ORIGIN_REPLICATION, .leader_epoch = INT32_MAX};
    batches.bytes = bytes;
    const enum stele_err err = stele_log_append(restored->log, &batches, &appended);
    return err == STELE_OK && appended.batches == 0 ? STELE_OFFSET_OUT_OF_RANGE : err;
}

enum stele_err stele_restored_log_append(struct stele_restored_log *restored, uint8_t *bytes, size_t count)
{
    STELE_ASSERT(count >= STELE_BATCH_HEADER_BYTES);
    const int64_t start =
        stele_max_i64(stele_backup_range_of(partition_of(restored)).start_offset, restored->gaps_below);
    enum stele_err err =
        restored->log == NULL ? open_at(restored, true, stele_min_i64(start, stele_get_i64(bytes))) : STELE_OK;
    if (err == STELE_OK && restored->is_stale)
        err = stele_log_restart_at(restored->log, restored->gaps_below);
    if (err == STELE_OK && restored->is_stale)
        err = allow_gaps(restored);
    restored->is_stale = false;
    if (err == STELE_OK)
        err = roll_if_full(restored, count);
    /* One append may take only the first of the batches. */
    for (size_t at = 0; at < count && err == STELE_OK;) {
        if (stele_get_i64(bytes + at) < stele_log_end_offset(restored->log))
            at += (size_t)stele_batch_size(bytes + at);
        else
            err = append(restored, bytes + at, count - at);
    }
    return err;
}

/* Transactions. */

static bool is_aborted(const struct stele_piece_footer *footer, const struct stele_producer_entry *producer)
{
    for (size_t i = 0; i < footer->aborted_count; i++) {
        const struct stele_aborted_txn *txn = &footer->aborted[i];
        if (txn->producer_id == producer->producer_id && txn->first_offset <= producer->last_offset &&
            txn->last_offset > producer->last_offset)
            return STELE_GUARD(966);
    }
    return false;
}

static enum stele_err append_marker(struct stele_restored_log *restored, const struct stele_producer_entry *producer,
                                    bool aborts, int32_t leader_epoch)
{
    const struct stele_control control = {aborts ? STELE_CONTROL_ABORT : STELE_CONTROL_COMMIT,
                                          (int32_t)stele_max_i64(producer->coordinator_epoch, 0)};
    uint8_t marker[STELE_MARKER_BYTES];
    stele_marker_encode(marker, producer->producer_id, producer->producer_epoch, &control, producer->timestamp);
    stele_batch_stamp(marker, stele_log_end_offset(restored->log), leader_epoch);
    restored->marker_count++;
    return append(restored, marker, sizeof(marker));
}

/* Those whose records stay in the bucket, so that the log does not know them. */
static enum stele_err end_tiered_transactions(struct stele_restored_log *restored,
                                              const struct stele_piece_footer *footer, int32_t leader_epoch)
{
    enum stele_err err = STELE_OK;
    for (size_t i = 0; i < footer->open_count && err == STELE_OK; i++) {
        const struct stele_producer_entry producer = {.producer_id = footer->open[i].producer_id,
                                                      .producer_epoch = footer->open[i].producer_epoch,
                                                      .timestamp = partition_of(restored)->tier->head.timestamp};
        err = append_marker(restored, &producer, footer->open[i].is_aborted, leader_epoch);
    }
    return err;
}

/* Appends markers as long as there are offsets below `end_offset`. */
static enum stele_err end_transactions(struct stele_restored_log *restored, const struct stele_piece_footer *footer,
                                       int64_t end_offset, int32_t leader_epoch)
{
    struct stele_log *log = restored->log;
    struct stele_producer_entry open;
    int64_t timestamp_ms = -1;
    enum stele_err err = STELE_OK;
    while (err == STELE_OK && stele_log_end_offset(log) < end_offset &&
           stele_producers_oldest_open(stele_log_producers(log), &open, &timestamp_ms) && STELE_GUARD(967))
        err = append_marker(restored, &open, is_aborted(footer, &open), leader_epoch);
    return err;
}

static bool has_open_transaction(const struct stele_log *log)
{
    struct stele_producer_entry open;
    int64_t timestamp_ms = -1;
    return stele_producers_oldest_open(stele_log_producers(log), &open, &timestamp_ms);
}

/* The offsets topic is written anew, because its commits are counted as they are lowered. */
enum stele_err stele_restored_log_resume(struct stele_restored_log *restored, int64_t *out_offset, int64_t *out_bytes)
{
    const struct stele_backup_range range = stele_backup_range_of(partition_of(restored));
    const bool is_downloaded = range.start_offset < range.end_offset && !partition_of(restored)->tier->is_tiered;
    const enum stele_err err =
        is_downloaded && !stele_backup_has_commits(restored->topic) ? open_at(restored, false, 0) : STELE_CORRUPT;
    struct stele_log *log = restored->log;
    if (err != STELE_OK && err != STELE_CORRUPT)
        return err;
    const int64_t end = err == STELE_OK ? stele_log_end_offset(log) : 0;
    if (end > range.start_offset && stele_log_bytes(log) > 0 && stele_log_start_offset(log) <= range.start_offset &&
        stele_log_damaged_count(log) == 0 && stele_log_aside(log)->count == 0 &&
        (end < range.end_offset || !has_open_transaction(log))) {
        restored->marker_count = stele_max_i64(end - range.end_offset, 0);
        *out_offset = stele_min_i64(end, range.end_offset) - 1;
        *out_bytes = stele_log_bytes(log);
        return STELE_OK;
    }
    stele_log_free(log);
    stele_file_cache_free(restored->cache);
    restored->log = NULL;
    restored->cache = NULL;
    return stele_log_dirs_empty_copy(restored->env, restored->dir);
}

enum stele_err stele_restored_log_lose(struct stele_restored_log *restored, int64_t end_offset,
                                       const struct stele_piece_footer *footer, bool *out_drops_all)
{
    struct stele_log *log = restored->log;
    STELE_ASSERT(end_offset > restored->gaps_below && (log == NULL || footer != NULL));
    restored->gaps_below = end_offset;
    *out_drops_all = false;
    if (log == NULL)
        return STELE_OK;
    const struct stele_tier_record *tier = partition_of(restored)->tier;
    const bool is_compacted = config_of(restored).cleanup_compact || tier->tombstone_horizon > 0;
    enum stele_err err =
        end_transactions(restored, footer, end_offset, stele_epoch_cache_latest(stele_log_epochs(log)));
    *out_drops_all = has_open_transaction(log);
    restored->is_stale = is_compacted && !*out_drops_all && STELE_GUARD(968);
    if (err == STELE_OK && *out_drops_all)
        err = stele_log_restart_at(log, end_offset);
    STELE_ASSERT(err != STELE_OK || !has_open_transaction(log)); /* invariant 1 */
    return err == STELE_OK ? allow_gaps(restored) : err;
}

/* As Kafka's cleaner leaves one. */
static enum stele_err append_empty_batch(struct stele_restored_log *restored, int64_t offset)
{
    const int64_t timestamp = partition_of(restored)->tier->head.timestamp;
    uint8_t batch[STELE_BATCH_HEADER_BYTES] = {0};
    stele_put_i32(batch + sizeof(int64_t), STELE_BATCH_HEADER_BYTES - STELE_BATCH_PREFIX_BYTES);
    batch[STELE_BATCH_POS_MAGIC] = 2;
    stele_put_i64(batch + STELE_BATCH_POS_MAX_TIMESTAMP - sizeof(int64_t), -1);
    stele_put_i64(batch + STELE_BATCH_POS_PRODUCER_ID, STELE_NO_PRODUCER_ID);
    stele_put_i16(batch + STELE_BATCH_POS_PRODUCER_EPOCH, -1);
    stele_put_i32(batch + STELE_BATCH_POS_BASE_SEQUENCE, STELE_NO_SEQUENCE);
    stele_batch_restamp_time(batch, sizeof(batch), 0, timestamp);
    stele_batch_stamp(batch, offset, stele_epoch_cache_latest(stele_log_epochs(restored->log)));
    return append(restored, batch, sizeof(batch));
}

enum stele_err stele_restored_log_finish(struct stele_restored_log *restored, const struct stele_piece_footer *footer,
                                         int64_t *out_end_offset)
{
    const struct stele_partition_state *state = &partition_of(restored)->state;
    const int64_t end = stele_backup_range_of(partition_of(restored)).end_offset;
    const bool appends_markers =
        state->mirror_state == STELE_MIRROR_NONE || state->mirror_state == STELE_MIRROR_PROMOTING;
    const bool has_tiered_txns = appends_markers && footer != NULL && footer->open_count > 0 &&
                                 partition_of(restored)->tier->is_tiered && STELE_GUARD(1182);
    /* The lost cluster had other batches at the markers' offsets, so they get an epoch that it never reached. */
    const int32_t marker_epoch = state->leader_epoch + STELE_PROMOTION_EPOCH_GAP;
    *out_end_offset = end;
    if (restored->log == NULL && !has_tiered_txns)
        return stele_restored_log_create_empty(restored->env, restored->dir, end);
    enum stele_err err = restored->log == NULL ? open_at(restored, true, end) : STELE_OK;
    if (err != STELE_OK)
        return err;
    struct stele_log *log = restored->log;
    if (stele_log_end_offset(log) < end)
        err = restored->gaps_below >= end && appends_markers && stele_log_bytes(log) > 0
                  ? append_empty_batch(restored, end - 1)
                  : stele_log_skip_to(log, end);
    if (err == STELE_OK && appends_markers && footer != NULL)
        err = has_tiered_txns ? end_tiered_transactions(restored, footer, marker_epoch)
                              : end_transactions(restored, footer, INT64_MAX, marker_epoch);
    STELE_ASSERT(err != STELE_OK || stele_log_end_offset(log) >= end);
    STELE_ASSERT(err != STELE_OK || !appends_markers || !has_open_transaction(log)); /* invariant 1 */
    *out_end_offset = stele_log_end_offset(log);
    stele_log_set_high_watermark(log, *out_end_offset);
    if (err == STELE_OK)
        err = stele_log_close(log);
    return err == STELE_OK ? stele_resync_file(restored->env, restored->dir, STELE_LOG_STATE_FILE) : err;
}

void stele_restored_log_deinit(struct stele_restored_log *restored)
{
    stele_log_free(restored->log);
    stele_file_cache_free(restored->cache);
    *restored = (struct stele_restored_log){.env = NULL};
}
