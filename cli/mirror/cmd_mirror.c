/* mirror: create, alter, pause, resume, delete. */
#include "base/err.h"
#include "base/plural.h"
#include "cli/mirror/mirror_line.h"

struct definition {
    struct stele_setting settings[10];
    size_t count;
    char throttle[24], replicas[24];
};

static void add_setting(struct definition *definition, const char *name, const char *value)
{
    if (value != NULL)
        definition->settings[definition->count++] = (struct stele_setting){name, value};
}

static void take_definition(const struct mirror_line *line, struct definition *out_definition)
{
    *out_definition = (struct definition){.count = 0};
    (void)snprintf(out_definition->throttle, sizeof(out_definition->throttle), "%lld", (long long)line->throttle);
    (void)snprintf(out_definition->replicas, sizeof(out_definition->replicas), "%lld", (long long)line->replicas);
    add_setting(out_definition, "bootstrap.servers", line->from);
    add_setting(out_definition, "topics", line->topics);
    add_setting(out_definition, "groups", line->groups);
    add_setting(out_definition, "exclude.topics", line->excluded_topics);
    add_setting(out_definition, "exclude.groups", line->excluded_groups);
    add_setting(out_definition, "client.config", line->source_config);
    add_setting(out_definition, "copy.acls", line->has_acls ? "true" : line->has_no_acls ? "false" : NULL);
    add_setting(out_definition, "throttle.bytes", line->throttle >= 0 ? out_definition->throttle : NULL);
    add_setting(out_definition, "replication.factor", line->replicas >= 0 ? out_definition->replicas : NULL);
}

static void view_topics(const struct mirror_command *command)
{
    static const struct stele_view_column columns[] = {{"name", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition_count", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"replicas", "REPLICAS", STELE_VIEW_COUNT},
                                                       {"state", "STATE", STELE_VIEW_TEXT},
                                                       {"ignored_configs", "CONFIGS NOT COPIED", STELE_VIEW_TEXT},
                                                       {"message", "REASON", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_mirror_command_table(command, "topics", columns);
}

/* create */

/* A topic that exists here already is left alone on purpose, so that is no failure. */
static int say_created(const struct mirror_command *command, const struct stele_mirror_outcome *outcome)
{
    int64_t refused = 0, existing = 0;
    for (size_t i = 0; i < outcome->topic_count; i++) {
        refused += outcome->topics[i]->code != 0;
        existing += outcome->topics[i]->code == STELE_TOPIC_ALREADY_EXISTS;
    }
    const int64_t copied = (int64_t)outcome->topic_count - refused;
    const char *gap = outcome->topic_count > 0 ? "\n" : "";
    view_topics(command);
    if (command->line->is_dry_run)
        stele_mirror_command_say(
            command,
            "%sDry run: the mirror would copy %lld topic%s of cluster %s, and refuse %lld. Nothing "
            "was changed.",
            gap, STELE_COUNTED(copied), outcome->source_cluster_id, (long long)refused);
    else
        stele_mirror_command_say(command,
                                 "%sThe mirror copies %lld topic%s of cluster %s. Follow it with: stele mirror status "
                                 "%s --watch",
                                 gap, STELE_COUNTED(copied), outcome->source_cluster_id, command->name);
    if (refused == 0 || command->line->is_dry_run)
        return STELE_CLI_DONE;
    return stele_cli_fail(command->cli, refused > existing ? STELE_CLI_FAILED : STELE_CLI_DONE,
                          "%s%lld matching topic%s not copied. The mirror exists, and copies each once its cause is "
                          "removed; or leave it out with: stele mirror alter %s --exclude-topics TOPIC",
                          refused > existing ? "" : "warning: ", (long long)refused, refused == 1 ? " is" : "s are",
                          command->name);
}

static int create(struct mirror_command *command)
{
    struct stele_mirror_outcome *outcome = NULL;
    struct definition definition;
    take_definition(command->line, &definition);
    if (command->line->is_fail_back)
        return stele_mirror_fail_back(command, definition.settings);
    const struct stele_result result =
        stele_mirror_create(command->client, command->name, definition.settings,
                            command->line->is_dry_run ? STELE_MIRROR_DRY_RUN : 0, &outcome);
    int status = stele_mirror_command_report(command, &result, outcome);
    if (status == STELE_CLI_DONE)
        status = say_created(command, outcome);
    stele_mirror_outcome_free(outcome);
    return status;
}

static int run_create(const struct stele_cli *cli, void *arg)
{
    const struct mirror_line *line = arg;
    if (line->from_values.count == 0 || line->from_values.items[0][0] == 0)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give the source's Kafka listeners with --from HOST:PORT%s",
                              line->source_config != NULL ? ", one or more of the bootstrap.servers of its file" : "");
    if (line->topic_values.count == 0 || line->topic_values.items[0][0] == 0)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "choose the topics with --topics REGEX; '.*' matches all");
    return stele_mirror_command_run(cli, line, MIRROR_NEEDS_SOURCE | (line->is_fail_back ? MIRROR_ASKS : 0), create);
}

#define DEFINITION_OPTIONS                                                                                             \
    MIRROR_OPTION("--from", "ADDRESSES", STELE_CLI_SET, from_values,                                                   \
                  "the source's Kafka listeners, as HOST:PORT with commas between them"),                              \
        MIRROR_OPTION("--topics", "REGEX", STELE_CLI_SET, topic_values,                                                \
                      "copy these topics: names or patterns, with commas between them"),                               \
        MIRROR_OPTION("--groups", "REGEX", STELE_CLI_SET, group_values,                                                \
                      "copy the offsets of these groups, given as for --topics; '' for none (all)"),                   \
        {.name = "--exclude-topics",                                                                                   \
         .alias = "--exclude",                                                                                         \
         .value = "REGEX",                                                                                             \
         .kind = STELE_CLI_SET,                                                                                        \
         .at = offsetof(struct mirror_line, excluded_topic_values),                                                    \
         .help = "leave out these topics, given as for --topics; '' for none"},                                        \
        MIRROR_OPTION("--exclude-groups", "REGEX", STELE_CLI_SET, excluded_group_values,                               \
                      "leave out these groups, given as for --topics; '' for none"),                                   \
        MIRROR_FLAG("--allow-missing", allows_missing,                                                                 \
                    "has no effect: a name that the source lacks only gets a warning"),                                \
        MIRROR_OPTION("--source-config", "CONFIG", STELE_CLI_TEXT, source_config,                                      \
                      "the name of a client properties file in every node's mirror.config.dir, for TLS and SASL"),     \
        {.name = "--throttle",                                                                                         \
         .value = "BYTES",                                                                                             \
         .kind = STELE_CLI_NUMBER,                                                                                     \
         .at = offsetof(struct mirror_line, throttle),                                                                 \
         .max = INT64_MAX,                                                                                             \
         .help = "the most that each node copies in a second; 0 for no limit (0)"},                                    \
        MIRROR_OPTION("--replicas", "N", STELE_CLI_NUMBER, replicas,                                                   \
                      "the replication factor of new topics (the source's, but at most the number of nodes)"),         \
        MIRROR_FLAG("--acls", has_acls, "also copy the source's ACLs")

static const struct stele_cli_option create_options[] = {
    DEFINITION_OPTIONS,
    MIRROR_FLAG("--fail-back", is_fail_back, "mirror back into the topics from which the source's were once copied"),
    MIRROR_FLAG("--dry-run", is_dry_run, "list what would be copied, refused or given up, and change nothing"),
    MIRROR_FLAG("--yes", is_confirmed, "with --fail-back, do not ask first"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_mirror_create = {
    .name = "mirror create",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "copy topics and group offsets from a Kafka or Stele cluster, with the same offsets",
    .details =
        "The nodes connect to the source, which must be Kafka 3.1 or later, or Stele. They only read it. New "
        "topics and partitions, topic configs and group offsets follow within seconds. A mirrored topic can be "
        "read, and refuses writes until 'stele mirror promote'. A topic that exists here already is refused.\n\n"
        "A name or a pattern that matches nothing at the source gets a warning. If a topic cannot be created, the "
        "mirror copies the others, and the exit code is 1.\n\n"
        "Use --fail-back on the old source after a failover or a promotion between two Stele clusters. It closes "
        "the existing topics for writes, and truncates the records that the new source never got. It lists them "
        "and asks first. If it is interrupted, run it again.",
    .options = create_options,
    .required = "--from --topics",
    MIRROR_COMMAND_FIELDS,
    .run = run_create,
};

/* alter, pause, resume */

static bool changes_topics(const struct mirror_line *line)
{
    return line->topics != NULL || line->excluded_topics != NULL;
}

static int change(struct mirror_command *command, const struct stele_setting *settings, const char *done)
{
    struct stele_mirror_outcome *outcome = NULL;
    const bool is_dry_run = command->line->is_dry_run;
    const struct stele_result result =
        stele_mirror_alter(command->client, command->name, settings, is_dry_run ? STELE_MIRROR_DRY_RUN : 0, &outcome);
    const int status = stele_mirror_command_report(command, &result, outcome);
    if (status == STELE_CLI_DONE && (is_dry_run || changes_topics(command->line)) && !command->line->accepts_gaps)
        view_topics(command);
    if (status == STELE_CLI_DONE && is_dry_run)
        stele_mirror_command_say(command, "Dry run: nothing was changed.");
    else if (status == STELE_CLI_DONE)
        stele_mirror_command_say(command, "%s mirror %s", done, command->name);
    stele_mirror_outcome_free(outcome);
    return status;
}

/* Groups can be chosen without the source, so then only a dry run names their items, and it may fail. */
static int check_groups(struct mirror_command *command, const struct stele_setting *settings)
{
    struct stele_mirror_outcome *plan = NULL;
    const struct stele_result result =
        stele_mirror_alter(command->client, command->name, settings, STELE_MIRROR_DRY_RUN, &plan);
    int status = STELE_CLI_DONE;
    if (result.code == 0)
        stele_mirror_command_warn(command, plan);
    else if (result.code != STELE_BROKER_NOT_AVAILABLE && result.code != STELE_REQUEST_TIMED_OUT &&
             result.code != STELE_INVALID_CONFIG)
        status = stele_mirror_command_report(command, &result, plan);
    else
        (void)stele_cli_fail(command->cli, status, "warning: the groups cannot be checked: %s", result.text);
    stele_mirror_outcome_free(plan);
    return status;
}

static int alter(struct mirror_command *command)
{
    struct definition definition;
    const struct mirror_line *line = command->line;
    take_definition(line, &definition);
    const bool needs_check =
        !line->is_dry_run && !changes_topics(line) && (line->groups != NULL || line->excluded_groups != NULL);
    const int status = needs_check ? check_groups(command, definition.settings) : STELE_CLI_DONE;
    return status == STELE_CLI_DONE ? change(command, definition.settings, "changed") : status;
}

static int run_alter(const struct stele_cli *cli, void *arg)
{
    const struct mirror_line *line = arg;
    struct definition definition;
    const size_t list_values = line->from_values.count + line->topic_values.count + line->group_values.count +
                               line->excluded_topic_values.count + line->excluded_group_values.count;
    take_definition(line, &definition);
    if (line->has_acls && line->has_no_acls)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give either --acls or --no-acls");
    if (definition.count == 0 && list_values == 0)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give at least one option to change");
    return stele_mirror_command_run(cli, line, MIRROR_NEEDS_SOURCE, alter);
}

static const struct stele_cli_option alter_options[] = {
    DEFINITION_OPTIONS,
    MIRROR_FLAG("--no-acls", has_no_acls, "stop copying ACLs; those that were copied stay"),
    MIRROR_FLAG("--dry-run", is_dry_run, "check the change, and do not apply it"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_mirror_alter = {
    .name = "mirror alter",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "change a mirror's addresses, patterns or throttle",
    .details = "What you do not name stays as it is. New addresses must lead to the same cluster. A list replaces the "
               "old one. A topic that is mirrored already stays so if it is excluded or no longer matches, until you "
               "promote or delete it.",
    .options = alter_options,
    MIRROR_COMMAND_FIELDS,
    .run = run_alter,
};

static int pause_mirror(struct mirror_command *command)
{
    static const struct stele_setting settings[] = {{"paused", "true"}, {NULL, NULL}};
    return change(command, settings, "paused");
}

static int run_pause(const struct stele_cli *cli, void *line)
{
    return stele_mirror_command_run(cli, line, 0, pause_mirror);
}

const struct stele_cli_command stele_cmd_mirror_pause = {
    .name = "mirror pause",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "stop copying until 'stele mirror resume'",
    .details = "The topics stay read-only. The source's retention continues, so a long pause can lose records, and one "
               "that is longer than delete.retention.ms can stop compacted partitions.",
    MIRROR_COMMAND_FIELDS,
    .run = run_pause,
};

static int resume(struct mirror_command *command)
{
    static const struct stele_setting settings[] = {{"paused", "false"}, {NULL, NULL}};
    struct stele_mirror_outcome *outcome = NULL;
    int status = STELE_CLI_DONE;
    if (command->line->accepts_gaps) {
        const struct stele_result result =
            stele_mirror_act(command->client, command->name, STELE_MIRROR_DO_ACCEPT_GAPS, command->topics, 0, &outcome);
        status = stele_mirror_command_report(command, &result, outcome);
        stele_mirror_outcome_free(outcome);
    }
    return status == STELE_CLI_DONE ? change(command, settings, "resumed") : status;
}

static int run_resume(const struct stele_cli *cli, void *arg)
{
    const struct mirror_line *line = arg;
    if (line->topic_values.count > 0 && !line->accepts_gaps)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "--topics needs --accept-gaps; a mirror is resumed as a whole");
    return stele_mirror_command_run(cli, line, MIRROR_SELECTS_TOPICS, resume);
}

static const struct stele_cli_option resume_options[] = {
    MIRROR_FLAG("--accept-gaps", accepts_gaps, "also continue the partitions that may have missed tombstones"),
    MIRROR_TOPICS_OPTION,
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_mirror_resume = {
    .name = "mirror resume",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "continue a paused mirror",
    .details = "A compacted partition stops if the source may have removed tombstones that were not copied. With "
               "--accept-gaps it continues, and may keep keys that the source has deleted. To get an exact copy "
               "instead, delete the topic here: the mirror then copies it anew.",
    .options = resume_options,
    MIRROR_COMMAND_FIELDS,
    .run = run_resume,
};

/* delete */

static int delete_mirror(struct mirror_command *command)
{
    const struct stele_result result = stele_mirror_delete(command->client, command->name);
    if (result.code != 0)
        return stele_cli_report(command->cli, &result);
    stele_document_text(&command->document, command->document.root, "deleted", command->name);
    stele_mirror_command_say(command, "deleted mirror %s; its topics stay", command->name);
    return STELE_CLI_DONE;
}

static int run_delete(const struct stele_cli *cli, void *line)
{
    return stele_mirror_command_run(cli, line, 0, delete_mirror);
}

const struct stele_cli_command stele_cmd_mirror_delete = {
    .name = "mirror delete",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "delete a mirror whose topics are promoted or deleted",
    .details = "It deletes no topic, offset or ACL. To give up a migration, pause the mirror, delete its topics here, "
               "and then delete it.",
    MIRROR_COMMAND_FIELDS,
    .run = run_delete,
};
