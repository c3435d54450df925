/* stele, the command line: finds the row of the command, parses its line, runs it. */
#include "cli/common/connection.h"
#include "cli/common/format.h"
#include "cli/common/options.h"
#include "cli/common/quorum_warning.h"
#include "cli/complete.h"
#include "cli/help.h"
#include "cli/line.h"
#include "cli/repeats.h"

#include "host/system/clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int run_once(struct stele_cli *cli, void *line)
{
    int status = cli->node_id >= 0 ? stele_cli_go_to_node(cli) : STELE_CLI_DONE;
    if (status == STELE_CLI_DONE)
        status = cli->command->run(cli, line);
    if (status == STELE_CLI_FAILED || status == STELE_CLI_UNREACHABLE)
        (void)stele_quorum_warning_applies(cli); /* for its warning */
    return status;
}

static int run_parsed(struct stele_cli *cli, void *line)
{
    if (cli->wants_help) {
        stele_help_command(stdout, cli->command);
        return STELE_CLI_DONE;
    }
    if (stele_cli_wants_properties(cli)) {
        stele_cli_list_properties();
        return STELE_CLI_DONE;
    }
    int status = stele_cli_take_properties(cli);
    return status == STELE_CLI_DONE ? stele_cli_repeats_run(cli, line, run_once) : status;
}

static int run(struct stele_cli *cli, int argc, char **argv)
{
    void *line = calloc(1, cli->command->line_bytes);
    int status = STELE_CLI_USAGE;
    if (line == NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    if (cli->command->initial != NULL)
        memcpy(line, cli->command->initial, cli->command->line_bytes);
    if (stele_cli_parse(cli, argc, argv, stele_clock_wall_ms(), line))
        status = run_parsed(cli, line);
    free(line);
    return status;
}

/* No command of that name. */
static int refuse(const struct stele_cli *cli, int argc, char **argv, int words)
{
    char name[256];
    if (words == 1 && argc == 1) {
        stele_help_family(cli->wants_help ? stdout : stderr, argv[0]);
        return cli->wants_help ? STELE_CLI_DONE : STELE_CLI_USAGE;
    }
    if (words == 1 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)) {
        stele_help_family(stdout, argv[0]);
        return STELE_CLI_DONE;
    }
    (void)snprintf(name, sizeof(name), "%s%s%s", argv[0], words == 1 ? " " : "", words == 1 ? argv[1] : "");
    const char *nearest = stele_cli_nearest_command(name);
    if (nearest[0] == 0 && argc > 1) { /* a family that is misspelt */
        (void)snprintf(name, sizeof(name), "%s %s", argv[0], argv[1]);
        nearest = stele_cli_nearest_command(name);
    }
    stele_format_line(stderr, "stele: there is no command %s;%s%s%s see stele%s%s --help", name,
                      nearest[0] == 0 ? "" : " the nearest is '", nearest, nearest[0] == 0 ? "" : "';",
                      words == 1 ? " " : "", words == 1 ? argv[0] : "");
    return STELE_CLI_USAGE;
}

/* What stands alone on the line and is for the build and the shells. */
static int run_special(int argc, char **argv)
{
    if (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "version") == 0 || strcmp(argv[1], "-V") == 0)
        printf("stele %s\n", STELE_VERSION);
    else if (strcmp(argv[1], "--manual") == 0)
        stele_help_manual(stdout);
    else if (strcmp(argv[1], "--complete") == 0)
        stele_complete(argc - 2, argv + 2);
    else
        return -1;
    return STELE_CLI_DONE;
}

static int dispatch(int argc, char **argv)
{
    struct stele_cli cli = {.bootstrap = stele_cli_default_bootstrap(), .output = "table", .node_id = -1};
    int special = argc < 2 ? -1 : run_special(argc, argv), words = 0;
    if (special >= 0)
        return special;
    int first = stele_cli_parse_common(&cli, argc - 1, argv + 1) + 1;
    if (first == 0)
        return STELE_CLI_USAGE;
    if (first < argc && strcmp(argv[first], "help") == 0) {
        cli.wants_help = true;
        first++;
    }
    if (first == argc && stele_cli_wants_properties(&cli)) {
        stele_cli_list_properties();
        return STELE_CLI_DONE;
    }
    if (first == argc) {
        stele_help_all(cli.wants_help ? stdout : stderr);
        return cli.wants_help ? STELE_CLI_DONE : STELE_CLI_USAGE;
    }
    cli.command = stele_cli_find(argc - first, argv + first, &words);
    if (cli.command == NULL)
        return refuse(&cli, argc - first, argv + first, words);
    return run(&cli, argc - first - words, argv + first + words);
}

int main(int argc, char **argv)
{
    int status = dispatch(argc, argv);
    if ((fflush(stdout) != 0 || ferror(stdout)) && status == STELE_CLI_DONE) {
        perror("stele: standard output");
        status = STELE_CLI_FAILED;
    }
    return status;
}
