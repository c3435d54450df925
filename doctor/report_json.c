#include "doctor/report_json.h"

/* cJSON's functions fail on a NULL parent, so one failure makes all that depend on it fail too. */

static bool add_text(cJSON *to, const char *key, const char *text)
{
    return (text != NULL ? cJSON_AddStringToObject(to, key, text) : cJSON_AddNullToObject(to, key)) != NULL;
}

static bool add_number(cJSON *to, const char *key, int64_t number)
{
    return (number >= 0 ? cJSON_AddNumberToObject(to, key, (double)number) : cJSON_AddNullToObject(to, key)) != NULL;
}

static cJSON *append(cJSON *list, cJSON *item)
{
    if (cJSON_AddItemToArray(list, item))
        return item;
    cJSON_Delete(item);
    return NULL;
}

static bool add_fix(cJSON *list, const struct stele_fix *fix)
{
    cJSON *row = append(list, cJSON_CreateObject());
    return add_text(row, "text", fix->text) && add_text(row, "command", fix->command) &&
           cJSON_AddBoolToObject(row, "on_node", fix->is_on_node) != NULL &&
           cJSON_AddBoolToObject(row, "loses_data", fix->loses_data) != NULL;
}

static bool add_finding(cJSON *list, const struct stele_finding *finding)
{
    cJSON *row = append(list, cJSON_CreateObject());
    bool is_ok = add_text(row, "check", stele_check_name(finding->check)) && add_text(row, "rule", finding->rule) &&
                 add_text(row, "severity", stele_severity_name(finding->severity)) &&
                 add_number(row, "node", finding->node_id) && add_text(row, "summary", finding->summary) &&
                 add_text(row, "cause", finding->cause) &&
                 add_number(row, "subject_count", (int64_t)finding->subject_count);
    cJSON *subjects = cJSON_AddArrayToObject(row, "subjects"), *fixes = cJSON_AddArrayToObject(row, "fixes");
    is_ok = is_ok && subjects != NULL && fixes != NULL;
    for (size_t i = 0; is_ok && i < stele_min_size(finding->subject_count, STELE_SUBJECTS_MAX); i++)
        is_ok = append(subjects, cJSON_CreateString(finding->subjects[i])) != NULL;
    for (size_t i = 0; is_ok && i < finding->fix_count; i++)
        is_ok = add_fix(fixes, &finding->fixes[i]);
    return is_ok;
}

static bool add_verdicts(cJSON *root, const struct stele_report *report)
{
    cJSON *list = cJSON_AddArrayToObject(root, "verdicts");
    bool is_ok = list != NULL;
    for (const struct stele_report_verdict *at = report->verdicts; is_ok && at != NULL; at = at->next) {
        cJSON *row = append(list, cJSON_CreateObject());
        is_ok = add_text(row, "question", at->question) && add_text(row, "subject", at->subject) &&
                add_text(row, "state", at->state) && add_text(row, "cause", at->cause);
    }
    return is_ok;
}

cJSON *stele_report_json(const struct stele_report *report)
{
    enum stele_severity severity = stele_report_severity(report);
    cJSON *root = cJSON_CreateObject();
    bool is_ok = add_text(root, "status", severity == STELE_SEVERITY_INFO ? "ok" : stele_severity_name(severity)) &&
                 add_text(root, "cluster_id", report->cluster_id) && add_number(root, "nodes", report->nodes) &&
                 add_number(root, "nodes_responding", report->nodes_responding) &&
                 add_number(root, "topics", report->topics) && add_number(root, "partitions", report->partitions) &&
                 add_number(root, "groups", report->groups);
    cJSON *findings = cJSON_AddArrayToObject(root, "findings"), *skipped = cJSON_AddArrayToObject(root, "not_checked");
    is_ok = is_ok && findings != NULL && skipped != NULL;
    for (size_t i = 0; is_ok && i < report->finding_count; i++)
        is_ok = add_finding(findings, report->findings[i]);
    for (const struct stele_skipped *at = report->skipped; is_ok && at != NULL; at = at->next) {
        cJSON *row = append(skipped, cJSON_CreateObject());
        is_ok = add_text(row, "check", stele_check_name(at->check)) && add_text(row, "reason", at->reason);
    }
    if (is_ok && add_verdicts(root, report))
        return root;
    cJSON_Delete(root);
    return NULL;
}
