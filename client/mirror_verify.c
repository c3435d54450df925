/* Verifies a mirror: its topics, the batches of each partition, and then the group offsets.
 *
 * The source may be in use. So its offsets are read once at the start, the mirror gets some time to reach them, and
 * whatever is newer is only counted. */
#include "client/mirror_reader.h"

#include "base/guard.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { LEDGER_SLOTS = 1 << 21, PAUSE_MS = 250 };

struct verification {
    struct stele_client *client;
    const struct stele_mirror_description *mirror;
    struct stele_source_view *view; /* from the start, with each start_offset as compared; NULL: no topic is copied */
    const char **named;             /* the topics of the view; none: all */
    size_t named_count;
    struct stele_mirror_verdict *verdict;
    size_t capacity; /* of its differences */
    int64_t wait_left_ms;
    void (*on_progress)(void *arg, const struct stele_mirror_verdict *so_far);
    void *arg;
    struct stele_mirror_reader reader;
    unsigned side;      /* of the last read */
    int64_t read_bytes; /* of the source's partition */
};

static STELE_PRINTF(3, 4) void add_difference(struct verification *verification, struct stele_mirror_difference place,
                                              const char *format, ...)
{
    struct stele_mirror_verdict *verdict = verification->verdict;
    struct stele_answer_memory *memory = stele_answer_of(verdict);
    const struct stele_mirror_difference **list = (void *)(uintptr_t)verdict->differences;
    char text[2 * STELE_ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (verdict->difference_count == verification->capacity) {
        list = stele_answer_list(memory, 2 * verification->capacity + 8);
        if (list == NULL)
            return;
        for (size_t i = 0; i < verdict->difference_count; i++)
            list[i] = verdict->differences[i];
        verdict->differences = list;
        verification->capacity = 2 * verification->capacity + 8;
    }
    struct stele_mirror_difference *difference = stele_answer_alloc(memory, sizeof(*difference));
    if (difference == NULL)
        return;
    *difference = place;
    difference->topic = stele_answer_text(memory, place.topic);
    difference->group_id = stele_answer_text(memory, place.group_id);
    difference->text = stele_answer_text(memory, text);
    list[verdict->difference_count++] = difference;
}

static struct stele_mirror_difference place(const char *kind, const char *topic, int32_t partition, int64_t offset)
{
    return (struct stele_mirror_difference){.kind = kind, .topic = topic, .partition = partition, .offset = offset};
}

/* False, at once, when the time to wait is used up. */
static bool wait_a_moment(struct verification *verification)
{
    struct stele_client *client = verification->client;
    const int64_t pause_ms = stele_min_i64(verification->wait_left_ms, PAUSE_MS);
    const int64_t until = stele_client__now_ms(client) + pause_ms;
    verification->wait_left_ms -= pause_ms;
    for (int64_t left_ms; (left_ms = until - stele_client__now_ms(client)) > 0;)
        (void)stele_client_poll(client, (int)left_ms);
    return pause_ms > 0;
}

static bool is_in_state(const struct stele_mirror_topic_status *topic, const char *state)
{
    return topic != NULL && strcmp(topic->state, state) == 0;
}

static bool is_promoted(const struct stele_mirror_topic_status *topic)
{
    return is_in_state(topic, "promoted") || is_in_state(topic, "promoting");
}

static bool is_copied(const struct stele_mirror_topic_status *topic)
{
    return !is_in_state(topic, "pending") && !is_in_state(topic, "refused");
}

/* Whether the error of a source's partition means that its topic was deleted or re-created. */
static bool is_gone(enum stele_err err)
{
    return err == STELE_UNKNOWN_TOPIC_OR_PARTITION || err == STELE_UNKNOWN_TOPIC_ID ||
           err == STELE_INCONSISTENT_TOPIC_ID;
}

/* Whether the error of a view means that groups of the source are between two coordinators. */
static bool is_failing_over(int code)
{
    return code == STELE_COORDINATOR_NOT_AVAILABLE || code == STELE_COORDINATOR_LOAD_IN_PROGRESS ||
           code == STELE_NOT_COORDINATOR;
}

static const struct stele_mirror_topic_status *find_topic(const struct stele_mirror_description *mirror,
                                                          const char *name)
{
    for (size_t low = 0, high = mirror->topic_count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const int order = strcmp(mirror->topics[middle]->name, name);
        if (order == 0)
            return mirror->topics[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

/* Records */

static enum stele_err read_side(void *arg, unsigned side, int64_t offset, struct stele_batch_range *out_range)
{
    struct verification *verification = arg;
    struct stele_mirror_verdict so_far = *verification->verdict;
    const enum stele_err err = stele_mirror_reader_read(&verification->reader, side, offset, out_range);
    verification->side = side;
    verification->read_bytes += err == STELE_OK && side == STELE_SIDE_SOURCE ? (int64_t)out_range->count : 0;
    so_far.bytes += verification->read_bytes;
    if (verification->on_progress != NULL)
        verification->on_progress(verification->arg, &so_far);
    return err;
}

/* NULL: the partition has not stopped. */
static const struct stele_mirror_partition_status *find_stop(const struct verification *verification, const char *topic,
                                                             int32_t partition)
{
    const struct stele_mirror_description *mirror = verification->mirror;
    for (size_t i = 0; i < mirror->partition_count; i++) {
        const struct stele_mirror_partition_status *status = mirror->partitions[i];
        if (status->is_stopped && status->partition == partition && strcmp(status->topic, topic) == 0)
            return status;
    }
    return NULL;
}

/* Returns false if the source cannot be read. */
static bool verify_partition(struct verification *verification, struct stele_source_partition *source,
                             struct stele_compared_logs logs)
{
    struct stele_mirror_verdict *verdict = verification->verdict;
    struct stele_comparison found;
    logs.from = source->start_offset;
    logs.until = source->end_offset;
    verification->reader.partition = source->partition;
    verification->reader.error.text[0] = 0;
    verification->read_bytes = 0;
    const enum stele_err err = stele_compare_logs(&logs, &found);
    if (err != STELE_OK) {
        const char *text = verification->reader.error.text;
        const bool is_of_copy = verification->side == STELE_SIDE_COPY;
        const bool is_corrupt = err == STELE_CORRUPT_MESSAGE;
        add_difference(verification, place(is_corrupt ? "records" : "unchecked", source->topic, source->partition, -1),
                       "the %s cannot be read: %s", is_of_copy ? "copy" : "source",
                       text[0] != 0 ? text : stele_err_text(err));
        return is_of_copy || is_corrupt;
    }
    source->start_offset = found.start_offset;
    verdict->partition_count++;
    verdict->batch_count += found.batch_count;
    verdict->bytes += found.bytes;
    verdict->compacted_records += found.compacted_records;
    verdict->expired_offsets += found.expired_offsets;
    verdict->newer_offsets += stele_max_i64(found.source_end_offset - source->end_offset, 0);
    /* The cause of a stop can be below the source's log start, where nothing is compared. */
    const struct stele_mirror_partition_status *stop = find_stop(verification, source->topic, source->partition);
    if (found.likeness == STELE_LOGS_AGREE && stop != NULL && STELE_GUARD(382))
        add_difference(verification, place("records", source->topic, source->partition, -1),
                       "the partition has stopped as %s%s%s", stop->state, stop->text[0] != 0 ? ": " : "", stop->text);
    else if (found.likeness != STELE_LOGS_AGREE)
        add_difference(verification,
                       place(found.likeness == STELE_LOGS_DIFFER ? "records" : "behind", source->topic,
                             source->partition, found.offset),
                       "%s", found.text);
    return true;
}

/* Returns the number of the copy's partitions, or -1 after it has noted why that is not known. */
static int64_t await_copy(struct verification *verification, const struct stele_mirror_topic_status *topic,
                          const struct stele_source_partition *sources, size_t count)
{
    for (;;) {
        struct stele_offsets *ends = NULL;
        const struct stele_result result =
            stele_topic_offsets(verification->client, topic->name, STELE_OFFSET_LATEST, &ends);
        if (ends == NULL) {
            add_difference(verification, place("unchecked", topic->name, -1, -1), "the copy cannot be read: %s",
                           result.text);
            return -1;
        }
        const size_t copy_count = ends->partition_count;
        bool is_behind = copy_count < count && !verification->mirror->is_paused;
        for (size_t i = 0; i < count && i < copy_count && !is_behind; i++)
            is_behind = ends->partitions[i]->offset < sources[i].end_offset && !verification->mirror->is_paused &&
                        find_stop(verification, topic->name, (int32_t)i) == NULL;
        stele_offsets_free(ends);
        if (!is_behind || is_promoted(topic) || !wait_a_moment(verification))
            return (int64_t)copy_count;
    }
}

static struct stele_result find_policy(struct stele_client *client, const char *topic, bool *out_is_compacted)
{
    static const char *const names[] = {"cleanup.policy", NULL};
    struct stele_config *config = NULL;
    const struct stele_result result = stele_config_describe(client, STELE_CONFIG_TOPIC, topic, names, 0, &config);
    *out_is_compacted = config != NULL && config->setting_count == 1 && config->settings[0]->value != NULL &&
                        strstr(config->settings[0]->value, "compact") != NULL;
    stele_config_free(config);
    return result;
}

/* Returns false if the source cannot be read. Every further partition would then wait for its timeout. */
static bool verify_topic(struct verification *verification, const struct stele_mirror_topic_status *topic)
{
    const struct stele_source_view *view = verification->view;
    const struct stele_source_partition *first =
        is_copied(topic) ? stele_source_view_partition(view, topic->name, 0) : NULL;
    const struct stele_mirror_difference whole = place("topic", topic->name, -1, -1);
    struct stele_compared_logs logs = {.mem = verification->client->env->mem,
                                       .read = read_side,
                                       .arg = verification,
                                       .is_promoted = is_promoted(topic),
                                       .slots_max = LEDGER_SLOTS};
    if (first == NULL || is_gone(first->err)) {
        add_difference(verification, whole, "%s%s%s",
                       is_copied(topic)
                           ? "the source has deleted or re-created the topic, or hides it from the mirror's user"
                       : topic->code != 0 ? "it matches, but is not copied"
                                          : "it is not copied yet",
                       topic->text[0] != 0 ? ": " : "", topic->text);
        return true;
    }
    struct stele_source_partition *sources = &view->partitions[first - view->partitions];
    size_t count = 0;
    while (sources + count < view->partitions + view->partition_count && strcmp(sources[count].topic, topic->name) == 0)
        count++;
    const int64_t copy_count = await_copy(verification, topic, sources, count);
    if (copy_count < 0)
        return true;
    if (copy_count < (int64_t)count || (copy_count > (int64_t)count && !logs.is_promoted))
        add_difference(verification, whole, "it has %zu partitions at the source and %lld in the copy", count,
                       (long long)copy_count);
    const struct stele_result result = find_policy(verification->client, topic->name, &logs.is_compacted);
    if (result.code != 0) {
        add_difference(verification, place("unchecked", topic->name, -1, -1), "its cleanup.policy cannot be read: %s",
                       result.text);
        return true;
    }
    bool is_readable = true;
    verification->reader = (struct stele_mirror_reader){.client = verification->client,
                                                        .mirror = verification->mirror->name,
                                                        .topic = topic->name,
                                                        .leaders.client = verification->client};
    for (size_t i = 0; i < count && (int64_t)i < copy_count && is_readable; i++) {
        if (sources[i].err == STELE_OK)
            is_readable = verify_partition(verification, &sources[i], logs);
        else
            add_difference(verification, place("unchecked", topic->name, sources[i].partition, -1),
                           "the source cannot be read: %s", stele_err_text(sources[i].err));
    }
    stele_mirror_reader_deinit(&verification->reader);
    verification->verdict->topic_count++;
    return is_readable;
}

/* Group offsets */

/* An offset outside the log is copied as the log's nearest end. */
static int64_t clamp(const struct stele_source_partition *log, int64_t offset)
{
    if (log == NULL || log->err != STELE_OK || offset < 0)
        return offset;
    return stele_max_i64(stele_min_i64(offset, log->end_offset), log->start_offset);
}

static bool has_members(struct stele_client *client, const char *group_id)
{
    struct stele_group_description *group = NULL;
    (void)stele_group_describe(client, group_id, 0, &group);
    const bool has_some = group != NULL && group->member_count > 0;
    stele_group_description_free(group);
    return has_some;
}

/* The copy agrees with what the source had at the start. If the group runs at the source, the copy may be newer; it
 * then lies between that and what the source has `now`. */
static bool offsets_agree(const struct verification *verification, const struct stele_source_offset *before,
                          const struct stele_source_view *now, size_t *inout_at, int64_t copied)
{
    const struct stele_source_partition *log =
        stele_source_view_partition(verification->view, before->topic, before->partition);
    int64_t latest = before->offset;
    for (; *inout_at < now->offset_count; ++*inout_at) {
        const int order = stele_source_offset_compare(&now->offsets[*inout_at], before);
        latest = order == 0 ? now->offsets[*inout_at].offset : latest;
        if (order >= 0)
            break;
    }
    if (copied >= stele_min_i64(before->offset, latest) && copied <= stele_max_i64(before->offset, latest))
        return true;
    return clamp(log, copied) == clamp(log, before->offset) && (log == NULL || copied <= log->end_offset);
}

/* Reads this cluster's offset for each of the view's. Returns false after it has noted why it cannot. */
static bool read_copied(struct verification *verification, struct stele_partition_choice *choices, int64_t *out_copied)
{
    const struct stele_source_view *view = verification->view;
    for (size_t first = 0, end = 0; first < view->offset_count; first = end) {
        const char *group_id = view->offsets[first].group_id;
        struct stele_committed_offsets *found = NULL;
        for (; end < view->offset_count && strcmp(view->offsets[end].group_id, group_id) == 0; end++)
            choices[end] = (struct stele_partition_choice){view->offsets[end].topic, view->offsets[end].partition};
        const struct stele_result result =
            stele_group_offsets(verification->client, group_id, choices + first, end - first, &found);
        for (size_t i = 0; found != NULL && i < end - first; i++)
            out_copied[first + i] = i < found->offset_count ? found->offsets[i]->offset : -1;
        stele_committed_offsets_free(found);
        if (result.code != 0) {
            struct stele_mirror_difference where = place("unchecked", "", -1, -1);
            where.group_id = group_id;
            add_difference(verification, where, "its offsets here cannot be read: %s", result.text);
            return false;
        }
    }
    return true;
}

/* Returns whether waiting could remove one of the differences that it adds. */
static bool compare_offsets(struct verification *verification, const struct stele_source_view *now,
                            const int64_t *copied)
{
    struct stele_mirror_verdict *verdict = verification->verdict;
    const char *asked_id = "";
    bool is_here = false, may_catch_up = false;
    for (size_t i = 0, at = 0; i < verification->view->offset_count; i++) {
        const struct stele_source_offset *source = &verification->view->offsets[i];
        if (source->offset < 0)
            continue;
        verdict->group_offset_count++;
        if (offsets_agree(verification, source, now, &at, copied[i]))
            continue;
        const bool was_promoted = is_promoted(find_topic(verification->mirror, source->topic));
        if (!was_promoted && strcmp(asked_id, source->group_id) != 0) {
            asked_id = source->group_id;
            is_here = has_members(verification->client, asked_id);
        }
        if (copied[i] > source->offset && (was_promoted || is_here)) {
            verdict->moved_offsets++;
            continue;
        }
        char here[32] = "nothing";
        struct stele_mirror_difference where = place("group", source->topic, source->partition, -1);
        where.group_id = source->group_id;
        if (copied[i] >= 0)
            (void)snprintf(here, sizeof(here), "%lld", (long long)copied[i]);
        add_difference(verification, where, "it has committed %lld at the source and %s here%s",
                       (long long)source->offset, here,
                       was_promoted ? ", and offsets are not copied after a promotion"
                       : is_here    ? ", and has members here, whose commits the mirror does not replace"
                                    : "");
        may_catch_up = may_catch_up || (!was_promoted && !is_here && !verification->mirror->is_paused);
    }
    return may_catch_up;
}

/* The offsets here are read before the source's, so that a running group cannot put them ahead. */
static void verify_groups(struct verification *verification)
{
    struct stele_mirror_verdict *verdict = verification->verdict;
    struct stele_answer_memory *memory = stele_answer_of(verification->view);
    const size_t count = verification->view->offset_count, difference_count = verdict->difference_count;
    struct stele_partition_choice *choices = stele_answer_alloc(memory, (count + 1) * sizeof(*choices));
    int64_t *copied = stele_answer_alloc(memory, (count + 1) * sizeof(*copied));
    stele_answer_of(verdict)->is_out_of_memory |= choices == NULL || copied == NULL;
    for (bool goes_on = count > 0 && choices != NULL && copied != NULL; goes_on;) {
        struct stele_source_view *now = NULL;
        verdict->difference_count = difference_count;
        verdict->group_offset_count = verdict->moved_offsets = 0;
        if (!read_copied(verification, choices, copied))
            return;
        const struct stele_result result = stele_client__view_source(
            verification->client, verification->mirror->name, verification->named, verification->named_count, &now);
        if (now == NULL)
            add_difference(verification, place("unchecked", "", -1, -1),
                           "the source's group offsets cannot be read: %s", result.text);
        goes_on = (now != NULL ? compare_offsets(verification, now, copied) : is_failing_over(result.code)) &&
                  wait_a_moment(verification);
        stele_answer_free(now);
    }
}

/* The call */

static bool is_wanted(const char *const *topics, const char *name)
{
    for (const char *const *at = topics; at != NULL && *at != NULL; at++) {
        if (strcmp(*at, name) == 0)
            return true;
    }
    return topics == NULL;
}

static size_t count_topics(const char *const *topics)
{
    size_t count = 0;
    while (topics != NULL && topics[count] != NULL)
        count++;
    return count;
}

/* Whether this entry of the view is the first of a topic that the mirror's description lacks. */
static bool is_unknown_topic(const struct verification *verification, const struct stele_source_partition *source)
{
    return source->partition <= 0 && find_topic(verification->mirror, source->topic) == NULL && STELE_GUARD(381);
}

/* Whether the mirror is about to create a topic, or a partition of the source is between two leaders. */
static bool is_unsettled(const struct verification *verification, const char *const *topics)
{
    const struct stele_mirror_description *mirror = verification->mirror;
    const bool creates_topics = !mirror->is_paused && !mirror->is_promoted;
    for (size_t i = 0; i < mirror->topic_count && creates_topics; i++) {
        if (is_in_state(mirror->topics[i], "pending") && is_wanted(topics, mirror->topics[i]->name))
            return true;
    }
    for (size_t i = 0; verification->view != NULL && i < verification->view->partition_count; i++) {
        const struct stele_source_partition *source = &verification->view->partitions[i];
        if (creates_topics && is_unknown_topic(verification, source))
            return true;
        if (source->err != STELE_OK && !is_gone(source->err) && stele_err_class(source->err) != STELE_CLASS_FATAL)
            return true;
    }
    return false;
}

/* Without `topics`, the source is also asked for the topics that the mirror does not know. */
static struct stele_result view_source(struct verification *verification, const char *const *topics)
{
    const struct stele_mirror_description *mirror = verification->mirror;
    verification->named = stele_answer_list(stele_answer_of(verification->verdict), count_topics(topics));
    verification->named_count = 0;
    if (verification->named == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    for (const char *const *at = topics; at != NULL && *at != NULL; at++) {
        const struct stele_mirror_topic_status *topic = find_topic(mirror, *at);
        if (topic == NULL)
            return stele_client__failure(STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                         "the mirror does not have the topic '%.250s'", *at);
        if (is_copied(topic))
            verification->named[verification->named_count++] = *at;
    }
    if (topics != NULL && verification->named_count == 0)
        return stele_client__result(STELE_OK, "");
    return stele_client__view_source(verification->client, mirror->name, verification->named, verification->named_count,
                                     &verification->view);
}

/* Describes the mirror and its source. The caller frees both descriptions, also after an error. */
static struct stele_result describe_settled(struct verification *verification, const char *name,
                                            const char *const *topics, struct stele_mirror_descriptions **out_mirrors)
{
    for (;;) {
        struct stele_result result =
            stele_mirror_describe(verification->client, name, STELE_MIRROR_WITH_PARTITIONS, out_mirrors);
        if (result.code != 0)
            return result;
        verification->mirror = (*out_mirrors)->mirrors[0];
        result = view_source(verification, topics);
        if (!(result.code == 0 ? is_unsettled(verification, topics) : is_failing_over(result.code)) ||
            !wait_a_moment(verification))
            return result;
        stele_answer_free(verification->view);
        verification->view = NULL;
        stele_mirror_descriptions_free(*out_mirrors);
        *out_mirrors = NULL;
    }
}

static void verify(struct verification *verification, const char *const *topics, int wait_ms)
{
    const struct stele_mirror_description *mirror = verification->mirror;
    const struct stele_source_view *view = verification->view;
    for (size_t i = 0; view != NULL && i < view->partition_count; i++) {
        if (is_unknown_topic(verification, &view->partitions[i]))
            add_difference(verification, place("topic", view->partitions[i].topic, -1, -1),
                           "it matches, but is not copied%s",
                           mirror->is_promoted ? ": the mirror is promoted"
                           : mirror->is_paused ? ": the mirror is paused"
                                               : "");
    }
    if (mirror->topic_count == 0)
        add_difference(verification, place("unchecked", "", -1, -1),
                       "the mirror has no topics, so nothing is compared");
    else if (mirror->poll_code != 0 && topics == NULL)
        add_difference(verification, place("unchecked", "", -1, -1), "the mirror's last poll failed: %s",
                       mirror->poll_text);
    bool is_readable = true;
    for (size_t i = 0; i < mirror->topic_count; i++) {
        const struct stele_mirror_topic_status *topic = mirror->topics[i];
        if (is_wanted(topics, topic->name) && is_readable)
            is_readable = verify_topic(verification, topic);
        else if (is_wanted(topics, topic->name))
            add_difference(verification, place("unchecked", topic->name, -1, -1), "skipped, since the source failed");
    }
    verification->wait_left_ms = wait_ms;
    if (view != NULL && is_readable)
        verify_groups(verification);
}

struct stele_result stele_mirror_verify(struct stele_client *client, const char *name, const char *const *topics,
                                        int wait_ms,
                                        void (*on_progress)(void *arg, const struct stele_mirror_verdict *so_far),
                                        void *arg, struct stele_mirror_verdict **out_verdict)
{
    struct stele_mirror_descriptions *mirrors = NULL;
    if (name == NULL || wait_ms < 0 || (topics != NULL && topics[0] == NULL))
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "verify needs a name, a wait_ms that is not negative, and some topics or NULL");
    struct verification verification = {.client = client,
                                        .verdict = stele_answer_new(client, sizeof(struct stele_mirror_verdict)),
                                        .wait_left_ms = wait_ms,
                                        .on_progress = on_progress,
                                        .arg = arg};
    if (verification.verdict == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    struct stele_result result = describe_settled(&verification, name, topics, &mirrors);
    if (result.code == 0)
        verify(&verification, topics, wait_ms);
    stele_answer_free(verification.view);
    stele_mirror_descriptions_free(mirrors);
    if (result.code == 0 && stele_answer_of(verification.verdict)->is_out_of_memory)
        result = stele_client__result(STELE_NO_MEMORY, "");
    if (result.code == 0)
        *out_verdict = verification.verdict;
    else
        stele_answer_free(verification.verdict);
    return result;
}

void stele_mirror_verdict_free(struct stele_mirror_verdict *verdict)
{
    stele_answer_free(verdict);
}
