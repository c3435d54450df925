/* Describes mirrors. The controller knows their topics, and each leader the progress of its partitions. Every partition
 * gets a row first, so that one without a report is not dropped. */
#include "client/admin/admin_mirrors.h"

#include "base/sort.h"

#include <stdio.h>
#include <string.h>

enum { ATTEMPT_MS = 3000, FRESH_MS = 5000, PARTITIONS_MAX = 1 << 22 };

static const char *state_name(enum stele_mirror_state state, enum stele_mirror_stop stop)
{
    static const char *const states[] = {"promoted", "copying", "truncating", "promoting"};
    static const char *const stops[] = {"copying",        "paused",           "retrying",          "diverged",
                                        "source-deleted", "source-recreated", "tombstones-missed", "bad-batch"};
    if (state == STELE_MIRROR_COPYING)
        return (size_t)stop < STELE_ARRAY_LEN(stops) ? stops[stop] : "unknown";
    return (size_t)state < STELE_ARRAY_LEN(states) ? states[state] : "unknown";
}

static void make_transaction(struct stele_answer_memory *memory, const struct stele_mirror_transaction *from,
                             struct stele_mirror_open_txn *to)
{
    (void)memory;
    *to = (struct stele_mirror_open_txn){.producer_id = from->producer_id, .first_offset = from->first_offset};
}

void stele_client__mirror_partition(struct stele_answer_memory *memory, const struct stele_mirror_partition *from,
                                    struct stele_mirror_partition_status *to)
{
    /* An old response proves a lag, but not that there is none. */
    const bool is_fresh = from->stop == STELE_MIRROR_RUNNING && from->contact_age_ms < FRESH_MS;
    const bool is_known = from->source_end_offset >= 0 && from->high_watermark >= 0 &&
                          (is_fresh || from->source_end_offset > from->high_watermark);
    *to = (struct stele_mirror_partition_status){
        .topic = stele_answer_text(memory, from->topic),
        .partition = from->partition,
        .leader_id = from->leader_id,
        .leader_epoch = from->leader_epoch,
        .state = state_name(from->state, from->stop),
        .is_stopped = from->state == STELE_MIRROR_COPYING && from->stop >= STELE_MIRROR_DIVERGED,
        .text = stele_answer_text(memory, from->message),
        .high_watermark = from->high_watermark,
        .end_offset = from->end_offset,
        .source_end_offset = from->source_end_offset,
        .contact_age_ms = from->contact_age_ms,
        .lag_records = is_known ? stele_max_i64(from->source_end_offset - from->high_watermark, 0) : -1,
        .lag_bytes = is_known ? from->lag_bytes : -1,
        .lag_ms = from->lag_ms,
        .diverged_offset = from->diverged_offset,
        .skipped_records = from->skipped_records,
        .transaction_count = from->transaction_count};
    STELE_ANSWER_LIST(memory, to->transactions, from->transaction_count, from->transactions,
                      struct stele_mirror_open_txn, make_transaction);
}

const char *const *stele_client__mirror_texts(struct stele_answer_memory *memory, const char *const *texts,
                                              size_t count)
{
    const char **list = stele_answer_list(memory, count);
    for (size_t i = 0; list != NULL && i < count; i++)
        list[i] = stele_answer_text(memory, texts[i]);
    return list;
}

static void make_unmatched(struct stele_answer_memory *memory, const struct stele_mirror_item *from,
                           struct stele_mirror_unmatched *to)
{
    static const char *const settings[2][2] = {{"topics", "groups"}, {"exclude.topics", "exclude.groups"}};
    *to = (struct stele_mirror_unmatched){.setting = settings[from->is_exclusion][from->is_group],
                                          .text = stele_answer_text(memory, from->text),
                                          .is_name = from->is_name};
}

const struct stele_mirror_unmatched *const *
stele_client__mirror_unmatched(struct stele_answer_memory *memory, const struct stele_mirror_item *items, size_t count)
{
    const struct stele_mirror_unmatched *const *list;
    STELE_ANSWER_LIST(memory, list, count, items, struct stele_mirror_unmatched, make_unmatched);
    return list;
}

static void make_topic(struct stele_answer_memory *memory, const struct stele_mirror_topic *from,
                       struct stele_mirror_topic_status *to)
{
    const char *const *ignored = stele_client__mirror_texts(memory, from->ignored_configs, from->ignored_config_count);
    *to = (struct stele_mirror_topic_status){.name = stele_answer_text(memory, from->name),
                                             .state = from->is_bound ? state_name(from->state, STELE_MIRROR_RUNNING)
                                                      : from->err == STELE_OK ? "pending"
                                                                              : "refused",
                                             .code = (int)from->err,
                                             .text = from->err == STELE_OK
                                                         ? stele_answer_text(memory, from->message)
                                                         : stele_answer_error(memory, from->err, from->message),
                                             .partition_count = (int32_t)stele_max_i64(from->partition_count, 0),
                                             .ignored_config_count = from->ignored_config_count,
                                             .ignored_configs = ignored,
                                             .replication_factor = from->replication_factor};
}

/* Of pointers to structs that begin with their name. */
static int compare_names(const void *a, const void *b)
{
    return strcmp(**(const char *const *const *)a, **(const char *const *const *)b);
}

const struct stele_mirror_topic_status *const *
stele_client__mirror_topics(struct stele_answer_memory *memory, const struct stele_mirror_topic *topics, size_t count)
{
    const struct stele_mirror_topic_status *const *list;
    STELE_ANSWER_LIST(memory, list, count, topics, struct stele_mirror_topic_status, make_topic);
    if (!memory->is_out_of_memory)
        stele_sort((void *)(uintptr_t)list, count, sizeof(void *), compare_names);
    return list;
}

static void make_mirror(struct stele_answer_memory *memory, const struct stele_described_mirror *from,
                        struct stele_mirror_description *to)
{
    const struct stele_mirror_definition *definition = &from->definition;
    *to = (struct stele_mirror_description){.name = stele_answer_text(memory, definition->name),
                                            .bootstrap = stele_answer_text(memory, definition->bootstrap),
                                            .topic_pattern = stele_answer_text(memory, definition->topics),
                                            .group_pattern = stele_answer_text(memory, definition->groups),
                                            .client_config = stele_answer_text(memory, definition->client_config),
                                            .copies_acls = definition->copies_acls,
                                            .is_paused = definition->is_paused,
                                            .bytes_per_s = definition->bytes_per_s,
                                            .replication_factor = definition->replication_factor,
                                            .source_cluster_id = stele_answer_text(memory, from->source_cluster_id),
                                            .poll_code = (int)from->err,
                                            .poll_text = stele_answer_error(memory, from->err, from->message),
                                            .poll_age_ms = from->poll_age_ms,
                                            .is_promoted = from->is_promoted,
                                            .groups_copied = from->groups_copied,
                                            .groups_skipped = from->groups_skipped,
                                            .hidden_count = from->hidden_count,
                                            .topic_count = from->topic_count,
                                            .topics =
                                                stele_client__mirror_topics(memory, from->topics, from->topic_count)};
    to->excluded_topic_pattern =
        stele_answer_text(memory, definition->excluded_topics != NULL ? definition->excluded_topics : "");
    to->excluded_group_pattern =
        stele_answer_text(memory, definition->excluded_groups != NULL ? definition->excluded_groups : "");
    to->unmatched_count = from->unmatched_item_count;
    to->unmatched = stele_client__mirror_unmatched(memory, from->unmatched_items, from->unmatched_item_count);
    to->refused_group_count = from->refused_group_count;
    to->refused_groups = stele_client__mirror_texts(memory, from->refused_groups, from->refused_group_count);
}

static void take_mirrors(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_mirrors_response *from = &response->body.describe_mirrors;
    struct stele_mirror_descriptions *to = waited->arg;
    struct stele_answer_memory *memory = stele_answer_of(to);
    stele_client__end_mirror_call(waited, from->err, from->message);
    to->mirror_count = from->mirror_count;
    STELE_ANSWER_LIST(memory, to->mirrors, from->mirror_count, from->mirrors, struct stele_mirror_description,
                      make_mirror);
    if (!memory->is_out_of_memory)
        stele_sort((void *)(uintptr_t)to->mirrors, to->mirror_count, sizeof(void *), compare_names);
}

/* Partitions */

struct row {
    struct stele_mirror_partition_status status;
    const struct stele_mirror_topic_status *topic;
    bool is_reported;
};

static size_t row_count(const struct stele_mirror_topic_status *topic)
{
    const bool is_bound = strcmp(topic->state, "pending") != 0 && strcmp(topic->state, "refused") != 0;
    return is_bound ? (size_t)topic->partition_count : 0;
}

static enum stele_err add_rows(struct stele_answer_memory *memory, struct stele_mirror_description *mirror)
{
    size_t count = 0;
    for (size_t i = 0; i < mirror->topic_count; i++)
        count += row_count(mirror->topics[i]);
    if (count > PARTITIONS_MAX)
        return STELE_TOO_LARGE;
    const struct stele_mirror_partition_status **list = stele_answer_list(memory, count);
    struct row *row = stele_answer_alloc(memory, (count + 1) * sizeof(*row));
    if (list == NULL || row == NULL)
        return STELE_NO_MEMORY;
    mirror->partitions = list;
    for (size_t i = 0; i < mirror->topic_count; i++) {
        const struct stele_mirror_topic_status *topic = mirror->topics[i];
        const bool is_promoted = strcmp(topic->state, "promoted") == 0;
        for (size_t k = 0; k < row_count(topic); k++, row++) {
            row->topic = topic;
            row->status = (struct stele_mirror_partition_status){.topic = topic->name,
                                                                 .partition = (int32_t)k,
                                                                 .leader_id = -1,
                                                                 .leader_epoch = -1,
                                                                 .state = is_promoted ? "promoted" : "no-report",
                                                                 .text = "",
                                                                 .high_watermark = -1,
                                                                 .end_offset = -1,
                                                                 .source_end_offset = -1,
                                                                 .contact_age_ms = -1,
                                                                 .lag_records = -1,
                                                                 .lag_bytes = -1,
                                                                 .lag_ms = -1,
                                                                 .diverged_offset = -1,
                                                                 .skipped_records = -1};
            list[mirror->partition_count++] = &row->status;
        }
    }
    return STELE_OK;
}

static struct row *find_row(const struct stele_mirror_descriptions *mirrors, const char *topic, int32_t partition)
{
    for (size_t i = 0; i < mirrors->mirror_count; i++) {
        const struct stele_mirror_description *mirror = mirrors->mirrors[i];
        for (size_t low = 0, high = mirror->partition_count; low < high;) {
            const size_t middle = low + (high - low) / 2;
            const struct stele_mirror_partition_status *status = mirror->partitions[middle];
            int order = strcmp(status->topic, topic);
            order = order != 0 ? order : (status->partition > partition) - (status->partition < partition);
            if (order == 0)
                return (struct row *)(uintptr_t)status;
            if (order < 0)
                low = middle + 1;
            else
                high = middle;
        }
    }
    return NULL;
}

/* Of two nodes that both report a partition, the one with the lower epoch is a deposed leader. */
static void take_progress(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_mirror_progress_response *from = &response->body.mirror_progress;
    struct stele_mirror_descriptions *mirrors = waited->arg;
    stele_waited_end(waited, from->err, from->message);
    for (size_t i = 0; i < from->partition_count && !stele_answer_of(mirrors)->is_out_of_memory; i++) {
        const struct stele_mirror_partition *report = &from->partitions[i];
        struct row *row = find_row(mirrors, report->topic, report->partition);
        if (row == NULL || (row->is_reported && row->status.leader_epoch > report->leader_epoch))
            continue;
        stele_client__mirror_partition(stele_answer_of(mirrors), report, &row->status);
        row->status.topic = row->topic->name;
        row->is_reported = true;
    }
}

/* Gives each row the leader that the metadata names. A user who may not describe a topic sees only the reports. */
static void add_leaders(struct stele_client *client, struct stele_mirror_descriptions *mirrors)
{
    struct stele_topic_descriptions *topics = NULL;
    (void)stele_topic_describe(client, NULL, &topics);
    for (size_t i = 0; topics != NULL && i < topics->topic_count; i++) {
        const struct stele_topic_description *topic = topics->topics[i];
        for (size_t k = 0; k < topic->partition_count; k++) {
            struct row *row = find_row(mirrors, topic->name, topic->partitions[k]->partition);
            if (row == NULL)
                break;
            row->status.leader_id = topic->partitions[k]->leader_id;
            row->status.leader_epoch = topic->partitions[k]->leader_epoch;
            if (row->status.leader_id < 0 && strcmp(row->status.state, "promoted") != 0) {
                row->status.state = "no-leader";
                row->status.text = "the partition has no leader; see stele doctor";
            }
        }
    }
    stele_topic_descriptions_free(topics);
}

/* Explains the rows that their leader `node_id` has not reported. `trouble` is NULL if the node responded. */
static void explain_rows(struct stele_mirror_descriptions *mirrors, int32_t node_id, const char *trouble)
{
    char text[STELE_ERROR_TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "its leader, node %d, sent no report%s%.400s", (int)node_id,
                   trouble != NULL ? ": " : " on it yet", trouble != NULL ? trouble : "");
    const char *kept = stele_answer_text(stele_answer_of(mirrors), text);
    for (size_t i = 0; i < mirrors->mirror_count; i++) {
        for (size_t k = 0; k < mirrors->mirrors[i]->partition_count; k++) {
            struct row *row = (struct row *)(uintptr_t)mirrors->mirrors[i]->partitions[k];
            if (row->is_reported || row->status.leader_id != node_id || strcmp(row->status.state, "no-report") != 0)
                continue;
            if (trouble == NULL && strcmp(row->topic->state, "promoting") == 0)
                row->status.state = "promoted"; /* ahead of the topic's other partitions */
            else
                row->status.text = kept;
        }
    }
}

static enum stele_err add_partitions(struct stele_client *client, const char *name,
                                     struct stele_mirror_descriptions *mirrors, struct stele_error *error)
{
    size_t count = 0;
    enum stele_err err = stele_answer_of(mirrors)->is_out_of_memory ? STELE_NO_MEMORY : STELE_OK;
    for (size_t i = 0; i < mirrors->mirror_count && err == STELE_OK; i++) {
        err = add_rows(stele_answer_of(mirrors), (void *)(uintptr_t)mirrors->mirrors[i]);
        count += mirrors->mirrors[i]->partition_count;
    }
    if (err != STELE_OK || count == 0)
        return err;
    add_leaders(client, mirrors);
    err = stele_client__learn_nodes(client, error);
    for (struct stele_list *at = client->nodes.next; at != &client->nodes && err == STELE_OK; at = at->next) {
        struct stele_client_node *node = STELE_CONTAINER_OF(at, struct stele_client_node, link);
        if (node->is_absent)
            continue;
        struct stele_error trouble = {.text = ""};
        struct stele_request request = {.header.api = STELE_API_MIRROR_PROGRESS, .body.mirror_progress.name = name};
        struct stele_waited waited = {
            .node = client->is_cluster ? node : &client->any, .take = take_progress, .error = &trouble, .arg = mirrors};
        const int64_t until = stele_client__until_ms(client);
        if (stele_client__wait_briefly(client, &waited, &request, ATTEMPT_MS, until) != STELE_OK)
            (void)stele_client__explain(client, &waited);
        explain_rows(mirrors, node->node_id, waited.err == STELE_OK ? NULL : trouble.text);
    }
    return err;
}

struct stele_result stele_mirror_describe(struct stele_client *client, const char *name, unsigned with,
                                          struct stele_mirror_descriptions **out_mirrors)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_mirrors);
    struct stele_error error = {.text = ""};
    if (name != NULL && name[0] == 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the name of the mirror is empty");
    struct stele_mirror_descriptions *mirrors = stele_answer_new(client, sizeof(*mirrors));
    if (mirrors == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    struct stele_waited waited = {.take = take_mirrors, .error = &error, .arg = mirrors};
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_MIRRORS,
                                    .body.describe_mirrors.name = name != NULL ? name : ""};
    void *made = NULL;
    enum stele_err err = stele_client__wait_for(client, &waited, &request);
    if (err == STELE_OK && name != NULL && mirrors->mirror_count != 1)
        err = stele_error_set(&error, STELE_RESOURCE_NOT_FOUND, "there is no mirror '%.200s'; see stele mirror list",
                              name);
    if (err == STELE_OK && (with & STELE_MIRROR_WITH_PARTITIONS) != 0)
        err = add_partitions(client, request.body.describe_mirrors.name, mirrors, &error);
    const struct stele_result result =
        stele_answer_finish(stele_client__unless_woken(client, err, &error), &error, mirrors, &made);
    if (result.code == 0)
        *out_mirrors = made;
    return result;
}

void stele_mirror_descriptions_free(struct stele_mirror_descriptions *mirrors)
{
    stele_answer_free(mirrors);
}
