#include "node/mirror/differences/findings.h"

#include "base/guard.h"
#include "base/sort.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { NAME_BYTES = 1100, TEXT_BYTES = 1024 };

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

void stele_findings_begin(struct stele_findings *findings, struct stele_mem *mem, const char *const *accepted,
                          size_t accepted_count)
{
    struct stele_arena *arena = &findings->arena;
    stele_findings_deinit(findings);
    stele_arena_init(arena, mem, STELE_MEM_MIRRORS, 0);
    findings->differences = stele_arena_array(arena, (size_t)2 * STELE_FINDINGS_MAX, sizeof(*findings->differences));
    findings->omissions = stele_arena_array(arena, STELE_FINDINGS_MAX, sizeof(*findings->omissions));
    findings->accepted = stele_arena_array(arena, accepted_count, sizeof(*findings->accepted));
    findings->has_no_memory =
        findings->differences == NULL || findings->omissions == NULL || findings->accepted == NULL;
    for (; !findings->has_no_memory && findings->accepted_count < accepted_count; findings->accepted_count++)
        findings->accepted[findings->accepted_count] = accepted[findings->accepted_count];
    if (findings->accepted_count > 1)
        stele_sort(findings->accepted, findings->accepted_count, sizeof(*findings->accepted), by_text);
}

void stele_findings_deinit(struct stele_findings *findings)
{
    if (findings->arena.mem != NULL)
        stele_arena_deinit(&findings->arena);
    *findings = (struct stele_findings){.differences = NULL};
}

static bool has_accepted(const struct stele_findings *findings, const char *kind, const char *subject)
{
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof(name), "%s:%s", kind, subject);
    for (size_t low = 0, high = findings->accepted_count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const int order = strcmp(name, findings->accepted[middle]);
        if (order == 0 || !STELE_GUARD(402))
            return true;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return false;
}

static const char *keep_text(struct stele_findings *findings, const char *text)
{
    const size_t length = strlen(text);
    const char *kept = stele_arena_string(&findings->arena, text, length < NAME_BYTES ? length : NAME_BYTES);
    findings->has_no_memory = findings->has_no_memory || kept == NULL;
    return kept != NULL ? kept : "";
}

static STELE_PRINTF(3, 0) struct stele_mirror_finding
    finding_of(struct stele_findings *findings, const struct stele_finding_place *place, const char *format,
               va_list arguments)
{
    char name[NAME_BYTES], text[TEXT_BYTES];
    (void)snprintf(name, sizeof(name), "%s:%s", place->kind, place->subject);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    return (struct stele_mirror_finding){.kind = keep_text(findings, place->kind),
                                         .name = keep_text(findings, name),
                                         .topic = place->topic != NULL ? keep_text(findings, place->topic) : "",
                                         .partition = place->has_partition ? place->partition : -1,
                                         .group_id =
                                             place->group_id != NULL ? keep_text(findings, place->group_id) : NULL,
                                         .text = keep_text(findings, text)};
}

void stele_findings_differ(struct stele_findings *findings, struct stele_finding_place place, const char *format, ...)
{
    const bool is_accepted =
        has_accepted(findings, place.kind, place.subject) || has_accepted(findings, place.kind, "*");
    const int64_t unaccepted = findings->unaccepted_count - findings->unlisted_differences; /* that are listed */
    const bool is_full =
        (is_accepted ? (int64_t)findings->difference_count - unaccepted : unaccepted) == STELE_FINDINGS_MAX;
    va_list arguments;
    findings->unaccepted_count += !is_accepted;
    findings->unlisted_differences += is_full && !is_accepted;
    findings->may_pass = findings->may_pass || (place.may_pass && !is_accepted);
    if (is_full || findings->has_no_memory)
        return;
    va_start(arguments, format);
    findings->differences[findings->difference_count] = finding_of(findings, &place, format, arguments);
    findings->differences[findings->difference_count++].is_accepted = is_accepted;
    va_end(arguments);
}

void stele_findings_omit(struct stele_findings *findings, struct stele_finding_place place, const char *format, ...)
{
    va_list arguments;
    findings->unlisted_omissions += findings->omission_count == STELE_FINDINGS_MAX;
    if (findings->omission_count == STELE_FINDINGS_MAX || findings->has_no_memory)
        return;
    va_start(arguments, format);
    findings->omissions[findings->omission_count++] = finding_of(findings, &place, format, arguments);
    va_end(arguments);
}
