/* Where a partition goes on when it does not hold the consumer's position (auto.offset.reset, KIP-1106). A reset begins
 * when what was fetched before is read. A turn finds the new offset; `next` moves the position and calls on_reset. */
#include "client/consumer/consumer_internal.h"

#include "base/iso_duration.h"
#include "client/core/events.h"

#include <stdio.h>
#include <string.h>

enum stele_err stele_consumer__read_reset(const struct stele_settings *settings, enum reset_to *out_reset_to,
                                          int64_t *out_age_ms, struct stele_error *error)
{
    static const char by_duration[] = "by_duration:";
    const char *text = stele_settings_text(settings, "auto.offset.reset");
    if (strcmp(text, "latest") == 0)
        *out_reset_to = RESET_TO_LATEST;
    else if (strcmp(text, "earliest") == 0)
        *out_reset_to = RESET_TO_EARLIEST;
    else if (strcmp(text, "none") == 0)
        *out_reset_to = RESET_NEVER;
    else if (strncmp(text, by_duration, sizeof(by_duration) - 1) == 0 &&
             stele_parse_iso_duration(text + sizeof(by_duration) - 1, out_age_ms))
        *out_reset_to = RESET_BY_AGE;
    else
        return stele_error_set(
            error, STELE_INVALID_CONFIG,
            "auto.offset.reset=%.100s: the value must be latest, earliest, none, or by_duration: and "
            "a duration as PnDTnHnMn.nS, for instance by_duration:PT12H",
            text);
    return STELE_OK;
}

void stele_consumer__out_of_range(struct stele_consumer *consumer, struct assigned *assigned, int64_t log_start,
                                  int64_t log_end)
{
    if (consumer->reset_to == RESET_NEVER) {
        stele_consumer__fail(consumer, assigned, STELE_OFFSET_OUT_OF_RANGE,
                             "the offset is out of range; seek to the beginning or the end of the partition");
        return;
    }
    assigned->needs_reset = true;
    assigned->diverging_end = -1;
    assigned->log_start = log_start;
    assigned->log_end = log_end;
}

/* The epoch that the leader names ends there in its log, which is where both begin to differ at the latest. */
void stele_consumer__diverged(struct stele_consumer *consumer, struct assigned *assigned,
                              const struct stele_fetch_result *result)
{
    char text[160];
    if (consumer->reset_to == RESET_NEVER) {
        (void)snprintf(
            text, sizeof(text),
            "the partition was truncated at offset %lld, below records that were already read; seek to that offset",
            (long long)result->diverging_end_offset);
        stele_consumer__fail(consumer, assigned, STELE_OFFSET_OUT_OF_RANGE, text);
        return;
    }
    assigned->needs_reset = true;
    assigned->diverging_end = stele_max_i64(result->diverging_end_offset, 0);
    assigned->diverging_epoch = result->diverging_epoch;
    assigned->log_start = result->log_start_offset;
    assigned->log_end = result->high_watermark;
}

/* What was fetched before is read, so that the reset comes behind it; of a batch that is walked the end is still to be
 * met, which moves the position, and its last record may be in use. */
static bool is_due(const struct stele_consumer *consumer, const struct assigned *assigned)
{
    bool is_walked = consumer->is_walking && consumer->walked == assigned;
    return assigned->is_assigned && !is_walked && assigned->needs_reset && assigned->reset_offset < 0 &&
           !assigned->is_paused && assigned->err == STELE_OK && assigned->position >= assigned->fetched &&
           !stele_consumer__is_replaced(assigned->topic);
}

static void tell(struct stele_consumer *consumer, const struct assigned *assigned, int64_t old, bool is_truncated)
{
    char text[320];
    struct stele_reset reset = {.partition = assigned->partition,
                                .old_offset = old,
                                .new_offset = assigned->position,
                                .log_start = assigned->log_start,
                                .log_end = assigned->log_end,
                                .topic = assigned->topic->name,
                                .text = text};
    bool is_below = assigned->log_start < 0 || old < assigned->log_start;
    reset.reason = is_below ? STELE_RESET_BELOW_START : STELE_RESET_ABOVE_END;
    const char *why = is_below ? "below the log start offset: its records were deleted"
                               : "above the log end offset: its records were lost";
    if (is_truncated) {
        reset.reason = STELE_RESET_TRUNCATED;
        why = "in a diverged part of the log: the partition was truncated";
    }
    reset.skipped = stele_max_i64(reset.new_offset - old, 0);
    reset.repeated = stele_max_i64(stele_min_i64(old, reset.log_end) - reset.new_offset, 0);
    if (is_truncated)
        reset.repeated = old - reset.new_offset; /* with other records, as far as there are some yet */
    (void)snprintf(text, sizeof(text), "%.100s-%d: offset %lld is %s; continuing at %lld (auto.offset.reset=%.40s)",
                   assigned->topic->name, assigned->partition, (long long)old, why, (long long)reset.new_offset,
                   stele_settings_text(consumer->settings, "auto.offset.reset"));
    stele_client__log(consumer->client, STELE_LOG_LEVEL_WARNING, "%s", text);
    if (consumer->on_reset == NULL)
        return;
    struct stele_client_suspension suspension;
    consumer->part.waiting_calls++;
    stele_client__suspend(consumer->client, &suspension);
    consumer->on_reset(consumer->reset_arg, &reset);
    stele_client__resume(consumer->client, &suspension);
    consumer->part.waiting_calls--;
}

static void move_position(struct stele_consumer *consumer, struct assigned *assigned, int64_t offset)
{
    int64_t old = assigned->position;
    const bool is_truncated = assigned->diverging_end >= 0;
    assigned->needs_reset = assigned->resets_to_latest = false;
    assigned->position = offset;
    if (old >= 0) /* a commit beyond a truncation would skip the records that replace those that were read */
        assigned->stored = stele_min_i64(assigned->stored, offset);
    assigned->position_epoch = is_truncated ? assigned->diverging_epoch : -1;
    assigned->backoff = (struct stele_backoff){0};
    stele_consumer__restart(assigned, offset);
    assigned->diverging_end = -1;
    if (old >= 0)
        tell(consumer, assigned, old, is_truncated);
}

/* A first position replaces none, so a turn may set it. */
static void finish_reset(struct stele_consumer *consumer, struct assigned *assigned, int64_t offset)
{
    if (assigned->position < 0) {
        move_position(consumer, assigned, offset);
        return;
    }
    assigned->reset_offset = offset;
    consumer->has_resets = consumer->client->has_news = true;
}

/* It walks the topics, because on_reset may change `active`. */
void stele_consumer__apply_resets(struct stele_consumer *consumer)
{
    consumer->has_resets = false;
    for (size_t i = 0; i < consumer->topic_count; i++) {
        for (int32_t p = 0; p < consumer->topics[i]->partitions; p++) {
            struct assigned *assigned = consumer->topics[i]->assigned[p];
            if (assigned->is_assigned && assigned->reset_offset >= 0)
                move_position(consumer, assigned, assigned->reset_offset);
        }
    }
}

/* Nothing has to be asked for. The leader's log agrees up to the end of the epoch that it names, and has nothing of
 * later ones: what was read of those goes too. What was not read before it was forgotten is not missed. */
static void finish_divergence(struct stele_consumer *consumer, struct assigned *assigned)
{
    int64_t offset = assigned->diverging_end;
    if (assigned->position_epoch > assigned->diverging_epoch)
        offset = stele_min_i64(offset, assigned->epoch_start);
    if (offset < assigned->position) {
        finish_reset(consumer, assigned, offset);
        return;
    }
    assigned->needs_reset = false;
    assigned->diverging_end = -1;
    assigned->position_epoch = (int32_t)stele_min_i64(assigned->position_epoch, assigned->diverging_epoch);
    stele_consumer__restart(assigned, assigned->position);
    stele_client__wait_before_retry(consumer->client, &assigned->backoff);
}

static void take_offset(struct stele_consumer *consumer, struct assigned *assigned, enum stele_err err, int64_t offset)
{
    assigned->reset_by = NULL;
    if (!is_due(consumer, assigned) || assigned->generation != assigned->asked_generation)
        return; /* it was assigned anew or paused meanwhile */
    assigned->last_err = err;
    if (err != STELE_OK) {
        stele_refresh__note_topic(&consumer->refresh, &assigned->topic->refresh, err);
        if (!stele_client__retry(consumer->client, &assigned->backoff, err))
            stele_consumer__fail(consumer, assigned, err, STELE_CLIENT_ERR_TEXT(err, "Describe"));
    } else if (offset >= 0) {
        finish_reset(consumer, assigned, offset);
    } else if (!assigned->resets_to_latest) {
        assigned->resets_to_latest = true; /* no record is that young */
    } else {
        stele_client__wait_before_retry(consumer->client, &assigned->backoff);
    }
}

/* Ends the request, with `err` for the partitions that got no result. */
static void end_request(struct fetcher *fetcher, enum stele_err err)
{
    struct stele_consumer *consumer = fetcher->consumer;
    fetcher->is_resetting = false;
    consumer->scan_ms = 0;
    for (int32_t i = 0; i < consumer->active_count; i++) {
        if (consumer->active[i]->reset_by == fetcher)
            take_offset(consumer, consumer->active[i], err, -1);
    }
}

static void reset_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct fetcher *fetcher = STELE_CONTAINER_OF(call, struct fetcher, reset_call);
    struct stele_consumer *consumer = fetcher->consumer;
    for (size_t i = 0; err == STELE_OK && i < answer->response->body.list_offsets.result_count; i++) {
        const struct stele_list_offsets_result *result = &answer->response->body.list_offsets.results[i];
        struct assigned *assigned = stele_consumer__find(consumer, &result->topic_id, result->partition);
        if (assigned != NULL && assigned->reset_by == fetcher)
            take_offset(consumer, assigned, result->err, result->offset);
    }
    end_request(fetcher, err == STELE_OK ? STELE_UNKNOWN_SERVER_ERROR : err);
}

static int64_t time_of_policy(const struct stele_consumer *consumer)
{
    if (consumer->reset_to == RESET_TO_LATEST)
        return STELE_TIME_LATEST;
    if (consumer->reset_to == RESET_TO_EARLIEST)
        return STELE_TIME_EARLIEST;
    return stele_max_i64(stele_env_wall_ms(consumer->client->env) - consumer->reset_age_ms, 0);
}

static int64_t time_wanted(const struct stele_consumer *consumer, const struct assigned *assigned)
{
    if (assigned->resets_to_latest)
        return STELE_TIME_LATEST;
    return assigned->position < 0 ? assigned->start_time : time_of_policy(consumer);
}

void stele_consumer__start_by_time(struct assigned *assigned, int64_t time_ms)
{
    stele_consumer__start(assigned, -1, -1);
    assigned->needs_reset = true;
    assigned->start_time = time_ms;
}

void stele_consumer__start_by_policy(struct assigned *assigned)
{
    struct stele_consumer *consumer = assigned->topic->consumer;
    stele_consumer__start_by_time(assigned, time_of_policy(consumer));
    if (consumer->reset_to == RESET_NEVER)
        stele_consumer__fail(consumer, assigned, STELE_OFFSET_OUT_OF_RANGE,
                             "the group has no committed offset and auto.offset.reset is none; seek to an offset");
}

/* A partition whose leader has changed is looked up there too: the old leader may never respond. */
static bool may_ask(const struct assigned *assigned)
{
    return assigned->fetcher != NULL && !assigned->fetcher->is_resetting;
}

/* One request for all of the fetcher's partitions that are due. */
static void ask(struct fetcher *fetcher, int64_t now_ms)
{
    struct stele_consumer *consumer = fetcher->consumer;
    struct stele_mem *mem = consumer->client->env->mem;
    struct stele_list_offsets_partition *wanted =
        stele_mem_array(mem, STELE_MEM_CLIENT, (size_t)consumer->active_count, sizeof(*wanted));
    size_t count = 0;
    fetcher->is_starting = false;
    for (int32_t i = 0; i < consumer->active_count; i++) {
        struct assigned *assigned = consumer->active[i];
        if (assigned->fetcher != fetcher || !is_due(consumer, assigned) || assigned->diverging_end >= 0 ||
            now_ms < assigned->backoff.at_ms)
            continue;
        assigned->reset_by = fetcher;
        assigned->asked_generation = assigned->generation;
        fetcher->is_starting = fetcher->is_starting || assigned->position < 0;
        if (wanted != NULL)
            wanted[count++] = (struct stele_list_offsets_partition){
                .topic_id = assigned->topic->topic_id,
                .partition = assigned->partition,
                .current_leader_epoch = stele_leaders__epoch(&assigned->topic->leaders, assigned->partition),
                .timestamp = time_wanted(consumer, assigned)};
    }
    struct stele_request request = {
        .header.api = STELE_API_LIST_OFFSETS,
        .body.list_offsets = {
            .replica_id = -1, .isolation = consumer->isolation, .partitions = wanted, .partition_count = count}};
    fetcher->reset_call = (struct stele_call){.done = reset_done};
    stele_list_init(&fetcher->reset_call.link);
    fetcher->is_resetting = true;
    if (wanted == NULL ||
        stele_client__call(fetcher->node, STELE_FOR_CONTROL, &fetcher->reset_call, &request, NULL) != STELE_OK)
        end_request(fetcher, STELE_NO_MEMORY);
    stele_mem_free(mem, wanted);
}

void stele_fetcher__tick_reset(struct fetcher *fetcher)
{
    if (!fetcher->is_resetting || !stele_client__is_unreached(fetcher->node, STELE_FOR_CONTROL, &fetcher->reset_call))
        return;
    stele_client__cancel(fetcher->node, STELE_FOR_CONTROL, &fetcher->reset_call);
    end_request(fetcher, STELE_UNREACHABLE);
}

void stele_consumer__drive_resets(struct stele_consumer *consumer, int64_t now_ms)
{
    for (int32_t i = 0; i < consumer->active_count; i++) {
        struct assigned *assigned = consumer->active[i];
        if (!is_due(consumer, assigned) || now_ms < assigned->backoff.at_ms)
            continue;
        if (assigned->diverging_end >= 0)
            finish_divergence(consumer, assigned);
        else if (may_ask(assigned))
            ask(assigned->fetcher, now_ms);
    }
}

int64_t stele_consumer__reset_deadline(const struct stele_consumer *consumer)
{
    int64_t deadline = INT64_MAX;
    for (int32_t i = 0; i < consumer->active_count; i++) {
        const struct assigned *assigned = consumer->active[i];
        if (is_due(consumer, assigned) && (assigned->diverging_end >= 0 || may_ask(assigned)))
            deadline = stele_min_i64(deadline, assigned->backoff.at_ms);
    }
    return deadline;
}
