/* What the commands that wait for the cluster's uploads share: their clock, and when to give up early. */
#ifndef STELE_CLI_BACKUP_BACKUP_WAIT_H
#define STELE_CLI_BACKUP_BACKUP_WAIT_H

#include "cli/common/options.h"

/** A failure that was reported before the request may have been fixed since, so it must persist for this long. */
enum { STELE_BACKUP_LASTING_MS = 5000 };

/* clang-format off */
#define STELE_BACKUP_TIMEOUT_OPTION(line, help_)                                                                       \
    {.name = "--timeout", .value = "MS", .kind = STELE_CLI_NUMBER, .at = offsetof(line, timeout_ms), .min = 100,       \
     .max = INT32_MAX, .help = (help_)}
/* clang-format on */

/** Never goes back. */
int64_t stele_backup_clock_ms(void);
/** Pauses between two polls, for longer if the last one, from `began_ms`, was slow. */
void stele_backup_pause(struct stele_client *client, int64_t began_ms);
/** Whether a failure with this cause, as libstele names it, needs an operator. */
bool stele_backup_cause_lasts(const char *cause);
/** Replaces *inout_backup, which may be NULL, by a new description. Returns the exit code, and reports a failure. */
int stele_backup_refresh(const struct stele_cli *cli, struct stele_client *client,
                         struct stele_backup_description **inout_backup);
/** Whether the writer state is "contested" or "stopped". */
bool stele_backup_has_other_writer(const struct stele_backup_description *backup);

#endif
