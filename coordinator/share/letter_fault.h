/* Why a share group's dead letters cannot be written. The leader reports a code with its figures in ShareProgress, and
 * the sentence is made for each viewer, because ACLs may hide the dead letter topic. */
#ifndef STELE_COORDINATOR_SHARE_LETTER_FAULT_H
#define STELE_COORDINATOR_SHARE_LETTER_FAULT_H

#include "base/arena.h"
#include "proto/api.h"

/** The numbers are sent. */
enum stele_letter_fault {
    STELE_LETTER_NO_CODE = 0, /* there is no fault, or it is hidden, or release 0.6 has reported it as text */
    STELE_LETTER_BAD_NAME = 1,
    STELE_LETTER_NO_TOPIC = 2,
    STELE_LETTER_NOT_ENABLED = 3,
    STELE_LETTER_OWN_TOPIC = 4,
    STELE_LETTER_NO_BUCKET = 5,
    STELE_LETTER_NOT_BUILT = 6, /* this one and the next have a `letter_code` */
    STELE_LETTER_NOT_WRITTEN = 7
};

enum { STELE_LETTER_TEXT_BYTES = 256 };

/** The `message` of a fault whose cause is not told. */
#define STELE_LETTER_FAULT_TEXT "an attempt failed, and the log of the partition's leader names the cause"

/** The sentence for a viewer who may describe `topic`. Returns `out` or a constant. */
const char *stele_letter_fault_text(enum stele_letter_fault fault, enum stele_err err, const char *topic,
                                    char out[STELE_LETTER_TEXT_BYTES]);
/** Replaces the `message` of a window that has a code by its sentence, in `arena`. Without memory it stays. */
void stele_letter_fault_explain(struct stele_share_progress *window, struct stele_arena *arena);
/** Leaves only the fact that there is a fault, if there is one. */
void stele_letter_fault_hide(struct stele_share_progress *window);

#endif
