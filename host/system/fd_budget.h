/* Divides RLIMIT_NOFILE among log files, connections and a reserve, so that no use can starve another. */
#ifndef STELE_HOST_FD_BUDGET_H
#define STELE_HOST_FD_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

/** The event loops of one console request, and its connections to a few nodes. */
enum { STELE_FD_CONSOLE_REQUEST = 16 };

/** By default, log files get more than a quarter of the limit only to reach this number on each shard. */
enum { STELE_FD_SHARD_FILES = 512 };

/** What the node is configured to run. */
struct stele_fd_needs {
    int64_t open_at_start; /* inherited descriptors and listening sockets */
    int data_shards, job_threads, log_dirs;
    int remote_threads; /* of host/remote/transfer_pool.h */
    int open_files_max; /* open.files.max if it is set, or else STELE_FD_SHARD_FILES */
    bool has_http, has_console;
};

/** All values are descriptors. The rest of the limit is the reserve: event loops, directory locks, the metadata log,
 * and files that are open for one operation. */
struct stele_fd_budget {
    int shard_files;   /* log and index files of each data shard */
    int shard_pending; /* connections of each data shard that exceed `clients` and have not sent their hello */
    int clients;
    int peers; /* connections from other nodes; as many again are set aside for connections to them */
    int http;
    int console; /* STELE_FD_CONSOLE_REQUEST for each console request that may run at a time */
};

/** The lowest limit under which the node can run. */
int64_t stele_fd_minimum(const struct stele_fd_needs *needs);
/** A `limit` below the minimum gets the budget of the minimum. */
struct stele_fd_budget stele_fd_budget(const struct stele_fd_needs *needs, int64_t limit);
/** The soft limit of this process now. */
int64_t stele_fd_limit(void);

#endif
