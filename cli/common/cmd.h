/* Commands as rows: everything that is known of one (its name, arguments, options, help, function) stands in its row,
 * and dispatch, --help, completion and the manual page are made from the rows (commands.c lists them). */
#ifndef STELE_CLI_CMD_H
#define STELE_CLI_CMD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    STELE_CLI_DONE = 0,
    STELE_CLI_FAILED = 1,
    STELE_CLI_USAGE = 2,
    STELE_CLI_MISSING = 3,     /* what the command names is not there */
    STELE_CLI_EXISTS = 4,      /* what it should make is there already */
    STELE_CLI_UNREACHABLE = 5, /* no node answered in time */
    STELE_CLI_WARNINGS = 6,    /* of doctor, like the next */
    STELE_CLI_CRITICAL = 7,
    STELE_CLI_UNKNOWN = 8 /* a transaction may or may not be committed */
};

enum { STELE_CLI_LIST_MAX = 64, STELE_CLI_GIVEN_MAX = 4 * STELE_CLI_LIST_MAX };

/* What the lines of a command may hold; `at` of the option is where it goes. */
enum stele_cli_kind {
    STELE_CLI_FLAG,   /* bool */
    STELE_CLI_NUMBER, /* int64_t from min to max */
    STELE_CLI_TEXT,   /* const char * */
    STELE_CLI_CHOICE, /* const char *: one of those in `value`, which a | parts */
    STELE_CLI_PLACE,  /* struct stele_cli_place */
    STELE_CLI_START,  /* the same, or -N for N offsets before the end */
    STELE_CLI_LIST,   /* struct stele_cli_list: may come again */
    STELE_CLI_SET,    /* the same, but a value that comes again counts once */
    STELE_CLI_NODE,   /* has_node and node_id of struct stele_cli; the number is optional if `value` is "[NODE]" */
};

/* What a second, different value does to an option that is no list (cli/repeats.h). */
enum stele_cli_repeat {
    STELE_CLI_REPEAT_WARNS,      /* the default: the last one applies, with a warning */
    STELE_CLI_REPEAT_REFUSED,    /* wrong usage; only for an option that names what the command changes or deletes */
    STELE_CLI_REPEAT_RUNS_AGAIN, /* the command runs once for each value; TEXT or NODE, at most three per command */
};

struct stele_cli_list {
    const char *items[STELE_CLI_LIST_MAX + 1]; /* a NULL ends them */
    size_t count;
};

/** Where to begin or end: an offset, or a time or STELE_OFFSET_ value. */
struct stele_cli_place {
    bool is_there, is_offset;
    bool is_from_end;   /* `value` counts offsets back from the end */
    bool is_epoch_time; /* it was written as @MILLISECONDS */
    int64_t value;
};

struct stele_cli_option {
    const char *name;    /* "-p"; NULL ends a table */
    const char *alias;   /* the other spelling, or NULL */
    const char *synonym; /* the spelling of kcat or Kafka's tools, or NULL */
    const char *value;   /* what stands for the value in a help, NULL for a flag */
    enum stele_cli_kind kind;
    enum stele_cli_repeat repeat;
    size_t at;
    int64_t min, max;
    const char *help;
};

/** --node NODE, for a command that is about one node. The command's client then connects to that node. */
#define STELE_CLI_NODE_OPTION(help_)                                                                                   \
    {                                                                                                                  \
        .name = "--node", .value = "NODE", .kind = STELE_CLI_NODE, .max = INT32_MAX, .help = (help_)                   \
    }

struct stele_cli;

/** The arguments that are no options. What a command parses into begins with it. */
struct stele_cli_words {
    char **items;
    int count;
};

struct stele_cli_command {
    const char *name;      /* "topic create" */
    const char *arguments; /* "TOPIC [TIME...]"; "" for none */
    int words_min, words_max;
    bool only_reads_argument; /* so where an option such as --topic stands for it, a second one replaces the first */
    const char *summary;      /* a line, small letter first, no full stop */
    const char *details;      /* paragraphs, an empty line between two; NULL for none */
    const struct stele_cli_option *options;
    const char
        *required;     /* the options that the synopsis shows without brackets, separated by spaces; run checks them */
    size_t line_bytes; /* of the struct that a line is parsed into; */
    const void *initial; /* what it holds before, NULL for zeros */
    int (*run)(const struct stele_cli *cli, void *line);
};

struct stele_cli_property {
    const char *name, *value;
};

struct stele_cli_given {
    const struct stele_cli_option *option;
    const char *value;
};

/** What holds for every command. */
struct stele_cli {
    const struct stele_cli_command *command;
    const char *bootstrap; /* -b, STELE_BOOTSTRAP or 127.0.0.1:7835 */
    const char *output;    /* "table" or "json" */
    bool is_exact;
    bool wants_help;
    bool has_node;                                                /* --node was given */
    int64_t node_id;                                              /* its number; -1: none */
    struct stele_cli_list property_texts;                         /* of -X */
    const char *profile;                                          /* --profile, or NULL */
    struct stele_cli_property properties[2 * STELE_CLI_LIST_MAX]; /* the profile's, then those of -X */
    size_t property_count, profile_property_count;
    struct stele_cli_given given[STELE_CLI_GIVEN_MAX]; /* the values of the options that are no flags or lists */
    size_t given_count;
    bool runs_again; /* the command runs more than once, for several values of an option */
};

extern const struct stele_cli_command stele_cmd_acl_add;
extern const struct stele_cli_command stele_cmd_acl_explain;
extern const struct stele_cli_command stele_cmd_acl_list;
extern const struct stele_cli_command stele_cmd_acl_remove;
extern const struct stele_cli_command stele_cmd_apply;
extern const struct stele_cli_command stele_cmd_backup_list;
extern const struct stele_cli_command stele_cmd_backup_now;
extern const struct stele_cli_command stele_cmd_backup_restore;
extern const struct stele_cli_command stele_cmd_backup_resume;
extern const struct stele_cli_command stele_cmd_backup_status;
extern const struct stele_cli_command stele_cmd_backup_verify;
extern const struct stele_cli_command stele_cmd_bench_consume;
extern const struct stele_cli_command stele_cmd_bench_end_to_end;
extern const struct stele_cli_command stele_cmd_bench_produce;
extern const struct stele_cli_command stele_cmd_cluster_level;
extern const struct stele_cli_command stele_cmd_cluster_rebalance;
extern const struct stele_cli_command stele_cmd_cluster_status;
extern const struct stele_cli_command stele_cmd_config_describe;
extern const struct stele_cli_command stele_cmd_config_history;
extern const struct stele_cli_command stele_cmd_config_set;
extern const struct stele_cli_command stele_cmd_config_unset;
extern const struct stele_cli_command stele_cmd_consume;
extern const struct stele_cli_command stele_cmd_doctor;
extern const struct stele_cli_command stele_cmd_dump;
extern const struct stele_cli_command stele_cmd_group_delete;
extern const struct stele_cli_command stele_cmd_group_describe;
extern const struct stele_cli_command stele_cmd_group_history;
extern const struct stele_cli_command stele_cmd_group_list;
extern const struct stele_cli_command stele_cmd_group_requeue;
extern const struct stele_cli_command stele_cmd_group_reset_offsets;
extern const struct stele_cli_command stele_cmd_log_explain;
extern const struct stele_cli_command stele_cmd_log_salvage;
extern const struct stele_cli_command stele_cmd_log_stats;
extern const struct stele_cli_command stele_cmd_mirror_alter;
extern const struct stele_cli_command stele_cmd_mirror_create;
extern const struct stele_cli_command stele_cmd_mirror_delete;
extern const struct stele_cli_command stele_cmd_mirror_failover;
extern const struct stele_cli_command stele_cmd_mirror_list;
extern const struct stele_cli_command stele_cmd_mirror_pause;
extern const struct stele_cli_command stele_cmd_mirror_promote;
extern const struct stele_cli_command stele_cmd_mirror_resume;
extern const struct stele_cli_command stele_cmd_mirror_status;
extern const struct stele_cli_command stele_cmd_mirror_truncate;
extern const struct stele_cli_command stele_cmd_mirror_verify;
extern const struct stele_cli_command stele_cmd_node_check_drained;
extern const struct stele_cli_command stele_cmd_node_cordon;
extern const struct stele_cli_command stele_cmd_node_decommission;
extern const struct stele_cli_command stele_cmd_node_replicas;
extern const struct stele_cli_command stele_cmd_node_slowlog;
extern const struct stele_cli_command stele_cmd_node_status;
extern const struct stele_cli_command stele_cmd_node_uncordon;
extern const struct stele_cli_command stele_cmd_node_unregister;
extern const struct stele_cli_command stele_cmd_partition_elect;
extern const struct stele_cli_command stele_cmd_partition_move;
extern const struct stele_cli_command stele_cmd_partition_reassign;
extern const struct stele_cli_command stele_cmd_produce;
extern const struct stele_cli_command stele_cmd_quorum_add;
extern const struct stele_cli_command stele_cmd_quorum_readmit;
extern const struct stele_cli_command stele_cmd_quorum_recover;
extern const struct stele_cli_command stele_cmd_quorum_remove;
extern const struct stele_cli_command stele_cmd_quorum_status;
extern const struct stele_cli_command stele_cmd_quota_delete;
extern const struct stele_cli_command stele_cmd_quota_list;
extern const struct stele_cli_command stele_cmd_quota_set;
extern const struct stele_cli_command stele_cmd_topic_alter;
extern const struct stele_cli_command stele_cmd_topic_create;
extern const struct stele_cli_command stele_cmd_topic_delete;
extern const struct stele_cli_command stele_cmd_topic_describe;
extern const struct stele_cli_command stele_cmd_topic_list;
extern const struct stele_cli_command stele_cmd_topic_offsets;
extern const struct stele_cli_command stele_cmd_topic_trim;
extern const struct stele_cli_command stele_cmd_txn_abort;
extern const struct stele_cli_command stele_cmd_txn_describe;
extern const struct stele_cli_command stele_cmd_txn_list;
extern const struct stele_cli_command stele_cmd_user_check_token;
extern const struct stele_cli_command stele_cmd_user_create;
extern const struct stele_cli_command stele_cmd_user_delete;
extern const struct stele_cli_command stele_cmd_user_list;
extern const struct stele_cli_command stele_cmd_user_set_password;

/** Every command, in the order of a help; NULL ends them. */
extern const struct stele_cli_command *const stele_cli_commands[];
/** The options that every command has; `at` is in struct stele_cli. */
extern const struct stele_cli_option stele_cli_common_options[];

struct stele_cli_exit {
    int code;
    const char *meaning;
};
/** What the exit codes mean; a NULL ends them. */
extern const struct stele_cli_exit stele_cli_exits[];

#endif
