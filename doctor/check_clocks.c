/* The nodes' wall clocks, compared with each other. */
#include "base/sort.h"
#include "doctor/rules.h"

enum {
    SKEW_MAX_MS = 2000,
    CONFIRMED_MS = 15000 /* a node that has just started has not compared its clock yet */
};

static int compare_offsets(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

/* The median. The doctor's own clock, whose offset is 0, breaks a tie and is the reference for a single node. */
static int64_t reference_offset(struct stele_survey *survey, size_t *out_count)
{
    const struct stele_doctor_facts *facts = survey->facts;
    int64_t *offsets = stele_survey_array(survey, facts->node_count + 1, sizeof(*offsets));
    size_t count = 0;
    for (size_t i = 0; offsets != NULL && i < facts->node_count; i++) {
        if (facts->nodes[i].has_clock)
            offsets[count++] = facts->nodes[i].clock_offset_ms;
    }
    *out_count = count;
    if (count < 2)
        return 0;
    count += count % 2 == 0;
    stele_sort(offsets, count, sizeof(*offsets), compare_offsets);
    return offsets[count / 2];
}

static void fix_clock(struct stele_survey *survey, struct stele_finding *finding, const char *text)
{
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE, text, "timedatectl set-ntp true");
}

static void report_skew(struct stele_survey *survey, const struct stele_doctor_node *node, int64_t skew_ms,
                        bool is_alone, bool is_suspended)
{
    int64_t distance_ms = stele_max_i64(skew_ms, -skew_ms);
    struct stele_finding *finding = stele_rule_finding(
        survey, STELE_CHECK_CLOCKS, "skew", STELE_SEVERITY_WARNING, node->id, "The clock of node %d is %s %s %s",
        (int)node->id, stele_rule_span(survey, distance_ms), skew_ms > 0 ? "ahead of" : "behind",
        is_alone ? "this machine's" : "the median of the nodes' clocks");
    finding->weight = distance_ms;
    stele_rule_cause(survey, finding, "%s is not synchronized. %s", is_alone ? "One of the two clocks" : "The clock",
                     is_suspended ? "The node has suspended retention.ms, so the logs that it leads keep growing."
                                  : "Record timestamps, retention and consumer lag depend on it.");
    fix_clock(survey, finding,
              stele_rule_text(survey, "Synchronize the clock of node %d. It needs no restart.", (int)node->id));
}

static void report_suspended(struct stele_survey *survey, const struct stele_doctor_node *node)
{
    struct stele_finding *finding =
        stele_rule_finding(survey, STELE_CHECK_CLOCKS, "retention_suspended", STELE_SEVERITY_WARNING, node->id,
                           "Node %d has suspended retention.ms", (int)node->id);
    stele_rule_cause(survey, finding, "No majority of the voters confirms its clock, or the clock has just jumped.");
    fix_clock(survey, finding, "Synchronize the clocks of all voters.");
}

void stele_check_clocks(struct stele_survey *survey)
{
    size_t count = 0;
    int64_t reference_ms = reference_offset(survey, &count), error_ms = 0;
    for (size_t i = 0; i < survey->facts->node_count; i++)
        error_ms = stele_max_i64(error_ms, survey->facts->nodes[i].clock_error_ms);
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_doctor_node *node = survey->members[i].node;
        if (node == NULL)
            continue;
        bool is_suspended =
            stele_survey_metric(node, "stele_time_retention_suspended") == 1 && node->status->uptime_ms > CONFIRMED_MS;
        int64_t skew_ms = node->clock_offset_ms - reference_ms;
        if (!node->has_clock)
            stele_rule_skip(survey, STELE_CHECK_CLOCKS, "the clock of node %d, which runs release %s; upgrade it",
                            (int)node->id, node->hello->software_version);
        else if (stele_max_i64(skew_ms, -skew_ms) > SKEW_MAX_MS + node->clock_error_ms + error_ms)
            report_skew(survey, node, skew_ms, count == 1, is_suspended);
        else if (is_suspended && survey->facts->quorum != NULL)
            report_suspended(survey, node);
    }
}
