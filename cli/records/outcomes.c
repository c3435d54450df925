#include "cli/records/outcomes.h"

#include "base/plural.h"
#include "cli/common/options.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RANGES_SHOWN = 40 };

enum fate { STORED, UNKNOWN, NOT_STORED, FATE_COUNT };

struct range {
    uint64_t first, last; /* `last` is UINT64_MAX for the rest of the input */
    enum fate fate;
    size_t next_failure;
};

void stele_outcomes_deinit(struct stele_outcomes *outcomes)
{
    free(outcomes->failures);
}

void stele_outcomes_fail(struct stele_outcomes *outcomes, uint64_t number, bool is_in_doubt)
{
    outcomes->failed++;
    if (outcomes->count == outcomes->capacity) {
        size_t capacity = 2 * outcomes->capacity + 1024;
        uint64_t *failures = realloc(outcomes->failures, capacity * sizeof(*failures));
        if (failures == NULL)
            return;
        outcomes->failures = failures;
        outcomes->capacity = capacity;
    }
    outcomes->failures[outcomes->count++] = 2 * number + is_in_doubt;
}

/* See fate_of: failures that are not listed leave the lines up to last_sent in doubt. */
void stele_outcomes_fail_all(struct stele_outcomes *outcomes, uint64_t count, bool is_in_doubt)
{
    outcomes->stored = outcomes->count = 0;
    outcomes->failed = count;
    if (!is_in_doubt)
        outcomes->last_sent = 0;
}

static int compare(const void *left, const void *right)
{
    uint64_t one = *(const uint64_t *)left, two = *(const uint64_t *)right;
    return (one > two) - (one < two);
}

static void sort(struct stele_outcomes *outcomes)
{
    if (outcomes->count > 1)
        qsort(outcomes->failures, outcomes->count, sizeof(*outcomes->failures), compare);
}

/* A failure that could not be noted leaves every unlisted line in doubt. */
static enum fate fate_of(const struct stele_outcomes *outcomes, uint64_t number, size_t next_failure)
{
    if (next_failure < outcomes->count && outcomes->failures[next_failure] / 2 == number)
        return outcomes->failures[next_failure] % 2 == 1 ? UNKNOWN : NOT_STORED;
    if (number > outcomes->last_sent)
        return NOT_STORED;
    return outcomes->count < outcomes->failed ? UNKNOWN : STORED;
}

/* Moves to the next run of lines with one fate. The range is zero at first. False after the last. */
static bool next_range(const struct stele_outcomes *outcomes, struct range *range)
{
    if (range->last == UINT64_MAX)
        return false;
    range->first = range->last + 1;
    range->fate = fate_of(outcomes, range->first, range->next_failure);
    while (range->last != UINT64_MAX && fate_of(outcomes, range->last + 1, range->next_failure) == range->fate) {
        bool has_failure = range->next_failure < outcomes->count;
        uint64_t failure = has_failure ? outcomes->failures[range->next_failure] / 2 : UINT64_MAX;
        if (range->last >= outcomes->last_sent) {
            range->last = UINT64_MAX;
        } else if (failure == range->last + 1) {
            range->last++;
            range->next_failure++;
        } else {
            range->last = failure <= outcomes->last_sent ? failure - 1 : outcomes->last_sent;
        }
    }
    return true;
}

static void print_fate(const struct stele_outcomes *outcomes, enum fate fate, const char *prefix, FILE *out)
{
    static const char *const labels[] = {"stored", "unknown, may be stored", "not stored"};
    const char *label = fate == STORED && !outcomes->has_acks ? "sent, unconfirmed with acks=0" : labels[fate];
    size_t count = 0;
    bool is_plural = false;
    for (struct range range = {0}; next_range(outcomes, &range);)
        is_plural = range.fate == fate ? ++count > 1 || range.last > range.first : is_plural;
    if (count == 0) {
        if (fate == STORED)
            fprintf(out, "%s%s: nothing\n", prefix, label);
        return;
    }
    fprintf(out, "%s%s: %s%s", prefix, label, outcomes->unit, is_plural ? "s" : "");
    const char *separator = " ";
    for (struct range range = {0}; next_range(outcomes, &range);) {
        if (range.fate != fate)
            continue;
        fprintf(out, "%s%llu", separator, (unsigned long long)range.first);
        if (range.last == UINT64_MAX)
            fputs(" and later", out);
        else if (range.last > range.first)
            fprintf(out, "-%llu", (unsigned long long)range.last);
        separator = ", ";
    }
    fputc('\n', out);
}

static void print_fates(const struct stele_outcomes *outcomes, const char *prefix, FILE *out)
{
    for (int fate = 0; fate < FATE_COUNT; fate++)
        print_fate(outcomes, (enum fate)fate, prefix, out);
}

static bool say_in_file(const struct stele_outcomes *outcomes, const struct stele_cli *cli)
{
    char path[4096];
    const char *directory = getenv("TMPDIR");
    (void)snprintf(path, sizeof(path), "%s/stele-produce-XXXXXX",
                   directory == NULL || directory[0] == 0 ? "/tmp" : directory);
    int fd = mkstemp(path);
    if (fd < 0)
        return false;
    FILE *file = fdopen(fd, "w");
    if (file != NULL)
        print_fates(outcomes, "", file);
    bool is_written = file != NULL && ferror(file) == 0;
    if ((file != NULL ? fclose(file) : close(fd)) != 0 || !is_written) {
        (void)unlink(path);
        return false;
    }
    (void)stele_cli_fail(cli, STELE_CLI_FAILED, "of %ss 1-%llu, %lld %s acknowledged and %lld %s not; %s lists them",
                         outcomes->unit, (unsigned long long)outcomes->last_sent,
                         STELE_COUNTED_AS(outcomes->stored, "was", "were"),
                         STELE_COUNTED_AS(outcomes->failed, "was", "were"), path);
    return true;
}

void stele_outcomes_say(struct stele_outcomes *outcomes, const struct stele_cli *cli)
{
    size_t ranges = 0;
    sort(outcomes);
    for (struct range range = {0}; next_range(outcomes, &range);)
        ranges++;
    if (ranges <= RANGES_SHOWN || !say_in_file(outcomes, cli))
        print_fates(outcomes, "stele produce: ", stderr);
}

void stele_outcomes_add(struct stele_outcomes *outcomes, struct stele_document *document)
{
    static const char *const keys[] = {"stored", "unknown", "not_stored"};
    cJSON *lists[FATE_COUNT];
    sort(outcomes);
    for (int fate = 0; fate < FATE_COUNT; fate++)
        lists[fate] = stele_document_list(document, document->root, keys[fate]);
    for (struct range range = {0}; next_range(outcomes, &range);) {
        enum fate fate = range.fate == STORED && !outcomes->has_acks ? UNKNOWN : range.fate;
        cJSON *pair = stele_document_list(document, lists[fate], NULL);
        stele_document_number(document, pair, NULL, (int64_t)range.first);
        stele_document_known(document, pair, NULL, range.last == UINT64_MAX ? -1 : (int64_t)range.last);
    }
}
