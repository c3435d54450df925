/* group reset-offsets: plans every new offset first, then commits them in one request. */
#include "base/err.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "cli/common/places.h"
#include "cli/common/time_mistakes.h"

#include <stdlib.h>
#include <string.h>

struct change {
    const char *topic;
    int32_t partition;
    int64_t old_offset; /* -1: none */
    int64_t wanted, new_offset;
};

struct reset {
    struct stele_cli_words words;
    struct stele_cli_place to;
    const char *shift_text;
    bool is_all_topics, is_dry_run, may_create, is_share;

    const struct stele_cli *cli;
    const char *group_id;
    int64_t shift;
    struct stele_client *client;
    struct stele_group_description *group; /* NULL: it does not exist */
    struct stele_cli_partition targets[STELE_CLI_LIST_MAX];
    struct change *changes;
    size_t count;
};

static const struct stele_result no_memory = {.code = STELE_NO_MEMORY, .text = "out of memory"};

static int check_options(struct reset *reset)
{
    const struct stele_cli *cli = reset->cli;
    const char *shift = reset->shift_text;
    if (reset->to.is_there == (shift != NULL))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give either --to or --shift-by");
    if (shift != NULL &&
        !stele_cli_number(shift + (shift[0] == '+'), shift[0] == '+' ? 0 : INT64_MIN, INT64_MAX, &reset->shift))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "--shift-by %s: want a whole number", shift);
    if (reset->is_all_topics == (reset->words.count > 1))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "name the topics or partitions, or give --all-topics");
    if (reset->may_create && (reset->is_all_topics || !reset->to.is_there))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "--create needs named topics and --to");
    for (int i = 1; i < reset->words.count; i++) {
        if (!stele_cli_partition(reset->words.items[i], &reset->targets[i - 1]) ||
            strchr(reset->words.items[i], ':') != NULL)
            return stele_cli_fail(cli, STELE_CLI_USAGE, "%s: want TOPIC or TOPIC/PARTITION", reset->words.items[i]);
    }
    return STELE_CLI_DONE;
}

/* Choosing the partitions */

static int compare_changes(const void *left, const void *right)
{
    const struct change *a = left, *b = right;
    int order = strcmp(a->topic, b->topic);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static struct stele_result add_partitions(struct reset *reset, const char *topic, int32_t first, int32_t count)
{
    struct change *changes = realloc(reset->changes, (reset->count + (size_t)count + 1) * sizeof(*changes));
    if (changes == NULL)
        return no_memory;
    reset->changes = changes;
    for (int32_t i = 0; i < count; i++)
        changes[reset->count++] = (struct change){.topic = topic, .partition = first + i, .old_offset = -1};
    return (struct stele_result){.code = 0};
}

/* `partition` -1: all of them. */
static struct stele_result add_target(struct reset *reset, const char *topic, int32_t partition)
{
    struct stele_places_topic found = {.partitions = 0};
    struct stele_result result = stele_places_topic(reset->client, topic, &found);
    int32_t count = found.partitions;
    if (result.code != 0)
        return result;
    if (partition < count)
        return partition < 0 ? add_partitions(reset, topic, 0, count) : add_partitions(reset, topic, partition, 1);
    result.code = STELE_UNKNOWN_TOPIC_OR_PARTITION;
    (void)snprintf(result.text, sizeof(result.text), "topic '%.250s' has partitions 0 to %d, not %d", topic, count - 1,
                   partition);
    return result;
}

/* All partitions of the topics in which the group has an offset. A shift applies only to those that have one. */
static struct stele_result add_all_topics(struct reset *reset)
{
    struct stele_result result = {.code = 0};
    const char *last = "";
    for (size_t i = 0; i < reset->group->offset_count && result.code == 0; i++) {
        const struct stele_committed_offset *offset = reset->group->offsets[i];
        if (offset->offset < 0)
            continue;
        if (!reset->to.is_there)
            result = add_partitions(reset, offset->topic, offset->partition, 1);
        else if (strcmp(offset->topic, last) != 0)
            result = add_target(reset, offset->topic, -1);
        last = offset->topic;
    }
    return result;
}

static struct stele_result choose(struct reset *reset)
{
    struct stele_result result = {.code = 0};
    size_t unique = 0;
    if (reset->is_all_topics)
        result = add_all_topics(reset);
    for (int i = 0; i < reset->words.count - 1 && result.code == 0; i++)
        result = add_target(reset, reset->targets[i].topic, reset->targets[i].partition);
    if (result.code != 0 || reset->count == 0)
        return result;
    qsort(reset->changes, reset->count, sizeof(*reset->changes), compare_changes);
    for (size_t i = 0; i < reset->count; i++) {
        if (unique == 0 || compare_changes(&reset->changes[unique - 1], &reset->changes[i]) != 0)
            reset->changes[unique++] = reset->changes[i];
    }
    reset->count = unique;
    for (size_t i = 0; reset->group != NULL && i < reset->group->offset_count; i++) {
        const struct stele_committed_offset *offset = reset->group->offsets[i];
        const struct change key = {.topic = offset->topic, .partition = offset->partition};
        struct change *change = bsearch(&key, reset->changes, reset->count, sizeof(key), compare_changes);
        if (change != NULL)
            change->old_offset = offset->offset;
    }
    return result;
}

/* Planning */

/* The offset at a place for each of one topic's changes. Partitions that are not named may be offline. */
static struct stele_result look_up(struct reset *reset, const struct change *changes, size_t count,
                                   const struct stele_cli_place *place, int64_t *out_offsets)
{
    struct stele_result result = {.code = 0};
    if (count > STELE_CLI_LIST_MAX && (size_t)changes[count - 1].partition == count - 1)
        return stele_places_all(reset->client, changes->topic, (int32_t)count, place, out_offsets);
    for (size_t i = 0; i < count && result.code == 0; i++)
        result = stele_places_one(reset->client, changes->topic, changes[i].partition, place, &out_offsets[i]);
    return result;
}

static struct stele_result plan_topic(struct reset *reset, struct change *changes, size_t count)
{
    static const struct stele_cli_place earliest = {.value = STELE_OFFSET_EARLIEST},
                                        latest = {.value = STELE_OFFSET_LATEST};
    int64_t *starts = calloc(3 * count + 1, sizeof(*starts));
    if (starts == NULL)
        return no_memory;
    int64_t *wanted = starts + count, *ends = wanted + count;
    struct stele_result result = look_up(reset, changes, count, &earliest, starts);
    if (result.code == 0 && reset->to.is_there)
        result = look_up(reset, changes, count, &reset->to, wanted);
    if (result.code == 0)
        result = look_up(reset, changes, count, &latest, ends);
    for (size_t i = 0; i < count && result.code == 0; i++) {
        struct change *change = &changes[i];
        change->wanted = wanted[i];
        if (!reset->to.is_there && change->old_offset < 0) {
            result.code = STELE_NOT_FOUND;
            (void)snprintf(result.text, sizeof(result.text),
                           "%.250s/%d has no committed offset to shift; use --to, or name other partitions",
                           change->topic, change->partition);
        } else if (!reset->to.is_there && __builtin_add_overflow(change->old_offset, reset->shift, &change->wanted))
            change->wanted = INT64_MAX;
        change->new_offset = change->wanted < starts[i] ? starts[i]
                             : change->wanted > ends[i] ? ends[i]
                                                        : change->wanted;
    }
    free(starts);
    return result;
}

static struct stele_result plan(struct reset *reset)
{
    struct stele_result result = stele_group_describe(reset->client, reset->group_id, 0, &reset->group);
    if (result.code == STELE_GROUP_ID_NOT_FOUND && !reset->may_create)
        (void)snprintf(result.text, sizeof(result.text),
                       "group '%.300s' does not exist; --create sets offsets for a new group", reset->group_id);
    if (result.code == 0 || (result.code == STELE_GROUP_ID_NOT_FOUND && reset->may_create))
        result = choose(reset);
    for (size_t first = 0, end = 0; first < reset->count && result.code == 0; first = end) {
        while (end < reset->count && strcmp(reset->changes[end].topic, reset->changes[first].topic) == 0)
            end++;
        result = plan_topic(reset, reset->changes + first, end - first);
    }
    return result;
}

/* Committing and showing */

/* The coordinator decides whether the group has members, so that one that joins meanwhile counts too. Keeps only the
 * changes that were made; the outcomes are sorted like them. */
static int commit(struct reset *reset)
{
    struct stele_partition_results *outcomes = NULL;
    struct stele_topic_offset *offsets = calloc(reset->count + 1, sizeof(*offsets));
    if (offsets == NULL)
        return stele_cli_report(reset->cli, &no_memory);
    for (size_t i = 0; i < reset->count; i++) {
        const struct change *change = &reset->changes[i];
        offsets[i] = (struct stele_topic_offset){
            .topic = change->topic, .partition = change->partition, .offset = change->new_offset};
    }
    const bool is_share = reset->is_share || (reset->group != NULL && reset->group->is_share);
    struct stele_result result = (is_share ? stele_share_group_offsets_alter : stele_group_offsets_alter)(
        reset->client, reset->group_id, offsets, reset->count, &outcomes);
    if (result.code == STELE_UNKNOWN_MEMBER_ID)
        (void)snprintf(result.text, sizeof(result.text),
                       "group '%.300s' has active members; stop them first, and let the sessions of static members "
                       "expire",
                       reset->group_id);
    int status = stele_cli_report_coded(reset->cli, &result);
    const size_t count = result.code == 0 ? stele_min_size(outcomes->outcome_count, reset->count) : 0;
    reset->count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct stele_partition_result *outcome = outcomes->outcomes[i];
        if (outcome->code == 0)
            reset->changes[reset->count++] = reset->changes[i];
        else
            status = stele_cli_fail(reset->cli, stele_cli_exit_of(outcome->code), "%s/%d was not reset: %s",
                                    outcome->topic, outcome->partition, outcome->text);
    }
    stele_partition_results_free(outcomes);
    free(offsets);
    return status;
}

static void view(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition", "PARTITION", STELE_VIEW_COUNT},
                                                       {"old_offset", "OLD OFFSET", STELE_VIEW_COUNT},
                                                       {"new_offset", "NEW OFFSET", STELE_VIEW_COUNT},
                                                       {"clamped_to", "CLAMPED TO", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "partitions"), columns, cli->is_exact);
    if (cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "dry_run")))
        puts("\nDry run: nothing was changed.");
}

static int show(const struct reset *reset)
{
    struct stele_document document;
    stele_document_init(&document);
    stele_document_text(&document, document.root, "group", reset->group_id);
    stele_document_flag(&document, document.root, "dry_run", reset->is_dry_run);
    cJSON *list = stele_document_list(&document, document.root, "partitions");
    for (size_t i = 0; i < reset->count; i++) {
        const struct change *change = &reset->changes[i];
        cJSON *row = stele_document_row(&document, list);
        stele_document_text(&document, row, "topic", change->topic);
        stele_document_number(&document, row, "partition", change->partition);
        stele_document_known(&document, row, "old_offset", change->old_offset);
        stele_document_number(&document, row, "new_offset", change->new_offset);
        stele_document_text(&document, row, "clamped_to",
                            change->wanted < change->new_offset   ? "earliest"
                            : change->wanted > change->new_offset ? "latest"
                                                                  : NULL);
    }
    return stele_document_show(&document, reset->cli, STELE_CLI_DONE, view);
}

static int check_place(const struct reset *reset)
{
    int status = STELE_CLI_DONE;
    for (size_t i = 0; i < reset->count && status == STELE_CLI_DONE; i++) {
        const char *topic = reset->changes[i].topic;
        if (i == 0 || strcmp(topic, reset->changes[i - 1].topic) != 0)
            status = stele_time_check_place(reset->cli, reset->client, topic, "--to", &reset->to, true);
    }
    return status;
}

static int reset_offsets(struct reset *reset)
{
    struct stele_result result = plan(reset);
    if (result.code != 0)
        return stele_cli_report_coded(reset->cli, &result);
    if (reset->count == 0)
        return stele_cli_fail(reset->cli, STELE_CLI_MISSING, "group '%s' has no committed offsets; name a topic",
                              reset->group_id);
    int status = check_place(reset);
    if (status != STELE_CLI_DONE)
        return status;
    if (reset->is_dry_run && reset->group != NULL && reset->group->member_count > 0)
        (void)stele_cli_fail(reset->cli, STELE_CLI_DONE,
                             "warning: group '%s' has active members, so the reset itself would be refused",
                             reset->group_id);
    status = reset->is_dry_run ? STELE_CLI_DONE : commit(reset);
    const int shown = reset->count > 0 ? show(reset) : STELE_CLI_DONE;
    return status != STELE_CLI_DONE ? status : shown;
}

static int run(const struct stele_cli *cli, void *line)
{
    struct reset *reset = line;
    reset->cli = cli;
    reset->group_id = reset->words.items[0];
    int status = check_options(reset);
    if (status != STELE_CLI_DONE)
        return status;
    reset->client = stele_cli_client(cli, &status);
    if (reset->client == NULL)
        return status;
    status = reset_offsets(reset);
    free(reset->changes);
    stele_group_description_free(reset->group);
    stele_client_free(reset->client);
    return status;
}

static const struct stele_cli_option options[] = {
    {.name = "--to",
     .value = "PLACE",
     .kind = STELE_CLI_PLACE,
     .at = offsetof(struct reset, to),
     .help = "earliest, latest, an offset, or the first record at or after a time"},
    {.name = "--shift-by",
     .value = "N",
     .kind = STELE_CLI_TEXT,
     .at = offsetof(struct reset, shift_text),
     .help = "add N to each committed offset; a negative N rewinds"},
    {.name = "--all-topics",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct reset, is_all_topics),
     .help = "every topic in which the group has a committed offset, except those that ACLs hide"},
    {.name = "--dry-run",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct reset, is_dry_run),
     .help = "show the old and new offsets, and change nothing"},
    {.name = "--create",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct reset, may_create),
     .help = "create the group if it does not exist"},
    {.name = "--share",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct reset, is_share),
     .help = "with --create, the new group is a share group"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_group_reset_offsets = {
    .name = "group reset-offsets",
    .arguments = "GROUP [TOPIC[/PARTITION]...]",
    .words_min = 1,
    .words_max = 1 + STELE_CLI_LIST_MAX,
    .summary = "change the committed offsets of a group that has no members",
    .details =
        "Unlike kafka-consumer-groups, it applies the change unless --dry-run is given. It prints the old and "
        "new offsets in both cases. A new offset is clamped to the range from the log start offset to the high "
        "watermark. A share group gets all records from its new offset on again, also those that it has finished.\n\n"
        "PLACE is an offset or a TIME. " STELE_CLI_TIME_HELP,
    .options = options,
    .line_bytes = sizeof(struct reset),
    .run = run,
};
