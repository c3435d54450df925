#include "json/mirrors.h"

#include <string.h>

/* From the least to the most urgent. */
enum urgency { PROMOTED, COPYING, PAUSED, PROMOTING, TRUNCATING, RETRYING, NO_REPORT, NO_LEADER, STOPPED };
static const char *const states[] = {"promoted", "copying",   "paused",    "promoting", "truncating",
                                     "retrying", "no-report", "no-leader", "stopped"};

static enum urgency urgency_of(const struct stele_mirror_partition_status *partition)
{
    enum urgency urgency = PROMOTED;
    while (urgency < STOPPED && strcmp(states[urgency], partition->state) != 0)
        urgency++;
    return urgency;
}

static int64_t add_known(int64_t sum, int64_t value)
{
    return value < 0 ? sum : sum > INT64_MAX - value ? INT64_MAX : sum + value;
}

struct totals {
    enum urgency urgency;
    int64_t lag_records, lag_bytes, lag_ms, skipped_records, stopped_count;
    bool is_copying;              /* some partition is */
    bool lacks_count, lacks_time; /* of some partition */
};

static void add_to(struct totals *totals, const struct stele_mirror_partition_status *partition)
{
    const enum urgency urgency = urgency_of(partition);
    totals->urgency = urgency > totals->urgency ? urgency : totals->urgency;
    totals->stopped_count += partition->is_stopped;
    totals->skipped_records = add_known(totals->skipped_records, partition->skipped_records);
    if (urgency == PROMOTED || urgency == PROMOTING)
        return;
    totals->is_copying = true;
    totals->lacks_count = totals->lacks_count || partition->lag_records < 0;
    totals->lacks_time = totals->lacks_time || partition->lag_ms < 0;
    totals->lag_records = add_known(totals->lag_records, partition->lag_records);
    totals->lag_bytes = add_known(totals->lag_bytes, partition->lag_bytes);
    totals->lag_ms = partition->lag_ms > totals->lag_ms ? partition->lag_ms : totals->lag_ms;
}

/* A total over the partitions that know theirs is still worth showing, unless it claims that there is no lag. */
static int64_t shown_lag(const struct totals *totals, int64_t lag, bool is_partial)
{
    return !totals->is_copying || (is_partial && lag == 0) ? -1 : lag;
}

static void add_totals(struct stele_document *document, cJSON *to, const struct totals *totals)
{
    stele_document_known(document, to, "lag_records", shown_lag(totals, totals->lag_records, totals->lacks_count));
    stele_document_known(document, to, "lag_bytes",
                         shown_lag(totals, totals->lag_bytes, totals->lacks_count || totals->lag_records > 0));
    stele_document_known(document, to, "lag_ms", shown_lag(totals, totals->lag_ms, totals->lacks_time));
    stele_document_known(document, to, "skipped_records", totals->skipped_records);
    stele_document_number(document, to, "stopped_partitions", totals->stopped_count);
}

static const char *or_null(const char *text)
{
    return text[0] != 0 ? text : NULL;
}

static void add_texts(struct stele_document *document, cJSON *to, const char *key, const char *const *texts,
                      size_t count)
{
    cJSON *list = stele_document_list(document, to, key);
    for (size_t i = 0; i < count; i++)
        stele_document_text(document, list, NULL, texts[i]);
}

static void add_unmatched(struct stele_document *document, cJSON *to, const struct stele_mirror_unmatched *const *items,
                          size_t count)
{
    cJSON *list = stele_document_list(document, to, "unmatched");
    for (size_t i = 0; i < count; i++) {
        cJSON *row = stele_document_row(document, list);
        stele_document_text(document, row, "setting", items[i]->setting);
        stele_document_text(document, row, "item", items[i]->text);
        stele_document_flag(document, row, "name", items[i]->is_name);
    }
}

void stele_json_mirror_partition(struct stele_document *document, cJSON *list,
                                 const struct stele_mirror_partition_status *partition)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", partition->topic);
    stele_document_number(document, row, "partition", partition->partition);
    stele_document_known(document, row, "leader", partition->leader_id);
    stele_document_text(document, row, "state", partition->state);
    stele_document_flag(document, row, "stopped", partition->is_stopped);
    stele_document_text(document, row, "message", or_null(partition->text));
    stele_document_known(document, row, "high_watermark", partition->high_watermark);
    stele_document_known(document, row, "end_offset", partition->end_offset);
    stele_document_known(document, row, "source_end_offset", partition->source_end_offset);
    stele_document_known(document, row, "contact_age_ms", partition->contact_age_ms);
    stele_document_known(document, row, "lag_records", partition->lag_records);
    stele_document_known(document, row, "lag_bytes", partition->lag_bytes);
    stele_document_known(document, row, "lag_ms", partition->lag_ms);
    stele_document_known(document, row, "diverged_offset", partition->diverged_offset);
    stele_document_known(document, row, "skipped_records", partition->skipped_records);
    cJSON *transactions = stele_document_list(document, row, "open_transactions");
    for (size_t i = 0; i < partition->transaction_count; i++) {
        cJSON *transaction = stele_document_row(document, transactions);
        stele_document_number(document, transaction, "producer_id", partition->transactions[i]->producer_id);
        stele_document_number(document, transaction, "first_offset", partition->transactions[i]->first_offset);
    }
}

static cJSON *add_topic(struct stele_document *document, cJSON *list, const struct stele_mirror_topic_status *topic,
                        const char *state)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "name", topic->name);
    stele_document_text(document, row, "state", state);
    stele_document_number(document, row, "partition_count", topic->partition_count);
    stele_document_known(document, row, "replicas", topic->replication_factor > 0 ? topic->replication_factor : -1);
    stele_document_text(document, row, "message", or_null(topic->text));
    add_texts(document, row, "ignored_configs", topic->ignored_configs, topic->ignored_config_count);
    return row;
}

static void add_partitions(struct stele_document *document, cJSON *to, const struct stele_mirror_description *mirror,
                           size_t room)
{
    cJSON *list = stele_document_list(document, to, "partitions");
    if (mirror->partition_count <= room) {
        for (size_t i = 0; i < mirror->partition_count; i++)
            stele_json_mirror_partition(document, list, mirror->partitions[i]);
        return;
    }
    for (int urgency = STOPPED; urgency >= PROMOTED; urgency--) {
        for (size_t i = 0; i < mirror->partition_count && room > 0; i++) {
            if ((int)urgency_of(mirror->partitions[i]) == urgency) {
                stele_json_mirror_partition(document, list, mirror->partitions[i]);
                room--;
            }
        }
    }
}

static void add_mirror(struct stele_document *document, cJSON *row, const struct stele_mirror_description *mirror)
{
    struct totals all = {.urgency = PROMOTED};
    for (size_t i = 0; i < mirror->partition_count; i++)
        add_to(&all, mirror->partitions[i]);
    stele_document_text(document, row, "name", mirror->name);
    stele_document_text(document, row, "state",
                        mirror->partition_count > 0 ? states[all.urgency]
                        : mirror->is_promoted       ? "promoted"
                        : mirror->is_paused         ? "paused"
                        : mirror->hidden_count > 0  ? "hidden"
                                                    : "empty");
    stele_document_text(document, row, "source", mirror->bootstrap);
    stele_document_text(document, row, "source_cluster_id", mirror->source_cluster_id);
    stele_document_text(document, row, "source_config", or_null(mirror->client_config));
    stele_document_text(document, row, "topic_pattern", mirror->topic_pattern);
    stele_document_text(document, row, "group_pattern", mirror->group_pattern);
    stele_document_text(document, row, "excluded_topic_pattern", or_null(mirror->excluded_topic_pattern));
    stele_document_text(document, row, "excluded_group_pattern", or_null(mirror->excluded_group_pattern));
    add_unmatched(document, row, mirror->unmatched, mirror->unmatched_count);
    add_texts(document, row, "refused_groups", mirror->refused_groups, mirror->refused_group_count);
    stele_document_flag(document, row, "acls", mirror->copies_acls);
    stele_document_number(document, row, "hidden_topics", mirror->hidden_count);
    stele_document_flag(document, row, "paused", mirror->is_paused);
    stele_document_known(document, row, "throttle_bytes", mirror->bytes_per_s > 0 ? mirror->bytes_per_s : -1);
    stele_document_known(document, row, "replicas", mirror->replication_factor > 0 ? mirror->replication_factor : -1);
    stele_document_text(document, row, "poll_error", or_null(mirror->poll_text));
    stele_document_known(document, row, "poll_age_ms", mirror->poll_age_ms);
    stele_document_number(document, row, "groups_copied", mirror->groups_copied);
    stele_document_number(document, row, "groups_moved", mirror->groups_skipped);
    stele_document_number(document, row, "topic_count", (int64_t)mirror->topic_count);
    stele_document_number(document, row, "partition_count", (int64_t)mirror->partition_count);
    add_totals(document, row, &all);
    cJSON *topics = stele_document_list(document, row, "topics");
    for (size_t i = 0, at = 0; i < mirror->topic_count; i++) {
        const struct stele_mirror_topic_status *topic = mirror->topics[i];
        struct totals totals = {.urgency = PROMOTED};
        for (; at < mirror->partition_count && strcmp(mirror->partitions[at]->topic, topic->name) == 0; at++)
            add_to(&totals, mirror->partitions[at]);
        const char *state = totals.urgency == PROMOTED ? topic->state : states[totals.urgency];
        add_totals(document, add_topic(document, topics, topic, state), &totals);
    }
}

void stele_json_mirrors(struct stele_document *document, cJSON *to, const struct stele_mirror_descriptions *mirrors,
                        size_t partitions_max)
{
    cJSON *list = stele_document_list(document, to, "mirrors");
    for (size_t i = 0; i < mirrors->mirror_count; i++) {
        cJSON *row = stele_document_row(document, list);
        add_mirror(document, row, mirrors->mirrors[i]);
        add_partitions(document, row, mirrors->mirrors[i], partitions_max);
    }
}

static void add_differences(struct stele_document *document, cJSON *to, const char *key,
                            const struct stele_mirror_difference *const *differences, size_t count)
{
    cJSON *list = stele_document_list(document, to, key);
    for (size_t i = 0; i < count; i++) {
        const struct stele_mirror_difference *difference = differences[i];
        cJSON *row = stele_document_row(document, list);
        stele_document_text(document, row, "kind", difference->kind);
        stele_document_text(document, row, "topic", or_null(difference->topic));
        stele_document_known(document, row, "partition", difference->partition);
        stele_document_known(document, row, "offset", difference->offset);
        stele_document_text(document, row, "group", difference->group_id);
        stele_document_text(document, row, "message", difference->text);
        stele_document_text(document, row, "name", or_null(difference->name));
        stele_document_flag(document, row, "accepted", difference->is_accepted);
    }
}

void stele_json_mirror_outcome(struct stele_document *document, cJSON *to, const struct stele_mirror_outcome *outcome)
{
    stele_document_text(document, to, "source_cluster_id", or_null(outcome->source_cluster_id));
    cJSON *topics = stele_document_list(document, to, "topics");
    for (size_t i = 0; i < outcome->topic_count; i++)
        (void)add_topic(document, topics, outcome->topics[i], outcome->topics[i]->state);
    cJSON *partitions = stele_document_list(document, to, "partitions");
    for (size_t i = 0; i < outcome->partition_count; i++)
        stele_json_mirror_partition(document, partitions, outcome->partitions[i]);
    add_texts(document, to, "warnings", outcome->warnings, outcome->warning_count);
    add_unmatched(document, to, outcome->unmatched, outcome->unmatched_count);
    add_texts(document, to, "refused_groups", outcome->refused_groups, outcome->refused_group_count);
    stele_document_flag(document, to, "compared", outcome->is_compared);
    add_differences(document, to, "differences", outcome->differences, outcome->difference_count);
}

void stele_json_mirror_verdict(struct stele_document *document, cJSON *to, const struct stele_mirror_verdict *verdict)
{
    stele_document_flag(document, to, "agrees", verdict->difference_count == 0);
    stele_document_number(document, to, "topics", verdict->topic_count);
    stele_document_number(document, to, "partitions", verdict->partition_count);
    stele_document_number(document, to, "batches", verdict->batch_count);
    stele_document_number(document, to, "bytes", verdict->bytes);
    stele_document_number(document, to, "group_offsets", verdict->group_offset_count);
    stele_document_number(document, to, "compacted_records", verdict->compacted_records);
    stele_document_number(document, to, "expired_offsets", verdict->expired_offsets);
    stele_document_number(document, to, "newer_offsets", verdict->newer_offsets);
    stele_document_number(document, to, "moved_group_offsets", verdict->moved_offsets);
    add_differences(document, to, "differences", verdict->differences, verdict->difference_count);
    add_differences(document, to, "omissions", verdict->omissions, verdict->omission_count);
}
