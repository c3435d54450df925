/* Share groups whose window is blocked by one record, whose dead letters cannot be written, or that lost records. */
#include "doctor/check_shares.h"

/* A window is also full for a moment whenever its members are the bottleneck. */
enum { BLOCKED_MS = 10000 };
enum { RECENT_LOSS_MS = 24 * 3600 * 1000 };

#define LETTER_TOPIC_NEEDS                                                                                             \
    "The topic that this names must exist, have errors.deadletterqueue.group.enable=true and cleanup.policy=delete, "  \
    "have room in max.message.bytes, and not be one that the group reads."

static const struct stele_share_progress *window_of(const struct stele_group_offset *offset)
{
    return offset->share_count > 0 ? &offset->shares[0] : NULL;
}

static bool has_stuck_letters(const struct stele_share_progress *window)
{
    return window != NULL && window->message[0] != 0;
}

static bool has_unwritten_letters(const struct stele_share_progress *window)
{
    return window != NULL && window->archiving_records > 0;
}

/* A record that waits for its dead letter is reported as that. */
static bool is_blocked(const struct stele_share_progress *window)
{
    return window != NULL && window->is_full && window->start_age_ms >= BLOCKED_MS && !has_stuck_letters(window);
}

/* Adds the partitions that `is_wanted` accepts. Returns the one whose start offset has not moved for longest. */
static const struct stele_group_offset *find_worst(struct stele_survey *survey,
                                                   const struct stele_describe_group_response *group,
                                                   bool (*is_wanted)(const struct stele_share_progress *window),
                                                   struct stele_subjects *subjects)
{
    const struct stele_group_offset *worst = NULL;
    for (size_t i = 0; i < group->offset_count; i++) {
        const struct stele_group_offset *offset = &group->offsets[i];
        if (!is_wanted(window_of(offset)))
            continue;
        stele_subjects_add(survey, subjects, offset->topic, offset->partition);
        if (worst == NULL || offset->shares->start_age_ms > worst->shares->start_age_ms)
            worst = offset;
    }
    return worst;
}

static void check_blocked(struct stele_survey *survey, const struct stele_doctor_group *group)
{
    struct stele_subjects subjects = {.count = 0};
    const struct stele_group_offset *worst = find_worst(survey, group->description, is_blocked, &subjects);
    if (worst == NULL || group->description->member_count == 0)
        return;
    const struct stele_share_progress *window = worst->shares;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_GROUPS, "share_window_blocked", STELE_SEVERITY_WARNING, -1,
                           "Offset %lld of %s-%d blocks share group %s", (long long)window->start_offset, worst->topic,
                           (int)worst->partition, group->id);
    finding->weight = window->start_age_ms;
    stele_rule_cause(
        survey, finding,
        "The record has been the oldest for at least %s and is at delivery %d. %s%s holds it. The window is "
        "full, so no new record of the partition is delivered.",
        stele_rule_span(survey, window->start_age_ms), (int)window->start_delivery_count,
        window->start_holder[0] != 0 ? "Member " : "No member", window->start_holder);
    stele_rule_subjects(survey, finding, &subjects);
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "If the member hangs, restart it, which releases the record. This shows its host.",
                   "group describe %s", stele_rule_argument(survey, group->id));
    stele_rule_fix(survey, finding, STELE_FIX_STELE, "If many records are slow or retrying, allow more of them.",
                   "config set --group=%s share.partition.max.record.locks=10000", stele_rule_quote(survey, group->id));
}

/* A leader tries again, and knows the cause, only while a member fetches from the partition. */
static void report_abandoned_letters(struct stele_survey *survey, const struct stele_doctor_group *group)
{
    struct stele_subjects subjects = {.count = 0};
    (void)find_worst(survey, group->description, has_unwritten_letters, &subjects);
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_GROUPS, "dead_letters_failing", STELE_SEVERITY_WARNING, -1,
                           "Share group %s has dead letters that are not written", group->id);
    stele_rule_cause(survey, finding,
                     "Its last member left before they could be written. They are tried again when a member runs.");
    stele_rule_subjects(survey, finding, &subjects);
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   LETTER_TOPIC_NEEDS " Then start a member, and the doctor names the cause if there still is one.",
                   "config describe --group=%s errors.deadletterqueue.topic.name", stele_rule_quote(survey, group->id));
}

static void report_stuck_letters(struct stele_survey *survey, const struct stele_doctor_group *group)
{
    struct stele_subjects subjects = {.count = 0};
    const struct stele_group_offset *worst = find_worst(survey, group->description, has_stuck_letters, &subjects);
    if (worst == NULL)
        return;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_GROUPS, "dead_letters_failing", STELE_SEVERITY_WARNING, -1,
                           "Share group %s cannot write its dead letters", group->id);
    stele_rule_cause(
        survey, finding,
        "%s. No record is finished before its letter is committed, so the group stops when a window is full.",
        worst->shares->message);
    stele_rule_subjects(survey, finding, &subjects);
    stele_rule_fix(survey, finding, STELE_FIX_STELE, LETTER_TOPIC_NEEDS,
                   "config describe --group=%s errors.deadletterqueue.topic.name", stele_rule_quote(survey, group->id));
}

static void report_letter_topic(struct stele_survey *survey, const struct stele_doctor_group *group,
                                const char *problem)
{
    const char *topic = group->description->letter_topic;
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_GROUPS, "dead_letter_topic", STELE_SEVERITY_WARNING, -1,
                           "A failed record can stop share group %s", group->id);
    stele_rule_cause(survey, finding, "Its dead letter topic %s %s.", topic != NULL ? topic : "", problem);
    stele_rule_subject(survey, finding, group->id);
    stele_rule_fix(survey, finding, STELE_FIX_STELE, LETTER_TOPIC_NEEDS,
                   "config describe --group=%s errors.deadletterqueue.topic.name", stele_rule_quote(survey, group->id));
}

/* Letters that already wait are reported with their partitions, whatever the cause. */
static void check_letters(struct stele_survey *survey, const struct stele_doctor_group *group,
                          const struct stele_group_tally *tally)
{
    const bool has_members = group->description->member_count > 0;
    const enum stele_letters_cause cause =
        stele_letters_judge((enum stele_letters_cause)group->description->letters_cause, tally, has_members);
    const struct stele_letters_words *words = stele_letters_words_of(cause);
    if (cause == STELE_LETTERS_WORK || cause == STELE_LETTERS_NOT_SET)
        return;
    stele_rule_verdict(survey, "dead_letters", group->id, words->state, words->cause);
    if (tally->has_letter_fault)
        report_stuck_letters(survey, group);
    else if (stele_letters_judge(STELE_LETTERS_UNCHECKED, tally, has_members) == STELE_LETTERS_UNWRITTEN)
        report_abandoned_letters(survey, group);
    else if (words->problem != NULL)
        report_letter_topic(survey, group, words->problem);
    else
        stele_rule_skip(survey, STELE_CHECK_GROUPS, "the dead letter topic of share group %s", group->id);
}

static int64_t deleted_in(const struct stele_share_progress *window)
{
    return window->deleted_records;
}

/* The counts last until the group's offsets are set, so only a recent loss is a warning. NULL: nothing is counted. */
static struct stele_finding *report_loss(struct stele_survey *survey, const struct stele_doctor_group *group,
                                         int64_t (*count_in)(const struct stele_share_progress *window),
                                         const char *name, const char *what)
{
    struct stele_subjects subjects = {.count = 0};
    const struct stele_doctor_node *coordinator =
        stele_doctor_node_of(survey->facts, group->description->coordinator_id);
    const int64_t now_ms = coordinator != NULL ? stele_max_i64(coordinator->hello->wall_ms, 0) : 0;
    int64_t count = 0;
    bool is_recent = false;
    for (size_t i = 0; i < group->description->offset_count; i++) {
        const struct stele_group_offset *offset = &group->description->offsets[i];
        const struct stele_share_progress *window = window_of(offset);
        if (window == NULL || count_in(window) <= 0)
            continue;
        stele_subjects_add(survey, &subjects, offset->topic, offset->partition);
        count += stele_min_i64(count_in(window), INT64_MAX - count);
        is_recent |= window->lost_time_ms > stele_max_i64(now_ms - RECENT_LOSS_MS, 0);
    }
    if (count == 0)
        return NULL;
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_GROUPS, name, is_recent ? STELE_SEVERITY_WARNING : STELE_SEVERITY_INFO, -1,
        "Share group %s %s %lld record%s", group->id, what, (long long)count, count == 1 ? "" : "s");
    stele_rule_subjects(survey, finding, &subjects);
    return finding;
}

static void check_dropped(struct stele_survey *survey, const struct stele_doctor_group *group)
{
    struct stele_finding *finding =
        report_loss(survey, group, stele_window_dropped, "share_records_dropped", "has dropped");
    if (finding == NULL)
        return;
    stele_rule_cause(survey, finding,
                     "They were rejected or reached the delivery limit while the group had no dead letter topic, and "
                     "are not delivered again. The count starts when the group's offsets are set.");
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "To keep such records from now on, create a topic such as dlq.jobs with "
                   "errors.deadletterqueue.group.enable=true, and give it to the group.",
                   "config set --group=%s errors.deadletterqueue.topic.name=dlq.jobs "
                   "errors.deadletterqueue.copy.record.enable=true",
                   stele_rule_quote(survey, group->id));
}

static void check_deleted(struct stele_survey *survey, const struct stele_doctor_group *group)
{
    struct stele_finding *finding = report_loss(survey, group, deleted_in, "share_records_deleted", "has missed up to");
    if (finding == NULL)
        return;
    stele_rule_cause(survey, finding,
                     "Retention or a deletion removed them before the group finished them. They have no dead letters. "
                     "The count starts when the group's offsets are set.");
    stele_rule_fix(survey, finding, STELE_FIX_STELE,
                   "Run more workers, or raise the topic's retention. This shows the count for each partition.",
                   "group describe %s", stele_rule_argument(survey, group->id));
}

void stele_check_share_group(struct stele_survey *survey, const struct stele_doctor_group *group,
                             const struct stele_group_tally *tally)
{
    check_blocked(survey, group);
    check_letters(survey, group, tally);
    check_dropped(survey, group);
    check_deleted(survey, group);
}
