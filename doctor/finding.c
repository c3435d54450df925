/* Writing findings: their texts, commands and fixes. */
#include "base/check.h"
#include "base/units.h"
#include "base/utf8.h"
#include "doctor/rules.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Texts */

STELE_PRINTF(2, 0) static const char *format_text(struct stele_survey *survey, const char *format, va_list arguments)
{
    va_list copy;
    va_copy(copy, arguments);
    int bytes = vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    char *text = bytes >= 0 ? stele_survey_array(survey, (size_t)bytes, 1) : NULL;
    if (text == NULL)
        return "";
    (void)vsnprintf(text, (size_t)bytes + 1, format, arguments);
    return text;
}

#define FORMAT_INTO(text, survey, format)                                                                              \
    do {                                                                                                               \
        va_list arguments;                                                                                             \
        va_start(arguments, format);                                                                                   \
        (text) = format_text((survey), (format), arguments);                                                           \
        va_end(arguments);                                                                                             \
    } while (0)

const char *stele_rule_text(struct stele_survey *survey, const char *format, ...)
{
    const char *text;
    FORMAT_INTO(text, survey, format);
    return text;
}

static bool is_printable_ascii(char character)
{
    return character >= ' ' && character <= '~';
}

const char *stele_rule_prose(struct stele_survey *survey, const char *text)
{
    size_t bytes = 1;
    for (const char *at = text; *at != 0; at++)
        bytes += is_printable_ascii(*at) && *at != '\\' ? 1 : 4;
    char *copy = stele_survey_array(survey, bytes + 16, 1); /* the copy stops when one character may not fit */
    if (copy == NULL)
        return "";
    stele_utf8_printable(text, copy, bytes + 16);
    return copy;
}

const char *stele_rule_quote(struct stele_survey *survey, const char *text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-+/:,=@";
    size_t bytes = strlen(text);
    bool needs_escapes = false;
    if (bytes > 0 && strspn(text, plain) == bytes)
        return text;
    for (size_t i = 0; i < bytes; i++)
        needs_escapes = needs_escapes || !is_printable_ascii(text[i]) || text[i] == '\'';
    if (!needs_escapes)
        return stele_rule_text(survey, "'%s'", text);
    char *escaped = stele_survey_array(survey, 4 * bytes, 1), *at = escaped;
    if (escaped == NULL)
        return "";
    for (size_t i = 0; i < bytes; i++) {
        if (is_printable_ascii(text[i]) && text[i] != '\'' && text[i] != '\\')
            *at++ = text[i];
        else
            at += snprintf(at, 5, "\\x%02x", (unsigned char)text[i]);
    }
    return stele_rule_text(survey, "$'%s'", escaped);
}

const char *stele_rule_argument(struct stele_survey *survey, const char *text)
{
    return stele_rule_text(survey, "%s%s", text[0] == '-' ? "-- " : "", stele_rule_quote(survey, text));
}

const char *stele_rule_size(struct stele_survey *survey, int64_t bytes)
{
    char text[STELE_FORMAT_BYTES];
    stele_format_size(bytes, text);
    return stele_rule_text(survey, "%s", text);
}

const char *stele_rule_span(struct stele_survey *survey, int64_t ms)
{
    char text[STELE_FORMAT_BYTES];
    stele_format_span(stele_min_i64(stele_max_i64(ms, 0), INT64_MAX / 1000) * 1000, text);
    return stele_rule_text(survey, "%s", text);
}

const char *stele_rule_count(struct stele_survey *survey, size_t count, const char *noun)
{
    return stele_rule_text(survey, "%zu %s%s", count, noun, count == 1 ? "" : "s");
}

const char *stele_rule_join(struct stele_survey *survey, const char *list, const char *item)
{
    return stele_rule_text(survey, "%s%s%s", list, list[0] != 0 ? ", " : "", item);
}

static bool is_foreign(const struct stele_survey *survey, const struct stele_doctor_endpoint *endpoint)
{
    const char *ours = survey->facts->cluster_id;
    return endpoint->err == STELE_OK && ours != NULL && endpoint->cluster_id != NULL && endpoint->cluster_id[0] != 0 &&
           strcmp(endpoint->cluster_id, ours) != 0;
}

const char *stele_rule_failure(struct stele_survey *survey, const struct stele_doctor_endpoint *endpoint)
{
    if (endpoint->refusal != NULL)
        return stele_rule_text(survey, "refuses clients: %s", endpoint->refusal);
    if (endpoint->tls_failure != NULL)
        return stele_rule_text(survey, "fails with TLS: %s", endpoint->tls_failure);
    if (endpoint->err == STELE_UNREACHABLE)
        return "refuses the connection, has no route or does not resolve";
    if (endpoint->err == STELE_REQUEST_TIMED_OUT)
        return "does not respond in time";
    if (endpoint->err == STELE_CLOSED)
        return "closes the connection at once";
    if (endpoint->err != STELE_OK)
        return "does not speak Stele's protocol";
    return is_foreign(survey, endpoint) ? stele_rule_text(survey, "leads to another cluster, %s", endpoint->cluster_id)
                                        : stele_rule_text(survey, "leads to node %d", (int)endpoint->node_id);
}

/* Findings */

static bool reserve_finding(struct stele_survey *survey)
{
    struct stele_report *report = survey->report;
    if (report->finding_count < survey->finding_capacity)
        return true;
    size_t capacity = 2 * survey->finding_capacity + 16;
    struct stele_finding **grown = stele_survey_array(survey, capacity, sizeof(struct stele_finding *));
    if (grown == NULL)
        return false;
    for (size_t i = 0; i < report->finding_count; i++)
        grown[i] = report->findings[i];
    report->findings = grown;
    survey->finding_capacity = capacity;
    return true;
}

struct stele_finding *stele_rule_finding(struct stele_survey *survey, enum stele_check check, const char *rule,
                                         enum stele_severity severity, int32_t node_id, const char *format, ...)
{
    const char *summary;
    FORMAT_INTO(summary, survey, format);
    struct stele_finding *finding = stele_survey_array(survey, 0, sizeof(*finding));
    if (finding != NULL && reserve_finding(survey))
        survey->report->findings[survey->report->finding_count++] = finding;
    else
        finding = &survey->spare;
    *finding = (struct stele_finding){.check = check,
                                      .rule = rule,
                                      .severity = severity,
                                      .node_id = node_id,
                                      .summary = stele_rule_prose(survey, summary),
                                      .cause = ""};
    return finding;
}

void stele_rule_cause(struct stele_survey *survey, struct stele_finding *finding, const char *format, ...)
{
    const char *cause;
    FORMAT_INTO(cause, survey, format);
    finding->cause = stele_rule_prose(survey, cause);
}

bool stele_subjects_add(struct stele_survey *survey, struct stele_subjects *subjects, const char *name,
                        int32_t partition)
{
    const bool is_internal = strncmp(name, "__", 2) == 0;
    const size_t at = is_internal ? subjects->count : subjects->user_count;
    if (at < STELE_SUBJECTS_MAX) {
        memmove(subjects->names + at + 1, subjects->names + at, (STELE_SUBJECTS_MAX - 1 - at) * sizeof(name));
        subjects->names[at] = partition < 0 ? name : stele_rule_text(survey, "%s/%d", name, (int)partition);
        subjects->user_count += !is_internal;
    }
    subjects->count++;
    return at == 0;
}

void stele_rule_subjects(struct stele_survey *survey, struct stele_finding *finding,
                         const struct stele_subjects *subjects)
{
    for (size_t i = 0; i < stele_min_size(subjects->count, STELE_SUBJECTS_MAX); i++)
        finding->subjects[i] = stele_rule_prose(survey, subjects->names[i]);
    finding->subject_count = subjects->count;
}

void stele_rule_subject(struct stele_survey *survey, struct stele_finding *finding, const char *name)
{
    stele_rule_subjects(survey, finding, &(struct stele_subjects){.names = {name}, .count = 1});
}

/* Fixes */

static void add_fix(struct stele_survey *survey, struct stele_finding *finding, struct stele_fix fix)
{
    fix.text = stele_rule_prose(survey, fix.text);
    if (finding->fix_count < STELE_FIXES_MAX)
        finding->fixes[finding->fix_count++] = fix;
}

void stele_rule_fix(struct stele_survey *survey, struct stele_finding *finding, enum stele_fix_kind kind,
                    const char *text, const char *format, ...)
{
    const char *command;
    FORMAT_INTO(command, survey, format);
    const bool is_on_node = kind == STELE_FIX_ON_NODE || kind == STELE_FIX_ON_NODE_LOSSY;
    if (!is_on_node)
        command = stele_rule_text(survey, "%s %s", survey->stele, command);
    add_fix(survey, finding,
            (struct stele_fix){.text = text,
                               .command = command,
                               .is_on_node = is_on_node,
                               .loses_data = kind == STELE_FIX_STELE_LOSSY || kind == STELE_FIX_ON_NODE_LOSSY});
}

void stele_rule_fix_at(struct stele_survey *survey, struct stele_finding *finding, const struct stele_doctor_node *node,
                       const char *text, const char *arguments)
{
    const char *command = stele_rule_text(survey, "stele -b %s %s", stele_rule_quote(survey, node->address), arguments);
    add_fix(survey, finding, (struct stele_fix){.text = text, .command = command});
}

void stele_rule_fix_restart(struct stele_survey *survey, struct stele_finding *finding, int32_t node_id,
                            const char *text, const char *options)
{
    stele_rule_fix(survey, finding, STELE_FIX_ON_NODE, text, "steled --node %d USUAL_OPTIONS%s%s", (int)node_id,
                   options[0] != 0 ? " " : "", options);
}

bool stele_member_is_foreign(const struct stele_survey *survey, const struct stele_member *member)
{
    return member != NULL && member->endpoint != NULL && is_foreign(survey, member->endpoint);
}

void stele_rule_fix_decommission(struct stele_survey *survey, struct stele_finding *finding, int32_t node_id,
                                 const char *text)
{
    const char *ids = "";
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_member *member = &survey->members[i];
        const bool is_down =
            !stele_member_is_up(member) && member->registration != NULL && member->registration->is_fenced;
        if (is_down || member->id == node_id)
            ids = stele_rule_text(survey, "%s %d", ids, (int)member->id);
        if (is_down && member->id != node_id)
            text = "If these nodes are gone for good, move their replicas and remove them. Leave out any that will "
                   "return.";
    }
    stele_rule_fix(survey, finding, STELE_FIX_STELE, text, "node decommission%s", ids);
}

void stele_rule_fix_start(struct stele_survey *survey, struct stele_finding *finding, int32_t node_id)
{
    const struct stele_member *member = stele_survey_member(survey, node_id);
    if (stele_member_is_foreign(survey, member)) {
        stele_rule_fix_restart(
            survey, finding, node_id,
            stele_rule_text(survey,
                            "A node of another cluster runs at the address of node %d. Run the doctor "
                            "with each address alone to find the node that has an old data directory "
                            "or a wrong address, and start only that one on the right directory.",
                            (int)node_id),
            "");
        return;
    }
    bool is_silent = member != NULL && member->endpoint != NULL && member->endpoint->err == STELE_REQUEST_TIMED_OUT;
    stele_rule_fix_restart(
        survey, finding, node_id,
        stele_rule_text(survey,
                        is_silent ? "Check the machine and network of node %d. If its process is paused or hangs, "
                                    "resume it, or kill it and start it again."
                                  : "Start node %d on its data directory.",
                        (int)node_id),
        "");
}

/* Checks that were not made */

void stele_rule_skip(struct stele_survey *survey, enum stele_check check, const char *format, ...)
{
    const char *reason;
    FORMAT_INTO(reason, survey, format);
    struct stele_skipped *skipped = stele_survey_array(survey, 0, sizeof(*skipped)), **end = &survey->report->skipped;
    if (skipped == NULL)
        return;
    *skipped = (struct stele_skipped){.check = check, .reason = stele_rule_prose(survey, reason)};
    while (*end != NULL)
        end = &(*end)->next;
    *end = skipped;
}

void stele_rule_verdict(struct stele_survey *survey, const char *question, const char *subject, const char *state,
                        const char *cause)
{
    struct stele_report_verdict *verdict = stele_survey_array(survey, 0, sizeof(*verdict));
    if (verdict == NULL)
        return;
    *verdict = (struct stele_report_verdict){survey->report->verdicts, question,
                                             subject != NULL ? stele_rule_prose(survey, subject) : NULL, state, cause};
    survey->report->verdicts = verdict;
}

void stele_rule_skip_without_replicas(struct stele_survey *survey, enum stele_check check, const char *what)
{
    for (size_t i = 0; i < survey->member_count; i++) {
        const struct stele_doctor_node *node = survey->members[i].node;
        if (node == NULL || node->status == NULL || node->replicas != NULL)
            continue;
        if (stele_doctor_serves(node, STELE_API_REPLICA_HEALTH))
            stele_rule_skip(survey, check, "%s on node %d, which did not report its replicas", what, (int)node->id);
        else
            stele_rule_skip(survey, check, "%s on node %d, which runs release %s; upgrade it", what, (int)node->id,
                            node->hello->software_version);
    }
}
