/* Gives every option of every command twice, and checks that no value is lost unnoticed. */
#include "base/test/support.h"
#include "cli/line.h"
#include "cli/repeats.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WORDS_MAX = 2 * STELE_CLI_LIST_MAX + 16, VALUE_BYTES = 64 };

struct parsed {
    struct stele_cli cli;
    void *line;
    bool is_good;
    char *said; /* standard error */
    char text[2048], *words[WORDS_MAX];
};

/* Parses a line of words with single blanks between them, as `stele` does. */
static void parse(struct parsed *parsed, const char *text)
{
    int count = 0, name_words = 0;
    size_t bytes = 0;
    *parsed = (struct parsed){.cli = {.output = "table", .node_id = -1}};
    (void)snprintf(parsed->text, sizeof(parsed->text), "%s", text);
    for (char *rest = parsed->text; rest != NULL;)
        parsed->words[count++] = strsep(&rest, " ");
    FILE *saved = stderr;
    stderr = open_memstream(&parsed->said, &bytes);
    const int first = stele_cli_parse_common(&parsed->cli, count, parsed->words);
    parsed->cli.command = stele_cli_find(count - first, parsed->words + first, &name_words);
    parsed->line = calloc(1, parsed->cli.command->line_bytes);
    parsed->is_good =
        stele_cli_parse(&parsed->cli, count - first - name_words, parsed->words + first + name_words, 0, parsed->line);
    (void)fclose(stderr);
    stderr = saved;
}

static void release(struct parsed *parsed)
{
    free(parsed->line);
    free(parsed->said);
}

/* Two valid values that differ. */
static void choose_values(const struct stele_cli_option *option, char one[VALUE_BYTES], char two[VALUE_BYTES])
{
    if (option->kind == STELE_CLI_CHOICE) {
        (void)snprintf(one, VALUE_BYTES, "%.*s", (int)strcspn(option->value, "|"), option->value);
        (void)snprintf(two, VALUE_BYTES, "%s", strrchr(option->value, '|') + 1);
        return;
    }
    (void)snprintf(one, VALUE_BYTES, "%lld", (long long)stele_max_i64(option->min, 0));
    (void)snprintf(two, VALUE_BYTES, "%lld", (long long)stele_max_i64(option->min, 0) + 1);
}

static struct {
    const struct stele_cli_option *option, *second;
    char values[256]; /* of each run */
} seen;

static int note_run(struct stele_cli *cli, void *line)
{
    const struct stele_cli_option *options[] = {seen.option, seen.second};
    for (int i = 0; i < 2 && options[i] != NULL; i++) {
        const size_t used = strlen(seen.values), room = sizeof(seen.values) - used;
        if (options[i]->kind == STELE_CLI_NODE)
            (void)snprintf(seen.values + used, room, "%d ", (int)cli->node_id);
        else
            (void)snprintf(seen.values + used, room, "%s ", *(const char **)((char *)line + options[i]->at));
    }
    return strcmp(seen.values, "missing ") == 0 ? STELE_CLI_MISSING : STELE_CLI_DONE;
}

static int run(const struct parsed *parsed, const char *name, const char *second)
{
    seen.option = stele_cli_option_find(parsed->cli.command, name, strlen(name));
    seen.second = second == NULL ? NULL : stele_cli_option_find(parsed->cli.command, second, strlen(second));
    seen.values[0] = 0;
    return stele_cli_repeats_run(&parsed->cli, parsed->line, note_run);
}

static bool is_among(const char *name, const char *const *names)
{
    while (*names != NULL && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

/* Whether the option names what its command changes or deletes. */
static bool must_refuse(const struct stele_cli_command *command, const struct stele_cli_option *option)
{
    static const char *const targets[] = {"backup restore --to",
                                          "bench end-to-end --partition",
                                          "bench produce --partition",
                                          "log salvage --to",
                                          "partition move -n",
                                          "partition reassign --file",
                                          "produce -p",
                                          "quorum add --directory-id",
                                          "quorum readmit --directory-id",
                                          "quorum remove --directory-id",
                                          "takeover apply --config",
                                          "takeover finish --config",
                                          "takeover give-back --config",
                                          "takeover plan --to",
                                          "takeover undo --config",
                                          "topic trim --before",
                                          "txn abort --partition",
                                          "txn abort --start-offset",
                                          "txn abort --topic",
                                          NULL};
    char name[128];
    (void)snprintf(name, sizeof(name), "%s %s", command->name, option->name);
    return is_among(name, targets);
}

static bool keeps_both(const struct parsed *parsed, const struct stele_cli_option *option, const void *base,
                       const char *one, const char *two)
{
    char both[2 * VALUE_BYTES + 2];
    if (option->kind == STELE_CLI_LIST || option->kind == STELE_CLI_SET) {
        const struct stele_cli_list *list = (const void *)((const char *)base + option->at);
        return list->count == 2 && strcmp(list->items[0], one) == 0 && strcmp(list->items[1], two) == 0;
    }
    if (!parsed->cli.runs_again)
        return false;
    assert_int_equal(run(parsed, option->name, NULL), STELE_CLI_DONE);
    (void)snprintf(both, sizeof(both), "%s %s ", one, two);
    return strcmp(seen.values, both) == 0;
}

static void check_option(const struct stele_cli_command *command, const struct stele_cli_option *option, bool is_common)
{
    static struct parsed parsed;
    char one[VALUE_BYTES], two[VALUE_BYTES], text[512];
    const char *other_name = option->alias != NULL ? option->alias : option->name;
    choose_values(option, one, two);
    (void)snprintf(text, sizeof(text), "%s --help %s %s %s %s", command->name, option->name, one, other_name, one);
    parse(&parsed, text);
    if (!parsed.is_good || parsed.said[0] != 0 || parsed.cli.runs_again)
        fail_msg("'%s' is not the same as one value: %s", text, parsed.said);
    release(&parsed);

    if (is_common) /* where a shell alias puts it */
        (void)snprintf(text, sizeof(text), "%s %s %s --help %s %s", option->name, one, command->name, other_name, two);
    else
        (void)snprintf(text, sizeof(text), "%s --help %s %s %s %s", command->name, option->name, one, other_name, two);
    parse(&parsed, text);
    if (parsed.is_good == must_refuse(command, option))
        fail_msg("'%s' is %s: %s", text, parsed.is_good ? "accepted" : "refused", parsed.said);
    const bool tells = strstr(parsed.said, parsed.is_good ? "replaces the earlier" : "takes one value") != NULL;
    if (!tells && !(parsed.is_good && keeps_both(&parsed, option, is_common ? &parsed.cli : parsed.line, one, two)))
        fail_msg("'%s' drops a value: %s", text, parsed.said);
    release(&parsed);
}

static void test_every_option(void **state)
{
    (void)state;
    for (const struct stele_cli_command *const *at = stele_cli_commands; *at != NULL; at++) {
        const struct stele_cli_option *tables[] = {(*at)->options, stele_cli_common_options};
        int running_again = 0;
        for (int i = 0; i < 2; i++) {
            for (const struct stele_cli_option *option = tables[i]; option != NULL && option->name != NULL; option++) {
                running_again += option->repeat == STELE_CLI_REPEAT_RUNS_AGAIN;
                if (option->kind != STELE_CLI_FLAG)
                    check_option(*at, option, i == 1);
            }
        }
        assert_true((running_again + 1) * STELE_CLI_LIST_MAX <= STELE_CLI_GIVEN_MAX); /* and room for the others */
    }
}

/* A second --topic that stands for an argument must not become another argument, such as a file of `produce`. */
static void test_arguments_as_options(void **state)
{
    static const struct {
        const char *text;
        int words; /* 0: refused */
    } cases[] = {{"produce -t a --topic b", 0},
                 {"produce -t a -t a", 1},
                 {"produce -t a file", 2},
                 {"topic offsets --topic a --topic now", 1},
                 {"topic create --topic a", 1},
                 {"topic create --topic a --topic b", 0},
                 {"group reset-offsets --group a --group b", 0},
                 {"group reset-offsets --group g --topic a --topic b", 3},
                 {"consume -t a -t b", 2},
                 {"group delete --group a --group b", 2}};
    static struct parsed parsed;
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        parse(&parsed, cases[i].text);
        assert_int_equal(parsed.is_good ? ((struct stele_cli_words *)parsed.line)->count : 0, cases[i].words);
        assert_true(parsed.is_good || strstr(parsed.said, "takes one value") != NULL);
        release(&parsed);
    }
}

static void test_the_last_argument_applies_where_it_is_only_read(void **state)
{
    static struct parsed parsed;
    (void)state;
    parse(&parsed, "topic offsets --topic a now --topic b");
    const struct stele_cli_words *words = parsed.line;
    assert_true(parsed.is_good && words->count == 2);
    assert_string_equal(words->items[0], "b");
    assert_string_equal(words->items[1], "now");
    assert_string_equal(parsed.said, "stele: warning: --topic b replaces the earlier --topic a\n");
    release(&parsed);
}

static void test_overriding_an_alias(void **state)
{
    static struct parsed parsed;
    (void)state;
    parse(&parsed, "-o table doctor --timeout 1s --timeout 2s -o JSON");
    assert_true(parsed.is_good);
    assert_string_equal(parsed.said, "stele: warning: --timeout 2s replaces the earlier --timeout 1s\n"
                                     "stele: warning: -o json replaces the earlier -o table\n");
    assert_string_equal(parsed.cli.output, "json");
    release(&parsed);
    parse(&parsed, "-b a:1 topic list -b b:1");
    assert_true(parsed.is_good);
    assert_string_equal(parsed.said, "stele: warning: -b b:1 replaces the earlier -b a:1\n");
    assert_string_equal(parsed.cli.bootstrap, "b:1");
    release(&parsed);
    parse(&parsed, "node status --node 1 --node 2");
    assert_true(parsed.is_good && parsed.cli.node_id == 2);
    release(&parsed);
}

static void test_running_again(void **state)
{
    static struct parsed parsed;
    char text[2048] = "config describe";
    (void)state;
    parse(&parsed, "quota delete --client-id x --user a --user b --client-id y --user a");
    assert_int_equal(run(&parsed, "--user", "--client-id"), STELE_CLI_DONE);
    assert_string_equal(seen.values, "a x b x a y b y ");
    release(&parsed);
    parse(&parsed, "config set x=1 -t missing -t b");
    assert_int_equal(run(&parsed, "-t", NULL), STELE_CLI_MISSING);
    assert_string_equal(seen.values, "missing b ");
    release(&parsed);
    parse(&parsed, "config describe --node 2 --node");
    assert_int_equal(run(&parsed, "--node", NULL), STELE_CLI_DONE);
    assert_string_equal(seen.values, "2 -1 ");
    release(&parsed);
    for (int i = 0; i <= STELE_CLI_LIST_MAX; i++)
        (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), " -t t%d", i);
    parse(&parsed, text);
    assert_false(parsed.is_good);
    assert_non_null(strstr(parsed.said, "at most 64 times"));
    release(&parsed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_option), cmocka_unit_test(test_arguments_as_options),
                                       cmocka_unit_test(test_the_last_argument_applies_where_it_is_only_read),
                                       cmocka_unit_test(test_overriding_an_alias),
                                       cmocka_unit_test(test_running_again)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
