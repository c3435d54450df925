/* Verifies a mirror: its topics and the batches of each partition. The controller then compares all the rest.
 *
 * The source may be in use. So its offsets are read once at the start, the mirror gets some time to reach them, and
 * whatever is newer is only counted. */
#include "base/plural.h"
#include "client/mirror/mirror_reader.h"

#include "base/guard.h"
#include "client/admin/admin_mirrors.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { LEDGER_SLOTS = 1 << 21, PAUSE_MS = 250 };

struct verification {
    struct stele_client *client;
    const struct stele_mirror_description *mirror;
    struct stele_source_view *view; /* from the start; NULL: no topic is copied */
    bool *is_settled;               /* for each partition of the view: its records have shown how it ends */
    const char **named;             /* the topics of the view; none: all */
    size_t named_count;
    const char *const *accepted; /* may be NULL */
    struct stele_mirror_verdict *verdict;
    size_t difference_capacity, omission_capacity;
    int64_t wait_left_ms;
    void (*on_progress)(void *arg, const struct stele_mirror_verdict *so_far);
    void *arg;
    struct stele_mirror_reader reader;
    unsigned side;      /* of the last read */
    int64_t read_bytes; /* of the source's partition */
};

/* Returns the new item, or NULL without memory. */
static struct stele_mirror_difference *append(struct stele_answer_memory *memory,
                                              const struct stele_mirror_difference *const **inout_list,
                                              size_t *inout_count, size_t *inout_capacity)
{
    const struct stele_mirror_difference **list = (void *)(uintptr_t)*inout_list;
    if (*inout_count == *inout_capacity) {
        list = stele_answer_list(memory, 2 * *inout_count + 8);
        if (list == NULL)
            return NULL;
        for (size_t i = 0; i < *inout_count; i++)
            list[i] = (*inout_list)[i];
        *inout_list = list;
        *inout_capacity = 2 * *inout_count + 8;
    }
    struct stele_mirror_difference *item = stele_answer_alloc(memory, sizeof(*item));
    if (item != NULL)
        list[(*inout_count)++] = item;
    return item;
}

static void add_finding(struct verification *verification, bool is_difference,
                        const struct stele_mirror_finding *finding, int64_t offset)
{
    struct stele_mirror_verdict *verdict = verification->verdict;
    struct stele_answer_memory *memory = stele_answer_of(verdict);
    struct stele_mirror_difference *item =
        is_difference
            ? append(memory, &verdict->differences, &verdict->difference_count, &verification->difference_capacity)
            : append(memory, &verdict->omissions, &verdict->omission_count, &verification->omission_capacity);
    if (item == NULL)
        return;
    stele_client__mirror_finding(memory, finding, item);
    item->offset = offset;
    verdict->accepted_count += item->is_accepted;
}

static bool is_accepted(const struct verification *verification, const char *name)
{
    const size_t kind_bytes = strcspn(name, ":") + 1;
    for (const char *const *at = verification->accepted; name[0] != 0 && at != NULL && *at != NULL; at++) {
        if (strcmp(*at, name) == 0 || (strncmp(*at, name, kind_bytes) == 0 && strcmp(*at + kind_bytes, "*") == 0))
            return true;
    }
    return false;
}

/* A difference of a topic has the name that the controller gives it. */
static STELE_PRINTF(3, 4) void add_difference(struct verification *verification, struct stele_mirror_difference place,
                                              const char *format, ...)
{
    char text[2 * STELE_ERROR_TEXT_BYTES], name[STELE_ERROR_TEXT_BYTES] = "";
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (strcmp(place.kind, "topic") == 0)
        (void)snprintf(name, sizeof(name), "topic:%s", place.topic);
    place.name = place.name != NULL ? place.name : name;
    const struct stele_mirror_finding finding = {.kind = place.kind,
                                                 .name = place.name,
                                                 .is_accepted = is_accepted(verification, place.name),
                                                 .topic = place.topic,
                                                 .partition = place.partition,
                                                 .text = text};
    add_finding(verification, true, &finding, place.offset);
}

static struct stele_mirror_difference place(const char *kind, const char *topic, int32_t partition, int64_t offset)
{
    return (struct stele_mirror_difference){.kind = kind, .topic = topic, .partition = partition, .offset = offset};
}

/* False, at once, when the time to wait is used up or the call is woken. */
static bool wait_a_moment(struct verification *verification)
{
    const int64_t pause_ms = stele_min_i64(verification->wait_left_ms, PAUSE_MS);
    verification->wait_left_ms -= pause_ms;
    return pause_ms > 0 &&
           stele_client__pause(verification->client, stele_client__now_ms(verification->client) + pause_ms);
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

/* `names` ends with NULL, or is NULL. */
static size_t count_names(const char *const *names)
{
    size_t count = 0;
    while (names != NULL && names[count] != NULL)
        count++;
    return count;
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
    if (verification->on_progress != NULL && err != STELE_CANCELLED) {
        struct stele_client_suspension suspension;
        stele_client__suspend(verification->client, &suspension);
        verification->on_progress(verification->arg, &so_far);
        stele_client__resume(verification->client, &suspension);
    }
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

/* Unless the topic is promoted, the controller also reports log start offsets that stay apart as a difference. */
static void note_expired(struct verification *verification, const struct stele_source_partition *source,
                         const struct stele_comparison *found)
{
    char text[128];
    (void)snprintf(text, sizeof(text), "offsets %lld to %lld are below the %s's log start offset",
                   (long long)found->expired_from, (long long)(found->expired_from + found->expired_offsets - 1),
                   found->expired_side == STELE_SIDE_COPY ? "copy" : "source");
    const struct stele_mirror_finding finding = {
        .kind = "log-start", .name = "", .topic = source->topic, .partition = source->partition, .text = text};
    add_finding(verification, false, &finding, -1);
}

/* Returns false if the source cannot be read. */
static bool verify_partition(struct verification *verification, const struct stele_source_partition *source,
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
    if (found.expired_offsets > 0)
        note_expired(verification, source, &found);
    verification->is_settled[source - verification->view->partitions] =
        found.shares_a_batch || found.likeness != STELE_LOGS_AGREE;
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
    const struct stele_source_partition *sources =
        is_copied(topic) ? stele_source_view_partition(view, topic->name, 0) : NULL;
    const struct stele_mirror_difference whole = place("topic", topic->name, -1, -1);
    struct stele_compared_logs logs = {.mem = verification->client->env->mem,
                                       .read = read_side,
                                       .arg = verification,
                                       .is_promoted = is_promoted(topic),
                                       .slots_max = LEDGER_SLOTS};
    if (sources == NULL || is_gone(sources->err)) {
        if (is_copied(topic))
            add_difference(verification, whole, "%s",
                           topic->text[0] != 0
                               ? topic->text
                               : "the source has deleted or re-created the topic, or hides it from the mirror's user");
        else
            add_difference(verification, whole, "%s%s%s",
                           topic->code != 0 ? "it matches, but is not copied" : "it is not copied yet",
                           topic->text[0] != 0 ? ": " : "", topic->text);
        return true;
    }
    size_t count = 0;
    while (sources + count < view->partitions + view->partition_count && strcmp(sources[count].topic, topic->name) == 0)
        count++;
    const int64_t copy_count = await_copy(verification, topic, sources, count);
    if (copy_count < 0)
        return true;
    if (copy_count < (int64_t)count || (copy_count > (int64_t)count && !logs.is_promoted))
        add_difference(verification, whole, "it has %lld partition%s at the source and %lld in the copy",
                       STELE_COUNTED(count), (long long)copy_count);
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

/* Everything but the records */

/* Whether one of the first `count` differences says that this topic differs. */
static bool has_topic_difference(const struct stele_mirror_verdict *verdict, size_t count, const char *name)
{
    for (size_t i = 0; i < count && strncmp(name, "topic:", strlen("topic:")) == 0; i++) {
        if (strcmp(verdict->differences[i]->name, name) == 0)
            return true;
    }
    return false;
}

/* The controller judges the end of a promoted partition by offsets alone. The records are the better evidence. */
static bool is_settled(const struct verification *verification, const struct stele_mirror_finding *finding)
{
    const struct stele_source_partition *source =
        strcmp(finding->kind, "topic") == 0 && finding->partition >= 0
            ? stele_source_view_partition(verification->view, finding->topic, finding->partition)
            : NULL;
    return source != NULL && verification->is_settled[source - verification->view->partitions];
}

static void take_comparison(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_alter_mirror_response *from = &response->body.alter_mirror;
    struct verification *verification = waited->arg;
    struct stele_mirror_verdict *verdict = verification->verdict;
    const size_t known = verdict->difference_count;
    char text[STELE_ERROR_TEXT_BYTES];
    if (from->err == STELE_OK && !from->is_compared && STELE_GUARD(416))
        stele_client__end_mirror_call(waited, STELE_UNSUPPORTED_VERSION,
                                      "a node runs a release before 0.6; upgrade every node");
    else
        stele_client__end_mirror_call(waited, from->err, from->message);
    if (waited->err != STELE_OK)
        return;
    verdict->group_offset_count = from->compared_offsets;
    verdict->moved_offsets = from->moved_offsets;
    for (size_t i = 0; i < from->difference_count && !stele_answer_of(verdict)->is_out_of_memory; i++) {
        if (!has_topic_difference(verdict, known, from->differences[i].name) &&
            !is_settled(verification, &from->differences[i]))
            add_finding(verification, true, &from->differences[i], -1);
    }
    for (size_t i = 0; i < from->omission_count; i++)
        add_finding(verification, false, &from->omissions[i], -1);
    for (int is_difference = 0; is_difference < 2; is_difference++) {
        const int64_t count = is_difference ? from->unlisted_differences : from->unlisted_omissions;
        const struct stele_mirror_finding rest = stele_client__unlisted_finding(count, text);
        if (count > 0)
            add_finding(verification, is_difference, &rest, -1);
    }
}

static void verify_rest(struct verification *verification, int wait_ms)
{
    struct stele_error error = {.text = ""};
    struct stele_waited waited = {.take = take_comparison, .error = &error, .arg = verification};
    struct stele_request request = {.header.api = STELE_API_ALTER_MIRROR,
                                    .body.alter_mirror = {.action = STELE_MIRROR_FAILOVER,
                                                          .validate_only = true,
                                                          .compares_only = true,
                                                          .definition = {.name = verification->mirror->name,
                                                                         .bootstrap = "",
                                                                         .topics = "",
                                                                         .groups = "",
                                                                         .client_config = ""},
                                                          .topics = verification->named,
                                                          .topic_count = verification->named_count,
                                                          .timeout_ms = stele_client__timeout_ms(verification->client),
                                                          .accepted = verification->accepted,
                                                          .accepted_count = count_names(verification->accepted),
                                                          .wait_ms = wait_ms}};
    const enum stele_err err = stele_client__wait_for(verification->client, &waited, &request);
    if (err != STELE_OK)
        add_difference(verification, place("unchecked", "", -1, -1),
                       "configs, log start offsets, group offsets and ACLs are not compared: %s",
                       error.text[0] != 0 ? error.text : stele_err_text(err));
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
    verification->named = stele_answer_list(stele_answer_of(verification->verdict), count_names(topics));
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
        if (result.code != 0 || !is_unsettled(verification, topics) || !wait_a_moment(verification))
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
        add_difference(verification,
                       (struct stele_mirror_difference){
                           .kind = "unchecked", .name = "unchecked:poll", .topic = "", .partition = -1, .offset = -1},
                       "the mirror's last poll failed: %s", mirror->poll_text);
    bool is_readable = true;
    for (size_t i = 0; i < mirror->topic_count; i++) {
        const struct stele_mirror_topic_status *topic = mirror->topics[i];
        if (is_wanted(topics, topic->name) && is_readable)
            is_readable = verify_topic(verification, topic);
        else if (is_wanted(topics, topic->name))
            add_difference(verification, place("unchecked", topic->name, -1, -1), "skipped, since the source failed");
    }
    if (view != NULL)
        verify_rest(verification, wait_ms);
}

struct stele_result stele_mirror_verify_accepting(struct stele_client *client, const char *name,
                                                  const char *const *topics, const char *const *accepted, int wait_ms,
                                                  void (*on_progress)(void *arg,
                                                                      const struct stele_mirror_verdict *so_far),
                                                  void *arg, struct stele_mirror_verdict **out_verdict)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_verdict);
    struct stele_mirror_descriptions *mirrors = NULL;
    if (name == NULL || wait_ms < 0 || (topics != NULL && topics[0] == NULL))
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "verify needs a name, a wait_ms that is not negative, and some topics or NULL");
    struct verification verification = {.client = client,
                                        .verdict = stele_answer_new(client, sizeof(struct stele_mirror_verdict)),
                                        .accepted = accepted,
                                        .wait_left_ms = wait_ms,
                                        .on_progress = on_progress,
                                        .arg = arg};
    if (verification.verdict == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    struct stele_result result = describe_settled(&verification, name, topics, &mirrors);
    const size_t partition_count = verification.view != NULL ? verification.view->partition_count : 0;
    verification.is_settled = stele_answer_alloc(stele_answer_of(verification.verdict), partition_count + 1);
    if (result.code == 0 && verification.is_settled != NULL)
        verify(&verification, topics, wait_ms);
    stele_answer_free(verification.view);
    stele_mirror_descriptions_free(mirrors);
    if (stele_client__is_woken(client)) /* what was not read would count as differences */
        result = stele_client__woken();
    if (result.code == 0 && stele_answer_of(verification.verdict)->is_out_of_memory)
        result = stele_client__result(STELE_NO_MEMORY, "");
    if (result.code == 0)
        *out_verdict = verification.verdict;
    else
        stele_answer_free(verification.verdict);
    return result;
}

struct stele_result stele_mirror_verify(struct stele_client *client, const char *name, const char *const *topics,
                                        int wait_ms,
                                        void (*on_progress)(void *arg, const struct stele_mirror_verdict *so_far),
                                        void *arg, struct stele_mirror_verdict **out_verdict)
{
    return stele_mirror_verify_accepting(client, name, topics, NULL, wait_ms, on_progress, arg, out_verdict);
}

void stele_mirror_verdict_free(struct stele_mirror_verdict *verdict)
{
    stele_answer_free(verdict);
}
