/* The steps that only read: fetching offsets, and describing and listing groups. */
#include "base/guard.h"
#include "base/sort.h"
#include "base/utf8.h"
#include "coordinator/groups/uncommitted.h"
#include "coordinator/offsets/pending.h"
#include "coordinator/share/backlog.h"
#include "coordinator/share/window.h"

static struct stele_group_offset no_offset(const char *topic, int32_t partition)
{
    return (struct stele_group_offset){.topic = topic,
                                       .partition = partition,
                                       .offset = -1,
                                       .leader_epoch = -1,
                                       .metadata = "",
                                       .commit_time_ms = -1,
                                       .high_watermark = -1,
                                       .lag_records = -1,
                                       .lag_ms = -1};
}

/** NULL also for an offset of a deleted topic that the sweep has not reached yet. */
static const struct coord_offset *find_live(const struct stele_groups *groups, const struct coord_group *group,
                                            const char *topic, int32_t partition)
{
    const struct coord_offset *offset = stele_coord_offset_find(groups, group, topic, partition);
    return offset != NULL && !stele_coord_offset_is_orphan(groups, offset) ? offset : NULL;
}

/** At least what it takes in a response. */
static size_t metadata_bytes(const char *metadata)
{
    return strlen(metadata) + stele_metadata_nul_count(metadata);
}

/** A native string cannot hold the NUL bytes that a Kafka client may have committed. Each becomes U+FFFD. */
static const char *copy_metadata(struct stele_groups *groups, const char *metadata)
{
    if (groups->step->is_kafka || strstr(metadata, STELE_HELD_NUL) == NULL)
        return stele_coord_response_text(groups, metadata);
    char *copy = stele_coord_response_array(groups, metadata_bytes(metadata) + 1, 1);
    for (char *at = copy; at != NULL && *metadata != 0;) {
        bool is_nul = strncmp(metadata, STELE_HELD_NUL, 2) == 0;
        size_t bytes = is_nul ? sizeof STELE_UTF8_REPLACEMENT - 1 : 1;
        memcpy(at, is_nul ? STELE_UTF8_REPLACEMENT : metadata, bytes);
        at += bytes;
        metadata += is_nul ? 2 : 1;
    }
    return coord_text(copy);
}

static void copy_texts(struct stele_groups *groups, struct stele_group_offset *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bool is_same_topic = i > 0 && strcmp(entries[i - 1].topic, entries[i].topic) == 0;
        entries[i].topic = is_same_topic ? entries[i - 1].topic : stele_coord_response_text(groups, entries[i].topic);
        entries[i].metadata = copy_metadata(groups, entries[i].metadata);
    }
}

static int compare_offsets(const void *left, const void *right)
{
    const struct stele_group_offset *a = left, *b = right;
    int order = strcmp(a->topic, b->topic);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/** For a group without slots: counts the assigned partitions, and stores those without an offset if `entries` is not
 * NULL. */
static size_t list_described(const struct stele_groups *groups, const struct coord_group *group,
                             const struct stele_describe_group_response *described, struct stele_group_offset *entries)
{
    size_t count = 0;
    for (size_t m = 0;
         described != NULL && described->members != NULL && group->slots == NULL && m < described->member_count; m++) {
        for (size_t t = 0; t < described->members[m].assignment_count; t++) {
            const struct stele_topic_partitions *topic = &described->members[m].assignment[t];
            for (size_t i = 0; i < topic->partition_count; i++) {
                if (entries == NULL) {
                    count++;
                } else if (find_live(groups, group, topic->topic, topic->partitions[i]) == NULL) {
                    entries[count] = no_offset(topic->topic, topic->partitions[i]);
                    entries[count++].topic_id = topic->topic_id;
                }
            }
        }
    }
    return count;
}

static bool is_unstable(const struct stele_groups *groups, const struct coord_group *group, const char *topic,
                        int32_t partition)
{
    return group != NULL && group->unstable != NULL &&
           stele_coord_is_unstable(
               groups, stele_coord_unstable_find(group, stele_coord_topic_find(groups, coord_text(topic)), partition));
}

/** Counts the group's unstable partitions, and stores them if `entries` is not NULL. */
static size_t list_unstable(const struct stele_groups *groups, const struct coord_group *group,
                            struct stele_group_offset *entries)
{
    size_t count = 0;
    for (const struct coord_unstable *unstable = group->unstable; unstable != NULL; unstable = unstable->hh.next) {
        if (!stele_coord_is_unstable(groups, unstable))
            continue;
        if (entries != NULL) {
            entries[count] = no_offset(unstable->topic->name, (int32_t)unstable->key.partition);
            entries[count].topic_id = unstable->topic->id;
            entries[count].is_unstable = true;
        }
        count++;
    }
    return count;
}

static bool counts_partitions(const struct coord_offset *offset)
{
    return offset != NULL && offset->value.first_partitions > 0;
}

/** Whether it is the offset of its topic that stele_coord_first_partitions goes by, and the topic has grown since. */
static bool has_added_partitions(const struct stele_groups *groups, const struct coord_group *group,
                                 const struct coord_offset *offset)
{
    if (!counts_partitions(offset) || offset->value.first_partitions >= (int64_t)offset->topic->partition_count ||
        !stele_uuid_equal(&offset->value.topic_id, &offset->topic->id))
        return false;
    for (int32_t i = (int32_t)offset->key.partition - 1; i >= 0; i--)
        if (counts_partitions(find_live(groups, group, offset->topic->name, i)))
            return false;
    return true;
}

/** Visits the partitions in which a share group has no offset yet, and will start at 0 (share_state.c). */
static void visit_added(const struct stele_groups *groups, const struct coord_group *group,
                        void (*visit)(void *arg, const char *group_id, const struct stele_group_offset *offset),
                        void *arg)
{
    const struct stele_share_progress empty = {.start_holder = "", .message = ""};
    if (!group->is_share || !STELE_GUARD(1866))
        return;
    for (const struct coord_offset *offset = group->offsets; offset != NULL; offset = offset->hh.next) {
        const struct coord_topic *topic = offset->topic;
        if (!has_added_partitions(groups, group, offset))
            continue;
        for (int32_t i = (int32_t)offset->value.first_partitions; i < (int32_t)topic->partition_count; i++) {
            struct stele_group_offset entry = no_offset(topic->name, i);
            entry.topic_id = topic->id;
            entry.offset = 0;
            entry.shares = &empty;
            entry.share_count = 1;
            if (find_live(groups, group, topic->name, i) == NULL)
                visit(arg, group->id, &entry);
        }
    }
}

static bool is_first_of_topic(const struct stele_groups *groups, const struct coord_group *group,
                              const struct coord_offset *offset)
{
    if (stele_coord_offset_is_orphan(groups, offset) || (size_t)offset->key.partition >= offset->topic->partition_count)
        return false;
    for (int32_t i = (int32_t)offset->key.partition - 1; i >= 0; i--)
        if (find_live(groups, group, offset->topic->name, i) != NULL)
            return false;
    return true;
}

size_t stele_groups_visit_unread(const struct stele_groups *groups, const char *group_id,
                                 void (*visit)(void *arg, const char *group_id,
                                               const struct stele_group_offset *offset),
                                 void *arg)
{
    const struct coord_group *group = stele_coord_group_find(groups, group_id);
    size_t count = 0;
    if (group == NULL || group->is_share || !groups->is_loaded || stele_coord_member_count(group) > 0)
        return 0;
    for (const struct coord_offset *offset = group->offsets; offset != NULL; offset = offset->hh.next) {
        const struct coord_topic *topic = offset->topic;
        if (!is_first_of_topic(groups, group, offset))
            continue;
        for (int32_t i = 0; i < (int32_t)topic->partition_count; i++) {
            if (find_live(groups, group, topic->name, i) != NULL)
                continue;
            struct stele_group_offset entry = no_offset(topic->name, i);
            entry.topic_id = topic->id;
            count++;
            if (visit != NULL)
                visit(arg, group->id, &entry);
        }
    }
    return count;
}

size_t stele_groups_count_unread(const struct stele_groups *groups)
{
    size_t count = 0;
    for (const struct coord_group *group = groups->groups; group != NULL; group = group->hh.next)
        count += stele_groups_visit_unread(groups, group->id, NULL, NULL);
    return count;
}

struct added_list {
    struct stele_group_offset *entries; /* NULL: they are only counted */
    size_t count;
};

static void list_added(void *arg, const char *group_id, const struct stele_group_offset *offset)
{
    struct added_list *list = arg;
    (void)group_id;
    if (list->entries != NULL) {
        list->entries[list->count] = *offset;
        list->entries[list->count].shares = NULL;
        list->entries[list->count].share_count = 0;
    }
    list->count++;
}

size_t stele_groups_count_added(const struct stele_groups *groups)
{
    struct added_list added = {.entries = NULL};
    for (const struct coord_group *group = groups->groups; groups->is_loaded && group != NULL; group = group->hh.next)
        visit_added(groups, group, list_added, &added);
    return added.count;
}

/** With `described`, the assigned partitions and a share group's added ones are listed too. */
static struct stele_group_offset *list_offsets(struct stele_groups *groups, const struct coord_group *group,
                                               const struct stele_describe_group_response *described, bool with_unread,
                                               bool requires_stable, size_t *out_count)
{
    bool with_assigned = described != NULL;
    struct added_list added = {.entries = NULL};
    if (with_assigned)
        visit_added(groups, group, list_added, &added);
    added.count += with_unread ? stele_groups_visit_unread(groups, group->id, NULL, NULL) : 0;
    size_t count = 0, capacity = HASH_COUNT(group->offsets) + added.count +
                                 (with_assigned ? HASH_COUNT(group->slots) : 0) +
                                 list_described(groups, group, described, NULL) +
                                 (requires_stable ? group->only_pending_count : 0);
    struct stele_group_offset *entries = stele_coord_response_array(groups, capacity, sizeof *entries);
    if (entries == NULL)
        return NULL;
    for (const struct coord_offset *offset = group->offsets; offset != NULL; offset = offset->hh.next)
        if (!stele_coord_offset_is_orphan(groups, offset) &&
            !(requires_stable && is_unstable(groups, group, offset->topic->name, (int32_t)offset->key.partition)))
            entries[count++] = stele_coord_offset_entry(offset);
    count += requires_stable ? list_unstable(groups, group, entries + count) : 0;
    for (const struct coord_slot *slot = group->slots; with_assigned && slot != NULL; slot = slot->hh.next) {
        const struct coord_topic *topic = stele_coord_topic_by_id(groups, &slot->key.topic_id);
        if (topic == NULL || find_live(groups, group, topic->name, slot->key.partition) != NULL)
            continue;
        entries[count] = no_offset(topic->name, slot->key.partition);
        entries[count++].topic_id = topic->id;
    }
    count += list_described(groups, group, described, entries + count);
    added = (struct added_list){entries, count};
    if (with_assigned)
        visit_added(groups, group, list_added, &added);
    if (with_unread)
        (void)stele_groups_visit_unread(groups, group->id, list_added, &added);
    count = added.count;
    stele_sort(entries, count, sizeof *entries, compare_offsets);
    *out_count = 0;
    for (size_t i = 0; i < count;
         i++) { /* a classic leader may assign a partition twice, and an added one may be assigned */
        if (i == 0 || compare_offsets(&entries[*out_count - 1], &entries[i]) != 0)
            entries[(*out_count)++] = entries[i];
        else if (entries[i].offset > entries[*out_count - 1].offset)
            entries[*out_count - 1] = entries[i];
    }
    copy_texts(groups, entries, *out_count);
    return entries;
}

static void fetch_named(struct stele_groups *groups, const struct coord_group *group,
                        const struct stele_offset_fetch_request *request, struct stele_offset_fetch_response *response)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    struct stele_group_offset *entries = stele_coord_response_array(groups, request->partition_count, sizeof *entries);
    if (entries == NULL)
        return;
    for (size_t i = 0; i < request->partition_count; i++) {
        const char *name = coord_text(request->partitions[i].topic);
        const struct coord_offset *offset = find_live(groups, group, name, request->partitions[i].partition);
        const bool is_withheld =
            request->require_stable && is_unstable(groups, group, name, request->partitions[i].partition);
        if (offset != NULL && !is_withheld) {
            entries[i] = stele_coord_offset_entry(offset);
            continue;
        }
        const struct stele_metadata_topic *topic = topics->find(topics->arg, name);
        entries[i] = no_offset(name, request->partitions[i].partition);
        entries[i].is_unstable = is_withheld;
        if (topic != NULL)
            entries[i].topic_id = topic->topic_id;
    }
    copy_texts(groups, entries, request->partition_count);
    response->offsets = entries;
    response->offset_count = request->partition_count;
}

/* A response that filled its arena would fail the machine, so its size is checked first. */
enum { RESPONSE_BYTES_MAX = 48 << 20, ENTRY_BYTES = sizeof(struct stele_group_offset) + 32 };

static size_t all_offsets_bytes(const struct coord_group *group)
{
    size_t bytes = 0;
    for (const struct coord_offset *offset = group->offsets; offset != NULL; offset = offset->hh.next)
        bytes += ENTRY_BYTES + strlen(offset->topic->name) + metadata_bytes(offset->value.metadata);
    return bytes;
}

static size_t member_bytes(const struct stele_groups *groups, const struct coord_member *member)
{
    enum { TEXT_OVERHEAD = 32 };
    const struct coord_subscription *subscription = member->subscription;
    const char *const texts[] = {member->id,        member->instance_id, member->rack,
                                 member->client_id, member->client_host, subscription->pattern};
    const struct stele_partition_set *const sets[] = {&member->assigned, &member->revoking, &member->target};
    size_t bytes = sizeof(struct stele_group_member);
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts); i++)
        bytes += TEXT_OVERHEAD + strlen(coord_text(texts[i]));
    for (size_t i = 0; i < subscription->named_count; i++)
        bytes += TEXT_OVERHEAD + strlen(subscription->topics[i]->name);
    for (size_t i = 0; i < STELE_ARRAY_LEN(sets); i++) {
        for (size_t at = 0; at < sets[i]->count; at = stele_partition_set_topic_end(sets[i], at))
            bytes += sizeof(struct stele_topic_partitions) + TEXT_OVERHEAD +
                     strlen(stele_coord_topic_name(groups, &sets[i]->items[at].topic_id));
    }
    return bytes;
}

static enum stele_err check_describe_size(const struct stele_groups *groups, const struct coord_group *group,
                                          struct stele_error *error)
{
    size_t bytes = all_offsets_bytes(group) + (size_t)HASH_COUNT(group->slots) * ENTRY_BYTES;
    bytes += stele_groups_visit_unread(groups, group->id, NULL, NULL) * ENTRY_BYTES;
    for (const struct coord_member *member = group->members; member != NULL && bytes <= RESPONSE_BYTES_MAX;
         member = member->hh.next)
        bytes += member_bytes(groups, member);
    if (bytes <= RESPONSE_BYTES_MAX)
        return STELE_OK;
    return stele_error_set(error, STELE_INVALID_REQUEST,
                           "the group's members, offsets and commit metadata take more than %d bytes; fetch the "
                           "offsets of some partitions instead",
                           RESPONSE_BYTES_MAX);
}

static enum stele_err check_fetch_size(const struct stele_groups *groups, const struct coord_group *group,
                                       const struct stele_offset_fetch_request *request, struct stele_error *error)
{
    size_t bytes = group != NULL && request->all_partitions ? all_offsets_bytes(group) : 0;
    for (size_t i = 0; !request->all_partitions && i < request->partition_count && bytes <= RESPONSE_BYTES_MAX; i++) {
        const struct stele_group_partition *asked = &request->partitions[i];
        const struct coord_offset *offset = stele_coord_offset_find(groups, group, asked->topic, asked->partition);
        bytes += ENTRY_BYTES + strlen(coord_text(asked->topic)) +
                 (offset != NULL ? metadata_bytes(offset->value.metadata) : 0);
    }
    if (bytes <= RESPONSE_BYTES_MAX)
        return STELE_OK;
    return stele_error_set(error, STELE_INVALID_REQUEST,
                           "the offsets and their metadata take more than %d bytes; fetch fewer partitions at a time",
                           RESPONSE_BYTES_MAX);
}

static bool has_unstable(const struct stele_groups *groups, const struct coord_group *group,
                         const struct stele_offset_fetch_request *request)
{
    if (request->all_partitions)
        return list_unstable(groups, group, NULL) > 0;
    for (size_t i = 0; i < request->partition_count; i++)
        if (is_unstable(groups, group, request->partitions[i].topic, request->partitions[i].partition))
            return true;
    return false;
}

/** A deposed coordinator lacks the latest commits, and an exactly-once consumer would process their input again. So in
 * a cluster that uses transactions, a stable offset waits for a new record, which only the leader can commit. */
static bool must_confirm_leadership(const struct stele_groups *groups, const struct stele_offset_fetch_request *request)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    return request->require_stable && topics->find(topics->arg, STELE_TXN_TOPIC_NAME) != NULL && STELE_GUARD(229);
}

/** Emits a tombstone for a key that no group has. Returns the offset to wait for. */
static int64_t confirm_leadership(struct stele_groups *groups, struct stele_error *error)
{
    const struct stele_group_record record = {
        .type = STELE_GROUP_RECORD_OFFSET, .group_id = "", .topic = "", .is_tombstone = true};
    uint8_t key[16];
    struct stele_writer writer = stele_writer_of(key, sizeof key);
    if (groups->step->is_read_only) {
        stele_error_set(error, STELE_COORDINATOR_NOT_AVAILABLE,
                        "the coordinator cannot write to " STELE_OFFSETS_TOPIC_NAME
                        ", so it cannot confirm that its offsets are the latest; retry, and if this lasts, run: "
                        "stele doctor");
        return 0;
    }
    groups->failure = groups->sink.emit(groups->sink.arg, key, stele_group_record_write(&record, &writer), NULL, 0);
    return ++groups->end_offset;
}

enum stele_err stele_groups_fetch_offsets(struct stele_groups *groups, struct stele_group_step *step,
                                          const struct stele_offset_fetch_request *request,
                                          struct stele_offset_fetch_response *out_response)
{
    *out_response = (struct stele_offset_fetch_response){.message = ""};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    struct stele_error error = {0};
    struct coord_group *group = stele_coord_group_find(groups, request->group_id);
    if (step->is_kafka && group != NULL && group->is_share) /* as in Kafka, it has no offsets for a consumer */
        group = NULL;
    out_response->is_share = group != NULL && group->is_share;
    int64_t wait_offset = 0;
    bool has_member = request->member_epoch >= 0 || coord_text(request->member_id)[0] != 0;
    if (step->is_kafka && (group == NULL || group->type->protocol_type(group) != NULL))
        has_member = false; /* Kafka checks only the members of KIP-848 groups */
    if (stele_group_id_check(request->group_id, &error) == STELE_OK &&
        check_fetch_size(groups, group, request, &error) == STELE_OK &&
        (!has_member || stele_coord_check_member(group, request->group_id, request->member_id, NULL,
                                                 request->member_epoch, &error) == STELE_OK)) {
        if (request->require_stable && step->waiter != NULL && group != NULL && has_unstable(groups, group, request)) {
            stele_list_push(&group->fetch_waiters, &step->waiter->link);
        } else {
            wait_offset = must_confirm_leadership(groups, request) ? confirm_leadership(groups, &error) : 0;
            if (error.err == STELE_OK && !request->all_partitions)
                fetch_named(groups, group, request, out_response);
            else if (error.err == STELE_OK && group != NULL)
                out_response->offsets =
                    list_offsets(groups, group, NULL, false, request->require_stable, &out_response->offset_count);
        }
    }
    stele_coord_respond(groups, &error, &out_response->err, &out_response->message);
    return stele_coord_end(groups, stele_max_i64(wait_offset, stele_coord_group_end(groups, group)));
}

static int compare_members(const void *a, const void *b)
{
    return strcmp(((const struct stele_group_member *)a)->member_id, ((const struct stele_group_member *)b)->member_id);
}

static void describe_window(const struct coord_offset *offset, struct stele_group_offset *entry,
                            struct stele_share_progress *out_progress)
{
    const size_t bytes = offset->share != NULL ? offset->value.share_bytes - STELE_SHARE_HEAD_BYTES : 0;
    if (!stele_share_stored_progress(offset->value.offset, bytes > 0 ? offset->share + STELE_SHARE_HEAD_BYTES : NULL,
                                     bytes, out_progress))
        return;
    entry->shares = out_progress;
    entry->share_count = 1;
}

static void describe_windows(struct stele_groups *groups, const struct coord_group *group,
                             struct stele_group_offset *entries, size_t count)
{
    struct stele_share_progress *shares = stele_coord_response_array(groups, count, sizeof *shares);
    for (size_t i = 0; shares != NULL && i < count; i++) {
        const struct coord_offset *offset = find_live(groups, group, entries[i].topic, entries[i].partition);
        if (offset != NULL)
            describe_window(offset, &entries[i], &shares[i]);
    }
}

static void describe_group(struct stele_groups *groups, const struct coord_group *group, bool with_lag,
                           struct stele_describe_group_response *response)
{
    response->state = group->type->state(group);
    response->protocol_type = stele_coord_response_text(groups, group->type->protocol_type(group));

    struct stele_group_member *members =
        stele_coord_response_array(groups, stele_coord_member_count(group), sizeof *members);
    group->type->describe(groups, group, members, response);
    stele_sort(members, response->member_count, sizeof *members, compare_members);
    response->members = members;
    struct stele_group_offset *offsets =
        list_offsets(groups, group, response, with_lag, false, &response->offset_count);
    response->offsets = offsets;
    response->is_share = group->is_share;
    if (group->is_share && offsets != NULL)
        describe_windows(groups, group, offsets, response->offset_count);

    struct stele_group_rebalance *history = stele_coord_response_array(groups, group->history_count, sizeof *history);
    for (struct stele_list *link = group->history.next; history != NULL && link != &group->history; link = link->next) {
        struct stele_group_rebalance *entry = &history[response->rebalance_count++];
        *entry = STELE_CONTAINER_OF(link, struct coord_rebalance, link)->entry;
        entry->cause = stele_coord_response_text(groups, entry->cause);
        entry->detail = stele_coord_response_text(groups, entry->detail);
    }
    response->rebalances = history;
}

enum stele_err stele_groups_describe(struct stele_groups *groups, struct stele_group_step *step,
                                     const struct stele_describe_group_request *request,
                                     struct stele_describe_group_response *out_response)
{
    *out_response = (struct stele_describe_group_response){.message = "", .assignor = "", .coordinator_id = -1};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    struct stele_error error = {0};
    const struct coord_group *group = stele_coord_group_require(groups, request->group_id, &error);
    if (group != NULL && check_describe_size(groups, group, &error) == STELE_OK)
        describe_group(groups, group, request->with_lag, out_response);
    stele_coord_respond(groups, &error, &out_response->err, &out_response->message);
    return stele_coord_end(groups, stele_coord_group_end(groups, group));
}

static bool is_listed(const struct stele_group_step *step, const struct coord_group *group)
{
    return step->slice_count == 0 || group->hh.hashv % step->slice_count == step->slice;
}

enum stele_err stele_groups_list(struct stele_groups *groups, struct stele_group_step *step,
                                 struct stele_list_groups_response *out_response)
{
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    size_t count = 0;
    for (const struct coord_group *group = groups->groups; group != NULL; group = group->hh.next)
        count += is_listed(step, group);
    struct stele_listed_group *entries = stele_coord_response_array(groups, count, sizeof *entries);
    out_response->groups = entries;
    out_response->group_count = 0;
    for (const struct coord_group *group = groups->groups; entries != NULL && group != NULL; group = group->hh.next) {
        if (!is_listed(step, group))
            continue;
        entries[out_response->group_count++] = (struct stele_listed_group){
            .group_id = stele_coord_response_text(groups, group->id),
            .state = group->type->state(group),
            .member_count = (int32_t)stele_coord_member_count(group),
            .offset_count = (int32_t)HASH_COUNT(group->offsets),
            .protocol_type = stele_coord_response_text(groups, group->type->protocol_type(group)),
            .is_share = group->is_share};
    }
    return stele_coord_end(groups, groups->end_offset);
}

bool stele_groups_has_members(const struct stele_groups *groups, const char *group_id)
{
    const struct coord_group *group = stele_coord_group_find(groups, group_id);
    return group != NULL && stele_coord_member_count(group) > 0;
}

void stele_groups_visit_offsets(const struct stele_groups *groups,
                                void (*visit)(void *arg, const char *group_id, const struct stele_group_offset *offset),
                                void *arg)
{
    for (const struct coord_group *group = groups->groups; group != NULL; group = group->hh.next) {
        for (const struct coord_offset *offset = group->offsets; offset != NULL; offset = offset->hh.next) {
            struct stele_group_offset entry = stele_coord_offset_entry(offset);
            struct stele_share_progress progress;
            if (group->is_share)
                describe_window(offset, &entry, &progress);
            if (entry.offset >= 0 && (!groups->is_loaded || !stele_coord_offset_is_orphan(groups, offset)))
                visit(arg, group->id, &entry);
        }
        if (groups->is_loaded)
            visit_added(groups, group, visit, arg);
    }
}
