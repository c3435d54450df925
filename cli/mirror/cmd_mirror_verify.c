/* mirror verify. */
#include "cli/common/format.h"
#include "cli/common/progress.h"
#include "cli/mirror/mirror_line.h"
#include "json/mirrors.h"

enum { SHOWN_MAX = 50 };

static void show_progress(void *arg, const struct stele_mirror_verdict *so_far)
{
    char size[STELE_FORMAT_BYTES];
    if (!stele_progress_is_due(arg))
        return;
    stele_format_size(so_far->bytes, size);
    stele_progress_show(arg, "compared %s; %lld partitions done, %zu differences", size,
                        (long long)so_far->partition_count, so_far->difference_count);
}

static void say_difference(const struct mirror_command *command, const struct stele_mirror_difference *difference)
{
    char partition[16] = "", offset[32] = "";
    if (difference->partition >= 0)
        (void)snprintf(partition, sizeof(partition), "/%d", (int)difference->partition);
    if (difference->offset >= 0)
        (void)snprintf(offset, sizeof(offset), " at offset %lld", (long long)difference->offset);
    const bool has_topic = difference->topic[0] != 0;
    if (difference->group_id != NULL)
        stele_mirror_command_say(command, "group %s%s%s%s: %s", difference->group_id, has_topic ? " in " : "",
                                 difference->topic, partition, difference->text);
    else
        stele_mirror_command_say(command, "%s%s%s%s%s", difference->topic, partition, offset, has_topic ? ": " : "",
                                 difference->text);
}

static void say_count(const struct mirror_command *command, int64_t count, const char *what)
{
    if (count > 0)
        stele_mirror_command_say(command, "  %s: %lld", what, (long long)count);
}

static void say_verdict(const struct mirror_command *command, const struct stele_mirror_verdict *verdict)
{
    char size[STELE_FORMAT_BYTES];
    for (size_t i = 0; i < verdict->difference_count && i < SHOWN_MAX; i++)
        say_difference(command, verdict->differences[i]);
    if (verdict->difference_count > SHOWN_MAX)
        stele_mirror_command_say(command, "and %zu more; -o json lists all", verdict->difference_count - SHOWN_MAX);
    stele_format_size(verdict->bytes, size);
    stele_mirror_command_say(command, "%sCompared %lld batch%s (%s) in %lld partition%s, and %lld group offset%s.",
                             verdict->difference_count > 0 ? "\n" : "", (long long)verdict->batch_count,
                             verdict->batch_count == 1 ? "" : "es", size, (long long)verdict->partition_count,
                             stele_mirror_plural(verdict->partition_count), (long long)verdict->group_offset_count,
                             stele_mirror_plural(verdict->group_offset_count));
    say_count(command, verdict->compacted_records, "records that only one side has compacted away");
    say_count(command, verdict->expired_offsets, "offsets below one side's log start, not compared");
    say_count(command, verdict->newer_offsets, "offsets that the source got meanwhile, not compared");
    say_count(command, verdict->moved_offsets, "group offsets that have advanced on this cluster");
    if (verdict->difference_count == 0)
        stele_mirror_command_say(command, "%s",
                                 verdict->newer_offsets > 0
                                     ? "The copy agrees with the source as it was at the start. The source still grows."
                                     : "The copy agrees with the source.");
}

static int verify(struct mirror_command *command)
{
    struct stele_mirror_verdict *verdict = NULL;
    struct stele_progress progress;
    stele_progress_init(&progress);
    const struct stele_result result = stele_mirror_verify(command->client, command->name, command->topics,
                                                           (int)stele_min_i64(command->line->wait_s * 1000, INT32_MAX),
                                                           show_progress, &progress, &verdict);
    stele_progress_end(&progress);
    if (verdict == NULL)
        return stele_mirror_command_fail(command, &result);
    const size_t count = verdict->difference_count;
    stele_json_mirror_verdict(&command->document, command->document.root, verdict);
    say_verdict(command, verdict);
    stele_mirror_verdict_free(verdict);
    return count == 0 ? STELE_CLI_DONE
                      : stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                       "the copy is not verified: %zu problem%s; see stele mirror status %s", count,
                                       stele_mirror_plural((int64_t)count), command->name);
}

static int run_verify(const struct stele_cli *cli, void *line)
{
    return stele_mirror_command_run(cli, line, MIRROR_SELECTS_TOPICS | MIRROR_NEEDS_SOURCE, verify);
}

static const struct stele_cli_option options[] = {
    MIRROR_TOPICS_OPTION,
    MIRROR_WAIT_OPTION("how long the records, and then the group offsets, may take to catch up (30)"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_mirror_verify = {
    .name = "mirror verify",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "compare the copy with its source, batch by batch; exit 0 only if they agree",
    .details = "It reads every batch of both sides and checks its CRC, and names the first difference of each "
               "partition. It also compares the topics, their partition counts and the group offsets. The source is "
               "read through the nodes, so this machine needs no access to it.\n\n"
               "The source may be in use: it is compared as it was when the command began. Offsets below either "
               "side's log start are counted, not compared. In a compacted topic one side may lack a record only if a "
               "later one has its key or its transaction was aborted, and a tombstone or marker only if it also lacks "
               "what that refers to.\n\n"
               "After a promotion, new records and offsets here are fine, and new ones at the source are a difference.",
    .options = options,
    MIRROR_COMMAND_FIELDS,
    .run = run_verify,
};
