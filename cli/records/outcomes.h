/* Which lines `stele produce` stored before it stopped. Only failures are kept: the producer reports every record once,
 * so each other line that was sent is stored. */
#ifndef STELE_CLI_OUTCOMES_H
#define STELE_CLI_OUTCOMES_H

#include "cli/common/document.h"

struct stele_outcomes {
    const char *unit; /* what the numbers count: "line", "record" or "file" */
    bool has_acks;    /* false: a line counts as sent, not as stored */
    uint64_t last_sent;
    uint64_t stored, failed; /* records */

    /* Private; zero at first. */
    uint64_t *failures; /* twice the number, plus 1 if it may be stored */
    size_t count, capacity;
};

void stele_outcomes_deinit(struct stele_outcomes *outcomes);
/** Notes a line that failed, in any order and at most once. */
void stele_outcomes_fail(struct stele_outcomes *outcomes, uint64_t number, bool is_in_doubt);
/** Replaces what was noted: all `count` records have failed together. */
void stele_outcomes_fail_all(struct stele_outcomes *outcomes, uint64_t count, bool is_in_doubt);
/** Prints the stored, unknown and unstored lines on standard error, once no record is pending. Long lists go to a new
 * file in TMPDIR instead, which the message names. */
void stele_outcomes_say(struct stele_outcomes *outcomes, const struct stele_cli *cli);
/** Adds "stored", "unknown" and "not_stored" as lists of [first, last]. A last of null is the end of the input. */
void stele_outcomes_add(struct stele_outcomes *outcomes, struct stele_document *document);

#endif
