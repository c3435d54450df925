/* One partition's response, from the source into the log. Invariants: fetch_struct.h and replication/mirror.h. */
#include "node/mirror/fetch/fetch_struct.h"
#include "proto/record_batch.h"
#include "storage/log/epoch_cache.h"

enum { BUSY_MS_FIRST = 2, BUSY_MS_MAX = 100, RETRY_MS_FIRST = 20, RETRY_MS_MAX = 1000, STOPPED_MS = 10000 };
enum { FULL_DISK_FETCH_MS = 10000 };

static struct stele_partition *partition_of(const struct stele_fetch_entry *entry)
{
    return stele_mirrored_find(entry->topic->feed->shard, &entry->key);
}

static int32_t wait_briefly(struct stele_fetch_entry *entry)
{
    return stele_fetch__back_off(&entry->backoff_ms, BUSY_MS_FIRST, BUSY_MS_MAX);
}

static int32_t retry(struct stele_fetch_entry *entry)
{
    return stele_fetch__back_off(&entry->backoff_ms, RETRY_MS_FIRST, RETRY_MS_MAX);
}

int32_t stele_fetch__fail(struct stele_fetch_entry *entry, int16_t error_code)
{
    entry->source_error = error_code;
    stele_fetch__mark_stale(entry->topic);
    return retry(entry);
}

/* The source may have deleted the records that fill the disk. So the entry still fetches now and then, for its start.
 */
static bool asks_for_start(const struct stele_fetch_entry *entry, const struct stele_mirrored_log *local)
{
    return (local->obstacle == STELE_MIRRORED_DISK_FULL || local->obstacle == STELE_MIRRORED_FOLLOWER_FULL) &&
           local->log.start_offset < local->high_watermark &&
           stele_fetch__now(entry->topic->feed) >= entry->start_due_ms;
}

/* 0 if the entry may fetch now, otherwise for how long it rests. */
static int32_t read_log(struct stele_fetch_entry *entry, struct stele_mirrored_log *out_local)
{
    const struct stele_partition *partition = partition_of(entry);
    if (partition == NULL)
        return wait_briefly(entry);
    *out_local = stele_mirrored_log_of(partition);
    if (out_local->state != STELE_MIRROR_COPYING || out_local->log.leader_epoch != entry->leader_epoch ||
        out_local->obstacle == STELE_MIRRORED_BUSY)
        return wait_briefly(entry);
    return out_local->obstacle == STELE_MIRRORED_FREE || asks_for_start(entry, out_local) ? 0 : retry(entry);
}

int32_t stele_fetch__ticket(struct stele_fetch_entry *entry, struct stele_copy_ticket *out_ticket)
{
    struct stele_mirrored_log local;
    const int32_t rest_ms = read_log(entry, &local);
    if (rest_ms == 0)
        *out_ticket = stele_copy_ticket(&entry->copy, &local.log);
    return rest_ms;
}

bool stele_fetch__raise_start(struct stele_fetch_entry *entry)
{
    struct stele_partition *partition = entry->copy.start_to_raise > 0 ? partition_of(entry) : NULL;
    if (partition == NULL)
        return true;
    const struct stele_mirrored_log local = stele_mirrored_log_of(partition);
    if (local.state == STELE_MIRROR_COPYING && local.unclean_epoch <= entry->leader_epoch &&
        !stele_mirrored_raise_start(partition, entry->copy.start_to_raise))
        return false;
    entry->copy.start_to_raise = 0;
    return true;
}

/* A broker stamps a control batch, so whatever follows it is younger. That lets a fail-back pass the gaps of a side
 * that was promoted below feature level 7, which may name no tombstone horizon. */
static void note_control(struct stele_fetch_entry *entry, const struct stele_batch_header *header,
                         const struct stele_copy_log *log, const struct stele_copy_records *records)
{
    const bool lacks_nothing_before = records->base_offset == log->end_offset && records->gaps_below == 0;
    if ((header->attributes & STELE_BATCH_CONTROL) != 0 && log->delete_retention_ms >= 0 && lacks_nothing_before &&
        header->max_timestamp > 0)
        (void)stele_copy_vouched(&entry->copy, stele_fetch__monotonic(entry->topic->feed, header->max_timestamp),
                                 false);
}

/* Returns the bytes of the batches that may be appended. The last batch of a response may be cut off. */
static size_t take_batches(struct stele_fetch_entry *entry, const struct stele_copy_ticket *ticket,
                           const struct stele_copy_log *log, const struct kafka_records *in,
                           struct stele_copy_records *records)
{
    size_t at = 0;
    while (in->count - at > STELE_BATCH_POS_MAGIC) {
        struct stele_batch_header header;
        const uint8_t *batch = in->at + at;
        const int64_t bytes = stele_batch_size(batch);
        if (batch[STELE_BATCH_POS_MAGIC] < STELE_BATCH_MAGIC) {
            records->refusal = STELE_COPY_OLD_FORMAT;
            break;
        }
        if (bytes >= STELE_BATCH_HEADER_BYTES && (uint64_t)bytes > in->count - at)
            break;
        if (bytes < STELE_BATCH_HEADER_BYTES || stele_batch_check(batch, (size_t)bytes, &header) != STELE_OK ||
            header.last_offset_delta < 0 || header.base_offset > INT64_MAX - UINT32_MAX) {
            records->refusal = STELE_COPY_CORRUPT;
            break;
        }
        if (header.partition_leader_epoch ==
            STELE_EPOCH_NONE) { /* no CRC covers it, and nobody else reads the buffer */
            header.partition_leader_epoch = stele_copy_missing_epoch(ticket, log, records);
            stele_batch_stamp((uint8_t *)(uintptr_t)batch, header.base_offset, header.partition_leader_epoch);
        }
        const struct stele_copy_batch offered = {header.base_offset, header.base_offset + header.last_offset_delta + 1,
                                                 header.partition_leader_epoch, header.record_count};
        if (!stele_copy_takes(ticket, log, &offered, records))
            break;
        note_control(entry, &header, log, records);
        at += (size_t)bytes;
    }
    return at;
}

static void report_skipped(const struct stele_fetch_entry *entry, const struct stele_mirrored_log *local,
                           const struct stele_copy_update *update)
{
    struct stele_env *env = entry->topic->feed->shard->env;
    STELE_METRIC_ADD(env->metrics, mirror_skipped, update->skipped_to - update->skipped_from);
    stele_trace(env, STELE_TRACE_MIRROR_SKIPPED, local->name,
                "the copy continues after them, without its earlier records", update->skipped_from, update->skipped_to,
                0);
}

static int32_t report_stop(struct stele_fetch_entry *entry, const struct stele_mirrored_log *local, bool is_new)
{
    struct stele_error why;
    if (is_new)
        stele_trace(entry->topic->feed->shard->env, STELE_TRACE_MIRROR_STOPPED, local->name,
                    stele_fetch__explain_stop(entry, &why), local->log.end_offset, 0, 0);
    return STOPPED_MS;
}

static int32_t extended(struct stele_fetch_entry *entry, const struct stele_mirrored_log *local, enum stele_err err,
                        int64_t end_offset, const struct stele_copy_response *response)
{
    if (err == STELE_INVALID_RECORD || err == STELE_CORRUPT_MESSAGE || err == STELE_TOO_LARGE) {
        stele_copy_reject(&entry->copy); /* its CRC is valid, but its control record is not */
        return report_stop(entry, local, true);
    }
    entry->local_err = err;
    if (err != STELE_OK)
        return retry(entry);
    /* Kafka reads its high watermark before the records. */
    stele_copy_heard(&entry->copy, end_offset, stele_max_i64(response->high_watermark, end_offset), response->now_ms);
    entry->heard_end_offset = end_offset;
    entry->is_heard = true;
    entry->backoff_ms = 0;
    return 0;
}

static int32_t step(struct stele_fetch_entry *entry, const struct stele_mirrored_log *local,
                    const struct stele_copy_response *response, const struct kafka_records *batches)
{
    struct stele_partition *partition = partition_of(entry);
    const enum stele_copy_stop was = entry->copy.stop;
    const struct stele_copy_update update = stele_copy_step(&entry->copy, &local->log, response);
    entry->source_error = 0;
    entry->local_err = STELE_OK;
    entry->awaited_epoch = 0;
    if (update.skipped_to > update.skipped_from)
        report_skipped(entry, local, &update);
    switch (update.action) {
    case STELE_COPY_FETCH:
        if (response->is_out_of_range || entry->ticket.is_probe || stele_epoch_end_is_known(&entry->copy.probe))
            return 0;
        entry->heard_end_offset = local->log.end_offset;
        entry->is_heard = true;
        return 0;
    case STELE_COPY_APPEND:
        return extended(entry, local, stele_mirrored_append(partition, batches->at, batches->count),
                        response->records.end_offset, response);
    case STELE_COPY_STORE_GAPS:
        stele_mirrored_store_gaps(partition, update.offset);
        return wait_briefly(entry);
    case STELE_COPY_RESTART:
        stele_mirrored_restart(partition, update.offset);
        return wait_briefly(entry);
    case STELE_COPY_RAISE_EPOCH:
        entry->awaited_epoch = response->records.refused_epoch;
        stele_mirrored_report_epoch(partition, response->records.refused_epoch);
        return RETRY_MS_MAX / 2; /* the new epoch ends the rest */
    case STELE_COPY_RETRY:
        return stele_fetch__fail(
            entry, stele_err_wire(response->is_out_of_range ? STELE_OFFSET_OUT_OF_RANGE : STELE_CORRUPT_MESSAGE));
    case STELE_COPY_STOP:
        break;
    }
    stele_fetch__mark_stale(entry->topic);
    return report_stop(entry, local, entry->copy.stop != was);
}

int32_t stele_fetch__take(struct stele_fetch_entry *entry, const struct kafka_fetch_response_partitions *in,
                          int64_t at_ms)
{
    struct stele_mirrored_log local;
    const int32_t rest_ms = read_log(entry, &local);
    if (rest_ms > 0)
        return rest_ms;
    struct stele_partition *partition = partition_of(entry);
    const struct stele_copy_ticket ticket = stele_copy_ticket(&entry->copy, &local.log);
    if (!stele_copy_ticket_equal(&ticket, &entry->ticket))
        return wait_briefly(entry);
    struct stele_copy_response response = {.now_ms = at_ms,
                                           .is_out_of_range = in->error_code != 0,
                                           .is_promoted_since = (int64_t)entry->source_epoch - local.log.last_epoch >=
                                                                STELE_PROMOTION_EPOCH_GAP,
                                           .start_offset = in->log_start_offset,
                                           .high_watermark = in->high_watermark,
                                           .tombstone_horizon = in->tombstone_horizon,
                                           .diverging = {in->diverging_epoch.epoch, in->diverging_epoch.end_offset},
                                           .records = stele_copy_records_begin(&ticket)};
    if (local.obstacle != STELE_MIRRORED_FREE) {
        stele_copy_follow_start(&entry->copy, &local.log, &response);
        entry->start_due_ms = at_ms + FULL_DISK_FETCH_MS;
        return retry(entry);
    }
    const size_t bytes = take_batches(entry, &ticket, &local.log, &in->records, &response.records);
    if (response.records.base_offset < 0 || response.diverging.epoch >= 0)
        response.own_end = stele_mirrored_epoch_end(partition, stele_copy_parting_epoch(&ticket, &response));
    return step(entry, &local, &response, &(struct kafka_records){.at = in->records.at, .count = bytes});
}
