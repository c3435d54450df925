#include "json/groups.h"

#include "json/verdicts.h"

#include <stdlib.h>
#include <string.h>

cJSON *stele_json_group_listing(struct stele_document *document, cJSON *list, const struct stele_group_listing *group)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "name", group->group_id);
    stele_document_text(document, row, "state", group->state);
    stele_document_number(document, row, "members", group->member_count);
    stele_document_number(document, row, "offsets", group->offset_count);
    stele_document_text(document, row, "type", group->is_share ? "share" : NULL);
    stele_document_known(document, row, "coordinator", group->coordinator_id);
    return row;
}

void stele_json_rebalances(struct stele_document *document, cJSON *to, const struct stele_group_description *group)
{
    cJSON *list = stele_document_list(document, to, "rebalances");
    for (size_t i = 0; i < group->rebalance_count; i++) {
        const struct stele_rebalance_description *rebalance = group->rebalances[i];
        cJSON *row = stele_document_row(document, list);
        stele_document_known(document, row, "time", rebalance->time_ms);
        stele_document_number(document, row, "group_epoch", rebalance->group_epoch);
        stele_document_text(document, row, "cause", rebalance->cause);
        stele_document_text(document, row, "detail", rebalance->detail);
        stele_document_known(document, row, "members", rebalance->member_count);
        stele_document_known(document, row, "duration_ms", rebalance->duration_ms);
    }
}

/* A member's partitions as a list of {topic, partitions}. */
static void add_assignment(struct stele_document *document, cJSON *row, const char *key,
                           const struct stele_assigned_topic *const *topics, size_t count)
{
    cJSON *list = stele_document_list(document, row, key);
    for (size_t i = 0; i < count; i++) {
        cJSON *topic = stele_document_row(document, list);
        stele_document_text(document, topic, "topic", topics[i]->topic);
        stele_document_numbers(document, topic, "partitions", topics[i]->partitions, topics[i]->partition_count);
    }
}

static int64_t count_partitions(const struct stele_assigned_topic *const *topics, size_t count)
{
    int64_t partitions = 0;
    for (size_t i = 0; i < count; i++)
        partitions += (int64_t)topics[i]->partition_count;
    return partitions;
}

static void add_member(struct stele_document *document, cJSON *list, const struct stele_group_description *group,
                       const struct stele_group_member_description *member)
{
    cJSON *row = stele_document_row(document, list);
    int64_t assigned = count_partitions(member->assignment, member->assignment_count);
    int64_t revoking = count_partitions(member->revoking, member->revoking_count);
    bool is_stable = member->member_epoch == group->assignment_epoch &&
                     assigned == count_partitions(member->target, member->target_count) &&
                     (group->protocol_type == NULL || strcmp(group->state, "Stable") == 0);
    stele_document_text(document, row, "member_id", member->member_id);
    stele_document_text(document, row, "instance_id", member->instance_id);
    stele_document_text(document, row, "client_id", member->client_id);
    stele_document_text(document, row, "host", member->client_host);
    stele_document_text(document, row, "rack", member->rack);
    stele_document_number(document, row, "member_epoch", member->member_epoch);
    stele_document_text(document, row, "state",
                        member->member_epoch == -2 ? "away"
                        : revoking > 0             ? "revoking"
                        : is_stable                ? "stable"
                                                   : "reconciling");
    stele_document_number(document, row, "partitions", assigned + revoking);
    cJSON *topics = stele_document_list(document, row, "topics");
    for (size_t i = 0; i < member->topic_count; i++)
        stele_document_text(document, topics, NULL, member->topics[i]);
    stele_document_text(document, row, "pattern", member->pattern[0] == 0 ? NULL : member->pattern);
    add_assignment(document, row, "assignment", member->assignment, member->assignment_count);
    add_assignment(document, row, "revoking", member->revoking, member->revoking_count);
    add_assignment(document, row, "target", member->target, member->target_count);
}

/* The index of a partition in the group's sorted offsets; offset_count if it is not there. */
static size_t find_offset(const struct stele_group_description *group, const char *topic, int32_t partition)
{
    size_t low = 0, high = group->offset_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct stele_committed_offset *offset = group->offsets[middle];
        int order = strcmp(offset->topic, topic);
        if (order == 0 && offset->partition == partition)
            return middle;
        if (order < 0 || (order == 0 && offset->partition < partition))
            low = middle + 1;
        else
            high = middle;
    }
    return group->offset_count;
}

/* `owners` has an entry for each offset and a spare one: the owner's index plus 1, or 0. */
static void set_owners(const struct stele_group_description *group, size_t member,
                       const struct stele_assigned_topic *const *topics, size_t count, size_t *owners)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t p = 0; p < topics[i]->partition_count; p++)
            owners[find_offset(group, topics[i]->topic, topics[i]->partitions[p])] = member + 1;
    }
}

static void add_seconds(struct stele_document *document, cJSON *row, int64_t lag_ms)
{
    if (lag_ms < 0)
        stele_document_known(document, row, "lag_seconds", -1);
    else
        stele_document_real(document, row, "lag_seconds", (double)lag_ms / 1000);
}

static void add_window(struct stele_document *document, cJSON *row, const struct stele_window_description *window)
{
    const bool is_blocked = window->is_full;
    stele_document_number(document, row, "window_end_offset", window->end_offset);
    stele_document_number(document, row, "in_flight", window->acquired_records);
    stele_document_number(document, row, "retrying", window->retry_records);
    stele_document_number(document, row, "archiving", window->archiving_records);
    stele_document_number(document, row, "failed", window->failed_records);
    stele_document_number(document, row, "dead_letters", window->dead_letters);
    stele_document_number(document, row, "deleted", window->deleted_records);
    stele_document_known(document, row, "blocking_offset", is_blocked ? window->start_offset : -1);
    stele_document_known(document, row, "blocking_deliveries", is_blocked ? window->start_delivery_count : -1);
    stele_document_known(document, row, "blocking_ms", is_blocked ? window->start_age_ms : -1);
    stele_document_text(document, row, "blocking_member",
                        is_blocked && window->start_holder[0] != 0 ? window->start_holder : NULL);
    stele_document_text(document, row, "dead_letter_error", window->text[0] != 0 ? window->text : NULL);
}

static void add_window_totals(struct stele_document *document, cJSON *row, const struct stele_group_description *group)
{
    uint64_t in_flight = 0, retrying = 0, failed = 0, dead_letters = 0;
    for (size_t i = 0; i < group->offset_count; i++) {
        const struct stele_window_description *window = group->offsets[i]->window;
        if (window == NULL)
            continue;
        in_flight += (uint64_t)window->acquired_records;
        retrying += (uint64_t)window->retry_records;
        failed += (uint64_t)window->failed_records;
        dead_letters += (uint64_t)window->dead_letters;
    }
    stele_document_known(document, row, "in_flight", (int64_t)in_flight);
    stele_document_known(document, row, "retrying", (int64_t)retrying);
    stele_document_known(document, row, "failed", (int64_t)failed);
    stele_document_known(document, row, "dead_letters", (int64_t)dead_letters);
}

static void add_partition(struct stele_document *document, cJSON *list, const struct stele_committed_offset *offset,
                          const struct stele_group_member_description *owner)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", offset->topic);
    stele_document_number(document, row, "partition", offset->partition);
    stele_document_known(document, row, "offset", offset->offset);
    stele_document_known(document, row, "high_watermark", offset->high_watermark);
    stele_document_known(document, row, "lag_records", offset->lag_records);
    add_seconds(document, row, offset->lag_ms);
    stele_document_text(document, row, "owner", owner == NULL ? NULL : owner->member_id);
    stele_document_text(document, row, "client_id", owner == NULL ? NULL : owner->client_id);
    stele_document_known(document, row, "leader_epoch", offset->leader_epoch);
    stele_document_known(document, row, "commit_time", offset->commit_time_ms);
    stele_document_text(document, row, "metadata", offset->metadata);
    if (offset->window != NULL)
        add_window(document, row, offset->window);
}

void stele_json_group_lag(struct stele_document *document, cJSON *row, const struct stele_group_description *group)
{
    const struct stele_group_tally tally = stele_verdict_tally(group);
    stele_document_known(document, row, "lag_records", tally.records);
    add_seconds(document, row, tally.age_ms);
    stele_document_text(document, row, "lag_state", stele_lag_state_name(stele_lag_judge(&tally)));
    if (tally.uncommitted_count > 0)
        stele_document_number(document, row, "uncommitted_partitions", tally.uncommitted_count);
}

void stele_json_group(struct stele_document *document, cJSON *list, const struct stele_group_description *group,
                      stele_json_offset_filter *is_wanted, void *arg)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "name", group->group_id);
    stele_document_text(document, row, "state", group->state);
    stele_document_known(document, row, "coordinator", group->coordinator_id);
    stele_document_text(document, row, "type", group->is_share ? "share" : NULL);
    stele_document_text(document, row, "classic_protocol_type", group->protocol_type);
    stele_document_text(document, row, "assignor", group->assignor[0] == 0 ? NULL : group->assignor);
    stele_document_number(document, row, "group_epoch", group->group_epoch);
    stele_document_number(document, row, "assignment_epoch", group->assignment_epoch);
    stele_json_group_lag(document, row, group);
    if (group->is_share)
        add_window_totals(document, row, group);
    cJSON *members = stele_document_list(document, row, "members");
    cJSON *partitions = stele_document_list(document, row, "partitions");
    size_t *owners = calloc(group->offset_count + 1, sizeof(*owners));
    if (owners == NULL) {
        document->is_short = true;
        return;
    }
    for (size_t i = 0; i < group->member_count; i++) {
        const struct stele_group_member_description *member = group->members[i];
        add_member(document, members, group, member);
        set_owners(group, i, member->assignment, member->assignment_count, owners);
        set_owners(group, i, member->revoking, member->revoking_count, owners);
    }
    cJSON *unread = NULL; /* apart, because scripts expect an offset in each partition of a stopped group */
    for (size_t i = 0; i < group->offset_count; i++) {
        const struct stele_committed_offset *offset = group->offsets[i];
        if (group->member_count == 0 && !group->is_share && offset->offset < 0 && offset->commit_time_ms < 0) {
            unread = unread != NULL ? unread : stele_document_list(document, row, "unread_partitions");
            add_partition(document, unread, offset, NULL);
        } else if (is_wanted == NULL || is_wanted(arg, group->offsets[i]))
            add_partition(document, partitions, group->offsets[i],
                          owners[i] == 0 || group->is_share ? NULL : group->members[owners[i] - 1]);
    }
    free(owners);
}
