#include "node/partition/replica_fetcher.h"

#include "base/check.h"
#include "node/core/context.h"
#include "node/partition/partition_struct.h"
#include "node/partition/slow_links.h"
#include "replication/guard.h"

#include <stdio.h>
#include <string.h>

enum { GUARD_FETCH_SENDS_MAY_DISCARD = 2003, GUARD_SLOW_LINK_IS_REPORTED = 2713 };
enum { REST_MS = 20 }; /* after a loss, before the next request; connections have a back-off of their own */
enum {
    PATIENCE_MS = 1200,         /* for a response, beyond replica.fetch.wait.max.ms */
    PATIENCE_DOUBLINGS = 10,    /* replica.socket.timeout.ms usually ends a request before that */
    PATIENCE_MEMORY_MS = 60000, /* after so long without a replacement, it is the first again */
    LAST_CHANCE_MS = 100,       /* after a stall of this shard, the response may wait in the socket */
};
enum {
    SLOW_SAMPLES = 5,
    SLOW_BYTES_PER_MS = 4000, /* above that, a link with room to spare is often in the middle of a response too */
    SLOW_MEMORY_MS = 20000,
};

struct stele_replica_fetcher {
    struct stele_list all;
    struct stele_shard *shard;
    int32_t node_id; /* of the leaders */
    struct stele_link link;
    struct stele_fetcher session;
    struct stele_call call;             /* the numbers of requests are its correlation ids */
    struct stele_fetcher_request words; /* of the latest request */
    uint64_t full_number;               /* of the request that began the session */
    size_t full_line_count;
    int under_way; /* 0: there is no call. Otherwise requests without a response, or 1 if the leader streams */
    bool is_streamed;
    int64_t received_bytes, acked_bytes; /* of the stream's window: as last received, and as last sent back */
    int64_t taken_us;                    /* by responses, since the last chance to send a request */
    int64_t rest_until_ms;
    struct stele_timer timer;

    struct stele_timer silence_timer;
    int64_t overdue_ms; /* the link's active_ms when a response was last found overdue */
    int64_t replaced_ms;
    int doublings;

    struct {
        int samples;             /* in a row that found a response partly received */
        int64_t since_ms, bytes; /* of the first sample, and of the responses that were completed after it */
    } busy;
    int64_t slow_until_ms;

    struct stele_task kick_task, closed_task;
    bool is_kicked, is_closed_told;
    bool was_connected; /* at the last change of the link */

    struct stele_fetch_partition *lines; /* of the request that is being made */
    struct stele_forgotten_partition *forgotten;
    size_t line_count, line_capacity, forgotten_count, forgotten_capacity;
};

static struct stele_replica_line *line_of(struct stele_fetcher_entry *entry)
{
    return STELE_CONTAINER_OF(entry, struct stele_replica_line, entry);
}

static struct stele_mem *mem_of(const struct stele_replica_fetcher *fetcher)
{
    return fetcher->shard->env->mem;
}

static void kick(struct stele_replica_fetcher *fetcher);

static void timer_fired(struct stele_timer *timer)
{
    kick(STELE_CONTAINER_OF(timer, struct stele_replica_fetcher, timer));
}

/* Slow links. */

/* A leader sends a response in one go, so a connection that is always in the middle of one waits for the network. */
static void sample_link(struct stele_replica_fetcher *fetcher)
{
    const struct stele_buf *incoming = fetcher->link.incoming;
    const int64_t now_ms = stele_env_mono_ms(fetcher->shard->env);
    if (incoming == NULL) {
        fetcher->busy.samples = 0;
        return;
    }
    if (now_ms - fetcher->link.heard_ms >= PATIENCE_MS) /* it has stalled, which the probes judge */
        return;
    if (fetcher->busy.samples++ == 0) {
        fetcher->busy.since_ms = now_ms;
        fetcher->busy.bytes = -(int64_t)incoming->count;
    }
    if (fetcher->busy.samples < SLOW_SAMPLES)
        return;
    fetcher->busy.samples = 0;
    const int64_t bytes_per_ms =
        (fetcher->busy.bytes + (int64_t)incoming->count) / stele_max_i64(now_ms - fetcher->busy.since_ms, 1);
    if (bytes_per_ms >= SLOW_BYTES_PER_MS || !STELE_GUARD(GUARD_SLOW_LINK_IS_REPORTED))
        return;
    if (now_ms >= fetcher->slow_until_ms) {
        char text[256];
        (void)snprintf(text, sizeof(text),
                       "the link from it is slow: records arrive at %d kB/s. Check the network, or move its "
                       "leaderships with 'stele partition reassign' and 'stele partition elect'; see 'stele doctor'",
                       (int)bytes_per_ms);
        stele_trace(fetcher->shard->env, STELE_TRACE_LINK_UNUSABLE, fetcher->link.address, text, fetcher->node_id, 0,
                    0);
    }
    fetcher->slow_until_ms = now_ms + SLOW_MEMORY_MS;
}

bool stele_replica_fetchers_is_slow(const struct stele_shard *shard, int32_t leader_id)
{
    const struct stele_list *all = &shard->fetchers.all;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        const struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(at, struct stele_replica_fetcher, all);
        if (fetcher->node_id == leader_id)
            return stele_env_mono_ms(shard->env) < fetcher->slow_until_ms;
    }
    return false;
}

/* Silence. */

/* `bytes` of one response have arrived. */
static void note_received(const struct stele_replica_fetcher *fetcher, size_t bytes)
{
    struct stele_nodes *nodes = fetcher->shard->nodes;
    stele_nodes_note_work(nodes, fetcher->node_id, STELE_WORK_RECEIVED, fetcher->link.heard_ms);
    if (bytes >= STELE_REACH_LARGE_BYTES)
        stele_nodes_note_work(nodes, fetcher->node_id, STELE_WORK_RECEIVED_LARGE, fetcher->link.heard_ms);
}

static void watch_silence(struct stele_replica_fetcher *fetcher)
{
    struct stele_shard *shard = fetcher->shard;
    const int64_t now_ms = stele_env_mono_ms(shard->env), active_ms = fetcher->link.active_ms;
    if (fetcher->under_way == 0 || !fetcher->link.is_ready || shard->fetchers.is_stopped || !STELE_GUARD(667))
        return;
    if (fetcher->link.incoming != NULL)
        note_received(fetcher, fetcher->link.incoming->count);
    if (now_ms - fetcher->replaced_ms > PATIENCE_MEMORY_MS)
        fetcher->doublings = 0;
    const int64_t due_ms =
        active_ms + shard->node->limits.replica_fetch_wait_ms + ((int64_t)PATIENCE_MS << fetcher->doublings);
    const int64_t late_ms = active_ms + shard->node->limits.replica_fetch_wait_ms + PATIENCE_MS;
    if (now_ms >= late_ms)
        stele_nodes_note_work(shard->nodes, fetcher->node_id, STELE_WORK_FETCH_FAILED, now_ms);
    if (!stele_timer_is_armed(&fetcher->silence_timer)) {
        const int64_t next_ms = now_ms < late_ms ? late_ms : due_ms;
        fetcher->overdue_ms = now_ms >= due_ms ? active_ms : -1;
        stele_shard_arm(shard, &fetcher->silence_timer, now_ms >= due_ms ? now_ms + LAST_CHANCE_MS : next_ms);
    }
}

static void silence_fired(struct stele_timer *timer)
{
    struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(timer, struct stele_replica_fetcher, silence_timer);
    sample_link(fetcher);
    if (!fetcher->link.is_ready || fetcher->overdue_ms != fetcher->link.active_ms) {
        watch_silence(fetcher);
        return;
    }
    fetcher->replaced_ms = stele_env_mono_ms(fetcher->shard->env);
    fetcher->doublings += fetcher->doublings < PATIENCE_DOUBLINGS;
    STELE_METRIC_ADD(fetcher->shard->env->metrics, replica_reconnects, 1);
    stele_link_drop(&fetcher->link);
}

static bool has_returned(const struct stele_known_node *before, const struct stele_known_node *now)
{
    return before != NULL && now != NULL &&
           ((stele_reach_is_silent(before->status.link) && !stele_reach_is_silent(now->status.link)) ||
            (!stele_reach_works(before->status.link) && stele_reach_works(now->status.link) && STELE_GUARD(1585)));
}

/* An attempt from the time of the silence may wait seconds for the kernel's next SYN. */
void stele_replica_fetchers_reconnect(struct stele_shard *shard, const struct stele_nodes *nodes)
{
    struct stele_list *all = &shard->fetchers.all;
    for (struct stele_list *at = all->next; at != all && !shard->fetchers.is_stopped; at = at->next) {
        struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(at, struct stele_replica_fetcher, all);
        if (!has_returned(stele_nodes_find(shard->nodes, fetcher->node_id), stele_nodes_find(nodes, fetcher->node_id)))
            continue;
        fetcher->doublings = 0;
        if (!fetcher->link.is_ready) {
            fetcher->link.backoff = (struct stele_backoff){0};
            stele_link_drop(&fetcher->link);
            stele_link_tick(&fetcher->link, stele_env_mono_ms(shard->env));
        }
    }
}

/* Losses. */

/* Every partition waits a moment; the first request after it is a full one. */
static void lose(struct stele_replica_fetcher *fetcher)
{
    struct stele_list *at = fetcher->session.entries.next;
    fetcher->rest_until_ms = stele_env_mono_ms(fetcher->shard->env) + REST_MS;
    while (at != &fetcher->session.entries) {
        struct stele_replica_line *line = line_of(STELE_CONTAINER_OF(at, struct stele_fetcher_entry, in_fetcher));
        at = at->next; /* the partition may fail in the call, and leave */
        if (line->asked[0].request != 0)
            stele_replica__lost(line->partition, &line->asked[0].ticket);
    }
}

static void closed_home(struct stele_task *task)
{
    STELE_CONTAINER_OF(task, struct stele_replica_fetcher, closed_task)->is_closed_told = false;
}

static void closed_arrived(struct stele_task *task)
{
    struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(task, struct stele_replica_fetcher, closed_task);
    struct stele_node_context *node = fetcher->shard->node;
    if (node->hooks.connection_closed != NULL)
        node->hooks.connection_closed(node->hooks.arg, fetcher->node_id);
    task->run = closed_home;
    stele_shard_send(&node->shards[STELE_SHARD_CONTROL], fetcher->shard, task);
}

/* Only the end of a working connection counts. Failed attempts to connect would renew the time for ever. */
static void publish_loss(struct stele_replica_fetcher *fetcher, enum stele_err err)
{
    struct stele_replica_fetchers *fetchers = &fetcher->shard->fetchers;
    if (err == STELE_OK && fetchers->lost_node_id == fetcher->node_id) {
        fetchers->lost_ms = 0;
    } else if (err != STELE_OK && err != STELE_CANCELLED && fetcher->was_connected && fetcher->session.count > 0) {
        fetchers->lost_node_id = fetcher->node_id;
        fetchers->lost_ms = stele_env_mono_ms(fetcher->shard->env);
    }
    fetcher->was_connected = err == STELE_OK;
}

static void link_changed(struct stele_link *link, enum stele_err err)
{
    struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(link, struct stele_replica_fetcher, link);
    struct stele_shard *shard = fetcher->shard;
    publish_loss(fetcher, err);
    fetcher->busy.samples = 0;
    kick(fetcher);
    if (err != STELE_OK && err != STELE_CANCELLED)
        stele_nodes_note_work(shard->nodes, fetcher->node_id, STELE_WORK_FETCH_FAILED, stele_env_mono_ms(shard->env));
    if (err == STELE_OK || err == STELE_CANCELLED || fetcher->is_closed_told)
        return;
    fetcher->is_closed_told = true;
    fetcher->closed_task.run = closed_arrived;
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &fetcher->closed_task);
}

/* Answers. */

static const struct stele_follower_ticket *ticket_of(const struct stele_replica_line *line, uint64_t number)
{
    for (int i = 0; i < STELE_FETCHES_IN_FLIGHT; i++) {
        if (line->asked[i].request != 0 && line->asked[i].request <= number)
            return &line->asked[i].ticket;
    }
    return NULL;
}

static struct stele_fetch_answer answer_of(const struct stele_fetch_result *result)
{
    return (struct stele_fetch_answer){
        .err = result->err,
        .diverging = {result->diverging_epoch, result->diverging_end_offset},
        .high_watermark = result->high_watermark,
        .log_start_offset = result->log_start_offset,
        .log_end_offset = result->log_end_offset,
        .leader_id = result->current_leader_id,
        .current_leader_epoch = result->current_leader_epoch,
        .marks = {.gaps_below = result->gaps_below, .tombstone_horizon = result->tombstone_horizon},
        .all_cleaned_offset = result->all_cleaned_offset,
        .gap_end_offset = result->gap_end_offset,
        .epoch_end_offset = result->epoch_end_offset};
}

static void take_streamed(struct stele_replica_line *line, uint64_t number, const struct stele_fetch_result *result,
                          const struct stele_replica_answer *answer, int64_t busy_us)
{
    struct stele_partition *partition = line->partition;
    const struct stele_stream_place place = {.fetch_offset = result->stream_fetch_offset,
                                             .last_fetched_epoch = result->stream_last_fetched_epoch,
                                             .next_offset = result->stream_next_offset};
    struct stele_follower_ticket ticket;
    if (!stele_replica__follows(partition) || stele_partition__is_held(partition)) {
        line->reader.is_in_step = false;
        stele_replica__answered(partition, &line->asked[0].ticket, answer); /* which takes nothing of it */
        return;
    }
    const struct stele_log_view view = stele_replica__view(partition);
    if (!stele_stream_reader_ticket(&line->reader, number, &place, &view, &ticket) ||
        stele_stream_reader_declines(&line->reader, &place, answer->count, &line->asked[0].ticket, busy_us))
        return;
    stele_replica__answered(partition, &ticket, answer);
    if (partition->replica.line == NULL)
        return;
    const int64_t end_offset = stele_replica__follows(partition) ? stele_log_end_offset(partition->log) : -1;
    stele_stream_reader_handled(&partition->replica.line->reader, &place, &answer->answer, end_offset);
}

static void take_result(struct stele_replica_fetcher *fetcher, uint64_t number, const struct stele_fetch_result *result,
                        uint8_t *bytes)
{
    struct stele_partition_key key = {.topic_id = result->topic_id, .number = result->partition};
    struct stele_partition *partition = stele_partition_find(fetcher->shard, &key);
    struct stele_replica_line *line = partition != NULL ? partition->replica.line : NULL;
    if (line == NULL || line->entry.fetcher != &fetcher->session)
        return; /* it left meanwhile */
    const struct stele_follower_ticket *known = ticket_of(line, fetcher->is_streamed ? UINT64_MAX : number);
    if (known == NULL)
        return;
    struct stele_replica_answer answer = {.answer = answer_of(result), .bytes = bytes, .count = result->records_bytes};
    stele_fetcher_touch(&line->entry);
    if (fetcher->is_streamed) {
        take_streamed(line, number, result, &answer, fetcher->taken_us);
        return;
    }
    struct stele_follower_ticket ticket = *known;
    if (result->err != STELE_OK || result->diverging_epoch >= 0 || result->records_bytes > 0 ||
        result->gap_end_offset > 0 || stele_partition__is_held(partition))
        line->reader.is_in_step = false;
    stele_replica__answered(partition, &ticket, &answer);
}

/* False when it is not what was asked for. */
static bool take_answer(struct stele_replica_fetcher *fetcher, uint64_t number, const struct stele_answer *answer)
{
    const struct stele_fetch_response *response = &answer->response->body.fetch;
    uint64_t bytes = 0;
    for (size_t i = 0; i < response->result_count; i++)
        bytes += response->results[i].records_bytes;
    if (bytes != answer->records_bytes ||
        (number == fetcher->full_number && response->result_count < fetcher->full_line_count))
        return false;
    note_received(fetcher, answer->records_bytes);
    fetcher->busy.bytes += (int64_t)answer->frame->count;
    fetcher->is_streamed = response->is_streamed;
    fetcher->received_bytes = response->stream_sent_bytes;
    /* The frame is this node's alone: batches are appended from it. */
    uint8_t *at = answer->frame->bytes + (answer->records - answer->frame->bytes);
    const int64_t began_us = stele_env_mono_us(fetcher->shard->env);
    for (size_t i = 0; i < response->result_count; i++) {
        take_result(fetcher, number, &response->results[i], at);
        at += response->results[i].records_bytes;
    }
    fetcher->taken_us += stele_env_mono_us(fetcher->shard->env) - began_us;
    return true;
}

static void take_response(struct stele_replica_fetcher *fetcher, enum stele_err err, const struct stele_answer *answer)
{
    const struct stele_fetch_response *response = answer->response != NULL ? &answer->response->body.fetch : NULL;
    const uint64_t number = response != NULL ? answer->response->header.correlation_id : UINT64_MAX;
    const bool was_broken = fetcher->session.is_broken;
    kick(fetcher);
    if (number < fetcher->full_number)
        return; /* of the session before */
    const bool is_good =
        stele_fetcher_answered(&fetcher->session, &fetcher->words, response != NULL ? response->err : err,
                               response != NULL ? response->session_id : 0);
    if (is_good && !take_answer(fetcher, number, answer))
        (void)stele_fetcher_answered(&fetcher->session, &fetcher->words, STELE_UNKNOWN_SERVER_ERROR, 0);
    if (fetcher->session.is_broken && err != STELE_CANCELLED)
        STELE_METRIC_ADD(fetcher->shard->env->metrics, replica_fetches_failed, 1);
    if (fetcher->session.is_broken && !was_broken)
        lose(fetcher);
}

static void responded(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(call, struct stele_replica_fetcher, call);
    fetcher->under_way -= fetcher->under_way > 1;
    take_response(fetcher, err, answer);
}

static void call_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(call, struct stele_replica_fetcher, call);
    fetcher->under_way = 0;
    take_response(fetcher, err, answer);
}

/* Requests. */

static bool reserve(struct stele_mem *mem, void **items, size_t count, size_t *inout_capacity, size_t bytes)
{
    if (count < *inout_capacity)
        return true;
    size_t capacity = *inout_capacity == 0 ? 16 : *inout_capacity * 2;
    void *grown = stele_mem_resize(mem, STELE_MEM_NODE, *items, capacity * bytes);
    if (grown == NULL)
        return false;
    *items = grown;
    *inout_capacity = capacity;
    return true;
}

static bool is_same_ticket(const struct stele_follower_ticket *a, const struct stele_follower_ticket *b)
{
    return a->leader_id == b->leader_id && a->leader_epoch == b->leader_epoch && a->generation == b->generation &&
           a->fetch_offset == b->fetch_offset && a->last_fetched_epoch == b->last_fetched_epoch;
}

/* What the server knows needs no saying; said again while records are on their way, it would send them again. */
static bool is_said(const struct stele_replica_line *line, const struct stele_follower_question *question)
{
    const struct stele_fetch_line *a = &line->sent, *b = &question->line;
    return line->entry.is_known && line->reader.is_in_step &&
           is_same_ticket(&line->asked[0].ticket, &question->ticket) && a->synced_offset == b->synced_offset &&
           a->log_start_offset == b->log_start_offset && a->damaged_offset == b->damaged_offset &&
           a->known_high_watermark == b->known_high_watermark && a->cleaned_offset == b->cleaned_offset &&
           a->is_disk_full == b->is_disk_full && a->may_discard == b->may_discard && a->may_stream == b->may_stream;
}

/* Of the request that is being made. */
static uint64_t next_number(const struct stele_replica_fetcher *fetcher)
{
    return fetcher->link.group->next_correlation_id;
}

static void add_line(struct stele_replica_fetcher *fetcher, struct stele_replica_line *line)
{
    struct stele_partition *partition = line->partition;
    struct stele_shard *shard = fetcher->shard;
    struct stele_follower_question question;
    struct stele_log_view view = stele_replica__view(partition);
    if (!stele_replica__follows(partition) || stele_replica__is_held_back(partition) ||
        !stele_follower_fetch(&partition->replica.follower, stele_env_mono_ms(shard->env), &view, &question))
        return;
    if (stele_partition__is_refetching(partition) && STELE_GUARD(144)) /* invariant 3 of refetch.h */
        question.line.damaged_offset = question.line.fetch_offset;
    question.line.may_stream = stele_replica__may_stream(partition) || !STELE_GUARD(288);
    if (is_said(line, &question))
        return;
    line->reader.is_in_step = line->reader.is_in_step && line->entry.is_known;
    question.line.continues_stream = stele_stream_reader_fetch(&line->reader, next_number(fetcher), &question.ticket);
    line->sent = question.line;
    fetcher->lines[fetcher->line_count++] = (struct stele_fetch_partition){
        .topic_id = line->key.topic_id,
        .partition = line->key.number,
        .fetch_offset = question.line.fetch_offset,
        .max_bytes = shard->node->limits.replica_fetch_bytes_max,
        .current_leader_epoch = question.line.leader_epoch,
        .last_fetched_epoch = question.line.last_fetched_epoch,
        .log_start_offset = question.line.log_start_offset,
        .synced_offset = question.line.synced_offset,
        .known_high_watermark = question.line.known_high_watermark,
        .damaged_offset = question.line.damaged_offset,
        .cleaned_offset = question.line.cleaned_offset,
        .is_disk_full = question.line.is_disk_full,
        .may_discard = question.line.may_discard && STELE_GUARD(GUARD_FETCH_SENDS_MAY_DISCARD),
        .may_stream = question.line.may_stream,
        .continues_stream = question.line.continues_stream,
        .doubted_offset = stele_replica__doubted_offset(partition)};
    for (int i = STELE_FETCHES_IN_FLIGHT - 1; i > 0; i--)
        line->asked[i] = line->asked[i - 1];
    line->asked[0].request = next_number(fetcher);
    line->asked[0].ticket = question.ticket;
    stele_fetcher_sent(&line->entry);
}

/* False without memory for all of them. */
static bool collect_forgotten(struct stele_replica_fetcher *fetcher, bool is_full)
{
    while (!stele_list_is_empty(&fetcher->session.forgotten)) {
        void *items = fetcher->forgotten;
        bool has_room = is_full || reserve(mem_of(fetcher), &items, fetcher->forgotten_count,
                                           &fetcher->forgotten_capacity, sizeof(*fetcher->forgotten));
        fetcher->forgotten = items;
        if (!has_room)
            return false;
        struct stele_replica_line *line = line_of(stele_fetcher_next_forgotten(&fetcher->session));
        if (!is_full)
            fetcher->forgotten[fetcher->forgotten_count++] =
                (struct stele_forgotten_partition){.topic_id = line->key.topic_id, .partition = line->key.number};
        stele_mem_free(mem_of(fetcher), line);
    }
    return true;
}

/* False when the session is to begin anew: what is forgotten after it was asked for again would be gone from it. */
static bool collect(struct stele_replica_fetcher *fetcher, bool is_full)
{
    fetcher->line_count = fetcher->forgotten_count = 0;
    if (!collect_forgotten(fetcher, is_full))
        return false;
    for (;;) {
        void *items = fetcher->lines;
        bool has_room =
            reserve(mem_of(fetcher), &items, fetcher->line_count, &fetcher->line_capacity, sizeof(*fetcher->lines));
        fetcher->lines = items;
        struct stele_fetcher_entry *entry = has_room ? stele_fetcher_next_due(&fetcher->session) : NULL;
        if (entry == NULL)
            return true;
        add_line(fetcher, line_of(entry));
    }
}

static enum stele_err call_leader(struct stele_replica_fetcher *fetcher)
{
    struct stele_shard *shard = fetcher->shard;
    const struct stele_node_limits *limits = &shard->node->limits;
    struct stele_request message = {.header.api = STELE_API_FETCH,
                                    .body.fetch = {.replica_id = shard->node->node_id,
                                                   .max_wait_ms = limits->replica_fetch_wait_ms,
                                                   .min_bytes = 1,
                                                   .max_bytes = limits->replica_fetch_response_bytes_max,
                                                   .partitions = fetcher->lines,
                                                   .partition_count = fetcher->line_count,
                                                   .cluster_id = shard->node->cluster_id,
                                                   .replica_epoch = shard->node->node_epoch,
                                                   .session_id = fetcher->words.id,
                                                   .session_epoch = fetcher->words.epoch,
                                                   .forgotten = fetcher->forgotten,
                                                   .forgotten_count = fetcher->forgotten_count,
                                                   .rack = "",
                                                   .stream_window_bytes = limits->replica_fetch_window_bytes,
                                                   .stream_acked_bytes = fetcher->received_bytes}};
    fetcher->acked_bytes = fetcher->received_bytes;
    if (fetcher->under_way > 0)
        return stele_link_renew(&fetcher->link, &fetcher->call, &message);
    return stele_link_call(&fetcher->link, &fetcher->call, &message, NULL);
}

static bool has_room_for_request(const struct stele_replica_fetcher *fetcher)
{
    return fetcher->under_way == 0 ||
           (fetcher->under_way < STELE_FETCHES_IN_FLIGHT && stele_link_may_renew(&fetcher->link, &fetcher->call));
}

/* False when there is nothing to ask. */
static bool ask(struct stele_replica_fetcher *fetcher)
{
    struct stele_fetcher *session = &fetcher->session;
    bool is_full = session->is_broken;
    /* Even without a partition to name, the leader needs a request to respond to, and room in its window. */
    bool waits = (fetcher->under_way == 0 || fetcher->acked_bytes != fetcher->received_bytes) && session->count > 0;
    if (!has_room_for_request(fetcher) || session->is_opening || !(stele_fetcher_is_due(session) || waits) ||
        (is_full && session->count == 0))
        return false;
    if (is_full) {
        fetcher->words = stele_fetcher_begin(session);
        fetcher->full_number = next_number(fetcher);
        fetcher->is_streamed = false;
        fetcher->received_bytes = 0;
    }
    bool is_collected = collect(fetcher, is_full);
    if (is_collected && !is_full && !waits && fetcher->line_count == 0 && fetcher->forgotten_count == 0)
        return false;
    if (is_full)
        fetcher->full_line_count = fetcher->line_count;
    else
        fetcher->words = stele_fetcher_begin(session);
    enum stele_err err = is_collected ? call_leader(fetcher) : STELE_NO_MEMORY;
    if (err != STELE_OK) {
        (void)stele_fetcher_answered(session, &fetcher->words, err, 0);
        lose(fetcher);
        return false;
    }
    fetcher->under_way = fetcher->is_streamed ? 1 : fetcher->under_way + 1;
    STELE_METRIC_ADD(fetcher->shard->env->metrics, replica_fetches, 1);
    return true;
}

static void kick_arrived(struct stele_task *task)
{
    struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(task, struct stele_replica_fetcher, kick_task);
    struct stele_shard *shard = fetcher->shard;
    fetcher->is_kicked = false;
    fetcher->taken_us = 0;
    if (shard->fetchers.is_stopped)
        return;
    const int64_t now_ms = stele_env_mono_ms(shard->env);
    while (now_ms >= fetcher->rest_until_ms && ask(fetcher)) {
    }
    watch_silence(fetcher);
    if (fetcher->rest_until_ms > now_ms)
        stele_shard_arm(shard, &fetcher->timer, fetcher->rest_until_ms);
}

/* As a message, so that what comes due together is asked for together. */
static void kick(struct stele_replica_fetcher *fetcher)
{
    struct stele_env *env = fetcher->shard->env;
    if (fetcher->is_kicked || fetcher->shard->fetchers.is_stopped)
        return;
    fetcher->is_kicked = true;
    fetcher->kick_task.run = kick_arrived;
    env->ops->post(env, &fetcher->kick_task);
}

/* Life. */

void stele_replica_fetchers_init(struct stele_shard *shard)
{
    stele_list_init(&shard->fetchers.all);
}

static struct stele_replica_fetcher *fetcher_to(struct stele_shard *shard, int32_t node_id)
{
    struct stele_list *all = &shard->fetchers.all;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(at, struct stele_replica_fetcher, all);
        if (fetcher->node_id == node_id)
            return fetcher;
    }
    struct stele_replica_fetcher *fetcher = stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*fetcher));
    if (fetcher == NULL)
        return NULL;
    fetcher->shard = shard;
    fetcher->node_id = node_id;
    stele_peer_link_init(&fetcher->link, shard, STELE_LANE_REPLICA, node_id);
    fetcher->link.changed = link_changed;
    fetcher->call.done = call_done;
    fetcher->call.responded = responded;
    stele_fetcher_init(&fetcher->session);
    stele_timer_init(&fetcher->timer, timer_fired);
    stele_timer_init(&fetcher->silence_timer, silence_fired);
    stele_list_push(all, &fetcher->all);
    return fetcher;
}

static void free_lines(struct stele_replica_fetcher *fetcher, struct stele_list *entries)
{
    while (!stele_list_is_empty(entries)) {
        struct stele_fetcher_entry *entry = STELE_CONTAINER_OF(entries->next, struct stele_fetcher_entry, in_fetcher);
        stele_list_remove(&entry->in_fetcher);
        stele_mem_free(mem_of(fetcher), line_of(entry));
    }
}

void stele_replica_fetchers_stop(struct stele_shard *shard)
{
    struct stele_list *all = &shard->fetchers.all;
    shard->fetchers.is_stopped = true;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        struct stele_replica_fetcher *fetcher = STELE_CONTAINER_OF(at, struct stele_replica_fetcher, all);
        if (fetcher->under_way > 0 && !fetcher->call.is_sent)
            stele_link_cancel(&fetcher->link, &fetcher->call);
        stele_link_close(&fetcher->link);
        stele_timer_cancel(shard->wheel, &fetcher->timer);
        stele_timer_cancel(shard->wheel, &fetcher->silence_timer);
    }
}

void stele_replica_fetchers_free(struct stele_shard *shard)
{
    while (!stele_list_is_empty(&shard->fetchers.all)) {
        struct stele_replica_fetcher *fetcher =
            STELE_CONTAINER_OF(shard->fetchers.all.next, struct stele_replica_fetcher, all);
        stele_list_remove(&fetcher->all);
        stele_timer_cancel(shard->wheel, &fetcher->timer);
        stele_timer_cancel(shard->wheel, &fetcher->silence_timer);
        stele_link_abandon(&fetcher->link);
        free_lines(fetcher, &fetcher->session.entries);
        free_lines(fetcher, &fetcher->session.forgotten);
        stele_mem_free(mem_of(fetcher), fetcher->lines);
        stele_mem_free(mem_of(fetcher), fetcher->forgotten);
        stele_mem_free(mem_of(fetcher), fetcher);
    }
}

static struct stele_replica_fetcher *fetcher_of(const struct stele_replica_line *line)
{
    return STELE_CONTAINER_OF(line->entry.fetcher, struct stele_replica_fetcher, session);
}

bool stele_replica_fetcher_join(struct stele_partition *partition, int32_t leader_id)
{
    struct stele_shard *shard = partition->shard;
    const struct stele_known_node *known = stele_nodes_find(shard->nodes, leader_id);
    if (partition->replica.line != NULL || shard->fetchers.is_stopped)
        return true;
    if (known == NULL || known->peer_address[0] == 0)
        return false;
    struct stele_replica_fetcher *fetcher = fetcher_to(shard, leader_id);
    struct stele_replica_line *line =
        fetcher != NULL ? stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*line)) : NULL;
    if (line == NULL)
        return false;
    line->partition = partition;
    line->key = partition->key;
    partition->replica.line = line;
    stele_fetcher_add(&fetcher->session, &line->entry);
    kick(fetcher);
    return true;
}

void stele_replica_fetcher_leave(struct stele_partition *partition)
{
    struct stele_replica_line *line = partition->replica.line;
    if (line == NULL)
        return;
    struct stele_replica_fetcher *fetcher = fetcher_of(line);
    partition->replica.line = NULL;
    line->partition = NULL;
    if (stele_fetcher_remove(&line->entry))
        kick(fetcher); /* the server is to forget it */
    else
        stele_mem_free(partition->shard->env->mem, line);
}

int32_t stele_replica_fetcher_leader(const struct stele_partition *partition)
{
    return partition->replica.line != NULL ? fetcher_of(partition->replica.line)->node_id : STELE_NO_NODE;
}

void stele_replica_fetcher_touch(struct stele_partition *partition)
{
    struct stele_replica_line *line = partition->replica.line;
    if (line == NULL)
        return;
    stele_fetcher_touch(&line->entry);
    kick(fetcher_of(line));
}
