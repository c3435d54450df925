/* What the commands share: a client or an error on stderr, times, names, numbers. */
#ifndef STELE_CLI_OPTIONS_H
#define STELE_CLI_OPTIONS_H

#include "base/types.h"
#include "cli/common/cmd.h"
#include "client/stele.h"

/** The bootstrap list of a command without -b. */
const char *stele_cli_default_bootstrap(void);
/** A client, or NULL with the reason on stderr and *out_status set. */
struct stele_client *stele_cli_client(const struct stele_cli *cli, int *out_status);
/** The same with another client.id than "stele". */
struct stele_client *stele_cli_client_as(const struct stele_cli *cli, const char *client_id, int *out_status);
/** The same for a call that may take long: it waits for a quarter of an hour. */
struct stele_client *stele_cli_client_patient(const struct stele_cli *cli, int *out_status);
/** The exit code for a result's code. */
int stele_cli_exit_of(int code);
/** "stele COMMAND: text" on stderr; returns the exit code. Says nothing when the result is no error. */
int stele_cli_report(const struct stele_cli *cli, const struct stele_result *result);
/** The same, with the name and number of a Kafka error after the text. */
int stele_cli_report_coded(const struct stele_cli *cli, const struct stele_result *result);
/** The same for what only the active controller answers: when it did not in time, and some node is there, it says that
 * there is none. */
int stele_cli_report_controlled(const struct stele_cli *cli, const struct stele_result *result);
/** The same with a text of its own, which for STELE_CLI_USAGE points to the help. Control characters become '?'.
 * Returns `status`. */
__attribute__((format(printf, 3, 4))) int stele_cli_fail(const struct stele_cli *cli, int status, const char *format,
                                                         ...);
/** Warns on standard error if ACLs have left topics out of the list. */
void stele_cli_warn_of_hidden_topics(const struct stele_cli *cli, const struct stele_topic_descriptions *topics);
/** Has the user type `word`, of at most 30 bytes, on standard input. Returns the exit code. */
int stele_cli_confirm(const struct stele_cli *cli, const char *word);
bool stele_cli_is_json(const struct stele_cli *cli);

/** A whole decimal number within bounds. */
bool stele_cli_number(const char *text, int64_t min, int64_t max, int64_t *out_number);
/** The same, or with a unit (base/units.h) if `name`, the value's name in the help, is BYTES, MS or SECONDS. */
bool stele_cli_quantity(const char *name, const char *text, int64_t min, int64_t max, int64_t *out_number);
/** "90s", "1h30m", "500ms": numbers with ms, s, m, h, d or w behind them, added up. */
bool stele_cli_span(const char *text, int64_t *out_ms);
/** beginning or earliest, end or latest (STELE_OFFSET_ values), now, "-" and a span before now, "@MS" (milliseconds
 * since 1970), or ISO 8601, "YYYY-MM-DD[THH:MM[:SS[.mmm]]][Z|+HH:MM|-HH:MM]", in UTC unless it says otherwise. */
bool stele_cli_time(const char *text, int64_t now_ms, int64_t *out_ms);
/** A time, or the number of a record. */
bool stele_cli_place(const char *text, int64_t now_ms, struct stele_cli_place *out_place);
/* How a help explains them. */
#define STELE_CLI_TIME_HELP                                                                                            \
    "TIME is beginning (or earliest), end (or latest), now, a span before now (-90s, -1h30m, -7d; units ms s m h d "   \
    "w), @MILLISECONDS since "                                                                                         \
    "1970, or YYYY-MM-DD[THH:MM[:SS[.mmm]]] in UTC or followed by Z, +HH:MM or -HH:MM."

/* TOPIC or TOPIC/PARTITION. */
struct stele_cli_partition {
    char topic[256];
    int32_t partition; /* -1: none named */
};
bool stele_cli_partition(const char *text, struct stele_cli_partition *out_partition);

/** Takes the next "N" or "N-M" of a list such as "0,2,5-7", and moves *inout_at past it and its comma. False: the list
 * is malformed or has ended. */
bool stele_cli_range(const char **inout_at, int32_t *out_first, int32_t *out_last);

/** One character of text that may be an escape: \n \t \r \0 \\ \xHH. Moves *inout_at behind it; false for an
 * escape that is none of these. */
bool stele_cli_character(const char **inout_at, char *out_character);
/** The decimal digits of a number, without a zero at the end; returns how many (at most 20). */
size_t stele_cli_digits(int64_t number, char out_text[20]);

#endif
