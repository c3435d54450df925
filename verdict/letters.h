/* Does a share group's dead letter topic work? Judge the topic first, and then the group with that result. Pure. */
#ifndef STELE_VERDICT_LETTERS_H
#define STELE_VERDICT_LETTERS_H

#include "verdict/lag.h"

/** The numbers are sent. */
enum stele_letters_cause {
    STELE_LETTERS_UNCHECKED = 0,
    STELE_LETTERS_NOT_SET = 1,
    STELE_LETTERS_WORK = 2,
    STELE_LETTERS_MISSING = 3,
    STELE_LETTERS_NOT_ENABLED = 4,
    STELE_LETTERS_OWN_TOPIC = 5,
    STELE_LETTERS_COMPACTED = 6,
    STELE_LETTERS_WRITE_FAILED = 7,
    STELE_LETTERS_UNWRITTEN = 8,
    STELE_LETTERS_OFFLINE = 9,
};

struct stele_letters_topic {
    bool is_set; /* the group names one */
    bool exists, is_enabled, is_compacted, is_read_by_group;
    bool is_offline; /* one of its partitions has no leader */
};

struct stele_letters_words {
    const char *state; /* "off", "working", "at_risk" (it takes only some letters), "unknown" or "failing" */
    const char *cause;
    const char *problem; /* follows the topic's name in a sentence, with the way out; NULL: none is known */
};

enum stele_letters_cause stele_letters_judge_topic(const struct stele_letters_topic *topic);
/** Whether a topic with this cause takes no letter at all. */
bool stele_letters_are_refused(enum stele_letters_cause cause);
/** `of_topic` is UNCHECKED, or a number that this release does not know, if the topic could not be judged. */
enum stele_letters_cause stele_letters_judge(enum stele_letters_cause of_topic, const struct stele_group_tally *tally,
                                             bool has_members);
const struct stele_letters_words *stele_letters_words_of(enum stele_letters_cause cause);

#endif
