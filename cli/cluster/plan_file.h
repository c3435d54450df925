/* A reassignment plan, in either of two forms. It does no I/O.
 *
 *   Kafka's JSON  {"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2],"log_dirs":["any","/d"]}]}
 *   A list        TOPIC/PARTITION=NODE,NODE... separated by white space; # starts a comment
 *
 * Line endings and byte order marks are those of cli/records/input.h. */
#ifndef STELE_CLI_PLAN_FILE_H
#define STELE_CLI_PLAN_FILE_H

#include "cli/common/options.h"

enum { STELE_PLAN_BYTES_MAX = 16 << 20, STELE_PLAN_PARTITIONS_MAX = 10000, STELE_PLAN_REPLICAS_MAX = 32 };

struct stele_plan_entry {
    struct stele_cli_partition name;
    int32_t replicas[STELE_PLAN_REPLICAS_MAX];
    char *directories[STELE_PLAN_REPLICAS_MAX]; /* for each replica; NULL: any */
    size_t replica_count;                       /* 0: a list named only the partition */
};

/** All zero at first. */
struct stele_plan_file {
    struct stele_plan_entry *entries; /* in the order of the text; no partition comes twice */
    size_t count;
    char error[512];
};

/** `needs_replicas`: a list may not name a partition alone. False: see `error`; a plan without partitions is an error
 * too. Call deinit in either case. */
bool stele_plan_file_read(struct stele_plan_file *plan, const char *bytes, size_t count, bool needs_replicas);
void stele_plan_file_deinit(struct stele_plan_file *plan);

#endif
