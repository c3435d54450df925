/* The program that `stele consume --exec` runs for each record. No shell is involved. */
#ifndef STELE_CLI_PROGRAM_H
#define STELE_CLI_PROGRAM_H

#include "cli/records/process_group.h"
#include "client/stele.h"

#include <sys/types.h>

struct stele_program {
    char **words; /* NULL ends them */
    char *text;   /* that they point into */
    pid_t pid;    /* 0: it does not run */
    int pid_fd;   /* while it runs: readable once it has exited; -1: the kernel has no such descriptors */
    pid_t group;  /* the process group of the latest run */
    struct stele_guardian guardian;
};

/** Splits `command` into words at blanks, with a shell's quotes and backslashes and without its expansions. Returns
 * NULL, or a constant text that says what is wrong. Call deinit in either case. */
const char *stele_program_init(struct stele_program *program, const char *command);
void stele_program_deinit(struct stele_program *program);
/** Why the first word, as a file or in PATH, cannot be started: a constant text to follow its name. NULL: no cause is
 * known. */
const char *stele_program_check(const struct stele_program *program);
/** Starts it with the record's value on its standard input, and STELE_RECORD_ variables. It has its own process
 * group, which is ended if this process dies first. Returns 0 or an errno. */
int stele_program_start(struct stele_program *program, const struct stele_share_record *record);
/** Does not wait. True: it has ended, and *out_status is as from waitpid. */
bool stele_program_has_ended(struct stele_program *program, int *out_status);
/** Ends the process group of the latest run with stele_process_group_end, also if the program itself has just ended. */
void stele_program_end(struct stele_program *program);

#endif
