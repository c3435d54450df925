/* What a shard reports of its mirrored partitions, and the way out of each stop. */
#include "node/mirror/fetch/fetch_struct.h"
#include "node/mirror/fetch/mirror_fetcher.h"
#include "proto/mirror_text.h"

#include <string.h>

enum { SILENT_MS_MAX = 3000 }; /* after which a partition no longer counts as caught up */

void stele_fetch__note_quiet(struct stele_fetch_entry *entry)
{
    if (entry->is_heard && entry->session->responded_ms > entry->copy.contact_ms)
        stele_copy_heard(&entry->copy, entry->heard_end_offset, entry->copy.source_end_offset,
                         entry->session->responded_ms);
}

const char *stele_fetch__explain_stop(const struct stele_fetch_entry *entry, struct stele_error *why)
{
    const struct stele_copy *copy = &entry->copy;
    const char *mirror = entry->topic->feed->name, *topic = entry->topic->name;
    if (entry->topic->stop == STELE_MIRROR_SOURCE_DELETED)
        (void)stele_error_set(why, STELE_OK,
                              "the source has deleted the topic; keep the copy with `stele mirror failover %s --topics "
                              "%s`, or delete it",
                              mirror, topic);
    else if (entry->topic->stop == STELE_MIRROR_SOURCE_RECREATED)
        (void)stele_error_set(why, STELE_OK,
                              "the source has deleted the topic and created another of that name; keep the copy with "
                              "`stele mirror failover %s --topics %s`, or delete it so that the new topic is copied",
                              mirror, topic);
    else if (copy->stop == STELE_COPY_DIVERGED)
        (void)stele_error_set(
            why, STELE_OK,
            "the source has diverged, as after an unclean election or a failover; give up the records "
            "from offset %lld on with `stele mirror truncate %s`, or keep them with `stele mirror "
            "failover %s`",
            (long long)copy->diverged_offset, mirror, mirror);
    else if (copy->stop == STELE_COPY_TOMBSTONES_MISSED)
        (void)stele_error_set(why, STELE_OK,
                              "nothing shows that the copy was caught up within delete.retention.ms, so the source may "
                              "have removed tombstones or markers that it lacks; delete the local topic so that it is "
                              "copied anew, with a delete.retention.ms at the source that outlasts the copy, or run "
                              "`stele mirror resume %s --accept-gaps`",
                              mirror);
    else
        (void)stele_error_set(why, STELE_OK,
                              "the source's next batch %s; the copy continues once the source has another leader with "
                              "a valid batch, or has deleted this one",
                              copy->refusal == STELE_COPY_OLD_FORMAT
                                  ? "has a message format from before Kafka 0.11, which Stele cannot store"
                                  : "is corrupt");
    return why->text;
}

static const char *explain_obstacle(enum stele_mirrored_obstacle obstacle)
{
    switch (obstacle) {
    case STELE_MIRRORED_DISK_FULL:
        return "the leader's disk is full; make room, and " STELE_MIRROR_TEXT_RESUMES " by itself";
    case STELE_MIRRORED_FOLLOWER_FULL:
        return "the disk of a follower that min.insync.replicas needs is full; make room, "
               "and " STELE_MIRROR_TEXT_RESUMES " by itself";
    case STELE_MIRRORED_UNDER_MIN_ISR:
        return "fewer than min.insync.replicas replicas are in sync; " STELE_MIRROR_TEXT_RESUMES " when they are back";
    case STELE_MIRRORED_FREE:
    case STELE_MIRRORED_BUSY:
        break;
    }
    return NULL;
}

/* NULL: it does not retry. */
static const char *explain_retry(const struct stele_fetch_entry *entry, const struct stele_mirrored_log *local,
                                 struct stele_error *why)
{
    const struct stele_fetch_topic *topic = entry->topic;
    const struct stele_fetch_feed *feed = topic->feed;
    const bool is_located = entry->session != NULL;
    if (explain_obstacle(local->obstacle) != NULL)
        return explain_obstacle(local->obstacle);
    if (feed->source == NULL)
        return stele_err_text(STELE_NO_MEMORY);
    if (is_located ? entry->session->error.err != STELE_OK : feed->error.err != STELE_OK)
        return is_located ? entry->session->error.text : feed->error.text;
    if (topic->source_error != 0 && (!is_located || entry->source_error != 0))
        (void)stele_source_explain(feed->source, STELE_SOURCE_METADATA, topic->source_error, topic->name, why);
    else if (entry->source_error != 0)
        (void)stele_source_explain(feed->source, STELE_SOURCE_FETCH, entry->source_error, topic->name, why);
    else if (entry->local_err != STELE_OK)
        (void)stele_error_set(why, STELE_OK, STELE_MIRROR_TEXT_NOT_STORED ": %s", stele_err_text(entry->local_err));
    else if (entry->awaited_epoch > 0)
        (void)stele_error_set(why, STELE_OK,
                              "waiting for the controller to raise the leader epoch above the source's %d",
                              (int)entry->awaited_epoch);
    else
        return NULL;
    return why->text;
}

static enum stele_mirror_stop stop_of(const struct stele_fetch_entry *entry)
{
    static const enum stele_mirror_stop stops[] = {[STELE_COPY_RUNS] = STELE_MIRROR_RUNNING,
                                                   [STELE_COPY_DIVERGED] = STELE_MIRROR_DIVERGED,
                                                   [STELE_COPY_TOMBSTONES_MISSED] = STELE_MIRROR_TOMBSTONES_MISSED,
                                                   [STELE_COPY_BAD_BATCH] = STELE_MIRROR_BAD_BATCH};
    return entry->topic->stop != STELE_MIRROR_RUNNING ? entry->topic->stop : stops[entry->copy.stop];
}

/* The message may point into `why`. */
static void describe_stop(const struct stele_fetch_entry *entry, const struct stele_mirrored_log *local,
                          struct stele_error *why, struct stele_mirror_partition *out)
{
    out->stop = stop_of(entry);
    if (out->stop != STELE_MIRROR_RUNNING) {
        out->message = stele_fetch__explain_stop(entry, why);
        out->diverged_offset = out->stop == STELE_MIRROR_DIVERGED ? entry->copy.diverged_offset : -1;
    } else if (stele_fetch__is_paused(entry->topic->feed)) {
        out->stop = STELE_MIRROR_PAUSED;
        (void)stele_error_set(why, STELE_OK, "the mirror is paused; run `stele mirror resume %s`", out->mirror);
        out->message = why->text;
    } else {
        const char *message = explain_retry(entry, local, why);
        out->stop = message != NULL ? STELE_MIRROR_RETRYING : STELE_MIRROR_RUNNING;
        out->message = message != NULL ? message : "";
    }
}

static int64_t lag_bytes_of(const struct stele_mirrored_log *local, int64_t lag_records)
{
    int64_t bytes = 0;
    if (lag_records == 0 || local->stored_offsets <= 0)
        return lag_records == 0 ? 0 : -1;
    const int64_t each = stele_max_i64(local->stored_bytes / local->stored_offsets, 1);
    return __builtin_mul_overflow(lag_records, each, &bytes) ? -1 : bytes;
}

static void describe_lag(const struct stele_fetch_entry *entry, const struct stele_mirrored_log *local,
                         struct stele_mirror_partition *out)
{
    const struct stele_copy *copy = &entry->copy;
    const int64_t now_ms = stele_fetch__now(entry->topic->feed);
    out->source_end_offset = copy->source_end_offset;
    out->contact_age_ms = copy->contact_ms == INT64_MIN ? -1 : now_ms - copy->contact_ms;
    if (copy->source_end_offset >= 0)
        out->lag_bytes = lag_bytes_of(local, stele_max_i64(copy->source_end_offset - local->high_watermark, 0));
    if (copy->caught_up_ms == INT64_MIN) {
        /* The first contact counts once it has shown whether the logs agree. Group offsets wait for that. */
        if (copy->stop == STELE_COPY_RUNS && (stele_epoch_end_is_known(&copy->probe) || copy->strikes > 0))
            out->contact_age_ms = -1;
        return;
    }
    const bool has_all = out->stop == STELE_MIRROR_RUNNING && copy->caught_up_ms >= copy->contact_ms &&
                         out->contact_age_ms <= SILENT_MS_MAX;
    out->lag_ms = has_all ? 0 : now_ms - copy->caught_up_ms;
}

static bool visit_entry(struct stele_fetch_entry *entry, struct stele_arena *arena,
                        void (*each)(void *arg, const struct stele_mirror_partition *partition, int64_t behind_ms),
                        void *arg)
{
    const struct stele_fetch_feed *feed = entry->topic->feed;
    const struct stele_partition *partition = stele_mirrored_find(feed->shard, &entry->key);
    if (partition == NULL)
        return true;
    const struct stele_mirrored_log local = stele_mirrored_log_of(partition);
    struct stele_error why;
    struct stele_mirror_partition out = {.mirror = feed->name,
                                         .topic = entry->topic->name,
                                         .partition = entry->key.number,
                                         .leader_id = feed->shard->node->node_id,
                                         .leader_epoch = local.log.leader_epoch,
                                         .state = local.state,
                                         .message = "",
                                         .high_watermark = local.high_watermark,
                                         .end_offset = local.log.end_offset,
                                         .start_offset = local.log.start_offset,
                                         .tells_start = true,
                                         .lag_bytes = -1,
                                         .lag_ms = -1,
                                         .diverged_offset = -1,
                                         .skipped_records = entry->copy.skipped_records};
    stele_fetch__note_quiet(entry);
    if (local.state == STELE_MIRROR_COPYING && local.log.leader_epoch == entry->leader_epoch)
        describe_stop(entry, &local, &why, &out);
    describe_lag(entry, &local, &out);
    if (out.message[0] != 0)
        out.message = arena != NULL ? stele_arena_string(arena, out.message, strlen(out.message)) : "";
    if (out.message == NULL || (arena != NULL && !stele_mirrored_list_open(partition, arena, &out)))
        return false;
    each(arg, &out, out.lag_ms >= 0 ? out.lag_ms : stele_fetch__now(feed) - entry->began_ms);
    return true;
}

bool stele_mirror_fetchers_visit(struct stele_shard *shard, const char *name, struct stele_arena *arena,
                                 void (*each)(void *arg, const struct stele_mirror_partition *partition,
                                              int64_t behind_ms),
                                 void *arg)
{
    for (struct stele_fetch_topic *topic = stele_fetch__on(shard)->topics; topic != NULL; topic = topic->by_id.next) {
        const bool is_asked = name[0] == 0 || strcmp(name, topic->feed->name) == 0;
        for (int32_t i = 0; i < topic->capacity && is_asked; i++) {
            if (topic->entries[i] != NULL && !visit_entry(topic->entries[i], arena, each, arg))
                return false;
        }
    }
    return true;
}
