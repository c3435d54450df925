#include "cli/common/password.h"

#include "cli/common/options.h"
#include "host/system/password_file.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

static struct termios saved; /* for the signal handler */

static void restore_and_raise(int number)
{
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &saved);
    (void)raise(number);
}

static enum stele_err ask(const char *prompt, char *out_password, struct stele_error *error)
{
    fputs(prompt, stderr);
    enum stele_err err = stele_password_read(STDIN_FILENO, "the terminal", out_password, error);
    fputc('\n', stderr);
    return err;
}

static enum stele_err ask_twice(char *out_password, struct stele_error *error)
{
    static const int signals[] = {SIGINT, SIGQUIT, SIGTERM, SIGHUP};
    const struct sigaction action = {.sa_handler = restore_and_raise, .sa_flags = (int)SA_RESETHAND};
    struct sigaction before[STELE_ARRAY_LEN(signals)];
    char again[STELE_PASSWORD_BYTES_MAX + 1];
    struct termios quiet = saved;
    quiet.c_lflag &= ~(tcflag_t)ECHO;
    for (size_t i = 0; i < STELE_ARRAY_LEN(signals); i++)
        (void)sigaction(signals[i], &action, &before[i]);
    enum stele_err err = tcsetattr(STDIN_FILENO, TCSAFLUSH, &quiet) == 0
                             ? ask("New password: ", out_password, error)
                             : stele_error_set(error, STELE_IO, "cannot turn off the echo; use --password-file");
    if (err == STELE_OK)
        err = ask("Repeat it: ", again, error);
    if (err == STELE_OK && strcmp(out_password, again) != 0)
        err = stele_error_set(error, STELE_INVALID_ARGUMENT, "the two passwords differ; nothing was changed");
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved);
    for (size_t i = 0; i < STELE_ARRAY_LEN(signals); i++)
        (void)sigaction(signals[i], &before[i], NULL);
    stele_wipe(again, sizeof(again));
    return err;
}

int stele_cli_new_password(const struct stele_cli *cli, const char *path,
                           char out_password[STELE_PASSWORD_BYTES_MAX + 1])
{
    struct stele_error error = {.text = ""};
    enum stele_err err;
    if (path != NULL && strcmp(path, "-") != 0)
        err = stele_password_read_file(path, out_password, &error);
    else if (tcgetattr(STDIN_FILENO, &saved) == 0)
        err = ask_twice(out_password, &error);
    else
        err = stele_password_read(STDIN_FILENO, "standard input", out_password, &error);
    return err == STELE_OK ? STELE_CLI_DONE : stele_cli_fail(cli, STELE_CLI_FAILED, "%s", error.text);
}
