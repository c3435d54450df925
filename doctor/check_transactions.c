/* Transactions that block read_committed consumers or cannot finish, and topics that defeat transactions.
 * A blocker is judged as in client/admin/admin_blockers.c: it hangs if no open transaction of a coordinator accounts
 * for it, and its leader still has it after the coordinators have responded. */
#include "base/sort.h"
#include "doctor/rules.h"

#include <string.h>

#define FLUSH "flush.before.ack"

enum { TRANSACTIONS_LEVEL = 6, WARNING_MS = 5 * STELE_MINUTE_MS };

struct blocker {
    const struct stele_replica_health *replica;
    const struct stele_active_producer *producer;
    const struct stele_doctor_transaction *transaction; /* NULL: no coordinator listed the producer id */
    bool is_confirmed;                                  /* the partition's present leader reported it twice */
};

static bool is_finishing(const struct stele_listed_transaction *listed)
{
    return listed->state == STELE_TXN_PREPARE_COMMIT || listed->state == STELE_TXN_PREPARE_ABORT;
}

static const struct stele_described_partition *partition_of(const struct stele_survey *survey, const char *name,
                                                            int32_t number)
{
    const struct stele_described_topic *topic = stele_survey_topic(survey, name);
    return topic != NULL && number >= 0 && (size_t)number < topic->partition_count ? &topic->partitions[number] : NULL;
}

/* Transactions that cannot finish */

/* Why a marker cannot be committed there; NULL: it can, or that is not known. */
static const char *marker_obstacle(const struct stele_survey *survey, const char *topic, int32_t number)
{
    const struct stele_described_partition *partition = partition_of(survey, topic, number);
    if (partition == NULL || survey->facts->quorum == NULL)
        return NULL;
    if (partition->leader_id < 0)
        return "has no leader";
    const struct stele_survey_replica *leader = stele_survey_replica(survey, topic, number, partition->leader_id);
    return leader != NULL && (int64_t)partition->isr_count < leader->health->min_isr ? "is below min.insync.replicas"
                                                                                     : NULL;
}

/* Returns whether it reported the transaction. */
static bool check_finishing(struct stele_survey *survey, const struct stele_doctor_transaction *transaction)
{
    const struct stele_describe_transaction_response *description = transaction->description;
    struct stele_subjects waiting = {.count = 0};
    const char *first = NULL;
    if (description == NULL || !is_finishing(transaction->listed) || description->state != transaction->listed->state)
        return false;
    for (size_t i = 0; i < description->topic_count; i++) {
        const struct stele_topic_partitions *topic = &description->topics[i];
        for (size_t k = 0; k < topic->partition_count; k++) {
            const char *obstacle = marker_obstacle(survey, topic->topic, topic->partitions[k]);
            if (obstacle != NULL && first == NULL)
                first = stele_rule_text(survey, "%s/%d %s", topic->topic, (int)topic->partitions[k], obstacle);
            if (obstacle != NULL)
                stele_subjects_add(survey, &waiting, topic->topic, topic->partitions[k]);
        }
    }
    if (first == NULL)
        return false;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_TRANSACTIONS, "cannot_finish", STELE_SEVERITY_CRITICAL, -1,
                           "Transaction %s cannot finish, because %s", transaction->listed->transactional_id, first);
    finding->weight = description->open_ms;
    stele_rule_cause(
        survey, finding,
        "It began %s ago, and its %s is decided. Until each of its partitions has the marker, its producer "
        "cannot begin another transaction. It does not time out, and cannot be aborted.",
        stele_rule_span(survey, description->open_ms),
        description->state == STELE_TXN_PREPARE_COMMIT ? "commit" : "abort");
    stele_rule_subjects(survey, finding, &waiting);
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "Restore the partitions, as the finding about them says. It then finishes by itself.",
                   "txn describe %s", stele_rule_argument(survey, transaction->listed->transactional_id));
    return true;
}

/* Blockers */

/* In the first protocol one epoch serves many transactions, so the open one may be a later one. */
static bool lacks_partition(const struct blocker *blocker)
{
    const struct stele_describe_transaction_response *description = blocker->transaction->description;
    if (description == NULL || description->state != STELE_TXN_ONGOING ||
        strcmp(blocker->replica->topic, STELE_OFFSETS_TOPIC_NAME) == 0) /* the user may not see that topic */
        return false;
    for (size_t i = 0; i < description->topic_count; i++) {
        const struct stele_topic_partitions *topic = &description->topics[i];
        for (size_t k = 0; k < topic->partition_count && strcmp(topic->topic, blocker->replica->topic) == 0; k++) {
            if (topic->partitions[k] == blocker->replica->partition)
                return false;
        }
    }
    return true;
}

static bool is_live(const struct blocker *blocker)
{
    if (blocker->transaction == NULL)
        return false;
    const struct stele_listed_transaction *listed = blocker->transaction->listed;
    return is_finishing(listed) ||
           (listed->state == STELE_TXN_ONGOING && listed->producer_epoch == blocker->producer->producer_epoch &&
            !lacks_partition(blocker));
}

static const char *place_of(struct stele_survey *survey, const struct blocker *blocker)
{
    return stele_rule_text(survey, "read_committed consumers of %s/%d at offset %lld", blocker->replica->topic,
                           (int)blocker->replica->partition, (long long)blocker->producer->txn_first_offset);
}

static enum stele_severity severity_of(int64_t blocked_ms)
{
    return blocked_ms >= WARNING_MS ? STELE_SEVERITY_WARNING : STELE_SEVERITY_INFO;
}

/* An age that a new leader took from a record's timestamp can be too high, so the coordinator's limits it. */
static void report_live(struct stele_survey *survey, const struct blocker *oldest, const struct stele_subjects *all)
{
    const struct stele_listed_transaction *listed = oldest->transaction->listed;
    const int64_t blocked_ms = stele_min_i64(oldest->replica->blocked_ms, listed->open_ms);
    const char *id = stele_rule_argument(survey, listed->transactional_id);
    if (blocked_ms < STELE_DOCTOR_BLOCKED_MS)
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_TRANSACTIONS, "blocking", severity_of(blocked_ms), -1,
                           "Transaction %s has blocked %s for %s", listed->transactional_id, place_of(survey, oldest),
                           stele_rule_span(survey, blocked_ms));
    finding->weight = blocked_ms;
    stele_rule_subjects(survey, finding, all);
    if (is_finishing(listed)) {
        stele_rule_cause(survey, finding, "It does not hang: its coordinator is writing the markers that end it.");
        stele_rule_fix(survey, finding, STELE_FIX_STELE, "See which partitions still need a marker.", "txn describe %s",
                       id);
        return;
    }
    stele_rule_cause(survey, finding,
                     "It does not hang: its producer has not ended it yet. Its coordinator aborts it in %s, when its "
                     "timeout of %s has passed.",
                     stele_rule_span(survey, listed->timeout_ms - listed->open_ms),
                     stele_rule_span(survey, listed->timeout_ms));
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "Wait, or find its producer and let that end it.",
                   "txn describe %s", id);
    stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY,
                   "Abort it and fence its producer. A Flink job that has checkpointed it loses its records.",
                   "txn abort %s", id);
}

static void report_hanging(struct stele_survey *survey, const struct blocker *blocker)
{
    const struct stele_replica_health *replica = blocker->replica;
    const char *owner = blocker->transaction != NULL
                            ? blocker->transaction->listed->transactional_id
                            : stele_rule_text(survey, "producer id %lld", (long long)blocker->producer->producer_id);
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_TRANSACTIONS, "hanging", STELE_SEVERITY_CRITICAL, -1,
                           "A hanging transaction of %s has blocked %s for %s", owner, place_of(survey, blocker),
                           stele_rule_span(survey, replica->blocked_ms));
    finding->weight = replica->blocked_ms;
    stele_rule_cause(
        survey, finding,
        "%s, so it never times out. That happens when an unclean election or a power loss drops its marker "
        "or its coordinator's records.",
        blocker->transaction != NULL ? "Its coordinator has finished it" : "No coordinator knows it");
    stele_rule_subject(survey, finding, stele_rule_text(survey, "%s/%d", replica->topic, (int)replica->partition));
    stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY,
                   "Abort it in this partition. If it was committed in others, its records in this one are lost.",
                   "txn abort --topic=%s --partition=%d --start-offset=%lld", stele_rule_quote(survey, replica->topic),
                   (int)replica->partition, (long long)blocker->producer->txn_first_offset);
}

static void report_mirrored(struct stele_survey *survey, const struct blocker *blocker, const char *mirror)
{
    const struct stele_replica_health *replica = blocker->replica;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_TRANSACTIONS, "mirrored", severity_of(replica->blocked_ms), -1,
                           "A transaction of the source of mirror %s has blocked %s for %s", mirror,
                           place_of(survey, blocker), stele_rule_span(survey, replica->blocked_ms));
    finding->weight = replica->blocked_ms;
    stele_rule_cause(survey, finding,
                     "Its producer, with id %lld, has not ended it at the source, or its marker is not copied yet. A "
                     "promotion would abort it.",
                     (long long)blocker->producer->producer_id);
    stele_rule_subject(survey, finding, stele_rule_text(survey, "%s/%d", replica->topic, (int)replica->partition));
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "If this shows no lag, end the transaction at the source.",
                   "mirror status %s", stele_rule_argument(survey, mirror));
}

static void report_unverified(struct stele_survey *survey, const struct blocker *oldest,
                              const struct stele_subjects *all, const char *doubt)
{
    const int64_t blocked_ms = oldest->replica->blocked_ms;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_TRANSACTIONS, "unverified", severity_of(blocked_ms), -1,
        "A transaction of producer id %lld has blocked %s for %s", (long long)oldest->producer->producer_id,
        place_of(survey, oldest), stele_rule_span(survey, blocked_ms));
    finding->weight = blocked_ms;
    stele_rule_cause(survey, finding, "It is not known whether it hangs, because %s.",
                     doubt != NULL ? doubt : "the partition's present leader did not confirm it");
    stele_rule_subjects(survey, finding, all);
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "Remove that cause, and look again.", "txn list");
}

/* Why the coordinators' lists do not prove that a transaction is over; NULL: they do. */
static const char *doubt_of_lists(struct stele_survey *survey)
{
    const struct stele_doctor_facts *facts = survey->facts;
    const struct stele_described_topic *topic = stele_survey_topic(survey, STELE_TXN_TOPIC_NAME);
    size_t total = topic != NULL ? topic->partition_count : 0, listed = 0;
    for (size_t i = 0; i < facts->node_count; i++) {
        const struct stele_list_transactions_response *list = facts->nodes[i].blocking;
        if (list != NULL && list->has_hidden)
            return "this user may not describe every transactional id";
        listed += list != NULL;
        total = list != NULL && list->total_partitions > (int64_t)total ? (size_t)list->total_partitions : total;
    }
    if (facts->has_unlisted_blockers)
        return "there are too many blocked partitions to check";
    for (size_t number = 0; number < total; number++) {
        const struct stele_described_partition *partition = partition_of(survey, STELE_TXN_TOPIC_NAME, (int32_t)number);
        size_t owners = 0;
        bool has_deposed_owner = false; /* it lists old state, and its successor may still be loading */
        for (size_t i = 0; i < facts->node_count; i++) {
            const struct stele_list_transactions_response *list = facts->nodes[i].blocking;
            for (size_t k = 0; list != NULL && k < list->partition_count; k++) {
                if ((size_t)list->partitions[k] != number)
                    continue;
                owners++;
                has_deposed_owner |= partition != NULL && partition->leader_id != facts->nodes[i].id;
            }
        }
        if (owners != 1 || has_deposed_owner)
            return stele_rule_text(survey, "the coordinator of " STELE_TXN_TOPIC_NAME "/%zu is not available", number);
    }
    return listed == 0 ? "no coordinator responded" : NULL;
}

static int compare_numbers(int64_t left, int64_t right)
{
    return (left > right) - (left < right);
}

/* By producer id, and then the oldest first. */
static int compare_blockers(const void *a, const void *b)
{
    const struct blocker *left = a, *right = b;
    const int order = compare_numbers(left->producer->producer_id, right->producer->producer_id);
    return order != 0 ? order : compare_numbers(right->replica->blocked_ms, left->replica->blocked_ms);
}

/* False: the transaction has ended, or the node does not lead the partition any more. */
static bool take_blocker(const struct stele_survey *survey, const struct stele_doctor_node *node,
                         const struct stele_replica_health *replica, struct blocker *out_blocker)
{
    const struct stele_survey_replica *first =
        stele_survey_replica(survey, replica->topic, replica->partition, node->id);
    const struct stele_described_partition *partition = partition_of(survey, replica->topic, replica->partition);
    if (first == NULL || !stele_doctor_is_blocked(first->health) || replica->blocker_count == 0 ||
        replica->blockers[0].txn_first_offset != first->health->blockers[0].txn_first_offset ||
        (partition != NULL && partition->leader_id != node->id))
        return false;
    *out_blocker = (struct blocker){.replica = first->health,
                                    .producer = first->health->blockers,
                                    .is_confirmed = node->replicas_again != NULL && partition != NULL &&
                                                    survey->facts->quorum != NULL};
    return true;
}

static size_t find_blockers(const struct stele_survey *survey, struct blocker *out_blockers)
{
    size_t count = 0;
    for (size_t i = 0; i < survey->facts->node_count; i++) {
        const struct stele_doctor_node *node = &survey->facts->nodes[i];
        const struct stele_replica_health_response *last =
            node->replicas_again != NULL ? node->replicas_again : node->replicas;
        for (size_t k = 0; last != NULL && k < last->replica_count && count < survey->replica_count; k++)
            count += take_blocker(survey, node, &last->replicas[k], &out_blockers[count]);
    }
    stele_sort(out_blockers, count, sizeof(*out_blockers), compare_blockers);
    return count;
}

/* `blockers` have one producer id. */
static void check_producer(struct stele_survey *survey, struct blocker *blockers, size_t count, const bool *is_reported,
                           const char *doubt)
{
    const struct stele_doctor_facts *facts = survey->facts;
    const struct blocker *oldest_live = NULL, *oldest_unverified = NULL;
    struct stele_subjects live = {.count = 0}, unverified = {.count = 0};
    const struct stele_doctor_transaction *transaction =
        stele_doctor_transaction_of(facts, blockers->producer->producer_id);
    for (struct blocker *blocker = blockers; blocker < blockers + count; blocker++) {
        blocker->transaction = transaction;
        const struct stele_described_topic *topic = stele_survey_topic(survey, blocker->replica->topic);
        if (topic != NULL && topic->mirror != NULL) {
            report_mirrored(survey, blocker, topic->mirror);
        } else if (is_live(blocker)) {
            oldest_live = oldest_live != NULL ? oldest_live : blocker;
            stele_subjects_add(survey, &live, blocker->replica->topic, blocker->replica->partition);
        } else if (doubt != NULL || !blocker->is_confirmed) {
            oldest_unverified = oldest_unverified != NULL ? oldest_unverified : blocker;
            stele_subjects_add(survey, &unverified, blocker->replica->topic, blocker->replica->partition);
        } else {
            report_hanging(survey, blocker);
        }
    }
    if (oldest_live != NULL && !is_reported[transaction - facts->transactions])
        report_live(survey, oldest_live, &live);
    if (oldest_unverified != NULL)
        report_unverified(survey, oldest_unverified, &unverified, doubt);
}

static void check_open(struct stele_survey *survey)
{
    const struct stele_doctor_facts *facts = survey->facts;
    struct blocker *blockers = stele_survey_array(survey, survey->replica_count, sizeof(*blockers));
    bool *is_reported = stele_survey_array(survey, facts->transaction_count, sizeof(*is_reported));
    if (blockers == NULL || is_reported == NULL)
        return;
    for (size_t i = 0; i < facts->transaction_count; i++)
        is_reported[i] = check_finishing(survey, &facts->transactions[i]);
    const size_t count = find_blockers(survey, blockers);
    const char *doubt = count > 0 ? doubt_of_lists(survey) : NULL;
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && blockers[end].producer->producer_id == blockers[first].producer->producer_id)
            end++;
        check_producer(survey, &blockers[first], end - first, is_reported, doubt);
    }
}

static void note_unlisted(struct stele_survey *survey, const struct stele_described_topic *state_topic)
{
    size_t listed = 0;
    for (size_t i = 0; i < survey->facts->node_count; i++)
        listed += survey->facts->nodes[i].finishing != NULL ? survey->facts->nodes[i].finishing->partition_count : 0;
    if (listed < state_topic->partition_count)
        stele_rule_skip(survey, STELE_CHECK_TRANSACTIONS,
                        "the transactions in %zu of %zu partitions of " STELE_TXN_TOPIC_NAME
                        ", whose coordinators did not list them",
                        state_topic->partition_count - listed, state_topic->partition_count);
}

/* Topics */

static void report_name_taken(struct stele_survey *survey)
{
    const bool is_refusing = survey->facts->cluster->level >= TRANSACTIONS_LEVEL;
    struct stele_finding *finding = stele_rule_finding(survey, STELE_CHECK_TRANSACTIONS, "name_taken",
                                                       is_refusing ? STELE_SEVERITY_WARNING : STELE_SEVERITY_INFO, -1,
                                                       "A user's topic has the name " STELE_TXN_TOPIC_NAME);
    stele_rule_cause(survey, finding,
                     "From feature level 6 on, the cluster needs that name. It leaves the topic as it is, and refuses "
                     "all transactions.");
    stele_rule_subject(survey, finding, STELE_TXN_TOPIC_NAME);
    stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY, "Copy its records to another topic, then delete it.",
                   "topic delete " STELE_TXN_TOPIC_NAME);
}

static bool flushes(const struct stele_described_topic *topic, const char *by_default)
{
    const char *value = stele_survey_override(topic, FLUSH);
    return strcmp(value != NULL ? value : by_default, "true") == 0;
}

/* Which topics take part in transactions is not known, so only an unflushed internal topic is a warning. */
static void check_flushing(struct stele_survey *survey)
{
    const struct stele_described_setting *setting = NULL;
    struct stele_subjects data[2] = {{.count = 0}, {.count = 0}}, internal[2] = {{.count = 0}, {.count = 0}};
    for (size_t i = 0; i < survey->facts->node_count && setting == NULL; i++)
        setting = stele_survey_setting(&survey->facts->nodes[i], "log." FLUSH);
    for (size_t i = 0; setting != NULL && setting->value != NULL && i < survey->topic_count; i++) {
        const struct stele_described_topic *topic = survey->topics[i];
        stele_subjects_add(survey, &(topic->is_internal ? internal : data)[flushes(topic, setting->value)], topic->name,
                           -1);
    }
    const bool is_internal = internal[false].count > 0;
    const struct stele_subjects *lacking = is_internal ? &internal[false] : &data[false];
    if (lacking->count == 0 || data[true].count + internal[true].count == 0)
        return;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_TRANSACTIONS, "mixed_flush", is_internal ? STELE_SEVERITY_WARNING : STELE_SEVERITY_INFO, -1,
        "Transactions are in use, and " FLUSH " is set on %s but not on %s",
        data[true].count > 0 ? data[true].names[0] : internal[true].names[0], lacking->names[0]);
    stele_rule_cause(survey, finding,
                     "A transaction survives a power loss of all replicas only if its topics, " STELE_TXN_TOPIC_NAME
                     " and " STELE_OFFSETS_TOPIC_NAME " all have it. Otherwise it can be torn apart, or hang.");
    stele_rule_subjects(survey, finding, lacking);
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   is_internal ? "Set it on each of these topics." : "Set it on each topic that transactions write to.",
                   "config set --topic=%s " FLUSH "=true", stele_rule_quote(survey, lacking->names[0]));
}

void stele_check_transactions(struct stele_survey *survey)
{
    const struct stele_described_topic *state_topic = stele_survey_topic(survey, STELE_TXN_TOPIC_NAME);
    check_open(survey);
    if (state_topic != NULL && !state_topic->is_internal) {
        report_name_taken(survey);
    } else if (state_topic != NULL) {
        note_unlisted(survey, state_topic);
        check_flushing(survey);
    }
}
