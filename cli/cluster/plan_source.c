#include "cli/cluster/plan_source.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PEEK_BYTES = 64 << 10, PIPE_WAIT_MS = 200 };

int stele_plan_from_file(const struct stele_cli *cli, const char *path, bool needs_replicas,
                         struct stele_plan_file *plan)
{
    const bool is_input = strcmp(path, "-") == 0;
    FILE *file = is_input ? stdin : fopen(path, "re");
    if (file == NULL)
        return stele_cli_fail(cli, errno == ENOENT ? STELE_CLI_MISSING : STELE_CLI_FAILED, "cannot read %s: %s", path,
                              strerror(errno));
    char *bytes = malloc(STELE_PLAN_BYTES_MAX + 1);
    const size_t count = bytes != NULL ? fread(bytes, 1, STELE_PLAN_BYTES_MAX + 1, file) : 0;
    int status = STELE_CLI_DONE;
    if (bytes == NULL || ferror(file))
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "cannot read %s: %s", path, strerror(errno));
    else if (!stele_plan_file_read(plan, bytes, count, needs_replicas))
        status = stele_cli_fail(cli, STELE_CLI_FAILED, "%s: %s", is_input ? "standard input" : path, plan->error);
    if (!is_input)
        (void)fclose(file);
    free(bytes);
    return status;
}

int stele_plan_from_words(const struct stele_cli *cli, const struct stele_cli_words *words, bool needs_replicas,
                          struct stele_plan_file *plan)
{
    const char *first = words->items[0];
    size_t count = 0;
    for (int i = 0; i < words->count; i++)
        count += strlen(words->items[i]) + 1;
    char *text = malloc(count + 1), *end = text;
    if (text == NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    for (int i = 0; i < words->count; i++)
        end = stpcpy(stpcpy(end, words->items[i]), "\n");
    const bool is_read = stele_plan_file_read(plan, text, count, needs_replicas);
    free(text);
    for (size_t i = 0; is_read && !needs_replicas && i < plan->count; i++) {
        if (plan->entries[i].replica_count > 0)
            return stele_cli_fail(cli, STELE_CLI_USAGE, "%s/%d: want TOPIC/PARTITION; --cancel takes no nodes",
                                  plan->entries[i].name.topic, (int)plan->entries[i].name.partition);
    }
    if (is_read)
        return STELE_CLI_DONE;
    if (strcmp(first, "-") == 0 || access(first, F_OK) == 0)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "to read a plan from a file, use --file %s", first);
    return stele_cli_fail(cli, STELE_CLI_USAGE, "%s", plan->error);
}

/* The next bytes of standard input, if it is a file or a pipe. They stay there. */
static ssize_t peek(char out_bytes[PEEK_BYTES])
{
    const off_t position = lseek(STDIN_FILENO, 0, SEEK_CUR);
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    int copy[2];
    if (position >= 0)
        return pread(STDIN_FILENO, out_bytes, PEEK_BYTES, position);
    if (isatty(STDIN_FILENO) || poll(&input, 1, PIPE_WAIT_MS) <= 0 || pipe2(copy, O_CLOEXEC) != 0)
        return 0;
    ssize_t count = tee(STDIN_FILENO, copy[1], PEEK_BYTES, SPLICE_F_NONBLOCK);
    if (count > 0)
        count = read(copy[0], out_bytes, PEEK_BYTES);
    (void)close(copy[0]);
    (void)close(copy[1]);
    return count;
}

int stele_plan_check_unread_input(const struct stele_cli *cli)
{
    static char bytes[PEEK_BYTES + 1];
    struct stele_plan_file plan = {.count = 0};
    const ssize_t count = peek(bytes);
    if (count <= 0)
        return STELE_CLI_DONE;
    bytes[count] = 0;
    /* The bytes may end in the middle of the plan. */
    const bool is_plan = stele_plan_file_read(&plan, bytes, (size_t)count, true) ||
                         (plan.count > 0 && plan.entries[0].replica_count > 0) ||
                         (strstr(bytes, "\"partitions\"") != NULL && strstr(bytes, "\"replicas\"") != NULL &&
                          strstr(bytes, "stele") == NULL); /* a script that is itself piped to a shell */
    stele_plan_file_deinit(&plan);
    return is_plan ? stele_cli_fail(cli, STELE_CLI_USAGE, "standard input holds a plan; to carry it out, add --file -")
                   : STELE_CLI_DONE;
}
