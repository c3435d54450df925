/* A small stopped Kafka on the simulated disk, and the takeover commands on it.
 *
 * Nodes 1 to 3 are the controllers and brokers. Node 1 has the log directories /a and /b, and /two is the first of node
 * 2, whose metadata ends earlier. The topic orders has partition 0 in /a, which is compacted, and 1 in /b. */
#ifndef STELE_TAKEOVER_TEST_WORLD_H
#define STELE_TAKEOVER_TEST_WORLD_H

#include "storage/test/disk_files.h"
#include "takeover/plan_file.h"

#define METADATA "/a/__cluster_metadata-0"
#define SEGMENT_0 "/00000000000000000000.log"
#define ORDERS_ID "01010101010101010101010101010101"

enum command { CHECK, REHEARSE, PLAN, APPLY, UNDO, GIVE_BACK, FINISH };

struct world {
    struct sim_disk *disk;
    struct stele_test_env env;
    struct stele_takeover_node node;
    int plan_dirs;                                    /* how many of /two and /a a plan reads; with 1 only /a */
    bool is_running, is_written, declines, keeps_all; /* `keeps_all`: without --leave-out */
    const char *link;                                 /* the path of a symbolic link, or NULL */
    const char *foreign;                              /* a path that this user may not change, or NULL */
    int plan_configs;                                 /* 1: a plan reads `node` */
    int64_t metadata_end;
    uint8_t plan[8192];
    size_t plan_bytes;
    char findings[8192]; /* of the last command: a line each, which begins with K, N, L or R */
};

/** With `version` as metadata.version. Free it with world_free. */
struct world *world_new(int version);
void world_free(struct world *world);
/** Returns whether it had neither a failure nor a refusal. */
bool world_run(struct world *world, enum command command);
/** Asserts a refusal that has `text`, and that no file has changed. */
void world_assert_refused(struct world *world, enum command command, const char *text);
/** Of all names and contents below a directory, without the locks. */
uint32_t world_digest(struct world *world, const char *dir);

/** Appends a batch with one record to a file. The key and the value may be NULL. */
void world_append(struct world *world, const char *path, int64_t offset, const char *key_hex, const char *value_hex);
/** Appends a record to the metadata of node 1. */
void world_add_hex(struct world *world, const char *hex);
void world_add(struct world *world, struct kraft_record record);
/** Reads the snapshot that apply wrote, into an image that the caller deinits. */
void world_read_image(struct world *world, struct stele_image *out_image);
/** After apply: gives Stele a newer snapshot that also has `record`. */
void world_change_stele(struct world *world, const struct stele_metadata_record *record);

#endif
