#include "cli/mirror/mirror_line.h"

#include "base/address.h"
#include "base/plural.h"
#include "cli/common/connection.h"
#include "cli/common/format.h"
#include "cli/common/progress.h"
#include "cli/mirror/mirror_lists.h"
#include "host/system/clock.h"
#include "json/mirrors.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { CAUSES_MAX = 10, LINE_BYTES = 4096, AWAIT_PAUSE_MS = 100 };

const struct mirror_line stele_mirror_line_initial = {.throttle = -1, .replicas = -1, .wait_s = 30};

static int connect_and_run(const struct stele_cli *cli, const struct mirror_line *line, unsigned flags,
                           int (*run)(struct mirror_command *command))
{
    struct mirror_command command = {
        .cli = cli, .line = line, .name = line->words.count > 0 ? line->words.items[0] : NULL};
    struct stele_mirror_descriptions *mirrors = NULL;
    char timeout_ms[24];
    const struct stele_setting patient[] = {{"client.id", "stele"}, {"request.timeout.ms", timeout_ms}, {NULL, NULL}};
    int status = STELE_CLI_DONE;
    if ((flags & MIRROR_ASKS) != 0 && stele_cli_is_json(cli) && !line->is_confirmed && !line->is_dry_run)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "-o json needs --yes or --dry-run");
    (void)snprintf(timeout_ms, sizeof(timeout_ms), "%lld", (long long)stele_min_i64(line->wait_s + 10, 86400) * 1000);
    command.client =
        (flags & MIRROR_NEEDS_SOURCE) != 0 ? stele_cli_connect(cli, patient, &status) : stele_cli_client(cli, &status);
    if (command.client == NULL)
        return status;
    stele_document_init(&command.document);
    if ((flags & MIRROR_SELECTS_TOPICS) != 0 && line->topics != NULL) {
        const struct stele_result result = stele_mirror_describe(command.client, command.name, 0, &mirrors);
        status = mirrors == NULL ? stele_cli_report(cli, &result)
                                 : stele_mirror_select_topics(&command, mirrors->mirrors[0]);
    }
    if (status == STELE_CLI_DONE)
        status = run(&command);
    if (command.document.is_short || cJSON_GetArraySize(command.document.root) > 0)
        (void)stele_document_print(&command.document, cli, &status);
    stele_document_deinit(&command.document);
    free((void *)command.topics);
    stele_mirror_descriptions_free(mirrors);
    stele_client_free(command.client);
    return status;
}

/* Only the nodes can read the client properties file, so nothing here shows that it turns TLS on. */
static int drop_listener_names(const struct stele_cli *cli, char *from)
{
    if (stele_address_list_names_tls(from))
        return stele_cli_fail(cli, STELE_CLI_USAGE,
                              "a name such as SSL:// in --from does not turn TLS on: leave it out, and set "
                              "security.protocol in the file of --source-config");
    stele_address_list_drop_names(from);
    return STELE_CLI_DONE;
}

int stele_mirror_command_run(const struct stele_cli *cli, const struct mirror_line *line, unsigned flags,
                             int (*run)(struct mirror_command *command))
{
    struct mirror_line joined = *line;
    const struct {
        const char *option;
        const struct stele_cli_list *values;
        const char **text;
    } lists[] = {{"--from", &line->from_values, &joined.from},
                 {"--topics", &line->topic_values, &joined.topics},
                 {"--groups", &line->group_values, &joined.groups},
                 {"--exclude-topics", &line->excluded_topic_values, &joined.excluded_topics},
                 {"--exclude-groups", &line->excluded_group_values, &joined.excluded_groups}};
    char *texts[STELE_ARRAY_LEN(lists)] = {NULL};
    int status = STELE_CLI_DONE;
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists) && status == STELE_CLI_DONE; i++) {
        status =
            stele_mirror_join_list(cli, lists[i].option, lists[i].values, lists[i].text != &joined.from, &texts[i]);
        *lists[i].text = texts[i];
    }
    if (status == STELE_CLI_DONE && texts[0] != NULL)
        status = drop_listener_names(cli, texts[0]);
    if (status == STELE_CLI_DONE)
        status = connect_and_run(cli, &joined, flags, run);
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++)
        free(texts[i]);
    return status;
}

/* Output */

bool stele_mirror_command_talks(const struct mirror_command *command)
{
    return !stele_cli_is_json(command->cli);
}

void stele_mirror_command_say(const struct mirror_command *command, const char *format, ...)
{
    char text[LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (!stele_mirror_command_talks(command))
        return;
    if (text[0] == '\n')
        (void)putchar('\n');
    stele_format_line(stdout, "%s", text + (text[0] == '\n'));
    (void)fflush(stdout);
}

void stele_mirror_command_table(const struct mirror_command *command, const char *key,
                                const struct stele_view_column *columns)
{
    if (stele_mirror_command_talks(command))
        stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(command->document.root, key), columns,
                         command->cli->is_exact);
}

int stele_mirror_command_fail(const struct mirror_command *command, const struct stele_result *result)
{
    if (stele_cli_exit_of(result->code) == STELE_CLI_UNREACHABLE && strstr(result->text, "is steled running") == NULL)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "%s", result->text);
    return stele_cli_report(command->cli, result);
}

/* Replaces the document with the outcome. `error` may be NULL. */
static void record_outcome(struct mirror_command *command, const char *error,
                           const struct stele_mirror_outcome *outcome)
{
    struct stele_document *document = &command->document;
    stele_document_deinit(document);
    stele_document_init(document);
    stele_document_text(document, document->root, "mirror", command->name);
    stele_document_flag(document, document->root, "dry_run", command->line->is_dry_run);
    stele_document_text(document, document->root, "error", error);
    stele_json_mirror_outcome(document, document->root, outcome);
}

void stele_mirror_command_warn(const struct mirror_command *command, const struct stele_mirror_outcome *outcome)
{
    for (size_t i = 0; i < outcome->warning_count; i++)
        (void)stele_cli_fail(command->cli, STELE_CLI_DONE, "warning: %s", outcome->warnings[i]);
}

int stele_mirror_command_report(struct mirror_command *command, const struct stele_result *result,
                                const struct stele_mirror_outcome *outcome)
{
    int shown = 0;
    if (outcome == NULL)
        return stele_cli_report(command->cli, result);
    record_outcome(command, result->code != 0 ? result->text : NULL, outcome);
    stele_mirror_command_warn(command, outcome);
    const int status = stele_mirror_command_fail(command, result);
    for (size_t i = 0; result->code != 0 && i < outcome->topic_count && shown < CAUSES_MAX; i++) {
        const struct stele_mirror_topic_status *topic = outcome->topics[i];
        if (topic->code != 0 && strstr(result->text, topic->text) == NULL) {
            stele_format_line(stderr, "  %s: %s", topic->name, topic->text);
            shown++;
        }
    }
    return status;
}

/* Waiting */

void stele_mirror_command_sleep(const struct mirror_command *command, int ms)
{
    const int64_t until_us = stele_clock_mono_us() + (int64_t)ms * 1000;
    for (int64_t left_us; (left_us = until_us - stele_clock_mono_us()) > 0;)
        (void)stele_client_poll(command->client, (int)(left_us / 1000) + 1);
}

/* Both lists are sorted, and *inout_at moves along. */
static const struct stele_mirror_topic_status *find_topic(const struct stele_mirror_topic_status *const *topics,
                                                          size_t count, size_t *inout_at, const char *name)
{
    while (*inout_at < count && strcmp(topics[*inout_at]->name, name) < 0)
        (*inout_at)++;
    return *inout_at < count && strcmp(topics[*inout_at]->name, name) == 0 ? topics[*inout_at] : NULL;
}

typedef bool pending_test(const struct stele_mirror_topic_status *topic,
                          const struct stele_mirror_partition_status *partition);

static int64_t count_pending(const struct stele_mirror_description *mirror, const struct stele_mirror_outcome *outcome,
                             pending_test *is_pending, bool names_them)
{
    int64_t count = 0;
    for (size_t i = 0, changed_at = 0, topic_at = 0; i < mirror->partition_count; i++) {
        const struct stele_mirror_partition_status *partition = mirror->partitions[i];
        const struct stele_mirror_topic_status *changed =
            find_topic(outcome->topics, outcome->topic_count, &changed_at, partition->topic);
        if (changed == NULL || changed->code != 0 ||
            !is_pending(find_topic(mirror->topics, mirror->topic_count, &topic_at, partition->topic), partition))
            continue;
        if (count++ < CAUSES_MAX && names_them)
            stele_format_line(stderr, "  %s/%d: %s%s%s", partition->topic, (int)partition->partition, partition->state,
                              partition->text[0] != 0 ? ": " : "", partition->text);
    }
    return count;
}

int stele_mirror_command_await(struct mirror_command *command, const struct stele_mirror_outcome *outcome,
                               pending_test *is_pending, const char *what)
{
    const int64_t until_us = stele_clock_mono_us() + command->line->wait_s * 1000000;
    struct stele_progress progress;
    int status = -1;
    stele_progress_init(&progress);
    while (status < 0) {
        struct stele_mirror_descriptions *mirrors = NULL;
        const struct stele_result result =
            stele_mirror_describe(command->client, command->name, STELE_MIRROR_WITH_PARTITIONS, &mirrors);
        const int64_t count = mirrors == NULL ? -1 : count_pending(mirrors->mirrors[0], outcome, is_pending, false);
        const bool is_late = stele_clock_mono_us() >= until_us;
        if (count == 0 || is_late || (mirrors == NULL && !result.is_retriable)) {
            stele_progress_end(&progress);
            status = count == 0 ? STELE_CLI_DONE : STELE_CLI_FAILED;
        } else if (count > 0 && stele_progress_is_due(&progress)) {
            stele_progress_show(&progress, "%s: %lld partition%s left", what, STELE_COUNTED(count));
        }
        if (status == STELE_CLI_FAILED && mirrors == NULL)
            (void)stele_cli_fail(command->cli, status, "%s has begun, but cannot be watched: %s", what, result.text);
        if (status == STELE_CLI_FAILED && mirrors != NULL) {
            (void)stele_cli_fail(command->cli, status,
                                 "%s has not finished for %lld partition%s, and continues; see stele mirror status %s",
                                 what, STELE_COUNTED(count), command->name);
            (void)count_pending(mirrors->mirrors[0], outcome, is_pending, true);
        }
        stele_mirror_descriptions_free(mirrors);
        if (status < 0)
            stele_mirror_command_sleep(command, AWAIT_PAUSE_MS);
    }
    return status;
}
