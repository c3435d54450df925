/* `stele consume --group`: prints the records of the assigned partitions and commits those that were delivered.
 *
 * Invariants
 *  1. A partition's `position` never passes a record that cli/records/output.h has not reported as delivered.
 *  2. Every record that the consumer returns is either counted in `undelivered` or given back by a seek. So while
 *     `undelivered` is 0, the consumer's own position can be committed too; it also covers gaps and resets.
 *  3. No write blocks for long, so commits, rebalances and signals are handled however slow the reader is. */
#include "base/err.h"
#include "cli/common/connection.h"
#include "cli/common/options.h"
#include "cli/common/places.h"
#include "cli/records/consume.h"
#include "cli/records/output.h"
#include "host/system/clock.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    WAIT_MS = 100,
    PIPE_WAIT_MS = 5,
    COMMIT_INTERVAL_MS = 1000,
    SESSION_TIMEOUT_MS = 10000, /* the library's default */
    DRAIN_MS = 1000,            /* for the reader, before a revocation and after a signal */
    IDLE_READER_MS = 5000,      /* at the end, a reader may be waiting for this process to exit before it reads */
    GROUP_CHECK_MS = 100,
    WAIT_NOTICE_MS = 3000,
    WAIT_MARGIN_MS = 5000,
    JOIN_PATIENCE_MS = 30000, /* a shorter --idle-timeout does not cut a rebalance short */
};

struct topic {
    const char *name;
    struct stele_places_topic found; /* as it was at the start */
    bool has_places;                 /* its partitions' `start` and `stop` are offsets of that topic */
    bool was_revoked;                /* partitions were, since the last check for a deletion */
    int32_t *indexes;                /* into the member's partitions, by partition number */
    int32_t count;
};

struct partition {
    struct topic *topic;
    int32_t number;
    int64_t group_offset; /* scratch of count_left */
    int64_t start;        /* where --from is; -1: auto.offset.reset decides */
    int64_t stop;         /* where --to is; INT64_MAX: nowhere */
    int64_t position;     /* the offset to commit; -1: none */
    int64_t committed;    /* the last position sent in a commit; -1: none, or that commit failed */
    int64_t invalid;      /* a committed offset beyond the log end, until it is reset; 0: none */
    int64_t undelivered;
    bool has_from; /* at the start, the partition had reached the offset of --from */
    bool is_owned, is_at_stop, is_leaving;
};

struct member {
    struct stele_consume *consume;
    struct stele_group_consumer *consumer;
    struct stele_output output;
    struct stele_result failure; /* the first one; it ends the command */

    struct topic topics[STELE_CLI_LIST_MAX];
    struct partition *partitions;      /* of all topics; `p` is an index into them */
    struct stele_topic_offset *commit; /* room for every partition */
    int32_t count;

    bool has_joined;    /* there was an assignment, and it was not lost */
    bool was_member;    /* there was one at some time */
    bool is_held;       /* all partitions are paused, for the reader or at --count */
    bool is_committing; /* a periodic commit is pending */
    bool has_warned;    /* of the coordinator's present outage */
    bool is_done;
    int64_t commit_at_ms;
    struct stele_consume_outage outage; /* of partitions */

    /* Waiting at the end: the last observed progress and its time; -1: not waiting. */
    int64_t reader_at, reader_since_ms;
    int64_t group_left, group_since_ms, group_check_at_ms;
    int32_t group_epoch;
    bool has_said_waiting;
};

static int64_t now_ms(void)
{
    return stele_clock_mono_us() / 1000;
}

static bool check(struct member *member, struct stele_result result)
{
    if (member->failure.code == 0 && result.code != 0)
        member->failure = result;
    return result.code == 0;
}

static bool check_memory(struct member *member, const void *block)
{
    return block != NULL || check(member, (struct stele_result){.code = STELE_NO_MEMORY, .text = "out of memory"});
}

/* A partition that is added later is read from its beginning, and is beyond --to. */
static bool grow(struct member *member, struct topic *topic, int32_t count)
{
    if (count <= topic->count)
        return true;
    size_t total = (size_t)member->count + (size_t)(count - topic->count);
    struct partition *partitions = realloc(member->partitions, total * sizeof(*partitions));
    if (!check_memory(member, partitions))
        return false;
    member->partitions = partitions;
    struct stele_topic_offset *commit = realloc(member->commit, total * sizeof(*commit));
    if (!check_memory(member, commit))
        return false;
    member->commit = commit;
    int32_t *indexes = realloc(topic->indexes, (size_t)count * sizeof(*indexes));
    if (!check_memory(member, indexes))
        return false;
    topic->indexes = indexes;
    for (; topic->count < count; topic->count++) {
        indexes[topic->count] = member->count;
        partitions[member->count++] = (struct partition){
            .topic = topic, .number = topic->count, .start = -1, .stop = member->consume->to.is_there ? 0 : INT64_MAX};
    }
    return true;
}

/* NULL: the member does not subscribe to it. */
static struct topic *find_topic(struct member *member, const char *name)
{
    for (size_t i = 0; i < member->consume->topic_count; i++) {
        if (strcmp(member->topics[i].name, name) == 0)
            return &member->topics[i];
    }
    return NULL;
}

/* -1: not known. */
static int32_t find_partition(struct member *member, const char *name, int32_t number)
{
    const struct topic *topic = find_topic(member, name);
    return topic != NULL && number >= 0 && number < topic->count ? topic->indexes[number] : -1;
}

/* Pausing */

static bool is_at_limit(const struct member *member)
{
    return member->consume->records == member->consume->limit;
}

static void apply_pause(struct member *member, int32_t p)
{
    const struct partition *partition = &member->partitions[p];
    bool is_paused = member->is_held || partition->is_at_stop;
    (void)check(member, (is_paused ? stele_group_consumer_pause : stele_group_consumer_resume)(
                            member->consumer, partition->topic->name, partition->number));
}

static void hold(struct member *member, bool is_held)
{
    if (member->is_held == is_held)
        return;
    member->is_held = is_held;
    for (int32_t p = 0; p < member->count; p++) {
        if (member->partitions[p].is_owned)
            apply_pause(member, p);
    }
}

static void stop_at(struct member *member, int32_t p, int64_t position)
{
    struct partition *partition = &member->partitions[p];
    if (partition->invalid > 0 && position == partition->invalid)
        return;
    partition->invalid = 0;
    if (partition->is_at_stop || (position < partition->stop && partition->stop > 0))
        return;
    partition->is_at_stop = true;
    apply_pause(member, p);
}

/* Positions and commits */

static void write_some(struct member *member)
{
    struct stele_output_mark mark;
    stele_output_write(&member->output);
    while (stele_output_next(&member->output, &mark)) {
        member->partitions[mark.partition].position = mark.offset + 1;
        member->partitions[mark.partition].undelivered--;
    }
}

/* Gives the reader DRAIN_MS to take what is left. */
static void drain(struct member *member)
{
    int64_t deadline_ms = now_ms() + DRAIN_MS;
    write_some(member);
    while (!stele_output_is_settled(&member->output) && member->consume->printer.error == 0 && now_ms() < deadline_ms) {
        if (!stele_output_is_behind(&member->output))
            (void)poll(NULL, 0, PIPE_WAIT_MS);
        write_some(member);
    }
}

/* Invariant 2. Returns whether every owned partition has reached --to. */
static bool follow_consumer(struct member *member)
{
    bool is_at_stop = true;
    for (int32_t p = 0; p < member->count; p++) {
        struct partition *partition = &member->partitions[p];
        if (!partition->is_owned)
            continue;
        int64_t position = stele_group_consumer_position(member->consumer, partition->topic->name, partition->number);
        if (partition->undelivered == 0 && position >= 0)
            partition->position = position;
        stop_at(member, p, position);
        is_at_stop = is_at_stop && partition->is_at_stop;
    }
    return is_at_stop;
}

/* Fills member->commit with the positions that may not be committed yet. Returns their number. */
static size_t collect(struct member *member, bool includes_pending)
{
    size_t count = 0;
    (void)follow_consumer(member);
    for (int32_t p = 0; p < member->count; p++) {
        struct partition *partition = &member->partitions[p];
        if (!partition->is_owned || partition->position < 0 ||
            (partition->position == partition->committed && !includes_pending))
            continue;
        partition->committed = partition->position;
        member->commit[count++] = (struct stele_topic_offset){
            .topic = partition->topic->name, .partition = partition->number, .offset = partition->position};
    }
    return count;
}

static void forget_commits(struct member *member)
{
    for (int32_t p = 0; p < member->count; p++)
        member->partitions[p].committed = -1;
}

static void warn_once(struct member *member, const struct stele_result *result)
{
    if (!member->has_warned)
        stele_consume_say(member->consume, "%s; retrying", result->text);
    member->has_warned = true;
}

static void on_commit(void *arg, const struct stele_commit_report *report)
{
    struct member *member = arg;
    member->is_committing = false;
    if (report->result.code == 0) {
        member->has_warned = false;
        return;
    }
    forget_commits(member);
    warn_once(member, &report->result);
}

static void commit_async(struct member *member)
{
    int64_t interval_ms = member->consume->commit_interval_ms;
    if (member->is_committing)
        return;
    member->commit_at_ms = now_ms() + (interval_ms < 0 ? COMMIT_INTERVAL_MS : interval_ms);
    size_t count = collect(member, false);
    if (count == 0)
        return;
    member->is_committing =
        stele_group_consumer_commit_async(member->consumer, member->commit, count, on_commit, member).code == 0;
    if (!member->is_committing)
        forget_commits(member);
}

static struct stele_result commit_now(struct member *member)
{
    struct stele_result result = {.code = 0};
    size_t count = collect(member, member->is_committing);
    if (count > 0)
        result = stele_group_consumer_commit(member->consumer, member->commit, count);
    if (result.code != 0) {
        forget_commits(member);
        stele_consume_say(member->consume, "a commit failed, so the group will read the last records again");
    }
    return result;
}

/* Rebalances */

/* The offsets of --from and --to mean nothing in a new topic of the same name. It is read from its beginning. */
static void check_topic(struct member *member, struct topic *topic)
{
    struct stele_consume *consume = member->consume;
    struct stele_places_topic found;
    struct stele_result result = {.code = STELE_UNKNOWN_TOPIC_ID};
    if (!topic->has_places || !check(member, stele_places_topic(consume->client, topic->name, &found)) ||
        strcmp(found.id, topic->found.id) == 0)
        return;
    topic->has_places = false;
    for (int32_t number = 0; number < topic->count; number++)
        member->partitions[topic->indexes[number]].start = -1;
    (void)snprintf(result.text, sizeof(result.text),
                   "topic '%.249s' was deleted and created again before --to was reached", topic->name);
    if (consume->to.is_there)
        (void)check(member, result);
}

/* Only a partition that ended before --from at the start is looked up again. */
static bool check_from(struct member *member, const struct partition *partition)
{
    struct stele_consume *consume = member->consume;
    const char *name = partition->topic->name;
    int64_t end = 0;
    return partition->has_from || (check(member, stele_consume_find_end(consume, name, partition->number, &end)) &&
                                   check(member, stele_consume_check_from(consume, name, partition->number, end)));
}

/* A deleted topic shows only as a revocation. */
static void check_deletion(struct member *member, struct topic *topic)
{
    struct stele_consume *consume = member->consume;
    struct stele_places_topic found;
    topic->was_revoked = false;
    for (int32_t number = 0; number < topic->count; number++) {
        if (member->partitions[topic->indexes[number]].is_owned)
            return;
    }
    if (stele_places_topic(consume->client, topic->name, &found).code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
        stele_consume_say(consume, "topic '%s' was deleted; waiting for a new topic of that name", topic->name);
}

/* With --to latest, such a partition would count as read, and no fetch would apply auto.offset.reset. */
static bool is_beyond_end(const struct member *member, const struct partition *partition, int64_t committed)
{
    const struct stele_consume *consume = member->consume;
    int64_t end = 0;
    return committed > partition->stop && !consume->to.is_offset && consume->to.value == STELE_OFFSET_LATEST &&
           stele_consume_find_end(consume, partition->topic->name, partition->number, &end).code == 0 &&
           committed > end;
}

static void take_partition(struct member *member, int32_t p, int64_t committed)
{
    struct partition *partition = &member->partitions[p];
    int64_t position = committed;
    const int64_t invalid = is_beyond_end(member, partition, committed) ? committed : 0;
    if (committed < 0 && partition->start >= 0) {
        if (member->consume->from.is_offset && !check_from(member, partition))
            return;
        position = partition->start;
        if (!check(member,
                   stele_group_consumer_seek(member->consumer, partition->topic->name, partition->number, position)))
            return;
    }
    *partition = (struct partition){.topic = partition->topic,
                                    .number = partition->number,
                                    .start = partition->start,
                                    .stop = partition->stop,
                                    .position = position,
                                    .committed = committed,
                                    .invalid = invalid,
                                    .has_from = partition->has_from,
                                    .is_owned = true};
    stop_at(member, p, position);
    apply_pause(member, p);
    if (committed < 0) /* Store where --from was, or the next owner would evaluate its own --from. */
        member->commit_at_ms = 0;
}

static bool is_leaving(void *arg, int32_t partition)
{
    const struct member *member = arg;
    return member->partitions[partition].is_leaving;
}

static void give_up(struct member *member, const struct stele_rebalance *event)
{
    bool has_any = false;
    for (size_t i = 0; i < event->partition_count; i++) {
        int32_t p = find_partition(member, event->partitions[i].topic, event->partitions[i].partition);
        if (p >= 0 && member->partitions[p].is_owned)
            has_any = member->partitions[p].is_leaving = true;
        if (p >= 0)
            member->partitions[p].topic->was_revoked = event->kind == STELE_REBALANCE_REVOKED;
    }
    if (has_any && event->kind == STELE_REBALANCE_REVOKED) {
        member->consume->records -= (int64_t)stele_output_drop(&member->output, is_leaving, member, false);
        drain(member);
        struct stele_result result = commit_now(member);
        if (result.code != 0)
            stele_consume_say(member->consume, "%s", result.text);
    }
    member->consume->records -= (int64_t)stele_output_drop(&member->output, is_leaving, member, true);
    for (int32_t p = 0; p < member->count; p++) {
        if (member->partitions[p].is_leaving)
            member->partitions[p].is_owned = member->partitions[p].is_leaving = false;
    }
}

static void on_rebalance(void *arg, const struct stele_rebalance *event)
{
    struct member *member = arg;
    member->group_since_ms = -1;
    if (event->kind != STELE_REBALANCE_ASSIGNED) {
        give_up(member, event);
        if (event->kind == STELE_REBALANCE_LOST) {
            member->has_joined = false;
            stele_consume_say(member->consume, "lost its partitions: %s", event->reason);
        }
        return;
    }
    member->has_joined = member->was_member = true;
    stele_consume_note_idle(member->consume, false, 0);
    for (size_t i = 0; i < event->partition_count && member->failure.code == 0; i++) {
        const struct stele_topic_offset *assigned = &event->partitions[i];
        struct topic *topic = find_topic(member, assigned->topic);
        if (topic == NULL) /* a static member's earlier subscription; it is about to be revoked */
            continue;
        if (i == 0 || strcmp(assigned->topic, event->partitions[i - 1].topic) != 0)
            check_topic(member, topic);
        if (member->failure.code == 0 && grow(member, topic, assigned->partition + 1))
            take_partition(member, topic->indexes[assigned->partition], assigned->offset);
    }
}

/* The end of --to. A member that left as soon as its own partitions were read could strand partitions that a rebalance
 * is about to give it, such as those of a member that has just died. So it stays until the group has reached --to. */

/* The offsets that other members have yet to commit below --to. *out_first is one of their partitions. */
static int64_t count_left(struct member *member, const struct stele_group_description *group, bool is_stable,
                          int32_t *out_first)
{
    int64_t left = 0;
    for (int32_t p = 0; p < member->count; p++)
        member->partitions[p].group_offset = -1;
    for (size_t i = 0; i < group->offset_count; i++) {
        int32_t p = find_partition(member, group->offsets[i]->topic, group->offsets[i]->partition);
        if (p >= 0)
            member->partitions[p].group_offset = group->offsets[i]->offset;
    }
    for (int32_t p = 0; p < member->count; p++) {
        const struct partition *partition = &member->partitions[p];
        int64_t committed = partition->group_offset;
        int64_t behind = partition->stop - (committed >= 0 ? committed : partition->start < 0 ? 0 : partition->start);
        if (behind <= 0 && committed < 0 && !is_stable)
            behind = 1; /* This member may yet get the partition, and must then store its start. */
        if (partition->is_owned || behind <= 0)
            continue;
        *out_first = left == 0 ? p : *out_first;
        left = behind > INT64_MAX - left ? INT64_MAX : left + behind;
    }
    return left;
}

/* After a session timeout without progress, the rest belongs to a member that is stuck, or has a longer timeout. */
static void wait_for_others(struct member *member, int64_t left, int32_t p, int32_t group_epoch)
{
    struct stele_consume *consume = member->consume;
    const struct partition *partition = &member->partitions[p];
    int64_t session_ms =
        consume->session_timeout_ms > SESSION_TIMEOUT_MS ? consume->session_timeout_ms : SESSION_TIMEOUT_MS;
    if (member->group_since_ms < 0 || left != member->group_left || group_epoch != member->group_epoch) {
        member->group_epoch = group_epoch;
        member->group_left = left;
        member->group_since_ms = now_ms();
    }
    int64_t waited_ms = now_ms() - member->group_since_ms;
    if (waited_ms >= session_ms + WAIT_MARGIN_MS) {
        stele_consume_say(consume, "%s/%d belongs to another member, which has not reached --to; leaving it unread",
                          partition->topic->name, partition->number);
        member->is_done = true;
    } else if (waited_ms >= WAIT_NOTICE_MS && !member->has_said_waiting) {
        stele_consume_say(consume, "waiting for another member to commit %s/%d up to offset %lld",
                          partition->topic->name, partition->number, (long long)partition->stop);
        member->has_said_waiting = true;
    }
}

static void check_group(struct member *member)
{
    struct stele_group_description *group = NULL;
    bool owns_all = true;
    int32_t first = 0;
    for (int32_t p = 0; p < member->count; p++)
        owns_all = owns_all && member->partitions[p].is_owned;
    member->is_done = owns_all;
    if (owns_all || now_ms() < member->group_check_at_ms)
        return;
    commit_async(member); /* The others may be waiting for this member. */
    struct stele_result result = stele_group_describe(member->consume->client, member->consume->group, 0, &group);
    if (!check(member, result))
        return;
    /* A description grows with the members, and each of them may be asking. */
    member->group_check_at_ms = now_ms() + GROUP_CHECK_MS + 10 * (int64_t)group->member_count;
    int64_t left = count_left(member, group, strcmp(group->state, "Stable") == 0, &first);
    member->is_done = left == 0;
    if (left > 0) {
        check_topic(member, member->partitions[first].topic);
        wait_for_others(member, left, first, group->group_epoch);
    }
    stele_group_description_free(group);
}

/* Everything is written, and some of it is still in the pipe. */
static void wait_for_reader(struct member *member)
{
    if (member->reader_since_ms < 0 || member->reader_at != member->output.delivered) {
        member->reader_at = member->output.delivered;
        member->reader_since_ms = now_ms();
    }
    if (now_ms() - member->reader_since_ms >= IDLE_READER_MS)
        stele_output_trust_pipe(&member->output);
}

static void check_end(struct member *member)
{
    bool has_read_all =
        is_at_limit(member) || (member->consume->to.is_there && member->has_joined && follow_consumer(member));
    if (!has_read_all || stele_output_is_behind(&member->output))
        member->reader_since_ms = -1;
    else if (!stele_output_is_settled(&member->output))
        wait_for_reader(member);
    else if (is_at_limit(member))
        member->is_done = true;
    else
        check_group(member);
}

/* Reading */

static void take_record(struct member *member, int32_t p, const struct stele_record_view *record)
{
    struct stele_consume *consume = member->consume;
    struct partition *partition = &member->partitions[p];
    const char *topic = partition->topic->name;
    int64_t offset = record->offset;
    if (offset >= partition->stop || is_at_limit(member)) {
        if (!check(member, stele_group_consumer_seek(member->consumer, topic, record->partition, offset)))
            partition->undelivered++;
        stop_at(member, p, offset);
        return;
    }
    partition->undelivered++;
    if (!stele_consume_decode(consume, topic, record, &member->failure)) /* it stays undelivered */
        return;
    stele_output_add(&member->output, topic, p, record);
    stele_consume_count(consume, topic, record);
    stop_at(member, p, offset + 1);
}

/* Returns whether there was a record. */
static bool read_one(struct member *member, int wait_ms)
{
    struct stele_record_view record;
    const char *topic = NULL;
    struct stele_result result = stele_group_consumer_next(member->consumer, wait_ms, &record, &topic);
    int32_t p = result.code == 0 ? find_partition(member, topic, record.partition) : -1;
    if (p >= 0 && member->failure.code == 0)
        take_record(member, p, &record);
    else if (p >= 0) /* invariant 2 */
        member->partitions[p].undelivered++;
    else if (result.code != STELE_REQUEST_TIMED_OUT && result.is_retriable && member->was_member)
        warn_once(member, &result);
    else if (result.code != STELE_REQUEST_TIMED_OUT)
        (void)check(member, result);
    return result.code == 0;
}

/* Paused partitions have no status, and check_deletion reports a deleted topic. */
static void check_outage(struct member *member)
{
    if (member->is_held || !stele_consume_outage_is_due(&member->outage))
        return;
    const struct stele_result status = stele_group_consumer_status(member->consumer);
    if (status.code == 0 || status.is_retriable)
        stele_consume_outage_note(member->consume, &member->outage, &status, "all assigned partitions");
}

static bool should_stop(const struct member *member)
{
    return member->is_done || member->failure.code != 0 || member->consume->printer.error != 0 ||
           member->consume->has_timed_out || stele_consume_is_interrupted();
}

/* An outage must not look like the end of the records. */
static void check_timeout(struct member *member)
{
    static const struct stele_result unassigned = {
        .code = STELE_REQUEST_TIMED_OUT,
        .text = "the group gave no assignment in time; raise --idle-timeout, or see stele group describe"};
    if (member->consume->has_timed_out)
        (void)check(member, member->has_joined ? stele_group_consumer_status(member->consumer) : unassigned);
}

static void read_all(struct member *member)
{
    struct stele_output *output = &member->output;
    int wait_ms = 0;
    while (!should_stop(member)) {
        bool has_record = read_one(member, wait_ms);
        stele_consume_note_idle(member->consume, !has_record && !member->is_held && !stele_output_is_behind(output),
                                member->has_joined ? 0 : JOIN_PATIENCE_MS);
        wait_ms = 0;
        if (has_record && stele_output_level(output) == 0 && !is_at_limit(member))
            continue;
        write_some(member);
        /* Pausing drops fetched records, so a slow reader first lets the buffer grow by a record per write. */
        hold(member, is_at_limit(member) || stele_output_level(output) > 1);
        check_outage(member);
        if (!should_stop(member))
            check_end(member);
        for (size_t i = 0; i < member->consume->topic_count && !should_stop(member); i++) {
            if (member->topics[i].was_revoked)
                check_deletion(member, &member->topics[i]);
        }
        if (!should_stop(member) && now_ms() >= member->commit_at_ms)
            commit_async(member);
        if (!has_record && !stele_output_is_behind(output))
            wait_ms = stele_output_is_settled(output) || member->reader_since_ms < 0 ? WAIT_MS : PIPE_WAIT_MS;
    }
    check_timeout(member);
}

static bool is_any(void *arg, int32_t partition)
{
    (void)arg;
    (void)partition;
    return true;
}

static void leave(struct member *member)
{
    if (stele_consume_is_interrupted())
        (void)stele_output_drop(&member->output, is_any, NULL, false);
    drain(member);
    bool is_committed = check(member, commit_now(member));
    stele_group_consumer_on_rebalance(member->consumer, NULL, NULL);
    (void)stele_group_consumer_close(member->consumer, is_committed && member->has_joined ? -1 : DRAIN_MS);
}

static void note_reached_from(struct member *member, const struct topic *topic)
{
    const struct stele_consume *consume = member->consume;
    const struct stele_cli_place end = {.value = STELE_OFFSET_LATEST};
    int64_t *ends = calloc((size_t)topic->count + 1, sizeof(*ends));
    bool has_ends = ends != NULL && stele_places_all(consume->client, topic->name, topic->count, &end, ends).code == 0;
    for (int32_t number = 0; has_ends && number < topic->count; number++)
        member->partitions[topic->indexes[number]].has_from = ends[number] >= consume->from.value;
    free(ends);
}

/* --from and --to are evaluated once, before joining, so that a slow rebalance skips no record. */
static bool find_places(struct member *member, struct topic *topic)
{
    struct stele_consume *consume = member->consume;
    if (!check(member, stele_places_topic(consume->client, topic->name, &topic->found)) ||
        !grow(member, topic, topic->found.partitions))
        return false;
    const bool is_from_earliest = !consume->from.is_offset && consume->from.value == STELE_OFFSET_EARLIEST;
    const bool follows_policy = is_from_earliest && stele_cli_property(consume->cli, "auto.offset.reset") != NULL;
    if (!consume->to.is_there && is_from_earliest)
        return true;
    topic->has_places = true;
    struct stele_consume_span *spans = calloc((size_t)topic->count + 1, sizeof(*spans));
    if (!check_memory(member, spans))
        return false;
    for (int32_t number = 0; number < topic->count; number++)
        spans[number].is_selected = true;
    bool is_found = check(member, stele_consume_find_spans(consume, topic->name, topic->count, spans));
    for (int32_t number = 0; is_found && number < topic->count; number++) {
        member->partitions[topic->indexes[number]].start = follows_policy ? -1 : spans[number].start;
        member->partitions[topic->indexes[number]].stop = spans[number].stop;
    }
    free(spans);
    if (is_found && consume->from.is_offset)
        note_reached_from(member, topic);
    return is_found;
}

static bool join(struct member *member)
{
    struct stele_consume *consume = member->consume;
    struct stele_cli_properties properties;
    char session_ms[24];
    (void)snprintf(session_ms, sizeof(session_ms), "%lld",
                   consume->session_timeout_ms < 0 ? SESSION_TIMEOUT_MS : (long long)consume->session_timeout_ms);
    const struct stele_setting settings[] = {
        STELE_CONSUME_SETTINGS(consume),
        {"group.id", consume->group},
        {"group.instance.id", consume->instance_id == NULL ? "" : consume->instance_id},
        {"group.remote.assignor", consume->assignor == NULL ? "" : consume->assignor},
        {"session.timeout.ms", session_ms},
        {"enable.auto.commit", "false"},
        {NULL, NULL}};
    (void)stele_cli_properties(consume->cli, settings, &properties);
    for (struct stele_setting *row = properties.rows; row->name != NULL; row++) {
        if (strcmp(row->name, "group.id") == 0) /* --group overrides the profile */
            row->value = consume->group;
    }
    member->consumer = stele_group_consumer_new(consume->client, properties.rows, &member->failure);
    if (member->consumer == NULL)
        return false;
    stele_group_consumer_on_rebalance(member->consumer, on_rebalance, member);
    stele_group_consumer_on_reset(member->consumer, stele_consume_say_reset, consume);
    return check(member, stele_group_consumer_subscribe(member->consumer, consume->topics));
}

int stele_consume_in_group(struct stele_consume *consume)
{
    struct member member = {.consume = consume, .reader_since_ms = -1, .group_since_ms = -1};
    stele_output_init(&member.output, &consume->printer);
    for (size_t i = 0; i < consume->topic_count; i++)
        member.topics[i].name = consume->topics[i];
    bool is_found = true;
    for (size_t i = 0; i < consume->topic_count && is_found; i++)
        is_found = find_places(&member, &member.topics[i]);
    if (is_found && join(&member)) {
        read_all(&member);
        leave(&member);
    }
    stele_group_consumer_free(member.consumer);
    stele_output_deinit(&member.output);
    for (size_t i = 0; i < consume->topic_count; i++)
        free(member.topics[i].indexes);
    free(member.partitions);
    free(member.commit);
    return stele_consume_end(consume, &member.failure, consume->to.is_there && !member.is_done);
}
