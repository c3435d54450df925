/* Mirrors: partitions that have stopped, a source that cannot be read, lag, and promotions that wait. */
#include "base/plural.h"
#include "doctor/rules.h"
#include "proto/hidden.h"
#include "proto/mirror_text.h"

#include <string.h>

enum { STOP_COUNT = STELE_MIRROR_BAD_BATCH + 1, NAMES_MAX = 64 };

struct partitions {
    struct stele_subjects subjects;
    const struct stele_mirror_partition *first;
};

/* What the leaders report of one mirror. */
struct mirror {
    const char *name;
    const struct stele_described_mirror *described; /* NULL: the controller did not respond */
    struct partitions stopped[STOP_COUNT], lagging, skipped, promoting, truncating;
    int64_t lag_before, lag_now, lag_ms, skipped_records;
};

static void add(struct stele_survey *survey, struct partitions *to, const struct stele_mirror_partition *partition)
{
    to->first = to->first != NULL ? to->first : partition;
    stele_subjects_add(survey, &to->subjects, partition->topic, partition->partition);
}

static int64_t add_bounded(int64_t sum, int64_t value)
{
    return value <= 0 ? sum : sum > INT64_MAX - value ? INT64_MAX : sum + value;
}

static int64_t lag_of(const struct stele_mirror_partition *partition)
{
    const bool is_known = partition->source_end_offset >= 0 && partition->high_watermark >= 0;
    return is_known && partition->stop == STELE_MIRROR_RUNNING
               ? partition->source_end_offset - partition->high_watermark
               : 0;
}

static void add_report(struct stele_survey *survey, struct mirror *mirror,
                       const struct stele_mirror_partition *partition, bool is_second)
{
    if (partition->state == STELE_MIRROR_PROMOTING && is_second)
        add(survey, &mirror->promoting, partition);
    if (partition->state == STELE_MIRROR_TRUNCATING && is_second)
        add(survey, &mirror->truncating, partition);
    if (partition->state != STELE_MIRROR_COPYING)
        return;
    if ((size_t)partition->stop < STOP_COUNT && partition->stop > STELE_MIRROR_PAUSED)
        add(survey, &mirror->stopped[partition->stop], partition);
    if (partition->skipped_records > 0)
        add(survey, &mirror->skipped, partition);
    mirror->skipped_records = add_bounded(mirror->skipped_records, partition->skipped_records);
    mirror->lag_now = add_bounded(mirror->lag_now, lag_of(partition));
    if (stele_doctor_mirror_lags(partition)) {
        add(survey, &mirror->lagging, partition);
        mirror->lag_ms = stele_max_i64(mirror->lag_ms, partition->lag_ms);
    }
}

static void add_reports(struct stele_survey *survey, struct mirror *mirror, const struct stele_doctor_node *node)
{
    const struct stele_mirror_progress_response *first = node->mirrored, *again = node->mirrored_again;
    const struct stele_mirror_progress_response *latest = again != NULL ? again : first;
    for (size_t i = 0; first != NULL && i < first->partition_count; i++) {
        if (strcmp(first->partitions[i].mirror, mirror->name) == 0)
            mirror->lag_before = add_bounded(mirror->lag_before, lag_of(&first->partitions[i]));
    }
    for (size_t i = 0; latest != NULL && i < latest->partition_count; i++) {
        if (strcmp(latest->partitions[i].mirror, mirror->name) == 0)
            add_report(survey, mirror, &latest->partitions[i], again != NULL);
    }
}

static struct stele_finding *report(struct stele_survey *survey, const struct mirror *mirror, const char *rule,
                                    enum stele_severity severity, const struct stele_subjects *subjects,
                                    const char *what)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_MIRRORS, rule, severity, -1, "Mirror %s %s", mirror->name, what);
    if (subjects != NULL)
        stele_rule_subjects(survey, finding, subjects);
    return finding;
}

static const char *count_of(struct stele_survey *survey, const struct partitions *partitions)
{
    return stele_rule_count(survey, partitions->subjects.count, "partition");
}

static void fix(struct stele_survey *survey, struct stele_finding *finding, const struct mirror *mirror,
                const char *command, const char *text)
{
    stele_rule_fix(survey, finding, STELE_FIX_STELE, text, "mirror %s %s", command,
                   stele_rule_argument(survey, mirror->name));
}

/* Stops */

enum way { WAY_TRUNCATE, WAY_KEEP, WAY_DELETE, WAY_COPY_ANEW, WAY_ACCEPT_GAPS, WAY_REPAIR };

static void add_way(struct stele_survey *survey, struct stele_finding *finding, const struct mirror *mirror,
                    const char *topic, enum way way)
{
    const char *name = stele_rule_argument(survey, mirror->name), *quoted = stele_rule_quote(survey, topic);
    if (way == WAY_TRUNCATE)
        stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY,
                       "Give up the records that the source lacks. The command lists them and asks first.",
                       "mirror truncate %s", name);
    else if (way == WAY_KEEP)
        stele_rule_fix(survey, finding, STELE_FIX_STELE,
                       "Keep each topic as it is, stop mirroring it, and open it for writes.",
                       "mirror failover --topics=%s %s", quoted, name);
    else if (way == WAY_DELETE || way == WAY_COPY_ANEW)
        stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY,
                       way == WAY_DELETE ? "Delete each topic here too."
                                         : "Delete each topic here. The mirror then copies it anew.",
                       "topic delete %s", stele_rule_argument(survey, topic));
    else if (way == WAY_ACCEPT_GAPS)
        stele_rule_fix(survey, finding, STELE_FIX_STELE, "Continue, and keep keys that the source may have deleted.",
                       "mirror resume --accept-gaps --topics=%s %s", quoted, name);
    else if (way == WAY_REPAIR)
        fix(survey, finding, mirror, "status",
            "Repair the source's partition, or delete its records through that batch. Then check that the copy goes "
            "on.");
}

static void check_stops(struct stele_survey *survey, const struct mirror *mirror)
{
    static const struct {
        const char *rule, *why;
        enum way ways[2];
    } stops[STOP_COUNT] = {
        [STELE_MIRROR_DIVERGED] = {"diverged", "the source lacks records that were copied", {WAY_TRUNCATE, WAY_KEEP}},
        [STELE_MIRROR_SOURCE_DELETED] = {"source_deleted", "the source has deleted the topic", {WAY_KEEP, WAY_DELETE}},
        [STELE_MIRROR_SOURCE_RECREATED] = {"source_recreated",
                                           "the source has re-created the topic",
                                           {WAY_COPY_ANEW, WAY_KEEP}},
        [STELE_MIRROR_TOMBSTONES_MISSED] = {"tombstones_missed",
                                            "the source may have removed tombstones that were not copied",
                                            {WAY_COPY_ANEW, WAY_ACCEPT_GAPS}},
        [STELE_MIRROR_BAD_BATCH] = {
            "bad_batch", "the source has a batch that cannot be stored", {WAY_REPAIR, WAY_KEEP}}};
    for (int stop = STELE_MIRROR_DIVERGED; stop < STOP_COUNT; stop++) {
        const struct partitions *stopped = &mirror->stopped[stop];
        if (stopped->first == NULL)
            continue;
        struct stele_finding *finding =
            report(survey, mirror, stops[stop].rule, STELE_SEVERITY_WARNING, &stopped->subjects,
                   stele_rule_text(survey, "has stopped in %s: %s", count_of(survey, stopped), stops[stop].why));
        stele_rule_cause(survey, finding, "The copied records are kept. %s/%d: %s", stopped->first->topic,
                         (int)stopped->first->partition, stopped->first->message);
        for (size_t i = 0; i < STELE_ARRAY_LEN(stops[stop].ways); i++)
            add_way(survey, finding, mirror, stopped->first->topic, stops[stop].ways[i]);
    }
}

/* The source */

static void add_source_fixes(struct stele_survey *survey, struct stele_finding *finding, const struct mirror *mirror)
{
    fix(survey, finding, mirror, "status", "Remove the cause. The mirror then continues by itself; check it.");
    fix(survey, finding, mirror, "alter --from ADDRESSES", "If the source has moved, give its new addresses.");
    stele_rule_fix(survey, finding, STELE_FIX_STELE_LOSSY, "If the source is lost, go on without what was not copied.",
                   "mirror failover %s", stele_rule_argument(survey, mirror->name));
}

static bool has_local_cause(const struct stele_mirror_partition *partition)
{
    return strstr(partition->message, STELE_MIRROR_TEXT_RESUMES) != NULL ||
           strstr(partition->message, STELE_MIRROR_TEXT_NOT_STORED) != NULL;
}

static void check_source(struct stele_survey *survey, const struct mirror *mirror)
{
    const struct stele_described_mirror *described = mirror->described;
    const struct partitions *retrying = &mirror->stopped[STELE_MIRROR_RETRYING];
    if (retrying->first != NULL) {
        struct stele_finding *finding =
            report(survey, mirror, "retrying", STELE_SEVERITY_WARNING, &retrying->subjects,
                   stele_rule_text(survey, "cannot copy %s now", count_of(survey, retrying)));
        stele_rule_cause(survey, finding, "%s/%d: %s", retrying->first->topic, (int)retrying->first->partition,
                         retrying->first->message);
        if (has_local_cause(retrying->first))
            fix(survey, finding, mirror, "status",
                "The cause is in this cluster; see the findings on its disks and replicas. Then check the mirror.");
        else
            add_source_fixes(survey, finding, mirror);
    }
    if (described == NULL || described->err == STELE_OK)
        return;
    struct stele_finding *finding = report(survey, mirror, "poll_fails", STELE_SEVERITY_WARNING, NULL,
                                           "cannot follow the source's topics, configs, group offsets or ACLs");
    stele_rule_cause(survey, finding, "The last poll without an error was %s. It fails with: %s",
                     described->poll_age_ms < 0
                         ? "before this controller's time, if there was one"
                         : stele_rule_text(survey, "%s ago", stele_rule_span(survey, described->poll_age_ms)),
                     described->message[0] != 0 ? described->message : stele_err_text(described->err));
    add_source_fixes(survey, finding, mirror);
}

static void check_definition(struct stele_survey *survey, const struct mirror *mirror)
{
    const struct stele_described_mirror *described = mirror->described;
    const struct stele_mirror_topic *first = NULL;
    struct stele_subjects refused = {.count = 0};
    for (size_t i = 0; i < described->topic_count; i++) {
        if (described->topics[i].is_bound || described->topics[i].err == STELE_OK)
            continue;
        first = first != NULL ? first : &described->topics[i];
        stele_subjects_add(survey, &refused, described->topics[i].name, -1);
    }
    if (first != NULL) {
        struct stele_finding *finding = report(
            survey, mirror, "topic_refused", STELE_SEVERITY_WARNING, &refused,
            stele_rule_text(survey, "does not copy %s", stele_rule_count(survey, refused.count, "matching topic")));
        stele_rule_cause(survey, finding, "%s: %s", first->name, first->message);
        fix(survey, finding, mirror, "status", "Remove each cause that this lists. The mirror then creates the topic.");
        fix(survey, finding, mirror, "alter --exclude-topics REGEX", "Or leave those topics out.");
    }
    if (described->definition.is_paused) {
        struct stele_finding *finding = report(survey, mirror, "paused", STELE_SEVERITY_INFO, NULL, "is paused");
        stele_rule_cause(survey, finding, "It copies nothing, while the source's retention and compaction continue.");
        fix(survey, finding, mirror, "resume", "Resume it.");
    }
}

/* A name is probably misspelt, while a pattern or an exclusion may be meant for later. */
static void check_items(struct stele_survey *survey, const struct mirror *mirror, bool of_names)
{
    enum { NAMED_MAX = 20 };
    const char *named = "";
    size_t count = 0;
    bool has_topic = false;
    for (size_t i = 0; i < mirror->described->unmatched_item_count; i++) {
        const struct stele_mirror_item *item = &mirror->described->unmatched_items[i];
        if ((item->is_name && !item->is_exclusion) != of_names || count++ >= NAMED_MAX)
            continue;
        has_topic = has_topic || !item->is_group;
        named = stele_rule_text(survey, "%s%s%s%s '%.250s'", named, count > 1 ? ", " : "",
                                item->is_exclusion ? "excluded " : "", item->is_group ? "group" : "topic", item->text);
    }
    if (count == 0)
        return;
    struct stele_finding *finding = report(
        survey, mirror, of_names ? "name_missing" : "pattern_unmatched",
        of_names ? STELE_SEVERITY_WARNING : STELE_SEVERITY_INFO, NULL,
        stele_rule_text(survey, "has %s for which the source has nothing", stele_rule_count(survey, count, "item")));
    stele_rule_cause(
        survey, finding,
        "Nothing matches: %s%s. Each is misspelt, does not exist yet, or is hidden from the mirror's user.", named,
        count > NAMED_MAX ? ", and more" : "");
    fix(survey, finding, mirror, "status", "List the mirror's patterns and these items.");
    if (of_names)
        fix(survey, finding, mirror, has_topic ? "alter --topics REGEX" : "alter --groups REGEX", "Correct the list.");
}

static void check_groups(struct stele_survey *survey, const struct mirror *mirror)
{
    const struct stele_described_mirror *described = mirror->described;
    const char *excluded = described->definition.excluded_groups != NULL ? described->definition.excluded_groups : "";
    if (described->refused_group_count == 0)
        return;
    for (size_t i = 0; i < described->refused_group_count; i++)
        excluded =
            stele_rule_text(survey, "%s%s%s", excluded, excluded[0] != 0 ? "|" : "", described->refused_groups[i]);
    struct stele_finding *finding = report(
        survey, mirror, "group_refused", STELE_SEVERITY_WARNING, NULL,
        stele_rule_text(survey, "does not copy %s", stele_rule_count(survey, described->refused_group_count, "group")));
    stele_rule_cause(survey, finding,
                     "A group id must have 1 to 255 bytes of UTF-8. A promotion is refused while such a group has "
                     "offsets at the source.");
    if (strcmp(described->refused_groups[0], STELE_HIDDEN_NAME) == 0) {
        fix(survey, finding, mirror, "status", "List these groups as a user who may describe every group.");
        return;
    }
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "Give each application another group id, and leave the old ones out.",
                   "mirror alter --exclude-groups=%s %s", stele_rule_quote(survey, excluded),
                   stele_rule_argument(survey, mirror->name));
}

static void check_replicas(struct stele_survey *survey, const struct mirror *mirror)
{
    const struct stele_described_mirror *described = mirror->described;
    struct stele_subjects single = {.count = 0};
    if (survey->facts->node_count < 2 || described->definition.replication_factor == 1)
        return;
    for (size_t i = 0; i < described->topic_count; i++) {
        const struct stele_mirror_topic *topic = &described->topics[i];
        if (topic->is_bound && topic->state == STELE_MIRROR_COPYING && topic->replication_factor == 1)
            stele_subjects_add(survey, &single, topic->name, -1);
    }
    if (single.count == 0)
        return;
    struct stele_finding *finding = report(
        survey, mirror, "single_replica", STELE_SEVERITY_WARNING, &single,
        stele_rule_text(survey, "keeps only one replica of %s", stele_rule_count(survey, single.count, "topic")));
    stele_rule_cause(
        survey, finding,
        "A topic gets the source's replication factor. After the promotion, one failed disk loses records.");
    fix(survey, finding, mirror, "alter --replicas N",
        "Set the factor of new topics, or confirm 1. Give existing topics more with stele partition reassign.");
}

static void check_lag(struct stele_survey *survey, const struct mirror *mirror)
{
    const int64_t throttle = mirror->described != NULL ? mirror->described->definition.bytes_per_s : 0;
    /* Under a throttle, more than a second can pass between two fetches. */
    const bool is_fine =
        mirror->lag_now < mirror->lag_before || (throttle > 0 && mirror->lag_now == mirror->lag_before);
    if (mirror->lagging.first != NULL) {
        struct stele_finding *finding =
            report(survey, mirror, is_fine ? "catching_up" : "lag_grows",
                   is_fine ? STELE_SEVERITY_INFO : STELE_SEVERITY_WARNING, &mirror->lagging.subjects,
                   stele_rule_text(survey, "is %lld record%s behind, and %s", STELE_COUNTED(mirror->lag_now),
                                   !is_fine       ? "does not catch up"
                                   : throttle > 0 ? "is throttled"
                                                  : "catches up"));
        stele_rule_cause(survey, finding, "It has lagged %s, and was %lld record%s behind a second earlier. %s",
                         mirror->lag_ms > 0 ? stele_rule_text(survey, "for %s", stele_rule_span(survey, mirror->lag_ms))
                                            : "since its leaders began to copy",
                         STELE_COUNTED(mirror->lag_before),
                         throttle > 0 ? stele_rule_text(survey, "Each node copies at most %s a second.",
                                                        stele_rule_size(survey, throttle))
                                      : "The network, a quota at the source or the disks here may limit it.");
        if (throttle > 0)
            fix(survey, finding, mirror, "alter --throttle 0", "Remove the throttle, or raise it.");
        fix(survey, finding, mirror, "status --watch", "Watch the lag.");
    }
    if (mirror->skipped.first != NULL) {
        struct stele_finding *finding =
            report(survey, mirror, "records_skipped", STELE_SEVERITY_INFO, &mirror->skipped.subjects,
                   stele_rule_text(survey, "has skipped %lld offset%s", STELE_COUNTED(mirror->skipped_records)));
        stele_rule_cause(survey, finding,
                         "The source deleted them before they were copied. That is normal for the "
                         "repartition topics of Kafka Streams.");
        fix(survey, finding, mirror, "status",
            "For other topics, give the source a longer retention. This lists them.");
    }
}

/* Promotions and truncations */

/* A partition without a leader is in no report. */
static void add_leaderless(struct stele_survey *survey, const struct mirror *mirror, enum stele_mirror_state state,
                           struct stele_subjects *to)
{
    for (size_t i = 0; mirror->described != NULL && i < mirror->described->topic_count; i++) {
        const struct stele_mirror_topic *bound = &mirror->described->topics[i];
        const struct stele_described_topic *topic =
            bound->is_bound && bound->state == state ? stele_survey_topic(survey, bound->name) : NULL;
        for (size_t k = 0; topic != NULL && k < topic->partition_count; k++) {
            if (topic->partitions[k].leader_id < 0)
                stele_subjects_add(survey, to, topic->name, topic->partitions[k].partition);
        }
    }
}

static void check_waiting(struct stele_survey *survey, const struct mirror *mirror, enum stele_mirror_state state,
                          struct partitions *waiting)
{
    const bool is_promotion = state == STELE_MIRROR_PROMOTING;
    const size_t led_count = waiting->subjects.count;
    add_leaderless(survey, mirror, state, &waiting->subjects);
    if (waiting->subjects.count == 0)
        return;
    struct stele_finding *finding =
        report(survey, mirror, is_promotion ? "promotion_waits" : "truncation_waits",
               is_promotion ? STELE_SEVERITY_CRITICAL : STELE_SEVERITY_WARNING, &waiting->subjects,
               stele_rule_text(survey, "has not finished the %s of %s", is_promotion ? "promotion" : "truncation",
                               count_of(survey, waiting)));
    stele_rule_cause(survey, finding, "They %s until then. %lld of them %s no leader, and %lld %s for the ISR.",
                     is_promotion ? "refuse writes" : "copy nothing",
                     STELE_COUNTED_AS(waiting->subjects.count - led_count, "has", "have"),
                     STELE_COUNTED_AS(led_count, "waits", "wait"));
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "Bring back the replicas that this lists. The work then finishes by itself.",
                   "topic describe --unhealthy");
}

static void check_mirror(struct stele_survey *survey, const char *name, const struct stele_described_mirror *described)
{
    struct mirror mirror = {.name = name, .described = described};
    for (size_t i = 0; i < survey->facts->node_count; i++)
        add_reports(survey, &mirror, &survey->facts->nodes[i]);
    check_stops(survey, &mirror);
    check_source(survey, &mirror);
    if (described != NULL) {
        check_definition(survey, &mirror);
        check_items(survey, &mirror, true);
        check_items(survey, &mirror, false);
        check_groups(survey, &mirror);
        check_replicas(survey, &mirror);
    }
    check_lag(survey, &mirror);
    check_waiting(survey, &mirror, STELE_MIRROR_PROMOTING, &mirror.promoting);
    check_waiting(survey, &mirror, STELE_MIRROR_TRUNCATING, &mirror.truncating);
}

/* Without the controller, the leaders' reports name the mirrors. */
static void check_reported(struct stele_survey *survey)
{
    const char *names[NAMES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < survey->facts->node_count; i++) {
        const struct stele_mirror_progress_response *reports = survey->facts->nodes[i].mirrored;
        for (size_t k = 0; reports != NULL && k < reports->partition_count && count < NAMES_MAX; k++) {
            size_t at = 0;
            while (at < count && strcmp(names[at], reports->partitions[k].mirror) != 0)
                at++;
            names[at] = reports->partitions[k].mirror;
            count += at == count;
        }
    }
    for (size_t i = 0; i < count; i++)
        check_mirror(survey, names[i], NULL);
    if (count > 0)
        stele_rule_skip(survey, STELE_CHECK_MIRRORS, "the polls and topics of mirrors: the controller did not respond");
}

void stele_check_mirrors(struct stele_survey *survey)
{
    const struct stele_doctor_facts *facts = survey->facts;
    if (facts->mirrors == NULL) {
        check_reported(survey);
        return;
    }
    for (size_t i = 0; i < facts->mirrors->mirror_count; i++)
        check_mirror(survey, facts->mirrors->mirrors[i].definition.name, &facts->mirrors->mirrors[i]);
    for (size_t i = 0; facts->mirrors->mirror_count > 0 && i < facts->node_count; i++) {
        if (facts->nodes[i].mirrored == NULL)
            stele_rule_skip(survey, STELE_CHECK_MIRRORS, "the mirrored partitions of node %d: it sent no report",
                            (int)facts->nodes[i].id);
    }
}
