#include "cli/mirror/mirror_line.h"

#include "cli/common/connection.h"
#include "cli/common/format.h"
#include "cli/common/progress.h"
#include "coordinator/pattern.h"
#include "host/system/clock.h"
#include "host/system/heap.h"
#include "json/mirrors.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { CAUSES_MAX = 10, LINE_BYTES = 4096, AWAIT_PAUSE_MS = 100 };

const struct mirror_line stele_mirror_line_initial = {.throttle = -1, .replicas = -1, .wait_s = 30};

const char *stele_mirror_plural(int64_t count)
{
    return count == 1 ? "" : "s";
}

/* Lists with commas */

/* Where the first item ends. A comma in brackets of any kind, or after a backslash, belongs to a pattern. */
static const char *end_of_item(const char *at)
{
    for (int depth = 0; *at != 0 && (*at != ',' || depth > 0); at++) {
        if (*at == '\\' && at[1] != 0)
            at++;
        else if (*at == '[' && strchr(at, ']') != NULL)
            at = strchr(at, ']');
        else
            depth += (*at == '(' || *at == '{') - (*at == ')' || *at == '}');
    }
    return at;
}

struct item {
    const char *at; /* without the spaces around it */
    int bytes;
    bool is_name; /* it has only the characters of a topic name, so a dot is no wildcard */
};

/* Sets *inout_list to NULL after the last item. */
static struct item take_item(const char **inout_list)
{
    const char *at = *inout_list + strspn(*inout_list, " "), *end = end_of_item(at);
    *inout_list = *end == ',' ? end + 1 : NULL;
    while (end > at && end[-1] == ' ')
        end--;
    const size_t plain = strspn(at, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return (struct item){.at = at, .bytes = (int)(end - at), .is_name = at + plain >= end};
}

/* Writes at most twice the item's bytes, and a NUL, which it returns the place of. */
static char *put_item(char *out, struct item item, bool is_pattern)
{
    for (int i = 0; i < item.bytes; i++) {
        if (is_pattern && item.is_name && item.at[i] == '.')
            *out++ = '\\';
        *out++ = item.at[i];
    }
    *out = 0;
    return out;
}

/* Replaces a list, unless it is NULL or empty, with one pattern or with addresses. The caller frees *out_text. */
static int join_list(const struct stele_cli *cli, const char *option, bool is_pattern, const char **inout_list,
                     char **out_text)
{
    if (*inout_list == NULL || **inout_list == 0)
        return STELE_CLI_DONE;
    char *out = *out_text = malloc(2 * strlen(*inout_list) + 1);
    if (out == NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    for (const char *rest = *inout_list; rest != NULL;) {
        const struct item item = take_item(&rest);
        if (item.bytes == 0)
            return stele_cli_fail(cli, STELE_CLI_USAGE, "%s has an empty item; remove the extra comma", option);
        out = put_item(out, item, is_pattern);
        if (rest != NULL)
            *out++ = is_pattern ? '|' : ',';
    }
    *inout_list = *out_text;
    return STELE_CLI_DONE;
}

/* Selecting topics */

/* Puts each topic that matches at its index in `mirror`. */
static int select_item(struct mirror_command *command, const struct stele_mirror_description *mirror, struct item item)
{
    struct stele_error error = {.text = "out of memory"};
    struct stele_pattern *pattern = NULL;
    struct stele_mem mem;
    bool has_match = false;
    char *text = malloc(2 * (size_t)item.bytes + 1);
    if (text == NULL)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "out of memory");
    (void)put_item(text, item, true);
    stele_mem_init(&mem, stele_heap_source(), 0);
    enum stele_err err = stele_pattern_new(&mem, text, &pattern, &error);
    for (size_t i = 0; i < mirror->topic_count && err == STELE_OK; i++) {
        bool is_match = false;
        err = stele_pattern_match(pattern, mirror->topics[i]->name, &is_match, &error);
        if (is_match)
            command->topics[i] = mirror->topics[i]->name;
        has_match = has_match || is_match;
    }
    stele_pattern_free(pattern);
    free(text);
    if (err != STELE_OK)
        return stele_cli_fail(command->cli, STELE_CLI_USAGE, "--topics: %s", error.text);
    if (!has_match)
        return stele_cli_fail(command->cli, STELE_CLI_MISSING, "%s '%.*s'; see stele mirror status %s",
                              item.is_name ? "the mirror has no topic" : "no topic of the mirror matches", item.bytes,
                              item.at, command->name);
    return STELE_CLI_DONE;
}

/* Every item must match a topic. The names point into `mirror`. */
static int select_topics(struct mirror_command *command, const struct stele_mirror_description *mirror)
{
    int status = STELE_CLI_DONE;
    size_t count = 0;
    command->topics = calloc(mirror->topic_count + 1, sizeof(*command->topics));
    if (command->topics == NULL)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "out of memory");
    for (const char *rest = command->line->topics; rest != NULL && status == STELE_CLI_DONE;)
        status = select_item(command, mirror, take_item(&rest));
    for (size_t i = 0; i < mirror->topic_count; i++) {
        if (command->topics[i] != NULL)
            command->topics[count++] = command->topics[i];
    }
    command->topics[count] = NULL;
    return status;
}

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
        status = mirrors == NULL ? stele_cli_report(cli, &result) : select_topics(&command, mirrors->mirrors[0]);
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

int stele_mirror_command_run(const struct stele_cli *cli, const struct mirror_line *line, unsigned flags,
                             int (*run)(struct mirror_command *command))
{
    struct mirror_line joined = *line;
    char *from = NULL, *groups = NULL, *topics = NULL;
    int status = join_list(cli, "--from", false, &joined.from, &from);
    if (status == STELE_CLI_DONE)
        status = join_list(cli, "--groups", true, &joined.groups, &groups);
    if (status == STELE_CLI_DONE)
        status = join_list(cli, "--topics", true, &joined.topics, &topics);
    if ((flags & MIRROR_SELECTS_TOPICS) != 0) /* it is resolved item by item */
        joined.topics = line->topics;
    if (status == STELE_CLI_DONE)
        status = connect_and_run(cli, &joined, flags, run);
    free(from);
    free(groups);
    free(topics);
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

int stele_mirror_command_report(struct mirror_command *command, const struct stele_result *result,
                                const struct stele_mirror_outcome *outcome)
{
    struct stele_document *document = &command->document;
    int shown = 0;
    if (outcome == NULL)
        return stele_cli_report(command->cli, result);
    stele_document_deinit(document);
    stele_document_init(document);
    stele_document_text(document, document->root, "mirror", command->name);
    stele_document_flag(document, document->root, "dry_run", command->line->is_dry_run);
    stele_document_text(document, document->root, "error", result->code != 0 ? result->text : NULL);
    stele_json_mirror_outcome(document, document->root, outcome);
    for (size_t i = 0; i < outcome->warning_count; i++)
        (void)stele_cli_fail(command->cli, STELE_CLI_DONE, "warning: %s", outcome->warnings[i]);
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
            stele_progress_show(&progress, "%s: %lld partitions left", what, (long long)count);
        }
        if (status == STELE_CLI_FAILED && mirrors == NULL)
            (void)stele_cli_fail(command->cli, status, "%s has begun, but cannot be watched: %s", what, result.text);
        if (status == STELE_CLI_FAILED && mirrors != NULL) {
            (void)stele_cli_fail(command->cli, status,
                                 "%s has not finished for %lld partition%s, and continues; see stele mirror status %s",
                                 what, (long long)count, stele_mirror_plural(count), command->name);
            (void)count_pending(mirrors->mirrors[0], outcome, is_pending, true);
        }
        stele_mirror_descriptions_free(mirrors);
        if (status < 0)
            stele_mirror_command_sleep(command, AWAIT_PAUSE_MS);
    }
    return status;
}
