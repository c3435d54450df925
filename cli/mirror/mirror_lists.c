#include "cli/mirror/mirror_lists.h"

#include "coordinator/patterns/pattern.h"
#include "host/system/heap.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* Where the first item ends. A comma in brackets of any kind, in \Q...\E or after a backslash belongs to a pattern. */
static const char *end_of_item(const char *at)
{
    for (int depth = 0; *at != 0 && (*at != ',' || depth > 0); at++) {
        if (*at == '\\' && at[1] == 'Q' && strstr(at, "\\E") != NULL)
            at = strstr(at, "\\E") + 1;
        else if (*at == '\\' && at[1] != 0)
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
    bool is_name; /* it has only letters, digits and . _ -, so a dot is no wildcard */
};

struct cursor {
    const char *const *value; /* the one after `rest` */
    const char *rest;         /* NULL: the value has ended */
};

/* False: no value has another item. */
static bool take_item(struct cursor *cursor, struct item *out_item)
{
    if (cursor->rest == NULL && *cursor->value == NULL)
        return false;
    const char *start = cursor->rest != NULL ? cursor->rest : *cursor->value++;
    const char *at = start + strspn(start, " "), *end = end_of_item(at), *plain = at;
    cursor->rest = *end == ',' ? end + 1 : NULL;
    while (end > at && end[-1] == ' ' && (end - at < 2 || end[-2] != '\\'))
        end--;
    while (plain < end && ((unsigned char)*plain >= 128 || isalnum((unsigned char)*plain) || strchr("._-", *plain)))
        plain++;
    *out_item = (struct item){.at = at, .bytes = (int)(end - at), .is_name = plain == end};
    return true;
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

int stele_mirror_join_list(const struct stele_cli *cli, const char *option, const struct stele_cli_list *values,
                           bool is_pattern, char **out_text)
{
    struct cursor cursor = {.value = values->items};
    size_t bytes = 0;
    for (size_t i = 0; i < values->count; i++)
        bytes += 2 * strlen(values->items[i]) + 1;
    char *out = *out_text = bytes > 0 ? calloc(bytes, 1) : NULL;
    if (out == NULL && bytes > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    for (struct item item; bytes > 1 && take_item(&cursor, &item);) {
        if (item.bytes == 0)
            return stele_cli_fail(cli, STELE_CLI_USAGE, "%s has an empty item; remove the extra comma", option);
        if (out != *out_text)
            *out++ = is_pattern ? '|' : ',';
        out = put_item(out, item, is_pattern);
    }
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

int stele_mirror_select_topics(struct mirror_command *command, const struct stele_mirror_description *mirror)
{
    struct cursor cursor = {.value = command->line->topic_values.items};
    int status = STELE_CLI_DONE;
    size_t count = 0;
    command->topics = calloc(mirror->topic_count + 1, sizeof(*command->topics));
    if (command->topics == NULL)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "out of memory");
    for (struct item item; status == STELE_CLI_DONE && take_item(&cursor, &item);)
        status = select_item(command, mirror, item);
    for (size_t i = 0; i < mirror->topic_count; i++) {
        if (command->topics[i] != NULL)
            command->topics[count++] = command->topics[i];
    }
    command->topics[count] = NULL;
    return status;
}

/* Names that match nothing */

const char *stele_mirror_option_of(const char *setting)
{
    static const char *const options[][2] = {{"topics", "--topics"},
                                             {"groups", "--groups"},
                                             {"exclude.topics", "--exclude-topics"},
                                             {"exclude.groups", "--exclude-groups"}};
    size_t at = 0;
    while (at + 1 < STELE_ARRAY_LEN(options) && strcmp(options[at][0], setting) != 0)
        at++;
    return options[at][1];
}
