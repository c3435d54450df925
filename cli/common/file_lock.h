/* Tells whether a lock file is held, without taking its lock. */
#ifndef STELE_CLI_FILE_LOCK_H
#define STELE_CLI_FILE_LOCK_H

#include <stdbool.h>

/** Whether another process holds the lock; false if the file cannot be opened. It ends this process's own lock on it.
 */
bool stele_cli_is_locked(const char *path);

#endif
