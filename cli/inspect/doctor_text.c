#include "cli/inspect/doctor_text.h"

#include "base/plural.h"

#include <string.h>

enum { WIDTH = 100, INDENT = 10, SUBJECTS_SHOWN = 5 };

/* Continues the line at *inout_column, and wraps it between words. */
static void put_words(FILE *out, const char *text, size_t *inout_column)
{
    for (text += strspn(text, " "); *text != 0; text += strspn(text, " ")) {
        size_t bytes = strcspn(text, " ");
        if (*inout_column > INDENT && *inout_column + 1 + bytes > WIDTH) {
            fprintf(out, "\n%*s", INDENT, "");
            *inout_column = INDENT;
        }
        const char *space = *inout_column > INDENT ? " " : "";
        fprintf(out, "%s%.*s", space, (int)bytes, text);
        *inout_column += strlen(space) + bytes;
        text += bytes;
    }
}

static void put_paragraph(FILE *out, const char *label, const char *text, const char *more)
{
    size_t column = INDENT;
    fprintf(out, "%-*s", INDENT, label);
    put_words(out, text, &column);
    put_words(out, more, &column);
    fputc('\n', out);
}

static void put_subjects(FILE *out, const struct stele_finding *finding)
{
    size_t column = INDENT, shown = stele_min_size(finding->subject_count, SUBJECTS_SHOWN);
    char rest[48];
    if (shown == 0 || (shown == 1 && (strstr(finding->summary, finding->subjects[0]) != NULL ||
                                      strstr(finding->cause, finding->subjects[0]) != NULL)))
        return;
    fprintf(out, "%-*s", INDENT, "  affects");
    for (size_t i = 0; i < shown; i++)
        put_words(out, finding->subjects[i], &column);
    (void)snprintf(rest, sizeof(rest), "and %zu more", finding->subject_count - shown);
    if (finding->subject_count > shown)
        put_words(out, rest, &column);
    fputc('\n', out);
}

/* A shell goes on reading after a line that ends with "&&". Quoted text stays as it is. */
static void put_command(FILE *out, const char *command)
{
    bool is_quoted = false;
    fprintf(out, "%*s$ ", INDENT, "");
    for (const char *at = command; *at != 0; at++) {
        is_quoted ^= *at == '\'';
        if (!is_quoted && at - command >= 3 && strncmp(at - 3, " && ", 4) == 0)
            fprintf(out, "\n%*s", INDENT + 2, "");
        else
            fputc(*at, out);
    }
    fputc('\n', out);
}

static void put_finding(FILE *out, const struct stele_finding *finding)
{
    static const char *const labels[] = {"INFO", "WARNING", "CRITICAL"};
    char name[96];
    (void)snprintf(name, sizeof(name), "[%s.%s]", stele_check_name(finding->check), finding->rule);
    put_paragraph(out, labels[finding->severity], finding->summary, name);
    put_subjects(out, finding);
    put_paragraph(out, "  cause", finding->cause, "");
    for (size_t i = 0; i < finding->fix_count; i++) {
        const struct stele_fix *fix = &finding->fixes[i];
        put_paragraph(out, i == 0 ? "  fix" : "  or", fix->text, fix->loses_data ? "THIS LOSES DATA." : "");
        put_command(out, fix->command);
    }
    fputc('\n', out);
}

static bool is_same_rule(const struct stele_finding *a, const struct stele_finding *b)
{
    return a->severity == b->severity && a->check == b->check && strcmp(a->rule, b->rule) == 0;
}

static void put_totals(FILE *out, const struct stele_report *report)
{
    int64_t counts[STELE_SEVERITY_CRITICAL + 1] = {0};
    for (size_t i = 0; i < report->finding_count; i++)
        counts[report->findings[i]->severity]++;
    if (stele_report_severity(report) == STELE_SEVERITY_INFO)
        fputs("No problems found", out);
    else
        fprintf(out, "%lld critical, %lld warning%s", (long long)counts[STELE_SEVERITY_CRITICAL],
                STELE_COUNTED(counts[STELE_SEVERITY_WARNING]));
    if (report->nodes > 0 && report->cluster_id == NULL)
        fprintf(out, ": checked %lld node%s of a cluster that has not formed yet",
                STELE_COUNTED(report->nodes_responding));
    else if (report->nodes > 0)
        fprintf(out, ": checked %lld of %lld node%s, %lld partition%s and %lld group%s",
                (long long)report->nodes_responding, STELE_COUNTED(report->nodes), STELE_COUNTED(report->partitions),
                STELE_COUNTED(report->groups));
    fputs(".\n", out);
}

void stele_doctor_print(FILE *out, const struct stele_report *report, bool shows_all)
{
    for (size_t first = 0, end = 0; first < report->finding_count; first = end) {
        const struct stele_finding *finding = report->findings[first];
        while (end < report->finding_count && is_same_rule(report->findings[end], finding))
            end++;
        size_t shown = shows_all ? end - first : stele_min_size(end - first, STELE_DOCTOR_SHOWN_MAX);
        for (size_t i = 0; i < shown; i++)
            put_finding(out, report->findings[first + i]);
        if (first + shown < end)
            fprintf(out, "%*s%zu more of [%s.%s]; --all shows them.\n\n", INDENT, "", end - first - shown,
                    stele_check_name(finding->check), finding->rule);
    }
    for (const struct stele_skipped *skipped = report->skipped; skipped != NULL; skipped = skipped->next)
        put_paragraph(out, "SKIPPED", skipped->reason, "");
    if (report->skipped != NULL)
        fputc('\n', out);
    put_totals(out, report);
}
