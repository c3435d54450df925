#include "cli/records/program.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PREFIX "STELE_RECORD_"

enum { KEY_BYTES_MAX = 32 << 10, OWN_VARIABLES = 5, FIRST_LINE_BYTES = 256 /* as Linux reads it */ };

static const char blanks[] = " \t\n";

/* Copies one word from *inout_from to *inout_to. */
static const char *read_word(const char **inout_from, char **inout_to)
{
    const char *from = *inout_from;
    char *to = *inout_to, quote = 0;
    for (; *from != 0 && (quote != 0 || strchr(blanks, *from) == NULL); from++) {
        if (quote == 0 && strchr("|&;<>", *from) != NULL)
            return "there is no shell for | & ; < and >: quote them, or use bash -o pipefail -c '...'";
        if (quote == 0 ? *from == '\'' || *from == '"' : *from == quote)
            quote = (char)(quote == 0 ? *from : 0);
        else if (*from == '\\' && from[1] != 0 && (quote == 0 || (quote == '"' && strchr("\"\\$`", from[1]) != NULL)))
            *to++ = *++from;
        else
            *to++ = *from;
    }
    *to++ = 0;
    *inout_from = from;
    *inout_to = to;
    return quote != 0 ? "a quote is not closed" : NULL;
}

const char *stele_program_init(struct stele_program *program, const char *command)
{
    const size_t bytes = strlen(command) + 1;
    size_t count = 0;
    *program =
        (struct stele_program){.words = calloc(bytes / 2 + 1, sizeof(char *)), .text = malloc(bytes), .pid_fd = -1};
    if (program->words == NULL || program->text == NULL)
        return "out of memory";
    char *to = program->text;
    for (command += strspn(command, blanks); *command != 0; command += strspn(command, blanks)) {
        program->words[count++] = to;
        const char *problem = read_word(&command, &to);
        if (problem != NULL)
            return problem;
    }
    return count == 0 ? "it names no program" : NULL;
}

void stele_program_deinit(struct stele_program *program)
{
    stele_guardian_stop(&program->guardian);
    free(program->words);
    free(program->text);
}

static bool is_executable(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode) && access(path, X_OK) == 0;
}

/* A file that is binary or cannot be read is left to the kernel. */
static const char *check_script(const char *path)
{
    char start[FIRST_LINE_BYTES + 1] = "";
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return NULL;
    const ssize_t bytes = read(fd, start, FIRST_LINE_BYTES);
    (void)close(fd);
    if (bytes < 0 || strlen(start) < (size_t)bytes)
        return NULL;
    if (strncmp(start, "#!", 2) != 0)
        return "is a text file without a first line such as #!/bin/sh";
    start[strcspn(start, "\n")] = 0;
    if (start[strlen(start) - 1] == '\r')
        return "has a #! line that ends with CRLF; convert the file to LF";
    char *interpreter = start + 2 + strspn(start + 2, blanks);
    interpreter[strcspn(interpreter, blanks)] = 0;
    return is_executable(interpreter) ? NULL : "has a #! line that names no executable file";
}

/* The file that the first word names; NULL: PATH has none. `buffer` has PATH_MAX bytes. */
static const char *find_file(const struct stele_program *program, char *buffer)
{
    const char *name = program->words[0], *list = getenv("PATH");
    if (strchr(name, '/') != NULL)
        return name;
    for (const char *at = list != NULL ? list : "/bin:/usr/bin";; at++) {
        const int bytes = (int)strcspn(at, ":");
        if (snprintf(buffer, PATH_MAX, "%.*s%s%s", bytes, at, bytes > 0 ? "/" : "", name) < PATH_MAX &&
            is_executable(buffer))
            return buffer;
        at += bytes;
        if (*at == 0)
            return NULL;
    }
}

const char *stele_program_check(const struct stele_program *program)
{
    char buffer[PATH_MAX];
    const char *path = find_file(program, buffer);
    return path != NULL && is_executable(path) ? check_script(path) : "is not an executable file, or not in PATH";
}

/* A file in memory, unlike a pipe, never blocks the writer. -1 with errno set. */
static int open_value(const struct stele_record_view *view)
{
    const int fd = memfd_create("record", MFD_CLOEXEC);
    for (size_t done = 0; fd >= 0 && view->value != NULL && done < view->value_bytes;) {
        const ssize_t written = pwrite(fd, (const char *)view->value + done, view->value_bytes - done, (off_t)done);
        if (written < 0 && errno != EINTR) {
            const int failure = errno;
            (void)close(fd);
            errno = failure;
            return -1;
        }
        done += written > 0 ? (size_t)written : 0;
    }
    return fd;
}

struct variables {
    char topic[300], partition[64], offset[64], count[64], key[KEY_BYTES_MAX + 64];
};

/* The caller frees the list. NULL: out of memory. */
static char **list_variables(const struct stele_share_record *record, struct variables *own)
{
    const struct stele_record_view *view = &record->view;
    size_t inherited = 0, count = 0;
    while (environ[inherited] != NULL)
        inherited++;
    char **list = calloc(inherited + OWN_VARIABLES + 1, sizeof(*list));
    if (list == NULL)
        return NULL;
    for (size_t i = 0; i < inherited; i++) {
        if (strncmp(environ[i], PREFIX, strlen(PREFIX)) != 0)
            list[count++] = environ[i];
    }
    (void)snprintf(own->topic, sizeof(own->topic), PREFIX "TOPIC=%s", record->topic);
    (void)snprintf(own->partition, sizeof(own->partition), PREFIX "PARTITION=%d", (int)view->partition);
    (void)snprintf(own->offset, sizeof(own->offset), PREFIX "OFFSET=%lld", (long long)view->offset);
    (void)snprintf(own->count, sizeof(own->count), PREFIX "DELIVERY_COUNT=%d", (int)record->delivery_count);
    list[count++] = own->topic;
    list[count++] = own->partition;
    list[count++] = own->offset;
    list[count++] = own->count;
    if (view->key != NULL && view->key_bytes <= KEY_BYTES_MAX && memchr(view->key, 0, view->key_bytes) == NULL) {
        (void)snprintf(own->key, sizeof(own->key), PREFIX "KEY=%.*s", (int)view->key_bytes, (const char *)view->key);
        list[count] = own->key;
    }
    return list;
}

/* In the child, with all signals blocked. The program must not inherit the signals that this process ignores, and no
 * handler may swallow one that is meant for it. */
static void reset_signals(void)
{
    for (int number = 1; number < NSIG; number++) {
        struct sigaction action;
        if (sigaction(number, NULL, &action) == 0 && action.sa_handler != SIG_DFL &&
            (action.sa_handler != SIG_IGN || number == SIGPIPE || number == SIGXFSZ || number == SIGTERM))
            (void)signal(number, SIG_DFL);
    }
}

/* In the child. When the parent dies, its record goes to another worker. The signal is for when the guardian is killed
 * with it. False: errno is set. */
static bool prepare_child(const struct stele_guardian *guardian, pid_t parent, int input_fd, const sigset_t *mask)
{
    reset_signals();
    if (setpgid(0, 0) != 0 || prctl(PR_SET_PDEATHSIG, SIGTERM) != 0)
        return false;
    stele_guardian_watch(guardian, getpid());
    if (getppid() != parent)
        _exit(EXIT_FAILURE);
    return (input_fd == STDIN_FILENO ? fcntl(input_fd, F_SETFD, 0) : dup2(input_fd, STDIN_FILENO)) >= 0 &&
           sigprocmask(SIG_SETMASK, mask, NULL) == 0;
}

/* The child writes an errno to the pipe, unless its exec closes it. */
static int await_exec(pid_t child, int pipe_fd)
{
    int failure = 0;
    while (read(pipe_fd, &failure, sizeof(failure)) < 0 && errno == EINTR)
        continue;
    while (failure != 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR)
        continue;
    return failure;
}

/* posix_spawn cannot set a signal for the parent's death, and execvp would give an unknown format to a shell. */
static int spawn(struct stele_program *program, int input_fd, char *const *variables)
{
    char buffer[PATH_MAX];
    const char *path = find_file(program, buffer);
    const pid_t parent = getpid();
    sigset_t all, mask;
    int pipe_fds[2];
    if (path == NULL)
        return ENOENT;
    if (pipe2(pipe_fds, O_CLOEXEC) != 0)
        return errno;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &mask);
    program->pid = fork();
    if (program->pid == 0) {
        if (prepare_child(&program->guardian, parent, input_fd, &mask))
            (void)execve(path, program->words, variables);
        const int cause = errno;
        const ssize_t written = write(pipe_fds[1], &cause, sizeof(cause));
        (void)written; /* the exit code still releases the record */
        _exit(EXIT_FAILURE);
    }
    int failure = program->pid < 0 ? errno : 0;
    (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    (void)close(pipe_fds[1]);
    if (failure == 0)
        failure = await_exec(program->pid, pipe_fds[0]);
    (void)close(pipe_fds[0]);
    return failure;
}

static void forget_run(struct stele_program *program)
{
    stele_guardian_watch(&program->guardian, 0);
    if (program->pid_fd >= 0)
        (void)close(program->pid_fd);
    program->pid = 0;
    program->pid_fd = -1;
}

int stele_program_start(struct stele_program *program, const struct stele_share_record *record)
{
    struct variables own;
    (void)signal(SIGCHLD, SIG_DFL); /* if the parent ignores it, there would be no exit status */
    const int input_fd = stele_guardian_start(&program->guardian) ? open_value(&record->view) : -1;
    if (input_fd < 0)
        return errno;
    char **variables = list_variables(record, &own);
    const int failure = variables != NULL ? spawn(program, input_fd, variables) : ENOMEM;
    free(variables);
    (void)close(input_fd);
    if (failure != 0)
        forget_run(program);
    else
        program->pid_fd = (int)syscall(SYS_pidfd_open, program->pid, 0);
    program->group = program->pid;
    return failure;
}

bool stele_program_has_ended(struct stele_program *program, int *out_status)
{
    const pid_t ended = waitpid(program->pid, out_status, WNOHANG);
    if (ended == 0 || (ended < 0 && errno == EINTR))
        return false;
    if (ended < 0)
        *out_status = W_EXITCODE(EXIT_FAILURE, 0);
    forget_run(program);
    return true;
}

void stele_program_end(struct stele_program *program)
{
    if (program->group > 0)
        stele_process_group_end(program->group);
    if (program->pid > 0 && waitpid(program->pid, NULL, WNOHANG) == 0) { /* it is dying, or has left its group */
        (void)kill(program->pid, SIGKILL);
        (void)waitpid(program->pid, NULL, 0);
    }
    program->group = 0;
    forget_run(program);
}
