/* The cluster of one_partition.h with a bucket, and what the bucket really holds of its partition. */
#ifndef STELE_CLUSTER_TESTS_TEST_UPLOADED_PARTITION_H
#define STELE_CLUSTER_TESTS_TEST_UPLOADED_PARTITION_H

#include "cluster-tests/test/one_partition.h"
#include "node/test/keyed_log.h"

enum { UPLOAD_INTERVAL_MS = 200, DELETE_DELAY_MS = 1000 };

extern struct sim_bucket bucket;

/** others[0] leads `replica_count` replicas with segments of 1 KiB. Nothing is uploaded yet. */
void begin_with_bucket(size_t replica_count);
void end_with_bucket(void);
void run_ms(int64_t ms);
/** Changes a config of the topic, and waits until the replicas have it. */
void set_topic(const char *name, const char *value);
void set_cluster(const char *name, const char *value);
/** `ops` has the bit 1 << op of each call that fails from now on. */
void refuse(unsigned ops, enum stele_bucket_cause cause);

/** Batches of two records and about 300 bytes, so three fit a segment. */
void put_batches(int count);
struct stele_delete_records_result trim(int64_t offset);
enum stele_err alter_backup(enum stele_backup_action action);
/** Kills every node, without starting any. */
void kill_all(void);
/** Starts the nodes that are down, and runs until the partition is whole. */
void start_all(void);
/** The controller's. */
const struct stele_backup_record *backup_record(void);
/** The objects whose key has that text. */
size_t count_objects(const char *text);
/** The leader's. */
struct stele_tier_status status(void);

/** The controller's record; never NULL. */
const struct stele_tier_record *tier(void);
struct stele_partition *leader(void);
/** Runs until the record ends where the leader's log does. */
void await_uploads(void);

struct chain {
    size_t piece_count;
    int64_t bytes, record_count; /* the records from the start offset on */
    int32_t values[KEYED_KEYS];  /* of keyed_batch */
};

/** Reads every piece that `record` names. Fails the test unless they are valid and cover its offsets. */
struct chain chain_of(const struct stele_tier_record *record);
/** The objects in the bucket that are named like pieces. */
size_t piece_count(void);
/** Lets the sweeps run, and fails the test unless the bucket has exactly the pieces of the chain. */
void expect_no_garbage(void);

#endif
