#include "node/access/access_filters.h"

#include "base/guard.h"
#include "coordinator/groups.h"
#include "coordinator/share/letter_fault.h"
#include "node/metadata/metadata_view.h"
#include "proto/hidden.h"

#include <string.h>

enum stele_err stele_access_require_id(struct stele_server_call *call, enum stele_operation operation,
                                       const struct stele_uuid *topic_id)
{
    const struct stele_uuid denied = stele_denied_topic_id();
    const struct stele_metadata_view *view = call->shard->view;
    const struct stele_metadata_topic *topic = view != NULL ? stele_metadata_view_topic_of(view, topic_id) : NULL;
    if (topic != NULL)
        return stele_access_require(call, operation, STELE_RESOURCE_TOPIC, topic->name, NULL);
    return stele_uuid_equal(topic_id, &denied) ? STELE_TOPIC_AUTHORIZATION_FAILED : STELE_UNKNOWN_TOPIC_ID;
}

enum stele_operation stele_access_fetch_operation(const struct stele_fetch_request *request)
{
    for (size_t i = 0; i < request->partition_count; i++) {
        if (request->partitions[i].fetch_offset != INT64_MAX || request->partitions[i].doubted_offset >= 0)
            return STELE_OPERATION_READ;
    }
    return STELE_OPERATION_DESCRIBE;
}

static bool may_see_topic(struct stele_server_call *call, const char *name)
{
    return stele_access_allows(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, name);
}

static bool may_see_group(struct stele_server_call *call, const char *name)
{
    return stele_access_allows(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_GROUP, name);
}

/* Steps over one element of a regular expression. `*out_literal` is the character that it spells, or 0. */
static const char *next_in_pattern(const char *at, char *out_literal)
{
    const bool is_escape = at[0] == '\\' && at[1] != 0;
    const char letter = at[is_escape];
    const bool is_literal = is_escape       ? letter == '.' || letter == '-' || letter == '_'
                            : letter == '.' ? at[1] != '*' && at[1] != '+'
                                            : strchr("\\^$|?*+()[]{}", letter) == NULL;
    *out_literal = (char)(is_literal ? letter : 0);
    if (!is_escape && (letter == '[' || letter == '{'))
        return at + 1 + strcspn(at + 1, "]}");
    return at + is_escape + 1;
}

/* A pattern is shown only if each name or prefix that it spells is one that the user may describe. That does not depend
 * on the topics that exist, so a user learns nothing by trying patterns of its own. */
static const char *shown_pattern(struct stele_server_call *call, const char *pattern)
{
    char word[STELE_ACL_NAME_BYTES_MAX + 1];
    for (const char *at = pattern; at != NULL && *at != 0;) {
        size_t length = 0;
        do
            at = next_in_pattern(at, &word[length]);
        while (word[length] != 0 && ++length < sizeof(word) - 1 && *at != 0);
        word[length] = 0;
        if (length > 0 && !may_see_topic(call, word))
            return STELE_HIDDEN_NAME;
    }
    return pattern;
}

/* Keeps the elements of an array of a response for which `condition`, an expression of `item`, is true. */
#define KEEP(type, array, count, condition)                                                                            \
    do {                                                                                                               \
        __typeof__(type) *items_ = stele_access_writable(array);                                                       \
        size_t kept_ = 0;                                                                                              \
        for (size_t i_ = 0; i_ < (count); i_++) {                                                                      \
            const __typeof__(type) *item = &items_[i_];                                                                \
            if (condition)                                                                                             \
                items_[kept_++] = items_[i_];                                                                          \
        }                                                                                                              \
        (count) = kept_;                                                                                               \
    } while (0)

/* Results in the order of the request's items. Runs `statement` with `result` and `item` for each refused one. */
#define FOR_REFUSED(type, array, count, statement)                                                                     \
    for (size_t i_ = 0; call->access->items != NULL && i_ < (count); i_++) {                                           \
        const struct stele_refused_item *item = &call->access->items[i_];                                              \
        __typeof__(type) *result = stele_access_writable(&(array)[i_]);                                                \
        if (item->err != STELE_OK) {                                                                                   \
            statement;                                                                                                 \
        }                                                                                                              \
    }

/* Topics that are named by id. */

#define RESTORE_ID (result->err = item->err, result->topic_id = item->topic_id)
#define RESTORE_ID_AND_MESSAGE (RESTORE_ID, result->message = item->message != NULL ? item->message : result->message)

void stele_filter_produce(struct stele_server_call *call)
{
    const struct stele_produce_response *response = &call->response.body.produce;
    FOR_REFUSED(struct stele_produce_result, response->results, response->result_count, RESTORE_ID_AND_MESSAGE)
}

/* A fetch waits for as long as its client likes, so a right may have been revoked meanwhile. */
static void check_fetch_again(struct stele_server_call *call)
{
    const struct stele_fetch_response *response = &call->response.body.fetch;
    const enum stele_operation operation = stele_access_fetch_operation(&call->request.body.fetch);
    struct stele_fetch_result *results = stele_access_writable(response->results);
    const struct stele_piece *piece = call->pieces;
    call->piece_count = 0;
    call->piece_bytes = 0;
    for (size_t i = 0; i < response->result_count; i++) {
        const struct stele_piece *records = piece;
        for (size_t bytes = 0; bytes < results[i].records_bytes; piece++)
            bytes += piece->bytes;
        enum stele_err err =
            results[i].err == STELE_OK ? stele_access_require_id(call, operation, &results[i].topic_id) : STELE_OK;
        if (err != STELE_OK) {
            results[i] = (struct stele_fetch_result){STELE_FETCH_RESULT_PLAIN,
                                                     .err = err,
                                                     .topic_id = results[i].topic_id,
                                                     .partition = results[i].partition,
                                                     .high_watermark = -1,
                                                     .last_stable_offset = -1,
                                                     .log_start_offset = -1,
                                                     .current_leader_id = -1,
                                                     .current_leader_epoch = -1};
            continue;
        }
        for (; records != piece; records++) {
            call->piece_bytes += records->bytes;
            call->pieces[call->piece_count++] = *records;
        }
    }
}

void stele_filter_fetch(struct stele_server_call *call)
{
    const struct stele_fetch_response *response = &call->response.body.fetch;
    const struct stele_metadata_view *view = call->shard->view;
    FOR_REFUSED(struct stele_fetch_result, response->results, response->result_count, RESTORE_ID)
    if (view == NULL || view->offset != call->access->view_offset || call->shard->node->is_view_stale)
        check_fetch_again(call);
}

void stele_filter_list_offsets(struct stele_server_call *call)
{
    const struct stele_list_offsets_response *response = &call->response.body.list_offsets;
    FOR_REFUSED(struct stele_list_offsets_result, response->results, response->result_count, RESTORE_ID)
}

void stele_filter_delete_records(struct stele_server_call *call)
{
    const struct stele_delete_records_response *response = &call->response.body.delete_records;
    FOR_REFUSED(struct stele_delete_records_result, response->results, response->result_count, RESTORE_ID_AND_MESSAGE)
}

void stele_filter_describe_log(struct stele_server_call *call)
{
    const struct stele_describe_log_response *response = &call->response.body.describe_log;
    FOR_REFUSED(struct stele_described_log, response->logs, response->log_count, RESTORE_ID_AND_MESSAGE)
}

/* The text of a leader of release 0.6 has no code, and may name any topic. */
static void filter_windows(struct stele_server_call *call, const struct stele_share_progress *windows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if ((windows[i].letter_topic == NULL || !may_see_topic(call, windows[i].letter_topic)) && STELE_GUARD(1864))
            stele_letter_fault_hide(stele_access_writable(&windows[i]));
    }
}

void stele_filter_offset_lag(struct stele_server_call *call)
{
    const struct stele_offset_lag_response *response = &call->response.body.offset_lag;
    for (size_t i = 0; i < response->result_count; i++)
        filter_windows(call, response->results[i].shares, response->results[i].share_count);
    FOR_REFUSED(struct stele_offset_lag_result, response->results, response->result_count, result->err = item->err)
}

/* Topics that are named by name. */

void stele_filter_metadata(struct stele_server_call *call)
{
    const struct stele_metadata_request *request = &call->request.body.metadata;
    struct stele_metadata_response *response = &call->response.body.metadata;
    struct stele_metadata_topic *topics = stele_access_writable(response->topics);
    if (request->all_topics) {
        KEEP(struct stele_metadata_topic, topics, response->topic_count, may_see_topic(call, item->name));
        return;
    }
    FOR_REFUSED(struct stele_metadata_topic, topics, response->topic_count,
                (result->err = item->err, result->name = item->name))
    bool creates = request->allow_auto_topic_creation && call->shard->node->limits.auto_creates_topics;
    for (size_t i = 0; creates && i < response->topic_count; i++) {
        if (topics[i].err == STELE_UNKNOWN_TOPIC_OR_PARTITION && !stele_access_may_create(call, i) &&
            stele_access_require(call, STELE_OPERATION_CREATE, STELE_RESOURCE_TOPIC, topics[i].name, NULL) != STELE_OK)
            topics[i].err = STELE_TOPIC_AUTHORIZATION_FAILED;
    }
}

void stele_filter_describe_topic(struct stele_server_call *call)
{
    struct stele_describe_topic_response *response = &call->response.body.describe_topic;
    struct stele_described_topic *topics = stele_access_writable(response->topics);
    const size_t count = response->topic_count;
    if (call->request.body.describe_topic.all_topics)
        KEEP(struct stele_described_topic, topics, response->topic_count, may_see_topic(call, item->name));
    if (response->topic_count < count &&
        stele_access_allows(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE))
        response->hidden_count = (int32_t)(count - response->topic_count);
    FOR_REFUSED(struct stele_described_topic, topics, response->topic_count,
                (result->err = item->err, result->name = item->name))
    for (size_t i = 0; i < response->topic_count; i++) {
        if (!stele_access_allows(call, STELE_OPERATION_DESCRIBE_CONFIGS, STELE_RESOURCE_TOPIC, topics[i].name))
            topics[i].setting_count = 0;
    }
}

/* Groups. */

#define RESTORE_TOPIC (result->err = item->err, result->topic = item->name, result->message = item->message)

void stele_filter_offset_commit(struct stele_server_call *call)
{
    const struct stele_offset_commit_response *response = &call->response.body.offset_commit;
    FOR_REFUSED(struct stele_group_partition_result, response->results, response->result_count, RESTORE_TOPIC)
}

void stele_filter_offset_delete(struct stele_server_call *call)
{
    const struct stele_offset_delete_response *response = &call->response.body.offset_delete;
    FOR_REFUSED(struct stele_group_partition_result, response->results, response->result_count, RESTORE_TOPIC)
}

void stele_filter_offset_fetch(struct stele_server_call *call)
{
    struct stele_offset_fetch_response *response = &call->response.body.offset_fetch;
    if (call->request.body.offset_fetch.all_partitions)
        KEEP(struct stele_group_offset, response->offsets, response->offset_count, may_see_topic(call, item->topic));
    FOR_REFUSED(struct stele_group_offset, response->offsets, response->offset_count,
                (result->is_denied = 1, result->topic = item->name))
}

void stele_filter_list_groups(struct stele_server_call *call)
{
    struct stele_list_groups_response *response = &call->response.body.list_groups;
    if (!stele_access_allows(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE))
        KEEP(struct stele_listed_group, response->groups, response->group_count, may_see_group(call, item->group_id));
}

static void filter_partitions(struct stele_server_call *call, const struct stele_topic_partitions *topics,
                              size_t *inout_count)
{
    KEEP(struct stele_topic_partitions, topics, *inout_count, may_see_topic(call, item->topic));
}

static void filter_member(struct stele_server_call *call, struct stele_group_member *member)
{
    KEEP(const char *, member->topics, member->topic_count, may_see_topic(call, *item));
    member->pattern = shown_pattern(call, member->pattern);
    filter_partitions(call, member->assignment, &member->assignment_count);
    filter_partitions(call, member->revoking, &member->revoking_count);
    filter_partitions(call, member->target, &member->target_count);
}

void stele_filter_describe_group(struct stele_server_call *call)
{
    struct stele_describe_group_response *response = &call->response.body.describe_group;
    struct stele_group_rebalance *rebalances = stele_access_writable(response->rebalances);
    if (response->letter_topic != NULL && response->letter_topic[0] != 0 &&
        !may_see_topic(call, response->letter_topic)) {
        response->letter_topic = NULL;
        response->letters_cause = 0;
    }
    KEEP(struct stele_group_offset, response->offsets, response->offset_count, may_see_topic(call, item->topic));
    for (size_t i = 0; i < response->offset_count; i++) {
        filter_windows(call, response->offsets[i].shares, response->offsets[i].share_count);
        if (response->offsets[i].share_count > 0)
            stele_letter_fault_explain(stele_access_writable(response->offsets[i].shares), &call->arena);
    }
    for (size_t i = 0; i < response->member_count; i++)
        filter_member(call, stele_access_writable(&response->members[i]));
    for (size_t i = 0; i < response->rebalance_count; i++) {
        bool names_topic =
            strstr(rebalances[i].cause, "topic") != NULL || strstr(rebalances[i].cause, "partition") != NULL;
        if (names_topic && !may_see_topic(call, rebalances[i].detail))
            rebalances[i].detail = "";
    }
}

/* Transactions. */

void stele_filter_txn_offset_commit(struct stele_server_call *call)
{
    const struct stele_txn_offset_commit_response *response = &call->response.body.txn_offset_commit;
    FOR_REFUSED(struct stele_group_partition_result, response->results, response->result_count, RESTORE_TOPIC)
}

void stele_filter_describe_producers(struct stele_server_call *call)
{
    const struct stele_describe_producers_response *response = &call->response.body.describe_producers;
    FOR_REFUSED(struct stele_partition_producers, response->results, response->result_count, RESTORE_ID_AND_MESSAGE)
}

void stele_filter_describe_transaction(struct stele_server_call *call)
{
    struct stele_describe_transaction_response *response = &call->response.body.describe_transaction;
    filter_partitions(call, response->topics, &response->topic_count);
}

/* The coordinators have left out the hidden ids. If they did not know the ACLs, that was all of them, and this decision
 * makes the call fail (invariant 2 of access.h). */
void stele_filter_list_transactions(struct stele_server_call *call)
{
    (void)stele_access_allows(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TRANSACTIONAL_ID, "");
}

/* Listings of the cluster and of a node. */

static void filter_shadows(struct stele_server_call *call, const struct stele_setting_shadow *shadows,
                           size_t *inout_count)
{
    KEEP(struct stele_setting_shadow, shadows, *inout_count,
         item->origin != STELE_SETTING_OF_TOPIC ||
             stele_access_allows(call, STELE_OPERATION_DESCRIBE_CONFIGS, STELE_RESOURCE_TOPIC, item->subject));
}

void stele_filter_describe_settings(struct stele_server_call *call)
{
    struct stele_describe_settings_response *response = &call->response.body.describe_settings;
    filter_shadows(call, response->shadows, &response->shadow_count);
}

void stele_filter_alter_settings(struct stele_server_call *call)
{
    struct stele_alter_settings_response *response = &call->response.body.alter_settings;
    filter_shadows(call, response->shadows, &response->shadow_count);
}

void stele_filter_describe_log_dirs(struct stele_server_call *call)
{
    const struct stele_describe_log_dirs_response *response = &call->response.body.describe_log_dirs;
    for (size_t i = 0; i < response->directory_count; i++) {
        struct stele_described_log_dir *dir = stele_access_writable(&response->directories[i]);
        KEEP(struct stele_described_replica, dir->replicas, dir->replica_count, may_see_topic(call, item->topic));
    }
}

void stele_filter_replica_health(struct stele_server_call *call)
{
    struct stele_replica_health_response *response = &call->response.body.replica_health;
    KEEP(struct stele_replica_health, response->replicas, response->replica_count, may_see_topic(call, item->topic));
}

static bool may_see_clients(struct stele_server_call *call)
{
    return stele_access_allows(call, STELE_OPERATION_ALTER, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE);
}

static bool begins_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* `metric` is NAME, or NAME{LABEL="VALUE"} with one or two labels. A partition's value is TOPIC-NUMBER. */
static bool may_see_metric(struct stele_server_call *call, const char *metric)
{
    char value[STELE_GROUP_ID_BYTES_MAX + 1];
    const char *label = metric + strcspn(metric, "{");
    const bool is_of_group = begins_with(label, "{group=\""), is_of_partition = begins_with(label, "{partition=\"");
    if (!is_of_group && !is_of_partition && !begins_with(label, "{topic=\""))
        return strstr(label, ",client=\"") == NULL || may_see_clients(call);
    const char *start = strchr(label, '"') + 1, *end = strrchr(label, is_of_partition ? '-' : '"');
    if (end == NULL || end < start || (size_t)(end - start) >= sizeof(value))
        return false;
    memcpy(value, start, (size_t)(end - start));
    value[end - start] = 0;
    return is_of_group ? may_see_group(call, value) : may_see_topic(call, value);
}

void stele_filter_node_status(struct stele_server_call *call)
{
    struct stele_node_status_response *response = &call->response.body.node_status;
    struct stele_slow_request *slow = stele_access_writable(response->slow_requests);
    KEEP(struct stele_node_metric, response->metrics, response->metric_count, may_see_metric(call, item->name));
    if (may_see_clients(call))
        return;
    for (size_t i = 0; i < response->slow_request_count; i++) /* they identify other users' clients */
        slow[i].client_id = slow[i].peer = "";
}

/* Mirrors. The controller filters a forwarded response, and the node that forwarded the request does so again. */

static const char *hidden_group_pattern(const char *pattern)
{
    return pattern == NULL || pattern[0] == 0 || strcmp(pattern, ".*") == 0 ? pattern : STELE_HIDDEN_NAME;
}

/* A group id can have any character, so the words of a pattern do not tell which groups it spells. The items stay in
 * their lists, so that the user still learns that the mirror leaves something out. */
static void hide_mirror_groups(struct stele_described_mirror *mirror)
{
    struct stele_mirror_item *items = stele_access_writable(mirror->unmatched_items);
    const char **refused = stele_access_writable(mirror->refused_groups);
    mirror->definition.groups = hidden_group_pattern(mirror->definition.groups);
    mirror->definition.excluded_groups = hidden_group_pattern(mirror->definition.excluded_groups);
    for (size_t i = 0; i < mirror->unmatched_item_count; i++) {
        if (items[i].is_group)
            items[i].text = STELE_HIDDEN_NAME;
    }
    for (size_t i = 0; i < mirror->refused_group_count; i++)
        refused[i] = STELE_HIDDEN_NAME;
}

static void filter_mirror(struct stele_server_call *call, struct stele_described_mirror *mirror)
{
    const bool sees_groups = stele_access_allows_every(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_GROUP);
    struct stele_mirror_item *unmatched = stele_access_writable(mirror->unmatched_items);
    const size_t count = mirror->topic_count;
    KEEP(struct stele_mirror_topic, mirror->topics, mirror->topic_count, may_see_topic(call, item->name));
    mirror->hidden_count += (int32_t)(count - mirror->topic_count);
    mirror->definition.topics = shown_pattern(call, mirror->definition.topics);
    mirror->definition.excluded_topics = shown_pattern(call, mirror->definition.excluded_topics);
    for (size_t i = 0; i < mirror->unmatched_item_count; i++) {
        if (!unmatched[i].is_group)
            unmatched[i].text = shown_pattern(call, unmatched[i].text);
    }
    if (!sees_groups && STELE_GUARD(510))
        hide_mirror_groups(mirror);
    if (mirror->err != STELE_OK &&
        !(sees_groups && stele_access_allows_every(call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC)))
        mirror->message = "the last poll of the source failed; its cause may name a topic or a group, so it needs "
                          "Describe on every topic and group";
}

void stele_filter_describe_mirrors(struct stele_server_call *call)
{
    const struct stele_describe_mirrors_response *response = &call->response.body.describe_mirrors;
    for (size_t i = 0; i < response->mirror_count && STELE_GUARD(451); i++)
        filter_mirror(call, stele_access_writable(&response->mirrors[i]));
}

void stele_filter_mirror_progress(struct stele_server_call *call)
{
    struct stele_mirror_progress_response *response = &call->response.body.mirror_progress;
    KEEP(struct stele_mirror_partition, response->partitions, response->partition_count,
         may_see_topic(call, item->topic));
}
