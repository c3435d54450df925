/* Ends a job's process group, also after the process that started it was killed. */
#ifndef STELE_CLI_PROCESS_GROUP_H
#define STELE_CLI_PROCESS_GROUP_H

#include <stdbool.h>
#include <sys/types.h>

/** Sends SIGTERM to the group, and SIGKILL to what is left of it after 2 seconds. Returns when the group is empty, or
 * after the SIGKILL. Reaps the group's leader if that is a child and ends in time. */
void stele_process_group_end(pid_t group);

/** A child process that ends the watched group when its parent dies. All zeros: it is not started. */
struct stele_guardian {
    pid_t pid;
    int fd;
};

/** Starts it unless it runs. False: errno is set. */
bool stele_guardian_start(struct stele_guardian *guardian);
/** Replaces the watched group; 0: none. A child may call it between fork and exec. */
void stele_guardian_watch(const struct stele_guardian *guardian, pid_t group);
/** Waits for it to exit, which ends the watched group. */
void stele_guardian_stop(struct stele_guardian *guardian);

#endif
