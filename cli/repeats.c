#include "cli/repeats.h"

#include "base/check.h"
#include "cli/common/format.h"
#include "cli/common/options.h"

#include <stdlib.h>
#include <string.h>

void stele_cli_repeats_warn(const char *name, const char *earlier, const char *value)
{
    stele_format_line(stderr, "stele: warning: %s %s replaces the earlier %s %s", name, value, name, earlier);
}

bool stele_cli_repeats_note(struct stele_cli *cli, const struct stele_cli_option *option, const char *value,
                            char *out_problem, size_t problem_bytes)
{
    const enum stele_cli_repeat repeat = option->repeat;
    struct stele_cli_given *earlier = NULL;
    size_t count = 0;
    for (struct stele_cli_given *given = cli->given; given < cli->given + cli->given_count; given++) {
        if (given->option != option)
            continue;
        if (strcmp(given->value, value) == 0)
            return true;
        earlier = given;
        count++;
    }
    if (earlier != NULL && repeat == STELE_CLI_REPEAT_REFUSED) {
        (void)snprintf(out_problem, problem_bytes, "%s takes one value, but is given as '%.300s' and as '%.300s'",
                       option->name, earlier->value, value);
        return false;
    }
    if (earlier != NULL && repeat == STELE_CLI_REPEAT_WARNS) {
        stele_cli_repeats_warn(option->name, earlier->value, value);
        earlier->value = value;
        return true;
    }
    if (count == STELE_CLI_LIST_MAX) {
        (void)snprintf(out_problem, problem_bytes, "%s can be given at most %d times", option->name,
                       STELE_CLI_LIST_MAX);
        return false;
    }
    STELE_ASSERT(cli->given_count < STELE_ARRAY_LEN(cli->given));
    cli->given[cli->given_count++] = (struct stele_cli_given){.option = option, .value = value};
    cli->runs_again |= earlier != NULL;
    return true;
}

static bool runs_again(const struct stele_cli_option *option)
{
    return option->repeat == STELE_CLI_REPEAT_RUNS_AGAIN;
}

/* The index in cli->given of the option's first value from `from` on, or given_count. */
static size_t find_value(const struct stele_cli *cli, const struct stele_cli_option *option, size_t from)
{
    while (from < cli->given_count && cli->given[from].option != option)
        from++;
    return from;
}

/* Moves to the next combination, like an odometer. False: that was the last. */
static bool choose_next(const struct stele_cli *cli, bool is_chosen[STELE_CLI_GIVEN_MAX])
{
    for (const struct stele_cli_option *option = cli->command->options; option->name != NULL; option++) {
        const size_t first = find_value(cli, option, 0);
        size_t at = first;
        if (first == cli->given_count || !runs_again(option))
            continue;
        while (!is_chosen[at])
            at = find_value(cli, option, at + 1);
        const size_t next = find_value(cli, option, at + 1);
        is_chosen[at] = false;
        is_chosen[next < cli->given_count ? next : first] = true;
        if (next < cli->given_count)
            return true;
    }
    return false;
}

static void put_value(const struct stele_cli_given *given, struct stele_cli *cli, void *line)
{
    if (given->option->kind == STELE_CLI_NODE) {
        if (!stele_cli_number(given->value, 0, INT32_MAX, &cli->node_id))
            cli->node_id = -1;
        return;
    }
    STELE_ASSERT(given->option->kind == STELE_CLI_TEXT);
    *(const char **)((char *)line + given->option->at) = given->value;
}

int stele_cli_repeats_run(const struct stele_cli *cli, const void *line, stele_cli_run_fn *run)
{
    bool is_chosen[STELE_CLI_GIVEN_MAX] = {false};
    int status = STELE_CLI_DONE;
    void *own_line = malloc(cli->command->line_bytes);
    if (own_line == NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    for (size_t i = 0; i < cli->given_count; i++)
        is_chosen[i] = runs_again(cli->given[i].option) && find_value(cli, cli->given[i].option, 0) == i;
    do {
        struct stele_cli own = *cli;
        memcpy(own_line, line, cli->command->line_bytes);
        for (size_t i = 0; i < cli->given_count; i++) {
            if (is_chosen[i])
                put_value(&cli->given[i], &own, own_line);
        }
        const int one = run(&own, own_line);
        status = one != STELE_CLI_DONE ? one : status;
    } while (cli->runs_again && status != STELE_CLI_USAGE && choose_next(cli, is_chosen));
    free(own_line);
    return status;
}
