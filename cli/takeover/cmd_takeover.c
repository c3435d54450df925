#include "cli/takeover/cmd_takeover.h"

#include "base/settings_scope.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "cli/takeover/posix_host.h"
#include "host/config/config.h"
#include "host/disk/dir_list.h"
#include "host/disk/vfs_posix.h"
#include "host/system/heap.h"
#include "host/system/loop.h"
#include "node/core/login_config.h"
#include "node/core/placeholder.h"
#include "node/core/settings.h"
#include "takeover/file_settings.h"
#include "takeover/run.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DIRS_MAX = 64, PLAN_BYTES_MAX = 1 << 30 };

struct line {
    struct stele_cli_words words;
    struct stele_cli_list configs;
    const char *config, *plan_path;
    bool is_dry_run, is_confirmed, leaves_out;
};

struct command {
    const struct stele_cli *cli;
    const struct line *line;
    struct stele_takeover run;
    struct stele_takeover_node node;
    const char *dirs[DIRS_MAX];
    bool checks_config;      /* steled must accept it */
    const char *config_path; /* the one that is being read */
    const char *done, *idle; /* what to say after a change, and if none was needed */
    struct stele_document document;
    cJSON *findings;
    int status; /* of the question */
};

static const char *word_of(const struct command *command)
{
    return command->cli->command->name + strlen("takeover ");
}

static void report(void *arg, enum stele_takeover_finding kind, const char *text)
{
    static const char *const words[] = {[STELE_TAKEOVER_KEPT] = "kept",
                                        [STELE_TAKEOVER_NOTE] = "note",
                                        [STELE_TAKEOVER_LEFT_OUT] = "left out",
                                        [STELE_TAKEOVER_REFUSED] = "refused"};
    struct command *command = arg;
    char printable[2048] = "";
    cJSON *row = stele_document_row(&command->document, command->findings);
    stele_document_text(&command->document, row, "kind", words[kind]);
    stele_document_text(&command->document, row, "text", text);
    if (stele_cli_is_json(command->cli))
        return;
    (void)stele_view_cell(row, &(struct stele_view_column){"text", "", STELE_VIEW_TEXT}, true, printable,
                          sizeof(printable));
    const bool deletes = kind == STELE_TAKEOVER_LEFT_OUT && (command->cli->command == &stele_cmd_takeover_undo ||
                                                             command->cli->command == &stele_cmd_takeover_finish);
    (void)printf("%-9s %s\n", deletes ? "deletes" : words[kind], printable);
}

static bool confirm(void *arg)
{
    struct command *command = arg;
    (void)fflush(stdout);
    command->idle = "Nothing was changed.";
    if (!command->line->is_dry_run && !command->line->is_confirmed)
        command->status = stele_cli_confirm(command->cli, word_of(command));
    return !command->line->is_dry_run && command->status == STELE_CLI_DONE;
}

static void report_setting(void *arg, enum stele_trace_level level, const char *text)
{
    struct command *command = arg;
    if (command->checks_config)
        stele_takeover_report(&command->run, level == STELE_LEVEL_ERROR ? STELE_TAKEOVER_REFUSED : STELE_TAKEOVER_NOTE,
                              "%s%s%s",
                              stele_takeover_starts_with(text, command->config_path) ? "" : command->config_path,
                              stele_takeover_starts_with(text, command->config_path) ? "" : ": ", text);
}

static void take_node(struct command *command, const struct stele_settings *settings)
{
    struct stele_takeover_node *node = &command->node;
    const char *at = stele_settings_text(settings, "log.dirs");
    char path[PATH_MAX];
    *node = (struct stele_takeover_node){.node_id = (int32_t)stele_settings_int(settings, "node.id"),
                                         .dirs = command->dirs};
    node->advertised_id =
        stele_takeover_text(&command->run, "%s", stele_settings_text(settings, "advertised.cluster.id"));
    stele_takeover_read_settings(node, settings);
    if (stele_peer_list_parse(stele_settings_text(settings, "peers"), &node->peers, NULL) != STELE_OK)
        node->peers.count = 0;
    while (node->dir_count < DIRS_MAX && stele_dir_list_next(&at, path))
        command->dirs[node->dir_count++] = stele_takeover_text(&command->run, "%s", path);
    if (!stele_settings_is_set(settings, "log.dirs") || stele_dir_list_next(&at, path))
        takeover_refuse(&command->run, "%s cannot be read, or does not set log.dirs to 1 to %d directories",
                        command->config_path, DIRS_MAX);
}

static void report_mechanisms(struct command *command, const struct stele_settings *settings,
                              const struct stele_listener *listener)
{
    static const char enabled[] = "sasl.enabled.mechanisms";
    struct stele_takeover *run = &command->run;
    const struct stele_settings *own = stele_settings_for(settings, listener->name, enabled);
    if (!stele_settings_is_set(own, enabled)) {
        stele_takeover_report(run, STELE_TAKEOVER_NOTE,
                              "%s: listener %s offers SCRAM, and PLAIN only over TLS. Kafka's default is GSSAPI, which "
                              "Stele lacks: set %s",
                              command->config_path, listener->name, enabled);
        return;
    }
    stele_takeover_report(run, STELE_TAKEOVER_KEPT, "%s: listener %s offers %s", command->config_path, listener->name,
                          stele_settings_text(own, enabled));
    if ((stele_listener_mechanisms(settings, listener) & 1u << STELE_SASL_PLAIN) != 0 &&
        stele_mechanism_settings(settings, listener, STELE_SASL_PLAIN, STELE_PLAIN_USERS_SETTING) == settings)
        stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT,
                              "the PLAIN users of a JAAS file, who cannot log in: move them into a JAAS line for "
                              "listener %s in %s. Without one it accepts the SCRAM users and those of "
                              "sasl.credentials.file",
                              listener->name, command->config_path);
}

/* steled only warns, because release 0.6 started with such a line. */
static void refuse_placeholders(struct command *command, const struct stele_settings *settings,
                                const struct stele_listener *listener)
{
    struct stele_credentials line;
    const char *at =
        stele_settings_text(stele_mechanism_settings(settings, listener, STELE_SASL_PLAIN, STELE_PLAIN_USERS_SETTING),
                            STELE_PLAIN_USERS_SETTING);
    for (; *at != 0; at += *at == '\n') {
        const size_t bytes = strcspn(at, "\n");
        if (stele_credentials_line(at, bytes, &line) == NULL && line.user[0] != 0 &&
            stele_has_placeholder(line.password))
            takeover_refuse(&command->run,
                            "%s: user %s of listener %s could not log in: write its password in place of ${...}",
                            command->config_path, line.user, listener->name);
        at += bytes;
    }
    stele_wipe(&line, sizeof(line));
}

static void report_listeners(struct command *command, const struct stele_settings *settings)
{
    struct stele_listeners listeners;
    if (!command->checks_config || stele_listeners_read(settings, &listeners, NULL) != STELE_OK)
        return;
    for (int i = 0; i < listeners.count; i++) {
        if (!listeners.items[i].has_sasl)
            continue;
        report_mechanisms(command, settings, &listeners.items[i]);
        refuse_placeholders(command, settings, &listeners.items[i]);
    }
}

/* As steled reads it. */
static void read_config(struct command *command, const char *path)
{
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    struct stele_node_config config = {.settings = stele_settings_new(command->run.env->mem, rows, count),
                                       .report = report_setting,
                                       .arg = command,
                                       .is_check = true};
    command->config_path = path;
    if (stele_takeover_check(&command->run, config.settings != NULL ? STELE_OK : STELE_NO_MEMORY, "read", path)) {
        stele_config_read_file(&config, command->run.env->mem, path);
        stele_config_read_environment(&config, environ);
        stele_config_finish(&config);
        take_node(command, config.settings);
        report_listeners(command, config.settings);
    }
    stele_settings_free(config.settings);
}

/* The node could not write to files that another user creates. */
static bool read_node(struct command *command)
{
    struct stat found;
    read_config(command, command->line->config);
    for (int i = 0; i < command->node.dir_count; i++) {
        const char *dir = command->dirs[i];
        const char *lock = stele_takeover_text(&command->run, "%s/.lock", dir);
        if ((stat(lock, &found) == 0 || stat(dir, &found) == 0) && found.st_uid != geteuid())
            takeover_refuse(&command->run, "%s belongs to user %d: run this command as that user", dir,
                            (int)found.st_uid);
    }
    return stele_takeover_is_ok(&command->run);
}

static void run_plan(struct command *command)
{
    const struct line *line = command->line;
    struct stele_takeover *run = &command->run;
    struct stele_takeover_node *nodes = stele_takeover_alloc(run, line->configs.count, sizeof(*nodes));
    if (nodes == NULL)
        return;
    command->checks_config = true;
    for (size_t i = 0; i < line->configs.count; i++) {
        read_config(command, line->configs.items[i]);
        nodes[i] = command->node;
    }
    const int config_refusals = run->refusals; /* they do not hide the other findings */
    run->refusals = 0;
    const struct stele_takeover_bytes plan =
        stele_takeover_plan(run, (const char *const *)line->words.items, line->words.count, nodes,
                            (int)line->configs.count, line->plan_path != NULL);
    run->refusals += config_refusals;
    if (!stele_takeover_is_ok(run))
        return;
    const char *way = run->plans_return ? "to give Stele's disks back to Kafka" : "to take over Kafka's disks";
    const char *next = run->plans_return ? "give-back" : "apply";
    stele_document_text(&command->document, command->document.root, "plan_for", next);
    command->idle =
        stele_takeover_text(run, "The check passed. To write a plan %s, stop all nodes and add --to FILE.", way);
    command->done = stele_takeover_text(
        run,
        "The plan %s is written, for stele takeover %s.\n"
        "Copy it to every node; it holds password verifiers.%s",
        way, next,
        run->plans_return ? "" : "\nA plan for give-back needs new copies, from Stele's stopped controllers.");
    if (line->plan_path == NULL)
        return;
    const int number = stele_cli_takeover_save(line->plan_path, plan);
    run->has_changed = number == 0;
    if (number != 0)
        (void)stele_error_set(&run->error, STELE_IO, "cannot write %.300s: %s", line->plan_path, strerror(number));
}

static void run_with_plan(struct command *command,
                          void (*work)(struct stele_takeover *, const struct stele_takeover_node *,
                                       struct stele_takeover_bytes))
{
    struct stele_env *env = command->run.env;
    const char *path = command->line->words.items[0];
    uint8_t *bytes = NULL;
    size_t count = 0;
    const enum stele_err err =
        stele_vfs_read_whole(env->vfs, env->mem, STELE_MEM_METADATA, path, PLAN_BYTES_MAX, &bytes, &count);
    if (err == STELE_NOT_FOUND)
        (void)stele_error_set(
            &command->run.error, err,
            "there is no plan %.300s: write it with stele takeover plan --to, and copy it to this node", path);
    if (stele_takeover_check(&command->run, err, "read", path) && read_node(command))
        work(&command->run, &command->node, (struct stele_takeover_bytes){bytes, count});
    stele_mem_free(env->mem, bytes);
}

static void run_command(struct command *command)
{
    const struct stele_cli_command *which = command->cli->command;
    command->idle = "This was already done. Nothing was changed.";
    if (which == &stele_cmd_takeover_plan) {
        run_plan(command);
    } else if (which == &stele_cmd_takeover_apply && command->line->words.count == 0) {
        command->checks_config = true;
        command->idle = "The check passed. Nothing was changed.";
        if (read_node(command))
            stele_takeover_rehearse(&command->run, &command->node);
    } else if (which == &stele_cmd_takeover_apply) {
        command->checks_config = true;
        command->done = "This node is taken over. When all nodes are, start steled with the same --config.";
        run_with_plan(command, stele_takeover_apply);
    } else if (which == &stele_cmd_takeover_give_back) {
        command->done = "This node is given back. When all nodes are, start Kafka.";
        run_with_plan(command, stele_takeover_give_back);
    } else if (which == &stele_cmd_takeover_undo) {
        command->done = "Kafka's files are back. When that holds for all nodes, start Kafka.";
        if (read_node(command))
            stele_takeover_undo(&command->run, &command->node);
    } else {
        command->done = "Kafka's files are deleted.";
        if (read_node(command))
            stele_takeover_finish(&command->run, &command->node);
    }
}

static int run_in(struct command *command, struct stele_env *env)
{
    const struct stele_cli *cli = command->cli;
    struct stele_takeover *run = &command->run;
    struct stele_takeover_host host = {.arg = command, .report = report, .confirm = confirm};
    stele_cli_takeover_host(&host, env->vfs);
    stele_takeover_init(run, env, &host);
    run->leaves_out = command->line->leaves_out;
    stele_document_init(&command->document);
    command->findings = stele_document_list(&command->document, command->document.root, "findings");
    run_command(command);
    (void)fflush(stdout);
    int status = command->status;
    if (stele_takeover_has_failed(run))
        status = stele_cli_fail(cli, run->error.err == STELE_NOT_FOUND ? STELE_CLI_MISSING : STELE_CLI_FAILED, "%s",
                                run->error.text);
    else if (run->refusals > 0)
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "refused; nothing was changed");
    stele_document_flag(&command->document, command->document.root, "changed", run->has_changed);
    if (!stele_document_print(&command->document, cli, &status) && status == STELE_CLI_DONE)
        (void)puts(run->has_changed ? command->done : command->idle);
    stele_document_deinit(&command->document);
    stele_takeover_deinit(run);
    return status;
}

static int run(const struct stele_cli *cli, void *parsed)
{
    const struct line *line = parsed;
    struct command command = {.cli = cli, .line = line};
    struct stele_mem mem;
    if (cli->command != &stele_cmd_takeover_plan && line->config == NULL)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "name the node's server.properties with --config");
    if (cli->command == &stele_cmd_takeover_apply && line->words.count == 0 && !line->is_dry_run)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "name the plan, or add --dry-run to check a running Kafka");
    if (line->config != NULL && stele_cli_is_json(cli) && !line->is_dry_run && !line->is_confirmed)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "JSON output cannot ask first: add --dry-run or --yes");
    stele_mem_init(&mem, stele_heap_source(), 0);
    struct stele_vfs *vfs = stele_vfs_posix_new(&mem);
    struct stele_loop *loop =
        vfs != NULL ? stele_loop_new(&(struct stele_loop_options){.mem = &mem, .vfs = vfs}) : NULL;
    const int status =
        loop != NULL ? run_in(&command, stele_loop_env(loop)) : stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    stele_loop_free(loop);
    stele_vfs_posix_free(vfs);
    return status;
}

static const struct stele_cli_option plan_options[] = {
    {.name = "--to",
     .value = "FILE",
     .kind = STELE_CLI_TEXT,
     .repeat = STELE_CLI_REPEAT_REFUSED,
     .at = offsetof(struct line, plan_path),
     .help = "write the plan; without it, only check"},
    {.name = "--config",
     .value = "FILE",
     .kind = STELE_CLI_SET,
     .at = offsetof(struct line, configs),
     .help = "check a node's server.properties too, and keep a broker's defaults for topics"},
    {.name = "--leave-out",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, leaves_out),
     .help = "accept the loss of what is listed as left out"},
    {.name = NULL},
};

/* Only apply has the first. */
static const struct stele_cli_option node_options[] = {
    {.name = "--leave-out",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, leaves_out),
     .help = "accept the loss of what is listed as left out"},
    {.name = "--config",
     .value = "FILE",
     .kind = STELE_CLI_TEXT,
     .repeat = STELE_CLI_REPEAT_REFUSED,
     .at = offsetof(struct line, config),
     .help = "the node's server.properties"},
    {.name = "--dry-run",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, is_dry_run),
     .help = "check, print the findings and change nothing"},
    {.name = "--yes", .kind = STELE_CLI_FLAG, .at = offsetof(struct line, is_confirmed), .help = "do not ask first"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_takeover_plan = {
    .name = "takeover plan",
    .arguments = "DIR...",
    .words_min = 1,
    .words_max = DIRS_MAX,
    .summary = "plan to start on a stopped Kafka's disks, or to give them back",
    .details = "Each DIR holds meta.properties and __cluster_metadata-0 of a controller, or a copy of them. Name all "
               "controllers, or at least a majority. It lists what is kept, left out or refused, and changes nothing. "
               "Kafka's directories give a plan for apply, and Stele's one for give-back.\n\n"
               "Without --to it is a check, for which one running controller is enough.",
    .options = plan_options,
    .line_bytes = sizeof(struct line),
    .run = run,
};

const struct stele_cli_command stele_cmd_takeover_apply = {
    .name = "takeover apply",
    .arguments = "[PLAN]",
    .words_max = 1,
    .summary = "turn a stopped Kafka node's directories into Stele's",
    .details = "Run it on every node with the same plan. Kafka's files move unchanged into kafka-before in each log "
               "directory, and Stele gets hard links to them. If it is interrupted, run it again or undo it.\n\n"
               "With --dry-run and without PLAN, it checks a node on which Kafka may still be running.",
    .options = node_options,
    .required = "--config",
    .line_bytes = sizeof(struct line),
    .run = run,
};

const struct stele_cli_command stele_cmd_takeover_undo = {
    .name = "takeover undo",
    .arguments = "",
    .summary = "put Kafka's files back, and lose what was written since",
    .details = "Run it on every stopped node. It lists what is lost before it asks. To keep the new records, use "
               "give-back. If it is interrupted, run it again.",
    .options = node_options + 1,
    .required = "--config",
    .line_bytes = sizeof(struct line),
    .run = run,
};

const struct stele_cli_command stele_cmd_takeover_give_back = {
    .name = "takeover give-back",
    .arguments = "PLAN",
    .words_min = 1,
    .words_max = 1,
    .summary = "return a node to Kafka, with what was written since",
    .details = "Stop all nodes cleanly, and make a new plan from their directories with stele takeover plan. Run "
               "this with --dry-run on every node first, because it cannot be undone: it deletes kafka-before. If it "
               "is interrupted, run it again.",
    .options = node_options + 1,
    .required = "--config",
    .line_bytes = sizeof(struct line),
    .run = run,
};

const struct stele_cli_command stele_cmd_takeover_finish = {
    .name = "takeover finish",
    .arguments = "",
    .summary = "stay on Stele, and delete Kafka's files",
    .details = "Run it on every node, which may be running. It deletes kafka-before, so that retention frees disk "
               "space again. Afterwards undo and give-back are no longer possible.",
    .options = node_options + 1,
    .required = "--config",
    .line_bytes = sizeof(struct line),
    .run = run,
};
