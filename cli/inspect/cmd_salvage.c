/* log salvage: builds one valid log from several damaged directories of a partition. */
#include "cli/common/document.h"
#include "cli/common/format.h"
#include "cli/common/options.h"
#include "cli/common/progress.h"
#include "cli/inspect/journal_check.h"
#include "host/disk/vfs_posix.h"
#include "host/system/heap.h"
#include "host/system/loop.h"
#include "storage/files/log_state.h"
#include "storage/inspect/salvage.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

struct line {
    struct stele_cli_words words;
    const char *output;
    bool is_dry_run;
};

struct command {
    const struct stele_cli *cli;
    const struct line *line;
    char paths[STELE_CLI_LIST_MAX + 1][STELE_PATH_BYTES]; /* the inputs and the output, resolved */
    struct stele_document document;
    cJSON *copied, *missing, *left_out, *ignored;
    struct stele_progress progress;
};

static void add_range(void *arg, const struct stele_salvage_range *range)
{
    struct command *command = arg;
    struct stele_document *document = &command->document;
    cJSON *list = range->kind == STELE_SALVAGE_COPIED    ? command->copied
                  : range->kind == STELE_SALVAGE_MISSING ? command->missing
                                                         : command->left_out;
    cJSON *row = stele_document_row(document, list);
    stele_document_number(document, row, "first_offset", range->first_offset);
    stele_document_number(document, row, "last_offset", range->last_offset);
    if (range->dir != NULL)
        stele_document_text(document, row, "directory", range->dir);
    if (list == command->left_out)
        stele_document_text(document, row, "reason", range->kind == STELE_SALVAGE_DIVERGED ? "diverged" : "stale");
}

static void show_progress(void *arg, const char *dir, int64_t bytes_read)
{
    struct command *command = arg;
    char size[STELE_FORMAT_BYTES];
    if (!stele_progress_is_due(&command->progress))
        return;
    stele_format_size(bytes_read, size);
    stele_progress_show(&command->progress, "%s read; in %s", size, dir);
}

static void add_ignored(void *arg, const char *dir, enum stele_salvage_ignored what)
{
    static const struct {
        const char *reason, *cause, *advice;
    } texts[] = {
        [STELE_SALVAGE_FOREIGN_STATE] = {"foreign_state",
                                         "/" STELE_LOG_STATE_FILE
                                         " belongs to another partition or to an earlier topic, and is ignored",
                                         "add another replica, or check the log start and end offsets"},
        [STELE_SALVAGE_FOREIGN_MANIFEST] =
            {"foreign_manifest",
             " has another topic id in the manifest beside it, so the manifest and the checkpoints are ignored",
             "copy those files from the same node again"},
        [STELE_SALVAGE_CONFLICTING_IDS] =
            {"conflicting_ids",
             "/" STELE_LOG_STATE_FILE
             " and the manifest have different topic ids, so both and the checkpoints are ignored",
             "add the partition.metadata of any replica"},
    };
    struct command *command = arg;
    cJSON *row = stele_document_row(&command->document, command->ignored);
    stele_document_text(&command->document, row, "directory", dir);
    stele_document_text(&command->document, row, "reason", texts[what].reason);
    stele_progress_wipe(&command->progress);
    stele_format_line(stderr,
                      "stele log salvage: warning: %s%s. The segments are used, but trimmed records may return and a "
                      "lost tail may go unreported; %s",
                      dir, texts[what].cause, texts[what].advice);
}

static void view_ranges(const cJSON *list, const char *title)
{
    static const struct stele_view_column columns[] = {{"first_offset", "FIRST OFFSET", STELE_VIEW_COUNT},
                                                       {"last_offset", "LAST OFFSET", STELE_VIEW_COUNT},
                                                       {"directory", "DIRECTORY", STELE_VIEW_TEXT},
                                                       {"reason", "REASON", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    if (cJSON_GetArraySize(list) == 0)
        return;
    printf("\n%s\n", title);
    stele_view_table(stdout, list, columns, true);
}

static void view(const struct command *command, const struct stele_salvage_report *report)
{
    static const struct stele_view_column fields[] = {{"output", "written to", STELE_VIEW_TEXT},
                                                      {"log_start_offset", "log start offset", STELE_VIEW_TEXT},
                                                      {"log_end_offset", "log end offset", STELE_VIEW_TEXT},
                                                      {"high_watermark", "high watermark", STELE_VIEW_TEXT},
                                                      {"missing_offsets", "missing offsets", STELE_VIEW_TEXT},
                                                      {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_fields(stdout, command->document.root, fields, true);
    view_ranges(command->copied, "Copied");
    view_ranges(command->left_out, "Left out (diverged: not provably of this log's history; stale: compacted "
                                   "differently, so a deleted key could return)");
    view_ranges(command->missing, "Missing (consumers will skip these offsets)");
    if (report->missing_offsets > 0 && report->is_compacted)
        puts("\nA key whose latest record or tombstone is missing has its previous value again, or none.");
    if (report->aborted_txns > 0)
        printf("\nTransactions that were open at missing offsets are aborted: %lld. They may have been committed.\n",
               (long long)report->aborted_txns);
    if (report->undecided_txns > 0)
        printf("\nTransactions that were open at missing offsets and could not be aborted: %lld. Each ends with its "
               "producer's next marker, so read_committed consumers may read aborted records. To prevent that, delete "
               "the records before the gap with 'stele topic trim'.\n",
               (long long)report->undecided_txns);
    if (report->high_watermark >= 0 && report->high_watermark < report->end_offset)
        puts("\nThe records from the high watermark on are kept, although they may never have been acknowledged.");
}

static int salvage(struct command *command, struct stele_env *env)
{
    struct stele_document *document = &command->document;
    const int count = command->line->words.count;
    const char *inputs[STELE_CLI_LIST_MAX];
    const struct stele_salvage_options options = {.inputs = inputs,
                                                  .input_count = count,
                                                  .output = command->line->is_dry_run ? NULL : command->paths[count],
                                                  .found = add_range,
                                                  .progress = show_progress,
                                                  .ignored = add_ignored,
                                                  .arg = command};
    struct stele_salvage_report report;
    struct stele_error error;
    for (int i = 0; i < count; i++) {
        inputs[i] = command->paths[i];
        if (stele_cli_needs_journal(env, "log salvage", inputs[i]))
            return stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                  "nothing was salvaged; to give up the journal's records, salvage a copy of %.300s",
                                  inputs[i]);
    }
    command->copied = stele_document_list(document, document->root, "copied");
    command->missing = stele_document_list(document, document->root, "missing");
    command->left_out = stele_document_list(document, document->root, "left_out");
    command->ignored = stele_document_list(document, document->root, "ignored");
    stele_progress_init(&command->progress);
    const enum stele_err err = stele_salvage(env, &options, &report, &error);
    stele_progress_end(&command->progress);
    if (err != STELE_OK)
        return stele_cli_fail(command->cli, stele_cli_exit_of((int)err), "%s", error.text);
    stele_document_text(document, document->root, "output", options.output);
    stele_document_number(document, document->root, "log_start_offset", report.start_offset);
    stele_document_number(document, document->root, "log_end_offset", report.end_offset);
    stele_document_known(document, document->root, "high_watermark", report.high_watermark);
    stele_document_number(document, document->root, "missing_offsets", report.missing_offsets);
    stele_document_number(document, document->root, "aborted_transactions", report.aborted_txns);
    stele_document_number(document, document->root, "undecided_transactions", report.undecided_txns);
    const bool has_left_out = cJSON_GetArraySize(command->left_out) > 0;
    const bool has_ignored = cJSON_GetArraySize(command->ignored) > 0;
    int status = report.missing_offsets > 0 || has_left_out || has_ignored ? STELE_CLI_WARNINGS : STELE_CLI_DONE;
    if (!stele_document_print(document, command->cli, &status))
        view(command, &report);
    (void)fflush(stdout);
    if (has_left_out)
        stele_format_line(
            stderr,
            "stele log salvage: warning: records are left out, and may have been acknowledged. Keep their directories: "
            "read the segments with 'stele dump --print-records', and produce again what you need");
    return status;
}

static int resolve(const struct stele_cli *cli, const char *path, char out_path[STELE_PATH_BYTES])
{
    if (realpath(path, out_path) != NULL)
        return STELE_CLI_DONE;
    return stele_cli_fail(cli, errno == ENOENT ? STELE_CLI_MISSING : STELE_CLI_FAILED, "%.300s: %s", path,
                          strerror(errno));
}

/* The lock and the checkpoints of an input are beside the directory itself, not beside a link to it. */
static int resolve_paths(struct command *command)
{
    const struct line *line = command->line;
    char parent[STELE_PATH_BYTES], name[STELE_PATH_BYTES], resolved[STELE_PATH_BYTES];
    int status = STELE_CLI_DONE;
    for (int i = 0; i < line->words.count && status == STELE_CLI_DONE; i++)
        status = resolve(command->cli, line->words.items[i], command->paths[i]);
    if (status != STELE_CLI_DONE || line->is_dry_run)
        return status;
    (void)snprintf(parent, sizeof(parent), "%s", line->output);
    memcpy(name, parent, sizeof(name));
    status = resolve(command->cli, dirname(parent), resolved);
    if (status == STELE_CLI_DONE &&
        stele_path_join(command->paths[line->words.count], resolved, basename(name)) != STELE_OK)
        return stele_cli_fail(command->cli, STELE_CLI_USAGE, "--to: the path is too long");
    return status;
}

static void say_io_error(void *arg, const char *verb, const char *path, int number)
{
    struct command *command = arg;
    if (number == EIO && strcmp(verb, "read") == 0)
        return; /* an unreadable sector is what this command is for */
    stele_progress_wipe(&command->progress);
    stele_format_line(stderr, "stele log salvage: cannot %s %s: %s", verb, path, strerror(number));
}

static int run(const struct stele_cli *cli, void *arg)
{
    const struct line *line = arg;
    struct stele_mem mem;
    if (line->output == NULL && !line->is_dry_run)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "name the new directory with --to, or add --dry-run");
    stele_mem_init(&mem, stele_heap_source(), 0);
    struct command *command = calloc(1, sizeof(*command));
    struct stele_vfs *vfs = stele_vfs_posix_new(&mem);
    struct stele_loop *loop =
        vfs != NULL ? stele_loop_new(&(struct stele_loop_options){.mem = &mem, .vfs = vfs}) : NULL;
    int status = STELE_CLI_FAILED;
    if (command == NULL || loop == NULL) {
        (void)stele_cli_fail(cli, status, "out of memory");
    } else {
        command->cli = cli;
        command->line = line;
        stele_vfs_posix_on_error(vfs, say_io_error, command);
        stele_document_init(&command->document);
        status = resolve_paths(command);
        status = status == STELE_CLI_DONE ? salvage(command, stele_loop_env(loop)) : status;
        stele_document_deinit(&command->document);
    }
    stele_loop_free(loop);
    stele_vfs_posix_free(vfs);
    free(command);
    return status;
}

static const struct stele_cli_option options[] = {
    {.name = "--to",
     .value = "DIR",
     .kind = STELE_CLI_TEXT,
     .repeat = STELE_CLI_REPEAT_REFUSED,
     .at = offsetof(struct line, output),
     .help = "the partition directory to create; --dry-run needs none"},
    {.name = "--dry-run",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, is_dry_run),
     .help = "list what would be copied and what is missing, and write nothing"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_log_salvage = {
    .name = "log salvage",
    .arguments = "DIR...",
    .words_min = 1,
    .words_max = STELE_CLI_LIST_MAX,
    .summary = "build one valid log from several damaged copies of a partition",
    .details = "Each DIR is the partition's directory on a stopped node, a copy of it, or a backup. Their valid "
               "batches, including those of set-aside segments, are appended to a new log; no DIR is changed. If the "
               "copies diverge, it keeps the history with the highest leader epoch and lists what it leaves out. It "
               "reads the offset checkpoints beside each DIR if they are there.\n\n"
               "It exits with 0 if the new log is complete, and with 6 if it was written but offsets are missing, "
               "records are left out, or another partition's files were ignored. Consumers skip missing offsets. "
               "'stele doctor' prints the whole procedure for a partition without an intact replica.",
    .options = options,
    .required = "--to",
    .line_bytes = sizeof(struct line),
    .run = run,
};
