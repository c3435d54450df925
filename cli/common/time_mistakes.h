/* Recognizes a time that was given as an offset, or in another unit than milliseconds. */
#ifndef STELE_CLI_TIME_MISTAKES_H
#define STELE_CLI_TIME_MISTAKES_H

#include "cli/common/cmd.h"
#include "client/stele.h"

/** A number, read as a Unix time between 2005 and a year after `now_ms`. */
struct stele_time_guess {
    const char *unit; /* "seconds", "milliseconds", "microseconds" or "nanoseconds"; NULL: it is no such time */
    int64_t time_ms;  /* equals the number if it is milliseconds, or no such time */
};
struct stele_time_guess stele_time_guess(int64_t number, int64_t now_ms);

/* The checks return an exit code, and have printed a warning or an error. `option` names the value's source. */

/** For a time in milliseconds, or a STELE_OFFSET_ value. Another unit is an error if `changes_data`, else a warning. */
int stele_time_check_unit(const struct stele_cli *cli, const char *option, int64_t time_ms, bool changes_data);
/** The same for a place. An offset is an error if it reads as a time and no partition of the topic is near it. Polls
 * only for such an offset. */
int stele_time_check_place(const struct stele_cli *cli, struct stele_client *client, const char *topic,
                           const char *option, const struct stele_cli_place *place, bool changes_data);

#endif
