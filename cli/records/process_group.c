#include "cli/records/process_group.h"

#include "base/guard.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { GRACE_MS = 2000, STEP_MS = 10 };

void stele_process_group_end(pid_t group)
{
    (void)kill(-group, SIGTERM);
    (void)kill(-group, SIGCONT);
    for (int waited_ms = 0; waited_ms < GRACE_MS; waited_ms += STEP_MS) {
        (void)waitpid(group, NULL, WNOHANG);
        if (kill(-group, 0) != 0)
            return;
        (void)poll(NULL, 0, STEP_MS);
    }
    (void)kill(-group, SIGKILL);
}

/* A copy of the parent's connections would keep its records locked, and one of its output would keep readers waiting.
 */
static void close_from(int first_fd, long fd_count)
{
#ifdef SYS_close_range
    if (syscall(SYS_close_range, first_fd, ~0U, 0) == 0)
        return;
#endif
    for (int fd = first_fd; fd < fd_count; fd++)
        (void)close(fd);
}

/* In the child of a process with threads, with all signals blocked. Its own process group keeps it from being killed
 * together with the parent's. */
static _Noreturn void guard(int fd, long fd_count)
{
    pid_t group = 0, next = 0;
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_NAME, "job-guardian");
    (void)dup2(fd, STDIN_FILENO);
    close_from(STDIN_FILENO + 1, fd_count);
    while (read(STDIN_FILENO, &next, sizeof(next)) == (ssize_t)sizeof(next))
        group = next;
    if (group > 0 && STELE_GUARD(1867))
        stele_process_group_end(group);
    _exit(0);
}

bool stele_guardian_start(struct stele_guardian *guardian)
{
    sigset_t all, mask;
    int fds[2];
    if (guardian->pid > 0 && waitpid(guardian->pid, NULL, WNOHANG) == 0)
        return true;
    if (guardian->pid > 0) /* it was killed */
        (void)close(guardian->fd);
    guardian->pid = 0;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0)
        return false;
    const long fd_count = sysconf(_SC_OPEN_MAX);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &mask);
    const pid_t pid = fork();
    if (pid == 0)
        guard(fds[1], fd_count);
    const int failure = errno;
    (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    (void)close(fds[1]);
    if (pid < 0) {
        (void)close(fds[0]);
        errno = failure;
        return false;
    }
    (void)setpgid(pid, pid);
    *guardian = (struct stele_guardian){.pid = pid, .fd = fds[0]};
    return true;
}

void stele_guardian_watch(const struct stele_guardian *guardian, pid_t group)
{
    while (guardian->pid > 0 && send(guardian->fd, &group, sizeof(group), MSG_NOSIGNAL) < 0 && errno == EINTR)
        continue;
}

void stele_guardian_stop(struct stele_guardian *guardian)
{
    if (guardian->pid <= 0)
        return;
    (void)close(guardian->fd);
    while (waitpid(guardian->pid, NULL, 0) < 0 && errno == EINTR)
        continue;
    guardian->pid = 0;
}
