/* A group machine with its log, topics and clocks, for tests. */
#ifndef STELE_COORDINATOR_TEST_MACHINE_H
#define STELE_COORDINATOR_TEST_MACHINE_H

#include "base/test/support.h"
#include "coordinator/groups.h"

enum { MACHINE_TOPICS_MAX = 1024, MACHINE_PRODUCERS = 8, SESSION_MS = 9000, GRACE_MS = 1000, REVOKE_MS = 5000 };
enum { RETENTION_MS = 600000, CHECK_MS = 60000 };

enum record_kind { RECORD_PLAIN, RECORD_OPEN, RECORD_COMMITTED, RECORD_ABORTED, MARKER_COMMIT, MARKER_ABORT };

struct stored_record {
    uint8_t *key, *value; /* one block; `value` is NULL for a tombstone */
    size_t key_bytes, value_bytes;
    int64_t timestamp_ms, offset;
    enum record_kind kind;
    int64_t producer_id; /* unless it is plain */
    int16_t producer_epoch;
};

struct test_waiter {
    struct stele_group_waiter waiter;
    int wakes;
};

struct machine {
    struct stele_test_mem memory;
    struct stele_groups_config config; /* takes effect at the next load */
    struct stele_pacer pacer;
    struct stele_migration_policy policy;
    struct stele_groups *groups;
    struct stele_arena arena; /* of the latest step */
    struct stele_group_step step;
    int64_t now_ms, wall_ms;
    bool is_wall_trusted, has_old_nodes;

    struct stele_metadata_topic topics[MACHINE_TOPICS_MAX];
    char names[MACHINE_TOPICS_MAX][250];
    size_t topic_count;
    int64_t version;
    struct stele_group_mirroring mirroring; /* of every partition */
    int64_t nonces;                         /* of member ids */

    struct stored_record *log;
    size_t log_count, log_capacity;
    int64_t end_offset;
    int64_t uncommitted_count;                                /* of the last records */
    struct stele_group_producer producers[MACHINE_PRODUCERS]; /* by id; the log forgets the others */
    int hanging_aborts;
    enum stele_err emit_error;
    const char *client_id, *client_host; /* of the next steps */
    int64_t actions[STELE_BUDGET_COUNT][STELE_BUDGET_ACTIONS];
    void (*rebalanced)(struct machine *machine, const struct stele_group_rebalance *rebalance);
};

/** Starts with a loaded, empty machine. */
struct machine *machine_new(void);
/** Fails the test if memory has leaked. */
void machine_free(struct machine *machine);
int machine_setup(void **state);
int machine_teardown(void **state);

/** Creates the topic with a new id, or changes its partition count. */
struct stele_metadata_topic *machine_set_topic(struct machine *machine, const char *name, size_t partitions);
void machine_delete_topic(struct machine *machine, const char *name);

/** Prepares the next step. The previous response becomes invalid. */
struct stele_group_step *machine_step(struct machine *machine);
/** Moves both clocks, and ticks at every deadline on the way and at the end. */
void machine_advance(struct machine *machine, int64_t ms);

void machine_append(struct machine *machine, const uint8_t *key, size_t key_bytes, const uint8_t *value,
                    size_t value_bytes);
/** Makes the last record one of that producer's transaction, or its marker. */
void machine_set_producer(struct machine *machine, enum record_kind kind, int64_t producer_id, int16_t producer_epoch);
/** Below the first open transaction, removes overwritten and aborted records, tombstones with no earlier record of
 * their key, and markers whose records are gone. With `prng`, only some. */
void machine_compact(struct machine *machine, struct stele_prng *prng);
/** Replaces the machine by one loaded from the log. */
enum stele_err machine_load(struct machine *machine);
/** Everything that is stored about all groups, as text. The caller frees it. */
char *machine_dump(struct machine *machine);
/** Compacts and loads, and requires the same state as before. */
void machine_reload(struct machine *machine, struct stele_prng *prng);

struct stele_describe_group_response machine_describe(struct machine *machine, const char *group_id);
struct stele_offset_commit_response machine_commit(struct machine *machine, const char *group_id, const char *member_id,
                                                   int32_t epoch, struct stele_commit_partition partition);
/** Commits one offset in a transaction. Returns the error of the response, or else of the partition. */
enum stele_err machine_commit_pending(struct machine *machine, struct stele_group_admission admission,
                                      struct stele_offset_commit_request request,
                                      struct stele_commit_partition partition);
enum stele_err machine_mark(struct machine *machine, struct stele_txn_marker marker);
/** With require_stable. -1: none. */
int64_t machine_stable_offset(struct machine *machine, const char *group_id, const char *topic, int32_t partition);
enum { UNSTABLE = -2 };
/** -1: none. */
int64_t machine_offset(struct machine *machine, const char *group_id, const char *topic, int32_t partition);

#endif
