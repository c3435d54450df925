/* The doctor's findings. The rules that produce them are pure: the same facts give the same report. */
#ifndef STELE_DOCTOR_REPORT_H
#define STELE_DOCTOR_REPORT_H

#include "base/arena.h"
#include "doctor/facts.h"

enum stele_severity {
    STELE_SEVERITY_INFO,     /* nothing has to be done */
    STELE_SEVERITY_WARNING,  /* redundancy is reduced, or an outage is coming */
    STELE_SEVERITY_CRITICAL, /* requests fail now, or will within an hour */
};

/** In the order of a report: a finding of an earlier check often causes those of later ones. */
enum stele_check {
    STELE_CHECK_QUORUM,
    STELE_CHECK_NODES,
    STELE_CHECK_ADDRESSES,
    STELE_CHECK_BUCKET,
    STELE_CHECK_DISKS,
    STELE_CHECK_ISR,
    STELE_CHECK_LIMITS,
    STELE_CHECK_CLOCKS,
    STELE_CHECK_GROUPS,
    STELE_CHECK_TRANSACTIONS,
    STELE_CHECK_MIRRORS,
    STELE_CHECK_SEGMENTS,
    STELE_CHECK_COUNT
};

enum { STELE_FIXES_MAX = 4, STELE_SUBJECTS_MAX = 10 };

/** One way to resolve a finding. The first is the preferred one; the others are alternatives. */
struct stele_fix {
    const char *text;
    const char *command; /* for a shell; words in capitals are placeholders */
    bool is_on_node;     /* it runs on the machine of the node that `text` names */
    bool loses_data;     /* it deletes or skips records */
};

/** Its texts are valid UTF-8 without control characters. */
struct stele_finding {
    enum stele_check check;
    const char *rule; /* stable, and unique within the check */
    enum stele_severity severity;
    int32_t node_id; /* -1: it is not about one node */
    const char *summary, *cause;
    struct stele_fix fixes[STELE_FIXES_MAX];
    size_t fix_count;                         /* at least 1 */
    const char *subjects[STELE_SUBJECTS_MAX]; /* the first of the affected topics, partitions, directories or groups */
    size_t subject_count;                     /* of all, so it can exceed STELE_SUBJECTS_MAX */
    int64_t weight;                           /* orders the findings of one rule, the largest first */
};

/** A check that could not be made, or not completely. */
struct stele_skipped {
    struct stele_skipped *next;
    enum stele_check check;
    const char *reason;
};

/** A result of verdict/ that is not plainly healthy or off. */
struct stele_report_verdict {
    struct stele_report_verdict *next;
    const char *question;      /* "backup", "dead_letters" or "lag" */
    const char *subject;       /* a group; NULL: the cluster */
    const char *state, *cause; /* the latter may be NULL */
};

struct stele_report {
    struct stele_arena arena;
    const char *cluster_id; /* NULL: not known */
    int64_t nodes, nodes_responding, topics, partitions, groups;
    struct stele_finding **findings; /* by severity, check, rule and weight */
    size_t finding_count;
    struct stele_skipped *skipped;
    struct stele_report_verdict *verdicts;
};

/** Applies all rules. The report does not point into `facts`. Its `stele` commands get "-b bootstrap" unless
 * `bootstrap` is NULL. Call deinit after a failure too. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_report_init(struct stele_report *report, struct stele_mem *mem,
                                                  const struct stele_doctor_facts *facts, const char *bootstrap);
void stele_report_deinit(struct stele_report *report);

/** The highest severity of a finding; INFO without any. */
enum stele_severity stele_report_severity(const struct stele_report *report);
const char *stele_severity_name(enum stele_severity severity);
const char *stele_check_name(enum stele_check check);

#endif
