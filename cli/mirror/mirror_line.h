/* What the `stele mirror` commands share. */
#ifndef STELE_CLI_MIRROR_LINE_H
#define STELE_CLI_MIRROR_LINE_H

#include "cli/common/document.h"
#include "cli/common/options.h"

/** The parsed line of every mirror command. Its first word is the mirror's name. */
struct mirror_line {
    struct stele_cli_words words;
    struct stele_cli_list from_values, topic_values, group_values, excluded_topic_values, excluded_group_values;
    /* The same, each joined by stele_mirror_command_run. NULL: not given, like the next. */
    const char *from, *topics, *groups, *excluded_topics, *excluded_groups;
    const char *source_config;
    bool allows_missing;
    int64_t throttle, replicas; /* -1: not given */
    int64_t wait_s;
    struct stele_cli_list accepted;
    bool has_acls, has_no_acls, is_fail_back, is_dry_run, is_confirmed, accepts_gaps, is_watching, has_partitions;
};

/** The line of a command without options. */
extern const struct mirror_line stele_mirror_line_initial;

#define MIRROR_OPTION(name_, value_, kind_, member, help_)                                                             \
    {                                                                                                                  \
        .name = (name_), .value = (value_), .kind = (kind_), .at = offsetof(struct mirror_line, member),               \
        .max = INT32_MAX, .help = (help_)                                                                              \
    }
#define MIRROR_FLAG(name_, member, help_) MIRROR_OPTION(name_, NULL, STELE_CLI_FLAG, member, help_)
#define MIRROR_TOPICS_OPTION                                                                                           \
    MIRROR_OPTION("--topics", "REGEX", STELE_CLI_SET, topic_values,                                                    \
                  "only these topics of the mirror: names or patterns, with commas between them (all)")
#define MIRROR_YES_OPTION MIRROR_FLAG("--yes", is_confirmed, "do not ask first")
#define MIRROR_WAIT_OPTION(help_) MIRROR_OPTION("--wait", "SECONDS", STELE_CLI_NUMBER, wait_s, help_)
/** The fields of a command's row that all mirror commands have in common. */
#define MIRROR_COMMAND_FIELDS                                                                                          \
    .words_max = 1, .line_bytes = sizeof(struct mirror_line), .initial = &stele_mirror_line_initial

/** A running command. */
struct mirror_command {
    const struct stele_cli *cli;
    const struct mirror_line *line;
    const char *name; /* NULL: none was given */
    struct stele_client *client;
    struct stele_document document;
    const char **topics; /* those of --topics, ending with NULL; NULL: all */
};

enum {
    MIRROR_SELECTS_TOPICS = 1,
    MIRROR_ASKS = 2,        /* unless --yes or --dry-run is given */
    MIRROR_NEEDS_SOURCE = 4 /* a node waits for the source, so requests get more time */
};

/** Joins the lists, connects, with MIRROR_SELECTS_TOPICS resolves --topics, and calls `run`. With -o json it then
 * prints the document, also after a failure, unless it is empty. Returns the exit code. */
int stele_mirror_command_run(const struct stele_cli *cli, const struct mirror_line *line, unsigned flags,
                             int (*run)(struct mirror_command *command));
/** Whether the output is for a person. */
bool stele_mirror_command_talks(const struct mirror_command *command);
/** Prints a line on standard output, unless JSON is asked for. */
__attribute__((format(printf, 2, 3))) void stele_mirror_command_say(const struct mirror_command *command,
                                                                    const char *format, ...);
/** Like stele_cli_report, but the exit code says that no node responded only if that is so, and not of the source. */
int stele_mirror_command_fail(const struct mirror_command *command, const struct stele_result *result);
/** Prints the outcome's warnings on standard error. */
void stele_mirror_command_warn(const struct mirror_command *command, const struct stele_mirror_outcome *outcome);
/** Replaces the document with the outcome, if there is one. Prints its warnings and a refusal with its causes on
 * standard error. Returns the exit code of `result`. */
int stele_mirror_command_report(struct mirror_command *command, const struct stele_result *result,
                                const struct stele_mirror_outcome *outcome);
/** Shows a list of the document as a table, unless JSON is asked for. */
void stele_mirror_command_table(const struct mirror_command *command, const char *key,
                                const struct stele_view_column *columns);
/** Describes the mirror until `is_pending` holds for no partition of the outcome's topics, at most for --wait seconds.
 * After that it names some of them, and fails with `what` as the unfinished work. Returns the exit code. */
int stele_mirror_command_await(struct mirror_command *command, const struct stele_mirror_outcome *outcome,
                               bool (*is_pending)(const struct stele_mirror_topic_status *topic,
                                                  const struct stele_mirror_partition_status *partition),
                               const char *what);
/** Does nothing for `ms`, but keeps the client's connections served. */
void stele_mirror_command_sleep(const struct mirror_command *command, int ms);

/** The part of `stele mirror create --fail-back` after the settings are known (cmd_mirror_truncate.c). */
int stele_mirror_fail_back(struct mirror_command *command, const struct stele_setting *settings);

#endif
