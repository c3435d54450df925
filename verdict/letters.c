#include "verdict/letters.h"

static const struct stele_letters_words words[] = {
    [STELE_LETTERS_UNCHECKED] = {"unknown", "unchecked", NULL},
    [STELE_LETTERS_NOT_SET] = {"off", "not_set", NULL},
    [STELE_LETTERS_WORK] = {"working", "none", NULL},
    [STELE_LETTERS_MISSING] = {"failing", "missing",
                               "does not exist; create it with errors.deadletterqueue.group.enable=true"},
    [STELE_LETTERS_NOT_ENABLED] = {"failing", "not_enabled",
                                   "takes no dead letters; set errors.deadletterqueue.group.enable=true on it"},
    [STELE_LETTERS_OWN_TOPIC] =
        {"at_risk", "own_topic",
         "is read by the same group, so it takes no letters for its own records; use another group"},
    [STELE_LETTERS_COMPACTED] = {"at_risk", "compacted",
                                 "is compacted, so it takes no letter without a key; set cleanup.policy=delete on it"},
    [STELE_LETTERS_WRITE_FAILED] = {"failing", "write_failed",
                                    "did not get the last letter; stele doctor names the cause"},
    [STELE_LETTERS_UNWRITTEN] = {"failing", "unwritten",
                                 "lacks letters that are written only while a member runs; start one"},
    [STELE_LETTERS_OFFLINE] = {"failing", "offline", "has a partition without a leader; stele doctor names the cause"},
};

enum stele_letters_cause stele_letters_judge_topic(const struct stele_letters_topic *topic)
{
    return !topic->is_set            ? STELE_LETTERS_NOT_SET
           : !topic->exists          ? STELE_LETTERS_MISSING
           : !topic->is_enabled      ? STELE_LETTERS_NOT_ENABLED
           : topic->is_read_by_group ? STELE_LETTERS_OWN_TOPIC
           : topic->is_offline       ? STELE_LETTERS_OFFLINE
           : topic->is_compacted     ? STELE_LETTERS_COMPACTED
                                     : STELE_LETTERS_WORK;
}

bool stele_letters_are_refused(enum stele_letters_cause cause)
{
    return cause == STELE_LETTERS_MISSING || cause == STELE_LETTERS_NOT_ENABLED;
}

enum stele_letters_cause stele_letters_judge(enum stele_letters_cause of_topic, const struct stele_group_tally *tally,
                                             bool has_members)
{
    if (of_topic == STELE_LETTERS_NOT_SET || stele_letters_are_refused(of_topic))
        return of_topic;
    if (tally->archiving > 0 && !has_members)
        return STELE_LETTERS_UNWRITTEN;
    if (tally->has_letter_fault)
        return STELE_LETTERS_WRITE_FAILED;
    const bool lacks_leader = of_topic == STELE_LETTERS_WORK && stele_lag_judge(tally) == STELE_LAG_UNKNOWN;
    return lacks_leader || (size_t)of_topic >= STELE_ARRAY_LEN(words) ? STELE_LETTERS_UNCHECKED : of_topic;
}

const struct stele_letters_words *stele_letters_words_of(enum stele_letters_cause cause)
{
    return &words[cause];
}
